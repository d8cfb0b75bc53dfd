"""Keeps a person's work when a repair closes a form and asks the same question again.

A branch fails, so the engine cancels the form in the branch beside it. It leaves a row under the digest of the form's
question. After a rescue, a rewind or a migration, the form that opens with that question finds the row. It takes over
the claim, the draft and the comments, and the cancelled form names it as its successor, so that a link still works.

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
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.statemachine import version
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs import four_eyes, user_tasks
from konik.statemachine.runs.node_type import At
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key

_WORK: Final = ("saved", "comment_added", "comment_edited", "comment_deleted")
_ROWS_MAX: Final = 64


def has_work(form: UserTaskRun) -> bool:
    return _is_claimed(form) or any(each.WhichOneof("event") in _WORK for each in form.events)


def _is_claimed(form: UserTaskRun) -> bool:
    """Whether a person or an escalation has replaced the workflow's assignment."""
    return form.epoch > user_tasks.FIRST_EPOCH


def on_closed(at: At, form: UserTaskRun) -> None:
    """Call it when the engine cancels an open form."""
    if version.KEPT_WORK.is_active((context := at.run.context).txn):
        row = ClosedForm(guid=form.id.user_task_guid, repairs_made=at.run.wf_run.repairs_made)
        row.wf_spec_id.CopyFrom(at.node_run.wf_spec_id)
        context.txn.put(_key(context, form), row.SerializeToString(deterministic=True))


def on_dropped(context: Context, form: UserTaskRun) -> None:
    if version.KEPT_WORK.is_active(context.txn) and (raw := context.txn.get(key := _key(context, form))) is not None:
        if ClosedForm.FromString(raw).guid == form.id.user_task_guid:
            context.txn.delete(key)


def inherit(at: At, form: UserTaskRun) -> None:
    """Gives a new form the work of its predecessor, if it has one."""
    context = at.run.context
    if not version.KEPT_WORK.is_active(context.txn) or (earlier := _take_predecessor(at, form)) is None:
        return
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
    context, prefix, own = at.run.context, _prefix(at.run.context, form), _key(at.run.context, form)
    rows = dict(islice(context.txn.scan(prefix, keys.after(prefix)), _ROWS_MAX))
    for key in sorted(rows, key=lambda key: key != own):
        context.txn.delete(key)
        row = ClosedForm.FromString(rows[key])
        if (row.repairs_made, row.wf_spec_id) != (at.run.wf_run.repairs_made, at.run.wf_run.wf_spec_id):
            return _load(context, form, row.guid)
    return None


def latest(reader: Reader, form: UserTaskRun) -> UserTaskRun:
    """Returns the form, or the last of its successors."""
    while form.successor and (successor := _load(reader, form, form.successor)) is not None:
        form = successor
    return form


def _load(reader: Reader, beside: UserTaskRun, guid: str) -> UserTaskRun | None:
    id = UserTaskRunId(wf_run_id=beside.id.wf_run_id, user_task_guid=guid)
    return reader.load(USER_TASK_RUNS, user_task_run_key(reader.tenant, id))


def _key(reader: Reader, form: UserTaskRun) -> bytes:
    return _prefix(reader, form) + keys.number(form.node_run_id.thread_run_number)


def _prefix(reader: Reader, form: UserTaskRun) -> bytes:
    question = UserTaskRun(title=form.title, notes=form.notes, shown=form.shown, initial=form.initial)
    question.user_task_def_id.name, question.distinct = form.user_task_def_id.name, form.distinct
    digest = blake2b(question.SerializeToString(deterministic=True), digest_size=16).digest()
    return keys.wf_run(reader.tenant, form.id.wf_run_id) + keys.PART_CLOSED_FORM + digest
