"""Workflows whose runs fail alike, and the versions that fix them."""

from datetime import timedelta

from konik.sdk import Failure, task, undo, workflow
from konik.testing import Cluster

HOLD = timedelta(days=3)


class Declined(Failure):
    pass


@task
def look_up() -> int:
    return 120


@task
def close() -> None: ...


@task
def check() -> None: ...


@workflow(hold_failures=HOLD)
def share(seats: int, note: str = "") -> int:
    if seats < 0:
        raise Declined()
    price = look_up()
    undo(close)
    return price // seats


@workflow(name="share", hold_failures=HOLD)
def checked_share(seats: int, note: str = "") -> int:
    check()
    price = look_up()
    undo(close)
    return price // max(seats, 1)


@workflow(name="total")
def old_total(steps: int) -> int:
    total = 0
    for _ in range(steps):
        total += look_up()
    return total // 0


@workflow(name="total")
def fixed_total(steps: int) -> int:
    total = 0
    for _ in range(steps):
        total += look_up()
    return total


def with_runs(flow, *inputs):
    cluster = Cluster(flow, retries=False)
    for number, each in enumerate(inputs):
        cluster.start(flow.options(id=f"run-{number}"), each)
    return cluster
