#!/usr/bin/env python3
"""Restarts under load: programs send messages and write to the registry while every node restarts.
No message is lost, comes twice or has an unknown outcome, and no write waits long."""

import os
import sys
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from deployment import Deployment  # noqa: E402  pylint: disable=wrong-import-position
from session import Session  # noqa: E402  pylint: disable=wrong-import-position
from steady_load import Load  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import rolling, sync  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.waiting import Failed  # noqa: E402  pylint: disable=wrong-import-position

# If a leader ends without handing over, writes wait for an election, which begins after this time.
ELECTION_MS = 5000
WAIT_MS_MAX = 4000  # of a write, from its first attempt to the answer
IN_SYNC = {"leader_id": 1, "commit_index": 5000, "applied_index": 5000, "voters": [1, 2],
           "learners": [3], "stopped": None, "files_lost": False, "wants_room": False,
           "behind_seconds": None, "streams_whole": True}


def roll(third, is_forced=False):
    """Restarts mock nodes, of which node 3 has the status `third`, and node 4 no consensus.
    Returns how many were stopped, and the refusal."""
    def ask(_, node, *words):
        statuses = {3: third, 4: (sync.NO_CONSENSUS, {})}
        return statuses.get(node, (0, IN_SYNC)) if words[0] == "raft" else (0, {})

    deployment = mock.MagicMock(nodes=[1, 2, 3, 4], cluster_size=4, patience=0, dry_run=False,
                                with_control=True)
    ending = mock.Mock()
    with mock.patch.multiple(rolling, ask=ask, has_cli=lambda _: True, ending=ending,
                             starting=mock.Mock(), check_files=mock.Mock()):
        try:
            rolling.restart_all(deployment, is_forced)
        except Failed as failed:
            return ending.end.call_count, str(failed)
    return ending.end.call_count, ""


def test_no_node_stops_while_another_member_is_not_in_sync(_):
    assert roll((0, IN_SYNC)) == (4, "")
    for change, reason in (({"streams_whole": False}, "node 3 still verifies or fetches"),
                           ({"leader_id": None}, "node 3 has no quorum"),
                           ({"applied_index": 7}, "node 3 lacks 4993 entries"),
                           ({"applied_index": 4999, "behind_seconds": 2}, "node 3 lacks 1 "),
                           ({"stopped": "disk"}, "node 3 has stopped"),
                           ({"files_lost": True}, "node 3 has lost files"),
                           ({"wants_room": True}, "node 3 has no space"),
                           ({"learners": [3, 9]}, "node 9 is a member")):
        stopped, refusal = roll((0, IN_SYNC | change))
        assert stopped == 0 and reason in refusal, (change, stopped, refusal)
    for code in (sync.NO_CONSENSUS, 6, 124):
        assert "node 3 does not answer" in roll((code, {}))[1]
    assert roll((6, {}), is_forced=True) == (4, "")


def test_a_member_that_has_lost_files_does_not_stop_either(_):
    def ask(node):
        return 0, IN_SYNC | {"files_lost": node == 3}

    try:
        sync.await_turn(ask, [1, 2, 3], [3], 0)
    except Failed as failed:
        assert "cluster backup" in str(failed), failed
    else:
        raise AssertionError("node 3 may stop")


def test_only_problems_that_a_restart_does_not_end_stop_it(_):
    deployment = mock.MagicMock(nodes=[1], patience=0, dry_run=False)
    differs = {"name": "settings_differ", "text": "/rights differs between the nodes"}
    waits = {"name": "restart_needed", "text": "node 1: /cpu/io changes only at a restart"}
    for problems, is_stopped in (([differs, waits], False), ([differs, {"text": "down"}], True),
                                 ([], True)):
        with mock.patch.multiple(rolling, has_cli=lambda _: True,
                                 ask=mock.Mock(return_value=(5, {"problems": problems}))):
            try:
                rolling.await_health(deployment, "")
            except Failed:
                assert is_stopped, problems
            else:
                assert not is_stopped, problems


def test_the_one_member_that_is_not_in_sync_may_stop_first(_):
    assert sync.await_turn(lambda node: (0, IN_SYNC | {"streams_whole": node != 2}), [1, 2, 3],
                           [1, 2, 3], 0) == 2


def test_problems_that_restarts_fix_do_not_hold_them_up(_: harness.Scene) -> None:
    def obstacle(*names: str, state: str = "up") -> str:
        return sync.obstacle({"nodes": [{"node_id": 2, "state": state}],
                              "problems": [{"name": name, "text": name} for name in names]})

    assert obstacle("settings_differ", "restart_needed", "table_nearly_full", "table_full") == ""
    assert obstacle("settings_differ", "commit_stalled", "leases_still", state="degraded") == ""
    assert obstacle("commit_stalled", state="degraded") == "commit_stalled"
    assert obstacle("settings_differ", "state_differs") == "state_differs"
    assert obstacle("settings_differ", state="unknown") == "node 2 is unknown"
    assert sync.obstacle({})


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


def test_without_control_processes_the_dataplanes_say_whether_they_are_in_sync(scene):
    with Deployment(scene, scene.build) as deployment:
        deployment.succeed("deploy", "--cluster-size", 3, "--plain", "--without-control")
        pid = deployment.pid("node-2-dataplane")
        deployment.succeed("restart", "--rolling")
        assert deployment.pid("node-2-dataplane") != pid


def test_a_rolling_restart_stops_before_it_makes_things_worse(scene):
    with Session(scene, is_last=True) as session:
        session.succeed("stop", 3)
        pid = session.pid("node-1-dataplane")
        refused = session.run("restart", "--rolling")
        assert refused.code == 1 and "node-3-dataplane" in refused.text(), refused.tail()
        assert session.pid("node-1-dataplane") == pid
        assert session.run("stop", 1, "--force").code == 2
        wrong = session.run("restart", "--rolling", 1)
        assert wrong.code == 2, wrong.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
