"""The open forms of a run that share a `distinct` key, and the seats of a vote.

Each has a row with its guid and its user, so finding them does not depend on how many forms the run has had.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, UserTaskRun
from konik.api.programs.steps.forms import SEATS, folded
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.storage import open_forms
from konik.statemachine.storage.tables import USER_TASK_RUNS
from konik.statemachine.values import work

_OPEN: Final = (UNASSIGNED, ASSIGNED)


def on_saved(context: Context, form: UserTaskRun) -> None:
    if form.distinct and version.SIBLING_FORMS.is_active(context.txn):
        key = open_forms.key(context.tenant, form)
        if form.status in _OPEN:
            context.txn.put(key, open_forms.row(form))
        elif open_forms.guid_in(context.txn.get(key) or b"") == form.id.user_task_guid:
            context.txn.delete(key)


def of_users(reader: Reader, form: UserTaskRun, names: Iterable[str] | None) -> Iterator[UserTaskRun]:
    """Yields those that have one of these users, or all, in the order of their threads. The empty name is no user."""
    users = None if names is None else set(map(open_forms.user_digest, names))
    rows = list(open_forms.beside(reader.txn, reader.tenant, form, limits.SIBLING_FORMS_MAX))
    reader.spend(work.PER_PART * len(rows))
    for user, key in rows:
        if users is None or user in users:
            sibling = reader.load(USER_TASK_RUNS, key)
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
