"""Finds the tasks that a test has replaced in a module, as `mock.patch` and pytest's `monkeypatch` do.

A mock has no signature and no options, so the compiler gets the real task. The worker looks for the mock at each
attempt, so a patch may start or end while a cluster exists.
"""

import ast
import inspect
import linecache
import sys
from annotationlib import Format
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, wraps
from importlib.util import resolve_name
from types import FunctionType, ModuleType, NoneType
from typing import Any, NamedTuple, cast

from konik.sdk import Task, WorkflowFunction, source_files
from konik.sdk.language.tasks import defined_tasks
from konik.sdk.lazy_imports import if_importable
from konik.sdk.released_bytecode import all_names_in

type _Namespace = dict[str, Any]


class _Binding(NamedTuple):
    """A global name that stands for a task while it is not patched."""

    namespace: _Namespace
    name: str
    task: Task[Any]

    @property
    def mock(self) -> Any:
        value = if_importable(self.namespace.get(self.name))
        is_same_task = _is_a(value, Task) and value.name == self.task.name
        return value if callable(value) and not is_same_task else None


class Patches:
    """The names by which one cluster's workflows call their tasks."""

    def __init__(self) -> None:
        self._bindings: list[_Binding] = []

    @contextmanager
    def lifted(self, workflows: Iterable[Callable[..., Any]]) -> Generator[None]:
        """Puts the real tasks back for the length of the block, wherever these functions or their helpers name them."""
        found = list(_bindings_of(workflows))
        self._bindings += found
        patched = [(binding, mock) for binding in found if (mock := binding.mock) is not None]
        for binding, _ in patched:
            binding.namespace[binding.name] = binding.task
        try:
            yield
        finally:
            for binding, mock in patched:
                binding.namespace[binding.name] = mock

    def mock_of(self, task: Task[Any]) -> Callable[..., Any] | None:
        """Returns what stands in the task's place now, in a workflow's module or in its own."""
        bindings = [binding for binding in self._bindings if binding.task.function is task.function]
        if (home := _home_of(task)) is not None and _may_be_mock(home.mock, home.namespace, home.name):
            bindings.append(home)
        return next((mock for binding in bindings if (mock := binding.mock) is not None), None)


def calling(mock: Callable[..., Any], task: Task[Any]) -> Callable[..., Any]:
    """Returns a function that calls the mock. `patch` cannot see that a task is async, or that it returns nothing."""

    def kept(result: object) -> object:
        return None if task.returns in (None, NoneType) else result

    @wraps(task.function)
    def call(*args: Any, **kwargs: Any) -> object:
        return kept(mock(*args, **kwargs))

    @wraps(task.function)
    async def call_async(*args: Any, **kwargs: Any) -> object:
        result = mock(*args, **kwargs)
        return kept(await result if inspect.isawaitable(result) else result)

    return call_async if task.is_async or inspect.iscoroutinefunction(mock) else call


def _is_a(value: object, kind: type) -> bool:
    """A mock with a spec passes `isinstance`."""
    return issubclass(type(value), kind)


def _may_be_mock(value: object, namespace: _Namespace, name: str) -> bool:
    """Whether the value is a callable other than Konik's, and than the module's own definition of this name."""
    if not callable(value) or _is_a(value, Task) or _is_a(value, WorkflowFunction) or _is_a(value, type):
        return False
    module = str(getattr(value, "__module__", ""))
    is_own = (module, getattr(value, "__qualname__", None)) == (namespace.get("__name__"), name)
    return not is_own and not module.startswith("konik.")


def _home_of(task: Task[Any]) -> _Binding | None:
    """Returns the name of a task's `def`, if that is at the top level of its module."""
    function = inspect.unwrap(task.function)
    if type(function) is not FunctionType or function.__qualname__ != function.__name__:
        return None
    return _Binding(function.__globals__, function.__name__, task)


def _bindings_of(workflows: Iterable[Callable[..., Any]]) -> Iterator[_Binding]:
    """Follows the names in the code, through the user's modules, functions, classes and child workflows."""
    pending: list[object] = list(workflows)
    packages = {str(workflow.__module__).partition(".")[0] for workflow in pending}
    seen = set[int]()

    def is_users(module: object) -> bool:
        package = str(module).partition(".")[0]
        return package in packages or (package != "konik" and not source_files.is_library(str(module)))

    for value in pending:
        if id(value) in seen:
            continue
        seen.add(id(value))
        if type(value) is FunctionType and is_users(value.__module__):
            for namespace, name in _globals_named(value, is_users):
                if (task := _task_at(namespace, name)) is not None:
                    yield _Binding(namespace, name, task)
                else:
                    pending.append(if_importable(namespace[name]))
        pending += _code_inside(value, is_users)


def _code_inside(value: Any, is_users: Callable[[object], bool]) -> list[object]:
    if _is_a(value, WorkflowFunction):
        return [value.function]
    if type(value) in (staticmethod, classmethod):
        return [value.__func__]
    if type(value) is dict:  # It may be a table of functions.
        return [item for item in value.values() if callable(item)]
    if type(value) is FunctionType and is_users(value.__module__):
        inside: list[object] = []
        with suppress(Exception):  # An annotation can be any expression. The compiler reports it.
            inside += inspect.get_annotations(value, format=Format.FORWARDREF).values()
        for cell in value.__closure__ or ():
            with suppress(ValueError):  # The variable is still unassigned.
                inside.append(cell.cell_contents)
        return inside
    if _is_a(value, type):
        return [*vars(value).values(), *value.__bases__] if is_users(value.__module__) else []
    return [type(value)]


def _globals_named(function: FunctionType, is_users: Callable[[object], bool]) -> Iterator[tuple[_Namespace, str]]:
    """Yields the function's globals, and the members of the modules that it names or imports."""
    names = dict.fromkeys(all_names_in(function.__code__))
    namespaces = [function.__globals__]
    modules = [sys.modules.get(name) for name in names]
    for namespace in namespaces:
        for name in filter(namespace.__contains__, names):
            yield namespace, name
            modules.append(if_importable(namespace[name]))
        for module in modules:
            if type(module) is ModuleType and is_users(module.__name__):
                if not any(known is vars(module) for known in namespaces):
                    namespaces.append(vars(module))


def _task_at(namespace: _Namespace, name: str, importers: tuple[int, ...] = ()) -> Task[Any] | None:
    """Returns the task that a name stands for, or would stand for without its patch."""
    value: Any = if_importable(namespace.get(name))
    if _is_a(value, Task):
        return cast("Task[Any]", value)
    if id(namespace) in importers or not _may_be_mock(value, namespace, name):
        return None
    source = "".join(linecache.getlines(namespace.get("__file__") or ""))
    for module, original in _imports_of(source, namespace.get("__package__")).get(name, ()):
        imported = sys.modules.get(module)
        task = None if imported is None else _task_at(vars(imported), original, (*importers, id(namespace)))
        if task is not None:
            return task
    for defined in defined_tasks()[::-1]:
        if defined.__name__ == name and (home := _home_of(defined)) is not None and home.namespace is namespace:
            return defined
    return None


@cache
def _imports_of(source: str, package: str | None) -> dict[str, list[tuple[str, str]]]:
    """Returns the module and the original name for each name that a `from … import` binds."""
    found: dict[str, list[tuple[str, str]]] = {}
    with suppress(SyntaxError, ImportError):  # The file may have changed, or run as a script.
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.ImportFrom):
                module = resolve_name("." * node.level + (node.module or ""), package)
                for alias in node.names:
                    found.setdefault(alias.asname or alias.name, []).append((module, alias.name))
    return found
