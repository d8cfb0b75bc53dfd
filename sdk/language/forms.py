"""Forms for people. A record class defines the UserTaskDef, and an instance is a completed form."""

import dataclasses
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from konik.api.pb.enums_pb2 import DOUBLE
from konik.api.pb.user_task_pb2 import (
    UserTaskDef,
    UserTaskField,
)
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import TaskSignatureError
from konik.sdk.names import dashed
from konik.sdk.values import losses, rules
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.delegated import Delegated
from konik.sdk.values.codec.shape import Dialect, walk
from konik.sdk.values.conversion import as_own_value, within_json
from konik.sdk.values.records import ADDED_SUBCLASSES, MISSING, Field, library_of, record_of
from konik.sdk.values.schema import constant_default, require_sendable
from konik.sdk.values.typedefs import type_definition


@dataclass(frozen=True)
class Comment:
    """A comment on a form, as it was when the form was answered."""

    user: str
    text: str
    time: datetime


@dataclass(frozen=True)
class Answer[T]:
    """A completed form, with who answered it and when. `ask.answer` returns it."""

    value: T
    user: str
    """The name under which it was answered."""
    caller: str
    """The authenticated caller: that person, a backend that acted for them, `guest` or `anonymous`."""
    time: datetime

    if TYPE_CHECKING:  # A further field would change every workflow that has an Answer.

        @property
        def comments(self) -> list[Comment]:
            """Only the answer to a form with `comments=True` has them.

            They reach tasks and clients. Give another workflow `answer.comments` as a value of its own.
            """
            ...


@dataclass(frozen=True)
class CommentedAnswer[T](Answer[T]):
    """The `Answer` to a form with `comments=True`."""

    comments: list[Comment]  # pyright: ignore[reportIncompatibleMethodOverride]


ADDED_SUBCLASSES.add(CommentedAnswer)


@dataclass(frozen=True)
class Assignment:
    """Who has a form now. It is the argument of the task in `ask(notify=…)`."""

    id: str
    """The form's id, as `Client.answer` takes it. Its page in the console is `/#/forms/ID`."""
    title: str
    user: str | None
    group: str | None
    caller: str
    """Who has assigned it. It equals `user` for a person's claim, and is empty for the workflow and its escalations."""
    url: str = dataclasses.field(default="", repr=False)
    """A guest's secret link. `user` is then the guest's address."""


@dataclass(frozen=True)
class Escalation:
    """Another assignee for a form that is still open after some time. `reassign` makes one."""

    after: timedelta | datetime
    user: str | None
    group: str | None


def form_name(form: type) -> str:
    """The name of the form's UserTaskDef."""
    return dashed(form.__name__)


def form_definition(form: type) -> PutUserTaskDefRequest:
    """The request that registers a form. A field without a default is required.

    Raises TaskSignatureError for a field whose value the cluster cannot hold.
    """
    require_sendable(form)
    inline = walk(shape_of(form, Dialect.JSON), lambda shape: () if shape.is_envelope else shape.parts())
    if library_of(form) == "pydantic" and any(shape.kind is bytes and not shape.is_envelope for shape in inline):
        raise TaskSignatureError(
            f"the form {form.__name__} has bytes, which pydantic reads as text; use a File, or a dataclass as the form"
        )
    request = PutUserTaskDefRequest(name=form_name(form))
    for field in record_of(form).fields.values():
        request.fields.append(
            UserTaskField(
                name=field.written,
                display_name=field.name.replace("_", " ").capitalize(),
                type=type_definition(field.type).primitive_type,
                required=field.is_required,
            )
        )
    return request


def form_results(answer: object, asked: UserTaskDef | None = None) -> dict[str, VariableValue]:
    """The results of a completed form.

    The form that was `asked` may come from another version of the class, with other fields and defaults. It gets each
    field that it has.
    """
    is_valid = rules.is_as_built(answer, type(answer), f"the form {type(answer).__name__}")
    results = form_fields(answer, asked)
    if claim := rules.VALIDATED if is_valid else rules.claim_of(type(answer)):
        for result in results.values():
            result.claim = claim
    return results


def form_fields(answer: object, asked: UserTaskDef | None = None) -> dict[str, VariableValue]:
    """Like `form_results`, but it neither validates the answer nor says that it has."""
    types = None if asked is None else {each.name: each.type for each in asked.fields}
    results: dict[str, VariableValue] = {}
    for name, field in record_of(type(answer)).fields.items():
        value, key = getattr(answer, name), field.written
        if types is None or key in types:
            results[key] = losses.sent(value, field.type, f"the field {name} of the form {type(answer).__name__}")
            if results[key].HasField("struct"):  # The fields of a form have only primitive types.
                results[key] = within_json(value, field.type)
            if types is not None and types[key] == DOUBLE and results[key].HasField("int"):
                results[key].double = results[key].int
            if value is not None and _has_serializer(type(answer), key):
                results[key] = as_own_value(results[key])
            if _is_omitted(answer, field):
                first, *rest = results[key].unset or [0]
                results[key].unset = bytes([first | 1, *rest])
    return results


def _has_serializer(form: type, key: str) -> bool:
    shape = shape_of(form, Dialect.JSON)
    field = shape.slots[key].shape if isinstance(shape, RecordShape) else None
    return isinstance(field, Delegated) and field.is_transformed


def _is_omitted(answer: object, field: Field) -> bool:
    """Only pydantic records that. It also lists a default that was changed in place, such as a list with new items."""
    if field.name in getattr(answer, "model_fields_set", [field.name]):
        return False
    default = constant_default(field)
    return default is MISSING or getattr(answer, field.name) == default


def lost_fields(answer: object, asked: UserTaskDef) -> list[str]:
    """The fields that `form_results` leaves out, although they do not have their defaults."""
    known = {each.name for each in asked.fields}
    unknown = (each for each in record_of(type(answer)).fields.values() if each.written not in known)
    return [each.name for each in unknown if getattr(answer, each.name) != constant_default(each)]
