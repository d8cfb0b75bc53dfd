"""Decides which replicas are fit to lead, and makes a leader that is not hand over.

A replica is unfit while its clock differs from a majority's, while it has a backlog to apply, while its log is full, or
while it is stopping. The driver asks before each campaign and each leadership transfer. An unfit replica is passed over
but never barred, because it may be the only one whose log can win an election.
"""

from typing import Final

import structlog

from konik.cluster.applier import Applier
from konik.cluster.clock import Clock, Scheduler, Timer
from konik.cluster.consensus.driver import Driver
from konik.cluster.maintenance.apply_lag import LAG_ENTRIES_MAX, LAG_SECONDS_MAX, ApplyLag
from konik.cluster.maintenance.clock_offsets import BROADCAST_SECONDS, OFF_SECONDS, ClockOffsets
from konik.cluster.maintenance.leader_duties import CHECK_SECONDS
from konik.cluster.maintenance.member_view import MemberView
from konik.cluster.maintenance.write_stalls import WriteStalls
from konik.cluster.raft.roles import Role

SUCCESSOR_OFF_SECONDS: Final = OFF_SECONDS / 2
"""A successor's clock must be closer than a leader's, or two clocks at the limit would pass the lead back and forth."""

GRACE_SECONDS: Final = 2.5 * BROADCAST_SECONDS
"""How long a working leader is unfit before it hands over. If all clocks were set, it has heard of that by then."""

log = structlog.get_logger()


class Fitness:
    """One replica's verdict on itself and, as the leader, on its followers."""

    def __init__(
        self,
        view: MemberView,
        driver: Driver,
        applier: Applier,
        apply_lag: ApplyLag,
        stalls: WriteStalls,
        clocks: ClockOffsets,
        clock: Clock,
        scheduler: Scheduler,
    ) -> None:
        self._view, self._driver, self._applier, self._stalls = view, driver, applier, stalls
        self._apply_lag, self._clocks, self._clock, self._scheduler = apply_lag, clocks, clock, scheduler
        self.stopping = False
        self._timer: Timer | None = None
        """The next check. None unless this replica is the leader."""
        self._grace_until = 0.0

    def objection(self, name: str) -> str | None:
        """Returns why the member should not lead, or None if it is fit."""
        is_me = name == self._view.node
        if is_me and self.stopping:
            return f"{name} is stopping"
        if not is_me and self._view.processes().get(name) is None:
            return f"{self._view.node} has not heard from {name} recently"
        if (error := self._clocks.error_of(name)) is None:
            return f"the clock of {name} has not been compared with the others yet"
        if abs(error) > (OFF_SECONDS if is_me else SUCCESSOR_OFF_SECONDS):
            return f"the clock of {name} is {abs(error):,.1f} s {'ahead of' if error > 0 else 'behind'} the others"
        if not (self._keeps_up() if is_me else self._apply_lag.keeps_up(name)):
            return f"{name} has a backlog of entries to apply"
        if is_me and self._driver.core.is_log_full:
            return f"the log of {name} is full"
        return None

    def is_fit(self, name: str) -> bool:
        return self.objection(name) is None

    def transfer_objection(self, to: str | None) -> str | None:
        """Returns why this leader should not hand over to the voter `to`, or to any voter if that is None."""
        objections = [self.objection(name) for name in self._other_voters() if to in (None, name)]
        return "; ".join(filter(None, objections)) if objections and all(objections) else None

    def lead(self) -> None:
        """Starts the checks, unless they run. This replica was elected, but may still have entries to apply."""
        if self._timer is None:
            self._grace_until = self._clock.monotonic() + GRACE_SECONDS
            self._check()

    def follow(self) -> None:
        """Stops the checks, because this replica is no longer the leader."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None
        self._stalls.reset()

    def _check(self) -> None:
        now = self._clock.monotonic()
        self._timer = self._scheduler.call_at(now + CHECK_SECONDS, self._check)
        self._stalls.check()
        for name in self._other_voters():
            self._apply_lag.probe(name)  # A leader that must stop has no time to ask.
        if (objection := self.objection(self._view.node)) is None:
            self._grace_until = now + GRACE_SECONDS
            return
        # A leader that is still applying earlier terms proposes nothing, so it gets no grace period.
        is_due = now >= self._grace_until or not self._is_working_leader()
        # An unfit leader is better than none, so it stays unless another voter is fit.
        if is_due and self.transfer_objection(None) is None and self._driver.transfer():
            log.warning("transferring leadership, because this node is not fit to lead", reason=objection)
            self._grace_until = now + GRACE_SECONDS

    def _keeps_up(self) -> bool:
        """A working leader proposes only as fast as it applies, so only a stall is a reason to replace it."""
        applier = self._applier
        is_prompt = applier.backlog <= LAG_ENTRIES_MAX and applier.backlog_seconds <= LAG_SECONDS_MAX
        return is_prompt or (self._is_working_leader() and self._stalls.reason is None)

    def _is_working_leader(self) -> bool:
        """Whether this replica is the leader, and has applied all entries of earlier terms."""
        core = self._driver.core
        return core.role is Role.LEADER and self._applier.applied_term == core.term

    def _other_voters(self) -> list[str]:
        return [name for name in self._view.voters() if name != self._view.node]
