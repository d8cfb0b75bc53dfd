"""Finds all refusals of a workflow, by compiling it again without the code that has been refused.

A translation stops at its first refusal, so no construct or check has to recover from one. In the next translation,
the refused code gives an unknown value. A refusal that involves an unknown value is a consequence, and is not reported.
"""

import ast
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from konik.api.programs import walker
from konik.sdk.compiler.ir import Variable
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.translation.operands import Scope
from konik.sdk.errors import WorkflowError, WorkflowSyntaxError

_COMPILATIONS_MAX = 200


class Span(NamedTuple):
    """A part of a file. It starts and ends at a line and a column."""

    file: str
    start: tuple[int, int]
    end: tuple[int, int]

    def contains(self, other: Span) -> bool:
        return self.file == other.file and self.start <= other.start and other.end <= self.end


def _marked_by(error: SyntaxError) -> Span:
    start, end = (error.lineno or 0, error.offset or 0), (error.end_lineno or 0, error.end_offset or 0)
    return Span(error.filename or "", start, end)


def _span(node: ast.AST, source: Source) -> Span:
    return _marked_by(source.error(node, ""))


def _is_inside(span: Span, statement: ast.stmt, source: Source) -> bool:
    return any(_span(each, source).contains(span) for each in (statement, *getattr(statement, "decorator_list", ())))


@dataclass
class Omissions:
    """The code that a translation leaves out. It is empty, and false, until the workflow has been refused."""

    refused: set[Span] = field(default_factory=set)
    repeated: set[Span] = field(default_factory=set)
    """What was refused again, such as the target of an assignment. Its whole statement is left out."""
    skipped: set[Span] = field(default_factory=set)
    """What was refused a third time. No call that contains it is translated."""
    unknown: set[Variable] = field(default_factory=set)
    """The variables that may hold something of an unknown value."""
    uses: set[Span] = field(default_factory=set)
    """The expressions that have given such a value."""
    children: list[Any] = field(default_factory=list)
    """The child workflows that the translations have met."""
    is_final: bool = False
    """Whether all further code would be refused for the same reason."""
    has_conversion_steps: bool = False
    """Whether a translation has tried to add a step in which pydantic converts a string."""
    omits_conversion_steps: bool = False
    """Whether those steps are left out, because the workflow was refused with them."""

    def __bool__(self) -> bool:
        return bool(self.refused)

    def has(self, node: ast.AST, source: Source) -> bool:
        return bool(self) and _span(node, source) in self.refused

    def skips(self, node: ast.AST, source: Source) -> bool:
        return any(map(_span(node, source).contains, self.skipped))

    def has_statement(self, node: ast.stmt, source: Source) -> bool:
        inside = {each for each in self.repeated if _is_inside(each, node, source)}
        for nested in ast.walk(node) if inside else ():
            if isinstance(nested, ast.stmt) and nested is not node:
                inside = {each for each in inside if not _is_inside(each, nested, source)}
        return bool(inside) or self.has(node, source)

    def has_expression(self, node: ast.expr, scope: Scope) -> bool:
        """Whether it is refused or unknown, or is a member, an item or a call of such an expression."""
        if self.has(node, scope.source):
            return True
        match node:
            case ast.Call(func=inner) | ast.Attribute(value=inner) | ast.Subscript(value=inner) | ast.Await(inner):
                return self.has_expression(inner, scope)
            case ast.Name(id=name) if owner := scope.owner_of(name):
                return isinstance(found := owner.names.get(name), Variable) and found in self.unknown
            case _:
                return False

    def is_unknown(self, code: walker.Code) -> bool:
        return bool(self) and not self.unknown.isdisjoint(walker.find(code, Variable))

    def on_store(self, variable: Variable | None, value: walker.Code) -> None:
        if variable is not None and self.is_unknown(value):
            self.unknown.add(variable)

    def on_use(self, node: ast.expr, source: Source) -> None:
        self.uses.add(_span(node, source))

    def on_refusal(self, node: ast.AST, scope: Scope) -> None:
        """`with name` and `gather(*name)` are refused for what the name is not, without being evaluated."""
        unpacked: list[ast.AST] = [node.value] if isinstance(node, ast.keyword | ast.Starred) else []
        if isinstance(node, ast.Call):
            unpacked += [each.value for each in node.args if isinstance(each, ast.Starred)]
        for each in (node, *unpacked):
            if self and isinstance(each, ast.expr) and self.has_expression(each, scope):
                self.on_use(each, scope.source)


def further_refusals(
    first: WorkflowSyntaxError, omissions: Omissions, compile_again: Callable[[], Any]
) -> Iterable[WorkflowSyntaxError]:
    """Returns the refusals other than the first, in the order of their lines."""
    found: dict[Span, WorkflowSyntaxError] = {}
    span = _marked_by(first)
    for _ in range(_COMPILATIONS_MAX):
        if omissions.is_final or span in omissions.skipped:
            break
        next(each for each in (omissions.refused, omissions.repeated, omissions.skipped) if span not in each).add(span)
        try:
            compile_again()
            break
        except WorkflowSyntaxError as refusal:
            span = _marked_by(refusal)
            if span not in omissions.refused and not any(map(span.contains, omissions.uses)):
                found[span] = refusal
        except WorkflowError:  # It has no line that could be left out.
            break
    return [found[span] for span in sorted(found)]
