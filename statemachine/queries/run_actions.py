"""ListRunActions: who did what to a WfRun, according to the run, its forms and its recorded actions."""

from collections.abc import Container, Iterator
from itertools import chain
from typing import Final

from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunAction, RunActionList
from konik.api.pb.security_pb2 import ACL_USER_TASK, ACL_WORKFLOW, READ
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import ACTION_TEXT_BYTES_MAX, CHANGE_SHOWN_BYTES_MAX
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.notifications import failed_notifications
from konik.statemachine.queries.shared.pagination import Pair, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.runs.failures import cut
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import RUN_ACTIONS, USER_TASK_RUNS, VARIABLES, WF_RUNS, variable_part, wf_run_key
from konik.statemachine.values.value import MASK

_OF_EVENTS: Final = {"assigned": RunAction.ASSIGNED, "completed": RunAction.ANSWERED, "cancelled": RunAction.CANCELLED}
_INDEX: Final = slice(-12, -4)
"""The log index in the key of an action, which ends with `Context.next_arrival`."""


@query("ListRunActions", ListRunActionsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_run_actions(reader: Reader, request: ListRunActionsRequest) -> RunActionList:
    """Raises NOT_FOUND."""
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, request.wf_run_id))
    prefix = keys.wf_run(reader.tenant, request.wf_run_id)
    has_dropped = wf_run.handlers_dropped > 0 or any(each.dropped_steps for each in wf_run.thread_runs)
    children = indexes.wf_runs_of_parent(reader.tenant, request.wf_run_id)
    is_childless = reader.first(children, keys.after(children)) is None
    page = RunActionList(has_dropped_steps=has_dropped, is_childless=is_childless)

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        """A form's action has the form's key and the number of its event. An empty value pays for reading a form."""
        if start <= (first := prefix + keys.PART_WF_RUN):
            yield first, _start(wf_run).SerializeToString()
        forms, actions = prefix + keys.PART_USER_TASK_RUN, prefix + keys.PART_ACTION
        resumed = start[:-4] if start.startswith(forms) else start
        for key, raw in reader.scan(max(forms, resumed), keys.after(forms)) if start < keys.after(forms) else ():
            form = USER_TASK_RUNS.parse(raw)
            if reader.allows((ACL_USER_TASK, READ), form.user_task_def_id.name):
                found = dict(chain(_of_form(form), _failures(reader, form) if request.with_details else ()))
                numbered = ((key + keys.number(number), found[number]) for number in sorted(found))
                yield from ((at, action.SerializeToString()) for at, action in numbered if at >= start)
            else:
                page.has_hidden_forms = True
            yield key + keys.number(len(form.events)), b""
            reader.loaded_bytes += len(raw)
        if start < keys.after(actions):
            for key, raw in reader.scan(max(actions, start), keys.after(actions)):
                yield key, _recorded(reader, wf_run, key, raw, with_details=request.with_details)

    reader.last_first = False  # The keys are not in the order of time, so their reverse would mean nothing.
    fill(reader, request, page, everything(prefix), scan=scan, pick=lambda raw: raw or None)
    page.results.sort(key=lambda each: each.time.ToNanoseconds())
    return page


def _recorded(reader: Reader, wf_run: WfRun, key: bytes, raw: bytes, *, with_details: bool) -> bytes:
    """Returns a stored action as it is listed, or nothing if it is left out."""
    action = RUN_ACTIONS.parse(raw)
    if not with_details:
        return b"" if action.kind == RunAction.STAGE else raw
    if action.kind == RunAction.SET:
        action.changes.extend(_changes(reader, wf_run, int.from_bytes(key[_INDEX]), action.detail.split(", ")))
    return action.SerializeToString()


def _changes(reader: Reader, wf_run: WfRun, index: int, names: Container[str]) -> Iterator[RunAction.Change]:
    """Yields the assignments of one log entry. A variable that a migration has dropped counts as masked."""
    prefix = keys.wf_run(reader.tenant, wf_run.id)
    start, stop = (prefix + keys.PART_KEPT_REPAIR + keys.long(each << keys.COUNTER_BITS) for each in (index, index + 1))
    for _, raw in reader.scan(start, stop):
        if (repair := KeptRepair.FromString(raw)).name in names:
            change = RunAction.Change(name=repair.name, new_value=repair.value)
            if repair.HasField("previous"):
                change.old_value.CopyFrom(repair.previous)
            variable = reader.load(VARIABLES, prefix + variable_part(0, repair.name))
            is_large = change.ByteSize() > CHANGE_SHOWN_BYTES_MAX
            if variable is None or variable.masked or wf_run.masked or change.new_value.HasField("struct"):
                change = RunAction.Change(name=repair.name, old_value=MASK, new_value=MASK)
            yield RunAction.Change(name=repair.name) if is_large else change


def _failures(reader: Reader, form: UserTaskRun) -> Iterator[tuple[int, RunAction]]:
    for number, call in failed_notifications(reader, form):
        action = RunAction(wf_run_id=form.id.wf_run_id, form=form.id, kind=RunAction.NOTIFICATION_FAILED)
        action.time.CopyFrom(form.events[number].time)
        about = form.title or form.user_task_def_id.name
        action.detail = cut(f"{call.task_def_id.name} about {about}", ACTION_TEXT_BYTES_MAX)
        yield number, action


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
