"""What an OpenTelemetry collector receives, decoded with OTLP's own message types."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from aiohttp import web
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest
from prometheus_client import generate_latest

from konik.cluster.histogram import SECONDS, distribution, new_histogram
from konik.cluster.replica.metrics import Labelled, Measurements
from konik.server.telemetry.metrics import NodeCollector, registry
from konik.server.telemetry.otlp import Exporter

pytestmark = pytest.mark.asyncio

SECONDS_MAX = 30.0


async def node_metrics():
    times = new_histogram(SECONDS)
    for value in (0.0004, 0.3, 0.4, 100.0):
        times.observe(value)
    figures = {"term": 7.0, "entries_applied_total": 5.0, "sync_seconds": distribution(times)}
    queues = {"tasks_waiting": Labelled(("tenant", "task_def"), {("default", "pay"): 3.0})}
    return registry(NodeCollector("n1", Measurements(figures, queues)))


@asynccontextmanager
async def exporting(endpoint):
    exporter = Exporter(endpoint, "shop", "n1", node_metrics, every_s=0.01)
    task = asyncio.create_task(exporter.run())
    try:
        async with asyncio.timeout(SECONDS_MAX):
            yield exporter
    finally:
        task.cancel()


@asynccontextmanager
async def collector(port, token=None):
    """Yields a queue of the resources that it has received."""
    received = asyncio.Queue()

    async def on_metrics(request):
        if request.headers.get("authorization") != token:
            return web.Response(status=401)
        [resource] = ExportMetricsServiceRequest.FromString(await request.read()).resource_metrics
        received.put_nowait(resource)
        return web.Response(content_type="application/x-protobuf")

    app = web.Application()
    app.router.add_post("/v1/metrics", on_metrics)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield received
    finally:
        await runner.cleanup()


async def first_export(port, path="", token=None):
    async with collector(port, token) as received, exporting(f"http://127.0.0.1:{port}{path}"):
        return await received.get()


async def failure(exporter):
    while exporter.trouble is None:
        await asyncio.sleep(0.01)
    return exporter.trouble


def attributes(owner):
    return {each.key: each.value.string_value for each in owner.attributes}


async def test_each_kind_of_metric_keeps_its_meaning(unused_tcp_port):
    found = {metric.name: metric for metric in (await first_export(unused_tcp_port)).scope_metrics[0].metrics}
    assert found["konik_term"].gauge.data_points[0].as_double == 7
    entries = found["konik_entries_applied_total"].sum
    assert entries.is_monotonic and entries.data_points[0].as_double == 5
    [point] = found["konik_sync_seconds"].histogram.data_points
    assert point.count == sum(point.bucket_counts) == 4 and point.sum == pytest.approx(100.7004)
    assert len(point.bucket_counts) == len(point.explicit_bounds) + 1 and point.bucket_counts[-1] == 1
    assert point.bucket_counts[list(point.explicit_bounds).index(0.5)] == 2
    assert not point.HasField("min") and not point.HasField("max")
    [queue] = found["konik_tasks_waiting"].gauge.data_points
    assert attributes(queue)["task_def"] == "pay"


async def test_the_names_are_those_that_prometheus_scrapes(unused_tcp_port):
    names = [metric.name for metric in (await first_export(unused_tcp_port)).scope_metrics[0].metrics]
    lines = generate_latest(await node_metrics()).decode().splitlines()
    assert len(names) == len(set(names))
    assert set(names) <= {line.split()[2] for line in lines if line.startswith("# TYPE")}


@pytest.mark.parametrize("path", ["", "/", "/v1/metrics"])
async def test_the_resource_names_the_cluster_and_the_node(unused_tcp_port, path, monkeypatch):
    monkeypatch.setenv("OTEL_RESOURCE_ATTRIBUTES", "region=eu")
    found = attributes((await first_export(unused_tcp_port, path)).resource)
    expected = {"service.name": "konik", "service.namespace": "shop", "service.instance.id": "n1", "region": "eu"}
    assert found.items() >= expected.items()


async def test_headers_come_from_the_standard_variable(unused_tcp_port, monkeypatch):
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20secret")
    assert (await first_export(unused_tcp_port, token="Bearer secret")).scope_metrics


async def test_a_refusal_is_reported_with_its_status(unused_tcp_port):
    async with (
        collector(unused_tcp_port, "Bearer secret"),
        exporting(f"http://127.0.0.1:{unused_tcp_port}") as exporter,
    ):
        assert "401" in await failure(exporter)


async def test_a_collector_that_was_down_gets_the_metrics_when_it_is_back(unused_tcp_port, monkeypatch):
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "0.5")
    async with exporting(f"http://127.0.0.1:{unused_tcp_port}") as exporter:
        assert await failure(exporter)
        async with collector(unused_tcp_port) as received:
            assert (await received.get()).scope_metrics
