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

class LimitId(_message.Message):
    __slots__ = ("name", "key")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class Permit(_message.Message):
    __slots__ = ("limit", "cost", "priority", "share", "weight", "masked", "id", "task", "thread", "since", "is_granted", "is_metered", "has_started", "block", "is_borrowed", "joint", "lane", "is_placeholder", "is_strict", "started_ms", "prepaid_by", "lent_by", "has_waited", "is_regained")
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
    BLOCK_FIELD_NUMBER: _ClassVar[int]
    IS_BORROWED_FIELD_NUMBER: _ClassVar[int]
    JOINT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    IS_PLACEHOLDER_FIELD_NUMBER: _ClassVar[int]
    IS_STRICT_FIELD_NUMBER: _ClassVar[int]
    STARTED_MS_FIELD_NUMBER: _ClassVar[int]
    PREPAID_BY_FIELD_NUMBER: _ClassVar[int]
    LENT_BY_FIELD_NUMBER: _ClassVar[int]
    HAS_WAITED_FIELD_NUMBER: _ClassVar[int]
    IS_REGAINED_FIELD_NUMBER: _ClassVar[int]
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
    block: int
    is_borrowed: bool
    joint: JointRequest
    lane: bytes
    is_placeholder: bool
    is_strict: bool
    started_ms: int
    prepaid_by: str
    lent_by: str
    has_waited: bool
    is_regained: bool
    def __init__(self, limit: _Optional[_Union[LimitId, _Mapping]] = ..., cost: _Optional[int] = ..., priority: _Optional[int] = ..., share: _Optional[str] = ..., weight: _Optional[int] = ..., masked: _Optional[bool] = ..., id: _Optional[str] = ..., task: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., thread: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., is_granted: _Optional[bool] = ..., is_metered: _Optional[bool] = ..., has_started: _Optional[bool] = ..., block: _Optional[int] = ..., is_borrowed: _Optional[bool] = ..., joint: _Optional[_Union[JointRequest, _Mapping]] = ..., lane: _Optional[bytes] = ..., is_placeholder: _Optional[bool] = ..., is_strict: _Optional[bool] = ..., started_ms: _Optional[int] = ..., prepaid_by: _Optional[str] = ..., lent_by: _Optional[str] = ..., has_waited: _Optional[bool] = ..., is_regained: _Optional[bool] = ...) -> None: ...

class JointRequest(_message.Message):
    __slots__ = ("ticket", "terms", "priority", "lost_turns", "wait")
    class Wait(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        NOT_WAITING: _ClassVar[JointRequest.Wait]
        NEXT: _ClassVar[JointRequest.Wait]
        QUEUED: _ClassVar[JointRequest.Wait]
        ASIDE: _ClassVar[JointRequest.Wait]
    NOT_WAITING: JointRequest.Wait
    NEXT: JointRequest.Wait
    QUEUED: JointRequest.Wait
    ASIDE: JointRequest.Wait
    TICKET_FIELD_NUMBER: _ClassVar[int]
    TERMS_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LOST_TURNS_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    ticket: bytes
    terms: _containers.RepeatedScalarFieldContainer[bytes]
    priority: int
    lost_turns: int
    wait: JointRequest.Wait
    def __init__(self, ticket: _Optional[bytes] = ..., terms: _Optional[_Iterable[bytes]] = ..., priority: _Optional[int] = ..., lost_turns: _Optional[int] = ..., wait: _Optional[_Union[JointRequest.Wait, str]] = ...) -> None: ...

class TaskBlocks(_message.Message):
    __slots__ = ("last", "unseen", "waiting", "held", "borrowing", "spent", "recent")
    LAST_FIELD_NUMBER: _ClassVar[int]
    UNSEEN_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    BORROWING_FIELD_NUMBER: _ClassVar[int]
    SPENT_FIELD_NUMBER: _ClassVar[int]
    RECENT_FIELD_NUMBER: _ClassVar[int]
    last: int
    unseen: _containers.RepeatedScalarFieldContainer[int]
    waiting: _containers.RepeatedScalarFieldContainer[int]
    held: _containers.RepeatedScalarFieldContainer[int]
    borrowing: _containers.RepeatedScalarFieldContainer[int]
    spent: _containers.RepeatedScalarFieldContainer[int]
    recent: _containers.RepeatedCompositeFieldContainer[Permit]
    def __init__(self, last: _Optional[int] = ..., unseen: _Optional[_Iterable[int]] = ..., waiting: _Optional[_Iterable[int]] = ..., held: _Optional[_Iterable[int]] = ..., borrowing: _Optional[_Iterable[int]] = ..., spent: _Optional[_Iterable[int]] = ..., recent: _Optional[_Iterable[_Union[Permit, _Mapping]]] = ...) -> None: ...
