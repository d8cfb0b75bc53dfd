"""Lists answered forms."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from konik.api.pb import forms_pb2
from konik.api.pb.forms_pb2 import AnswerList, ListAnswersRequest
from konik.sdk.client.inbox import full_page
from konik.sdk.client.open_forms import FormId
from konik.sdk.resources.machine_version import require_konik
lazy from konik.sdk.transport.interfaces import ApiClient


@dataclass(frozen=True, slots=True)
class AnsweredForm:
    """Who answered a form, what they saw, and what they answered. Its values are JSON, and masked ones are `*****`."""

    answered: datetime
    user: str | None
    """The name that was given."""
    caller: str | None
    """The authenticated caller. None for an answer from before 0.6.0."""
    workflow: str
    run: str
    name: str
    title: str
    notes: str
    shown: Any
    initial: dict[str, Any]
    """The workflow's proposal."""
    values: dict[str, Any]
    """The answer."""
    group: str | None
    created: datetime
    id: str
    """Pass it to `Client.form` for the schemas and the comments."""


@dataclass(frozen=True, slots=True)
class AnswerPage:
    """One page of `Client.answers`."""

    forms: list[AnsweredForm]
    next: str | None
    """Pass it as `after` to get the next page. None on the last page."""


def list_request(
    since: datetime | None, until: datetime | None, user: str | None, workflow: str | None
) -> ListAnswersRequest:
    if "" in (user, workflow):  # The cluster would list all answers.
        raise ValueError(f"{'user' if user == '' else 'workflow'} is empty; pass a name, or leave it out")
    return ListAnswersRequest(since=since, until=until, user_id=user, wf_spec_name=workflow)


async def page(client: ApiClient, request: ListAnswersRequest, limit: int, after: str | None) -> AnswerPage:
    await require_konik(client, "The list of answers")
    found, following = await full_page(client, "ListAnswers", request, AnswerList, limit, after)
    return AnswerPage(list(map(_answered, found.results)), following)


def _answered(form: forms_pb2.AnsweredForm) -> AnsweredForm:
    id, document = FormId(form.id, form.scheduled_time.ToMilliseconds()), json.loads(form.json)
    return AnsweredForm(
        answered=form.answered_time.ToDatetime(UTC),
        user=form.user_id or None,
        caller=form.caller or None,
        workflow=form.wf_spec_name,
        run=id.run,
        name=form.name,
        title=form.title,
        notes=form.notes,
        shown=document["shown"],
        initial=document["initial"],
        values=document["values"],
        group=form.user_group or None,
        created=form.scheduled_time.ToDatetime(UTC),
        id=str(id),
    )
