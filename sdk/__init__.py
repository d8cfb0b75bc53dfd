"""Konik's Python SDK: workflows, tasks, workers, and a client that fails over between nodes.

    async with Client("node-1:2023,node-2:2023,node-3:2023") as client:
        await Workflow("greet", greet).register(client)
        await client.run_wf("greet", {"name": "Obi-Wan"})

The names in `__all__` are the public API. The submodules are internal, except `konik.sdk.builder`, and the names in
`__all__` of `konik.sdk.agents`, its adapters, and those of `konik.sdk.outbox`.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from konik.sdk.errors import (
    AddressError,
    AlreadyExists,
    Cause,
    DeadlineExceeded,
    DeployError,
    FailedCompensation,
    FailedPrecondition,
    HandlerFailed,
    InternalError,
    InvalidArgument,
    KonikError,
    NotFound,
    OutcomeUnknown,
    PermissionDenied,
    RequestError,
    ResourceExhausted,
    RunFailed,
    SettingError,
    StartsFailed,
    TaskException,
    TaskFailed,
    TaskSignatureError,
    Throttled,
    TokenError,
    Unauthenticated,
    Unavailable,
    Unimplemented,
    ValueAccessError,
    ValueConversionError,
    WorkerError,
    WorkflowError,
    WorkflowSyntaxError,
)

if TYPE_CHECKING:
    from konik.sdk.builder import ThreadBuilder, Workflow
    from konik.sdk.client.answers import AnsweredForm, AnswerPage
    from konik.sdk.client.async_client import Client
    from konik.sdk.client.changes import Change, SubscriptionStatus, SyncChange
    from konik.sdk.client.collector import collect_objects
    from konik.sdk.client.environment import from_environment
    from konik.sdk.client.inbox import FormComment, FormDetails, InboxPage
    from konik.sdk.client.incidents import Incident, Resolution, StepCount
    from konik.sdk.client.open_forms import OpenForm
    from konik.sdk.client.queues import Queue
    from konik.sdk.client.step_times import StepTime, StepTimes
    from konik.sdk.client.sync_client import SyncClient, SyncRun, SyncSchedule
    from konik.sdk.clock import Clock, SystemClock
    from konik.sdk.ids import task_run_id_text, wf_run_id, wf_run_id_text
    from konik.sdk.language.completion import CompleteLater
    from konik.sdk.language.forms import Answer, Assignment, Escalation
    from konik.sdk.language.interceptors import Interceptor
    from konik.sdk.language.limits import Limit, Permit, Rate
    from konik.sdk.language.primitives import (
        Aborted,
        Event,
        Failure,
        Reminder,
        Request,
        WorkflowEvent,
        ask,
        first,
        interrupt,
        parallel,
        reassign,
        reminder,
        restart,
        run_id,
        sleep,
        spawn,
        started_by,
        timeout,
        undo,
        wait_until,
    )
    from konik.sdk.language.rehearsal import ChildNotStarted, InvalidChildId
    from konik.sdk.language.retries import RetryAfter
    from konik.sdk.language.streams import Stream
    from konik.sdk.language.task_context import TaskContext, task_context
    from konik.sdk.language.tasks import RepeatedTask, Task, TaskStart, task
    from konik.sdk.model import (
        CorrelatedEventConfig,
        ExponentialBackoffRetryPolicy,
        LHErrorType,
        LHStatus,
        TaskStatus,
        VariableType,
        WaitForThreadsStrategy,
        WfRunId,
    )
    from konik.sdk.resources.jobs import BulkJob
    from konik.sdk.resources.limits import LimitKeyStatus, LimitStatus
    from konik.sdk.resources.long_polls import Published
    from konik.sdk.resources.matches import FoundRun, FoundRuns
    from konik.sdk.resources.migration_reports import (
        CarriedVariable,
        Finding,
        LoopSwitch,
        MigrationGroup,
        MigrationReport,
    )
    from konik.sdk.resources.run_history import RunAction, RunHistory
    from konik.sdk.resources.runs import Run
    from konik.sdk.resources.schedules import SCHEDULED_TIME, Firing, Repeated, Schedule, ScheduleStatus
    from konik.sdk.resources.starts import WithOptions
    from konik.sdk.resources.stream_readers import StreamReader, SyncStreamReader
    from konik.sdk.values.conversion import from_value, to_value
    from konik.sdk.values.markers import Multiline, Sealed, Stored
    from konik.sdk.values.registry import convert, struct
    from konik.sdk.values.settings import configure_values
    from konik.sdk.values.typedefs import Var
    from konik.sdk.worker.worker import Worker
    from konik.sdk.workflow_function import WorkflowFunction, workflow

__all__ = [
    "Aborted",
    "AddressError",
    "AlreadyExists",
    "Answer",
    "AnswerPage",
    "AnsweredForm",
    "Assignment",
    "BulkJob",
    "CarriedVariable",
    "Cause",
    "Change",
    "ChildNotStarted",
    "Client",
    "Clock",
    "CompleteLater",
    "CorrelatedEventConfig",
    "DeadlineExceeded",
    "DeployError",
    "Escalation",
    "Event",
    "ExponentialBackoffRetryPolicy",
    "FailedCompensation",
    "FailedPrecondition",
    "Failure",
    "Finding",
    "Firing",
    "FormComment",
    "FormDetails",
    "FoundRun",
    "FoundRuns",
    "HandlerFailed",
    "InboxPage",
    "Incident",
    "Interceptor",
    "InternalError",
    "InvalidArgument",
    "InvalidChildId",
    "KonikError",
    "LHErrorType",
    "LHStatus",
    "Limit",
    "LimitKeyStatus",
    "LimitStatus",
    "LoopSwitch",
    "MigrationGroup",
    "MigrationReport",
    "Multiline",
    "NotFound",
    "OpenForm",
    "OutcomeUnknown",
    "PermissionDenied",
    "Permit",
    "Published",
    "Queue",
    "Rate",
    "Reminder",
    "Repeated",
    "RepeatedTask",
    "Request",
    "RequestError",
    "Resolution",
    "ResourceExhausted",
    "RetryAfter",
    "Run",
    "RunAction",
    "RunFailed",
    "RunHistory",
    "SCHEDULED_TIME",
    "Schedule",
    "ScheduleStatus",
    "Sealed",
    "SettingError",
    "StartsFailed",
    "StepCount",
    "StepTime",
    "StepTimes",
    "Stored",
    "Stream",
    "StreamReader",
    "SubscriptionStatus",
    "SyncChange",
    "SyncClient",
    "SyncRun",
    "SyncSchedule",
    "SyncStreamReader",
    "SystemClock",
    "Task",
    "TaskContext",
    "TaskException",
    "TaskFailed",
    "TaskSignatureError",
    "TaskStart",
    "TaskStatus",
    "ThreadBuilder",
    "Throttled",
    "TokenError",
    "Unauthenticated",
    "Unavailable",
    "Unimplemented",
    "ValueAccessError",
    "ValueConversionError",
    "Var",
    "VariableType",
    "WaitForThreadsStrategy",
    "WfRunId",
    "WithOptions",
    "Worker",
    "WorkerError",
    "Workflow",
    "WorkflowError",
    "WorkflowEvent",
    "WorkflowFunction",
    "WorkflowSyntaxError",
    "ask",
    "collect_objects",
    "configure_values",
    "convert",
    "first",
    "from_environment",
    "from_value",
    "interrupt",
    "parallel",
    "reassign",
    "reminder",
    "restart",
    "run_id",
    "sleep",
    "spawn",
    "started_by",
    "struct",
    "task",
    "task_context",
    "task_run_id_text",
    "timeout",
    "to_value",
    "undo",
    "wait_until",
    "wf_run_id",
    "wf_run_id_text",
    "workflow",
]

_NAMES_BY_MODULE = {
    "builder": "ThreadBuilder Workflow",
    "client.answers": "AnswerPage AnsweredForm",
    "client.async_client": "Client",
    "client.changes": "Change SubscriptionStatus SyncChange",
    "client.collector": "collect_objects",
    "client.environment": "from_environment",
    "client.incidents": "Incident Resolution StepCount",
    "client.inbox": "FormComment FormDetails InboxPage",
    "client.open_forms": "OpenForm",
    "client.queues": "Queue",
    "client.step_times": "StepTime StepTimes",
    "client.sync_client": "SyncClient SyncRun SyncSchedule",
    "clock": "Clock SystemClock",
    "ids": "task_run_id_text wf_run_id wf_run_id_text",
    "language.completion": "CompleteLater",
    "language.forms": "Answer Assignment Escalation",
    "language.interceptors": "Interceptor",
    "language.limits": "Limit Permit Rate",
    "language.primitives": (
        "Aborted Event Failure Reminder Request WorkflowEvent ask first interrupt parallel "
        "reassign reminder restart run_id sleep spawn started_by timeout undo wait_until"
    ),
    "language.rehearsal": "ChildNotStarted InvalidChildId",
    "language.retries": "RetryAfter",
    "language.streams": "Stream",
    "language.task_context": "TaskContext task_context",
    "language.tasks": "RepeatedTask Task TaskStart task",
    "model": (
        "CorrelatedEventConfig ExponentialBackoffRetryPolicy LHErrorType LHStatus TaskStatus "
        "VariableType WaitForThreadsStrategy WfRunId"
    ),
    "resources.jobs": "BulkJob",
    "resources.limits": "LimitKeyStatus LimitStatus",
    "resources.long_polls": "Published",
    "resources.matches": "FoundRun FoundRuns",
    "resources.migration_reports": "CarriedVariable Finding LoopSwitch MigrationGroup MigrationReport",
    "resources.run_history": "RunAction RunHistory",
    "resources.runs": "Run",
    "resources.schedules": "SCHEDULED_TIME Firing Repeated Schedule ScheduleStatus",
    "resources.starts": "WithOptions",
    "resources.stream_readers": "StreamReader SyncStreamReader",
    "values.conversion": "from_value to_value",
    "values.markers": "Multiline Sealed Stored",
    "values.registry": "convert struct",
    "values.settings": "configure_values",
    "values.typedefs": "Var",
    "worker.worker": "Worker",
    "workflow_function": "WorkflowFunction workflow",
}
"""Repeats the imports that type checkers read."""
_MODULES = {name: module for module, names in _NAMES_BY_MODULE.items() for name in names.split()}
_SUBMODULES = {module.partition(".")[0] for module in _NAMES_BY_MODULE}


def __getattr__(name: str) -> object:
    """Imports a name on first use. Defining a workflow needs no gRPC, and many commands need no workflow language."""
    if name in _SUBMODULES:
        return import_module(f"{__name__}.{name}")
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found = globals()[name] = getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
    return found


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
