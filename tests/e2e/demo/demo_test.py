#!/usr/bin/env python3
"""distributed_network_demo on real nodes: each scenario with and without a partner, interrupted,
and with a killed leader; and its errors for wrong options."""

import os
import re
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../consensus"))
import harness
from consensus_test import Cluster
from harness import wait


def two_nodes(scene):
    configs, nodes = scene.start_nodes(2)
    scene.ready(configs)
    return nodes


def demo(scene, node, scenario, duration, *options, prefix=()):
    return scene.start(
        f"demo-{node}", scene.program("tools/distributed_network_demo/distributed_network_demo"),
        "--node-id", node, "--scenario", scenario, "--duration", duration, *options, prefix=prefix,
    )  # fmt: skip


def interrupt(process):
    """As ctrl-C does. It sums up."""
    process.kill(signal.SIGINT)
    assert process.finish() == 0, process.tail()


def number(pattern, process):
    match = re.search(pattern, process.text())
    assert match, f"no {pattern!r}\n{process.tail()}"
    return int(match.group(1).replace(",", ""))


def test_point_to_point_answers_everything_between_two_demos(scene):
    two_nodes(scene)
    second = demo(scene, 2, 1, 600)  # starts first and ends last, so it answers all requests
    second.wait_for("received   round trip")
    first = demo(scene, 1, 1, 1)
    assert first.finish() == 0, first.tail()
    interrupt(second)
    sent = number(r"sent +([\d,]+) messages to node 2", first)
    assert sent > 0 and number(r"outcomes +([\d,]+) delivered", first) == sent, first.tail()
    assert number(r"answers +([\d,]+);", first) == sent, first.tail()
    assert number(r"lost ([\d,]+)", first) == 0, first.tail()
    assert number(r"received +([\d,]+) messages of other", second) == sent, second.tail()
    assert re.search(r"round trip +p50 [\d.]+ [um]s, .*p99 [\d.]+ [um]s", first.text())
    assert any(re.match(r" +1 +[\d,]+", line) for line in first.out), first.tail()
    # The demo names each call of the C API.
    for call in ("dist_net_init", "dist_net_start", "dist_net_bind", "dist_net_send"):
        assert call in first.text(), call


def test_broadcast_tells_who_received(scene):
    two_nodes(scene)
    second = demo(scene, 2, 2, 600)
    second.wait_for("receipts    received")
    first = demo(scene, 1, 2, 1)
    assert first.finish() == 0, first.tail()
    interrupt(second)
    sent = number(r"broadcast +([\d,]+) times", first)
    assert sent > 0 and number(r"node 2 +received ([\d,]+)", first) == sent, first.tail()
    assert number(r"node 1 .*and sent ([\d,]+)", second) == sent, second.tail()


def test_alone_it_checks_health_and_says_where_to_start_another(scene):
    nodes = two_nodes(scene)
    for scenario, code, verdict in ((1, 0, "healthy: node 2"), (2, 1, "nothing was delivered")):
        alone = demo(scene, 1, scenario, 1)
        assert alone.finish() == code, alone.tail()
        assert "no receiver on node 2" in alone.text(), alone.tail()
        assert "start the demo there too" in alone.text(), alone.tail()
        assert verdict in alone.text(), alone.tail()
    nodes[1].kill(signal.SIGTERM)
    nodes[0].wait_for("link     node 2 is down")
    for cut in [demo(scene, 1, scenario, 1) for scenario in (1, 2)]:
        assert cut.finish() == 1, cut.tail()
        assert "no link to node 2" in cut.text(), cut.tail()


def test_a_node_alone_talks_to_itself(scene):
    scene.start_nodes(1)
    asks_itself = demo(scene, 1, 1, 1)
    assert asks_itself.finish() == 0, asks_itself.tail()
    assert "it asks itself" in asks_itself.text(), asks_itself.tail()
    nobody = demo(scene, 1, 2, 1)
    assert nobody.finish() == 1 and "nobody to broadcast to" in nobody.text(), nobody.tail()


def test_interrupted_it_sums_up(scene):
    two_nodes(scene)
    demo(scene, 2, 1, 600).wait_for("received   round trip")
    first = demo(scene, 1, 1, 600)
    wait(lambda: any(re.match(r" +1 +[\d,]+", line) for line in first.out), 20, "a line", first)
    interrupt(first)
    assert number(r"answers +([\d,]+);", first) > 0


def test_a_node_that_dies_ends_it(scene):
    nodes = two_nodes(scene)
    demo(scene, 2, 1, 600).wait_for("received   round trip")
    first = demo(scene, 1, 1, 600)
    wait(lambda: any(re.match(r" +1 +[\d,]+", line) for line in first.out), 20, "a line", first)
    nodes[0].kill()
    assert first.finish() == 4, first.tail()
    assert "the node is gone" in first.text(), first.tail()


def test_two_demos_on_one_node_do_not_share_its_messages(scene):
    two_nodes(scene)
    demo(scene, 1, 1, 600).wait_for("received   round trip")
    another = demo(scene, 1, 1, 1)
    assert another.finish() == 1 and "another demo" in another.text(), another.tail()


def test_consensus_is_shown_call_by_call_and_timed(scene):
    cluster = Cluster(scene)
    shown = demo(scene, cluster.leader(), 3, 1)
    assert shown.finish() == 0, shown.tail()
    for line in (
        r"dist_registry_put +demo/\d/color = blue, as revision 1 \([\d.]+ [um]s\)",
        r"dist_registry_get +linearizable: blue,",
        r"dist_registry_get +stale: blue,",
        r"dist_registry_compare_and_swap blue became red",
        r"dist_registry_compare_and_swap from blue again: refused",
        r"dist_registry_lease_revoke +the lease is gone, and 1 key with it",
        r"dist_registry_watch +4 events from revision 1 on",
        r"dist_registry_read_log +1 from there on: \"an entry\"",
        r"reads +[1-9][\d,]*; p50 [\d.]+ [um]s, p99 [\d.]+ [um]s; [\d,]+ a second",
    ):
        assert re.search(line, shown.text()), f"no {line!r}\n" + "\n".join(shown.out)
    assert number(r"writes +([\d,]+);", shown) > 0
    assert not cluster.json(1, "registry", "range", "demo/")["keys"], "it left keys behind"
    refused = demo(scene, 1, 6, 1)  # Raft survives no liar
    assert refused.finish() == 1 and "deploy --byzantine" in refused.text(), refused.tail()


@harness.timing
def test_balancing_spreads_over_the_nodes_that_answer(scene: harness.Scene) -> None:
    configs, _ = scene.start_nodes(3, balance={"slow_start_ms": 0})
    scene.controls(configs)
    scene.ready(configs)
    demo(scene, 2, 1, 600).wait_for("received   round trip")  # node 3 has none
    first = demo(scene, 1, 4, 3)
    first.finish()
    told = {int(node): (int(chosen), int(answered)) for node, chosen, answered in re.findall(
        r"node (\d) +chosen (\d+) times answered (\d+)", first.text().replace(",", ""))}
    assert len(told) == 3 and told[3][1] == 0, first.tail()
    assert 2 * told[3][0] < min(told[1][1], told[2][1]), first.tail()


def test_a_follower_that_plays_failover_tells_how_long_the_leaders_death_was_felt(scene):
    cluster = Cluster(scene)
    leader = cluster.leader()
    watching = demo(scene, cluster.others(leader)[0], 5, 600)
    watching.wait_for(f"ringroad deploy stop {leader} dataplane")
    wait(lambda: any(re.match(r" +1 +[\d,]+ +node", line) for line in watching.out), 20, "a line",
         watching)  # fmt: skip
    cluster.kill(leader)
    watching.wait_for(f"node {leader} led before, node ")
    interrupt(watching)
    assert number(r"writes +([\d,]+) acknowledged", watching) > 0
    longest = r"failover +\d+ gaps? of more than 100 ms, the longest ([\d]+) ms"
    assert number(longest, watching) > 100


def test_agents_do_each_job_though_one_of_them_is_killed(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    shown = demo(scene, cluster.leader(), 7, 1)
    assert shown.finish(120) == 0 and "! ben is killed" in shown.text(), shown.tail()
    submitted = number(r"jobs +([\d,]+) submitted", shown)
    shares = [number(rf"\n{name} +([\d,]+)", shown) for name in ("ann", "ben", "cy")]
    assert sum(shares) == number(r"([\d,]+) done, 0 wrong", shown) == submitted, shown.tail()
    assert re.search(r"came again: (ann|cy) did it in attempt [2-5]", shown.text()), shown.tail()
    assert number(r"repeats +([\d,]+)", shown) > 0
    assert not cluster.json(1, "queue", "list")["queues"], "it left its queue behind"


def test_without_consensus_or_control_it_says_what_to_do(scene):
    scene.start_nodes(1)
    for scenario in (3, 4, 5, 6, 7):
        refused = demo(scene, 1, scenario, 1)
        assert refused.finish() == 1 and "fix: " in refused.text(), refused.tail()


def test_what_is_wrong_at_the_command_line_is_told_with_its_mend(scene):
    for arguments, code, text in (
        ((1, 8, 1), 2, '"8" is not a scenario'),
        ((65, 1, 1), 2, "1 to 64"),
        ((0, 1, 1), 2, "1 to 64"),
        ((1, 1, 0), 2, "1 to 3600"),
        ((1, 1, "1x"), 2, "1 to 3600"),
        ((1, 1, 1, "--config", "a", "--directory", "b"), 2, "one of them"),
        ((1, 1, 1, "more"), 2, "more"),
        ((1, 1, 1), 4, "node-1.sock"),
        ((1, 1, 1, "--directory", scene.path("none")), 2, "node-1.json"),
    ):
        process = demo(scene, *arguments)
        assert process.finish() == code, f"{arguments}\n{process.tail()}"
        assert text in process.text() and "fix: " in process.text(), process.tail()
    named = scene.run(
        scene.program("tools/distributed_network_demo/distributed_network_demo"), "--help"
    )
    assert named.code == 0 and "--scenario" in named.text() and not named.err, named.tail()
    partly = scene.run(
        scene.program("tools/distributed_network_demo/distributed_network_demo"), "--node-id", "1"
    )
    assert partly.code == 2 and "--scenario" in partly.text(), partly.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
