"""`konik webhook` lists, tries and deletes webhooks."""

from pathlib import Path
from typing import Annotated
from uuid import uuid4

import typer
from google.protobuf.empty_pb2 import Empty
from rich.table import Column, Table
from rich.text import Text

from konik.api.inputs.documents import parse_json, read_text
from konik.api.pb import webhooks_pb2 as pb
from konik.sdk.cli.arguments import Yes, confirmed
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import as_usage_error
from konik.sdk.cli.output import Format, Output, as_dict, print_all, printable
from konik.sdk.resources.searches import every_page
from konik.sdk.resources.webhook_deliveries import deliver

app = typer.Typer(no_args_is_help=True, add_completion=False, help="List, try and delete webhooks.")

Name = Annotated[str, typer.Argument(help="The webhook's name.")]


@app.command("list")
def list_(output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None) -> None:
    """List the webhooks with their addresses."""
    request = pb.ListWebhooksRequest()
    found = ask_cluster(
        server, certificates, lambda client: every_page(client, "ListWebhooks", request, pb.WebhookList)
    )
    table = Table("webhook", "signature", "events", Column("address", overflow="fold"))
    for webhook in found:
        events = ", ".join(dict.fromkeys(route.event for route in webhook.routes))
        table.add_row(*map(Text, (webhook.name, webhook.signature, events, webhook.url)))
    print_all(output, map(as_dict, found), lambda: table)


@app.command()
def send(
    name: Name,
    body: Annotated[Path, typer.Argument(exists=True, dir_okay=False, help="A file with the JSON.")],
    github_event: Annotated[str, typer.Option(help="The header X-GitHub-Event.")] = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Send an unsigned delivery in your own name. The exit code is 1 if it is ignored or fails."""
    with as_usage_error(ValueError, about="BODY"):
        parse_json(text := read_text(body))
    id = uuid4().hex
    sent = ask_cluster(server, certificates, lambda client: deliver(client, name, id, text.encode(), github_event))
    state = pb.WebhookDelivery.State.Name(sent.state).lower()
    typer.echo(printable(f"{state}: {sent.error}" if sent.error else state))
    raise typer.Exit(int(sent.state in (sent.IGNORED, sent.FAILED)))


@app.command()
def delete(
    name: Name,
    event: Annotated[str, typer.Option(help="Delete only its routes to this event.")] = "",
    force: Annotated[
        bool, typer.Option("--force", help="Delete it even if live runs may wait for its events.")
    ] = False,
    yes: Yes = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Delete a webhook. Its deliveries stay."""
    request = pb.DeleteWebhookRequest(name=name, event=event, force=force)
    if yes or confirmed(f"delete the webhook {name}{f' for {event}' if event else ''}?"):
        ask_cluster(server, certificates, lambda client: client.call("DeleteWebhook", request, Empty))
