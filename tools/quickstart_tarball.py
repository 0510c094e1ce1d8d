"""The quickstart's fallback, for a system whose own packages cannot build Ringroad.

It builds the tarball in a Debian root folder and unpacks it. All that the tarball needs at run time
is checked first, so that nothing is installed on a system which could not run it.
"""
import ctypes
import glob
import os
import shutil
import subprocess
import tempfile

from local_cluster.console import say
from local_cluster.waiting import Failed

SYSTEM_REFUSED = 3  # the exit code of tools/setup
GLIBC_MIN = (2, 34)


def is_needed() -> bool:
    return subprocess.run(["tools/setup", "--dry-run"], capture_output=True,
                          check=False).returncode == SYSTEM_REFUSED


def _output(*command: str) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()
    except FileNotFoundError:
        return ""


def _refusal(problem: str, fix: str) -> Failed:
    return Failed(f"{problem}; nothing was installed\n  fix: {fix}")


def _check_system() -> None:
    if (cpu := _output("uname", "-m")) != "x86_64":
        raise _refusal(f"Ringroad does not run on {cpu}", "use an x86-64 machine")
    glibc = _output("getconf", "GNU_LIBC_VERSION")
    if not glibc or tuple(map(int, glibc.split()[1].split(".")[:2])) < GLIBC_MIN:
        raise _refusal(f"Ringroad needs glibc 2.34, and this system has {glibc or 'no glibc'}",
                       "use a newer system, or a container: see tools/manual/containers.md")
    try:
        ctypes.CDLL("libssl.so.3")
    except OSError:
        raise _refusal("Ringroad needs OpenSSL 3, and this system has no libssl.so.3",
                       "install the system's package of that library") from None


def build(folder: str) -> str:
    """Replaces `folder` by the unpacked tarball. Returns the path of its quickstart."""
    _check_system()
    say("This system's packages cannot build Ringroad, so its tarball is built on Debian 12.")
    with tempfile.TemporaryDirectory() as output:
        if subprocess.run(["tools/package", "--tarball", "--output", output],
                          check=False).returncode != 0:
            raise Failed("the tarball was not built (see above)")
        shutil.rmtree(folder, ignore_errors=True)
        os.makedirs(folder, exist_ok=True)
        archive, = glob.glob(f"{glob.escape(output)}/*.tar.gz")
        if subprocess.run(["tar", "-xzf", archive, "-C", folder, "--strip-components=1"],
                          check=False).returncode != 0:
            raise Failed(f"{folder}: the tarball was not unpacked (see above)")
    say(f"The tarball is unpacked in {folder}.")
    return f"{folder}/bin/ringroad-quickstart"
