#!/usr/bin/env python3
"""Compiles the public headers as C and as C++, and compares them with those of the latest release:
the values of constants, the size and the members of structs, and the prototypes of functions.
Compiles that release's programs with all warnings.

The arguments are the C and the C++ compiler.
"""
import glob
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
TREE = os.path.normpath(os.path.join(HERE, "..", ".."))
sys.path.insert(0, os.path.join(HERE, "..", "tidy"))
from tap import Tap

HEADERS = ("dist_net.h", "dist_registry.h", "load_balancer.h", "service_discovery.h",
           "dist_agent.h", "dist_embedded.h")
WARNINGS = ["-Wall", "-Wextra", "-Wpedantic", "-Werror"]


def program(path: str, assertion: str) -> str:
    """A source with an assertion for each line of the list: a value, and its expression."""
    lines = [f"#include <{name}>" for name in (*HEADERS, "stddef.h")]
    with open(path, encoding="ascii") as file:
        for line in file:
            value, expression = line.rstrip("\n").split(" ", 1)
            lines.append(f'{assertion}((long long)({expression}) == {value}, '
                         f'"{expression} was {value}");')
    return "\n".join([*lines, ""])


def redeclarations(path: str) -> str:
    """A source that names each stored function, and then repeats its prototype."""
    with open(path, encoding="ascii") as file:
        prototypes = file.read()
    uses = [f"(void){name};" for name in re.findall(r"^\w[^(]*?(\w+)\(", prototypes, re.M)]
    return "\n".join([*(f"#include <{name}>" for name in HEADERS), "void use(void) {", *uses, "}",
                      prototypes])


def stored(name: str) -> list[tuple[str, str]]:
    """The commit and the path, for each release that has such a file."""
    return [(os.path.basename(os.path.dirname(path)), path)
            for path in sorted(glob.glob(os.path.join(HERE, "*", name)))]


def compile_source(compiler: str, language: str, standard: str, source: str) -> str:
    """Returns the compiler's errors."""
    command = [*compiler.split(), f"-std={standard}", *WARNINGS, "-fsyntax-only", "-x", language,
               "-I", os.path.join(TREE, "dataplane", "client"), "-"]
    done = subprocess.run(command, input=source, capture_output=True, text=True, check=False)
    return done.stderr or (f"{compiler} exited with {done.returncode}" if done.returncode else "")


def main(c_compiler: str, cxx_compiler: str) -> int:
    tap = Tap()
    for commit, path in stored("api.txt"):
        tap.case(f"programs in C find every constant and struct as in {commit}", compile_source(
            c_compiler, "c", "c11", program(path, "_Static_assert")).splitlines())
        tap.case(f"so do programs in C++, for {commit}", compile_source(
            cxx_compiler, "c++", "c++11", program(path, "static_assert")).splitlines())
    for commit, path in stored("functions.txt"):
        tap.case(f"every function has its prototype of {commit}",
                 compile_source(c_compiler, "c", "c11", redeclarations(path)).splitlines())
    for commit, path in stored("program.c"):
        tap.case(f"the C program of {commit} compiles",
                 compile_source(c_compiler, "c", "gnu11", f'#include "{path}"\n').splitlines())
    for commit, path in stored("program.cc"):
        tap.case(f"the C++ program of {commit} compiles",
                 compile_source(cxx_compiler, "c++", "c++20", f'#include "{path}"\n').splitlines())
        tap.case(f"the C++ program of {commit} compiles with Debian's GCC", compile_source(
            "/usr/bin/g++", "c++", "c++20", f'#include "{path}"\n').splitlines())
    return tap.finish()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
