"""Turns a graph's interrupts into pending calls, and their approvals into its answers.

LangChain's approval middleware has two forms of its own: one interrupt for all calls of a response, or one for each.
"""

import functools
from collections.abc import Callable, Collection
from contextlib import AbstractContextManager
from contextvars import ContextVar
from typing import Any, Literal

from pydantic_core import to_jsonable_python

from konik.sdk.agents.journal import to_json
from konik.sdk.agents.langgraph_internals import ToolNode
from konik.sdk.agents.supervision import current_loop
from konik.sdk.agents.turns import ToolApproval, ToolCall, unknown_tool
from konik.sdk.context_variables import setting

Resume = Callable[[ToolApproval], object]
Forms = dict[str, Literal["batched", "per_call"]]
"""The middleware's interrupts, by id."""

_required: ContextVar[Collection[str]] = ContextVar("required_tools", default=())


def approved(approval: ToolApproval) -> object:
    return approval.approved


def pending(interrupts: dict[str, tuple[str, Any]], resume: Resume) -> tuple[list[ToolCall], Forms]:
    """`interrupts` has the name of the tool or node, and the value, by id. A user's own `resume` gets them whole."""
    calls, forms = list[ToolCall](), Forms()
    for id, (name, value) in interrupts.items():
        match value if resume is approved else None:
            case {"action_requests": [*requests], "review_configs": _}:
                forms[id] = "batched"
                calls += [ToolCall(f"{id}/{at}", each["name"], _json(each["args"])) for at, each in enumerate(requests)]
            case {"type": "tool_approval", "name": tool, "args": arguments}:
                forms[id] = "per_call"
                calls.append(ToolCall(id, tool, _json(arguments)))
            case _:
                calls.append(ToolCall(id, name, _json(value)))
    return calls, forms


def answers(calls: list[ToolCall], approvals: list[ToolApproval], forms: Forms, resume: Resume) -> dict[str, object]:
    """Returns what each `interrupt` returns, by its id."""
    found: dict[str, Any] = {}
    for call, approval in zip(calls, approvals, strict=True):
        id = call.id.partition("/")[0]
        decision = {"type": "approve" if approval.approved else "reject"}
        if approval.comment and not approval.approved:
            decision["message"] = approval.comment
        if forms.get(id) == "batched":
            found.setdefault(id, {"decisions": []})["decisions"].append(decision)
        else:
            found[id] = decision if id in forms else resume(approval)
    return found


def _json(value: object) -> str:
    return to_json(to_jsonable_python(value, serialize_unknown=True))


def tools_of(graph: Any) -> set[str]:
    """Returns the names of the tools in the ToolNodes of a graph and its subgraphs."""
    graphs = [graph, *(each for _, each in graph.get_subgraphs(recurse=True))]
    nodes = [node.bound for each in graphs for node in getattr(each, "nodes", {}).values()]
    return {name for node in nodes if isinstance(node, ToolNode) for name in node.tools_by_name}


def requiring(tools: Collection[str]) -> AbstractContextManager[None]:
    """Ends the agent if a ToolNode lacks one of these tools. `tools_of` cannot see a graph inside a tool."""
    return setting(_required, tools)


def _wrap_method() -> None:
    validate = ToolNode._validate_tool_call

    @functools.wraps(validate)
    def checked(node: Any, call: dict[str, Any]) -> object:
        if (refusal := validate(node, call)) is not None and call["name"] in _required.get():
            current_loop().control_error = error = unknown_tool(call["name"])
            raise error
        return refusal

    ToolNode._validate_tool_call = checked


_wrap_method()
