"""`konik certs`: a development CA that issues certificates for a cluster's nodes and clients."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated

import typer

from konik.server.pki import secrets
from konik.server.pki.ca import has_cas, issue_for_client, issue_for_node

app = typer.Typer(
    no_args_is_help=True,
    add_completion=False,
    help="Issue certificates for the nodes and clients of a cluster.\n\n"
    "For development, and for clusters without another CA. The first call creates two CAs in the directory, one for "
    "nodes and one for clients; keep it safe. Later calls use the same CAs. Certificates expire after a year: run the "
    "command again to renew one.",
)

Directory = Annotated[
    Path,
    typer.Option("--directory", file_okay=False, help="The CAs and their certificates, or a `konik init` directory."),
]


@app.command("node")
def for_nodes(
    nodes: Annotated[
        list[str],
        typer.Argument(metavar="NODE=HOST,…", help="A node id, and the host names and addresses that clients use."),
    ],
    directory: Directory = Path("certificates"),
) -> None:
    """Issue the certificates that nodes use for each other and for clients."""
    with _issuing(directory) as directory:
        for given in nodes:
            node, _, hosts = given.partition("=")
            typer.echo(f"{issue_for_node(directory, node, hosts.split(',') if hosts else [node])}: for node {node}")


@app.command("client")
def for_clients(
    names: Annotated[list[str], typer.Argument(metavar="NAME…", help="The principals that clients authenticate as.")],
    directory: Directory = Path("certificates"),
) -> None:
    """Issue client certificates."""
    with _issuing(directory) as directory:
        for name in names:
            typer.echo(f"{issue_for_client(directory, name)}: for principal {name}")


@contextmanager
def _issuing(directory: Path) -> Iterator[Path]:
    """Yields the directory whose CAs sign, and reports if they had to be created.

    `konik init` and `konik dev --tls` keep a cluster's CAs in the subdirectory `certificates`. That cluster would not
    trust a certificate from any other CA.
    """
    is_from_init = any(directory.glob("*/konik.toml"))
    if has_cas(directory / "certificates") and (is_from_init or not has_cas(directory)):
        directory /= "certificates"
    is_new = not has_cas(directory)
    with _usage_errors():
        yield directory
    if is_new:
        typer.echo(
            f"Created new CAs in {directory}. An existing cluster does not trust them: pass its --directory instead.",
            err=True,
        )


@contextmanager
def _usage_errors() -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error


@app.command("secrets")
def for_pods(
    name: Annotated[str, typer.Argument(help="The prefix of the Secrets' names.")],
    nodes: Annotated[str, typer.Argument(metavar="NODE,…", help="The ids of all current and future nodes.")],
    hosts: Annotated[str, typer.Argument(metavar="HOST,…", help="The host names and addresses that clients use.")],
    client: Annotated[str, typer.Option(help="The principal of the client certificate.")] = "operator",
) -> None:
    """Store the CAs, the nodes' certificates and a client certificate as Kubernetes Secrets.

    Run it in a pod whose service account may read and write them. Each call renews the certificates with the same CAs.
    """
    with _usage_errors():
        for secret in secrets.renew(secrets.in_cluster(), name, nodes.split(","), hosts.split(","), client):
            typer.echo(f"Secret {secret}")
