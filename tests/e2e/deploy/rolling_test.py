#!/usr/bin/env python3
"""Restarts under load: programs send messages and write to the registry while every node restarts.
No message is lost, comes twice or has an unknown outcome, and no write waits long."""

import os
import pathlib
import re
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from deployment import Deployment, fake_tree  # noqa: E402  pylint: disable=wrong-import-position
from session import Session  # noqa: E402  pylint: disable=wrong-import-position
from steady_load import Load  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import programs, rolling  # noqa: E402  pylint: disable=wrong-import-position

# If a leader ends without handing over, writes wait for an election, which begins after this time.
ELECTION_MS = 5000
WAIT_MS_MAX = 4000  # of a write, from its first attempt to the answer
# It notes the signal that ends it, and ends only once the file `go` exists.
DATAPLANE = """exec python3 -Bc '
import os, signal, sys, threading
from local_cluster.waiting import until
folder, signals = os.path.dirname(sys.argv[1]), {{signal.SIGTERM, {}}}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
waiter = threading.Thread(target=lambda: print("got", signal.sigwait(signals).name, flush=True))
waiter.start()
print("ready", flush=True)
waiter.join()
until(lambda: os.path.exists(folder + "/go"), 60, "go")
' "$2"
"""
# It notes its arguments. may-stop answers as the file `answer` says.
CLI = """echo "$*" >>{0}/asked
case $* in *--cancel*) ;; *may-stop*) . {0}/answer ;; esac
echo {{}}
"""


def stand_ins(scene, signals="signal.SIGUSR2"):
    scene.environment["PYTHONPATH"] = f"{harness.TREE}/tools"
    checked = '[ "$3" != --check ] || exit 0\n'
    return Deployment(scene, fake_tree(scene, dataplane=checked + DATAPLANE.format(signals),
                                       **{programs.CLI: CLI.format(scene.directory)}))


def test_a_restart_is_announced_to_a_dataplane_that_knows_the_signal(scene):
    for signals, at_restart in (("signal.SIGUSR2", "SIGUSR2"), ("", "SIGTERM")):
        with stand_ins(scene, signals) as deployment:
            deployment.succeed("deploy", "--cluster-size", 1, "--without-control")
            pathlib.Path(deployment.path("go")).touch()
            for command in ("restart", "stop"):
                deployment.succeed(command, 1)
            said = pathlib.Path(deployment.path("logs/node-1-dataplane.log")).read_text()
            assert re.findall("got (.*)", said) == [at_restart, "SIGTERM"], said
            os.remove(deployment.path("go"))
            deployment.succeed("destroy")
        os.remove(os.path.join(deployment.build, programs.CONTROL))


def test_a_refusal_or_a_signal_leaves_the_node_running_and_gives_its_turn_back(scene):
    asked, answer = pathlib.Path(scene.path("asked")), pathlib.Path(scene.path("answer"))
    with stand_ins(scene) as deployment:
        deployment.succeed("deploy", "--cluster-size", 1)
        log, go = (pathlib.Path(deployment.path(name))
                   for name in ("logs/node-1-dataplane.log", "go"))

        def interrupt(number, is_time, *words):
            asked.write_text("")
            go.unlink(missing_ok=True)
            log.write_text("")
            restart = deployment.start("restart", *words)
            harness.wait(is_time, 60, "the moment for the signal", restart)
            restart.kill(number)
            go.touch()
            assert restart.finish() == 130, restart.tail()
            status = deployment.succeed("status", "--json").json()["nodes"][0]
            assert [status[kind]["state"] for kind in ("dataplane", "control")] == ["running"] * 2
            assert ("--cancel" in asked.read_text()) == ("--rolling" in words)

        pid = deployment.pid("node-1-dataplane")
        answer.write_text("""echo '{"reason": "node 2 lags"}'; exit 5""")
        refused = deployment.run("restart", "--rolling")
        assert refused.code == 1 and "node 2 lags" in refused.text(), refused.tail()
        answer.write_text("exec tail -f /dev/null")
        interrupt(signal.SIGTERM, lambda: "may-stop" in asked.read_text(), "--rolling")
        assert deployment.pid("node-1-dataplane") == pid
        answer.write_text("")
        for number, target in ((signal.SIGHUP, "--rolling"), (signal.SIGTERM, 1)):
            interrupt(number, lambda: "got" in log.read_text(), target)


def test_a_node_of_another_release_is_not_asked_about_keys_that_it_lacks(_):
    known = {"limits": {"old": 1}, "rights": []}
    document = {"limits": {"old": 2, "new": 3}, "rights": [{"who": "*"}], "section": {}}
    assert rolling.known_part(document, known) == {"limits": {"old": 2}, "rights": [{"who": "*"}]}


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
