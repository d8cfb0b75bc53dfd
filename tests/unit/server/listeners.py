"""Opens a real listener, and finds as which principal a caller arrives."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc

from konik.cluster.config import ListenerConfig
from konik.cluster.config.address import Address
from konik.server.auth.callers import Listener
from konik.server.auth.certificates import Certificates
from konik.server.grpc.server import Port, handlers
from tests.unit.server.conftest import Client, FakeServing, administered, routed


@asynccontextmanager
async def listening(
    serving: FakeServing, address: Address, listener: Listener, tls: ListenerConfig | None = None
) -> AsyncIterator[None]:
    credentials = None if tls is None else Certificates(tls).credentials()
    port = Port(address, credentials, handlers(routed(serving), administered(serving, listener), listener))
    await port.start()
    try:
        yield
    finally:
        await port.stop(0)


async def called_by(serving: FakeServing, address: Address, credentials: grpc.ChannelCredentials) -> str:
    """As whom a caller with these credentials reaches the node, by a connection of its own."""
    own = (("grpc.use_local_subchannel_pool", 1),)
    async with grpc.aio.secure_channel(str(address), credentials, own) as channel:
        await Client(channel).call("Whoami")
    principal: str = serving.calls.pop()[1].principal
    return principal
