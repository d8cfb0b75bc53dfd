"""Reading incidents and their WfRuns."""

from konik.api.pb.enums_pb2 import EXCEPTION
from konik.api.pb.incidents_pb2 import (
    Incident,
    IncidentList,
    IncidentRun,
    IncidentRunList,
    ListIncidentRunsRequest,
    ListIncidentsRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.limits import PAGE_LOOKUPS_MIN
from konik.statemachine.queries.shared.pagination import everything, fill
from konik.statemachine.registry import query
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.runs import indexed_inputs
from konik.statemachine.runs.incidents import backfill, records
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import INCIDENTS, WF_RUNS, wf_run_key


@query("ListIncidents", ListIncidentsRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def list_incidents(reader: Reader, request: ListIncidentsRequest) -> IncidentList:
    """Raises UNIMPLEMENTED until the cluster records incidents, because an empty list would say that all is well."""
    if not version.INCIDENTS.is_active(reader.txn):
        raise Rejection(Code.UNIMPLEMENTED, "incidents are recorded once every node of the cluster has been upgraded")

    def pick(raw: bytes) -> bytes:
        incident = INCIDENTS.parse(raw)
        prefix = records.wf_runs_prefix(reader.tenant, incident.wf_spec_name, incident.id)
        _, first = next(reader.scan(prefix, keys.after(prefix)))
        _, last = next(reader.scan_back(prefix, keys.after(prefix)))
        oldest = IncidentRun.FromString(first)
        incident.first_time.CopyFrom(oldest.time)
        if oldest.HasField("held_until"):
            incident.held_until.CopyFrom(oldest.held_until)
        incident.latest.ParseFromString(last)
        incident.is_business_error = is_business_error(reader, incident, incident.latest)
        return incident.SerializeToString()

    wanted = everything(records.incidents_prefix(reader.tenant, request.wf_spec_name))
    page = IncidentList(incomplete=backfill.is_running(reader))
    return fill(reader, request, page, wanted, pick=pick, at_least=PAGE_LOOKUPS_MIN)


def is_business_error(reader: Reader, incident: Incident, member: IncidentRun) -> bool:
    """The WfRuns of an incident have the same error, so any member stands for all."""
    has_one_error = incident.pattern != records.OTHER_ERRORS
    # The catch-all incident mixes errors, so no single member can speak for it.
    if incident.state != Incident.FAILED or incident.step.is_failed_compensation or not has_one_error:
        return False
    wf_run = reader.load(WF_RUNS, wf_run_key(reader.tenant, member.wf_run_id))
    return wf_run is not None and wf_run.status == EXCEPTION


@query("ListIncidentRuns", ListIncidentRunsRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def list_incident_runs(reader: Reader, request: ListIncidentRunsRequest) -> IncidentRunList:
    """An incident that no longer exists has no WfRuns. Raises INVALID_ARGUMENT without the name or the id."""
    if not request.wf_spec_name or not request.id:
        raise invalid("an incident is identified by wf_spec_name and id; pass both")

    def pick(raw: bytes) -> bytes:
        member = IncidentRun.FromString(raw)
        if (wf_run := reader.load(WF_RUNS, wf_run_key(reader.tenant, member.wf_run_id))) is not None:
            member.inputs.extend(indexed_inputs.identifying(reader, wf_run))
        return member.SerializeToString()

    prefix = records.wf_runs_prefix(reader.tenant, request.wf_spec_name, request.id)
    return fill(reader, request, IncidentRunList(), everything(prefix), pick=pick, at_least=PAGE_LOOKUPS_MIN)
