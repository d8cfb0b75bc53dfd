from konik.api.pb import expressions_pb2 as _expressions_pb2
from konik.api.pb import wf_spec_pb2 as _wf_spec_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PutStandaloneTaskRequest(_message.Message):
    __slots__ = ("task", "inputs", "fingerprint", "is_of_caller", "module", "limits_digest", "is_named", "retention_seconds", "types", "searchable", "has_default_name")
    TASK_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    IS_OF_CALLER_FIELD_NUMBER: _ClassVar[int]
    MODULE_FIELD_NUMBER: _ClassVar[int]
    LIMITS_DIGEST_FIELD_NUMBER: _ClassVar[int]
    IS_NAMED_FIELD_NUMBER: _ClassVar[int]
    RETENTION_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    SEARCHABLE_FIELD_NUMBER: _ClassVar[int]
    HAS_DEFAULT_NAME_FIELD_NUMBER: _ClassVar[int]
    task: _expressions_pb2.TaskNode
    inputs: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.VariableDef]
    fingerprint: str
    is_of_caller: bool
    module: str
    limits_digest: str
    is_named: bool
    retention_seconds: int
    types: str
    searchable: _containers.RepeatedCompositeFieldContainer[_wf_spec_pb2.IndexedInput]
    has_default_name: bool
    def __init__(self, task: _Optional[_Union[_expressions_pb2.TaskNode, _Mapping]] = ..., inputs: _Optional[_Iterable[_Union[_expressions_pb2.VariableDef, _Mapping]]] = ..., fingerprint: _Optional[str] = ..., is_of_caller: _Optional[bool] = ..., module: _Optional[str] = ..., limits_digest: _Optional[str] = ..., is_named: _Optional[bool] = ..., retention_seconds: _Optional[int] = ..., types: _Optional[str] = ..., searchable: _Optional[_Iterable[_Union[_wf_spec_pb2.IndexedInput, _Mapping]]] = ..., has_default_name: _Optional[bool] = ...) -> None: ...

class TaskOptions(_message.Message):
    __slots__ = ("task", "fields", "masked", "defaulted")
    TASK_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    DEFAULTED_FIELD_NUMBER: _ClassVar[int]
    task: _expressions_pb2.TaskNode
    fields: _containers.RepeatedScalarFieldContainer[str]
    masked: _containers.RepeatedScalarFieldContainer[str]
    defaulted: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, task: _Optional[_Union[_expressions_pb2.TaskNode, _Mapping]] = ..., fields: _Optional[_Iterable[str]] = ..., masked: _Optional[_Iterable[str]] = ..., defaulted: _Optional[_Iterable[int]] = ...) -> None: ...
