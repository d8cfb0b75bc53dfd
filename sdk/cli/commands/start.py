"""`konik start` and `rerun` start runs, and `konik send` and `interrupt` send events."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from shlex import quote
from typing import Annotated

import typer
from google.protobuf.empty_pb2 import Empty

from konik.api.inputs.times import parse_duration_or_time
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.overview_pb2 import Caller
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.schemas_pb2 import CheckEventRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import BUILT
from konik.objectstore.names import Owner
from konik.sdk.cli.commands.control import Id, existing
from konik.sdk.cli.commands.outcomes import Timeout, ended, print_result
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.envelopes import copied, sending_to, starting
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.inputs import event_content, inputs_of, typed
from konik.sdk.cli.markers import require_markers
from konik.sdk.cli.output import printable
from konik.sdk.cli.parameters import parameters_of
from konik.sdk.cli.spec_names import current_spec
from konik.sdk.client.async_client import Client
from konik.sdk.client.recordings import given_variables
from konik.sdk.errors import PermissionDenied
from konik.sdk.ids import wf_run_id_text
from konik.sdk.names import TASK_OPTIONS
from konik.sdk.registration.specs import reads_starter
from konik.sdk.resources.owners import tenant_of
from konik.sdk.resources.runs import require_values
from konik.sdk.resources.starts import set_delay, set_id, start_run
from konik.sdk.values.conversion import to_value
from konik.sdk.values.transfers import owned_by

Name = Annotated[
    str, typer.Argument(metavar="NAME", help="A workflow or a task. Write task:NAME if a workflow has the task's name.")
]
Inputs = Annotated[
    list[str] | None,
    typer.Argument(metavar="[NAME=VALUE]…", help="The inputs. Lists, objects and structs are JSON. A File is @PATH."),
]
Content = Annotated[str | None, typer.Argument(help="The event's content: a string, or a value as JSON.")]
NewId = Annotated[str | None, typer.Option(help="The run's id (default: a generated one).")]
Delay = Annotated[
    str | None,
    typer.Option(metavar="DURATION|TIME", help="Begin later: 1h30m, or 2026-12-31T18:00. `konik abort` cancels that."),
]
NeedsReceiver = Annotated[
    bool,
    typer.Option(
        "--needs-receiver", help="Fail unless a run waits for the key, or is live and has code for the event."
    ),
]
Wait = Annotated[bool, typer.Option("--wait", help="Wait for the run to finish, and print its result.")]


class Policy(StrEnum):
    """The values of `--if-exists`."""

    FAIL = "fail"
    USE = "use"
    USE_RUNNING = "use-running"
    REPLACE = "replace"


def start(
    workflow: Name,
    inputs: Inputs = None,
    id: NewId = None,
    delay: Delay = None,
    if_exists: Annotated[
        Policy,
        typer.Option(help="What to do if a run of this workflow has the id. use-running replaces only a finished run."),
    ] = Policy.FAIL,
    event: Annotated[
        str | None,
        typer.Option(metavar="NAME[=CONTENT]", help="Send this event to the run, atomically with its start."),
    ] = None,
    wait: Wait = False,
    timeout: Timeout = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Start a run of a workflow or a task, and print its id.

    With --wait the exit code is 1 if the run fails.
    """
    if id is None and if_exists is not Policy.FAIL:
        raise UsageError(f"--if-exists {if_exists} needs --id")
    event_name, equals, content = (event or "").partition("=")
    if event is not None and not event_name:
        raise UsageError(f"--event is {event!r}; write NAME=CONTENT")

    async def build(client: Client) -> RunWfRequest:
        request = await request_of(client, workflow, inputs)
        if event_name:
            value = await event_content(client, event_name, content if equals else None, request.wf_spec_name)
            request.event_def_id.name = event_name
            request.event_content.CopyFrom(to_value(value))
        set_id(request, id, if_exists.value)
        return request

    _start(build, id, delay, wait, timeout, server, certificates)


def _start(
    build: Callable[[Client], Awaitable[RunWfRequest]],
    id: str | None,
    delay: str | None,
    wait: bool,
    timeout: float | None,
    server: Server,
    certificates: Certificates,
) -> None:
    """Starts a run, and prints its id or its result."""
    if timeout is not None and not wait:
        raise UsageError("--timeout needs --wait")
    later = None if delay is None else _delay(delay)

    async def begin(client: Client) -> tuple[str, WfRun | None]:
        async with starting(client, id) as options:
            request = await build(client)
        request.MergeFrom(options)
        if later is not None:
            set_delay(request, later)
        started = await start_run(client, request)
        return wf_run_id_text(started.id), await ended(client, started, timeout) if wait else None

    name, finished = ask_cluster(server, certificates, begin)
    if finished is None:
        typer.echo(name)
    else:
        print_result(finished)


def _delay(text: str) -> timedelta | datetime:
    """A duration stays one, so that the cluster's clock measures it. Raises UsageError."""
    with as_usage_error(ValueError, about="--delay takes a duration such as 1h30m, or a time"):
        delay = parse_duration_or_time(text)
    if isinstance(delay, datetime) and delay < datetime.now(UTC):
        raise UsageError(f"--delay {text} is in the past; leave it out to begin now")
    return delay


async def request_of(
    client: Client, workflow: str, inputs: list[str] | None, *, complete: bool = False
) -> RunWfRequest:
    """Builds a RunWfRequest, and parses the inputs as the current version declares them.

    Raises UsageError for a bad input. With `complete`, it also does for a missing one.
    """
    spec = await current_spec(client, workflow)
    request = RunWfRequest(wf_spec_name=spec.id.name)
    variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    declared = {each.var_def.name: each.var_def for each in variables if each.var_def.name != TASK_OPTIONS}
    parameters = await parameters_of(client, spec)
    for name, text in inputs_of(inputs).items():
        if name not in declared:
            raise UsageError(
                f"{workflow} has no input {name!r}; it has {', '.join(_inputs(spec) or declared) or 'none'}"
            )
        python_type, places = parameters.get(name, (None, ()))
        value = await typed(client, name, text, declared[name].type_def, python_type)
        require_markers(places, name, value)
        request.variables[name].CopyFrom(value)
    missing = [each.var_def.name for each in variables if each.required and each.var_def.name not in request.variables]
    if complete and missing:
        raise UsageError(f"{workflow} requires {', '.join(missing)}; write {missing[0]}=VALUE")
    return request


def send(
    event: Annotated[str, typer.Argument(help="The event's name.")],
    key: Annotated[str, typer.Argument(help="The key that a run waits for.")],
    content: Content = None,
    id: Annotated[str | None, typer.Option(help="Send nothing if the key already had an event with this id.")] = None,
    check: Annotated[bool, typer.Option("--check", help="Refuse content that does not fit, as by default.")] = False,
    server: Server = None,
    certificates: Certificates = None,
    needs_receiver: NeedsReceiver = False,
) -> None:
    """Send an event to the runs that wait for its key, now or later. Content that does not fit is refused."""

    async def put(client: Client) -> CorrelatedEvent:
        with owned_by(lambda: Owner(tenant_of(client), "events", (event, key))):
            value = await event_content(client, event, content)
            await _check_event(client, event, to_value(value))
            return await client.put_correlated_event(key, event, value, guid=id, needs_receiver=needs_receiver)

    sent = ask_cluster(server, certificates, put)
    subject = printable(f"{event} with the key {key}")
    if sent.repeated:
        typer.echo(f"{subject} and the id {printable(id or '')} was sent before; nothing was sent now")
    elif sent.events_ahead:
        typer.echo(f"the event is number {sent.events_ahead + 1} in the event queue of {subject}")
    elif not sent.external_events and not needs_receiver:
        typer.echo(f"no run waits for {subject} yet; the event is stored")


async def _check_event(client: Client, event: str, value: VariableValue) -> None:
    """The cluster itself refuses the event only for workflows that the SDK of 0.8.0 or later has deployed."""
    request = CheckEventRequest(external_event_def_id=ExternalEventDefId(name=event), content=value)
    with suppress(PermissionDenied):
        await client.call("CheckEvent", request, Empty)


def interrupt(
    run: Id,
    event: Annotated[str, typer.Argument(help="The event's name.")],
    content: Content = None,
    server: Server = None,
    certificates: Certificates = None,
    needs_receiver: NeedsReceiver = False,
) -> None:
    """Send an event to one run. It interrupts the run if the workflow has a handler for it."""

    async def put(client: Client) -> None:
        found = await existing(client, run)
        with sending_to(client, found.id):
            value = await event_content(client, event, content, found.wf_spec_id)
            await client.put_external_event(found.id, event, value, needs_receiver=needs_receiver)

    ask_cluster(server, certificates, put)


def rerun(
    run: Id,
    inputs: Inputs = None,
    id: NewId = None,
    delay: Delay = None,
    wait: Wait = False,
    timeout: Timeout = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Start a new run with the inputs and headers of an earlier one, and print its id.

    Given inputs replace the earlier ones. A task also keeps the options of its start.
    """

    async def repeated(client: Client) -> RunWfRequest:
        earlier = require_values(await existing(client, run))
        spec = await client.call("GetWfSpec", earlier.wf_spec_id, WfSpec)
        await _require_starter(client, earlier)
        request = await request_of(client, earlier.wf_spec_id.name, inputs)
        request.headers.extend(earlier.headers)
        if spec.HasField("parent_wf_spec"):
            request.parent_wf_run_id.CopyFrom(earlier.id.parent_wf_run_id)
        asked = {*_inputs(spec), TASK_OPTIONS}
        variables, changed = await given_variables(client, spec, earlier.id)
        for each in variables:
            name = each.id.name
            if name in asked and name not in request.variables and earlier.passed_inputs.get(name, True):
                if each.masked and each.value.json_obj and name not in changed:
                    given = quote(f"{name}={printable(each.value.json_obj)}")
                    raise UsageError(f"{name} has masked fields. Replace their asterisks in: konik rerun {run} {given}")
                if each.masked or name in changed:
                    why = "is masked" if each.masked else "may have changed during the run"
                    raise UsageError(f"{name} {why}, so it must be given: konik rerun {run} {name}=VALUE")
                request.variables[name].CopyFrom(copied(each.value))
                if each.value.claim:  # Its class may have changed since, so the new run checks it again.
                    request.variables[name].claim = BUILT
        set_id(request, id)
        return request

    _start(repeated, id, delay, wait, timeout, server, certificates)


async def _require_starter(client: Client, earlier: WfRun) -> None:
    """The caller starts the new run, so `exclude=[started_by()]` would let the first starter approve it."""
    name = earlier.wf_spec_id.name
    is_own = not earlier.started_by or earlier.started_by == (await client.call("GetCaller", Empty(), Caller)).name
    if not is_own and await reads_starter(client, await current_spec(client, name)):
        raise UsageError(
            f"the run's workflow or a child reads started_by(), so only {printable(earlier.started_by)} can rerun it. "
            f"Rescue or rewind it, or start a run in your own name: konik start {name}"
        )


def _inputs(spec: WfSpec) -> list[str]:
    """The variables that a start can or must give."""
    variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    return [each.var_def.name for each in variables if each.required or each.var_def.HasField("default_value")]
