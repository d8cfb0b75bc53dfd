"""An in-process cluster for tests. It runs workflows and their tasks synchronously, on a simulated clock."""

from collections.abc import Callable, Coroutine, Iterable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, ParamSpec, TypeVar, cast, overload
from uuid import UUID

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import (
    SearchUserTaskRunRequest,
    UserTaskRunIdList,
    WfRunIdList,
)
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, RunWfRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, CompleteUserTaskRunRequest, UserTaskRun
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.sdk import Event, Request, Task, WithOptions, Workflow, WorkflowFunction, to_value
from konik.sdk.client import incidents
from konik.sdk.client.deployment.registration import register_served
from konik.sdk.client.incidents import Incident, OnProgress, Resolution, StepCount
from konik.sdk.client.long_polls import put_request, reply_of
from konik.sdk.client.runs import TypedWorkflow, namespace_of, require_run_of
from konik.sdk.client.schedules import Repeated, ScheduleStatus
from konik.sdk.client.searches import Status, search_request
from konik.sdk.ids import wf_run_id
from konik.sdk.language.forms import form_name, form_results
from konik.sdk.values.codec.times import require_aware
from konik.sdk.worker.executors import run_blocking
from konik.statemachine.rejection import Code
from konik.testing.client import EngineClient, EngineClock
from konik.testing.engine import Engine, Refused
from konik.testing.handles import PAGE, Run
from konik.testing.registrar import Registrar, without_retries
from konik.testing.schedules import Schedule
from konik.testing.worker import InProcessWorker

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")

OPEN = (ASSIGNED, UNASSIGNED)


class Cluster:
    """Runs these workflows, with their tasks and child workflows, in the test's process.

    A task runs as soon as it is scheduled, with its own function or the one that `replace` has set. A failed task is
    not retried unless `retries` is true.
    """

    def __init__(
        self,
        *workflows: WorkflowFunction[..., Any] | Workflow,
        tasks: Iterable[Task[Any]] = (),
        retries: bool = False,
        now: datetime | None = None,
    ) -> None:
        """`tasks` are the tasks of workflows made with the builder. A `@workflow` function supplies its own.

        `now` is the time at which the clock starts. The default is early on 1 January 1970.
        """
        self.calls: list[tuple[Any, ...]] = []
        """The task calls so far, each as a tuple of the task's name and its arguments."""
        self.engine = Engine()
        """The underlying state machine, for calls that this class does not wrap."""
        if now is not None:
            self.engine.now_ms = int(require_aware(now).timestamp() * 1000)
        self._retries = retries
        self._worker = InProcessWorker(self.engine, on_call=lambda call: self.calls.append(call))
        self._work = self._worker.work
        clock = EngineClock(self.engine, self.skip)
        self._api = EngineClient(self.engine, clock=clock, raises_refused=True)
        self._client = EngineClient(self.engine, clock=clock, adapt=self._adapt)
        """For the SDK's functions that catch the SDK's errors. `_api` raises Refused instead."""
        self._registrar = Registrar(self.engine, self._worker, self._adapt)
        self._registrar.register_tasks(tasks)
        for each in workflows:
            self._registrar.register(each)

    def _adapt(self, request: PutWfSpecRequest) -> PutWfSpecRequest:
        """Returns the WfSpec to register in place of this one."""
        return request if self._retries else without_retries(request)

    def deploy(self, *workflows: WorkflowFunction[..., Any], force: bool = False) -> None:
        """Makes new code the current version while runs are in flight, like `Client.deploy`. Raises DeployError.

        Live runs keep their versions, and their calls go to the new task functions, as after a restart of all workers.
        A task that is defined again also loses the function that `replace` has set.
        """
        run_blocking(register_served(self._client, list(self._worker.tasks.values())))
        run_blocking(self._client.deploy(*workflows, force=force))
        for task in (task for each in workflows for task in each.tasks):
            self._worker.serve(task)
        self._work()

    def rollback(
        self, workflow: WorkflowFunction[..., Any] | str, to: str | None = None, *, force: bool = False
    ) -> None:
        """Makes an earlier version the current one again, like `Client.rollback`. The tasks keep their functions."""
        run_blocking(self._client.rollback(workflow, to, force=force))

    def undeploy(
        self, workflow: WorkflowFunction[..., Any] | str, version: str | None = None, *, force: bool = False
    ) -> None:
        """Deletes one or all versions of a workflow, unless runs need them, like `Client.undeploy`."""
        run_blocking(self._client.undeploy(workflow, version, force=force))

    def replace(self, task: Task[Callable[P, R]], by: Callable[P, R]) -> None:
        """Replaces a task's function, for example with a mock, for all later calls."""
        self._worker.replace(task.name, by)

    @overload
    def start(
        self, workflow: Repeated[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> "Schedule[R]": ...
    @overload
    def start(self, workflow: Repeated[P, R], /, *args: P.args, **kwargs: P.kwargs) -> "Schedule[R]": ...
    @overload
    def start(
        self,
        workflow: WorkflowFunction[P, Coroutine[Any, Any, R]] | WithOptions[P, Coroutine[Any, Any, R]],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> "Run[R]": ...
    @overload
    def start(
        self, workflow: WorkflowFunction[P, R] | WithOptions[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> "Run[R]": ...
    def start(
        self,
        workflow: WorkflowFunction[P, Any] | WithOptions[P, Any] | Repeated[P, Any],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> "Run[Any] | Schedule[Any]":
        """Starts a run, and advances it until it finishes or waits. With `buy.every(…)`, it creates a schedule."""
        if isinstance(workflow, Repeated):
            created = self.engine.call("ScheduleWf", workflow.request(*args, **kwargs), ScheduledWfRun)
            self._work()
            return self._schedule(workflow.workflow, created.wf_spec_id.name, created.id.id)
        run = self.engine.call("RunWf", workflow.request(*args, **kwargs), WfRun)
        self._work()
        return self._handle(workflow.workflow if isinstance(workflow, WithOptions) else workflow, run.id)

    @overload
    def run(self, workflow: WorkflowFunction[..., Coroutine[Any, Any, R]], id: str | UUID) -> "Run[R]": ...
    @overload
    def run(self, workflow: WorkflowFunction[..., R], id: str | UUID) -> "Run[R]": ...
    def run(self, workflow: WorkflowFunction[..., Any], id: str | UUID) -> "Run[Any]":
        """Returns the handle of a workflow's run. Raises Refused if none has the id, or WorkflowError."""
        return self._handle(workflow, require_run_of(workflow, self.engine.get("GetWfRun", wf_run_id(id), WfRun)).id)

    @overload
    def schedule(self, workflow: WorkflowFunction[..., Coroutine[Any, Any, R]], id: str) -> Schedule[R]: ...
    @overload
    def schedule(self, workflow: WorkflowFunction[..., R], id: str) -> Schedule[R]: ...
    def schedule(self, workflow: WorkflowFunction[..., Any], id: str) -> Schedule[Any]:
        """Returns the handle of a workflow's schedule."""
        return self._schedule(workflow, workflow.name, id)

    def schedules(self, workflow: WorkflowFunction[..., Any] | None = None) -> list[ScheduleStatus]:
        """Returns the status of each schedule of the workflow, or of all workflows, in the order of their ids."""
        return run_blocking(self._api.schedules(workflow))

    def _schedule(self, workflow: TypedWorkflow | None, name: str, id: str) -> Schedule[Any]:
        return Schedule(self.engine, id, name, lambda run: self._handle(workflow, run), self._work)

    def _handle(self, workflow: TypedWorkflow | None, id: WfRunId) -> "Run[Any]":
        if workflow is None:
            return Run(self.engine, id)
        places = cast(WorkflowFunction[..., Any], workflow).compiled.places
        return Run(self.engine, id, workflow.returns, places, workflow)

    def run_wf(
        self, name: str, variables: Mapping[str, object] | None = None, *, parent: "Run[Any] | None" = None
    ) -> "Run[Any]":
        """Starts a run of a workflow made with the builder, with values for its variables."""
        request = RunWfRequest(wf_spec_name=name, parent_wf_run_id=None if parent is None else parent.id)
        for key, value in (variables or {}).items():
            request.variables[key].CopyFrom(to_value(value))
        run = self.engine.call("RunWf", request, WfRun)
        self._work()
        return Run(self.engine, run.id)

    @overload
    def runs(
        self,
        workflow: WorkflowFunction[..., Coroutine[Any, Any, R]],
        *,
        status: Status | None = None,
        where: Mapping[str, object] | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> "list[Run[R]]": ...
    @overload
    def runs(
        self,
        workflow: WorkflowFunction[..., R],
        *,
        status: Status | None = None,
        where: Mapping[str, object] | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> "list[Run[R]]": ...
    def runs(
        self,
        workflow: WorkflowFunction[..., Any],
        *,
        status: Status | None = None,
        where: Mapping[str, object] | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> "list[Run[Any]]":
        """Returns the runs of a workflow, the latest first. See `Client.runs` for the filters.

        Runs that started without a `skip` between them have the same start time, and no defined order.
        """
        request = search_request(workflow.name, status=status, where=where, since=since, until=until)
        ids = self.engine.get_all("SearchWfRun", request, WfRunIdList, last_first=True)
        return [self._handle(workflow, id) for id in ids]

    def send(self, event: Event[T], key: object, content: T) -> None:
        """Publishes an event to the runs that wait for it with this key, now or later."""
        run_blocking(self._api.send(event, key, content))
        self._work()

    def interrupt(self, run: "Run[Any]", event: Event[T], content: T) -> None:
        """Sends an event to one run, and interrupts that run."""
        run_blocking(self._api.put_external_event(run.id, event.name, to_value(content, event.content)))
        self._work()

    def request(self, run: "Run[Any]", request: Request[T, R], content: T, *, id: str | UUID | None = None) -> R:
        """Sends a request to the run's handler for it, and returns the reply or raises the handler's exception.

        Raises TimeoutError if the handler waits, or the run is paused. The same `id` then fetches the reply later.
        """
        sent = self.engine.call("PutRequest", put_request(run.id, request, content, id), ExternalEvent)
        self._work()
        try:
            handler = self.engine.get("AwaitReply", sent.id, ThreadRun)
        except Refused as refusal:
            if refusal.code is Code.DEADLINE_EXCEEDED:
                raise TimeoutError(refusal.message) from None
            raise
        return reply_of(handler, request, namespace_of(run.workflow))

    def answer(self, form: object, user: str = "somebody") -> None:
        """Completes the oldest open form of this class as `user`. Raises LookupError if there is none."""
        request = SearchUserTaskRunRequest(user_task_def_name=form_name(type(form)), limit=PAGE)
        found = self.engine.get("SearchUserTaskRun", request, UserTaskRunIdList).results
        open_ones = [id for id in found if self.engine.get("GetUserTaskRun", id, UserTaskRun).status in OPEN]
        if not open_ones:
            raise LookupError(f"no run has an open form {type(form).__name__}")
        results = form_results(form)
        self.engine.call(
            "CompleteUserTaskRun",
            CompleteUserTaskRunRequest(user_task_run_id=open_ones[0], results=results, user_id=user),
        )
        self._work()

    def abort(self, run: "Run[Any] | str", reason: str = "") -> None:
        """Raises `Aborted` in the run, and runs its `finally` blocks and compensations.

        To abort a run during a task, call this from that task: `cluster.abort(task_context().wf_run_id)`.
        """
        self.engine.call("AbortWfRun", AbortWfRunRequest(wf_run_id=_id_of(run), reason=reason))
        self._work()

    def terminate(self, run: "Run[Any] | str", reason: str = "") -> None:
        """Ends the run and its awaited child workflows at once. No `finally` block and no compensation runs."""
        self.engine.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id=_id_of(run), reason=reason))
        self._work()

    def pause(self, run: "Run[Any] | str") -> None:
        """Starts no further step in the run or its awaited child workflows until `resume`."""
        self.engine.call("StopWfRun", StopWfRunRequest(wf_run_id=_id_of(run)))
        self._work()

    def resume(self, run: "Run[Any] | str") -> None:
        """Resumes a paused run, and advances it until it finishes or waits."""
        self.engine.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=_id_of(run)))
        self._work()

    def incidents(self, workflow: WorkflowFunction[..., Any] | str | None = None) -> list[Incident]:
        """Returns the failed and retrying runs, grouped by workflow, step and error. The largest group is first.

        Raises WorkflowError if the workflow is not registered and has no incidents.
        """
        return run_blocking(incidents.list_incidents(self._client, workflow))

    def incident_runs(self, incident: Incident, limit: int = 1_000) -> list[str]:
        """Returns the ids of the runs that the incident has now, oldest first."""
        return run_blocking(incidents.run_ids(self._api, incident, limit))

    def rescue_incident(
        self, incident: Incident, *, skip: bool = False, on_progress: OnProgress | None = None
    ) -> Resolution:
        """Retries the failed step of every run of the incident, or with `skip` continues after that step.

        Retrying runs make their next attempt now. It returns once every run has resumed or refused, and calls
        `on_progress` meanwhile. The clock advances as it would during the bulk job on a cluster.
        """
        return run_blocking(incidents.rescue(self._api, incident, skip, on_progress))

    def abort_incident(
        self, incident: Incident, reason: str = "", *, on_progress: OnProgress | None = None
    ) -> Resolution:
        """Aborts every run of the incident, as a bulk job like `rescue_incident`.

        Failed runs have already ended. They leave the incident, and keep their status and history.
        """
        return run_blocking(incidents.abort(self._api, incident, reason, on_progress))

    def step_counts(self, workflow: WorkflowFunction[..., Any] | str) -> list[StepCount]:
        """Returns how many runs wait, retry or have failed at each step of the workflow."""
        return run_blocking(incidents.step_counts(self._api, workflow))

    @property
    def now(self) -> datetime:
        """The time of the simulated clock, in UTC."""
        return datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=self.engine.now_ms)

    def outage(self, time: timedelta) -> None:
        """Advances the clock while the cluster is down, so that timers fire late. Recovering takes one more second."""
        self.engine.now_ms += int(time.total_seconds() * 1000)
        self.skip(timedelta(seconds=1))

    def skip(self, time: timedelta) -> None:
        """Advances the clock. Timers that become due fire in order, each at its own time."""
        until_ms = self.engine.now_ms + int(time.total_seconds() * 1000)
        while (due_ms := self.engine.machine.next_due_ms()) is not None and due_ms <= until_ms:
            self.engine.wait(max(0, due_ms - self.engine.now_ms) / 1000)
            if not self._work():
                break
        self.engine.wait((until_ms - self.engine.now_ms) / 1000)
        self._work()


def _id_of(run: "Run[Any] | str") -> WfRunId:
    return wf_run_id(run) if isinstance(run, str) else run.id
