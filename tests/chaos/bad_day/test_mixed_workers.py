"""Today's workers, those of the last release and those of LittleHorse take the calls of one task."""

import asyncio
from pathlib import Path

import pytest
from littlehorse.worker import WorkerContext

from konik.sdk import SyncClient
from tests.chaos.bad_day.held_tasks import hold_a_slot
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster
from tests.processes.published_client import PublishedClient
from tests.releases.history import release

JOBS = 60
"""More than all workers have slots, so that each must get some."""


@pytest.mark.slow
@pytest.mark.parametrize("partitions", [1, 2])
def test_each_kind_of_worker_gets_jobs_and_each_job_runs_once(ledger, start_worker, tmp_path, partitions):
    async def of_littlehorse(file: str, context: WorkerContext) -> str:
        ledger.write("start", worker="littlehorse", call=context.wf_run_id.id)
        while not Path(file).exists():
            await asyncio.sleep(0.05)
        return "littlehorse"

    file = tmp_path / "released"
    with PartitionedCluster(tmp_path / "nodes", 1, partitions) as cluster:
        [address] = cluster.bootstrap().addresses
        start_worker(cluster, "threads")
        start_worker(cluster, "released", konik=[str(release().konik)])
        start_worker(cluster, "processes", "--processes", "2")
        with PublishedClient(address) as published, SyncClient(address) as client:
            published.work(of_littlehorse, hold_a_slot.name)
            runs = client.start_many(hold_a_slot, [(str(file),)] * JOBS)
            kinds = {"threads", "processes", "released", "littlehorse"}
            eventually(lambda: {each["worker"] for each in ledger.read("start")} == kinds, "each worker has a job")
            file.touch()
            results = [(run.id, run.result(60)) for run in runs]
    assert sorted((each["call"], each["worker"]) for each in ledger.read("start")) == sorted(results)
