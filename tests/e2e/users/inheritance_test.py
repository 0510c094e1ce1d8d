#!/usr/bin/env python3
"""Programs whose parents have closed their standard streams, filled their output, or changed their
signals. Nothing is lost, and nothing fails or succeeds by accident."""
from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", folder)
                for folder in ("agents", "", "consensus", "python")]
import harness
from commands_test import Shell
from consensus_test import Cluster
from harness import programs
from python_scene import use_client

INHERITING = os.path.join(HERE, "inheriting.py")
# Runs its arguments with all signals blocked, and with those of its children ignored.
ODD_SIGNALS = (sys.executable, INHERITING, "signals")


def nothing_is_acknowledged_without_its_output(sh: Shell) -> None:
    sh.run("seq 3 | ringroad queue submit work && ringroad queue declare work --attempts 2")
    sh.run("ringroad topic declare log && seq 3 | ringroad topic publish log")
    follow = "ringroad topic follow log --follower mail --from beginning -c 3"
    for command in ("ringroad queue take work -c 3", follow):
        assert "output: Bad file descriptor" in sh.err(f"{command} >&-", 1)
        sh.run(f"{command} <&- >&- 2>&-", 1)
        assert "output: File too large" in sh.err(f"ulimit -f 0; {command} > file", 1)
        assert sorted(sh.out(f"{command} <&- 2>&-")) == ["1", "2", "3"]


def a_closed_input_is_not_an_empty_one(sh: Shell) -> None:
    sh.run("ringroad registry put key kept")
    for command in ("registry put key -", "queue submit work", "topic publish log"):
        assert "standard input: Bad file descriptor" in sh.err(f"ringroad {command} <&-", 1)
    assert sh.out("ringroad registry get key") == ["kept"]


def a_handlers_exit_code_counts(sh: Shell) -> None:
    sh.run("ringroad queue submit codes one")
    worked = sh.run(f"{' '.join(ODD_SIGNALS)} ringroad queue work codes -c 1 -j 'exit 0'")
    assert worked.json()["outcome"] == "done", worked.tail()


def each_program_reports_output_that_it_could_not_write(sh: Shell) -> None:
    for program in (programs.DATAPLANE, programs.CONTROL, programs.GATEWAY,
                    "tools/ringroad-gen/ringroad-gen", "tools/ringroad-log/ringroad-log",
                    "tools/ringroad-fabric/ringroad-fabric"):
        command = f"{os.path.abspath(sh.scene.program(program))} --help"
        for output in (">&-", "> /dev/full"):
            assert ": output: " in sh.err(f"{command} {output}", 1), program
        sh.run(f"{command} | true")


def daemons_work_without_streams_and_stop_when_asked(scene: harness.Scene,
                                                     cluster: Cluster) -> None:
    cluster.controls[1].kill(signal.SIGKILL)
    cluster.kill(1)
    daemons = [scene.start(program, *ODD_SIGNALS, "sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh",
                           *programs.node(scene.build, program, cluster.configs[1]))
               for program in (programs.DATAPLANE, programs.CONTROL)]
    harness.wait(lambda: cluster.ask(1, "registry", "get", "key", code=None).out == ["kept"]
                 and cluster.ask(1, "lb", "show", code=None).code == 0, 60, "the node to answer")
    for daemon in daemons:
        streams = [os.readlink(f"/proc/{daemon.child.pid}/fd/{number}") for number in range(3)]
        assert streams == ["/dev/null"] * 3, streams
        daemon.kill(signal.SIGTERM)
        assert daemon.finish() == 0


def a_daemon_logs_again_when_there_is_space(scene: harness.Scene, cluster: Cluster) -> None:
    reading, writing = os.pipe2(os.O_NONBLOCK)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writing, b".")
    with open(reading, "rb") as log, subprocess.Popen(
            programs.node(scene.build, programs.DATAPLANE, cluster.configs[1]), stderr=writing,
            env=scene.environment) as daemon:
        try:
            harness.wait(lambda: cluster.ask(1, "registry", "get", "key", code=None).code == 0, 60,
                         "the node to answer")
            log.read()
        finally:
            daemon.terminate()
            os.close(writing)
        assert daemon.wait(60) == 0 and log.read(), "its counters"


def test_programs_do_not_depend_on_what_they_inherit(scene: harness.Scene) -> None:
    cluster = Cluster(scene, count=1)
    sh = Shell(scene)
    use_client(scene)
    nothing_is_acknowledged_without_its_output(sh)
    a_closed_input_is_not_an_empty_one(sh)
    a_handlers_exit_code_counts(sh)
    each_program_reports_output_that_it_could_not_write(sh)
    library = scene.run(sys.executable, INHERITING, "library", seconds=120)
    assert (library.code, library.out) == (0, ["done"]), library.tail()
    daemons_work_without_streams_and_stop_when_asked(scene, cluster)
    a_daemon_logs_again_when_there_is_space(scene, cluster)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
