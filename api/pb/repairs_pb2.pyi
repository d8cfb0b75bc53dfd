from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RepairAction(_message.Message):
    __slots__ = ("migrate", "assign", "rewind")
    class Migrate(_message.Message):
        __slots__ = ("wf_spec_id", "accept", "failed", "if_current", "from_now_on")
        WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
        ACCEPT_FIELD_NUMBER: _ClassVar[int]
        FAILED_FIELD_NUMBER: _ClassVar[int]
        IF_CURRENT_FIELD_NUMBER: _ClassVar[int]
        FROM_NOW_ON_FIELD_NUMBER: _ClassVar[int]
        wf_spec_id: _ids_pb2.WfSpecId
        accept: _containers.RepeatedScalarFieldContainer[str]
        failed: bool
        if_current: bool
        from_now_on: bool
        def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., accept: _Optional[_Iterable[str]] = ..., failed: _Optional[bool] = ..., if_current: _Optional[bool] = ..., from_now_on: _Optional[bool] = ...) -> None: ...
    class Assign(_message.Message):
        __slots__ = ("variables", "typed", "accept")
        class VariablesEntry(_message.Message):
            __slots__ = ("key", "value")
            KEY_FIELD_NUMBER: _ClassVar[int]
            VALUE_FIELD_NUMBER: _ClassVar[int]
            key: str
            value: _values_pb2.VariableValue
            def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
        VARIABLES_FIELD_NUMBER: _ClassVar[int]
        TYPED_FIELD_NUMBER: _ClassVar[int]
        ACCEPT_FIELD_NUMBER: _ClassVar[int]
        variables: _containers.MessageMap[str, _values_pb2.VariableValue]
        typed: _containers.RepeatedScalarFieldContainer[str]
        accept: _containers.RepeatedScalarFieldContainer[str]
        def __init__(self, variables: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., typed: _Optional[_Iterable[str]] = ..., accept: _Optional[_Iterable[str]] = ...) -> None: ...
    class Rewind(_message.Message):
        __slots__ = ("position", "step", "compensate", "accept")
        POSITION_FIELD_NUMBER: _ClassVar[int]
        STEP_FIELD_NUMBER: _ClassVar[int]
        COMPENSATE_FIELD_NUMBER: _ClassVar[int]
        ACCEPT_FIELD_NUMBER: _ClassVar[int]
        position: int
        step: str
        compensate: bool
        accept: _containers.RepeatedScalarFieldContainer[str]
        def __init__(self, position: _Optional[int] = ..., step: _Optional[str] = ..., compensate: _Optional[bool] = ..., accept: _Optional[_Iterable[str]] = ...) -> None: ...
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    ASSIGN_FIELD_NUMBER: _ClassVar[int]
    REWIND_FIELD_NUMBER: _ClassVar[int]
    migrate: RepairAction.Migrate
    assign: RepairAction.Assign
    rewind: RepairAction.Rewind
    def __init__(self, migrate: _Optional[_Union[RepairAction.Migrate, _Mapping]] = ..., assign: _Optional[_Union[RepairAction.Assign, _Mapping]] = ..., rewind: _Optional[_Union[RepairAction.Rewind, _Mapping]] = ...) -> None: ...

class RepairWfRunRequest(_message.Message):
    __slots__ = ("wf_run_id", "action", "reason")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    action: RepairAction
    reason: str
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., action: _Optional[_Union[RepairAction, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class RepairResult(_message.Message):
    __slots__ = ("is_done", "steps", "verdict", "unread", "outdated_forms")
    IS_DONE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    OUTDATED_FORMS_FIELD_NUMBER: _ClassVar[int]
    is_done: bool
    steps: int
    verdict: Verdict
    unread: _containers.RepeatedScalarFieldContainer[str]
    outdated_forms: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, is_done: _Optional[bool] = ..., steps: _Optional[int] = ..., verdict: _Optional[_Union[Verdict, _Mapping]] = ..., unread: _Optional[_Iterable[str]] = ..., outdated_forms: _Optional[_Iterable[str]] = ...) -> None: ...

class Verdict(_message.Message):
    __slots__ = ("kind", "findings", "moves")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SAME: _ClassVar[Verdict.Kind]
        RECOMPUTED: _ClassVar[Verdict.Kind]
        DIFFERS: _ClassVar[Verdict.Kind]
        STAYS: _ClassVar[Verdict.Kind]
    SAME: Verdict.Kind
    RECOMPUTED: Verdict.Kind
    DIFFERS: Verdict.Kind
    STAYS: Verdict.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    kind: Verdict.Kind
    findings: _containers.RepeatedCompositeFieldContainer[Finding]
    moves: bool
    def __init__(self, kind: _Optional[_Union[Verdict.Kind, str]] = ..., findings: _Optional[_Iterable[_Union[Finding, _Mapping]]] = ..., moves: _Optional[bool] = ...) -> None: ...

class Finding(_message.Message):
    __slots__ = ("kind", "text", "place", "consent")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    CONSENT_FIELD_NUMBER: _ClassVar[int]
    kind: Verdict.Kind
    text: str
    place: str
    consent: str
    def __init__(self, kind: _Optional[_Union[Verdict.Kind, str]] = ..., text: _Optional[str] = ..., place: _Optional[str] = ..., consent: _Optional[str] = ...) -> None: ...

class StepVariables(_message.Message):
    __slots__ = ("is_done", "wf_spec_id", "variables")
    class Entry(_message.Message):
        __slots__ = ("name", "before", "is_changed", "after", "masked")
        NAME_FIELD_NUMBER: _ClassVar[int]
        BEFORE_FIELD_NUMBER: _ClassVar[int]
        IS_CHANGED_FIELD_NUMBER: _ClassVar[int]
        AFTER_FIELD_NUMBER: _ClassVar[int]
        MASKED_FIELD_NUMBER: _ClassVar[int]
        name: str
        before: _values_pb2.VariableValue
        is_changed: bool
        after: _values_pb2.VariableValue
        masked: bool
        def __init__(self, name: _Optional[str] = ..., before: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., is_changed: _Optional[bool] = ..., after: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., masked: _Optional[bool] = ...) -> None: ...
    IS_DONE_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    is_done: bool
    wf_spec_id: _ids_pb2.WfSpecId
    variables: _containers.RepeatedCompositeFieldContainer[StepVariables.Entry]
    def __init__(self, is_done: _Optional[bool] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., variables: _Optional[_Iterable[_Union[StepVariables.Entry, _Mapping]]] = ...) -> None: ...
