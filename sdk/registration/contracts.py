"""The contract of a workflow's version: the types of the values that it exchanges with clients and workers.

It is stored as one string in `WfSpec.module`, which the cluster does not read. For a version without one, such as those
of release 0.2.0, it is recovered from the types that the programs decode and encode.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Self

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_argument
from konik.sdk.registration.descriptions import DetailedDescriber
from konik.sdk.registration.program_types import ProgramTypes
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.specs import Spec, programs_of, task_calls
from konik.sdk.values.codec.shape import TypeJson
from konik.sdk.values.type_json import ModuleTypes, classes_json, parse_classes, parse_type, type_json
from konik.sdk.values.type_tree import UNKNOWN, Described, Field

Key = tuple[str, str]
"""A kind of value and its name. The kinds are input, result, event, reply, workflow event, form and failure."""

_MODULE_KEY: Final = "contract"
_MODULE_CHARACTERS_MAX: Final = 900_000
"""A larger module is stored without its contract, so that the contract never takes it beyond the cluster's limit."""


@dataclass(frozen=True)
class Contract:
    types: Mapping[Key, Described]
    retention: Mapping[str, Sequence[int]]
    """For each event, the length of its queue and the seconds until it expires. 0 stands for none."""
    is_recovered: bool = False
    """It then lacks the retention, and the types that the programs do not open."""

    @classmethod
    def declared(cls, annotations: Mapping[Key, Any], events: Sequence[PutExternalEventDefRequest] = ()) -> Self:
        describer = DetailedDescriber(with_subclasses=True)
        types = [[*key, type_json(describer.annotation(each))] for key, each in sorted(annotations.items())]
        retention = {each.name: retention_of(each) for each in events}
        return cls._parse(json.dumps([types, classes_json(describer.classes), retention], default=repr))

    @classmethod
    def of(cls, spec: Spec) -> Self:
        """Returns the contract of a stored version. That of a version without a module is empty."""
        module = json.loads(spec.module or "{}")
        if _MODULE_KEY in module:
            return cls._parse(module[_MODULE_KEY])
        types = ProgramTypes(module)
        found = {key: types.describe(each) for key, each in _exchanged(spec, module)} if module else {}
        return cls({key: Described.within(each, types.classes) for key, each in found.items()}, {}, is_recovered=True)

    @classmethod
    def _parse(cls, text: str) -> Self:
        types, table, retention = json.loads(text)
        classes = parse_classes(table)
        return cls({(kind, name): Described.within(parse_type(each), classes) for kind, name, each in types}, retention)

    def added_to(self, module: str) -> str:
        classes = {id: record for each in self.types.values() for id, record in each.classes.items()}
        types = [[*key, type_json(each.type)] for key, each in self.types.items()]
        text = json.dumps([types, classes_json(classes), self.retention], separators=(",", ":"))
        extended = json.dumps(json.loads(module) | {_MODULE_KEY: text}, separators=(",", ":"))
        return extended if len(extended) <= _MODULE_CHARACTERS_MAX else module


def retention_of(event: PutExternalEventDefRequest | ExternalEventDef) -> tuple[int, int]:
    return event.correlated_event_config.queue_limit, event.correlated_event_config.ttl_seconds


def event_type(spec: Spec, event: str) -> Described:
    """Returns the type as which the version's programs read an event, as its module has it."""
    module = json.loads(spec.module or "{}")
    types, exchanged = ModuleTypes(module.get("classes", {})), dict(_exchanged(spec, module)) if spec.module else {}
    return Described(types.parse(exchanged.get(("event", event), UNKNOWN)), types.classes)


def called_signatures(spec: Spec) -> dict[str, Signature]:
    """Returns each task's types as the version's programs write and read them. Parameters have no names there."""
    types, found = ProgramTypes(json.loads(spec.module or "{}")), dict[str, Signature]()
    for thread in spec.thread_specs.values() if spec.module else ():
        for node in thread.nodes.values():
            for call in task_calls(node):
                name, output = call.task_def_id.name, _output(node, thread) if node.HasField("task") else UNKNOWN
                # Any call gives the parameters, but only one whose output is read gives the result.
                if name not in found or output != UNKNOWN:
                    given = (types.describe(_encoded(each)) for each in call.variables)
                    parameters = [Field(name="", type=each, has_default=False) for each in given]
                    found[name] = Signature(parameters, types.describe(output), types.classes)
    return found


def child_calls(spec: Spec, child: str) -> Iterator[tuple[Key, Described]]:
    """Yields the types of the inputs and the result in each call of a child's current version.

    If the child is only declared in the parent's code, they differ from the child's own.
    """
    types = ProgramTypes(json.loads(spec.module or "{}"))
    for thread in spec.thread_specs.values():
        for node in thread.nodes.values():
            if node.run_child_wf.wf_spec_name == child and node.run_child_wf.prefers_current:
                found = {("input", name): _encoded(each) for name, each in node.run_child_wf.inputs.items()}
                following = (thread.nodes[edge.sink_node_name] for edge in node.outgoing_edges)
                if wait := next((each for each in following if each.HasField("wait_for_child_wf")), None):
                    found["result", ""] = _output(wait, thread)
                yield from ((key, Described.within(types.describe(each), types.classes)) for key, each in found.items())


def _exchanged(spec: Spec, module: Mapping[str, Any]) -> Iterator[tuple[Key, TypeJson]]:
    """Of several types for one key, the last counts. An unknown one is never the last."""
    yield from ((("input", name), module["variables"][name]) for name in module.get("inputs", ()))
    for entry in module.get("classes", {}).values():
        if entry.get("failure"):
            yield ("failure", entry["name"]), entry["content"]
    yield ("result", ""), _returned(spec.thread_specs[spec.entrypoint_thread_name])
    for each in spec.thread_specs[spec.entrypoint_thread_name].interrupt_defs:
        handler, name = spec.thread_specs[each.handler_spec_name], each.external_event_def_id.name
        start = next(node for node in handler.nodes.values() if node.HasField("entrypoint"))
        yield ("event", name), _output(start, handler)
        if each.replies:
            yield ("reply", name), _returned(handler)
    steps = [
        pair for thread in spec.thread_specs.values() for node in thread.nodes.values() for pair in _step(node, thread)
    ]
    yield from sorted(steps, key=lambda pair: pair[1] != UNKNOWN)


def _step(node: Node, thread: ThreadSpec) -> Iterator[tuple[Key, TypeJson]]:
    if node.HasField("external_event"):
        yield ("event", node.external_event.external_event_def_id.name), _output(node, thread)
    elif node.HasField("user_task"):
        yield ("form", node.user_task.user_task_def_name), _output(node, thread)
    elif node.HasField("throw_event"):
        yield ("workflow event", node.throw_event.event_def_id.name), _encoded(node.throw_event.content)


def _returned(thread: ThreadSpec) -> TypeJson:
    exits = (node.exit.return_content for node in thread.nodes.values() if node.exit.return_content.program)
    return next(map(_encoded, exits), "none")


def _encoded(assignment: VariableAssignment) -> TypeJson:
    return parse_argument(assignment.program).described if assignment.program else UNKNOWN


def _output(step: Node, thread: ThreadSpec) -> TypeJson:
    """The type as which the programs up to the next step read this step's output."""
    pending = [edge.sink_node_name for edge in step.outgoing_edges]
    for name in pending:
        node = thread.nodes[name]
        for found in walker.find(programs_of(node), tree.StepOutput):
            return found.described
        if node.HasField("nop"):
            pending += [edge.sink_node_name for edge in node.outgoing_edges if edge.sink_node_name not in pending]
    return UNKNOWN
