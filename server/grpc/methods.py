"""The RPCs that the state machine serves, built by joining the protobuf services with its registry by name."""

from dataclasses import dataclass
from typing import Final

from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from konik.api.pb import (
    changes_pb2,
    forms_pb2,
    limits_pb2,
    overview_pb2,
    runs_pb2,
    schedule_control_pb2,
    service_pb2,
    streams_pb2,
)
from konik.server.grpc.reflection import WIRE_PACKAGE
from konik.statemachine import machine as _registers_the_methods
from konik.statemachine.registry import METHODS, MethodKind

WIRE_SERVICE: Final = f"{WIRE_PACKAGE}.LittleHorse"

SERVICES: Final = {
    WIRE_SERVICE: service_pb2.DESCRIPTOR.services_by_name["LittleHorse"],
    "konik.v1.Changes": changes_pb2.DESCRIPTOR.services_by_name["Changes"],
    "konik.v1.Forms": forms_pb2.DESCRIPTOR.services_by_name["Forms"],
    "konik.v1.Limits": limits_pb2.DESCRIPTOR.services_by_name["Limits"],
    "konik.v1.Overview": overview_pb2.DESCRIPTOR.services_by_name["Overview"],
    "konik.v1.Runs": runs_pb2.DESCRIPTOR.services_by_name["Runs"],
    "konik.v1.Schedules": schedule_control_pb2.DESCRIPTOR.services_by_name["Schedules"],
    "konik.v1.Streams": streams_pb2.DESCRIPTOR.services_by_name["Streams"],
}
"""The services by the names in request paths: LittleHorse's, and Konik's extensions."""


@dataclass(frozen=True, slots=True)
class Rpc:
    """One RPC."""

    service: str
    name: str
    request: type[Message]
    kind: MethodKind

    @property
    def path(self) -> str:
        return f"/{self.service}/{self.name}"


def _join() -> dict[str, Rpc]:
    rpcs = {}
    for service, method in ((name, method) for name, declared in SERVICES.items() for method in declared.methods):
        request, built = GetMessageClass(method.input_type), METHODS[method.name]
        assert built.request is request, f"{method.name} is registered for another request"
        rpc = Rpc(service, method.name, request, built.kind)
        assert (rpc.kind is MethodKind.STREAM) <= method.server_streaming, (
            f"{method.name} is not a stream in the contract"
        )
        rpcs[rpc.path] = rpc
    return rpcs


RPCS: Final = _join()
"""Every RPC by its path."""

assert {name for name, built in METHODS.items() if built.kind is not MethodKind.INTERNAL} <= {
    rpc.name for rpc in RPCS.values()
}, "a method is registered that is not in the contract"
assert _registers_the_methods
