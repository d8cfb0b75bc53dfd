from konik.api.pb import founding_pb2 as _founding_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Cut(_message.Message):
    __slots__ = ("cluster_id", "partitions", "time_ms", "founding", "restored_from")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    FOUNDING_FIELD_NUMBER: _ClassVar[int]
    RESTORED_FROM_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    partitions: _containers.RepeatedCompositeFieldContainer[PartitionCut]
    time_ms: int
    founding: _founding_pb2.Founding
    restored_from: str
    def __init__(self, cluster_id: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[PartitionCut, _Mapping]]] = ..., time_ms: _Optional[int] = ..., founding: _Optional[_Union[_founding_pb2.Founding, _Mapping]] = ..., restored_from: _Optional[str] = ...) -> None: ...

class PartitionCut(_message.Message):
    __slots__ = ("index", "term", "time_ms", "entry_digest", "state_checksum", "computed_by", "routing_version", "generation", "internal_error_index", "fork")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    ENTRY_DIGEST_FIELD_NUMBER: _ClassVar[int]
    STATE_CHECKSUM_FIELD_NUMBER: _ClassVar[int]
    COMPUTED_BY_FIELD_NUMBER: _ClassVar[int]
    ROUTING_VERSION_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    INTERNAL_ERROR_INDEX_FIELD_NUMBER: _ClassVar[int]
    FORK_FIELD_NUMBER: _ClassVar[int]
    index: int
    term: int
    time_ms: int
    entry_digest: bytes
    state_checksum: bytes
    computed_by: str
    routing_version: int
    generation: int
    internal_error_index: int
    fork: ForkPoint
    def __init__(self, index: _Optional[int] = ..., term: _Optional[int] = ..., time_ms: _Optional[int] = ..., entry_digest: _Optional[bytes] = ..., state_checksum: _Optional[bytes] = ..., computed_by: _Optional[str] = ..., routing_version: _Optional[int] = ..., generation: _Optional[int] = ..., internal_error_index: _Optional[int] = ..., fork: _Optional[_Union[ForkPoint, _Mapping]] = ...) -> None: ...

class ForkPoint(_message.Message):
    __slots__ = ("parent", "index")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    parent: int
    index: int
    def __init__(self, parent: _Optional[int] = ..., index: _Optional[int] = ...) -> None: ...

class LogEntries(_message.Message):
    __slots__ = ("partition", "first_index", "terms", "data")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    FIRST_INDEX_FIELD_NUMBER: _ClassVar[int]
    TERMS_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    partition: int
    first_index: int
    terms: _containers.RepeatedScalarFieldContainer[int]
    data: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, partition: _Optional[int] = ..., first_index: _Optional[int] = ..., terms: _Optional[_Iterable[int]] = ..., data: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ReadSegmentRequest(_message.Message):
    __slots__ = ("after", "restorable_ms", "even_if_idle", "report", "checks_founding")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    RESTORABLE_MS_FIELD_NUMBER: _ClassVar[int]
    EVEN_IF_IDLE_FIELD_NUMBER: _ClassVar[int]
    REPORT_FIELD_NUMBER: _ClassVar[int]
    CHECKS_FOUNDING_FIELD_NUMBER: _ClassVar[int]
    after: Cut
    restorable_ms: int
    even_if_idle: bool
    report: BackupReport
    checks_founding: bool
    def __init__(self, after: _Optional[_Union[Cut, _Mapping]] = ..., restorable_ms: _Optional[int] = ..., even_if_idle: _Optional[bool] = ..., report: _Optional[_Union[BackupReport, _Mapping]] = ..., checks_founding: _Optional[bool] = ...) -> None: ...

class SegmentPart(_message.Message):
    __slots__ = ("cut", "entries")
    CUT_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    cut: Cut
    entries: LogEntries
    def __init__(self, cut: _Optional[_Union[Cut, _Mapping]] = ..., entries: _Optional[_Union[LogEntries, _Mapping]] = ...) -> None: ...

class LogRange(_message.Message):
    __slots__ = ("after", "last_index")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    after: PartitionCut
    last_index: int
    def __init__(self, after: _Optional[_Union[PartitionCut, _Mapping]] = ..., last_index: _Optional[int] = ...) -> None: ...

class RecordContinuousBackup(_message.Message):
    __slots__ = ("restorable_ms", "report")
    RESTORABLE_MS_FIELD_NUMBER: _ClassVar[int]
    REPORT_FIELD_NUMBER: _ClassVar[int]
    restorable_ms: int
    report: BackupReport
    def __init__(self, restorable_ms: _Optional[int] = ..., report: _Optional[_Union[BackupReport, _Mapping]] = ...) -> None: ...

class BackupReport(_message.Message):
    __slots__ = ("destination", "kind", "restorable_ms", "problem", "is_encrypted")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SINGLE: _ClassVar[BackupReport.Kind]
        CONTINUOUS: _ClassVar[BackupReport.Kind]
        VERIFICATION: _ClassVar[BackupReport.Kind]
    SINGLE: BackupReport.Kind
    CONTINUOUS: BackupReport.Kind
    VERIFICATION: BackupReport.Kind
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    RESTORABLE_MS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    IS_ENCRYPTED_FIELD_NUMBER: _ClassVar[int]
    destination: str
    kind: BackupReport.Kind
    restorable_ms: int
    problem: str
    is_encrypted: bool
    def __init__(self, destination: _Optional[str] = ..., kind: _Optional[_Union[BackupReport.Kind, str]] = ..., restorable_ms: _Optional[int] = ..., problem: _Optional[str] = ..., is_encrypted: _Optional[bool] = ...) -> None: ...

class BackupRecord(_message.Message):
    __slots__ = ("destination", "kind", "restorable_ms", "problem", "first_ms", "reported_ms", "interval_ms", "was_encrypted", "has_lost_encryption")
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    RESTORABLE_MS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    FIRST_MS_FIELD_NUMBER: _ClassVar[int]
    REPORTED_MS_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    WAS_ENCRYPTED_FIELD_NUMBER: _ClassVar[int]
    HAS_LOST_ENCRYPTION_FIELD_NUMBER: _ClassVar[int]
    destination: str
    kind: BackupReport.Kind
    restorable_ms: int
    problem: str
    first_ms: int
    reported_ms: int
    interval_ms: int
    was_encrypted: bool
    has_lost_encryption: bool
    def __init__(self, destination: _Optional[str] = ..., kind: _Optional[_Union[BackupReport.Kind, str]] = ..., restorable_ms: _Optional[int] = ..., problem: _Optional[str] = ..., first_ms: _Optional[int] = ..., reported_ms: _Optional[int] = ..., interval_ms: _Optional[int] = ..., was_encrypted: _Optional[bool] = ..., has_lost_encryption: _Optional[bool] = ...) -> None: ...

class BackupRecords(_message.Message):
    __slots__ = ("records",)
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[BackupRecord]
    def __init__(self, records: _Optional[_Iterable[_Union[BackupRecord, _Mapping]]] = ...) -> None: ...

class ForgetContinuousBackupRequest(_message.Message):
    __slots__ = ("destination",)
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    destination: str
    def __init__(self, destination: _Optional[str] = ...) -> None: ...

class ResumeClusterRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ResumeClusterResponse(_message.Message):
    __slots__ = ("was_paused",)
    WAS_PAUSED_FIELD_NUMBER: _ClassVar[int]
    was_paused: bool
    def __init__(self, was_paused: _Optional[bool] = ...) -> None: ...
