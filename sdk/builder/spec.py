"""`Workflow`: compiles builder functions to the requests that register them."""

from datetime import timedelta
from typing import Any, Self

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.expressions_pb2 import ExponentialBackoffRetryPolicy
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.metadata_requests_pb2 import AllowedUpdateType, PutWfSpecRequest
from konik.api.pb.values_pb2 import ReturnType
from konik.api.pb.wf_spec_pb2 import ThreadSpec, WfSpec, WorkflowRetentionPolicy
from konik.sdk.builder.programs import record_steps, with_line
from konik.sdk.builder.threads import TaskDefaults, ThreadBuilder, ThreadFunction, whole_seconds
from konik.sdk.errors import KonikError, WorkflowError
from konik.sdk.logs import logger
from konik.sdk.transport.interfaces import MetadataClient
from konik.sdk.values.typedefs import type_definition

log = logger(__name__)

ENTRYPOINT = "entrypoint"


class Workflow:
    """A workflow made with the builder: a name, and the function that adds its steps.

    The function is called with a ThreadBuilder each time the workflow is compiled, and never during a run. It must add
    the same steps every time. A value that it reads from the clock or the environment becomes a constant of the WfSpec.
    `parent_wf` names the WfSpec whose public variables the workflow may inherit.

    Tasks are not retried by default, so a run fails if a worker is killed during one of its tasks. Most workflows
    should call `with_retry_policy(retries=3)`.
    """

    def __init__(self, name: str, entrypoint: ThreadFunction, parent_wf: str | None = None) -> None:
        self.name = name
        self._entrypoint = entrypoint
        self._parent = parent_wf
        self._updates: AllowedUpdateType | None = None
        self._retention: WorkflowRetentionPolicy | None = None
        self.task_defaults = TaskDefaults()
        self._threads: dict[str, ThreadFunction] = {}
        self._current: ThreadBuilder | None = None
        self.tasks_without_retries: list[str] = []
        """The tasks of the last compilation for which neither the step nor the workflow sets `retries`."""
        self.external_events: dict[str, PutExternalEventDefRequest] = {}
        self.workflow_events: dict[str, PutWorkflowEventDefRequest] = {}

    def with_update_type(self, update_type: AllowedUpdateType) -> Self:
        """Sets which changes to an earlier version may be registered. By default all may."""
        self._updates = update_type
        return self

    def with_retention_policy(self, policy: WorkflowRetentionPolicy) -> Self:
        """Sets how long the cluster keeps finished runs. By default it keeps them forever."""
        self._retention = policy
        return self

    def with_retry_policy(
        self, retries: int | None = None, exponential_backoff: ExponentialBackoffRetryPolicy | None = None
    ) -> Self:
        """Sets the retries and the backoff of tasks that do not set their own."""
        self.task_defaults = TaskDefaults(self.task_defaults.timeout_seconds, retries, exponential_backoff)
        return self

    def with_task_timeout_seconds(self, timeout_seconds: int | timedelta) -> Self:
        """Sets the timeout of tasks that do not set their own, in seconds or as a timedelta. The default is 60 s."""
        old = self.task_defaults
        self.task_defaults = TaskDefaults(whole_seconds(timeout_seconds), old.retries, old.exponential_backoff)
        return self

    def compile(self) -> PutWfSpecRequest:
        """Calls the workflow's functions, and returns the request that registers the workflow.

        Raises WorkflowError, with the source line, for an invalid program.
        """
        # Thread functions are queued and called one at a time, never nested. Each may add further threads.
        self._threads, self.tasks_without_retries = {ENTRYPOINT: self._entrypoint}, []
        self.external_events, self.workflow_events = {}, {}
        request = PutWfSpecRequest(
            name=self.name,
            entrypoint_thread_name=ENTRYPOINT,
            allowed_updates=self._updates,
            retention_policy=self._retention,
            parent_wf_spec=WfSpec.ParentWfSpecReference(wf_spec_name=self._parent) if self._parent else None,
        )
        done = 0
        while done < len(self._threads):
            name, function = list(self._threads.items())[done]
            request.thread_specs[name].CopyFrom(self._compile_thread(function))
            done += 1
        return request

    def _compile_thread(self, function: ThreadFunction) -> ThreadSpec:
        self._current = ThreadBuilder(self)
        try:
            record_steps(function, self._current)
        except KonikError as error:
            raise with_line(error, function) from None
        return self._current.finish()

    def current_thread(self) -> ThreadBuilder:
        """Returns the thread that is being built. Assignments go there, even to variables of other threads."""
        assert self._current is not None, "a variable is made by a thread"
        return self._current

    def add_thread(self, name: str, function: ThreadFunction) -> str:
        """Queues a thread function to be compiled under this name, and returns the name."""
        if name in self._threads:
            raise WorkflowError(f"the workflow has a thread {name!r} already; choose another name")
        self._threads[name] = function
        return name

    def register_external_event(self, name: str, payload: Any, config: CorrelatedEventConfig | None) -> None:
        """Adds an external event's definition, to be registered with the workflow."""
        request = PutExternalEventDefRequest(name=name, correlated_event_config=config)
        if payload is not None:
            request.content_type.CopyFrom(ReturnType(return_type=type_definition(payload)))
        self.external_events[name] = request

    def register_workflow_event(self, name: str, payload: Any) -> None:
        """Adds a workflow event's definition, to be registered with the workflow."""
        request = PutWorkflowEventDefRequest(name=name)
        if payload is not None:
            request.content_type.CopyFrom(ReturnType(return_type=type_definition(payload)))
        self.workflow_events[name] = request

    async def register(self, client: MetadataClient) -> WfSpec:
        """Compiles the workflow and registers it, after the events that it defines. Returns its current version.

        Registering it again creates a new version only if something has changed. Raises WorkflowError, or a
        RequestError if the cluster refuses the workflow. That is InvalidArgument for an inconsistent one, such as one
        with an undefined task.
        """
        request = self.compile()
        if self.tasks_without_retries:
            log.warning(
                "%s attempts %s only once: the run fails if the worker is killed during the attempt. Set "
                "with_retry_policy(retries=3), or retries=0 if that is intended",
                self.name,
                ", ".join(sorted(set(self.tasks_without_retries))),
            )
        for external in self.external_events.values():
            await client.put_external_event_def(external)
        for thrown in self.workflow_events.values():
            await client.put_workflow_event_def(thrown)
        return await client.put_wf_spec(request)
