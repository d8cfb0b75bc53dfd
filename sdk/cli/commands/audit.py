"""`konik audit` prints the audit trail."""

import json
from datetime import UTC, datetime
from typing import Annotated, Any

import typer
from google.protobuf.json_format import MessageToDict
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass
from rich.table import Table

from konik.api.pb.cluster_pb2 import AuditRecord, AuditRequest
from konik.sdk.admin.audit import read_audit
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.output import Format, Output, print_all, print_note, printable
from konik.sdk.cli.requests import METHODS
from konik.sdk.cli.searches import period
from konik.sdk.client.async_client import Client
from konik.sdk.errors import PermissionDenied, RequestError


def audit(
    server: Server = None,
    certificates: Certificates = None,
    run: Annotated[
        str | None, typer.Option("--run", metavar="ID", help="Only commands on this run and its children.")
    ] = None,
    principal: Annotated[str | None, typer.Option(metavar="NAME", help="Only commands of this principal.")] = None,
    since: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="The earliest time: 2026-12-31T18:00 (UTC), or 1h for an hour ago."),
    ] = None,
    until: Annotated[
        str | None, typer.Option(metavar="TIME", help="Only before this time. A date includes its day.")
    ] = None,
    output: Output = Format.TABLE,
) -> None:
    """Show the audit trail: who started, ended, changed or deleted what, oldest first.

    The trail lists the applied commands, each with its principal. It omits the values of variables, events and forms,
    and the reports of workers. Each node keeps up to audit_bytes of records.

    All members are read, and one that does not respond is named on stderr. The exit code is 1 if none responds.
    """
    start, end = period(since, until, UTC)  # The trail is printed in UTC.
    wanted = AuditRequest(wf_run_id=run, principal=principal, since_ms=_ms(start), until_ms=_ms(end))

    async def print_records(client: Client) -> None:
        async for record in read_audit(client, wanted, _on_member_failure):
            if output is Format.TABLE:
                typer.echo(_line(record))
            else:
                print_all(output, [as_dict(record)], Table)

    ask(server, certificates, print_records)


def as_dict(record: AuditRecord) -> dict[str, Any]:
    """The JSON form. Programs depend on these keys."""
    return {
        "partition": record.partition,
        "index": record.index,
        "time": _time(record),
        "tenant": record.tenant,
        "principal": record.principal,
        "method": record.method,
        "about": record.about,
        "wf_run_id": record.wf_run_id or None,
        "request": _request(record),
    }


def _line(record: AuditRecord) -> str:
    said = " ".join(f"{name}={json.dumps(content)}" for name, content in _request(record).items())
    words = (_time(record), record.tenant, record.principal, record.method, record.about, said)
    return printable("  ".join(word for word in words if word))


def _request(record: AuditRecord) -> dict[str, Any]:
    """Returns the recorded fields of the request. Empty for a method of a newer server that this release lacks."""
    if record.method not in METHODS:
        return {}
    try:
        request = GetMessageClass(METHODS[record.method].input_type).FromString(record.request)
    except DecodeError:
        return {}
    found: dict[str, Any] = MessageToDict(request, preserving_proto_field_name=True)
    return found


def _time(record: AuditRecord) -> str:
    return datetime.fromtimestamp(record.time_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _ms(moment: datetime | None) -> int | None:
    return None if moment is None else max(0, round(moment.timestamp() * 1000))


def _on_member_failure(node: str, error: RequestError | None) -> None:
    if isinstance(error, PermissionDenied):
        print_note(f"{node} refused: the audit trail covers all tenants, and needs an administrator")
        return
    why = "cannot be reached" if error is None else f"returned an incomplete trail: {error.message}"
    print_note(f"{node} {why}; records that only it has are missing")
