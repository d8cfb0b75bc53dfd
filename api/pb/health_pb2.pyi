from konik.api.pb import cluster_pb2 as _cluster_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class NodeFacts(_message.Message):
    __slots__ = ("replicas", "unserved", "broken_links", "certificate", "certificate_expires_ms", "time_ms", "presence", "crashes", "webhook_problems")
    class ReplicasEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: ReplicaFacts
        def __init__(self, key: _Optional[int] = ..., value: _Optional[_Union[ReplicaFacts, _Mapping]] = ...) -> None: ...
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    UNSERVED_FIELD_NUMBER: _ClassVar[int]
    BROKEN_LINKS_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    PRESENCE_FIELD_NUMBER: _ClassVar[int]
    CRASHES_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    replicas: _containers.MessageMap[int, ReplicaFacts]
    unserved: _containers.RepeatedScalarFieldContainer[int]
    broken_links: _containers.RepeatedCompositeFieldContainer[BrokenLink]
    certificate: str
    certificate_expires_ms: int
    time_ms: int
    presence: Presence
    crashes: _containers.RepeatedCompositeFieldContainer[CrashCount]
    webhook_problems: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, replicas: _Optional[_Mapping[int, ReplicaFacts]] = ..., unserved: _Optional[_Iterable[int]] = ..., broken_links: _Optional[_Iterable[_Union[BrokenLink, _Mapping]]] = ..., certificate: _Optional[str] = ..., certificate_expires_ms: _Optional[int] = ..., time_ms: _Optional[int] = ..., presence: _Optional[_Union[Presence, _Mapping]] = ..., crashes: _Optional[_Iterable[_Union[CrashCount, _Mapping]]] = ..., webhook_problems: _Optional[_Iterable[str]] = ...) -> None: ...

class CrashCount(_message.Message):
    __slots__ = ("partition", "count")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    partition: int
    count: int
    def __init__(self, partition: _Optional[int] = ..., count: _Optional[int] = ...) -> None: ...

class ReplicaFacts(_message.Message):
    __slots__ = ("status", "is_current", "disk_trouble")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    IS_CURRENT_FIELD_NUMBER: _ClassVar[int]
    DISK_TROUBLE_FIELD_NUMBER: _ClassVar[int]
    status: _cluster_pb2.NodeStatus
    is_current: bool
    disk_trouble: str
    def __init__(self, status: _Optional[_Union[_cluster_pb2.NodeStatus, _Mapping]] = ..., is_current: _Optional[bool] = ..., disk_trouble: _Optional[str] = ...) -> None: ...

class BrokenLink(_message.Message):
    __slots__ = ("partition", "node")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    partition: int
    node: str
    def __init__(self, partition: _Optional[int] = ..., node: _Optional[str] = ...) -> None: ...

class Presence(_message.Message):
    __slots__ = ("restarting", "gateway_is_silent", "object_store", "callers", "missing_builders")
    RESTARTING_FIELD_NUMBER: _ClassVar[int]
    GATEWAY_IS_SILENT_FIELD_NUMBER: _ClassVar[int]
    OBJECT_STORE_FIELD_NUMBER: _ClassVar[int]
    CALLERS_FIELD_NUMBER: _ClassVar[int]
    MISSING_BUILDERS_FIELD_NUMBER: _ClassVar[int]
    restarting: _containers.RepeatedScalarFieldContainer[str]
    gateway_is_silent: bool
    object_store: ObjectStoreFailures
    callers: _containers.RepeatedCompositeFieldContainer[CertificateUse]
    missing_builders: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, restarting: _Optional[_Iterable[str]] = ..., gateway_is_silent: _Optional[bool] = ..., object_store: _Optional[_Union[ObjectStoreFailures, _Mapping]] = ..., callers: _Optional[_Iterable[_Union[CertificateUse, _Mapping]]] = ..., missing_builders: _Optional[_Iterable[str]] = ...) -> None: ...

class ObjectStoreFailures(_message.Message):
    __slots__ = ("reads", "writes")
    READS_FIELD_NUMBER: _ClassVar[int]
    WRITES_FIELD_NUMBER: _ClassVar[int]
    reads: bool
    writes: bool
    def __init__(self, reads: _Optional[bool] = ..., writes: _Optional[bool] = ...) -> None: ...

class CertificateUse(_message.Message):
    __slots__ = ("principal", "expires_ms", "used_ms", "is_due", "is_untrusted")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    USED_MS_FIELD_NUMBER: _ClassVar[int]
    IS_DUE_FIELD_NUMBER: _ClassVar[int]
    IS_UNTRUSTED_FIELD_NUMBER: _ClassVar[int]
    principal: str
    expires_ms: int
    used_ms: int
    is_due: bool
    is_untrusted: bool
    def __init__(self, principal: _Optional[str] = ..., expires_ms: _Optional[int] = ..., used_ms: _Optional[int] = ..., is_due: _Optional[bool] = ..., is_untrusted: _Optional[bool] = ...) -> None: ...

class Announcement(_message.Message):
    __slots__ = ("node", "is_stopping", "object_store", "callers")
    NODE_FIELD_NUMBER: _ClassVar[int]
    IS_STOPPING_FIELD_NUMBER: _ClassVar[int]
    OBJECT_STORE_FIELD_NUMBER: _ClassVar[int]
    CALLERS_FIELD_NUMBER: _ClassVar[int]
    node: str
    is_stopping: bool
    object_store: ObjectStoreFailures
    callers: _containers.RepeatedCompositeFieldContainer[CertificateUse]
    def __init__(self, node: _Optional[str] = ..., is_stopping: _Optional[bool] = ..., object_store: _Optional[_Union[ObjectStoreFailures, _Mapping]] = ..., callers: _Optional[_Iterable[_Union[CertificateUse, _Mapping]]] = ...) -> None: ...
