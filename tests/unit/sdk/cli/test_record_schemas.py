"""`konik schema --records`. tests/processes/test_services_example.py gives its output to the real generators."""

import json
from functools import cache

import pytest
from jsonschema import Draft202012Validator

from tests.processes.other_languages.records import kinds
from tests.unit.sdk.cli.terminal import konik

TASKS = """
from dataclasses import make_dataclass
from konik.sdk import TaskContext, task

First, Second, Local = (make_dataclass(name, [(key, int)]) for name, key in zip(("Line", "Line", "Local"), "abc"))

@task
def one(line: First, context: TaskContext) -> list[Second]: ...
@task
def two(line: First) -> None: ...
@task
def in_python(local: Local) -> int:
    return local.c
"""

FAILURE = """
from dataclasses import dataclass
from konik.sdk import Failure, task, workflow

@dataclass
class {0}:
    code: int
class Refused(Failure):
    content: {0}
"""


@cache
def definitions(where):
    schema = json.loads(konik("schema", "--records", where).stdout)
    Draft202012Validator.check_schema(schema)
    assert schema["$defs"].keys() <= schema["properties"].keys()
    return schema["$defs"]


@pytest.mark.parametrize(
    ("field", "expected", "is_required"),
    [
        ("large_number", {"type": "integer"}, True),
        ("amount", {"type": "string", "format": "decimal-string"}, True),
        ("created_at", {"type": "string", "format": "date-time"}, True),
        ("day", {"type": "string"}, True),
        ("either", {}, True),
        ("gaps", {"type": "array", "items": {}}, True),
        ("no_number", {"type": "integer"}, False),
        ("no_speed", {"$ref": "#/$defs/Speed"}, False),
        ("is_new", {"type": "boolean"}, False),
    ],
)
def test_a_field_has_one_type_or_any(field, expected, is_required):
    record = definitions(kinds.__name__)["Kinds"]
    assert (record["properties"][field], field in record["required"]) == (expected, is_required)


def test_maps_and_enums_are_spelled_for_gson():
    found = definitions(kinds.__name__)
    prices = found["Kinds"]["properties"]["prices"]
    assert prices["existingJavaType"] == "java.util.Map<String, java.util.List<SKUPrice>>"
    assert (found["Speed"], found["Level"]) == ({"type": "string", "enum": ["next-day"]}, {"type": "integer"})


def test_each_class_of_the_declared_tasks_has_one_definition(tmp_path):
    (file := tmp_path / "recorded_tasks.py").write_text(TASKS)
    assert {name: each["required"] for name, each in definitions(str(file)).items()} == {"Line": ["a"], "Line2": ["b"]}
    assert list(definitions(f"{file}:in_python")) == ["Local"]
    assert "has no declared task" in konik("schema", "--records", f"{file}:First", code=2).stderr
    assert "without --openapi" in konik("schema", "--records", "--openapi", str(file), code=2).stderr


@pytest.mark.parametrize(
    ("name", "use"),
    [
        ("by_name", "from by_name_tasks import ping"),
        ("by_module", "import by_module_tasks\n@workflow\ndef flow() -> None:\n    by_module_tasks.ping()"),
    ],
)
def test_imported_declarations_and_the_contents_of_failures_are_described(tmp_path, name, use):
    (tmp_path / f"{name}_tasks.py").write_text(FAILURE.format("Theirs") + "@task\ndef ping() -> None: ...")
    (file := tmp_path / f"{name}.py").write_text(FAILURE.format("Ours") + use)
    assert definitions(str(file)).keys() == {"Ours", "Theirs"}
