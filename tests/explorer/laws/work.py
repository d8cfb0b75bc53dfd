"""Law 19: work lasts as long as its question. Law 12: an answer reaches only the form that was seen."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.user_task_pb2 import CANCELLED, CompleteUserTaskRunRequest
from konik.testing.engine import Refused
from tests.explorer.constructs import Block, Child
from tests.explorer.laws.rules import rule
from tests.explorer.repairs import Work, open_forms, repair, work_on

CONSENTS = ("again:approval", "arguments:approval")


def _behind_link(cluster, id):
    return cluster.get("GetForm", GetFormRequest(user_task_run_id=id), Form).user_task_run


def _work(form):
    comments = [event.comment_added.comment for event in form.events if event.HasField("comment_added")]
    return [value.str for value in form.results.values()], comments


def _times(form):
    times = form.scheduled_time, form.due_time, *(escalation.time for escalation in form.escalations)
    return [time.ToMilliseconds() for time in times]


@rule
def work_stays_with_its_call(t):
    """Only a repair or a rescue opens a second form for one call."""
    if not t.after.repairs.drafts:
        return
    worked = [
        step for step in (*t.after.steps, *t.after.repairs.abandoned_steps) if step.work in t.after.repairs.drafts
    ]
    links = {step.site: _behind_link(t.cluster, UserTaskRunId.FromString(step.work)) for step in worked}
    for step, form in open_forms(t.after, t.cluster):
        linked = links.get(step.site)
        if linked is not None and linked.status == CANCELLED:
            yield f"{step.site} is open again, and its earlier link leads to a cancelled form"
        is_linked = linked is not None and linked.id == form.id
        if _work(form) != (([f"draft of {step.call}"], [step.call]) if is_linked else ([], [])):
            yield f"{step.site} has the work {_work(form)}"


@rule
def corrected_title_keeps_the_work_and_times_and_refuses_an_earlier_answer(t):
    """It migrates a fork, so that the other laws see only equivalent versions."""
    if isinstance(t.stimulus, Work):
        with t.cluster.fork():
            yield from _violations_of_correction(t, t.cluster)


def _violations_of_correction(t, cluster):
    for step, form in list(open_forms(t.after, cluster)):
        if not form.results:
            work_on(step, form, cluster)
    if not (forms := [(step, form) for step, form in open_forms(t.after, cluster) if not step.site.inside(Child)]):
        return
    migration = {"wf_spec_id": cluster.deploy(t.after.program.corrected)[-1].id, "accept": CONSENTS}
    try:
        if not repair(cluster, forms[0][1].id.wf_run_id, migrate=migration).verdict.moves:
            return
    except Refused:
        return
    for step, old in forms:
        new = _behind_link(cluster, old.id)
        if new.id == old.id:
            if not (t.after.is_held or step.site.inside(Block)):
                yield f"{step.site} has no successor"
            continue
        if (new.user_id, _work(new)) != (old.user_id, _work(old)):
            yield f"{step.site} has the work {_work(new)} of {new.user_id!r}"
        if _times(new) != _times(old):
            yield f"{step.site} has the times {_times(new)} instead of {_times(old)}"
        answer = CompleteUserTaskRunRequest(user_task_run_id=old.id, scheduled_time=old.scheduled_time)
        answer.user_id = old.user_id or step.call
        try:
            if old.guest:
                cluster.call_as_guest("AnswerGuestForm", old)
            else:
                cluster.call("CompleteUserTaskRun", answer, Empty)
            yield f"an answer to the earlier title of {step.site} was accepted"
        except Refused as refusal:
            assert ("is closed" if old.guest else "another title") in refusal.message
