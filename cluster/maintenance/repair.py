"""Replaces a replica's wrong state with a snapshot from the leader.

As soon as a replica knows that its state is wrong, it stops applying entries and answering from the state. Its log is
intact, so it still votes and acknowledges entries. It must not lead, because a leader has to apply entries.
"""

from collections.abc import Callable

import structlog

from konik.cluster.applier import Applier
from konik.cluster.clock import Clock, Scheduler
from konik.cluster.consensus.driver import Driver
from konik.cluster.peers import frames
from konik.cluster.raft.roles import Role

ASK_SECONDS = 0.5
"""How often the leader is asked for a snapshot."""

WRONG = "the state of this node is wrong and will be replaced by a snapshot from the leader"

log = structlog.get_logger()


class Repair:
    """Requests a snapshot if this replica's state is wrong. On the leader, serves such requests."""

    def __init__(
        self,
        applier: Applier,
        driver: Driver,
        clock: Clock,
        scheduler: Scheduler,
        when_checkpointed: Callable[[Callable[[], None]], object],
        on_begin: Callable[[], None],
    ) -> None:
        """`when_checkpointed(then)` calls `then` once a checkpoint holds everything that is applied now.

        `on_begin` is called when this replica's state turns out to be wrong.
        """
        self._applier, self._driver, self._clock, self._scheduler = applier, driver, clock, scheduler
        self._when_checkpointed, self._on_begin = when_checkpointed, on_begin
        self._transfers = 0
        self._pending_peers: set[str] = set()
        """The peers whose snapshot waits for a checkpoint."""

    def begin(self, why: str) -> None:
        """Halts the applier and starts the repair. `why` is logged."""
        if self._applier.halted:
            return
        log.error(WRONG, reason=why)
        self._applier.halt()
        self._on_begin()
        self._ask()

    def _ask(self) -> None:
        """Asks the leader for a snapshot repeatedly, because it may change or may be behind this replica."""
        if not self._applier.halted:
            return
        core = self._driver.core
        if core.role is Role.LEADER:
            self._transfer_leadership()
        elif core.leader is not None:
            self._driver.send(core.leader, frames.snapshot_request(self._applier.applied))
        self._scheduler.call_at(self._clock.monotonic() + ASK_SECONDS, self._ask)

    def _transfer_leadership(self) -> None:
        """Transfers leadership, trying each voter in turn.

        All nodes use the same cyclic order, so that leadership reaches a healthy node even if the next one's state is
        wrong too.
        """
        core = self._driver.core
        voters = core.membership.voters
        position = voters.index(core.me)
        successors = voters[position + 1 :] + voters[:position]
        if successors:
            self._driver.transfer(successors[self._transfers % len(successors)])
            self._transfers += 1

    def on_snapshot_request(self, peer: str, applied: int) -> None:
        """Sends a snapshot to `peer`, whose state is wrong. The snapshot must be later than entry `applied`."""
        # A halted leader's own state is wrong. The peer repeats its request, so none has to be remembered.
        is_able = self._driver.core.role is Role.LEADER and self._applier.applied > applied and not self._applier.halted
        if not is_able or peer in self._pending_peers or self._driver.is_sending_snapshot(peer):
            return
        self._pending_peers.add(peer)

        def checkpointed() -> None:
            self._pending_peers.remove(peer)
            self._driver.send_snapshot(peer)

        self._when_checkpointed(checkpointed)
