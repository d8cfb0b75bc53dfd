"""The paths that tell exception classes with one name apart. `api/programs/class_names.py` compares them.

Two classes with one name, such as `csv.Error` and `sqlite3.Error`, are different if the worker or the workflow knows
both, or one is from the standard library. Otherwise the name decides, so a class can move to another module while runs
are live.
"""

import sys
from collections.abc import Iterator
from pathlib import PurePath
from typing import Final

from konik.api.pb.values_pb2 import ClassOrigins
from konik.sdk.language.stand_ins import StandIn

STANDARD: Final = "std."

RAISED_BY_CLUSTER: Final = {
    "builtins": """
        ArithmeticError AssertionError AttributeError IndexError KeyError LookupError NameError OSError OverflowError
        RuntimeError StopIteration TimeoutError TypeError UnboundLocalError UnicodeDecodeError UnicodeEncodeError
        UnicodeError ValueError ZeroDivisionError Exception BaseException
    """.split(),
    "calendar": ["IllegalMonthError"],
    "dataclasses": ["FrozenInstanceError"],
    "attr": ["FrozenInstanceError"],
    "decimal": """
        Clamped DecimalException DivisionByZero FloatOperation Inexact InvalidOperation Overflow Rounded Subnormal
        Underflow
    """.split(),
    "json": ["JSONDecodeError"],
    "konik": """
        Aborted ChildNotStarted DeadlineReached Failure KonikError LimitExceeded NotInTime TaskException TaskFailed
        Terminated UnreadableResult UnsendableValue Unsupported
    """.split(),
    "pydantic_core": ["ValidationError"],
    "zoneinfo": ["ZoneInfoNotFoundError"],
}
"""By package, the classes that the cluster raises under their plain names."""

_PATH_BYTES_MAX: Final = 200
_CLASSES_MAX: Final = 32


def class_path(kind: type[BaseException]) -> str:
    """Returns a path such as `shop.errors.Declined`, `std.csv.Error` or `std.KeyError`. It ends in the class's name."""
    name, module = kind.__name__, str(kind.__module__)
    package = module.partition(".")[0]
    if package == "builtins" or name in RAISED_BY_CLUSTER.get(package, ()):
        return STANDARD + name
    if package in sys.stdlib_module_names:  # Its inner modules differ between versions of Python.
        return f"{STANDARD}{package.lstrip('_')}.{name}"
    path = ".".join((module_name(module), *_scope(kind), name))
    return path if len(path.encode()) <= _PATH_BYTES_MAX else f"….{name}"


def module_name(module: str) -> str:
    """Gives a script the name under which other processes import it."""
    if module not in ("__main__", "__mp_main__"):
        return module
    script = vars(sys.modules[module])
    return str(getattr(script.get("__spec__"), "name", None) or PurePath(script.get("__file__") or module).stem)


def _scope(kind: type[BaseException]) -> list[str]:
    """The classes of one factory function share their qualified name, so the module's name for each stands in."""
    names = dict(getattr(sys.modules.get(kind.__module__), "__dict__", {}))
    scope = kind.__qualname__.split(".")[:-1]
    # A class that the module has under its own name, or that is nested only in classes, needs no stand-in.
    if names.get(kind.__name__) is kind or (scope and "<locals>" not in scope):
        return scope
    return [name for name, value in names.items() if value is kind][:1] or scope


def origins_of(kind: type[BaseException]) -> ClassOrigins:
    """Describes the class of an exception for a report."""
    own = [each for each in kind.__mro__ if issubclass(each, BaseException) and each not in (Exception, BaseException)]
    paths = list(dict.fromkeys(map(class_path, own)))
    names = {path.rpartition(".")[2] for path in paths if not path.startswith(STANDARD)}
    others = {class_path(each) for each in loaded_classes() if each.__name__ in names} if names else set[str]()
    namesakes = sorted(each for each in others if each not in paths and not each.startswith(STANDARD))
    return ClassOrigins(paths=paths[:_CLASSES_MAX], namesakes=namesakes[:_CLASSES_MAX])


def loaded_classes() -> Iterator[type[BaseException]]:
    """Yields every exception class of this process, some of them twice."""
    pending = [BaseException]
    while pending:
        yield (kind := pending.pop())
        pending += (each for each in type.__subclasses__(kind) if not issubclass(each, StandIn))
