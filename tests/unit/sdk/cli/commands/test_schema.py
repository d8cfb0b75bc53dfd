"""`konik schema` describes every value that travels, and no value of another form."""

import base64
import json
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from random import Random
from typing import Annotated, Literal

import pydantic
import pytest
from jsonschema import Draft202012Validator

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import Sealed, TaskContext, TaskSignatureError, ValueConversionError, struct, task, to_value
from konik.sdk.cli.commands.schema import schema_of
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.json_schema import Schemas
from konik.sdk.values.typedefs import type_definition
from tests.samples import sample
from tests.unit.sdk.cli.terminal import konik
from tests.unit.values import specimens
from tests.workflows.schemas.recursive_types import Nested, Order


@struct
@dataclass
class Booking:
    id: str


class Delay(pydantic.BaseModel):
    duration: timedelta = pydantic.Field(alias="for")


def validator(annotation):
    schemas = Schemas()
    schema = json.loads(json.dumps(schemas.of_variable(annotation) | {"$defs": schemas.definitions}, allow_nan=False))
    return Draft202012Validator(schema, format_checker=Draft202012Validator.FORMAT_CHECKER)


def as_json(value, annotation):
    def native(part):
        if isinstance(part, bytes):
            return base64.b64encode(part).decode()
        return part.id if isinstance(part, WfRunId) else part.isoformat()

    return json.loads(json.dumps(document_of(to_value(value, annotation)), default=native))


@pytest.mark.sampled(20)
@pytest.mark.parametrize("first", sample(range(0, 3000, 30), every=100))
def test_random_values_are_valid_as_they_travel(first):
    checked = 0
    for seed in range(first, first + 30):
        random = Random(seed)
        annotation, values = specimens.drawn(random, random.randrange(4))
        try:
            type_definition(annotation)
        except TaskSignatureError:
            annotation, values = list[annotation], [[each] for each in values]
        check = validator(annotation)
        Draft202012Validator.check_schema(check.schema)
        for value in values:
            try:
                document = as_json(value, annotation)
            except ValueConversionError:  # It cannot be sent.
                continue
            assert check.is_valid(document), f"seed {seed}"
            checked += 1
    assert checked >= 30


@pytest.mark.parametrize(
    ("annotation", "valid", "invalid"),
    [
        (int, 1, 2**63),
        (list[int], [{"$int": "1"}], [1.5]),
        (list[float], [{"$float": "nan"}], ["nan"]),
        (list[Decimal], ["1.50"], ["1,50"]),
        (list[datetime], ["2026-03-01T12:00:00+01:00[Europe/Berlin]"], ["2026-03-01T12:00:00"]),
        (list[timedelta], [1.5], ["PT1S"]),
        (Delay, {"for": "PT1S"}, {"duration": "PT1S"}),
        (specimens.Level, "1", 1),
        (list[specimens.Level], [1], ["1"]),
        (Literal["a"], "a", "b"),
        (tuple[int, str], [1, "a"], [1]),
        (dict[int, bool], {"1": True}, {"1": 1}),
        (Order, {"lines": [], "replaces": {"lines": [{"sku": "a"}]}}, {"lines": [], "replaces": {"lines": [{}]}}),
        (Nested, [["2026-01-01"]], [["today"]]),
        (Annotated[str, Sealed()], {"$sealed": "key:text:AA=="}, "plain"),
    ],
)
def test_a_document_of_another_form_is_invalid(annotation, valid, invalid):
    assert validator(annotation).is_valid(valid)
    assert not validator(annotation).is_valid(invalid)


def test_a_task_lists_its_parameters_in_their_order_with_their_variable_types():
    @task
    def reserve(order: Order, context: TaskContext, booking: Booking, rush: bool = False) -> list[Order]: ...

    schema = schema_of(reserve)
    Draft202012Validator.check_schema(schema)
    parameters, result = schema["properties"].values()
    types = [(name, each["x-variable-type"]) for name, each in parameters["properties"].items()]
    assert types == [("order", "JSON_OBJ"), ("booking", "STRUCT"), ("rush", "BOOL")]
    assert parameters["required"] == ["order", "booking"]
    assert result == {"x-variable-type": "JSON_ARR", "type": "array", "items": {"$ref": "#/$defs/Order"}}


def test_the_command_prints_one_task(tmp_path):
    file = tmp_path / "described_tasks.py"
    file.write_text("from konik.sdk import task\n@task\ndef one(a: str) -> None: ...\n@task\ndef two() -> int: ...\n")
    assert json.loads(konik("schema", f"{file}:one").stdout)["title"] == "one"
    assert "has the tasks one, two; name one" in konik("schema", str(file), code=2).stderr
    assert "has no task three" in konik("schema", f"{file}:three", code=2).stderr
