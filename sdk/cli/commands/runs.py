"""`konik list` lists runs, and `konik tail` follows them as they start and finish."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Annotated, Any

import typer
from rich.table import Column, Table
from rich.text import Text

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, RUNNING, LHStatus
from konik.api.pb.export_rows_pb2 import ListRunRowsRequest
from konik.api.pb.exports_pb2 import ExportRequest
from konik.api.pb.incidents_pb2 import CurrentStep
from konik.api.pb.overview_pb2 import RunMatch, RunMatchList, RunSummary
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.export_options import Destination, ExportFormat, Force, To
from konik.sdk.cli.output import (
    REFRESH_S,
    Format,
    Output,
    Watch,
    as_dict,
    coloured,
    is_terminal,
    print_all,
    status_text,
    watch,
)
from konik.sdk.cli.searches import Matches, latest_of, period
from konik.sdk.cli.servers import Certificates, Server, ask_api
from konik.sdk.cli.spec_names import spec_name
from konik.sdk.cli.values import moment, shortened, took
from konik.sdk.errors import NotFound
from konik.sdk.ids import wf_run_id_text
from konik.sdk.names import TASK_PREFIX
from konik.sdk.resources.matches import best_matches
from konik.sdk.resources.searches import STATES, every_page, search_request
from konik.sdk.transport.connection import Connection
lazy from konik.sdk.cli import exports
lazy from konik.sdk.cli.commands.run_filters import filtered
lazy from konik.sdk.cli.connection import ask_cluster

PAGE = 1_000
LISTED = 20
ENDED = (COMPLETED, ERROR, EXCEPTION)
_OF_SUMMARY = ("call_state", "inputs", "stage")


Status = Annotated[
    str | None, typer.Option(help="Only this status: running, paused, completed, failed, exception or error.")
]
Where = Annotated[
    list[str] | None,
    typer.Option(
        metavar="NAME=VALUE",
        help="Only runs with this value in an input, such as order.customer, or in a variable. Can be repeated.",
    ),
]
Since = Annotated[
    str | None, typer.Option(metavar="TIME", help="Only runs that started then or later, such as 2h ago.")
]
Until = Annotated[
    str | None, typer.Option(metavar="TIME", help="Only runs that started then or earlier. A date includes its day.")
]


def list_runs(
    workflow: Annotated[str | None, typer.Argument(help="Only runs of this workflow or task.")] = None,
    status: Status = None,
    state: Annotated[
        str | None, typer.Option(help=f"Only runs with a call of a task in this state: {', '.join(STATES)}.")
    ] = None,
    stage: Annotated[str | None, typer.Option(help="Only runs of the named workflow that are at this stage.")] = None,
    started_by: Annotated[
        str | None, typer.Option(metavar="NAME", help="Only runs that this user or service has started.")
    ] = None,
    version: Annotated[
        str | None, typer.Option(help="Only runs that are in this version of the workflow now, such as 0.3.")
    ] = None,
    where: Where = None,
    since: Since = None,
    until: Until = None,
    id: Annotated[
        str | None, typer.Option(metavar="PREFIX", help="Only runs whose id starts with this, ordered by id.")
    ] = None,
    children: Annotated[
        bool, typer.Option("--children", help="Include child runs. Those of a named workflow are always included.")
    ] = False,
    limit: Annotated[
        int | None, typer.Option(min=1, help=f"The maximum number of runs (default: {LISTED}, or all in an export).")
    ] = None,
    watched: Watch = False,
    output: Output = Format.TABLE,
    to: To = None,
    file_format: ExportFormat = None,
    inputs: Annotated[
        list[str] | None,
        typer.Option("--input", metavar="PATH", help="Export only this input, such as order.total. Can be repeated."),
    ] = None,
    force: Force = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List runs, the latest first.

    For example: `konik list buy --status failed --where order.customer=Ada`. The last column has the step at which each
    run waits, or the cause of its failure. A run that waits for a task shows the state of that call, such as QUEUED.
    `--status running` includes all of those, and `--state running` only the calls that have started.

    `--to runs.xlsx` or `--format` exports all matching runs, with their inputs, their stage and their outcome.
    """
    is_export = to is not None or file_format is not None
    if is_export and (watched or output is not Format.TABLE):
        raise UsageError("an export takes neither --watch nor --output; choose its format with --format")
    if not is_export and (inputs or force or (limit or 0) > PAGE):
        raise UsageError(f"--input, --force and a --limit above {PAGE} are for an export; add --to FILE or --format")
    if where and workflow is None:
        raise UsageError("--where filters by the inputs or variables of one workflow; name the workflow")
    for option, value in (("version", version), ("stage", stage)):
        if value is not None and workflow is None:
            raise UsageError(f"--{option} filters by a {option} of one workflow; name the workflow")
    start, end = period(since, until)
    with as_usage_error(ValueError):
        request = search_request(
            workflow, status=status, state=state, stage=stage, started_by=started_by, since=start, until=end
        )
    request.id_prefix, request.roots_only = (id or "").strip(), not children and workflow is None

    # An export first looks for one run, so that a wrong filter is refused before any file is replaced.
    listed = 1 if is_export else limit or LISTED
    ask: Callable[..., Any]
    find: Callable[[Any], Awaitable[Matches]]
    if where or version is not None:
        # These import most of the SDK, which no other search needs.

        ask = partial(ask_cluster, server, certificates)
        find = filtered(request, version, where or [], listed)
    else:
        ask = partial(ask_api, server, certificates)
        find = partial(latest_of, workflow, request, listed)
    if is_export:
        ask(partial(_export, find, inputs or [], Destination(file_format, to, force), limit))
    else:
        _print(ask, find if limit or watched else partial(_noting_the_limit, find), output, watched)


async def _noting_the_limit[C: Connection](find: Callable[[C], Awaitable[Matches]], client: C) -> Matches:
    if len((found := await find(client)).runs) == LISTED:
        typer.echo(f"These are the first {LISTED} runs. For more, pass --limit.", err=True)
    return found


async def _export[C: Connection](
    find: Callable[[C], Awaitable[Matches]], inputs: list[str], destination: Destination, limit: int | None, client: C
) -> None:
    runs = ListRunRowsRequest(search=(await find(client)).search, inputs=inputs)
    await exports.write(client, ExportRequest(runs=runs), destination, limit)


def _print[C: Connection](
    ask: Callable[..., Any], find: Callable[[C], Awaitable[Matches]], output: Format, watched: bool
) -> None:
    async def in_full(client: C) -> list[dict[str, Any]]:
        runs = list[dict[str, Any]]()
        for summary in (await find(client)).runs:
            with suppress(NotFound):  # It was deleted after the search.
                added = {name: value for name, value in as_dict(summary).items() if name in _OF_SUMMARY}
                runs.append(as_dict(await client.call("GetWfRun", summary.id, WfRun)) | added)
        return runs

    def table() -> Table:
        return _table(ask(find).runs)

    if watched:
        watch(table)
    else:
        print_all(output, [] if output is Format.TABLE else ask(in_full), table)


def find_runs(
    text: Annotated[list[str], typer.Argument(metavar="TEXT…", help="The start of a name, an address or an id.")],
    workflow: Annotated[str | None, typer.Option(help="Only runs of this workflow or task.")] = None,
    limit: Annotated[int, typer.Option(min=1, help="The maximum number of runs.")] = 20,
    output: Output = Format.TABLE,
    as_json: Annotated[bool, typer.Option("--json", help="The same as --output json.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Find runs and jobs by an id, a searchable input or a searchable variable: `konik find ada okafor`."""

    async def search(client: Connection) -> RunMatchList:
        return await best_matches(client, " ".join(text), await spec_name(client, workflow), limit)

    found = ask_api(server, certificates, search)
    if matches := found.results[:limit]:
        print_all(Format.JSON if as_json else output, map(as_dict, matches), lambda: _matches(matches))
    elif not found.incomplete:
        typer.echo(
            "No id starts with this text, and no searchable input or variable has words that start like these.\n"
            "By default, inputs are a workflow's first 8 strings or ids, and a job's first 2 str or int arguments. "
            'Choose others for new runs with @workflow(searchable=["order.number"]), or try `konik list JOB --where`.',
            err=True,
        )
    if found.unsearched and not matches:
        typer.echo(f"Not searched: {', '.join(found.unsearched)}.", err=True)
    if len(found.results) > limit:
        typer.echo("More runs match. Give more text, or raise --limit.", err=True)
    if found.incomplete:
        typer.echo(" ".join(["Some runs were not searched.", *found.reasons]), err=True)


def _matches(matches: list[RunMatch]) -> Table:
    names = "run", "workflow", "status", "started", "matched", "step or cause"
    table = Table(*(Column(name, overflow="fold") for name in names))
    for each in matches:
        run = each.run
        table.add_row(
            Text(wf_run_id_text(run.id)),
            run.wf_spec_id.name,
            coloured(LHStatus.Name(run.status)),
            moment(run.start_time),
            Text("id" if each.source == RunMatch.ID else f"{each.field}={each.value}".replace("\n", " ")),
            Text(shortened(_current(run))),
        )
    return table


def tail(
    workflow: Annotated[str | None, typer.Argument(help="Only runs of this workflow or task.")] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Print a line each time a new run starts or finishes, until Ctrl-C."""

    async def follow(client: Connection) -> None:
        known: dict[str, int] = {}
        request = SearchWfRunRequest(wf_spec_name=await spec_name(client, workflow) or None, limit=PAGE)
        request.earliest_start.GetCurrentTime()
        while True:
            for id in await every_page(client, "SearchWfRun", request, WfRunIdList):
                name = wf_run_id_text(id)
                if known.get(name) in ENDED:
                    continue
                run = await client.call("GetWfRun", id, WfRun)
                if known.get(name) != run.status:
                    known[name] = run.status
                    at = moment(run.end_time if run.status in ENDED else run.start_time)
                    # This command has no JSON output, so scripts read these lines.
                    status = status_text(LHStatus.Name(run.status)) if is_terminal() else LHStatus.Name(run.status)
                    typer.echo(f"{at}  {name}  {run.wf_spec_id.name}  {status}")
            await client.clock.sleep(REFRESH_S)

    with suppress(KeyboardInterrupt):
        ask_api(server, certificates, follow)


def _table(runs: list[RunSummary]) -> Table:
    others = (Column(name, no_wrap=True, min_width=8) for name in ("workflow", "status", "started", "took"))
    has_arguments = any(map(_arguments, runs))
    has_stages = any(each.stage for each in runs)
    names = *["arguments"] * has_arguments, *["stage"] * has_stages, "step or cause"
    texts = (Column(name, overflow="fold") for name in names)
    table = Table(Column("run", overflow="fold"), *others, *texts)
    for run in runs:
        is_at_call = run.status == RUNNING and run.call_state
        table.add_row(
            Text(wf_run_id_text(run.id)),
            run.wf_spec_id.name,
            coloured(OpenCall.State.Name(run.call_state) if is_at_call else LHStatus.Name(run.status)),
            moment(run.start_time),
            took(run.start_time, run.end_time),
            *[Text(shortened(_arguments(run)))] * has_arguments,
            *[Text(shortened(run.stage))] * has_stages,
            Text(shortened(_current(run))),
        )
    return table


def _arguments(run: RunSummary) -> str:
    is_job = run.wf_spec_id.name.startswith(TASK_PREFIX)
    return ", ".join(f"{each.path}={each.text}" for each in run.inputs).replace("\n", " ") if is_job else ""


def _current(run: RunSummary) -> str:
    if run.HasField("delayed_until"):
        return f"delayed until {moment(run.delayed_until)}"
    return ", ".join(map(_step, run.steps))


def _step(current: CurrentStep) -> str:
    if current.HasField("retried_error"):
        return f"{current.step.label} (retrying after {current.retried_error})"
    if current.HasField("held_until"):
        return f"{current.step.label} (held until {moment(current.held_until)}): {current.failure}"
    return f"{current.step.label}: {current.failure}" if current.HasField("failure") else current.step.label
