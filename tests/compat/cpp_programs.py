"""Compiles and runs the program.cc of a release. `built_with` is a view of the scene whose headers
and libraries it is compiled with. It always runs with the scene's own libraries."""
import os

import members
import released


def run(release, built_with, scene):
    libraries = [released.LIBRARY, *[released.EMBEDDED_LIBRARY] * release.has_level_4]
    program = scene.path("program")
    built = scene.run("c++", "-std=c++20", "-pthread", "-o", program, release.path_of("program.cc"),
                      f"-I{released.source_of(built_with.build)}/dataplane/client",
                      *map(built_with.program, libraries), seconds=300)
    assert built.code == 0, built.tail()
    if release.has_level_4:  # it hosts the node
        arguments = [scene.config(1, [], ports=[{"kind": "null"}], **scene.make_log(1, [1]))]
    else:
        arguments = []
        members.create(scene, [1])
    folders = ":".join(os.path.dirname(scene.program(one)) for one in libraries)
    ran = scene.run("env", f"LD_LIBRARY_PATH={folders}", program, *arguments, seconds=120)
    assert ran.code == 0, ran.tail()
