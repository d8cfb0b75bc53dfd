"""Chooses the groups that a command carries into the log. A token can have hundreds, and few of them matter.

This runs before the log, and decides nothing: the state machine checks the chosen groups when it applies the command.
"""

from collections.abc import Callable, Hashable
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.programs.steps.forms import SEATS
from konik.statemachine.limits import COMMAND_GROUPS_MAX, THREADS_SHOWN_MAX
from konik.statemachine.registry import Method
from konik.statemachine.security import access
from konik.statemachine.security.identity import CallerIdentity, group_name
from konik.statemachine.security.subject import name_of
from konik.statemachine.storage import open_forms
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.storage.transaction import Scannable

_REPLACING: Final = frozenset(("CreateBulkJob", "ScheduleWf", "DeleteWebhook", "DeliverWebhook"))
"""They also need a permission for the WfSpec or event of an existing object, which the request does not name."""


def narrowed(state: Scannable, tenant: str, caller: CallerIdentity, method: Method, request: Message) -> CallerIdentity:
    """Keeps the group of the request's form, and each group that adds an ACL that can apply to the request."""
    if not caller.groups:
        return caller
    subject = name_of(state, tenant, method, request)
    mentioned = subject.encode() + request.SerializeToString()

    def can_apply(name: str) -> bool:
        return name.encode() in mentioned or method.name in _REPLACING

    form_groups = _groups_of_form(state, tenant, method.about(request))
    holders = access.of_groups(state, caller.groups)

    def rank(group: str) -> list[bool]:
        """The groups that allow the request itself come first, so that the limit never drops all of them."""
        refusals = (access.refusal(state, holders[group], tenant, each, lambda: subject) for each in method.permissions)
        return [group not in form_groups, *(each is not None for each in refusals)]

    kept = sorted(form_groups.intersection(caller.groups))
    granted = set[Hashable]()
    for group in sorted(holders, key=rank):
        if added := _grants(holders[group], tenant, can_apply) - granted:
            granted |= added
            if group not in kept:
                kept.append(group)
    return caller._replace(groups=tuple(kept[:COMMAND_GROUPS_MAX]))


def _groups_of_form(state: Scannable, tenant: str, subject: object) -> set[str]:
    """A command that names one seat of a vote can act on another, which an escalation has given another group."""
    raw = state.get(user_task_run_key(tenant, subject)) if isinstance(subject, UserTaskRunId) else None
    form = USER_TASK_RUNS.parse(raw or b"")
    rows = open_forms.beside(state, tenant, form, THREADS_SHOWN_MAX) if form.distinct.startswith(SEATS) else ()
    seats = [USER_TASK_RUNS.parse(state.get(key) or b"") for _, key in rows]
    return {group_name(seat.user_group) for seat in (form, *seats)}


def _grants(holder: access.Holder, tenant: str, can_apply: Callable[[str], bool]) -> set[Hashable]:
    """Returns a key for each ACL. An ACL allows more if it is global, so the key says where it is."""
    scope = holder.is_admin, tenant in holder.principal.per_tenant_acls
    return {(scope, acl.SerializeToString()) for acl in holder.acls(tenant) if can_apply(acl.name or acl.prefix)}
