"""Measures single workflow features, such as child threads or retries.

A case is repeated in sequential rounds on an otherwise idle cluster. A round lasts from the call that starts it until
its last task is reported.
"""

import asyncio
import itertools
import secrets
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message
from rich.progress import Progress

from konik.api.pb.enums_pb2 import TaskStatus, VariableType
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventDefRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import ExternalEventDefId, UserTaskRunId, WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.bench.cluster import Cluster
from konik.bench.load import TASK, Background, RawClient, define, run_request, success
from konik.bench.report import Report, percentiles_ms
from konik.bench.workers import Protocol, reporting_worker
from konik.sdk.builder import ThreadBuilder, WfRunVariable, Workflow

EVENT: Final = "bench-event"
FORM: Final = "bench-approval"

Call = tuple[str, Message]
"""The name of a method, and its request."""

WARM_UP_ROUNDS = 1


class Name(StrEnum):
    """The names of the cases on the command line."""

    THREADS = "threads"
    APPROVAL = "approval"
    EVENT = "event"
    LOOP = "loop"
    RETRIES = "retries"


@dataclass(frozen=True)
class Case:
    """One round of a case."""

    workflow: PutWfSpecRequest
    attempts: int
    """The number of task attempts in the round. The round ends when all are reported."""
    runs: int = 1
    """How many WfRuns are started at once."""
    definitions: tuple[Call, ...] = ()
    """The calls that register the workflow's definitions."""
    release: Callable[[str], Call] | None = None
    """For runs that wait first: returns the call that resumes the runs with this key. Timing starts with that call."""
    failures: int = 0
    """How often each task fails before it succeeds."""


def run_id(key: str, number: int) -> str:
    """The id of a WfRun in the round with this key."""
    return f"{key}-{number}"


def _compiled(name: Name, thread: Callable[[ThreadBuilder, WfRunVariable], object]) -> PutWfSpecRequest:
    return Workflow(f"bench-{name}", lambda wf: thread(wf, wf.declare_str("key").required())).compile()


def _threads(children: int) -> Case:
    """Concurrent child threads with one task each, and one more task when all have finished."""

    def thread(wf: ThreadBuilder, key: WfRunVariable) -> None:
        numbers = wf.declare_json_arr("numbers", list(range(children)))
        wf.wait_for_threads(wf.spawn_thread_for_each(numbers, lambda child: child.execute(TASK, 0), "child"))
        wf.execute(TASK, 0)

    return Case(_compiled(Name.THREADS, thread), attempts=children + 1)


def _approval() -> Case:
    """A user task is completed, and the task after it starts."""
    workflow = _compiled(Name.APPROVAL, lambda wf, key: wf.execute(TASK, 0))
    nodes = workflow.thread_specs[workflow.entrypoint_thread_name].nodes
    (entrypoint,) = (node for node in nodes.values() if node.HasField("entrypoint"))
    form = nodes["approval"]
    form.user_task.user_task_def_name = FORM
    form.user_task.user_id.literal_value.str = "approver"
    form.outgoing_edges.extend(entrypoint.outgoing_edges)
    entrypoint.outgoing_edges[0].sink_node_name = "approval"
    definition = PutUserTaskDefRequest(name=FORM)
    definition.fields.add(name="approved", type=VariableType.BOOL, required=True)

    def approve(key: str) -> Call:
        id = UserTaskRunId(wf_run_id=WfRunId(id=run_id(key, 0)), user_task_guid="0-1")
        results = {"approved": VariableValue(bool=True)}
        return "CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=id, results=results)

    return Case(workflow, attempts=1, definitions=(("PutUserTaskDef", definition),), release=approve)


def _event(waiting: int) -> Case:
    """One correlated event for many WfRuns that wait for its key. Each then runs a task."""

    def thread(wf: ThreadBuilder, key: WfRunVariable) -> None:
        wf.wait_for_event(EVENT, correlation_id=key)
        wf.execute(TASK, 0)

    definition = PutExternalEventDefRequest(name=EVENT, correlated_event_config=CorrelatedEventConfig())

    def put(key: str) -> Call:
        event = ExternalEventDefId(name=EVENT)
        return "PutCorrelatedEvent", PutCorrelatedEventRequest(key=key, external_event_def_id=event)

    definitions = (("PutExternalEventDef", definition),)
    return Case(_compiled(Name.EVENT, thread), waiting, runs=waiting, definitions=definitions, release=put)


def _loop(steps: int) -> Case:
    """A loop that runs one task `steps` times."""

    def thread(wf: ThreadBuilder, key: WfRunVariable) -> None:
        number = wf.declare_int("number", 0)
        wf.do_while(number.is_less_than(steps), lambda body: number.assign(body.execute(TASK, number)))

    return Case(_compiled(Name.LOOP, thread), attempts=steps)


def _retries(tasks: int, failures: int) -> Case:
    """Many tasks at once that fail and are retried until they succeed."""
    workflow = _compiled(Name.RETRIES, lambda wf, key: wf.execute(TASK, 0, retries=failures))
    return Case(workflow, attempts=tasks * (failures + 1), runs=tasks, failures=failures)


CASES: Final[Mapping[Name, Case]] = frozendict(
    {
        Name.THREADS: _threads(64),
        Name.APPROVAL: _approval(),
        Name.EVENT: _event(1_000),
        Name.LOOP: _loop(1_000),
        Name.RETRIES: _retries(100, failures=9),
    }
)


@dataclass(frozen=True)
class Settings:
    """`rounds` are measured; the worker asks each node for `polls` tasks at once."""

    case: Name
    protocol: Protocol
    rounds: int
    polls: int = 128


class Load:
    """Runs the rounds one after the other, and records their durations."""

    def __init__(self, case: Case, wire: RawClient, hosts: list[str]) -> None:
        self._case = case
        self._wire = wire
        self._hosts = itertools.cycle(hosts)
        self._left = 0
        self._over = asyncio.Event()
        self.taken_s: list[float] = []

    async def round(self, key: str) -> None:
        """Runs one round, and waits until its last report is stored."""
        self._left = self._case.attempts
        self._over.clear()
        started = time.monotonic()
        await asyncio.gather(*(self._start(key, number) for number in range(self._case.runs)))
        if self._case.release is not None:
            method, request = self._case.release(key)
            started = time.monotonic()
            await self._wire.call(next(self._hosts), method, request.SerializeToString())
        await self._over.wait()
        self.taken_s.append(time.monotonic() - started)

    async def _start(self, key: str, number: int) -> None:
        request = run_request(self._case.workflow.name, run_id(key, number), key)
        await self._wire.call(next(self._hosts), "RunWf", request)

    def do(self, task: ScheduledTask, _: str) -> ReportTaskRun:
        """Executes a task, or fails it if the case says so. The report must be sent at once."""
        return outcome(self._case, task)

    def stored(self, _: ReportTaskRun) -> None:
        """Records that the cluster has stored a report."""
        self._left -= 1
        if self._left == 0:
            self._over.set()


def outcome(case: Case, task: ScheduledTask) -> ReportTaskRun:
    """The report for an attempt: a success, or a failure if the case says that it fails."""
    report = success(task, task.variables[0].value.int + 1)
    if task.attempt_number < case.failures:
        report.status = TaskStatus.TASK_FAILED
        report.ClearField("output")
    return report


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises the error of a failed command."""
    case = CASES[settings.case]
    await define(cluster.client)
    for method, definition in case.definitions:
        await cluster.client.call(method, definition, Empty)
    await cluster.client.put_wf_spec(case.workflow)
    wire, background = RawClient(), Background()
    load = Load(case, wire, [member.address for member in (await cluster.status()).members])
    async with reporting_worker(
        cluster.client, settings.protocol, wire, background, load.do, load.stored, settings.polls
    ):
        bar = progress.add_task(settings.case, total=settings.rounds, now="")
        prefix = secrets.token_hex(4)
        for number in range(WARM_UP_ROUNDS + settings.rounds):
            if number == WARM_UP_ROUNDS:
                load.taken_s.clear()
                before = await cluster.figures()
            await background.until(load.round(f"{prefix}-{number}"))
            progress.update(bar, completed=number - WARM_UP_ROUNDS + 1)
        return Report(
            f"case {settings.case}",
            vars(settings) | {"runs": case.runs, "attempts": case.attempts},
            round_ms=percentiles_ms(load.taken_s),
            tasks_per_s=case.attempts * settings.rounds / sum(load.taken_s),
            acknowledged=case.attempts * settings.rounds,
            **await cluster.report_fields(before),
        )
