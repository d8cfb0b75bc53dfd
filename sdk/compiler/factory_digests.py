"""Identifies the default factories that cannot be compiled, so that a migration notices when one changes."""

import inspect
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from hashlib import blake2b

from konik.sdk.compiler.module import Module
from konik.sdk.values.records import record_of
from konik.sdk.values.schema import has_sealed_default


def factory_digests(module: Module) -> dict[str, str]:
    """The keys are `CLASS_ID.FIELD`."""
    found: dict[str, str] = {}
    for kind, id in module.class_ids.items():
        for entry in module.classes.get(id, {}).get("fields", ()):
            field = record_of(kind).fields[entry["name"]]
            # A digest would let a reader test guesses of a sealed default.
            if field.factory and not entry.keys() & {"default", "factory"} and not has_sealed_default(field):
                text = ascii(list(_descriptions(field.factory)))
                found[f"{id}.{entry['name']}"] = blake2b(text.encode(), digest_size=4).hexdigest()
    return found


def _descriptions(factory: object) -> Iterator[object]:
    """Yields the source of the factory and of its helpers in that module, their constants, and other objects' names."""
    parts, home = [factory], getattr(factory.func if isinstance(factory, partial) else factory, "__module__", None)
    for part in parts:
        used: list[object] = []
        yield part if type(part) in (str, bytes, int, float, bool) else _name(part)
        if isinstance(part, partial):
            used = [part.func, *part.args, *part.keywords.values()]
        elif inspect.isfunction(part) and part.__module__ == home:
            with suppress(OSError, ValueError):  # It has no source file, or an unassigned variable.
                yield inspect.getsource(part).split()
                scope = inspect.getclosurevars(part)
                used = [each for name, each in sorted(scope.globals.items()) if name.isupper() or callable(each)]
                used += scope.nonlocals.values()
        parts.extend(each for each in used if not any(each is known for known in parts))


def _name(part: object) -> str:
    return getattr(part, "__name__", "") if inspect.isroutine(part) or inspect.isclass(part) else type(part).__name__
