"""A child process that runs one replica, and is restarted whenever it exits or hangs.

The child's standard input is a socket to the supervisor. It carries the settings and the child's heartbeats, and its
closing tells either side that the other has died. Unlike a parent-death signal, this works on every platform.
"""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from time import monotonic
from typing import Final

import structlog

from konik.cluster import background
from konik.cluster.config import Config
from konik.server.supervisor import watchdog

COMMAND: Final = (sys.executable, "-P", "-m", "konik.server.supervisor.partition")

RESTART_SECONDS_MIN: Final = 0.1
RESTART_SECONDS_MAX: Final = 10.0
"""The delay before a restart doubles between these bounds. It starts over after a process has run for longer."""

STOP_SECONDS_MAX: Final = 5.0
"""A child that takes longer to stop is killed. That is safe, because its log holds all that it has acknowledged."""

log = structlog.get_logger()


class Child:
    """Keeps one partition's process running, from its creation until `stop`."""

    def __init__(
        self,
        number: int,
        settings: Callable[[], Config],
        on_exit: Callable[[int], None],
        command: Sequence[str] = COMMAND,
    ) -> None:
        """`settings` is called for each start. `on_exit` gets the exit code of each process that was not stopped."""
        self._number, self._settings, self._on_exit, self._command = number, settings, on_exit, command
        self._process: subprocess.Popen[bytes] | None = None
        self._stopping = asyncio.Event()
        self._task = background.keep_running(self._keep_running, f"supervision of partition {number}")

    async def stop(self) -> None:
        """Lets the process transfer its leadership, and returns when it has exited."""
        self._stopping.set()
        self._signal(signal.SIGTERM)
        if not (await asyncio.wait([self._task], timeout=STOP_SECONDS_MAX))[0]:
            log.warning("killing a partition's process that does not stop", partition=self._number)
            self._signal(signal.SIGKILL)
        await asyncio.shield(self._task)

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None:
            self._process.send_signal(number)

    async def _keep_running(self) -> None:
        delay = 0.0
        while not self._stopping.is_set():
            started = monotonic()
            try:
                code = await self._run()
            except OSError as error:
                reason = f"it could not be created: {error}"
            else:
                if self._stopping.is_set():
                    return
                reason = exit_reason(code)
                self._on_exit(code)
            delay = restart_delay(delay, monotonic() - started)
            log.error("a partition's process has ended", partition=self._number, reason=reason, restart_in_s=delay)
            with suppress(TimeoutError):
                async with asyncio.timeout(delay):
                    await self._stopping.wait()

    async def _run(self) -> int:
        """Runs one process, and returns its exit code."""
        config, loop = self._settings(), asyncio.get_running_loop()
        ours, theirs = socket.socketpair()
        with ours:
            with theirs:
                # uvloop's subprocesses run the fork handlers, which gRPC's threads do not survive. Popen uses vfork.
                arguments = [*self._command, config.node, str(self._number)]
                self._process = process = subprocess.Popen(arguments, stdin=theirs.fileno(), env=_environment())
            try:
                ours.setblocking(False)
                with suppress(ConnectionError):
                    await loop.sock_sendall(ours, encode_settings(config))
                    if await watchdog.hangs(ours, process.pid):
                        log.error("killing a partition's process that hangs", partition=self._number, pid=process.pid)
                        process.kill()
            except Exception:
                process.kill()  # Its successor needs the replica's lock and port.
                await asyncio.to_thread(process.wait)
                raise
            return await asyncio.to_thread(process.wait)


def restart_delay(last_delay: float, ran_seconds: float) -> float:
    if ran_seconds > RESTART_SECONDS_MAX:
        return RESTART_SECONDS_MIN
    return min(max(2 * last_delay, RESTART_SECONDS_MIN), RESTART_SECONDS_MAX)


def exit_reason(code: int) -> str:
    """Describes the `returncode` of a process. Most real-time signals have no name."""
    if code >= 0:
        return f"exit code {code}"
    return f"signal {next((each.name for each in signal.Signals if each == -code), -code)}"


def encode_settings(config: Config) -> bytes:
    """Returns the settings as one line of JSON. A child must not read the file again, which may have been edited."""
    excluded = {"memory_bytes"} if config.replicas_max is None else None  # It is a limit only if it is set.
    return config.model_dump_json(exclude=excluded).encode() + b"\n"


def _environment() -> dict[str, str]:
    """Returns the environment without the settings, which the child would merge into those that it is sent."""
    settings = {f"KONIK_{name.upper()}" for name in Config.model_fields}
    return {name: value for name, value in os.environ.items() if name.upper().partition("__")[0] not in settings}
