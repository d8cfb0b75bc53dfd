"""pydantic models and msgspec structs arrive as they left, in the JSON that their libraries write."""

import json
import re
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Annotated

import msgspec
import pydantic
import pytest
from pydantic import BaseModel, Field, SecretStr

from konik.sdk import TaskSignatureError, ValueConversionError, from_value, to_value
from konik.sdk.values.records import record_of
from konik.sdk.values.schema import round_trip_problem
from konik.sdk.values.typedefs import type_definition
from tests.unit.values.library_samples import (
    ALIASES,
    COMMON_STRUCT,
    VALUES,
    Aliases,
    Checked,
    CommonModel,
    Inner,
    Line,
    Login,
    Owner,
    Strict,
    Textual,
)
from tests.unit.values.trips import assert_arrives


def test_the_json_is_what_the_libraries_write():
    assert json.loads(to_value(CommonModel()).json_obj) == CommonModel().model_dump(mode="json", by_alias=True)
    assert json.loads(to_value(COMMON_STRUCT).json_obj) == json.loads(msgspec.json.encode(COMMON_STRUCT))


class Closed(BaseModel, extra="forbid"):
    net: int

    @pydantic.computed_field
    @property
    def gross(self) -> int:
        return self.net * 2


class Get(msgspec.Struct, tag=True):
    key: str


class Put(msgspec.Struct, tag=True):
    key: str


@pytest.mark.parametrize("value", VALUES, ids=lambda value: type(value).__name__)
def test_it_arrives_as_it_left(value):
    assert_arrives(type(value), value)
    assert_arrives(list[type(value) | None], [value, None])


def test_a_computed_field_is_written_and_not_read():
    assert json.loads(to_value(Closed(net=1)).json_obj) == {"net": 1, "gross": 2}
    assert_arrives(Closed, Closed(net=1), same_bytes=False)


def test_tags_tell_structs_apart():
    assert_arrives(list[Get | Put], [Put("a"), Get("a")])


def test_another_client_may_use_any_alias_and_pydantics_conversions():
    assert (
        from_value(to_value({"w": "1", "r": 2, "choice": 3, "outer": [0, {"deep": 4}], "hidden": 5.0}), Aliases)
        == ALIASES
    )


@pytest.mark.parametrize(
    ("kind", "document", "reason"),
    [
        (Strict, {"at": "2026-01-01T12:00:00Z", "pair": ["hunter2", 1]}, "pair.0: Input should be"),
        (Login, {"password": ["hunter2"]}, "password: Input should be"),
        (Line, {"item": "hunter2", "amount": 0}, "Line.amount: .*>= 1"),
        (Get, {"type": "Put", "key": "hunter2"}, "Get is expected"),
    ],
)
def test_the_library_still_validates(kind, document, reason):
    with pytest.raises(ValueConversionError, match=reason) as refusal:
        from_value(to_value(document), kind)
    assert "hunter2" not in str(refusal.value)


class Handle: ...


def model_of(annotation):
    return pydantic.create_model("Model", __config__={"arbitrary_types_allowed": True}, field=(annotation, ...))


@pytest.mark.parametrize("annotation", [Handle, Callable[[], None]])
def test_a_field_that_cannot_be_sent_is_refused(annotation):
    with pytest.raises(TaskSignatureError, match=r"Model\.field: no VariableType for .*(Handle|Callable)"):
        type_definition(model_of(annotation))


def test_a_secret_that_would_arrive_as_asterisks_is_refused():
    with pytest.raises(TaskSignatureError, match=r"Model\.field: pydantic would hide the secret"):
        type_definition(list[model_of(Path | SecretStr)])


@pytest.mark.parametrize(
    ("annotation", "reason"),
    [
        (Handle | None, "no VariableType"),
        (datetime | str, "the same JSON"),
    ],
)
def test_a_field_that_could_arrive_changed_is_found(annotation, reason):
    type_definition(model_of(annotation))
    assert re.match(rf"Model\.field: .*{reason}", round_trip_problem(model_of(annotation)))


@pytest.mark.parametrize(
    ("kind", "validator"),
    [
        (CommonModel, None),
        (Login, None),
        (Owner, None),
        (Inner, None),
        (pydantic.create_model("Bounded", n=(int, Field(gt=0)), s=(list[pydantic.constr(max_length=3)], ...)), None),
        (Textual, "the validator _strip"),
        (pydantic.create_model("Coded", sku=(str, Field(pattern="a"))), "the constraint pattern of sku"),
        (
            pydantic.create_model("Deep", n=(list[Annotated[int, pydantic.AfterValidator(abs)]], ...)),
            "the constraint AfterValidator of n",
        ),
        (pydantic.create_model("Lower", __config__={"str_to_lower": True}), "the setting str_to_lower"),
        (Checked, "pydantic's validation"),
    ],
)
def test_a_record_names_the_validation_that_programs_cannot_run(kind, validator):
    assert record_of(kind).validator == validator
