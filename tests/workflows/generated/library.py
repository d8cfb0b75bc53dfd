"""The classes, tasks and helper functions that random workflows use.

The oracle executes this file a second time, with its own functions in place of the SDK's.
"""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import Enum
from zoneinfo import ZoneInfo

from konik.sdk import (  # noqa: F401  the workflows import these from here
    Aborted,
    Event,
    Failure,
    TaskFailed,
    first,
    interrupt,
    parallel,
    sleep,
    task,
    timeout,
    undo,
    wait_until,
    workflow,
)

FEES = {0: 5, 1: 10}
BERLIN = ZoneInfo("Europe/Berlin")
never, nudged = Event("never", int), Event("nudged", int)
on_task = [lambda: None]
"""The test's hook, which is called while a task runs."""


class Odd(Failure):
    content: int


class VeryOdd(Odd): ...


class Big(Failure): ...


class Refused(Exception):
    def __init__(self, code: int) -> None:
        super().__init__(f"refused with {code}")
        self.code = code


class Size(Enum):
    SMALL = 0
    LARGE = 1


@dataclass
class Line:
    item: str
    amount: int = 1

    @property
    def total(self) -> int:
        return self.amount * len(self.item)

    def share(self, people: int = 2) -> int:
        return self.total // people


@task
def note(text: str) -> None:
    on_task[0]()


@task
def release(what: str) -> None:
    on_task[0]()


@task
def double(n: int) -> int:
    on_task[0]()
    return n % 997 * 2


@task
def is_even(n: int) -> bool:
    on_task[0]()
    return n % 2 == 0


@task
def check(n: int) -> int:
    on_task[0]()
    errors = {3: Odd(n % 97), 5: VeryOdd(5), 8: Big("too big"), 9: ValueError("broken"), 10: KeyError("lost")}
    if n % 13 in errors:
        raise errors[n % 13]
    return n % 997


@task
def shout(text: str) -> str:
    on_task[0]()
    return text.upper()[:12]


@task
def spread(numbers: list[int]) -> list[int]:
    on_task[0]()
    numbers.append(len(numbers))
    return numbers[-4:]


@task
def restock(line: Line) -> Line:
    on_task[0]()
    return replace(line, amount=line.amount + 1)


@task
def later(moment: datetime) -> datetime:
    on_task[0]()
    return moment + timedelta(hours=5)


def clamp(n: int, low: int = 0, *, high: int) -> int:
    for bound in (low, high):
        if (n < bound) == (bound == low):
            return bound
    return n


def label(n: int):
    if n % 3 == 0:
        return "fizz"
    return "" if n > 0 else str(n)


def retried(n: int) -> int:
    for attempt in range(2):
        try:
            return check(n + attempt)
        except Odd as odd:
            n += odd.content
        finally:
            note(f"attempt {attempt}")
    return -1


def rested(hours: int) -> int:
    sleep(timedelta(hours=hours + 1))
    return hours


def rotated(queue, steps: int):
    queue.rotate(steps)
    return queue


def status(n: int) -> int:
    try:
        if n % 2:
            raise Refused(n % 97)
        return double(n)
    except Refused as error:
        return error.code


STEPS = [double, check, status]
RULES = {"pen": double, "ink": abs}


def describe(error: BaseException) -> str:
    if isinstance(error, Failure):
        return f"{type(error).__name__} {error.content} {type(error.__cause__).__name__}"
    return type(error).__name__ if isinstance(error, TimeoutError) else f"{type(error).__name__}: {error}"
