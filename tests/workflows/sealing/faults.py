"""The ways in which a task can put a sealed value into its exception."""

import asyncio
import dataclasses
import sys

import pydantic

from konik.sdk import Failure, RetryAfter, ValueAccessError, task, task_context, workflow
from tests.workflows.envelopes.clinic import Secret
from tests.workflows.sealing.marker import MARKER


class Unavailable(ConnectionError):
    status = 0

    def __init__(self, secret, status=503):
        super().__init__(f"{status} for {secret}")
        self.message = self.detail = self.key = secret
        self.status = status


@dataclasses.dataclass(frozen=True)
class Frozen(Exception):
    secret: str


class Formatted(Unavailable):
    def __format__(self, spec):
        return self.key


class ComputedNotes(Unavailable):
    @property
    def __notes__(self):
        return [self.key]


class Delegating(Unavailable):
    def __getattr__(self, name):
        if name == "__notes__":
            return [self.key]
        raise AttributeError(name)


class Declined(Failure):
    content: Secret


class DeclinedWithAttributes(Failure):
    def __init__(self, secret: Secret):
        super().__init__("declined")
        self.secret = self.copy = secret


class DeclinedWithUnreadable(Failure):
    content: Secret
    other: "Missing"  # noqa: F821


class Unreadable(Failure):
    content: "Missing"  # noqa: F821


class Slower(RetryAfter):
    def __str__(self):
        return MARKER


class Person(pydantic.BaseModel):
    age: int


def caused(error, secret):
    try:
        int(secret)
    except ValueError as cause:
        raise error from cause


def during(secret):
    try:
        int(secret)
    except ValueError:
        raise LookupError("unknown")  # noqa: B904


def annotated(error, secret):
    error.subject = secret
    raise error


def noted(secret, kind=ValueError):
    error = kind("unknown")
    error.add_note(secret)
    raise error


def cyclic(secret):
    error = ValueError(secret)
    error.__cause__ = KeyError(secret)
    error.__cause__.__cause__ = error
    raise error


def throw(error):
    raise error


FAULTS = {
    "text and attributes": lambda secret: throw(Unavailable(secret)),
    "local variable": lambda secret: 1 / 0,
    "cause": lambda secret: caused(LookupError("unknown"), secret),
    "context": during,
    "note": noted,
    "computed note": lambda secret: throw(ComputedNotes(secret)),
    "delegated note": lambda secret: throw(Delegating(secret)),
    "format": lambda secret: throw(Formatted(secret)),
    "access with a note": lambda secret: noted(secret, ValueAccessError),
    "access with an attribute": lambda secret: annotated(ValueAccessError("missing"), secret),
    "access with a cause": lambda secret: caused(ValueAccessError("missing"), secret),
    "cycle": cyclic,
    "group": lambda secret: throw(ExceptionGroup(secret, [ExceptionGroup("inner", [ValueError(secret)])])),
    "file name": lambda secret: open(f"/missing/{secret}"),  # noqa: SIM115
    "syntax": lambda secret: compile(f"{secret} {secret}", "<rule>", "eval"),
    "namespace": lambda secret: eval("1 / 0", {"secret": secret}),
    "attribute name": lambda secret: getattr(secret, secret),
    "unicode": lambda secret: f"{secret}é".encode("ascii"),
    "validation": lambda secret: Person(age=secret),
    "frozen": lambda secret: throw(Frozen(secret)),
    "exit": sys.exit,
    "stop": lambda secret: throw(StopIteration(secret)),
    "cancelled": lambda secret: throw(asyncio.CancelledError(secret)),
    "long": lambda secret: throw(ValueError(f"{secret} é\ud800" * 5_000)),
    "result": lambda secret: {secret: object()},
    "business": lambda secret: throw(Declined(secret)),
    "business with a cause": lambda secret: caused(Failure("declined"), secret),
    "business with attributes": lambda secret: throw(DeclinedWithAttributes(secret)),
    "business with another unreadable annotation": lambda secret: throw(DeclinedWithUnreadable(secret)),
    "business with unreadable content": lambda secret: throw(Unreadable(secret)),
    "back-off with a cause": lambda secret: caused(RetryAfter(3_600), secret),
    "back-off with a text": lambda secret: throw(Slower(3_600)),
    "log line": lambda secret: task_context().log(secret) or 1 / 0,
}


@task
def call(key: Secret, fault: str) -> None:
    return FAULTS[fault](key)


@task
async def call_async(key: Secret, fault: str) -> None:
    return FAULTS[fault](key)


@workflow
async def flow(key: Secret, fault: str, is_async: bool = False) -> None:
    if is_async:
        await call_async(key, fault)
    else:
        call(key, fault)
