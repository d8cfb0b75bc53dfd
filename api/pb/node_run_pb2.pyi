import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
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

class ResultDoubt(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RESULT_AS_DECLARED: _ClassVar[ResultDoubt]
    RESULT_LOST: _ClassVar[ResultDoubt]
    RESULT_OF_LATER_REVISION: _ClassVar[ResultDoubt]
RESULT_AS_DECLARED: ResultDoubt
RESULT_LOST: ResultDoubt
RESULT_OF_LATER_REVISION: ResultDoubt

class NodeRun(_message.Message):
    __slots__ = ("id", "wf_spec_id", "failure_handler_ids", "status", "arrival_time", "end_time", "thread_spec_name", "node_name", "error_message", "failures", "task", "external_event", "entrypoint", "exit", "start_thread", "wait_for_threads", "sleep", "user_task", "start_multiple_threads", "throw_event", "wait_for_condition", "run_child_wf", "wait_for_child_wf", "acquire", "send_event", "logs", "timeout", "deadline", "cancellation", "turn", "has_turn", "sequence", "repairs", "children_aborted", "keeps_result", "abandoned", "continuation", "changed_variables", "recomputed_from", "hold", "switch", "was_stopped")
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    FAILURE_HANDLER_IDS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_EVENT_FIELD_NUMBER: _ClassVar[int]
    ENTRYPOINT_FIELD_NUMBER: _ClassVar[int]
    EXIT_FIELD_NUMBER: _ClassVar[int]
    START_THREAD_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_THREADS_FIELD_NUMBER: _ClassVar[int]
    SLEEP_FIELD_NUMBER: _ClassVar[int]
    USER_TASK_FIELD_NUMBER: _ClassVar[int]
    START_MULTIPLE_THREADS_FIELD_NUMBER: _ClassVar[int]
    THROW_EVENT_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_CONDITION_FIELD_NUMBER: _ClassVar[int]
    RUN_CHILD_WF_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_CHILD_WF_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    SEND_EVENT_FIELD_NUMBER: _ClassVar[int]
    LOGS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    CANCELLATION_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    HAS_TURN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    REPAIRS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_ABORTED_FIELD_NUMBER: _ClassVar[int]
    KEEPS_RESULT_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_FIELD_NUMBER: _ClassVar[int]
    CONTINUATION_FIELD_NUMBER: _ClassVar[int]
    CHANGED_VARIABLES_FIELD_NUMBER: _ClassVar[int]
    RECOMPUTED_FROM_FIELD_NUMBER: _ClassVar[int]
    HOLD_FIELD_NUMBER: _ClassVar[int]
    SWITCH_FIELD_NUMBER: _ClassVar[int]
    WAS_STOPPED_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.NodeRunId
    wf_spec_id: _ids_pb2.WfSpecId
    failure_handler_ids: _containers.RepeatedScalarFieldContainer[int]
    status: _enums_pb2.LHStatus
    arrival_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    thread_spec_name: str
    node_name: str
    error_message: str
    failures: _containers.RepeatedCompositeFieldContainer[Failure]
    task: TaskNodeRun
    external_event: ExternalEventNodeRun
    entrypoint: EntrypointRun
    exit: ExitRun
    start_thread: StartThreadRun
    wait_for_threads: WaitForThreadsRun
    sleep: SleepNodeRun
    user_task: UserTaskNodeRun
    start_multiple_threads: StartMultipleThreadsRun
    throw_event: ThrowEventNodeRun
    wait_for_condition: WaitForConditionRun
    run_child_wf: RunChildWfNodeRun
    wait_for_child_wf: WaitForChildWfNodeRun
    acquire: AcquireRun
    send_event: SendEventRun
    logs: _containers.RepeatedCompositeFieldContainer[LogLine]
    timeout: _timestamp_pb2.Timestamp
    deadline: _timestamp_pb2.Timestamp
    cancellation: Failure
    turn: bytes
    has_turn: bool
    sequence: int
    repairs: _containers.RepeatedCompositeFieldContainer[Repair]
    children_aborted: bool
    keeps_result: bool
    abandoned: Abandonment
    continuation: Continuation
    changed_variables: _containers.RepeatedScalarFieldContainer[str]
    recomputed_from: _containers.RepeatedScalarFieldContainer[str]
    hold: FailureHold
    switch: Switch
    was_stopped: bool
    def __init__(self, id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., failure_handler_ids: _Optional[_Iterable[int]] = ..., status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., arrival_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., thread_spec_name: _Optional[str] = ..., node_name: _Optional[str] = ..., error_message: _Optional[str] = ..., failures: _Optional[_Iterable[_Union[Failure, _Mapping]]] = ..., task: _Optional[_Union[TaskNodeRun, _Mapping]] = ..., external_event: _Optional[_Union[ExternalEventNodeRun, _Mapping]] = ..., entrypoint: _Optional[_Union[EntrypointRun, _Mapping]] = ..., exit: _Optional[_Union[ExitRun, _Mapping]] = ..., start_thread: _Optional[_Union[StartThreadRun, _Mapping]] = ..., wait_for_threads: _Optional[_Union[WaitForThreadsRun, _Mapping]] = ..., sleep: _Optional[_Union[SleepNodeRun, _Mapping]] = ..., user_task: _Optional[_Union[UserTaskNodeRun, _Mapping]] = ..., start_multiple_threads: _Optional[_Union[StartMultipleThreadsRun, _Mapping]] = ..., throw_event: _Optional[_Union[ThrowEventNodeRun, _Mapping]] = ..., wait_for_condition: _Optional[_Union[WaitForConditionRun, _Mapping]] = ..., run_child_wf: _Optional[_Union[RunChildWfNodeRun, _Mapping]] = ..., wait_for_child_wf: _Optional[_Union[WaitForChildWfNodeRun, _Mapping]] = ..., acquire: _Optional[_Union[AcquireRun, _Mapping]] = ..., send_event: _Optional[_Union[SendEventRun, _Mapping]] = ..., logs: _Optional[_Iterable[_Union[LogLine, _Mapping]]] = ..., timeout: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cancellation: _Optional[_Union[Failure, _Mapping]] = ..., turn: _Optional[bytes] = ..., has_turn: _Optional[bool] = ..., sequence: _Optional[int] = ..., repairs: _Optional[_Iterable[_Union[Repair, _Mapping]]] = ..., children_aborted: _Optional[bool] = ..., keeps_result: _Optional[bool] = ..., abandoned: _Optional[_Union[Abandonment, _Mapping]] = ..., continuation: _Optional[_Union[Continuation, _Mapping]] = ..., changed_variables: _Optional[_Iterable[str]] = ..., recomputed_from: _Optional[_Iterable[str]] = ..., hold: _Optional[_Union[FailureHold, _Mapping]] = ..., switch: _Optional[_Union[Switch, _Mapping]] = ..., was_stopped: _Optional[bool] = ...) -> None: ...

class Switch(_message.Message):
    __slots__ = ("old_wf_spec_id", "node_name", "source", "place", "kept", "recomputed", "added", "dropped")
    OLD_WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    RECOMPUTED_FIELD_NUMBER: _ClassVar[int]
    ADDED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    old_wf_spec_id: _ids_pb2.WfSpecId
    node_name: str
    source: str
    place: str
    kept: _containers.RepeatedScalarFieldContainer[str]
    recomputed: _containers.RepeatedScalarFieldContainer[str]
    added: _containers.RepeatedScalarFieldContainer[str]
    dropped: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, old_wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., node_name: _Optional[str] = ..., source: _Optional[str] = ..., place: _Optional[str] = ..., kept: _Optional[_Iterable[str]] = ..., recomputed: _Optional[_Iterable[str]] = ..., added: _Optional[_Iterable[str]] = ..., dropped: _Optional[_Iterable[str]] = ...) -> None: ...

class FailureHold(_message.Message):
    __slots__ = ("until", "outcome")
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNDECIDED: _ClassVar[FailureHold.Outcome]
        RETRIED: _ClassVar[FailureHold.Outcome]
        SKIPPED: _ClassVar[FailureHold.Outcome]
        RELEASED: _ClassVar[FailureHold.Outcome]
        EXPIRED: _ClassVar[FailureHold.Outcome]
        CANCELLED: _ClassVar[FailureHold.Outcome]
    UNDECIDED: FailureHold.Outcome
    RETRIED: FailureHold.Outcome
    SKIPPED: FailureHold.Outcome
    RELEASED: FailureHold.Outcome
    EXPIRED: FailureHold.Outcome
    CANCELLED: FailureHold.Outcome
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    until: _timestamp_pb2.Timestamp
    outcome: FailureHold.Outcome
    def __init__(self, until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., outcome: _Optional[_Union[FailureHold.Outcome, str]] = ...) -> None: ...

class Repair(_message.Message):
    __slots__ = ("kind", "time", "wf_spec_id", "variables", "position")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        RESCUE: _ClassVar[Repair.Kind]
        SKIP: _ClassVar[Repair.Kind]
        MIGRATION: _ClassVar[Repair.Kind]
        RELEASE: _ClassVar[Repair.Kind]
        ASSIGNMENT: _ClassVar[Repair.Kind]
        REWIND: _ClassVar[Repair.Kind]
    RESCUE: Repair.Kind
    SKIP: Repair.Kind
    MIGRATION: Repair.Kind
    RELEASE: Repair.Kind
    ASSIGNMENT: Repair.Kind
    REWIND: Repair.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    kind: Repair.Kind
    time: _timestamp_pb2.Timestamp
    wf_spec_id: _ids_pb2.WfSpecId
    variables: _containers.RepeatedScalarFieldContainer[str]
    position: int
    def __init__(self, kind: _Optional[_Union[Repair.Kind, str]] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., variables: _Optional[_Iterable[str]] = ..., position: _Optional[int] = ...) -> None: ...

class Abandonment(_message.Message):
    __slots__ = ("resumes_at", "sequence", "time", "assignments", "follows_failed_code")
    class AssignmentsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    RESUMES_AT_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    ASSIGNMENTS_FIELD_NUMBER: _ClassVar[int]
    FOLLOWS_FAILED_CODE_FIELD_NUMBER: _ClassVar[int]
    resumes_at: int
    sequence: int
    time: _timestamp_pb2.Timestamp
    assignments: _containers.ScalarMap[str, int]
    follows_failed_code: bool
    def __init__(self, resumes_at: _Optional[int] = ..., sequence: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., assignments: _Optional[_Mapping[str, int]] = ..., follows_failed_code: _Optional[bool] = ...) -> None: ...

class Continuation(_message.Message):
    __slots__ = ("replaces_from", "node_name", "failure", "computed_at", "changed", "awaits_permits", "repeats")
    REPLACES_FROM_FIELD_NUMBER: _ClassVar[int]
    NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    COMPUTED_AT_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    AWAITS_PERMITS_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    replaces_from: int
    node_name: str
    failure: Failure
    computed_at: int
    changed: _containers.RepeatedScalarFieldContainer[str]
    awaits_permits: bool
    repeats: bool
    def __init__(self, replaces_from: _Optional[int] = ..., node_name: _Optional[str] = ..., failure: _Optional[_Union[Failure, _Mapping]] = ..., computed_at: _Optional[int] = ..., changed: _Optional[_Iterable[str]] = ..., awaits_permits: _Optional[bool] = ..., repeats: _Optional[bool] = ...) -> None: ...

class AcquireRun(_message.Message):
    __slots__ = ("limits", "is_granted")
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    IS_GRANTED_FIELD_NUMBER: _ClassVar[int]
    limits: _containers.RepeatedScalarFieldContainer[str]
    is_granted: bool
    def __init__(self, limits: _Optional[_Iterable[str]] = ..., is_granted: _Optional[bool] = ...) -> None: ...

class SendEventRun(_message.Message):
    __slots__ = ("correlation_key", "wf_run_id", "is_stored", "refusal")
    CORRELATION_KEY_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    IS_STORED_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    correlation_key: str
    wf_run_id: str
    is_stored: bool
    refusal: str
    def __init__(self, correlation_key: _Optional[str] = ..., wf_run_id: _Optional[str] = ..., is_stored: _Optional[bool] = ..., refusal: _Optional[str] = ...) -> None: ...

class LogLine(_message.Message):
    __slots__ = ("level", "text", "place")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    level: int
    text: str
    place: str
    def __init__(self, level: _Optional[int] = ..., text: _Optional[str] = ..., place: _Optional[str] = ...) -> None: ...

class TaskNodeRun(_message.Message):
    __slots__ = ("task_run_id", "doubt")
    TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    DOUBT_FIELD_NUMBER: _ClassVar[int]
    task_run_id: _ids_pb2.TaskRunId
    doubt: ResultDoubt
    def __init__(self, task_run_id: _Optional[_Union[_ids_pb2.TaskRunId, _Mapping]] = ..., doubt: _Optional[_Union[ResultDoubt, str]] = ...) -> None: ...

class ThrowEventNodeRun(_message.Message):
    __slots__ = ("workflow_event_id",)
    WORKFLOW_EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    workflow_event_id: _ids_pb2.WorkflowEventId
    def __init__(self, workflow_event_id: _Optional[_Union[_ids_pb2.WorkflowEventId, _Mapping]] = ...) -> None: ...

class WaitForConditionRun(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class UserTaskNodeRun(_message.Message):
    __slots__ = ("user_task_run_id", "first_asked_time")
    USER_TASK_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_ASKED_TIME_FIELD_NUMBER: _ClassVar[int]
    user_task_run_id: _ids_pb2.UserTaskRunId
    first_asked_time: _timestamp_pb2.Timestamp
    def __init__(self, user_task_run_id: _Optional[_Union[_ids_pb2.UserTaskRunId, _Mapping]] = ..., first_asked_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class EntrypointRun(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ExitRun(_message.Message):
    __slots__ = ("restarted_in",)
    RESTARTED_IN_FIELD_NUMBER: _ClassVar[int]
    restarted_in: _ids_pb2.WfSpecId
    def __init__(self, restarted_in: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ...) -> None: ...

class StartThreadRun(_message.Message):
    __slots__ = ("child_thread_id", "thread_spec_name")
    CHILD_THREAD_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    child_thread_id: int
    thread_spec_name: str
    def __init__(self, child_thread_id: _Optional[int] = ..., thread_spec_name: _Optional[str] = ...) -> None: ...

class StartMultipleThreadsRun(_message.Message):
    __slots__ = ("thread_spec_name", "child_thread_ids", "group")
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    CHILD_THREAD_IDS_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    thread_spec_name: str
    child_thread_ids: _containers.RepeatedScalarFieldContainer[int]
    group: GroupRun
    def __init__(self, thread_spec_name: _Optional[str] = ..., child_thread_ids: _Optional[_Iterable[int]] = ..., group: _Optional[_Union[GroupRun, _Mapping]] = ...) -> None: ...

class GroupRun(_message.Message):
    __slots__ = ("count", "limit", "started", "completed", "failed", "deciding_thread", "stopping", "unrescuable", "repeated_stops", "counts", "raised", "idle")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    DECIDING_THREAD_FIELD_NUMBER: _ClassVar[int]
    STOPPING_FIELD_NUMBER: _ClassVar[int]
    UNRESCUABLE_FIELD_NUMBER: _ClassVar[int]
    REPEATED_STOPS_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    RAISED_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    count: int
    limit: int
    started: int
    completed: int
    failed: int
    deciding_thread: int
    stopping: bool
    unrescuable: bool
    repeated_stops: int
    counts: _containers.RepeatedScalarFieldContainer[int]
    raised: int
    idle: int
    def __init__(self, count: _Optional[int] = ..., limit: _Optional[int] = ..., started: _Optional[int] = ..., completed: _Optional[int] = ..., failed: _Optional[int] = ..., deciding_thread: _Optional[int] = ..., stopping: _Optional[bool] = ..., unrescuable: _Optional[bool] = ..., repeated_stops: _Optional[int] = ..., counts: _Optional[_Iterable[int]] = ..., raised: _Optional[int] = ..., idle: _Optional[int] = ...) -> None: ...

class RunChildWfNodeRun(_message.Message):
    __slots__ = ("child_wf_run_id", "inputs", "wf_spec_id")
    class InputsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _values_pb2.VariableValue
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...
    CHILD_WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    child_wf_run_id: _ids_pb2.WfRunId
    inputs: _containers.MessageMap[str, _values_pb2.VariableValue]
    wf_spec_id: _ids_pb2.WfSpecId
    def __init__(self, child_wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., inputs: _Optional[_Mapping[str, _values_pb2.VariableValue]] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ...) -> None: ...

class WaitForChildWfNodeRun(_message.Message):
    __slots__ = ("child_wf_run_id",)
    CHILD_WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    child_wf_run_id: _ids_pb2.WfRunId
    def __init__(self, child_wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class WaitForThreadsRun(_message.Message):
    __slots__ = ("threads",)
    class WaitingThreadStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        THREAD_IN_PROGRESS: _ClassVar[WaitForThreadsRun.WaitingThreadStatus]
        THREAD_HANDLING_FAILURE: _ClassVar[WaitForThreadsRun.WaitingThreadStatus]
        THREAD_COMPLETED_OR_FAILURE_HANDLED: _ClassVar[WaitForThreadsRun.WaitingThreadStatus]
        THREAD_UNSUCCESSFUL: _ClassVar[WaitForThreadsRun.WaitingThreadStatus]
        THREAD_STOPPED: _ClassVar[WaitForThreadsRun.WaitingThreadStatus]
    THREAD_IN_PROGRESS: WaitForThreadsRun.WaitingThreadStatus
    THREAD_HANDLING_FAILURE: WaitForThreadsRun.WaitingThreadStatus
    THREAD_COMPLETED_OR_FAILURE_HANDLED: WaitForThreadsRun.WaitingThreadStatus
    THREAD_UNSUCCESSFUL: WaitForThreadsRun.WaitingThreadStatus
    THREAD_STOPPED: WaitForThreadsRun.WaitingThreadStatus
    class WaitForThread(_message.Message):
        __slots__ = ("thread_end_time", "thread_status", "thread_run_number", "waiting_status", "failure_handler_thread_run_id")
        THREAD_END_TIME_FIELD_NUMBER: _ClassVar[int]
        THREAD_STATUS_FIELD_NUMBER: _ClassVar[int]
        THREAD_RUN_NUMBER_FIELD_NUMBER: _ClassVar[int]
        WAITING_STATUS_FIELD_NUMBER: _ClassVar[int]
        FAILURE_HANDLER_THREAD_RUN_ID_FIELD_NUMBER: _ClassVar[int]
        thread_end_time: _timestamp_pb2.Timestamp
        thread_status: _enums_pb2.LHStatus
        thread_run_number: int
        waiting_status: WaitForThreadsRun.WaitingThreadStatus
        failure_handler_thread_run_id: int
        def __init__(self, thread_end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., thread_status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ..., thread_run_number: _Optional[int] = ..., waiting_status: _Optional[_Union[WaitForThreadsRun.WaitingThreadStatus, str]] = ..., failure_handler_thread_run_id: _Optional[int] = ...) -> None: ...
    THREADS_FIELD_NUMBER: _ClassVar[int]
    threads: _containers.RepeatedCompositeFieldContainer[WaitForThreadsRun.WaitForThread]
    def __init__(self, threads: _Optional[_Iterable[_Union[WaitForThreadsRun.WaitForThread, _Mapping]]] = ...) -> None: ...

class ExternalEventNodeRun(_message.Message):
    __slots__ = ("external_event_def_id", "event_time", "external_event_id", "timed_out", "correlation_key", "mask_correlation_key", "offered_guid", "closed_at", "offered_broadcast", "offered_arrival", "offer_is_held", "sent_guid", "earliest_arrival", "run_start", "returned_batch", "guards_key", "keeps_guard")
    EXTERNAL_EVENT_DEF_ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_TIME_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_KEY_FIELD_NUMBER: _ClassVar[int]
    MASK_CORRELATION_KEY_FIELD_NUMBER: _ClassVar[int]
    OFFERED_GUID_FIELD_NUMBER: _ClassVar[int]
    CLOSED_AT_FIELD_NUMBER: _ClassVar[int]
    OFFERED_BROADCAST_FIELD_NUMBER: _ClassVar[int]
    OFFERED_ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    OFFER_IS_HELD_FIELD_NUMBER: _ClassVar[int]
    SENT_GUID_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    RUN_START_FIELD_NUMBER: _ClassVar[int]
    RETURNED_BATCH_FIELD_NUMBER: _ClassVar[int]
    GUARDS_KEY_FIELD_NUMBER: _ClassVar[int]
    KEEPS_GUARD_FIELD_NUMBER: _ClassVar[int]
    external_event_def_id: _ids_pb2.ExternalEventDefId
    event_time: _timestamp_pb2.Timestamp
    external_event_id: _ids_pb2.ExternalEventId
    timed_out: bool
    correlation_key: str
    mask_correlation_key: bool
    offered_guid: str
    closed_at: _timestamp_pb2.Timestamp
    offered_broadcast: str
    offered_arrival: bytes
    offer_is_held: bool
    sent_guid: str
    earliest_arrival: bytes
    run_start: bytes
    returned_batch: bool
    guards_key: bool
    keeps_guard: bool
    def __init__(self, external_event_def_id: _Optional[_Union[_ids_pb2.ExternalEventDefId, _Mapping]] = ..., event_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., external_event_id: _Optional[_Union[_ids_pb2.ExternalEventId, _Mapping]] = ..., timed_out: _Optional[bool] = ..., correlation_key: _Optional[str] = ..., mask_correlation_key: _Optional[bool] = ..., offered_guid: _Optional[str] = ..., closed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., offered_broadcast: _Optional[str] = ..., offered_arrival: _Optional[bytes] = ..., offer_is_held: _Optional[bool] = ..., sent_guid: _Optional[str] = ..., earliest_arrival: _Optional[bytes] = ..., run_start: _Optional[bytes] = ..., returned_batch: _Optional[bool] = ..., guards_key: _Optional[bool] = ..., keeps_guard: _Optional[bool] = ...) -> None: ...

class SleepNodeRun(_message.Message):
    __slots__ = ("maturation_time", "matured", "shortened_ms")
    MATURATION_TIME_FIELD_NUMBER: _ClassVar[int]
    MATURED_FIELD_NUMBER: _ClassVar[int]
    SHORTENED_MS_FIELD_NUMBER: _ClassVar[int]
    maturation_time: _timestamp_pb2.Timestamp
    matured: bool
    shortened_ms: int
    def __init__(self, maturation_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., matured: _Optional[bool] = ..., shortened_ms: _Optional[int] = ...) -> None: ...

class Failure(_message.Message):
    __slots__ = ("failure_name", "message", "content", "was_properly_handled", "failure_handler_threadrun_id", "classes", "text", "cause", "has_lost_cause", "has_lost_content", "place", "masked", "raising_thread", "origins", "unmasked_message", "attributes")
    FAILURE_NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    WAS_PROPERLY_HANDLED_FIELD_NUMBER: _ClassVar[int]
    FAILURE_HANDLER_THREADRUN_ID_FIELD_NUMBER: _ClassVar[int]
    CLASSES_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    HAS_LOST_CAUSE_FIELD_NUMBER: _ClassVar[int]
    HAS_LOST_CONTENT_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELD_NUMBER: _ClassVar[int]
    RAISING_THREAD_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    UNMASKED_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    failure_name: str
    message: str
    content: _values_pb2.VariableValue
    was_properly_handled: bool
    failure_handler_threadrun_id: int
    classes: _containers.RepeatedScalarFieldContainer[str]
    text: str
    cause: Failure
    has_lost_cause: bool
    has_lost_content: bool
    place: str
    masked: bool
    raising_thread: int
    origins: _values_pb2.ClassOrigins
    unmasked_message: str
    attributes: str
    def __init__(self, failure_name: _Optional[str] = ..., message: _Optional[str] = ..., content: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., was_properly_handled: _Optional[bool] = ..., failure_handler_threadrun_id: _Optional[int] = ..., classes: _Optional[_Iterable[str]] = ..., text: _Optional[str] = ..., cause: _Optional[_Union[Failure, _Mapping]] = ..., has_lost_cause: _Optional[bool] = ..., has_lost_content: _Optional[bool] = ..., place: _Optional[str] = ..., masked: _Optional[bool] = ..., raising_thread: _Optional[int] = ..., origins: _Optional[_Union[_values_pb2.ClassOrigins, _Mapping]] = ..., unmasked_message: _Optional[str] = ..., attributes: _Optional[str] = ...) -> None: ...
