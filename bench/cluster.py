"""The cluster under test: either one that is already running, or one that is started for the benchmark."""

import asyncio
import itertools
import os
import random
import signal
import socket
import sys
import tempfile
from asyncio.subprocess import PIPE
from collections.abc import AsyncIterator, Awaitable, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import uvloop

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.api.pb.security_pb2 import Principal
from konik.bench import machine
from konik.bench.load import identity
from konik.bench.report import node_figures
from konik.sdk.admin.administrators import administrator
from konik.sdk.admin.status import ClusterStatus, cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.client.environment import CERTIFICATES, from_environment
from konik.sdk.errors import KonikError

START_MAX_S = 120.0
WHOLE_MAX_S = 60.0
STOP_MAX_S = 15.0
LOG, DATA = "dev.log", "data"
POLL_INTERVAL_S = 0.05

ADMIN = administrator("bench")
"""The principal of the benchmark's client certificate, as a cluster with authentication requires."""

# Where `konik dev` puts its listeners, relative to --port: clients, peers, HTTP, and the public one.
DEV_PORT_OFFSETS = (0, 1000, 2000, 3000)
# Each further partition adds this to the peer ports.
PARTITION_PORT_STEP = 10

BASE_PORTS = range(20_000, 30_000, 10)
# Each search continues after the previous one, so clusters that start concurrently get different ports.
_candidates = itertools.islice(itertools.cycle(BASE_PORTS), random.randrange(len(BASE_PORTS)), None)


class ClusterNotWhole(KonikError):
    """Nodes were missing, or there was no leader, for longer than the benchmark waits."""


class Cluster:
    """The cluster under test. `file_system` is the type of the file system that holds its data."""

    def __init__(self, client: Client, file_system: str) -> None:
        self.client = client
        self.file_system = file_system

    async def status(self) -> ClusterStatus:
        return await cluster_status(self.client)

    async def whole(self, timeout_s: float = WHOLE_MAX_S) -> ClusterStatus:
        """Waits until all nodes follow one leader and have applied everything that is committed now."""
        return await whole(self.client, timeout_s)

    async def figures(self) -> dict[str, NodeStatus]:
        """Returns the status of each node by its id. Raises ClusterNotWhole if a node does not answer."""
        found = await self.status()
        if len(found.reachable) < len(found.members):
            raise ClusterNotWhole("a node cannot be reached; see `konik status`")
        return {answer.node: answer for answer in found.reachable}

    async def pids(self) -> list[int]:
        return [node.pid for node in (await self.figures()).values()]

    @property
    def urls(self) -> list[str]:
        """The HTTP listener of each node that `konik dev` has started."""
        ports = (int(address.rpartition(":")[2]) for address in self.client.servers.addresses)
        return [f"http://127.0.0.1:{port + DEV_PORT_OFFSETS[2]}" for port in ports]

    async def report_fields(self, before: Mapping[str, NodeStatus]) -> dict[str, Any]:
        """Returns what a `Report` says about the cluster. `before` has the `figures` from the start of the load."""
        return {"file_system": self.file_system, **node_figures(before, await self.figures())}


async def whole(client: Client, timeout_s: float) -> ClusterStatus:
    """Waits for the client's cluster as `Cluster.whole` does."""
    loop = asyncio.get_running_loop()
    deadline, committed = loop.time() + timeout_s, None
    while loop.time() < deadline:
        try:
            found = await cluster_status(client)
        except KonikError:
            found = None
        if found is not None and _agrees(found):
            committed = committed or max(answer.commit_index for answer in found.reachable)
            if all(answer.applied_index >= committed for answer in found.reachable):
                return found
        await asyncio.sleep(POLL_INTERVAL_S)
    raise ClusterNotWhole(
        f"after {timeout_s:.0f} s some nodes are still missing or have no leader; see `konik status`. Killed nodes "
        "must be started again by a supervisor, as `konik dev` does"
    )


def _agrees(found: ClusterStatus) -> bool:
    return (
        found.leader != ""
        and len(found.reachable) == len(found.members)
        and all(answer.leader == found.leader for answer in found.reachable)
    )


def run_measurement[T](measurement: Awaitable[T]) -> T:
    """Runs it in a new event loop. SIGTERM cancels it as Ctrl-C does, so that no cluster is left running."""

    async def main() -> T:
        loop, task = asyncio.get_running_loop(), asyncio.ensure_future(measurement)
        loop.add_signal_handler(signal.SIGTERM, lambda: task.cancelling() or task.cancel())
        try:
            return await task
        finally:
            loop.remove_signal_handler(signal.SIGTERM)  # uvloop would leave it installed, and swallow the signal.

    try:
        return uvloop.run(main())
    except asyncio.CancelledError:
        sys.exit(128 + signal.SIGTERM)


@asynccontextmanager
async def attached(servers: str) -> AsyncIterator[Cluster]:
    """Connects to a cluster that runs on this machine. Raises UnsuitableDirectory if its data is in memory."""
    async with Client(servers, **identity()) as client:
        found = await cluster_status(client)
        client.servers.add(member.address for member in found.members)
        kinds = machine.file_systems(answer.pid for answer in found.reachable)
        yield Cluster(client, ", ".join(sorted(kinds)))


@asynccontextmanager
async def started(
    nodes: int,
    base: Path,
    tls: bool = False,
    under: Sequence[str] = (),
    start_max_s: float = START_MAX_S,
    python: str = sys.executable,
    partitions: int = 1,
    variables: Mapping[str, str] | None = None,
    backup: Path | None = None,
) -> AsyncIterator[Cluster]:
    """Starts a cluster with `konik dev` in a new directory under `base`, and removes both afterwards.

    With `tls`, nodes and clients authenticate with certificates, and the environment names this process's certificate.
    `python` is the interpreter whose Konik is started. `under` is a command that wraps it, such as valgrind.
    `variables` are added to its environment. With `backup`, the nodes are restored from that file.
    """
    base.mkdir(parents=True, exist_ok=True)
    file_system = machine.file_system(base)
    with tempfile.TemporaryDirectory(prefix="konik-bench-", dir=base) as directory:
        if tls:
            os.environ[CERTIFICATES] = await _certificate(Path(directory) / DATA / "certificates")
        options = ["--partitions", str(partitions), *(["--tls"] if tls else [])]
        port = free_ports(nodes, partitions)
        if backup is not None:
            await _restore(backup, nodes, port, Path(directory))
        options += ["--nodes", str(nodes), "--port", str(port), "--data-dir", str(Path(directory) / DATA)]
        process = await start_konik((*under, python), Path(directory) / LOG, "dev", *options, **variables or {})
        addresses = [f"127.0.0.1:{port + number}" for number in range(nodes)]
        try:
            async with Client(addresses, credentials=from_environment()["credentials"]) as client:
                await _ready(client, process, Path(directory) / LOG, start_max_s)
                if tls:
                    await client.call("PutPrincipal", ADMIN, Principal)
                yield Cluster(client, file_system)
        finally:
            await _stop(process)


async def _certificate(directory: Path) -> str:
    """Creates a client certificate next to those that `konik dev` will create. Returns its directory."""
    arguments = ("-m", "konik.sdk.cli", "certs", "client", ADMIN.id, "--directory", str(directory))
    process = await asyncio.create_subprocess_exec(sys.executable, *arguments, stdout=asyncio.subprocess.DEVNULL)
    if await process.wait():
        raise ClusterNotWhole("`konik certs` could not make a certificate")
    return str(directory / "clients" / ADMIN.id)


async def _restore(backup: Path, nodes: int, port: int, directory: Path) -> None:
    """Creates the data directories that `konik dev` will find, with its names and addresses."""
    names, configuration = [f"node-{number + 1}" for number in range(nodes)], directory / "restore.toml"
    members = (
        f'[members.{name}]\nclient = "127.0.0.1:{port + number}"\n'
        f'peer = "127.0.0.1:{port + DEV_PORT_OFFSETS[1] + number}"\n'
        for number, name in enumerate(names)
    )
    configuration.write_text("".join(('cluster_id = "dev"\n', *members)))
    for name in names:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "konik.sdk.cli", "restore", str(backup), "--config", str(configuration)),
            *("--node", name, "--data-dir", str(directory / DATA / name)),
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
        )
        _, errors = await process.communicate()
        if process.returncode:
            raise ClusterNotWhole(errors.decode().strip())


@asynccontextmanager
async def child_process(*command: str | Path, **options: Any) -> AsyncIterator[asyncio.subprocess.Process]:
    """Runs a program during the block, and kills it afterwards unless it has exited."""
    process = await asyncio.create_subprocess_exec(*command, **options)
    try:
        yield process
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


async def output_of(*command: Any) -> bytes:
    """Runs a program and returns its output. Raises KonikError if it fails."""
    words = list(map(str, command))
    process = await asyncio.create_subprocess_exec(*words, stdout=PIPE, stderr=PIPE, env=own_packages_only())
    try:
        output, errors = await process.communicate()
    finally:
        if process.returncode is None:
            process.terminate()
            await process.wait()
    if process.returncode:
        raise KonikError(f"`{' '.join(words)}` failed: {errors.decode()}")
    return output


def own_packages_only() -> dict[str, str]:
    """Returns an environment in which Python ignores the working directory.

    A release that starts in a checkout would otherwise find the checkout's entry points instead of its own.
    """
    return {**os.environ, "PYTHONSAFEPATH": "1"}


async def start_konik(
    python: Sequence[str], log: Path, *arguments: str, **variables: str
) -> asyncio.subprocess.Process:
    """Runs `konik` with its output in a file. `variables` are added to its environment."""
    with log.open("ab") as output:
        command, environment = (*python, "-m", "konik.sdk.cli", *arguments), own_packages_only() | variables
        return await asyncio.create_subprocess_exec(*command, stdout=output, stderr=output, env=environment)


async def _ready(client: Client, process: asyncio.subprocess.Process, log: Path, start_max_s: float) -> None:
    """Waits for the cluster. Raises ClusterNotWhole with the output of `konik dev` if that exits."""
    serving, ended = asyncio.create_task(whole(client, start_max_s)), asyncio.create_task(process.wait())
    await asyncio.wait([serving, ended], return_when=asyncio.FIRST_COMPLETED)
    ended.cancel()
    if process.returncode is not None:
        serving.cancel()
        raise ClusterNotWhole(f"`konik dev` ended with exit code {process.returncode}: {log.read_text().strip()}")
    await serving


def free_ports(nodes: int, partitions: int = 1) -> int:
    """Returns a value for `konik dev --port` for which all of its ports are currently free."""
    offsets = *DEV_PORT_OFFSETS, *(DEV_PORT_OFFSETS[1] + PARTITION_PORT_STEP * each for each in range(1, partitions))
    for base in itertools.islice(_candidates, len(BASE_PORTS)):
        if all(_is_free(base + offset + number) for offset in offsets for number in range(nodes)):
            return base
    raise ClusterNotWhole("no free ports between 20000 and 33000 on this machine")


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


async def _stop(process: asyncio.subprocess.Process) -> None:
    """Terminates the process, and kills it if it does not exit in time."""
    if process.returncode is not None:
        return
    process.terminate()
    try:
        await asyncio.wait_for(process.wait(), STOP_MAX_S)
    except TimeoutError:
        process.kill()
        await process.wait()
