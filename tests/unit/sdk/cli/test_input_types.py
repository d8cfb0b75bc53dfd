"""`konik start` reads an input as its Python type, and refuses one that does not fit before a run starts."""

import asyncio
import enum
from dataclasses import dataclass, field
from datetime import date, timedelta
from decimal import Decimal
from typing import Literal, NamedTuple, TypedDict
from unittest.mock import AsyncMock

import pydantic
import pytest

from konik.sdk import Client, from_value, struct, workflow
from konik.sdk.cli.commands.start import request_of
from konik.sdk.cli.errors import UsageError
from konik.sdk.transport.connection import Connection
from konik.testing import Cluster
from tests.unit.sdk.cli.runner import refusal


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


@dataclass
class Item:
    qty: int
    price: Decimal = Decimal(1)
    size: Size = Size.SMALL
    within: timedelta | None = None
    parts: list["Item"] = field(default_factory=list)


@struct(name="input-delay")
@dataclass
class Delay:
    length: timedelta


class Point(NamedTuple):
    x: float
    y: float = 0.0


class Labels(TypedDict):
    team: str


class Account(pydantic.BaseModel):
    model_config = pydantic.ConfigDict(extra="allow")
    user_name: str = pydantic.Field(alias="userName")
    ttl: timedelta = timedelta(0)


@workflow
def takes(
    d: timedelta | None = None,
    item: Item | None = None,
    delay: Delay | None = None,
    point: Point | None = None,
    labels: Labels | None = None,
    account: Account | None = None,
    counts: dict[str, int] | None = None,
    day: date | None = None,
    mode: Literal["fast", "slow"] = "fast",
) -> str:
    return "read"


class EngineClient:
    def __init__(self, engine):
        self.call = lambda *arguments: asyncio.sleep(0, engine.get(*arguments))


@pytest.fixture(scope="module")
def cluster():
    return Cluster(takes)


def variables(cluster, argument):
    return asyncio.run(request_of(EngineClient(cluster.engine), "takes", [argument])).variables


@pytest.mark.parametrize(
    ("argument", "expected"),
    [
        *((f"d={text}", timedelta(minutes=90)) for text in ("1h30m", "5400", "5.4e3", "PT1H30M", "01:30:00")),
        ("d=-5", timedelta(seconds=-5)),
        ('item={"qty": 5, "size": "l", "within": "2m"}', Item(5, size=Size.LARGE, within=timedelta(minutes=2))),
        ('item={"qty": 1, "parts": [{"qty": 2, "price": 0.5}]}', Item(1, parts=[Item(2, Decimal("0.5"))])),
        ('item={"qty": {"$int": "99999999999999999999"}}', Item(99999999999999999999)),
        ('delay={"length": "1h"}', Delay(timedelta(hours=1))),
        ("point=[1]", Point(1.0)),
        ('account={"userName": "a", "ttl": "1h", "note": 1}', Account(userName="a", ttl=timedelta(hours=1), note=1)),
        ("day=2026-12-31", date(2026, 12, 31)),
        ("mode=slow", "slow"),
    ],
)
def test_an_input_that_fits_reaches_the_workflow(cluster, argument, expected):
    ((name, value),) = variables(cluster, argument).items()
    assert from_value(value, type(expected)) == expected
    assert cluster.run_wf("takes", {name: value}).result == "read"


@pytest.mark.parametrize(
    ("argument", "message"),
    [
        ('item={"qyt": 5}', "item has no field 'qyt'; did you mean 'qty'?"),
        ("item={}", "item lacks the field 'qty'"),
        ('item={"qty": "5"}', 'item.qty: expected an integer, got "5"'),
        ('item={"qty": null}', "item.qty: expected an integer, got null"),
        ('item={"qty": 1, "price": "cheap"}', "item.price: expected a decimal number"),
        ('item={"qty": 1, "size": "xl"}', "item.size: expected one of s, l"),
        ('item={"qty": 1, "within": "soon"}', "item.within: expected a duration"),
        ('item={"qty": 1, "parts": [{"qty": true}]}', "item.parts[0].qty: expected an integer"),
        ('delay={"lenght": 1}', "delay has no field 'lenght'"),
        ("point=[1, 2, 3]", "point: expected a JSON array of 2 items"),
        ("labels={}", "labels lacks the field 'team'"),
        ("account={}", "account lacks the field 'userName'"),
        ('counts={"a": 1.5}', "counts.a: expected an integer"),
        ("day=tomorrow", "day: expected a date"),
        ("mode=quick", "mode: expected one of fast, slow"),
        ("d=1M", "minutes or months"),
    ],
)
def test_an_input_that_does_not_fit_is_named(cluster, argument, message):
    with pytest.raises(UsageError) as refused:
        variables(cluster, argument)
    assert message in str(refused.value)


def test_a_misspelt_field_exits_with_2_and_starts_no_run(cluster, monkeypatch):
    async def call(self, name, request, answer, **options):
        assert name != "RunWf"
        return cluster.engine.get(name, request, answer)

    monkeypatch.setattr(Client, "call", call)
    monkeypatch.setattr(Client, "_serving_run_id", AsyncMock(return_value=None))
    monkeypatch.delattr(Connection, "channel")
    assert "no field 'qyt'" in refusal("start", "takes", 'item={"qyt": 5}')
