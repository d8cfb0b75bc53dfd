"""Registers `@workflow` functions as a release compiles them. It runs under its interpreter: `functions.py ADDRESS`."""

import asyncio
import sys
from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import (
    Client,
    Event,
    Failure,
    WorkflowEvent,
    ask,
    interrupt,
    parallel,
    reminder,
    sleep,
    task,
    undo,
    wait_until,
    workflow,
)


class SoldOut(Failure):
    content: str


@dataclass
class Decision:
    is_approved: bool


confirmed = Event("confirmed", str)
voted = Event("voted", int)
counted = WorkflowEvent("counted", str)


@task
def book(what: str) -> str: ...


@task
def cancel(what: str) -> str: ...


@task
def sell_out(what: str) -> str: ...


@task
def clean_up(what: str) -> str: ...


@task(timeout=timedelta(minutes=10), retries=1)
def download(what: str) -> str: ...


@workflow
def saga(city: str) -> str:
    flight = book(city)
    undo(cancel, flight)
    hotel = book(flight)
    undo(cancel, hotel)
    confirmed.wait(city)
    return sell_out(hotel)


@workflow
def guarded(city: str) -> str:
    result = "nothing"
    try:
        result = book(city)
        result = sell_out(result)
    except SoldOut as failure:
        result = book(failure.content)
    finally:
        clean_up(city)
    return result


@workflow
def with_children(city: str) -> str:
    try:
        return saga(city)
    except SoldOut:
        return guarded(city)


@workflow
def fan_out(items: list[str]) -> list[str]:
    return [book(item) for item in parallel(items)]


@workflow
def branches(city: str) -> str:
    with parallel():
        booked = book(city)
        answer = confirmed.wait(city)
        sleep(timedelta(hours=2))
    return f"{booked}, {answer}"


@workflow
def looping(rounds: int) -> str:
    result = "start"
    for _ in range(rounds):
        result = book(result)
    return result


@workflow
def approval(item: str) -> str:
    nag = reminder(timedelta(hours=1), clean_up, item)
    decision = ask(Decision, group="finance", notes=item, reminders=[nag], deadline=timedelta(days=7))
    if not decision.is_approved:
        raise SoldOut(item)
    return book(item)


@workflow
def election(needed: int) -> int:
    votes = 0

    @interrupt(voted)
    def count(vote: int) -> None:
        nonlocal votes
        votes += vote

    wait_until(lambda: votes >= needed)
    counted.throw(f"{votes} votes")
    return votes


@workflow
def downloading(name: str) -> str:
    return download(name)


async def main(address):
    async with Client(address) as client:
        for each in (saga, guarded, with_children, fan_out, branches, looping, approval, election, downloading):
            await each.register(client)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
