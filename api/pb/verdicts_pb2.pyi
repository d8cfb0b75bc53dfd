from konik.api.pb import schemas_pb2 as _schemas_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ValueQuestion(_message.Message):
    __slots__ = ("id", "builders", "value", "owner", "is_answer")
    class Builder(_message.Message):
        __slots__ = ("task", "revision", "parameter")
        TASK_FIELD_NUMBER: _ClassVar[int]
        REVISION_FIELD_NUMBER: _ClassVar[int]
        PARAMETER_FIELD_NUMBER: _ClassVar[int]
        task: str
        revision: int
        parameter: int
        def __init__(self, task: _Optional[str] = ..., revision: _Optional[int] = ..., parameter: _Optional[int] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    BUILDERS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    IS_ANSWER_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    builders: _containers.RepeatedCompositeFieldContainer[ValueQuestion.Builder]
    value: _values_pb2.VariableValue
    owner: _containers.RepeatedScalarFieldContainer[str]
    is_answer: bool
    def __init__(self, id: _Optional[bytes] = ..., builders: _Optional[_Iterable[_Union[ValueQuestion.Builder, _Mapping]]] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., owner: _Optional[_Iterable[str]] = ..., is_answer: _Optional[bool] = ...) -> None: ...

class ValueVerdict(_message.Message):
    __slots__ = ("id", "task", "value", "fields", "wrong", "problem")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    WRONG_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    task: str
    value: _values_pb2.VariableValue
    fields: _containers.MessageMap[str, _values_pb2.VariableValue]
    wrong: _containers.RepeatedCompositeFieldContainer[_schemas_pb2.WrongField]
    problem: str
    def __init__(self, id: _Optional[bytes] = ..., task: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., fields: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., wrong: _Optional[_Iterable[_Union[_schemas_pb2.WrongField, _Mapping]]] = ..., problem: _Optional[str] = ...) -> None: ...

class ValueQuestions(_message.Message):
    __slots__ = ("questions",)
    QUESTIONS_FIELD_NUMBER: _ClassVar[int]
    questions: _containers.RepeatedCompositeFieldContainer[ValueQuestion]
    def __init__(self, questions: _Optional[_Iterable[_Union[ValueQuestion, _Mapping]]] = ...) -> None: ...

class AttachedVerdicts(_message.Message):
    __slots__ = ("verdicts",)
    VERDICTS_FIELD_NUMBER: _ClassVar[int]
    verdicts: _containers.RepeatedCompositeFieldContainer[ValueVerdict]
    def __init__(self, verdicts: _Optional[_Iterable[_Union[ValueVerdict, _Mapping]]] = ...) -> None: ...
