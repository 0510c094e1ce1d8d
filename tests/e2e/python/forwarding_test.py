#!/usr/bin/env python3
"""Programs on nodes outside consensus. The large cluster has 10 nodes, or $RINGROAD_NODES."""
import grp
import json
import os
import re
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", name) for name in (".", "deploy", "gateway", "mcp")]
import harness
from agent_scene import LONG, take
from deployment import Deployment, kill
from gateway_scene import OPEN, Wire, held_port
from harness import programs, wait
from model import Model, foreign
from python_scene import use_client
from rights_test import NOBODY, as_nobody, attach, check_owners, is_denied
import ringroad

MEMBERS, OUTSIDE = (1, 2, 3), 4
WORKER = """import ringroad, sys
with ringroad.Agent("w" + sys.argv[1], int(sys.argv[1]), timeout=60) as me:
    me.serve("work", window=4, timeout=60)(lambda job: job.data + b" " + me.name.encode())
    print("ready", flush=True)
    me.wait()"""


class Nodes:
    """Three members, and a node without a log that has `changes` in its configuration."""

    def __init__(self, scene, **changes):
        use_client(scene)
        self.scene, ids = scene, (*MEMBERS, OUTSIDE)
        scene.fabric(len(ids))
        self.configs = {node: scene.config(node, ids, **scene.make_log(node, MEMBERS))
                        for node in MEMBERS}
        self.configs[OUTSIDE] = scene.config(OUTSIDE, ids, **changes)
        self.dataplanes = dict(zip(ids, scene.dataplanes(self.configs.values())))
        scene.ready(self.configs[node] for node in MEMBERS)

    def agent(self, name, node=OUTSIDE):
        return self.scene.at_end.enter_context(ringroad.Agent(
            name, socket=self.scene.path(f"node-{node}.sock"), lease=LONG, timeout=LONG))

    def start(self, program):
        return self.scene.start_ready(os.path.basename(program), programs.node(
            self.scene.build, program, self.configs[OUTSIDE]))

    def cli(self, *words, node=OUTSIDE, code=0, prefix=()):
        done = self.scene.run(*prefix, self.scene.program(programs.CLI), *words, "--node", node,
                              "--timeout", 40)
        assert done.code == code, done.tail()
        return done

    def member_in_use(self, other_than=None):
        def last():
            found = re.findall(r"requests go to node (\d)", self.dataplanes[OUTSIDE].text())
            return found and int(found[-1]) != other_than and int(found[-1])
        return wait(last, LONG, "the log to name a member")


def test_keys_streams_the_gateway_and_mcp_work(scene):
    port = held_port(scene)
    nodes = Nodes(scene, gateway={"listen": f"127.0.0.1:{port}", **OPEN})
    nodes.start(programs.CONTROL)
    nodes.cli("registry", "put", "color", "blue")
    assert nodes.cli("registry", "get", "color", node=1).out == ["blue"]
    denied = nodes.cli("registry", "put", "ringroad/cluster/x", "", code=7)
    assert "only the cluster" in denied.text(), denied.tail()
    assert "no part in consensus" in nodes.cli("raft", "status", code=4).text()

    me, large = nodes.agent("outside"), os.urandom(3 << 20)
    (lease,) = nodes.cli("registry", "lease", "list", "-j").json()["leases"]
    assert lease["node_id"] == OUTSIDE and lease["program"], lease
    changes = me.presence()
    inside = nodes.agent("inside", 1)
    assert [one.name for one in take(changes, 2)] == ["outside", "inside"]
    me.serve("echo")(lambda job: job.data)
    assert [done.result for done in inside.map("echo", [large], deadline=LONG)] == [large]
    me.close()
    inside.send("model", "hello")
    assert foreign(Model(scene, "model", OUTSIDE).news()) == ["hello"]

    scene.at_end.callback(nodes.start(programs.GATEWAY).kill)
    with Wire(port) as wire:
        wire.greet()
        wire.request("$JS.API.STREAM.CREATE.S", b'{"name": "S", "subjects": ["s"]}')
        assert json.loads(wire.request("s", b"kept").data)["seq"] == 1


def test_events_are_stored_once_while_members_and_the_node_fail(scene):
    nodes = Nodes(scene)
    me = nodes.agent("outside")
    topic, term = me.topic("news", keep="1 MiB"), me.lead("boss")
    events, member = topic.follow(since="beginning"), nodes.member_in_use()

    def publish(position):
        assert topic.publish(str(position), timeout=LONG) == position
        assert take(events, 1)[0].data == b"%d" % position

    with harness.paused(nodes.dataplanes[member].process):
        publish(1)  # the paused member gets the request too, and proposes it later
        member = nodes.member_in_use(other_than=member)
    for position, node in ((2, member), (3, OUTSIDE)):
        nodes.dataplanes[node].kill(signal.SIGKILL)
        nodes.dataplanes[node].finish()
        if node == OUTSIDE:
            nodes.dataplanes[node] = scene.dataplane(nodes.configs[node])
        publish(position)
    term.put("still", "leading")
    me.close()
    for node in MEMBERS:
        nodes.dataplanes[node].kill(signal.SIGKILL)
    assert "majority" in nodes.cli("registry", "get", "still", code=4).text()


def test_the_forwarding_node_checks_rights(scene):
    if os.geteuid() != 0:
        raise harness.Skip("to be another user takes root and setpriv")
    group = grp.getgrgid(NOBODY).gr_name
    os.chmod(scene.directory, 0o755)
    port = held_port(scene)
    rule = {"who": f"group:{NOBODY}", "publish": ["news"], "follow": ["orders", "sales"]}
    client = {"who": "client:anonymous", "publish": ["sales"], "follow": ["sales"]}
    nodes = Nodes(scene, host={"socket": scene.path(f"node-{OUTSIDE}.sock"), "group": group},
                  gateway={"listen": f"127.0.0.1:{port}", **OPEN}, rights=[rule, client])
    guest = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")
    nodes.cli("topic", "declare", "news", prefix=guest)
    assert "/rights" in nodes.cli("topic", "declare", "other", prefix=guest, code=7).text()
    check_owners(scene, OUTSIDE)

    scene.at_end.callback(nodes.start(programs.GATEWAY).kill)
    with as_nobody():
        me = attach(scene, ringroad.Agent, node=OUTSIDE)
    with Wire(port) as wire:
        wire.greet()
        wire.api("STREAM.CREATE.sales", name="sales", subjects=["sales"], retention="interest")
        wire.api("CONSUMER.CREATE.sales.billing", config={"durable_name": "billing"})
        wire.request("sales", b"kept")
        assert is_denied(me.remove, "topic", "sales", follower="billing")
        assert is_denied(lambda **options: me.consume("sales", "billing", **options)(print))
        assert wire.api("CONSUMER.INFO.sales.billing")["num_pending"] == 1


def test_an_agent_on_each_node_does_jobs_while_the_leader_is_killed(scene):
    ids, jobs = range(1, int(os.environ.get("RINGROAD_NODES", 10)) + 1), 10_000
    use_client(scene)
    with Deployment(scene, scene.build) as deployment:
        deployment.succeed("deploy", "--cluster-size", len(ids), "--patience", 150)
        for node in ids:
            scene.start_ready("worker", [sys.executable, "-c", WORKER, str(node)])
        leader = wait(lambda: scene.run(scene.program(programs.CLI), "raft", "status", "-j",
                                        "--node", 1).json()["leader_id"], LONG, "a leader")
        results = []
        with ringroad.Agent("boss", config=deployment.path(f"node-{ids[-1]}.json"),
                            timeout=LONG) as boss:
            for done in boss.map("work", map(str, range(jobs)), deadline=5 * LONG):
                results.append(done.result.split())
                if len(results) == jobs // 5:
                    kill(deployment.pid(f"node-{leader}-dataplane"))
        assert sorted(int(job) for job, _ in results) == list(range(jobs))
        assert {int(worker[1:]) for _, worker in results} | {leader} == set(ids)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
