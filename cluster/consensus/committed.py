"""Reads committed entries for a continuous backup. They are equal on all replicas, so any replica can serve them."""

import asyncio
from functools import partial

from konik.cluster.consensus.driver import Driver
from konik.cluster.futures import resolve
from konik.cluster.raft.log import Log
from konik.cluster.raft.messages import Entry


class EntriesGone(Exception):
    """This replica no longer has the requested entry. Another replica may still have it."""


async def read_committed(driver: Driver, first: int, bytes_max: int) -> tuple[Entry, ...]:
    """Returns committed entries from index `first`, or none if that entry is not committed yet.

    The last entry may exceed `bytes_max`. A short result does not mean that the log ends. Raises EntriesGone.
    """
    log: Log | None = driver.core.log
    if first <= driver.core.log.base:
        segment: asyncio.Future[Log | None] = asyncio.get_running_loop().create_future()
        driver.tail.read(first - 1, partial(resolve, segment))
        log = await segment
    if log is None or first <= log.base:
        raise EntriesGone(f"{driver.core.me} no longer has entry {first} of the log")
    entries, _ = log.batch(first, bytes_max)
    return entries[: max(0, driver.core.commit + 1 - first)]
