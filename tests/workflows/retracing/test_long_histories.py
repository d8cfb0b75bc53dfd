"""A long history is retraced in slices, and up to a limit."""

import pytest

from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.sdk import parallel
from konik.statemachine import limits
from tests.workflows.retracing.library import check, deploy, findings, paid, started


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
    monkeypatch.setattr(limits, "HEAP_BYTES_RETRACED_MAX", 50)
    cluster, run = started(summing(1))
    deploy(cluster, summing(2))
    assert (run.migrate().moved, findings(run.migrate())) == (0, ["unchecked"])
