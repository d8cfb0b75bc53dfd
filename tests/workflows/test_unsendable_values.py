"""The deploy refuses a line that certainly sends what a run cannot send, and accepts code that corrects the value."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import module_of

PROGRAM = """
from collections.abc import Sequence
from dataclasses import asdict, astuple, dataclass
from datetime import UTC, date, datetime, time, timedelta
from enum import Enum, IntEnum
from typing import Any
from pydantic import BaseModel, ConfigDict
from konik.sdk import *

class Status(Enum):
    OK = "ok"

class Level(IntEnum):
    LOW = 1

@dataclass
class Order:
    status: Status

    def confirm(self) -> None:
        self.status = Status.OK

@dataclass
class Parcel:
    order: Order

@dataclass
class Draft:
    status: Status | None = None

@dataclass
class Visit:
    at: datetime

@struct
@dataclass
class Stay:
    at: datetime

class Model(BaseModel):
    status: Status = Status.OK

class PlainModel(BaseModel):
    model_config = ConfigDict(use_enum_values=True)
    status: Status

class Booking(BaseModel):
    at: datetime

class Declined(Failure):
    content: dict

NAIVE = datetime(2027, 5, 1)
asked, published = Request("asked", str, reply=dict), WorkflowEvent("published", dict)

@task
def take(value: Any) -> None: pass

@task
def remind(at: datetime | None, others: list[datetime] = [], visit: Visit | None = None) -> None: pass

@task
def book(booking: Booking) -> None: pass

@task
def in_java(at: datetime | None, others: list = [], visit: Visit | None = None, stay: Stay | None = None) -> None: ...

@task
def orders() -> list[Order]: return [Order(Status.OK)]

@task
def rows() -> list[dict]: return [{{"order": "o-1", "day": date(2027, 5, 1)}}]

def context(order):
    found = {{"id": 1}}
    found["order"] = order
    return found

def described(order: Order, is_raw: bool) -> dict:
    return {{"order": order if is_raw else order.status.value}}

def simplify(row: dict) -> None:
    row["status"] = "ok"

@workflow
def flow(order: Order, numbers: Sequence[int], text: str = '', given: dict = {{}}){}:
{}
"""
LOST, NAIVE = "would arrive as plain JSON", r"no time zone. Write datetime\(…, tzinfo=UTC\)"


def program(body, returns=""):
    return PROGRAM.format(returns, textwrap.indent(body, "    "))


@pytest.mark.parametrize(
    ("body", "returns", "message"),
    [
        ("return {'status': Status.OK}", " -> dict[str, Any]", f"in the workflow's result, .* Status {LOST}"),
        ("if text: return {}\nrow = {'status': Status.OK}; row['n'] = 1\nreturn row", " -> dict", LOST),
        ("return 1, [order]", " -> tuple[int, list]", LOST),
        ("return order", "", "has no annotation, .* Write `-> Order`"),
        ("return order", " -> Any", LOST),
        ("order.status = Status.OK; return order", " -> Any", LOST),
        ("return Draft().status", "", r"Write `-> Status \| None`"),
        ("return [Order(Status.OK) for _ in numbers[1:]]", " -> list", LOST),
        ("found = []\nfor _ in numbers: found.append(order)\nreturn found", " -> list", LOST),
        ("@interrupt(asked)\ndef reply(text: str) -> dict: return {'order': order}", "", f"reply, .*{LOST}"),
        ("restart(order, numbers, given={'order': order})", "", LOST),
        ("given['order'] = order; take(given)", "", LOST),
        ("published.throw({'order': order})", "", LOST),
        ("for it in orders(): it.status = Status.OK; take({'order': it})", "", LOST),
        ("for it in orders()[:5]: it.confirm(); take({'order': it})", "", LOST),
        ("found = orders(); found[0].status = Status.OK; take({'orders': found})", "", LOST),
        ("take([max(orders(), key=lambda it: -len(it.status.value))])", "", LOST),
        ("take(context(order))", "", LOST),
        ("row = {'n': 1}; row.update(order=orders()[0]); take(row)", "", LOST),
        ("take(given | {'order': order})", "", LOST),
        ("row = {'n': 1}; take(row); row = {'order': order}; take(row)", "", LOST),
        ("return rows()[0].get('order').status.value", "", "no field status, because it is an untyped part"),
        ("for row in rows(): take(row['order'].status.value)", "", "no field status"),
        ("take(asdict(order))", "", f"Status {LOST}"),
        ("take([astuple(Parcel(order))])", "", f"Status {LOST}"),
        ("return asdict(order)", " -> dict", f"Status {LOST}"),
        ("return Model().model_dump()", " -> dict", f"Status {LOST}"),
        ("in_java(NAIVE)", "", NAIVE),
        ("at = datetime.strptime(text, '%Y-%m-%d')\nin_java(at)", "", NAIVE),
        ("in_java(None, stay=Stay(datetime.combine(date(2027, 5, 1), time(9))))", "", NAIVE),
        ("in_java(datetime(2027, 5, 1))", "", NAIVE),
        ("ask(Draft, group='')", "", "the form's group is empty"),
        ("ask(Draft, user=' ', group='g')", "", "the form's user is empty"),
        ("ask(Draft, group='g', escalate=[reassign(timedelta(1), user='')])", "", "the form's user is empty"),
    ],
)
def test_the_deploy_refuses_the_line(body, returns, message):
    text = program(body, returns)
    with pytest.raises(WorkflowSyntaxError, match=message) as refusal:
        module_of(text).flow.compile()
    assert refusal.value.lineno == text.count("\n")


@pytest.mark.parametrize(
    "body",
    [
        "row = asdict(order); row['status'] = order.status.value; take(row); return row",
        "row = {'status': Status.OK}; same = row; row['status'] = 'ok'; return [same]",
        "row = {}; row['a'] = order; row['a'] = 1; return row",
        "row = {'status': Status.OK}; del row['status']; return row",
        "row = asdict(order); row.pop('status'); return row",
        "row = asdict(order); row.update(status='ok'); return row",
        "row = asdict(order); row |= {'status': 'ok'}; return row",
        "row = asdict(order); simplify(row); return row",
        "rows = [asdict(order)]\nfor row in rows: row['status'] = 'ok'\nreturn rows",
        "row = dict(given); row['a'] = order; row['a'] = 1; return row",
        "rows = [order]; rows[0] = 1; return rows",
        "return {**asdict(order), 'status': 'ok'}",
        "return {**{'status': Status.OK}, 'status': 'ok'}",
        "return dict(asdict(order), status='ok'), asdict(order) | {'status': 'ok'}",
        "return asdict(Draft()), Model().model_dump(mode='json'), Model().model_dump(exclude={'status'})",
        "return PlainModel(status='ok').model_dump()",
        "return numbers",
        "order.status = order.status.value if text else order.status.name; take(asdict(order)); take([order.status])",
        "row = {'n': 1}; first = row; row = {'order': order}; take(first)",
        "row = {'order': order}; row.update(order=1); take(row)",
        "row = context(order); row['order'] = 1; take(row)",
        "take(described(order, False))",
        "row = rows()[0]; row['order'] = order; return row['order'].status.value, row['day'].year",
        "return [row['order'].status.value for row in rows() if isinstance(row['order'], Order)]",
        "rows = [order]; rows = [it.status.value for it in rows]; return rows, [row for row in rows]",
        "found = order; found = None; return found",
        "level = Level(numbers[0]); return -level, abs(level), max(level, 5), {'a': order}.get('b', 1)",
        "return [[order], [1]][1], [order][:0]",
        "book(Booking(at=datetime(2027, 5, 1))); return datetime(2027, 5, 1, tzinfo=UTC), [NAIVE]",
        "remind(NAIVE, [datetime(2027, 5, 1)], Visit(NAIVE))",
        "in_java(None, [datetime(2027, 5, 1)], Visit(NAIVE))",
        "at = NAIVE; at = at.replace(tzinfo=UTC); remind(at)",
        "at = NAIVE; at, _ = at.replace(tzinfo=UTC), 1; remind(at)",
        "at = NAIVE; remind(at if at.tzinfo else at.replace(tzinfo=UTC))",
        "visit = Visit(NAIVE); visit.at = NAIVE.replace(tzinfo=UTC); remind(None, visit=visit)",
        "try: raise Declined({'order': order})\nexcept Declined: return 1",
    ],
)
def test_correct_code_runs(body):
    module = module_of(program(body))
    arguments = module.Order(module.Status.OK), [1]
    assert Cluster(module.flow).start(module.flow, *arguments).result == module.flow(*arguments)


HELD = """
try:
    undo(take, 1)
    found = [1]
    for it in orders():
        found.insert(0, {})
    {}
except BaseException:
    take("caught")
return "sent"
"""


@pytest.mark.parametrize("sending", ["take(found)", "published.throw({'found': found})", "return found"])
def test_a_run_that_sends_what_the_deploy_could_not_see_is_held_until_it_is_migrated(sending):
    old, new = (module_of(program(HELD.format(item, sending).strip())) for item in ("it", "it.status.value"))
    cluster = Cluster(old.flow)
    run = cluster.start(old.flow, old.Order(old.Status.OK), [])
    (incident,) = cluster.incidents()
    assert run.is_held and f"class Order {LOST}" in incident.error and cluster.calls == [("orders",)]
    cluster.deploy(new.flow, migrate=True)
    assert run.result == new.flow(new.Order(new.Status.OK), [])
