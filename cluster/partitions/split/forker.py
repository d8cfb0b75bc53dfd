"""Forks the store of one replica of a split's parent, with a pause that does not depend on the size of the state.

1. Once the census is complete, the replica takes a checkpoint and copies it in the background.
2. Each later checkpoint is written to the copy too. The replica takes them often, and reports that it is ready
   once it has reached the child's waiting processes (`standby.py`).
3. At the fork, the changes since the last checkpoint are written to the copy, which becomes the child's directory.

The parent keeps applying entries throughout. Only the slots that move wait for step 3.

Invariant: a founder writes no checkpoint from the fork on before the child's directory is durable. After a crash it
therefore applies the fork again, and copies the state again if it must. A replica can miss the fork only by installing
the snapshot of one that has not missed it.
"""

import secrets
from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from pathlib import Path
from typing import NamedTuple, Protocol

import lmdb
import structlog

from konik.api.pb.forks_pb2 import Fork, ReportCopy, SplitState
from konik.api.pb.splits_pb2 import Split
from konik.cluster.clock import Clock, SystemClock
from konik.cluster.config import Config
from konik.cluster.config.address import Address
from konik.cluster.files import is_out_of_space
from konik.cluster.partitions import layout
from konik.cluster.partitions.split.background_copy import BackgroundCopy
from konik.cluster.partitions.split.directory import (
    ID_BYTES,
    SPARE_BYTES,
    CopyRefused,
    ForkDirectory,
    check_memory,
    spare_bytes,
)
from konik.cluster.partitions.split.standby import Probe
from konik.cluster.raft.membership import Member, Membership
from konik.cluster.replica.services import Services
from konik.cluster.store.checkpoint import Checkpointer
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.errors import CorruptState, StoreError
from konik.cluster.store.log_compaction import FreshCheckpoints
from konik.cluster.store.prefetch import ReadAhead
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread
from konik.cluster.store.writer import Changes
from konik.statemachine.entry import Forked, Result
from konik.statemachine.splits import census, records

CHECK_SECONDS = 0.25
"""How often the replica looks at the split's phase. While it is ready, it takes a checkpoint as often."""

REPORT_SECONDS = 5.0
"""How often an unchanged report is repeated, to show that the replica is alive."""

STANDBY_SECONDS_MAX = 60.0
"""How long the child's processes may take to answer, once the copy is complete."""

STAGGER_SECONDS, STAGGERED_KEYS_MIN = 2.0, 100_000
"""The time between the replicas' starts of their copies, and the size of a census from which that delay is worthwhile.

A start costs a large checkpoint and two new processes. Commits stay fast if only a minority pays for it at a time.
"""

_DISK_ERRORS = (OSError, lmdb.Error, StoreError, CopyRefused)


log = structlog.get_logger()


class Host(Protocol):
    """The parts of a `Replica` that a fork needs. The simulation has them too."""

    services: Services
    store: Store
    thread: StateThread
    checkpointer: Checkpointer
    fresh_checkpoints: FreshCheckpoints

    def addresses_of(self, name: str) -> tuple[Address | None, Address | None]: ...


class _PendingFork(NamedTuple):
    """A fork that is applied but not durable. `changes` are all those that no durable checkpoint held at the fork."""

    entry: int
    term: int
    changes: Changes
    founders: Membership


class Forker:
    """One replica's part in the splits of its partition. Create it before the node starts."""

    def __init__(
        self,
        replica: Host,
        config: Config,
        number: int,
        fatal: Callable[[BaseException], None],
        clock: Clock | None = None,
        random_bytes: Callable[[int], bytes] = secrets.token_bytes,
        unreachable: Callable[[int, Sequence[Address]], Sequence[Address]] | None = None,
    ) -> None:
        """`config` has the settings of the cluster node, and `node` runs its replica of partition `number`.

        `unreachable` replaces `Probe.unreachable`.
        """
        self._unreachable = unreachable or Probe().unreachable
        self._copy_due = self._standby_deadline = inf
        self._replica, self._config, self._number, self._fatal = replica, config, number, fatal
        self._clock, self._random_bytes = clock or SystemClock(), random_bytes
        self._store, self._services = replica.store, replica.services
        self._directory = ForkDirectory.find(config, number)
        self._pending: _PendingFork | None = None
        """Set on the event loop, and cleared on the state thread together with `_directory`."""
        self._is_busy = False
        """Whether a job or a checkpoint that `_check` has started is still running."""
        self._copying: BackgroundCopy | None = None
        self._read_ahead = ReadAhead(replica.store, replica.thread, self._clock)
        self._report = ReportCopy()
        self._reported = b""
        self._report_due = 0.0
        self._last_at_start = 0
        """The index of the last entry that was in the log when this process started."""
        self._is_closed = False
        replica.services.on_forked = self._on_forked
        replica.checkpointer.mirror = self._on_checkpoint

    def start(self) -> None:
        self._last_at_start = self._services.driver.core.log.last
        self._on_timer()

    def close(self) -> None:
        self._is_closed = True

    # -- on the event loop ------------------------------------------------------------------------------------------

    def _on_timer(self) -> None:
        if self._is_closed:
            return
        self._services.scheduler.call_at(self._clock.monotonic() + CHECK_SECONDS, self._on_timer)
        if self._services.applier.is_sound:
            self._check(records.load(self._store))

    def _check(self, split: SplitState | None) -> None:
        """Starts the next job that the applied state calls for."""
        if split is not None:  # The census and the sweep read on the event loop.
            is_counted = (split.phase, split.cursor) == (Split.PREPARING, census.END)
            self._read_ahead.on_cursor(b"" if is_counted else split.cursor)
        if split is None or split.phase != Split.PREPARING or not self._is_asked(split):
            split = None
            if self._copying is not None:
                self._copying.cancel()
        else:
            self._send_report(split.plan.id)
        if self._is_busy or self._copying is not None:
            return
        if self._pending is not None:
            self._submit(self._publish, self._on_publish_failed)
        elif self._directory is not None and (split is None or split.plan.child != self._directory.child):
            self._abandon(self._directory)
        elif split is not None and self._is_copy_due(split) and not self._report.error and not self._is_replaying():
            self._is_busy = True
            # The checkpoint also keeps a restart from replaying the end of an earlier split, and discarding this copy.
            self._replica.fresh_checkpoints.when_taken(partial(self._copy, split.plan.child, self._report))

    def _is_copy_due(self, split: SplitState) -> bool:
        if split.cursor != census.END:
            return False
        now, rank = self._clock.monotonic(), [each.node for each in split.founders].index(self._config.node)
        self._copy_due = min(self._copy_due, now + rank * STAGGER_SECONDS)
        return now >= self._copy_due or split.keys_read < STAGGERED_KEYS_MIN

    def _is_replaying(self) -> bool:
        """Whether entries from before the restart are not applied yet. They may hold the fork, or a rollback."""
        return self._services.applier.applied < min(self._last_at_start, self._services.driver.core.log.last)

    def _is_asked(self, split: SplitState) -> bool:
        return any(founder.node == self._config.node for founder in split.founders)

    def _send_report(self, split: int) -> None:
        if self._report.split != split:
            self._report = ReportCopy(split=split, node=self._config.node)
            self._copy_due = self._standby_deadline = inf
        self._report.term = self._services.machine.term
        request = self._report.SerializeToString()
        if request != self._reported or self._clock.monotonic() >= self._report_due:
            self._reported, self._report_due = request, inf
            self._services.callers.proposer.submit_own("konik.ReportCopy", request, self._on_reported)

    def _on_reported(self, result: Result) -> None:
        self._report_due = self._clock.monotonic() + REPORT_SECONDS

    def _copy(self, child: int, report: ReportCopy) -> None:
        """Makes the copy. It is complete when it turns out to be current already."""
        split = records.load(self._store)
        if split is None or (split.plan.id, split.phase) != (report.split, Split.PREPARING):
            self._is_busy = False  # The preparation has ended while the checkpoint was written.
            return
        directory = self._directory or ForkDirectory(self._config, self._number, child, self._random_bytes(ID_BYTES))
        self._directory = directory

        spare = spare_bytes(self._config, self._store.image)

        def on_prepared(is_current: bool) -> None:
            if is_current and not report.directory:
                self._await_standbys(split, report, directory)
            elif not is_current and directory is self._directory:
                adopt = partial(self._adopt, directory)
                try:
                    self._copying = BackgroundCopy(self._store, self._replica.thread, spare, adopt, on_finished)
                except OSError as error:
                    on_finished(error)

        def on_finished(error: BaseException | None) -> None:
            self._copying = None
            if isinstance(error, CorruptState):
                self._fatal(error)
            elif error is not None:
                log.error("the state cannot be copied for a split", reason=str(error))
                report.error = str(error) or type(error).__name__

        self._submit(partial(self._prepare_copy, directory, spare), on_finished, on_prepared)

    def _await_standbys(self, split: SplitState, report: ReportCopy, directory: ForkDirectory) -> None:
        """Reports that the replica is ready if it has reached the child's processes, or that it has given up."""
        child, now = directory.child, self._clock.monotonic()
        nodes = {peer: each.node for each in split.founders if (peer := self._peer_address(each.node, child))}
        missing = self._unreachable(child, list(nodes))
        self._standby_deadline = min(self._standby_deadline, now + STANDBY_SECONDS_MAX)
        if not missing:
            report.directory = directory.id
        elif now >= self._standby_deadline:
            silent = " and ".join(f"the new process on {nodes[peer]} does not answer at {peer}" for peer in missing)
            report.error = f"{silent}, where the port may be in use or blocked"

    def _on_forked(self, forked: Forked) -> None:
        """Takes the child's state. The store holds the parent's state at the end of the fork's entry."""
        fork, directory = records.fork_of(self._store, forked.child), self._directory
        # Only the copies that the fork names found the child. This replica's may have been made too late.
        if directory is None or fork is None or not _is_founder(fork, directory):
            return
        store, services = self._store, self._services
        changes = (store.frozen.pairs if store.frozen is not None else {}) | store.live.pairs | forked.changes
        index, founders = services.applier.applied + 1, self._founders(fork, forked.child)
        self._pending = _PendingFork(index, services.machine.term, changes, founders)
        log.info("forking the state", new_partition=forked.child, index=index, keys=len(changes))
        self._replica.thread.submit(Job(self._publish, lambda _: None, self._on_publish_failed))

    def _on_publish_failed(self, error: BaseException) -> None:
        if is_out_of_space(error, self._store.image.path, SPARE_BYTES):
            log.error("the new partition cannot be written, and will be tried again", reason=str(error))
        else:
            self._fatal(error)

    def _abandon(self, directory: ForkDirectory) -> None:
        """Handles a directory whose split was rolled back, or has forked without this replica."""
        fork = records.fork_of(self._store, directory.child)
        founders = self._founders(fork, directory.child) if fork and _is_founder(fork, directory) else None

        def run() -> None:
            if founders is None:
                directory.discard()
            else:
                directory.publish_empty(founders)
                log.warning("this replica has missed a fork, and will get a snapshot", new_partition=directory.child)
            self._directory = None

        self._submit(run, self._on_publish_failed)

    def _submit[T](
        self,
        run: Callable[[], T],
        on_failed: Callable[[BaseException], None],
        on_done: Callable[[T], None] = lambda _: None,
    ) -> None:
        def done(outcome: T) -> None:
            self._is_busy = False
            on_done(outcome)

        def failed(error: BaseException) -> None:
            self._is_busy = False
            on_failed(error)

        self._is_busy = True
        self._replica.thread.submit(Job(run, done, failed))

    def _founders(self, fork: Fork, child: int) -> Membership:
        """Returns the child's first membership."""
        members = []
        for founder in fork.founders:
            peer, client = self._peer_address(founder.node, child), self._replica.addresses_of(founder.node)[1]
            members.append(Member(founder.node, True, founder.directory.hex(), str(peer or ""), str(client or "")))
        return Membership(tuple(sorted(members)))

    def _peer_address(self, node: str, child: int) -> Address | None:
        of_parent = self._replica.addresses_of(node)[0]
        return None if of_parent is None else layout.peer_address(of_parent, child - self._number)

    # -- on the state thread ----------------------------------------------------------------------------------------

    def _prepare_copy(self, directory: ForkDirectory, spare: int) -> bool:
        """Returns whether the copy holds the last checkpoint. Otherwise it prepares the directory for a new one.

        It fails unless the node has the resources for the whole split, because after the fork it is too late.
        """
        if directory is not self._directory:
            return False  # The fork has published it meanwhile.
        check_memory(self._config)
        is_current = directory.holds(self._store.checkpoint)
        if not is_current:
            directory.prepare(self._store.image, spare)
        return is_current

    def _adopt(self, directory: ForkDirectory, copy: Path) -> None:
        if directory is self._directory and self._pending is None:
            directory.adopt(copy)

    def _publish(self) -> None:
        pending, directory = self._pending, self._directory
        if pending is None or directory is None:
            return
        if self._store.checkpoint.index < pending.entry:  # Otherwise a snapshot has replaced the state.
            if not directory.holds(self._store.checkpoint):  # By the invariant, checkpoints must wait for this copy.
                directory.copy(self._store.image)
            directory.publish(*pending)
            self._directory = None
            log.info("the new partition is written", new_partition=directory.child)
        self._pending = None

    def _on_checkpoint(self, checkpoint: Checkpoint, changes: Changes) -> None:
        """Runs before the parent writes a checkpoint, which an exception prevents."""
        pending, directory = self._pending, self._directory
        if pending is not None and checkpoint.index >= pending.entry:
            self._publish()
        elif directory is not None:
            try:
                if directory.holds(self._store.checkpoint):
                    directory.follow(checkpoint, changes)
                elif (copying := self._copying) is not None:
                    copying.on_checkpoint(self._store.checkpoint, checkpoint, changes)
            except _DISK_ERRORS as error:  # The copy stays behind, so it will be made again.
                log.warning("a checkpoint cannot be written to the copy for a split", reason=str(error))


def _is_founder(fork: Fork, directory: ForkDirectory) -> bool:
    return any(founder.directory == directory.id for founder in fork.founders)
