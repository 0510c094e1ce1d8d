"""Runs the programs that were written for the latest release.

Nodes and libraries are those of `scene`. `built_with` is a view of it whose headers, libraries and
Python client the programs are built with.
"""
import os

import members
import released  # also finds harness
from harness import Scene

LIBRARIES = (released.LIBRARY, released.EMBEDDED_LIBRARY)


def run(scene: Scene, *command: object) -> None:
    done = scene.run(*command, seconds=300)
    assert done.code == 0, done.tail()


def compile_program(built_with: Scene, scene: Scene, compiler: str, source: str,
                    *libraries: str) -> list[str]:
    """Returns the command that runs it."""
    run(scene, *compiler.split(), "-pthread", "-o", scene.path("program"),
        released.LATEST.path_of(source),
        f"-I{released.source_of(built_with.build)}/dataplane/client",
        *map(built_with.program, libraries))
    folders = ":".join(os.path.dirname(scene.program(one)) for one in libraries)
    return ["env", f"LD_LIBRARY_PATH={folders}", scene.path("program")]


def run_attached(built_with: Scene, scene: Scene) -> None:
    program = compile_program(built_with, scene, "cc", "program.c", released.LIBRARY)
    scene.ready(members.create(scene, (1, 2), is_encrypted=True).configs.values())
    run(scene, *program)
    run(scene, *released.python(scene, built_with), released.LATEST.path_of("program.py"))


def run_embedded(built_with: Scene, scene: Scene) -> None:
    program = compile_program(built_with, scene, "c++ -std=c++20", "program.cc", *LIBRARIES)
    run(scene, *program, scene.config(1, [], ports=[{"kind": "null"}], **scene.make_log(1, [1])))
