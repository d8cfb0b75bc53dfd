"""Asks a cluster of real processes for its health, as `konik health` does."""

import asyncio
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from konik.api.pb.cluster_pb2 import HealthReport
from konik.sdk import Client
from konik.sdk.admin.health import cluster_health
from tests.polling import eventually

SECONDS_MAX = 90.0
PAUSE_SECONDS = 0.3


def health(addresses: Sequence[str]) -> HealthReport:
    async def ask() -> HealthReport:
        async with Client(list(addresses)) as client:
            return await cluster_health(client)

    return asyncio.run(ask())


def names(report: HealthReport) -> set[str]:
    """Returns each problem as its kind, followed by its partition and its nodes if it has any."""
    return {
        " ".join([each.kind, *([str(each.partition)] if each.HasField("partition") else []), *each.nodes])
        for each in report.problems
    }


def until_problems(addresses: Sequence[str], *expected: str) -> HealthReport:
    """Waits until the cluster has exactly these problems, and no node is restarting."""
    reports = []

    def look() -> bool:
        reports.append(health(addresses))
        return names(reports[-1]) == set(expected) and not reports[-1].restarting

    eventually(look, f"the problems are {expected}", SECONDS_MAX, lambda: str(reports[-1]), PAUSE_SECONDS)
    return reports[-1]


@contextmanager
def staying_healthy(addresses: Sequence[str], *, asserts: bool = True) -> Iterator[list[HealthReport]]:
    """Keeps asking during the block, and asserts that no answer has a problem. Yields the growing list of answers."""
    reports, errors, over = list[HealthReport](), list[Exception](), threading.Event()

    def watch() -> None:
        while not over.wait(PAUSE_SECONDS):
            try:
                reports.append(health(addresses))
            except Exception as error:
                errors.append(error)

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield reports
    finally:
        over.set()
        watcher.join()
    assert reports and not errors, errors
    said = [each.message for report in reports for each in report.problems]
    assert not (asserts and said), said
