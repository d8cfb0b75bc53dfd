"""A proposed field that the person leaves alone arrives unchanged, whatever its serializers and aliases."""

from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated

import pytest
from pydantic import AliasPath, BaseModel, ConfigDict, Field, PlainSerializer, field_validator

from konik.sdk import Fixed, ask, task, workflow
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway

Cents = Annotated[Decimal, PlainSerializer(lambda euros: int(euros * 100))]


class Line(BaseModel):
    price: Annotated[Cents, Fixed()]


class Invoice(BaseModel):
    model_config = ConfigDict(populate_by_name=True)

    amount: Cents
    fee: Cents
    lines: list[Line]
    due: Annotated[datetime, PlainSerializer(lambda time: int(time.timestamp()))]
    city: str = Field(validation_alias=AliasPath("address", "city"))
    country: str = Field("unknown", validation_alias="land")
    postal_code: str = Field(alias="postalCode")
    note: str = ""

    @field_validator("fee", mode="before")
    @classmethod
    def from_cents(cls, cents):
        return Decimal(cents) / 100


PROPOSED = Invoice(
    amount=Decimal("19.99"),
    fee=250,
    lines=[Line(price=Decimal("4.5"))],
    due=datetime(2030, 3, 1, 10, tzinfo=UTC),
    city="Bonn",
    country="DE",
    postal_code="53111",
)
booked = []


@task
def book(invoice: Invoice) -> None:
    booked.append(invoice)


@workflow
def review(invoice: Invoice) -> None:
    book(ask(Invoice, group="finance", initial=invoice))


@pytest.mark.parametrize(
    ("sent", "changed"),
    [
        ({"note": "checked"}, {"note": "checked"}),
        ({"amount": "20.5"}, {"amount": Decimal("20.5")}),
        ({"address": {"city": "Ulm"}}, {"city": "Ulm"}),
        ({"land": "AT", "postal_code": "1010"}, {"country": "AT", "postal_code": "1010"}),
    ],
)
def test_an_answer_changes_only_the_fields_that_it_has(sent, changed):
    kit = Cluster(review)
    kit.start(review, PROPOSED)
    id = kit.forms()[0].id
    shown = kit.form(id).values
    assert (shown["amount"], shown["lines"], shown["due"]) == ("19.99", [{"price": "4.5"}], "2030-03-01T10:00:00Z")
    response = Gateway(kit.engine).post(f"/v1/forms/invoice/{id}?user=ada", sent)
    assert response.status < 300, response.json
    kit.skip(timedelta())
    assert dict(booked.pop()) == dict(PROPOSED) | changed


def test_a_missing_field_is_named_by_the_path_at_which_it_is_read():
    kit = Cluster(review)
    response = Gateway(kit.engine).post("/v1/workflows/review", {"invoice": {}})
    assert "/invoice/address/city" in response.wrong
