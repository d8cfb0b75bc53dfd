"""The incidents of open forms that nobody can answer.

A run leaves such an incident when the form closes or gets another assignee. A rescue sends a guest a new link.
"""

from typing import Final

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs.incidents import patterns, records, steps
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp

_CAUSE: Final = b"\x06"
"""The cause continues with the guid of the form. No guid starts with this byte."""

REVIEW_LINK: Final = messages.MessageKind("ReviewLinkOfGuest", UserTaskRunId)
"""Tells a form that an attempt to send its link has ended."""

RESEND_LINK: Final = messages.MessageKind("ResendLinkOfGuest", UserTaskRunId)


def join(at: At, form: UserTaskRun, error: str, *, rescuable: bool) -> None:
    run = at.run
    incident = Incident(
        wf_spec_name=run.wf_run.wf_spec_id.name,
        state=Incident.STUCK,
        step=steps.describe(run.context, at.node_run),
        pattern=patterns.pattern(error, ""),
    )
    member = IncidentRun(wf_run_id=run.wf_run.id, error=patterns.excerpt(error), rescuable=rescuable)
    set_timestamp(member.time, run.now_ms)
    records.join(run.context, _cause(form), incident, member)


def leave(context: Context, form: UserTaskRun) -> None:
    records.leave(context, keys.wf_run(context.tenant, form.id.wf_run_id), _cause(form))


def rescue(run: Run, incident: str) -> None:
    """Sends a new link for each form that has put the run into this incident."""
    causes = run.prefix + keys.PART_INCIDENT_CAUSE + _CAUSE
    for key, id in run.context.scan(causes, keys.after(causes)):
        if id.decode() == incident:
            guid = keys.shown(key.removeprefix(causes))
            run.context.send(RESEND_LINK, UserTaskRunId(wf_run_id=run.wf_run.id, user_task_guid=guid))


def _cause(form: UserTaskRun) -> bytes:
    return _CAUSE + keys.rare_text(form.id.user_task_guid)
