"""What an inbox does before the answer: it lists, describes, claims, releases and assigns forms, and saves drafts."""

import json
from base64 import b64decode, urlsafe_b64encode
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from typing import Any, Literal, cast, get_args

import grpc
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.forms_pb2 import AnswerList, Form, FormList, FormVote, ListFormsRequest
from konik.api.pb.overview_pb2 import Caller
from konik.api.pb.user_task_pb2 import (
    ASSIGNED,
    CANCELLED,
    DONE,
    UNASSIGNED,
    AssignUserTaskRunRequest,
    PutUserTaskRunCommentRequest,
    SaveUserTaskRunProgressRequest,
    UserTaskRun,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.client import form_values, open_forms
from konik.sdk.client.open_forms import FormId, OpenForm, user_or_caller
from konik.sdk.client.run_forms import is_for
from konik.sdk.errors import FailedPrecondition, InvalidArgument, RequestError
from konik.sdk.resources.machine_version import require_history, require_konik
lazy from konik.sdk.transport.interfaces import ApiClient

Box = Literal["open", "mine", "groups", "answered"]
VoteStatus = Literal["open", "decided", "timed_out", "cancelled"]


@dataclass(frozen=True, slots=True)
class InboxPage:
    """One page of `Client.inbox`."""

    forms: list[OpenForm]
    next: str | None
    """Pass it as `after` to get the next page. None on the last page."""
    count: int | None
    """The forms in the box, whatever their name, title and due time. Only the first page has it."""
    is_count_capped: bool
    """Whether the box has more than `count` forms."""


@dataclass(frozen=True, slots=True)
class FormComment:
    """A comment on a form, as it was last edited."""

    user: str
    text: str
    time: datetime
    caller: str
    """The authenticated caller, which differs from `user` if a backend has acted for the user."""


@dataclass(frozen=True, slots=True)
class Ballot:
    """One person's answer to a vote."""

    user: str
    time: datetime
    values: dict[str, Any] | None
    """None for another person's answer to a secret ballot."""


@dataclass(frozen=True, slots=True)
class VoteDetails:
    """How a vote stands."""

    status: VoteStatus
    is_secret: bool
    answers: list[Ballot]
    """The earliest first. A vote of more than 64 has those of its first 64 seats."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FormDetails(OpenForm):
    """A form with all that its page needs. Its values are JSON, as its schemas describe them."""

    status: Literal["open", "answered", "cancelled"]
    schema: dict[str, Any]
    """The JSON Schema of the answer."""
    shown: Any
    """What the workflow has passed as `show`, or None."""
    shown_schema: dict[str, Any]
    initial: dict[str, Any]
    """The workflow's proposal."""
    values: dict[str, Any]
    """The answer. Until there is one, the saved draft, with `initial` for the fields that it lacks."""
    comments: list[FormComment]
    caller: str | None
    """The authenticated caller that has sent the answer."""
    refusal: str | None
    """Why `exclude` or `distinct` keeps the user from answering."""
    vote: VoteDetails | None = None
    """For a vote, `user`, `values` and `answered` are those of the user's own seat. A decided one is `answered`."""


def list_request(
    box: Box,
    user: str | None,
    groups: Sequence[str] | None,
    name: str | None,
    title: str | None,
    due_before: datetime | None,
) -> ListFormsRequest:
    if box not in get_args(Box):
        raise ValueError(f"box must be one of {', '.join(get_args(Box))}, but is {box!r}")
    if isinstance(groups, str):
        raise TypeError(f"groups must be a list, such as [{groups!r}]")
    if user == "":  # The cluster would list the forms of everybody.
        raise ValueError("user is empty; pass a name, or None for the caller")
    if groups is not None and not groups:
        groups = [""]  # No form has this group. An empty list would stand for the default.
    return ListFormsRequest(
        box=box.upper(), user_id=user, user_groups=groups, name=name, title=title, due_before=due_before
    )


async def page(client: ApiClient, request: ListFormsRequest, limit: int, after: str | None) -> InboxPage:
    found, following = await full_page(client, "ListForms", request, FormList, limit, after)
    forms = list(map(open_forms.summary, found.results))
    return InboxPage(forms, following, None if after else found.count, found.is_count_capped)


async def full_page[Page: (FormList, AnswerList)](
    client: ApiClient, method: str, request: Any, page_type: type[Page], limit: int, after: str | None
) -> tuple[Page, str | None]:
    """Returns a page and its `next`. The cluster may end a page early, so this asks until it is full or the last."""
    try:
        request.bookmark = b64decode(after or "", b"-_", validate=True)
    except ValueError:
        raise InvalidArgument(method, grpc.StatusCode.INVALID_ARGUMENT, "after must be a page's `next`") from None
    request.limit = limit
    found = last = await client.call(method, request, page_type)
    while last.bookmark and len(found.results) < limit:
        request.bookmark, request.limit = last.bookmark, limit - len(found.results)
        last = await client.call(method, request, page_type)
        found.results.extend(last.results)  # pyright: ignore[reportArgumentType]
    return found, urlsafe_b64encode(last.bookmark).decode() or None


async def details(client: ApiClient, id: FormId, user: str | None) -> FormDetails:
    form = await open_forms.get(client, id, user)
    task, order = form.user_task_run, [each.name for each in form.fields]
    found = FormDetails(
        **asdict(open_forms.summary(task)),
        status="answered" if task.status == DONE else "cancelled" if task.status == CANCELLED else "open",
        schema=json.loads(form.schema or "{}"),
        shown=form_values.as_json(task.shown),
        shown_schema=json.loads(form.shown_schema or "{}"),
        initial=form_values.fields_as_json(task.initial, order),
        values=form_values.fields_as_json(task.results if task.status == DONE else draft_of(task), order),
        comments=_comments(task),
        caller=open_forms.completion(task).caller or None,
        refusal=form.refusal or None,
    )
    return _as_vote(found, form, await _reader_name(client, user)) if form.HasField("vote") else found


async def _reader_name(client: ApiClient, user: str | None) -> str:
    return user or (await client.call("GetCaller", Empty(), Caller)).name


def _as_vote(seat: FormDetails, form: Form, user: str) -> FormDetails:
    """The cluster shows a colleague's seat to a user who has none and can take none."""
    task = form.user_task_run
    order = [field.name for field in form.fields]
    answers = list[Ballot]()
    for answer in form.vote.answers:
        is_hidden = task.is_secret and not is_for(answer, user)
        values = None if is_hidden else form_values.fields_as_json(answer.results, order)
        answers.append(Ballot(answer.user_id, open_forms.completion(answer).time.ToDatetime(UTC), values))
    vote = VoteDetails(cast(VoteStatus, FormVote.Status.Name(form.vote.status).lower()), task.is_secret, answers)
    found = replace(seat, id=str(FormId(form.vote.id, form.vote.scheduled_time.ToMilliseconds())), vote=vote)
    if not is_for(task, user):
        found = replace(found, user=None, caller=None, answered=None)
    if found.answered or vote.status == "decided":
        return replace(found, status="answered")
    return replace(found, status="open" if vote.status == "open" else "cancelled")


def draft_of(task: UserTaskRun) -> dict[str, VariableValue]:
    return {**task.initial, **task.results}


def _comments(task: UserTaskRun) -> list[FormComment]:
    found: dict[int, FormComment] = {}
    for event in task.events:
        if event.HasField("comment_deleted"):
            del found[event.comment_deleted.user_comment_id]
        elif event.WhichOneof("event") in ("comment_added", "comment_edited"):
            written = event.comment_added if event.HasField("comment_added") else event.comment_edited
            time = event.time.ToDatetime(UTC)
            found[written.user_comment_id] = FormComment(written.user_id, written.comment, time, event.caller)
    return list(found.values())


async def claim(client: ApiClient, id: FormId, user: str | None) -> None:
    user = await user_or_caller(client, user)
    task = await stored_task(client, id, user)
    if task.status == ASSIGNED and is_for(task, user):
        return
    try:
        await send_assignment(client, task, user, task.user_group or None, override_claim=False)
    except FailedPrecondition:
        with suppress(RequestError):  # The other claim may be newer than the first read.
            task = await stored_task(client, id, user)
        if task.user_id and task.status == ASSIGNED and not is_for(task, user):
            raise _not_possible(f"the form {id} is assigned to {task.user_id}, who must release it first") from None
        raise


async def release(client: ApiClient, id: FormId, user: str | None) -> None:
    user = await user_or_caller(client, user)
    task = await stored_task(client, id, user)
    if task.status == ASSIGNED and not is_for(task, user):
        raise _not_possible(f"the form {id} is assigned to {task.user_id or 'a guest'}, so {user} cannot release it")
    if task.status != UNASSIGNED:
        await _pass_on(client, task, None, None)


async def move(
    client: ApiClient, id: FormId, absent: str, user: str | None, group: str | None, reason: str = ""
) -> bool:
    """Takes a form away from the absent user. Returns False if that user no longer has it."""
    task = await stored_task(client, id, absent)
    if is_theirs := task.status == ASSIGNED and is_for(task, absent):
        await _pass_on(client, task, user, group, reason)
    return is_theirs


async def _pass_on(client: ApiClient, task: UserTaskRun, user: str | None, group: str | None, reason: str = "") -> None:
    """Replaces the form's user. Without a `group`, the form keeps its own."""
    if not (user or group or task.user_group):
        raise _not_possible(f"the form {FormId.of(task)} has no group to return to; assign it to a user or a group")
    await send_assignment(client, task, user, group or task.user_group or None, override_claim=True, reason=reason)


async def send_assignment(
    client: ApiClient,
    task: UserTaskRun,
    user: str | None,
    group: str | None,
    guest: str | None = None,
    *,
    override_claim: bool,
    reason: str = "",
) -> None:
    await require_history(client, reason)
    if guest is not None:
        await require_konik(client, "an assignment to a guest")
    request = AssignUserTaskRunRequest(user_task_run_id=task.id, user_id=user, user_group=group, guest=guest)
    request.override_claim = override_claim
    request.reason = reason
    await client.call("AssignUserTaskRun", request, Empty)


async def save(client: ApiClient, id: FormId, draft: object, user: str | None) -> None:
    asked = open_forms.Asked.of(await open_forms.get_for(client, id, user))
    await send_draft(client, asked.task, await open_forms.results_of(client, id, draft, asked), user)


async def send_draft(client: ApiClient, task: UserTaskRun, draft: dict[str, VariableValue], user: str | None) -> None:
    user = await user_or_caller(client, user)
    request = SaveUserTaskRunProgressRequest(user_task_run_id=task.id, results=draft, user_id=user)
    await client.call("SaveUserTaskRunProgress", request, UserTaskRun)


async def comment(client: ApiClient, id: FormId, text: str, user: str | None) -> None:
    user, task = await user_or_caller(client, user), await stored_task(client, id)
    request = PutUserTaskRunCommentRequest(user_task_run_id=task.id, user_id=user, comment=text)
    await client.call("PutUserTaskRunComment", request, UserTaskRun)


async def stored_task(client: ApiClient, id: FormId, user: str | None = None) -> UserTaskRun:
    """Only an answer carries the form's time. Before another command, this refuses the id of an earlier run's form."""
    return (await open_forms.get_for(client, id, user)).user_task_run


def _not_possible(message: str) -> FailedPrecondition:
    return FailedPrecondition("AssignUserTaskRun", grpc.StatusCode.FAILED_PRECONDITION, message)
