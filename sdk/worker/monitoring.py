"""A worker's Prometheus metrics, and its HTTP endpoints for them and for readiness.

The metrics need `prometheus-client`, which the `metrics` extra installs.
"""

import functools
from collections.abc import Callable, Iterable
from importlib.util import find_spec
from socketserver import ThreadingMixIn
from threading import Thread
from typing import Any, override
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

lazy from prometheus_client import CONTENT_TYPE_LATEST, Counter, Gauge, Histogram, generate_latest

from konik.api.pb.enums_pb2 import TaskStatus

MISSING = b"Metrics need the Prometheus client: pip install prometheus-client\n"


class TaskMetrics:
    """The metrics of one task. They are in Prometheus' default registry, beside the program's own.

    Gauges are computed when they are scraped. Only the counter and the histogram are updated for each attempt.
    """

    def __init__(self, task: str, running: Callable[[], int], nodes: Callable[[], int]) -> None:
        metrics = _metrics()
        metrics.running.labels(task).set_function(running)
        metrics.nodes.labels(task).set_function(nodes)
        self._seconds = metrics.seconds.labels(task)
        self._attempts = {status: metrics.attempts.labels(task, name) for name, status in TaskStatus.items()}

    def ended(self, status: TaskStatus, seconds: float) -> None:
        """Records a finished attempt and its duration."""
        self._attempts[status].inc()
        self._seconds.observe(seconds)


class _Metrics:
    def __init__(self) -> None:
        self.attempts = Counter("konik_worker_attempts", "Finished attempts, by status.", ["task", "status"])
        self.seconds = Histogram("konik_worker_attempt_seconds", "The duration of attempts.", ["task"])
        self.running = Gauge("konik_worker_attempts_running", "Attempts that are running.", ["task"])
        self.nodes = Gauge("konik_worker_nodes", "Nodes that can deliver tasks to the worker.", ["task"])


_metrics = functools.cache(_Metrics)


def task_metrics(task: str, running: Callable[[], int], nodes: Callable[[], int]) -> TaskMetrics | None:
    """Creates the metrics of a task, or returns None without `prometheus-client`.

    `running` returns the number of running attempts, and `nodes` the number of nodes that can deliver more.
    """
    return TaskMetrics(task, running, nodes) if has_prometheus() else None


def has_prometheus() -> bool:
    """Whether `prometheus-client` is installed."""
    return find_spec("prometheus_client") is not None


class _Server(ThreadingMixIn, WSGIServer):
    """Gives each connection a thread, so that a silent client delays no probe."""

    daemon_threads = True

    @override
    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignores a connection that has timed out or broken."""


class _QuietHandler(WSGIRequestHandler):
    timeout = 10

    @override
    def log_message(self, format: str, *args: Any) -> None:
        """Suppresses the access log, which probes would flood."""


class StatusServer:
    """Serves /ready, which is 200 while the worker can receive work, and /metrics."""

    def __init__(self, port: int, problem: Callable[[], str]) -> None:
        """`problem` says why the worker is not ready, and is empty if it is."""
        self._problem = problem
        self._server: WSGIServer = make_server("", port, self._answer, _Server, _QuietHandler)
        Thread(target=self._server.serve_forever, name="konik worker pages", daemon=True).start()

    def close(self) -> None:
        """Stops the server."""
        self._server.shutdown()
        self._server.server_close()

    def _answer(self, environ: dict[str, Any], respond: Any) -> Iterable[bytes]:
        path = environ["PATH_INFO"]
        if path == "/ready":
            problem = self._problem()
            respond("503 Service Unavailable" if problem else "200 OK", [("Content-Type", "text/plain")])
            return [f"{problem or 'ready'}\n".encode()]
        if path == "/metrics" and has_prometheus():
            respond("200 OK", [("Content-Type", CONTENT_TYPE_LATEST)])
            return [generate_latest()]
        respond("404 Not Found", [("Content-Type", "text/plain")])
        return [MISSING if path == "/metrics" else b"not found; use /ready or /metrics\n"]
