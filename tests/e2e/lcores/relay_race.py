"""Programs on each io lcore of both nodes take turns to send a number to one receiver on node 2.

Each sends when the one before it has its outcome. The receiver reads only at the end.
"""
import os
import sys

import ringroad

KIND, COUNT = 77, 200
one, two = sys.argv[1:]
receiver = ringroad.Node(config=two, lcore=1)
receiver.bind(KIND)
senders = [ringroad.Node(config=config, lcore=lcore)
           for lcore in (2, 0, 1) for config in (one, two)]
for number in range(COUNT):
    sender = senders[number % len(senders)]
    sender.send(2, KIND, b"%d" % number, token=1 + number)
    assert [outcome.result for outcome in sender.outcomes(60)] == ["DELIVERED"]
held = [receiver.receive(60).payload for _ in range(COUNT)]
expected = [b"%d" % number for number in range(COUNT)]
assert held == expected, list(map(bytes, held))
if os.fork() == 0:
    os._exit(held != expected)
assert os.wait()[1] == 0, "a child keeps the payloads of all lanes"
