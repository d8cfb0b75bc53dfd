"""Reads forms, and sends an answer to exactly the form that its id names."""

import re
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final, NamedTuple, Self, override

import grpc
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.overview_pb2 import Caller
from konik.api.pb.user_task_pb2 import (
    ASSIGNED,
    UNASSIGNED,
    CompleteUserTaskRunRequest,
    UserTaskDef,
    UserTaskEvent,
    UserTaskRun,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.forms import SEATS
from konik.objectstore.names import Owner
from konik.sdk.client import form_values
from konik.sdk.errors import (
    FailedPrecondition,
    InvalidArgument,
    NotFound,
    PermissionDenied,
    Unimplemented,
    abridged,
)
from konik.sdk.ids import wf_run_id, wf_run_id_text
from konik.sdk.language.forms import form_name, form_results, lost_fields
from konik.sdk.names import ANONYMOUS
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.owners import tenant_of
from konik.sdk.values import transfers
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.envelopes import envelopes_in, opened
from konik.sdk.values.narrowing import is_dict
lazy from konik.sdk.transport.interfaces import ApiClient

SEPARATOR: Final = "~"
"""No run's id has it, and a URL needs no escape for it."""

_ID: Final = re.compile(r"([ -}]+)~([ -}]+)~([0-9]{1,14})")
METHOD: Final = "CompleteUserTaskRun"
OPEN: Final = (UNASSIGNED, ASSIGNED)
"""In this order, a listing finds a form that is claimed between its two searches."""


@dataclass(frozen=True, slots=True)
class OpenForm:
    """A form that a run waits for. Show its `notes`, and pass its `id` to `Client.answer`."""

    id: str
    """It never names another form, not even in a later run with the same id."""
    run: str
    """The run's id."""
    name: str
    """The name of its class, with dashes: `tool-approval`."""
    notes: str
    user: str | None
    group: str | None
    created: datetime
    title: str = ""
    due: datetime | None = field(default=None, compare=False)
    """The workflow's `due`, or else its next escalation, its deadline, or its last escalation."""
    answered: datetime | None = None
    """Only `Client.inbox` and `Client.form` also give forms that have their answer."""
    seats: int | None = field(default=None, compare=False)
    """For a vote in `Client.inbox` and `Client.form`: the number of answers that it asks for."""
    answered_seats: int | None = field(default=None, compare=False)
    has_draft: bool = field(default=False, compare=False)
    """In `Client.inbox`: whether the form has a saved draft. For a vote, only the user's own counts."""
    is_guest: bool = False
    """Whether `user` is a guest's address."""


class Asked(NamedTuple):
    """A form with what is needed to convert its answer."""

    task: UserTaskRun
    definition: UserTaskDef | None
    """None if it was deleted."""
    schema: str = ""

    @classmethod
    def of(cls, form: Form) -> Self:
        return cls(form.user_task_run, UserTaskDef(fields=form.fields), form.schema)


class FormId(NamedTuple):
    """The parts of `OpenForm.id`. It has the time because the guids of some runs repeat when their id is reused."""

    task: UserTaskRunId
    scheduled_ms: int

    @classmethod
    def of(cls, form: UserTaskRun) -> Self:
        return cls(form.id, form.scheduled_time.ToMilliseconds())

    @classmethod
    def parse(cls, text: object) -> Self:
        """Raises NotFound for anything but a form's id."""
        if not isinstance(text, str) or (parts := _ID.fullmatch(text)) is None:
            raise not_found(f"{abridged(repr(text))} is not the id of a form; pass that of an open form unchanged")
        return cls(UserTaskRunId(wf_run_id=wf_run_id(parts[1]), user_task_guid=parts[2]), int(parts[3]))

    @property
    def run(self) -> str:
        return wf_run_id_text(self.task.wf_run_id)

    @override
    def __str__(self) -> str:
        return SEPARATOR.join((self.run, self.task.user_task_guid, str(self.scheduled_ms)))


def summary(form: UserTaskRun) -> OpenForm:
    id, answer = FormId.of(form), completion(form)
    return OpenForm(
        id=str(id),
        run=id.run,
        name=form.user_task_def_id.name,
        notes=form.notes,
        user=form.user_id or form.guest or None,
        group=form.user_group or None,
        created=form.scheduled_time.ToDatetime(UTC),
        title=form.title,
        due=form.due_time.ToDatetime(UTC) if form.HasField("due_time") else None,
        answered=answer.time.ToDatetime(UTC) if answer.HasField("time") else None,
        seats=form.seats or None,
        answered_seats=form.answered_seats if form.seats else None,
        has_draft=form.has_draft,
        is_guest=bool(form.guest),
    )


def completion(form: UserTaskRun) -> UserTaskEvent:
    """Returns the event of the form's answer. It is empty if there is no answer."""
    return next((each for each in form.events if each.HasField("completed")), UserTaskEvent())


async def user_or_caller(client: ApiClient, user: str | None) -> str:
    """Raises InvalidArgument if there is neither."""
    if user is not None:
        return user
    caller = await client.call("GetCaller", Empty(), Caller)
    if caller.name == ANONYMOUS:
        message = "the caller is not authenticated, so name the user for whom it acts"
        raise InvalidArgument("GetCaller", grpc.StatusCode.INVALID_ARGUMENT, message)
    return caller.name


async def get(client: ApiClient, id: FormId, user: str | None = None) -> Form:
    """Unlike `read`, it is also for people. Raises NotFound."""
    request = GetFormRequest(user_task_run_id=id.task, user_id=user, as_voter=True)
    request.scheduled_time.FromMilliseconds(id.scheduled_ms)
    return await client.call("GetForm", request, Form)


async def get_for(client: ApiClient, id: FormId, user: str | None) -> Form:
    """Returns the form on which the user acts. Naming another user needs READ, so it does that only for a vote."""
    form = await get(client, id)
    return await get(client, id, user) if form.is_seat and user else form


async def read_asked(client: ApiClient, id: FormId, user: str | None = None) -> Asked:
    """Reads a form for any caller. Of a vote, it reads the user's seat. Raises NotFound or PermissionDenied."""
    try:
        task, definition = await read(client, id), None
    except PermissionDenied:
        with suppress(Unimplemented):
            return Asked.of(await get_for(client, id, user))
        raise
    if task.distinct.startswith(SEATS):
        return Asked.of(await get(client, id, user))
    with suppress(NotFound):  # The command reports it.
        definition = await client.call("GetUserTaskDef", task.user_task_def_id, UserTaskDef)
    return Asked(task, definition)


async def read(client: ApiClient, id: FormId) -> UserTaskRun:
    """Returns the form, which may have ended. Raises NotFound."""
    with suppress(NotFound):
        form = await client.call("GetUserTaskRun", id.task, UserTaskRun)
        if FormId.of(form).scheduled_ms == id.scheduled_ms:
            if form.successor:
                return (await get(client, id)).user_task_run
            if form.status not in OPEN:  # LittleHorse would acknowledge any answer, and drop it.
                await require_konik(client, "checking an answer to a form that has ended")
            return form
    raise not_found(f"the form {id} no longer exists, because its run or its step was deleted. List the forms again")


async def complete(client: ApiClient, id: FormId, form: object, user: str) -> None:
    """Completes a form with the fields of a record or a dict."""
    if is_dict(form):
        described = Asked.of(await get_for(client, id, user))
        results = await results_of(client, id, form, described)
        await submit(client, id, results, user, is_strict=True)
        return
    asked = None
    with suppress(PermissionDenied):  # A caller may be allowed to complete a form but not to read it.
        asked = await read_asked(client, id, user)
    results = await results_of(client, id, form, asked)
    await _submit_record(client, id, results, user)


async def _submit_record(client: ApiClient, id: FormId, results: dict[str, VariableValue], user: str) -> None:
    """Leaves None out where the form lacks the field, or refuses NULL, as one from an earlier release does."""
    try:
        await submit(client, id, results, user)
    except InvalidArgument as error:
        refused = [name for name in results if not error.fields or error.fields.get(f"/{name}") == "no such field"]
        if not (nones := {name for name in refused if results[name].WhichOneof("value") is None}):
            raise
        await _submit_record(client, id, {name: results[name] for name in results if name not in nones}, user)


async def results_of(client: ApiClient, id: FormId, form: object, asked: Asked | None) -> dict[str, VariableValue]:
    """Converts a record, or a dict if `asked` has its schema. Raises InvalidArgument."""
    run, definition = id.task.wf_run_id, None
    if asked is not None:
        if is_dict(form):
            return _of_dict(form, asked)
        # Only the cluster can tell a child's id from a chosen one with an underscore.
        run, definition = asked.task.id.wf_run_id, asked.definition
        if (name := asked.task.user_task_def_id.name) != form_name(type(form)):
            raise _invalid(f"the form {id} asks for {name}, but the answer has the class {type(form).__name__}")
    if definition is not None and (lost := lost_fields(form, definition)):
        raise _invalid(
            f"the form {id} is from another version of its class, which has no field {', '.join(lost)}. "
            "Leave that at its default, or migrate the run first"
        )

    async def owner() -> Owner:
        return transfers.run_owner(tenant_of(client), run)

    convert = partial(form_results, form, definition)
    return await transfers.converted(convert, owner, may_block=client._may_block)  # pyright: ignore[reportPrivateUsage]


def _of_dict(values: dict[Any, object], asked: Asked) -> dict[str, VariableValue]:
    types = {each.name: each.type for each in (asked.definition or UserTaskDef()).fields}
    for name in values:
        if name not in types:
            raise _invalid(f"the form has no field {abridged(repr(name))}; it has {', '.join(types)}")
    results = {name: form_values.from_json(value, types[name]) for name, value in values.items()}
    if exposed := form_values.exposed_fields(asked.schema, results):
        raise _invalid(f"a dict cannot fill in the Stored or Sealed part of {exposed[0]}; pass the form's record")
    return results


async def submit(
    client: ApiClient, id: FormId, results: dict[str, VariableValue], user: str, *, is_strict: bool = False
) -> None:
    """Sends an answer. Raises FailedPrecondition if the form has ended, unless it has this answer already."""
    request = CompleteUserTaskRunRequest(user_task_run_id=id.task, results=results, user_id=user)
    request.check_constraints = is_strict
    request.scheduled_time.FromMilliseconds(id.scheduled_ms)
    try:
        await client.call(METHOD, request, Empty)
    except FailedPrecondition:
        if not any(any(envelopes_in(each)) for each in results.values()):
            raise
        with suppress(PermissionDenied):
            reuse = partial(_reuse_envelopes, request, (await read_asked(client, id, user)).task)
            await transfers.converted(reuse, may_block=client._may_block)  # pyright: ignore[reportPrivateUsage]
        await client.call(METHOD, request, Empty)


def _reuse_envelopes(request: CompleteUserTaskRunRequest, form: UserTaskRun) -> None:
    """Equal contents get different envelopes, so the cluster recognises a repetition only by the stored ones."""
    for name, value in request.results.items():
        if name in form.results and opened(document_of(value)) == opened(document_of(form.results[name])):
            value.CopyFrom(form.results[name])


def _invalid(message: str) -> InvalidArgument:
    return InvalidArgument(METHOD, grpc.StatusCode.INVALID_ARGUMENT, message)


def not_found(message: str) -> NotFound:
    return NotFound(METHOD, grpc.StatusCode.NOT_FOUND, message)
