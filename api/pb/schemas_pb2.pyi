from konik.api.pb import ids_pb2 as _ids_pb2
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
    __slots__ = ("path", "expected")
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FIELD_NUMBER: _ClassVar[int]
    path: str
    expected: str
    def __init__(self, path: _Optional[str] = ..., expected: _Optional[str] = ...) -> None: ...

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
    __slots__ = ("kind", "name", "schema", "may_send", "may_read")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        WORKFLOW: _ClassVar[ListedSchema.Kind]
        JOB: _ClassVar[ListedSchema.Kind]
        EVENT: _ClassVar[ListedSchema.Kind]
        KEYED_EVENT: _ClassVar[ListedSchema.Kind]
        REQUEST: _ClassVar[ListedSchema.Kind]
        FORM: _ClassVar[ListedSchema.Kind]
    WORKFLOW: ListedSchema.Kind
    JOB: ListedSchema.Kind
    EVENT: ListedSchema.Kind
    KEYED_EVENT: ListedSchema.Kind
    REQUEST: ListedSchema.Kind
    FORM: ListedSchema.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_FIELD_NUMBER: _ClassVar[int]
    MAY_SEND_FIELD_NUMBER: _ClassVar[int]
    MAY_READ_FIELD_NUMBER: _ClassVar[int]
    kind: ListedSchema.Kind
    name: str
    schema: str
    may_send: bool
    may_read: bool
    def __init__(self, kind: _Optional[_Union[ListedSchema.Kind, str]] = ..., name: _Optional[str] = ..., schema: _Optional[str] = ..., may_send: bool = ..., may_read: bool = ...) -> None: ...
