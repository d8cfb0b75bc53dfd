import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import expressions_pb2 as _expressions_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TaskDef(_message.Message):
    __slots__ = ("id", "input_vars", "created_at", "return_type", "description", "revisions")
    ID_FIELD_NUMBER: _ClassVar[int]
    INPUT_VARS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    RETURN_TYPE_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.TaskDefId
    input_vars: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.VariableDef]
    created_at: _timestamp_pb2.Timestamp
    return_type: _values_pb2.ReturnType
    description: str
    revisions: _containers.RepeatedCompositeFieldContainer[TaskDefRevision]
    def __init__(self, id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., input_vars: _Optional[_Iterable[_Union[_expressions_pb2.VariableDef, _Mapping]]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., return_type: _Optional[_Union[_values_pb2.ReturnType, _Mapping]] = ..., description: _Optional[str] = ..., revisions: _Optional[_Iterable[_Union[TaskDefRevision, _Mapping]]] = ...) -> None: ...

class TaskDefRevision(_message.Message):
    __slots__ = ("fingerprint", "input_vars", "return_type", "signature", "is_forced", "begins_stored_result", "adds_members")
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    INPUT_VARS_FIELD_NUMBER: _ClassVar[int]
    RETURN_TYPE_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    IS_FORCED_FIELD_NUMBER: _ClassVar[int]
    BEGINS_STORED_RESULT_FIELD_NUMBER: _ClassVar[int]
    ADDS_MEMBERS_FIELD_NUMBER: _ClassVar[int]
    fingerprint: str
    input_vars: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.VariableDef]
    return_type: _values_pb2.ReturnType
    signature: str
    is_forced: bool
    begins_stored_result: bool
    adds_members: bool
    def __init__(self, fingerprint: _Optional[str] = ..., input_vars: _Optional[_Iterable[_Union[_expressions_pb2.VariableDef, _Mapping]]] = ..., return_type: _Optional[_Union[_values_pb2.ReturnType, _Mapping]] = ..., signature: _Optional[str] = ..., is_forced: _Optional[bool] = ..., begins_stored_result: _Optional[bool] = ..., adds_members: _Optional[bool] = ...) -> None: ...
