"""Finds forms by their run, their user or their group, and the form of an answer that names only its run."""

from contextlib import suppress
from typing import NamedTuple

import grpc

from konik.api.pb.forms_pb2 import FormList, ListFormsRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import (
    ListUserTaskRunRequest,
    SearchUserTaskRunRequest,
    UserTaskRunIdList,
    UserTaskRunList,
)
from konik.api.pb.user_task_pb2 import ASSIGNED, UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.forms import SEATS, folded
from konik.sdk.client.open_forms import METHOD, OPEN, FormId, OpenForm, complete, not_found, summary
from konik.sdk.errors import FailedPrecondition, NotFound, PermissionDenied
from konik.sdk.ids import PARENT_SEPARATOR, wf_run_id_text
from konik.sdk.language.forms import form_name
from konik.sdk.resources.machine_version import is_konik
from konik.sdk.resources.searches import descendants, every_page, pages
from konik.sdk.values.narrowing import is_dict
lazy from konik.sdk.transport.interfaces import ApiClient


class Family(NamedTuple):
    """A run and its descendants, with their forms in any status."""

    runs: list[WfRunId]
    """The run itself comes first."""
    forms: list[UserTaskRun]


async def family_of(client: ApiClient, run: WfRunId) -> Family:
    forms = await of_run(client, run)
    children = [child async for child in descendants(client, run)]
    for child in children:
        forms += await of_run(client, child)
    return Family([run, *children], forms)


async def of_run(client: ApiClient, run: WfRunId) -> list[UserTaskRun]:
    return await every_page(client, "ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=run), UserTaskRunList)


async def _search(client: ApiClient, user: str | None, group: str | None) -> list[UserTaskRun]:
    """Returns at least the open forms of that user and that group."""
    if not await is_konik(client):
        return await _search_littlehorse(client, user, group)
    if user:  # Unlike LittleHorse's search, an inbox has every spelling of the name.
        request = ListFormsRequest(box="MINE", user_id=user, with_seats=True)
        return await every_page(client, "ListForms", request, FormList)
    # This refuses a caller that may read only some forms. An inbox would silently leave out the others.
    await client.call("SearchUserTaskRun", SearchUserTaskRunRequest(status=ASSIGNED, limit=0), UserTaskRunIdList)
    groups = [group] if group and group != "/" else []  # An inbox takes a lone slash for an empty name.
    forms = await every_page(client, "ListForms", ListFormsRequest(user_groups=groups, with_seats=True), FormList)
    # An escalation between two pages lists a form again. Forms of the same age get the order of LittleHorse's search.
    found = {f"{wf_run_id_text(form.id.wf_run_id)}/{form.id.user_task_guid}": form for form in forms}
    return [found[id] for id in sorted(found, key=lambda id: (found[id].status, id))]


async def _search_littlehorse(client: ApiClient, user: str | None, group: str | None) -> list[UserTaskRun]:
    found: dict[bytes, UserTaskRun] = {}
    for status in OPEN:
        request = SearchUserTaskRunRequest(status=status, user_id=user, user_group=group)
        async for page in pages(client, "SearchUserTaskRun", request, UserTaskRunIdList):
            for id in page.results:
                with suppress(NotFound):  # Its run was deleted meanwhile.
                    found[id.SerializeToString()] = await client.call("GetUserTaskRun", id, UserTaskRun)
    return list(found.values())


def open_among(forms: list[UserTaskRun]) -> list[UserTaskRun]:
    """Returns the open ones, the oldest first."""
    return sorted((form for form in forms if form.status in OPEN), key=lambda form: FormId.of(form).scheduled_ms)


def is_for(form: UserTaskRun, user: str) -> bool:
    return bool(form.user_id) and folded(form.user_id) == folded(user)


async def listed(
    client: ApiClient, run: WfRunId | None, user: str | None, group: str | None, *, children: bool
) -> list[OpenForm]:
    """Implements `Client.forms`."""
    if run is None:
        found = await _search(client, user, group)
    else:
        found = (await family_of(client, run)).forms if children else await of_run(client, run)
    forms = (summary(form) for form in open_among(found) if user is None or is_for(form, user))
    return [form for form in forms if group in (None, form.group)]


async def answer(client: ApiClient, run: WfRunId, form: object, user: str, id: str | None) -> None:
    """Implements `Client.answer`. The form is chosen once, so no retry of the command reaches a later one."""
    if id is None:
        if is_dict(form):
            raise TypeError("an answer that is a dict needs the `id` of its form")
        runs, forms = await family_of(client, run)
        forms = [asked for asked in forms if asked.user_task_def_id.name == form_name(type(form))]
        if not open_among(forms):
            raise not_found(f"the run has no open form {type(form).__name__}")
        named = await only_form(client, Family(runs, forms), user)
    else:
        named = FormId.parse(id)
        if not (named.run + PARENT_SEPARATOR).startswith(wf_run_id_text(run) + PARENT_SEPARATOR):
            raise not_found(f"the form {id} does not belong to the run {wf_run_id_text(run)}")
    await complete(client, named, form, user)


async def only_form(client: ApiClient, family: Family, user: str) -> FormId:
    """Returns the one form that the user can have seen. At least one of the forms must be open.

    Raises FailedPrecondition if there is, or has been, another. An answer could then be a double click on that one.
    """
    forms = [form for form in family.forms if not form.successor]
    forms = [form for form in forms if not _is_only_for_others(form, user)] or forms
    questions = set(map(question, forms))
    if len(questions) == 1 and (seats := open_among(forms)) and await _has_every_form(client, family.runs):
        return FormId.of(next((seat for seat in seats if is_for(seat, user)), seats[0]))
    raise FailedPrecondition(
        METHOD,
        grpc.StatusCode.FAILED_PRECONDITION,
        f"this answer could be meant for another form of the run {wf_run_id_text(family.runs[0])}. Pass the id of the "
        f"form that the person has seen. The oldest open one is {FormId.of(open_among(family.forms)[0])}",
    )


def question(form: UserTaskRun) -> tuple[str, str]:
    """The seats of a vote are one question, which nobody can answer twice."""
    id = FormId.of(form)
    return id.run, form.distinct if form.distinct.startswith(SEATS) else str(id)


def _is_only_for_others(form: UserTaskRun, user: str) -> bool:
    assignees = [event.assigned.new_user_id for event in form.events if event.HasField("assigned")]
    return bool(assignees) and all(name and folded(name) != folded(user) for name in assignees)


async def _has_every_form(client: ApiClient, runs: list[WfRunId]) -> bool:
    """A restart, `keep_steps` and a later run with the same id all delete forms."""
    for id in runs:
        try:
            run = await client.call("GetWfRun", id, WfRun)
        except NotFound, PermissionDenied:
            return False
        if run.generation or run.restarts or run.handlers_dropped or any(it.dropped_steps for it in run.thread_runs):
            return False
    return True
