"""Sends the metrics of `/metrics`, under the same names, to an OpenTelemetry collector.

OpenTelemetry's exporter does the sending, so its environment variables apply: `OTEL_EXPORTER_OTLP_HEADERS`,
`OTEL_EXPORTER_OTLP_CERTIFICATE`, `OTEL_RESOURCE_ATTRIBUTES` and so on.
"""

import asyncio
import logging
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future
from itertools import pairwise
from typing import Final, override

import structlog
from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter
from opentelemetry.sdk.metrics import export as otel
from opentelemetry.sdk.resources import OTELResourceDetector, Resource
from opentelemetry.sdk.util.instrumentation import InstrumentationScope
from prometheus_client.core import Metric

from konik.cluster import release
from konik.server.telemetry.metrics import Scrape

EVERY_SECONDS: Final = 15.0
METRICS_PATH: Final = "/v1/metrics"
CUMULATIVE: Final = otel.AggregationTemporality.CUMULATIVE

log = structlog.get_logger()


class Exporter:
    """Sends the metrics of one node periodically. An unreachable collector does not affect the node."""

    def __init__(
        self, endpoint: str, cluster_id: str, node: str, scrape: Scrape, every_s: float = EVERY_SECONDS
    ) -> None:
        """`endpoint` is the collector's URL, such as http://localhost:4318, with or without `/v1/metrics`."""
        self._url = endpoint.rstrip("/").removesuffix(METRICS_PATH) + METRICS_PATH
        self._scrape, self._every_s = scrape, every_s
        identity = {"service.name": "konik", "service.namespace": cluster_id, "service.instance.id": node}
        self._resource = Resource({**identity, "service.version": release.VERSION}).merge(
            OTELResourceDetector().detect()
        )
        self._started_ns = time.time_ns()
        self.trouble: str | None = None
        """Why the latest export failed. None if it succeeded."""

    async def run(self) -> None:
        """Exports until it is cancelled."""
        try:
            exporter = OTLPMetricExporter(self._url)
        except (ValueError, OSError) as error:
            self._note(f"the OTEL_EXPORTER_OTLP_* variables are invalid: {error}")
            return
        # The library logs every failed attempt. Keep only its reason, and log changes between failure and success.
        library_log, first_message = logging.getLogger("opentelemetry.exporter"), _FirstMessage()
        library_log.propagate = False
        library_log.addHandler(first_message)
        try:
            while True:
                first_message.text = ""
                try:
                    result = await _export_in_thread(exporter, await self.snapshot())
                    self._note(None if result is otel.MetricExportResult.SUCCESS else first_message.text or "unknown")
                except OSError as error:
                    self._note(str(error))
                await asyncio.sleep(self._every_s)
        finally:
            exporter.shutdown()
            library_log.removeHandler(first_message)

    def _note(self, trouble: str | None) -> None:
        if trouble is None and self.trouble is not None:
            log.info("the collector accepts metrics again", url=self._url)
        elif trouble is not None and self.trouble is None:
            log.warning("cannot send metrics to the collector", url=self._url, reason=trouble)
        self.trouble = trouble

    async def snapshot(self) -> otel.MetricsData:
        """Returns the current value of every metric."""
        families = (await self._scrape()).collect()
        now_ns = time.time_ns()
        metrics = [self._converted(family, now_ns) for family in families if family.samples]
        scoped = otel.ScopeMetrics(InstrumentationScope("konik", release.VERSION), metrics, schema_url="")
        return otel.MetricsData([otel.ResourceMetrics(self._resource, [scoped], schema_url="")])

    def _converted(self, family: Metric, now_ns: int) -> otel.Metric:
        if family.type == "histogram":
            histogram = otel.Histogram(list(self._histogram_points(family, now_ns)), CUMULATIVE)
            return otel.Metric(family.name, family.documentation, "", histogram)
        # prometheus_client removes `_total` from the name of a counter's family, and keeps it in the samples.
        name = family.samples[0].name
        points = [
            otel.NumberDataPoint(sample.labels, self._started_ns, now_ns, float(sample.value))
            for sample in family.samples
            if sample.name == name
        ]
        data = otel.Sum(points, CUMULATIVE, is_monotonic=True) if family.type == "counter" else otel.Gauge(points)
        return otel.Metric(name, family.documentation, "", data)

    def _histogram_points(self, family: Metric, now_ns: int) -> Iterator[otel.HistogramDataPoint]:
        """One point for each combination of labels. Prometheus' buckets are cumulative, and OTLP's are not."""
        buckets: dict[tuple[tuple[str, str], ...], list[tuple[float, int]]] = {}
        sums: dict[tuple[tuple[str, str], ...], float] = {}
        for sample in family.samples:
            labels = tuple((name, value) for name, value in sample.labels.items() if name != "le")
            if sample.name.endswith("_bucket"):
                buckets.setdefault(labels, []).append((float(sample.labels["le"]), int(sample.value)))
            elif sample.name.endswith("_sum"):
                sums[labels] = sample.value
        for labels, counted in buckets.items():
            bounds, cumulative = zip(*counted, strict=True)
            yield otel.HistogramDataPoint(
                dict(labels),
                self._started_ns,
                now_ns,
                count=cumulative[-1],
                sum=sums.get(labels, 0.0),
                bucket_counts=[after - before for before, after in pairwise((0, *cumulative))],
                explicit_bounds=bounds[:-1],
                min=None,  # Unknown, and optional in OTLP.
                max=None,
            )


class _FirstMessage(logging.Handler):
    """Keeps the first message since `text` was cleared. Later ones only say that the retries are exhausted."""

    text = ""

    @override
    def emit(self, record: logging.LogRecord) -> None:
        self.text = self.text or record.getMessage()


async def _export_in_thread(exporter: OTLPMetricExporter, data: otel.MetricsData) -> otel.MetricExportResult:
    """Uses a daemon thread. A thread of asyncio's pool would delay the node's exit until the export times out."""
    result: Future[otel.MetricExportResult] = Future()
    result.set_running_or_notify_cancel()

    def export() -> None:
        try:
            result.set_result(exporter.export(data))
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=export, name="otlp", daemon=True).start()
    return await asyncio.wrap_future(result)
