"""An erasure is refused while anything is live or owed. Otherwise it leaves no value, and nothing brings one back."""

from contextlib import suppress

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import EraseWfRunRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import Erasure, WfRun
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import PARTS, WF_RUNS
from konik.statemachine.values.walk import walk
from konik.testing.engine import Refused
from tests.explorer.clusters import Erasing
from tests.explorer.laws.rules import rule

BATCHES_MAX = 1_000
HOUR_MS = 3_600_000


def _stored(cluster):
    """Yields the parts of the run and of its descendants that are messages."""
    prefix = keys.WF_RUN + keys.text("default") + keys.text_prefix(cluster.run_id)
    for key, raw in list(cluster.home.view.scan(prefix, keys.after(prefix))):
        part = key[keys.end_of_wf_run(key) :][:1]
        yield part, PARTS[part].parse(raw) if part in PARTS else None


def _steps(cluster, id):
    steps = cluster.get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=id, limit=1_000), NodeRunList).results
    return [(step.id, step.node_name, step.status, step.arrival_time, step.end_time) for step in steps]


def _erase(cluster, id):
    for _ in range(BATCHES_MAX):
        if cluster.call("EraseWfRun", EraseWfRunRequest(wf_run_id=id), Erasure).is_complete:
            return True
        cluster.advance(cluster.now_ms + 100)
    return False


def _report_late(cluster, ledger):
    for attempt in ledger.open_attempts:
        task = ScheduledTask.FromString(attempt.scheduled)
        report = ReportTaskRun(task_run_id=task.task_run_id, attempt_number=task.attempt_number, status=TASK_SUCCESS)
        report.output.str = "late"
        with suppress(Refused):
            cluster.call("ReportTask", report, Empty)


@rule
def an_erasure_leaves_the_steps_and_no_value(transition):
    ledger, cluster = transition.after, transition.cluster
    if not isinstance(cluster, Erasing) or not ledger.runs:
        return
    id = WfRunId(id=cluster.run_id)
    runs = [run for _, run in _stored(cluster) if isinstance(run, WF_RUNS.message)]
    is_owed = any(incident.step.is_failed_compensation for incident in cluster.incidents())
    is_due = all(run.status in TERMINAL and not run.compensations_unresolved for run in runs) and not is_owed
    with cluster.fork():
        steps = _steps(cluster, id)
        try:
            is_complete = _erase(cluster, id)
        except Refused as refusal:
            if is_due or cluster.get("GetWfRun", id, WfRun).HasField("erasure"):
                yield f"the erasure was refused: {refusal}"
            return
        if not (is_due and is_complete):
            yield "the erasure was accepted too early, or does not finish"
        _report_late(cluster, ledger)
        cluster.advance(cluster.now_ms + HOUR_MS)
        if _steps(cluster, id) != steps:
            yield "the erasure has changed the steps"
        for part, stored in _stored(cluster):
            values = [value for _, value in walk(stored, "") if isinstance(value, VariableValue)] if stored else []
            if part == keys.PART_HEAP or any(value.WhichOneof("value") != "bool" for value in values):
                yield f"the part {part.hex()} still has a value"
        if cluster.incidents():
            yield "an erased run is in an incident"
        cluster.call("DeleteWfRun", DeleteWfRunRequest(id=id), Empty)
