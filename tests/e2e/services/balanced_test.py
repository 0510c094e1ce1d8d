#!/usr/bin/env python3
"""Balanced services on real nodes, with the example of tools/manual/balancing.md."""

import collections
import os
import pathlib
import re
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
from harness import wait  # noqa: E402  pylint: disable=wrong-import-position
from services_test import Services  # noqa: E402  pylint: disable=wrong-import-position

PAGE = pathlib.Path(harness.TREE, "tools", "manual", "balancing.md")


def build_examples(scene: harness.Scene) -> tuple[list[str], list[str]]:
    """The commands that start the program in C++ and in Python."""
    page = PAGE.read_text("utf-8")
    for source, name in re.findall(r"^```\w+\n((?://|#) (greet\.\w+)\n.*?)^```$", page,
                                   re.M | re.S):
        pathlib.Path(scene.path(name)).write_text(source, "utf-8")
    build = os.path.abspath(scene.build)
    scene.environment.update(PKG_CONFIG_PATH=os.path.join(build, "lib/pkgconfig"),
                             LD_LIBRARY_PATH=os.path.join(build, "dataplane/client"),
                             PYTHONPATH=os.path.join(harness.TREE, "tools", "python"))
    subprocess.run("c++ -std=c++20 -Wall -Werror greet.cc $(pkg-config --cflags --libs ringroad) "
                   "-o greet", shell=True, cwd=scene.directory, env=scene.environment, check=True)
    return [scene.path("greet")], [sys.executable, scene.path("greet.py")]


def await_instances(services: Services, service: str, count: int) -> None:
    """Until node 1 gives each of them a full share."""
    def are_up() -> bool:
        shown = services.cluster.ask(1, "lb", "show", service, "-j", code=None)
        instances = shown.json()["instances"] if shown.code == 0 else []
        return [one["share"] for one in instances] == [1] * count

    wait(are_up, 60, f"{count} instances of {service}")


def answers(scene: harness.Scene, caller: list[str], count: int) -> dict[str, int]:
    """How often each instance has answered."""
    run = scene.run(*caller, 1, "call", count)
    assert run.code == 0, run.tail()
    return collections.Counter(line.split()[1] for line in run.out if line)


def the_example_spreads_its_requests(services: Services) -> None:
    scene, cluster = services.scene, services.cluster
    cpp, python = build_examples(scene)
    servers = {name: scene.start_ready(name, [*program, str(node), "serve", name], word="serving")
               for program, node, name in ((cpp, 2, "anna"), (python, 2, "ben"), (cpp, 3, "cleo"))}
    await_instances(services, "greeter", 3)
    # A stall of this machine can eject an instance for a while.
    for caller in (cpp, python):
        wait(lambda: answers(scene, caller, 30) == {"anna": 10, "ben": 10, "cleo": 10}, 60,
             "each instance to get its share")

    servers["anna"].kill(signal.SIGSTOP)
    try:
        counts = answers(scene, cpp, 30)
    finally:
        servers["anna"].kill(signal.SIGCONT)
    assert "anna" not in counts and counts["ben"] >= 10 and counts["cleo"] >= 10, counts
    shown = cluster.ask(1, "lb", "show").out
    assert [line.split()[0] for line in shown[5:] if line] == ["SERVICE", "greeter", "work"], shown
    shown = cluster.ask(1, "lb", "show", "greeter").out
    assert [line.split()[:2] for line in shown if line] == [
        ["INSTANCE", "NODE"], ["anna", "2"], ["ben", "2"], ["cleo", "3"]], shown
    assert "no service has the type" in cluster.ask(1, "lb", "show", "greeting", code=3).err[0]


def test_instances_share_the_load(scene: harness.Scene) -> None:
    services = Services(scene, Cluster(scene, changes={"balance": {"slow_start_ms": 0}}))
    workers = [services.offer(node, "work", name) for node, name in ((2, "a"), (2, "b"), (3, "c"))]
    await_instances(services, "work", 3)

    def have_all_got_some() -> bool:
        sent = services.ask("send", 1, "work", 60)
        assert (sent.code, sent.out) == (0, ["DIST_NET_DELIVERED"] * 60), sent.tail()
        return all(worker.out.count("got hello") >= 20 for worker in workers)

    wait(have_all_got_some, 60, "messages to the service to reach each instance")
    the_example_spreads_its_requests(services)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
