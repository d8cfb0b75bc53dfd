"""Sets Django up before a command imports the modules of a Django project, whose models cannot be imported sooner."""

import ast
import importlib.util
import os
import sys
from pathlib import Path
from typing import Any

lazy from django.conf import settings
lazy from django.utils.module_loading import autodiscover_modules

from konik.sdk.cli.errors import UsageError
from konik.sdk.language.tasks import Task
from konik.sdk.source_files import users_line

SETTINGS = "DJANGO_SETTINGS_MODULE"
_BACKEND = "konik.sdk.django"


def root_above(folder: Path) -> Path | None:
    """Returns the nearest folder with Django's manage.py, without leaving a repository."""
    for each in (folder, *folder.parents):
        if (script := each / "manage.py").is_file() and b"django" in script.read_bytes():
            return each
        if (each / ".git").exists():
            break
    return None


def set_up(folder: Path) -> None:
    """Loads the settings that the variable names, or else those of the manage.py above the folder. Raises UsageError.

    It does nothing outside a Django project, or if the variable is empty.
    """
    root, named = root_above(folder), os.environ.get(SETTINGS)
    if is_set_up() or named == "" or importlib.util.find_spec("django") is None:
        return
    if named is None and root is not None:
        named = _default_settings(root / "manage.py")
    if named is None:
        return
    sys.path.insert(0, str(root or Path.cwd()))
    os.environ[SETTINGS] = named
    try:
        import django

        django.setup()
    except Exception as error:
        raise UsageError(
            f"the Django project with the settings {named} cannot be loaded: {_described(error)}. "
            f"Set {SETTINGS} to other settings, or to an empty string if your module does not need Django"
        ) from error


def is_set_up() -> bool:
    return "django.apps" in sys.modules and bool(sys.modules["django.apps"].apps.ready)


def framework_tasks(queues: list[str] | None) -> list[Task[Any]]:
    """Returns the tasks that serve Django's tasks framework, if Konik is one of its backends. Raises UsageError."""
    if not is_set_up():
        return []

    # The settings do not name the module if they have a subclass of the backend, but its tasks have imported it.
    if _BACKEND not in sys.modules and _BACKEND not in repr(getattr(settings, "TASKS", None)):
        return []
    try:
        from konik.sdk.django import served_tasks

        autodiscover_modules("tasks")
        return served_tasks(queues)
    except Exception as error:
        raise UsageError(f"the Django project's tasks cannot be loaded: {_described(error)}") from error


def _described(error: Exception) -> str:
    return ": ".join(filter(None, [users_line(error), type(error).__name__, str(error)]))


def _default_settings(script: Path) -> str | None:
    """Reads the `os.environ.setdefault` that `startproject` writes. Running the script would run a command."""
    try:
        tree = ast.parse(script.read_bytes())
    except SyntaxError, ValueError:
        return None
    for node in ast.walk(tree):
        match node:
            case ast.Call(args=[ast.Constant(name), ast.Constant(str(module))]) if name == SETTINGS:
                return module
            case _:
                pass
    return None
