"""The common parts of Python's library give CPython's results and exceptions in a workflow."""

import textwrap
from datetime import timedelta

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

PROGRAM = """
import time
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, NewType, assert_never

from konik.sdk import Masked, sleep, task, workflow

if TYPE_CHECKING:
    import numbers as abstract
    from collections.abc import Sequence

UserId = NewType("UserId", int)

@task
def echo(value: int) -> int:
    return value

def early(number, adjust=None):
    if adjust is None:
        return echo(number)
    return adjust(echo(number))

def either(number, adjust=None):
    return (adjust or abs)(number)

def tested(number, adjust=None):
    return adjust(number) if callable(adjust) else adjust and adjust(number)

def filled(number, adjust=None):
    if adjust is None:
        adjust = echo
    return adjust(number)

def replaced(number, adjust=None):
    adjust = adjust or abs
    return adjust(number)

async def awaited(number, adjust=None):
    if not adjust:
        return number
    return await adjust(number)

def untested(number, adjust=None):
    return adjust(echo(number))

@workflow
def flow(numbers: list[int], text: str):
"""


def program(body):
    return PROGRAM + textwrap.indent(body, "    ")


@pytest.mark.parametrize(
    "body",
    [
        "assert_never(text)",
        "assert_never(text * 200)",
        "return echo(UserId(numbers[0])), list(map(UserId, numbers))",
        "kept: Sequence[abstract.Real] = numbers\nfirst: 'list[Sequence] | None' = None\nreturn kept, first",
        "return early(1), early(2, lambda number: -number), early(3, echo)",
        "return either(-numbers[0]), either(numbers[0], str)",
        "return tested(numbers[0]), tested(numbers[0], lambda number: -number)",
        "return filled(numbers[0]), filled(numbers[0], str), replaced(-numbers[0]), replaced(numbers[0], echo)",
        "return untested(1)",
    ],
)
def test_it_has_the_outcome_of_python(body):
    same_as_python(module_of(program(body)).flow, [1, 2], "a")


def test_an_async_callback_may_be_left_out():
    source = program("return await awaited(numbers[0])").replace("def flow", "async def flow")
    same_as_python(module_of(source).flow, [1, 2], "a")


@pytest.mark.parametrize("annotation", ["Masked[Sequence]", "'SecretStr | None'"])
def test_a_mask_that_cannot_be_read_is_not_ignored(annotation):
    with pytest.raises(WorkflowSyntaxError, match="TYPE_CHECKING"):
        module_of(program(f"kept: {annotation} = text")).flow.compile()


@pytest.mark.parametrize(
    ("clock", "minute"),
    [
        ("time.monotonic", "60"),
        ("time.perf_counter", "60"),
        ("time.monotonic_ns", "60 * 10**9"),
        ("timezone.now", "timedelta(minutes=1)"),
    ],
)
def test_a_clock_gives_the_time_of_the_cluster(clock, minute):
    body = f"start = {clock}()\nsleep(timedelta(minutes=1))\nreturn {clock}() - start == {minute}"
    flow = module_of("from django.utils import timezone" + program(body)).flow
    cluster = Cluster(flow)
    run = cluster.start(flow, [], "")
    cluster.skip(timedelta(minutes=1))
    assert run.result is True
