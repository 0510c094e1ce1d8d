"""An emulated machine with PCI cards, driven by ssh and by QEMU's monitor.

Each card is a tap on a bridge, in the network namespace of this process. That namespace has no
other interface, so a guest reaches nothing but other guests and the test.
"""
import dataclasses
import json
import shlex
import socket
import subprocess
import sys

import images
import manual
from images import call

sys.path.insert(0, str(manual.TREE / "tools"))
from local_cluster.waiting import until

# QEMU copies strings byte by byte, so the guest is faster if it does not see ERMS and FSRM.
BOARD = ("-accel tcg -cpu max,erms=off,fsrm=off,la57=off "
         "-machine q35,kernel-irqchip=split -nodefaults -display none").split()
IOMMU = ["-device", "intel-iommu,intremap=on"]
# A guest CPU can stop receiving interrupts while a node starts. The suspected cause is a lost write
# to the memory-mapped APIC, which x2APIC avoids. Debian 12's QEMU cannot emulate x2APIC.
X2APIC = ["-global", "intel-iommu.eim=on"]
# The kernel's check of its timer fails when the emulator is short of CPU. A kernel that distrusts
# the TSC reads the emulated HPET instead, which is slow.
KERNEL_OPTIONS = "console=ttyS0 quiet mitigations=off no_timer_check tsc=reliable intel_iommu=on"
VIRTIO = "virtio-net-pci,disable-legacy=on"
TIMEOUT = 120  # seconds, for anything but a boot


def wait(condition, what, seconds=TIMEOUT):
    return until(condition, seconds, what)


@dataclasses.dataclass
class Card:
    model: str  # e1000e, virtio, vmxnet3, e1000 or igb
    wire: str  # cards on the same wire reach each other
    bus: str = "pcie.0"
    # Set by the guest. `name` is that of QEMU's device, and of the tap.
    name: str = ""
    mac: str = ""
    address: str = ""
    interface: str = ""


def plug_tap(name, wire, *flags):
    if wire not in [interface for _, interface in socket.if_nameindex()]:
        call("ip", "link", "add", "name", wire, "up", "type", "bridge", "mcast_snooping", 0)
    call("ip", "tuntap", "add", "dev", name, "mode", "tap", *flags)
    call("ip", "link", "set", "dev", name, "mtu", 9216, "master", wire, "up")


class Guest:
    def __init__(self, rig, number, cards, has_iommu=True, hardware=()):
        """It has one CPU unless `hardware` gives it more. On a busy host, several emulated CPUs
        spend most of their time waiting for each other."""
        self.rig, self.cards, self.has_iommu = rig, cards, has_iommu
        self.address = f"10.99.0.{number}"
        self.folder = rig.folder / f"host{number}"
        self.folder.mkdir()
        disk = rig.scratch / f"disk{number}"
        call("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", rig.image / "disk.img", disk)
        plug_tap(f"ssh{number}", "management")
        call("ip", "address", "replace", "10.99.0.254/24", "dev", "management")
        self._kernel_options = (f"{KERNEL_OPTIONS} root=/dev/vda rw "
                                f"systemd.setenv=ADDRESS={self.address}")
        self._command = [
            *images.qemu(), *BOARD, *(IOMMU + X2APIC if has_iommu else []), "-m", "3G",
            "-serial", f"file:{self.folder}/console.log",
            "-kernel", rig.image / "vmlinuz", "-initrd", rig.image / "initrd.img",
            "-drive", f"file={disk},if=none,id=disk,cache=unsafe",
            "-device", "virtio-blk-pci,drive=disk,addr=1",
            "-netdev", f"tap,id=ssh,ifname=ssh{number},script=no,downscript=no",
            "-device", f"virtio-net-pci,netdev=ssh,addr=2,mac=52:54:00:00:0{number}:00,romfile=",
            *hardware]
        for slot, card in enumerate(cards, 1):
            card.name, card.mac = f"card{number}-{slot}", f"52:54:00:00:0{number}:{slot:02x}"
            self._command += self._add_card(card, slot)
        self._power_on()

    def _power_on(self, kernel_options=""):
        ours, theirs = socket.socketpair()
        command = [*self._command, "-append", f"{self._kernel_options} {kernel_options}",
                   "-chardev", f"socket,id=qmp,fd={theirs.fileno()}", "-mon", "qmp,mode=control"]
        with theirs, open(self.folder / "qemu.log", "w") as log:
            self.qemu = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                         pass_fds=[theirs.fileno()])
        ours.settimeout(TIMEOUT)
        self._monitor = ours.makefile("rw")
        self.monitor("qmp_capabilities")

    def _add_card(self, card, slot):
        is_virtio = card.model == "virtio"
        plug_tap(card.name, card.wire, *["multi_queue"] * is_virtio)
        options = ["-netdev", f"tap,id=tap-{card.name},ifname={card.name},script=no,downscript=no"
                   + ",queues=4" * is_virtio]
        if card.model != "e1000":  # which is no PCI Express device
            options += ["-device",
                        f"pcie-root-port,id=slot{slot},chassis={slot},bus={card.bus},io-reserve=0"]
            card.bus = f"slot{slot}"
        return options + ["-device", self._device(card)]

    def _device(self, card):
        model = card.model
        if model == "virtio":
            model = VIRTIO + ",mq=on,vectors=10,rss=on" + ",iommu_platform=on" * self.has_iommu
        return (f"{model},id={card.name},bus={card.bus},netdev=tap-{card.name},mac={card.mac},"
                "romfile=")

    # ---- the hardware

    def monitor(self, command, **arguments):
        print(json.dumps({"execute": command, "arguments": arguments}), file=self._monitor,
              flush=True)
        for answer in map(json.loads, self._monitor):
            assert "error" not in answer, answer
            if "return" in answer:
                return answer["return"]
        raise AssertionError(f"QEMU has ended: {(self.folder / 'qemu.log').read_text()}")

    def set_cable(self, card, is_plugged):
        self.monitor("set_link", name=card.name, up=is_plugged)

    def unplug(self, card):
        self.monitor("device_del", id=card.name)
        wait(lambda: f'"{card.name}"' not in json.dumps(self.monitor("query-pci")), "the removal")

    def plug(self, card):
        line = f"device_add {self._device(card)}"
        said = self.monitor("human-monitor-command", **{"command-line": line})
        assert "Error" not in said, said

    # ---- the system

    def _ssh(self, user, *options):
        settings = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=error",
                    "BatchMode=yes", "ConnectTimeout=20", "ControlMaster=auto",
                    "ControlPersist=yes", f"ControlPath={self.rig.scratch}/%r@%h"]
        return ["ssh", "-F", "none", "-i", self.rig.image / "key", *options,
                *(f"-o{one}" for one in settings), f"{user}@{self.address}"]

    def attempt(self, script, user="root", data=b"", seconds=TIMEOUT):
        """Runs a script until a command of it fails. Returns exit code, output and errors."""
        done = subprocess.run([*self._ssh(user), f"set -eo pipefail\n{script}"], input=data,
                              capture_output=True, timeout=seconds)
        output, errors = (text.decode(errors="replace") for text in (done.stdout, done.stderr))
        with open(self.folder / "commands.log", "a") as log:
            log.write(f"{user}$ {script}\n{output}{errors}[exit code {done.returncode}]\n")
        return done.returncode, output, errors

    def run(self, script, **options):
        code, output, errors = self.attempt(script, **options)
        assert code == 0, f"exit code {code} of: {script}\n{output}{errors}"
        return output

    def refusal(self, script, **options):
        """All that a script prints, which must fail."""
        code, output, errors = self.attempt(script, **options)
        assert code != 0, f"this should fail: {script}\n{output}{errors}"
        return " ".join((output + errors).split())

    def succeeds(self, script, **options):
        return self.attempt(script, **options)[0] == 0

    def write(self, path, data):
        self.run(f"cat >{shlex.quote(path)}", data=data)

    def copy_packages(self, folder):
        archive = subprocess.run(["tar", "c", "-C", folder, "."], capture_output=True, check=True)
        self.run("rm -rf packages; mkdir packages; tar x -m -C packages", user="tester",
                 data=archive.stdout)

    def await_boot(self):
        def answers():
            self.monitor("query-status")
            return self.succeeds("test ! -e /run/rebooting")
        wait(answers, "the guest's boot", 600)
        self.run("udevadm settle")

    def find_cards(self):
        """While the kernel has them."""
        for link in json.loads(self.run("ip -json -details link")):
            for card in self.cards:
                if card.mac == link["address"]:
                    card.interface = link["ifname"]
                    path = self.run(f"readlink /sys/class/net/{card.interface}").split("/")
                    card.address = [part for part in path if part.startswith("0000:")][-1]
        assert all(card.address for card in self.cards), self.cards

    def begin_reboot(self, how="reboot"):
        self.attempt(f"touch /run/rebooting; systemctl stop ssh; systemctl {how}")
        for user in ("root", "tester"):
            subprocess.run(self._ssh(user, "-O", "exit"), capture_output=True, timeout=TIMEOUT)

    def reboot(self):
        self.begin_reboot()
        self.await_boot()

    def boot_again(self, kernel_options):
        """With further options. The guest has no boot loader, so a new emulator passes them."""
        self.begin_reboot("poweroff")
        self.qemu.wait(600)
        self._power_on(kernel_options)
        self.await_boot()
