"""Clusters whose run is started with a delay, and what can happen to it meanwhile.

To the laws, a run that waits for its delay has not started: `Delay` creates it, and `Start` lets its code begin.
"""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from tests.explorer.clusters import OnePartition, TwoPartitions
from tests.explorer.constructs import Repairable
from tests.explorer.stimuli import Stimulus


class Delaying(OnePartition):
    delays = True


class DelayingInTwoPartitions(TwoPartitions):
    delays = True


class PauseDelayed(Stimulus):
    """Pauses the run for a moment, or until after its time."""

    is_long = False

    @staticmethod
    def is_possible(ledger):
        return ledger.delayed_until_ms > ledger.now_ms

    def apply(self, ledger, cluster):
        id = WfRunId(id=cluster.run_id)
        cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=id), Empty)
        if self.is_long:
            cluster.advance(ledger.delayed_until_ms + 1_000)
        else:
            cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=id), Empty)
        return ledger


class PauseBeyondDelay(PauseDelayed):
    is_long = True


class MigrateDelayed(Stimulus):
    @staticmethod
    def is_possible(ledger):
        return bool(ledger.delayed_until_ms) and bool(ledger.program.find(Repairable))

    def apply(self, ledger, cluster):
        run = cluster.get("GetWfRun", WfRunId(id=cluster.run_id), WfRun)
        run.wf_spec_id.revision = 1 - run.wf_spec_id.revision % 2
        request = RepairWfRunRequest(wf_run_id=run.id, action={"migrate": {"wf_spec_id": run.wf_spec_id}})
        result = cluster.call("RepairWfRun", request, RepairResult)
        assert result.verdict.moves and not result.verdict.findings, result
        return ledger
