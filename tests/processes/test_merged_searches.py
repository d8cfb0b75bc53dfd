"""Searches and live views on a real node, while it grows from one partition to three and while one of them hangs."""

import asyncio
from pathlib import Path

import pytest

from konik.sdk import Client, Workflow
from tests.processes.commands import konik_split
from tests.processes.http_calls import Events, post
from tests.processes.partitioned import PartitionedCluster, children_of

pytestmark = pytest.mark.slow

RUNS_PER_PHASE = 12


def register(address: str) -> None:
    async def run() -> None:
        async with Client(address) as client:
            await Workflow("idle", lambda thread: thread.sleep(3600)).register(client)

    asyncio.run(run())


def start_runs(http: str, phase: int) -> list[dict[str, str]]:
    """Returns the runs' ids, which sort in the order of their start."""
    ids = [f"run-{phase}-{number:02}" for number in range(RUNS_PER_PHASE)]
    return [post(http, "RunWf", {"wfSpecName": "idle", "id": id}).json["id"] for id in ids]


def test_a_live_view_and_a_bookmark_survive_two_splits(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=1) as cluster:
        (node,) = cluster.bootstrap().nodes
        http = cluster.http[node.name]
        register(node.client)
        runs = start_runs(http, 0)
        first = post(http, "SearchWfRun", {"limit": 5}).json
        with Events(http, "SearchWfRun", {}) as view:

            def is_complete(page: dict[str, list[dict[str, str]]]) -> bool:
                """Partitions report their new runs independently, but no earlier run may be missing or repeated."""
                shown = [run for run in runs if run in page["results"] or run in runs[:-RUNS_PER_PHASE]]
                assert page["results"] == shown
                return page["results"] == runs

            for parent in (0, 1):
                assert konik_split(node.client, parent).returncode == 0
                runs += start_runs(http, parent + 1)
                view.until(is_complete)
        assert first["results"] + post(http, "SearchWfRun", {"bookmark": first["bookmark"]}).json["results"] == runs


def test_a_search_names_a_partition_that_hangs_and_is_whole_again_afterwards(tmp_path: Path) -> None:
    with PartitionedCluster(tmp_path, size=1, partitions=2) as cluster:
        (node,) = cluster.bootstrap().nodes
        http, child = cluster.http[node.name], children_of(node)[1]
        register(node.client)
        runs = start_runs(http, 0)
        child.suspend()
        try:
            refusal = post(http, "SearchWfRun", {}, {"connect-timeout-ms": "5000"}).json
        finally:
            child.resume()
        assert refusal["code"] == "unavailable" and "partition 1 cannot answer" in refusal["message"]
        assert post(http, "SearchWfRun", {}).json["results"] == runs
