import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import forms_pb2 as _forms_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class StartFormList(_message.Message):
    __slots__ = ("wf_spec_names",)
    WF_SPEC_NAMES_FIELD_NUMBER: _ClassVar[int]
    wf_spec_names: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, wf_spec_names: _Optional[_Iterable[str]] = ...) -> None: ...

class GetStartFormRequest(_message.Message):
    __slots__ = ("wf_spec_name", "key")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    key: str
    def __init__(self, wf_spec_name: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class StartForm(_message.Message):
    __slots__ = ("id", "schema", "types")
    class TypesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.TypeDefinition
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.TypeDefinition, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    schema: str
    types: _containers.MessageMap[str, _values_pb2.TypeDefinition]
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., schema: _Optional[str] = ..., types: _Optional[_Mapping[str, _values_pb2.TypeDefinition]] = ...) -> None: ...

class StartOwnRunRequest(_message.Message):
    __slots__ = ("wf_spec_name", "id", "inputs")
    class InputsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    id: _ids_pb2.WfRunId
    inputs: _containers.MessageMap[str, _values_pb2.VariableValue]
    def __init__(self, wf_spec_name: _Optional[str] = ..., id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., inputs: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ...) -> None: ...

class ListOwnRunsRequest(_message.Message):
    __slots__ = ("bookmark", "limit")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ...) -> None: ...

class OwnRunList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[OwnRun]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[OwnRun, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class OwnRun(_message.Message):
    __slots__ = ("id", "wf_spec_name", "start_time", "end_time", "stage", "inputs", "outcome", "needs_answer", "inputs_schema", "result_schema", "forms", "requests")
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    NEEDS_ANSWER_FIELD_NUMBER: _ClassVar[int]
    INPUTS_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    RESULT_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    FORMS_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    wf_spec_name: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    stage: str
    inputs: str
    outcome: OwnOutcome
    needs_answer: bool
    inputs_schema: str
    result_schema: str
    forms: _containers.RepeatedCompositeFieldContainer[_forms_pb2.Form]
    requests: _containers.RepeatedCompositeFieldContainer[OfferedRequest]
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., wf_spec_name: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., stage: _Optional[str] = ..., inputs: _Optional[str] = ..., outcome: _Optional[_Union[OwnOutcome, _Mapping]] = ..., needs_answer: _Optional[bool] = ..., inputs_schema: _Optional[str] = ..., result_schema: _Optional[str] = ..., forms: _Optional[_Iterable[_Union[_forms_pb2.Form, _Mapping]]] = ..., requests: _Optional[_Iterable[_Union[OfferedRequest, _Mapping]]] = ...) -> None: ...

class OwnOutcome(_message.Message):
    __slots__ = ("status", "json", "failure_name", "failure_message")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    FAILURE_NAME_FIELD_NUMBER: _ClassVar[int]
    FAILURE_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    status: _enums_pb2.LHStatus
    json: str
    failure_name: str
    failure_message: str
    def __init__(self, status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., json: _Optional[str] = ..., failure_name: _Optional[str] = ..., failure_message: _Optional[str] = ...) -> None: ...

class OfferedRequest(_message.Message):
    __slots__ = ("name", "schema", "type", "reply")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    schema: str
    type: _values_pb2.TypeDefinition
    reply: OwnOutcome
    def __init__(self, name: _Optional[str] = ..., schema: _Optional[str] = ..., type: _Optional[_Union[_values_pb2.TypeDefinition, _Mapping]] = ..., reply: _Optional[_Union[OwnOutcome, _Mapping]] = ...) -> None: ...

class SendOwnRequestRequest(_message.Message):
    __slots__ = ("wf_spec_name", "id", "name", "content")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    id: _ids_pb2.WfRunId
    name: str
    content: _values_pb2.VariableValue
    def __init__(self, wf_spec_name: _Optional[str] = ..., id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., name: _Optional[str] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...

class AnswerOwnFormRequest(_message.Message):
    __slots__ = ("wf_spec_name", "id", "scheduled_time", "results")
    class ResultsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_TIME_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    id: _ids_pb2.UserTaskRunId
    scheduled_time: _timestamp_pb2.Timestamp
    results: _containers.MessageMap[str, _values_pb2.VariableValue]
    def __init__(self, wf_spec_name: _Optional[str] = ..., id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., scheduled_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., results: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ...) -> None: ...

class CheckOwnUploadRequest(_message.Message):
    __slots__ = ("wf_spec_name", "id")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    id: _ids_pb2.WfRunId
    def __init__(self, wf_spec_name: _Optional[str] = ..., id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...
