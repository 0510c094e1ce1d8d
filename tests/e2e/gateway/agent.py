"""The agent of cluster_test.py: it does with clients of NATS what agents do with each other."""

import itertools

import ringroad

with ringroad.Agent("alice") as me, me.follow("up.>") as events:
    @me.serve("shout")
    def shout(request: ringroad.Request) -> bytes:
        if not request.data:
            raise ringroad.Failed("nothing to shout")
        return request.data.upper()

    print("ready")
    print("event", next(iter(events)).data)
    me.topic("down.news").publish("from alice")
    print("called", me.call("clock", "time?", timeout=60))
    print("jobs", sorted(done.result or b"" for done in me.map("clock", ["a", "b"], deadline=60)))
    log = me.topic("log")
    log.publish("second")
    print("log", [event.data for event in itertools.islice(log.follow(since="beginning"), 2)])
    print("chores", [done.attempts for done in me.map("chores", ["sweep"], deadline=60)])
    me.wait()
