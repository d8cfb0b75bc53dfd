"""The sample behind the times of steps is the same however the runs are spread over time and partitions."""

import pytest

from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.step_times_pb2 import GetStepTimesRequest, StepTimes
from konik.statemachine import limits, version
from konik.statemachine.indexing import index_keys, samples
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.splitting import Splitting
from tests.engine.reading import is_being_filled

REQUEST = GetStepTimesRequest(wf_spec_name="wf")
RUNS = [f"run-{number}" for number in range(400)]


async def times(cluster, request=REQUEST):
    result = await Gateway(cluster).query("GetStepTimes", request)
    return StepTimes.FromString(result.body) if result.code is Code.OK else result.code


def entries(cluster):
    found = (key for each in cluster.partitions for key, _ in each.view.scan(keys.INDEX, keys.after(keys.INDEX)))
    return sorted(key for key in found if index_keys.letter(key) == samples.LETTER)


@pytest.mark.slow
@in_simulated_time
async def test_a_burst_has_its_weight_through_an_upgrade_and_a_split(monkeypatch):
    monkeypatch.setattr(limits, "SLOWEST_RUNS_MAX", len(RUNS))
    cluster = Partitioned(2)
    for each in cluster.partitions:
        each.view.put(version.KEY, keys.number(5))
    cluster.partitions[0].put_workflow(lambda wf: wf.sleep(1_000))
    cluster.deliver()
    for number, id in enumerate(RUNS):
        cluster.home(id).start(id, "wf")
        if not 20 <= number < 380:
            cluster.wait(1)
    by_rank = sorted(RUNS, key=lambda id: samples.rank(keys.text(id)))

    async def checked():
        found = await times(cluster)
        (step,) = found.steps
        assert {each.wf_run_id.id for each in step.slowest_runs} == set(by_rank[: found.sampled])
        assert await times(cluster, of_version) == found
        return found

    of_version = GetStepTimesRequest(wf_spec_name="wf", wf_spec_major_version=0, wf_spec_revision=0)
    found = await checked()
    assert (found.wf_runs, found.is_estimate, found.sampled, entries(cluster)) == (400, False, 250, [])
    assert 215 < sum(each.ms == 20_000 for each in found.steps[0].slowest_runs) < 235
    with monkeypatch.context() as patch:
        patch.setattr(limits, "NODE_RUNS_TIMED_MAX", 20)
        assert 10 <= (await checked()).sampled <= 20

    monkeypatch.setattr(limits, "RUNS_RANKED_MAX", 150)
    assert await times(cluster) is Code.UNAVAILABLE
    for each in cluster.partitions:
        each.call("konik.RaiseVersion", RaiseVersion(version=6))
    while any(map(is_being_filled, cluster.partitions)):
        cluster.wait(1)
    before, indexed = await checked(), entries(cluster)
    assert before.is_estimate and 250 < before.wf_runs < 550

    split = Splitting(cluster.partitions)
    split.fork()
    split.finish()
    cluster.wait(1_000)
    after = await checked()  # The halves are small enough for level 0, unlike the third partition.
    assert (after.sampled, after.steps[0].passed, entries(cluster)) == (before.sampled, before.sampled, indexed)
    assert after.steps[0].median.ms == 1_000_000
