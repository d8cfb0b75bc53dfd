"""What every adapter promises, with the real framework, its real client and a local server."""

import asyncio
import itertools
from dataclasses import replace
from datetime import timedelta
from functools import partial

import pytest

from konik.api.pb.queries_pb2 import ListUserTaskRunRequest, UserTaskRunList
from konik.sdk import WorkerError, task_context
from konik.sdk.agents import ToolApproval
from konik.testing import worker
from tests.integrations.agents.model_server import THINKING
from tests.integrations.agents.support import (
    FRAMEWORKS,
    Shop,
    agent_with,
    cluster_with,
    finished,
    limited,
    support,
    support_graph,
    tokens,
)
from tests.samples import sample

MINUTE = timedelta(minutes=1)


@pytest.fixture(params=sample(FRAMEWORKS, every=len(FRAMEWORKS)))  # Importing a framework takes seconds.
def framework(request, server):
    return FRAMEWORKS[request.param]


@pytest.fixture
def shop():
    return Shop()


def notes(cluster, run):
    forms = cluster.engine.get("ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=run.id), UserTaskRunList)
    return sorted(each.notes.replace(" ", "") for each in forms.results)


@pytest.mark.slow
@pytest.mark.parametrize("stream", [tokens, None])
def test_a_turn_continues_the_conversation(framework, shop, server, stream):
    run = cluster_with(framework(shop), stream=stream).start(support, ["hello thére", "again"])
    assert run.result == ["You said: hello thére", "You said: again"]
    assert server.requests[1] == [("user", "hello thére"), ("assistant", "You said: hello thére"), ("user", "again")]
    pieces = ["You ", "said: ", "hello ", "thére", "You ", "said: ", "again"]
    assert run.stream(tokens) == (pieces if stream else [])


@pytest.mark.slow
def test_tools_run_concurrently(framework, shop):
    shop.barrier = asyncio.Barrier(3)
    run = cluster_with(framework(shop)).start(support, ["lookup 1, lookup 2, lookup 3"])
    assert run.result[0].count("found") == 3


def test_each_tool_that_needs_approval_is_a_form_and_no_task_runs_meanwhile(framework, shop, server):
    cluster = cluster_with(framework(shop))
    run = cluster.start(support, ["lookup 1, refund 2, refund 3", "thanks"])
    cluster.skip(timedelta(days=30))
    assert (shop.calls, len(cluster.calls), run.status) == (["lookup 1"], 1, "RUNNING")
    (first,) = notes(cluster, run)
    cluster.answer(ToolApproval(True), user="ada")
    cluster.answer(ToolApproval(False, "too late"), user="ada")
    assert notes(cluster, run) == ['refund{"order":"2"}', 'refund{"order":"3"}']
    assert shop.calls == ["lookup 1", f"refund {first[-3]}"]
    assert f"refunded {first[-3]}" in run.result[0] and ("too late" in run.result[0] or "denied" in run.result[0])
    assert len(server.requests) == 3
    assert "".join(run.stream(tokens)) == THINKING + "".join(run.result)


@pytest.mark.slow
@pytest.mark.sampled(1)
@pytest.mark.parametrize("stream", [tokens, None])
def test_a_crash_after_any_checkpoint_repeats_nothing_and_changes_nothing(framework, server, monkeypatch, stream):
    put = worker._Checkpoints.put

    def outcome(crash_after):
        count = itertools.count(1)

        async def put_and_crash(self, request):
            answer = await put(self, request)
            if next(count) == crash_after:
                raise WorkerError("the worker has died")
            return answer

        monkeypatch.setattr(worker._Checkpoints, "put", put_and_crash)
        server.requests.clear()
        cluster = cluster_with(framework(shop := Shop()), stream=stream)
        run = cluster.start(support, ["hello", "lookup 1, lookup 2; refund 3, lookup 4"])
        cluster.skip(MINUTE)
        cluster.answer(ToolApproval(True), user="ada")
        cluster.skip(MINUTE)
        return len(cluster.calls), (run.result, sorted(shop.calls), server.requests[:], "".join(run.stream(tokens)))

    _, expected = outcome(crash_after=None)
    assert expected[1] == ["lookup 1", "lookup 2", "lookup 4", "refund 3"] and len(expected[2]) == 4
    for number in itertools.count(1):
        attempts, found = outcome(crash_after=number)
        assert found == expected, number
        if attempts == 3:
            break
    assert number > 8


def test_only_the_model_call_that_failed_is_repeated(framework, shop, server):
    statuses = iter([None, 500, None])
    server.on_request = lambda body: next(statuses)
    cluster = cluster_with(framework(shop))
    run = cluster.start(support, ["lookup 1"])
    cluster.skip(MINUTE)
    assert "".join(run.stream(tokens)) == THINKING + run.result[0]
    assert (shop.calls, len(server.requests), len(cluster.calls)) == (["lookup 1"], 2, 2)


@pytest.mark.slow
def test_a_rate_counts_each_model_call_of_all_runs(framework, shop, server):
    cluster = cluster_with(framework(shop))
    runs = [cluster.start(limited, f"lookup {n}1, lookup {n}2; lookup {n}3") for n in (1, 2)]
    for minute in range(6):
        assert len(server.requests) == minute + 1
        assert cluster.incidents() == []
        cluster.skip(MINUTE)
    assert sorted(shop.calls) == [f"lookup {n}" for n in (11, 12, 13, 21, 22, 23)]
    assert len(cluster.calls) == 2, "no attempt is repeated"
    assert ["".join(run.stream(tokens)) for run in runs] == [2 * THINKING + run.result for run in runs]


@pytest.mark.slow
def test_the_permit_of_a_turn_after_an_approval_serves_its_model_call(framework, shop, server):
    cluster = cluster_with(framework(shop))
    run = cluster.start(limited, "refund 1")
    assert (shop.calls, len(server.requests)) == ([], 1)
    cluster.skip(MINUTE)
    assert (shop.calls, run.result, len(cluster.calls)) == (["refund 1"], "refunded 1", 2)


@pytest.mark.slow
def test_concurrent_agents_in_one_task_share_its_permit(framework, shop, server):
    adapter = framework(shop)

    async def both(message, previous, **options):
        first, second = await asyncio.gather(adapter(message, previous), adapter(message, previous))
        assert first.output == second.output
        return first

    cluster = cluster_with(both)
    run = cluster.start(limited, "lookup 1")
    assert len(server.requests) == 1
    for _ in range(6):
        before = len(server.requests)
        cluster.skip(MINUTE)
        assert len(server.requests) <= before + 1
    assert "found" in run.result and (shop.calls, len(server.requests)) == (["lookup 1"] * 2, 4)


@pytest.mark.slow
def test_a_paused_turn_has_its_messages_and_its_usage(framework, shop):
    turn = asyncio.run(framework(shop)("lookup 1; refund 2"))
    assert (turn.usage.requests, turn.usage.input_tokens, turn.usage.output_tokens) == (2, 6, 4)
    assert all(each in str(turn.messages()) for each in ("lookup 1; refund 2", "found", THINKING))


@pytest.mark.slow
def test_a_tool_that_was_renamed_during_its_approval_is_an_incident(framework, shop, server):
    class Renamed(Shop):
        def repay(self, order: str) -> str:
            """Refunds an order."""
            return super().refund(order)

        refund = repay

    deployed = [framework(shop)]
    cluster = cluster_with(lambda *given, **options: deployed[-1](*given, **options))
    run = cluster.start(support, ["refund 1"])
    deployed.append(framework(Renamed()))
    cluster.answer(ToolApproval(True), user="ada")
    cluster.skip(60 * MINUTE)
    assert "the call of refund has waited for approval" in cluster.incidents()[0].error
    assert len(server.requests) == 1
    deployed.pop()
    cluster.sync_client().run(support, run.id).rescue()
    assert (run.result, shop.calls) == (["refunded 1"], ["refund 1"])


@pytest.mark.slow
def test_an_abort_cancels_a_running_tool(framework, server):
    class Hanging(Shop):
        async def lookup(self, order: str) -> str:
            """Finds an order."""
            try:
                await cluster.client().run(support, task_context().wf_run_id).abort()
                await asyncio.wait_for(asyncio.Event().wait(), 30)
            except asyncio.CancelledError:
                self.calls.append("cancelled")
                raise

    cluster = cluster_with(framework(shop := Hanging()))
    run = cluster.start(support, ["lookup 1"])
    assert (run.status, shop.calls, len(server.requests)) == ("EXCEPTION", ["cancelled"], 1)


@pytest.mark.slow
def test_approvals_must_fit_the_pending_calls(framework, shop):
    adapter = framework(shop)
    with pytest.raises(WorkerError, match="got no message"):
        asyncio.run(adapter(None))
    turn = asyncio.run(adapter("refund 1"))
    with pytest.raises(WorkerError, match="the call of refund waits for approval"):
        asyncio.run(adapter(None, turn))
    turn.pending[0].approval = ToolApproval(True)
    with pytest.raises(WorkerError, match="must finish its pending calls"):
        asyncio.run(adapter("hello", turn))
    with pytest.raises(WorkerError, match="were changed"):
        asyncio.run(adapter(None, replace(turn, pending=[])))
    for edit in ({"arguments": '{"order":"2"}'}, {"name": "lookup"}):
        with pytest.raises(WorkerError, match="were changed"):
            asyncio.run(adapter(None, replace(turn, pending=[replace(turn.pending[0], **edit)])))
    assert shop.calls == []
    assert asyncio.run(adapter(None, turn)).output == "refunded 1"


@pytest.mark.slow
@pytest.mark.parametrize("message", ["hello", "refund 1"])
def test_the_turn_of_another_framework_is_refused(framework, shop, message):
    turn = asyncio.run(framework(shop)(message))
    for other in set(FRAMEWORKS.values()) - {framework}:
        with pytest.raises(WorkerError, match="the previous turn is not from"):
            asyncio.run(other(shop)("again", turn))
    for state in ("hello", "[]", "{}"):
        with pytest.raises(WorkerError, match="the previous turn is not from"):
            asyncio.run(framework(shop)("again", replace(turn, state=state)))


@pytest.mark.slow
@pytest.mark.parametrize("name", FRAMEWORKS)
def test_what_a_tool_has_streamed_returns_in_later_attempts(name, server):
    def lookup(order: str) -> str:
        """Finds an order."""
        tokens.write(f"[searching {order}]")
        return order

    calm = cluster_with(agent_with(name, [lookup])).start(support, ["lookup 1; lookup 2"])
    replayed = finished(agent_with(name, [lookup]), "lookup 1; lookup 2")
    assert "[searching 1]" in calm.stream(tokens)
    assert "".join(replayed.stream(tokens)) == "".join(calm.stream(tokens))


@pytest.mark.slow
def test_what_a_finished_graph_node_has_streamed_returns_in_later_attempts(shop, server):
    from konik.sdk.agents.langgraph import run

    graph = support_graph(shop).add_node("greet", lambda state: tokens.write("[hello]")).add_edge("__start__", "greet")
    assert finished(partial(run, graph.compile()), "lookup 1; lookup 2").stream(tokens).count("[hello]") == 1
