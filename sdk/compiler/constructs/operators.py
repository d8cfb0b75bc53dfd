"""Literals, displays, operators and f-strings."""

import ast
import operator
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import date, datetime, timedelta
from decimal import Decimal
from functools import partial
from typing import Any

from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.classes import class_code
from konik.sdk.compiler.constructs.names import iterable_code, target
from konik.sdk.compiler.ir import Code
from konik.sdk.compiler.operands import NONE, Closure, Computed, Known, Operand, maker_of, type_of
from konik.sdk.compiler.translator import Translator, expression
from konik.sdk.compiler.types import Annotation, class_of, common, element_of, generic

Deferred = Callable[[], Operand]
"""Translates an operand that a run evaluates only under some condition."""

BINARY: dict[type[ast.AST], str] = {
    **{ast.Add: "+", ast.Sub: "-", ast.Mult: "*", ast.Div: "/", ast.FloorDiv: "//", ast.Mod: "%", ast.Pow: "**"},
    **{ast.LShift: "<<", ast.RShift: ">>", ast.BitAnd: "&", ast.BitOr: "|", ast.BitXor: "^"},
}
_METHODS = {
    **{"+": "add", "-": "sub", "*": "mul", "/": "truediv", "//": "floordiv", "%": "mod", "**": "pow"},
    **{"<<": "lshift", ">>": "rshift", "&": "and", "|": "or", "^": "xor"},
}
_UNARY: dict[type[ast.AST], str] = {ast.USub: "-", ast.UAdd: "+", ast.Invert: "~", ast.Not: "not"}
_COMPARISONS: dict[type[ast.AST], str] = {
    **{ast.Eq: "==", ast.NotEq: "!=", ast.Lt: "<", ast.LtE: "<=", ast.Gt: ">", ast.GtE: ">="},
    **{ast.In: "in", ast.NotIn: "not in", ast.Is: "is", ast.IsNot: "is not"},
}
_FOLDED_COMPARISONS = {"is": operator.is_, "is not": operator.is_not, "==": operator.eq, "!=": operator.ne}


@expression.register
def _(node: ast.Constant, to: Translator) -> Operand:
    return Known(node.value)


@expression.register
def _(node: ast.Lambda, to: Translator) -> Operand:
    return Known(Closure(node, to.context.scope))


@expression.register
def _(node: ast.NamedExpr, to: Translator) -> Operand:
    found = expression(node.value, to)
    code = to.code(found, node.value)
    return Computed(["let", target(node.target, code, type_of(found), to), code], type_of(found))


# Displays


@expression.register
def _(node: ast.List | ast.Tuple | ast.Set, to: Translator) -> Operand:
    kind: Any = {ast.List: list, ast.Tuple: tuple, ast.Set: set}[type(node)]
    items = to.operands([each.value if isinstance(each, ast.Starred) else each for each in node.elts])
    stars = [isinstance(each, ast.Starred) for each in node.elts]
    known = [each.value for each in items if isinstance(each, Known)]
    if len(known) == len(items) and not any(stars) and not all(map(to.module.is_data, known)):
        return Known(kind(known))  # of classes for `except` and isinstance(), or of reminders
    pairs = list(zip(items, stars, strict=True))
    codes = [["star", iterable_code(item, node, to)] if is_star else to.code(item, node) for item, is_star in pairs]
    hints = [element_of(type_of(item)) if is_star else type_of(item) for item, is_star in pairs]
    is_fixed = kind is tuple and hints and not any(stars)
    annotation = generic(kind, *hints) if is_fixed else generic(kind, common(hints))
    return Computed([kind.__name__, *codes], annotation, None if any(stars) else maker_of(items, kind))


@expression.register
def _(node: ast.Dict, to: Translator) -> Operand:
    parts = [part for key, value in zip(node.keys, node.values, strict=True) for part in (key, value) if part]
    operands = to.operands(parts)
    make = maker_of(operands, lambda each: dict(zip(each[::2], each[1::2], strict=True))) if all(node.keys) else None
    found = iter(operands)
    entries: list[Code] = []
    key_types: list[Annotation] = []
    value_types: list[Annotation] = []
    for key in node.keys:
        first, second = next(found), next(found) if key else NONE
        entries.append([to.code(first, node) if key else ["star", to.code(first, node)], to.code(second, node)])
        key_types.append(type_of(first) if key else None)
        value_types.append(type_of(second) if key else None)
    return Computed(["dict", *entries], generic(dict, common(key_types), common(value_types)), make)


@expression.register
def _(node: ast.JoinedStr, to: Translator) -> Operand:
    fields = [each for each in node.values if isinstance(each, ast.FormattedValue)]
    operands = to.operands([part for each in fields for part in (each.value, each.format_spec) if part])
    found = iter(operands)
    parts: list[Code] = []
    for each in node.values:
        if isinstance(each, ast.FormattedValue):
            conversion = None if each.conversion == -1 else chr(each.conversion)
            value, spec = next(found), next(found) if each.format_spec else NONE
            parts.append(["field", _printable(value, each, to), conversion, to.code(spec, each)])
        else:
            parts.append(to.value(each))
    return Computed(["fstring", *parts], str, maker_of(operands, partial(_formatted, node)))


def _formatted(node: ast.JoinedStr, operands: list[Any]) -> str:
    found, text = iter(operands), ""
    for each in node.values:
        if isinstance(each, ast.FormattedValue):
            conversion = "" if each.conversion == -1 else f"!{chr(each.conversion)}"
            text += f"{{0{conversion}:{{1}}}}".format(next(found), next(found) if each.format_spec else "")
        else:
            text += ast.literal_eval(each)
    return text


def _printable(operand: Operand, node: ast.FormattedValue, to: Translator) -> Code:
    """An object of the module that a run cannot hold, such as a path, can still be part of a string."""
    is_plain = node.conversion == -1 and node.format_spec is None
    if isinstance(operand, Known) and is_plain and not callable(operand.value) and not to.module.is_data(operand.value):
        if type(operand.value).__str__ is not object.__str__:
            with to.inspecting(node):
                return format(operand.value)
    return to.code(operand, node.value)


# Arithmetic


@expression.register
def _(node: ast.BinOp, to: Translator) -> Operand:
    left, right = to.operands([node.left, node.right])
    if isinstance(left, Known) and isinstance(right, Known) and isinstance(node.op, ast.BitOr):
        if not to.module.is_data(left.value) or not to.module.is_data(right.value):
            with suppress(TypeError):
                first: Any = left.value
                return Known(first | right.value)  # a union of classes
    symbol = binary_symbol(node.op, node, to)
    code = ["binary", symbol, to.code(left, node.left), to.code(right, node.right)]
    make = maker_of([left, right], lambda operands: getattr(operator, f"__{_METHODS[symbol]}__")(*operands))
    return Computed(code, result_type(symbol, type_of(left), type_of(right)), make)


def binary_symbol(op: ast.operator, node: ast.AST, to: Translator) -> str:
    if type(op) not in BINARY:
        raise to.refuse(node, "the operator `@` is not supported. Compute this in a @task")
    return BINARY[type(op)]


def result_type(symbol: str, left: Annotation, right: Annotation) -> Annotation:
    classes = {class_of(left), class_of(right)}
    if classes <= {int, float, bool}:
        return None if symbol == "**" else float if float in classes or symbol == "/" else int
    if class_of(left) in (str, list, tuple, set, dict):
        return class_of(left) if class_of(left) is tuple else left
    if class_of(left) in (date, datetime):
        return left if class_of(right) is timedelta else timedelta if len(classes) == 1 else None
    return Decimal if classes <= {Decimal, int} else None


@expression.register
def _(node: ast.UnaryOp, to: Translator) -> Operand:
    found, symbol = expression(node.operand, to), _UNARY[type(node.op)]
    if isinstance(found, Known) and symbol == "-" and type(found.value) in (int, float):
        return Known(operator.neg(found.value))  # type: ignore[arg-type]
    if symbol == "not":
        return Computed(["unary", symbol, truth(found, node.operand, to)], bool)
    return Computed(["unary", symbol, to.code(found, node.operand)], type_of(found))


# Conditions


def truth(operand: Operand, node: ast.AST, to: Translator) -> Code:
    """An expression that is true if the operand is. Here it may also be an object that a run cannot hold."""
    is_static = isinstance(operand, Known) and not to.module.is_data(operand.value)
    return to.is_true(operand, node) if isinstance(operand, Known) and is_static else to.code(operand, node)


@expression.register
def _(node: ast.Compare, to: Translator) -> Operand:
    if len(node.ops) == 1:
        left, right = to.operands([node.left, node.comparators[0]])
        return _comparison(left, node.ops[0], right, node, to)
    previous = to.temporary()

    def link(index: int) -> Operand:
        """`a < b < c` evaluates `b` once, so each link passes its right side on to the next."""
        if index == 0:
            left, right = to.operands([node.left, node.comparators[0]])
        else:
            left, right = Computed(previous), expression(node.comparators[index], to)
        if index < len(node.ops) - 1:
            right = Computed(to.let(previous, to.code(right, node)))
        return _comparison(left, node.ops[index], right, node, to)

    with to.collecting() as steps:
        found = short_circuit("and", [partial(link, index) for index in range(len(node.ops))], node, to)
    if not steps:
        previous.name, previous.thread = to.local().name, None
    to.emit(*steps)
    return found


def _comparison(left: Operand, op: ast.cmpop, right: Operand, node: ast.Compare, to: Translator) -> Operand:
    symbol = _COMPARISONS[type(op)]
    if isinstance(left, Known) and isinstance(right, Known) and symbol in _FOLDED_COMPARISONS:
        if not to.module.is_data(left.value) or not to.module.is_data(right.value):
            with to.inspecting(node):
                return Known(_FOLDED_COMPARISONS[symbol](left.value, right.value))
    return Computed(["compare", symbol, class_code(left, node, to), class_code(right, node, to)], bool)


@expression.register
def _(node: ast.BoolOp, to: Translator) -> Operand:
    word = "and" if isinstance(node.op, ast.And) else "or"
    return short_circuit(word, [partial(expression, each, to) for each in node.values], node, to)


def short_circuit(word: str, operands: Sequence[Deferred], node: ast.AST, to: Translator) -> Operand:
    """`and` or `or`. It becomes `if` statements when an operand after the first has steps."""
    first = operands[0]()
    others = [_deferred(each, node, to) for each in operands[1:]]
    hint = common([type_of(first), *(each.type for _, each in others)])
    if not any(steps for steps, _ in others):
        return Computed([word, to.code(first, node), *(each.code for _, each in others)], hint)
    result = to.temporary(hint)
    to.assign(result, to.code(first, node))
    for steps, each in others:
        undecided = result if word == "and" else ["unary", "not", result]
        to.emit(ir.If(undecided, [*steps, ["assign", to.bind(result, each.code), each.code]]))
    return Computed(result, hint)


@expression.register
def _(node: ast.IfExp, to: Translator) -> Operand:
    test = expression(node.test, to)
    if isinstance(test, Known):
        return expression(node.body if to.is_true(test, node.test) else node.orelse, to)
    branches = [_deferred(partial(expression, each, to), each, to) for each in (node.body, node.orelse)]
    hint = common(each.type for _, each in branches)
    if not any(steps for steps, _ in branches):
        return Computed(["choose", test.code, *(each.code for _, each in branches)], hint)
    result = to.temporary(hint)
    then, otherwise = ([*steps, ["assign", to.bind(result, each.code), each.code]] for steps, each in branches)
    to.emit(ir.If(test.code, then, otherwise))
    return Computed(result, hint)


def _deferred(translate: Deferred, node: ast.AST, to: Translator) -> tuple[ir.Block, Computed]:
    with to.collecting(is_conditional=True) as steps:
        found = translate()
    return steps, Computed(to.code(found, node), type_of(found))
