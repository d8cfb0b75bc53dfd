"""Django's tasks framework: `django.tasks`, its backport `django_tasks`, or both in one project."""

import sys
from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

import django
from django.conf import settings

from konik.sdk import versions
from konik.sdk.lazy_imports import known_module

if TYPE_CHECKING:
    from django_tasks import base

_TESTED: Final = {"django_tasks": {"django-tasks": "0.12.0"}, "django.tasks": {"django": "6.1.4"}}


class Framework:
    """One of the two packages. Each has its own classes, signals, errors and instances of the backends."""

    def __init__(self, package: str) -> None:
        with versions.checked(_TESTED[package], f"{package}.base:TaskResultStatus.SUCCESSFUL"):
            self.base, self.exceptions, self.signals = (
                import_module(f"{package}.{name}") for name in ("base", "exceptions", "signals")
            )
        self.backends = import_module(package).task_backends
        self.backend_class = import_module(f"{package}.backends.base").BaseTaskBackend
        self.invalid_task: type[Exception] = (
            getattr(self.exceptions, "InvalidTask", None) or self.exceptions.InvalidTaskError
        )


def _packages() -> list[str]:
    if django.VERSION < (6,):
        return ["django_tasks"]
    has_backport = settings.configured and "django_tasks" in settings.INSTALLED_APPS
    return ["django_tasks", "django.tasks"] if has_backport else ["django.tasks"]


FRAMEWORKS: Final = [Framework(each) for each in _packages()]
_TASK_CLASSES: Final = tuple(each.base.Task for each in FRAMEWORKS)

if TYPE_CHECKING:
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.utils import normalize_json
else:
    base, BaseTaskBackend = FRAMEWORKS[0].base, FRAMEWORKS[0].backend_class
    normalize_json = base.normalize_json

__all__ = ["BaseTaskBackend", "base", "normalize_json"]


def framework_of(task: base.Task[..., Any]) -> Framework:
    return next((each for each in FRAMEWORKS if isinstance(task, each.base.Task)), FRAMEWORKS[0])


def declared(path: str) -> base.Task[..., Any] | None:
    """Returns the task with this dotted path. Its module must be one that the program imports."""
    module, _, name = path.rpartition(".")
    found = getattr(known_module(module), "__dict__", {}).get(name)
    return found if _is_task(found) else None


def declarations() -> dict[str, base.Task[..., Any]]:
    """Returns the imported tasks, under each path that `declared` accepts."""
    modules = ((name, vars(each).copy()) for name, each in sys.modules.copy().items() if type(each) is ModuleType)
    return {f"{module}.{name}": each for module, names in modules for name, each in names.items() if _is_task(each)}


def _is_task(value: object) -> bool:
    return issubclass(type(value), _TASK_CLASSES)  # `isinstance` would evaluate a lazy object.
