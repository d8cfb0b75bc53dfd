"""The values that pass between an agent's task and its workflow."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from konik.sdk.errors import WorkerError

Output = TypeVar("Output")
State = TypeVar("State")


@dataclass
class ToolCall:
    """A tool call that waits for a person's approval."""

    name: str
    arguments: str
    """As JSON."""


@dataclass
class ToolApproval:
    """The form that approves or denies one `ToolCall`."""

    approved: bool
    comment: str | None = None
    """The reason for a denial, which the model gets."""


@dataclass
class Turn(Generic[Output, State]):
    """The result of an agent's task: an answer, or tool calls that need approval.

    Write `Turn[str, str]` for an agent that answers in text. `State` is `str`, which may be `Stored` or `Sealed`.
    """

    output: Output | None
    """None while calls are pending."""
    pending: list[ToolCall]
    """To continue, call the task with one `ToolApproval` for each of these, in this order."""
    state: State
    """The conversation in the framework's own format. Pass it to the next call of the task."""


def approvals_in(message: object, pending: Sequence[Any]) -> list[ToolApproval] | None:
    """Returns the approvals that a task was given, or None for a new message.

    Raises WorkerError unless there is one approval for each pending call.
    """
    approvals = [each for each in message if isinstance(each, ToolApproval)] if isinstance(message, list) else []
    if not pending and (approvals or message == []):
        raise WorkerError("the agent has no tool call that waits for approval; pass a message, or its latest state")
    if len(approvals) != len(pending):
        raise WorkerError(
            f"the agent waits for {len(pending)} approvals, but got {len(approvals)}; "
            "pass one ToolApproval for each call in turn.pending"
        )
    return approvals or None
