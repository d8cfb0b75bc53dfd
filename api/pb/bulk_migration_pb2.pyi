from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import metadata_requests_pb2 as _metadata_requests_pb2
from konik.api.pb import repairs_pb2 as _repairs_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class MigrateWfRunsRequest(_message.Message):
    __slots__ = ("migrate",)
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    migrate: _repairs_pb2.RepairAction.Migrate
    def __init__(self, migrate: _Optional[_Union[_repairs_pb2.RepairAction.Migrate, _Mapping]] = ...) -> None: ...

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
    __slots__ = ("bookmark", "migrate", "candidate", "wf_run_id")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    MIGRATE_FIELD_NUMBER: _ClassVar[int]
    CANDIDATE_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    migrate: _repairs_pb2.RepairAction.Migrate
    candidate: _metadata_requests_pb2.PutWfSpecRequest
    wf_run_id: _ids_pb2.WfRunId
    def __init__(self, bookmark: _Optional[bytes] = ..., migrate: _Optional[_Union[_repairs_pb2.RepairAction.Migrate, _Mapping]] = ..., candidate: _Optional[_Union[_metadata_requests_pb2.PutWfSpecRequest, _Mapping]] = ..., wf_run_id: _Optional[_Union[_ids_pb2.WfRunId, _Mapping]] = ...) -> None: ...

class MigrationPreview(_message.Message):
    __slots__ = ("report", "bookmark")
    REPORT_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    report: MigrationReport
    bookmark: bytes
    def __init__(self, report: _Optional[_Union[MigrationReport, _Mapping]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...
