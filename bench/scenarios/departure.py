"""Measures the latency of other callers when many workers connect and disconnect at once, as in a redeployment.

The workers are idle: each has one stream with one waiting poll. The callers send at a fixed rate (an open loop), and
start workflows that complete immediately.
"""

import asyncio
import itertools
import secrets
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import grpc.aio
from rich.progress import Progress

from konik.bench.cluster import Cluster, child_process
from konik.bench.load import Background, RawClient, define, run_request
from konik.bench.report import Report, percentiles_ms
from konik.sdk.builder import ThreadBuilder, Workflow
from konik.sdk.errors import KonikError

WORKFLOW = "bench-at-once"

OPEN_MAX_S = 60.0


@dataclass(frozen=True)
class Settings:
    """`workers` connect and disconnect. Callers make `rate` calls per second, and each phase lasts `seconds`."""

    workers: int
    rate: float
    seconds: float


class WorkersExited(KonikError):
    """The process that holds the workers' streams exited early."""


def ends_at_once(wf: ThreadBuilder) -> None:
    """A workflow without steps, whose runs can be found by their key."""
    wf.declare_str("key").searchable().required()


class Callers:
    """Open-loop callers that record the latency of each call."""

    def __init__(self, wire: RawClient, nodes: list[str], rate: float) -> None:
        self._wire, self._nodes, self._interval = wire, nodes, 1 / rate
        self._calls = Background()
        self._answered = list[float]()
        self.refused: list[str] = []

    async def watch(self, seconds: float) -> dict[str, float]:
        """Calls for `seconds`. Returns the latency percentiles of those calls in milliseconds."""
        until = time.monotonic() + seconds
        return await self._watch(lambda due: due >= until)

    async def watch_until(self, over: asyncio.Future[Any]) -> dict[str, float]:
        """Like `watch`, but calls until `over` is done."""
        return await self._watch(lambda _: over.done())

    async def _watch(self, is_over: Callable[[float], bool]) -> dict[str, float]:
        self._answered = answered = list[float]()
        prefix, due = secrets.token_hex(4), time.monotonic()
        for number, node in enumerate(itertools.cycle(self._nodes)):
            await asyncio.sleep(due - time.monotonic())
            self._calls.spawn(self._call(node, f"{prefix}-{number}"))
            due += self._interval
            if is_over(due):
                break
        await self._calls.settle()
        return percentiles_ms(answered)

    async def _call(self, node: str, run: str) -> None:
        started = time.monotonic()
        try:
            await self._wire.call(node, "RunWf", run_request(WORKFLOW, run, run))
        except grpc.aio.AioRpcError as error:
            self.refused.append(f"RunWf {run}: {error.code().name}: {error.details()}")
        self._answered.append(time.monotonic() - started)


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises WorkersExited."""
    await define(cluster.client, Workflow(WORKFLOW, ends_at_once))
    nodes = [member.address for member in (await cluster.status()).members]
    wire = RawClient()
    callers = Callers(wire, nodes, settings.rate)
    bar = progress.add_task("departure", total=4, now="")
    before = await cluster.figures()
    answers = {}
    try:
        answers["alone"] = await callers.watch(settings.seconds)
        progress.update(bar, completed=1, now="workers connect")
        command = sys.executable, "-m", "konik.bench.flood", "idle", str(settings.workers), *nodes
        async with child_process(*command, stdout=asyncio.subprocess.PIPE) as workers:
            assert workers.stdout is not None
            ready = asyncio.create_task(workers.stdout.readline())
            answers["while workers come"] = await callers.watch(settings.seconds)
            progress.update(bar, completed=2, now="workers wait")
            if await asyncio.wait_for(ready, OPEN_MAX_S) == b"":
                raise WorkersExited(
                    f"the process of {settings.workers} workers has exited; check the limit of open files (ulimit -n)"
                )
            answers["while they wait"] = await callers.watch(settings.seconds)
            progress.update(bar, completed=3, now="workers leave")
            workers.kill()
            answers["after they left"] = await callers.watch(settings.seconds)
        progress.update(bar, completed=4)
        return Report(
            "departure",
            vars(settings),
            answers_ms=answers,
            refused_commands=callers.refused,
            **await cluster.report_fields(before),
        )
    finally:
        await wire.close()
