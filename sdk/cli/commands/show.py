"""`konik show`: what a run has done, what it waits for or why it has failed, and what to do next."""

from pathlib import Path
from typing import Annotated, Any

import typer
from rich.console import Console, Group
from rich.live import Live
from rich.markup import escape
from rich.table import Table

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import COMPLETED, HALTED, LHStatus
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.repairs_pb2 import StepVariables
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.cli.commands.control import Id, existing
from konik.sdk.cli.commands.repair import step_of
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import Format, Output, as_dict, coloured, console, print_one
from konik.sdk.cli.run_page.history import FAILED
from konik.sdk.cli.run_page.page import STEPS_MAX, Page, read_page
from konik.sdk.cli.run_page.sections import sections
from konik.sdk.cli.run_page.table import steps_view
from konik.sdk.cli.values import moment, shown, took
from konik.sdk.client.async_client import Client
from konik.sdk.client.recordings import Recording, record
from konik.sdk.errors import WorkflowError
from konik.sdk.registration.specs import version_text
from konik.sdk.resources import repairs
from konik.sdk.resources.failures import cause_of
from konik.sdk.resources.inspection import whole

REFRESH_S = 0.5
"""The interval at which a watched run is read."""


def show(
    run: Id,
    watch: Annotated[
        bool, typer.Option("--watch", "-w", help="Show its steps as they happen, until it finishes, pauses or is held.")
    ] = False,
    at: Annotated[
        str | None,
        typer.Option(
            metavar="STEP", help="Show only the variables at this step: a position, or a name for the latest such step."
        ),
    ] = None,
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Show a run's steps, why it waits or failed, and what to do next."""
    terminal = console()
    if at is not None:
        if watch:
            raise UsageError("--at shows a past step, so it cannot be combined with --watch")
        step, found = ask_cluster(server, certificates, lambda client: _read_at(client, run, at, terminal))
        print_one(output, {"step": as_dict(step), **as_dict(found)}, lambda: _variables_at(step, found))
        return

    async def read(client: Client) -> Page:
        page = await _read(client, run, terminal, watch=watch)
        if output is not Format.TABLE:
            page.variables[:] = [await whole(client, variable) for variable in page.variables]
        return page

    page = ask_cluster(server, certificates, read)
    if output is not Format.TABLE:
        print_one(output, _as_data(page), Table)
        return
    if page.run.HasField("failure"):
        terminal.print(f"[bold red]{escape(str(cause_of(page.run.failure)))}[/]", soft_wrap=True)
    terminal.print(_head(page), soft_wrap=True)
    if page.steps:
        terminal.print(steps_view(page, terminal.width))
    for section in sections(page):
        terminal.print("\n" + "\n".join(section), soft_wrap=True)


def record_run(
    run: Id,
    file: Annotated[Path, typer.Argument(dir_okay=False, help="The file to write.")],
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Record a run to a file, for a test that replays it: `replay(buy, "run.json")`."""

    async def read(client: Client) -> Recording:
        return await record(client, (await existing(client, run)).id)

    recording = ask_cluster(server, certificates, read)
    try:
        recording.require_complete()
    except ValueError as error:
        raise WorkflowError(str(error)) from None
    file.write_text(recording.to_json(), encoding="utf-8")


async def _read(client: Client, id: str, console: Console, *, watch: bool) -> Page:
    """With `watch`, waits until the run has finished, or is paused or held. Only a terminal shows it meanwhile."""
    with Live("Reading the run…", console=console, transient=True, auto_refresh=False) as live:
        while True:
            page = await read_page(client, await existing(client, id))
            if not watch or page.run.threads_held or page.run.status in (COMPLETED, HALTED, *FAILED):
                return page
            below = ("\n" + "\n".join(section) for section in sections(page))
            live.update(Group(_head(page), steps_view(page, console.width), *below), refresh=True)
            await client.clock.sleep(REFRESH_S)


async def _read_at(client: Client, id: str, step: str, console: Console) -> tuple[NodeRunId, StepVariables]:
    with Live("Retracing the run…", console=console, transient=True, auto_refresh=False):
        return await repairs.variables_at(client, (await existing(client, id)).id, step_of(step))


def _variables_at(step: NodeRunId, found: StepVariables) -> str:
    thread = f" of thread {step.thread_run_number}" if step.thread_run_number else ""
    version = f"{found.wf_spec_id.name} {version_text(found.wf_spec_id)}"
    lines = [f"[bold]Variables at step #{step.position}{thread}[/], computed by {version}"]
    for each in found.variables:
        before, after = map(_past_value, (each.before, each.after))
        if each.before.ByteSize() or each.is_changed:
            lines.append(f"  {escape(each.name)} = {before}" + (f"  [bold]->[/] {after}" if each.is_changed else ""))
    return "\n".join(lines)


def _past_value(value: VariableValue) -> str:
    if value.HasField("omitted_bytes"):
        return "[dim]too large to show for an earlier step[/]"
    return escape(shown(value)) if value.ByteSize() else "[dim]no value[/]"


def _head(page: Page) -> str:
    run = page.run
    time = took(run.start_time, run.end_time)
    status = coloured(OpenCall.State.Name(page.job_state) if page.job_state else LHStatus.Name(run.status))
    status += f", {coloured('HELD')}" * bool(run.threads_held)
    delay = f", delayed until {moment(run.delayed_until)}" * run.HasField("delayed_until")
    times = f"started {moment(run.start_time)}{delay}{time and f', took {time}'}"
    return f"{run.wf_spec_id.name} {version_text(run.wf_spec_id)}  {status}  {times}"


def _as_data(page: Page) -> dict[str, Any]:
    return {
        "run": as_dict(page.run),
        "steps": [as_dict(step) for step in page.history.node_runs[-STEPS_MAX:]],
        "history": as_dict(page.actions),
        "dropped_steps": page.history.dropped_steps,
        "variables": {each.id.name: as_dict(each.value) for each in page.variables},
        "switches": [
            {"step": as_dict(step), "variables": {each.name: as_dict(each.before) for each in carried.variables}}
            for step, carried in page.switches
        ],
        "open_tasks": [as_dict(step.task) for step in page.waits if step.task is not None],
    }
