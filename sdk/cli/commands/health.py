"""`konik health` lists a cluster's current problems, each with its runbook."""

from collections.abc import Sequence
from typing import Annotated, Any

import typer
from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from konik.api.pb.cluster_pb2 import HealthReport, Problem
from konik.api.pb.continuous_backup_pb2 import BackupRecord, BackupReport
from konik.sdk.admin.continuous_backup.catalogue import shown
from konik.sdk.admin.health import cluster_health
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.errors import FAILED
from konik.sdk.cli.output import Format, Output, print_one, printable

RUNBOOKS = "docs/operations/runbooks.md"
COLOURS = {"critical": "red", "warning": "yellow"}


def health(
    server: Server = None,
    certificates: Certificates = None,
    ignore: Annotated[
        list[str] | None, typer.Option(metavar="KIND", help="Leave out a kind of problem, such as backup-old.")
    ] = None,
    strict: Annotated[bool, typer.Option("--strict", help="Also exit with 1 while a node is restarting.")] = False,
    output: Output = Format.TABLE,
) -> None:
    """List the cluster's current problems, each with its runbook.

    One node asks all others, so the command works without a leader. It takes a few seconds if there is a new problem,
    because it checks that the problem lasts. A node that was stopped on purpose is no problem for two minutes. The
    exit code is 1 if there is a problem, or if no node answers.
    """
    report = ask(server, certificates, cluster_health)
    problems = [each for each in report.problems if each.kind not in (ignore or ())]
    is_healthy = not problems and not (strict and report.restarting)
    found: dict[str, Any] = {
        "healthy": is_healthy,
        "checked_by": report.node or None,
        "problems": [as_dict(each) for each in problems],
        "restarting": list(report.restarting),
        "transfers": list(report.transfers),
    }
    backups = [_backup_as_dict(each) for each in report.backups if each.kind in BackupReport.Kind.values()]
    if backups:
        found["backups"] = backups
    print_one(output, found, lambda: Group(describe(report, problems), *map(_backup_line, backups)))
    if not is_healthy:
        raise typer.Exit(FAILED)


def as_dict(problem: Problem) -> dict[str, Any]:
    """The JSON form. Programs depend on these keys."""
    return {
        "kind": problem.kind,
        "severity": "critical" if problem.severity == Problem.CRITICAL else "warning",
        "message": problem.message,
        "nodes": list(problem.nodes),
        "partition": problem.partition if problem.HasField("partition") else None,
        "runbook": problem.runbook,
    }


def _backup_as_dict(record: BackupRecord) -> dict[str, Any]:
    return {
        "destination": record.destination,
        "kind": BackupReport.Kind.Name(record.kind).lower(),
        "restorable": shown(record.restorable_ms) if record.restorable_ms else None,
        "reported": shown(record.reported_ms),
        "problem": record.problem or None,
    }


def _backup_line(backup: dict[str, Any]) -> Text:
    if backup["kind"] == "verification":
        line = f"verification {'failed' if backup['problem'] else 'passed'} at {backup['reported']}"
    else:
        stored = f"restorable to {backup['restorable']}" if backup["restorable"] else "nothing stored"
        line = f"{backup['kind']} backup, {stored}"
        if backup["problem"] and backup["kind"] == "single":
            line += f"; an attempt failed at {backup['reported']}"
    return Text(printable(f"{backup['destination']}: {line}"))


def describe(report: HealthReport, problems: Sequence[Problem], healthy: str = "No problems.") -> RenderableType:
    """Returns the table of the problems, and lines about restarting nodes and state transfers."""
    parts: list[RenderableType] = [_table(report.node, problems) if problems else Text(healthy, "green")]
    if report.restarting:
        parts.append(Text(f"Restarting: {', '.join(report.restarting)}. Stop no other node meanwhile.", "yellow"))
    return Group(*parts, *map(Text, report.transfers))


def _table(checked_by: str, problems: Sequence[Problem]) -> Table:
    title = f"{len(problems)} problem{'s' if len(problems) > 1 else ''}{checked_by and f', as {checked_by} sees it'}"
    table = Table(title=title, caption=f"The runbooks are in {RUNBOOKS}.")
    for heading in ("severity", "kind", "problem", "runbook"):
        table.add_column(heading, no_wrap=heading != "problem", overflow="fold")
    for each in map(as_dict, problems):
        severity = Text(each["severity"], COLOURS[each["severity"]])
        table.add_row(severity, Text(each["kind"]), Text(printable(each["message"])), Text(each["runbook"]))
    return table
