import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import calls_pb2 as _calls_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Step(_message.Message):
    __slots__ = ("kind", "name", "place", "label", "is_failed_compensation")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CODE: _ClassVar[Step.Kind]
        TASK: _ClassVar[Step.Kind]
        EVENT: _ClassVar[Step.Kind]
        FORM: _ClassVar[Step.Kind]
        SLEEP: _ClassVar[Step.Kind]
        CONDITION: _ClassVar[Step.Kind]
        CHILD_WORKFLOW: _ClassVar[Step.Kind]
        BRANCHES: _ClassVar[Step.Kind]
        PUBLISH: _ClassVar[Step.Kind]
        LIMIT: _ClassVar[Step.Kind]
        SEND: _ClassVar[Step.Kind]
    CODE: Step.Kind
    TASK: Step.Kind
    EVENT: Step.Kind
    FORM: Step.Kind
    SLEEP: Step.Kind
    CONDITION: Step.Kind
    CHILD_WORKFLOW: Step.Kind
    BRANCHES: Step.Kind
    PUBLISH: Step.Kind
    LIMIT: Step.Kind
    SEND: Step.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    IS_FAILED_COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    kind: Step.Kind
    name: str
    place: str
    label: str
    is_failed_compensation: bool
    def __init__(self, kind: _Optional[_Union[Step.Kind, str]] = ..., name: _Optional[str] = ..., place: _Optional[str] = ..., label: _Optional[str] = ..., is_failed_compensation: _Optional[bool] = ...) -> None: ...

class CurrentStep(_message.Message):
    __slots__ = ("step", "retried_error", "failure", "held_until")
    STEP_FIELD_NUMBER: _ClassVar[int]
    RETRIED_ERROR_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    HELD_UNTIL_FIELD_NUMBER: _ClassVar[int]
    step: Step
    retried_error: str
    failure: str
    held_until: _timestamp_pb2.Timestamp
    def __init__(self, step: _Optional[_Union[Step, _Mapping]] = ..., retried_error: _Optional[str] = ..., failure: _Optional[str] = ..., held_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class IdentifyingInput(_message.Message):
    __slots__ = ("path", "text")
    PATH_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    path: str
    text: str
    def __init__(self, path: _Optional[str] = ..., text: _Optional[str] = ...) -> None: ...

class CountStepsRequest(_message.Message):
    __slots__ = ("bookmark", "wf_spec_id")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    wf_spec_id: _ids_pb2.WfSpecId
    def __init__(self, bookmark: _Optional[bytes] = ..., wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ...) -> None: ...

class StepCount(_message.Message):
    __slots__ = ("thread_spec_name", "node_name", "step", "waiting", "retrying", "failed", "held")
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    thread_spec_name: str
    node_name: str
    step: Step
    waiting: int
    retrying: int
    failed: int
    held: int
    def __init__(self, thread_spec_name: _Optional[str] = ..., node_name: _Optional[str] = ..., step: _Optional[_Union[Step, _Mapping]] = ..., waiting: _Optional[int] = ..., retrying: _Optional[int] = ..., failed: _Optional[int] = ..., held: _Optional[int] = ...) -> None: ...

class StepCountList(_message.Message):
    __slots__ = ("results", "bookmark", "wf_runs")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    WF_RUNS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[StepCount]
    bookmark: bytes
    wf_runs: int
    def __init__(self, results: _Optional[_Iterable[_Union[StepCount, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., wf_runs: _Optional[int] = ...) -> None: ...

class Incident(_message.Message):
    __slots__ = ("id", "wf_spec_name", "state", "step", "pattern", "wf_runs", "rescuable", "first_time", "latest", "is_business_error", "held_until", "unserved")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        FAILED: _ClassVar[Incident.State]
        RETRYING: _ClassVar[Incident.State]
        STUCK: _ClassVar[Incident.State]
        HELD: _ClassVar[Incident.State]
    FAILED: Incident.State
    RETRYING: Incident.State
    STUCK: Incident.State
    HELD: Incident.State
    ID_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    WF_RUNS_FIELD_NUMBER: _ClassVar[int]
    RESCUABLE_FIELD_NUMBER: _ClassVar[int]
    FIRST_TIME_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    IS_BUSINESS_ERROR_FIELD_NUMBER: _ClassVar[int]
    HELD_UNTIL_FIELD_NUMBER: _ClassVar[int]
    UNSERVED_FIELD_NUMBER: _ClassVar[int]
    id: str
    wf_spec_name: str
    state: Incident.State
    step: Step
    pattern: str
    wf_runs: int
    rescuable: int
    first_time: _timestamp_pb2.Timestamp
    latest: IncidentRun
    is_business_error: bool
    held_until: _timestamp_pb2.Timestamp
    unserved: _calls_pb2.QueueSelection
    def __init__(self, id: _Optional[str] = ..., wf_spec_name: _Optional[str] = ..., state: _Optional[_Union[Incident.State, str]] = ..., step: _Optional[_Union[Step, _Mapping]] = ..., pattern: _Optional[str] = ..., wf_runs: _Optional[int] = ..., rescuable: _Optional[int] = ..., first_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., latest: _Optional[_Union[IncidentRun, _Mapping]] = ..., is_business_error: _Optional[bool] = ..., held_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., unserved: _Optional[_Union[_calls_pb2.QueueSelection, _Mapping]] = ...) -> None: ...

class IncidentRun(_message.Message):
    __slots__ = ("wf_run_id", "time", "error", "rescuable", "inputs", "held_until")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    RESCUABLE_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    HELD_UNTIL_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    time: _timestamp_pb2.Timestamp
    error: str
    rescuable: bool
    inputs: _containers.RepeatedCompositeFieldContainer[IdentifyingInput]
    held_until: _timestamp_pb2.Timestamp
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[str] = ..., rescuable: _Optional[bool] = ..., inputs: _Optional[_Iterable[_Union[IdentifyingInput, _Mapping]]] = ..., held_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ListIncidentsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "wf_spec_name")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    wf_spec_name: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., wf_spec_name: _Optional[str] = ...) -> None: ...

class IncidentList(_message.Message):
    __slots__ = ("results", "bookmark", "incomplete")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[Incident]
    bookmark: bytes
    incomplete: bool
    def __init__(self, results: _Optional[_Iterable[_Union[Incident, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., incomplete: _Optional[bool] = ...) -> None: ...

class ListIncidentRunsRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "wf_spec_name", "id")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    wf_spec_name: str
    id: str
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., wf_spec_name: _Optional[str] = ..., id: _Optional[str] = ...) -> None: ...

class IncidentRunList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[IncidentRun]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[IncidentRun, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class ResolveIncidentRequest(_message.Message):
    __slots__ = ("wf_spec_name", "id", "action", "reason", "totals", "repair", "queues", "to_queue", "include_waiting", "confirmed")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNSPECIFIED: _ClassVar[ResolveIncidentRequest.Action]
        RESCUE: _ClassVar[ResolveIncidentRequest.Action]
        SKIP: _ClassVar[ResolveIncidentRequest.Action]
        ABORT: _ClassVar[ResolveIncidentRequest.Action]
        FAIL: _ClassVar[ResolveIncidentRequest.Action]
        REPAIR: _ClassVar[ResolveIncidentRequest.Action]
        MOVE: _ClassVar[ResolveIncidentRequest.Action]
    UNSPECIFIED: ResolveIncidentRequest.Action
    RESCUE: ResolveIncidentRequest.Action
    SKIP: ResolveIncidentRequest.Action
    ABORT: ResolveIncidentRequest.Action
    FAIL: ResolveIncidentRequest.Action
    REPAIR: ResolveIncidentRequest.Action
    MOVE: ResolveIncidentRequest.Action
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    REPAIR_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    TO_QUEUE_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_WAITING_FIELD_NUMBER: _ClassVar[int]
    CONFIRMED_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    id: str
    action: ResolveIncidentRequest.Action
    reason: str
    totals: IncidentTotals
    repair: _repairs_pb2.RepairAction
    queues: _calls_pb2.QueueSelection
    to_queue: str
    include_waiting: bool
    confirmed: ConfirmedRuns
    def __init__(self, wf_spec_name: _Optional[str] = ..., id: _Optional[str] = ..., action: _Optional[_Union[ResolveIncidentRequest.Action, str]] = ..., reason: _Optional[str] = ..., totals: _Optional[_Union[IncidentTotals, _Mapping]] = ..., repair: _Optional[_Union[_repairs_pb2.RepairAction, _Mapping]] = ..., queues: _Optional[_Union[_calls_pb2.QueueSelection, _Mapping]] = ..., to_queue: _Optional[str] = ..., include_waiting: _Optional[bool] = ..., confirmed: _Optional[_Union[ConfirmedRuns, _Mapping]] = ...) -> None: ...

class ConfirmedRuns(_message.Message):
    __slots__ = ("wf_runs", "until")
    WF_RUNS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    wf_runs: int
    until: _timestamp_pb2.Timestamp
    def __init__(self, wf_runs: _Optional[int] = ..., until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class IncidentTotals(_message.Message):
    __slots__ = ("state", "wf_runs", "rescuable", "is_failed_compensation", "last_joined_ms", "unserved")
    STATE_FIELD_NUMBER: _ClassVar[int]
    WF_RUNS_FIELD_NUMBER: _ClassVar[int]
    RESCUABLE_FIELD_NUMBER: _ClassVar[int]
    IS_FAILED_COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    LAST_JOINED_MS_FIELD_NUMBER: _ClassVar[int]
    UNSERVED_FIELD_NUMBER: _ClassVar[int]
    state: Incident.State
    wf_runs: int
    rescuable: int
    is_failed_compensation: bool
    last_joined_ms: int
    unserved: _calls_pb2.QueueSelection
    def __init__(self, state: _Optional[_Union[Incident.State, str]] = ..., wf_runs: _Optional[int] = ..., rescuable: _Optional[int] = ..., is_failed_compensation: _Optional[bool] = ..., last_joined_ms: _Optional[int] = ..., unserved: _Optional[_Union[_calls_pb2.QueueSelection, _Mapping]] = ...) -> None: ...

class IncidentResolution(_message.Message):
    __slots__ = ("request", "total", "reached", "succeeded", "refused", "skipped", "refusals", "state", "failed_again")
    class Refusal(_message.Message):
        __slots__ = ("wf_run_id", "reason")
        WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
        REASON_FIELD_NUMBER: _ClassVar[int]
        wf_run_id: _ids_pb2.WfRunId
        reason: str
        def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    FAILED_AGAIN_FIELD_NUMBER: _ClassVar[int]
    request: ResolveIncidentRequest
    total: int
    reached: int
    succeeded: int
    refused: int
    skipped: int
    refusals: _containers.RepeatedCompositeFieldContainer[IncidentResolution.Refusal]
    state: Incident.State
    failed_again: int
    def __init__(self, request: _Optional[_Union[ResolveIncidentRequest, _Mapping]] = ..., total: _Optional[int] = ..., reached: _Optional[int] = ..., succeeded: _Optional[int] = ..., refused: _Optional[int] = ..., skipped: _Optional[int] = ..., refusals: _Optional[_Iterable[_Union[IncidentResolution.Refusal, _Mapping]]] = ..., state: _Optional[_Union[Incident.State, str]] = ..., failed_again: _Optional[int] = ...) -> None: ...
