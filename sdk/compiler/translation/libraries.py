"""Moves a refusal from a library's code, which the user cannot change, to the user's line that leads there."""

import ast
import sysconfig
from collections.abc import Generator, Iterator, Sequence
from contextlib import contextmanager
from itertools import product
from pathlib import PurePath

from konik.sdk.compiler.source import Source
from konik.sdk.errors import WorkflowSyntaxError

FOLDERS = tuple(sysconfig.get_path(name) for name in ("purelib", "platlib", "stdlib"))


@contextmanager
def refusing_at_users_line(workflow: Source, compiled: Sequence[Source]) -> Generator[None]:
    """`compiled` gets the functions and methods whose translation the block starts, in that order."""
    try:
        yield
    except WorkflowSyntaxError as error:
        foreign = [each for each in compiled if each.file.startswith(FOLDERS) and _package(each) != _package(workflow)]
        failing = next((n for n, each in enumerate(foreign) if each.contains(error)), None)
        if failing is None:
            raise
        own = [workflow, *(each for each in compiled if not any(each is other for other in foreign))]
        source, node = next(_mentions(foreign[failing::-1], own), (workflow, workflow.tree))
        function, place = foreign[failing], f"{PurePath(foreign[failing].file).name}:{error.lineno}"
        message = f"this needs {function.function.__qualname__} of the library {_package(function)} ({place})"
        raise source.error(node, f"{message}, where {error.msg}") from None


def _package(source: Source) -> str:
    return str(source.function.__module__).partition(".")[0]


def _mentions(methods: Sequence[Source], own: Sequence[Source]) -> Iterator[tuple[Source, ast.AST]]:
    """Yields the places that name one of the methods, and then those that name a class which has one."""
    nodes = [(source, node) for source in own for node in ast.walk(source.tree)]
    functions = [each.function for each in methods]
    for function, (source, node) in product(functions, nodes):
        if isinstance(node, ast.Attribute) and node.attr == function.__name__:
            yield source, node
    for function, (source, node) in product(functions, nodes):
        kind = source.outside.get(node.id) if isinstance(node, ast.Name) else None
        if isinstance(kind, type) and any(vars(base).get(function.__name__) is function for base in kind.__mro__):
            yield source, node
