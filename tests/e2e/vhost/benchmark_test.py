#!/usr/bin/env python3
"""The README's benchmark runs from end to end. Its programs check every byte; no time is judged."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position


def test_programs_and_the_generator_run_over_nic_ports_next_to_tls(scene):
    names = ["program.nic.attached.trip", "program.nic.generator"]
    run = scene.start("perf", sys.executable, f"{harness.TREE}/perf/run", "--json", "--build-dir",
                      scene.build, "--rounds", 1, "--seconds", 0.1, "--only", ",".join(names))
    assert run.finish(240) == 0, run.text()
    trip, generator = json.loads("".join(run.out))
    assert "TLS 1.3" in trip["baseline"] and "ns by host" in trip["note"], trip
    assert trip["ratio"] > 0 and generator["ratio"] > 0, (trip, generator)
    assert generator["limit"].startswith("testpmd on the same pair: "), generator


def test_messages_of_varying_size_arrive_whole_on_both_sides_of_a_row(scene):
    run = scene.start("perf", sys.executable, f"{harness.TREE}/perf/run", "--json", "--build-dir",
                      scene.build, "--rounds", 1, "--seconds", 0.1, "--only", "program.tls.mixed")
    assert run.finish(240) == 0, run.text()
    (mixed,) = json.loads("".join(run.out))
    assert "TLS 1.3" in mixed["baseline"] and mixed["ratio"] > 0, mixed


def test_the_load_on_several_lcores_is_measured(scene):
    run = scene.start("perf", sys.executable, f"{harness.TREE}/perf/run", "--json", "--build-dir",
                      scene.build, "--rounds", 1, "--seconds", 0.5, "--only", "lcores.local")
    assert run.finish(240) == 0, run.text()
    (local,) = json.loads("".join(run.out))
    assert local["ratio"] > 0, local


def test_commands_reach_a_reader_on_each_member_without_aeron_installed(scene) -> None:
    run = scene.start("perf", "env", "AERON_CLASSPATH=", sys.executable, f"{harness.TREE}/perf/run",
                      "--json", "--build-dir", scene.build, "--rounds", 1, "--only",
                      "program.ordered.trip,program.topic.32B")
    assert run.finish(240) == 0, run.text()
    for row in json.loads("".join(run.out)):
        assert row["value"] > 0 and "Aeron Cluster was not found" in row["note"], row


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
