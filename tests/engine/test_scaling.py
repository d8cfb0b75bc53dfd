"""Ten times the items cost a run at most thirteen times as much. Bytes and calls are counted, and nothing is timed."""

import cProfile
from contextlib import nullcontext

import pytest

from konik.bench.programs import SCALING, burn
from konik.testing import Cluster
from konik.testing.engine import MemoryView
from tests.capacities import limit_fuel
from tests.samples import sample

RATIO_MAX = 13


class MeasuringView(MemoryView):
    bytes_written = bytes_read = 0

    def write(self, changes):
        self.bytes_written += sum(len(key) + len(value or b"") for key, value in changes.items())
        super().write(changes)

    def get(self, key):
        value = super().get(key)
        self.bytes_read += len(key) + len(value or b"")
        return value

    def scan(self, start, stop):
        for key, value in super().scan(start, stop):
            self.bytes_read += len(key) + len(value)
            yield key, value


def cost_of(workflow, size, count_calls):
    cluster, items = Cluster(workflow), list(range(size))
    view = cluster.engine.view
    view.bytes_written = view.bytes_read = 0
    with cProfile.Profile() if count_calls else nullcontext() as profile:
        run = cluster.start(workflow, items)
    cost = {"bytes written": view.bytes_written, "bytes read": view.bytes_read}
    if count_calls:
        cost["function calls"] = sum(entry.callcount for entry in profile.getstats())
    assert run.result == 2 * sum(items)
    return cost


@pytest.mark.slow
@pytest.mark.parametrize(("size", "count_calls"), [(20, False), pytest.param(300, True, marks=pytest.mark.fuzz)])
@pytest.mark.parametrize("name", sample(SCALING, every=5))
def test_the_cost_of_a_run_is_linear_in_its_items(name, size, count_calls, monkeypatch):
    """Run it with `-s` to see the figures."""
    monkeypatch.setattr("konik.testing.engine.MemoryView", MeasuringView)
    small, large = (cost_of(SCALING[name], items, count_calls) for items in (size, 10 * size))
    ratios = {figure: round(large[figure] / small[figure], 2) for figure in small}
    print(f"\n{name}: {size} items {small}, {10 * size} items {large}, ratios {ratios}")
    assert max(ratios.values()) <= RATIO_MAX, ratios


def test_the_program_of_the_flooding_tenant_needs_most_of_a_million_units(monkeypatch):
    limit_fuel(monkeypatch, 1_000_000)
    cluster = Cluster(burn)
    assert cluster.start(burn, "flood").result is None
    assert cluster.engine.machine.near_limits.shares(cluster.engine.now_ms)["default", burn.name, "fuel"] > 0.5
