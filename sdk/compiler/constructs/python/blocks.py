"""`with` statements, and functions that are defined inside a workflow, interrupt handlers among them."""

import ast
import asyncio
import contextlib
import inspect
from collections.abc import Sequence
from itertools import takewhile
from types import NoneType
from typing import Any, TypeGuard, cast

from konik.api.pb.wf_spec_pb2 import InterruptDef
from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state import sharing
from konik.sdk.compiler.constructs.asyncio import semaphores, task_groups
from konik.sdk.compiler.constructs.common import functions, names
from konik.sdk.compiler.constructs.common.arguments import arguments_of, bind, bind_syntax
from konik.sdk.compiler.constructs.common.refusals import instead_of_block, refusal_of
from konik.sdk.compiler.constructs.python import context_managers, exceptions, statements
from konik.sdk.compiler.constructs.steps import arrivals, concurrency, deadlines, permits, tasks, waits
from konik.sdk.compiler.source import body_of, parameters_of
from konik.sdk.compiler.translation.masking import is_masked_whole
from konik.sdk.compiler.translation.operands import Known
from konik.sdk.compiler.translation.translator import Activation, Translator, expression, statement
from konik.sdk.language import primitives
from konik.sdk.language.limits import Limit
from konik.sdk.values.markers import marking_of
from konik.sdk.values.typedefs import masks_whole_value


@statement.register
def _(node: ast.With | ast.AsyncWith, to: Translator) -> None:
    for item in node.items if isinstance(node, ast.With) else ():
        if isinstance(call := item.context_expr, ast.Call) and to.object_at(call.func) is asyncio.TaskGroup:
            raise to.refuse(call, "a TaskGroup needs `async with`. In a plain function, write `with parallel():`")
    _with(node.items, node, to)


def _with(items: Sequence[ast.withitem], node: ast.With | ast.AsyncWith, to: Translator) -> None:
    if not items:
        to.statements(node.body)
        return
    if limited := list(takewhile(lambda item: permits.is_limit(item.context_expr, to), items)):
        if named := next((item.optional_vars for item in limited if item.optional_vars), None):
            raise to.refuse(named, "`with` on a limit returns no value. Remove `as`")
        to.require_thread()
        asked = [cast(Known, expression(item.context_expr, to)).value for item in limited]
        with permits.block(permits.read(asked, items[0].context_expr, to), items[0].context_expr, to):
            _with(items[len(limited) :], node, to)
        return
    call = items[0].context_expr
    manager = to.object_at(call.func) if isinstance(call, ast.Call) else None
    if manager is asyncio.TaskGroup:
        task_groups.block(items[0], lambda: _with(items[1:], node, to), to)
        return
    if manager is Limit:
        raise to.refuse(call, refusal_of(manager, "Limit"))
    if not isinstance(call, ast.Call) or manager not in _MANAGERS:
        if context_managers.translate(items[0], node, lambda: _with(items[1:], node, to), to):
            return
        if isinstance(node, ast.AsyncWith) and (semaphore := semaphores.evaluate(call, to)) is not None:
            semaphores.block(semaphore, items[0], lambda: _with(items[1:], node, to), to)
            return
        supported = "`with` supports a Limit, parallel(), timeout(), asyncio.timeout(), TaskGroup() and suppress()"
        supported += ", your own plain classes and @contextmanager functions, and `async with` a semaphore"
        advice = instead_of_block(manager or type(to.object_at(call)))
        raise to.refuse(call, f"{supported}. {advice}")
    if items[0].optional_vars is not None:
        raise to.refuse(
            items[0].optional_vars, f"{ast.unparse(call.func)}() returns no value in a workflow. Remove `as`"
        )
    if manager is primitives.parallel:
        if len(items) > 1:
            raise to.refuse(call, "parallel() must be the last context manager of its `with`. Move it to the end")
        concurrency.parallel_block(call, node.body, to)
    elif manager is contextlib.suppress:
        caught = exceptions.class_names(ast.copy_location(ast.Tuple(call.args, ast.Load()), call), to)
        with to.collecting(is_conditional=True) as block:
            _with(items[1:], node, to)
        to.emit(ir.Try(block, [ir.Handler(caught, None, [])]))
    else:
        assert callable(manager)
        (time,) = bind(inspect.signature(manager), arguments_of(call, to), call, to).values()
        with deadlines.time_limit(time, call, to):
            _with(items[1:], node, to)


_MANAGERS = (primitives.parallel, primitives.timeout, asyncio.timeout, contextlib.suppress)


@statement.register
def _(node: ast.FunctionDef | ast.AsyncFunctionDef, to: Translator) -> None:
    match node.decorator_list:
        case []:
            pass
        case [ast.Call(func=called, args=[event]) as call] if to.constant_at(called) == Known(primitives.interrupt):
            _interrupt(node, event, _pauses(call, to), to)
        case decorators:
            raise to.refuse(
                decorators[0],
                "inside a workflow, the only supported decorator is @interrupt(event). Define this function at "
                "the top level of the module",
            )
    statements.store(ast.copy_location(ast.Name(node.name, ast.Store()), node), functions.define(node, to), node, to)


def _is_event(value: object) -> TypeGuard[primitives.Event[Any]]:
    return isinstance(value, primitives.Event)


def _pauses(call: ast.Call, to: Translator) -> bool:
    given = bind_syntax(inspect.signature(primitives.interrupt), call, to)
    found = expression(given["pauses"], to) if "pauses" in given else Known(True)
    if not isinstance(found, Known) or not isinstance(found.value, bool):
        raise to.refuse(call, "pauses= takes True or False, which must not depend on the run. Write pauses=False")
    return found.value


def _interrupt(
    node: ast.FunctionDef | ast.AsyncFunctionDef, event_node: ast.expr, pauses: bool, to: Translator
) -> None:
    found, context = expression(event_node, to), to.context
    if not isinstance(found, Known) or not _is_event(event := found.value):
        raise to.refuse(event_node, "@interrupt takes an Event that the module defines: `moved = Event('moved', str)`")
    # `calls` always starts with the workflow itself, so a second entry means that this is inside a helper function.
    if to.require_thread().has_steps or context.is_conditional or len(context.calls) > 1:
        message = "an interrupt handler is active for the whole run. Define it in the workflow, before the first step"
        raise to.refuse(event_node, message)
    parameters = parameters_of(node)
    if len(parameters) > 1 or (not parameters and event.content is not NoneType):
        advice = f"Write `def {node.name}(content):`, or declare an event without content: Event({event.name!r})"
        raise to.refuse(event_node, f"{node.name} must take one parameter, the event's content. {advice}")
    if any(each.external_event_def_id.name == event.name for each in to.interrupts):
        raise to.refuse(event_node, f"{event.name} already has a handler. Merge the two")
    waits.define(event, event_node, to)
    replies, reply = isinstance(found.value, primitives.Request), getattr(event, "reply", NoneType)
    hints = names.nested_hints(node, to)
    taken, returned = hints.get(parameters[0]) if parameters else None, hints.get("return")
    for hint, declared, place, owner in (
        (taken, event.content, "parameter", "type"),
        (returned, reply, "result", "reply"),
    ):
        if marking_of(hint) & ~marking_of(declared) or (is_masked_whole(hint) and not is_masked_whole(declared)):
            problem = f"the marker on the {place} of {node.name} has no effect"
            raise to.refuse(node, f"{problem}. Put it on the {owner} of {event.name}")
    start = len(to.accesses)
    with concurrency.new_thread(to, handler=f"interrupt-{event.name}") as thread:
        thread.rivals = [] if pauses else [thread]
        scope, body = functions.new_scope(context.scope.source, node, context.scope, thread), ir.Inlined()
        is_valid = None
        for content in map(scope.variable, parameters):
            names.declare(content, event.content, to)
            sent, is_valid = arrivals.checked_event(tasks.output(event.content, node, to), event, node, to)
            to.assign(content, to.code(sent, node))
        if reply is not NoneType:
            to.check_round_trip(reply, event_node)
            to.definitions.annotations.append(reply)
            thread.result = ir.Variable(f"%reply-{thread.name}", thread), to.describe(reply, event_node)
            thread.is_result_masked = masks_whole_value(reply)
        result = thread.result and thread.result[0]
        calls = (*context.calls, Activation(node, body, result, reply if result else None))
        with to.within(scope=scope, block=body.body, calls=calls, can_return=True, is_conditional=False):
            to.statements(body_of(node))
            to.emit(*([tree.Assign(result, None)] if result else []))
        to.emit(body if is_valid is None else ir.If(is_valid, [body], []))
    for access in sharing.accesses_since(start, thread, to):
        if access.is_change:
            (thread.mutated if access.is_mutation else thread.assigned).add(access.variable)
    added = InterruptDef(external_event_def_id={"name": event.name}, handler_spec_name=thread.name, replies=replies)
    added.drops_earlier, added.concurrent = event.before_run is False, not pauses
    added.by_starter = isinstance(event, primitives.Request) and event.by_starter
    to.interrupts.append(added)
