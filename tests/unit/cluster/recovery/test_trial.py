"""The number of runs that a trial restore reports."""

from contextlib import closing

import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster.data_directory import STATE_DIRECTORY
from konik.cluster.partitions import layout
from konik.cluster.partitions.split import forker
from konik.cluster.recovery.trial import _count_runs, try_restore
from konik.sdk import Workflow
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing, slots
from tests.unit.cluster.partitions import forking
from tests.unit.cluster.recovery.backup_making import backup_of, state
from tests.unit.cluster.recovery.partition_making import stored


def test_runs_of_all_tenants_count_and_an_early_event_does_not(tmp_path):
    with closing(state(tmp_path)) as store:
        for tenant, id in (("a", "run"), ("a", "run_child"), ("b", "run"), ("b", "not-started")):
            store.put(keys.wf_run_by_text(tenant, id) + keys.PART_EXTERNAL_EVENT, b"x")
            if id != "not-started":
                store.put(keys.wf_run_by_text(tenant, id) + keys.PART_WF_RUN, b"x")
        file = backup_of(store, tmp_path / "backup")
    assert try_restore(file, (), tmp_path, lambda *_: lambda *_: None)[1] == 3


@pytest.mark.slow
@pytest.mark.asyncio
async def test_a_half_of_a_split_counts_only_its_own_runs(tmp_path, unused_tcp_port, monkeypatch):
    monkeypatch.setattr(forker, "CHECK_SECONDS", 0.01)
    async with forking.Parent(forking.settings(tmp_path / "data", unused_tcp_port), pytest.fail) as parent:
        await parent.call("PutWfSpec", Workflow("nap", lambda wf: wf.sleep(3600)).compile())
        for number in range(10):
            await parent.call("RunWf", RunWfRequest(wf_spec_name="nap", id=f"run-{number}"))
        await parent.begin()
        await parent.run_until(parent.has_child)
    with stored(parent.config, 1) as store:
        runs = {key[: keys.end_of_wf_run(key)] for key, _ in store.scan(keys.WF_RUN, keys.after(keys.WF_RUN))}
        own = sum(routing.owns(store, slots.of_key(run)) for run in runs)
    assert 0 < _count_runs(layout.data_directory(parent.config, 1) / STATE_DIRECTORY) == own < len(runs)
