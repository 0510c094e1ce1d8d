#!/usr/bin/env python3
"""A large cluster on this machine moves messages between all pairs, elects, writes, discovers and
balances. It has 10 nodes, or as many as $RINGROAD_NODES says: 64 need two CPUs for two minutes."""

import http.client
import os
import re
import statistics
import sys
import time
import timeit
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), HERE]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from deployment import Deployment, kill  # noqa: E402  pylint: disable=wrong-import-position
from harness import Scene, programs, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.process import Process  # noqa: E402  pylint: disable=wrong-import-position

NODES = range(1, int(os.environ.get("RINGROAD_NODES", 10)) + 1)
EACH = 20  # messages for each pair
CHOOSE = """import sys
from ringroad import balancing
balancing.start(int(sys.argv[1]))
print(sorted({balancing.choose(balancing.ROUND_ROBIN) for _ in range(4096)}))"""


def cli(scene: Scene, node: int, *words: object) -> typing.Any:
    return scene.run(scene.program(programs.CLI), *words, "--node", node, "--timeout", 30)


def send_between_all_pairs(scene: Scene) -> None:
    sinks = [scene.generator("sink", "--node", node, "--verify", "full", "--quiet", "--json")
             for node in NODES]
    for sink in sinks:
        sink.wait_for("receives")
    senders = [scene.generator("run", "--node", node, "--to", "all", "--verify", "full", "--count",
                               EACH, "--rate", 10, "--duration", "1m", "--quiet", "--json")
               for node in NODES]
    for one in senders + sinks:
        if one in sinks:
            one.process.ask_to_end()
        one.finish(120)
        assert one.code == 0 and one.json()["received"] == EACH * (len(NODES) - 1), one.tail()


def chosen_nodes(scene: Scene) -> list[int]:
    scene.offer_python_client()
    done = scene.run(sys.executable, "-c", CHOOSE, NODES[-1])
    return done.json() if done.code == 0 else []


def look_at_all_nodes(scene: Scene) -> None:
    """Status, top and the live page list each node. Prints how long that takes."""
    place = cli(scene, 1, "node", "show", "-j").json()["metrics_listen"]

    def page() -> str:
        connection = http.client.HTTPConnection(place, timeout=60)
        connection.request("GET", "/page.json")
        return connection.getresponse().read().decode()

    def table(*words: str) -> str:
        lines = cli(scene, 1, *words).out
        assert all(len(line.rstrip()) <= 80 for line in lines if line[:4].strip().isdigit()), lines
        return "\n".join(lines)

    def seconds_of(look: typing.Callable[[], str]) -> float:
        wait(lambda: set(map(int, re.findall(r"node-(\d+)", look()))) == set(NODES), 60, "all")
        return statistics.median(timeit.repeat(look, number=1, repeat=5))

    for name, look in (("cluster status", lambda: table("cluster", "status")),
                       ("top --once", lambda: table("top", "--once")), ("the page's data", page)):
        print(f"# {name}: {1000 * seconds_of(look):.0f} ms")


def print_memory(deployment: Deployment) -> None:
    def megabytes(name: str, *kinds: str) -> float:
        return sum(map(Process.of(deployment.pid(name)).status, kinds)) * 1024 / 1e6

    for name in "node-1-dataplane", f"node-{NODES[-1]}-dataplane", "node-1-control":
        print(f"# {name}: {megabytes(name, 'RssAnon'):.0f} MB of its own, "
              f"{megabytes(name, 'RssFile'):.0f} MB of files, "
              f"{megabytes(name, 'RssShmem'):.0f} MB of buffers and rings")
    total = sum(megabytes(f"node-{node}-{kind}", "RssAnon", "RssShmem")
                for node in NODES for kind in ("dataplane", "control"))
    print(f"# all nodes, without files: {total:,.0f} MB")


def test_a_large_cluster_does_all_that_a_small_one_does(scene: Scene) -> None:
    with Deployment(scene, scene.build) as deployment:
        begun = time.monotonic()
        deployment.succeed("deploy", "--cluster-size", len(NODES), "--discover", "--patience", 150)
        print(f"# {len(NODES)} nodes found each other in {time.monotonic() - begun:.0f} s")
        policies = [os.sched_getscheduler(deployment.pid(name))
                    for name in ("node-1-dataplane", "fabric")]
        if len(NODES) >= 10 and scene.run("sh", "-c", "chrt --batch 0 true").code == 0:
            assert policies == [os.SCHED_BATCH, os.sched_getscheduler(0)], policies
        look_at_all_nodes(scene)
        print_memory(deployment)
        send_between_all_pairs(scene)
        assert cli(scene, 1, "registry", "put", "before", "kept").code == 0

        leader = wait(lambda: cli(scene, 1, "raft", "status", "-j").json()["leader_id"], 60, "one")
        voter = leader % 7 + 1
        kill(deployment.pid(f"node-{leader}-dataplane"))
        wait(lambda: cli(scene, voter, "registry", "put", "after", "1").code == 0, 60, "a write")
        assert "kept" in cli(scene, voter, "registry", "get", "before").text()

        # Nodes of other zones get requests only while the machine is busy.
        living = set(NODES) - {leader}
        near = {node for node in living if node % 3 == NODES[-1] % 3}
        wait(lambda: near <= set(chosen_nodes(scene)) <= living, 60, "choices of the living")
        wait(lambda: f"{len(NODES)} nodes, {len(living)} up" in cli(
            scene, NODES[-1], "cluster", "status").text(), 60, "the status to miss the leader")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
