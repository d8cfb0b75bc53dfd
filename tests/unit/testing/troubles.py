"""Tasks that go wrong outside their own code. `OUTCOMES` is what a cluster and the test kit must both give."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

import pydantic

from konik.sdk import RunFailed, TaskException, task, task_context, workflow


@dataclass
class Positive:
    n: int

    def __post_init__(self) -> None:
        if self.n < 0:
            raise ArithmeticError("negative")


class Row(pydantic.BaseModel):
    n: int = pydantic.Field(gt=0)


@task(retries=0)
def greet(name: str) -> str:
    return str(name)


@task(retries=0)
def choose(colour: Literal["red"]) -> str:
    return colour


@task(retries=0)
def check(number: Positive) -> str:
    return str(number.n)


@task(retries=0)
def store(row: Row) -> str:
    return str(row.n)


@task(retries=0)
def untyped(value: dict[str, int]):
    return value


@task(retries=0)
def misbehave(how: str) -> str:
    if how == "huge report":
        raise TaskException("too-long", "x" * 3_000_000)
    if how == "huge checkpoint":
        try:
            task_context().checkpoint(lambda: "x" * 5_000_000)
        except Exception as error:
            return " ".join(each.__name__ for each in type(error).__mro__[:3])
    if how == "own event loop":
        return asyncio.run(asyncio.sleep(0, "slept"))
    if how == "exit":
        raise SystemExit(3)
    return object()


HOLD = timedelta(seconds=1)
"""A limit and a lost result would otherwise hold their runs for a month."""


@workflow(hold_failures=HOLD)
def troubled(how: str, row: dict[str, str]) -> str:
    match how:
        case "none":
            return greet(row.get("name"))
        case "literal":
            return choose(how)
        case "constructor":
            return check(untyped({"n": -1}))
        case "constraint":
            return store(untyped({"n": 0}))
    return misbehave(how)


OUTCOMES = {
    "none": "None",
    "literal": "VAR_SUB_ERROR",
    "constructor": "VAR_SUB_ERROR",
    "constraint": "VAR_ERROR",
    "huge report": "VAR_MUTATION_ERROR",
    "huge checkpoint": "ResourceExhausted RequestError KonikError",
    "own event loop": "slept",
    "exit": "TASK_FAILURE",
    "unsendable result": "VAR_MUTATION_ERROR",
}
"""The result of each case, or the name of its failure."""


def outcome_of(result):
    """Calls for a run's result, and returns it or the failure's name, with the failure's cause."""
    try:
        return result(), None
    except RunFailed as error:
        return error.failure, error.cause
