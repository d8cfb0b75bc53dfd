"""Causes, lists and resolves the incidents of builder workflows."""

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob, GetBulkJobRequest
from konik.api.pb.enums_pb2 import TASK_FAILED
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest, ResolveIncidentRequest
from konik.api.pb.task_run_pb2 import LHTaskError
from konik.statemachine import limits


def crash(cluster, task_def, message="row 1 is locked"):
    cluster.report(cluster.poll(task_def), status=TASK_FAILED, error=LHTaskError(message=message))


def fail_runs(cluster, count):
    for number in range(count):
        cluster.start(f"run-{number}")
        crash(cluster, "work", f"row {number} is locked")


def incidents(cluster, name=""):
    return cluster.get("ListIncidents", ListIncidentsRequest(wf_spec_name=name), IncidentList)


def resolve(cluster, incident, action):
    request = ResolveIncidentRequest(wf_spec_name=incident.wf_spec_name, id=incident.id, action=action)
    return cluster.call("ResolveIncident", request, BulkJob)


def finish(cluster, job):
    for _ in range(100):
        cluster.wait(limits.BACKGROUND_PAUSE_MS / 1000)
        job = cluster.get("GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob)
        if job.status == BULK_JOB_COMPLETED:
            return job.incident_resolution
    raise AssertionError("the job does not end")
