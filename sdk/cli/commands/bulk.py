"""`konik bulk` lists and cancels bulk jobs."""

from dataclasses import asdict
from typing import Annotated

import typer
from google.protobuf.timestamp_pb2 import Timestamp
from rich.table import Column, Table
from rich.text import Text

from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.output import Format, Output, print_all
from konik.sdk.cli.values import moment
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


def _print(output: Format, jobs: list[BulkJob]) -> None:
    print_all(output, (asdict(job) | {"created": job.created.isoformat()} for job in jobs), lambda: _table(jobs))


def _table(jobs: list[BulkJob]) -> Table:
    table = Table(
        Column("job", no_wrap=True), "workflow", "action", "created", Column("runs", justify="right"), "state"
    )
    for job in jobs:
        created = moment(Timestamp(seconds=int(job.created.timestamp())))
        runs, state = "" if job.runs is None else f"{job.runs:,}", ": ".join(filter(None, (job.state, job.reason)))
        table.add_row(*map(Text, (job.id, job.workflow, job.action, created, runs, state)))
    return table
