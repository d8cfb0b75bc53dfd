"""Notifies workers when a workflow cancels one of their running attempts.

Every node notifies all streams that the attempt's worker has open for that task. The worker therefore learns of the
cancellation even if the replica that delivered the attempt is gone.
"""

from collections.abc import Callable, Iterable

from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.statemachine.entry import Cancellation
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key
from konik.statemachine.storage.transaction import View

Notify = Callable[[HeldAttempt], None]

Held = Callable[[], Iterable[HeldAttempt]]
"""Returns the attempts that a worker may be running."""

_Worker = tuple[str, str, str]
"""The tenant, the name of the TaskDef, and the worker's id."""


class Cancellations:
    """The Work streams of one replica, indexed by worker."""

    def __init__(self, state: View) -> None:
        self._state = state
        self._streams: dict[_Worker, set[Notify]] = {}

    def follow(self, tenant: str, task_def: str, worker_id: str, held: Held, notify: Notify) -> Callable[[], None]:
        """Like `subscribe`, but first calls `notify` for the held attempts that are already cancelled."""
        for attempt in self.among(tenant, task_def, held()):
            notify(attempt)
        return self.subscribe(tenant, task_def, worker_id, notify)

    def subscribe(self, tenant: str, task_def: str, worker_id: str, notify: Notify) -> Callable[[], None]:
        """Calls `notify` for each attempt of the worker that is cancelled. Returns a function that unsubscribes."""
        worker = tenant, task_def, worker_id
        self._streams.setdefault(worker, set()).add(notify)

        def unsubscribe() -> None:
            self._streams[worker].remove(notify)
            if not self._streams[worker]:
                del self._streams[worker]

        return unsubscribe

    def among(self, tenant: str, task_def: str, held: Iterable[HeldAttempt]) -> list[HeldAttempt]:
        """Returns the attempts that are already cancelled. A worker that reconnects may have missed them."""
        found = ((each, self._task_run(tenant, each.task_run_id)) for each in held)
        return [each for each, task_run in found if task_run.cancelled and task_run.task_def_id.name == task_def]

    def on_cancellation(self, cancellation: Cancellation) -> None:
        if not self._streams:
            return
        id = TaskRunId.FromString(cancellation.task_run_id)
        task_run = self._task_run(cancellation.tenant, id)
        for attempt in task_run.attempts[-1:]:
            for notify in self._streams.get(
                (cancellation.tenant, task_run.task_def_id.name, attempt.task_worker_id), ()
            ):
                notify(HeldAttempt(task_run_id=id, attempt_number=cancellation.attempt_number))

    def _task_run(self, tenant: str, id: TaskRunId) -> TaskRun:
        """Returns the TaskRun, or an empty message if it does not exist."""
        return TASK_RUNS.parse(self._state.get(task_run_key(tenant, id)) or b"")
