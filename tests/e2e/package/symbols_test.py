#!/usr/bin/env python3
"""The built programs call nothing that the oldest host of the tarball lacks."""
import json
import os
import pathlib
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "../../../tools/packaging/tarball")]
import elf  # noqa: E402  pylint: disable=wrong-import-position
import harness  # noqa: E402  pylint: disable=wrong-import-position


def test_installed_programs_need_only_glibc_2_34_and_openssl_3_0(scene: harness.Scene) -> None:
    installed = json.loads(pathlib.Path(scene.build, "meson-info/intro-installed.json").read_text())
    files = [path for path in map(pathlib.Path, installed)
             if path.is_absolute() and elf.is_elf(path)]
    assert "ringroad-dataplane" in [path.name for path in files], files
    found = {path.name: symbols for path in files if (symbols := elf.too_new(path))}
    assert not found, f"{found}; fix: avoid these, as dataplane/system/epoll_wait.h does"


def test_a_newer_symbol_is_found(scene: harness.Scene) -> None:
    source, program = pathlib.Path(scene.path("new.c")), pathlib.Path(scene.path("new"))
    source.write_text("#include <stdlib.h>\nint main(void) { return (int)arc4random(); }\n")
    elf.output("cc", source, "-o", program)
    assert elf.too_new(program) == ["arc4random@GLIBC_2.36"]


if __name__ == "__main__":
    harness.main(sys.modules[__name__], is_isolated=False)
