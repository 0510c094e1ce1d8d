#!/usr/bin/env python3
"""ringroad queue work, inspect, cancel and resubmit, with delays and idempotency keys."""
import os
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, *(os.path.join(HERE, "..", name) for name in (".", "consensus", "cli"))]
import harness  # noqa: E402
from commands_test import Shell  # noqa: E402
from consensus_test import Cluster  # noqa: E402


def start(scene):
    Cluster(scene, count=1).leader()
    return Shell(scene)


def submit(sh, words):
    return sh.run(f"ringroad queue submit work -j {words}").json()["first_id"]


def inspect(sh, job):
    found = sh.run(f"ringroad queue inspect work {job} -j").json()
    return found["state"], found["attempts"], found["last_error"]


def test_the_exit_code_of_a_command_decides_what_becomes_of_its_job(scene):
    sh = start(scene)
    job = submit(sh, "65 75 '$(touch hacked)'")
    sh.run("ringroad queue work work -c 2 --retry-after 1h 'echo why >&2; exit $(cat)'")
    assert [inspect(sh, job + i) for i in range(3)] == [
        ("dead", 1, "why"), ("delayed", 1, "why"), ("waiting", 0, None)]
    assert [(one["id"], one["last_error"]) for one in sh.objects("ringroad queue dead work -j")
            ] == [(job, "why")]
    assert sh.out("ringroad queue resubmit work") == ["submitted 1 dead letter of work again"]
    assert sh.out("ringroad queue dead work") == [] and inspect(sh, job) == ("waiting", 0, None)
    sh.start("exec ringroad queue work work 'tr a-z A-Z; printf ! > /dev/stdout'")
    assert sh.out("ringroad queue submit work --wait hello") == ["HELLO!"]
    assert not os.path.exists(scene.path("hacked"))


def test_a_cancelled_command_is_stopped_and_sigterm_lets_one_finish(scene):
    sh = start(scene)
    os.mkfifo(scene.path("gate"))
    worker = sh.start("exec ringroad queue work work 'touch $(cat); exec cat gate'")
    job = submit(sh, "first")
    harness.wait(lambda: os.path.exists(scene.path("first")), 60, "the first job")
    assert inspect(sh, job) == ("running", 1, None)
    sh.run(f"ringroad queue cancel work {job}")
    worker.wait_for(f"job {job}, attempt 1: revoked")
    assert "has ended" in sh.err(f"ringroad queue cancel work {job}", 3)
    waiting = sh.start("exec ringroad queue submit work --wait second")
    harness.wait(lambda: os.path.exists(scene.path("second")), 60, "the second job")
    worker.kill(signal.SIGTERM)
    sh.run("printf result > gate")
    assert waiting.finish() == 0 and waiting.out == ["result"]
    worker.finish()


def test_a_stopped_server_lets_its_handler_finish_and_returns_its_window(scene):
    sh = start(scene)
    job = submit(sh, "a b")
    assert sh.out(os.path.abspath(scene.program("tests/e2e/agents/stop-server"))) == [str(job)]
    assert [inspect(sh, job + i) for i in (0, 1)] == [
        ("dead", 1, "handed on"), ("waiting", 0, None)]
    assert sh.row("queue", "next")["waiting"] == 1


def test_a_key_stores_a_repeat_once(scene):
    sh = start(scene)
    job = submit(sh, "--idempotency-key k --delay 1h job")
    assert submit(sh, "--idempotency-key k job") == job and inspect(sh, job)[0] == "delayed"
    assert "one job" in sh.err("ringroad queue submit work --idempotency-key other a b", 2)
    assert sh.row("queue", "work")["waiting"] == 1
    publish = "ringroad topic publish news --idempotency-key k event"
    assert "declare it" in sh.err(publish, 3)
    sh.run(f"ringroad topic declare news && {publish} && {publish}")
    assert sh.out("ringroad topic follow news --kept") == ["event"]
    brief = "--idempotency-key brief --key-window 0.1 job"
    first = submit(sh, brief)
    harness.wait(lambda: submit(sh, brief) != first, 60, "the end of the key's window")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
