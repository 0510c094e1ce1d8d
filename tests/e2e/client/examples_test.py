#!/usr/bin/env python3
"""The programs that dataplane/client/README.md shows: each is compiled with the command that stands
there, and does between two nodes what the page says."""

import base64
import contextlib
import os
import re
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import programs, sockets  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position

PAGE = os.path.join(harness.TREE, "dataplane", "client", "README.md")


def compile_examples(scene: harness.Scene, wanted: str = "") -> None:
    """All of them, or the one that is wanted."""
    with open(PAGE, encoding="utf-8") as file:
        page = file.read()
    sources = re.findall(r"^```c\n/\* (\w+)\.c \*/\n(.*?)^```$", page, re.M | re.S)
    assert [name for name, _ in sources] == ["hello", "length", "jobs", "spread", "sign",
                                             "services"]
    command = re.search(r"^cc hello\.c .*$", page, re.M)
    assert command, "the page does not say how to compile"
    build = os.path.abspath(scene.build)
    scene.environment.update(PKG_CONFIG_PATH=os.path.join(build, "meson-uninstalled"),
                             LD_LIBRARY_PATH=os.path.join(build, "dataplane/client"))  # fmt: skip
    for name, source in sources:
        if wanted not in ("", name):
            continue
        with open(scene.path(f"{name}.c"), "w", encoding="utf-8") as file:
            file.write(source)
        words = command[0].replace("hello", name).replace("cc ", "cc -Wall -Wextra -Werror ", 1)
        made = subprocess.run(["sh", "-c", words], cwd=scene.directory, env=scene.environment,
                              capture_output=True, text=True, check=False)  # fmt: skip
        assert made.returncode == 0 and not made.stderr, made.stderr


def start_nodes(scene: harness.Scene, certificates: str = "") -> list[str]:
    """Their links are encrypted when there are certificates. Returns the configurations."""
    configs = []
    for node, role in ((1, "master"), (2, "slave")):
        port = {"kind": "memif", "role": role, "socket": scene.path("pair.sock")}
        tls = {"directory": f"{certificates}/node-{node}"} if certificates else {"enabled": False}
        configs.append(scene.config(node, [3 - node], ports=[port], security={"tls": tls}))
        scene.dataplane(configs[-1])
    return configs


def run_until_connected(scene: harness.Scene, *words: str) -> Program:
    """Again while the link between the nodes is not up."""
    runs: list[Program] = []

    def has_sent() -> bool:
        runs.append(scene.run(*words))
        return not any("DIST_NET_NOT_CONNECTED" in line for line in runs[-1].err)

    harness.wait(has_sent, 20, "the link to be up")
    return runs[-1]


def test_the_examples_do_what_the_page_says(scene: harness.Scene) -> None:
    compile_examples(scene)
    start_nodes(scene)
    receiver = scene.start("receiver", scene.path("hello"), "2")
    receiver.wait_for("waiting")
    sender = run_until_connected(scene, scene.path("hello"), "1", "2")
    assert (sender.code, sender.out) == (0, ["DIST_NET_DELIVERED"]), sender.tail()
    assert receiver.finish() == 0, receiver.tail()
    assert receiver.out[-1] == "node 1 says: hello", receiver.tail()

    nobody = scene.run(scene.path("hello"), "1", "2")
    assert (nobody.code, nobody.out) == (1, ["DIST_NET_NO_RECEIVER"]), nobody.tail()

    def is_told() -> bool:  # on a busy machine the deadline may come first
        unanswered = scene.run(scene.path("length"), "1", "2", "word")
        assert unanswered.code == 1, unanswered.tail()
        return unanswered.err == ["no reply: DIST_NET_NO_RECEIVER"]

    harness.wait(is_told, 20, "a request to nobody to end with its outcome")

    server = scene.start("server", scene.path("length"), "2")
    server.wait_for("serving")
    # Two programs of one node ask at once: each gets its own reply.
    words = ["four", "eleven char"] * 5
    asking = [scene.start(word, scene.path("length"), "1", "2", word) for word in words]
    for word, program in zip(words, asking):
        assert program.finish() == 0, program.tail()
        assert program.out == [str(len(word))], program.tail()
    server.kill(signal.SIGTERM)
    server.finish()


def test_requests_are_spread_over_the_nodes_of_a_service(scene: harness.Scene) -> None:
    compile_examples(scene)
    scene.controls(start_nodes(scene))

    def are_usable() -> bool:
        shown = scene.run(scene.program(programs.CLI), "lb", "show", "-j", "--node", "1")
        return shown.code == 0 and [node["used"] for node in shown.json()["nodes"]] == [True, True]

    harness.wait(are_usable, 30, "both nodes to be healthy")  # receivers wait 10 s only
    receivers = [scene.start(f"receiver {node}", scene.path("hello"), str(node)) for node in (1, 2)]
    for receiver in receivers:
        receiver.wait_for("waiting")
    reached = set[str]()

    def has_reached_both() -> bool:
        reached.update(scene.run(scene.path("spread"), "1", "1").out)
        return {"node 1", "node 2"} <= reached

    harness.wait(has_reached_both, 20, "both nodes to be chosen")
    for receiver in receivers:
        assert receiver.finish() == 0, receiver.tail()
        assert receiver.out[-1] == "node 1 says: hello", receiver.tail()


def test_a_signature_tells_which_node_made_it(scene: harness.Scene) -> None:
    compile_examples(scene)
    made = scene.run(*programs.make_certificates(scene.build, scene.path("tls"), 2, "ringroad"))
    assert made.code == 0, made.tail()
    configs = start_nodes(scene, scene.path("tls"))
    unsigned = scene.run(scene.path("sign"), "1", "2")
    assert unsigned.code == 1 and "DIST_NET_UNAVAILABLE" in unsigned.err[0], unsigned.tail()
    scene.controls(configs)
    signed = scene.run(scene.path("sign"), "1", "2")
    assert signed.code == 0, signed.tail()
    assert signed.out == ["node 1 signed: 10 boxes", "90 boxes: DIST_NET_BAD_SIGNATURE"]

    def is_signed(size: int) -> bool:
        data = base64.b64encode(bytes(size)).decode()
        answer = sockets.ask_control(scene.path("node-1-control.sock"), "signature.make", 10,
                                     data=data)  # fmt: skip
        return bool(answer["signature"])

    assert is_signed(65_536)
    with contextlib.suppress(KeyError):  # the answer is an error
        assert not is_signed(65_537), "more than the interface allows"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
