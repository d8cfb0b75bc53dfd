"""Compacts the log (Raft §7): starts checkpoints when they are due or requested, and drops the entries that they cover.

A full log accepts no entries, and without entries no checkpoint would become due. To avoid that deadlock, a checkpoint
is also forced when the log is half full.
"""

from collections.abc import Callable

from konik.cluster.applier import Applier
from konik.cluster.consensus.driver import Driver
from konik.cluster.store.checkpoint import Checkpointer
from konik.cluster.store.store import Store


class FreshCheckpoints:
    """The callers that wait for a durable checkpoint of everything applied so far. Used only on the event loop.

    A checkpoint can start only between two entries, and only while no other is in progress. `poll` must therefore be
    called after each applied entry, finished checkpoint and installed snapshot.
    """

    def __init__(self, store: Store, applier: Applier, start: Callable[[int, int], None]) -> None:
        """`start(index, term)` starts a checkpoint of the current state, which is the state after that entry."""
        self._store, self._applier, self._start = store, applier, start
        self._asked = 0
        self._waiting: dict[int, tuple[int, Callable[[], None]]] = {}
        """By request number: the lowest index that the checkpoint must have, and the callback."""

    def when_taken(self, then: Callable[[], None]) -> int:
        """Call `then` once a durable checkpoint includes everything applied so far, which may be at once.

        Returns a request number for `forget`.
        """
        self._asked += 1
        self._waiting[self._asked] = self._applier.applied, then
        self.poll()
        return self._asked

    def forget(self, number: int) -> None:
        """Cancel a request. A checkpoint that has already started continues."""
        self._waiting.pop(number, None)

    def poll(self) -> None:
        """Call back the requests that the last checkpoint satisfies, and start one for the others if possible."""
        if not self._waiting:
            return
        durable = self._store.checkpoint.index
        served = [number for number, (index, _) in self._waiting.items() if index <= durable]
        for then in [self._waiting.pop(number)[1] for number in served]:
            then()
        if self._waiting and self._store.frozen is None and self._applier.is_between_entries:
            self._start(self._applier.applied, self._applier.applied_term)


class LogCompactor:
    """Compacts the log of one replica. Used only on the event loop."""

    def __init__(
        self,
        checkpointer: Checkpointer,
        fresh: FreshCheckpoints,
        start: Callable[[int, int], None],
        driver: Driver,
        *,
        tail_entries: int,
        log_bytes: int,
    ) -> None:
        """`start` is as for `FreshCheckpoints`. `log_bytes` is the size at which the log refuses entries.

        Up to `tail_entries` entries before a checkpoint stay in memory, for followers that are slightly slow.
        They may take at most a quarter of `log_bytes`.
        """
        self._checkpointer, self._fresh, self._start, self._driver = checkpointer, fresh, start, driver
        self._tail_entries, self._tail_bytes, self._half = tail_entries, log_bytes // 4, log_bytes // 2
        self._is_forcing = False
        """Whether a checkpoint was requested because the log is half full."""
        self._applied = self._checkpointed = driver.core.applied
        """The indexes of the last applied entry and of the last checkpoint."""
        self.cuts = 0
        """How often the log was compacted."""

    def applied(self, index: int, term: int, commands: int) -> None:
        """Handle an applied entry with `commands` commands: start a checkpoint if one is due."""
        self._applied = index
        if self._checkpointer.due_after(commands):
            self._start(index, term)
        self._checkpoint_if_half_full()
        self._fresh.poll()

    def checkpointed(self, index: int) -> None:
        """Handle a durable checkpoint at `index`: drop the entries that it covers, except for the tail."""
        self._checkpointed = index
        self.cut(index, self._tail_bytes)
        log = self._driver.core.log
        if index == log.last and log.bytes >= 2 * self._half:  # No entry or checkpoint would follow.
            self.cut(index, 0)
        self._fresh.poll()
        self._checkpoint_if_half_full()

    def cut(self, checkpoint_index: int, tail_bytes: int) -> None:
        """Drop the entries that the checkpoint covers, except for a tail of at most that size."""
        log = self._driver.core.log
        keep_from = log.tail(checkpoint_index, self._tail_entries, tail_bytes)
        if keep_from > log.base:
            self._driver.cut(keep_from)
            self.cuts += 1

    def limit(self, log_bytes: int, checkpoint_index: int) -> None:
        """Follow a new size limit of the log. The tail alone could fill a smaller log, so it is cut at once."""
        self._tail_bytes, self._half = log_bytes // 4, log_bytes // 2
        self.checkpointed(checkpoint_index)

    def _checkpoint_if_half_full(self) -> None:
        core = self._driver.core
        # While a follower catches up, its log stays full, and a checkpoint after every entry would free almost nothing.
        if core.log.bytes >= self._half and not self._is_forcing and self._is_mostly_applied():
            self._is_forcing = True
            self._fresh.when_taken(self._on_forced_checkpoint)

    def _is_mostly_applied(self) -> bool:
        return self._applied - self._checkpointed >= self._driver.core.applied - self._applied

    def _on_forced_checkpoint(self) -> None:
        self._is_forcing = False
