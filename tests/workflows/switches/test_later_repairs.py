"""Retracing begins at a run's last switch."""

from dataclasses import dataclass

import pytest

from konik.sdk import (
    FailedPrecondition,
    sleep,
    task,
)
from konik.statemachine import limits
from tests.workflows.retracing.library import DAY, charge, deploy, findings, made
from tests.workflows.switches.subscriptions import charged, costing, from_now_on, variables_at, with_points

pytestmark = pytest.mark.slow


@pytest.fixture
def switched(started):
    """It has paid 10 twice and 12 twice, and an operator has added 100 before the switch."""
    cluster, run = started(costing(10))
    run.set(total=110)
    cluster.skip(DAY)
    from_now_on(cluster, with_points())
    cluster.skip(2 * DAY)
    return cluster, run


@pytest.mark.parametrize("fuel", [1, limits.FUEL_PER_RETRACED_SLICE])
def test_a_fix_recomputes_the_rounds_and_first_values_since_the_switch(switched, monkeypatch, fuel):
    cluster, run = switched
    monkeypatch.setattr(limits, "FUEL_PER_RETRACED_SLICE", fuel)
    for bonus in (50, 70):
        deploy(cluster, with_points(bonus, 2))
        assert findings(run.migrate()) == [
            "the values that were kept at the last switch are not recomputed",
            "`points` changes",
        ]
        assert (run.variables["total"], run.variables["points"]) == (144, bonus + 4)


def test_a_migration_compares_the_calls_since_the_switch(switched):
    cluster, run = switched
    deploy(cluster, costing(10))
    assert "arguments:charge" in findings(run.migrate())


def test_a_run_stays_if_it_could_not_have_switched_to_the_new_code(switched):
    def once(seats: int = 1):
        charge(seats)

    cluster, run = switched
    deploy(cluster, once)
    assert findings(run.migrate())[0].startswith("its last switch does not lead to this code")


def test_a_rewind_reaches_the_first_step_after_the_switch_and_no_earlier_one(switched):
    cluster, run = switched
    with pytest.raises(FailedPrecondition, match="switched versions since that step"):
        run.rewind(to=1)
    run.set(price=5)
    run.rewind(to=run.read().switch_position + 1)
    assert (made(cluster)[-1], run.variables["total"]) == ("charge 5", 125)


def test_the_variables_at_the_switch_are_the_carried_ones(switched):
    cluster, run = switched
    position = run.read().switch_position
    assert variables_at(cluster, run, position) == {"seats": 1, "price": 12, "total": 120, "points": 0}
    assert variables_at(cluster, run, position + 3) == {"seats": 1, "price": 12, "total": 132, "points": 2}


@pytest.mark.parametrize("options", [{}, {"hold_failures": 5 * DAY}])
def test_code_that_fails_directly_after_the_switch_can_be_fixed(started, options):
    cluster, run = started(costing(10), **options)
    from_now_on(cluster, with_points(divisor=0), **options)
    assert charged(cluster) == []
    deploy(cluster, with_points(), **options)
    assert run.migrate().moved == 1
    assert (run.status, run.variables["total"]) == ("RUNNING", 22)


def test_a_call_that_fails_after_the_switch_is_rescued(started):
    cluster, run = started(costing(10))
    from_now_on(cluster, costing(-1))
    cluster.skip(DAY)
    run.set(price=3)
    run.rescue()
    assert run.variables["total"] == 13


@pytest.mark.parametrize("limit", ["HEAP_BYTES_RETRACED_MAX", "CELLS_COPIED_MAX"])
def test_a_heap_that_is_too_large_to_retrace_is_not_copied_and_still_switches(started, monkeypatch, limit):
    cluster, run = started(costing(10))
    from_now_on(cluster, costing(12))
    with monkeypatch.context() as patched:
        patched.setattr(limits, limit, 1)
        assert charged(cluster) == [12]
    with pytest.raises(FailedPrecondition, match="too many values"):
        run.rewind(to=charge)


@dataclass
class Row:
    number: int


@task
def load_rows() -> list[Row]:
    return [Row(each) for each in range(2_000)]


def test_a_large_result_from_before_the_switch_outlasts_its_task(started):
    def reading(cents):
        def read() -> int:
            rows = load_rows()
            for _ in range(6):
                charge(cents)
                sleep(DAY)
            return rows[-1].number

        return read

    cluster, run = started(reading(10), keep_steps=10)
    cluster.skip(2 * DAY)
    from_now_on(cluster, reading(12), keep_steps=10)
    cluster.skip(3 * DAY)
    run.rewind(to=charge)
    cluster.skip(DAY)
    assert run.result == 1_999
