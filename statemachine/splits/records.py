"""What the parent and the child store about a split."""

from typing import Final

from konik.api.pb.continuous_backup_pb2 import ForkPoint
from konik.api.pb.forks_pb2 import Fork, SplitState
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable, View

STATE_KEY: Final = keys.META + b"split state"

FORKS: Final = keys.META + b"split fork"
"""The prefix of a parent's `Fork` records, which continues with the child's number."""

FORK_POINT_KEY: Final = keys.META + b"split point"


def load(state: Readable) -> SplitState | None:
    """Returns this partition's part in its latest split, or None if it has had none."""
    raw = state.get(STATE_KEY)
    return None if raw is None else SplitState.FromString(raw)


def save(state: View, split: SplitState) -> None:
    state.put(STATE_KEY, split.SerializeToString(deterministic=True))


def fork_key(child: int) -> bytes:
    return FORKS + keys.number(child)


def fork_of(state: Readable, child: int) -> Fork | None:
    """Returns the record of the fork that created `child`, if this partition is its parent."""
    raw = state.get(fork_key(child))
    return None if raw is None else Fork.FromString(raw)


def fork_point(state: Readable) -> ForkPoint | None:
    """Returns where this partition's log continues its parent's, or None if no split has recorded that."""
    raw = state.get(FORK_POINT_KEY)
    return None if raw is None else ForkPoint.FromString(raw)
