"""Registers what 0.2.0 added, and starts its schedules. It runs under a release: `workflows.py ADDRESS`.

`waiting.py` starts the runs, and `api.py` plays the tasks: `weigh("x")` returns "weigh(x)".
"""

import asyncio
import logging
import sys
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated

import littlehorse.workflow

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.sdk import (
    SCHEDULED_TIME,
    Client,
    Event,
    Request,
    Var,
    Workflow,
    WorkflowEvent,
    ask,
    first,
    interrupt,
    parallel,
    reminder,
    sleep,
    spawn,
    task,
    timeout,
    undo,
    wait_until,
    workflow,
)
from konik.sdk.builder import SpawnedThreads

HOUR, WEEK = timedelta(hours=1), timedelta(days=7)
"""The runs are finished three hours after they have started."""

released = Event("released", str)
withdrawn = Event("withdrawn", str)
added = Event("added", str, queue=10, expires=WEEK)
redirected = Event("redirected", str)
insured = Request("insured", str, reply=str)
progressed = WorkflowEvent("progressed", int)


class Size(Enum):
    SMALL = "small"
    LARGE = "large"


@dataclass
class Parcel:
    size: Size
    prices: list[Decimal]


@dataclass
class Signature:
    is_signed: bool


@task
def weigh(what: str) -> str: ...


@task
def pack(what: str) -> str: ...


@task
def unpack(what: str) -> str: ...


@task(timeout=HOUR, retries=1)
def carry(what: str) -> str: ...


@task(retries="unlimited", backoff=HOUR, jitter=0.2)
def track(what: str) -> str: ...


@task(retries=0)
def bill(what: str) -> str: ...


@workflow
def packing(key: str) -> str:
    return pack(key)


@workflow
def carrying(key: str) -> str:
    return carry(key)


@workflow
def tracking(key: str) -> str:
    return track(key)


@workflow
def billing(key: str) -> str:
    return bill(key)


@workflow
def scrapping(key: str) -> str:
    raise ValueError(key)


@workflow
def napping(key: str) -> str:
    sleep(HOUR)
    return pack(key)


@workflow
def holding(key: str) -> str:
    return released.wait(key)


@workflow
def heap(key: str, pin: Annotated[str, Var(masked=True)]) -> str:
    parcel = Parcel(Size.LARGE, [Decimal("1.10")])
    alias, squares, letters = parcel.prices, {number: number**2 for number in range(300)}, set("abca")
    due, big = datetime(2025, 1, 1, tzinfo=UTC), 2**70
    logging.info("holding %s", key)
    released.wait(key)
    alias.append(Decimal("2.25"))
    weigh(pin)
    day = (due + WEEK).date().isoformat()
    return f"{parcel.size.value} {sum(parcel.prices, Decimal(0))} {squares[299]} {len(letters)} {day} {big % 1000}"


@workflow
def collecting(key: str) -> str:
    released.wait(key)
    return " ".join([added.wait(key) for _ in range(3)])


@workflow
def racing(key: str) -> str:
    return first(lambda: released.wait(key), lambda: withdrawn.wait(key))


@workflow
def limited(key: str) -> str:
    return " ".join([pack(item) for item in parallel(["x", "y", "z"], limit=2)])


@workflow
def parent(key: str) -> str:
    spawn(holding, f"{key}-detached")
    return " ".join([holding(f"{key}-{number}") for number in parallel([1, 2])])


@workflow
def timing_out(key: str) -> str:
    try:
        with timeout(HOUR):
            return released.wait(key)
    except TimeoutError:
        return pack("too slow")


@workflow
def waiting_briefly(key: str) -> str:
    try:
        return released.wait(key, timeout=HOUR)
    except TimeoutError:
        return "nobody came"


@workflow(deadline=HOUR)
def overdue(key: str) -> str:
    undo(unpack, weigh(key))
    return released.wait(key)


@workflow(deadline=WEEK, retention=WEEK)
def undoing(key: str) -> str:
    for number in range(2):
        undo(unpack, weigh(f"{key}-{number}"))
    return released.wait(key)


@workflow(retention=HOUR)
def fleeting(key: str) -> str:
    return key


@workflow
def signing(key: str) -> str:
    nag = reminder(HOUR, pack, "a reminder")
    return str(ask(Signature, group="finance", notes=key, reminders=[nag], deadline=WEEK).is_signed)


@workflow
def shipping(key: str) -> str:
    address, insurance = "", ""

    @interrupt(redirected)
    def redirect(to: str) -> None:
        nonlocal address
        address = pack(to)

    @interrupt(insured)
    def insure(amount: str) -> str:
        nonlocal insurance
        insurance = pack(amount)
        return insurance

    wait_until(lambda: address != "" and insurance != "", timeout=WEEK)
    return f"{address} {insurance}"


@workflow(keep_steps=10)
def pruned(key: str) -> str:
    for number in range(12):
        weigh(key)
        progressed.throw(number)
    answer = released.wait(key)
    for _ in range(3):
        answer = pack(answer)
    return answer


@workflow
def reporting(key: str, time: datetime) -> str:
    return pack(f"{key} at {time.isoformat()}")


def quoting(revised):
    """The second version calls the second revision of its task."""
    if revised:

        @task
        def quote(what: str, currency: str = "EUR") -> str:
            return what
    else:

        @task
        def quote(what: str) -> str:
            return what

    @workflow
    def quoting(key: str) -> str:
        return quote(key)

    return quoting


def built_threads(wf):
    votes = wf.declare_int("votes", 0)
    wf.add_interrupt_handler("voted", lambda handler: votes.assign(votes.add(1)), event_type=int)
    packer = wf.spawn_thread(lambda thread: thread.execute("pack", "in a thread"), "packer")
    counter = wf.spawn_thread(lambda thread: thread.wait_for_condition(votes.is_greater_than(1)), "counter")
    child = wf.run_wf("one-ship")
    wf.wait_for_threads(SpawnedThreads.from_list(packer, counter))
    wf.complete(wf.wait_for_child_wf(child))


def built_form(wf):
    """Konik's builder has no forms, so this one is for LittleHorse's."""
    wf.schedule_reminder_task(wf.assign_user_task("signature", user_group="finance"), 3600, "pack", "a reminder")


async def main(address):
    async with Client(address) as client:
        await client.deploy(packing, carrying, tracking, billing, scrapping, napping, heap, collecting, racing, limited)
        await client.deploy(parent, timing_out, waiting_briefly, overdue, undoing, fleeting, signing, shipping, pruned)
        await Workflow("built-threads", built_threads).register(client)
        form = littlehorse.workflow.Workflow("built-form", built_form).compile()
        await client.put_wf_spec(PutWfSpecRequest.FromString(form.SerializeToString()))
        for revised in (False, True):
            await client.deploy(quoting(revised))
            await client.run_wf("quoting", {"key": "parcel"}, id=f"a-revision-{1 + revised}")

        await client.deploy(reporting)

        async def scheduled(id, **options):
            return await client.start(reporting.every("30 * * * *", id=id, **options), id, SCHEDULED_TIME)

        await scheduled("latest", timezone="Europe/Berlin")
        await (await scheduled("queued", overlap="queue", catch_up=timedelta.max)).trigger()
        paused = await scheduled("paused", overlap="skip")
        await paused.pause()
        await paused.backfill(datetime(2024, 12, 31, 21, tzinfo=UTC), datetime(2024, 12, 31, 23, tzinfo=UTC))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
