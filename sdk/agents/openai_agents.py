"""Runs an agent of the OpenAI Agents SDK in a task. It needs the extra `openai-agents`.

The SDK's hooks cannot supply a result, so the runner gets shallow copies of the agents, their models and their tools.
"""

import copy
import functools
import weakref
from collections.abc import AsyncIterator
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any, cast

import agents
from agents import Agent, FunctionTool, Handoff, ItemHelpers, Model, ModelProvider, ModelResponse, RunConfig, RunState
from agents.agent_tool_state import drop_agent_tool_run_result, get_agent_tool_state_scope, peek_agent_tool_run_result
from agents.items import TResponseInputItem, TResponseOutputItem, TResponseStreamEvent
from agents.tool import invoke_function_tool
from agents.tool_context import ToolContext
from agents.usage import Usage, deserialize_usage, serialize_usage
from agents.util._approvals import evaluate_function_tool_approval
from openai.types.responses import Response, ResponseFunctionToolCall
from pydantic_core import to_jsonable_python

from konik.sdk.agents.journal import Call, Journal, describe_answer, is_in_call, to_json
from konik.sdk.agents.supervision import CONTROL_ERRORS, shielded
from konik.sdk.agents.turns import ToolCall, Turn, approvals_of, state_of
from konik.sdk.errors import WorkerError
from konik.sdk.language.streams import Stream

__all__ = ["run"]

_OTHER_LOCAL_TOOLS = (agents.ApplyPatchTool, agents.ComputerTool, agents.CustomTool, agents.LocalShellTool)


async def run(
    agent: Agent[Any],
    message: str | list[TResponseInputItem] | None,
    previous: Turn[Any, str] | None = None,
    *,
    stream: Stream[str] | None = None,
    **options: Any,
) -> Turn[Any, str]:
    """Runs the agent until it answers or needs approval. A retry of the task repeats no call whose result is stored.

    It continues the `previous` turn. The model's text is written to `stream`.
    The other options, such as `context`, go to `Runner.run`.
    """
    if options.get("session") is not None:
        raise WorkerError("every attempt would add its items to the session; pass the previous turn instead")
    state = previous and previous.state
    journal = await Journal.open()
    copies = _Copies(journal, journal.identify(message, state), stream)
    agent, options["run_config"] = copies.agent(agent), copies.config(options.get("run_config"))
    saved = state_of(previous, "the OpenAI Agents SDK", "items", "paused")
    given: Any
    if "paused" in saved:
        given = await RunState.from_json(agent, saved["paused"], context_override=options.get("context"))
        waiting = given.get_interruptions()
        approvals = approvals_of(message, previous, _pending(waiting))
        for item, approval in zip(waiting, approvals, strict=True):
            if approval.approved:
                given.approve(item)
            else:
                given.reject(item, rejection_message=approval.comment or None)
        options.pop("context", None)
    else:
        approvals_of(message, previous, [])
        given = [*saved.get("items", ()), *ItemHelpers.input_to_new_input_list(cast(Any, message))]
    try:
        result = await journal.supervise(agents.Runner.run(agent, given, **options))
    except agents.UserError as error:  # The runner wraps the errors of a tool's hooks and guardrails.
        if isinstance(error.__cause__, CONTROL_ERRORS):
            raise error.__cause__ from None
        raise
    if not result.interruptions:
        return Turn(result.final_output, [], to_json({"items": result.to_input_list(mode="normalized")}))
    paused = result.to_state()
    pending = _pending(paused.get_interruptions())
    return Turn(None, pending, to_json({"paused": paused.to_json(context_serializer=lambda _: {})}))


def _pending(waiting: list[agents.ToolApprovalItem]) -> list[ToolCall]:
    return [ToolCall(each.call_id or "", each.name or "", each.arguments or "{}") for each in waiting]


@dataclass
class _Copies:
    """Makes the copies for one `Runner.run`."""

    journal: Journal
    scope: str
    """Identifies the message and the conversation."""
    stream: Stream[str] | None
    _agents: dict[int, tuple[Agent[Any], Agent[Any]]] = field(default_factory=dict)
    """Each agent and its copy, by the agent's `id`. Handoffs can form a cycle."""

    def config(self, given: RunConfig | dict[str, Any] | None) -> RunConfig:
        config = given if isinstance(given, RunConfig) else RunConfig(**(given or {}))
        return replace(config, model=self.model(config.model), model_provider=_Provider(config.model_provider, self))

    def agent(self, agent: Agent[Any]) -> Agent[Any]:
        if id(agent) in self._agents:
            return self._agents[id(agent)][1]
        copied: Any = copy.copy(agent)
        self._agents[id(agent)] = self._agents[id(copied)] = (agent, copied)

        async def get_all_tools(run_context: Any) -> list[agents.Tool]:
            return [self.tool(each) for each in await type(agent).get_all_tools(copied, run_context)]

        copied.get_all_tools, copied.model = get_all_tools, self.model(agent.model)
        copied.handoffs = [self.handoff(e) if isinstance(e, Handoff) else self.agent(e) for e in agent.handoffs]
        return cast("Agent[Any]", copied)

    def handoff(self, handoff: Handoff[Any, Any]) -> Handoff[Any, Any]:
        async def on_invoke_handoff(context: Any, arguments: str) -> Agent[Any]:
            return self.agent(await handoff.on_invoke_handoff(context, arguments))

        copied = copy.copy(handoff)
        copied.on_invoke_handoff = on_invoke_handoff
        if (reference := vars(handoff).get("_agent_ref")) and reference():  # A paused state finds its agent by this.
            vars(copied)["_agent_ref"] = weakref.ref(self.agent(reference()))
        return copied

    def model(self, model: Any) -> Any:
        if not isinstance(model, Model):  # A name goes to the provider.
            return model

        async def get_response(*args: Any, **kwargs: Any) -> ModelResponse:
            if is_in_call():
                return await model.get_response(*args, **kwargs)
            items = ItemHelpers.input_to_new_input_list(kwargs["input"])
            results = list(takewhile(lambda each: each.get("type") == "function_call_output", reversed(items)))
            name = str(getattr(model, "model", type(model).__name__))
            async with await self.journal.begin("model", name, self.scope, results) as call:
                if call.record is not None:
                    response = _load(call.record["data"])
                elif self.stream is None:
                    response = await model.get_response(*args, **kwargs)
                else:
                    response = await self._collect(model.stream_response(*args, **kwargs), call)
                text = "".join(ItemHelpers.extract_text(each) or "" for each in response.output)
                if call.record is None:
                    tools = [each.name for each in response.output if isinstance(each, ResponseFunctionToolCall)]
                    await call.store(_dump(response), describe_answer(text, tools))
                call.on_answer(self.stream, text)
                return response

        copied: Any = copy.copy(model)  # The runner adapts its requests to the model's class.
        copied.get_response = get_response
        return copied

    async def _collect(self, events: AsyncIterator[TResponseStreamEvent], call: Call) -> ModelResponse:
        response, items, last = None, list[TResponseOutputItem](), "no event"
        async for event in events:
            last = event.type
            call.on_piece(self.stream, event.delta if event.type == "response.output_text.delta" else "")
            if event.type == "response.output_item.done":
                items.append(event.item)
            elif event.type == "response.completed":
                response = event.response
        if response is None:
            raise agents.ModelBehaviorError(f"the model's stream ended with {last} instead of a complete response")
        usage = Usage(requests=1)
        if (used := response.usage) is not None:
            usage = deserialize_usage({**used.model_dump(), "requests": 1})
        return ModelResponse(response.output or items, usage, response.id)

    def tool(self, tool: agents.Tool) -> agents.Tool:
        if isinstance(tool, _OTHER_LOCAL_TOOLS) or isinstance(tool, agents.ShellTool) and tool.executor is not None:
            raise WorkerError(f"the results of a {type(tool).__name__} cannot be stored; use a function tool instead")
        if not isinstance(tool, FunctionTool):  # It runs at the provider, within the model call.
            return tool

        async def on_invoke_tool(context: ToolContext[Any], arguments: str) -> Any:
            return await shielded(call_tool(context, arguments))

        async def call_tool(context: ToolContext[Any], arguments: str) -> Any:
            request = (self.scope, context.tool_call_id, tool.name, arguments)
            sent, scope = cast(ResponseFunctionToolCall, context.tool_call), get_agent_tool_state_scope(context)
            async with await self.journal.begin("tool", tool.name, *request) as call:
                if call.record is not None:
                    drop_agent_tool_run_result(sent, scope_id=scope)
                    return call.record["data"]
                result = await _invoke(tool, context, arguments)
                # An agent that serves as a tool can pause for an approval. It has no result yet.
                if not getattr(peek_agent_tool_run_result(sent, scope_id=scope), "interruptions", None):
                    await call.store(_tool_output(tool, result), str(result), arguments)
                return result

        async def needs_approval(context: Any, arguments: dict[str, Any], id: str) -> bool:
            """The runner also asks for approval if validation changes the arguments, but only of the original."""
            return (await evaluate_function_tool_approval(tool, context, to_json(arguments), id)).outcome != "invoke"

        copied = copy.copy(tool)
        copied.on_invoke_tool, copied.timeout_seconds = on_invoke_tool, None  # A timeout's message is a result, too.
        if callable(tool.needs_approval):
            copied.needs_approval = needs_approval
        return copied


@dataclass
class _Provider(ModelProvider):
    provider: ModelProvider
    copies: _Copies

    def get_model(self, model_name: str | None) -> Model:
        return cast(Model, self.copies.model(self.provider.get_model(model_name)))


async def _invoke(tool: FunctionTool, context: ToolContext[Any], arguments: str) -> Any:
    """Calls a tool. Raises the `CONTROL_ERRORS`, which the tool's `failure_error_function` turns into a result."""
    raised: list[Exception] = []
    if function := getattr(tool.on_invoke_tool, "_invoke_tool_impl", None):

        @functools.wraps(function)
        async def observed(*args: Any) -> Any:
            try:
                return await function(*args)
            except CONTROL_ERRORS as error:
                raised.append(error)
                raise

        tool = copy.copy(tool)  # The copy has an invoker of its own.
        cast(Any, tool.on_invoke_tool)._invoke_tool_impl = observed
    result = await invoke_function_tool(function_tool=tool, context=context, arguments=arguments)
    if raised:
        raise raised[0]
    return result


def _tool_output(tool: FunctionTool, result: object) -> object:
    """Returns JSON from which the runner makes the same input for the model as from the result."""
    structured = ItemHelpers._convert_tool_output_as_structured(result)  # pyright: ignore[reportPrivateUsage]
    if tool.output_json_schema is None and structured is None:
        return str(result)
    return to_jsonable_python(result, by_alias=True, exclude_none=tool.output_json_schema is None)


def _dump(response: ModelResponse) -> object:
    return {
        "output": [each.model_dump(mode="json", by_alias=True, exclude_unset=True) for each in response.output],
        "usage": serialize_usage(response.usage),
        "response_id": response.response_id,
        "end_turn": response.end_turn,
    }


def _load(data: dict[str, Any]) -> ModelResponse:
    """Like OpenAI's client, it does not validate, because compatible servers leave fields out."""
    output = Response.construct(output=data["output"]).output
    return ModelResponse(output, deserialize_usage(data["usage"]), data["response_id"], end_turn=data["end_turn"])
