"""The backup number, which makes the snapshots of all partitions one consistent cut (Chandy and Lamport, 1985).

A partition's snapshot for backup N is its state after the entry that raised its number to N. Every batch of messages
and every acknowledgement carries the number of its sender, and a partition applies neither before it has passed that
number's cut. Two things follow for the snapshots of one number:

* A message that has taken effect in the receiver's snapshot was sent in the sender's.
* A message that is gone from the outbox in the sender's snapshot has taken effect in the receiver's.

Messages in transit need no recording, because they stay in the outbox until they are acknowledged.
"""

from typing import Final, NamedTuple

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.cluster_pb2 import BeginBackup
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.registry import internal
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable

KEY: Final = keys.META + b"backup"
RESTORABLE_KEY: Final = keys.META + b"restorable"
BEGIN: Final = "konik.BeginBackup"


class BackupCut(NamedTuple):
    """The point in this partition's log at which a backup's snapshot is taken."""

    number: int
    entry: int
    """The index of the last entry that belongs to the snapshot."""


def latest(state: Readable) -> BackupCut:
    """Returns the latest cut. Its number is 0 before the first backup."""
    raw = state.get(KEY) or b""
    return BackupCut(int.from_bytes(raw[:8], "big"), int.from_bytes(raw[8:], "big"))


def number(state: Readable) -> int:
    """Returns the number that this partition's batches and acknowledgements must carry."""
    return latest(state).number


def restorable_ms(state: Readable) -> int:
    """Returns the latest time that a continuous backup can restore, or 0 without one. Only partition 0 is told."""
    return int.from_bytes(state.get(RESTORABLE_KEY) or b"", "big")


@internal(BEGIN, BeginBackup, since=version.PARTITIONS)
def begin_backup(context: Context, request: BeginBackup) -> Empty:
    _begin(context, request.number)
    return Empty()


def _begin(context: Context, backup: int) -> None:
    """Places the cut of that backup at the end of the current entry, unless this partition has reached it already."""
    if backup > number(context.txn):
        context.txn.put(KEY, keys.long(backup) + keys.long(context.index))


def admits(context: Context, backup: int) -> bool:
    """Whether a batch or an acknowledgement with that backup number may be applied in the current entry.

    If not, the transaction must commit without applying it, and the sender must repeat it. Any later entry admits it.
    """
    _begin(context, backup)
    cut = latest(context.txn)
    return backup < cut.number or cut.entry != context.index
