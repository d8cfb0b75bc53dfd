"""Graphs that use the features of LangGraph, LangChain and deepagents, and the way to run them without Konik."""

import itertools
import operator
from functools import partial
from typing import Annotated, Any, TypedDict

from langchain.agents import create_agent, middleware
from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, RemoveMessage, ToolMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.tools import tool
from langgraph.channels import DeltaChannel, UntrackedValue
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.func import entrypoint, task
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.managed import RemainingSteps
from langgraph.prebuilt import ToolRuntime
from langgraph.types import Command, Overwrite, RetryPolicy, Send, interrupt

from tests.integrations.agents.differential.harness import API_KEY, VALUES, Case, Order, Session, approval_of, tokens

KEEP = {"keep_changes": True}
EMPTY = ({"notes": []},)


def shown(messages):
    return [(each.type, each.content, [call["name"] for call in getattr(each, "tool_calls", ())]) for each in messages]


def _answer(value):
    def decision(request):
        approval = approval_of(request["args"])
        return {"type": "approve"} if approval.approved else {"type": "reject", "message": approval.comment}

    if isinstance(value, dict) and "action_requests" in value:
        return {"decisions": [decision(each) for each in value["action_requests"]]}
    return decision(value) if isinstance(value, dict) else approval_of(value).approved


class Requests(BaseCallbackHandler):
    count = 0

    def on_llm_end(self, response, **kwargs):
        self.count += 1


async def alone(case):
    graph, options = case.agent.copy({"checkpointer": InMemorySaver()}), dict(case.options)
    limits = options.pop("config", {})
    for message in case.messages:
        config = {"configurable": {"thread_id": "1"}, "callbacks": [requests := Requests()], **limits}
        values = await graph.ainvoke(
            {"messages": [("user", message)]} if isinstance(message, str) else message, config, **options
        )
        while isinstance(values, dict) and "__interrupt__" in values:
            answers = {each.id: _answer(each.value) for each in values["__interrupt__"]}
            values = await graph.ainvoke(Command(resume=answers), config, **options)
        messages = values.get("messages", []) if isinstance(values, dict) else []
        output = values.get("structured_response") or str(messages[-1].text) if messages else values
        name = next((each.name for each in reversed(messages) if each.type == "ai"), None)
        yield output, messages, (requests.count, 3 * requests.count, 2 * requests.count), name


class Model(BaseChatModel):
    world: Any
    script: Any = ()
    _llm_type = property(lambda self: "scripted")

    def bind_tools(self, tools, **options):
        return self

    def _generate(self, messages, stop=None, run_manager=None, **options):
        step = max((each.response_metadata.get("step", -1) for each in messages), default=-1) + 1
        reply = self.world.reply(self.script, shown(each for each in messages if each.type != "system"), step)
        calls = [] if isinstance(reply, str) else [{"name": name, "args": args, "id": id} for name, args, id in reply]
        usage = {"input_tokens": 3, "output_tokens": 2, "total_tokens": 5}
        message = AIMessage(
            "" if calls else reply, tool_calls=calls, usage_metadata=usage, response_metadata={"step": step}
        )
        return ChatResult(generations=[ChatGeneration(message=message)])


def payments(world):
    @tool
    def pay(amount: str = "1") -> str:
        """Pays."""
        return world.do(f"pay {amount}")

    @tool
    def refund(amount: str = "1") -> str:
        """Asks first."""
        return world.do(f"refund {amount}") if interrupt(amount) else "denied"

    return [pay, refund]


def agent(world, script, *tools, **options):
    return create_agent(Model(world=world, script=script), [*payments(world), *tools], name="support", **options)


def chain(state, *nodes, **options):
    graph = StateGraph(state, **options).add_sequence([(f"n{at}", node) for at, node in enumerate(nodes)])
    return graph.add_edge(START, "n0").compile()


def paying(count):
    return [[("pay", {"amount": str(n)})] for n in range(count)]


class Box(TypedDict):
    value: Any
    notes: Annotated[list[str], operator.add]


def result_in_the_state(value, world):
    @tool
    def find() -> Any:
        """Finds."""
        world.do("find")
        return value()

    def first(state):
        found = find.invoke({})
        Model(world=world).invoke(repr(found))
        return {"value": found}

    return Case(chain(Box, first, lambda state: {"notes": [repr(state["value"])], "value": 0}), EMPTY)


def concurrent_tools_and_denial(world):
    return Case(agent(world, [["pay", "refund", ("refund", {"amount": "deny"})]]), ("hello", "again"))


def _approval_middleware(mode, world):
    approvals = middleware.HumanInTheLoopMiddleware({"pay": True}, interrupt_mode=mode)
    return Case(
        agent(world, [["pay", ("pay", {"amount": "deny"})], [("pay", {"amount": "2"})]], middleware=[approvals])
    )


def model_call_limit(world):
    return Case(agent(world, paying(4), middleware=[middleware.ModelCallLimitMiddleware(run_limit=2)]))


def tool_call_limit(world):
    limit = middleware.ToolCallLimitMiddleware(run_limit=2, exit_behavior="error")
    return Case(agent(world, paying(4), middleware=[limit]), stops="ToolCallLimitExceededError")


def recursion_limit(world):
    return Case(agent(world, paying(5)), options={"config": {"recursion_limit": 4}}, stops="GraphRecursionError")


def recursion_limit_in_a_subgraph(world):
    graph = chain(MessagesState, agent(world, paying(5)))
    return Case(graph, options={"config": {"recursion_limit": 4}}, stops="GraphRecursionError")


def remaining_steps(world):
    class State(Box):
        left: RemainingSteps

    graph = StateGraph(State).add_node("work", lambda state: {"notes": [world.do(f"{state['left']} left")]})
    graph.add_edge(START, "work").add_conditional_edges("work", lambda state: END if state["left"] <= 2 else "work")
    return Case(graph.compile(), EMPTY, {"config": {"recursion_limit": 5}})


def summarization(world):
    summarizer = middleware.SummarizationMiddleware(
        Model(world=world, script=["a summary"]), trigger=("messages", 4), keep=("messages", 2)
    )
    return Case(agent(world, paying(2), middleware=[summarizer]))


def streamed_answer(world):
    return Case(agent(world, [["pay"]]), konik={"stream": tokens})


def structured_response(world):
    from langchain.agents.structured_output import ToolStrategy

    return Case(agent(world, [["pay"], [("Order", {"orderId": 3})]], response_format=ToolStrategy(Order)))


def todo_list(world):
    todos = ("write_todos", {"todos": [{"content": "pay", "status": "pending"}]})
    return Case(agent(world, [[todos], ["pay"]], middleware=[middleware.TodoListMiddleware()]))


def artifact_and_command(world):
    @tool
    def find(runtime: ToolRuntime) -> Command:
        """Finds."""
        found = ToolMessage(world.do("find"), tool_call_id=runtime.tool_call_id, artifact=VALUES["nested"]())
        return Command(update={"messages": [found]})

    @tool
    def read(runtime: ToolRuntime) -> str:
        """Reads the artifact."""
        return repr(runtime.state["messages"][2].artifact)

    return Case(agent(world, [["find"], ["read"]], find, read))


def _session(world, script, **case):
    @tool
    def verify(runtime: ToolRuntime[Session]) -> str:
        """Verifies."""
        runtime.context.cart.append("verified")
        return world.do("verify")

    @tool
    def balance(runtime: ToolRuntime[Session]) -> str:
        """Reads."""
        return world.do("balance", str(runtime.context.cart))

    return Case(agent(world, script, verify, balance, context_schema=Session), options={"context": Session()}, **case)


def kept_context(world):
    return _session(world, [["verify"], ["refund"], ["balance"]], konik=KEEP)


def changed_context(world):
    return _session(world, [["verify"], ["refund"], ["balance"]], refusal="changed context.cart")


def context_from_a_node(world):
    def add(state, runtime):
        runtime.context.cart.append(len(runtime.context.cart))
        return {"notes": [str(runtime.context.cart)]}

    return Case(chain(Box, add, add, context_schema=Session), EMPTY, {"context": Session()}, KEEP)


def _untracked(value, world, **case):
    class State(Box):
        note: Annotated[str, UntrackedValue(str)]

    return Case(
        chain(State, lambda state: {"note": value}, lambda state: {"notes": [str(len(str(state.get("note", ""))))]}),
        EMPTY,
        **case,
    )


def kept_untracked_value(world):
    return _untracked("a note", world, konik=KEEP)


def lost_untracked_number(world):
    return _untracked(4711, world, refusal="changed note")


def lost_untracked_value(world):
    return _untracked(API_KEY, world, refusal="changed note")


def delta_channel(world):
    class State(TypedDict):
        notes: Annotated[list[str], DeltaChannel(lambda notes, writes: sum(writes, notes))]

    nodes = [lambda state: {"notes": ["a"]}, lambda state: None, lambda state: {"notes": [str(interrupt("ok?"))]}]
    return Case(chain(State, *nodes), ({"notes": ["1"]}, {"notes": ["2"]}))


def map_and_reduce(world):
    graph = StateGraph(Box).add_node("ask", lambda item: {"notes": [Model(world=world).invoke(repr(item)).text]})
    return Case(
        graph.add_conditional_edges(START, lambda state: [Send("ask", (n, "x")) for n in range(3)]).compile(), EMPTY
    )


def subgraph_that_pauses(world):
    return Case(chain(MessagesState, agent(world, [["pay"], ["refund"]])), ("hello", "again"))


def handoff_to_the_parent(world):
    inner = chain(Box, lambda state: Command(graph=Command.PARENT, goto="other", update={"notes": ["sent"]}))
    graph = StateGraph(Box).add_node("inner", inner).add_node("other", lambda state: {"notes": [world.do("other")]})
    return Case(graph.add_edge(START, "inner").compile(), EMPTY)


def node_with_retries(world):
    tries = itertools.count()

    def flaky(state):
        answer = Model(world=world).invoke("try").text
        if next(tries) == 0:
            raise ConnectionError
        return {"notes": [answer]}

    graph = StateGraph(Box).add_node(flaky, retry_policy=RetryPolicy(initial_interval=0.001, jitter=False))
    return Case(graph.add_edge(START, "flaky").compile(), EMPTY)


def functional_api(world):
    @task
    async def fetch(number):
        return (await payments(world)[0].ainvoke(str(number)), (await Model(world=world).ainvoke(str(number))).text)

    @entrypoint()
    async def flow(given):
        return repr([await fetch(number) for number in range(2)])

    return Case(flow, EMPTY)


def _deep(world, script, **options):
    from deepagents import create_deep_agent

    return create_deep_agent(Model(world=world, script=script), payments(world), **options)


def deep_agent_with_files(world):
    write, read = ("write_file", {"file_path": "/a", "content": "one"}), ("read_file", {"file_path": "/a"})
    return Case(_deep(world, [[write], "written", [read]]), ("hello", "again"))


def deep_agent_with_a_subagent(world):
    expert = {
        "name": "expert",
        "description": "Pays.",
        "system_prompt": "Pay.",
        "model": Model(world=world, script=[["pay"]]),
    }
    script = [[("task", {"description": "pay", "subagent_type": "expert"})]]
    return Case(_deep(world, script, subagents=[expert], interrupt_on={"pay": True}))


def failing(world):
    @tool
    def charge() -> str:
        """Fails."""
        raise ConnectionError(111, world.do(f"charge {sum('charge' in each for each in world.effects)}"))

    return charge


def exception_that_a_node_handles(world):
    def node(state):
        notes = []
        for number in range(2):
            try:
                failing(world).invoke({})
            except ConnectionError as error:
                notes += [repr(error), payments(world)[0].invoke(str(number))]
        return {"notes": notes}

    return Case(chain(Box, node), EMPTY)


def exception_that_a_middleware_handles(world):
    handler = middleware.ToolErrorMiddleware(lambda error, request: repr(error))
    return Case(agent(world, [["charge"], ["pay"]], failing(world), middleware=[handler]))


def error_handler_of_a_node(world):
    def book(state):
        raise ConnectionError(world.do("book"))

    def compensate(state):
        return Command(update={"notes": [payments(world)[0].invoke("1")]}, goto="after")

    graph = StateGraph(Box).add_node(book, error_handler=compensate).add_node("after", lambda state: {"notes": ["end"]})
    return Case(graph.add_edge(START, "book").compile(), EMPTY)


def two_interrupts_in_a_node(world):
    return Case(chain(Box, lambda state: {"notes": [str(interrupt("first")), str(interrupt("deny"))]}), EMPTY)


def two_interrupts_in_a_tool(world):
    @tool
    def wire() -> str:
        """Asks twice."""
        return world.do(f"wire {interrupt('first')} {interrupt('deny')}")

    return Case(agent(world, [["wire"]], wire))


def task_before_an_interrupt_in_a_subgraph(world):
    @task
    async def prepare():
        return world.do("prepare")

    async def node(state):
        return {"notes": [await prepare(), str(interrupt("ok?"))]}

    return Case(chain(Box, chain(Box, node)), EMPTY)


def subgraph_with_its_own_memory(world):
    inner = StateGraph(Box).add_node("ask", lambda state: {"notes": [str(interrupt(f"{len(state['notes'])}"))]})
    inner = inner.add_edge(START, "ask").compile(checkpointer=True)

    async def node(state):
        return {"notes": [repr(await inner.ainvoke({"notes": ["in"]}))]}

    return Case(chain(Box, node), EMPTY * 2)


def subgraph_without_a_checkpointer(world):
    inner = agent(world, [["pay"]], checkpointer=False)
    return Case(chain(MessagesState, inner), refusal="checkpointer=False")


def subgraphs_in_a_loop(world):
    inner = chain(Box, lambda state: {"notes": [world.do(f"inner {state['value']}")]})

    async def node(state):
        return {"notes": [repr(await inner.ainvoke({"value": number})) for number in range(2)]}

    return Case(chain(Box, node), EMPTY)


def deferred_node(world):
    graph = StateGraph(Box)
    for name in ("a", "b", "c", "last"):
        graph.add_node(name, lambda state, name=name: {"notes": [f"{name} {state['notes']}"]}, defer=name == "last")
    for edge in ((START, "a"), (START, "b"), ("b", "c"), ("a", "last"), ("c", "last")):
        graph.add_edge(*edge)
    return Case(graph.compile(), EMPTY)


def overwritten_channel(world):
    return Case(chain(Box, lambda state: {"notes": ["a"]}, lambda state: {"notes": Overwrite(["b"])}), EMPTY)


def removed_message(world):
    def forget(state):
        return {"messages": [RemoveMessage(state["messages"][0].id)]}

    return Case(chain(MessagesState, agent(world, []), forget), ("hello", "again"))


def binary_argument(world):
    @tool
    def upload(data: bytes) -> str:
        """Uploads."""
        return world.do(f"upload {data}")

    return Case(chain(Box, lambda state: {"notes": [upload.invoke({"data": b"\xff"})]}), EMPTY)


def batch_of_requests(world):
    async def node(state):
        return {"notes": [each.text for each in await Model(world=world).abatch(["a", "b"])]}

    return Case(chain(Box, node), EMPTY)


def direct_return_and_redaction(world):
    find = tool("find", return_direct=True, description="Finds.")(lambda: world.do("find"))
    return Case(agent(world, [["find"]], find, middleware=[middleware.PIIMiddleware("email")]), ("I am a@example.com",))


def agent_in_a_tool(world):
    @tool
    async def ask() -> str:
        """Asks an expert."""
        return (await agent(world, ["an opinion"]).ainvoke({"messages": ["why"]}))["messages"][-1].text

    return Case(agent(world, [["ask"]], ask))


def emulated_tool(world):
    emulator = middleware.LLMToolEmulator(tools=["pay"], model=Model(world=world, script=["paid"]))
    return Case(agent(world, [["pay"]], middleware=[emulator]))


CASES = {
    each.__name__: each
    for each in (
        concurrent_tools_and_denial,
        model_call_limit,
        tool_call_limit,
        recursion_limit,
        recursion_limit_in_a_subgraph,
        remaining_steps,
        summarization,
        streamed_answer,
        structured_response,
        todo_list,
        artifact_and_command,
        kept_context,
        changed_context,
        context_from_a_node,
        kept_untracked_value,
        lost_untracked_number,
        lost_untracked_value,
        delta_channel,
        map_and_reduce,
        subgraph_that_pauses,
        handoff_to_the_parent,
        node_with_retries,
        functional_api,
        deep_agent_with_files,
        deep_agent_with_a_subagent,
        exception_that_a_node_handles,
        exception_that_a_middleware_handles,
        error_handler_of_a_node,
        two_interrupts_in_a_node,
        two_interrupts_in_a_tool,
        task_before_an_interrupt_in_a_subgraph,
        subgraph_with_its_own_memory,
        subgraph_without_a_checkpointer,
        subgraphs_in_a_loop,
        deferred_node,
        overwritten_channel,
        removed_message,
        binary_argument,
        batch_of_requests,
        direct_return_and_redaction,
        agent_in_a_tool,
        emulated_tool,
    )
}
CASES |= {f"result_in_the_state-{name}": partial(result_in_the_state, VALUES[name]) for name in VALUES}
CASES |= {f"approval_middleware-{mode}": partial(_approval_middleware, mode) for mode in ("batched", "per_call")}
