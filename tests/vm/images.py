"""What the guests boot from. All of it comes from Debian's packages, and is cached.

An entry's name has a hash of its recipe, so a changed recipe makes a new one.
"""
import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess

import manual

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")).expanduser() / "ringroad"
HERE = manual.TREE / "tests/vm"
MAKE_ROOT = manual.TREE / "tools/packaging/debian/make_root"
SYSTEM = ("systemd-sysv udev dbus kmod linux-image-amd64 initramfs-tools zstd openssh-server "
          "iproute2 sudo curl").split()


def call(*command, seconds=3000, **options):
    """Returns the output. A failure carries the end of it."""
    done = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          stdin=subprocess.DEVNULL, text=True, timeout=seconds, **options)
    assert done.returncode == 0, f"{' '.join(done.args)} failed:\n{done.stdout[-4000:]}"
    return done.stdout


def host_release():
    return 12 if 'VERSION_ID="12"' in pathlib.Path("/etc/os-release").read_text() else 13


def cached(name, recipe, fill):
    """The folder that `fill` has filled, now or in an earlier run."""
    folder = CACHE / "vm" / f"{name}-{hashlib.sha256(repr(recipe).encode()).hexdigest()[:12]}"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(folder.parent / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            print(f"making {folder}", flush=True)
            call("rm", "-rf", "--one-file-system", *folder.parent.glob(f"{name}-*"))
            partial = folder.with_suffix(".partial")
            partial.mkdir()
            fill(partial)
            partial.rename(folder)
    return folder


def kernel():
    """The kernel of this machine's release of Debian, unpacked. Needs no root."""
    def fill(folder):
        depends = call("apt-cache", "depends", "linux-image-amd64")
        package = re.search(r"linux-image-\d\S+", depends)
        assert package, "apt knows no kernel of Debian; fix: apt-get update"
        call("apt-get", "download", package[0], cwd=folder)
        (archive,) = folder.glob("*.deb")
        call("dpkg", "-x", archive, folder)
        archive.unlink()
        if not (folder / "lib").exists():
            (folder / "lib").symlink_to("usr/lib")
        (modules,) = folder.glob("lib/modules/*")
        call("/sbin/depmod", "-b", folder, modules.name)
    return cached("kernel", host_release(), fill)


def qemu():
    """The command that starts Debian 13's QEMU. Debian 12's has no igb, and is slower."""
    if host_release() == 13:
        return ["qemu-system-x86_64"]
    options = ["--variant=extract", "--include=qemu-system-x86"]
    root = cached("qemu", options, lambda folder: call(MAKE_ROOT, 13, folder, *options))
    libraries = root / "usr/lib/x86_64-linux-gnu"
    return ["env", f"QEMU_MODULE_DIR={libraries}/qemu", f"{libraries}/ld-linux-x86-64.so.2",
            "--library-path", str(libraries), f"{root}/usr/bin/qemu-system-x86_64",
            "-L", f"{root}/usr/share/qemu", "-L", f"{root}/usr/share/seabios"]


def build_packages(release, build, target):
    """Builds this tree's Debian packages for that release into the folder `target`."""
    if release == host_release():
        call(manual.TREE / "tools/package", "--build-dir", build, "--output", target)
    else:
        build_packages_in_root(release, manual.TREE, target, "tools/package")


def build_packages_in_root(release, tree, target, command):
    script = ("tools/setup --cards && apt-get install -y --no-install-recommends debhelper "
              f"help2man && {command}")
    call(tree / "tools/dev/in_debian", release, "bash", "-c", script)
    shutil.copytree(f"{CACHE}/debian-{release}/builds{tree}/build-package/packages", target)


def released_packages(release, commit):
    """The packages of a released commit, which its own tools/package builds with Debian's GCC."""
    def fill(folder):
        tree = folder / "tree"
        call("git", "clone", "--quiet", "--no-checkout", manual.TREE, tree)
        call("git", "-C", tree, "checkout", "--quiet", commit)
        build_packages_in_root(release, tree, folder / "packages",
                               "PATH=/usr/bin:/usr/sbin tools/package")
        shutil.rmtree(tree)
    return cached(f"released{release}", commit, fill) / "packages"


def dependencies_of(packages):
    """Of alternatives, the last one counts."""
    lists = [call("dpkg-deb", "--field", one, "Depends") for one in packages.glob("*.deb")]
    names = {entry.split("|")[-1].split()[0] for entry in ",".join(lists).split(",")}
    return sorted(name for name in names if "ringroad" not in name)


def guest_image(release, packages):
    """A folder with disk.img, vmlinuz, initrd.img and the ssh key.

    The guests have no package source. So the disk has what the manual's first step would fetch, but
    nothing of Ringroad.
    """
    names = SYSTEM + manual.further_packages() + dependencies_of(packages)
    script = HERE / "prepare_guest.sh"

    def fill(folder):
        root = folder / "root"
        call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key")
        call(MAKE_ROOT, release, root, "--variant=minbase", f"--include={','.join(names)}",
             f"--setup-hook='{script}' before \"$1\"", f"--customize-hook='{script}' after \"$1\"")
        for name in ("vmlinuz", "initrd.img"):
            shutil.copy(next(root.glob(f"boot/{name}-*")), folder / name)
        call("/sbin/mke2fs", "-q", "-t", "ext4", "-d", root, folder / "disk.img", "6G")
        call("rm", "-rf", "--one-file-system", root)
    return cached(f"guest{release}", (names, script.read_text()), fill)
