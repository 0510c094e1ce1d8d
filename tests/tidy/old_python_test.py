#!/usr/bin/env python3
"""The Python that users run has nothing that Python 3.9 lacks, as far as its source shows.

The check knows the syntax, and the newer names that are likely here. tests/e2e/package/tarball.py
runs the code on a real Python 3.9.
"""
import ast
import pathlib
import re
import sys
import typing

import tap

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
SHIPPED = ("deploy_distributed.py", "quickstart*.py", "local_cluster/*.py", "python/*/*.py")
NEWER_NAMES = re.compile(
    r"(.*\.)?(add_note|bit_count|hardlink_to|uncancel|cancelling)"
    r"|aiter|anext|(Base)?ExceptionGroup|tomllib|datetime\.UTC|enum\.StrEnum|itertools\.pairwise"
    r"|asyncio\.(timeout|timeout_at|TaskGroup|Runner|Barrier)|contextlib\.(chdir|aclosing)"
    r"|hashlib\.file_digest|platform\.freedesktop_os_release|os\.(eventfd|splice|setns|unshare)"
    r"|types\.(NoneType|UnionType)|dataclasses\.KW_ONLY"
    r"|typing\.(Self|ParamSpec|Concatenate|TypeAlias|TypeGuard|Never|assert_never|Unpack"
    r"|NotRequired|Required|LiteralString|override)")
NEWER_KEYWORDS = {"slots", "kw_only", "root_dir", "process_group", "ignore_cleanup_errors", "onexc"}
NEWER_KEYWORDS_OF = {"zip": "strict", "realpath": "strict", "write_text": "newline",
                     "extractall": "filter", "bisect": "key", "insort": "key"}
TYPE = re.compile(r"None|bool|bytes|dict|float|int|list|range|set|str|tuple|typing\.\w+"
                  r"|(\w+\.)*[A-Z][a-z]\w*")


def evaluated(node: ast.AST, skips_annotations: bool) -> typing.Iterator[ast.AST]:
    """The nodes that Python evaluates."""
    yield node
    if isinstance(node, ast.If) and ast.unparse(node.test) == "typing.TYPE_CHECKING":
        return
    skipped = [getattr(node, field, None) for field in ("annotation", "returns")]
    for child in ast.iter_child_nodes(node):
        if not (skips_annotations and child in skipped):
            yield from evaluated(child, skips_annotations)


def is_type(node: ast.expr) -> bool:
    name = node.value if isinstance(node, ast.Subscript) else node
    return bool(TYPE.fullmatch(ast.unparse(name)))


def is_newer(node: ast.AST) -> bool:
    if isinstance(node, ast.BinOp):
        return isinstance(node.op, ast.BitOr) and (is_type(node.left) or is_type(node.right))
    if isinstance(node, ast.Call):
        function = getattr(node.func, "attr", getattr(node.func, "id", ""))
        newer = NEWER_KEYWORDS | {NEWER_KEYWORDS_OF.get(function, "")}
        return any(keyword.arg in newer for keyword in node.keywords)
    if isinstance(node, ast.ImportFrom):
        return any(NEWER_NAMES.fullmatch(f"{node.module}.{one.name}") for one in node.names)
    return (isinstance(node, (ast.Name, ast.Attribute, ast.alias))
            and bool(NEWER_NAMES.fullmatch(ast.unparse(node))))


def problems(source: str) -> list[str]:
    try:
        tree = ast.parse(source, feature_version=(3, 9))
    except SyntaxError as error:
        return [f"{error.lineno}: {error.msg}"]
    return [f"{node.lineno}: {ast.unparse(node)}"
            for node in evaluated(tree, "from __future__ import annotations" in source)
            if is_newer(node)]


def test_shipped_files() -> None:
    """The deploy scripts, the quickstart and the client use nothing newer than Python 3.9."""
    found = []
    for pattern in SHIPPED:
        paths = sorted(TOOLS.glob(pattern))
        assert paths, pattern
        found += [f"{path}:{problem}" for path in paths
                  for problem in problems(path.read_text("utf-8"))]
    assert not found, "\n".join([
        *found, "fix: avoid these; for annotations, add `from __future__ import annotations`"])


def test_planted_faults() -> None:
    """Each kind of newer Python is found, and what 3.9 runs is not."""
    for source in ("def f(a: int | None): pass", "Port = cards.Card | list[int]", "e.add_note('')",
                   "match a:\n  case 1: pass", "zip(a, b, strict=True)", "import tomllib",
                   "@dataclass(slots=True)\nclass A: pass", "from typing import Self"):
        assert problems(source), source
    for source in ("from __future__ import annotations\ndef f(a: int | None) -> typing.Self: pass",
                   "a = os.O_RDONLY | flags", "if typing.TYPE_CHECKING: P = typing.ParamSpec('P')"):
        assert not problems(source), source


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))
