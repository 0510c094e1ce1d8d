#!/usr/bin/env python3
"""The manual's generated pages follow the schema and the public headers."""
import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile
import typing

import tap

TREE = pathlib.Path(__file__).resolve().parents[2]
SCHEMA, HEADER = "dataplane/config/ringroad.schema.json", "dataplane/client/dist_net.h"
KEYS, ERRORS = "tools/manual/configuration-keys.md", "tools/manual/errors.md"


def generate(tree: pathlib.Path, *options: str) -> tuple[int, str]:
    run = subprocess.run([sys.executable, TREE / "tools/manual/generate.py", "--tree", tree,
                          *options], capture_output=True, text=True, check=False)
    return run.returncode, run.stderr


@contextlib.contextmanager
def changed(path: str, old: str, new: str) -> typing.Iterator[pathlib.Path]:
    """A copy of sources and pages, with one text replaced."""
    with tempfile.TemporaryDirectory() as folder:
        tree = pathlib.Path(folder)
        for name in (SCHEMA, HEADER, "dataplane/client/dist_registry.h",
                     "dataplane/client/dist_agent.h", KEYS, ERRORS):
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TREE / name, tree / name)
        text = (tree / path).read_text("utf-8")
        assert old in text, f"{path} lacks {old}"
        (tree / path).write_text(text.replace(old, new), "utf-8")
        yield tree


def test_the_pages_are_current() -> None:
    """The pages of keys and errors are what their sources give."""
    code, said = generate(TREE, "--check")
    assert code == 0, said


def test_a_changed_default() -> None:
    """A changed default fails the check until the script has written it into the page."""
    with changed(SCHEMA, '"default": 8801', '"default": 8802') as tree:
        assert generate(tree, "--check") == (
            1, f"{KEYS} is outdated; fix: run tools/manual/generate.py\n")
        assert "8802" not in (tree / KEYS).read_text("utf-8")
        assert generate(tree) == (0, "") and generate(tree, "--check") == (0, "")
        row = "| `/local_node/bind_port` | integer, 1 to 65,535 | `8802` | dataplane |"
        assert row in (tree / KEYS).read_text("utf-8")


def test_a_renamed_error() -> None:
    """An error without advice, and advice without an error, are both named."""
    with changed(HEADER, "DIST_NET_DENIED =", "DIST_NET_REFUSED =") as tree:
        code, said = generate(tree)
        assert code == 1 and "DIST_NET_DENIED, DIST_NET_REFUSED" in said, said


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))
