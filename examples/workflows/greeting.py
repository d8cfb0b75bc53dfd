"""A task with a masked input and a log line, and a workflow with a default input."""

from typing import Annotated

from konik.sdk import Var, task, task_context, workflow


@task
def greet(name: Annotated[str, Var(masked=True)]) -> str:
    task_context().log(
        f"attempt {task_context().attempt_number}"
    )  # Readers see neither the name nor the result or the log.
    return f"Hello, {name}!"


@workflow
def greeting(name: str = "you there") -> str:
    return greet(name)
