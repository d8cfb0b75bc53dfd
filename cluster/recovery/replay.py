"""Applies the end of a stopped replica's log in memory, so that a recovery can inspect and change the final state."""

from collections.abc import Iterable, Mapping
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from konik.api.pb.splits_pb2 import Split
from konik.cluster import entries
from konik.cluster.raft.membership import is_membership
from konik.cluster.raft.messages import Entry
from konik.cluster.store.errors import StoreError
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.store import Store
from konik.statemachine.entry import Accepted
from konik.statemachine.machine import Machine
from konik.statemachine.partitions import definitions, routing
from konik.statemachine.partitions.routing import Routing
from konik.statemachine.partitions.split import records
from konik.statemachine.timing import entry_time


class Replayed(NamedTuple):
    """The state after a replica's last entry, in which a split that has forked is past its start."""

    changes: Mapping[bytes, bytes | None]
    """The differences from the checkpoint on disk."""
    hash: int
    """The state checksum."""
    accepted: list[Accepted]
    """The commands that belong in the audit trail."""
    partition: int
    routing: Routing
    definitions: int
    """The sequence number of the latest definition update."""


def replay(state: Path, tail: Iterable[Entry]) -> Replayed:
    """Applies the entries that follow the checkpoint in `state`. Nothing is written. Raises StoreError."""
    with closing(Image(state, MAP_BYTES)) as image:
        store = Store(image)
        machine, accepted = Machine(store, lambda index, command, error: None, (StoreError,)), []
        for entry in tail:
            if not entry.data:
                machine.begin_term(entry.index, entry.term)
            elif not is_membership(entry.data):
                for output in machine.apply(entry.index, entries.unpack(entry.data)):
                    accepted += [effect for effect in output.effects if isinstance(effect, Accepted)]
        _finish_starting(store)
        fold = store.begin_checksum()
        for _ in fold:
            pass
        assert fold.sum is not None
        return Replayed(
            store.live.pairs,
            fold.sum,
            accepted,
            routing.own_number(store),
            routing.current(store),
            definitions.latest(store),
        )


def _finish_starting(store: Store) -> None:
    """Lets the parent of a split start cleaning. That is safe, because a recovery needs the child's replica too.

    Partition 0 would tell the parent to, but its longer log may have recorded the end of the split already.
    """
    if (split := records.load(store)) is not None and split.phase == Split.STARTING:
        split.phase, split.due_ms = Split.CLEANING, entry_time.now_ms(store)
        records.save(store, split)
