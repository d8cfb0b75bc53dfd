"""Runs an agent of pydantic-ai in a task. It needs the extra `pydantic-ai`."""

import asyncio
import json
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final, NoReturn, cast, override

from pydantic import TypeAdapter
from pydantic_ai import DeferredToolRequests, ModelRetry, RunContext, ToolDenied
from pydantic_ai.agent import AbstractAgent
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering, Hooks
from pydantic_ai.conversation import Conversation
from pydantic_ai.exceptions import ApprovalRequired, ToolFailed, ToolFailedError, ToolRetryError
from pydantic_ai.messages import (
    MULTI_MODAL_CONTENT_TYPES,
    ModelMessage,
    ModelMessagesTypeAdapter,
    ModelRequest,
    ModelResponse,
    PartDeltaEvent,
    PartStartEvent,
    TextPart,
    TextPartDelta,
    ToolReturn,
    ToolReturnPart,
    UserContent,
    UserPromptPart,
)
from pydantic_ai.models import CompletedStreamedResponse, Model, ModelRequestParameters, StreamedResponse
from pydantic_ai.models.wrapper import WrapperModel
from pydantic_ai.settings import ModelSettings
from pydantic_ai.toolsets import AbstractToolset, ToolsetTool, WrapperToolset
from pydantic_core import to_jsonable_python

from konik.sdk.agents.context_changes import Watcher
from konik.sdk.agents.exact_values import Inexact, decode, encode, inexact_result
from konik.sdk.agents.journal import Call, Journal, describe_answer, is_in_call, on_model_in_tool, to_json
from konik.sdk.agents.pydantic_ai_effects import Effects, repeat
from konik.sdk.agents.supervision import shielded
from konik.sdk.agents.turns import ToolApproval, ToolCall, Turn, TurnUsage, approvals_of, state_of, unknown_tool
from konik.sdk.errors import WorkerError
from konik.sdk.language.streams import Stream

__all__ = ["run"]

CANCELLATION_MARGIN_S: Final = 5
"""How much later than in the earlier attempt a hook may cancel a replayed call."""

_CONVERSATION = TypeAdapter(Conversation)


async def run(
    agent: AbstractAgent[Any, Any],
    message: str | Sequence[UserContent] | None,
    previous: Turn[Any, str] | None = None,
    *,
    stream: Stream[str] | None = None,
    keep_changes: bool | None = None,
    **options: Any,
) -> Turn[Any, str]:
    """Runs the agent until it answers or needs approval. A retry of the task repeats no call whose result is stored.

    It continues the `previous` turn. The model's text is written to `stream`.
    Nothing of `deps` is stored, so pass it in every turn. `keep_changes=True` stores the agent's changes to it. The
    other options, such as `deps`, go to `agent.run`.
    """
    state = previous and previous.state
    saved = state_of(previous, "pydantic-ai", "messages")
    conversation = _CONVERSATION.validate_json(state) if state else Conversation()
    requests = conversation.deferred_tool_requests or DeferredToolRequests()
    if approvals := approvals_of(message, previous, _pending(requests)):
        options.setdefault("usage", conversation.usage)  # Usage limits count one message, not the whole conversation.
        decisions = zip(requests.approvals, approvals, strict=True)
        options["deferred_tool_results"] = requests.build_results(
            approvals={call.tool_call_id: _decision(approval) for call, approval in decisions}
        )
    journal = await Journal.open()
    # Many agents have no name. Without these private attributes, more retries would fail as uncertain.
    prompts = [getattr(agent, name, None) for name in ("_instructions", "_system_prompts")]
    scope = journal.start_run(
        message, state, agent, [agent.name, getattr(agent.model, "model_name", agent.model), prompts], options
    )
    watcher = Watcher({"deps": options.get("deps")}, keep_changes)
    watcher.apply(saved.get("changes", []))
    decided = {each.tool_name for each in requests.approvals}
    durability = _Durability(journal, scope, stream, decided)
    options["capabilities"] = [*(options.get("capabilities") or ()), durability]
    result = await journal.supervise(agent.run(message, message_history=conversation.messages, **options), watcher)
    waiting = result.output if isinstance(result.output, DeferredToolRequests) else None
    if waiting is not None and waiting.calls:
        raise WorkerError(f"the tool {waiting.calls[0].tool_name} was deferred, but only approvals can pause an agent")
    state = _CONVERSATION.dump_json(result.conversation, by_alias=True).decode()  # The model has got the aliases.
    if changes := watcher.for_next_turn(is_paused=waiting is not None):
        state = to_json(json.loads(state) | journal.protected(changes))
    usage = TurnUsage(result.usage.requests, result.usage.input_tokens, result.usage.output_tokens)
    if waiting is None:
        return Turn(result.output, [], state, usage, agent.name)
    # The next turn compares the calls with those in the state, so both come from its JSON.
    pending = _pending(_CONVERSATION.validate_json(state).deferred_tool_requests or waiting)
    return Turn(None, pending, state, usage, agent.name)


def messages_in(state: dict[str, Any]) -> list[ModelMessage]:
    return _CONVERSATION.validate_json(to_json(state)).messages


def _pending(waiting: DeferredToolRequests) -> list[ToolCall]:
    arguments = {call.tool_call_id: call.args_as_dict() for call in waiting.approvals} | waiting.validated_args
    return [ToolCall(c.tool_call_id, c.tool_name, to_json(arguments[c.tool_call_id])) for c in waiting.approvals]


def _decision(approval: ToolApproval) -> bool | ToolDenied:
    return ToolDenied(approval.comment) if approval.comment and not approval.approved else approval.approved


@dataclass
class _Durability(AbstractCapability[Any]):
    """Wraps the model and the tools of one `agent.run`. The agent's own hooks run around them, in every attempt."""

    journal: Journal
    scope: str
    """Identifies the message and the conversation."""
    stream: Stream[str] | None
    decided: set[str]
    """The names of the tools that have waited for approval, until they are known to exist."""
    exact: set[str | None] = field(default_factory=set[str | None])
    """The ids of the tool calls that a replay repeats exactly. A hook may add to their results, such as the time."""
    failures: dict[str, Callable[[], Awaitable[None]]] = field(default_factory=dict[str, Any])
    """Stores the exception of a tool, by the id of its call. Only a further model call shows that a hook handled it."""
    failed_step: int | None = None
    """The latest step in which a tool call has raised an error that may end the run."""

    @override
    def get_ordering(self) -> CapabilityOrdering:
        return CapabilityOrdering(position="outermost")  # Other capabilities may add tools, or replace the request.

    @override
    def get_wrapper_model(self, model: Model) -> Model:
        return _Model(model, self)

    @override
    def get_wrapper_toolset(self, toolset: AbstractToolset[Any]) -> AbstractToolset[Any]:
        return _Toolset(toolset, self)

    @override
    async def wrap_tool_execute(
        self, ctx: RunContext[Any], *, args: Any, handler: Callable[[Any], Awaitable[Any]], **_: Any
    ) -> Any:
        """Lets a call finish if another has failed. The agent's hooks are inside, so their timeouts still cancel it."""

        async def execute() -> Any:
            try:
                return await handler(args)
            except ApprovalRequired, ToolFailedError, ToolRetryError:  # The run continues after these.
                raise
            except Exception:
                self.failed_step = ctx.run_step
                raise

        return await shielded(execute(), when=lambda: self.failed_step == ctx.run_step)


class _Model(WrapperModel):
    def __init__(self, wrapped: Model, durability: _Durability) -> None:
        super().__init__(wrapped)
        self._durability = durability

    @override
    async def request(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
        run_context: RunContext[Any] | None = None,
    ) -> ModelResponse:
        journal, scope, stream = self._durability.journal, self._durability.scope, self._durability.stream
        exact, failures = self._durability.exact, self._durability.failures
        while failures and not is_in_call():
            await failures.popitem()[1]()
        request = (messages, model_settings, model_request_parameters)
        parts = [each for each in messages[-1].parts if isinstance(each, ToolReturnPart)]
        results = [
            (each.tool_call_id, None if each.tool_call_id in exact else each.model_response_str()) for each in parts
        ]
        async with await journal.begin("model", self.model_name, scope, results) as call:
            if call.record is not None:
                response = cast(ModelResponse, _load(call.record["data"]))
            elif stream is None and run_context is None:
                response = await self.wrapped.request(*request)
            else:
                async with self.wrapped.request_stream(*request, run_context) as events:
                    async for event in events:
                        call.on_piece(stream, _piece(event))
                response = events.get()
            text = "".join(each.content for each in response.parts if isinstance(each, TextPart))
            if call.record is None:
                await call.store(_dump(response), describe_answer(text, [c.tool_name for c in response.tool_calls]))
            call.on_answer(stream, text)
            return response

    @asynccontextmanager
    @override
    async def request_stream(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
        run_context: RunContext[Any] | None = None,
    ) -> AsyncGenerator[StreamedResponse]:
        """The agent's own event handlers get a response once it is stored."""
        response = await self.request(messages, model_settings, model_request_parameters, run_context)
        yield CompletedStreamedResponse(response, model_request_parameters=model_request_parameters, replay_events=True)


def _piece(event: object) -> str:
    match event:
        case PartStartEvent(part=TextPart(content=text)) | PartDeltaEvent(delta=TextPartDelta(content_delta=text)):
            return text
        case _:
            return ""


@dataclass
class _Toolset(WrapperToolset[Any]):
    durability: _Durability

    @override
    async def get_tools(self, ctx: RunContext[Any]) -> dict[str, ToolsetTool[Any]]:
        tools = await super().get_tools(ctx)
        if missing := self.durability.decided - tools.keys():
            raise unknown_tool(min(missing))
        self.durability.decided.clear()
        return tools

    @override
    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        journal, scope = self.durability.journal, self.durability.scope
        response = next(each for each in reversed(ctx.messages) if isinstance(each, ModelResponse))
        # The validated arguments can differ between attempts, for instance by a default factory.
        sent = [each.args for each in response.tool_calls if each.tool_call_id == ctx.tool_call_id]
        async with await journal.begin("tool", name, scope, ctx.tool_call_id, name, sent) as call:
            if call.record is not None:
                data = call.record["data"]
                if "inexact" in data and any(map(_gets_results, ctx.capabilities.values())):
                    raise inexact_result(name, data["inexact"])
                if "exact" in data:
                    self.durability.exact.add(ctx.tool_call_id)
                await repeat(call.effects, name, ctx)
                if "cancelled" in data:
                    await _wait_for_cancellation(name, call.record.get("ms", 0))
                return _outcome(data)
            arguments = to_json(to_jsonable_python(tool_args, serialize_unknown=True, bytes_mode="base64"))
            effects = Effects(ctx)
            self.durability.failures.pop(call.id, None)  # A hook is retrying it.
            try:
                return await self._execute(call, tool_args, ctx, tool, arguments, effects)
            except asyncio.CancelledError:
                cancelled = ({"cancelled": True}, "The call was cancelled.", arguments)
                self.durability.failures[call.id] = partial(call.store, *cancelled, **effects.stored)
                raise

    async def _execute(
        self,
        call: Call,
        tool_args: dict[str, Any],
        ctx: RunContext[Any],
        tool: ToolsetTool[Any],
        arguments: str,
        effects: Effects,
    ) -> Any:
        try:
            with effects.observed() as observed:
                result = await self.wrapped.call_tool(call.name, tool_args, observed, tool)
        except (ModelRetry, ToolFailed) as error:  # The model gets these, like a result.
            kind = "retry" if isinstance(error, ModelRetry) else "failed"
            await shielded(call.store({kind: error.message}, error.message, arguments, **effects.stored))
            raise
        except Exception as error:
            with suppress(Inexact):
                if not type(error).__module__.startswith("pydantic_ai."):  # Those, such as an approval, are signals.
                    stored = ({"raised": encode(error, Exception)}, repr(error), arguments)
                    self.durability.failures[call.id] = partial(call.store, *stored, **effects.stored)
            raise
        if effects.stored.get("usage", {}).get("requests"):
            on_model_in_tool()
        data, shown = _stored(call.name, result)
        await shielded(call.store(data, shown, arguments, **effects.stored))
        if "exact" in data:
            self.durability.exact.add(ctx.tool_call_id)
        return result


async def _wait_for_cancellation(name: str, earlier_ms: int) -> NoReturn:
    """Replays a call that a hook has cancelled. The hook has to do so again, since its outcome is not stored."""
    await asyncio.sleep(earlier_ms / 1000 + CANCELLATION_MARGIN_S)
    raise WorkerError(
        f"a hook has cancelled the tool {name} in an earlier attempt, but not in this one, so the call has no result; "
        "restore the hook's timeout, or rewind the run to this step"
    )


def _stored(name: str, result: object) -> tuple[dict[str, Any], str]:
    """Returns the data for `_outcome`, and the text that the model gets."""
    is_whole = isinstance(result, ToolReturn)
    whole = cast("ToolReturn[Any]", result if is_whole else ToolReturn(result))
    part = ToolReturnPart(name, whole.return_value, metadata=whole.metadata)
    try:
        return {"exact": encode(result, (ToolReturn, *MULTI_MODAL_CONTENT_TYPES))}, part.model_response_str()
    except Inexact as reason:
        request = ModelRequest([part, *([UserPromptPart(whole.content)] if whole.content else [])])
        data = {"result": _dump(request), "is_whole": is_whole, "tools": whole.tools, "inexact": str(reason)}
        return data, part.model_response_str()


def _gets_results(capability: AbstractCapability[Any]) -> bool:
    """Whether it has a hook that gets a tool's object. Those of pydantic-ai itself work on the serialised form."""
    if isinstance(capability, _Durability):
        return False
    kind = type(capability)
    hooks = (kind.after_tool_execute, kind.wrap_tool_execute)
    return isinstance(capability, Hooks) or any(not each.__module__.startswith("pydantic_ai.") for each in hooks)


def _outcome(data: dict[str, Any]) -> Any:
    """Returns or raises what the tool did. An inexact result comes back as it would from a saved conversation."""
    if "exact" in data:
        return decode(data["exact"])
    if "raised" in data:
        raise decode(data["raised"])
    if "retry" in data:
        raise ModelRetry(data["retry"])
    if "failed" in data:
        raise ToolFailed(data["failed"])
    part, *prompts = cast(Any, _load(data["result"]).parts)
    if not data["is_whole"]:
        return part.content
    content = prompts[0].content if prompts else None
    return ToolReturn(part.content, content=content, metadata=part.metadata, tools=data["tools"])


def _dump(message: ModelMessage) -> object:
    return json.loads(ModelMessagesTypeAdapter.dump_json([message], by_alias=True))


def _load(data: object) -> ModelMessage:
    return ModelMessagesTypeAdapter.validate_json(to_json(data))[0]
