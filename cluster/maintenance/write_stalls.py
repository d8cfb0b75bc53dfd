"""Notices on the leader that writes have stopped, whatever the cause, and names the step at which they wait."""

from typing import Final

from konik.cluster.applier import Applier
from konik.cluster.callers.proposer import Proposer
from konik.cluster.clock import Clock
from konik.cluster.consensus.driver import Driver

STALL_SECONDS: Final = 6.0
"""A shorter wait is a slow entry or a slow sync. After this one, a handover still ends before callers time out."""


class WriteStalls:
    """Writes are stalled while some wait, or would have to, and no entry of the leader's term gets applied."""

    def __init__(self, driver: Driver, applier: Applier, proposer: Proposer, clock: Clock) -> None:
        self._driver, self._applier, self._proposer, self._clock = driver, applier, proposer, clock
        self._applied = applier.applied
        self._since: float | None = None

    @property
    def seconds(self) -> float:
        """How long writes have been waiting without progress, as far as `check` has seen."""
        return 0.0 if self._since is None else self._clock.monotonic() - self._since

    @property
    def reason(self) -> str | None:
        """Why writes are stalled, once that has lasted for `STALL_SECONDS`."""
        return self._obstacle() if self.seconds >= STALL_SECONDS else None

    def check(self) -> None:
        """Must be called regularly while this replica is the leader."""
        applier = self._applier
        has_advanced = applier.applied > self._applied and applier.applied_term == self._driver.core.term
        self._applied = applier.applied
        if has_advanced or self._obstacle() is None:
            self._since = None
        elif self._since is None:
            self._since = self._clock.monotonic()

    def reset(self) -> None:
        """Forgets the stall, because this replica is no longer the leader."""
        self._since = None

    def _obstacle(self) -> str | None:
        core = self._driver.core
        if self._driver.trouble is not None:
            return f"{core.me} cannot write its log"
        if self._applier.backlog:
            return f"{core.me} has not applied its committed entries"
        if core.commit < core.log.last:
            return f"no majority has stored the entries of {core.me}"
        if core.is_log_full:
            return f"the log of {core.me} is full and waits for a checkpoint"
        if self._proposer.inbox or self._proposer.waiting:
            return f"{core.me} waits for the other members before it proposes commands"
        return None
