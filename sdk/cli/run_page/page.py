"""Reads everything that is shown about a run. An object that is deleted or may not be read is left out."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from google.protobuf.message import Message

from konik.api.pb.calls_pb2 import OpenCall, QueueSelection, QueueSummary
from konik.api.pb.enums_pb2 import RUNNING, TASK_SCHEDULED
from konik.api.pb.external_event_pb2 import ExternalEvent, ExternalEventDef
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest
from konik.api.pb.limits_pb2 import Claim, ClaimList, GetLimitKeyRequest, LimitKeyDetails, ListClaimsRequest
from konik.api.pb.node_run_pb2 import LogLine, NodeRun
from konik.api.pb.overview_pb2 import ListTaskQueuesRequest, TaskQueueList
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.queries_pb2 import (
    ExternalEventList,
    ListExternalEventsRequest,
    ListVariablesRequest,
    VariableList,
)
from konik.api.pb.repairs_pb2 import StepVariables
from konik.api.pb.run_actions_pb2 import RunActionList
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEvent
from konik.sdk.cli.run_page.history import (
    DEADLINE_REACHED,
    PAGE,
    History,
    Origin,
    find_origin,
    find_rescues,
    read_history,
    read_log,
    rescue_command,
)
from konik.sdk.cli.values import shortened
from konik.sdk.client import run_forms
from konik.sdk.client.async_client import Client
from konik.sdk.errors import FailedPrecondition, NotFound, PermissionDenied, Unimplemented
from konik.sdk.names import TASK_OPTIONS, step_label
from konik.sdk.resources import job_states, repairs, run_history
from konik.sdk.resources.failures import read_sealed_compensations
from konik.sdk.resources.searches import descendants, every_page

STEPS_MAX = 100
"""For a long run, only the latest steps are shown."""
WAITS_MAX = 10
SWITCHES_MAX = 10
CHILDREN_MAX = 100
"""The forms and answers of further child runs are not read."""
VARIABLES_MAX = 200
MASK = "*****"


@dataclass
class Step:
    """A NodeRun with the objects that explain it."""

    node_run: NodeRun
    node: Node
    """Empty if its version of the workflow cannot be read."""
    task: TaskRun | None = None
    form: UserTaskRun | None = None
    content: VariableValue | None = None
    """Of the event that it has received or published."""
    permit: Permit | None = None
    """The permit that it waits for."""
    limit: LimitKeyDetails | None = None
    """The key of that permit, unless it is masked."""
    queue: QueueSummary | None = None
    """The queue in which its call waits."""
    unserved: str = ""
    """Why no worker can serve calls of that queue, once that is an incident."""

    @property
    def label(self) -> str:
        return self.task.task_def_id.name if self.task is not None else step_label(self.node_run.node_name)

    @property
    def place(self) -> str:
        """Its source location, such as `orders.py:32`. Empty for a workflow that was made with the builder."""
        return self.node_run.switch.place or next(iter(self.node.places), "")

    @property
    def source(self) -> str:
        """Its place, followed by its Python statement."""
        return shortened(f"{self.place}  {self.node_run.switch.source or self.node.source}".strip())


@dataclass
class Page:
    """Everything that is shown about a run."""

    history: History
    steps_kept: int
    steps: list[Step]
    waits: list[Step]
    """The oldest steps that have not finished."""
    variables: list[Variable]
    events: list[ExternalEvent]
    """Those that no step has received: interrupts, and events that are still waiting."""
    log: list[tuple[NodeRun, LogLine]]
    origin: Origin | None
    origin_step: Step | None
    rescues: list[str]
    switches: list[tuple[NodeRun, StepVariables]]
    """The latest ones, each with the carried values if the cluster still has them."""
    actions: RunActionList
    """Also those on the forms of its children."""
    child_forms: list[UserTaskRun]
    """The open ones."""
    has_more_children: bool
    job_state: OpenCall.State = OpenCall.NONE
    """For a job whose status is RUNNING: the state of its call."""

    @property
    def run(self) -> WfRun:
        return self.history.run

    def is_caught(self, node_run: NodeRun) -> bool:
        """Whether the step has failed, and the workflow has dealt with that failure."""
        if not node_run.failures or (self.origin is not None and node_run in (self.origin.step, *self.origin.through)):
            return False
        failure, thread = node_run.failures[-1], node_run.id.thread_run_number
        if failure.was_properly_handled or failure.classes[:1] == [DEADLINE_REACHED]:
            return True
        groups = (
            each for each in self.history.node_runs if each.start_multiple_threads.group.deciding_thread == thread
        )
        return thread != 0 and any(map(self.is_caught, groups))


async def read_page(client: Client, run: WfRun) -> Page:
    await read_sealed_compensations(client, run)
    history = await read_history(client, run)
    reader = _Reader(client, run)
    await reader.read_events()
    origin = await find_origin(client, history)
    spec = await reader.get("GetWfSpec", run.wf_spec_id, WfSpec) or WfSpec()
    received = {each.external_event.external_event_id.SerializeToString() for each in history.node_runs}
    children, has_more_children = await _first_children(client, run)
    return Page(
        history,
        steps_kept=spec.retention_policy.steps_kept,
        steps=await reader.steps(history.steps[-STEPS_MAX:]),
        waits=await reader.waits([each for each in history.steps if each.status == RUNNING][:WAITS_MAX]),
        variables=await reader.variables(),
        events=[each for id, each in reader.events.items() if id not in received],
        log=await read_log(client, history),
        origin=origin,
        origin_step=None if origin is None else await reader.step(origin.step),
        rescues=[rescue_command(*each) for each in await find_rescues(client, history)],
        switches=[(each, await reader.carried(each)) for each in history.switches[-SWITCHES_MAX:]],
        actions=await _read_actions(client, run, children),
        child_forms=await _open_forms(client, children),
        has_more_children=has_more_children,
        job_state=await job_states.call_state(client, run),
    )


async def _first_children(client: Client, run: WfRun) -> tuple[list[WfRunId], bool]:
    """Also returns whether there are more."""
    children = list[WfRunId]()
    async for child in descendants(client, run.id):
        if len(children) == CHILDREN_MAX:
            return children, True
        children.append(child)
    return children, False


async def _open_forms(client: Client, runs: list[WfRunId]) -> list[UserTaskRun]:
    forms = list[UserTaskRun]()
    with suppress(PermissionDenied):
        for run in runs:
            forms += await run_forms.of_run(client, run)
    return run_forms.open_among(forms)


async def _read_actions(client: Client, run: WfRun, children: list[WfRunId]) -> RunActionList:
    try:
        found = await run_history.read(client, run.id)
        await run_history.add_children(client, found, children)
    except NotFound, Unimplemented:  # The run was deleted meanwhile, or the server is LittleHorse.
        return RunActionList()
    shown = [action for action in found.results if action.HasField("form") or action.wf_run_id not in children]
    return RunActionList(results=shown, has_hidden_forms=found.has_hidden_forms)


def _awaits_permit(step: Step) -> bool:
    if step.task is not None:
        return step.task.attempts[-1].awaits_permit or bool(step.task.attempts[-1].blocks.waiting)
    return step.node_run.HasField("acquire") or step.node_run.continuation.awaits_permits


def _awaited(step: Step, claims: list[Claim]) -> Permit | None:
    for permit in (each for claim in claims for each in claim.permits if each.id and not each.is_granted):
        if step.task is not None and permit.task.task_guid == step.task.id.task_guid:
            return permit
        if permit.HasField("thread") and permit.thread.thread_run_number == step.node_run.id.thread_run_number:
            return permit
    return None


class _Reader:
    """Reads each object once."""

    def __init__(self, client: Client, run: WfRun) -> None:
        self._client, self._run = client, run
        self._calls: dict[tuple[str, bytes], asyncio.Task[Any]] = {}
        self.events: dict[bytes, ExternalEvent] = {}
        """By their serialised ids, oldest first."""

    async def get[M: Message](self, method: str, request: Message, answer: type[M]) -> M | None:
        key = method, request.SerializeToString()
        if key not in self._calls:
            self._calls[key] = asyncio.create_task(self._client.call(method, request, answer))
        try:
            found: M = await self._calls[key]
        except NotFound, PermissionDenied:
            return None
        return found

    async def read_events(self) -> None:
        request = ListExternalEventsRequest(wf_run_id=self._run.id, limit=PAGE)
        try:
            events: list[ExternalEvent] = await every_page(
                self._client, "ListExternalEvents", request, ExternalEventList
            )
        except PermissionDenied:
            return
        for event in sorted(events, key=lambda each: each.created_at.ToNanoseconds()):
            if await self._is_masked(event.id.external_event_def_id):
                event.content.CopyFrom(VariableValue(str=MASK))
            self.events[event.id.SerializeToString()] = event

    async def _is_masked(self, id: ExternalEventDefId) -> bool:
        """The cluster returns the content of an external event as it was sent, so its definition decides."""
        definition = await self.get("GetExternalEventDef", id, ExternalEventDef)
        return self._run.masked or definition is None or definition.type_information.return_type.masked

    async def variables(self) -> list[Variable]:
        """The workflow's own variables that have a value. Those of branches follow them in the list."""
        request = ListVariablesRequest(wf_run_id=self._run.id, limit=VARIABLES_MAX)
        listed = list[Variable]()
        while (page := await self.get("ListVariables", request, VariableList)) is not None:
            listed += page.results
            if not page.HasField("bookmark") or len(listed) >= VARIABLES_MAX:  # A large value ends its page early.
                break
            request = ListVariablesRequest(wf_run_id=self._run.id, limit=VARIABLES_MAX - len(listed))
            request.bookmark = page.bookmark
        own = (each for each in listed if each.id.thread_run_number == 0 and each.value.ListFields())
        return [each for each in own if each.id.name != TASK_OPTIONS]

    async def _read_queue(self, step: Step, task: TaskRun) -> None:
        wanted = QueueSelection(task=task.task_def_id.name, queue=task.queue or "default")
        with suppress(Unimplemented):  # The server is LittleHorse.
            tasks = await self.get("ListTaskQueues", ListTaskQueuesRequest(task=wanted.task), TaskQueueList)
            queues = (queue for each in (tasks or TaskQueueList()).results for queue in each.queues)
            step.queue = next((each for each in queues if each.name == wanted.queue), None)
            request = ListIncidentsRequest(wf_spec_name=self._run.wf_spec_id.name)
            incidents = await self.get("ListIncidents", request, IncidentList) or IncidentList()
            step.unserved = next((each.pattern for each in incidents.results if each.unserved == wanted), "")

    async def carried(self, switch: NodeRun) -> StepVariables:
        with suppress(NotFound, PermissionDenied, FailedPrecondition):
            return (await repairs.variables_at(self._client, self._run.id, switch.id.position))[1]
        return StepVariables()

    async def steps(self, node_runs: list[NodeRun]) -> list[Step]:
        return list(await asyncio.gather(*map(self.step, node_runs)))

    async def waits(self, node_runs: list[NodeRun]) -> list[Step]:
        """Like `steps`, with the permits that they wait for and the queues that they wait in."""
        steps, claims = await self.steps(node_runs), None
        for step in filter(_awaits_permit, steps):
            if claims is None:
                request = ListClaimsRequest(wf_run_id=self._run.id, limit=PAGE)
                claims = await every_page(self._client, "ListClaims", request, ClaimList)
            step.permit = _awaited(step, claims)
            if step.permit is not None and not step.permit.masked:
                position = GetLimitKeyRequest(id=step.permit.limit, permit=step.permit.id)
                step.limit = await self.get("GetLimitKey", position, LimitKeyDetails)
        for step in steps:
            if step.task is not None and step.task.status == TASK_SCHEDULED:
                await self._read_queue(step, step.task)
        return steps

    async def step(self, node_run: NodeRun) -> Step:
        spec = await self.get("GetWfSpec", node_run.wf_spec_id, WfSpec) or WfSpec()
        thread = spec.thread_specs.get(node_run.thread_spec_name)
        step = Step(node_run, Node() if thread is None else thread.nodes.get(node_run.node_name, Node()))
        event: ExternalEvent | WorkflowEvent | None = None
        if node_run.task.HasField("task_run_id"):
            step.task = await self.get("GetTaskRun", node_run.task.task_run_id, TaskRun)
        elif node_run.user_task.HasField("user_task_run_id"):
            step.form = await self.get("GetUserTaskRun", node_run.user_task.user_task_run_id, UserTaskRun)
        elif node_run.throw_event.HasField("workflow_event_id"):
            event = await self.get("GetWorkflowEvent", node_run.throw_event.workflow_event_id, WorkflowEvent)
        elif node_run.external_event.HasField("external_event_id"):
            event = self.events.get(node_run.external_event.external_event_id.SerializeToString())
        step.content = None if event is None else event.content
        return step
