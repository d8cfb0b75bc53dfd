"""The arithmetic of `konik bench scaling`."""

import pytest

from konik.bench.scaling.processes import GATEWAY, Process
from konik.bench.scaling.results import Figures, Results
from konik.bench.scaling.saturation import Window
from konik.bench.scaling.throttle import TICK_S, Bucket


@pytest.mark.parametrize("idle_ticks", [0, 10_000])
def test_a_busy_process_gets_its_share_however_long_it_was_idle(idle_ticks: int) -> None:
    bucket, running = Bucket(0.08), 0
    for _ in range(idle_ticks):
        bucket.account(TICK_S, 0.0)
    for _ in range(5_000):
        running += bucket.may_run
        bucket.account(TICK_S, TICK_S if bucket.may_run else 0.0)
    assert running / 5_000 == pytest.approx(0.08, abs=0.002)


def test_the_busiest_partition_is_compared_with_all_partitions_and_not_with_the_gateways() -> None:
    seconds = {("a", GATEWAY): 9.0, ("a", "partition 0"): 1.0, ("b", "partition 0"): 2.0, ("a", "partition 1"): 1.0}
    window = Window(10.0, 1000, {Process(*name, pid=0): used for name, used in seconds.items()})
    assert window.cpu_ms_per_task_by_part == {GATEWAY: 9.0, "partition 0": 3.0, "partition 1": 1.0}
    assert window.busiest_partition_percent == 75


def test_a_target_is_missed_or_met_and_one_that_was_not_measured_is_left_out() -> None:
    one = Figures(1000, 0.9, {}, {}, 100, throttled_tasks_per_s=100)
    four = Figures(800, 1.3, {}, {}, 26, throttled_tasks_per_s=310)
    assert {target.name: target.is_met for target in Results({}, {1: one, 4: four}).targets()} == {
        "CPU per task, ratio": False,
        "busiest partition (%)": True,
        "cores for 15,000 tasks/s, derived": True,
        "throttled throughput, ratio": False,
    }
    assert Results({}, {4: four}).targets() == []
