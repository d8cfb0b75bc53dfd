"""The secret fields of a form. Only the run, and the caller that has entered such a value, can read it."""

from collections.abc import Mapping

from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.context import Reader
from konik.statemachine.security.access import ANONYMOUS
from konik.statemachine.values.value import MASK


def hide(reader: Reader, form: UserTaskRun) -> None:
    """Masks the form in place. An unauthenticated caller could be anybody, so it reads no secret."""
    saves = [each.saved.results for each in form.events if each.HasField("saved")] if form.secret_fields else []
    for name in form.secret_fields:
        values = [each[name] for each in (form.results, *saves) if name in each]
        authors = [_author(form, name, each) for each in values]
        for value, author in zip(values, authors, strict=True):
            if author != reader.principal or author == ANONYMOUS:
                value.CopyFrom(MASK)


def _author(form: UserTaskRun, name: str, value: VariableValue) -> str:
    """An answer takes what it leaves out from the draft, which somebody else may have saved."""
    for event in form.events:
        if event.HasField("completed") or event.saved.results.get(name) == value:
            return event.caller
    return ""


def masks_among(form: UserTaskRun, sent: Mapping[str, VariableValue]) -> list[str]:
    """Returns the secret fields for which a caller has sent back the asterisks."""
    return [name for name in form.secret_fields if sent.get(name) == MASK]
