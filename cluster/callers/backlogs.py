"""Counts the tasks that wait in one replica's queues, for gateways whose idle tickets wait at other partitions."""

from collections.abc import Callable
from itertools import chain, islice
from typing import Final

from konik.statemachine.entry import QueueChanged
from konik.statemachine.runs.tasks import queue_pauses, revisions
from konik.statemachine.runs.tasks.task_sets import queue_prefix
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_DEFS, task_def_key
from konik.statemachine.storage.transaction import View

COUNTED_MAX: Final = 100
"""A longer queue is reported with this length, so that the cost of counting does not grow with it."""


class Backlog:
    """The waiting tasks that the workers of one revision of one TaskDef can serve."""

    def __init__(self, tenant: str, task_def: str, revision: int, report: Callable[[int], None]) -> None:
        self.tenant, self.report = tenant, report
        self.prefix, self._revision = queue_prefix(keys.TASK_QUEUE, tenant, task_def), revision
        self.task_def, _, self.queue = task_def.partition("/")
        self.tasks = 0
        """The number that was reported last."""

    def length_in(self, view: View) -> int:
        raw = view.get(task_def_key(self.tenant, self.task_def)) if self._revision > revisions.FIRST else None
        lanes = revisions.servable(view, TASK_DEFS.parse(raw) if raw else None, self.prefix, self._revision)
        return sum(1 for _ in islice(chain(*lanes), COUNTED_MAX))


class Backlogs:
    """The watched queues of one replica. They are counted between entries, and only after a change."""

    def __init__(self, view: Callable[[], View]) -> None:
        """`view` returns the state without the keys that a split has given to another partition."""
        self._view = view
        self._watched: dict[bytes, list[Backlog]] = {}
        """By the prefix of the queue's keys."""
        self._changed: dict[bytes, None] = {}
        """The watched queues that the current entry has changed."""

    def watch(self, backlog: Backlog) -> None:
        """Reports the backlog now and after each change, except while it stays empty."""
        self._watched.setdefault(backlog.prefix, []).append(backlog)
        self.count(backlog)

    def forget(self, backlog: Backlog) -> None:
        self._watched[backlog.prefix].remove(backlog)
        if not self._watched[backlog.prefix]:
            del self._watched[backlog.prefix]

    def on_change(self, change: QueueChanged) -> None:
        if change.prefix in self._watched:
            self._changed[change.prefix] = None
        elif not change.prefix:
            self._changed = dict.fromkeys(self._watched)

    def on_applied(self) -> None:
        """Reports at the end of an entry. Within it, a task often waits for a ticket that a later command offers."""
        if self._changed:
            changed, self._changed = self._changed, {}
            for prefix in changed:
                for backlog in self._watched.get(prefix, ()):
                    self.count(backlog)

    def on_snapshot_installed(self) -> None:
        self._changed = dict.fromkeys(self._watched)
        self.on_applied()

    def count(self, backlog: Backlog) -> None:
        """Reports the backlog. An unchanged number is reported too, because gateways subtract the tasks they get."""
        tasks = backlog.length_in(self._view())
        if tasks and queue_pauses.covers(
            queue_pauses.read(self._view(), backlog.tenant), backlog.task_def, backlog.queue
        ):
            tasks = 0
        if tasks or backlog.tasks:
            backlog.tasks = tasks
            backlog.report(tasks)
