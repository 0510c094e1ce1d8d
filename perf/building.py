"""Builds the programs that a figure runs, when it first asks for them."""
import functools
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
BUILD = ROOT / "build"


def _run(*command: str) -> None:
    """Progress goes to stderr, since stdout may be JSON."""
    script = '. tools/dev/compile_cache.sh; exec "$@"'
    if subprocess.call(["bash", "-c", script, "bash", *command], cwd=ROOT, stdout=sys.stderr):
        sys.exit(f"perf/run: {' '.join(command)} failed; see its messages above")


@functools.cache
def _rules() -> str:
    """The quickstart's directory does not know the programs of perf/ yet."""
    rules = BUILD / "build.ninja"
    if not rules.exists() or "\nbuild perf/" not in rules.read_text("utf-8"):
        _run("tools/setup", "--perf")
        _run("meson", "setup", *["--reconfigure"] * rules.exists(), "build", "-Dtests=true")
    _update("build.ninja")
    return rules.read_text("utf-8")


def _update(target: str) -> None:
    plan = subprocess.run(["ninja", "-C", BUILD, "-n", target], capture_output=True, check=False)
    if b"no work to do" not in plan.stdout:
        _run("ninja", "-C", "build", target)


@functools.cache
def build(path: str) -> None:
    """`path` is relative to the build directory. One that is no target is left to the caller."""
    if f"\nbuild {path}:" in _rules():
        _update(path)
