"""The handles through which a test inspects runs and schedules. They read properties instead of waiting."""

import logging
from collections.abc import Callable, Coroutine, Mapping
from typing import Any, override

from google.protobuf.message import Message

from konik import sdk
from konik.api.pb.enums_pb2 import ERROR, EXCEPTION, TASK_PENDING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import (
    ListNodeRunsRequest,
    ListWorkflowEventsRequest,
    NodeRunList,
    SearchWfRunRequest,
    WfRunIdList,
    WorkflowEventList,
)
from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList
from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import RunFailed, ScheduleStatus, WorkflowEvent, from_value
from konik.sdk.client.blocking import Blocking
from konik.sdk.language.attempts import run_blocking
from konik.sdk.language.streams import Stream, decode
from konik.sdk.names import step_label
from konik.sdk.resources.failures import message_of
from konik.sdk.resources.inspection import log_lines
from konik.sdk.resources.long_polls import OnGap, Published
from konik.sdk.resources.repairs import Step
from konik.sdk.resources.runs import TypedWorkflow
from konik.sdk.resources.searches import every_page
from konik.statemachine.runs.incidents.steps import is_held
from konik.testing.client import EngineClient
from konik.testing.engine import Engine

PAGE = 1_000
_STEPS_SHOWN_MAX = 10

_run_command = Blocking(target=lambda self: self._run, runner=lambda self: self._do)
_run_query = Blocking(target=lambda self: self._run, runner=lambda self: run_blocking)
_schedule_command = Blocking(target=lambda self: self._schedule, runner=lambda self: self._do)


class Variables(dict[str, Any]):
    """The current variables of a run. Calling it reads them like a client: `run.variables(at=charge)`."""

    def __init__(self, run: sdk.Run[Any]) -> None:
        super().__init__(run_blocking(run.variables()))
        self._run = run

    def __call__(self, *, at: Step | None = None) -> dict[str, Any]:
        return run_blocking(self._run.variables(at=at))

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        """A copy is a plain dict, because the run cannot be copied."""
        return dict, (dict(self),)


class Run[R]:
    """One run of a workflow. Unlike a client's commands, its own advance the run until it finishes or waits."""

    def __init__(
        self,
        engine: Engine,
        id: WfRunId,
        returns: Any = object,
        places: Mapping[str, str] = frozendict(),
        workflow: TypedWorkflow | None = None,
        *,
        work: Callable[[], object] | None = None,
        clock: sdk.Clock | None = None,
    ) -> None:
        """`returns` is the annotation of the workflow's result, and `places` maps its steps to their source lines.

        `work` runs the tasks that a command has made ready, and `clock` lets time pass for one that takes batches.
        """
        self._client, self._places, self._work = EngineClient(engine, clock=clock), places, work or (lambda: None)
        self._run = sdk.Run[R](self._client, id, returns, workflow)
        self.id = id
        """The run's id as a message. `wf_run_id_text(run.id)` is the string that a client's handle has as its id."""
        self.workflow = workflow
        """The run's `@workflow` function. None for a workflow made with the builder."""

    @property
    def status(self) -> str:
        """The run's status, such as RUNNING or COMPLETED. `konik.sdk.Run.status` describes each."""
        return run_blocking(self._run.status())

    @property
    def is_held(self) -> bool:
        """Whether the run holds a failure, as `@workflow(hold_failures=…)` asks. Its status does not change."""
        return run_blocking(self._run.is_held())

    abort = _run_command(sdk.Run[Any].abort)
    terminate = _run_command(sdk.Run[Any].terminate)
    pause = _run_command(sdk.Run[Any].pause)
    resume = _run_command(sdk.Run[Any].resume)
    rescue = _run_command(sdk.Run[Any].rescue)
    fail = _run_command(sdk.Run[Any].fail)
    erase = _run_command(sdk.Run[Any].erase)

    @property
    def result(self) -> R:
        """The workflow's result. Raises RunFailed with the original cause and the last of the run's `lines`."""
        try:
            return run_blocking(self._run.result(timeout=0))
        except TimeoutError:
            failed = RunFailed(self._run.id, self.status, self._why_unfinished())
        except RunFailed as error:
            failed = error
        lines = self.lines[-_STEPS_SHOWN_MAX:]
        heading = "The run's latest steps, in order:" if lines else ""
        raise RunFailed(
            failed.run,
            failed.failure,
            "\n".join(filter(None, (failed.message, heading, *lines))),
            cause=failed.cause,
            failed_compensations=failed.failed_compensations,
            compensations_failed=failed.compensations_failed,
            content=failed.content,
        )

    @property
    def variables(self) -> Variables:
        """A dict of the current inputs and variables of the workflow's body by name, as their Python types.

        `run.variables(at=step)` returns those with which a step began, as the client's handle does.
        """
        return Variables(self._run)

    history = _run_query(sdk.Run[Any].history)
    set = _run_command(sdk.Run[Any].set)
    rewind = _run_command(sdk.Run[Any].rewind)
    migrate = _run_command(sdk.Run[Any].migrate)

    def _do[T](self, command: Coroutine[Any, Any, T]) -> T:
        answer = run_blocking(command)
        self._work()
        return answer

    @property
    def failure(self) -> str | None:
        """The name of the failure that ended the run, such as `out-of-stock` or `aborted`. Otherwise None."""
        run = self.read()
        if run.HasField("failure"):
            return run.failure.failure_name
        failures = self._node_runs(thread=0)[-1].failures if run.status in (ERROR, EXCEPTION) else ()
        return failures[-1].failure_name if failures else None

    @property
    def thrown(self) -> list[tuple[str, Any]]:
        """The events that the run has thrown, each as its name and its content."""
        found = self._all("ListWorkflowEvents", ListWorkflowEventsRequest(wf_run_id=self.id), WorkflowEventList)
        return [(each.id.workflow_event_def_id.name, from_value(each.content)) for each in found]

    def events[T](
        self, event: WorkflowEvent[T], *, after: str | None = None, on_gap: OnGap | None = None
    ) -> list[Published[T]]:
        """Returns the events of this kind that the run has published so far, or those after the cursor `after`."""

        async def read() -> list[Published[T]]:
            return [each async for each in self._run.events(event, after=after, follow=False, on_gap=on_gap)]

        return run_blocking(read())

    def stream[T](self, stream: Stream[T]) -> list[T]:
        """Returns the pieces that the run's tasks have written so far, without those that a retry has reset."""
        items: list[StreamPieces.Item] = []
        for item in self._client.written(ReadStreamRequest(wf_run_id=self.id, name=stream.name)).items:
            if item.is_reset:
                items = [each for each in items if each.task_guid != item.task_guid]
            elif item.HasField("json"):
                items.append(item)
        return [decode(stream, each.json, each.tags) for each in items]

    @property
    def logs(self) -> list[tuple[str, str]]:
        """The lines that the workflow has logged, each with its level, such as `("INFO", "paid 5")`."""
        threads = self._all("ListThreadRuns", ListThreadRunsRequest(wf_run_id=self.id), ThreadRunList)
        return [(logging.getLevelName(line.level), line.text) for _, line in log_lines(self._node_runs(), threads)]

    @property
    def lines(self) -> list[str]:
        """The source lines of the steps that the run has passed, in order. They are no stack frames."""
        names = [each.node_name for each in self._node_runs(thread=0)]
        lines = [f"  {self._places[name]}, {step_label(name)}" for name in names if name in self._places]
        dropped = self.read().thread_runs[0].dropped_steps
        return [f"  [earlier steps that were dropped: {dropped:,}]", *lines] if dropped else lines

    def read(self) -> WfRun:
        """Returns the stored WfRun."""
        return run_blocking(self._client.get_wf_run(self.id))

    def _why_unfinished(self) -> str:
        if (run := self.read()).is_delayed:
            return f"its start is delayed until {run.delayed_until.ToJsonString()}; let that time pass with skip()"
        steps = self._node_runs() if self.is_held else ()
        for step in (each for each in steps if is_held(each)):
            return f"it is held as an incident, until rescue(), migrate() or fail(): {message_of(step.failures[-1])}"
        for task in self._task_runs():
            if task.status == TASK_PENDING and len(task.attempts) > 1:
                error = task.attempts[-2].error.message
                return f"its task {task.task_def_id.name} waits for a retry; let that time pass with skip(): {error}"
        return "it has not finished, and waits at its last step"

    def _task_runs(self) -> list[TaskRun]:
        ids = [step.task.task_run_id for step in self._node_runs() if step.task.HasField("task_run_id")]
        return [run_blocking(self._client.call("GetTaskRun", id, TaskRun)) for id in ids]

    def _node_runs(self, thread: int | None = None) -> list[NodeRun]:
        return self._all("ListNodeRuns", ListNodeRunsRequest(wf_run_id=self.id, thread_run_number=thread), NodeRunList)

    def _all(self, method: str, request: Any, page_type: type[Message]) -> list[Any]:
        request.limit = PAGE
        return run_blocking(every_page(self._client, method, request, page_type))


class Schedule[R]:
    """One schedule. `Cluster.skip` lets its times pass. A command also advances the runs that it starts."""

    def __init__(
        self, engine: Engine, id: str, workflow: str, handle: Callable[[WfRunId], Run[R]], work: Callable[[], object]
    ) -> None:
        """`handle` returns the handle of a run, and `work` runs the tasks that a command has made ready."""
        self._client, self._workflow, self._handle, self._work = EngineClient(engine), workflow, handle, work
        self._schedule = sdk.Schedule[R](self._client, id)
        self.id = id

    @property
    def status(self) -> ScheduleStatus:
        """The schedule's settings, its next time, its counts and its latest firings."""
        return run_blocking(self._schedule.status())

    @property
    def runs(self) -> list[Run[R]]:
        """The runs that it has started or has failed to start, in the order of their scheduled times."""
        request = SearchWfRunRequest(wf_spec_name=self._workflow, limit=PAGE)
        runs = map(self._handle, run_blocking(every_page(self._client, "SearchWfRun", request, WfRunIdList)))
        own = [run for run in runs if run.read().scheduled_by.schedule_id.id == self.id]
        return sorted(own, key=lambda run: run.read().scheduled_by.time.ToMilliseconds())

    pause = _schedule_command(sdk.Schedule[Any].pause)
    resume = _schedule_command(sdk.Schedule[Any].resume)

    def trigger(self) -> Run[R]:
        """Starts a run now, and advances it until it finishes or waits."""
        return self._handle(id_of(self._do(self._schedule.trigger())))

    backfill = _schedule_command(sdk.Schedule[Any].backfill)
    cancel_backfill = _schedule_command(sdk.Schedule[Any].cancel_backfill)
    delete = _schedule_command(sdk.Schedule[Any].delete)

    def _do[T](self, command: Coroutine[Any, Any, T]) -> T:
        answer = run_blocking(command)
        self._work()
        return answer


def id_of(run: sdk.Run[Any]) -> WfRunId:
    """Returns the id as the cluster has sent it. Parsing its string could split it in another way."""
    return run._id  # pyright: ignore[reportPrivateUsage]
