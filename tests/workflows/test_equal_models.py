"""A model arrives equal at a Python task, whatever its validators, serializers, aliases and extra fields do."""

import json
from dataclasses import dataclass, replace
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any

import msgspec
import pydantic
import pytest
from pydantic import (
    AliasChoices,
    AliasPath,
    BaseModel,
    Field,
    PrivateAttr,
    RootModel,
    SecretStr,
    field_serializer,
    field_validator,
    model_serializer,
    model_validator,
)

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Stored, ValueConversionError, from_value, task, to_value, validate, workflow
from konik.sdk.errors import InvalidArgument
from konik.sdk.values.building import built
from konik.testing import Cluster

received = []
calendar = {"today": date(2030, 1, 1)}


@pytest.fixture(autouse=True)
def _reset():
    received.clear()
    calendar["today"] = date(2030, 1, 1)


class Charge(BaseModel):
    amount: Decimal
    pin: str | None = None

    @field_serializer("amount")
    def in_cents(self, amount):
        return int(amount * 100)

    @field_serializer("pin")
    def left_out(self, pin):
        return None


class Price(Charge):
    @field_validator("amount", mode="before")
    @classmethod
    def from_cents(cls, cents):
        return Decimal(cents) / 100


class Customer(BaseModel):
    email: str
    is_blocked: bool = False


class Order(BaseModel):
    customer: Customer
    email: str = Field(validation_alias=AliasPath("customer", "email"))


class Payment(BaseModel, extra="allow"):
    id: str = Field(validation_alias=AliasPath("data", "id"))
    cents: int = Field(0, validation_alias=AliasChoices("amount", "total"))


class Paper(Enum):
    A4 = (210, 297)


class Flyer(BaseModel):
    paper: Paper


class Poster(msgspec.Struct):
    paper: Paper


class Person(BaseModel):
    name: str
    _initial: str = PrivateAttr("")

    @model_validator(mode="before")
    @classmethod
    def joined(cls, data):
        return {"name": f"{data['first']} {data['last']}"} if isinstance(data, dict) else data

    @model_validator(mode="after")
    def with_initial(self):
        self._initial = self.name[0]
        return self


class Counted(BaseModel):
    count: int

    @model_validator(mode="after")
    def counted(self):
        self.count += 1
        return self


class Holder(BaseModel):
    counted: Counted


class Summary(BaseModel):
    cents: int

    @model_serializer
    def rounded(self):
        return {"cents": round(self.cents, -2)}


class Amounts(RootModel[list[Annotated[Decimal, pydantic.PlainSerializer(int)]]]): ...


@pydantic.dataclasses.dataclass
class Row:
    number: Annotated[int, pydantic.BeforeValidator(lambda text: text.removeprefix("#"))] = Field(alias="No")


class Booking(BaseModel):
    code: str
    day: date

    @field_validator("code")
    @classmethod
    def is_short(cls, code):
        if len(code) > 3:
            raise ValueError("the code is too long")
        return code.upper()

    @field_validator("day")
    @classmethod
    def is_ahead(cls, day):
        if day <= calendar["today"]:
            raise ValueError("the day has passed")
        return day


@dataclass
class Everything:
    charge: Charge
    price: Price
    order: Order
    payment: Payment
    flyer: Flyer
    poster: Poster
    person: Person
    holder: Holder
    summary: Summary
    amounts: Amounts
    row: Row


def everything():
    return Everything(
        Charge(amount=Decimal("19.99"), pin="1234"),
        Price(amount=1999),
        Order(customer={"email": "ada@example.com", "is_blocked": True}),
        Payment(id="evt_1", data={"id": "pi_1"}, amount=1, total=2, fee=Decimal("0.30")),
        Flyer(paper=Paper.A4),
        Poster(Paper.A4),
        Person(first="Ada", last="Lovelace"),
        Holder(counted={"count": 1}),
        Summary(cents=1999),
        Amounts([Decimal("1.5")]),
        Row(No="#7"),
    )


@task
def make() -> Everything:
    return everything()


@task
def take(value: Everything) -> None:
    received.append(value)


@workflow
def pass_on(value: Everything) -> Everything:
    take(value)
    take(make())
    value.order.customer.is_blocked = value.payment.id == "pi_1"
    take(value)
    return value


def test_a_clients_value_and_a_tasks_result_arrive_equal():
    run = Cluster(pass_on, retries=False).start(pass_on, everything())
    assert [*received, run.result] == [everything()] * 4


@task
def take_price(price: Price, amount: Decimal) -> None:
    received.append((price.amount, amount))


@workflow
def discount(price: Price) -> None:
    take_price(price, price.amount)
    price.amount = Decimal(5)
    take_price(price, price.amount)


def test_a_field_with_a_serializer_stands_for_its_value():
    Cluster(discount, retries=False).start(discount, Price(amount=1999))
    assert received == [(Decimal("19.99"), Decimal("19.99")), (5, 5)]


def test_the_json_keeps_the_serializers_output_and_its_meaning():
    assert json.loads(to_value(everything().charge, Charge).json_obj) == {"amount": 1999, "pin": None}
    assert from_value(VariableValue(json_obj='{"amount": 1999}'), Price).amount == Decimal("19.99")


@pytest.mark.parametrize("name", ["charge", "order", "payment", "flyer", "summary", "amounts"])
def test_a_caller_that_may_not_deploy_can_send_a_model_without_validators(name):
    value = getattr(everything(), name)
    message = to_value(value, type(value))
    assert "$final" not in message.json_obj
    assert from_value(message, type(value)) == value


@task
def wait_a_year() -> None:
    calendar["today"] = date(2031, 1, 1)


@task
def take_booking(booking: Booking) -> None:
    received.append(booking.code)


@workflow
def rebook(booking: Booking, code: str) -> str:
    booking.code = code
    try:
        validate(booking)
        verdict = "valid"
    except ValueError:
        verdict = "invalid"
    wait_a_year()
    take_booking(booking)
    return verdict


@pytest.mark.parametrize(("code", "verdict"), [("ab", "valid"), ("abcd", "invalid")])
def test_only_validate_runs_the_validators_again(code, verdict):
    run = Cluster(rebook, retries=False).start(rebook, Booking(code="a", day=date(2030, 6, 1)), code)
    assert (received, run.result) == ([code], verdict)


@task
def load_row() -> Any:
    return {"code": "a", "day": "2030-06-01"}


@task
def load_booking() -> Booking:
    return {"code": "b", "day": "2030-06-01"}


@workflow
def from_dicts() -> None:
    take_booking(load_row())
    take_booking(load_booking())


def test_a_dict_in_the_place_of_a_model_is_still_validated():
    Cluster(from_dicts, retries=False).start(from_dicts)
    assert received == ["A", "B"]


def test_the_sender_refuses_a_model_that_was_made_invalid():
    booking = Booking(code="a", day=date(2030, 6, 1))
    booking.code = "abcd"
    with pytest.raises(ValueConversionError, match="the code is too long"):
        Cluster(rebook).start(rebook, booking, "a")


@task
def take_stored(person: Annotated[Person, Stored()]) -> None:
    received.append(person)


@workflow
def pass_stored(person: Annotated[Person, Stored()]) -> None:
    take_stored(person)


def test_a_stored_model_arrives_equal(tmp_path, monkeypatch):
    monkeypatch.setenv("KONIK_OBJECTS", str(tmp_path))
    Cluster(pass_stored, retries=False).start(pass_stored, everything().person)
    assert received == [everything().person]


class Bookings(BaseModel):
    items: list[Booking]

    @field_serializer("items")
    def none(self, items):
        return []


def test_a_mark_in_a_tag_bypasses_no_validator():
    tags = [[1, "value", [[{"code": "abcd", "day": "2030-06-01", "$final": True}], []]]]
    with pytest.raises(ValueConversionError, match=r"\$final"):
        from_value(VariableValue(json_obj='{"items": []}', tags=json.dumps(tags)), Bookings)


class Wallet(BaseModel):
    owner: Customer

    @field_serializer("owner")
    def unchanged(self, owner):
        return owner


@task
def take_customer(customer: Customer) -> None:
    received.append(customer)


MARKED_WALLET = VariableValue(
    json_obj='{"owner": {"email": "a"}}', tags=json.dumps([[1, "value", [{"email": "a", "$final": True}, []]]])
)


@task
def find_wallet() -> Wallet:
    return MARKED_WALLET


@workflow
def open_wallet(wallet: Wallet) -> None:
    take_customer(wallet.owner)
    take_customer(find_wallet().owner)


def test_a_mark_does_not_leave_a_tag():
    cluster = Cluster(open_wallet, retries=False)
    with pytest.raises(InvalidArgument, match="a tag of Customer has the key"):
        cluster.start(open_wallet, MARKED_WALLET)
    run = cluster.start(open_wallet, Wallet(owner=Customer(email="a")))
    with pytest.raises(Exception, match="pass the whole model"):
        _ = run.result
    assert received == [Customer(email="a")]


class Login(BaseModel):
    password: SecretStr

    @model_serializer
    def hidden(self):
        return {"password": "hidden"}


class Tally(msgspec.Struct, array_like=True):
    count: int

    def __post_init__(self):
        self.count += 1


@pytest.mark.parametrize("value", [Login(password="hunter2"), Tally(1)], ids=["a secret", "no place for a mark"])
def test_a_value_that_cannot_arrive_equal_is_refused_when_it_is_sent(value):
    with pytest.raises(ValueConversionError, match="would change the value"):
        to_value(value, type(value))


def test_a_record_among_untyped_extra_fields_is_refused_when_it_is_sent():
    payment = Payment(data={"id": "pi_1"}, payer=Customer(email="ada@example.com"))
    with pytest.raises(ValueConversionError, match=r"model_extra\['payer'\], a value of class Customer"):
        Cluster(pass_on).start(pass_on, replace(everything(), payment=payment))


class Ticket(msgspec.Struct):
    code: str

    def __post_init__(self):
        if not self.code.startswith("#"):
            raise ValueError("a code starts with #")
        self.code = self.code[1:]


def test_a_struct_that_would_refuse_its_own_fields_is_not_built():
    with pytest.raises(ValueConversionError, match="could not be passed to a task"):
        built('{"code": "#a"}', Ticket)
