import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import expressions_pb2 as _expressions_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import permits_pb2 as _permits_pb2
from konik.api.pb import user_task_pb2 as _user_task_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TaskRun(_message.Message):
    __slots__ = ("id", "task_def_id", "attempts", "input_variables", "source", "scheduled_at", "status", "timeout_seconds", "total_attempts", "exponential_backoff", "total_checkpoints", "uncounted_attempts", "cancelled", "unlimited_retries", "non_retryable", "retry_on", "expiry_ms", "is_failed_compensation", "task_def_revision", "masked", "permits", "queue", "is_queue_masked", "next_attempt", "locks", "late_failure", "is_moved", "is_fresh")
    ID_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    INPUT_VARIABLES_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    EXPONENTIAL_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    TOTAL_CHECKPOINTS_FIELD_NUMBER: _ClassVar[int]
    UNCOUNTED_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    UNLIMITED_RETRIES_FIELD_NUMBER: _ClassVar[int]
    NON_RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    RETRY_ON_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_MS_FIELD_NUMBER: _ClassVar[int]
    IS_FAILED_COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_REVISION_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IS_QUEUE_MASKED_FIELD_NUMBER: _ClassVar[int]
    NEXT_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    LOCKS_FIELD_NUMBER: _ClassVar[int]
    LATE_FAILURE_FIELD_NUMBER: _ClassVar[int]
    IS_MOVED_FIELD_NUMBER: _ClassVar[int]
    IS_FRESH_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.TaskRunId
    task_def_id: _ids_pb2.TaskDefId
    attempts: _containers.RepeatedCompositeFieldContainer[TaskAttempt]
    input_variables: _containers.RepeatedCompositeFieldContainer[VarNameAndVal]
    source: TaskRunSource
    scheduled_at: _timestamp_pb2.Timestamp
    status: _enums_pb2.TaskStatus
    timeout_seconds: int
    total_attempts: int
    exponential_backoff: _expressions_pb2.ExponentialBackoffRetryPolicy
    total_checkpoints: int
    uncounted_attempts: int
    cancelled: bool
    unlimited_retries: bool
    non_retryable: _containers.RepeatedScalarFieldContainer[str]
    retry_on: _containers.RepeatedScalarFieldContainer[str]
    expiry_ms: int
    is_failed_compensation: bool
    task_def_revision: int
    masked: bool
    permits: _containers.RepeatedCompositeFieldContainer[_permits_pb2.Permit]
    queue: str
    is_queue_masked: bool
    next_attempt: TaskRun
    locks: _containers.RepeatedCompositeFieldContainer[_permits_pb2.Permit]
    late_failure: LateFailure
    is_moved: bool
    is_fresh: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., task_def_id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., attempts: _Optional[_Iterable[_Union[TaskAttempt, _Mapping]]] = ..., input_variables: _Optional[_Iterable[_Union[VarNameAndVal, _Mapping]]] = ..., source: _Optional[_Union[TaskRunSource, _Mapping]] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., status: _Optional[_Union[_enums_pb2.TaskStatus, str]] = ..., timeout_seconds: _Optional[int] = ..., total_attempts: _Optional[int] = ..., exponential_backoff: _Optional[_Union[_expressions_pb2.ExponentialBackoffRetryPolicy, _Mapping]] = ..., total_checkpoints: _Optional[int] = ..., uncounted_attempts: _Optional[int] = ..., cancelled: _Optional[bool] = ..., unlimited_retries: _Optional[bool] = ..., non_retryable: _Optional[_Iterable[str]] = ..., retry_on: _Optional[_Iterable[str]] = ..., expiry_ms: _Optional[int] = ..., is_failed_compensation: _Optional[bool] = ..., task_def_revision: _Optional[int] = ..., masked: _Optional[bool] = ..., permits: _Optional[_Iterable[_Union[_permits_pb2.Permit, _Mapping]]] = ..., queue: _Optional[str] = ..., is_queue_masked: _Optional[bool] = ..., next_attempt: _Optional[_Union[TaskRun, _Mapping]] = ..., locks: _Optional[_Iterable[_Union[_permits_pb2.Permit, _Mapping]]] = ..., late_failure: _Optional[_Union[LateFailure, _Mapping]] = ..., is_moved: _Optional[bool] = ..., is_fresh: _Optional[bool] = ...) -> None: ...

class LateFailure(_message.Message):
    __slots__ = ("error", "delay_ms")
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    error: LHTaskError
    delay_ms: int
    def __init__(self, error: _Optional[_Union[LHTaskError, _Mapping]] = ..., delay_ms: _Optional[int] = ...) -> None: ...

class VarNameAndVal(_message.Message):
    __slots__ = ("var_name", "value", "masked", "is_default")
    VAR_NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    IS_DEFAULT_FIELD_NUMBER: _ClassVar[int]
    var_name: str
    value: _values_pb2.VariableValue
    masked: bool
    is_default: bool
    def __init__(self, var_name: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., masked: _Optional[bool] = ..., is_default: _Optional[bool] = ...) -> None: ...

class TaskAttempt(_message.Message):
    __slots__ = ("log_output", "schedule_time", "start_time", "end_time", "task_worker_id", "task_worker_version", "status", "output", "error", "exception", "masked_value", "paused", "due_time", "awaits_permit", "delay_ms", "blocks", "completion_deadline", "is_completed_from_outside", "postponed_end", "worker", "overdue_until", "is_lost", "is_superseded", "is_killed", "lease_end_ms")
    LOG_OUTPUT_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_TIME_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    TASK_WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_WORKER_VERSION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    EXCEPTION_FIELD_NUMBER: _ClassVar[int]
    MASKED_VALUE_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    DUE_TIME_FIELD_NUMBER: _ClassVar[int]
    AWAITS_PERMIT_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    BLOCKS_FIELD_NUMBER: _ClassVar[int]
    COMPLETION_DEADLINE_FIELD_NUMBER: _ClassVar[int]
    IS_COMPLETED_FROM_OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    POSTPONED_END_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_UNTIL_FIELD_NUMBER: _ClassVar[int]
    IS_LOST_FIELD_NUMBER: _ClassVar[int]
    IS_SUPERSEDED_FIELD_NUMBER: _ClassVar[int]
    IS_KILLED_FIELD_NUMBER: _ClassVar[int]
    LEASE_END_MS_FIELD_NUMBER: _ClassVar[int]
    log_output: _values_pb2.VariableValue
    schedule_time: _timestamp_pb2.Timestamp
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    task_worker_id: str
    task_worker_version: str
    status: _enums_pb2.TaskStatus
    output: _values_pb2.VariableValue
    error: LHTaskError
    exception: LHTaskException
    masked_value: bool
    paused: bool
    due_time: _timestamp_pb2.Timestamp
    awaits_permit: bool
    delay_ms: int
    blocks: _permits_pb2.TaskBlocks
    completion_deadline: _timestamp_pb2.Timestamp
    is_completed_from_outside: bool
    postponed_end: PostponedEnd
    worker: bytes
    overdue_until: _timestamp_pb2.Timestamp
    is_lost: bool
    is_superseded: bool
    is_killed: bool
    lease_end_ms: int
    def __init__(self, log_output: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., schedule_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., task_worker_id: _Optional[str] = ..., task_worker_version: _Optional[str] = ..., status: _Optional[_Union[_enums_pb2.TaskStatus, str]] = ..., output: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., error: _Optional[_Union[LHTaskError, _Mapping]] = ..., exception: _Optional[_Union[LHTaskException, _Mapping]] = ..., masked_value: _Optional[bool] = ..., paused: _Optional[bool] = ..., due_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., awaits_permit: _Optional[bool] = ..., delay_ms: _Optional[int] = ..., blocks: _Optional[_Union[_permits_pb2.TaskBlocks, _Mapping]] = ..., completion_deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., is_completed_from_outside: _Optional[bool] = ..., postponed_end: _Optional[_Union[PostponedEnd, _Mapping]] = ..., worker: _Optional[bytes] = ..., overdue_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., is_lost: _Optional[bool] = ..., is_superseded: _Optional[bool] = ..., is_killed: _Optional[bool] = ..., lease_end_ms: _Optional[int] = ...) -> None: ...

class PostponedEnd(_message.Message):
    __slots__ = ("status", "delay_ms")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    status: _enums_pb2.TaskStatus
    delay_ms: int
    def __init__(self, status: _Optional[_Union[_enums_pb2.TaskStatus, str]] = ..., delay_ms: _Optional[int] = ...) -> None: ...

class TaskRunSource(_message.Message):
    __slots__ = ("task_node", "user_task_trigger", "wf_spec_id", "trace_parent", "headers")
    TASK_NODE_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_TRIGGER_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    TRACE_PARENT_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    task_node: TaskNodeReference
    user_task_trigger: _user_task_pb2.UserTaskTriggerReference
    wf_spec_id: _ids_pb2.WfSpecId
    trace_parent: str
    headers: _containers.RepeatedCompositeFieldContainer[_values_pb2.Header]
    def __init__(self, task_node: _Optional[_Union[TaskNodeReference, _Mapping]] = ..., user_task_trigger: _Optional[_Union[_user_task_pb2.UserTaskTriggerReference, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., trace_parent: _Optional[str] = ..., headers: _Optional[_Iterable[_Union[_values_pb2.Header, _Mapping]]] = ...) -> None: ...

class TaskNodeReference(_message.Message):
    __slots__ = ("node_run_id",)
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    node_run_id: _ids_pb2.NodeRunId
    def __init__(self, node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ...) -> None: ...

class LHTaskError(_message.Message):
    __slots__ = ("type", "message", "classes", "text", "origins", "attributes", "causes", "is_too_large", "is_result_lost")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CLASSES_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    CAUSES_FIELD_NUMBER: _ClassVar[int]
    IS_TOO_LARGE_FIELD_NUMBER: _ClassVar[int]
    IS_RESULT_LOST_FIELD_NUMBER: _ClassVar[int]
    type: _enums_pb2.LHErrorType
    message: str
    classes: _containers.RepeatedScalarFieldContainer[str]
    text: str
    origins: _values_pb2.ClassOrigins
    attributes: str
    causes: _containers.RepeatedCompositeFieldContainer[ReportedCause]
    is_too_large: bool
    is_result_lost: bool
    def __init__(self, type: _Optional[_Union[_enums_pb2.LHErrorType, str]] = ..., message: _Optional[str] = ..., classes: _Optional[_Iterable[str]] = ..., text: _Optional[str] = ..., origins: _Optional[_Union[_values_pb2.ClassOrigins, _Mapping]] = ..., attributes: _Optional[str] = ..., causes: _Optional[_Iterable[_Union[ReportedCause, _Mapping]]] = ..., is_too_large: _Optional[bool] = ..., is_result_lost: _Optional[bool] = ...) -> None: ...

class ReportedCause(_message.Message):
    __slots__ = ("classes", "origins", "text", "attributes", "name", "content")
    CLASSES_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    classes: _containers.RepeatedScalarFieldContainer[str]
    origins: _values_pb2.ClassOrigins
    text: str
    attributes: str
    name: str
    content: _values_pb2.VariableValue
    def __init__(self, classes: _Optional[_Iterable[str]] = ..., origins: _Optional[_Union[_values_pb2.ClassOrigins, _Mapping]] = ..., text: _Optional[str] = ..., attributes: _Optional[str] = ..., name: _Optional[str] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...

class LHTaskException(_message.Message):
    __slots__ = ("name", "message", "content", "classes", "origins", "masked", "attributes", "causes")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    CLASSES_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    CAUSES_FIELD_NUMBER: _ClassVar[int]
    name: str
    message: str
    content: _values_pb2.VariableValue
    classes: _containers.RepeatedScalarFieldContainer[str]
    origins: _values_pb2.ClassOrigins
    masked: bool
    attributes: str
    causes: _containers.RepeatedCompositeFieldContainer[ReportedCause]
    def __init__(self, name: _Optional[str] = ..., message: _Optional[str] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., classes: _Optional[_Iterable[str]] = ..., origins: _Optional[_Union[_values_pb2.ClassOrigins, _Mapping]] = ..., masked: _Optional[bool] = ..., attributes: _Optional[str] = ..., causes: _Optional[_Iterable[_Union[ReportedCause, _Mapping]]] = ...) -> None: ...

class Checkpoint(_message.Message):
    __slots__ = ("id", "value", "logs", "created_at", "masked")
    ID_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    LOGS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CheckpointId
    value: _values_pb2.VariableValue
    logs: str
    created_at: _timestamp_pb2.Timestamp
    masked: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.CheckpointId, _Mapping]] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., logs: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., masked: _Optional[bool] = ...) -> None: ...
