"""`konik form answers` and `konik form export` give an auditor the answered forms."""

import json
from dataclasses import asdict
from typing import Annotated

import typer
from rich.table import Column, Table
from rich.text import Text

from konik.api.pb.exports_pb2 import ExportRequest
from konik.api.pb.forms_pb2 import ListAnswersRequest
from konik.sdk.cli import exports
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.export_options import Destination, ExportFormat, Force, To
from konik.sdk.cli.output import Format, Output, print_all
from konik.sdk.cli.searches import period
from konik.sdk.cli.values import actor, as_json, moment
from konik.sdk.client import answers
from konik.sdk.client.answers import AnsweredForm

Since = Annotated[str | None, typer.Option(metavar="TIME", help="Only answers from then on, such as 30d ago.")]
Until = Annotated[str | None, typer.Option(metavar="TIME", help="Only answers before then. A date includes its day.")]
Person = Annotated[str | None, typer.Option(help="Only answers of this user or caller, in any letter case.")]
Workflow = Annotated[str | None, typer.Option(help="Only answers in this workflow.")]

_USER_HINT = "--user needs the whole name, as `konik form answers` shows it."


def list_answers(
    since: Since = None,
    until: Until = None,
    user: Person = None,
    workflow: Workflow = None,
    limit: Annotated[int, typer.Option(min=1, max=2**31 - 1, help="List at most this many answers.")] = 50,
    output: Output = Format.TABLE,
    is_json: Annotated[bool, typer.Option("--json", help="The same as --output json.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List answered forms, the latest first, with what was shown, proposed and answered."""
    request = _request(since, until, user, workflow)
    page = ask_cluster(server, certificates, lambda client: answers.page(client, request, limit, None))
    documents = (json.loads(as_json(asdict(each))) for each in page.forms)
    print_all(Format.JSON if is_json else output, documents, lambda: _table(page.forms) if page.forms else "no answers")
    if page.next is not None:
        typer.echo("There may be earlier answers. Raise --limit, or use `konik form export`.", err=True)
    if user and not page.forms:
        typer.echo(_USER_HINT, err=True)


def export(
    since: Since = None,
    until: Until = None,
    user: Person = None,
    workflow: Workflow = None,
    file_format: ExportFormat = None,
    to: To = None,
    force: Force = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Export answered forms as CSV, XLSX or JSON lines, with a column for each field."""
    request = ExportRequest(answers=_request(since, until, user, workflow))
    destination = Destination(file_format, to, force)
    total = ask_cluster(server, certificates, lambda client: exports.write(client, request, destination))
    if user and not total:
        typer.echo(_USER_HINT, err=True)


def _request(since: str | None, until: str | None, user: str | None, workflow: str | None) -> ListAnswersRequest:
    start, end = period(since, until)
    try:
        return answers.list_request(start, end, user, workflow)
    except ValueError as error:
        raise UsageError(f"--{error}") from error


def _table(forms: list[AnsweredForm]) -> Table:
    table = Table(*(Column(each, overflow="fold") for each in ("answered", "run", "form")), show_lines=True)
    for each in forms:
        parts = {"notes": each.notes, "shown": each.shown, "proposed": each.initial, "answer": each.values}
        lines = [f"{name}: {as_json(value)}" for name, value in parts.items() if value not in (None, "", {})]
        table.add_row(
            Text(f"{moment(each.answered)}\n{actor(each.user or '', each.caller or '')}"),
            Text(f"{each.run}\n{each.workflow}"),
            Text("\n".join([each.title or each.name, *lines])),
        )
    return table
