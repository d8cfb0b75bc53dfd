"""Delivery records: what each side remembers of its recent exchanges with other partitions.

A recovery can lose the end of one side's log. The other side's objects do not show what was lost, because a consumed
event is deleted, and so is a NodeRun. Both sides therefore keep a record, and
`commands/recovery_reviews/` compares the two.

The records belong to the log, so they outlive their WfRuns. A cluster with one partition writes none. A split leaves
them in both halves, where those of the other half are ignored until they expire.
"""

from collections.abc import Iterator
from hashlib import blake2b
from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.reviews_pb2 import DeliveryRecord, Loss, Review
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.storage import keys
from konik.statemachine.timing import timers
from konik.statemachine.topology import routing

# The kinds of records.
ANSWERED: Final = b"\x01"
"""At a WfRun: its final answer to an offer."""
OFFERED: Final = b"\x02"
"""At a correlation key: an offer, with its latest answer."""
DISPUTED: Final = b"\x03"
"""At a correlation key: a WfRun has an event that the key may still take for its own."""
SENT: Final = b"\x04"
"""At a WfRun: an event that it has sent, with its content."""
RECEIVED: Final = b"\x05"
"""At the recipient of such an event: its receipt."""
CLOSING: Final = b"\x06"
"""At a WfRun: a wait that has run out of time, until its key has closed it."""
POSTPONED: Final = b"\x07"
"""At a suspended correlation key: a wait that it has yet to close."""
SCHEDULED: Final = b"\x08"
"""At a WfRun: the scheduled time that it was started for."""
UNREPORTED: Final = b"\x09"
"""At the id of a WfRun whose start was lost: a loss that concerns it, in case it is started again."""
REPORTED: Final = b"\x0a"
"""At a WfRun: a loss that has put it into an incident, and must not do so again."""
FOUND: Final = b"\x0b"
"""At a correlation key: a loss that it has told a WfRun about. A further recovery can lose that message."""
FORWARDED: Final = b"\x0c"
"""At a correlation key: a copy of an event that waits do not consume."""
OVERDUE: Final = b"\x0d"
"""At a suspended correlation key without a queue: the timer of an event whose TTL is over."""

LOSS: Final = messages.MessageKind("ReportLoss", Loss)

SUSPENDED_KEY: Final = keys.META + b"suspended"
"""Exists in a recovered partition until all partitions have said which of its events they have. It holds the time
of the survivor's last entry."""
UNCERTAIN_KEY: Final = keys.META + b"uncertain"
"""That time, if records from after it had expired before the review."""
RESUMING_KEY: Final = keys.META + b"resuming"
"""Exists after the suspension, until every key has offered its events. It holds the scope of that review."""
RESUMED_KEY: Final = keys.META + b"resumed"
"""The time at which that has last ended."""
REVIEW_KEY: Final = keys.META + b"review"
"""The latest `Review`."""
REVIEWING_KEY: Final = keys.META + b"reviewing"
"""Exists in each partition until all have finished their review. No record expires meanwhile."""
_EXPIRED_KEY: Final = keys.META + b"deliveries"
"""The latest `time_ms` of any record that has expired."""

_DIGEST_BYTES: Final = 16


def are_recorded(context: Context) -> bool:
    return len(context.routing.partitions) > 1 and version.WAIT_REVIEWS.is_active(context.txn)


def crosses(context: Context, slot: int) -> bool:
    """Returns whether an exchange with that slot needs a record."""
    return are_recorded(context) and not routing.owns(context.txn, slot)


def is_suspended(context: Context) -> bool:
    """Returns whether this partition's keys must offer no event, because a WfRun may have taken it already."""
    return context.is_partitioned and context.txn.get(SUSPENDED_KEY) is not None


def was_withheld(context: Context, expiry_ms: int) -> bool:
    """Returns whether a suspension may have kept an event from its waiters until it expired."""
    if not are_recorded(context):
        return False
    resumed_ms = int.from_bytes(context.txn.get(RESUMED_KEY) or b"", "big")
    return expiry_ms <= resumed_ms or context.txn.get(RESUMING_KEY) is not None


def latest_review(context: Context) -> Review:
    return Review.FromString(context.txn.get(REVIEW_KEY) or b"")


def digest(value: bytes) -> bytes:
    return blake2b(value, digest_size=_DIGEST_BYTES).digest()


def prefix(tenant: str, kind: bytes) -> bytes:
    return keys.DELIVERY + keys.text(tenant) + kind


def of_run(context: Context, kind: bytes, id: WfRunId) -> bytes:
    """Returns the prefix of the records of one kind that are about this WfRun."""
    return prefix(context.tenant, kind) + digest(keys.wf_run_text(id).encode())


def find(context: Context, key: bytes) -> DeliveryRecord | None:
    raw = context.txn.get(key)
    return None if raw is None else DeliveryRecord.FromString(raw)


def under(context: Context, start: bytes) -> Iterator[tuple[bytes, DeliveryRecord]]:
    return ((key, DeliveryRecord.FromString(raw)) for key, raw in context.txn.scan(start, keys.after(start)))


def save(context: Context, key: bytes, record: DeliveryRecord) -> None:
    if context.txn.get(key) is None:
        _start_timer(context, key, context.now_ms)
    context.txn.put(key, record.SerializeToString(deterministic=True))


def may_have_expired(context: Context, time_ms: int) -> bool:
    """Returns whether a missing record of that time proves nothing."""
    return 0 < time_ms <= expired_ms(context)


def expired_ms(context: Context) -> int:
    return int.from_bytes(context.txn.get(_EXPIRED_KEY) or b"", "big")


def is_uncertain(context: Context, time_ms: int) -> bool:
    """Returns whether an event or a wait of that time may have had a lost exchange of which no record is left."""
    return 0 < time_ms <= int.from_bytes(context.txn.get(UNCERTAIN_KEY) or b"", "big")


def report_earlier_losses(context: Context, id: WfRunId) -> None:
    """Call it when a WfRun waits for a key or sends an event. It may be repeating a run that a recovery has lost."""
    if are_recorded(context):
        start = of_run(context, UNREPORTED, id)
        if (found := context.txn.first(start, keys.after(start))) is not None:
            context.txn.delete(found[0])
            context.send(LOSS, DeliveryRecord.FromString(found[1]).loss)


def _start_timer(context: Context, key: bytes, time_ms: int) -> None:
    timers.start(context, time_ms + limits.DELIVERY_RETENTION_MS, key, Timer(delivery_retention=key))


@timers.on("delivery_retention")
def _on_retention_over(context: Context, key: bytes, created_ms: int) -> None:
    if (record := find(context, key)) is None:
        return
    if not routing.owns(context.txn, record.slot):
        context.txn.delete(key)
    elif not record.time_ms or context.txn.get(REVIEWING_KEY) is not None:
        _start_timer(context, key, context.now_ms)
    elif record.time_ms + limits.DELIVERY_RETENTION_MS > context.now_ms:
        _start_timer(context, key, record.time_ms)
    else:
        context.txn.delete(key)
        if not may_have_expired(context, record.time_ms):
            context.txn.put(_EXPIRED_KEY, keys.long(record.time_ms))
