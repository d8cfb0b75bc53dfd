from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class NameOrigin(_message.Message):
    __slots__ = ("name", "project", "module", "fingerprint", "copies")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    MODULE_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    COPIES_FIELD_NUMBER: _ClassVar[int]
    name: str
    project: str
    module: str
    fingerprint: str
    copies: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., project: _Optional[str] = ..., module: _Optional[str] = ..., fingerprint: _Optional[str] = ..., copies: _Optional[_Iterable[str]] = ...) -> None: ...

class PutTaskOwnersRequest(_message.Message):
    __slots__ = ("origins", "adopts")
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    ADOPTS_FIELD_NUMBER: _ClassVar[int]
    origins: _containers.RepeatedCompositeFieldContainer[NameOrigin]
    adopts: bool
    def __init__(self, origins: _Optional[_Iterable[_Union[NameOrigin, _Mapping]]] = ..., adopts: _Optional[bool] = ...) -> None: ...

class PutWorkflowOwnersRequest(_message.Message):
    __slots__ = ("origins", "adopts")
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    ADOPTS_FIELD_NUMBER: _ClassVar[int]
    origins: _containers.RepeatedCompositeFieldContainer[NameOrigin]
    adopts: bool
    def __init__(self, origins: _Optional[_Iterable[_Union[NameOrigin, _Mapping]]] = ..., adopts: _Optional[bool] = ...) -> None: ...

class NameOwner(_message.Message):
    __slots__ = ("name", "project", "modules")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    MODULES_FIELD_NUMBER: _ClassVar[int]
    name: str
    project: str
    modules: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., project: _Optional[str] = ..., modules: _Optional[_Iterable[str]] = ...) -> None: ...

class FormerOwners(_message.Message):
    __slots__ = ("owners",)
    OWNERS_FIELD_NUMBER: _ClassVar[int]
    owners: _containers.RepeatedCompositeFieldContainer[NameOwner]
    def __init__(self, owners: _Optional[_Iterable[_Union[NameOwner, _Mapping]]] = ...) -> None: ...
