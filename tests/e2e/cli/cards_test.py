#!/usr/bin/env python3
"""port bind and port unbind on a machine of the test's own: folders in place of /sys and /etc, a
network namespace, and a driverctl that only changes these folders."""

import json
import os
import shutil
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# pylint: disable-next=wrong-import-position,import-error
from cli_scene import harness  # noqa: E402

ADDRESSES = {"eth0": "0000:3b:00.0", "eth1": "0000:3b:00.1"}
SESSION = "10.2.0.9 50000 10.2.0.1 22"  # of SSH, over eth1

# Its arguments are a command, which it runs there. eth0 has the default route. A driverctl that is
# installed here is never found.
MACHINE = """set -e
mkdir -p {sys}/devices/system {sys}/module
mount --rbind /sys/devices/system {sys}/devices/system
mount --rbind {sys} /sys
mkdir -p {sys}-etc
cp /etc/passwd /etc/group /etc/ld.so.cache {sys}-etc
mount --bind {sys}-etc /etc
ip link add eth0 type veth peer name eth1
ip address add 10.1.0.1/24 dev eth0
ip address add 10.2.0.1/24 dev eth1
ip link set eth0 up
ip link set eth1 up
ip route add default via 10.1.0.254
exec env PATH={bin} "$@"
"""

# A card that leaves the kernel's driver loses its interface.
DRIVERCTL = """#!/bin/sh
set -e
PATH=/usr/bin:/bin
echo "$*" >>{calls}
device=/sys/bus/pci/devices/$2
case $1 in
  set-override) driver=$3; mv "$device/net" "$device/no-net" ;;
  unset-override) driver=i40e; mv "$device/no-net" "$device/net" ;;
esac
ln -sfn "../../../bus/pci/drivers/$driver" "$device/driver"
"""


class Machine:
    """Has two cards of the kernel's driver i40e."""

    def __init__(self, scene):
        if os.geteuid() != 0:
            raise harness.Skip("a namespace with folders in place of /sys takes root")
        self.scene = scene
        for interface, address in ADDRESSES.items():
            self.plant_card(interface, address)
        self.write("machine", MACHINE.format(sys=scene.path("sys"), bin=scene.path("bin")))
        self.write("bin/driverctl", DRIVERCTL.format(calls=scene.path("calls")))
        os.chmod(scene.path("bin/driverctl"), 0o755)
        scene.environment["SSH_CONNECTION"] = ""

    def write(self, name, text):
        path = self.scene.path(name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)

    def link(self, name, target):
        path = self.scene.path(name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        os.symlink(target, path)

    def plant_card(self, interface, address):
        device = f"devices/pci0000:00/{address}"
        self.write(f"sys/{device}/class", "0x020000\n")
        self.write(f"sys/{device}/iommu_group/type", "DMA\n")
        self.link(f"sys/bus/pci/devices/{address}", f"../../../{device}")
        self.link(f"sys/{device}/driver", "../../../bus/pci/drivers/i40e")
        self.link(f"sys/{device}/net/{interface}/device", f"../../../{address}")
        self.link(f"sys/class/net/{interface}", f"../../{device}/net/{interface}")

    def port(self, *words, code=0, user=()):
        """Runs `ringroad port` there. Returns all that it printed."""
        process = self.run(harness.programs.CLI, "port", *words, user=user)
        assert process.code == code, process.tail()
        return process.text()

    def run(self, program, *words, user=()):
        prefix = ("unshare", "--mount", "--net", "sh", self.scene.path("machine"), *user)
        return self.scene.run(self.scene.program(program), *words, prefix=prefix)

    def driver(self, interface):
        link = self.scene.path(f"sys/bus/pci/devices/{ADDRESSES[interface]}/driver")
        return os.path.basename(os.readlink(link))

    def set_driver(self, interface, driver):
        link = f"sys/devices/pci0000:00/{ADDRESSES[interface]}/driver"
        os.remove(self.scene.path(link))
        self.link(link, f"../../../bus/pci/drivers/{driver}")

    def calls(self):
        """Of driverctl."""
        if not os.path.exists(self.scene.path("calls")):
            return []
        with open(self.scene.path("calls"), encoding="utf-8") as file:
            return file.read().splitlines()


def test_a_card_goes_to_dpdk_and_back(scene):
    machine = Machine(scene)
    address = ADDRESSES["eth1"]
    undo = f"sudo ringroad port unbind {address}"
    command = f"driverctl set-override {address} vfio-pci"
    assert command in machine.port("bind", "eth1", "--dry-run")
    assert not machine.calls() and machine.driver("eth1") == "i40e"
    text = machine.port("bind", "eth1")
    assert f"{address} is bound to vfio-pci" in text and undo in text, text
    assert machine.driver("eth1") == "vfio-pci"
    assert "already" in machine.port("bind", address)
    assert "has the kernel's driver again" in machine.port("unbind", address)
    assert machine.driver("eth1") == "i40e"
    assert "already" in machine.port("unbind", "eth1")
    assert machine.calls() == [f"set-override {address} vfio-pci", f"unset-override {address}"]


def test_a_card_that_its_caller_needs_is_kept(scene):
    machine = Machine(scene)
    assert "(eth0) carries the default route" in machine.port("bind", "eth0", code=1)
    scene.environment["SSH_CONNECTION"] = SESSION
    text = machine.port("bind", "eth1", code=1)
    assert "(eth1) carries your SSH session" in text and "--yes-cut-me-off" in text, text
    scene.environment["SSH_CONNECTION"] = "10.9.0.9 50000 10.2.0.1 22"  # in by eth1, out by eth0
    assert "(eth1) carries your SSH session" in machine.port("bind", "eth1", code=1)
    assert not machine.calls()
    machine.port("bind", "eth1", "--yes-cut-me-off")
    assert machine.driver("eth1") == "vfio-pci"


def test_no_command_takes_a_shared_card_from_its_caller_without_the_override(scene):
    machine = Machine(scene)
    machine.set_driver("eth1", "mlx5_core")
    config = scene.config(1, (), ports=[{"kind": "nic", "device": "eth1"}])
    node = (harness.programs.DATAPLANE, "--config", config)
    deploy = os.path.join(os.path.dirname(__file__), "../../../tools/deploy_distributed.py")

    def expect_refusals():
        for done in (machine.run(*node),
                     machine.run(harness.programs.CLI, "port", "bind", "eth1"),
                     machine.run(harness.programs.CLI, "doctor", "--config", config),
                     machine.run(sys.executable, deploy, "init", "--build", scene.build,
                                 "--directory", scene.path("node"), "--device", "eth1",
                                 "--address", "10.2.0.7/24")):
            text = " ".join(done.text().split())
            assert done.code != 0 and "carries your SSH session" in text, text
            assert f"port bind --yes-cut-me-off {ADDRESSES['eth1']}" in text, text
        card = json.loads(machine.port("list", "-o", "json"))["cards"][1]
        assert not card["is_bound"] and not card["can_bind"], card

    assert machine.run(*node, "--plan").code == 0
    scene.environment["SSH_CONNECTION"] = SESSION
    machine.port("bind", "eth1", "--yes-cut-me-off", "--dry-run")
    expect_refusals()
    machine.port("bind", "eth1", "--yes-cut-me-off")
    assert "it is ready" in machine.port("bind", "eth1")
    assert machine.run(*node, "--plan").code == 0
    machine.port("unbind", "eth1")
    expect_refusals()
    assert not machine.calls()


# Gives eth1 an address and routes. Prints the ports that --device would configure, and whether the
# routes come back.
TAKEOVER = """\
import json, subprocess, sys
sys.path.insert(0, sys.argv[1])
from local_cluster import cards, routes
build, address, *commands = sys.argv[2:]
def ip(*commands):
    for command in commands:
        subprocess.run(["ip", *command.split()], check=True)
ip("address flush eth1", f"address add {address} dev eth1", *commands)
card = cards.choose(build, {"--device": "eth1"})
others = [cards.choose(build, {"--device": "eth1", **options}).port.get("gateway")
          for options in ({"--address": "10.77.0.1/24"}, {"--gateway": "10.2.0.9"})]
ip("link set eth1 down", "address flush eth1")
cards._restore_address([address, "dev", "eth1"], routes.as_text(card.former_routes))
print(json.dumps([card.port["prefix_length"], card.port.get("gateway"), *others,
                  set(routes.of(card.former)) == set(card.former_routes)]))
"""


def test_a_node_takes_over_the_gateway_and_the_routes_come_back(scene):
    machine = Machine(scene)
    machine.link("bin/ip", shutil.which("ip"))
    for address, gateway, *commands in (
            ("10.2.0.1/24", None),
            ("10.2.0.1/32", "10.2.0.254", "route add 10.2.0.254 dev eth1",
             "route add 10.2.0.0/20 via 10.2.0.254"),
            ("10.2.0.1/24", "10.2.0.254", "route add 10.9.0.0/16 via 10.2.0.7",
             "route add default via 10.2.0.254 metric 200"),
            ("10.2.0.1/24", "10.2.0.254", "route add default via 10.2.0.254 table 10001"),
            ("fd00::1/128", "fd00::fe", "route add fd00::/48 via fd00::fe dev eth1 onlink")):
        done = machine.run(sys.executable, "-Bc", TAKEOVER, f"{harness.TREE}/tools", scene.build,
                           address, *commands)
        assert done.code == 0, done.tail()
        assert json.loads(done.out[-1]) == [int(address.split("/")[1]), gateway, None, "10.2.0.9",
                                            True], (commands, done.out)


def test_af_xdp_leaves_the_interface_of_an_ssh_session_alone(scene):
    machine = Machine(scene)
    scene.environment["SSH_CONNECTION"] = SESSION
    config = scene.config(1, (), ports=[{"kind": "af_xdp", "interface": "eth1"}])
    done = machine.run(harness.programs.DATAPLANE, "--config", config)
    assert done.code == 1 and "eth1 carries your SSH session" in done.text(), done.tail()


def test_i40e_is_told_when_the_kernel_drives_another_port_of_its_chip(scene):
    machine = Machine(scene)
    machine.set_driver("eth1", "vfio-pci")

    def eal(**port):
        config = scene.config(1, (), ports=[{"kind": "nic", "device": ADDRESSES["eth1"], **port}])
        return machine.run(harness.programs.DATAPLANE, "--config", config, "--print-eal").text()

    assert "-a 0000:3b:00.1,support-multi-driver=1 " in eal()
    assert "00.1,support-multi-driver=0 " in eal(driver_arguments="support-multi-driver=0")
    machine.set_driver("eth0", "vfio-pci")
    assert "-a 0000:3b:00.1 " in eal()


def test_only_root_binds_cards(scene):
    machine = Machine(scene)
    os.chmod(scene.directory, 0o755)
    nobody = (shutil.which("setpriv"), "--reuid=65534", "--regid=65534", "--clear-groups")
    assert "the same with sudo" in machine.port("bind", "eth1", code=7, user=nobody)
    assert not machine.calls()


def test_a_card_without_an_iommu_takes_rights_that_the_node_asks_for(scene):
    machine = Machine(scene)
    address = ADDRESSES["eth1"]
    device = scene.path(f"sys/devices/pci0000:00/{address}")
    os.remove(f"{device}/driver")
    os.symlink("../../../bus/pci/drivers/uio_pci_generic", f"{device}/driver")
    config = scene.config(1, (), ports=[{"kind": "nic", "device": address}])
    plan = (harness.programs.DATAPLANE, "--config", config, "--plan")
    assert "CAP_SYS_ADMIN" not in machine.run(*plan).text()
    # Under systemd, root may lack them as well.
    limited = (shutil.which("setpriv"), "--bounding-set=-sys_admin", "--inh-caps=-sys_admin")
    for mend in (f"fix: sudo ringroad port bind {address}", "drop-in"):
        refused = machine.run(*plan, user=limited)
        assert refused.code == 1 and "CAP_SYS_ADMIN" in refused.text(), refused.tail()
        assert mend in refused.text(), refused.tail()
        shutil.rmtree(f"{device}/iommu_group", ignore_errors=True)


def test_a_failed_bind_gives_the_interface_its_addresses_back(scene):
    machine = Machine(scene)
    machine.write("bin/driverctl", DRIVERCTL.format(calls=scene.path("calls"))
                  + '[ "$1" = unset-override ] || { rm "$device/driver"; exit 1; }\n')
    machine.write("bin/ip", f'#!/bin/sh\necho "$*" >>{scene.path("calls")}\n')
    os.chmod(scene.path("bin/ip"), 0o755)
    assert "is as it was before" in " ".join(machine.port("bind", "eth1", code=1).split())
    assert machine.calls()[1:] == [f"unset-override {ADDRESSES['eth1']}",
                                   "address replace 10.2.0.1/24 dev eth1", "link set dev eth1 up"]


def test_a_bond_starts_with_the_members_that_are_bound(scene):
    machine = Machine(scene)
    port = {"kind": "nic", "device": "bond0", "members": list(ADDRESSES.values())}
    node = (harness.programs.DATAPLANE, "--config", scene.config(1, (), ports=[port]))
    refused = machine.run(*node, "--plan")
    assert refused.code == 1 and "ringroad port bind" in refused.text(), refused.tail()
    machine.set_driver("eth1", "vfio-pci")
    text = " ".join(machine.run(*node, "--plan").text().split())
    assert "0000:3b:00.0 is missing or not bound: the node starts without it" in text, text
    machine.set_driver("eth0", "vfio-pci")
    assert "-a 0000:3b:00.0 -a 0000:3b:00.1 " in machine.run(*node, "--print-eal").text()


def test_a_driverctl_that_is_missing_or_fails_is_told(scene):
    machine = Machine(scene)
    machine.write("bin/driverctl", "#!/bin/sh\necho no such driver >&2\nexit 1\n")
    text = machine.port("bind", "eth1", code=1)
    assert "no such driver" in text and "vfio-pci: failed; see its message above" in text, text
    os.remove(scene.path("bin/driverctl"))
    assert "sudo apt install driverctl" in machine.port("bind", "eth1", code=1)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
