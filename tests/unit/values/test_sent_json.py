"""`built` gives a class's verdict on the JSON that a sender wrote, and the class's value."""

import json
from collections import deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Annotated, Any, Literal, NamedTuple, TypedDict
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pytest
from pydantic import AliasPath, BaseModel, ConfigDict, Field, SecretStr, ValidationInfo, field_validator

from konik.objectstore.names import Owner
from konik.sdk import File, Masked, Sealed, Stored, configure_values, to_value
from konik.sdk.errors import ValueAccessError
from konik.sdk.values import transfers
from konik.sdk.values.building import WrongFields, built


class Account(BaseModel):
    iban: str
    opened: datetime | None = None

    @field_validator("iban")
    @classmethod
    def is_german(cls, iban: str) -> str:
        if iban == "?":
            raise LookupError("the bank is unknown")
        if not iban.startswith("DE"):
            raise ValueError(f"{iban} is not a German IBAN")
        return iban


class Savings(Account):
    rate: int = 1


class Card(BaseModel):
    type: Literal["card"]
    card: dict[str, str]
    cents: int


class Cash(BaseModel):
    type: Literal["cash"]


class Payment(BaseModel):
    id: str = Field(validation_alias=AliasPath("data", "object", "id"))
    method: Annotated[Card | Cash, Field(discriminator="type")] | None = None


class Line(msgspec.Struct, rename="camel", forbid_unknown_fields=True):
    unit_price: Annotated[int, msgspec.Meta(gt=0)]

    def __post_init__(self):
        if self.unit_price == 13:
            raise ValueError("an unlucky price")


class Note(msgspec.Struct):
    text: str


class Point(NamedTuple):
    x: int
    y: int = 0


class Address(TypedDict):
    city: str


@attrs.define
class Parcel:
    grams: int = attrs.field(validator=attrs.validators.gt(0))


@dataclass
class Order:
    account: Account
    note: str | None
    total: Annotated[Decimal, Field(gt=0)] = Decimal(1)
    line_items: list[Line] = field(default_factory=list)

    def __post_init__(self):
        if self.note == "no":
            raise ValueError("write a longer note")


class Shipment(BaseModel):
    model_config = ConfigDict(arbitrary_types_allowed=True)
    parcel: Parcel


DE = {"iban": "DE1"}
BERLIN = datetime(2030, 1, 1, tzinfo=ZoneInfo("Europe/Berlin"))


def refusal(document, annotation):
    with pytest.raises(WrongFields) as raised:
        built(json.dumps(document), annotation)
    return raised.value.fields


@pytest.mark.parametrize(
    ("annotation", "document", "value"),
    [
        (Account, DE | {"opened": 60}, Account(iban="DE1", opened=datetime(1970, 1, 1, 0, 1, tzinfo=UTC))),
        (Account, DE | {"opened": "2030-01-01T00:00:00+01:00[Europe/Berlin]"}, Account(iban="DE1", opened=BERLIN)),
        (Account, DE | {"preview": "Thank you \ud83d", "\udc00": 1}, Account(iban="DE1")),
        (Account, {"iban": "DE😀\\ud83d"}, Account(iban="DE😀\\ud83d")),
        (Account, DE | {"$class": "Savings"}, Savings(iban="DE1")),
        (list[Account], [DE | {"$class": "Savings"}, DE], [Savings(iban="DE1"), Account(iban="DE1")]),
        (dict[str, Cash | Account | None], {"a": DE, "b": None}, {"a": Account(iban="DE1"), "b": None}),
        (list[Line], [{"unitPrice": 2}], [Line(2)]),
        (Line | Note, {"text": "a"}, Note("a")),
        (Order, {"account": DE, "line_items": None}, Order(Account(iban="DE1"), None)),
        (Order, {"account": DE, "total": 0.1, "other": "\ud83d"}, Order(Account(iban="DE1"), None, Decimal("0.1"))),
        (Shipment, {"parcel": {"grams": 1}}, Shipment(parcel=Parcel(1))),
        (tuple[Point, Address], [[2.0], {"city": "Ulm"}], (Point(2), {"city": "Ulm"})),
        (dict[int, set[date]], {"1": ["2030-01-01"]}, {1: {date(2030, 1, 1)}}),
        (deque[Account], [DE], deque([Account(iban="DE1")])),
        (float | int, 1, 1),
        (Masked[bytes], "YQ==", b"a"),
        (Any, {"a": [1.5]}, {"a": [1.5]}),
    ],
)
def test_a_value_is_built(annotation, document, value):
    made = built(json.dumps(document), annotation)
    assert made == value
    assert to_value(made, annotation) == to_value(value, annotation)


@pytest.mark.parametrize(
    ("annotation", "document", "fields"),
    [
        (Account, {"iban": "FR1"}, {"/iban": "FR1 is not a German IBAN"}),
        (Account, {"iban": "?"}, {"": "the bank is unknown"}),
        (Account, {"iban": "DE\ud83d"}, {"": "a string has half of a surrogate pair, which UTF-8 cannot hold"}),
        (list[Account], [DE, {}, 1], {"/1/iban": "Field required", "/2": "Input should be an object"}),
        (dict[str, Account | None], {"a/b": {}}, {"/a~1b/iban": "Field required"}),
        (Payment, {"data": {}}, {"/data/object/id": "Field required"}),
        (
            Payment,
            {"data": {"object": {"id": "a"}}, "method": {"type": "card", "card": {"last": 1}}},
            {"/method/card/last": "Input should be a valid string", "/method/cents": "Field required"},
        ),
        (list[Line], [{"unitPrice": 0}], {"/0/unitPrice": "Expected int >= 1"}),
        (list[Line], [{"unitPrice": 13}], {"/0": "an unlucky price"}),
        (Line, {}, {"/unitPrice": "a value is required"}),
        (Line, {"other": 1}, {"/other": "no field has this name"}),
        (Order, {"account": DE, "note": "no"}, {"": "write a longer note"}),
        (Order, {"account": DE, "lineItems": []}, {"/line_items": "the key line_items is expected, not lineItems"}),
        (
            Order,
            {"account": {"iban": "FR1"}, "line_items": [{"unitPrice": 13}]},
            {"/account/iban": "FR1 is not a German IBAN", "/line_items/0": "an unlucky price"},
        ),
        (Shipment, {"parcel": {"grams": 0}}, {"/parcel": "'grams' must be > 0: 0"}),
    ],
)
def test_a_refusal_names_the_wrong_parts(annotation, document, fields):
    assert refusal(document, annotation) == fields


@pytest.mark.parametrize(
    ("annotation", "document", "pointer"),
    [
        (Order, {"account": DE, "total": 0}, "/total"),
        (list[datetime], ["2030-01-01T00:00:00"], "/0"),
        (Address, {}, "/city"),
        (tuple[int, int], [1], ""),
        (int, 1.5, ""),
    ],
)
def test_koniks_own_reader_checks_types_and_constraints(annotation, document, pointer):
    assert list(refusal(document, annotation)) == [pointer]


def test_text_that_is_no_json_is_refused():
    with pytest.raises(WrongFields, match="JSON is malformed"):
        built("{nope", Account)


class Login(BaseModel):
    password: SecretStr
    pin: Masked[str] = ""
    codes: Masked[dict[str, int]] = {}
    account: Account | None = None
    hint: str = ""

    @field_validator("pin")
    @classmethod
    def has_digits(cls, pin: str) -> str:
        raise ValueError(f"{pin} has letters" if pin.isalpha() else "a PIN has four digits")

    @field_validator("hint")
    @classmethod
    def differs(cls, hint: str, info: ValidationInfo) -> str:
        raise ValueError(f"it gives {info.data['password'].get_secret_value()} away")


def test_a_refusal_quotes_nothing_that_is_masked():
    sent = {"password": "hunter", "pin": "hunter", "codes": {"hunter": "x"}, "account": {"iban": "FR1"}, "hint": "a"}
    fields = refusal(sent, Login)
    assert list(fields) == ["/pin", "/codes/*", "/account/iban", "/hint"]
    assert "hunter" not in str(fields)
    assert fields["/account/iban"] == "FR1 is not a German IBAN"
    assert refusal({"password": "a", "pin": "1"}, Login) == {"/pin": "a PIN has four digits"}
    assert refusal({"iban": "FR1"}, Masked[Account]) == {"/iban": "… is not a German IBAN"}
    assert built('{"password": "a"}', Login).password.get_secret_value() == "a"


class Claim(BaseModel):
    photos: list[File]
    day: date
    diagnosis: Annotated[str, Sealed(), Field(min_length=3)]
    scan: Annotated[bytes, Stored()] | None = None


class Packet(msgspec.Struct):
    photo: File
    secret: SecretStr


@pytest.fixture
def store(tmp_path):
    configure_values(objects=tmp_path, keys={"first": bytes(32)})
    with transfers.owned_by(lambda: Owner("default", "runs", ("run",))):
        yield
    configure_values()


def test_a_library_gets_the_content_of_envelopes(store, tmp_path):
    photo = File.of("a.bin", b"\xff\x00")
    claim = Claim(photos=[photo], day=date(2030, 1, 1), diagnosis="flu", scan=b"\xfe")
    for value in (claim, Packet(photo, SecretStr("a"))):
        assert built(to_value(value, type(value)).json_obj, type(value)) == value

    sent = json.loads(to_value(claim, Claim).json_obj)
    assert list(refusal(sent | {"diagnosis": "flu"}, Claim)) == ["/diagnosis"]
    short = json.loads(to_value("no", Annotated[str, Sealed()]).json_obj)
    assert refusal(sent | {"diagnosis": short}, Claim) == {"/diagnosis": "String should have at least 3 characters"}
    assert list(refusal({"iban": short}, Account)) == ["/iban"]

    configure_values(objects=tmp_path / "empty", keys={"first": bytes(32)})
    with pytest.raises(ValueAccessError):
        built(json.dumps(sent), Claim)


def test_the_schemas_key_of_a_field_that_is_read_elsewhere_is_refused_and_not_ignored():
    class Customer(BaseModel):
        is_blocked: bool = Field(default=False, validation_alias="blocked")

    assert built('[{"blocked": true, "is_blocked": false}]', list[Customer])[0].is_blocked
    with pytest.raises(WrongFields) as refused:
        built('[{}, {"is_blocked": true}]', list[Customer])
    assert refused.value.fields == {"/1/is_blocked": "the key blocked is expected, not is_blocked"}
