"""The paths of `pathlib`, which are POSIX paths on every host.

A path is an `Opaque` whose name has the prefix `pathlib.`. The language versions that can only pass a path on never
make such a name, so the operations below need not ask for the version.
"""

import json
from dataclasses import dataclass
from typing import Final, TypeGuard, override

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values.kinds import Opaque, mismatch, plain, require_open, type_name

PREFIX: Final = "pathlib."
CONCRETE: Final = f"{PREFIX}PosixPath"
PURE: Final = f"{PREFIX}PurePosixPath"
NAMES: Final = {"Path": CONCRETE, "PosixPath": CONCRETE, "PurePath": PURE, "PurePosixPath": PURE}
"""The name of a value, by the name of its declared class."""

_COST: Final = 10


class AnyPath:
    """Stands for `PurePath` among the classes of `isinstance`."""


class ConcretePath(AnyPath):
    """Stands for `Path` among the classes of `isinstance`."""


@dataclass(slots=True, frozen=True)
class ParsedPath:
    """A path in its normal form. `root` is empty, `/` or `//`, and no name is empty or `.`."""

    root: str
    names: list[str]

    @override
    def __str__(self) -> str:
        return self.root + "/".join(self.names) or "."

    @property
    def name(self) -> str:
        return self.names[-1] if self.names else ""


def is_path(value: Value) -> TypeGuard[Opaque]:
    return type(value) is Opaque and value.name in (CONCRETE, PURE)


def require_open_or_path(*values: Value) -> None:
    require_open(*(value for value in values if not is_path(value)))


def shown_type_name(value: Value) -> str:
    """Like `type_name`. Python's messages name the class of a path without its module."""
    return type_name(value).removeprefix(PREFIX) if is_path(value) else type_name(value)


def class_of(path: Opaque) -> type[AnyPath]:
    return ConcretePath if path.name == CONCRETE else AnyPath


def make(meter: Meter, name: str, parsed: ParsedPath) -> Opaque:
    text = str(parsed)
    meter.spend_text(len(text))
    meter.spend(_COST + len(text) // 4)
    return Opaque(meter, name, json.dumps(text, ensure_ascii=False))


def parse_path(meter: Meter, value: Value) -> ParsedPath:
    """Parses a path or a string. A path that has arrived keeps its sender's spelling, so it is parsed too."""
    text = json.loads(loaded(value.text).partition("\n")[0]) if is_path(value) else plain(meter, value)
    if type(text) is not str:
        expected = "a str or an os.PathLike object where __fspath__ returns a str"
        raise mismatch(f"argument should be {expected}, not '{type_name(value)}'", value)
    meter.spend(_COST + len(text) // 4 + text.count("/"))
    slashes = len(text) - len(text.lstrip("/"))
    root = "//" if slashes == 2 else "/" * min(slashes, 1)  # POSIX gives exactly two slashes a meaning of their own.
    return ParsedPath(root, [name for name in text.split("/") if name not in ("", ".")])


def text_of(meter: Meter, path: Opaque) -> str:
    return str(parse_path(meter, path))


def joined(meter: Meter, name: str, *parts: Value) -> Opaque:
    """Implements the constructors and `/`. An absolute part replaces the parts before it."""
    result = ParsedPath("", [])
    for part in parts:
        added = parse_path(meter, part)
        if added.root:
            result = added
        else:
            result.names.extend(added.names)
    return make(meter, name, result)
