"""Approvals: by a form with a deadline and a reminder, and by three concurrent events."""

from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import Event, Failure, ask, parallel, reminder, task, workflow


@dataclass
class Request:
    item: str
    justification: str


@dataclass
class Decision:
    is_approved: bool


class Denied(Failure): ...


approved = Event("approved", bool)


@task
def order_item(item: str) -> str:
    return f"{item} is ordered"


@task
def remind(who: str) -> None:
    print(f"{who}: a request is waiting for you")


@workflow
def it_request(user: str) -> str:
    request = ask(Request, user=user)
    notes = f"{user} wants {request.item}, {request.justification}"
    nudge = reminder(timedelta(days=1), remind, "finance")
    decision = ask(Decision, group="finance", notes=notes, reminders=[nudge], deadline=timedelta(days=7))
    if not decision.is_approved:
        raise Denied(request.item)
    return order_item(request.item)


@workflow
def three_approve(document: str) -> bool:
    with parallel():
        one = approved.wait(f"{document}-1")
        two = approved.wait(f"{document}-2")
        three = approved.wait(f"{document}-3")
    return one and two and three
