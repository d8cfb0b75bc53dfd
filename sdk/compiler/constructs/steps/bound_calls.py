"""Calls whose function and arguments are evaluated now, and which run later, in a branch or under a time limit.

Python evaluates all of `gather(ship(await charge()), confirm(order))` before either coroutine starts. `Binder` emits
that evaluation, and returns the call's syntax with a stand-in for each value.

    await gather(ship(await charge()), confirm(order))      paid = await charge()
                                                            with parallel(): await ship(paid); await confirm(order)
"""

import ast
import asyncio
import inspect
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from konik.api.programs import tree
from konik.sdk.compiler import catalog, effects, ir
from konik.sdk.compiler.constructs.common import fuel, names, special_methods
from konik.sdk.compiler.constructs.common.arguments import keywords_of
from konik.sdk.compiler.constructs.common.stand_ins import Name, stand_in
from konik.sdk.compiler.constructs.common.unpacked_arguments import has_unknown_keys, keyword_values, late_star
from konik.sdk.compiler.constructs.steps import tasks
from konik.sdk.compiler.source import bindings_of, parameters_of
from konik.sdk.compiler.translation.fixed_names import is_fixed
from konik.sdk.compiler.translation.operands import BoundMethod, Closure, Computed, Known, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import class_of, functions_of, is_logger
from konik.sdk.language.limits import Limit
from konik.sdk.language.primitives import Callee
from konik.sdk.language.tasks import Task


class Calls(ast.expr):
    """Stands for `*(fetch(x) for x in items if wanted(x))` once that has been evaluated."""

    call: ast.expr
    binder: Binder
    columns: list[Name]
    """A list for each of the binder's values. A tuple for each call would cost far more fuel."""
    rows: Name
    """For each item its index in the columns, or None if a condition has left it out."""
    has_gaps: bool
    scope: Scope
    last_values: dict[str, Name]
    """The variables of that scope which lambdas read, as the last item has left them."""


@dataclass
class Binder:
    to: Translator
    saves_names: bool = False
    """Whether any name may have another value when the call runs."""
    own: frozenset[str] = frozenset()
    """The variables of the comprehensions that make the call."""
    _values: list[tuple[Name, Computed]] = field(default_factory=list)

    @property
    def values(self) -> list[Computed]:
        return [value for _, value in self._values]

    def restore(self, codes: Sequence[tree.Expression]) -> None:
        """Takes the `values` from these expressions, in the branch.

        Masks flow past the expressions, so that one masked argument does not mask all others.
        """
        to = self.to
        for (name, value), code in zip(self._values, codes, strict=True):
            variable = to.context.scope.variable(name.id) if name.id in self.own else to.temporary()
            variable.type = value.type
            to.emit(tree.Assign(to.bind(variable, value.code), code))
            variable.origin = None  # Only the run can tell whether two branches have got the same object.
            name.operand = replace(value, code=variable)

    def coroutine(self, node: ast.expr) -> ast.expr:
        """Binds an argument that an asyncio function awaits."""
        if is_direct(node, self.to):
            return self.direct(node)
        if isinstance(node, ast.Starred):
            return ast.copy_location(ast.Starred(self._value(listed([node])), ast.Load()), node)
        return self._value(node)

    def direct(self, node: ast.expr) -> ast.expr:
        """Binds an argument that `is_direct`. If its function turns out not to be async, the call is made now."""
        if not isinstance(node, ast.Call):
            return self.call(node)
        count, function = len(self._values), self.function(node.func)
        if not returns_awaitable(calling(function, node), self.to):
            return self.call(node, function)
        del self._values[count:]
        return self._value(calling(function, node))

    def call(self, node: ast.expr, function: ast.expr | None = None) -> ast.expr:
        """Binds a call. Other syntax is left to the construct, which refuses it."""
        if isinstance(node, ast.Starred) and isinstance(node.value, ast.ListComp | ast.GeneratorExp):
            return self._calls(node.value)
        if not isinstance(node, ast.Call):
            return node
        node = with_one_star(node, self.to)
        to, function, keywords = self.to, function or self.function(node.func), _keywords(node, self.to)
        given, inner = (*node.args, *(each for _, each in keywords)), _coroutines_in(node, to)
        with to.within(task_arguments=given if self._is_task(function) else ()):
            if (star := late_star(node)) and not inner:
                unread = ast.copy_location(ast.Starred(self._value(star.value), ast.Load()), star)
                bound = {each: self._argument(each) for _, each in keywords} | {star: self._argument(unread)}
            else:
                bound = {each: self.coroutine(each) if each in inner else self._argument(each) for each in given}
        if isinstance(function, Name) and (table := functions_of(type_of(function.operand))):
            to.emit(tree.Do(tree.Which(to.code(function.operand, node), list(table))))  # It raises for None.
        named = [ast.copy_location(ast.keyword(name, bound[each]), each) for name, each in keywords]
        return ast.copy_location(ast.Call(function, [bound[each] for each in node.args], named), node)

    def function(self, node: ast.expr) -> ast.expr:
        match node:
            case ast.Call(func=ast.Attribute(attr="options")):
                return self.call(node)
            case ast.Attribute(value=ast.Call(func=ast.Attribute(attr="options")) as configured):
                return ast.copy_location(ast.Attribute(self.call(configured), node.attr, ast.Load()), node)
            case ast.Attribute() if self.to.constant_at(node) is None:
                owner = self._value(node.value)
                if isinstance(found := owner.operand, Computed):
                    missing = tree.Do(tree.RequireMethod(found.code, node.attr))
                    self.to.emit(ir.If(tree.Compare("is", found.code, None), [missing]))
                return ast.copy_location(ast.Attribute(owner, node.attr, ast.Load()), node)
            case _:
                return self._value(node)

    def _is_task(self, function: ast.expr) -> bool:
        if isinstance(function, ast.Call):
            return tasks.is_task(getattr(self.to.object_at(function.func), "__self__", None))
        if not isinstance(function, Name):
            return False
        if isinstance(found := function.operand, Computed):
            return all(map(tasks.is_task, functions_of(found.type).values()))
        return tasks.is_task(found.value)

    def _argument(self, node: ast.expr) -> ast.expr:
        match node:
            # A name that cannot change before the call runs needs no copy. A comprehension's own names change with each
            # item.
            case ast.Name() if not self.saves_names and node.id not in self.own and is_inert(node, self.to):
                return node
            case ast.Starred():
                return ast.copy_location(ast.Starred(self._value(listed([node])), ast.Load()), node)
            case ast.Call() if self._is_permit(node):  # A run cannot hold a permit, only its options.
                return self.call(node)
            case ast.List(elts=items) | ast.Tuple(elts=items) if not items or any(map(self._is_permit, items)):
                return ast.copy_location(type(node)([*map(self._argument, items)], ast.Load()), node)
            case _:
                return self._value(node)

    def _is_permit(self, node: ast.expr) -> bool:
        return isinstance(node, ast.Call) and isinstance(self.to.object_at(node.func), Limit)

    def _value(self, node: ast.expr) -> Name:
        if isinstance(node, Name) and not self.saves_names:
            return node
        if isinstance(node, ast.Lambda) and (late := late_name(node, self.own)):
            self.to.warn(node, f"as in Python, all these lambdas see the last {late!r}. Pass {late!r} as an argument")
        operand = self.to.save(expression(node, self.to))
        if isinstance(operand, Known) and isinstance(closure := operand.value, Closure) and closure.defaults:
            defaults = {at: self._stand_in(expression(each, self.to), at) for at, each in closure.defaults.items()}
            operand = Known(replace(closure, defaults=defaults))  # Each call keeps its own.
        return self._stand_in(operand, node)

    def _stand_in(self, operand: Operand, node: ast.expr) -> Name:
        name = stand_in(operand, node)
        if isinstance(operand, Computed):
            self._values.append((name, operand))
        return name

    def _calls(self, node: ast.ListComp | ast.GeneratorExp) -> Calls:
        to, outer, (clause, *others) = self.to, self.to.context.scope, node.generators
        if others or clause.is_async:
            raise to.refuse(node, ONE_FOR)
        iterable = special_methods.iterable(expression(clause.iter, to), clause.iter, to)
        bindings = bindings_of([clause.target])
        steps = to.steps
        items, rows, index = names.iterable_code(iterable, clause.iter, to), to.temporary(), to.temporary()
        calls = ast.copy_location(Calls(), node)
        calls.binder, calls.has_gaps = Binder(to, self.saves_names, self.own.union(bindings)), bool(clause.ifs)
        scope = Scope(outer.source, bindings, outer, to.require_thread(), f"%{next(to.numbers)}.")
        with to.collecting(scope=scope, is_conditional=True) as body:
            target = names.loop_target(clause.target, iterable, items, to)
            start = len(to.accesses)
            with to.within(block=(kept := conditional_block(clause.ifs, to))):
                calls.call = calls.binder.direct(node.elt)
        has_steps, is_changing = to.steps > steps, any(each.is_change for each in to.accesses[start:])
        is_changing |= effects.has_effects([*body, items if ir.is_lazy(items) else None], to.module.functions)
        columns = {to.temporary(): each.code for each in calls.binder.values}
        for column, code in (columns | ({rows: index} if calls.has_gaps else {})).items():
            to.emit(tree.Assign(column, tree.ListDisplay([])))
            is_new = tree.Compare("==", ir.call("len", column), index)
            body.insert(0, ir.If(is_new, [tree.Do(ir.method(column, "append", None))]))
            kept.append(tree.Assign(tree.Item(column, index), code))
        body.append(tree.Assign(index, tree.BinaryOp("+", index, 1)))
        lambdas = [each for each in ast.walk(node.elt) if isinstance(each, ast.Lambda)]
        late = {x: scope.variable(x) for x in bindings if any(late_name(each, frozenset([x])) for each in lambdas)}
        to.emit(tree.Assign(index, 0), *(tree.Assign(each, None) for each in late.values()))
        _emit_loop(ir.For(target, items, to.temporary(), body), index, to, has_steps=has_steps, is_changing=is_changing)
        if not calls.has_gaps:
            to.emit(tree.Assign(rows, ir.call("range", index)))
        calls.rows, *calls.columns = (self._stand_in(Computed(each), node) for each in (rows, *columns))
        calls.scope = scope
        calls.last_values = {name: self._stand_in(Computed(each, each.type), node) for name, each in late.items()}
        return calls


def _emit_loop(loop: ir.For, index: ir.Variable, to: Translator, *, has_steps: bool, is_changing: bool) -> None:
    """Each item can use as much fuel as a branch. The loop's body counts the finished items in `index`."""
    is_lazy = ir.is_lazy(loop.iterable)  # Such an iterator cannot be stored.
    if has_steps:
        to.emit(replace(loop, iterable=ir.call("list", loop.iterable)) if is_lazy else loop)
    elif is_changing:  # An item must not be evaluated twice, and listing a lazy iterator would reorder the changes.
        to.emit(loop if is_lazy else replace(loop, body=[*loop.body, fuel.renewal(to)]))
    else:
        to.assign(listed := loop.iterator, ir.call("list", loop.iterable))
        body = [tree.Assign(loop.target, tree.Item(listed, index)), *loop.body]
        to.emit(*fuel.resumed([ir.While(tree.Compare("<", index, ir.call("len", listed)), body)], index, to))


ONE_FOR = "a concurrent comprehension has one `for`. Build the list of items first"


def conditional_block(conditions: Sequence[ast.expr], to: Translator) -> ir.Block:
    """Emits the conditions of a comprehension. Returns the block that runs if all are true."""
    block = to.context.block
    for condition in conditions:
        with to.within(block=block):
            test = special_methods.condition(expression(condition, to), condition, to)
            to.emit(branch := ir.If(to.code(test, condition), []))
        block = branch.then
    return block


def late_name(function: ast.Lambda, own: frozenset[str]) -> str | None:
    """One of a comprehension's variables that the lambda reads only when it is called."""
    read = {each.id for each in ast.walk(function.body) if isinstance(each, ast.Name)}
    return min(read & own - set(parameters_of(function)), default=None)


def is_inert(node: ast.expr, to: Translator) -> bool:
    """Whether it makes no difference when the expression is evaluated during its statement."""
    if isinstance(node, Name | Calls) or to.constant_at(node) is not None:
        return True
    return isinstance(node, ast.Name) and is_fixed(node, to.context.scope.source.tree)


def active_parts(coroutine: ast.expr, to: Translator) -> Iterator[ast.expr]:
    """Yields what Python evaluates to make the coroutine, apart from the inert expressions."""
    match coroutine:
        case ast.Starred(value=ast.ListComp() | ast.GeneratorExp() as each):
            yield each.generators[0].iter
            yield from active_parts_of_item(each, to)
        case ast.Call(func=function):
            if isinstance(function, ast.Call) and getattr(function.func, "attr", None) == "options":
                yield from active_parts(function, to)
            elif to.constant_at(function) is None:
                yield function
            inner = _coroutines_in(coroutine, to)
            for argument in (*coroutine.args, *(each for _, each in _keywords(coroutine, to))):
                if argument in inner:
                    yield from active_parts(argument, to)
                elif not is_inert(argument, to):
                    yield argument
        case _:
            yield from () if is_inert(coroutine, to) else [coroutine]


def active_parts_of_item(node: ast.ListComp | ast.GeneratorExp, to: Translator) -> list[ast.expr]:
    """The `active_parts` that a comprehension of coroutines evaluates for each item."""
    outer, clause = to.context.scope, node.generators[0]
    unpacked = [] if isinstance(clause.target, ast.Name) else [clause.target]
    with to.within(scope=Scope(outer.source, bindings_of(each.target for each in node.generators), outer)):
        return [*unpacked, *clause.ifs, *active_parts(node.elt, to)]


def await_call(node: ast.Call, to: Translator) -> Operand:
    with to.within(awaited=node):
        return expression(node, to)


def is_async(called: object) -> bool:
    if isinstance(called, BoundMethod):
        return is_async(called.function)
    if isinstance(called, Closure):
        return isinstance(called.tree, ast.AsyncFunctionDef)
    function = called.task if isinstance(called, tasks.Configured) else called
    function = function.function if isinstance(function, Task | Callee) else function
    return inspect.iscoroutinefunction(function) or function is asyncio.gather


def named_function(node: ast.expr, to: Translator) -> object:
    """Returns the function that `fetch` or `fetch.options(…)` names. None if the expression must be evaluated."""
    match node:
        case ast.Call(func=ast.Attribute(value=function, attr="options")):
            return named_function(function, to)
        case ast.Call(func=Name() as options):
            return getattr(to.object_at(options), "__self__", None)
        case _:
            return to.object_at(node)


def is_direct(node: ast.expr, to: Translator) -> bool:
    """Whether an awaited expression calls the function that runs, so that its coroutines need not be values.

    A method, or a function of a table, counts as async until its object is evaluated and `returns_awaitable` can tell.
    """
    if not to.has_awaitables:
        return True
    match node:
        case ast.Starred(value=ast.ListComp(generators=[clause]) | ast.GeneratorExp(generators=[clause]) as each):
            outer = to.context.scope
            with to.within(scope=Scope(outer.source, bindings_of([clause.target]), outer)):
                return is_direct(each.elt, to)
        case ast.Call(func=ast.Attribute(value=Name())):
            return not returns_awaitable(node, to)
        case ast.Call(func=function):
            if (called := named_function(function, to)) is None:
                # `calls.pop()` and `calls.get(key)` can give one call twice, which gather() checks only for values.
                return not (to.call_flows.sites and getattr(function, "attr", None) in catalog.METHODS)
            return is_async(called) or isinstance(called, Task | Callee)  # The call refuses one that is not async.
        case _:
            return isinstance(node, Calls)


def returns_awaitable(call: ast.Call, to: Translator) -> bool:
    """Whether the evaluated function of an awaited call is not async, such as `lambda x: fetch(x)` from a table."""
    match call.func:
        case ast.Attribute(Name(operand=Computed(type=annotation)), name) if not is_logger(annotation):
            choices = [inspect.getattr_static(class_of(annotation), name, None)]
        case Name(operand=Computed(type=annotation)):
            choices = list(functions_of(annotation).values())
        case ast.Attribute(Name(operand=Known(owner)), name):
            choices = [getattr(owner, name, None)]
        case Name(operand=Known(function)):
            choices = [function]
        case _:
            return False
    return to.has_awaitables and not any(is_async(each) or isinstance(each, Task | Callee) for each in choices)


def calling(function: ast.expr, node: ast.Call) -> ast.Call:
    """Returns the call with another function."""
    return ast.copy_location(ast.Call(ast.copy_location(function, node.func), node.args, node.keywords), node)


def with_one_star(call: ast.Call, to: Translator) -> ast.Call:
    """Turns `gather(one, *others)` into `gather(*[one, *others])`, and returns any other call as it is."""
    is_mixed = len(call.args) > 1 and any(isinstance(each, ast.Starred) for each in call.args)
    if not is_mixed or to.object_at(call.func) is not asyncio.gather:
        return call
    star = ast.copy_location(ast.Starred(listed(call.args), ast.Load()), call)
    return ast.copy_location(ast.Call(call.func, [star], call.keywords), call)


def listed(arguments: Sequence[ast.expr]) -> ast.expr:
    """Returns a list display with these arguments. `*` exhausts a generator, so that becomes a list too."""
    items = list(arguments)
    for index, each in enumerate(items):
        if isinstance(each, ast.Starred) and isinstance(each.value, ast.GeneratorExp):
            exhausted = ast.copy_location(ast.ListComp(each.value.elt, each.value.generators), each.value)
            items[index] = ast.copy_location(ast.Starred(exhausted, ast.Load()), each)
    return ast.copy_location(ast.List(items, ast.Load()), arguments[0])


def _keywords(call: ast.Call, to: Translator) -> list[tuple[str | None, ast.expr]]:
    """A `**` whose keys only the run knows gives a copy of its dict, without a name."""
    if not has_unknown_keys(call, to):
        return list(keywords_of(call, to).items())
    return list(zip((each.arg for each in call.keywords), keyword_values(call), strict=True))


def _coroutines_in(call: ast.Call, to: Translator) -> list[ast.expr]:
    called = to.object_at(call.func)
    if called is asyncio.wait_for:
        return [*call.args[:1], *(each.value for each in call.keywords if each.arg == "fut")]
    return call.args if called is asyncio.gather else []
