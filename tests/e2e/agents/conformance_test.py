#!/usr/bin/env python3
"""The same rules for requests, checked against each way to write a worker.

A driven worker in C, C++ or Python prints the data of each job that it starts. Then it reads
"finish TEXT", "fail TEXT" or "reject TEXT". Before that, "await -" makes it print "revoked" once
the job is. MCP and the gateway's clients do the same in their own protocols.
"""
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", name) for name in (".", "gateway", "mcp", "python")]
import harness
from agent_scene import LONG
from gateway_scene import Gateways, connect, make
from model import Model, foreign, id_in
from python_scene import use_client
import ringroad

SHORT = 1  # seconds, of a job's timeout


class Worker:
    """Serves one queue. The flags say what its protocol can express."""

    has_results = rejects = learns_of_revocations = True
    has_own_attempts = False  # instead of the queue's

    def begun(self):
        """The data of further jobs that its program has got without asking."""
        return []


class Driven(Worker):
    def __init__(self, scene, *command):
        self.child = scene.at_end.enter_context(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1,
            env=scene.environment))
        scene.at_end.callback(self.vanish)

    def start(self):
        return self.child.stdout.readline().strip()

    def answer(self, verb, text):
        print(verb, text, file=self.child.stdin)

    def await_revocation(self):
        self.answer("await", "-")
        assert self.child.stdout.readline() == "revoked\n"

    def vanish(self):
        self.child.kill()


class ModelOverMcp(Worker):
    def __init__(self, scene, queue):
        hold = ["--hold", f"{SHORT}s"] if queue == "late" else []
        self.model, self.queue, self.job = Model(scene, "model-" + queue, 1, *hold), queue, None

    def start(self):
        text = self.model.use("take_job", queue=self.queue, wait_seconds=LONG // 2)
        self.job = id_in(text, "job")
        return foreign(text)[0]

    def answer(self, verb, text):
        self.model.finish(self.model.begin_tool(
            "finish_job", id=self.job, text=text, failed=verb == "fail", give_up=verb == "reject"))

    def await_revocation(self):
        assert "Stop working on it" in self.model.news()

    def vanish(self):
        self.model.kill()


class QueueGroup(Worker):
    """A client of NATS that serves the queue's name."""

    rejects = learns_of_revocations = False

    def __init__(self, scene, port, queue):
        self.wire, self.job = connect(scene, port), None
        self.wire.ask(f"SUB {queue} workers 1\r\n")

    def start(self):
        self.job = self.wire.next()
        return self.job.data.decode()

    def answer(self, verb, text):
        self.wire.publish(self.job.reply, text,
                          headers=None if verb == "finish" else {"Nats-Service-Error": text})

    def begun(self):
        self.wire.ask()
        return [message.data.decode() for message in self.wire.messages]

    def vanish(self):
        self.wire.socket.close()


class PullConsumer(Worker):
    """A consumer of JetStream, on the agents' queue."""

    has_results = learns_of_revocations = False
    has_own_attempts = True

    def __init__(self, scene, port, queue):
        self.wire, self.queue, self.job = connect(scene, port), queue, None
        make(self.wire, queue, {"ack_wait": 2 * 10**9}, retention="workqueue")

    def start(self):
        self.job = self.wire.pull(self.queue + ".c")
        return self.job.data.decode()

    def answer(self, verb, text):
        self.wire.request(self.job.reply,
                          {"finish": "+ACK", "fail": "-NAK", "reject": "+TERM " + text}[verb])

    def vanish(self):
        """Its jobs would wait for the consumer's next client."""
        assert self.wire.api(f"CONSUMER.DELETE.{self.queue}.c")["success"]


def ending(me, queue, job):
    """Checks that each view of a job that has ended shows the same end."""
    result = me.result(queue, job, LONG)
    is_dead = result.state == "dead"
    seen = me.inspect(queue, job)
    assert (seen and seen.state) == ("dead" if is_dead else None), (result, seen)
    assert [one.id for one in me.jobs(queue, dead=True)].count(job) == is_dead, result
    assert job not in [one.id for one in me.jobs(queue)]
    assert not me.cancel(queue, job)
    return result


def a_failure_uses_an_attempt_and_a_result_ends_the_job(me, hire):
    me.declare("queue", "retried", backoff=0.01)
    job, worker = me.submit("retried", "job"), hire("retried")
    for verb in ("fail", "finish"):
        assert worker.start() == "job"
        worker.answer(verb, "answer")
    result = ending(me, "retried", job)
    assert result.state == "done", result
    assert not worker.has_results or (result.result, result.attempts) == (b"answer", 2), result


def a_rejected_job_is_one_dead_letter(me, hire):
    me.declare("queue", "rejected")
    job, worker = me.submit("rejected", "job"), hire("rejected")
    if not worker.rejects:
        me.declare("queue", "rejected", attempts=1)
    assert worker.start() == "job"
    worker.answer("reject", "never")
    result = ending(me, "rejected", job)
    assert result.state == "dead" and ("never" in result.error or not worker.has_results), result
    assert me.resubmit("rejected") == 1 and worker.start() == "job"
    worker.answer("finish", "done")
    assert ending(me, "rejected", job).state == "done"


def no_answer_changes_a_cancelled_job(me, hire):
    me.declare("queue", "cancelled", attempts=1)
    worker = hire("cancelled")
    for verb, is_told in (("finish", False), ("fail", False), ("reject", False), ("finish", True)):
        job = me.submit("cancelled", verb)
        assert worker.start() == verb and me.cancel("cancelled", job)
        if is_told and worker.learns_of_revocations:
            worker.await_revocation()
        worker.answer(verb, "late")
        behind = me.submit("cancelled", "behind")
        assert worker.start() == "behind"
        worker.answer("finish", "done")
        assert ending(me, "cancelled", behind).state == "done"
        assert ending(me, "cancelled", job).state == "cancelled"
    assert me.resubmit("cancelled") == 0


def a_result_does_not_count_once_the_worker_knows_that_it_is_late(me, hire):
    me.declare("queue", "late", patience=SHORT, backoff=0.01)
    worker = hire("late")
    if not worker.learns_of_revocations:
        return
    job = me.submit("late", "job")
    assert worker.start() == "job"
    worker.await_revocation()
    worker.answer("finish", "late")
    assert worker.start() == "job"
    me.declare("queue", "late", patience=LONG)
    worker.answer("finish", "punctual")
    assert ending(me, "late", job).result == b"punctual"


def only_a_start_uses_an_attempt(me, hire):
    me.declare("queue", "left", attempts=1)
    jobs = {str(number): me.submit("left", str(number)) for number in range(20)}
    worker = hire("left")
    started = [worker.start()]
    harness.wait(lambda: me.inspect("left", jobs[started[0]]).state == "running", LONG, "a start")
    started += worker.begun()
    worker.vanish()
    me.serve("left")(lambda _: "done")
    spent = [] if worker.has_own_attempts else started
    ends = {data: ending(me, "left", job).state for data, job in jobs.items()}
    assert ends == {data: "dead" if data in spent else "done" for data in jobs}, (ends, started)


def check(scene, make_worker):
    """`make_worker` gets the queue's name and the gateway's port."""
    use_client(scene)
    scene.environment["RINGROAD_NODE"] = "1"
    port = Gateways(scene).ports[1]
    with ringroad.Agent("submitter", socket=scene.path("node-1.sock"), timeout=LONG) as me:
        for rule in (a_failure_uses_an_attempt_and_a_result_ends_the_job,
                     a_rejected_job_is_one_dead_letter, no_answer_changes_a_cancelled_job,
                     a_result_does_not_count_once_the_worker_knows_that_it_is_late,
                     only_a_start_uses_an_attempt):
            rule(me, lambda queue: make_worker(queue, port))


def check_driven(scene, *command):
    check(scene, lambda queue, _: Driven(scene, *command, queue))


def test_c(scene):
    check_driven(scene, scene.program("tests/e2e/agents/driven-worker-c"))


def test_cpp(scene):
    check_driven(scene, scene.program("tests/e2e/agents/driven-worker-cpp"))


def test_python_threads(scene):
    check_driven(scene, sys.executable, os.path.join(HERE, "driven_worker.py"), "threads")


def test_python_asyncio(scene):
    check_driven(scene, sys.executable, os.path.join(HERE, "driven_worker.py"), "asyncio")


def test_mcp(scene):
    check(scene, lambda queue, _: ModelOverMcp(scene, queue))


def test_gateway_queue_group(scene):
    check(scene, lambda queue, port: QueueGroup(scene, port, queue))


def test_gateway_consumer(scene):
    check(scene, lambda queue, port: PullConsumer(scene, port, queue))


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
