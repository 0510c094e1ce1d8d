#!/usr/bin/env python3
"""The Debian packages of the tested build, in a root folder without the sources: they are
installed, run a cluster, and go. What is the user's stays until they are purged."""
import glob
import os
import pathlib
import re
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "deploy")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
import cmake_project
import machines
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position

# Nothing is downloaded: the packages were built here, so that their dependencies are installed.
APT = ("apt-get -qq -y --no-install-recommends -o Dpkg::Use-Pty=0 "
       "-o Dpkg::Options::=--force-unsafe-io -o Dpkg::Options::=--path-include=/usr/share/doc/*")
EMBEDDED_PROGRAM = """#include <dist_embedded.h>
#include <stdio.h>
int main(void) {
  dist_embedded_t* node;
  if (dist_embedded_start("node-1.json", NULL, NULL, &node)) return puts(dist_net_last_error()), 1;
  dist_embedded_stop(node);
}
"""
PROGRAM = """#include <dist_net.h>
#include <stdio.h>
int main(void) { return puts(dist_net_strerror(DIST_NET_SUCCESS)) < 0; }
"""


def succeed(scene: harness.Scene, *command: str, seconds: float = 120) -> Program:
    program = scene.run(*command, seconds=seconds)
    assert program.code == 0, program.tail()
    return program


def in_root(scene: harness.Scene, script: str) -> str:
    """Runs a shell script there. All its processes end with it; its changes stay."""
    return succeed(scene, "unshare", "--mount", "--pid", "--fork", "--kill-child",
                   os.path.join(HERE, "in_root"), scene.directory, harness.TREE, "sh", "-euxc",
                   script, seconds=300).text()


def check_three_machines(scene: harness.Scene) -> None:
    system = scene.start_ready("system", [
        "unshare", "--mount", os.path.join(HERE, "in_root"), scene.directory, harness.TREE,
        "sh", "-c", "echo ready; exec sleep 900"])
    first = scene.processes.index(system)
    root = ["nsenter", f"--target={system.process.pid}", "--mount", "--root", "--wd"]
    for machine in machines.follow_the_readme(machines.Network(scene, root)):
        machine.run("ringroad-deploy destroy --force")
    for program in scene.processes[first:]:
        program.end()


def require_layers(scene: harness.Scene) -> None:
    """Skips the test where no folder can be laid over the root folder, as in some containers."""
    folders = [scene.path(f"trial-{name}") for name in ("upper", "work", "root")]
    for folder in folders:
        os.mkdir(folder)
    upper, work, root = folders
    tried = scene.run("unshare", "--mount", "mount", "-t", "overlay", "overlay", root, "-o",
                      f"lowerdir=/,upperdir={upper},workdir={work}")
    if tried.code != 0:
        raise harness.Skip(f"no root folder of its own here: {' '.join(tried.err)}")


def make_packages(scene: harness.Scene) -> None:
    for program in ("dh", "help2man", "lintian"):
        if not shutil.which(program):
            raise harness.Skip(f"{program} is missing: tools/setup --tests")
    if os.geteuid() != 0:
        raise harness.Skip("a root folder of its own takes root")
    require_layers(scene)
    scene.environment.update(DPKG_DEB_COMPRESSOR_TYPE="gzip", DPKG_DEB_COMPRESSOR_LEVEL="1")
    succeed(scene, os.path.join(harness.TREE, "tools/package"), "--build-dir", scene.build,
            "--no-rebuild", "--output", scene.path("packages"), seconds=300)


def test_packages_install_run_and_go(scene: harness.Scene) -> None:
    make_packages(scene)
    packages = glob.glob(scene.path("packages/*.deb"))
    assert len(packages) == 4, packages
    nodes, = glob.glob(scene.path("packages/ringroad_*.deb"))
    needed = succeed(scene, "dpkg-deb", "--field", nodes, "Depends").text().split(",")
    assert len(needed) < 35, needed  # DPDK's drivers would bring another hundred
    for package in packages:
        assert "test" not in succeed(scene, "dpkg-deb", "--contents", package).text(), package
    files = succeed(scene, "dpkg-deb", "--contents", nodes).text()
    for name in [*(f"man1/{program}.1.gz" for program in re.findall(r"\./usr/bin/(\S+)", files)),
                 "doc/ringroad/README.md", "examples/hello.py", "ringroad-alerts.yml",
                 "ringroad.schema.json", "systemd/system/ringroad-mcp@.service"]:
        assert name in files, name
    assert re.search(r"_[\d.]+\+\d{8}\.\d{6}\.", nodes), "apt would not take a later build"

    in_root(scene, f"{APT} install ./*.deb; ringroad --help; id ringroad; "
                   "test -d /var/lib/ringroad; test -f /lib/systemd/system/ringroad.target; "
                   "grep ExecStart=/usr/bin/ringroad-gateway "
                   "/lib/systemd/system/ringroad-gateway@.service; ringroad-gateway --help; "
                   "dpkg -L ringroad | grep man1/ringroad-gateway.1; "
                   "grep ExecStart=/usr/bin/ringroad-dataplane "
                   "/lib/systemd/system/ringroad-dataplane@.service")
    in_root(scene, "for name in ringroad ringroad-control ringroad-gateway ringroad-gen; do "
                   "ldd /usr/bin/$name | grep lib/ringroad/libstdc++ || exit; done; "
                   "! ldd /usr/lib/*/libringroad.so.0 | grep libstdc++")
    # A new machine has only those packages of DPDK that ours depend on.
    in_root(scene, f"{APT} purge --auto-remove dpdk-dev libdpdk-dev")
    told = in_root(scene, "export RINGROAD_RUNTIME_DIR=/tmp/r; ringroad-quickstart --seconds 1; "
                          "ringroad-deploy status; ringroad-deploy destroy")
    assert "frames are encrypted" in told and "it caught up" in told, told
    assert "tools/" not in told and "perf/run" not in told, told
    check_three_machines(scene)
    told = in_root(scene, "ringroad-hugepages --help; ringroad cluster status --node 9 2>&1 || :")
    assert "usage: ringroad-hugepages" in told and "ringroad deploy start 9" in told, told

    with open(scene.path("packages/main.c"), "w", encoding="ascii") as file:
        file.write(PROGRAM)
    told = in_root(scene, "cc main.c -o /tmp/main $(pkg-config --cflags --libs ringroad); "
                          "/tmp/main; /usr/bin/python3 -c 'import ringroad; ringroad.Node(9)' || :")
    assert "DIST_NET_SUCCESS" in told and "DIST_NET_UNAVAILABLE" in told, told

    with open(scene.path("packages/host.c"), "w", encoding="ascii") as file:
        file.write(EMBEDDED_PROGRAM)
    scene.config(1, [], sockets="/tmp")
    shutil.move(scene.path("node-1.json"), scene.path("packages"))
    in_root(scene, f"{APT} install ./embedded/*.deb; "
                   "cc host.c -o /tmp/host $(pkg-config --cflags --libs ringroad-embedded); "
                   "/tmp/host")

    in_root(scene, "cd /usr/share/doc/ringroad/examples; "
                   "cc -fsyntax-only *.c $(pkg-config --cflags ringroad); "
                   "ringroad-dataplane --config node1.json --plan")

    own = "/etc/ringroad/node-1.json /var/lib/ringroad/data"
    in_root(scene, f"touch {own}; {APT} install --reinstall ./*.deb; ls {own}")
    # Where systemd runs, it is told to stop the nodes. apt takes its PATH from its configuration.
    in_root(scene, "mkdir -p /run/systemd/system; rm /usr/bin/systemctl; "
                   "printf '#!/bin/sh\\necho \"$@\" >>/opt/asked\\n' >/usr/bin/systemctl; "
                   f"chmod +x /usr/bin/systemctl; {APT} remove ringroad libringroad0; ls {own}; "
                   "grep 'stop ringroad.target ringroad-control@' /opt/asked; "
                   "test ! -e /usr/bin/ringroad; test ! -e /usr/share/ringroad; "
                   "test ! -e /usr/lib/python3/dist-packages/ringroad")
    enabled = "/etc/systemd/system/ringroad.target.wants"
    in_root(scene, f"mkdir -p {enabled}; {APT} purge ringroad; test ! -e {enabled}; "
                   "test ! -e /etc/ringroad; test ! -e /var/lib/ringroad")


def build_with_cmake(scene: harness.Scene, prefix: str) -> None:
    """The README's service starts, and so has found the library. There is no node 9."""
    counter = cmake_project.listing(pathlib.Path(harness.TREE, "README.md"), "cpp", "counter.cc")
    counter = counter.replace("}});", "}, .timeout = std::chrono::milliseconds(1)});")
    programs = cmake_project.build(scene.path("project"), {"counter": counter}, prefix)
    started = scene.run(programs["counter"], "9")
    assert "node-9.sock" in started.tail(), started.tail()


def test_lintian_finds_no_error_and_cmake_finds_the_library(scene: harness.Scene) -> None:
    make_packages(scene)
    succeed(scene, "lintian", "--allow-root", "--fail-on", "error",
            *glob.glob(scene.path("packages/*.deb")), seconds=300)
    for package in glob.glob(scene.path("packages/libringroad*.deb")):
        succeed(scene, "dpkg-deb", "--extract", package, scene.path("unpacked"))
    build_with_cmake(scene, scene.path("unpacked/usr"))


def would_copy(scene: harness.Scene, deploy: str) -> str:
    """What the installed script would put on a host. ssh is a stand-in, which finds no files."""
    scene.config(1, [1], host=None)
    with open(scene.path("hosts"), "w", encoding="ascii") as file:
        file.write("1 one.example node-1.json")
    os.mkdir(scene.path("bin"))
    os.symlink("/bin/true", scene.path("bin/ssh"))
    return succeed(scene, "env", f"PATH={scene.path('bin')}:{scene.environment['PATH']}", deploy,
                   "deploy", "--hosts", scene.path("hosts"), "--dry-run").text()


def test_an_installation_works_below_any_prefix(scene: harness.Scene) -> None:
    """DESTDIR stands for a prefix that was moved: the programs look for each other beside them."""
    succeed(scene, "meson", "install", "-C", scene.build, "--no-rebuild", "--quiet", "--destdir",
            scene.path("moved"))
    deploy, = glob.glob(scene.path("moved/**/bin/ringroad-deploy"), recursive=True)
    if "/moved/usr/bin/" in deploy:  # for this prefix the system finds the library
        library, = glob.glob(scene.path("moved/**/libringroad.so.0"), recursive=True)
        scene.environment["LD_LIBRARY_PATH"] = os.path.dirname(library)
    succeed(scene, os.path.join(os.path.dirname(deploy), "ringroad-gen"), "--help")
    try:
        told = succeed(scene, deploy, "deploy", "--cluster-size", "2", "--patience", "60").text()
        assert "frames are encrypted" in told and "ringroad deploy destroy" in told, told
        assert scene.run(deploy, "stop", "2", "control").code == 0
        asked = scene.run(os.path.join(os.path.dirname(deploy), "ringroad"), "cluster", "status",
                          "--node", "2")
        assert "ringroad deploy start 2 control" in asked.text(), asked.tail()
        assert "programs/bin/ringroad-control, " in would_copy(scene, deploy)
    finally:
        succeed(scene, deploy, "destroy")


if __name__ == "__main__":
    harness.main(sys.modules[__name__], on_disk=True)
