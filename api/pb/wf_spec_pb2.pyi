import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import expressions_pb2 as _expressions_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import values_pb2 as _values_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WfRunVariableAccessLevel(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PUBLIC_VAR: _ClassVar[WfRunVariableAccessLevel]
    PRIVATE_VAR: _ClassVar[WfRunVariableAccessLevel]
    INHERITED_VAR: _ClassVar[WfRunVariableAccessLevel]

class WaitForThreadsStrategy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WAIT_FOR_ALL: _ClassVar[WaitForThreadsStrategy]
    WAIT_FOR_FIRST: _ClassVar[WaitForThreadsStrategy]
    WAIT_FOR_ANY: _ClassVar[WaitForThreadsStrategy]
PUBLIC_VAR: WfRunVariableAccessLevel
PRIVATE_VAR: WfRunVariableAccessLevel
INHERITED_VAR: WfRunVariableAccessLevel
WAIT_FOR_ALL: WaitForThreadsStrategy
WAIT_FOR_FIRST: WaitForThreadsStrategy
WAIT_FOR_ANY: WaitForThreadsStrategy

class WfSpec(_message.Message):
    __slots__ = ("id", "created_at", "frozen_variables", "status", "thread_specs", "entrypoint_thread_name", "retention_policy", "migration", "parent_wf_spec", "module", "json_path_dialect", "input_index", "sources", "fingerprint", "job", "declares_retention")
    class ParentWfSpecReference(_message.Message):
        __slots__ = ("wf_spec_name", "wf_spec_major_version")
        WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
        WF_SPEC_MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
        wf_spec_name: str
        wf_spec_major_version: int
        def __init__(self, wf_spec_name: _Optional[str] = ..., wf_spec_major_version: _Optional[int] = ...) -> None: ...
    class ThreadSpecsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: ThreadSpec
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[ThreadSpec, _Mapping]] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    FROZEN_VARIABLES_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPECS_FIELD_NUMBER: _ClassVar[int]
    ENTRYPOINT_THREAD_NAME_FIELD_NUMBER: _ClassVar[int]
    RETENTION_POLICY_FIELD_NUMBER: _ClassVar[int]
    MIGRATION_FIELD_NUMBER: _ClassVar[int]
    PARENT_WF_SPEC_FIELD_NUMBER: _ClassVar[int]
    MODULE_FIELD_NUMBER: _ClassVar[int]
    JSON_PATH_DIALECT_FIELD_NUMBER: _ClassVar[int]
    INPUT_INDEX_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    DECLARES_RETENTION_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfSpecId
    created_at: _timestamp_pb2.Timestamp
    frozen_variables: _containers.RepeatedCompositeFieldContainer[ThreadVarDef]
    status: _enums_pb2.MetadataStatus
    thread_specs: _containers.MessageMap[str, ThreadSpec]
    entrypoint_thread_name: str
    retention_policy: WorkflowRetentionPolicy
    migration: WfSpecVersionMigration
    parent_wf_spec: WfSpec.ParentWfSpecReference
    module: str
    json_path_dialect: int
    input_index: InputIndex
    sources: _containers.RepeatedCompositeFieldContainer[SourceText]
    fingerprint: str
    job: JobVersion
    declares_retention: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., frozen_variables: _Optional[_Iterable[_Union[ThreadVarDef, _Mapping]]] = ..., status: _Optional[_Union[_enums_pb2.MetadataStatus, str]] = ..., thread_specs: _Optional[_Mapping[str, ThreadSpec]] = ..., entrypoint_thread_name: _Optional[str] = ..., retention_policy: _Optional[_Union[WorkflowRetentionPolicy, _Mapping]] = ..., migration: _Optional[_Union[WfSpecVersionMigration, _Mapping]] = ..., parent_wf_spec: _Optional[_Union[WfSpec.ParentWfSpecReference, _Mapping]] = ..., module: _Optional[str] = ..., json_path_dialect: _Optional[int] = ..., input_index: _Optional[_Union[InputIndex, _Mapping]] = ..., sources: _Optional[_Iterable[_Union[SourceText, _Mapping]]] = ..., fingerprint: _Optional[str] = ..., job: _Optional[_Union[JobVersion, _Mapping]] = ..., declares_retention: _Optional[bool] = ...) -> None: ...

class JobVersion(_message.Message):
    __slots__ = ("module", "limits_digest", "first_revision", "is_superseded", "others", "types", "searchable")
    class Function(_message.Message):
        __slots__ = ("module", "parameters")
        MODULE_FIELD_NUMBER: _ClassVar[int]
        PARAMETERS_FIELD_NUMBER: _ClassVar[int]
        module: str
        parameters: _containers.RepeatedScalarFieldContainer[str]
        def __init__(self, module: _Optional[str] = ..., parameters: _Optional[_Iterable[str]] = ...) -> None: ...
    MODULE_FIELD_NUMBER: _ClassVar[int]
    LIMITS_DIGEST_FIELD_NUMBER: _ClassVar[int]
    FIRST_REVISION_FIELD_NUMBER: _ClassVar[int]
    IS_SUPERSEDED_FIELD_NUMBER: _ClassVar[int]
    OTHERS_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    SEARCHABLE_FIELD_NUMBER: _ClassVar[int]
    module: str
    limits_digest: str
    first_revision: int
    is_superseded: bool
    others: _containers.RepeatedCompositeFieldContainer[JobVersion.Function]
    types: str
    searchable: _containers.RepeatedCompositeFieldContainer[IndexedInput]
    def __init__(self, module: _Optional[str] = ..., limits_digest: _Optional[str] = ..., first_revision: _Optional[int] = ..., is_superseded: _Optional[bool] = ..., others: _Optional[_Iterable[_Union[JobVersion.Function, _Mapping]]] = ..., types: _Optional[str] = ..., searchable: _Optional[_Iterable[_Union[IndexedInput, _Mapping]]] = ...) -> None: ...

class InputIndex(_message.Message):
    __slots__ = ("fields", "unindexed")
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    UNINDEXED_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedCompositeFieldContainer[IndexedInput]
    unindexed: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, fields: _Optional[_Iterable[_Union[IndexedInput, _Mapping]]] = ..., unindexed: _Optional[_Iterable[str]] = ...) -> None: ...

class IndexedInput(_message.Message):
    __slots__ = ("path", "keys", "form", "default_value", "has_words")
    class Form(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        TEXT: _ClassVar[IndexedInput.Form]
        NUMBER: _ClassVar[IndexedInput.Form]
        BOOLEAN: _ClassVar[IndexedInput.Form]
        UUID: _ClassVar[IndexedInput.Form]
    TEXT: IndexedInput.Form
    NUMBER: IndexedInput.Form
    BOOLEAN: IndexedInput.Form
    UUID: IndexedInput.Form
    PATH_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    FORM_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_VALUE_FIELD_NUMBER: _ClassVar[int]
    HAS_WORDS_FIELD_NUMBER: _ClassVar[int]
    path: str
    keys: _containers.RepeatedScalarFieldContainer[str]
    form: IndexedInput.Form
    default_value: _values_pb2.VariableValue
    has_words: bool
    def __init__(self, path: _Optional[str] = ..., keys: _Optional[_Iterable[str]] = ..., form: _Optional[_Union[IndexedInput.Form, str]] = ..., default_value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., has_words: _Optional[bool] = ...) -> None: ...

class WorkflowRetentionPolicy(_message.Message):
    __slots__ = ("seconds_after_wf_termination", "steps_kept", "seconds_holding_failures")
    SECONDS_AFTER_WF_TERMINATION_FIELD_NUMBER: _ClassVar[int]
    STEPS_KEPT_FIELD_NUMBER: _ClassVar[int]
    SECONDS_HOLDING_FAILURES_FIELD_NUMBER: _ClassVar[int]
    seconds_after_wf_termination: int
    steps_kept: int
    seconds_holding_failures: int
    def __init__(self, seconds_after_wf_termination: _Optional[int] = ..., steps_kept: _Optional[int] = ..., seconds_holding_failures: _Optional[int] = ...) -> None: ...

class SourceText(_message.Message):
    __slots__ = ("name", "file", "first_line", "text")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FILE_FIELD_NUMBER: _ClassVar[int]
    FIRST_LINE_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    name: str
    file: str
    first_line: int
    text: str
    def __init__(self, name: _Optional[str] = ..., file: _Optional[str] = ..., first_line: _Optional[int] = ..., text: _Optional[str] = ...) -> None: ...

class JsonIndex(_message.Message):
    __slots__ = ("field_path", "field_type")
    FIELD_PATH_FIELD_NUMBER: _ClassVar[int]
    FIELD_TYPE_FIELD_NUMBER: _ClassVar[int]
    field_path: str
    field_type: _enums_pb2.VariableType
    def __init__(self, field_path: _Optional[str] = ..., field_type: _Optional[_Union[_enums_pb2.VariableType, str]] = ...) -> None: ...

class ThreadVarDef(_message.Message):
    __slots__ = ("var_def", "required", "searchable", "json_indexes", "access_level", "readable")
    VAR_DEF_FIELD_NUMBER: _ClassVar[int]
    REQUIRED_FIELD_NUMBER: _ClassVar[int]
    SEARCHABLE_FIELD_NUMBER: _ClassVar[int]
    JSON_INDEXES_FIELD_NUMBER: _ClassVar[int]
    ACCESS_LEVEL_FIELD_NUMBER: _ClassVar[int]
    READABLE_FIELD_NUMBER: _ClassVar[int]
    var_def: _expressions_pb2.VariableDef
    required: bool
    searchable: bool
    json_indexes: _containers.RepeatedCompositeFieldContainer[JsonIndex]
    access_level: WfRunVariableAccessLevel
    readable: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, var_def: _Optional[_Union[_expressions_pb2.VariableDef, _Mapping]] = ..., required: _Optional[bool] = ..., searchable: _Optional[bool] = ..., json_indexes: _Optional[_Iterable[_Union[JsonIndex, _Mapping]]] = ..., access_level: _Optional[_Union[WfRunVariableAccessLevel, str]] = ..., readable: _Optional[_Iterable[str]] = ...) -> None: ...

class ThreadSpec(_message.Message):
    __slots__ = ("nodes", "variable_defs", "interrupt_defs", "retention_policy", "temporaries", "deadline", "awaited")
    class NodesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Node
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Node, _Mapping]] = ...) -> None: ...
    NODES_FIELD_NUMBER: _ClassVar[int]
    VARIABLE_DEFS_FIELD_NUMBER: _ClassVar[int]
    INTERRUPT_DEFS_FIELD_NUMBER: _ClassVar[int]
    RETENTION_POLICY_FIELD_NUMBER: _ClassVar[int]
    TEMPORARIES_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    AWAITED_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.MessageMap[str, Node]
    variable_defs: _containers.RepeatedCompositeFieldContainer[ThreadVarDef]
    interrupt_defs: _containers.RepeatedCompositeFieldContainer[InterruptDef]
    retention_policy: ThreadRetentionPolicy
    temporaries: _containers.RepeatedScalarFieldContainer[str]
    deadline: _expressions_pb2.VariableAssignment
    awaited: _expressions_pb2.VariableAssignment
    def __init__(self, nodes: _Optional[_Mapping[str, Node]] = ..., variable_defs: _Optional[_Iterable[_Union[ThreadVarDef, _Mapping]]] = ..., interrupt_defs: _Optional[_Iterable[_Union[InterruptDef, _Mapping]]] = ..., retention_policy: _Optional[_Union[ThreadRetentionPolicy, _Mapping]] = ..., temporaries: _Optional[_Iterable[str]] = ..., deadline: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., awaited: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...

class ThreadRetentionPolicy(_message.Message):
    __slots__ = ("seconds_after_thread_termination",)
    SECONDS_AFTER_THREAD_TERMINATION_FIELD_NUMBER: _ClassVar[int]
    seconds_after_thread_termination: int
    def __init__(self, seconds_after_thread_termination: _Optional[int] = ...) -> None: ...

class InterruptDef(_message.Message):
    __slots__ = ("external_event_def_id", "handler_spec_name", "replies", "concurrent", "drops_earlier", "by_starter")
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    HANDLER_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    CONCURRENT_FIELD_NUMBER: _ClassVar[int]
    DROPS_EARLIER_FIELD_NUMBER: _ClassVar[int]
    BY_STARTER_FIELD_NUMBER: _ClassVar[int]
    external_event_def_id: _ids_pb2.ExternalEventDefId
    handler_spec_name: str
    replies: bool
    concurrent: bool
    drops_earlier: bool
    by_starter: bool
    def __init__(self, external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., handler_spec_name: _Optional[str] = ..., replies: _Optional[bool] = ..., concurrent: _Optional[bool] = ..., drops_earlier: _Optional[bool] = ..., by_starter: _Optional[bool] = ...) -> None: ...

class StartThreadNode(_message.Message):
    __slots__ = ("thread_spec_name", "variables")
    class VariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _expressions_pb2.VariableAssignment
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    thread_spec_name: str
    variables: _containers.MessageMap[str, _expressions_pb2.VariableAssignment]
    def __init__(self, thread_spec_name: _Optional[str] = ..., variables: _Optional[_Mapping[str, _expressions_pb2.VariableAssignment]] = ...) -> None: ...

class StartMultipleThreadsNode(_message.Message):
    __slots__ = ("thread_spec_name", "variables", "iterable", "group")
    class VariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _expressions_pb2.VariableAssignment
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    ITERABLE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    thread_spec_name: str
    variables: _containers.MessageMap[str, _expressions_pb2.VariableAssignment]
    iterable: _expressions_pb2.VariableAssignment
    group: ThreadGroup
    def __init__(self, thread_spec_name: _Optional[str] = ..., variables: _Optional[_Mapping[str, _expressions_pb2.VariableAssignment]] = ..., iterable: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., group: _Optional[_Union[ThreadGroup, _Mapping]] = ...) -> None: ...

class ThreadGroup(_message.Message):
    __slots__ = ("branches", "count", "limit", "first", "counts", "is_task_group", "starts_all", "finishes_all")
    BRANCHES_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    IS_TASK_GROUP_FIELD_NUMBER: _ClassVar[int]
    STARTS_ALL_FIELD_NUMBER: _ClassVar[int]
    FINISHES_ALL_FIELD_NUMBER: _ClassVar[int]
    branches: _containers.RepeatedScalarFieldContainer[str]
    count: _expressions_pb2.VariableAssignment
    limit: _expressions_pb2.VariableAssignment
    first: bool
    counts: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.VariableAssignment]
    is_task_group: bool
    starts_all: bool
    finishes_all: bool
    def __init__(self, branches: _Optional[_Iterable[str]] = ..., count: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., limit: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., first: _Optional[bool] = ..., counts: _Optional[_Iterable[_Union[_expressions_pb2.VariableAssignment, _Mapping]]] = ..., is_task_group: _Optional[bool] = ..., starts_all: _Optional[bool] = ..., finishes_all: _Optional[bool] = ...) -> None: ...

class RunChildWfNode(_message.Message):
    __slots__ = ("wf_spec_name", "wf_spec_var", "major_version", "inputs", "child_id", "detached", "revision", "prefers_current", "passed", "defaulted")
    class InputsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _expressions_pb2.VariableAssignment
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_VAR_FIELD_NUMBER: _ClassVar[int]
    MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    CHILD_ID_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    PREFERS_CURRENT_FIELD_NUMBER: _ClassVar[int]
    PASSED_FIELD_NUMBER: _ClassVar[int]
    DEFAULTED_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    wf_spec_var: _expressions_pb2.VariableAssignment
    major_version: int
    inputs: _containers.MessageMap[str, _expressions_pb2.VariableAssignment]
    child_id: _expressions_pb2.VariableAssignment
    detached: bool
    revision: int
    prefers_current: bool
    passed: _containers.RepeatedScalarFieldContainer[str]
    defaulted: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, wf_spec_name: _Optional[str] = ..., wf_spec_var: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., major_version: _Optional[int] = ..., inputs: _Optional[_Mapping[str, _expressions_pb2.VariableAssignment]] = ..., child_id: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., detached: _Optional[bool] = ..., revision: _Optional[int] = ..., prefers_current: _Optional[bool] = ..., passed: _Optional[_Iterable[str]] = ..., defaulted: _Optional[_Iterable[str]] = ...) -> None: ...

class WaitForChildWfNode(_message.Message):
    __slots__ = ("child_wf_run_id", "child_wf_run_source_node")
    CHILD_WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    CHILD_WF_RUN_SOURCE_NODE_FIELD_NUMBER: _ClassVar[int]
    child_wf_run_id: _expressions_pb2.VariableAssignment
    child_wf_run_source_node: str
    def __init__(self, child_wf_run_id: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., child_wf_run_source_node: _Optional[str] = ...) -> None: ...

class FailureHandlerDef(_message.Message):
    __slots__ = ("handler_spec_name", "specific_failure", "any_failure_of_type")
    class LHFailureType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        FAILURE_TYPE_ERROR: _ClassVar[FailureHandlerDef.LHFailureType]
        FAILURE_TYPE_EXCEPTION: _ClassVar[FailureHandlerDef.LHFailureType]
    FAILURE_TYPE_ERROR: FailureHandlerDef.LHFailureType
    FAILURE_TYPE_EXCEPTION: FailureHandlerDef.LHFailureType
    HANDLER_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    SPECIFIC_FAILURE_FIELD_NUMBER: _ClassVar[int]
    ANY_FAILURE_OF_TYPE_FIELD_NUMBER: _ClassVar[int]
    handler_spec_name: str
    specific_failure: str
    any_failure_of_type: FailureHandlerDef.LHFailureType
    def __init__(self, handler_spec_name: _Optional[str] = ..., specific_failure: _Optional[str] = ..., any_failure_of_type: _Optional[_Union[FailureHandlerDef.LHFailureType, str]] = ...) -> None: ...

class WaitForThreadsNode(_message.Message):
    __slots__ = ("threads", "thread_list", "per_thread_failure_handlers", "strategy")
    class ThreadToWaitFor(_message.Message):
        __slots__ = ("thread_run_number",)
        THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
        thread_run_number: _expressions_pb2.VariableAssignment
        def __init__(self, thread_run_number: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...
    class ThreadsToWaitFor(_message.Message):
        __slots__ = ("threads",)
        THREADS_FIELD_NUMBER: _ClassVar[int]
        threads: _containers.RepeatedCompositeFieldContainer[WaitForThreadsNode.ThreadToWaitFor]
        def __init__(self, threads: _Optional[_Iterable[_Union[WaitForThreadsNode.ThreadToWaitFor, _Mapping]]] = ...) -> None: ...
    THREADS_FIELD_NUMBER: _ClassVar[int]
    THREAD_LIST_FIELD_NUMBER: _ClassVar[int]
    PER_THREAD_FAILURE_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    STRATEGY_FIELD_NUMBER: _ClassVar[int]
    threads: WaitForThreadsNode.ThreadsToWaitFor
    thread_list: _expressions_pb2.VariableAssignment
    per_thread_failure_handlers: _containers.RepeatedCompositeFieldContainer[FailureHandlerDef]
    strategy: WaitForThreadsStrategy
    def __init__(self, threads: _Optional[_Union[WaitForThreadsNode.ThreadsToWaitFor, _Mapping]] = ..., thread_list: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., per_thread_failure_handlers: _Optional[_Iterable[_Union[FailureHandlerDef, _Mapping]]] = ..., strategy: _Optional[_Union[WaitForThreadsStrategy, str]] = ...) -> None: ...

class ExternalEventNode(_message.Message):
    __slots__ = ("external_event_def_id", "timeout_seconds", "correlation_key", "mask_correlation_key", "gives_way", "drops_earlier", "keeps_earlier")
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_KEY_FIELD_NUMBER: _ClassVar[int]
    MASK_CORRELATION_KEY_FIELD_NUMBER: _ClassVar[int]
    GIVES_WAY_FIELD_NUMBER: _ClassVar[int]
    DROPS_EARLIER_FIELD_NUMBER: _ClassVar[int]
    KEEPS_EARLIER_FIELD_NUMBER: _ClassVar[int]
    external_event_def_id: _ids_pb2.ExternalEventDefId
    timeout_seconds: _expressions_pb2.VariableAssignment
    correlation_key: _expressions_pb2.VariableAssignment
    mask_correlation_key: bool
    gives_way: bool
    drops_earlier: bool
    keeps_earlier: bool
    def __init__(self, external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., timeout_seconds: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., correlation_key: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., mask_correlation_key: _Optional[bool] = ..., gives_way: _Optional[bool] = ..., drops_earlier: _Optional[bool] = ..., keeps_earlier: _Optional[bool] = ...) -> None: ...

class EntrypointNode(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ExitNode(_message.Message):
    __slots__ = ("failure_def", "return_content", "restart")
    FAILURE_DEF_FIELD_NUMBER: _ClassVar[int]
    RETURN_CONTENT_FIELD_NUMBER: _ClassVar[int]
    RESTART_FIELD_NUMBER: _ClassVar[int]
    failure_def: FailureDef
    return_content: _expressions_pb2.VariableAssignment
    restart: Restart
    def __init__(self, failure_def: _Optional[_Union[FailureDef, _Mapping]] = ..., return_content: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., restart: _Optional[_Union[Restart, _Mapping]] = ...) -> None: ...

class Restart(_message.Message):
    __slots__ = ("inputs",)
    class InputsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _expressions_pb2.VariableAssignment
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    inputs: _containers.MessageMap[str, _expressions_pb2.VariableAssignment]
    def __init__(self, inputs: _Optional[_Mapping[str, _expressions_pb2.VariableAssignment]] = ...) -> None: ...

class FailureDef(_message.Message):
    __slots__ = ("failure_name", "message", "content")
    FAILURE_NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    failure_name: str
    message: str
    content: _expressions_pb2.VariableAssignment
    def __init__(self, failure_name: _Optional[str] = ..., message: _Optional[str] = ..., content: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...

class Node(_message.Message):
    __slots__ = ("outgoing_edges", "failure_handlers", "entrypoint", "exit", "task", "external_event", "start_thread", "wait_for_threads", "nop", "sleep", "user_task", "start_multiple_threads", "throw_event", "wait_for_condition", "run_child_wf", "wait_for_child_wf", "acquire", "send_event", "places", "failure_edges", "timeout", "deadline", "shielded", "compensates", "shielded_if", "source", "blocks", "defaults", "action_defaults", "default_digests")
    OUTGOING_EDGES_FIELD_NUMBER: _ClassVar[int]
    FAILURE_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    ENTRYPOINT_FIELD_NUMBER: _ClassVar[int]
    EXIT_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_EVENT_FIELD_NUMBER: _ClassVar[int]
    START_THREAD_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_THREADS_FIELD_NUMBER: _ClassVar[int]
    NOP_FIELD_NUMBER: _ClassVar[int]
    SLEEP_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_FIELD_NUMBER: _ClassVar[int]
    START_MULTIPLE_THREADS_FIELD_NUMBER: _ClassVar[int]
    THROW_EVENT_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_CONDITION_FIELD_NUMBER: _ClassVar[int]
    RUN_CHILD_WF_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_CHILD_WF_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    SEND_EVENT_FIELD_NUMBER: _ClassVar[int]
    PLACES_FIELD_NUMBER: _ClassVar[int]
    FAILURE_EDGES_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    SHIELDED_FIELD_NUMBER: _ClassVar[int]
    COMPENSATES_FIELD_NUMBER: _ClassVar[int]
    SHIELDED_IF_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    BLOCKS_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    ACTION_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_DIGESTS_FIELD_NUMBER: _ClassVar[int]
    outgoing_edges: _containers.RepeatedCompositeFieldContainer[Edge]
    failure_handlers: _containers.RepeatedCompositeFieldContainer[FailureHandlerDef]
    entrypoint: EntrypointNode
    exit: ExitNode
    task: _expressions_pb2.TaskNode
    external_event: ExternalEventNode
    start_thread: StartThreadNode
    wait_for_threads: WaitForThreadsNode
    nop: NopNode
    sleep: SleepNode
    user_task: UserTaskNode
    start_multiple_threads: StartMultipleThreadsNode
    throw_event: ThrowEventNode
    wait_for_condition: WaitForConditionNode
    run_child_wf: RunChildWfNode
    wait_for_child_wf: WaitForChildWfNode
    acquire: AcquireNode
    send_event: SendEventNode
    places: _containers.RepeatedScalarFieldContainer[str]
    failure_edges: _containers.RepeatedCompositeFieldContainer[FailureEdge]
    timeout: _expressions_pb2.VariableAssignment
    deadline: _expressions_pb2.VariableAssignment
    shielded: bool
    compensates: bool
    shielded_if: _expressions_pb2.VariableAssignment
    source: str
    blocks: _containers.RepeatedCompositeFieldContainer[AcquireNode]
    defaults: int
    action_defaults: _containers.RepeatedScalarFieldContainer[int]
    default_digests: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, outgoing_edges: _Optional[_Iterable[_Union[Edge, _Mapping]]] = ..., failure_handlers: _Optional[_Iterable[_Union[FailureHandlerDef, _Mapping]]] = ..., entrypoint: _Optional[_Union[EntrypointNode, _Mapping]] = ..., exit: _Optional[_Union[ExitNode, _Mapping]] = ..., task: _Optional[_Union[_expressions_pb2.TaskNode, _Mapping]] = ..., external_event: _Optional[_Union[ExternalEventNode, _Mapping]] = ..., start_thread: _Optional[_Union[StartThreadNode, _Mapping]] = ..., wait_for_threads: _Optional[_Union[WaitForThreadsNode, _Mapping]] = ..., nop: _Optional[_Union[NopNode, _Mapping]] = ..., sleep: _Optional[_Union[SleepNode, _Mapping]] = ..., user_task: _Optional[_Union[UserTaskNode, _Mapping]] = ..., start_multiple_threads: _Optional[_Union[StartMultipleThreadsNode, _Mapping]] = ..., throw_event: _Optional[_Union[ThrowEventNode, _Mapping]] = ..., wait_for_condition: _Optional[_Union[WaitForConditionNode, _Mapping]] = ..., run_child_wf: _Optional[_Union[RunChildWfNode, _Mapping]] = ..., wait_for_child_wf: _Optional[_Union[WaitForChildWfNode, _Mapping]] = ..., acquire: _Optional[_Union[AcquireNode, _Mapping]] = ..., send_event: _Optional[_Union[SendEventNode, _Mapping]] = ..., places: _Optional[_Iterable[str]] = ..., failure_edges: _Optional[_Iterable[_Union[FailureEdge, _Mapping]]] = ..., timeout: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., deadline: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., shielded: _Optional[bool] = ..., compensates: _Optional[bool] = ..., shielded_if: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., source: _Optional[str] = ..., blocks: _Optional[_Iterable[_Union[AcquireNode, _Mapping]]] = ..., defaults: _Optional[int] = ..., action_defaults: _Optional[_Iterable[int]] = ..., default_digests: _Optional[_Iterable[int]] = ...) -> None: ...

class AcquireNode(_message.Message):
    __slots__ = ("permits",)
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    permits: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.PermitRequest]
    def __init__(self, permits: _Optional[_Iterable[_Union[_expressions_pb2.PermitRequest, _Mapping]]] = ...) -> None: ...

class SendEventNode(_message.Message):
    __slots__ = ("external_event_def_id", "correlation_key", "wf_run_id", "content", "needs_receiver")
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_KEY_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    NEEDS_RECEIVER_FIELD_NUMBER: _ClassVar[int]
    external_event_def_id: _ids_pb2.ExternalEventDefId
    correlation_key: _expressions_pb2.VariableAssignment
    wf_run_id: _expressions_pb2.VariableAssignment
    content: _expressions_pb2.VariableAssignment
    needs_receiver: bool
    def __init__(self, external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., correlation_key: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., wf_run_id: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., content: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., needs_receiver: _Optional[bool] = ...) -> None: ...

class FailureEdge(_message.Message):
    __slots__ = ("classes", "sink_node_name", "only_if")
    CLASSES_FIELD_NUMBER: _ClassVar[int]
    SINK_NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    ONLY_IF_FIELD_NUMBER: _ClassVar[int]
    classes: _containers.RepeatedScalarFieldContainer[str]
    sink_node_name: str
    only_if: str
    def __init__(self, classes: _Optional[_Iterable[str]] = ..., sink_node_name: _Optional[str] = ..., only_if: _Optional[str] = ...) -> None: ...

class WaitForConditionNode(_message.Message):
    __slots__ = ("legacy_condition", "condition")
    LEGACY_CONDITION_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    legacy_condition: LegacyEdgeCondition
    condition: _expressions_pb2.VariableAssignment
    def __init__(self, legacy_condition: _Optional[_Union[LegacyEdgeCondition, _Mapping]] = ..., condition: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...

class ThrowEventNode(_message.Message):
    __slots__ = ("event_def_id", "content")
    EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    event_def_id: _ids_pb2.WorkflowEventDefId
    content: _expressions_pb2.VariableAssignment
    def __init__(self, event_def_id: _Optional[_Union[_ids_pb2.WorkflowEventDefId, _Mapping]] = ..., content: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...

class UserTaskNode(_message.Message):
    __slots__ = ("user_task_def_name", "user_group", "user_id", "actions", "user_task_def_version", "notes", "on_cancellation_exception_name", "title", "shown", "hidden", "initial", "excluded", "distinct", "escalations", "due", "fixed", "secret_fields", "is_secret", "guest", "readable_parts")
    USER_TASK_DEF_NAME_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    ACTIONS_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_DEF_VERSION_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    ON_CANCELLATION_EXCEPTION_NAME_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    SHOWN_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    INITIAL_FIELD_NUMBER: _ClassVar[int]
    EXCLUDED_FIELD_NUMBER: _ClassVar[int]
    DISTINCT_FIELD_NUMBER: _ClassVar[int]
    ESCALATIONS_FIELD_NUMBER: _ClassVar[int]
    DUE_FIELD_NUMBER: _ClassVar[int]
    FIXED_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELDS_FIELD_NUMBER: _ClassVar[int]
    IS_SECRET_FIELD_NUMBER: _ClassVar[int]
    GUEST_FIELD_NUMBER: _ClassVar[int]
    READABLE_PARTS_FIELD_NUMBER: _ClassVar[int]
    user_task_def_name: str
    user_group: _expressions_pb2.VariableAssignment
    user_id: _expressions_pb2.VariableAssignment
    actions: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.UTActionTrigger]
    user_task_def_version: int
    notes: _expressions_pb2.VariableAssignment
    on_cancellation_exception_name: _expressions_pb2.VariableAssignment
    title: _expressions_pb2.VariableAssignment
    shown: _expressions_pb2.VariableAssignment
    hidden: _containers.RepeatedScalarFieldContainer[str]
    initial: _expressions_pb2.VariableAssignment
    excluded: _expressions_pb2.VariableAssignment
    distinct: _expressions_pb2.VariableAssignment
    escalations: _containers.RepeatedCompositeFieldContainer[UserTaskEscalationDef]
    due: _expressions_pb2.VariableAssignment
    fixed: _containers.RepeatedScalarFieldContainer[str]
    secret_fields: _containers.RepeatedScalarFieldContainer[str]
    is_secret: bool
    guest: _expressions_pb2.VariableAssignment
    readable_parts: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, user_task_def_name: _Optional[str] = ..., user_group: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., user_id: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., actions: _Optional[_Iterable[_Union[_expressions_pb2.UTActionTrigger, _Mapping]]] = ..., user_task_def_version: _Optional[int] = ..., notes: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., on_cancellation_exception_name: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., title: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., shown: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., hidden: _Optional[_Iterable[str]] = ..., initial: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., excluded: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., distinct: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., escalations: _Optional[_Iterable[_Union[UserTaskEscalationDef, _Mapping]]] = ..., due: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., fixed: _Optional[_Iterable[str]] = ..., secret_fields: _Optional[_Iterable[str]] = ..., is_secret: _Optional[bool] = ..., guest: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., readable_parts: _Optional[_Iterable[str]] = ...) -> None: ...

class UserTaskEscalationDef(_message.Message):
    __slots__ = ("delay_seconds", "user_id", "user_group")
    DELAY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    USER_GROUP_FIELD_NUMBER: _ClassVar[int]
    delay_seconds: _expressions_pb2.VariableAssignment
    user_id: _expressions_pb2.VariableAssignment
    user_group: _expressions_pb2.VariableAssignment
    def __init__(self, delay_seconds: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., user_id: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., user_group: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...

class LegacyEdgeCondition(_message.Message):
    __slots__ = ("comparator", "left", "right")
    COMPARATOR_FIELD_NUMBER: _ClassVar[int]
    LEFT_FIELD_NUMBER: _ClassVar[int]
    RIGHT_FIELD_NUMBER: _ClassVar[int]
    comparator: _values_pb2.Comparator
    left: _expressions_pb2.VariableAssignment
    right: _expressions_pb2.VariableAssignment
    def __init__(self, comparator: _Optional[_Union[_values_pb2.Comparator, str]] = ..., left: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., right: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ...) -> None: ...

class Edge(_message.Message):
    __slots__ = ("sink_node_name", "legacy_condition", "condition", "variable_mutations", "label")
    SINK_NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    LEGACY_CONDITION_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    VARIABLE_MUTATIONS_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    sink_node_name: str
    legacy_condition: LegacyEdgeCondition
    condition: _expressions_pb2.VariableAssignment
    variable_mutations: _containers.RepeatedCompositeFieldContainer[_expressions_pb2.VariableMutation]
    label: str
    def __init__(self, sink_node_name: _Optional[str] = ..., legacy_condition: _Optional[_Union[LegacyEdgeCondition, _Mapping]] = ..., condition: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., variable_mutations: _Optional[_Iterable[_Union[_expressions_pb2.VariableMutation, _Mapping]]] = ..., label: _Optional[str] = ...) -> None: ...

class NopNode(_message.Message):
    __slots__ = ("program", "source", "masked")
    PROGRAM_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    program: str
    source: str
    masked: bool
    def __init__(self, program: _Optional[str] = ..., source: _Optional[str] = ..., masked: _Optional[bool] = ...) -> None: ...

class SleepNode(_message.Message):
    __slots__ = ("raw_seconds", "timestamp", "iso_date", "is_duration")
    RAW_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_FIELD_NUMBER: _ClassVar[int]
    ISO_DATE_FIELD_NUMBER: _ClassVar[int]
    IS_DURATION_FIELD_NUMBER: _ClassVar[int]
    raw_seconds: _expressions_pb2.VariableAssignment
    timestamp: _expressions_pb2.VariableAssignment
    iso_date: _expressions_pb2.VariableAssignment
    is_duration: bool
    def __init__(self, raw_seconds: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., timestamp: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., iso_date: _Optional[_Union[_expressions_pb2.VariableAssignment, _Mapping]] = ..., is_duration: _Optional[bool] = ...) -> None: ...

class WfSpecVersionMigration(_message.Message):
    __slots__ = ("new_major_version", "new_revision", "thread_spec_migrations")
    class ThreadSpecMigrationsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: ThreadSpecMigration
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[ThreadSpecMigration, _Mapping]] = ...) -> None: ...
    NEW_MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    NEW_REVISION_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPEC_MIGRATIONS_FIELD_NUMBER: _ClassVar[int]
    new_major_version: int
    new_revision: int
    thread_spec_migrations: _containers.MessageMap[str, ThreadSpecMigration]
    def __init__(self, new_major_version: _Optional[int] = ..., new_revision: _Optional[int] = ..., thread_spec_migrations: _Optional[_Mapping[str, ThreadSpecMigration]] = ...) -> None: ...

class ThreadSpecMigration(_message.Message):
    __slots__ = ("new_thread_spec_name", "node_migrations")
    class NodeMigrationsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: NodeMigration
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[NodeMigration, _Mapping]] = ...) -> None: ...
    NEW_THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_MIGRATIONS_FIELD_NUMBER: _ClassVar[int]
    new_thread_spec_name: str
    node_migrations: _containers.MessageMap[str, NodeMigration]
    def __init__(self, new_thread_spec_name: _Optional[str] = ..., node_migrations: _Optional[_Mapping[str, NodeMigration]] = ...) -> None: ...

class NodeMigration(_message.Message):
    __slots__ = ("new_node_name",)
    NEW_NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    new_node_name: str
    def __init__(self, new_node_name: _Optional[str] = ...) -> None: ...
