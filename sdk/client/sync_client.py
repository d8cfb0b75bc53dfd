"""A blocking client for programs without an event loop. It runs a `Client` in a background thread."""

from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime, timedelta
from types import TracebackType
from typing import Any, Generic, Literal, ParamSpec, Self, TypeVar, Unpack, overload
from uuid import UUID

from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.arguments import require_event
from konik.sdk.client.async_client import Client, Runnable, Startable
from konik.sdk.client.changes import Kind, SubscriptionStatus, SyncChange
from konik.sdk.client.deployment import rollouts
from konik.sdk.client.incidents import Incident, OnProgress, Resolution, StepCount
from konik.sdk.client.loop_thread import LoopThread
from konik.sdk.client.open_forms import OpenForm
from konik.sdk.client.start_batches import start_many
from konik.sdk.deprecation import warn_deprecated
from konik.sdk.language.limits import Limit, Rate
from konik.sdk.language.primitives import Event, Request, WorkflowEvent
from konik.sdk.language.streams import Stream
from konik.sdk.language.tasks import RepeatedTask, Task, TaskStart
from konik.sdk.options import takes_options
from konik.sdk.resources import migrations
from konik.sdk.resources.jobs import BulkJob
from konik.sdk.resources.limits import LimitKeyStatus, LimitStatus
from konik.sdk.resources.long_polls import Published
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.repairs import Step
from konik.sdk.resources.runs import INSTEAD_OF_CANCEL, Run
from konik.sdk.resources.schedules import Repeated, Schedule, ScheduleStatus
from konik.sdk.resources.searches import RunFilters, Status
from konik.sdk.resources.starts import WithOptions
from konik.sdk.resources.stream_readers import ADDRESS_LIFETIME, OnReset, SyncStreamReader
from konik.sdk.workflow_function import WorkflowFunction

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")
V = TypeVar("V")


class SyncClient:
    """A blocking version of `Client`: `with SyncClient("localhost:2023") as client: …`.

    It takes the arguments of `Client`, is thread-safe, and works on both sides of a fork.
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self._client = Client(*args, **kwargs)
        self._thread = LoopThread(self._client.close)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Calls in other threads, and later calls, raise Unavailable."""
        self._thread.close()

    @property
    def client(self) -> Client:
        """The underlying `Client`. Call its other methods through `wait_for`."""
        return self._client

    def wait_for(self, call: Coroutine[Any, Any, T]) -> T:
        """Runs an async call and returns its result: `client.wait_for(client.client.get_wf_run(id))`."""
        return self._thread.wait_for(call)

    def iterate(self, items: AsyncIterator[T]) -> Iterator[T]:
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
    ) -> MigrationReport: ...
    @overload
    def deploy(
        self,
        *workflows: WorkflowFunction[..., Any],
        force: bool = False,
        from_now_on: Literal[True],
        accept: Iterable[str] = (),
        dry_run: bool = False,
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
    ) -> list[WfSpec] | MigrationReport:
        """Makes these workflows and their children the current versions, like `Client.deploy`."""
        options = rollouts.Options(force, from_now_on, accept, dry_run, migrate, on_progress)
        return self.wait_for(rollouts.deploy(self._client, workflows, options))

    def migrate(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        *,
        accept: Iterable[str] = (),
        dry_run: bool = False,
        failed: bool = False,
        from_now_on: bool = False,
        on_progress: migrations.OnProgress | None = None,
    ) -> MigrationReport:
        """Moves the live runs of a workflow to its current version, like `Client.migrate`."""
        return self.wait_for(
            self._client.migrate(
                workflow,
                accept=accept,
                dry_run=dry_run,
                failed=failed,
                from_now_on=from_now_on,
                on_progress=on_progress,
            )
        )

    def bulk_jobs(self) -> list[BulkJob]:
        """Returns the running bulk jobs and the latest that have ended, like `Client.bulk_jobs`."""
        return self.wait_for(self._client.bulk_jobs())

    def cancel_bulk_job(self, id: str) -> BulkJob:
        """Stops a bulk job, like `Client.cancel_bulk_job`."""
        return self.wait_for(self._client.cancel_bulk_job(id))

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
    ) -> MigrationReport: ...
    def rollback(
        self,
        workflow: WorkflowFunction[..., Any] | str,
        to: str | None = None,
        *,
        force: bool = False,
        from_now_on: bool = False,
        accept: Iterable[str] = (),
        dry_run: bool = False,
    ) -> MigrationReport | WfSpec:
        """Registers an earlier version again as the current one, like `Client.rollback`."""
        options = rollouts.Options(force, from_now_on, accept, dry_run)
        return self.wait_for(rollouts.roll_back(self._client, workflow, to, options))

    def undeploy(
        self, workflow: WorkflowFunction[..., Any] | str, version: str | None = None, *, force: bool = False
    ) -> None:
        """Deletes one or all versions of a workflow, unless runs need them, like `Client.undeploy`."""
        self.wait_for(self._client.undeploy(workflow, version, force=force))

    @overload
    def start(
        self, workflow: Repeated[P, Coroutine[Any, Any, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> "SyncSchedule[R]": ...
    @overload
    def start(self, workflow: Repeated[P, R], /, *args: P.args, **kwargs: P.kwargs) -> "SyncSchedule[R]": ...
    @overload
    def start(
        self,
        workflow: WorkflowFunction[P, Coroutine[Any, Any, R]] | WithOptions[P, Coroutine[Any, Any, R]],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> "SyncRun[R]": ...
    @overload
    def start(
        self, workflow: WorkflowFunction[P, R] | WithOptions[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> "SyncRun[R]": ...
    @overload
    def start(
        self, task: RepeatedTask[Callable[P, Coroutine[Any, Any, R]]], /, *args: P.args, **kwargs: P.kwargs
    ) -> "SyncSchedule[R]": ...
    @overload
    def start(self, task: RepeatedTask[Callable[P, R]], /, *args: P.args, **kwargs: P.kwargs) -> "SyncSchedule[R]": ...
    @overload
    def start(
        self,
        task: Task[Callable[P, Coroutine[Any, Any, R]]] | TaskStart[Callable[P, Coroutine[Any, Any, R]]],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> "SyncRun[R]": ...
    @overload
    def start(
        self, task: Task[Callable[P, R]] | TaskStart[Callable[P, R]], /, *args: P.args, **kwargs: P.kwargs
    ) -> "SyncRun[R]": ...
    def start(self, workflow: Any, /, *args: Any, **kwargs: Any) -> "SyncRun[Any] | SyncSchedule[Any]":
        """Starts a run of a workflow or a task with these arguments, and returns without waiting for it.

        With `buy.every("0 8 * * *")`, it creates or updates a schedule instead.
        """
        client: Any = self._client  # No overload of `start` can be chosen for these arguments.
        started: Run[Any] | Schedule[Any] = self.wait_for(client.start(workflow, *args, **kwargs))
        return SyncSchedule(self, started) if isinstance(started, Schedule) else SyncRun(self, started)

    @overload
    def start_many(
        self,
        workflow: Startable[Coroutine[Any, Any, R]],
        items: Iterable[tuple[Any, ...]],
        /,
    ) -> "list[SyncRun[R]]": ...
    @overload
    def start_many(self, workflow: Startable[R], items: Iterable[tuple[Any, ...]], /) -> "list[SyncRun[R]]": ...
    def start_many(self, workflow: Any, items: Iterable[tuple[Any, ...]], /) -> "list[SyncRun[Any]]":
        """Starts one run for each tuple of arguments, in few requests, like `Client.start_many`."""
        # The items are read in this thread, because a generator may use its database connection.
        runs = self.wait_for(start_many(self._client, workflow, list(items)))
        return [SyncRun(self, run) for run in runs]

    @overload
    def runs(
        self, workflow: Runnable[Coroutine[Any, Any, R]], **filters: Unpack[RunFilters]
    ) -> "Iterator[SyncRun[R]]": ...
    @overload
    def runs(self, workflow: Runnable[R], **filters: Unpack[RunFilters]) -> "Iterator[SyncRun[R]]": ...
    @takes_options
    def runs(self, workflow: Runnable[Any], **filters: Unpack[RunFilters]) -> "Iterator[SyncRun[Any]]":
        """Yields the runs of a workflow, the latest first. See `Client.runs` for the filters."""
        found = self._client.runs(workflow, **filters)
        return (SyncRun(self, run) for run in self.iterate(found))

    @overload
    def run(self, workflow: Runnable[Coroutine[Any, Any, R]], id: str | UUID) -> "SyncRun[R]": ...
    @overload
    def run(self, workflow: Runnable[R], id: str | UUID) -> "SyncRun[R]": ...
    def run(self, workflow: Runnable[Any], id: str | UUID) -> "SyncRun[Any]":
        """Returns the handle of a workflow's run, without calling the cluster."""
        return SyncRun(self, self._client.run(workflow, id))

    @overload
    def schedule(self, workflow: Runnable[Coroutine[Any, Any, R]], id: str) -> "SyncSchedule[R]": ...
    @overload
    def schedule(self, workflow: Runnable[R], id: str) -> "SyncSchedule[R]": ...
    def schedule(self, workflow: Runnable[Any], id: str) -> "SyncSchedule[Any]":
        """Returns the handle of a workflow's schedule, without calling the cluster."""
        return SyncSchedule(self, self._client.schedule(workflow, id))

    def schedules(self, workflow: Runnable[Any] | None = None) -> list[ScheduleStatus]:
        """Returns the status of each schedule of the workflow, or of all workflows, in the order of their ids."""
        return self.wait_for(self._client.schedules(workflow))

    def send(self, event: Event[T], key: object, content: T, *, id: str | UUID | None = None) -> None:
        """Publishes an event to the runs that wait for it with this key, now or later. A repeated `id` is ignored."""
        self.wait_for(self._client.send(event, key, content, id=id))

    def interrupt(self, run: "SyncRun[Any] | str", event: Event[T], content: T) -> None:
        """Sends an event to one run. It interrupts the run if the workflow has an `@interrupt` handler for it."""
        require_event(event)
        self.wait_for(self._client.interrupt(run if isinstance(run, str) else run.id, event, content))

    def forms(
        self, run: "SyncRun[Any] | str | None" = None, *, user: str | None = None, group: str | None = None
    ) -> list[OpenForm]:
        """Returns the open forms, the oldest first: all, or only those of this run, this user and this group."""
        id = run if run is None or isinstance(run, str) else run.id
        return self.wait_for(self._client.forms(id, user=user, group=group))

    def answer(self, run: "SyncRun[Any] | str", form: object, user: str, *, id: str | None = None) -> None:
        """Completes a run's form as `user`, like `Client.answer`. Pass the `id` of the form that the user has seen."""
        self.wait_for(self._client.answer(run if isinstance(run, str) else run.id, form, user, id=id))

    def complete(self, token: str, result: object = None, *, task: Task[Any] | None = None) -> None:
        """Finishes the task that has handed out this token, like `Client.complete`."""
        self.wait_for(self._client.complete(token, result, task=task))

    def incidents(self, workflow: Runnable[Any] | str | None = None) -> list[Incident]:
        """Returns the failed and retrying runs, grouped by workflow, step and error. The largest group is first.

        Raises WorkflowError if the workflow is not registered and has no incidents.
        """
        return self.wait_for(self._client.incidents(workflow))

    def incident_runs(self, incident: Incident, limit: int = 1_000) -> list[str]:
        """Returns the ids of the runs that the incident has now, oldest first."""
        return self.wait_for(self._client.incident_runs(incident, limit))

    def rescue_incident(
        self, incident: Incident, *, skip: bool = False, on_progress: OnProgress | None = None
    ) -> Resolution:
        """Retries the failed step of every run of the incident, or with `skip` continues after that step.

        Retrying runs make their next attempt now. It returns once every run has resumed or refused, and calls
        `on_progress` meanwhile. The cluster does the work as a bulk job, which continues if the caller stops waiting.
        """
        return self.wait_for(self._client.rescue_incident(incident, skip=skip, on_progress=on_progress))

    def abort_incident(
        self, incident: Incident, reason: str = "", *, on_progress: OnProgress | None = None
    ) -> Resolution:
        """Aborts every run of the incident, as a bulk job like `rescue_incident`.

        Failed runs have already ended. They leave the incident, and keep their status and history.
        """
        return self.wait_for(self._client.abort_incident(incident, reason, on_progress=on_progress))

    def fail_incident(self, incident: Incident, *, on_progress: OnProgress | None = None) -> Resolution:
        """Lets every held run of the incident fail, as a bulk job like `rescue_incident`. It needs REPAIR."""
        return self.wait_for(self._client.fail_incident(incident, on_progress=on_progress))

    def repair_incident(
        self,
        incident: Incident,
        *,
        set: Mapping[str, object] | None = None,
        rewind: "Step | None" = None,
        compensate: bool = False,
        migrate: bool = False,
        accept: Iterable[str] = (),
        on_progress: OnProgress | None = None,
    ) -> Resolution:
        """Sets variables of every run of the incident, or rewinds or migrates it, like `Client.repair_incident`."""
        return self.wait_for(
            self._client.repair_incident(
                incident,
                set=set,
                rewind=rewind,
                compensate=compensate,
                migrate=migrate,
                accept=accept,
                on_progress=on_progress,
            )
        )

    def step_counts(self, workflow: Runnable[Any] | str) -> list[StepCount]:
        """Returns how many runs wait, retry or have failed at each step of the workflow."""
        return self.wait_for(self._client.step_counts(workflow))

    def changes(self, name: str, *, follow: bool = True) -> Iterator[SyncChange]:
        """Yields the changes of a subscription that are not acknowledged, like `Client.changes`."""
        return (SyncChange(each, self.wait_for) for each in self.iterate(self._client.changes(name, follow=follow)))

    def subscribe(
        self,
        name: str,
        kinds: Iterable[Kind] | None = None,
        *,
        workflows: Iterable[Runnable[Any] | str] | None = None,
        statuses: Iterable[Status] | None = None,
        max_bytes: int | None = None,
    ) -> None:
        """Creates a subscription to the tenant's changes, or replaces its settings, like `Client.subscribe`."""
        self.wait_for(self._client.subscribe(name, kinds, workflows=workflows, statuses=statuses, max_bytes=max_bytes))

    def unsubscribe(self, name: str) -> None:
        """Deletes a subscription with its changes. Raises NotFound."""
        self.wait_for(self._client.unsubscribe(name))

    def subscriptions(self) -> list[SubscriptionStatus]:
        """Returns each subscription with its backlog, in the order of their names."""
        return self.wait_for(self._client.subscriptions())

    def limits(self) -> list[LimitStatus]:
        """Returns each limit with its settings and its backlog, in the order of their names."""
        return self.wait_for(self._client.limits())

    def limit(self, limit: Limit | str, key: object = None) -> LimitKeyStatus:
        """Returns the holders and the waiters of a limit, or of one of its keys. Raises NotFound."""
        return self.wait_for(self._client.limit(limit, key))

    def set_limit(
        self,
        limit: Limit | str,
        key: object = None,
        *,
        concurrent: int | None = None,
        rate: Rate | None = None,
        reset: bool = False,
    ) -> None:
        """Overrides the settings of a limit, or of one of its keys. `concurrent=0` pauses it. Raises NotFound.

        The override survives deploys, until a call with `reset` removes it. No permit is revoked.
        """
        self.wait_for(self._client.set_limit(limit, key, concurrent=concurrent, rate=rate, reset=reset))


class SyncRun(Generic[R]):
    """The handle of one workflow run. `SyncClient.start` and `SyncClient.run` return it."""

    def __init__(self, client: SyncClient, run: Run[R]) -> None:
        self._client, self._run = client, run

    @property
    def id(self) -> str:
        """The run's id as a string."""
        return self._run.id

    @property
    def status(self) -> str:
        """The run's status.

        It is RUNNING, COMPLETED, HALTED while paused, ERROR after a technical error, or EXCEPTION after a business
        error or an abort.
        """
        return self._client.wait_for(self._run.status())

    @property
    def is_held(self) -> bool:
        """Whether the run holds a failure, as `@workflow(hold_failures=…)` asks. Its status does not change."""
        return self._client.wait_for(self._run.is_held())

    def result(self, timeout: timedelta | float | None = None) -> R:
        """Waits until the run has finished, and returns the workflow's result. Raises RunFailed or TimeoutError."""
        return self._client.wait_for(self._run.result(timeout))

    def ended(self, timeout: timedelta | float | None = None) -> WfRun:
        """Waits until the run has finished with any status, and returns its WfRun. Raises TimeoutError."""
        return self._client.wait_for(self._run.ended(timeout))

    def variables(self, *, at: "Step | None" = None) -> dict[str, Any]:
        """Returns the inputs and variables of the workflow's body, now or `at` a step, like `Run.variables`."""
        return self._client.wait_for(self._run.variables(at=at))

    def set(self, /, **values: object) -> None:
        """Assigns variables of the workflow's body, and changes nothing else, like `Run.set`."""
        self._client.wait_for(self._run.set(**values))

    def rewind(self, to: Step, *, compensate: bool = False, accept: Iterable[str] = ()) -> None:
        """Continues the run from an earlier step, like `Run.rewind`."""
        self._client.wait_for(self._run.rewind(to, compensate=compensate, accept=accept))

    def migrate(self, *, accept: Iterable[str] = (), dry_run: bool = False) -> MigrationReport:
        """Moves the run to the current version of its workflow, like `Run.migrate`."""
        return self._client.wait_for(self._run.migrate(accept=accept, dry_run=dry_run))

    def request(
        self,
        request: Request[T, V],
        content: T,
        *,
        timeout: timedelta | float | None = None,
        id: str | UUID | None = None,
    ) -> V:
        """Sends a request to the run's handler for it, and returns the reply or raises, like `Run.request`."""
        return self._client.wait_for(self._run.request(request, content, timeout=timeout, id=id))

    def event(self, event: WorkflowEvent[T], timeout: timedelta | float | None = None) -> T:
        """Waits until the run has thrown the event, and returns its content. Raises TimeoutError after `timeout`."""
        return self._client.wait_for(self._run.event(event, timeout))

    def events(
        self,
        event: WorkflowEvent[T],
        *,
        after: str | None = None,
        timeout: timedelta | float | None = None,
        follow: bool = True,
    ) -> Iterator[Published[T]]:
        """Yields the events of this kind that the run publishes, until the run has finished. See `Run.events`."""
        return self._client.iterate(self._run.events(event, after=after, timeout=timeout, follow=follow))

    def stream(
        self,
        stream: Stream[T],
        *,
        after: str | None = None,
        timeout: timedelta | float | None = None,
        on_reset: OnReset | None = None,
    ) -> SyncStreamReader[T]:
        """Yields the pieces that the run's tasks write, until the run has finished. See `Run.stream`."""
        reader = self._run.stream(stream, after=after, timeout=timeout, on_reset=on_reset)
        return SyncStreamReader(reader, self._client.iterate)

    def stream_url(
        self, stream: Stream[Any], base_url: str, *, expires_in: timedelta | float = ADDRESS_LIFETIME
    ) -> str:
        """Returns an address at which a browser reads this one stream without credentials. See `Run.stream_url`."""
        return self._client.wait_for(self._run.stream_url(stream, base_url, expires_in=expires_in))

    def abort(self, reason: str = "") -> None:
        """Raises `Aborted` in the run, so that its `finally` blocks and compensations run. Does not wait for them."""
        self._client.wait_for(self._run.abort(reason))

    def terminate(self, reason: str = "") -> None:
        """Ends the run and its awaited child workflows at once. No `finally` block and no compensation runs."""
        self._client.wait_for(self._run.terminate(reason))

    def pause(self) -> None:
        """Starts no further step in the run or its awaited child workflows until `resume()`."""
        self._client.wait_for(self._run.pause())

    def resume(self) -> None:
        """Continues a paused run."""
        self._client.wait_for(self._run.resume())

    def rescue(self, *, skip: bool = False, accept: Iterable[str] = (), compensations: bool = False) -> None:
        """Retries or skips the step at which the run is held or has ended with ERROR, like `Run.rescue`."""
        self._client.wait_for(self._run.rescue(skip=skip, accept=accept, compensations=compensations))

    def fail(self) -> None:
        """Lets a held run fail, so that its `finally` blocks and compensations run. Does not wait for them."""
        self._client.wait_for(self._run.fail())

    def retry_compensations(self) -> None:
        """An earlier name of `rescue(compensations=True)`."""
        self.rescue(compensations=True)

    def cancel(self) -> None:
        """A deprecated name of `pause()`. To end a run, use `abort()`."""
        warn_deprecated("SyncRun.cancel()", INSTEAD_OF_CANCEL)
        self._client.wait_for(self._run._pause_unless_delayed())  # pyright: ignore[reportPrivateUsage]


class SyncSchedule(Generic[R]):
    """The blocking handle of a schedule. `Schedule` describes the errors of its methods."""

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

    def pause(self) -> None:
        """Skips every scheduled time until `resume()`. Runs that have started continue."""
        self._client.wait_for(self._schedule.pause())

    def resume(self) -> None:
        """Continues at the next scheduled time."""
        self._client.wait_for(self._schedule.resume())

    def trigger(self) -> SyncRun[R]:
        """Starts a run now, even while the schedule is paused."""
        return SyncRun(self._client, self._client.wait_for(self._schedule.trigger()))

    def backfill(self, start: datetime, end: datetime | None = None) -> int:
        """Starts a run for each scheduled time from `start` to `end` (default: now), and returns their number."""
        return self._client.wait_for(self._schedule.backfill(start, end))

    def cancel_backfill(self) -> None:
        """Drops the times of a backfill whose runs have not started."""
        self._client.wait_for(self._schedule.cancel_backfill())

    def refresh_timezone(self) -> str | None:
        """Sends the rules of the installed `tzdata` package, and returns the version that the schedule has then."""
        return self._client.wait_for(self._schedule.refresh_timezone())

    def delete(self) -> None:
        """Deletes the schedule, if it still exists. Runs that have already started continue."""
        self._client.wait_for(self._schedule.delete())

    def end(self) -> None:
        """An earlier name of `delete()`."""
        self.delete()
