from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SlotRange(_message.Message):
    __slots__ = ("first_slot", "partition")
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    first_slot: int
    partition: int
    def __init__(self, first_slot: _Optional[int] = ..., partition: _Optional[int] = ...) -> None: ...

class Placement(_message.Message):
    __slots__ = ("nodes", "joining", "leaving", "founding")
    NODES_FIELD_NUMBER: _ClassVar[int]
    JOINING_FIELD_NUMBER: _ClassVar[int]
    LEAVING_FIELD_NUMBER: _ClassVar[int]
    FOUNDING_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedScalarFieldContainer[str]
    joining: str
    leaving: str
    founding: bool
    def __init__(self, nodes: _Optional[_Iterable[str]] = ..., joining: _Optional[str] = ..., leaving: _Optional[str] = ..., founding: _Optional[bool] = ...) -> None: ...

class ClusterNode(_message.Message):
    __slots__ = ("name", "peer", "client", "zone", "dead", "replicas_max")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_MAX_FIELD_NUMBER: _ClassVar[int]
    name: str
    peer: str
    client: str
    zone: str
    dead: bool
    replicas_max: int
    def __init__(self, name: _Optional[str] = ..., peer: _Optional[str] = ..., client: _Optional[str] = ..., zone: _Optional[str] = ..., dead: _Optional[bool] = ..., replicas_max: _Optional[int] = ...) -> None: ...

class RoutingTable(_message.Message):
    __slots__ = ("version", "ranges", "placements", "nodes", "draining", "rebalancing", "replicas")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    PLACEMENTS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    REBALANCING_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    version: int
    ranges: _containers.RepeatedCompositeFieldContainer[SlotRange]
    placements: _containers.RepeatedCompositeFieldContainer[Placement]
    nodes: _containers.RepeatedCompositeFieldContainer[ClusterNode]
    draining: _containers.RepeatedScalarFieldContainer[str]
    rebalancing: bool
    replicas: int
    def __init__(self, version: _Optional[int] = ..., ranges: _Optional[_Iterable[_Union[SlotRange, _Mapping]]] = ..., placements: _Optional[_Iterable[_Union[Placement, _Mapping]]] = ..., nodes: _Optional[_Iterable[_Union[ClusterNode, _Mapping]]] = ..., draining: _Optional[_Iterable[str]] = ..., rebalancing: _Optional[bool] = ..., replicas: _Optional[int] = ...) -> None: ...

class InitialisePartition(_message.Message):
    __slots__ = ("partition", "table")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TABLE_FIELD_NUMBER: _ClassVar[int]
    partition: int
    table: RoutingTable
    def __init__(self, partition: _Optional[int] = ..., table: _Optional[_Union[RoutingTable, _Mapping]] = ...) -> None: ...

class PlacePartition(_message.Message):
    __slots__ = ("partition", "before", "after")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    partition: int
    before: Placement
    after: Placement
    def __init__(self, partition: _Optional[int] = ..., before: _Optional[_Union[Placement, _Mapping]] = ..., after: _Optional[_Union[Placement, _Mapping]] = ...) -> None: ...

class ListNodes(_message.Message):
    __slots__ = ("members", "table_version")
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    TABLE_VERSION_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[ClusterNode]
    table_version: int
    def __init__(self, members: _Optional[_Iterable[_Union[ClusterNode, _Mapping]]] = ..., table_version: _Optional[int] = ...) -> None: ...

class DrainNode(_message.Message):
    __slots__ = ("node", "draining")
    NODE_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    node: str
    draining: bool
    def __init__(self, node: _Optional[str] = ..., draining: _Optional[bool] = ...) -> None: ...

class SetRebalancing(_message.Message):
    __slots__ = ("rebalancing",)
    REBALANCING_FIELD_NUMBER: _ClassVar[int]
    rebalancing: bool
    def __init__(self, rebalancing: _Optional[bool] = ...) -> None: ...

class SetReplicas(_message.Message):
    __slots__ = ("replicas", "initial")
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    INITIAL_FIELD_NUMBER: _ClassVar[int]
    replicas: int
    initial: bool
    def __init__(self, replicas: _Optional[int] = ..., initial: _Optional[bool] = ...) -> None: ...

class RetireMember(_message.Message):
    __slots__ = ("node", "directory")
    NODE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    node: str
    directory: str
    def __init__(self, node: _Optional[str] = ..., directory: _Optional[str] = ...) -> None: ...

class RetiredMembers(_message.Message):
    __slots__ = ("members",)
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[RetireMember]
    def __init__(self, members: _Optional[_Iterable[_Union[RetireMember, _Mapping]]] = ...) -> None: ...
