"""Registers the workflows with which a test's cluster starts. Unlike a deploy, it checks no compatibility."""

import copy
from collections.abc import Iterable
from typing import Any

from konik.api.pb.event_requests_pb2 import (
    PutExternalEventDefRequest,
    PutWorkflowEventDefRequest,
)
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.sdk import Task, Workflow, WorkflowFunction
from konik.sdk.language.workflows import with_children
from konik.sdk.values.typedefs import struct_definition, structs_in
from konik.testing.client import Adapt
from konik.testing.engine import Engine
from konik.testing.worker import InProcessWorker


class Registrar:
    """Puts definitions into an `Engine`, and gives their tasks to its worker."""

    def __init__(self, engine: Engine, worker: InProcessWorker, adapt: Adapt) -> None:
        self._engine, self._worker, self._adapt = engine, worker, adapt
        self._registered: set[str] = set()

    def register(self, workflow: WorkflowFunction[..., Any] | Workflow) -> None:
        """Registers a workflow with its events. A `@workflow` function also brings its tasks, forms and children."""
        if isinstance(workflow, Workflow):
            self._register_built(workflow)
        else:
            for needed in with_children(workflow):
                self._register_function(needed)

    def register_tasks(self, tasks: Iterable[Task[Any]]) -> None:
        """Registers the tasks that the worker does not serve yet, and has it serve them."""
        new = [task for task in tasks if task.name not in self._worker.tasks]
        for kind in structs_in(each for task in new for each in task.types):
            self._engine.call("PutStructDef", struct_definition(kind))
        for task in new:
            self._engine.call("PutTaskDef", task.definition())
            self._worker.serve(task)

    def _register_function(self, workflow: WorkflowFunction[..., Any]) -> None:
        if workflow.name in self._registered:
            return
        self._registered.add(workflow.name)
        compiled = workflow.compiled
        for kind in compiled.structs:
            self._engine.call("PutStructDef", struct_definition(kind))
        self.register_tasks(compiled.tasks)
        for form in compiled.forms:
            self._engine.call("PutUserTaskDef", form)
        self._register_spec(compiled.request, compiled.events, compiled.thrown)

    def _register_built(self, workflow: Workflow) -> None:
        request = workflow.compile()
        self._register_spec(request, workflow.external_events.values(), workflow.workflow_events.values())

    def _register_spec(
        self,
        request: PutWfSpecRequest,
        events: Iterable[PutExternalEventDefRequest],
        thrown: Iterable[PutWorkflowEventDefRequest],
    ) -> None:
        for event in events:
            self._engine.call("PutExternalEventDef", event)
        for each in thrown:
            self._engine.call("PutWorkflowEventDef", each)
        self._engine.call("PutWfSpec", self._adapt(request))


def without_retries(request: PutWfSpecRequest) -> PutWfSpecRequest:
    """Returns a copy of the WfSpec in which no task is retried."""
    changed = copy.deepcopy(request)
    for thread in changed.thread_specs.values():
        for node in thread.nodes.values():
            reminders = [each.task.task for each in node.user_task.actions if each.HasField("task")]
            for step in [*([node.task] if node.HasField("task") else []), *reminders]:
                step.retries, step.unlimited_retries = 0, False
                step.ClearField("retries_from")
                step.ClearField("exponential_backoff")
    return changed
