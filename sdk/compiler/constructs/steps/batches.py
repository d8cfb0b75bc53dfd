"""`event.collect(…)`: a loop of waits on the event's queue.

The engine recognises this shape (`statemachine/plan/batches.py`). If a failure cuts the batch short, it either ends the
loop with a timeout, or returns the events to their queue.

    batch = paid.collect(key, up_to=9, quiet=q)     batch = [paid.wait(key)]
                                                    while len(batch) < 9:
                                                        try: batch.append(paid.wait(key, timeout=q))
                                                        except TimeoutError: break
"""

import ast
import inspect
from datetime import timedelta
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import arguments_of, bind, saved
from konik.sdk.compiler.constructs.steps import arrivals, waits
from konik.sdk.compiler.constructs.steps.deadlines import due, shorten
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, is_none
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import generic
from konik.sdk.language.primitives import UP_TO_ERROR, Event, NotInTime
from konik.sdk.values import rules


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
    to.raise_if(tree.Compare("<", to.code(given["up_to"], node), 1), ValueError, UP_TO_ERROR, node)
    key = waits.checked_key(event, given["key"], node, to)
    key = to.save(Computed(ir.call("str", to.code(key, node)), str))
    batch = to.temporary()
    if not rules.needing_python(event.content):
        _gather(event, given | {"key": key}, batch, None, node, to)
        return Computed(batch, generic(list, event.content))
    timeout = given["timeout"] if is_none(given["timeout"]) else to.save(Computed(due(given["timeout"], node, to)))
    with to.collecting() as attempt:
        # The engine recognises the loop only without further steps, so the events are validated afterwards.
        unchecked = to.temporary()
        _gather(event, given | {"key": key, "timeout": timeout}, batch, unchecked, node, to)
        arrivals.drop_refused(batch, unchecked, event, node, to)
        to.emit(ir.If(batch, [tree.Break()], []))
    to.emit(ir.While(True, attempt))
    return Computed(batch, generic(list, event.content))


def _gather(
    event: Event[Any],
    given: dict[str, Operand],
    batch: ir.Variable,
    unchecked: ir.Variable | None,
    node: ast.Call,
    to: Translator,
) -> None:
    """Emits the waits. `unchecked` gets the positions of the events that their class has yet to accept."""
    key = given["key"]
    to.assign(batch, tree.ListDisplay([to.code(waits.take_event(event, key, given["timeout"], node, to)[1], node)]))
    if unchecked is not None:
        to.assign(unchecked, tree.Choose(arrivals.is_output_validated(), tree.ListDisplay([]), tree.ListDisplay([0])))
    end, until = to.temporary(), to.temporary()
    to.assign(end, _due(given["within"], node, to))
    # Without `quiet` and `within`, collect() takes only the events that are queued already. Only a run may know that
    # both are None.
    if not any(isinstance(given[each], Known) and not is_none(given[each]) for each in ("quiet", "within")):
        is_poll = tree.AndOp([tree.Compare("is", end, None), tree.Compare("is", to.code(given["quiet"], node), None)])
        to.emit(ir.If(is_poll, [tree.Assign(to.bind(end, now := due(Known(timedelta()), node, to)), now)]))
    if (deadline := to.context.deadline) is not None:
        shorten(to.bind(end, deadline), deadline, to)
    with to.collecting(is_conditional=True, deadline=None) as body:
        to.assign(until, _due(given["quiet"], node, to))
        shorten(to.bind(until, end), end, to)
        with to.collecting() as attempt:
            step, content = waits.take_event(event, key, Computed(until), node, to)
            step.node.external_event.gives_way = True
            to.masking.on_mutation(batch, code := to.code(content, node))
            if unchecked is not None:
                note = tree.Do(ir.method(unchecked, "append", ir.call("len", batch)))
                to.emit(ir.If(arrivals.is_output_validated(), [], [note]))
            to.emit(tree.Do(ir.method(batch, "append", code)))
        to.emit(ir.Try(attempt, [ir.Handler([to.exception_name(NotInTime, node)], None, [tree.Break()])]))
    to.emit(ir.While(tree.Compare("<", ir.call("len", batch), to.code(given["up_to"], node)), body))


def _due(time: Operand, node: ast.AST, to: Translator) -> tree.Expression:
    return None if is_none(time) else due(time, node, to)
