import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import schedules_pb2 as _schedules_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ScheduledWfRun(_message.Message):
    __slots__ = ("id", "wf_spec_id", "variables", "parent_wf_run_id", "cron_expression", "created_at", "equivalent_cron_expression", "options", "state", "interval_seconds", "task_signature", "next_times", "counts_from_start", "has_bounded_jitter")
    class VariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    PARENT_WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    CRON_EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    EQUIVALENT_CRON_EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TASK_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    NEXT_TIMES_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FROM_START_FIELD_NUMBER: _ClassVar[int]
    HAS_BOUNDED_JITTER_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ScheduledWfRunId
    wf_spec_id: _ids_pb2.WfSpecId
    variables: _containers.MessageMap[str, _values_pb2.VariableValue]
    parent_wf_run_id: _ids_pb2.WfRunId
    cron_expression: str
    created_at: _timestamp_pb2.Timestamp
    equivalent_cron_expression: str
    options: _schedules_pb2.ScheduleOptions
    state: _schedules_pb2.ScheduleState
    interval_seconds: int
    task_signature: str
    next_times: _containers.RepeatedCompositeFieldContainer[_timestamp_pb2.Timestamp]
    counts_from_start: bool
    has_bounded_jitter: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., variables: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., parent_wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., cron_expression: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., equivalent_cron_expression: _Optional[str] = ..., options: _Optional[_Union[_schedules_pb2.ScheduleOptions, _Mapping]] = ..., state: _Optional[_Union[_schedules_pb2.ScheduleState, _Mapping]] = ..., interval_seconds: _Optional[int] = ..., task_signature: _Optional[str] = ..., next_times: _Optional[_Iterable[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]]] = ..., counts_from_start: _Optional[bool] = ..., has_bounded_jitter: _Optional[bool] = ...) -> None: ...
