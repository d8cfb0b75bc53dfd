"""Runs the transactions of an entry. One that fails changes nothing, and the next one still runs."""

from collections.abc import Callable
from dataclasses import dataclass, field

from konik.statemachine import limits, version
from konik.statemachine.context import Context, Counted, Plans, size_refusal
from konik.statemachine.entry import Command
from konik.statemachine.feed import recording
from konik.statemachine.limits.budget import FuelBudget
from konik.statemachine.meta import internal_errors
from konik.statemachine.partitions import definitions, outbox
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routing
from konik.statemachine.values.work import WorkExceeded, too_much
from konik.statemachine.version.release import Release

_INTERNAL = "An unexpected internal error occurred; the log of the server has the details."

TOO_MUCH_WORK = too_much("the request or step")

_PROCESS_ERRORS = (MemoryError, OSError, version.UnknownVersion)
"""Errors of the process, not of one transaction. The node must stop before the entry counts as applied."""


@dataclass(slots=True)
class EntryProgress:
    """The progress of one entry.

    `used` counts the numbers that its transactions have taken for ids and queue positions. A rejected transaction keeps
    its numbers. One that met an internal error gives them back, because replicas may have failed at different points of
    it.

    `messages_left` is how many messages the current phase may still deliver, and `work` is what it has spent. `counted`
    collects the status changes for the metric windows. `writes` collects objects for the change feed, and is None if no
    subscription existed when the entry began.
    """

    index: int
    time_ms: int
    used: int = 0
    transactions: int = 0
    messages_left: int = 0
    counted: list[Counted] = field(default_factory=list)
    work: int = 0
    writes: recording.EntryWrites | None = None

    def begin_cause(self) -> None:
        if self.writes is not None:
            self.writes.begin_cause()

    def begin_phase(self) -> None:
        self.messages_left, self.work = limits.SENT_PER_ENTRY_MAX, 0


class Transactions:
    """Holds what all transactions share. `Machine` describes the arguments."""

    def __init__(
        self,
        view: View,
        report: Callable[[int, Command | None, Exception], None],
        fatal: tuple[type[Exception], ...],
        release: Release,
    ) -> None:
        self.view = view
        """A split or a snapshot replaces it, so do not keep it."""
        self.release = release
        self.plans = Plans()
        self.budget = FuelBudget()
        self.internal_errors = 0
        self.running: Context | None = None
        """The context of the transaction that is in progress."""
        self._report = report
        self.fatal: tuple[type[Exception], ...] = (*_PROCESS_ERRORS, *fatal)

    def context(
        self, progress: EntryProgress, tenant: str = "", principal: str = "", now_ms: int | None = None
    ) -> Context:
        """Returns the context of the entry's next transaction, by default at the entry's time."""
        ms = progress.time_ms if now_ms is None else now_ms
        return Context(
            self.view, self.plans, tenant, principal, ms, progress.index, progress.used, self.release, self.budget
        )

    def has_capacity(self, progress: EntryProgress) -> bool:
        """Whether the phase may do more work that no caller waits for. The rest is due at the next entry."""
        return progress.work <= limits.WORK_PER_PHASE_MAX or not version.WORK_LIMITS.is_active(self.view)

    def run_or_recover[M](
        self,
        progress: EntryProgress,
        context: Context,
        act: Callable[[Context, M], object],
        subject: M,
        otherwise: Callable[[Context, M, str], object] | None,
    ) -> Context:
        """Runs a transaction that has no caller, such as a timer or a message.

        If it is rejected, `otherwise` runs in a second transaction with the reason. That one may exceed the size limit
        a little, so that it can record the failure in an object that is full. If one step of a WfRun has needed too
        much work, the transaction is first repeated so that only this step fails (`Context.begin_step`).

        Returns the context of the transaction that committed, or an empty context if none did.
        """
        try:
            self.run(progress, context, act, subject)
            return context
        except Rejection as rejection:
            refusal, reason = rejection, rejection.message
        # A repetition needs a step to blame, and is not repeated itself.
        if isinstance(refusal.__cause__, WorkExceeded) and context.step and not context.failing_step:
            repeated = self.context(progress, context.tenant, now_ms=context.now_ms)
            repeated.failing_step = context.step
            return self.run_or_recover(progress, repeated, act, subject, otherwise)
        if otherwise is not None:
            context = self.context(progress, context.tenant, now_ms=context.now_ms)
            context.bytes_max += limits.RESERVE_BYTES
            try:
                self.run(progress, context, lambda context, subject: otherwise(context, subject, reason), subject)
                return context
            except Rejection as rejection:
                refusal = rejection
        if refusal.code is not Code.INTERNAL:  # An internal error has already been reported.
            self._report(progress.index, None, refusal)
        return self.context(progress, context.tenant, now_ms=context.now_ms)

    def run[M, T](self, progress: EntryProgress, context: Context, act: Callable[[Context, M], T], subject: M) -> T:
        """Runs `act` as one transaction. Raises Rejection if it was rolled back, also for an internal error."""
        progress.transactions += 1
        if progress.writes is not None:
            context.written = []
        self.running = context
        try:
            done = act(context, subject)
            context.flush()
            if context.redefined:
                definitions.record(context)
            if context.sent and context.routing is not routing.SINGLE:
                outbox.post(context)
        except (Rejection, WorkExceeded) as error:
            context.roll_back()
            progress.used = context.counter
            progress.work += context.work
            self._charge(context)
            if isinstance(error, WorkExceeded):
                raise size_refusal(self.view, TOO_MUCH_WORK) from error
            raise
        except Exception as error:
            context.roll_back()
            raise self.internal_error(progress, subject if isinstance(subject, Command) else None, error) from error
        finally:
            self.running = None
        context.commit()
        progress.used = context.counter
        progress.work += context.work
        if context.counted:
            progress.counted += context.counted
        if context.written and progress.writes is not None:
            progress.writes.add(context.written)
        if context.fuel:
            self._charge(context)
        return done

    def _charge(self, context: Context) -> None:
        """Charges the fuel spent to the budget. Skipped after an internal error, as `EntryProgress.used` explains."""
        self.budget.charge(context.tenant, context.fuel)
        context.fuel = 0

    def internal_error(self, progress: EntryProgress, command: Command | None, error: Exception) -> Rejection:
        """Records an internal error, and returns the Rejection for it. Re-raises `error` if it is fatal."""
        if isinstance(error, self.fatal):
            raise error
        self.internal_errors += 1
        internal_errors.note(self.view, progress.index, progress.transactions)
        self._report(progress.index, command, error)
        return Rejection(Code.INTERNAL, _INTERNAL)
