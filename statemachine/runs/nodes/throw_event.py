"""THROW_EVENT: publishes a WorkflowEvent to clients and continues."""

from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.workflow_event_pb2 import WorkflowEvent
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.entry import KeyChanged
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import (
    WORKFLOW_EVENT_DEFS,
    WORKFLOW_EVENTS,
    workflow_event_def_key,
    workflow_event_key,
)
from konik.statemachine.values.conform import conform
from konik.statemachine.values.expressions.evaluate import evaluate


def _arrive(at: At) -> None:
    node, context = at.plan.node.throw_event, at.run.context
    event = WorkflowEvent(content=_content(at), node_run_id=at.node_run.id)
    event.id.wf_run_id.CopyFrom(at.run.wf_run.id)
    event.id.workflow_event_def_id.CopyFrom(node.event_def_id)
    event.id.number = _next_number(at)
    set_timestamp(event.created_at, at.run.now_ms)
    context.create(WORKFLOW_EVENTS, workflow_event_key(context.tenant, event.id), event)
    context.effects.append(KeyChanged(at.run.prefix))
    at.node_run.throw_event.workflow_event_id.CopyFrom(event.id)
    at.run.save_node_run(at.node_run)


def _content(at: At) -> VariableValue:
    """Evaluates the content, and converts it to the type of the WorkflowEventDef if that still exists."""
    node, context, scope = at.plan.node.throw_event, at.run.context, Scope(at.run, at.thread)
    content = evaluate(node.content, scope)
    event_def = context.definition(WORKFLOW_EVENT_DEFS, workflow_event_def_key(context.tenant, node.event_def_id.name))
    if event_def is None or not event_def.content_type.HasField("return_type"):
        return content
    return conform(content, event_def.content_type.return_type, scope)


def _next_number(at: At) -> int:
    """Allocates the event's number. Numbers start at 0 for each WfRun and WorkflowEventDef."""
    key = at.run.prefix + keys.PART_EVENTS_THROWN + keys.text(at.plan.node.throw_event.event_def_id.name)
    raw = at.run.context.txn.get(key)
    number = 0 if raw is None else int.from_bytes(raw, "big")
    at.run.context.txn.put(key, keys.number(number + 1))
    return number


THROW_EVENT_NODE: Final = register(NodeType(Kind.THROW_EVENT, arrive=_arrive))
