"""Identifies the default factories that cannot be compiled, so that a migration notices when one changes."""

import ast
import inspect
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from hashlib import blake2b
from types import FunctionType
from typing import cast

from konik.sdk.compiler.translation.module import Module
from konik.sdk.resources.machine_version import FACTORIES, FACTORY_SYNTAX
from konik.sdk.source_files import SourceLost, definitions_of
from konik.sdk.values.narrowing import is_list
from konik.sdk.values.records import record_of
from konik.sdk.values.schema import has_sealed_default


def factory_digests(module: Module) -> dict[str, dict[str, str]]:
    """Returns the module's `FACTORIES` and `FACTORY_SYNTAX`, unless they are empty. Their keys are `CLASS_ID.FIELD`."""
    factories: dict[str, object] = {}
    for kind, id in module.class_ids.items():
        for entry in module.classes.get(id, {}).get("fields", ()):
            field = record_of(kind).fields[entry["name"]]
            # A digest would let a reader test guesses of a sealed default.
            if field.factory and not entry.keys() & {"default", "factory"} and not has_sealed_default(field):
                factories[f"{id}.{entry['name']}"] = field.factory
    found: dict[str, dict[str, str]] = {}
    for key, read in ((FACTORIES, _words), (FACTORY_SYNTAX, _syntax)) if factories else ():
        with suppress(SourceLost):
            texts = {name: ascii(list(_descriptions(each, read))) for name, each in factories.items()}
            found[key] = {name: blake2b(text.encode(), digest_size=4).hexdigest() for name, text in texts.items()}
    return found


def _descriptions(factory: object, read: Callable[[FunctionType], object]) -> Iterator[object]:
    """Yields the source of the factory and of its helpers in that module, their constants, and other objects' names."""
    parts, home = [factory], getattr(factory.func if isinstance(factory, partial) else factory, "__module__", None)
    for part in parts:
        used: list[object] = []
        yield part if type(part) in (str, bytes, int, float, bool) else _name(part)
        if isinstance(part, partial):
            used = [part.func, *part.args, *part.keywords.values()]
        elif inspect.isfunction(part) and part.__module__ == home:
            with suppress(OSError, ValueError):  # It has no source file, or an unassigned variable.
                yield read(part)
                scope = inspect.getclosurevars(part)
                used = [each for name, each in sorted(scope.globals.items()) if name.isupper() or callable(each)]
                used += scope.nonlocals.values()
        parts.extend(each for each in used if not any(each is known for known in parts))


def _words(function: FunctionType) -> object:
    return inspect.getsource(function).split()


def _syntax(function: FunctionType) -> object:
    """A line can have several lambdas. The function is the innermost one whose body spans one of its positions."""
    function = cast(FunctionType, inspect.unwrap(function))
    found = definitions_of(function)[1]
    starts = [(line, column) for line, _, column, _ in function.__code__.co_positions() if line and column is not None]
    for each in reversed(found):
        if isinstance(body := each.body, ast.expr):
            first, end = (body.lineno, body.col_offset), (body.end_lineno or 0, body.end_col_offset or 0)
            if any(first <= start < end for start in starts):
                return _plain([each])
    return _plain(found)


def _plain(node: object) -> object:
    """Leaves out docstrings, the prefix `u`, and empty fields, of which later versions of Python have more."""
    if isinstance(node, ast.AST):
        fields = ((name, each) for name, each in ast.iter_fields(node) if name != "kind" and each not in (None, []))
        return type(node).__name__, {name: _plain(each) for name, each in fields}
    if is_list(node):
        return [_plain(it) for it in node if not (isinstance(it, ast.Expr) and isinstance(it.value, ast.Constant))]
    return node


def _name(part: object) -> str:
    return getattr(part, "__name__", "") if inspect.isroutine(part) or inspect.isclass(part) else type(part).__name__
