"""Moves a generator expression from its variable to the one place that reads it.

As in Python, the assignment takes the first iterator, and the rest is evaluated when the generator is read:

    calls = (add(a) for a in items)         calls = iter(items)
    await gather(*calls)                    await gather(*(add(a) for a in calls))
"""

import ast
from collections.abc import Iterator
from copy import deepcopy
from typing import override
from weakref import WeakKeyDictionary

from konik.sdk.source_files import Definition
from konik.sdk.values.narrowing import is_list

_REWRITTEN: WeakKeyDictionary[Definition, Definition] = WeakKeyDictionary()
"""The compiler recognises recursion by the identity of a function's tree."""


class Call(ast.Call):
    """The call of `iter` that replaces the generator. `ast.unparse` goes by the name of the class."""


def with_generators_moved(function: Definition) -> Definition:
    """Returns the function itself if it stores no generator."""
    if function not in _REWRITTEN and any(_movable(function)):
        _REWRITTEN[function] = copy = deepcopy(function)
        for assignment, read in list(_movable(copy)):
            _move(assignment, read, copy)
    return _REWRITTEN.get(function, function)


def _movable(function: Definition) -> Iterator[tuple[ast.Assign, ast.Name]]:
    blocks = [x for node in ast.walk(function) for _, x in ast.iter_fields(node) if is_list(x)]
    for block in blocks:
        for index, statement in enumerate(block):
            match statement:
                case ast.Assign([ast.Name(name)], ast.GeneratorExp()):
                    reads = [x for later in block[index + 1 :] for x in _run_once(later) if _names(x, name)]
                    mentions = sum(_names(each, name) for each in ast.walk(function))
                    if mentions == 2 and reads and isinstance(read := reads[0], ast.Name):
                        if isinstance(read.ctx, ast.Load):
                            yield statement, read
                case _:
                    pass


def _names(node: ast.AST, name: str) -> bool:
    is_declared = isinstance(node, ast.Nonlocal | ast.Global) and name in node.names
    return is_declared or (isinstance(node, ast.Name) and node.id == name)


def _run_once(node: ast.AST) -> Iterator[ast.AST]:
    """Yields the parts that run at most once, and in the same scope."""
    yield node
    match node:
        case ast.For(iter=first) | ast.AsyncFor(iter=first):
            yield from _run_once(first)
        case ast.ListComp() | ast.SetComp() | ast.DictComp() | ast.GeneratorExp():
            yield from _run_once(node.generators[0].iter)
        case ast.While() | ast.Lambda() | ast.FunctionDef() | ast.AsyncFunctionDef():
            pass
        case _:
            for child in ast.iter_child_nodes(node):
                yield from _run_once(child)


def _move(assignment: ast.Assign, read: ast.Name, function: Definition) -> None:
    generator = assignment.value
    assert isinstance(generator, ast.GeneratorExp)

    class Replacer(ast.NodeTransformer):
        @override
        def visit_Name(self, node: ast.Name) -> ast.expr:
            return generator if node is read else node

    name = ast.copy_location(ast.Name("iter", ast.Load()), generator)
    assignment.value = ast.copy_location(Call(name, [generator.generators[0].iter], []), generator)
    Replacer().visit(function)
    generator.generators[0].iter = read
