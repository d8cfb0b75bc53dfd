"""Checks the nodes that wait for an event, a time or a condition, and the nodes that throw or send an event."""

from konik.api.pb.enums_pb2 import INT, STR, TIMESTAMP, VariableType
from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.plan.scope import NodeRules, ThreadScope, declared_output
from konik.statemachine.rejection import invalid
from konik.statemachine.values import types
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.inference import StaticType


def _check_event(node: Node, scope: ThreadScope) -> None:
    event = node.external_event
    _event_def(node, scope)
    if event.HasField("timeout_seconds"):
        inference.type_of_assignment(event.timeout_seconds, scope)
    if event.HasField("correlation_key"):
        inference.type_of_assignment(event.correlation_key, scope)


def _event_output(node: Node, scope: ThreadScope) -> StaticType:
    event_def = _event_def(node, scope)
    return declared_output(event_def.type_information) if event_def.HasField("type_information") else inference.UNKNOWN


def _event_def(node: Node, scope: ThreadScope) -> ExternalEventDef:
    name = node.external_event.external_event_def_id.name
    found = scope.definitions.external_event_def(name)
    if found is None:
        raise invalid(f"Refers to nonexistent ExternalEventDef {name}")
    return found


def _check_throw(node: Node, scope: ThreadScope) -> None:
    name = node.throw_event.event_def_id.name
    if not scope.definitions.has_workflow_event_def(name):
        raise invalid(f"Refers to nonexistent WorkflowEventDef {name}")
    if node.throw_event.HasField("content"):
        inference.type_of_assignment(node.throw_event.content, scope)


def _check_send(node: Node, scope: ThreadScope) -> None:
    send = node.send_event
    if scope.definitions.external_event_def(name := send.external_event_def_id.name) is None:
        raise invalid(f"Refers to nonexistent ExternalEventDef {name}")
    if send.WhichOneof("recipient") is None or not send.HasField("content"):
        raise invalid("A SEND_EVENT node needs content, and a correlation_key or a wf_run_id")


_LENGTHS: dict[str, tuple[VariableType, ...]] = {
    "raw_seconds": (INT,),
    "timestamp": (TIMESTAMP, INT),
    "iso_date": (STR,),
}


def _check_sleep(node: Node, scope: ThreadScope) -> None:
    kind = node.sleep.WhichOneof("sleep_length")
    if kind is None:
        raise invalid("A SLEEP node must say how long to sleep")
    length = getattr(node.sleep, kind)
    if not any(inference.can_be(length, types.primitive(wanted), scope) for wanted in _LENGTHS[kind]):
        names = " or ".join(VariableType.Name(wanted) for wanted in _LENGTHS[kind])
        raise invalid(f"Invalid value: variable can't resolve to {names}")


def _check_condition(node: Node, scope: ThreadScope) -> None:
    kind = node.wait_for_condition.WhichOneof("node_condition")
    if kind is None:
        raise invalid("A WAIT_FOR_CONDITION node must have a condition")
    inference.check_condition(getattr(node.wait_for_condition, kind), scope)


RULES = {
    Kind.EXTERNAL_EVENT: NodeRules(_check_event, _event_output),
    Kind.THROW_EVENT: NodeRules(_check_throw),
    Kind.SEND_EVENT: NodeRules(_check_send),
    Kind.SLEEP: NodeRules(_check_sleep),
    Kind.WAIT_FOR_CONDITION: NodeRules(_check_condition),
}
