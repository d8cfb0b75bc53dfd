"""A node's HTTP endpoints: metrics for Prometheus, and health for load balancers and orchestrators.

LittleHorse's paths also work, so that existing probes need no change.

`/readyz` answers 503 while a node starts or stops, or reaches no partition with a leader. It also does so if the node
is cut off from a partition or has no current replica, but only if another node does better. A fault that all nodes
share thus leaves them ready, and so does an election.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path

from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, generate_latest
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import BaseRoute, Route

from konik.api.pb.cluster_pb2 import HealthReport, Problem
from konik.api.pb.continuous_backup_pb2 import BackupRecord, BackupReport
from konik.cluster.operations.certificates import Expiry
from konik.cluster.operations.monitoring import Monitoring
from konik.cluster.replica.metrics import Labelled, Measurements
from konik.server.telemetry.metrics import NodeCollector, Scrape, registry

WHAT = "metrics and health"

Page = Callable[[Request], Awaitable[Response]]
Pages = Mapping[str, Page]
"""The handler of each path."""


def application(pages: Pages, others: Sequence[BaseRoute] = ()) -> Starlette:
    """Builds an application from the pages and further routes."""

    async def missing(_: Request, __: Exception) -> Response:
        return PlainTextResponse(f"served here: {', '.join(pages)}\n", 404)

    routes = [*(Route(path, page) for path, page in pages.items()), *others]
    served = Starlette(routes=routes, exception_handlers={404: missing})
    served.router.redirect_slashes = False
    return served


def measured(monitoring: Monitoring) -> Scrape:
    """Returns the function that collects all of a node's metrics.

    Only a cluster with several partitions has the label `partition`.
    """
    node, expiry = monitoring.config.node, Expiry(monitoring.config)

    async def scrape() -> CollectorRegistry:
        count = monitoring.partition_count
        replicas, report = await asyncio.gather(monitoring.measurements(), monitoring.health())
        figures, labelled = {"partitions": count}, expiry.figures()
        if report is not None:
            figures["health_nodes_answered"], labelled["problem"] = len(report.answered), _problems(report, count)
            labelled |= _backups(report)
        answered = {number: each for number, each in replicas.items() if each is not None}
        if count == 1:
            only = answered.get(0, Measurements({}, {}))
            own = Measurements({**only.figures, **figures, "replica_up": len(answered)}, {**only.labelled, **labelled})
            return registry(NodeCollector(node, own))
        labelled["replica_up"] = Labelled(("partition",), {(str(number),): number in answered for number in replicas})
        return registry(NodeCollector(node, Measurements(figures, labelled), answered))

    return scrape


def _problems(report: HealthReport, partitions: int) -> Labelled:
    """The label `subject` names the problem's nodes, because `node` is the one that reports."""

    def labels(problem: Problem) -> tuple[str, ...]:
        partition = str(problem.partition) if problem.HasField("partition") and partitions > 1 else ""
        severity = Problem.Severity.Name(problem.severity).lower()
        return problem.kind, severity, problem.runbook, problem.subject or ",".join(problem.nodes), partition

    names = "kind", "severity", "runbook", "subject", "partition"
    return Labelled(names, dict.fromkeys(map(labels, report.problems), 1))


def _backups(report: HealthReport) -> dict[str, Labelled]:
    kinds = {number: name.lower() for name, number in BackupReport.Kind.items()}
    records = {(each.destination, kinds[each.kind]): each for each in report.backups if each.kind in kinds}

    def metric(value: Callable[[BackupRecord], float]) -> Labelled:
        return Labelled(("destination", "kind"), {labels: value(each) for labels, each in records.items()})

    return {
        "backup_restorable_timestamp_seconds": metric(lambda each: each.restorable_ms / 1000),
        "backup_reported_timestamp_seconds": metric(lambda each: each.reported_ms / 1000),
        "backup_failed": metric(lambda each: bool(each.problem)),
    }


def node_pages(monitoring: Monitoring, scrape: Scrape) -> Pages:
    """Returns the endpoints of a running node."""
    data = monitoring.config.data_dir

    async def show_metrics(_: Request) -> Response:
        return Response(generate_latest(await scrape()), media_type=CONTENT_TYPE_LATEST)

    async def health(_: Request) -> Response:
        """Liveness: 200 as long as the process responds. The body names full disks and replicas that do not run.

        A restart frees no space, and the operator needs running nodes to delete runs.
        """
        return _warnings(await monitoring.troubles())

    async def readiness(_: Request) -> Response:
        ready, reasons = await monitoring.readiness()
        return _warnings(reasons) if ready else _verdict("\n".join(reasons))

    async def disk_usage(_: Request) -> Response:
        return JSONResponse({"diskUsageBytes": _size(data)})

    return {"/metrics": show_metrics, **_probes(health, readiness), "/diskUsage": disk_usage}


def waiting_pages(reason: str) -> Pages:
    """Returns the endpoints of a process that is alive but has not started its node yet."""

    async def health(_: Request) -> Response:
        return _verdict(None)

    async def readiness(_: Request) -> Response:
        return _verdict(reason)

    return _probes(health, readiness)


def _probes(health: Page, readiness: Page) -> Pages:
    return {"/healthz": health, "/readyz": readiness, "/liveness": health, "/readiness": readiness}


def _verdict(trouble: str | None) -> Response:
    return PlainTextResponse("OK!\n") if trouble is None else PlainTextResponse(f"{trouble}\n", 503)


def _warnings(troubles: Sequence[str]) -> Response:
    return PlainTextResponse("".join(f"warning: {each}\n" for each in troubles)) if troubles else _verdict(None)


def _size(directory: Path) -> int:
    """Bytes that the directory takes on the disk; LMDB's files are sparse."""
    total = 0
    for folder, _, names in os.walk(directory):
        for name in names:
            try:
                total += os.stat(os.path.join(folder, name)).st_blocks * 512
            except FileNotFoundError:
                continue
    return total
