"""Machines as a cloud gives them: one interface each, and no root.

Each is a network namespace with a /var/tmp of its own. Their bridge passes only a machine's own MAC
and IP addresses, and no IPv4 multicast.
"""
import contextlib
import os
import pathlib
import re
import shlex
import signal
import struct

import harness
from local_cluster import programs
from local_cluster.process import Process

SPACE = """\
mount -t tmpfs -o mode=1777 tmpfs /var/tmp
ip link set lo up
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
echo ready
exec sleep 1800"""


class Machine:
    def __init__(self, network, number):
        self.network, self.scene, self.ip = network, network.scene, f"10.99.0.{number}"
        self.holder = self.scene.start_ready(
            f"machine-{number}", ["unshare", "--net", "--mount", "sh", "-ec", SPACE],
            prefix=network.root).process
        self.pid = self.holder.pid
        self.inside = ["nsenter", f"--target={self.pid}", "--net", "--mount", "--root", "--wd"]
        self.namespace = os.readlink(f"/proc/{self.pid}/ns/net")
        self.environment = []
        # Advice names the script as it is called in a source tree.
        self.advised = f"cd {harness.TREE}; "
        self.scene.at_end.callback(self.kill)

    @property
    def folder(self):
        """The node's directory. With a home, the usual path is a link to it."""
        path = f"/var/tmp/ringroad-{self.network.user}/deployment"
        with contextlib.suppress(OSError):
            return os.readlink(f"/proc/{self.pid}/root{path}")
        return path

    def give_home(self):
        self.as_root(f"install -d -o {self.network.user} /var/tmp/home")
        self.environment.append("HOME=/var/tmp/home")

    def wipe(self):
        self.kill()
        self.as_root("find /var/tmp -mindepth 1 -delete")
        self.give_home()

    def set_clock(self, seconds):
        """Of its programs, also those that run if they were started after the first call."""
        path = self.scene.path(f"clock-{self.ip}")
        with open(path, "r+b" if os.path.exists(path) else "wb") as file:
            file.write(struct.pack("q", seconds))
        library = os.path.abspath(self.scene.program("tests/e2e/field/libwall_clock.so"))
        self.environment += [f"TEST_CLOCK={path}", f"LD_PRELOAD={library}"]

    def problems(self):
        return self.run("ringroad cluster status -j", None).json()["problems"]

    def await_problem(self, text):
        return harness.wait(lambda: next(
            (one for one in self.problems() if text in one["text"]), None), 90, text)

    def as_root(self, *lines):
        done = self.scene.run("sh", "-ec", "\n".join(lines), prefix=self.inside)
        assert done.code == 0, done.tail()

    def start(self, line):
        user = self.network.user
        return self.scene.start(
            line, "bash", "-eo", "pipefail", "-c", line,
            prefix=[*self.inside, "env", "-i", "--chdir=/var/tmp", f"PATH={self.network.path}",
                    *self.network.environment, *self.environment,
                    f"DIR={self.folder}", "setpriv", f"--reuid={user}", f"--regid={user}",
                    "--clear-groups"])

    def run(self, line, code=0):
        program = self.start(line)
        program.finish(200)
        assert code in (None, program.code), f"{line}: {program.code}\n{program.tail()}"
        return program

    def eventually(self, line):
        harness.wait(lambda: self.run(line, None).code == 0, 90, line)

    def invite(self):
        (token,) = self.run("ringroad-deploy invite").out
        return f"'{token}'"

    def join(self, token, options="", code=0):
        return self.run(f"ringroad-deploy join {token} {options}", code)

    def members(self):
        self.eventually("ringroad registry put synced yes")
        status = self.run("ringroad raft status -j").json()
        return status["voters"], status["learners"]

    def processes(self):
        found = []
        if not self.holder.state():  # the namespace's number may be another's by now
            return found
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError):
                if pid != self.pid and os.readlink(f"/proc/{pid}/ns/net") == self.namespace:
                    found.append(Process.of(pid))
        return found

    def kill(self):
        while processes := self.processes():  # a supervisor may just have started one
            for process in processes:
                process.signal(signal.SIGKILL)
            for process in processes:
                process.await_end(60)


class Network:
    """`root` is a prefix that enters a system with our packages. Without it, machines use the
    scene's build and the scripts in `tree`."""

    def __init__(self, scene, root=(), tree=harness.TREE, has_homes=False):
        if os.geteuid() != 0:
            raise harness.Skip("namespaces and another user take root")
        self.scene, self.root, self.user = scene, root, 1_000_000 + os.getpid()
        self.environment, self.has_homes = ["RINGROAD_TIMERS=generous"], has_homes
        self.path = "/usr/bin:/bin" if root else f"{self.install(scene.build, tree)}:/usr/bin:/bin"
        self.switch, self.count = Machine(self, 0), 0
        self.switch.as_root("ip link add name lan up type bridge", "nft add table bridge cloud",
                            *(f"nft 'add chain bridge cloud {chain} "
                              "{ type filter hook forward priority 0; }'"
                              for chain in ("own", "faults")),
                            "nft add rule bridge cloud own ip daddr 224.0.0.0/4 drop")

    def install(self, build, tree):
        """Points the machines' commands at these programs, and returns their directory."""
        folder, build = pathlib.Path(self.scene.path("bin")), os.path.abspath(build)
        os.chmod(self.scene.directory, 0o711)
        folder.mkdir(exist_ok=True)
        (folder / "ringroad").unlink(missing_ok=True)
        (folder / "ringroad").symlink_to(f"{build}/{programs.CLI}")
        (folder / "ringroad-deploy").write_text(
            f'#!/bin/sh\ncase $1 in init | join) set -- "$@" --build "{build}" ;; esac\n'
            f'exec "{tree}/tools/deploy_distributed.sh" "$@"\n')
        (folder / "ringroad-deploy").chmod(0o755)
        return folder

    def add(self):
        self.count = n = self.count + 1
        machine, mac = Machine(self, n), f"02:00:00:00:00:{n:02x}"
        self.switch.as_root(
            f"ip link add to{n} type veth peer name eth0 address {mac} netns {machine.pid}",
            f"ip link set to{n} master lan up",
            *(f"nft add rule bridge cloud own iifname to{n} {foreign} drop" for foreign in (
                f"ether saddr != {mac}", f"ip saddr != {machine.ip}",
                f"arp saddr ip != {machine.ip}")))
        machine.as_root(f"ip address add {machine.ip}/24 dev eth0", "ip link set eth0 up",
                        f"ip address add fd99::{n}/64 dev eth0", "ethtool -K eth0 tx off")
        if self.has_homes:
            machine.give_home()
        return machine

    def drop(self, match=""):
        """Replaces what the bridge drops besides foreign addresses."""
        self.switch.as_root("nft flush chain bridge cloud faults",
                            f"nft 'add rule bridge cloud faults {match} drop'" if match else "")


def check_work(one, other):
    """A message, a key and jobs."""
    node = other.run("ringroad node show -j", None).json()["node_id"]
    listener = other.start("ringroad listen 7 -c 1")
    one.eventually(f"ringroad send {node} 7 hello")
    listener.wait_for("hello")
    one.eventually(f"ringroad registry put from {one.ip}")
    assert other.run("ringroad registry get from --timeout 60").out == [one.ip]
    one.run("seq 20 | ringroad queue submit work --timeout 60")
    assert other.run("ringroad queue take work -c 20").out == list(map(str, range(1, 21)))


def first_and_others(scene, count, options=""):
    network = Network(scene, has_homes=True)
    machines = [network.add() for _ in range(count)]
    machines[0].run(f"ringroad-deploy init {options}")
    return network, *machines


def links_up(machine):
    return {link["peer_id"]: link["address"]
            for link in machine.run("ringroad link show -j", None).json()["links"]
            if link["state"] == "up"}


def process_of(machine, name):
    return machine.run("ringroad-deploy status --json", None).json()["nodes"][0][name]["process_id"]


def blocks_of(heading):
    """The shell blocks of machines.md between that heading and the next one."""
    page = pathlib.Path(harness.TREE, "tools/manual/machines.md").read_text()
    return re.findall(r"```sh\n(.*?)```", page.split(f"\n{heading}\n")[1].split("\n##")[0], re.S)


def nats_ping(ip, identity="client-anna/anna"):
    """A command that greets a gateway with Python's own TLS, as a NATS client does."""
    return f"python3 {harness.TREE}/tests/e2e/deploy/nats_ping.py {ip} {identity}"


def printed_fix(text):
    """The command behind the last label."""
    return re.findall(r"(?:mend|fix): +(.*)", text)[-1]


def follow_the_readme(network):
    """Then the first machine is killed. Returns all three."""
    machines, token = {name: network.add() for name in "abc"}, ""
    steps = re.findall(r"^\| ([abc]) \| `(.*?)` \|",
                       pathlib.Path(harness.TREE, "README.md").read_text(), re.M)
    assert len(steps) == 4, steps
    for name, line in steps:
        token = last = machines[name].run(f"{line} <<<{shlex.quote(token)}").out[-1]
    assert last.endswith("3 nodes, 3 voting. It survives 1 failure"), last
    a, b, c = machines.values()
    c.eventually("ringroad cluster status")
    assert {link["cipher"] for link in c.run("ringroad link show -j").json()["links"]} == {
        "aes-256-gcm"}
    check_work(a, c)
    a.run("ringroad queue submit kept before")
    a.kill()
    check_work(b, c)
    assert b.run("ringroad queue take kept -c 1").out == ["before"]
    return a, b, c
