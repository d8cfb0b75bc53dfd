"""What every generated workflow imports. The result of a task depends only on its arguments and its attempt."""

from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

from konik.sdk import Event, Failure, Request, WorkflowEvent, task, task_context

paid = Event("paid", str)
queued = Event("queued", str, queue=5)
own = Event("own", str)
"""It is sent to the run, and the two above to the key."""
poked, nudged = Event("poked", str), Event("nudged", str)
asked = Request("asked", str, reply=int)
progress = WorkflowEvent("progress", str)


class Declined(Failure):
    content: int


@dataclass
class Order:
    name: str
    price: Decimal
    lines: list[int]


@dataclass
class Approval:
    text: str


@task
def compute(number: int) -> int:
    return (number * 7 + 3) % 11


@task
def note(text: str) -> None: ...


@task
def fetch(name: str) -> Order:
    return Order(name[:8], Decimal(len(name)) / 4, [len(name)])


@task
def store(order: Order, amount: Decimal) -> None: ...


@task
def release(text: str, items: list[int]) -> None: ...


@task
def show(total: int, label: str, items: list[int], order: Order) -> None:
    """Its arguments are the variables of the same names."""


@task
def check(number: int) -> int:
    if number % 3 == 0:
        raise Declined(number)
    return number % 7


@task(retries=1, backoff=timedelta(minutes=2), jitter=0)
def flaky(number: int) -> int:
    """It succeeds at once, after its retry, or only after a rescue."""
    if task_context().attempt_number < number % 3:
        raise ConnectionError(f"no answer for {number}")
    return number % 5


@task(retries=0, timeout=timedelta(minutes=45))
def slow(number: int) -> int:
    """It stays in flight until the script reports it."""
    return number % 4
