import datetime

from google.protobuf import empty_pb2 as _empty_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import bulk_control_pb2 as _bulk_control_pb2
from konik.api.pb import bulk_job_pb2 as _bulk_job_pb2
from konik.api.pb import bulk_migration_pb2 as _bulk_migration_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import event_requests_pb2 as _event_requests_pb2
from konik.api.pb import external_event_pb2 as _external_event_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import incidents_pb2 as _incidents_pb2
from konik.api.pb import node_run_pb2 as _node_run_pb2
from konik.api.pb import permits_pb2 as _permits_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from konik.api.pb import retention_pb2 as _retention_pb2
from konik.api.pb import run_actions_pb2 as _run_actions_pb2
from konik.api.pb import run_requests_pb2 as _run_requests_pb2
from konik.api.pb import schedules_pb2 as _schedules_pb2
from konik.api.pb import task_requests_pb2 as _task_requests_pb2
from konik.api.pb import values_pb2 as _values_pb2
from konik.api.pb import verdicts_pb2 as _verdicts_pb2
from konik.api.pb import wf_run_pb2 as _wf_run_pb2
from konik.api.pb import worker_pb2 as _worker_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Ticket(_message.Message):
    __slots__ = ("tenant", "task_def", "worker_id", "worker_version", "stream", "number", "task_def_revision", "queue", "shared", "is_connection", "is_leased", "reads_large_calls")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    WORKER_VERSION_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_REVISION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    IS_CONNECTION_FIELD_NUMBER: _ClassVar[int]
    IS_LEASED_FIELD_NUMBER: _ClassVar[int]
    READS_LARGE_CALLS_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    task_def: str
    worker_id: str
    worker_version: str
    stream: int
    number: int
    task_def_revision: int
    queue: str
    shared: _task_requests_pb2.SharedPoll
    is_connection: bool
    is_leased: bool
    reads_large_calls: bool
    def __init__(self, tenant: _Optional[str] = ..., task_def: _Optional[str] = ..., worker_id: _Optional[str] = ..., worker_version: _Optional[str] = ..., stream: _Optional[int] = ..., number: _Optional[int] = ..., task_def_revision: _Optional[int] = ..., queue: _Optional[str] = ..., shared: _Optional[_Union[_task_requests_pb2.SharedPoll, _Mapping]] = ..., is_connection: _Optional[bool] = ..., is_leased: _Optional[bool] = ..., reads_large_calls: _Optional[bool] = ...) -> None: ...

class WorkerRecord(_message.Message):
    __slots__ = ("tenant", "worker", "worker_id", "check_ms", "missed_checks", "has_left")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    CHECK_MS_FIELD_NUMBER: _ClassVar[int]
    MISSED_CHECKS_FIELD_NUMBER: _ClassVar[int]
    HAS_LEFT_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    worker: bytes
    worker_id: str
    check_ms: int
    missed_checks: int
    has_left: bool
    def __init__(self, tenant: _Optional[str] = ..., worker: _Optional[bytes] = ..., worker_id: _Optional[str] = ..., check_ms: _Optional[int] = ..., missed_checks: _Optional[int] = ..., has_left: _Optional[bool] = ...) -> None: ...

class TicketRef(_message.Message):
    __slots__ = ("stream", "number")
    STREAM_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    stream: int
    number: int
    def __init__(self, stream: _Optional[int] = ..., number: _Optional[int] = ...) -> None: ...

class AttemptRef(_message.Message):
    __slots__ = ("tenant", "task_run_id", "attempt_number", "place")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    task_run_id: _ids_pb2.TaskRunId
    attempt_number: int
    place: bytes
    def __init__(self, tenant: _Optional[str] = ..., task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., attempt_number: _Optional[int] = ..., place: _Optional[bytes] = ...) -> None: ...

class OfferTickets(_message.Message):
    __slots__ = ("node", "nonce", "term", "tickets", "delivered", "task_sets")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    TICKETS_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    TASK_SETS_FIELD_NUMBER: _ClassVar[int]
    node: str
    nonce: bytes
    term: int
    tickets: _containers.RepeatedCompositeFieldContainer[Ticket]
    delivered: _containers.RepeatedCompositeFieldContainer[TicketRef]
    task_sets: _containers.RepeatedCompositeFieldContainer[_task_requests_pb2.TaskSet]
    def __init__(self, node: _Optional[str] = ..., nonce: _Optional[bytes] = ..., term: _Optional[int] = ..., tickets: _Optional[_Iterable[_Union[Ticket, _Mapping]]] = ..., delivered: _Optional[_Iterable[_Union[TicketRef, _Mapping]]] = ..., task_sets: _Optional[_Iterable[_Union[_task_requests_pb2.TaskSet, _Mapping]]] = ...) -> None: ...

class WithdrawTickets(_message.Message):
    __slots__ = ("node", "nonce", "tickets")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    TICKETS_FIELD_NUMBER: _ClassVar[int]
    node: str
    nonce: bytes
    tickets: _containers.RepeatedCompositeFieldContainer[TicketRef]
    def __init__(self, node: _Optional[str] = ..., nonce: _Optional[bytes] = ..., tickets: _Optional[_Iterable[_Union[TicketRef, _Mapping]]] = ...) -> None: ...

class ReturnAttempts(_message.Message):
    __slots__ = ("node", "nonce", "tickets")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    TICKETS_FIELD_NUMBER: _ClassVar[int]
    node: str
    nonce: bytes
    tickets: _containers.RepeatedCompositeFieldContainer[TicketRef]
    def __init__(self, node: _Optional[str] = ..., nonce: _Optional[bytes] = ..., tickets: _Optional[_Iterable[_Union[TicketRef, _Mapping]]] = ...) -> None: ...

class ReconcileAttempts(_message.Message):
    __slots__ = ("tenant", "worker", "attempts")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    worker: bytes
    attempts: _containers.RepeatedCompositeFieldContainer[_worker_pb2.HeldAttempt]
    def __init__(self, tenant: _Optional[str] = ..., worker: _Optional[bytes] = ..., attempts: _Optional[_Iterable[_Union[_worker_pb2.HeldAttempt, _Mapping]]] = ...) -> None: ...

class LoseNode(_message.Message):
    __slots__ = ("node", "nonce")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    node: str
    nonce: bytes
    def __init__(self, node: _Optional[str] = ..., nonce: _Optional[bytes] = ...) -> None: ...

class ForgetNode(_message.Message):
    __slots__ = ("node", "nonce")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    node: str
    nonce: bytes
    def __init__(self, node: _Optional[str] = ..., nonce: _Optional[bytes] = ...) -> None: ...

class ExpireResults(_message.Message):
    __slots__ = ("node", "nonce", "last_number")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    LAST_NUMBER_FIELD_NUMBER: _ClassVar[int]
    node: str
    nonce: bytes
    last_number: int
    def __init__(self, node: _Optional[str] = ..., nonce: _Optional[bytes] = ..., last_number: _Optional[int] = ...) -> None: ...

class ConfigureCluster(_message.Message):
    __slots__ = ("members", "fail_at_thread_limit", "random_run_ids", "public_url")
    class Member(_message.Message):
        __slots__ = ("node", "host", "port")
        NODE_FIELD_NUMBER: _ClassVar[int]
        HOST_FIELD_NUMBER: _ClassVar[int]
        PORT_FIELD_NUMBER: _ClassVar[int]
        node: str
        host: str
        port: int
        def __init__(self, node: _Optional[str] = ..., host: _Optional[str] = ..., port: _Optional[int] = ...) -> None: ...
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    FAIL_AT_THREAD_LIMIT_FIELD_NUMBER: _ClassVar[int]
    RANDOM_RUN_IDS_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_URL_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[ConfigureCluster.Member]
    fail_at_thread_limit: bool
    random_run_ids: bool
    public_url: str
    def __init__(self, members: _Optional[_Iterable[_Union[ConfigureCluster.Member, _Mapping]]] = ..., fail_at_thread_limit: _Optional[bool] = ..., random_run_ids: _Optional[bool] = ..., public_url: _Optional[str] = ...) -> None: ...

class SetRandomSecret(_message.Message):
    __slots__ = ("secret",)
    SECRET_FIELD_NUMBER: _ClassVar[int]
    secret: bytes
    def __init__(self, secret: _Optional[bytes] = ...) -> None: ...

class CountQuotaUse(_message.Message):
    __slots__ = ("uses",)
    class Use(_message.Message):
        __slots__ = ("quota_id", "observed", "throttled", "throttle_ms")
        QUOTA_ID_FIELD_NUMBER: _ClassVar[int]
        OBSERVED_FIELD_NUMBER: _ClassVar[int]
        THROTTLED_FIELD_NUMBER: _ClassVar[int]
        THROTTLE_MS_FIELD_NUMBER: _ClassVar[int]
        quota_id: _ids_pb2.QuotaId
        observed: int
        throttled: int
        throttle_ms: int
        def __init__(self, quota_id: _Optional[_Union[_ids_pb2.QuotaId, _Mapping]] = ..., observed: _Optional[int] = ..., throttled: _Optional[int] = ..., throttle_ms: _Optional[int] = ...) -> None: ...
    USES_FIELD_NUMBER: _ClassVar[int]
    uses: _containers.RepeatedCompositeFieldContainer[CountQuotaUse.Use]
    def __init__(self, uses: _Optional[_Iterable[_Union[CountQuotaUse.Use, _Mapping]]] = ...) -> None: ...

class RaiseVersion(_message.Message):
    __slots__ = ("version",)
    VERSION_FIELD_NUMBER: _ClassVar[int]
    version: int
    def __init__(self, version: _Optional[int] = ...) -> None: ...

class WaitingTicket(_message.Message):
    __slots__ = ("ticket", "node", "nonce", "following")
    TICKET_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    FOLLOWING_FIELD_NUMBER: _ClassVar[int]
    ticket: Ticket
    node: str
    nonce: bytes
    following: int
    def __init__(self, ticket: _Optional[_Union[Ticket, _Mapping]] = ..., node: _Optional[str] = ..., nonce: _Optional[bytes] = ..., following: _Optional[int] = ...) -> None: ...

class LostAttempt(_message.Message):
    __slots__ = ("attempt", "node")
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    attempt: AttemptRef
    node: str
    def __init__(self, attempt: _Optional[_Union[AttemptRef, _Mapping]] = ..., node: _Optional[str] = ...) -> None: ...

class TaskWorkerRef(_message.Message):
    __slots__ = ("task_def", "worker_id")
    TASK_DEF_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    task_def: str
    worker_id: str
    def __init__(self, task_def: _Optional[str] = ..., worker_id: _Optional[str] = ...) -> None: ...

class CorrelationWait(_message.Message):
    __slots__ = ("external_event_def", "key", "node_run_id", "earliest_arrival", "run_start")
    EXTERNAL_EVENT_DEF_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    RUN_START_FIELD_NUMBER: _ClassVar[int]
    external_event_def: str
    key: str
    node_run_id: _ids_pb2.NodeRunId
    earliest_arrival: bytes
    run_start: bytes
    def __init__(self, external_event_def: _Optional[str] = ..., key: _Optional[str] = ..., node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., earliest_arrival: _Optional[bytes] = ..., run_start: _Optional[bytes] = ...) -> None: ...

class CorrelationWaiter(_message.Message):
    __slots__ = ("wf_run_id", "thread_run_number", "position", "missed_broadcast", "earliest_arrival", "run_start")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MISSED_BROADCAST_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    RUN_START_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    thread_run_number: int
    position: int
    missed_broadcast: str
    earliest_arrival: bytes
    run_start: bytes
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., thread_run_number: _Optional[int] = ..., position: _Optional[int] = ..., missed_broadcast: _Optional[str] = ..., earliest_arrival: _Optional[bytes] = ..., run_start: _Optional[bytes] = ...) -> None: ...

class TakenEvent(_message.Message):
    __slots__ = ("id", "guid", "taker", "taken_by", "is_unanswered", "is_kept", "ended_ms", "is_key_masked")
    ID_FIELD_NUMBER: _ClassVar[int]
    GUID_FIELD_NUMBER: _ClassVar[int]
    TAKER_FIELD_NUMBER: _ClassVar[int]
    TAKEN_BY_FIELD_NUMBER: _ClassVar[int]
    IS_UNANSWERED_FIELD_NUMBER: _ClassVar[int]
    IS_KEPT_FIELD_NUMBER: _ClassVar[int]
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    IS_KEY_MASKED_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    guid: str
    taker: str
    taken_by: str
    is_unanswered: bool
    is_kept: bool
    ended_ms: int
    is_key_masked: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., guid: _Optional[str] = ..., taker: _Optional[str] = ..., taken_by: _Optional[str] = ..., is_unanswered: _Optional[bool] = ..., is_kept: _Optional[bool] = ..., ended_ms: _Optional[int] = ..., is_key_masked: _Optional[bool] = ...) -> None: ...

class KeyGuard(_message.Message):
    __slots__ = ("until_ms", "guid", "takers", "taken_arrival", "taken_by", "timer_ms", "kept_waits", "ended_ms", "is_key_masked", "digest")
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    GUID_FIELD_NUMBER: _ClassVar[int]
    TAKERS_FIELD_NUMBER: _ClassVar[int]
    TAKEN_ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    TAKEN_BY_FIELD_NUMBER: _ClassVar[int]
    TIMER_MS_FIELD_NUMBER: _ClassVar[int]
    KEPT_WAITS_FIELD_NUMBER: _ClassVar[int]
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    IS_KEY_MASKED_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    until_ms: int
    guid: str
    takers: _containers.RepeatedScalarFieldContainer[str]
    taken_arrival: bytes
    taken_by: str
    timer_ms: int
    kept_waits: int
    ended_ms: int
    is_key_masked: bool
    digest: bytes
    def __init__(self, until_ms: _Optional[int] = ..., guid: _Optional[str] = ..., takers: _Optional[_Iterable[str]] = ..., taken_arrival: _Optional[bytes] = ..., taken_by: _Optional[str] = ..., timer_ms: _Optional[int] = ..., kept_waits: _Optional[int] = ..., ended_ms: _Optional[int] = ..., is_key_masked: _Optional[bool] = ..., digest: _Optional[bytes] = ...) -> None: ...

class LateEventRef(_message.Message):
    __slots__ = ("id", "arrival")
    ID_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    arrival: bytes
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., arrival: _Optional[bytes] = ...) -> None: ...

class LateEventReport(_message.Message):
    __slots__ = ("member", "event", "error")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    member: _ids_pb2.WfRunId
    event: LateEventRef
    error: str
    def __init__(self, member: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., event: _Optional[_Union[LateEventRef, _Mapping]] = ..., error: _Optional[str] = ...) -> None: ...

class EventQueue(_message.Message):
    __slots__ = ("first", "end", "offered_guid", "expiry_ms", "broadcast", "is_held")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    OFFERED_GUID_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_MS_FIELD_NUMBER: _ClassVar[int]
    BROADCAST_FIELD_NUMBER: _ClassVar[int]
    IS_HELD_FIELD_NUMBER: _ClassVar[int]
    first: int
    end: int
    offered_guid: str
    expiry_ms: int
    broadcast: EventBroadcast
    is_held: bool
    def __init__(self, first: _Optional[int] = ..., end: _Optional[int] = ..., offered_guid: _Optional[str] = ..., expiry_ms: _Optional[int] = ..., broadcast: _Optional[_Union[EventBroadcast, _Mapping]] = ..., is_held: _Optional[bool] = ...) -> None: ...

class EventBroadcast(_message.Message):
    __slots__ = ("id", "unanswered", "taken", "next_waiter", "holders")
    ID_FIELD_NUMBER: _ClassVar[int]
    UNANSWERED_FIELD_NUMBER: _ClassVar[int]
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    NEXT_WAITER_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    id: str
    unanswered: int
    taken: bool
    next_waiter: bytes
    holders: int
    def __init__(self, id: _Optional[str] = ..., unanswered: _Optional[int] = ..., taken: _Optional[bool] = ..., next_waiter: _Optional[bytes] = ..., holders: _Optional[int] = ...) -> None: ...

class EventLoan(_message.Message):
    __slots__ = ("event", "holders")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    event: _external_event_pb2.CorrelatedEvent
    holders: int
    def __init__(self, event: _Optional[_Union[_external_event_pb2.CorrelatedEvent, _Mapping]] = ..., holders: _Optional[int] = ...) -> None: ...

class SentGuid(_message.Message):
    __slots__ = ("id", "guid")
    ID_FIELD_NUMBER: _ClassVar[int]
    GUID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    guid: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., guid: _Optional[str] = ...) -> None: ...

class EventOffer(_message.Message):
    __slots__ = ("id", "event", "broadcast_id", "arrival", "sent_guid")
    ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    BROADCAST_ID_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    SENT_GUID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    event: _external_event_pb2.ExternalEvent
    broadcast_id: str
    arrival: bytes
    sent_guid: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., event: _Optional[_Union[_external_event_pb2.ExternalEvent, _Mapping]] = ..., broadcast_id: _Optional[str] = ..., arrival: _Optional[bytes] = ..., sent_guid: _Optional[str] = ...) -> None: ...

class EventOfferAnswer(_message.Message):
    __slots__ = ("id", "guid", "taken", "held", "was_held", "sent_guid", "details")
    ID_FIELD_NUMBER: _ClassVar[int]
    GUID_FIELD_NUMBER: _ClassVar[int]
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    WAS_HELD_FIELD_NUMBER: _ClassVar[int]
    SENT_GUID_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    guid: str
    taken: bool
    held: bool
    was_held: bool
    sent_guid: str
    details: OfferDetails
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., guid: _Optional[str] = ..., taken: _Optional[bool] = ..., held: _Optional[bool] = ..., was_held: _Optional[bool] = ..., sent_guid: _Optional[str] = ..., details: _Optional[_Union[OfferDetails, _Mapping]] = ...) -> None: ...

class OfferDetails(_message.Message):
    __slots__ = ("node_run_id", "copy", "arrival", "sent_guid", "final_ms", "is_repeated")
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    COPY_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    SENT_GUID_FIELD_NUMBER: _ClassVar[int]
    FINAL_MS_FIELD_NUMBER: _ClassVar[int]
    IS_REPEATED_FIELD_NUMBER: _ClassVar[int]
    node_run_id: _ids_pb2.NodeRunId
    copy: str
    arrival: bytes
    sent_guid: str
    final_ms: int
    is_repeated: bool
    def __init__(self, node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., copy: _Optional[str] = ..., arrival: _Optional[bytes] = ..., sent_guid: _Optional[str] = ..., final_ms: _Optional[int] = ..., is_repeated: _Optional[bool] = ...) -> None: ...

class OfferInquiry(_message.Message):
    __slots__ = ("known",)
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    known: EventOfferAnswer
    def __init__(self, known: _Optional[_Union[EventOfferAnswer, _Mapping]] = ...) -> None: ...

class Turn(_message.Message):
    __slots__ = ("node_run_id", "order", "requested_at")
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    REQUESTED_AT_FIELD_NUMBER: _ClassVar[int]
    node_run_id: _ids_pb2.NodeRunId
    order: bytes
    requested_at: bytes
    def __init__(self, node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., order: _Optional[bytes] = ..., requested_at: _Optional[bytes] = ...) -> None: ...

class KeptValue(_message.Message):
    __slots__ = ("value", "masked")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    value: _values_pb2.VariableValue
    masked: bool
    def __init__(self, value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., masked: _Optional[bool] = ...) -> None: ...

class RunInputs(_message.Message):
    __slots__ = ("id", "wf_spec_name", "start_time", "inputs", "stage")
    class Input(_message.Message):
        __slots__ = ("path", "text")
        PATH_FIELD_NUMBER: _ClassVar[int]
        TEXT_FIELD_NUMBER: _ClassVar[int]
        path: str
        text: str
        def __init__(self, path: _Optional[str] = ..., text: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    wf_spec_name: str
    start_time: _timestamp_pb2.Timestamp
    inputs: _containers.RepeatedCompositeFieldContainer[RunInputs.Input]
    stage: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., wf_spec_name: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., inputs: _Optional[_Iterable[_Union[RunInputs.Input, _Mapping]]] = ..., stage: _Optional[str] = ...) -> None: ...

class ClosedForm(_message.Message):
    __slots__ = ("guid", "repairs_made", "wf_spec_id", "loop_items", "id", "copy")
    class LoopItemsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    GUID_FIELD_NUMBER: _ClassVar[int]
    REPAIRS_MADE_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    LOOP_ITEMS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    COPY_FIELD_NUMBER: _ClassVar[int]
    guid: str
    repairs_made: int
    wf_spec_id: _ids_pb2.WfSpecId
    loop_items: _containers.ScalarMap[str, bytes]
    id: _ids_pb2.UserTaskRunId
    copy: bytes
    def __init__(self, guid: _Optional[str] = ..., repairs_made: _Optional[int] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., loop_items: _Optional[_Mapping[str, bytes]] = ..., id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., copy: _Optional[bytes] = ...) -> None: ...

class VariableChange(_message.Message):
    __slots__ = ("variable", "next")
    VARIABLE_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    variable: _ids_pb2.VariableId
    next: bytes
    def __init__(self, variable: _Optional[_Union[_ids_pb2.VariableId, _Mapping]] = ..., next: _Optional[bytes] = ...) -> None: ...

class WakeThreads(_message.Message):
    __slots__ = ("wf_run_id", "threads", "begin", "removes")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    REMOVES_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    threads: bytes
    begin: bytes
    removes: bool
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., threads: _Optional[bytes] = ..., begin: _Optional[bytes] = ..., removes: _Optional[bool] = ...) -> None: ...

class DeferredMessage(_message.Message):
    __slots__ = ("tenant", "kind", "request")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    kind: str
    request: bytes
    def __init__(self, tenant: _Optional[str] = ..., kind: _Optional[str] = ..., request: _Optional[bytes] = ...) -> None: ...

class UserTaskAction(_message.Message):
    __slots__ = ("node_run_id", "action", "epoch", "user_task_guid", "is_escalation", "is_link_expiry")
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_GUID_FIELD_NUMBER: _ClassVar[int]
    IS_ESCALATION_FIELD_NUMBER: _ClassVar[int]
    IS_LINK_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    node_run_id: _ids_pb2.NodeRunId
    action: int
    epoch: int
    user_task_guid: str
    is_escalation: bool
    is_link_expiry: bool
    def __init__(self, node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., action: _Optional[int] = ..., epoch: _Optional[int] = ..., user_task_guid: _Optional[str] = ..., is_escalation: _Optional[bool] = ..., is_link_expiry: _Optional[bool] = ...) -> None: ...

class DistinctAnswer(_message.Message):
    __slots__ = ("thread", "position", "main_position", "restarts")
    THREAD_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MAIN_POSITION_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    thread: int
    position: int
    main_position: int
    restarts: int
    def __init__(self, thread: _Optional[int] = ..., position: _Optional[int] = ..., main_position: _Optional[int] = ..., restarts: _Optional[int] = ...) -> None: ...

class ScheduledStart(_message.Message):
    __slots__ = ("id", "major_version", "revision", "moment_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MOMENT_MS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ScheduledWfRunId
    major_version: int
    revision: int
    moment_ms: int
    def __init__(self, id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., major_version: _Optional[int] = ..., revision: _Optional[int] = ..., moment_ms: _Optional[int] = ...) -> None: ...

class ScheduledRunRequest(_message.Message):
    __slots__ = ("run", "scheduled_by", "has_options", "error_message")
    RUN_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_BY_FIELD_NUMBER: _ClassVar[int]
    HAS_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    run: _run_requests_pb2.RunWfRequest
    scheduled_by: _schedules_pb2.ScheduledBy
    has_options: bool
    error_message: str
    def __init__(self, run: _Optional[_Union[_run_requests_pb2.RunWfRequest, _Mapping]] = ..., scheduled_by: _Optional[_Union[_schedules_pb2.ScheduledBy, _Mapping]] = ..., has_options: _Optional[bool] = ..., error_message: _Optional[str] = ...) -> None: ...

class ScheduledRunReport(_message.Message):
    __slots__ = ("schedule_id", "run", "status", "error_message")
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    schedule_id: _ids_pb2.ScheduledWfRunId
    run: str
    status: _enums_pb2.LHStatus
    error_message: str
    def __init__(self, schedule_id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., run: _Optional[str] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., error_message: _Optional[str] = ...) -> None: ...

class BulkWork(_message.Message):
    __slots__ = ("id", "begin", "partition", "until_ms", "slices", "place", "failures", "migration_pass")
    ID_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    SLICES_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    MIGRATION_PASS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.BulkJobId
    begin: bytes
    partition: int
    until_ms: int
    slices: int
    place: bytes
    failures: int
    migration_pass: MigrationPass
    def __init__(self, id: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., begin: _Optional[bytes] = ..., partition: _Optional[int] = ..., until_ms: _Optional[int] = ..., slices: _Optional[int] = ..., place: _Optional[bytes] = ..., failures: _Optional[int] = ..., migration_pass: _Optional[_Union[MigrationPass, _Mapping]] = ...) -> None: ...

class MigrationPass(_message.Message):
    __slots__ = ("until_ms", "failed_until_ms", "has_judged")
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    FAILED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    HAS_JUDGED_FIELD_NUMBER: _ClassVar[int]
    until_ms: int
    failed_until_ms: int
    has_judged: bool
    def __init__(self, until_ms: _Optional[int] = ..., failed_until_ms: _Optional[int] = ..., has_judged: _Optional[bool] = ...) -> None: ...

class QueuedBulkJob(_message.Message):
    __slots__ = ("id", "incident", "waiting")
    ID_FIELD_NUMBER: _ClassVar[int]
    INCIDENT_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.BulkJobId
    incident: str
    waiting: BulkWork
    def __init__(self, id: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., incident: _Optional[str] = ..., waiting: _Optional[_Union[BulkWork, _Mapping]] = ...) -> None: ...

class BulkBatch(_message.Message):
    __slots__ = ("job", "work", "repair")
    JOB_FIELD_NUMBER: _ClassVar[int]
    WORK_FIELD_NUMBER: _ClassVar[int]
    REPAIR_FIELD_NUMBER: _ClassVar[int]
    job: _bulk_job_pb2.BulkJob
    work: BulkWork
    repair: BulkRepair
    def __init__(self, job: _Optional[_Union[_bulk_job_pb2.BulkJob, _Mapping]] = ..., work: _Optional[_Union[BulkWork, _Mapping]] = ..., repair: _Optional[_Union[BulkRepair, _Mapping]] = ...) -> None: ...

class BulkBatchResult(_message.Message):
    __slots__ = ("work", "reached", "next", "last_start", "judged", "fuel", "outcome", "is_busy", "failure", "time_ms")
    WORK_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    LAST_START_FIELD_NUMBER: _ClassVar[int]
    JUDGED_FIELD_NUMBER: _ClassVar[int]
    FUEL_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    IS_BUSY_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    work: BulkWork
    reached: int
    next: bytes
    last_start: _timestamp_pb2.Timestamp
    judged: _bulk_migration_pb2.MigrationReport
    fuel: int
    outcome: IncidentOutcome
    is_busy: bool
    failure: str
    time_ms: int
    def __init__(self, work: _Optional[_Union[BulkWork, _Mapping]] = ..., reached: _Optional[int] = ..., next: _Optional[bytes] = ..., last_start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., judged: _Optional[_Union[_bulk_migration_pb2.MigrationReport, _Mapping]] = ..., fuel: _Optional[int] = ..., outcome: _Optional[_Union[IncidentOutcome, _Mapping]] = ..., is_busy: _Optional[bool] = ..., failure: _Optional[str] = ..., time_ms: _Optional[int] = ...) -> None: ...

class BulkRepair(_message.Message):
    __slots__ = ("action", "latest", "latest_fingerprint")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    LATEST_FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    action: _repairs_pb2.RepairAction
    latest: _ids_pb2.WfSpecId
    latest_fingerprint: str
    def __init__(self, action: _Optional[_Union[_repairs_pb2.RepairAction, _Mapping]] = ..., latest: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., latest_fingerprint: _Optional[str] = ...) -> None: ...

class RepairSlice(_message.Message):
    __slots__ = ("wf_run_id", "incident", "repair", "result", "origin")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    INCIDENT_FIELD_NUMBER: _ClassVar[int]
    REPAIR_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    incident: str
    repair: BulkRepair
    result: BulkBatchResult
    origin: _run_actions_pb2.RunAction
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., incident: _Optional[str] = ..., repair: _Optional[_Union[BulkRepair, _Mapping]] = ..., result: _Optional[_Union[BulkBatchResult, _Mapping]] = ..., origin: _Optional[_Union[_run_actions_pb2.RunAction, _Mapping]] = ...) -> None: ...

class MigrationSlice(_message.Message):
    __slots__ = ("wf_run_id", "migration", "result", "origin")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    MIGRATION_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    migration: _bulk_migration_pb2.BulkMigration
    result: BulkBatchResult
    origin: _run_actions_pb2.RunAction
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., migration: _Optional[_Union[_bulk_migration_pb2.BulkMigration, _Mapping]] = ..., result: _Optional[_Union[BulkBatchResult, _Mapping]] = ..., origin: _Optional[_Union[_run_actions_pb2.RunAction, _Mapping]] = ...) -> None: ...

class IncidentMembership(_message.Message):
    __slots__ = ("incident", "entry", "rescuable", "causes")
    INCIDENT_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    RESCUABLE_FIELD_NUMBER: _ClassVar[int]
    CAUSES_FIELD_NUMBER: _ClassVar[int]
    incident: bytes
    entry: bytes
    rescuable: bool
    causes: int
    def __init__(self, incident: _Optional[bytes] = ..., entry: _Optional[bytes] = ..., rescuable: _Optional[bool] = ..., causes: _Optional[int] = ...) -> None: ...

class IncidentFilling(_message.Message):
    __slots__ = ("begin",)
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    begin: bytes
    def __init__(self, begin: _Optional[bytes] = ...) -> None: ...

class IncidentAction(_message.Message):
    __slots__ = ("job", "wf_run_id", "request", "entry", "begin", "task_guid", "origin")
    JOB_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    TASK_GUID_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    job: _ids_pb2.BulkJobId
    wf_run_id: _ids_pb2.WfRunId
    request: _incidents_pb2.ResolveIncidentRequest
    entry: bytes
    begin: bytes
    task_guid: str
    origin: _run_actions_pb2.RunAction
    def __init__(self, job: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., request: _Optional[_Union[_incidents_pb2.ResolveIncidentRequest, _Mapping]] = ..., entry: _Optional[bytes] = ..., begin: _Optional[bytes] = ..., task_guid: _Optional[str] = ..., origin: _Optional[_Union[_run_actions_pb2.RunAction, _Mapping]] = ...) -> None: ...

class DeliveredEvent(_message.Message):
    __slots__ = ("delivery", "caller", "request", "verdicts")
    DELIVERY_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    VERDICTS_FIELD_NUMBER: _ClassVar[int]
    delivery: _ids_pb2.WfRunId
    caller: str
    request: _event_requests_pb2.PutCorrelatedEventRequest
    verdicts: _containers.RepeatedCompositeFieldContainer[_verdicts_pb2.ValueVerdict]
    def __init__(self, delivery: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., caller: _Optional[str] = ..., request: _Optional[_Union[_event_requests_pb2.PutCorrelatedEventRequest, _Mapping]] = ..., verdicts: _Optional[_Iterable[_Union[_verdicts_pb2.ValueVerdict, _Mapping]]] = ...) -> None: ...

class UnbuiltEvent(_message.Message):
    __slots__ = ("event", "question", "tenant")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    QUESTION_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    event: DeliveredEvent
    question: _verdicts_pb2.ValueQuestion
    tenant: str
    def __init__(self, event: _Optional[_Union[DeliveredEvent, _Mapping]] = ..., question: _Optional[_Union[_verdicts_pb2.ValueQuestion, _Mapping]] = ..., tenant: _Optional[str] = ...) -> None: ...

class PutVerdict(_message.Message):
    __slots__ = ("tenant", "id", "verdict")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    id: _ids_pb2.CorrelatedEventId
    verdict: _verdicts_pb2.ValueVerdict
    def __init__(self, tenant: _Optional[str] = ..., id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., verdict: _Optional[_Union[_verdicts_pb2.ValueVerdict, _Mapping]] = ...) -> None: ...

class DeliveryOutcome(_message.Message):
    __slots__ = ("delivery", "loss")
    DELIVERY_FIELD_NUMBER: _ClassVar[int]
    LOSS_FIELD_NUMBER: _ClassVar[int]
    delivery: _ids_pb2.WfRunId
    loss: str
    def __init__(self, delivery: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., loss: _Optional[str] = ...) -> None: ...

class IncidentOutcome(_message.Message):
    __slots__ = ("job", "wf_run_id", "skipped", "refusal", "skip_reason", "partition", "time_ms")
    JOB_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    SKIP_REASON_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    job: _ids_pb2.BulkJobId
    wf_run_id: _ids_pb2.WfRunId
    skipped: bool
    refusal: str
    skip_reason: str
    partition: int
    time_ms: int
    def __init__(self, job: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., skipped: _Optional[bool] = ..., refusal: _Optional[str] = ..., skip_reason: _Optional[str] = ..., partition: _Optional[int] = ..., time_ms: _Optional[int] = ...) -> None: ...

class RunControl(_message.Message):
    __slots__ = ("job", "action", "wf_spec_name", "run", "origin")
    JOB_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    job: _ids_pb2.BulkJobId
    action: _bulk_control_pb2.BulkControl.Action
    wf_spec_name: str
    run: _bulk_control_pb2.RunSelection.Run
    origin: _run_actions_pb2.RunAction
    def __init__(self, job: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., action: _Optional[_Union[_bulk_control_pb2.BulkControl.Action, str]] = ..., wf_spec_name: _Optional[str] = ..., run: _Optional[_Union[_bulk_control_pb2.RunSelection.Run, _Mapping]] = ..., origin: _Optional[_Union[_run_actions_pb2.RunAction, _Mapping]] = ...) -> None: ...

class ErasureWork(_message.Message):
    __slots__ = ("wf_run_id", "erasure", "begin")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ERASURE_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    erasure: _wf_run_pb2.Erasure
    begin: bytes
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., erasure: _Optional[_Union[_wf_run_pb2.Erasure, _Mapping]] = ..., begin: _Optional[bytes] = ...) -> None: ...

class ErasedWait(_message.Message):
    __slots__ = ("id", "wf_run_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    wf_run_id: _ids_pb2.WfRunId
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class FailedDelivery(_message.Message):
    __slots__ = ("id", "delivery", "received_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_MS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.CorrelatedEventId
    delivery: _ids_pb2.WfRunId
    received_ms: int
    def __init__(self, id: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., delivery: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., received_ms: _Optional[int] = ...) -> None: ...

class AbandonedLock(_message.Message):
    __slots__ = ("limit", "wf_run_id")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    limit: _permits_pb2.LimitId
    wf_run_id: _ids_pb2.WfRunId
    def __init__(self, limit: _Optional[_Union[_permits_pb2.LimitId, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class ErasedFamily(_message.Message):
    __slots__ = ("wf_run_id", "begin")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    begin: bytes
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., begin: _Optional[bytes] = ...) -> None: ...

class BulkDeletion(_message.Message):
    __slots__ = ("id", "status", "job", "retention", "origin")
    ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    status: _enums_pb2.LHStatus
    job: _ids_pb2.BulkJobId
    retention: _retention_pb2.Retention
    origin: _run_actions_pb2.RunAction
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., job: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., retention: _Optional[_Union[_retention_pb2.Retention, _Mapping]] = ..., origin: _Optional[_Union[_run_actions_pb2.RunAction, _Mapping]] = ...) -> None: ...

class MigrationWork(_message.Message):
    __slots__ = ("plan", "begin", "asked_ms", "caller", "reason")
    PLAN_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    ASKED_MS_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    plan: _ids_pb2.WorkflowMigrationPlanId
    begin: bytes
    asked_ms: int
    caller: str
    reason: str
    def __init__(self, plan: _Optional[_Union[_ids_pb2.WorkflowMigrationPlanId, _Mapping]] = ..., begin: _Optional[bytes] = ..., asked_ms: _Optional[int] = ..., caller: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class MigrationStart(_message.Message):
    __slots__ = ("work", "plan_created_ms", "partitions")
    WORK_FIELD_NUMBER: _ClassVar[int]
    PLAN_CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    work: MigrationWork
    plan_created_ms: int
    partitions: int
    def __init__(self, work: _Optional[_Union[MigrationWork, _Mapping]] = ..., plan_created_ms: _Optional[int] = ..., partitions: _Optional[int] = ...) -> None: ...

class IndexFilling(_message.Message):
    __slots__ = ("index", "begin")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    index: bytes
    begin: bytes
    def __init__(self, index: _Optional[bytes] = ..., begin: _Optional[bytes] = ...) -> None: ...

class Timer(_message.Message):
    __slots__ = ("tenant", "sleep", "event_timeout", "task_timeout", "task_retry", "event_retention", "correlated_event_expiry", "wf_run_retention", "user_task_action", "scheduled_start", "task_worker_silence", "bulk_work", "index_filling", "metric_minute", "metric_retention", "client_ids", "ended_process", "deleted_wf_spec", "migration_work", "node_timeout", "rest_is_over", "incident_filling", "wf_run_deadline", "failure_hold", "limit_key", "permit_review", "batch", "delivery_retention", "wf_run_delay", "wf_run_expiry", "worker_check", "job_versions_check", "idempotency_key", "key_guard", "webhook_delivery", "late_event", "next_slice", "subject_created_ms", "batch_attempt")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    SLEEP_FIELD_NUMBER: _ClassVar[int]
    EVENT_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    TASK_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    TASK_RETRY_FIELD_NUMBER: _ClassVar[int]
    EVENT_RETENTION_FIELD_NUMBER: _ClassVar[int]
    CORRELATED_EVENT_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_RETENTION_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_ACTION_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_START_FIELD_NUMBER: _ClassVar[int]
    TASK_WORKER_SILENCE_FIELD_NUMBER: _ClassVar[int]
    BULK_WORK_FIELD_NUMBER: _ClassVar[int]
    INDEX_FILLING_FIELD_NUMBER: _ClassVar[int]
    METRIC_MINUTE_FIELD_NUMBER: _ClassVar[int]
    METRIC_RETENTION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_IDS_FIELD_NUMBER: _ClassVar[int]
    ENDED_PROCESS_FIELD_NUMBER: _ClassVar[int]
    DELETED_WF_SPEC_FIELD_NUMBER: _ClassVar[int]
    MIGRATION_WORK_FIELD_NUMBER: _ClassVar[int]
    NODE_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    REST_IS_OVER_FIELD_NUMBER: _ClassVar[int]
    INCIDENT_FILLING_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_DEADLINE_FIELD_NUMBER: _ClassVar[int]
    FAILURE_HOLD_FIELD_NUMBER: _ClassVar[int]
    LIMIT_KEY_FIELD_NUMBER: _ClassVar[int]
    PERMIT_REVIEW_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_RETENTION_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_DELAY_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    WORKER_CHECK_FIELD_NUMBER: _ClassVar[int]
    JOB_VERSIONS_CHECK_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_GUARD_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_DELIVERY_FIELD_NUMBER: _ClassVar[int]
    LATE_EVENT_FIELD_NUMBER: _ClassVar[int]
    NEXT_SLICE_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    BATCH_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    sleep: _ids_pb2.NodeRunId
    event_timeout: _ids_pb2.NodeRunId
    task_timeout: AttemptRef
    task_retry: _ids_pb2.TaskRunId
    event_retention: _ids_pb2.ExternalEventId
    correlated_event_expiry: _ids_pb2.CorrelatedEventId
    wf_run_retention: _ids_pb2.WfRunId
    user_task_action: UserTaskAction
    scheduled_start: ScheduledStart
    task_worker_silence: TaskWorkerRef
    bulk_work: BulkWork
    index_filling: IndexFilling
    metric_minute: int
    metric_retention: int
    client_ids: _empty_pb2.Empty
    ended_process: ForgetNode
    deleted_wf_spec: _ids_pb2.WfSpecId
    migration_work: MigrationWork
    node_timeout: _ids_pb2.NodeRunId
    rest_is_over: _empty_pb2.Empty
    incident_filling: IncidentFilling
    wf_run_deadline: _ids_pb2.WfRunId
    failure_hold: _ids_pb2.NodeRunId
    limit_key: _permits_pb2.LimitId
    permit_review: _empty_pb2.Empty
    batch: DeferredMessage
    delivery_retention: bytes
    wf_run_delay: _ids_pb2.WfRunId
    wf_run_expiry: _ids_pb2.WfRunId
    worker_check: bytes
    job_versions_check: _ids_pb2.TaskDefId
    idempotency_key: bytes
    key_guard: _ids_pb2.CorrelatedEventId
    webhook_delivery: _ids_pb2.WfRunId
    late_event: _ids_pb2.CorrelatedEventId
    next_slice: _empty_pb2.Empty
    subject_created_ms: int
    batch_attempt: int
    def __init__(self, tenant: _Optional[str] = ..., sleep: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., event_timeout: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., task_timeout: _Optional[_Union[AttemptRef, _Mapping]] = ..., task_retry: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., event_retention: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ..., correlated_event_expiry: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., wf_run_retention: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., user_task_action: _Optional[_Union[UserTaskAction, _Mapping]] = ..., scheduled_start: _Optional[_Union[ScheduledStart, _Mapping]] = ..., task_worker_silence: _Optional[_Union[TaskWorkerRef, _Mapping]] = ..., bulk_work: _Optional[_Union[BulkWork, _Mapping]] = ..., index_filling: _Optional[_Union[IndexFilling, _Mapping]] = ..., metric_minute: _Optional[int] = ..., metric_retention: _Optional[int] = ..., client_ids: _Optional[_Union[_empty_pb2.Empty, _Mapping]] = ..., ended_process: _Optional[_Union[ForgetNode, _Mapping]] = ..., deleted_wf_spec: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., migration_work: _Optional[_Union[MigrationWork, _Mapping]] = ..., node_timeout: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., rest_is_over: _Optional[_Union[_empty_pb2.Empty, _Mapping]] = ..., incident_filling: _Optional[_Union[IncidentFilling, _Mapping]] = ..., wf_run_deadline: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., failure_hold: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., limit_key: _Optional[_Union[_permits_pb2.LimitId, _Mapping]] = ..., permit_review: _Optional[_Union[_empty_pb2.Empty, _Mapping]] = ..., batch: _Optional[_Union[DeferredMessage, _Mapping]] = ..., delivery_retention: _Optional[bytes] = ..., wf_run_delay: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., wf_run_expiry: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., worker_check: _Optional[bytes] = ..., job_versions_check: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., idempotency_key: _Optional[bytes] = ..., key_guard: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., webhook_delivery: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., late_event: _Optional[_Union[_ids_pb2.CorrelatedEventId, _Mapping]] = ..., next_slice: _Optional[_Union[_empty_pb2.Empty, _Mapping]] = ..., subject_created_ms: _Optional[int] = ..., batch_attempt: _Optional[int] = ...) -> None: ...

class PermitGrant(_message.Message):
    __slots__ = ("permit",)
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    permit: _permits_pb2.Permit
    def __init__(self, permit: _Optional[_Union[_permits_pb2.Permit, _Mapping]] = ...) -> None: ...

class PermitUpdate(_message.Message):
    __slots__ = ("limit", "id", "has_started", "is_release", "closes_until_ms", "is_abandoned")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    HAS_STARTED_FIELD_NUMBER: _ClassVar[int]
    IS_RELEASE_FIELD_NUMBER: _ClassVar[int]
    CLOSES_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    IS_ABANDONED_FIELD_NUMBER: _ClassVar[int]
    limit: _permits_pb2.LimitId
    id: str
    has_started: bool
    is_release: bool
    closes_until_ms: int
    is_abandoned: bool
    def __init__(self, limit: _Optional[_Union[_permits_pb2.LimitId, _Mapping]] = ..., id: _Optional[str] = ..., has_started: _Optional[bool] = ..., is_release: _Optional[bool] = ..., closes_until_ms: _Optional[int] = ..., is_abandoned: _Optional[bool] = ...) -> None: ...

class LimitClosure(_message.Message):
    __slots__ = ("name", "until_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    until_ms: int
    def __init__(self, name: _Optional[str] = ..., until_ms: _Optional[int] = ...) -> None: ...

class LimitSweep(_message.Message):
    __slots__ = ("start", "stop", "reviews")
    START_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    REVIEWS_FIELD_NUMBER: _ClassVar[int]
    start: bytes
    stop: bytes
    reviews: bool
    def __init__(self, start: _Optional[bytes] = ..., stop: _Optional[bytes] = ..., reviews: _Optional[bool] = ...) -> None: ...

class RemainingKeys(_message.Message):
    __slots__ = ("start", "stop")
    START_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    start: bytes
    stop: bytes
    def __init__(self, start: _Optional[bytes] = ..., stop: _Optional[bytes] = ...) -> None: ...

class PermitReview(_message.Message):
    __slots__ = ("limit", "start")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    limit: _permits_pb2.LimitId
    start: bytes
    def __init__(self, limit: _Optional[_Union[_permits_pb2.LimitId, _Mapping]] = ..., start: _Optional[bytes] = ...) -> None: ...

class SentEvent(_message.Message):
    __slots__ = ("receipt", "to_key", "to_run", "expects_refusal")
    RECEIPT_FIELD_NUMBER: _ClassVar[int]
    TO_KEY_FIELD_NUMBER: _ClassVar[int]
    TO_RUN_FIELD_NUMBER: _ClassVar[int]
    EXPECTS_REFUSAL_FIELD_NUMBER: _ClassVar[int]
    receipt: EventReceipt
    to_key: _event_requests_pb2.PutCorrelatedEventRequest
    to_run: _event_requests_pb2.PutExternalEventRequest
    expects_refusal: bool
    def __init__(self, receipt: _Optional[_Union[EventReceipt, _Mapping]] = ..., to_key: _Optional[_Union[_event_requests_pb2.PutCorrelatedEventRequest, _Mapping]] = ..., to_run: _Optional[_Union[_event_requests_pb2.PutExternalEventRequest, _Mapping]] = ..., expects_refusal: _Optional[bool] = ...) -> None: ...

class EventReceipt(_message.Message):
    __slots__ = ("sender", "incarnation", "refusal", "id", "time_ms", "event")
    SENDER_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    sender: _ids_pb2.NodeRunId
    incarnation: str
    refusal: str
    id: str
    time_ms: int
    event: str
    def __init__(self, sender: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., incarnation: _Optional[str] = ..., refusal: _Optional[str] = ..., id: _Optional[str] = ..., time_ms: _Optional[int] = ..., event: _Optional[str] = ...) -> None: ...

class SwitchOrigin(_message.Message):
    __slots__ = ("head", "pinned", "inputs", "time_ms", "sequence", "has_heap", "plan")
    HEAD_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    HAS_HEAP_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    head: str
    pinned: _containers.RepeatedScalarFieldContainer[str]
    inputs: _containers.RepeatedScalarFieldContainer[str]
    time_ms: int
    sequence: int
    has_heap: bool
    plan: SwitchPlan
    def __init__(self, head: _Optional[str] = ..., pinned: _Optional[_Iterable[str]] = ..., inputs: _Optional[_Iterable[str]] = ..., time_ms: _Optional[int] = ..., sequence: _Optional[int] = ..., has_heap: _Optional[bool] = ..., plan: _Optional[_Union[SwitchPlan, _Mapping]] = ...) -> None: ...

class SwitchPlan(_message.Message):
    __slots__ = ("old", "new", "fingerprints", "comparison")
    OLD_FIELD_NUMBER: _ClassVar[int]
    NEW_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINTS_FIELD_NUMBER: _ClassVar[int]
    COMPARISON_FIELD_NUMBER: _ClassVar[int]
    old: _ids_pb2.WfSpecId
    new: _ids_pb2.WfSpecId
    fingerprints: _containers.RepeatedScalarFieldContainer[str]
    comparison: bytes
    def __init__(self, old: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., new: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., fingerprints: _Optional[_Iterable[str]] = ..., comparison: _Optional[bytes] = ...) -> None: ...

class PutSwitchPlan(_message.Message):
    __slots__ = ("migrate", "wf_run_id", "is_for_rule", "plan")
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    IS_FOR_RULE_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    migrate: _repairs_pb2.RepairAction.Migrate
    wf_run_id: _ids_pb2.WfRunId
    is_for_rule: bool
    plan: SwitchPlan
    def __init__(self, migrate: _Optional[_Union[_repairs_pb2.RepairAction.Migrate, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., is_for_rule: _Optional[bool] = ..., plan: _Optional[_Union[SwitchPlan, _Mapping]] = ...) -> None: ...

class BatchedEvent(_message.Message):
    __slots__ = ("event", "for_run", "number")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    FOR_RUN_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    event: _external_event_pb2.CorrelatedEvent
    for_run: _external_event_pb2.ExternalEvent
    number: int
    def __init__(self, event: _Optional[_Union[_external_event_pb2.CorrelatedEvent, _Mapping]] = ..., for_run: _Optional[_Union[_external_event_pb2.ExternalEvent, _Mapping]] = ..., number: _Optional[int] = ...) -> None: ...

class ServedVersions(_message.Message):
    __slots__ = ("revisions", "unnamed")
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    UNNAMED_FIELD_NUMBER: _ClassVar[int]
    revisions: _containers.RepeatedScalarFieldContainer[int]
    unnamed: int
    def __init__(self, revisions: _Optional[_Iterable[int]] = ..., unnamed: _Optional[int] = ...) -> None: ...

class Computation(_message.Message):
    __slots__ = ("id", "tenant", "thread", "spent", "time_ms", "limit", "turns")
    ID_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    THREAD_FIELD_NUMBER: _ClassVar[int]
    SPENT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    tenant: str
    thread: _ids_pb2.NodeRunId
    spent: int
    time_ms: int
    limit: _node_run_pb2.Failure
    turns: _containers.RepeatedCompositeFieldContainer[Turn]
    def __init__(self, id: _Optional[bytes] = ..., tenant: _Optional[str] = ..., thread: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., spent: _Optional[int] = ..., time_ms: _Optional[int] = ..., limit: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ..., turns: _Optional[_Iterable[_Union[Turn, _Mapping]]] = ...) -> None: ...

class DetachedWork(_message.Message):
    __slots__ = ("purpose", "spent", "time_ms", "used_ms", "position")
    PURPOSE_FIELD_NUMBER: _ClassVar[int]
    SPENT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    USED_MS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    purpose: bytes
    spent: int
    time_ms: int
    used_ms: int
    position: bytes
    def __init__(self, purpose: _Optional[bytes] = ..., spent: _Optional[int] = ..., time_ms: _Optional[int] = ..., used_ms: _Optional[int] = ..., position: _Optional[bytes] = ...) -> None: ...
