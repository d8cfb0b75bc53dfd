"""The values that pass between an agent's task and its workflow."""

from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from konik.sdk.errors import WorkerError

Output = TypeVar("Output")
State = TypeVar("State")


@dataclass
class ToolApproval:
    """The form that approves or denies one `ToolCall`."""

    approved: bool
    comment: str | None = None
    """The reason for a denial, which the model gets."""


@dataclass
class ToolCall:
    """A tool call that waits for a person's approval."""

    id: str
    name: str
    arguments: str
    """As JSON."""
    approval: ToolApproval | None = None
    """The workflow sets it: `call.approval = ask(ToolApproval, …)`."""


@dataclass
class Turn(Generic[Output, State]):
    """The result of an agent's task: an answer, or tool calls that need approval. The next call continues from it.

    Write `Turn[str, str]` for an agent that answers in text. `State` is `str`, which may be `Stored` or `Sealed`.
    """

    output: Output | None
    """None while calls are pending."""
    pending: list[ToolCall]
    """Set the `approval` of each, and call the task again without a message."""
    state: State
    """The conversation, in the framework's own format."""


def approvals_of(message: object, previous: Turn[Any, str] | None, waiting: list[str]) -> list[ToolApproval]:
    """Returns an approval for each of the `waiting` call ids. Raises WorkerError if the task's input does not fit."""
    if not waiting:
        if message is None:
            raise WorkerError("the agent got no message, and no tool call waits for approval; pass a message")
        return []
    if previous is None or [call.id for call in previous.pending] != waiting:
        raise WorkerError("the pending calls of the turn were changed; set only their approvals")
    if undecided := [call.name for call in previous.pending if call.approval is None]:
        raise WorkerError(f"the call of {undecided[0]} waits for approval; set the approval of each pending call")
    if message is not None:
        raise WorkerError("the agent must finish its pending calls before it gets a message; pass None as the message")
    return [call.approval for call in previous.pending if call.approval is not None]
