"""Konik's Python SDK: workflows, tasks, workers, and a client that fails over between nodes.

    async with Client("node-1:2023,node-2:2023,node-3:2023") as client:
        await Workflow("greet", greet).register(client)
        await client.run_wf("greet", {"name": "Obi-Wan"})

The names in `__all__` are the public API. The submodules are internal, except `konik.sdk.builder`, and the names in
`__all__` of `konik.sdk.agents`, its adapters, and those of `konik.sdk.outbox`.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:  # `X as X` marks a name as exported.
    from konik.sdk.builder import ThreadBuilder as ThreadBuilder
    from konik.sdk.builder import Workflow as Workflow
    from konik.sdk.client.answers import AnsweredForm as AnsweredForm
    from konik.sdk.client.answers import AnswerPage as AnswerPage
    from konik.sdk.client.async_client import Client as Client
    from konik.sdk.client.changes import Change as Change
    from konik.sdk.client.changes import SubscriptionStatus as SubscriptionStatus
    from konik.sdk.client.changes import SyncChange as SyncChange
    from konik.sdk.client.collector import collect_objects as collect_objects
    from konik.sdk.client.environment import from_environment as from_environment
    from konik.sdk.client.inbox import Ballot as Ballot
    from konik.sdk.client.inbox import FormComment as FormComment
    from konik.sdk.client.inbox import FormDetails as FormDetails
    from konik.sdk.client.inbox import InboxPage as InboxPage
    from konik.sdk.client.inbox import VoteDetails as VoteDetails
    from konik.sdk.client.incidents import Incident as Incident
    from konik.sdk.client.incidents import Resolution as Resolution
    from konik.sdk.client.incidents import StepCount as StepCount
    from konik.sdk.client.open_forms import OpenForm as OpenForm
    from konik.sdk.client.queues import Queue as Queue
    from konik.sdk.client.step_times import StepTime as StepTime
    from konik.sdk.client.step_times import StepTimes as StepTimes
    from konik.sdk.client.sync_client import SyncClient as SyncClient
    from konik.sdk.client.sync_client import SyncRun as SyncRun
    from konik.sdk.client.sync_client import SyncSchedule as SyncSchedule
    from konik.sdk.clock import Clock as Clock
    from konik.sdk.clock import SystemClock as SystemClock
    from konik.sdk.errors import AddressError as AddressError
    from konik.sdk.errors import AlreadyExists as AlreadyExists
    from konik.sdk.errors import Cause as Cause
    from konik.sdk.errors import DeadlineExceeded as DeadlineExceeded
    from konik.sdk.errors import DeployError as DeployError
    from konik.sdk.errors import FailedCompensation as FailedCompensation
    from konik.sdk.errors import FailedPrecondition as FailedPrecondition
    from konik.sdk.errors import HandlerFailed as HandlerFailed
    from konik.sdk.errors import InternalError as InternalError
    from konik.sdk.errors import InvalidArgument as InvalidArgument
    from konik.sdk.errors import KonikError as KonikError
    from konik.sdk.errors import NotFound as NotFound
    from konik.sdk.errors import OutcomeUnknown as OutcomeUnknown
    from konik.sdk.errors import PermissionDenied as PermissionDenied
    from konik.sdk.errors import RequestError as RequestError
    from konik.sdk.errors import ResourceExhausted as ResourceExhausted
    from konik.sdk.errors import RunFailed as RunFailed
    from konik.sdk.errors import SettingError as SettingError
    from konik.sdk.errors import StartsFailed as StartsFailed
    from konik.sdk.errors import StreamError as StreamError
    from konik.sdk.errors import TaskException as TaskException
    from konik.sdk.errors import TaskFailed as TaskFailed
    from konik.sdk.errors import TaskSignatureError as TaskSignatureError
    from konik.sdk.errors import Throttled as Throttled
    from konik.sdk.errors import TokenError as TokenError
    from konik.sdk.errors import Unauthenticated as Unauthenticated
    from konik.sdk.errors import Unavailable as Unavailable
    from konik.sdk.errors import Unimplemented as Unimplemented
    from konik.sdk.errors import ValueAccessError as ValueAccessError
    from konik.sdk.errors import ValueConversionError as ValueConversionError
    from konik.sdk.errors import WorkerError as WorkerError
    from konik.sdk.errors import WorkflowError as WorkflowError
    from konik.sdk.errors import WorkflowSyntaxError as WorkflowSyntaxError
    from konik.sdk.ids import task_run_id_text as task_run_id_text
    from konik.sdk.ids import wf_run_id as wf_run_id
    from konik.sdk.ids import wf_run_id_text as wf_run_id_text
    from konik.sdk.language.completion import CompleteLater as CompleteLater
    from konik.sdk.language.forms import Answer as Answer
    from konik.sdk.language.forms import Assignment as Assignment
    from konik.sdk.language.forms import Comment as Comment
    from konik.sdk.language.forms import Escalation as Escalation
    from konik.sdk.language.interceptors import Interceptor as Interceptor
    from konik.sdk.language.limits import Limit as Limit
    from konik.sdk.language.limits import Permit as Permit
    from konik.sdk.language.limits import Rate as Rate
    from konik.sdk.language.primitives import Aborted as Aborted
    from konik.sdk.language.primitives import Event as Event
    from konik.sdk.language.primitives import Failure as Failure
    from konik.sdk.language.primitives import NotInTime as NotInTime
    from konik.sdk.language.primitives import Reminder as Reminder
    from konik.sdk.language.primitives import Request as Request
    from konik.sdk.language.primitives import WorkflowEvent as WorkflowEvent
    from konik.sdk.language.primitives import ask as ask
    from konik.sdk.language.primitives import first as first
    from konik.sdk.language.primitives import interrupt as interrupt
    from konik.sdk.language.primitives import parallel as parallel
    from konik.sdk.language.primitives import reassign as reassign
    from konik.sdk.language.primitives import reminder as reminder
    from konik.sdk.language.primitives import restart as restart
    from konik.sdk.language.primitives import reveal as reveal
    from konik.sdk.language.primitives import run_id as run_id
    from konik.sdk.language.primitives import sleep as sleep
    from konik.sdk.language.primitives import spawn as spawn
    from konik.sdk.language.primitives import stage as stage
    from konik.sdk.language.primitives import started_by as started_by
    from konik.sdk.language.primitives import timeout as timeout
    from konik.sdk.language.primitives import undo as undo
    from konik.sdk.language.primitives import wait_until as wait_until
    from konik.sdk.language.rehearsal import ChildNotStarted as ChildNotStarted
    from konik.sdk.language.rehearsal import InvalidChildId as InvalidChildId
    from konik.sdk.language.retries import RetryAfter as RetryAfter
    from konik.sdk.language.searches import Words as Words
    from konik.sdk.language.streams import Stream as Stream
    from konik.sdk.language.task_context import TaskContext as TaskContext
    from konik.sdk.language.task_context import task_context as task_context
    from konik.sdk.language.tasks import RepeatedTask as RepeatedTask
    from konik.sdk.language.tasks import Task as Task
    from konik.sdk.language.tasks import TaskStart as TaskStart
    from konik.sdk.language.tasks import task as task
    from konik.sdk.language.validation import validate as validate
    from konik.sdk.language.webhooks import Webhook as Webhook
    from konik.sdk.language.working_days import Calendar as Calendar
    from konik.sdk.model import CorrelatedEventConfig as CorrelatedEventConfig
    from konik.sdk.model import ExponentialBackoffRetryPolicy as ExponentialBackoffRetryPolicy
    from konik.sdk.model import LHErrorType as LHErrorType
    from konik.sdk.model import LHStatus as LHStatus
    from konik.sdk.model import TaskStatus as TaskStatus
    from konik.sdk.model import VariableType as VariableType
    from konik.sdk.model import WaitForThreadsStrategy as WaitForThreadsStrategy
    from konik.sdk.model import WfRunId as WfRunId
    from konik.sdk.resources.jobs import BulkJob as BulkJob
    from konik.sdk.resources.limits import LimitKeyStatus as LimitKeyStatus
    from konik.sdk.resources.limits import LimitStatus as LimitStatus
    from konik.sdk.resources.long_polls import Published as Published
    from konik.sdk.resources.matches import FoundRun as FoundRun
    from konik.sdk.resources.matches import FoundRuns as FoundRuns
    from konik.sdk.resources.migration_reports import CarriedVariable as CarriedVariable
    from konik.sdk.resources.migration_reports import Finding as Finding
    from konik.sdk.resources.migration_reports import LoopSwitch as LoopSwitch
    from konik.sdk.resources.migration_reports import MigrationGroup as MigrationGroup
    from konik.sdk.resources.migration_reports import MigrationReport as MigrationReport
    from konik.sdk.resources.run_history import ChangedValue as ChangedValue
    from konik.sdk.resources.run_history import RunAction as RunAction
    from konik.sdk.resources.run_history import RunHistory as RunHistory
    from konik.sdk.resources.runs import Run as Run
    from konik.sdk.resources.schedules import SCHEDULED_TIME as SCHEDULED_TIME
    from konik.sdk.resources.schedules import Firing as Firing
    from konik.sdk.resources.schedules import Repeated as Repeated
    from konik.sdk.resources.schedules import Schedule as Schedule
    from konik.sdk.resources.schedules import ScheduleStatus as ScheduleStatus
    from konik.sdk.resources.starts import WithOptions as WithOptions
    from konik.sdk.resources.stream_readers import StreamReader as StreamReader
    from konik.sdk.resources.stream_readers import SyncStreamReader as SyncStreamReader
    from konik.sdk.values.annotations import Masked as Masked
    from konik.sdk.values.annotations import Var as Var
    from konik.sdk.values.conversion import from_value as from_value
    from konik.sdk.values.conversion import to_value as to_value
    from konik.sdk.values.files import File as File
    from konik.sdk.values.markers import Buttons as Buttons
    from konik.sdk.values.markers import Fixed as Fixed
    from konik.sdk.values.markers import Labels as Labels
    from konik.sdk.values.markers import Multiline as Multiline
    from konik.sdk.values.markers import Sealed as Sealed
    from konik.sdk.values.markers import Stored as Stored
    from konik.sdk.values.markers import Total as Total
    from konik.sdk.values.registry import convert as convert
    from konik.sdk.values.registry import struct as struct
    from konik.sdk.values.settings import configure_values as configure_values
    from konik.sdk.worker.worker import Worker as Worker
    from konik.sdk.workflow_function import WorkflowFunction as WorkflowFunction
    from konik.sdk.workflow_function import workflow as workflow

_NAMES_BY_MODULE = {
    "builder": "ThreadBuilder Workflow",
    "client.answers": "AnswerPage AnsweredForm",
    "client.async_client": "Client",
    "client.changes": "Change SubscriptionStatus SyncChange",
    "client.collector": "collect_objects",
    "client.environment": "from_environment",
    "client.incidents": "Incident Resolution StepCount",
    "client.inbox": "Ballot FormComment FormDetails InboxPage VoteDetails",
    "client.open_forms": "OpenForm",
    "client.queues": "Queue",
    "client.step_times": "StepTime StepTimes",
    "client.sync_client": "SyncClient SyncRun SyncSchedule",
    "clock": "Clock SystemClock",
    "errors": (
        "AddressError AlreadyExists Cause DeadlineExceeded DeployError FailedCompensation FailedPrecondition "
        "HandlerFailed InternalError InvalidArgument KonikError NotFound OutcomeUnknown PermissionDenied RequestError "
        "ResourceExhausted RunFailed SettingError StartsFailed StreamError TaskException TaskFailed TaskSignatureError "
        "Throttled TokenError Unauthenticated Unavailable Unimplemented ValueAccessError ValueConversionError "
        "WorkerError WorkflowError WorkflowSyntaxError"
    ),
    "ids": "task_run_id_text wf_run_id wf_run_id_text",
    "language.completion": "CompleteLater",
    "language.forms": "Answer Assignment Comment Escalation",
    "language.interceptors": "Interceptor",
    "language.working_days": "Calendar",
    "language.limits": "Limit Permit Rate",
    "language.primitives": (
        "Aborted Event Failure NotInTime Reminder Request WorkflowEvent ask first interrupt parallel "
        "reassign reminder restart reveal run_id sleep spawn stage started_by timeout undo wait_until"
    ),
    "language.rehearsal": "ChildNotStarted InvalidChildId",
    "language.retries": "RetryAfter",
    "language.searches": "Words",
    "language.streams": "Stream",
    "language.task_context": "TaskContext task_context",
    "language.tasks": "RepeatedTask Task TaskStart task",
    "language.validation": "validate",
    "language.webhooks": "Webhook",
    "model": (
        "CorrelatedEventConfig ExponentialBackoffRetryPolicy LHErrorType LHStatus TaskStatus "
        "VariableType WaitForThreadsStrategy WfRunId"
    ),
    "resources.jobs": "BulkJob",
    "resources.limits": "LimitKeyStatus LimitStatus",
    "resources.long_polls": "Published",
    "resources.matches": "FoundRun FoundRuns",
    "resources.migration_reports": "CarriedVariable Finding LoopSwitch MigrationGroup MigrationReport",
    "resources.run_history": "ChangedValue RunAction RunHistory",
    "resources.runs": "Run",
    "resources.schedules": "SCHEDULED_TIME Firing Repeated Schedule ScheduleStatus",
    "resources.starts": "WithOptions",
    "resources.stream_readers": "StreamReader SyncStreamReader",
    "values.conversion": "from_value to_value",
    "values.annotations": "Masked Var",
    "values.files": "File",
    "values.markers": "Buttons Fixed Labels Multiline Sealed Stored Total",
    "values.registry": "convert struct",
    "values.settings": "configure_values",
    "worker.worker": "Worker",
    "workflow_function": "WorkflowFunction workflow",
}
"""Repeats the imports that type checkers read."""
_MODULES = {name: module for module, names in _NAMES_BY_MODULE.items() for name in names.split()}
_SUBMODULES = {module.partition(".")[0] for module in _NAMES_BY_MODULE}

if not TYPE_CHECKING:  # A type checker cannot compute the list, and would export no name for `import *`.
    __all__ = sorted(_MODULES)


def __getattr__(name: str) -> object:
    """Imports a name on first use. Defining a workflow needs no gRPC, and many commands need no workflow language."""
    if name in _SUBMODULES:
        return import_module(f"{__name__}.{name}")
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found = globals()[name] = getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
    return found


def __dir__() -> list[str]:
    return sorted({*globals(), *_MODULES})
