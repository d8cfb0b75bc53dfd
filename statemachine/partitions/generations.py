"""Generations: a partition starts a new one whenever it is recovered from a single replica.

Each state stores its generation, and a snapshot carries it to new replicas. Partition 0 also stores the latest recovery
of every other partition, from which a replica learns that it is the survivor, or that it has been superseded.
"""

from typing import Final

from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable

KEY: Final = keys.META + b"generation"


def own(state: Readable) -> int:
    """Returns the generation of this state. It is 0 before the first recovery."""
    return int.from_bytes(state.get(KEY) or b"", "big")


def recovery_key(partition: int) -> bytes:
    return keys.META + b"recovery" + keys.number(partition)


def latest_recovery(state: Readable, partition: int) -> PartitionRecovery:
    """Returns the partition's latest recovery, which has generation 0 if there was none. Only partition 0 knows."""
    return PartitionRecovery.FromString(state.get(recovery_key(partition)) or b"")
