"""Applies committed entries to the state machine in short slices, so that the event loop is never blocked for long.

An entry consists of steps, each of which is one transaction. A slice can end between two steps, or at a yield point of
a long one, whose writes nobody sees yet. The entry counts as applied only when all of its steps are done. Checkpoints
and state checksums are taken only between entries.

If a step fails with an internal error, its entry is in doubt: the error may have struck this replica alone. The applier
then withholds the output of that step and of all later ones, and serves no reads. `maintenance/internal_errors.py` asks
the other replicas, and ends the doubt in one of two ways:

* `settle`: they had the same error. The outputs are released and the entry counts as applied.
* `halt`: they did not. The state is wrong, and nothing is applied until a snapshot has replaced it.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush

from prometheus_client import Histogram

from konik.cluster import entries
from konik.cluster.clock import Clock, Scheduler
from konik.cluster.histogram import SECONDS, new_histogram
from konik.cluster.raft.membership import is_membership
from konik.cluster.raft.messages import Entry
from konik.statemachine.entry import TransactionOutput
from konik.statemachine.machine import Machine
from konik.statemachine.yielding import Fiber

SLICE_SECONDS = 0.005
"""How long the applier runs before it yields to the event loop."""

SMALL_ENTRY_COMMANDS_MAX = 4
"""An entry with more commands shows that the replica is under load, where fewer writes matter more than early ones."""


@dataclass(slots=True)
class ApplierStatistics:
    """Counts what this process has applied."""

    entries: int = 0
    commands: int = 0
    apply_seconds: Histogram = field(default_factory=lambda: new_histogram(SECONDS))
    """The time that each entry took, without the pauses between slices."""


class Applier:
    """Applies the entries of one replica, in the order of the log."""

    def __init__(
        self,
        machine: Machine,
        applied: tuple[int, int],
        clock: Clock,
        scheduler: Scheduler,
        *,
        on_step: Callable[[TransactionOutput], None],
        on_term: Callable[[int], None],
        on_entry: Callable[[int, int, int], None],
        on_doubt: Callable[[int], None],
        on_fatal: Callable[[BaseException], None],
    ) -> None:
        """`applied` is the (index, term) of the last entry in the state. The callbacks must not block:

        * `on_step(step)`: a step was applied.
        * `on_term(term)`: the first entry of a leader was applied.
        * `on_entry(index, term, commands)`: an entry was applied, and the next one has not started.
        * `on_doubt(index)`: a step of that entry had an internal error. The other replicas must be asked.
        * `on_fatal(error)`: the replica must stop. Nothing more is applied.
        """
        self.machine = machine
        self.applied, self.applied_term = applied
        """The index and term of the last completely applied entry. They never decrease."""
        self.slice_seconds = SLICE_SECONDS
        self.brake: Callable[[], float] = lambda: 0.0
        """Returns the pause after a slice, as a multiple of its duration. This lets checkpoints keep up."""
        self._braked_until = 0.0
        self.statistics = ApplierStatistics()
        self._clock, self._scheduler = clock, scheduler
        self._on_step, self._on_term, self._on_entry = on_step, on_term, on_entry
        self._on_doubt, self._on_fatal = on_doubt, on_fatal
        self._queue: deque[Entry] = deque()
        """Committed entries that are not applied yet. The first one has index `applied` + 1."""
        self._fed_at: deque[float] = deque()
        """When each entry of the queue arrived."""
        self._steps: Iterator[TransactionOutput] | None = None
        """The remaining steps of the first entry, or None between entries."""
        self._fiber = Fiber()
        self._until = 0.0
        """When the current slice ends."""
        self._commands = 0
        """How many commands the first entry has."""
        self._spent = 0.0
        """How many seconds the first entry has taken in earlier slices."""
        self._is_founding = False
        """Whether the first entry writes the initial state. No caller may see that before the entry has closed it."""
        self._yields = False
        """Whether the slice ends with the current command."""
        self._waiting: list[tuple[int, int, Callable[[], None]]] = []
        """A heap of (awaited index, order of arrival, callback)."""
        self._asked = 0
        self._scheduled = False
        self._stopped = False
        self._pauses = 0
        """How many calls of `pause` have not been followed by `resume`."""
        self.halted = False
        """Whether this replica's state is wrong. Nothing is applied until a snapshot has replaced it."""
        self.doubted: int | None = None
        """The index of the entry in doubt, once all its steps are done. Nothing is applied until it is settled."""
        self._settled_errors = machine.internal_errors
        """The machine's count of internal errors when the last doubt ended. A higher count means doubt."""
        self._withheld: list[TransactionOutput] = []
        """The outputs of the entry in doubt that have not been passed to `on_step`."""

    @property
    def is_sound(self) -> bool:
        """Whether reads may be answered from the state: it is neither in doubt nor known to be wrong."""
        return not self.halted and self.machine.internal_errors == self._settled_errors

    @property
    def is_between_entries(self) -> bool:
        """Whether a checkpoint can be taken: the state holds whole entries only, and is not known to be wrong."""
        return self._steps is None and not self.halted

    @property
    def backlog(self) -> int:
        """How many committed entries are not applied yet."""
        return len(self._queue)

    @property
    def backlog_seconds(self) -> float:
        """How long the oldest of those entries has waited, or 0 if there is none."""
        return self._clock.monotonic() - self._fed_at[0] if self._fed_at else 0.0

    def feed(self, committed: Sequence[Entry]) -> None:
        """Applies committed entries. They must directly follow the entries that were fed before."""
        self._queue.extend(committed)
        self._fed_at.extend([self._clock.monotonic()] * len(committed))
        self._run()

    def when_applied(self, index: int, then: Callable[[], None]) -> None:
        """Calls `then` once entry `index` is applied and the state is sound, which may be at once."""
        if index <= self.applied and self.is_sound:
            then()
            return
        self._asked += 1
        heappush(self._waiting, (index, self._asked, then))

    def yield_after_command(self) -> None:
        """Lets the event loop write the current command's output before the rest of the entry, except under load."""
        self._yields = self._commands <= SMALL_ENTRY_COMMANDS_MAX and len(self._queue) == 1

    def stop(self) -> None:
        """Stops applying permanently."""
        self._stopped = True

    def pause(self) -> None:
        """Stops applying until `resume`, while the state is being replaced or must stay at one entry."""
        self._pauses += 1

    def resume(self) -> None:
        """Ends one `pause`, and continues if it was the only one."""
        assert self._pauses > 0, "the applier is not paused"
        self._pauses -= 1
        self._run()

    def settle(self) -> None:
        """Accepts the entry in doubt, because the other replicas had the same internal error."""
        assert self.doubted is not None and not self.halted, "only an entry in doubt can be settled"
        self.doubted, self._settled_errors = None, self.machine.internal_errors
        self._run()

    def halt(self) -> None:
        """Stops applying until a snapshot is installed, because this replica's state is wrong."""
        self.halted = True

    def installed(self, index: int, term: int) -> None:
        """Continues after entry (`index`, `term`), because a snapshot at that entry has replaced the state."""
        if index < self.applied:
            raise AssertionError(f"a state at {index} was installed over one at {self.applied}")
        self._queue.clear()
        self._fed_at.clear()
        self._withheld.clear()
        self.halted, self.doubted, self._settled_errors = False, None, self.machine.internal_errors
        self._steps = None
        self._fiber.abandon()
        self.machine.replaced()
        self.applied, self.applied_term = index, term
        self._wake_waiters()

    def _run(self) -> None:
        if self._scheduled or self._stopped:
            return
        if self.halted or self.doubted is not None:
            return
        started = self._clock.monotonic()
        if started < self._braked_until:
            self._scheduled = True
            self._scheduler.call_at(self._braked_until, self._on_brake_end)
            return
        try:
            self._slice(started)
            if brake := self.brake():
                now = self._clock.monotonic()
                self._braked_until = now + brake * min(now - started, SLICE_SECONDS)
        except Exception as error:
            self._stopped = True
            self._on_fatal(error)

    def _on_brake_end(self) -> None:
        self._braked_until = 0.0  # a timer may be early by a fraction of a millisecond
        self._on_scheduled()

    def _on_scheduled(self) -> None:
        self._scheduled = False
        self._run()

    def _slice(self, started: float) -> None:
        self._until = started + self.slice_seconds
        while self._queue and not self.halted and not self._pauses:
            is_whole = self._apply()
            now = self._clock.monotonic()
            self._spent += now - started
            started = now
            if not is_whole:
                self._scheduled = True
                self._scheduler.call_soon(self._on_scheduled)
                break
            self.statistics.apply_seconds.observe(self._spent)

    def _apply(self) -> bool:
        """Starts or continues the first entry. Returns False if the slice is over or the entry is in doubt."""
        entry = self._queue[0]
        if entry.index != self.applied + 1:
            raise AssertionError(f"entry {entry.index} follows {self.applied}")
        if self._steps is None:
            self._steps = self._begin(entry)
        if not self._fiber.run(self._take_steps, self._must_suspend):
            return False
        if self.machine.internal_errors != self._settled_errors:
            self.doubted = entry.index
            self._on_doubt(entry.index)
            return False
        for step in self._withheld:
            self._on_step(step)
        self._withheld.clear()
        self._finish(entry)
        return True

    def _take_steps(self) -> bool:
        """Returns whether the entry has no further step."""
        assert self._steps is not None, "no entry has started"
        for step in self._steps:
            if self.machine.internal_errors == self._settled_errors:
                self._on_step(step)
            else:
                self._withheld.append(step)
            if self._is_slice_over():
                return False
            # Only the step that gives a command its result has an id.
            if self._yields and step.id is not None:
                self._yields = False
                return False
        return True

    def _is_slice_over(self) -> bool:
        return self._clock.monotonic() >= self._until and not self._is_founding

    def _must_suspend(self) -> bool:
        return self._is_slice_over() and self.machine.can_suspend

    def _begin(self, entry: Entry) -> Iterator[TransactionOutput]:
        self._commands, self._spent, self._yields = 0, 0.0, False
        if not entry.data:
            self.machine.begin_term(entry.index, entry.term)
            return iter(())
        if is_membership(entry.data):
            return iter(())
        unpacked = entries.unpack(entry.data)
        self._commands = len(unpacked.commands)
        self._is_founding = self.machine.time_ms == 0
        return self.machine.apply(entry.index, unpacked)

    def _finish(self, entry: Entry) -> None:
        self._queue.popleft()
        self._fed_at.popleft()
        self._steps = None
        self.applied, self.applied_term = entry.index, entry.term
        self.statistics.entries += 1
        self.statistics.commands += self._commands
        if not entry.data:
            self._on_term(entry.term)
        self._on_entry(entry.index, entry.term, self._commands)
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        # A waiter reads the state, so it keeps waiting while an entry is in doubt or the state is wrong.
        while self._waiting and self._waiting[0][0] <= self.applied and self.is_sound:
            heappop(self._waiting)[2]()
