"""Finds the form that a guest's grant opens. The public listener has verified the link's signature.

A form has its guest's address in `guest`, and no user, so no login matches it. Any later assignment ends its links.
"""

from operator import attrgetter
from typing import Final

from konik.api.pb.user_task_pb2 import CANCELLED, GuestGrant, UserTaskRun
from konik.api.programs.steps.forms import GUEST
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.registry import Traits
from konik.statemachine.rejection import Code, RefusalTag, Rejection, failed_precondition
from konik.statemachine.runs import form_successors, user_tasks
from konik.statemachine.security.identity import CallerIdentity

CALLER: Final = CallerIdentity(GUEST, is_guest=True)

TRAITS: Final = Traits(for_guests=True)
SUBJECT: Final = "grant.user_task_run_id"
_invitation: Final = attrgetter("guest", "epoch", "title", "notes")


def form_of(reader: Reader, grant: GuestGrant) -> UserTaskRun:
    """Returns an open or answered form. Raises FAILED_PRECONDITION.

    After a repair, the link leads to the form's successor if that has the same assignment, title and notes.
    """
    require_unexpired(grant, reader.now_ms + reader.lag_ms)
    named = user_tasks.find(reader, grant.user_task_run_id)
    if named is None or not named.guest or grant != user_tasks.guest_grant(reader, named, grant.expiry_ms):
        raise closed()
    form = form_successors.latest(reader, named)
    if form.status == CANCELLED or _invitation(form) != _invitation(named):
        raise closed()
    return form


def require_unexpired(grant: GuestGrant, now_ms: int) -> None:
    if now_ms >= grant.expiry_ms:
        raise failed_precondition("this link has expired. Use a later one, or ask its sender")


def closed() -> Rejection:
    """It gives no reason, which would tell the guest about the run."""
    return failed_precondition("the form of this link is closed. Use a later link, or ask its sender")


def upload_bytes_left(form: UserTaskRun) -> int:
    return limits.GUEST_UPLOAD_BYTES_MAX - form.guest_upload_bytes


def upload_charge(size: int, bytes_left: int) -> int:
    """Returns what a file of this size counts as. Raises RESOURCE_EXHAUSTED if that is more than is left."""
    if (charge := max(size, limits.GUEST_FILE_BYTES_MIN)) > bytes_left:
        most = limits.GUEST_UPLOAD_BYTES_MAX // 1_000_000
        problem = f"this form takes {most} MB of files, and has {bytes_left // 1_000_000} MB left"
        raise Rejection(Code.RESOURCE_EXHAUSTED, problem, body=RefusalTag.TOO_LARGE.value)
    return charge
