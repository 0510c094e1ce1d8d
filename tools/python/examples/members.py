#!/usr/bin/env python3
"""Shows who is there: a key for each program, which goes with the program.

usage: members.py HERE watch          prints who is there, then who comes and goes
       members.py HERE NAME SECONDS   is there under that name for so long
"""
import sys
import time

import ringroad

with ringroad.Registry(int(sys.argv[1])) as registry:
    if sys.argv[2] == "watch":
        there = registry.items("members/")
        print("watching", *(item.key.decode() for item in there), flush=True)
        for event in registry.watch("members/", prefix=True, revision=there.revision + 1):
            print(event.type, event.item.key.decode(), flush=True)
    else:
        with registry.lease(10, hold=True) as lease:
            registry.put(f"members/{sys.argv[2]}", f"node {sys.argv[1]}", lease=lease)
            time.sleep(int(sys.argv[3]))
            print(*(item.key.decode() for item in registry.items("members/")))
