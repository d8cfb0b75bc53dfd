"""Workflows that together use most kinds of steps and edges."""

from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import Event, WorkflowEvent, ask, interrupt, reminder, sleep, task, workflow
from tests.workflows.python_constructs import at_last, matched, sorted_out
from tests.workflows.stoppable_orders import limits, order


@dataclass
class Item:
    name: str
    price: float = 1.5


@task
def ship(item: Item) -> str:
    return f"{item.name} is on its way"


moved, voted = Event("moved", str), Event("voted", int)
arrived = WorkflowEvent("arrived", str)


@workflow
def deliver(item: Item, address: str) -> str:
    times = 0

    @interrupt(moved)
    def change(to: str) -> None:
        nonlocal address, times
        address, times = f"{to} from {address}", times + 1
        told = ship(item)
        ship(Item(f"{told} to {to}"))

    sleep(timedelta(days=1))
    arrived.throw(address)
    return f"{address} {times}"


@dataclass
class Approval:
    approved: bool
    comment: str | None = None


@task
def nag(customer: str, days: int) -> None:
    if days == 2:
        raise ConnectionError("the mail server is away")


@workflow
def insists(customer: str) -> bool:
    days = 1
    first = reminder(timedelta(days=1), nag, customer, days)
    days += 1
    try:
        answer = ask(
            Approval,
            user="bob",
            reminders=[
                first,
                reminder(timedelta(days=2), nag, customer, days),
                reminder(timedelta(days=8), nag, customer, 8),
            ],
            deadline=timedelta(days=7),
        )
    except TimeoutError:
        return False
    return answer.approved


WORKFLOWS = at_last, matched, sorted_out, insists, deliver, order, limits
