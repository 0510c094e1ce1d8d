"""A program that lives through all faults of its node. It offers a service, holds a lock by a
lease, counts up a key, and watches the counts of all residents: each comes once and in order.

usage: resident.py NODE

It ends at SIGTERM, with 0 if all of that held.
"""

import contextlib
import signal
import sys
import threading

import ringroad
from ringroad import services
from thread_failures import end_at_failures

LEASE_SECONDS = 120  # no fault lasts so long
NODE = int(sys.argv[1])
LOCK, COUNT = f"lock/{NODE}", f"count/{NODE}"
seen: dict[bytes, int] = {}


def watch(registry: ringroad.Registry) -> None:
    """A node that takes over a snapshot may lack the events before it."""
    while True:
        try:
            found = registry.items("count/")
            seen.update({item.key: int(item.value) for item in found})
        except ringroad.RegistryError:
            threading.Event().wait(0.1)
            continue
        with contextlib.suppress(ringroad.HistoryLost):
            for event in registry.watch("count/", prefix=True, revision=found.revision + 1):
                assert int(event.item.value) == seen.get(event.item.key, 0) + 1, (event, seen)
                seen[event.item.key] = int(event.item.value)


def count(registry: ringroad.Registry) -> int:
    """A swap that got no answer is repeated. So it fails only if the first one was done."""
    number, is_repeated = 0, False
    while is_repeated or not signal.sigtimedwait([signal.SIGTERM], 0.25):
        try:
            is_done = registry.swap(COUNT, str(number + 1),
                                    expected=str(number) if number else None)
            assert is_done or is_repeated, f"{COUNT} is not {number}"
            number, is_repeated = number + 1, False
        except ringroad.RegistryError:
            is_repeated = True
            threading.Event().wait(0.1)
    return number


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    end_at_failures()
    services.start(NODE)
    with ringroad.Registry(NODE) as registry, services.registered("resident", str(NODE)):
        with registry.lease(LEASE_SECONDS, hold=True, timeout=30) as lease:
            registry.put(LOCK, "held", lease=lease, timeout=30)
            threading.Thread(target=watch, args=(ringroad.Registry(NODE),), daemon=True).start()
            print("ready", flush=True)
            number = count(registry)
            assert registry.get(LOCK, timeout=30), "the lock was lost"
    assert seen.get(COUNT.encode(), 0) >= number - 1, f"the watch has {seen}, not {number}"
    print("counted to", number, flush=True)


main()
