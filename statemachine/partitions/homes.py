"""The home of each message. The type of its payload decides it, so kinds with the same payload share a row."""

from collections.abc import Callable
from operator import attrgetter
from typing import Any, Final

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from konik.api.pb import internal_pb2 as internal
from konik.api.pb import reviews_pb2 as reviews
from konik.api.pb.courier_pb2 import WaitClosed, WaitClosing
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.feed_pb2 import FeedTrim
from konik.api.pb.ids_pb2 import (
    BulkJobId,
    CorrelatedEventId,
    ExternalEventDefId,
    ExternalEventId,
    NodeRunId,
    TaskDefId,
    TaskRunId,
    UserTaskRunId,
    WfRunId,
)
from konik.api.pb.metadata_requests_pb2 import ApplyWorkflowMigrationPlanRequest
from konik.api.pb.permits_pb2 import LimitId, Permit
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.statemachine import messages
from konik.statemachine.topology import slots

Home = Callable[[str, Any], int]
"""Returns the slot of a message, given its tenant and its payload."""


def _at(path: str, slot_of: Home) -> Home:
    find = attrgetter(path)
    return lambda tenant, request: slot_of(tenant, find(request))


def _run(path: str) -> Home:
    return _at(path, slots.of_wf_run)


def _awaited_key(tenant: str, wait: internal.CorrelationWait) -> int:
    definition = ExternalEventDefId(name=wait.external_event_def)
    return slots.of_correlation(tenant, CorrelatedEventId(key=wait.key, external_event_def_id=definition))


def _new_run(tenant: str, request: RunWfRequest) -> int:
    parent = request.parent_wf_run_id if request.HasField("parent_wf_run_id") else None
    return slots.of_wf_run(tenant, WfRunId(id=request.id, parent_wf_run_id=parent))


def _permit_owner(tenant: str, permit: Permit) -> int:
    return slots.of_wf_run(tenant, (permit.task if permit.HasField("task") else permit.thread).wf_run_id)


def recipient(tenant: str, sent: internal.SentEvent) -> int:
    if sent.HasField("to_run"):
        return slots.of_wf_run(tenant, sent.to_run.wf_run_id)
    return _key_of_event(tenant, sent.to_key)


def _key_of_event(tenant: str, request: PutCorrelatedEventRequest) -> int:
    key = CorrelatedEventId(key=request.key, external_event_def_id=request.external_event_def_id)
    return slots.of_correlation(tenant, key)


_HOMES: Final[dict[type[Message], Home | None]] = {
    WfRunId: slots.of_wf_run,
    NodeRunId: _run("wf_run_id"),
    TaskRunId: _run("wf_run_id"),
    UserTaskRunId: _run("wf_run_id"),
    ExternalEventId: _run("wf_run_id"),
    ExternalEvent: _run("id.wf_run_id"),
    AbortWfRunRequest: _run("wf_run_id"),
    TerminateWfRunRequest: _run("wf_run_id"),
    ApplyWorkflowMigrationPlanRequest: _run("wfRun_id"),
    internal.BulkDeletion: _run("id"),
    internal.ErasureWork: _run("wf_run_id"),
    internal.ErasedWait: _at("id", slots.of_correlation),
    internal.FailedDelivery: _at("id", slots.of_correlation),
    internal.ErasedFamily: lambda tenant, family: slots.of_bulk_jobs(tenant),
    internal.AbandonedLock: _at("limit", slots.of_limit),
    internal.EventOffer: _run("event.id.wf_run_id"),
    internal.EventReceipt: _run("sender.wf_run_id"),
    internal.SentEvent: recipient,
    internal.DeliveredEvent: _at("request", _key_of_event),
    internal.PutVerdict: _at("id", slots.of_correlation),
    internal.DeliveryOutcome: _run("delivery"),
    internal.IncidentAction: _run("wf_run_id"),
    internal.LostAttempt: _run("attempt.task_run_id.wf_run_id"),
    internal.MigrationSlice: _run("wf_run_id"),
    internal.RepairSlice: _run("wf_run_id"),
    internal.RunControl: _run("run.id"),
    internal.Turn: _run("node_run_id.wf_run_id"),
    internal.VariableChange: _run("variable.wf_run_id"),
    internal.WakeThreads: _run("wf_run_id"),
    WaitClosed: _run("node_run_id.wf_run_id"),
    internal.ScheduledRunRequest: _at("run", _new_run),
    internal.PermitGrant: _at("permit", _permit_owner),
    LimitId: slots.of_limit,
    Permit: _at("limit", slots.of_limit),
    internal.PermitUpdate: _at("limit", slots.of_limit),
    internal.PermitReview: _at("limit", slots.of_limit),
    CorrelatedEventId: slots.of_correlation,
    internal.CorrelationWait: _awaited_key,
    WaitClosing: _at("wait", _awaited_key),
    internal.EventOfferAnswer: _at("id", slots.of_correlation),
    internal.BatchedEvent: _at("event.id", slots.of_correlation),
    internal.SentGuid: _at("id", slots.of_correlation),
    internal.TakenEvent: _at("id", slots.of_correlation),
    internal.LateEventRef: _at("id", slots.of_correlation),
    internal.LateEventReport: _run("member"),
    internal.ScheduledRunReport: _at("schedule_id", slots.of_schedule),
    BulkJobId: lambda tenant, id: slots.of_bulk_jobs(tenant),
    internal.BulkBatchResult: lambda tenant, result: slots.of_bulk_jobs(tenant),
    internal.IncidentOutcome: lambda tenant, outcome: slots.of_bulk_jobs(tenant),
    internal.OfferInquiry: _run("known.details.node_run_id.wf_run_id"),
    reviews.Loss: _run("wf_run_id"),
    reviews.ScheduledRunCheck: _run("wf_run_id"),
    reviews.ScheduledRunFinding: _at("run.scheduled_by.schedule_id", slots.of_schedule),
    reviews.WaiterCursor: _at("lost.id", slots.of_correlation),
    reviews.Review: None,
    reviews.ReviewCursor: None,
    RunWfRequest: None,  # Only version 1 sends it, which has one partition.
    internal.BulkBatch: None,
    internal.LimitClosure: None,
    internal.LimitSweep: None,
    internal.RemainingKeys: None,
    internal.MigrationStart: None,
    FeedTrim: None,
    TaskDefId: None,
    Empty: None,
}
"""None means that the message concerns a whole partition. It stays with its sender, unless `outbox.send_to` is used."""


def slot(tenant: str, request: Message) -> int | None:
    """Returns the slot of a message's home, or None if it has no home."""
    home = _HOMES[type(request)]
    return None if home is None else home(tenant, request)


def require_all() -> None:
    """Raises ValueError if a kind of message has no row."""
    if missing := sorted(name for name, kind in messages.KINDS.items() if kind.request not in _HOMES):
        raise ValueError(f"messages without a home: {missing}")
