"""From the gaps of a short run with many faults to the time in service of a year with few."""

import random
import statistics
import typing

Span = tuple[int, int]  # from, until; in ns
Costs = typing.Sequence[float]
YEAR_SECONDS = 365.25 * 86_400
RESAMPLES = 2_000
GAP_MIN_NS = 100_000_000


def covered(gaps: typing.Iterable[Span], window: Span) -> float:
    """The seconds of the window that lie in any gap."""
    total, at = 0, window[0]
    for since, until in sorted(gaps):
        since, until = max(since, at), min(until, window[1])
        if until > since:
            total, at = total + until - since, until
    return total / 1e9


def before_fault(gaps: typing.Iterable[Span], begun: int) -> list[Span]:
    """The gaps that were gaps already when a fault began.

    A fault's own gap begins with the last answer before it, so a little earlier than the fault.
    """
    return [(since, until) for since, until in gaps if min(until, begun) - since > GAP_MIN_NS]


def percentile(values: typing.Sequence[float], percent: int) -> float:
    """The least value that so many percent do not exceed."""
    return sorted(values)[-(-len(values) * percent // 100) - 1]


def in_service(classes: typing.Sequence[tuple[float, Costs]]) -> tuple[float, float]:
    """The share of a year, and a bound that it exceeds with 95 % certainty.

    A class is how often it happens in a year, and the seconds that it cost each time in the run.
    The bound is from resampling these (Efron's bootstrap). So it knows only costs that were seen.
    """
    def share(of: typing.Callable[[Costs], Costs]) -> float:
        return 1 - sum(rate * statistics.fmean(of(costs)) for rate, costs in classes) / YEAR_SECONDS

    chance = random.Random(1)
    again = [share(lambda costs: chance.choices(costs, k=len(costs))) for _ in range(RESAMPLES)]
    return share(lambda costs: costs), percentile(again, 5)
