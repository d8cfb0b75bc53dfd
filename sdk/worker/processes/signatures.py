"""Compares a child's tasks with its worker's. The files can change between their imports, as by a `git pull`.

While a child has an incompatible signature, the worker takes no calls of that task, logs an ERROR, and is not ready.
"""

from collections.abc import Iterable
from typing import Any

from konik.sdk.errors import KonikError, WorkerError
from konik.sdk.language.tasks import Task
from konik.sdk.lazy_imports import globals_of
from konik.sdk.registration import compatibility
from konik.sdk.registration.signatures import Signature


class Signatures:
    """The signatures for which the worker receives calls. Create it in the worker."""

    def __init__(self, tasks: Iterable[Task[Any]]) -> None:
        self._texts = {task.name: Signature.of(task).text() for task in tasks}
        self.problems = dict.fromkeys(self._texts, "")
        """The tasks that are not known to be compatible in this process, each with its reason after `compare`."""

    def compare(self, tasks: Iterable[Task[Any]]) -> None:
        """A child skips the tasks that its template has found compatible."""
        own = {task.name: task for task in tasks}
        self.problems = {name: text for name in self.problems if (text := _problem(self._texts[name], own.get(name)))}

    def require_any(self) -> None:
        """Raises WorkerError if this process could take no call at all."""
        if len(self.problems) == len(self._texts):
            raise WorkerError(refusal(self.problems))


def refusal(problems: dict[str, str]) -> str:
    changes = ", ".join(f"{name} ({problem})" for name, problem in problems.items())
    return f"these tasks have changed incompatibly since the worker imported them: {changes}. Restart the worker"


def _problem(expected: str, task: Task[Any] | None) -> str:
    if task is None or task.is_async:
        return "it was removed" if task is None else "it has become `async def`"
    globals_of(task.function)  # The worker's registration has imported these classes too.
    try:
        old, new = Signature.parse(expected), Signature.of(task)
    except KonikError as error:
        return str(error)
    return "" if old == new else "; ".join(each.text for each in compatibility.problems(old, new))
