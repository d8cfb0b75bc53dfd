"""Chooses the kind of credential to which a command binds the principal that it creates."""

from enum import StrEnum
from typing import cast

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.cluster_pb2 import NodeStatus, StatusRequest
from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL, CredentialKind
from konik.api.pb.overview_pb2 import Caller
from konik.api.pb.security_pb2 import Principal
from konik.sdk.admin.node_calls import call_node
from konik.sdk.admin.status import STATUS, TIMEOUT_S
from konik.sdk.client.async_client import Client
from konik.sdk.errors import RequestError, Unimplemented, WorkflowError
from konik.sdk.resources.machine_version import require_konik


class Credential(StrEnum):
    CERTIFICATE = "certificate"
    LOGIN = "login"
    SERVICE = "service"

    @property
    def kind(self) -> CredentialKind:
        return cast(CredentialKind, CredentialKind.Value(self.name))


def name_of(kind: CredentialKind) -> str:
    return "any" if kind == ANY_CREDENTIAL else CredentialKind.Name(kind).lower()


async def binding(client: Client, principal: Principal, given: Credential | None) -> CredentialKind:
    """Returns the kind that a principal must have after a command. `principal` is empty except for its id if it is new.

    A stored principal keeps its kind, except that `given` binds an unbound one. A new one gets `given`, or else the
    caller's own kind if it has the caller's name, or else the only kind that the cluster accepts.

    Raises WorkflowError if the kind is ambiguous, or if `given` cannot be stored.
    """
    name = principal.id.id
    if given is None and principal.HasField("created_at"):
        return principal.credential
    if given is not None:
        if principal.credential not in (ANY_CREDENTIAL, given.kind):
            raise WorkflowError(
                f"the principal {name} is bound to the kind {name_of(principal.credential)}, and its permissions would "
                f"pass to another caller. Delete it first, with `konik delete principal {name}`"
            )
        await require_konik(client, "--credential")
        return given.kind
    status = await node_status(client)
    if not status.credentials:
        return ANY_CREDENTIAL
    if len(status.credentials) == 1:
        return status.credentials[0]
    caller = await client.call("GetCaller", Empty(), Caller)
    if caller.name == name and caller.credential != ANY_CREDENTIAL:
        return caller.credential
    raise WorkflowError(
        f"the cluster accepts several kinds of credential, and each could have the name {name}. Say which one is "
        f"meant, with --credential {' or '.join(map(name_of, status.credentials))}"
    )


async def node_status(client: Client) -> NodeStatus:
    """Returns the status of the first node that answers. It is empty for LittleHorse and the test kit."""
    errors = list[RequestError]()
    try:
        for address in client.servers.addresses:
            answer = await call_node(client, address, STATUS, StatusRequest(), NodeStatus, TIMEOUT_S)
            if isinstance(answer, NodeStatus):
                return answer
            errors.append(answer)
        raise errors[0]
    except Unimplemented:
        return NodeStatus()
