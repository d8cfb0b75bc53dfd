import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ReadStreamRequest(_message.Message):
    __slots__ = ("wf_run_id", "name", "after")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    name: str
    after: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., name: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class StreamPieces(_message.Message):
    __slots__ = ("items", "is_last")
    class Item(_message.Message):
        __slots__ = ("name", "task_guid", "json", "is_reset", "missed", "has_failed", "cursor", "tags")
        NAME_FIELD_NUMBER: _ClassVar[int]
        TASK_GUID_FIELD_NUMBER: _ClassVar[int]
        JSON_FIELD_NUMBER: _ClassVar[int]
        IS_RESET_FIELD_NUMBER: _ClassVar[int]
        MISSED_FIELD_NUMBER: _ClassVar[int]
        HAS_FAILED_FIELD_NUMBER: _ClassVar[int]
        CURSOR_FIELD_NUMBER: _ClassVar[int]
        TAGS_FIELD_NUMBER: _ClassVar[int]
        name: str
        task_guid: str
        json: str
        is_reset: bool
        missed: int
        has_failed: bool
        cursor: str
        tags: str
        def __init__(self, name: _Optional[str] = ..., task_guid: _Optional[str] = ..., json: _Optional[str] = ..., is_reset: _Optional[bool] = ..., missed: _Optional[int] = ..., has_failed: _Optional[bool] = ..., cursor: _Optional[str] = ..., tags: _Optional[str] = ...) -> None: ...
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    IS_LAST_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[StreamPieces.Item]
    is_last: bool
    def __init__(self, items: _Optional[_Iterable[_Union[StreamPieces.Item, _Mapping]]] = ..., is_last: _Optional[bool] = ...) -> None: ...

class GetStreamAddressRequest(_message.Message):
    __slots__ = ("wf_run_id", "name", "expires_at")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    name: str
    expires_at: _timestamp_pb2.Timestamp
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., name: _Optional[str] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class StreamAddress(_message.Message):
    __slots__ = ("path",)
    PATH_FIELD_NUMBER: _ClassVar[int]
    path: str
    def __init__(self, path: _Optional[str] = ...) -> None: ...

class StreamGrant(_message.Message):
    __slots__ = ("tenant", "principal", "request")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    principal: str
    request: GetStreamAddressRequest
    def __init__(self, tenant: _Optional[str] = ..., principal: _Optional[str] = ..., request: _Optional[_Union[GetStreamAddressRequest, _Mapping]] = ...) -> None: ...

class StreamCursor(_message.Message):
    __slots__ = ("buffers", "outputs", "retries", "has_forgotten")
    class Output(_message.Message):
        __slots__ = ("id", "attempt_number", "offset", "is_complete", "name", "has_failed")
        ID_FIELD_NUMBER: _ClassVar[int]
        ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
        OFFSET_FIELD_NUMBER: _ClassVar[int]
        IS_COMPLETE_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        HAS_FAILED_FIELD_NUMBER: _ClassVar[int]
        id: int
        attempt_number: int
        offset: int
        is_complete: bool
        name: str
        has_failed: bool
        def __init__(self, id: _Optional[int] = ..., attempt_number: _Optional[int] = ..., offset: _Optional[int] = ..., is_complete: _Optional[bool] = ..., name: _Optional[str] = ..., has_failed: _Optional[bool] = ...) -> None: ...
    class BuffersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: int
        def __init__(self, key: _Optional[int] = ..., value: _Optional[int] = ...) -> None: ...
    BUFFERS_FIELD_NUMBER: _ClassVar[int]
    OUTPUTS_FIELD_NUMBER: _ClassVar[int]
    RETRIES_FIELD_NUMBER: _ClassVar[int]
    HAS_FORGOTTEN_FIELD_NUMBER: _ClassVar[int]
    buffers: _containers.ScalarMap[int, int]
    outputs: _containers.RepeatedCompositeFieldContainer[StreamCursor.Output]
    retries: _containers.RepeatedCompositeFieldContainer[StreamCursor.Output]
    has_forgotten: bool
    def __init__(self, buffers: _Optional[_Mapping[int, int]] = ..., outputs: _Optional[_Iterable[_Union[StreamCursor.Output, _Mapping]]] = ..., retries: _Optional[_Iterable[_Union[StreamCursor.Output, _Mapping]]] = ..., has_forgotten: _Optional[bool] = ...) -> None: ...
