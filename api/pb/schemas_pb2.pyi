import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import task_run_pb2 as _task_run_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WorkflowSchema(_message.Message):
    __slots__ = ("inputs", "result", "events", "forms")
    class EventsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class FormsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    FORMS_FIELD_NUMBER: _ClassVar[int]
    inputs: str
    result: str
    events: _containers.ScalarMap[str, str]
    forms: _containers.ScalarMap[str, str]
    def __init__(self, inputs: _Optional[str] = ..., result: _Optional[str] = ..., events: _Optional[_Mapping[str, str]] = ..., forms: _Optional[_Mapping[str, str]] = ...) -> None: ...

class WrongField(_message.Message):
    __slots__ = ("path", "expected", "reason")
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    path: str
    expected: str
    reason: str
    def __init__(self, path: _Optional[str] = ..., expected: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class WrongFields(_message.Message):
    __slots__ = ("fields",)
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedCompositeFieldContainer[WrongField]
    def __init__(self, fields: _Optional[_Iterable[_Union[WrongField, _Mapping]]] = ...) -> None: ...

class CheckEventRequest(_message.Message):
    __slots__ = ("external_event_def_id", "content", "wf_spec_id")
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    external_event_def_id: _ids_pb2.ExternalEventDefId
    content: _values_pb2.VariableValue
    wf_spec_id: _ids_pb2.WfSpecId
    def __init__(self, external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ...) -> None: ...

class ListSchemasRequest(_message.Message):
    __slots__ = ("prefix", "bookmark")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    bookmark: bytes
    def __init__(self, prefix: _Optional[str] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class SchemaList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[ListedSchema]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[ListedSchema, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class ListedSchema(_message.Message):
    __slots__ = ("kind", "name", "schema", "may_send", "may_read", "failures")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        WORKFLOW: _ClassVar[ListedSchema.Kind]
        JOB: _ClassVar[ListedSchema.Kind]
        EVENT: _ClassVar[ListedSchema.Kind]
        KEYED_EVENT: _ClassVar[ListedSchema.Kind]
        REQUEST: _ClassVar[ListedSchema.Kind]
        FORM: _ClassVar[ListedSchema.Kind]
        TASK: _ClassVar[ListedSchema.Kind]
        FAILURE: _ClassVar[ListedSchema.Kind]
    WORKFLOW: ListedSchema.Kind
    JOB: ListedSchema.Kind
    EVENT: ListedSchema.Kind
    KEYED_EVENT: ListedSchema.Kind
    REQUEST: ListedSchema.Kind
    FORM: ListedSchema.Kind
    TASK: ListedSchema.Kind
    FAILURE: ListedSchema.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_FIELD_NUMBER: _ClassVar[int]
    MAY_SEND_FIELD_NUMBER: _ClassVar[int]
    MAY_READ_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    kind: ListedSchema.Kind
    name: str
    schema: str
    may_send: bool
    may_read: bool
    failures: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, kind: _Optional[_Union[ListedSchema.Kind, str]] = ..., name: _Optional[str] = ..., schema: _Optional[str] = ..., may_send: _Optional[bool] = ..., may_read: _Optional[bool] = ..., failures: _Optional[_Iterable[str]] = ...) -> None: ...

class ConvertInputsRequest(_message.Message):
    __slots__ = ("id", "wf_spec_name", "json", "will_wait")
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    WILL_WAIT_FIELD_NUMBER: _ClassVar[int]
    id: str
    wf_spec_name: str
    json: str
    will_wait: bool
    def __init__(self, id: _Optional[str] = ..., wf_spec_name: _Optional[str] = ..., json: _Optional[str] = ..., will_wait: _Optional[bool] = ...) -> None: ...

class ConvertEventRequest(_message.Message):
    __slots__ = ("external_event_def_id", "json", "wf_run_id")
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    external_event_def_id: _ids_pb2.ExternalEventDefId
    json: str
    wf_run_id: _ids_pb2.WfRunId
    def __init__(self, external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., json: _Optional[str] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class ConvertAnswerRequest(_message.Message):
    __slots__ = ("user_task_run_id", "scheduled_time", "name", "json", "user_id")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    scheduled_time: _timestamp_pb2.Timestamp
    name: str
    json: str
    user_id: str
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., name: _Optional[str] = ..., json: _Optional[str] = ..., user_id: _Optional[str] = ...) -> None: ...

class ConvertCallRequest(_message.Message):
    __slots__ = ("task_run_id", "variables")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    variables: _containers.RepeatedCompositeFieldContainer[_task_run_pb2.VarNameAndVal]
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., variables: _Optional[_Iterable[_Union[_task_run_pb2.VarNameAndVal, _Mapping]]] = ...) -> None: ...

class ConvertedCall(_message.Message):
    __slots__ = ("json",)
    JSON_FIELD_NUMBER: _ClassVar[int]
    json: str
    def __init__(self, json: _Optional[str] = ...) -> None: ...

class ConvertReportRequest(_message.Message):
    __slots__ = ("task_run_id", "name", "failure", "json")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    name: str
    failure: str
    json: str
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., name: _Optional[str] = ..., failure: _Optional[str] = ..., json: _Optional[str] = ...) -> None: ...

class ListCallFilesRequest(_message.Message):
    __slots__ = ("task_run_id", "name", "attempt_number")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    name: str
    attempt_number: int
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., name: _Optional[str] = ..., attempt_number: _Optional[int] = ...) -> None: ...

class CallFiles(_message.Message):
    __slots__ = ("wf_run_id", "names")
    class NamesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    names: _containers.ScalarMap[str, str]
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., names: _Optional[_Mapping[str, str]] = ...) -> None: ...

class GetOutcomeRequest(_message.Message):
    __slots__ = ("wf_run_id", "wf_spec_name", "request", "request_guid", "wait")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    REQUEST_GUID_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    wf_spec_name: str
    request: _ids_pb2.ExternalEventDefId
    request_guid: str
    wait: bool
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., wf_spec_name: _Optional[str] = ..., request: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., request_guid: _Optional[str] = ..., wait: _Optional[bool] = ...) -> None: ...

class Outcome(_message.Message):
    __slots__ = ("status", "is_held", "json", "failure_name", "failure_message")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    IS_HELD_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    FAILURE_NAME_FIELD_NUMBER: _ClassVar[int]
    FAILURE_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    status: _enums_pb2.LHStatus
    is_held: bool
    json: str
    failure_name: str
    failure_message: str
    def __init__(self, status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., is_held: _Optional[bool] = ..., json: _Optional[str] = ..., failure_name: _Optional[str] = ..., failure_message: _Optional[str] = ...) -> None: ...
