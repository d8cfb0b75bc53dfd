"""Features of LangGraph that keep working when an attempt replays them."""

import asyncio
import os
import subprocess
import sys
import threading
from datetime import timedelta
from functools import partial

import pytest

from konik.sdk import RunFailed, WorkerError
from konik.sdk.agents import ToolApproval
from tests.integrations.agents.graphs import Notes, adapter
from tests.integrations.agents.support import (
    Shop,
    cluster_with,
    finished,
    langchain_model,
    limited,
    support_graph,
    tokens,
)

pytestmark = pytest.mark.slow


def test_a_finished_node_does_not_run_again_and_each_call_within_a_node_takes_a_permit(server):
    model, searches = langchain_model(), []

    def search(state):
        searches.append(1)

    def write(state):
        drafts = model.batch(["a", "b"], {"tags": ["nostream"]})
        return {"messages": list(model.stream(" ".join(each.text for each in drafts)))}

    async def polish(state):
        return {"messages": [each async for each in model.astream(state["messages"][-1].text[-1])]}

    cluster = cluster_with(adapter(search, write, polish))
    run = cluster.start(limited, "hello")
    for minute in range(4):
        assert len(server.requests) == minute + 1
        cluster.skip(timedelta(minutes=1))
    assert (run.result, searches, len(server.requests)) == ("You said: b", [1], 4)
    assert "".join(run.stream(tokens)) == "You said: You said: a You said: b" + "You said: b"


@pytest.mark.parametrize(("is_redacted", "streamed"), [(True, ""), (False, "You said: a@example.com")])
def test_a_reply_that_the_pii_middleware_hides_is_not_streamed(server, is_redacted, streamed):
    from langchain.agents import create_agent
    from langchain.agents.middleware import PIIMiddleware

    from konik.sdk.agents.langgraph import run

    redaction = PIIMiddleware("email", apply_to_input=False, apply_to_output=is_redacted)
    cluster = cluster_with(partial(run, create_agent(langchain_model(), middleware=[redaction])))
    chat = cluster.start(limited, "a@example.com")
    assert chat.result == (streamed or "You said: [REDACTED_EMAIL]")
    assert "".join(chat.stream(tokens)) == streamed


def test_more_plain_tools_than_threads_do_not_block_each_other(server):
    from langchain_core.tools import tool
    from langgraph.prebuilt import ToolNode

    barrier = threading.Barrier(2, timeout=30)

    @tool
    def lookup(order: str) -> str:
        """Finds an order."""
        barrier.wait()
        return order

    def ask(state):
        return {"messages": [langchain_model().invoke(state["messages"])]}

    run = finished(adapter(ask, ToolNode([lookup]), ask), ", ".join(f"lookup {n}" for n in range(40)))
    assert run.result == " | ".join(map(str, range(40)))


def test_a_tool_keeps_its_own_approval_when_a_stored_one_is_skipped(server):
    from langchain_core.tools import tool
    from langgraph.types import interrupt

    refunded = []

    @tool
    def refund(order: str) -> str:
        """Refunds an order."""
        if interrupt(order) and interrupt(f"{order}, really?"):
            refunded.append(order)
        return order

    def refund_all(state):
        return {"notes": [refund.invoke({"order": order}) for order in "123"] + [interrupt("done?")]}

    run, asked = partial(adapter(refund_all, state=Notes), resume=lambda approval: approval.comment), []
    turn = asyncio.run(run({"notes": []}))
    for answer in ("yes", "yes", "", "yes", "yes", "done"):
        (call,) = turn.pending
        call.approval = ToolApproval(True, answer)
        asked.append(f"{call.name} {call.arguments}")
        turn = asyncio.run(run(None, turn))
    questions = ["1", "1, really?", "2", "3", "3, really?"]
    assert asked == [*(f'refund "{each}"' for each in questions), 'n0 "done?"']
    assert (refunded, turn.output) == (["1", "3"], {"notes": ["1", "2", "3", "done"]})


@pytest.mark.parametrize("place", ["node", "tool"])
def test_a_subgraph_can_pause(server, place):
    from langchain_core.tools import tool

    shop = Shop()
    subgraph = support_graph(shop).compile()

    @tool
    async def delegate(message: str) -> str:
        """Asks the support agent."""
        return (await subgraph.ainvoke({"messages": [message]}))["messages"][-1].text

    async def call_tool(state):
        return {"messages": [("ai", await delegate.ainvoke(state["messages"][-1].text))]}

    run = finished(adapter(subgraph if place == "node" else call_tool), "lookup 1; refund 2")
    assert run.result.endswith("refunded 2")
    assert (shop.calls, len(server.requests)) == (["lookup 1", "refund 2"], 3)


def test_the_prebuilt_agent_waits_for_several_approvals_at_once(server):
    from langgraph.prebuilt import create_react_agent

    from konik.sdk.agents.langgraph import run

    shop = Shop()
    tools = list(support_graph(shop).nodes["tools"].runnable.tools_by_name.values())
    with pytest.warns(DeprecationWarning):
        graph = create_react_agent(langchain_model(), tools)
    turn = asyncio.run(run(graph, "refund 1, refund 2, lookup 3"))
    for call in turn.pending:
        call.approval = ToolApproval("2" in call.arguments)
    assert asyncio.run(run(graph, None, turn)).output == 'denied | refunded 2 | {"found": "3"}'
    assert shop.calls == ["lookup 3", "refund 2"]


def test_the_state_does_not_grow_with_the_graphs_history(server):
    run, turn, sizes = (
        adapter(lambda state: None, adapter(lambda state: None, state=Notes).args[0], state=Notes),
        None,
        [],
    )
    for _ in range(4):
        turn = asyncio.run(run({"notes": []}, turn))
        sizes.append(len(turn.state))
    assert max(sizes[1:]) - min(sizes[1:]) < 20


def test_models_and_tools_work_as_before_outside_the_adapter(server):
    adapter(lambda state: None)
    assert [each.text for each in langchain_model().stream("a b") if each.text] == ["You ", "said: ", "a ", "b"]
    assert asyncio.run(langchain_model().ainvoke("c")).text == "You said: c"


def test_what_cannot_be_continued_is_refused(server):
    with pytest.raises(WorkerError, match="breakpoint before n0"):
        asyncio.run(adapter(lambda state: None, interrupt_before=["n0"])("hello"))

    async def blocking(state):
        langchain_model().invoke("hello")

    with pytest.raises(WorkerError, match="await its async variant"):
        asyncio.run(adapter(blocking)("hello"))


def test_a_request_that_varies_in_an_unfinished_node_repeats_no_tool(server):
    from langchain_core.tools import tool

    shop, times = Shop(), iter(range(100))

    def refund(state):
        (call,) = langchain_model().invoke([("system", f"It is {next(times)}."), ("user", "refund 1")]).tool_calls
        tool(shop.refund).invoke(call)
        raise ConnectionError("the worker has died")

    with pytest.raises(RunFailed, match="the tool refund would run a second time"):
        _ = finished(adapter(refund), "hello").result
    assert shop.calls == ["refund 1"]


def test_a_node_that_was_renamed_during_its_approval_is_an_error(server):
    from langgraph.graph import START, MessagesState, StateGraph
    from langgraph.types import interrupt

    from konik.sdk.agents.langgraph import run

    turn = asyncio.run(adapter(lambda state: interrupt("ok?") and None)("hello"))
    turn.pending[0].approval = ToolApproval(True)
    renamed = StateGraph(MessagesState).add_node("ask", lambda state: None).add_edge(START, "ask").compile()
    with pytest.raises(WorkerError, match="no longer has its node"):
        asyncio.run(run(renamed, None, turn))


def test_a_subagents_tool_that_was_renamed_during_its_approval_is_an_error(server):
    from langchain_core.tools import tool

    class Renamed(Shop):
        def repay(self, order: str) -> str: ...

        refund = repay

    def delegating(shop):
        @tool
        async def delegate() -> str:
            """Asks the support agent."""
            return str(await support_graph(shop).compile().ainvoke({"messages": ["refund 1"]}))

        async def node(state):
            await delegate.ainvoke({})

        return adapter(node)

    turn = asyncio.run(delegating(Shop())("hello"))
    turn.pending[0].approval = ToolApproval(True)
    with pytest.raises(WorkerError, match="the call of refund has waited"):
        asyncio.run(delegating(Renamed())(None, turn))


def test_strict_msgpack_allows_the_classes_of_the_state(server):
    code = """if True:
        import asyncio, typing, pydantic
        from langgraph.graph import START, StateGraph
        from konik.sdk.agents.langgraph import run
        class Price(pydantic.BaseModel): cents: int
        class State(typing.TypedDict): price: Price; seen: str
        def node(state): return {"price": Price(cents=1), "seen": repr(state.get("price"))}
        graph = StateGraph(State).add_node(node).add_edge(START, "node").compile()
        print(asyncio.run(run(graph, {"seen": ""}, asyncio.run(run(graph, {"seen": ""})))).output["seen"])
    """
    environment = os.environ | {"LANGGRAPH_STRICT_MSGPACK": "true"}
    assert subprocess.check_output([sys.executable, "-c", code], env=environment, text=True) == "Price(cents=1)\n"
