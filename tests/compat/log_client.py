"""Appends to the ordered log, and prints its first entries as JSON: log_client.py NODE [TEXT...]"""
import json
import sys

import ringroad

with ringroad.Registry(int(sys.argv[1])) as registry:
    for text in sys.argv[2:]:
        registry.append(text.encode(), timeout=60)
    print(json.dumps([[position, data.decode()]
                      for position, data in registry.read_log(1, timeout=60)]))
