#!/usr/bin/env python3
"""Calls and jobs between agents and clients that are slow, or that disconnect."""

import concurrent.futures
import os
import queue
import socket
import sys
import threading

from gateway_scene import HERE, Gateways, Wire, connect, harness
from harness import Scene, wait

sys.path.append(os.path.join(HERE, "..", "python"))
from python_scene import refuses, use_client
import ringroad

LONG = 40  # seconds, for what must come


def start(scene: Scene) -> tuple[int, ringroad.Agent]:
    """Returns the gateway's port, and an agent."""
    use_client(scene)
    port = Gateways(scene).ports[1]
    return port, scene.at_end.enter_context(
        ringroad.Agent("alice", socket=scene.path("node-1.sock"), timeout=LONG))


def serve(scene: Scene, port: int, name: str) -> Wire:
    wire = connect(scene, port)
    wire.ask(f"SUB {name} workers 1\r\n")
    return wire


def test_the_requests_of_a_worker_that_disconnects_go_back(scene: Scene) -> None:
    port, me = start(scene)
    for count in (1, 16):
        name = f"work{count}"
        first = serve(scene, port, name)
        jobs = [me.submit(name, str(index)) for index in range(count)]
        assert len({first.next().data for _ in jobs}) == count
        with concurrent.futures.ThreadPoolExecutor() as pool:
            call = pool.submit(me.call, name, "call", timeout=LONG)
            assert first.next().data == b"call"
            second = serve(scene, port, name)
            first.socket.close()
            refuses(call.result, ringroad.Failed, "the NATS client has disconnected")
        for _ in jobs:
            second.publish(second.next().reply, "done")
        assert {me.result(name, job, LONG)[1:4] for job in jobs} == {(b"done", None, 2)}


def test_a_worker_that_unsubscribes_can_still_reply(scene: Scene) -> None:
    port, me = start(scene)
    worker = serve(scene, port, "work")
    jobs = [me.submit("work", data) for data in "abc"]
    requests = [worker.next() for _ in jobs]
    worker.ask("UNSUB 1\r\n")
    for request in requests:
        worker.publish(request.reply, "done")
    worker.socket.shutdown(socket.SHUT_WR)
    assert {me.result("work", job, LONG)[1:4] for job in jobs} == {(b"done", None, 1)}


def test_a_request_is_carried_out_though_its_client_leaves_at_once(scene: Scene) -> None:
    port, me = start(scene)
    requests: queue.Queue[ringroad.Request] = queue.Queue()
    gate = threading.Event()
    scene.at_end.callback(gate.set)
    leaving, staying = connect(scene, port), connect(scene, port)

    @me.serve("think", workers=2)
    def think(request: ringroad.Request) -> str:
        if request.data:
            requests.put(request)
            gate.wait(LONG)
        return "thought"

    wait(lambda: staying.request("think").data == b"thought", LONG, "the service")
    leaving.publish("think", "leaving", leaving.inbox())
    leaving.socket.shutdown(socket.SHUT_WR)
    while leaving.socket.recv(4096):  # until the gateway has closed its end
        pass
    left = requests.get(timeout=LONG)
    # A revocation would have come before this call.
    assert staying.request("think").data == b"thought"
    assert not left.revoked
    gate.set()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
