from konik.api.pb import ids_pb2 as _ids_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Retention(_message.Message):
    __slots__ = ("seconds", "source")
    class Source(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        BUILT_IN: _ClassVar[Retention.Source]
        TENANT: _ClassVar[Retention.Source]
        CODE: _ClassVar[Retention.Source]
        OVERRIDE: _ClassVar[Retention.Source]
    BUILT_IN: Retention.Source
    TENANT: Retention.Source
    CODE: Retention.Source
    OVERRIDE: Retention.Source
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    seconds: int
    source: Retention.Source
    def __init__(self, seconds: _Optional[int] = ..., source: _Optional[_Union[Retention.Source, str]] = ...) -> None: ...

class RetentionRules(_message.Message):
    __slots__ = ("by_name",)
    class ByNameEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Retention
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Retention, _Mapping]] = ...) -> None: ...
    BY_NAME_FIELD_NUMBER: _ClassVar[int]
    by_name: _containers.MessageMap[str, Retention]
    def __init__(self, by_name: _Optional[_Mapping[str, Retention]] = ...) -> None: ...

class PutRetentionRequest(_message.Message):
    __slots__ = ("wf_spec_name", "retention")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    retention: Retention
    def __init__(self, wf_spec_name: _Optional[str] = ..., retention: _Optional[_Union[Retention, _Mapping]] = ...) -> None: ...

class GetRetentionRequest(_message.Message):
    __slots__ = ("wf_spec_name",)
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    def __init__(self, wf_spec_name: _Optional[str] = ...) -> None: ...

class BulkRetention(_message.Message):
    __slots__ = ("wf_spec_name", "retention")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    retention: Retention
    def __init__(self, wf_spec_name: _Optional[str] = ..., retention: _Optional[_Union[Retention, _Mapping]] = ...) -> None: ...

class ListRetentionChangesRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "operation")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    operation: BulkRetention
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., operation: _Optional[_Union[BulkRetention, _Mapping]] = ...) -> None: ...

class RetentionChange(_message.Message):
    __slots__ = ("wf_run_id", "has_expired")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    HAS_EXPIRED_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    has_expired: bool
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., has_expired: _Optional[bool] = ...) -> None: ...

class RetentionChangeList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[RetentionChange]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[RetentionChange, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...
