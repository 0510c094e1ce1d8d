"""Leaves the state that cluster level 4 added, or checks it: delays, retries, idempotency keys,
dead letters with ids, and a consumer group.

  job_client.py write|resume NODE BATCH

The recordings hold what `write` does, so add new data under new names.
"""
import queue
import sys

import ringroad
from agent_client import TIMEOUT, await_stream, expect

FAR = 10**9  # seconds, the maximum; a recording must not become due on any clock
STATES = {"delayed": ("delayed", 0, ""), "retried": ("delayed", 1, "busy"),
          "rejected": ("dead", 1, "refused")}


def submit_once(me, batch):
    """A repeated key returns the first job's id."""
    return {name: me.submit(f"{batch}.timed", name, delay=FAR * (name == "delayed"), key=name,
                            key_window=FAR, timeout=TIMEOUT) for name in STATES}


def states(me, batch, ids):
    return {name: me.inspect(f"{batch}.timed", job, TIMEOUT)[1:4] for name, job in ids.items()}


def write(me, batch):
    @me.serve(f"{batch}.timed", timeout=TIMEOUT)
    def work(job):
        raise ringroad.Retry("busy", after=FAR) if job.data == b"retried" else ringroad.Reject(
            "refused")

    ids = submit_once(me, batch)
    while states(me, batch, ids) != STATES:
        me.wait(0.02)

    orders, seen = me.topic(f"{batch}.orders", keep="1 MiB", timeout=TIMEOUT), queue.Queue()
    for event in ("first", "postponed", "third"):
        orders.publish(event, key=event, key_window=FAR, timeout=TIMEOUT)

    @me.consume(orders.name, "billing", since="beginning", timeout=TIMEOUT)
    def bill(event):
        seen.put(event.data)
        if event.data == b"postponed":
            raise ringroad.Retry("busy", after=FAR)

    expect([seen.get(timeout=TIMEOUT) for _ in range(3)], [b"first", b"postponed", b"third"])


def resume(me, batch):
    jobs, seen, ids = f"{batch}.timed", queue.Queue(), submit_once(me, batch)
    expect(states(me, batch, ids), STATES)
    for name in ("delayed", "retried"):
        info = me.inspect(jobs, ids[name], TIMEOUT)
        expect((info.sender, info.due_in > FAR / 10), (f"{batch}.write", True))
        assert me.cancel(jobs, ids[name], TIMEOUT)
    expect(me.resubmit(jobs, timeout=TIMEOUT), 1)
    me.serve(jobs, timeout=TIMEOUT)(lambda job: seen.put((job.data, job.attempt)))
    expect(seen.get(timeout=TIMEOUT), (b"rejected", 1))
    await_stream(me, "queue", jobs, waiting=0)

    orders = me.topic(f"{batch}.orders")
    expect([orders.publish(one, key=one, timeout=TIMEOUT) for one in ("third", "new")], [3, 4])
    info = me.streams("topic", TIMEOUT)[orders.name]
    expect((info.slowest, info.waiting), ("billing", 3))  # it stands at the postponed event
    me.consume(orders.name, "billing", timeout=TIMEOUT)(lambda event: seen.put(event.data))
    expect(seen.get(timeout=TIMEOUT), b"new")


if __name__ == "__main__":
    verb, node, name = sys.argv[1:]
    with ringroad.Agent(f"{name}.{verb}", int(node), lease=TIMEOUT, timeout=TIMEOUT) as agent:
        {"write": write, "resume": resume}[verb](agent, name)
