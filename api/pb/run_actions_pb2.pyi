import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RunAction(_message.Message):
    __slots__ = ("wf_run_id", "time", "kind", "caller", "user", "reason", "detail", "via", "via_id", "form", "changes", "event")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STARTED: _ClassVar[RunAction.Kind]
        ANSWERED: _ClassVar[RunAction.Kind]
        ASSIGNED: _ClassVar[RunAction.Kind]
        CANCELLED: _ClassVar[RunAction.Kind]
        PAUSED: _ClassVar[RunAction.Kind]
        RESUMED: _ClassVar[RunAction.Kind]
        ABORTED: _ClassVar[RunAction.Kind]
        TERMINATED: _ClassVar[RunAction.Kind]
        RESCUED: _ClassVar[RunAction.Kind]
        SKIPPED: _ClassVar[RunAction.Kind]
        FAILED: _ClassVar[RunAction.Kind]
        DISMISSED: _ClassVar[RunAction.Kind]
        REWOUND: _ClassVar[RunAction.Kind]
        SET: _ClassVar[RunAction.Kind]
        MIGRATED: _ClassVar[RunAction.Kind]
        MOVED: _ClassVar[RunAction.Kind]
        DELETED: _ClassVar[RunAction.Kind]
        ERASED: _ClassVar[RunAction.Kind]
        STAGE: _ClassVar[RunAction.Kind]
        NOTIFICATION_FAILED: _ClassVar[RunAction.Kind]
        SENT: _ClassVar[RunAction.Kind]
        INTERRUPTED: _ClassVar[RunAction.Kind]
        REQUESTED: _ClassVar[RunAction.Kind]
        ESCALATED: _ClassVar[RunAction.Kind]
        TIMED_OUT: _ClassVar[RunAction.Kind]
    STARTED: RunAction.Kind
    ANSWERED: RunAction.Kind
    ASSIGNED: RunAction.Kind
    CANCELLED: RunAction.Kind
    PAUSED: RunAction.Kind
    RESUMED: RunAction.Kind
    ABORTED: RunAction.Kind
    TERMINATED: RunAction.Kind
    RESCUED: RunAction.Kind
    SKIPPED: RunAction.Kind
    FAILED: RunAction.Kind
    DISMISSED: RunAction.Kind
    REWOUND: RunAction.Kind
    SET: RunAction.Kind
    MIGRATED: RunAction.Kind
    MOVED: RunAction.Kind
    DELETED: RunAction.Kind
    ERASED: RunAction.Kind
    STAGE: RunAction.Kind
    NOTIFICATION_FAILED: RunAction.Kind
    SENT: RunAction.Kind
    INTERRUPTED: RunAction.Kind
    REQUESTED: RunAction.Kind
    ESCALATED: RunAction.Kind
    TIMED_OUT: RunAction.Kind
    class Via(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        DIRECT: _ClassVar[RunAction.Via]
        BULK_JOB: _ClassVar[RunAction.Via]
        SCHEDULE: _ClassVar[RunAction.Via]
        PARENT: _ClassVar[RunAction.Via]
        CHILD: _ClassVar[RunAction.Via]
        SWITCH_RULE: _ClassVar[RunAction.Via]
        MIGRATION_PLAN: _ClassVar[RunAction.Via]
        RUN: _ClassVar[RunAction.Via]
    DIRECT: RunAction.Via
    BULK_JOB: RunAction.Via
    SCHEDULE: RunAction.Via
    PARENT: RunAction.Via
    CHILD: RunAction.Via
    SWITCH_RULE: RunAction.Via
    MIGRATION_PLAN: RunAction.Via
    RUN: RunAction.Via
    class Change(_message.Message):
        __slots__ = ("name", "old_value", "new_value")
        NAME_FIELD_NUMBER: _ClassVar[int]
        OLD_VALUE_FIELD_NUMBER: _ClassVar[int]
        NEW_VALUE_FIELD_NUMBER: _ClassVar[int]
        name: str
        old_value: _values_pb2.VariableValue
        new_value: _values_pb2.VariableValue
        def __init__(self, name: _Optional[str] = ..., old_value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., new_value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    VIA_FIELD_NUMBER: _ClassVar[int]
    VIA_ID_FIELD_NUMBER: _ClassVar[int]
    FORM_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    time: _timestamp_pb2.Timestamp
    kind: RunAction.Kind
    caller: str
    user: str
    reason: str
    detail: str
    via: RunAction.Via
    via_id: str
    form: _ids_pb2.UserTaskRunId
    changes: _containers.RepeatedCompositeFieldContainer[RunAction.Change]
    event: _ids_pb2.ExternalEventId
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., kind: _Optional[_Union[RunAction.Kind, str]] = ..., caller: _Optional[str] = ..., user: _Optional[str] = ..., reason: _Optional[str] = ..., detail: _Optional[str] = ..., via: _Optional[_Union[RunAction.Via, str]] = ..., via_id: _Optional[str] = ..., form: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., changes: _Optional[_Iterable[_Union[RunAction.Change, _Mapping]]] = ..., event: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ...) -> None: ...

class ListRunActionsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "wf_run_id", "with_details", "with_events")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    WITH_DETAILS_FIELD_NUMBER: _ClassVar[int]
    WITH_EVENTS_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    wf_run_id: _ids_pb2.WfRunId
    with_details: bool
    with_events: bool
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., with_details: _Optional[bool] = ..., with_events: _Optional[bool] = ...) -> None: ...

class RunActionList(_message.Message):
    __slots__ = ("results", "bookmark", "has_dropped_steps", "has_hidden_forms", "is_childless")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    HAS_DROPPED_STEPS_FIELD_NUMBER: _ClassVar[int]
    HAS_HIDDEN_FORMS_FIELD_NUMBER: _ClassVar[int]
    IS_CHILDLESS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[RunAction]
    bookmark: bytes
    has_dropped_steps: bool
    has_hidden_forms: bool
    is_childless: bool
    def __init__(self, results: _Optional[_Iterable[_Union[RunAction, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., has_dropped_steps: _Optional[bool] = ..., has_hidden_forms: _Optional[bool] = ..., is_childless: _Optional[bool] = ...) -> None: ...
