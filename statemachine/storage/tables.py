"""The tables of the state: the message type that each one holds, and the functions that build its keys."""

from collections.abc import Callable
from functools import lru_cache
from hashlib import blake2b
from typing import Any

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.bulk_control_pb2 import RunSelection
from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.calls_pb2 import QueuePauses
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent, ExternalEventDef
from konik.api.pb.feed_pb2 import Subscriptions
from konik.api.pb.ids_pb2 import (
    BulkJobId,
    CheckpointId,
    CorrelatedEventId,
    ExternalEventId,
    NodeRunId,
    ScheduledWfRunId,
    StructDefId,
    TaskDefId,
    TaskRunId,
    UserTaskDefId,
    UserTaskRunId,
    VariableId,
    WfRunId,
    WfSpecId,
    WorkflowEventId,
    WorkflowMigrationPlanId,
)
from konik.api.pb.incidents_pb2 import Incident
from konik.api.pb.internal_pb2 import (
    AttemptRef,
    BatchedEvent,
    BulkRepair,
    DeferredMessage,
    EventLoan,
    EventQueue,
    IncidentMembership,
    KeptValue,
    KeyGuard,
    QueuedBulkJob,
    RunInputs,
    ServedVersions,
    SwitchPlan,
    Timer,
    WaitingTicket,
)
from konik.api.pb.limits_pb2 import Claim, LimitDef, LimitKey
from konik.api.pb.metrics_pb2 import MetricWindow
from konik.api.pb.name_owners_pb2 import NameOwner
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.permits_pb2 import LimitId
from konik.api.pb.retention_pb2 import RetentionRules
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import ScheduleState
from konik.api.pb.security_pb2 import Principal, Quota, Tenant
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import TaskWorkerGroup, TaskWorkerMetadata
from konik.api.pb.task_run_pb2 import Checkpoint, TaskRun
from konik.api.pb.user_task_pb2 import UserTaskDef, UserTaskRun
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.webhooks_pb2 import WebhookDef, WebhookDelivery
from konik.api.pb.wf_run_pb2 import InactiveThreadRun, WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEvent, WorkflowEventDef
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine.storage import keys


class Table[M: Message]:
    """One kind of object. Tables compare by identity."""

    __slots__ = ("message", "parse")

    def __init__(self, message: type[M], part: bytes | None = None) -> None:
        """`part` is the key byte of a type of object that belongs to a WfRun, and is deleted with it."""
        self.message = message
        self.parse: Callable[[bytes], M] = message.FromString
        if part is not None:
            PARTS[part] = self


PARTS: dict[bytes, Table[Any]] = {}
"""The tables inside a WfRun, by their key byte."""


TENANTS = Table(Tenant)
PRINCIPALS = Table(Principal)
QUOTAS = Table(Quota)
TASK_DEFS = Table(TaskDef)
EXTERNAL_EVENT_DEFS = Table(ExternalEventDef)
WORKFLOW_EVENT_DEFS = Table(WorkflowEventDef)
USER_TASK_DEFS = Table(UserTaskDef)
STRUCT_DEFS = Table(StructDef)
WF_SPECS = Table(WfSpec)
DELETED_WF_SPECS = Table(WfSpec)
TASK_WORKER_GROUPS = Table(TaskWorkerGroup)
"""Stored without their workers. Each worker is a separate object, so a heartbeat has a constant cost."""
TASK_WORKERS = Table(TaskWorkerMetadata)
MIGRATION_PLANS = Table(WorkflowMigrationPlan)
SWITCH_PLANS = Table(SwitchPlan)
SWITCH_RULES = Table(SwitchRule)
SERVED_VERSIONS = Table(ServedVersions)
PLAIN_TASKS = Table(TaskDefId)
QUEUE_PAUSES = Table(QueuePauses)
SCHEDULED_WF_RUNS = Table(ScheduledWfRun)
SCHEDULE_STATES = Table(ScheduleState)
BULK_JOBS = Table(BulkJob)
BULK_REPAIRS = Table(BulkRepair)
BULK_SELECTIONS = Table(RunSelection)
BULK_QUEUE = Table(QueuedBulkJob)
WF_RUNS = Table(WfRun, keys.PART_WF_RUN)
NODE_RUNS = Table(NodeRun, keys.PART_NODE_RUN)
TASK_RUNS = Table(TaskRun, keys.PART_TASK_RUN)
VARIABLES = Table(Variable, keys.PART_VARIABLE)
EXTERNAL_EVENTS = Table(ExternalEvent, keys.PART_EXTERNAL_EVENT)
CORRELATED_EVENTS = Table(CorrelatedEvent)
EVENT_QUEUES = Table(EventQueue)
QUEUED_EVENTS = Table(CorrelatedEvent)
"""The events of a queue after the earliest. They are not indexed."""
EVENT_LOANS = Table(EventLoan)
KEY_GUARDS = Table(KeyGuard)
WEBHOOK_DEFS = Table(WebhookDef)
WEBHOOK_DELIVERIES = Table(WebhookDelivery, keys.PART_WEBHOOK_DELIVERY)
RUN_INPUTS = Table(RunInputs, keys.PART_INPUTS)
BATCHED_EVENTS = Table(BatchedEvent, keys.PART_BATCHED_EVENT)
KEPT_VALUES = Table(KeptValue, keys.PART_KEPT_VALUE)
INACTIVE_THREAD_RUNS = Table(InactiveThreadRun, keys.PART_INACTIVE_THREAD_RUN)
USER_TASK_RUNS = Table(UserTaskRun, keys.PART_USER_TASK_RUN)
WORKFLOW_EVENTS = Table(WorkflowEvent, keys.PART_WORKFLOW_EVENT)
CHECKPOINTS = Table(Checkpoint, keys.PART_CHECKPOINT)
VARIABLE_WAITERS = Table(NodeRunId, keys.PART_VARIABLE_WAITER)
HEARTBEATS = Table(Timestamp, keys.PART_HEARTBEAT)
"""The time of a running TaskRun's last heartbeat, if it has had one."""
RUN_ACTIONS = Table(RunAction, keys.PART_ACTION)
INCIDENTS = Table(Incident)
INCIDENT_MEMBERSHIPS = Table(IncidentMembership, keys.PART_INCIDENT_MEMBERSHIP)
RETENTION_RULES = Table(RetentionRules)
NAME_OWNERS = Table(NameOwner)
LIMIT_DEFS = Table(LimitDef)
LIMIT_KEYS = Table(LimitKey)
CLAIMS = Table(Claim, keys.PART_CLAIM)
SUBSCRIPTIONS = Table(Subscriptions)
METRIC_WINDOWS = Table(MetricWindow)
TIMERS = Table(Timer)
TASK_QUEUE = Table(AttemptRef)
ASSIGNED = Table(AttemptRef)
TICKETS = Table(WaitingTicket)
DEFERRED = Table(DeferredMessage)

DEFINITIONS: dict[bytes, Table[Any]] = {
    keys.TENANT: TENANTS,
    keys.PRINCIPAL: PRINCIPALS,
    keys.QUOTA: QUOTAS,
    keys.STRUCT_DEF: STRUCT_DEFS,
    keys.TASK_DEF: TASK_DEFS,
    keys.EXTERNAL_EVENT_DEF: EXTERNAL_EVENT_DEFS,
    keys.WEBHOOK_DEF: WEBHOOK_DEFS,
    keys.WORKFLOW_EVENT_DEF: WORKFLOW_EVENT_DEFS,
    keys.USER_TASK_DEF: USER_TASK_DEFS,
    keys.LIMIT_DEF: LIMIT_DEFS,
    keys.WF_SPEC: WF_SPECS,
    keys.MIGRATION_PLAN: MIGRATION_PLANS,
    keys.SWITCH_PLAN: SWITCH_PLANS,
    keys.SWITCH_RULE: SWITCH_RULES,
    keys.RETENTION_RULES: RETENTION_RULES,
    keys.SERVED_VERSIONS: SERVED_VERSIONS,
    keys.NAME_OWNER: NAME_OWNERS,
    keys.PLAIN_TASK: PLAIN_TASKS,
    keys.QUEUE_PAUSES: QUEUE_PAUSES,
    keys.SUBSCRIPTIONS: SUBSCRIPTIONS,
}
"""The tables that are the same in every partition, by their key byte. Each refers only to those before it."""


def _by_name(table: bytes) -> Callable[[str, str], bytes]:
    """Returns the key function of a table whose keys consist of a tenant and a name, or start with them."""

    def key(tenant: str, name: str) -> bytes:
        return table + keys.text(tenant) + keys.text(name)

    return key


task_def_key = keys.cached(1024)(_by_name(keys.TASK_DEF))
external_event_def_key = keys.cached(1024)(_by_name(keys.EXTERNAL_EVENT_DEF))
name_owner_key = _by_name(keys.NAME_OWNER)
webhook_def_key = _by_name(keys.WEBHOOK_DEF)
workflow_event_def_key = _by_name(keys.WORKFLOW_EVENT_DEF)
user_task_def_prefix = _by_name(keys.USER_TASK_DEF)
"""All versions of one UserTaskDef, the latest first."""
struct_def_prefix = _by_name(keys.STRUCT_DEF)
"""All versions of one StructDef, the latest first."""
wf_spec_prefix = _by_name(keys.WF_SPEC)
"""All versions of one WfSpec, the latest first."""
task_worker_group_key = _by_name(keys.TASK_WORKER_GROUP)
task_workers_prefix = _by_name(keys.TASK_WORKER)
"""All workers that have registered for one TaskDef."""
plain_task_key = _by_name(keys.PLAIN_TASK)
served_versions_key = keys.cached(1024)(_by_name(keys.SERVED_VERSIONS))
switch_rule_key = keys.cached(1024)(_by_name(keys.SWITCH_RULE))
limit_def_key = keys.cached(1024)(_by_name(keys.LIMIT_DEF))
limit_keys_prefix = _by_name(keys.LIMIT_KEY)


def tenant_key(tenant: str) -> bytes:
    return keys.TENANT + keys.text(tenant)


def principal_key(principal: str) -> bytes:
    return keys.PRINCIPAL + keys.text(principal)


def quota_key(tenant: str, principal: str = "") -> bytes:
    """Without a principal, this is the key of the whole tenant's quota."""
    return keys.QUOTA + keys.text(tenant) + (keys.text(principal) if principal else b"")


def subscriptions_key(tenant: str) -> bytes:
    return keys.SUBSCRIPTIONS + keys.text(tenant)


def user_task_def_key(tenant: str, user_task_def_id: UserTaskDefId) -> bytes:
    """The version must not be negative."""
    return user_task_def_prefix(tenant, user_task_def_id.name) + keys.descending(user_task_def_id.version)


def struct_def_key(tenant: str, struct_def_id: StructDefId) -> bytes:
    """The version must not be negative."""
    return struct_def_prefix(tenant, struct_def_id.name) + keys.descending(struct_def_id.version)


def wf_spec_key(tenant: str, wf_spec_id: WfSpecId) -> bytes:
    """Neither the major version nor the revision may be negative."""
    return _wf_spec_key(tenant, wf_spec_id.name, wf_spec_id.major_version, wf_spec_id.revision)


@keys.cached(1024)
def _wf_spec_key(tenant: str, name: str, major: int, revision: int) -> bytes:
    return wf_spec_prefix(tenant, name) + keys.descending(major) + keys.descending(revision)


def deleted_wf_spec_key(live: bytes) -> bytes:
    """Returns the key to which a WfSpec moves when it is deleted, because its WfRuns still need it."""
    return keys.DELETED_WF_SPEC + live.removeprefix(keys.WF_SPEC)


def live_wf_spec_key(deleted: bytes) -> bytes:
    """The inverse of `deleted_wf_spec_key`."""
    return keys.WF_SPEC + deleted.removeprefix(keys.DELETED_WF_SPEC)


def task_worker_key(tenant: str, task_def: str, worker_id: str) -> bytes:
    return task_workers_prefix(tenant, task_def) + keys.text(worker_id)


def migration_plan_key(tenant: str, id: WorkflowMigrationPlanId) -> bytes:
    return keys.MIGRATION_PLAN + keys.text(tenant) + keys.text(id.name)


@keys.cached(64)
def retention_rules_key(tenant: str) -> bytes:
    return keys.RETENTION_RULES + keys.text(tenant)


def switch_plan_key(tenant: str, name: str, *versions: WfSpecId) -> bytes:
    """`versions` are the new one and the old one. With fewer, this is a prefix."""
    numbers = (keys.number(each.major_version) + keys.number(each.revision) for each in versions)
    return keys.SWITCH_PLAN + keys.text(tenant) + keys.text(name) + b"".join(numbers)


def scheduled_wf_run_key(tenant: str, id: ScheduledWfRunId) -> bytes:
    return keys.SCHEDULED_WF_RUN + keys.text(tenant) + keys.text(id.id)


def schedule_state_key(tenant: str, id: ScheduledWfRunId) -> bytes:
    return keys.SCHEDULE_STATE + keys.text(tenant) + keys.text(id.id)


def bulk_repair_key(tenant: str, id: BulkJobId) -> bytes:
    return keys.BULK_REPAIR + keys.text(tenant) + keys.text(id.id)


def bulk_selection_prefix(tenant: str, id: BulkJobId) -> bytes:
    """The key continues with the position of the row's first WfRun among those of the job."""
    return keys.BULK_SELECTION + keys.text(tenant) + keys.text(id.id)


def bulk_job_key(tenant: str, id: BulkJobId) -> bytes:
    return keys.BULK_JOB + keys.text(tenant) + keys.text(id.id)


def wf_run_key(tenant: str, wf_run_id: WfRunId) -> bytes:
    return keys.wf_run(tenant, wf_run_id) + keys.PART_WF_RUN


@lru_cache(maxsize=4096)
def node_run_part(thread: int, position: int) -> bytes:
    return keys.PART_NODE_RUN + keys.number(thread) + keys.number(position)


def node_run_key(tenant: str, node_run_id: NodeRunId) -> bytes:
    part = node_run_part(node_run_id.thread_run_number, node_run_id.position)
    return keys.wf_run(tenant, node_run_id.wf_run_id) + part


@keys.cached(4096)
def task_run_part(guid: str) -> bytes:
    return keys.PART_TASK_RUN + keys.rare_text(guid)


def task_run_key(tenant: str, task_run_id: TaskRunId) -> bytes:
    return keys.wf_run(tenant, task_run_id.wf_run_id) + task_run_part(task_run_id.task_guid)


def checkpoint_key(tenant: str, id: CheckpointId) -> bytes:
    """The number must not be negative."""
    part = keys.PART_CHECKPOINT + keys.text(id.task_run.task_guid) + keys.number(id.checkpoint_number)
    return keys.wf_run(tenant, id.task_run.wf_run_id) + part


def heartbeat_key(task_run: bytes) -> bytes:
    """Returns the key of the last heartbeat of the TaskRun whose key is `task_run`."""
    part = keys.end_of_wf_run(task_run)
    return task_run[:part] + keys.PART_HEARTBEAT + task_run[part + 1 :]


@keys.cached(4096)
def variable_part(thread: int, name: str) -> bytes:
    return keys.PART_VARIABLE + keys.number(thread) + keys.text(name)


def variable_key(tenant: str, variable_id: VariableId) -> bytes:
    part = variable_part(variable_id.thread_run_number, variable_id.name)
    return keys.wf_run(tenant, variable_id.wf_run_id) + part


def variable_waiters_prefix(tenant: str, variable_id: VariableId) -> bytes:
    """All threads of other WfRuns that wait for the variable to change."""
    part = keys.PART_VARIABLE_WAITER + keys.number(variable_id.thread_run_number) + keys.text(variable_id.name)
    return keys.wf_run(tenant, variable_id.wf_run_id) + part


def metric_windows_prefix(subject: bytes) -> bytes:
    """All metric windows of that subject, the oldest first."""
    return keys.METRIC_WINDOW + subject


def metric_window_key(subject: bytes, start_ms: int) -> bytes:
    return metric_windows_prefix(subject) + keys.long(start_ms)


def user_task_run_key(tenant: str, user_task_run_id: UserTaskRunId) -> bytes:
    part = keys.PART_USER_TASK_RUN + keys.text(user_task_run_id.user_task_guid)
    return keys.wf_run(tenant, user_task_run_id.wf_run_id) + part


def workflow_event_key(tenant: str, id: WorkflowEventId) -> bytes:
    part = keys.PART_WORKFLOW_EVENT + keys.text(id.workflow_event_def_id.name) + keys.number(id.number)
    return keys.wf_run(tenant, id.wf_run_id) + part


RESULT_PART = keys.PART_KEPT_VALUE + keys.PART_WF_RUN
"""The run's own result, if its WfRun cannot hold it."""


@keys.cached(4096)
def first_input_part(name: str) -> bytes:
    return keys.PART_KEPT_VALUE + variable_part(0, name)


def child_result_part(thread: int, position: int) -> bytes:
    """The result of the child workflow for which this NodeRun has waited."""
    return keys.PART_KEPT_VALUE + node_run_part(thread, position)


@lru_cache(maxsize=4096)
def inactive_thread_run_part(number: int) -> bytes:
    return keys.PART_INACTIVE_THREAD_RUN + keys.number(number)


def external_event_part(event_def: str, guid: str) -> bytes:
    return keys.PART_EXTERNAL_EVENT + keys.text(event_def) + keys.text(guid)


def external_event_key(tenant: str, event_id: ExternalEventId) -> bytes:
    part = external_event_part(event_id.external_event_def_id.name, event_id.guid)
    return keys.wf_run(tenant, event_id.wf_run_id) + part


def correlated_event_key(tenant: str, event_id: CorrelatedEventId) -> bytes:
    return _correlation(keys.CORRELATED_EVENT, tenant, event_id.external_event_def_id.name, event_id.key)


def event_queue_key(tenant: str, event_id: CorrelatedEventId) -> bytes:
    """The keys of the queued events are this key followed by their numbers."""
    return _correlation(keys.EVENT_QUEUE, tenant, event_id.external_event_def_id.name, event_id.key)


def unbuilt_events_prefix(tenant: str, event_id: CorrelatedEventId) -> bytes:
    """The keys of the events are this prefix followed by their arrivals."""
    return _correlation(keys.UNBUILT_EVENT, tenant, event_id.external_event_def_id.name, event_id.key)


def webhook_delivery_key(tenant: str, id: WfRunId) -> bytes:
    return keys.wf_run(tenant, id) + keys.PART_WEBHOOK_DELIVERY


def key_guard_key(tenant: str, event_id: CorrelatedEventId) -> bytes:
    return _correlation(keys.KEY_GUARD, tenant, event_id.external_event_def_id.name, event_id.key)


def correlation_waiters_prefix(tenant: str, event_def: str, key: str) -> bytes:
    """All NodeRuns that wait for a correlated event of that key."""
    return _correlation(keys.CORRELATION_WAITER, tenant, event_def, key)


@keys.cached(1024)
def _correlation(table: bytes, tenant: str, event_def: str, key: str) -> bytes:
    return table + keys.text(tenant) + keys.text(event_def) + keys.text(key)


def limit_key(tenant: str, id: LimitId) -> bytes:
    return keys.LIMIT_KEY + limit_home(tenant, id)


def limit_home(tenant: str, id: LimitId) -> bytes:
    """Returns what follows the table in the keys of one key of a limit."""
    return _limit_home(tenant, id.name, id.key)


@keys.cached(4096)
def _limit_home(tenant: str, name: str, key: str) -> bytes:
    """The key may be masked, so a bookmark must have only its digest."""
    return keys.text(tenant) + keys.text(name) + keys.rare_text(blake2b(key.encode(), digest_size=16).hexdigest())
