"""Runs whose first attempt a worker holds or has lost, with and without a lock."""

from datetime import timedelta

from konik.sdk import Limit, task, workflow
from tests.engine.workers.fleet import Worker, pass_time, stored, unserved

lock, few = Limit("lock", concurrent=1), Limit("few", concurrent=2)


@task(timeout=timedelta(seconds=60), retries=1)
def export() -> str:
    return "unused"


@workflow
def locked() -> str:
    with lock:
        return export()


@workflow
def twice() -> str:
    return export() + export()


def running(target=export):
    """Returns a cluster, a run, the worker that has its first attempt, and that attempt."""
    cluster = unserved(locked, twice)
    run, worker = cluster.start(target), Worker(cluster, "export")
    return cluster, run, worker, worker.poll()[0]


def lost(target=export):
    cluster, run, worker, first = running(target)
    worker.disconnect()
    pass_time(cluster, 15)
    return cluster, run, worker, first


def statuses(cluster, task):
    return [each.status for each in stored(cluster, task).attempts]
