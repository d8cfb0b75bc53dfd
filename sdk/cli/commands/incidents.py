"""`konik incidents` groups failed and retrying runs and resolves them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from dataclasses import asdict
from datetime import datetime
from typing import Annotated, Any

import typer
from rich.console import RenderableType
from rich.table import Column, Table
from rich.text import Text

from konik.api.pb import incidents_pb2 as pb
from konik.api.pb.incidents_pb2 import IncidentRun
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.cli.arguments import ListsByDefault, Reason, Yes
from konik.sdk.cli.commands.migrate import Accept, DryRun, checked, conclude, progress_bar
from konik.sdk.cli.commands.repair import Compensate, To, Values, assignment, step_of
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.inputs import inputs_of
from konik.sdk.cli.output import Format, Output, Watch, as_dict, print_all, print_note, watch
from konik.sdk.cli.previews import CountOnly, approved, counted
from konik.sdk.cli.servers import ANSWER_S
from konik.sdk.cli.spec_names import spec_name
from konik.sdk.cli.values import moment
from konik.sdk.client import incidents
from konik.sdk.client.async_client import Client
from konik.sdk.client.incidents import CountedIncident, Incident, OnProgress, Resolution
from konik.sdk.errors import KonikError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.registration.specs import version_text
from konik.sdk.resources import migrations, repairs
from konik.sdk.resources.migration_reports import MigrationReport
from konik.sdk.resources.searches import every_page

app = typer.Typer(
    cls=ListsByDefault,
    add_completion=False,
    help="Show failed, held, retrying and stuck runs, and those without a worker, grouped by error.\n\n"
    "Without a command, it lists the incidents: `konik incidents`, or `konik incidents buy` for one workflow.",
)

Id = Annotated[str, typer.Argument(metavar="INCIDENT", help="The incident's id. A unique prefix is enough.")]
OfWorkflow = Annotated[
    str | None, typer.Option(help="The incident's workflow. Needed if you may read only some workflows.")
]


@app.command(name="list")
def list_incidents(
    workflow: Annotated[str | None, typer.Argument(help="Only incidents of this workflow or task.")] = None,
    watched: Watch = False,
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List the incidents, those with the most runs first. Business errors follow the others."""

    def read() -> list[Incident]:
        found = ask_cluster(server, certificates, lambda client: _incidents(client, workflow))
        return sorted(found, key=lambda each: each.is_business_error)

    if watched:
        watch(lambda: _incident_table(read()))
        return
    found = read()
    print_all(output, map(_as_dict, found), lambda: _incident_table(found))


@app.command()
def runs(
    id: Id,
    workflow: OfWorkflow = None,
    limit: Annotated[int, typer.Option(min=1, help="The maximum number of runs.")] = 20,
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List the runs of an incident with their errors, oldest first."""

    async def read(client: Client) -> list[IncidentRun]:
        found, incident = list[IncidentRun](), await _find(client, id, workflow)
        async for member in incidents.members(client, incident):
            member.error = await incidents.error_of(client, member, incident.step)
            found.append(member)
            if len(found) == limit:
                break
        return found

    members = ask_cluster(server, certificates, read)
    table = Table(Column("run", overflow="fold"), Column("since", no_wrap=True), Column("error", overflow="fold"))
    for member in members:
        table.add_row(Text(wf_run_id_text(member.wf_run_id)), moment(member.time), Text(member.error))
    print_all(output, map(as_dict, members), lambda: table)


@app.command()
def rescue(
    id: Id,
    skip: Annotated[bool, typer.Option("--skip", help="Skip the failed step instead of repeating it.")] = False,
    workflow: OfWorkflow = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Repeat the failed step of every run of an incident.

    Runs that are retrying make their next attempt now. The cluster does the work, and continues after Ctrl-C.
    """
    incident = ask_cluster(server, certificates, lambda client: _find(client, id, workflow))
    if incident.queue:
        raise UsageError(f"the runs of incident {incident.id} have not failed. {incident.error}")
    verb = "skip" if skip else "rescue"
    if incident.state == "stuck" and not skip:
        verb = "send a new link for the" if incident.step.startswith("form ") else "close the incident at"
    if approved(f"{verb} {incident.step} in {_runs_of(incident)}", yes=yes, dry_run=dry_run):
        follow_job(
            "rescued", lambda client, show: incidents.rescue(client, incident, skip, show, reason), server, certificates
        )
        if not skip and incident.step.startswith("undo "):
            typer.echo(f"The compensations have started. `konik incidents {incident.workflow}` lists new failures.")


@app.command()
def abort(
    id: Id,
    reason: Annotated[str, typer.Option(metavar="TEXT", help="The reason, which becomes the failure message.")] = "",
    include_waiting: Annotated[
        bool, typer.Option("--include-waiting", help="Abort the runs even if they only wait for a worker.")
    ] = False,
    workflow: OfWorkflow = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Abort every run of an incident.

    Unfinished runs end after their `finally` blocks and compensations. Failed runs have already ended, so they are
    dismissed: they leave the incident and keep their history. The cluster does the work, and continues after Ctrl-C.
    """
    incident = ask_cluster(server, certificates, lambda client: _find(client, id, workflow))
    if incident.queue and not include_waiting:  # It is no error, so that a loop over all incidents continues.
        typer.echo(
            f"Not aborted: {_runs_of(incident)}. Nothing has failed. To abort anyway, pass --include-waiting.", err=True
        )
        return
    question, done = ("abort", "aborted") if incident.state != "failed" else ("dismiss", "dismissed")
    if approved(f"{question} {_runs_of(incident)}", yes=yes, dry_run=dry_run):
        follow_job(
            done,
            lambda client, show: incidents.abort(client, incident, reason, show, include_waiting=include_waiting),
            server,
            certificates,
        )


@app.command()
def fail(
    id: Id,
    workflow: OfWorkflow = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Let every held run of an incident fail now, with its `finally` blocks and compensations.

    The cluster does the work, and continues after Ctrl-C.
    """
    incident = ask_cluster(server, certificates, lambda client: _find(client, id, workflow))
    if incident.state != "held":
        raise UsageError(f"the runs of incident {incident.id} are {incident.state}, and `fail` takes only held ones")
    if approved(f"let {_runs_of(incident)} fail", yes=yes, dry_run=dry_run):
        follow_job("failed", lambda client, show: incidents.fail(client, incident, show, reason), server, certificates)


@app.command(name="set")
def set_variables(
    id: Id,
    values: Values,
    accept: Accept = None,
    workflow: OfWorkflow = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Set variables in every run of an incident, and change nothing else.

    The values are read as the workflow's current version declares them. The cluster does the work, and continues after
    Ctrl-C.
    """
    given = inputs_of(values)
    consents = checked(accept)
    incident = ask_cluster(server, certificates, lambda client: _find(client, id, workflow))

    async def parse(client: Client) -> RepairAction:
        current = await migrations.current(client, incident.workflow)
        return await assignment(client, await client.call("GetWfSpec", current.id, WfSpec), given, consents)

    action = ask_cluster(server, certificates, parse)
    if approved(f"set {', '.join(given)} in {_runs_of(incident)}", yes=yes, dry_run=dry_run):
        _repair("changed", incident, action, reason, server, certificates)


@app.command()
def rewind(
    id: Id,
    to: To,
    compensate: Compensate = False,
    accept: Accept = None,
    workflow: OfWorkflow = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Continue every run of an incident from an earlier step, with the variables that it had then.

    That step and the later ones run again, with new idempotency keys. The cluster does the work, and continues after
    Ctrl-C.
    """
    action = repairs.rewinding(step_of(to), compensate, checked(accept))
    incident = ask_cluster(server, certificates, lambda client: _find(client, id, workflow))
    if approved(f"rewind {_runs_of(incident)} to {to}", yes=yes, dry_run=dry_run):
        _repair("rewound", incident, action, reason, server, certificates)


@app.command()
def migrate(
    id: Id,
    dry_run: DryRun = False,
    accept: Accept = None,
    workflow: OfWorkflow = None,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Move every run of an incident to the current version, if that would have taken the same steps.

    A failed or held run continues if the new code gets past its failure. A run that stays is counted as refused. The
    cluster does the work, and continues after Ctrl-C. With --dry-run, the exit code is 3 if a run would stay.
    """
    consents = checked(accept)
    incident = ask_cluster(server, certificates, lambda client: _find(client, id, workflow))
    action = ask_cluster(server, certificates, lambda client: incidents.migration(client, incident, consents))

    async def preview(client: Client) -> MigrationReport:
        action.migrate.failed = incident.state == "failed"  # As in the cluster's job.
        ids = (each.wf_run_id async for each in incidents.members(client, incident))
        return await migrations.preview_runs(client, action.migrate, ids)

    if dry_run:
        conclude(ask_cluster(server, certificates, preview), Format.TABLE, dry_run=True)
    elif approved(
        f"move {_runs_of(incident)} to version {version_text(action.migrate.wf_spec_id)}", yes=yes, dry_run=dry_run
    ):
        _repair("moved", incident, action, reason, server, certificates)


def _repair(
    done: str, incident: Incident, action: RepairAction, reason: str, server: Server, certificates: Certificates
) -> None:
    follow_job(
        done, lambda client, show: incidents.repair(client, incident, action, show, reason), server, certificates
    )


async def unserved(client: Client) -> list[pb.Incident] | None:
    """Returns the incidents of calls without a worker, as an addition to another view. None if they cannot be read."""
    with suppress(KonikError, TimeoutError):
        async with asyncio.timeout(ANSWER_S):
            found = await every_page(client, "ListIncidents", pb.ListIncidentsRequest(), pb.IncidentList)
        return [each for each in found if each.HasField("unserved")]
    return None


def unserved_lines(found: Iterable[pb.Incident]) -> list[Text]:
    return [
        Text(f"{counted(it.wf_runs)} of {it.wf_spec_name}, waiting since {moment(it.first_time)}: {it.pattern}.", "red")
        for it in found
    ]


async def _incidents(client: Client, workflow: str | None) -> list[Incident]:
    return await incidents.list_incidents(client, await spec_name(client, workflow) or None)


async def _find(client: Client, id: str, workflow: str | None) -> Incident:
    prefix = id.strip().lower()
    found = [each for each in await _incidents(client, workflow) if prefix and each.id.startswith(prefix)]
    if not found:
        raise UsageError(f"there is no incident {id!r}; `konik incidents` lists the current ones")
    if len(found) > 1:
        raise UsageError(f"{len(found)} incidents have an id that starts with {id}; write more of it")
    return CountedIncident(**asdict(found[0]))


def follow_job(
    done: str,
    resolve: Callable[[Client, OnProgress], Awaitable[Resolution]],
    server: Server,
    certificates: Certificates,
    noun: str = "run",
) -> None:
    """Shows a job's progress on standard error and its outcome on standard output. Exits with 1 after a refusal."""
    with progress_bar(done, noun) as update:

        def show(progress: Resolution) -> None:
            update(progress.succeeded + progress.refused + progress.skipped, progress.total)

        end = ask_cluster(server, certificates, lambda client: resolve(client, show))
    left = end.total - end.succeeded - end.refused
    others = [f"{count:,} {what}" for count, what in ((end.refused, "refused"), (left, "no longer in it")) if count > 0]
    typer.echo(", ".join((f"{end.succeeded:,} of {counted(end.total, noun)} {done}", *others)))
    for run, reason in end.refusals.items():
        print_note(f"{run}: {reason}")
    if end.refused:
        raise typer.Exit(1)


def _runs_of(incident: Incident) -> str:
    if incident.workflow.startswith("webhook:"):
        return f"{incident.runs:,} of the deliveries to {incident.workflow}"
    if incident.workflow.startswith("event:"):
        return f"{counted(incident.runs, 'late event')} of {incident.workflow}"
    if incident.queue:
        return f"{counted(incident.runs)} of {incident.workflow} without a worker"
    if incident.is_business_error:
        return f"{counted(incident.runs)} of {incident.workflow} with a business error"
    return f"{counted(incident.runs, f'{incident.state} run')} of {incident.workflow}"


def _as_dict(incident: Incident) -> dict[str, Any]:
    return {name: each.isoformat() if isinstance(each, datetime) else each for name, each in asdict(incident).items()}


def _incident_table(found: list[Incident]) -> RenderableType:
    if not found:
        return "no run has failed or is retrying"
    table = Table(
        Column("incident", no_wrap=True, min_width=12),
        Column("runs", justify="right", no_wrap=True),
        Column("state", no_wrap=True, min_width=8),
        *(Column(name, overflow="fold") for name in ("workflow", "step", "latest error")),
        Column("since", no_wrap=True, min_width=8),
    )
    for each in found:
        state = Text("no worker" if each.queue else each.state, "yellow" if each.state == "retrying" else "red")
        if each.is_business_error:
            state = Text("business\nerror")
        if each.held_until is not None:
            state.append(f" until\n{moment(each.held_until)}")
        error = each.error
        if blocked := each.blocked_runs:
            error += f"\nwaiting for its permits: {', '.join(blocked[:3])}{' and more' if blocked[3:] else ''}"
            if each.state == "held":
                error += "\nA held run keeps a limit of 1, unless that is declared with lock=False."
        texts = map(Text, (each.workflow, f"{each.step} ({each.place})" if each.place else each.step, error))
        table.add_row(each.id, f"{each.runs:,}", state, *texts, moment(each.first_time))
    return table
