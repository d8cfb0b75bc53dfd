"""The incidents of threads that hold a failure, and an operator's decisions about all such threads of a run.

Each held thread is a cause of its own, so a run's causes are also the set of its held threads.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from konik.api.pb.incidents_pb2 import Incident, IncidentRun, ResolveIncidentRequest
from konik.api.pb.internal_pb2 import IncidentAction
from konik.api.pb.node_run_pb2 import FailureHold
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.bulk_jobs import rescues
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.incidents import patterns, records, steps
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp

_CAUSE: Final = b"\x04"
"""The cause continues with the number of the thread. No guid starts with this byte."""

THREADS: Final = keys.PART_INCIDENT_CAUSE + _CAUSE
"""The set of a run's held threads."""

_OUTCOMES: Final = {
    ResolveIncidentRequest.RESCUE: FailureHold.RETRIED,
    ResolveIncidentRequest.SKIP: FailureHold.SKIPPED,
    ResolveIncidentRequest.FAIL: FailureHold.RELEASED,
}


def join(at: At, *, rescuable: bool) -> None:
    """Puts the run into the incident of the failure that this NodeRun holds."""
    run, step = at.run, steps.describe(at.run.context, at.node_run)
    error_class, error = steps.held_failure_of(run.context, at.node_run)
    pattern = patterns.pattern(error, error_class)
    incident = Incident(wf_spec_name=run.wf_run.wf_spec_id.name, state=Incident.HELD, step=step, pattern=pattern)
    member = IncidentRun(wf_run_id=run.wf_run.id, error=patterns.excerpt(error), rescuable=rescuable)
    member.held_until.CopyFrom(at.node_run.hold.until)
    set_timestamp(member.time, run.now_ms)
    records.join(run.context, _CAUSE + keys.number(at.thread.number), incident, member)
    rescues.on_failed(run)


def leave(at: At) -> None:
    records.leave(at.run.context, at.run.prefix, _CAUSE + keys.number(at.thread.number))


def threads(run: Run, first: int = 0) -> Iterator[tuple[int, str]]:
    """Yields the number and the incident of each held thread, from thread `first` on."""
    causes = run.prefix + THREADS
    for key, id in run.context.scan(causes + keys.number(first), keys.after(causes)):
        yield keys.last_number(key), id.decode()


def decide(run: Run, action: ResolveIncidentRequest.Action, incident: str = "") -> None:
    """Retries, skips or releases the run's held failures, or only those of one incident.

    A thread for which that is not possible stays held. Raises FAILED_PRECONDITION if it is possible for none.
    """
    request = ResolveIncidentRequest(id=incident, action=action)
    if (refusal := _decide_portion(run, IncidentAction(wf_run_id=run.wf_run.id, request=request))) is not None:
        raise refusal


def _decide_portion(run: Run, action: IncidentAction) -> Rejection | None:
    """Returns the first refusal if no hold has ended, and no further portion follows."""
    portion = list(islice(threads(run, int.from_bytes(action.begin, "big")), limits.WOKEN_PER_TRANSACTION_MAX))
    wanted, refusals = [number for number, id in portion if action.request.id in ("", id)], []
    for number in wanted:
        try:
            engine_of(run.plan).end_hold(run, number, _OUTCOMES[action.request.action])
        except Rejection as refusal:
            refusals.append(refusal)
    if len(portion) == limits.WOKEN_PER_TRANSACTION_MAX:
        rest = IncidentAction(wf_run_id=action.wf_run_id, request=action.request, begin=keys.number(portion[-1][0] + 1))
        run.context.send(_on_rest, rest)
        return None
    return refusals[0] if refusals and len(refusals) == len(wanted) else None


@messages.on("ActOnHeldThreads", IncidentAction)
def _on_rest(context: Context, action: IncidentAction) -> None:
    if (run := wf_runs.find(context, action.wf_run_id)) is not None:
        _decide_portion(run, action)
