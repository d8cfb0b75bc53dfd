"""`konik schedule` manages schedules that start runs."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Annotated

import typer

from konik.api.inputs.quantities import parse_seconds
from konik.api.inputs.times import parse_time
from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.sdk.cli import schedule_tables
from konik.sdk.cli.commands.start import Inputs, Name, request_of
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.output import Format, Output, as_dict, is_terminal, print_all, print_one, printable
from konik.sdk.cli.spec_names import spec_name
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound, PermissionDenied, WorkflowError
from konik.sdk.language.calendars import CalendarOptions, Roll
from konik.sdk.resources import schedule_ids, time_zones
from konik.sdk.resources.machine_version import is_konik, require_konik
from konik.sdk.resources.schedules import Schedule, Timing, list_schedules, put_schedule, schedule_owner, status_of
from konik.sdk.values.transfers import owned_by

KEEPS_ROUNDED = "This schedule exists, and keeps its rounded numbers. For all digits, delete it and start it again."

app = typer.Typer(
    no_args_is_help=True, add_completion=False, help="Start runs at an interval, or by a cron expression."
)

Id = Annotated[str, typer.Argument(help="The schedule's id, from `konik schedule list`.")]


class Overlap(StrEnum):
    ALLOW = "allow"
    SKIP = "skip"
    QUEUE = "queue"
    REPLACE = "replace"


@app.command()
def start(
    workflow: Name,
    cron: Annotated[
        str,
        typer.Argument(
            metavar="WHEN", help='An interval such as 30s, or a cron expression: "0 8 * * *" is daily at 08:00.'
        ),
    ],
    inputs: Inputs = None,
    id: Annotated[
        str | None, typer.Option(help="Creates or updates this schedule. An edit and a second schedule need it.")
    ] = None,
    timezone: Annotated[str, typer.Option(help="The zone of the times and dates, such as Europe/Berlin.")] = "UTC",
    overlap: Annotated[
        Overlap, typer.Option(case_sensitive=False, help="What to do when a time is due and a run has not finished.")
    ] = Overlap.ALLOW,
    catch_up: Annotated[
        str | None,
        typer.Option(help="After an outage, start the times missed by at most this long: 1h, or all. Default: one."),
    ] = None,
    time_input: Annotated[str, typer.Option(help="The input that receives each run's scheduled time.")] = "",
    start: Annotated[str | None, typer.Option(help="No run before this time. An interval counts from it.")] = None,
    end: Annotated[str | None, typer.Option(help="No run after this date or time. A date includes its day.")] = None,
    phase: Annotated[str | None, typer.Option(help="Shifts the times of an interval: 1h with 15m is at :15.")] = None,
    jitter: Annotated[str | None, typer.Option(help="Starts each run up to this long after its time.")] = None,
    skip: Annotated[list[str] | None, typer.Option(help="A date without a run. Can be repeated.")] = None,
    roll: Annotated[Roll | None, typer.Option(help="Moves skipped runs: before, after or never.")] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Create or update a schedule that starts runs of a workflow or a task, and print its id."""
    with as_usage_error(WorkflowError):
        calendar = _calendar(timezone, start, end, phase, jitter, skip or [])
        if roll is not None:
            calendar["roll"] = roll
        timing = Timing(_when(cron), timezone, overlap.value, _catch_up(catch_up), calendar)

    async def put(client: Client) -> ScheduledWfRun:
        placeholder = [f"{time_input}=1970-01-01T00:00Z"] if time_input else []
        if time_input and any(each.startswith(f"{time_input}=") for each in inputs or ()):
            raise UsageError(f"{time_input} receives the scheduled time, so it takes no value")
        with owned_by(lambda: schedule_owner(client, id)):
            run = await request_of(client, workflow, [*(inputs or ()), *placeholder], complete=True)
        run.variables.pop(time_input, None)
        request = timing.request(run, id, time_input)
        if timing != Timing(cron, "UTC") or time_input:
            await require_konik(client, "a schedule with options")
        elif not await is_konik(client):
            request.ClearField("options")
            typer.echo("The server is LittleHorse. After an outage it starts every missed run.", err=True)
        if request.HasField("options") and schedule_ids.may_change(request):
            with suppress(PermissionDenied):
                if schedule_ids.keep_rounded(request, await list_schedules(client, request.wf_spec_name)):
                    typer.echo(KEEPS_ROUNDED, err=True)
        stored = await put_schedule(client, request, None)
        with suppress(PermissionDenied):
            return await _get(client, stored.id.id)
        return stored

    typer.echo(printable((stored := ask_cluster(server, certificates, put)).id.id))
    if is_terminal() and (times := schedule_tables.next_times(status_of(stored))):
        typer.echo(f"It fires next at:\n{times}", err=True)


def _calendar(
    zone: str, start: str | None, end: str | None, phase: str | None, jitter: str | None, skip: list[str]
) -> CalendarOptions:
    rules, options = time_zones.load(time_zones.official_name(zone)), CalendarOptions()
    with as_usage_error(ValueError, OverflowError):
        if start is not None:
            options["start"] = parse_time(start, zone=rules)
        if end is not None:
            options["end"] = parse_time(end, zone=rules, is_end=True)
        if phase is not None:
            options["phase"] = timedelta(seconds=parse_seconds(phase))
        if jitter is not None:
            options["jitter"] = timedelta(seconds=parse_seconds(jitter))
        if skip:
            options["skip"] = [parse_time(each, zone=rules).astimezone(rules).date() for each in skip]
        for each in (
            each for each in skip if parse_time(each, zone=rules) == parse_time(each, zone=rules, is_end=True)
        ):
            raise UsageError(f"--skip drops a whole day, so it takes a date without a time, and not {each!r}")
    return options


def _when(text: str) -> str | timedelta:
    """A bare number is no interval, because the shell may have split a cron expression that lacks its quotes."""
    if text.strip()[-1].isalpha():
        with suppress(ValueError, OverflowError):
            return timedelta(seconds=parse_seconds(text))
    return text


def _catch_up(text: str | None) -> timedelta | None:
    if text is None:
        return None
    with as_usage_error(ValueError, OverflowError, about="--catch-up"):
        return timedelta.max if text.strip().lower() == "all" else timedelta(seconds=parse_seconds(text))


@app.command("list")
def list_(
    workflow: Annotated[str, typer.Argument(help="Only the schedules of this workflow or task.")] = "",
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List schedules, with their next times and what they have skipped."""

    async def read(client: Client) -> list[ScheduledWfRun]:
        return await list_schedules(client, await spec_name(client, workflow))

    found = ask_cluster(server, certificates, read)
    print_all(output, map(as_dict, found), lambda: schedule_tables.overview(found))


@app.command()
def show(schedule: Id, output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None) -> None:
    """Show a schedule's settings, counts and latest firings."""
    found = ask_cluster(server, certificates, lambda client: _get(client, schedule))
    print_one(output, as_dict(found), lambda: schedule_tables.details(found))


@app.command()
def pause(schedule: Id, server: Server = None, certificates: Certificates = None) -> None:
    """Skip every scheduled time until the schedule is resumed."""
    _control(server, certificates, schedule, Schedule[object].pause)


@app.command()
def resume(schedule: Id, server: Server = None, certificates: Certificates = None) -> None:
    """Continue a paused schedule at its next time."""
    _control(server, certificates, schedule, Schedule[object].resume)


@app.command()
def trigger(schedule: Id, server: Server = None, certificates: Certificates = None) -> None:
    """Start a run of the schedule now, and print the run's id."""
    typer.echo(_control(server, certificates, schedule, Schedule[object].trigger).id)


@app.command()
def backfill(
    schedule: Id,
    start: Annotated[str, typer.Argument(help="The first time, in the schedule's zone: 2026-12-01, or '3d ago'.")],
    end: Annotated[str, typer.Argument(help="The last time, at most now. A date includes its day.")] = "now",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Start a run for each scheduled time in a past period, one after the other."""

    async def begin(handle: Schedule[object]) -> int:
        zone = (await handle.status()).timezone
        return await handle.backfill(_time(start, zone), _time(end, zone, is_end=True))

    count = _control(server, certificates, schedule, begin)
    typer.echo(f"backfilling {count} {'time' if count == 1 else 'times'}; `konik schedule show` shows the progress")


def _time(text: str, zone: str, *, is_end: bool = False) -> datetime:
    rules = time_zones.load(time_zones.official_name(zone))
    with as_usage_error(ValueError):
        return parse_time(text, zone=rules, durations_are_past=True, is_end=is_end)


@app.command()
def cancel_backfill(schedule: Id, server: Server = None, certificates: Certificates = None) -> None:
    """Drop the times of a backfill whose runs have not started."""
    _control(server, certificates, schedule, Schedule[object].cancel_backfill)


@app.command()
def refresh(
    schedule: Annotated[str | None, typer.Argument(help="Only this schedule. Default: all.")] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Send the time zone rules of the installed tzdata package to schedules that have older ones."""

    async def send(client: Client) -> None:
        found = await list_schedules(client) if schedule is None else [await _get(client, schedule)]
        zoned = [each for each in found if each.options.HasField("time_zone")]
        for each in zoned:
            zone = each.options.time_zone
            version = await Schedule[object](client, each.id.id).refresh_timezone()
            change = f"stays at {version}" if version == zone.version else f"{zone.version or 'unknown'} -> {version}"
            typer.echo(printable(f"{each.id.id}: {zone.name} {change}"))
        if not zoned:
            typer.echo("nothing to refresh: UTC has no rules")

    ask_cluster(server, certificates, send)


@app.command()
def delete(schedule: Id, server: Server = None, certificates: Certificates = None) -> None:
    """Delete a schedule. Runs that have already started continue."""
    _control(server, certificates, schedule, Schedule[object].delete)


def _control[T](
    server: Server, certificates: Certificates, id: str, act: Callable[[Schedule[object]], Awaitable[T]]
) -> T:
    async def run(client: Client) -> T:
        await _get(client, id)
        return await act(Schedule(client, id))

    return ask_cluster(server, certificates, run)


async def _get(client: Client, id: str) -> ScheduledWfRun:
    try:
        return await client.call("GetScheduledWfRun", ScheduledWfRunId(id=id), ScheduledWfRun)
    except NotFound as error:
        raise UsageError(f"there is no schedule {id}") from error
