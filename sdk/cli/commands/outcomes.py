"""`konik result`, `request`, `variables` and `events` print what a run has computed."""

import asyncio
import json
from contextlib import suppress
from datetime import timedelta
from typing import Annotated, Any

import typer

from konik.api.pb.enums_pb2 import COMPLETED, LHStatus
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.sdk.cli.arguments import duration
from konik.sdk.cli.commands.control import Id, existing
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.envelopes import sending_to
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.inputs import event_content
from konik.sdk.cli.output import is_terminal, printable
from konik.sdk.cli.values import as_json, in_full, upcoming
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.primitives import Request, WorkflowEvent
from konik.sdk.names import TASK_OPTIONS
from konik.sdk.resources.failures import cause_of
from konik.sdk.resources.inspection import main_variables
from konik.sdk.resources.long_polls import put_request, send_request
from konik.sdk.resources.runs import Run, require_values
from konik.sdk.values.conversion import as_plain, to_value
from konik.sdk.values.envelopes import envelopes_in, opened
from konik.sdk.values.narrowing import is_dict, is_list

HOLD_POLL_S = 2.0

Timeout = Annotated[float | None, duration(help="Stop waiting after this time, with exit code 1. The run continues.")]


def result(run: Id, timeout: Timeout = None, server: Server = None, certificates: Certificates = None) -> None:
    """Wait for a run to finish, and print its result. The exit code is 1 if the run fails."""

    async def wait(client: Client) -> WfRun:
        return await ended(client, await existing(client, run), timeout)

    print_result(ask_cluster(server, certificates, wait))


async def ended(client: Client, found: WfRun, timeout_s: float | None) -> WfRun:
    """Waits until the run has finished. A delay or a hold can last for days, so standard error tells of it."""
    run = Run[Any](client, found.id, object)
    if found.is_delayed and not found.HasField("end_time"):
        typer.echo(f"{run.id} is delayed until {upcoming(found.delayed_until)}", err=True)

    async def tell_of_hold() -> None:
        with suppress(KonikError):  # The wait itself reports what is wrong with the cluster.
            while True:
                await asyncio.sleep(HOLD_POLL_S)
                if await run.is_held():
                    break
            typer.echo(f"{run.id} holds a failure and waits for an operator; see `konik show {run.id}`", err=True)

    teller = asyncio.create_task(tell_of_hold())
    try:
        return await run.ended(limit_of(timeout_s))
    finally:
        teller.cancel()


def request(
    run: Id,
    name: Annotated[str, typer.Argument(metavar="REQUEST", help="The request's name.")],
    content: Annotated[str | None, typer.Argument(help="Its content: a string, or a value as JSON.")] = None,
    id: Annotated[str | None, typer.Option(help="Requests with the same id share one reply.")] = None,
    timeout: Timeout = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Send a request to a run, and print its handler's reply. The exit code is 1 if the handler raises an exception."""

    async def send(client: Client) -> ThreadRun:
        found = await existing(client, run)
        with sending_to(client, found.id):
            value = await event_content(client, name, content, found.wf_spec_id)
        return await send_request(client, put_request(found.id, Request(name, object), value, id), limit_of(timeout))

    handler = ask_cluster(server, certificates, send)
    if handler.HasField("failure"):
        data = as_plain(handler.failure.content)
        detail = "" if data is None or isinstance(data, str) else f", with {as_json(data)}"  # A string is in the text.
        raise KonikError(f"the handler of {name} raised {cause_of(handler.failure)}{detail}")
    _print_value(handler.output)


def variables(
    run: Id,
    name: Annotated[str | None, typer.Argument(help="Print only this variable's value.")] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Print a run's current inputs and variables as one JSON object."""

    async def read(client: Client) -> dict[str, VariableValue]:
        found = await main_variables(client, require_values(await existing(client, run)).id)
        return {each.id.name: each.value for each in found if each.id.name != TASK_OPTIONS}

    values = ask_cluster(server, certificates, read)
    if name is None:
        typer.echo(as_json({key: as_plain(value) for key, value in values.items()}))
    elif name in values:
        _print_value(values[name])
    else:
        raise UsageError(f"{run} has no variable {name!r}; it has {', '.join(values) or 'none'}")


def limit_of(timeout_s: float | None) -> timedelta | None:
    return None if timeout_s is None else timedelta(seconds=timeout_s)


def print_result(run: WfRun) -> None:
    """Prints the result of a finished run, or exits with code 1 if it has failed."""
    if require_values(run).status != COMPLETED:
        name = wf_run_id_text(run.id)
        typer.echo(f"{name} finished with {LHStatus.Name(run.status)}; see `konik show {name}`", err=True)
        raise typer.Exit(1)
    _print_value(run.thread_runs[0].output)


def _print_value(value: VariableValue) -> None:
    """A pipe gets the value unchanged, and a terminal gets escapes for its control characters."""
    if any(envelopes_in(value)):
        content = opened(as_plain(value))
        if is_dict(content) or is_list(content):
            typer.echo(as_json(content))
            return
        value = to_value(content)
    if is_terminal():
        typer.echo(printable(in_full(value)))
    elif value.HasField("bytes"):
        typer.echo(value.bytes, nl=False)
    else:
        typer.echo(in_full(value), color=True)  # Otherwise escape sequences are removed from a pipe.


def events(
    run: Id,
    event: Annotated[str, typer.Argument(help="The event's name.")],
    after: Annotated[str | None, typer.Option(metavar="CURSOR", help="Only the events after this one.")] = None,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Wait for more, until the run has finished.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Print the events that a run has published, one on each line: its cursor, its time and its content.

    If the run has dropped some, it prints the others and exits with code 1.
    """
    gaps = list[int]()

    def on_gap(count: int) -> None:
        gaps.append(count)
        typer.echo(f"keep_steps or a restart has dropped {count} of the events", err=True)

    async def read(client: Client) -> None:
        handle = Run[object](client, (await existing(client, run)).id, object)
        async for each in handle.events(WorkflowEvent(event, object), after=after, follow=follow, on_gap=on_gap):
            typer.echo(
                f"{each.cursor}  {each.time.isoformat(timespec='milliseconds')}  {_line(to_value(each.content))}"
            )

    with suppress(KeyboardInterrupt):
        ask_cluster(server, certificates, read)
    if gaps:
        raise typer.Exit(1)


def _line(content: VariableValue) -> str:
    """Quotes a string that has a line break or a control character."""
    text = in_full(content)
    return text if text.isprintable() else json.dumps(text)
