"""Draws rows of perf/run as an SVG chart. Each figure is a pair of bars with its own scale."""
import html

from measure import Json, quantity

WIDTH, BARS_LEFT, BAR_WIDTH_MAX, BAR_HEIGHT, ROW_HEIGHT, TOP = 820, 215, 300, 16, 46, 48
OURS, THEIRS = "#1f6feb", "#9aa4af"


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{html.escape(words)}</text>'


def amount(value: float, unit: str) -> str:
    if unit == "ns" and value >= 1000:
        return f"{value / 1000:.1f} us"
    return quantity(value) + ("/s" if unit.endswith("/s") else f" {unit}")


def draw_row(row: Json, top: int, higher_is_better: bool) -> list[str]:
    parts = [text(16, top + 13, row["name"], ' font-weight="bold"'),
             text(16, top + 30, f"{'higher' if higher_is_better else 'lower'} is better",
                  ' fill="#59636e"')]
    if row["ratio"] is None:
        return [*parts, text(BARS_LEFT, top + 13, "not measured")]
    for y, value, name, colour in ((top, row["value"], "Ringroad", OURS),
                                   (top + 18, row["baseline_value"], row["baseline"], THEIRS)):
        width = BAR_WIDTH_MAX * value / max(row["value"], row["baseline_value"])
        parts += [f'<rect x="{BARS_LEFT}" y="{y}" width="{width:.0f}" height="{BAR_HEIGHT}" '
                  f'fill="{colour}"/>',
                  text(BARS_LEFT + width + 6, y + 13, f"{amount(value, row['unit'])}: {name}")]
    return parts


def draw(title: str, rows: list[tuple[Json, bool]]) -> str:
    """Each row comes with whether a higher value is better."""
    height = TOP + ROW_HEIGHT * len(rows)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
             f'viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="12">',
             '<rect width="100%" height="100%" fill="white"/>', text(16, 26, title)]
    for number, (row, higher_is_better) in enumerate(rows):
        parts += draw_row(row, TOP + number * ROW_HEIGHT, higher_is_better)
    return "\n".join([*parts, "</svg>\n"])
