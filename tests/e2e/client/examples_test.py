#!/usr/bin/env python3
"""The programs that tools/manual/c.md shows: each is compiled with the command that stands
there, and does between two nodes what the page says. Both processes of a node accept each
configuration that tools/manual/configuration.md shows."""

import base64
import contextlib
import os
import re
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import cmake_project  # noqa: E402
import harness  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import programs, sockets  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position

PAGE = os.path.join(harness.TREE, "tools", "manual", "c.md")
CONFIGURATIONS = os.path.join(harness.TREE, "tools", "manual", "configuration.md")


def compile_examples(scene: harness.Scene, wanted: str = "") -> None:
    """All of them, or the one that is wanted."""
    with open(PAGE, encoding="utf-8") as file:
        page = file.read()
    sources = re.findall(r"^```c\n/\* (\w+)\.c \*/\n(.*?)^```$", page, re.M | re.S)
    assert [name for name, _ in sources] == ["hello", "pipe", "length", "ticket", "jobs",
                                             "journal", "spread", "services", "sign"]
    command = re.search(r"^cc hello\.c .*$", page, re.M)
    assert command, "the page does not say how to compile"
    build = os.path.abspath(scene.build)
    scene.environment.update(PKG_CONFIG_PATH=os.path.join(build, "lib/pkgconfig"),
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

    unanswered = scene.run(scene.path("length"), "1", "2", "word")
    assert (unanswered.code, unanswered.err) == (1, ["no reply: DIST_NET_NO_RECEIVER"])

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


def test_input_arrives_whole_though_its_receiver_pauses(scene: harness.Scene) -> None:
    compile_examples(scene, "pipe")
    start_nodes(scene)
    pipe = scene.path("pipe")
    nobody = run_until_connected(scene, "sh", "-c", f"echo word | {pipe} 1 2")
    assert (nobody.code, nobody.err) == (1, ["DIST_NET_NO_RECEIVER"]), nobody.tail()

    receiver = scene.start("receiver", pipe, "2")
    receiver.wait_for("waiting")
    lines = [f"{number:01000}" for number in range(16_000)]  # more than both arenas hold
    with open(scene.path("input"), "w", encoding="utf-8") as file:
        file.writelines(line + "\n" for line in lines)
    receiver.child.send_signal(signal.SIGSTOP)
    try:
        sender = scene.start("sender", "sh", "-c", f"exec {pipe} 1 2 < {scene.path('input')}")
        with contextlib.suppress(harness.TimedOut):  # time to fill all queues
            harness.until(lambda: not sender.alive(), 1, "the sender to end")
        assert sender.alive(), sender.tail()
    finally:
        receiver.child.send_signal(signal.SIGCONT)
    assert sender.finish() == 0, sender.tail()
    receiver.wait_until(lambda: len(receiver.out) == len(lines), "all lines")
    assert receiver.out == lines


def start_consensus(scene: harness.Scene) -> None:
    """Two voters. Returns when they have a leader."""
    for node, role in ((1, "master"), (2, "slave")):
        port = {"kind": "memif", "role": role, "socket": scene.path("pair.sock")}
        scene.dataplane(scene.config(node, [1, 2], ports=[port], **scene.make_log(node, [1, 2])))
    put = (scene.program(programs.CLI), "registry", "put", "ready", "yes", "--node")
    harness.wait(lambda: all(scene.run(*put, node).code == 0 for node in (1, 2)), 20, "a leader")


def test_no_ticket_is_drawn_twice(scene: harness.Scene) -> None:
    compile_examples(scene, "ticket")
    start_consensus(scene)
    drawing = [scene.start("ticket", scene.path("ticket"), node) for node in (1, 2) * 4]
    for program in drawing:
        assert program.finish() == 0, program.tail()
    assert sorted(int(program.out[0]) for program in drawing) == list(range(1, 9))


def test_a_reader_sees_earlier_and_later_entries_in_order(scene: harness.Scene) -> None:
    compile_examples(scene, "journal")
    start_consensus(scene)
    assert scene.run(scene.path("journal"), 1, "started").out == ["1"]
    reader = scene.start("reader", scene.path("journal"), 2)
    reader.wait_for("started")
    assert scene.run(scene.path("journal"), 2, "ended").out == ["2"]
    reader.wait_for("ended")
    assert reader.out == ["1 started", "2 ended"], reader.tail()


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


def test_each_configuration_of_the_manual_is_accepted(scene: harness.Scene) -> None:
    with open(CONFIGURATIONS, encoding="utf-8") as file:
        shown = re.findall(r"^```json\n(.*?)^```$", file.read(), re.M | re.S)
    assert shown, "the page shows no configuration"
    for text in shown:
        with open(scene.path("shown.json"), "w", encoding="utf-8") as file:
            file.write(text)
        for program in (programs.DATAPLANE, programs.CONTROL):
            run = scene.run(scene.program(program), "--check", "--config", scene.path("shown.json"))
            assert (run.code, run.err) == (0, []), text + run.tail()


def test_the_cpp_headers_work_with_an_embedded_node(scene: harness.Scene) -> None:
    with open(os.path.join(HERE, "headers.cc"), encoding="utf-8") as file:
        built = cmake_project.build(scene.path("project"), {"headers": file.read()}, scene.build,
                                    "target_link_libraries(headers ringroad::embedded)\n")
    config = scene.config(1, [], ports=[{"kind": "null"}], **scene.make_log(1, [1]))
    run = scene.run(built["headers"], config, seconds=200)
    assert run.code == 0, run.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
