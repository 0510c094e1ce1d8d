"""One boot without a disk: Debian's kernel, busybox, and the programs of a build. Needs no root."""
import json
import lzma
import pathlib
import re
import shutil
import subprocess

import images
import machine
import nodes
from images import call

PROGRAMS = ("dataplane/ringroad-dataplane", "control/ringroad-control", "tools/ringroad/ringroad",
            "tools/ringroad-gen/ringroad-gen")
DRIVERS = ("bus_pci", "mempool_ring", "net_e1000", "net_virtio")
SECONDS_MAX = 170


def copy(source, target):
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, target)


def add_programs(root, build, programs, driver_names):
    programs = [*programs, pathlib.Path(shutil.which("busybox"))]
    libraries = pathlib.Path(call("pkg-config", "--variable=libdir", "libdpdk").strip())
    drivers = [max(libraries.glob(f"dpdk/pmds-*/librte_{name}.so.*")) for name in driver_names]
    for program in programs:
        copy(program, root / "bin" / program.name)
    # ldd fails for a static busybox, and still lists what the others need.
    needs = subprocess.run(["ldd", *programs, *drivers], capture_output=True, text=True).stdout
    # Each file once, or EAL would load a driver twice.
    for name in {*drivers, *map(pathlib.Path, re.findall(r"(/\S+) \(0x", needs))}:
        real = name.resolve()
        copy(real, root / real.relative_to("/"))
        # The guest has no ld.so.conf that would name the build's or the compiler's folder.
        is_debians = build not in name.parents and str(name).startswith(("/lib", "/usr/lib/"))
        link = root / name.relative_to("/") if is_debians else root / "lib" / name.name
        if not link.exists():
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(real)


def add_modules(root, kernel, names):
    version = next(kernel.glob("lib/modules/*")).name
    steps = call("/sbin/modprobe", "-d", kernel, "-S", version, "--show-depends", "--all", *names)
    (root / "modules").mkdir()
    for order, path in enumerate(dict.fromkeys(re.findall(r"insmod (\S+)", steps))):
        with (lzma.open if path.endswith(".xz") else open)(path, "rb") as module:
            (root / f"modules/{order:02}.ko").write_bytes(module.read())


def pack(root):
    """Replaces the directory by an initramfs next to it."""
    call("sh", "-c", "find . | cpio --quiet -o -H newc -R 0:0 >../initramfs", cwd=root)
    shutil.rmtree(root)
    return root.with_name("initramfs")


def make_initramfs(folder, build, kernel):
    root = folder / "root"
    add_programs(root, build, [build / name for name in PROGRAMS], DRIVERS)
    add_modules(root, kernel, ["vfio_iommu_type1", "vfio-pci"])
    copy(images.HERE / "quick_init.sh", root / "init")
    (root / "etc/ringroad").mkdir(parents=True)
    (root / "traffic").write_text(nodes.TRAFFIC)
    for node in (1, 2):
        config = nodes.configuration(node, [f"0000:0{node}:00.0"], host={})
        (root / f"node-{node}.json").write_text(json.dumps(config))
    return pack(root)


def two_cards_behind_vfio_carry_encrypted_messages(folder, build):
    kernel = images.kernel()
    initramfs = make_initramfs(folder, build, kernel)
    console = folder / "console.log"
    command = ["qemu-system-x86_64", *machine.BOARD, *machine.IOMMU, "-smp", "2", "-m", "2G",
               "-no-reboot", "-serial", f"file:{console}", "-initrd", initramfs,
               "-kernel", next(kernel.glob("boot/vmlinuz-*")),
               "-append", f"{machine.KERNEL_OPTIONS} panic=-1 loglevel=1"]
    for slot, model in enumerate(["e1000e", machine.VIRTIO + ",iommu_platform=on"], 1):
        command += ["-device", f"pcie-root-port,id=slot{slot},chassis={slot}",
                    "-netdev", f"hubport,id=wire{slot},hubid=0",
                    "-device", f"{model},bus=slot{slot},netdev=wire{slot},romfile="]
    try:
        call(*command, seconds=SECONDS_MAX)
    finally:
        initramfs.unlink()
    said = console.read_text(errors="replace")
    results = {name: json.loads(text) for name, text in re.findall(r"RESULT (\S+) (.*)", said)}
    assert "links" in results, f"the guest ended early:\n{said[-12000:]}"
    for node in (1, 2):
        nodes.check_traffic(results[f"from-{node}"])
    nodes.check_encrypted(results["links"])
    cards = results["cards"]["cards"]
    assert [card["driver"] for card in cards] == ["vfio-pci"] * 2, cards
    assert all(card["iommu_group"] is not None for card in cards), cards
