"""Reading the change feed, and listing its subscriptions."""

from collections.abc import Callable
from itertools import zip_longest
from operator import attrgetter
from typing import Any, Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb import changes_pb2 as pb
from konik.api.pb.feed_pb2 import FeedRow
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine import limits, meta
from konik.statemachine.context import Reader
from konik.statemachine.feed import queues, subscriptions
from konik.statemachine.feed.queues import Queue
from konik.statemachine.partitions import restores
from konik.statemachine.queries.form_masks import FormMasks
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.registry import query
from konik.statemachine.rejection import not_yet
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.topology import routing, slots

_OWN_FIELDS: Final = {pb.CHANGE_DEFINITION: "definition", pb.CHANGE_DELETED: "deleted", pb.CHANGE_ACTION: "action"}
_RECORD_FIELDS: Final = {
    kind: pb.ChangeKind.Name(kind).removeprefix("CHANGE_").lower()
    for kind in subscriptions.RESOURCES
    if kind not in _OWN_FIELDS
}
"""The field of OutputTopicRecord for each kind that has one."""

_OF_RUN: Final = attrgetter("id.wf_run_id")
_RUN_IDS: Final[dict[pb.ChangeKind, Callable[[Any], Any]]] = {
    pb.CHANGE_WF_RUN: attrgetter("id"),
    pb.CHANGE_DELETED: attrgetter("id"),
    pb.CHANGE_ACTION: attrgetter("wf_run_id"),
    pb.CHANGE_TASK_CHECKPOINT: attrgetter("id.task_run.wf_run_id"),
}
"""Return the WfRunId of an object, where `_OF_RUN` does not."""


@query("ListSubscriptions", Empty, (ACL_WORKFLOW, READ))
def list_subscriptions(reader: Reader, request: Empty) -> pb.SubscriptionList:
    listed = pb.SubscriptionList(founding=meta.founding(reader.txn), restores=restores.count(reader.txn))
    for subscription in subscriptions.of(reader):
        queue = Queue(reader, subscription.id)
        state = queue.state
        summary = listed.results.add(subscription=subscription, size_bytes=state.size_bytes)
        summary.has_gap = queue.has_gap
        summary.waiting, oldest = queue.changes_after(state.acknowledged)
        if oldest is not None:
            set_timestamp(summary.waiting_since, oldest.time_ms)
    return listed


@query("AwaitChanges", pb.AwaitChangesRequest, (ACL_WORKFLOW, READ))
def await_changes(reader: Reader, request: pb.AwaitChangesRequest) -> pb.ChangeBatch:
    """Returns the next changes. The caller waits unless there are some, or it must learn a new cursor."""
    subscription = subscriptions.require(reader, request.name, request.id)
    subscriptions.require_readable(reader, subscription.kinds)
    own, queue = queues.require_covered(reader, request.after), Queue(reader, subscription.id)
    state = queue.state
    batch = pb.ChangeBatch(id=subscription.id, acknowledged=state.acknowledged)
    cursor, after = batch.cursor, max(request.after.position, state.acknowledged)
    cursor.first_slot, cursor.end_slot, cursor.position = own.start, own.stop, after
    if after < state.last:
        if after < state.dropped:
            id = f"{_id_prefix(subscription.id, routing.own_number(reader.txn), state.dropped_ms)}{state.dropped:x}-gap"
            batch.changes.add(id=id, position=state.dropped, kind=pb.CHANGE_GAP, time_ms=state.dropped_ms)
        _fill(reader, queue, own, batch)
        # The queue may hold kinds that the subscription had earlier.
        subscriptions.require_readable(reader, _kinds_in(batch).difference(subscription.kinds))
        forms = (each.record.user_task_run for each in batch.changes if each.kind == pb.CHANGE_USER_TASK_RUN)
        FormMasks(reader).hide_from_viewer(*forms)
    elif request.id and not request.no_wait and request.after.end_slot == own.stop:
        raise not_yet(queue.key, f"the subscription {request.name} has no further change")
    return batch


def _id_prefix(subscription: str, partition: int, time_ms: int) -> str:
    """The position follows. Two restores of one backup can repeat a position, but not at the same time."""
    return f"{subscription}-{partition:x}-{time_ms:x}-"


def _kinds_in(batch: pb.ChangeBatch) -> set[pb.ChangeKind]:
    return {change.kind for change in batch.changes} - {pb.CHANGE_GAP}


def _fill(reader: Reader, queue: Queue, own: range, batch: pb.ChangeBatch) -> None:
    """Adds whole rows after the batch's cursor until the page is full, and moves the cursor."""
    cursor, size, count = batch.cursor, 0, 0
    for last, raw in queue.rows(cursor.position):
        is_overdue = count >= limits.PAGE_RESULTS_DEFAULT and reader.is_overdue()
        if size >= limits.FEED_PAGE_BYTES_MAX or count >= limits.PAGE_RESULTS_MAX or is_overdue:
            batch.has_more = True
            return
        row = FeedRow.FromString(raw)
        prefix, after = _id_prefix(batch.id, row.origin, row.time_ms), cursor.position
        is_from_before_split = row.slots != len(own)
        changes = list(zip_longest(row.kinds[:], row.objects[:], row.workflows[:]))
        for position, (kind, stored, workflow) in enumerate(changes, last - len(changes) + 1):
            if position > after:
                change = batch.changes.add(
                    id=f"{prefix}{position:x}", position=position, kind=kind, time_ms=row.time_ms, workflow=workflow
                )
                content = _show(change, stored)
                if is_from_before_split and _slot(reader.tenant, kind, content) not in own:
                    del batch.changes[-1]
        cursor.position, size, count = last, size + len(raw), count + len(changes)


def _show(change: pb.Change, stored: bytes) -> Any:
    """Puts the masked object into the change, and returns it."""
    if (field := _RECORD_FIELDS.get(change.kind)) is None:
        content = getattr(change, _OWN_FIELDS[change.kind])
        content.MergeFromString(stored)
        return content
    record = change.record
    set_timestamp(record.timestamp, change.time_ms)
    content = getattr(record, field)
    content.MergeFromString(stored)
    return visible(content)


def _slot(tenant: str, kind: pb.ChangeKind, content: Any) -> int:
    """Returns the slot of a change. Definitions count as slot 0, which no split takes from partition 0."""
    if kind == pb.CHANGE_DEFINITION:
        return 0
    if kind == pb.CHANGE_CORRELATED_EVENT:
        return slots.of_correlation(tenant, content.id)
    return slots.of_wf_run(tenant, _RUN_IDS.get(kind, _OF_RUN)(content))
