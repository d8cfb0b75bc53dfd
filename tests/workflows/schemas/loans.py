"""A form with every kind of field, and a way to answer it with plain JSON."""

import json
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Annotated, Literal, TypedDict
from uuid import UUID, uuid4

from annotated_types import Ge, MaxLen
from msgspec import Meta
from typing_extensions import Doc

from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Event, Multiline, ask, workflow
from konik.sdk.client.open_forms import FormId
from konik.statemachine.rejection import Code, fields_of


class Decision(Enum):
    APPROVE = "approve"
    REJECT = "reject"


class Grade(IntEnum):
    A = 1
    B = 2


@dataclass
class Asset:
    kind: Literal["house", "car"]
    value: Annotated[Decimal, Ge(0)]
    valued: datetime | None = None
    grade: Grade = Grade.A


@dataclass
class Guarantor:
    name: Annotated[str, MaxLen(5)]


class Address(TypedDict):
    city: Annotated[str, Meta(min_length=1)]


@dataclass
class Review:
    """Check the model's draft."""

    decision: Decision
    amount: Annotated[Decimal, Meta(gt=0, multiple_of=0.01, title="Sum", description="In euros.")]
    first_payment: Annotated[date, Ge(date(2030, 1, 1))] | None = None
    reason: Annotated[str, Multiline(), Doc("The customer reads this."), Meta(min_length=3)] = ""
    grade: Grade = Grade.B
    grace: timedelta = timedelta(days=1)
    assets: Annotated[list[Asset], MaxLen(60)] = field(default_factory=list)
    months: list[Annotated[int, Ge(1)]] = field(default_factory=list)
    fees: dict[date, Decimal] = field(default_factory=dict)
    span: tuple[int, date] | None = None
    security: Asset | Guarantor | None = None
    address: Address | None = None
    reference: UUID = field(default_factory=uuid4)


VALUED = Event("valued", Asset)
GOOD = {"decision": "approve", "amount": "12000.10"}


@workflow
def reviewed() -> Review:
    return ask(Review, group="credit")


@workflow
def valued(key: Annotated[str, Doc("The loan.")], share: Decimal = Decimal("0.5")) -> Decimal:
    return VALUED.wait(key).value * share


def value_of(document):
    if document is None or isinstance(document, VariableValue):
        return document or VariableValue()
    case = {dict: "json_obj", list: "json_arr", float: "double"}.get(type(document), type(document).__name__)
    return VariableValue(**{case: json.dumps(document) if case.startswith("json") else document})


def request_for(form, fields, kind=CompleteUserTaskRunRequest):
    results = {name: value_of(each) for name, each in fields.items()}
    return kind(user_task_run_id=FormId.parse(form.id).task, results=results, user_id="carl")


def wrong_fields(cluster, fields, form=None, *, is_strict=True):
    """Answers the only open form, and returns the fields of the refusal."""
    request = request_for(form or cluster.forms()[0], fields)
    request.check_constraints = is_strict
    result = cluster.engine.answer("CompleteUserTaskRun", request)
    wrong = fields_of(result.code, result.body)
    assert wrong or result.code is Code.OK, result.message
    return wrong
