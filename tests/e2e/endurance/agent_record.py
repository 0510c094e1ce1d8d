"""What the programs of agent_load.py and defaults_load.py were told, and the promises of
tools/manual/guarantees.md that it has to fit.

Each event, job, letter and call has a text of its own: its writer, and a number that counts up.
"""
import collections
import dataclasses
import typing

Mark = tuple[str, int]  # the writer, and its number
Faults = typing.Iterator[str]
End = tuple[str, int | None]  # a job's state by result(), and a number that stands for its result


@dataclasses.dataclass
class Queue:
    """Of jobs, or of the letters to one agent."""
    tried: set[Mark] = dataclasses.field(default_factory=set)
    kept: set[Mark] = dataclasses.field(default_factory=set)  # as their writers were told
    given: list[tuple[Mark, int]] = dataclasses.field(default_factory=list)  # with the attempt
    done: set[Mark] = dataclasses.field(default_factory=set)

    def faults(self, has_one_reader: bool = False) -> Faults:
        yield from (f"{mark} was kept, and never done" for mark in self.kept - self.done)
        yield from (f"{mark} was never written" for mark, _ in self.given if mark not in self.tried)
        firsts = [mark for mark, attempt in self.given if attempt == 1]
        yield from (f"{mark} came again as a first attempt" for mark in repeated(firsts))
        if has_one_reader:
            yield from disorder(mark for mark in firsts if mark in self.kept)


@dataclasses.dataclass
class Job:
    """Only its submitter cancels it, and at most once."""
    ends: list[End] = dataclasses.field(default_factory=list)  # one for each reply of result()
    was_cancelled: bool | None = False  # as cancel() returned; None: it got no reply
    inspected: str | None = None  # the state by inspect(), after the end


@dataclasses.dataclass
class Ends:
    """Each acknowledged job has one end, and all interfaces show it. Numbers are ids of jobs."""
    jobs: dict[int, Job] = dataclasses.field(default_factory=dict)
    returned: set[tuple[int, int]] = dataclasses.field(default_factory=set)  # with the result
    listed: list[int] = dataclasses.field(default_factory=list)  # in the queue, after all ends
    listed_dead: list[int] = dataclasses.field(default_factory=list)
    followed_dead: list[int] = dataclasses.field(default_factory=list)

    def count(self, state: str) -> int:
        return sum(job.ends[0][0] == state for job in self.jobs.values() if job.ends)

    def faults(self) -> Faults:
        yield from (f"job {job_id} is still listed in its queue" for job_id in self.listed)
        dead = {"the listing": self.listed_dead, "a follower": self.followed_dead}
        for reader, ids in dead.items():
            yield from (f"job {job_id} is a dead letter twice for {reader}"
                        for job_id in repeated(ids))
        for job_id, job in self.jobs.items():
            if len(set(job.ends)) != 1:
                yield f"job {job_id} has {len(set(job.ends))} ends: {job.ends}"
            elif conflicts := list(self._conflicts(job_id, job, dead)):
                yield f"job {job_id} is {job.ends[0][0]}, but {', and '.join(conflicts)}"

    def _conflicts(self, job_id: int, job: Job, dead: dict[str, list[int]]) -> Faults:
        state, result = job.ends[0]
        if state not in ("done", "dead", "cancelled"):
            yield "it was acknowledged"
        if state == "done" and (job_id, result) not in self.returned:
            yield "it has no result" if result is None else "no handler returned its result"
        if job.was_cancelled not in (None, state == "cancelled"):
            yield "cancel() succeeded" if job.was_cancelled else "no cancel() succeeded"
        if job.inspected != ("dead" if state == "dead" else None):
            yield f"inspect() shows {job.inspected}"
        for reader, ids in dead.items():
            if (job_id in ids) != (state == "dead"):
                yield f"{reader} has {'a' if job_id in ids else 'no'} dead letter"


@dataclasses.dataclass
class Topic:
    """Events by their positions."""
    kept: dict[int, Mark] = dataclasses.field(default_factory=dict)  # as publishers were told
    # By follower: what it read each time that it followed.
    read: dict[str, list[list[tuple[int, Mark]]]] = dataclasses.field(default_factory=dict)

    def faults(self, first: int) -> Faults:
        """Each follower has to read from `first` on."""
        events = dict(self.kept)
        for follower, visits in self.read.items():
            due = first
            for visit in filter(None, visits):
                positions = [position for position, _ in visit]
                if positions[0] > due or positions != list(range(positions[0], positions[-1] + 1)):
                    yield f"{follower} was at {due}, and then read {positions}"
                due = max(due, positions[-1] + 1)
                for position, mark in visit:
                    if events.setdefault(position, mark) != mark:
                        yield f"{follower} read {mark} at {position}, not {events[position]}"
            if due <= max(self.kept, default=0):
                yield f"{follower} has not read {due}"
        yield from (f"{mark} has two positions" for mark in repeated(events.values()))
        yield from disorder(self.kept[position] for position in sorted(self.kept))


@dataclasses.dataclass
class DroppingTopic:
    """With one follower. A number stands for the data of an event."""
    kept: dict[int, int] = dataclasses.field(default_factory=dict)
    read: list[tuple[int, int, int]] = dataclasses.field(default_factory=list)  # with `missed`

    def has_read_last(self) -> bool:
        return bool(self.read) and self.read[-1][0] >= max(self.kept, default=0)

    def faults(self) -> Faults:
        for (before, *_), (position, missed, _) in zip(self.read, self.read[1:]):
            if position != before + 1 + missed:
                yield f"{position} came after {before}, with {missed} told as missed"
        yield from (f"the event at {position} has changed" for position, _, data in self.read
                    if self.kept.get(position, data) != data)


@dataclasses.dataclass
class Group:
    """A consumer group. After a redelivery, it may be told of a gap again."""
    may_drop: bool
    kept: set[Mark] = dataclasses.field(default_factory=set)
    seen: set[Mark] = dataclasses.field(default_factory=set)
    missed: list[int] = dataclasses.field(default_factory=list)  # of each event that came

    def faults(self) -> Faults:
        unseen, told = len(self.kept - self.seen), sum(self.missed)
        if not self.may_drop and (unseen or told):
            yield f"{unseen} unread events were dropped, and {told} told as missed"
        elif unseen > told:
            yield f"{unseen} events never came, but only {told} were reported"


@dataclasses.dataclass
class Declared:
    """A topic that was live. `kept` has the acknowledged events from after its declaration."""
    is_declared: bool = False
    kept: set[Mark] = dataclasses.field(default_factory=set)
    stored: set[Mark] = dataclasses.field(default_factory=set)
    unstored: int = 0  # NATS messages for which the gateway knew no stream

    def faults(self) -> Faults:
        if count := len(self.kept - self.stored) + self.unstored:
            yield f"{count} events after the declaration were not stored"


@dataclasses.dataclass
class Listings:
    """Of so many fixed keys, and of one that is always in at least one of its places."""
    fixed: int
    found: list[tuple[int, int]] = dataclasses.field(default_factory=list)  # of those two kinds

    def faults(self) -> Faults:
        yield from (f"a listing shows a state that never existed: {fixed} and {moving} keys"
                    for fixed, moving in self.found if fixed != self.fixed or moving == 0)


@dataclasses.dataclass
class Live:
    """Events may be lost. Each follower is a writer, too."""
    heard: dict[str, list[Mark]]

    def have_all_heard(self, since: int) -> bool:
        return all(len({writer for writer, number in marks if number > since}) == len(self.heard)
                   for marks in self.heard.values())

    def faults(self) -> Faults:
        for follower, marks in self.heard.items():
            yield from (f"{follower} heard {mark} twice" for mark in repeated(marks))
            yield from disorder(marks)


@dataclasses.dataclass
class Calls:
    served: list[Mark] = dataclasses.field(default_factory=list)
    answered: set[Mark] = dataclasses.field(default_factory=set)
    without_receiver: set[Mark] = dataclasses.field(default_factory=set)

    def faults(self) -> Faults:
        yield from (f"{mark} was served twice" for mark in repeated(self.served))
        yield from (f"{mark} had no receiver, and was served"
                    for mark in self.without_receiver.intersection(self.served))


@dataclasses.dataclass
class Leaders:
    terms: list[int] = dataclasses.field(default_factory=list)
    # Puts that succeeded: the term, and the highest one that had put before this began.
    puts: list[tuple[int, int]] = dataclasses.field(default_factory=list)

    def faults(self) -> Faults:
        yield from (f"term {term} was held twice" for term in repeated(self.terms))
        yield from (f"term {term} wrote after term {later}" for term, later in self.puts
                    if term < later)


def repeated(things: typing.Iterable[typing.Hashable]) -> list[typing.Hashable]:
    return [thing for thing, count in collections.Counter(things).items() if count > 1]


def disorder(marks: typing.Iterable[Mark]) -> Faults:
    latest: dict[str, int] = {}
    for writer, number in marks:
        if number < latest.get(writer, 0):
            yield f"{(writer, number)} came after its writer's {latest[writer]}"
        latest[writer] = number
