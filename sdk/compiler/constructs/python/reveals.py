"""`reveal`, which ends a mask."""

import ast
import inspect

from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import arguments_of, bind
from konik.sdk.compiler.translation.operands import Computed, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.language import primitives
from konik.sdk.values.annotations import without_masks


def reveal(node: ast.Call, to: Translator) -> Operand:
    """A statement computes the value. Its program is masked, whereas the argument of a step may not be."""
    to.require_thread()  # A function of the module gives masked data whenever it gets some.
    was_revealing = to.masking.is_revealing
    to.masking.is_revealing = True
    try:
        value = bind(inspect.signature(primitives.reveal), arguments_of(node, to), node, to)["value"]
        code = to.code(value, node)
    finally:
        to.masking.is_revealing = was_revealing
    saved = to.temporary(without_masks(type_of(value)), is_lasting=True)
    to.assign(saved, code)
    return Computed(ir.Revealed(saved), saved.type)
