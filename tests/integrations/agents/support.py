"""One support agent in each framework, and a workflow that runs it. Each framework is imported when it is used."""

import asyncio
from datetime import timedelta
from functools import partial

import pytest

from konik.sdk import Limit, Rate, Stream, ask, task, task_context, workflow
from konik.sdk.agents import ToolApproval, Turn
from konik.testing import Cluster

tokens = Stream("tokens", str)
model_calls = Limit("model-calls", rate=Rate(1, per=timedelta(minutes=1)))


@task
async def think(message: str | None, previous: Turn[str, str] | None) -> Turn[str, str]: ...


@workflow
async def support(messages: list[str]) -> list[str | None]:
    turn: Turn[str, str] | None = None
    answers: list[str | None] = []
    for message in messages:
        turn = await think(message, turn)
        while turn.pending:
            for call in turn.pending:
                call.approval = ask(ToolApproval, user="ada", notes=f"{call.name} {call.arguments}")
            turn = await think(None, turn)
        answers.append(turn.output)
    return answers


@workflow
async def limited(message: str) -> str | None:
    turn = await think.options(limit=model_calls)(message, None)
    while turn.pending:
        for call in turn.pending:
            call.approval = ToolApproval(True)
        turn = await think.options(limit=model_calls)(None, turn)
    return turn.output


def cluster_with(run, **options):
    """`run` is an adapter's function with its agent."""

    async def function(message, previous):
        return await run(message, previous, **{"stream": tokens} | options)

    cluster = Cluster(support, limited, retries=True)
    cluster.replace(think, function)
    return cluster


class Shop:
    """The agents' tools."""

    def __init__(self):
        self.calls = []
        self.barrier = None

    async def lookup(self, order: str) -> dict[str, str]:
        """Finds an order."""
        if self.barrier is not None:
            await asyncio.wait_for(self.barrier.wait(), 30)
        self.calls.append(f"lookup {order}")
        return {"found": order}

    def refund(self, order: str) -> str:
        """Refunds an order."""
        self.calls.append(f"refund {order}")
        return f"refunded {order}"


def chat_client():
    import openai

    return openai.AsyncOpenAI(max_retries=0)


def pydantic_model(name="local"):
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    return OpenAIChatModel(name, provider=OpenAIProvider(openai_client=chat_client()))


def with_pydantic_ai(shop):
    from pydantic_ai import Agent, DeferredToolRequests, Tool

    from konik.sdk.agents.pydantic_ai import run

    tools = [Tool(shop.lookup), Tool(shop.refund, requires_approval=True)]
    return partial(run, Agent(pydantic_model(), tools=tools, output_type=[str, DeferredToolRequests]))


def openai_agent(shop, model):
    from agents import Agent, function_tool

    tools = [function_tool(shop.lookup), function_tool(shop.refund, needs_approval=True)]
    return Agent(name="support", model=model, tools=tools)


def with_openai_agents(shop):
    """The model is a name, so the SDK uses the Responses API."""
    from agents import OpenAIProvider, RunConfig

    from konik.sdk.agents.openai_agents import run

    config = RunConfig(model_provider=OpenAIProvider(openai_client=chat_client()), tracing_disabled=True)
    return partial(run, openai_agent(shop, "local"), run_config=config)


def langchain_model(name="local"):
    from langchain_openai import ChatOpenAI

    return ChatOpenAI(model=name, max_retries=0)


def support_graph(shop):
    from langchain_core.tools import tool
    from langgraph.graph import START, MessagesState, StateGraph
    from langgraph.prebuilt import ToolNode, tools_condition
    from langgraph.types import interrupt

    @tool(shop.refund.__name__)
    def refund(order: str) -> str:
        """Refunds an order."""
        return shop.refund(order) if interrupt({"order": order}) else "denied"

    tools = [tool(shop.lookup), refund]
    model = langchain_model().bind_tools(tools)

    async def agent(state):
        return {"messages": [await model.ainvoke(state["messages"])]}

    graph = StateGraph(MessagesState).add_node(agent).add_node("tools", ToolNode(tools))
    return graph.add_edge(START, "agent").add_conditional_edges("agent", tools_condition).add_edge("tools", "agent")


def with_langgraph(shop):
    from konik.sdk.agents.langgraph import run

    return partial(run, support_graph(shop).compile())


FRAMEWORKS = {"pydantic-ai": with_pydantic_ai, "openai-agents": with_openai_agents, "langgraph": with_langgraph}


def agent_with(framework, functions, *, tells_model=True, output=None, **options):
    """An adapter whose agent has these tools. With `tells_model`, the framework gives the model a tool's exception."""
    if framework == "pydantic-ai":
        from pydantic_ai import Agent, NativeOutput

        from konik.sdk.agents.pydantic_ai import run

        output_type = NativeOutput(output) if output else str
        return partial(run, Agent(pydantic_model(), tools=functions, output_type=output_type, **options))
    if framework == "openai-agents":
        from agents import Agent, OpenAIChatCompletionsModel, function_tool

        from konik.sdk.agents.openai_agents import run

        tools = [function_tool(each, **{} if tells_model else {"failure_error_function": None}) for each in functions]
        model = OpenAIChatCompletionsModel("local", chat_client())
        return partial(run, Agent(name="support", model=model, tools=tools, output_type=output))
    from langchain_core.tools import tool
    from langgraph.prebuilt import ToolNode, create_react_agent

    from konik.sdk.agents.langgraph import run

    node = ToolNode([tool(each) for each in functions], handle_tool_errors=tells_model)
    with pytest.warns(DeprecationWarning):
        return partial(run, create_react_agent(langchain_model(), node, response_format=output))


def finished(adapter, message, **options):
    """Runs a turn with a limit, and approves all. Each task fails once before its report, so its calls are replayed."""

    async def crashing(*given, **options):
        turn = await adapter(*given, **options)
        if not task_context().attempt_number:
            raise ConnectionError("the worker has died")
        return turn

    cluster = cluster_with(crashing, **options)
    run = cluster.start(limited, message)
    cluster.skip(timedelta(hours=1))
    return run
