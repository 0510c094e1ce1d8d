"""The programs that `run` keeps at each node while it upgrades a cluster.

  upgrade_client.py write NODE FIRST    serves the other nodes, and writes until SIGTERM
  upgrade_client.py probe NODE PEER...  sends a message, a call and a live event to each writer

A writer stores each number, from FIRST on, as a key, an event and a job, and then prints it. It
reads all writers' keys and events from the beginning: each number must come once and in order. So a
writer that continues another one's numbers also checks what that one had acknowledged.
"""
import collections
import itertools
import signal
import sys
import threading

import ringroad
from agent_client import TIMEOUT, expect

REQUEST = 7  # a message type
LARGE = b"large" * 30_000  # more than one message of the node


def in_order(texts):
    """Passes on texts of the form "NODE NUMBER"."""
    counts = collections.Counter()
    for text in texts:
        node, number = text.split()
        counts[node] += 1
        expect((node, int(number)), (node, counts[node]))
        yield text


def serve(me, node):
    def answer(raw):
        for request in raw:
            raw.reply(request, bytes(request.payload).upper())

    def echo(events):
        for event in events:
            me.publish(f"pong.{node}", event.data, timeout=TIMEOUT)

    for name in "jobs", f"calls.{node}":
        me.serve(name, timeout=TIMEOUT)(lambda request: request.data.upper())
    raw = ringroad.Node(node)
    raw.bind(REQUEST, requests=True)
    threading.Thread(target=answer, args=[raw], daemon=True).start()
    threading.Thread(target=echo, args=[me.follow(f"ping.{node}", timeout=TIMEOUT)],
                     daemon=True).start()


def write(me, node, first):
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    serve(me, node)
    topic = me.topic("written", keep="64 MiB", timeout=TIMEOUT)
    events = in_order(one.data for one in topic.follow(since="beginning", timeout=TIMEOUT))
    changes = in_order(one.item.value for one in me.keys.watch("written/", prefix=True, revision=1))
    for number in itertools.count(first):
        text = b"node%d %d" % (node, number)
        me.keys.put(f"written/{node}", text, timeout=TIMEOUT)
        topic.publish(text, timeout=TIMEOUT)
        job = me.submit("jobs", text, timeout=TIMEOUT)
        assert text in events and text in changes  # reads each up to this text
        expect(me.result("jobs", job, TIMEOUT).result, text.upper())
        print(number, flush=True)
        me.wait(0.1)
        if stop.is_set():
            return


def probe(me, node, *peers):
    with ringroad.Node(node) as raw, me.follow("pong.*", timeout=TIMEOUT) as echoes:
        for peer in peers:
            reply = raw.request(peer, REQUEST, LARGE[:50_000], TIMEOUT)
            expect(bytes(reply.payload), LARGE[:50_000].upper())
            for data in b"small", LARGE:
                expect(me.call(f"calls.{peer}", data, TIMEOUT), data.upper())
            me.publish(f"ping.{peer}", "live", timeout=TIMEOUT)
            expect(echoes.next(TIMEOUT)[:2], (b"live", f"pong.{peer}"))


if __name__ == "__main__":
    verb, numbers = sys.argv[1], list(map(int, sys.argv[2:]))
    with ringroad.Agent(f"{verb}.{numbers[0]}", numbers[0], lease=10, timeout=TIMEOUT) as agent:
        {"write": write, "probe": probe}[verb](agent, *numbers)
