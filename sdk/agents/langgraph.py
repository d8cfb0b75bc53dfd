"""Runs a LangGraph graph in a task. It needs the extra `langgraph`."""

from collections.abc import Callable, Mapping
from typing import Any, cast

from langchain_core.messages import BaseMessage
from langchain_core.runnables import RunnableConfig
from langchain_core.runnables.config import merge_configs
from langgraph.pregel import Pregel  # pyright: ignore[reportMissingTypeStubs]
from langgraph.types import Command, Interrupt
from pydantic_core import to_jsonable_python

from konik.sdk.agents.journal import Journal, to_json
from konik.sdk.agents.langgraph_calls import NodeCalls
from konik.sdk.agents.langgraph_saver import Saver
from konik.sdk.agents.turns import ToolApproval, ToolCall, Turn, approvals_of, state_of
from konik.sdk.errors import WorkerError
from konik.sdk.language.streams import Stream
from konik.sdk.language.task_context import task_context

__all__ = ["run"]


async def run(
    graph: Pregel[Any, Any, Any, Any],
    message: str | Mapping[str, Any] | None,
    previous: Turn[Any, str] | None = None,
    *,
    stream: Stream[str] | None = None,
    resume: Callable[[ToolApproval], object] = lambda approval: approval.approved,
    config: RunnableConfig | None = None,
    **options: Any,
) -> Turn[Any, str]:
    """Runs the graph until it ends or calls `interrupt`. A retry of the task repeats no node or call that is stored.

    A string is added to the graph's `messages`, and a dict is its input. The output is the `structured_response`,
    or else the text of the last message, or else the graph's values. `resume` converts an approval to what `interrupt`
    returns.

    It continues the `previous` turn. The model's text is written to `stream`.
    The other options, such as `context`, go to `graph.astream`.
    """
    state = previous and previous.state
    saved = state_of(previous, "LangGraph", "checkpoints")
    waiting = [ToolCall(*each) for each in saved.get("waiting", ())]
    approvals = approvals_of(message, previous, waiting)
    answers = {call.id: resume(approval) for call, approval in zip(waiting, approvals, strict=True)}
    journal = await Journal.open()
    calls = NodeCalls(journal, stream, saved.get("calls"), answers)
    saver = Saver(journal, journal.identify(message, state), calls, saved.get("checkpoints", []))
    graph = graph.copy({"checkpointer": saver})
    config = merge_configs({"configurable": {"thread_id": task_context().wf_run_id or "local"}}, config)

    async def advance() -> None:
        given: Any = {"messages": [("user", message)]} if isinstance(message, str) else message
        if answers:
            unanswered = [each.id for each in (await graph.aget_state(config)).interrupts if each.id in answers]
            given = Command(resume={id: answers[id] for id in unanswered}) if unanswered else None
        elif saver.has_input:
            given = None
        with calls.intercepted():  # In the mode `messages`, models stream their answers.
            fixed = {"stream_mode": "custom" if stream is None else "messages", "subgraphs": True, "durability": "sync"}
            async for _ in cast(Any, graph).astream(given, config, **fixed, **options):
                pass

    await journal.supervise(advance())
    snapshot = await graph.aget_state(config)
    if not snapshot.interrupts:
        if snapshot.next:
            raise WorkerError(f"the graph stopped at a breakpoint before {snapshot.next[0]}; call interrupt() instead")
        return Turn(_output(graph, snapshot.values), [], to_json({"checkpoints": saver.latest(is_paused=False)}))
    pending = {
        each.id: ToolCall(each.id, calls.interrupted_tools.get(each.id, node.name), _arguments(each))
        for node in snapshot.tasks
        for each in node.interrupts
        if each in snapshot.interrupts
    }
    asked = [(each.id, each.name, each.arguments) for each in pending.values()]
    paused = {"waiting": asked, "checkpoints": saver.latest(is_paused=True), "calls": calls.unfinished()}
    return Turn(None, list(pending.values()), to_json(paused))


def _output(graph: Pregel[Any, Any, Any, Any], values: Any) -> object:
    match values:
        case {"structured_response": response} if response is not None:
            return response
        case {"messages": [*_, BaseMessage() as last]}:
            return str(last.text)
        case _ if not isinstance(graph.output_channels, str):
            return {name: values[name] for name in graph.output_channels if name in values}
        case _:
            return values


def _arguments(interrupt: Interrupt[Any]) -> str:
    return to_json(to_jsonable_python(interrupt.value, serialize_unknown=True))
