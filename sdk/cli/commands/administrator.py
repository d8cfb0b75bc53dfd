"""`konik administrator` closes an open cluster, and binds an administrator to a kind of credential."""

from typing import Annotated

import typer

from konik.sdk.admin.administrators import bind, close_cluster
from konik.sdk.cli.commands.role import CredentialOption
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.client.async_client import Client


def administrator(
    name: Annotated[str, typer.Argument(help="The principal, as its certificate or token names it.")],
    server: Server = None,
    certificates: Certificates = None,
    credential: CredentialOption = None,
) -> None:
    """Make a principal the administrator of an open cluster, and remove the permissions of anonymous callers.

    In an open cluster, every caller has all permissions. In a closed one, the command only binds an existing
    administrator to --credential.
    """

    async def run(client: Client) -> str:
        if await close_cluster(client, name, credential):
            return f"{name} is the administrator, and anonymous callers have no permissions"
        if credential is not None and await bind(client, name, credential):
            return f"only a {credential} with the name {name} is this administrator now"
        return "anonymous access is already restricted; nothing was changed"

    typer.echo(ask(server, certificates, run))
