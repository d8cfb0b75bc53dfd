"""The program of a child process: `python -m konik.api.supervisor.partition NODE PARTITION`.

Only the supervisor starts it; see `child.py`. The node's name is an argument so that `ps` shows it.
"""

import json
import os
import signal
import socket
import sys
import threading
from typing import Final

import lmdb
import structlog
import uvloop

from konik.api import runtime
from konik.api.supervisor import watchdog
from konik.api.supervisor.replica import HostedReplica
from konik.api.telemetry import logs
from konik.cluster import background
from konik.cluster.config import Config, ConfigurationError, load
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.journal.records import CorruptLog
from konik.cluster.partitions.split import standby
from konik.cluster.store.errors import StoreError
from konik.statemachine.version import UnknownVersion

_START_ERRORS: Final = (
    ConfigurationError,
    CorruptLog,
    DirectoryRefused,
    OSError,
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
    try:
        if not await standby.wait_for_directory(config, number, stop.is_set):
            return os.EX_OK
        replica = HostedReplica(config, number)
        await replica.start()
        await replica.listen()
    except _START_ERRORS as error:
        log.error("the partition cannot start", reason=str(error))
        os._exit(os.EX_CONFIG)  # The threads of a replica that is half open would keep the process alive.
    await stop.wait()
    await replica.stop()
    await replica.close()
    return os.EX_OK


if __name__ == "__main__":
    sys.exit(main())
