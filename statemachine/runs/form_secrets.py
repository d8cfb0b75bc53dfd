"""The secret fields of a form. Only the run, and the caller that has entered such a value, can read it."""

from collections.abc import Mapping
from typing import Final

from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.user_task_pb2 import DONE, UserTaskEvent, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.runs import siblings, votes
from konik.statemachine.security.access import ANONYMOUS
from konik.statemachine.values.value import MASK, NULL

_EMPTY: Final = (NULL, VariableValue(str=""), VariableValue(json_arr="[]"), VariableValue(json_obj="{}"))
"""Asterisks for these would tell a colleague that the field is filled in."""


def hide(reader: Reader, form: UserTaskRun, voter: str = "") -> None:
    """Masks the form in place. An unauthenticated caller could be anybody, so it reads no secret."""
    _hide_omissions(reader, form)
    hide_ballot(reader, form, voter)
    saves = [each.saved.results for each in form.events if each.HasField("saved")] if form.secret_fields else []
    for name in form.secret_fields:
        proposed = [form.initial[name]] if _is_proposed(form, name) else []
        values = [each[name] for each in (form.results, *saves) if name in each] + proposed
        if version.EMPTY_SECRETS.is_active(reader.txn) and form.status != DONE:
            values = [value for value in values if value not in _EMPTY]
        authors = [ANONYMOUS if each in proposed else _author(form, name, each) for each in values]
        for value, author in zip(values, authors, strict=True):
            if author != reader.principal or author == ANONYMOUS:
                value.CopyFrom(MASK)


def _hide_omissions(reader: Reader, form: UserTaskRun) -> None:
    """That an answer has left a secret field empty is a secret too."""
    author = next((_caller(event) for event in form.events if event.HasField("completed")), None)
    if author is None or not version.EMPTY_SECRETS.is_active(reader.txn):
        return
    for name in form.secret_fields:
        if name not in form.results and (author != reader.principal or author == ANONYMOUS):
            form.results[name].CopyFrom(MASK)


def hide_ballot(reader: Reader, form: UserTaskRun, voter: str = "") -> None:
    """Removes the values of a secret ballot, except the caller's own.

    A backend that asks on behalf of a `voter` gets that person's values if it has entered them itself.
    """
    if not form.is_secret or _legacy_reads_ballots(reader, form):
        return
    person = voter if voter and _has_entered(reader, form) else reader.principal
    votes.keep_only_values_of(form, person)
    if not siblings.is_seat(form) and not votes.is_seat_of(form, person):
        form.initial.clear()  # The form asks again, so it has the refused answer and the reason.
        form.ClearField("notes")


def is_foreign_ballot(reader: Reader, form: UserTaskRun) -> bool:
    """Whether another caller has given the answer of a secret ballot."""
    if not form.is_secret or not version.SECRET_BALLOTS.is_active(reader.txn):
        return False
    return any(event.HasField("completed") and event.caller != reader.principal for event in form.events)


def _has_entered(reader: Reader, form: UserTaskRun) -> bool:
    """Whether the form has been saved or answered, and only by the caller, who is authenticated."""
    callers = {_caller(event) for event in form.events if event.HasField("saved") or event.HasField("completed")}
    return callers == {reader.principal} and reader.principal != ANONYMOUS


def _is_proposed(form: UserTaskRun, name: str) -> bool:
    """`initial` is a whole record, so it has None or an empty string where the workflow proposes nothing."""
    return name in form.initial and form.initial[name] not in (NULL, VariableValue(str=""))


def _author(form: UserTaskRun, name: str, value: VariableValue) -> str:
    """An answer takes what it leaves out from the draft, which somebody else may have saved."""
    for event in form.events:
        if event.HasField("completed") or event.saved.results.get(name) == value:
            return _caller(event)
    return ""


def _caller(event: UserTaskEvent) -> str:
    """A link can be passed on, so a guest too reads no secret."""
    return ANONYMOUS if event.is_guest else event.caller


def restored(form: UserTaskRun, sent: Mapping[str, VariableValue]) -> dict[str, VariableValue]:
    """Asterisks stand for the secret of the draft, or else for the proposed one."""
    known = {**form.initial, **form.results}
    return {**sent, **{name: known[name] for name in masks_among(form, sent) if name in known}}


def masks_among(form: UserTaskRun, sent: Mapping[str, VariableValue]) -> list[str]:
    """Returns the secret fields for which a caller has sent back the asterisks."""
    return [name for name in form.secret_fields if sent.get(name) == MASK]


# Legacy: the behaviour and the data of earlier versions.


def _legacy_reads_ballots(reader: Reader, form: UserTaskRun) -> bool:
    """Commands return forms too, so the rule changes with the version."""
    return not version.SECRET_BALLOTS.is_active(reader.txn) and reader.allows((ACL_WORKFLOW, READ), form.wf_spec_name)
