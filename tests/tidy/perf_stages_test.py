#!/usr/bin/env python3
"""perf/run --stages: how samples become cycles by stage, on made-up ones."""
import collections
import os
import subprocess
import sys
import tempfile
from unittest import mock

import tap
from perf_stand_ins import PERF, script

import measure
import stages

PRINTED = """\
   71  55d0c2a1 ringroad::copy_long
   71  55d0c2a9 ringroad::copy_long
   72  55d0c2b0 ringroad::memif::Rings::receive_as<(ringroad::memif::Role)0>
   72      7f12 [unknown]
"""


def test_parsing() -> None:
    """Samples are counted by process and function, whatever a function's name holds."""
    assert stages.parse_samples(PRINTED) == {
        71: {"ringroad::copy_long": 2},
        72: {"ringroad::memif::Rings::receive_as<(ringroad::memif::Role)0>": 1, "[unknown]": 1}}


def test_names() -> None:
    """A function belongs to the first stage whose pattern fits; others are left over."""
    for function, stage in (
            ("ringroad::gen::TrafficSource::send_batch", "generator: make messages"),
            ("ringroad::gen::TrafficSink::on_message", "generator: check and record"),
            ("ringroad::Link::on_ack", "outcomes, acknowledgements, windows"),
            ("crc32_iscsi_by16_10", "checksum"), ("epoll_wait", stages.OTHER)):
        assert stages.stage_of(function) == stage, function


def test_empty_passes() -> None:
    """Time spent on empty passes is a row of its own and in no other; so is time off the CPU."""
    empty = collections.Counter({"Loop::run": 30, "memif::Rings::receive": 70})
    loaded = collections.Counter(
        {"Loop::run": 15, "memif::Rings::receive": 45, "copy_long": 30, "epoll_wait": 10})
    shares, unnamed = stages.split(loaded, empty, 200)
    found = {stage: round(share, 6) for stage, share in shares.items() if abs(share) > 1e-9}
    assert found == {stages.AWAY: 0.5, stages.LOOKING: 0.25, "port ring": 0.05, "copy": 0.15,
                     stages.OTHER: 0.05}, found
    assert unnamed == {"epoll_wait": 0.05}


def test_without_perf() -> None:
    """Where perf is absent or not allowed to look, the reason is told."""
    with tempfile.TemporaryDirectory() as folder:
        for body, words in ((None, "tools/setup --tests"), ("echo no right >&2; exit 255\n",
                                                            "no right")):
            if body:
                script(folder, "perf", body)
            with mock.patch.dict(os.environ, PATH=folder):
                try:
                    stages.run_perf(["record"], 10)
                except measure.NotMeasured as reason:
                    assert words in str(reason), reason
                else:
                    raise AssertionError("no complaint")


def test_command() -> None:
    """perf/run --stages fails with the reason when the generator is not built."""
    with tempfile.TemporaryDirectory() as folder:
        result = subprocess.run(
            [sys.executable, os.path.join(PERF, "run"), "--stages", "--build-dir", folder],
            capture_output=True, text=True, check=False)
    assert result.returncode == 1 and "not built" in result.stderr and not result.stdout, result


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))
