"""The program of a child process: `python -m konik.server.supervisor.partition NODE PARTITION`.

Only the supervisor starts it; see `child.py`. The node's name is an argument so that `ps` shows it.
"""

import asyncio
import json
import os
import signal
import socket
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import lmdb
import structlog
import uvloop

from konik.cluster import background
from konik.cluster.config import Config, ConfigurationError, load
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.journal.records import CorruptLog
from konik.cluster.operations.guard import Guard, Rewrite
from konik.cluster.partitions import layout
from konik.cluster.partitions.split import standby
from konik.cluster.recovery.recover import RecoveryRefused
from konik.cluster.store.errors import StoreError
from konik.server import runtime
from konik.server.supervisor import watchdog
from konik.server.supervisor.replica import HostedReplica
from konik.server.telemetry import logs
from konik.statemachine.version import UnknownVersion

_START_ERRORS: Final = (
    ConfigurationError,
    CorruptLog,
    DirectoryRefused,
    OSError,
    RecoveryRefused,
    StoreError,
    UnknownVersion,
    lmdb.Error,
)

log = structlog.get_logger()


def main() -> int:
    signal.signal(
        signal.SIGINT, signal.SIG_IGN
    )  # Ctrl-C reaches all processes, and the supervisor stops them in order.
    number = int(sys.argv[2])
    if not (settings := sys.stdin.buffer.readline()).endswith(b"\n"):
        return os.EX_UNAVAILABLE
    threading.Thread(target=_exit_with_supervisor, name="supervisor", daemon=True).start()
    config = load(**json.loads(settings))
    logs.configure(config, partition=number)
    return uvloop.run(_serve_with_heartbeats(config, number))


def _exit_with_supervisor() -> None:
    """Exits at once when the supervisor dies, since its successor needs this replica's lock and port."""
    try:
        os.read(sys.stdin.fileno(), 1)
    finally:
        os._exit(os.EX_UNAVAILABLE)


async def _serve_with_heartbeats(config: Config, number: int) -> int:
    with socket.socket(fileno=os.dup(sys.stdin.fileno())) as supervisor:
        heartbeats = background.keep_running(lambda: watchdog.send_heartbeats(supervisor), "heartbeats")
        try:
            return await _serve(config, number)
        finally:
            heartbeats.cancel()


async def _serve(config: Config, number: int) -> int:
    stop = runtime.prepare_loop(signal.SIGTERM)
    runtime.tune_garbage_collector()
    runtime.use_huge_pages()
    with _exiting_on_error("the partition cannot start"):
        if not await standby.wait_for_directory(config, number, stop.is_set):
            return os.EX_OK
    while (rewrite := await _run_replica(config, number, stop)) is not None:
        with _exiting_on_error("the recovery of the partition has failed on this node"):
            await asyncio.to_thread(rewrite)
        if not layout.data_directory(config, number).exists():
            await stop.wait()  # The supervisor stops this process before it creates an empty replica.
        if stop.is_set():
            break
    return os.EX_OK


async def _run_replica(config: Config, number: int, stop: asyncio.Event) -> Rewrite | None:
    """Runs the replica until `stop`, or until a recovery must rewrite its directory. It is closed on return."""
    with _exiting_on_error("the partition cannot start"):
        replica = HostedReplica(config, number)
        guard = Guard(config, replica.local, replica.partitions)
        await replica.start()
        await replica.listen()
    guarding, stopping = asyncio.create_task(guard.run()), asyncio.create_task(stop.wait())
    await asyncio.wait([guarding, stopping], return_when=asyncio.FIRST_COMPLETED)
    if guarding.done() and (error := guarding.exception()) is not None:
        runtime.fatal(error)
    rewrite = guarding.result() if guarding.done() else None
    guarding.cancel()
    stopping.cancel()
    await replica.stop()
    await replica.close()
    return rewrite


@contextmanager
def _exiting_on_error(event: str) -> Iterator[None]:
    try:
        yield
    except _START_ERRORS as error:
        log.error(event, reason=str(error))
        os._exit(os.EX_CONFIG)  # The threads of a replica that is half open would keep the process alive.


if __name__ == "__main__":
    sys.exit(main())
