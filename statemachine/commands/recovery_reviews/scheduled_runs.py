"""Reviews the runs that schedules have started in other partitions.

A run whose report was lost reports again. A missing run is not started again, because it may have done its work: it is
recorded as a start that has failed. A time that the schedule fires again finds its run by the derived id. A run with
the random id of an earlier version is then in an incident.
"""

from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.reviews_pb2 import DeliveryRecord, Loss, ScheduledRunCheck, ScheduledRunFinding
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import Firing, ScheduledBy
from konik.statemachine import messages
from konik.statemachine.commands.schedules import firings, runs
from konik.statemachine.commands.schedules.schedule import Schedule
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, ids, wf_runs
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    SCHEDULE_STATES,
    SCHEDULED_WF_RUNS,
    schedule_state_key,
    scheduled_wf_run_key,
)

_LOST: Final = "a recovery lost the run, which may have done some of its work. Backfill its time to run it again"


def ask_runs(context: Context, definition: ScheduledWfRun) -> None:
    state = context.load(SCHEDULE_STATES, schedule_state_key(context.tenant, definition.id))
    parent = definition.parent_wf_run_id if definition.HasField("parent_wf_run_id") else None
    for firing in () if state is None else state.running:
        id = WfRunId(id=firing.wf_run_id.id, parent_wf_run_id=parent)
        context.send(
            _on_run_asked, ScheduledRunCheck(wf_run_id=id, scheduled_by=ScheduledBy(schedule_id=definition.id))
        )


@messages.on("InquireAboutScheduledRun", ScheduledRunCheck)
def _on_run_asked(context: Context, check: ScheduledRunCheck) -> None:
    if (run := wf_runs.find(context, check.wf_run_id, or_erased=True)) is None:
        context.send(_on_finding, ScheduledRunFinding(run=check))
    elif run.wf_run.status in wf_runs.TERMINAL:
        wf_runs.report_to_schedule(context, run.wf_run, run.wf_run.status)


def tell_schedule(context: Context, record: DeliveryRecord) -> None:
    context.send(_on_finding, ScheduledRunFinding(run=record.scheduled, exists=True))


@messages.on("CompareScheduledRun", ScheduledRunFinding)
def _on_finding(context: Context, finding: ScheduledRunFinding) -> None:
    id, by = finding.run.wf_run_id, finding.run.scheduled_by
    definition = context.load(SCHEDULED_WF_RUNS, scheduled_wf_run_key(context.tenant, by.schedule_id))
    state = context.load(SCHEDULE_STATES, schedule_state_key(context.tenant, by.schedule_id))
    if definition is None or state is None:
        return
    if finding.exists:
        is_due_again = by.time in state.queued and id.id != ids.of_firing(context, definition, milliseconds(by.time))
        fired = (each for each in (*state.running, *state.recent) if each.cause == Firing.CRON and each.time == by.time)
        if is_due_again or any(each.wf_run_id.id not in ("", id.id) for each in fired):
            context.send(deliveries.LOSS, Loss(wf_run_id=id, kind=Loss.STARTED_TWICE))
    elif (firing := next((each for each in state.running if each.wf_run_id.id == id.id), None)) is not None:
        runs.record_refusal(context, firings.request_for(Schedule(context, definition, state), firing), _LOST)
