"""The objects that a run has in place of asyncio's.

They are compiled like classes of the user's, so a change alters programs. A thread that waits for one of them watches a
list of its own, so that a change wakes no other thread.
"""

import ast
from dataclasses import dataclass
from typing import Any

from konik.api.pb.wf_spec_pb2 import Node, WaitForConditionNode
from konik.api.programs import tree
from konik.api.programs.tree import Expression
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.task_groups import Unsupported
from konik.sdk.compiler.translator import MemberUse, Translator


@dataclass(eq=False)
class Awaitable:
    _site: Any
    """Names the call in the source, as a function of a table does. A run cannot send such a value."""
    _arguments: Any
    """None once the call has started."""

    def _take_arguments(self) -> Any:
        if self._arguments is None:
            raise RuntimeError("cannot reuse already awaited coroutine")
        arguments, self._arguments = self._arguments, None
        return arguments


@dataclass(eq=False)
class Future(Awaitable):
    """The result of `asyncio.create_task`."""

    _previous: Any
    """The `_started` of the task that was created before it."""
    _started: list[Any]
    _outcome: list[Any]
    """Its result and its exception, once it has finished."""

    def done(self) -> bool:
        return bool(self._outcome)

    def exception(self) -> Any:
        if not self._outcome:
            raise Unsupported("this asyncio task has not finished. Await it first")
        return self._outcome[1]

    def result(self) -> Any:
        if self.exception() is not None:
            raise self._outcome[1]
        return self._outcome[0]


@dataclass(eq=False)
class Completion(Future):
    """An item of `asyncio.as_completed`. The items share two deques of the same outcomes."""

    _unfilled: Any
    _unclaimed: Any
    """None once this item has been awaited."""

    def _claim_outcome(self) -> None:
        if self._unclaimed is None:
            raise RuntimeError("cannot reuse already awaited coroutine")
        self._outcome, self._unclaimed = self._unclaimed.popleft(), None


def check_gathered(calls: list[Any]) -> None:
    if not all(isinstance(each, Awaitable) for each in calls):
        raise TypeError("An asyncio.Future, a coroutine or an awaitable is required")
    if len(set(calls)) < len(calls):
        raise Unsupported("a workflow cannot await a list that has the same call twice")


@dataclass(eq=False)
class Semaphore:
    """A ticket is a list, which is empty while its thread waits."""

    _free: Any
    _tickets: Any
    """A deque, which is empty unless `_free` is 0."""

    def locked(self) -> Any:
        return self._free == 0

    def _request_slot(self) -> list[bool]:
        ticket: list[bool] = []
        if self._free == 0:
            self._tickets.append(ticket)
        else:
            self._free -= 1
            ticket.append(True)
        return ticket

    def _release_slot(self, ticket: list[bool]) -> None:
        if not ticket:  # Its thread was cancelled while it waited.
            ticket.append(False)
            return
        while self._tickets:
            if not (following := self._tickets.popleft()):
                following.append(True)
                return
        self._free += 1


def method(receiver: Expression, name: str, node: ast.AST, to: Translator, *arguments: Expression) -> Expression:
    """Returns a call of a method above, and adds the method to the workflow."""
    to.members.append(MemberUse(name, None, (), node, to.context.scope.source))
    return ir.method(receiver, name, *arguments)


def wait_unless(condition: Expression, label: str, node: ast.AST, to: Translator) -> ir.Step:
    """Emits a wait for the condition. As in asyncio, the thread keeps its turn if the condition is true already."""
    with to.collecting() as waiting:
        step = to.step(label, Node(wait_for_condition=WaitForConditionNode()), node)
    to.argument(step, step.node.wait_for_condition.condition, ir.call("bool", condition), "bool", maskable=True)
    to.emit(ir.If(tree.UnaryOp("not", condition), waiting))
    return step
