"""`konik queue` shows what waits in each task's queues, and pauses, resumes, aborts or moves it."""

from contextlib import suppress
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from math import ceil
from typing import Annotated, Any

import typer
from rich.console import Group, RenderableType
from rich.table import Column, Table
from rich.text import Text

from konik.api.pb.overview_pb2 import ListTaskQueuesRequest, TaskQueueList
from konik.sdk.cli.arguments import ListsByDefault, Reason, Yes
from konik.sdk.cli.commands.control import FinalReason
from konik.sdk.cli.commands.incidents import follow_job, unserved, unserved_lines
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import Format, Output, Watch, print_all, printable, watch
from konik.sdk.cli.previews import CountOnly, approved, counted
from konik.sdk.cli.values import duration
from konik.sdk.client.async_client import Client
from konik.sdk.client.queues import Queue
from konik.sdk.errors import PermissionDenied
from konik.sdk.resources.searches import STATES

app = typer.Typer(
    cls=ListsByDefault,
    add_completion=False,
    help="Show what waits in each task's queues, and pause, resume, abort or move it.\n\n"
    "Without a command, it lists the queues: `konik queue`, or `konik queue send-mail` for one task.",
)

TaskName = Annotated[str | None, typer.Argument(metavar="[TASK]", help="The task's name (default: all tasks).")]
QueueName = Annotated[str | None, typer.Option(metavar="NAME", help="The queue's name (default: all queues).")]


@app.command("list")
def list_(
    task: TaskName = None,
    queue: QueueName = None,
    watched: Watch = False,
    output: Output = Format.TABLE,
    as_json: Annotated[bool, typer.Option("--json", help="The same as --output json.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List each queue's calls by state, its workers, and when its backlog will be gone.

    The backlog consists of the calls that wait for a limit (limited) or for a worker (queued). `konik list --state
    queued` lists their runs.
    """
    view = partial(ask_cluster, server, certificates, lambda client: _view(client, task, queue))
    if watched:
        watch(view)
        return
    output = Format.JSON if as_json else output
    found = [] if output is Format.TABLE else ask_cluster(server, certificates, lambda it: _find(it, task, queue))
    print_all(output, map(_as_dict, found), view)


@app.command()
def pause(
    task: TaskName = None, queue: QueueName = None, server: Server = None, certificates: Certificates = None
) -> None:
    """Start no further call of a task or a queue. Running attempts continue, and new calls wait."""
    where = _selection(task, queue)
    ask_cluster(server, certificates, lambda client: client.pause_queue(task, queue))
    typer.echo(f"paused {where}")
    _warn_if_unused(task, queue, server, certificates)


@app.command()
def resume(
    task: TaskName = None, queue: QueueName = None, server: Server = None, certificates: Certificates = None
) -> None:
    """End the pauses of a task or a queue."""
    where = _selection(task, queue)
    ask_cluster(server, certificates, lambda client: client.resume_queue(task, queue))
    typer.echo(f"resumed {where}")
    _warn_if_unused(task, queue, server, certificates)


@app.command()
def abort(
    task: TaskName = None,
    queue: QueueName = None,
    reason: FinalReason = "",
    dry_run: CountOnly = False,
    yes: Yes = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Abort the waiting jobs of a task or a queue, including the delayed and the retrying ones.

    Running jobs and the calls of workflows stay. The cluster does the work, and continues after Ctrl-C.
    """
    where, act = _selection(task, queue), partial(Client.abort_queue, task=task, queue=queue, reason=reason)
    if not (total := ask_cluster(server, certificates, partial(act, dry_run=True)).total):
        typer.echo(f"no job waits in {where}")
        return
    later = _due_later(ask_cluster(server, certificates, lambda client: _find(client, task, queue)), total)
    if approved(f"abort {counted(total, 'waiting job')}{later} in {where}", yes=yes, dry_run=dry_run):
        follow_job("aborted", lambda client, show: act(client, on_progress=show), server, certificates, "job")


@app.command()
def move(
    to: Annotated[str, typer.Option(metavar="NAME", help="The new queue, such as default.")],
    task: TaskName = None,
    queue: QueueName = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Move the waiting calls of a task or a queue to another queue.

    Later calls are not redirected. The cluster does the work, and continues after Ctrl-C.
    """
    if queue == to:
        raise UsageError("--queue and --to name the same queue")
    where, act = _selection(task, queue), partial(Client.move_queue, task=task, queue=queue, to=to, reason=reason)
    if not (total := ask_cluster(server, certificates, partial(act, dry_run=True)).total):
        typer.echo(f"no call to move waits in {where}")
        return
    _warn_if_unused(task, to, server, certificates)
    if approved(f"move {counted(total, 'waiting call')} from {where} to {to}", yes=yes, dry_run=dry_run):
        follow_job("moved", lambda client, show: act(client, on_progress=show), server, certificates, "call")


def _selection(task: str | None, queue: str | None) -> str:
    """Describes the selected queues. Raises UsageError if nothing narrows them."""
    if not task and not queue:
        raise UsageError("name a task, a queue with --queue, or both")
    return printable(f"{f'the queue {queue}' if queue else 'all queues'} of {task or 'all tasks'}")


def _waiting(queue: Queue) -> int:
    return queue.delayed + queue.limited + queue.queued + queue.retrying + queue.paused


def _due_later(queues: list[Queue], jobs: int) -> str:
    """Says how many of the waiting jobs are delayed or retrying. A retrying call may belong to a workflow instead."""
    delayed = sum(each.delayed for each in queues)
    retrying = min(sum(each.retrying for each in queues), jobs - delayed)
    parts = [f"{delayed:,} delayed"] if delayed else []
    if retrying > 0:
        parts.append(f"{'up to ' if sum(map(_waiting, queues)) > jobs else ''}{retrying:,} retrying")
    return f" ({', '.join(parts)})" if parts else ""


def _warn_if_unused(task: str | None, queue: str | None, server: Server, certificates: Certificates) -> None:
    """A queue needs no declaration, so the cluster accepts a misspelt name."""
    with suppress(PermissionDenied):
        if queue and not ask_cluster(server, certificates, lambda client: _find(client, task, queue)):
            typer.echo(f"The queue {printable(queue)} has no calls and no workers; check its name.", err=True)


async def _find(client: Client, task: str | None, queue: str | None) -> list[Queue]:
    return [each for each in await client.queues(task) if queue in (None, each.name)]


async def _view(client: Client, task: str | None, queue: str | None) -> RenderableType:
    found = await _find(client, task, queue)
    request = ListTaskQueuesRequest(task=found[0].task if found else None, limit=1)
    pauses = (await client.call("ListTaskQueues", request, TaskQueueList)).paused
    shown = {(each.task, each.name) for each in found}
    incidents = [each for each in await unserved(client) or () if (each.unserved.task, each.unserved.queue) in shown]
    with_incident = {(each.unserved.task, each.unserved.queue) for each in incidents}
    return Group(
        _table(found, with_incident) if found else "no such queue has calls or workers",
        *(Text(f"Paused: {_selection(each.task, each.queue)}.", "yellow") for each in pauses),
        *unserved_lines(incidents),
    )


def _as_dict(queue: Queue) -> dict[str, Any]:
    return {name: value for name, value in asdict(queue).items() if name != "empty_in"} | {
        "waiting_since": queue.waiting_since and queue.waiting_since.isoformat(),
        "empty_in_seconds": None if queue.empty_in is None else queue.empty_in.total_seconds(),
    }


def _table(queues: list[Queue], with_incident: set[tuple[str, str]]) -> Table:
    """It has no borders, so that its columns fit a narrow terminal."""
    states = [state for state in STATES if state != "paused" or any(each.paused for each in queues)]
    table = Table(
        *(Column(name, overflow="fold") for name in ("task", "queue")),
        *(Column(name, justify="right", overflow="fold") for name in (*states, "oldest", "workers")),
        Column("backlog", overflow="fold"),
        box=None,
        collapse_padding=True,
        pad_edge=False,
    )
    for each in sorted(queues, key=lambda queue: -queue.queued - queue.limited):
        since, counts = each.waiting_since, (f"{getattr(each, state):,}" for state in states)
        age = duration(max(0, round((datetime.now(UTC) - since).total_seconds()))) if since else ""
        outlook = _outlook(each, has_incident=(each.task, each.name) in with_incident)
        table.add_row(Text(each.task), Text(each.name), *counts, age, f"{len(each.workers):,}", outlook)
    return table


def _outlook(queue: Queue, *, has_incident: bool) -> Text:
    if queue.is_paused:
        return Text("paused", "yellow")
    if has_incident or (_waiting(queue) and not queue.workers):
        return Text("no worker", "red")
    if queue.empty_in is not None:
        return Text(f"empty in {duration(queue.empty_in.total_seconds())}")
    if queue.growth_per_minute > 0:
        return Text(f"+{ceil(queue.growth_per_minute):,} a minute", "yellow")
    return Text("not shrinking" if queue.waiting_since else "empty")
