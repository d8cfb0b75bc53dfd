from google.protobuf import empty_pb2 as _empty_pb2
from konik.api.pb import continuous_backup_pb2 as _continuous_backup_pb2
from konik.api.pb import credentials_pb2 as _credentials_pb2
from konik.api.pb import founding_pb2 as _founding_pb2
from konik.api.pb import recovery_pb2 as _recovery_pb2
from konik.api.pb import splits_pb2 as _splits_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Role(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FOLLOWER: _ClassVar[Role]
    CANDIDATE: _ClassVar[Role]
    LEADER: _ClassVar[Role]
FOLLOWER: Role
CANDIDATE: Role
LEADER: Role

class StatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class HealthRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class HealthReport(_message.Message):
    __slots__ = ("node", "problems", "restarting", "answered", "transfers", "backups")
    NODE_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    RESTARTING_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    BACKUPS_FIELD_NUMBER: _ClassVar[int]
    node: str
    problems: _containers.RepeatedCompositeFieldContainer[Problem]
    restarting: _containers.RepeatedScalarFieldContainer[str]
    answered: _containers.RepeatedScalarFieldContainer[str]
    transfers: _containers.RepeatedScalarFieldContainer[str]
    backups: _containers.RepeatedCompositeFieldContainer[_continuous_backup_pb2.BackupRecord]
    def __init__(self, node: _Optional[str] = ..., problems: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., restarting: _Optional[_Iterable[str]] = ..., answered: _Optional[_Iterable[str]] = ..., transfers: _Optional[_Iterable[str]] = ..., backups: _Optional[_Iterable[_Union[_continuous_backup_pb2.BackupRecord, _Mapping]]] = ...) -> None: ...

class Problem(_message.Message):
    __slots__ = ("kind", "severity", "message", "nodes", "partition", "runbook", "subject")
    class Severity(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        WARNING: _ClassVar[Problem.Severity]
        CRITICAL: _ClassVar[Problem.Severity]
    WARNING: Problem.Severity
    CRITICAL: Problem.Severity
    KIND_FIELD_NUMBER: _ClassVar[int]
    SEVERITY_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    RUNBOOK_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    kind: str
    severity: Problem.Severity
    message: str
    nodes: _containers.RepeatedScalarFieldContainer[str]
    partition: int
    runbook: str
    subject: str
    def __init__(self, kind: _Optional[str] = ..., severity: _Optional[_Union[Problem.Severity, str]] = ..., message: _Optional[str] = ..., nodes: _Optional[_Iterable[str]] = ..., partition: _Optional[int] = ..., runbook: _Optional[str] = ..., subject: _Optional[str] = ...) -> None: ...

class TransferLeadershipRequest(_message.Message):
    __slots__ = ("node", "partition")
    NODE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    node: str
    partition: int
    def __init__(self, node: _Optional[str] = ..., partition: _Optional[int] = ...) -> None: ...

class TransferLeadershipResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class AddMemberRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class RemoveMemberRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class CompactRequest(_message.Message):
    __slots__ = ("partition", "start", "cancel")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    partition: int
    start: bool
    cancel: bool
    def __init__(self, partition: _Optional[int] = ..., start: _Optional[bool] = ..., cancel: _Optional[bool] = ...) -> None: ...

class Compaction(_message.Message):
    __slots__ = ("phase", "keys_read", "keys", "bytes_before", "bytes_after", "reason")
    class Phase(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        MEASURING: _ClassVar[Compaction.Phase]
        COPYING: _ClassVar[Compaction.Phase]
        DONE: _ClassVar[Compaction.Phase]
        FAILED: _ClassVar[Compaction.Phase]
    MEASURING: Compaction.Phase
    COPYING: Compaction.Phase
    DONE: Compaction.Phase
    FAILED: Compaction.Phase
    PHASE_FIELD_NUMBER: _ClassVar[int]
    KEYS_READ_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    BYTES_BEFORE_FIELD_NUMBER: _ClassVar[int]
    BYTES_AFTER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    phase: Compaction.Phase
    keys_read: int
    keys: int
    bytes_before: int
    bytes_after: int
    reason: str
    def __init__(self, phase: _Optional[_Union[Compaction.Phase, str]] = ..., keys_read: _Optional[int] = ..., keys: _Optional[int] = ..., bytes_before: _Optional[int] = ..., bytes_after: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class RebalanceRequest(_message.Message):
    __slots__ = ("action", "table_version", "replicas")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SHOW: _ClassVar[RebalanceRequest.Action]
        START: _ClassVar[RebalanceRequest.Action]
        STOP: _ClassVar[RebalanceRequest.Action]
        SET_REPLICAS: _ClassVar[RebalanceRequest.Action]
    SHOW: RebalanceRequest.Action
    START: RebalanceRequest.Action
    STOP: RebalanceRequest.Action
    SET_REPLICAS: RebalanceRequest.Action
    ACTION_FIELD_NUMBER: _ClassVar[int]
    TABLE_VERSION_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    action: RebalanceRequest.Action
    table_version: int
    replicas: int
    def __init__(self, action: _Optional[_Union[RebalanceRequest.Action, str]] = ..., table_version: _Optional[int] = ..., replicas: _Optional[int] = ...) -> None: ...

class RebalancePlan(_message.Message):
    __slots__ = ("table_version", "rebalancing", "moves", "nodes", "replicas", "required_moves")
    TABLE_VERSION_FIELD_NUMBER: _ClassVar[int]
    REBALANCING_FIELD_NUMBER: _ClassVar[int]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    REQUIRED_MOVES_FIELD_NUMBER: _ClassVar[int]
    table_version: int
    rebalancing: bool
    moves: _containers.RepeatedCompositeFieldContainer[ReplicaMove]
    nodes: _containers.RepeatedCompositeFieldContainer[NodeLoad]
    replicas: int
    required_moves: int
    def __init__(self, table_version: _Optional[int] = ..., rebalancing: _Optional[bool] = ..., moves: _Optional[_Iterable[_Union[ReplicaMove, _Mapping]]] = ..., nodes: _Optional[_Iterable[_Union[NodeLoad, _Mapping]]] = ..., replicas: _Optional[int] = ..., required_moves: _Optional[int] = ...) -> None: ...

class ReplicaMove(_message.Message):
    __slots__ = ("partition", "leaving", "joining", "phase")
    class Phase(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        PLANNED: _ClassVar[ReplicaMove.Phase]
        COPYING: _ClassVar[ReplicaMove.Phase]
        LEAVING: _ClassVar[ReplicaMove.Phase]
    PLANNED: ReplicaMove.Phase
    COPYING: ReplicaMove.Phase
    LEAVING: ReplicaMove.Phase
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LEAVING_FIELD_NUMBER: _ClassVar[int]
    JOINING_FIELD_NUMBER: _ClassVar[int]
    PHASE_FIELD_NUMBER: _ClassVar[int]
    partition: int
    leaving: str
    joining: str
    phase: ReplicaMove.Phase
    def __init__(self, partition: _Optional[int] = ..., leaving: _Optional[str] = ..., joining: _Optional[str] = ..., phase: _Optional[_Union[ReplicaMove.Phase, str]] = ...) -> None: ...

class NodeLoad(_message.Message):
    __slots__ = ("node", "zone", "replicas", "draining", "dead")
    NODE_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    node: str
    zone: str
    replicas: int
    draining: bool
    dead: bool
    def __init__(self, node: _Optional[str] = ..., zone: _Optional[str] = ..., replicas: _Optional[int] = ..., draining: _Optional[bool] = ..., dead: _Optional[bool] = ...) -> None: ...

class ChangeOfMembers(_message.Message):
    __slots__ = ("done",)
    DONE_FIELD_NUMBER: _ClassVar[int]
    done: bool
    def __init__(self, done: _Optional[bool] = ...) -> None: ...

class StateTransfer(_message.Message):
    __slots__ = ("purpose", "phase", "peer", "done_bytes", "total_bytes")
    PURPOSE_FIELD_NUMBER: _ClassVar[int]
    PHASE_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    DONE_BYTES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    purpose: str
    phase: str
    peer: str
    done_bytes: int
    total_bytes: int
    def __init__(self, purpose: _Optional[str] = ..., phase: _Optional[str] = ..., peer: _Optional[str] = ..., done_bytes: _Optional[int] = ..., total_bytes: _Optional[int] = ...) -> None: ...

class BackupRequest(_message.Message):
    __slots__ = ("accepts_partitions", "accepts_compression", "resume_id", "offset", "release", "will_report", "report")
    ACCEPTS_PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    ACCEPTS_COMPRESSION_FIELD_NUMBER: _ClassVar[int]
    RESUME_ID_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    WILL_REPORT_FIELD_NUMBER: _ClassVar[int]
    REPORT_FIELD_NUMBER: _ClassVar[int]
    accepts_partitions: bool
    accepts_compression: bool
    resume_id: bytes
    offset: int
    release: bool
    will_report: bool
    report: _continuous_backup_pb2.BackupReport
    def __init__(self, accepts_partitions: _Optional[bool] = ..., accepts_compression: _Optional[bool] = ..., resume_id: _Optional[bytes] = ..., offset: _Optional[int] = ..., release: _Optional[bool] = ..., will_report: _Optional[bool] = ..., report: _Optional[_Union[_continuous_backup_pb2.BackupReport, _Mapping]] = ...) -> None: ...

class BeginBackup(_message.Message):
    __slots__ = ("number",)
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    number: int
    def __init__(self, number: _Optional[int] = ...) -> None: ...

class BackupDescription(_message.Message):
    __slots__ = ("cluster_id", "node", "index", "term", "time_ms", "machine_version", "version", "size", "checksum", "partitions", "backup_number", "routing_version", "is_compressed", "founding")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    CHECKSUM_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    BACKUP_NUMBER_FIELD_NUMBER: _ClassVar[int]
    ROUTING_VERSION_FIELD_NUMBER: _ClassVar[int]
    IS_COMPRESSED_FIELD_NUMBER: _ClassVar[int]
    FOUNDING_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    node: str
    index: int
    term: int
    time_ms: int
    machine_version: int
    version: str
    size: int
    checksum: bytes
    partitions: _containers.RepeatedCompositeFieldContainer[BackupDescription]
    backup_number: int
    routing_version: int
    is_compressed: bool
    founding: _founding_pb2.Founding
    def __init__(self, cluster_id: _Optional[str] = ..., node: _Optional[str] = ..., index: _Optional[int] = ..., term: _Optional[int] = ..., time_ms: _Optional[int] = ..., machine_version: _Optional[int] = ..., version: _Optional[str] = ..., size: _Optional[int] = ..., checksum: _Optional[bytes] = ..., partitions: _Optional[_Iterable[_Union[BackupDescription, _Mapping]]] = ..., backup_number: _Optional[int] = ..., routing_version: _Optional[int] = ..., is_compressed: _Optional[bool] = ..., founding: _Optional[_Union[_founding_pb2.Founding, _Mapping]] = ...) -> None: ...

class BackupPart(_message.Message):
    __slots__ = ("description", "data", "progress", "resume_id")
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    RESUME_ID_FIELD_NUMBER: _ClassVar[int]
    description: BackupDescription
    data: bytes
    progress: StateTransfer
    resume_id: bytes
    def __init__(self, description: _Optional[_Union[BackupDescription, _Mapping]] = ..., data: _Optional[bytes] = ..., progress: _Optional[_Union[StateTransfer, _Mapping]] = ..., resume_id: _Optional[bytes] = ...) -> None: ...

class AuditRequest(_message.Message):
    __slots__ = ("wf_run_id", "principal", "since_ms", "until_ms")
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    wf_run_id: str
    principal: str
    since_ms: int
    until_ms: int
    def __init__(self, wf_run_id: _Optional[str] = ..., principal: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ...) -> None: ...

class AuditPart(_message.Message):
    __slots__ = ("records",)
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[AuditRecord]
    def __init__(self, records: _Optional[_Iterable[_Union[AuditRecord, _Mapping]]] = ...) -> None: ...

class AuditRecord(_message.Message):
    __slots__ = ("index", "step", "time_ms", "tenant", "principal", "method", "about", "wf_run_id", "request", "partition")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    ABOUT_FIELD_NUMBER: _ClassVar[int]
    WF_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    index: int
    step: int
    time_ms: int
    tenant: str
    principal: str
    method: str
    about: str
    wf_run_id: str
    request: bytes
    partition: int
    def __init__(self, index: _Optional[int] = ..., step: _Optional[int] = ..., time_ms: _Optional[int] = ..., tenant: _Optional[str] = ..., principal: _Optional[str] = ..., method: _Optional[str] = ..., about: _Optional[str] = ..., wf_run_id: _Optional[str] = ..., request: _Optional[bytes] = ..., partition: _Optional[int] = ...) -> None: ...

class Member(_message.Message):
    __slots__ = ("node", "address", "votes", "behind", "connected", "directory", "silent", "round_trip_ms", "asks_to_rejoin", "saturated_bits_per_s", "is_too_old")
    NODE_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    VOTES_FIELD_NUMBER: _ClassVar[int]
    BEHIND_FIELD_NUMBER: _ClassVar[int]
    CONNECTED_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIP_MS_FIELD_NUMBER: _ClassVar[int]
    ASKS_TO_REJOIN_FIELD_NUMBER: _ClassVar[int]
    SATURATED_BITS_PER_S_FIELD_NUMBER: _ClassVar[int]
    IS_TOO_OLD_FIELD_NUMBER: _ClassVar[int]
    node: str
    address: str
    votes: bool
    behind: int
    connected: bool
    directory: str
    silent: bool
    round_trip_ms: float
    asks_to_rejoin: bool
    saturated_bits_per_s: float
    is_too_old: bool
    def __init__(self, node: _Optional[str] = ..., address: _Optional[str] = ..., votes: _Optional[bool] = ..., behind: _Optional[int] = ..., connected: _Optional[bool] = ..., directory: _Optional[str] = ..., silent: _Optional[bool] = ..., round_trip_ms: _Optional[float] = ..., asks_to_rejoin: _Optional[bool] = ..., saturated_bits_per_s: _Optional[float] = ..., is_too_old: _Optional[bool] = ...) -> None: ...

class PartitionStatus(_message.Message):
    __slots__ = ("partition", "slots", "nodes", "replica", "first_slot")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    partition: int
    slots: int
    nodes: _containers.RepeatedScalarFieldContainer[str]
    replica: NodeStatus
    first_slot: int
    def __init__(self, partition: _Optional[int] = ..., slots: _Optional[int] = ..., nodes: _Optional[_Iterable[str]] = ..., replica: _Optional[_Union[NodeStatus, _Mapping]] = ..., first_slot: _Optional[int] = ...) -> None: ...

class NodeStatus(_message.Message):
    __slots__ = ("node", "role", "leader", "term", "commit_index", "applied_index", "pid", "members", "version", "entries_applied", "commands_applied", "syncs", "checkpoints", "log_cuts", "sync_p50_ms", "mark_index", "mark_hash", "machine_version", "machine_version_known", "log_bytes", "state_bytes", "disk_free_bytes", "disk_bytes", "partitions", "split", "cluster_id", "directory", "uptime_s", "last_backup_ms", "recent_sync_ms", "time_offset_ms", "has_suspended_keys", "restorable_ms", "is_paused", "transfers", "growth", "disk_reserve_bytes", "write_stall", "max_machine_version", "backups", "is_restored", "founding_id", "state_keys", "credentials", "is_open_by_mistake", "unbound_admins")
    NODE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    COMMIT_INDEX_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_APPLIED_FIELD_NUMBER: _ClassVar[int]
    COMMANDS_APPLIED_FIELD_NUMBER: _ClassVar[int]
    SYNCS_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINTS_FIELD_NUMBER: _ClassVar[int]
    LOG_CUTS_FIELD_NUMBER: _ClassVar[int]
    SYNC_P50_MS_FIELD_NUMBER: _ClassVar[int]
    MARK_INDEX_FIELD_NUMBER: _ClassVar[int]
    MARK_HASH_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    MACHINE_VERSION_KNOWN_FIELD_NUMBER: _ClassVar[int]
    LOG_BYTES_FIELD_NUMBER: _ClassVar[int]
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_BYTES_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    SPLIT_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    UPTIME_S_FIELD_NUMBER: _ClassVar[int]
    LAST_BACKUP_MS_FIELD_NUMBER: _ClassVar[int]
    RECENT_SYNC_MS_FIELD_NUMBER: _ClassVar[int]
    TIME_OFFSET_MS_FIELD_NUMBER: _ClassVar[int]
    HAS_SUSPENDED_KEYS_FIELD_NUMBER: _ClassVar[int]
    RESTORABLE_MS_FIELD_NUMBER: _ClassVar[int]
    IS_PAUSED_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    GROWTH_FIELD_NUMBER: _ClassVar[int]
    DISK_RESERVE_BYTES_FIELD_NUMBER: _ClassVar[int]
    WRITE_STALL_FIELD_NUMBER: _ClassVar[int]
    MAX_MACHINE_VERSION_FIELD_NUMBER: _ClassVar[int]
    BACKUPS_FIELD_NUMBER: _ClassVar[int]
    IS_RESTORED_FIELD_NUMBER: _ClassVar[int]
    FOUNDING_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_KEYS_FIELD_NUMBER: _ClassVar[int]
    CREDENTIALS_FIELD_NUMBER: _ClassVar[int]
    IS_OPEN_BY_MISTAKE_FIELD_NUMBER: _ClassVar[int]
    UNBOUND_ADMINS_FIELD_NUMBER: _ClassVar[int]
    node: str
    role: Role
    leader: str
    term: int
    commit_index: int
    applied_index: int
    pid: int
    members: _containers.RepeatedCompositeFieldContainer[Member]
    version: str
    entries_applied: int
    commands_applied: int
    syncs: int
    checkpoints: int
    log_cuts: int
    sync_p50_ms: float
    mark_index: int
    mark_hash: bytes
    machine_version: int
    machine_version_known: int
    log_bytes: int
    state_bytes: int
    disk_free_bytes: int
    disk_bytes: int
    partitions: _containers.RepeatedCompositeFieldContainer[PartitionStatus]
    split: _splits_pb2.Split
    cluster_id: str
    directory: str
    uptime_s: float
    last_backup_ms: int
    recent_sync_ms: float
    time_offset_ms: int
    has_suspended_keys: bool
    restorable_ms: int
    is_paused: bool
    transfers: _containers.RepeatedCompositeFieldContainer[StateTransfer]
    growth: StateGrowth
    disk_reserve_bytes: int
    write_stall: str
    max_machine_version: int
    backups: _continuous_backup_pb2.BackupRecords
    is_restored: bool
    founding_id: str
    state_keys: int
    credentials: _containers.RepeatedScalarFieldContainer[_credentials_pb2.CredentialKind]
    is_open_by_mistake: bool
    unbound_admins: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node: _Optional[str] = ..., role: _Optional[_Union[Role, str]] = ..., leader: _Optional[str] = ..., term: _Optional[int] = ..., commit_index: _Optional[int] = ..., applied_index: _Optional[int] = ..., pid: _Optional[int] = ..., members: _Optional[_Iterable[_Union[Member, _Mapping]]] = ..., version: _Optional[str] = ..., entries_applied: _Optional[int] = ..., commands_applied: _Optional[int] = ..., syncs: _Optional[int] = ..., checkpoints: _Optional[int] = ..., log_cuts: _Optional[int] = ..., sync_p50_ms: _Optional[float] = ..., mark_index: _Optional[int] = ..., mark_hash: _Optional[bytes] = ..., machine_version: _Optional[int] = ..., machine_version_known: _Optional[int] = ..., log_bytes: _Optional[int] = ..., state_bytes: _Optional[int] = ..., disk_free_bytes: _Optional[int] = ..., disk_bytes: _Optional[int] = ..., partitions: _Optional[_Iterable[_Union[PartitionStatus, _Mapping]]] = ..., split: _Optional[_Union[_splits_pb2.Split, _Mapping]] = ..., cluster_id: _Optional[str] = ..., directory: _Optional[str] = ..., uptime_s: _Optional[float] = ..., last_backup_ms: _Optional[int] = ..., recent_sync_ms: _Optional[float] = ..., time_offset_ms: _Optional[int] = ..., has_suspended_keys: _Optional[bool] = ..., restorable_ms: _Optional[int] = ..., is_paused: _Optional[bool] = ..., transfers: _Optional[_Iterable[_Union[StateTransfer, _Mapping]]] = ..., growth: _Optional[_Union[StateGrowth, _Mapping]] = ..., disk_reserve_bytes: _Optional[int] = ..., write_stall: _Optional[str] = ..., max_machine_version: _Optional[int] = ..., backups: _Optional[_Union[_continuous_backup_pb2.BackupRecords, _Mapping]] = ..., is_restored: _Optional[bool] = ..., founding_id: _Optional[str] = ..., state_keys: _Optional[int] = ..., credentials: _Optional[_Iterable[_Union[_credentials_pb2.CredentialKind, str]]] = ..., is_open_by_mistake: _Optional[bool] = ..., unbound_admins: _Optional[_Iterable[str]] = ...) -> None: ...

class StateGrowth(_message.Message):
    __slots__ = ("occupied_bytes", "reusable_bytes", "bytes_per_day", "observed_s", "days_until_full")
    OCCUPIED_BYTES_FIELD_NUMBER: _ClassVar[int]
    REUSABLE_BYTES_FIELD_NUMBER: _ClassVar[int]
    BYTES_PER_DAY_FIELD_NUMBER: _ClassVar[int]
    OBSERVED_S_FIELD_NUMBER: _ClassVar[int]
    DAYS_UNTIL_FULL_FIELD_NUMBER: _ClassVar[int]
    occupied_bytes: int
    reusable_bytes: int
    bytes_per_day: int
    observed_s: float
    days_until_full: float
    def __init__(self, occupied_bytes: _Optional[int] = ..., reusable_bytes: _Optional[int] = ..., bytes_per_day: _Optional[int] = ..., observed_s: _Optional[float] = ..., days_until_full: _Optional[float] = ...) -> None: ...
