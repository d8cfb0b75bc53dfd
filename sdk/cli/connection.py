"""Gives commands a `Client` of the cluster that their options name."""

import asyncio
import signal
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from konik.sdk.cli.servers import Certificates, Server, connected, diagnosed
from konik.sdk.client.async_client import Client

__all__ = ["Certificates", "Server", "ask", "ask_cluster", "until_sigterm"]


def ask[T](servers: str | None, certificates: Path | None, operation: Callable[[Client], Awaitable[T]]) -> T:
    """Runs `operation` with a client of these servers, and returns its result."""
    return connected(Client, servers, certificates, operation)


def ask_cluster[T](servers: str | None, certificates: Path | None, operation: Callable[[Client], Awaitable[T]]) -> T:
    """Like `ask`, but fails early with a diagnosis if no server responds."""
    return ask(servers, certificates, diagnosed(operation))


async def until_sigterm(work: Awaitable[object]) -> None:
    """Runs the work until SIGTERM cancels it. A container's first process ignores a signal without a handler."""
    running = asyncio.ensure_future(work)
    with suppress(NotImplementedError):  # Windows has no such handlers.
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, running.cancel)
    with suppress(asyncio.CancelledError):
        await running
