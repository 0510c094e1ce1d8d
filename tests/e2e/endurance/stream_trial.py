"""A topic that lives through a whole soak. Before each round's faults its files are damaged and its
settings changed. After them, every node must read each acknowledged event, unless the limit has
dropped it or all its copies were destroyed. Then the cluster must name the loss."""

import collections
import re

import stream_damage
from durability_test import cut_logs
from fault_cluster import PATIENCE
from harness import wait
from python_scene import use_client
import ringroad

TOPIC = "trial"
LONG = 4 * PATIENCE
EVENTS_A_ROUND, EVENT_BYTES = 400, 2000
HEAD_BYTES_MAX = 100  # that an event counts beside its data


def event(number):
    return f"on trial {number} ".encode().ljust(EVENT_BYTES, b".")


class StreamTrial:
    def __init__(self, cluster, chance):
        self.cluster, self.scene, self.chance = cluster, cluster.scene, chance
        use_client(self.scene)
        self.counts = collections.Counter()
        self.first, self.last = 1, 0  # of the events that the limit has to keep
        self.limit, self.copies = 8 << 20, len(cluster.ids)
        self.destroyed, self.lost = set(), set()
        with self.agent(1) as me:
            me.declare("topic", TOPIC, keep=f"{self.limit} B", timeout=LONG)
            self.publish(me)

    def agent(self, node):
        return ringroad.Agent(None, socket=self.cluster.sockets([node])[0], timeout=LONG)

    def publish(self, me):
        numbers = range(self.last + 1, self.last + 1 + EVENTS_A_ROUND)
        assert me.publish(TOPIC, *map(event, numbers), timeout=LONG) == numbers[0]
        self.last = numbers[-1]
        fitting = (self.limit * 15 // 16 - 4096) // (EVENT_BYTES + HEAD_BYTES_MAX)
        self.first = max(self.first, self.last + 1 - fitting)

    def needed(self):
        return set(range(self.first, self.last + 1)) - self.destroyed

    def await_keepers(self):
        """Returns them when each has all events on its disk, and the other nodes have none."""
        def keepers():
            held = {node: {int(number) for _, data in stream_damage.files_of(self.scene, node)
                           for number in re.findall(rb"on trial (\d+) ", data)}
                    for node in self.cluster.ids}
            whole = [node for node in held if held[node] >= self.needed()]
            for node in (node for node in held if held[node] and node not in whole):
                # A peer's batch for a gap may have covered damage behind it. The scrub is slow.
                self.read(node)
            return len(whole) == sum(map(bool, held.values())) == self.copies and whole

        return wait(keepers, LONG, f"{self.copies} whole copies of the topic on trial")

    def disturb(self):
        keepers = self.await_keepers()
        self.chance.shuffle(keepers)
        numbers = self.chance.sample(sorted(self.needed()), len(keepers) + 3)
        nearly, wholly, cut_at = numbers[len(keepers):]
        flips = [*zip(keepers, numbers), *((node, nearly) for node in keepers[1:])]
        if self.chance.random() < 0.3:
            with self.agent(keepers[0]) as me:
                cut_logs(self.cluster.cluster, me)  # they would repair it
            flips += [(node, wholly) for node in keepers]
            self.destroyed.add(wholly)
        for node, number in flips:
            stream_damage.flip(self.scene, node, event(number))
        stream_damage.cut(self.scene, keepers[-1], event(cut_at))
        self.counts.update(flipped_bits=len(flips), cut_files=1)
        with self.agent(self.chance.choice(self.cluster.ids)) as me:
            if self.chance.random() < 0.5:
                self.copies = self.chance.choice((3, 5))
                me.declare("topic", TOPIC, copies=self.copies, timeout=LONG)
            else:
                self.limit = self.chance.choice((1, 3, 8, 8)) << 20
                me.declare("topic", TOPIC, keep=f"{self.limit} B", timeout=LONG)
            self.publish(me)

    def read(self, node):
        """Returns the positions that it has missed."""
        missed, position = set(), 0
        with self.agent(node) as me, me.follow(TOPIC, since=1, timeout=LONG) as events:
            while position < self.last:
                one = events.next(LONG)
                assert one, f"node {node} reads nothing behind event {position}"
                assert (one.data, one.missed) == (event(one.position), one.position - position - 1)
                missed.update(range(max(position + 1, self.first), position := one.position))
        expected = {number for number in self.destroyed if number >= self.first}
        assert missed == expected, f"node {node} lacks {sorted(missed)}, not {sorted(expected)}"
        self.counts.update(events_read_again=self.last + 1 - self.first - len(missed))
        return missed

    def check(self):
        ask = self.cluster.cluster.ask
        missed = set().union(*map(self.read, self.cluster.ids))
        for node in self.cluster.ids if missed - self.lost else ():
            wait(lambda: "streams have lost" in ask(node, "cluster", "status", code=None).text(),
                 PATIENCE, f"node {node} to name the loss")
        self.lost |= missed
        for row in ask(1, "cluster", "accept-losses", "-j").json()["losses"]:
            self.counts.update(losses_named=row["lost_entries"])
            assert row["stream"] == f"topic {TOPIC}", row
        assert len(self.lost) <= self.counts["losses_named"] <= len(self.destroyed)
