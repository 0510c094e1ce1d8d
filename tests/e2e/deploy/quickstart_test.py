#!/usr/bin/env python3
"""tools/quickstart on stand-ins for the programs. A successful run leaves its cluster running. A
failed or interrupted run leaves nothing."""

import json
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from deployment import STAY, Deployment, fake_tree, running  # noqa: E402
from harness import Scene, wait  # noqa: E402
from local_cluster.program import Program  # noqa: E402
from local_cluster.programs import CLI, GENERATOR  # noqa: E402

QUICKSTART = os.path.join(harness.TREE, "tools", "quickstart")
DEMO = "tools/distributed_network_demo/distributed_network_demo"
RESULT = json.dumps({
    "received": 1000, "lost": 0, "duplicated": 0, "reordered": 0, "corrupted": 0,
    "msgs_per_s": 500.0, "goodput_bits_per_s": 1e6,
    "latency_ns": {"p50": 1500, "p99": 2_500_000, "max": 3_000_000},
    "environment": {"kernels": "avx2"}})  # fmt: skip
SINK = "if [ $1 = sink ]; then echo receives >&2; " + STAY.strip() + "; fi\n"
# A registry of one value. Node 1 leads, and all nodes are up to date.
FAKE_CLI = """case "$1 $2 $4" in
  "registry put "*) echo "$4" >"$0.value" ;;
  "registry get "*) cat "$0.value" ;;
  "raft status --node") echo '{"leader_id": 1, "commit_index": 5, "applied_index": 5}' ;;
  "queue take -c") echo '{"text": "a job", "attempt": 2}' ;;
  "node show --node") echo '{"metrics_listen": "127.0.0.1:9093"}' ;;
  *) echo "the CLI says $*" ;;
esac
"""
CLUSTER = 7  # the fabric, and two processes of each of three nodes


def deployment_of(scene: Scene, generator: str = SINK + f"echo '{RESULT}'\n", cli: str = FAKE_CLI,
                  **bodies: str) -> Deployment:
    """Makes a build directory of stand-ins, for which ninja has nothing to do."""
    root = fake_tree(scene, **{GENERATOR: generator, CLI: cli, DEMO: STAY}, **bodies)
    with open(os.path.join(root, "build.ninja"), "w", encoding="utf-8") as file:
        for folder, _, names in os.walk(root):
            for name in names:
                file.write(f"build {os.path.relpath(os.path.join(folder, name), root)}: phony\n")
    return Deployment(scene, root)


def start(scene: Scene) -> Program:
    return scene.start("quickstart", QUICKSTART, "--no-setup", "--build-dir", scene.path("build"),
                       "--seconds", "1")  # fmt: skip


def assert_ends(scene: Scene, code: int, *texts: str) -> Program:
    run = start(scene)
    assert run.finish() == code, run.text()
    for text in texts:
        assert text in run.text(), f"no {text!r}\n{run.text()}"
    return run


def test_a_run_prints_a_line_a_step_and_a_table_and_leaves_its_cluster(scene: Scene) -> None:
    with deployment_of(scene) as deployment:
        run = assert_ends(
            scene, 0, *(f"[{step}/8]" for step in range(1, 9)), "node 1 led and was killed",
            "node 3 got it as attempt 2", "live page  http://127.0.0.1:9093/page",
            "the CLI says cluster status", "the CLI says link show", "running    three nodes",
            "checksummed by the avx2 kernels", "ringroad deploy destroy")  # fmt: skip
        assert run.text().count("2.5 ms") == 6, run.text()
        first = running(scene)
        assert len(first) == CLUSTER, first
        # The next run replaces it.
        assert_ends(scene, 0, "an earlier quickstart's were ended")
        assert len(running(scene)) == CLUSTER and not set(first) & set(running(scene))
        deployment.succeed("status")
        deployment.succeed("destroy")
        deployment.assert_nothing_left()


def test_a_cluster_of_somebody_else_is_left_alone(scene: Scene) -> None:
    with deployment_of(scene) as deployment:
        deployment.succeed("deploy", "--cluster-size", 3)
        before = running(scene)
        run = assert_ends(scene, 1, "another cluster is deployed", "destroy")
        assert "[1/" not in run.text(), "it was told only after something was done"
        assert running(scene) == before
        deployment.succeed("destroy")


def test_a_damaged_message_is_a_failure(scene: Scene) -> None:
    damaged = RESULT.replace('"corrupted": 0', '"corrupted": 1')
    with deployment_of(scene, generator=SINK + f"echo '{damaged}'\n") as deployment:
        assert_ends(scene, 1)
        deployment.assert_nothing_left()


def test_a_write_that_is_not_read_back_is_a_failure(scene: Scene) -> None:
    with deployment_of(scene, cli=FAKE_CLI.replace('cat "$0.value"', "echo hello")) as deployment:
        assert_ends(scene, 1, "node 1 lacks the write")
        deployment.assert_nothing_left()


def test_a_program_that_ends_too_early_is_shown_with_its_last_words(scene: Scene) -> None:
    with deployment_of(scene, dataplane="echo no room >&2; exit 1\n") as deployment:
        assert_ends(scene, 1, "no room")
        deployment.assert_nothing_left()


def wait_for_processes(scene: Scene, count: int) -> None:
    wait(lambda: len(running(scene)) >= count, 20, f"{count} processes", scene.processes[-1])


def test_interrupted_at_any_point_it_stops_what_it_started(scene: Scene) -> None:
    with deployment_of(scene, generator=SINK + STAY) as deployment:
        for number, count in ((signal.SIGTERM, 1), (signal.SIGHUP, 3), (signal.SIGINT, CLUSTER - 1),
                              (signal.SIGTERM, CLUSTER + 1), (signal.SIGHUP, CLUSTER + 2)):
            run = start(scene)
            run.wait_for("[1/8]")
            wait_for_processes(scene, count)
            run.kill(number)
            assert run.finish() == 130 and "interrupted" in run.text(), run.text()
            deployment.assert_nothing_left()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
