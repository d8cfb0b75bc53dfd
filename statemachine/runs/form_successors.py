"""Keeps a person's work when a repair closes a form and asks the same question again.

A rewind cancels the open form, as does the failure of a branch beside it. The form leaves a row under the digest of its
class, the data that it shows, and its branch. After a rescue, a rewind or a migration, the form that opens in its place
(`step_places.py`) finds the row. It takes over the claim, the draft and the comments, and the cancelled form names it
as its successor, so that a link still works.

The title and the notes may differ, unless the loop variables differ too: a title is often all that names the item.
After a migration, the times of the new form count from when the question was first asked.
An answered seat of a rewound vote passes on only its link and its comments, which are those of the whole vote.

What a migration that changes an option does to an open form:

* `title`, `notes`, `show`, `initial`, `exclude` or `distinct`: is replaced by a new one, with the consent `again:FORM`.
* `guest`: likewise. Another guest does not get the draft.
* `user` or `group`: is reassigned, unless a person or an escalation has assigned it since. With `notify`, that needs
  `timing:FORM`.
* A reminder, an escalation or a deadline that is still to come: gets the new one.
* One whose time has passed, or the task of `notify`: gets it with the consent `timing:FORM`. An overdue escalation
  happens at once, unless the form has had one that was due then or later.
* `due`, or `ask` to `ask.answer`: stays as it is, with the new due time.
"""

from hashlib import blake2b
from itertools import islice
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.internal_pb2 import ClosedForm
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, FirstForm, UserTaskRun
from konik.statemachine import version
from konik.statemachine.context import Context, Reader
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import form_secrets, four_eyes, siblings, step_places, user_tasks, votes, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.step_places import Placement, Step
from konik.statemachine.runs.user_tasks import find, first_guest
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.values.value import MASK

_WORK: Final = ("saved", "comment_added", "comment_edited", "comment_deleted")
_ROWS_MAX: Final = 64


class Predecessor(NamedTuple):
    form: UserTaskRun
    row: bytes
    """The key of its row."""
    migrated_step: NodeRun | None
    """Its NodeRun, if a migration has closed the form and no rewind has followed."""


def has_work(form: UserTaskRun) -> bool:
    return _is_claimed(form) or any(each.WhichOneof("event") in _WORK for each in form.events)


def _is_claimed(form: UserTaskRun) -> bool:
    """Whether a person or an escalation has replaced the workflow's assignment."""
    return form.epoch > user_tasks.FIRST_EPOCH


def on_closed(at: At, form: UserTaskRun) -> None:
    """Call it when the engine cancels an open form."""
    if not version.REOPENED_FORMS.is_active(at.run.context.txn):
        return _legacy_on_closed(at, form)
    _leave_rows(at.run, form)
    is_rewound = any(path[0].run.wf_run.HasField("rewind") for path in step_places.paths(at.run, form.node_run_id))
    if is_rewound and siblings.is_seat(form) and _is_last_open_seat(at.run.context, form):
        for seat in votes.seats(at.run.context, form):
            if seat.status == DONE:
                _leave_rows(at.run, seat)


def _is_last_open_seat(reader: Reader, form: UserTaskRun) -> bool:
    return all(seat.id == form.id for seat in siblings.of_users(reader, form, None))


def _leave_rows(run: Run, form: UserTaskRun) -> None:
    """A repair can start a child workflow again as another run, even after it has ended. So the top run has a copy."""
    paths = [path for path in step_places.paths(run, form.node_run_id) if path[0].run.plan.semantics.has_codec]
    if len(paths) > 1:
        _leave_row(paths[-1], form)
        _leave_row(paths[0], form, copy=_key(paths[-1], form))
    elif paths:
        _leave_row(paths[0], form)


def _leave_row(path: list[Step], form: UserTaskRun, copy: bytes = b"") -> None:
    row = ClosedForm(id=form.id, loop_items=_loop_items(path), copy=copy)
    path[0].run.context.txn.put(_key(path, form), row.SerializeToString(deterministic=True))


def remove_row(context: Context, key: bytes) -> None:
    """Also removes its copy."""
    if copy := ClosedForm.FromString(context.txn.get(key) or b"").copy:
        context.txn.delete(copy)
    context.txn.delete(key)


def _path_like(model: list[Step], run: Run, form: UserTaskRun) -> list[Step] | None:
    """Returns the form's path from the run in which `model` starts."""
    paths = step_places.paths(run, form.node_run_id)
    return next((path for path in paths if path[0].run.prefix == model[0].run.prefix), None)


def on_dropped(run: Run, form: UserTaskRun) -> None:
    """Call it while the form's NodeRun is stored."""
    _legacy_on_dropped(run.context, form)
    if (form.status == CANCELLED or siblings.is_seat(form)) and version.REOPENED_FORMS.is_active(run.context.txn):
        for path in step_places.paths(run, form.node_run_id):
            remove_row(run.context, _key(path, form))


def inherit(at: At, form: UserTaskRun, found: Predecessor | None) -> None:
    """Gives a new form the work of its predecessor, if it has one. `found` is the result of `predecessor`."""
    context = at.run.context
    if found is not None:
        remove_row(context, found.row)
    if (earlier := found.form if found else _legacy_take_predecessor(at, form)) is None:
        return
    if version.REOPENED_FORMS.is_active(context.txn):
        own = FirstForm(id=earlier.id, scheduled_time=earlier.scheduled_time, distinct=earlier.distinct)
        form.first.CopyFrom(earlier.first if earlier.HasField("first") else own)
    earlier.successor = form.id.user_task_guid
    if earlier.id.wf_run_id != form.id.wf_run_id:
        earlier.successor_run_id.CopyFrom(form.id.wf_run_id)
    user_tasks.save(context, earlier)
    if earlier.status == DONE:
        form.events.extend(filter(votes.is_comment, earlier.events))
        return user_tasks.save(context, form)
    form.events.extend(event for event in earlier.events if event.WhichOneof("event") in _WORK)
    form.results.MergeFrom(earlier.results)
    form_secrets.add(form, earlier)
    if _is_claimed(earlier):
        _inherit_claim(at, form, earlier)
    if form.guest:
        user_tasks.drop_draft(form, unless_by_guest=form.guest)
    user_tasks.save(context, form)


def _inherit_claim(at: At, form: UserTaskRun, earlier: UserTaskRun) -> None:
    """A corrected address lasts until the workflow itself names another guest."""
    rules = four_eyes.of(at.run.context, form)
    assignee = rules.allowed(earlier.user_id, earlier.user_group)
    if assignee is not None and assignee != (form.user_id or None, form.user_group or None):
        user_tasks.hand_over(at, form, *assignee)
    elif earlier.guest and first_guest(form) == first_guest(earlier) and not rules.refusal([earlier.guest]):
        form.guest = earlier.guest
        user_tasks.hand_over(at, form, None, None)
    if first_guest(form) and _is_claimed(form):
        form.epoch = max(form.epoch, earlier.epoch)  # A link that has ended must not match a later epoch.


def predecessor(at: At, form: UserTaskRun) -> Predecessor | None:
    if not version.REOPENED_FORMS.is_active(at.run.context.txn) or not at.run.plan.semantics.has_codec:
        return None
    found = (_search(path, at, form) for path in step_places.paths(at.run, form.node_run_id))
    return next(filter(None, found), None)


def _search(path: list[Step], at: At, form: UserTaskRun) -> Predecessor | None:
    """Searches the rows of the path's first run. It removes those of forms that the code itself has asked again."""
    context = at.run.context
    prefix = _prefix(path, form)
    for key, raw in reversed(list(islice(context.txn.scan(prefix, keys.after(prefix)), _ROWS_MAX))):
        row = ClosedForm.FromString(raw)
        earlier = find(context, row.id)
        if earlier is None or (place := _place(context, earlier, path)) is Placement.LATER_ROUND:
            remove_row(context, key)
        elif place is Placement.OTHER:
            continue
        elif _has_wording_of(at, form, earlier) or (place is Placement.SAME and _has_items_of(path, row)):
            return Predecessor(earlier, key, _migrated_step(at.run, earlier))
    return None


def _migrated_step(run: Run, earlier: UserTaskRun) -> NodeRun | None:
    """Only a migration or a rewind halts a step. A failure cancels it."""
    if earlier.id.wf_run_id != run.wf_run.id:
        return None
    path = next(step_places.paths(run, earlier.node_run_id))
    top = path[0].node_run.id
    is_rewound = not top.thread_run_number and four_eyes.is_rewound(run.context, run.prefix, top.position)
    return path[-1].node_run if path[-1].node_run.status == HALTED and not is_rewound else None


def _place(context: Context, earlier: UserTaskRun, path: list[Step]) -> Placement:
    run = wf_runs.find(context, earlier.id.wf_run_id)
    old = None if run is None else _path_like(path, run, earlier)
    return Placement.OTHER if old is None else step_places.compare(old, path)


def _has_wording_of(at: At, form: UserTaskRun, earlier: UserTaskRun) -> bool:
    # The notes of a new form get their mask only after this.
    is_masked = form.HasField("notes") and at.run.masks(at.plan.node.user_task.notes)
    return (earlier.title, earlier.notes) == (form.title, MASK.str if is_masked else form.notes)


def _has_items_of(path: list[Step], row: ClosedForm) -> bool:
    return all(row.loop_items.get(name, item) == item for name, item in _loop_items(path).items())


def _loop_items(path: list[Step]) -> dict[str, bytes]:
    items = (engine_of(step.run.plan).loop_items(step.run, step.thread) for step in path)
    return {f"{depth} {name}": item for depth, named in enumerate(items) for name, item in named.items()}


def require_same_wording(reader: Reader, seen: UserTaskRun, current: UserTaskRun) -> None:
    """Raises FAILED_PRECONDITION unless an answer to `seen` may count for its successor, or for another seat."""
    if (seen.title, seen.notes) != (current.title, current.notes) and version.REOPENED_FORMS.is_active(reader.txn):
        raise failed_precondition(
            f"the form {seen.user_task_def_id.name} has another title or other notes now, so this answer has no "
            "effect. Its draft is kept. Read the form again, which gives its new id, and then answer it"
        )


def latest(reader: Reader, form: UserTaskRun) -> UserTaskRun:
    """Returns the form, or the last of its successors."""
    while form.successor:
        run_id = form.successor_run_id if form.HasField("successor_run_id") else form.id.wf_run_id
        if (successor := find(reader, UserTaskRunId(wf_run_id=run_id, user_task_guid=form.successor))) is None:
            break
        form = successor
    return form


def _key(path: list[Step], form: UserTaskRun) -> bytes:
    """Later forms have greater keys."""
    return _prefix(path, form) + b"".join(keys.number(step.node_run.id.position) for step in path)


def _prefix(path: list[Step], form: UserTaskRun) -> bytes:
    question = UserTaskRun(shown=form.shown, initial=form.initial)
    question.user_task_def_id.name = form.user_task_def_id.name
    content = f"{step_places.branch(path)}".encode() + question.SerializeToString(deterministic=True)
    return path[0].run.prefix + keys.PART_CLOSED_FORM + blake2b(content, digest_size=16).digest()


# Legacy: the behaviour and the data of earlier versions.


def _legacy_on_closed(at: At, form: UserTaskRun) -> None:
    if version.KEPT_WORK.is_active((context := at.run.context).txn):
        row = ClosedForm(guid=form.id.user_task_guid, repairs_made=at.run.wf_run.repairs_made)
        row.wf_spec_id.CopyFrom(at.node_run.wf_spec_id)
        context.txn.put(_legacy_key(context, form), row.SerializeToString(deterministic=True))


def _legacy_on_dropped(context: Context, form: UserTaskRun) -> None:
    key = _legacy_key(context, form)
    if version.KEPT_WORK.is_active(context.txn) and (raw := context.txn.get(key)) is not None:
        if ClosedForm.FromString(raw).guid == form.id.user_task_guid:
            context.txn.delete(key)


def _legacy_take_predecessor(at: At, form: UserTaskRun) -> UserTaskRun | None:
    """Finds a form that was closed before version 8, by its whole question."""
    if not version.KEPT_WORK.is_active((context := at.run.context).txn):
        return None
    prefix = _legacy_prefix(context, form)
    own = _legacy_key(context, form)
    rows = dict(islice(context.txn.scan(prefix, keys.after(prefix)), _ROWS_MAX))
    for key in sorted(rows, key=lambda key: key != own):
        context.txn.delete(key)
        row = ClosedForm.FromString(rows[key])
        if (row.repairs_made, row.wf_spec_id) != (at.run.wf_run.repairs_made, at.run.wf_run.wf_spec_id):
            return find(context, UserTaskRunId(wf_run_id=form.id.wf_run_id, user_task_guid=row.guid))
    return None


def _legacy_key(reader: Reader, form: UserTaskRun) -> bytes:
    return _legacy_prefix(reader, form) + keys.number(form.node_run_id.thread_run_number)


def _legacy_prefix(reader: Reader, form: UserTaskRun) -> bytes:
    question = UserTaskRun(title=form.title, notes=form.notes, shown=form.shown, initial=form.initial)
    question.user_task_def_id.name, question.distinct = form.user_task_def_id.name, form.distinct
    digest = blake2b(question.SerializeToString(deterministic=True), digest_size=16).digest()
    return keys.wf_run(reader.tenant, form.id.wf_run_id) + keys.PART_CLOSED_FORM + digest
