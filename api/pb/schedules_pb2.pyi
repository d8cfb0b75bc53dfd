import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Overlap(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OVERLAP_ALLOW: _ClassVar[Overlap]
    OVERLAP_SKIP: _ClassVar[Overlap]
    OVERLAP_QUEUE: _ClassVar[Overlap]
    OVERLAP_REPLACE: _ClassVar[Overlap]

class Roll(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ROLL_UNSPECIFIED: _ClassVar[Roll]
    ROLL_NEVER: _ClassVar[Roll]
    ROLL_BEFORE: _ClassVar[Roll]
    ROLL_AFTER: _ClassVar[Roll]
OVERLAP_ALLOW: Overlap
OVERLAP_SKIP: Overlap
OVERLAP_QUEUE: Overlap
OVERLAP_REPLACE: Overlap
ROLL_UNSPECIFIED: Roll
ROLL_NEVER: Roll
ROLL_BEFORE: Roll
ROLL_AFTER: Roll

class TimeZone(_message.Message):
    __slots__ = ("name", "version", "transitions", "offsets")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    TRANSITIONS_FIELD_NUMBER: _ClassVar[int]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    transitions: _containers.RepeatedScalarFieldContainer[int]
    offsets: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., transitions: _Optional[_Iterable[int]] = ..., offsets: _Optional[_Iterable[int]] = ...) -> None: ...

class ScheduleOptions(_message.Message):
    __slots__ = ("time_zone", "overlap", "catch_up_seconds", "time_variable", "expires_ms", "headers", "calendar")
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    OVERLAP_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TIME_VARIABLE_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    CALENDAR_FIELD_NUMBER: _ClassVar[int]
    time_zone: TimeZone
    overlap: Overlap
    catch_up_seconds: int
    time_variable: str
    expires_ms: int
    headers: _containers.RepeatedCompositeFieldContainer[_values_pb2.Header]
    calendar: ScheduleCalendar
    def __init__(self, time_zone: _Optional[_Union[TimeZone, _Mapping]] = ..., overlap: _Optional[_Union[Overlap, str]] = ..., catch_up_seconds: _Optional[int] = ..., time_variable: _Optional[str] = ..., expires_ms: _Optional[int] = ..., headers: _Optional[_Iterable[_Union[_values_pb2.Header, _Mapping]]] = ..., calendar: _Optional[_Union[ScheduleCalendar, _Mapping]] = ...) -> None: ...

class ScheduleCalendar(_message.Message):
    __slots__ = ("start_ms", "end_ms", "phase_seconds", "jitter_seconds", "skipped_days", "working_days", "roll")
    START_MS_FIELD_NUMBER: _ClassVar[int]
    END_MS_FIELD_NUMBER: _ClassVar[int]
    PHASE_SECONDS_FIELD_NUMBER: _ClassVar[int]
    JITTER_SECONDS_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_DAYS_FIELD_NUMBER: _ClassVar[int]
    WORKING_DAYS_FIELD_NUMBER: _ClassVar[int]
    ROLL_FIELD_NUMBER: _ClassVar[int]
    start_ms: int
    end_ms: int
    phase_seconds: int
    jitter_seconds: int
    skipped_days: _containers.RepeatedScalarFieldContainer[int]
    working_days: WorkingDays
    roll: Roll
    def __init__(self, start_ms: _Optional[int] = ..., end_ms: _Optional[int] = ..., phase_seconds: _Optional[int] = ..., jitter_seconds: _Optional[int] = ..., skipped_days: _Optional[_Iterable[int]] = ..., working_days: _Optional[_Union[WorkingDays, _Mapping]] = ..., roll: _Optional[_Union[Roll, str]] = ...) -> None: ...

class WorkingDays(_message.Message):
    __slots__ = ("weekend", "exceptions", "years")
    WEEKEND_FIELD_NUMBER: _ClassVar[int]
    EXCEPTIONS_FIELD_NUMBER: _ClassVar[int]
    YEARS_FIELD_NUMBER: _ClassVar[int]
    weekend: _containers.RepeatedScalarFieldContainer[int]
    exceptions: _containers.RepeatedScalarFieldContainer[int]
    years: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, weekend: _Optional[_Iterable[int]] = ..., exceptions: _Optional[_Iterable[int]] = ..., years: _Optional[_Iterable[int]] = ...) -> None: ...

class Firing(_message.Message):
    __slots__ = ("time", "cause", "outcome", "wf_run_id", "status", "error_message", "count", "last_time", "caller")
    class Cause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CRON: _ClassVar[Firing.Cause]
        TRIGGER: _ClassVar[Firing.Cause]
        BACKFILL: _ClassVar[Firing.Cause]
    CRON: Firing.Cause
    TRIGGER: Firing.Cause
    BACKFILL: Firing.Cause
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STARTED: _ClassVar[Firing.Outcome]
        SKIPPED_OVERLAP: _ClassVar[Firing.Outcome]
        SKIPPED_MISSED: _ClassVar[Firing.Outcome]
        SKIPPED_PAUSED: _ClassVar[Firing.Outcome]
        FAILED_TO_START: _ClassVar[Firing.Outcome]
    STARTED: Firing.Outcome
    SKIPPED_OVERLAP: Firing.Outcome
    SKIPPED_MISSED: Firing.Outcome
    SKIPPED_PAUSED: Firing.Outcome
    FAILED_TO_START: Firing.Outcome
    TIME_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LAST_TIME_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    cause: Firing.Cause
    outcome: Firing.Outcome
    wf_run_id: _ids_pb2.WfRunId
    status: _enums_pb2.LHStatus
    error_message: str
    count: int
    last_time: _timestamp_pb2.Timestamp
    caller: str
    def __init__(self, time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[_Union[Firing.Cause, str]] = ..., outcome: _Optional[_Union[Firing.Outcome, str]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., error_message: _Optional[str] = ..., count: _Optional[int] = ..., last_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., caller: _Optional[str] = ...) -> None: ...

class ScheduleState(_message.Message):
    __slots__ = ("paused", "next_time", "major_version", "revision", "started", "skipped_overlap", "skipped_missed", "skipped_paused", "failed_to_start", "recent", "running", "queued", "backfill", "backfill_total", "failed", "failures", "backfill_id", "backfill_caller")
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    NEXT_TIME_FIELD_NUMBER: _ClassVar[int]
    MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_OVERLAP_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_MISSED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_PAUSED_FIELD_NUMBER: _ClassVar[int]
    FAILED_TO_START_FIELD_NUMBER: _ClassVar[int]
    RECENT_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    BACKFILL_FIELD_NUMBER: _ClassVar[int]
    BACKFILL_TOTAL_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    BACKFILL_ID_FIELD_NUMBER: _ClassVar[int]
    BACKFILL_CALLER_FIELD_NUMBER: _ClassVar[int]
    paused: bool
    next_time: _timestamp_pb2.Timestamp
    major_version: int
    revision: int
    started: int
    skipped_overlap: int
    skipped_missed: int
    skipped_paused: int
    failed_to_start: int
    recent: _containers.RepeatedCompositeFieldContainer[Firing]
    running: _containers.RepeatedCompositeFieldContainer[Firing]
    queued: _containers.RepeatedCompositeFieldContainer[_timestamp_pb2.Timestamp]
    backfill: _containers.RepeatedCompositeFieldContainer[_timestamp_pb2.Timestamp]
    backfill_total: int
    failed: int
    failures: _containers.RepeatedCompositeFieldContainer[Firing]
    backfill_id: str
    backfill_caller: str
    def __init__(self, paused: _Optional[bool] = ..., next_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., major_version: _Optional[int] = ..., revision: _Optional[int] = ..., started: _Optional[int] = ..., skipped_overlap: _Optional[int] = ..., skipped_missed: _Optional[int] = ..., skipped_paused: _Optional[int] = ..., failed_to_start: _Optional[int] = ..., recent: _Optional[_Iterable[_Union[Firing, _Mapping]]] = ..., running: _Optional[_Iterable[_Union[Firing, _Mapping]]] = ..., queued: _Optional[_Iterable[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]]] = ..., backfill: _Optional[_Iterable[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]]] = ..., backfill_total: _Optional[int] = ..., failed: _Optional[int] = ..., failures: _Optional[_Iterable[_Union[Firing, _Mapping]]] = ..., backfill_id: _Optional[str] = ..., backfill_caller: _Optional[str] = ...) -> None: ...

class ScheduledBy(_message.Message):
    __slots__ = ("schedule_id", "time", "cause", "caller")
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    schedule_id: _ids_pb2.ScheduledWfRunId
    time: _timestamp_pb2.Timestamp
    cause: Firing.Cause
    caller: str
    def __init__(self, schedule_id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[_Union[Firing.Cause, str]] = ..., caller: _Optional[str] = ...) -> None: ...
