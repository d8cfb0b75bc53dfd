from konik.api.pb import ids_pb2 as _ids_pb2
from konik.api.pb import internal_pb2 as _internal_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OutgoingMessage(_message.Message):
    __slots__ = ("origin", "sequence", "slot", "partition", "tenant", "kind", "request")
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SLOT_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    origin: int
    sequence: int
    slot: int
    partition: int
    tenant: str
    kind: str
    request: bytes
    def __init__(self, origin: _Optional[int] = ..., sequence: _Optional[int] = ..., slot: _Optional[int] = ..., partition: _Optional[int] = ..., tenant: _Optional[str] = ..., kind: _Optional[str] = ..., request: _Optional[bytes] = ...) -> None: ...

class DefinitionChange(_message.Message):
    __slots__ = ("tenant", "key", "value")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    key: bytes
    value: bytes
    def __init__(self, tenant: _Optional[str] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ...) -> None: ...

class DefinitionUpdate(_message.Message):
    __slots__ = ("sequence", "previous", "changes", "all_keys")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    ALL_KEYS_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    previous: int
    changes: _containers.RepeatedCompositeFieldContainer[DefinitionChange]
    all_keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, sequence: _Optional[int] = ..., previous: _Optional[int] = ..., changes: _Optional[_Iterable[_Union[DefinitionChange, _Mapping]]] = ..., all_keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class SpoolSummary(_message.Message):
    __slots__ = ("last", "records", "size_bytes")
    LAST_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    last: int
    records: int
    size_bytes: int
    def __init__(self, last: _Optional[int] = ..., records: _Optional[int] = ..., size_bytes: _Optional[int] = ...) -> None: ...

class PartitionProgress(_message.Message):
    __slots__ = ("table_version", "definitions", "backup", "version")
    TABLE_VERSION_FIELD_NUMBER: _ClassVar[int]
    DEFINITIONS_FIELD_NUMBER: _ClassVar[int]
    BACKUP_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    table_version: int
    definitions: int
    backup: int
    version: int
    def __init__(self, table_version: _Optional[int] = ..., definitions: _Optional[int] = ..., backup: _Optional[int] = ..., version: _Optional[int] = ...) -> None: ...

class MessageBatch(_message.Message):
    __slots__ = ("receiver", "sender", "updates", "messages")
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    receiver: int
    sender: PartitionProgress
    updates: _containers.RepeatedCompositeFieldContainer[DefinitionUpdate]
    messages: _containers.RepeatedCompositeFieldContainer[OutgoingMessage]
    def __init__(self, receiver: _Optional[int] = ..., sender: _Optional[_Union[PartitionProgress, _Mapping]] = ..., updates: _Optional[_Iterable[_Union[DefinitionUpdate, _Mapping]]] = ..., messages: _Optional[_Iterable[_Union[OutgoingMessage, _Mapping]]] = ...) -> None: ...

class BatchReceipt(_message.Message):
    __slots__ = ("taken", "receiver")
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    taken: bool
    receiver: PartitionProgress
    def __init__(self, taken: _Optional[bool] = ..., receiver: _Optional[_Union[PartitionProgress, _Mapping]] = ...) -> None: ...

class Acknowledgement(_message.Message):
    __slots__ = ("backup", "messages", "definitions")
    BACKUP_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    DEFINITIONS_FIELD_NUMBER: _ClassVar[int]
    backup: int
    messages: _containers.RepeatedScalarFieldContainer[int]
    definitions: int
    def __init__(self, backup: _Optional[int] = ..., messages: _Optional[_Iterable[int]] = ..., definitions: _Optional[int] = ...) -> None: ...

class CopyAllDefinitions(_message.Message):
    __slots__ = ("after",)
    AFTER_FIELD_NUMBER: _ClassVar[int]
    after: int
    def __init__(self, after: _Optional[int] = ...) -> None: ...

class WaitClosing(_message.Message):
    __slots__ = ("wait", "timer")
    WAIT_FIELD_NUMBER: _ClassVar[int]
    TIMER_FIELD_NUMBER: _ClassVar[int]
    wait: _internal_pb2.CorrelationWait
    timer: _internal_pb2.Timer
    def __init__(self, wait: _Optional[_Union[_internal_pb2.CorrelationWait, _Mapping]] = ..., timer: _Optional[_Union[_internal_pb2.Timer, _Mapping]] = ...) -> None: ...

class WaitClosed(_message.Message):
    __slots__ = ("node_run_id", "timer")
    NODE_RUN_ID_FIELD_NUMBER: _ClassVar[int]
    TIMER_FIELD_NUMBER: _ClassVar[int]
    node_run_id: _ids_pb2.NodeRunId
    timer: _internal_pb2.Timer
    def __init__(self, node_run_id: _Optional[_Union[_ids_pb2.NodeRunId, _Mapping]] = ..., timer: _Optional[_Union[_internal_pb2.Timer, _Mapping]] = ...) -> None: ...
