"""What every test of the state machine stands on: a state in memory, and commands given to it."""

from collections.abc import Callable
from typing import Any

import pytest
from google.protobuf.message import Message

import konik.statemachine.machine  # noqa: F401  registers the methods
from konik.statemachine.context import Context, Plans
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Rejection
from konik.testing.engine import MemoryView


@pytest.fixture(scope="session")
def memory_view() -> type[MemoryView]:
    """The class: property tests need a fresh one for each example."""
    return MemoryView


@pytest.fixture
def view() -> MemoryView:
    return MemoryView()


@pytest.fixture(scope="session")
def context_for() -> Callable[..., Context]:
    """Makes what a command has in its hands, over a view."""

    def make(view: MemoryView, tenant: str = "default", now_ms: int = 1_000, index: int = 1) -> Context:
        return Context(view, Plans(), tenant, "anonymous", now_ms, index, 0)

    return make


class Commands:
    """Gives commands to one state, each as a transaction of its own and a second after the one before.

    The method is the one that takes this type of request. A refused command must leave the state as it was.
    """

    def __init__(self, view: MemoryView, context_for: Callable[..., Context]) -> None:
        self.view = view
        self.index = 0
        self._context_for = context_for

    def context(self, tenant: str = "default") -> Context:
        return self._context_for(self.view, tenant, now_ms=1_000 * self.index, index=self.index)

    def __call__(self, request: Message, tenant: str = "default") -> Any:
        self.index += 1
        before = self.view.items()
        context = self.context(tenant)
        try:
            response = _BY_REQUEST[type(request)](context, request)
            context.commit()
        except Rejection:
            assert self.view.items() == before
            raise
        return response

    def refusal(self, request: Message) -> Rejection:
        with pytest.raises(Rejection) as refused:
            self(request)
        return refused.value


_BY_REQUEST = {method.request: method.run for method in METHODS.values() if method.kind is MethodKind.COMMAND}


@pytest.fixture(scope="session")
def commands_for(context_for: Callable[..., Context]) -> Callable[[MemoryView], Commands]:
    return lambda view: Commands(view, context_for)


@pytest.fixture
def commands(view: MemoryView, commands_for: Callable[[MemoryView], Commands]) -> Commands:
    return commands_for(view)
