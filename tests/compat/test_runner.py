"""What counts as the same answer, and what does not."""

from collections.abc import Iterator

import pytest
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.model import LHStatus, WfRun, WfRunId

from tests.compat import runner
from tests.compat.catalogue import Scenario
from tests.compat.recording import Record
from tests.compat.runner import Told, differences

SCENARIO = Scenario(lambda lh: None, ("execution 1",), "")


def run(id: str, status: int = LHStatus.COMPLETED, start: int = 0) -> WfRun:
    moment = Timestamp()
    moment.GetCurrentTime()
    moment.seconds += start
    return WfRun(id=WfRunId(id=id), status=status, start_time=moment, end_time=moment)


def text(*runs: WfRun) -> str:
    record = Record()
    for one in runs:
        record.add("GetWfRun", one)
    return str(record)


@pytest.fixture
def recorded(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, str]]:
    """What is on record, by scenario."""
    records: dict[str, str] = {}
    monkeypatch.setattr(runner, "recorded", lambda feature: records)
    yield records


def test_random_ids_and_times_of_the_present_are_the_same_each_time() -> None:
    first, second = "0123456789abcdef" * 2, "fedcba9876543210" * 2
    assert text(run(first), run(second), run(first)) == text(run(second, start=-1), run(first), run(second))
    assert text(run(first), run(second)) != text(run(first), run(first))
    assert text(run("run")) != text(run("run", start=600))


def test_another_status_is_a_difference(recorded: dict[str, str]) -> None:
    recorded[SCENARIO.name] = text(run("run"))
    assert not differences(SCENARIO, Told(text(run("run")), frozenset()))
    assert "ERROR" in differences(SCENARIO, Told(text(run("run", LHStatus.ERROR)), frozenset()))


def test_a_message_may_be_worded_otherwise_but_for_what_the_scenario_says_itself(recorded: dict[str, str]) -> None:
    def refused(message: str) -> str:
        record = Record()
        record.add_refusal("RunWf", "NOT_FOUND", message)
        return str(record)

    recorded[SCENARIO.name] = refused("there is no WfSpec wf")
    told = refused("Couldn't find specified WfSpec")
    assert not differences(SCENARIO, Told(told, frozenset({"WfSpec"})))
    assert differences(SCENARIO, Told(told, frozenset({"WfSpec wf"})))
    assert differences(SCENARIO, Told(told.replace("NOT_FOUND", "INTERNAL"), frozenset()))


def test_what_is_not_on_record_is_a_difference(recorded: dict[str, str]) -> None:
    assert "make reference" in differences(SCENARIO, Told("", frozenset()))
