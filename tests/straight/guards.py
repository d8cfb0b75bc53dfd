"""Finds the guards of the straight path in its source, and removes one at a time in the running process.

A guard is the condition of `if CONDITION: raise Declined(…)`, or each operand if that condition is an `or`.
"""

import ast
import importlib
import inspect
import pkgutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import CodeType, FunctionType, ModuleType
from typing import NamedTuple
from unittest.mock import patch

from konik.statemachine import straight


class Guard(NamedTuple):
    module: str
    line: int
    condition: str

    def __str__(self) -> str:
        return f"{self.module}: {self.condition}"


class Switchboard:
    """Each guard of the instrumented code passes its value through this."""

    def __init__(self) -> None:
        self.fired = set[Guard]()
        self.removed: Guard | None = None

    def __call__(self, guard: tuple[str, int, str], value: object) -> bool:
        if value:
            self.fired.add(Guard(*guard))
        return bool(value) and guard != self.removed


class _Instrumenter(ast.NodeTransformer):
    def __init__(self, module: ModuleType) -> None:
        self.module, self.guards = module, list[Guard]()
        self.tree = ast.fix_missing_locations(self.visit(ast.parse(inspect.getsource(module))))

    def visit_If(self, node: ast.If) -> ast.AST:
        if not _declines(node.body[0]):
            return self.generic_visit(node)
        node.test, node.orelse = self._switchable(node.test), [self.visit(each) for each in node.orelse]
        return node

    def visit_Raise(self, node: ast.Raise) -> ast.AST:
        """Any other `Declined` must pass on a reason or an exception, or it would be a guard that no test removes."""
        is_own = _declines(node) and isinstance(node.exc.args[0], ast.Constant) and node.cause is None
        assert not is_own, f"{self.module.__name__}:{node.lineno}: write `if CONDITION: raise Declined(…)`"
        return node

    def _switchable(self, test: ast.expr) -> ast.expr:
        if isinstance(test, ast.BoolOp) and isinstance(test.op, ast.Or):
            return ast.BoolOp(test.op, [self._switchable(each) for each in test.values])
        self.guards.append(guard := Guard(self.module.__name__.rpartition(".")[2], test.lineno, ast.unparse(test)))
        return ast.Call(ast.Name("_switchboard", ast.Load()), [ast.Constant(tuple(guard)), test], [])


def _declines(node: ast.stmt) -> bool:
    return ast.unparse(node).startswith("raise Declined(")


def _modules() -> list[_Instrumenter]:
    found = pkgutil.walk_packages(straight.__path__, f"{straight.__name__}.")
    return [_Instrumenter(importlib.import_module(each.name)) for each in found]


def find() -> list[Guard]:
    return [guard for each in _modules() for guard in each.guards]


@contextmanager
def instrumented() -> Iterator[Switchboard]:
    """Replaces the code of the existing functions, because other modules and tables refer to them."""
    switchboard = Switchboard()
    with ExitStack() as stack:
        for each in _modules():
            codes = dict(_codes(compile(each.tree, each.module.__file__, "exec")))
            stack.enter_context(patch.object(each.module, "_switchboard", switchboard, create=True))
            for function in _functions(each.module, each.module):
                stack.callback(setattr, function, "__code__", function.__code__)
                function.__code__ = codes[function.__qualname__]
        yield switchboard


def _codes(code: CodeType) -> Iterator[tuple[str, CodeType]]:
    yield code.co_qualname, code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _codes(constant)


def _functions(owner: object, module: ModuleType) -> Iterator[FunctionType]:
    for member in vars(owner).values():
        if isinstance(member, type) and member.__module__ == module.__name__:
            yield from _functions(member, module)
        elif isinstance(function := inspect.unwrap(member), FunctionType) and function.__globals__ is vars(module):
            yield function
