from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import metadata_requests_pb2 as _metadata_requests_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class MigrateWfRunsRequest(_message.Message):
    __slots__ = ("migrate", "reason")
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    migrate: _repairs_pb2.RepairAction.Migrate
    reason: str
    def __init__(self, migrate: _Optional[_Union[_repairs_pb2.RepairAction.Migrate, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class BulkMigration(_message.Message):
    __slots__ = ("migrate", "report", "latest", "latest_fingerprint")
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    REPORT_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    LATEST_FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    migrate: _repairs_pb2.RepairAction.Migrate
    report: MigrationReport
    latest: _ids_pb2.WfSpecId
    latest_fingerprint: str
    def __init__(self, migrate: _Optional[_Union[_repairs_pb2.RepairAction.Migrate, _Mapping]] = ..., report: _Optional[_Union[MigrationReport, _Mapping]] = ..., latest: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., latest_fingerprint: _Optional[str] = ...) -> None: ...

class MigrationReport(_message.Message):
    __slots__ = ("lines",)
    class Line(_message.Message):
        __slots__ = ("verdict", "wf_runs", "samples")
        VERDICT_FIELD_NUMBER: _ClassVar[int]
        WF_RUNS_FIELD_NUMBER: _ClassVar[int]
        SAMPLES_FIELD_NUMBER: _ClassVar[int]
        verdict: _repairs_pb2.Verdict
        wf_runs: int
        samples: _containers.RepeatedCompositeFieldContainer[_ids_pb2.WfRunId]
        def __init__(self, verdict: _Optional[_Union[_repairs_pb2.Verdict, _Mapping]] = ..., wf_runs: _Optional[int] = ..., samples: _Optional[_Iterable[_Union[_ids_pb2.WfRunId, _Mapping]]] = ...) -> None: ...
    LINES_FIELD_NUMBER: _ClassVar[int]
    lines: _containers.RepeatedCompositeFieldContainer[MigrationReport.Line]
    def __init__(self, lines: _Optional[_Iterable[_Union[MigrationReport.Line, _Mapping]]] = ...) -> None: ...

class PreviewMigrationRequest(_message.Message):
    __slots__ = ("bookmark", "migrate", "candidate", "wf_run_id", "child_candidates", "verdicts_only")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    CANDIDATE_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    CHILD_CANDIDATES_FIELD_NUMBER: _ClassVar[int]
    VERDICTS_ONLY_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    migrate: _repairs_pb2.RepairAction.Migrate
    candidate: _metadata_requests_pb2.PutWfSpecRequest
    wf_run_id: _ids_pb2.WfRunId
    child_candidates: _containers.RepeatedCompositeFieldContainer[_metadata_requests_pb2.PutWfSpecRequest]
    verdicts_only: bool
    def __init__(self, bookmark: _Optional[bytes] = ..., migrate: _Optional[_Union[_repairs_pb2.RepairAction.Migrate, _Mapping]] = ..., candidate: _Optional[_Union[_metadata_requests_pb2.PutWfSpecRequest, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ..., child_candidates: _Optional[_Iterable[_Union[_metadata_requests_pb2.PutWfSpecRequest, _Mapping]]] = ..., verdicts_only: _Optional[bool] = ...) -> None: ...

class MigrationPreview(_message.Message):
    __slots__ = ("report", "bookmark", "switches", "rule", "repeats_rule")
    REPORT_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    SWITCHES_FIELD_NUMBER: _ClassVar[int]
    RULE_FIELD_NUMBER: _ClassVar[int]
    REPEATS_RULE_FIELD_NUMBER: _ClassVar[int]
    report: MigrationReport
    bookmark: bytes
    switches: _containers.RepeatedCompositeFieldContainer[VersionSwitch]
    rule: SwitchRule
    repeats_rule: bool
    def __init__(self, report: _Optional[_Union[MigrationReport, _Mapping]] = ..., bookmark: _Optional[bytes] = ..., switches: _Optional[_Iterable[_Union[VersionSwitch, _Mapping]]] = ..., rule: _Optional[_Union[SwitchRule, _Mapping]] = ..., repeats_rule: _Optional[bool] = ...) -> None: ...

class SwitchRule(_message.Message):
    __slots__ = ("wf_spec_id", "accept", "has_plans", "reason", "caller")
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    ACCEPT_FIELD_NUMBER: _ClassVar[int]
    HAS_PLANS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    wf_spec_id: _ids_pb2.WfSpecId
    accept: _containers.RepeatedScalarFieldContainer[str]
    has_plans: bool
    reason: str
    caller: str
    def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., accept: _Optional[_Iterable[str]] = ..., has_plans: _Optional[bool] = ..., reason: _Optional[str] = ..., caller: _Optional[str] = ...) -> None: ...

class VersionSwitch(_message.Message):
    __slots__ = ("wf_spec_id", "wf_runs", "has_more", "loops", "verdict", "short_children", "refusals")
    class Variable(_message.Message):
        __slots__ = ("kind", "name", "place", "source")
        class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
            __slots__ = ()
            KEPT: _ClassVar[VersionSwitch.Variable.Kind]
            RECOMPUTED: _ClassVar[VersionSwitch.Variable.Kind]
            NEW: _ClassVar[VersionSwitch.Variable.Kind]
            DROPPED: _ClassVar[VersionSwitch.Variable.Kind]
        KEPT: VersionSwitch.Variable.Kind
        RECOMPUTED: VersionSwitch.Variable.Kind
        NEW: VersionSwitch.Variable.Kind
        DROPPED: VersionSwitch.Variable.Kind
        KIND_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        PLACE_FIELD_NUMBER: _ClassVar[int]
        SOURCE_FIELD_NUMBER: _ClassVar[int]
        kind: VersionSwitch.Variable.Kind
        name: str
        place: str
        source: str
        def __init__(self, kind: _Optional[_Union[VersionSwitch.Variable.Kind, str]] = ..., name: _Optional[str] = ..., place: _Optional[str] = ..., source: _Optional[str] = ...) -> None: ...
    class Loop(_message.Message):
        __slots__ = ("source", "place", "variables", "verdict", "switches_at_wait")
        SOURCE_FIELD_NUMBER: _ClassVar[int]
        PLACE_FIELD_NUMBER: _ClassVar[int]
        VARIABLES_FIELD_NUMBER: _ClassVar[int]
        VERDICT_FIELD_NUMBER: _ClassVar[int]
        SWITCHES_AT_WAIT_FIELD_NUMBER: _ClassVar[int]
        source: str
        place: str
        variables: _containers.RepeatedCompositeFieldContainer[VersionSwitch.Variable]
        verdict: _repairs_pb2.Verdict
        switches_at_wait: bool
        def __init__(self, source: _Optional[str] = ..., place: _Optional[str] = ..., variables: _Optional[_Iterable[_Union[VersionSwitch.Variable, _Mapping]]] = ..., verdict: _Optional[_Union[_repairs_pb2.Verdict, _Mapping]] = ..., switches_at_wait: _Optional[bool] = ...) -> None: ...
    WF_SPEC_ID_FIELD_NUMBER: _ClassVar[int]
    WF_RUNS_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    LOOPS_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    SHORT_CHILDREN_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    wf_spec_id: _ids_pb2.WfSpecId
    wf_runs: int
    has_more: bool
    loops: _containers.RepeatedCompositeFieldContainer[VersionSwitch.Loop]
    verdict: _repairs_pb2.Verdict
    short_children: _containers.RepeatedScalarFieldContainer[str]
    refusals: _containers.RepeatedCompositeFieldContainer[_repairs_pb2.Finding]
    def __init__(self, wf_spec_id: _Optional[_Union[_ids_pb2.WfSpecId, _Mapping]] = ..., wf_runs: _Optional[int] = ..., has_more: _Optional[bool] = ..., loops: _Optional[_Iterable[_Union[VersionSwitch.Loop, _Mapping]]] = ..., verdict: _Optional[_Union[_repairs_pb2.Verdict, _Mapping]] = ..., short_children: _Optional[_Iterable[str]] = ..., refusals: _Optional[_Iterable[_Union[_repairs_pb2.Finding, _Mapping]]] = ...) -> None: ...
