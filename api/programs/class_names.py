"""Tells exception classes with one name apart, such as `csv.Error` and `sqlite3.Error`.

Inside a run, classes are compared by name. Each name therefore stands for one class in a module, and a class whose name
is taken has its path as its name. A failure from a task or a child workflow is translated into these names.

Two paths alone do not prove that there are two classes: a class may have moved since the workflow was deployed, or the
worker may declare its own copy. So classes with one name are the same, unless one process has seen both, or one of them
is a class of Python or Konik.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from konik.api.pb.task_requests_pb2 import NamedClasses
from konik.api.pb.values_pb2 import ClassOrigins

STANDARD: Final = "std."
"""Starts the paths of Python's and Konik's own classes."""

ROOTS: Final = ("Exception", "BaseException")

_ENGINE_NAMES: Final = frozenset(
    "Aborted DeadlineReached Failure LimitExceeded TaskException TaskFailed Terminated".split()
)
"""The engine acts on these names, so they are taken in every module."""


def bare(name: str) -> str:
    """Returns Python's `__name__` for a name or a path."""
    return name.rpartition(".")[2]


class ClassNames:
    """The exception classes that one module names."""

    def __init__(self, paths: Mapping[str, str], others: Iterable[str]) -> None:
        """`paths` has the path for each name. `others` are namesakes that the module's child workflows name."""
        self._paths, self._seen = paths, {*paths.values(), *others}
        self._names = defaultdict[str, list[str]](list)
        for name in self._paths:
            self._names[bare(name)].append(name)

    def excerpt(self, names: Iterable[str]) -> NamedClasses:
        """Returns the part of the table that decides whether a class is translated into one of these names."""
        wanted = set(map(bare, names))
        paths = {name: path for name, path in self._paths.items() if bare(name) in wanted}
        namesakes = sorted(path for path in self._seen if bare(path) in wanted)
        return NamedClasses(names=list(paths), paths=list(paths.values()), namesakes=namesakes)

    def translate(self, classes: Iterable[str], origins: ClassOrigins) -> tuple[str, ...]:
        """Returns the module's names for the classes of a failure from outside."""
        found, paths = list[str](), defaultdict[str, list[str]](list)
        for path in origins.paths:
            paths[bare(path)].append(path)
        seen = {*origins.paths, *origins.namesakes}
        for name in dict.fromkeys(map(bare, classes)):
            own = self._names.get(name, [])
            if name not in paths:
                found += [name, *own]
            for path in paths.get(name, ()):
                same = [each for each in own if not self._differ(self._paths[each], path, seen)]
                # A class from outside keeps its bare name only if that name cannot be mistaken for another class.
                is_free = name not in self._paths and (path == STANDARD + name or not (own or name in _ENGINE_NAMES))
                found += same or [name if is_free else path]
        return tuple(dict.fromkeys(found))

    def _differ(self, own: str, other: str, seen_outside: set[str]) -> bool:
        if own == other:
            return False
        return own.startswith(STANDARD) or other.startswith(STANDARD) or own in seen_outside or other in self._seen

    def complete(self, classes: Iterable[str], origins: ClassOrigins) -> None:
        """Adds the paths of the classes that the module's programs or the engine have raised."""
        known = {*map(bare, origins.paths), *ROOTS}
        if not origins.incomplete:
            origins.paths.extend(self._paths.get(name, STANDARD + name) for name in classes if bare(name) not in known)
