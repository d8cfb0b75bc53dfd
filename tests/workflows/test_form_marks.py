"""A mark that can have no effect on a form's field is refused."""

from dataclasses import dataclass, make_dataclass
from datetime import date
from decimal import Decimal
from typing import Annotated, Literal

import pytest
from pydantic import BaseModel

from konik.sdk import Buttons, Labels, Multiline, Total, WorkflowSyntaxError, ask, workflow

Euros = Annotated[Decimal, Total()]


@dataclass
class Line:
    amount: Annotated[int, Total()]


@dataclass
class Dated:
    day: Annotated[date, Total()]


class Claim(BaseModel):
    amount: Annotated[int, Total()] | None


@dataclass
class Payout:
    amount: Euros


def asking(form):
    @workflow
    def flow() -> None:
        ask(form, group="finance")

    return flow


def with_field(annotation):
    return make_dataclass("Form", [("field", annotation)])


@pytest.mark.parametrize(
    ("form", "problem"),
    [
        (Line, r"Total\(\) has no effect on Line.amount"),
        (Claim, "Claim.amount"),
        (with_field(Line), "Line.amount"),
        (with_field(list[Dated]), "Dated.day"),
        (with_field(Annotated[list[Line], Total()]), "Form.field"),
        (with_field(Annotated[str, Buttons()]), "choices"),
        (with_field(Annotated[int, Labels({1: "One"})]), "choices"),
        (with_field(Annotated[int, Multiline()] | None), "a string"),
    ],
)
def test_a_mark_without_an_effect_is_refused(form, problem):
    with pytest.raises(WorkflowSyntaxError, match=problem):
        asking(form).compile()


@pytest.mark.parametrize(
    "form",
    [
        Payout,
        with_field(list[Line] | None),
        with_field(tuple[Line, ...]),
        with_field(Annotated[Literal[1, 2], Buttons(), Labels({1: "One"})]),
        with_field(Annotated[bool | None, Buttons()]),
        with_field(Annotated[str | None, Multiline()]),
    ],
)
def test_a_mark_that_fits_or_comes_from_an_alias_is_accepted(form):
    assert asking(form).compile()


def test_the_row_of_a_table_can_also_be_a_form():
    @workflow
    def collect() -> None:
        line = ask(Line, group="sales")
        ask(Payout, group="finance", show=[line])

    assert collect.compile()
