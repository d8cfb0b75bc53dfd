"""Steps that wait for time, events and conditions, and the step that publishes an event."""

import ast
import asyncio
import inspect
import math
import time as time_module
from datetime import timedelta
from types import NoneType
from typing import Any, cast

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.values_pb2 import ReturnType
from konik.api.pb.wf_spec_pb2 import Node, SleepNode, WaitForConditionNode
from konik.api.programs import tree
from konik.sdk.arguments import NO_KEY
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common import functions
from konik.sdk.compiler.constructs.common.arguments import arguments_of, bind, bind_for_step, bind_syntax
from konik.sdk.compiler.constructs.steps import arrivals, tasks
from konik.sdk.compiler.constructs.steps.deadlines import due, is_duration
from konik.sdk.compiler.translation.asyncio_objects import Future
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, is_none
from konik.sdk.compiler.translation.translator import Translator, expression, has_certain_type
from konik.sdk.compiler.types import Annotation, class_of
from konik.sdk.errors import TaskSignatureError, WorkflowError
from konik.sdk.language import primitives
from konik.sdk.values import annotations, rules, schema
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.typedefs import type_definition

_YIELD_S = 0.001
"""`asyncio.sleep(0)` lets the other tasks run. A thread does not stop for no time, so it sleeps the least."""
_BRIEF_SLEEP_S_MAX = 60


def limit(step: ir.Step, time: Operand, node: ast.AST, to: Translator) -> None:
    if not is_none(time):
        to.argument(step, step.node.timeout, due(time, node, to), "datetime", maskable=True)


# Time


def sleep(node: ast.Call, to: Translator) -> Operand:
    _sleep(bind(inspect.signature(primitives.sleep), arguments_of(node, to), node, to)["until"], node, to)
    return NONE


def asyncio_sleep(node: ast.Call, to: Translator) -> Operand:
    given = bind_for_step(asyncio.sleep, node, to)
    result = to.save(given["result"])
    # Giving the other branches a turn can be observed only in a branch, and only if branches share objects.
    is_branch = to.require_thread().parent is not None or Future in to.module.class_ids
    is_yield = given["delay"] == Known(0) and is_branch and to.shares_objects()
    step = _sleep(Known(_YIELD_S) if is_yield else given["delay"], node, to)
    step.is_asyncio_sleep = True
    step.is_brief |= isinstance(given["delay"], Computed)  # It is usually a backoff.
    return result


def time_sleep(node: ast.Call, to: Translator) -> Operand:
    (seconds,) = bind_for_step(time_module.sleep, node, to).values()
    if not (isinstance(seconds, Known) and isinstance(seconds.value, int | float) and seconds.value >= 0):
        error = tree.NewException(to.class_id(ValueError, node), ["sleep length must be non-negative"])
        to.emit(ir.If(tree.Compare("<", to.code(seconds, node), 0), [tree.RaiseError(error)]))
    _sleep(seconds, node, to).is_brief |= isinstance(seconds, Computed)  # It is usually a backoff.
    return NONE


def let_others_run(node: ast.AST, to: Translator) -> None:
    _sleep(Known(_YIELD_S), node, to)


def _sleep(time: Operand, node: ast.AST, to: Translator) -> ir.Step:
    duration = time.value if isinstance(time, Known) else None
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    # A node's literal holds whole seconds. Any other duration becomes a timestamp.
    if isinstance(seconds, int | float) and seconds >= 0 and float(seconds).is_integer():
        step = to.step("sleep", Node(sleep=SleepNode()), node)
        step.node.sleep.raw_seconds.literal_value.int = int(seconds)
    else:
        end = to.save(Computed(due(time, node, to)))  # the engine reads it again while the thread sleeps
        step = to.step("sleep", Node(sleep=SleepNode()), node)
        step.node.sleep.is_duration = is_duration(time)
        to.argument(step, step.node.sleep.timestamp, to.code(end, node), "datetime")
    step.is_brief = isinstance(seconds, int | float) and seconds <= _BRIEF_SLEEP_S_MAX
    return step


def wait_until(node: ast.Call, to: Translator) -> Operand:
    given = bind_syntax(inspect.signature(primitives.wait_until), node, to)
    given["condition"] = functions.defined_now(given["condition"], to)
    time = to.save(expression(given["timeout"], to)) if "timeout" in given else NONE
    if isinstance(given["condition"], ast.Compare | ast.BoolOp | ast.UnaryOp):
        raise to.refuse(given["condition"], "wait_until() takes a function. Write `lambda:` before the condition")
    called = ast.copy_location(ast.Call(given["condition"], [], []), given["condition"])
    message = "the cluster evaluates this condition repeatedly, so it must be one expression without steps"
    accesses = len(to.accesses)
    condition = to.pure(called, lambda: to.value(called), f"{message}. To poll, write a loop with sleep()")
    # A variable without a thread is a local of the condition, so no other code sees it change.
    if any(each.is_change and each.variable.thread for each in to.accesses[accesses:]):
        raise to.refuse(
            called,
            "the cluster evaluates this condition repeatedly, so it must not change anything. "
            "Make the change after the wait",
        )
    step = to.step("wait-until", Node(wait_for_condition=WaitForConditionNode()), node)
    to.argument(step, step.node.wait_for_condition.condition, ir.call("bool", condition), "bool", maskable=True)
    limit(step, time, node, to)
    warn_if_used(node, _CATCH_TIMEOUT, to)
    return NONE


_CATCH_TIMEOUT = "To notice a timeout, catch TimeoutError"


def warn_if_used(node: ast.Call, advice: str, to: Translator) -> None:
    """For a wait that has no result. Its None would pass for a wait in vain."""
    if node in to.context.scope.source.tested_or_assigned:
        to.warn(node, f"this {ast.unparse(node.func)}() always returns None. {advice}")


# Events


def _content_type(content: Annotation, node: ast.AST, to: Translator) -> ReturnType:
    if content is NoneType:
        return ReturnType()
    to.check_round_trip(content, node)
    to.definitions.annotations.append(content)
    with to.refusing(node, TaskSignatureError):
        return ReturnType(return_type=type_definition(content))


def define(event: primitives.Event[Any], node: ast.AST, to: Translator) -> None:
    """Adds the event to the workflow's definitions."""
    tasks.require_distinct(event.content, node, to)
    config = CorrelatedEventConfig(delete_after_first_correlation=True, queue_limit=event.queue)
    definition = PutExternalEventDefRequest(name=event.name, content_type=_content_type(event.content, node, to))
    definition.hides_content = definition.content_type.return_type.masked
    if event.content is not NoneType:
        definition.has_class_code = bool(rules.needing_python(event.content)) or schema.has_varying_default(
            event.content
        )
    if event.expires is not None:  # One setting is for events with a key, and the other for those sent to a run.
        config.ttl_seconds = definition.retention_policy.seconds_after_put = math.ceil(event.expires.total_seconds())
    definition.correlated_event_config.CopyFrom(config)
    if to.definitions.events.get(event.name, definition).correlated_event_config != config:
        raise to.refuse(
            node, f"two events are named {event.name}, and their queue= or expires= differ. Declare the event once"
        )
    to.definitions.events[event.name] = definition
    with to.refusing(node, WorkflowError):
        for webhook in event._webhooks:  # pyright: ignore[reportPrivateUsage]
            webhook._route()
    to.definitions.event_objects.append(event)
    to.definitions.declarations.add(_declaration(event))
    to.definitions.exchanged["event", event.name] = event.content
    if (reply := getattr(event, "reply", None)) is not None:
        to.definitions.exchanged["reply", event.name] = reply


def _declaration(event: primitives.Event[Any]) -> str:
    parts = [repr(event.name), shape_of(event.content, Dialect.VARIABLE).name]
    if event.queue is not None:
        parts.append(f"queue={event.queue}")
    if event.expires is not None:
        parts.append(f"expires={event.expires!r}")
    if event.before_run is not None:
        parts.append(f"before_run={event.before_run}")
    return f"Event({', '.join(parts)})"


def checked_key(event: primitives.Event[Any], key: Operand, node: ast.AST, to: Translator) -> Operand:
    """Refuses None as a key, and makes the run raise if only the run can know."""
    problem = NO_KEY.format(event.name)
    if is_none(key):
        raise to.refuse(node, problem)
    if isinstance(key, Known) or _excludes_none(key):
        return key
    key = to.save(key)
    to.raise_if(tree.Compare("is", to.code(key, node), None), TypeError, problem, node)
    return key


def _excludes_none(key: Computed) -> bool:
    """An inferred type leaves None out, so only a declared one counts."""
    return has_certain_type(key) and class_of(key.type) is not None and not annotations.may_be_none(key.type)


def wait_for_event(event: primitives.Event[Any], node: ast.Call, to: Translator) -> Operand:
    given = bind_for_step(event.wait, node, to)
    if event.content is NoneType:
        warn_if_used(node, _CATCH_TIMEOUT, to)
    key = checked_key(event, given["key"], node, to)
    timeout = given["timeout"]
    if not rules.needing_python(event.content):
        return take_event(event, key, timeout, node, to)[1]
    key = to.save(key)
    timeout = timeout if is_none(timeout) else to.save(Computed(due(timeout, node, to)))
    return arrivals.first_valid(lambda: take_event(event, key, timeout, node, to)[1], event, node, to)


def take_event(
    event: primitives.Event[Any], key: Operand, timeout: Operand, node: ast.AST, to: Translator
) -> tuple[ir.Step, Operand]:
    """Emits the wait, and returns it with the event's content."""
    if isinstance(cast(object, event), primitives.Request):
        raise to.refuse(node, f"{event.name} is a Request, which a handler answers. Write @interrupt for it")
    if any(each.external_event_def_id.name == event.name for each in to.interrupts):
        raise to.refuse(
            node, f"{event.name} already interrupts this workflow. Wait for another event, or use wait_until()"
        )
    define(event, node, to)
    waiting = Node(external_event={"external_event_def_id": {"name": event.name}})
    waiting.external_event.drops_earlier = event.before_run is False
    waiting.external_event.keeps_earlier = event.before_run is True and event.queue is None
    step = to.step(event.name, waiting, node)
    to.argument(step, waiting.external_event.correlation_key, ir.call("str", to.code(key, node)), "str", maskable=True)
    limit(step, timeout, node, to)
    return step, tasks.output(event.content, node, to)


def throw(event: primitives.WorkflowEvent[Any], node: ast.Call, to: Translator) -> Operand:
    content = bind_for_step(event.throw, node, to)["content"]
    to.check_type(content, event.content, node, f"the content of {event.name}")
    content_type = _content_type(event.content, node, to)
    to.definitions.thrown[event.name] = PutWorkflowEventDefRequest(name=event.name, content_type=content_type)
    to.definitions.exchanged["workflow event", event.name] = event.content
    throwing = Node(throw_event={"event_def_id": {"name": event.name}})
    step = to.step(f"throw-{event.name}", throwing, node)
    code = ir.Sensitivity(to.code(content, node), schema.is_masked(event.content))
    to.show(code.code, event.content, node, f"the content of {event.name}", "Declare its type as Masked[…]")
    to.argument(step, throwing.throw_event.content, code, to.describe(event.content, node), maskable=code.is_masked)
    return NONE
