from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Founding(_message.Message):
    __slots__ = ("id", "name", "origin", "predecessor")
    class Origin(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        EMPTY: _ClassVar[Founding.Origin]
        UPGRADED: _ClassVar[Founding.Origin]
        RESTORED: _ClassVar[Founding.Origin]
    EMPTY: Founding.Origin
    UPGRADED: Founding.Origin
    RESTORED: Founding.Origin
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    PREDECESSOR_FIELD_NUMBER: _ClassVar[int]
    id: str
    name: str
    origin: Founding.Origin
    predecessor: str
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., origin: _Optional[_Union[Founding.Origin, str]] = ..., predecessor: _Optional[str] = ...) -> None: ...
