"""What a caller may do with one form, once its ACLs have admitted the call.

A *backend* has RUN on the form's definition, and acts for any name. A *person* has ANSWER without RUN, and acts only as
themselves, on the forms of their own and of their groups. A *lead* has SUPERVISE for a form's group. While a *guest*
has a form, nobody else acts on it.
"""

from typing import Final

from konik.api.pb.security_pb2 import ACL_USER_TASK, ANSWER, READ, RUN, ACLAction
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.steps.forms import folded
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.rejection import Code, Rejection, failed_precondition
from konik.statemachine.security.identity import group_name

GUEST_REFUSAL: Final = "this form is a guest's, so only its link can save or answer it, until it is reassigned"


def has(reader: Reader, task: UserTaskRun, action: ACLAction) -> bool:
    """Whether the caller's ACLs allow the action on forms of this definition."""
    return reader.allows((ACL_USER_TASK, action), task.user_task_def_id.name)


def is_person(reader: Reader, task: UserTaskRun) -> bool:
    return not has(reader, task, RUN)


def is_lead(reader: Reader, task: UserTaskRun) -> bool:
    return group_name(task.user_group) in reader.supervised_groups()


def is_caller(reader: Reader, name: str) -> bool:
    if not version.ANY_CASE_USERS.is_active(reader.txn):
        return _legacy_is_caller(reader, name)
    return is_same(reader, name, reader.principal)


def is_same(reader: Reader, name: str, other: str) -> bool:
    """Whether two names of a form's user are one person's. Permissions are still looked up by the exact name."""
    if not version.ANY_CASE_USERS.is_active(reader.txn):
        return name == other
    return bool(name and other) and folded(name) == folded(other)


def may_see(reader: Reader, task: UserTaskRun) -> bool:
    is_own = _is_assignee(reader, task)
    return has(reader, task, READ) or (is_own and has(reader, task, ANSWER)) or is_lead(reader, task)


def is_viewer(reader: Reader, task: UserTaskRun) -> bool:
    """Whether the caller sees the form only through VIEW or SUPERVISE, and has no permission to answer it."""
    if not reader.only_views(ACL_USER_TASK, task.user_task_def_id.name) and has(reader, task, READ):
        return False
    return is_person(reader, task) and not (_is_assignee(reader, task) and has(reader, task, ANSWER))


def require_visible(reader: Reader, task: UserTaskRun) -> None:
    """Raises PERMISSION_DENIED unless the caller may see the form."""
    if not may_see(reader, task):
        raise _foreign(reader)


def acting_name(reader: Reader, task: UserTaskRun, given: str) -> str:
    """Returns the name under which the caller acts on the form. Raises PERMISSION_DENIED."""
    if task.guest:
        if not reader.identity.is_guest:
            raise denied(GUEST_REFUSAL)
        return ""
    if not is_person(reader, task):
        return given
    if not _is_assignee(reader, task):
        raise _foreign(reader)
    if given and not is_caller(reader, given):
        raise denied(f"{reader.principal} cannot act under the name {given}; leave the user out")
    return reader.principal


def refusal(reader: Reader, task: UserTaskRun) -> str:
    """Returns why a person cannot answer a form that they see, as a lead does, or the empty string."""
    return _foreign(reader).message if is_person(reader, task) and not _is_assignee(reader, task) else ""


def voter(reader: Reader, task: UserTaskRun, given: str) -> str:
    """Like `acting_name` without its checks, which apply to the seat that this name selects."""
    return reader.principal if is_person(reader, task) else given


def bound_names(reader: Reader, given: str) -> list[str]:
    """Returns the names that `exclude` and `distinct` apply to: the given one, and the caller's if it is a login."""
    return [given, reader.principal] if reader.identity.is_login and reader.principal != given else [given]


def require_unclaimed(reader: Reader, task: UserTaskRun) -> None:
    """Raises FAILED_PRECONDITION if the form is assigned to a user other than the caller."""
    if task.HasField("user_id") and not is_caller(reader, task.user_id):
        raise failed_precondition(
            f"{task.user_id} has claimed the form {task.user_task_def_id.name}; "
            "ask them to release it, or a supervisor to reassign it"
        )


def denied(message: str) -> Rejection:
    return Rejection(Code.PERMISSION_DENIED, message)


def _is_assignee(reader: Reader, task: UserTaskRun) -> bool:
    """An answer makes its author the form's user, so this includes the forms that the caller has answered."""
    return is_caller(reader, task.user_id) or reader.identity.is_in(task.user_group)


def _foreign(reader: Reader) -> Rejection:
    return denied(
        f"this form is not assigned to {reader.principal} or to one of their groups; a supervisor can reassign it"
    )


# Legacy: the behaviour and the data of earlier versions.


def _legacy_is_caller(reader: Reader, name: str) -> bool:
    if reader.identity.ignores_case and version.SUPERVISED_GROUPS.is_active(reader.txn):
        return folded(name) == folded(reader.principal)
    return name == reader.principal
