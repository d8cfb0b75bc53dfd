"""The names of a replica's operations and streams, and the calls to them, which raise refusals."""

import asyncio
from collections.abc import AsyncGenerator, Sequence
from struct import Struct
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.webhooks_pb2 import WebhookDef, WebhookList
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, no_leader
from konik.cluster.partitions.interface import Partition, Partitions, submit
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.topology.routing import DEFINITIONS

STATUS: Final = "status"
TRANSFER_LEADERSHIP: Final = "transfer_leadership"
ADD_MEMBER: Final = "add_member"
REMOVE_MEMBER: Final = "remove_member"
REBALANCE: Final = "rebalance"
COMPACT: Final = "compact"
CURRENT_TABLE: Final = "current_table"
MEASUREMENTS: Final = "measurements"
TROUBLE: Final = "trouble"
READINESS: Final = "readiness"
NODE_FACTS: Final = "node_facts"
ANNOUNCE: Final = "announce"
PRESENCE: Final = "presence"
WEBHOOKS: Final = "webhooks"
BACKUP_NUMBER: Final = "backup_number"
BACKUP_GIVEN: Final = "backup_given"
LOG_POSITION: Final = "log_position"

AUDIT: Final = "audit"
RESUMABLE_BACKUP: Final = "resumable_backup"
DESCRIBE_CUT: Final = "describe_cut"
LOG_ENTRIES: Final = "log_entries"

LOG_POSITION_FORMAT: Final = Struct(">QQ")
"""The backup number and the applied index. From version 6 on, the stored `Founding` follows them."""


def body_of(result: Result) -> bytes:
    """Raises a refusal as a Rejection, without its retry delay."""
    if result.code is not Code.OK:
        raise Rejection(result.code, result.message)
    return result.body


async def ask(replica: Partition, name: str, request: bytes = b"", *, seconds: float) -> bytes:
    """Runs an operation and returns its answer. Raises Rejection if it is refused, or takes longer than `seconds`."""
    try:
        async with asyncio.timeout(seconds):
            return body_of(await replica.operate(name, request))
    except TimeoutError:
        raise Rejection(
            Code.UNAVAILABLE, f"the process of partition {replica.number} did not answer within {seconds:g} s"
        ) from None


async def own_webhooks(partitions: Partitions, node: str, prefix: bytes, seconds: float = 1.5) -> Sequence[WebhookDef]:
    """Returns the webhooks with this key prefix, as the node's own replica has them. It asks no leader."""
    return WebhookList.FromString(
        await ask(partitions.replica(DEFINITIONS, node), WEBHOOKS, prefix, seconds=seconds)
    ).results


async def run_internal(partition: Partition, request: Message) -> bytes:
    """Runs the request's internal command and returns its answer. Raises Rejection."""
    try:
        async with asyncio.timeout(HOLD_SECONDS_MAX):
            return body_of(await submit(partition, request))
    except TimeoutError:
        raise no_leader() from None


async def received(replica: Partition, name: str, request: bytes = b"") -> AsyncGenerator[bytes]:
    """Yields the messages of a stream. Raises Rejection if it ends early, so a part is never taken for the whole."""
    stream = replica.open(name, request)
    try:
        async for message in stream:
            yield message
        body_of(await stream.ended())
    finally:
        stream.close()


def held_replicas(partitions: Partitions, node: str) -> list[Partition]:
    """Returns the replicas that the routing table places on the node, by partition number."""
    return [
        partitions.replica(number, node)
        for number, placement in enumerate(partitions.routing.table.placements)
        if number == DEFINITIONS or node in placement.nodes
    ]


async def ask_held(partitions: Partitions, node: str, name: str, *, seconds: float) -> dict[int, bytes | Rejection]:
    """Runs an operation on all of the node's replicas concurrently. Returns each partition's answer or refusal."""

    async def outcome(replica: Partition) -> tuple[int, bytes | Rejection]:
        try:
            return replica.number, await ask(replica, name, seconds=seconds)
        except Rejection as rejection:
            return replica.number, rejection

    return dict(await asyncio.gather(*map(outcome, held_replicas(partitions, node))))
