"""Keeps a test program apart from other tests and from the nodes of the machine.

It gets a network, a /run and a /var/tmp of its own. That needs root. Other users' tests still have
a runtime directory of their own, and ports from `harness.hold_port`.
"""
import ctypes
import glob
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from local_cluster import programs

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
MEMORY_FOLDER = "/dev/shm"
PRIVATE_FOLDERS = {"/run": "755", "/var/tmp": "1777", MEMORY_FOLDER: "1777"}
# Tests in these folders use no network card. DPDK loads all installed drivers, over a hundred, each
# time a node starts, so they see only the virtual ones.
FOLDERS_WITHOUT_CARDS = {"agents", "consensus", "demo", "discovery", "field", "gateway",
                         "mcp", "python", "sealed", "services", "session", "users"}
VIRTUAL_DRIVERS = (r"librte_(mempool_ring|bus_(vdev|pci)|"
                   r"net_(af_packet|bond|null|pcap|ring|tap|vhost|virtio))\.")
# Other tests see no free hugepages, so that they do not compete for the machine's.
FILES_WITH_HUGEPAGES = {"hugepages_test.py", "image_test.py"}


def _run(*command):
    subprocess.run(command, check=True, env={"PATH": programs.search_path()})


def _hide_card_drivers():
    for folder in glob.glob("/usr/lib/*/dpdk/pmds-*"):
        kept = {path: os.readlink(path) if path.is_symlink() else path.read_bytes()
                for path in pathlib.Path(folder).iterdir() if re.match(VIRTUAL_DRIVERS, path.name)}
        _run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
        for path, content in kept.items():
            (path.symlink_to if isinstance(content, str) else path.write_bytes)(content)


def free_hugepage_counters():
    return [path for place in ("kernel/mm", "devices/system/node/node*")
            for path in glob.glob(f"/sys/{place}/hugepages/hugepages-2048kB/free_hugepages")]


def _hide_hugepages():
    with tempfile.NamedTemporaryFile("w") as zero:
        print(0, file=zero, flush=True)
        os.chmod(zero.name, 0o444)
        for counter in free_hugepage_counters():
            if int(pathlib.Path(counter).with_name("nr_hugepages").read_text()):
                _run("mount", "--bind", zero.name, counter)


def isolate(needed_paths, on_disk):
    """Call it before any thread starts. A folder that holds a needed path stays visible. Unless
    `on_disk`, temporary files are in memory, where another test's flush cannot delay them."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        print("# not isolated: no right to make namespaces", flush=True)
        return
    _run("mount", "--make-rprivate", "/")
    _run("ip", "link", "set", "lo", "up")
    needed = [os.path.realpath(path) + "/" for path in (*needed_paths, tempfile.gettempdir())]
    for folder, mode in PRIVATE_FOLDERS.items():
        if not any(path.startswith(folder + "/") for path in needed):
            _run("mount", "-t", "tmpfs", "-o", f"mode={mode}", "tmpfs", folder)
    if pathlib.Path(sys.argv[0]).resolve().parent.name in FOLDERS_WITHOUT_CARDS:
        _hide_card_drivers()
    if pathlib.Path(sys.argv[0]).name not in FILES_WITH_HUGEPAGES:
        _hide_hugepages()
    if not on_disk:
        tempfile.tempdir = os.environ["TMPDIR"] = MEMORY_FOLDER
