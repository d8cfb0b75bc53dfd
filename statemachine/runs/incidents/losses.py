"""The incidents of runs that a recovery has damaged beyond what its review can repair.

Such a run is not held, and it stays in the incident until an operator decides. Its progress proves nothing: a run that
has lost one event of a queue continues with the next.
"""

from typing import Final

from konik.api.pb.incidents_pb2 import Incident, IncidentRun, Step
from konik.api.pb.reviews_pb2 import DeliveryRecord, Loss
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, wf_runs
from konik.statemachine.runs.incidents import records, steps
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.topology import slots

CAUSE: Final = b"\x05"
"""The cause continues with the id of the loss. No guid starts with this byte."""

_REASONS: Final = {
    Loss.EVENT_LOST: (
        Step.EVENT,
        "a recovery lost an event that was delivered to this run. Send the event again with a new id",
    ),
    Loss.EVENT_TAKEN_TWICE: (
        Step.EVENT,
        "after a recovery, this run took an event that another wait may have taken too. Check for a duplicate",
    ),
    Loss.WAIT_UNCERTAIN: (
        Step.EVENT,
        "a recovery went back too far to tell whether this wait has lost its event. Send the event again if it has",
    ),
    Loss.SEND_FORGOTTEN: (
        Step.SEND,
        "a recovery lost the step in which this run sent an event, but the event has arrived, and the run may send it "
        "again. Check its recipient",
    ),
    Loss.SEND_REFUSED: (
        Step.SEND,
        "a recovery lost an event that this run had sent, and its recipient has now refused it. Send the event again",
    ),
    Loss.STARTED_TWICE: (
        Step.CODE,
        "after a recovery, the schedule starts a second run for this run's time. Check for a duplicate",
    ),
}


@deliveries.LOSS.on_receipt()
def _on_loss(context: Context, loss: Loss) -> None:
    run, id = wf_runs.find(context, loss.wf_run_id), keys.rare_text(loss.id)
    unreported = deliveries.of_run(context, deliveries.UNREPORTED, loss.wf_run_id) + id
    reported = deliveries.of_run(context, deliveries.REPORTED, loss.wf_run_id) + id
    record = DeliveryRecord(slot=slots.of_wf_run(context.tenant, loss.wf_run_id), time_ms=context.now_ms, loss=loss)
    if loss.kind == Loss.NONE:
        context.txn.delete(unreported)
        context.txn.delete(reported)
        records.leave(context, keys.wf_run(context.tenant, loss.wf_run_id), CAUSE + id)
    elif run is None:
        deliveries.save(context, unreported, record)
    elif deliveries.find(context, reported) is None:
        deliveries.save(context, reported, record)
        kind, reason = _REASONS[loss.kind]
        step = steps.labelled(Step(kind=kind, name=loss.event))
        error = f"{reason}, then rescue the incident to close it, or abort it"
        incident = Incident(wf_spec_name=run.wf_run.wf_spec_id.name, state=Incident.STUCK, step=step, pattern=error)
        member = IncidentRun(wf_run_id=run.wf_run.id, error=error, rescuable=True)
        set_timestamp(member.time, context.now_ms)
        records.join(context, CAUSE + id, incident, member)
        deliveries.report_earlier_losses(context, loss.wf_run_id)


def dismiss(run: Run, incident: str) -> bool:
    """Takes the run out of the incident if losses have put it there. Returns whether they have."""
    causes = run.prefix + keys.PART_INCIDENT_CAUSE
    found = [key for key, id in run.context.scan(causes + CAUSE, keys.after(causes + CAUSE)) if id.decode() == incident]
    for key in found:
        records.leave(run.context, run.prefix, key.removeprefix(causes))
    return bool(found)
