"""The open forms of a run that share a `distinct` key, and the seats of a vote.

Each has a row with its guid and its user, so finding them does not depend on how many forms the run has had.
"""

from collections.abc import Iterable, Iterator
from hashlib import blake2b
from itertools import islice
from typing import Final

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, UserTaskRun
from konik.api.programs.steps.forms import SEATS, folded
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.values import work

_OPEN: Final = (UNASSIGNED, ASSIGNED)
_DIGEST_BYTES: Final = 16


def on_saved(context: Context, form: UserTaskRun) -> None:
    if form.distinct and version.SIBLING_FORMS.is_active(context.txn):
        key = _prefix(context, form) + keys.number(form.node_run_id.thread_run_number)
        if form.status in _OPEN:
            context.txn.put(key, _digest(folded(form.user_id)) + form.id.user_task_guid.encode())
        elif (context.txn.get(key) or b"")[_DIGEST_BYTES:] == form.id.user_task_guid.encode():
            context.txn.delete(key)


def of_users(reader: Reader, form: UserTaskRun, names: Iterable[str]) -> Iterator[UserTaskRun]:
    """Yields those that have one of these users, in the order of their threads. The empty name is no user."""
    prefix, users = _prefix(reader, form), {_digest(folded(name)) for name in names}
    rows = list(islice(reader.txn.scan(prefix, keys.after(prefix)), limits.SIBLING_FORMS_MAX))
    reader.spend(work.PER_PART * len(rows))
    for _, row in rows:
        if row[:_DIGEST_BYTES] in users:
            id = UserTaskRunId(wf_run_id=form.id.wf_run_id, user_task_guid=row[_DIGEST_BYTES:].decode())
            sibling = reader.load(USER_TASK_RUNS, user_task_run_key(reader.tenant, id))
            if sibling is not None and sibling.status in _OPEN:
                yield sibling


def is_seat(form: UserTaskRun) -> bool:
    return form.distinct.startswith(SEATS)


def seat_of(reader: Reader, form: UserTaskRun, user: str) -> UserTaskRun | None:
    """Returns the seat that the user has claimed, or else the first free one."""
    return next(of_users(reader, form, [user]), None) or next(of_users(reader, form, [""]), None)


def is_taken(form: UserTaskRun, user: str) -> bool:
    """Whether the form is a seat that somebody else has claimed or answered."""
    return is_seat(form) and form.HasField("user_id") and folded(form.user_id) != folded(user)


def is_spare(reader: Reader, form: UserTaskRun) -> bool:
    """Whether the form is a free seat after the first. A vote tells its group only once."""
    first = seat_of(reader, form, "") if is_seat(form) and form.status == UNASSIGNED else None
    return first is not None and first.id != form.id


def _prefix(reader: Reader, form: UserTaskRun) -> bytes:
    return keys.wf_run(reader.tenant, form.id.wf_run_id) + keys.PART_OPEN_FORM + _digest(form.distinct)


def _digest(text: str) -> bytes:
    return blake2b(text.encode(), digest_size=_DIGEST_BYTES).digest()
