"""A program that chooses nodes in turn, and prints which ones whenever that changes. Its arguments
are the library and the configuration of node 1."""
import ctypes
import sys
import time

ROUND_ROBIN = 0

library = ctypes.CDLL(sys.argv[1])
assert library.dist_net_init(1, sys.argv[2].encode(), None, None) == 0
told: set[int] = set()
deadline = time.monotonic() + 300
while time.monotonic() < deadline:
    time.sleep(0.02)
    if library.load_balancer_init() != 0:  # control has published no table yet
        continue
    chosen = {library.load_balancer_select_node(ROUND_ROBIN, None, ctypes.c_size_t(0))
              for _ in range(100)} - {0}
    for node in chosen:
        library.load_balancer_report_request_result(node, True, ctypes.c_uint64(1000))
    if chosen != told:
        print("chosen:", *sorted(chosen), flush=True)
    told = chosen
