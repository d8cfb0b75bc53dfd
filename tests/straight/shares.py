"""Formats the counts of `Machine.paths`."""

from collections import Counter
from collections.abc import Iterator


def table(paths: Counter[tuple[str, str]]) -> Iterator[str]:
    """Yields a line for each method, with its share on the straight path and the reasons for the rest, and a total."""
    totals = Counter[str]()
    for (method, _), count in paths.items():
        totals[method] += count
    for method, total in totals.most_common():
        reasons = [f"{reason} {count:,}" for (each, reason), count in paths.most_common() if each == method and reason]
        yield _line(method, paths[method, ""], total, ", ".join(reasons))
    yield _line("all", sum(paths[method, ""] for method in totals), totals.total(), "")


def _line(name: str, straight: int, total: int, reasons: str) -> str:
    return f"{name:<32}{straight:>9,} of {total:>9,} {straight / (total or 1):>5.0%}  {reasons}".rstrip()
