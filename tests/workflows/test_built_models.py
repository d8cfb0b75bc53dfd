"""A workflow builds a pydantic model with validators in a step, with Python's result and exception."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import locally, module_of, outcome_of

PROGRAM = """
import enum
from datetime import date
from decimal import Decimal

from pydantic import BaseModel, Field, ValidationError, field_validator, model_validator

from konik.sdk import Masked, task, workflow

class Size(enum.Enum):
    SMALL = 1

class Line(BaseModel):
    cents: int

    @field_validator("cents")
    @classmethod
    def with_fee(cls, cents):
        if cents < 0:
            raise ValueError("it is negative")
        return cents + 100 // cents

class Order(BaseModel):
    name: str = Field(alias="Name", default="none")
    lines: list[Line] = []
    size: Size | None = None
    price: Decimal = Decimal(0)
    due: date | None = None

    @model_validator(mode="after")
    def in_capitals(self):
        self.name = self.name.upper()
        return self

class Plain(BaseModel):
    cents: int

class Cart(BaseModel):
    lines: list[Line]

@task
def show(order: Order) -> str:
    return repr(order)

def wrapped(lines):
    return Order(lines=lines)

@workflow
def flow(n: int, row: dict[str, int], card: Masked[str] = "4242"):
"""


def flow_of(body):
    return module_of(PROGRAM + textwrap.indent(body, "    ")).flow


@pytest.mark.parametrize(
    "body",
    [
        "return Line(cents=n).cents",
        "return Line(cents=str(n)).cents, Line(**row).cents, Line.model_validate(row).cents",
        "return show(Order(Name=f'a{n}', lines=[Line(cents=n)], size=Size.SMALL, price=Decimal(n) / 4))",
        "return show(Order(lines=[row, {'cents': '7'}], size=1, due=f'2026-01-1{abs(n)}'))",
        "return show(wrapped([Line(cents=n)]))",
        "return Line.model_validate(Line(cents=n)).cents",
        "return Line.model_validate(n).cents",
        "return Cart.model_validate({'lines': [row]}).lines[0].cents",
        "return Cart(lines=[row]).lines[0].cents",
        "data = {'id': 1, 'lines': [row]}\nreturn Cart(**data) == Cart(lines=data['lines'])",
        "data = {'id': 1, 'lines': [Line(cents=n)]}\nreturn Cart(**data).lines[0].cents",
        "data = {'size': Size.SMALL, 'lines': [row], 'price': Decimal(n)}\nreturn show(Order(Name='a', **data))",
        "return Cart(lines=[Line(cents=n)]).lines[0].cents",
        "return [Line(cents=each).cents for each in (n, n + 1)]",
        "try:\n    return Line(cents=n).cents\nexcept ValidationError as error:\n    return 'negative' in str(error)",
    ],
)
@pytest.mark.parametrize("n", [5, 0, -1])
def test_it_has_the_outcome_of_python(body, n):
    flow = flow_of(body)
    assert outcome_of(Cluster(flow).start(flow, n, {"cents": n})) == locally(flow, n, {"cents": n})


def test_a_model_without_validators_needs_no_step():
    flow = flow_of("return Plain.model_validate(row).cents")
    cluster = Cluster(flow)
    assert cluster.start(flow, 0, {"cents": 3}).result == 3
    assert cluster.calls == []


def test_a_secret_stays_one_inside_the_model():
    with pytest.raises(WorkflowSyntaxError, match="reveal"):
        flow_of("return Order(Name=card).name").compile()
