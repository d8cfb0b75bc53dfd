"""Workflows with long histories, and with failures in every kind of place."""

import asyncio
import logging
from datetime import timedelta

from konik.sdk import Event, Masked, WorkflowEvent, interrupt, parallel, sleep, task, timeout, undo, workflow

ROUNDS = 300
SLOW_ROUND = 40
DECLINED_ROUND = 45

log = logging.getLogger(__name__)
divided = Event("divided", int)
posted = WorkflowEvent("posted", int)


@task(retries=0)
def post(entry: int) -> int:
    if entry == -DECLINED_ROUND:
        raise ConnectionError("declined")
    return entry


@task
async def balance(entry: int) -> None:
    await asyncio.sleep(1 if entry == SLOW_ROUND else 0)


@task
def review(entry: int) -> int:
    return entry


@task(retries=0)
def refund(which: str) -> None:
    if which == "second":
        raise ConnectionError("the bank is closed")


@workflow
async def close_books() -> None:
    for entry in range(1, ROUNDS + 1):
        log.warning("entry %d", entry)
        try:
            post(-entry)
        except ConnectionError:
            review(entry)
        await balance(entry)


@workflow
def close_branches() -> None:
    for month in range(3):
        for branch in parallel([1, 2]):
            for day in range(2):
                post(100 * month + 10 * branch + day)


@workflow
def close_year() -> None:
    for entry in range(8_000):
        posted.throw(entry)
    for account in parallel(range(6_000)):
        posted.throw(-account)


@workflow(keep_steps=10)
def close_forever() -> None:
    for entry in range(30):
        post(entry)
    sleep(timedelta(days=1))


@workflow
def refund_twice() -> None:
    undo(refund, "first")
    undo(refund, "second")
    post(-DECLINED_ROUND)


def promise(which: str) -> None:
    undo(refund, which)


@workflow
def refund_by_helper() -> None:
    promise("first")
    for which in parallel(["second"]):
        promise(which)
    promise("third")
    post(-DECLINED_ROUND)


def share_of(n: int) -> int:
    total = post(122)
    return total // n


@workflow
def divide_alone(n: int) -> int:
    return 127 // n


@workflow
def divide(where: str, n: int) -> int:
    post(1)
    if where == "statement":
        half = n // 2
        share = 120 // n
        post(share + half)
    if where == "argument":
        post(121 // n)
    if where == "helper":
        post(share_of(n))
    if where == "result":
        part = 123 // post(n)
        post(part)
    if where == "condition" and 124 // n:
        post(2)
    if where == "branch":
        for item in parallel([1, n]):
            piece = 125 // item
            post(piece)
    if where == "child":
        divide_alone(n)
    if where == "cleanup":
        try:
            post(128 // n)
        finally:
            review(0)
    if where == "block":
        with timeout(timedelta(days=130 // n)):
            post(3)
    if where == "compensated":
        undo(refund, "first")
        post(131 // n)
    return 129 // n


@workflow
def divide_in_handler() -> None:
    @interrupt(divided)
    def on_divided(n: int) -> None:
        post(126 // n)

    sleep(timedelta(days=1))


@workflow
def open_account(number: int, pin: Masked[str]) -> int:
    return post(number) + 1


@workflow
def issue_pin(pin: Masked[str]) -> Masked[str]:
    return pin


@workflow
def onboard(pin: Masked[str]) -> None:
    open_account(1234567890123456789, pin)
    issue_pin(pin)


@workflow
def onboard_all() -> None:
    for number in range(30):
        divide_alone(number + 1)


WORKFLOWS = (
    close_books,
    close_branches,
    close_year,
    close_forever,
    refund_twice,
    refund_by_helper,
    divide_alone,
    divide,
    divide_in_handler,
    open_account,
    issue_pin,
    onboard,
    onboard_all,
)
TASKS = (post, balance, review, refund)
