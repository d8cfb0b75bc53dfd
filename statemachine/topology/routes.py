"""The route of every RPC: which partitions serve a request.

A route depends only on the request and its caller. A gateway therefore needs no state to find it, and the partition
that receives the request can check it (`routing.require_slot`).
"""

from collections.abc import Callable, Mapping
from enum import Enum
from hashlib import blake2b
from operator import attrgetter
from typing import Any, Final, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.changes_pb2 import FeedCursor
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.export_rows_pb2 import ListRunRowsRequest
from konik.api.pb.ids_pb2 import CorrelatedEventId, ScheduledWfRunId, WfRunId
from konik.api.pb.limits_pb2 import OverrideLimitRequest
from konik.api.pb.permits_pb2 import LimitId
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest
from konik.api.programs.event_keys import normalised
from konik.statemachine.entry import ClientId, IdempotencyKey
from konik.statemachine.storage import keys
from konik.statemachine.topology import slots


class Reach(Enum):
    """Which partitions serve a request."""

    SLOT = "slot"
    """The partition that owns the slot of the request's home."""
    DEFINITIONS = "definitions"
    """Partition 0."""
    ANY = "any"
    """Any one partition. It may still refuse the request with the slot of its home, as a partition always may."""
    ALL = "all"
    """Every partition. The answers of a query are merged, and a worker's stream polls all task queues."""


class Route(NamedTuple):
    """Where one request goes. `slot` has a meaning only with `Reach.SLOT`."""

    reach: Reach
    slot: int = 0
    is_tentative: bool = False
    """The slot's owner may pass the request on, so the method checks the slot itself (`runs/events/uuid_keys.py`)."""


DEFINITIONS: Final = Route(Reach.DEFINITIONS)
ANY: Final = Route(Reach.ANY)
ALL: Final = Route(Reach.ALL)


def route(method: str, tenant: str, principal: str, client_id: ClientId | None, request: Any) -> Route:
    """Returns the route of a call. `request` is parsed, and a method that derives an id needs a client id."""
    rule = RULES[method]
    found = rule(tenant, request)
    if found is None and client_id is not None:
        found = rule(tenant, type(request)(id=derived_id(tenant, principal, client_id)))
    assert found is not None, f"a {method} without an id needs a client id before it is routed"
    return found


Rule = Callable[[str, Any], Route | None]
"""Returns the route for a tenant and a request, or None if the home is an id that is derived from the client id."""


def _always(route: Route) -> Rule:
    return lambda tenant, request: route


def _by(slot_of: Callable[[str, Any], int], field: str = "") -> Rule:
    """Returns the rule for requests that hold the id of their home in `field`, or that are that id."""
    if not field:
        return lambda tenant, request: Route(Reach.SLOT, slot_of(tenant, request))
    find = attrgetter(field)
    return lambda tenant, request: Route(Reach.SLOT, slot_of(tenant, find(request)))


def _by_optional_run(field: str, otherwise: Route) -> Rule:
    """Returns the rule for requests that may name a WfRun in `field`."""
    by_run = _by(slots.of_wf_run, field)
    return lambda tenant, request: by_run(tenant, request) if request.HasField(field) else otherwise


def _list_run_rows(tenant: str, request: ListRunRowsRequest) -> Route | None:
    return RULES["SearchWfRun"](tenant, request.search)


def _run_wf(tenant: str, request: RunWfRequest) -> Route | None:
    if request.HasField("parent_wf_run_id"):
        return Route(Reach.SLOT, slots.of_wf_run(tenant, request.parent_wf_run_id))
    return Route(Reach.SLOT, slots.of_wf_run(tenant, WfRunId(id=request.id))) if request.HasField("id") else None


def _schedule_wf(tenant: str, request: ScheduleWfRequest) -> Route | None:
    """The id that is derived for a schedule with options depends on its WfSpec, so only a partition can compute it."""
    if request.HasField("id"):
        return Route(Reach.SLOT, slots.of_schedule(tenant, ScheduledWfRunId(id=request.id)))
    return ANY if request.HasField("options") else None


def _correlation(tenant: str, id: CorrelatedEventId) -> Route:
    return Route(Reach.SLOT, slots.of_correlation(tenant, id), is_tentative=normalised(id.key) != id.key)


def _put_correlated_event(tenant: str, request: PutCorrelatedEventRequest) -> Route:
    id = CorrelatedEventId(key=request.key, external_event_def_id=request.external_event_def_id)
    return _correlation(tenant, id)


def _override_limit(tenant: str, request: OverrideLimitRequest) -> Route:
    if request.HasField("key"):
        return Route(Reach.SLOT, slots.of_limit(tenant, LimitId(name=request.name, key=request.key)))
    return DEFINITIONS


def _bulk_jobs(tenant: str, request: Message) -> Route:
    return Route(Reach.SLOT, slots.of_bulk_jobs(tenant))


def _first_slot(tenant: str, cursor: FeedCursor) -> int:
    """The partition refuses a cursor whose slots do not exist."""
    return min(cursor.first_slot, slots.COUNT - 1)


_METHODS_BY_RULE: Final[dict[Rule, str]] = {
    # WfRuns and their parts.
    _run_wf: "RunWf",
    _by_optional_run("parent_wf_run_id", ALL): "SearchWfRun ListRuns",  # All descendants of a run share its home.
    _list_run_rows: "ListRunRows",
    _by_optional_run("wf_run_id", ALL): "PreviewMigration",
    _by_optional_run("wf_run_id", DEFINITIONS): "ConvertEvent",
    _by(slots.of_wf_run): "GetWfRun AwaitWfRun GetOwnRun",
    _by(slots.of_wf_run, "id"): "DeleteWfRun StartOwnRun SendOwnRequest CheckOwnUpload",
    _by(slots.of_wf_run, "id.wf_run_id"): "AnswerOwnForm",
    _by(slots.of_wf_run, "wfRun_id"): "ApplyWorkflowMigrationPlan",
    _by(slots.of_wf_run, "task_run_id.wf_run_id"): """
        ReportTask PutCheckpoint AwaitTaskPermit RenewLease ConvertCall ConvertReport ListCallFiles SupplyResult
    """,
    _by(slots.of_wf_run, "id.task_run_id.wf_run_id"): "AcquireTaskPermit ReleaseTaskPermit",
    _by(slots.of_wf_run, "report.task_run_id.wf_run_id"): "CompleteTask",
    _by(slots.of_wf_run, "task_run.wf_run_id"): "GetCheckpoint",
    _by(slots.of_wf_run, "wf_run_id"): """
        StopWfRun ResumeWfRun AbortWfRun TerminateWfRun RescueThreadRun GetInactiveThreadRun ListThreadRuns
        ListRunActions
        GetNodeRun ListNodeRuns GetTaskRun ListTaskRuns GetUserTaskRun ListUserTaskRuns GetVariable ListVariables
        PutExternalEvent GetExternalEvent ListExternalEvents PutRequest AwaitReply GetOutcome
        RepairWfRun GetVariablesAtStep ListVisits
        GetWorkflowEvent ListWorkflowEvents AwaitWorkflowEvent AwaitWorkflowEvents
        FailWfRun RetryCompensations EraseWfRun ListClaims ReadStream GetStreamAddress
    """,
    _by(slots.of_wf_run, "user_task_run_id.wf_run_id"): """
        AssignUserTaskRun CompleteUserTaskRun CancelUserTaskRun SaveUserTaskRunProgress
        PutUserTaskRunComment EditUserTaskRunComment DeleteUserTaskRunComment GetForm ConvertAnswer
    """,
    _by(slots.of_wf_run, "grant.user_task_run_id.wf_run_id"): """
        GetGuestForm SaveGuestForm AnswerGuestForm ChargeGuestUpload
    """,
    # The keys of limits and of correlations, schedules and bulk jobs.
    _override_limit: "OverrideLimit",
    _by(slots.of_limit, "id"): "GetLimitKey",
    _put_correlated_event: "PutCorrelatedEvent",
    _by(lambda tenant, request: slots.of_wf_run(tenant, delivery_id(request))): "DeliverWebhook",
    _by(slots.of_wf_run): "GetWebhookDelivery",
    _correlation: "GetCorrelatedEvent",
    lambda tenant, request: _correlation(tenant, request.id): "DeleteCorrelatedEvent",
    _schedule_wf: "ScheduleWf",
    _by(slots.of_schedule): "GetScheduledWfRun PauseSchedule ResumeSchedule TriggerSchedule CancelBackfill",
    _by(slots.of_schedule, "id"): "BackfillSchedule EditSchedule RefreshTimeZone DeleteScheduledWfRun",
    _bulk_jobs: """
        CreateBulkJob ResolveIncident MigrateWfRuns ControlWfRuns GetBulkJob SearchBulkJob CancelBulkJob DeleteBulkJob
    """,
    # The change feed, which each partition keeps for its own slots.
    _by(_first_slot, "after"): "AwaitChanges",
    _by(_first_slot, "cursor"): "AcknowledgeChanges",
    # Changes and searches of definitions, and what only partition 0 records: workers, and the use of quotas.
    _always(DEFINITIONS): """
        PutRetention GetRetention PutTaskOwners PutWorkflowOwners
        PutWfSpec DeleteWfSpec SearchWfSpec MigrateWfSpec PutSwitchRule PutStandaloneTask
        PutWorkflowMigrationPlan DeleteWorkflowMigrationPlan SearchWorkflowMigrationPlan
        PutTaskDef DeleteTaskDef SearchTaskDef PutUserTaskDef DeleteUserTaskDef SearchUserTaskDef
        PutStructDef DeleteStructDef SearchStructDef
        PutExternalEventDef DeleteExternalEventDef SearchExternalEventDef
        PutWebhook DeleteWebhook ListWebhooks
        PutWorkflowEventDef DeleteWorkflowEventDef SearchWorkflowEventDef PutLimit DeleteLimit
        PutTenant SearchTenant PutPrincipal DeletePrincipal SearchPrincipal PutQuota DeleteQuota SearchQuota
        RegisterTaskWorker GetTaskWorkerGroup ListQuotaUsageMetrics GetMachineVersion
        PutSubscription DeleteSubscription PauseQueues CheckEvent ListSchemas GetUnchangedDefinition
        ListStartForms GetStartForm
    """,
    # Reads of one definition, of which every partition has a copy.
    _always(ANY): """
        GetWfSpec GetLatestWfSpec GetWorkflowMigrationPlan GetTaskDef GetUserTaskDef GetLatestUserTaskDef
        GetStructDef ValidateStructDefEvolution GetExternalEventDef GetWorkflowEventDef GetWorkflowSchema
        GetTenant GetPrincipal GetQuota Whoami GetCaller GetServerVersion ConvertInputs
    """,
    # Indexes, counts, metric windows and task queues, which each partition keeps for its own objects.
    _always(ALL): """
        SearchVariable SearchNodeRun SearchTaskRun SearchUserTaskRun SearchScheduledWfRun ListSchedules
        FindRuns ListOwnRuns ListRetentionChanges ListForms ListAnswers
        SearchExternalEvent SearchWorkflowEvent SearchCorrelatedEvent ListIncidents ListIncidentRuns
        ListWebhookDeliveries
        CountNodeRun CountTaskRun CountSteps CountRecentRuns ListTaskQueues ListCalls GetTaskTimes GetStepTimes
        ListWfMetrics ListTaskMetrics GetMetricWindow SearchWfMetricWindow
        GetWfSpecMetricsWindow GetTaskDefMetricsWindow PollTask ListLimits ListLimitKeys ListSubscriptions
    """,
}

RULES: Final[Mapping[str, Rule]] = frozendict(
    {method: rule for rule, methods in _METHODS_BY_RULE.items() for method in methods.split()}
)
"""The rule of each RPC, by its name. Internal commands have none, because their sender chooses the partition."""

assert len(RULES) == sum(len(methods.split()) for methods in _METHODS_BY_RULE.values()), "an RPC has two routes"


ID_BYTES: Final = 16
_TIME_BYTES: Final = 6


def derived_id(tenant: str, principal: str, client_id: ClientId) -> str:
    """Returns the id whose slot decides the partition of a request that names none."""
    text = key.name if (key := IdempotencyKey.of(client_id)) else client_id.text
    return id_from(b"".join(map(keys.rare_text, (tenant, principal, text, str(client_id.created_ms)))))


def delivery_id(request: DeliverWebhookRequest) -> WfRunId:
    """Returns the id under which a webhook's delivery is stored. No run can have it."""
    unique = keys.rare_text(request.name) + bytes([request.is_signed]) + request.id.encode()
    return WfRunId(id=f"delivery~{id_from(unique)}")


def id_from(unique: bytes) -> str:
    return blake2b(unique, digest_size=ID_BYTES).hexdigest()


def sorted_id(time_ms: int, random: bytes) -> str:
    """Returns an id that sorts by time, so that new runs share the store's pages. Its slot is still random."""
    return (time_ms.to_bytes(_TIME_BYTES, "big") + random)[:ID_BYTES].hex()
