"""`konik answer` answers a run's open form, and `konik assign` assigns it."""

from contextlib import suppress
from typing import Annotated

import typer
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import UserTaskDefId
from konik.api.pb.user_task_pb2 import (
    AssignUserTaskRunRequest,
    UserTaskDef,
    UserTaskRun,
)
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.envelopes import sending_to
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.inputs import inputs_of, typed
from konik.sdk.cli.markers import places_in, require_markers
from konik.sdk.client import open_forms
from konik.sdk.client.async_client import Client
from konik.sdk.client.open_forms import FormId
from konik.sdk.errors import PermissionDenied
from konik.sdk.ids import wf_run_id
from konik.sdk.registration.specs import readable

Form = Annotated[
    str,
    typer.Argument(metavar="FORM", help="The form's id from `konik show`. A run's id means the form that is open now."),
]


def answer(
    run: Form,
    fields: Annotated[list[str] | None, typer.Argument(metavar="[FIELD=VALUE]…", help="The form's values.")] = None,
    user: Annotated[str, typer.Option(help="The user who answers the form.")] = "operator",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Answer a form that a run waits for.

    With a form's id, repeating the command does nothing.
    """

    async def fill_in(client: Client) -> None:
        asked = await _asked(client, run, user)
        await _submit(client, asked, inputs_of(fields), user)
        if open_forms.SEPARATOR not in run:
            await open_forms.warn_of_repetition(client, FormId.of(asked))

    ask_cluster(server, certificates, fill_in)


def assign(
    run: Form,
    user: Annotated[str | None, typer.Option(help="The user to assign the form to.")] = None,
    group: Annotated[str | None, typer.Option(help="The group whose members can claim the form.")] = None,
    override_claim: Annotated[bool, typer.Option("--override-claim", help="Reassign a claimed form.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Assign a run's open form to a user, a group, or both."""

    async def give(client: Client) -> None:
        if user is None and group is None:
            raise UsageError("name the assignee: --user, --group, or both")
        asked = await _asked(client, run)
        request = AssignUserTaskRunRequest(
            user_task_run_id=asked.id, user_id=user, user_group=group, override_claim=override_claim
        )
        await client.call("AssignUserTaskRun", request, Empty)

    ask_cluster(server, certificates, give)


async def _asked(client: Client, id: str, user: str | None = None) -> UserTaskRun:
    """The form with this id, or an open form of the run with it. Raises UsageError if the run has none."""
    if open_forms.SEPARATOR in id:
        return await open_forms.read(client, FormId.parse(id))
    if not (asked := await open_forms.of_run(client, wf_run_id(id))):
        raise UsageError(f"the run {id} has no open form; see `konik show {id}`")
    return open_forms.likeliest(asked, user)


async def _spec_of(client: Client, asked: UserTaskRun) -> WfSpec | None:
    with suppress(PermissionDenied):  # Answering a form needs no permission to read its run.
        return await readable(client, (await client.get_wf_run(asked.id.wf_run_id)).wf_spec_id)
    return None


async def _submit(client: Client, asked: UserTaskRun, given: dict[str, str], user: str) -> None:
    id = UserTaskDefId(name=asked.user_task_def_id.name, version=asked.user_task_def_id.version)
    form = await client.call("GetUserTaskDef", id, UserTaskDef)
    results: dict[str, VariableValue] = {}
    types = {field.name: field.type for field in form.fields}
    places = places_in(await _spec_of(client, asked), ("form", form.name))
    for name, text in given.items():
        if name not in types:
            raise UsageError(f"{form.name} has no field {name!r}; it has {', '.join(types)}")
        marked = [each.field(name) for each in places]
        require_markers(marked, name, text)
        with sending_to(client, asked.id.wf_run_id):
            results[name] = await typed(client, name, text, TypeDefinition(primitive_type=types[name]))
        require_markers(marked, name, results[name])
    if missing := [field.name for field in form.fields if field.required and field.name not in given]:
        raise UsageError(f"{form.name} also requires {', '.join(missing)}: write {missing[0]}=VALUE")
    await open_forms.submit(client, FormId.of(asked), results, user)
