import datetime

from google.protobuf import empty_pb2 as _empty_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import calls_pb2 as _calls_pb2
from konik.api.pb import credentials_pb2 as _credentials_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import export_rows_pb2 as _export_rows_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import incidents_pb2 as _incidents_pb2
from konik.api.pb import queries_pb2 as _queries_pb2
from konik.api.pb import registrations_pb2 as _registrations_pb2
from konik.api.pb import run_requests_pb2 as _run_requests_pb2
from konik.api.pb import scheduled_wf_run_pb2 as _scheduled_wf_run_pb2
from konik.api.pb import schemas_pb2 as _schemas_pb2
from konik.api.pb import security_pb2 as _security_pb2
from konik.api.pb import step_times_pb2 as _step_times_pb2
from konik.api.pb import task_requests_pb2 as _task_requests_pb2
from konik.api.pb import user_task_pb2 as _user_task_pb2
from konik.api.pb import values_pb2 as _values_pb2
from konik.api.pb import webhooks_pb2 as _webhooks_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Caller(_message.Message):
    __slots__ = ("name", "groups", "acls", "tenants", "is_login", "ignores_case", "credential", "cluster_acls")
    NAME_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    ACLS_FIELD_NUMBER: _ClassVar[int]
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    IS_LOGIN_FIELD_NUMBER: _ClassVar[int]
    IGNORES_CASE_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ACLS_FIELD_NUMBER: _ClassVar[int]
    name: str
    groups: _containers.RepeatedScalarFieldContainer[str]
    acls: _security_pb2.ServerACLs
    tenants: _containers.RepeatedScalarFieldContainer[str]
    is_login: bool
    ignores_case: bool
    credential: _credentials_pb2.CredentialKind
    cluster_acls: _security_pb2.ServerACLs
    def __init__(self, name: _Optional[str] = ..., groups: _Optional[_Iterable[str]] = ..., acls: _Optional[_Union[_security_pb2.ServerACLs, _Mapping]] = ..., tenants: _Optional[_Iterable[str]] = ..., is_login: _Optional[bool] = ..., ignores_case: _Optional[bool] = ..., credential: _Optional[_Union[_credentials_pb2.CredentialKind, str]] = ..., cluster_acls: _Optional[_Union[_security_pb2.ServerACLs, _Mapping]] = ...) -> None: ...

class RunSummary(_message.Message):
    __slots__ = ("id", "wf_spec_id", "status", "start_time", "end_time", "error_message", "steps", "inputs", "failure_name", "delayed_until", "call_state", "stage", "instance")
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    FAILURE_NAME_FIELD_NUMBER: _ClassVar[int]
    DELAYED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    CALL_STATE_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    wf_spec_id: _ids_pb2.WfSpecId
    status: _enums_pb2.LHStatus
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    error_message: str
    steps: _containers.RepeatedCompositeFieldContainer[_incidents_pb2.CurrentStep]
    inputs: _containers.RepeatedCompositeFieldContainer[_incidents_pb2.IdentifyingInput]
    failure_name: str
    delayed_until: _timestamp_pb2.Timestamp
    call_state: _calls_pb2.OpenCall.State
    stage: str
    instance: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error_message: _Optional[str] = ..., steps: _Optional[_Iterable[_Union[_incidents_pb2.CurrentStep, _Mapping]]] = ..., inputs: _Optional[_Iterable[_Union[_incidents_pb2.IdentifyingInput, _Mapping]]] = ..., failure_name: _Optional[str] = ..., delayed_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., call_state: _Optional[_Union[_calls_pb2.OpenCall.State, str]] = ..., stage: _Optional[str] = ..., instance: _Optional[str] = ...) -> None: ...

class RunList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[RunSummary]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[RunSummary, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class FindRunsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "text", "wf_spec_name")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    text: str
    wf_spec_name: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., text: _Optional[str] = ..., wf_spec_name: _Optional[str] = ...) -> None: ...

class RunMatch(_message.Message):
    __slots__ = ("run", "source", "field", "value")
    class Source(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ID: _ClassVar[RunMatch.Source]
        INPUT: _ClassVar[RunMatch.Source]
        VARIABLE: _ClassVar[RunMatch.Source]
    ID: RunMatch.Source
    INPUT: RunMatch.Source
    VARIABLE: RunMatch.Source
    RUN_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    run: RunSummary
    source: RunMatch.Source
    field: str
    value: str
    def __init__(self, run: _Optional[_Union[RunSummary, _Mapping]] = ..., source: _Optional[_Union[RunMatch.Source, str]] = ..., field: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...

class RunMatchList(_message.Message):
    __slots__ = ("results", "bookmark", "incomplete", "unsearched", "reasons")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    UNSEARCHED_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[RunMatch]
    bookmark: bytes
    incomplete: bool
    unsearched: _containers.RepeatedScalarFieldContainer[str]
    reasons: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, results: _Optional[_Iterable[_Union[RunMatch, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., incomplete: _Optional[bool] = ..., unsearched: _Optional[_Iterable[str]] = ..., reasons: _Optional[_Iterable[str]] = ...) -> None: ...

class ListSchedulesRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "wf_spec_name")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    wf_spec_name: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., wf_spec_name: _Optional[str] = ...) -> None: ...

class UpcomingRun(_message.Message):
    __slots__ = ("schedule", "next_start")
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    NEXT_START_FIELD_NUMBER: _ClassVar[int]
    schedule: _scheduled_wf_run_pb2.ScheduledWfRun
    next_start: _timestamp_pb2.Timestamp
    def __init__(self, schedule: _Optional[_Union[_scheduled_wf_run_pb2.ScheduledWfRun, _Mapping]] = ..., next_start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ScheduleList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[UpcomingRun]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[UpcomingRun, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class CountRecentRunsRequest(_message.Message):
    __slots__ = ("wf_spec_name",)
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    def __init__(self, wf_spec_name: _Optional[str] = ...) -> None: ...

class RecentRuns(_message.Message):
    __slots__ = ("minutes", "is_capped")
    class Minute(_message.Message):
        __slots__ = ("start", "started", "completed", "failed", "exceptions", "unresolved")
        START_FIELD_NUMBER: _ClassVar[int]
        STARTED_FIELD_NUMBER: _ClassVar[int]
        COMPLETED_FIELD_NUMBER: _ClassVar[int]
        FAILED_FIELD_NUMBER: _ClassVar[int]
        EXCEPTIONS_FIELD_NUMBER: _ClassVar[int]
        UNRESOLVED_FIELD_NUMBER: _ClassVar[int]
        start: _timestamp_pb2.Timestamp
        started: int
        completed: int
        failed: int
        exceptions: int
        unresolved: int
        def __init__(self, start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started: _Optional[int] = ..., completed: _Optional[int] = ..., failed: _Optional[int] = ..., exceptions: _Optional[int] = ..., unresolved: _Optional[int] = ...) -> None: ...
    MINUTES_FIELD_NUMBER: _ClassVar[int]
    IS_CAPPED_FIELD_NUMBER: _ClassVar[int]
    minutes: _containers.RepeatedCompositeFieldContainer[RecentRuns.Minute]
    is_capped: bool
    def __init__(self, minutes: _Optional[_Iterable[_Union[RecentRuns.Minute, _Mapping]]] = ..., is_capped: _Optional[bool] = ...) -> None: ...

class ListTaskQueuesRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "task")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    task: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., task: _Optional[str] = ...) -> None: ...

class TaskQueue(_message.Message):
    __slots__ = ("name", "waiting", "workers", "queues", "workers_of_all_queues")
    NAME_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    WORKERS_OF_ALL_QUEUES_FIELD_NUMBER: _ClassVar[int]
    name: str
    waiting: int
    workers: _containers.RepeatedCompositeFieldContainer[_task_requests_pb2.TaskWorkerMetadata]
    queues: _containers.RepeatedCompositeFieldContainer[_calls_pb2.QueueSummary]
    workers_of_all_queues: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., waiting: _Optional[int] = ..., workers: _Optional[_Iterable[_Union[_task_requests_pb2.TaskWorkerMetadata, _Mapping]]] = ..., queues: _Optional[_Iterable[_Union[_calls_pb2.QueueSummary, _Mapping]]] = ..., workers_of_all_queues: _Optional[_Iterable[str]] = ...) -> None: ...

class TaskQueueList(_message.Message):
    __slots__ = ("results", "bookmark", "paused", "incomplete")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[TaskQueue]
    bookmark: bytes
    paused: _containers.RepeatedCompositeFieldContainer[_calls_pb2.QueueSelection]
    incomplete: bool
    def __init__(self, results: _Optional[_Iterable[_Union[TaskQueue, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., paused: _Optional[_Iterable[_Union[_calls_pb2.QueueSelection, _Mapping]]] = ..., incomplete: _Optional[bool] = ...) -> None: ...

class TaskTimes(_message.Message):
    __slots__ = ("count", "waited", "worked")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    WAITED_FIELD_NUMBER: _ClassVar[int]
    WORKED_FIELD_NUMBER: _ClassVar[int]
    count: int
    waited: Percentiles
    worked: Percentiles
    def __init__(self, count: _Optional[int] = ..., waited: _Optional[_Union[Percentiles, _Mapping]] = ..., worked: _Optional[_Union[Percentiles, _Mapping]] = ...) -> None: ...

class Percentiles(_message.Message):
    __slots__ = ("p50_ms", "p95_ms", "p99_ms")
    P50_MS_FIELD_NUMBER: _ClassVar[int]
    P95_MS_FIELD_NUMBER: _ClassVar[int]
    P99_MS_FIELD_NUMBER: _ClassVar[int]
    p50_ms: int
    p95_ms: int
    p99_ms: int
    def __init__(self, p50_ms: _Optional[int] = ..., p95_ms: _Optional[int] = ..., p99_ms: _Optional[int] = ...) -> None: ...

class MachineVersion(_message.Message):
    __slots__ = ("active", "supported")
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    SUPPORTED_FIELD_NUMBER: _ClassVar[int]
    active: int
    supported: int
    def __init__(self, active: _Optional[int] = ..., supported: _Optional[int] = ...) -> None: ...
