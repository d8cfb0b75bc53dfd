"""Lets the test kit put a probe before and after each statement, to measure coverage. Other code has no probes."""

import ast
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar

from konik.sdk.compiler import ir
from konik.sdk.compiler.source import Source, heading_of
from konik.sdk.context_variables import setting

type Naming = Callable[[Source, ast.stmt, bool], str]
"""Returns the name of the probe before a statement, or with True that of the probe after it."""

_naming = ContextVar[Naming | None]("naming", default=None)


def named_by(naming: Naming) -> AbstractContextManager[None]:
    """Gives probes to the workflows that are compiled in the block."""
    return setting(_naming, naming)


def at(source: Source, node: ast.stmt, *, is_after: bool) -> list[ir.Probe]:
    naming = _naming.get()
    if naming is None or str(source.function.__module__).startswith("konik.sdk."):
        return []
    return [ir.Probe(source.file, node.lineno, heading_of(node), naming(source, node, is_after))]
