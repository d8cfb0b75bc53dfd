"""The leader's duty to get the verdicts on webhooks' events (`statemachine/runs/events/unbuilt_events.py`)."""

import asyncio
from contextlib import suppress
from typing import Final

from konik.cluster.gateway.verdicts import verdict_on
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations.requests import run_internal
from konik.cluster.partitions.local import LocalPartition
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs.events.unbuilt_events import OpenQuestion
from konik.statemachine.storage import keys

AT_ONCE_MAX: Final = 16
"""The keys whose events are validated concurrently."""
RETRY_SECONDS: Final = 1.0
"""The pause after a round without a new event. A worker may have started, or this replica may lead by then."""


async def keep_asking(local: LocalPartition, partitions: ClusterPartitions) -> None:
    waiters = local.replica.services.callers.key_waiters
    while True:
        changed = asyncio.Event()
        number = waiters.wait(keys.UNBUILT_EVENT, changed.set)
        try:
            await _ask_about_all(local, partitions)
            with suppress(TimeoutError):
                async with asyncio.timeout(RETRY_SECONDS):
                    await changed.wait()
        finally:
            waiters.forget(keys.UNBUILT_EVENT, number)


async def _ask_about_all(local: LocalPartition, partitions: ClusterPartitions) -> None:
    """If an event has no worker, the round skips its other keys."""
    services = local.replica.services
    start = keys.UNBUILT_EVENT
    while services.is_leader and services.applier.is_sound and not services.stopping:
        if not (found := services.machine.open_questions(start, AT_ONCE_MAX)):
            return
        outcomes = await asyncio.gather(*(_answer(local, partitions, question) for question in found))
        start = found[-1].next_key if outcomes[-1] else found[-1].next_event


async def _answer(local: LocalPartition, partitions: ClusterPartitions, open: OpenQuestion) -> bool:
    """Returns whether the verdict is in the log."""
    verdict = await verdict_on(partitions, open.reply.tenant, open.question, worker_seconds=0)
    if verdict is None or verdict.problem:
        return False
    open.reply.verdict.CopyFrom(verdict)
    try:
        await run_internal(local, open.reply)
    except Rejection:
        return False
    return True
