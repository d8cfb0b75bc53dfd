"""Steps that send an event: `paid.send(key, content)` and `moved.interrupt(run, content)`."""

import ast
from types import NoneType
from typing import Any, cast

from konik.api.pb.wf_spec_pb2 import Node
from konik.sdk.arguments import NO_CONTENT
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import bind_for_step
from konik.sdk.compiler.constructs.steps import tasks, waits
from konik.sdk.compiler.translation.operands import NONE, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.language.primitives import Event, Request
from konik.sdk.values import schema


def send(event: Event[Any], node: ast.Call, to: Translator) -> Operand:
    given = bind_for_step(event.send, node, to)
    checked = waits.checked_key(event, given["key"], node, to)
    step = _step(event, given["content"], given["needs_receiver"], node, to)
    shown = "searches show the key of an event, and this one is masked. Use another key, or write reveal(…)"
    key = ir.call("str", to.code(checked, node))
    to.argument(step, step.node.send_event.correlation_key, key, "str", unless_masked=shown)
    return NONE


def interrupt(event: Event[Any], node: ast.Call, to: Translator) -> Operand:
    given = bind_for_step(event.interrupt, node, to)
    to.check_type(given["run"], str, node, "the id of the run")
    step = _step(event, given["content"], given["needs_receiver"], node, to)
    shown = "the id of a run is not hidden, and this one is computed from masked data. Write reveal(…) to show it"
    to.argument(step, step.node.send_event.wf_run_id, to.code(given["run"], node), "str", unless_masked=shown)
    return NONE


def _step(event: Event[Any], content: Operand, needs_receiver: Operand, node: ast.Call, to: Translator) -> ir.Step:
    """The recipient's code was compiled without this workflow, so only the event's type can keep content masked."""
    if isinstance(cast(object, event), Request):
        raise to.refuse(node, f"{event.name} is a Request, and a workflow cannot wait for its reply. Send an Event")
    if isinstance(content, Known) and content.value is NO_CONTENT:
        if event.content is not NoneType:
            raise to.refuse(node, f"{event.name} has content. Pass it as the last argument")
        content = NONE
    elif event.content is NoneType and type_of(content) not in (None, NoneType):
        raise to.refuse(node, f"{event.name} has no content. Leave it out, or give the event a type")
    to.check_type(content, event.content, node, f"the content of {event.name}")
    waits.define(event, node, to)
    if schema.holds_stored(event.content):
        reason = "its objects are removed with this run, and the receiver may live longer"
        raise to.refuse(node, f"{event.name} has Stored content: {reason}. Send it with a client, in a @task")
    sending = Node(send_event={"external_event_def_id": {"name": event.name}})
    if not isinstance(needs_receiver, Known):
        raise to.refuse(node, "needs_receiver must be a constant. Choose between two calls with `if`")
    sending.send_event.needs_receiver = bool(needs_receiver.value)
    step = to.step(f"send-{event.name}", sending, node)
    problem = f"this content is masked, and the type of {event.name} is not"
    shown = "" if schema.is_masked(event.content) else f"{problem}. Declare it as Masked[…], or write reveal(…)"
    given = to.code(content, node)
    if not shown:
        to.show(given, event.content, node, f"the content of {event.name}", "Mask that field")
    code, described = tasks.marked(given, event.content), to.describe(event.content, node)
    to.argument(step, sending.send_event.content, code, described, maskable=True, unless_masked=shown)
    return step
