#!/usr/bin/env python3
"""The tarball on other systems, and the quickstart that falls back to it.

It takes root and micromamba, and fetches packages: so it is no part of tools/test.
"""
import functools
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

from package_test import build_with_cmake, harness, succeed

Path = pathlib.Path
TREE = Path(harness.TREE)
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "ringroad")
BUILDS_HERE = subprocess.run(TREE / "tools/packaging/tarball/builds_here").returncode == 0
OLD_PACKAGES = ("sysroot_linux-64=2.34", "python=3.9", "openssl=3.0", "bash", "coreutils", "sed")
PLACE = "/tmp/any place"  # below a folder that all may write, which DPDK distrusts
NAMESPACES = ("unshare", "--mount-proc", "--pid", "--fork", "--kill-child")
USE = f"""cd /tmp; top='{PLACE}'
getconf GNU_LIBC_VERSION; python3 --version
"$top/bin/ringroad-quickstart" --seconds 1
. "$top/env"
for example in agents async_agents; do
  RINGROAD_NODE=1 python3 "$top/share/doc/ringroad/tools/python/examples/$example.py"
done
ringroad deploy restart --rolling
ringroad-deploy destroy
ringroad deploy --cluster-size 2 --fabric vhost
ringroad-deploy destroy
ringroad init --address 192.0.2.1
ringroad registry put greeting hello
ringroad invite
ringroad-deploy destroy --force
for program in "$top"/bin/*; do "$program" --help >/dev/null; done
"""
# $1 is the root folder, $2 a script for the user nobody. Its network has no way out.
ENTER = """ip link set lo up
ip link add own type veth peer name other
ip address add 192.0.2.1/24 dev own
ip link set own up; ip link set other up
mount -t proc proc "$1/proc"
for folder in /dev /sys; do mount --rbind $folder "$1$folder"; done
mount -t tmpfs tmpfs "$1/dev/shm"
chroot --userspec=65534:65534 "$1" /usr/bin/env -i PATH=/usr/bin HOME=/tmp bash -exc "$2"
"""


@functools.cache
def archive(build: str) -> Path:
    options = ["--build-dir", build] if BUILDS_HERE else []
    made = subprocess.run([TREE / "tools/package", "--tarball", *options], stdout=subprocess.PIPE,
                          text=True, check=True, timeout=3000)
    return TREE / made.stdout.splitlines()[-1]


def unpack(scene: harness.Scene, folder: Path) -> None:
    folder.mkdir(parents=True)
    succeed(scene, "tar", "-xf", str(archive(scene.build)), "-C", str(folder),
            "--strip-components=1")


def assert_quickstart_succeeded(told: str) -> None:
    assert "frames are encrypted" in told and "it caught up" in told, told


def use_in(scene: harness.Scene, root: Path) -> str:
    unpack(scene, Path(f"{root}{PLACE}"))
    told = succeed(scene, *NAMESPACES, "--net", "sh", "-ec", ENTER, "sh", str(root), USE,
                   seconds=600).text()
    assert_quickstart_succeeded(told)
    return told


def make_old_root(scene: harness.Scene) -> Path:
    """Its loader finds only glibc 2.34, OpenSSL and libgcc_s. Python and the shell have their own
    search paths."""
    packages, root = CACHE / "glibc-2.34", Path(scene.path("root"))
    if not (packages / "bin/python3.9").exists():
        succeed(scene, "micromamba", "create", "-y", "-p", str(packages), "-c", "conda-forge",
                *OLD_PACKAGES, seconds=600)
    for folder in ("dev", "etc", "opt", "proc", "run", "sys", "tmp", "usr/bin", "var/tmp"):
        (root / folder).mkdir(parents=True)
    for folder in ("tmp", "var/tmp"):
        (root / folder).chmod(0o1777)
    for folder in ("bin", "lib"):
        shutil.copytree(packages / folder, root / "opt" / folder, symlinks=True)
    glibc = packages / "x86_64-conda-linux-gnu/sysroot"
    shutil.copytree(glibc / "lib64", root / "lib64")
    shutil.copy(glibc / "usr/bin/getconf", root / "usr/bin")
    for name in ("libssl.so.3", "libcrypto.so.3", "libgcc_s.so.1"):
        shutil.copy(packages / "lib" / name, root / "lib64")
    for program in (root / "opt/bin").iterdir():
        (root / "usr/bin" / program.name).symlink_to(f"/opt/bin/{program.name}")
    (root / "usr/bin/sh").symlink_to("bash")
    (root / "bin").symlink_to("usr/bin")
    (root / "etc/passwd").write_text("nobody:x:65534:65534::/tmp:/bin/sh\n")
    (root / "etc/group").write_text("nogroup:x:65534:\n")
    return root


def test_it_runs_on_glibc_2_34_and_python_3_9(scene: harness.Scene) -> None:
    told = use_in(scene, make_old_root(scene))
    assert "glibc 2.34" in told and "Python 3.9." in told, told


def test_it_runs_on_a_bare_debian_13(scene: harness.Scene) -> None:
    root = Path(scene.path("root"))
    succeed(scene, "env", "-u", "TMPDIR", *NAMESPACES, f"{TREE}/tools/packaging/debian/make_root",
            "13", str(root), "--variant=essential", "--include=python3", seconds=900)
    assert "glibc 2.41" in use_in(scene, root)


def test_cmake_finds_it(scene: harness.Scene) -> None:
    top = Path(scene.path("top"))
    unpack(scene, top)
    prefix = succeed(scene, "env", "-u", "CMAKE_PREFIX_PATH", "bash", "-c",
                     f'. "{top}/env"; echo "$CMAKE_PREFIX_PATH"')
    build_with_cmake(scene, prefix.out[0])


def test_each_library_is_the_archives_own_and_has_a_licence(scene: harness.Scene) -> None:
    """This machine has the same libraries and DPDK's drivers installed."""
    top = Path(scene.path("top"))
    unpack(scene, top)
    loaded = succeed(scene, "ldd", f"{top}/bin/ringroad-dataplane").out
    foreign = {line.split()[0] for line in loaded if "=>" in line and str(top) not in line}
    foreign -= {"libdl.so.2"}  # only some builds of libstdc++ need it
    assert foreign == {"libc.so.6", "libm.so.6", "libgcc_s.so.1", "libcrypto.so.3"}, loaded
    for driver in ("ice", "ixgbe", "mlx5", "ena", "virtio", "af_xdp"):
        assert any(f"librte_net_{driver}." in line for line in loaded), driver
    licences = top / "share/doc/ringroad/licences"
    for driver in top.glob("lib/ringroad/librte_*"):
        name = driver.name.split(".")[0].replace("_", "-")
        assert list(licences.glob(f"{name}*.copyright")), name
    for name in ("../copyright.libstdc++", "libasio-dev.copyright", "common-licenses/LGPL-2.1"):
        assert (licences / name).stat().st_size, name
    assert "Apache License" in (top / "LICENSE").read_text()


def test_env_changes_nothing_in_a_shell_that_cannot_locate_it(scene: harness.Scene) -> None:
    top = Path(scene.path("top"))
    unpack(scene, top)
    ended = succeed(scene, "dash", "-c", '. "$1/env" || echo "$PATH"', "dash", str(top))
    assert ended.out == [scene.environment["PATH"]], ended.tail()
    assert "fix: use bash or zsh" in ended.text(), ended.tail()


def plant(path: Path, body: str) -> None:
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


def test_the_quickstart_builds_it_in_a_debian_root_on_an_older_system(scene: harness.Scene) -> None:
    """A stand-in for getconf makes this system look like Ubuntu 22.04. On Debian 12, the tested
    build stands in for compiling in the root. Everything else is real, from mmdebstrap on."""
    tools = Path(scene.path("stand-ins"))
    tools.mkdir()
    plant(tools / "getconf", "echo glibc 2.35")
    settings = [f"PATH={tools}:{os.environ['PATH']}"]
    if BUILDS_HERE:
        archive(scene.build)  # completes the build
        build = Path(scene.build).absolute()
        hook = ('mkdir "$1/builds" && '
                f'tar -c --exclude="*.[ap]" --exclude="{build}/tests" {build} | '
                'tar -x -C "$1/builds" && ln -s /bin/true "$1/usr/local/bin/ninja"')
        plant(tools / "mmdebstrap",
              f'exec {shutil.which("mmdebstrap")} --customize-hook={shlex.quote(hook)} "$@"')
        settings.append(f"XDG_CACHE_HOME={scene.path('cache')}")
    folder = scene.path("build")
    told = succeed(
        scene, "env", "-u", "TMPDIR", *settings, *NAMESPACES, "sh", "-ec",
        'mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/tmp; '
        '"$1/tools/quickstart" --seconds 1 --build-dir "$2"; '
        '"$2/tarball/bin/ringroad-deploy" destroy', "sh", str(TREE), folder, seconds=1800).text()
    assert_quickstart_succeeded(told)
    assert f". {folder}/tarball/env\nlook at    ringroad cluster status" in told, told


if __name__ == "__main__":
    harness.main(sys.modules[__name__], is_isolated=False)
