#!/usr/bin/env python3
"""Three nodes with gateways: clients meet agents and each other, and outlive a node."""

import contextlib
import json
import os
import signal
import socket
import struct
import sys

from gateway_scene import HERE, Gateways, Message, Wire, connect, harness
from harness import Scene, wait
from npm_packages import offer_npm_packages

NO_RESPONDERS = b"NATS/1.0 503\r\n\r\n"


def await_route(sender: Wire, receiver: Wire, subject: str) -> None:
    """Until the sender's gateway has heard of the receiver's subscription."""
    def has_come() -> bool:
        sender.ask(f"PUB {subject} 0\r\n\r\n")
        receiver.ask()
        return bool(receiver.messages)
    wait(has_come, 20, f"a route for {subject}")
    sender.publish(subject, "last")
    while receiver.next().data != b"last":
        pass


def clients_meet_agents(scene: Scene, wire: Wire) -> None:
    wire.ask("SUB down.* 1\r\nSUB clock q 2\r\n")
    wire.api("STREAM.CREATE.LOG", name="LOG", subjects=["log"])
    wire.api("STREAM.CREATE.CHORES", name="CHORES", subjects=["chores"], retention="workqueue")
    wire.api("CONSUMER.CREATE.LOG.c", config={"durable_name": "c"})
    wire.api("CONSUMER.CREATE.CHORES.c", config={"durable_name": "c", "ack_policy": "explicit"})
    assert json.loads(wire.request("log", "first").data) == {"stream": "LOG", "seq": 1}
    scene.offer_python_client()
    alice = scene.start_ready("alice", ["env", "RINGROAD_NODE=3", sys.executable, "-u",
                                        f"{HERE}/agent.py"])
    wait(lambda: wire.request("shout", "hi").data == b"HI", 20, "alice's service")
    assert b"Nats-Service-Error: nothing to shout" in wire.request("shout").headers
    wire.publish("up.here", "from afar")
    events = []
    for _ in range(4):  # a call may overtake an event
        if (message := wire.next()).reply:
            wire.publish(message.reply, message.data + b"!")
        else:
            events.append(message)
    assert events == [Message("down.news", "", b"", b"from alice")], events
    assert [wire.pull("LOG.c").data for _ in range(2)] == [b"first", b"second"]
    chore = wire.pull("CHORES.c")
    assert chore.data == b"sweep"
    wire.publish(chore.reply, "+ACK")
    alice.wait_for("chores")
    assert alice.out[1:] == ["event b'from afar'", "called b'time?!'", "jobs [b'a!', b'b!']",
                             "log [b'first', b'second']", "chores [1]"], alice.tail()


def clients_meet_each_other(one: Wire, two: Wire, three: Wire) -> None:
    two.ask("SUB far.* 1\r\n")
    await_route(one, two, "far.away")
    headers = b"NATS/1.0\r\nRingroad-Reply: forged\r\n\r\n"
    large = bytes(range(256)) * 1024
    one.say(f"HPUB far.off {one.inbox()} {len(headers)} {len(headers) + len(large)}\r\n".encode()
            + headers + large + b"\r\n")
    request = two.next()
    assert (request.subject, request.headers, request.data) == ("far.off", headers, large)
    two.publish(request.reply, "answer")
    assert one.next().data == b"answer"
    assert one.request("nobody.anywhere").headers == NO_RESPONDERS
    # The gateway of the third has never seen the request that it answers.
    one.publish("far.off", "", one.inbox())
    three.publish(two.next().reply, "passed on")
    assert one.next().data == b"passed on"
    assert one.request("ringroad-gateway.2", "$JS.API.INFO\n\n").headers == NO_RESPONDERS

    for number, member in enumerate((two, three)):
        member.ask(f"SUB team.* q 7\r\nSUB probe.{number} q 8\r\n")
        await_route(one, member, f"probe.{number}")
    for number in range(200):
        one.publish("team.job", str(number))
    shares = []
    for number, member in enumerate((two, three)):
        one.publish(f"probe.{number}", "end")
        shares.append([int(data) for data in iter(lambda m=member: m.next().data, b"end")])
    assert all(shares) and sorted(shares[0] + shares[1]) == list(range(200)), shares


def a_request_does_not_overtake_a_flushed_subscription(one: Wire, two: Wire) -> None:
    two.ask("SUB tell 9\r\n")
    await_route(one, two, "tell")
    for number in range(20):
        one.ask(f"SUB told.{number} {'q' * (number % 2)} 9\r\n")
        one.publish("tell", f"told.{number}")
        two.publish(two.next().data.decode(), "heard")
        assert one.next().data == b"heard"
        one.say("UNSUB 9\r\n")


def gateways_share_a_consumer_and_a_bucket(one: Wire, two: Wire) -> None:
    one.api("STREAM.CREATE.S", name="S", subjects=["s.*"])
    one.api("CONSUMER.CREATE.S.c", config={"durable_name": "c", "ack_policy": "explicit"})
    assert two.api("CONSUMER.INFO.S.c")["num_pending"] == 0
    for number, wire in enumerate((one, two) * 3, 1):
        assert json.loads(wire.request("s.x", str(number)).data)["seq"] == number
    for number, wire in enumerate((two, one) * 3, 1):
        message = wire.pull("S.c")
        assert (message.subject, message.data) == ("s.x", str(number).encode())
        assert wire.request(message.reply, "+ACK")[2:] == (b"", b"")
    assert two.api("CONSUMER.INFO.S.c")["ack_floor"]["stream_seq"] == 6
    one.api("CONSUMER.CREATE.S.p", config={"durable_name": "p", "deliver_subject": "pushed"})
    two.ask("SUB pushed 3\r\n")
    assert b"".join(two.next().data for _ in range(6)) == b"123456"
    # The client of a pull goes. Its message is for the next one, long before `ack_wait` ends.
    one.api("CONSUMER.CREATE.S.n", config={"durable_name": "n", "deliver_policy": "new",
                                           "ack_policy": "explicit", "ack_wait": 10**12})
    two.ask("SUB _INBOX.gone 4\r\nPUB $JS.API.CONSUMER.MSG.NEXT.S.n _INBOX.gone 0\r\n\r\n")
    wait(lambda: two.api("CONSUMER.INFO.S.n")["num_waiting"] == 1, 20, "the pull")
    two.ask("UNSUB 4\r\n")
    one.api("CONSUMER.DELETE.S.p")
    one.request("s.x", "7")
    assert one.pull("S.n").reply.startswith("$JS.ACK.S.n.1.7.")
    one.api("STREAM.CREATE.KV_b", name="KV_b", subjects=["$KV.b.>"], max_msgs_per_subject=1)
    one.request("$KV.b.color", "red")
    assert two.request("$JS.API.DIRECT.GET.KV_b.$KV.b.color").data == b"red"


def test_clients_meet_agents_and_each_other(scene: Scene) -> None:
    gateways = Gateways(scene, 3)
    gateways.await_each_other()
    one, two, three = (connect(scene, port) for port in gateways.ports.values())
    clients_meet_each_other(one, two, three)
    a_request_does_not_overtake_a_flushed_subscription(one, two)
    gateways_share_a_consumer_and_a_bucket(one, two)
    clients_meet_agents(scene, connect(scene, gateways.ports[1]))


def test_clients_go_on_elsewhere_and_lose_nothing_that_was_kept(scene: Scene) -> None:
    node = offer_npm_packages(scene, f"{HERE}/failover.mjs")
    gateways = Gateways(scene, 3)

    def survive(name: str, *victims: harness.Program, by: int = signal.SIGKILL) -> None:
        gateways.await_each_other()
        client = scene.start_ready(name, [node, scene.path("failover.mjs"),
                                          f"127.0.0.1:{gateways.ports[1]}", name], "under way")
        for victim in victims:
            victim.kill(by)
        assert client.finish(120) == 0, client.tail()

    survive("stopped", gateways.programs[1], by=signal.SIGTERM)
    assert gateways.programs[1].finish() == 0
    gateways.start(1)
    survive("node", gateways.nodes[1])
    gateways.programs[1].wait_for("clients are sent to the other gateways")
    gateways.nodes[1] = scene.dataplane(gateways.configs[1])
    gateways.programs[1].wait_for("clients are welcome")
    survive("machine", gateways.programs[1], gateways.nodes[1])


def test_default_clients_keep_all_that_was_confirmed_while_nodes_are_killed(scene: Scene) -> None:
    node = offer_npm_packages(scene, f"{HERE}/survivor.mjs")
    gateways = Gateways(scene, 3)
    gateways.await_each_other()
    client = scene.start("client", node, scene.path("survivor.mjs"),
                         f"127.0.0.1:{gateways.ports[1]}")

    def await_phase(phase: int) -> int:
        """Returns the node of the client's gateway."""
        client.wait_until(lambda: f"phase {phase} at" in client.text(), f"phase {phase}", 120)
        return next(one for one, port in gateways.ports.items()
                    if f"phase {phase} at {port}" in client.text())

    gateways.programs[await_phase(1)].kill()
    gateways.nodes[await_phase(2)].kill()
    assert client.finish(180) == 0, client.tail()


def test_a_gateway_and_an_agent_end_when_their_node_returns_as_another_version(scene):
    gateways = Gateways(scene)
    scene.offer_python_client()
    agent = scene.start_ready("agent", [
        "env", "RINGROAD_NODE=1", *scene.python(), "-uc",
        "import ringroad; news = ringroad.Agent('a').follow('news'); print('ready'); next(news)"])
    gateways.nodes[1].kill()
    gateways.nodes[1].finish()
    os.unlink(scene.path("node-1.sock"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as node:
        node.bind(scene.path("node-1.sock"))
        node.listen()
        node.settimeout(0.1)

        def refuse_one():
            with contextlib.suppress(OSError), node.accept()[0] as program:
                program.recv(1024)
                program.send(struct.pack("III", 4, 12, 1))  # an Answer with Reply::kVersion
            return not agent.alive() and not gateways.programs[1].alive()
        wait(refuse_one, 60, "both to end")
    for program in agent, gateways.programs[1]:
        assert program.finish() == 1, program.tail()
        assert "fix: restart the program" in program.text(), program.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
