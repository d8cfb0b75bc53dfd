"""Digests of a call's data, which are alike in every process. A retry recognises its checkpoints by them."""

import inspect
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import partial
from hashlib import blake2b
from itertools import islice
from pathlib import PurePath
from types import BuiltinMethodType, CellType, FunctionType, MethodType, ModuleType
from typing import Any, Final
from uuid import UUID

from konik.sdk import source_files
from konik.sdk.language.part_effects import PartEffects
from konik.sdk.lazy_imports import globals_of
from konik.sdk.released_bytecode import all_names_in
from konik.sdk.values.codec.scalars import SCALARS
from konik.sdk.values.narrowing import class_of, is_subclass
from konik.sdk.values.records import is_record, record_of

NAMED_VALUES_MAX: Final = 1_000
"""The values within a call's arguments that its name covers. Stored names depend on this number."""

_NAME_BYTES: Final = 8
_INPUTS_BYTES: Final = 3
"""Enough to notice a change, and too few to confirm the guess of a password that a function captures."""

_VALUES: Final = (*SCALARS, Enum, PurePath)
_IDS: Final = ("pk", "id")
"""The attributes by which the rows of Django and of most other ORMs differ."""

Described = tuple[str, Iterable[Any]]
"""The text of a value, and the values inside it."""
_Attributes = Callable[[object, Iterable[str]], dict[str, Any]]
"""Reads the attributes of an object that count, out of those with these names."""


def function_of(call: partial[Any]) -> str:
    return getattr(call.func, "__qualname__", type(call.func).__qualname__)


def name_of(call: partial[Any]) -> str:
    """Returns the call's function and a digest of the data in its arguments."""
    return f"{function_of(call)} {_digest(contents([call.args, call.keywords]), _NAME_BYTES)}"


def contents(root: object) -> Iterator[str]:
    """Describes the first values in data, breadth first. Of any other object, such as a client, only its class."""
    pending = deque[Any]([root])
    for _ in range(NAMED_VALUES_MAX):
        if not pending:
            return
        value = pending.popleft()
        text, inner = _data(value) or ("", ())
        pending.extend(islice(inner, NAMED_VALUES_MAX))
        yield f"{class_of(value).__qualname__} {text}"


def inputs_of(call: partial[Any], task: Callable[..., Any] | None, effects: PartEffects) -> str:
    """Returns a digest of all that a call gets from its task: its arguments, its object and its captured variables."""
    return _digest(_Inputs(task, effects).walk(call), _INPUTS_BYTES)


class _Inputs:
    """The task's globals and the variables that it captures itself outlive an attempt, so only their names count."""

    def __init__(self, task: Callable[..., Any] | None, effects: PartEffects) -> None:
        self._effects = effects
        function = task and inspect.unwrap(task)
        used = all_names_in(function.__code__) if inspect.isfunction(function) else ()
        variables: list[tuple[str, object]] = list(globals_of(function, used).items())
        self._package = str(getattr(function, "__module__", "")).partition(".")[0]
        self._cells = set[int]()
        self._objects: dict[int, tuple[int, object]] = {}
        """Numbers the objects that are no data. Each is described once, however many others refer to it."""
        pending = [task, function]
        for captor in pending:
            for name, cell in _closure(captor):
                if id(cell) not in self._cells:
                    self._cells.add(id(cell))
                    pending += _content(cell)
                    variables += [(name, value) for value in _content(cell)]
        self._names = {id(value): name for name, value in reversed(variables) if not _is_value(value)}

    def walk(self, root: object) -> Iterator[str]:
        pending: list[tuple[Any, int]] = [(root, 0)]
        ancestors: dict[int, object] = {}
        while pending:
            value, depth = pending.pop()
            while len(ancestors) > depth:
                ancestors.popitem()
            if id(value) not in ancestors:  # Data may contain itself.
                text, inner = self._describe(value)
                ancestors[id(value)] = value
                pending += [(part, depth + 1) for part in inner]
                yield f"{class_of(value).__qualname__} {text}"

    def _describe(self, value: Any) -> Described:
        if id(value) in self._names:
            return self._names[id(value)], ()
        if type(value) is partial:
            return "", [value.func, value.args, value.keywords]
        if type(value) in (MethodType, BuiltinMethodType):
            return getattr(value, "__name__", ""), [value.__self__]
        if type(value) is FunctionType:
            return self._function(value)
        if (described := _data(value, self._attributes)) is not None:
            return described
        if id(value) in self._objects:
            return str(self._objects[id(value)][0]), ()
        self._objects[id(value)] = len(self._objects), value
        return _object(value, self._attributes if self._is_own(type(value)) else _public_strings)

    def _attributes(self, owner: object, names: Iterable[str]) -> dict[str, Any]:
        return self._effects.undone(owner, names, shared=self._names)

    def _is_own(self, kind: type) -> bool:
        """Konik is a library, also if it runs from its sources."""
        package = kind.__module__.partition(".")[0]
        return package != "konik" and (package == self._package or not source_files.is_library(kind.__module__))

    def _function(self, function: FunctionType) -> Described:
        name, code = function.__qualname__, function.__code__
        if "<" not in name:  # The closure of a module's function is that of its decorator.
            return name, ()
        cells = [cell for _, cell in _closure(function) if id(cell) not in self._cells]
        inputs = [[value for cell in cells for value in _content(cell)], function.__defaults__, function.__kwdefaults__]
        if function.__name__ == "<lambda>":  # Only its body tells it from another one.
            inputs += [code.co_names, code.co_freevars, code.co_consts]
        return name, inputs


def _is_value(value: object) -> bool:
    """Equal values may be one object by chance. `isinstance` would evaluate Django's lazy objects."""
    return issubclass(type(value), (*_VALUES, tuple, frozenset))


def _all_attributes(owner: object, names: Iterable[str]) -> dict[str, Any]:
    return {name: getattr(owner, name) for name in names}


def _public_strings(owner: object, names: Iterable[str]) -> dict[str, Any]:
    """Only these count in a library's object, because the rest is often a counter of the process."""
    found = vars(owner)
    return {name: found[name] for name in names if type(found[name]) is str and name[0] != "_"}


def _object(value: object, attributes: _Attributes) -> Described:
    """An object that is no data counts by its id, or else by its attributes."""
    with suppress(Exception):  # Its attributes can run any code.
        if not isinstance(value, type | ModuleType):
            for name in _IDS:
                if isinstance(id := getattr(value, name, None), int | str | UUID):
                    return repr(id), ()
            return "", sorted(attributes(value, list(vars(value))).items())
    return "", ()


def _closure(function: object) -> Iterable[tuple[str, CellType]]:
    if type(function) is not FunctionType:
        return ()
    return zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)


def _content(cell: CellType) -> list[Any]:
    with suppress(ValueError):  # The variable is still unassigned.
        return [cell.cell_contents]
    return []


def _data(value: Any, attributes: _Attributes = _all_attributes) -> Described | None:
    """Returns None for an object that is no data, or cannot be described."""
    kind = class_of(value)
    with suppress(Exception):
        if isinstance(value, _VALUES):
            return repr(value), ()
        if is_record(kind):
            return "", attributes(value, record_of(kind).fields).values()
        if is_subclass(kind, (Mapping, list, tuple)):
            return str(len(value)), value.items() if is_subclass(kind, Mapping) else value
        if is_subclass(kind, (set, frozenset)):
            return repr(sorted(repr(item) for item in value if type(item) in SCALARS)), ()
    return None


def _digest(texts: Iterable[str], size: int) -> str:
    digest = blake2b(digest_size=size)
    for text in texts:
        digest.update(text.encode(errors="backslashreplace") + b"\0")
    return digest.hexdigest()
