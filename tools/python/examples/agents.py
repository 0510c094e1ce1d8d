#!/usr/bin/env python3
"""The main verbs of an agent: jobs, a call, a topic, a leader and presence.

usage: RINGROAD_NODE=1 agents.py
"""
import hashlib

import ringroad

payloads = [b"one", b"two", b"three"]

with ringroad.Agent("alice") as me, ringroad.Agent("bob") as bob:
    @bob.serve()                                 # the calls to his own name
    def answer(call: ringroad.Request) -> str:
        return f"fine, {call.sender}"

    @me.serve("jobs", workers=4)                 # to return acknowledges, to raise gives it back
    def work(job: ringroad.Request) -> str:
        return hashlib.sha256(job.data).hexdigest()[:8]  # job.attempt > 1: perhaps done before

    print(me.call("bob", b"how are you?", timeout=3))
    for done in sorted(me.map("jobs", payloads, deadline=60, window=64)):
        print(done.data, done.result or done.error, done.attempts)

    news = me.topic("news", keep="1 GiB")
    news.publish(b"it works")
    for event in news.follow(since="beginning"):
        print(event.position, event.data, event.missed)
        break                                    # or it waits for more

    with me.lead("dispatcher") as term:
        term.put("dispatcher", me.name)          # only while it leads
        print("lost" if term.lost else "leading")

    for change in me.presence("jobs"):           # first who is there, then who comes and goes
        print(change.name, "is there" if change.is_there else "has gone")
        break
