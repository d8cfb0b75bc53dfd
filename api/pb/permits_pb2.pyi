import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LimitId(_message.Message):
    __slots__ = ("name", "key")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class Permit(_message.Message):
    __slots__ = ("limit", "cost", "priority", "share", "weight", "masked", "id", "task", "thread", "since", "is_granted", "is_metered", "has_started")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    THREAD_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    IS_GRANTED_FIELD_NUMBER: _ClassVar[int]
    IS_METERED_FIELD_NUMBER: _ClassVar[int]
    HAS_STARTED_FIELD_NUMBER: _ClassVar[int]
    limit: LimitId
    cost: int
    priority: int
    share: str
    weight: int
    masked: bool
    id: str
    task: _ids_pb2.TaskRunId
    thread: _ids_pb2.NodeRunId
    since: _timestamp_pb2.Timestamp
    is_granted: bool
    is_metered: bool
    has_started: bool
    def __init__(self, limit: _Optional[_Union[LimitId, _Mapping]] = ..., cost: _Optional[int] = ..., priority: _Optional[int] = ..., share: _Optional[str] = ..., weight: _Optional[int] = ..., masked: bool = ..., id: _Optional[str] = ..., task: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., thread: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., is_granted: bool = ..., is_metered: bool = ..., has_started: bool = ...) -> None: ...
