"""Says which queues an operator has paused. `commands/definitions/queue_pauses.py` changes that.

A paused queue keeps its attempts and gives none to a ticket, so a pause takes effect at once, however long the queue
is. Only an attempt with limits is parked outside it, because its permits would block the calls of other queues.
"""

from konik.api.pb.calls_pb2 import QueuePauses
from konik.statemachine.context import Reader
from konik.statemachine.indexing.call_lists import DEFAULT_QUEUE
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import QUEUE_PAUSES
from konik.statemachine.storage.transaction import Readable

Paused = frozenset[tuple[str, str]]
"""Pairs of a task and a queue. An empty name matches any."""


@keys.cached(64)
def key(tenant: str) -> bytes:
    return keys.QUEUE_PAUSES + keys.text(tenant)


def stored(state: Readable, tenant: str) -> QueuePauses:
    return QUEUE_PAUSES.parse(state.get(key(tenant)) or b"")


def read(state: Readable, tenant: str) -> Paused:
    return frozenset((each.task, each.queue) for each in stored(state, tenant).paused)


def covers(paused: Paused, task: str, queue: str) -> bool:
    queue = queue or DEFAULT_QUEUE
    return not paused.isdisjoint(((task, ""), ("", queue), (task, queue)))


def is_paused(reader: Reader, task: str, queue: str) -> bool:
    paused: Paused | None = reader.plans.get(key(reader.tenant))
    if paused is None:
        paused = reader.plans.put(key(reader.tenant), read(reader.txn, reader.tenant))
    return covers(paused, task, queue) if paused else False
