"""ListRunActions: who did what to a WfRun, according to the run, its forms, its recorded actions and its events."""

from collections.abc import Container, Iterator
from typing import Final

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunAction, RunActionList
from konik.api.pb.security_pb2 import ACL_USER_TASK, ACL_WORKFLOW, READ
from konik.api.pb.user_task_pb2 import UserTaskEvent, UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import ACTION_TEXT_BYTES_MAX, CHANGE_SHOWN_BYTES_MAX
from konik.statemachine.queries import derived_actions
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.notifications import failed_notifications
from konik.statemachine.queries.shared.pagination import Pair, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.runs import siblings, user_tasks
from konik.statemachine.runs.failures import cut
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENTS,
    NODE_RUNS,
    RUN_ACTIONS,
    USER_TASK_RUNS,
    VARIABLES,
    WF_RUNS,
    user_task_run_key,
    variable_part,
    wf_run_key,
    wf_spec_key,
)
from konik.statemachine.values import readable_parts

_OF_EVENTS: Final = {"assigned": RunAction.ASSIGNED, "completed": RunAction.ANSWERED, "cancelled": RunAction.CANCELLED}
_INDEX: Final = slice(-12, -4)
"""The log index in the key of an action, which ends with `Context.next_arrival`."""
_EVENTS: Final = b"\xfd"
_STEPS: Final = b"\xfe"
"""These parts of the listed keys sort last, so that the steps of a long run keep nothing else from the first page."""
_STEPS_PER_MISS: Final = 10


@query("ListRunActions", ListRunActionsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_run_actions(reader: Reader, request: ListRunActionsRequest) -> RunActionList:
    """Raises NOT_FOUND."""
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, request.wf_run_id))
    prefix = keys.wf_run(reader.tenant, request.wf_run_id)
    has_dropped = wf_run.handlers_dropped > 0 or any(each.dropped_steps for each in wf_run.thread_runs)
    children = indexes.wf_runs_of_parent(reader.tenant, request.wf_run_id)
    is_childless = reader.first(children, keys.after(children)) is None
    page = RunActionList(has_dropped_steps=has_dropped, is_childless=is_childless)

    reader.last_first = False  # The keys are not in the order of time, so their reverse would mean nothing.
    scan = _ActionScan(reader, request, wf_run, page)
    fill(reader, request, page, everything(prefix), scan=scan, pick=lambda raw: raw or None)
    page.results.sort(key=lambda action: action.time.ToNanoseconds())
    return page


class _ActionScan:
    """Yields the actions of one page by their keys. An empty value pays for reading something that has none."""

    def __init__(self, reader: Reader, request: ListRunActionsRequest, wf_run: WfRun, page: RunActionList) -> None:
        self._reader = reader
        self._request = request
        self._wf_run = wf_run
        self._page = page
        self._prefix = keys.wf_run(reader.tenant, request.wf_run_id)
        self._shared: set[tuple[int, int, str]] = set()

    def __call__(self, start: bytes, stop: bytes) -> Iterator[Pair]:
        if start <= (first := self._prefix + keys.PART_WF_RUN):
            yield first, _start(self._wf_run).SerializeToString()
        yield from self._of_forms(start)
        for key, raw in self._stored(keys.PART_ACTION, start):
            yield key, _recorded(self._reader, self._wf_run, key, raw, with_details=self._request.with_details)
        if not self._request.with_events:
            return
        for key, raw in self._stored(keys.PART_EXTERNAL_EVENT, start, listed_as=_EVENTS):
            self._reader.loaded_bytes += len(raw)
            yield (
                key,
                derived_actions.of_event(self._reader, self._wf_run, EXTERNAL_EVENTS.parse(raw)).SerializeToString(),
            )
        if derived_actions.may_time_out(self._reader, self._wf_run):
            yield from self._of_steps(start)

    def _stored(self, part: bytes, start: bytes, listed_as: bytes = b"") -> Iterator[Pair]:
        """Scans a part of the run from `start` on. `listed_as` replaces the part in the keys."""
        stored = self._prefix + part
        listed = self._prefix + (listed_as or part)
        if start < keys.after(listed):
            for key, raw in self._reader.scan(stored + max(listed, start)[len(listed) :], keys.after(stored)):
                yield listed + key[len(stored) :], raw

    def _of_forms(self, start: bytes) -> Iterator[Pair]:
        """A form's action has the form's key and the number of its event."""
        resumed = start[:-4] if start.startswith(self._prefix + keys.PART_USER_TASK_RUN) else start
        for key, raw in self._stored(keys.PART_USER_TASK_RUN, resumed):
            if self._may_read(form := USER_TASK_RUNS.parse(raw)):
                found = dict(_of_form(form))
                if self._request.with_details:
                    found.update(_failures(self._reader, form))
                if self._request.with_events:
                    found.update(self._of_timers(form))
                numbered = ((key + keys.number(number), found[number]) for number in sorted(found))
                yield from ((at, action.SerializeToString()) for at, action in numbered if at >= start)
            yield key + keys.number(len(form.events)), b""
            self._reader.loaded_bytes += len(raw)

    def _may_read(self, form: UserTaskRun) -> bool:
        is_allowed = self._reader.allows((ACL_USER_TASK, READ), form.user_task_def_id.name)
        self._page.has_hidden_forms |= not is_allowed
        return is_allowed

    def _of_timers(self, form: UserTaskRun) -> Iterator[tuple[int, RunAction]]:
        """Yields the escalations, and a builder workflow's assignments and cancellations that have no caller."""
        plan = self._reader.plan(wf_spec_key(self._reader.tenant, self._wf_run.wf_spec_id))
        is_built = plan is not None and not plan.semantics.has_codec
        for number, event in enumerate(form.events):
            kind = _OF_EVENTS.get(event.WhichOneof("event") or "")
            if event.assigned.is_escalation:
                action = _of_event(form, event, RunAction.ESCALATED)
                if not (siblings.is_seat(form) and self._is_repeated(action)):
                    yield number, action
            elif (
                is_built
                and number
                and kind is not None
                and not event.caller
                and not user_tasks.is_part_of_answer(form, number)
            ):
                yield number, _of_event(form, event, kind)

    def _of_steps(self, start: bytes) -> Iterator[Pair]:
        for count, (key, raw) in enumerate(self._stored(keys.PART_NODE_RUN, start, listed_as=_STEPS), 1):
            self._reader.loaded_bytes += len(raw)
            if (action := self._timeout(NODE_RUNS.parse(raw))) is not None:
                yield key, action.SerializeToString()
            elif count % _STEPS_PER_MISS == 0:
                yield key, b""

    def _timeout(self, step: NodeRun) -> RunAction | None:
        if (action := derived_actions.of_step(self._reader, step)) is None:
            return None
        is_shared = action.time == step.deadline
        if action.HasField("form"):
            form = self._reader.load(USER_TASK_RUNS, user_task_run_key(self._reader.tenant, action.form))
            if form is None or not self._may_read(form):
                return None
            action.detail = cut(form.title or form.user_task_def_id.name, ACTION_TEXT_BYTES_MAX)
            is_shared = siblings.is_seat(form)
        return None if is_shared and self._is_repeated(action) else action

    def _is_repeated(self, action: RunAction) -> bool:
        """One deadline ends several steps, and one escalation or timeout reaches every seat of a vote."""
        identity = action.kind, action.time.ToMilliseconds(), action.detail
        is_known = identity in self._shared
        self._shared.add(identity)
        return is_known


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
                readable = _always_readable(reader, wf_run, repair.name)
                for value in (change.old_value, change.new_value):
                    value.CopyFrom(readable_parts.shown(value, readable))
            yield RunAction.Change(name=repair.name) if is_large else change


def _always_readable(reader: Reader, wf_run: WfRun, name: str) -> set[str]:
    """Returns the parts of a masked input that none of the run's versions has masked."""
    ids = () if wf_run.masked else (*wf_run.old_wf_spec_versions, wf_run.wf_spec_id)
    plans = (reader.plan(wf_spec_key(reader.tenant, id)) for id in ids)
    return readable_parts.common(None if plan is None else plan.entrypoint.variables.get(name) for plan in plans)


def _failures(reader: Reader, form: UserTaskRun) -> Iterator[tuple[int, RunAction]]:
    for number, call in failed_notifications(reader, form.events):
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
    for number, event in enumerate(form.events):
        kind = _OF_EVENTS.get(event.WhichOneof("event") or "")
        if (
            kind is None
            or not (event.caller or kind == RunAction.ANSWERED)
            or user_tasks.is_part_of_answer(form, number)
        ):
            continue
        yield number, _of_event(form, event, kind)


def _of_event(form: UserTaskRun, event: UserTaskEvent, kind: RunAction.Kind) -> RunAction:
    title = form.title or form.user_task_def_id.name
    assignee = event.assigned.new_user_id or event.assigned.new_user_group or event.assigned.new_guest
    action = RunAction(wf_run_id=form.id.wf_run_id, form=form.id, kind=kind, time=event.time, caller=event.caller)
    action.detail = cut(f"{title} to {assignee}" if assignee else title, ACTION_TEXT_BYTES_MAX)
    action.user = form.user_id or form.guest if kind == RunAction.ANSWERED else ""
    action.reason = event.reason
    return action
