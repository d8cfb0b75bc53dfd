"""The measurements. Each starts the nodes and the load, and leaves the data directories for the next one."""

import asyncio
import os
import shutil
import signal
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import psutil

from konik.api.pb.splits_pb2 import Split
from konik.api.pb.wf_run_pb2 import WfRun
from konik.bench.comparison.tables import COUNT, MIB, ROUGH_MS, SECONDS, Row
from konik.bench.machine import cpu_stopwatch
from konik.bench.state.limits import evict
from konik.bench.state.load import JOBS, MIXED, WORKFLOWS, Load, Start, loaded
from konik.bench.state.nodes import KONIK, POLL_S, Nodes
from konik.sdk.admin.partitions import follow_split, latest_split, start_split
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound
from konik.sdk.ids import wf_run_id

NAMES: Final = "jobs", "steps", "backup", "replacement", "continuous", "absence", "split"
"""The methods of `Parts`, in their order. A split cannot be undone, so it comes last."""

COPY_RATIO_MAX: Final = 3
LATENCY_RATIO_MAX: Final = 3
CPU_RATIO_MAX: Final = 1.1
LOST_SECONDS_MAX: Final = 15

SPLIT_MEMORY_BYTES: Final = 3 * 384 << 20
"""With a lower `memory_bytes`, a node refuses a second replica."""


@dataclass
class Parts:
    """`state` is the file from which the nodes were made, and `seconds` the length of a steady measurement."""

    nodes: Nodes
    state: Path
    seconds: float
    absence_s: float
    sweep_s: float
    rows: list[Row] = field(default_factory=list)
    """What has been measured so far, also by a measurement that has failed."""

    async def jobs(self) -> None:
        await self._size("job", JOBS)

    async def steps(self) -> None:
        await self._size("step", WORKFLOWS)

    async def backup(self) -> None:
        file = self.nodes.directory / "single.backup"
        async with self._serving() as (_, load):
            async with self._operation("backup", load, await self._copy_s()):
                await self.nodes.run("backup", *KONIK, "backup", file, "--server", self.nodes.servers)
        self.rows.append(Row("backup: file", "{:,.1f} MB", [file.stat().st_size / 10**6]))
        file.unlink()

    async def replacement(self) -> None:
        async with self._serving() as (client, load):
            lost = self.nodes.directory / "lost"
            async with self._operation("replacement", load, await self._copy_s()):
                await self.nodes.stop(name := await self._follower(client), how=signal.SIGKILL)
                (self.nodes.directory / name).rename(lost)  # Deleting it now would load the other nodes' disk.
                await self.nodes.start(name)
                await self.nodes.caught_up(client)
        shutil.rmtree(lost)

    async def continuous(self) -> None:
        nodes, archive = self.nodes, self.nodes.directory / "archive"
        async with self._serving() as (_, load):
            plain_ms = await self._cpu_ms()
            await nodes.spawn("follow", *KONIK, "backup", archive, "--follow", "--server", nodes.servers)
            await nodes.until(lambda: any(archive.glob("base-*.backup")))
            await asyncio.sleep(self.seconds / 6)
            began = time.monotonic()
            followed_ms = await self._cpu_ms()
            self.rows.append(Row("continuous backup: server CPU", ROUGH_MS, [followed_ms], [plain_ms], CPU_RATIO_MAX))
            nodes.require_alive()
            killed = time.monotonic()
            await nodes.stop(how=signal.SIGKILL)
        lost = await self._lost(archive, [each for each in load.starts if each.answered >= began])
        lost_s = killed - min((each.answered for each in lost), default=killed)
        self.rows += [
            Row("continuous backup: lost with all disks", SECONDS, [lost_s], at_most=LOST_SECONDS_MAX),
            Row("continuous backup: lost starts", COUNT, [len(lost)]),
        ]
        shutil.rmtree(archive)

    async def absence(self) -> None:
        async with self._serving() as (client, load):
            await self.nodes.stop(name := await self._follower(client))
            with self.nodes.state(name).open("rb") as before:  # A snapshot replaces the file.
                left = time.monotonic()
                await self.nodes.until(lambda: time.monotonic() > left + self.absence_s)
                await self.nodes.start(name)
                await self.nodes.caught_up(client)
                is_replaced = not os.path.samestat(os.fstat(before.fileno()), self.nodes.state(name).stat())
            missed = sum(each.id is not None and 0 < each.answered - left < self.absence_s for each in load.starts)
            self.rows += [
                Row(f"absence of {self.absence_s / 60:.3g} min: snapshots", COUNT, [is_replaced], at_most=0),
                Row("absence: missed starts", COUNT, [missed]),
                Row("absence: until the follower is back", SECONDS, [time.monotonic() - left - self.absence_s]),
            ]

    async def split(self) -> None:
        """Under load, the sweep that ends a split takes hours. Only its first `sweep_s` are measured."""
        self.nodes.memory_bytes = SPLIT_MEMORY_BYTES
        async with self._serving() as (client, load):
            async with self._operation("split", load, afterwards=lambda: self._sweep(client)):
                async for found in follow_split(client, await start_split(client, 0)):
                    self.nodes.require_alive()
                    if found.phase == Split.CLEANING:
                        break

    async def _sweep(self, client: Client) -> None:
        began, outcome = time.monotonic(), "finished"
        async for found in follow_split(client, await latest_split(client)):
            if time.monotonic() - began >= self.sweep_s:
                outcome = f"unfinished after {found.keys_read:,} keys"
                break
        self.rows.append(
            Row(f"split: the sweep after both partitions serve, {outcome}", SECONDS, [time.monotonic() - began])
        )

    @asynccontextmanager
    async def _serving(self, mix: Sequence[int] = MIXED) -> AsyncIterator[tuple[Client, Load]]:
        async with self.nodes.running() as client, loaded(client, mix) as load:
            await asyncio.sleep(self.seconds / 6)
            yield client, load

    @asynccontextmanager
    async def _operation(
        self,
        name: str,
        load: Load,
        copy_s: float | None = None,
        afterwards: Callable[[], Awaitable[None]] | None = None,
    ) -> AsyncIterator[None]:
        """Measures the callers before and during the block, also if that fails or runs out of time.

        They are also measured during `afterwards`, which does not count as the time of the operation.
        """
        began, sizes = time.monotonic(), list[int]()

        async def sample() -> None:
            while True:
                sizes.append(await asyncio.to_thread(self.nodes.private_bytes))
                await asyncio.sleep(2 * POLL_S)

        sampling = asyncio.create_task(sample())
        try:
            await asyncio.sleep(self.seconds)
            (before_ms, _), began = await load.since(began), time.monotonic()
            earlier = load.tasks
            try:
                yield
                block_s = time.monotonic() - began
                if afterwards is not None:
                    await afterwards()
            finally:
                seconds, tasks = time.monotonic() - began, load.tasks - earlier
                during_ms, failed = await load.since(began)
                error = f", last with {load.last_error}" if failed else ""
                self.rows += [
                    Row(f"{name}: callers' p99", ROUGH_MS, [during_ms], [before_ms], LATENCY_RATIO_MAX),
                    Row(f"{name}: failed calls{error}", COUNT, [failed], at_most=0),
                    Row(f"{name}: tasks a second, for {seconds:.0f} s", COUNT, [tasks / seconds]),
                ]
        finally:
            sampling.cancel()
        self.nodes.require_alive()
        self.rows.append(Row(f"{name}: time", SECONDS, [block_s]))
        self.rows.append(Row(f"{name}: private memory", MIB, [max(sizes) / 2**20]))
        if copy_s is not None:
            self.rows.append(Row(f"{name}: against copying the file", SECONDS, [block_s], [copy_s], COPY_RATIO_MAX))

    async def _copy_s(self) -> float:
        """Returns how long it takes to copy and sync the state's file within a node's limits."""
        await asyncio.to_thread(evict, self.state)
        copy, began = self.nodes.directory / "copy", time.monotonic()
        await self.nodes.run("copy", "dd", f"if={self.state}", f"of={copy}", "bs=4M", "conv=fsync")
        seconds = time.monotonic() - began
        await asyncio.to_thread(copy.unlink)
        await asyncio.sleep(self.seconds / 6)  # The copy's disturbance must not count as the callers' usual latency.
        return seconds

    async def _cpu_ms(self) -> float:
        used_ms = cpu_stopwatch(*map(self.nodes.pid, self.nodes.names), with_children=True)
        await asyncio.sleep(self.seconds)
        return used_ms()

    async def _follower(self, client: Client) -> str:
        leader = (await cluster_status(client)).leader
        return next(name for name in reversed(self.nodes.names) if name != leader)

    async def _lost(self, archive: Path, starts: Sequence[Start]) -> list[Start]:
        """Restores one node, and returns the acknowledged starts that it lacks."""
        restored = Nodes(self.nodes.directory, self.nodes.logs, self.nodes.limits, "restored", count=1)
        (name,), began, lost = restored.names, time.monotonic(), []
        await restored.run("restore", *KONIK, "restore", archive, "--paused", "--config", restored.configure(name))
        self.rows.append(Row("restore", SECONDS, [time.monotonic() - began]))
        async with restored.running() as client:
            for start in starts:
                try:
                    if start.id is not None:
                        await client.call("GetWfRun", wf_run_id(start.id), WfRun)
                except NotFound:
                    lost.append(start)
        shutil.rmtree(restored.directory / name)
        return lost

    async def _size(self, kind: str, mix: Sequence[int]) -> None:
        """Measures the figures of the manual's sizing table."""
        async with self._serving(mix) as (client, load):
            before, earlier = await self._usage_at_checkpoint(client), load.tasks
            after, tasks = await self._usage_at_checkpoint(client), load.tasks - earlier
            for name in before:
                per_task = (after[name] - before[name]) / tasks
                self.rows.append(Row(f"each of {tasks:,} {kind}s on one node: {name}", "{:,.2f}", [per_task]))
            self.rows.append(Row(f"private memory with {kind}s", MIB, [self.nodes.private_bytes() / 2**20]))

    async def _usage_at_checkpoint(self, client: Client) -> dict[str, float]:
        """Returns the first node's counters after its next checkpoint, because only those write the state."""
        name, limits, seen = self.nodes.names[0], self.nodes.limits, set[int]()
        while len(seen) < 2:
            await asyncio.sleep(POLL_S)
            status = {each.node: each for each in (await cluster_status(client)).reachable}[name]
            seen.add(status.checkpoints)
        written = psutil.Process(self.nodes.pid(name)).io_counters().write_bytes
        operations = {} if limits is None else limits.operations(name)
        return {"kB of state": status.growth.occupied_bytes / 1000, "kB written": written / 1000, **operations}
