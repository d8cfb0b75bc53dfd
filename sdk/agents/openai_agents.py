"""Runs an agent of the OpenAI Agents SDK in a task. It needs the extra `openai-agents`.

The SDK's hooks cannot supply a result, so the runner gets shallow copies of the agents, their models and their tools.
"""

import copy
import functools
import sys
import weakref
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any, cast, override

import agents
from agents import Agent, FunctionTool, Handoff, ItemHelpers, Model, ModelProvider, ModelResponse, RunConfig, RunState
from agents.agent_tool_state import drop_agent_tool_run_result, get_agent_tool_state_scope, peek_agent_tool_run_result
from agents.items import TResponseInputItem, TResponseOutputItem, TResponseStreamEvent
from agents.sandbox import SandboxAgent
from agents.tool_context import ToolContext
from agents.usage import Usage, deserialize_usage, serialize_usage
from openai.types.responses import Response, ResponseFunctionToolCall
from pydantic_core import to_jsonable_python

from konik.sdk import versions
from konik.sdk.agents.context_changes import Watcher
from konik.sdk.agents.exact_values import Inexact, decode, encode, inexact_result
from konik.sdk.agents.journal import Call, Journal, describe_answer, is_in_call, on_model_in_tool, to_json
from konik.sdk.agents.supervision import CONTROL_ERRORS, shielded
from konik.sdk.agents.turns import ToolCall, Turn, TurnUsage, approvals_of, state_of, unknown_tool
from konik.sdk.errors import WorkerError
from konik.sdk.language.streams import Stream

__all__ = ["run"]

_TESTED = {"openai-agents": "0.30.0"}
versions.require(
    _TESTED,
    "agents:Handoff._agent_ref",
    "agents:ItemHelpers._convert_tool_output_as_structured",
    "agents:ModelResponse._from_provider_output",
    "agents:ModelResponse._ordered_output",
    "agents.items:_StreamResponseControl.checkpoint_reason",
    "agents.run_internal.model_retry:apply_retry_attempt_usage",
    "agents.tool:_DEFAULT_FAILURE_HANDLED_ATTR",
    "agents.tool:_invoke_function_tool_with_metadata",
    "agents.usage:_response_usage_to_usage",
    "agents.usage:_usage_delta",
    "agents.util._approvals:evaluate_function_tool_approval",
)
with versions.checked(_TESTED):  # Only instances have these names.
    if not hasattr(agents.function_tool(lambda: None, name_override="probe").on_invoke_tool, "_invoke_tool_impl"):
        raise ImportError("the _invoke_tool_impl of a function tool is missing")
    if not hasattr(ToolContext(None, tool_name="probe", tool_call_id="probe", tool_arguments=""), "_custom_data"):
        raise ImportError("ToolContext._custom_data is missing")
_tool, _usage, _approvals = (cast(Any, sys.modules[f"agents.{each}"]) for each in ("tool", "usage", "util._approvals"))
_retries = cast(Any, sys.modules["agents.run_internal.model_retry"])

_RESPONSE_FIELDS = ("response_id", "request_id", "raw_usage", "end_turn", "checkpoint_reason")
_OTHER_LOCAL_TOOLS = (agents.ApplyPatchTool, agents.ComputerTool, agents.CustomTool, agents.LocalShellTool)


async def run(
    agent: Agent[Any],
    message: str | list[TResponseInputItem] | None,
    previous: Turn[Any, str] | None = None,
    *,
    stream: Stream[str] | None = None,
    keep_changes: bool | None = None,
    **options: Any,
) -> Turn[Any, str]:
    """Runs the agent until it answers or needs approval. A retry of the task repeats no call whose result is stored.

    It continues the `previous` turn. The model's text is written to `stream`.
    Nothing of `context` is stored, so pass it in every turn. `keep_changes=True` stores the agent's changes to it. The
    other options, such as `context`, go to `Runner.run`.
    """
    if options.get("session") is not None:
        raise WorkerError("every attempt would add its items to the session; pass the previous turn instead")
    state = previous and previous.state
    journal = await Journal.open()
    scope = journal.start_run(message, state, agent, agent.name, options)
    copies = _Copies(journal, scope, stream, options.get("hooks"))
    agent, options["run_config"] = copies.agent(agent), copies.config(options.get("run_config"))
    saved = state_of(previous, "the OpenAI Agents SDK", "items", "paused")
    context: Any = options.get("context")
    context = cast(Any, context).context if isinstance(context, agents.RunContextWrapper) else context
    inherited: dict[str, object] = {}
    if context is None and (context := _stored_context(saved)) is not None:
        inherited = {"context": [encode(context)]}  # The later turns of its run pass no context either.
    watcher = Watcher({"context": context}, keep_changes)
    watcher.apply(saved.get("changes", []))
    given: Any
    at_server: list[Any]  # The earlier items that are not sent, because the provider has them.
    if "paused" in saved:
        given = await _decided(agent, saved, message, previous, context)
        options.pop("context", None)
        at_server, chain = saved.get("at_server", []), saved.get("chain")
    else:
        approvals_of(message, previous, [])
        earlier, chain = saved.get("items", []), options.get("previous_response_id")
        if chain is not None and chain == saved.get("chain"):  # The task passes the same id in every turn.
            options["previous_response_id"] = saved["response_id"]
        at_server = earlier if chain or options.get("conversation_id") else []
        given = [*earlier[len(at_server) :], *ItemHelpers.input_to_new_input_list(cast(Any, message))]
    try:
        result = await journal.supervise(_finished(agent, given, options), watcher)
    except agents.UserError as error:  # The runner wraps the errors of a tool's hooks and guardrails.
        if isinstance(error.__cause__, CONTROL_ERRORS):
            raise error.__cause__ from None
        raise
    used, pending = result.context_wrapper.usage, list[ToolCall]()
    kept: dict[str, Any] = {"chain": chain, "response_id": result.last_response_id} if chain else {}
    kept |= journal.protected(watcher.for_next_turn(is_paused=bool(result.interruptions)))
    if result.interruptions:
        paused = result.to_state()
        pending = _pending(paused.get_interruptions())
        kept |= {"paused": _without_contexts(paused.to_json(context_serializer=lambda _: {})), "at_server": at_server}
        kept |= journal.protected(inherited)
        kept |= {"has_context": context is not None, "tools": await _known_tools(result.interruptions, context)}
    else:
        kept["items"] = [*at_server, *result.to_input_list(mode="normalized")]
    usage = TurnUsage(used.requests, used.input_tokens, used.output_tokens)
    return Turn(None if pending else result.final_output, pending, to_json(kept), usage, result.last_agent.name)


def messages_in(state: dict[str, Any]) -> list[TResponseInputItem]:
    if "items" in state:
        return list(state["items"])
    paused = state["paused"]
    generated = [each["raw_item"] for each in paused["generated_items"] if each["type"] != "tool_approval_item"]
    return [*state.get("at_server", ()), *ItemHelpers.input_to_new_input_list(paused["original_input"]), *generated]


async def _finished(agent: Agent[Any], given: Any, options: dict[str, Any]) -> agents.RunResult:
    """Continues a model that has paused at a checkpoint of its own. Each of its requests counts for `max_turns`."""
    result = await agents.Runner.run(agent, given, **options)
    options = {name: each for name, each in options.items() if name != "context"}  # The state has it.
    while result.checkpoint_reason is not None:
        result = await agents.Runner.run(agent, result.to_state(), **options)
    return result


async def _decided(
    agent: Agent[Any], saved: dict[str, Any], message: object, previous: Turn[Any, str] | None, context: object
) -> RunState[Any]:
    """Returns the paused run with the person's decisions."""
    if saved.get("has_context") and context is None:
        raise WorkerError(
            "the agent had a context before it paused, and that context is not stored; pass it in every turn"
        )

    def restore(stored: object) -> object:
        """Unlike the override, it also reaches the state of an agent that serves as a tool."""
        return context

    given: dict[str, Any] = {} if context is None else {"context_override": context, "context_deserializer": restore}
    state = await RunState.from_json(agent, saved["paused"], **given)
    waiting = state.get_interruptions()
    if missing := set(saved.get("tools", ())) - set(await _known_tools(waiting, context)):
        raise unknown_tool(min(missing))
    for item, approval in zip(waiting, approvals_of(message, previous, _pending(waiting)), strict=True):
        if approval.approved:
            state.approve(item)
        else:
            state.reject(item, rejection_message=approval.comment or None)
    return state


async def _known_tools(waiting: list[agents.ToolApprovalItem], context: object) -> list[str]:
    """Returns the names of the waiting calls for which their agents have a tool."""
    wrapper = agents.RunContextWrapper(context)
    known = [(each.name, await each.agent.get_all_tools(wrapper)) for each in waiting]
    return [tool.name for name, tools in known for tool in tools if tool.name == name]


def _stored_context(saved: dict[str, Any]) -> Any:
    """Returns the dict context that a release before 0.8.0 has stored in a paused turn, or None."""
    if "context" in saved:
        return decode(saved["context"][0])
    # Release 0.3.0 left it in the SDK's own state.
    return saved["paused"]["context"]["context"] or None if "paused" in saved else None


def _without_contexts(state: Any) -> Any:
    """Empties the context of a paused run and of the runs in its tools. The SDK copies a dict without asking."""
    if isinstance(state, list):
        return [_without_contexts(each) for each in cast(Any, state)]
    if not isinstance(state, dict):
        return state
    parts = cast("dict[str, Any]", state)
    emptied: dict[str, Any] = {"context": {}} if "context_meta" in parts and parts.get("context") else {}
    return {name: _without_contexts(each) for name, each in (parts | emptied).items()}


def _pending(waiting: list[agents.ToolApprovalItem]) -> list[ToolCall]:
    return [ToolCall(each.call_id or "", each.name or "", each.arguments or "{}") for each in waiting]


@dataclass
class _Copies:
    """Makes the copies for one `Runner.run`."""

    journal: Journal
    scope: str
    """Identifies the message and the conversation."""
    stream: Stream[str] | None
    hooks: object
    _agents: dict[int, tuple[Agent[Any], Agent[Any]]] = field(default_factory=dict)
    """Each agent and its copy, by the agent's `id`. Handoffs can form a cycle."""
    _exact: set[str] = field(default_factory=set[str])
    """The ids of the tool calls that a replay repeats exactly, although the text of a set, say, can differ."""
    _failures: Counter[str] = field(default_factory=Counter[str])
    """The failed requests of each model call. The runner adds those that it has retried to the usage."""

    def config(self, given: RunConfig | dict[str, Any] | None) -> RunConfig:
        config = given if isinstance(given, RunConfig) else RunConfig(**(given or {}))
        return replace(config, model=self.model(config.model), model_provider=_Provider(config.model_provider, self))

    def agent(self, agent: Agent[Any]) -> Agent[Any]:
        if id(agent) in self._agents:
            return self._agents[id(agent)][1]
        # The runner makes its own copy, whose tools are not stored.
        if isinstance(agent, SandboxAgent) and self.journal.is_replay:
            raise WorkerError(
                f"a retry cannot restore the workspace of the SandboxAgent {agent.name}; "
                "run it inside a tool of another agent, or with the SDK's own Runner"
            )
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
            outputs = takewhile(lambda each: each.get("type") == "function_call_output", reversed(items))
            results = [id if (id := each.get("call_id")) in self._exact else each for each in outputs]
            name = str(getattr(model, "model", type(model).__name__))
            async with await self.journal.begin("model", name, self.scope, results) as call:
                if call.record is not None:
                    response = _load(call.record["data"])
                    _retries.apply_retry_attempt_usage(response.usage, call.effects.get("failures", 0))
                else:
                    try:
                        if self.stream is None:
                            response = await model.get_response(*args, **kwargs)
                        else:
                            response = await self._collect(model.stream_response(*args, **kwargs), call)
                    except BaseException:  # The runner's timeout cancels a request.
                        self._failures[call.id] += 1
                        raise
                text = "".join(ItemHelpers.extract_text(each) or "" for each in response.output)
                if call.record is None:
                    tools = [each.name for each in response.output if isinstance(each, ResponseFunctionToolCall)]
                    await call.store(_dump(response), describe_answer(text, tools), failures=self._failures[call.id])
                call.on_answer(self.stream, text)
                return response

        copied: Any = copy.copy(model)  # The runner adapts its requests to the model's class.
        copied.get_response = get_response
        return copied

    async def _collect(self, events: AsyncIterator[TResponseStreamEvent], call: Call) -> ModelResponse:
        response, items, last = None, list[TResponseOutputItem](), "no event"
        decision: dict[str, Any] = {}
        async for event in events:
            last = event.type
            call.on_piece(self.stream, event.delta if event.type == "response.output_text.delta" else "")
            if event.type == "response.output_item.done":
                items.append(event.item)
            elif event.type == "response.completed" or event.type == "response.incomplete":
                control = getattr(event, "_agents_control", None)
                decision = {name: getattr(control, name, None) for name in ("end_turn", "checkpoint_reason")}
                is_usable = event.type == "response.completed" or decision["checkpoint_reason"]
                response = event.response if is_usable and not getattr(control, "rejected", False) else None
        if response is None:
            raise agents.ModelBehaviorError(f"the model's stream ended with {last} instead of a complete response")
        usage = Usage(requests=1) if response.usage is None else _usage._response_usage_to_usage(response.usage)
        return _response(response.output or items, usage, response_id=response.id, **decision)

    def tool(self, tool: agents.Tool) -> agents.Tool:
        # A shell tool without an executor runs at the provider, so its result is part of the model's response.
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
                    return self._replayed(tool, context, call)
                shared, before = context.usage, copy.deepcopy(context.usage)
                # What an agent in this tool uses is told apart from other tools'.
                context.usage = copy.deepcopy(shared)
                try:
                    result, is_error = await _invoke(tool, context, arguments)
                finally:
                    used = _usage._usage_delta(before, context.usage)
                    earlier = len(before.request_usage_entries)
                    used.request_usage_entries = context.usage.request_usage_entries[earlier:]
                    context.usage = shared
                    shared.add(used)
                if used.requests:
                    on_model_in_tool()
                # An agent that serves as a tool can pause for an approval. It has no result yet.
                if not getattr(peek_agent_tool_run_result(sent, scope_id=scope), "interruptions", None):
                    effects = {"usage": used.requests and serialize_usage(used), "is_error": is_error}
                    with suppress(Inexact):
                        effects["custom_data"] = encode(vars(context).get("_custom_data"))
                    try:
                        data, effects["is_exact"] = encode(result), True
                        self._exact.add(context.tool_call_id)
                    except Inexact as reason:
                        data, effects["inexact"] = _tool_output(tool, result), str(reason)
                    await call.store(data, str(result), arguments, **effects)
                setattr(context, _tool._DEFAULT_FAILURE_HANDLED_ATTR, is_error)
                return result

        async def needs_approval(context: Any, arguments: dict[str, Any], id: str) -> bool:
            """The runner also asks for approval if validation changes the arguments, but only of the original."""
            decision = await _approvals.evaluate_function_tool_approval(tool, context, to_json(arguments), id)
            return bool(decision.outcome != "invoke")

        copied = copy.copy(tool)
        copied.on_invoke_tool, copied.timeout_seconds = on_invoke_tool, None  # A timeout's message is a result, too.
        if callable(tool.needs_approval):
            copied.needs_approval = needs_approval
        return copied

    def _replayed(self, tool: FunctionTool, context: ToolContext[Any], call: Call) -> object:
        assert call.record is not None
        effects = call.effects
        if "usage" in effects:
            context.usage.add(deserialize_usage(effects["usage"]))
        vars(context)["_custom_data"] = decode(effects.get("custom_data"))
        setattr(context, _tool._DEFAULT_FAILURE_HANDLED_ATTR, "is_error" in effects)  # It need not fit the schema.
        if "is_exact" in effects:
            self._exact.add(context.tool_call_id)
            return decode(call.record["data"])
        if "inexact" in effects and self._gets_results(tool, cast("Agent[Any]", context.agent)):
            raise inexact_result(tool.name, effects["inexact"])
        return call.record["data"]

    def _gets_results(self, tool: FunctionTool, agent: Agent[Any]) -> bool:
        """Whether anything gets the tool's object, and not only its text."""
        behavior, hooks = agent.tool_use_behavior, [each for each in (self.hooks, agent.hooks) if each is not None]
        is_output = behavior != "run_llm_again" and (callable(behavior) or agent.output_type not in (None, str))
        has_hook = any(cast(Any, each).on_tool_end.__module__ != agents.lifecycle.__name__ for each in hooks)
        return bool(is_output or has_hook or tool.tool_output_guardrails or tool.custom_data_extractor)


@dataclass
class _Provider(ModelProvider):
    provider: ModelProvider
    copies: _Copies

    @override
    def get_model(self, model_name: str | None) -> Model:
        return cast(Model, self.copies.model(self.provider.get_model(model_name)))


async def _invoke(tool: FunctionTool, context: ToolContext[Any], arguments: str) -> tuple[Any, bool]:
    """Returns a tool's result, and whether that is the SDK's text for an error.

    Raises the `CONTROL_ERRORS`, which the tool's `failure_error_function` turns into a result.
    """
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
    result = await _tool._invoke_function_tool_with_metadata(function_tool=tool, context=context, arguments=arguments)
    if raised:
        raise raised[0]
    return result.output, result.is_sdk_generated_error


def _tool_output(tool: FunctionTool, result: object) -> object:
    """Returns JSON from which the runner makes the same input for the model as from the result."""
    structured = ItemHelpers._convert_tool_output_as_structured(result)  # pyright: ignore[reportPrivateUsage]
    if tool.output_json_schema is None and structured is None:
        return str(result)
    return to_jsonable_python(result, by_alias=True, exclude_none=tool.output_json_schema is None)


def _response(output: Any, usage: Usage, **fields: Any) -> ModelResponse:
    return ModelResponse._from_provider_output(output=output, usage=usage, **fields)  # pyright: ignore[reportPrivateUsage]


def _dump(response: ModelResponse) -> object:
    output: Any = response._ordered_output()  # pyright: ignore[reportPrivateUsage]
    return {
        "output": [
            each if not hasattr(each, "model_dump") else each.model_dump(mode="json", by_alias=True, exclude_unset=True)
            for each in output
        ],
        "usage": serialize_usage(response.usage),
        **{name: getattr(response, name) for name in _RESPONSE_FIELDS},
    }


def _load(data: dict[str, Any]) -> ModelResponse:
    """Like OpenAI's client, it does not validate, because compatible servers leave fields out."""
    output = Response.construct(output=data["output"]).output
    return _response(output, deserialize_usage(data["usage"]), **{name: data.get(name) for name in _RESPONSE_FIELDS})
