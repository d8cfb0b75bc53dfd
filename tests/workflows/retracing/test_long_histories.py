"""A long history is retraced in slices, and up to a limit."""

import pytest

from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import parallel
from konik.statemachine import limits
from konik.statemachine.moves.retrace.tracing import history
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from tests.samples import sample
from tests.workflows.retracing.library import DAY, check, deploy, findings, paid, started


def summing(factor):
    def flow() -> list[int]:
        sizes = []
        for number in range(12):
            sizes += [factor * check(text) for text in parallel(["a" * number, "b"])]
        paid.wait("key")
        return sizes

    return flow


@pytest.fixture
def one_record_per_slice(monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_RETRACED_SLICE", 1)


def test_a_long_history_is_retraced_in_slices(one_record_per_slice):
    cluster, run = started(summing(1))
    deploy(cluster, summing(2))
    version = {"name": "flow", "major_version": 0, "revision": 1}
    request = RepairWfRunRequest(wf_run_id=run.id, action={"migrate": {"wf_spec_id": version}})
    assert not cluster.engine.call("RepairWfRun", request, RepairResult).is_done
    run.set(number=11)  # The stored progress knows nothing of this.
    assert findings(run.migrate(dry_run=True)) == findings(run.migrate()) == ["`sizes` changes"]
    assert run.variables(at=3)["sizes"] == [0, 1, 1, 1]
    run.rewind(to=12)
    cluster.send(paid, "key", 1)
    assert run.result == [size for number in range(12) for size in (2 * number, 2)]


def test_a_run_beyond_the_limits_stays(monkeypatch):
    monkeypatch.setattr(history, "HEAP_BYTES_MAX", 25)
    cluster, run = started(summing(1))
    deploy(cluster, summing(2))
    assert (run.migrate().moved, findings(run.migrate())) == (0, ["unchecked"])


@pytest.mark.slow
@pytest.mark.parametrize(
    "action",
    sample([{"migrate": {"wf_spec_id": {"name": "flow", "revision": 1}}}, {"rewind": {"position": 12}}], every=2),
    ids=["migrate", "rewind"],
)
@pytest.mark.parametrize("keys_per_batch", [7, limits.DELETED_PER_TRANSACTION_MAX])
def test_a_run_that_is_deleted_between_two_slices_leaves_no_key(
    one_record_per_slice, monkeypatch, action, keys_per_batch
):
    monkeypatch.setattr(limits, "DELETED_PER_TRANSACTION_MAX", keys_per_batch)
    cluster, run = started(summing(1))
    deploy(cluster, summing(2))
    run.set(number=11)
    engine, request = cluster.engine, RepairWfRunRequest(wf_run_id=run.id, action=action)
    for _ in range(5):
        assert not engine.call("RepairWfRun", request, RepairResult).is_done
    workspace = keys.wf_run(engine.tenant, run.id) + keys.PART_WORKSPACE
    assert sum(key.startswith(workspace) for key in engine.view.pairs) > 2

    engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    assert engine.refusal("RepairWfRun", request).code is Code.NOT_FOUND
    cluster.skip(DAY)
    assert [key for key in engine.view.pairs if key.startswith(keys.WF_RUN) or run.id.id.encode() in key] == []
