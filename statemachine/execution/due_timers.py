"""Fires the timers that are due at an entry's time, and then one batch of background work."""

from collections.abc import Callable, Iterator
from functools import partial

from konik.api.pb.internal_pb2 import Timer
from konik.statemachine.context import Context
from konik.statemachine.entry import TransactionOutput
from konik.statemachine.execution.deliveries import Deliveries
from konik.statemachine.execution.transactions import EntryProgress, Transactions
from konik.statemachine.partitions import restores
from konik.statemachine.runs import dispatch
from konik.statemachine.timing import batches, timers


class DueTimers:
    def __init__(
        self,
        transactions: Transactions,
        deliveries: Deliveries,
        handle: Callable[[EntryProgress, Context, Timer], None],
    ) -> None:
        self._handle = handle
        self._transactions = transactions
        self._deliveries = deliveries

    def fire(self, progress: EntryProgress) -> Iterator[TransactionOutput]:
        progress.begin_phase()
        start, batch = timers.RANGE[0], None
        while (
            self._transactions.has_capacity(progress)
            and (found := timers.first(self._transactions.view, progress.time_ms, start)) is not None
            and not restores.is_paused(self._transactions.view)
        ):
            key, timer = found
            if timer.batch_attempt:
                start, batch = key + b"\0", batch or found
            else:
                yield from self._fire(progress, key, timer, timers.due_of(key), _on_timer_failed)
        if batch is not None and self._transactions.has_capacity(progress):
            key, timer = batch
            on_failed = partial(batches.on_failed, timers.owner_of(key))
            yield from self._fire(progress, key, timer, progress.time_ms, on_failed)

    def _fire(
        self,
        progress: EntryProgress,
        key: bytes,
        timer: Timer,
        now_ms: int,
        on_failed: Callable[[Context, Timer, str], None],
    ) -> Iterator[TransactionOutput]:
        timers.take(self._transactions.view, key)
        progress.begin_cause()
        context = self._transactions.context(progress, timer.tenant, now_ms=now_ms)
        context = self._transactions.run_or_recover(
            progress, context, partial(self._handle, progress), timer, on_failed
        )
        yield TransactionOutput(None, None, tuple(context.effects))
        yield from self._deliveries.deliver(progress, context)


def _on_timer_failed(context: Context, timer: Timer, reason: str) -> None:
    """Fails the WfRun that waits for a failed timer. Timers are not retried, so it would wait forever."""
    wf_run_id = timers.wf_run_of(timer)
    if wf_run_id is not None:
        dispatch.fail(context, wf_run_id, reason)
