from google.protobuf import empty_pb2 as _empty_pb2
from konik.api.pb import bulk_control_pb2 as _bulk_control_pb2
from konik.api.pb import bulk_job_pb2 as _bulk_job_pb2
from konik.api.pb import bulk_migration_pb2 as _bulk_migration_pb2
from konik.api.pb import calls_pb2 as _calls_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import external_event_pb2 as _external_event_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import incidents_pb2 as _incidents_pb2
from konik.api.pb import name_owners_pb2 as _name_owners_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from konik.api.pb import requesters_pb2 as _requesters_pb2
from konik.api.pb import retention_pb2 as _retention_pb2
from konik.api.pb import run_actions_pb2 as _run_actions_pb2
from konik.api.pb import standalone_pb2 as _standalone_pb2
from konik.api.pb import step_times_pb2 as _step_times_pb2
from konik.api.pb import task_requests_pb2 as _task_requests_pb2
from konik.api.pb import values_pb2 as _values_pb2
from konik.api.pb import webhooks_pb2 as _webhooks_pb2
from konik.api.pb import wf_run_pb2 as _wf_run_pb2
from konik.api.pb import wf_spec_pb2 as _wf_spec_pb2
from konik.api.pb import workflow_event_pb2 as _workflow_event_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class CompleteTaskRequest(_message.Message):
    __slots__ = ("report", "signature")
    REPORT_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    report: _task_requests_pb2.ReportTaskRun
    signature: bytes
    def __init__(self, report: _Optional[_Union[_task_requests_pb2.ReportTaskRun, _Mapping]] = ..., signature: _Optional[bytes] = ...) -> None: ...

class AbortWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class TerminateWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "reason", "kill")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    KILL_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    reason: str
    kill: bool
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., reason: _Optional[str] = ..., kill: _Optional[bool] = ...) -> None: ...

class FailWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class RetryCompensationsRequest(_message.Message):
    __slots__ = ("wf_run_id", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class SupplyResultRequest(_message.Message):
    __slots__ = ("task_run_id", "result", "reason")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    result: _values_pb2.VariableValue
    reason: str
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., result: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class EraseWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id",)
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class StartedBulkJobs(_message.Message):
    __slots__ = ("jobs",)
    JOBS_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[_bulk_job_pb2.BulkJob]
    def __init__(self, jobs: _Optional[_Iterable[_Union[_bulk_job_pb2.BulkJob, _Mapping]]] = ...) -> None: ...

class PutRequestRequest(_message.Message):
    __slots__ = ("wf_run_id", "external_event_def_id", "guid", "content")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    GUID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    external_event_def_id: _ids_pb2.ExternalEventDefId
    guid: str
    content: _values_pb2.VariableValue
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., guid: _Optional[str] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...

class ListThreadRunsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "wf_run_id", "statuses")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    wf_run_id: _ids_pb2.WfRunId
    statuses: _containers.RepeatedScalarFieldContainer[_enums_pb2.LHStatus]
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., statuses: _Optional[_Iterable[_Union[_enums_pb2.LHStatus, str]]] = ...) -> None: ...

class ThreadRunList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[_wf_run_pb2.ThreadRun]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[_wf_run_pb2.ThreadRun, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class AwaitWorkflowEventsRequest(_message.Message):
    __slots__ = ("wf_run_id", "event_def_id", "after", "no_wait")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    NO_WAIT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    event_def_id: _ids_pb2.WorkflowEventDefId
    after: str
    no_wait: bool
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., event_def_id: _Optional[_Union[_ids_pb2.WorkflowEventDefId, _Mapping]] = ..., after: _Optional[str] = ..., no_wait: _Optional[bool] = ...) -> None: ...

class WorkflowEventBatch(_message.Message):
    __slots__ = ("results", "is_last", "missed")
    class Item(_message.Message):
        __slots__ = ("event", "cursor")
        EVENT_FIELD_NUMBER: _ClassVar[int]
        CURSOR_FIELD_NUMBER: _ClassVar[int]
        event: _workflow_event_pb2.WorkflowEvent
        cursor: str
        def __init__(self, event: _Optional[_Union[_workflow_event_pb2.WorkflowEvent, _Mapping]] = ..., cursor: _Optional[str] = ...) -> None: ...
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    IS_LAST_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[WorkflowEventBatch.Item]
    is_last: bool
    missed: int
    def __init__(self, results: _Optional[_Iterable[_Union[WorkflowEventBatch.Item, _Mapping]]] = ..., is_last: _Optional[bool] = ..., missed: _Optional[int] = ...) -> None: ...

class RenewLeaseRequest(_message.Message):
    __slots__ = ("task_run_id", "attempt_number")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    attempt_number: int
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., attempt_number: _Optional[int] = ...) -> None: ...

class RenewLeaseResponse(_message.Message):
    __slots__ = ("is_cancelled",)
    IS_CANCELLED_FIELD_NUMBER: _ClassVar[int]
    is_cancelled: bool
    def __init__(self, is_cancelled: _Optional[bool] = ...) -> None: ...
