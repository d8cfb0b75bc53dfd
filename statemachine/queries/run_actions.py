"""ListRunActions: who did what to a WfRun, according to the run, its forms and its recorded actions."""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunAction, RunActionList
from konik.api.pb.security_pb2 import ACL_USER_TASK, ACL_WORKFLOW, READ
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Reader
from konik.statemachine.limits import ACTION_TEXT_BYTES_MAX
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import Pair, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.runs.failures import cut
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import USER_TASK_RUNS, WF_RUNS, wf_run_key

_OF_EVENTS: Final = {"assigned": RunAction.ASSIGNED, "completed": RunAction.ANSWERED, "cancelled": RunAction.CANCELLED}


@query("ListRunActions", ListRunActionsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_run_actions(reader: Reader, request: ListRunActionsRequest) -> RunActionList:
    """Raises NOT_FOUND."""
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, request.wf_run_id))
    prefix = keys.wf_run(reader.tenant, request.wf_run_id)
    has_dropped = wf_run.handlers_dropped > 0 or any(each.dropped_steps for each in wf_run.thread_runs)
    page = RunActionList(has_dropped_steps=has_dropped)

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        """A form's action has the form's key and the number of its event. An empty value pays for reading a form."""
        if start <= (first := prefix + keys.PART_WF_RUN):
            yield first, _start(wf_run).SerializeToString()
        forms, actions = prefix + keys.PART_USER_TASK_RUN, prefix + keys.PART_ACTION
        resumed = start[:-4] if start.startswith(forms) else start
        for key, raw in reader.scan(max(forms, resumed), keys.after(forms)) if start < keys.after(forms) else ():
            form = USER_TASK_RUNS.parse(raw)
            if reader.allows((ACL_USER_TASK, READ), form.user_task_def_id.name):
                numbered = ((key + keys.number(number), action) for number, action in _of_form(form))
                yield from ((at, action.SerializeToString()) for at, action in numbered if at >= start)
            else:
                page.has_hidden_forms = True
            yield key + keys.number(len(form.events)), b""
            reader.loaded_bytes += len(raw)
        if start < keys.after(actions):
            yield from reader.scan(max(actions, start), keys.after(actions))

    reader.last_first = False  # The keys are not in the order of time, so their reverse would mean nothing.
    fill(reader, request, page, everything(prefix), scan=scan, pick=lambda raw: raw or None)
    page.results.sort(key=lambda each: each.time.ToNanoseconds())
    return page


def _start(wf_run: WfRun) -> RunAction:
    action = RunAction(wf_run_id=wf_run.id, kind=RunAction.STARTED, time=wf_run.start_time, caller=wf_run.started_by)
    if wf_run.HasField("scheduled_by"):
        by = wf_run.scheduled_by
        action.via, action.via_id, action.caller = RunAction.SCHEDULE, by.schedule_id.id, by.caller
    elif wf_run.HasField("parent_trigger"):
        action.via, action.via_id = RunAction.PARENT, keys.wf_run_text(wf_run.id.parent_wf_run_id)
    elif wf_run.generation:
        action.detail = "in place of an earlier run"
    return action


def _of_form(form: UserTaskRun) -> Iterator[tuple[int, RunAction]]:
    """Yields the answer, and what callers have assigned or cancelled, each with the number of its event."""
    title = form.title or form.user_task_def_id.name
    for number, event in enumerate(form.events):
        kind = _OF_EVENTS.get(event.WhichOneof("event") or "")
        if kind is None or not (event.caller or kind == RunAction.ANSWERED) or _is_part_of_answer(form, number):
            continue
        assignee = event.assigned.new_user_id or event.assigned.new_user_group
        action = RunAction(wf_run_id=form.id.wf_run_id, form=form.id, kind=kind, time=event.time, caller=event.caller)
        action.detail = cut(f"{title} to {assignee}" if assignee else title, ACTION_TEXT_BYTES_MAX)
        action.user, action.reason = form.user_id if kind == RunAction.ANSWERED else "", event.reason
        yield number, action


def _is_part_of_answer(form: UserTaskRun, number: int) -> bool:
    """An answer first assigns the form to its user."""
    event, following = form.events[number], form.events[number + 1 : number + 2]
    return not event.reason and any(
        each.HasField("completed") and (each.time, each.caller) == (event.time, event.caller) for each in following
    )
