#!/usr/bin/env python3
"""A control process on a host that changes under it: its address goes, or its logs grow or hang."""
import contextlib
import os
import pathlib
import shutil
import sys

from session import CLI, harness
from local_cluster import programs, sockets


def control_config(scene: harness.Scene, **control: object) -> str:
    return scene.config(1, [1], control={"socket": scene.path("node-1-control.sock"), **control},
                        metrics={"listen": ""})


def test_doctor_finds_a_stopped_node_whose_address_is_gone(scene: harness.Scene) -> None:
    folder = pathlib.Path(scene.path("deployment"))
    folder.mkdir()
    (folder / "deployment").write_text("cluster=ringroad\ncommand=ringroad-deploy\nfabric=none\n")
    # Set aside for documentation (RFC 5737): no host has it.
    shutil.move(scene.config(3, [3], local_node={"node_id": 3, "bind_address": "203.0.113.7"},
                             ports=[{"kind": "udp"}], host=None), folder / "node-3.json")
    doctor = scene.run(scene.program(CLI), "doctor", "--json")
    found = [one for one in doctor.json()["findings"] if "not have 203.0.113.7" in one["text"]]
    assert doctor.code == 5 and len(found) == 1, doctor.tail()
    assert found[0]["mend"].startswith("ringroad deploy restart --address "), found


def test_a_rotated_audit_log_verifies_by_its_one_name(scene: harness.Scene) -> None:
    path = scene.path("audit.log")
    scene.control(control_config(scene, audit={"file": path, "rotate_mb": 1}))
    for _ in range(10_000):
        with contextlib.suppress(KeyError):  # without a dataplane it fails, which is logged too
            sockets.ask_control(scene.path("node-1-control.sock"), "link.reset", peer_id=2)
        if os.path.exists(f"{path}.1"):
            break
    assert 1 << 20 <= os.path.getsize(f"{path}.1") < (1 << 20) + 1_000
    verified = scene.run(scene.program(CLI), "audit", "verify", path, "--json")
    assert verified.code == 0 and verified.json()["logs"][0]["first_line"] == 1, verified.tail()


def test_control_answers_while_its_standard_error_hangs(scene: harness.Scene) -> None:
    pipe = scene.path("stderr")
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDWR | os.O_NONBLOCK), "rb", buffering=0) as held:
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(held.fileno(), b"\n" * 4096)
        control = scene.start("control", "sh", "-c", 'exec "$@" 2>"$0"', pipe,
                              *programs.node(scene.build, programs.CONTROL, control_config(scene)))
        harness.wait(lambda: scene.run(scene.program(CLI), "node", "show", "--json").out, 30,
                     "an answer", control)
        harness.wait(lambda: b'msg="ready"' in (held.read(1 << 20) or b""), 30, "the queued lines")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
