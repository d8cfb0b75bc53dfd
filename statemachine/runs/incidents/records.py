"""Stores incidents and their WfRuns.

An incident exists while it has WfRuns. Like an index, it belongs to the log and changes in its WfRuns' transactions.
Each WfRun records which incidents it is in and why, so leaving one needs no search:

    cause (the WfRun's failure, or one task) ──► membership ──► entry in the incident's list, and its counts

A WfRun with many retried tasks has many causes, but one membership for each incident.
"""

from hashlib import sha256
from itertools import islice
from typing import Final

from konik.api.pb.incidents_pb2 import Incident, IncidentRun, Step
from konik.api.pb.internal_pb2 import IncidentMembership
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import INCIDENT_MEMBERSHIPS, INCIDENTS

OTHER_ERRORS: Final = "(other errors)"
"""The pattern of the incidents that take the WfRuns for which a WfSpec has no further incident left."""

_INCIDENTS: Final = b"\x01"
_WF_RUNS: Final = b"\x02"
_ID_DIGITS: Final = 12


def incidents_prefix(tenant: str, wf_spec: str = "") -> bytes:
    """All incidents of a WfSpec, or of the tenant."""
    return keys.INCIDENT + keys.text(tenant) + _INCIDENTS + (keys.text(wf_spec) if wf_spec else b"")


@keys.cached(256)
def incident_key(tenant: str, wf_spec: str, id: str) -> bytes:
    return incidents_prefix(tenant, wf_spec) + keys.text(id)


@keys.cached(256)
def wf_runs_prefix(tenant: str, wf_spec: str, id: str) -> bytes:
    """The WfRuns of an incident. The key continues with `position`, and holds an IncidentRun."""
    return keys.INCIDENT + keys.text(tenant) + _WF_RUNS + keys.text(wf_spec) + keys.text(id)


def position(member: IncidentRun) -> bytes:
    """Returns the sort key of a WfRun within its incident: the time at which it joined, and its id."""
    return keys.long(milliseconds(member.time)) + keys.rare_text(keys.wf_run_text(member.wf_run_id))


def membership_key(wf_run: bytes, id: str) -> bytes:
    """`wf_run` is the prefix of the WfRun's keys."""
    return wf_run + keys.PART_INCIDENT_MEMBERSHIP + keys.text(id)


def incident_of(context: Context, wf_run: bytes, cause: bytes) -> str | None:
    """Returns the id of the incident that a cause puts the WfRun into, or None."""
    id = context.txn.get(wf_run + keys.PART_INCIDENT_CAUSE + cause)
    return None if id is None else id.decode()


def join(context: Context, cause: bytes, incident: Incident, member: IncidentRun) -> None:
    """Records that `cause` puts a WfRun into an incident, in place of the one that it has put the WfRun into before.

    `incident` has the fields that identify it, without the id.
    """
    wf_run = keys.wf_run(context.tenant, member.wf_run_id)
    incident = _stored_or_new(context, incident)
    if (earlier := incident_of(context, wf_run, cause)) == incident.id:
        return
    if earlier is not None:
        leave(context, wf_run, cause)
    context.txn.put(wf_run + keys.PART_INCIDENT_CAUSE + cause, incident.id.encode())
    key = membership_key(wf_run, incident.id)
    membership = context.load(INCIDENT_MEMBERSHIPS, key)
    if membership is None:
        entry = wf_runs_prefix(context.tenant, incident.wf_spec_name, incident.id) + position(member)
        context.txn.put(entry, member.SerializeToString(deterministic=True))
        stored_at = incident_key(context.tenant, incident.wf_spec_name, incident.id)
        membership = IncidentMembership(incident=stored_at, entry=entry, rescuable=member.rescuable)
        incident.wf_runs += 1
        incident.rescuable += member.rescuable
        context.save(INCIDENTS, stored_at, incident)
    membership.causes += 1
    context.save(INCIDENT_MEMBERSHIPS, key, membership)


def leave(context: Context, wf_run: bytes, cause: bytes) -> None:
    """Removes a cause, if it is recorded. The WfRun leaves the incident with its last cause."""
    id = incident_of(context, wf_run, cause)
    if id is None:
        return
    context.txn.delete(wf_run + keys.PART_INCIDENT_CAUSE + cause)
    key = membership_key(wf_run, id)
    membership = context.load_existing(INCIDENT_MEMBERSHIPS, key)
    membership.causes -= 1
    if membership.causes:
        context.save(INCIDENT_MEMBERSHIPS, key, membership)
    else:
        withdraw(context, membership)
        context.remove(INCIDENT_MEMBERSHIPS, key)


def withdraw(context: Context, membership: IncidentMembership) -> None:
    """Takes a WfRun out of an incident. The caller removes the membership."""
    context.txn.delete(membership.entry)
    incident = context.load_existing(INCIDENTS, membership.incident)
    incident.wf_runs -= 1
    incident.rescuable -= membership.rescuable
    if incident.wf_runs:
        context.save(INCIDENTS, membership.incident, incident)
    else:
        context.remove(INCIDENTS, membership.incident)


def _stored_or_new(context: Context, incident: Incident) -> Incident:
    incident.id = _id(incident)
    stored = context.load(INCIDENTS, incident_key(context.tenant, incident.wf_spec_name, incident.id))
    if stored is not None:
        return stored
    if incident.pattern != OTHER_ERRORS and _is_full(context, incident.wf_spec_name):
        incident.pattern = OTHER_ERRORS
        return _stored_or_new(context, incident)
    return incident


def _is_full(context: Context, wf_spec: str) -> bool:
    prefix = incidents_prefix(context.tenant, wf_spec)
    last = islice(context.scan(prefix, keys.after(prefix)), limits.INCIDENTS_PER_WF_SPEC_MAX - 1, None)
    return next(last, None) is not None


def _id(incident: Incident) -> str:
    """A step with a name is identified without its place, so that an incident spans versions in which lines moved."""
    step: Step = incident.step
    parts = (incident.wf_spec_name, incident.state, step.kind, step.name or step.place, incident.pattern)
    undo = ("undo",) if step.is_failed_compensation else ()
    return sha256("\0".join(map(str, (*parts, *undo))).encode()).hexdigest()[:_ID_DIGITS]
