"""`ringroad-gen report DIR`: one HTML page of the results in a folder, with plots, the machines and
the commands. The page needs no other file, and runs no script.

A result is a file *.json with what `run`, `pingpong`, `consensus` or `qualify` printed with --json,
or what perf/embedded_leader printed. Values that a result lacks are left out.

The generator has this text built in, and runs it with two arguments: the folder and the page.
"""
import html
import json
import math
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

Results = dict[str, Any]  # by the name of the file
Curves = dict[str, dict[str, float | None]]  # values by curve, and by the name below the plot

RESULT_BYTES_MAX = 1 << 20
PERCENTILES = {"p50": "p50", "p90": "p90", "p95": "p95", "p99": "p99", "p99.9": "p999",
               "max": "max"}
COLORS = ("#2f6fde", "#d9622b", "#2b9a66", "#a259c4", "#b8860b", "#d6457f", "#1f9cb0", "#808a99")
LEFT, RIGHT, TOP, BOTTOM = 84, 700, 12, 262  # of a plot, in a picture of 720 by 300
HEAD = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Ringroad: measurements</title>
<style>
:root { --text: #1b2330; --quiet: #566173; --line: #d9dee6; --ground: #fff; }
@media (prefers-color-scheme: dark) {
  :root { --text: #e6eaf1; --quiet: #9ba7b8; --line: #2d3645; --ground: #141921; }
}
body { max-width: 980px; margin: auto; padding: 16px; font: 15px/1.5 system-ui, sans-serif;
       background: var(--ground); color: var(--text); }
figure { margin: 28px 0; }
h1 { font-size: 24px; } h2 { font-size: 17px; }
svg { width: 100%; font-size: 12px; } svg text { fill: var(--quiet); }
.grid { stroke: var(--line); } .end { text-anchor: end; } .middle { text-anchor: middle; }
polyline { fill: none; stroke: var(--curve); stroke-width: 2; } circle { fill: var(--curve); }
figcaption span { margin-right: 18px; white-space: nowrap; }
figcaption span::before { content: ""; display: inline-block; width: 12px; height: 12px;
                          margin-right: 6px; border-radius: 6px; background: var(--curve); }
div { overflow-x: auto; } table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { text-align: left; padding: 5px 16px 5px 0; border-bottom: 1px solid var(--line);
         white-space: nowrap; }
th { color: var(--quiet); font-weight: 500; } code { font-size: 13px; }
</style>
</head>
<body>
<h1>Measurements</h1>"""


def find(value: Any, kind: type, *keys: str) -> Any:
    """The value below these keys if it is of that kind, else None. All numbers are floats."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    is_absurd = isinstance(value, float) and not (value == 0 or 1e-30 < value < 1e30)
    return value if isinstance(value, kind) and not is_absurd else None


def escaped(text: str) -> str:
    return html.escape("".join(letter if letter.isprintable() else "?" for letter in text))


def rate_text(value: float, unit: str = "/s") -> str:
    if value >= 1e6:
        return f"{value / 1e6:.3f} M{unit}"
    return f"{value / 1e3:.1f} K{unit}" if value >= 1e4 else f"{value:.0f}{unit}"


def time_text(nanos: float) -> str:
    for size, unit in ((1e9, "s"), (1e6, "ms"), (1e3, "us")):
        if nanos >= size:
            return f"{nanos / size:.{1 if nanos < 10 * size else 0}f}{unit}"
    return f"{nanos:.0f}ns"


def plot(title: str, names: list[str], curves: Curves,
         text_of: Callable[[float], str]) -> Iterator[str]:
    """A line plot on a logarithmic scale, with its legend. Nothing without a value above 0."""
    drawn = {curve: points for curve, values in curves.items()
             if (points := {name: value for name in names if (value := values.get(name))})}
    powers = [math.log10(value) for points in drawn.values() for value in points.values()]
    if not powers:
        return
    first = math.floor(min(powers))
    decades = max(1, math.ceil(max(powers)) - first)
    x = {name: LEFT + (at + 0.5) * (RIGHT - LEFT) / len(names) for at, name in enumerate(names)}

    def y(value: float) -> float:
        return BOTTOM - (math.log10(value) - first) / decades * (BOTTOM - TOP)

    yield f'<figure><h2>{title}</h2>\n<svg viewBox="0 0 720 300" role="img" aria-label="{title}">'
    for mark in (10.0 ** power for power in range(first, first + decades + 1)):
        yield (f'<line class="grid" x1="{LEFT}" x2="{RIGHT}" y1="{y(mark):.1f}" '
               f'y2="{y(mark):.1f}"/>'
               f'<text class="end" x="{LEFT - 8}" y="{y(mark) + 4:.1f}">{text_of(mark)}</text>')
    for name in names:
        yield f'<text class="middle" x="{x[name]:.1f}" y="{BOTTOM + 22}">{name}</text>'
    legend = []
    for number, (curve, points) in enumerate(drawn.items()):
        style = f'style="--curve: {COLORS[number % len(COLORS)]}"'
        line = " ".join(f"{x[name]:.1f},{y(value):.1f}" for name, value in points.items())
        yield f'<g {style}><polyline points="{line}"/>'
        for name, value in points.items():
            yield (f'<circle cx="{x[name]:.1f}" cy="{y(value):.1f}" r="4">'
                   f"<title>{escaped(curve)}, {name}: {text_of(value)}</title></circle>")
        yield "</g>"
        legend.append(f"<span {style}>{escaped(curve)}</span>")
    yield f"</svg>\n<figcaption>{' '.join(legend)}</figcaption></figure>"


def by_size(results: Results, key: str) -> tuple[list[str], Curves]:
    """The best value of each size: of all runs of one mode together, and of each qualification."""
    rows = [(result["mode"], result) for result in results.values()
            if result.get("mode") in ("run", "consensus")]
    rows += [(name, row) for name, result in results.items() if result.get("mode") == "qualify"
             for row in find(result, list, "sizes") or []]
    curves: Curves = {}
    sizes = {}
    for curve, row in rows:
        size, value = find(row, float, "size_bytes"), find(row, float, key)
        if size is not None and value is not None:
            name, values = f"{size:.0f} B", curves.setdefault(curve, {})
            sizes[name] = size
            values[name] = max(value, values.get(name) or 0)
    return sorted(sizes, key=lambda name: sizes[name]), curves


def latency(result: Any) -> dict[str, float | None]:
    return {name: find(result, float, "latency_ns", key) for name, key in PERCENTILES.items()}


def failover(result: Any) -> dict[str, float | None]:
    """Empty unless the result is one of perf/embedded_leader."""
    gaps = {name: find(result, float, f"{name}_ns") for name in ("p50", "p99", "max")}
    return {} if gaps["p50"] is None else gaps


def machine(result: Any) -> str:
    """Empty if the result names none."""
    cpu, kernels, medium = (find(result, str, "environment", key)
                            for key in ("cpu_model", "kernels", "medium"))
    text = f"{cpu}, {find(result, float, 'environment', 'cpus') or 0:.0f} CPUs"
    text += (f", {kernels} kernels" if kernels else "") + (f"; {medium}" if medium else "")
    return f"<p>{escaped(text)}</p>" if cpu else ""


def table_row(name: str, result: Any) -> str:
    times = failover(result) or latency(result)
    figures: list[tuple[float | None, Callable[[float], str]]] = [
        (find(result, float, "msgs_per_s"), rate_text),
        (find(result, float, "lost"), "{:.0f}".format),
        (times["p50"], time_text), (times["p99"], time_text)]
    cells = [escaped(name), escaped(find(result, str, "mode") or "failover"),
             *("-" if value is None else text_of(value) for value, text_of in figures),
             f"<code>{escaped(find(result, str, 'environment', 'command') or 'not told')}</code>"]
    return f"<tr><td>{'</td><td>'.join(cells)}</td></tr>"


def page(results: Results) -> Iterator[str]:
    yield HEAD
    if machines := sorted(set(map(machine, results.values())) - {""}):
        yield from ["<h2>Machine</h2>", *machines]
    yield from plot("Messages a second by size", *by_size(results, "msgs_per_s"), rate_text)
    yield from plot("Payload by size of message", *by_size(results, "goodput_bits_per_s"),
                    lambda value: rate_text(value, "b/s"))
    yield from plot("Latency by percentile", list(PERCENTILES),
                    {name: latency(result) for name, result in results.items()}, time_text)
    yield from plot("Failover: time without a commit after the leader is gone",
                    ["p50", "p99", "max"],
                    {name: failover(result) for name, result in results.items()}, time_text)
    yield ("<h2>Results and commands</h2>\n<div><table>\n<tr><th>Result</th><th>Kind</th>"
           "<th>Rate</th><th>Lost</th><th>p50</th><th>p99</th><th>Command</th></tr>")
    yield from (table_row(name, result) for name, result in results.items())
    yield "</table></div>\n</body>\n</html>\n"


def read_result(path: pathlib.Path) -> Any:
    """None if the file has no result."""
    try:
        if not path.is_file() or path.stat().st_size > RESULT_BYTES_MAX:
            return None
        result = json.loads(path.read_text("utf-8-sig"), parse_int=float)
    except (json.JSONDecodeError, RecursionError):
        return None
    return result if find(result, str, "mode") or failover(result) else None


def main(folder: str, output: str) -> None:
    results: Results = {}
    for path in sorted(path for path in pathlib.Path(folder).iterdir() if path.suffix == ".json"):
        try:
            result, fault = read_result(path), "is no result of ringroad-gen --json"
        except OSError as error:
            result, fault = None, str(error.strerror)
        except UnicodeDecodeError:
            result, fault = None, "not UTF-8; fix: save it as UTF-8"
        if result is None:
            print(f"ringroad-gen: {path}: left out: {fault}", file=sys.stderr)
        else:
            results[path.stem] = result
    if not results:
        sys.exit(f"ringroad-gen: {folder}: no results there; fix: ringroad gen run ... --json > "
                 f"{folder}/NAME.json")
    pathlib.Path(output).write_text("\n".join(page(results)), encoding="utf-8")
    print(output)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(f"ringroad-gen: {error.filename or sys.argv[2]}: {error.strerror}")
