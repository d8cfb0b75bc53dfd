"""Time limits: `with timeout(…)`, `asyncio.wait_for`, and the deadline of a whole workflow.

Each step inside a block carries the block's deadline. When it passes, the engine cancels the step and raises
DeadlineReached, which `except Exception` does not catch. The block turns that into a TimeoutError at its end.

    with timeout(hour):     deadline = min(now() + hour, outer)  # `outer` is the deadline of an enclosing block.
        ship(order)         try: ship(order)  # until deadline
                            except DeadlineReached:
                                if deadline == outer: raise
                                raise NotInTime
"""

import ast
import asyncio
import inspect
from collections.abc import Generator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from typing import cast

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import bind_syntax
from konik.sdk.compiler.constructs.steps import bound_calls
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, is_none, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import Annotation, class_of
from konik.sdk.language.primitives import BLOCK_TIMED_OUT, NotInTime

DEADLINE_REACHED = "DeadlineReached"


def due(time: Operand, node: ast.AST, to: Translator) -> tree.Expression:
    """The timestamp at which a wait ends, for a timedelta, a number of seconds or a datetime. None stays None."""
    kind = class_of(type_of(time))
    if kind is not None and not issubclass(kind, timedelta | datetime | int | float):
        raise to.refuse(
            node,
            f"a wait takes a timedelta or a datetime, but this value has the type {kind.__name__}. "
            "Write timedelta(seconds=…)",
        )
    now, code = ir.call("datetime.datetime.now", to.code(Known(UTC), node)), to.code(time, node)
    require_zone(time, node, to)
    if isinstance(time, Known):
        delay = code if kind is timedelta else ir.call("datetime.timedelta", 0, code)
        return code if kind is datetime else tree.BinaryOp("+", now, delay)
    to.show(code, None, node, "the time at which this wait ends")
    given = to.local()
    is_final = tree.IsInstance(to.let(given, code), ["datetime.datetime", "NoneType"])
    delay = tree.Choose(tree.IsInstance(given, ["datetime.timedelta"]), given, ir.call("datetime.timedelta", 0, given))
    return tree.Choose(is_final, given, tree.BinaryOp("+", now, delay))


def is_duration(time: Operand) -> bool:
    """Returns whether the operand of a wait is certain to be a duration, and not a datetime."""
    return _is_duration_type(type_of(time)) or (isinstance(time, Computed) and _computes_duration(time.code))


def _is_duration_type(annotation: Annotation) -> bool:
    return issubclass(class_of(annotation) or object, timedelta | int | float)


def _computes_duration(code: walker.Code) -> bool:
    """The compiler infers no type for arithmetic with a timedelta, but only a sum or a difference can be a datetime."""
    match ir.built(code):
        case tree.BinaryOp("+" | "-", left, right) | tree.Choose(_, left, right):
            return _computes_duration(left) and _computes_duration(right)
        case tree.BuiltInCall("min" | "max", arguments):
            return any(map(_computes_duration, arguments))
        case ir.Variable() as variable:
            return _is_duration_type(variable.type)
        case tree.BinaryOp() | tree.BuiltInCall("datetime.timedelta") | tree.MethodCall(_, "total_seconds"):
            return True
        case literal:
            return isinstance(literal, int | float)


def require_zone(time: Operand, node: ast.AST, to: Translator) -> None:
    is_naive = isinstance(time, Known) and isinstance(time.value, datetime) and time.value.tzinfo is None
    if is_naive or (isinstance(time, Computed) and ir.is_naive_datetime(time.code)):
        raise to.refuse(node, ir.NO_TIME_ZONE)


def shorten(time: ir.Variable, other: ir.Variable, to: Translator) -> None:
    """Sets `time` to the earlier of the two. Either may hold None."""
    is_later = tree.OrOp([tree.Compare("is", time, None), tree.AndOp([other, tree.Compare(">", time, other)])])
    to.emit(ir.If(is_later, [tree.Assign(time, other)]))


@contextmanager
def time_limit(time: Operand, node: ast.AST, to: Translator) -> Generator[None]:
    """Limits the steps that are emitted meanwhile."""
    if is_none(time):
        yield
        return
    to.require_thread()
    outer, deadline, caught = to.context.deadline, to.temporary(), to.temporary()
    to.assign(deadline, due(time, node, to))
    handler: ir.Block = [tree.RaiseError(tree.NewException(to.class_id(NotInTime, node), [BLOCK_TIMED_OUT]))]
    if outer is not None:
        shorten(deadline, outer, to)
        # The outer block handles its own deadline.
        handler.insert(0, ir.If(tree.Compare("==", deadline, outer), [tree.RaiseError(caught)]))
    with to.collecting(deadline=deadline) as body:
        yield
    to.emit(ir.Try(body, [ir.Handler([DEADLINE_REACHED], caught, handler)]))


@contextmanager
def cleanup_after(caught: ir.Variable, to: Translator) -> Generator[None]:
    """Translates an `except` clause that can catch a cancellation. If it has caught one, its steps are clean-up."""
    outer = to.context.deadline
    # Without a slot of its own, so that a clause without steps changes no other name.
    deadline = outer and ir.Variable(f"{caught.name}-deadline", caught.thread)
    with to.collecting(deadline=deadline, cancellations=(*to.context.cancellations, caught)) as body:
        yield
    if deadline is not None and deadline in walker.find(body, ir.Variable):
        to.emit(tree.Assign(to.bind(deadline, outer), tree.Choose(ir.is_cancellation(caught), None, outer)))
    to.emit(*body)


def wait_for(node: ast.Call, to: Translator) -> Operand:
    """Python evaluates the arguments in their order, and before the time limit begins."""
    parts = list(bound_calls.active_parts(node, to))
    # The order of evaluation shows only between two parts, or if one of them can have an effect.
    if len(parts) > 1 or any(isinstance(each, ast.Call | ast.NamedExpr) for part in parts for each in ast.walk(part)):
        node = cast(ast.Call, bound_calls.Binder(to).call(node))
    given = bind_syntax(inspect.signature(asyncio.wait_for), node, to)
    result = to.temporary()
    with time_limit(expression(given["timeout"], to), node, to):
        found = awaited(given["fut"], to)
        to.assign(result, to.code(found, node))
    return Computed(result, type_of(found))


def awaited(node: ast.expr, to: Translator) -> Operand:
    """An argument of an asyncio function, which awaits it."""
    return expression(ast.copy_location(ast.Await(node), node), to)
