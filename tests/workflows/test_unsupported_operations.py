"""The compiler refuses what it can see will fail in a run."""

import string
from unittest.mock import patch

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.compiler.checks import sent_values, unsupported_operations
from konik.statemachine.programs.strings import time_text
from konik.testing import Cluster
from tests.workflows.python import module_of, outcome_of

SOURCE = """
import logging
from dataclasses import dataclass
from datetime import UTC, date, datetime
from pathlib import PureWindowsPath
from typing import Any
from konik.sdk import task, workflow

@dataclass
class Money:
    cents: int
    def __add__(self, other): return self
    def __lt__(self, other): return True

class Germany(dict):
    def __contains__(self, day): return super().__contains__(day)

HOLIDAYS = Germany({date(2027, 1, 6): "Epiphany"})

@dataclass
class Upload:
    path: PureWindowsPath
    size: int
    def __str__(self): return str(self.path)
    @property
    def label(self) -> str: return f"{self.path}"

def has(day, days): return day in days

def twice(it): return it + it if isinstance(it, str) else "a"

def is_pdf(path: PureWindowsPath) -> bool:
    return str(path).endswith(".pdf")

@task
def upload() -> Upload: return Upload(PureWindowsPath("a"), 1)
@task
def files() -> list[PureWindowsPath]: return [PureWindowsPath("a")]
@task
def names(paths: list[PureWindowsPath]) -> list[str]: return ["a"]
@task
def either() -> PureWindowsPath | int: return 1
@task
def untyped(): return {1: 10}
@task
def nested() -> dict[str, Any]: return {"a": {1: 10}, "b": [1, 2]}
@task
def typed() -> dict[int, int]: return {1: 10}

@workflow
def flow(n: int = 1, text: str = "a") -> Any:
    """


UNSENDABLE = ("return {'a': typed().keys()}", "return ValueError(n)")


def outcome(body):
    flow = module_of(SOURCE + body).flow
    cluster = Cluster(flow, retries=False)
    run = cluster.start(flow)
    return cluster.incidents()[0].error if run.is_held else outcome_of(run)


@pytest.mark.slow
@pytest.mark.parametrize(
    "body",
    [
        "kind = type(n); return f'{kind}'",
        "logging.info('%s', zip(text))",
        *UNSENDABLE,
        "return f'{datetime.now(UTC):%s}'",
        "datetime.strptime(text, '%C')",
        "datetime.fromtimestamp(n)",
        "datetime(2026, 1, n).timestamp()",
        "datetime(2026, 1, 1).timestamp()",
        "day = datetime.strptime(f'2026-01-0{n}', '%Y-%m-%d'); day.astimezone(UTC)",
        "datetime.now(UTC).replace(tzinfo=None).timestamp()",
        "text.encode('utf-16')",
        "b'%d' % n",
        "f'{n:n}'",
        "Money(n) < Money(n)",
        "raise OSError(2, text)",
    ],
)
def test_an_unsupported_operation_is_refused_at_its_line(body):
    with pytest.raises(WorkflowSyntaxError, match="a run ") as refusal:
        outcome(body)
    assert refusal.value.lineno == SOURCE.count("\n") + 1 and not refusal.value.others
    with patch.object(unsupported_operations, "check"), patch.object(sent_values, "check"):
        assert outcome(body).startswith("UnsendableValue" if body in UNSENDABLE else "Unsupported")


@pytest.mark.parametrize(
    ("body", "line"),
    [
        ("return date(2027, 1, n) in HOLIDAYS", "in HOLIDAYS"),
        ("return [day for day in HOLIDAYS]", "in HOLIDAYS"),
        ("return is_pdf(files()[0])", "str(path)"),
        ("return has(date(2027, 1, n), HOLIDAYS)", "day in days"),
        ("return sorted(HOLIDAYS)", "sorted"),
        ("if files()[0]: return 1", "if files()"),
        ("return upload().label", "{self.path}"),
        ("return files()[0].replace(text)", ".replace"),
    ],
)
def test_a_look_into_a_value_that_can_only_be_passed_on_is_refused(body, line):
    with pytest.raises(WorkflowSyntaxError, match="can only pass a (Germany|PureWindowsPath) on") as refusal:
        outcome(body)
    assert line in refusal.value.text


@pytest.mark.parametrize(
    "body",
    [
        "return upload().size",
        "return len(twice(Money(n)))",
        "xs = files(); xs = names(xs); return len(xs[0].upper())",
        "it = either(); return len(f'{it}') if isinstance(it, str) else 1",
        "when = [datetime.now(UTC), 1][0]; return len(f'{when:%d Jan}') // 6",
    ],
)
def test_code_that_only_resembles_one_runs(body):
    assert outcome(body) == 1


@pytest.mark.parametrize("lookup", ["untyped().get(1)", "n in untyped()", "nested()['a'].get(n)"])
def test_a_key_without_a_type_is_found(lookup):
    assert outcome(f"return {lookup}") in (10, True)


def test_correct_code_is_accepted():
    body = "return [typed().get(n), untyped().get(1), nested()['b'][n], type(n).__name__, text.encode('UTF-8').hex()]"
    assert outcome(body) == [10, 10, 2, "int", "61"]


@pytest.mark.parametrize(
    "aware",
    [
        "datetime(1970, 1, n, tzinfo=UTC)",
        "datetime(1970, 1, n, 0, 0, 0, 0, UTC)",
        "datetime(*[1970, 1, n, 0, 0, 0, 0, UTC])",
        "datetime(1970, 1, n).replace(tzinfo=UTC)",
        "datetime.strptime(f'1970 {n} +0000', '%Y %d %z')",
    ],
)
def test_an_aware_datetime_is_accepted(aware):
    assert outcome(f"return {aware}.timestamp()") == 0


@pytest.mark.parametrize("time", ["datetime(day.year, 1, 1ZONE)", "datetime.combine(day, time(9ZONE))"])
def test_a_wait_until_a_datetime_needs_its_zone(time):
    source = f"from datetime import *\nfrom konik.sdk import *\n@workflow\ndef flow(day: date):\n    sleep({time})"
    module_of(source.replace("ZONE", ", tzinfo=UTC")).flow.compile()
    with pytest.raises(WorkflowSyntaxError, match="no time zone"):
        module_of(source.replace("ZONE", "")).flow.compile()


def test_a_log_line_shows_a_class():
    assert outcome("logging.exception(f'{type(n)} %s', n.__class__, extra={'kind': str(type(n))}); return 1") == 1


def test_the_compiler_knows_the_directives_of_a_run():
    def accepted(pattern):
        return {each for each in string.ascii_letters if pattern.fullmatch(f"%{each}")}

    assert accepted(unsupported_operations._WRITTEN_TIME) == {
        *time_text._DIRECTIVES,
        *time_text._FURTHER_DIRECTIVES,
        *time_text._WRITTEN_SHORTHANDS,
    } ^ {"%", ":z", "Z"}
    assert accepted(unsupported_operations._PARSED_TIME) == {
        *time_text._FURTHER_COMPILED,
        *time_text._PARSED_SHORTHANDS,
    }


MODELS = """
import enum
from collections import Counter
from datetime import date, datetime
from decimal import Decimal
from pydantic import BaseModel, Field, RootModel
from konik.sdk import workflow

class Camel(BaseModel, serialize_by_alias=True):
    user_id: int = Field(serialization_alias="userId")

class Outer(BaseModel):
    inner: Camel

class Plain(BaseModel):
    inner: Camel | None = None

class Bits(enum.Flag):
    ONE = 1

class Numbers(RootModel[list[int]]): ...

@workflow
def flow(n: int = 1, day: date = date(2027, 1, 1)):
    return """


@pytest.mark.parametrize(
    "expression",
    [
        "Camel(user_id=n).model_dump()",
        "Camel(user_id=n).model_dump_json()",
        "Outer(inner=Camel(user_id=n)).model_dump()",
        "Plain().model_dump(exclude={'inner': {'user_id'}})",
        "Plain().model_dump(mode='json', exclude_none=True)",
        "Numbers([n]).model_dump(exclude={0})",
        "dict(Plain())",
        "[name for name, _ in Plain()]",
        "datetime.fromtimestamp(n, tz=None)",
        "Decimal((0, (n,), 0))",
        "pow(Decimal(n), 2, 3)",
        "'%c' % n",
        "'{} {:n}'.format(n, n)",
        "format(day, '%s')",
        "n in Bits",
        "bytes(str(n), 'utf-16')",
        "Counter([n]) < Counter([2])",
    ],
)
def test_what_fails_for_every_input_is_refused(expression):
    flow = module_of(MODELS + expression).flow
    with pytest.raises(WorkflowSyntaxError, match="a (run|workflow) "):
        flow.compile()
    with patch.object(unsupported_operations, "check"):
        assert outcome_of(Cluster(flow).start(flow)).startswith("Unsupported")


def test_their_neighbours_are_accepted():
    flow = module_of(
        MODELS + "[Plain().model_dump(), '%%c%d' % n, '{:%d}{:d}'.format(day, n), str(b'a', 'ascii')]"
    ).flow
    assert Cluster(flow).start(flow).result == [{"inner": None}, "%c1", "011", "a"]
