"""`konik migrate`, and what `konik deploy` and `rollback` share with it: the options, the progress and the report."""

import json
import time
from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, replace
from typing import Annotated

import typer
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, ProgressColumn, TextColumn, TimeRemainingColumn

from konik.api.pb.enums_pb2 import ERROR, HALTED, RUNNING, LHStatus
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.cli.arguments import Reason
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import RUNS_STAY, UsageError, as_usage_error
from konik.sdk.cli.output import LINE_EVERY_S, Format, Output, print_note, print_one, printable
from konik.sdk.client.async_client import Client
from konik.sdk.errors import InvalidArgument, NotFound, PermissionDenied, WorkflowError
from konik.sdk.registration.specs import latest_version, versions
from konik.sdk.resources import migrations
from konik.sdk.resources.migration_reports import MigrationGroup, MigrationReport, table
from konik.sdk.resources.migrations import Destination
from konik.sdk.resources.searches import count_runs

Accept = Annotated[
    list[str] | None,
    typer.Option(
        metavar="KIND:NAME",
        help="Give a consent, such as skip:check_fraud. The report or the refusal lists the consents that "
        "runs need. May be repeated.",
    ),
]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Show what would happen, and move nothing.")]
FromNowOn = Annotated[
    bool,
    typer.Option(
        "--from-now-on", help="Switch each live run at the next round of its loop, and leave its past as it is."
    ),
]


def migrate(
    what: Annotated[str, typer.Argument(metavar="WORKFLOW|RUN", help="A workflow's name, or the id of one run.")],
    dry_run: DryRun = False,
    from_now_on: FromNowOn = False,
    accept: Accept = None,
    failed: Annotated[
        bool, typer.Option("--failed", help="Also move the workflow's runs that have ended with ERROR.")
    ] = False,
    every_run: Annotated[
        bool, typer.Option("--all", help="Take the argument as a workflow, even if a run has that id.")
    ] = False,
    output: Output = Format.TABLE,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Move live runs to the current version of their workflow, if it would have taken the same steps.

    A failed run continues if the new code gets past its failure. The cluster migrates a workflow's runs as a job, which
    continues after Ctrl-C. The exit code is 3 if a run stays. --from-now-on takes a workflow, and waits for no run.
    """
    if failed and from_now_on:
        raise UsageError("a failed run has no next round; give either --failed or --from-now-on")
    consents = checked(accept)

    async def move(client: Client) -> MigrationReport:
        if not (every_run or from_now_on) and (run := await _run_named(client, what)) is not None:
            return await migrations.migrate_run(client, run, consents, dry_run=dry_run, reason=reason)
        if (current := await latest_version(client, what)) is None:
            if from_now_on:
                raise UsageError(f"there is no workflow {what}; --from-now-on applies to all runs of a workflow")
            raise UsageError(f"there is no workflow{'' if every_run else ' or run'} {what}")
        return await with_progress(
            client,
            [Destination(current.id)],
            consents,
            dry_run=dry_run,
            failed=failed,
            from_now_on=from_now_on,
            reason=reason,
        )

    conclude(ask_cluster(server, certificates, move), output, dry_run=dry_run)


async def _run_named(client: Client, id: str) -> WfRun | None:
    """A caller whose permission is limited to some workflows is denied a run that does not exist."""
    with suppress(NotFound, PermissionDenied, InvalidArgument):
        return await client.get_wf_run(id)
    return None


def checked(accept: list[str] | None) -> list[str]:
    """Returns the consents. Raises UsageError for a malformed one."""
    with as_usage_error(WorkflowError, about="--accept"):
        return migrations.consents(accept or ())


async def with_progress(
    client: Client,
    destinations: Sequence[Destination],
    accept: Sequence[str],
    *,
    dry_run: bool,
    failed: bool = False,
    from_now_on: bool = False,
    on_migrated: Callable[[Destination], object] | None = None,
    reason: str = "",
) -> MigrationReport:
    """Migrates, and shows the progress on standard error. A change from now on waits for no run, and has none."""
    if from_now_on:
        return await migrations.migrate(
            client, destinations, accept, dry_run=dry_run, from_now_on=True, on_migrated=on_migrated, reason=reason
        )
    with progress_bar("checked" if dry_run else "migrated", "run", TimeRemainingColumn()) as update:
        statuses = (RUNNING, HALTED, ERROR) if failed else (RUNNING, HALTED)
        expected = sum([await _count(client, each, statuses) for each in destinations])

        def show(report: MigrationReport) -> None:
            done = report.moved + report.stayed
            update(done, max(done, expected))

        return await migrations.migrate(
            client,
            destinations,
            accept,
            dry_run=dry_run,
            failed=failed,
            on_progress=show,
            on_migrated=on_migrated,
            reason=reason,
        )


@contextmanager
def progress_bar(verb: str, noun: str, *more: ProgressColumn) -> Generator[Callable[[int, int], None]]:
    """Yields the function that shows how many of a total are done. Without a terminal, it prints lines."""
    errors = Console(stderr=True, highlight=False)
    columns = (TextColumn(verb), BarColumn(), MofNCompleteColumn(), *more)
    with Progress(*columns, console=errors, transient=True, disable=not errors.is_terminal) as bar:
        task, printed_s = bar.add_task(verb, total=None), time.monotonic()

        def update(done: int, total: int) -> None:
            nonlocal printed_s
            bar.update(task, completed=done, total=total)
            if not errors.is_terminal and time.monotonic() - printed_s >= LINE_EVERY_S:
                printed_s = time.monotonic()
                errors.print(f"{done:,} of {total:,} {noun}s")

        yield update


async def notes_on_failed(client: Client, destinations: Sequence[Destination]) -> list[str]:
    """Returns a line for each workflow with failed runs of other versions, which a deploy does not migrate."""
    notes = list[str]()
    for destination in destinations:
        if count := await _count(client, destination, [ERROR]):
            name = destination.id.name
            runs = f"1 run of {name} has" if count == 1 else f"{count:,} runs of {name} have"
            notes.append(f"{runs} ended with ERROR. After the deploy, `konik migrate {name} --failed` moves such runs.")
    return notes


async def _count(client: Client, destination: Destination, statuses: Sequence[LHStatus]) -> int:
    """Returns how many runs with these statuses have another version than the destination."""
    count, name = 0, destination.id.name
    for id in await versions(client, name):
        if id == destination.id and destination.candidate is None:
            continue
        for status in statuses:
            request = SearchWfRunRequest(
                wf_spec_name=name,
                wf_spec_major_version=id.major_version,
                wf_spec_revision=id.revision,
                status=status,
            )
            count += await count_runs(client, request)
    return count


def print_report(report: MigrationReport, *, dry_run: bool) -> None:
    typer.echo(printable(table(report, has_samples=dry_run)))


def conclude(
    report: MigrationReport,
    output: Format,
    *,
    dry_run: bool,
    notes: Sequence[str] = (),
    shown: MigrationReport | None = None,
) -> None:
    """Prints the report, and the notes on standard error. Exits with RUNS_STAY if a run stays.

    A table is left out if it differs only in its counts from the one that was `shown` before the change.
    """
    if output is not Format.TABLE:
        fields = json.loads(json.dumps(asdict(report)))  # YAML has no tuples.
        print_one(output, {"dry_run": dry_run, "moved": report.moved, "stayed": report.stayed, **fields}, str)
    elif shown is None or _uncounted(shown) != _uncounted(report):
        print_report(report, dry_run=dry_run)
    for note in notes:
        print_note(note)
    if report.stayed:
        raise typer.Exit(RUNS_STAY)


def _uncounted(report: MigrationReport) -> list[MigrationGroup]:
    return [replace(each, runs=0) for each in report.groups]
