"""Agents that use the features of the OpenAI Agents SDK, and the way to run them without Konik."""

import asyncio
from contextlib import asynccontextmanager
from functools import partial

import agents
from agents import Agent, GuardrailFunctionOutput, RunContextWrapper, Runner, function_tool
from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call
from agents.usage import Usage
from pydantic import BaseModel

from tests.integrations.agents.differential.harness import (
    API_KEY,
    VALUES,
    Case,
    Handle,
    Order,
    Session,
    approval_of,
    tokens,
)

KEEP = {"keep_changes": True}


def shown(items):
    def text(content):
        return "".join(each.get("text", str(each)) for each in content) if isinstance(content, list) else content

    return [text(each.get("content") or each.get("output") or each.get("name") or "") for each in items]


async def alone(case):
    items, options = [], dict(case.options)
    is_at_server = "conversation_id" in options or "previous_response_id" in options
    for message in case.messages:
        earlier = items if is_at_server else []
        given = [*items[len(earlier) :], {"role": "user", "content": message}]
        result = await Runner.run(case.agent, given, **options)
        while result.interruptions or result.checkpoint_reason:
            state = result.to_state()
            for item in state.get_interruptions():
                approval = approval_of(item.arguments)
                state.approve(item) if approval.approved else state.reject(item, rejection_message=approval.comment)
            result = await Runner.run(case.agent, state, **options | {"context": None})
        if "previous_response_id" in options:
            options["previous_response_id"] = result.last_response_id
        items, used = [*earlier, *result.to_input_list(mode="normalized")], result.context_wrapper.usage
        yield result.final_output, items, (used.requests, used.input_tokens, used.output_tokens), result.last_agent.name


def model(world, name, script, decisions=None):
    """It counts its answers, because a filter or a server can hide the history. An expert restarts in each call."""

    def respond(call):
        answered = vars(world).setdefault("answered", [])
        results = sum(each.get("type") == "function_call_output" for each in call.input)
        step = results if name == "expert" else answered.count(name)
        answered.append(name)
        reply = world.reply(script, (name, shown(call.input), call.previous_response_id, call.conversation_id), step)
        output = [assistant_message(reply, item_id=f"m{name}{step}")] if isinstance(reply, str) else []
        output = output or [function_call(tool, arguments, call_id=name + id) for tool, arguments, id in reply]
        usage = Usage(requests=1, input_tokens=3, output_tokens=2, total_tokens=5)
        return ModelStep(output=output, usage=usage, response_id=f"r{step}", **(decisions or {}).get(step, {}))

    return ScriptedModel([ModelStep.respond(respond) for _ in range(12)])


def agent(world, script, *tools, name="support", decisions=None, **options):
    @function_tool(strict_mode=False)
    def pay(amount: str = "1") -> str:
        return world.do(f"pay {amount}")

    @function_tool(needs_approval=True, strict_mode=False)
    def refund(ctx: RunContextWrapper, amount: str = "1") -> str:
        return world.do(f"refund {amount}", f"refunded for a {type(ctx.context).__name__} {bool(ctx.context)}")

    return Agent(name=name, model=model(world, name, script, decisions), tools=[pay, refund, *tools], **options)


def returning(world, value, **options):
    def find():
        world.do("find")
        return value()

    return function_tool(find, **options)


def result_for_the_model(value, world):
    return Case(agent(world, [["find"], ["refund"]], returning(world, value)), ("hello", "again"))


def result_as_the_output(value, world):
    return Case(
        agent(world, [["find"]], returning(world, value), tool_use_behavior="stop_on_first_tool", output_type=Order)
    )


def opaque_result(world):
    return Case(agent(world, [["find"], ["pay"]], returning(world, Handle)))


def opaque_result_as_the_output(world):
    case = result_as_the_output(Handle, world)
    case.refusal = "cannot restore"
    return case


def picture(world):
    find = returning(world, lambda: [agents.ToolOutputImage(image_url="data:image/png;base64,/w==")])
    return Case(agent(world, [["find"], ["pay"]], find))


class Total(BaseModel):
    cents: int


def failing_tool_with_an_output_schema(world):
    def find() -> Total:
        raise ValueError(world.do("find"))

    return Case(agent(world, [["find"], ["pay"]], function_tool(find, output_type=Total)))


def failing_tool(world):
    return Case(agent(world, [["find", "pay"]], returning(world, lambda: 1 / 0)))


def concurrent_tools_and_denial(world):
    script = [["pay", "refund", ("refund", {"amount": "deny"})], [("pay", {"amount": "2"})]]
    return Case(agent(world, script), options={"context": {"key": API_KEY}})


def _session(world, script, context, **case):
    @function_tool
    def verify(ctx: RunContextWrapper) -> str:
        (ctx.context if isinstance(ctx.context, dict) else vars(ctx.context))["is_verified"] = True
        return world.do("verify")

    @function_tool(
        is_enabled=lambda ctx, agent: "'is_verified': True" in str(getattr(ctx.context, "__dict__", ctx.context))
    )
    def balance() -> str:
        return world.do("balance")

    return Case(agent(world, script, verify, balance), options={"context": context}, **case)


def kept_context(world):
    return _session(world, [["verify"], ["refund"], ["balance"]], Session(), konik=KEEP)


def kept_dict(world):
    return _session(world, [["verify"], ["balance"]], {"key": API_KEY}, konik=KEEP)


def changed_context(world):
    return _session(world, [["verify"], ["refund"], ["balance"]], Session(), refusal="changed context.is_verified")


def context_from_a_handoff(world):
    def on_handoff(ctx):
        ctx.context.cart.append("billing")

    billing = agents.handoff(agent(world, [["refund"]], name="billing"), on_handoff=on_handoff)
    return Case(agent(world, [["transfer_to_billing"]], handoffs=[billing]), options={"context": Session()}, konik=KEEP)


def handoff_with_a_filter(world):
    from agents.extensions.handoff_filters import remove_all_tools

    billing = agents.handoff(agent(world, [["pay"]], name="billing"), input_filter=remove_all_tools)
    return Case(
        agent(world, [[("pay", {"amount": "2"})], ["transfer_to_billing"]], handoffs=[billing]), ("hello", "again")
    )


def agent_as_a_tool(world):
    expert = agent(world, [["pay"], "an opinion"], name="expert").as_tool("ask", "Asks.")
    return Case(agent(world, [[("ask", {"input": "why"})], [("pay", {"amount": "2"})]], expert))


def _approval_in_a_tool(context, world, **konik):
    expert = agent(world, [["refund"]], name="expert").as_tool("ask", "Asks.")
    return Case(
        agent(world, [[("ask", {"input": "why"})]], expert),
        options={"context": context()},
        konik=konik,
        pauses_in_a_tool=True,
    )


def max_turns(world):
    script = [["pay"], ["refund"], *([("pay", {"amount": str(n)})] for n in range(2, 6))]
    return Case(agent(world, script), options={"max_turns": 3}, stops="MaxTurnsExceeded")


def input_guardrail(world):
    check = agents.input_guardrail(run_in_parallel=False)(lambda ctx, agent, input: GuardrailFunctionOutput(None, True))
    return Case(agent(world, [["pay"]], input_guardrails=[check]), stops="InputGuardrailTripwireTriggered")


def output_guardrail(world):
    check = agents.output_guardrail(lambda ctx, agent, output: GuardrailFunctionOutput(None, "pay" in output))
    return Case(agent(world, [["pay"]], output_guardrails=[check]), stops="OutputGuardrailTripwireTriggered")


def tool_guardrail(world):
    @agents.tool_output_guardrail
    def check(data):
        verdicts = agents.ToolGuardrailFunctionOutput
        return verdicts.raise_exception() if isinstance(data.output, Order) else verdicts.allow()

    find = returning(world, VALUES["alias"], tool_output_guardrails=[check])
    return Case(agent(world, [["find"], ["pay"]], find), stops="ToolOutputGuardrailTripwireTriggered")


def structured_output(world):
    return Case(agent(world, [["pay"], '{"cents": 3}'], output_type=Total))


def _unfinished(decision, stream, world):
    return Case(agent(world, ["working on it", ["pay"]], decisions={0: decision}), konik={"stream": stream})


def _at_the_server(options, world):
    return Case(agent(world, [["pay"], "paid", ["refund"]]), ("hello", "again", "thanks"), options)


def mcp_on_stdio(world):
    @asynccontextmanager
    async def connected():
        from agents.mcp import MCPServerStdio

        with world.mcp_server() as command:
            options = {"require_approval": {"order": "always"}, "client_session_timeout_seconds": 60}
            async with MCPServerStdio(command, **options) as server:
                support.mcp_servers = [server]
                yield

    support = agent(world, [[("stock", {"item": "pen"}), "photo", "broken", "order"]])
    return Case(support, connected=connected)


def tool_timeout(world):
    async def slow() -> str:
        world.do("slow")
        await asyncio.Event().wait()

    return Case(agent(world, [["slow"], ["pay"]], function_tool(slow, timeout=0.01)))


def model_of_the_run_config(world):
    return Case(agent(world, []), options={"run_config": agents.RunConfig(model=model(world, "other", [["pay"]]))})


def retried_request(world):
    retry = agents.ModelRetrySettings(max_retries=1, backoff={"initial_delay": 0}, policy=lambda context: True)
    support = agent(world, [["pay"]], model_settings=agents.ModelSettings(retry=retry))
    respond = support.model.get_response

    async def get_response(**request):
        if "outage" not in world.effects:
            raise ConnectionError(world.do("outage"))
        return await respond(**request)

    support.model.get_response = get_response
    return Case(support)


def approval_beside_a_handoff(world):
    billing = agent(world, [[("refund", {"amount": "2"})]], name="billing")
    return Case(agent(world, [["refund", "transfer_to_billing"]], handoffs=[billing]), options={"context": Session()})


def handoff_with_nested_history(world):
    billing = agent(world, [["refund"]], name="billing")
    config = agents.RunConfig(nest_handoff_history=True)
    return Case(agent(world, [["pay"], ["transfer_to_billing"]], handoffs=[billing]), options={"run_config": config})


def handler_of_max_turns(world):
    options = {"max_turns": 1, "error_handlers": {"max_turns": lambda data: "I give up"}}
    return Case(agent(world, [["pay"], ["pay"]]), ("hello",), options)


def rejecting_tool_guardrail(world):
    check = agents.tool_input_guardrail(lambda data: agents.ToolGuardrailFunctionOutput.reject_content("not now"))
    return Case(agent(world, [["find"], ["pay"]], returning(world, str, tool_input_guardrails=[check])))


CASES = {
    each.__name__: each
    for each in (
        opaque_result,
        opaque_result_as_the_output,
        picture,
        failing_tool,
        failing_tool_with_an_output_schema,
        concurrent_tools_and_denial,
        kept_context,
        kept_dict,
        changed_context,
        context_from_a_handoff,
        handoff_with_a_filter,
        agent_as_a_tool,
        max_turns,
        input_guardrail,
        output_guardrail,
        tool_guardrail,
        structured_output,
        mcp_on_stdio,
        tool_timeout,
        model_of_the_run_config,
        retried_request,
        approval_beside_a_handoff,
        handoff_with_nested_history,
        handler_of_max_turns,
        rejecting_tool_guardrail,
    )
}
CASES |= {
    f"{f.__name__}-{name}": partial(f, VALUES[name])
    for f in (result_for_the_model, result_as_the_output)
    for name in VALUES
}
CASES |= {
    "approval_in_a_tool-record": partial(_approval_in_a_tool, Session),
    "approval_in_a_tool-dict": partial(_approval_in_a_tool, lambda: {"key": API_KEY}),
    "progress": partial(_unfinished, {"end_turn": False}, None),
    "progress-streamed": partial(_unfinished, {"end_turn": False}, tokens),
    "pause": partial(_unfinished, {"checkpoint_reason": "deadline"}, None),
    "pause-streamed": partial(_unfinished, {"checkpoint_reason": "deadline"}, tokens),
    "conversation_id": partial(_at_the_server, {"conversation_id": "conv"}),
    "previous_response_id": partial(_at_the_server, {"previous_response_id": "r"}),
    "auto_previous_response_id": partial(_at_the_server, {"auto_previous_response_id": True}),
}
