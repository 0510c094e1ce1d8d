#!/usr/bin/env python3
"""`ringroad-gen qualify` between two nodes on the fabric: a clean path passes, the rate of a slow
one is found, and what keeps a qualification from starting is named."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness

WIRE_BITS_PER_S = 100_000_000


def qualify(scene, *options):
    """Runs a short qualification from a node that the generator hosts. Returns it and its JSON."""
    path = scene.path("result.json")
    run = scene.generator("qualify", "--inline", "--config", scene.config(1, [2]), "--quick",
                          "--size", 1024, "--trial", "500ms", "--soak", "2s", "--json", path,
                          *options)  # fmt: skip
    run.finish(150)
    if not os.path.exists(path) or os.path.getsize(path) == 0:
        return run, None
    with open(path, encoding="utf-8") as file:
        return run, json.load(file)


def start_inline_sink(scene):
    sink = scene.generator("sink", "--inline", "--config", scene.config(2, [1]))
    sink.wait_for("receives")


@harness.timing
def test_a_clean_path_passes_with_all_its_figures(scene):
    # Without a limit the rate is the CPUs', and other tests may take those before the soak.
    scene.fabric(2, "--fault", f"1->2 rate={WIRE_BITS_PER_S}")
    start_inline_sink(scene)
    run, result = qualify(scene, "--peer", 2)
    assert run.code == 0, run.tail()
    assert result["passed"] and not result["faults"], result
    assert result["link"]["downs"] == 0 and result["link"]["bits_per_s"] is None, result
    (size,) = result["sizes"]
    assert size["size_bytes"] == 1024 and size["msgs_per_s"] > 0, size
    assert size["limit_msgs_per_s"] is None and size["burst_messages"] > 0, size
    assert [load["percent"] for load in size["loads"]] == [10, 50, 90], size
    assert all(load["latency_ns"]["p99"] > 0 for load in size["loads"]), size
    frames = result["frames"]
    assert [row["frame_bytes"] for row in frames[:2]] == [128, 256], frames
    assert len(frames) == 3 and frames[2]["frame_bytes"] >= 1518, frames
    assert all(row["frames_per_s"] > 0 for row in frames), frames
    assert 0 < size["goodput_bits_per_s"] < 1.03 * WIRE_BITS_PER_S, run.tail()
    soak = result["soak"]
    assert soak["carried"] and soak["sent"] == soak["received"] > 0, soak
    text = "\n".join(run.out)
    assert "unknown: shared memory has no link speed" in text and "\npass " in text, run.tail()
    kinds = [word for line in run.out for word in line.split()[2:3]]
    lines = sum(kinds.count(kind) for kind in ("fastest", "rate", "load", "burst", "soak"))
    assert lines == result["trials"], run.tail()


@harness.timing
def test_the_rate_from_which_on_a_path_loses_frames_is_found(scene):
    scene.fabric(2, "--fault", f"1->2 rate={WIRE_BITS_PER_S}")
    start_inline_sink(scene)
    run, result = qualify(scene, "--peer", 2, "--link-speed", "100M")
    assert result is not None and result["sizes"], run.tail()
    (size,) = result["sizes"]
    assert 0 < size["goodput_bits_per_s"] < 1.03 * WIRE_BITS_PER_S, run.tail()
    assert 0.9 * WIRE_BITS_PER_S < 8 * 1024 * size["limit_msgs_per_s"] < WIRE_BITS_PER_S, size
    assert result["frames"], run.tail()
    found = [8 * row["frame_bytes"] * row["frames_per_s"] for row in result["frames"]]
    assert all(0 < bits_per_s < 1.1 * WIRE_BITS_PER_S for bits_per_s in found), run.tail()
    # A busy CPU delays messages too, and so may end any one search below the wire's rate.
    assert max(size["goodput_bits_per_s"], *found) > 0.7 * WIRE_BITS_PER_S, run.tail()


def test_a_peer_without_a_sink_is_named(scene):
    scene.fabric(2)
    scene.dataplane(scene.config(2, [1]))
    run, result = qualify(scene, "--peer", 2)
    assert run.code == 4 and "ringroad gen sink" in "\n".join(run.err), run.tail()
    assert not result["passed"] and "node 2" in result["faults"][0], result


def test_only_a_peer_can_be_qualified(scene):
    for peer, words in ((1, "this node itself"), (9, "not a peer")):
        run, _ = qualify(scene, "--peer", peer)
        assert run.code == 2, run.tail()
        assert "--peer" in run.err[-1] and words in run.err[-1], run.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
