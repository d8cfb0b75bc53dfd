"""The options that name a cluster, and the connection to it. Options take precedence over environment variables."""

import asyncio
import os
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Annotated

import grpc.aio
import typer
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.version_pb2 import LittleHorseVersion
from konik.sdk.cli.errors import UsageError
from konik.sdk.client import environment
from konik.sdk.errors import DeadlineExceeded, KonikError, TokenError, Unavailable
from konik.sdk.transport.connection import SERVICE, Connection, certificate_problem
from konik.sdk.transport.diagnosis import no_answer

ANSWER_S = 3.0
STALE_READ_S = 1.0

Server = Annotated[
    str | None,
    typer.Option(
        "--server",
        metavar="HOST:PORT,…",
        envvar=environment.SERVERS,
        help="The servers to connect to (default: localhost:2023). One reachable server is enough.",
    ),
]
Certificates = Annotated[
    Path | None,
    typer.Option(
        "--certificates",
        metavar="DIRECTORY",
        envvar=environment.CERTIFICATES,
        help="For TLS: a directory with ca.pem, and with certificate.pem and key.pem for a client certificate. "
        "Other settings come from the variables of LittleHorse's clients, such as LHC_TENANT_ID.",
    ),
]


def ask_api[Answer](
    servers: str | None, certificates: Path | None, operation: Callable[[Connection], Awaitable[Answer]]
) -> Answer:
    """Like `connection.ask_cluster`, for an operation that needs only `call`. `Client` imports most of the SDK."""
    return connected(Connection, servers, certificates, diagnosed(operation))


def connected[C: Connection, Answer](
    kind: type[C], servers: str | None, certificates: Path | None, operation: Callable[[C], Awaitable[Answer]]
) -> Answer:
    """Runs `operation` with a connection to these servers, and returns its result."""

    async def asked() -> Answer:
        async with kind(**client_settings(servers, certificates)) as client:
            return await operation(client)

    return asyncio.run(asked())


def client_settings(servers: str | None, certificates: Path | None) -> environment.Settings:
    if certificates is not None and not (certificates := certificates.expanduser()).is_dir():
        raise UsageError(f"--certificates or {environment.CERTIFICATES} names {certificates}, which is not a directory")
    options = {environment.SERVERS: servers, environment.CERTIFICATES: certificates and str(certificates)}
    given = {name: value for name, value in options.items() if value}
    return environment.from_environment(os.environ | given)


def diagnosed[C: Connection, Answer](operation: Callable[[C], Awaitable[Answer]]) -> Callable[[C], Awaitable[Answer]]:
    """Makes an operation fail early, with a diagnosis, if no server responds within ANSWER_S."""

    async def asked(client: C) -> Answer:
        try:
            await client.call("GetServerVersion", Empty(), LittleHorseVersion, timeout_s=ANSWER_S)
        except Unavailable, DeadlineExceeded:
            raise KonikError(await _diagnose(client)) from None
        return await operation(client)

    return asked


async def _diagnose(client: Connection) -> str:
    """Says why no server has responded. A node without a leader holds ordinary calls, but answers a stale read."""

    async def answers(address: str) -> bool:
        call = client.channel(address).unary_unary(SERVICE + "GetServerVersion", None, None)
        try:
            async with asyncio.timeout(STALE_READ_S):
                await call(b"", metadata=(*await client.metadata(), ("konik-read", "stale")))
        except grpc.aio.AioRpcError, TimeoutError, TokenError:
            return False
        return True

    addresses = client.servers.addresses
    for address, is_up in zip(addresses, await asyncio.gather(*map(answers, addresses)), strict=True):
        if is_up:
            return f"{address} answers, but no leader could be reached within {ANSWER_S:g} s; check `konik status`"
    return await no_answer(addresses, encrypted=client.is_encrypted, expired=certificate_problem(client))
