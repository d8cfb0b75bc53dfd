"""A replica's part in a continuous backup: it describes its state at a cut, and reads its committed entries.

`operations/segments.py` joins the parts of all partitions. A replica that nobody asks does no work for a backup.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable
from typing import Final

from xxhash import xxh3_128_digest

from konik.api.pb.continuous_backup_pb2 import LogEntries, LogRange, PartitionCut
from konik.api.pb.splits_pb2 import Split
from konik.cluster import release
from konik.cluster.consensus.committed import EntriesGone, read_committed
from konik.cluster.maintenance.checksums import REST_SECONDS, fingerprint
from konik.cluster.raft.messages import Entry
from konik.cluster.replica.replica import Replica
from konik.cluster.store.state_checksum import Fold
from konik.cluster.store.store import Store
from konik.statemachine import meta
from konik.statemachine.meta import internal_errors
from konik.statemachine.partitions import backups, generations
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.splits import records
from konik.statemachine.topology import routing

PART_BYTES: Final = 256 << 10
COMPUTED_BY: Final = f"Konik {release.VERSION}, {fingerprint()}"


async def await_cut(replica: Replica, number: int, waiting: Callable[[], None]) -> PartitionCut:
    """Describes the state at the cut of a backup number, which must not be raised before `waiting` has been called.

    Raises Rejection (UNAVAILABLE) if the replica misses the cut, or if the cut cannot be restored.
    """
    store, applier = replica.store, replica.services.applier
    reached: asyncio.Future[tuple[PartitionCut, Fold]] = asyncio.get_running_loop().create_future()

    def on_entry() -> None:
        if reached.cancelled():
            return
        if (latest := backups.latest(store)).number < number:
            applier.when_applied(applier.applied + 1, on_entry)
        elif latest != (number, applier.applied):
            reached.set_exception(_missed())
        elif (split := records.load(store)) is not None and split.phase == Split.STARTING:
            # The command that ends this phase carries no backup number, so the cut could lose it.
            reached.set_exception(Rejection(Code.UNAVAILABLE, "the new partition of its split is starting; try again"))
        else:
            reached.set_result((_describe(store, applier.applied, applier.applied_term), store.begin_checksum()))

    applier.when_applied(applier.applied + 1, on_entry)
    waiting()
    cut, fold = await reached
    for _ in fold:
        await asyncio.sleep(REST_SECONDS)
    if fold.sum is None:
        raise _missed()
    cut.state_checksum = fold.sum.to_bytes(16, "big")
    cut.entry_digest = await _digest(replica, cut.index)
    return cut


def _missed() -> Rejection:
    return Rejection(Code.UNAVAILABLE, "another backup or a snapshot has overtaken the cut; try again")


def _describe(store: Store, index: int, term: int) -> PartitionCut:
    return PartitionCut(
        index=index,
        term=term,
        time_ms=meta.now_ms(store),
        computed_by=COMPUTED_BY,
        routing_version=routing.current(store).version,
        generation=generations.own(store),
        internal_error_index=internal_errors.latest(store),
        fork=records.fork_point(store),
    )


async def entries(replica: Replica, partition: int, wanted: LogRange) -> AsyncGenerator[LogEntries]:
    """Yields the range in parts. Raises Rejection: NOT_FOUND if this replica's log does not continue `wanted.after`."""
    after = wanted.after
    if after.entry_digest and after.entry_digest != await _digest(replica, after.index):
        raise Rejection(Code.NOT_FOUND, f"entry {after.index} of partition {partition} differs from the backup's")
    first = after.index + 1
    while first <= wanted.last_index:
        found = (await _read(replica, first, PART_BYTES))[: wanted.last_index + 1 - first]
        terms, data = [each.term for each in found], [each.data for each in found]
        yield LogEntries(partition=partition, first_index=first, terms=terms, data=data)
        first += len(found)


async def _digest(replica: Replica, index: int) -> bytes:
    return xxh3_128_digest((await _read(replica, index, 1))[0].data)


async def _read(replica: Replica, first: int, bytes_max: int) -> tuple[Entry, ...]:
    try:
        found = await read_committed(replica.driver, first, bytes_max)
    except EntriesGone:
        partition = routing.own_number(replica.store)
        raise Rejection(Code.NOT_FOUND, f"the log of partition {partition} no longer has entry {first}") from None
    if not found:
        raise Rejection(Code.UNAVAILABLE, f"{replica.config.node} has not committed entry {first} yet; try again")
    return found
