#!/usr/bin/env python3
"""Shell loops and short programs that write and end. They leave nothing behind that the cluster has
little of, and an operator sees who does.

RINGROAD_SHORT_WRITERS says how many programs write, a few at a time: first as threads that each
attach, then as processes.
"""
from __future__ import annotations

import os
import signal
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", folder) for folder in ("", "session", "deploy")]
import harness
from harness import wait
from session import Session

MANY = harness.sized(30, long=100)
WRITERS = int(os.environ.get("RINGROAD_SHORT_WRITERS", "1100"))  # more than there can be sessions
PROCESSES = int(os.environ.get("RINGROAD_SHORT_WRITERS", MANY))
WATCHERS = 30
# Each node's control process has one, and a shell may still end.
SESSIONS_AT_REST = 8


def run_short(session: Session, count: int, *how: str) -> None:
    session.scene.offer_python_client()
    program = session.scene.run(sys.executable, os.path.join(HERE, "short.py"), 2, count, *how,
                                seconds=200 + count / 10)
    assert program.out == [f"{count} of {count}"], program.tail()


def sessions(session: Session) -> list[dict[str, object]]:
    told = session.result("session.list", "registry", "session", "list", "--node", "1")
    return list(told["sessions"])


def test_short_programs_leave_no_sessions(scene: harness.Scene) -> None:
    with Session(scene) as session:
        for count, how in ((WRITERS, "threads"), (PROCESSES, "processes")):
            begun = time.monotonic()
            run_short(session, count, how)
            print(f"# {count} writers as {how}, {count / (time.monotonic() - begun):.0f} a second")
        # An orderly end needs no patience.
        wait(lambda: len(sessions(session)) <= SESSIONS_AT_REST, 5, "closed sessions")
        run_short(session, MANY, "killed")
        wait(lambda: len(sessions(session)) <= SESSIONS_AT_REST, 20, "the node to close them")


def test_shell_loops_write_and_watch_all_they_say(scene: harness.Scene) -> None:
    with Session(scene) as session:
        loop = ("seq \"$2\" | xargs -P6 -I{} \"$1\" registry put loop/{} \"value {}\" --node 1 "
                ">/dev/null")
        program = scene.run("sh", "-c", loop, "sh", scene.program(harness.programs.CLI), MANY)
        assert program.code == 0 and not program.err, program.tail()
        keys = session.json("registry", "range", "loop/", "--node", "3")["keys"]
        assert {item["key"]: item["value"] for item in keys} == {
            f"loop/{number}": f"value {number}" for number in range(1, MANY + 1)}
        wait(lambda: len(sessions(session)) <= SESSIONS_AT_REST, 5, "closed sessions")
        # Each waits for news. They leave the operator room, and all hear of the same change.
        revision = session.json("registry", "put", "flag", "down", "--node", 1)["revision"]
        watchers = [scene.start("watch", scene.program(harness.programs.CLI), "registry", "watch",
                                "flag", "--from", revision, "-c", 2, "--node", 1)
                    for _ in range(WATCHERS)]
        for watcher in watchers:
            watcher.wait_for("down")
        session.cli("raft", "status", "--node", 1)
        session.cli("registry", "put", "flag", "up", "--node", 1)
        for watcher in watchers:
            assert watcher.finish() == 0 and watcher.out[-1].endswith("up"), watcher.tail()


def test_sessions_are_listed_with_who_has_them(scene: harness.Scene) -> None:
    with Session(scene) as session:
        session.scene.offer_python_client()
        holder = scene.start("hold", sys.executable, os.path.join(HERE, "program.py"), "hold",
                             "lock", 60)
        wait(lambda: session.cli("registry", "get", "lock", code=None).code == 0, 60, "the key")
        rows = session.result("session.list", "registry", "session", "list", "--node", "2")
        assert {row["node_id"] for row in rows["sessions"] if row["program"] == "program.py"} == {2}
        holder.kill(signal.SIGINT)
        holder.finish()
        assert session.cli("registry", "get", "lock", code=None).code == 3


def test_leases_are_listed_with_who_left_them(scene: harness.Scene) -> None:
    with Session(scene) as session:
        run_short(session, 3, "leases")
        session.cli("registry", "lease", "grant", "600", "--node", "1")
        rows = session.result("lease.list", "registry", "lease", "list", "--node", "2")["leases"]
        forgotten = [row for row in rows if row["program"] == "short.py"]
        assert [row["node_id"] for row in forgotten] == [2, 2, 2], rows
        assert all(row["left_seconds"] > 80_000 and row["keys"] == 0 for row in forgotten), rows
        assert [row["program"] for row in rows if row["node_id"] == 1] == ["ringroad"], rows
        shown = session.cli("registry", "lease", "list", "--node", "2")
        assert "short.py" in shown.out[0] and "node 2" in shown.out[0], shown.tail()
        elsewhere = session.cli("registry", "lease", "list", "--node", "3")
        assert elsewhere.out[-1].endswith("lease list --node 2"), elsewhere.tail()
        for row in rows:
            session.cli("registry", "lease", "revoke", row["lease"])


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
