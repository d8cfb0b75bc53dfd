import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import credentials_pb2 as _credentials_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import node_run_pb2 as _node_run_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from konik.api.pb import retention_pb2 as _retention_pb2
from konik.api.pb import schedules_pb2 as _schedules_pb2
from konik.api.pb import values_pb2 as _values_pb2
from konik.api.pb import workflow_migration_pb2 as _workflow_migration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ThreadType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENTRYPOINT: _ClassVar[ThreadType]
    CHILD: _ClassVar[ThreadType]
    INTERRUPT: _ClassVar[ThreadType]
    FAILURE_HANDLER: _ClassVar[ThreadType]
ENTRYPOINT: ThreadType
CHILD: ThreadType
INTERRUPT: ThreadType
FAILURE_HANDLER: ThreadType

class WfRun(_message.Message):
    __slots__ = ("id", "wf_spec_id", "old_wf_spec_versions", "status", "greatest_threadrun_number", "start_time", "end_time", "thread_runs", "pending_interrupts", "pending_failures", "parent_trigger", "workflow_migration_plan_id", "migration_variables", "thread_run_queue", "failure", "compensations", "compensations_succeeded", "compensations_failed", "rescuable", "masked", "handlers_kept", "handlers_dropped", "trace_parent", "headers", "generation", "incarnation", "machine_version", "threads_kept", "published_bytes_kept", "handlers_failed", "scheduled_by", "concurrent_handlers", "has_stored_interrupts", "may_have_successor", "holds_event_keys", "aborted_handlers", "compensations_unresolved", "is_overdue_for_deletion", "repairs_made", "rewind", "threads_held", "restarts", "first_position", "earlier_threads", "has_earlier_heap", "passed_inputs", "switch_position", "switched_from", "threads_before_switch", "switched_round_ms", "pending_switch", "start_arrival", "delayed_until", "is_delayed", "has_been_idle", "differing_inputs", "event_content_differs", "was_stopped", "converted_inputs", "expires_at", "retention", "erasure", "started_by", "requester_credential", "computation")
    class ParentTriggerReference(_message.Message):
        __slots__ = ("triggering_node_run", "waiting_node_run")
        TRIGGERING_NODE_RUN_FIELD_NUMBER: _ClassVar[int]
        WAITING_NODE_RUN_FIELD_NUMBER: _ClassVar[int]
        triggering_node_run: _ids_pb2.NodeRunId
        waiting_node_run: _ids_pb2.NodeRunId
        def __init__(self, triggering_node_run: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., waiting_node_run: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ...) -> None: ...
    class MigrationVariablesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _workflow_migration_pb2.MigrationVars
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_workflow_migration_pb2.MigrationVars, _Mapping]] = ...) -> None: ...
    class PassedInputsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bool
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bool] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    OLD_WF_SPEC_VERSIONS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    GREATEST_THREADRUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUNS_FIELD_NUMBER: _ClassVar[int]
    PENDING_INTERRUPTS_FIELD_NUMBER: _ClassVar[int]
    PENDING_FAILURES_FIELD_NUMBER: _ClassVar[int]
    PARENT_TRIGGER_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_MIGRATION_PLAN_ID_FIELD_NUMBER: _ClassVar[int]
    MIGRATION_VARIABLES_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_QUEUE_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FAILED_FIELD_NUMBER: _ClassVar[int]
    RESCUABLE_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    HANDLERS_KEPT_FIELD_NUMBER: _ClassVar[int]
    HANDLERS_DROPPED_FIELD_NUMBER: _ClassVar[int]
    TRACE_PARENT_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    THREADS_KEPT_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_BYTES_KEPT_FIELD_NUMBER: _ClassVar[int]
    HANDLERS_FAILED_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_BY_FIELD_NUMBER: _ClassVar[int]
    CONCURRENT_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    HAS_STORED_INTERRUPTS_FIELD_NUMBER: _ClassVar[int]
    MAY_HAVE_SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    HOLDS_EVENT_KEYS_FIELD_NUMBER: _ClassVar[int]
    ABORTED_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_UNRESOLVED_FIELD_NUMBER: _ClassVar[int]
    IS_OVERDUE_FOR_DELETION_FIELD_NUMBER: _ClassVar[int]
    REPAIRS_MADE_FIELD_NUMBER: _ClassVar[int]
    REWIND_FIELD_NUMBER: _ClassVar[int]
    THREADS_HELD_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    FIRST_POSITION_FIELD_NUMBER: _ClassVar[int]
    EARLIER_THREADS_FIELD_NUMBER: _ClassVar[int]
    HAS_EARLIER_HEAP_FIELD_NUMBER: _ClassVar[int]
    PASSED_INPUTS_FIELD_NUMBER: _ClassVar[int]
    SWITCH_POSITION_FIELD_NUMBER: _ClassVar[int]
    SWITCHED_FROM_FIELD_NUMBER: _ClassVar[int]
    THREADS_BEFORE_SWITCH_FIELD_NUMBER: _ClassVar[int]
    SWITCHED_ROUND_MS_FIELD_NUMBER: _ClassVar[int]
    PENDING_SWITCH_FIELD_NUMBER: _ClassVar[int]
    START_ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    DELAYED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    IS_DELAYED_FIELD_NUMBER: _ClassVar[int]
    HAS_BEEN_IDLE_FIELD_NUMBER: _ClassVar[int]
    DIFFERING_INPUTS_FIELD_NUMBER: _ClassVar[int]
    EVENT_CONTENT_DIFFERS_FIELD_NUMBER: _ClassVar[int]
    WAS_STOPPED_FIELD_NUMBER: _ClassVar[int]
    CONVERTED_INPUTS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    ERASURE_FIELD_NUMBER: _ClassVar[int]
    STARTED_BY_FIELD_NUMBER: _ClassVar[int]
    REQUESTER_CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    COMPUTATION_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.WfRunId
    wf_spec_id: _ids_pb2.WfSpecId
    old_wf_spec_versions: _containers.RepeatedCompositeFieldContainer[_ids_pb2.WfSpecId]
    status: _enums_pb2.LHStatus
    greatest_threadrun_number: int
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    thread_runs: _containers.RepeatedCompositeFieldContainer[ThreadRun]
    pending_interrupts: _containers.RepeatedCompositeFieldContainer[PendingInterrupt]
    pending_failures: _containers.RepeatedCompositeFieldContainer[PendingFailureHandler]
    parent_trigger: WfRun.ParentTriggerReference
    workflow_migration_plan_id: _ids_pb2.WorkflowMigrationPlanId
    migration_variables: _containers.MessageMap[str, _workflow_migration_pb2.MigrationVars]
    thread_run_queue: _containers.RepeatedScalarFieldContainer[int]
    failure: _node_run_pb2.Failure
    compensations: _containers.RepeatedCompositeFieldContainer[Compensation]
    compensations_succeeded: int
    compensations_failed: int
    rescuable: bool
    masked: bool
    handlers_kept: int
    handlers_dropped: int
    trace_parent: str
    headers: _containers.RepeatedCompositeFieldContainer[_values_pb2.Header]
    generation: int
    incarnation: str
    machine_version: int
    threads_kept: int
    published_bytes_kept: int
    handlers_failed: int
    scheduled_by: _schedules_pb2.ScheduledBy
    concurrent_handlers: _containers.RepeatedScalarFieldContainer[int]
    has_stored_interrupts: bool
    may_have_successor: bool
    holds_event_keys: bool
    aborted_handlers: _containers.RepeatedScalarFieldContainer[int]
    compensations_unresolved: int
    is_overdue_for_deletion: bool
    repairs_made: int
    rewind: PendingRewind
    threads_held: int
    restarts: int
    first_position: int
    earlier_threads: int
    has_earlier_heap: bool
    passed_inputs: _containers.ScalarMap[str, bool]
    switch_position: int
    switched_from: _ids_pb2.WfSpecId
    threads_before_switch: int
    switched_round_ms: int
    pending_switch: PendingSwitch
    start_arrival: bytes
    delayed_until: _timestamp_pb2.Timestamp
    is_delayed: bool
    has_been_idle: bool
    differing_inputs: _containers.RepeatedScalarFieldContainer[str]
    event_content_differs: bool
    was_stopped: bool
    converted_inputs: _containers.RepeatedScalarFieldContainer[str]
    expires_at: _timestamp_pb2.Timestamp
    retention: _retention_pb2.Retention
    erasure: Erasure
    started_by: str
    requester_credential: _credentials_pb2.CredentialKind
    computation: bytes
    def __init__(self, id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., old_wf_spec_versions: _Optional[_Iterable[_Union[_ids_pb2.WfSpecId, _Mapping]]] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., greatest_threadrun_number: _Optional[int] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., thread_runs: _Optional[_Iterable[_Union[ThreadRun, _Mapping]]] = ..., pending_interrupts: _Optional[_Iterable[_Union[PendingInterrupt, _Mapping]]] = ..., pending_failures: _Optional[_Iterable[_Union[PendingFailureHandler, _Mapping]]] = ..., parent_trigger: _Optional[_Union[WfRun.ParentTriggerReference, _Mapping]] = ..., workflow_migration_plan_id: _Optional[_Union[_ids_pb2.WorkflowMigrationPlanId, _Mapping]] = ..., migration_variables: _Optional[_Mapping[str, _workflow_migration_pb2.MigrationVars]] = ..., thread_run_queue: _Optional[_Iterable[int]] = ..., failure: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ..., compensations: _Optional[_Iterable[_Union[Compensation, _Mapping]]] = ..., compensations_succeeded: _Optional[int] = ..., compensations_failed: _Optional[int] = ..., rescuable: _Optional[bool] = ..., masked: _Optional[bool] = ..., handlers_kept: _Optional[int] = ..., handlers_dropped: _Optional[int] = ..., trace_parent: _Optional[str] = ..., headers: _Optional[_Iterable[_Union[_values_pb2.Header, _Mapping]]] = ..., generation: _Optional[int] = ..., incarnation: _Optional[str] = ..., machine_version: _Optional[int] = ..., threads_kept: _Optional[int] = ..., published_bytes_kept: _Optional[int] = ..., handlers_failed: _Optional[int] = ..., scheduled_by: _Optional[_Union[_schedules_pb2.ScheduledBy, _Mapping]] = ..., concurrent_handlers: _Optional[_Iterable[int]] = ..., has_stored_interrupts: _Optional[bool] = ..., may_have_successor: _Optional[bool] = ..., holds_event_keys: _Optional[bool] = ..., aborted_handlers: _Optional[_Iterable[int]] = ..., compensations_unresolved: _Optional[int] = ..., is_overdue_for_deletion: _Optional[bool] = ..., repairs_made: _Optional[int] = ..., rewind: _Optional[_Union[PendingRewind, _Mapping]] = ..., threads_held: _Optional[int] = ..., restarts: _Optional[int] = ..., first_position: _Optional[int] = ..., earlier_threads: _Optional[int] = ..., has_earlier_heap: _Optional[bool] = ..., passed_inputs: _Optional[_Mapping[str, bool]] = ..., switch_position: _Optional[int] = ..., switched_from: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., threads_before_switch: _Optional[int] = ..., switched_round_ms: _Optional[int] = ..., pending_switch: _Optional[_Union[PendingSwitch, _Mapping]] = ..., start_arrival: _Optional[bytes] = ..., delayed_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., is_delayed: _Optional[bool] = ..., has_been_idle: _Optional[bool] = ..., differing_inputs: _Optional[_Iterable[str]] = ..., event_content_differs: _Optional[bool] = ..., was_stopped: _Optional[bool] = ..., converted_inputs: _Optional[_Iterable[str]] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., retention: _Optional[_Union[_retention_pb2.Retention, _Mapping]] = ..., erasure: _Optional[_Union[Erasure, _Mapping]] = ..., started_by: _Optional[str] = ..., requester_credential: _Optional[_Union[_credentials_pb2.CredentialKind, str]] = ..., computation: _Optional[bytes] = ...) -> None: ...

class PendingSwitch(_message.Message):
    __slots__ = ("wf_spec_id", "obstacles")
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    OBSTACLES_FIELD_NUMBER: _ClassVar[int]
    wf_spec_id: _ids_pb2.WfSpecId
    obstacles: _containers.RepeatedCompositeFieldContainer[_repairs_pb2.Finding]
    def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., obstacles: _Optional[_Iterable[_Union[_repairs_pb2.Finding, _Mapping]]] = ...) -> None: ...

class Erasure(_message.Message):
    __slots__ = ("time", "caller", "is_complete")
    TIME_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    IS_COMPLETE_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    caller: str
    is_complete: bool
    def __init__(self, time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., caller: _Optional[str] = ..., is_complete: _Optional[bool] = ...) -> None: ...

class PendingRewind(_message.Message):
    __slots__ = ("abort_reason", "is_abort_by_parent", "has_failed_compensation")
    ABORT_REASON_FIELD_NUMBER: _ClassVar[int]
    IS_ABORT_BY_PARENT_FIELD_NUMBER: _ClassVar[int]
    HAS_FAILED_COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    abort_reason: str
    is_abort_by_parent: bool
    has_failed_compensation: bool
    def __init__(self, abort_reason: _Optional[str] = ..., is_abort_by_parent: _Optional[bool] = ..., has_failed_compensation: _Optional[bool] = ...) -> None: ...

class Compensation(_message.Message):
    __slots__ = ("task_name", "succeeded", "failure", "thread_run_number", "node_run_position")
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    NODE_RUN_POSITION_FIELD_NUMBER: _ClassVar[int]
    task_name: str
    succeeded: bool
    failure: _node_run_pb2.Failure
    thread_run_number: int
    node_run_position: int
    def __init__(self, task_name: _Optional[str] = ..., succeeded: _Optional[bool] = ..., failure: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ..., thread_run_number: _Optional[int] = ..., node_run_position: _Optional[int] = ...) -> None: ...

class ThreadRun(_message.Message):
    __slots__ = ("wf_spec_id", "number", "status", "thread_spec_name", "start_time", "end_time", "error_message", "child_thread_ids", "parent_thread_id", "halt_reasons", "interrupt_trigger_id", "failure_being_handled", "current_node_position", "handled_failed_children", "type", "output", "failure", "group_position", "group_index", "output_masked", "pending_failure", "aborted", "aborted_by_parent", "rescuable", "failed_handler", "aborted_again", "repeated_stops", "is_unraised", "dropped_steps", "is_unwinding", "is_idle", "abandoned_locks")
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CHILD_THREAD_IDS_FIELD_NUMBER: _ClassVar[int]
    PARENT_THREAD_ID_FIELD_NUMBER: _ClassVar[int]
    HALT_REASONS_FIELD_NUMBER: _ClassVar[int]
    INTERRUPT_TRIGGER_ID_FIELD_NUMBER: _ClassVar[int]
    FAILURE_BEING_HANDLED_FIELD_NUMBER: _ClassVar[int]
    CURRENT_NODE_POSITION_FIELD_NUMBER: _ClassVar[int]
    HANDLED_FAILED_CHILDREN_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    GROUP_POSITION_FIELD_NUMBER: _ClassVar[int]
    GROUP_INDEX_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_MASKED_FIELD_NUMBER: _ClassVar[int]
    PENDING_FAILURE_FIELD_NUMBER: _ClassVar[int]
    ABORTED_FIELD_NUMBER: _ClassVar[int]
    ABORTED_BY_PARENT_FIELD_NUMBER: _ClassVar[int]
    RESCUABLE_FIELD_NUMBER: _ClassVar[int]
    FAILED_HANDLER_FIELD_NUMBER: _ClassVar[int]
    ABORTED_AGAIN_FIELD_NUMBER: _ClassVar[int]
    REPEATED_STOPS_FIELD_NUMBER: _ClassVar[int]
    IS_UNRAISED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_STEPS_FIELD_NUMBER: _ClassVar[int]
    IS_UNWINDING_FIELD_NUMBER: _ClassVar[int]
    IS_IDLE_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_LOCKS_FIELD_NUMBER: _ClassVar[int]
    wf_spec_id: _ids_pb2.WfSpecId
    number: int
    status: _enums_pb2.LHStatus
    thread_spec_name: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    error_message: str
    child_thread_ids: _containers.RepeatedScalarFieldContainer[int]
    parent_thread_id: int
    halt_reasons: _containers.RepeatedCompositeFieldContainer[ThreadHaltReason]
    interrupt_trigger_id: _ids_pb2.ExternalEventId
    failure_being_handled: FailureBeingHandled
    current_node_position: int
    handled_failed_children: _containers.RepeatedScalarFieldContainer[int]
    type: ThreadType
    output: _values_pb2.VariableValue
    failure: _node_run_pb2.Failure
    group_position: int
    group_index: int
    output_masked: bool
    pending_failure: _node_run_pb2.Failure
    aborted: bool
    aborted_by_parent: bool
    rescuable: bool
    failed_handler: int
    aborted_again: bool
    repeated_stops: int
    is_unraised: bool
    dropped_steps: int
    is_unwinding: bool
    is_idle: bool
    abandoned_locks: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., number: _Optional[int] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., thread_spec_name: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error_message: _Optional[str] = ..., child_thread_ids: _Optional[_Iterable[int]] = ..., parent_thread_id: _Optional[int] = ..., halt_reasons: _Optional[_Iterable[_Union[ThreadHaltReason, _Mapping]]] = ..., interrupt_trigger_id: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ..., failure_being_handled: _Optional[_Union[FailureBeingHandled, _Mapping]] = ..., current_node_position: _Optional[int] = ..., handled_failed_children: _Optional[_Iterable[int]] = ..., type: _Optional[_Union[ThreadType, str]] = ..., output: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., failure: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ..., group_position: _Optional[int] = ..., group_index: _Optional[int] = ..., output_masked: _Optional[bool] = ..., pending_failure: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ..., aborted: _Optional[bool] = ..., aborted_by_parent: _Optional[bool] = ..., rescuable: _Optional[bool] = ..., failed_handler: _Optional[int] = ..., aborted_again: _Optional[bool] = ..., repeated_stops: _Optional[int] = ..., is_unraised: _Optional[bool] = ..., dropped_steps: _Optional[int] = ..., is_unwinding: _Optional[bool] = ..., is_idle: _Optional[bool] = ..., abandoned_locks: _Optional[_Iterable[str]] = ...) -> None: ...

class InactiveThreadRun(_message.Message):
    __slots__ = ("thread_run", "archived", "queued", "id")
    THREAD_RUN_FIELD_NUMBER: _ClassVar[int]
    ARCHIVED_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    thread_run: ThreadRun
    archived: ArchivedThreadRunInfo
    queued: QueuedThreadRunInfo
    id: _ids_pb2.InactiveThreadRunId
    def __init__(self, thread_run: _Optional[_Union[ThreadRun, _Mapping]] = ..., archived: _Optional[_Union[ArchivedThreadRunInfo, _Mapping]] = ..., queued: _Optional[_Union[QueuedThreadRunInfo, _Mapping]] = ..., id: _Optional[_Union[_ids_pb2.InactiveThreadRunId, _Mapping]] = ...) -> None: ...

class ArchivedThreadRunInfo(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class QueuedThreadRunInfo(_message.Message):
    __slots__ = ("input_vars",)
    class InputVarsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    INPUT_VARS_FIELD_NUMBER: _ClassVar[int]
    input_vars: _containers.MessageMap[str, _values_pb2.VariableValue]
    def __init__(self, input_vars: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ...) -> None: ...

class FailureBeingHandled(_message.Message):
    __slots__ = ("thread_run_number", "node_run_position", "failure_number")
    THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    NODE_RUN_POSITION_FIELD_NUMBER: _ClassVar[int]
    FAILURE_NUMBER_FIELD_NUMBER: _ClassVar[int]
    thread_run_number: int
    node_run_position: int
    failure_number: int
    def __init__(self, thread_run_number: _Optional[int] = ..., node_run_position: _Optional[int] = ..., failure_number: _Optional[int] = ...) -> None: ...

class PendingInterrupt(_message.Message):
    __slots__ = ("external_event_id", "handler_spec_name", "interrupted_thread_id", "turn")
    EXTERNAL_EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    HANDLER_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    INTERRUPTED_THREAD_ID_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    external_event_id: _ids_pb2.ExternalEventId
    handler_spec_name: str
    interrupted_thread_id: int
    turn: bytes
    def __init__(self, external_event_id: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ..., handler_spec_name: _Optional[str] = ..., interrupted_thread_id: _Optional[int] = ..., turn: _Optional[bytes] = ...) -> None: ...

class PendingFailureHandler(_message.Message):
    __slots__ = ("failed_thread_run", "handler_spec_name")
    FAILED_THREAD_RUN_FIELD_NUMBER: _ClassVar[int]
    HANDLER_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    failed_thread_run: int
    handler_spec_name: str
    def __init__(self, failed_thread_run: _Optional[int] = ..., handler_spec_name: _Optional[str] = ...) -> None: ...

class PendingInterruptHaltReason(_message.Message):
    __slots__ = ("external_event_id",)
    EXTERNAL_EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    external_event_id: _ids_pb2.ExternalEventId
    def __init__(self, external_event_id: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ...) -> None: ...

class PendingFailureHandlerHaltReason(_message.Message):
    __slots__ = ("node_run_position",)
    NODE_RUN_POSITION_FIELD_NUMBER: _ClassVar[int]
    node_run_position: int
    def __init__(self, node_run_position: _Optional[int] = ...) -> None: ...

class HandlingFailureHaltReason(_message.Message):
    __slots__ = ("handler_thread_id",)
    HANDLER_THREAD_ID_FIELD_NUMBER: _ClassVar[int]
    handler_thread_id: int
    def __init__(self, handler_thread_id: _Optional[int] = ...) -> None: ...

class HaltedByParentNodeHaltReason(_message.Message):
    __slots__ = ("parent_thread_run_number", "waiting_node_run_position")
    PARENT_THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
    WAITING_NODE_RUN_POSITION_FIELD_NUMBER: _ClassVar[int]
    parent_thread_run_number: int
    waiting_node_run_position: int
    def __init__(self, parent_thread_run_number: _Optional[int] = ..., waiting_node_run_position: _Optional[int] = ...) -> None: ...

class ParentHalted(_message.Message):
    __slots__ = ("parent_thread_id",)
    PARENT_THREAD_ID_FIELD_NUMBER: _ClassVar[int]
    parent_thread_id: int
    def __init__(self, parent_thread_id: _Optional[int] = ...) -> None: ...

class Interrupted(_message.Message):
    __slots__ = ("interrupt_thread_id",)
    INTERRUPT_THREAD_ID_FIELD_NUMBER: _ClassVar[int]
    interrupt_thread_id: int
    def __init__(self, interrupt_thread_id: _Optional[int] = ...) -> None: ...

class ManualHalt(_message.Message):
    __slots__ = ("meaning_of_life",)
    MEANING_OF_LIFE_FIELD_NUMBER: _ClassVar[int]
    meaning_of_life: bool
    def __init__(self, meaning_of_life: _Optional[bool] = ...) -> None: ...

class ThreadHaltReason(_message.Message):
    __slots__ = ("parent_halted", "interrupted", "pending_interrupt", "pending_failure", "handling_failure", "manual_halt", "halted_by_parent")
    PARENT_HALTED_FIELD_NUMBER: _ClassVar[int]
    INTERRUPTED_FIELD_NUMBER: _ClassVar[int]
    PENDING_INTERRUPT_FIELD_NUMBER: _ClassVar[int]
    PENDING_FAILURE_FIELD_NUMBER: _ClassVar[int]
    HANDLING_FAILURE_FIELD_NUMBER: _ClassVar[int]
    MANUAL_HALT_FIELD_NUMBER: _ClassVar[int]
    HALTED_BY_PARENT_FIELD_NUMBER: _ClassVar[int]
    parent_halted: ParentHalted
    interrupted: Interrupted
    pending_interrupt: PendingInterruptHaltReason
    pending_failure: PendingFailureHandlerHaltReason
    handling_failure: HandlingFailureHaltReason
    manual_halt: ManualHalt
    halted_by_parent: HaltedByParentNodeHaltReason
    def __init__(self, parent_halted: _Optional[_Union[ParentHalted, _Mapping]] = ..., interrupted: _Optional[_Union[Interrupted, _Mapping]] = ..., pending_interrupt: _Optional[_Union[PendingInterruptHaltReason, _Mapping]] = ..., pending_failure: _Optional[_Union[PendingFailureHandlerHaltReason, _Mapping]] = ..., handling_failure: _Optional[_Union[HandlingFailureHaltReason, _Mapping]] = ..., manual_halt: _Optional[_Union[ManualHalt, _Mapping]] = ..., halted_by_parent: _Optional[_Union[HaltedByParentNodeHaltReason, _Mapping]] = ...) -> None: ...
