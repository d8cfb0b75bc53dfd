"""The handle through which a test inspects a run."""

import logging
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Generic, TypeVar, cast

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, LHStatus
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import (
    ListNodeRunsRequest,
    ListVariablesRequest,
    ListWorkflowEventsRequest,
    NodeRunList,
    VariableList,
    WorkflowEventList,
)
from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList, WorkflowEventBatch
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import RunFailed, WorkflowEvent, from_value
from konik.sdk.client.failures import run_failed
from konik.sdk.client.inspection import log_lines, values_of
from konik.sdk.client.long_polls import Published, events_request, published
from konik.sdk.client.runs import TypedWorkflow, last_error_message, namespace_of
from konik.sdk.names import step_label
from konik.testing.engine import Engine

R = TypeVar("R")
T = TypeVar("T")

PAGE = 1_000
EMPTY: Mapping[str, str] = MappingProxyType({})


class Run(Generic[R]):
    """One run of a workflow."""

    def __init__(
        self,
        engine: Engine,
        id: WfRunId,
        returns: Any = object,
        places: Mapping[str, str] = EMPTY,
        workflow: TypedWorkflow | None = None,
    ) -> None:
        """`returns` is the annotation of the workflow's result, and `places` maps its steps to their source lines."""
        self._engine, self.id, self._returns, self._places = engine, id, returns, places
        self.workflow = workflow
        """The run's `@workflow` function. None for a workflow made with the builder."""

    @property
    def status(self) -> str:
        """The run's status.

        It is RUNNING, COMPLETED, HALTED while paused, ERROR after a technical error, or EXCEPTION after a business
        error or an abort.
        """
        return LHStatus.Name(self.read().status)

    @property
    def result(self) -> R:
        """The workflow's result. Raises RunFailed with the original cause and the run's `lines`."""
        run = self.read()
        if run.status == COMPLETED:
            return cast(R, from_value(run.thread_runs[0].output, self._returns))
        if run.HasField("failure"):
            raise run_failed(run.id.id, run, "\n".join(self.lines), namespace_of(self.workflow))
        failures = self._node_runs(thread=0)[-1].failures
        message, content = "\n".join((self._why(), *self.lines)), from_value(failures[-1].content) if failures else None
        raise RunFailed(run.id.id, self.failure or self.status, message, content=content)

    @property
    def variables(self) -> dict[str, Any]:
        """The current inputs and variables of the workflow's body by name, as their Python types."""
        found = self._all("ListVariables", ListVariablesRequest(wf_run_id=self.id), VariableList)
        return values_of(found, {} if self.workflow is None else self.workflow.variable_types)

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

    def events(self, event: WorkflowEvent[T], *, after: str | None = None) -> list[Published[T]]:
        """Returns the events of this kind that the run has published so far, or those after the cursor `after`."""
        request, found = events_request(self.id, event.name, after), list[Published[T]]()
        request.no_wait = True
        while (batch := self._engine.get("AwaitWorkflowEvents", request, WorkflowEventBatch)).results:
            found += published(batch, event)
            request.after = found[-1].cursor
        return found

    @property
    def logs(self) -> list[tuple[str, str]]:
        """The lines that the workflow has logged, each with its level, such as `("INFO", "paid 5")`."""
        threads = self._all("ListThreadRuns", ListThreadRunsRequest(wf_run_id=self.id), ThreadRunList)
        return [(logging.getLevelName(line.level), line.text) for _, line in log_lines(self._node_runs(), threads)]

    @property
    def lines(self) -> list[str]:
        """The source lines of the steps that the run has passed, as in a traceback."""
        names = [each.node_name for each in self._node_runs(thread=0)]
        lines = [f"  {self._places[name]}, {step_label(name)}" for name in names if name in self._places]
        dropped = self.read().thread_runs[0].dropped_steps
        return [f"  [earlier steps that keep_steps has dropped: {dropped:,}]", *lines] if dropped else lines

    def read(self) -> WfRun:
        """Returns the stored WfRun."""
        return cast(WfRun, self._engine.get("GetWfRun", self.id, WfRun))

    def _why(self) -> str:
        last = self._node_runs(thread=0)[-1]
        if last.task.HasField("task_run_id"):
            task = self._engine.get("GetTaskRun", last.task.task_run_id, TaskRun)
            if message := last_error_message(task):
                return message
        return last.failures[-1].message if last.failures else "it has not finished, and waits at the last of:"

    def _node_runs(self, thread: int | None = None) -> list[NodeRun]:
        return self._all("ListNodeRuns", ListNodeRunsRequest(wf_run_id=self.id, thread_run_number=thread), NodeRunList)

    def _all(self, method: str, request: Any, page_type: type[Message]) -> list[Any]:
        request.limit = PAGE
        return self._engine.get_all(method, request, page_type)
