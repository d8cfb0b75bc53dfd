"""Syntax for a value that has been evaluated, so that a construct can translate it again without repeating that."""

import ast

from konik.sdk.compiler.translation.operands import Operand
from konik.sdk.compiler.translation.translator import Translator, expression


class Name(ast.Name):
    """Stands for a value that has been evaluated. Refusals quote its source: `ast.unparse` goes by the class's name."""

    operand: Operand
    is_own_list = False
    """Whether the value is a list that no other code can reach, so that it needs no copy."""


@expression.register
def _(node: Name, to: Translator) -> Operand:
    return node.operand


def stand_in(operand: Operand, node: ast.expr) -> Name:
    name = ast.copy_location(Name(ast.unparse(node), ast.Load()), node)
    name.operand = operand
    return name
