#!/usr/bin/env python3
"""`ringroad-gen consensus` on a cluster in its own process, and through a real node while the
leader is killed; and its errors for wrong options."""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import harness
from consensus_test import Cluster
from harness import wait

# Keys that the JSON of every mode has.
COMMON = {
    "schema_version", "mode", "size_bytes", "duration_s", "sent", "received", "lost", "duplicated",
    "reordered", "corrupted", "msgs_per_s", "goodput_bits_per_s", "cpu_share", "latency_ns",
    "limit", "environment",
}  # fmt: skip


def finished(process, code=0):
    assert process.finish(60) == code, process.tail()
    return process


def test_an_embedded_cluster_writes_reads_and_keeps(scene):
    folder = scene.path("logs")
    told = finished(
        scene.generator("consensus", "--embedded", 3, "--folder", folder, "--clients", 2, "--depth",
                        16, "--batch", 4, "--read-share", 30, "--duration", "1s", "--seed", 7,
                        "--json", "--hdr", scene.path("latency.hgrm"))  # fmt: skip
    ).json()
    assert COMMON <= set(told), COMMON - set(told)
    assert (told["mode"], told["size_bytes"], told["lost"], told["corrupted"]) == (
        "consensus", 256, 0, 0), told  # fmt: skip
    load = told["consensus"]
    assert (load["nodes"], load["clients"], load["depth"], load["batch"]) == (3, 2, 16, 4), load
    assert load["writes_per_s"] > 0 and load["reads_per_s"] > 0, load
    assert told["received"] > 0 and told["msgs_per_s"] > 0, told
    assert told["latency_ns"]["p50"] <= told["latency_ns"]["p99"] <= told["latency_ns"]["max"]
    assert load["keys_checked"] > 0 and load["keys_missing"] == 0, load
    for node in (1, 2, 3):
        verified = scene.run(
            scene.program("tools/ringroad-log/ringroad-log"), "verify",
            os.path.join(folder, f"node-{node}"),
        )  # fmt: skip
        assert verified.code == 0, verified.tail()
    with open(scene.path("latency.hgrm"), encoding="utf-8") as file:
        assert "Percentile" in file.read()


@harness.timing
def test_an_open_loop_asks_at_its_rate_and_a_person_sees_a_line_a_second(scene):
    run = finished(scene.generator("consensus", "--embedded", 5, "--rate", "2K", "--duration", "2s",
                                   "--spread", "--compressible"))
    text = "\n".join(run.out)
    for word in ("open loop at 2000/s", "writes/s", "rate ", "write ", "each as last"):
        assert word in text, f"no {word!r}\n{run.tail()}"
    total = next(line for line in run.out if line.startswith("total"))
    assert 1_000 <= int(total.split()[1].replace(",", "")) <= 4_100, total


def test_through_a_node_it_survives_the_leader(scene):
    cluster = Cluster(scene)
    leader = cluster.leader()
    through = cluster.others(leader)[0]
    run = scene.generator("consensus", "--node", cluster.configs[through], "--clients", 2,
                          "--depth", 8, "--duration", "10m", "--json")  # fmt: skip
    run.wait_for("writes/s")

    def await_writes():
        before = cluster.status(through)["commit_index"]
        wait(lambda: cluster.status(through)["commit_index"] > before + 100, 20, "writes", run)

    await_writes()
    cluster.kill(leader)
    await_writes()
    run.kill(signal.SIGINT)
    told = finished(run).json()
    load = told["consensus"]
    assert (told["lost"], load["keys_missing"], load["reads_wrong"]) == (0, 0, 0), load
    assert load["nodes"] == 0 and load["keys_checked"] == 16, load


def test_an_interrupted_run_still_reads_its_keys_back(scene):
    run = scene.generator("consensus", "--embedded", 3, "--duration", "60s")
    run.wait_for("    1 ")
    run.kill(signal.SIGINT)
    assert run.finish() == 0, run.tail()
    assert any("each as last acknowledged" in line for line in run.out), run.tail()


def test_what_is_wrong_is_named(scene):
    wrong = [
        (("--batch", 9, "--depth", 8), "--batch"),
        (("--size", 4), "--size"),
        (("--size", "64:50,128:50"), "--size"),
        (("--spread",), "--spread"),
        (("--folder", "/tmp"), "--folder"),
        (("--embedded", 3, "--node", 1), "--node"),
        (("--read-share", 101), "--read-share"),
        (("--reads", "dirty"), "--reads"),
    ]
    for words, field in wrong:
        refused = finished(scene.generator("consensus", *words), 2)
        assert field in "\n".join(refused.err), refused.tail()
    full = finished(scene.generator("consensus", "--embedded", 3, "--folder", "/proc/nowhere"), 1)
    assert "/proc/nowhere" in "\n".join(full.err), full.tail()
    alone = finished(scene.generator("consensus"), 4)
    assert "node" in alone.err[-1], alone.tail()


def test_a_node_without_consensus_says_so(scene):
    (config,), _ = scene.start_nodes(1)
    refused = finished(scene.generator("consensus", "--node", config), 4)
    assert "/consensus/directory" in "\n".join(refused.err), refused.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
