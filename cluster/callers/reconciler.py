"""Asks workers about the attempts that a broken stream may have lost. `runs/tasks/supervision.py` has the rule.

Every node asks on all streams that the worker has open there, so one working stream is enough.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.cluster.callers.cancellations import Notify
from konik.cluster.clock import Clock, Scheduler
from konik.statemachine import meta
from konik.statemachine.entry import Reconciliation
from konik.statemachine.runs.tasks import history, presence
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key
from konik.statemachine.storage.transaction import View

ARRIVAL_SECONDS = 2.0
"""How long attempts may take to arrive on the working streams. The worker would disown one that a question overtook."""

SLICE_BYTES_MAX: Final = 32 << 10
"""After reading this much of a worker's TaskRuns, the replica does other work."""

_Worker = tuple[str, bytes]
"""A tenant, and a `SharedPoll.worker`."""


class Reconciler:
    """The streams of one replica that have shared polls, by their worker."""

    def __init__(self, state: View, clock: Clock, scheduler: Scheduler) -> None:
        self._state = state
        self._clock = clock
        self._scheduler = scheduler
        self._streams: dict[_Worker, dict[object, Notify]] = {}
        self._changed_ms: dict[_Worker, int] = {}
        """When a connection has last started or ended, for each worker whose attempts are still to be read."""

    def subscribe(self, tenant: str, worker: bytes, on_expected: Notify) -> Callable[[], None]:
        """Calls `on_expected` with each attempt to ask about, until the returned function is called."""
        key = object()
        streams = self._streams.setdefault((tenant, worker), {})
        streams[key] = on_expected

        def unsubscribe() -> None:
            del streams[key]
            if not streams:
                del self._streams[tenant, worker]

        return unsubscribe

    def on_reconciliation(self, reconciliation: Reconciliation) -> None:
        worker = reconciliation.tenant, reconciliation.worker
        if reconciliation.attempts:
            self._ask(worker, reconciliation.attempts)
        elif worker in self._streams:
            is_scheduled = worker in self._changed_ms
            self._changed_ms[worker] = meta.now_ms(self._state)
            if not is_scheduled:
                self._schedule(worker)

    def _schedule(self, worker: _Worker) -> None:
        read = partial(self._read, worker, self._changed_ms[worker], presence.attempts_of(*worker), [])
        self._scheduler.call_at(self._clock.monotonic() + ARRIVAL_SECONDS, read)

    def _read(self, worker: _Worker, changed_ms: int, start: bytes, expected: list[HeldAttempt]) -> None:
        """Collects the attempts that were assigned until `changed_ms`, from the key `start` on, and then asks."""
        stop = keys.after(presence.attempts_of(*worker))
        size = 0
        while (found := self._state.first(start, stop)) is not None:
            if size >= SLICE_BYTES_MAX:
                self._scheduler.call_soon(partial(self._read, worker, changed_ms, start, expected))
                return
            start = found[0] + b"\0"
            id = TaskRunId.FromString(found[1])
            raw = self._state.get(task_run_key(worker[0], id)) or b""
            size += len(raw)
            task_run = TASK_RUNS.parse(raw)
            if task_run.status == TASK_RUNNING and milliseconds(task_run.attempts[-1].start_time) <= changed_ms:
                expected.append(HeldAttempt(task_run_id=id, attempt_number=history.latest_number(task_run)))
        self._ask(worker, expected)
        if self._changed_ms[worker] > changed_ms:
            self._schedule(worker)
        else:
            del self._changed_ms[worker]

    def _ask(self, worker: _Worker, attempts: Iterable[HeldAttempt]) -> None:
        for attempt in attempts:
            for on_expected in self._streams.get(worker, {}).values():
                on_expected(attempt)
