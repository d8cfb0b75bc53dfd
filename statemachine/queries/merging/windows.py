"""Merges metric windows. Each partition counts its own status changes, so the windows of one minute are added up."""

from collections.abc import Callable, Iterable
from typing import Any

from google.protobuf.message import Message

from konik.api.pb.metrics_pb2 import MetricsList, MetricWindow, MetricWindowIdList
from konik.api.pb.overview_pb2 import RecentRuns
from konik.statemachine.context import Reader
from konik.statemachine.limits import METRIC_WINDOWS_LISTED_MAX
from konik.statemachine.metrics import counters
from konik.statemachine.queries import activity, metric_sums, metrics
from konik.statemachine.queries.merging import pages
from konik.statemachine.queries.merging.merge import Merge, Shares, Unsettled
from konik.statemachine.queries.shared.pagination import ShareReader
from konik.statemachine.rejection import Code
from konik.statemachine.storage.encoding import milliseconds


def listed(handler: Callable[[Reader, Any], MetricsList]) -> Merge:
    """Returns the Merge of a query that lists the windows of one subject."""

    def combine(shares: Shares) -> MetricsList:
        earliest_ms = metrics.earliest_ms(shares.request, shares.now_ms)
        windows = [window for window in _added_up(shares) if _start_ms(window) >= earliest_ms]
        return MetricsList(windows=_complete(shares, windows[:METRIC_WINDOWS_LISTED_MAX]))

    return Merge(combine, lambda reader, request: _collect(reader, handler(reader, request).windows))


def summed(
    windows_of: Callable[[Reader, Any], list[MetricWindow]],
    period_of: Callable[[Any, int], range],
    total: Callable[[Any, range, list[MetricWindow]], Message],
) -> Merge:
    """Returns the Merge of a query that sums a period. Means cannot be merged, so a share has the windows."""

    def combine(shares: Shares) -> Message:
        period = period_of(shares.request, shares.now_ms)
        windows = [window for window in _added_up(shares) if _start_ms(window) in period]
        return total(shares.request, period, _complete(shares, windows))

    return Merge(combine, lambda reader, request: _collect(reader, windows_of(reader, request)))


def _collect_one(reader: ShareReader, request: Any) -> None:
    _note_unpublished(reader)  # The handler raises for a missing window, which may be about to be published.
    reader.share.rows.append(metrics.get_metric_window(reader, request).SerializeToString())


ONE = Merge(lambda shares: _complete(shares, _added_up(shares))[0], _collect_one, absent=Code.NOT_FOUND)

TASK_SUMS = summed(metric_sums.task_windows, metric_sums.task_period, metric_sums.task_sums)
WF_SUMS = summed(metric_sums.wf_windows, metric_sums.wf_period, metric_sums.wf_sums)


def search(shares: Shares) -> Message:
    """Merges the ids of windows. With `latest_only`, a partition's latest minute may be older than another's."""
    latest = max(share.start for share in shares.each)
    page: Message = pages.page_of(
        shares._replace(each=[share for share in shares.each if share.start == latest]), MetricWindowIdList
    )
    return page


def recent_runs(shares: Shares) -> RecentRuns:
    first_ms = activity.first_minute_ms(shares.now_ms)
    answers = [RecentRuns.FromString(share.response) for share in shares.each]
    minutes = (minute for answer in answers for minute in answer.minutes if milliseconds(minute.start) >= first_ms)
    return activity.by_minute(minutes, is_capped=any(answer.is_capped for answer in answers))


def _collect(reader: ShareReader, windows: Iterable[MetricWindow]) -> None:
    reader.share.rows.extend(window.SerializeToString() for window in windows)
    _note_unpublished(reader)


def _note_unpublished(reader: ShareReader) -> None:
    if (unpublished_ms := counters.oldest_unpublished_ms(reader)) is not None:
        reader.share.unpublished_ms = unpublished_ms


def _added_up(shares: Shares) -> list[MetricWindow]:
    """Returns one window for each minute, oldest first."""
    totals = dict[int, MetricWindow]()
    for share in shares.each:
        for window in map(MetricWindow.FromString, share.rows):
            if (total := totals.setdefault(_start_ms(window), window)) is not window:
                counters.add(total, window)
    return [totals[start_ms] for start_ms in sorted(totals)]


def _complete(shares: Shares, windows: list[MetricWindow]) -> list[MetricWindow]:
    """Returns the windows. Raises Unsettled if one partition has published a minute and another has not yet."""
    for partition, share in enumerate(shares.each):
        if windows and share.HasField("unpublished_ms") and share.unpublished_ms <= _start_ms(windows[-1]):
            raise Unsettled(partition, "it has not yet published its metrics of the last minute")
    return windows


def _start_ms(window: MetricWindow) -> int:
    return milliseconds(window.id.window_start)
