import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExternalEvent(_message.Message):
    __slots__ = ("id", "created_at", "content", "thread_run_number", "node_run_position", "claimed", "handler_thread_number", "dropped_reason", "outlives_run", "caller", "sending_run")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    NODE_RUN_POSITION_FIELD_NUMBER: _ClassVar[int]
    CLAIMED_FIELD_NUMBER: _ClassVar[int]
    HANDLER_THREAD_NUMBER_FIELD_NUMBER: _ClassVar[int]
    DROPPED_REASON_FIELD_NUMBER: _ClassVar[int]
    OUTLIVES_RUN_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    SENDING_RUN_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ExternalEventId
    created_at: _timestamp_pb2.Timestamp
    content: _values_pb2.VariableValue
    thread_run_number: int
    node_run_position: int
    claimed: bool
    handler_thread_number: int
    dropped_reason: str
    outlives_run: bool
    caller: str
    sending_run: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., thread_run_number: _Optional[int] = ..., node_run_position: _Optional[int] = ..., claimed: _Optional[bool] = ..., handler_thread_number: _Optional[int] = ..., dropped_reason: _Optional[str] = ..., outlives_run: _Optional[bool] = ..., caller: _Optional[str] = ..., sending_run: _Optional[str] = ...) -> None: ...

class ExternalEventDef(_message.Message):
    __slots__ = ("id", "created_at", "retention_policy", "type_information", "correlated_event_config", "hides_content", "has_class_code", "strict_readers", "declared")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    RETENTION_POLICY_FIELD_NUMBER: _ClassVar[int]
    TYPE_INFORMATION_FIELD_NUMBER: _ClassVar[int]
    CORRELATED_EVENT_CONFIG_FIELD_NUMBER: _ClassVar[int]
    HIDES_CONTENT_FIELD_NUMBER: _ClassVar[int]
    HAS_CLASS_CODE_FIELD_NUMBER: _ClassVar[int]
    STRICT_READERS_FIELD_NUMBER: _ClassVar[int]
    DECLARED_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ExternalEventDefId
    created_at: _timestamp_pb2.Timestamp
    retention_policy: ExternalEventRetentionPolicy
    type_information: _values_pb2.ReturnType
    correlated_event_config: CorrelatedEventConfig
    hides_content: bool
    has_class_code: bool
    strict_readers: _containers.RepeatedScalarFieldContainer[str]
    declared: DeclaredEvent
    def __init__(self, id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., retention_policy: _Optional[_Union[ExternalEventRetentionPolicy, _Mapping]] = ..., type_information: _Optional[_Union[_values_pb2.ReturnType, _Mapping]] = ..., correlated_event_config: _Optional[_Union[CorrelatedEventConfig, _Mapping]] = ..., hides_content: _Optional[bool] = ..., has_class_code: _Optional[bool] = ..., strict_readers: _Optional[_Iterable[str]] = ..., declared: _Optional[_Union[DeclaredEvent, _Mapping]] = ...) -> None: ...

class DeclaredEvent(_message.Message):
    __slots__ = ("has_handler", "waiting_workflows")
    HAS_HANDLER_FIELD_NUMBER: _ClassVar[int]
    WAITING_WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    has_handler: bool
    waiting_workflows: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, has_handler: _Optional[bool] = ..., waiting_workflows: _Optional[_Iterable[str]] = ...) -> None: ...

class CorrelatedEventConfig(_message.Message):
    __slots__ = ("ttl_seconds", "delete_after_first_correlation", "queue_limit")
    TTL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    DELETE_AFTER_FIRST_CORRELATION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    ttl_seconds: int
    delete_after_first_correlation: bool
    queue_limit: int
    def __init__(self, ttl_seconds: _Optional[int] = ..., delete_after_first_correlation: _Optional[bool] = ..., queue_limit: _Optional[int] = ...) -> None: ...

class CorrelatedEvent(_message.Message):
    __slots__ = ("id", "created_at", "content", "external_events", "events_ahead", "arrival", "guid", "repeated", "content_differs", "may_be_doubled", "caller", "sending_run", "delivery", "late")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_EVENTS_FIELD_NUMBER: _ClassVar[int]
    EVENTS_AHEAD_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    GUID_FIELD_NUMBER: _ClassVar[int]
    REPEATED_FIELD_NUMBER: _ClassVar[int]
    CONTENT_DIFFERS_FIELD_NUMBER: _ClassVar[int]
    MAY_BE_DOUBLED_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    SENDING_RUN_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_FIELD_NUMBER: _ClassVar[int]
    LATE_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    created_at: _timestamp_pb2.Timestamp
    content: _values_pb2.VariableValue
    external_events: _containers.RepeatedCompositeFieldContainer[_ids_pb2.ExternalEventId]
    events_ahead: int
    arrival: bytes
    guid: str
    repeated: bool
    content_differs: bool
    may_be_doubled: bool
    caller: str
    sending_run: str
    delivery: _ids_pb2.WfRunId
    late: Lateness
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., external_events: _Optional[_Iterable[_Union[_ids_pb2.ExternalEventId, _Mapping]]] = ..., events_ahead: _Optional[int] = ..., arrival: _Optional[bytes] = ..., guid: _Optional[str] = ..., repeated: _Optional[bool] = ..., content_differs: _Optional[bool] = ..., may_be_doubled: _Optional[bool] = ..., caller: _Optional[str] = ..., sending_run: _Optional[str] = ..., delivery: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., late: _Optional[_Union[Lateness, _Mapping]] = ...) -> None: ...

class Lateness(_message.Message):
    __slots__ = ("after_run", "is_key_masked", "is_reported")
    AFTER_RUN_FIELD_NUMBER: _ClassVar[int]
    IS_KEY_MASKED_FIELD_NUMBER: _ClassVar[int]
    IS_REPORTED_FIELD_NUMBER: _ClassVar[int]
    after_run: str
    is_key_masked: bool
    is_reported: bool
    def __init__(self, after_run: _Optional[str] = ..., is_key_masked: _Optional[bool] = ..., is_reported: _Optional[bool] = ...) -> None: ...

class ExternalEventRetentionPolicy(_message.Message):
    __slots__ = ("seconds_after_put",)
    SECONDS_AFTER_PUT_FIELD_NUMBER: _ClassVar[int]
    seconds_after_put: int
    def __init__(self, seconds_after_put: _Optional[int] = ...) -> None: ...
