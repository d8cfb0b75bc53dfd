"""Stored types are parsed in one place, and are written back unchanged."""

import json
import re
from pathlib import Path

import pytest

from konik.sdk.registration.compatibility import forward
from konik.sdk.resources.input_types import input_types
from konik.sdk.values.type_json import classes_json, parse_classes, parse_type, type_json
from konik.sdk.values.type_tree import Described, type_text

SDK = Path(__file__).parents[4] / "sdk"
MEMBERS = {"names": {"RED": "1"}, "is_plain": False, "is_textual": False, "is_flag": False, "has_hook": False}
LATER = ["matrix", 3, ["list", "int"]]
"""A kind that a later release might store."""


@pytest.mark.parametrize(
    ("stored", "text"),
    [
        (["union", ["vartuple", "any"], ["set", "int"], "none"], "tuple[Any, ...] | set[int] | None"),
        (["dict", "str", ["tuple", ["counter", "int"], ["back"]]], "dict[str, tuple[counter[int], ...]]"),
        (["typeddict", {"b": "int", "a": ["record", "Order"]}, ["a"]], "{'b': int, 'a': Order}"),
        (["checked", "decimal", {"gt": ["decimal", "0"]}], "Annotated[decimal, gt='0']"),
        (["choice", "Literal['record', 'x']", ["record", "x"]], "Literal['record', 'x']"),
        (["choice", "Colour", ["1"], MEMBERS], "Colour[RED=1]"),
        (["opaque", "Stored+Sealed", "bytes"], "Stored+Sealed[bytes]"),
        (["opaque", "deque", ["list", "int"]], "deque of list[int]"),
        (["opaque", "Colour"], "Colour"),
        (LATER, "matrix[3, list[int]]"),
    ],
)
def test_a_description_is_written_as_it_was_stored(stored, text):
    assert json.dumps(type_json(parse_type(stored))) == json.dumps(stored)
    assert type_text(parse_type(stored)) == text


def test_a_class_gains_no_details_that_were_not_stored():
    field = {"name": "id", "type": "int", "has_default": False}
    plain = {"form": "object", "tag": {}, "fields": [field]}
    detailed = plain | {"fields": [field | {"attribute": "id", "constraints": {}}], "name": "Order", "subclasses": {}}
    stored = {"Plain": plain, "Order": detailed}
    assert json.dumps(classes_json(parse_classes(stored))) == json.dumps(stored)


def test_a_kind_of_a_later_release_is_compatible_only_with_itself():
    later, other = Described(parse_type(LATER), {}), Described(parse_type(["matrix", 4, ["list", "int"]]), {})
    assert not forward(later, later, "x")
    assert forward(later, other, "x") and forward(later, Described("any", {}), "x")


def test_an_input_of_a_later_kind_is_left_to_the_cluster():
    module = {"classes": {"Unit": {"kind": "unit"}}, "variables": {"x": ["list", LATER]}}
    assert input_types(json.dumps(module))["x"].read("x", [[1]]) == ([[1]], [])


def test_only_the_parser_and_the_writers_know_the_stored_lists():
    """The kinds that are also expressions of programs, such as "list", cannot be told apart by their text."""
    kind = re.compile(r'\[\s*"(back|checked|choice|counter|enum|literal|opaque|record|recursive|typeddict|union)",')
    found = {str(file.relative_to(SDK)) for file in SDK.rglob("*.py") if kind.search(file.read_text())}
    outside_shapes = {each for each in found if not each.startswith("values/codec/")}
    assert outside_shapes == {"values/type_json.py", "values/schema.py", "registration/descriptions.py"}
