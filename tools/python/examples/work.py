#!/usr/bin/env python3
"""Gives pieces of work to the nodes that will do them soonest. length.py does the work.

usage: work.py HERE WORD...
"""
import struct
import sys

import ringroad
from ringroad import balancing

LENGTH = 2000

here = int(sys.argv[1])
balancing.start(here)
with ringroad.Node(here) as node:
    for word in sys.argv[2:]:
        with balancing.chosen() as worker:
            reply = node.request(worker, LENGTH, word.encode(), 2)
        print(f"node {worker}: {word} has {struct.unpack('<I', reply.payload)[0]}")
