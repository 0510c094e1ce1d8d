"""Turns an installation's /usr into the tarball's folder, in place. tools/package runs it.

usage: bundle.py FOLDER

lib/ringroad receives all libraries but the host's (see elf.py), and DPDK's drivers. Each file finds
them by a path relative to itself. They are kept apart from libringroad, so that LD_LIBRARY_PATH can
name libringroad's folder without replacing any library of the host.
"""
import os
import pathlib
import re
import shutil
import struct
import sys

import elf
from elf import output

Path = pathlib.Path
PUBLIC, PRIVATE = "lib/x86_64-linux-gnu", "lib/ringroad"
DRIVERS = "libringroad-drivers.so"  # hugepages/bundled_drivers.h looks for it
RUNTIME = "libstdc++.so.6"  # the compiler's, which is in no package
# Ringroad uses no accelerators. vdev_netvsc would take over the interfaces of a Hyper-V guest.
DRIVER_NAMES = r"librte_(bus_|mempool_|net_(?!vdev_netvsc))\w+\.so\.\d+"
# Packages of headers and static libraries, whose code is inside the programs.
COMPILED_IN = ("libasio-dev", "libboost1.74-dev", "libcli11-dev", "libhwloc-dev",
               "nlohmann-json3-dev")


def driver_folder() -> Path:
    libraries = Path(output("pkg-config", "--variable=libdir", "libdpdk").strip())
    return (libraries / "librte_mempool_ring.so").resolve().parent


def libraries_of(files: list[Path]) -> dict[str, Path]:
    """All that the loader would load with `files`, by name, without the host's and Ringroad's."""
    found = {}
    for name, path in re.findall(r"^\t(\S+) => (/\S+|not found)", output("ldd", *files), re.M):
        if name not in elf.HOST_LIBRARIES and not name.startswith("libringroad"):
            if path == "not found":
                sys.exit(f"package: {name} is not installed; fix: tools/setup --tarball")
            debians = Path("/usr", PUBLIC, name)  # the compiler has a libatomic too
            found[name] = debians if name != RUNTIME and debians.exists() else Path(path)
    return found


def replace_once(library: Path, old: bytes, new: bytes) -> None:
    content = library.read_bytes()
    if content.count(old) != 1:
        sys.exit(f"package: {library.name} does not have {old!r} once; fix: use Debian 12's")
    library.write_bytes(content.replace(old, new))


def lower_libstdcxx(library: Path) -> None:
    """A libstdc++ that was built on Debian 12 needs glibc 2.36, but only for arc4random, which
    libbsd has too. patchelf leaves the library's demand for that version, so its name and the ELF
    hash of that name are replaced."""
    replace_once(library, b"GLIBC_2.36\0", b"GLIBC_2.34\0")
    replace_once(library, struct.pack("<I", 0x069691B6), struct.pack("<I", 0x069691B4))
    output("patchelf", "--clear-symbol-version", "arc4random", library)
    output("patchelf", "--add-needed", "libbsd.so.0", library)


def forget_driver_folder(eal: Path) -> None:
    """Empties the path that is compiled into the EAL. On a host with the same DPDK, it would load
    each driver a second time from there, and abort."""
    path = b"\0%s\0" % bytes(driver_folder())
    replace_once(eal, path, bytes(len(path)))


def add_libraries(top: Path) -> list[Path]:
    """Returns the files of this system's packages that were copied."""
    own = [path for path in top.rglob("*") if elf.is_elf(path)]
    drivers = {path.name: path for path in sorted(driver_folder().iterdir())
               if re.fullmatch(DRIVER_NAMES, path.name)}
    libraries = libraries_of(own + list(drivers.values())) | drivers
    private = top / PRIVATE
    private.mkdir()
    for name, path in libraries.items():
        shutil.copyfile(path, private / name)
    output("strip", "--strip-unneeded", private / RUNTIME)
    if elf.too_new(private / RUNTIME):
        lower_libstdcxx(private / RUNTIME)
    forget_driver_folder(next(private.glob("librte_eal.so.*")))
    # The loader loads the drivers with the program. The EAL's option -d would refuse a folder
    # below one that all users may write, such as /tmp.
    output("gcc", "-shared", "-o", private / DRIVERS, "-Wl,--no-as-needed", *drivers.values())
    output("strip", "--strip-unneeded", *own)
    for path in own:
        # The CLI links the EAL but never starts it, and the drivers would slow each command.
        if path.name != "ringroad" and "rte_eal_init@" in " ".join(elf.imports(path)):
            output("patchelf", "--add-needed", DRIVERS, path)
        output("patchelf", "--set-rpath", ":".join(
            f"$ORIGIN/{os.path.relpath(top / folder, path.parent)}"
            for folder in (PRIVATE, PUBLIC)), path)
    for path in private.iterdir():
        output("patchelf", "--set-rpath", "$ORIGIN", path)
    return [path for name, path in libraries.items() if name != RUNTIME]


def packages_of(files: list[Path]) -> set[str]:
    """dpkg lists a file below either /lib or /usr/lib, which are the same folder."""
    owners = {}
    for line in output("dpkg-query", "--search", "*/lib/*.so*").splitlines():
        package, _, path = line.partition(": ")
        owners[path.removeprefix("/usr")] = package.split(":")[0]
    paths = {str(path.resolve()).removeprefix("/usr") for path in files}
    if unknown := paths - set(owners):
        sys.exit(f"package: the licence of {min(unknown)} is unknown; fix: use Debian's library")
    return {owners[path] for path in paths}


def add_licences(top: Path, packages: set[str]) -> None:
    folder = top / "share/doc/ringroad/licences"
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")
    shutil.copyfile(Path(__file__).parents[3] / "LICENSE", top / "LICENSE")
    for package in packages:
        shutil.copyfile(f"/usr/share/doc/{package}/copyright", folder / f"{package}.copyright")
    (folder / "README").write_text(
        "The libraries in lib/ringroad, and some code inside the programs, come from these\n"
        "packages of Debian 12. PACKAGE.copyright has each licence. The texts that those files\n"
        "refer to are in common-licenses. `apt-get source SOURCE=VERSION` fetches the sources.\n"
        "Each library has a new search path, and librte_eal has no default directory for drivers.\n"
        f"libstdc++ is that of GCC {output('c++', '-dumpfullversion').strip()}, with its licence in"
        " ../copyright.libstdc++.\n"
        "Where it needed arc4random from glibc, it takes it from libbsd instead.\n\n"
        + output("dpkg-query", "-W", "-f", "${Package}: ${source:Package}=${source:Version}\n",
                 *sorted(packages)), "utf-8")


def rewrite(files: list[Path], old: str, new: str) -> None:
    for path in files:
        path.write_text(path.read_text("utf-8").replace(old, new), "utf-8")


def main(top: Path) -> None:
    (top / "lib/python3/dist-packages").rename(top / "lib/python")
    (top / "lib/python3").rmdir()
    rewrite(list(top.glob(f"{PUBLIC}/pkgconfig/*.pc")), "prefix=/usr\n",
            "prefix=${pcfiledir}/../../..\n")
    # A unit needs an absolute path. systemd finds the units of a tarball unpacked in /usr/local.
    rewrite(list(top.glob("lib/systemd/system/*.service")), "/usr/bin/ringroad",
            "/usr/local/bin/ringroad")
    add_licences(top, packages_of(add_libraries(top)) | set(COMPILED_IN))
    problems = [f"  {path.relative_to(top)}: {symbol}" for path in sorted(top.rglob("*"))
                if elf.is_elf(path) for symbol in elf.too_new(path)]
    if problems:
        sys.exit("\n".join(["package: the oldest supported system lacks these symbols;"
                            " fix: avoid them", *problems]))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
