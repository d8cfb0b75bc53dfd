"""Server reflection, which lets tools such as grpcurl and Postman discover the API without its proto files.

Reflection must use the wire name `littlehorse.LittleHorse`, but the generated code registers the declarations as
`konik.v1` in the process-wide descriptor pool. Registering them there again as `littlehorse` would collide with
LittleHorse's own client in the same process. The renamed copies are therefore in a private pool that only reflection
reads. This module must never add anything to the default pool.
"""

from collections.abc import Container, Iterable, Iterator
from typing import Final

import grpc.aio
from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from grpc_health.v1 import health_pb2
from grpc_reflection.v1alpha import reflection, reflection_pb2

from konik.api.pb import (
    changes_pb2,
    cluster_pb2,
    exports_pb2,
    forms_pb2,
    limits_pb2,
    overview_pb2,
    runs_pb2,
    schedule_control_pb2,
    service_pb2,
    splits_pb2,
    starts_pb2,
    streams_pb2,
    worker_pb2,
)

# The contract's package in our proto files, and the one that clients write into their method paths.
OWN_PACKAGE: Final = "konik.v1"
WIRE_PACKAGE: Final = "littlehorse"

# Services that are published under their own package names.
ADDITIONS: Final = (
    changes_pb2.DESCRIPTOR,
    cluster_pb2.DESCRIPTOR,
    exports_pb2.DESCRIPTOR,
    forms_pb2.DESCRIPTOR,
    limits_pb2.DESCRIPTOR,
    overview_pb2.DESCRIPTOR,
    runs_pb2.DESCRIPTOR,
    schedule_control_pb2.DESCRIPTOR,
    splits_pb2.DESCRIPTOR,
    starts_pb2.DESCRIPTOR,
    streams_pb2.DESCRIPTOR,
    worker_pb2.DESCRIPTOR,
    health_pb2.DESCRIPTOR,
    reflection_pb2.DESCRIPTOR,
)


def wire_path(path: str) -> str:
    """The path under which a method is served. Clients generated from our proto files call `konik.v1.LittleHorse`."""
    own = f"/{OWN_PACKAGE}.LittleHorse/"
    return f"/{WIRE_PACKAGE}.LittleHorse/{path.removeprefix(own)}" if path.startswith(own) else path


def enable_reflection(server: grpc.aio.Server) -> None:
    """Adds the reflection service to a server that has not started.

    It lists LittleHorse, gRPC health, Konik's own services, and itself. The caller must register those services.
    The version is v1alpha: newer tools fall back to it, and older ones support nothing else.
    """
    pool, service_names = published_api()
    reflection.enable_server_reflection(service_names, server, pool)


def published_api() -> tuple[DescriptorPool, list[str]]:
    """A new pool of all files that describe the published services, and the full names of these services."""
    contract = _closure(service_pb2.DESCRIPTOR)
    declared = {type for file in contract.values() for type in _declared(file)}
    files = {
        name: _on_the_wire(file, WIRE_PACKAGE if name in contract and file.package == OWN_PACKAGE else None, declared)
        for name, file in (contract | _closure(*ADDITIONS)).items()
    }
    pool = DescriptorPool()
    for file in files.values():
        pool.Add(file)
    return pool, sorted(f"{file.package}.{service.name}" for file in files.values() for service in file.service)


def _declared(file: FileDescriptor) -> list[str]:
    """Returns the names of the contract's top-level types in a file."""
    if file.package != OWN_PACKAGE:
        return []
    return [*file.message_types_by_name, *file.enum_types_by_name]


def _closure(*roots: FileDescriptor) -> dict[str, FileDescriptor]:
    """The files and all that they import, by name; a file comes after what it imports."""
    files: dict[str, FileDescriptor] = {}
    for root in roots:
        files |= _closure(*root.dependencies)
        files[root.name] = root
    return files


def _on_the_wire(file: FileDescriptor, package: str | None, contract: Container[str]) -> FileDescriptorProto:
    """A copy of the file, in `package` if one is given, whose references to the contract lead to the wire package."""
    proto = FileDescriptorProto()
    file.CopyToProto(proto)
    proto.package = package or proto.package
    for message in _with_nested(proto.message_type):
        for field in message.field:
            # A scalar field has no type name; assigning even the empty one would make it present.
            if field.type_name:
                field.type_name = _wire_name(field.type_name, contract)
    for service in proto.service:
        for method in service.method:
            method.input_type = _wire_name(method.input_type, contract)
            method.output_type = _wire_name(method.output_type, contract)
    return proto


def _with_nested(messages: Iterable[DescriptorProto]) -> Iterator[DescriptorProto]:
    for message in messages:
        yield message
        yield from _with_nested(message.nested_type)


def _wire_name(type_name: str, contract: Container[str]) -> str:
    """Descriptors refer to types by full name with a leading dot; `contract` has the names of the outermost ones."""
    own = f".{OWN_PACKAGE}."
    within = type_name.removeprefix(own)
    if within == type_name or within.partition(".")[0] not in contract:
        return type_name
    return f".{WIRE_PACKAGE}.{within}"
