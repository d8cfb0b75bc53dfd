"""Checks what a run gets from outside the workflow: its inputs and events. `forms.py` does so for answers.

The cluster checks types and bounds. A rule that needs Python gets a step, unless the SDK has applied it already.

    def leave(period: Period):      if not konik.is_validated("period"):
                                        period = validate(period)
"""

import ast
from typing import Final

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.steps import tasks
from konik.sdk.compiler.translation.operands import Computed, Operand
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation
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
            to.assign(variable, to.code(value, node))
        to.emit(ir.If(ir.call(_IS_VALIDATED, variable.name), [], block))
        to.require_thread().has_steps = False  # The engine starts no interrupt handler during this step.


def checked_event(content: Operand, annotation: Annotation, event: str, node: ast.AST, to: Translator) -> Operand:
    """`content` is the output of the step that was just emitted."""
    if not rules.needing_python(annotation):
        return content
    held = to.temporary(annotation)
    to.assign(held, to.code(content, node))
    with to.collecting(is_conditional=True) as block:
        value = tasks.validated(Computed(held, annotation), annotation, Arrival.EVENT, event, node, to)
        to.assign(held, to.code(value, node))
    to.emit(ir.If(is_output_validated(), [], block))
    return Computed(held, annotation)


def is_output_validated() -> tree.Expression:
    return ir.call(_IS_VALIDATED, None)
