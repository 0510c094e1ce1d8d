#!/usr/bin/env python3
"""tests/soak and tests/availability, briefly, and that their tools notice what they are for."""

import os
import pathlib
import random
import re
import signal
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import long_run  # it leads to the folders of those below

import agent_record
import harness
import power_cut
import uptime
from consensus_test import Cluster
from fault_cluster import PRELOADED
from harness import TREE, Scene, wait

SECOND = 1_000_000_000
WRITER = """import os, sys
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.pwrite(file, b"f" * 8192, 0)
os.fdatasync(file)
os.pwrite(file, b"u" * 8192, 4096)
os.pwrite(file, b"v" * 512, 4096)"""


def test_gaps_count_once_and_only_within_their_window(_: Scene) -> None:
    gaps = [(since * SECOND, until * SECOND) for since, until in ((5, 7), (0, 2), (6, 12), (6, 7))]
    assert uptime.covered(gaps, (1 * SECOND, 10 * SECOND)) == 1 + 5
    assert uptime.covered(gaps, (2 * SECOND, 5 * SECOND)) == 0
    assert [uptime.percentile(range(1, 201), percent) for percent in (5, 99, 100)] == [10, 198, 200]


def test_the_beginning_of_a_faults_gap_does_not_count_for_the_time_before(_: Scene) -> None:
    fault = 10 * SECOND
    earlier, lasting, its_own = (0, SECOND), (9 * SECOND, 11 * SECOND), (fault - 1000, 12 * SECOND)
    assert uptime.before_fault([earlier, lasting, its_own], fault) == [earlier, lasting]


def test_the_bound_lies_below_the_share_by_the_spread_of_the_costs(_: Scene) -> None:
    rate = uptime.YEAR_SECONDS / 1000
    share, bound = uptime.in_service([(rate, [1.0] * 100)])
    assert abs(share - 0.999) < 1e-12 and bound == share
    share, bound = uptime.in_service([(rate, [0.0, 2.0] * 50)])  # 1.645 standard errors are 0.165
    assert abs(share - 0.999) < 1e-12 and 0.00014 < share - bound < 0.00019, (share, bound)


def test_a_power_cut_loses_only_what_was_not_flushed(scene: Scene) -> None:
    left = set()
    for seed in range(6):
        folder = pathlib.Path(scene.path(f"log-{seed}"))
        folder.mkdir()
        power_cut.watch(str(folder))
        wrote = scene.run("env", f"LD_PRELOAD={scene.program(PRELOADED[0])}", sys.executable, "-c",
                          WRITER, folder / "segment")
        assert wrote.code == 0, wrote.tail()
        assert power_cut.lose_writes(str(folder), random.Random(seed)) > 0
        left.add((folder / "segment").read_bytes())
    assert b"f" * 8192 in left and any(b"u" in content for content in left)
    whole_sectors = rb"f{4096}(f{512}|v{512})(f{512}|u{512}){7}(\0{512}|u{512})*"
    assert all(re.fullmatch(whole_sectors, content) for content in left)


def test_the_load_of_messages_tells_gaps_and_a_message_that_it_has_not_sent(scene: Scene) -> None:
    cluster = Cluster(scene, 2)
    load = scene.start("messages", scene.program(long_run.MESSAGE_LOAD), 1, 1000, 4096,
                       scene.path("node-1.sock"), scene.path("node-2.sock"))
    load.wait_for("ready")
    wait(lambda: cluster.ask(1, "send", 2, 3200, "forged", code=None).code == 0, 60, "a link")
    cluster.fabric.kill()
    for node in cluster.ids:
        cluster.nodes[node].wait_for("is down")
    load.kill(signal.SIGTERM)
    assert load.finish() == 1, load.tail()
    assert load.err[1:] == ["node 2 got 6 bytes that node 1 has not sent"], load.tail()
    assert {tuple(gap[:2]) for gap in load.json()["gaps"]} == {(1, 2), (2, 1)}, load.tail()


def test_each_broken_promise_to_agents_is_noticed(_: Scene) -> None:
    one, two = ("ann", 1), ("ann", 2)
    both, events = {one, two}, {1: one, 2: two}

    def queue(*given: tuple[agent_record.Mark, int]) -> agent_record.Faults:
        return agent_record.Queue(both, both, list(given), {mark for mark, _ in given}).faults(True)

    def topic(kept: dict[int, agent_record.Mark],
              *visits: list[tuple[int, agent_record.Mark]]) -> agent_record.Faults:
        return agent_record.Topic(kept, {"ben": list(visits)}).faults(first=1)

    assert not [*queue((two, 1), (one, 2), (two, 2)),
                *topic(events, [(1, one)], [], [(1, one), (2, two)]),
                *agent_record.Calls([one], {one}, {two}).faults(),
                *agent_record.Group(False, both, both, [0, 0]).faults(),
                *agent_record.Group(True, both, {two}, [1]).faults(),
                *agent_record.Listings(9, [(9, 1), (9, 2)]).faults(),
                *agent_record.Leaders([4, 7], [(4, 0), (7, 4), (7, 7)]).faults()]
    for faults, words in (
            (queue((one, 1)), "never done"),
            (queue((one, 1), (two, 1), (two, 1)), "again as a first attempt"),
            (queue((two, 1), (one, 1)), "came after"),
            (queue((one, 1), (two, 1), (("ben", 1), 1)), "never written"),
            (topic(events, [(1, one)]), "has not read 2"),
            (topic(events, [(2, two)]), "was at 1"),
            (topic(events, [(1, one), (1, one), (2, two)]), "was at 1"),
            (topic(events, [(1, one), (2, one)]), "at 2, not"),
            (topic({1: one}, [(1, one), (2, one)]), "two positions"),
            (topic({1: two, 2: one}, [(1, two), (2, one)]), "came after"),
            (agent_record.Group(False, both, {two}, [1]).faults(), "were dropped"),
            (agent_record.Group(True, both, {two}, [0]).faults(), "only 0 were reported"),
            (agent_record.Declared(True, both, {one}).faults(), "not stored"),
            (agent_record.Declared(True, both, both, 1).faults(), "not stored"),
            (agent_record.Listings(9, [(9, 0)]).faults(), "never existed"),
            (agent_record.Listings(9, [(8, 1)]).faults(), "never existed"),
            (agent_record.Calls([one, one]).faults(), "served twice"),
            (agent_record.Calls([one], without_receiver={one}).faults(), "had no receiver"),
            (agent_record.Leaders([4, 4]).faults(), "held twice"),
            (agent_record.Live({"f": [("a", 1), ("a", 1)]}).faults(), "twice"),
            (agent_record.DroppingTopic({}, [(1, 0, 0), (4, 1, 0)]).faults(), "told as missed"),
            (agent_record.DroppingTopic({1: 7}, [(1, 0, 8)]).faults(), "has changed"),
            (agent_record.Leaders([4, 7], [(4, 7)]).faults(), "wrote after")):
        found = list(faults)
        assert len(found) == 1 and words in found[0], (words, found)


def test_each_disagreement_about_the_end_of_a_job_is_noticed(_: Scene) -> None:
    done, dead, cancelled, result = 1, 2, 3, 77

    def faults(job_id: int | None = None, **planted: object) -> list[str]:
        """Plants the values in that job, or else in the whole record."""
        ends = agent_record.Ends(
            {done: agent_record.Job([("done", result)] * 2),
             dead: agent_record.Job([("dead", None)] * 2, inspected="dead"),
             cancelled: agent_record.Job([("cancelled", None)] * 2, was_cancelled=True)},
            returned={(done, result), (done, result + 1), (cancelled, 5)},
            listed_dead=[dead], followed_dead=[dead])
        vars(ends.jobs[job_id] if job_id else ends).update(planted)
        return list(ends.faults())

    assert not faults()
    assert not faults(done, was_cancelled=None) and not faults(cancelled, was_cancelled=None)
    assert not faults(listed_dead=[dead, 9])  # its submit got no reply
    for found, words in (
            (faults(done, ends=[]), "0 ends"),
            (faults(done, ends=[("done", result), ("dead", None)]), "2 ends"),
            (faults(done, ends=[("done", result), ("done", result + 1)]), "2 ends"),
            (faults(done, ends=[("unknown", None)]), "it was acknowledged"),
            (faults(done, ends=[("done", None)]), "it has no result"),
            (faults(done, ends=[("done", 5)]), "no handler returned"),
            (faults(done, was_cancelled=True), "done, but cancel() succeeded"),
            (faults(dead, was_cancelled=True), "dead, but cancel() succeeded"),
            (faults(cancelled, was_cancelled=False), "no cancel() succeeded"),
            (faults(cancelled, inspected="dead"), "inspect() shows dead"),
            (faults(done, inspected="running"), "inspect() shows running"),
            (faults(dead, inspected=None), "inspect() shows None"),
            (faults(listed=[done]), "still listed"),
            (faults(listed_dead=[dead, cancelled]), "cancelled, but the listing has a dead"),
            (faults(followed_dead=[dead, done]), "done, but a follower has a dead"),
            (faults(listed_dead=[]), "the listing has no dead"),
            (faults(followed_dead=[]), "a follower has no dead"),
            (faults(listed_dead=[dead, dead]), "twice for the listing"),
            (faults(followed_dead=[dead, 9, 9]), "twice for a follower")):
        assert len(found) == 1 and words in found[0], (words, found)


def test_steady_growth_is_noticed(_: Scene) -> None:
    samples = [{"level": min(10 * n, 150) + n % 3, "leak": 100 + 2 * n} for n in range(40)]
    assert long_run.growth_of(samples) == ["leak still grows: from 158 to 178"]


def test_a_round_of_the_soak_holds(scene: Scene) -> None:
    kinds = "power-cut-all", "stop-leader", "lossy-both-ways"
    soak = scene.run(f"{TREE}/tests/soak", "--build", scene.build, "--hours", 0, "--mode", "raft",
                     "--kinds", ",".join(kinds), "--round-trip-max", 20, "--json", seconds=500)
    assert soak.code == 0, soak.text()
    result = soak.json()["raft"]
    assert set(result["faults"]) == set(kinds) and result["histories"] == 1, result
    assert result["jobs"] > 0 and result["events"] > 0, result


def test_availability_counts_gaps_and_repairs_at_the_rates_of_its_page(scene: Scene) -> None:
    done = scene.run(f"{TREE}/tests/availability", "--build", scene.build, "--times", 1, "--kinds",
                     "kill-leader,fabric-restart", "--json", seconds=300)
    assert done.code == 0, done.text()
    classes, page = done.json()["classes"], pathlib.Path(TREE, "tools/manual/availability.md")
    for service, row in done.json()["in_service"].items():
        assert classes["fabric-restart"][service]["mean_ms"] > 0, classes
        assert row["by_faults_alone"] < 1 - 2 * 120 / uptime.YEAR_SECONDS, row
    rates = re.findall(r'^    "([a-z-]+)": \((\d+),',
                       pathlib.Path(TREE, "tests/availability").read_text("utf-8"), re.M)
    stated = re.findall(r"^\| `([a-z-]+)` \|[^|]*\| (\d+) \|", page.read_text("utf-8"), re.M)
    assert stated == rates and len(rates) == 12, (stated, rates)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
