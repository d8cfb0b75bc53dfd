"""`konik list` lists runs, and `konik tail` follows them as they start and finish."""

import time
from contextlib import suppress
from copy import deepcopy
from typing import Annotated, Any

import typer
from rich.table import Column, Table
from rich.text import Text

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, RUNNING, LHStatus
from konik.api.pb.incidents_pb2 import CurrentStep
from konik.api.pb.overview_pb2 import RunList, RunSummary
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.sdk.cli.commands.start import request_of
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.filters import argument_values, equalities, input_values, period, refuse_doubled_equals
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
from konik.sdk.cli.parameters import current_spec, parameters_of, spec_name
from konik.sdk.cli.values import moment, shortened, took
from konik.sdk.client.async_client import Client
from konik.sdk.client.deployment.plans import stored_versions
from konik.sdk.client.marked_places import unsearchable
from konik.sdk.client.recordings import changed_variables
from konik.sdk.errors import FailedPrecondition, InvalidArgument, NotFound
from konik.sdk.ids import wf_run_id_text
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration.contracts import Contract
from konik.sdk.resources.machine_version import CALL_STATES, require_version
from konik.sdk.resources.searches import STATES, every_page, search_request

PAGE = 1_000
ENDED = (COMPLETED, ERROR, EXCEPTION)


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
    limit: Annotated[int, typer.Option(min=1, max=1000, help="The maximum number of runs.")] = 20,
    watched: Watch = False,
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List runs, the latest first.

    For example: `konik list buy --status failed --where order.customer=Ada`. The last column has the step at which each
    run waits, or the cause of its failure. A run that waits for a task shows the state of that call, such as QUEUED.
    `--status running` includes all of those, and `--state running` only the calls that have started.
    """
    if where and workflow is None:
        raise UsageError("--where filters by the inputs or variables of one workflow; name the workflow")
    if version is not None and workflow is None:
        raise UsageError("--version filters by a version of one workflow; name the workflow")
    start, end = period(since, until)
    wanted = equalities(where or [])
    try:
        request = search_request(workflow, status=status, state=state, since=start, until=end)
    except ValueError as error:
        raise UsageError(str(error)) from error
    request.id_prefix, request.roots_only = (id or "").strip(), not children and workflow is None

    async def read(client: Client) -> list[RunSummary]:
        if workflow is not None:
            request.wf_spec_name = await spec_name(client, workflow)
        if version is not None:
            (found,) = await stored_versions(client, request.wf_spec_name, version)
            request.wf_spec_major_version, request.wf_spec_revision = found.major_version, found.revision
        if where:
            return await _latest_where(client, request, wanted, limit)
        try:
            runs = await _latest(client, request, limit)
        except InvalidArgument:
            if workflow is not None:
                await current_spec(client, workflow)  # Its message for an unknown name is clearer than the cluster's.
            raise
        if workflow is not None and not runs:
            await current_spec(client, workflow)  # Raises if the name is misspelt.
        return runs

    async def in_full(client: Client) -> list[dict[str, Any]]:
        runs = list[dict[str, Any]]()
        for summary in await read(client):
            with suppress(NotFound):  # It was deleted after the search.
                added = {name: value for name, value in as_dict(summary).items() if name in ("call_state", "inputs")}
                runs.append(as_dict(await client.get_wf_run(summary.id)) | added)
        return runs

    def table() -> Table:
        return _table(ask_cluster(server, certificates, read))

    if watched:
        watch(time.sleep, table)
    else:
        runs = [] if output is Format.TABLE else ask_cluster(server, certificates, in_full)
        print_all(output, runs, table)


def tail(
    workflow: Annotated[str | None, typer.Argument(help="Only runs of this workflow or task.")] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Print a line each time a new run starts or finishes, until Ctrl-C."""

    async def follow(client: Client) -> None:
        known: dict[str, int] = {}
        request = SearchWfRunRequest(wf_spec_name=await spec_name(client, workflow) or None, limit=PAGE)
        request.earliest_start.GetCurrentTime()
        while True:
            for id in await every_page(client, "SearchWfRun", request, WfRunIdList):
                name = wf_run_id_text(id)
                if known.get(name) in ENDED:
                    continue
                run = await client.get_wf_run(id)
                if known.get(name) != run.status:
                    known[name] = run.status
                    at = moment(run.end_time if run.status in ENDED else run.start_time)
                    # This command has no JSON output, so scripts read these lines.
                    status = status_text(LHStatus.Name(run.status)) if is_terminal() else LHStatus.Name(run.status)
                    typer.echo(f"{at}  {name}  {run.wf_spec_id.name}  {status}")
            await client.clock.sleep(REFRESH_S)

    with suppress(KeyboardInterrupt):
        ask_cluster(server, certificates, follow)


async def _latest_where(
    client: Client, search: SearchWfRunRequest, where: dict[str, str], limit: int
) -> list[RunSummary]:
    """Filters by inputs for a path, and by current values for a variable's name.

    The two are the same for a searchable parameter that the workflow never assigns, so the index is tried first.
    """
    spec = await current_spec(client, search.wf_spec_name)
    if spec.id.name.startswith(TASK_PREFIX):
        arguments, search = argument_values(await parameters_of(client, spec), where), deepcopy(search)
        search.input_filters.extend(search_request(None, where=arguments).input_filters)
        if not (jobs := await _latest(client, search, limit)):
            refuse_doubled_equals(f"{name}={text}" for name, text in where.items())
        return jobs
    if (problem := unsearchable(Contract.of(spec).types, where)) is not None:
        raise UsageError(problem)
    variables = {each.var_def.name for each in spec.thread_specs[spec.entrypoint_thread_name].variable_defs}
    names = {name for name in where if name in variables or "." not in name}
    indexed = {field.path for field in spec.input_index.fields} - changed_variables(spec)

    async def find(by_variable: set[str]) -> list[RunSummary]:
        request = deepcopy(search)
        given = [f"{name}={where[name]}" for name in sorted(by_variable)]
        for name, value in (await request_of(client, spec.id.name, given)).variables.items():
            request.variable_filters.add(var_name=name, value=value)
        values, problems = input_values(spec, {path: where[path] for path in sorted(where.keys() - by_variable)})
        request.input_filters.extend(search_request(None, where=values).input_filters)
        try:
            runs = await _latest(client, request, limit)
        except InvalidArgument:
            if not problems:
                raise
            runs = []
        if not runs:
            refuse_doubled_equals(f"{name}={text}" for name, text in where.items())
            if problems:
                raise UsageError(problems[0])
        return runs

    if names & indexed:
        with suppress(FailedPrecondition):  # An earlier version did not index the parameter.
            return await find(names - indexed)
    return await find(names)


async def _latest(client: Client, request: SearchWfRunRequest, limit: int) -> list[RunSummary]:
    if request.input_filters or request.statuses or request.id_prefix:
        await require_version(client, "a search by inputs, by an id's prefix, or for failed runs,")
    if request.call_state:
        await require_version(client, "a search by the state of a call", needed=CALL_STATES)
    is_by_id = bool(request.id_prefix) and not request.input_filters
    runs, page = dict[str, RunSummary](), RunList(bookmark=b"")
    while len(runs) < limit and page.HasField("bookmark"):
        request.bookmark, request.limit = page.bookmark, limit - len(runs)
        page = await client.call("ListRuns", request, RunList, last_first=not is_by_id)
        # An older server ignores `roots_only`.
        found = (run for run in page.results if not (request.roots_only and run.id.HasField("parent_wf_run_id")))
        runs |= {wf_run_id_text(run.id): run for run in found}  # A run with several calls can be on several pages.
    return list(runs.values())


def _table(runs: list[RunSummary]) -> Table:
    others = (Column(name, no_wrap=True, min_width=8) for name in ("workflow", "status", "started", "took"))
    has_arguments = any(map(_arguments, runs))
    texts = (Column(name, overflow="fold") for name in (*["arguments"] * has_arguments, "step or cause"))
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
