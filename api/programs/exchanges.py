"""Finds the types of the values that a workflow exchanges with clients, in the programs that decode and encode them."""

from collections.abc import Iterator, Mapping
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_argument, parse_block
from konik.api.programs.tree import Json

Key = tuple[str, str]
"""A kind of value and its name. The kinds are input, result, event, reply, workflow event, form and failure."""

UNKNOWN: Final = "unknown"
"""The type of a value that no program reads."""


def exchanged(spec: WfSpec | PutWfSpecRequest, module: Mapping[str, Json]) -> Iterator[tuple[Key, Json]]:
    """Of several types for one key, the last counts. An unknown one is never the last."""
    yield from ((("input", name), module.get("variables", {}).get(name, UNKNOWN)) for name in module.get("inputs", ()))
    for entry in module.get("classes", {}).values():
        if entry["kind"] == "exception" and entry.get("failure"):
            yield ("failure", entry["name"]), entry.get("content")
    yield ("result", ""), _returned(spec.thread_specs[spec.entrypoint_thread_name])
    for each in spec.thread_specs[spec.entrypoint_thread_name].interrupt_defs:
        handler, name = spec.thread_specs[each.handler_spec_name], each.external_event_def_id.name
        start = next(node for node in handler.nodes.values() if node.HasField("entrypoint"))
        yield ("event", name), output_type(start, handler)
        if each.replies:
            yield ("reply", name), _returned(handler)
    threads = [thread for _, thread in sorted(spec.thread_specs.items())]
    steps = [pair for thread in threads for _, node in sorted(thread.nodes.items()) for pair in _step(node, thread)]
    yield from sorted(steps, key=lambda pair: pair[1] != UNKNOWN)


def _step(node: Node, thread: ThreadSpec) -> Iterator[tuple[Key, Json]]:
    if node.HasField("external_event"):
        yield ("event", node.external_event.external_event_def_id.name), output_type(node, thread)
    elif node.HasField("user_task"):
        yield ("form", node.user_task.user_task_def_name), output_type(node, thread)
    elif node.HasField("throw_event"):
        yield ("workflow event", node.throw_event.event_def_id.name), encoded_type(node.throw_event.content)


def failures(module: Mapping[str, Json]) -> dict[str, Json]:
    """The entries of the module's business errors, by the names that workers report."""
    return {each["failure"]: each for each in module.get("classes", {}).values() if each.get("failure")}


def argument_types(spec: WfSpec | PutWfSpecRequest, module: Mapping[str, Json], task: str) -> list[Json]:
    """The types of the arguments in the first call of the task. For a job, `module` has its `JobVersion.types`."""
    if isinstance(spec, WfSpec) and spec.HasField("job"):
        return list(module.get("variables", {}).values())
    nodes = (node for _, thread in sorted(spec.thread_specs.items()) for _, node in sorted(thread.nodes.items()))
    calls = (call for node in nodes for call in (node.task, *(each.task.task for each in node.user_task.actions)))
    return next((list(map(encoded_type, call.variables)) for call in calls if call.task_def_id.name == task), [])


def _returned(thread: ThreadSpec) -> Json:
    exits = (node.exit.return_content for node in thread.nodes.values() if node.exit.return_content.program)
    return next(map(encoded_type, exits), "none")


def encoded_type(assignment: VariableAssignment) -> Json:
    return parse_argument(assignment.program).described if assignment.program else UNKNOWN


def output_type(step: Node, thread: ThreadSpec) -> Json:
    """The type as which the programs up to the next step read this step's output."""

    def sinks(node: Node) -> list[str]:
        return [edge.sink_node_name for edge in node.outgoing_edges if node is step or node.HasField("nop")]

    pending = sinks(step)
    seen = set(pending)
    for name in pending:
        node = thread.nodes[name]
        for found in walker.find([parse_block(node.nop.program), *_arguments(node)], tree.StepOutput):
            return found.described
        pending += [each for each in sinks(node) if each not in seen]
        seen.update(sinks(node))
    return UNKNOWN


def form_type(read: Json, name: str, module: Mapping[str, Json]) -> Json:
    """Returns a form's type, given its `output_type`. If no program reads the answer, that is the class of its name."""
    records = {id: entry["name"] for id, entry in module.get("classes", {}).items() if entry["kind"] == "record"}
    named = [id for id, each in records.items() if each.replace("_", "").lower() == name.replace("-", "")]
    return ["record", *named] if read == UNKNOWN and len(named) == 1 else read


def _arguments(part: object) -> Iterator[tree.Encode]:
    if isinstance(part, VariableAssignment):
        yield from [parse_argument(part.program)] if part.program else ()
    elif isinstance(part, Message):
        for field, value in part.ListFields():
            items = [value[key] for key in sorted(value)] if isinstance(value, Mapping) else value
            for item in items if field.is_repeated else [value]:
                yield from _arguments(item)
