#!/usr/bin/env python3
"""`ringroad-gen report`: what the page shows, that names stay text, and which files it takes."""

import json
import os
import pathlib
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Program, Scene, main, programs


def run_of(size: int, rate: float, command: str = "ringroad-gen run") -> dict[str, Any]:
    return {"mode": "run", "size_bytes": size, "msgs_per_s": rate, "lost": 0,
            "goodput_bits_per_s": rate * size * 8,
            "latency_ns": {"p50": 3_100, "p99": 9_400, "max": None},
            "environment": {"cpu_model": "Zen", "cpus": 2, "command": command}}


def report(scene: Scene, results: dict[str, Any], *options: str) -> Program:
    folder = pathlib.Path(scene.path("results"))
    folder.mkdir(exist_ok=True)
    for name, result in results.items():
        (folder / f"{name}.json").write_text(json.dumps(result))
    return scene.run(scene.program(programs.GENERATOR), "report", folder, *options)


def page_of(scene: Scene, results: dict[str, Any]) -> str:
    done = report(scene, results)
    assert (done.code, done.out) == (0, [scene.path("results/report.html")]), done.tail()
    return pathlib.Path(done.out[0]).read_text(encoding="utf-8")


def test_it_shows_throughput_latency_failover_machine_and_commands(scene: Scene) -> None:
    page = page_of(scene, {
        "a": run_of(64, 1e6), "b": run_of(1024, 5e5), "slower": run_of(64, 1e3),
        "card": {"mode": "qualify", "sizes": [{"size_bytes": 64, "msgs_per_s": 2e6}]},
        "killed": {"p50_ns": 200_000_000, "p99_ns": 310_000_000, "max_ns": 330_000_000}})
    for point in ("run, 64 B: 1.000 M/s", "run, 1024 B: 500.0 K/s", "run, 64 B: 512.000 Mb/s",
                  "card, 64 B: 2.000 M/s", "a, p50: 3.1us", "killed, p99: 310ms"):
        assert f"<title>{point}</title>" in page, point
    assert "Zen, 2 CPUs" in page and "<code>ringroad-gen run</code>" in page, page
    assert "<title>a, max" not in page and "<script" not in page, page


def test_names_stay_text(scene: Scene) -> None:
    page = page_of(scene, {'"><b>': run_of(64, 1, "<img src=x>\x1b")})
    assert "<img" not in page and "<b>" not in page and "&lt;img src=x&gt;?" in page, page


def test_values_of_other_kinds_are_left_out(scene: Scene) -> None:
    page = page_of(scene, {
        "a": {"mode": "run", "size_bytes": "big", "latency_ns": 7, "environment": None},
        "b": {"mode": "run", "size_bytes": 64, "msgs_per_s": [1, 2], "goodput_bits_per_s": -1},
        "c": {"mode": "run", "size_bytes": 64, "msgs_per_s": 10 ** 400},
        "d": {"mode": "qualify", "sizes": 3}})
    assert "<svg" not in page and page.count("<tr><td>") == 4, page


def test_what_is_no_result_or_cannot_be_written_is_named(scene: Scene) -> None:
    empty = report(scene, {})
    assert empty.code == 1 and "no results there" in empty.err[0], empty.tail()
    pathlib.Path(scene.path("results/bad.json")).write_text("{")
    done = report(scene, {"good": run_of(64, 1), "other": [1]}, "--output", scene.path("page"))
    assert done.code == 0 and os.path.exists(scene.path("page")), done.tail()
    assert len(done.err) == 2 and "bad.json" in done.err[0] and "other.json" in done.err[1]
    for encoding, refusal in (("utf-8-sig", ""), ("utf-16", "bad.json: left out: not UTF-8")):
        pathlib.Path(scene.path("results/bad.json")).write_text(json.dumps(run_of(8, 1)), encoding)
        done = report(scene, {}, "--output", scene.path("page"))
        assert len(done.err) == 1 + bool(refusal) and refusal in done.err[0], done.tail()
    refused = report(scene, {}, "--output", scene.path("nowhere/page"))
    assert refused.code == 1 and "nowhere/page" in refused.err[-1], refused.tail()


if __name__ == "__main__":
    main(sys.modules[__name__])
