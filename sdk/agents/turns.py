"""The values that pass between an agent's task and its workflow."""

import json
from contextlib import suppress
from dataclasses import dataclass, field, replace
from importlib import import_module
from typing import Annotated, Any, Final, cast

from konik.sdk.errors import WorkerError
from konik.sdk.values.codec.enclosure import content_of, marking_of_envelope
from konik.sdk.values.markers import Marking, Sealed, marking_of

_ADAPTERS: Final = {
    "messages": "pydantic_ai",
    "items": "openai_agents",
    "paused": "openai_agents",
    "checkpoints": "langgraph",
}
"""The module that can read a state, by a key of that state."""


@dataclass
class ToolApproval:
    """The form that approves or denies one `ToolCall`."""

    approved: bool
    comment: str | None = None
    """The reason for a denial, which the model gets."""


@dataclass
class ToolCall[Arguments: str = str]:
    """A tool call that waits for a person's approval."""

    id: str
    name: str
    arguments: Arguments
    """As JSON. Changing them is an error. They are `Sealed` if the conversation is."""
    approval: ToolApproval | None = None
    """The workflow sets it: `call.approval = ask(ToolApproval, …)`."""


@dataclass
class TurnUsage:
    """The model calls for one message so far. A turn after an approval includes those before it."""

    requests: int = 0
    input_tokens: int = 0
    output_tokens: int = 0


@dataclass
class Turn[Output, State, Arguments: str = str]:
    """The result of an agent's task: an answer, or tool calls that need approval. The next call continues from it.

    Write `Turn[str, str]` for an agent that answers in text. `State` is `str`, which may be `Stored` or `Sealed`.
    If it is `Sealed`, so are the arguments of the pending calls. `Turn[Secret, Secret, str]` lets readers see those.
    """

    output: Output | None
    """None while calls are pending."""
    pending: list[ToolCall[Arguments]]
    """Set the `approval` of each, and call the task again without a message."""
    state: State
    """The conversation, in the framework's own format."""
    usage: TurnUsage = field(default_factory=TurnUsage)
    last_agent: str | None = None
    """The name of the agent that has answered or paused, which differs from the first one after a handoff."""

    def __class_getitem__(cls, types: Any) -> Any:
        """The default of a type parameter cannot depend on the markers of another, so this method supplies it."""
        match types:
            case output, state if Marking.SEALED in marking_of(state):
                types = output, state, Annotated[str, Sealed()]
            case _:
                pass
        return cast(Any, super()).__class_getitem__(types)

    def messages(self) -> list[Any]:
        """Returns the conversation as the framework's own messages. It reads `state`, so a workflow cannot call it."""
        state = json.loads(cast(str, self.state) or "{}")
        module = next((module for key, module in _ADAPTERS.items() if key in state), None)
        return [] if module is None else list(import_module(f"konik.sdk.agents.{module}").messages_in(state))


def state_of(previous: Turn[Any, str] | None, framework: str, *keys: str) -> dict[str, Any]:
    """Returns the parsed state of a turn. Raises WorkerError unless it has one of the `keys` of the framework."""
    if previous is None or not previous.state:
        return {}
    with suppress(ValueError):
        if isinstance(state := json.loads(previous.state), dict) and any(key in state for key in keys):
            parts = cast("dict[str, Any]", state).items()  # `Journal.protected` may have sealed some.
            return {name: json.loads(content_of(each)) if marking_of_envelope(each) else each for name, each in parts}
    raise WorkerError(
        f"the previous turn is not from {framework}, so its conversation cannot be continued; "
        "pass it to the adapter that has returned it, or pass None to start a new conversation"
    )


def approvals_of(message: object, previous: Turn[Any, str] | None, waiting: list[ToolCall]) -> list[ToolApproval]:
    """Returns an approval for each of the `waiting` calls. Raises WorkerError if the task's input does not fit."""
    if not waiting:
        if message is None:
            raise WorkerError("the agent got no message, and no tool call waits for approval; pass a message")
        return []
    if previous is None or [replace(call, approval=None) for call in previous.pending] != waiting:
        raise WorkerError(
            "the pending calls of the turn were changed; set only their approvals. "
            "To get other arguments, deny the call with a comment"
        )
    if undecided := [call.name for call in previous.pending if call.approval is None]:
        raise WorkerError(f"the call of {undecided[0]} waits for approval; set the approval of each pending call")
    if message is not None:
        raise WorkerError("the agent must finish its pending calls before it gets a message; pass None as the message")
    return [call.approval for call in previous.pending if call.approval is not None]


def unknown_tool(name: str) -> WorkerError:
    """A framework would tell the model, which could then report a success that the person has been promised."""
    return WorkerError(
        f"the call of {name} has waited for approval, but the agent no longer has a tool of that name; "
        "deploy the agent with that tool and retry the run, or rewind it to the step that got the message"
    )
