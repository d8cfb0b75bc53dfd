"""What registration needs of the compiler's result."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.sdk.language.primitives import Event
from konik.sdk.language.tasks import Task


class CompiledWorkflow(Protocol):
    """The request that registers a workflow, and the definitions that it needs."""

    @property
    def request(self) -> PutWfSpecRequest: ...
    @property
    def exchanged(self) -> Mapping[tuple[str, str], Any]: ...
    @property
    def is_declaration(self) -> bool: ...
    @property
    def function(self) -> Callable[..., Any]: ...
    @property
    def has_default_name(self) -> bool: ...
    @property
    def declared_children(self) -> frozenset[str]: ...
    @property
    def tasks(self) -> Sequence[Task[Any]]: ...
    @property
    def limits(self) -> Sequence[PutLimitRequest]: ...
    @property
    def structs(self) -> Sequence[type]: ...
    @property
    def events(self) -> Sequence[PutExternalEventDefRequest]: ...
    @property
    def event_objects(self) -> Sequence[Event[Any]]: ...
    @property
    def thrown(self) -> Sequence[PutWorkflowEventDefRequest]: ...
    @property
    def forms(self) -> Sequence[PutUserTaskDefRequest]: ...


def input_types(workflow: CompiledWorkflow) -> dict[str, Any]:
    """Returns the annotation of each parameter."""
    return {name: each for (kind, name), each in workflow.exchanged.items() if kind == "input"}
