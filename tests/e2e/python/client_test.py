#!/usr/bin/env python3
"""The Python client between two nodes: its examples, and what they do not show."""
from __future__ import annotations

import asyncio
import os
import pickle
import re
import signal
import struct
import sys
import textwrap
import threading
import time
import typing
import unittest.mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness
from local_cluster.program import Program
from python_scene import CLIENT, ends_with, example, refuses, use_client

TYPE = 77


def start_nodes(scene: harness.Scene, **changes: typing.Any) -> list[str]:
    """Two plain nodes that agree. Returns their configurations."""
    use_client(scene)
    scene.fabric(2)
    configs = [scene.config(node, (1, 2), **scene.make_log(node, (1, 2)), **changes)
               for node in (1, 2)]
    scene.dataplanes(configs)
    scene.ready(configs)
    return configs


def test_examples_exchange_messages(scene: harness.Scene) -> None:
    start_nodes(scene)
    receiver = example(scene, "hello", 2)
    receiver.wait_for("waiting")
    ends_with(example(scene, "hello", 1, 2), "DELIVERED")
    ends_with(receiver, "node 1 says: hello")
    ends_with(example(scene, "hello", 1, 2), "NO_RECEIVER")

    ends_with(example(scene, "length", 1, 2, "nobody"), code=1)
    server = example(scene, "length", 2)
    server.wait_for("serving")
    asking = [example(scene, "length", 1, 2, word, "four") for word in ("eleven char", "one")]
    ends_with(asking[0], "11", "4")
    ends_with(asking[1], "3", "4")
    server.kill(signal.SIGINT)
    server.finish()

    reader = example(scene, "news", 2, 2)
    reader.wait_for("reading")
    example(scene, "news", 1, 0, "first", "second").finish()
    ends_with(reader, "node 1: first", "node 1: second")


def test_examples_share_a_registry(scene: harness.Scene) -> None:
    start_nodes(scene)
    watcher = example(scene, "members", 2, "watch")
    watcher.wait_for("watching")
    ends_with(example(scene, "members", 1, "ann", 1), "members/ann")
    watcher.wait_for("DELETED members/ann")
    assert watcher.out == ["watching", "PUT members/ann", "DELETED members/ann"], watcher.tail()
    check_list_and_watch(scene.path("node-1.sock"))


def check_list_and_watch(socket: str) -> None:
    import ringroad
    with ringroad.Registry(socket=socket) as registry:
        assert registry.get("k") is None
        before = registry.revision
        # The last key of the first page is as long as a key may be.
        keys = [f"k{number:02}" + "x" * (1021 * (number == 63)) for number in range(70)]
        for key in keys:
            registry.put(key, "here")
        found = registry.items("k")
        assert [item.key.decode() for item in found] == keys
        assert found.revision == before + len(keys), (found.revision, before)
        registry.delete(keys[-1])
        # DIST_REGISTRY_LOG_FULL, as from a node that has restarted on a busy machine.
        library, refusals = ringroad.library.load(), [-3]
        watch = library.dist_registry_watch
        with unittest.mock.patch.object(library, "dist_registry_watch", lambda *arguments: (
                refusals.pop() if refusals else watch(*arguments))):
            event = next(registry.watch("k", prefix=True, revision=found.revision + 1))
        assert not refusals
        assert event == ("DELETED", (keys[-1].encode(), b"here", found.revision,
                                     found.revision + 1, 1, 0)), event
        try:
            next(registry.watch("k", revision=1_000_000))
            raise AssertionError("a watch from a revision that is not there yet")
        except ringroad.HistoryLost as error:
            assert f"the registry is at {found.revision + 1}," in str(error), error


HELD_BACK = """
import ringroad, sys
from ringroad import balancing, services
balancing.start(1)
services.start(1)
for _ in range(10):
    try:
        with balancing.chosen(among=[2]):
            raise ringroad.WouldBlock("no room")
    except ringroad.WouldBlock:
        pass
print(balancing.choose(among=[2]))
for module in (balancing, services):
    try:
        module.start(2)
    except ringroad.RingroadError as error:
        print(error, file=sys.stderr)
"""


def test_work_goes_to_a_healthy_node(scene: harness.Scene) -> None:
    configs = start_nodes(scene, control={"group": ""})
    scene.controls(configs)
    scene.ready(configs)
    for node in (1, 2):
        example(scene, "length", node).wait_for("serving")
    runs: list[Program] = []

    def has_worked() -> bool:
        runs.append(example(scene, "work", 1, "word"))
        return runs[-1].finish() == 0

    harness.wait(has_worked, 30, "the nodes to know each other's health")
    assert runs[-1].out[0] in [f"node {node}: word has 4" for node in (1, 2)], runs[-1].tail()

    # Without room to send, a node is none the worse.
    def has_chosen() -> bool:
        runs.append(scene.run(sys.executable, "-c", HELD_BACK))
        return "none of the nodes asked for is healthy" not in runs[-1].text()

    harness.wait(has_chosen, 30, "node 2 to be healthy")
    held_back = runs[-1]
    assert (held_back.code, held_back.out) == (0, ["2"]), held_back.tail()
    assert all("ALREADY_STARTED" in line for line in held_back.err), held_back.tail()
    assert len(held_back.err) == 2, held_back.tail()


def test_structs_have_the_fields_of_the_headers(_: harness.Scene) -> None:
    from ringroad import library
    for header, name, layout in (
            ("dist_net", "dist_net_outgoing_t", library.Outgoing),
            ("dist_registry", "dist_registry_item_t", library.RegistryItem),
            ("dist_agent", "dist_agent_message_t", library.AgentMessage),
            ("dist_agent", "dist_agent_keep_t", library.AgentKeep),
            ("dist_agent", "dist_agent_post_t", library.AgentPost),
            ("dist_agent", "dist_agent_written_t", library.AgentWritten),
            ("dist_agent", "dist_agent_follow_t", library.AgentFollow),
            ("dist_agent", "dist_agent_stream_info_t", library.AgentStreamInfo),
            ("load_balancer", "load_balancer_request_t", library.BalancerRequest),
            ("load_balancer", "load_balancer_instance_t", library.BalancerInstance),
            ("service_discovery", "service_discovery_query_t", library.ServiceQuery),
            ("service_discovery", "service_discovery_service_t", library.FoundService)):
        path = os.path.join(harness.TREE, "dataplane", "client", f"{header}.h")
        with open(path, encoding="utf-8") as file:
            text = re.sub(r"/\*.*?\*/", "", file.read(), flags=re.DOTALL)
        body = text.partition(f"}} {name};")[0].rpartition("typedef struct {")[2]
        fields = re.findall(r"(\w+)(?:\[\w+\])?[;,]", body)
        assert fields == [field[0] for field in layout._fields_], (name, fields)


def test_a_library_of_another_release_is_refused(scene: harness.Scene) -> None:
    """Its file names another release, or it lacks a function."""
    scene.offer_python_client()
    for change in ("RELEASE = '99.0.0'", "FUNCTIONS['dist_net_of_the_future'] = (None,)"):
        done = scene.run(sys.executable, "-c",
                         f"import ringroad; ringroad.library.{change}; ringroad.Node(1)")
        assert done.code == 1 and re.search(
            "Unsupported: this Python package is of release .*; fix: ", done.err[-1]), done.tail()


def test_pip_installs_what_is_committed(scene: harness.Scene) -> None:
    if not os.path.exists(f"{harness.TREE}/.git"):
        raise harness.Skip("the sources are no git repository")
    python = scene.path("env/bin/python")
    for command in (("/usr/bin/python3", "-m", "venv", "--system-site-packages", "--without-pip",
                     scene.path("env")),
                    (python, "-m", "pip", "install", "--no-build-isolation",
                     f"git+file://{harness.TREE}#subdirectory=tools/python")):
        made = scene.run(*command)
        assert made.code == 0, made.tail()
    found = scene.run(python, "-I", "-c", "import ringroad; print(*ringroad.__path__)")
    assert found.code == 0 and found.out[0].startswith(scene.path("env")), found.tail()
    with os.scandir(os.path.join(CLIENT, "ringroad")) as files:
        missing = {file.name for file in files if file.is_file()} - set(os.listdir(found.out[0]))
    assert not missing, missing


def open_pair(scene: harness.Scene) -> tuple[typing.Any, typing.Any]:
    """A program on each node; the second one is bound to TYPE."""
    import ringroad
    start_nodes(scene)
    pair = [ringroad.Node(socket=scene.path(f"node-{node}.sock"), name="test") for node in (1, 2)]
    pair[1].bind(TYPE)
    harness.wait(lambda: pair[0].peers == {2: True}, 20, "the link to be up")
    return pair[0], pair[1]


def test_payloads_live_as_long_as_their_views(scene: harness.Scene) -> None:
    first, second = open_pair(scene)
    data = bytearray(b"0123456789")
    for payload in (b"bytes", data, memoryview(data)[2:5], memoryview(b"read-only")[1:],
                    memoryview(data)[::3], b""):
        first.send(2, TYPE, payload)
        message = second.receive(60)
        assert (message.sender, message.type, message.priority) == (1, TYPE, 4), message
        assert bytes(message.payload) == bytes(payload), payload
        assert message.payload.readonly
    # More than a program may hold at once, so each has to be given back.
    for number in range(5000):
        first.send(2, TYPE, b"%d" % number, timeout=60)
        assert bytes(second.receive(60).payload) == b"%d" % number
    with first.claim(100) as claim:
        claim.data[:3] = b"put"
        first.commit(claim, 2, TYPE, size=3)
    kept = second.receive(60).payload[1:]
    with first.claim(100):
        pass  # given back unsent
    second.close()
    second.close()
    assert bytes(kept) == b"ut"
    try:
        second.receive(0)
        raise AssertionError("a closed node receives")
    except ValueError as error:
        assert "closed" in str(error)


# Programs that end with messages in use, in orders that Python chooses.
ENDINGS = {
    "interrupted in its loop": """
        for message in node:
            print("got", bytes(message.payload).decode(), flush=True)""",
    "with a cycle of all it has": """
        class Program:
            def __init__(self):
                self.node, self.message, self.itself = node, node.receive(60), self
            def __del__(self):
                print("got", bytes(self.message.payload).decode(), flush=True)
        program = Program()
        del program, node
        gc.collect()
        again = ringroad.Node(socket=sys.argv[1], name="ending")  # the name is free
        again.bind(78)""",
    "with a message that a finalizer has saved": """
        class Program:
            def __init__(self):
                self.node, self.message, self.itself = node, node.receive(60), self
            def __del__(self):
                saved.append(self.message)
        saved = []
        Program()
        del node
        gc.collect()
        gc.collect()
        print("got", bytes(saved[0].payload).decode(), flush=True)""",
    "with ctrl-C at the start of a collection": """
        cycle = [node, node.receive(60)]
        cycle.append(cycle)
        print("got", bytes(cycle[1].payload).decode(), flush=True)
        gc.callbacks.clear()  # KeyboardInterrupt ends them before their first line
        del node, cycle
        gc.collect()""",
    "with a message that outlives its node": """
        message = node.receive(60)
        node.close()
        del node
        sys.kept = message.payload
        print("got", bytes(message.payload).decode(), flush=True)""",
    "with a thread that receives": """
        has_read = threading.Event()
        def read():
            for message in node:
                print("got", bytes(message.payload).decode(), flush=True)
                has_read.set()
        threading.Thread(target=read, daemon=True).start()
        has_read.wait()""",
}


def test_programs_end_without_a_crash(scene: harness.Scene) -> None:
    sender, _ = open_pair(scene)
    for number, (name, text) in enumerate(ENDINGS.items()):
        begin = ("import gc, ringroad, sys, threading\n"
                 f"node = ringroad.Node(socket=sys.argv[1], name='ending')\nnode.bind({TYPE + 1})\n"
                 "print('bound', flush=True)\n")
        program = scene.start(name, sys.executable, "-c", begin + textwrap.dedent(text),
                              scene.path("node-2.sock"))
        program.wait_for("bound")
        sender.send(2, TYPE + 1, b"%d" % number, timeout=60)
        program.wait_for(f"got {number}")
        is_interrupted = "interrupted" in name
        if is_interrupted:
            program.kill(signal.SIGINT)
        code = program.finish()
        assert code == (-signal.SIGINT if is_interrupted else 0), (name, code, program.tail())


def test_a_restart_of_the_dataplane_is_told_and_survived(scene: harness.Scene) -> None:
    import ringroad
    configs = start_nodes(scene)
    node = ringroad.Node(socket=scene.path("node-2.sock"), name="test")
    node.bind(TYPE)
    node.send(2, TYPE, b"before", timeout=60)
    kept = node.receive(60)
    tokens = range(ringroad.arrivals.OUTCOMES_MAX + 1000)  # so some stay in the library
    for token in tokens:
        node.send(2, TYPE + 1, b"", token=token, timeout=60)
    dataplane = [one for one in scene.processes if one.name == "dataplane"][1]
    dataplane.kill()
    dataplane.finish()
    refuses(lambda: next(iter(node)), ringroad.Disconnected, "")
    refuses(lambda: node.reconnect(0), ringroad.RingroadError, "UNAVAILABLE")
    scene.dataplane(configs[1])
    node.reconnect()
    node.reconnect()  # as another thread would
    told = sorted(one.token for one in node.outcomes())
    assert told == list(tokens), f"{len(told)} outcomes for {len(tokens)} messages"
    node.send(2, TYPE, b"after", timeout=60)
    assert bytes(node.receive(60).payload) == b"after"
    assert bytes(kept.payload) == b"before"


def test_requests_and_messages_are_told_apart(scene: harness.Scene) -> None:
    import ringroad
    first, second = open_pair(scene)
    missing = refuses(lambda: first.request(2, TYPE + 1, b"?", 600), ringroad.Undelivered, "node 2")
    assert missing.reason == "NO_RECEIVER" and isinstance(missing, ringroad.TimedOut)
    # To a type of messages.
    harness.wait(lambda: "requests=True" in str(refuses(
        lambda: first.request(2, TYPE, b"?", 1), ringroad.TimedOut, "")), 60, "a delivery in time")
    refuses(lambda: second.reply(second.receive(60), b"!"), ValueError, "requests=True")
    first.send(2, TYPE, b"last", timeout=60)
    while bytes(second.receive(60).payload) != b"last":
        pass  # the other tries
    # To a type of requests.
    second.bind(TYPE + 1, requests=True)
    for payload in (b"hello world", b"hi", b"", pickle.dumps(["a", "list", 3]), b"a PRice list",
                    "\u00fcber Nacht".encode(), struct.pack("<dI", 0.1, 2), bytes(16)):
        first.send(2, TYPE + 1, payload, token=5)
        message = second.receive(60)
        assert bytes(message.payload) == payload, message
        refuses(lambda one=message: second.reply(one, b"!"), ValueError, "is no request")
        assert [one.token for one in first.outcomes(60)] == [5], "those of requests are not told"
    # As programs in C ask.
    for reply_type, reply_types in ((TYPE + 2, None), (9000, None), (1 << 24, [1 << 24])):
        second.unbind(TYPE + 1)
        second.bind(TYPE + 1, requests=True, reply_types=reply_types)
        first.bind(reply_type)
        first.send(2, TYPE + 1, struct.pack("<II", reply_type, 7) + b"word", timeout=60)
        request = second.receive(60)
        second.reply(request, bytes(request.payload).upper())
        assert bytes(first.receive(60).payload) == struct.pack("<I", 7) + b"WORD"


def test_numbers_that_are_none_are_refused(scene: harness.Scene) -> None:
    first, _ = open_pair(scene)
    for kind in (-1, 0xffffffff, 1 << 32 | TYPE):
        refuses(lambda wrong=kind: first.bind(wrong), ValueError, str(kind))
    refuses(lambda: first.send(1 << 32 | 2, TYPE, b""), ValueError, "32 bits")
    accepted = first.broadcast(TYPE, b"all")
    assert accepted == 1 and accepted.nodes == (2,), accepted


def test_a_broadcast_waits_for_a_reader_that_is_behind(scene: harness.Scene) -> None:
    first, second = open_pair(scene)
    payload, sent = bytes(60_000), 0
    while first.broadcast(TYPE, payload):
        sent += 1

    def read_all() -> None:
        for _ in range(sent + 1_000):
            assert len(second.receive(60).payload) == len(payload)

    reader = threading.Thread(target=read_all)
    reader.start()
    assert [first.broadcast(TYPE, payload, timeout=60) for _ in range(1_000)] == [1] * 1_000
    reader.join()


def test_errors_tell_peer_queue_and_reason(scene: harness.Scene) -> None:
    import ringroad
    first, _ = open_pair(scene)  # nobody reads
    try:
        while True:
            first.send(2, TYPE, bytes(10_000), priority=5)
    except ringroad.WouldBlock as error:
        assert error.reason != "NONE" and "DIST_NET_WOULD_BLOCK" in str(error), error
        assert (error.peer, error.queue) in ((2, 5), (0, 0)), (error.peer, error.queue)
    for call, text in ((lambda: first.send(9, TYPE, b""), "NO_SUCH_NODE"),
                       (lambda: first.send(2, TYPE, b"", priority=0), "BAD_PRIORITY"),
                       (lambda: ringroad.Node(socket="/nowhere"), "UNAVAILABLE"),
                       (lambda: first.request(2, TYPE, b"?", 0.1), "")):
        refuses(call, ringroad.RingroadError, text)


def test_threads_and_tasks_wait_beside_each_other(scene: harness.Scene) -> None:
    first, second = open_pair(scene)
    second.bind(TYPE + 1, requests=True)

    def serve() -> None:
        for _ in range(40):
            request = second.receive(60)
            second.reply(request, bytes(request.payload) * 2)

    def ask(word: bytes) -> None:
        for _ in range(5):
            answers.append((word, bytes(first.request(2, TYPE + 1, word, 60).payload)))

    answers: list[tuple[bytes, bytes]] = []
    threads = [threading.Thread(target=serve, daemon=True)] + [
        threading.Thread(target=ask, args=(b"%d" % number,), daemon=True) for number in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads[1:]:
        thread.join(120)
    assert len(answers) == 20 and all(told == word * 2 for word, told in answers), answers

    async def ask_all() -> list[typing.Any]:
        begun = time.monotonic()
        assert await first.areceive(0.05) is None and time.monotonic() - begun < 30
        return await asyncio.gather(*(first.arequest(2, TYPE + 1, b"%d" % number, 60)
                                      for number in range(20)))

    told = [bytes(reply.payload) for reply in asyncio.run(ask_all())]
    assert told == [b"%d" % number * 2 for number in range(20)], told


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
