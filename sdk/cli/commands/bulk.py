"""`konik bulk` deletes many runs, and lists and cancels bulk jobs."""

from dataclasses import asdict
from typing import Annotated

import typer
from rich.table import Column, Table
from rich.text import Text

from konik.sdk.cli.arguments import Reason, Yes
from konik.sdk.cli.commands.runs import Since
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import as_usage_error
from konik.sdk.cli.output import Format, Output, print_all
from konik.sdk.cli.previews import CountOnly, approved, counted
from konik.sdk.cli.progress import progress_lines
from konik.sdk.cli.searches import period
from konik.sdk.cli.spec_names import current_spec
from konik.sdk.cli.values import moment
from konik.sdk.resources import deletions
from konik.sdk.resources.jobs import BulkJob

app = typer.Typer(
    no_args_is_help=True, add_completion=False, help="Manage bulk jobs: migrations, deletions and actions on incidents."
)


@app.command("list")
def list_(output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None) -> None:
    """List the running jobs, and the latest that have ended."""
    _print(output, ask_cluster(server, certificates, lambda client: client.bulk_jobs()))


@app.command()
def cancel(
    id: Annotated[str, typer.Argument(help="The job's id, from `konik bulk list`.")],
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Cancel a job, and show its state. The changes that it has made stay."""
    _print(output, [ask_cluster(server, certificates, lambda client: client.cancel_bulk_job(id))])


@app.command()
def delete(
    workflow: Annotated[str, typer.Argument(help="The name of the workflow or task.")],
    status: Annotated[str, typer.Option(help="The runs' status: completed, failed, exception, error or paused.")],
    until: Annotated[
        str,
        typer.Option(
            metavar="TIME", help="Only runs that started then or earlier, such as 30d ago. A date includes its day."
        ),
    ],
    since: Since = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Permanently delete a workflow's runs with their history, after showing how many match.

    `konik list` with the same filters shows the runs. The cluster does the work, and continues after Ctrl-C.
    """
    start, end = period(since, until)
    assert end is not None
    with as_usage_error(ValueError):
        deletions.select(workflow, status, start, end)  # A mistake in the options needs no cluster.
    name = ask_cluster(server, certificates, lambda client: current_spec(client, workflow)).id.name
    operations = deletions.select(name, status, start, end)
    counting = progress_lines("counting")
    surveyed = ask_cluster(server, certificates, lambda client: deletions.survey(client, operations, counting))
    count = sum(each.total for each in surveyed)
    runs = f"{counted(count)} of {name}"
    if not count:
        typer.echo(f"no run of {name} matches")
    elif approved(f"permanently delete {runs}", yes=yes, dry_run=dry_run):
        deleting = progress_lines("deleting")
        ask_cluster(
            server, certificates, lambda client: deletions.delete(client, operations, reason, surveyed, deleting)
        )
        typer.echo(f"deleted {runs}")


def _print(output: Format, jobs: list[BulkJob]) -> None:
    print_all(output, (asdict(job) | {"created": job.created.isoformat()} for job in jobs), lambda: _table(jobs))


def _table(jobs: list[BulkJob]) -> Table:
    table = Table(
        Column("job", no_wrap=True), "workflow", "action", "created", "by", Column("runs", justify="right"), "state"
    )
    for job in jobs:
        runs, state = "" if job.runs is None else f"{job.runs:,}", ": ".join(filter(None, (job.state, job.reason)))
        table.add_row(*map(Text, (job.id, job.workflow, job.action, moment(job.created), job.caller, runs, state)))
    return table
