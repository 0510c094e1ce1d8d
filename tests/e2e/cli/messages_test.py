#!/usr/bin/env python3
"""send and listen on real nodes. A fake control process names the sockets of the nodes."""

import json
import os
import signal
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# pylint: disable-next=wrong-import-position,import-error
from cli_scene import Cli, harness, sample, wait  # noqa: E402


def two_nodes(scene):
    """Nodes 1 and 2 and a CLI for each, once their link is up."""
    _, nodes = scene.start_nodes(2)
    clis = [Cli(scene, node=node, node_status=dict(
        sample.NODE, node_id=node, host_socket=scene.path(f"node-{node}.sock")))
            for node in (1, 2)]  # fmt: skip

    def is_up():
        process = scene.run(clis[0].program, "send", "2", "7", "--node", "1")
        return any(line.startswith("no receiver") for line in process.out)

    wait(is_up, 30, "the link to come up")
    return clis, nodes


def listen(scene, *words):
    process = scene.start("listen", scene.program("tools/ringroad/ringroad"), "listen", "--node",
                          "2", *words)  # fmt: skip
    process.wait_for("listens on node 2")
    return process


def test_messages_are_sent_printed_and_their_outcome_told(scene):
    (one, _), _ = two_nodes(scene)
    listener = listen(scene, "7", "-c", "4")
    process = one.run("send", "2", "7", "hello there", "--node", "1")
    assert process.out[0].startswith("delivered: 11 B to node 2, type 7, in "), process.tail()
    answer = one.json("send", "2", "7", "--node", "1", "caf\u00e9")
    assert answer["outcome"] == "delivered" and answer["bytes"] == 5, answer
    one.run("send", "2", "7", "ping", "--node", "1")
    one.run("send", "2", "7", "--node", "1", "--", "--help")
    assert listener.finish() == 0, listener.tail()
    assert [line.partition(" B  ")[2] for line in listener.out] == [
        "hello there", "caf\u00e9", "ping", "--help"], listener.tail()  # fmt: skip
    assert listener.out[0] == "node 1  type 7  11 B  hello there", listener.tail()


def test_standard_input_is_sent_as_it_is_and_listed_as_hex_and_json(scene):
    (one, _), _ = two_nodes(scene)
    listener = listen(scene, "-j", "-c", "1")
    shell = f"printf 'a\\0b' | {one.program} send 2 9 - --node 1"
    process = scene.run("/bin/bash", "-c", shell)
    assert process.code == 0, process.tail()
    assert listener.finish() == 0, listener.tail()
    message = json.loads(listener.out[0])
    assert (message["hex"], message["text"], message["type"]) == ("610062", "a?b", 9), message
    listener = listen(scene, "9", "--as", "hex", "-c", "1")
    process = scene.run("/bin/bash", "-c", shell)
    assert process.code == 0, process.tail()
    assert listener.finish() == 0 and listener.out == ["node 1  type 9  3 B  610062"]


def test_what_could_not_be_sent_is_said_with_what_to_do(scene):
    (one, _), nodes = two_nodes(scene)
    nobody = one.run("send", "2", "12", "x", "--node", "1", code=1)
    assert ("no program on node 2 is bound to type 12; fix: ringroad listen 12 --node 2"
            in nobody.out[0]), nobody.tail()  # fmt: skip
    unknown = one.run("send", "9", "7", "x", "--node", "1", code=3)
    said = unknown.text()
    assert "no such node is configured; the configured ones: 1, 2, 3; " in said, unknown.tail()
    assert "next: ringroad cluster members" in said and "DIST_NET" not in said, unknown.tail()
    one.run("send", "2", "7", "x", "--priority", "0", "--node", "1", code=2)
    large = scene.run("/bin/bash", "-c",
                      f"head -c 1000000 /dev/zero | {one.program} send 2 7 - --node 1")  # fmt: skip
    assert large.code == 2 and "larger than a message may be" in large.err[0], large.tail()
    assert "/limits/message_bytes_max" in large.err[0], large.tail()
    nodes[1].kill(signal.SIGTERM)
    nodes[1].finish()
    down = lambda: scene.run(one.program, "send", "2", "7", "x", "--node", "1")  # noqa: E731
    wait(lambda: down().code == 4, 20, "the link to be down")
    said = down().text()
    assert "the link to node 2 is down; next: ringroad link show 2 --node 1" in said, said
    nodes[0].kill(signal.SIGTERM)
    nodes[0].finish()
    gone = one.run("listen", "7", "--node", "1", code=4)
    assert "no dataplane listens there" in gone.err[0], gone.tail()
    assert "next: ringroad cluster status" in gone.err[0], gone.tail()


def test_a_listener_ends_in_time_or_by_ctrl_c(scene):
    (one, _), _ = two_nodes(scene)
    assert listen(scene, "7", "--for", "0.2").finish() == 6
    listener = listen(scene, "-c", "0")  # any number
    for text in ("one", "two", "three"):
        one.run("send", "2", "7", text, "--node", "1")
    wait(lambda: len(listener.out) == 3, 20, "three messages", listener)
    assert listener.alive(), listener.tail()
    listener.kill(signal.SIGINT)
    assert listener.finish() == 0, listener.tail()


def test_messages_go_on_without_a_control_process(scene):
    clis, _ = two_nodes(scene)
    for cli in clis:
        cli.fake.close()
    listener = listen(scene, "7", "-c", "1")
    clis[0].run("send", "2", "7", "still", "--node", "1")
    assert listener.finish() == 0, listener.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
