"""The replicated state machine: it applies log entries, and yields results and effects.

The same log gives the same bytes, so there is no clock, randomness or I/O here. Time comes from the entries, ids come
from their indexes, and the caller provides the state as a `View`.

An entry is applied as a sequence of transactions, one for each timer, command and message. A transaction that fails
changes nothing, and the next one still runs.
"""

import importlib
import pkgutil
from bisect import insort
from collections import Counter, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import TypeVar

from google.protobuf.message import Message

from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import (
    budget,
    commands,
    dedup,
    engines,
    internal_errors,
    limits,
    messages,
    meta,
    metrics,
    queries,
    runs,
    version,
)
from konik.statemachine.budget import FuelBudget
from konik.statemachine.commands import security
from konik.statemachine.commands.reviews import rounds
from konik.statemachine.context import Context, Counted, Plans, Reader, Sent
from konik.statemachine.entry import (
    Accepted,
    Batch,
    Command,
    Delivery,
    Effect,
    Process,
    Result,
    TransactionOutput,
    ok,
    refused,
    rejected,
)
from konik.statemachine.feed import recording, subscriptions
from konik.statemachine.metrics import counters
from konik.statemachine.partitions import definitions, homes, outbox
from konik.statemachine.queries.merging import merges
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.registry import SURVEYS, Kind, Method, StoredAnswer
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.release import THIS, Release
from konik.statemachine.requests import Requests
from konik.statemachine.runs import dispatch
from konik.statemachine.runs.permits import sweeps
from konik.statemachine.runs.tasks import queue
from konik.statemachine.security import access, audit
from konik.statemachine.security.subject import name_of
from konik.statemachine.splits import phases
from konik.statemachine.splits.views import SplitViews
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFERRED
from konik.statemachine.storage.transaction import View
from konik.statemachine.timing import batches, timers
from konik.statemachine.topology import routes, routing
from konik.statemachine.values.work import WorkExceeded, too_much

_INTERNAL = "An unexpected internal error occurred; the log of the server has the details."

_TOO_MUCH_WORK = too_much("the request or step")

_PROCESS_ERRORS = (MemoryError, OSError, version.UnknownVersion)
"""Errors of the process, not of one transaction. The node must stop before the entry counts as applied."""

for _package in (commands, queries, engines, runs, metrics):
    for _module in sorted(module.name for module in pkgutil.walk_packages(_package.__path__, f"{_package.__name__}.")):
        importlib.import_module(_module)
timers.require_all()
homes.require_all()

M = TypeVar("M")
T = TypeVar("T")


class Machine:
    """Applies entries to a view, and answers queries from it.

    An unexpected exception is an internal error: its transaction is rolled back, and the next one runs. `report` is
    then called with the entry's index, the command (None for a timer or message) and the exception. It must not change
    the state.

    `fatal` lists further exceptions that mean that the process itself has failed, such as storage errors. They
    propagate from `apply`, as does any exception during a commit.
    """

    def __init__(
        self,
        view: View,
        report: Callable[[int, Command | None, Exception], None],
        fatal: tuple[type[Exception], ...] = (),
        release: Release = THIS,
    ) -> None:
        """Raises UnknownVersion if the state needs a later release."""
        version.check(version.active(view), release.known, "the state")
        self._release = release
        self._audited = audit.audited(release.methods)
        self._read = Requests(release.fields).read
        self._split = SplitViews(view)
        self._view = self._split.current
        self._plans = Plans()
        self._budget = FuelBudget()
        self._report = report
        self._fatal: tuple[type[Exception], ...] = (*_PROCESS_ERRORS, *fatal)
        self.internal_errors = 0
        """The number of transactions that have failed with an internal error since this process started."""
        self.changes = Counter[str]()
        """Status changes of WfRuns, TaskRuns and attempts since this process started.

        The keys are field names of WfMetrics and TaskMetrics.
        """
        self._may_have_deferred = True

    @property
    def time_ms(self) -> int:
        """The time of the last applied entry, in milliseconds since the epoch."""
        return meta.now_ms(self._view)

    @property
    def term(self) -> int:
        """The Raft term of the last leader whose first entry is applied."""
        return meta.term(self._view)

    @property
    def version(self) -> int:
        """The active state machine version. Each entry carries the version that was active on its leader."""
        return version.active(self._view)

    @property
    def routing(self) -> routing.Routing:
        """The latest routing table that this partition knows."""
        return self._plans.routing(self._view)

    @property
    def view(self) -> View:
        """The state as commands and queries see it. After a split, it lacks the other half's keys. Do not keep it."""
        return self._view

    def next_due_ms(self) -> int | None:
        """Returns the entry time at which a timer, a deferred message or a split needs the next entry, or None."""
        if self._first_deferred() is not None:
            return self.time_ms
        found = timers.first(self._view)
        if found is None:
            return self._split.due_ms or None
        return min(timers.due_of(found[0]), self._split.due_ms or limits.TIME_MS_MAX)

    def begin_term(self, index: int, raft_term: int) -> None:
        """Applies entry `index`, the first of a new leader's term, which drops all tickets of earlier terms."""
        if raft_term <= self.term:
            raise AssertionError(f"term {raft_term} begins after term {self.term}")
        is_recovered = raft_term - self.term >= limits.RECOVERY_TERMS_MIN
        self._view.put(meta.TERM_KEY, keys.long(raft_term))
        progress = _Progress(index, self.time_ms)
        context = self._context("", "", progress.time_ms, index, progress.used)
        self._transact_or_recover(progress, context, lambda context, _: queue.drop_all(context), None, None)
        if is_recovered:
            for review in (sweeps.on_recovered, rounds.on_recovered):
                context = self._context("", "", progress.time_ms, index, progress.used)
                self._transact_or_recover(progress, context, lambda context, start: start(context), review, None)

    def apply(self, index: int, entry: Batch) -> Iterator[TransactionOutput]:
        """Applies one entry, and yields between its transactions.

        The caller may do other work between two outputs, but must not start another entry. The order is:

        1. Timers that are due at the entry's time fire, and then one batch of background work.
        2. Messages that earlier entries deferred are delivered.
        3. The commands run in order, each followed by the messages that it caused.
        4. The entry's status changes are added to the metric windows.
        5. Its changes are appended to the subscriptions of the change feed.
        6. A split takes its next step, if one is due.
        """
        version.check(entry.version, self._release.known, f"entry {index}")
        if self._view.get(meta.TIME_KEY) is None:
            security.write_initial_state(self._view, entry.time_ms)
        now_ms = self.time_ms
        if entry.time_ms < now_ms:
            raise AssertionError(f"time decreases at entry {index}: from {now_ms} to {entry.time_ms}")
        self._view.put(meta.TIME_KEY, keys.long(entry.time_ms))
        for floor in entry.floors:
            dedup.raise_floor(self._view, floor)
        if version.TENANT_ACTIVITY.is_in(entry.version):
            budget.note_tenants(self._view, entry.commands, entry.time_ms)
        batches.note_load(self._view, entry.commands, entry.time_ms)
        progress = _Progress(index, entry.time_ms)
        if subscriptions.exist(self._view, self._plans):
            progress.writes = recording.EntryWrites()
        self._budget.begin_phase()
        yield from self._fire_timers(progress)
        yield from self._deliver_deferred(progress)
        progress.begin_phase()
        self._budget.begin_phase()
        for command in entry.commands:
            self._budget.begin_command()
            progress.begin_cause()
            yield from self._run(progress, command)
        if progress.counted:
            self.changes.update([change for _, change, _ in progress.counted])
            context = self._context("", "", progress.time_ms, index, progress.used)
            self._transact_or_recover(progress, context, counters.record, progress.counted, None)
            yield TransactionOutput(None, None, ())
        if progress.writes is not None and progress.writes.by_tenant:
            writes, progress.writes = progress.writes, None
            context = self._context("", "", progress.time_ms, index, progress.used)
            context = self._transact_or_recover(progress, context, recording.record, writes, None)
            yield TransactionOutput(None, None, tuple(context.effects))
        if self._split.is_active():
            yield from self._step_split(progress)

    def replaced(self) -> None:
        """Drops caches after a snapshot has replaced the state. Raises UnknownVersion if it needs a later release."""
        version.check(self.version, self._release.known, "the state that was received")
        self._plans.clear()
        self._split = SplitViews(self._split.stored)
        self._view = self._split.current
        self._may_have_deferred = True

    def authorise(self, method: str, tenant: str, principal: str, request: bytes | None) -> None:
        """Raises Rejection if the current state does not allow the principal to make this request in this tenant.

        `request` is None when a stream is being opened. The permission for any one name is then enough. An empty
        request names no subject, so it needs the permission for all names.
        """
        self._admit(method, tenant, principal, request, checks_slot=bool(request))

    def _admit(
        self, method: str, tenant: str, principal: str, request: bytes | None, *, checks_slot: bool
    ) -> Message | None:
        """Checks the slot before the permission, because only the slot's owner knows the name of the subject.

        Every partition answers a survey, so a command that has one checks its own slot. Returns the request if it was
        parsed for the slot. This runs for every command on every replica, so it uses the cached table.
        """
        registered, view, parsed = self._method(method), self._view, None
        if checks_slot and (table := self.routing) is not routing.SINGLE and method not in SURVEYS:
            parsed = self._read(registered, request or b"", view)
            route = routes.RULES[method](tenant, parsed)
            if route and route.reach is routes.Reach.SLOT and table.owner(route.slot) != routing.own_number(view):
                routing.require_slot(view, route.slot)
        name = (
            None
            if request is None
            else lambda: name_of(view, tenant, registered, self._read(registered, request, view))
        )
        access.authorise(view, tenant, principal, registered.permission, name)
        return parsed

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
    ) -> Result:
        """Authorises a query, and answers it from the current state. The name of a command stands for its survey.

        If `through` is given, the answer is read from that view instead. `last_first` reverses the order of a search,
        which is oldest first for most searches. A search may end its page early once `is_overdue` returns True.
        With `share`, the answer is this partition's Share of a query that needs all partitions.
        """
        try:
            self._admit(method, tenant, principal, request, checks_slot=True)
            view = self._view if through is None else self._split.without_foreign(through)
            reader = Reader(
                view,
                self._plans,
                tenant,
                principal,
                self.time_ms,
                self._release,
                last_first=last_first,
                is_overdue=is_overdue,
            )
            registered = self._method(method)
            parsed = self._read(registered, request, self._view)
            if share:
                return ok(merges.share_of(registered, parsed, reader, self._view).SerializeToString())
            run = SURVEYS[method] if registered.kind is Kind.COMMAND else registered.run
            answer = run(reader, parsed)
            if answer is None:
                return ok()
            return ok(self._stored(answer) if isinstance(answer, StoredAnswer) else answer.SerializeToString())
        except Rejection as rejection:
            return rejected(rejection)
        except WorkExceeded:
            return refused(Code.RESOURCE_EXHAUSTED, _TOO_MUCH_WORK)

    def undelivered(self, node: str, nonce: bytes) -> list[Delivery]:
        """Returns the attempts that are assigned to the process's tickets and not confirmed as delivered.

        A node needs this after it has installed a snapshot, because it skipped the entries that assigned them.
        """
        return queue.undelivered(self._context("", "", self.time_ms, 0, 0), Process(node, nonce))

    def _context(self, tenant: str, principal: str, now_ms: int, index: int, counter: int) -> Context:
        return Context(self._view, self._plans, tenant, principal, now_ms, index, counter, self._release, self._budget)

    def _step_split(self, progress: "_Progress") -> Iterator[TransactionOutput]:
        """Runs a split's step on the stored state, with nothing hidden, and switches to the view of its phase."""
        effects: tuple[Effect, ...] = ()
        if (split := self._split.take_due(progress.time_ms)) is not None:
            self._view = self._split.stored
            context = self._context("", "", progress.time_ms, progress.index, progress.used)
            context = self._transact_or_recover(progress, context, phases.step, split, phases.on_step_failed)
            effects = tuple(context.effects)
        self._split.refresh()
        self._view = self._split.current
        yield TransactionOutput(None, None, effects)

    def _has_capacity(self, progress: "_Progress") -> bool:
        """Whether the phase may do more work that no caller waits for. The rest is due at the next entry."""
        return progress.work <= limits.WORK_PER_PHASE_MAX or not version.WORK_LIMITS.is_active(self._view)

    def _may_deliver(self, progress: "_Progress") -> bool:
        return progress.messages_left > 0 and self._has_capacity(progress)

    def _fire_timers(self, progress: "_Progress") -> Iterator[TransactionOutput]:
        progress.begin_phase()
        start, batch = timers.RANGE[0], None
        while self._has_capacity(progress) and (found := timers.first(self._view, progress.time_ms, start)) is not None:
            key, timer = found
            if timer.batch_attempt:
                start, batch = key + b"\0", batch or found
            else:
                yield from self._fire(progress, key, timer, timers.due_of(key), _on_timer_failed)
        if batch is not None and self._has_capacity(progress):
            key, timer = batch
            on_failed = partial(batches.on_failed, timers.owner_of(key))
            yield from self._fire(progress, key, timer, progress.time_ms, on_failed)

    def _fire(
        self,
        progress: "_Progress",
        key: bytes,
        timer: Timer,
        now_ms: int,
        on_failed: Callable[[Context, Timer, str], None],
    ) -> Iterator[TransactionOutput]:
        timers.take(self._view, key)
        progress.begin_cause()
        context = self._context(timer.tenant, "", now_ms, progress.index, progress.used)
        context = self._transact_or_recover(progress, context, timers.fire, timer, on_failed)
        yield TransactionOutput(None, None, tuple(context.effects))
        yield from self._deliver(progress, context)

    def _deliver_deferred(self, progress: "_Progress") -> Iterator[TransactionOutput]:
        """Delivers the messages that earlier entries deferred, up to this entry's limit."""
        progress.begin_phase()
        while self._may_deliver(progress) and (found := self._first_deferred()) is not None:
            key, raw = found
            messages.remove_deferred(self._view, key)
            progress.begin_cause()
            deferred = DEFERRED.parse(raw)
            request = messages.KINDS[deferred.kind].request.FromString(deferred.request)
            sent = Sent(deferred.tenant, deferred.kind, request)
            context = self._context(deferred.tenant, "", progress.time_ms, progress.index, progress.used)
            # A split leaves a deferred message in both halves. Only the one with its home delivers it.
            if context.routing is routing.SINGLE or outbox.foreign_slot(context, sent) is None:
                context.sent.append(sent)
                yield from self._deliver(progress, context, deferred=sent)

    def _first_deferred(self) -> tuple[bytes, bytes] | None:
        """Returns the next deferred message. There rarely is one, so a flag saves the lookup."""
        if not self._may_have_deferred:
            return None
        found = messages.first_deferred(self._view)
        self._may_have_deferred = found is not None
        return found

    def _run(self, progress: "_Progress", command: Command) -> Iterator[TransactionOutput]:
        known = dedup.recall(self._view, command, progress.time_ms)
        if known is not None:
            yield TransactionOutput(command.id, known, ())
            return
        context = self._context(command.tenant, command.principal, progress.time_ms, progress.index, progress.used)
        effects: tuple[Effect, ...] = ()
        try:
            answer = self._transact(progress, context, self._execute, command)
            effects = tuple(context.effects)
            # The messages may delete the answer's object, as when a run drops its old steps.
            earlier = None if isinstance(answer, bytes) else self._view.get(answer.key)
            if context.sent:
                if effects:
                    yield TransactionOutput(None, None, effects)
                    effects = ()
                yield from self._deliver(progress, context)
            result = ok(answer if isinstance(answer, bytes) else self._answer(progress, command, answer, earlier))
            if command.method in self._audited:
                done = Accepted(progress.index, progress.transactions, progress.time_ms, command, result.body)
                effects = (*effects, done)
        except Rejection as rejection:
            result = rejected(rejection)
        dedup.remember(self._view, command, result, progress.time_ms)
        yield TransactionOutput(command.id, result, effects)

    def _execute(self, context: Context, command: Command) -> bytes | StoredAnswer:
        method, context.command = self._method(command.method), command
        request = None
        if method.kind is not Kind.INTERNAL:
            request = self._admit(command.method, command.tenant, command.principal, command.request, checks_slot=True)
        answer = method.run(context, self._read(method, command.request, self._view) if request is None else request)
        return answer if isinstance(answer, StoredAnswer) else answer.SerializeToString(deterministic=True)

    def _answer(self, progress: "_Progress", command: Command, answer: StoredAnswer, earlier: bytes | None) -> bytes:
        try:
            return self._stored(answer, earlier)
        except AssertionError as error:
            raise self._internal_error(progress, command, error) from error

    def _stored(self, answer: StoredAnswer, earlier: bytes | None = None) -> bytes:
        found = self._view.get(answer.key) or earlier
        if found is None:
            raise AssertionError(f"the answer to a command is missing from the state: {answer.key!r}")
        shown: bytes = visible(answer.table.parse(found)).SerializeToString(deterministic=True)
        return shown

    def _deliver(
        self, progress: "_Progress", context: Context, deferred: Sent | None = None
    ) -> Iterator[TransactionOutput]:
        """Delivers the messages that the last transaction sent, and those that they cause, breadth first.

        Messages beyond the entry's limit are stored, and a later entry delivers them. This bounds the time that one
        entry takes, even if the chain of messages never ends.

        Ordered messages follow the others. Those that a `deferred` message causes are stored too, because messages of
        the same cause may still be deferred.
        """
        pending, due = deque(context.sent), deferred
        ordered: list[Sent] = []
        while pending and self._may_deliver(progress):
            tenant, name, request = sent = pending.popleft()
            kind = messages.KINDS[name]
            if kind.order is None or sent is due:
                progress.messages_left -= 1
                context = context.reuse(tenant)
                since = kind.otherwise_since
                otherwise = kind.otherwise if since is None or since.is_active(self._view) else None
                context = self._transact_or_recover(progress, context, kind.receive, request, otherwise)
                pending.extend(context.sent)
                yield TransactionOutput(None, None, tuple(context.effects))
            else:
                insort(ordered, sent, key=lambda each: messages.order_of(each) or b"")
            if ordered and not pending and deferred is None:
                pending.append(due := ordered.pop(0))
        for sent in (*pending, *ordered):
            self._may_have_deferred = True
            progress.used += 1
            messages.defer(self._view, progress.index, progress.used, sent)

    def _transact_or_recover(
        self,
        progress: "_Progress",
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
            self._transact(progress, context, act, subject)
            return context
        except Rejection as rejection:
            refusal, reason = rejection, rejection.message
        if isinstance(refusal.__cause__, WorkExceeded) and context.step and not context.failing_step:
            repeated = self._context(context.tenant, "", context.now_ms, progress.index, progress.used)
            repeated.failing_step = context.step
            return self._transact_or_recover(progress, repeated, act, subject, otherwise)
        if otherwise is not None:
            context = self._context(context.tenant, "", context.now_ms, progress.index, progress.used)
            context.bytes_max += limits.RESERVE_BYTES
            try:
                self._transact(progress, context, lambda context, subject: otherwise(context, subject, reason), subject)
                return context
            except Rejection as rejection:
                refusal = rejection
        if refusal.code is not Code.INTERNAL:  # An internal error has already been reported.
            self._report(progress.index, None, refusal)
        return self._context(context.tenant, "", context.now_ms, progress.index, progress.used)

    def _transact(self, progress: "_Progress", context: Context, act: Callable[[Context, M], T], subject: M) -> T:
        """Runs `act` as one transaction. Raises Rejection if it was rolled back, also for an internal error."""
        progress.transactions += 1
        if progress.writes is not None:
            context.written = []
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
                raise Rejection(Code.RESOURCE_EXHAUSTED, _TOO_MUCH_WORK) from error
            raise
        except Exception as error:
            context.roll_back()
            raise self._internal_error(progress, subject if isinstance(subject, Command) else None, error) from error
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
        """Charges the fuel spent to the budget. Skipped after an internal error, as `_Progress.used` explains."""
        self._budget.charge(context.tenant, context.fuel)
        context.fuel = 0

    def _method(self, name: str) -> Method:
        registered = self._release.methods.get(name)
        if registered is None or registered.since and not registered.since.is_active(self._view):
            raise Rejection(Code.UNIMPLEMENTED, f"{name} is not implemented by this server yet")
        return registered

    def _internal_error(self, progress: "_Progress", command: Command | None, error: Exception) -> Rejection:
        """Records an internal error, and returns the Rejection for it. Re-raises `error` if it is fatal."""
        if isinstance(error, self._fatal):
            raise error
        self.internal_errors += 1
        internal_errors.note(self._view, progress.index, progress.transactions)
        self._report(progress.index, command, error)
        return Rejection(Code.INTERNAL, _INTERNAL)


@dataclass(slots=True)
class _Progress:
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


def _on_timer_failed(context: Context, timer: Timer, reason: str) -> None:
    """Fails the WfRun that waits for a failed timer. Timers are not retried, so it would wait forever."""
    wf_run_id = timers.wf_run_of(timer)
    if wf_run_id is not None:
        dispatch.fail(context, wf_run_id, reason)
