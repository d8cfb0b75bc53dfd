import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import task_requests_pb2 as _task_requests_pb2
from konik.api.pb import verdicts_pb2 as _verdicts_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WorkRequest(_message.Message):
    __slots__ = ("worker", "reports", "polls", "held", "chunks", "tasks", "process", "shared_polls", "withdraws", "keepalive", "previous_mailbox", "gives_verdicts", "verdicts")
    WORKER_FIELD_NUMBER: _ClassVar[int]
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    POLLS_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    CHUNKS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    SHARED_POLLS_FIELD_NUMBER: _ClassVar[int]
    WITHDRAWS_FIELD_NUMBER: _ClassVar[int]
    KEEPALIVE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_MAILBOX_FIELD_NUMBER: _ClassVar[int]
    GIVES_VERDICTS_FIELD_NUMBER: _ClassVar[int]
    VERDICTS_FIELD_NUMBER: _ClassVar[int]
    worker: _task_requests_pb2.PollTaskRequest
    reports: _containers.RepeatedCompositeFieldContainer[_task_requests_pb2.ReportTaskRun]
    polls: int
    held: HeldAttempts
    chunks: _containers.RepeatedCompositeFieldContainer[StreamChunk]
    tasks: _task_requests_pb2.TaskSet
    process: str
    shared_polls: _containers.RepeatedScalarFieldContainer[bytes]
    withdraws: bool
    keepalive: bool
    previous_mailbox: str
    gives_verdicts: bool
    verdicts: _containers.RepeatedCompositeFieldContainer[_verdicts_pb2.ValueVerdict]
    def __init__(self, worker: _Optional[_Union[_task_requests_pb2.PollTaskRequest, _Mapping]] = ..., reports: _Optional[_Iterable[_Union[_task_requests_pb2.ReportTaskRun, _Mapping]]] = ..., polls: _Optional[int] = ..., held: _Optional[_Union[HeldAttempts, _Mapping]] = ..., chunks: _Optional[_Iterable[_Union[StreamChunk, _Mapping]]] = ..., tasks: _Optional[_Union[_task_requests_pb2.TaskSet, _Mapping]] = ..., process: _Optional[str] = ..., shared_polls: _Optional[_Iterable[bytes]] = ..., withdraws: _Optional[bool] = ..., keepalive: _Optional[bool] = ..., previous_mailbox: _Optional[str] = ..., gives_verdicts: _Optional[bool] = ..., verdicts: _Optional[_Iterable[_Union[_verdicts_pb2.ValueVerdict, _Mapping]]] = ...) -> None: ...

class StreamChunk(_message.Message):
    __slots__ = ("task_run_id", "attempt_number", "scheduled_at", "name", "offset", "pieces", "is_complete", "has_failed", "tags")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    PIECES_FIELD_NUMBER: _ClassVar[int]
    IS_COMPLETE_FIELD_NUMBER: _ClassVar[int]
    HAS_FAILED_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    attempt_number: int
    scheduled_at: _timestamp_pb2.Timestamp
    name: str
    offset: int
    pieces: _containers.RepeatedScalarFieldContainer[str]
    is_complete: bool
    has_failed: bool
    tags: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., attempt_number: _Optional[int] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., name: _Optional[str] = ..., offset: _Optional[int] = ..., pieces: _Optional[_Iterable[str]] = ..., is_complete: _Optional[bool] = ..., has_failed: _Optional[bool] = ..., tags: _Optional[_Iterable[str]] = ...) -> None: ...

class HeldAttempts(_message.Message):
    __slots__ = ("process", "attempts")
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    process: str
    attempts: _containers.RepeatedCompositeFieldContainer[HeldAttempt]
    def __init__(self, process: _Optional[str] = ..., attempts: _Optional[_Iterable[_Union[HeldAttempt, _Mapping]]] = ...) -> None: ...

class HeldAttempt(_message.Message):
    __slots__ = ("task_run_id", "attempt_number", "is_killed")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    IS_KILLED_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    attempt_number: int
    is_killed: bool
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., attempt_number: _Optional[int] = ..., is_killed: _Optional[bool] = ...) -> None: ...

class WorkResponse(_message.Message):
    __slots__ = ("tasks", "timeouts_s", "accepted", "refused", "cancelled", "shared_polls", "has_withdrawn", "overdue", "is_lagging", "leader_rank", "keepalive", "mailbox", "expected", "worker", "questions")
    TASKS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUTS_S_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    SHARED_POLLS_FIELD_NUMBER: _ClassVar[int]
    HAS_WITHDRAWN_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_FIELD_NUMBER: _ClassVar[int]
    IS_LAGGING_FIELD_NUMBER: _ClassVar[int]
    LEADER_RANK_FIELD_NUMBER: _ClassVar[int]
    KEEPALIVE_FIELD_NUMBER: _ClassVar[int]
    MAILBOX_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    QUESTIONS_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[_task_requests_pb2.ScheduledTask]
    timeouts_s: _containers.RepeatedScalarFieldContainer[int]
    accepted: _containers.RepeatedScalarFieldContainer[int]
    refused: _containers.RepeatedCompositeFieldContainer[RefusedReport]
    cancelled: _containers.RepeatedCompositeFieldContainer[HeldAttempt]
    shared_polls: _containers.RepeatedScalarFieldContainer[bytes]
    has_withdrawn: bool
    overdue: _containers.RepeatedCompositeFieldContainer[HeldAttempt]
    is_lagging: bool
    leader_rank: int
    keepalive: bool
    mailbox: str
    expected: _containers.RepeatedCompositeFieldContainer[HeldAttempt]
    worker: bytes
    questions: _containers.RepeatedCompositeFieldContainer[_verdicts_pb2.ValueQuestion]
    def __init__(self, tasks: _Optional[_Iterable[_Union[_task_requests_pb2.ScheduledTask, _Mapping]]] = ..., timeouts_s: _Optional[_Iterable[int]] = ..., accepted: _Optional[_Iterable[int]] = ..., refused: _Optional[_Iterable[_Union[RefusedReport, _Mapping]]] = ..., cancelled: _Optional[_Iterable[_Union[HeldAttempt, _Mapping]]] = ..., shared_polls: _Optional[_Iterable[bytes]] = ..., has_withdrawn: _Optional[bool] = ..., overdue: _Optional[_Iterable[_Union[HeldAttempt, _Mapping]]] = ..., is_lagging: _Optional[bool] = ..., leader_rank: _Optional[int] = ..., keepalive: _Optional[bool] = ..., mailbox: _Optional[str] = ..., expected: _Optional[_Iterable[_Union[HeldAttempt, _Mapping]]] = ..., worker: _Optional[bytes] = ..., questions: _Optional[_Iterable[_Union[_verdicts_pb2.ValueQuestion, _Mapping]]] = ...) -> None: ...

class RefusedReport(_message.Message):
    __slots__ = ("number", "code", "message")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    number: int
    code: int
    message: str
    def __init__(self, number: _Optional[int] = ..., code: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...
