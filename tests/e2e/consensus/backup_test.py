#!/usr/bin/env python3
"""The registry into a file and into a new cluster: while others write, and from the one node that
is left of three."""

import hashlib
import json
import os
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), HERE]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position

STILL = 260  # keys: more than a page


def keys_of(cluster, node=1):
    shown = cluster.json(node, "registry", "range", "--limit", 100_000)["keys"]
    return {item["key"]: item["value_hex"] for item in shown}


def write_backup(file, values):
    """As the CLI writes it, but with values as text."""
    head = {"format": "ringroad-registry", "version": 1, "cluster": "other", "revision": 1,
            "keys": len(values)}  # fmt: skip
    lines = [head, *({"key": key, "value": value} for key, value in values.items())]
    text = "".join(json.dumps(line) + "\n" for line in lines)
    with open(file, "w", encoding="ascii") as backup:
        backup.write(text)
        backup.write('{"sha256":"%s"}\n' % hashlib.sha256(text.encode()).hexdigest())


def restored(scene, file, *words):
    """A new cluster's keys after it got the backup, and what restore answered."""
    other, began_us = harness.Scene(scene.build), time.time_ns() // 1000
    try:
        cluster = Cluster(other)
        cluster.leader()
        answer = cluster.json(1, "registry", "restore", file, *words)
        revision = cluster.json(1, "registry", "backup", other.path("new.json"))["revision"]
        assert revision > max(answer["revision"], began_us), (revision, answer)
        again = cluster.ask(1, "registry", "restore", file, code=1)
        assert "--overwrite" in again.err[-1], again.tail()
        cluster.ask(2, "registry", "restore", file, "--overwrite")
        return keys_of(cluster, 3), answer
    finally:
        other.close()


def test_a_backup_made_while_others_write_is_one_state(scene):
    cluster = Cluster(scene)
    cluster.leader()
    still = scene.path("still.json")
    write_backup(still, {f"still-{i:03}": f"line\n{i}" for i in range(STILL)})
    cluster.ask(1, "registry", "restore", still)
    lease = cluster.json(1, "registry", "lease", "grant", "600")["lease"]
    cluster.ask(1, "registry", "put", "of-a-program", "x", "--lease", lease)
    done = threading.Event()
    written = []

    def write():
        # "a" is always written before "z": a state never has a later "z" than "a".
        while not done.is_set():
            for key in ("a", "z"):
                cluster.ask(2, "registry", "put", key, len(written))
            written.append(len(written))

    writer = threading.Thread(target=write)
    writer.start()
    try:
        harness.wait(lambda: len(written) > 2, 60, "some writes")
        file = scene.path("registry.json")
        for _ in range(5):
            told = cluster.json(1, "registry", "backup", file)
            with open(file, encoding="ascii") as lines:
                items = {item["key"]: item["value"] for item in map(json.loads, lines)
                         if isinstance(item.get("key"), str)}  # fmt: skip
            assert int(items["a"]) - int(items["z"]) in (0, 1), (items["a"], items["z"])
            assert told["keys"] == STILL + 3 and told["keys_with_lease"] == 1, told
    finally:
        done.set()
        writer.join()
    assert os.stat(file).st_mode & 0o777 == 0o600
    found, answer = restored(scene, file)
    assert (answer["keys"], answer["keys_with_lease"]) == (STILL + 2, 1), answer
    expected = {key: value for key, value in keys_of(cluster).items() if key.startswith("still-")}
    assert {key: found[key] for key in expected} == expected and len(expected) == STILL
    assert "of-a-program" not in found


def test_a_backup_is_what_the_events_until_its_revision_make(scene):
    """All keys change all the time. The events, which a node tells apart from the keys, are the
    witness."""
    cluster = Cluster(scene)
    cluster.leader()
    rounds = [scene.path(f"round-{number}.json") for number in range(4)]
    for number, file in enumerate(rounds):
        write_backup(file, {f"key-{i:03}": f"{number} " + "x" * i for i in range(STILL)})
    cluster.ask(2, "registry", "restore", rounds[0])
    first = cluster.json(2, "registry", "backup", scene.path("first.json"))["revision"] - STILL + 1
    done = threading.Event()

    def write():
        while not done.is_set():
            for file in rounds:
                cluster.ask(2, "registry", "restore", file, "--overwrite")

    writer = threading.Thread(target=write)
    writer.start()
    files = [scene.path(f"registry-{number}.json") for number in range(5)]
    try:
        told = [cluster.json(1, "registry", "backup", file) for file in files]
    finally:
        done.set()
        writer.join()
    assert len({one["revision"] for one in told}) > 1, told
    last = told[-1]["revision"]
    watch = scene.start("watch", scene.program(harness.programs.CLI), "registry", "watch", "",
                        "--prefix", "--from", first, "--count", last - first + 1, "-j", "--node", 1)
    assert watch.finish() == 0, watch.tail()
    events = [json.loads(line) for line in watch.out]
    for file, one in zip(files, told):
        state = {event["key"]: event["value"] for event in events
                 if event["modified_revision"] <= one["revision"]}  # fmt: skip
        with open(file, encoding="ascii") as lines:
            items = {item["key"]: item["value"] for item in map(json.loads, lines) if "key" in item}
        assert items == state, one


def test_overwriting_moves_numbers_ahead_only_for_another_clusters_backup(scene):
    cluster, own, other = Cluster(scene), scene.path("own.json"), scene.path("other.json")
    harness.wait(lambda: cluster.json(1, "cluster", "status", code=None)["history"], 60, "an id")
    for value in "a", "b":
        cluster.ask(1, "registry", "put", "color", value)
    cluster.ask(1, "registry", "backup", own)
    write_backup(other, {"color": "c"})
    began_us, revisions = time.time_ns() // 1000, []
    for file in own, other:
        cluster.ask(1, "registry", "restore", file, "--overwrite")
        revisions.append(cluster.json(1, "registry", "get", "color")["modified_revision"])
    assert revisions[0] < 1000 and revisions[1] > began_us, revisions


def test_a_backup_beside_all_the_load_there_can_be(scene):
    cluster = Cluster(scene)
    cluster.leader()
    still = {f"still-{i:04}": "x" * 500 for i in range(2000)}
    write_backup(scene.path("still.json"), still)
    cluster.ask(1, "registry", "restore", scene.path("still.json"))
    revision = lambda: cluster.json(1, "raft", "status", code=None)["registry_revision"]
    restored_at = revision()
    load = scene.generator("consensus", "--node", cluster.configs[1], "--duration", "30s",
                           "--quiet")  # fmt: skip
    # More than the node keeps events.
    harness.wait(lambda: revision() > restored_at + 100_000, 30, "many writes", load)
    for node, words in ((1, []), (2, ["--stale"])):
        file = scene.path("registry.json")
        before = revision()
        told = cluster.json(node, "registry", "backup", file, *words)
        assert load.alive(), load.tail()
        assert told["revision"] <= revision() and told["keys"] > len(still), told
        assert words or before <= told["revision"], (before, told)
    assert load.finish(60) == 0, load.tail()
    found, _ = restored(scene, file)
    assert {key: found.get(key) for key in still} == {
        key: value.encode().hex() for key, value in still.items()
    }


def test_the_last_node_of_three_still_gives_a_backup(scene):
    cluster = Cluster(scene)
    cluster.leader()
    cluster.ask(1, "registry", "put", "color", "blue")
    stale = lambda: cluster.ask(3, "registry", "get", "color", "--consistency", "stale", code=None)
    harness.wait(lambda: stale().code == 0, 20, "node 3 to have it")
    cluster.kill(1)
    cluster.kill(2)
    file = scene.path("registry.json")
    cluster.ask(3, "registry", "backup", file, code=4)
    assert not os.path.exists(file)
    cluster.ask(3, "registry", "backup", file, "--stale")
    found, _ = restored(scene, file)
    assert found == {"color": b"blue".hex()}


def test_more_keys_are_restored_than_the_cluster_keeps_sessions(scene):
    cluster = Cluster(scene, count=1)
    cluster.leader()
    values = {f"key-{number:04}": "x" * (number % 900) for number in range(2500)}
    file = scene.path("registry.json")
    write_backup(file, {**values, "ringroad/cluster/of-the-old-cluster": ""})
    assert cluster.json(1, "registry", "restore", file)["keys"] == len(values)
    assert keys_of(cluster) == {key: value.encode().hex() for key, value in values.items()}


def test_a_damaged_backup_changes_nothing(scene):
    cluster = Cluster(scene, count=1)
    cluster.leader()
    cluster.ask(1, "registry", "put", "color", "blue")
    file = scene.path("registry.json")
    cluster.ask(1, "registry", "backup", file)
    with open(file, encoding="ascii") as whole:
        text = whole.read()
    with open(file, "w", encoding="ascii") as changed:
        changed.write(text.replace("blue", "red!"))
    refused = cluster.ask(1, "registry", "restore", file, "--overwrite", code=1)
    assert "checksum" in refused.err[-1], refused.tail()
    assert cluster.ask(1, "registry", "get", "color").out == ["blue"]


if __name__ == "__main__":
    harness.main(sys.modules[__name__], on_disk=True)
