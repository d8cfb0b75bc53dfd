"""Reading incidents and their WfRuns."""

from konik.api.pb.incidents_pb2 import (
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
from konik.statemachine.runs.incidents import backfill, records
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import INCIDENTS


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
        incident.first_time.CopyFrom(IncidentRun.FromString(first).time)
        incident.latest.ParseFromString(last)
        return incident.SerializeToString()

    wanted = everything(records.incidents_prefix(reader.tenant, request.wf_spec_name))
    page = IncidentList(incomplete=backfill.is_running(reader))
    return fill(reader, request, page, wanted, pick=pick, at_least=PAGE_LOOKUPS_MIN)


@query("ListIncidentRuns", ListIncidentRunsRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def list_incident_runs(reader: Reader, request: ListIncidentRunsRequest) -> IncidentRunList:
    """An incident that no longer exists has no WfRuns. Raises INVALID_ARGUMENT without the name or the id."""
    if not request.wf_spec_name or not request.id:
        raise invalid("an incident is identified by wf_spec_name and id; pass both")
    prefix = records.wf_runs_prefix(reader.tenant, request.wf_spec_name, request.id)
    return fill(reader, request, IncidentRunList(), everything(prefix))
