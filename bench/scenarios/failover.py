"""Measures the effect of killing the leader: the gap without answers, and any lost or duplicated commands.

Callers send at a fixed rate (an open loop), and only to nodes that survive the round. They never retry a command: one
without a reply counts as unknown. The worker retries its reports, as LittleHorse's workers do. At the end every run is
read back and audited.
"""

import asyncio
import contextlib
import itertools
import os
import secrets
import signal
import time
from collections import deque
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass

import grpc
import grpc.aio
from rich.progress import Progress

from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutExternalEventRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.queries_pb2 import (
    ExternalEventList,
    ListExternalEventsRequest,
    ListNodeRunsRequest,
    ListTaskRunsRequest,
    NodeRunList,
    TaskRunList,
)
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.values_pb2 import VariableValue
from konik.bench.audit import Attempt, Held, Observations, audit, gap
from konik.bench.cluster import Cluster
from konik.bench.load import TASK, Background, RawClient, define, run_of, run_request, success
from konik.bench.report import Report
from konik.bench.workers import PollingWorker
from konik.sdk.builder import ThreadBuilder, Workflow
from konik.sdk.client.async_client import Client
from konik.sdk.errors import AlreadyExists, NotFound

WORKFLOW = "bench-fail-over"
EVENT = "bench-event"

TASK_TIMEOUT_S = 10
TASK_RETRIES = 5

# Servers hold a call for up to 15 s while they have no leader. A caller must wait longer than that.
CALL_MAX_S = 20.0
REPORT_AGAIN_S = 0.1
POLL_INTERVAL_S = 0.1

# The pause after moving the callers off the leader, so that none of their calls is on it when it dies.
MOVE_S = 1.0
# How long to look for a gap after a kill.
WATCH_S = 5.0
# How long runs may take to complete after the last command or report. A lost task must time out first.
COMPLETE_MAX_S = 3 * TASK_TIMEOUT_S + 15.0
READERS = 16

# The statuses that a dying node explains. Any other one is reported as a refused command.
OUTCOME_UNKNOWN = frozenset(
    {
        grpc.StatusCode.UNAVAILABLE,
        grpc.StatusCode.CANCELLED,
        grpc.StatusCode.DEADLINE_EXCEEDED,
        grpc.StatusCode.ABORTED,
        grpc.StatusCode.RESOURCE_EXHAUSTED,
    }
)


@dataclass(frozen=True)
class Settings:
    """`kills` leaders are killed under `rate` commands per second from `callers`. With `graceful` they get SIGTERM."""

    kills: int
    rate: float
    callers: int
    graceful: bool
    streams: int = 8


def step_event_step(wf: ThreadBuilder) -> None:
    """A task, an event, and another task: each kind of command has an effect that can be read back."""
    wf.declare_str("key").searchable().required()
    number = wf.declare_int("number", 0)
    number.assign(wf.execute(TASK, number, timeout_seconds=TASK_TIMEOUT_S, retries=TASK_RETRIES))
    wf.wait_for_event(EVENT)
    number.assign(wf.execute(TASK, number, timeout_seconds=TASK_TIMEOUT_S, retries=TASK_RETRIES))


def guid_of(run: str) -> str:
    """The guid of the one event that a run gets."""
    return f"{run}-event"


class Load:
    """The callers and the worker, and the journal of their replies."""

    def __init__(self, wire: RawClient, settings: Settings, nodes: Sequence[str]) -> None:
        self.journal = Observations()
        self.calls: list[tuple[float, float]] = []
        """For each of the callers' commands, when it was sent and when it ended."""
        self._wire = wire
        self._commands = Background()
        self._reports = Background()
        self._settings = settings
        self._nodes: list[str] = list(nodes)
        self._all = itertools.cycle(nodes)
        self._prefix = secrets.token_hex(4)
        self._numbers = itertools.count()
        self._outputs = itertools.count(1)
        self._without_event: deque[str] = deque()
        self._sending = True

    async def watch(self, seconds: float) -> None:
        """Waits for `seconds`. Raises the exception of a caller or worker that has failed."""
        await self._commands.until(self._reports.until(asyncio.sleep(seconds)))

    async def cancel(self) -> None:
        await self._commands.cancel()
        await self._reports.cancel()

    def use(self, nodes: Sequence[str]) -> None:
        """Directs the callers to these nodes."""
        self._nodes = list(nodes)

    async def connect(self, node: str) -> None:
        """Waits until the callers reach a node that has restarted."""
        await self._wire.connect(node)

    def start(self) -> None:
        """Starts the callers, or starts them again after `stop`."""
        self._sending = True
        for number in range(self._settings.callers):
            self._commands.spawn(self._caller(number))

    def start_runs(self, runs: int) -> None:
        """Starts that many runs at once, in addition to those of the callers."""
        for node in itertools.islice(itertools.cycle(self._nodes), runs):
            self._commands.spawn(self._run(node))

    async def stop(self) -> None:
        """Stops the callers, and waits for all outstanding answers."""
        self._sending = False
        await self._commands.settle()

    async def complete(self, client: Client) -> None:
        """Sends the event to every run whose event was not acknowledged, because the run would wait forever.

        The guid is the same as before, so that the event cannot take effect twice.
        """
        for run in self.journal.runs - self.journal.events.keys():
            with contextlib.suppress(AlreadyExists):
                await client.put_external_event(run, EVENT, run, guid=guid_of(run))
            self.journal.events[run] = guid_of(run)

    async def _caller(self, number: int) -> None:
        """Sends commands at a fixed rate, without waiting for answers."""
        interval = self._settings.callers / self._settings.rate
        due = time.monotonic() + interval * number / self._settings.callers
        for turn in itertools.count(number):
            await asyncio.sleep(due - time.monotonic())
            due += interval
            if not self._sending:
                return
            node = self._nodes[turn % len(self._nodes)]
            if turn % 2 and self._without_event:
                self._commands.spawn(self._put_event(node, self._without_event.popleft()))
            else:
                self._commands.spawn(self._run(node))

    async def _run(self, node: str) -> None:
        run = f"{self._prefix}-{next(self._numbers)}"
        self.journal.asked.add(run)
        if await self._send(node, "RunWf", run_request(WORKFLOW, run, run), run):
            self.journal.runs.add(run)
            self._without_event.append(run)

    async def _put_event(self, node: str, run: str) -> None:
        request = PutExternalEventRequest(
            wf_run_id=WfRunId(id=run),
            external_event_def_id=ExternalEventDefId(name=EVENT),
            guid=guid_of(run),
            content=VariableValue(str=run),
        )
        if await self._send(node, "PutExternalEvent", request.SerializeToString(), run):
            self.journal.events[run] = guid_of(run)

    async def _send(self, node: str, rpc: str, request: bytes, run: str) -> bool:
        """Sends a command once and records the outcome. Returns whether it was acknowledged."""
        sent = time.monotonic()
        try:
            await self._wire.call(node, rpc, request, CALL_MAX_S)
        except grpc.aio.AioRpcError as error:
            outcomes = self.journal.unknown if error.code() in OUTCOME_UNKNOWN else self.journal.refused
            outcomes.append(f"{rpc} {run}: {error.code().name}: {error.details()}")
            return False
        finally:
            self.calls.append((sent, time.monotonic()))
        self.journal.acknowledged_at.append(time.monotonic())
        return True

    def work(self, task: ScheduledTask, address: str) -> None:
        """Executes a task that the worker has received from the node at `address`."""
        attempt = Attempt(run_of(task), task.task_run_id.task_guid, task.attempt_number)
        self.journal.executions[attempt] += 1
        self._reports.spawn(self._report(task, attempt, address))

    async def _report(self, task: ScheduledTask, attempt: Attempt, address: str) -> None:
        """Reports to the node that delivered the task. If that fails, tries all nodes until one acknowledges."""
        output = next(self._outputs)
        request, node = success(task, output).SerializeToString(), address
        while True:
            try:
                await self._wire.call(node, "ReportTask", request, CALL_MAX_S)
            except grpc.aio.AioRpcError as error:
                if error.code() not in OUTCOME_UNKNOWN:
                    self.journal.refused.append(f"ReportTask {attempt}: {error.code().name}: {error.details()}")
                    return
                node = next(self._all)
                await asyncio.sleep(REPORT_AGAIN_S)
            else:
                break
        self.journal.acknowledged_at.append(time.monotonic())
        self.journal.reports[attempt] = output


@contextlib.asynccontextmanager
async def prepared(client: Client, settings: Settings, nodes: Sequence[str]) -> AsyncIterator[Load]:
    """Registers the workflow, and runs the worker during the block. The block must start the callers."""
    await client.put_external_event_def(PutExternalEventDefRequest(name=EVENT))
    await define(client, Workflow(WORKFLOW, step_event_step))
    wire = RawClient()
    load = Load(wire, settings, nodes)
    worker = PollingWorker(wire, load.work, settings.streams)
    try:
        await worker.start(client)
        yield load
    finally:
        await worker.stop()
        await load.cancel()
        await wire.close()


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises ClusterNotWhole if a killed node does not come back."""
    nodes = [member.address for member in (await cluster.whole()).members]
    async with prepared(cluster.client, settings, nodes) as load:
        before = await cluster.figures()
        load.start()
        bar = progress.add_task("fail-over", total=settings.kills, now="")
        gaps = []
        for number in range(settings.kills):
            gaps.append(await _round(cluster, settings, load))
            progress.update(bar, completed=number + 1, now=f"last gap {gaps[-1]:.3f} s")
        await cluster.whole()
        await load.stop()
        await load.complete(cluster.client)
        progress.update(bar, now="reading everything back")
        verdict = audit(load.journal, await read_back(cluster.client, load.journal))
        return Report(
            "failover",
            vars(settings) | {"task_timeout_s": TASK_TIMEOUT_S, "task_retries": TASK_RETRIES},
            gaps_s=gaps,
            lost=len(verdict.lost),
            duplicated=len(verdict.duplicated),
            unknown=len(load.journal.unknown),
            acknowledged=load.journal.acknowledged,
            lost_commands=verdict.lost,
            duplicates=verdict.duplicated,
            unknown_commands=load.journal.unknown,
            refused_commands=load.journal.refused,
            superseded=verdict.superseded,
            **await cluster.report_fields(before),
        )


async def _round(cluster: Cluster, settings: Settings, load: Load) -> float:
    """Kills the leader under load, and returns the gap."""
    found = await cluster.whole()
    leader = found.leader
    load.use([member.address for member in found.members if member.node != leader])
    await load.watch(MOVE_S)
    found = await cluster.whole()
    if found.leader != leader:
        return await _round(cluster, settings, load)
    victim = found.member(leader).answer
    assert victim is not None, "a whole cluster has answers of all members"
    killed_at = time.monotonic()
    os.kill(victim.pid, signal.SIGTERM if settings.graceful else signal.SIGKILL)
    await load.watch(WATCH_S)
    return gap(load.journal.acknowledged_at, killed_at, killed_at + WATCH_S)


async def read_back(client: Client, journal: Observations) -> dict[str, Held]:
    """Reads every run of the journal. Acknowledged runs get COMPLETE_MAX_S to complete first."""
    started = time.monotonic()
    waiting = deque(sorted(journal.asked))
    held: dict[str, Held] = {}

    async def reader() -> None:
        while waiting:
            run = waiting.popleft()
            status = await _status(client, run)
            deadline = max([started, *journal.acknowledged_at[-1:]]) + COMPLETE_MAX_S
            if status == LHStatus.RUNNING and run in journal.runs and time.monotonic() < deadline:
                waiting.append(run)
                await asyncio.sleep(POLL_INTERVAL_S)
            else:
                held[run] = await _held(client, run, status)

    await asyncio.gather(*(reader() for _ in range(READERS)))
    return held


async def _status(client: Client, run: str) -> LHStatus | None:
    try:
        return (await client.get_wf_run(run)).status
    except NotFound:
        return None


async def _held(client: Client, run: str, status: LHStatus | None) -> Held:
    id = WfRunId(id=run)
    tasks = await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=id), TaskRunList)
    events = await client.call("ListExternalEvents", ListExternalEventsRequest(wf_run_id=id), ExternalEventList)
    nodes = await client.call("ListNodeRuns", ListNodeRunsRequest(wf_run_id=id), NodeRunList)
    return Held(status, list(tasks.results), list(events.results), list(nodes.results))
