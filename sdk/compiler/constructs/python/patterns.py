"""`match`. A pattern becomes an expression that is true if the subject matches, and that binds the pattern's names.

match point:                subject = point
    case [0, y]: up(y)      if isinstance(subject, SEQUENCES) and len(subject) == 2 and subject[0] == 0
                                and (y := subject[1],): up(y)
"""

import ast
from collections.abc import Sequence
from functools import partial

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common import names
from konik.sdk.compiler.constructs.python import classes, operators, reflection, sequences
from konik.sdk.compiler.source import bindings_of, reads
from konik.sdk.compiler.translation.operands import Computed, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator, expression, statement
from konik.sdk.compiler.types import element_of, item_of

_MATCH_THEMSELVES = (bool, bytes, dict, float, frozenset, int, list, set, str, tuple)
"""In `case int(n):`, the positional pattern stands for the whole subject."""


@statement.register
def _(node: ast.Match, to: Translator) -> None:
    found = expression(node.subject, to)
    subject = to.save(Computed(to.code(found, node.subject), type_of(found)))
    assert isinstance(subject, Computed)
    rest = to.context.block
    for case in node.cases:
        with to.within(block=rest, is_conditional=True):
            conditions = [partial(_as_operand, subject, case.pattern, to)]
            conditions += [partial(expression, case.guard, to)] if case.guard else []
            test = to.code(operators.short_circuit("and", conditions, case.pattern, to), node)
            otherwise: ir.Block = []
            to.emit(ir.If(test, to.nested(case.body), otherwise))
        rest = otherwise


def _as_operand(subject: Computed, pattern: ast.pattern, to: Translator) -> Operand:
    """Python binds the names only once the whole pattern has matched. That matters if other code reads them."""
    test = _matches(subject, pattern, to)
    is_one_name = isinstance(pattern, ast.MatchAs) and pattern.pattern is None
    late: dict[ir.Variable, ir.Variable] = {}
    for capture in reversed(walker.find([] if is_one_name else test, tree.Let)):
        if isinstance(capture.target, ir.Variable) and _is_read_elsewhere(capture.target, to):
            to.bind(late.setdefault(capture.target, to.local()), capture.value)

    def deferred(node: tree.Node) -> tree.Node:
        if isinstance(node, tree.Let) and isinstance(node.target, ir.Variable):
            return tree.Let(late.get(node.target, node.target), node.value)
        return node

    bindings = tree.TupleDisplay([to.let(*each) for each in late.items()])
    return Computed(tree.AndOp([walker.rewrite(test, deferred), bindings]) if late else test, bool)


def _is_read_elsewhere(variable: ir.Variable, to: Translator) -> bool:
    """Whether the function reads the name outside the cases that capture it."""
    name = variable.name.rpartition(".")[2]
    scope = to.context.scope.owner_of(name)
    pending: list[ast.AST] = [
        each.tree for each in to.context.calls if scope and each.tree in ast.walk(scope.source.tree)
    ]
    while pending:
        node = pending.pop()
        if reads(node, name):
            return True
        if not isinstance(node, ast.match_case) or name not in bindings_of([node.pattern]):
            pending += ast.iter_child_nodes(node)
    return False


def _matches(subject: Computed, pattern: ast.pattern, to: Translator) -> tree.Expression:
    match pattern:
        case ast.MatchValue():
            value = expression(pattern.value, to)
            codes = [subject.code, to.code(value, pattern)]
            operators.use_comparison("==", (subject.type, type_of(value)), codes, pattern, to)
            return tree.Compare("==", *codes)
        case ast.MatchSingleton():
            return tree.Compare("is", subject.code, pattern.value)
        case ast.MatchOr():
            return tree.OrOp([_matches(subject, each, to) for each in pattern.patterns])
        case ast.MatchAs():
            test = True if pattern.pattern is None else _matches(subject, pattern.pattern, to)
            narrowed = subject if pattern.pattern is None else Computed(subject.code)
            return tree.AndOp([test, _capture(pattern.name, narrowed, pattern, to)])
        case ast.MatchSequence():
            return _sequence(subject, pattern.patterns, to)
        case ast.MatchMapping():
            return _mapping(subject, pattern, to)
        case _:
            assert isinstance(pattern, ast.MatchClass)
            return _instance(subject, pattern, to)


def _capture(name: str | None, value: Computed, node: ast.AST, to: Translator) -> tree.Expression:
    """Binds the name. The result is true whatever the value is, because a tuple with an item is true."""
    return True if name is None else tree.TupleDisplay([to.let(names.assigned(name, value.type, node, to), value.code)])


def _sequence(subject: Computed, patterns: Sequence[ast.pattern], to: Translator) -> tree.Expression:
    star = next((index for index, each in enumerate(patterns) if isinstance(each, ast.MatchStar)), None)
    symbol, count = ("==", len(patterns)) if star is None else (">=", len(patterns) - 1)
    tests = [sequences.is_sequence(subject.code), tree.Compare(symbol, ir.call("len", subject.code), count)]
    for index, each in enumerate(patterns):
        if isinstance(each, ast.MatchStar):
            # A star at the end would give the stop index 0, which means an empty slice and not the rest.
            middle = sequences.sliced(subject.code, tree.SliceIndex(index, index + 1 - len(patterns) or None, None))
            tests.append(_capture(each.name, Computed(ir.call("list", middle), list), each, to))
        else:
            position = index if star is None or index < star else index - len(patterns)
            tests.append(_matches(Computed(tree.Item(subject.code, position), element_of(subject.type)), each, to))
    return tree.AndOp(tests)


def _mapping(subject: Computed, pattern: ast.MatchMapping, to: Translator) -> tree.Expression:
    keys = [to.value(each) for each in pattern.keys]
    tests: list[tree.Expression] = [tree.IsInstance(subject.code, ["dict"])]
    tests += [tree.Compare("in", key, subject.code) for key in keys]
    for key, each in zip(keys, pattern.patterns, strict=True):
        tests.append(_matches(Computed(tree.Item(subject.code, key), item_of(subject.type, None)), each, to))
    if pattern.rest is not None:
        key = to.local()
        clause = tree.ForClause(key, subject.code, [tree.Compare("not in", key, tree.TupleDisplay(keys))])
        rest = tree.Comprehension("dict", tree.Pair(key, tree.Item(subject.code, key)), [clause])
        tests.append(_capture(pattern.rest, Computed(rest, dict), pattern, to))
    return tree.AndOp(tests)


def _instance(subject: Computed, pattern: ast.MatchClass, to: Translator) -> tree.Expression:
    kinds = classes.classes_in(expression(pattern.cls, to), pattern.cls, to)
    if len(kinds) != 1:
        raise to.refuse(pattern.cls, "a class pattern names one class. Join several patterns with `|`")
    kind = kinds[0]
    tests = [classes.is_instance(subject.code, [kind], pattern, to).code]
    narrowed = Computed(subject.code, kind)
    if kind in _MATCH_THEMSELVES and len(pattern.patterns) == 1:
        return tree.AndOp([*tests, _matches(narrowed, pattern.patterns[0], to)])
    positional = getattr(kind, "__match_args__", ())[: len(pattern.patterns)]
    if len(positional) < len(pattern.patterns):
        raise to.refuse(pattern, f"{kind.__name__} takes {len(positional)} positional patterns. Name the fields")
    for name, each in zip([*positional, *pattern.kwd_attrs], [*pattern.patterns, *pattern.kwd_patterns], strict=True):
        if kind in to.module.plain_classes:  # An attribute that is not assigned does not match.
            tests.append(reflection.has_attribute(narrowed, name, pattern, to))
        field = names.attribute(narrowed, name, pattern, to)
        assert isinstance(field, Computed)
        tests.append(_matches(field, each, to))
    return tree.AndOp(tests)
