"""Imports what a command names as MODULE[:NAME], FILE.py[:NAME] or FOLDER[:NAME]."""

import importlib
import importlib.util
import os
import sys
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import ModuleType
from typing import Any

from konik.sdk.cli import django_project, sources
from konik.sdk.cli.errors import UsageError
from konik.sdk.language.primitives import Event
from konik.sdk.language.tasks import Task
from konik.sdk.language.webhooks import Webhook
from konik.sdk.lazy_imports import if_importable, imported, is_lazy
from konik.sdk.registration import tasks as task_registration
from konik.sdk.source_files import is_stub, users_line
from konik.sdk.workflow_function import WorkflowFunction


@dataclass(frozen=True)
class Loaded:
    """The modules of one argument, and the name after its colon, if any."""

    location: str
    name: str
    modules: list[ModuleType]

    def globals(self, kind: type[Any]) -> list[Any]:
        """Returns the modules' objects of a class, also imported ones."""
        return self._objects(kind, _unless_lazy_module)

    def _objects(self, kind: type[Any], read: Callable[[Any], Any] = lambda value: value) -> list[Any]:
        values = (read(value) for module in self.modules for value in list(vars(module).values()))
        # `isinstance` would evaluate lazy objects, such as Django's.
        return [value for value in values if issubclass(type(value), kind)]

    def _imported(self, value: object) -> object:
        with _importing(self.location):
            return imported(value)

    def named(self) -> object:
        """Returns the object that the argument names, or None."""
        return next((value for value in self._named_objects() if value is not None), None)

    def _named_objects(self) -> list[object]:
        return [self._imported(vars(module).get(self.name)) for module in self.modules]

    def own(self, kind: type[Any]) -> list[Any]:
        """Returns the named workflow or task, or else those that the modules define."""
        if self.name:
            found = self._named_objects()
        else:
            names = {module.__name__ for module in self.modules}
            found = [each for each in self._objects(kind) if each.function.__module__ in names]
        return list({id(each): each for each in found if isinstance(each, kind)}.values())

    def events_with_webhooks(self) -> list[Event[Any]]:
        """Returns those of the modules, which no workflow need use, unless the argument names one object."""
        events = [] if self.name else [*self.globals(Event), *(webhook.event for webhook in self.globals(Webhook))]
        return [event for event in events if event._webhooks]  # pyright: ignore[reportPrivateUsage]

    def served(self, kind: type[Any]) -> list[Any]:
        """Like `own`, but a module that defines nothing stands for what it imports."""
        if self.name and self.named() is None:
            raise UsageError(f"{self.location} has no {self.name}")
        if self.name or self.own(WorkflowFunction) or self.own(Task):
            return self.own(kind)
        return self._objects(kind, self._imported)


def _unless_lazy_module(value: object) -> object:
    """`lazy import torch` stays lazy. Under `-X lazy_imports=all`, `import hooks` may be meant to declare a webhook."""
    is_module = is_lazy(value) and "." not in repr(value)  # A proxy shows its path only there.
    return value if is_module and sys.get_lazy_imports() != "all" else if_importable(value)


def workflows_in(where: str) -> list[WorkflowFunction[..., object]]:
    """Returns the workflow functions that a module or a folder defines, or the one that is named. Raises UsageError."""
    return _workflows(load(where))


def deployed_in(loaded: Loaded) -> tuple[list[WorkflowFunction[..., object]], list[Task[Any]]]:
    """Like `workflows_in`, and also returns the tasks that have a body. Either list may be empty."""
    tasks = {each.name: each.declared for each in loaded.own(Task) if not task_registration.is_stub(each)}
    for task in tasks.values():
        task.definition()  # A mistake in a signature must stop the deploy before it changes anything.
    needs_workflow = loaded.own(WorkflowFunction) or not (tasks or loaded.events_with_webhooks())
    return _workflows(loaded) if needs_workflow else [], list(tasks.values())


def _workflows(loaded: Loaded) -> list[WorkflowFunction[..., object]]:
    if not (own := loaded.own(WorkflowFunction)):
        advice = "write @workflow above a function"
        if any(hasattr(module, "__path__") for module in loaded.modules) and not _is_folder(loaded.location):
            advice += f", or search the package's files with {loaded.location.replace('.', '/')}/"
        raise UsageError(f"{loaded.location} has no {loaded.name or 'workflow'}; {advice}")
    require_distinct(own)
    return own


def require_distinct(workflows: Sequence[WorkflowFunction[..., Any]]) -> None:
    """Raises UsageError if two modules have workflows of one name, of which only the last would be current."""
    modules: dict[str, str] = {}
    for each in (x for x in workflows if not is_stub(x.function)):
        if (first := modules.setdefault(each.name, each.function.__module__)) != each.function.__module__:
            raise UsageError(
                f"{first} and {each.function.__module__} both have a workflow named {each.name}; "
                "rename one with @workflow(name='…'), or name one module"
            )


def load(where: str) -> Loaded:
    """Imports the modules of an argument, after setting up the Django project that they are in. Raises UsageError."""
    location, name = _split(where)
    if (is_file := location.lower().endswith(".py")) and not Path(location).expanduser().is_file():
        raise UsageError(f"there is no file {Path(location).expanduser()}")
    django_project.set_up(_folder_of(location))
    if not is_file and _is_folder(location):
        return Loaded(location, name, [_import(str(file)) for file in sources.defining_files(_folder_of(location))])
    return Loaded(location, name, [_import(location)])


def folders_of(places: Iterable[str]) -> set[Path]:
    """Returns the folders that hold the code of these arguments, without importing it."""
    folders = {Path.cwd(), *(_folder_of(_split(place)[0]) for place in places)}
    folders |= {root for folder in folders if (root := django_project.root_above(folder)) is not None}
    return {folder for folder in folders if folder.is_dir() and folders.isdisjoint(folder.parents)}


def _split(where: str) -> tuple[str, str]:
    location, colon, name = where.rpartition(":")
    # The colon may belong to a drive: C:\shop\orders.py
    return (location, name) if colon and name.isidentifier() else (where, "")


def _is_folder(location: str) -> bool:
    """A bare name, such as `shop`, is a module or a package if there is one."""
    path = Path(location).expanduser()
    is_module = location.isidentifier() and (path / "__init__.py").is_file()
    return path.is_dir() and not is_module and not Path(f"{location}.py").is_file()


def _folder_of(location: str) -> Path:
    path = Path(os.path.abspath(Path(location).expanduser()))
    return path if _is_folder(location) else path.parent


def _import(location: str) -> ModuleType:
    file = _file_of(location)
    if not file.is_file() and not all(part.isidentifier() or "-" in part for part in location.split(".")):
        raise UsageError(f"there is no file, folder or module {location}")
    with _importing(location):
        if file.is_file():
            return _import_file(Path(os.path.abspath(file)))
        sys.path.insert(0, "")
        return importlib.import_module(location)


def _file_of(location: str) -> Path:
    return Path(location if location.lower().endswith(".py") else f"{location}.py").expanduser()


@contextmanager
def _importing(location: str) -> Generator[None]:
    """Turns an error of the application's code into a UsageError with its line."""
    file = _file_of(location)
    try:
        yield
    except (Exception, SystemExit) as error:
        if isinstance(error, ModuleNotFoundError) and f"{location}.".startswith(f"{error.name}."):
            raise UsageError(f"there is no module {error.name!r} here") from error
        reason = f"{type(error).__name__}: {getattr(error, 'msg', error)}"
        raise UsageError(f"{users_line(error) or file}: {reason}{_advice(error, file)}") from error


def _advice(error: BaseException, file: Path) -> str:
    if type(error).__name__ in ("AppRegistryNotReady", "ImproperlyConfigured") and not django_project.is_set_up():
        return f" (no Django settings were found; set {django_project.SETTINGS})"
    if type(error) is ImportError and error.name is None and file.is_file() and sources.relative_depth(file):
        return " (a relative import needs a package whose folders and file have valid, unused module names)"
    return ""


def _import_file(file: Path) -> ModuleType:
    """Imports a file under its own name, unless another module has that name, as with `email.py`.

    A file in a package gets its dotted name, which is the one that workers know its classes by.
    """
    if (found := sources.module_of(file, Path.cwd())) is not None:
        root, name = found
        if _is_free_package(name.partition(".")[0], root):
            sys.path.insert(0, str(root))
            sys.path.append(str(file.parent))  # The file may import its neighbours by their bare names.
            return importlib.import_module(name)
    name = file.stem
    if name.isidentifier() and file.suffix == ".py" and _is_free(name, file):
        sys.path.insert(0, str(file.parent))
        return importlib.import_module(name)
    sys.path.append(str(file.parent))  # Last, so that the file does not hide the other module.
    name = "_konik_" + "".join(letter if letter.isalnum() else "_" for letter in name)
    loader: Any = SourceFileLoader(name, str(file))  # The stubs require `load_module`, which Python 3.15 has dropped.
    spec = importlib.util.spec_from_loader(name, loader)
    assert spec is not None and spec.loader is not None
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def _is_free(name: str, file: Path) -> bool:
    if name in sys.modules:
        origin = getattr(sys.modules[name], "__file__", None)
    elif name in sys.stdlib_module_names:
        return False
    elif (spec := importlib.util.find_spec(name)) is None:
        return True
    else:
        origin = spec.origin
    return origin is not None and Path(origin).resolve() == file.resolve()


def _is_free_package(name: str, root: Path) -> bool:
    if (own := root / name / "__init__.py").is_file():
        return _is_free(name, own)
    if name in sys.modules:
        return str(root / name) in getattr(sys.modules[name], "__path__", ())
    return (spec := importlib.util.find_spec(name)) is None or spec.origin is None
