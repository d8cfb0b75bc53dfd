"""`GET /nodes`, the console's heartbeat: whether this node can serve, and where the other nodes' consoles are.

The node answers it alone, so the console can tell a node that hangs from a cluster without a majority.
"""

from collections.abc import Callable
from typing import Final, cast

from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.cluster.config import Config
from konik.cluster.links.partitions import ClusterPartitions
from konik.server.auth.callers import Identify, Listener
from konik.server.http.calls import HEADERS, CallRefused, HttpContext
from konik.server.http.origins import Origins
from konik.server.responses import RpcContext
from konik.statemachine.rejection import Rejection

PATH: Final = "/nodes"

ConsoleOf = Callable[[ConfigureCluster.Member], str | None]
"""Returns the URL of a member's console, or None if this port's users cannot reach it."""


def local_console(config: Config, member: ConfigureCluster.Member) -> str | None:
    """The users of the loopback port reach only the nodes on the same machine."""
    listed = config.members.get(member.node)
    return f"http://{listed.http}" if listed and listed.http else None


def remote_console(listener: Listener, member: ConfigureCluster.Member) -> str | None:
    """A listener has the same port on every node."""
    address = listener.address_of(f"{member.host}:{member.port}")
    return address and f"https://{address}"


def route(partitions: ClusterPartitions, identify: Identify, origins: Origins, console_of: ConsoleOf) -> Route:
    """Only an authenticated caller gets the names and addresses."""

    async def is_authenticated(request: Request) -> bool:
        try:
            await identify(cast(RpcContext, HttpContext(request)))
        except Rejection, CallRefused:
            return False
        return not origins.refusal(request.headers)

    async def show(request: Request) -> Response:
        content: dict[str, object] = {"isServing": bool(partitions.serving)}
        if await is_authenticated(request):
            node = partitions.config.node
            members = ConfigureCluster.FromString(partitions.records.members).members
            content["node"] = node
            content["others"] = {member.node: console_of(member) for member in members if member.node != node}
        return JSONResponse(content, headers=HEADERS)

    return Route(PATH, show)
