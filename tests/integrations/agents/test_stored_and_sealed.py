"""Conversations and checkpoints that the cluster does not hold, or cannot read."""

from datetime import timedelta
from typing import Annotated

import pytest
from pydantic import BaseModel

from konik.sdk import Sealed, Stored, WorkflowSyntaxError, ask, task, workflow
from konik.sdk.agents import ToolApproval, Turn
from konik.testing import Cluster
from tests.integrations.agents.support import FRAMEWORKS, Shop, agent_with, limited, model_calls, think

pytestmark = pytest.mark.slow

Large = Annotated[str, Stored()]
Secret = Annotated[str, Sealed()]
Confided = Turn[Secret, Secret, str]


@task(limit=model_calls)
async def read(message: str | None, previous: Turn[Large, Large] | None) -> Turn[Large, Large]: ...


@task(limit=model_calls)
async def confide(message: Secret | None, previous: Confided | None) -> Confided: ...


@workflow
async def library(message: str) -> Large | None:
    turn = await read(message, None)
    turn = await read("thanks", turn)
    return turn.output


@workflow
async def clinic(message: Secret) -> Secret | None:
    turn = await confide(message, None)
    for call in turn.pending:
        call.approval = ask(ToolApproval, user="ada", notes=call.arguments)
    turn = await confide(None, turn)
    return turn.output


def cluster_with(workflow, task, adapter):
    async def function(message, previous):
        return await adapter(message, previous)

    cluster = Cluster(workflow, retries=False)
    cluster.replace(task, function)
    return cluster


class Archive(Shop):
    async def lookup(self, order: str) -> str:
        """Finds an order."""
        self.calls.append(order)
        return "x" * 1_100_000


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_stored_conversation_and_a_stored_result_can_exceed_the_limit_of_a_value(framework, server, objects):
    cluster = cluster_with(library, read, FRAMEWORKS[framework](archive := Archive()))
    run = cluster.start(library, "lookup 1")
    cluster.skip(timedelta(hours=1))
    assert (run.result, archive.calls, len(server.requests)) == ("You said: thanks", ["1"], 3)
    assert ("tool", "x" * 1_100_000) in server.requests[-1]


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_result_that_is_too_large_fails_the_task_and_does_not_reach_the_model(framework, server):
    cluster = cluster_with(limited, think, FRAMEWORKS[framework](Archive()))
    run = cluster.start(limited, "lookup 1")
    cluster.skip(timedelta(hours=1))
    assert (run.status, len(server.requests)) == ("ERROR", 1)
    assert "Stored" in cluster.incidents()[0].error


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_the_cluster_sees_nothing_of_a_sealed_conversation_but_what_its_type_shows(framework, server, objects):
    cluster = cluster_with(clinic, confide, FRAMEWORKS[framework](shop := Shop()))
    run = cluster.start(clinic, "lookup 31415926; refund 27182818")
    cluster.skip(timedelta(hours=1))
    cluster.answer(ToolApproval(True), user="ada")
    cluster.skip(timedelta(hours=1))
    assert "31415926" in run.result and (len(shop.calls), len(server.requests)) == (2, 3)
    state = b"".join(cluster.engine.view.pairs.values())
    assert b"27182818" in state and b"31415926" not in state and b"One moment" not in state


@task
async def whisper(message: Secret | None, previous: Turn[Secret, Secret] | None) -> Turn[Secret, Secret]: ...


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_form_shows_sealed_arguments_in_their_envelope(framework, server, objects):
    @workflow
    async def approved(message: Secret) -> Secret | None:
        turn = await whisper(message, None)
        for call in turn.pending:
            call.approval = ask(ToolApproval, user="ada", title=call.name, show=call.arguments)
        return (await whisper(None, turn)).output

    cluster = cluster_with(approved, whisper, FRAMEWORKS[framework](Shop()))
    run = cluster.start(approved, "refund 27182818")
    cluster.skip(timedelta(hours=1))
    assert "$sealed" in str(cluster.form(cluster.forms()[0].id).shown)
    cluster.answer(ToolApproval(True), user="ada")
    assert "27182818" in run.result and b"27182818" not in b"".join(cluster.engine.view.pairs.values())


def test_sealed_arguments_in_a_forms_notes_are_refused():
    @workflow
    async def quoted(message: Secret) -> None:
        for call in (await whisper(message, None)).pending:
            ask(ToolApproval, user="ada", notes=f"{call.name} {call.arguments}")

    with pytest.raises(WorkflowSyntaxError, match="Sealed"):
        quoted.compile()


class Verdict(BaseModel):
    score: int


@task
async def judge(message: Secret, previous: str | None) -> Turn[Annotated[Verdict, Sealed()], Secret]: ...


@workflow
async def court(message: Secret) -> Annotated[Verdict, Sealed()] | None:
    return (await judge(message, None)).output


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_structured_output_is_the_turns_output(framework, server, objects):
    cluster = cluster_with(court, judge, agent_with(framework, [], output=Verdict))
    assert cluster.start(court, '{"score": 7}').result == Verdict(score=7)


@pytest.mark.parametrize("answer", ['{"score": "x31415926"}', "{x31415926"])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_the_error_for_invalid_output_does_not_quote_a_sealed_answer(framework, server, objects, answer):
    cluster = cluster_with(court, judge, agent_with(framework, [], output=Verdict, retries=0))
    assert cluster.start(court, answer).status == "ERROR"
    assert b"31415926" not in b"".join(cluster.engine.view.pairs.values())
    assert cluster.incidents()[0].pattern.endswith(": *****")
