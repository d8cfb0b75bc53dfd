"""A task with a masked input and a log line, and a workflow with a default input."""

from typing import Annotated

from konik.sdk import Var, task, task_context, workflow

Private = Annotated[str, Var(masked=True)]


@task
def greet(name: Private) -> str:
    # Readers see neither the name nor the result or the log.
    task_context().log(f"attempt {task_context().attempt_number}")
    return f"Hello, {name}!"


@workflow
def greeting(name: Private = "you there") -> str:
    return greet(name)
