"""Programs with default settings: consumer groups that come and go, listings next to a writer, a
NATS client with a stream, and live topics that become durable.

usage: defaults_load.py ROUND LOAD PORT,... NODE...

At SIGTERM they stop writing, and wait until all that is stored has come. Then it prints its counts,
and ends with 0 if all promises of agent_record.py held. The ports are those of gateways.
"""
import contextlib
import itertools
import json
import os
import random
import signal
import sys
import threading
import time
import typing

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "gateway"))
import agent_record
import ringroad
from agent_load import MAY_FAIL, PATIENCE, mark_of, repeat, text_of
from gateway_scene import EXPLICIT, Wire
from thread_failures import end_at_failures

FIXED_KEYS = 200  # several pages
NATS_SECONDS = 5
numbers = itertools.count(1)
ends = threading.Event()


def until_done(action):
    """Repeats what a fault has interrupted."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return action()
        except (ringroad.RegistryError, *MAY_FAIL):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


class GroupLoad:
    """A topic that is full within seconds, and a group whose only member is often away."""

    def __init__(self, me, topic, when_full=None):
        self.topic, self.record = topic, agent_record.Group(may_drop=when_full == "drop")
        me.declare("topic", topic, keep="16 KiB", when_full=when_full, timeout=PATIENCE)
        self.join(me, PATIENCE).close()

    def join(self, me, timeout):
        member = me.consume(self.topic, "group", timeout=timeout)
        member(self.take)
        return member

    def take(self, event):
        self.record.missed.append(event.missed)
        self.record.seen.add(mark_of(event.data))

    def publish(self, me, count=20):
        marks = [(me.name, next(numbers)) for _ in range(count)]
        me.publish(self.topic, *map(text_of, marks), timeout=3)
        self.record.kept.update(marks)
        return marks

    def visit(self, me):
        with contextlib.closing(self.join(me, 3)):
            ends.wait(random.uniform(0, 2))
        ends.wait(random.uniform(0, 3))

    def finish(self, me):
        """A gap is reported with the next event, so one more follows when the group has all."""
        deadline = time.monotonic() + PATIENCE
        with contextlib.closing(self.join(me, PATIENCE)):
            for _ in range(2):
                until_done(lambda: self.publish(me, 1))
                while me.streams("topic", PATIENCE)[self.topic].waiting:
                    if time.monotonic() > deadline:
                        return [f"the group of {self.topic} does not catch up"]
                    time.sleep(0.1)
        until_done(lambda: me.remove("topic", self.topic))
        return [f"{self.topic}: {fault}" for fault in self.record.faults()]


class ListingLoad:
    """One key moves between the first page and the last. Its next place is written first."""

    def __init__(self, me, prefix):
        self.prefix, self.moves = prefix, 0
        self.record = agent_record.Listings(FIXED_KEYS)
        for i in range(FIXED_KEYS):
            me.keys.put(f"{prefix}m{i}", "", timeout=PATIENCE)
        me.keys.put(self.place(0), "moves", timeout=PATIENCE)

    def place(self, move):
        return f"{self.prefix}{'az'[move % 2]}{move}"

    def move(self, me):
        for _ in range(10):
            until_done(lambda: me.keys.put(self.place(self.moves + 1), "moves"))
            until_done(lambda: me.keys.delete(self.place(self.moves)))
            self.moves += 1

    def read(self, me):
        with contextlib.suppress(ringroad.RegistryError):
            values = [item.value for item in me.keys.items(self.prefix)]
            self.record.found.append((values.count(b""), values.count(b"moves")))


class NatsClient:
    """After any error, it takes another gateway."""

    def __init__(self, ports):
        self.ports, self.wire = ports, None

    def create(self, name, **config):
        self.insist(lambda wire: wire.api(f"STREAM.CREATE.{name}", name=name, **config)["config"])

    def delete(self, name):
        self.insist(lambda wire: wire.api(f"STREAM.DELETE.{name}"))

    def attempt(self, action):
        """Whether it has succeeded. A refusal or a hang-up shows as one of the errors below."""
        try:
            if self.wire is None:
                self.wire = Wire(random.choice(self.ports))
                self.wire.socket.settimeout(NATS_SECONDS)
                assert self.wire.greet() == b""
            action(self.wire)
            return True
        except (OSError, AssertionError, KeyError, json.JSONDecodeError):
            if self.wire is not None:
                self.wire.socket.close()
            self.wire = None
            return False

    def insist(self, action):
        deadline = time.monotonic() + PATIENCE
        while not self.attempt(action):
            assert time.monotonic() < deadline, "no gateway does what its client asks for"
            time.sleep(0.1)


class NatsLoad(NatsClient):
    """A stream and a pull consumer."""

    def __init__(self, name, ports):
        super().__init__(ports)
        self.name, self.record = name, agent_record.Queue()
        self.create(name)
        self.insist(lambda wire: wire.api(f"CONSUMER.CREATE.{name}.c", stream_name=name,
                                          config=EXPLICIT | {"ack_wait": 3 * 10**9})["config"])

    def publish(self, wire):
        self.record.tried.add(mark := ("client", next(numbers)))
        if wire.store(self.name, text_of(mark))["seq"] > 0:
            self.record.kept.add(mark)

    def work(self, wire):
        for message in wire.fetch(f"{self.name}.c", 10):
            if message.reply:
                self.record.given.append((mark := mark_of(message.data), message.delivery[1]))
                self.record.done.add(mark)
                wire.publish(message.reply)

    def step(self, _):
        self.attempt(random.choice((self.publish, self.publish, self.work)))

    def finish(self):
        deadline = time.monotonic() + PATIENCE
        self.insist(self.publish)
        while not self.record.kept <= self.record.done and time.monotonic() < deadline:
            self.attempt(self.work)
            time.sleep(0.1)
        self.delete(self.name)
        return [f"stream {self.name}: {fault}" for fault in self.record.faults()]


class DeclarationLoad:
    """An agent and a NATS client publish to a live topic, until another agent or client has it
    stored. Then the next topic follows."""

    def __init__(self, prefix, nats):
        self.prefix, self.nats, self.records = prefix, nats, [agent_record.Declared()]

    def publish(self, me):
        number, mark = len(self.records), (me.name, next(numbers))
        record = self.records[number - 1]
        is_declared = record.is_declared
        me.publish(f"{self.prefix}.{number}.x", text_of(mark), timeout=3)
        if is_declared:
            record.kept.add(mark)

    def store(self, _):
        number, mark = len(self.records), ("client", next(numbers))
        record = self.records[number - 1]

        def action(wire):
            wire.publish(f"{self.prefix}.{number}.x", text_of(mark), wire.inbox())
            answer = wire.next()
            record.unstored += is_declared and answer.status == "503"
            if json.loads(answer.data)["seq"] > 0:
                record.kept.add(mark)
        is_declared = record.is_declared
        self.nats.attempt(action)

    def stream_of(self, number):
        """The durable topic that stores that one."""
        return f"{self.prefix}.{number}.x" if number % 2 else f"{self.prefix}-{number}"

    def declare(self, me, nats):
        number = len(self.records)
        if ends.wait(1):
            return
        if number % 2:
            until_done(lambda: me.declare("topic", self.stream_of(number)))
        else:
            nats.create(self.stream_of(number), subjects=[f"{self.prefix}.{number}.*"])
        self.records[-1].is_declared = True
        ends.wait(2)
        self.records.append(agent_record.Declared())

    def finish(self, me):
        for number, record in enumerate(self.records[:-1], 1):
            name = self.stream_of(number)
            count = me.streams("topic", PATIENCE)[name].last
            with me.follow(name, since="beginning", timeout=PATIENCE) as events:
                record.stored = {mark_of(events.next(PATIENCE).data) for _ in range(count)}
            if number % 2:
                until_done(lambda name=name: me.remove("topic", name))
            else:
                self.nats.delete(name)
            yield from (f"{name}: {fault}" for fault in record.faults())


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    end_at_failures()
    number, load, ports, *nodes = sys.argv[1:]
    agents = [ringroad.Agent(f"defaults.{node}", int(node), timeout=PATIENCE)
              for node in random.Random(number).sample(nodes, 2)]
    writer, reader = agents
    groups = [GroupLoad(writer, f"soak.orders.{number}"),
              GroupLoad(writer, f"soak.ticks.{number}", "drop")]
    listings = ListingLoad(writer, "soak/listed/")
    gateways = [int(port) for port in ports.split(",")]
    nats, creator = NatsLoad(f"SOAK{number}", gateways), NatsClient(gateways)
    late = DeclarationLoad(f"late{number}", NatsClient(gateways))
    steps: list[tuple[typing.Callable, ringroad.Agent]] = [
        (listings.move, writer), (listings.read, reader), (nats.step, writer),
        (late.publish, writer), (late.store, writer),
        (lambda me: late.declare(me, creator), reader),
        *((one.publish, writer) for one in groups), *((one.visit, reader) for one in groups)]
    threads = [repeat(step, me, ends, float(load)) for step, me in steps]
    print("ready", file=sys.stderr, flush=True)
    signal.sigwait([signal.SIGTERM])
    ends.set()
    for thread in threads:
        thread.join(PATIENCE)
    found = [f"{one.name} does not end" for one in threads if one.is_alive()]
    listings.read(reader)
    found += [*(fault for one in groups for fault in one.finish(reader)), *nats.finish(),
              *listings.record.faults(), *late.finish(reader)]
    if found:
        print(*found[:40], sep="\n", file=sys.stderr, flush=True)
        os._exit(1)  # a thread may hang
    print(json.dumps({"events_of_groups": sum(len(one.record.seen) for one in groups),
                      "listings": len(listings.record.found),
                      "events_after_declarations": sum(len(one.kept) for one in late.records),
                      "nats_messages": len(nats.record.kept)}))
    for me in agents:
        me.close()


if __name__ == "__main__":
    main()
