from konik.api.pb import node_run_pb2 as _node_run_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from konik.api.pb import values_pb2 as _values_pb2
from konik.api.pb import wf_spec_pb2 as _wf_spec_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class KeptRepair(_message.Message):
    __slots__ = ("name", "value", "abandoned_from", "abandoned_through", "during_failure", "previous")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_FROM_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_THROUGH_FIELD_NUMBER: _ClassVar[int]
    DURING_FAILURE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: _values_pb2.VariableValue
    abandoned_from: int
    abandoned_through: int
    during_failure: bool
    previous: _values_pb2.VariableValue
    def __init__(self, name: _Optional[str] = ..., value: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ..., abandoned_from: _Optional[int] = ..., abandoned_through: _Optional[int] = ..., during_failure: _Optional[bool] = ..., previous: _Optional[_Union[_values_pb2.VariableValue, _Mapping]] = ...) -> None: ...

class Seeds(_message.Message):
    __slots__ = ("ranges", "generation")
    class Range(_message.Message):
        __slots__ = ("first", "seed", "moves")
        FIRST_FIELD_NUMBER: _ClassVar[int]
        SEED_FIELD_NUMBER: _ClassVar[int]
        MOVES_FIELD_NUMBER: _ClassVar[int]
        first: int
        seed: bytes
        moves: int
        def __init__(self, first: _Optional[int] = ..., seed: _Optional[bytes] = ..., moves: _Optional[int] = ...) -> None: ...
    RANGES_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    ranges: _containers.RepeatedCompositeFieldContainer[Seeds.Range]
    generation: int
    def __init__(self, ranges: _Optional[_Iterable[_Union[Seeds.Range, _Mapping]]] = ..., generation: _Optional[int] = ...) -> None: ...

class RetracingProgress(_message.Message):
    __slots__ = ("purpose", "steps", "threads", "last_thread", "last_repair", "unraised", "traces", "findings", "target", "variables", "is_rewound", "new_seed", "still_failing", "refusal", "has_skipped", "mismatches", "possible_repeats", "compensations", "digests", "changed_by_body", "changed_from_outside")
    class Place(_message.Message):
        __slots__ = ("next", "standing")
        NEXT_FIELD_NUMBER: _ClassVar[int]
        STANDING_FIELD_NUMBER: _ClassVar[int]
        next: int
        standing: int
        def __init__(self, next: _Optional[int] = ..., standing: _Optional[int] = ...) -> None: ...
    class Compensation(_message.Message):
        __slots__ = ("thread", "position", "request")
        THREAD_FIELD_NUMBER: _ClassVar[int]
        POSITION_FIELD_NUMBER: _ClassVar[int]
        REQUEST_FIELD_NUMBER: _ClassVar[int]
        thread: int
        position: int
        request: _wf_spec_pb2.Node
        def __init__(self, thread: _Optional[int] = ..., position: _Optional[int] = ..., request: _Optional[_Union[_wf_spec_pb2.Node, _Mapping]] = ...) -> None: ...
    class Mismatch(_message.Message):
        __slots__ = ("name", "made", "asked", "is_read", "is_displaced")
        NAME_FIELD_NUMBER: _ClassVar[int]
        MADE_FIELD_NUMBER: _ClassVar[int]
        ASKED_FIELD_NUMBER: _ClassVar[int]
        IS_READ_FIELD_NUMBER: _ClassVar[int]
        IS_DISPLACED_FIELD_NUMBER: _ClassVar[int]
        name: str
        made: bytes
        asked: bytes
        is_read: bool
        is_displaced: bool
        def __init__(self, name: _Optional[str] = ..., made: _Optional[bytes] = ..., asked: _Optional[bytes] = ..., is_read: _Optional[bool] = ..., is_displaced: _Optional[bool] = ...) -> None: ...
    class ThreadsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: RetracingProgress.Place
        def __init__(self, key: _Optional[int] = ..., value: _Optional[_Union[RetracingProgress.Place, _Mapping]] = ...) -> None: ...
    class DigestsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    PURPOSE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    LAST_THREAD_FIELD_NUMBER: _ClassVar[int]
    LAST_REPAIR_FIELD_NUMBER: _ClassVar[int]
    UNRAISED_FIELD_NUMBER: _ClassVar[int]
    TRACES_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    IS_REWOUND_FIELD_NUMBER: _ClassVar[int]
    NEW_SEED_FIELD_NUMBER: _ClassVar[int]
    STILL_FAILING_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    HAS_SKIPPED_FIELD_NUMBER: _ClassVar[int]
    MISMATCHES_FIELD_NUMBER: _ClassVar[int]
    POSSIBLE_REPEATS_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    DIGESTS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_BY_BODY_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FROM_OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    purpose: bytes
    steps: int
    threads: _containers.MessageMap[int, RetracingProgress.Place]
    last_thread: int
    last_repair: int
    unraised: _containers.RepeatedScalarFieldContainer[int]
    traces: _containers.RepeatedCompositeFieldContainer[Trace]
    findings: _containers.RepeatedCompositeFieldContainer[_repairs_pb2.Finding]
    target: int
    variables: _repairs_pb2.StepVariables
    is_rewound: bool
    new_seed: Seeds.Range
    still_failing: _containers.RepeatedScalarFieldContainer[int]
    refusal: _repairs_pb2.Verdict
    has_skipped: bool
    mismatches: _containers.RepeatedCompositeFieldContainer[RetracingProgress.Mismatch]
    possible_repeats: _containers.RepeatedScalarFieldContainer[str]
    compensations: _containers.RepeatedCompositeFieldContainer[RetracingProgress.Compensation]
    digests: _containers.ScalarMap[str, bytes]
    changed_by_body: _containers.RepeatedScalarFieldContainer[str]
    changed_from_outside: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, purpose: _Optional[bytes] = ..., steps: _Optional[int] = ..., threads: _Optional[_Mapping[int, RetracingProgress.Place]] = ..., last_thread: _Optional[int] = ..., last_repair: _Optional[int] = ..., unraised: _Optional[_Iterable[int]] = ..., traces: _Optional[_Iterable[_Union[Trace, _Mapping]]] = ..., findings: _Optional[_Iterable[_Union[_repairs_pb2.Finding, _Mapping]]] = ..., target: _Optional[int] = ..., variables: _Optional[_Union[_repairs_pb2.StepVariables, _Mapping]] = ..., is_rewound: _Optional[bool] = ..., new_seed: _Optional[_Union[Seeds.Range, _Mapping]] = ..., still_failing: _Optional[_Iterable[int]] = ..., refusal: _Optional[_Union[_repairs_pb2.Verdict, _Mapping]] = ..., has_skipped: _Optional[bool] = ..., mismatches: _Optional[_Iterable[_Union[RetracingProgress.Mismatch, _Mapping]]] = ..., possible_repeats: _Optional[_Iterable[str]] = ..., compensations: _Optional[_Iterable[_Union[RetracingProgress.Compensation, _Mapping]]] = ..., digests: _Optional[_Mapping[str, bytes]] = ..., changed_by_body: _Optional[_Iterable[str]] = ..., changed_from_outside: _Optional[_Iterable[str]] = ...) -> None: ...

class Trace(_message.Message):
    __slots__ = ("cursors", "failures", "assigned", "draws", "returned_events")
    class Draws(_message.Message):
        __slots__ = ("first", "checksum")
        FIRST_FIELD_NUMBER: _ClassVar[int]
        CHECKSUM_FIELD_NUMBER: _ClassVar[int]
        first: int
        checksum: int
        def __init__(self, first: _Optional[int] = ..., checksum: _Optional[int] = ...) -> None: ...
    class CursorsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: TraceCursor
        def __init__(self, key: _Optional[int] = ..., value: _Optional[_Union[TraceCursor, _Mapping]] = ...) -> None: ...
    class FailuresEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: _node_run_pb2.Failure
        def __init__(self, key: _Optional[int] = ..., value: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ...) -> None: ...
    class AssignedEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class DrawsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Trace.Draws
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Trace.Draws, _Mapping]] = ...) -> None: ...
    CURSORS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    ASSIGNED_FIELD_NUMBER: _ClassVar[int]
    DRAWS_FIELD_NUMBER: _ClassVar[int]
    RETURNED_EVENTS_FIELD_NUMBER: _ClassVar[int]
    cursors: _containers.MessageMap[int, TraceCursor]
    failures: _containers.MessageMap[int, _node_run_pb2.Failure]
    assigned: _containers.ScalarMap[str, str]
    draws: _containers.MessageMap[str, Trace.Draws]
    returned_events: int
    def __init__(self, cursors: _Optional[_Mapping[int, TraceCursor]] = ..., failures: _Optional[_Mapping[int, _node_run_pb2.Failure]] = ..., assigned: _Optional[_Mapping[str, str]] = ..., draws: _Optional[_Mapping[str, Trace.Draws]] = ..., returned_events: _Optional[int] = ...) -> None: ...

class TraceCursor(_message.Message):
    __slots__ = ("thread_spec", "node", "state", "position", "failure", "alarms", "cut", "has_crashed", "request", "replaces", "batch_size")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        AT_STEP: _ClassVar[TraceCursor.State]
        BEFORE_STEP: _ClassVar[TraceCursor.State]
        FAILED: _ClassVar[TraceCursor.State]
    AT_STEP: TraceCursor.State
    BEFORE_STEP: TraceCursor.State
    FAILED: TraceCursor.State
    class Alarm(_message.Message):
        __slots__ = ("kind", "due_ms", "action", "call")
        class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
            __slots__ = ()
            DEADLINE: _ClassVar[TraceCursor.Alarm.Kind]
            TIMEOUT: _ClassVar[TraceCursor.Alarm.Kind]
            END_OF_SLEEP: _ClassVar[TraceCursor.Alarm.Kind]
            REMINDER: _ClassVar[TraceCursor.Alarm.Kind]
            ESCALATION: _ClassVar[TraceCursor.Alarm.Kind]
            NOTIFICATION: _ClassVar[TraceCursor.Alarm.Kind]
        DEADLINE: TraceCursor.Alarm.Kind
        TIMEOUT: TraceCursor.Alarm.Kind
        END_OF_SLEEP: TraceCursor.Alarm.Kind
        REMINDER: TraceCursor.Alarm.Kind
        ESCALATION: TraceCursor.Alarm.Kind
        NOTIFICATION: TraceCursor.Alarm.Kind
        KIND_FIELD_NUMBER: _ClassVar[int]
        DUE_MS_FIELD_NUMBER: _ClassVar[int]
        ACTION_FIELD_NUMBER: _ClassVar[int]
        CALL_FIELD_NUMBER: _ClassVar[int]
        kind: TraceCursor.Alarm.Kind
        due_ms: int
        action: int
        call: bytes
        def __init__(self, kind: _Optional[_Union[TraceCursor.Alarm.Kind, str]] = ..., due_ms: _Optional[int] = ..., action: _Optional[int] = ..., call: _Optional[bytes] = ...) -> None: ...
    class Cut(_message.Message):
        __slots__ = ("position", "through", "assignments", "digests", "changed", "own_node", "follows_failed_code", "repeats", "used")
        class AssignmentsEntry(_message.Message):
            __slots__ = ("key", "value")
            KEY_FIELD_NUMBER: _ClassVar[int]
            VALUE_FIELD_NUMBER: _ClassVar[int]
            key: str
            value: int
            def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
        class DigestsEntry(_message.Message):
            __slots__ = ("key", "value")
            KEY_FIELD_NUMBER: _ClassVar[int]
            VALUE_FIELD_NUMBER: _ClassVar[int]
            key: str
            value: bytes
            def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
        POSITION_FIELD_NUMBER: _ClassVar[int]
        THROUGH_FIELD_NUMBER: _ClassVar[int]
        ASSIGNMENTS_FIELD_NUMBER: _ClassVar[int]
        DIGESTS_FIELD_NUMBER: _ClassVar[int]
        CHANGED_FIELD_NUMBER: _ClassVar[int]
        OWN_NODE_FIELD_NUMBER: _ClassVar[int]
        FOLLOWS_FAILED_CODE_FIELD_NUMBER: _ClassVar[int]
        REPEATS_FIELD_NUMBER: _ClassVar[int]
        USED_FIELD_NUMBER: _ClassVar[int]
        position: int
        through: int
        assignments: _containers.ScalarMap[str, int]
        digests: _containers.ScalarMap[str, bytes]
        changed: _containers.RepeatedScalarFieldContainer[str]
        own_node: str
        follows_failed_code: bool
        repeats: bool
        used: _containers.RepeatedScalarFieldContainer[str]
        def __init__(self, position: _Optional[int] = ..., through: _Optional[int] = ..., assignments: _Optional[_Mapping[str, int]] = ..., digests: _Optional[_Mapping[str, bytes]] = ..., changed: _Optional[_Iterable[str]] = ..., own_node: _Optional[str] = ..., follows_failed_code: _Optional[bool] = ..., repeats: _Optional[bool] = ..., used: _Optional[_Iterable[str]] = ...) -> None: ...
    THREAD_SPEC_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    CUT_FIELD_NUMBER: _ClassVar[int]
    HAS_CRASHED_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    REPLACES_FIELD_NUMBER: _ClassVar[int]
    BATCH_SIZE_FIELD_NUMBER: _ClassVar[int]
    thread_spec: str
    node: str
    state: TraceCursor.State
    position: int
    failure: _node_run_pb2.Failure
    alarms: _containers.RepeatedCompositeFieldContainer[TraceCursor.Alarm]
    cut: TraceCursor.Cut
    has_crashed: bool
    request: _wf_spec_pb2.Node
    replaces: bool
    batch_size: int
    def __init__(self, thread_spec: _Optional[str] = ..., node: _Optional[str] = ..., state: _Optional[_Union[TraceCursor.State, str]] = ..., position: _Optional[int] = ..., failure: _Optional[_Union[_node_run_pb2.Failure, _Mapping]] = ..., alarms: _Optional[_Iterable[_Union[TraceCursor.Alarm, _Mapping]]] = ..., cut: _Optional[_Union[TraceCursor.Cut, _Mapping]] = ..., has_crashed: _Optional[bool] = ..., request: _Optional[_Union[_wf_spec_pb2.Node, _Mapping]] = ..., replaces: _Optional[bool] = ..., batch_size: _Optional[int] = ...) -> None: ...
