#!/usr/bin/env python3
"""For inheritance_test.py.

usage: inheriting.py signals COMMAND...   runs it with all signals blocked, and SIGCHLD ignored
       inheriting.py library              uses node 1 without standard streams, amid signals
"""
import errno
import os
import signal
import sys
import time


def signals(*command: str) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    os.execvp(command[0], command)


def is_closed(stream: int) -> bool:
    """For all that the program can tell."""
    try:
        os.write(stream, b"printed") if stream else os.read(stream, 1)
    except OSError as error:
        return error.errno == errno.EBADF
    return False


def library() -> None:
    import ringroad
    from ringroad import balancing, services
    from ringroad.library import load
    load()
    sys.stdout = sys.stderr = open(os.dup(1), "w", buffering=1, encoding="utf-8")
    os.closerange(0, 3)
    signal.signal(signal.SIGALRM, lambda *_: None)  # without SA_RESTART
    signal.setitimer(signal.ITIMER_REAL, 0.0005, 0.0005)
    with ringroad.Node(1) as node, ringroad.Registry(1) as registry, \
            ringroad.Agent("odd", node=1) as agent:
        services.start(1)
        balancing.start(1)
        assert all(is_closed(stream) for stream in range(3))
        # As a program does that becomes a daemon.
        null = os.open(os.devnull, os.O_RDWR)
        for stream in range(3):
            os.dup2(null, stream)
        with services.registered("odd", "one") as message_type:
            node.bind(message_type)
            for number in range(20):
                registry.put("number", str(number))
                agent.publish("log", b"more")
                node.send(1, message_type, b"hello", timeout=60)
                assert node.receive(60) is not None
            begun = time.monotonic()
            assert node.receive(0.05) is None and time.monotonic() - begun >= 0.05
            deadline = time.monotonic() + 60
            while not can_choose() and time.monotonic() < deadline:
                time.sleep(0.01)
            if (child := os.fork()) == 0:
                os._exit(0 if can_choose() else 1)
            assert os.waitpid(child, 0)[1] == 0 and can_choose()
    signal.setitimer(signal.ITIMER_REAL, 0)
    print("done")


def can_choose() -> bool:
    import ringroad
    from ringroad import balancing
    try:
        with balancing.instance("odd") as instance:
            return instance.node == 1
    except ringroad.RingroadError:
        return False


if __name__ == "__main__":
    if sys.argv[1] == "signals":
        signals(*sys.argv[2:])
    library()
