"""Konik's Python SDK: workflows, tasks, workers, and a client that fails over between nodes.

    async with Client("node-1:2023,node-2:2023,node-3:2023") as client:
        await Workflow("greet", greet).register(client)
        await client.run_wf("greet", {"name": "Obi-Wan"})

The names in `__all__` are the public API. The submodules are internal, except `konik.sdk.builder`, and the names in
`__all__` of `konik.sdk.agents`, its adapters, and those of `konik.sdk.outbox`.

The imports are lazy, because defining a workflow needs no gRPC, and many commands need no workflow language. `X as X`
marks a name as exported.
"""

from types import LazyImportType
from typing import TYPE_CHECKING

lazy from konik.sdk.builder import ThreadBuilder as ThreadBuilder
lazy from konik.sdk.builder import Workflow as Workflow
lazy from konik.sdk.client.answers import AnsweredForm as AnsweredForm
lazy from konik.sdk.client.answers import AnswerPage as AnswerPage
lazy from konik.sdk.client.async_client import Client as Client
lazy from konik.sdk.client.changes import Change as Change
lazy from konik.sdk.client.changes import SubscriptionStatus as SubscriptionStatus
lazy from konik.sdk.client.changes import SyncChange as SyncChange
lazy from konik.sdk.client.collector import collect_objects as collect_objects
lazy from konik.sdk.client.environment import from_environment as from_environment
lazy from konik.sdk.client.inbox import Ballot as Ballot
lazy from konik.sdk.client.inbox import FormComment as FormComment
lazy from konik.sdk.client.inbox import FormDetails as FormDetails
lazy from konik.sdk.client.inbox import InboxPage as InboxPage
lazy from konik.sdk.client.inbox import VoteDetails as VoteDetails
lazy from konik.sdk.client.incidents import Incident as Incident
lazy from konik.sdk.client.incidents import Resolution as Resolution
lazy from konik.sdk.client.incidents import StepCount as StepCount
lazy from konik.sdk.client.open_forms import OpenForm as OpenForm
lazy from konik.sdk.client.queues import Queue as Queue
lazy from konik.sdk.client.step_times import StepTime as StepTime
lazy from konik.sdk.client.step_times import StepTimes as StepTimes
lazy from konik.sdk.client.sync_client import SyncClient as SyncClient
lazy from konik.sdk.client.sync_client import SyncRun as SyncRun
lazy from konik.sdk.client.sync_client import SyncSchedule as SyncSchedule
lazy from konik.sdk.clock import Clock as Clock
lazy from konik.sdk.clock import SystemClock as SystemClock
lazy from konik.sdk.errors import AddressError as AddressError
lazy from konik.sdk.errors import AlreadyExists as AlreadyExists
lazy from konik.sdk.errors import Cause as Cause
lazy from konik.sdk.errors import DeadlineExceeded as DeadlineExceeded
lazy from konik.sdk.errors import DeployError as DeployError
lazy from konik.sdk.errors import FailedCompensation as FailedCompensation
lazy from konik.sdk.errors import FailedPrecondition as FailedPrecondition
lazy from konik.sdk.errors import HandlerFailed as HandlerFailed
lazy from konik.sdk.errors import InternalError as InternalError
lazy from konik.sdk.errors import InvalidArgument as InvalidArgument
lazy from konik.sdk.errors import KonikError as KonikError
lazy from konik.sdk.errors import NotFound as NotFound
lazy from konik.sdk.errors import OutcomeUnknown as OutcomeUnknown
lazy from konik.sdk.errors import PermissionDenied as PermissionDenied
lazy from konik.sdk.errors import RequestError as RequestError
lazy from konik.sdk.errors import ResourceExhausted as ResourceExhausted
lazy from konik.sdk.errors import RunFailed as RunFailed
lazy from konik.sdk.errors import SettingError as SettingError
lazy from konik.sdk.errors import StartsFailed as StartsFailed
lazy from konik.sdk.errors import StreamError as StreamError
lazy from konik.sdk.errors import TaskException as TaskException
lazy from konik.sdk.errors import TaskFailed as TaskFailed
lazy from konik.sdk.errors import TaskSignatureError as TaskSignatureError
lazy from konik.sdk.errors import Throttled as Throttled
lazy from konik.sdk.errors import TokenError as TokenError
lazy from konik.sdk.errors import Unauthenticated as Unauthenticated
lazy from konik.sdk.errors import Unavailable as Unavailable
lazy from konik.sdk.errors import Unimplemented as Unimplemented
lazy from konik.sdk.errors import ValueAccessError as ValueAccessError
lazy from konik.sdk.errors import ValueConversionError as ValueConversionError
lazy from konik.sdk.errors import WorkerError as WorkerError
lazy from konik.sdk.errors import WorkflowError as WorkflowError
lazy from konik.sdk.errors import WorkflowSyntaxError as WorkflowSyntaxError
lazy from konik.sdk.ids import task_run_id_text as task_run_id_text
lazy from konik.sdk.ids import wf_run_id as wf_run_id
lazy from konik.sdk.ids import wf_run_id_text as wf_run_id_text
lazy from konik.sdk.language.completion import CompleteLater as CompleteLater
lazy from konik.sdk.language.forms import Answer as Answer
lazy from konik.sdk.language.forms import Assignment as Assignment
lazy from konik.sdk.language.forms import Comment as Comment
lazy from konik.sdk.language.forms import Escalation as Escalation
lazy from konik.sdk.language.interceptors import Interceptor as Interceptor
lazy from konik.sdk.language.limits import Limit as Limit
lazy from konik.sdk.language.limits import Permit as Permit
lazy from konik.sdk.language.limits import Rate as Rate
lazy from konik.sdk.language.primitives import Aborted as Aborted
lazy from konik.sdk.language.primitives import Event as Event
lazy from konik.sdk.language.primitives import Failure as Failure
lazy from konik.sdk.language.primitives import NotInTime as NotInTime
lazy from konik.sdk.language.primitives import Reminder as Reminder
lazy from konik.sdk.language.primitives import Request as Request
lazy from konik.sdk.language.primitives import WorkflowEvent as WorkflowEvent
lazy from konik.sdk.language.primitives import ask as ask
lazy from konik.sdk.language.primitives import first as first
lazy from konik.sdk.language.primitives import interrupt as interrupt
lazy from konik.sdk.language.primitives import parallel as parallel
lazy from konik.sdk.language.primitives import reassign as reassign
lazy from konik.sdk.language.primitives import reminder as reminder
lazy from konik.sdk.language.primitives import restart as restart
lazy from konik.sdk.language.primitives import reveal as reveal
lazy from konik.sdk.language.primitives import run_id as run_id
lazy from konik.sdk.language.primitives import sleep as sleep
lazy from konik.sdk.language.primitives import spawn as spawn
lazy from konik.sdk.language.primitives import stage as stage
lazy from konik.sdk.language.primitives import started_by as started_by
lazy from konik.sdk.language.primitives import timeout as timeout
lazy from konik.sdk.language.primitives import undo as undo
lazy from konik.sdk.language.primitives import wait_until as wait_until
lazy from konik.sdk.language.rehearsal import ChildNotStarted as ChildNotStarted
lazy from konik.sdk.language.rehearsal import InvalidChildId as InvalidChildId
lazy from konik.sdk.language.retries import RetryAfter as RetryAfter
lazy from konik.sdk.language.searches import Words as Words
lazy from konik.sdk.language.streams import Stream as Stream
lazy from konik.sdk.language.task_context import TaskContext as TaskContext
lazy from konik.sdk.language.task_context import task_context as task_context
lazy from konik.sdk.language.tasks import RepeatedTask as RepeatedTask
lazy from konik.sdk.language.tasks import Task as Task
lazy from konik.sdk.language.tasks import TaskStart as TaskStart
lazy from konik.sdk.language.tasks import task as task
lazy from konik.sdk.language.validation import validate as validate
lazy from konik.sdk.language.webhooks import Webhook as Webhook
lazy from konik.sdk.language.working_days import Calendar as Calendar
lazy from konik.sdk.model import CorrelatedEventConfig as CorrelatedEventConfig
lazy from konik.sdk.model import ExponentialBackoffRetryPolicy as ExponentialBackoffRetryPolicy
lazy from konik.sdk.model import LHErrorType as LHErrorType
lazy from konik.sdk.model import LHStatus as LHStatus
lazy from konik.sdk.model import TaskStatus as TaskStatus
lazy from konik.sdk.model import VariableType as VariableType
lazy from konik.sdk.model import WaitForThreadsStrategy as WaitForThreadsStrategy
lazy from konik.sdk.model import WfRunId as WfRunId
lazy from konik.sdk.resources.erasures import KeptKey as KeptKey
lazy from konik.sdk.resources.jobs import BulkJob as BulkJob
lazy from konik.sdk.resources.limits import LimitKeyStatus as LimitKeyStatus
lazy from konik.sdk.resources.limits import LimitStatus as LimitStatus
lazy from konik.sdk.resources.long_polls import Published as Published
lazy from konik.sdk.resources.matches import FoundRun as FoundRun
lazy from konik.sdk.resources.matches import FoundRuns as FoundRuns
lazy from konik.sdk.resources.migration_reports import CarriedVariable as CarriedVariable
lazy from konik.sdk.resources.migration_reports import Finding as Finding
lazy from konik.sdk.resources.migration_reports import LoopSwitch as LoopSwitch
lazy from konik.sdk.resources.migration_reports import MigrationGroup as MigrationGroup
lazy from konik.sdk.resources.migration_reports import MigrationReport as MigrationReport
lazy from konik.sdk.resources.run_history import ChangedValue as ChangedValue
lazy from konik.sdk.resources.run_history import RunAction as RunAction
lazy from konik.sdk.resources.run_history import RunHistory as RunHistory
lazy from konik.sdk.resources.runs import Run as Run
lazy from konik.sdk.resources.schedules import SCHEDULED_TIME as SCHEDULED_TIME
lazy from konik.sdk.resources.schedules import Firing as Firing
lazy from konik.sdk.resources.schedules import Repeated as Repeated
lazy from konik.sdk.resources.schedules import Schedule as Schedule
lazy from konik.sdk.resources.schedules import ScheduleStatus as ScheduleStatus
lazy from konik.sdk.resources.starts import WithOptions as WithOptions
lazy from konik.sdk.resources.stream_readers import StreamReader as StreamReader
lazy from konik.sdk.resources.stream_readers import SyncStreamReader as SyncStreamReader
lazy from konik.sdk.values.annotations import Masked as Masked
lazy from konik.sdk.values.annotations import Var as Var
lazy from konik.sdk.values.conversion import from_value as from_value
lazy from konik.sdk.values.conversion import to_value as to_value
lazy from konik.sdk.values.files import File as File
lazy from konik.sdk.values.markers import Buttons as Buttons
lazy from konik.sdk.values.markers import Fixed as Fixed
lazy from konik.sdk.values.markers import Labels as Labels
lazy from konik.sdk.values.markers import Multiline as Multiline
lazy from konik.sdk.values.markers import Sealed as Sealed
lazy from konik.sdk.values.markers import Stored as Stored
lazy from konik.sdk.values.markers import Total as Total
lazy from konik.sdk.values.registry import convert as convert
lazy from konik.sdk.values.registry import struct as struct
lazy from konik.sdk.values.settings import configure_values as configure_values
lazy from konik.sdk.worker.worker import Worker as Worker
lazy from konik.sdk.workflow_function import WorkflowFunction as WorkflowFunction
lazy from konik.sdk.workflow_function import workflow as workflow

if not TYPE_CHECKING:  # A type checker cannot compute the list, and would export no name for `import *`.
    __all__ = sorted(name for name, value in globals().items() if type(value) is LazyImportType)
