import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OpenCall(_message.Message):
    __slots__ = ("id", "wf_spec_name", "task", "queue", "state", "since", "worker_id")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        NONE: _ClassVar[OpenCall.State]
        DELAYED: _ClassVar[OpenCall.State]
        RETRYING: _ClassVar[OpenCall.State]
        PAUSED: _ClassVar[OpenCall.State]
        LIMITED: _ClassVar[OpenCall.State]
        QUEUED: _ClassVar[OpenCall.State]
        RUNNING: _ClassVar[OpenCall.State]
    NONE: OpenCall.State
    DELAYED: OpenCall.State
    RETRYING: OpenCall.State
    PAUSED: OpenCall.State
    LIMITED: OpenCall.State
    QUEUED: OpenCall.State
    RUNNING: OpenCall.State
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.TaskRunId
    wf_spec_name: str
    task: str
    queue: str
    state: OpenCall.State
    since: _timestamp_pb2.Timestamp
    worker_id: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., wf_spec_name: _Optional[str] = ..., task: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[OpenCall.State, str]] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., worker_id: _Optional[str] = ...) -> None: ...

class QueueSelection(_message.Message):
    __slots__ = ("task", "queue")
    TASK_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    task: str
    queue: str
    def __init__(self, task: _Optional[str] = ..., queue: _Optional[str] = ...) -> None: ...

class ListCallsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "state", "queues", "worker_id")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    state: OpenCall.State
    queues: QueueSelection
    worker_id: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., state: _Optional[_Union[OpenCall.State, str]] = ..., queues: _Optional[_Union[QueueSelection, _Mapping]] = ..., worker_id: _Optional[str] = ...) -> None: ...

class OpenCallList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[OpenCall]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[OpenCall, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class QueueSummary(_message.Message):
    __slots__ = ("name", "delayed", "retrying", "paused", "limited", "queued", "running", "waiting_jobs", "waiting_since", "workers", "is_paused", "growth_per_minute", "empty_in_seconds")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DELAYED_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    LIMITED_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    WAITING_JOBS_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    IS_PAUSED_FIELD_NUMBER: _ClassVar[int]
    GROWTH_PER_MINUTE_FIELD_NUMBER: _ClassVar[int]
    EMPTY_IN_SECONDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    delayed: int
    retrying: int
    paused: int
    limited: int
    queued: int
    running: int
    waiting_jobs: int
    waiting_since: _timestamp_pb2.Timestamp
    workers: _containers.RepeatedScalarFieldContainer[str]
    is_paused: bool
    growth_per_minute: float
    empty_in_seconds: int
    def __init__(self, name: _Optional[str] = ..., delayed: _Optional[int] = ..., retrying: _Optional[int] = ..., paused: _Optional[int] = ..., limited: _Optional[int] = ..., queued: _Optional[int] = ..., running: _Optional[int] = ..., waiting_jobs: _Optional[int] = ..., waiting_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., workers: _Optional[_Iterable[str]] = ..., is_paused: _Optional[bool] = ..., growth_per_minute: _Optional[float] = ..., empty_in_seconds: _Optional[int] = ...) -> None: ...

class PauseQueuesRequest(_message.Message):
    __slots__ = ("queues", "resume")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    queues: QueueSelection
    resume: bool
    def __init__(self, queues: _Optional[_Union[QueueSelection, _Mapping]] = ..., resume: _Optional[bool] = ...) -> None: ...

class QueuePauses(_message.Message):
    __slots__ = ("paused",)
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    paused: _containers.RepeatedCompositeFieldContainer[QueueSelection]
    def __init__(self, paused: _Optional[_Iterable[_Union[QueueSelection, _Mapping]]] = ...) -> None: ...
