"""The progress of a replica's state transfers, for its log, status and metrics."""

import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final, Literal

import structlog

from konik.cluster.store.copy_file import SPARE_BYTES

Purpose = Literal["snapshot", "backup", "split"]
Phase = Literal["copying", "sending", "receiving"]

LOG_SECONDS: Final = 30.0
"""How often the progress of a long phase is logged."""

log = structlog.get_logger()


class Copies:
    """Used only on the event loop."""

    def __init__(self) -> None:
        self.spare_bytes = SPARE_BYTES
        """The disk space that making a snapshot or a backup must leave free."""
        self.running: list[CopyProgress] = []
        self.finished: Counter[tuple[str, ...]] = Counter()
        """How many phases have ended, by purpose, phase and outcome."""

    def start(self, purpose: Purpose, phase: Phase, total_bytes: int, peer: str = "") -> CopyProgress:
        progress = CopyProgress(self, purpose, phase, peer, total_bytes)
        self.running.append(progress)
        log.info("a state transfer has started", **progress.fields())
        return progress


@dataclass(slots=True, eq=False)
class CopyProgress:
    """One phase of one copy."""

    _copies: Copies
    purpose: Purpose
    phase: Phase
    peer: str
    """The node for which a snapshot is made, if it is made on this one."""
    total_bytes: int
    done_bytes: int = 0
    _started_at: float = field(default_factory=time.monotonic)
    _logged_at: float = field(default_factory=time.monotonic)

    def advance(self, done_bytes: int) -> None:
        """Any thread may call this."""
        self.done_bytes = min(done_bytes, self.total_bytes)
        if time.monotonic() - self._logged_at >= LOG_SECONDS:
            self._logged_at = time.monotonic()
            log.info("a state transfer continues", **self.fields())

    def checked_by(self, check: Callable[[], None]) -> Callable[[int], None]:
        """Returns an `advance` that first calls `check`, which may stop the copy."""

        def advance(done_bytes: int) -> None:
            check()
            self.advance(done_bytes)

        return advance

    def finish(self, failure: object = None) -> None:
        """Ends the phase, unless it has ended. `failure` is the reason if it is incomplete."""
        if self not in self._copies.running:
            return
        self._copies.running.remove(self)
        self._copies.finished[self.purpose, self.phase, "done" if failure is None else "stopped"] += 1
        if failure is None:
            log.info("a state transfer has finished", **self.fields())
        else:
            log.warning("a state transfer has stopped", reason=str(failure), **self.fields())

    def fields(self) -> dict[str, object]:
        return {
            "purpose": self.purpose,
            "phase": self.phase,
            **({"peer": self.peer} if self.peer else {}),
            "done_bytes": self.done_bytes,
            "total_bytes": self.total_bytes,
            "seconds": round(time.monotonic() - self._started_at, 1),
        }
