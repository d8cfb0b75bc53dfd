"""Operations that call a special method of the user's class, such as `len(queue)` or `price + tax`.

Each becomes an ordinary call of the method, so every analysis sees it. A type is only a hint, and therefore the run
tests the class first:

    len(queue)      queue.__len__() if isinstance(queue, Queue) else len(queue)

The evaluator's own operation raises `Unsupported` for an instance that this test has missed.
"""

import ast
import inspect
from collections.abc import Callable, Sequence
from decimal import Decimal
from types import NoneType
from typing import NamedTuple

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.stand_ins import stand_in
from konik.sdk.compiler.library import special_results
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import Annotation, class_of, common
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import is_record
from konik.sdk.values.schema import is_own_class

BINARY_NAMES = {
    **{"+": "add", "-": "sub", "*": "mul", "/": "truediv", "//": "floordiv", "%": "mod", "**": "pow"},
    **{"<<": "lshift", ">>": "rshift", "&": "and", "|": "or", "^": "xor"},
}
TRUTH = ("__bool__", "__len__")
ADDITION = ("__add__", "__radd__")
_BINARY_METHODS = frozenset(f"__{prefix}{name}__" for name in BINARY_NAMES.values() for prefix in ("", "r", "i"))
_UNARY_METHODS = {"-": "__neg__", "+": "__pos__", "~": "__invert__"}
_NUMBERS = ("int", "float", "decimal.Decimal")
_NOT_IMPLEMENTED = "%NotImplemented"
"""A run holds `NotImplemented` as the entry of a table with this name, which no function can have."""


class _Receiver(NamedTuple):
    """An operand that can be read repeatedly, and the classes whose methods the operation calls for it."""

    operand: Computed
    classes: Sequence[type]


def has_method(annotation: Annotation, name: str, to: Translator) -> bool:
    """Whether the annotation names a plain class or a record for which the user has written the method."""
    kind = class_of(annotation)
    is_users = kind in to.module.plain_classes or (is_record(kind) and is_own_class(kind))
    return is_users and inspect.isfunction(dict(own_members(kind)).get(name))


def expect(annotations: Sequence[Annotation], names: Sequence[str], to: Translator) -> bool:
    """Lets later operations test values of unknown type for these types' methods. Returns whether there are any."""
    methods = [(class_of(hint), name) for hint in annotations for name in names if has_method(hint, name, to)]
    for kind, name in methods:
        to.module.special_methods.setdefault(kind, set()).add(name)
    return bool(methods)


def _classes_for(operand: Operand, names: Sequence[str], to: Translator) -> list[type]:
    """The classes to test for, where Python tries the methods `names` in turn.

    A value of unknown type is tested for the classes whose methods the workflow is already known to call.
    """
    called = to.module.special_methods
    known = class_of(type_of(operand))
    found: list[type] = []
    for kind in called if known is None else [known]:
        defined = {name for name in names if has_method(kind, name, to)}
        is_callable = bool(defined) and (known is not None or defined <= called[kind])
        if is_callable and not _subclass_defines(kind, set(names[:-1]) - defined):
            found.append(kind)
    return found


def _subclass_defines(kind: type, names: set[str]) -> bool:
    subclasses: list[type] = type.__subclasses__(kind)
    return any(names & dict(own_members(child)).keys() or _subclass_defines(child, names) for child in subclasses)


def _evaluated(
    operands: Sequence[Operand], node: ast.AST, to: Translator
) -> tuple[list[tree.Expression], list[Computed]]:
    """Returns the expressions that evaluate the operands once, and operands that read the results."""
    assignments: list[tree.Expression] = []
    results: list[Computed] = []
    for position, operand in enumerate(operands):
        code = to.code(operand, node)
        is_stable = isinstance(code, ir.Variable) and not to.has_effects(*operands[position + 1 :])
        if not is_stable and not ir.is_literal(code):
            local = to.local(type_of(operand))
            assignments.append(to.let(local, code))
            code = local
        results.append(Computed(code, type_of(operand)))
    return assignments, results


def _call(
    receiver: _Receiver, name: str, arguments: Sequence[Operand], node: ast.AST, to: Translator
) -> tuple[tree.Expression, Computed] | None:
    """Returns the test for the classes that have the method, and its call. None if none of them has it."""
    classes = [kind for kind in receiver.classes if has_method(kind, name, to)]
    if not classes:
        return None
    owner, *given = (stand_in(operand, _named_at(node)) for operand in (receiver.operand, *arguments))
    method = ast.copy_location(ast.Attribute(owner, name, ast.Load()), node)
    call = ast.copy_location(ast.Call(method, list(given), []), node)
    steps, result = to.conditional(lambda: expression(call, to), node)
    if steps:
        problem = f"{classes[0].__name__}.{name} calls a task, waits or uses a stored function"
        raise to.refuse(node, f"{problem}, which a special method cannot. Call a named method")
    expect(classes, [name], to)
    return tree.IsInstance(receiver.operand.code, [to.class_id(kind, node) for kind in classes]), result


def _named_at(node: ast.AST) -> ast.expr:
    return ast.copy_location(ast.Name("value", ast.Load()), node)


def _fallback[C: tree.Expression](code: C, to: Translator) -> C:
    to.fallbacks[id(code)] = code
    return code


def _checked(check: Callable[[object], object], result: Computed, node: ast.AST, to: Translator) -> tree.Expression:
    """Passes a method's result through a function that raises Python's error if it has the wrong type."""
    local = to.local()
    return ir.last_of(to.let(local, result.code), to.call(check, node, local).code)


def _dispatch(
    name: str,
    operands: Sequence[Operand],
    built_in: Callable[..., tree.Expression],
    node: ast.AST,
    to: Translator,
    convert: Callable[[Computed], tree.Expression] = lambda result: result.code,
) -> Computed | None:
    """An operation that calls one method of its first operand. None if no class has that method."""
    if not (classes := _classes_for(operands[0], [name], to)):
        return None
    assignments, (owner, *arguments) = _evaluated(operands, node, to)
    attempt = _call(_Receiver(owner, classes), name, arguments, node, to)
    assert attempt is not None, "each of the classes has the method"
    test, result = attempt
    otherwise = _fallback(built_in(owner.code, *(argument.code for argument in arguments)), to)
    return Computed(ir.last_of(*assignments, tree.Choose(test, convert(result), otherwise)), result.type)


# Size and truth


def length(operand: Operand, node: ast.AST, to: Translator) -> Computed | None:
    def checked(result: Computed) -> tree.Expression:
        return _checked(special_results.length, result, node, to)

    found = _dispatch("__len__", [operand], lambda code: ir.call("len", code), node, to, checked)
    return None if found is None else Computed(found.code, int)


def has_own_truth(operand: Operand, to: Translator) -> bool:
    return bool(_classes_for(operand, TRUTH, to))


def condition[O: Operand](operand: O, node: ast.AST, to: Translator) -> O | Computed:
    """The operand as a test. It is unchanged unless its class may have `__bool__` or `__len__`."""
    if not (classes := _classes_for(operand, TRUTH, to)):
        return operand
    assignments, (owner,) = _evaluated([operand], node, to)
    code: tree.Expression = _fallback(ir.call("bool", owner.code), to)
    sized = [kind for kind in classes if not has_method(kind, "__bool__", to)]
    if (attempt := _call(_Receiver(owner, sized), "__len__", [], node, to)) is not None:
        test, size = attempt
        code = tree.Choose(test, tree.Compare(">", _checked(special_results.length, size, node, to), 0), code)
    if (attempt := _call(_Receiver(owner, classes), "__bool__", [], node, to)) is not None:
        test, result = attempt
        code = tree.Choose(test, _checked(special_results.truth, result, node, to), code)
    return Computed(ir.last_of(*assignments, code), bool)


# Items
# These need a known class. A test would hide from the analyses which built-in container an item belongs to.


def contains(container: Operand, item: Operand, node: ast.AST, to: Translator) -> tree.Expression | None:
    if not has_method(type_of(container), "__contains__", to):
        return None
    assignments, (item, container) = _evaluated([item, container], node, to)
    found = _dispatch("__contains__", [container, item], lambda owner, key: tree.Compare("in", key, owner), node, to)
    assert found is not None, "the class has the method"
    return ir.last_of(*assignments, ir.call("bool", found.code))


def item(container: Operand, key: Operand, node: ast.AST, to: Translator) -> Computed | None:
    if not has_method(type_of(container), "__getitem__", to) or _is_slice(key):
        return None
    return _dispatch("__getitem__", [container, key], tree.Item, node, to)


def _is_slice(key: Operand) -> bool:
    """A run has no slice objects to pass to a method."""
    return isinstance(key, Computed) and isinstance(key.code, tree.SliceIndex)


def change_of_item(change: tree.Assign | tree.Delete, node: ast.AST, to: Translator) -> tree.Statement:
    """Returns the statement, or one that calls `__setitem__` or `__delitem__` in its place."""
    target = change.target
    if not isinstance(target, tree.Item) or id(target) not in to.item_owners:
        return change
    owner = to.item_owners[id(target)][1]
    key = Computed(target.index)
    values = [Computed(change.value)] if isinstance(change, tree.Assign) else []
    name = "__setitem__" if values else "__delitem__"
    if not has_method(owner.type, name, to) or _is_slice(key):
        return change
    assignments, (*values, owner, key) = _evaluated([*values, owner, key], node, to)
    attempt = _call(_Receiver(owner, [class_of(owner.type)]), name, [key, *values], node, to)
    assert attempt is not None, "the class has the method"
    test, call = attempt
    target = _fallback(tree.Item(owner.code, key.code), to)
    otherwise = tree.Assign(target, values[0].code) if values else tree.Delete(target)
    return ir.If(ir.last_of(*assignments, test), [tree.Do(call.code)], [otherwise])


def iterable(operand: Operand, node: ast.AST, to: Translator) -> Operand:
    """The operand as the source of a loop. It is unchanged unless its class has `__iter__`."""
    if not has_method(type_of(operand), "__iter__", to):
        return operand
    return _dispatch("__iter__", [operand], lambda code: ir.call("iter", code), node, to) or operand


# Arithmetic


def unary(symbol: str, operand: Operand, node: ast.AST, to: Translator) -> Computed | None:
    return _dispatch(_UNARY_METHODS[symbol], [operand], lambda code: tree.UnaryOp(symbol, code), node, to)


def binary(
    symbol: str, left: Operand, right: Operand, node: ast.AST, to: Translator, *, in_place: bool = False
) -> Computed | None:
    """Tries the methods in Python's order. Only a number on the left is known to leave the result to the right."""
    name = BINARY_NAMES[symbol]
    names = [f"__i{name}__", f"__{name}__"] if in_place else [f"__{name}__"]
    reflected = f"__r{name}__"
    may_be_number = class_of(type_of(left)) in (None, bool, int, float, Decimal)
    right_classes = _classes_for(right, [reflected], to) if may_be_number else []
    if right_classes and isinstance(left, Computed):
        left = Computed(left.code)  # A total that starts as 0 is an instance in the next round of its loop.
        expect([type_of(right)], names, to)
    # Python asks the right operand first if it is of a subclass with its own reflected method.
    left_classes = [kind for kind in _classes_for(left, names, to) if not _subclass_overrides(kind, reflected)]
    if not left_classes and not right_classes:
        return None
    assignments, (first, second) = _evaluated([left, right], node, to)
    attempts = [_call(_Receiver(first, left_classes), method, [second], node, to) for method in names]
    types = [result.type for _, result in filter(None, attempts)] if class_of(first.type) else []
    if (attempt := _call(_Receiver(second, right_classes), reflected, [first], node, to)) is not None:
        attempts.append((tree.AndOp([tree.IsInstance(first.code, _NUMBERS), attempt[0]]), attempt[1]))
        types = types or [attempt[1].type if class_of(first.type) else None]
    operation = tree.InPlaceOp if in_place else tree.BinaryOp
    code: tree.Expression = _fallback(operation(symbol, first.code, second.code), to)
    for test, result in filter(None, reversed(attempts)):
        local = to.local(result.type)
        is_implemented = tree.Compare("is not", to.let(local, result.code), tree.TableEntry(_NOT_IMPLEMENTED))
        code = tree.Choose(tree.AndOp([test, is_implemented]), local, code)
    return Computed(ir.last_of(*assignments, code), common(types))


def _subclass_overrides(kind: type, name: str) -> bool:
    subclasses: list[type] = type.__subclasses__(kind)
    inherited = getattr(kind, name, None)
    return any(getattr(child, name, None) != inherited or _subclass_overrides(child, name) for child in subclasses)


def not_implemented(to: Translator) -> Operand:
    """`NotImplemented`, which is a value of the run only inside the method of an operator."""
    if getattr(to.context.calls[-1].tree, "name", None) not in _BINARY_METHODS:
        return Known(NotImplemented)
    return Computed(tree.TableEntry(_NOT_IMPLEMENTED), NoneType)  # Like None, it does not count for a result's type.
