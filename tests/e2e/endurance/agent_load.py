"""An agent on each node. All of them publish, follow, submit, work, write letters, call and lead.
They also share live events and large ones, end jobs in every way, and watch who is there.

usage: agent_load.py ROUND FILE LOAD NODE...

At SIGTERM they stop writing, and wait until all that is kept has come. Then it prints its counts,
and ends with 0 if all promises of agent_record.py held. The topic and its followers outlast a run.
FILE takes the events to the next run, which reads them again as far as they are still kept.
LOAD is the share of the writers' full pace.
"""
import contextlib
import itertools
import json
import os
import pathlib
import random
import signal
import sys
import threading
import time
import typing

import agent_record
import ringroad
from agent_record import Mark
from job_ends import JobEnds
from thread_failures import end_at_failures

TOPIC, QUEUE, LEADER = "soak.news", "soak.jobs", "soak.leader"
LIVE, LARGE, ENDS = "soak.live", "soak.large", "soak.ends"
LARGE_BYTES = 150_000  # three pieces
PATIENCE = 90  # seconds, while no node has a fault
# What a fault may cause. Such a write may be done or not.
MAY_FAIL = ringroad.TimedOut, ringroad.Unavailable, ringroad.Full


def text_of(mark: Mark) -> str:
    """Its filling follows from the mark, and shows damage."""
    return f"{mark[0]} {mark[1]} " + str(mark[1]) * (mark[1] % 50)


def mark_of(data: bytes) -> Mark:
    writer, number, _ = data.decode().split(" ")
    assert data.decode() == text_of((writer, int(number))), data
    return writer, int(number)


class Run:
    """The record is written by many threads, with operations that are atomic in Python."""

    def __init__(self, number: int, nodes: list[int], earlier: dict[int, Mark]) -> None:
        self.number = number
        self.agents = [ringroad.Agent(f"soak.{node}", node, timeout=PATIENCE) for node in nodes]
        self.topic, self.jobs = agent_record.Topic(earlier), agent_record.Queue()
        self.letters = {me.name: agent_record.Queue() for me in self.agents}
        self.calls, self.leaders = agent_record.Calls(), agent_record.Leaders()
        self.live = agent_record.Live({me.name: [] for me in self.agents})
        self.large = agent_record.DroppingTopic()
        self.job_ends = JobEnds(f"{ENDS}.{number}", self.agents, PATIENCE)
        self.present: dict[str, set[str]] = {}  # by who watches
        self.results: list[Mark] = []
        self.damaged: list[bytes] = []
        self.numbers = itertools.count(1)
        self.ends_writing, self.ends_reading = threading.Event(), threading.Event()
        self.writers: list[threading.Thread] = []
        self.readers: list[threading.Thread] = []
        me = self.agents[0]
        me.declare("topic", TOPIC, keep="2 MiB", when_full="wait", timeout=PATIENCE)
        me.declare("queue", QUEUE, attempts=1000, patience=5, results=30, timeout=PATIENCE)
        me.declare("topic", LARGE, keep="8 MiB, 30 s", copies=3, timeout=PATIENCE)
        self.first = me.streams("topic", PATIENCE)[TOPIC].last + 1

    def begin(self, load: float) -> None:
        for me in self.agents:
            me.declare("inbox", me.name, attempts=1000, patience=5, timeout=PATIENCE)
            me.serve(QUEUE, workers=2, window=8, timeout=PATIENCE)(self.work)
            me.serve(timeout=PATIENCE)(self.answer)
            self.topic.read[me.name] = []
            self.readers += [repeat(step, me, self.ends_reading)
                             for step in (self.follow, self.read_letters)]
            self.watch(me)
        # Each run has other nodes for what only one agent does.
        one, other = (self.agents[(self.number + i) % len(self.agents)] for i in (0, 1))
        self.read(one.dead_letters(self.job_ends.queue, timeout=PATIENCE),
                  self.job_ends.take_dead_letter)
        self.read(other.follow(LARGE, timeout=PATIENCE), self.take_large)
        self.writers.append(repeat(self.publish_large, one, self.ends_writing, load))
        for me in self.agents:
            self.writers += [repeat(step, me, self.ends_writing, load) for step in (
                self.publish, self.shout, self.submit, self.map, self.job_ends.submit_one,
                self.send, self.call, self.lead)]

    def marks(self, me: ringroad.Agent, count: int) -> list[Mark]:
        return [(f"{me.name}/{self.number}", next(self.numbers)) for _ in range(count)]

    # ---- writers ----

    def publish(self, me: ringroad.Agent) -> None:
        marks = self.marks(me, random.randint(1, 5))
        first = me.publish(TOPIC, *map(text_of, marks))
        assert first >= self.first, f"{marks} went to {first}"
        for position, mark in enumerate(marks, first):
            assert self.topic.kept.setdefault(position, mark) == mark, f"two have {position}"

    def shout(self, me: ringroad.Agent) -> None:
        me.publish(f"{LIVE}.{me.name}", *map(text_of, self.marks(me, random.randint(1, 5))))

    def publish_large(self, me: ringroad.Agent) -> None:
        data = random.randbytes(LARGE_BYTES)
        self.large.kept[me.publish(LARGE, data)] = hash(data)

    def submit(self, me: ringroad.Agent) -> None:
        self.jobs.tried.update(marks := self.marks(me, random.randint(1, 3)))
        me.submit(QUEUE, *map(text_of, marks))
        self.jobs.kept.update(marks)

    def map(self, me: ringroad.Agent) -> None:
        """It has no deadline: a result that never comes keeps the run from its end."""
        self.jobs.tried.update(marks := self.marks(me, 8))
        for done in me.map(QUEUE, map(text_of, marks), window=4):
            assert done.result == done.data[::-1], done
            self.jobs.kept.add(marks[done.number])
            self.results.append(marks[done.number])

    def send(self, me: ringroad.Agent) -> None:
        to, (mark,) = random.choice(self.agents).name, self.marks(me, 1)
        self.letters[to].tried.add(mark)
        me.send(to, text_of(mark))
        self.letters[to].kept.add(mark)

    def call(self, me: ringroad.Agent) -> None:
        mark, = self.marks(me, 1)
        try:
            reply = me.call(random.choice(self.agents).name, text_of(mark), timeout=2)
            assert mark_of(reply) == mark, (mark, reply)
            self.calls.answered.add(mark)
        except ringroad.NoReceiver:
            self.calls.without_receiver.add(mark)
        except ringroad.Failed:
            pass  # its receiver is gone

    def lead(self, me: ringroad.Agent) -> None:
        """It never looks at `lost`: the cluster has to refuse it."""
        with contextlib.suppress(ringroad.Lost), me.lead(LEADER, timeout=1) as term:
            self.leaders.terms.append(term.number)
            for _ in range(10):
                highest = max((number for number, _ in self.leaders.puts[-20:]), default=0)
                term.put("soak/leader", me.name)
                self.leaders.puts.append((term.number, highest))
                self.ends_writing.wait(0.1)

    # ---- readers ----

    def mark_in(self, request: ringroad.Request) -> Mark:
        """A handler's exception would only give the request back."""
        try:
            return mark_of(request.data)
        except (AssertionError, ValueError):
            self.damaged.append(request.data)
            raise

    def work(self, job: ringroad.Request) -> bytes:
        mark = self.mark_in(job)
        self.jobs.given.append((mark, job.attempt))
        if (mark[1] % 20, job.attempt) == (0, 1):
            raise ringroad.Failed("not at once")
        self.jobs.done.add(mark)
        return job.data[::-1]

    def read(self, source: typing.Any, take: typing.Callable[[typing.Any], None]) -> None:
        """All that the source gives, until the end of the run."""
        def step(_: ringroad.Agent) -> None:
            while (found := source.next(0)) is not None:
                take(found)
        self.readers.append(repeat(step, self.agents[0], self.ends_reading))

    def watch(self, me: ringroad.Agent) -> None:
        heard, present = self.live.heard[me.name], self.present.setdefault(me.name, set())
        self.read(me.follow(f"{LIVE}.>", timeout=PATIENCE),
                  lambda event: heard.append(mark_of(event.data)))
        self.read(me.presence(QUEUE, PATIENCE),
                  lambda change: (present.add if change.is_there else present.remove)(change.name))

    def take_large(self, event: typing.Any) -> None:
        self.large.read.append((event.position, event.missed, hash(event.data)))

    def answer(self, call: ringroad.Request) -> bytes:
        self.calls.served.append(self.mark_in(call))
        return call.data

    def follow(self, me: ringroad.Agent) -> None:
        """For a while. The next time it goes on by its name."""
        visit: list[tuple[int, Mark]] = []
        self.topic.read[me.name].append(visit)
        with me.follow(TOPIC, since=self.first, name=me.name) as events:
            while len(visit) < 500 and not self.ends_reading.is_set():
                if event := events.next(0.2):
                    visit.append((event.position, mark_of(event.data)))

    def read_letters(self, me: ringroad.Agent) -> None:
        with me.inbox() as letters:
            while not self.ends_reading.is_set():
                if letter := letters.next(0.2):
                    self.letters[me.name].given.append((mark_of(letter.data), letter.attempt))
                    self.letters[me.name].done.add(mark_of(letter.data))

    # ---- the end ----

    def outstanding(self) -> list[str]:
        me = self.agents[0]
        topics = me.streams("topic", PATIENCE)
        streams = [topics[TOPIC], *me.streams("queue", PATIENCE).values(),
                   *me.streams("inbox", PATIENCE).values()]
        return [what for what, is_so in {
            "a named follower is missing": topics[TOPIC].followers != len(self.agents),
            "events, jobs or letters still wait": any(s.waiting or s.in_work for s in streams),
            "dead letters are missing": not self.job_ends.has_followed_all(),
            "the last large event has not come": not self.large.has_read_last(),
            f"presence is {self.present}": any(
                seen != set(self.present) for seen in self.present.values())}.items() if is_so]

    def say_last_words(self, deadline: float) -> list[str]:
        """Until each agent has heard all, and a large event is kept."""
        since, large = next(self.numbers), len(self.large.kept)
        while not self.live.have_all_heard(since) or len(self.large.kept) == large:
            if time.monotonic() > deadline:
                return ["live or large events do not get through"]
            with contextlib.suppress(*MAY_FAIL):
                for me in self.agents:
                    self.shout(me)
                self.publish_large(self.agents[0])
            time.sleep(0.2)
        return []

    def read_all_again(self) -> int:
        """At another node in each run. Returns the first position that is still kept."""
        me = self.agents[self.number % len(self.agents)]
        info = me.streams("topic", PATIENCE)[TOPIC]
        with me.follow(TOPIC, since=info.first, timeout=PATIENCE) as events:
            for position in range(info.first, info.last + 1):
                event = events.next(PATIENCE)
                assert event and event.position == position, f"{event}, not {position}"
                mark = mark_of(event.data)
                assert self.topic.kept.get(position, mark) == mark, f"{event} has changed"
        return info.first

    def finish(self) -> list[str]:
        """Returns what has not held."""
        self.ends_writing.set()
        deadline = time.monotonic() + PATIENCE
        for writer in self.writers:
            writer.join(deadline - time.monotonic())
        found = [f"{one.name} does not end" for one in self.writers if one.is_alive()]
        found += self.say_last_words(deadline)
        while (outstanding := self.outstanding()) and time.monotonic() < deadline:
            time.sleep(0.1)
        found += outstanding
        self.job_ends.read_ends()
        self.ends_reading.set()
        for reader in self.readers:
            reader.join()
        first_kept = self.read_all_again()
        found += [*self.topic.faults(self.first), *self.jobs.faults(), *self.calls.faults(),
                  *self.live.faults(), *self.large.faults(), *self.job_ends.record.faults(),
                  *self.leaders.faults(), *(f"{data!r} is damaged" for data in self.damaged),
                  *(f"{mark} has two results" for mark in agent_record.repeated(self.results))]
        for letters in self.letters.values():
            found += letters.faults(has_one_reader=True)
        self.topic.kept = {at: mark for at, mark in self.topic.kept.items() if at >= first_kept}
        return found

    def counts(self) -> dict[str, int]:
        return {"events": sum(at >= self.first for at in self.topic.kept),
                "live_events": sum(map(len, self.live.heard.values())),
                "large_events": len(self.large.read),
                "dead_letters": self.job_ends.record.count("dead"),
                "cancelled_jobs": self.job_ends.record.count("cancelled"),
                "jobs": len(self.jobs.kept), "results": len(self.results),
                "letters": sum(len(letters.kept) for letters in self.letters.values()),
                "calls": len(self.calls.answered), "terms": len(self.leaders.terms)}


def repeat(step: typing.Callable[[ringroad.Agent], None], me: ringroad.Agent,
           ends: threading.Event, load: float = 1) -> threading.Thread:
    def run() -> None:
        while not ends.is_set():
            with contextlib.suppress(*MAY_FAIL):
                step(me)
            ends.wait(random.uniform(0, 0.4) / load)

    thread = threading.Thread(target=run, name=f"{step.__name__} of {me.name}", daemon=True)
    thread.start()
    return thread


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    end_at_failures()
    file = pathlib.Path(sys.argv[2])
    earlier = json.loads(file.read_text("utf-8")) if file.exists() else {}
    run = Run(int(sys.argv[1]), [int(node) for node in sys.argv[4:]],
              {int(position): (writer, number) for position, (writer, number) in earlier.items()})
    run.begin(float(sys.argv[3]))
    print("ready", file=sys.stderr, flush=True)
    signal.sigwait([signal.SIGTERM])
    if found := run.finish():
        print(*found[:40], sep="\n", file=sys.stderr, flush=True)
        os._exit(1)  # a writer may hang
    run.job_ends.remove()
    file.write_text(json.dumps(run.topic.kept), "utf-8")
    print(json.dumps(run.counts()))
    for me in run.agents:
        me.close()


if __name__ == "__main__":
    main()
