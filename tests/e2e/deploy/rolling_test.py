#!/usr/bin/env python3
"""Restarts under load: programs send messages and write to the registry while every node restarts.
No message is lost, comes twice or has an unknown outcome, and no write waits long."""

import os
import sys
import types
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from session import Session  # noqa: E402  pylint: disable=wrong-import-position
from steady_load import Load  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import rolling  # noqa: E402  pylint: disable=wrong-import-position

# If a leader ends without handing over, writes wait for an election, which begins after this time.
ELECTION_MS = 5000
WAIT_MS_MAX = 4000  # of a write, from its first attempt to the answer


def test_a_node_that_does_not_report_its_log_is_waited_for(_):
    log = {"leader_id": 1, "commit_index": 5, "durable_index": 5}
    # Exit codes of the CLI: it takes no part in consensus, is late, or is killed by timeout.
    for code, is_well in ((4, True), (6, False), (124, False)):
        answers = {(1, "cluster"): (0, {}), (1, "raft"): (0, log),
                   (2, "cluster"): (0, {}), (2, "raft"): (code, {})}
        with mock.patch.object(rolling, "ask", lambda _, node, *words, known=answers:
                               known[node, words[0]]):
            found = rolling._problems(types.SimpleNamespace(nodes=[1, 2]))
        assert (found == []) == is_well, (code, found)


def restart_under_load(scene, restart):
    load = Load(scene, sender=1, receiver=2, writers=(1, 2, 3))
    restart()
    written = load.check()
    assert written["longest_ms"] <= WAIT_MS_MAX, f"a write waited for an election: {written}"


@harness.timing
def test_a_rolling_restart_loses_nothing_and_delays_no_write(scene):
    with Session(scene) as session:
        session.be_patient_with_leaders(ELECTION_MS)
        before = {name: session.pid(name) for name in os.listdir(session.path("processes"))}
        restart_under_load(scene, lambda: session.succeed("restart", "--rolling"))
        after = {name: session.pid(name) for name in before}
        same = [name for name in before if before[name] == after[name]]
        assert same == ["fabric"], same


@harness.timing
def test_a_dataplane_that_is_told_to_stop_hands_over_and_leaves_nothing_unknown(scene):
    with Session(scene) as session:
        session.be_patient_with_leaders(ELECTION_MS)

        def restart():
            for node in (2, 1, 3, 2):  # as systemd does it
                session.succeed("restart", node, "dataplane")

        restart_under_load(scene, restart)


def test_a_rolling_restart_stops_before_it_makes_things_worse(scene):
    with Session(scene, is_last=True) as session:
        session.succeed("stop", 3)
        pid = session.pid("node-1-dataplane")
        refused = session.run("restart", "--rolling")
        assert refused.code == 1 and "node-3-dataplane" in refused.text(), refused.tail()
        assert session.pid("node-1-dataplane") == pid
        wrong = session.run("restart", "--rolling", 1)
        assert wrong.code == 2, wrong.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
