from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RecoverPartitionRequest(_message.Message):
    __slots__ = ("partition", "accepted")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    partition: int
    accepted: int
    def __init__(self, partition: _Optional[int] = ..., accepted: _Optional[int] = ...) -> None: ...

class RecoveryPlan(_message.Message):
    __slots__ = ("replicas", "silent", "leader", "obstacle", "fingerprint")
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    OBSTACLE_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    replicas: _containers.RepeatedCompositeFieldContainer[SurvivingReplica]
    silent: _containers.RepeatedScalarFieldContainer[str]
    leader: str
    obstacle: str
    fingerprint: int
    def __init__(self, replicas: _Optional[_Iterable[_Union[SurvivingReplica, _Mapping]]] = ..., silent: _Optional[_Iterable[str]] = ..., leader: _Optional[str] = ..., obstacle: _Optional[str] = ..., fingerprint: _Optional[int] = ...) -> None: ...

class SurvivingReplica(_message.Message):
    __slots__ = ("node", "directory", "generation", "has_data", "term", "last_index", "last_term", "last_time_ms", "commit_index", "voters", "leader", "slots", "is_splitting", "shares_process")
    NODE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    HAS_DATA_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    LAST_TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    COMMIT_INDEX_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    IS_SPLITTING_FIELD_NUMBER: _ClassVar[int]
    SHARES_PROCESS_FIELD_NUMBER: _ClassVar[int]
    node: str
    directory: bytes
    generation: int
    has_data: bool
    term: int
    last_index: int
    last_term: int
    last_time_ms: int
    commit_index: int
    voters: _containers.RepeatedScalarFieldContainer[str]
    leader: str
    slots: int
    is_splitting: bool
    shares_process: bool
    def __init__(self, node: _Optional[str] = ..., directory: _Optional[bytes] = ..., generation: _Optional[int] = ..., has_data: _Optional[bool] = ..., term: _Optional[int] = ..., last_index: _Optional[int] = ..., last_term: _Optional[int] = ..., last_time_ms: _Optional[int] = ..., commit_index: _Optional[int] = ..., voters: _Optional[_Iterable[str]] = ..., leader: _Optional[str] = ..., slots: _Optional[int] = ..., is_splitting: _Optional[bool] = ..., shares_process: _Optional[bool] = ...) -> None: ...

class PartitionRecovery(_message.Message):
    __slots__ = ("cluster_hash", "partition", "generation", "term", "node", "directory", "index")
    CLUSTER_HASH_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    cluster_hash: bytes
    partition: int
    generation: int
    term: int
    node: str
    directory: bytes
    index: int
    def __init__(self, cluster_hash: _Optional[bytes] = ..., partition: _Optional[int] = ..., generation: _Optional[int] = ..., term: _Optional[int] = ..., node: _Optional[str] = ..., directory: _Optional[bytes] = ..., index: _Optional[int] = ...) -> None: ...
