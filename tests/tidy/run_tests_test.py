#!/usr/bin/env python3
"""The counting of test cases: from the logs that meson writes to "N passed, N failed".

The logs here are cut down from real ones: GoogleTest's XML as meson merges it, TAP, plain exit
codes, and programs that died before they could say anything.
"""
import json
import os
import sys
import tempfile

import tap

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "..", "tools", "dev"))
import allowed_skips
import run_tests


def counted(runs, junit, may_skip=lambda reason: True):
    """Counts a log of `runs` (name, result) beside a JUnit body."""
    with tempfile.TemporaryDirectory() as folder:
        json_path = os.path.join(folder, "log.json")
        with open(json_path, "w", encoding="utf-8") as file:
            for name, result in runs:
                file.write(json.dumps({"name": name, "result": result}) + "\n")
        junit_path = os.path.join(folder, "log.junit.xml")
        with open(junit_path, "w", encoding="utf-8") as file:
            file.write(f"<testsuites>{junit}</testsuites>")
        total, failed = run_tests.count_log(json_path, junit_path, may_skip)
        return str(total), [name for name, _ in failed]


GTEST = """<testsuite name="ringroad.ringroad:unit / link.Order">
  <testcase name="one" status="run"/>
  <testcase name="two" status="run"><failure message="x"/></testcase>
  <testcase name="three" status="run"><skipped/></testcase>
  <testcase name="off" status="notrun"/></testsuite>
<testsuite name="ringroad.ringroad:unit / link.Loss"><testcase name="four" status="run"/>
</testsuite>"""


def test_googletest_cases():
    """GoogleTest's cases are counted one by one, disabled ones as skipped."""
    assert counted([("ringroad:unit / link", "FAIL")], GTEST) == (
        "2 passed, 1 failed, 2 skipped", ["ringroad:unit / link (fail)"])


def test_prefix_of_another_name():
    """A test whose name begins like another's keeps its own cases."""
    junit = '<testsuite name="ringroad.u / arp.A"><testcase name="a"/></testsuite>' \
            '<testsuite name="ringroad.u / arp.cache.A"><testcase name="b"/></testsuite>'
    assert counted([("u / arp", "OK"), ("u / arp.cache", "OK")], junit)[0] == "2 passed, 0 failed"


def test_crash_without_cases():
    """A program that died without a word is one failure, though meson's record looks passed."""
    junit = '<testsuite name="ringroad"><testcase name="u / frame"/></testsuite>'
    for result in ("FAIL", "TIMEOUT", "ERROR"):
        total, failed = counted([("u / frame", result)], junit)
        assert total == "0 passed, 1 failed", total
        assert failed == [f"u / frame ({result.lower()})"]


def test_crash_after_cases():
    """A program that failed as a whole though its cases passed adds one failure."""
    junit = '<testsuite name="ringroad.u / arp.A"><testcase name="a"/></testsuite>'
    assert counted([("u / arp", "ERROR")], junit)[0] == "1 passed, 1 failed"


def test_exit_codes():
    """A test that only has an exit code is one case; 77 skips it."""
    junit = '<testsuite name="ringroad"><testcase name="u / a"/>' \
            '<testcase name="u / b"/></testsuite>'
    assert counted([("u / a", "OK"), ("u / b", "SKIP")], junit)[0] == (
        "1 passed, 0 failed, 1 skipped")


def test_tap_cases():
    """The cases of a TAP test are counted one by one."""
    junit = '<testsuite name="ringroad.tidy / rules"><testcase name="a"/>' \
            '<testcase name="b"><failure/></testcase><testcase name="c"><skipped/></testcase>' \
            '</testsuite>'
    assert counted([("tidy / rules", "FAIL")], junit)[0] == "1 passed, 1 failed, 1 skipped"


def test_reasons():
    """A failed test tells why, without GoogleTest's lines on what passed."""
    gtest = "[ RUN      ] A.b\n[       OK ] A.b (0 ms)\nframe_test.cc:7: Failure\n\n"
    assert run_tests.reason_of({"stdout": gtest}) == ["frame_test.cc:7: Failure"]
    tap_said = {"stdout": "not ok 1 - a\n", "stderr": "  because\n"}
    assert run_tests.reason_of(tap_said) == ["not ok 1 - a", "  because"]
    assert run_tests.reason_of({"stdout": gtest, "stderr": "EAL: noise"})[0].endswith("Failure")
    assert run_tests.reason_of({}) == []


def test_needs():
    """Tests need their programs built; those of processes also the product and their helpers."""
    targets = [{"id": name, "filename": [f"/b/{name}"], "build_by_default": True}
               for name in ("tests/unit/a", "control/c", "perf/p", "tests/e2e/helper")]
    unit = {"suite": ["ringroad:unit"], "depends": ["tests/unit/a"]}
    whole = {"suite": ["ringroad:e2e"], "depends": []}
    assert run_tests.needs_of([unit, unit], targets, "/b") == ["tests/unit/a"]
    assert run_tests.needs_of([whole], targets, "/b") == ["control/c", "tests/e2e/helper"]
    listed = {"suite": ["ringroad:e2e", "ringroad:sanitized"], "depends": ["control/c"]}
    assert run_tests.needs_of([listed], targets, "/b") == ["control/c"]


def test_choice():
    """Words choose tests by suite, label or name, and a mistyped word is refused."""
    unit, whole, timed, long = tests = [
        {"name": name, "suite": [f"ringroad:{suite}" for suite in suites]} for name, *suites in
        (("gossip", "unit"), ("gossip", "e2e"), ("demo", "timing", "e2e"), ("twins", "long"))]
    for words, chosen in (([], [unit, whole, timed]), (["e2e"], [whole, timed]),
                          (["gossip"], [unit, whole]), (["e2e:gossip", "long"], [whole, long])):
        assert run_tests.choose(tests, words) == chosen, words
    try:
        run_tests.choose(tests, ["unit", "gosip"])
    except LookupError as error:
        assert "did you mean gossip?" in str(error)
    else:
        raise AssertionError("a mistyped name was accepted")


def test_skips_by_reason():
    """A skip fails unless its reason is allowed: from GoogleTest, TAP or an exit code."""
    junit = """<testsuite name="ringroad.u / a.A">
      <testcase classname="A" name="one"><skipped message="../a.cc:7&#x0A;no root"/></testcase>
      <testcase classname="A" name="two"><skipped message="../a.cc:9&#x0A;no tool"/></testcase>
      <testcase classname="A" name="tap"><skipped/><system-out>no root</system-out></testcase>
      </testsuite><testsuite name="ringroad"><testcase name="u / b"/></testsuite>"""
    assert counted([("u / a", "OK"), ("u / b", "SKIP")], junit, "no root".__eq__) == (
        "0 passed, 2 failed, 2 skipped", ["A two (skipped)", "u / b (skipped)"])


def test_list_of_skips():
    """A line of the list allows a skip only where its condition holds."""
    rules, holds = allowed_skips.read_rules(), allowed_skips.conditions(False)
    assert {rule.condition for rule in rules} == set(holds)
    for is_user in (False, True):
        here = holds | {"not-root": is_user, "not-ci": False}
        assert allowed_skips.is_allowed("making a tap takes root", rules, here) == is_user
    for reason in ("", "tshark is not installed"):
        assert not allowed_skips.is_allowed(reason, rules, dict.fromkeys(holds, True))


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))
