#!/usr/bin/env python3
"""A user's project takes libringroad by a wrap, from what is committed here. None of the packages
that a node needs is there."""
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness  # noqa: E402  pylint: disable=wrong-import-position

FILES = {
    "meson.build": """project('mine', 'c')
executable('mine', 'main.c', dependencies: dependency('ringroad'))
""",
    "subprojects/ringroad.wrap": f"""[wrap-git]
url = file://{harness.TREE}
revision = HEAD
[provide]
dependency_names = ringroad
""",
    # The folder of dist_net.h has an error.h, too.
    "main.c": """#include <dist_registry.h>
#include <error.h>
#include <stdio.h>
int main(void) {
  if (puts(dist_net_strerror(DIST_NET_WOULD_BLOCK)) < 0) error(1, 0, "puts");
  return 0;
}
""",
}


def succeed(scene: harness.Scene, *command: str) -> list[str]:
    program = scene.run(*command, seconds=400)
    assert program.code == 0, program.tail()
    return program.out


def set_up_project(scene: harness.Scene) -> None:
    if not os.path.exists(f"{harness.TREE}/.git"):
        raise harness.Skip("the sources are no git repository")
    for name, text in FILES.items():
        os.makedirs(os.path.dirname(scene.path(name)), exist_ok=True)
        with open(scene.path(name), "w", encoding="utf-8") as file:
            file.write(text)
    # The only package besides the compiler and libc.
    json = subprocess.run(["pkg-config", "--variable=pcfiledir", "nlohmann_json"], text=True,
                          stdout=subprocess.PIPE, check=True).stdout.strip()
    os.mkdir(scene.path("packages"))
    os.symlink(f"{json}/nlohmann_json.pc", scene.path("packages/nlohmann_json.pc"))
    # The compiler's cache knows the sources of earlier runs, whose folders had other names.
    scene.environment.update(PKG_CONFIG_LIBDIR=scene.path("packages"),
                             CCACHE_BASEDIR=scene.directory, CCACHE_NOHASHDIR="1")
    succeed(scene, "meson", "setup", scene.path("build"), scene.directory)


def test_a_project_takes_the_library_by_a_wrap(scene: harness.Scene) -> None:
    set_up_project(scene)
    succeed(scene, "ninja", "-C", scene.path("build"), "mine")
    assert succeed(scene, scene.path("build/mine")) == ["DIST_NET_WOULD_BLOCK"]


def test_a_wrap_gives_the_headers_without_the_packages_of_a_node(scene: harness.Scene) -> None:
    set_up_project(scene)
    succeed(scene, "ninja", "-C", scene.path("build"), "mine.p/main.c.o")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
