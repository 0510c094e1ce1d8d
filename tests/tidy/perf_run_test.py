#!/usr/bin/env python3
"""The framework behind perf/run, on made-up figures and programs.

The order of runs, the medians and the direction of ratios are tested, and the parsers on samples of
other programs' output.
"""
import os
import signal
import subprocess
import sys
import tempfile
from unittest import mock
from xml.etree import ElementTree

import perf_stand_ins
import tap
from perf_stand_ins import built, figure, script

import chart
import figures
import instructions
import measure
import path_relay
import others
from local_cluster.process import Process
from local_cluster.waiting import until


def expect_not_measured(call, words):
    try:
        call()
    except measure.NotMeasured as reason:
        assert words in str(reason), reason
        return
    raise AssertionError(f"measured, though: {words}")


def test_alternation_and_median():
    """Ours and the baseline take turns, and the medians are compared."""
    order = []
    ours, theirs = iter([10.0, 90.0, 30.0]), iter([5.0, 20.0, 10.0])
    row = measure.measure(figure(lambda _: order.append("o") or next(ours),
                                 lambda _: order.append("b") or next(theirs)),
                          measure.Context("", [0, 1]), 3)
    assert "".join(order) == "obobob", order
    assert (row["value"], row["baseline_value"], row["ratio"], row["samples"]) == (30, 10, 3, 3)
    assert row["limit"] == "at most 10.0 messages/s"


def test_orientation_of_times():
    """A time half the baseline's has a ratio of 2: higher is better."""
    row = measure.measure(figure(lambda _: 50.0, lambda _: 100.0, higher_is_better=False),
                          measure.Context("", [0, 1]), 1)
    assert row["ratio"] == 2


def test_a_value_to_reach():
    """A goal of 4 ns is a ratio of 3 on a machine where the baseline takes 12."""
    row = measure.measure(figure(lambda _: 5.0, lambda _: 12.0, higher_is_better=False, unit="ns",
                                 value_to_reach=4), measure.Context("", [0, 1]), 1)
    assert (row["ratio"], row["to_reach"], row["note"]) == (2.4, 3, "to reach: 4 ns")


def test_keys():
    """A row carries the keys that were promised."""
    row = measure.measure(figure(lambda _: 1.0, lambda _: 1.0), measure.Context("", [0, 1]), 1)
    promised = {"name", "value", "unit", "baseline", "baseline_value", "ratio", "samples", "medium",
                "limit"}
    assert promised <= set(row)


def test_missing_program():
    """A program that is not built makes a row without a value that says so; the baseline stands."""
    row = measure.measure(figure(measure.program("absent"), lambda _: 7.0),
                          measure.Context("nowhere", [0, 1]), 2)
    assert row["value"] is None and row["ratio"] is None and row["baseline_value"] == 7
    assert "not built: absent" in row["note"], row["note"]


def test_missing_peer() -> None:
    """Without its optional peer a row is skipped. If ours is measured even so, it can fail."""
    def absent(_: measure.Context) -> float:
        raise measure.NotInstalled("no peer")

    context = measure.Context("nowhere", [0, 1])
    row = measure.measure(figure(lambda _: 7.0, absent), context, 3)
    assert row["skipped"] and row["value"] is None, row
    row = measure.measure(figure(lambda _: 7.0, absent, needs_peer=False), context, 3)
    assert row["skipped"] and (row["value"], row["samples"], row["note"]) == (7, 3, "no peer"), row
    row = measure.measure(figure(measure.program("absent"), absent, needs_peer=False), context, 3)
    assert "skipped" not in row and "not built" in row["note"], row


def test_program_result():
    """A program's last line is read, its options are filled in, its value is scaled."""
    with built('echo noise; echo "{\\"value\\": $2}"\n') as folder:
        context = measure.Context(folder, [0, 1], seconds=4)
        sample = measure.program("program", "--n", lambda c: c.seconds, scale=0.5)
        assert sample(context) == 2


def test_program_failures():
    """A program that fails, talks nonsense, says nothing useful or hangs is told apart."""
    cases = [("echo broken pool >&2; exit 3\n", "exit code 3: broken pool"),
             ("echo fast\n", "printed no JSON"), ("true\n", "printed no JSON"),
             ('echo "{\\"value\\": 0}"\n', "no value"),
             ("tail -f /dev/null\n", "did not end")]
    for body, words in cases:
        with built(body) as folder:
            expect_not_measured(
                lambda f=folder: measure.pick(measure.run(measure.Context(f, [0, 1]), "program",
                                                          timeout=2), "value"), words)


def test_selection():
    """An exact name means one figure, a part of one all that begin with it, others are refused."""
    names = [f.name for f in measure.select(figures.FIGURES, ["pingpong.memif.64B"])]
    assert names == ["pingpong.memif.64B"], names
    pairs = [f for f in figures.FIGURES if f.name.startswith("p2p.")]
    assert measure.select(figures.FIGURES, ["p2p", "p2p.memif.64B"]) == pairs
    assert len(measure.select(figures.FIGURES, [])) == len(figures.FIGURES)
    try:
        measure.select(figures.FIGURES, ["p2"])
    except KeyError:
        return
    raise AssertionError("p2 is no name")


def test_names_are_unique():
    """No two figures share a name."""
    names = [f.name for f in figures.FIGURES]
    assert len(names) == len(set(names))


def test_the_emulated_path() -> None:
    """The relay applies a path's rate, delay, queue, MTU, loss and reordering."""
    packet = bytes(1250 - path_relay.ETHERNET_BYTES)  # 2 ms at 5 Mb/s
    narrow = path_relay.Direction(path_relay.Path(80, 5, queue_ms=5, mtu=len(packet)), 1)
    for one in [packet + b"x"] + 5 * [packet]:
        narrow.add(one, 0)
    assert sorted(round(1e3 * at) for at, _ in narrow.in_flight) == [42, 44, 46]
    assert narrow.counts == {"packets": 6, "too_long": 1, "queue_full": 2}

    faulty = path_relay.Direction(path_relay.Path(80, 5, loss=0.1, reordering=0.5), 1)
    for second in range(1000):
        faulty.add(packet, second)
    delays = [round(1e3 * (at % 1)) for at, _ in faulty.in_flight]
    assert 870 < len(delays) < 930 and 400 < delays.count(44) < 500 and set(delays) == {42, 44}


def test_more_cores_need_more_cpus():
    """Where there are 2 CPUs, the real rate of an lcore says once that it needs 4."""
    with mock.patch.object(figures.lcores.os, "sched_getaffinity", lambda _: {0, 1}):
        row = measure.measure(*measure.select(figures.FIGURES, ["lcores.rate.1"]),
                              measure.Context("nowhere", [0, 1]), 1)
    assert row["value"] is None and row["note"].count("needs 4 CPUs") == 1, row["note"]


def test_headline_offers_a_share():
    """The headline offers 70 % of the capacity found, and no more than 4.2 M/s."""
    for capacity, offered in ((1_000_000, 700_000), (9_000_000, 4_200_000)):
        def p2p(_context, _size, rate="max", capacity=capacity):
            return {"msgs_per_s": capacity if rate == "max" else rate,
                    "latency_ns": {"p95": 1000, "p99": 2000}}
        with mock.patch.object(figures.node_pair, "p2p", p2p), \
                mock.patch.object(figures.measure, "find_program", lambda *_: "bounce"), \
                mock.patch.object(figures.measure, "run_json",
                                  lambda *_: {"held_up_share": 0.004}):
            context = measure.Context("nowhere", [0, 1])
            row = measure.measure(*measure.select(figures.FIGURES, ["headline"]), context, 1)
            assert (row["value"], row["baseline_value"]) == (2000, 250_000)
        note = row["note"]
        assert f"{offered / 1e6:.2f} M/s received; p95 1.0 us" in note, note
        assert "0.40 % of the time held up" in note, note


def test_the_headline_asks_bounce_properly():
    """The headline's baseline names both CPUs to the program that watches them."""
    body = """[ "$*" = "--cpu-a 4 --cpu-b 6 --seconds 3" ] || exit 2
echo '{"held_up_share": 0.5}'
"""
    with built(body, "bounce") as folder:
        assert figures.goal_p99(measure.Context(folder, [4, 6])) == 250_000


def test_parsing_is_the_other_half():
    """frame.parse takes the receiver's cycles from the program that frame.build runs."""
    parse, = measure.select(figures.FIGURES, ["frame.parse.64B"])
    with built('echo "{\\"value\\": 1, \\"receive_cycles\\": 2}"\n', "frame_build") as folder:
        assert parse.ours(measure.Context(folder, [0, 1])) == 2


def test_testpmd_rates():
    """testpmd's first periods, empty or partial, are left out."""
    text = "".join(f"  Rx-pps:  {n}      Rx-bps:   5\n  Tx-pps:   0   Tx-bps: 0\n"
                   for n in (0, 1427193, 7590290, 4700679))
    assert others.parse_rates(text, "Rx-pps") == [0, 1427193, 7590290, 4700679]
    assert others.steady([0, 1427193, 7590290, 4700679]) == [7590290, 4700679]
    assert others.steady([0, 0]) == [] and others.steady([5]) == []


def test_testpmd_takes_hugepages_that_are_free():
    """testpmd takes free hugepages, mounted or not, in one file: virtio-user's peer takes 8."""
    for free, expected in (512, {"--in-memory", "--single-file-segments"}), (0, {"--no-huge"}):
        with mock.patch.object(others, "free_hugepages_mb", lambda free=free: free):
            command = others.testpmd_command(0, "folder", "tx", "net_virtio_user0")
        found = {"--in-memory", "--single-file-segments", "--no-huge"} & set(command)
        assert found == expected, command


def test_testpmd_gets_each_device():
    """A sender of written frames has a null port, which writes them, and then its own."""
    command = others.testpmd_command(0, "folder", "tx", "net_null0,copy=1 net_virtio_user0")
    devices = [word for word in command if word.startswith("--vdev")]
    assert devices == ["--vdev=net_null0,copy=1", "--vdev=net_virtio_user0"], command


def test_sockperf_percentiles():
    """sockperf's microseconds become nanoseconds; a percentile it did not print is an error."""
    text = "sockperf: ---> percentile 99.000 =    7.785\nsockperf: ---> percentile 50.000 = 4.000\n"
    assert others.parse_percentile(text, 50) == 4000
    expect_not_measured(lambda: others.parse_percentile(text, 95), "no percentile 95")


def test_a_figure_with_rounds_of_its_own():
    """A sample that is itself of many is taken as often as its figure says, not as asked for."""
    once = figure(lambda _: 2.0, lambda _: 1.0, rounds_max=1)
    assert measure.measure(once, measure.Context("", [0, 1]), 5)["samples"] == 1


def wait_for_end(pid):
    """Waits until the process has ended."""
    until(lambda: not Process.of(pid).state(), 60, f"process {pid} to end")


def test_nothing_left_running():
    """A program is ended with its children when its block ends."""
    with tempfile.TemporaryDirectory() as folder:
        path = script(folder, "stay", "tail -f /dev/null & echo $!\nexec tail -f /dev/null\n")
        with others.start([path], folder) as program:
            program.wait_until(lambda: program.out, "its child")
        assert not program.alive()
        wait_for_end(int(program.out[0]))


def test_ended_by_a_signal():
    """perf/run that is terminated ends what it started."""
    with built("echo $$ >$0.pid\nexec tail -f /dev/null\n", "frame_build") as folder:
        log = os.path.join(folder, "perf", "frame_build.pid")
        with subprocess.Popen([sys.executable, os.path.join(perf_stand_ins.PERF, "run"), "--only",
                               "frame.build.64B", "--build-dir", folder],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as run:
            until(lambda: os.path.exists(log) and others.read(log).strip(), 60, "frame_build")
            run.terminate()
            assert run.wait(60) == 128 + signal.SIGTERM
        wait_for_end(int(others.read(log)))


def test_command_line():
    """perf/run lists figures and refuses names it does not know."""
    run = [sys.executable, os.path.join(perf_stand_ins.PERF, "run")]
    listing = subprocess.run(run + ["--list", "--only", "null"], stdout=subprocess.PIPE, text=True,
                             check=True).stdout
    assert listing.startswith("null.tx.64B") and listing.count("\n") == 1, listing
    wrong = subprocess.run(run + ["--only", "nul"], stderr=subprocess.PIPE, text=True, check=False)
    assert wrong.returncode == 2 and "null.tx.64B" in wrong.stderr


def test_instructions():
    """A call's line has the callee's instructions, which must not count twice."""
    profile = ["events: Ir", "ob=ours", "fn=send", "10 7", "cob=cipher", "cfn=seal", "calls=3 1",
               "11 900", "12 5", "ob=cipher", "fn=seal", "1 900"]
    assert instructions.read_profile(profile) == ({"ours": 12, "cipher": 900}, {"seal": 3})


def test_chart():
    """A chart's bars are in proportion, and a figure that was not measured has none."""
    row = {"name": "a<b", "unit": "ns", "value": 2000, "baseline_value": 8000, "ratio": 4,
           "baseline": "peer"}
    image = ElementTree.fromstring(chart.draw("", [(row, False), (row | {"ratio": None}, True)]))
    assert [bar.get("width") for bar in image.findall("{*}rect[@x]")] == ["75", "300"]
    assert [label.text for label in image.findall("{*}text")][1:] == [
        "a<b", "lower is better", "2.0 us: Ringroad", "8.0 us: peer",
        "a<b", "higher is better", "not measured"]


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))
