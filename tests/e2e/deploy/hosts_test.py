#!/usr/bin/env python3
"""deploy --hosts: the hosts are network namespaces, each with a real sshd."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from deployment import SCRIPT, running  # noqa: E402  pylint: disable=wrong-import-position
from harness import Skip, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import traces, units
from local_cluster.programs import CLI, CONTROL, DATAPLANE, LOG_TOOL, OF_NODE

NODES = (1, 2, 3)
RELEASE = "compat/1691918d"  # 0.5.0, where tests/compat/run --build-old builds it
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
            self.strip_programs(self.scene.build, "stripped")
            self.list_plainly(len(self.nodes))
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

    def strip_programs(self, build, folder, *more):
        """As the packages have them. Symbols are most of what would be copied and hashed."""
        for name in (CLI, CONTROL, DATAPLANE, LOG_TOOL, *more):
            stripped = self.scene.path(f"{folder}/{name}")
            os.makedirs(os.path.dirname(stripped), exist_ok=True)
            subprocess.run(["strip", "-o", stripped, f"{build}/{name}"], check=True)

    def list_plainly(self, count):
        with open(self.scene.path("hosts"), "w", encoding="ascii") as file:
            file.writelines(f"10.99.0.{node} {self.place(node)}\n" for node in self.nodes[:count])

    def ask(self, node, *words):
        done = self.scene.run(self.scene.program(CLI), *words, "--timeout", 60, "--node",
                              self.socket_of(node))
        assert done.code == 0, done.tail()
        return done

    def socket_of(self, node):
        """The node's id may differ from its host's number."""
        return next(pathlib.Path(self.place(node), "run").glob("node-*-control.sock"))

    def check_one_cluster(self, voters, count=0):
        """The first `count` hosts, or all, have the first key."""
        for node in self.nodes[:count or None]:
            assert self.ask(node, "registry", "get", "first").out == ["key"]
        wait(lambda: self.ask(node, "raft", "status", "-j").json()["voters"] == list(voters), 60,
             f"the voters {voters}")

    def place(self, node):
        return self.scene.path(f"host-{node}")

    def command(self, *options, seconds=60, script=SCRIPT, build="stripped"):
        return (*self.inside(0), script, "deploy", "--hosts", self.scene.path("hosts"), "--build",
                self.scene.path(build), "--ssh-config", self.scene.path("ssh"), "--patience",
                seconds, *options)

    def deploy(self, *options, code=0, **how):
        done = self.scene.run(*self.command(*options, **how), seconds=600)
        assert done.code == code, f"{done.code}, not {code}\n{done.tail()}"
        return done

    def deploy_release(self, *options):
        old = os.path.abspath(self.scene.program(RELEASE))
        if not os.path.exists(f"{old}/build/{CLI}"):
            raise Skip("0.5.0 is not built; fix: tests/compat/run --build-old")
        self.strip_programs(f"{old}/build", "released", "dataplane/client/libringroad.so.0")
        self.deploy(*options, script=f"{old}/tools/deploy_distributed.sh", build="released")

    def configure(self, node, **keys):
        pathlib.Path(self.scene.path(f"hosts.d/node-{node}.json")).write_text(json.dumps(keys))

    def config_of(self, node):
        return self.ask(node, "config", "show", "-j").json()["document"]

    def issuers(self, node):
        members = self.ask(node, "cluster", "members", "-j").json()["members"]
        return [one["node_id"] for one in members if one["can_issue"]]

    def processes(self, node, kind="dataplane"):
        return [process for place in (self.place(node), f"{self.place(node)}/state")
                for process in traces.find(place, kind)]

    def dataplanes(self):
        return {node: self.processes(node) for node in self.nodes}

    def restarted_since(self, before):
        return [node for node, now in self.dataplanes().items() if now != before[node]]

    def kill(self, node):
        """As a power failure does."""
        found = traces.running_deployments()
        for place in (self.place(node), f"{self.place(node)}/state"):
            for process, _ in sorted(found.get(place, {}).items(),
                                     key=lambda one: not traces.is_supervisor(one[1])):
                process.signal(signal.SIGKILL)
                process.await_end(20)

    def wipe(self, node):
        self.kill(node)
        shutil.rmtree(self.place(node))

    @contextlib.contextmanager
    def unreachable(self, node):
        self.daemons[node].kill()
        yield
        self.start_daemon(node)


def test_a_list_grows_and_never_founds_a_second_cluster(scene):
    with Hosts(scene, (1, 2)) as hosts:
        with hosts.unreachable(2):
            assert "node 2 (10.99.0.2)" in hosts.deploy("--force", code=1).text()
        assert not hosts.processes(1)
        hosts.list_plainly(1)
        said = hosts.deploy().text()
        assert "has all files" in said and ":8801/" not in said, said  # no token is shown
        hosts.ask(1, "registry", "put", "first", "key")
        hosts.list_plainly(2)
        assert "would copy nothing" in hosts.deploy("--dry-run").text()
        assert not os.path.exists(hosts.place(2))
        before = hosts.dataplanes()
        hosts.deploy()
        hosts.check_one_cluster([1])
        assert hosts.restarted_since(before) == [2]

        hosts.wipe(1)
        assert "no host can issue" in hosts.deploy(code=1).text()
        hosts.kill(2)
        os.unlink(f"{hosts.place(2)}/state/deployment")
        assert "has the data of a node" in hosts.deploy(code=1).text()
        assert not any(hosts.dataplanes().values())


def test_a_node_that_is_down_is_started_and_a_wiped_one_is_replaced(scene):
    with Hosts(scene) as hosts:
        hosts.deploy()
        hosts.ask(1, "registry", "put", "first", "key")
        assert "cannot change its mode" in hosts.deploy("--byzantine", code=2).text()
        wait(lambda: hosts.issuers(2) == list(NODES), 60, "issuing keys")
        hosts.kill(3)
        hosts.wipe(1)
        hosts.deploy()
        hosts.check_one_cluster((2, 3, 4))  # the founder's id is never used again


def test_a_change_waits_for_a_healthy_cluster_and_an_interrupt_leaves_no_node_stopped(scene):
    with Hosts(scene) as hosts:
        hosts.deploy()
        before = hosts.dataplanes()
        hosts.configure(2, control={"log": {"level": "debug"}})
        with harness.paused(before[3][0]):
            wait(lambda: scene.run(scene.program(CLI), "cluster", "status", "--node",
                                   hosts.socket_of(2)).code == 5, 60, "an unhealthy cluster")
            said = hosts.deploy(code=1, seconds=1).text()
        assert "node 2 (10.99.0.2): 1 file copied" in said and "not restarted" in said, said
        assert hosts.restarted_since(before) == []
        hosts.deploy()  # it copies nothing, but the restart is still due
        assert hosts.restarted_since(before) == [2]
        assert hosts.config_of(2)["control"]["log"]["level"] == "debug"

        before = hosts.dataplanes()
        for node in NODES:
            hosts.configure(node, control={"audit": {"rotate_mb": 3}})
        deploy = scene.start("deploy", "setsid", *hosts.command())
        deploy.wait_until(lambda: hosts.processes(1) != before[1], "node 1 to stop", 120)
        os.killpg(deploy.child.pid, signal.SIGINT)  # as ctrl-C, it also ends ssh
        assert deploy.finish() == 130, deploy.tail()
        wait(lambda: hosts.processes(1) and hosts.processes(1, "control"), 120, "node 1")
        assert hosts.restarted_since(before) == [1]


def test_a_bad_change_stops_at_the_first_node(scene):
    def write(**keys):
        for node, number in zip(NODES, (1, 5, 9)):
            pathlib.Path(scene.path(f"{node}.json")).write_text(json.dumps(
                {"local_node": {"node_id": number, "bind_address": f"10.99.0.{node}"}, **keys}))

    with Hosts(scene) as hosts:
        pathlib.Path(scene.path("hosts")).write_text("".join(
            f"{number} 10.99.0.{node} {node}.json {hosts.place(node)}\n"
            for node, number in zip(NODES, (1, 5, 9))))
        write(cluster={"name": "chosen"})
        hosts.deploy()
        hosts.ask(1, "registry", "put", "first", "key")
        for port in ({"kind": "af_packet", "interface": "none0"}, {"kind": "null"}):
            before = hosts.dataplanes()
            write(cluster={"name": "chosen"}, ports=[port])
            assert "not restarted: 5, 9" in hosts.deploy(code=1, seconds=5).text()
            write(cluster={"name": "chosen"})
            assert set(hosts.restarted_since(before)) <= {1}
            hosts.deploy()
        hosts.check_one_cluster((1, 5, 9))


def test_a_byzantine_cluster_is_founded_grows_and_replaces_a_host(scene):
    with Hosts(scene, tuple(range(1, 6))) as hosts:
        hosts.list_plainly(4)
        hosts.deploy("--byzantine")
        hosts.ask(1, "registry", "put", "first", "key")
        hosts.list_plainly(5)
        hosts.deploy()
        hosts.check_one_cluster(range(1, 6))
        assert hosts.ask(5, "raft", "status", "-j").json()["mode"] == "byzantine"
        hosts.wipe(3)
        hosts.deploy()
        hosts.check_one_cluster((1, 2, 4, 5, 6))  # this mode uses no id twice


def upgrade_and_grow(hosts, *options):
    """The last host is added after the upgrade."""
    *old, _ = hosts.nodes
    hosts.list_plainly(len(old))
    hosts.deploy_release(*options)
    hosts.ask(1, "registry", "put", "first", "key")
    key = pathlib.Path(hosts.scene.path("certificates/ca/ca.key"))
    kept = key.rename(hosts.scene.path("kept.key"))
    assert "ca.key: is missing" in hosts.deploy(code=1).text()
    kept.rename(key)
    hosts.deploy()
    hosts.check_one_cluster(old, len(old))
    for node in old:
        assert len(hosts.processes(node)) == 1 and not hosts.config_of(node).get("cluster_nodes")
    assert hosts.issuers(2) == [1]  # so it renews all certificates
    before = hosts.dataplanes()
    hosts.list_plainly(len(hosts.nodes))
    hosts.deploy()
    assert hosts.restarted_since(before) == [hosts.nodes[-1]]


def test_a_cluster_of_the_last_release_becomes_one_of_init_and_join(scene):
    with Hosts(scene, (1, 2, 3, 4)) as hosts:
        upgrade_and_grow(hosts)
        hosts.check_one_cluster(NODES)
        hosts.wipe(1)  # with the authority, which the next host gets
        hosts.deploy()
        assert hosts.ask(1, "registry", "get", "first").out == ["key"]


def test_so_does_a_byzantine_one(scene):
    with Hosts(scene, tuple(range(1, 6))) as hosts:
        upgrade_and_grow(hosts, "--byzantine")
        hosts.check_one_cluster(range(1, 6))


def put_on_path(scene, folder, name, text):
    path = pathlib.Path(scene.path(folder), name)
    path.parent.mkdir()
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return f"{path.parent}:{scene.environment['PATH']}"


def replace_ssh(scene, text):
    """The real one still says what its configuration makes of a name."""
    real = f'case $* in *" -G "*) exec {shutil.which("ssh")} "$@" ;; esac'
    scene.environment["PATH"] = put_on_path(scene, "bin", "ssh", f"{real}\n{text}")


def test_a_host_without_python_is_told_so(scene):
    path = put_on_path(scene, "old", "python3", "exit 1")
    replace_ssh(scene, f'for last; do :; done; PATH={path} exec sh -c "$last"')
    pathlib.Path(scene.path("hosts")).write_text(f"127.0.0.1 {scene.path('host')}\n")
    done = scene.run(SCRIPT, "deploy", "--hosts", scene.path("hosts"), "--build", scene.build)
    assert done.code == 1 and "has no Python 3.9" in done.text(), done.tail()
    assert not os.path.exists(scene.path("host"))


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

    replace_ssh(scene, "exit 255")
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
    ):  # fmt: skip
        said = refused(pair, **odd)
        assert text in said, f"no {text!r}\n{said}"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
