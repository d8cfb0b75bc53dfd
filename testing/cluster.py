"""An in-process cluster for tests. It runs workflows and their tasks synchronously, on a simulated clock."""

import json
import secrets
from collections.abc import Callable, Coroutine, Generator, Iterable, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, Literal, Unpack, cast, overload
from uuid import UUID, uuid4

from konik import sdk
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import (
    SearchUserTaskRunRequest,
    UserTaskRunIdList,
)
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, UserTaskRun
from konik.api.pb.webhooks_pb2 import WebhookDelivery
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.sdk import (
    Client,
    DeadlineExceeded,
    Event,
    Request,
    SyncClient,
    SyncRun,
    Task,
    Webhook,
    WithOptions,
    WorkerError,
    Workflow,
    WorkflowFunction,
)
from konik.sdk.arguments import NO_CONTENT, content_for, require_event, require_workflow
from konik.sdk.client import async_client, open_forms, standalone
from konik.sdk.client.blocking import Blocking, parameters_of
from konik.sdk.client.deployment import families, rollouts
from konik.sdk.client.open_forms import FormId, OpenForm
from konik.sdk.client.start_batches import workflow_of
from konik.sdk.ids import wants_random_run_ids, wf_run_id
from konik.sdk.language.attempts import run_blocking
from konik.sdk.language.forms import form_name
from konik.sdk.language.interceptors import Interceptor, checked_interceptors
from konik.sdk.options import takes_options
from konik.sdk.registration.tasks import is_stub
from konik.sdk.registration.workflows import register_served, register_workflows
from konik.sdk.resources import jobs, migrations, owners, repetitions, webhook_deliveries
from konik.sdk.resources.long_polls import put_request, reply_of
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.runs import TypedWorkflow, namespace_of, require_run_of
from konik.sdk.resources.schedules import (
    Repeated,
    put_repeated,
    require_workflow_of,
    schedule_request,
)
from konik.sdk.resources.searches import RunFilters, every_page
from konik.sdk.resources.starts import start_one
from konik.sdk.values.codec.times import require_aware
from konik.sdk.workflow_function import all_with_children, recompiling
from konik.statemachine import meta
from konik.statemachine.security.identity import CallerIdentity
from konik.testing import executed_lines, guests, no_retries
from konik.testing.client import ApplicationClient, ApplicationSyncClient, EngineClient, EngineClock
from konik.testing.engine import Engine
from konik.testing.handles import Run, Schedule, id_of
from konik.testing.worker import InProcessWorker

OPEN = (ASSIGNED, UNASSIGNED)

AnyRun = Run[Any] | sdk.Run[Any] | SyncRun[Any] | str
"""A handle of the test kit or of a client, or a run's id."""

_call = Blocking(target=lambda self: self._client, runner=lambda _: run_blocking)
_command = Blocking(target=lambda self: self._client, runner=lambda self: self._do)
_migration = Blocking(target=lambda self: self._client, runner=lambda self: self._run_migration)


class Cluster:
    """Runs these workflows and tasks, and those that they call, in the test's process.

    A task runs as soon as it is scheduled, with its own function, its mock, or the one that `replace` has set. A failed
    task is retried when `skip` has let its backoff pass. With `retries=False`, its first failure is final. A workflow
    with a body stands in for a declared one of the same name.

    Each cluster compiles the workflows as their modules are then, and has its own ids and idempotency keys.

    Its methods call the SDK's client, and raise the client's errors, such as NotFound. A command returns when the
    tasks that it has made ready have run. During a bulk job, the clock advances as it would on a cluster.
    """

    def __init__(
        self,
        *workflows: WorkflowFunction[..., Any] | Workflow | Task[Any],
        tasks: Iterable[Task[Any]] = (),
        retries: bool = True,
        now: datetime | None = None,
        interceptors: Iterable[Interceptor] = (),
    ) -> None:
        """`tasks` are served too. A `@workflow` function supplies its own, and so does the start of a standalone task.

        `now` is the time at which the clock starts. The default is early on 1 January 1970. `interceptors` surround
        each start and each task.
        """
        self.calls: list[tuple[Any, ...]] = []
        """The task calls so far, each as a tuple of the task's name and its arguments."""
        self.engine = Engine()
        """The underlying state machine, for calls that this class does not wrap."""
        _make_unique(self.engine)
        if now is not None:
            self.engine.now_ms = int(require_aware(now).timestamp() * 1000)
        if wants_random_run_ids():
            self.engine.view.put(meta.RANDOM_RUN_IDS_KEY, b"")
        self._retries = retries
        if not retries:
            self.engine.adapt = no_retries.of_standalone_task
        self._worker = InProcessWorker(self.engine, on_call=lambda call: self.calls.append(call))
        self._worker.interceptors = interceptors = checked_interceptors(interceptors)
        self._work = self._worker.work
        self._clock = EngineClock(self.engine, self._worker)
        self._client = EngineClient(self.engine, clock=self._clock, adapt=self._adapt, interceptors=interceptors)
        flows = [each for each in workflows if not isinstance(each, Task)]
        self._compile(flows)
        run_blocking(self._register(flows, [*(each for each in workflows if isinstance(each, Task)), *tasks]))

    def _compile(self, workflows: Iterable[object]) -> None:
        """Compiles the workflows as their modules are now, with the real tasks in place of their mocks."""
        functions = [flow for flow in workflows if isinstance(flow, WorkflowFunction)]
        with self._worker.patches.lifted(flow.function for flow in functions), _compiling_again():
            all_with_children(functions)

    async def _register(
        self, workflows: Sequence[WorkflowFunction[..., Any] | Workflow], tasks: Iterable[Task[Any]]
    ) -> None:
        """Of two workflow functions or tasks with one name, the first is used. Their compatibility is not checked."""
        given = [each for each in workflows if not isinstance(each, Workflow)]
        functions = _by_name(families.in_order(given))
        own = _by_name(tasks := list(tasks))
        _require_no_namesakes(tasks)
        _require_no_namesakes(
            task for flow in functions for task in flow.compiled.tasks if all(task.name != x.name for x in own)
        )
        await register_served(self._client, own)
        await register_workflows(self._client, [each.compiled for each in functions], force=True)
        for each in workflows:
            if isinstance(each, Workflow):
                await each.register(self._client)
        for task in _by_name([*own, *(task for each in functions for task in each.compiled.tasks)]):
            self._worker.serve(task)

    def client(self) -> Client:
        """Returns a `Client` of this cluster, to pass to the code under test."""
        return ApplicationClient(self.engine, self._worker, self._clock, self._adapt)

    def sync_client(self) -> SyncClient:
        """Returns a `SyncClient` of this cluster, like `client`."""
        return ApplicationSyncClient(self.client())

    def _adapt(self, request: PutWfSpecRequest) -> PutWfSpecRequest:
        """Returns the WfSpec to register in place of this one."""
        guests.provide_public_url(self.engine, request)
        return request if self._retries else no_retries.of_workflow(request)

    @overload
    def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        migrate: Literal[False] = False,
        from_now_on: Literal[False] = False,
    ) -> None: ...
    @overload
    def deploy(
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
    def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        from_now_on: Literal[True],
        accept: Iterable[str] = (),
        dry_run: bool = False,
        reason: str = "",
    ) -> MigrationReport: ...
    def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        migrate: bool = False,
        from_now_on: bool = False,
        accept: Iterable[str] = (),
        dry_run: bool = False,
        on_progress: migrations.OnProgress | None = None,
        reason: str = "",
    ) -> MigrationReport | None:
        """Makes new code the current version while runs are in flight, like `Client.deploy`. Raises DeployError.

        Live runs keep their versions, unless `migrate` or `from_now_on`. Their calls go to the new task functions, as
        after a restart of all workers. A task that is defined again also loses the function that `replace` has set.
        When it returns, the runs that can switch where they wait have done so.
        """

        def restart_workers() -> None:
            for task in (task for each in workflows for task in each.tasks):
                before = self._worker.tasks.get(task.name, task)
                self._worker.serve(task)
                if _options(before) != _options(task):  # Jobs take their options from the worker.
                    run_blocking(register_served(self._client, [task.declared]))
            self._work()

        self._compile(workflows)
        run_blocking(register_served(self._client, list(self._worker.tasks.values())))
        options = rollouts.Options(force, from_now_on, accept, dry_run, migrate, on_progress, reason=reason)
        deploying = rollouts.deploy(self._client, workflows, options, restart_workers)
        result = run_blocking(deploying)
        self._finish_switches()
        return result if isinstance(result, MigrationReport) else None

    migrate = _migration(Client.migrate)

    def _run_migration[T](self, migrating: Coroutine[Any, Any, T]) -> T:
        report = run_blocking(migrating)
        self._finish_switches()
        return report

    @overload
    def rollback(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        to: str | None = None,
        *,
        force: bool = False,
        from_now_on: Literal[False] = False,
    ) -> None: ...
    @overload
    def rollback(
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
    @parameters_of(Client.rollback)
    def rollback(self, *args: Any, **kwargs: Any) -> MigrationReport | None:
        """Makes an earlier version the current one again, like `Client.rollback`. The tasks keep their functions."""
        result = run_blocking(self._client.rollback(*args, **kwargs))
        self._finish_switches()
        return result if isinstance(result, MigrationReport) else None

    def _finish_switches(self) -> None:
        """Unlike a client, the kit waits for the job of a change from now on, so that a test need not."""
        self._do(jobs.finish_switches(self._client))

    undeploy = _call(Client.undeploy)

    def replace[**P, R](self, task: Task[Callable[P, R]], by: Callable[P, R]) -> None:
        """Replaces a task's function, for example with a mock, for all later calls."""
        self._worker.replace(task, by)

    @overload
    def start[**P, R](
        self, workflow: async_client.Repeating[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Schedule[R]: ...
    @overload
    def start[**P, R](
        self, workflow: async_client.Repeating[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> Schedule[R]: ...
    @overload
    def start[**P, R](
        self, workflow: async_client.Startable[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Run[R]: ...
    @overload
    def start[**P, R](self, workflow: async_client.Startable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> Run[R]: ...
    def start(self, workflow: Any, /, *args: Any, **kwargs: Any) -> Run[Any] | Schedule[Any]:
        """Starts a run, and advances it until it finishes or waits. With `buy.every(…)`, it creates a schedule."""
        self._prepare(workflow)
        started: WorkflowFunction[..., Any] | WithOptions[..., Any] | Repeated[..., Any]
        require_workflow(started := standalone.startable(workflow))
        if isinstance(started, Repeated):
            request = schedule_request(self._client, started, *args, **kwargs)
            created = self._do(put_repeated(self._client, request, started))
            return self._schedule(started.workflow, created.wf_spec_id.name, created.id.id)
        run = self._do(start_one(self._client, started, *args, **kwargs))
        return self._handle(started.workflow if isinstance(started, WithOptions) else started, id_of(run))

    @overload
    def start_many[R](
        self, workflow: async_client.Startable[..., Coroutine[Any, Any, R]], items: Iterable[tuple[Any, ...]], /
    ) -> list[Run[R]]: ...
    @overload
    def start_many[R](
        self, workflow: async_client.Startable[..., R], items: Iterable[tuple[Any, ...]], /
    ) -> list[Run[R]]: ...
    def start_many(self, workflow: Any, items: Iterable[tuple[Any, ...]], /) -> list[Run[Any]]:
        """Starts one run for each tuple of arguments, like `Client.start_many`, and advances them."""
        self._prepare(workflow)
        try:
            runs: list[sdk.Run[Any]] = run_blocking(self._client.start_many(workflow, items))
        finally:
            self._work()  # After StartsFailed, some runs exist.
        typed = workflow_of(workflow)
        return [self._handle(typed, id_of(run)) for run in runs]

    def _prepare(self, started: object) -> None:
        """Serves a standalone task, unless the kit has a function for its name."""
        if (task := standalone.task_in(started)) is not None:
            if (served := self._worker.tasks.get(task.name)) is None or is_stub(served):
                self._worker.serve(task.declared)
            run_blocking(standalone.prepare(self._client, started))
            self._worker.withdraw()

    @overload
    def run[R](self, workflow: async_client.Runnable[Coroutine[Any, Any, R]], id: str | UUID) -> Run[R]: ...
    @overload
    def run[R](self, workflow: async_client.Runnable[R], id: str | UUID) -> Run[R]: ...
    def run(self, workflow: async_client.Runnable[Any], id: str | UUID) -> Run[Any]:
        """Returns the handle of a workflow's run. Raises NotFound if none has the id, or WorkflowError."""
        require_workflow(typed := standalone.typed(workflow))
        return self._handle(typed, require_run_of(typed, run_blocking(self._client.get_wf_run(id))).id)

    @overload
    def schedule[R](self, workflow: async_client.Runnable[Coroutine[Any, Any, R]], id: str) -> Schedule[R]: ...
    @overload
    def schedule[R](self, workflow: async_client.Runnable[R], id: str) -> Schedule[R]: ...
    def schedule(self, workflow: async_client.Runnable[Any], id: str) -> Schedule[Any]:
        """Returns the handle of a workflow's schedule."""
        run_blocking(require_workflow_of(self._client, id, typed := standalone.typed(workflow)))
        return self._schedule(typed, typed.name, id)

    schedules = _call(Client.schedules)

    def _schedule(self, workflow: TypedWorkflow | None, name: str, id: str) -> Schedule[Any]:
        return Schedule(self.engine, id, name, lambda run: self._handle(workflow, run), self._work)

    def _handle(self, workflow: TypedWorkflow | None, id: WfRunId) -> Run[Any]:
        if workflow is None:
            return Run(self.engine, id, work=self._work, clock=self._clock)
        is_task = isinstance(workflow, standalone.TaskWorkflow)
        places: Mapping[str, str] = {} if is_task else cast(WorkflowFunction[..., Any], workflow).compiled.places
        return Run(self.engine, id, workflow.returns, places, workflow, work=self._work, clock=self._clock)

    def run_wf(
        self, name: str, variables: Mapping[str, object] | None = None, *, parent: Run[Any] | None = None
    ) -> Run[Any]:
        """Starts a run of a workflow made with the builder, with values for its variables."""
        run = self._do(self._client.run_wf(name, variables, parent=None if parent is None else parent.id))
        return Run(self.engine, run.id, work=self._work, clock=self._clock)

    @overload
    def runs[R](
        self, workflow: async_client.Runnable[Coroutine[Any, Any, R]], **filters: Unpack[RunFilters]
    ) -> list[Run[R]]: ...
    @overload
    def runs[R](self, workflow: async_client.Runnable[R], **filters: Unpack[RunFilters]) -> list[Run[R]]: ...
    @takes_options
    def runs(self, workflow: async_client.Runnable[Any], **filters: Unpack[RunFilters]) -> list[Run[Any]]:
        """Returns the runs of a workflow, the latest first. See `Client.runs` for the filters.

        Runs that started without a `skip` between them have the same start time, and no defined order.
        """

        async def search() -> list[Run[Any]]:
            found = self._client.runs(workflow, **filters)
            return [self._handle(standalone.typed(workflow), id_of(run)) async for run in found]

        return run_blocking(search())

    @overload
    def send(
        self, event: Event[None], key: object, *, id: str | UUID | None = None, needs_receiver: bool = False
    ) -> None: ...
    @overload
    def send[T](
        self, event: Event[T], key: object, content: T, *, id: str | UUID | None = None, needs_receiver: bool = False
    ) -> None: ...
    @parameters_of(Client.send)
    def send(self, *args: Any, **kwargs: Any) -> None:
        """Publishes an event to the runs that wait for it with this key, now or later, like `Client.send`."""
        self._do(self._client.send(*args, **kwargs))

    def deliver(
        self, webhook: Webhook, payload: object, *, id: str | None = None, github_event: str | None = None
    ) -> str:
        """Returns "delivered", "waiting", "ignored" or "failed". A repeated delivery has the same `id`."""
        body = json.dumps(payload).encode()
        id = id or uuid4().hex
        send = partial(webhook_deliveries.deliver, self._client, webhook.name, id, body, github_event or "")
        if (delivery := self._do(send())).state == WebhookDelivery.WAITING:
            delivery = self._do(send())  # A repetition tells what its class has made of it since.
        return WebhookDelivery.State.Name(delivery.state).lower()

    @overload
    def interrupt(self, run: AnyRun, event: Event[None], *, needs_receiver: bool = False) -> None: ...
    @overload
    def interrupt[T](self, run: AnyRun, event: Event[T], content: T, *, needs_receiver: bool = False) -> None: ...
    def interrupt(
        self, run: AnyRun, event: Event[Any], content: Any = NO_CONTENT, *, needs_receiver: bool = False
    ) -> None:
        """Sends an event to one run, and interrupts that run."""
        require_event(event)
        self._do(self._client.interrupt(self._remote(run), event, content, needs_receiver=needs_receiver))

    @overload
    def request[R](self, run: Run[Any], request: Request[None, R], *, id: str | UUID | None = None) -> R: ...
    @overload
    def request[T, R](
        self, run: Run[Any], request: Request[T, R], content: T, *, id: str | UUID | None = None
    ) -> R: ...
    def request[R](
        self, run: Run[Any], request: Request[Any, R], content: Any = NO_CONTENT, *, id: str | UUID | None = None
    ) -> R:
        """Sends a request to the run's handler for it, and returns the reply or raises the handler's exception.

        Raises TimeoutError if the handler waits, or the run is paused. The same `id` then fetches the reply later.
        """
        content = content_for(request, content)
        message = run_blocking(owners.for_run(self._client, run.id, lambda: put_request(run.id, request, content, id)))
        sent = self._do(self._client.call("PutRequest", message, ExternalEvent))
        repetitions.on_requested(message, sent)
        try:
            handler = run_blocking(self._client.call("AwaitReply", sent.id, ThreadRun))
        except DeadlineExceeded as error:
            raise TimeoutError(error.message) from None
        return reply_of(handler, request, namespace_of(run.workflow))

    @contextmanager
    def called_by(self, name: str, *, ignore_case: bool = False) -> Generator[None]:
        """Makes this name the authenticated caller in the block. `started_by()` and `Answer.caller` give it.

        `ignore_case` is the listener's setting of that name.
        """
        caller = CallerIdentity(name.lower(), ignores_case=True).pack() if ignore_case else name
        outer, self.engine.principal = self.engine.principal, caller
        try:
            yield
        finally:
            self.engine.principal = outer

    def forms(
        self, run: AnyRun | None = None, *, user: str | None = None, group: str | None = None, children: bool = True
    ) -> list[OpenForm]:
        """Returns the open forms, like `Client.forms`."""
        remote = None if run is None else self._remote(run)
        return run_blocking(self._client.forms(remote, user=user, group=group, children=children))

    def answer(self, form: object, user: str = "somebody", *, id: str | None = None, link: str | None = None) -> None:
        """Completes the form with this `id` as `user`, like `Client.answer`, or the form of a `link` as its guest.

        Without either, it takes the oldest open form of this class, and raises LookupError if there is none.
        """
        if link is not None:
            return self._do(guests.answer(self._client, self.engine, link, form))
        if id is None:
            request = SearchUserTaskRunRequest(user_task_def_name=form_name(type(form)))
            found = run_blocking(every_page(self._client, "SearchUserTaskRun", request, UserTaskRunIdList))
            asked = (self.engine.get("GetUserTaskRun", each, UserTaskRun) for each in found)
            if (oldest := next((each for each in asked if each.status in OPEN), None)) is None:
                raise LookupError(f"no run has an open form {type(form).__name__}")
            id = str(FormId.of(oldest))
        self._do(open_forms.complete(self._client, FormId.parse(id), form, user))

    inbox = _call(Client.inbox)
    answers = _call(Client.answers)
    form = _call(Client.form)
    claim_form = _command(Client.claim_form)
    release_form = _command(Client.release_form)
    assign_form = _command(Client.assign_form)
    save_form = _command(Client.save_form)
    comment_on_form = _command(Client.comment_on_form)
    complete = _command(Client.complete)

    def abort(self, run: AnyRun, reason: str = "") -> None:
        """Raises `Aborted` in the run, and runs its `finally` blocks and compensations.

        To abort a run during a task, call this from that task: `cluster.abort(task_context().wf_run_id)`.
        """
        self._do(self._remote(run).abort(reason))

    def terminate(self, run: AnyRun, reason: str = "", *, kill: bool = False) -> None:
        """Ends the run and its awaited child workflows at once. No `finally` block and no compensation runs."""
        self._do(self._remote(run).terminate(reason, kill=kill))

    def pause(self, run: AnyRun, reason: str = "") -> None:
        """Starts no further step in the run or its awaited child workflows until `resume`."""
        self._do(self._remote(run).pause(reason))

    def resume(self, run: AnyRun, reason: str = "") -> None:
        """Resumes a paused run, and advances it until it finishes or waits."""
        self._do(self._remote(run).resume(reason))

    def _remote(self, run: AnyRun) -> sdk.Run[Any]:
        """Returns the client's handle of the run."""
        return sdk.Run(self._client, wf_run_id(run if isinstance(run, str) else run.id), object)

    def _do[T](self, command: Coroutine[Any, Any, T]) -> T:
        """Runs a command of the client, and then the tasks that it has made ready."""
        answer = run_blocking(command)
        self._work()
        return answer

    find = _call(Client.find)
    queues = _call(Client.queues)
    pause_queue = _call(Client.pause_queue)
    resume_queue = _command(Client.resume_queue)
    abort_queue = _call(Client.abort_queue)
    move_queue = _command(Client.move_queue)
    incidents = _call(Client.incidents)
    incident_runs = _call(Client.incident_runs)
    rescue_incident = _call(Client.rescue_incident)
    abort_incident = _call(Client.abort_incident)
    fail_incident = _call(Client.fail_incident)
    repair_incident = _command(Client.repair_incident)
    step_counts = _call(Client.step_counts)
    step_times = _call(Client.step_times)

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
        self._clock.skip(time)


@contextmanager
def _compiling_again() -> Generator[None]:
    """An earlier test may have compiled the same workflows under other patches."""
    with recompiling(), executed_lines.probing():
        yield


def _make_unique(engine: Engine) -> None:
    """Ids and idempotency keys derive from the secret and from the numbers of commands. Two tests must share none."""
    engine.number = secrets.randbits(62)
    engine.view.put(meta.SECRET_KEY, secrets.token_bytes(meta.SECRET_BYTES))


def _options(task: Task[Any]) -> tuple[object, ...]:
    declared = task.declared
    return declared.retry_policy, declared.timeout, declared.queue, declared.permits


def _require_no_namesakes(tasks: Iterable[Task[Any]]) -> None:
    """Raises WorkerError for the tasks that the workers of a cluster cannot serve together."""
    modules: dict[str, str] = {}
    for task in (task for task in tasks if task.has_default_name and not is_stub(task)):
        if (other := modules.setdefault(task.name, module := task.function.__module__)) != module:
            raise WorkerError(
                f"the task {task.name} is defined in {other} and in {module}; give one another name: @task(name='…')"
            )


def _by_name[Named: Task[Any] | WorkflowFunction[..., Any]](definitions: Iterable[Named]) -> list[Named]:
    """Returns the first definition of each name."""
    first: dict[str, Named] = {}
    for each in definitions:
        first.setdefault(each.name, each)
    return list(first.values())
