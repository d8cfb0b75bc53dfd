"""Literals, displays, operators and f-strings."""

import ast
import inspect
import operator
from collections.abc import Callable, Mapping, Sequence, Set
from contextlib import suppress
from datetime import date, datetime, timedelta
from decimal import Decimal
from functools import partial
from itertools import accumulate, pairwise
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.class_options import metaclass_method
from konik.sdk.compiler.constructs.common import functions, special_methods, tables
from konik.sdk.compiler.constructs.common.arguments import Arguments
from konik.sdk.compiler.constructs.common.functions import call_function, is_users
from konik.sdk.compiler.constructs.common.names import iterable_code, target
from konik.sdk.compiler.constructs.python.classes import class_code
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, is_none, maker_of, type_of
from konik.sdk.compiler.translation.translator import Consumer, Translator, expression
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.compiler.types import (
    Annotation,
    class_of,
    common,
    element_of,
    functions_in,
    functions_of,
    generic,
    is_immutable,
)
from konik.sdk.values.annotations import may_be_none
from konik.sdk.values.paths import PATHS

Deferred = Callable[[], Operand]
"""Translates an operand that a run evaluates only under some condition."""
Keywords = list[tuple[str | None, Operand]]
"""The name of a `**` is None."""

BINARY: dict[type[ast.AST], str] = {
    **{ast.Add: "+", ast.Sub: "-", ast.Mult: "*", ast.Div: "/", ast.FloorDiv: "//", ast.Mod: "%", ast.Pow: "**"},
    **{ast.LShift: "<<", ast.RShift: ">>", ast.BitAnd: "&", ast.BitOr: "|", ast.BitXor: "^"},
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
    return functions.define(node, to)


@expression.register
def _(node: ast.NamedExpr, to: Translator) -> Operand:
    found = expression(node.value, to)
    code = to.code(found, node.value)
    return Computed(tree.Let(target(node.target, code, type_of(found), to), code), type_of(found))


# Displays


@expression.register
def _(node: ast.List | ast.Tuple | ast.Set, to: Translator) -> Operand:
    kind: Any = {ast.List: list, ast.Tuple: tuple, ast.Set: set}[type(node)]
    stars = [isinstance(each, ast.Starred) for each in node.elts]
    nodes = [each.value if isinstance(each, ast.Starred) else each for each in node.elts]

    def translate(part: ast.expr) -> Operand:
        found = expression(part, to)
        return found if part in node.elts else special_methods.iterable(found, part, to)

    items = to.operands(nodes, translate, consume=unpacking([list if each else None for each in stars]))
    known = [each.value for each in items if isinstance(each, Known)]
    if len(known) == len(items) and not any(stars) and not all(map(to.module.is_data, known)):
        return Known(kind(known))  # Such as the classes of `except` and isinstance(), or a list of reminders.
    stored = [tables.storable(item, at, to) for item, at in zip(items, nodes, strict=True)]
    pairs = list(zip(stored, stars, strict=True))
    codes = [tree.Star(iterable_code(item, node, to)) if is_star else to.code(item, node) for item, is_star in pairs]
    hints = [element_of(type_of(item)) if is_star else type_of(item) for item, is_star in pairs]
    if kind is set:
        to.use(Operation.HASH, node, *hints)
    # A tuple's annotation has a type for each position, which is possible only if its length is known.
    is_fixed = kind is tuple and hints and not any(stars)
    annotation = generic(kind, *hints) if is_fixed else generic(kind, common(hints))
    return Computed(ir.DISPLAYS[kind.__name__](codes), annotation, None if any(stars) else maker_of(items, kind))


def unpacking(kinds: Sequence[type | None]) -> Consumer:
    """A `consume` for `Translator.operands`. `kinds` has `list` for an operand after `*`, and `dict` after `**`."""
    pending = {index: kind for index, kind in enumerate(kinds) if kind is not None}

    def consume(operands: list[Operand], may_change: Callable[[], bool]) -> list[Operand] | None:
        found, count = list(operands), len(pending)
        for index, each in enumerate(operands):
            if index in pending and isinstance(each, Computed):
                if class_of(each.type) is None or may_be_none(each.type) or may_change():  # The first two can raise.
                    kind, star = pending.pop(index), tree.Star(each.code)
                    hint = each.type if kind is dict else generic(list, element_of(each.type))
                    copied = tree.DictDisplay([tree.Pair(star, None)]) if kind is dict else tree.ListDisplay([star])
                    found[index] = Computed(copied, hint)
        return found if len(pending) < count else None

    return consume


def arguments_with_dicts(node: ast.Call, to: Translator, *before: Operand) -> tuple[list[Operand], Keywords]:
    count = len(before) + len(node.args)
    unpacked = [None] * count + [None if each.arg else dict for each in node.keywords]
    nodes = [*node.args, *(each.value for each in node.keywords)]
    found = to.operands(nodes, before=before, consume=unpacking(unpacked))
    return found[:count], list(zip((each.arg for each in node.keywords), found[count:], strict=True))


@expression.register
def _(node: ast.Dict, to: Translator) -> Operand:
    parts = [part for key, value in zip(node.keys, node.values, strict=True) for part in (key, value) if part]
    kinds = [kind for key in node.keys for kind in ((None, None) if key else (dict,))]
    operands = to.operands(parts, consume=unpacking(kinds))
    known = [each.value for each in operands if isinstance(each, Known)]
    if len(known) == len(operands) and all(node.keys) and not all(map(to.module.is_data, known[1::2])):
        with to.inspecting(node):
            return Known(dict(zip(known[::2], known[1::2], strict=True)))  # a table of functions
    make = maker_of(operands, lambda each: dict(zip(each[::2], each[1::2], strict=True))) if all(node.keys) else None
    found = (tables.storable(operand, at, to) for operand, at in zip(operands, parts, strict=True))
    pairs = [(key, next(found), next(found) if key else NONE) for key in node.keys]
    codes = [(key, to.code(first, node), to.code(second, node)) for key, first, second in pairs]
    entries = [tree.Pair(first if key else tree.Star(first), second) for key, first, second in codes]
    to.use(Operation.HASH, node, *(type_of(first) for key, first, _ in pairs if key))
    key_type = common(type_of(first) if key else None for key, first, _ in pairs)
    value_type = common(type_of(second) if key else None for key, _, second in pairs)
    return Computed(tree.DictDisplay(entries), generic(dict, key_type, value_type), make)


@expression.register
def _(node: ast.JoinedStr, to: Translator) -> Operand:
    fields = [each for each in node.values if isinstance(each, ast.FormattedValue)]
    starts = [0, *accumulate(2 if each.format_spec else 1 for each in fields)]
    formatted = set[ast.FormattedValue]()

    def field(of: ast.FormattedValue, value: Operand, spec: Operand = NONE) -> tree.FormatField:
        if of in formatted:
            return tree.FormatField(to.code(value, of))
        conversion = None if of.conversion == -1 else chr(of.conversion)
        to.use(Operation.TEXT, of.value, type_of(value), is_repr=conversion in ("r", "a"))
        return tree.FormatField(_printable(value, of, to), conversion, to.code(spec, of))

    def consume(operands: list[Operand], may_change: Callable[[], bool]) -> list[Operand] | None:
        found, count = list(operands), len(formatted)
        for each, (start, stop) in zip(fields, pairwise(starts), strict=True):
            if each not in formatted and stop <= len(found):
                # Python formats each field before it evaluates the next. That shows if the object changes, or if
                # formatting raises.
                if not _fits(found[start], each) or (not is_immutable(type_of(found[start])) and may_change()):
                    text = Computed(tree.FString([field(each, *found[start:stop])]), str)
                    parts: list[Operand] = [text, NONE]
                    found[start:stop] = parts[: stop - start]
                    formatted.add(each)
        return found if len(formatted) > count else None

    nodes = [part for each in fields for part in (each.value, each.format_spec) if part]
    operands = to.operands(nodes, consume=consume)
    codes = {each: field(each, *operands[slice(*span)]) for each, span in zip(fields, pairwise(starts), strict=True)}
    parts = [codes[each] if isinstance(each, ast.FormattedValue) else str(to.value(each)) for each in node.values]
    return Computed(tree.FString(parts), str, maker_of(operands, partial(_formatted, node)))


def _fits(value: Operand, field: ast.FormattedValue) -> bool:
    """Whether the value certainly accepts the field's format specification."""
    kind = str if field.conversion != -1 else None if may_be_none(type_of(value)) else class_of(type_of(value))
    match field.format_spec:
        case None:
            return True
        case ast.JoinedStr(values=[ast.Constant(value=str(spec))]) if kind in (int, float, str, Decimal):
            with suppress(ValueError):
                format(kind(), spec)
                return True
            return False
        case _:
            return kind is not None and issubclass(kind, date)


def _formatted(node: ast.JoinedStr, operands: list[Any]) -> str:
    found, text = iter(operands), ""
    for each in node.values:
        if isinstance(each, ast.FormattedValue):
            conversion = "" if each.conversion == -1 else f"!{chr(each.conversion)}"
            text += f"{{0{conversion}:{{1}}}}".format(next(found), next(found) if each.format_spec else "")
        else:
            text += ast.literal_eval(each)
    return text


def _printable(operand: Operand, node: ast.FormattedValue, to: Translator) -> tree.Expression:
    """An object of the module that a run cannot hold, such as a path, can still be part of a string."""
    is_plain = node.conversion == -1 and node.format_spec is None
    if isinstance(operand, Known) and is_plain and not callable(operand.value) and not to.module.is_data(operand.value):
        # The default text of an object has its address, which differs between processes.
        if type(operand.value).__str__ is not object.__str__:
            with to.inspecting(node):
                return format(operand.value)
    return to.code(operand, node.value)


# Arithmetic


@expression.register
def _(node: ast.BinOp, to: Translator) -> Operand:
    left, right = to.operands([node.left, node.right])
    if isinstance(left, Known) and isinstance(right, Known) and isinstance(node.op, ast.BitOr):
        if to.is_static(left) or to.is_static(right):
            with suppress(TypeError):
                first: Any = left.value
                return Known(first | right.value)  # a union of classes
    left = tables.as_value(left, node.left, to)
    right = tables.as_value(right, node.right, to)
    symbol = binary_symbol(node.op, node, to)
    code = tree.BinaryOp(symbol, to.code(left, node.left), to.code(right, node.right))
    use_operator(symbol, left, right, node, to)
    if (own := special_methods.binary(symbol, left, right, node, to)) is not None:
        return own
    method = f"__{special_methods.BINARY_NAMES[symbol]}__"
    make = maker_of([left, right], lambda operands: getattr(operator, method)(*operands))
    return Computed(code, result_type(symbol, type_of(left), type_of(right)), make)


def use_operator(symbol: str, left: Operand, right: Operand, node: ast.AST, to: Translator) -> None:
    """`%` prints its right operand, and the operators of sets and dicts look up keys."""
    kind = class_of(type_of(left))
    if symbol == "%" and kind in (str, None):
        to.use(Operation.TEXT, node, type_of(right))
    # With a number, these operators are arithmetic and hash nothing.
    elif symbol in ("|", "&", "-", "^") and not any(is_immutable(type_of(each)) for each in (left, right)):
        to.use(Operation.HASH, node, element_of(type_of(left)), element_of(type_of(right)))


def binary_symbol(op: ast.operator, node: ast.AST, to: Translator) -> str:
    if type(op) not in BINARY:
        raise to.refuse(node, "the operator `@` is not supported. Compute this in a @task")
    return BINARY[type(op)]


def result_type(symbol: str, left: Annotation, right: Annotation) -> Annotation:
    if functions_in(right):
        return common([left, right])
    classes = {class_of(left), class_of(right)}
    if classes <= {int, float, bool}:
        # The type of `**` depends on the values: `2 ** -1` is a float.
        return None if symbol == "**" else float if float in classes or symbol == "/" else int
    if symbol == "/" and not classes.isdisjoint(PATHS):
        return left if class_of(left) in PATHS else right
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
        return Computed(tree.UnaryOp(symbol, truth(found, node.operand, to)), bool)
    own = special_methods.unary(symbol, found, node, to)
    return own or Computed(tree.UnaryOp(symbol, to.code(found, node.operand)), type_of(found))


# Conditions


def truth(operand: Operand, node: ast.AST, to: Translator) -> tree.Expression:
    """An expression that is true if the operand is. Here it may also be an object that a run cannot hold."""
    if to.is_static(operand):
        return to.is_true(operand, node)
    return to.code(special_methods.condition(operand, node, to), node)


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
    # Without steps the whole chain is one expression, so the shared operand need not be stored between steps.
    if not steps:
        previous.name, previous.thread = to.local().name, None
    to.emit(*steps)
    return found


def _comparison(left: Operand, op: ast.cmpop, right: Operand, node: ast.Compare, to: Translator) -> Operand:
    symbol = _COMPARISONS[type(op)]
    if isinstance(left, Known) and isinstance(right, Known) and symbol in _FOLDED_COMPARISONS:
        # A helper tests its optional argument, and the other branch may be unable to use None.
        if to.is_static(left) or to.is_static(right) or (symbol.startswith("is") and is_none(right)):
            with to.inspecting(node):
                return Known(_FOLDED_COMPARISONS[symbol](left.value, right.value))
    if isinstance(right, Known) and isinstance(right.value, type) and symbol.endswith("in"):
        if inspect.isfunction(method := metaclass_method(right.value, "__contains__")) and is_users(method, to):
            found = to.code(call_function(method, Arguments([right, left], {}), node, to), node)
            return Computed(ir.call("bool", found) if symbol == "in" else tree.UnaryOp("not", found), bool)
    if symbol.endswith("in") and (own := special_methods.contains(right, left, node, to)) is not None:
        return Computed(own if symbol == "in" else tree.UnaryOp("not", own), bool)
    right = tables.as_value(right, node, to) if symbol.endswith("in") else right
    if functions_of(type_of(left)) or functions_of(type_of(right)):
        left = tables.storable(left, node, to)
        right = tables.storable(right, node, to)
    codes = [class_code(left, node, to), class_code(right, node, to)]
    use_comparison(symbol, (type_of(left), type_of(right)), codes, node, to)
    return Computed(tree.Compare(symbol, *codes), bool)


def use_comparison(
    symbol: str, types: tuple[Annotation, Annotation], codes: list[tree.Expression], node: ast.AST, to: Translator
) -> None:
    if symbol.endswith("in"):
        container = class_of(types[1])
        is_hashed = container is not None and issubclass(container, Set | Mapping)
        to.use(Operation.HASH if is_hashed else Operation.EQUALITY, node, types[0], operands=codes)
        # A container of unknown type may be a set or a dict, which would hash the item.
        if container is None and not is_immutable(types[0]):
            to.use(Operation.HASH, node, None)
    elif not any(is_immutable(each) or each is type for each in types):
        operation = (
            Operation.IDENTITY if "is" in symbol else Operation.EQUALITY if symbol in ("==", "!=") else Operation.ORDER
        )
        to.use(operation, node, *types, operands=codes)


@expression.register
def _(node: ast.BoolOp, to: Translator) -> Operand:
    word = "and" if isinstance(node.op, ast.And) else "or"
    return short_circuit(word, [partial(expression, each, to) for each in node.values], node, to)


def short_circuit(word: str, operands: Sequence[Deferred], node: ast.AST, to: Translator) -> Operand:
    """`and` or `or`. It becomes `if` statements when an operand after the first has steps.

    cached or fetch(key)    result = cached
                            if not result: result = fetch(key)
    """
    first = operands[0]()
    if isinstance(first, Known) and isinstance(first.value, bool | None) and bool(first.value) == (word == "or"):
        return first
    if len(operands) == 2 and (is_none(first) or to.is_static(first)):  # `callback or default`
        assert isinstance(first, Known)
        return first if to.is_true(first, node) == (word == "or") else operands[1]()
    others = [_conditional(operand, node, to) for operand in operands[1:]]
    hint = common([type_of(first), *(each.type for _, each in others)])
    if class_of(hint) is None:  # The result can be a test, as in `if is_open and queue:`.
        special_methods.expect([value.type for _, value in others], special_methods.TRUTH, to)
    if not any(steps for steps, _ in others):
        values = [first, *(value for _, value in others)]
        if any(special_methods.has_own_truth(value, to) for value in values[:-1]):
            return Computed(_first_deciding(word, values, node, to), hint)
        codes = [to.code(first, node), *(each.code for _, each in others)]
        return Computed(tree.AndOp(codes) if word == "and" else tree.OrOp(codes), hint)
    result = to.temporary(hint)
    to.assign(result, to.code(first, node))
    tested = Computed(result, type_of(first))
    for steps, each in others:
        test = special_methods.condition(tested, node, to).code
        undecided = test if word == "and" else tree.UnaryOp("not", test)
        tested = Computed(result, hint)
        to.emit(ir.If(undecided, [*steps, tree.Assign(to.bind(result, each.code), each.code)]))
    return Computed(result, hint)


def _first_deciding(word: str, values: Sequence[Operand], node: ast.AST, to: Translator) -> tree.Expression:
    """`and` or `or` as conditional expressions, whose tests can call the methods of a class."""
    if len(values) == 1:
        return to.code(values[0], node)
    local = to.local(type_of(values[0]))
    test = ir.last_of(to.let(local, to.code(values[0], node)), truth(Computed(local, local.type), node, to))
    rest = _first_deciding(word, values[1:], node, to)
    return tree.Choose(test, rest, local) if word == "and" else tree.Choose(test, local, rest)


def _conditional(operand: Deferred, node: ast.AST, to: Translator) -> tuple[ir.Block, Computed]:
    """Like `Translator.conditional`, where the run may also choose between functions."""
    return to.conditional(lambda: tables.storable(operand(), node, to), node)


@expression.register
def _(node: ast.IfExp, to: Translator) -> Operand:
    test = expression(node.test, to)
    if isinstance(test, Known):
        return expression(node.body if to.is_true(test, node.test) else node.orelse, to)
    test = special_methods.condition(test, node.test, to)
    branches = [_conditional(partial(expression, each, to), each, to) for each in (node.body, node.orelse)]
    hint = common(each.type for _, each in branches)
    if not any(steps for steps, _ in branches):
        return Computed(tree.Choose(test.code, *(each.code for _, each in branches)), hint)
    result = to.temporary(hint)
    then, otherwise = ([*steps, tree.Assign(to.bind(result, each.code), each.code)] for steps, each in branches)
    to.emit(ir.If(test.code, then, otherwise))
    return Computed(result, hint)
