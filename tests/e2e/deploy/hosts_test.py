#!/usr/bin/env python3
"""deploy --hosts: the hosts are network namespaces, each with a real sshd. The nodes of a plain
list use the hosts' addresses, and the others a fabric whose socket all of them see."""

import collections
import contextlib
import json
import os
import re
import shutil
import signal
import struct
import subprocess
import sys
import types

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from deployment import SCRIPT, running  # noqa: E402  pylint: disable=wrong-import-position
from harness import Skip, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import units
from local_cluster.host_consensus import HostConsensus
from local_cluster.host_files import FILES
from local_cluster.hosts import Host, connected
# pylint: disable-next=wrong-import-position
from local_cluster.hosts import SCRIPT as ON_HOST  # noqa: E402
from local_cluster.process import Process  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.programs import CLI, OF_NODE

NODES = (1, 2, 3)
SSHD = """\
Port 22
HostKey {key}
AuthorizedKeysFile {key}.pub
PidFile none
StrictModes no
UsePAM no
PermitRootLogin yes
"""
# The default key exchange and cipher cost several times as much CPU time.
SSH = """\
Host *
  User root
  IdentityFile {key}
  UserKnownHostsFile /dev/null
  StrictHostKeyChecking no
  IdentityAgent none
  KexAlgorithms curve25519-sha256
  Ciphers aes128-gcm@openssh.com
  LogLevel ERROR
"""
# sshd takes a folder in /run, a user of its own, and a root who is not locked out. It gets them in
# the mount namespace that "ip netns exec" makes.
SERVE = """\
mount -t tmpfs tmpfs /run
mkdir -m 755 /run/sshd
for name in passwd shadow; do mount --bind "$1/$name" "/etc/$name"; done
shift
exec "$@"
"""


def find_sshd():
    """The installed program, or the one that tools/setup has unpacked, and where its library is."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    for folder in ("", os.path.join(cache, "ringroad/sshd")):
        if os.access(f"{folder}/usr/sbin/sshd", os.X_OK):
            libraries = (f"{folder}{place}/x86_64-linux-gnu" for place in ("/lib", "/usr/lib"))
            return f"{folder}/usr/sbin/sshd", ":".join(libraries)
    raise Skip("there is no sshd; fix: tools/setup --tests")


def name_parts(sshd: str) -> list[str]:
    """From OpenSSH 9.8 on, sshd starts further programs. These options say where they are."""
    folder = sshd.removesuffix("sbin/sshd") + "lib/openssh"
    return [f"-oSshd{part.title()}Path={folder}/sshd-{part}" for part in ("session", "auth")
            if os.path.exists(f"{folder}/sshd-{part}")]


def require(what, *command):
    """Skips the test where the kernel or a container refuses that."""
    done = subprocess.run(command, check=False, stderr=subprocess.PIPE, text=True)
    if done.returncode != 0:
        raise Skip(f"no {what} here: {done.stderr.strip()}")


class Hosts:
    """A namespace for the operator, with a bridge to those of the hosts. All go with the block."""

    def __init__(self, scene, nodes=NODES):
        if os.geteuid() != 0:
            raise Skip("only root makes network namespaces")
        self.sshd, self.library = find_sshd()
        self.scene, self.nodes = scene, nodes
        self.spaces = [f"rr{os.getpid()}-{n}" for n in (0, *self.nodes)]
        self.daemons = {}

    def __enter__(self):
        try:
            self.make_network()
            self.start_daemons()
            self.write_configs()
            self.strip_programs()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for pid in running(self.scene):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.scene.stop()
        for space in self.spaces:
            subprocess.run(["ip", "netns", "del", space], check=False, stderr=subprocess.DEVNULL)

    def inside(self, number):
        return ("ip", "netns", "exec", self.spaces[number])

    def do(self, number, *words):
        subprocess.run([*self.inside(number), *words], check=True)

    def make_network(self):
        for space in self.spaces:
            require("network namespaces", "ip", "netns", "add", space)
        require("bridges", *self.inside(0), "ip", "link", "add", "lan0", "type", "bridge")
        self.do(0, "ip", "address", "add", "10.99.0.100/24", "dev", "lan0")
        self.do(0, "ip", "link", "set", "lan0", "up")
        for node in self.nodes:
            self.do(0, "ip", "link", "add", f"to{node}", "type", "veth", "peer", "name", "eth0",
                    "netns", self.spaces[node])  # fmt: skip
            self.do(0, "ip", "link", "set", f"to{node}", "master", "lan0", "up")
            self.do(node, "ip", "address", "add", f"10.99.0.{node}/24", "dev", "eth0")
            self.do(node, "ip", "link", "set", "eth0", "up")
            self.do(node, "ip", "link", "set", "lo", "up")

    def start_daemons(self):
        key = self.scene.path("key")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        for name, text in (("sshd", SSHD), ("ssh", SSH)):
            with open(self.scene.path(name), "w", encoding="ascii") as file:
                file.write(text.format(key=key))
        self.write_users()
        for node in self.nodes:
            self.start_daemon(node)

    def start_daemon(self, node):
        self.daemons[node] = self.scene.start(
            f"sshd-{node}", "sh", "-euc", SERVE, "sh", self.scene.directory, "env",
            f"LD_LIBRARY_PATH={self.library}", self.sshd, *name_parts(self.sshd), "-D", "-e", "-f",
            self.scene.path("sshd"), prefix=self.inside(node))  # fmt: skip
        self.daemons[node].wait_for("listening on")

    def write_users(self):
        """Root logs in without the start-up files of this machine's root, which may take long."""
        with open("/etc/passwd", encoding="utf-8") as file:
            users = [line for line in file if not line.startswith(("sshd:", "root:"))]
        with open(self.scene.path("passwd"), "w", encoding="utf-8") as file:
            file.writelines([f"root:x:0:0::{self.scene.directory}:/bin/sh\n", *users,
                             "sshd:x:65533:65534::/run/sshd:/usr/sbin/nologin\n"])
        with open(self.scene.path("shadow"), "w", encoding="ascii") as file:
            file.write("root:*:19000:0:99999:7:::\nsshd:!:19000::::::\n")

    def write_configs(self):
        self.scene.fabric(len(self.nodes))
        for node in self.nodes:
            self.scene.config(node, self.nodes, host=None, security=None)
        with open(self.scene.path("hosts"), "w", encoding="ascii") as file:
            file.writelines(f"{node}  10.99.0.{node}  node-{node}.json  {self.place(node)}\n"
                            for node in self.nodes)  # fmt: skip

    def strip_programs(self):
        """As the packages have them. Symbols are most of what would be copied and hashed."""
        for name in FILES.values():
            stripped = self.scene.path(f"stripped/{name}")
            os.makedirs(os.path.dirname(stripped), exist_ok=True)
            subprocess.run(["strip", "-o", stripped, self.scene.program(name)], check=True)

    def list_plainly(self, count):
        with open(self.scene.path("hosts"), "w", encoding="ascii") as file:
            file.writelines(f"10.99.0.{node} {self.place(node)}\n" for node in self.nodes[:count])

    def ask(self, node, *words):
        done = self.scene.run(self.scene.program(CLI), *words, "--timeout", 60, "--node",
                              f"{self.place(node)}/run/node-{node}-control.sock")
        assert done.code == 0, done.tail()
        return done

    def check_one_cluster(self, count):
        for node in self.nodes[:count]:
            assert self.ask(node, "registry", "get", "first").out == ["key"]
            status = self.ask(node, "raft", "status", "-j").json()
            assert status["voters"] == list(self.nodes[:count]), status
        return status

    def place(self, node):
        return self.scene.path(f"host-{node}")

    def deploy(self, *options, code=0, seconds=60):
        done = self.scene.run(SCRIPT, "deploy", "--hosts", self.scene.path("hosts"), "--build",
                              self.scene.path("stripped"), "--ssh-config", self.scene.path("ssh"),
                              "--patience", seconds, *options, prefix=self.inside(0), seconds=400)
        assert done.code == code, f"{done.code}, not {code}\n{done.tail()}"
        return done

    def pid(self, node, name="dataplane"):
        with open(f"{self.place(node)}/run/{name}.process", encoding="ascii") as file:
            return int(file.read().split()[0])

    def answer(self, node):
        done = self.scene.run(self.scene.program(CLI), "cluster", "status", "-j", "--node",
                              f"{self.place(node)}/run/node-{node}-control.sock")  # fmt: skip
        return done.json()


def test_nodes_are_deployed_where_hosts_answer_and_again_where_something_differs(scene):
    with Hosts(scene) as hosts:
        hosts.daemons[3].kill()
        hosts.daemons[3].finish()
        done = hosts.deploy(code=1)
        assert "node 3 (10.99.0.3)" in "\n".join(done.err), done.tail()
        assert "node 1" not in "\n".join(done.err), done.tail()
        assert not os.path.exists(hosts.place(3)), os.listdir(hosts.place(3))
        before = {node: hosts.pid(node) for node in (1, 2)}

        hosts.start_daemon(3)
        again = hosts.deploy()
        assert hosts.daemons[3].text().count("Accepted publickey") == 1, hosts.daemons[3].tail()
        hosts.daemons[3].wait_for("Disconnected from")
        assert len([line for line in again.out if "has all files" in line]) == 2, again.tail()
        assert {node: hosts.pid(node) for node in (1, 2)} == before
        assert not hosts.answer(1)["plain"]
        wait(lambda: [n["state"] for n in hosts.answer(1)["nodes"]] == ["up"] * 3, 20, "all nodes")
        wait(lambda: hosts.answer(2)["leader"], 20, "a leader")

        before[3] = hosts.pid(3)
        path = scene.path("node-2.json")
        with open(path, encoding="utf-8") as file:
            config = json.load(file)
        config["control"] = {"log": {"level": "debug"}}
        with open(path, "w", encoding="utf-8") as file:
            json.dump(config, file)
        with harness.paused(Process.of(before[3])):
            changed = hosts.deploy(code=1, seconds=1)
        assert re.search("node 2 is not restarted.*node 3 ", changed.text()), changed.tail()
        assert hosts.pid(2) == before[2]
        hosts.deploy()  # it copies nothing, but the restart is still due
        assert re.search(r"node 2 .*: 1 files? copied", changed.text()), changed.tail()
        after = {node: hosts.pid(node) for node in NODES}
        assert [node for node in NODES if after[node] != before[node]] == [2], (before, after)


def test_a_plain_list_grows_and_never_founds_again(scene):
    counts = harness.sized((3,), long=(3, 7))
    with Hosts(scene, tuple(range(1, counts[-1] + 1))) as hosts:
        hosts.list_plainly(1)
        hosts.deploy()
        hosts.ask(1, "registry", "put", "first", "key")
        os.unlink(f"{hosts.place(1)}/first-members")  # a stored node may have no such record
        hosts.list_plainly(3)
        hosts.daemons[1].kill()
        assert "none is founded" in hosts.deploy(code=1).text()
        assert not os.path.exists(hosts.place(2))
        hosts.start_daemon(1)
        for count in counts:
            hosts.list_plainly(count)
            hosts.deploy()
            hosts.check_one_cluster(count)
        crashed = hosts.pid(1)
        os.kill(crashed, signal.SIGKILL)
        wait(lambda: hosts.pid(1) != crashed, 20, "the supervisor")
        for name in ("dataplane-supervisor", "control-supervisor", "dataplane", "control"):
            os.kill(hosts.pid(1, name), signal.SIGKILL)
        shutil.rmtree(hosts.place(1))
        assert "could found a second cluster" in hosts.deploy(code=1).text()


def test_hosts_get_the_members_and_voters_that_joins_would_give(_):
    def plan(count, facts=lambda node: {}, *options):
        nodes = range(1, count + 1)
        files = types.SimpleNamespace(
            hosts=[Host(node, "", "") for node in nodes], configs={}, log_folder=lambda _: "log",
            add_consensus=lambda *_: None, gets_certificate=lambda _: True)
        seen = {node: collections.defaultdict(list, facts(node)) for node in nodes}
        made = HostConsensus(files, seen, dict.fromkeys(options))
        return len(made.members), len(made.first), made.joining

    assert [plan(count) for count in (1, 2, 4, 6, 8)] == [
        (1, 1, []), (2, 1, [2]), (4, 3, [4]), (6, 5, [6]), (8, 7, [8])]
    assert plan(64) == (16, 7, list(range(8, 17)))
    assert [plan(count, lambda _: {}, "--byzantine") for count in (4, 9)] == [
        (4, 4, []), (7, 7, [])]
    member = {"log": [""], "logs": [""], "first": ["1,2,3,4"]}
    assert plan(4, lambda _: member) == (4, 4, [])
    # Node 8 has run outside consensus, and node 9 is new.
    assert plan(9, lambda node: {8: {"logs": [""]}, 9: {}}.get(node, member)) == (8, 4, [9])


def test_an_even_number_of_hosts_has_a_learner(scene):
    with Hosts(scene, (1, 2, 3, 4)) as hosts:
        hosts.list_plainly(4)
        hosts.deploy()
        hosts.ask(4, "registry", "put", "first", "key")
        status = hosts.ask(4, "raft", "status", "-j").json()
        assert (status["voters"], status["learners"]) == ([1, 2, 3], [4]), status


def test_the_printed_commands_renew_the_certificates(scene):
    def expiry(node):
        shown = hosts.ask(node, "cert", "show", f"{hosts.place(node)}/tls/node.pem", "-j").json()
        return shown["certificates"][0]["valid_until"]

    with Hosts(scene) as hosts:
        with open(scene.path("clock"), "wb") as clock:  # they have ten days left
            clock.write(struct.pack("q", -80 * 86_400))
        library = os.path.abspath(scene.program("tests/e2e/field/libwall_clock.so"))
        scene.run("env", f"TEST_CLOCK={clock.name}", f"LD_PRELOAD={library}", scene.program(CLI),
                  "cert", "create", "--cluster", "ringroad", "--nodes", "1-3",
                  scene.path("certificates"))
        notice, *commands = hosts.deploy("--force", code=1, seconds=4).out[-3:]
        commands[1] += " --patience 60"
        before = min(map(expiry, NODES))
        assert before in notice and "--force" not in commands[1], (notice, commands)
        done = scene.run("env", "-C", harness.TREE, "sh", "-ec", "\n".join(commands),
                         prefix=hosts.inside(0), seconds=400)
        after = min(map(expiry, NODES))
        assert done.code == 0 and after > before and after in done.out[-3], done.tail()


def test_a_bad_change_stops_at_the_first_node(scene):
    with Hosts(scene) as hosts:
        hosts.deploy()
        before = [hosts.pid(node) for node in (2, 3)]
        for node in NODES:
            scene.config(node, NODES, host=None, security=None,
                         consensus={"directory": scene.path(f"unmounted-{node}")})
        assert "could found a second cluster" in hosts.deploy("--force", code=1).text()
        for port, cause in (({"kind": "af_packet", "interface": "none0"}, "no such interface"),
                            ({"kind": "null"}, "has not come back healthy")):
            for node in NODES:
                scene.config(node, NODES, host=None, security=None, ports=[port])
            said = hosts.deploy(code=1, seconds=4).text()
            assert cause in said and "not restarted: 2, 3" in said, said
            assert [hosts.pid(node) for node in (2, 3)] == before
            for node in NODES:
                scene.config(node, NODES, host=None, security=None)
            hosts.deploy()
            before = [hosts.pid(node) for node in (2, 3)]


def test_a_byzantine_cluster_is_founded_and_grows(scene):
    with Hosts(scene, tuple(range(1, 6))) as hosts:
        hosts.list_plainly(4)
        hosts.deploy("--byzantine")
        hosts.ask(1, "registry", "put", "first", "key")
        hosts.list_plainly(5)
        hosts.deploy()
        assert hosts.check_one_cluster(5)["mode"] == "byzantine"


def test_units_for_other_programs_keep_the_packaged_sandbox(scene):
    """tests/vm runs them."""
    paths = {kind: os.path.abspath(scene.program(name)) for kind, name in OF_NODE.items()}
    config = {"consensus": {"directory": "/srv/100% log"}}
    files = units.system_files(1, config, paths, os.path.abspath(scene.build), data="",
                               writable=units.outside(config), more={})
    for kind, path in paths.items():
        written = files[f"own/etc/systemd/system/ringroad-{kind}@1.service"].splitlines()
        with open(scene.program(f"tools/packaging/systemd/ringroad-{kind}@.service"),
                  encoding="utf-8") as file:
            differing = set(written) - set(file.read().splitlines())
        assert differing == {f'ExecStart="{path}" --config /etc/ringroad/node-%i.json'}
    drop_in = files["own/etc/systemd/system/ringroad-dataplane@1.service.d/deploy.conf"]
    assert 'BindPaths="-/srv/100%% log"' in drop_in, drop_in


def test_wrong_files_are_refused_before_any_host_is_asked(scene):
    def refused(text, **odd):
        """`odd` replaces keys of node 2's configuration."""
        for node in (1, 2):
            scene.config(node, (1, 2), host=None, **(odd if node == 2 else {}))
        with open(scene.path("hosts"), "w", encoding="utf-8") as file:
            file.write(text)
        done = scene.run(SCRIPT, "deploy", "--hosts", scene.path("hosts"), "--build", scene.build)
        assert done.code == 2 and "Traceback" not in done.text(), done.tail()
        return done.text()

    assert "hosts:1: " in refused("1 -oProxyCommand=x node-1.json\n")
    assert "hosts:2: " in refused("# hosts\n65 host node-1.json\n")
    assert "hosts:1: " in refused("1 host\n")
    assert "a line for each node" in refused("# nothing\n")
    assert "node-3.json: No such file" in refused("1 host node-3.json\n")
    both = "1 one.example node-1.json\n2 {} node-2.json {}\n"
    for host in ("one.example", "root@ONE.example", "ssh://one.example:22"):
        said = refused(both.format(host, "/opt/./ringroad/"))
        assert "nodes 1 and 2 get one directory" in said and "fix: name another" in said, said
    pair = both.format("one.example", "/opt/second")
    for odd, text in (
        ({"security": {"tls": []}}, "node-2.json: /security/tls: "),
        ({"local_node": None}, "/local_node/node_id: missing"),
        ({"local_node": {"node_id": 3, "bind_address": "10.77.0.3"}}, "/local_node/node_id: 3 is"),
        ({"cluster": {"name": "other"}}, '/cluster/name: "other" is not "ringroad"'),
    ):  # fmt: skip
        said = refused(pair, **odd)
        assert text in said, f"no {text!r}\n{said}"


def test_a_users_own_shared_connection_is_not_replaced(scene):
    with open(scene.path("ssh"), "w", encoding="ascii") as file:
        file.write(f"Host 127.0.0.1\n  ControlPath {scene.path('own')}\n")
    with connected([Host(n, f"127.0.0.{n}", "", ssh_config=file.name) for n in (1, 2)]) as hosts:
        assert [bool(host.control_path) for host in hosts] == [False, True], hosts


def test_a_folder_on_a_host_is_one_nodes(scene):
    place = scene.path("ringroad")
    for node, code in ((1, 0), (1, 0), (2, 1)):
        done = scene.run("sh", ON_HOST, "claim", place, node)
        assert done.code == code, done.tail()
    assert "belongs to node 1" in done.text(), done.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
