"""A cluster whose operator pauses, resumes, aborts and terminates the run through a bulk job."""

from konik.api.pb.bulk_control_pb2 import ControlWfRunsRequest
from konik.api.pb.bulk_job_pb2 import BulkJob, GetBulkJobRequest
from konik.api.pb.runs_pb2 import StartedBulkJobs
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.runs.bulk_jobs.selections import instance_of
from tests.explorer.clusters import OnePartition

_ACTIONS = {"StopWfRun": "PAUSE", "ResumeWfRun": "RESUME", "AbortWfRun": "ABORT", "TerminateWfRun": "TERMINATE"}


class InBulk(OnePartition):
    def call(self, method, request, response=None):
        if method not in _ACTIONS:
            return super().call(method, request, response)
        run = self.get("GetWfRun", request.wf_run_id, WfRun)
        selection = {"wf_spec_name": run.wf_spec_id.name, "runs": [{"id": run.id, "instance": instance_of(run)}]}
        control = ControlWfRunsRequest(action=_ACTIONS[method], selections=[selection])
        (job,) = super().call("ControlWfRuns", control, StartedBulkJobs).jobs
        while not job.bulk_control.reached:  # The ledger takes the time at the end for that of the action.
            self.advance(self._next_due_ms())
            job = self.get("GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob)
        return None
