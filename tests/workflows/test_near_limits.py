"""Ordinary code over thousands of records fits the fuel limit, and a metric shows the workflows that near a limit."""

from dataclasses import dataclass
from datetime import date
from decimal import Decimal

import pytest

from konik.sdk import task, workflow
from konik.statemachine.limits.near_limits import KEPT_MS, SERIES_MAX, NearLimits
from konik.statemachine.programs import meter
from konik.testing import Cluster
from tests.capacities import limit_fuel


@dataclass
class Row:
    id: int
    customer: str
    amount: Decimal
    due: date


@task
def load(n: int) -> list[Row]:
    return [Row(i, f"c{i % 101}", Decimal(i * 31 % 997), date(2030, 1, 1 + i % 28)) for i in range(n)]


@task
def resize(text: str, size: int) -> str:
    return "a" * size


@workflow
def ordered(n: int) -> int:
    return len(sorted(load(n), key=lambda r: (r.due, r.amount)))


@workflow
def report(n: int) -> int:
    return "".join(f"{r.id},{r.customer},{r.amount:.2f},{r.due.isoformat()}\n" for r in load(n)).count("\n")


@workflow
def skipping(n: int) -> int:
    for row in load(n):
        if row.id == n - 1:
            resize(row.customer, 0)
    return n


@workflow
def distinct(n: int) -> int:
    seen = []
    for row in load(n):
        if row.id not in seen:
            seen.append(row.id)
    return len(seen)


@task
def load_dicts(n: int) -> list[dict[str, int]]:
    return [{"id": i, "customer": i % 500, "amount": 1} for i in range(n)]


@workflow
def grouped(n: int) -> int:
    groups = {}
    for row in load_dicts(n):
        groups.setdefault(row["customer"], []).append(row["id"])
    return sum(len(group) for group in groups.values())


@task
def load_pairs(start: int) -> list[tuple[str, int]]:
    return [("t", start + i) for i in range(2000)]


@workflow
def searches() -> list[int]:
    old, new = load_pairs(0), load_pairs(1000)
    found = [sum(pair not in old for pair in new)]
    resize("", 0)
    ids = list(range(2000))
    table = {i: i + 1000 for i in ids}
    found += [sum(i in table.values() for i in ids), sum(ids.count(i) for i in ids)]
    for i in range(1000, 2000):
        ids.remove(i)
    return [*found, sum(ids.pop(0) not in ids for _ in range(1000))]


@workflow
def passes(given: str, argument: int, result: int) -> None:
    resize("a" * argument, result)


def shares(cluster):
    return cluster.engine.machine.near_limits.shares(cluster.engine.now_ms)


@pytest.mark.slow
@pytest.mark.parametrize("flow", [ordered, report, skipping, distinct, grouped], ids=lambda flow: flow.name)
def test_8000_records_need_less_than_a_million_units(monkeypatch, flow):
    limit_fuel(monkeypatch, 1_000_000)
    assert Cluster(flow).start(flow, 8000).result == 8000


def test_code_that_needs_more_than_half_of_its_fuel_shows_in_the_metric(monkeypatch):
    limit_fuel(monkeypatch, 10_000)
    cluster = Cluster(ordered)
    size = next(size for size in range(10, 1000, 10) if cluster.start(ordered, size).result and shares(cluster))
    assert size > 10 and 0.5 < shares(cluster)["default", "ordered", "fuel"] < 1


@pytest.mark.slow
def test_repeated_searches_among_2000_ids_fit(monkeypatch):
    limit_fuel(monkeypatch, 1_000_000)
    assert Cluster(searches).start(searches).result == [1000, 1000, 2000, 1000]


@pytest.mark.parametrize("sizes", [(780_000, 0, 0), (0, 780_000, 0), (0, 0, 780_000), (500_000,) * 3])
def test_a_value_of_more_than_half_the_limit_shows_in_the_metric(monkeypatch, sizes):
    monkeypatch.setattr(meter, "LARGE", meter.SMALL)
    cluster = Cluster(passes)
    assert cluster.start(passes, "a" * sizes[0], *sizes[1:]).result is None
    expected = {("default", "passes", "value_size"): 0.75} if 0 in sizes else {}
    assert shares(cluster) == pytest.approx(expected, abs=0.01)


def test_the_metric_keeps_the_peaks_of_the_latest_workflows_for_an_hour():
    near = NearLimits()
    near.note("t", "w", "fuel", 0.9, 0)
    near.note("t", "w", "fuel", 0.6, 1)
    assert (near.shares(KEPT_MS), near.shares(KEPT_MS + 1)) == ({("t", "w", "fuel"): 0.9}, {})
    for number in range(SERIES_MAX):
        near.note("t", str(number), "fuel", 0.6, 2)
    assert list(near.shares(2).values()) == [0.6] * SERIES_MAX
