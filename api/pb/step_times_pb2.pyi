import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import incidents_pb2 as _incidents_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetStepTimesRequest(_message.Message):
    __slots__ = ("wf_spec_name", "wf_spec_major_version", "wf_spec_revision", "earliest_start", "latest_start")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_MAJOR_VERSION_FIELD_NUMBER: _ClassVar[int]
    WF_SPEC_REVISION_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_START_FIELD_NUMBER: _ClassVar[int]
    LATEST_START_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    wf_spec_major_version: int
    wf_spec_revision: int
    earliest_start: _timestamp_pb2.Timestamp
    latest_start: _timestamp_pb2.Timestamp
    def __init__(self, wf_spec_name: _Optional[str] = ..., wf_spec_major_version: _Optional[int] = ..., wf_spec_revision: _Optional[int] = ..., earliest_start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., latest_start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class StepTimes(_message.Message):
    __slots__ = ("steps", "wf_runs", "is_estimate", "sampled", "truncated", "stages")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    WF_RUNS_FIELD_NUMBER: _ClassVar[int]
    IS_ESTIMATE_FIELD_NUMBER: _ClassVar[int]
    SAMPLED_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    STAGES_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[StepTime]
    wf_runs: int
    is_estimate: bool
    sampled: int
    truncated: int
    stages: _containers.RepeatedCompositeFieldContainer[StepTime]
    def __init__(self, steps: _Optional[_Iterable[_Union[StepTime, _Mapping]]] = ..., wf_runs: _Optional[int] = ..., is_estimate: _Optional[bool] = ..., sampled: _Optional[int] = ..., truncated: _Optional[int] = ..., stages: _Optional[_Iterable[_Union[StepTime, _Mapping]]] = ...) -> None: ...

class StepTime(_message.Message):
    __slots__ = ("wf_spec_id", "thread_spec_name", "node_name", "step", "passed", "waiting", "visits", "median", "p95", "total_ms", "is_slowest", "slowest_runs", "stage")
    class Percentile(_message.Message):
        __slots__ = ("ms", "is_lower_bound")
        MS_FIELD_NUMBER: _ClassVar[int]
        IS_LOWER_BOUND_FIELD_NUMBER: _ClassVar[int]
        ms: int
        is_lower_bound: bool
        def __init__(self, ms: _Optional[int] = ..., is_lower_bound: _Optional[bool] = ...) -> None: ...
    class SlowRun(_message.Message):
        __slots__ = ("wf_run_id", "ms", "is_waiting")
        WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
        MS_FIELD_NUMBER: _ClassVar[int]
        IS_WAITING_FIELD_NUMBER: _ClassVar[int]
        wf_run_id: _ids_pb2.WfRunId
        ms: int
        is_waiting: bool
        def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., ms: _Optional[int] = ..., is_waiting: _Optional[bool] = ...) -> None: ...
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    PASSED_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    VISITS_FIELD_NUMBER: _ClassVar[int]
    MEDIAN_FIELD_NUMBER: _ClassVar[int]
    P95_FIELD_NUMBER: _ClassVar[int]
    TOTAL_MS_FIELD_NUMBER: _ClassVar[int]
    IS_SLOWEST_FIELD_NUMBER: _ClassVar[int]
    SLOWEST_RUNS_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    wf_spec_id: _ids_pb2.WfSpecId
    thread_spec_name: str
    node_name: str
    step: _incidents_pb2.Step
    passed: int
    waiting: int
    visits: int
    median: StepTime.Percentile
    p95: StepTime.Percentile
    total_ms: int
    is_slowest: bool
    slowest_runs: _containers.RepeatedCompositeFieldContainer[StepTime.SlowRun]
    stage: str
    def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., thread_spec_name: _Optional[str] = ..., node_name: _Optional[str] = ..., step: _Optional[_Union[_incidents_pb2.Step, _Mapping]] = ..., passed: _Optional[int] = ..., waiting: _Optional[int] = ..., visits: _Optional[int] = ..., median: _Optional[_Union[StepTime.Percentile, _Mapping]] = ..., p95: _Optional[_Union[StepTime.Percentile, _Mapping]] = ..., total_ms: _Optional[int] = ..., is_slowest: _Optional[bool] = ..., slowest_runs: _Optional[_Iterable[_Union[StepTime.SlowRun, _Mapping]]] = ..., stage: _Optional[str] = ...) -> None: ...

class ListVisitsRequest(_message.Message):
    __slots__ = ("wf_run_id", "bookmark", "limit")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    bookmark: bytes
    limit: int
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ...) -> None: ...

class VisitList(_message.Message):
    __slots__ = ("results", "bookmark", "log_lines", "abandonments")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LOG_LINES_FIELD_NUMBER: _ClassVar[int]
    ABANDONMENTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[NodeVisits]
    bookmark: bytes
    log_lines: int
    abandonments: _containers.RepeatedCompositeFieldContainer[_ids_pb2.NodeRunId]
    def __init__(self, results: _Optional[_Iterable[_Union[NodeVisits, _Mapping]]] = ..., bookmark: _Optional[bytes] = ..., log_lines: _Optional[int] = ..., abandonments: _Optional[_Iterable[_Union[_ids_pb2.NodeRunId, _Mapping]]] = ...) -> None: ...

class NodeVisits(_message.Message):
    __slots__ = ("wf_spec_id", "thread_spec_name", "node_name", "place", "thread_run_numbers", "positions", "arrival_ms", "end_ms", "has_failed")
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    THREAD_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_NAME_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    THREAD_RUN_NUMBERS_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_MS_FIELD_NUMBER: _ClassVar[int]
    END_MS_FIELD_NUMBER: _ClassVar[int]
    HAS_FAILED_FIELD_NUMBER: _ClassVar[int]
    wf_spec_id: _ids_pb2.WfSpecId
    thread_spec_name: str
    node_name: str
    place: str
    thread_run_numbers: _containers.RepeatedScalarFieldContainer[int]
    positions: _containers.RepeatedScalarFieldContainer[int]
    arrival_ms: _containers.RepeatedScalarFieldContainer[int]
    end_ms: _containers.RepeatedScalarFieldContainer[int]
    has_failed: _containers.RepeatedScalarFieldContainer[bool]
    def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., thread_spec_name: _Optional[str] = ..., node_name: _Optional[str] = ..., place: _Optional[str] = ..., thread_run_numbers: _Optional[_Iterable[int]] = ..., positions: _Optional[_Iterable[int]] = ..., arrival_ms: _Optional[_Iterable[int]] = ..., end_ms: _Optional[_Iterable[int]] = ..., has_failed: _Optional[_Iterable[bool]] = ...) -> None: ...

class RunVisits(_message.Message):
    __slots__ = ("wf_run_id", "visits", "is_truncated")
    class Visit(_message.Message):
        __slots__ = ("step", "start_ms", "end_ms", "is_aborted")
        STEP_FIELD_NUMBER: _ClassVar[int]
        START_MS_FIELD_NUMBER: _ClassVar[int]
        END_MS_FIELD_NUMBER: _ClassVar[int]
        IS_ABORTED_FIELD_NUMBER: _ClassVar[int]
        step: bytes
        start_ms: int
        end_ms: int
        is_aborted: bool
        def __init__(self, step: _Optional[bytes] = ..., start_ms: _Optional[int] = ..., end_ms: _Optional[int] = ..., is_aborted: _Optional[bool] = ...) -> None: ...
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    VISITS_FIELD_NUMBER: _ClassVar[int]
    IS_TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: _ids_pb2.WfRunId
    visits: _containers.RepeatedCompositeFieldContainer[RunVisits.Visit]
    is_truncated: bool
    def __init__(self, wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., visits: _Optional[_Iterable[_Union[RunVisits.Visit, _Mapping]]] = ..., is_truncated: _Optional[bool] = ...) -> None: ...
