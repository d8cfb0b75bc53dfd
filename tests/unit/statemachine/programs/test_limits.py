"""No program can take unbounded time, memory, stack or storage."""

import tracemalloc

import pytest

from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.programs.session import ProgramFailed, Session
from tests.unit.statemachine.programs.harness import PythonRun, linked, only_the_promised_stack
from tests.unit.statemachine.programs.hostile import HOSTILE


def stop(source, fuel):
    run, program = PythonRun(), linked(source)
    session = Session(run.module, run.host)
    session.meter.refill(fuel)
    with pytest.raises(ProgramFailed) as failed:
        session.run(program, 0)
    session.commit()
    assert failed.value.failure.classes == ["LimitExceeded", "BaseException"], source
    assert "limit" in failed.value.failure.message
    assert session.meter.used < fuel + 1_000
    assert run.host.bytes_written < 20 * fuel
    return failed.value.failure


@pytest.mark.slow
def test_hostile_programs_are_stopped():
    with only_the_promised_stack():
        for name, source in HOSTILE.items():
            failure = stop(source, FUEL_MAX if "deep" in name.split() and name != "deep exceptions" else 30_000)
            assert ("nesting" in failure.message) >= ("deep" in name and name != "deep exceptions"), name


@pytest.mark.slow
@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_programs_are_stopped_with_all_their_fuel(name):
    tracemalloc.start()
    try:
        with only_the_promised_stack():
            stop(HOSTILE[name], FUEL_MAX)
        assert tracemalloc.get_traced_memory()[1] < 50_000_000
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize(
    ("source", "limit"),
    [
        ("while True:\n  pass", "fuel limit of 1,000,000"),
        ("2**256", "limit of 256 bits"),
        ("[0] * 250001", "limit of 250,000 items"),
        ("'a' * (2**23 + 1)", "limit of 8,388,608 characters"),
        ("decimal.Decimal('1e999') * 10", "Decimal exceeded the limit"),
    ],
)
def test_the_failure_names_the_limit(source, limit):
    assert limit in PythonRun().step(source).message


def test_a_limit_passes_through_try_and_keeps_what_was_written():
    run = PythonRun()
    failure = run.step("a = [1]\ntry:\n  a.append(2)\n  2**999\nexcept:\n  a.append(3)\nfinally:\n  a.append(4)")
    assert (failure.failure_name, run["a"]) == ("VAR_ERROR", [1, 2])


def test_a_stored_dict_stays_consistent_wherever_the_fuel_runs_out():
    start = PythonRun()
    start.step("a = dict.fromkeys(range(47))")
    for fuel in range(0, 1_100, 7):
        run = PythonRun()
        run.host.cells = dict(start.host.cells)
        session = Session(run.module, run.host)
        session.meter.refill(fuel)
        with pytest.raises(ProgramFailed):
            session.run(linked("for i in range(99):\n  a[-i] = 1\n  a.pop(i + 30, 0)\n  a[99 + i] = 2"), 0)
        session.commit()
        run.step("r = len({len(a), len([k for k in a if k in a]), len(list(a))})")
        assert run["r"] == 1
