"""The secret fields of a form. Only the run, and the caller that has entered such a value, can read it."""

from collections.abc import Mapping
from typing import Final, cast

from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.user_task_pb2 import DONE, UserTaskEvent, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import UserTaskNode
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.runs import kept_secrets, siblings, votes
from konik.statemachine.security.access import ANONYMOUS
from konik.statemachine.values import readable_parts
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import MASK, NULL, has_asterisks

_EMPTY: Final = (NULL, VariableValue(str=""), VariableValue(json_arr="[]"), VariableValue(json_obj="{}"))
"""Asterisks for these would tell a colleague that the field is filled in."""

_RECOGNISED: Final = (
    "rows whose masked values are certain. Keep their order, and save a draft after each row that you change, add "
    "or remove. Otherwise enter the masked values again"
)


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
        may_have_foreign_parts = _may_have_foreign_parts(reader, form, name)
        for value, author in zip(values, authors, strict=True):
            if author != reader.principal or author == ANONYMOUS or may_have_foreign_parts:
                value.CopyFrom(shown(form, name, value))


def shown(form: UserTaskRun, name: str, value: VariableValue) -> VariableValue:
    """Returns a value of a secret field with asterisks for all but its readable parts."""
    if value.WhichOneof("value") not in ("json_obj", "json_arr"):
        return MASK
    try:
        return readable_parts.shown(value, readable_parts.inside(form.readable_parts, name))
    except EvaluationError:  # The asterisks are longer than what they replace, and have exceeded the limit.
        return MASK


def _may_have_foreign_parts(reader: Reader, form: UserTaskRun, name: str) -> bool:
    """The author of a table may have sent asterisks for the secrets of the workflow or of a colleague."""
    if not readable_parts.inside(form.readable_parts, name):
        return False
    is_proposed = _is_proposed(form, name) and form.initial[name] not in _EMPTY
    return is_proposed or not _has_entered(reader, form)


def add(form: UserTaskRun, other: UserTaskRun | UserTaskNode) -> None:
    """Makes secret in the form what is secret in the other one. A part stays readable only if both show it."""
    own = {
        path
        for path in form.readable_parts
        if path in other.readable_parts or field_of(path) not in other.secret_fields
    }
    added = {path for path in other.readable_parts if field_of(path) not in form.secret_fields}
    form.readable_parts[:] = sorted(own | added)
    form.secret_fields.extend(name for name in other.secret_fields if name not in form.secret_fields)


def field_of(path: str) -> str:
    """Returns the name of the field in which a readable part is."""
    return cast(list[str], json_text.parse(path))[0]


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
    """Asterisks stand for the secret of the draft, or else for the proposed one. Raises INVALID_ARGUMENT."""
    known = {**form.initial, **form.results}
    found = dict(sent)
    for name in filter(known.__contains__, masks_among(form, sent)):
        if sent[name] in (MASK, shown(form, name, known[name])):
            found[name] = known[name]
        else:
            readable = readable_parts.inside(form.readable_parts, name)
            found[name] = kept_secrets.restored_field(name, sent[name], known[name], readable)
    return found


def masks_among(form: UserTaskRun, sent: Mapping[str, VariableValue]) -> list[str]:
    """Returns the secret fields for which, or for whose masked parts, a caller has sent back the asterisks."""
    return [name for name in form.secret_fields if name in sent and _has_mask(form, name, sent[name])]


def unrecognised_rows(form: UserTaskRun, results: Mapping[str, VariableValue]) -> dict[str, str]:
    """Returns what is expected of the fields in whose parts `restored` has left asterisks, by their paths."""
    return {pointer("", name): _RECOGNISED for name in masks_among(form, results) if results[name] != MASK}


def _has_mask(form: UserTaskRun, name: str, value: VariableValue) -> bool:
    readable = readable_parts.inside(form.readable_parts, name)
    if not readable or not has_asterisks(value) or value.WhichOneof("value") not in ("json_obj", "json_arr"):
        return value == MASK
    try:
        return readable_parts.has_mask(value, readable)
    except EvaluationError:  # The check of the answer refuses malformed JSON.
        return False


# Legacy: the behaviour and the data of earlier versions.


def _legacy_reads_ballots(reader: Reader, form: UserTaskRun) -> bool:
    """Commands return forms too, so the rule changes with the version."""
    return not version.SECRET_BALLOTS.is_active(reader.txn) and reader.allows((ACL_WORKFLOW, READ), form.wf_spec_name)
