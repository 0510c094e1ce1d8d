"""The part of agent_load.py that ends jobs in every way, and asks every interface for the end.

Handlers finish, reject or keep failing their jobs, and submitters cancel half of them. Each run has
a queue of its own, so that no result or dead letter has to expire before it is checked.
"""
import concurrent.futures
import contextlib
import itertools
import random
import threading

import agent_record
import ringroad

FINISH, FINISH_LARGE, REJECT, FAIL = "finish", "finish-large", "reject", "fail"
LARGE_BYTES = 100_000  # more than one message
MEETING_SECONDS = 2  # for the other side of a race, which a fault may delay
RESULT_SECONDS = 10
READERS = 32  # threads of the last check, since each question takes round trips
PAGE = 100


class JobEnds:
    """The record is written by many threads, with operations that are atomic in Python."""

    def __init__(self, queue: str, agents: list[ringroad.Agent], timeout: float) -> None:
        self.queue, self.agents, self.timeout = queue, agents, timeout
        self.record = agent_record.Ends()
        self.numbers = itertools.count(1)
        self.races: dict[bytes, threading.Barrier] = {}  # by the job's data
        agents[0].declare("queue", queue, attempts=2, patience=5, backoff=0.05, backoff_max=0.2,
                          timeout=timeout)
        agents[0].declare("dead letters", queue, timeout=timeout)
        self.services = [me.serve(queue, workers=2, timeout=timeout) for me in agents]
        for service in self.services:
            service(self.work)

    def submit_one(self, me: ringroad.Agent) -> None:
        """Half of the cancellations follow the submit at once, and half meet the handler."""
        plan = random.choice((FINISH, FINISH_LARGE, REJECT, FAIL))
        data = f"{plan} {next(self.numbers)}".encode()
        cancels, meets_handler = random.random() < 0.5, random.random() < 0.5
        race = threading.Barrier(2, timeout=MEETING_SECONDS)
        if cancels and meets_handler:
            self.races[data] = race
        job_id = int(me.submit(self.queue, data))
        job = self.record.jobs[job_id] = agent_record.Job()
        if cancels:
            if meets_handler:
                meet(race)
            job.was_cancelled = None
            job.was_cancelled = me.cancel(self.queue, job_id)
        job.ends.append(self.end_of(me, job_id, RESULT_SECONDS))

    def work(self, job: ringroad.Request) -> bytes:
        if race := self.races.pop(job.data, None):
            meet(race)
        plan = job.data.decode().split()[0]
        if plan == REJECT:
            raise ringroad.Reject("never")
        if plan == FAIL:
            raise ringroad.Failed("not this time")
        result = random.randbytes(LARGE_BYTES if plan == FINISH_LARGE else 20)
        self.record.returned.add((job.id, hash(result)))
        return result

    def take_dead_letter(self, letter: ringroad.DeadLetter) -> None:
        self.record.followed_dead.append(letter.id)

    def end_of(self, me: ringroad.Agent, job_id: int, timeout: float) -> agent_record.End:
        try:
            end = me.result(self.queue, job_id, timeout)
        except ringroad.NotFound:
            return "unknown", None
        return end.state, None if end.result is None else hash(end.result)

    def listed(self, dead: bool) -> list[int]:
        found: list[ringroad.JobInfo] = []
        while page := random.choice(self.agents).jobs(
                self.queue, dead, found[-1].position if found else 0, PAGE, self.timeout):
            found += page
        return [job.id for job in found]

    def has_followed_all(self) -> bool:
        return set(self.listed(dead=True)) <= set(self.record.followed_dead)

    def read_ends(self) -> None:
        """Call it when the queue is empty. Each question goes to a random node."""
        def ask(job_id: int) -> None:
            job = self.record.jobs[job_id]
            with contextlib.suppress(ringroad.TimedOut):
                job.ends.append(self.end_of(random.choice(self.agents), job_id, RESULT_SECONDS))
            info = random.choice(self.agents).inspect(self.queue, job_id, self.timeout)
            job.inspected = info.state if info else None

        for service in self.services:
            service.close()
        with concurrent.futures.ThreadPoolExecutor(READERS) as readers:
            list(readers.map(ask, list(self.record.jobs)))
        self.record.listed, self.record.listed_dead = self.listed(False), self.listed(True)

    def remove(self) -> None:
        for kind in "dead letters", "queue":
            self.agents[0].remove(kind, self.queue, timeout=self.timeout)


def meet(race: threading.Barrier) -> None:
    """The cancellation and the handler's reply start together, so that either can win."""
    with contextlib.suppress(threading.BrokenBarrierError):
        race.wait()
