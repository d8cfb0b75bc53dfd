"""Counts status changes of WfRuns and TaskRuns, and the use of quotas, for the metric windows.

A transaction only appends its changes to `context.counted`, which is discarded if it fails. The machine writes the
changes of a whole entry at its end, with one write for each subject, so counting adds little to a transaction.
"""

from typing import Any

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import QUOTA_USAGE_METRIC, TASK_METRIC, WORKFLOW_METRIC
from konik.api.pb.internal_pb2 import CountQuotaUse, Timer
from konik.api.pb.metrics_pb2 import CountAndTiming, MetricWindow
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Context, Counted, Reader
from konik.statemachine.limits import METRIC_MINUTE_MS
from konik.statemachine.metrics import subject
from konik.statemachine.metrics.subject import Subject
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import METRIC_WINDOWS
from konik.statemachine.timing import timers


def wf_run_changed(context: Context, wf_run: WfRun, change: str, since: Timestamp) -> None:
    """Counts `change`, a field of WfMetrics, with the entry time that has passed since `since`."""
    spec = wf_run.wf_spec_id
    of = (context.tenant, WORKFLOW_METRIC, spec.name, spec.major_version, spec.revision)
    context.counted.append((of, change, context.now_ms - milliseconds(since)))


def task_run_changed(context: Context, task_def: str, change: str, took_ms: int) -> None:
    """Counts `change`, a field of TaskMetrics, with its latency."""
    context.counted.append(((context.tenant, TASK_METRIC, task_def), change, took_ms))


_INT32_MAX, _INT64_MAX = 2**31 - 1, 2**63 - 1


def quota_used(context: Context, use: CountQuotaUse.Use) -> None:
    """Adds the use of a quota that a node has reported to the current minute."""
    key, window = _current(context, subject.of_quota(use.quota_id))
    usage = window.quota_usage
    usage.requests_observed = _sum(usage.requests_observed, use.observed, _INT32_MAX)
    usage.requests_throttled = _sum(usage.requests_throttled, use.throttled, _INT32_MAX)
    usage.total_throttle_time_ms = _sum(usage.total_throttle_time_ms, use.throttle_ms, _INT64_MAX)
    context.txn.put(key, window.SerializeToString(deterministic=True))


def _sum(counted: int, more: int, most: int) -> int:
    """Adds to a count, saturating at `most`. A negative report is ignored, so the count never decreases."""
    return min(counted + max(0, more), most)


def record(context: Context, counted: list[Counted]) -> None:
    """Adds the changes of one entry to the current minute."""
    gathered: dict[tuple[Any, ...], dict[str, list[int]]] = {}
    for named, change, latency_ms in counted:
        gathered.setdefault(named, {}).setdefault(change, []).append(latency_ms)
    for named, changes in gathered.items():
        key, window = _current(context, of := Subject(*named))
        metrics = getattr(window, _METRICS_FIELD[of.type])
        for change, latencies in changes.items():
            _add(getattr(metrics, change), len(latencies), min(latencies), max(latencies), sum(latencies))
        context.txn.put(key, window.SerializeToString(deterministic=True))


def _current(context: Context, of: Subject) -> tuple[bytes, MetricWindow]:
    """Returns the key and the window of the current minute. Clients can read it once the minute has ended."""
    start_ms = context.now_ms - context.now_ms % METRIC_MINUTE_MS
    key = keys.METRIC_COUNT + keys.long(start_ms) + of.key
    raw = context.txn.get(key)
    if raw is not None:
        return key, METRIC_WINDOWS.parse(raw)
    close_at(context, start_ms + METRIC_MINUTE_MS, start_ms)
    return key, empty(of, start_ms)


def close_at(context: Context, due_ms: int, start_ms: int) -> None:
    """Starts the timer that publishes the counts of the minute at `start_ms` as windows."""
    timers.start(context, due_ms, keys.METRIC_COUNT + keys.long(start_ms), Timer(metric_minute=start_ms))


def oldest_unpublished_ms(reader: Reader) -> int | None:
    """Returns the start of the oldest minute whose counts are not windows yet, or None."""
    found = reader.first(keys.METRIC_COUNT, keys.after(keys.METRIC_COUNT))
    return None if found is None else milliseconds(METRIC_WINDOWS.parse(found[1]).id.window_start)


def empty(of: Subject, start_ms: int) -> MetricWindow:
    """Returns a window with all metrics present and zero, because clients expect every field."""
    window = MetricWindow(id=of.id(start_ms))
    metrics = _metrics(window)
    metrics.SetInParent()
    for field in metrics.DESCRIPTOR.fields:
        if field.message_type is not None:
            getattr(metrics, field.name).SetInParent()
    return window


def add(total: MetricWindow, window: MetricWindow) -> None:
    """Adds the metrics of `window` to `total`, which has the same type."""
    metrics, more = _metrics(total), _metrics(window)
    for field in metrics.DESCRIPTOR.fields:
        timing: CountAndTiming = getattr(more, field.name)
        if timing.count:
            least, most, sum = timing.min_latency_ms, timing.max_latency_ms, timing.total_latency_ms
            _add(getattr(metrics, field.name), timing.count, least, most, sum)


_METRICS_FIELD = {WORKFLOW_METRIC: "workflow", TASK_METRIC: "task", QUOTA_USAGE_METRIC: "quota_usage"}


def _metrics(window: MetricWindow) -> Message:
    metrics: Message = getattr(window, _METRICS_FIELD[window.id.metric_type])
    return metrics


def _add(timing: CountAndTiming, count: int, least_ms: int, most_ms: int, sum_ms: int) -> None:
    """Adds samples to a timing. A latency of 0 ms does not count for the minimum."""
    timing.count += count
    if not (least_ms or most_ms or sum_ms):  # A call that finds a worker at once has two such changes.
        return
    if least_ms and not 0 < timing.min_latency_ms <= least_ms:
        timing.min_latency_ms = least_ms
    if most_ms > timing.max_latency_ms:
        timing.max_latency_ms = most_ms
    timing.total_latency_ms += sum_ms
