"""Values that Python code passes without thinking arrive as they were sent: naive datetimes, and unusual numbers."""

import math
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any
from unittest.mock import patch

import pytest
from pydantic import BaseModel, Field, FiniteFloat

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Event, KonikError, ValueConversionError, sleep, struct, task, to_value, workflow
from konik.sdk.resources import modules
from konik.statemachine.queries.plain_json.outgoing import plain
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version
from tests.workflows.python import module_of, outcome_of

NAIVE = datetime(2027, 10, 31, 2, 30, 0, 5, fold=1)  # noqa: DTZ001


@dataclass
class Row:
    created: datetime
    limit: float = 0.0


@struct(name="naive-visit")
@dataclass
class Visit:
    at: datetime


class Limits(BaseModel):
    finite: FiniteFloat = 0.0
    strict: Annotated[float, Field(allow_inf_nan=False)] = 0.0


ROUND_TRIP = """
from {module} import *

@task
def echo(value: {annotation}) -> {annotation}:
    return value

@workflow
def child(value: {annotation}) -> {annotation}:
    return value

@workflow
def flow(value: {annotation}) -> {annotation}:
    return child(echo(value))
"""


def round_trip(annotation):
    return module_of(ROUND_TRIP.format(module=__name__, annotation=annotation))


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        ("datetime", NAIVE, ...),
        ("datetime | None", NAIVE, ...),
        ("Row", Row(NAIVE, math.inf), ...),
        ("Visit", Visit(NAIVE), ...),
        ("list[Row]", [Row(NAIVE, -math.inf)] * 120, ...),
        ("dict", {"at": NAIVE, NAIVE: [NAIVE, math.inf]}, ...),
        ("dict[datetime, datetime]", {NAIVE: NAIVE}, ...),
        ("float", math.inf, ...),
        ("Decimal", 0, Decimal(0)),
        ("Decimal | None", 10**20, Decimal(10**20)),
    ],
    ids=lambda part: part if isinstance(part, str) else "",
)
def test_a_value_arrives_as_an_input_an_argument_and_a_result(annotation, value, expected):
    module = round_trip(annotation)
    cluster = Cluster(module.flow, module.echo)
    for started in (module.flow, module.echo):
        assert repr(cluster.start(started, value).result) == repr(value if expected is ... else expected)


arrived = Event("arrived", datetime)


@workflow
def await_arrival() -> datetime:
    return arrived.wait("key") + timedelta(days=1)


def test_an_event_can_be_a_naive_datetime():
    cluster = Cluster(await_arrival)
    run = cluster.start(await_arrival)
    cluster.send(arrived, "key", NAIVE)
    assert run.result == NAIVE + timedelta(days=1)


@task
def in_java(at: datetime | None, rows: list[Row]) -> None: ...


@workflow
def needs_instant(at: datetime, reader: str) -> None:
    if reader == "sleep":
        sleep(at)
    elif reader == "timeout":
        with suppress(TimeoutError):
            arrived.wait("key", timeout=at)
    elif reader == "declared task":
        in_java(at, [])
    else:
        in_java(None, [Row(at)])


@pytest.mark.parametrize("reader", ["sleep", "timeout", "declared task"])
def test_a_wait_and_a_declared_task_need_a_time_zone(reader):
    cluster = Cluster(needs_instant)
    cluster.replace(in_java, lambda at, rows: None)
    assert "no time zone" in outcome_of(cluster.start(needs_instant, NAIVE, reader))
    aware = cluster.start(needs_instant, cluster.now, reader)
    cluster.skip(timedelta(seconds=1))
    assert aware.status == "COMPLETED"


def test_a_declared_task_gets_a_naive_datetime_in_json():
    cluster = Cluster(needs_instant)
    assert cluster.start(needs_instant, NAIVE, "rows").status == "COMPLETED"
    assert cluster.calls == [("in-java", None, [Row(NAIVE)])]


def test_a_builder_workflow_is_sent_no_naive_datetime():
    for value in (NAIVE, [NAIVE], Row(NAIVE)):
        with pytest.raises(ValueConversionError, match="no time zone"):
            to_value(value)
    assert to_value(NAIVE, Any).str == NAIVE.isoformat(), "a TIMESTAMP variable would take it for UTC"


def test_plain_json_shows_no_offset():
    assert plain(to_value(NAIVE, datetime)) == NAIVE.isoformat()
    assert plain(to_value(Row(NAIVE), Row))["created"] == NAIVE.isoformat()


def test_another_sender_must_still_give_an_offset():
    flow = round_trip("Row").flow
    with pytest.raises(KonikError, match="created: expected a date and time"):
        Cluster(flow).start(flow, VariableValue(json_obj='{"created": "2027-01-01T09:00:00"}'))


@pytest.mark.parametrize("field", ["finite", "strict"])
def test_a_model_that_forbids_infinity_refuses_it(field):
    flow = round_trip("Limits").flow
    with pytest.raises(KonikError):
        Cluster(flow).start(flow, VariableValue(json_obj=f'{{"{field}": {{"$float": "inf"}}}}')).result  # noqa: B018


@pytest.mark.parametrize(("annotation", "value"), [("datetime", NAIVE), ("Row", Row(NAIVE)), ("float", math.inf)])
def test_version_8_refuses_these_inputs(any_version, annotation, value):
    with patch.object(modules, "LANGUAGE", 8):
        module = round_trip(annotation)
        old_program = Cluster(module.flow)
    with pytest.raises(KonikError, match="do not fit"):
        old_program.start(module.flow, value)
    with pytest.raises(KonikError, match="do not fit"):
        cluster_of_version(8).start(module.echo, value)


PASSING_NONE = """
from {module} import *
from enum import Enum
from typing import Literal, TypedDict

class Size(Enum):
    SMALL = "s"

class Entry(TypedDict):
    name: str

@task
def find() -> dict:
    return {{"none": None}}

@task
def show(value: {annotation}) -> str:
    return repr(value)

@workflow
def flow() -> tuple[str, {annotation}]:
    none = find()["none"]
    return show({value}), {value}
"""


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        ("str", "none"),
        ("Row", "none"),
        ("Row", "Row(none)"),
        ("Entry", "{'name': none}"),
        ("tuple[Size, Literal['a'], list[int], int | str]", "(none, none, none, none)"),
    ],
)
def test_a_task_and_a_client_get_none_for_a_type_that_is_not_optional(annotation, value):
    flow = module_of(PASSING_NONE.format(module=__name__, annotation=annotation, value=value)).flow
    assert Cluster(flow).start(flow).result == flow()
