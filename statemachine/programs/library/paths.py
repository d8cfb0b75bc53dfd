"""The members of `pathlib`'s classes that only compute with the text of a path."""

from collections.abc import Callable
from functools import wraps

from konik.statemachine import version
from konik.statemachine.programs.errors import Raised, value_error
from konik.statemachine.programs.library.tables import attribute, function, method
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.text import to_repr
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.kinds import List, Opaque, Tuple
from konik.statemachine.programs.values.paths import (
    CONCRETE,
    PURE,
    ParsedPath,
    joined,
    make,
    parse_path,
    require_open_or_path,
)

type _Member = Callable[..., Value]


def _only_for_paths(member: _Member) -> _Member:
    """The tables find a member for every `Opaque`, and the others can only be passed on."""

    @wraps(member)
    def checked(runtime: Runtime, value: Opaque, /, *arguments: Value, **keywords: Value) -> Value:
        require_open_or_path(value)
        return member(runtime, value, *arguments, **keywords)

    return checked


def _attribute[F: _Member](getter: F) -> F:
    attribute(getter.__name__.removeprefix("_"), Opaque, since=version.PATHS)(_only_for_paths(getter))
    return getter


def _method[F: _Member](member: F) -> F:
    method(member.__name__.removeprefix("_"), Opaque, since=version.PATHS)(_only_for_paths(member))
    return member


@function("pathlib.Path", "pathlib.PosixPath", since=version.PATHS)
def _concrete_path(runtime: Runtime, /, *parts: Value) -> Opaque:
    return joined(runtime, CONCRETE, *parts)


@function("pathlib.PurePath", "pathlib.PurePosixPath", since=version.PATHS)
def _pure_path(runtime: Runtime, /, *parts: Value) -> Opaque:
    return joined(runtime, PURE, *parts)


@_attribute
def _name(runtime: Runtime, path: Opaque) -> str:
    return parse_path(runtime, path).name


@_attribute
def _suffix(runtime: Runtime, path: Opaque) -> str:
    _, dot, extension = _name(runtime, path).lstrip(".").rpartition(".")
    return dot + extension if dot else ""


@_attribute
def _suffixes(runtime: Runtime, path: Opaque) -> List:
    name = _name(runtime, path).lstrip(".")
    runtime.spend(2 * name.count("."))
    return List(runtime, [f".{extension}" for extension in name.split(".")[1:]])


@_attribute
def _stem(runtime: Runtime, path: Opaque) -> str:
    return _name(runtime, path).removesuffix(_suffix(runtime, path))


@_attribute
def _parts(runtime: Runtime, path: Opaque) -> Tuple:
    parsed = parse_path(runtime, path)
    return Tuple(runtime, [parsed.root, *parsed.names] if parsed.root else parsed.names)


@_attribute
def _parent(runtime: Runtime, path: Opaque) -> Opaque:
    parsed = parse_path(runtime, path)
    return make(runtime, path.name, ParsedPath(parsed.root, parsed.names[:-1]))


@_attribute
def _parents(runtime: Runtime, path: Opaque) -> Tuple:
    parsed = parse_path(runtime, path)
    counts = reversed(range(len(parsed.names)))
    ancestors = (ParsedPath(parsed.root, parsed.names[:count]) for count in counts)
    return Tuple(runtime, [make(runtime, path.name, ancestor) for ancestor in ancestors])


@_method
def _as_posix(runtime: Runtime, path: Opaque, /) -> str:
    return str(parse_path(runtime, path))


@_method
def _is_absolute(runtime: Runtime, path: Opaque, /) -> bool:
    return bool(parse_path(runtime, path).root)


@_method
def _joinpath(runtime: Runtime, path: Opaque, /, *parts: Value) -> Opaque:
    return joined(runtime, path.name, path, *parts)


@_method
def _with_name(runtime: Runtime, path: Opaque, /, name: str) -> Opaque:
    parsed = parse_path(runtime, path)
    if name in ("", ".") or "/" in name:
        raise value_error(f"Invalid name {to_repr(runtime, name)}")
    if not parsed.names:
        raise _empty_name(runtime, path)
    return make(runtime, path.name, ParsedPath(parsed.root, [*parsed.names[:-1], name]))


@_method
def _with_stem(runtime: Runtime, path: Opaque, /, stem: str) -> Opaque:
    suffix = _suffix(runtime, path)
    if suffix and not stem:
        raise value_error(f"{to_repr(runtime, path)} has a non-empty suffix")
    return _with_name(runtime, path, stem + suffix)


@_method
def _with_suffix(runtime: Runtime, path: Opaque, /, suffix: str) -> Opaque:
    stem = _stem(runtime, path)
    if not stem:
        raise _empty_name(runtime, path)
    if suffix and not suffix.startswith("."):
        raise value_error(f"Invalid suffix {to_repr(runtime, suffix)}")
    return _with_name(runtime, path, stem + suffix)


def _empty_name(runtime: Runtime, path: Opaque) -> Raised:
    return value_error(f"{to_repr(runtime, path)} has an empty name")


@_method
def _is_relative_to(runtime: Runtime, path: Opaque, /, other: Value) -> bool:
    parsed = parse_path(runtime, path)
    base = parse_path(runtime, other)
    return base == ParsedPath(parsed.root, parsed.names[: len(base.names)])


@_method
def _relative_to(runtime: Runtime, path: Opaque, /, other: Value) -> Opaque:
    parsed = parse_path(runtime, path)
    base = parse_path(runtime, other)
    if not _is_relative_to(runtime, path, other):
        raise value_error(f"{to_repr(runtime, str(parsed))} is not in the subpath of {to_repr(runtime, str(base))}")
    return make(runtime, path.name, ParsedPath("", parsed.names[len(base.names) :]))
