"""Adds the call that should become a task to a refusal deep inside helper functions."""

import ast
import inspect
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import PurePath

from konik.sdk.compiler.source import Source, source_of
from konik.sdk.compiler.translation.libraries import FOLDERS
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.errors import WorkflowError, WorkflowSyntaxError
from konik.sdk.language.limits import Limit
from konik.sdk.language.primitives import Callee, Event, Failure, WorkflowEvent
from konik.sdk.language.tasks import Task


@contextmanager
def naming_the_call(helper: Source, call: ast.AST, to: Translator) -> Generator[None]:
    """Of the helpers on the way to a refusal, it names the outermost one that needs no workflow."""
    caller = to.context.scope.source
    try:
        yield
    except WorkflowSyntaxError as error:
        is_deep = not helper.contains(error) and not caller.contains(error)
        is_outermost = caller.function is to.workflow or _needs_workflow(caller, set())
        if not is_deep or not is_outermost or _needs_workflow(helper, set()):
            raise
        name, place = helper.function.__name__, f"{PurePath(caller.file).name}:{getattr(call, 'lineno', 1)}"
        advice = f"The workflow gets here through {name}() at {place}, so making {name} a @task is enough"
        raise WorkflowSyntaxError(f"{error.msg}. {advice}", error.args[1]) from None


def _needs_workflow(source: Source, seen: set[object]) -> bool:
    """Whether the function, or one that it names, names a task, a workflow or another step."""
    seen.add(source.function)
    for node in ast.walk(source.tree):
        named = source.outside.get(node.id) if isinstance(node, ast.Name) else None
        if isinstance(named, Task | Callee | Event | WorkflowEvent | Limit):
            return True
        if inspect.isfunction(named) and named not in seen:
            if named.__module__ == Failure.__module__:
                return True
            with suppress(WorkflowError):
                if not named.__code__.co_filename.startswith(FOLDERS) and _needs_workflow(source_of(named), seen):
                    return True
    return False
