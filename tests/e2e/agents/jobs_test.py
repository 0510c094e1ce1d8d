#!/usr/bin/env python3
"""The commands of ringroad queue for single jobs and for a queue's settings, and queues.cc."""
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


def submit(sh, words, queue="work"):
    return sh.run(f"ringroad queue submit {queue} -j {words}").json()["first_id"]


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


def listed(sh, words):
    return sh.run(f"ringroad queue jobs {words} -j").json()


def a_result_is_found_by_its_id(sh):
    job = submit(sh, "0 65 cancelled", "ends")
    assert "result --wait ends" in sh.err(f"ringroad queue result ends {job}", 6)
    sh.run(f"ringroad queue result ends {job} --wait --for 0.1", 6)
    waiting = sh.start(f"exec ringroad queue result ends {job} --wait")
    sh.run(f"ringroad queue cancel ends {job + 2} --name ann")
    sh.run("ringroad queue work ends -c 2 'printf good; echo bad >&2; exit $(cat)'")
    assert waiting.finish() == 0 and waiting.out == ["good"], waiting.tail()
    results = [sh.objects(f"ringroad queue result ends {job + i} --wait -j", code)[0]
               for i, code in enumerate((0, 1, 1))]
    assert [(one["id"] - job, one["state"], one["text"]) for one in results] == [
        (0, "done", "good"), (1, "dead", "bad"), (2, "cancelled", "cancelled by ann")], results
    assert sh.out(f"ringroad queue result ends {job}") == ["good"]
    assert f"queue result ends {job}" in sh.err(f"ringroad queue inspect ends {job}", 3)
    for words in (f"ends {job + 3}", f"ends {job + 3} --wait", f"none {job}"):
        sh.run(f"ringroad queue result {words}", 3)


def a_killed_submitter_gets_the_result_with_its_key(sh):
    again = "ringroad queue submit steps --idempotency-key step-1 --wait plan"
    first = sh.start(f"exec {again}")
    sh.await_row("queue", "steps", waiting=1)
    first.kill()
    second = sh.start(f"exec {again}", "has that key")
    sh.run("ringroad queue work steps -c 1 rev")
    assert second.finish() == 0 and second.out == sh.out(again) == ["nalp"], second.tail()
    sh.run("ringroad queue declare steps --keep-results 0")
    worker = sh.start("exec ringroad queue work steps -c 1 rev")
    assert sh.out(again.replace("step-1", "step-2")) == ["nalp"] and worker.finish() == 0
    assert "no longer kept" in sh.err(again.replace("step-1", "step-2"), 3)


def a_paused_queue_starts_no_job(sh):
    sh.run("ringroad queue pause held", 3)
    assert sh.out("ringroad queue declare held --rate 600/m --backoff 0.5 --backoff-max 10m")[
        1] == "  rate limit 10/s; backoff 0.5 s to 10 min; results are kept for 60 min"
    assert sh.out("ringroad queue pause held") == ["paused queue held"]
    sh.run("ringroad queue submit held now && ringroad queue submit held a b --delay 1h")
    sh.run("ringroad queue take held --for 0.3", 6)
    assert {"waiting": 3, "due": 1, "delayed": 2, "paused": True, "rate_per_second": 10,
            "backoff_seconds": 0.5}.items() <= sh.row("queue", "held").items()

    def shown():
        row = next(line for line in sh.out("ringroad queue list") if line.startswith("held"))
        return [row.split()[i] for i in (1, 2, -1)]

    assert shown() == ["1", "2", "paused"]
    sh.run("ringroad queue resume held")
    assert shown() == ["1", "2", "10/s"]
    assert sh.out("ringroad queue take held -c 1") == ["now"]
    assert sh.run("ringroad queue declare held --rate 0 -j").json()["rate_per_second"] is None
    for words in ("--rate fast", "--rate 1/d", "--rate=-1", "--rate nan", "--backoff 0",
                  "--inbox --rate 1"):
        sh.run(f"ringroad queue declare held {words}", 2)


def a_postponed_job_uses_no_attempt(sh):
    sh.run("ringroad queue declare down --attempts 1")
    job = submit(sh, "x", "down")
    assert sh.out("ringroad queue work down -c 2 --postpone 0.01 'exit 69'") == [
        f"job {job}, attempt 1: postponed"] * 2
    assert sh.out("ringroad queue work down -c 1 'exit 69'") == [f"job {job}, attempt 1: failed"]
    job = submit(sh, "x")
    sh.run("ringroad queue work work -c 1 --postpone 1h 'echo 429 >&2; exit 69'")
    assert inspect(sh, job) == ("delayed", 0, "429")


def dead_letters_are_listed_in_pages_and_handled_singly(sh):
    job = submit(sh, "a b c d", "bad")
    first = listed(sh, "bad --limit 3")
    rest = listed(sh, f"bad --limit 1 --after {first['next_after']}")
    assert [one["id"] - job for one in first["jobs"] + rest["jobs"]] == [0, 1, 2, 3]
    assert rest["next_after"] is None and listed(sh, "bad --dead")["jobs"] == []
    assert sh.out("ringroad queue jobs bad --limit 3")[-1] == (
        f"next: ringroad queue jobs bad --after {first['next_after']}")
    for words in ("none", "none --dead"):
        sh.run(f"ringroad queue jobs {words}", 3)
    sh.run("ringroad queue work bad -c 4 'cat >&2; exit 65'")
    sh.await_row("queue", "bad", dead=4)
    for words in (f"resubmit bad {job + 1}", f"delete-dead bad {job + 3}"):
        sh.run(f"ringroad queue {words}")
        assert "no dead letter" in sh.err(f"ringroad queue {words}", 3)
    assert [(one["id"] - job, one["last_error"]) for one in listed(sh, "bad --dead")["jobs"]] == [
        (0, "a"), (2, "c")]
    letters = sh.run("ringroad queue dead bad")
    assert letters.out == ["a", "c"] and "lost" not in letters.text(), letters.tail()
    sh.run("ringroad queue work bad -c 1 cat")
    assert sh.out(f"ringroad queue result bad {job + 1} --wait") == ["b"]
    assert sh.row("queue", "bad")["dead"] == 2


def a_hung_command_is_stopped(sh):
    """By its job's timeout, by its caller's leaving, and by the end of the grace time."""
    def await_start(name):
        harness.wait(lambda: os.path.exists(sh.scene.path(name)), 60, name)

    sh.run("ringroad queue declare hung --attempts 1 --patience 0.5")
    worker = sh.start("exec ringroad queue work hung --grace 0.1 'touch $(cat); exec sleep 999'")
    job = submit(sh, "late", "hung")
    worker.wait_for(f"job {job}, attempt 1: revoked")
    sh.run(f"ringroad queue result hung {job} --wait", 1)
    caller = sh.start("exec ringroad agent call hung called --timeout 999")
    await_start("called")
    caller.kill(signal.SIGINT)
    worker.wait_for("call: revoked")
    sh.run("ringroad queue declare hung --attempts 2 --patience 1h")
    job = submit(sh, "stopped", "hung")
    await_start("stopped")
    worker.kill(signal.SIGTERM)
    assert worker.finish() == 0 and worker.out[-1].endswith("attempt 1: stopped"), worker.tail()
    assert sh.objects("ringroad queue take hung -c 1 -j")[0]["last_error"] == (
        "its worker was stopped")


def cxx_has_the_same(sh):
    sh.run(os.path.abspath(sh.scene.program("tests/e2e/agents/queues")))


def the_cluster_is_unhealthy_while_it_refuses_delays(sh):
    assert "is full" in sh.err("seq 1000001 | ringroad queue submit all --delay 1h --timeout 60", 1)
    harness.wait(lambda: "writes are refused" in " ".join(
        sh.out("ringroad cluster status -o wide || true")), 60, "the problem")
    sh.run("ringroad cluster status", 5)


def test_results_settings_and_stopping(scene):
    sh = start(scene)
    for case in (a_result_is_found_by_its_id, a_killed_submitter_gets_the_result_with_its_key,
                 a_paused_queue_starts_no_job, a_postponed_job_uses_no_attempt,
                 a_hung_command_is_stopped, cxx_has_the_same,
                 dead_letters_are_listed_in_pages_and_handled_singly,
                 the_cluster_is_unhealthy_while_it_refuses_delays):
        print(f"# {case.__name__}", flush=True)
        case(sh)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
