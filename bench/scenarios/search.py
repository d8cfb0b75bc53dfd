"""Measures searches among many WfRuns with searchable variables, while other callers start more.

One caller requests pages from random positions, from each node in turn. Each page has two times: the time at the node,
which includes the leader's read index, and the caller's latency. The report also has the cost of a WfRun with and
without searchable variables, the nodes' memory, and the restart time of a node.

A running cluster keeps its WfRuns, and the next benchmark starts only those that are missing.
"""

import asyncio
import itertools
import os
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from random import Random
from typing import Any

import psutil
from google.protobuf.timestamp_pb2 import Timestamp
from rich.progress import Progress

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.queries_pb2 import (
    Count,
    CountNodeRunRequest,
    SearchVariableRequest,
    SearchWfRunRequest,
    VariableIdList,
    VariableMatch,
    WfRunIdList,
)
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.bench.cluster import Cluster
from konik.bench.load import RawClient, define
from konik.bench.machine import MemorySamples, memory_bytes
from konik.bench.report import Report, percentiles_ms
from konik.bench.scenarios import departure
from konik.bench.scenarios.throughput import moment
from konik.sdk.builder import ThreadBuilder, Workflow
from konik.sdk.client.async_client import Client

WORKFLOW, UNSEARCHABLE = "bench-search", "bench-search-none"
VARIABLES = 10
CARDINALITIES = (10, 100, 1_000, 10_000, 100_000)
"""The number of distinct values of each variable. The sequence repeats for further variables."""
UNSEARCHABLE_MAX = 50_000
"""The most WfRuns without searchable variables. They start first, half as many as the others, to compare the cost."""
NODES = 2
"""The NodeRuns of each WfRun: the entrypoint and the exit."""
IN_FLIGHT = 128
PAGES_MAX = 3
"""The most consecutive pages of one search."""
SAMPLE_INTERVAL_S = 1.0
RESTART_MAX_S = 120.0


@dataclass(frozen=True)
class Settings:
    """Searches among `wf_runs` for `seconds`, while `rate` more start per second. `restart` then kills the leader."""

    wf_runs: int
    rate: float
    seconds: float
    restart: bool
    limit: int = 100
    """The requested number of results per page."""


def with_variables(wf: ThreadBuilder) -> None:
    """A workflow without steps, with searchable variables."""
    for position in range(VARIABLES):
        wf.declare_str(f"v{position}").searchable()


def with_unsearchable_variables(wf: ThreadBuilder) -> None:
    """The same workflow without indexes."""
    for position in range(VARIABLES):
        wf.declare_str(f"v{position}")


def value_of(position: int, number: int) -> VariableValue:
    """Returns the value of variable `position` in the WfRun with that number."""
    return VariableValue(str=f"value {number % CARDINALITIES[position % len(CARDINALITIES)]:05d}")


def start(number: int, workflow: str = WORKFLOW) -> RunWfRequest:
    return RunWfRequest(
        wf_spec_name=workflow, variables={f"v{position}": value_of(position, number) for position in range(VARIABLES)}
    )


class Searches:
    """Generates the searches, by their names in the report. They are random, with a fixed seed."""

    def __init__(self, wf_runs: int, began_s: float, ended_s: float) -> None:
        """The WfRuns were started between these two times."""
        self._random = Random(1)
        self._wf_runs, self._began_s, self._ended_s = wf_runs, began_s, ended_s
        self.kinds: dict[str, Callable[[], SearchWfRunRequest | SearchVariableRequest]] = {
            "WfRuns of a workflow": lambda: SearchWfRunRequest(
                wf_spec_name=WORKFLOW, earliest_start=self._random_time()
            ),
            "WfRuns of a status": lambda: SearchWfRunRequest(status=COMPLETED, earliest_start=self._random_time()),
            "WfRuns by a variable": lambda: SearchWfRunRequest(
                wf_spec_name=WORKFLOW, variable_filters=self._matches(1)
            ),
            "WfRuns by two variables": lambda: SearchWfRunRequest(
                wf_spec_name=WORKFLOW, variable_filters=self._matches(2)
            ),
            "WfRuns by a variable, a status and a time": lambda: SearchWfRunRequest(
                wf_spec_name=WORKFLOW,
                variable_filters=self._matches(1),
                status=COMPLETED,
                earliest_start=self._random_time(),
            ),
            "variables by value": self._variable,
        }

    def _random_time(self) -> Timestamp:
        moment = Timestamp()
        moment.FromMilliseconds(int(self._random.uniform(self._began_s, self._ended_s) * 1000))
        return moment

    def _matches(self, count: int) -> list[VariableMatch]:
        """Returns filters that match `count` variables of a random WfRun."""
        number, positions = self._random.randrange(self._wf_runs), self._random.sample(range(VARIABLES), count)
        return [VariableMatch(var_name=f"v{position}", value=value_of(position, number)) for position in positions]

    def _variable(self) -> SearchVariableRequest:
        (match,) = self._matches(1)
        return SearchVariableRequest(wf_spec_name=WORKFLOW, var_name=match.var_name, value=match.value)


@dataclass
class Pages:
    """How long the pages of one kind of search took: at the node, and for the caller."""

    at_node: list[float] = field(default_factory=list)
    waited: list[float] = field(default_factory=list)
    short: int = 0
    """How many pages the node ended early, with a bookmark."""


async def _present(client: Client, workflow: str) -> int:
    """Returns how many WfRuns of the workflow exist, for example from an earlier benchmark."""
    node_runs = CountNodeRunRequest(wf_spec_filter=CountNodeRunRequest.WfSpecFilter(wf_spec_name=workflow))
    return (await client.call("CountNodeRun", node_runs, Count)).value // NODES


async def _first_start(client: Client) -> float:
    """When the oldest WfRun was started, in seconds."""
    (id,) = (await client.call("SearchWfRun", SearchWfRunRequest(wf_spec_name=WORKFLOW, limit=1), WfRunIdList)).results
    return (await client.call("GetWfRun", id, WfRun)).start_time.ToMicroseconds() / 1e6


@dataclass(frozen=True)
class Filling:
    """`started` WfRuns were started within `seconds`, and cost all nodes together `cpu_ms`."""

    started: int
    seconds: float
    cpu_ms: float


async def _fill(cluster: Cluster, wire: RawClient, workflow: str, wf_runs: int, started: Callable[[], None]) -> Filling:
    """Starts WfRuns until `wf_runs` exist."""
    present = await _present(cluster.client, workflow)
    numbers: Iterator[int] = iter(range(present, wf_runs))
    before = await moment(cluster)

    async def some(node: str) -> None:
        for number in numbers:
            await wire.call(node, "RunWf", start(number, workflow).SerializeToString())
            started()

    nodes = [member.address for member in (await cluster.status()).members]
    await asyncio.gather(*(some(node) for node, _ in zip(itertools.cycle(nodes), range(IN_FLIGHT), strict=False)))
    after = await moment(cluster)
    cpu_s = sum(after.cpu_s[node] - before.cpu_s[node] for node in after.cpu_s)
    return Filling(max(0, wf_runs - present), after.at - before.at, cpu_s * 1000)


async def _search(wire: RawClient, nodes: list[str], searches: Searches, settings: Settings) -> dict[str, Pages]:
    """Searches for the configured time, and until each kind of search has run. Returns the pages by kind."""
    pages = {kind: Pages() for kind in searches.kinds}
    until = time.monotonic() + settings.seconds
    for node, (kind, make) in itertools.cycle(itertools.product(nodes, searches.kinds.items())):
        request: Any = make()
        request.limit = settings.limit
        rpc, answer = (
            ("SearchWfRun", WfRunIdList)
            if isinstance(request, SearchWfRunRequest)
            else ("SearchVariable", VariableIdList)
        )
        for _ in range(PAGES_MAX):
            began = time.monotonic()
            raw, at_node = await wire.timed(node, rpc, request.SerializeToString())
            pages[kind].waited.append(time.monotonic() - began)
            pages[kind].at_node.append(at_node)
            page: Any = answer.FromString(raw)
            if not page.HasField("bookmark"):
                break
            pages[kind].short += len(page.results) < request.limit
            request.bookmark = page.bookmark
        if time.monotonic() > until and all(taken.waited for taken in pages.values()):
            return pages
    raise AssertionError("unreachable: the searches cycle forever")


async def _sample_memory(cluster: Cluster, samples: MemorySamples) -> None:
    """Periodically samples each node's memory and the number of WfRuns."""
    nodes = await cluster.figures()
    while True:
        started = await _present(cluster.client, WORKFLOW)
        samples.add(started, {node: memory_bytes(answer.pid) for node, answer in nodes.items()})
        await asyncio.sleep(SAMPLE_INTERVAL_S)


async def _restart(cluster: Cluster) -> float:
    """Kills the leader. Returns the seconds from the start of its next process until that has caught up."""
    victim = (await cluster.status()).leader
    os.kill((await cluster.figures())[victim].pid, signal.SIGKILL)
    await cluster.whole(RESTART_MAX_S)
    return time.time() - psutil.Process((await cluster.figures())[victim].pid).create_time()


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises ClusterNotWhole if a killed node does not come back."""
    await define(
        cluster.client,
        Workflow(WORKFLOW, with_variables),
        Workflow(UNSEARCHABLE, with_unsearchable_variables),
        Workflow(departure.WORKFLOW, departure.ends_at_once),
    )
    nodes = [member.address for member in (await cluster.status()).members]
    wire, memory = RawClient(), MemorySamples(settings.wf_runs)
    sampling = asyncio.create_task(_sample_memory(cluster, memory))
    unsearchable = min(settings.wf_runs // 2 + 1, UNSEARCHABLE_MAX)
    bar = progress.add_task("search", total=unsearchable + settings.wf_runs, now="WfRuns start")
    try:
        plain = await _fill(cluster, wire, UNSEARCHABLE, unsearchable, lambda: progress.advance(bar))
        filled = await _fill(cluster, wire, WORKFLOW, settings.wf_runs, lambda: progress.advance(bar))
        callers = departure.Callers(wire, nodes, settings.rate)
        before = await cluster.figures()
        answers = {"RunWf alone": await callers.watch(settings.seconds)}
        progress.update(bar, now="searches")
        searches = Searches(settings.wf_runs, await _first_start(cluster.client), time.time())
        answers["RunWf beside searches"], pages = await asyncio.gather(
            callers.watch(settings.seconds), _search(wire, nodes, searches, settings)
        )
        figures = await cluster.report_fields(before)
        if not sampling.cancel():  # Stop sampling before a node is killed.
            sampling.result()  # Sampling failed, so the samples are incomplete.
        return Report(
            "search",
            vars(settings) | {"variables": VARIABLES},
            workflows_per_s=filled.started / filled.seconds,
            server_cpu_ms_per_workflow={
                kind: each.cpu_ms / each.started
                for kind, each in {"not searchable": plain, "searchable": filled}.items()
                if each.started
            },
            pages_at_node_ms={kind: percentiles_ms(taken.at_node) for kind, taken in pages.items()},
            short_pages_percent={kind: 100 * taken.short / len(taken.waited) for kind, taken in pages.items()},
            answers_ms=answers | {kind: percentiles_ms(taken.waited) for kind, taken in pages.items()},
            memory_max_mib={node: held / 2**20 for node, held in memory.most().items()},
            memory_growth_percent={node: 100 * share for node, share in memory.growth().items()},
            restart_s=await _restart(cluster) if settings.restart else None,
            refused_commands=callers.refused,
            **figures,
        )
    finally:
        sampling.cancel()
        await wire.close()
