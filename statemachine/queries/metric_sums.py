"""Sums of the one-minute metric windows over five minutes, two hours or a day. Without windows, all sums are 0."""

from collections.abc import Sequence
from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import DAYS_1, HOURS_2, MINUTES_5, TASK_METRIC, WORKFLOW_METRIC, MetricsWindowLength
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.metrics_pb2 import (
    CountAndTiming,
    MetricWindow,
    TaskDefMetrics,
    TaskDefMetricsQueryRequest,
    WfSpecMetrics,
    WfSpecMetricsQueryRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine.context import Reader
from konik.statemachine.limits import METRIC_MINUTE_MS, TIME_MS_MAX
from konik.statemachine.metrics.subject import Subject
from konik.statemachine.queries.shared.lookups import require_natural
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import METRIC_WINDOWS, metric_window_key

_MINUTES: Final = {MINUTES_5: 5, HOURS_2: 2 * 60, DAYS_1: 24 * 60}


@query("GetTaskDefMetricsWindow", TaskDefMetricsQueryRequest, (ACL_WORKFLOW, READ))
def get_task_def_metrics_window(reader: Reader, request: TaskDefMetricsQueryRequest) -> TaskDefMetrics:
    """Sums the attempts of one TaskDef, or of the whole tenant. Raises INVALID_ARGUMENT for an invalid period."""
    return task_sums(request, task_period(request, reader.now_ms), task_windows(reader, request))


def task_period(request: TaskDefMetricsQueryRequest, now_ms: int) -> range:
    return _period(request, request.window_type, now_ms)


def task_windows(reader: Reader, request: TaskDefMetricsQueryRequest) -> list[MetricWindow]:
    of = Subject(reader.tenant, TASK_METRIC, request.task_def_name)
    return _windows(reader, of, task_period(request, reader.now_ms))


def task_sums(request: TaskDefMetricsQueryRequest, period: range, windows: list[MetricWindow]) -> TaskDefMetrics:
    minutes = [window.task for window in windows]
    started = [minute.taskattempt_scheduled_to_running for minute in minutes]
    completed = [minute.taskattempt_running_to_success for minute in minutes]
    return TaskDefMetrics(
        task_def_id=TaskDefId(name=request.task_def_name),
        window_start=_start(period),
        type=request.window_type,
        total_scheduled=sum(minute.taskattempt_pending_to_scheduled.count for minute in minutes),
        total_started=_count(started),
        total_completed=_count(completed),
        total_errored=sum(
            minute.taskattempt_running_to_error.count + minute.taskattempt_running_to_exception.count
            for minute in minutes
        ),
        schedule_to_start_max=_longest_ms(started),
        schedule_to_start_avg=_mean_ms(started),
        start_to_complete_max=_longest_ms(completed),
        start_to_complete_avg=_mean_ms(completed),
    )


@query("GetWfSpecMetricsWindow", WfSpecMetricsQueryRequest, (ACL_WORKFLOW, READ), "wf_spec_id")
def get_wf_spec_metrics_window(reader: Reader, request: WfSpecMetricsQueryRequest) -> WfSpecMetrics:
    """Sums the WfRuns of one version of a WfSpec, or of the whole tenant.

    Raises INVALID_ARGUMENT for an invalid period, and NOT_FOUND for a negative version.
    """
    windows = wf_windows(reader, request)
    return wf_sums(request, wf_period(request, reader.now_ms), windows)


def wf_period(request: WfSpecMetricsQueryRequest, now_ms: int) -> range:
    return _period(request, request.window_length, now_ms)


def wf_windows(reader: Reader, request: WfSpecMetricsQueryRequest) -> list[MetricWindow]:
    spec = request.wf_spec_id
    require_natural(spec.major_version, spec.revision)
    of = Subject(reader.tenant, WORKFLOW_METRIC, spec.name, spec.major_version, spec.revision)
    return _windows(reader, of if spec.name else of.total, wf_period(request, reader.now_ms))


def wf_sums(request: WfSpecMetricsQueryRequest, period: range, windows: list[MetricWindow]) -> WfSpecMetrics:
    minutes = [window.workflow for window in windows]
    completed = [minute.running_to_completed for minute in minutes]
    return WfSpecMetrics(
        wf_spec_id=request.wf_spec_id,
        window_start=_start(period),
        type=request.window_length,
        total_started=sum(minute.started.count for minute in minutes),
        total_completed=_count(completed),
        total_errored=sum(minute.running_to_error.count + minute.running_to_exception.count for minute in minutes),
        start_to_complete_max=_longest_ms(completed),
        start_to_complete_avg=_mean_ms(completed),
    )


def _period(
    request: TaskDefMetricsQueryRequest | WfSpecMetricsQueryRequest, length: MetricsWindowLength, now_ms: int
) -> range:
    """Returns the milliseconds of the period of that length that contains the request's time."""
    if length not in _MINUTES:
        raise invalid(f"{length} is not a window length; use one of {', '.join(MetricsWindowLength.keys())}")
    time_ms = milliseconds(request.window_start) if request.HasField("window_start") else now_ms
    if not 0 <= time_ms <= TIME_MS_MAX:
        raise invalid("window_start must lie between the years 1970 and 9999")
    length_ms = _MINUTES[length] * METRIC_MINUTE_MS
    start_ms = time_ms - time_ms % length_ms
    return range(start_ms, start_ms + length_ms)


def _windows(reader: Reader, of: Subject, period: range) -> list[MetricWindow]:
    found = reader.scan(metric_window_key(of.key, period.start), metric_window_key(of.key, period.stop))
    return [METRIC_WINDOWS.parse(raw) for _, raw in found]


def _start(period: range) -> Timestamp:
    start = Timestamp()
    set_timestamp(start, period.start)
    return start


def _count(timings: Sequence[CountAndTiming]) -> int:
    return sum(timing.count for timing in timings)


def _longest_ms(timings: Sequence[CountAndTiming]) -> int:
    return max((timing.max_latency_ms for timing in timings), default=0)


def _mean_ms(timings: Sequence[CountAndTiming]) -> int:
    return sum(timing.total_latency_ms for timing in timings) // max(1, _count(timings))
