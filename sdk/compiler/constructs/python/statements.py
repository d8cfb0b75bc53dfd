"""Assignments, branches, loops and `return`."""

import ast

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state import sharing
from konik.sdk.compiler.constructs.common import names, special_methods, stored_functions, tables
from konik.sdk.compiler.constructs.python import comprehensions, logs, operators
from konik.sdk.compiler.constructs.steps import concurrency, races
from konik.sdk.compiler.translation.masking import Path
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import MODULE_STATE, Translator, expression, statement
from konik.sdk.compiler.types import Annotation, class_of, common, functions_in, is_immutable, is_logger, item_of


@statement.register
def _(node: ast.Pass | ast.Nonlocal, to: Translator) -> None:
    """Emits nothing. Scopes have already taken `nonlocal` into account."""


@statement.register
def _(node: ast.Expr, to: Translator) -> None:
    match node.value:
        case ast.Await(ast.Call(function)):
            with to.within(unused=function):
                to.discard(expression(node.value, to))
        case _:
            to.discard(expression(node.value, to))


# Assignments


@statement.register
def _(node: ast.Assign, to: Translator) -> None:
    found = races.stored(node.value, to) or expression(node.value, to)
    if len(node.targets) > 1:
        found = to.save(Computed(to.code(found, node.value), type_of(found)))
    for each in node.targets:
        store(each, found, node.value, to)


def store(node: ast.expr, operand: Operand, value: ast.AST, to: Translator) -> None:
    operand = logs.as_value(operand, value, to)
    if _holds_functions(node, to):
        operand = tables.storable(operand, value, to)
    if isinstance(node, ast.Name) and to.is_static(operand):
        _bind_known(node.id, operand, node, to)
        return
    if isinstance(node, ast.Tuple | ast.List):
        operand = special_methods.iterable(operand, value, to)
    code = to.code(operand, value)
    if ir.is_lazy(code) and isinstance(node, ast.Name):
        raise to.refuse(
            value,
            f"an iterator that runs code, such as map() or filter(), cannot be stored. {comprehensions.listing(code)}",
        )
    before, target, after = _target(node, code, type_of(operand), to, ())
    if before:  # Python evaluates the value before the target
        code = to.code(to.save(Computed(code)), value)
    to.emit(*before, special_methods.change_of_item(tree.Assign(target, code), node, to), *after)


def _holds_functions(target: ast.expr, to: Translator) -> bool:
    """Whether a function that is assigned to the target becomes a value of the run."""
    if isinstance(target, ast.Name):
        return stored_functions.is_variable(target.id, to.context.scope.source.function, to)
    if isinstance(target, ast.Subscript):
        return stored_functions.is_traced(target.value, to)
    return isinstance(target, ast.Tuple | ast.List) or stored_functions.is_traced(target, to)


def _target(
    node: ast.expr, given: tree.Expression, annotation: Annotation, to: Translator, path: Path | None = None
) -> tuple[ir.Block, tree.Assignable, ir.Block]:
    """A target, between the statements before and after its assignment.

    Python unpacks a value first, and then assigns its parts from left to right. If one of their targets has a step,
    the parts wait in temporaries.
    """
    if not isinstance(node, ast.Tuple | ast.List):
        with to.collecting() as steps:
            target = names.target(node, given, annotation, to, path)
        return steps, target, []
    paths = names.item_paths(node.elts, path)
    parts = [
        _target(each.value, given, list, to)
        if isinstance(each, ast.Starred)
        else _target(each, given, item_of(annotation, index), to, paths[index])
        for index, each in enumerate(node.elts)
    ]
    targets, later = [target for _, target, _ in parts], ir.Block()
    if any(before or after for before, _, after in parts):
        for index, (before, target, after) in enumerate(parts):
            targets[index] = part = to.bind(to.temporary(), given)
            later += [*before, tree.Assign(target, part), *after]
    pairs = zip(node.elts, targets, strict=True)
    targets = [tree.StarTarget(target) if isinstance(each, ast.Starred) else target for each, target in pairs]
    return [], tree.Unpack(targets), later


def _bind_known(name: str, known: Known, node: ast.AST, to: Translator) -> None:
    """Makes a name stand for an object that exists only at compile time."""
    scope = to.context.scope.owner_of(name)
    if scope is None:
        raise to.refuse(node, MODULE_STATE)
    # The compiler resolves the name, so it must not depend on which branch a run takes, or on when a function is
    # called.
    if scope.bindings[name] > 1 and to.context.is_conditional or scope is not to.context.scope:
        stored_functions.require_variable(name, known, to)
        raise to.refuse(node, names.one_meaning(name))
    scope.expired.pop(name, None)
    scope.names[name] = known


@statement.register
def _(node: ast.AnnAssign, to: Translator) -> None:
    found = None if node.value is None else races.stored(node.value, to) or expression(node.value, to)
    keeps_type = found is not None and (to.is_static(found) or is_logger(type_of(found)))
    if isinstance(node.target, ast.Name) and not keeps_type and (annotation := names.evaluate(node.annotation, to)):
        scope = to.context.scope.owner_of(node.target.id)
        assert scope is not None, "an annotated name is local"
        names.declare(scope.variable(node.target.id), annotation, to)
    if isinstance(node.target, ast.Attribute) and isinstance(node.target.value, ast.Name):
        names.declare_attribute(expression(node.target.value, to), node.target.attr, node.annotation, to)
    if found is not None:
        store(node.target, found, node.value or node, to)


@statement.register
def _(node: ast.AugAssign, to: Translator) -> None:
    """`a[i] += b` evaluates `a` and `i` once, and reads `a[i]` before it evaluates `b`."""
    symbol = operators.binary_symbol(node.op, node, to)
    steps_before = to.steps
    with to.collecting() as steps:
        added = tables.as_value(expression(node.value, to), node.value, to)
    value, has_step, first_access = to.code(added, node.value), to.steps > steps_before, len(to.accesses)
    target: tree.Assignable
    if isinstance(node.target, ast.Name):
        before = expression(node.target, to)
        stored_functions.require_changeable(node.target, before, to)
    else:
        stored_functions.on_addition(node.target, type_of(added), to)
        target, before = _part(node.target, value, to)
    operators.use_operator(symbol, before, added, node, to)
    hint = operators.result_type(symbol, type_of(before), type_of(added)) or type_of(before)
    # A step on the right can let other code change the target, and Python has read the target by then.
    old = to.code(to.save(before) if steps else before, node.target)
    to.emit(*steps)
    code: tree.Expression = tree.InPlaceOp(symbol, old, value)
    own = special_methods.binary(symbol, Computed(old, type_of(before)), added, node, to, in_place=True)
    if own is not None:
        code = own.code
        hint = own.type or (None if is_immutable(type_of(before)) else type_of(before))
    if isinstance(node.target, ast.Name):
        # `+=` and `|=` change a list, set or dict in place, so every other name for that object sees it.
        kind = class_of(type_of(before))
        if kind is not frozendict and {kind, class_of(type_of(added))} & {list, set, dict}:
            to.mutate(to.code(before, node), value, node)
        elif not is_immutable(type_of(before)):
            to.masking.on_mutation(to.code(before, node), value)
        target = names.target(node.target, code, hint, to)
    sharing.on_augmented_assignment(first_access, has_step, to)
    assignment = tree.Assign(target, code)  # pyright: ignore[reportPossiblyUnboundVariable]
    to.emit(special_methods.change_of_item(assignment, node, to))


def _part(node: ast.expr, value: tree.Expression, to: Translator) -> tuple[tree.Assignable, Operand]:
    """An attribute or item as a target, and its current value."""
    if isinstance(node, ast.Attribute):
        owner = to.save(expression(node.value, to))
        return names.part_target(node, owner, None, value, to), names.attribute(owner, node.attr, node, to)
    assert isinstance(node, ast.Subscript)
    if isinstance(node.slice, ast.Slice):
        raise to.refuse(node, "an augmented assignment to a slice is not supported. Write `a[i:j] = a[i:j] + b`")
    owner, index = map(to.save, names.subscript(node, to))
    target = names.part_target(node, owner, index, value, to)
    assert isinstance(target, tree.Item)
    return target, special_methods.item(owner, index, node, to) or Computed(target)


@statement.register
def _(node: ast.Delete, to: Translator) -> None:
    pending = list(node.targets)
    while pending:
        match each := pending.pop(0):
            case ast.Tuple() | ast.List():
                pending[:0] = each.elts
            case ast.Attribute():
                raise to.refuse(each, "a field cannot be deleted. Assign None to it")
            case _:
                target = names.target(each, None, type(None), to)
                to.emit(special_methods.change_of_item(tree.Delete(target), each, to))


# Control flow


@statement.register
def _(node: ast.If, to: Translator) -> None:
    test = expression(node.test, to)
    if isinstance(test, Known):  # the other branch may use what is missing, such as a task that is None
        to.statements(node.body if to.is_true(test, node.test) else node.orelse)
        return
    test = special_methods.condition(test, node.test, to)
    to.emit(ir.If(test.code, to.nested(node.body), to.nested(node.orelse)))


@statement.register
def _(node: ast.While, to: Translator) -> None:
    loops = (*to.context.loops, node)
    with to.collecting(is_conditional=True, loops=loops) as before:
        test = operators.truth(expression(node.test, to), node.test, to)
    if before:
        to.require_thread()
    to.emit(ir.While(test, to.nested(node.body, in_loop=True, loops=loops), to.nested(node.orelse), before))


@statement.register
def _(node: ast.For, to: Translator) -> None:
    if concurrency.is_parallel(node.iter, to):
        concurrency.parallel_loop(node, to)
        return
    iterable = special_methods.iterable(comprehensions.expression_or_generator(node.iter, to), node.iter, to)
    code, iterator, steps = names.iterable_code(iterable, node.iter, to), to.temporary(), to.steps
    accesses = len(to.accesses)
    target = names.loop_target(node.target, iterable, code, to)
    body = to.nested(node.body, in_loop=True, loops=(*to.context.loops, node))
    if to.steps > steps:
        code = comprehensions.resumable(code, accesses, node.iter, to)
    to.emit(ir.For(target, code, iterator, body, to.nested(node.orelse)))


@statement.register
def _(node: ast.Break | ast.Continue, to: Translator) -> None:
    if to.context.in_loop:
        to.emit(tree.Break() if isinstance(node, ast.Break) else tree.Continue())
    elif isinstance(node, ast.Continue) and to.context.item is not None:
        to.emit(ir.Return(to.context.item))
    else:
        raise to.refuse(
            node, "a concurrent branch cannot leave the loop around it. Raise an exception to stop the others"
        )


@statement.register
def _(node: ast.Return, to: Translator) -> None:
    if not to.context.can_return:
        raise to.refuse(node, "a concurrent branch cannot return from the function. Return after the block")
    activation = to.context.calls[-1]
    found = NONE if node.value is None else expression(node.value, to)
    subject = ""
    if len(to.context.calls) == 1:
        to.check_type(found, activation.returns, node, subject := "the workflow's result")
    # A request's handler is the second activation, after the workflow. A helper that it calls would be the third.
    elif len(to.context.calls) == 2 and to.context.thread is not None and to.context.thread.result is not None:
        to.check_type(found, activation.returns, node, subject := "the request's reply")
    if is_logger(type_of(found)):
        to.require_thread()
        if activation.result is not None:
            activation.result.type = type_of(found)
    if len(to.context.calls) > 1 and not subject:
        found = _returned_functions(found, node, to)
    code = to.code(found, node.value or node)
    activation.returned.append(type_of(found))
    if activation.inlined is None:
        to.emit(tree.Return(code))
        return
    if activation.result is None:
        to.discard(found)
    else:
        to.assign(activation.result, code)
        if subject:
            to.show(code, activation.returns, node, subject, "Declare its type as Masked[…]")
            to.require_thread().returned.append((code, to.refusal_at(node)))
    to.emit(ir.Return(activation.inlined))


def _returned_functions(found: Operand, node: ast.Return, to: Translator) -> Operand:
    """A helper that returns functions is inlined, so that the type of its result can list them."""
    found = tables.storable(found, node.value or node, to)
    if not functions_in(type_of(found)):
        return found
    to.require_thread()
    if (result := to.context.calls[-1].result) is not None:
        result.type = common([result.type, type_of(found)]) if functions_in(result.type) else type_of(found)
    return found
