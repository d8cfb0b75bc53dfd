"""`konik steps` shows where the runs of a workflow are, and where they spend their time."""

from dataclasses import asdict
from datetime import timedelta
from typing import Annotated, Any

import typer
from rich.console import Group, RenderableType
from rich.table import Column, Table
from rich.text import Text

from konik.sdk.cli.commands.runs import Since, Until
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.output import Format, Output, Watch, print_all, print_one, watch
from konik.sdk.cli.previews import counted
from konik.sdk.cli.searches import period
from konik.sdk.cli.spec_names import spec_name
from konik.sdk.cli.values import duration
from konik.sdk.client import incidents, step_times
from konik.sdk.client.async_client import Client
from konik.sdk.client.incidents import StepCount
from konik.sdk.client.step_times import StepTimes


def steps(
    workflow: Annotated[str, typer.Argument(help="The workflow's name.")],
    times: Annotated[
        bool, typer.Option("--times", help="Show how long runs stay at each step. A period or a version implies it.")
    ] = False,
    since: Since = None,
    until: Until = None,
    version: Annotated[str | None, typer.Option(help="Only runs that are in this version now, such as 0.3.")] = None,
    watched: Watch = False,
    output: Output = Format.TABLE,
    as_json: Annotated[bool, typer.Option("--json", help="The same as --output json.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Show how many runs wait, retry or have failed at each step of a workflow, or how long they stay."""
    (start, end), output = period(since, until), Format.JSON if as_json else output

    async def read(client: Client) -> list[StepCount] | StepTimes:
        name = await spec_name(client, workflow)
        if times or start or end or version:
            return await step_times.read(client, name, start, end, version)
        return await incidents.step_counts(client, name)

    if watched:
        watch(lambda: _table(ask_cluster(server, certificates, read)))
    elif isinstance(found := ask_cluster(server, certificates, read), StepTimes):
        print_one(output, asdict(found, dict_factory=_with_seconds), lambda: _table(found))
    else:
        print_all(output, map(asdict, found), lambda: _table(found))


def _with_seconds(fields: list[tuple[str, Any]]) -> dict[str, Any]:
    plain = dict[str, Any]()
    for name, value in fields:
        if isinstance(value, timedelta):
            plain[f"{name}_seconds"] = value.total_seconds()
        elif name == "slowest_runs":
            plain[name] = [{"id": id, "seconds": took.total_seconds()} for id, took in value.items()]
        else:
            plain[name] = value
    return plain


def _table(found: list[StepCount] | StepTimes) -> RenderableType:
    return _time_table(found) if isinstance(found, StepTimes) else _count_table(found)


def _columns(*figures: str) -> Table:
    numbers = (Column(name, justify="right") for name in figures)
    return Table("version", Column("step", overflow="fold"), Column("line", overflow="fold"), *numbers)


def _count_table(counts: list[StepCount]) -> RenderableType:
    if not counts:
        return "no run is unfinished or has failed with an error"
    names = ("waiting", "retrying", *["held"] * any(each.held for each in counts), "failed")
    table = _columns(*names)
    for each in counts:
        figures = (f"{getattr(each, name):,}" for name in names)
        table.add_row(each.version, Text(each.step), Text(each.place), *figures)
    return table


def _time_table(times: StepTimes) -> RenderableType:
    if not times.runs:
        return "no stored run has started in this period"
    table = _columns("passed", "waiting", "median", "p95", "total")
    notes = [f"Counts and times are of {times.sampled:,} of {'about ' * times.is_estimate}{times.runs:,} runs."]
    if times.truncated:
        notes.append(f"Some steps of {times.truncated:,} of them are left out, because their histories are long.")
    for each in (*times.steps, *times.stages):
        median, p95 = _time(each.median, each.median_is_lower_bound), _time(each.p95, each.p95_is_lower_bound)
        cells = each.version or "stage", each.step, each.place, f"{each.passed:,}", f"{each.waiting:,}", median, p95
        table.add_row(*map(Text, cells), _time(each.total), style="bold" if each.is_slowest else None)
        if each.is_slowest and each.version:
            total = f"{_time(each.total)} in {counted(each.visits, 'visit')}"
            notes.append(f"Most time goes to {each.step}{each.place and f' ({each.place})'}: {total}.")
            notes.append("Its slowest runs, by their total time at this step:")
            notes += [f"  {id}  {_time(took)}" for id, took in each.slowest_runs.items()]
    return Group(table, *map(Text, notes))


def _time(took: timedelta, is_lower_bound: bool = False) -> str:
    return "at least " * is_lower_bound + duration(took.total_seconds())
