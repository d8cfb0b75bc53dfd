"""`konik get`, `search` and `count` read objects of any kind, and `konik call` calls any API method."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

import typer
from google.protobuf.descriptor import FieldDescriptor, MethodDescriptor
from google.protobuf.json_format import ParseError
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from rich.markup import escape
from rich.table import Column, Table

from konik.api.inputs.cron_steps import step_warnings
from konik.api.inputs.documents import parse_json, read_text
from konik.api.inputs.messages import parse_message
from konik.api.pb.bulk_job_pb2 import BulkDeleteWfRun, CreateBulkJobRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import as_usage_error
from konik.sdk.cli.filters import refuse_doubled_equals
from konik.sdk.cli.output import Format, Output, Watch, as_dict, print_all, print_one, watch
from konik.sdk.cli.previews import counted, spinner
from konik.sdk.cli.requests import METHODS, answer_type, empty, id_of, kinds, method_for, method_named, request_of
from konik.sdk.cli.values import in_full, moment, shortened
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.resources import deletions

PAGE = 1_000
COLUMNS_MAX = 5

Filters = Annotated[
    list[str] | None,
    typer.Argument(metavar="[FIELD=VALUE]…", help="Filters. A time is 2026-12-31T18:00, or 30m for 30 minutes ago."),
]


def _kind(verb: str) -> Any:
    names = ", ".join(kinds(verb))
    return typer.Argument(metavar="KIND", help=f"One of {names}. A unique prefix is enough.")


def get(
    kind: Annotated[str, _kind("Get")],
    id: Annotated[list[str], typer.Argument(metavar="ID…", help="The id's parts, separated by spaces or `/`.")],
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Show one object by its id: `konik get taskDef greet`. Without a version, the latest definition is shown."""
    latest = METHODS.get(f"Get{'Latest'}{method_for('Get', kind).name.removeprefix('Get')}")
    method = latest if latest is not None and len(id) == 1 and "/" not in id[0] else method_for("Get", kind)
    request = request_of(method, id) if method is latest else id_of(method, id)
    found = ask_cluster(server, certificates, lambda client: client.call(method.name, request, answer_type(method)))
    print_one(output, as_dict(found), lambda: _fields(found))


def search(
    kind: Annotated[str, _kind("Search")],
    filters: Filters = None,
    limit: Annotated[int, typer.Option(min=1, max=PAGE, help="The maximum number of results.")] = 20,
    watched: Watch = False,
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Search for objects of one kind: `konik search taskRun greet status=failed earliest_start=1h`."""
    method = method_for("Search", kind)
    request = request_of(method, filters or [])

    def found() -> list[Message]:
        things = ask_cluster(server, certificates, lambda client: _found(client, method, request, limit))
        refuse_doubled_equals(() if things else filters or ())
        return things

    if watched:
        watch(lambda: _rows(found()))
        return
    things = found()
    print_all(output, map(as_dict, things), lambda: _rows(things))


async def _found(client: Client, method: MethodDescriptor, request: Any, limit: int) -> list[Message]:
    """Searches for up to `limit` ids, and returns their objects, or the ids if the kind has no Get method."""
    ids: list[Message] = []
    if "limit" in request.DESCRIPTOR.fields_by_name:
        request.limit = limit
    request.ClearField("bookmark") if "bookmark" in request.DESCRIPTOR.fields_by_name else None
    while len(ids) < limit:
        page: Any = await client.call(method.name, request, answer_type(method))
        ids += page.results
        if "bookmark" not in page.DESCRIPTOR.fields_by_name or not page.HasField("bookmark"):
            break
        request.bookmark = page.bookmark
    of_one = METHODS.get(method.name.replace("Search", "Get"))
    if of_one is None:
        return ids[:limit]
    return [await client.call(of_one.name, id, answer_type(of_one)) for id in ids[:limit]]


def count(
    kind: Annotated[str, _kind("Count")],
    filters: Filters = None,
    watched: Watch = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Count objects of one kind: `konik count taskRun greet status=scheduled`.

    TaskRuns are counted only while they wait for a worker.
    """
    method = method_for("Count", kind)
    request = request_of(method, filters or [])

    def read() -> str:
        answer: Any = ask_cluster(
            server, certificates, lambda client: client.call(method.name, request, answer_type(method))
        )
        number = next((content for _, content in answer.ListFields()), 0)
        refuse_doubled_equals(() if number else filters or ())
        return str(number)

    if watched:
        watch(read)
    else:
        typer.echo(read())


def call(
    method: Annotated[str, typer.Argument(help="The method, such as PutQuota.")],
    fields: Annotated[
        list[str] | None, typer.Argument(metavar="[FIELD=VALUE]…", help="Request fields. Lists and objects are JSON.")
    ] = None,
    file: Annotated[
        Path | None, typer.Option("--file", exists=True, dir_okay=False, help="A JSON request. Arguments override it.")
    ] = None,
    output: Output = Format.JSON,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Call any API method: `konik call PutQuota tenant=default write_requests_per_second=100`."""
    found = method_named(method)
    request = request_of(found, fields or [])
    if file is not None:
        from_file = empty(found)
        with as_usage_error(ValueError, ParseError, about=f"{file} is not a {found.input_type.name}"):
            document = parse_json(read_text(file))
            if not isinstance(document, dict):
                raise ValueError("it must contain one JSON object")
            parse_message(document, from_file)
        from_file.MergeFrom(request)
        request = from_file
    for warning in step_warnings(request.cron_expression) if isinstance(request, ScheduleWfRequest) else ():
        typer.echo(warning, err=True)
    if isinstance(request, CreateBulkJobRequest) and (deletion := request.bulk_delete_wf_run).wf_spec_name:
        ask_cluster(server, certificates, lambda client: _announce(client, deletion))
    answer = ask_cluster(server, certificates, lambda client: client.call(found.name, request, answer_type(found)))
    print_one(output, as_dict(answer), lambda: _fields(answer))


async def _announce(client: Client, deletion: BulkDeleteWfRun) -> None:
    """Shows the size of a deletion. Scripts use `konik call`, so it asks nothing and needs no permission to read."""
    with suppress(KonikError):
        with spinner("Counting the runs…"):
            runs = counted(await deletions.count(client, [deletion]))
        typer.echo(f"The deletion matches {runs}. `konik bulk delete` asks first, and has --dry-run.", err=True)


def _fields(found: Message) -> Table:
    """Returns a table of one object, with a row for each field."""
    table = Table(Column(overflow="fold"), Column(overflow="fold"), show_header=False)
    for name, text in _flat(found).items():
        table.add_row(name, escape(text))
    return table


def _rows(found: list[Message]) -> Table:
    """Returns a table of several objects, with their ids first and then the first of their other fields."""
    rows = [_short(each) for each in found]
    names = list(dict.fromkeys(name for row in rows for name in row))[:COLUMNS_MAX]
    table = Table(*(Column(name, overflow="fold") for name in names))
    for row in rows:
        table.add_row(*(escape(row.get(name, "")) for name in names))
    return table


def _short(message: Any) -> dict[str, str]:
    """Returns the scalar and id fields under short names. An enum with the value 0 is included."""
    found: dict[str, str] = {}
    for field in message.DESCRIPTOR.fields:
        content = getattr(message, field.name)
        name = field.name.removesuffix("_id").removesuffix("_name")
        if field.is_repeated or (field.has_presence and not message.HasField(field.name)):
            continue
        if field.message_type is None or isinstance(content, Timestamp | VariableValue | WfRunId):
            found[name] = shortened(_text(field, content).replace("\n", " "))
        elif field.message_type.name.endswith("Id"):
            within = _short(content)
            found |= within if field.name == "id" else {name: " ".join(within.values())}
    return found


def _flat(message: Message, depth: int = 3, prefix: str = "") -> dict[str, str]:
    """Flattens a message into dotted field names. Messages below `depth` become JSON."""
    found: dict[str, str] = {}
    for field, content in message.ListFields():
        name = f"{prefix}{field.name}"
        if isinstance(content, Message) and depth and not isinstance(content, Timestamp | VariableValue | WfRunId):
            found |= _flat(content, depth - 1, "" if field.name == "id" else f"{name}.")
        else:
            found[name] = _text(field, content)
    return found


def _text(field: FieldDescriptor, content: Any) -> str:
    if isinstance(content, Timestamp):
        return moment(content)
    if isinstance(content, VariableValue):
        return in_full(content)
    if isinstance(content, WfRunId):
        return wf_run_id_text(content)
    if field.enum_type is not None and not field.is_repeated:
        return str(field.enum_type.values_by_number[content].name)
    if isinstance(content, str | int | float | bool):
        return str(content)
    if isinstance(content, Message):
        return shortened(json.dumps(as_dict(content)))
    if hasattr(content, "items"):
        return shortened(json.dumps({key: _plain(each) for key, each in sorted(content.items())}))
    return shortened(json.dumps([_plain(each) for each in content]))


def _plain(content: object) -> object:
    return as_dict(content) if isinstance(content, Message) else str(content)
