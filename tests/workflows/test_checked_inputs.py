"""The cluster refuses a start, a job or a completion whose value does not fit its type."""

from dataclasses import dataclass, field
from datetime import date
from typing import Annotated

import pydantic
import pytest
from annotated_types import Gt

from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.schedules_pb2 import ScheduleOptions
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import CompleteLater, InvalidArgument, Var, reveal, task, task_context, to_value, workflow
from konik.sdk.client.standalone import name_of
from konik.statemachine import version
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.earlier_versions import unchecked_values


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
    return reveal(bool(day or line or stock or secret or days))


@pytest.fixture(scope="module")
def engine():
    """Has a version of 0.7.0, which refuses only what a run could not read."""
    with unchecked_values():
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
    engine.settle()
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


@dataclass
class Refund:
    cents: Annotated[int, Gt(0)]
    is_approved: bool = False


def refunding(refund: Refund, is_blocked: bool, tries: Annotated[int, Gt(0)] = 0) -> int:
    return refund.cents


GOOD = {"refund": to_value(Refund(1)), "is_blocked": to_value(False)}


@pytest.mark.parametrize("decorator", [workflow, task])
@pytest.mark.parametrize(
    ("inputs", "field"),
    [
        ({"refund": to_value(Refund(-5))}, "refund/cents"),
        ({"refund": to_value({"cents": 1, "is_approved": None})}, "refund/is_approved"),
        ({"is_blocked": VariableValue()}, "is_blocked"),
        ({"tries": VariableValue()}, "tries"),
        ({"tries": to_value(-1)}, "tries"),
    ],
)
def test_a_start_is_checked_against_its_whole_type(decorator, inputs, field):
    cluster = Cluster(started := decorator(refunding))
    assert cluster.start(started, Refund(1), False, 0).result == 1  # Python does not check a default either.
    request = RunWfRequest(wf_spec_name=name_of(started), variables=GOOD | inputs)
    with pytest.raises(Refused, match=f"INVALID_ARGUMENT.*{field}: expected"):
        cluster.engine.call("RunWf", request, WfRun)


@pytest.mark.parametrize("is_job", [False, True])
@pytest.mark.parametrize(
    ("kind", "wrong", "right"),
    [(Refund, Refund(-5), Refund(5)), (Annotated[int, Gt(0)], -5, 5), (bool, None, True)],
)
def test_a_wrong_completion_is_refused_and_the_call_stays_open(kind, wrong, right, is_job):
    tokens = []

    @task
    def approve() -> kind:
        tokens.append(task_context().token)
        raise CompleteLater(60)

    @workflow
    def waits() -> kind:
        return approve()

    cluster = Cluster(waits)
    run = cluster.start(approve if is_job else waits)
    with pytest.raises(InvalidArgument, match="cannot take this result"):
        cluster.complete(tokens[0], wrong)
    cluster.complete(tokens[0], right)
    assert run.result == right
