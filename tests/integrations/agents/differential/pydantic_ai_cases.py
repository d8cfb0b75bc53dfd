"""Agents that use the features of Pydantic AI, and the way to run them without Konik."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import ClassVar

import anyio
from pydantic_ai import (
    Agent,
    ApprovalRequired,
    BinaryContent,
    DeferredToolRequests,
    FunctionToolset,
    ModelRetry,
    RunContext,
    Tool,
    ToolDenied,
    ToolReturn,
    UsageLimits,
)
from pydantic_ai.capabilities import (
    AbstractCapability,
    Capability,
    CapabilityState,
    HandleDeferredToolCalls,
    Hooks,
    ModelFallback,
    ProcessHistory,
)
from pydantic_ai.exceptions import ModelHTTPError, ToolFailed
from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart, ToolReturnPart
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.usage import RequestUsage

from tests.integrations.agents.differential.harness import API_KEY, VALUES, Account, Case, Order, Session, approval_of

PAUSING = [str, DeferredToolRequests]
KEEP = {"keep_changes": True}


def shown(messages):
    def text(part):
        if isinstance(part, ToolReturnPart):
            return part.model_response_str(), [each.data for each in part.files]
        return part.args_as_dict() if isinstance(part, ToolCallPart) else str(getattr(part, "content", ""))[:2000]

    return [(part.part_kind, text(part)) for message in messages for part in message.parts]


async def alone(case):
    history = []
    for message in case.messages:
        result = await case.agent.run(message, message_history=history, **case.options)
        while isinstance(waiting := result.output, DeferredToolRequests):
            approvals = {each.tool_call_id: approval_of(each.args) for each in waiting.approvals}
            decided = waiting.build_results(
                approvals={id: x.approved or ToolDenied(x.comment) for id, x in approvals.items()}
            )
            options = {"message_history": result.all_messages(), "usage": result.usage, **case.options}
            result = await case.agent.run(deferred_tool_results=decided, **options)
        history, used = result.conversation.messages, result.usage
        yield result.output, history, (used.requests, used.input_tokens, used.output_tokens), case.agent.name


def model(world, *script):
    async def respond(messages, info):
        steps = [int(each.provider_response_id) for each in messages if isinstance(each, ModelResponse)]
        reply = world.reply(script, shown(messages), step := max(steps, default=-1) + 1)
        parts = [TextPart(reply)] if isinstance(reply, str) else [ToolCallPart(*each) for each in reply]
        return ModelResponse(parts, usage=RequestUsage(input_tokens=3, output_tokens=2), provider_response_id=str(step))

    return FunctionModel(respond)


def agent(world, script, *tools, **options):
    def pay(amount: str = "1") -> str:
        return world.do(f"pay {amount}")

    refund = Tool(lambda amount="1": world.do(f"refund {amount}"), name="refund", requires_approval=True)
    options.setdefault("output_type", PAUSING)
    return Agent(model(world, *script), name="support", tools=[pay, refund, *tools], **options)


def returning(world, value):
    return Tool(lambda: (world.do("find"), value())[1], name="find")


def result_in_a_hook(value, world):
    hooks = Hooks(after_tool_execute=lambda ctx, *, call, tool_def, args, result: repr(result))
    return Case(agent(world, [["find"], ["pay"]], returning(world, value), capabilities=[hooks]))


def result_across_turns(value, world):
    return Case(agent(world, [["find"], ["refund"]], returning(world, value)), ("hello", "again"))


def hidden_field(world):
    return Case(agent(world, [["find"], ["pay"]], returning(world, lambda: Account(name="ada", key=API_KEY))))


def hidden_field_in_a_hook(world):
    hooks = Hooks(after_tool_execute=lambda ctx, *, call, tool_def, args, result: type(result).__name__)
    find = returning(world, lambda: Account(name="ada", key=API_KEY))
    return Case(agent(world, [["find"]], find, capabilities=[hooks]), refusal="cannot restore")


def files(world):
    picture = BinaryContent(b"\xff", media_type="image/png")
    find = returning(world, lambda: ToolReturn(["a picture", picture], metadata=(1, 2)))
    return Case(agent(world, [["find"], ["refund"]], find))


def concurrent_tools_and_denial(world):
    return Case(agent(world, [["pay", "refund", ("refund", {"amount": "deny"})], [("pay", {"amount": "2"})]]))


def approval_from_the_tool(world):
    def wire(ctx: RunContext[None]) -> str:
        if not ctx.tool_call_approved:
            raise ApprovalRequired
        return world.do("wire")

    return Case(agent(world, [["wire", "pay"]], wire))


def _session(world, script, **case):
    def verify(ctx: RunContext[Session]) -> str:
        ctx.deps.is_verified = True
        return world.do("verify")

    async def add(ctx: RunContext[Session], item: int) -> str:
        ctx.deps.cart.append(Order(orderId=item))
        return world.do(f"add {item}")

    def balance(ctx: RunContext[Session]) -> str:
        return world.do("balance", f"{ctx.deps.is_verified} {ctx.deps.cart}")

    return Case(agent(world, script, verify, add, balance, deps_type=Session), options={"deps": Session()}, **case)


def kept_deps(world):
    script = [["verify"], [("add", {"item": 1}), ("add", {"item": 2})], ["refund"], "done", ["balance"]]
    return _session(world, script, messages=("hello", "again"), konik=KEEP)


def lost_deps(world):
    """Neither of two concurrent tools has a change of its own to store."""
    both = asyncio.Barrier(2)

    async def meet(ctx: RunContext[Session], item: int) -> str:
        ctx.deps.is_verified = True
        if not world.effects:
            await both.wait()
        return world.do(f"meet {item}")

    script = [[("meet", {"item": 1}), ("meet", {"item": 2})]]
    return Case(agent(world, script, meet, deps_type=Session), options={"deps": Session()}, refusal="changed deps")


def changed_deps(world):
    script = [["verify"], [("add", {"item": 1})], ["refund"], ["balance"]]
    return _session(world, script, refusal="changed deps")


def retries_and_failures(world):
    def find(ctx: RunContext[None]) -> str:
        world.do(f"find {ctx.run_step}")
        raise ModelRetry("again") if ctx.retry == 0 else ToolFailed("it is lost")

    return Case(agent(world, [["find"], ["find"], [("pay", {"amount": 3})], ["unknown"]], find, retries=3))


def exception_that_a_hook_handles(world):
    def find() -> str:
        raise ConnectionError(111, world.do("find"))

    hooks = Hooks(tool_execute_error=lambda ctx, *, call, tool_def, args, error: f"{error!r} {error.errno}")
    return Case(agent(world, [["find"], ["pay"]], find, capabilities=[hooks]))


def exhausted_retries(world):
    def find(ctx: RunContext[None]) -> str:
        raise ModelRetry(world.do(f"find {ctx.retry}"))

    return Case(agent(world, [["find"]] * 4, find, retries=2), stops="ToolRetriesExceeded")


def _limited(limits, world):
    script = [[("pay", {"amount": str(n)})] for n in range(4)]
    return Case(agent(world, script), options={"usage_limits": UsageLimits(**limits)}, stops="UsageLimitExceeded")


def _delegating(world, **case):
    async def delegate(ctx: RunContext[None], topic: str) -> str:
        return (await Agent(model(world, "an opinion")).run(world.do(topic), usage=ctx.usage)).output

    script = [[("delegate", {"topic": "a"})], [("delegate", {"topic": "b"}), ("delegate", {"topic": "c"})], ["pay"]]
    return Case(agent(world, script, delegate), **case)


def delegation(world):
    return _delegating(world)


def delegation_under_a_usage_limit(world):
    return _delegating(world, options={"usage_limits": UsageLimits(request_limit=5)}, stops="UsageLimitExceeded")


def structured_output_with_a_validator(world):
    support = agent(world, [[("final_result", {"orderId": n})] for n in (0, 5)], output_type=Order)

    @support.output_validator
    def check(order: Order) -> Order:
        if not order.order_id:
            raise ModelRetry("no such order")
        return order

    return Case(support)


def enqueued_message(world):
    def remind(ctx: RunContext[None]) -> str:
        ctx.enqueue("Mind the deadline.")
        return world.do("remind")

    return Case(agent(world, [["remind"], ["pay"]], remind))


def submitted_output(world):
    async def finish(ctx: RunContext[None]) -> str:
        await ctx.submit_output("final_result", {"orderId": 9})
        return world.do("finish")

    return Case(agent(world, [["finish"]], finish, output_type=Order))


def deferred_capability(world):
    orders = Capability(id="orders", description="Orders.", tools=[returning(world, str)], defer_loading=True)
    return Case(agent(world, [[("load_capability", {"id": "orders"})], ["find"]], capabilities=[orders]))


def capability_loaded_by_a_tool(world):
    def unlock(ctx: RunContext[None]) -> str:
        ctx.load_capability("orders")
        return world.do("unlock")

    orders = Capability(id="orders", description="Orders.", tools=[returning(world, str)], defer_loading=True)
    return Case(agent(world, [["unlock"], ["find"]], unlock, capabilities=[orders]))


@dataclass
class Notes:
    lines: list[str] = field(default_factory=list)


class Notebook(AbstractCapability):
    notes: ClassVar = CapabilityState(Notes)


def capability_state(world):
    def note(ctx: RunContext[None]) -> str:
        notebook.notes(ctx).lines.append(world.do(f"note {ctx.run_step}"))
        return str(notebook.notes(ctx))

    notebook = Notebook()
    return Case(agent(world, [["note"], ["note"]], note, capabilities=[notebook]), refusal="state of a capability")


def toolsets(world):
    toolset = FunctionToolset([returning(world, str)]).prefixed("shop").approval_required()
    return Case(agent(world, [["shop_find"], ["pay"]], toolsets=[toolset]))


def trimmed_history(world):
    script = [[("pay", {"amount": str(n)})] for n in range(3)]
    return Case(agent(world, script, capabilities=[ProcessHistory(lambda messages: [messages[0], *messages[1:][-2:]])]))


def fallback_model(world):
    def down(messages, info):
        raise ModelHTTPError(503, "down")

    fallback = ModelFallback(model(world, ["find"]))
    return Case(Agent(FunctionModel(down), name="support", tools=[returning(world, str)], capabilities=[fallback]))


def mcp_on_stdio(world):
    @asynccontextmanager
    async def connected():
        from fastmcp.client.transports import StdioTransport
        from pydantic_ai.mcp import MCPToolset

        with world.mcp_server() as command:
            case.options["toolsets"] = [MCPToolset(StdioTransport(**command, keep_alive=False))]
            yield

    case = Case(agent(world, [[("stock", {"item": "pen"}), "photo", "broken"]]), connected=connected)
    return case


def dynamic_toolset_with_invalid_arguments(world):
    def count(number: int) -> str:
        return world.do(f"count {number}")

    script = [[("count", {"number": "many"})], [("count", {"number": 2})]]
    return Case(agent(world, script, toolsets=[lambda ctx: FunctionToolset([count])]))


def identical_calls(world):
    def draw() -> str:
        return world.do(f"draw {len(world.effects)}")

    return Case(agent(world, [["draw"], ["draw"]], draw))


def approval_by_a_handler(world):
    def decide(ctx, requests):
        return requests.build_results(approve_all=True)

    return Case(agent(world, [["refund", "pay"]], capabilities=[HandleDeferredToolCalls(decide)]))


def two_approvals_in_sequence(world):
    return Case(agent(world, [["refund"], [("refund", {"amount": "deny"})]]))


def tool_timeout(world):
    async def slow() -> str:
        world.do("slow")
        await asyncio.Event().wait()

    return Case(agent(world, [["slow"], ["pay"]], Tool(slow, timeout=0.01)))


async def _in_the_same_task(call):
    async with asyncio.timeout(0.05):
        return await call


async def _in_a_cancel_scope(call):
    with anyio.fail_after(0.05):
        return await call


TIMEOUTS = {"timeout": _in_the_same_task, "anyio": _in_a_cancel_scope, "wait_for": lambda x: asyncio.wait_for(x, 0.05)}


def _slow(world):
    async def slow() -> str:
        world.do("slow")
        await asyncio.sleep(2)
        return world.do("too late")

    return slow


def timeout_in_a_hook(limited, world):
    async def hurry(ctx, *, call, tool_def, args, handler):
        try:
            return await (limited(handler(args)) if call.tool_name == "slow" else handler(args))
        except TimeoutError:
            return "timed out"

    return Case(agent(world, [["slow"], ["pay"]], _slow(world), capabilities=[Hooks(tool_execute=hurry)]))


def timeout_that_a_retry_lacks(world):
    async def once(call):
        return await (call if "pay 1" in world.effects else _in_the_same_task(call))

    return replace(timeout_in_a_hook(once, world), refusal="has cancelled the tool slow")


def output_function(world):
    def close(ctx: RunContext[None], ticket: int) -> str:
        if not ticket:
            raise ModelRetry("no such ticket")
        return f"closed {ticket}"

    return Case(agent(world, [["pay"], *([("final_result", {"ticket": n})] for n in (0, 5))], output_type=close))


def tool_search(world):
    find = Tool(lambda: world.do("find"), name="find", description="Finds orders.", defer_loading=True)
    return Case(agent(world, [[("search_tools", {"queries": ["orders"]})], ["find"]], find))


def prepared_tool(world):
    find = Tool(lambda: world.do("find"), name="find", prepare=lambda ctx, tool: tool if ctx.run_step > 1 else None)
    return Case(agent(world, [["find"], ["find"]], find))


CASES = {
    each.__name__: each
    for each in (
        kept_deps,
        lost_deps,
        changed_deps,
        hidden_field,
        hidden_field_in_a_hook,
        files,
        concurrent_tools_and_denial,
        approval_from_the_tool,
        retries_and_failures,
        exception_that_a_hook_handles,
        exhausted_retries,
        delegation,
        delegation_under_a_usage_limit,
        structured_output_with_a_validator,
        enqueued_message,
        submitted_output,
        deferred_capability,
        capability_loaded_by_a_tool,
        capability_state,
        toolsets,
        trimmed_history,
        fallback_model,
        mcp_on_stdio,
        dynamic_toolset_with_invalid_arguments,
        identical_calls,
        approval_by_a_handler,
        two_approvals_in_sequence,
        tool_timeout,
        timeout_that_a_retry_lacks,
        output_function,
        tool_search,
        prepared_tool,
    )
}
CASES |= {
    f"{f.__name__}-{name}": partial(f, VALUES[name]) for f in (result_in_a_hook, result_across_turns) for name in VALUES
}
CASES |= {
    name: partial(_limited, {name: n})
    for name, n in (("request_limit", 2), ("tool_calls_limit", 2), ("total_tokens_limit", 12))
}
CASES |= {f"timeout_in_a_hook-{name}": partial(timeout_in_a_hook, each) for name, each in TIMEOUTS.items()}
