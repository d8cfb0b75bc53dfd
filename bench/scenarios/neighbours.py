"""Measures a tenant's latency while another tenant floods the cluster.

The measured tenant calls at a fixed rate (an open loop): first alone, then during each kind of flood. This repeats for
several rounds, so that a brief slowdown of the machine does not move the medians. The onset of a flood, when thousands
of callers connect and call at once, is reported separately.
"""

import asyncio
import sys
from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from statistics import median

from rich.progress import Progress

from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.ids_pb2 import TenantId
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.security_pb2 import PutQuotaRequest, PutTenantRequest, Quota, Tenant
from konik.bench.cluster import Cluster, child_process
from konik.bench.flood import Kind
from konik.bench.load import RawClient, define, identity
from konik.bench.programs import burn
from konik.bench.report import Report
from konik.bench.scenarios.departure import WORKFLOW, Callers, ends_at_once
from konik.sdk.builder import Workflow
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

TENANT = "bench-flood"
ALONE = "alone"
CALLED_MAX_S = 60.0
"""How long it may take until every caller of a flood has had an answer."""
POLL_INTERVAL_S = 0.2
SETTLE_S = 5.0
"""How long the onset lasts after that.

In this time the workers that were admitted at first reconnect and are refused.
"""


@dataclass(frozen=True)
class Settings:
    """`callers` of one tenant flood the cluster, while another tenant makes `rate` calls per second.

    Each phase lasts `seconds`, and all phases run `rounds` times. `quota` is the flooding tenant's limit of write
    requests per second, or None for no limit.
    """

    callers: int
    quota: int | None
    rate: float
    seconds: float
    rounds: int


@asynccontextmanager
async def flooded(kind: Kind, callers: int, nodes: list[str]) -> AsyncIterator[asyncio.Task[None]]:
    """Floods these nodes for the duration of the block. Yields a task that finishes when the onset is over."""
    command = sys.executable, "-m", "konik.bench.flood", kind, str(callers), TENANT, WORKFLOW, *nodes
    async with child_process(*command, stdout=asyncio.subprocess.PIPE) as process:
        assert process.stdout is not None
        onset = asyncio.create_task(_onset(process.stdout))
        try:
            yield onset
            await onset
            if process.returncode is not None:
                raise KonikError(f"the flood of {kind} has ended too soon, with exit code {process.returncode}")
        finally:
            onset.cancel()


async def _onset(output: asyncio.StreamReader) -> None:
    """Waits until every caller has had an answer, and the flood has reached a steady rate."""
    async with asyncio.timeout(CALLED_MAX_S):
        await output.readline()
    await asyncio.sleep(SETTLE_S)


async def _programs_finished(nodes: list[str]) -> None:
    """Waits until the flood's runs have left the backlog, so that they do not slow down the next measurement."""
    running = SearchWfRunRequest(wf_spec_name=burn.name, status=LHStatus.RUNNING, limit=1)
    async with Client(nodes, tenant=TENANT, **identity()) as client, asyncio.timeout(CALLED_MAX_S):
        while (await client.call("SearchWfRun", running, WfRunIdList)).results:
            await asyncio.sleep(POLL_INTERVAL_S)


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark."""
    nodes = [member.address for member in (await cluster.status()).members]
    workflow = Workflow(WORKFLOW, ends_at_once)
    await define(cluster.client, workflow)
    await cluster.client.call("PutTenant", PutTenantRequest(id=TENANT), Tenant)
    if settings.quota is not None:
        quota = PutQuotaRequest(tenant=TenantId(id=TENANT), write_requests_per_second=settings.quota)
        await cluster.client.call("PutQuota", quota, Quota)
    async with Client(nodes, tenant=TENANT, **identity()) as client:
        await define(client, workflow)
        await burn.register(client)
    wire = RawClient()
    callers = Callers(wire, nodes, settings.rate)
    bar = progress.add_task("neighbours", total=settings.rounds * (1 + len(Kind)), now="")
    before = await cluster.figures()
    found = defaultdict[str, list[dict[str, float]]](list)
    try:
        for _ in range(settings.rounds):
            found[ALONE].append(await callers.watch(settings.seconds))
            progress.advance(bar)
            for kind in Kind:
                progress.update(bar, now=kind)
                async with flooded(kind, settings.callers, nodes) as onset:
                    found[f"onset of {kind}"].append(await callers.watch_until(onset))
                    found[f"beside {kind}"].append(await callers.watch(settings.seconds))
                await _programs_finished(nodes)
                await cluster.whole()
                progress.advance(bar)
        return Report(
            "neighbours",
            vars(settings),
            answers_ms={name: _medians(rounds) for name, rounds in found.items()},
            refused_commands=callers.refused,
            **await cluster.report_fields(before),
        )
    finally:
        await wire.close()


def _medians(rounds: Sequence[dict[str, float]]) -> dict[str, float]:
    """Returns the median of each percentile over the rounds."""
    return {name: median(each[name] for each in rounds) for name in rounds[0]}
