#!/usr/bin/env python3
"""A team on several nodes: workers share jobs, followers read the progress, and all can chat.

usage: team.py NODE NAME work                  does jobs, and answers calls
       team.py NODE NAME dispatch              makes jobs of input lines, and tells the progress
       team.py NODE NAME follow [SECONDS]      prints the progress, with a pause after each line
       team.py NODE NAME ask WHOM              calls an agent
       team.py NODE NAME tell WHOM WORD...     writes to an agent, which may be away
       team.py NODE NAME listen                prints what others have written
"""
import collections
import hashlib
import sys
import time

import ringroad


def digest(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def work(me: ringroad.Agent) -> None:
    count = 0

    @me.serve("digests", window=32)
    def do(job: ringroad.Request) -> bytes:
        nonlocal count
        count += 1
        return digest(job.data)

    @me.serve()
    def answer(call: ringroad.Request) -> str:
        return f"{call.sender}, I have done {count} jobs"

    print("working", flush=True)
    me.wait()


def dispatch(me: ringroad.Agent) -> None:
    me.declare("queue", "digests", attempts=10, patience=5)
    progress = me.topic("team.progress", keep="10 MiB, 1 h")
    workers: collections.Counter[str] = collections.Counter()
    repeats = 0
    with me.lead("dispatcher") as term:  # a second dispatcher waits here
        for done in me.map("digests", sys.stdin, deadline=600, window=256):
            if done.result != digest(done.data):
                sys.exit(f"job {done.number}: {done.error or 'a wrong result'}")
            workers[done.worker] += 1
            repeats += done.attempts > 1
            if workers.total() % 500 == 0:
                progress.publish(f"{workers.total()} done", timeout=60)
        term.put("team/done", str(workers.total()), timeout=60)
    progress.publish("all done", timeout=60)
    for name, share in sorted(workers.items()):
        print(f"{name} did {share}")
    print(f"{workers.total()} jobs done, {repeats} of them given out again")


def follow(me: ringroad.Agent, pause: str = "0") -> None:
    # The cluster keeps the position under this name, so the next run goes on from there.
    with me.follow("team.>", since="beginning", name=me.name) as events:
        for event in events:
            missed = f" (missed {event.missed})" if event.missed else ""
            print(f"{event.position}: {event.data.decode()}{missed}", flush=True)
            if event.data == b"all done":
                break
            time.sleep(float(pause))


def ask(me: ringroad.Agent, whom: str) -> None:
    print(me.call(whom, "how are you?", timeout=3).decode())


def tell(me: ringroad.Agent, whom: str, *words: str) -> None:
    me.send(whom, " ".join(words))


def listen(me: ringroad.Agent) -> None:
    with me.inbox() as letters:
        for letter in letters:
            print(f"{letter.sender}: {letter.data.decode()}", flush=True)
            if letter.data == b"bye":
                break


ROLES = {role.__name__: role for role in (work, dispatch, follow, ask, tell, listen)}
if len(sys.argv) < 4 or not sys.argv[1].isdecimal() or sys.argv[3] not in ROLES:
    sys.exit(__doc__)
# A leader's lease has to outlast a restart of its node. A worker's is short, so that its jobs are
# soon given out again.
LEASE = 30 if sys.argv[3] == "dispatch" else 3
try:
    with ringroad.Agent(sys.argv[2], int(sys.argv[1]), lease=LEASE, timeout=60) as agent:
        ROLES[sys.argv[3]](agent, *sys.argv[4:])  # type: ignore[operator]
except ringroad.RingroadError as error:
    sys.exit(f"{type(error).__name__}: {error}")
except KeyboardInterrupt:
    sys.exit(130)
