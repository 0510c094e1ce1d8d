#!/usr/bin/env python3
"""A service on five real nodes, and a client of each algorithm. While they call it, one server is
killed, and another one is stopped again and again. Prints the p99 and the errors of each client."""
import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position

NODES = 5
SECONDS = 4
ALGORITHMS = ("round robin", "least loaded", "latency", "adaptive", "consistent hash")
ERROR_SHARE_MAX = 0.1


def start_server(scene: harness.Scene, node: int) -> Program:
    return scene.start_ready(f"server {node}", [scene.program("tests/e2e/balance/fleet"), "serve",
                                                str(node)], word="serving")


def usable(scene: harness.Scene) -> int:
    """How many nodes get requests from node 1."""
    answer = scene.run(scene.program("tools/ringroad/ringroad"), "lb", "show", "--json", "--node",
                       "1").json()
    return sum(node["used"] for node in answer["nodes"])


def largest_error_share(scene: harness.Scene, servers: dict[int, Program]) -> float:
    """Of the clients, while one of the running servers dies and another one is stopped."""
    harness.wait(lambda: usable(scene) == NODES, 120, "all nodes to be healthy")
    # All at once: a node that failed is left out for longer each time.
    clients = {name: scene.start(name, scene.program("tests/e2e/balance/fleet"), "call", 1, number,
                                 SECONDS) for number, name in enumerate(ALGORITHMS)}
    for client in clients.values():
        client.wait_for("calling")
    servers[5].kill()
    deadline = time.monotonic() + 60
    while any(client.alive() for client in clients.values()) and time.monotonic() < deadline:
        servers[4].kill(signal.SIGSTOP)
        time.sleep(0.05)
        servers[4].kill(signal.SIGCONT)
        time.sleep(0.2)
    shares = []
    print("# algorithm          p99 ms   errors   requests", flush=True)
    for name, client in clients.items():
        assert client.finish() == 0, client.tail()
        client.out.remove("calling")
        result = client.json()
        print(f"# {name:<16} {result['p99_ms']:>9.2f} {result['errors']:>8} "
              f"{result['requests']:>10}", flush=True)
        shares.append(result["errors"] / result["requests"])
    return max(shares)


@harness.timing
def test_clients_hardly_notice_servers_that_fail(scene: harness.Scene) -> None:
    configs, _ = scene.start_nodes(NODES, balance={"slow_start_ms": 1000})
    scene.controls(configs)
    scene.ready(configs)
    servers = {node: start_server(scene, node) for node in range(1, NODES + 1)}
    share = largest_error_share(scene, servers)
    assert share < ERROR_SHARE_MAX, f"{share:.0%} of a client's requests failed"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
