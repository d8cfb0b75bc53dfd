"""Assembles one segment of a continuous backup: a new cut, and the entries of all partitions since the previous one.

A cut is made as for a backup (`backups.py`), but the replicas only describe their states. It raises the backup number
by one, and only once all partitions have the same. It therefore never skips the number that a backup waits for.
"""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, aclosing
from typing import Final

from konik.api.inputs import foundings
from konik.api.pb.continuous_backup_pb2 import (
    Cut,
    LogEntries,
    LogRange,
    PartitionCut,
    ReadSegmentRequest,
    RecordContinuousBackup,
    SegmentPart,
)
from konik.api.pb.founding_pb2 import Founding
from konik.cluster.config import Config
from konik.cluster.data_directory import restored_from
from konik.cluster.operations import requests
from konik.cluster.operations.backups import ANSWER_SECONDS_MAX, begin, from_each
from konik.cluster.operations.requests import LOG_POSITION_FORMAT, ask, received, run_internal
from konik.cluster.partitions.interface import Partitions
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from konik.statemachine.topology.routing import DEFINITIONS

SILENCE_SECONDS_MAX: Final = 10.0
"""A replica that sends no entries for this long is replaced by another."""


async def read(partitions: Partitions, config: Config, request: ReadSegmentRequest) -> AsyncGenerator[SegmentPart]:
    """Serves ReadSegment. Raises Rejection."""
    after = request.after
    if (cut := await _cut(partitions, config, request)) is None:
        return
    if cut.founding.origin == Founding.UPGRADED and not after.partitions:
        cut.restored_from = restored_from(config)
    ranges = _ranges(after, cut) if after.partitions else []
    yield SegmentPart(cut=cut)
    for number, wanted in enumerate(ranges):
        async with aclosing(_entries(partitions, number, wanted, config.node)) as parts:
            async for part in parts:
                yield SegmentPart(entries=part)


def check_continuation(request: ReadSegmentRequest, own: Cut) -> None:
    """Raises Rejection if the log that the client continues is another cluster's."""
    if request.after.partitions and not foundings.is_same_cluster(request.after, own):
        code = Code.ALREADY_EXISTS if request.checks_founding and own.founding.id else Code.FAILED_PRECONDITION
        raise Rejection(code, foundings.refusal(request.after, own))


def _labelled(config: Config, position: bytes) -> Cut:
    """Returns a cut that only names the cluster, from partition 0's answer to LOG_POSITION."""
    founding = Founding.FromString(position[LOG_POSITION_FORMAT.size :])
    if founding.id and founding.name != config.cluster_id:
        raise Rejection(Code.UNAVAILABLE, "the restored cluster has no id of its own yet; try again")
    return Cut(cluster_id=config.cluster_id, founding=founding if founding.id else None)


async def _cut(partitions: Partitions, config: Config, request: ReadSegmentRequest) -> Cut | None:
    """Returns a new cut, or None if none is needed."""
    routing = partitions.routing
    replicas = [partitions[number] for number in routing.partitions]
    answers = await from_each(ask(each, requests.LOG_POSITION, seconds=ANSWER_SECONDS_MAX) for each in replicas)
    numbers, applied = zip(*map(LOG_POSITION_FORMAT.unpack_from, answers), strict=True)
    # This comes first, so that another cluster's progress is never recorded.
    check_continuation(request, cut := _labelled(config, answers[DEFINITIONS]))
    if not request.even_if_idle and applied == tuple(each.index for each in request.after.partitions):
        return None
    report = request.report if request.HasField("report") else None
    progress = RecordContinuousBackup(restorable_ms=request.restorable_ms, report=report)
    await run_internal(replicas[DEFINITIONS], progress)
    if min(numbers) < (latest := max(numbers)):
        await from_each(begin(each, latest) for each in replicas)
    async with AsyncExitStack() as opened:
        streams = [
            await opened.enter_async_context(aclosing(received(each, requests.DESCRIBE_CUT, keys.long(latest + 1))))
            for each in replicas
        ]
        await from_each(map(anext, streams))  # Each replica now waits for the cut.
        await from_each(begin(each, latest + 1) for each in replicas)
        described = [PartitionCut.FromString(each) for each in await from_each(map(anext, streams))]
    if any(each.routing_version != routing.version for each in described):
        raise Rejection(Code.UNAVAILABLE, "the routing table changed during the cut; try again")
    if not cut.founding.id:  # A new cluster may have got its id during the cut.
        position = await ask(replicas[DEFINITIONS], requests.LOG_POSITION, seconds=ANSWER_SECONDS_MAX)
        check_continuation(request, cut := _labelled(config, position))
    cut.MergeFrom(Cut(partitions=described, time_ms=max(each.time_ms for each in described)))
    return cut


def _ranges(after: Cut, cut: Cut) -> list[LogRange]:
    """Returns each partition's entries between the cuts. Raises NOT_FOUND if no log leads from one to the other."""
    ranges = []
    for number, end in enumerate(cut.partitions):
        start = None
        if number < len(after.partitions):
            start = after.partitions[number]
        elif end.HasField("fork"):
            start = PartitionCut(index=end.fork.index, generation=end.generation)
        if start is None or start.generation != end.generation or start.index >= end.index:
            raise Rejection(Code.NOT_FOUND, f"partition {number} was recovered or founded after the previous segment")
        ranges.append(LogRange(after=start, last_index=end.index))
    return ranges


async def _entries(partitions: Partitions, number: int, wanted: LogRange, node: str) -> AsyncGenerator[LogEntries]:
    """Reads the range from this node's replica, and continues at the others if that one fails or lacks entries."""
    refusals = []
    for holder in sorted(partitions.nodes(number), key=lambda each: each != node):
        replica = partitions.replica(number, holder)
        try:
            # Unlike a stream, an operation waits for its link. This one also lets the replica catch up.
            await ask(replica, requests.LOG_POSITION, seconds=SILENCE_SECONDS_MAX)
            async with aclosing(received(replica, requests.LOG_ENTRIES, wanted.SerializeToString())) as stream:
                while wanted.after.index < wanted.last_index:
                    async with asyncio.timeout(SILENCE_SECONDS_MAX):
                        part = LogEntries.FromString(await anext(stream))
                    yield part
                    wanted.after.CopyFrom(PartitionCut(index=part.first_index + len(part.data) - 1))
            return
        except Rejection as refusal:
            refusals.append(refusal)
        except TimeoutError:
            refusals.append(Rejection(Code.UNAVAILABLE, f"partition {number} on {holder} sent no entries; try again"))
    # A replica that is down may have the entries, but it may also stay down.
    raise next((each for each in refusals if each.code is Code.NOT_FOUND), refusals[0])
