"""ResolveIncident: a bulk job that rescues, aborts or repairs the WfRuns of an incident, or acts on waiting calls."""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun, IncidentTotals, ResolveIncidentRequest
from konik.api.pb.internal_pb2 import BulkRepair
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REPAIR, RUN
from konik.api.programs.notes import VARIABLE
from konik.statemachine import limits, version
from konik.statemachine.commands import bulk_jobs
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.limits.names import EVENT_PREFIX, WEBHOOK_PREFIX
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import bulk_migration
from konik.statemachine.runs.class_verdicts import Building
from konik.statemachine.runs.failures import cut
from konik.statemachine.runs.incidents import records
from konik.statemachine.runs.queues import actions
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import BULK_REPAIRS, INCIDENTS, bulk_repair_key
from konik.statemachine.topology import routing, slots
from konik.statemachine.values.value import MASK

_ACTIONS = (ResolveIncidentRequest.RESCUE, ResolveIncidentRequest.SKIP, ResolveIncidentRequest.ABORT)


@survey("ResolveIncident")
def _own_totals(reader: Reader, request: ResolveIncidentRequest) -> IncidentTotals:
    """Returns this partition's share of the incident."""
    incident = reader.load(INCIDENTS, records.incident_key(reader.tenant, request.wf_spec_name, request.id))
    if incident is None:
        return actions.totals(reader, request) if version.CALL_STATES.is_active(reader.txn) else IncidentTotals()
    return IncidentTotals(
        state=incident.state,
        wf_runs=incident.wf_runs,
        rescuable=incident.rescuable,
        is_failed_compensation=incident.step.is_failed_compensation,
        last_joined_ms=_last_joined_ms(reader, request) if version.JOB_QUEUES.is_active(reader.txn) else 0,
    )


def _last_joined_ms(reader: Reader, request: ResolveIncidentRequest) -> int:
    prefix = records.wf_runs_prefix(reader.tenant, request.wf_spec_name, request.id)
    last = next(reader.scan_back(prefix, keys.after(prefix)), None)
    return 0 if last is None else milliseconds(IncidentRun.FromString(last[1]).time)


@command("ResolveIncident", ResolveIncidentRequest, (ACL_WORKFLOW, RUN), "wf_spec_name", since=version.INCIDENTS)
def resolve_incident(context: Context, request: ResolveIncidentRequest) -> BulkJob:
    """Starts the job. Raises INVALID_ARGUMENT, NOT_FOUND, or FAILED_PRECONDITION if the action fits no WfRun."""
    routing.require_slot(context.txn, slots.of_bulk_jobs(context.tenant))
    is_surveyed = request.HasField("totals") and context.is_partitioned
    incident = request.totals if is_surveyed else _own_totals(context, request)
    if request.HasField("queues") or incident.HasField("unserved"):
        return _act_on_calls(context, request, incident)
    is_release = request.action == ResolveIncidentRequest.FAIL and version.FAILURE_HOLDS.is_active(context.txn)
    has_repairs = version.INCIDENT_REPAIRS.is_active(context.txn)
    is_repair = request.action == ResolveIncidentRequest.REPAIR and has_repairs
    if request.action not in _ACTIONS and not is_release and not is_repair:
        raise invalid(f"action must be RESCUE, SKIP{', ABORT, FAIL or REPAIR' if has_repairs else ' or ABORT'}")
    if is_repair != bool(request.repair.WhichOneof("action")):
        raise invalid("the action REPAIR, and no other, needs a repair: migrate, assign or rewind")
    is_of_webhook = version.WEBHOOKS.is_active(context.txn) and request.wf_spec_name.startswith(WEBHOOK_PREFIX)
    is_of_event = version.LATE_EVENTS.is_active(context.txn) and request.wf_spec_name.startswith(EVENT_PREFIX)
    needs_runs = request.action not in (ResolveIncidentRequest.RESCUE, ResolveIncidentRequest.ABORT)
    if needs_runs and (is_of_webhook or is_of_event):
        members = "deliveries" if is_of_webhook else "late events"
        raise failed_precondition(f"this incident has {members}, and no runs; rescue or abort it")
    if not request.wf_spec_name or not request.id:
        raise invalid("an incident is identified by wf_spec_name and id; pass both")
    if not incident.wf_runs:
        raise not_found(
            f"workflow {request.wf_spec_name} has no incident {request.id}; its runs may have recovered since"
        )
    # These actions change what a run does, or give up on its failure, so RUN alone is not enough.
    if is_release or is_repair or incident.is_failed_compensation:
        context.require((ACL_WORKFLOW, REPAIR), request.wf_spec_name)
    job = _new_job(context, request, incident)
    stored = job.incident_resolution.request
    if request.HasField("confirmed"):
        if request.confirmed.wf_runs <= 0 or not 0 < milliseconds(request.confirmed.until) <= limits.TIME_MS_MAX:
            raise invalid("confirmed needs the incident's wf_runs, and the time of its latest run")
        stored.confirmed.CopyFrom(request.confirmed)
        job.incident_resolution.total = request.confirmed.wf_runs
    if is_repair:
        repair = _repair(context, request, incident)
        context.create(BULK_REPAIRS, bulk_repair_key(context.tenant, job.id), repair)
        stored.repair.CopyFrom(repair.action)
        for value in stored.repair.assign.variables.values():
            value.Clear()
    else:
        _check_action(request, incident)
    return bulk_jobs.start(context, job, request.reason)


def _new_job(context: Context, request: ResolveIncidentRequest, incident: IncidentTotals) -> BulkJob:
    job = BulkJob(id=BulkJobId(id=context.new_id()))
    stored = job.incident_resolution.request
    stored.wf_spec_name, stored.id, stored.action = request.wf_spec_name, request.id, request.action
    stored.reason = cut(request.reason, limits.INCIDENT_ERROR_BYTES_MAX)
    if incident.last_joined_ms > context.now_ms:
        stored.totals.last_joined_ms = min(incident.last_joined_ms, limits.TIME_MS_MAX)
    job.incident_resolution.total, job.incident_resolution.state = incident.wf_runs, incident.state
    return job


def _act_on_calls(context: Context, request: ResolveIncidentRequest, found: IncidentTotals) -> BulkJob:
    if bool(request.id) == bool(request.queues.task or request.queues.queue):
        raise invalid("name either an incident, or a task, a queue or both")
    job = _new_job(context, request, found)
    stored = job.incident_resolution.request
    stored.queues.CopyFrom(found.unserved if request.id else request.queues)
    stored.include_waiting = request.include_waiting
    if request.action == ResolveIncidentRequest.MOVE:
        context.require((ACL_WORKFLOW, REPAIR), request.wf_spec_name)
        if not 0 < len(request.to_queue.encode()) <= limits.PERMIT_TEXT_BYTES_MAX or request.to_queue == MASK.str:
            raise invalid(f"the new queue needs a name of 1 to {limits.PERMIT_TEXT_BYTES_MAX} bytes, such as `default`")
        stored.to_queue = request.to_queue
    elif request.action != ResolveIncidentRequest.ABORT:
        raise failed_precondition("these calls have not failed; start a worker for them, move them or abort them")
    return bulk_jobs.start(context, job, request.reason)


def _repair(context: Context, request: ResolveIncidentRequest, incident: IncidentTotals) -> BulkRepair:
    """Checks what does not depend on a WfRun. Their versions, and so their variables and steps, may differ."""
    if incident.is_failed_compensation:
        raise failed_precondition(
            f"incident {request.id} is one of failed compensations, which no repair changes; rescue or dismiss it"
        )
    repair = BulkRepair(action=request.repair)
    if (size := repair.action.ByteSize()) > limits.BULK_REPAIR_BYTES_MAX:
        raise invalid(
            f"the repair has {size:,} bytes, and that of a whole incident may have {limits.BULK_REPAIR_BYTES_MAX:,}; "
            "repair the runs one at a time"
        )
    action = repair.action
    if action.HasField("assign") and not action.assign.variables:
        raise invalid("no variable is given")
    if action.HasField("assign") and (plan := latest_plan(context, request.wf_spec_name)) is not None:
        building = Building(context, (), "a value does not fit its variable")
        built = building.built(plan, VARIABLE, request.repair.assign.variables)
        building.finish()
        for name, value in built.items():
            action.assign.variables[name].CopyFrom(value)
    if action.HasField("rewind") and not action.rewind.WhichOneof("to"):
        raise invalid("no step is given")
    if action.HasField("migrate"):
        if action.migrate.wf_spec_id.name != request.wf_spec_name:
            raise invalid("a run can only move to another version of its own workflow")
        action.migrate.failed |= incident.state == Incident.FAILED
        return bulk_migration.with_latest(context, repair, action.migrate)
    return repair


def _check_action(request: ResolveIncidentRequest, incident: IncidentTotals) -> None:
    is_rescue = incident.rescuable and request.action == ResolveIncidentRequest.RESCUE
    if incident.state == Incident.STUCK and request.action != ResolveIncidentRequest.ABORT and not is_rescue:
        raise failed_precondition(f"incident {request.id} has no failed step: its runs are stuck. Abort them instead")
    if request.action == ResolveIncidentRequest.FAIL:
        if incident.state != Incident.HELD:
            raise failed_precondition(f"the runs of incident {request.id} hold no failure that could be released")
    elif incident.state == Incident.HELD:
        pass  # Each run decides: it may hold the failure of a child workflow, which can be skipped but not retried.
    elif incident.state == Incident.RETRYING:
        if request.action == ResolveIncidentRequest.SKIP:
            raise failed_precondition(f"incident {request.id} has no failed step to skip: its runs are still retrying")
    elif request.action != ResolveIncidentRequest.ABORT and not incident.rescuable:
        raise failed_precondition(
            f"no run of incident {request.id} can be rescued: the failure is a business error, or the workflow's own "
            "code raised, handled or compensated it. Start the runs again instead"
        )
