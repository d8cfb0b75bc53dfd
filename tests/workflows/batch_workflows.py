"""A workflow that collects events into a batch, the tasks that read it, and the ways to cut it short."""

from konik.sdk import Event, task, workflow
from tests.durations import HOUR, MINUTE

row, poke = Event("row", str, queue=100), Event("poke", int)


@task
def store(rows: list[str]) -> None: ...


@workflow
def drains() -> None:
    store(row.collect("k", quiet=HOUR))


def stored(cluster):
    return [each for call in cluster.calls if call[0] == "store" for each in call[1]]


def cut(cluster, run, how):
    if how == "poke":
        cluster.interrupt(run, poke, 0)
    elif how != "time":
        getattr(cluster, how)(run)
    cluster.skip(2 * MINUTE)


@task
def bill(count: int) -> None: ...
