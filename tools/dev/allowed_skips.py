"""Decides by tests/allowed_skips.txt whether a test may be skipped on this machine."""
import fnmatch
import os
import pathlib
import ssl
import typing

LIST = pathlib.Path(__file__).resolve().parents[2] / "tests" / "allowed_skips.txt"


class Rule(typing.NamedTuple):
    condition: str
    reason: str  # a pattern for what the test says


def conditions(is_sanitized: bool) -> dict[str, bool]:
    """Whether each condition of the list holds here."""
    features = set(pathlib.Path("/proc/cpuinfo").read_text("utf-8").split())
    return {
        "always": True,
        "not-root": os.geteuid() != 0,
        "not-ci": not os.environ.get("CI"),
        "sanitizer": is_sanitized,
        "older-cpu": not features >= {"avx512_vbmi2", "vaes", "vpclmulqdq"},
        "openssl-3.0": ssl.OPENSSL_VERSION_INFO < (3, 5),
        "openssl-3.5": ssl.OPENSSL_VERSION_INFO >= (3, 5),
    }


def read_rules() -> list[Rule]:
    lines = LIST.read_text("utf-8").splitlines()
    return [Rule(*line.split(maxsplit=1)) for line in lines if line and not line.startswith("#")]


def is_allowed(reason: str, rules: list[Rule], holds: dict[str, bool]) -> bool:
    return any(holds[rule.condition] and fnmatch.fnmatchcase(reason, rule.reason) for rule in rules)
