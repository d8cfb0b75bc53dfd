"""Reading incidents and their WfRuns."""

import heapq
from collections.abc import Iterator, Sequence

from konik.api.pb.enums_pb2 import EXCEPTION
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.incidents_pb2 import (
    Incident,
    IncidentList,
    IncidentRun,
    IncidentRunList,
    ListIncidentRunsRequest,
    ListIncidentsRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.shares_pb2 import Share
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.limits import PAGE_LOOKUPS_MIN
from konik.statemachine.limits.names import RUNLESS_PREFIXES
from konik.statemachine.queries import calls, unserved
from konik.statemachine.queries.shared import arguments
from konik.statemachine.queries.shared.pagination import Pair, ShareReader, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.runs.incidents import backfill, records
from konik.statemachine.runs.queues import groups
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import INCIDENTS, WF_RUNS, wf_run_key


@query("ListIncidents", ListIncidentsRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def list_incidents(reader: Reader, request: ListIncidentsRequest) -> IncidentList:
    """Raises UNIMPLEMENTED until the cluster records incidents, because an empty list would say that all is well."""
    if not version.INCIDENTS.is_active(reader.txn):
        raise Rejection(Code.UNIMPLEMENTED, "incidents are recorded once every node of the cluster has been upgraded")
    # The incidents of a carrier's members get keys under its name. Their ids are unique in the tenant.
    names = carriers.wf_specs(reader.txn, reader.tenant, request.wf_spec_name)
    prefixes = [records.incidents_prefix(reader.tenant, name) for name in names]

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        derived = (
            (key, each.SerializeToString())
            for name in names
            for each in unserved.candidates(reader, name)
            if start <= (key := records.incident_key(reader.tenant, names[0] or each.wf_spec_name, each.id)) < stop
        )
        stored = calls.union(reader, prefixes, prefixes[0])(start, stop)
        yield from heapq.merge(stored, sorted(derived, reverse=reader.last_first), reverse=reader.last_first)

    def pick(raw: bytes) -> bytes:
        if (incident := INCIDENTS.parse(raw)).HasField("unserved"):
            return raw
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

    wanted = everything(prefixes[0])
    page = IncidentList(incomplete=backfill.is_running(reader))
    fill(reader, request, page, wanted, scan=scan, pick=pick, at_least=PAGE_LOOKUPS_MIN)
    share = reader.share if isinstance(reader, ShareReader) else Share()
    share.heartbeat_tasks.extend(unserved.heartbeat_tasks(reader))
    share.clock_ms = reader.now_ms + reader.lag_ms
    return only_reported(page, [share])


def stored(reader: Reader, wf_spec: str) -> Iterator[Incident]:
    """Yields this partition's incidents of a WfSpec or of all, except those of calls without a worker."""
    for name in carriers.wf_specs(reader.txn, reader.tenant, wf_spec):
        prefix = records.incidents_prefix(reader.tenant, name)
        yield from (INCIDENTS.parse(raw) for _, raw in reader.scan(prefix, keys.after(prefix)))


def failure_times_ms(reader: Reader, wf_spec: str, since_ms: int) -> Iterator[int]:
    """Yields the end time of each WfRun that has failed since then, and is still in that incident."""
    for incident in stored(reader, wf_spec):
        has_no_runs = incident.wf_spec_name.startswith(RUNLESS_PREFIXES)
        if incident.state != Incident.FAILED or incident.step.is_failed_compensation or has_no_runs:
            continue
        prefix = records.wf_runs_prefix(reader.tenant, incident.wf_spec_name, incident.id)
        recent = prefix + keys.long(since_ms), keys.after(prefix)
        first = reader.first(*recent)
        if first is not None and not is_business_error(reader, incident, IncidentRun.FromString(first[1])):
            yield from (milliseconds(IncidentRun.FromString(raw).time) for _, raw in reader.scan(*recent))


def only_reported(page: IncidentList, shares: Sequence[Share]) -> IncidentList:
    clock_ms, served = max(each.clock_ms for each in shares), set(shares[0].heartbeat_tasks)
    for each in [each for each in page.results if not unserved.is_reported(each, clock_ms, served)]:
        page.results.remove(each)
    return page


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

    waiting, seen = [each.prefix for each in groups.of_incident(reader, request.wf_spec_name, request.id)], set[str]()

    def pick(raw: bytes) -> bytes | None:
        member = unserved.member(reader, TaskRunId.FromString(raw)) if waiting else IncidentRun.FromString(raw)
        if (id := keys.wf_run_text(member.wf_run_id)) in seen:
            return None
        seen.add(id)
        if (wf_run := reader.load(WF_RUNS, wf_run_key(reader.tenant, member.wf_run_id))) is not None:
            member.inputs.extend(arguments.listed(reader, wf_run))
        return member.SerializeToString()

    prefix = records.wf_runs_prefix(reader.tenant, request.wf_spec_name, request.id)
    scan = calls.union(reader, waiting, prefix) if waiting else None
    return fill(reader, request, IncidentRunList(), everything(prefix), scan=scan, pick=pick, at_least=PAGE_LOOKUPS_MIN)
