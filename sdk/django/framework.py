"""Django's tasks framework: `django.tasks`, or its backport `django_tasks` if the project uses that."""

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

import django
from django.conf import settings

if TYPE_CHECKING:
    from django_tasks import base, exceptions, signals, task_backends
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.exceptions import InvalidTaskError as InvalidTask
    from django_tasks.utils import normalize_json
else:
    _is_backport = django.VERSION < (6,) or (settings.configured and "django_tasks" in settings.INSTALLED_APPS)
    _package = "django_tasks" if _is_backport else "django.tasks"
    base, exceptions, signals = (import_module(f"{_package}.{name}") for name in ("base", "exceptions", "signals"))
    task_backends = import_module(_package).task_backends
    BaseTaskBackend = import_module(f"{_package}.backends.base").BaseTaskBackend
    InvalidTask = exceptions.InvalidTaskError if _is_backport else exceptions.InvalidTask
    normalize_json = base.normalize_json

__all__ = ["BaseTaskBackend", "InvalidTask", "base", "exceptions", "normalize_json", "signals", "task_backends"]


def declared(path: str) -> "base.Task[..., Any] | None":
    """Returns the task with this dotted path. It imports nothing, because an import runs the module's code."""
    module, _, name = path.rpartition(".")
    found = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    return found if issubclass(type(found), base.Task) else None  # `isinstance` would evaluate a lazy object.
