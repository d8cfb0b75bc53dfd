"""Derives the lines and branches that runs have taken from how often they have started and finished each statement.

An arc is coverage.py's pair of lines. `(line, line)` says only that the line has run, and a function's exit is the
negative number of its first line.
"""

import ast
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from konik.sdk.compiler.source import body_of

type Arc = tuple[int, int]

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_LOOPS = (ast.For, ast.AsyncFor, ast.While)


class Probe(NamedTuple):
    line: int
    column: int
    is_after: bool

    @classmethod
    def at(cls, node: ast.stmt, *, is_after: bool) -> Probe:
        return cls(node.lineno, node.col_offset, is_after)


class Counts(Counter[Probe]):
    def starts(self, node: ast.stmt) -> int:
        return self[Probe.at(node, is_after=False)]

    def ends(self, node: ast.stmt) -> int:
        """How often the statement has finished without a jump or an exception."""
        return self[Probe.at(node, is_after=True)]


def arcs_of(module: ast.Module, counts: Counts) -> Iterator[Arc]:
    for node in ast.walk(module):
        if isinstance(node, _FUNCTIONS):
            yield from _of_block(body_of(node), -_first_line(node), counts)
            yield from _of_inlined_expressions(node, counts)


def _first_line(node: ast.stmt) -> int:
    return min(part.lineno for part in (node, *getattr(node, "decorator_list", ())))


def _of_block(block: Sequence[ast.stmt], following: int, counts: Counts) -> Iterator[Arc]:
    """`following` is the line at which Python continues after the block."""
    successors = [*map(_first_line, block[1:]), following]
    for node, successor in zip(block, successors, strict=False):
        if counts.starts(node):
            heading = range(_first_line(node), node.lineno + 1)
            yield from ((line, line) for line in heading)
            yield from _of_statement(node, successor, counts)


def _of_statement(node: ast.stmt, following: int, counts: Counts) -> Iterator[Arc]:
    match node:
        case ast.If():
            yield from _of_branch(node.lineno, node.body, following, counts)
            yield from _of_branch(node.lineno, node.orelse, following, counts)
            if not node.orelse and counts.ends(node) > counts.ends(node.body[-1]):
                yield node.lineno, following
        case ast.For() | ast.AsyncFor() | ast.While():
            yield from _of_branch(node.lineno, node.body, node.lineno, counts)
            yield from _of_branch(node.lineno, node.orelse, following, counts)
            if not node.orelse and counts.ends(node) > sum(map(counts.starts, _breaks_in(node.body))):
                yield node.lineno, following
        case ast.With() | ast.AsyncWith():
            yield from _of_block(node.body, following, counts)
        case ast.Try():
            yield from _of_try(node, following, counts)
        case ast.Match():
            yield from _of_match(node, following, counts)
        case _:
            pass


def _of_branch(line: int, block: Sequence[ast.stmt], following: int, counts: Counts) -> Iterator[Arc]:
    if block and counts.starts(block[0]):
        yield line, _first_line(block[0])
        yield from _of_block(block, following, counts)


def _breaks_in(nodes: Sequence[ast.AST]) -> Iterator[ast.Break]:
    """Leaves out those that end an inner loop."""
    for node in nodes:
        if isinstance(node, ast.Break):
            yield node
        else:
            yield from _breaks_in(node.orelse if isinstance(node, _LOOPS) else list(ast.iter_child_nodes(node)))


def _of_try(node: ast.Try, following: int, counts: Counts) -> Iterator[Arc]:
    final = _first_line(node.finalbody[0]) if node.finalbody else following
    yield from _of_block([*node.body, *node.orelse], final, counts)
    for index, handler in enumerate(node.handlers):
        if any(counts.starts(later.body[0]) for later in node.handlers[index:]):
            yield handler.lineno, handler.lineno
        yield from _of_branch(handler.lineno, handler.body, final, counts)
    yield from _of_block(node.finalbody, following, counts)


def _of_match(node: ast.Match, following: int, counts: Counts) -> Iterator[Arc]:
    has_missed = counts.ends(node) > sum(counts.ends(case.body[-1]) for case in node.cases)
    lines = [*(case.pattern.lineno for case in node.cases), following]
    for index, case in enumerate(node.cases):
        yield from _of_branch(lines[index], case.body, following, counts)
        if has_missed or any(counts.starts(later.body[0]) for later in node.cases[index + 1 :]):
            yield lines[index], lines[index + 1]


def _of_inlined_expressions(function: ast.FunctionDef | ast.AsyncFunctionDef, counts: Counts) -> Iterator[Arc]:
    """A nested function that only returns an expression has no probes. It counts if a statement that names it runs."""
    nodes = [node for node in ast.walk(function) if isinstance(node, ast.stmt) and counts.starts(node)]
    named = {name for node in nodes for name in _names_in_heading(node)}
    for node in nodes:
        if isinstance(node, _FUNCTIONS) and node.name in named:
            match body_of(node):
                case [ast.Return() as only]:
                    yield only.lineno, only.lineno
                case _:
                    pass


def _names_in_heading(node: ast.stmt) -> Iterator[str]:
    for part in ast.iter_child_nodes(node):
        if isinstance(part, ast.expr | ast.withitem):
            yield from (name.id for name in ast.walk(part) if isinstance(name, ast.Name))
