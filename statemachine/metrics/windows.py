"""Publishes metric windows when their minute ends, and deletes them after the retention period."""

from itertools import islice

from konik.api.pb.enums_pb2 import QUOTA_USAGE_METRIC
from konik.api.pb.ids_pb2 import MetricWindowId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.metrics_pb2 import MetricWindow
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import METRIC_MINUTE_MS, METRIC_WINDOWS_KEPT_MS, METRIC_WINDOWS_PER_TRANSACTION_MAX
from konik.statemachine.metrics import counters, subject
from konik.statemachine.metrics.subject import Subject
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import METRIC_WINDOWS, metric_window_key
from konik.statemachine.timing import timers


@timers.on("metric_minute")
def _on_minute_ended(context: Context, start_ms: int, created_ms: int) -> None:
    """Turns a minute's counts into windows, and adds them to their tenants' totals. A later entry does any rest."""
    prefix = keys.METRIC_COUNT + keys.long(start_ms)
    counted = list(islice(context.txn.scan(prefix, keys.after(prefix)), METRIC_WINDOWS_PER_TRANSACTION_MAX))
    for key, raw in counted:
        context.txn.delete(key)
        window = METRIC_WINDOWS.parse(raw)
        context.enter(window.id.tenant_id.id)
        of = subject.of_window(context.tenant, window.id)
        context.save(METRIC_WINDOWS, metric_window_key(of.key, start_ms), window)
        _start_retention(context, start_ms, start_ms + METRIC_WINDOWS_KEPT_MS)
        if of.type != QUOTA_USAGE_METRIC:  # A tenant's quota already counts the use of its principals.
            _add_to_total(context, of.total, start_ms, window)
    if len(counted) == METRIC_WINDOWS_PER_TRANSACTION_MAX:
        context.enter("")
        counters.close_at(context, context.now_ms, start_ms)


def _add_to_total(context: Context, of: Subject, start_ms: int, window: MetricWindow) -> None:
    key = metric_window_key(of.key, start_ms)
    total = context.load(METRIC_WINDOWS, key) or counters.empty(of, start_ms)
    counters.add(total, window)
    context.save(METRIC_WINDOWS, key, total)


def _start_retention(context: Context, start_ms: int, due_ms: int) -> None:
    owner = keys.METRIC_WINDOW + keys.text(context.tenant) + keys.long(start_ms)
    timers.start(context, due_ms, owner, Timer(metric_retention=start_ms))


@timers.on("metric_retention")
def _on_retention_expired(context: Context, start_ms: int, created_ms: int) -> None:
    """Deletes the windows of one minute. A later entry does any rest."""
    prefix = indexes.metric_windows(context.tenant)
    of_minute = context.scan(prefix + keys.long(start_ms), prefix + keys.long(start_ms + METRIC_MINUTE_MS))
    old = list(islice(of_minute, METRIC_WINDOWS_PER_TRANSACTION_MAX))
    for _, id in old:
        of = subject.of_window(context.tenant, MetricWindowId.FromString(id))
        context.remove(METRIC_WINDOWS, metric_window_key(of.key, start_ms))
    if len(old) == METRIC_WINDOWS_PER_TRANSACTION_MAX:
        _start_retention(context, start_ms, context.now_ms)
