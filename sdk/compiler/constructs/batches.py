"""`event.collect(…)`: a loop of waits on the event's queue.

The engine recognises this shape (`statemachine/plan/batches.py`). If a failure cuts the batch short, it either ends the
loop with a timeout, or returns the events to their queue.
"""

import ast
import inspect
from datetime import timedelta
from typing import Any

from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs import waits
from konik.sdk.compiler.constructs.arguments import arguments_of, bind, saved
from konik.sdk.compiler.constructs.deadlines import due
from konik.sdk.compiler.ir import Code, Variable
from konik.sdk.compiler.operands import Computed, Known, Operand, is_none
from konik.sdk.compiler.translator import Translator
from konik.sdk.compiler.types import generic
from konik.sdk.language.primitives import UP_TO_ERROR, Event, NotInTime


def collect(event: Event[Any], node: ast.Call, to: Translator) -> Operand:
    to.require_thread()
    given = bind(inspect.signature(event.collect), saved(arguments_of(node, to), to), node, to)
    if event.queue is None:
        raise to.refuse(node, f"collect() needs a queue. Declare it: Event({event.name!r}, …, queue=1000)")
    if to.context.is_racing:
        raise to.refuse(
            node,
            "first() would discard the events that collect() has taken if another option won. Pass timeout=, or use "
            "`with timeout(…)` or @interrupt",
        )
    to.check_type(given["up_to"], int, node, "up_to")
    if isinstance(size := given["up_to"], Known) and isinstance(size.value, int) and size.value < 1:
        raise to.refuse(node, UP_TO_ERROR)
    up_to, error = to.code(given["up_to"], node), ["exception", to.class_id(ValueError, node), [UP_TO_ERROR]]
    to.emit(ir.If(["compare", "<", up_to, 1], [ir.Raise(error)]))
    key, batch = to.save(Computed(ir.call("str", to.code(given["key"], node)), str)), to.temporary()
    to.assign(batch, ["list", to.code(waits.take_event(event, key, given["timeout"], node, to)[1], node)])
    end, until = to.temporary(), to.temporary()
    to.assign(end, _due(given["within"], node, to))
    # Without `quiet` and `within`, collect() takes only the events that are queued already. Only a run may know that
    # both are None.
    if not any(isinstance(given[each], Known) and not is_none(given[each]) for each in ("quiet", "within")):
        is_poll = ["and", ["compare", "is", end, None], ["compare", "is", to.code(given["quiet"], node), None]]
        to.emit(ir.If(is_poll, [["assign", to.bind(end, now := due(Known(timedelta()), node, to)), now]]))
    _shorten(end, to.context.deadline, to)
    with to.collecting(is_conditional=True, deadline=None) as body:
        to.assign(until, _due(given["quiet"], node, to))
        _shorten(until, end, to)
        with to.collecting() as attempt:
            step, content = waits.take_event(event, key, Computed(until), node, to)
            step.node.external_event.gives_way = True
            to.masking.on_mutation(batch, code := to.code(content, node))
            to.emit(["do", ir.method(batch, "append", code)])
        to.emit(ir.Try(attempt, [ir.Handler([to.exception_name(NotInTime, node)], None, [ir.Break()])]))
    to.emit(ir.While(["compare", "<", ir.call("len", batch), up_to], body))
    return Computed(batch, generic(list, event.content))


def _due(time: Operand, node: ast.AST, to: Translator) -> Code:
    return None if is_none(time) else due(time, node, to)


def _shorten(time: Variable, other: Variable | None, to: Translator) -> None:
    """Sets `time` to the earlier of the two. Either may hold None."""
    if other is not None:
        is_later = ["or", ["compare", "is", time, None], ["and", other, ["compare", ">", time, other]]]
        to.emit(ir.If(is_later, [["assign", to.bind(time, other), other]]))
