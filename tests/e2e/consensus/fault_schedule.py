"""Which faults befall a cluster, in which order and for how long: a function of a seed alone.

All kinds come before one comes again. Nodes are given as draws from 0 to 1, which a run turns into
nodes: who leads then is nothing that a seed could know."""

import random
import typing
from collections import namedtuple

# after: seconds of peace before it; hold: seconds until it is healed.
Fault = namedtuple("Fault", "kind draw other_draw after hold")

HOLD_SECONDS = (0.5, 4.0)
AFTER_SECONDS = (0.5, 2.0)


def endless(seed: int, kinds: typing.Sequence[str]) -> typing.Iterator[Fault]:
    draws = random.Random(seed)
    while True:
        for kind in draws.sample(kinds, len(kinds)):
            yield Fault(kind, draws.random(), draws.random(), draws.uniform(*AFTER_SECONDS),
                        draws.uniform(*HOLD_SECONDS))


def schedule(seed, seconds, kinds):
    """Faults for so many seconds, a fault's length being its peace and its hold. Where there is
    not time for all kinds, all are shortened to fit."""
    faults, length = [], 0.0
    for fault in endless(seed, kinds):
        if length >= seconds and len(faults) >= len(kinds):
            break
        faults.append(fault)
        length += fault.after + fault.hold
    shorter = min(1.0, seconds / length)
    return [
        fault._replace(after=fault.after * shorter, hold=fault.hold * shorter) for fault in faults
    ]
