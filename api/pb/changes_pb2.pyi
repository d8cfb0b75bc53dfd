import datetime

from google.protobuf import empty_pb2 as _empty_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import founding_pb2 as _founding_pb2
from konik.api.pb import output_topic_pb2 as _output_topic_pb2
from konik.api.pb import run_actions_pb2 as _run_actions_pb2
from konik.api.pb import wf_run_pb2 as _wf_run_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ChangeKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CHANGE_GAP: _ClassVar[ChangeKind]
    CHANGE_TASK_RUN: _ClassVar[ChangeKind]
    CHANGE_WORKFLOW_EVENT: _ClassVar[ChangeKind]
    CHANGE_WF_RUN: _ClassVar[ChangeKind]
    CHANGE_USER_TASK_RUN: _ClassVar[ChangeKind]
    CHANGE_VARIABLE: _ClassVar[ChangeKind]
    CHANGE_EXTERNAL_EVENT: _ClassVar[ChangeKind]
    CHANGE_CORRELATED_EVENT: _ClassVar[ChangeKind]
    CHANGE_TASK_CHECKPOINT: _ClassVar[ChangeKind]
    CHANGE_DEFINITION: _ClassVar[ChangeKind]
    CHANGE_DELETED: _ClassVar[ChangeKind]
    CHANGE_ACTION: _ClassVar[ChangeKind]
CHANGE_GAP: ChangeKind
CHANGE_TASK_RUN: ChangeKind
CHANGE_WORKFLOW_EVENT: ChangeKind
CHANGE_WF_RUN: ChangeKind
CHANGE_USER_TASK_RUN: ChangeKind
CHANGE_VARIABLE: ChangeKind
CHANGE_EXTERNAL_EVENT: ChangeKind
CHANGE_CORRELATED_EVENT: ChangeKind
CHANGE_TASK_CHECKPOINT: ChangeKind
CHANGE_DEFINITION: ChangeKind
CHANGE_DELETED: ChangeKind
CHANGE_ACTION: ChangeKind

class Subscription(_message.Message):
    __slots__ = ("name", "id", "kinds", "max_bytes", "created_at", "workflows", "statuses")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    name: str
    id: str
    kinds: _containers.RepeatedScalarFieldContainer[ChangeKind]
    max_bytes: int
    created_at: _timestamp_pb2.Timestamp
    workflows: _containers.RepeatedScalarFieldContainer[str]
    statuses: _containers.RepeatedScalarFieldContainer[_enums_pb2.LHStatus]
    def __init__(self, name: _Optional[str] = ..., id: _Optional[str] = ..., kinds: _Optional[_Iterable[_Union[ChangeKind, str]]] = ..., max_bytes: _Optional[int] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., workflows: _Optional[_Iterable[str]] = ..., statuses: _Optional[_Iterable[_Union[_enums_pb2.LHStatus, str]]] = ...) -> None: ...

class PutSubscriptionRequest(_message.Message):
    __slots__ = ("name", "kinds", "max_bytes", "unless_known", "workflows", "statuses")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    UNLESS_KNOWN_FIELD_NUMBER: _ClassVar[int]
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    name: str
    kinds: _containers.RepeatedScalarFieldContainer[ChangeKind]
    max_bytes: int
    unless_known: bool
    workflows: _containers.RepeatedScalarFieldContainer[str]
    statuses: _containers.RepeatedScalarFieldContainer[_enums_pb2.LHStatus]
    def __init__(self, name: _Optional[str] = ..., kinds: _Optional[_Iterable[_Union[ChangeKind, str]]] = ..., max_bytes: _Optional[int] = ..., unless_known: _Optional[bool] = ..., workflows: _Optional[_Iterable[str]] = ..., statuses: _Optional[_Iterable[_Union[_enums_pb2.LHStatus, str]]] = ...) -> None: ...

class DeleteSubscriptionRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class SubscriptionSummary(_message.Message):
    __slots__ = ("subscription", "waiting", "waiting_since", "size_bytes", "has_gap")
    SUBSCRIPTION_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    HAS_GAP_FIELD_NUMBER: _ClassVar[int]
    subscription: Subscription
    waiting: int
    waiting_since: _timestamp_pb2.Timestamp
    size_bytes: int
    has_gap: bool
    def __init__(self, subscription: _Optional[_Union[Subscription, _Mapping]] = ..., waiting: _Optional[int] = ..., waiting_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., size_bytes: _Optional[int] = ..., has_gap: _Optional[bool] = ...) -> None: ...

class SubscriptionList(_message.Message):
    __slots__ = ("results", "founding", "restores")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    FOUNDING_FIELD_NUMBER: _ClassVar[int]
    RESTORES_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SubscriptionSummary]
    founding: _founding_pb2.Founding
    restores: int
    def __init__(self, results: _Optional[_Iterable[_Union[SubscriptionSummary, _Mapping]]] = ..., founding: _Optional[_Union[_founding_pb2.Founding, _Mapping]] = ..., restores: _Optional[int] = ...) -> None: ...

class FeedCursor(_message.Message):
    __slots__ = ("first_slot", "end_slot", "position")
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    END_SLOT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    first_slot: int
    end_slot: int
    position: int
    def __init__(self, first_slot: _Optional[int] = ..., end_slot: _Optional[int] = ..., position: _Optional[int] = ...) -> None: ...

class AwaitChangesRequest(_message.Message):
    __slots__ = ("name", "id", "after", "no_wait")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    NO_WAIT_FIELD_NUMBER: _ClassVar[int]
    name: str
    id: str
    after: FeedCursor
    no_wait: bool
    def __init__(self, name: _Optional[str] = ..., id: _Optional[str] = ..., after: _Optional[_Union[FeedCursor, _Mapping]] = ..., no_wait: _Optional[bool] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ("id", "position", "kind", "time_ms", "record", "definition", "deleted", "action", "workflow")
    ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    id: str
    position: int
    kind: ChangeKind
    time_ms: int
    record: _output_topic_pb2.OutputTopicRecord
    definition: _output_topic_pb2.MetadataOutputTopicRecord
    deleted: _wf_run_pb2.WfRun
    action: _run_actions_pb2.RunAction
    workflow: str
    def __init__(self, id: _Optional[str] = ..., position: _Optional[int] = ..., kind: _Optional[_Union[ChangeKind, str]] = ..., time_ms: _Optional[int] = ..., record: _Optional[_Union[_output_topic_pb2.OutputTopicRecord, _Mapping]] = ..., definition: _Optional[_Union[_output_topic_pb2.MetadataOutputTopicRecord, _Mapping]] = ..., deleted: _Optional[_Union[_wf_run_pb2.WfRun, _Mapping]] = ..., action: _Optional[_Union[_run_actions_pb2.RunAction, _Mapping]] = ..., workflow: _Optional[str] = ...) -> None: ...

class ChangeBatch(_message.Message):
    __slots__ = ("id", "changes", "cursor", "acknowledged", "has_more")
    ID_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    id: str
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    cursor: FeedCursor
    acknowledged: int
    has_more: bool
    def __init__(self, id: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ..., cursor: _Optional[_Union[FeedCursor, _Mapping]] = ..., acknowledged: _Optional[int] = ..., has_more: _Optional[bool] = ...) -> None: ...

class AcknowledgeChangesRequest(_message.Message):
    __slots__ = ("name", "id", "cursor")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    name: str
    id: str
    cursor: FeedCursor
    def __init__(self, name: _Optional[str] = ..., id: _Optional[str] = ..., cursor: _Optional[_Union[FeedCursor, _Mapping]] = ...) -> None: ...
