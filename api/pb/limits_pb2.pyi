import datetime

from google.protobuf import empty_pb2 as _empty_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import permits_pb2 as _permits_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LimitRate(_message.Message):
    __slots__ = ("count", "period_ms", "burst", "strict")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    count: int
    period_ms: int
    burst: int
    strict: bool
    def __init__(self, count: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ..., strict: _Optional[bool] = ...) -> None: ...

class LimitSettings(_message.Message):
    __slots__ = ("concurrent", "rate", "is_no_lock")
    CONCURRENT_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    IS_NO_LOCK_FIELD_NUMBER: _ClassVar[int]
    concurrent: int
    rate: LimitRate
    is_no_lock: bool
    def __init__(self, concurrent: _Optional[int] = ..., rate: _Optional[_Union[LimitRate, _Mapping]] = ..., is_no_lock: _Optional[bool] = ...) -> None: ...

class LimitDef(_message.Message):
    __slots__ = ("name", "declared", "override", "except_overridden", "closed_until")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DECLARED_FIELD_NUMBER: _ClassVar[int]
    OVERRIDE_FIELD_NUMBER: _ClassVar[int]
    EXCEPT_OVERRIDDEN_FIELD_NUMBER: _ClassVar[int]
    CLOSED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    name: str
    declared: LimitSettings
    override: LimitSettings
    except_overridden: bool
    closed_until: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., declared: _Optional[_Union[LimitSettings, _Mapping]] = ..., override: _Optional[_Union[LimitSettings, _Mapping]] = ..., except_overridden: _Optional[bool] = ..., closed_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class Claim(_message.Message):
    __slots__ = ("permits", "placeholders", "within")
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    PLACEHOLDERS_FIELD_NUMBER: _ClassVar[int]
    WITHIN_FIELD_NUMBER: _ClassVar[int]
    permits: _containers.RepeatedCompositeFieldContainer[_permits_pb2.Permit]
    placeholders: _containers.RepeatedCompositeFieldContainer[_permits_pb2.Permit]
    within: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, permits: _Optional[_Iterable[_Union[_permits_pb2.Permit, _Mapping]]] = ..., placeholders: _Optional[_Iterable[_Union[_permits_pb2.Permit, _Mapping]]] = ..., within: _Optional[_Iterable[int]] = ...) -> None: ...

class LimitKey(_message.Message):
    __slots__ = ("id", "holders", "waiters", "override", "closed_until", "spent", "spent_at_ms", "reserved", "due_ms", "masked", "in_lanes", "keeper", "window", "abandoned_by", "abandoned_until_ms", "borrowers")
    ID_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    WAITERS_FIELD_NUMBER: _ClassVar[int]
    OVERRIDE_FIELD_NUMBER: _ClassVar[int]
    CLOSED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    SPENT_FIELD_NUMBER: _ClassVar[int]
    SPENT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    RESERVED_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    IN_LANES_FIELD_NUMBER: _ClassVar[int]
    KEEPER_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_BY_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    BORROWERS_FIELD_NUMBER: _ClassVar[int]
    id: _permits_pb2.LimitId
    holders: int
    waiters: int
    override: LimitSettings
    closed_until: _timestamp_pb2.Timestamp
    spent: float
    spent_at_ms: int
    reserved: int
    due_ms: int
    masked: bool
    in_lanes: int
    keeper: str
    window: RateWindow
    abandoned_by: _ids_pb2.NodeRunId
    abandoned_until_ms: int
    borrowers: int
    def __init__(self, id: _Optional[_Union[_permits_pb2.LimitId, _Mapping]] = ..., holders: _Optional[int] = ..., waiters: _Optional[int] = ..., override: _Optional[_Union[LimitSettings, _Mapping]] = ..., closed_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., spent: _Optional[float] = ..., spent_at_ms: _Optional[int] = ..., reserved: _Optional[int] = ..., due_ms: _Optional[int] = ..., masked: _Optional[bool] = ..., in_lanes: _Optional[int] = ..., keeper: _Optional[str] = ..., window: _Optional[_Union[RateWindow, _Mapping]] = ..., abandoned_by: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., abandoned_until_ms: _Optional[int] = ..., borrowers: _Optional[int] = ...) -> None: ...

class RateWindow(_message.Message):
    __slots__ = ("times_ms", "costs", "kept_ms")
    TIMES_MS_FIELD_NUMBER: _ClassVar[int]
    COSTS_FIELD_NUMBER: _ClassVar[int]
    KEPT_MS_FIELD_NUMBER: _ClassVar[int]
    times_ms: _containers.RepeatedScalarFieldContainer[int]
    costs: _containers.RepeatedScalarFieldContainer[int]
    kept_ms: int
    def __init__(self, times_ms: _Optional[_Iterable[int]] = ..., costs: _Optional[_Iterable[int]] = ..., kept_ms: _Optional[int] = ...) -> None: ...

class PutLimitRequest(_message.Message):
    __slots__ = ("name", "settings", "unless_known")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    UNLESS_KNOWN_FIELD_NUMBER: _ClassVar[int]
    name: str
    settings: LimitSettings
    unless_known: bool
    def __init__(self, name: _Optional[str] = ..., settings: _Optional[_Union[LimitSettings, _Mapping]] = ..., unless_known: _Optional[bool] = ...) -> None: ...

class OverrideLimitRequest(_message.Message):
    __slots__ = ("name", "key", "settings", "reset", "except_overridden")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    RESET_FIELD_NUMBER: _ClassVar[int]
    EXCEPT_OVERRIDDEN_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    settings: LimitSettings
    reset: bool
    except_overridden: bool
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., settings: _Optional[_Union[LimitSettings, _Mapping]] = ..., reset: _Optional[bool] = ..., except_overridden: _Optional[bool] = ...) -> None: ...

class DeleteLimitRequest(_message.Message):
    __slots__ = ("name", "force")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    force: bool
    def __init__(self, name: _Optional[str] = ..., force: _Optional[bool] = ...) -> None: ...

class ListLimitsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "name")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    name: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., name: _Optional[str] = ...) -> None: ...

class LimitSummary(_message.Message):
    __slots__ = ("limit", "waiters", "waiting_since")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WAITERS_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_FIELD_NUMBER: _ClassVar[int]
    limit: LimitDef
    waiters: int
    waiting_since: _timestamp_pb2.Timestamp
    def __init__(self, limit: _Optional[_Union[LimitDef, _Mapping]] = ..., waiters: _Optional[int] = ..., waiting_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class LimitList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[LimitSummary]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[LimitSummary, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class ListLimitKeysRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "name")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    name: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., name: _Optional[str] = ...) -> None: ...

class LimitKeyList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[LimitKey]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[LimitKey, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class GetLimitKeyRequest(_message.Message):
    __slots__ = ("id", "permit")
    ID_FIELD_NUMBER: _ClassVar[int]
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    id: _permits_pb2.LimitId
    permit: str
    def __init__(self, id: _Optional[_Union[_permits_pb2.LimitId, _Mapping]] = ..., permit: _Optional[str] = ...) -> None: ...

class LimitKeyDetails(_message.Message):
    __slots__ = ("key", "settings", "holders", "waiters", "ahead")
    KEY_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    WAITERS_FIELD_NUMBER: _ClassVar[int]
    AHEAD_FIELD_NUMBER: _ClassVar[int]
    key: LimitKey
    settings: LimitSettings
    holders: _containers.RepeatedCompositeFieldContainer[_permits_pb2.Permit]
    waiters: _containers.RepeatedCompositeFieldContainer[_permits_pb2.Permit]
    ahead: int
    def __init__(self, key: _Optional[_Union[LimitKey, _Mapping]] = ..., settings: _Optional[_Union[LimitSettings, _Mapping]] = ..., holders: _Optional[_Iterable[_Union[_permits_pb2.Permit, _Mapping]]] = ..., waiters: _Optional[_Iterable[_Union[_permits_pb2.Permit, _Mapping]]] = ..., ahead: _Optional[int] = ...) -> None: ...

class ListClaimsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "wf_run_id")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    wf_run_id: _ids_pb2.WfRunId
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class ClaimList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[Claim]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[Claim, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class TaskBlockId(_message.Message):
    __slots__ = ("task_run_id", "attempt_number", "number")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    attempt_number: int
    number: int
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., attempt_number: _Optional[int] = ..., number: _Optional[int] = ...) -> None: ...

class AcquireTaskPermitRequest(_message.Message):
    __slots__ = ("id", "limit", "key", "cost", "priority", "share", "weight", "within", "call_permit")
    ID_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    WITHIN_FIELD_NUMBER: _ClassVar[int]
    CALL_PERMIT_FIELD_NUMBER: _ClassVar[int]
    id: TaskBlockId
    limit: str
    key: str
    cost: int
    priority: int
    share: str
    weight: int
    within: _containers.RepeatedScalarFieldContainer[int]
    call_permit: int
    def __init__(self, id: _Optional[_Union[TaskBlockId, _Mapping]] = ..., limit: _Optional[str] = ..., key: _Optional[str] = ..., cost: _Optional[int] = ..., priority: _Optional[int] = ..., share: _Optional[str] = ..., weight: _Optional[int] = ..., within: _Optional[_Iterable[int]] = ..., call_permit: _Optional[int] = ...) -> None: ...

class AcquireTaskPermitResponse(_message.Message):
    __slots__ = ("outer_limits",)
    OUTER_LIMITS_FIELD_NUMBER: _ClassVar[int]
    outer_limits: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, outer_limits: _Optional[_Iterable[str]] = ...) -> None: ...

class AwaitTaskPermitResponse(_message.Message):
    __slots__ = ("is_cancelled",)
    IS_CANCELLED_FIELD_NUMBER: _ClassVar[int]
    is_cancelled: bool
    def __init__(self, is_cancelled: _Optional[bool] = ...) -> None: ...

class ReleaseTaskPermitRequest(_message.Message):
    __slots__ = ("id", "closes_for_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    CLOSES_FOR_MS_FIELD_NUMBER: _ClassVar[int]
    id: TaskBlockId
    closes_for_ms: int
    def __init__(self, id: _Optional[_Union[TaskBlockId, _Mapping]] = ..., closes_for_ms: _Optional[int] = ...) -> None: ...
