#!/usr/bin/env python3
"""Backups of a node that gives the reading up, hangs up, refuses it, or begins late."""
from __future__ import annotations

import json
import os
import sys
import typing

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from cli_scene import Cli, harness  # pylint: disable=wrong-import-position
from fake_control import HangUp, Refusal, refuse  # pylint: disable=wrong-import-position

Json = dict[str, typing.Any]
KEYS = [{"key": "a", "value": "1"}, {"key": {"hex": "00ff"}, "value": "2", "lease": 7},
        {"key": "c", "value": {"hex": "0a"}}]  # fmt: skip


class Registry:
    """Gives a key with each answer. The first readings end early, one for each of `ends`."""

    def __init__(self, *ends: Exception) -> None:
        self.ends = list(ends)
        self.begun = 0

    def read_all(self, _connection: object, params: Json) -> Json:
        if "reading" not in params:
            self.begun += 1
        elif self.ends:
            raise self.ends.pop(0)
        else:
            assert params["reading"] == self.begun
        keys = [item["key"] for item in KEYS]
        after = keys.index(params["after"]) + 1 if "after" in params else 0
        return {"schema_version": 1, "reading": self.begun, "revision": 40 + self.begun,
                "keys_total": len(KEYS), "keys": KEYS[after:after + 1],
                "more": after + 1 < len(KEYS)}  # fmt: skip


def test_a_reading_that_ends_in_the_middle_is_begun_again(scene: harness.Scene) -> None:
    registry = Registry(Refusal("conflict", "gone"), HangUp(),
                        Refusal("unreachable", "no dataplane"))  # fmt: skip
    cli = Cli(scene)
    cli.fake.answers["registry.read_all"] = registry.read_all
    file = scene.path("registry.json")
    told = cli.run("registry", "backup", file, "-j")
    assert [line[-8:] for line in told.err] == ["(2 of 5)", "(3 of 5)", "(4 of 5)"], told.tail()
    assert told.json()["revision"] == 44 and told.json()["keys_with_lease"] == 1, told.tail()
    with open(file, encoding="ascii") as lines:
        assert [json.loads(line) for line in lines][1:-1] == KEYS


def test_it_gives_up_after_five_times_and_leaves_no_file(scene: harness.Scene) -> None:
    registry = Registry(*[Refusal("conflict", "the reading has ended")] * 9)
    cli = Cli(scene)
    cli.fake.answers["registry.read_all"] = registry.read_all
    told = cli.run("registry", "backup", scene.path("registry.json"), code=1)
    assert registry.begun == 5 and told.err[-1].endswith("the reading has ended"), told.tail()
    assert not os.path.exists(scene.path("registry.json"))


def test_what_is_refused_at_the_beginning_is_not_tried_again(scene: harness.Scene) -> None:
    cli = Cli(scene)
    for kind, code in (("busy", 1), ("unreachable", 4), ("timed_out", 6)):
        cli.fake.answers["registry.read_all"] = refuse(kind, f"so it is: {kind}")
        told = cli.run("registry", "backup", scene.path("registry.json"), code=code)
        assert told.err == [f"ringroad: so it is: {kind}"], told.tail()


def test_a_cluster_backup_waits_for_a_snapshot_unless_it_has_a_timeout(
        scene: harness.Scene) -> None:
    cli, late = Cli(scene), [Refusal("timed_out", "no answer in time")] * 3

    def read(_connection: object, params: Json) -> Json:
        assert (params["backup"], params["page"]) == (7, 1)
        if late:
            raise late.pop()
        return {"schema_version": 1, "more": False, "expected_bytes": 1,
                "pages": [{"stream": 0, "lost_entries": 0, "base64": "AA=="}]}  # fmt: skip

    cli.fake.answers["backup.begin"] = lambda *_: {"schema_version": 1, "backup": 7,
                                                   "read_bytes_max": 1 << 20}
    cli.fake.answers["backup.read"] = read
    cli.run("cluster", "backup", scene.path("file"), "--timeout", "3", code=6)
    told = cli.run("cluster", "backup", scene.path("file"))
    assert sum("finish a snapshot" in line for line in told.err) == 2, told.tail()


def test_a_cluster_backup_does_not_go_to_standard_output(scene: harness.Scene) -> None:
    told = Cli(scene).run("cluster", "backup", "-", code=2)
    assert "fix: name a file" in told.err[-1], told.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
