"""A cluster on this machine whose nodes and tools each run within their own limits."""

import asyncio
import os
import signal
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

import psutil

from konik.bench import machine
from konik.bench.cluster import DEV_PORT_OFFSETS, STOP_MAX_S, free_ports, own_packages_only
from konik.bench.state.limits import MEMORY_BYTES, Limits, evict
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

KONIK: Final = sys.executable, "-m", "konik.sdk.cli"
POLL_S: Final = 0.25

_ENDS_WITH_PARENT: Final = "setpriv", "--pdeathsig", "KILL"
"""Each process has its own session, so it would otherwise survive a benchmark that is killed."""


class Nodes:
    """The files and processes of a cluster. The output of each process goes to a file in `logs`."""

    def __init__(self, directory: Path, logs: Path, limits: Limits | None, id: str = "node", count: int = 3) -> None:
        self.directory, self.logs, self.limits, self._id = directory, logs, limits, id
        first = free_ports(count, partitions=2)
        self._ports = {f"{id}-{number + 1}": first + number for number in range(count)}
        self.names = list(self._ports)
        self.servers = ",".join(f"127.0.0.1:{port}" for port in self._ports.values())
        self._processes: dict[str, asyncio.subprocess.Process] = {}
        self.memory_bytes = MEMORY_BYTES
        """The setting for nodes that start from now on. It does not change their real limit."""

    def configure(self, name: str) -> Path:
        _, peer, http, _ = DEV_PORT_OFFSETS
        text = f'cluster_id = "{self._id}"\nnode = "{name}"\ndata_dir = "{self.directory / name}"\nadmit_nodes = true\n'
        text += f'http = "127.0.0.1:{self._ports[name] + http}"\nmemory_bytes = {self.memory_bytes}\n'
        for member, port in self._ports.items():
            text += f'[members.{member}]\nclient = "127.0.0.1:{port}"\npeer = "127.0.0.1:{port + peer}"\n'
        (path := self.directory / f"{name}.toml").write_text(text)
        return path

    def state(self, name: str) -> Path:
        return self.directory / name / "state.lmdb" / "data.mdb"

    def output(self, name: str) -> str:
        return (self.logs / f"{name}.log").read_text(errors="replace")

    @asynccontextmanager
    async def running(self) -> AsyncIterator[Client]:
        """Runs all nodes, with cold caches."""
        try:
            for name in self.names:
                evict(self.state(name))
                await self.start(name)
            async with Client(self.servers) as client:
                await self.caught_up(client)
                yield client
        finally:
            await self.stop()

    async def start(self, name: str) -> None:
        await self.spawn(name, *KONIK, "server", "--config", self.configure(name), "--bootstrap-or-join")

    async def spawn(self, name: str, *command: str | Path) -> None:
        wrapper = [] if self.limits is None else self.limits.wrapper(name)
        with (self.logs / f"{name}.log").open("ab") as log:
            self._processes[name] = await asyncio.create_subprocess_exec(
                *wrapper,
                *_ENDS_WITH_PARENT,
                *command,
                stdout=log,
                stderr=log,
                env=own_packages_only(),
                start_new_session=True,
            )

    async def run(self, name: str, *command: str | Path) -> None:
        """Runs a tool to its end. Raises KonikError if it fails."""
        await self.spawn(name, *command)
        try:
            if await self._processes[name].wait():
                self.require_alive()
        finally:
            await self.stop(name)

    async def stop(self, *names: str, how: signal.Signals = signal.SIGTERM) -> None:
        """Stops these processes, or else all, with their children."""
        processes = [self._processes.pop(name) for name in names or list(self._processes)]
        for each_signal in (how, signal.SIGKILL):
            for process in processes:
                if process.returncode is None:
                    with suppress(ProcessLookupError):
                        os.killpg(process.pid, each_signal)
            with suppress(TimeoutError):
                await asyncio.wait_for(asyncio.gather(*(each.wait() for each in processes)), STOP_MAX_S)

    def require_alive(self) -> None:
        for name, process in self._processes.items():
            if process.returncode is not None:
                raise KonikError(f"{name} has exited with {process.returncode}: {self.output(name)[-500:].strip()}")

    async def until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self.require_alive()
            await asyncio.sleep(POLL_S)

    async def caught_up(self, client: Client) -> None:
        """Waits until every node votes, and has applied what was committed one poll earlier."""
        committed = 0
        while True:
            self.require_alive()
            with suppress(KonikError):
                found = await cluster_status(client)
                voters = [each.answer for each in found.members if each.answer and each.state in ("leader", "follower")]
                if committed and sum(each.applied_index >= committed for each in voters) == len(self.names):
                    return
                committed = max((each.commit_index for each in voters), default=0) if found.leader else 0
            await asyncio.sleep(POLL_S)

    def pid(self, name: str) -> int:
        return self._processes[name].pid

    def private_bytes(self) -> int:
        """Returns the memory of the largest node, without mapped files."""
        sizes = [0]
        for name in self._processes.keys() & self.names:
            with suppress(psutil.NoSuchProcess):
                sizes.append(sum(machine.memory_bytes(each.pid) for each in self._family(name)))
        return max(sizes)

    def _family(self, name: str) -> list[psutil.Process]:
        process = psutil.Process(self.pid(name))
        return [process, *process.children(recursive=True)]
