#!/usr/bin/env python3
"""Which sources clang-tidy checks."""
import os
import sys

import tap

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
sys.path.insert(0, os.path.join(ROOT, "tools", "dev"))
import clang_tidy


def unit(*sources):
    return clang_tidy.Unit(sources[0], list(sources), "")


def test_changed_sources():
    """A unit is checked when one of its sources has changed, or all are where git can't tell."""
    old, new = unit("tests/old/a.cc"), unit("control/new/a.cc")
    mixed = unit("tests/old/b.cc", "tests/old/c.cc")
    changed = {"control/new/a.cc", "tests/old/c.cc", "README.md"}
    assert clang_tidy.chosen([old, new, mixed], [], changed) == [new, mixed]
    assert clang_tidy.chosen([old, new, mixed], [], None) == [old, new, mixed]


def test_named_sources():
    """Named folders and files are checked whatever their age, or only where they have changed."""
    old, new, longer = unit("a/old.cc"), unit("a/new.cc"), unit("ab/old.cc")
    assert clang_tidy.chosen([old, new, longer], ["a"], None) == [old, new]
    assert clang_tidy.chosen([old, new, longer], ["a/old.cc"], None) == [old]
    assert clang_tidy.chosen([old, new, longer], ["a/"], {"a/new.cc"}) == [new]


def test_changed_headers():
    """A changed header is checked once: with a changed source, or through the smallest unit."""
    _, large, small = units = [
        clang_tidy.Unit(files[0], files[:1], "", frozenset(files))
        for files in (["old.cc"], ["large.cc", "a.h", "b.hpp"], ["small.cc", "a.h"])]
    assert clang_tidy.chosen(units, [], {"a.h"}) == [small]
    assert clang_tidy.chosen(units, [], {"b.hpp"}) == [large]
    assert clang_tidy.chosen(units, [], {"a.h", "large.cc"}) == [large]


def test_marks():
    """A unit that passed for some of its files has not passed for others."""
    both = unit("a.cc", "b.cc")
    mark = clang_tidy.mark_of(both, {"a.cc"})
    assert mark == clang_tidy.mark_of(both, {"a.cc", "other.cc"})
    assert mark not in (clang_tidy.mark_of(both, {"a.cc", "b.cc"}), clang_tidy.mark_of(both, None))


def test_clone_without_history():
    """A commit that the clone does not hold leaves nothing out."""
    assert clang_tidy.changed_since("0" * 40) is None


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))
