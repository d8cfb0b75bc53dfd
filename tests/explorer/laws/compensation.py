"""Law 3: when a run or a branch fails, is aborted, or has its result thrown away, each `undo` that it registered
becomes exactly one call. Only terminate, replace and deletion skip them. A failed compensation is an incident, and can
be retried.

Law 2 checks that no compensation becomes two calls.
"""

from itertools import takewhile

from konik.api.pb.incidents_pb2 import Incident
from tests.explorer.constructs import Child, Group, Locked, OnInterrupt, Restart
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import OK
from tests.explorer.library import compensate
from tests.explorer.stimuli import Rescue
from tests.explorer.variants import CreatedTasks


def is_incident_of_compensation(incident):
    """The law leaves the form of that incident open, and only this function decides it."""
    return incident.state != Incident.RETRYING and compensate.name in incident.step.name


def _is_owed(ledger, site):
    """Whether a compensation of a finished run had to be called. None if the law allows both.

    The compensations of a completed branch pass to the workflow, which may catch the failure of another branch.
    """
    if site.inside(OnInterrupt) and ledger.marked("restarted") and ledger.run_of(site).outcome != OK:
        return None  # The ledger does not show on which side of the restart a handler has run.
    is_forgotten = any(ledger.marked("restarted", each) for each in site.inside(Restart))
    if ledger.run_of(site).outcome != OK and not is_forgotten:
        return True
    verdict = False
    for group, branch in takewhile(lambda each: not each[0].is_a(Child), site.path):
        if group.is_a(Group):
            winners = [each.value for each in ledger.marked("won", group)]
            has_ended = any(each.value == str(branch) for each in ledger.marked("ends", group))
            if group.is_a(CreatedTasks) and not has_ended:
                verdict = None  # An aborted task compensates. One that has raised completes, and keeps its exception.
            elif not has_ended or winners not in ([], [str(branch)]):
                return True
            if not winners and not ledger.marked("joined", group):
                verdict = None
    return verdict


def _settled(ledger):
    """The marks of the compensations whose runs have finished by themselves."""
    marks = () if ledger.is_terminated else ledger.marked("registered")
    return [each for each in marks if ledger.run_of(each.site).outcome is not None]


@rule
def owed_compensation_is_called(t):
    for mark in _settled(t.after):
        if not t.after.attempts_of(mark.call) and _is_owed(t.after, mark.site):
            yield f"the compensation {mark.call} was never called"


@rule
def kept_result_is_not_compensated(t):
    for mark in _settled(t.after):
        if t.after.attempts_of(mark.call) and _is_owed(t.after, mark.site) is False and not mark.site.inside(Child):
            yield f"the compensation {mark.call} was called, although the run has completed"


def _failed(ledger):
    """Leaves out those whose retry would be waiting for a lock."""
    is_locked_out = ledger.is_closed or not ledger.is_connected
    marks = _settled(ledger) if ledger.outcome is not None else []
    calls = [each.call for each in marks if not (is_locked_out and each.site.inside(Locked))]
    return [call for call in calls if [each.has_succeeded for each in ledger.attempts_of(call)[-1:]] == [False]]


@rule
def failed_compensation_is_an_incident(t):
    failed = _failed(t.after) if t.after.has_worker and not isinstance(t.stimulus, Rescue) else []
    if failed and not t.after.open_attempts and not any(map(is_incident_of_compensation, t.cluster.incidents())):
        yield f"the compensation {failed[0]} has failed, and no incident names it"


@rule
def failed_compensation_can_be_retried(t):
    failed = _failed(t.before) if isinstance(t.stimulus, Rescue) and not t.before.open_attempts else []
    if failed and not any(each.call in failed for each in t.new_attempts):
        yield f"a rescue does not repeat the compensation {failed[0]}"
