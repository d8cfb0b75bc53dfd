"""Notices other clusters that write to a destination.

The age of their files proves nothing: clocks differ, and after an outage of the store every file is old. A follower
therefore counts only the silence that it has seen itself. A store that only refuses writes silences the owner too, so
a successor must store its own log during the second half of that time. Such a log without a base is a claim.
"""

from collections.abc import Callable
from math import inf
from typing import Final

from konik.sdk.admin.backup_locations import Place
from konik.sdk.admin.continuous_backup.catalogue import SEGMENTS
from konik.sdk.admin.continuous_backup.owners import Folder, folders

LOOK_EVERY_S: Final = 10.0
QUIET_S: Final = 60.0
"""Half of it exceeds the time between the segments of an idle cluster, and between two attempts to store one."""


class Watch:
    """What the cluster that writes to the folder `own` knows of the others."""

    def __init__(self, destination: Place, own: Folder, monotonic: Callable[[], float]) -> None:
        self._destination, self._own, self._monotonic = destination, own, monotonic
        self._latest: dict[Folder, str] = {}
        """The name of each other folder's latest segment, or "" if it has none."""
        self._looked_at, self._claimed_at, self._silent_since = -inf, -inf, inf
        self._writer: Folder | None = None
        """A predecessor that has written since the destination was last quiet."""
        self._successor: Folder | None = None

    def look(self) -> None:
        """Lists the segments that are new since the previous call. It blocks."""
        destination, has_missed_time = self._destination, self._monotonic() - self._looked_at > QUIET_S / 2
        try:
            known = folders(destination)
            # A later claim is ignored, so that two claims do not wait for each other.
            successors = [each for each in known if each > self._own and each.has_base(destination)]
            latest = {each: self._latest_in(each) for each in known if each < self._own or each in successors}
        except BaseException:
            self.restart()
            raise
        changed, now = [each for each in latest if latest[each] != self._latest.get(each, "")], self._monotonic()
        self._silent_since = now if changed or has_missed_time else min(now, self._silent_since)
        writers = [each for each in changed if each < self._own and each in self._latest]
        self._latest, self._looked_at, self._successor = latest, now, max(successors, default=None)
        self._writer = None if self.is_quiet else max(writers, default=self._writer)

    def restart(self) -> None:
        """Discards the silence so far, because the others may have been unable to write."""
        self._silent_since = inf

    def on_claim(self) -> None:
        """Notes that this cluster has stored the first segment of a claim."""
        self._claimed_at = self._monotonic()

    @property
    def may_claim(self) -> bool:
        return self._silence_s >= QUIET_S / 2

    @property
    def is_current(self) -> bool:
        """False if another cluster has had the time to take over unnoticed."""
        return self._monotonic() - self._looked_at < QUIET_S

    @property
    def is_quiet(self) -> bool:
        """Whether all other clusters have stopped writing."""
        return self._silence_s >= QUIET_S and self._looked_at - self._claimed_at >= QUIET_S / 2

    @property
    def conflict(self) -> str:
        """Describes a dispute about the destination, or is empty."""
        if self._successor is not None:
            return (
                "a restored cluster has taken over the destination, so `konik restore` no longer gives this cluster. "
                f"Give this cluster another destination, or stop the other one's backup and move {self._successor} away"
            )
        if self._writer is not None:
            return (
                f"an earlier owner of the destination is writing to {self._writer} again, so nothing is pruned. Stop "
                "the backup of the cluster that is not in use"
            )
        return ""

    @property
    def _silence_s(self) -> float:
        return self._looked_at - self._silent_since if any(self._latest.values()) else inf

    def _latest_in(self, folder: Folder) -> str:
        known = self._latest.get(folder, "")
        return max(folder.of(self._destination).scan(SEGMENTS, after=known or "log-"), default=known)
