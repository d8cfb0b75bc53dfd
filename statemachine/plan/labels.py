"""Names the step of a graph node in a way that does not depend on the version of its WfSpec."""

from typing import Final, NamedTuple

from konik.api.pb.wf_spec_pb2 import Node

_UNNAMED: Final = {
    "sleep": "sleep",
    "wait_for_condition": "wait_until",
    "start_multiple_threads": "parallel",
    "wait_for_child_wf": "child",
    "exit": "return",
}


class Label(NamedTuple):
    kind: str
    name: str
    """That of the task, event, form, limit or child workflow, or else the word that the code has for the step."""
    compensates: bool


def label(node: Node) -> Label:
    kind = node.WhichOneof("node") or ""
    match kind:
        case "task":
            name = node.task.task_def_id.name
        case "external_event":
            name = node.external_event.external_event_def_id.name
        case "user_task":
            name = node.user_task.user_task_def_name
        case "throw_event":
            name = node.throw_event.event_def_id.name
        case "send_event":
            name = node.send_event.external_event_def_id.name
        case "run_child_wf":
            name = node.run_child_wf.wf_spec_name
        case "acquire":
            name = "+".join(sorted({each.limit for each in node.acquire.permits}))
        case "start_multiple_threads" if node.start_multiple_threads.group.first:
            name = "first"
        case "start_multiple_threads" if node.start_multiple_threads.group.is_task_group:
            name = "TaskGroup"
        case _:
            name = _UNNAMED.get(kind, "")
    return Label(kind, name, node.compensates)
