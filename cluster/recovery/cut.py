"""Takes the snapshot of one replica at exactly the entry that `statemachine/partitions/backups.py` names."""

import asyncio
from collections.abc import Callable
from typing import Final

from konik.cluster.node import Replica
from konik.statemachine.partitions import backups

PAUSE_SECONDS_MAX: Final = 5.0
"""How long the replica may stop applying entries for a backup. After that, the backup fails instead."""


class CutCheckpoint:
    """Waits for the cut of one backup, and takes a checkpoint at its entry.

    Only one checkpoint is written at a time. If an earlier one is still being written at the cut, the applier pauses
    until both are durable. Otherwise the replica continues at once.
    """

    def __init__(self, node: Replica, number: int, taken: Callable[[], None], failed: Callable[[str], None]) -> None:
        """Calls one callback once, unless `close` comes first. `taken` runs before a later checkpoint starts."""
        self._node, self._applier, self._number = node, node.services.applier, number
        self._taken, self._failed = taken, failed
        self._request = 0
        self._is_closed = self._has_paused = False
        self._on_entry_later()

    def _on_entry_later(self) -> None:
        self._applier.when_applied(self._applier.applied + 1, self._on_entry)

    def _on_entry(self) -> None:
        if self._is_closed:
            return
        cut = backups.latest(self._node.store)
        if cut.number < self._number:
            self._on_entry_later()
        elif cut != (self._number, self._applier.applied):
            self._fail("another backup has overtaken this one, or a snapshot has replaced the state; try again")
        else:
            if self._node.store.frozen is not None:
                self._has_paused = True
                self._applier.pause()
                asyncio.get_running_loop().call_later(PAUSE_SECONDS_MAX, self._on_pause_timeout)
            self._request = self._node.fresh_checkpoints.when_taken(self._on_checkpoint)

    def _on_checkpoint(self) -> None:
        self._taken()
        self.close()

    def _on_pause_timeout(self) -> None:
        if not self._is_closed:
            self._fail(self._node.checkpointer.trouble or "an earlier checkpoint is still being written; try again")

    def _fail(self, reason: str) -> None:
        self._failed(reason)
        self.close()

    def close(self) -> None:
        """Stops waiting, and lets the applier continue."""
        self._is_closed = True
        self._node.fresh_checkpoints.forget(self._request)
        if self._has_paused:
            self._has_paused = False
            self._node.services.scheduler.call_soon(self._applier.resume)
