"""A blocking client for programs without an event loop. It runs a `Client` in a background thread."""

from collections.abc import AsyncIterator, Coroutine, Iterable, Iterator
from contextlib import suppress
from datetime import timedelta
from typing import Any, Literal, Self, Unpack, cast, overload
from uuid import UUID

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.arguments import NO_CONTENT, require_event
from konik.sdk.client.async_client import Client, Repeating, Runnable, Startable
from konik.sdk.client.blocking import Blocking, parameters_of
from konik.sdk.client.changes import SyncChange
from konik.sdk.client.loop_thread import LoopThread
from konik.sdk.client.open_forms import OpenForm
from konik.sdk.client.start_batches import start_many
from konik.sdk.language.primitives import Event, Request, WorkflowEvent
from konik.sdk.language.streams import Stream
from konik.sdk.options import takes_options
from konik.sdk.resources import migrations
from konik.sdk.resources.long_polls import OnGap, Published
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.runs import Run
from konik.sdk.resources.schedules import Schedule, ScheduleStatus
from konik.sdk.resources.searches import RunFilters
from konik.sdk.resources.stream_readers import OnReset, SyncStreamReader
from konik.sdk.workflow_function import WorkflowFunction

_of_client = Blocking(target=lambda self: self._client, runner=lambda self: self.wait_for)
_of_run = Blocking(target=lambda self: self._run, runner=lambda self: self._client.wait_for)
_of_schedule = Blocking(target=lambda self: self._schedule, runner=lambda self: self._client.wait_for)


class SyncClient:
    """A blocking version of `Client`: `with SyncClient("localhost:2023") as client: …`.

    It takes the arguments of `Client`, is thread-safe, and works on both sides of a fork.
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self._client = Client(*args, **kwargs)
        self._thread = LoopThread(self._client.close)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Calls in other threads, and later calls, raise Unavailable."""
        self._thread.close()

    @property
    def client(self) -> Client:
        """The underlying `Client`. Call its other methods through `wait_for`."""
        return self._client

    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        """Runs an async call and returns its result: `client.wait_for(client.client.get_wf_run(id))`."""
        return self._thread.wait_for(call)

    def iterate[T](self, items: AsyncIterator[T]) -> Iterator[T]:
        """Runs an async iterator, and yields its items."""

        async def advance() -> T:
            return await anext(items)

        with suppress(StopAsyncIteration):
            while True:
                yield self.wait_for(advance())

    def register(self, workflow: WorkflowFunction[..., Any]) -> None:
        """Registers a workflow function, with the tasks, events and child workflows that it needs."""
        self.wait_for(workflow.register(self._client))

    @overload
    def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        migrate: Literal[False] = False,
        from_now_on: Literal[False] = False,
    ) -> list[WfSpec]: ...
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
    @parameters_of(Client.deploy)
    def deploy(self, *args: Any, **kwargs: Any) -> list[WfSpec] | MigrationReport:
        """Makes these workflows and their children the current versions, like `Client.deploy`."""
        client: Any = self._client  # No overload of `deploy` can be chosen for these arguments.
        return cast(list[WfSpec] | MigrationReport, self.wait_for(client.deploy(*args, **kwargs)))

    migrate = _of_client(Client.migrate)
    find = _of_client(Client.find)
    delete_runs = _of_client(Client.delete_runs)
    bulk_jobs = _of_client(Client.bulk_jobs)
    cancel_bulk_job = _of_client(Client.cancel_bulk_job)

    @overload
    def rollback(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        to: str | None = None,
        *,
        force: bool = False,
        from_now_on: Literal[False] = False,
    ) -> WfSpec: ...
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
    def rollback(self, *args: Any, **kwargs: Any) -> MigrationReport | WfSpec:
        """Registers an earlier version again as the current one, like `Client.rollback`."""
        return cast(MigrationReport | WfSpec, self.wait_for(self._client.rollback(*args, **kwargs)))

    undeploy = _of_client(Client.undeploy)

    @overload
    def start[**P, R](
        self, workflow: Repeating[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> SyncSchedule[R]: ...
    @overload
    def start[**P, R](self, workflow: Repeating[P, R], /, *args: P.args, **kwargs: P.kwargs) -> SyncSchedule[R]: ...
    @overload
    def start[**P, R](
        self, workflow: Startable[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> SyncRun[R]: ...
    @overload
    def start[**P, R](self, workflow: Startable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> SyncRun[R]: ...
    def start(self, workflow: Any, /, *args: Any, **kwargs: Any) -> SyncRun[Any] | SyncSchedule[Any]:
        """Starts a run of a workflow or a task with these arguments, and returns without waiting for it.

        With `buy.every("0 8 * * *")`, it creates or updates a schedule instead.
        """
        client: Any = self._client  # No overload of `start` can be chosen for these arguments.
        started: Run[Any] | Schedule[Any] = self.wait_for(client.start(workflow, *args, **kwargs))
        return SyncSchedule(self, started) if isinstance(started, Schedule) else SyncRun(self, started)

    @overload
    def start_many[R](
        self,
        workflow: Startable[..., Coroutine[Any, Any, R]],
        items: Iterable[tuple[Any, ...]],
        /,
    ) -> list[SyncRun[R]]: ...
    @overload
    def start_many[R](self, workflow: Startable[..., R], items: Iterable[tuple[Any, ...]], /) -> list[SyncRun[R]]: ...
    def start_many(self, workflow: Any, items: Iterable[tuple[Any, ...]], /) -> list[SyncRun[Any]]:
        """Starts one run for each tuple of arguments, in few requests, like `Client.start_many`."""
        # The items are read in this thread, because a generator may use its database connection.
        runs = self.wait_for(start_many(self._client, workflow, list(items)))
        return [SyncRun(self, run) for run in runs]

    @overload
    def runs[R](
        self, workflow: Runnable[Coroutine[Any, Any, R]], **filters: Unpack[RunFilters]
    ) -> Iterator[SyncRun[R]]: ...
    @overload
    def runs[R](self, workflow: Runnable[R], **filters: Unpack[RunFilters]) -> Iterator[SyncRun[R]]: ...
    @takes_options
    def runs(self, workflow: Runnable[Any], **filters: Unpack[RunFilters]) -> Iterator[SyncRun[Any]]:
        """Yields the runs of a workflow, the latest first. See `Client.runs` for the filters."""
        found = self._client.runs(workflow, **filters)
        return (SyncRun(self, run) for run in self.iterate(found))

    @overload
    def run[R](self, workflow: Runnable[Coroutine[Any, Any, R]], id: str | UUID) -> SyncRun[R]: ...
    @overload
    def run[R](self, workflow: Runnable[R], id: str | UUID) -> SyncRun[R]: ...
    def run(self, workflow: Runnable[Any], id: str | UUID) -> SyncRun[Any]:
        """Returns the handle of a workflow's run, without calling the cluster."""
        return SyncRun(self, self._client.run(workflow, id))

    @overload
    def schedule[R](self, workflow: Runnable[Coroutine[Any, Any, R]], id: str) -> SyncSchedule[R]: ...
    @overload
    def schedule[R](self, workflow: Runnable[R], id: str) -> SyncSchedule[R]: ...
    def schedule(self, workflow: Runnable[Any], id: str) -> SyncSchedule[Any]:
        """Returns the handle of a workflow's schedule, without calling the cluster."""
        return SyncSchedule(self, self._client.schedule(workflow, id))

    schedules = _of_client(Client.schedules)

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
        self.wait_for(self._client.send(*args, **kwargs))

    @overload
    def interrupt(self, run: SyncRun[Any] | str, event: Event[None], *, needs_receiver: bool = False) -> None: ...
    @overload
    def interrupt[T](
        self, run: SyncRun[Any] | str, event: Event[T], content: T, *, needs_receiver: bool = False
    ) -> None: ...
    def interrupt(
        self, run: SyncRun[Any] | str, event: Event[Any], content: Any = NO_CONTENT, *, needs_receiver: bool = False
    ) -> None:
        """Sends an event to one run. It interrupts the run if the workflow has an `@interrupt` handler for it."""
        require_event(event)
        self.wait_for(
            self._client.interrupt(
                run if isinstance(run, str) else run.id, event, content, needs_receiver=needs_receiver
            )
        )

    def forms(
        self,
        run: SyncRun[Any] | str | None = None,
        *,
        user: str | None = None,
        group: str | None = None,
        children: bool = True,
    ) -> list[OpenForm]:
        """Returns the open forms, like `Client.forms`."""
        id = run if run is None or isinstance(run, str) else run.id
        return self.wait_for(self._client.forms(id, user=user, group=group, children=children))

    def answer(self, run: SyncRun[Any] | str, form: object, user: str | None = None, *, id: str | None = None) -> None:
        """Completes a run's form as `user`, like `Client.answer`. Pass the `id` of the form that the user has seen."""
        self.wait_for(self._client.answer(run if isinstance(run, str) else run.id, form, user, id=id))

    inbox = _of_client(Client.inbox)
    answers = _of_client(Client.answers)
    form = _of_client(Client.form)
    claim_form = _of_client(Client.claim_form)
    release_form = _of_client(Client.release_form)
    assign_form = _of_client(Client.assign_form)
    save_form = _of_client(Client.save_form)
    comment_on_form = _of_client(Client.comment_on_form)
    complete = _of_client(Client.complete)
    queues = _of_client(Client.queues)
    pause_queue = _of_client(Client.pause_queue)
    resume_queue = _of_client(Client.resume_queue)
    abort_queue = _of_client(Client.abort_queue)
    move_queue = _of_client(Client.move_queue)
    incidents = _of_client(Client.incidents)
    incident_runs = _of_client(Client.incident_runs)
    rescue_incident = _of_client(Client.rescue_incident)
    abort_incident = _of_client(Client.abort_incident)
    fail_incident = _of_client(Client.fail_incident)
    repair_incident = _of_client(Client.repair_incident)
    step_counts = _of_client(Client.step_counts)
    step_times = _of_client(Client.step_times)

    def changes(self, name: str, *, follow: bool = True) -> Iterator[SyncChange]:
        """Yields the changes of a subscription that are not acknowledged, like `Client.changes`."""
        return (SyncChange(each, self.wait_for) for each in self.iterate(self._client.changes(name, follow=follow)))

    subscribe = _of_client(Client.subscribe)
    unsubscribe = _of_client(Client.unsubscribe)
    subscriptions = _of_client(Client.subscriptions)
    limits = _of_client(Client.limits)
    limit = _of_client(Client.limit)
    set_limit = _of_client(Client.set_limit)


class SyncRun[R]:
    """The handle of one workflow run. `SyncClient.start` and `SyncClient.run` return it.

    `status` and `is_held` are properties, although they are methods in `Run`. Each read calls the cluster.
    """

    def __init__(self, client: SyncClient, run: Run[R]) -> None:
        self._client, self._run = client, run

    @property
    def id(self) -> str:
        """The run's id as a string."""
        return self._run.id

    @property
    def status(self) -> str:
        """The run's status, such as RUNNING or COMPLETED. `Run.status` describes each."""
        return self._client.wait_for(self._run.status())

    @property
    def is_held(self) -> bool:
        """Whether the run holds a failure, as `@workflow(hold_failures=…)` asks. Its status does not change."""
        return self._client.wait_for(self._run.is_held())

    def result(self, timeout: timedelta | float | None = None) -> R:
        """Waits until the run has finished, and returns the workflow's result. Raises RunFailed or TimeoutError."""
        return self._client.wait_for(self._run.result(timeout))  # If it were derived, pyright would lose `R`.

    ended = _of_run(Run[Any].ended)
    variables = _of_run(Run[Any].variables)
    history = _of_run(Run[Any].history)
    set = _of_run(Run[Any].set)
    rewind = _of_run(Run[Any].rewind)
    migrate = _of_run(Run[Any].migrate)
    event = _of_run(Run[Any].event)

    @overload
    def request[V](
        self, request: Request[None, V], *, timeout: timedelta | float | None = None, id: str | UUID | None = None
    ) -> V: ...
    @overload
    def request[T, V](
        self,
        request: Request[T, V],
        content: T,
        *,
        timeout: timedelta | float | None = None,
        id: str | UUID | None = None,
    ) -> V: ...
    @parameters_of(Run[Any].request)
    def request(self, *args: Any, **kwargs: Any) -> Any:
        """Sends a request to the run's handler for it, and returns the reply, like `Run.request`."""
        return self._client.wait_for(self._run.request(*args, **kwargs))

    def events[T](
        self,
        event: WorkflowEvent[T],
        *,
        after: str | None = None,
        timeout: timedelta | float | None = None,
        follow: bool = True,
        on_gap: OnGap | None = None,
    ) -> Iterator[Published[T]]:
        """Yields the events of this kind that the run publishes, until the run has finished. See `Run.events`."""
        return self._client.iterate(self._run.events(event, after=after, timeout=timeout, follow=follow, on_gap=on_gap))

    def stream[T](
        self,
        stream: Stream[T],
        *,
        after: str | None = None,
        timeout: timedelta | float | None = None,
        on_reset: OnReset | None = None,
        on_gap: OnGap | None = None,
    ) -> SyncStreamReader[T]:
        """Yields the pieces that the run's tasks write, until the run has finished. See `Run.stream`."""
        reader = self._run.stream(stream, after=after, timeout=timeout, on_reset=on_reset, on_gap=on_gap)
        return SyncStreamReader(reader, self._client.iterate)

    stream_url = _of_run(Run[Any].stream_url)
    abort = _of_run(Run[Any].abort)
    terminate = _of_run(Run[Any].terminate)
    erase = _of_run(Run[Any].erase)
    pause = _of_run(Run[Any].pause)
    resume = _of_run(Run[Any].resume)
    rescue = _of_run(Run[Any].rescue)
    fail = _of_run(Run[Any].fail)


class SyncSchedule[R]:
    """The blocking handle of a schedule. `Schedule` describes the errors of its methods.

    `status` is a property, although it is a method in `Schedule`. Each read calls the cluster.
    """

    def __init__(self, client: SyncClient, schedule: Schedule[R]) -> None:
        self._client, self._schedule = client, schedule

    @property
    def id(self) -> str:
        """The schedule's id."""
        return self._schedule.id

    @property
    def status(self) -> ScheduleStatus:
        """The schedule's settings, its next time, its counts and its latest firings."""
        return self._client.wait_for(self._schedule.status())

    pause = _of_schedule(Schedule[Any].pause)
    resume = _of_schedule(Schedule[Any].resume)

    def trigger(self) -> SyncRun[R]:
        """Starts a run now, even while the schedule is paused."""
        return SyncRun(self._client, self._client.wait_for(self._schedule.trigger()))

    backfill = _of_schedule(Schedule[Any].backfill)
    cancel_backfill = _of_schedule(Schedule[Any].cancel_backfill)
    refresh_timezone = _of_schedule(Schedule[Any].refresh_timezone)
    delete = _of_schedule(Schedule[Any].delete)
