"""Carries a worker's tasks, interceptors and settings to a new interpreter."""

import importlib
import os
import pickle
import sys
from collections import defaultdict
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any, NamedTuple, cast
lazy from multiprocessing import spawn

from konik.sdk.errors import WorkerError
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.tasks import Task
from konik.sdk.values.settings import _configured  # pyright: ignore[reportPrivateUsage]
from konik.sdk.worker.processes.log_handlers import LogSettings
from konik.sdk.worker.processes.rotating_logs import RotatingLogs
from konik.sdk.worker.processes.signatures import Signatures


class Served(NamedTuple):
    tasks: Sequence[Task[Any]]
    interceptors: Sequence[Interceptor]


_is_loading = False


def refuse_while_loading() -> None:
    """Keeps an unguarded script from starting workers without end."""
    if _is_loading:
        raise WorkerError(
            "the program creates its Worker when it is imported, and child processes import it; "
            'move that code below `if __name__ == "__main__":`'
        )


class Application:
    """Create it in the worker. `find` is pickled, and is called in the new interpreter."""

    def __init__(self, find: Callable[[], Served]) -> None:
        self._find = pickle.dumps(find)
        self._interpreter: dict[str, Any] = {"sys_argv": sys.argv}
        main = vars(sys.modules["__main__"])
        if spec := main.get("__spec__"):
            self._interpreter["init_main_from_name"] = spec.name
        elif os.path.isfile(main.get("__file__") or ""):
            self._interpreter["init_main_from_path"] = os.path.abspath(main["__file__"])
        self._keyring, self._store = _configured.keyring, _Copy("the store of configure_values", _configured.store)

    def load(self) -> Served:
        """Imports the application. Raises whatever its code raises."""
        global _is_loading
        _is_loading = True
        spawn.prepare(self._interpreter)
        served: Served = pickle.loads(self._find)()
        _is_loading = False
        _configured.keyring = self._keyring
        if self._store.is_possible or _configured.store is None:
            _configured.store = self._store.load()
        return served


class Settings(NamedTuple):
    """What the worker sends to its template, for every child."""

    application: Application
    signatures: Signatures
    logs: LogSettings
    rotating_logs: RotatingLogs
    tenant: str
    measures_memory: bool


class Setup(NamedTuple):
    """What a child tells its worker when it is ready."""

    telemetry: set[str]
    incompatible: dict[str, str]
    """The tasks whose calls it must not get, each with the reason."""
    rotated_files: set[str]


class References:
    """Finds a program's tasks and interceptors again. A module's variable is imported, and anything else is copied."""

    def __init__(self, served: Served) -> None:
        places = _places()
        self._tasks = [
            (each.name, places[id(each.function)], _Copy(f"the task {each.name}", each.function))
            for each in served.tasks
        ]
        self._interceptors = [
            (places[id(each)], _Copy(f"the interceptor {type(each).__name__}", each)) for each in served.interceptors
        ]
        self._has_django = "django.apps" in sys.modules and sys.modules["django.apps"].apps.ready

    def __call__(self) -> Served:
        if self._has_django and os.environ.get("DJANGO_SETTINGS_MODULE"):
            importlib.import_module("django").setup()
        tasks = list[Task[Any]]()
        for name, places, copy in self._tasks:
            found = _imported(places, Task) or Task(copy.load(), name)
            tasks.append(found if found.name == name else Task(found.function, name))
        return Served(tasks, [_imported(places, Interceptor) or copy.load() for places, copy in self._interceptors])


_Places = list[tuple[str, str]]
"""The variables that hold an object, each as the names of its module and of itself."""


def _places() -> dict[int, _Places]:
    """Finds the variables with interceptors and tasks, by the id of the interceptor or of the task's function."""
    places = defaultdict[int, _Places](list)
    for module_name, module in sys.modules.copy().items():
        if type(module) is ModuleType:
            for name, value in vars(module).copy().items():
                kind = type(cast(object, value))  # `isinstance` would evaluate lazy objects, such as Django's.
                if issubclass(kind, (Task, Interceptor)):
                    places[id(value.function if issubclass(kind, Task) else value)].append((module_name, name))
    return places


def _imported(places: _Places, kind: type) -> Any:
    """Returns None if no import sets any of these variables."""
    # The script comes last, because it may assign its variables again when it runs.
    for module, name in sorted(places, key=lambda place: place[0] in ("__main__", "__mp_main__")):
        try:
            if isinstance(found := getattr(importlib.import_module(module), name, None), kind):
                return found
        except ModuleNotFoundError as error:
            if not f"{module}.".startswith(f"{error.name}."):
                raise
    return None


class _Copy:
    """A pickled object. If it cannot be pickled, that is an error only when the copy is needed."""

    def __init__(self, subject: str, value: object) -> None:
        self._subject, self._data, self._problem = subject, b"", ""
        try:
            self._data = pickle.dumps(value)
        except Exception as error:
            self._problem = str(error)

    @property
    def is_possible(self) -> bool:
        return bool(self._data)

    def load(self) -> Any:
        try:
            return pickle.loads(self._data)
        except Exception as error:
            raise WorkerError(
                f"{self._subject} can be neither imported nor copied ({self._problem or error}); "
                'create it at the top level of a module on sys.path, and not below `if __name__ == "__main__":`'
            ) from None
