#!/usr/bin/env python3
"""Seeded random JetStream operations get the same answers from two gateways as from nats-server.

Each operation goes to either gateway. RINGROAD_SEEDS=N runs seeds 1 to N, and RINGROAD_SEED=N one.
Nothing here depends on time. What is left out is in the manual's list of differences.
"""
import os
import random
import re
import sys
import time

from gateway_scene import Gateways, connect, connect_to_nats_2_10, harness

OPERATIONS = 60
SUBJECTS = ["a.x", "a.y", "b.x", "b.y", "c"]
FILTERS = SUBJECTS + ["a.*", "*.x", "b.>"]
STATE = ["messages", "bytes", "first_seq", "last_seq", "num_subjects", "num_deleted", "deleted",
         "subjects", "consumer_count"]
# nats-server applies acknowledgements and deletions to its counts a moment after it has answered.
SETTLE_SECONDS = 5


def brief(answer, *keys):
    if "error" in answer:
        return answer["error"]["err_code"]
    return [answer.get(key) or None for key in keys]


class Run:
    def __init__(self, seed, real, gateways):
        self.draw, self.real, self.gateways = random.Random(seed), real, gateways
        self.name, self.log = f"S{seed}", [f"seed {seed}"]
        self.config, self.consumers, self.deleted, self.last = {}, {}, [], 0
        self.unacknowledged, self.latest = [], {}  # the latter has each subject's last sequence
        # nats-server finds no last message of a subject whose latest one is deleted.
        self.knows_lasts = True

    def maybe(self, chance, **settings):
        return settings if self.draw.random() < chance else {}

    def subject(self, choices):
        return f"{self.name}.{self.draw.choice(choices)}"

    def sequence(self):
        return self.draw.randint(max(1, self.last - 8), self.last + 1)

    def compare(self, what, ask, may_lag=False):
        """A gateway is asked only once."""
        ours, theirs = ask(self.draw.choice(self.gateways)), ask(self.real)
        deadline = time.monotonic() + SETTLE_SECONDS
        while may_lag and ours != theirs and time.monotonic() < deadline:
            theirs = ask(self.real)
        if not may_lag or ours != theirs:
            self.log.append(f"{what} -> {ours}")
        assert ours == theirs, "\n".join(self.log + [f"but nats-server: {theirs}"])
        return ours

    def api(self, subject, keys, **request):
        return self.compare(f"{subject} {request}",
                            lambda wire: brief(wire.api(subject, **request), *keys))

    def limits(self):
        pick = self.draw.randint
        return (self.maybe(0.3, max_msgs=pick(2, 12))
                | self.maybe(0.2, max_bytes=pick(300, 900))
                | self.maybe(0.4, max_msgs_per_subject=pick(1, 3)))

    def create(self):
        self.config = {
            "name": self.name, "subjects": [self.name + ".>"], "allow_direct": True,
            "retention": self.draw.choice(["limits", "limits", "interest", "workqueue"]),
            **self.limits(), **self.maybe(0.7, allow_rollup_hdrs=True),
            **self.maybe(0.25, discard="new"), **self.maybe(0.1, first_seq=100),
            **self.maybe(0.1, deny_delete=True), **self.maybe(0.1, max_msg_size=200)}
        if {"discard", "max_msgs_per_subject"} <= set(self.config):
            self.config |= self.maybe(0.5, discard_new_per_subject=True)
        self.api(f"STREAM.CREATE.{self.name}", ["config"], **self.config)
        for gateway in self.gateways:  # then it knows the subjects
            gateway.api(f"STREAM.INFO.{self.name}")

    def update(self):
        limits = self.limits()
        if "max_msgs_per_subject" not in self.config:  # nats-server would not apply it
            limits.pop("max_msgs_per_subject", None)
        self.config |= limits
        self.api(f"STREAM.UPDATE.{self.name}", ["config"], **self.config)

    def may_purge_some(self):
        """Else nats-server recounts a consumer's pending messages as one for each subject."""
        return all(one.get("deliver_policy") != "last_per_subject"
                   for one in self.consumers.values())

    def may_purge_subjects(self):
        """Else nats-server's consumers skip messages that stay, or wait for purged ones."""
        return self.may_purge_some() and not self.unacknowledged and not any(
            "filter_subjects" in one for one in self.consumers.values())

    def publish(self):
        pick = self.draw.randint
        headers = {f"Nats-{name}": value for chance, name, value in (
            (0.3, "Msg-Id", pick(1, 12)), (0.08, "Expected-Last-Sequence", self.last + pick(0, 1)),
            (0.08 * self.knows_lasts, "Expected-Last-Subject-Sequence",
             self.sequence() * pick(0, 1)),
            (0.03, "Expected-Last-Msg-Id", pick(1, 12)),
            (0.06, "Rollup", "sub" if pick(0, 2) and self.may_purge_subjects() else "all"))
            if self.draw.random() < chance}
        subject, data = self.subject(SUBJECTS), self.draw.randbytes(pick(0, 20)).hex()
        if not headers and pick(0, 20) == 0:
            data *= 10
        stored = self.compare(f"publish {subject} {len(data)} {headers}", lambda wire: brief(
            wire.store(subject, data, headers), "seq", "duplicate"))
        if isinstance(stored, list) and not stored[1]:
            self.latest[subject] = stored[0]

    def get(self):
        request = self.draw.choice([
            {"seq": self.sequence()}, *[{"last_by_subj": self.subject(FILTERS)}] * self.knows_lasts,
            {"seq": self.sequence(), "next_by_subj": self.subject(FILTERS)}])

        def ask(wire):
            answer = wire.api(f"STREAM.MSG.GET.{self.name}", **request)
            return brief(answer.get("message", answer), "subject", "seq", "hdrs", "data")
        self.compare(f"get {request}", ask)

    def get_directly(self):
        if not self.knows_lasts:
            return
        subject = f"$JS.API.DIRECT.GET.{self.name}.{self.subject(SUBJECTS)}"
        self.compare(subject, lambda wire: re.sub(rb"Nats-Time-Stamp: \S+", b"",
                                                  b"".join(wire.request(subject)[2:])))

    def delete(self):
        self.api(f"STREAM.MSG.DELETE.{self.name}", ["success"], seq=self.sequence(), no_erase=True)

    def purge(self):
        bound = self.draw.choice([{}, {"seq": max(self.sequence(), 2)},
                                  {"keep": self.draw.randint(1, 4)}])
        if self.last == 0 or bound.get("seq") in self.deleted:
            return  # nats-server would show another first_seq
        if not self.may_purge_some():
            bound = {}
        self.api(f"STREAM.PURGE.{self.name}", ["purged"], **bound,
                 **self.maybe(0.6 * self.may_purge_subjects(), filter=self.subject(FILTERS)))

    def add_consumer(self):
        name = f"c{len(self.log)}"
        config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 3600 * 10**9}
        config |= self.maybe(0.3, ack_policy=self.draw.choice(["all", "none"]))
        config |= self.maybe(0.5, filter_subject=self.subject(FILTERS)) or self.maybe(
            0.3, filter_subjects=[self.subject(SUBJECTS[:2]), self.subject(SUBJECTS[2:])])
        config |= self.maybe(0.1, headers_only=True) | self.maybe(0.4, **self.draw.choice([
            {"deliver_policy": "new"},
            *({"deliver_policy": one} for one in ("last", "last_per_subject") if self.knows_lasts),
            {"deliver_policy": "by_start_sequence", "opt_start_seq": self.sequence()}]))
        faults = [config["ack_policy"] != "explicit", "deliver_policy" in config, self.consumers]
        if self.config["retention"] == "workqueue" and sum(map(bool, faults)) > 1:
            return  # either error would be right
        if self.config["retention"] == "interest" and all(faults[:2]):
            return  # nats-server would keep the messages before its start for it
        made = self.api(f"CONSUMER.CREATE.{self.name}.{name}", ["name", "num_pending"],
                        stream_name=self.name, config=config)
        if isinstance(made, list):
            self.consumers[name] = config
            if config.get("deliver_policy") == "last_per_subject":
                self.fetch(name, len(SUBJECTS))  # nats-server's would hang after a deletion

    def remove_consumer(self):
        name = self.draw.choice([*self.consumers, "absent"])
        self.api(f"CONSUMER.DELETE.{self.name}.{name}", ["success"])
        self.consumers.pop(name, None)

    def fetch(self, name=None, batch=None):
        if not self.consumers:
            return self.add_consumer()
        name = name or self.draw.choice(list(self.consumers))
        batch = batch or self.draw.randint(1, 4)

        def ask(wire):
            return [(one.subject, re.sub(r"\.\d{19}\.", ".1.", one.reply), one.headers, one.data)
                    if one.reply else one.status
                    for one in wire.fetch(f"{self.name}.{name}", batch)]
        came = [(name, one[1]) for one in self.compare(f"fetch {name} {batch}", ask)
                if isinstance(one, tuple)]
        if self.consumers[name]["ack_policy"] == "explicit":
            self.unacknowledged += came
        elif self.consumers[name]["ack_policy"] == "all" and came:
            # At once: nats-server would take a deletion for an acknowledgement of all before it.
            self.answer(came[-1][1], "+ACK")
        return None

    def acknowledge(self):
        if not self.unacknowledged:
            return
        name, reply = self.unacknowledged.pop(self.draw.randrange(len(self.unacknowledged)))
        verdict = self.draw.choice(["+ACK", "+ACK", "+ACK", "+TERM", "+WPI", "-NAK"])
        if name in self.consumers:
            self.answer(reply, verdict)
            if verdict == "+WPI":
                self.unacknowledged.append((name, reply))
            if verdict == "-NAK":  # at once, since several would come again in another order
                self.fetch(name)

    def answer(self, reply, verdict):
        self.compare(f"{verdict} {reply}", lambda wire: wire.request(reply, verdict).status)

    def check_state(self):
        def stream(wire):
            # Of a new stream, nats-server lists sequence 0 as deleted, and first_seq as 0 or 1.
            info = wire.api(f"STREAM.INFO.{self.name}", subjects_filter=">",
                            deleted_details=self.last > 0)["state"]
            return brief(info if info["last_seq"] else info | {"first_seq": 0}, *STATE)
        state = dict(zip(STATE, self.compare("state", stream, True)))
        self.last, self.deleted = state["last_seq"] or 0, state["deleted"] or []
        self.knows_lasts = all(self.latest[one] not in self.deleted
                               for one in state["subjects"] or ())
        for name in self.consumers:
            def consumer(wire, name=name):
                info = wire.api(f"CONSUMER.INFO.{self.name}.{name}")
                return [info["delivered"]["consumer_seq"], info["num_pending"],
                        info["num_ack_pending"]]
            self.compare(f"state of {name}", consumer, True)

    def run(self):
        weights = {self.publish: 40, self.fetch: 15, self.acknowledge: 15, self.get: 6,
                   self.get_directly: 3, self.delete: 5, self.purge: 3, self.update: 2,
                   self.add_consumer: 4, self.remove_consumer: 2}
        self.create()
        for operation in self.draw.choices(list(weights), list(weights.values()), k=OPERATIONS):
            operation()
            self.check_state()
        self.api(f"STREAM.DELETE.{self.name}", ["success"])


def test_random_operations_get_the_answers_of_nats_server(scene):
    real = connect_to_nats_2_10(scene)
    gateways = [connect(scene, port) for port in Gateways(scene, 2).ports.values()]
    only = os.environ.get("RINGROAD_SEED")
    for seed in [int(only)] if only else range(1, 1 + int(os.environ.get("RINGROAD_SEEDS", 4))):
        Run(seed, real, gateways).run()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
