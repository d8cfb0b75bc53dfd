"""Authorises admin requests: only administrators, and anonymous ones only from the node's own machine.

Admin requests affect all tenants; a backup, for example, holds all of their data. An open cluster gives `anonymous`
every permission, so permissions alone would not protect it.
"""

from typing import Final
from urllib.parse import unquote

from konik.api.pb.security_pb2 import Principal
from konik.cluster.config.address import Address
from konik.cluster.gateway.router import Router
from konik.cluster.operations.requests import body_of
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import Listener
from konik.server.responses import RpcContext
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security import identity
from konik.statemachine.security.access import ANONYMOUS, DEFAULT_TENANT, is_admin

WHOAMI: Final = "Whoami"


async def require_operator(context: RpcContext, listener: Listener, serving: Router) -> str:
    """Returns the caller's name. Raises Rejection unless it is an administrator that is named or local.

    The check reads this node's state without a leader, because operators are needed most when there is none.
    """
    caller = await listener.identify(context)
    name = identity.name_in(caller)
    result = await serving.query(Call(WHOAMI, DEFAULT_TENANT, caller, stale=True), b"", context.time_remaining())
    principal = Principal.FromString(body_of(result))
    if principal.id.id == ANONYMOUS and not is_loopback(context.peer()):
        raise Rejection(
            Code.PERMISSION_DENIED,
            f"{name} is not a principal of this cluster: from other machines only a known administrator may do this. "
            "Authenticate as an administrator with a certificate or token, or call from "
            "the node's own machine, on a loopback address",
        )
    if not is_admin(principal):
        raise Rejection(
            Code.PERMISSION_DENIED,
            f"{principal.id.id} may not do this: it takes a principal with ALL_ACTIONS over ACL_ALL_RESOURCES in all "
            "tenants",
        )
    return name


def is_loopback(peer: str) -> bool:
    """Whether a caller whose address gRPC gives as `ipv4:127.0.0.1:2023` is on this machine."""
    try:
        return Address.parse(unquote(peer.partition(":")[2])).is_loopback
    except ValueError:
        return False
