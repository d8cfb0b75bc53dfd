"""Takes a backup from a running replica. It holds everything that any node acknowledged before it was requested.

The replica first catches up, as for a read. It then takes a checkpoint and makes a snapshot of it, as for a lagging
follower. The snapshot is read in chunks, and at most one chunk may be in memory at a time.

With several partitions, the checkpoint must be at the backup's cut instead, the entry that
`statemachine/partitions/backups.py` names. `operations/backups.py` joins the snapshots of all partitions.
"""

import asyncio
import errno
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from functools import partial
from math import ceil
from typing import Final

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.api.pb.splits_pb2 import Split
from konik.cluster import release
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, no_leader
from konik.cluster.replica.frontend import Frontend
from konik.cluster.replica.metrics import LAST_BACKUP
from konik.cluster.replica.replica import Replica
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.snapshot import Export, export
from konik.statemachine import meta, version
from konik.statemachine.partitions import backups
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.splits import records
from konik.statemachine.topology import routing

PAUSE_SECONDS_MAX: Final = 5.0
"""How long the replica may stop applying entries for a backup. After that, the backup fails instead."""

CHECKPOINT_SECONDS_MAX = 60.0
"""How long to wait for the checkpoint, which a full disk may delay."""


class CutCheckpoint:
    """Waits for the cut of one backup, and takes a checkpoint at its entry.

    Only one checkpoint is written at a time. If an earlier one is still being written at the cut, the applier pauses
    until both are durable. Otherwise the replica continues at once.
    """

    def __init__(self, replica: Replica, number: int, taken: Callable[[], None], failed: Callable[[str], None]) -> None:
        """Calls one callback once, unless `close` comes first. `taken` runs before a later checkpoint starts."""
        self._replica, self._applier, self._number = replica, replica.services.applier, number
        self._taken, self._failed = taken, failed
        self._request = 0
        self._is_closed = self._has_paused = False
        self._on_entry_later()

    def _on_entry_later(self) -> None:
        self._applier.when_applied(self._applier.applied + 1, self._on_entry)

    def _on_entry(self) -> None:
        if self._is_closed:
            return
        cut = backups.latest(self._replica.store)
        if cut.number < self._number:
            self._on_entry_later()
        elif cut != (self._number, self._applier.applied):
            self._fail("another backup has overtaken this one, or a snapshot has replaced the state; try again")
        else:
            if self._replica.store.frozen is not None:
                self._has_paused = True
                self._applier.pause()
                asyncio.get_running_loop().call_later(PAUSE_SECONDS_MAX, self._on_pause_timeout)
            self._request = self._replica.fresh_checkpoints.when_taken(self._on_checkpoint)

    def _on_checkpoint(self) -> None:
        self._taken()
        self.close()

    def _on_pause_timeout(self) -> None:
        if not self._is_closed:
            self._fail(self._replica.checkpointer.trouble or "an earlier checkpoint is still being written; try again")

    def _fail(self, reason: str) -> None:
        self._failed(reason)
        self.close()

    def close(self) -> None:
        """Stops waiting, and lets the applier continue."""
        self._is_closed = True
        self._replica.fresh_checkpoints.forget(self._request)
        if self._has_paused:
            self._has_paused = False
            self._replica.services.scheduler.call_soon(self._applier.resume)


@dataclass(frozen=True, slots=True)
class Backup:
    """A snapshot and its description."""

    description: BackupDescription
    snapshot: Export

    def close(self) -> None:
        self.snapshot.close()


class Backups:
    """Takes backups from one replica. It copies for one at a time, because each copy reads the whole state."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._in_progress = False

    @asynccontextmanager
    async def take(self) -> AsyncIterator[Backup]:
        """Takes the backup of a cluster with one partition, which can be read inside the `async with` block.

        Raises:
            Rejection: UNAVAILABLE if this replica cannot take one now. The message says why.
        """
        async with self._turn():
            await self._checkpoint()
            copy = _Copy(self._replica, self._describe_only_partition)
            copy.start()
            backup = await copy.result()
        with closing(backup):
            yield backup

    @asynccontextmanager
    async def take_at_cut(self, number: int, waiting: Callable[[], None]) -> AsyncIterator[Backup]:
        """Like `take`, but for one of several partitions: takes its snapshot at the cut of backup `number`.

        The backup must not begin in any partition before `waiting` has been called.
        """
        replica = self._replica
        async with self._turn():
            if backups.number(replica.store) >= number:
                raise _unavailable("another backup has overtaken this one; try again")
            copy = _Copy(replica, partial(self._describe_cut, number))
            with closing(CutCheckpoint(replica, number, copy.start, copy.refuse)):
                waiting()
                backup = await copy.result()
        with closing(backup):
            yield backup

    @asynccontextmanager
    async def _turn(self) -> AsyncIterator[None]:
        """Excludes other backups, and waits until the replica has applied everything that was acknowledged."""
        if self._in_progress:
            raise _unavailable(
                f"another backup is being taken from {self._replica.config.node}; wait until it finishes"
            )
        self._in_progress = True
        try:
            if not await Frontend(self._replica.services).is_current(HOLD_SECONDS_MAX):
                raise no_leader()
            yield
        finally:
            self._in_progress = False

    def given(self) -> None:
        """Records that a client has received a complete backup."""
        (self._replica.config.data_dir / LAST_BACKUP).touch()

    async def _checkpoint(self) -> None:
        """Waits until a checkpoint holds everything that is applied now."""
        replica, taken = self._replica, asyncio.Event()
        number = replica.fresh_checkpoints.when_taken(taken.set)
        try:
            async with asyncio.timeout(CHECKPOINT_SECONDS_MAX):
                await taken.wait()
        except TimeoutError:
            why = replica.checkpointer.trouble or f"no checkpoint within {CHECKPOINT_SECONDS_MAX:.0f} s"
            raise _unavailable(f"{replica.config.node}: {why}") from None
        finally:
            replica.fresh_checkpoints.forget(number)

    def _describe_only_partition(self) -> BackupDescription:
        """The checkpoint itself is checked, because the cluster may have split since the backup was requested."""
        if len(routing.current(self._replica.store.image).partitions) > 1:
            raise _unavailable("the cluster got another partition while the backup was taken; try again")
        return self._describe()

    def _describe_cut(self, number: int) -> BackupDescription:
        image = self._replica.store.image
        if backups.latest(image) != (number, self._replica.store.checkpoint.index):
            raise _unavailable(
                f"a snapshot replaced the state of {self._replica.config.node} during the backup; try again"
            )
        if (split := records.load(image)) is not None and split.phase == Split.STARTING:
            # The command that ends this phase carries no backup number, so the cut could lose it.
            raise _unavailable("it has just been split, and the new partition is starting; try again")
        description = self._describe()
        description.backup_number = number
        description.routing_version = routing.current(image).version
        return description

    def _describe(self) -> BackupDescription:
        """Describes the last checkpoint, which is about to be copied."""
        replica = self._replica
        store = replica.store
        founding = meta.founding(store.image)
        is_own = founding.name == replica.config.cluster_id and routing.own_number(store.image) == routing.DEFINITIONS
        return BackupDescription(
            founding=founding if is_own else None,
            cluster_id=replica.config.cluster_id,
            node=replica.config.node,
            index=store.checkpoint.index,
            term=store.checkpoint.term,
            time_ms=meta.now_ms(store.image),
            machine_version=version.active(store.image),
            version=release.VERSION,
        )


class _Copy:
    """Makes the snapshot for a waiting coroutine, and stops if that is cancelled."""

    def __init__(self, replica: Replica, describe: Callable[[], BackupDescription]) -> None:
        self._replica, self._describe = replica, describe
        self._description = BackupDescription(is_compressed=True)
        self._outcome: asyncio.Future[Backup] = asyncio.get_running_loop().create_future()

    def start(self) -> None:
        """Copies the checkpoint that is the latest now."""
        cancel = export(
            self._replica.store,
            self._replica.thread,
            self._on_copied,
            self._on_failed,
            purpose="backup",
            on_pinned=lambda: self._description.MergeFrom(self._describe()),
        )
        self._outcome.add_done_callback(lambda _: cancel())

    async def result(self) -> Backup:
        """Raises Rejection if the snapshot was refused, or could not be made."""
        try:
            return await self._outcome
        except asyncio.CancelledError:
            if not self._outcome.cancelled() and self._outcome.exception() is None:
                self._outcome.result().close()
            raise

    def _on_copied(self, snapshot: Export) -> None:
        if self._outcome.done():
            snapshot.close()
            return
        self._description.size, self._description.checksum = snapshot.size, snapshot.checksum
        self._outcome.set_result(Backup(self._description, snapshot))

    def _on_failed(self, error: BaseException) -> None:
        if isinstance(error, CorruptState):
            self._replica.copies.fatal(error)
        elif isinstance(error, Rejection):
            self.refuse(error.message)
        elif isinstance(error, OSError) and error.errno == errno.ENOSPC:
            store = self._replica.store
            needed_mib = ceil((store.image.occupied_bytes + store.copies.spare_bytes) / 2**20)
            self.refuse(
                f"{self._replica.config.node} could not copy its state: {error.strerror}. A backup needs up to "
                f"{needed_mib:,} MiB of free space there; see the runbook full-disk"
            )
        else:
            self.refuse(f"{self._replica.config.node} could not copy its state: {error}")

    def refuse(self, reason: str) -> None:
        if not self._outcome.done():
            self._outcome.set_exception(_unavailable(reason))


def _unavailable(why: str) -> Rejection:
    return Rejection(Code.UNAVAILABLE, why)
