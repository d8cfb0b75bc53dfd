"""The `konik bench` command, which measures a running cluster or one that it starts."""

from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractAsyncContextManager
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer
from rich.console import Console
from rich.progress import Progress

from konik.bench.cluster import Cluster, attached, run_measurement, started
from konik.bench.report import Report, progress
from konik.bench.scaling import benchmark as scaling_bench
from konik.bench.scaling.results import Results
from konik.bench.scenarios import cases
from konik.bench.scenarios import changes as changes_bench
from konik.bench.scenarios import departure as departure_bench
from konik.bench.scenarios import deploy as deploy_bench
from konik.bench.scenarios import failover as failover_bench
from konik.bench.scenarios import instructions as instructions_bench
from konik.bench.scenarios import items as items_bench
from konik.bench.scenarios import latency as latency_bench
from konik.bench.scenarios import limits as limits_bench
from konik.bench.scenarios import migration as migration_bench
from konik.bench.scenarios import neighbours as neighbours_bench
from konik.bench.scenarios import overhead as overhead_bench
from konik.bench.scenarios import saga as saga_bench
from konik.bench.scenarios import search as search_bench
from konik.bench.scenarios import streams as streams_bench
from konik.bench.scenarios import throughput as throughput_bench
from konik.bench.workers import Protocol
from konik.bench.workloads import LINES_MAX, Style, Workload
from konik.sdk.cli.arguments import duration
from konik.sdk.cli.errors import in_one_line

app = typer.Typer(
    no_args_is_help=True,
    add_completion=False,
    help="Measure throughput, latency, a saga, fail-over, scaling with partitions, single features, limits, searches, "
    "the change feed, mass disconnects of workers, isolation between tenants, migrations, deploys, "
    "instructions per task, and the SDK's CPU overhead."
    "\n\n"
    "A benchmark uses a running cluster on this machine (--servers), or starts its own (--nodes).",
)

Servers = Annotated[
    str, typer.Option("--servers", metavar="HOST:PORT,…", help="A running cluster. Without it one is started.")
]
Nodes = Annotated[int, typer.Option("--nodes", min=1, help="How many nodes to start, unless --servers is given.")]
Directory = Annotated[
    Path,
    typer.Option(
        "--data-dir", file_okay=False, help="Where a started cluster keeps its data; on a disk, not on tmpfs."
    ),
]
WorkerProtocol = Annotated[
    Protocol,
    typer.Option("--protocol", help="The worker's protocol: that of Konik's SDK, or that of LittleHorse's clients."),
]
WorkflowStyle = Annotated[
    Style, typer.Option("--workflow", help="A `@workflow` function, or a workflow from the builder.")
]
Lines = Annotated[
    int,
    typer.Option(
        "--lines", min=0, max=LINES_MAX, help="Lines of the order that each task gets and returns; 0 for a number."
    ),
]
Json = Annotated[
    Path | None, typer.Option("--json", metavar="FILE", help="Also write the report to this file as JSON.")
]


class _GlobalOptions:
    """The options before the subcommand, which apply to every benchmark."""

    tls = False


@app.callback()
def global_options(
    tls: Annotated[
        bool, typer.Option("--tls", help="Start the cluster with mutual TLS for nodes and clients.")
    ] = False,
) -> None:
    _GlobalOptions.tls = tls


@app.command()
def throughput(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    in_flight: Annotated[int, typer.Option(min=1, help="Workflows in flight.")] = 256,
    polls: Annotated[int, typer.Option(min=1, help="Tasks that the worker asks each node for at once.")] = 128,
    protocol: WorkerProtocol = Protocol.KONIK,
    seconds: Annotated[float, duration(least_s=1, help="How long to measure, after a warm-up of 5 s.")] = 30.0,
    seconds_max: Annotated[float, duration(help="How long to wait for a checkpoint on every node.")] = 600.0,
    workflow: WorkflowStyle = Workload.style,
    lines: Lines = Workload.lines,
    json: Json = None,
) -> None:
    """Measure tasks per second, and the servers' CPU time per task, with many workflows in flight."""
    settings = throughput_bench.Settings(protocol, in_flight, polls, seconds, seconds_max, Workload(workflow, lines))
    _run(lambda cluster, bars: throughput_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def latency(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=1, help="Workflows to run, one after the other.")] = 100,
    protocol: WorkerProtocol = Protocol.KONIK,
    workflow: WorkflowStyle = Workload.style,
    lines: Lines = Workload.lines,
    json: Json = None,
) -> None:
    """Measure the time from a worker's report to its next task, with one workflow in flight."""
    settings = latency_bench.Settings(protocol, runs, workload=Workload(workflow, lines))
    _run(lambda cluster, bars: latency_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def saga(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=1, help="Orders of five lines each.")] = 1000,
    in_flight: Annotated[int, typer.Option(min=1, help="Orders in flight.")] = saga_bench.Settings.in_flight,
    json: Json = None,
) -> None:
    """Run an order saga through the SDK, and measure the CPU time of the servers, the worker and the client.

    The saga has a loop over the order's lines, an event for the payment, and compensations for every tenth order.
    """
    settings = saga_bench.Settings(runs, in_flight)
    _run(lambda cluster, bars: saga_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def failover(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    kills: Annotated[int, typer.Option(min=1, help="How many leaders to kill.")] = 10,
    rate: Annotated[float, typer.Option(min=1, help="Commands per second of all callers together.")] = 200.0,
    callers: Annotated[int, typer.Option(min=1, help="How many callers send them.")] = 8,
    graceful: Annotated[bool, typer.Option("--graceful", help="SIGTERM instead of kill -9.")] = False,
    json: Json = None,
) -> None:
    """Kill the leader repeatedly under load, and measure the gap that callers see.

    Exits with code 1 if a command was lost or run twice. A supervisor, such as `konik dev`, must restart the killed
    nodes.
    """
    settings = failover_bench.Settings(kills, rate, callers, graceful)
    report = _run(lambda cluster, bars: failover_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)
    if report.lost or report.duplicated:
        raise typer.Exit(1)


@app.command()
def scaling(
    data_dir: Directory = Path("."),
    partitions: Annotated[
        list[int] | None,
        typer.Option(min=1, max=64, help="A number of partitions; repeat it for several. By default 1, 2, 4 and 8."),
    ] = None,
    in_flight: Annotated[int, typer.Option(min=1, help="Workflows in flight for each partition.")] = 256,
    protocol: WorkerProtocol = Protocol.KONIK,
    seconds: Annotated[float, duration(least_s=1, help="How long to measure each phase under load.")] = 15.0,
    share: Annotated[
        float, typer.Option(min=0.01, max=1, help="The share of a core that each throttled server process gets.")
    ] = 0.08,
    runs: Annotated[int, typer.Option(min=1, help="Workflows to run one after the other, for the latency.")] = 60,
    kills: Annotated[int, typer.Option(min=0, help="How often to kill a node, with 1 and with 4 partitions.")] = 5,
    json: Json = None,
) -> None:
    """Compare clusters with different numbers of partitions, in about eight minutes.

    It measures each process's CPU time per task, the throughput with every server process held to the same share of a
    core, the latency between tasks, and the fail-over of a whole node. It starts its own clusters of three nodes, and
    exits with code 1 if a command was lost or run twice.
    """
    counts = sorted(set(partitions or (1, 2, 4, 8)))
    settings = scaling_bench.Settings(counts, protocol, in_flight, seconds, share, runs, kills)
    if _run_own(partial(scaling_bench.measure, data_dir, _GlobalOptions.tls, settings), json).has_lost_commands:
        raise typer.Exit(1)


@app.command()
def case(
    name: Annotated[cases.Name, typer.Argument(help="What to measure.", show_default=False)],
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    rounds: Annotated[int, typer.Option(min=1, help="How often to repeat it.")] = 20,
    protocol: WorkerProtocol = Protocol.KONIK,
    json: Json = None,
) -> None:
    """Measure how long a single feature of workflows takes on an idle cluster.

    threads: 64 child threads with a task each. approval: from completing a user task until the next task is done.
    event: an event for which 1,000 workflows wait. loop: 1,000 tasks in a row. retries: 100 tasks that fail nine times.
    """
    settings = cases.Settings(name, protocol, rounds)
    _run(lambda cluster, bars: cases.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def items(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    items: Annotated[int, typer.Option(min=1, max=5000, help="Items of the smaller run.")] = 300,
    rounds: Annotated[int, typer.Option(min=1, help="Runs of each size; the medians are reported.")] = 3,
    json: Json = None,
) -> None:
    """Measure the servers' CPU time for a run over some items, and for one over ten times as many.

    The workflows are a loop, a loop with append, a loop with undo, parallel tasks and parallel child workflows.
    """
    settings = items_bench.Settings(items, rounds)
    _run(lambda cluster, bars: items_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def limits(
    nodes: Annotated[int, typer.Option(min=1, help="How many nodes to start.")] = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=1, help="Workflows of ten tasks for each variant, in each round.")] = 100,
    rounds: Annotated[int, typer.Option(min=1, help="How many rounds to run; the medians are reported.")] = 5,
    many: Annotated[int, typer.Option(min=101, help="The larger number of waiters and of keys.")] = 100_000,
    json: Json = None,
) -> None:
    """Measure the servers' CPU time per task under limits with few and many waiters and keys, and a saturated rate.

    It starts its own cluster.
    """
    settings = limits_bench.Settings(runs, rounds, many)
    _run(lambda cluster, bars: limits_bench.measure(cluster, settings, bars), "", nodes, data_dir, json)


@app.command()
def changes(
    nodes: Annotated[int, typer.Option(min=1, help="How many nodes to start.")] = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=10, help="Workflows of ten tasks for each variant, in each round.")] = 200,
    rounds: Annotated[int, typer.Option(min=1, help="How many rounds to run; the medians are reported.")] = 7,
    json: Json = None,
) -> None:
    """Measure the servers' CPU time per task with and without a subscription to the change feed.

    It starts its own cluster.
    """
    settings = changes_bench.Settings(runs, rounds)
    _run(lambda cluster, bars: changes_bench.measure(cluster, settings, bars), "", nodes, data_dir, json)


@app.command()
def streams(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=2, help="The larger number of concurrent runs.")] = 32,
    rounds: Annotated[int, typer.Option(min=1, help="How many rounds to run; the medians are reported.")] = 3,
    seconds: Annotated[float, duration(least_s=1, help="How long to measure each variant in each round.")] = 5.0,
    json: Json = None,
) -> None:
    """Compare a streamed piece with a task: the servers' CPU time for each, and how long each takes to arrive."""
    settings = streams_bench.Settings(runs, rounds, seconds)
    _run(lambda cluster, bars: streams_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def departure(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    workers: Annotated[
        int, typer.Option(min=1, help="Idle task workers that connect, and then disconnect together.")
    ] = 5000,
    rate: Annotated[float, typer.Option(min=1, help="Calls per second of the other callers.")] = 100.0,
    seconds: Annotated[float, duration(least_s=1, help="How long to measure each phase.")] = 10.0,
    json: Json = None,
) -> None:
    """Disconnect thousands of idle task workers at once, and measure the latency of other callers."""
    settings = departure_bench.Settings(workers, rate, seconds)
    _run(lambda cluster, bars: departure_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def neighbours(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    callers: Annotated[int, typer.Option(min=1, help="Callers of the tenant that floods the cluster.")] = 3000,
    quota: Annotated[
        int | None, typer.Option(min=1, help="That tenant's quota, in write requests per second; none by default.")
    ] = None,
    rate: Annotated[float, typer.Option(min=1, help="Calls per second of the other tenant.")] = 100.0,
    seconds: Annotated[float, duration(least_s=1, help="How long to measure each phase.")] = 10.0,
    rounds: Annotated[int, typer.Option(min=1, help="How many rounds to run; the medians are reported.")] = 3,
    json: Json = None,
) -> None:
    """Measure a tenant's latency while another floods the cluster with calls, searches, streams and programs."""
    settings = neighbours_bench.Settings(callers, quota, rate, seconds, rounds)
    _run(lambda cluster, bars: neighbours_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def deploy(
    nodes: Annotated[int, typer.Option(min=1, help="How many nodes to start.")] = 1,
    data_dir: Directory = Path("."),
    runs: Annotated[
        list[int] | None, typer.Option(min=1, help="A number of live runs. May be repeated (default: 100 and 100,000).")
    ] = None,
    deploys: Annotated[int, typer.Option(min=1, help="Deploys for each number of runs.")] = 9,
    json: Json = None,
) -> None:
    """Measure how long `konik deploy --from-now-on` takes with few live runs and with many.

    It starts its own cluster for each number of runs.
    """
    settings = deploy_bench.Settings(runs or [100, 100_000], nodes, deploys)
    _run_own(partial(deploy_bench.measure, data_dir, _GlobalOptions.tls, settings), json)


@app.command()
def migration(
    nodes: Annotated[int, typer.Option(min=1, help="How many nodes to start.")] = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=1, help="Live runs of 20 tasks each.")] = 20_000,
    backup: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE", dir_okay=False, help="Keep the prepared runs in this file, or reuse them from it."
        ),
    ] = None,
    rate: Annotated[float, typer.Option(min=1, help="Calls per second of the other tenant.")] = 50.0,
    seconds: Annotated[float, duration(least_s=1, help="How long to measure that tenant alone.")] = 30.0,
    json: Json = None,
) -> None:
    """Migrate many live runs, and measure the speed, the nodes' memory, and another tenant's latency.

    It starts its own cluster. It prepares the runs on one node first, which takes longer than their migration.
    """
    if backup is not None and not backup.parent.is_dir():  # Otherwise it would fail after the preparation.
        raise typer.BadParameter(f"the directory of {backup} does not exist", param_hint="--backup")
    settings = migration_bench.Settings(runs, nodes, rate, seconds)
    _run_own(partial(migration_bench.measure, data_dir, _GlobalOptions.tls, backup, settings), json)


@app.command()
def overhead(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=1, help="Workflows of ten tasks that each program starts.")] = 300,
    rounds: Annotated[int, typer.Option(min=1, help="How many rounds to run; the medians are reported.")] = 3,
    json: Json = None,
) -> None:
    """Measure the CPU time per task of a program that uses Konik's SDK, and of one that uses LittleHorse's client.

    The latter must be installed, as `examples/littlehorse/README.md` in Konik's repository describes.
    """
    settings = overhead_bench.Settings(runs, rounds)
    _run(lambda cluster, bars: overhead_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


@app.command()
def instructions(
    data_dir: Directory = Path("."),
    runs: Annotated[int, typer.Option(min=1, help="Workflows of ten tasks to run.")] = 150,
    workflow: WorkflowStyle = Workload.style,
    lines: Lines = Workload.lines,
    json: Json = None,
) -> None:
    """Count the instructions that a node executes per task. Unlike times, they hardly depend on the processor.

    It starts its own node under valgrind, which must be installed and makes the node about forty times slower.
    """
    settings = instructions_bench.Settings(runs, Workload(workflow, lines))
    _run_own(partial(instructions_bench.measure, data_dir, _GlobalOptions.tls, settings), json)


@app.command()
def search(
    servers: Servers = "",
    nodes: Nodes = 3,
    data_dir: Directory = Path("."),
    wf_runs: Annotated[int, typer.Option(min=1, help="WfRuns with ten searchable variables each.")] = 10_000,
    rate: Annotated[float, typer.Option(min=1, help="WfRuns that other callers start per second meanwhile.")] = 50.0,
    seconds: Annotated[float, duration(least_s=1, help="How long to search.")] = 10.0,
    limit: Annotated[int, typer.Option(min=1, max=1000, help="Results per page.")] = 100,
    restart: Annotated[
        bool, typer.Option("--restart", help="Kill the leader at the end, and measure its restart.")
    ] = False,
    json: Json = None,
) -> None:
    """Measure the latency of search pages among many WfRuns, while other callers start more.

    It also reports the cost of searchable variables and the nodes' memory. A supervisor, such as `konik dev`, must
    restart a killed node.
    """
    settings = search_bench.Settings(wf_runs, rate, seconds, restart, limit)
    _run(lambda cluster, bars: search_bench.measure(cluster, settings, bars), servers, nodes, data_dir, json)


def _run(
    measure: Callable[[Cluster, Progress], Awaitable[Report]],
    servers: str,
    nodes: int,
    data_dir: Path,
    json: Path | None,
) -> Report:
    """Measures a running cluster, or one that is started for the benchmark."""
    source = attached(servers) if servers else started(nodes, data_dir, _GlobalOptions.tls)
    return _report(lambda console: _measured(measure, source, console), json)


def _run_own[Shown: (Report, Results)](measure: Callable[[Progress], Awaitable[Shown]], json: Path | None) -> Shown:
    """Runs a benchmark that starts its own clusters."""

    async def measured(console: Console) -> Shown:
        with progress(console) as bars:
            return await measure(bars)

    return _report(measured, json)


async def _measured(
    measure: Callable[[Cluster, Progress], Awaitable[Report]],
    source: AbstractAsyncContextManager[Cluster],
    console: Console,
) -> Report:
    async with source as cluster:
        with progress(console) as bars:
            return await measure(cluster, bars)


def _report[Shown: (Report, Results)](
    measure: Callable[[Console], Coroutine[Any, Any, Shown]], json: Path | None
) -> Shown:
    """Runs the measurement, then shows and writes the report. A failure is reported in one line."""
    if json is not None:
        json.touch()  # fail now, not after the measurement, if it cannot be written
    console = Console()
    with in_one_line(["bench"]):
        report = run_measurement(measure(console))
    report.show(console)
    if json is not None:
        report.write(json)
    return report
