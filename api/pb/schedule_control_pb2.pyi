import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import schedules_pb2 as _schedules_pb2
from konik.api.pb import scheduled_wf_run_pb2 as _scheduled_wf_run_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BackfillScheduleRequest(_message.Message):
    __slots__ = ("id", "start", "end")
    ID_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ScheduledWfRunId
    start: _timestamp_pb2.Timestamp
    end: _timestamp_pb2.Timestamp
    def __init__(self, id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class RefreshTimeZoneRequest(_message.Message):
    __slots__ = ("id", "time_zone")
    ID_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ScheduledWfRunId
    time_zone: _schedules_pb2.TimeZone
    def __init__(self, id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., time_zone: _Optional[_Union[_schedules_pb2.TimeZone, _Mapping]] = ...) -> None: ...

class EditScheduleRequest(_message.Message):
    __slots__ = ("id", "paths", "cron_expression", "interval_seconds", "options", "variables", "removed_variables")
    class VariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    CRON_EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    REMOVED_VARIABLES_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ScheduledWfRunId
    paths: _containers.RepeatedScalarFieldContainer[str]
    cron_expression: str
    interval_seconds: int
    options: _schedules_pb2.ScheduleOptions
    variables: _containers.MessageMap[str, _values_pb2.VariableValue]
    removed_variables: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., paths: _Optional[_Iterable[str]] = ..., cron_expression: _Optional[str] = ..., interval_seconds: _Optional[int] = ..., options: _Optional[_Union[_schedules_pb2.ScheduleOptions, _Mapping]] = ..., variables: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., removed_variables: _Optional[_Iterable[str]] = ...) -> None: ...
