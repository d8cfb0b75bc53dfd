"""The cluster refuses a start whose input the run could not read."""

from dataclasses import dataclass, field
from datetime import date
from typing import Annotated

import pydantic
import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.schedules_pb2 import ScheduleOptions
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Var, to_value, workflow
from konik.statemachine import version
from konik.testing import Cluster
from konik.testing.engine import Refused


@dataclass
class Line:
    day: date
    tags: list[str] = field(default_factory=list)


class Stock(pydantic.BaseModel):
    count: int = pydantic.Field(gt=0)


@workflow
def reads(
    day: date | None = None,
    line: Line | None = None,
    stock: Stock | None = None,
    secret: Annotated[Stock | None, Var(masked=True)] = None,
    days: list[date] | None = None,
) -> bool:
    return bool(day or line or stock or secret or days)


@pytest.fixture(scope="module")
def engine():
    return Cluster(reads).engine


def start(engine, **inputs):
    variables = {name: to_value(value) for name, value in inputs.items()}
    return engine.call("RunWf", RunWfRequest(wf_spec_name="reads", variables=variables), WfRun)


@pytest.mark.parametrize(
    ("inputs", "message"),
    [
        ({"day": "20260105"}, "the input day does not fit its type: the value is not a valid date"),
        ({"line": {"day": 5}}, "Line.day: date is expected, not int"),
        ({"line": {}}, "Line.day: the field is missing"),
        ({"stock": {"count": -77}}, "Stock.count"),
    ],
)
def test_an_input_that_the_run_could_not_read_is_refused(engine, inputs, message):
    with pytest.raises(Refused, match="INVALID_ARGUMENT") as refused:
        start(engine, **inputs)
    assert message in refused.value.message


def test_the_refusal_says_nothing_about_a_masked_value(engine):
    with pytest.raises(Refused) as refused:
        start(engine, secret={"count": -77})
    assert refused.value.message == "the input secret does not fit its type"


@pytest.mark.parametrize("line", [{"day": "2026-01-05"}, {"day": "2026-01-05", "newer": 1}, {"day": None}, None])
def test_an_input_that_the_run_can_read_is_accepted(engine, line):
    assert start(engine, line=line).thread_runs[0].output.bool == (line is not None)


def test_a_large_input_is_left_to_the_run_which_reads_it_in_slices(engine):
    run = start(engine, days=["2026-01-05"] * 3_000 + ["soon"])
    assert "ValueError" in engine.get("GetWfRun", run.id, WfRun).failure.classes


def test_a_schedule_with_such_an_input_is_refused(engine):
    request = ScheduleWfRequest(
        wf_spec_name="reads", cron_expression="0 8 * * *", variables={"day": to_value("x")}, options=ScheduleOptions()
    )
    with pytest.raises(Refused, match="the input day does not fit"):
        engine.call("ScheduleWf", request)


def test_in_an_earlier_language_version_the_run_starts_and_fails(engine, monkeypatch):
    monkeypatch.setattr(version, "CHECKED_INPUTS", version.Change(version.KNOWN + 1))
    assert "ValueError" in start(engine, day="20260105").failure.classes
