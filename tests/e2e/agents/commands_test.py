#!/usr/bin/env python3
"""ringroad topic, queue and agent on three real nodes, typed into a shell. The cases share one
cluster, and each has names of its own."""

import json
import os
import pathlib
import re
import signal
import sys
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, *(os.path.join(HERE, "..", name) for name in (".", "consensus", "cli"))]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from cli_scene import Terminal  # noqa: E402
from consensus_test import Cluster  # noqa: E402
from harness import Program, programs, wait  # noqa: E402
from team_test import TEAM, start_worker  # noqa: E402

SHRINK = "tests/e2e/agents/shrink-results"
BYTES = bytes(range(256)) + b"\n\n"
HOSTILE = "a\x1b]0;b\x07\x1b[2Jc\x7f\u009b1m"


class Shell:
    """Runs lines of bash in the scene's folder. They ask node 1 unless they name another."""

    def __init__(self, scene: harness.Scene) -> None:
        self.scene = scene
        self.program = os.path.abspath(scene.program(programs.CLI))
        scene.environment.update(
            RINGROAD_NODE="1", TERM="xterm",
            PATH=f"{os.path.dirname(self.program)}:{scene.environment['PATH']}")
        pathlib.Path(scene.path("bytes")).write_bytes(BYTES)

    def start(self, line: str, says: str = "") -> Program:
        program = self.scene.start(line, "bash", "-o", "pipefail", "-c",
                                   f"cd {self.scene.directory}; {line}")
        if says:
            program.wait_for(says)
        return program

    def run(self, line: str, code: int = 0) -> Program:
        program = self.start(line)
        assert program.finish() == code, f"{line}: {program.code}, not {code}\n{program.tail()}"
        return program

    def out(self, line: str, code: int = 0) -> list[str]:
        return self.run(line, code).out

    def err(self, line: str, code: int) -> str:
        return "\n".join(self.run(line, code).err)

    def objects(self, line: str, code: int = 0) -> list[typing.Any]:
        return [json.loads(text) for text in self.out(line, code)]

    def row(self, noun: str, name: str) -> typing.Any:
        rows = self.run(f"ringroad {noun} list -j").json()[noun + "s"]
        return next((row for row in rows if row["name"] == name), None)

    def await_row(self, noun: str, name: str, **fields: object) -> None:
        wait(lambda: fields.items() <= (self.row(noun, name) or {}).items(), 20,
             f"{noun} {name} to have {fields}")


def events_are_kept_and_followed(sh: Shell) -> None:
    assert sh.out("ringroad topic declare news --size 64M --age 24h") == [
        "news keeps up to 64.0 MB for 24 h; when full: keep_unread"]
    assert sh.run("ringroad topic declare news --age 0 -j").json() == {
        "schema_version": 1, "name": "news", "bytes_max": 64_000_000, "age_max_seconds": None,
        "when_full": "keep_unread", "copies": None}
    assert sh.out("ringroad topic follow news --kept") == []
    assert sh.out("ringroad topic publish news --name ann -- list '' --help") == [
        "published 3 events to news, from position 1"]
    assert sh.out(r"printf 'a\n\nlast' | ringroad topic publish news --node 2") == [
        "published 3 events to news, from position 4"]
    assert sh.out("ringroad topic publish news < /dev/null") == ["published 0 events to news"]
    events = ["list", "", "--help", "a", "", "last"]
    assert sh.out("ringroad topic follow news --kept --node 3") == events
    assert sh.out("ringroad topic follow news --kept --from 6") == ["last"]
    assert sh.out("ringroad topic follow news --kept --from 7") == []
    assert sh.out("ringroad topic follow news --since 10m -c 6") == events
    assert sh.out("ringroad topic follow news --from 1 -c 1 -o wide") == ["news  1  ann  list"]
    first = sh.objects("ringroad topic follow news --from beginning -c 1 -j")[0]
    assert {"sender": "ann", "position": 1, "text": "list", "missed": 0}.items() <= first.items()
    sh.run("ringroad topic follow news --for 0.2", 6)
    table = sh.out("ringroad topic list")
    assert table[0].split()[:2] == ["TOPIC", "EVENTS"] and table[1].split()[:2] == ["news", "6"]
    sh.run("ringroad topic remove news")
    sh.run("ringroad topic remove news", 3)
    sh.run("ringroad topic follow news --kept", 3)


def live_events_come_as_they_are_typed(sh: Shell) -> None:
    follower = sh.start("exec ringroad topic follow 'live.>' --node 2 -o wide", "follows")
    sh.run("mkfifo typed")
    publisher = sh.start("exec ringroad topic publish live.a.b --name ben < typed")
    with open(sh.scene.path("typed"), "w", encoding="utf-8") as typed:
        print("one", file=typed, flush=True)
        follower.wait_for("live.a.b  -  ben  one")
        publisher.kill(signal.SIGINT)
        assert publisher.finish() == -signal.SIGINT, publisher.tail()
    assert "at least 1 event" in publisher.text(), publisher.tail()
    assert "keeps nothing" in sh.out("ringroad topic publish live.c two")[0]
    follower.wait_for("two")
    follower.kill(signal.SIGINT)
    assert follower.finish() == 0 and len(follower.out) == 2, follower.tail()


def any_bytes_pass_through(sh: Shell) -> None:
    sh.run("ringroad topic declare bytes && ringroad topic publish bytes - < bytes")
    sh.run("ringroad topic follow bytes --kept --raw | cmp - bytes")
    sh.run("ringroad topic follow bytes --kept --as hex | ringroad queue submit bytes --as hex")
    sh.run("ringroad queue submit bytes -f bytes -f /dev/null")
    jobs = sh.objects("ringroad queue take bytes -c 3 -j")
    assert [bytes.fromhex(job["hex"]) for job in jobs] == [BYTES, BYTES, b""], jobs
    sh.run(f"ringroad topic publish bytes '{HOSTILE}'")
    assert sh.out("ringroad topic follow bytes --kept --from 2") == [HOSTILE]
    for form in ("table", "json"):
        tty = Terminal([sh.program, "topic", "follow", "bytes", "--kept", "-o", form], sh.scene)
        assert tty.finish() == 0 and "1m" in tty.shown, tty.shown
        assert not re.search("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]", tty.shown), tty.shown
    assert Terminal([sh.program, "topic", "follow", "bytes", "--raw"], sh.scene).finish() == 2


def wrong_input_is_named_and_what_came_before_is_kept(sh: Shell) -> None:
    said = sh.err("(echo a; echo b; cat /dev/zero; true) | ringroad queue submit wrong", 2)
    assert "line 3: larger than" in said and "submitted before that: 2 jobs" in said, said
    assert sh.row("queue", "wrong")["waiting"] == 2
    assert "/dev/zero: larger than" in sh.err("ringroad topic publish wrong -f /dev/zero", 2)
    assert "missing: No such file" in sh.err("ringroad topic publish wrong -f missing", 3)
    assert "line 1: not pairs" in sh.err("echo 0g | ringroad topic publish wrong --as hex", 2)
    for words in ("topic publish 'a b' x", "topic publish 'a.*' x", "topic follow a..b",
                  "queue take ''", "topic remove wrong --follower ''", "topic follow a --from 0",
                  "topic follow 'a.*' --kept", "queue declare a --attempts 0"):
        sh.run(f"ringroad {words}", 2)
    sh.run("ringroad queue declare full --size 1K --when-full refuse")
    assert "full" in sh.err("seq 1000 | ringroad queue submit full", 1)


def a_named_follower_goes_on_behind_what_was_read(sh: Shell) -> None:
    sh.run("ringroad topic declare log && seq 5 | ringroad topic publish log")
    follow = "ringroad topic follow log --follower mail --from beginning"
    assert sh.out(f"{follow} -c 2") == ["1", "2"]
    assert sh.out(f"{follow} --node 2 | head -1") == ["3"]
    sh.run(f"{follow} > /dev/full", 1)
    sh.await_row("topic", "log", slowest="mail", behind=2)
    assert sh.out(f"{follow} -c 1") == ["4"]
    sh.run("ringroad topic remove log --follower mail")
    assert sh.out(f"{follow} -c 1") == ["1"]
    # Nothing more comes, and the command still ends with its reader.
    assert sh.out("ringroad topic follow log --from 5 | head -1") == ["5"]


def a_job_is_acknowledged_only_when_it_was_read(sh: Shell) -> None:
    assert sh.out("seq 4 | ringroad queue submit take") == ["submitted 4 jobs to queue take"]
    assert sh.out("ringroad queue take take -c 1") == ["1"]
    assert sh.objects("ringroad queue take take -j | head -1")[0]["attempt"] == 1
    sh.run("ringroad queue take take > /dev/full", 1)
    sh.await_row("queue", "take", waiting=2, in_work=0)
    taker = sh.start("exec ringroad queue take take --node 2")
    taker.wait_until(lambda: sorted(taker.out) == ["3", "4"], "the other jobs")
    assert "answers no calls" in sh.err("ringroad agent call take x", 1)
    taker.kill(signal.SIGINT)
    assert taker.finish() == 0, taker.tail()
    sh.await_row("queue", "take", waiting=0, in_work=0, agents=0)
    sh.run("ringroad queue take take --for 0.2", 6)


def the_job_of_a_killed_taker_comes_again(sh: Shell) -> None:
    sh.run("mkfifo unread; ringroad queue submit killed precious")
    taker = sh.start("exec ringroad queue take killed --node 3 1<> unread")
    sh.await_row("queue", "killed", in_work=1)
    taker.kill()
    job = sh.objects("ringroad queue take killed -c 1 -j")[0]
    assert (job["text"], job["attempt"]) == ("precious", 2), job


def two_takers_share_many_jobs(sh: Shell) -> None:
    takers = [sh.start(f"exec ringroad queue take many --window 64 --node {node}", "takes jobs")
              for node in (2, 3)]
    sh.run("seq 3000 | ringroad queue submit many")
    sh.await_row("queue", "many", waiting=0, in_work=0, agents=2)
    for taker in takers:
        taker.kill(signal.SIGTERM)
        assert taker.finish() == 0 and taker.out, taker.tail()
    assert sorted(int(line) for taker in takers for line in taker.out) == list(range(1, 3001))


def results_come_in_order_and_failures_go_to_the_dead_letters(sh: Shell) -> None:
    sh.run("ringroad queue dead jobs", 3)
    assert sh.out("ringroad queue declare jobs --attempts 2 --size 1M") == [
        "jobs keeps up to 1.0 MB; when full: wait; 2 attempts of 30 s"]
    assert sh.out("ringroad queue dead jobs") == []
    assert "no result in time for 1 job" in sh.err("ringroad queue submit jobs x --wait --for 1", 6)
    worker = start_worker(sh.scene, "wanda", 2)
    assert sh.out("seq 2000 | ringroad queue submit jobs --wait") == [
        str(number)[::-1] for number in range(1, 2001)]
    done = sh.run("ringroad queue submit jobs --wait hard poison abc", 1)
    assert done.out == ["drah", "cba"], done.tail()
    assert done.err == ["ringroad: job 2 failed after 2 attempts: no digest"], done.tail()
    assert sh.out("ringroad queue dead jobs") == ["poison"]
    assert sh.row("queue", "jobs")["dead"] == 1
    sh.run("ringroad queue remove jobs --dead")
    assert sh.out("ringroad queue dead jobs") == []
    sh.run("ringroad queue remove jobs")
    assert sh.row("queue", "jobs") is None
    worker.kill()


def results_that_were_dropped_are_not_waited_for(sh: Shell) -> None:
    """By the command, and by the map() of ringroad.hpp."""
    workers = [start_worker(sh.scene, name, 2) for name in ("bob", "dave")]
    sh.run("ringroad queue declare jobs; mkfifo words")
    alice = sh.start(f"exec {sh.scene.program(TEAM)} alice 1 < words")
    with open(sh.scene.path("words"), "w", encoding="utf-8") as words:
        alice.wait_for("bob says")
        command = sh.start("exec ringroad queue submit dropped --wait $(seq 40)")
        sh.await_row("queue", "dropped", waiting=40)
        wait(lambda: sh.out(f"{sh.scene.program(SHRINK)} 3") == ["shrunk"] * 2, 60, "results")
        print(*range(400), file=words)
    command.kill(signal.SIGSTOP)
    sh.scene.at_end.callback(command.kill)
    sh.run("ringroad queue take dropped --window 40 -c 40 > /dev/null")
    sh.await_row("queue", "dropped", waiting=0, in_work=0)
    command.kill(signal.SIGCONT)
    assert alice.finish() == 1 and "dropped unread" in alice.text(), alice.tail()
    assert command.finish() == 1 and len(command.out) + len(command.err) == 40, command.tail()
    assert all("its result was dropped" in line for line in command.err), command.tail()
    for worker in workers:
        worker.kill()


def the_largest_entry_passes_a_topic_of_one_copy(sh: Shell) -> None:
    assert sh.out("ringroad topic declare large --size 64M --copies 1") == [
        "large keeps up to 64.0 MB on 1 member; when full: keep_unread"]
    assert sh.run("ringroad topic declare large --size 50M -j").json()["copies"] == 1
    sh.run("head -c 16M /dev/zero | tr '\\0' x > large")
    sh.run("ringroad topic publish large --timeout 60 < large")
    sh.run("ringroad topic follow large --kept --raw --node 2 | cmp - large")
    assert "16,777,216" in sh.err("(cat large; echo y) | ringroad topic publish large", 2)
    sh.run("ringroad topic remove large && ringroad queue declare copies --copies 3")
    assert sh.row("queue", "copies")["copies"] == 3
    assert sh.run("ringroad queue declare copies --copies all -j").json()["copies"] is None
    sh.run("ringroad queue declare copies --copies 2", 2)


def an_event_is_published_only_behind_the_expected_one(sh: Shell) -> None:
    sh.run("ringroad topic publish ledger x --if-last 0", 3)
    assert sh.out("ringroad topic declare ledger && ringroad topic publish ledger a --if-last 0")[
        1] == "published 1 event to ledger, from position 1"
    assert "then --if-last 1" in sh.err("ringroad topic publish ledger b --if-last 0", 1)
    assert "one event" in sh.err("seq 2 | ringroad topic publish ledger --if-last 1", 2)
    sh.run("echo c | ringroad topic publish ledger --if-last 1 --node 2")
    assert sh.out("ringroad topic follow ledger --kept") == ["a", "c"]


def an_extended_job_waits_for_a_slow_reader(sh: Shell) -> None:
    sh.run("ringroad queue declare slow --attempts 1 --patience 3")
    sh.run("ringroad queue submit slow job")
    shown = sh.objects("ringroad queue take slow -c 1 --extend 0.05 | "
                       "(sleep 6; ringroad queue list -j | tr -d '\\n'; cat > /dev/null)")
    assert any((row["name"], row["in_work"], row["dead"]) == ("slow", 1, 0)
               for row in shown[0]["queues"]), shown


def agents_are_listed_and_called(sh: Shell) -> None:
    bob = start_worker(sh.scene, "bob", 3)
    sh.await_row("agent", "bob", node_id=3, services=["jobs"])
    wait(lambda: [line.split() for line in sh.out("ringroad agent list jobs")] == [
        ["AGENT", "NODE", "SERVES"], ["bob", "3", "jobs"]], 20, "only bob to serve")
    assert sh.out("ringroad agent call bob call --name eve") == ["fine, thanks, eve"]
    assert [part["kind"] for part in sh.objects("ringroad agent call bob '' -j")] == [
        "part", "reply"]
    assert sh.out(r"printf 'ab\ncd\n' | ringroad agent call jobs") == ["ba", "dc"]
    assert sh.out("(yes ab; true) | ringroad agent call jobs | head -1") == ["ba"]
    sh.run("ringroad agent call jobs -f bytes --raw | ringroad agent call jobs - --raw"
           " | cmp - bytes")
    assert "jobs failed: no digest" in sh.err("ringroad agent call jobs poison", 1)
    assert "nobody" in sh.err("ringroad agent call nobody x --timeout 100", 1)
    assert "bob" in sh.err("ringroad agent call jobs x --name bob --timeout 0.5", 1)
    assert len(sh.objects("ringroad agent list --watch=0.1 | head -2")) == 2
    watching = sh.start("exec ringroad agent list --watch=0.1", "bob")
    watching.kill(signal.SIGINT)
    assert watching.finish() == 0, watching.tail()
    bob.kill(signal.SIGSTOP)
    sh.run("ringroad agent call bob x --timeout 0.5", 6)
    bob.kill()


def an_inbox_keeps_what_comes_for_an_absent_agent(sh: Shell) -> None:
    assert sh.out("ringroad queue submit --inbox zoe one two") == [
        "submitted 2 jobs to the inbox of zoe"]
    assert sh.out("ringroad queue list --inbox")[1].split()[:2] == ["zoe", "2"]
    assert sh.out("ringroad queue take --inbox zoe -c 2 --node 2") == ["one", "two"]
    sh.run("ringroad queue remove --inbox zoe")


def ctrl_c_ends_each_wait(sh: Shell) -> None:
    waiting = sh.start("exec ringroad queue submit unserved x --wait --name ida")
    sh.await_row("queue", "unserved", waiting=1)
    opening = sh.start("exec ringroad topic publish a x --name ida --timeout 1000")
    wait(lambda: len(os.listdir(f"/proc/{opening.child.pid}/task")) > 1, 20, "its agent to open")
    for program in (opening, waiting):
        program.kill(signal.SIGINT)
        assert program.finish() == -signal.SIGINT, program.tail()


CASES = (events_are_kept_and_followed, live_events_come_as_they_are_typed, any_bytes_pass_through,
         wrong_input_is_named_and_what_came_before_is_kept,
         a_named_follower_goes_on_behind_what_was_read, a_job_is_acknowledged_only_when_it_was_read,
         the_job_of_a_killed_taker_comes_again, two_takers_share_many_jobs,
         results_come_in_order_and_failures_go_to_the_dead_letters, agents_are_listed_and_called,
         an_inbox_keeps_what_comes_for_an_absent_agent, ctrl_c_ends_each_wait,
         results_that_were_dropped_are_not_waited_for, the_largest_entry_passes_a_topic_of_one_copy,
         an_event_is_published_only_behind_the_expected_one,
         an_extended_job_waits_for_a_slow_reader)


def test_the_commands_on_three_nodes(scene: harness.Scene) -> None:
    Cluster(scene)
    shell = Shell(scene)
    for case in CASES:
        print(f"# {case.__name__}", flush=True)
        case(shell)


def test_without_a_node_each_command_says_so(scene: harness.Scene) -> None:
    shell = Shell(scene)
    for words in ("topic list", "topic publish a x", "topic follow a", "topic declare a",
                  "topic remove a", "queue list", "queue submit a x", "queue take a",
                  "queue dead a", "queue declare a", "queue remove a", "agent list",
                  "agent call a x"):
        assert "fix: " in shell.err(f"ringroad {words}", 4)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
