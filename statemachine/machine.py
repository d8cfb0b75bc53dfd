"""The replicated state machine: it applies log entries, and yields results and effects.

The same log gives the same bytes, so there is no clock, randomness or I/O here. Time comes from the entries, ids come
from their indexes, and the caller provides the state as a `View`.

An entry is applied as a sequence of transactions, one for each timer, command and message. This module has their
order, and `execution/` runs them.
"""

import operator
import weakref
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import islice

from konik.api.packages import import_modules_of
from konik.statemachine import dedup, limits, meta, version
from konik.statemachine.commands import security
from konik.statemachine.commands.recovery_reviews import rounds
from konik.statemachine.context import Analyser, Reader
from konik.statemachine.entry import (
    Batch,
    Command,
    Delivery,
    Effect,
    Process,
    Result,
    TransactionOutput,
    rejected,
)
from konik.statemachine.execution.calls import CallRunner
from konik.statemachine.execution.deliveries import Deliveries
from konik.statemachine.execution.due_timers import DueTimers
from konik.statemachine.execution.transactions import TOO_MUCH_WORK, EntryProgress, Transactions
from konik.statemachine.feed import recording, subscriptions
from konik.statemachine.limits import budget
from konik.statemachine.metrics import counters
from konik.statemachine.metrics.failing_tasks import FailingTasks
from konik.statemachine.partitions import homes, restores
from konik.statemachine.rejection import Code, RefusalTag, Rejection
from konik.statemachine.runs.events import unbuilt_events
from konik.statemachine.runs.events.unbuilt_events import OpenQuestion
from konik.statemachine.runs.permits import sweeps
from konik.statemachine.runs.tasks import queue
from konik.statemachine.splits import phases
from konik.statemachine.splits.views import SplitViews
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View
from konik.statemachine.straight.path import OnError, StraightPath
from konik.statemachine.timing import batches, timers
from konik.statemachine.topology import routing
from konik.statemachine.values.work import WorkExceeded
from konik.statemachine.version.release import THIS, Release

# A replica that lacked one command, timer or step would compute other bytes.
import_modules_of("konik.statemachine")
timers.require_all()
homes.require_all()


class Machine:
    """Applies entries to a view, and answers queries from it.

    An unexpected exception is an internal error: its transaction is rolled back, and the next one runs. `report` is
    then called with the entry's index, the command (None for a timer or message) and the exception. It must not change
    the state.

    `fatal` lists further exceptions that mean that the process itself has failed, such as storage errors. They
    propagate from `apply`, as does any exception during a commit.

    With `straight`, common transitions take the straight path. It gives the same writes and outputs as the general
    path, so the replicas of a partition need not agree on it.
    """

    def __init__(
        self,
        view: View,
        report: Callable[[int, Command | None, Exception], None],
        fatal: tuple[type[Exception], ...] = (),
        release: Release = THIS,
        *,
        straight: bool = True,
        on_straight_error: OnError | None = None,
    ) -> None:
        """Raises UnknownVersion if the state needs a later release."""
        version.check(version.active(view), release.known, "the state")
        self._split = SplitViews(view)
        self._transactions = Transactions(self._split.current, report, fatal, release)
        weakref.finalize(self, self._transactions.plans.drop_all)
        self.changes = Counter[str]()
        """Status changes of WfRuns, TaskRuns and attempts since this process started.

        The keys are field names of WfMetrics and TaskMetrics.
        """
        self.failing_tasks = FailingTasks()
        self.near_limits = self._transactions.plans.near_limits
        self.paths = Counter[tuple[str, str]]()
        """Commands, timers and ordinary wake-ups since this process started, by method or kind, and by reason.

        The reason says why the general path was taken. It is empty for the straight path.
        """
        path = StraightPath(self._transactions, self.paths, on_straight_error, is_on=straight)
        self._deliveries = Deliveries(self._transactions, path.receiver)
        self._timers = DueTimers(self._transactions, self._deliveries, path.fire)
        self._calls = CallRunner(self._transactions, self._deliveries, path.run)

    @property
    def internal_errors(self) -> int:
        """The number of transactions that have failed with an internal error since this process started."""
        return self._transactions.internal_errors

    @property
    def time_ms(self) -> int:
        """The time of the last applied entry, in milliseconds since the epoch."""
        return meta.now_ms(self._transactions.view)

    @property
    def term(self) -> int:
        """The Raft term of the last leader whose first entry is applied."""
        return meta.term(self._transactions.view)

    @property
    def version(self) -> int:
        """The active state machine version. Each entry carries the version that was active on its leader."""
        return version.active(self._transactions.view)

    @property
    def routing(self) -> routing.Routing:
        """The latest routing table that this partition knows."""
        return self._transactions.plans.routing(self._transactions.view)

    @property
    def view(self) -> View:
        """The state as commands and queries see it. After a split, it lacks the other half's keys. Do not keep it."""
        return self._transactions.view

    @property
    def can_suspend(self) -> bool:
        """Whether the caller may answer queries and finish checkpoints at this yield point. See `yielding.py`.

        A query would cache a definition that the transaction is replacing, and a checkpoint ends the view's scans.
        """
        context = self._transactions.running
        return context is not None and not context.redefined and not context.txn.open_scans

    def next_due_ms(self) -> int | None:
        """Returns the entry time at which a timer, a deferred message or a split needs the next entry, or None."""
        if self._deliveries.first_deferred() is not None:
            return self.time_ms
        found = timers.first(self._transactions.view)
        if found is None or restores.is_paused(self._transactions.view):
            return self._split.due_ms or None
        return min(timers.due_of(found[0]), self._split.due_ms or limits.TIME_MS_MAX)

    def open_questions(self, start: bytes, most: int) -> list[OpenQuestion]:
        """Returns the questions about webhooks' events, from a key of their table on."""
        return list(islice(unbuilt_events.open_questions(self._transactions.view, start), most))

    def begin_term(self, index: int, raft_term: int) -> None:
        """Applies entry `index`, the first of a new leader's term, which drops all tickets of earlier terms."""
        if raft_term <= self.term:
            raise AssertionError(f"term {raft_term} begins after term {self.term}")
        is_recovered = raft_term - self.term >= limits.RECOVERY_TERMS_MIN
        self._transactions.view.put(meta.TERM_KEY, keys.long(raft_term))
        progress = EntryProgress(index, self.time_ms)
        context = self._transactions.context(progress)
        self._transactions.run_or_recover(progress, context, lambda context, _: queue.drop_all(context), None, None)
        if is_recovered:
            for review in (sweeps.on_recovered, rounds.on_recovered):
                context = self._transactions.context(progress)
                self._transactions.run_or_recover(
                    progress, context, lambda context, start: start(context), review, None
                )

    def apply(self, index: int, entry: Batch) -> Iterator[TransactionOutput]:
        """Applies one entry, and yields between its transactions.

        The caller may do other work between two outputs, or while it `can_suspend`, but must not start another entry.
        The order is:

        1. Timers that are due at the entry's time fire, and then one batch of background work.
        2. Messages that earlier entries deferred are delivered.
        3. The commands run in order, each followed by the messages that it caused.
        4. The entry's status changes are added to the metric windows.
        5. Its changes are appended to the subscriptions of the change feed.
        6. A split takes its next step, if one is due.
        """
        transactions, view = self._transactions, self._transactions.view
        version.check(entry.version, transactions.release.known, f"entry {index}")
        # Every batch writes the time below, so only the first one finds none.
        if view.get(meta.TIME_KEY) is None:
            security.write_initial_state(view, entry.time_ms)
        now_ms = self.time_ms
        if entry.time_ms < now_ms:
            raise AssertionError(f"time decreases at entry {index}: from {now_ms} to {entry.time_ms}")
        view.put(meta.TIME_KEY, keys.long(entry.time_ms))
        if entry.outage_end_ms:
            view.put(meta.OUTAGE_END_KEY, keys.long(entry.outage_end_ms))
        for floor in entry.floors:
            dedup.raise_floor(view, floor)
        if version.TENANT_ACTIVITY.is_in(entry.version):
            budget.note_tenants(view, entry.commands, entry.time_ms)
        batches.note_load(view, entry.commands, entry.time_ms)
        progress = EntryProgress(index, entry.time_ms)
        if subscriptions.exist(view, transactions.plans):
            progress.writes = recording.EntryWrites()
        transactions.budget.begin_phase()
        yield from self._timers.fire(progress)
        yield from self._deliveries.deliver_deferred(progress)
        progress.begin_phase()
        transactions.budget.begin_phase()
        results = dedup.Results(transactions.view, entry.time_ms)
        for command in entry.commands:
            transactions.budget.begin_command()
            progress.begin_cause()
            yield from self._calls.run(progress, command, results)
        results.flush()
        if progress.counted:
            self.changes.update([change for _, change, _ in progress.counted])
            self.failing_tasks.add(progress.counted)
            context = transactions.context(progress)
            transactions.run_or_recover(progress, context, counters.record, progress.counted, None)
            yield TransactionOutput(None, None, ())
        if progress.writes is not None and progress.writes.by_tenant:
            writes, progress.writes = progress.writes, None
            context = transactions.context(progress)
            context = transactions.run_or_recover(progress, context, recording.record, writes, None)
            yield TransactionOutput(None, None, tuple(context.effects))
        if self._split.is_active():
            yield from self._step_split(progress)

    def replaced(self) -> None:
        """Drops caches after a snapshot has replaced the state. Raises UnknownVersion if it needs a later release."""
        version.check(self.version, self._transactions.release.known, "the state that was received")
        self._transactions.plans.clear()
        self._transactions.plans.drop_all()
        self._split = SplitViews(self._split.stored)
        self._transactions.view = self._split.current
        self._deliveries.may_have_deferred = True

    def authorise(self, method: str, tenant: str, principal: str, request: bytes | None) -> None:
        """Raises Rejection if the current state does not allow the principal to make this request in this tenant.

        `request` is None when a stream is being opened. The permission for any one name is then enough. An empty
        request names no subject, so it needs the permission for all names.
        """
        self._calls.admit(method, tenant, principal, request, checks_slot=bool(request))

    def narrowed(self, method: str, tenant: str, principal: str, request: bytes) -> str:
        """Returns the packed identity that an authorised command carries into the log. Raises Rejection."""
        return self._calls.narrowed(method, tenant, principal, request)

    def query(
        self,
        method: str,
        tenant: str,
        principal: str,
        request: bytes,
        through: View | None = None,
        *,
        last_first: bool = False,
        share: bool = False,
        is_overdue: Callable[[], bool] = lambda: False,
        clock_ms: int = 0,
        analyse: Analyser = operator.call,
    ) -> Result:
        """Authorises a query, and answers it from the current state. The name of a command stands for its survey.

        If `through` is given, the answer is read from that view instead. `last_first` reverses the order of a search,
        which is oldest first for most searches. A search may end its page early once `is_overdue` returns True.
        With `share`, the answer is this partition's Share of a query that needs all partitions.
        """
        try:
            self._calls.admit(method, tenant, principal, request, checks_slot=True)
            view = self._transactions.view if through is None else self._split.without_foreign(through)
            reader = Reader(
                view,
                self._transactions.plans,
                tenant,
                principal,
                self.time_ms,
                self._transactions.release,
                last_first=last_first,
                is_overdue=is_overdue,
            )
            reader.lag_ms, reader.analyse = max(0, clock_ms - reader.now_ms), analyse
            return self._calls.query(method, request, reader, share=share)
        except Rejection as rejection:
            return rejected(rejection)
        except WorkExceeded:
            return Result(Code.RESOURCE_EXHAUSTED, TOO_MUCH_WORK, RefusalTag.TOO_LARGE.value)

    def undelivered(self, node: str, nonce: bytes) -> list[Delivery]:
        """Returns the attempts that are assigned to the process's tickets and not confirmed as delivered.

        A node needs this after it has installed a snapshot, because it skipped the entries that assigned them.
        """
        return queue.undelivered(self._transactions.context(EntryProgress(0, self.time_ms)), Process(node, nonce))

    def _step_split(self, progress: EntryProgress) -> Iterator[TransactionOutput]:
        """Runs a split's step on the stored state, with nothing hidden, and switches to the view of its phase."""
        effects: tuple[Effect, ...] = ()
        if (split := self._split.take_due(progress.time_ms)) is not None:
            self._transactions.view = self._split.stored
            context = self._transactions.context(progress)
            context = self._transactions.run_or_recover(progress, context, phases.step, split, phases.on_step_failed)
            effects = tuple(context.effects)
        self._split.refresh()
        self._transactions.view = self._split.current
        yield TransactionOutput(None, None, effects)
