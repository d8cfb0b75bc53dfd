"""Runs the Raft core: feeds it events, and performs the writes, sends and callbacks that it asks for.

A server runs the driver over LMDB, TCP and asyncio, and the simulator over fakes. Events (frames, syncs, proposals,
timers) wait for the next *turn*, which starts as soon as the event loop is free. A turn processes all of them and then
one `Ready`. Events that arrive together therefore cause one write, and one message per peer.

A message of `Ready.after` must never be sent before its write is synced. No turn may follow a failed one.
"""

from collections import deque
from collections.abc import Callable, Hashable, Sequence
from functools import partial

from konik.cluster.clock import Clock, Scheduler, Timer
from konik.cluster.consensus.disk import Journal, Snapshots
from konik.cluster.consensus.network import Frame, Network, PeerFrame, SnapshotFrame, SnapshotOffer, SnapshotResult
from konik.cluster.consensus.snapshot_transfer import SnapshotTransfers
from konik.cluster.raft.core import Core
from konik.cluster.raft.log import Log, recover
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry, Message, TimeoutNow
from konik.cluster.raft.ready import Ready, Settings
from konik.cluster.raft.roles import Role

PAUSE_MAX_HEARTBEATS = 1.5
"""The longest expected time between two turns, in heartbeats. Any excess counts as a pause of this process."""


def core_from_disk(
    me: str,
    directories: tuple[str, ...],
    membership: Membership,
    settings: Settings,
    journal: Journal,
    checkpoint: tuple[int, int],
    now: float,
    chance: float,
) -> Core:
    """Create a replica's core from its log, its `checkpoint` (index, term) and the membership at that checkpoint.

    If the log does not match the checkpoint (`log.recover`), it is first replaced durably.
    """
    stored = journal.load()
    entries, replaced = recover(stored.entries, *checkpoint)
    if replaced:
        stored = journal.reset(entries[0])
    return Core(me, directories, membership, settings, stored.hard_state, Log(entries), checkpoint[0], now, chance)


class Driver:
    """Runs one replica, on the event loop.

    These callbacks are called within a turn, and must not block:

    * `on_committed(entries)`: apply these entries in order. Each index is delivered once, except after `on_installed`.
    * `on_read(token, index)`: serve the read once `index` is applied. None means that this replica is not the leader.
    * `on_change()`: the role, term, leader, membership or `trouble` has changed.
    * `on_installed(index, term)`: a snapshot at that entry has replaced the state. Delivery resumes after `index`.
    * `on_peer_message(peer, frame)`: a frame has arrived that is neither a Raft message nor part of a snapshot.
    * `fatal(error)`: the replica must not continue. The driver has stopped.
    """

    def __init__(
        self,
        core: Core,
        journal: Journal,
        network: Network,
        snapshots: Snapshots,
        *,
        clock: Clock,
        scheduler: Scheduler,
        chance: Callable[[], float],
        on_committed: Callable[[Sequence[Entry]], None],
        on_read: Callable[[Hashable, int | None], None],
        on_change: Callable[[], None],
        on_installed: Callable[[int, int], None],
        on_peer_message: Callable[[str, PeerFrame], None],
        fatal: Callable[[BaseException], None],
    ) -> None:
        self.core, self.tail = core, journal.tail
        core.tail_starts_at(0)  # The first fetch that fails corrects this, so a start need not wait for the tail.
        self.trouble: str | None = None
        """Why the log cannot be written at the moment, or None. Proposals are refused meanwhile."""
        self.is_fit: Callable[[str], bool] = lambda name: True
        """Returns whether a member, which may be this replica, is fit to lead."""
        self._journal, self._network = journal, network
        self._monotonic, self._scheduler, self._chance = clock.monotonic, scheduler, chance
        self._on_committed, self._on_read, self._on_change = on_committed, on_read, on_change
        self._on_installed, self._on_peer_message, self._fatal = on_installed, on_peer_message, fatal
        self._snapshots = snapshots
        self._transfers = SnapshotTransfers(snapshots, clock.monotonic, self)
        self._inbox: deque[Callable[[], None]] = deque()
        """The events since the last turn, in order."""
        self._held: deque[tuple[int, str, Frame]] = deque()
        """Frames that wait for a sync, as (number of the write, peer, frame). The numbers never decrease."""
        self._installed: tuple[str, SnapshotOffer, Membership] | None = None
        """The sender, offer and membership of an installed snapshot that the core does not know about yet."""
        self._after_next_write: list[tuple[str, Frame]] = []
        """Frames that wait for the next write to be issued. They then move to `_held` until it is synced."""
        self._synced = 0
        """The number of the last write that is durable."""
        self._cut_to = core.applied
        """An index that a durable checkpoint covers. The core may have kept entries before it."""
        self._moving_bytes = 0
        """The size of the entries that were cut and wait in memory for the tail."""
        self._awake = self._stopped = False
        """Whether a turn is scheduled, and whether the driver has stopped."""
        self._timer: Timer | None = None
        self._timer_at = 0.0
        self._turned = clock.monotonic()
        """When the last turn was."""
        self._pause_max = PAUSE_MAX_HEARTBEATS * core.settings.heartbeat  # in seconds
        self._seen = (core.role, core.term, core.leader, core.membership_since)
        """The values at the last call of `on_change`."""

    # public methods

    def start(self) -> None:
        """Start the journal, and schedule the first turn."""
        self._turned = self._monotonic()
        self._journal.start(self._on_journal_synced, self._on_journal_trouble)
        self._cut_if_full()
        self.wake()

    def stop(self) -> None:
        """Stop taking turns. The owner must close the journal and the network."""
        self._stopped = True
        if self._timer is not None:
            self._timer.cancel()

    def wake(self) -> None:
        """Take a turn as soon as the loop is free."""
        if not self._awake and not self._stopped:
            self._awake = True
            self._scheduler.call_soon(self._take_turn)

    def propose(self, data: bytes) -> int | None:
        """As `Core.propose`. None also while the log cannot be written."""
        if self.trouble is not None:
            return None
        self.wake()
        return self.core.propose(data)

    def change(self, membership: Membership) -> int | None:
        """As `Core.change`. None also while the log cannot be written."""
        if self.trouble is not None:
            return None
        self.wake()
        return self.core.change(membership)

    def read(self, token: Hashable) -> bool:
        """As `Core.read`. `on_read` is called with the token."""
        self.wake()
        return self.core.read(token)

    def transfer(self, target: str | None = None) -> bool:
        """As `Core.transfer`. It prefers the voters that are fit to lead."""
        self.wake()
        return self.core.transfer(target, [name for name in self.core.membership.voters if not self.is_fit(name)])

    def send_snapshot(self, peer: str) -> None:
        """Send `peer` a snapshot, even if the log holds all entries that it lacks. Only the leader does this."""
        if self.core.role is Role.LEADER and not self.is_sending_snapshot(peer):
            self._transfers.start(peer, self.core.term)

    def is_sending_snapshot(self, peer: str) -> bool:
        """Whether a snapshot for `peer` is being made or sent."""
        return self._transfers.serves(peer)

    def cut(self, index: int) -> None:
        """Move the entries up to `index`, which a durable checkpoint must cover, from memory to the tail."""
        core, log = self.core, self.core.log
        self._cut_to = max(self._cut_to, index)
        entries, bytes_before = log.slice(log.base, log.last), log.bytes
        base = core.cut(index)
        size = bytes_before - log.bytes
        if not size:
            return
        if self._moving_bytes >= core.settings.log_bytes // 2:  # A slow tail gets a gap instead of filling the memory.
            self._journal.cut(base)
            return

        def moved() -> None:
            self._moving_bytes -= size
            self._journal.cut(base)  # only now, or a crash would leave a gap in the tail

        self._moving_bytes += size
        self.tail.append(entries[: base + 1 - entries[0].index], core.pinned, moved)

    def send(self, peer: str, frame: Frame) -> bool:
        """Send a non-Raft frame, ordered with Raft's messages. False if there is no connection to `peer`."""
        return self._network.send(peer, frame)

    def received(self, peer: str, frame: Frame) -> None:
        """Called by the network when a frame arrives from `peer`."""
        self.later(partial(self._on_frame, peer, frame))

    def receiving(self, peer: str) -> None:
        """Called by the network when bytes arrive from `peer` that complete no frame."""
        self.later(partial(self.core.receiving, peer))

    def connected(self, peer: str, up: bool) -> None:
        """Called by the network when the connection to `peer` is established, reset, refused or closed."""
        self.later(partial(self._on_connection, peer, up))

    # a turn

    def _take_turn(self) -> None:
        self._awake = False
        if self._stopped:
            return
        try:
            # The order matters. The time comes first, because a voter must know how long its leader has been silent.
            # Events come before deadlines, because after a pause of this process the inbox may hold the messages
            # which show that its peers are alive.
            now = self._monotonic()
            self.core.at(now, max(0.0, now - self._turned - self._pause_max))
            self._turned = now
            for _ in range(len(self._inbox)):
                self._inbox.popleft()()
            if self.core.handicap or now >= self.core.wake_at:
                self._update_handicap()
            self.core.tick(now, self._chance())
            self._report_installed_snapshot()
            self._step_down_if_troubled()
            # One Ready per turn. Requests from the callbacks schedule the next turn, and wait for it.
            if (ready := self.core.ready()) is not None:
                self._handle_ready(ready)
            self._notice_change()
            self._transfers.expire()
            self._set_timer()
        except BaseException as error:
            self.stop()
            self._fatal(error)
            raise

    def _update_handicap(self) -> None:
        """Tell the core whether this voter is unfit to lead. That matters only when it could start a campaign."""
        core = self.core
        core.handicap = core.role is not Role.LEADER and core.is_voter and not self.is_fit(core.me)

    def _handle_ready(self, ready: Ready) -> None:
        """Perform the sends, the write and the callbacks of one Ready."""
        for peer, message in ready.before:
            self._network.send(peer, message)
        if ready.hard_state is not None:
            self._journal.write(ready.number, ready.hard_state, ready.entries, ready.reset)
        self._held.extend((ready.number, peer, message) for peer, message in ready.after)
        if ready.hard_state is not None and self._after_next_write:
            self._held.extend((ready.number, peer, frame) for peer, frame in self._after_next_write)
            self._after_next_write.clear()
        self._release()
        if ready.committed:
            self._on_committed(ready.committed)
        for token, index in ready.reads:
            self._on_read(token, index)
        for peer, after in ready.fetches:
            self._fetch(peer, after)
        for peer in ready.snapshots:
            self._transfers.start(peer, self.core.term)

    def _fetch(self, peer: str, after: int) -> None:
        """Read the entries after that index from the tail, and give them to the core in a later turn."""
        end = self.core.log.base

        def fetched(segment: Log | None) -> None:
            if (base := end if segment is None else segment.base) > after:
                self.core.tail_starts_at(min(base, end))
            self.core.fetched(peer, segment)

        self.tail.read(after, lambda segment: self.later(partial(fetched, segment)))

    def _cut_if_full(self) -> None:
        """Cut what a start, a snapshot or an unsynced write has left. No entry, and so no checkpoint, would follow."""
        if self.core.is_log_full and self.core.log.base < self._cut_to:
            self.cut(self._cut_to)

    def _release(self) -> None:
        """Send the frames whose write is synced."""
        while self._held and self._held[0][0] <= self._synced:
            _, peer, frame = self._held.popleft()
            self._network.send(peer, frame)

    def _notice_change(self) -> None:
        """Call `on_change` if the role, term, leader or membership has changed in this turn."""
        core = self.core
        now = (core.role, core.term, core.leader, core.membership_since)
        if now == self._seen:
            return
        # Snapshot transfers belong to a leader's term. The next leader probes its peers and starts its own.
        if self._seen[0] is Role.LEADER and now[0] is not Role.LEADER:
            self._transfers.stop()
        self._seen = now
        self._on_change()

    def _set_timer(self) -> None:
        """Set a timer for the next turn, unless an earlier one is set.

        A timer is always set, so that a late turn shows how long this process was paused.
        """
        when = min(self.core.wake_at, self._turned + self._pause_max)
        if self._timer is None or when < self._timer_at:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._timer_at = self._scheduler.call_at(when, self._on_timer), when

    # events

    def later(self, work: Callable[[], None]) -> None:
        """Do `work` in the next turn, in the order of calls."""
        self._inbox.append(work)
        self.wake()

    def _on_timer(self) -> None:
        self._timer = None
        self.wake()

    def _on_journal_synced(self, number: int) -> None:
        self.later(partial(self._on_synced, number))

    def _on_journal_trouble(self, reason: str | None) -> None:
        self.later(partial(self._on_trouble, reason))

    def _on_synced(self, number: int) -> None:
        self._synced = number
        self.core.synced(number)
        self._cut_if_full()
        self._release()

    def _on_connection(self, peer: str, up: bool) -> None:
        """Report the change to the core. A new connection, like a lost one, drops the frames in flight."""
        self.core.connected(peer, up)
        self._transfers.on_connection_reset(peer)

    def _on_trouble(self, reason: str | None) -> None:
        """Start a leadership transfer if the log cannot be written."""
        self.trouble = reason
        if reason is not None:
            self.transfer()
        self._on_change()

    def _step_down_if_troubled(self) -> None:
        """Step down if the log cannot be written, other voters exist, and no leadership transfer is in progress."""
        if self.trouble is not None and not self.core.is_alone and not self.core.is_transferring:
            self.core.resign()

    def _on_frame(self, peer: str, frame: Frame) -> None:
        if isinstance(frame, Message):
            if isinstance(frame, TimeoutNow):
                self._update_handicap()  # TimeoutNow starts a campaign without a timeout, so the handicap may be stale
            self.core.step(peer, frame)
        elif isinstance(frame, SnapshotFrame):
            self._transfers.on_frame(peer, frame)
        else:
            self._on_peer_message(peer, frame)

    # snapshot_transfer.TransferDriver

    def snapshot_started(self, peer: str, index: int) -> None:
        self.core.snapshot_started(peer, index)

    def snapshot_done(self, peer: str, index: int | None) -> None:
        self.core.snapshot_done(peer, index)

    def accepts_snapshot(self, index: int) -> bool:
        """Whether a snapshot at `index` may replace the state: only on a follower, and only if it is newer."""
        return self.core.role is Role.FOLLOWER and index > self._snapshots.applied

    def snapshot_installed(self, sender: str, offer: SnapshotOffer) -> None:
        self._installed = (sender, offer, self._snapshots.membership())

    def _report_installed_snapshot(self) -> None:
        """Report an installed snapshot to the core, which adjusts the log. The sender is told once that is durable.

        Only a follower can accept a snapshot, and the role may have changed during the installation. A leader therefore
        steps down. A candidate applies nothing, so the report can wait until its election has finished.
        """
        if self._installed is None:
            return
        self.core.resign()
        if self.core.role is Role.FOLLOWER:
            (sender, offer, membership), self._installed = self._installed, None
            self.core.installed(offer.last_index, offer.last_term, membership)
            self._cut_to = max(self._cut_to, offer.last_index)
            self._after_next_write.append((sender, SnapshotResult(offer.transfer, True)))
            self._on_installed(offer.last_index, offer.last_term)
