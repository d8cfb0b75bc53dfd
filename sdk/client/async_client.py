"""`Client`, the async client. It adds typed methods for definitions, runs and events to a `Connection`."""

import random
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Iterable, Mapping, Sequence
from datetime import UTC, date, datetime, timedelta
from functools import cached_property
from typing import Any, Literal, ParamSpec, TypeAlias, TypeVar, Unpack, overload, override
from uuid import UUID

import grpc
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import (
    PutCorrelatedEventRequest,
    PutExternalEventDefRequest,
    PutExternalEventRequest,
    PutWorkflowEventDefRequest,
)
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent, ExternalEventDef
from konik.api.pb.ids_pb2 import ExternalEventDefId, TaskDefId, WfRunId, WorkflowEventDefId
from konik.api.pb.metadata_requests_pb2 import PutStructDefRequest, PutTaskDefRequest, PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest, RegisterTaskWorkerResponse, ReportTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.sdk.arguments import NO_CONTENT, content_for, key_text, require_event, require_incident, require_workflow
from konik.sdk.client import (
    answers,
    changes,
    completion,
    inbox,
    incidents,
    open_forms,
    periods,
    queues,
    run_forms,
    standalone,
    start_batches,
    step_times,
)
from konik.sdk.client.answers import AnswerPage
from konik.sdk.client.changes import Change, Kind, SubscriptionStatus
from konik.sdk.client.deployment import plans, rollouts
from konik.sdk.client.feed_reader import Readers
from konik.sdk.client.inbox import Box, FormDetails, InboxPage
from konik.sdk.client.incidents import Incident, OnProgress, Resolution, StepCount
from konik.sdk.client.marked_places import require_searchable
from konik.sdk.client.open_forms import FormId, OpenForm
from konik.sdk.client.queues import NamedTask, Queue
from konik.sdk.client.step_times import StepTimes
from konik.sdk.client.task_arguments import with_stored_paths
from konik.sdk.clock import Clock
from konik.sdk.errors import AlreadyExists, ValueConversionError, WorkflowError
from konik.sdk.ids import id_text, wf_run_id
from konik.sdk.language.interceptors import Interceptor, checked_interceptors
from konik.sdk.language.limits import Limit, Rate
from konik.sdk.language.primitives import Event
from konik.sdk.language.tasks import RepeatedTask, Task, TaskStart
from konik.sdk.options import takes_options
from konik.sdk.resources import deletions, jobs, limits, migrations, owners, repetitions
from konik.sdk.resources.definitions import missing_masks, task_def_differences, workflow_event_def_differences
from konik.sdk.resources.jobs import BulkJob
from konik.sdk.resources.limits import LimitKeyStatus, LimitStatus
from konik.sdk.resources.machine_version import demand_receiver, require_konik, require_types
from konik.sdk.resources.matches import FoundRuns, find_runs
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.repairs import Step
from konik.sdk.resources.runs import Run
from konik.sdk.resources.schedules import Repeated, Schedule, ScheduleStatus, list_schedules, start_schedule, status_of
from konik.sdk.resources.searches import RunFilters, Status, matching_ids, search_request, with_members
from konik.sdk.resources.starts import WithOptions, for_start, set_id, start_one, start_run
from konik.sdk.transport import stream_calls
from konik.sdk.transport.connection import TIMEOUT_S, Connection
from konik.sdk.values import sending
from konik.sdk.values.conversion import for_unknown_type
from konik.sdk.workflow_function import WorkflowFunction
lazy from konik.sdk.transport.tokens import Token

P = ParamSpec("P")
R = TypeVar("R")
Runnable: TypeAlias = WorkflowFunction[..., R] | Task[Callable[..., R]]
Startable: TypeAlias = WorkflowFunction[P, R] | Task[Callable[P, R]] | WithOptions[P, R] | TaskStart[Callable[P, R]]
Repeating: TypeAlias = Repeated[P, R] | RepeatedTask[Callable[P, R]]


class Client(Connection):
    """A client that calls a cluster, and retries at another node if one fails.

    `servers` lists some or all of the nodes, as `"host:port,host:port"` or as a list. `tenant` and `token` are sent
    with every call. For a token that expires, pass an async function that returns a valid one. `credentials` enable
    TLS. `from_environment` returns all four. `timeout_s`, in seconds or as a timedelta, is the default deadline of a
    call, including its retries. `interceptors` surround each start of a run, and each task of a `Worker` with this
    client. `clock` and `chance` (a random number generator) are for tests.

    List every node, or a load balancer. If all of them fail, a client tries other nodes that the cluster has named.

    Use it as an async context manager, or call `close`. One client serves any number of concurrent calls, also from
    several event loops. Each loop has its own connections.

    A failed call raises a RequestError: Unavailable if no node was reachable before the deadline, DeadlineExceeded if
    none responded in time, or the subclass for the cluster's status. A retried command runs only once.
    """

    _records_name_owners = True

    def __init__(
        self,
        servers: str | Iterable[str] = "localhost:2023",
        *,
        tenant: str | None = None,
        token: Token | None = None,
        credentials: grpc.ChannelCredentials | None = None,
        timeout_s: float | timedelta = TIMEOUT_S,
        clock: Clock | None = None,
        chance: random.Random | None = None,
        interceptors: Iterable[Interceptor] = (),
    ) -> None:
        super().__init__(
            servers,
            tenant=tenant,
            token=token,
            credentials=credentials,
            timeout_s=timeout_s,
            clock=clock,
            chance=chance,
        )
        self._interceptors: Sequence[Interceptor] = checked_interceptors(interceptors)

    async def put_task_def(self, request: PutTaskDefRequest) -> TaskDef:
        """Registers a TaskDef, or returns the existing one of this name if it is compatible.

        This method adds no revision. A different description or different input names are ignored, and the registered
        ones stay. Any other difference raises AlreadyExists, with a message that lists the differences.
        """
        await require_types(self, request)
        try:
            return await self.call("PutTaskDef", request, TaskDef)
        except AlreadyExists as refusal:
            stored = await self.call("GetTaskDef", TaskDefId(name=request.name), TaskDef)
            _refuse_differences(refusal, task_def_differences(request, stored))
        if request.merge_masks and (masking := missing_masks(request, stored)) is not None:
            try:
                return await self.call("PutTaskDef", masking, TaskDef)
            except AlreadyExists:
                raise WorkflowError(
                    f"the task {request.name} has masked values, but its TaskDef was registered without masks, and "
                    "this cluster cannot add them. Upgrade the cluster, or give the task another name"
                ) from None
        return stored

    async def put_struct_def(self, request: PutStructDefRequest) -> StructDef:
        """Registers a StructDef and returns its current version, which is new if its fields have changed."""
        return await self.call("PutStructDef", request, StructDef)

    async def put_external_event_def(self, request: PutExternalEventDefRequest) -> ExternalEventDef:
        """Registers an external event, and replaces an existing one of this name."""
        return await self.call("PutExternalEventDef", request, ExternalEventDef)

    async def put_workflow_event_def(self, request: PutWorkflowEventDefRequest) -> WorkflowEventDef:
        """Registers a workflow event, or returns the existing one of this name.

        Its content type is immutable. Raises AlreadyExists, with both types, if the content type differs.
        """
        try:
            return await self.call("PutWorkflowEventDef", request, WorkflowEventDef)
        except AlreadyExists as refusal:
            stored = await self.call("GetWorkflowEventDef", WorkflowEventDefId(name=request.name), WorkflowEventDef)
            _refuse_differences(refusal, workflow_event_def_differences(request, stored))
            return stored

    async def put_wf_spec(self, request: PutWfSpecRequest) -> WfSpec:
        """Registers a workflow and returns its current version, which is new if anything has changed.

        `Workflow.register` calls this for a workflow that is written in Python.
        """
        return await self.call("PutWfSpec", request, WfSpec)

    def _on_tasks_registered(self, tasks: Sequence[Task[Any]], *, by_worker: bool) -> None:
        """Lets the test kit's client learn the functions of tasks, which no request contains."""

    @overload
    async def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        migrate: Literal[False] = False,
        from_now_on: Literal[False] = False,
    ) -> list[WfSpec]: ...
    @overload
    async def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        migrate: Literal[True],
        accept: Iterable[str] = (),
        dry_run: bool = False,
        on_progress: migrations.OnProgress | None = None,
        reason: str = "",
    ) -> MigrationReport: ...
    @overload
    async def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        from_now_on: Literal[True],
        accept: Iterable[str] = (),
        dry_run: bool = False,
        reason: str = "",
    ) -> MigrationReport: ...
    async def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        migrate: bool = False,
        from_now_on: bool = False,
        accept: Iterable[str] = (),
        dry_run: bool = False,
        on_progress: migrations.OnProgress | None = None,
        reason: str = "",
    ) -> list[WfSpec] | MigrationReport:
        """Makes these workflows and their children the current versions. Returns the version of each that was given.

        Unlike `register`, it also makes older code current again. Raises DeployError, and changes nothing, if a type
        has changed incompatibly or a schedule could no longer start, unless `force`.

        Live runs keep their versions, unless `migrate` or `from_now_on`. It then treats those of all these workflows
        and their children like `Client.migrate`, and returns the report. With `dry_run`, it changes nothing. Without
        either, the runs of a `@workflow(from_now_on=True)` still switch, and a warning names those that cannot.
        """
        options = rollouts.Options(force, from_now_on, accept, dry_run, migrate, on_progress, reason=reason)
        return await rollouts.deploy(self, workflows, options)

    async def migrate(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        *,
        accept: Iterable[str] = (),
        dry_run: bool = False,
        failed: bool = False,
        from_now_on: bool = False,
        on_progress: migrations.OnProgress | None = None,
        reason: str = "",
    ) -> MigrationReport:
        """Moves the live runs of a workflow to its current version, if that would have taken the same steps.

        The others stay, and the report says why. `accept` has the differences that are allowed anyway, such as
        `"skip:check_fraud"`. With `failed`, runs that have ended with ERROR move too, and continue if the new code gets
        past their failure. `dry_run` changes nothing.

        It returns when every run has been judged, and calls `on_progress` with the report so far. The cluster does the
        work as a bulk job, which continues if the caller stops waiting. Raises WorkflowError if the job is cancelled,
        as by a later deploy or a rollback.

        With `from_now_on`, the past stays as it is, and each run switches to the current version at the next round of
        a loop. The call waits for no run, and the report says what will happen. Consents last while that version does.
        """
        consents = migrations.consents(accept)
        current = await migrations.current(self, workflow if isinstance(workflow, str) else workflow.name)
        return await migrations.migrate(
            self,
            [current],
            consents,
            dry_run=dry_run,
            failed=failed,
            from_now_on=from_now_on,
            on_progress=on_progress,
            reason=reason,
        )

    async def delete_runs(
        self,
        workflow: Runnable[Any] | str,
        *,
        status: Status,
        until: datetime,
        since: datetime | None = None,
        dry_run: bool = False,
        reason: str = "",
    ) -> int:
        """Permanently deletes the finished or paused runs that started in a period. Returns how many matched at first.

        With `dry_run`, it only counts them. The cluster does the work as a bulk job, which continues if the caller
        stops waiting. Raises WorkflowError if the job has to keep a run, such as one with a failed compensation.
        """
        name = standalone.name_of(workflow)
        operations = deletions.select(name, status, since, until)
        if (count := await deletions.count(self, operations)) and not dry_run:
            await deletions.delete(self, operations, reason)
        return count

    async def bulk_jobs(self) -> list[BulkJob]:
        """Returns the running bulk jobs, then the latest 20 that have completed and the latest 20 that have not."""
        return await jobs.list_jobs(self)

    async def cancel_bulk_job(self, id: str) -> BulkJob:
        """Stops a bulk job, unless it has ended, and returns it. The changes that it has made stay. Raises NotFound."""
        return await jobs.cancel(self, id)

    @overload
    async def rollback(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        to: str | None = None,
        *,
        force: bool = False,
        from_now_on: Literal[False] = False,
    ) -> WfSpec: ...
    @overload
    async def rollback(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        to: str | None = None,
        *,
        force: bool = False,
        from_now_on: Literal[True],
        accept: Iterable[str] = (),
        dry_run: bool = False,
        reason: str = "",
    ) -> MigrationReport: ...
    async def rollback(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        to: str | None = None,
        *,
        force: bool = False,
        from_now_on: bool = False,
        accept: Iterable[str] = (),
        dry_run: bool = False,
        reason: str = "",
    ) -> MigrationReport | WfSpec:
        """Registers an earlier version again as the current one, and returns it. Live runs keep their versions.

        `to` is a version such as `"0.3"`, by default the one before the current. Raises DeployError if there is none,
        or, unless `force`, if it would misread stored values or a schedule could no longer start.

        Runs stop switching to the code that is rolled back. With `from_now_on`, live runs switch to the restored code,
        and it returns the report, like `Client.deploy`.
        """
        options = rollouts.Options(force, from_now_on, accept, dry_run, reason=reason)
        return await rollouts.roll_back(self, workflow, to, options)

    async def undeploy(
        self, workflow: WorkflowFunction[..., Any] | str, version: str | None = None, *, force: bool = False
    ) -> None:
        """Deletes one version of a workflow, such as `"0.3"`, or all versions from the oldest on.

        Unless `force`, it stops with FailedPrecondition at a version that live runs or a schedule need, or that the
        current version of another workflow calls. Raises DeployError if there is no such version.
        """
        await plans.undeploy(self, workflow if isinstance(workflow, str) else workflow.name, version, force=force)

    async def run_wf(
        self,
        wf_spec_name: str,
        variables: Mapping[str, object] | None = None,
        *,
        id: str | UUID | None = None,
        parent: str | UUID | WfRunId | None = None,
    ) -> WfRun:
        """Starts a run of a workflow's latest version, with values for its variables.

        Without `id`, the cluster generates one. `parent` is the run whose variables the new run inherits. Raises
        AlreadyExists if the id is taken, NotFound if the workflow does not exist, InvalidArgument for variables that do
        not fit, and ValueConversionError for a value that cannot be sent.
        """
        request = RunWfRequest(wf_spec_name=wf_spec_name)
        set_id(request, id)
        if parent is not None:
            request.parent_wf_run_id.CopyFrom(wf_run_id(parent))

        def build() -> RunWfRequest:
            for name, value in (variables or {}).items():
                try:
                    request.variables[name].CopyFrom(for_unknown_type(value))
                except ValueConversionError as error:
                    raise ValueConversionError(f"variable {name!r}: {error}") from error
            return request

        await (
            for_start(self, request.id or None, build)
            if parent is None
            else owners.for_run(self, wf_run_id(parent), build)
        )
        return await start_run(self, request)

    @overload
    async def start[**P, R](
        self, workflow: Repeating[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Schedule[R]: ...
    @overload
    async def start[**P, R](self, workflow: Repeating[P, R], /, *args: P.args, **kwargs: P.kwargs) -> Schedule[R]: ...
    @overload
    async def start[**P, R](
        self, workflow: Startable[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Run[R]: ...
    @overload
    async def start[**P, R](self, workflow: Startable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> Run[R]: ...
    async def start(self, workflow: Any, /, *args: Any, **kwargs: Any) -> Run[Any] | Schedule[Any]:
        """Starts a run of a workflow or a task with these arguments, and returns without waiting for it.

        `buy.options(id=…, if_exists=…, delay=…)` chooses the run's id, or delays it. With `buy.every("0 8 * * *")`, it
        creates or updates a schedule instead.
        """
        started: WithOptions[..., Any] | Repeated[..., Any] = standalone.startable(workflow)
        require_workflow(started)
        await standalone.prepare(self, workflow)
        if isinstance(started, Repeated):
            return await start_schedule(self, started, *args, **kwargs)
        return await start_one(self, started, *args, **kwargs)

    @overload
    async def start_many[R](
        self,
        workflow: Startable[..., Coroutine[Any, Any, R]],
        items: Iterable[tuple[Any, ...]],
        /,
    ) -> list[Run[R]]: ...
    @overload
    async def start_many[R](self, workflow: Startable[..., R], items: Iterable[tuple[Any, ...]], /) -> list[Run[R]]: ...
    async def start_many(self, workflow: Any, items: Iterable[tuple[Any, ...]], /) -> list[Run[Any]]:
        """Starts one run for each tuple of arguments, in few requests, and returns the handles in the same order.

        A tuple may begin with its own options: `(resize.options(id=photo.id), photo)`. All items are converted first,
        each inside the interceptors, so an argument that cannot be converted starts nothing. One that the cluster
        refuses for its type fails only its item. No run starts twice, also across a failover.

        Raises StartsFailed, which lists every item, unless all have started. It waits for a quota or a leader until
        no start has had an outcome for `timeout_s`.
        """
        return await start_batches.start_many(self, workflow, items)

    @overload
    def runs[R](
        self, workflow: Runnable[Coroutine[Any, Any, R]], **filters: Unpack[RunFilters]
    ) -> AsyncIterator[Run[R]]: ...
    @overload
    def runs[R](self, workflow: Runnable[R], **filters: Unpack[RunFilters]) -> AsyncIterator[Run[R]]: ...
    @takes_options
    def runs(self, workflow: Runnable[Any], **filters: Unpack[RunFilters]) -> AsyncIterator[Run[Any]]:
        """Yields the runs of a workflow, the latest first: `client.runs(buy, where={"order.customer": "Ada"})`.

        `status` "failed" means ERROR or EXCEPTION. `where` has the values of searchable inputs, as the run was started
        with them. `since` and `until` bound the start time. A filter that cannot be applied raises InvalidArgument, or
        FailedPrecondition if an earlier version did not index the input. `state` selects the runs with a call in that
        state, which `Queue` describes. `stage` selects those whose latest `stage` has exactly that text.
        `started_by` is the authenticated caller's name, in any letter case.
        """
        require_workflow(typed := standalone.typed(workflow))
        require_searchable(typed, filters.get("where") or ())
        if where := filters.get("where"):
            filters["where"] = where = with_members(typed.function, where)
            if isinstance(typed, standalone.TaskWorkflow):
                filters["where"] = with_stored_paths(typed.name, typed.variable_types, where)
        request = search_request(typed.name, **filters)
        returns = typed.returns
        return (Run(self, id, returns, typed) async for id in matching_ids(self, request))

    async def find(self, text: str, *, workflow: Runnable[Any] | str | None = None, limit: int = 20) -> FoundRuns:
        """Finds runs and jobs by the start of an id, or by words of searchable inputs or variables, in any order.

        Letter case, accents and punctuation are ignored. Equal values come first, and the latest run of each.
        """
        return await find_runs(self, text, "" if workflow is None else standalone.name_of(workflow), limit)

    @overload
    def run[R](self, workflow: Runnable[Coroutine[Any, Any, R]], id: str | UUID) -> Run[R]: ...
    @overload
    def run[R](self, workflow: Runnable[R], id: str | UUID) -> Run[R]: ...
    def run(self, workflow: Runnable[Any], id: str | UUID) -> Run[Any]:
        """Returns the handle of a workflow's run, without calling the cluster.

        The handle's methods raise NotFound if no run has the id, and WorkflowError if it is a run of another workflow.
        """
        require_workflow(typed := standalone.typed(workflow))
        return Run(self, wf_run_id(id), typed.returns, typed, is_checked=False)

    @overload
    def schedule[R](self, workflow: Runnable[Coroutine[Any, Any, R]], id: str) -> Schedule[R]: ...
    @overload
    def schedule[R](self, workflow: Runnable[R], id: str) -> Schedule[R]: ...
    def schedule(self, workflow: Runnable[Any], id: str) -> Schedule[Any]:
        """Returns the handle of a workflow's schedule, without calling the cluster."""
        return Schedule(self, id, standalone.typed(workflow))

    async def schedules(self, workflow: Runnable[Any] | None = None) -> list[ScheduleStatus]:
        """Returns the status of each schedule of the workflow, or of all workflows, in the order of their ids."""
        await require_konik(self, "listing schedules with their counts")
        name = "" if workflow is None else standalone.typed(workflow).name
        return [status_of(each) for each in await list_schedules(self, name)]

    @overload
    async def send(
        self, event: Event[None], key: object, *, id: str | UUID | None = None, needs_receiver: bool = False
    ) -> None: ...
    @overload
    async def send[T](
        self, event: Event[T], key: object, content: T, *, id: str | UUID | None = None, needs_receiver: bool = False
    ) -> None: ...
    async def send(
        self,
        event: Event[Any],
        key: object,
        content: Any = NO_CONTENT,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> None:
        """Publishes an event to the runs that wait for it with this key, now or later.

        Raises AlreadyExists if the key has an event that no run has taken. An event with a queue goes to one run, and
        raises ResourceExhausted if the key's queue is full. Raises FailedPrecondition if only `@interrupt` handlers
        take the event, or if the wait for its key has just ended; see `Event`. Raises TypeError if the key is None.

        A further call with the same key and `id` does nothing, for as long as the event waits or the run that has taken
        it keeps that step or its id. With other plain content, it raises FailedPrecondition.

        With `needs_receiver`, it stores nothing and raises FailedPrecondition unless a run waits for the key now.
        """
        content = content_for(event, content)
        require_event(event)
        text = key_text(event, key)
        value = await owners.for_key(
            self, event.name, text, lambda: sending.sent(content, event.content, f"the event {event.name}")
        )
        await self.put_correlated_event(text, event.name, value, guid=id, needs_receiver=needs_receiver)

    @overload
    async def interrupt(self, run: Run[Any] | str, event: Event[None], *, needs_receiver: bool = False) -> None: ...
    @overload
    async def interrupt[T](
        self, run: Run[Any] | str, event: Event[T], content: T, *, needs_receiver: bool = False
    ) -> None: ...
    async def interrupt(
        self, run: Run[Any] | str, event: Event[Any], content: Any = NO_CONTENT, *, needs_receiver: bool = False
    ) -> None:
        """Sends an event to one run. It interrupts the run if the workflow has an `@interrupt` handler for it.

        Raises FailedPrecondition if the run has finished and cannot be rescued, or if its code never takes the event.
        The event for a run that does not exist yet is kept until it starts. With `needs_receiver`, the run must be
        live. To get an answer, send a request.
        """
        content = content_for(event, content)
        require_event(event)
        id = run if isinstance(run, str) else run.id
        value = await owners.for_run(self, id, lambda: sending.sent(content, event.content, f"the event {event.name}"))
        await self.put_external_event(id, event.name, value, needs_receiver=needs_receiver)

    async def forms(
        self,
        run: Run[Any] | str | None = None,
        *,
        user: str | None = None,
        group: str | None = None,
        children: bool = True,
    ) -> list[OpenForm]:
        """Returns the open forms, the oldest first: all, or only those of this run, this user and this group.

        A run's forms include those of its child workflows, unless `children` is false. `user` matches in any case.
        """
        id = None if run is None else wf_run_id(run if isinstance(run, str) else run.id)
        return await run_forms.listed(self, id, user, group, children=children)

    async def inbox(
        self,
        box: Box = "open",
        *,
        user: str | None = None,
        groups: Sequence[str] | None = None,
        name: str | None = None,
        title: str | None = None,
        due_before: datetime | date | timedelta | None = None,
        limit: int = 50,
        after: str | None = None,
    ) -> InboxPage:
        """Returns a page of forms, the most urgent first, or the latest answer first.

        "mine" and "answered" are about `user`, and "groups" has the unclaimed forms of `groups`. Both default to the
        caller's. "open" has every open form that the caller may see, or only those of the given user and groups.
        `title` matches any part of a title, in any letter case. A timedelta in `due_before` counts from now.
        """
        due_before = periods.bound("due_before", due_before, self._now())
        return await inbox.page(self, inbox.list_request(box, user, groups, name, title, due_before), limit, after)

    async def answers(
        self,
        *,
        since: datetime | date | timedelta | None = None,
        until: datetime | date | timedelta | None = None,
        user: str | None = None,
        workflow: WorkflowFunction[..., Any] | str | None = None,
        limit: int = 50,
        after: str | None = None,
    ) -> AnswerPage:
        """Returns a page of the forms that were answered from `since` on and before `until`, the latest first.

        `user` is the name that was given or the authenticated caller, in any letter case. A timedelta means that
        long ago, and a date includes its whole day in this machine's time zone.
        """
        name = None if workflow is None else standalone.name_of(workflow)
        since, until = periods.bounds(since, until, self._now())
        return await answers.page(self, answers.list_request(since, until, user, name), limit, after)

    async def form(self, id: str, *, user: str | None = None) -> FormDetails:
        """Describes a form, also one that has finished. Its `refusal` is about `user`, by default the caller."""
        return await inbox.details(self, FormId.parse(id), user)

    async def claim_form(self, id: str, *, user: str | None = None) -> None:
        """Assigns a form to the caller or `user`, within its group. Raises FailedPrecondition if a colleague has it."""
        await inbox.claim(self, FormId.parse(id), user)

    async def release_form(self, id: str, *, user: str | None = None) -> None:
        """Returns a form of the caller or `user` to its group. Raises FailedPrecondition if a colleague has it."""
        await inbox.release(self, FormId.parse(id), user)

    async def assign_form(
        self,
        id: str,
        *,
        user: str | None = None,
        group: str | None = None,
        guest: str | None = None,
        override_claim: bool = False,
        reason: str = "",
    ) -> None:
        """Replaces both the user and the group of a form, or sends a `guest` a new link.

        A form that has a user or a guest needs `override_claim`.
        """
        task = await inbox.stored_task(self, FormId.parse(id))
        await inbox.send_assignment(self, task, user, group, guest, override_claim=override_claim, reason=reason)

    async def save_form(self, id: str, draft: object, *, user: str | None = None) -> None:
        """Replaces a form's draft by a record, or by a dict with any of its fields. Only the answer is checked."""
        await inbox.save(self, FormId.parse(id), draft, user)

    async def comment_on_form(self, id: str, text: str, *, user: str | None = None) -> None:
        """Adds a comment to a form, as the caller or `user`."""
        await inbox.comment(self, FormId.parse(id), text, user)

    async def answer(
        self, run: Run[Any] | str, form: object, user: str | None = None, *, id: str | None = None
    ) -> None:
        """Completes a run's form as the caller or `user`. Pass the `id` of the `OpenForm` that the user has seen.

        `form` is a record, or with `id` a dict as `FormDetails.schema` describes it. A field that a dict or a
        pydantic model leaves out keeps the value that the form shows. Any other record gives all its fields, including
        its defaults. If the run could not read the answer, InvalidArgument has the wrong `fields`.

        Repeating such a call does nothing. Raises FailedPrecondition if the form was cancelled, or has another answer
        or one of another user, and NotFound if the run has no such form.

        Without `id`, it raises FailedPrecondition unless the run and its children have had just one form of this
        class, apart from those of other users.
        """
        user = await open_forms.user_or_caller(self, user)
        await run_forms.answer(self, wf_run_id(run if isinstance(run, str) else run.id), form, user, id)

    async def complete(self, token: str, result: object = None, *, task: Task[Any] | None = None) -> None:
        """Finishes the task that has handed out this token, as if it had returned `result`, or raised it.

        With `task`, the result is checked against that task's annotation and converted by it. A result with a `Stored`
        or `Sealed` part requires it. Repeating a call does nothing.

        Raises NotFound for an unknown token, FailedPrecondition if the task has finished in another way, and
        InvalidArgument or ValueConversionError for a result that does not fit. The task then keeps waiting.
        """
        await completion.complete(self, token, result, task)

    def _read_stream(self, request: ReadStreamRequest, timeout_s: float) -> AsyncGenerator[StreamPieces]:
        return stream_calls.read(self, request, timeout_s, self._timeout_s)

    async def queues(self, task: NamedTask = None) -> list[Queue]:
        """Returns the queues of a task, or of all tasks. Raises WorkflowError if the task is not registered."""
        return await queues.list_queues(self, task)

    async def pause_queue(self, task: NamedTask = None, queue: str | None = None) -> None:
        """Keeps the calls of a task, of a queue or of one task's queue from starting. Running attempts continue."""
        await queues.pause(self, queues.selection(task, queue))

    async def resume_queue(self, task: NamedTask = None, queue: str | None = None) -> None:
        """Ends the pauses of that task or queue. Raises FailedPrecondition if a wider pause would remain."""
        await queues.pause(self, queues.selection(task, queue), resume=True)

    async def abort_queue(
        self,
        task: NamedTask = None,
        queue: str | None = None,
        *,
        reason: str = "",
        dry_run: bool = False,
        on_progress: OnProgress | None = None,
    ) -> Resolution:
        """Aborts the jobs that are not running, also delayed ones, as a bulk job. The calls of workflows stay."""
        return await queues.abort(self, queues.selection(task, queue), reason, dry_run, on_progress)

    async def move_queue(
        self,
        task: NamedTask = None,
        queue: str | None = None,
        *,
        to: str,
        dry_run: bool = False,
        on_progress: OnProgress | None = None,
        reason: str = "",
    ) -> Resolution:
        """Moves the calls that are not running to another queue, in their order, as a bulk job. It needs REPAIR."""
        return await queues.move(self, queues.selection(task, queue), to, dry_run, on_progress, reason)

    async def incidents(self, workflow: Runnable[Any] | str | None = None) -> list[Incident]:
        """Returns the failed and retrying runs, grouped by workflow, step and error. The largest group is first.

        Raises WorkflowError if the workflow is not registered and has no incidents.
        """
        return await incidents.list_incidents(self, standalone.typed(workflow))

    async def incident_runs(self, incident: Incident, limit: int = 1_000) -> list[str]:
        """Returns the ids of the runs that the incident has now, oldest first."""
        require_incident(incident)
        return await incidents.run_ids(self, incident, limit)

    async def rescue_incident(
        self,
        incident: Incident,
        *,
        skip: bool = False,
        dry_run: bool = False,
        on_progress: OnProgress | None = None,
        reason: str = "",
    ) -> Resolution:
        """Retries the failed step of every run of the incident, or with `skip` continues after that step.

        Retrying runs make their next attempt now. It returns once every run has resumed or refused, and calls
        `on_progress` meanwhile. The cluster does the work as a bulk job, which continues if the caller stops waiting.
        With `dry_run`, it only counts the runs that the incident has now.
        """
        require_incident(incident)
        if dry_run:
            return await incidents.preview(self, incident)
        return await incidents.rescue(self, incident, skip, on_progress, reason)

    async def abort_incident(
        self,
        incident: Incident,
        reason: str = "",
        *,
        include_waiting: bool = False,
        dry_run: bool = False,
        on_progress: OnProgress | None = None,
    ) -> Resolution:
        """Aborts every run of the incident, as a bulk job like `rescue_incident`.

        Failed runs have already ended. They leave the incident, and keep their status and history. Runs that only wait
        for a worker, in an incident with a `queue`, are refused unless you pass `include_waiting=True`.
        """
        require_incident(incident)
        return await incidents.abort(
            self, incident, reason, on_progress, include_waiting=include_waiting, dry_run=dry_run
        )

    async def fail_incident(
        self, incident: Incident, *, dry_run: bool = False, on_progress: OnProgress | None = None, reason: str = ""
    ) -> Resolution:
        """Lets every held run of the incident fail, as a bulk job like `rescue_incident`. It needs REPAIR."""
        require_incident(incident)
        if dry_run:
            return await incidents.preview(self, incident)
        return await incidents.fail(self, incident, on_progress, reason)

    async def repair_incident(
        self,
        incident: Incident,
        *,
        set: Mapping[str, object] | None = None,
        rewind: Step | None = None,
        compensate: bool = False,
        migrate: bool = False,
        accept: Iterable[str] = (),
        dry_run: bool = False,
        on_progress: OnProgress | None = None,
        reason: str = "",
    ) -> Resolution:
        """Repairs every run of the incident, as a bulk job like `rescue_incident`. It needs REPAIR.

        Pass one of `set`, `rewind` and `migrate`, which act like `Run.set`, `Run.rewind` and `Run.migrate`. A run that
        cannot be repaired, or that stays in its version, is counted as refused.
        """
        require_incident(incident)
        action = await incidents.repair_action(self, incident, set, rewind, compensate, migrate, accept)
        if dry_run:
            return await incidents.preview(self, incident)
        return await incidents.repair(self, incident, action, on_progress, reason)

    async def step_counts(self, workflow: Runnable[Any] | str) -> list[StepCount]:
        """Returns how many runs wait, retry or have failed at each step of the workflow."""
        return await incidents.step_counts(self, standalone.typed(workflow))

    async def step_times(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        *,
        since: datetime | date | timedelta | None = None,
        until: datetime | date | timedelta | None = None,
        version: str | None = None,
    ) -> StepTimes:
        """Returns how long runs stay at each step, from a random sample of those that started in the period."""
        since, until = periods.bounds(since, until, self._now())
        return await step_times.read(self, standalone.name_of(workflow), since, until, version)

    def _now(self) -> datetime:
        """The test kit overrides this with its simulated time."""
        return datetime.now(UTC)

    def changes(self, name: str, *, follow: bool = True) -> AsyncGenerator[Change]:
        """Yields the changes of a subscription that are not acknowledged: at least once, and in order for each run.

        A missing subscription is created, with the default kinds. The iterator waits for further changes, also
        through outages. With `follow=False` it ends when it has caught up, and an outage raises Unavailable. Raises
        NotFound if the subscription is deleted meanwhile.
        """
        return self._feed_readers.changes(name, follow)

    async def subscribe(
        self,
        name: str,
        kinds: Iterable[Kind] | None = None,
        *,
        workflows: Iterable[Runnable[Any] | str] | None = None,
        statuses: Iterable[Status] | None = None,
        max_bytes: int | None = None,
    ) -> None:
        """Creates a subscription that collects the tenant's changes from now on, or replaces its filters.

        `workflows` selects the changes of their runs, and `statuses` narrows those of the kind "wf_run", as in `runs`.
        `kinds` defaults to all but "action", or with `statuses` to "wf_run". Beyond `max_bytes` in a partition, the
        oldest changes become a gap. Without it, a new subscription gets 256 MiB, and an existing one keeps its size.
        """
        await changes.subscribe(self, name, kinds, max_bytes, workflows, statuses)

    async def unsubscribe(self, name: str) -> None:
        """Deletes a subscription with its changes. Raises NotFound."""
        await changes.unsubscribe(self, name)

    async def subscriptions(self) -> list[SubscriptionStatus]:
        """Returns each subscription with its backlog, in the order of their names."""
        await self._feed_readers.flush()
        return await changes.statuses(self)

    @cached_property
    def _feed_readers(self) -> Readers:
        return Readers(self)

    @override
    async def close(self) -> None:
        """Sends the acknowledgements of changes, and closes this event loop's connections. Calls in flight fail."""
        try:
            await self._feed_readers.close()
        finally:
            await super().close()

    async def limits(self) -> list[LimitStatus]:
        """Returns each limit with its settings and its backlog, in the order of their names."""
        return await limits.statuses(self)

    async def limit(self, limit: Limit | str, key: object = None) -> LimitKeyStatus:
        """Returns the holders and the waiters of a limit, or of one of its keys. Raises NotFound."""
        return await limits.key_status(self, limit, key)

    async def set_limit(
        self,
        limit: Limit | str,
        key: object = None,
        *,
        concurrent: int | None = None,
        rate: Rate | None = None,
        reset: bool = False,
        except_overridden: bool = False,
    ) -> None:
        """Overrides the settings of a limit, or of one of its keys. `concurrent=0` pauses it. Raises NotFound.

        The override survives deploys, until a call with `reset` removes it. That also opens a key that a task has
        closed. No permit is revoked. A pause also stops the keys that have their own override, unless it has
        `except_overridden`.
        """
        await limits.override(self, limit, key, concurrent, rate, reset=reset, except_overridden=except_overridden)

    async def get_wf_run(self, id: str | UUID | WfRunId) -> WfRun:
        """Returns a run. As a string, a child run's id is `parent_child`. Raises NotFound if it does not exist."""
        return await self.call("GetWfRun", wf_run_id(id), WfRun)

    async def put_external_event(
        self,
        run: str | UUID | WfRunId,
        event: str,
        content: object = None,
        *,
        guid: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> ExternalEvent:
        """Sends an event to one run. The run need not be waiting for it, or even exist yet.

        Raises AlreadyExists for a second event with the same `guid`, NotFound if the event is not registered,
        InvalidArgument for content of another type, and ValueConversionError for content that cannot be sent.
        """
        request = PutExternalEventRequest(
            wf_run_id=wf_run_id(run),
            external_event_def_id=ExternalEventDefId(name=event),
            guid=None if guid is None else _event_id(event, guid),
            content=await owners.for_run(self, wf_run_id(run), lambda: for_unknown_type(content)),
        )
        await demand_receiver(self, request, needs_receiver)
        return await self.call("PutExternalEvent", request, ExternalEvent)

    async def put_correlated_event(
        self,
        key: str | UUID,
        event: str,
        content: object = None,
        *,
        guid: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> CorrelatedEvent:
        """Publishes an event to every run that waits for it with this key, now or later.

        Raises AlreadyExists if the key already has such an event, NotFound if the event is not registered,
        InvalidArgument if it was registered without a CorrelatedEventConfig or with another content type, and
        ValueConversionError for content that cannot be sent. `guid` is the `id` of `send`.
        """
        value = await owners.for_key(self, event, id_text(key), lambda: for_unknown_type(content))
        request = PutCorrelatedEventRequest(
            key=id_text(key), external_event_def_id=ExternalEventDefId(name=event), content=value
        )
        if guid is not None:
            request.guid = _event_id(event, guid)
            await require_konik(self, "sending an event with an id")
        await demand_receiver(self, request, needs_receiver)
        sent = await self.call("PutCorrelatedEvent", request, CorrelatedEvent)
        if sent.content_differs:
            repetitions.on_other_content(event, request.guid, request.content)
        return sent

    async def register_task_worker(self, request: RegisterTaskWorkerRequest) -> RegisterTaskWorkerResponse:
        """Sends a worker's heartbeat. The response lists the nodes that the worker should poll."""
        # Only a configured address can show that the worker now belongs to a restored cluster.
        first = next(each for each in self._servers.order() if each in self._servers.configured)
        return await self.call("RegisterTaskWorker", request, RegisterTaskWorkerResponse, first=first)

    async def report_task(self, report: ReportTaskRun, *, first: str, timeout_s: float) -> None:
        """Reports the outcome of a task attempt. `first` is the server to try first: the one that delivered it."""
        await self.call("ReportTask", report, Empty, first=first, timeout_s=timeout_s)


def _event_id(event: str, id: str | UUID) -> str:
    if not (text := id_text(id)):
        raise WorkflowError(f"the id of the event {event} is empty. Pass None to send it without one")
    return text


def _refuse_differences(refusal: AlreadyExists, differences: list[str]) -> None:
    if differences:
        message = f"{refusal.message} What differs: {'; '.join(differences)}"
        raise AlreadyExists(refusal.request, refusal.code, message) from None
