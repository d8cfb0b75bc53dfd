"""Notifies workers when a workflow cancels one of their running attempts, or when one is overdue.

Every node notifies all streams that the attempt's worker has open for that task. The worker therefore learns of the
cancellation even if the replica that delivered the attempt is gone.
"""

from collections.abc import Callable, Collection, Iterable
from typing import NamedTuple

from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.statemachine.entry import Cancellation, Overdue
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key
from konik.statemachine.storage.transaction import View

Notify = Callable[[HeldAttempt], None]

Held = Callable[[], Iterable[HeldAttempt]]
"""Returns the attempts that a worker may be running."""


class Notices(NamedTuple):
    """The callbacks of a stream with shared polls. Each is named after its field of WorkResponse."""

    on_cancelled: Notify = lambda attempt: None
    on_overdue: Notify = lambda attempt: None
    on_expected: Notify = lambda attempt: None


class Subscriber(NamedTuple):
    """One stream of a worker. It learns only of the TaskDefs that it may poll."""

    task_defs: Collection[str]
    on_cancelled: Notify
    on_overdue: Notify = lambda attempt: None
    worker: bytes | None = None
    """See `SharedPoll.worker`. Processes can share an id, and only the one with an attempt may confirm its end."""


class Cancellations:
    """The Work streams of one replica, indexed by their tenant and their worker's id."""

    def __init__(self, state: View) -> None:
        self._state = state
        self._streams: dict[tuple[str, str], dict[object, Subscriber]] = {}

    def follow(self, tenant: str, task_def: str, worker_id: str, held: Held, notify: Notify) -> Callable[[], None]:
        """Like `subscribe`, for the stream of one TaskDef."""
        return self.subscribe(tenant, worker_id, held, Subscriber((task_def,), notify))

    def subscribe(self, tenant: str, worker_id: str, held: Held, subscriber: Subscriber) -> Callable[[], None]:
        """Notifies the subscriber until the returned function is called.

        It first gets the held attempts that are already cancelled, which a worker that reconnects may have missed.
        """
        for attempt in held():
            task_run = self._task_run(tenant, attempt.task_run_id)
            if task_run.task_def_id.name in subscriber.task_defs:
                if task_run.cancelled or any(each.is_superseded for each in task_run.attempts[-1:]):
                    subscriber.on_cancelled(_notice(task_run, attempt.attempt_number))
        worker, key = (tenant, worker_id), object()
        self._streams.setdefault(worker, {})[key] = subscriber

        def unsubscribe() -> None:
            del self._streams[worker][key]
            if not self._streams[worker]:
                del self._streams[worker]

        return unsubscribe

    def on_cancellation(self, cancellation: Cancellation) -> None:
        if not self._streams:
            return
        id = TaskRunId.FromString(cancellation.task_run_id)
        task_run = self._task_run(cancellation.tenant, id)
        for attempt in task_run.attempts[-1:]:
            for each in self._streams.get((cancellation.tenant, attempt.task_worker_id), {}).values():
                if task_run.task_def_id.name not in each.task_defs:
                    continue
                if not isinstance(cancellation, Overdue):
                    each.on_cancelled(_notice(task_run, cancellation.attempt_number))
                elif attempt.worker == each.worker:
                    each.on_overdue(_notice(task_run, cancellation.attempt_number))

    def _task_run(self, tenant: str, id: TaskRunId) -> TaskRun:
        """Returns the TaskRun, or an empty message if it does not exist."""
        return TASK_RUNS.parse(self._state.get(task_run_key(tenant, id)) or b"")


def _notice(task_run: TaskRun, number: int) -> HeldAttempt:
    is_killed = any(each.is_killed for each in task_run.attempts[-1:])
    return HeldAttempt(task_run_id=task_run.id, attempt_number=number, is_killed=is_killed)
