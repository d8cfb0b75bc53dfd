import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import task_run_pb2 as _task_run_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RegisterTaskWorkerRequest(_message.Message):
    __slots__ = ("task_worker_id", "task_def_id", "only_hosts")
    TASK_WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    ONLY_HOSTS_FIELD_NUMBER: _ClassVar[int]
    task_worker_id: str
    task_def_id: _ids_pb2.TaskDefId
    only_hosts: bool
    def __init__(self, task_worker_id: _Optional[str] = ..., task_def_id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., only_hosts: _Optional[bool] = ...) -> None: ...

class TaskWorkerHeartBeatRequest(_message.Message):
    __slots__ = ("client_id", "task_def_id", "listener_name")
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    LISTENER_NAME_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    task_def_id: _ids_pb2.TaskDefId
    listener_name: str
    def __init__(self, client_id: _Optional[str] = ..., task_def_id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., listener_name: _Optional[str] = ...) -> None: ...

class RegisterTaskWorkerResponse(_message.Message):
    __slots__ = ("your_hosts", "is_cluster_healthy")
    YOUR_HOSTS_FIELD_NUMBER: _ClassVar[int]
    IS_CLUSTER_HEALTHY_FIELD_NUMBER: _ClassVar[int]
    your_hosts: _containers.RepeatedCompositeFieldContainer[LHHostInfo]
    is_cluster_healthy: bool
    def __init__(self, your_hosts: _Optional[_Iterable[_Union[LHHostInfo, _Mapping]]] = ..., is_cluster_healthy: _Optional[bool] = ...) -> None: ...

class LHHostInfo(_message.Message):
    __slots__ = ("host", "port")
    HOST_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    host: str
    port: int
    def __init__(self, host: _Optional[str] = ..., port: _Optional[int] = ...) -> None: ...

class PollTaskRequest(_message.Message):
    __slots__ = ("task_def_id", "client_id", "task_worker_version", "task_def_revision", "queue", "shared", "is_leased", "reads_large_calls")
    TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_WORKER_VERSION_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_REVISION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    IS_LEASED_FIELD_NUMBER: _ClassVar[int]
    READS_LARGE_CALLS_FIELD_NUMBER: _ClassVar[int]
    task_def_id: _ids_pb2.TaskDefId
    client_id: str
    task_worker_version: str
    task_def_revision: int
    queue: str
    shared: SharedPoll
    is_leased: bool
    reads_large_calls: bool
    def __init__(self, task_def_id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., client_id: _Optional[str] = ..., task_worker_version: _Optional[str] = ..., task_def_revision: _Optional[int] = ..., queue: _Optional[str] = ..., shared: _Optional[_Union[SharedPoll, _Mapping]] = ..., is_leased: _Optional[bool] = ..., reads_large_calls: _Optional[bool] = ...) -> None: ...

class TaskSet(_message.Message):
    __slots__ = ("queues",)
    class Queue(_message.Message):
        __slots__ = ("task_def", "queue", "revision", "job_version")
        TASK_DEF_FIELD_NUMBER: _ClassVar[int]
        QUEUE_FIELD_NUMBER: _ClassVar[int]
        REVISION_FIELD_NUMBER: _ClassVar[int]
        JOB_VERSION_FIELD_NUMBER: _ClassVar[int]
        task_def: str
        queue: str
        revision: int
        job_version: int
        def __init__(self, task_def: _Optional[str] = ..., queue: _Optional[str] = ..., revision: _Optional[int] = ..., job_version: _Optional[int] = ...) -> None: ...
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[TaskSet.Queue]
    def __init__(self, queues: _Optional[_Iterable[_Union[TaskSet.Queue, _Mapping]]] = ...) -> None: ...

class SharedPoll(_message.Message):
    __slots__ = ("worker", "excluded")
    WORKER_FIELD_NUMBER: _ClassVar[int]
    EXCLUDED_FIELD_NUMBER: _ClassVar[int]
    worker: bytes
    excluded: bytes
    def __init__(self, worker: _Optional[bytes] = ..., excluded: _Optional[bytes] = ...) -> None: ...

class PutCheckpointRequest(_message.Message):
    __slots__ = ("task_run_id", "task_attempt", "value", "logs", "masked")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    LOGS_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    task_attempt: int
    value: _values_pb2.VariableValue
    logs: str
    masked: bool
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., task_attempt: _Optional[int] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., logs: _Optional[str] = ..., masked: _Optional[bool] = ...) -> None: ...

class PutCheckpointResponse(_message.Message):
    __slots__ = ("flow_control_continue_type", "created_checkpoint")
    class FlowControlContinue(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CONTINUE_TASK: _ClassVar[PutCheckpointResponse.FlowControlContinue]
        STOP_TASK: _ClassVar[PutCheckpointResponse.FlowControlContinue]
    CONTINUE_TASK: PutCheckpointResponse.FlowControlContinue
    STOP_TASK: PutCheckpointResponse.FlowControlContinue
    FLOW_CONTROL_CONTINUE_TYPE_FIELD_NUMBER: _ClassVar[int]
    CREATED_CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    flow_control_continue_type: PutCheckpointResponse.FlowControlContinue
    created_checkpoint: _task_run_pb2.Checkpoint
    def __init__(self, flow_control_continue_type: _Optional[_Union[PutCheckpointResponse.FlowControlContinue, str]] = ..., created_checkpoint: _Optional[_Union[_task_run_pb2.Checkpoint, _Mapping]] = ...) -> None: ...

class ScheduledTask(_message.Message):
    __slots__ = ("task_run_id", "task_def_id", "attempt_number", "variables", "created_at", "source", "total_observed_checkpoints", "signature", "is_limited", "call_permits", "retries_left", "has_retries", "non_retryable", "retry_on", "has_expired", "is_supervised", "assigned_ms", "named_classes", "expires_in_ms", "backoff_ms", "keeps_classes", "wants_plain_result")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_OBSERVED_CHECKPOINTS_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    IS_LIMITED_FIELD_NUMBER: _ClassVar[int]
    CALL_PERMITS_FIELD_NUMBER: _ClassVar[int]
    RETRIES_LEFT_FIELD_NUMBER: _ClassVar[int]
    HAS_RETRIES_FIELD_NUMBER: _ClassVar[int]
    NON_RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    RETRY_ON_FIELD_NUMBER: _ClassVar[int]
    HAS_EXPIRED_FIELD_NUMBER: _ClassVar[int]
    IS_SUPERVISED_FIELD_NUMBER: _ClassVar[int]
    ASSIGNED_MS_FIELD_NUMBER: _ClassVar[int]
    NAMED_CLASSES_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_IN_MS_FIELD_NUMBER: _ClassVar[int]
    BACKOFF_MS_FIELD_NUMBER: _ClassVar[int]
    KEEPS_CLASSES_FIELD_NUMBER: _ClassVar[int]
    WANTS_PLAIN_RESULT_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    task_def_id: _ids_pb2.TaskDefId
    attempt_number: int
    variables: _containers.RepeatedCompositeFieldContainer[_task_run_pb2.VarNameAndVal]
    created_at: _timestamp_pb2.Timestamp
    source: _task_run_pb2.TaskRunSource
    total_observed_checkpoints: int
    signature: bytes
    is_limited: bool
    call_permits: int
    retries_left: int
    has_retries: bool
    non_retryable: _containers.RepeatedScalarFieldContainer[str]
    retry_on: _containers.RepeatedScalarFieldContainer[str]
    has_expired: bool
    is_supervised: bool
    assigned_ms: int
    named_classes: NamedClasses
    expires_in_ms: int
    backoff_ms: int
    keeps_classes: bool
    wants_plain_result: bool
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., task_def_id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., attempt_number: _Optional[int] = ..., variables: _Optional[_Iterable[_Union[_task_run_pb2.VarNameAndVal, _Mapping]]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., source: _Optional[_Union[_task_run_pb2.TaskRunSource, _Mapping]] = ..., total_observed_checkpoints: _Optional[int] = ..., signature: _Optional[bytes] = ..., is_limited: _Optional[bool] = ..., call_permits: _Optional[int] = ..., retries_left: _Optional[int] = ..., has_retries: _Optional[bool] = ..., non_retryable: _Optional[_Iterable[str]] = ..., retry_on: _Optional[_Iterable[str]] = ..., has_expired: _Optional[bool] = ..., is_supervised: _Optional[bool] = ..., assigned_ms: _Optional[int] = ..., named_classes: _Optional[_Union[NamedClasses, _Mapping]] = ..., expires_in_ms: _Optional[int] = ..., backoff_ms: _Optional[int] = ..., keeps_classes: _Optional[bool] = ..., wants_plain_result: _Optional[bool] = ...) -> None: ...

class NamedClasses(_message.Message):
    __slots__ = ("names", "paths", "namesakes")
    NAMES_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    NAMESAKES_FIELD_NUMBER: _ClassVar[int]
    names: _containers.RepeatedScalarFieldContainer[str]
    paths: _containers.RepeatedScalarFieldContainer[str]
    namesakes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, names: _Optional[_Iterable[str]] = ..., paths: _Optional[_Iterable[str]] = ..., namesakes: _Optional[_Iterable[str]] = ...) -> None: ...

class PollTaskResponse(_message.Message):
    __slots__ = ("result",)
    RESULT_FIELD_NUMBER: _ClassVar[int]
    result: ScheduledTask
    def __init__(self, result: _Optional[_Union[ScheduledTask, _Mapping]] = ...) -> None: ...

class ReportTaskRun(_message.Message):
    __slots__ = ("task_run_id", "time", "status", "log_output", "attempt_number", "output", "error", "exception", "total_checkpoints", "retry_after", "completes_within_ms", "disowned_by")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    LOG_OUTPUT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    EXCEPTION_FIELD_NUMBER: _ClassVar[int]
    TOTAL_CHECKPOINTS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    COMPLETES_WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    DISOWNED_BY_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    time: _timestamp_pb2.Timestamp
    status: _enums_pb2.TaskStatus
    log_output: _values_pb2.VariableValue
    attempt_number: int
    output: _values_pb2.VariableValue
    error: _task_run_pb2.LHTaskError
    exception: _task_run_pb2.LHTaskException
    total_checkpoints: int
    retry_after: RetryDelay
    completes_within_ms: int
    disowned_by: bytes
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., status: _Optional[_Union[_enums_pb2.TaskStatus, str]] = ..., log_output: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., attempt_number: _Optional[int] = ..., output: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., error: _Optional[_Union[_task_run_pb2.LHTaskError, _Mapping]] = ..., exception: _Optional[_Union[_task_run_pb2.LHTaskException, _Mapping]] = ..., total_checkpoints: _Optional[int] = ..., retry_after: _Optional[_Union[RetryDelay, _Mapping]] = ..., completes_within_ms: _Optional[int] = ..., disowned_by: _Optional[bytes] = ...) -> None: ...

class RetryDelay(_message.Message):
    __slots__ = ("delay_ms", "closes_limit")
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    CLOSES_LIMIT_FIELD_NUMBER: _ClassVar[int]
    delay_ms: int
    closes_limit: str
    def __init__(self, delay_ms: _Optional[int] = ..., closes_limit: _Optional[str] = ...) -> None: ...

class TaskWorkerMetadata(_message.Message):
    __slots__ = ("task_worker_id", "latest_heartbeat", "hosts", "node", "has_extensions")
    TASK_WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    LATEST_HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    HAS_EXTENSIONS_FIELD_NUMBER: _ClassVar[int]
    task_worker_id: str
    latest_heartbeat: _timestamp_pb2.Timestamp
    hosts: _containers.RepeatedCompositeFieldContainer[LHHostInfo]
    node: str
    has_extensions: bool
    def __init__(self, task_worker_id: _Optional[str] = ..., latest_heartbeat: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., hosts: _Optional[_Iterable[_Union[LHHostInfo, _Mapping]]] = ..., node: _Optional[str] = ..., has_extensions: _Optional[bool] = ...) -> None: ...

class TaskWorkerGroup(_message.Message):
    __slots__ = ("id", "created_at", "task_workers")
    class TaskWorkersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: TaskWorkerMetadata
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[TaskWorkerMetadata, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    TASK_WORKERS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.TaskWorkerGroupId
    created_at: _timestamp_pb2.Timestamp
    task_workers: _containers.MessageMap[str, TaskWorkerMetadata]
    def __init__(self, id: _Optional[_Union[_ids_pb2.TaskWorkerGroupId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., task_workers: _Optional[_Mapping[str, TaskWorkerMetadata]] = ...) -> None: ...
