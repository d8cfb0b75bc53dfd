"""What the laws ask of the constructs of `exchanges.py`, and of repeated answers."""

import json
from collections import Counter

from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.forms_pb2 import Form, GetFormRequest, GuestForm
from konik.api.pb.ids_pb2 import UserTaskRunId, WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.streams_pb2 import ReadStreamRequest
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.workflow_event_pb2 import WorkflowEvent
from konik.sdk import wf_run_id_text
from konik.testing.engine import Refused
from konik.testing.streams import Streams
from tests.explorer import library
from tests.explorer.constructs import Child, Timeout, Wait
from tests.explorer.exchanges import Announced, Ballots, Collect, Invited, Poll, SignOff, Yield
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import CANCELLATIONS, OK
from tests.explorer.stimuli import AnswerAgain, CallBackAgain, deferring_report


@rule
def batch_is_not_given_to_code_that_must_stop(t):
    """Law 1. No clean-up reads the batch, so it would be lost if the step after it raised without starting."""
    stops = {each.outcome for each in t.after.handlers} - {OK}
    for wait in (each for each in t.ended_steps if each.kind == "external_event"):
        if wait.outcome.exception == "NotInTime" and wait.site.is_a(Collect) and (batch := t.after.batch_before(wait)):
            later = [e for e in t.ended_steps if e.thread == wait.thread and e.position > wait.position]
            for step in later[:1]:
                is_stopped = step.outcome.exception in CANCELLATIONS or step.outcome in stops
                if is_stopped and step.kind == "task" and not step.work and not wait.is_cleanup:
                    yield f"{wait.site} has returned {batch}, and {step.site} has raised {step.outcome.exception}"


@rule
def batch_at_the_end_of_a_timeout_reaches_the_code(t):
    """Law 1. The block has no further step that could raise."""
    for wait in (each for each in t.ended_steps if each.kind == "external_event"):
        if wait.outcome.exception == "DeadlineReached" and wait.site.is_a(Collect):
            is_last = all(each.blocks[0][-1] is wait.site for each in wait.site.inside(Timeout))
            if is_last and (batch := t.after.batch_before(wait)):
                yield f"{wait.site} has raised instead of returning {batch}"


def _queued_for(site, t):
    """The events that were there before the wait began, and that no other wait could have been offered."""
    name, after = site.construct.event, t.after
    has_rivals = sum(each.construct.event == name for each in after.program.find(Wait)) > 1
    if has_rivals or t.before.waiting_for(name) or after.generation > 1:
        return []
    received = {each.value for each in after.receipts} | after.dropped
    return [
        e.content
        for e in t.before.sent
        if e.name == name and e.content not in received and not (e.scope and site.inside(Child))
    ]


@rule
def poll_finds_the_queued_event(t):
    """Law 4: the event has arrived before the time was over."""
    for step in t.ended_steps:
        if step.kind == "external_event" and step.outcome.exception == "NotInTime" and step.site.is_a(Poll):
            for content in _queued_for(step.site, t):
                yield f"{step.site} has timed out, although {content} was there"
    for mark in (each for each in t.new_marks if each.word == "won"):
        winner, loser = mark.site.blocks[int(mark.value)][0], mark.site.blocks[1 - int(mark.value)][0]
        for content in _queued_for(loser, t) if winner.is_a(Yield) and loser.is_a(Wait) else ():
            # A handler can hold the race between the end of the sleep and the start of the wait.
            if not any(each.content == content and winner in each.follows for each in t.before.sent):
                yield f"the sleep has won {mark.site}, although {content} was there"


@rule
def repeated_answer_changes_nothing(t):
    """Laws 2 and 12: a callback uses up no further retry, and an answer reaches no further form."""
    if isinstance(t.stimulus, AnswerAgain | CallBackAgain) and t.after != t.before:
        changed = [name for name in t.after._fields if getattr(t.before, name) != getattr(t.after, name)]
        yield f"the repetition has changed {changed}"


def _sign_offs(steps):
    return [each for each in steps if each.kind == "user_task" and each.work and each.site.is_a(SignOff)]


def _form(t, step, user=""):
    request = GetFormRequest(user_task_run_id=UserTaskRunId.FromString(step.work), user_id=user)
    return t.cluster.get("GetForm", request, Form)


@rule
def escalation_is_on_time(t):
    """Law 4: it does not depend on what holds the run."""
    for step in _sign_offs(t.after.open_steps):
        if not step.site.is_a(Announced) and (form := _form(t, step).user_task_run).status == UNASSIGNED:
            is_due = step.started_ms + 1000 * step.site.construct.timers_s(step.site)[0] <= t.after.now_ms
            if form.HasField("first") and form.user_group == "heads":
                continue  # Law 19: it has the assignment that its predecessor has got by an escalation.
            if (form.user_group, form.epoch) != (("heads", 2) if is_due else ("sales", 1)):
                yield f"{step.site} is with {form.user_group} after {form.epoch} assignments"


@rule
def starter_and_signers_cannot_sign(t):
    """`Answer` requires the opposite: a name is accepted again after a rewind."""
    signed = [
        each for each in _sign_offs(t.after.steps) if each.call in t.after.answered and each.outcome in (None, OK)
    ]
    for step in _sign_offs(t.after.open_steps):
        signers = [each.call for each in signed if (each.thread[0], each.scope) == (step.thread[0], step.scope)]
        if step.site.inside(Child):
            signers = []  # Its form has no key.
        for name in ("anonymous", *signers) if _form(t, step).user_task_run.status == UNASSIGNED else ():
            if not _form(t, step, name.upper()).refusal:
                yield f"{name} may answer {step.site}"


@rule
def link_opens_its_form_while_that_is_open(t):
    for step in (step for step in _sign_offs(t.after.steps) if step.site.is_a(Invited)):
        form = t.cluster.get("GetUserTaskRun", UserTaskRunId.FromString(step.work), UserTaskRun)
        try:
            title = t.cluster.call_as_guest("GetGuestForm", form, GuestForm).form.user_task_run.title
        except Refused:
            title = ""
        if not form.successor and title != (form.title if form.status == ASSIGNED else ""):
            yield f"the link of {step.site} shows {title!r} for a form with the status {form.status}"


@rule
def nobody_has_two_seats(t):
    seats = (step for step in t.after.open_steps if step.kind == "user_task" and step.work and step.site.is_a(Ballots))
    forms = (_form(t, step).user_task_run for step in seats)
    holders = Counter((form.distinct, form.user_id) for form in forms if form.status == ASSIGNED)
    yield from (f"{user} has {count} seats of a vote" for (_, user), count in holders.items() if count > 1)


@rule
def timeout_has_the_answers_so_far(t):
    for mark in t.new_marks:
        if mark.word == "lapsed" and int(mark.value) != (mark.call in t.after.answered):
            yield f"the timeout of {mark.call} has {mark.value} answers"


@rule
def stream_shows_the_latest_attempt(t):
    """Streams are not part of the state, so the call's attempts write to a new one."""
    for new in (each for each in t.new_attempts if each.task == library.deferred.name):
        streams, shown = Streams(), {}
        for attempt in t.after.attempts_of(new.call):
            deferring_report(attempt, streams.sink(ScheduledTask.FromString(attempt.scheduled), WfRun))
        for item in streams.read(WfRun(), ReadStreamRequest(name=library.pieces.name)).items:
            shown[item.task_guid] = [] if item.is_reset else [*shown.get(item.task_guid, ()), json.loads(item.json)]
        call = ScheduledTask.FromString(new.scheduled).variables[0].value.str  # The ledger renames abandoned calls.
        if list(shown.values()) != [[f"{call} {new.number}"]]:
            yield f"after attempt {new.number} of {new.call}, a reader has {list(shown.values())}"


@rule
def step_publishes_or_spawns_once(t):
    """A spawned run continues, whatever becomes of its parent. A rewind repeats such a step."""
    after, get = t.after, t.cluster.get
    for mark in () if after.repairs.rewinds else after.marked("published") + after.marked("spawned"):
        id, found = WfRunId.FromString(after.run_of(mark.site).id), []
        for node in get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=id), NodeRunList).results:
            if node.throw_event.HasField("workflow_event_id") and after.program.site_of(node) is mark.site:
                found.append(get("GetWorkflowEvent", node.throw_event.workflow_event_id, WorkflowEvent).content.str)
            elif node.run_child_wf.HasField("child_wf_run_id") and after.program.site_of(node) is mark.site:
                found.append(get("GetWfRun", node.run_child_wf.child_wf_run_id, WfRun).status)
        if found != [RUNNING if mark.word == "spawned" else f"{mark.call} {wf_run_id_text(id)}"]:
            yield f"{mark.site} has {mark.word} {found}"
