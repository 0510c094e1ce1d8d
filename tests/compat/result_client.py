"""Leaves the state that cluster level 7 added, or checks it: results by id, a queue's settings,
postponed jobs, and dead letters that are handled one by one.

  result_client.py write|resume NODE BATCH

The recordings hold what `write` does, so add new data under new names.
"""
import queue
import sys

import ringroad
from agent_client import TIMEOUT, expect
from job_client import FAR

SETTINGS = {"attempts": 3, "rate": 500, "backoff": 2, "backoff_max": 8, "results": FAR}
LARGE = b"large" * 30_000  # more than one message of the node
# By job: the state, result, error and attempts.
RESULTS = {"small": ("done", b"SMALL", None, 1), "large": ("done", LARGE, None, 1),
           "dead": ("dead", None, "refused", 1), "deleted": ("dead", None, "refused", 1)}
MAPPED = ("one", "two")


def submit_once(me, jobs, name, **options):
    """A repeated key returns the first job's id."""
    return me.submit(jobs, name, key=name, key_window=FAR, timeout=TIMEOUT, **options)


def check_results(me, jobs):
    expect({name: me.result(jobs, submit_once(me, jobs, name), TIMEOUT)[:4] for name in RESULTS},
           RESULTS)
    ended = me.map(jobs, MAPPED, keys=MAPPED, key_window=FAR, deadline=TIMEOUT)
    expect(sorted(done.result for done in ended), [b"ONE", b"TWO"])


def write(me, batch):
    jobs = f"{batch}.results"
    me.declare("queue", jobs, **SETTINGS, timeout=TIMEOUT)

    @me.serve(jobs, timeout=TIMEOUT)
    def work(job):
        if job.data == b"postponed":
            raise ringroad.Postpone("later", after=FAR)
        if job.data in (b"dead", b"deleted"):
            raise ringroad.Reject("refused")
        return LARGE if job.data == b"large" else job.data.upper()

    check_results(me, jobs)
    assert me.delete_dead_letter(jobs, submit_once(me, jobs, "deleted"), TIMEOUT)
    cancelled = me.submit(jobs, "cancelled", delay=FAR, timeout=TIMEOUT)
    assert me.cancel(jobs, cancelled, TIMEOUT)
    me.keys.put(f"{batch}.cancelled", str(int(cancelled)), timeout=TIMEOUT)
    postponed = submit_once(me, jobs, "postponed")
    while me.inspect(jobs, postponed, TIMEOUT).state != "delayed":
        me.wait(0.02)
    me.pause(jobs, TIMEOUT)
    submit_once(me, jobs, "paused")


def resume(me, batch):
    jobs, seen = f"{batch}.results", queue.Queue()
    info = me.streams("queue", TIMEOUT)[jobs]
    expect({name: getattr(info, name) for name in SETTINGS}, SETTINGS)
    expect((info.paused, info.waiting, info.delayed), (True, 2, 1))
    check_results(me, jobs)  # no worker runs, so these results are the stored ones
    cancelled = int(me.keys.get(f"{batch}.cancelled", timeout=TIMEOUT).value)
    expect(me.result(jobs, cancelled, TIMEOUT).state, "cancelled")

    postponed, paused, dead = (submit_once(me, jobs, one)
                               for one in ("postponed", "paused", "dead"))
    expect([job[:4] for job in me.jobs(jobs, timeout=TIMEOUT)],
           [(postponed, "delayed", 0, "later"), (paused, "waiting", 0, "")])
    expect([job[:4] for job in me.jobs(jobs, dead=True, timeout=TIMEOUT)],
           [(dead, "dead", 1, "refused")])

    me.serve(jobs, timeout=TIMEOUT)(lambda job: seen.put((job.data, job.attempt)) or "resumed")
    me.resume(jobs, TIMEOUT)
    expect(me.result(jobs, paused, TIMEOUT).result, b"resumed")
    expect(me.resubmit(jobs, dead, timeout=TIMEOUT), 1)
    expect([seen.get(timeout=TIMEOUT) for _ in range(2)], [(b"paused", 1), (b"dead", 1)])
    assert me.cancel(jobs, postponed, TIMEOUT)


if __name__ == "__main__":
    verb, node, name = sys.argv[1:]
    with ringroad.Agent(f"{name}.results-{verb}", int(node), lease=TIMEOUT,
                        timeout=TIMEOUT) as agent:
        {"write": write, "resume": resume}[verb](agent, name)
