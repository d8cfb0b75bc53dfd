from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from typing import ClassVar as _ClassVar

DESCRIPTOR: _descriptor.FileDescriptor

class CredentialKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ANY_CREDENTIAL: _ClassVar[CredentialKind]
    CERTIFICATE: _ClassVar[CredentialKind]
    LOGIN: _ClassVar[CredentialKind]
    SERVICE: _ClassVar[CredentialKind]
ANY_CREDENTIAL: CredentialKind
CERTIFICATE: CredentialKind
LOGIN: CredentialKind
SERVICE: CredentialKind
