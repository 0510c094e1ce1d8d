"""What the tarball takes from the host, and what an ELF file needs of it."""
import pathlib
import re
import subprocess

# The newest symbol versions that the host must have. OpenSSL stays the host's, for its updates and
# its FIPS provider. libgcc_s is there wherever glibc is, which loads it.
VERSIONS_MAX = {"GLIBC": (2, 34), "OPENSSL": (3, 0, 0), "GCC": (7, 0, 0)}
HOST_LIBRARIES = {"ld-linux-x86-64.so.2", "libc.so.6", "libm.so.6", "libgcc_s.so.1",
                  "libdl.so.2", "libpthread.so.0", "librt.so.1", "libcrypto.so.3", "libssl.so.3"}


def output(*command: object) -> str:
    return subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, text=True,
                          check=True).stdout


def is_elf(path: pathlib.Path) -> bool:
    if path.is_symlink() or not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(4) == b"\x7fELF"


def imports(path: pathlib.Path) -> list[str]:
    """The undefined symbols, as name@VERSION."""
    return output("nm", "--dynamic", "--undefined-only", "--format=just-symbols", path).split()


def too_new(path: pathlib.Path) -> list[str]:
    """The symbols that the oldest supported host lacks."""
    found = []
    for symbol in imports(path):
        match = re.search(r"@([A-Z]+)_([0-9.]+)$", symbol)
        if match and match[1] in VERSIONS_MAX:
            if tuple(map(int, match[2].split("."))) > VERSIONS_MAX[match[1]]:
                found.append(symbol)
    return found
