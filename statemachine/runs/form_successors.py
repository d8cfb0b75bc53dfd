"""Keeps a person's work when a repair closes a form and asks the same question again.

A rewind cancels the open form, as does the failure of a branch beside it. The form leaves a row under the digest of its
class, the data that it shows, and its branch. After a rescue, a rewind or a migration, the form that opens in its place
(`step_places.py`) finds the row. It takes over the claim, the draft and the comments, and the cancelled form names it
as its successor, so that a link still works.

The title and the notes may differ, unless the loop variables differ too: a title is often all that names the item.

What a migration that changes an option does to an open form:

* `title`, `notes`, `show`, `initial`, `exclude` or `distinct`: is replaced by a new one, with the consent `again:FORM`.
* `user` or `group`: is reassigned, unless a person or an escalation has assigned it since. With `notify`, that needs
  `timing:FORM`.
* A reminder, an escalation or a deadline that is still to come: gets the new one.
* One whose time has passed, or the task of `notify`: gets it with the consent `timing:FORM`. An overdue escalation
  happens at once, unless the form has had one that was due then or later.
* `due`, or `ask` to `ask.answer`: stays as it is, with the new due time.
"""

from hashlib import blake2b
from itertools import islice
from typing import Final

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.internal_pb2 import ClosedForm
from konik.api.pb.user_task_pb2 import CANCELLED, FirstForm, UserTaskRun
from konik.statemachine import version
from konik.statemachine.context import Context, Reader
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import four_eyes, step_places, user_tasks
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.step_places import Place
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.values.value import MASK

_WORK: Final = ("saved", "comment_added", "comment_edited", "comment_deleted")
_ROWS_MAX: Final = 64


def has_work(form: UserTaskRun) -> bool:
    return _is_claimed(form) or any(each.WhichOneof("event") in _WORK for each in form.events)


def _is_claimed(form: UserTaskRun) -> bool:
    """Whether a person or an escalation has replaced the workflow's assignment."""
    return form.epoch > user_tasks.FIRST_EPOCH


def on_closed(at: At, form: UserTaskRun) -> None:
    """Call it when the engine cancels an open form."""
    if not version.REOPENED_FORMS.is_active(at.run.context.txn):
        return _legacy_on_closed(at, form)
    row = ClosedForm(guid=form.id.user_task_guid, wf_spec_id=at.node_run.wf_spec_id, loop_items=_loop_items(at))
    at.run.context.txn.put(_key(at.run, form), row.SerializeToString(deterministic=True))


def on_dropped(run: Run, form: UserTaskRun) -> None:
    """Call it while the form's thread is stored."""
    _legacy_on_dropped(run.context, form)
    if form.status == CANCELLED and version.REOPENED_FORMS.is_active(run.context.txn):
        run.context.txn.delete(_key(run, form))


def inherit(at: At, form: UserTaskRun) -> None:
    """Gives a new form the work of its predecessor, if it has one."""
    context = at.run.context
    if (earlier := _take_predecessor(at, form) or _legacy_take_predecessor(at, form)) is None:
        return
    if version.REOPENED_FORMS.is_active(context.txn):
        own = FirstForm(
            guid=earlier.id.user_task_guid, scheduled_time=earlier.scheduled_time, distinct=earlier.distinct
        )
        form.first.CopyFrom(earlier.first if earlier.HasField("first") else own)
    earlier.successor = form.id.user_task_guid
    user_tasks.save(context, earlier)
    for event in earlier.events:
        if event.WhichOneof("event") in _WORK:
            form.events.append(event)
    for name, value in earlier.results.items():
        form.results[name].CopyFrom(value)
    form.secret_fields.extend(each for each in earlier.secret_fields if each not in form.secret_fields)
    assignee = four_eyes.of(context, form).allowed(earlier.user_id, earlier.user_group)
    if _is_claimed(earlier) and assignee is not None and assignee != (form.user_id or None, form.user_group or None):
        user_tasks.hand_over(at, form, *assignee)
    user_tasks.save(context, form)


def _take_predecessor(at: At, form: UserTaskRun) -> UserTaskRun | None:
    """Also removes the rows of forms that the workflow's own code has asked again."""
    run = at.run
    txn = run.context.txn
    if not version.REOPENED_FORMS.is_active(txn) or not run.plan.semantics.has_codec:
        return None
    prefix = _prefix(run, form)
    for key, raw in reversed(list(islice(txn.scan(prefix, keys.after(prefix)), _ROWS_MAX))):
        row = ClosedForm.FromString(raw)
        is_repaired = run.wf_run.repairs_made or row.wf_spec_id != run.wf_run.wf_spec_id
        earlier = _load(run.context, form, row.guid) if is_repaired else None
        place = Place.LATER_ROUND if earlier is None else _place(at, earlier)
        if earlier is None or place is Place.LATER_ROUND:
            txn.delete(key)
        elif place is not Place.OTHER and _is_same_question(at, form, earlier, row, place):
            txn.delete(key)
            return earlier
    return None


def _place(at: At, earlier: UserTaskRun) -> Place:
    id = earlier.node_run_id
    return step_places.compare(at.run, at.run.node_run(at.run.thread(id.thread_run_number), id.position), at.node_run)


def _is_same_question(at: At, form: UserTaskRun, earlier: UserTaskRun, row: ClosedForm, place: Place) -> bool:
    # The notes of a new form get their mask only after this.
    is_masked = form.HasField("notes") and at.run.masks(at.plan.node.user_task.notes)
    if (earlier.title, earlier.notes) == (form.title, MASK.str if is_masked else form.notes):
        return True
    return place is Place.SAME and all(row.loop_items.get(name, item) == item for name, item in _loop_items(at).items())


def _loop_items(at: At) -> dict[str, bytes]:
    threads = step_places.lineage(at.run, at.thread.number)
    items = (engine_of(at.run.plan).loop_items(at.run, thread) for thread in threads)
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
    while form.successor and (successor := _load(reader, form, form.successor)) is not None:
        form = successor
    return form


def _load(reader: Reader, beside: UserTaskRun, guid: str) -> UserTaskRun | None:
    id = UserTaskRunId(wf_run_id=beside.id.wf_run_id, user_task_guid=guid)
    return reader.load(USER_TASK_RUNS, user_task_run_key(reader.tenant, id))


def _key(run: Run, form: UserTaskRun) -> bytes:
    return _prefix(run, form) + keys.number(form.node_run_id.thread_run_number) + keys.number(form.node_run_id.position)


def _prefix(run: Run, form: UserTaskRun) -> bytes:
    question = UserTaskRun(shown=form.shown, initial=form.initial)
    question.user_task_def_id.name = form.user_task_def_id.name
    branch = step_places.branch(run, form.node_run_id.thread_run_number)
    digest = blake2b(f"{branch}".encode() + question.SerializeToString(deterministic=True), digest_size=16).digest()
    return run.prefix + keys.PART_CLOSED_FORM + digest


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
            return _load(context, form, row.guid)
    return None


def _legacy_key(reader: Reader, form: UserTaskRun) -> bytes:
    return _legacy_prefix(reader, form) + keys.number(form.node_run_id.thread_run_number)


def _legacy_prefix(reader: Reader, form: UserTaskRun) -> bytes:
    question = UserTaskRun(title=form.title, notes=form.notes, shown=form.shown, initial=form.initial)
    question.user_task_def_id.name, question.distinct = form.user_task_def_id.name, form.distinct
    digest = blake2b(question.SerializeToString(deterministic=True), digest_size=16).digest()
    return keys.wf_run(reader.tenant, form.id.wf_run_id) + keys.PART_CLOSED_FORM + digest
