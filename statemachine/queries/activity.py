"""Current figures for a dashboard: the runs of the last hour."""

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from konik.api.pb.enums_pb2 import WORKFLOW_METRIC
from konik.api.pb.ids_pb2 import MetricWindowId
from konik.api.pb.metrics_pb2 import MetricWindow
from konik.api.pb.overview_pb2 import (
    CountRecentRunsRequest,
    RecentRuns,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.metrics import subject
from konik.statemachine.metrics.subject import Subject
from konik.statemachine.queries import incidents
from konik.statemachine.registry import query
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    METRIC_WINDOWS,
    metric_window_key,
    metric_windows_prefix,
)

_MINUTES: Final = 60


@query("CountRecentRuns", CountRecentRunsRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def count_recent_runs(reader: Reader, request: CountRecentRunsRequest) -> RecentRuns:
    """Unlike ListWfMetrics, it includes the current minute and adds up the versions of a WfSpec."""
    names = carriers.wf_specs(reader.txn, reader.tenant, request.wf_spec_name)
    minutes = [_minute(window) for name in names for window in _windows(reader, name)]
    failures = incidents.failure_times_ms(reader, request.wf_spec_name, first_minute_ms(reader.now_ms))
    counted = Counter(
        time_ms // limits.METRIC_MINUTE_MS for time_ms in islice(failures, limits.RECENT_FAILURES_COUNTED_MAX)
    )
    for number, count in counted.items():
        minutes.append(minute := RecentRuns.Minute(unresolved=count))
        set_timestamp(minute.start, number * limits.METRIC_MINUTE_MS)
    return by_minute(minutes, is_capped=next(failures, None) is not None)


def first_minute_ms(now_ms: int) -> int:
    """Returns the start of the oldest minute that counts as recent."""
    return max(0, now_ms - now_ms % limits.METRIC_MINUTE_MS - (_MINUTES - 1) * limits.METRIC_MINUTE_MS)


def by_minute(parts: Iterable[RecentRuns.Minute], *, is_capped: bool) -> RecentRuns:
    """Adds up the parts that have the same start."""
    minutes = dict[int, RecentRuns.Minute]()
    for part in parts:
        minute = minutes.setdefault(milliseconds(part.start), RecentRuns.Minute(start=part.start))
        minute.started += part.started
        minute.completed += part.completed
        minute.failed += part.failed
        minute.exceptions += part.exceptions
        minute.unresolved += part.unresolved
    return RecentRuns(minutes=[minute for _, minute in sorted(minutes.items())], is_capped=is_capped)


def _minute(window: MetricWindow) -> RecentRuns.Minute:
    counted = window.workflow
    return RecentRuns.Minute(
        start=window.id.window_start,
        started=counted.started.count,
        completed=counted.running_to_completed.count,
        failed=counted.running_to_error.count + counted.running_to_exception.count,
        exceptions=counted.running_to_exception.count,
    )


def _windows(reader: Reader, wf_spec: str) -> Iterator[MetricWindow]:
    """Yields the published windows of the last hour, and then the counts that are not published yet."""
    current_ms = reader.now_ms - reader.now_ms % limits.METRIC_MINUTE_MS
    first = keys.long(first_minute_ms(reader.now_ms))
    total = Subject(reader.tenant, WORKFLOW_METRIC)
    prefix = indexes.metric_windows(reader.tenant, wf_spec) if wf_spec else metric_windows_prefix(total.key)
    for _, raw in reader.scan(prefix + first, keys.after(prefix)):
        yield _indexed_window(reader, MetricWindowId.FromString(raw)) if wf_spec else METRIC_WINDOWS.parse(raw)
    of = subject.prefix(reader.tenant, WORKFLOW_METRIC, wf_spec)
    for start_ms in (current_ms - limits.METRIC_MINUTE_MS, current_ms):
        prefix = keys.METRIC_COUNT + keys.long(max(0, start_ms)) + of
        for _, raw in reader.scan(prefix, keys.after(prefix)):
            yield METRIC_WINDOWS.parse(raw)


def _indexed_window(reader: Reader, id: MetricWindowId) -> MetricWindow:
    key = metric_window_key(subject.of_window(reader.tenant, id).key, milliseconds(id.window_start))
    return reader.load_existing(METRIC_WINDOWS, key)
