"""`konik form answers` and `konik form export` give an auditor the answered forms.

CSV is UTF-8 with a byte order mark, and has times in UTC. Text that a spreadsheet could take for a formula, a number or
a date gets an apostrophe. Control characters are escaped, and cells are cut at 32,000 characters. `--format jsonl` is
exact.
"""

import json
import sys
from contextlib import nullcontext
from dataclasses import asdict
from enum import StrEnum
from pathlib import Path
from typing import Annotated, BinaryIO

import typer
from rich.table import Column, Table
from rich.text import Text

from konik.api.pb.forms_pb2 import ListAnswersRequest
from konik.sdk.admin.backup import atomic_file
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import LINE_EVERY_S, Format, Output, print_all
from konik.sdk.cli.previews import counted
from konik.sdk.cli.searches import period
from konik.sdk.cli.values import actor, as_json, moment
from konik.sdk.client import answers
from konik.sdk.client.answers import AnsweredForm
from konik.sdk.client.async_client import Client

Since = Annotated[str | None, typer.Option(metavar="TIME", help="Only answers from then on, such as 30d ago.")]
Until = Annotated[str | None, typer.Option(metavar="TIME", help="Only answers before then. A date includes its day.")]
Person = Annotated[str | None, typer.Option(help="Only answers of this user or caller, in any letter case.")]
Workflow = Annotated[str | None, typer.Option(help="Only answers in this workflow.")]

_USER_HINT = "--user needs the whole name, as `konik form answers` shows it."


class FileFormat(StrEnum):
    CSV = "csv"
    JSONL = "jsonl"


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
    file_format: Annotated[
        FileFormat | None,
        typer.Option(
            "--format",
            case_sensitive=False,
            help="CSV for spreadsheets, or exact JSON lines (default: by the file's suffix, or CSV).",
        ),
    ] = None,
    to: Annotated[
        Path | None,
        typer.Option(dir_okay=False, help="The file, which appears once it is complete (default: standard output)."),
    ] = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Export answered forms as CSV or JSON lines."""
    request = _request(since, until, user, workflow)
    if file_format is None and to is not None and to.suffix.lower() in (".jsonl", ".ndjson", ".json"):
        file_format = FileFormat.JSONL
    request.format = request.JSON_LINES if file_format is FileFormat.JSONL else request.CSV
    with nullcontext(sys.stdout.buffer) if to is None else atomic_file(to, replace=force) as file:
        total = ask_cluster(server, certificates, lambda client: _write(client, request, file))
    typer.echo(f"exported {counted(total, 'answer')}", err=True)
    if user and not total:
        typer.echo(_USER_HINT, err=True)


async def _write(client: Client, request: ListAnswersRequest, file: BinaryIO) -> int:
    total, reported_at = 0, client.clock.monotonic()
    async for piece, count in answers.exported(client, request):
        file.write(piece)
        file.flush()
        total += count
        if (now := client.clock.monotonic()) >= reported_at + LINE_EVERY_S:
            reported_at = now
            typer.echo(f"{counted(total, 'answer')} so far", err=True)
    return total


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
