"""`konik answer` answers a run's open form, and `konik assign` assigns it."""

import json
import re
from collections.abc import Collection
from contextlib import suppress
from typing import Annotated, Final

import typer
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.overview_pb2 import Caller
from konik.api.pb.security_pb2 import ACL_ALL_RESOURCES, ACL_USER_TASK, ALL_ACTIONS, RUN, ServerACL
from konik.api.pb.user_task_pb2 import (
    UserTaskDef,
    UserTaskField,
    UserTaskRun,
)
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.json_schema import Schema, has_keyword
from konik.sdk.cli.arguments import Reason
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.envelopes import sending_to
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.inputs import inputs_of, typed, with_files
from konik.sdk.cli.markers import places_in, require_markers
from konik.sdk.cli.validations import require_accepted
from konik.sdk.client import form_values, inbox, open_forms, run_forms
from konik.sdk.client.async_client import Client
from konik.sdk.client.open_forms import Asked, FormId
from konik.sdk.client.run_forms import Family
from konik.sdk.errors import KonikError, NotFound, PermissionDenied, RequestError, Unimplemented
from konik.sdk.ids import wf_run_id
from konik.sdk.registration.specs import readable

Form = Annotated[
    str,
    typer.Argument(metavar="FORM", help="The form's id from `konik show`, or the id of a run that has only one form."),
]
Fields = Annotated[list[str] | None, typer.Argument(metavar="[FIELD=VALUE]…", help="The form's values.")]

OPERATOR: Final = "operator"

_LIKE_THOUSANDS: Final = re.compile(r"[+-]?[1-9][0-9]{0,2}\.[0-9]{3}")
"""Much of the world writes a thousand as 1.000."""


def answer(
    run: Form,
    fields: Fields = None,
    user: Annotated[
        str | None,
        typer.Option(help="The user who answers the form (default: you, or `operator` if you may answer for anybody)."),
    ] = None,
    with_draft: Annotated[
        bool, typer.Option("--with-draft", help="Keep the other fields also in code deployed before 0.8.0.")
    ] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Answer a form that a run waits for.

    Other fields keep the values that `konik form show` prints. With a form's id, repeating the command does nothing.
    """

    async def fill_in(client: Client) -> None:
        given = inputs_of(fields)
        id = await _answered_form(client, run, given, user or OPERATOR)
        asked = await open_forms.read_asked(client, id, user)
        shown = inbox.draft_of(asked.task)
        results = (shown if with_draft else {}) | await parsed_fields(client, asked, given)
        name = asked.task.user_task_def_id.name
        if missing := [each.name for each in _fields(asked) if each.required and each.name not in shown | results]:
            raise UsageError(f"{name} also requires {', '.join(missing)}: write {missing[0]}=VALUE")
        await open_forms.submit(client, id, results, user or await _default_user(client, asked))
        await require_accepted(client, id, user)

    ask_cluster(server, certificates, fill_in)


def assign(
    run: Form,
    user: Annotated[str | None, typer.Option(help="The user to assign the form to.")] = None,
    group: Annotated[str | None, typer.Option(help="The group whose members can claim the form.")] = None,
    guest: Annotated[str | None, typer.Option(help="The address that gets a guest's new link.")] = None,
    override_claim: Annotated[bool, typer.Option("--override-claim", help="Reassign a claimed form.")] = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Assign a run's open form to a user, a group, both, or a guest."""

    async def give(client: Client) -> None:
        if user is None and group is None and guest is None:
            raise UsageError("name the assignee: --user, --group, both, or --guest")
        task = (await open_forms.read_asked(client, await _assigned_form(client, run))).task
        await inbox.send_assignment(client, task, user, group, guest, override_claim=override_claim, reason=reason)

    ask_cluster(server, certificates, give)


async def _answered_form(client: Client, id: str, fields: Collection[str], user: str) -> FormId:
    """For a run's id, only the forms that have the given fields count."""
    if open_forms.SEPARATOR in id:
        return FormId.parse(id)
    family = await _family_of(client, id)
    classes = {form.user_task_def_id.SerializeToString(): form.user_task_def_id for form in family.forms}
    for key, definition_id in list(classes.items()):
        with suppress(NotFound):
            definition = await client.call("GetUserTaskDef", definition_id, UserTaskDef)
            if not {field.name for field in definition.fields}.issuperset(fields):
                del classes[key]
    fitting = [form for form in family.forms if form.user_task_def_id.SerializeToString() in classes]
    return await run_forms.only_form(
        client, family._replace(forms=fitting) if run_forms.open_among(fitting) else family, user
    )


async def _assigned_form(client: Client, id: str) -> FormId:
    if open_forms.SEPARATOR in id:
        return FormId.parse(id)
    forms = run_forms.open_among((await _family_of(client, id)).forms)
    first, *others = map(FormId.of, {run_forms.question(form): form for form in forms}.values())
    if others:
        raise UsageError(f"the run {id} has {1 + len(others):,} open forms. Pass the id of one, such as {first}")
    return first


async def _family_of(client: Client, id: str) -> Family:
    """Raises UsageError if neither the run nor a child of it has an open form."""
    try:
        family = await run_forms.family_of(client, wf_run_id(id))
    except PermissionDenied as error:
        advice = "Pass the form's id from `konik form list` instead of the run's id"
        raise PermissionDenied(error.request, error.code, f"{error.message.rstrip('.')}. {advice}") from None
    if not run_forms.open_among(family.forms):
        raise UsageError(f"the run {id} has no open form; see `konik show {id}`")
    return family


async def _schema_of(client: Client, asked: Asked) -> str:
    with suppress(RequestError):  # An answer needs no schema.
        return asked.schema or (await open_forms.get(client, FormId.of(asked.task))).schema
    return ""


async def _default_user(client: Client, asked: Asked) -> str:
    """`operator` is no name for a person, or for a form whose rules compare names."""
    if asked.task.excluded or asked.task.distinct:
        return await open_forms.user_or_caller(client, None)
    return await _person(client, asked) or OPERATOR


async def _person(client: Client, asked: Asked) -> str | None:
    """The caller's name, or None for a backend."""
    with suppress(Unimplemented, PermissionDenied):  # A proxy may list its methods.
        caller = await client.call("GetCaller", Empty(), Caller)
        if not any(_makes_backend(acl, asked.task.user_task_def_id.name) for acl in caller.acls.acls):
            return caller.name
    return None


def _makes_backend(acl: ServerACL, form: str) -> bool:
    covers = acl.name in ("", form) and form.startswith(acl.prefix)
    is_on_forms = ACL_USER_TASK in acl.resources or ACL_ALL_RESOURCES in acl.resources
    return covers and is_on_forms and (RUN in acl.allowed_actions or ALL_ACTIONS in acl.allowed_actions)


async def _spec_of(client: Client, asked: UserTaskRun) -> WfSpec | None:
    with suppress(PermissionDenied):  # Answering a form needs no permission to read its run.
        return await readable(client, (await client.get_wf_run(asked.id.wf_run_id)).wf_spec_id)
    return None


def _fields(asked: Asked) -> list[UserTaskField]:
    if asked.definition is None:
        raise KonikError(f"the definition of {asked.task.user_task_def_id.name} was deleted, so nobody can answer it")
    return list(asked.definition.fields)


def _warn_of_point(schema: Schema, name: str, text: str) -> None:
    field = schema.get("properties", {}).get(name, {})
    if any(each.get("type") == "number" or each.get("format") == "decimal" for each in field.get("anyOf", [field])):
        whole = "thousands" if has_keyword(schema, field, "x-masked") else text.replace(".", "")
        typer.echo(f"warning: the point in {name} starts the decimals. For {whole}, leave it out", err=True)


async def parsed_fields(client: Client, asked: Asked, given: dict[str, str]) -> dict[str, VariableValue]:
    """Converts the values of FIELD=VALUE arguments. Raises UsageError."""
    form, results = asked.task.user_task_def_id.name, dict[str, VariableValue]()
    types = {field.name: field.type for field in _fields(asked)}
    places = places_in(await _spec_of(client, asked.task), ("form", form))
    schema = json.loads(await _schema_of(client, asked) or "{}")
    for name, text in given.items():
        if name not in types:
            raise UsageError(f"{form} has no field {name!r}; it has {', '.join(types)}")
        marked = [each.field(name) for each in places]
        with sending_to(client, asked.task.id.wf_run_id):
            if (value := with_files(schema, name, text)) is None:
                require_markers(marked, name, text)
                value = await typed(client, name, text, TypeDefinition(primitive_type=types[name]))
        require_markers(marked, name, value)
        results[name] = value
        if _LIKE_THOUSANDS.fullmatch(text.strip()):
            _warn_of_point(schema, name, text.strip())
    if not places and (exposed := form_values.exposed_fields(asked.schema, results)):
        raise UsageError(
            f"{exposed[0]} has a Stored or Sealed part; "
            'write its marker in that place, as in {"$sealed": {"value": …}}'
        )
    return results
