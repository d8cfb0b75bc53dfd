"""`konik role` grants, revokes and lists the presets of ACLs."""

from contextlib import suppress
from typing import Annotated, Any

import typer
from rich.table import Table
from rich.text import Text

from konik.api.inputs.escapes import printable
from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL
from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.security_pb2 import Principal
from konik.sdk.admin import roles
from konik.sdk.admin.credentials import Credential, name_of
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import Format, Output, print_all
from konik.sdk.client.async_client import Client
from konik.sdk.errors import RequestError
from konik.sdk.names import ANONYMOUS
from konik.sdk.resources.owners import tenant_of

app = typer.Typer(no_args_is_help=True, add_completion=False, help="Grant roles to groups, users and services.")


def _known(role: str) -> str:
    if role.lower() not in roles.ROLES:
        raise UsageError(f"there is no role {role!r}; choose one of {', '.join(roles.ROLES)}")
    return role.lower()


Role = Annotated[str, typer.Argument(help=f"One of {', '.join(roles.ROLES)}.")]
Groups = Annotated[
    list[str] | None, typer.Option("--group", metavar="NAME", help="A group of the identity provider. Repeatable.")
]
Users = Annotated[
    list[str] | None,
    typer.Option("--user", metavar="NAME", help="A user or service, as its token or certificate names it. Repeatable."),
]
Workflows = Annotated[
    list[str] | None, typer.Option("--workflow", metavar="NAME", help="For a requester: a workflow. Repeatable.")
]
CredentialOption = Annotated[
    Credential | None,
    typer.Option(
        case_sensitive=False,
        help="How the principal authenticates: by a certificate, a user's token or a service's token. A new principal "
        "needs it if the cluster accepts several kinds.",
    ),
]


@app.command()
def grant(
    role: Role,
    groups: Groups = None,
    users: Users = None,
    server: Server = None,
    certificates: Certificates = None,
    led: Annotated[
        list[str] | None, typer.Option("--of", metavar="GROUP", help="For a lead: a group that they lead. Repeatable.")
    ] = None,
    workflows: Workflows = None,
    credential: CredentialOption = None,
) -> None:
    """Add a role's permissions in the tenant. Groups count on listeners that have oauth.groups_claim."""
    role, ids = _known(role), _ids(groups, users)
    if (role == roles.LEAD) != bool(led):
        raise UsageError("the role lead, and no other, needs the groups that it leads: --of GROUP")
    if (role == roles.REQUESTER) != bool(workflows):
        raise UsageError("the role requester, and no other, needs the names of its workflows: --workflow NAME")
    if credential is not None and not users:
        raise UsageError("--credential is for a principal; name one with --user")

    async def grant_all(client: Client) -> None:
        for id in ids:
            is_changed = await roles.grant(client, role, id, led or workflows or (), credential)
            _report(client, id, "now has" if is_changed else "already has", _with_workflows(role, workflows))
            if (kind := (await roles.principal_of(client, id)).credential) != ANY_CREDENTIAL:
                typer.echo(f"note: the role applies only to the {name_of(kind)} with that name", err=True)
        if role == "supervisor":
            typer.echo("note: a supervisor can assign any form to themselves and answer it. A lead cannot", err=True)
        if groups:
            typer.echo("note: a group's role applies only on a listener that has oauth.groups_claim", err=True)
        await _note_anonymous_access(client)

    ask_cluster(server, certificates, grant_all)


@app.command()
def revoke(
    role: Role,
    groups: Groups = None,
    users: Users = None,
    server: Server = None,
    certificates: Certificates = None,
    workflows: Workflows = None,
) -> None:
    """Remove a role's permissions in the tenant. A user keeps the roles of their groups."""
    role, ids = _known(role), _ids(groups, users)
    if workflows and role != roles.REQUESTER:
        raise UsageError("--workflow is only for the role requester")

    async def revoke_all(client: Client) -> None:
        for id in ids:
            is_changed = await roles.revoke(client, role, id, workflows or ())
            _report(client, id, "no longer has" if is_changed else "did not have", _with_workflows(role, workflows))

    ask_cluster(server, certificates, revoke_all)


@app.command("list")
def list_(output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None) -> None:
    """List the groups and users that have permissions in the tenant, with their roles."""
    found = ask_cluster(server, certificates, _holders)
    print_all(output, found, lambda: _table(found))


def _ids(groups: list[str] | None, users: list[str] | None) -> list[str]:
    if not groups and not users:
        raise UsageError("name a group with --group, or a user or service with --user")
    if any(user.startswith(roles.GROUP_PREFIX) for user in users or ()):
        raise UsageError("--user: a user's name cannot start with a slash; pass a group with --group")
    return [*map(roles.group_id, groups or ()), *(users or ())]


def _kind_and_name(id: str) -> tuple[str, str]:
    return "group" if id.startswith(roles.GROUP_PREFIX) else "user", id.removeprefix(roles.GROUP_PREFIX)


def _with_workflows(role: str, workflows: list[str] | None) -> str:
    return f"{role} of {printable(' and '.join(workflows))}" if workflows and role == roles.REQUESTER else role


def _report(client: Client, id: str, verb: str, role: str) -> None:
    kind, name = _kind_and_name(id)
    typer.echo(f"the {kind} {printable(name)} {verb} the role {role} in the tenant {tenant_of(client)}")


async def _note_anonymous_access(client: Client) -> None:
    with suppress(RequestError):  # The role is granted, and the caller may not be allowed to read this principal.
        anonymous = await client.call("GetPrincipal", PrincipalId(id=ANONYMOUS), Principal)
        if anonymous.global_acls.acls or roles.acls_in(anonymous, tenant_of(client)):
            typer.echo(
                "note: `anonymous` still has permissions, and a caller without a principal can get them. "
                "In an open cluster, `konik administrator NAME` removes them",
                err=True,
            )


async def _holders(client: Client) -> list[dict[str, Any]]:
    found = list[dict[str, Any]]()
    for principal in await roles.principals(client):
        if acls := roles.acls_in(principal, tenant_of(client)):
            (kind, name), held = _kind_and_name(principal.id.id), roles.roles_in(acls)
            workflows = roles.requested_in(acls)
            of_roles = sum(len(roles.ROLES[role].acls.acls) for role in held if role != roles.REQUESTER)
            others = len(acls) - of_roles - len(workflows)
            credential = name_of(principal.credential)
            found.append({"kind": kind, "name": name, "credential": credential, "roles": held, "other_acls": others})
            if workflows:
                found[-1]["workflows"] = workflows
    return found


def _table(found: list[dict[str, Any]]) -> Table:
    table = Table("kind", "name", "credential", "roles", "other ACLs")
    for each in found:
        name = Text(printable(each["name"]))
        held = Text(", ".join(_with_workflows(role, each.get("workflows")) for role in each["roles"]))
        table.add_row(each["kind"], name, each["credential"], held, str(each["other_acls"]))
    return table
