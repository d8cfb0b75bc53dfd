"""What an error in one call does to the attempt, and to the calls that run concurrently."""

import asyncio
import time
from datetime import timedelta
from functools import partial

import pytest

from konik.sdk import Failure, RetryAfter, task_context
from tests.integrations.agents.graphs import Notes
from tests.integrations.agents.support import FRAMEWORKS, agent_with, cluster_with, support

pytestmark = pytest.mark.slow

HOUR = timedelta(hours=1)
PAYING_S = 0.2
"""Long enough for a framework to cancel the payment. No test fails if the machine is slower."""


class Fraud(Failure): ...


class Bank:
    def __init__(self):
        self.payments, self.wired, self.checks = [], [], []

    def pay(self, order: str) -> str:
        """Pays from a thread."""
        self.payments.append(order)
        time.sleep(PAYING_S)
        return "paid"

    async def wire(self, order: str) -> str:
        """Pays from the event loop."""
        self.payments.append(order)
        await asyncio.sleep(PAYING_S)
        self.wired.append(order)
        return "paid"

    def checker(self, error):
        async def check(order: str) -> str:
            """Fails once, during a payment."""
            self.checks.append(order)
            while not self.payments:
                await asyncio.sleep(0.001)
            if len(self.checks) == 1:
                raise error
            return "fine"

        return check


def outcome(adapter, message):
    cluster = cluster_with(adapter)
    run = cluster.start(support, [message])
    cluster.skip(HOUR)
    return run


@pytest.mark.parametrize("payment", ["pay", "wire"])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_call_in_flight_is_stored_when_another_fails(server, framework, payment):
    bank = Bank()
    adapter = agent_with(framework, [bank.checker(ConnectionError()), bank.pay, bank.wire], tells_model=False)
    assert outcome(adapter, f"check 1, {payment} 2").result == ["fine | paid"]
    assert (bank.payments, bank.checks) == (["2"], ["1", "1"])


def test_a_call_in_flight_is_stored_when_pydantic_ai_gives_up_on_another(server):
    from pydantic_ai import ModelRetry

    bank = Bank()
    adapter = agent_with("pydantic-ai", [bank.checker(ModelRetry("no")), bank.wire], retries=0)
    assert (outcome(adapter, "check 1, wire 2").status, bank.payments, bank.wired) == ("ERROR", ["2"], ["2"])


@pytest.mark.parametrize("failing", ["node", "call in a task group"])
def test_a_call_in_flight_is_stored_when_a_graph_fails_elsewhere(server, failing):
    from langchain_core.tools import tool
    from langgraph.graph import START, StateGraph

    from konik.sdk.agents.langgraph import run

    bank = Bank()
    check = bank.checker(ConnectionError())

    async def pay(state):
        async with asyncio.TaskGroup() as group:
            group.create_task(tool(bank.wire).ainvoke("2"))
            if failing != "node":
                group.create_task(tool(check).ainvoke("1"))

    async def other(state):
        if failing == "node":
            await check("1")

    graph = StateGraph(Notes).add_node(pay).add_node(other).add_edge(START, "pay").add_edge(START, "other").compile()

    async def adapter(message, previous, **options):
        turn = await run(graph, {"notes": []})
        turn.output = "done"
        return turn

    assert (outcome(adapter, "").result, bank.payments, bank.checks) == (["done"], ["2"], ["1", "1"])


def test_a_nodes_own_timeout_cancels_its_call(server):
    from langchain_core.tools import tool

    from tests.integrations.agents.graphs import adapter

    ended = []

    async def hang(order: str) -> None:
        """Takes too long."""
        await asyncio.sleep(30)
        ended.append(order)

    async def impatient(state):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(tool(hang).ainvoke("1"), 0.05)

    assert (outcome(adapter(impatient), "hello").result, ended) == (["hello"], [])


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_an_abort_cancels_a_call_that_outlives_a_failed_one(server, framework):
    bank = Bank()

    async def hang(order: str) -> None:
        """Is aborted."""
        try:
            await bank.wire(order)
            await cluster.client().run(support, task_context().wf_run_id).abort()
            await asyncio.sleep(30)
        except asyncio.CancelledError:
            bank.payments.append("cancelled")
            raise

    cluster = cluster_with(agent_with(framework, [bank.checker(ConnectionError()), hang], tells_model=False))
    assert (cluster.start(support, ["check 1, hang 2"]).status, bank.payments) == ("EXCEPTION", ["2", "cancelled"])


@pytest.mark.parametrize("tells_model", [True, False])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_tools_failure_and_retry_after_reach_the_task(server, framework, tells_model):
    def started(error):
        bank = Bank()
        adapter = agent_with(framework, [bank.checker(error), bank.pay], tells_model=tells_model)
        return bank, outcome(adapter, "check 1, pay 2")

    bank, run = started(RetryAfter(60))
    assert (run.result, bank.payments, bank.checks) == (["fine | paid"], ["2"], ["1", "1"])
    bank, run = started(Fraud("stolen card"))
    assert (run.status, bank.checks, len(server.requests)) == ("EXCEPTION", ["1"], 3)


def test_a_failure_reaches_the_task_from_a_plain_node_and_from_a_hook(server):
    from agents import RunHooks
    from langchain_core.tools import tool
    from langgraph.prebuilt import ToolNode

    from tests.integrations.agents.graphs import adapter
    from tests.integrations.agents.support import langchain_model

    def check(order: str) -> str:
        """Fails."""
        raise Fraud

    class Hooks(RunHooks):
        async def on_tool_start(self, context, agent, tool):
            raise Fraud

    def node(state):
        return ToolNode([tool(check)], handle_tool_errors=True).invoke([langchain_model().invoke(state["messages"])])

    for run in (adapter(node), partial(agent_with("openai-agents", [Bank().pay, check]), hooks=Hooks())):
        with pytest.raises(Fraud):
            asyncio.run(run("check 1"))
