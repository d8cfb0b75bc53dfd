"""A workflow with options, which a client can start and another workflow can call."""

from collections.abc import Callable
from typing import ParamSpec, TypeVar

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk.client.runs import TypedWorkflow
from konik.sdk.client.starts import WithOptions

P = ParamSpec("P")
R = TypeVar("R", covariant=True)


class WithId(WithOptions[P, R]):
    """The result of `buy.options(id=…)`. In a workflow, calling it runs a child with that id."""

    def __init__(
        self, workflow: TypedWorkflow, call: Callable[P, R], request: Callable[P, RunWfRequest], options: RunWfRequest
    ) -> None:
        super().__init__(workflow, request, options)
        self._call = call
        self.id = options.id if options.HasField("id") else None

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._call(*args, **kwargs)
