"""The samples that `make benchmark` takes of running servers."""

import os

import pytest

from konik.bench.comparison import sampling, servers
from konik.bench.load import STEPS
from konik.bench.scenarios import throughput
from konik.bench.workers import Protocol
from konik.bench.workloads import Workload
from konik.sdk.errors import SettingError
from tests.engine import declined_commands


@pytest.mark.parametrize("case", declined_commands.CASES)
def test_the_commands_that_stand_for_the_general_path_still_take_it(case):
    declined_commands.prepared(case, count=1)()


def test_littlehorse_is_given_by_lists_with_commas_or_spaces():
    pid = os.getpid()
    found = servers.running("a:1, b:2", f"{pid}\n{pid},")
    assert (found.addresses, found.pids) == (["a:1", "b:2"], [pid])
    assert servers.running("", "") is None


@pytest.mark.parametrize(
    ("addresses", "pids", "cause"),
    [
        ("a:1", "", "give both"),
        ("", "1", "give both"),
        ("a:1", "java", "id java"),
        ("a:1", "99999999", "no process"),
    ],
)
def test_a_wrong_description_of_littlehorse_is_refused(addresses, pids, cause):
    with pytest.raises(SettingError, match=cause):
        servers.running(addresses, pids)


@pytest.fixture
def small(miniature, monkeypatch):
    for name, value in {"IN_FLIGHT": 4, "MANY_POLLS": sampling.Polling(2), "RAMP_UP_S": 0.0}.items():
        monkeypatch.setattr(sampling, name, value)
    return servers.Servers([node.address for node in miniature.nodes], [os.getpid()], servers.ANONYMOUS)


@pytest.mark.asyncio
@pytest.mark.parametrize("protocol", Protocol)
async def test_a_sample_leaves_no_workflow_unfinished(small, miniature, protocol):
    found = await sampling.sample(small, protocol, Workload(), seconds=0.3, latency_runs=2)
    assert found.cpu_ms_per_task > 0 and 0 < found.latency_p50_ms <= found.latency_p99_ms
    assert {len(run.tasks) for run in miniature.engine.runs.values()} == {STEPS}


@pytest.mark.asyncio
async def test_a_blocking_poll_gets_no_task_before_its_report_is_stored(small, monkeypatch):
    held, most = set(), []
    do, stored = throughput.Load.do, throughput.Load.stored

    def on_task(load, task, address):
        held.add(id(report := do(load, task, address)))
        most.append(len(held))
        return report

    monkeypatch.setattr(throughput.Load, "do", on_task)
    monkeypatch.setattr(throughput.Load, "stored", lambda load, report: held.remove(id(report)) or stored(load, report))
    await sampling.window(small, Protocol.LITTLEHORSE, Workload(), 0.3, 6, sampling.Polling(1, blocks=True))
    assert max(most) <= len(small.addresses)


@pytest.mark.asyncio
async def test_a_lost_workflow_invalidates_the_sample(small, miniature, monkeypatch):
    monkeypatch.setattr(sampling, "FINISH_MAX_S", 0.2)
    miniature.engine.forget = {"RunWf"}
    with pytest.raises(sampling.WrongTaskCount):
        await sampling.under_load(small, Protocol.KONIK, Workload(), 4, 0.0, 0.2, lambda _: True, sampling.Polling(2))
