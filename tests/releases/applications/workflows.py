"""A workflow for each feature of 0.3.0. `features.py` runs them."""

import asyncio
import calendar
from collections import deque
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated
from zoneinfo import ZoneInfo

from konik.sdk import (
    CompleteLater,
    Event,
    Limit,
    Rate,
    RetryAfter,
    Sealed,
    Stored,
    Stream,
    Var,
    first,
    interrupt,
    parallel,
    restart,
    run_id,
    task,
    task_context,
    undo,
    wait_until,
    workflow,
)
from tests.releases.applications.support import HOUR, WEEK, fail_once, go

lock = Limit("lock", concurrent=1)
seats = Limit("seats", concurrent=1)
hourly = Limit("hourly", rate=Rate(2, per=HOUR))
service = Limit("service", concurrent=5)
nudged = Event("nudged", str)
pieces = Stream("pieces", str)

calls = []
"""The arguments of `echo` in this process, and the checkpointed parts that it has run."""


@task
def echo(text: str) -> str:
    calls.append(text)
    return text


@task(queue="late")
def routed(text: str) -> str:
    """No worker serves its queue before the upgrade."""
    pieces.write(text)
    return text


@task(retries=0)
def unreliable(text: str) -> str:
    fail_once()
    return text


# Flow control


@workflow
def locking() -> str:
    with lock("account"):
        return echo(f"locked by {go.wait(run_id())}")


@workflow
def seated(share: str, priority: int) -> str:
    return echo.options(limit=seats(share=share, priority=priority))(run_id())


@workflow
def rated() -> str:
    return echo.options(limit=hourly(cost=2))(run_id())


@task(limit=service, retries=0)
def throttled() -> int:
    if task_context().attempt_number == 0:
        raise RetryAfter(HOUR.total_seconds(), close=service)
    return task_context().attempt_number


@workflow
def backing_off() -> int:
    return throttled()


@workflow
def queued() -> str:
    return routed(run_id())


@workflow
def batching() -> list[str]:
    return go.collect(run_id(), up_to=3, quiet=WEEK)


# Failures and repairs


@workflow(hold_failures=WEEK)
def holding() -> str:
    undo(echo, f"undo {run_id()}")
    return unreliable("rescued")


@workflow(hold_failures=HOUR)
def holding_briefly() -> str:
    undo(echo, f"undo {run_id()}")
    return unreliable("rescued")


@workflow(retention=HOUR)
def compensating() -> None:
    undo(unreliable, "refund")
    raise ValueError("sold out")


@workflow
def stuck() -> None:
    is_ready = False

    @interrupt(nudged)
    def wait_for_body(text: str) -> None:
        wait_until(lambda: is_ready)

    go.wait(run_id())
    is_ready = True


def pricing(price):
    @workflow(name="pricing")
    def priced(count: int) -> str:
        count += 1
        total = price * count
        return f"{go.wait(run_id())} {go.wait(run_id())} {total}"

    return priced


def rounds(mark):
    @workflow(name="rounds")
    def restarting(seen: list[str]) -> list[str]:
        seen.append(f"{go.wait(run_id())} in {mark}")
        if len(seen) < 3:
            restart(seen)
        return seen

    return restarting


# Tasks


@task
def submit() -> str:
    Path("token").write_text(task_context().token)
    raise CompleteLater(WEEK)


@workflow
def completing() -> str:
    return submit()


def download(price: str) -> Decimal:
    calls.append("download")
    return Decimal(price)


@task(retries=1, backoff=HOUR, max_delay=HOUR)
def resumable(price: Annotated[str, Sealed()]) -> str:
    context = task_context()
    total = context.checkpoint("price", download, price) + context.checkpoint(download, "1")
    fail_once()
    return f"{total} from {context.headers['stage']}"


@workflow
def checkpointing(price: Annotated[str, Sealed()]) -> str:
    return resumable(price)


@workflow
def masking(pin: Annotated[str, Var(masked=True)]) -> int:
    answer = echo(pin)
    go.wait(run_id())
    return len(answer)


@dataclass
class Envelopes:
    """Each marking with each form of content."""

    stored: tuple[Annotated[bytes, Stored()], Annotated[str, Stored()], Annotated[list[int], Stored()]]
    sealed: tuple[Annotated[bytes, Sealed()], Annotated[str, Sealed()], Annotated[list[int], Sealed()]]
    both: tuple[
        Annotated[bytes, Stored(), Sealed()],
        Annotated[str, Stored(), Sealed()],
        Annotated[list[int], Stored(), Sealed()],
    ]


ENVELOPES = Envelopes(*[(b"\0\xff", "Łódź", [1, 2])] * 3)


@task
def reopen(envelopes: Envelopes) -> Envelopes:
    return envelopes


@workflow
def enclosing(envelopes: Envelopes) -> list[Envelopes]:
    from_task = reopen(envelopes)
    go.wait(run_id())
    return [envelopes, reopen(from_task)]


# Branches, children and events


@task
async def quote(shop: str) -> str:
    return shop.upper()


@workflow
async def grouping(shops: list[str]) -> list[str]:
    async with asyncio.TaskGroup() as group:
        early = group.create_task(quote("early"))
        late = [group.create_task(quote.options(queue="late")(shop)) for shop in shops]
    return [early.result()] + [each.result() for each in late]


@workflow
def racing(keys: list[str]) -> str:
    return first(*[lambda key=key: go.wait(key) for key in keys])


@workflow
def sharing() -> list[str]:
    seen: list[str] = []
    for key in parallel(["sharing", "sharing-early"]):
        seen.append(go.wait(key))
    return seen


@workflow
def child(key: str) -> str:
    return f"{run_id()} got {go.wait(key)}"


@workflow
def parent() -> list[str]:
    return [child.options(id="one")("parent"), child.options(id="two", version="current")("sent")]


@workflow
def sending() -> None:
    go.send("sent", "a sent event")
    nudged.interrupt("unborn", "a kept interrupt")
    go.send("unborn", go.wait(run_id()))


@workflow
def handling() -> str:
    answer, handled = "", ""

    @interrupt(nudged, pauses=False)
    def follow(text: str) -> None:
        nonlocal handled
        wait_until(lambda: answer != "")
        handled = f"{text}, then {answer}"

    answer = go.wait(run_id())
    wait_until(lambda: handled != "")
    return handled


# Values of language version 3


@dataclass
class Row:
    number: int


class Declined(Exception):
    def __init__(self, code: int) -> None:
        super().__init__("declined")
        self.code = code


def doubled(number: int) -> int:
    return 2 * number


def negated(number: int) -> int:
    return -number


BERLIN, DEFAULT_ROW, OPERATIONS = ZoneInfo("Europe/Berlin"), Row(0), {"double": doubled, "negate": negated}


@task
def rows() -> list[dict[str, int]]:
    return [{"number": number} for number in range(1_000)]


@workflow
def computing(kind: str) -> str:
    packed, recent, row = rows(), deque([1, 2], maxlen=2), DEFAULT_ROW if kind else Row(0)
    winter = datetime(2025, 3, 29, 12, tzinfo=BERLIN)
    try:
        raise Declined(51)
    except Declined as error:
        go.wait(run_id())
        recent.append(error.code)
    summer, last = winter + timedelta(days=1), OPERATIONS[kind](Row(**packed[-1]).number)
    return (
        f"{summer.isoformat()} {calendar.monthrange(2025, summer.month)[1]} {list(recent)} {row is DEFAULT_ROW} {last}"
    )
