"""Digests the default factories that the compiler cannot compile, so that a migration notices when one changes.

    def next_invoice_number() -> str:
        return PREFIX + counter.take()

    @dataclass
    class Invoice:
        number: str = field(default_factory=next_invoice_number)

The module has no code for this default, so two versions would look equal after an edit of the factory. The module
therefore stores a digest for the field `number`. The digest covers the factory's code, the value of `PREFIX`, and the
functions of the same file that the factory uses. It does not cover `counter`, which is neither a constant nor callable.
`statemachine/programs/class_changes.py` compares the digests.
"""

import ast
import inspect
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from hashlib import blake2b
from types import FunctionType
from typing import Any, cast

from konik.sdk.compiler.translation.module import Module
from konik.sdk.lazy_imports import if_importable
from konik.sdk.resources.modules import FACTORIES, FACTORY_SYNTAX
from konik.sdk.source_files import SourceLost, definitions_of
from konik.sdk.values.narrowing import is_list
from konik.sdk.values.records import record_of
from konik.sdk.values.schema import has_sealed_default


def factory_digests(module: Module) -> dict[str, dict[str, str]]:
    """Returns two tables of digests for the module, each by `CLASS_ID.FIELD`, or nothing if no field needs one.

    `FACTORY_SYNTAX` covers syntax trees. `FACTORIES` covers source text, to compare with versions of Konik 0.4.0.
    """
    factories: dict[str, object] = {}
    for cls, id in module.class_ids.items():
        if cls in module.without_defaults or cls in module.plain_classes:
            continue
        for entry in module.classes.get(id, {}).get("fields", ()):
            field = record_of(cls).fields[entry["name"]]
            # A digest would let a reader test guesses of a sealed default.
            if field.factory and not entry.keys() & {"default", "factory"} and not has_sealed_default(field):
                factories[f"{id}.{entry['name']}"] = field.factory
    if not factories:
        return {}
    tables: dict[str, dict[str, str]] = {}
    for key, read_code in ((FACTORIES, _source_words), (FACTORY_SYNTAX, _syntax_tree)):
        with suppress(SourceLost):
            texts = {name: ascii(list(_digested_parts(factory, read_code))) for name, factory in factories.items()}
            tables[key] = {name: blake2b(text.encode(), digest_size=4).hexdigest() for name, text in texts.items()}
    return tables


def _digested_parts(factory: object, read_code: Callable[[FunctionType], object]) -> Iterator[object]:
    """Walks from the factory to all that it uses. Yields a scalar's value, a function's code, or else only a name."""
    factory_module = getattr(factory.func if isinstance(factory, partial) else factory, "__module__", None)
    parts: list[Any] = [factory]
    for part in parts:  # The list grows during the loop.
        used: list[object] = []
        yield part if type(part) in (str, bytes, int, float, bool) else _name(part)
        if isinstance(part, partial):
            used = [part.func, *part.args, *part.keywords.values()]
        elif inspect.isfunction(part) and part.__module__ == factory_module:
            with suppress(OSError, ValueError):  # The function has no source file, or its closure has an empty cell.
                yield read_code(part)
                scope = inspect.getclosurevars(part)
                names = {name: if_importable(value) for name, value in scope.globals.items()}
                used = [value for name, value in sorted(names.items()) if name.isupper() or callable(value)]
                used += scope.nonlocals.values()
        parts.extend(value for value in used if not any(value is known for known in parts))


def _source_words(function: FunctionType) -> object:
    return inspect.getsource(function).split()


def _syntax_tree(function: FunctionType) -> object:
    """Several lambdas can share a line. The right one is the innermost whose body contains a position of the code."""
    function = cast(FunctionType, inspect.unwrap(function))
    candidates = definitions_of(function)[1]
    starts = [(line, column) for line, _, column, _ in function.__code__.co_positions() if line and column is not None]
    for candidate in reversed(candidates):
        if isinstance(body := candidate.body, ast.expr):
            first, end = (body.lineno, body.col_offset), (body.end_lineno or 0, body.end_col_offset or 0)
            if any(first <= start < end for start in starts):
                return _comparable([candidate])
    return _comparable(candidates)


def _comparable(node: object) -> object:
    """Returns the tree as plain data, without docstrings, the prefix `u`, and the empty fields of newer Pythons."""
    if isinstance(node, ast.AST):
        fields = ((name, part) for name, part in ast.iter_fields(node) if name != "kind" and part not in (None, []))
        return type(node).__name__, {name: _comparable(part) for name, part in fields}
    if is_list(node):
        kept = (item for item in node if not (isinstance(item, ast.Expr) and isinstance(item.value, ast.Constant)))
        return list(map(_comparable, kept))
    return node


def _name(part: object) -> str:
    return getattr(part, "__name__", "") if inspect.isroutine(part) or inspect.isclass(part) else type(part).__name__
