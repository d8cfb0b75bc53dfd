"""pydantic itself judges a string for a plain model's field, in a step that only an unusual string needs."""

import textwrap
from datetime import timedelta

import pytest

from konik.sdk import RunFailed
from konik.testing import Cluster
from tests.workflows.python import module_of
from tests.workflows.secrets.reader import answers

PROGRAM = """
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

import pydantic
from pydantic import BaseModel, ValidationError

from konik.sdk import Masked, parallel, reveal, sleep, task, workflow

class Item(BaseModel):
    count: int = 1
    share: float = 0.5
    price: Decimal = Decimal(0)
    due: date | None = None
    at: datetime | None = None
    id: UUID | None = None

class Cart(BaseModel):
    items: list[Item]

@pydantic.dataclasses.dataclass
class Line:
    count: int

@dataclass
class Row:
    text: str

    @property
    def count(self):
        return Item(count=self.text).count

def parsed(row):
    try:
        return Item(**row).count
    except ValidationError:
        return -1

def doubled(row):
    return 2 * parsed(row)

@workflow
def flow(row: dict[str, Any]) -> str:
    try:
BODY
    except ValidationError:
        return "invalid"
"""


def flow_of(body, program=PROGRAM):
    return module_of(program.replace("BODY", textwrap.indent(body, " " * 8))).flow


def assert_as_in_python(flow, rows):
    cluster = Cluster(flow)
    assert [cluster.start(flow, row).result for row in rows] == [flow.function(dict(row)) for row in rows]


def test_the_strings_of_real_rows_get_the_verdict_of_pydantic():
    texts = {
        "count": [" 12\n", "12.0", "1.5", "12 kg", "N/A", "1_000"],
        "share": [" 1.5", "1,5"],
        "price": ["$5", " 5.50"],
        "due": ["12/03/2026", "2026-01-05T00:00"],
        "at": ["next week", "1767225600"],
        "id": ["order-17", "urn:uuid:00000000-0000-0000-0000-000000000001"],
    }
    flow = flow_of(
        "item = Item(**row)\nreturn f'{item.count} {item.share} {item.price} {item.due} {item.at} {item.id}'"
    )
    assert_as_in_python(flow, [{name: text} for name in texts for text in texts[name]])


@pytest.mark.parametrize(
    "body",
    [
        "return str(Item(count=row['count']).count)",
        "return str(Item.model_validate(row).count)",
        "return str(Item(share=2, **row).count)",
        "return str(Cart(items=[row, {'count': 2}]).items[0].count)",
        "return str(Line(row['count']).count)",
        "return str([Item(**each).count for each in [row, {}]])",
        "return str(sum(Item(count=text).count for text in row.values()))",
        "return str(doubled(row))",
        "return str((len(row), Item(count=row.pop('count')).count, len(row)))",
        "return str(parsed(row)) + str(sorted([{'count': '2'}, {}], key=parsed))",
    ],
)
def test_pydantic_decides_wherever_a_step_can_stand(body):
    assert_as_in_python(flow_of(body), [{"count": text} for text in ("12", " 12.0", "12 kg")])


def test_a_masked_string_stays_masked():
    program = PROGRAM.replace("row: dict[str, Any]", "row: Masked[dict[str, Any]]")
    cluster = Cluster(flow := flow_of("return reveal(str(Item(**row).count > 0))", program))
    runs = [cluster.start(flow, {"count": text}) for text in (" 987654321.0", "987654321 kg")]
    assert [run.result for run in runs] == ["True", "invalid"]
    assert not any("987654321" in str(list(answers(cluster.engine, run.id))) for run in runs)


def test_usual_values_need_no_worker():
    cluster = Cluster(flow := flow_of("return str(Item(**row).count)"))
    assert [cluster.start(flow, {"count": each}).result for each in (3, "3", "many")] == ["3", "3", "invalid"]
    assert not cluster.calls


def test_typed_arguments_add_no_task():
    assert not flow_of("return str(Cart(items=[Item(count=len(row), share=len(row) / 2)]).items[0].count)").tasks


@pytest.mark.parametrize(
    "body",
    [
        "return min(row.values(), key=lambda text: Item(count=text).count)",
        "return str(Row(row['count']).count)",
        "total = 0\nfor text in parallel(row.values()):\n    total += Item(count=text).count\nreturn str(total)",
    ],
)
def test_code_in_which_no_step_can_stand_still_runs(body):
    assert_as_in_python(flow_of(body), [{"count": "12"}, {"count": "many"}])


def test_without_a_step_an_unusual_string_is_unsupported():
    cluster = Cluster(flow := flow_of("return str(Row(row['count']).count)"))
    with pytest.raises(RunFailed, match="not supported in a workflow"):
        _ = cluster.start(flow, {"count": "12 kg"}).result


def test_the_model_can_change_while_runs_are_live():
    body = "sleep(60)\nreturn str(Item(**row).count)"
    cluster = Cluster(flow := flow_of(body))
    run = cluster.start(flow, {"count": "12"})
    cluster.deploy(flow_of(body, PROGRAM.replace("share: float = 0.5", "portion: str")))
    cluster.skip(timedelta(minutes=1))
    assert run.result == "12"
