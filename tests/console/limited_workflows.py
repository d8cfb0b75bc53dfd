"""A workflow that waits for a limit, and a task that no workflow calls."""

from konik.sdk import Event, Limit, task, workflow

imports, done = Limit("imports", concurrent=1), Event("done", str)


@workflow
def sync(customer: str, priority: int = 0) -> None:
    with imports(customer, priority=priority):
        done.wait(customer)


@task
def unused() -> None:
    pass
