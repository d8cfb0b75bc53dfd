from konik.api.pb import changes_pb2 as _changes_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Subscriptions(_message.Message):
    __slots__ = ("subscriptions",)
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    subscriptions: _containers.RepeatedCompositeFieldContainer[_changes_pb2.Subscription]
    def __init__(self, subscriptions: _Optional[_Iterable[_Union[_changes_pb2.Subscription, _Mapping]]] = ...) -> None: ...

class FeedQueue(_message.Message):
    __slots__ = ("last", "appended", "size_bytes", "acknowledged", "removed", "dropped", "dropped_ms")
    LAST_FIELD_NUMBER: _ClassVar[int]
    APPENDED_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_MS_FIELD_NUMBER: _ClassVar[int]
    last: int
    appended: int
    size_bytes: int
    acknowledged: int
    removed: int
    dropped: int
    dropped_ms: int
    def __init__(self, last: _Optional[int] = ..., appended: _Optional[int] = ..., size_bytes: _Optional[int] = ..., acknowledged: _Optional[int] = ..., removed: _Optional[int] = ..., dropped: _Optional[int] = ..., dropped_ms: _Optional[int] = ...) -> None: ...

class FeedRow(_message.Message):
    __slots__ = ("origin", "slots", "time_ms", "appended", "kinds", "objects", "workflows")
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    APPENDED_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    OBJECTS_FIELD_NUMBER: _ClassVar[int]
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    origin: int
    slots: int
    time_ms: int
    appended: int
    kinds: _containers.RepeatedScalarFieldContainer[_changes_pb2.ChangeKind]
    objects: _containers.RepeatedScalarFieldContainer[bytes]
    workflows: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, origin: _Optional[int] = ..., slots: _Optional[int] = ..., time_ms: _Optional[int] = ..., appended: _Optional[int] = ..., kinds: _Optional[_Iterable[_Union[_changes_pb2.ChangeKind, str]]] = ..., objects: _Optional[_Iterable[bytes]] = ..., workflows: _Optional[_Iterable[str]] = ...) -> None: ...

class FeedTrim(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    def __init__(self, id: _Optional[str] = ...) -> None: ...
