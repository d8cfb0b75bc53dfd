"""Exports runs or answers to a file or to standard output, and reports the progress."""

import sys
from contextlib import nullcontext
from typing import Any, Final

import typer
from google.protobuf.message import Message

from konik.api.exports import export
from konik.api.exports.columns import ExportTooLarge
from konik.api.pb.exports_pb2 import ExportRequest
from konik.sdk.admin.backup import atomic_file
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.export_options import Destination, FileFormat
from konik.sdk.cli.output import LINE_EVERY_S, is_terminal
from konik.sdk.cli.previews import counted
from konik.sdk.errors import WorkflowError
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.transport.connection import Connection

_FORMATS: Final = {
    FileFormat.CSV: ExportRequest.CSV,
    FileFormat.XLSX: ExportRequest.XLSX,
    FileFormat.JSONL: ExportRequest.JSON_LINES,
}
_BY_SUFFIX: Final = {".xlsx": FileFormat.XLSX} | dict.fromkeys((".jsonl", ".ndjson", ".json"), FileFormat.JSONL)


async def write(client: Connection, request: ExportRequest, destination: Destination, limit: int | None = None) -> int:
    """Sets the request's format, and returns the number of rows."""
    file_format, to, force = destination
    request.format = _FORMATS[file_format or _BY_SUFFIX.get(to.suffix.lower() if to else "", FileFormat.CSV)]
    if request.format == ExportRequest.XLSX and to is None and is_terminal():
        raise UsageError("a terminal cannot show XLSX; name a file with --to")
    await require_konik(client, "an export")
    noun = "run" if request.HasField("runs") else "answer"

    async def query(method: str, listing: Message, kind: type[Any], last_first: bool) -> Any:
        return await client.call(method, listing, kind, last_first=last_first)

    reported_at = client.clock.monotonic()
    output = nullcontext(sys.stdout.buffer) if to is None else atomic_file(to, replace=force)
    try:
        with output as file, export.opened(request) as opened, as_usage_error(export.UnknownInput, about="--input"):
            async for _ in opened.read(query, limit):
                if (now := client.clock.monotonic()) >= reported_at + LINE_EVERY_S:
                    reported_at = now
                    typer.echo(f"{counted(opened.rows, noun)} so far", err=True)
            await opened.write(file)
    except ExportTooLarge as error:
        raise WorkflowError(str(error)) from None
    typer.echo(f"exported {counted(opened.rows, noun)}", err=True)
    return opened.rows
