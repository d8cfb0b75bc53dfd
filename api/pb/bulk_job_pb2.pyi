import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from konik.api.pb import bulk_control_pb2 as _bulk_control_pb2
from konik.api.pb import bulk_migration_pb2 as _bulk_migration_pb2
from konik.api.pb import enums_pb2 as _enums_pb2
from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import incidents_pb2 as _incidents_pb2
from konik.api.pb import retention_pb2 as _retention_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BulkJobStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    BULK_JOB_RUNNING: _ClassVar[BulkJobStatus]
    BULK_JOB_COMPLETED: _ClassVar[BulkJobStatus]
    BULK_JOB_FAILED: _ClassVar[BulkJobStatus]
BULK_JOB_RUNNING: BulkJobStatus
BULK_JOB_COMPLETED: BulkJobStatus
BULK_JOB_FAILED: BulkJobStatus

class BulkJob(_message.Message):
    __slots__ = ("id", "created_at", "status", "bulk_delete_wf_run", "incident_resolution", "bulk_migration", "bulk_retention", "bulk_control", "subprocesses", "total_subprocesses", "reason", "is_cancelled", "caller", "caller_reason")
    class Subprocess(_message.Message):
        __slots__ = ("id", "status", "last_seen_key", "recovery_term", "last_batch_ms")
        ID_FIELD_NUMBER: _ClassVar[int]
        STATUS_FIELD_NUMBER: _ClassVar[int]
        LAST_SEEN_KEY_FIELD_NUMBER: _ClassVar[int]
        RECOVERY_TERM_FIELD_NUMBER: _ClassVar[int]
        LAST_BATCH_MS_FIELD_NUMBER: _ClassVar[int]
        id: int
        status: BulkJobStatus
        last_seen_key: _timestamp_pb2.Timestamp
        recovery_term: int
        last_batch_ms: int
        def __init__(self, id: _Optional[int] = ..., status: _Optional[_Union[BulkJobStatus, str]] = ..., last_seen_key: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., recovery_term: _Optional[int] = ..., last_batch_ms: _Optional[int] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    BULK_DELETE_WF_RUN_FIELD_NUMBER: _ClassVar[int]
    INCIDENT_RESOLUTION_FIELD_NUMBER: _ClassVar[int]
    BULK_MIGRATION_FIELD_NUMBER: _ClassVar[int]
    BULK_RETENTION_FIELD_NUMBER: _ClassVar[int]
    BULK_CONTROL_FIELD_NUMBER: _ClassVar[int]
    SUBPROCESSES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_SUBPROCESSES_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    IS_CANCELLED_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    CALLER_REASON_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.BulkJobId
    created_at: _timestamp_pb2.Timestamp
    status: BulkJobStatus
    bulk_delete_wf_run: BulkDeleteWfRun
    incident_resolution: _incidents_pb2.IncidentResolution
    bulk_migration: _bulk_migration_pb2.BulkMigration
    bulk_retention: _retention_pb2.BulkRetention
    bulk_control: _bulk_control_pb2.BulkControl
    subprocesses: _containers.RepeatedCompositeFieldContainer[BulkJob.Subprocess]
    total_subprocesses: int
    reason: str
    is_cancelled: bool
    caller: str
    caller_reason: str
    def __init__(self, id: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., status: _Optional[_Union[BulkJobStatus, str]] = ..., bulk_delete_wf_run: _Optional[_Union[BulkDeleteWfRun, _Mapping]] = ..., incident_resolution: _Optional[_Union[_incidents_pb2.IncidentResolution, _Mapping]] = ..., bulk_migration: _Optional[_Union[_bulk_migration_pb2.BulkMigration, _Mapping]] = ..., bulk_retention: _Optional[_Union[_retention_pb2.BulkRetention, _Mapping]] = ..., bulk_control: _Optional[_Union[_bulk_control_pb2.BulkControl, _Mapping]] = ..., subprocesses: _Optional[_Iterable[_Union[BulkJob.Subprocess, _Mapping]]] = ..., total_subprocesses: _Optional[int] = ..., reason: _Optional[str] = ..., is_cancelled: _Optional[bool] = ..., caller: _Optional[str] = ..., caller_reason: _Optional[str] = ...) -> None: ...

class BulkDeleteWfRun(_message.Message):
    __slots__ = ("wf_spec_name", "earliest_start", "latest_start", "wf_run_status")
    WF_SPEC_NAME_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_START_FIELD_NUMBER: _ClassVar[int]
    LATEST_START_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_STATUS_FIELD_NUMBER: _ClassVar[int]
    wf_spec_name: str
    earliest_start: _timestamp_pb2.Timestamp
    latest_start: _timestamp_pb2.Timestamp
    wf_run_status: _enums_pb2.LHStatus
    def __init__(self, wf_spec_name: _Optional[str] = ..., earliest_start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., latest_start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., wf_run_status: _Optional[_Union[_enums_pb2.LHStatus, str]] = ...) -> None: ...

class CreateBulkJobRequest(_message.Message):
    __slots__ = ("id", "bulk_delete_wf_run", "bulk_retention", "reason")
    ID_FIELD_NUMBER: _ClassVar[int]
    BULK_DELETE_WF_RUN_FIELD_NUMBER: _ClassVar[int]
    BULK_RETENTION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    id: str
    bulk_delete_wf_run: BulkDeleteWfRun
    bulk_retention: _retention_pb2.BulkRetention
    reason: str
    def __init__(self, id: _Optional[str] = ..., bulk_delete_wf_run: _Optional[_Union[BulkDeleteWfRun, _Mapping]] = ..., bulk_retention: _Optional[_Union[_retention_pb2.BulkRetention, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class GetBulkJobRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.BulkJobId
    def __init__(self, id: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ...) -> None: ...

class SearchBulkJobRequest(_message.Message):
    __slots__ = ("bookmark", "limit", "status")
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    bookmark: bytes
    limit: int
    status: BulkJobStatus
    def __init__(self, bookmark: _Optional[bytes] = ..., limit: _Optional[int] = ..., status: _Optional[_Union[BulkJobStatus, str]] = ...) -> None: ...

class BulkJobIdList(_message.Message):
    __slots__ = ("results", "bookmark")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    BOOKMARK_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[_ids_pb2.BulkJobId]
    bookmark: bytes
    def __init__(self, results: _Optional[_Iterable[_Union[_ids_pb2.BulkJobId, _Mapping]]] = ..., bookmark: _Optional[bytes] = ...) -> None: ...

class DeleteBulkJobRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: _ids_pb2.BulkJobId
    def __init__(self, id: _Optional[_Union[_ids_pb2.BulkJobId, _Mapping]] = ...) -> None: ...
