from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class VariableMutationType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ASSIGN: _ClassVar[VariableMutationType]
    ADD: _ClassVar[VariableMutationType]
    EXTEND: _ClassVar[VariableMutationType]
    SUBTRACT: _ClassVar[VariableMutationType]
    MULTIPLY: _ClassVar[VariableMutationType]
    DIVIDE: _ClassVar[VariableMutationType]
    REMOVE_IF_PRESENT: _ClassVar[VariableMutationType]
    REMOVE_INDEX: _ClassVar[VariableMutationType]
    REMOVE_KEY: _ClassVar[VariableMutationType]
    AND: _ClassVar[VariableMutationType]
    OR: _ClassVar[VariableMutationType]
    POW: _ClassVar[VariableMutationType]
ASSIGN: VariableMutationType
ADD: VariableMutationType
EXTEND: VariableMutationType
SUBTRACT: VariableMutationType
MULTIPLY: VariableMutationType
DIVIDE: VariableMutationType
REMOVE_IF_PRESENT: VariableMutationType
REMOVE_INDEX: VariableMutationType
REMOVE_KEY: VariableMutationType
AND: VariableMutationType
OR: VariableMutationType
POW: VariableMutationType

class VariableAssignment(_message.Message):
    __slots__ = ("json_path", "lh_path", "variable_name", "literal_value", "format_string", "node_output", "expression", "struct_builder", "size_of", "map_builder", "program", "target_type", "masked")
    class FormatString(_message.Message):
        __slots__ = ("format", "args")
        FORMAT_FIELD_NUMBER: _ClassVar[int]
        ARGS_FIELD_NUMBER: _ClassVar[int]
        format: VariableAssignment
        args: _containers.RepeatedCompositeFieldContainer[VariableAssignment]
        def __init__(self, format: _Optional[_Union[VariableAssignment, _Mapping]] = ..., args: _Optional[_Iterable[_Union[VariableAssignment, _Mapping]]] = ...) -> None: ...
    class NodeOutputReference(_message.Message):
        __slots__ = ("node_name",)
        NODE_NAME_FIELD_NUMBER: _ClassVar[int]
        node_name: str
        def __init__(self, node_name: _Optional[str] = ...) -> None: ...
    class SizeOf(_message.Message):
        __slots__ = ("operand",)
        OPERAND_FIELD_NUMBER: _ClassVar[int]
        operand: VariableAssignment
        def __init__(self, operand: _Optional[_Union[VariableAssignment, _Mapping]] = ...) -> None: ...
    class Expression(_message.Message):
        __slots__ = ("lhs", "mutation_type", "comparator", "rhs")
        LHS_FIELD_NUMBER: _ClassVar[int]
        MUTATION_TYPE_FIELD_NUMBER: _ClassVar[int]
        COMPARATOR_FIELD_NUMBER: _ClassVar[int]
        RHS_FIELD_NUMBER: _ClassVar[int]
        lhs: VariableAssignment
        mutation_type: VariableMutationType
        comparator: _values_pb2.Comparator
        rhs: VariableAssignment
        def __init__(self, lhs: _Optional[_Union[VariableAssignment, _Mapping]] = ..., mutation_type: _Optional[_Union[VariableMutationType, str]] = ..., comparator: _Optional[_Union[_values_pb2.Comparator, str]] = ..., rhs: _Optional[_Union[VariableAssignment, _Mapping]] = ...) -> None: ...
    JSON_PATH_FIELD_NUMBER: _ClassVar[int]
    LH_PATH_FIELD_NUMBER: _ClassVar[int]
    VARIABLE_NAME_FIELD_NUMBER: _ClassVar[int]
    LITERAL_VALUE_FIELD_NUMBER: _ClassVar[int]
    FORMAT_STRING_FIELD_NUMBER: _ClassVar[int]
    NODE_OUTPUT_FIELD_NUMBER: _ClassVar[int]
    EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    STRUCT_BUILDER_FIELD_NUMBER: _ClassVar[int]
    SIZE_OF_FIELD_NUMBER: _ClassVar[int]
    MAP_BUILDER_FIELD_NUMBER: _ClassVar[int]
    PROGRAM_FIELD_NUMBER: _ClassVar[int]
    TARGET_TYPE_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    json_path: str
    lh_path: LHPath
    variable_name: str
    literal_value: _values_pb2.VariableValue
    format_string: VariableAssignment.FormatString
    node_output: VariableAssignment.NodeOutputReference
    expression: VariableAssignment.Expression
    struct_builder: StructBuilder
    size_of: VariableAssignment.SizeOf
    map_builder: MapBuilder
    program: str
    target_type: _values_pb2.TypeDefinition
    masked: bool
    def __init__(self, json_path: _Optional[str] = ..., lh_path: _Optional[_Union[LHPath, _Mapping]] = ..., variable_name: _Optional[str] = ..., literal_value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., format_string: _Optional[_Union[VariableAssignment.FormatString, _Mapping]] = ..., node_output: _Optional[_Union[VariableAssignment.NodeOutputReference, _Mapping]] = ..., expression: _Optional[_Union[VariableAssignment.Expression, _Mapping]] = ..., struct_builder: _Optional[_Union[StructBuilder, _Mapping]] = ..., size_of: _Optional[_Union[VariableAssignment.SizeOf, _Mapping]] = ..., map_builder: _Optional[_Union[MapBuilder, _Mapping]] = ..., program: _Optional[str] = ..., target_type: _Optional[_Union[_values_pb2.TypeDefinition, _Mapping]] = ..., masked: _Optional[bool] = ...) -> None: ...

class StructBuilder(_message.Message):
    __slots__ = ("struct_def_id", "value")
    STRUCT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    struct_def_id: _ids_pb2.StructDefId
    value: InlineStructBuilder
    def __init__(self, struct_def_id: _Optional[_Union[_ids_pb2.StructDefId, _Mapping]] = ..., value: _Optional[_Union[InlineStructBuilder, _Mapping]] = ...) -> None: ...

class InlineStructBuilder(_message.Message):
    __slots__ = ("fields",)
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: InlineStructFieldValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[InlineStructFieldValue, _Mapping]] = ...) -> None: ...
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.MessageMap[str, InlineStructFieldValue]
    def __init__(self, fields: _Optional[_Mapping[str, InlineStructFieldValue]] = ...) -> None: ...

class InlineStructFieldValue(_message.Message):
    __slots__ = ("simple_value", "sub_structure")
    SIMPLE_VALUE_FIELD_NUMBER: _ClassVar[int]
    SUB_STRUCTURE_FIELD_NUMBER: _ClassVar[int]
    simple_value: VariableAssignment
    sub_structure: InlineStructBuilder
    def __init__(self, simple_value: _Optional[_Union[VariableAssignment, _Mapping]] = ..., sub_structure: _Optional[_Union[InlineStructBuilder, _Mapping]] = ...) -> None: ...

class MapBuilder(_message.Message):
    __slots__ = ("entries", "map_type")
    class Entry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: VariableAssignment
        value: VariableAssignment
        def __init__(self, key: _Optional[_Union[VariableAssignment, _Mapping]] = ..., value: _Optional[_Union[VariableAssignment, _Mapping]] = ...) -> None: ...
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    MAP_TYPE_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[MapBuilder.Entry]
    map_type: _values_pb2.InlineMapDef
    def __init__(self, entries: _Optional[_Iterable[_Union[MapBuilder.Entry, _Mapping]]] = ..., map_type: _Optional[_Union[_values_pb2.InlineMapDef, _Mapping]] = ...) -> None: ...

class VariableMutation(_message.Message):
    __slots__ = ("lhs_name", "lhs_json_path", "lhs_lh_path", "operation", "rhs_assignment", "literal_value", "node_output")
    class NodeOutputSource(_message.Message):
        __slots__ = ("jsonpath", "lh_path")
        JSONPATH_FIELD_NUMBER: _ClassVar[int]
        LH_PATH_FIELD_NUMBER: _ClassVar[int]
        jsonpath: str
        lh_path: LHPath
        def __init__(self, jsonpath: _Optional[str] = ..., lh_path: _Optional[_Union[LHPath, _Mapping]] = ...) -> None: ...
    LHS_NAME_FIELD_NUMBER: _ClassVar[int]
    LHS_JSON_PATH_FIELD_NUMBER: _ClassVar[int]
    LHS_LH_PATH_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    RHS_ASSIGNMENT_FIELD_NUMBER: _ClassVar[int]
    LITERAL_VALUE_FIELD_NUMBER: _ClassVar[int]
    NODE_OUTPUT_FIELD_NUMBER: _ClassVar[int]
    lhs_name: str
    lhs_json_path: str
    lhs_lh_path: LHPath
    operation: VariableMutationType
    rhs_assignment: VariableAssignment
    literal_value: _values_pb2.VariableValue
    node_output: VariableMutation.NodeOutputSource
    def __init__(self, lhs_name: _Optional[str] = ..., lhs_json_path: _Optional[str] = ..., lhs_lh_path: _Optional[_Union[LHPath, _Mapping]] = ..., operation: _Optional[_Union[VariableMutationType, str]] = ..., rhs_assignment: _Optional[_Union[VariableAssignment, _Mapping]] = ..., literal_value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., node_output: _Optional[_Union[VariableMutation.NodeOutputSource, _Mapping]] = ...) -> None: ...

class VariableDef(_message.Message):
    __slots__ = ("type", "name", "default_value", "masked_value", "type_def")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_VALUE_FIELD_NUMBER: _ClassVar[int]
    MASKED_VALUE_FIELD_NUMBER: _ClassVar[int]
    TYPE_DEF_FIELD_NUMBER: _ClassVar[int]
    type: _enums_pb2.VariableType
    name: str
    default_value: _values_pb2.VariableValue
    masked_value: bool
    type_def: _values_pb2.TypeDefinition
    def __init__(self, type: _Optional[_Union[_enums_pb2.VariableType, str]] = ..., name: _Optional[str] = ..., default_value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., masked_value: _Optional[bool] = ..., type_def: _Optional[_Union[_values_pb2.TypeDefinition, _Mapping]] = ...) -> None: ...

class UTActionTrigger(_message.Message):
    __slots__ = ("task", "cancel", "reassign", "delay_seconds", "hook", "is_notification", "takes_assignment")
    class UTHook(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ON_ARRIVAL: _ClassVar[UTActionTrigger.UTHook]
        ON_TASK_ASSIGNED: _ClassVar[UTActionTrigger.UTHook]
    ON_ARRIVAL: UTActionTrigger.UTHook
    ON_TASK_ASSIGNED: UTActionTrigger.UTHook
    class UTACancel(_message.Message):
        __slots__ = ()
        def __init__(self) -> None: ...
    class UTATask(_message.Message):
        __slots__ = ("task", "mutations")
        TASK_FIELD_NUMBER: _ClassVar[int]
        MUTATIONS_FIELD_NUMBER: _ClassVar[int]
        task: TaskNode
        mutations: _containers.RepeatedCompositeFieldContainer[VariableMutation]
        def __init__(self, task: _Optional[_Union[TaskNode, _Mapping]] = ..., mutations: _Optional[_Iterable[_Union[VariableMutation, _Mapping]]] = ...) -> None: ...
    class UTAReassign(_message.Message):
        __slots__ = ("user_id", "user_group")
        USER_ID_FIELD_NUMBER: _ClassVar[int]
        USER_GROUP_FIELD_NUMBER: _ClassVar[int]
        user_id: VariableAssignment
        user_group: VariableAssignment
        def __init__(self, user_id: _Optional[_Union[VariableAssignment, _Mapping]] = ..., user_group: _Optional[_Union[VariableAssignment, _Mapping]] = ...) -> None: ...
    TASK_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    REASSIGN_FIELD_NUMBER: _ClassVar[int]
    DELAY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    HOOK_FIELD_NUMBER: _ClassVar[int]
    IS_NOTIFICATION_FIELD_NUMBER: _ClassVar[int]
    TAKES_ASSIGNMENT_FIELD_NUMBER: _ClassVar[int]
    task: UTActionTrigger.UTATask
    cancel: UTActionTrigger.UTACancel
    reassign: UTActionTrigger.UTAReassign
    delay_seconds: VariableAssignment
    hook: UTActionTrigger.UTHook
    is_notification: bool
    takes_assignment: bool
    def __init__(self, task: _Optional[_Union[UTActionTrigger.UTATask, _Mapping]] = ..., cancel: _Optional[_Union[UTActionTrigger.UTACancel, _Mapping]] = ..., reassign: _Optional[_Union[UTActionTrigger.UTAReassign, _Mapping]] = ..., delay_seconds: _Optional[_Union[VariableAssignment, _Mapping]] = ..., hook: _Optional[_Union[UTActionTrigger.UTHook, str]] = ..., is_notification: _Optional[bool] = ..., takes_assignment: _Optional[bool] = ...) -> None: ...

class ExponentialBackoffRetryPolicy(_message.Message):
    __slots__ = ("base_interval_ms", "max_delay_ms", "multiplier", "jitter")
    BASE_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    MULTIPLIER_FIELD_NUMBER: _ClassVar[int]
    JITTER_FIELD_NUMBER: _ClassVar[int]
    base_interval_ms: int
    max_delay_ms: int
    multiplier: float
    jitter: float
    def __init__(self, base_interval_ms: _Optional[int] = ..., max_delay_ms: _Optional[int] = ..., multiplier: _Optional[float] = ..., jitter: _Optional[float] = ...) -> None: ...

class TaskNode(_message.Message):
    __slots__ = ("task_def_id", "dynamic_task", "timeout_seconds", "retries", "exponential_backoff", "variables", "retries_from", "timeout_from", "unlimited_retries", "non_retryable", "retry_on", "task_def_revision", "permits", "queue", "omitted")
    TASK_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    DYNAMIC_TASK_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    RETRIES_FIELD_NUMBER: _ClassVar[int]
    EXPONENTIAL_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    RETRIES_FROM_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FROM_FIELD_NUMBER: _ClassVar[int]
    UNLIMITED_RETRIES_FIELD_NUMBER: _ClassVar[int]
    NON_RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    RETRY_ON_FIELD_NUMBER: _ClassVar[int]
    TASK_DEF_REVISION_FIELD_NUMBER: _ClassVar[int]
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    OMITTED_FIELD_NUMBER: _ClassVar[int]
    task_def_id: _ids_pb2.TaskDefId
    dynamic_task: VariableAssignment
    timeout_seconds: int
    retries: int
    exponential_backoff: ExponentialBackoffRetryPolicy
    variables: _containers.RepeatedCompositeFieldContainer[VariableAssignment]
    retries_from: VariableAssignment
    timeout_from: VariableAssignment
    unlimited_retries: bool
    non_retryable: _containers.RepeatedScalarFieldContainer[str]
    retry_on: _containers.RepeatedScalarFieldContainer[str]
    task_def_revision: int
    permits: _containers.RepeatedCompositeFieldContainer[PermitRequest]
    queue: VariableAssignment
    omitted: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, task_def_id: _Optional[_Union[_ids_pb2.TaskDefId, _Mapping]] = ..., dynamic_task: _Optional[_Union[VariableAssignment, _Mapping]] = ..., timeout_seconds: _Optional[int] = ..., retries: _Optional[int] = ..., exponential_backoff: _Optional[_Union[ExponentialBackoffRetryPolicy, _Mapping]] = ..., variables: _Optional[_Iterable[_Union[VariableAssignment, _Mapping]]] = ..., retries_from: _Optional[_Union[VariableAssignment, _Mapping]] = ..., timeout_from: _Optional[_Union[VariableAssignment, _Mapping]] = ..., unlimited_retries: _Optional[bool] = ..., non_retryable: _Optional[_Iterable[str]] = ..., retry_on: _Optional[_Iterable[str]] = ..., task_def_revision: _Optional[int] = ..., permits: _Optional[_Iterable[_Union[PermitRequest, _Mapping]]] = ..., queue: _Optional[_Union[VariableAssignment, _Mapping]] = ..., omitted: _Optional[_Iterable[int]] = ...) -> None: ...

class PermitRequest(_message.Message):
    __slots__ = ("limit", "key", "cost", "priority", "share", "weight")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    limit: str
    key: VariableAssignment
    cost: VariableAssignment
    priority: VariableAssignment
    share: VariableAssignment
    weight: VariableAssignment
    def __init__(self, limit: _Optional[str] = ..., key: _Optional[_Union[VariableAssignment, _Mapping]] = ..., cost: _Optional[_Union[VariableAssignment, _Mapping]] = ..., priority: _Optional[_Union[VariableAssignment, _Mapping]] = ..., share: _Optional[_Union[VariableAssignment, _Mapping]] = ..., weight: _Optional[_Union[VariableAssignment, _Mapping]] = ...) -> None: ...

class LHPath(_message.Message):
    __slots__ = ("path",)
    class Selector(_message.Message):
        __slots__ = ("key", "index", "dynamic")
        KEY_FIELD_NUMBER: _ClassVar[int]
        INDEX_FIELD_NUMBER: _ClassVar[int]
        DYNAMIC_FIELD_NUMBER: _ClassVar[int]
        key: str
        index: int
        dynamic: VariableAssignment
        def __init__(self, key: _Optional[str] = ..., index: _Optional[int] = ..., dynamic: _Optional[_Union[VariableAssignment, _Mapping]] = ...) -> None: ...
    PATH_FIELD_NUMBER: _ClassVar[int]
    path: _containers.RepeatedCompositeFieldContainer[LHPath.Selector]
    def __init__(self, path: _Optional[_Iterable[_Union[LHPath.Selector, _Mapping]]] = ...) -> None: ...
