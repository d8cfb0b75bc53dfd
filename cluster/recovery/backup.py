"""Takes a backup from a running replica. It holds everything that any node acknowledged before it was requested.

The replica first catches up, as for a read. It then takes a checkpoint and makes a snapshot of it, as for a lagging
follower. The snapshot is read in chunks, and at most one chunk may be in memory at a time.

With several partitions, the checkpoint must be at the backup's cut instead, the entry that
`statemachine/partitions/backups.py` names. `operations/backups.py` joins the snapshots of all partitions.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from functools import partial
from typing import Final

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.api.pb.splits_pb2 import Split
from konik.cluster import release
from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, no_leader
from konik.cluster.consensus.disk import Snapshot
from konik.cluster.recovery import backup_file
from konik.cluster.replica.frontend import Frontend
from konik.cluster.replica.metrics import LAST_BACKUP
from konik.cluster.replica.replica import Replica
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
    _snapshot: Snapshot

    @property
    def head(self) -> bytes:
        """The header of the backup file."""
        return backup_file.head(self.description)

    def chunks(self) -> Iterator[bytes]:
        """Yields the rest of the file, in order."""
        return self._snapshot.chunks()

    def close(self) -> None:
        self._snapshot.close()


class Backups:
    """Takes backups from one replica, one at a time, because each needs as much disk space as the state."""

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
            copied = _Copy(self._describe_only_partition)
            self._replica.copies.take(copied.on_taken)
            with closing(await self._result(copied)) as backup:
                yield backup

    @asynccontextmanager
    async def take_at_cut(self, number: int, waiting: Callable[[], None]) -> AsyncIterator[Backup]:
        """Like `take`, but for one of several partitions: takes its snapshot at the cut of backup `number`.

        The backup must not begin in any partition before `waiting` has been called.
        """
        replica = self._replica
        async with self._turn():
            await self._verify()
            if backups.number(replica.store) >= number:
                raise _unavailable("another backup has overtaken this one; try again")
            copied = _Copy(partial(self._describe_cut, number))
            with closing(CutCheckpoint(replica, number, partial(replica.copies.copy, copied.on_taken), copied.refuse)):
                waiting()
                backup = await self._result(copied)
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

    async def _verify(self) -> None:
        """Verifies the stored records. That takes long, so it cannot wait until the checkpoint is at the cut."""
        verified: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._replica.copies.verify(verified.set_result)
        if not await asyncio.shield(verified):
            raise _unavailable(f"{self._replica.config.node} could not read its state; see its log")

    async def _result(self, copied: "_Copy") -> Backup:
        backup = await copied.result()
        if backup is None:
            raise _unavailable(
                f"{self._replica.config.node} could not create a snapshot; see its log, and check that its data_dir "
                "has as much free space as the state takes"
            )
        return backup

    def _describe_only_partition(self, snapshot: Snapshot) -> Backup:
        """The snapshot itself is checked, because the cluster may have split since the backup was requested."""
        if len(routing.current(self._replica.store.image).partitions) > 1:
            raise _unavailable("the cluster got another partition while the backup was taken; try again")
        return self._describe(snapshot)

    def _describe_cut(self, number: int, snapshot: Snapshot) -> Backup:
        image = self._replica.store.image
        if backups.latest(image) != (number, snapshot.index):
            raise _unavailable(
                f"a snapshot replaced the state of {self._replica.config.node} during the backup; try again"
            )
        if (split := records.load(image)) is not None and split.phase == Split.STARTING:
            # The command that ends this phase carries no backup number, so the cut could lose it.
            raise _unavailable("it has just been split, and the new partition is starting; try again")
        backup = self._describe(snapshot)
        backup.description.backup_number = number
        backup.description.routing_version = routing.current(image).version
        return backup

    def _describe(self, snapshot: Snapshot) -> Backup:
        """Describes the snapshot. Must be called as soon as it is made, before another checkpoint finishes."""
        replica = self._replica
        store = replica.store
        assert store.checkpoint.index == snapshot.index, "a checkpoint finished before the snapshot was described"
        description = BackupDescription(
            cluster_id=replica.config.cluster_id,
            node=replica.config.node,
            index=snapshot.index,
            term=snapshot.term,
            time_ms=meta.now_ms(store.image),
            machine_version=version.active(store.image),
            version=release.VERSION,
            size=snapshot.size,
            checksum=snapshot.checksum,
        )
        return Backup(description, snapshot)


class _Copy:
    """Hands a snapshot from its callback to the waiting coroutine, and closes it if that fails or was cancelled."""

    def __init__(self, describe: Callable[[Snapshot], Backup]) -> None:
        self._describe = describe
        self._outcome: asyncio.Future[Backup | None] = asyncio.get_running_loop().create_future()

    async def result(self) -> Backup | None:
        """Returns None if the snapshot could not be made. Raises Rejection if it was refused."""
        return await self._outcome

    def on_taken(self, snapshot: Snapshot | None) -> None:
        if not self._outcome.done():
            try:
                self._outcome.set_result(None if snapshot is None else self._describe(snapshot))
                return
            except Rejection as rejection:
                self._outcome.set_exception(rejection)
        if snapshot is not None:
            snapshot.close()

    def refuse(self, reason: str) -> None:
        if not self._outcome.done():
            self._outcome.set_exception(_unavailable(reason))


def _unavailable(why: str) -> Rejection:
    return Rejection(Code.UNAVAILABLE, why)
