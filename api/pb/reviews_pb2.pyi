from konik.api.pb import courier_pb2 as _courier_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import internal_pb2 as _internal_pb2
from konik.api.pb import schedules_pb2 as _schedules_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ReviewScope(_message.Message):
    __slots__ = ("terms", "slots", "survived_ms")
    TERMS_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    SURVIVED_MS_FIELD_NUMBER: _ClassVar[int]
    terms: _containers.RepeatedScalarFieldContainer[int]
    slots: bytes
    survived_ms: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, terms: _Optional[_Iterable[int]] = ..., slots: _Optional[bytes] = ..., survived_ms: _Optional[_Iterable[int]] = ...) -> None: ...

class Review(_message.Message):
    __slots__ = ("scope", "finished", "expired_ms")
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    FINISHED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_MS_FIELD_NUMBER: _ClassVar[int]
    scope: ReviewScope
    finished: _containers.RepeatedScalarFieldContainer[int]
    expired_ms: int
    def __init__(self, scope: _Optional[_Union[ReviewScope, _Mapping]] = ..., finished: _Optional[_Iterable[int]] = ..., expired_ms: _Optional[int] = ...) -> None: ...

class ReviewCursor(_message.Message):
    __slots__ = ("scope", "begin")
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    scope: ReviewScope
    begin: bytes
    def __init__(self, scope: _Optional[_Union[ReviewScope, _Mapping]] = ..., begin: _Optional[bytes] = ...) -> None: ...

class DeliveryRecord(_message.Message):
    __slots__ = ("slot", "time_ms", "answer", "sent", "receipt", "closing", "scheduled", "loss", "expiry")
    SLOT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    ANSWER_FIELD_NUMBER: _ClassVar[int]
    SENT_FIELD_NUMBER: _ClassVar[int]
    RECEIPT_FIELD_NUMBER: _ClassVar[int]
    CLOSING_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    LOSS_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_FIELD_NUMBER: _ClassVar[int]
    slot: int
    time_ms: int
    answer: _internal_pb2.EventOfferAnswer
    sent: _internal_pb2.SentEvent
    receipt: _internal_pb2.EventReceipt
    closing: _courier_pb2.WaitClosing
    scheduled: ScheduledRunCheck
    loss: Loss
    expiry: _internal_pb2.Timer
    def __init__(self, slot: _Optional[int] = ..., time_ms: _Optional[int] = ..., answer: _Optional[_Union[_internal_pb2.EventOfferAnswer, _Mapping]] = ..., sent: _Optional[_Union[_internal_pb2.SentEvent, _Mapping]] = ..., receipt: _Optional[_Union[_internal_pb2.EventReceipt, _Mapping]] = ..., closing: _Optional[_Union[_courier_pb2.WaitClosing, _Mapping]] = ..., scheduled: _Optional[_Union[ScheduledRunCheck, _Mapping]] = ..., loss: _Optional[_Union[Loss, _Mapping]] = ..., expiry: _Optional[_Union[_internal_pb2.Timer, _Mapping]] = ...) -> None: ...

class ScheduledRunCheck(_message.Message):
    __slots__ = ("wf_run_id", "scheduled_by")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_BY_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    scheduled_by: _schedules_pb2.ScheduledBy
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., scheduled_by: _Optional[_Union[_schedules_pb2.ScheduledBy, _Mapping]] = ...) -> None: ...

class ScheduledRunFinding(_message.Message):
    __slots__ = ("run", "exists")
    RUN_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    run: ScheduledRunCheck
    exists: bool
    def __init__(self, run: _Optional[_Union[ScheduledRunCheck, _Mapping]] = ..., exists: _Optional[bool] = ...) -> None: ...

class Loss(_message.Message):
    __slots__ = ("wf_run_id", "kind", "id", "event")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        NONE: _ClassVar[Loss.Kind]
        EVENT_LOST: _ClassVar[Loss.Kind]
        EVENT_TAKEN_TWICE: _ClassVar[Loss.Kind]
        SEND_FORGOTTEN: _ClassVar[Loss.Kind]
        SEND_REFUSED: _ClassVar[Loss.Kind]
        STARTED_TWICE: _ClassVar[Loss.Kind]
        WAIT_UNCERTAIN: _ClassVar[Loss.Kind]
    NONE: Loss.Kind
    EVENT_LOST: Loss.Kind
    EVENT_TAKEN_TWICE: Loss.Kind
    SEND_FORGOTTEN: Loss.Kind
    SEND_REFUSED: Loss.Kind
    STARTED_TWICE: Loss.Kind
    WAIT_UNCERTAIN: Loss.Kind
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    kind: Loss.Kind
    id: str
    event: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., kind: _Optional[_Union[Loss.Kind, str]] = ..., id: _Optional[str] = ..., event: _Optional[str] = ...) -> None: ...

class WaiterCursor(_message.Message):
    __slots__ = ("lost", "begin")
    LOST_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    lost: _internal_pb2.EventOfferAnswer
    begin: bytes
    def __init__(self, lost: _Optional[_Union[_internal_pb2.EventOfferAnswer, _Mapping]] = ..., begin: _Optional[bytes] = ...) -> None: ...
