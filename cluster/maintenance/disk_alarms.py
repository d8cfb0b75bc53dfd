"""Refuses commands that add data while too few of a partition's replicas have disk space.

Each replica tells its peers while its disk is nearly full, and decides for its own callers. The alarm is not in the
log, because it must work when the log cannot be written. Unlike etcd's, it ends by itself, and one full disk of three
refuses nothing: a partition must survive any failure of a minority.
"""

from math import inf
from typing import Final

from konik.cluster.clock import Clock
from konik.cluster.consensus.driver import Driver
from konik.cluster.maintenance.member_view import MemberView
from konik.cluster.peers import frames
from konik.cluster.raft import quorum
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code

ADDS_DATA: Final = frozenset(
    (
        "RunWf",
        "StartOwnRun",
        "SendOwnRequest",
        "PutExternalEvent",
        "PutCorrelatedEvent",
        "DeliverWebhook",
        "PutRequest",
        "PutUserTaskRunComment",
        "ScheduleWf",
        "EditSchedule",
        "TriggerSchedule",
        "BackfillSchedule",
    )
)
"""The refused commands. Work in progress may finish, and a worker that restarts may register its definitions."""

ALARM_SECONDS: Final = 3.0
"""How long a peer's alarm lasts. The peer repeats it at each check of its disk."""


class DiskAlarms:
    """What one replica knows about the disks of its partition."""

    def __init__(self, view: MemberView, driver: Driver, clock: Clock) -> None:
        self._view, self._driver, self._clock = view, driver, clock
        self.reason: str | None = None
        """Describes this replica's own disk while that is nearly full."""
        self._until: dict[str, float] = {}
        """By node, the monotonic time at which its alarm ends."""

    def on_checked(self, reason: str | None) -> None:
        """Records the result of a check of this replica's disk, and tells the peers if there is anything to tell."""
        if reason is None and self.reason is None:
            return
        self.reason = reason
        self._set(self._view.node, None if reason is None else inf)
        for name in self._view.peers():
            if self._view.peer(name) is not None:
                self._driver.send(name, frames.disk_alarm(is_raised=reason is not None))

    def on_peer_alarm(self, peer: str, is_raised: bool) -> None:
        self._set(peer, self._clock.monotonic() + ALARM_SECONDS if is_raised else None)

    def _set(self, node: str, until: float | None) -> None:
        if until is None:
            self._until.pop(node, None)
        else:
            self._until[node] = until

    def refusal(self, method: str) -> Result | None:
        """Returns a refusal if the command adds data, and a majority would need a replica whose disk is nearly full."""
        if not self._until or method not in ADDS_DATA:
            return None
        view, now = self._view, self._clock.monotonic()
        running = [name for name in view.voters() if name == view.node or view.peer(name) is not None]
        full = [name for name in running if self._until.get(name, now) > now]
        if not len(running) - len(full) < quorum.needed(len(view.voters())) <= len(running):
            return None
        disks = f"the disk of {full[0]} is" if len(full) == 1 else f"the disks of {', '.join(full)} are"
        return refused(
            Code.RESOURCE_EXHAUSTED,
            f"{disks} nearly full, so the cluster accepts no new runs, events or schedules. Delete runs and run "
            "`konik compact`, or add disk space; see the runbook full-disk",
        )
