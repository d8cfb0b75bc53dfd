"""What the compiler must know about the child workflows whose exceptions a workflow may catch."""

from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, suppress
from contextvars import ContextVar
from typing import Any, NamedTuple

from konik.sdk.context_variables import setting
from konik.sdk.errors import WorkflowError, WorkflowSyntaxError
from konik.sdk.language.primitives import Callee


class Traits(NamedTuple):
    """What a workflow's own code means for its ancestors."""

    exception_paths: frozenset[str]
    can_fail_masked: bool
    is_declaration: bool
    can_wait_long: bool
    has_lone_key: bool
    """Whether it has a `distinct` key that can cover only one form."""


_compiling = ContextVar[tuple[object, ...]]("compiling", default=())
_refused = ContextVar[tuple[object, ...]]("refused", default=())


def compiling(function: object) -> AbstractContextManager[None]:
    """Marks a workflow as being compiled, so that workflows that call each other do not recurse for ever."""
    return setting(_compiling, (*_compiling.get(), function))


def is_for_parent() -> bool:
    """Whether a workflow that is compiled now is only inspected, as the descendant of another one."""
    return bool(_compiling.get())


def descendants(children: Iterable[Callee]) -> Iterator[Traits]:
    """Compiles the children and theirs. One that is refused is skipped, because its parent cannot be registered."""
    pending, seen = list[Any](children), set(_compiling.get())
    while pending:
        child = pending.pop()
        if child.function not in seen:
            seen.add(child.function)
            with suppress(WorkflowError):
                pending += child.compiled.children
                yield child.compiled.traits


def refusals_below(function: object, children: Iterable[Callee]) -> list[WorkflowSyntaxError]:
    """Compiles the descendants of a refused workflow. A refused one does the same, and must skip its callers."""
    found, pending, seen = list[WorkflowSyntaxError](), list[Any](children), {*_refused.get(), function}
    token = _refused.set(tuple(seen))
    for child in (each for each in pending if each.function not in seen):
        seen.add(child.function)
        try:
            pending += child.compiled.children
        except WorkflowError as error:
            found += [error] if isinstance(error, WorkflowSyntaxError) else []
    _refused.reset(token)
    return found
