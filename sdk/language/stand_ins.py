"""Makes the stand-in that interceptors, spans and logs get in place of an exception that has met a sealed value.

Monitoring tools export an exception's text, notes and causes, and the local variables of its frames. A stand-in has the
classes and the attributes of the original, so that code can still decide by those, and its source lines as a note.
"""

import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from traceback import format_tb
from types import BuiltinFunctionType
from typing import Any, Final, cast, override

from konik.sdk.language.sealed_errors import HIDDEN_TEXT, public_text

_ORIGINAL: Final = "_konik_original"
"""The attribute with a function that returns the original. A dump of the attributes does not look into a function."""
_TEXTS: Final = frozenset({"message", "detail", "msg", "text"})
"""Sentry and the traceback module print these attributes as the text."""
_OWN: Final = frozenset({"args", "add_note", "with_traceback", "exceptions", "split", "subgroup", "derive", _ORIGINAL})
_DEPTH_MAX: Final = 16


class StandIn:
    """The first base of a stand-in's class. The second one is the class of the original."""

    __slots__ = ()

    @override
    def __init_subclass__(cls) -> None:
        """Keeps the original's class from registering this one."""

    @override
    def __getattribute__(self, name: str) -> Any:
        if name == "__notes__":  # The class may compute them from the real attributes.
            return vars(self)[name]
        if name.startswith("__") or name in _OWN:
            return object.__getattribute__(self, name)
        value = getattr(vars(self)[_ORIGINAL](), name)
        return HIDDEN_TEXT if name in _TEXTS and value else value

    def __getattr__(self, name: str) -> Any:
        """The class's own fallback would supply what `__getattribute__` has withheld."""
        raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")

    @override
    def __str__(self) -> str:
        return public_text(vars(self)[_ORIGINAL]())

    @override
    def __format__(self, spec: str) -> str:
        return str(self)

    @override
    def __repr__(self) -> str:
        return f"{type(self).__name__}({str(self)!r})"


def stand_in(error: BaseException, outer: tuple[int, ...] = ()) -> BaseException:
    """`outer` has the ids of the exceptions that this one has caused. A chain can be a cycle."""

    def linked(other: BaseException | None) -> BaseException | None:
        is_followed = other is not None and id(other) not in path and len(path) < _DEPTH_MAX
        return stand_in(other, path) if other is not None and is_followed else None

    path = (*outer, id(error))
    made = _blank(error, [linked(each) or Exception() for each in _members(error)])
    vars(made)[_ORIGINAL] = lambda: error
    lines = "".join(format_tb(error.__traceback__)).rstrip()
    vars(made)["__notes__"] = [f"Raised at (most recent call last):\n{lines}"] if lines else []
    is_explicit = error.__suppress_context__
    for name, value in (
        ("__cause__", linked(error.__cause__)),
        ("__context__", None if is_explicit else linked(error.__context__)),
        ("__suppress_context__", is_explicit),
    ):
        BaseException.__setattr__(made, name, value)  # The class may be frozen.
    return made


def _members(error: BaseException) -> Sequence[BaseException]:
    return cast("BaseExceptionGroup[BaseException]", error).exceptions if isinstance(error, BaseExceptionGroup) else ()


def _blank(error: BaseException, members: list[BaseException]) -> BaseException:
    """An instance of a subclass of the error's class, or of its nearest ancestor that has one. No user's code runs."""
    kind = type(error)
    # asyncio recognises a cancellation by its exact class, and anyio by its text.
    if kind is getattr(sys.modules.get("asyncio"), "CancelledError", None):
        is_anyio = str(error).startswith("Cancelled via cancel scope ")
        cancelled: BaseException = kind(*error.args) if is_anyio else kind()
        return cancelled
    names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__, "__setattr__": BaseException.__setattr__}
    for base in (each for each in kind.__mro__ if issubclass(each, BaseException)):
        constructors = (vars(each).get("__new__") for each in base.__mro__)
        new: Callable[..., BaseException] = next(each for each in constructors if type(each) is BuiltinFunctionType)
        for arguments in ((HIDDEN_TEXT,), (HIDDEN_TEXT, members)):  # A group and pydantic's error need the second.
            with suppress(TypeError):
                made = new(type.__new__(type(base), kind.__name__, (StandIn, base), names), *arguments)
                made.args = (HIDDEN_TEXT,)
                return made
    raise AssertionError("BaseException can be subclassed")


def original(error: BaseException) -> BaseException:
    """The exception that a stand-in stands for. In one that an interceptor has raised, it restores the causes."""
    link: BaseException | None = error
    for _ in range(_DEPTH_MAX):
        if link is None or _ORIGINAL in vars(link):
            break
        following = link.__cause__ if link.__suppress_context__ else link.__context__
        if following is not None and _ORIGINAL in vars(following):
            name = "__cause__" if link.__suppress_context__ else "__context__"
            BaseException.__setattr__(link, name, original(following))
        link = following
    return cast(BaseException, vars(error)[_ORIGINAL]()) if _ORIGINAL in vars(error) else error
