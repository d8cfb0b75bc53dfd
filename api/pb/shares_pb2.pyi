from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Share(_message.Message):
    __slots__ = ("slots", "now_ms", "response", "rows", "keys", "bookmark", "limit", "prefix", "start", "unpublished_ms", "absence", "heartbeat_tasks", "clock_ms")
    class Absence(_message.Message):
        __slots__ = ("code", "message")
        CODE_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        code: int
        message: str
        def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    UNPUBLISHED_MS_FIELD_NUMBER: _ClassVar[int]
    ABSENCE_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_TASKS_FIELD_NUMBER: _ClassVar[int]
    CLOCK_MS_FIELD_NUMBER: _ClassVar[int]
    slots: int
    now_ms: int
    response: bytes
    rows: _containers.RepeatedScalarFieldContainer[bytes]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    bookmark: bytes
    limit: int
    prefix: bytes
    start: bytes
    unpublished_ms: int
    absence: Share.Absence
    heartbeat_tasks: _containers.RepeatedScalarFieldContainer[str]
    clock_ms: int
    def __init__(self, slots: _Optional[int] = ..., now_ms: _Optional[int] = ..., response: _Optional[bytes] = ..., rows: _Optional[_Iterable[bytes]] = ..., keys: _Optional[_Iterable[bytes]] = ..., bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., prefix: _Optional[bytes] = ..., start: _Optional[bytes] = ..., unpublished_ms: _Optional[int] = ..., absence: _Optional[_Union[Share.Absence, _Mapping]] = ..., heartbeat_tasks: _Optional[_Iterable[str]] = ..., clock_ms: _Optional[int] = ...) -> None: ...

class TaskTime(_message.Message):
    __slots__ = ("waited_ms", "worked_ms")
    WAITED_MS_FIELD_NUMBER: _ClassVar[int]
    WORKED_MS_FIELD_NUMBER: _ClassVar[int]
    waited_ms: int
    worked_ms: int
    def __init__(self, waited_ms: _Optional[int] = ..., worked_ms: _Optional[int] = ...) -> None: ...
