from konik.api.pb import routing_pb2 as _routing_pb2
from konik.api.pb import splits_pb2 as _splits_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BeginSplit(_message.Message):
    __slots__ = ("parent", "voters")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    parent: int
    voters: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, parent: _Optional[int] = ..., voters: _Optional[_Iterable[str]] = ...) -> None: ...

class SplitPlan(_message.Message):
    __slots__ = ("id", "parent", "child", "first_slot", "end_slot", "table")
    ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    END_SLOT_FIELD_NUMBER: _ClassVar[int]
    TABLE_FIELD_NUMBER: _ClassVar[int]
    id: int
    parent: int
    child: int
    first_slot: int
    end_slot: int
    table: _routing_pb2.RoutingTable
    def __init__(self, id: _Optional[int] = ..., parent: _Optional[int] = ..., child: _Optional[int] = ..., first_slot: _Optional[int] = ..., end_slot: _Optional[int] = ..., table: _Optional[_Union[_routing_pb2.RoutingTable, _Mapping]] = ...) -> None: ...

class SplitRecord(_message.Message):
    __slots__ = ("plan", "progress")
    PLAN_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    plan: SplitPlan
    progress: _splits_pb2.Split
    def __init__(self, plan: _Optional[_Union[SplitPlan, _Mapping]] = ..., progress: _Optional[_Union[_splits_pb2.Split, _Mapping]] = ...) -> None: ...

class AdvanceSplit(_message.Message):
    __slots__ = ("plan", "child_serves")
    PLAN_FIELD_NUMBER: _ClassVar[int]
    CHILD_SERVES_FIELD_NUMBER: _ClassVar[int]
    plan: SplitPlan
    child_serves: bool
    def __init__(self, plan: _Optional[_Union[SplitPlan, _Mapping]] = ..., child_serves: _Optional[bool] = ...) -> None: ...

class ReportCopy(_message.Message):
    __slots__ = ("split", "node", "directory", "error", "term")
    SPLIT_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    split: int
    node: str
    directory: bytes
    error: str
    term: int
    def __init__(self, split: _Optional[int] = ..., node: _Optional[str] = ..., directory: _Optional[bytes] = ..., error: _Optional[str] = ..., term: _Optional[int] = ...) -> None: ...

class Founder(_message.Message):
    __slots__ = ("node", "heard_ms", "directory", "error", "term")
    NODE_FIELD_NUMBER: _ClassVar[int]
    HEARD_MS_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    node: str
    heard_ms: int
    directory: bytes
    error: str
    term: int
    def __init__(self, node: _Optional[str] = ..., heard_ms: _Optional[int] = ..., directory: _Optional[bytes] = ..., error: _Optional[str] = ..., term: _Optional[int] = ...) -> None: ...

class Fork(_message.Message):
    __slots__ = ("founders",)
    FOUNDERS_FIELD_NUMBER: _ClassVar[int]
    founders: _containers.RepeatedCompositeFieldContainer[Founder]
    def __init__(self, founders: _Optional[_Iterable[_Union[Founder, _Mapping]]] = ...) -> None: ...

class SplitState(_message.Message):
    __slots__ = ("plan", "phase", "founders", "cursor", "due_ms", "keys_read", "reason", "is_child", "first_window_ms")
    PLAN_FIELD_NUMBER: _ClassVar[int]
    PHASE_FIELD_NUMBER: _ClassVar[int]
    FOUNDERS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    KEYS_READ_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    IS_CHILD_FIELD_NUMBER: _ClassVar[int]
    FIRST_WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    plan: SplitPlan
    phase: _splits_pb2.Split.Phase
    founders: _containers.RepeatedCompositeFieldContainer[Founder]
    cursor: bytes
    due_ms: int
    keys_read: int
    reason: str
    is_child: bool
    first_window_ms: int
    def __init__(self, plan: _Optional[_Union[SplitPlan, _Mapping]] = ..., phase: _Optional[_Union[_splits_pb2.Split.Phase, str]] = ..., founders: _Optional[_Iterable[_Union[Founder, _Mapping]]] = ..., cursor: _Optional[bytes] = ..., due_ms: _Optional[int] = ..., keys_read: _Optional[int] = ..., reason: _Optional[str] = ..., is_child: _Optional[bool] = ..., first_window_ms: _Optional[int] = ...) -> None: ...
