"""Finds this partition's exchanges with other partitions, tenant by tenant, and sends the messages that review them.

A batch sends to other partitions directly. A local message in between could be deferred until after the review's end.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from heapq import merge
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import HALTED, HALTING, RUNNING, STARTING
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.reviews_pb2 import DeliveryRecord, ReviewCursor, ReviewScope
from konik.statemachine import limits
from konik.statemachine.commands.recovery_reviews import scheduled_runs, sent_events, waits
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.indexing.index_keys import optional
from konik.statemachine.partitions import outbox
from konik.statemachine.runs import deliveries
from konik.statemachine.runs.events import correlation
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import CORRELATED_EVENTS, SCHEDULED_WF_RUNS, TENANTS
from konik.statemachine.timing import batches
from konik.statemachine.topology import routing

Entries = Iterator[tuple[bytes, bytes]]


class Stage(NamedTuple):
    find: Callable[[Context, str, bytes], Entries]
    """Yields a tenant's entries in order, from a position on. An empty value only counts a seek."""
    visit: Callable[[Context, bytes], None]


def _from(context: Context, prefix: bytes, begin: bytes) -> Entries:
    return ((key[len(prefix) :], raw) for key, raw in context.txn.scan(prefix + begin, keys.after(prefix)))


def _table(table: bytes, context: Context, tenant: str, begin: bytes) -> Entries:
    return _from(context, table + keys.text(tenant), begin)


def _records(kind: bytes, review: Callable[[Context, DeliveryRecord], None]) -> Stage:
    def visit(context: Context, raw: bytes) -> None:
        if routing.owns(context.txn, (record := DeliveryRecord.FromString(raw)).slot):
            review(context, record)

    return Stage(lambda context, tenant, begin: _from(context, deliveries.prefix(tenant, kind), begin), visit)


def _open_waits(context: Context, tenant: str, begin: bytes) -> Entries:
    """Reads the statuses of one event together, so that a wait which is paused or resumed meanwhile is not missed."""
    index = indexes.all_node_runs(tenant)
    start = index + begin.partition(b"\0")[0]
    while (found := context.txn.first(start, keys.after(index))) is not None:
        event = found[0][len(index) : keys.end_of_text(found[0], len(index))]
        yield event, b""
        lists = (index + event + optional(status) for status in (STARTING, RUNNING, HALTING, HALTED))
        for position, raw in merge(*(_from(context, each, _rest(begin, event)) for each in lists)):
            yield event + position, raw
        start = keys.after(index + event)


COMPARING: Final = (
    Stage(_open_waits, lambda context, raw: waits.repeat_wait(context, NodeRunId.FromString(raw))),
    _records(deliveries.ANSWERED, waits.repeat_answer),
    _records(deliveries.OFFERED, waits.inquire),
    _records(deliveries.FORWARDED, waits.check_forwarded),
    _records(deliveries.FOUND, waits.repeat_loss),
    _records(deliveries.CLOSING, waits.repeat_closing),
    _records(deliveries.SENT, sent_events.ask_recipient),
    _records(deliveries.RECEIVED, sent_events.ask_sender),
    _records(deliveries.SCHEDULED, scheduled_runs.tell_schedule),
    Stage(
        partial(_table, keys.SCHEDULED_WF_RUN),
        lambda context, raw: scheduled_runs.ask_runs(context, SCHEDULED_WF_RUNS.parse(raw)),
    ),
)
"""What every partition visits. These stages write nothing."""

RESUMING: Final = (
    Stage(
        partial(_table, keys.CORRELATED_EVENT),
        lambda context, raw: waits.resume_key(context, CORRELATED_EVENTS.parse(raw).id),
    ),
    _records(deliveries.OVERDUE, correlation.resume_expiry),
    _records(deliveries.POSTPONED, waits.resume_closing),
    _records(deliveries.DISPUTED, waits.find_passed_over),
    Stage(_open_waits, lambda context, raw: waits.check_certain(context, NodeRunId.FromString(raw))),
)
"""What a recovered partition visits afterwards."""


def run_batch(context: Context, stages: Sequence[Stage], cursor: ReviewCursor) -> ReviewCursor | None:
    """Returns the cursor of the next batch, or None after the last."""
    remaining = (each for each in _entries(context, stages, cursor.begin) if each[0] >= cursor.begin)
    batch, following = batches.take(remaining, limits.SWEPT_PER_TRANSACTION_MAX)
    for _, (tenant, stage, raw) in batch:
        if raw:
            context.enter(tenant)
            stage.visit(context, raw)
    if stages is COMPARING:
        _drop_needless(context, cursor.scope)
    return None if following is None else ReviewCursor(scope=cursor.scope, begin=following)


def _entries(
    context: Context, stages: Sequence[Stage], begin: bytes
) -> Iterator[tuple[bytes, tuple[str, Stage, bytes]]]:
    for encoded, stored in _from(context, keys.TENANT, begin.partition(b"\0")[0]):
        tenant = TENANTS.parse(stored).id.id
        for number, stage in enumerate(stages):
            if keys.after(prefix := encoded + keys.number(number)) > begin:
                yield prefix, (tenant, stage, b"")
                for position, raw in stage.find(context, tenant, _rest(begin, prefix)):
                    yield prefix + position, (tenant, stage, raw)


def _rest(begin: bytes, prefix: bytes) -> bytes:
    return begin[len(prefix) :] if begin.startswith(prefix) else b""


def _drop_needless(context: Context, scope: ReviewScope) -> None:
    """Two homes agree if they share a log, or if neither was recovered."""
    recovered, own = int.from_bytes(scope.slots, "little"), routing.own_number(context.txn)
    was_recovered = any(
        recovered >> each.first_slot & 1 for each in context.routing.table.ranges if each.partition == own
    )
    context.sent = [
        sent
        for sent in context.sent
        if (slot := outbox.foreign_slot(context, sent)) is not None and (was_recovered or recovered >> slot & 1)
    ]
