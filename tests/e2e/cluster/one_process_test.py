#!/usr/bin/env python3
"""ringroad-cluster: nodes and fabric in one process, with the generator and the CLI beside it."""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import wait  # noqa: E402  pylint: disable=wrong-import-position

CLUSTER = "tools/ringroad-cluster/ringroad-cluster"


def start_cluster(scene, configs):
    process = scene.start("cluster", scene.program(CLUSTER), "--control", scene.path("fabric.ctl"),
                          *configs)  # fmt: skip
    process.wait_for("ready")
    return process


def switch(scene, *words):
    answer = scene.run(scene.program("tools/ringroad-fabric/ringroad-fabric"), "ctl", "--json",
                       "--socket", scene.path("fabric.ctl"), *words)  # fmt: skip
    assert answer.code == 0, answer.tail()
    return answer.json()


def test_verified_messages_cross_the_fabric_and_its_faults(scene):
    configs = [scene.config(node, [3 - node]) for node in (1, 2)]
    cluster = start_cluster(scene, configs)
    switch(scene, "set", "all", "loss=2%", "reorder=1%")
    scene.generator("sink", "--node", configs[1], "--verify", "full").wait_for("receives")
    traffic = scene.generator("run", "--node", configs[0], "--to", "2", "--verify", "full",
                              "--json", "--size", "64:80,9000:20", "--rate", "5k",
                              "--duration", "2s")  # fmt: skip
    assert traffic.finish() == 0, traffic.tail()
    result = traffic.json()
    assert result["sent"] == result["received"] > 0, result
    assert all(result[key] == 0 for key in ("lost", "duplicated", "reordered", "corrupted")), result
    struck = [pair for pair in switch(scene, "show", "faults")["faults"] if pair["frames_lost"]]
    assert struck, "no frame was lost: the messages did not cross the fabric"

    cluster.kill(signal.SIGINT)
    assert cluster.finish() == 0, cluster.tail()
    assert "stopped" in cluster.err[-1], cluster.tail()
    assert not os.path.exists(scene.path("fabric.sock")), "a socket is left"


def test_its_nodes_keep_a_registry_together(scene):
    nodes = (1, 2, 3)
    configs = [scene.config(node, nodes, **scene.make_log(node, nodes)) for node in nodes]
    cluster = start_cluster(scene, configs)
    scene.controls(configs)

    def ask(node, *words):
        return scene.run(scene.program("tools/ringroad/ringroad"), *words, "--node", node)

    wait(lambda: ask(1, "registry", "put", "colour", "green").code == 0, 20, "a write", cluster)
    got = ask(3, "registry", "get", "colour")
    assert got.code == 0 and "green" in "\n".join(got.out), got.tail()
    cluster.kill(signal.SIGTERM)
    assert cluster.finish() == 0, cluster.tail()


def test_some_of_its_nodes_may_have_a_log_and_a_loop_may_never_sleep(scene):
    """The program makes the folder of its sockets."""
    log = scene.make_log(2, [2])
    scene.environment["RINGROAD_RUNTIME_DIR"] = scene.path("new")
    port = {"kind": "memif", "role": "slave", "socket": scene.path("new/fabric.sock")}
    first, second = (
        scene.config(node, [3 - node], ports=[{**port, "id": node}],
                     cpu={"idle": "poll", "io": [0]}, **(log if node == 2 else {}))
        for node in (1, 2)
    )  # fmt: skip
    cluster = scene.start("cluster", scene.program(CLUSTER), first, second)
    cluster.wait_for("ready")
    assert os.path.exists(scene.path("new/fabric-control.sock"))
    scene.generator("sink", "--node", second).wait_for("receives")
    result = scene.generator("pingpong", "--node", first, "--to", "2", "--json", "--duration", "1s")
    assert result.finish() == 0 and result.json()["received"] > 0, result.tail()
    cluster.kill(signal.SIGTERM)
    assert cluster.finish() == 0, cluster.tail()


def test_a_node_that_cannot_start_ends_the_others(scene):
    configs = [scene.config(node, [3 - node]) for node in (1, 2)]
    taken = scene.start("cluster", scene.program(CLUSTER), "--control", scene.path("one.ctl"),
                        scene.config(3, [], ports=[{"kind": "memif", "role": "slave", "id": 1,
                                                    "socket": scene.path("other.sock")}],
                                     host={"socket": scene.path("node-2.sock")}))  # fmt: skip
    taken.wait_for("ready")
    failed = scene.run(scene.program(CLUSTER), "--control", scene.path("fabric.ctl"), *configs)
    assert failed.code == 1 and scene.path("node-2.sock") in "\n".join(failed.err), failed.tail()
    assert not os.path.exists(scene.path("node-1.sock")), "a socket is left"


def refusal(scene, *configs):
    """The error text for configurations that do not fit together."""
    process = scene.run(scene.program(CLUSTER), "--control", scene.path("fabric.ctl"), *configs)
    assert process.code == 2, process.tail()
    return "\n".join(process.err)


def test_files_that_do_not_go_together_are_refused_by_name(scene):
    first = scene.config(1, [2])
    port = {"kind": "memif", "role": "slave", "socket": scene.path("fabric.sock"), "id": 2}
    for changes, words in (
        ({"ports": [{**port, "id": 1}]}, ["/ports/0/id", "1 is also that of", first]),
        ({"ports": [{**port, "id": 0}]}, ["/ports/0/id", "0 is not 1 to"]),
        ({"ports": [{**port, "socket": "/tmp/other.sock"}]}, ["/ports/0/socket", "fix:"]),
        ({"ports": [{**port, "role": "master"}]}, ["/ports/0", "memif slave"]),
        ({"ports": [{"kind": "null"}]}, ["/ports/0", "memif slave"]),
        ({"local_node": {"node_id": 1, "bind_address": "10.77.0.2"}}, ["/local_node/node_id"]),
        ({"cpu": {"idle": "poll"}}, ["/cpu", "fix:"]),
    ):
        second = scene.config(2, [1], **changes)
        said = refusal(scene, first, second)
        assert all(word in said for word in [second, *words]), f"{changes}: {said}"
    missing = scene.path("missing.json")
    assert missing in refusal(scene, first, missing)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
