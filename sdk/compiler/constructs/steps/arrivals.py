"""Checks what a run gets from outside the workflow: its inputs and events. `forms.py` does so for answers.

A value usually arrives as its class has built it, in a worker that a node has asked or in a sender that may deploy. A
step validates the others: those of any other SDK sender, of another run, and those stored before the class had code.

    def leave(period: Period):      if not konik.is_validated("period"):
                                        period = validate(period)
"""

import ast
import logging
from collections.abc import Callable
from typing import Any, Final

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.steps import tasks
from konik.sdk.compiler.translation.operands import Computed, Operand
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import generic
from konik.sdk.language.primitives import Event, Request
from konik.sdk.language.validation import Arrival
from konik.sdk.values import rules

_IS_VALIDATED: Final = "konik.is_validated"


def check_input(variable: ir.Variable, node: ast.AST, to: Translator) -> None:
    tasks.require_distinct(variable.type, node, to)
    if rules.needing_python(variable.type):
        with to.collecting(is_conditional=True) as block:
            value = tasks.validated(
                Computed(variable, variable.type), variable.type, Arrival.INPUT, variable.name, node, to
            )
            built = to.temporary(variable.type)
            to.assign(built, to.code(value, node))
            to.assign(variable, ir.Revealed(built))  # It has the masks of the input's type, and no further ones.
        to.emit(ir.If(ir.call(_IS_VALIDATED, variable.name), [], block))
        to.require_thread().has_steps = False  # The engine starts no interrupt handler during this step.


def checked_event(
    content: Operand, event: Event[Any], node: ast.AST, to: Translator
) -> tuple[Operand, ir.Variable | None]:
    """For a handler. `content` is the output of the step that was just emitted.

    Also returns the variable that says whether the handler is to run, if its class can refuse an interrupt. The refusal
    of a request is raised instead, and becomes its reply.
    """
    if not rules.needing_python(event.content):
        return content, None
    held = to.temporary(event.content)
    to.assign(held, to.code(content, node))
    with to.collecting(is_conditional=True) as block:
        value = tasks.validated(Computed(held, event.content), event.content, Arrival.EVENT, event.name, node, to)
        to.assign(held, to.code(value, node))
    if isinstance(event, Request):
        to.emit(ir.If(is_output_validated(), [], block))
        return Computed(held, event.content), None
    is_valid = to.temporary(bool)
    to.assign(is_valid, is_output_validated())
    attempt = ir.Try([*block, tree.Assign(is_valid, True)], [_dropping(event, node, to)])
    to.emit(ir.If(is_valid, [], [attempt]))
    return Computed(held, event.content), is_valid


def _dropping(event: Event[Any], node: ast.AST, to: Translator) -> ir.Handler:
    note = tree.WriteLog(logging.WARNING, f"An event {event.name} was dropped, because its class has refused it")
    return ir.Handler([to.exception_name(ValueError, node)], None, [note])


def first_valid(take: Callable[[], Operand], event: Event[Any], node: ast.AST, to: Translator) -> Operand:
    """Emits the wait that `take` emits, and repeats it after each event that its class refuses.

    The sender has got its answer already, and its mistake must not fail the run. The failed step has the reason.
    """
    held = to.temporary(event.content)
    is_valid = to.temporary(bool)

    def take_next() -> None:
        to.assign(held, to.code(take(), node))
        to.assign(is_valid, is_output_validated())

    take_next()
    with to.collecting(is_conditional=True) as body:
        with to.collecting() as attempt:
            built = tasks.validated(Computed(held, event.content), event.content, Arrival.EVENT, event.name, node, to)
            to.assign(held, to.code(built, node))
            to.emit(tree.Break())
        to.emit(ir.Try(attempt, [_dropping(event, node, to)]))
        take_next()
    to.emit(ir.While(tree.Compare("is", is_valid, False), body))
    return Computed(held, event.content)


def drop_refused(batch: ir.Variable, unchecked: ir.Variable, event: Event[Any], node: ast.AST, to: Translator) -> None:
    """Validates the events of a batch that are at the `unchecked` positions, and removes those that are refused.

    One step validates the whole batch, unless its class has built some events already or refuses one.
    """
    listed = generic(list, event.content)
    with to.collecting(is_conditional=True) as whole:
        built = tasks.validated(Computed(batch, listed), listed, Arrival.EVENTS, event.name, node, to)
        to.assign(batch, to.code(built, node))
        to.emit(tree.Do(ir.method(unchecked, "clear")))
    attempt = ir.Try(whole, [ir.Handler([to.exception_name(ValueError, node)], None, [])])
    to.emit(ir.If(tree.Compare("==", ir.call("len", unchecked), ir.call("len", batch)), [attempt], []))

    position = to.temporary(int)
    item = tree.Item(batch, position)
    with to.collecting(is_conditional=True) as body:
        to.assign(position, ir.method(unchecked, "pop"))
        with to.collecting() as single:
            built = tasks.validated(Computed(item, event.content), event.content, Arrival.EVENT, event.name, node, to)
            to.masking.on_mutation(batch, code := to.code(built, node))
            to.emit(tree.Assign(item, code))
        dropping = _dropping(event, node, to)
        dropping.body.append(tree.Do(ir.method(batch, "pop", position)))
        to.emit(ir.Try(single, [dropping]))
    to.emit(ir.While(unchecked, body))


def is_output_validated() -> tree.Expression:
    return ir.call(_IS_VALIDATED, None)
