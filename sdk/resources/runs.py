"""`Run`, the handle of a workflow run on the cluster."""

from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any, Protocol, cast, overload
from uuid import UUID

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, LHStatus
from konik.api.pb.event_requests_pb2 import AwaitWorkflowEventRequest
from konik.api.pb.ids_pb2 import NodeRunId, WfRunId, WorkflowEventDefId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import (
    AbortWfRunRequest,
    FailWfRunRequest,
    RetryCompensationsRequest,
    TerminateWfRunRequest,
)
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEvent as ThrownEvent
from konik.sdk.arguments import NO_CONTENT, content_for
from konik.sdk.context_variables import setting
from konik.sdk.errors import NotFound, PermissionDenied, RunFailed, Unimplemented, WorkflowError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.primitives import Request, WorkflowEvent
from konik.sdk.language.streams import Stream
from konik.sdk.resources import erasures, job_states, masked_values, migrations, owners, repairs, run_history
from konik.sdk.resources.erasures import KeptKey
from konik.sdk.resources.failures import Namespace, message_of, read_sealed_compensations, run_failed
from konik.sdk.resources.inspection import main_variables, values_of
from konik.sdk.resources.long_polls import (
    OnGap,
    Published,
    as_timedelta,
    content_of,
    deadline_of,
    long_poll,
    put_request,
    reply_of,
    send_request,
    stream,
)
from konik.sdk.resources.machine_version import require_history, require_konik
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.repairs import Step
from konik.sdk.resources.searches import descendants
from konik.sdk.resources.stream_readers import ADDRESS_LIFETIME, OnReset, StreamReader, signed_address
from konik.sdk.values.codec.shape import ADMITS_NONE
from konik.sdk.values.conversion import from_value
lazy from konik.sdk.transport.interfaces import ApiClient

POLL_FIRST_S, POLL_MAX_S, POLL_FACTOR = 0.02, 1.0, 1.3
"""The backoff between polls of an unfinished run, on a server that lacks AwaitWfRun."""
"""Each poll is a command, which the audit trail records."""


class TypedWorkflow(Protocol):
    """What a handle reads from a `@workflow` function. `WorkflowFunction` imports this module."""

    name: str
    function: Callable[..., Any]

    @property
    def returns(self) -> Any: ...

    @property
    def variable_types(self) -> Mapping[str, Any]: ...


def namespace_of(workflow: TypedWorkflow | None) -> Namespace:
    """Returns the names among which the classes of a workflow's exceptions are looked for."""
    return {} if workflow is None else workflow.function.__globals__


def require_run_of(workflow: TypedWorkflow | None, run: WfRun) -> WfRun:
    """Returns the run. Raises WorkflowError if it is not one of the workflow, so that its types would be wrong."""
    if workflow is not None and run.wf_spec_id.name != workflow.name:
        raise WorkflowError(f"{wf_run_id_text(run.id)} is a run of {run.wf_spec_id.name}, not of {workflow.name}")
    return run


def require_values(run: WfRun) -> WfRun:
    """Returns the run. Raises WorkflowError if it was erased, because its values would read as None."""
    if run.HasField("erasure"):
        raise WorkflowError(f"run {wf_run_id_text(run.id)} was erased by {run.erasure.caller}, so it has no values")
    return run


class Run[R]:
    """The handle of one workflow run. `client.start` and `client.run` return it."""

    def __init__(
        self,
        client: ApiClient,
        id: WfRunId,
        returns: Any,
        workflow: TypedWorkflow | None = None,
        *,
        is_checked: bool = True,
    ) -> None:
        """`returns` is the annotation of the workflow's result. `is_checked` is False for an id from the caller."""
        self._client, self._id, self._returns, self._workflow = client, id, returns, workflow
        self._is_checked = is_checked

    @property
    def id(self) -> str:
        """The run's id as a string (`parent_child`)."""
        return wf_run_id_text(self._id)

    async def status(self) -> str:
        """Returns the run's status.

        It is RUNNING, COMPLETED, HALTED while paused, ERROR after a technical error, or EXCEPTION after a business
        error or an abort.
        """
        return LHStatus.Name((await self._read()).status)

    async def is_held(self) -> bool:
        """Returns whether the run holds a failure, as `@workflow(hold_failures=…)` asks. Its status does not change."""
        return (await self._read()).threads_held > 0

    async def result(self, timeout: timedelta | float | None = None) -> R:
        """Waits until the run has finished, and returns the workflow's result.

        Raises RunFailed if the run has failed, and TimeoutError after `timeout`, in seconds or as a timedelta. The run
        continues after a timeout. Raises WorkflowError if it was erased.
        """
        run = require_values(await self.ended(timeout))
        if run.status != COMPLETED:
            raise await self._failed(run)
        output, is_masked = run.thread_runs[0].output, run.thread_runs[0].output_masked
        subject, advice = f"the result of run {self.id}", "Wait with ended() instead"

        def read() -> Any:
            with setting(ADMITS_NONE, True):
                return masked_values.read(output, self._returns, subject, advice, is_masked)

        return cast(R, await self._converted(read))

    async def _converted[V](self, convert: Callable[[], V]) -> V:
        return await owners.converted(self._client, convert)

    async def ended(self, timeout: timedelta | float | None = None) -> WfRun:
        """Waits until the run has finished with any status, and returns its WfRun. Raises TimeoutError."""
        timeout = as_timedelta(timeout)
        deadline = deadline_of(self._client, timeout)
        await self._check(deadline)
        try:
            if timeout is not None and timeout <= timedelta():
                run = await self._poll(deadline)
            else:
                run = await long_poll(self._client, "AwaitWfRun", self._id, WfRun, self._id, deadline)
        except Unimplemented:  # The server is LittleHorse.
            run = await self._poll(deadline)
        if run is None:
            raise TimeoutError(f"run {self.id} has not finished within {timeout}")
        return require_run_of(self._workflow, run)

    async def _poll(self, deadline: float) -> WfRun | None:
        pause_s, clock = POLL_FIRST_S, self._client.clock
        while (run := await self._read()).status not in (COMPLETED, ERROR, EXCEPTION):
            if (left_s := deadline - clock.monotonic()) <= 0:
                return None
            await clock.sleep(min(pause_s, left_s))
            pause_s = min(pause_s * POLL_FACTOR, POLL_MAX_S)
        return run

    async def _read(self) -> WfRun:
        try:
            return require_run_of(self._workflow, await self._client.get_wf_run(self._id))
        except NotFound as error:
            raise self._missing(error) from None

    async def _check(self, deadline: float | None = None) -> None:
        """Raises NotFound or WorkflowError unless the id is that of a run of the workflow. One success is enough.

        It gives up at the deadline. A caller that may control runs but not read them is not checked.
        """
        if self._is_checked:
            return
        with suppress(PermissionDenied):
            if deadline is None:
                await self._read()
            else:
                try:
                    run = await long_poll(self._client, "GetWfRun", self._id, WfRun, self._id, deadline)
                except NotFound as error:
                    raise self._missing(error) from None
                if run is None:
                    return
                require_run_of(self._workflow, run)
        self._is_checked = True

    def _missing(self, error: NotFound) -> NotFound:
        return NotFound(error.request, error.code, f"there is no run {self.id}")

    async def variables(self, *, at: Step | None = None) -> dict[str, Any]:
        """Returns the current inputs and variables of the workflow's body by name, as their Python types.

        A variable that has no value yet is None, a masked one is `"*****"`, and one of more than 8 MB is `...`. With
        `at`, they are the values with which that step began, and those beyond a total of 1.75 MB are `...`. A step is a
        task, an event, a form's class or a child workflow, its name, or its position. A name stands for its latest
        step.
        """
        require_values(await self._read())
        if at is None:
            return await self._converted(partial(values_of, await main_variables(self._client, self._id), self._types))
        _, found = await repairs.variables_at(self._client, self._id, at)
        return await self._converted(partial(repairs.values_before, found, self._types))

    async def history(self, *, children: bool = True) -> run_history.RunHistory:
        """Returns who started the run, answered or assigned its forms, and controlled or repaired it, when and why.

        It also has the run's stages and failed notifications, and all that of its child workflows, unless `children`
        is false.
        """
        await self._read()
        found = await run_history.read(self._client, self._id)
        if children and not found.is_childless:
            included = [child async for child in descendants(self._client, self._id)]
            await run_history.add_children(self._client, found, included)
        return run_history.history_of(found)

    @property
    def _types(self) -> Mapping[str, Any]:
        return {} if self._workflow is None else self._workflow.variable_types

    async def set(self, reason: str = "", accept: Iterable[str] = (), /, **values: object) -> None:
        """Assigns variables of the workflow's body, and changes nothing else: `run.set(total=Decimal("35.00"))`.

        Either all are assigned or none. Raises InvalidArgument for an unknown name or a value of another type, and
        ValueConversionError for a value that cannot be sent.

        An open form would keep showing the earlier values, so it needs a consent, which FailedPrecondition names:
        `run.set("a typo", ["stale:approval"], total=…)`. Both are positional, since a variable can have any name.
        """
        assignment = partial(repairs.assignment, values, self._types, migrations.consents(accept))
        action = await owners.for_run(self._client, self._id, assignment)
        with suppress(PermissionDenied):  # For a caller that may repair but not read, only the cluster checks.
            spec = await self._client.call("GetWfSpec", (await self._read()).wf_spec_id, WfSpec)
            repairs.require_fit(spec, values, self._types)
        await repairs.repair(self._client, self._id, action, reason)

    async def rewind(self, to: Step, *, compensate: bool = False, accept: Iterable[str] = (), reason: str = "") -> None:
        """Continues the run from an earlier step of the workflow's body, with the variables that it had then.

        `to` is a step as in `variables`. That step and the later ones run again, with new idempotency keys. What `set`
        or a handler has assigned since is kept. Raises FailedPrecondition if those steps have registered compensations,
        unless `compensate`, which runs them first. It also does if the rewind would lose an event, an answer or a value
        that was set, or would duplicate a spawned child. The error names the consents for `accept`.
        """
        action = repairs.rewinding(to, compensate, migrations.consents(accept))
        await self._check()
        await repairs.repair(self._client, self._id, action, reason)

    async def migrate(self, *, accept: Iterable[str] = (), dry_run: bool = False, reason: str = "") -> MigrationReport:
        """Moves the run to the current version of its workflow, like `Client.migrate`, also if it has failed.

        It does not raise if the run stays. The report says why.
        """
        consents = migrations.consents(accept)
        return await migrations.migrate_run(self._client, await self._read(), consents, dry_run=dry_run, reason=reason)

    @overload
    async def request[V](
        self, request: Request[None, V], *, timeout: timedelta | float | None = None, id: str | UUID | None = None
    ) -> V: ...
    @overload
    async def request[T, V](
        self,
        request: Request[T, V],
        content: T,
        *,
        timeout: timedelta | float | None = None,
        id: str | UUID | None = None,
    ) -> V: ...
    async def request[V](
        self,
        request: Request[Any, V],
        content: Any = NO_CONTENT,
        *,
        timeout: timedelta | float | None = None,
        id: str | UUID | None = None,
    ) -> V:
        """Sends a request to the run's `@interrupt` handler for it, and returns what the handler returns.

        The handler runs once, also across a failover. Requests with the same `id` share one call of it and its reply.

        Raises the handler's exception, which is also a HandlerFailed, and FailedPrecondition if the run has finished or
        has no such handler. Raises TimeoutError after `timeout`; the handler still runs.
        """
        content = content_for(request, content)
        timeout = as_timedelta(timeout)
        message = await owners.for_run(self._client, self._id, partial(put_request, self._id, request, content, id))
        await self._check()
        handler = await send_request(self._client, message, timeout)
        return await self._converted(partial(reply_of, handler, request, namespace_of(self._workflow)))

    async def event[T](self, event: WorkflowEvent[T], timeout: timedelta | float | None = None) -> T:
        """Waits until the run has thrown the event, and returns its content. Raises TimeoutError after `timeout`."""
        id = WorkflowEventDefId(name=event.name)
        request = AwaitWorkflowEventRequest(wf_run_id=self._id, event_def_ids=[id])
        timeout = as_timedelta(timeout)
        deadline = deadline_of(self._client, timeout)
        await self._check(deadline)
        if thrown := await long_poll(self._client, "AwaitWorkflowEvent", request, ThrownEvent, self._id, deadline):
            read = partial(content_of, thrown.content, event)
            return await self._converted(read)
        raise TimeoutError(f"{self.id} has not thrown {event.name} within {timeout}")

    async def events[T](
        self,
        event: WorkflowEvent[T],
        *,
        after: str | None = None,
        timeout: timedelta | float | None = None,
        follow: bool = True,
        on_gap: OnGap | None = None,
    ) -> AsyncIterator[Published[T]]:
        """Yields the events of this kind that the run publishes, from the first one until the run has finished.

        `after` is the `cursor` of the last event that the caller has. Raises TimeoutError if no further event comes
        within `timeout`. Without `follow`, it yields only the events so far, and does not wait.

        Raises StreamError if the run has dropped one of them. With `on_gap`, that gets their number instead.
        """
        timeout = as_timedelta(timeout)
        await self._check()
        async for each in stream(self._client, self._id, event, after, timeout, follow, on_gap):
            yield each

    def stream[T](
        self,
        stream: Stream[T],
        *,
        after: str | None = None,
        timeout: timedelta | float | None = None,
        on_reset: OnReset | None = None,
        on_gap: OnGap | None = None,
    ) -> StreamReader[T]:
        """Yields the buffered pieces that the run's tasks have written, and each new one, until the run has finished.

        `after` is the `cursor` of an earlier reader. Raises TimeoutError if no piece comes within `timeout`.

        It skips the pieces that a retry repeats, and raises StreamError if they differ, or if pieces were dropped.
        Instead, `on_reset` gets the idempotency key of a task whose pieces start again, and `on_gap` the number of
        dropped pieces.
        """
        timeout = as_timedelta(timeout)
        return StreamReader(self._client, self._id, stream, after, timeout, on_reset, on_gap, self._check)

    async def stream_url(
        self, stream: Stream[Any], base_url: str, *, expires_in: timedelta | float = ADDRESS_LIFETIME
    ) -> str:
        """Returns an address at which a browser's EventSource reads this one stream without credentials.

        `base_url` is that of the cluster's HTTP API, as the browser reaches it. The address is valid on every node,
        for at most seven days, and only while this client's principal may read the run.
        """
        await self._check()
        return await signed_address(self._client, self._id, stream, base_url, expires_in)

    async def abort(self, reason: str = "") -> None:
        """Raises `Aborted` in the run, so that its `finally` blocks and compensations run. Does not wait for them.

        Child threads and awaited child workflows are aborted first, and running tasks are told to stop. `result()`
        then raises RunFailed with the failure `aborted`, unless the workflow catches `Aborted`. A run that has
        finished is not changed, and a run of a workflow made with the builder is terminated. A run that waits for its
        delay ends at once, and none of its code runs.
        """
        await self._check()
        await self._client.call("AbortWfRun", AbortWfRunRequest(wf_run_id=self._id, reason=reason), Empty)

    async def terminate(self, reason: str = "", *, kill: bool = False) -> None:
        """Ends the run and its awaited child workflows at once. No `finally` block and no compensation runs.

        Running tasks are told to stop. With `kill`, their workers stop them as at a timeout, unless they run in
        threads. That also works after an earlier termination.
        """
        await self._check()
        if kill:
            await require_konik(self._client, "killing a run's tasks")
        request = TerminateWfRunRequest(wf_run_id=self._id, reason=reason, kill=kill)
        await self._client.call("TerminateWfRun", request, Empty)

    async def pause(self, reason: str = "") -> None:
        """Starts no further step in the run or its awaited child workflows until `resume()`.

        A running task finishes, and its result is kept. With the builder, child workflows are not paused.
        """
        await self._check()
        await require_history(self._client, reason)
        await self._client.call("StopWfRun", StopWfRunRequest(wf_run_id=self._id, reason=reason), Empty)

    async def resume(self, reason: str = "") -> None:
        """Continues a paused run."""
        await self._check()
        await require_history(self._client, reason)
        await self._client.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=self._id, reason=reason), Empty)

    async def rescue(
        self, *, skip: bool = False, accept: Iterable[str] = (), compensations: bool = False, reason: str = ""
    ) -> None:
        """Retries the step at which the run is held or has ended with ERROR. A task keeps its idempotency key.

        With `skip`, the run continues as if the step had returned None. If several branches are held, all are retried,
        or the first is skipped. Raises FailedPrecondition if there is no such step, as when the workflow's own code has
        raised the error. If `finally` blocks have taken steps since, `accept` must have `cleanup:NAME` for each.
        For a running run, it confirms that a lost worker is gone, and repeats that worker's attempts.

        With `compensations`, it retries the run's failed compensations instead, each with its idempotency key. That
        needs the permission REPAIR, and raises FailedPrecondition if none has failed.
        """
        consents = migrations.consents(accept)
        await require_history(self._client, reason)
        if compensations:
            if skip or consents:
                raise WorkflowError("rescue(compensations=True) takes neither skip nor accept")
            await self._check()
            await require_konik(self._client, "a rescue of compensations")
            await self._client.call(
                "RetryCompensations", RetryCompensationsRequest(wf_run_id=self._id, reason=reason), Empty
            )
            return
        if consents:
            if skip:
                raise WorkflowError("a step cannot be skipped after `finally` has run; pass either skip or accept")
            if (run := await self._read()).status == ERROR and not run.rescuable:
                return await repairs.rescue_after_cleanup(self._client, run, consents, reason)
        await self._check()
        request = RescueThreadRunRequest(wf_run_id=self._id, skip_current_node=skip, reason=reason)
        await job_states.rescue(self._client, request)

    async def fail(self, reason: str = "") -> None:
        """Lets a held run fail, so that its `finally` blocks and compensations run. Does not wait for them.

        Needs the permission REPAIR. Raises FailedPrecondition if the run is not held.
        """
        await self._check()
        await require_konik(self._client, "fail()")
        await self._client.call("FailWfRun", FailWfRunRequest(wf_run_id=self._id, reason=reason), Empty)

    async def erase(self) -> list[KeptKey]:
        """Permanently removes every value of the finished run and of its child workflows, and waits until that is done.

        Its id, its steps and who did what stay. Needs the permission ERASE. Raises FailedPrecondition while the run, a
        parent or a child is live, or has a failed compensation. It is safe to repeat.

        Returns the run's unmasked keys that still have events or failed deliveries, because another run may take them.
        Only the first call knows the keys.
        """
        await self._check()
        await require_konik(self._client, "erase()")
        return await erasures.erase(self._client, self._id)

    async def _failed(self, run: WfRun) -> RunFailed:
        if run.HasField("failure"):
            await read_sealed_compensations(self._client, run)
            if job_states.has_expired(run) and (error := await job_states.last_attempts_error(self._client, run)):
                run.failure.message += f". Last error: {error}"
            return await self._converted(partial(run_failed, self.id, run, namespace_of(self._workflow)))
        thread = run.thread_runs[0]
        at = NodeRunId(wf_run_id=self._id, thread_run_number=0, position=thread.current_node_position)
        step = await self._client.call("GetNodeRun", at, NodeRun)
        name = step.failures[-1].failure_name if step.failures else LHStatus.Name(run.status)
        message = step.failures[-1].message if step.failures else thread.error_message
        if step.task.HasField("task_run_id"):
            task = await self._client.call("GetTaskRun", step.task.task_run_id, TaskRun)
            message = (message_of(task.attempts[-1].error) if task.attempts else "") or message
        content = from_value(step.failures[-1].content) if step.failures else None
        return RunFailed(self.id, name, message, content=content)
