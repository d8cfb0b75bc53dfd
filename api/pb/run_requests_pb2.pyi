import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import schedules_pb2 as _schedules_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class IfExists(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    IF_EXISTS_FAIL: _ClassVar[IfExists]
    IF_EXISTS_USE: _ClassVar[IfExists]
    IF_EXISTS_REPLACE: _ClassVar[IfExists]
    IF_EXISTS_USE_RUNNING: _ClassVar[IfExists]
IF_EXISTS_FAIL: IfExists
IF_EXISTS_USE: IfExists
IF_EXISTS_REPLACE: IfExists
IF_EXISTS_USE_RUNNING: IfExists

class DeleteScheduledWfRunRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.ScheduledWfRunId
    def __init__(self, id: _Optional[_Union[_ids_pb2.ScheduledWfRunId, _Mapping]] = ...) -> None: ...

class DeleteWfRunRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class RunWfRequest(_message.Message):
    __slots__ = ("wf_spec_name", "major_version", "revision", "variables", "id", "parent_wf_run_id", "event_def_id", "event_content", "event_guid", "if_exists", "trace_parent", "headers", "task_signature", "delay_ms", "delay_from", "answer_with_id", "expires_ms", "expires_from", "unless_waiting", "match_times", "if_version")
    class VariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_CONTENT_FIELD_NUMBER: _ClassVar[int]
    EVENT_GUID_FIELD_NUMBER: _ClassVar[int]
    IF_EXISTS_FIELD_NUMBER: _ClassVar[int]
    TRACE_PARENT_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    TASK_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    DELAY_FROM_FIELD_NUMBER: _ClassVar[int]
    ANSWER_WITH_ID_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_FROM_FIELD_NUMBER: _ClassVar[int]
    UNLESS_WAITING_FIELD_NUMBER: _ClassVar[int]
    MATCH_TIMES_FIELD_NUMBER: _ClassVar[int]
    IF_VERSION_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    major_version: int
    revision: int
    variables: _containers.MessageMap[str, _values_pb2.VariableValue]
    id: str
    parent_wf_run_id: _ids_pb2.WfRunId
    event_def_id: _ids_pb2.ExternalEventDefId
    event_content: _values_pb2.VariableValue
    event_guid: str
    if_exists: IfExists
    trace_parent: str
    headers: _containers.RepeatedCompositeFieldContainer[_values_pb2.Header]
    task_signature: str
    delay_ms: int
    delay_from: _timestamp_pb2.Timestamp
    answer_with_id: bool
    expires_ms: int
    expires_from: _timestamp_pb2.Timestamp
    unless_waiting: bool
    match_times: bool
    if_version: _ids_pb2.WfSpecId
    def __init__(self, wf_spec_name: _Optional[str] = ..., major_version: _Optional[int] = ..., revision: _Optional[int] = ..., variables: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., id: _Optional[str] = ..., parent_wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., event_content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., event_guid: _Optional[str] = ..., if_exists: _Optional[_Union[IfExists, str]] = ..., trace_parent: _Optional[str] = ..., headers: _Optional[_Iterable[_Union[_values_pb2.Header, _Mapping]]] = ..., task_signature: _Optional[str] = ..., delay_ms: _Optional[int] = ..., delay_from: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., answer_with_id: _Optional[bool] = ..., expires_ms: _Optional[int] = ..., expires_from: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., unless_waiting: _Optional[bool] = ..., match_times: _Optional[bool] = ..., if_version: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ...) -> None: ...

class ScheduleWfRequest(_message.Message):
    __slots__ = ("id", "wf_spec_name", "major_version", "revision", "variables", "parent_wf_run_id", "cron_expression", "options", "interval_seconds", "task_signature", "must_exist", "must_be_new")
    class VariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    PARENT_WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    CRON_EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TASK_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    MUST_BE_NEW_FIELD_NUMBER: _ClassVar[int]
    id: str
    wf_spec_name: str
    major_version: int
    revision: int
    variables: _containers.MessageMap[str, _values_pb2.VariableValue]
    parent_wf_run_id: _ids_pb2.WfRunId
    cron_expression: str
    options: _schedules_pb2.ScheduleOptions
    interval_seconds: int
    task_signature: str
    must_exist: bool
    must_be_new: bool
    def __init__(self, id: _Optional[str] = ..., wf_spec_name: _Optional[str] = ..., major_version: _Optional[int] = ..., revision: _Optional[int] = ..., variables: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., parent_wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., cron_expression: _Optional[str] = ..., options: _Optional[_Union[_schedules_pb2.ScheduleOptions, _Mapping]] = ..., interval_seconds: _Optional[int] = ..., task_signature: _Optional[str] = ..., must_exist: _Optional[bool] = ..., must_be_new: _Optional[bool] = ...) -> None: ...

class StopWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "thread_run_number", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    thread_run_number: int
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., thread_run_number: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class ResumeWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "thread_run_number", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    thread_run_number: int
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., thread_run_number: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class RescueThreadRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "thread_run_number", "skip_current_node", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    SKIP_CURRENT_NODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    thread_run_number: int
    skip_current_node: bool
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., thread_run_number: _Optional[int] = ..., skip_current_node: _Optional[bool] = ..., reason: _Optional[str] = ...) -> None: ...
