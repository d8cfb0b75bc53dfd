"""A support chat. The agent is plain pydantic-ai, and one run is one conversation."""

import os
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, Literal

from pydantic_ai import Agent, DeferredToolRequests

from konik.sdk import Event, Limit, Rate, Stored, Stream, WorkflowEvent, ask, restart, task, task_context, workflow
from konik.sdk.agents import ToolApproval, Turn
from konik.sdk.agents.pydantic_ai import run

agent = Agent(
    os.environ.get("CHAT_MODEL", "openai:gpt-6.1-sol"),
    instructions="You help the customers of a pen shop with their orders.",
    output_type=[str, DeferredToolRequests],
    defer_model_check=True,
)


@agent.tool_plain
def lookup(order: str) -> str:
    """Finds the status of an order."""
    return f"Order {order} was delivered."


@agent.tool_plain(requires_approval=True)
def refund(order: str) -> str:
    """Pays an order back."""
    # A tool runs again if its worker dies before the result is stored, so a payment needs an idempotency key.
    print(f"refunding {order} with the key {task_context().idempotency_key}/{order}", flush=True)
    return f"Order {order} was refunded."


@dataclass
class Entry:
    """One line of the chat."""

    kind: Literal["user", "agent", "approval", "decision"]
    text: str


Conversation = Turn[str, Annotated[str, Stored()]]

said = Event("said", str, queue=100)
entries = WorkflowEvent("chat-entry", Entry)
tokens = Stream("tokens", str)
model_calls = Limit("model-calls", rate=Rate(60, per=timedelta(minutes=1), strict=True))


@task(limit=model_calls, retries=10, timeout=timedelta(seconds=float(os.environ.get("CHAT_TIMEOUT_S", "60"))))
async def think(message: str | None, previous: Conversation | None) -> Conversation:
    return await run(agent, message, previous, stream=tokens)


@workflow(keep_steps=100)
async def chat(user: str, previous: Conversation | None = None) -> None:
    message = said.wait(user)
    entries.throw(Entry("user", message))
    turn = await think(message, previous)
    while turn.pending:
        for call in turn.pending:
            question = f"{call.name} {call.arguments}"
            entries.throw(Entry("approval", question))
            call.approval = ask(ToolApproval, user=user, notes=question)
            entries.throw(Entry("decision", "Approved" if call.approval.approved else "Denied"))
        turn = await think(None, turn)
    entries.throw(Entry("agent", turn.output or ""))
    restart(user, turn)  # Each turn takes the current version of this code.
