"""Which differences between answers count, and which do not."""

from collections.abc import Iterator

import pytest
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.model import LHStatus, WfRun, WfRunId

from tests.compat import runner
from tests.compat.catalogue import Scenario
from tests.compat.recording import Record
from tests.compat.runner import Transcript, differences

SCENARIO = Scenario(lambda lh: None, ("execution 1",), "")


def run(id: str, status: int = LHStatus.COMPLETED, start: int = 0) -> WfRun:
    timestamp = Timestamp()
    timestamp.GetCurrentTime()
    timestamp.seconds += start
    return WfRun(id=WfRunId(id=id), status=status, start_time=timestamp, end_time=timestamp)


def text(*runs: WfRun) -> str:
    record = Record()
    for one in runs:
        record.add("GetWfRun", one)
    return str(record)


@pytest.fixture
def recorded(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, str]]:
    """The records, by scenario name."""
    records: dict[str, str] = {}
    monkeypatch.setattr(runner, "recorded", lambda feature: records)
    yield records


def test_random_ids_and_current_times_are_normalised() -> None:
    first, second = "0123456789abcdef" * 2, "fedcba9876543210" * 2
    assert text(run(first), run(second), run(first)) == text(run(second, start=-1), run(first), run(second))
    assert text(run(first), run(second)) != text(run(first), run(first))
    assert text(run("run")) != text(run("run", start=600))


def test_another_status_is_a_difference(recorded: dict[str, str]) -> None:
    recorded[SCENARIO.name] = text(run("run"))
    assert not differences(SCENARIO, Transcript(text(run("run")), frozenset()))
    assert "ERROR" in differences(SCENARIO, Transcript(text(run("run", LHStatus.ERROR)), frozenset()))


def test_a_message_may_differ_except_for_the_phrases_that_the_scenario_requires(recorded: dict[str, str]) -> None:
    def refused(message: str) -> str:
        record = Record()
        record.add_refusal("RunWf", "NOT_FOUND", message)
        return str(record)

    recorded[SCENARIO.name] = refused("there is no WfSpec wf")
    transcript = refused("Couldn't find specified WfSpec")
    assert not differences(SCENARIO, Transcript(transcript, frozenset({"WfSpec"})))
    assert differences(SCENARIO, Transcript(transcript, frozenset({"WfSpec wf"})))
    assert differences(SCENARIO, Transcript(transcript.replace("NOT_FOUND", "INTERNAL"), frozenset()))


def test_a_scenario_without_a_record_is_a_difference(recorded: dict[str, str]) -> None:
    assert "make reference" in differences(SCENARIO, Transcript("", frozenset()))
