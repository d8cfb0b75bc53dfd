"""Hides the retries of tasks from a reader that cannot take pieces back.

A retry writes its pieces again. The reader skips them if they equal those that it has yielded, and otherwise raises.
"""

from collections.abc import Sequence
from hashlib import blake2b
from typing import Final, NamedTuple

from konik.api.pb.streams_pb2 import StreamPieces
from konik.sdk.errors import StreamError

_DIFFERS: Final = (
    "a task was retried, and the reader has pieces of its earlier attempt that may no longer hold. "
    "Pass a function as on_reset that discards them, or read the stream again from its start"
)


class _Pieces(NamedTuple):
    """The first pieces of one attempt."""

    number: int = 0
    digest: bytes = b""

    def extended(self, item: StreamPieces.Item) -> _Pieces:
        text = f"{item.missed} {item.json}\n{item.tags}"
        return _Pieces(self.number + 1, blake2b(self.digest + text.encode(), digest_size=16).digest())


def without_superseded(items: Sequence[StreamPieces.Item]) -> list[StreamPieces.Item]:
    """Leaves out the items of a task that precede its last reset."""
    resets = {item.task_guid: index for index, item in enumerate(items) if item.is_reset}
    return [item for index, item in enumerate(items) if index >= resets.get(item.task_guid, 0)]


class Retries:
    """What one reader has yielded of each task. A reader that `is_resumed` does not know its predecessor's pieces."""

    def __init__(self, *, is_resumed: bool) -> None:
        self._is_resumed = is_resumed
        self._yielded: dict[str, _Pieces] = {}
        self._repeated: dict[str, _Pieces] = {}
        """For each retry that has not caught up with `_yielded`, what it has written so far."""

    @property
    def is_skipping(self) -> bool:
        return bool(self._repeated)

    def admit(self, item: StreamPieces.Item) -> bool:
        """Returns False for a piece that the reader has yielded before. Raises StreamError."""
        task = item.task_guid
        if item.is_reset:
            if self._is_resumed:
                raise StreamError(_DIFFERS)
            if task in self._yielded:
                self._repeated[task] = _Pieces()
        if item.is_reset or item.has_failed:
            return True
        if task not in self._repeated:
            self._yielded[task] = self._yielded.get(task, _Pieces()).extended(item)
            return True
        repeated = self._repeated[task] = self._repeated[task].extended(item)
        if repeated.number == self._yielded[task].number:
            if repeated != self._yielded[task]:
                raise StreamError(_DIFFERS)
            del self._repeated[task]
        return False

    def require_finished(self) -> None:
        """Raises StreamError if a retry has written less than the reader has yielded."""
        if self.is_skipping:
            raise StreamError(_DIFFERS)
