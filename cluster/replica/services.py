"""Connects the parts of a node: committed entries are applied, and results and tasks go to the local callers.

The state, the clock and the driver are passed in, so that the simulation runs the same services as a server. This
module must not use files, sockets or asyncio.
"""

import secrets
from collections.abc import Callable, Collection, Sequence
from typing import Any, Protocol, get_args

import structlog

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.cluster.applier import Applier
from konik.cluster.callers.backlogs import Backlogs
from konik.cluster.callers.barrier import Barrier
from konik.cluster.callers.cancellations import Cancellations
from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.polls import Polls
from konik.cluster.callers.proposer import Proposer
from konik.cluster.callers.quotas import Quotas
from konik.cluster.callers.reads import Reads
from konik.cluster.callers.state_reader import StateReader
from konik.cluster.callers.watches import KeyWaiters, Watches
from konik.cluster.clock import Clock, LeaderClock, Scheduler
from konik.cluster.config.address import Address
from konik.cluster.config.resources import DEFAULT_MEMORY, DEFAULT_SHARES, Memory, TenantShares
from konik.cluster.consensus.driver import Driver
from konik.cluster.consensus.network import Hello, Peer, PeerFrame
from konik.cluster.courier import Courier
from konik.cluster.entries import command
from konik.cluster.maintenance.checksums import Checksums, Fold
from konik.cluster.maintenance.clock_offsets import ClockOffsets
from konik.cluster.maintenance.internal_errors import InternalErrors
from konik.cluster.maintenance.leader_duties import LeaderDuties
from konik.cluster.maintenance.members import Members
from konik.cluster.maintenance.repair import Repair
from konik.cluster.peers import frames
from konik.cluster.raft.membership import Member, Membership
from konik.cluster.raft.roles import Role
from konik.cluster.store.errors import StoreError
from konik.statemachine import dedup
from konik.statemachine.entry import (
    Accepted,
    Command,
    CommandId,
    Effect,
    Forked,
    KeyChanged,
    Process,
    ProcessLost,
    TransactionOutput,
)
from konik.statemachine.machine import Machine
from konik.statemachine.release import THIS, Release
from konik.statemachine.storage.transaction import View
from konik.statemachine.tasks.delivery import Cancellation, Delivery, QueueChanged

SILENT_SECONDS_MAX = 1.0
"""A peer that has not answered the leader for this long counts as unreachable, even if its connection is up."""

log = structlog.get_logger()


class SessionEnded(Exception):
    """The cluster has ended this process's session and no longer runs its commands. The node must be restarted."""


class ReplicatedState(View, Protocol):
    """The replicated state."""

    on_write: Callable[[Collection[bytes]], None] | None
    """If set, it is called with the keys of every write."""

    def begin_checksum(self) -> Fold:
        """Starts computing the checksum of the current state."""


class Services:
    """The services of one node. The driver and the node call the `on_…` handlers."""

    def __init__(
        self,
        process: Process,
        state: ReplicatedState,
        applied: tuple[int, int],
        clock: Clock,
        scheduler: Scheduler,
        *,
        make_driver: Callable[["Services"], Driver],
        peer: Callable[[str], Peer | None],
        ahead: Callable[[str], Hello | None],
        met: Callable[[str], bytes | None],
        client_address: Callable[[Member], Address],
        when_checkpointed: Callable[[Callable[[], None]], object],
        on_membership: Callable[[Membership, int], None],
        after_entry: Callable[[int, int, int], None],
        on_accepted: Callable[[Accepted], None],
        fatal: Callable[[BaseException], None],
        release: Release = THIS,
        admits: bool = False,
        memory: Memory = DEFAULT_MEMORY,
        shares: TenantShares = DEFAULT_SHARES,
        fail_at_thread_limit: bool = False,
        random_bytes: Callable[[int], bytes] = secrets.token_bytes,
    ) -> None:
        """`state` is the state after entry `applied` (index, term).

        * `make_driver(services)` creates a driver that calls these services.
        * `peer`, `ahead` and `met` are described in `Members`, and `random_bytes` in `LeaderDuties`.
        * `client_address(member)` returns a member's client address.
        * `when_checkpointed(then)` calls `then` once a checkpoint holds everything that is applied now.
        * `on_membership(membership, since)` is called with each new membership and the index of its entry.
        * `after_entry(index, term, commands)` is called after each entry, before the next one starts.
        * `on_accepted(accepted)` is called with each caller's command that succeeded, for the audit trail.

        As the leader, the node adds nodes that ask to join if `admits` is set, and stores the cluster setting
        `fail_at_thread_limit`.

        Raises UnknownVersion if the state needs a later release than `release`.
        """
        self._node, self._nonce = process
        self._state, self._clock, self.scheduler = state, clock, scheduler
        self._after_accepted = on_accepted
        self._peer, self._after_entry, self._fatal = peer, after_entry, fatal
        self._client_address, self._on_membership = client_address, on_membership
        self._listed_since: int | None = None
        self.process = process
        self.memory = memory
        self.release = release
        self._addresses: dict[str, str] = {}
        self._configured = ConfigureCluster(fail_at_thread_limit=fail_at_thread_limit)
        self._random_bytes = random_bytes
        self.leader: str | None = None
        self.leader_changes = 0
        self._trouble: str | None = None
        self.stopping = False
        self.draining = False
        """Whether new calls are refused because the node is stopping. Calls in progress are answered."""
        self.on_forked: Callable[[Forked], None] = lambda forked: None
        """Called at the end of the entry in which this partition forks."""
        self.machine = Machine(state, _log_internal_error, (StoreError,), release)
        self.applier = Applier(
            self.machine,
            applied,
            clock,
            scheduler,
            on_step=self._on_step,
            on_term=self._on_term,
            on_entry=self._on_entry,
            on_doubt=lambda index: self.internal_errors.on_doubt(index),
            on_fatal=fatal,
        )
        self.driver = make_driver(self)
        self.barrier = Barrier(state, self.applier, clock, scheduler)
        self._make_callers(scheduler, shares)
        self._make_maintenance(scheduler, ahead, met, when_checkpointed, admits)
        self.courier = Courier(state, self.applier, clock, scheduler, self.proposer.submit_own)
        self._peer_messages, self._effects = self._frame_handlers(), self._effect_handlers()

    def _make_callers(self, scheduler: Scheduler, shares: TenantShares) -> None:
        """Creates the parts that serve callers: commands, reads, workers' streams and watches."""
        process, state, clock, driver = self.process, self._state, self._clock, self.driver
        active_version, trouble = lambda: self.machine.version, lambda: driver.trouble
        self.contention = contention = Contention(clock)
        self.query_time = Budget(shares.query_seconds, contention, clock)
        self.proposer = proposer = Proposer(
            process,
            clock,
            scheduler,
            driver.propose,
            driver.send,
            active_version,
            trouble,
            self.memory,
            contention=contention,
        )
        short_streams = Budget(shares.short_streams, contention, clock)
        self.polls = Polls(process, clock, scheduler, lambda: self.machine.term, proposer.submit_own, short_streams)
        proposer.before_flush, self.polls.request_batch = self.polls.collect, proposer.flush_soon
        self.cancellations, self.backlogs = Cancellations(state), Backlogs(lambda: self.machine.view)
        self.reads = Reads(process, self.applier, driver.read, driver.send)
        self.key_waiters, self.watches = KeyWaiters(), Watches(self._listen)
        self.reader = StateReader(
            self.machine,
            state,
            self.release,
            clock,
            contention=contention,
            query_time=self.query_time,
            quotas=Quotas(state, clock, scheduler, self.nodes_in_reach, proposer.submit_own),
            barrier=self.barrier,
            watches=self.watches,
            fatal=self._fatal,
        )

    def _listen(self, then: Callable[[Collection[bytes]], None] | None) -> None:
        self._state.on_write = then

    def _make_maintenance(
        self,
        scheduler: Scheduler,
        ahead: Callable[[str], Hello | None],
        met: Callable[[str], bytes | None],
        when_checkpointed: Callable[[Callable[[], None]], object],
        admits: bool,
    ) -> None:
        """Creates the parts that maintain the membership, check the clocks and compare the replicas' states."""
        node, state, clock, driver = self._node, self._state, self._clock, self.driver
        self.members = Members(node, lambda: self.driver, self._peer, ahead, met, lambda: self.machine.version, clock)
        self.duties = LeaderDuties(
            lambda: self._configured,
            state,
            self.applier,
            self.proposer,
            clock,
            scheduler,
            self._processes,
            self.members,
            admits,
            self._random_bytes,
        )
        self.repair = Repair(self.applier, driver, clock, scheduler, when_checkpointed, self.polls.on_node_lost)
        send, repair, leads = driver.send, self.repair.begin, lambda: self.is_leader
        election_seconds = driver.core.settings.min_timeout
        self.internal_errors = InternalErrors(
            node, state, self.applier, clock, scheduler, send, self._voters, leads, repair, election_seconds
        )
        self.checksums = Checksums(
            node, state.begin_checksum, clock, scheduler, send, self._peers, self._voters, repair, _log_other_versions
        )
        self.clock_offsets = ClockOffsets(clock, scheduler, driver.send, self._peers, self._on_clock_verdict)

    def _frame_handlers(self) -> dict[str, Callable[..., None]]:
        """Returns the handler of each peer frame, by tag."""
        return {
            frames.COMMANDS: self._on_commands,
            frames.BUSY: lambda _, nonce, numbers: self.proposer.on_busy(nonce, numbers),
            frames.READ_INDEX: self.reads.on_request,
            frames.READ_INDEX_ANSWER: lambda _, nonce, number, index: self.reads.on_answer(nonce, number, index),
            frames.CHECKSUM: self.checksums.on_peer_checksum,
            frames.OUTCOME: self.internal_errors.on_peer_outcome,
            frames.SNAPSHOT_REQUEST: self.repair.on_snapshot_request,
            frames.CLOCK: self.clock_offsets.on_peer_time,
        }

    def _effect_handlers(self) -> dict[type[Effect], Callable[[Any], None]]:
        """Returns the handler of each effect of a transaction, by type."""
        handlers: dict[type[Effect], Callable[[Any], None]] = {
            Delivery: self.polls.on_assignment,
            Cancellation: self.cancellations.on_cancellation,
            QueueChanged: self.backlogs.on_change,
            ProcessLost: self._on_process_lost,
            KeyChanged: self.key_waiters.on_change,
            Accepted: self._on_accepted,
            Forked: self._on_forked,
        }
        assert handlers.keys() == set(get_args(Effect)), "every type of effect needs a row"
        return handlers

    def start(self) -> None:
        """Starts taking part in the cluster."""
        self._on_new_membership()
        self.driver.start()
        self.clock_offsets.start()

    def stop(self) -> None:
        """Stops all services. Nothing is applied or sent afterwards."""
        self.driver.stop()
        self.duties.follow()
        self.courier.follow()
        self.clock_offsets.stop()
        self.applier.stop()

    def prepare_to_stop(self) -> bool:
        """Starts a leadership transfer if this node is the leader. Returns whether one was started."""
        self.stopping = self.driver.core.handicap = True
        return self.is_leader and self.driver.transfer()

    # -- status -----------------------------------------------------------------------------------------------------

    @property
    def is_leader(self) -> bool:
        return self.driver.core.role is Role.LEADER

    @property
    def now_ms(self) -> int:
        """Cluster time in milliseconds: the leader's clock or, at a follower, the time of the last entry."""
        leader_clock = self.proposer.leader_clock
        return self.machine.time_ms if leader_clock is None else leader_clock.now_ms()

    @property
    def leader_elsewhere(self) -> str | None:
        """The leader's client address. None if this node is the leader, or if no leader is known."""
        return None if self.leader in (None, self._node) else self._addresses.get(self.leader or "")

    # -- events from the driver -------------------------------------------------------------------------------------

    def on_change(self) -> None:
        """Handles a change of the role, the leader, the membership or the log's health; see `Driver`."""
        core = self.driver.core
        if core.membership_since != self._listed_since:
            self._on_new_membership()
        if core.leader is not None and core.leader != self.leader:
            self.leader_changes += 1
            log.info("new leader", leader=core.leader, term=core.term)
        self.leader = core.leader
        if core.role is not Role.LEADER:
            self.duties.follow()
            self.courier.follow()
            self.proposer.follow(core.leader)
        self.reads.on_leader_change(core.leader)
        if self.driver.trouble != self._trouble:
            self._trouble = self.driver.trouble
            _log_write_error(self._trouble)

    def on_connection(self, peer: str, up: bool) -> None:
        """Handles a new or lost connection to `peer`. Frames in flight on a lost connection are lost too."""
        if up:
            self._note_addresses()  # its Hello may have another address
        if up and peer == self.leader:
            self.proposer.resend()
            self.reads.on_leader_change(self.leader)

    def on_read(self, token: object, index: int | None) -> None:
        """Handles the core's answer to a read index request; see `Driver`."""
        self.reads.on_confirmed(token, index)

    def on_installed(self, index: int, term: int) -> None:
        """Recovers the effects of the entries that a snapshot has skipped.

        Their results and task assignments are only in the state now, so the commands are resent and the tasks looked
        up.
        """
        log.info("state installed", index=index, term=term)
        self.checksums.on_snapshot_installed()
        if self._has_ended():
            return
        self.proposer.resend()
        self.polls.on_snapshot_installed(self.machine.undelivered(self._node, self._nonce))
        self.backlogs.on_snapshot_installed()
        self.barrier.on_applied()
        self.key_waiters.wake_all()
        self.watches.wake_all()

    def on_peer_message(self, peer: str, frame: PeerFrame) -> None:
        """Dispatches a frame that is not part of Raft; see `Driver`."""
        tag, *fields = frame
        self._peer_messages[str(tag)](peer, *fields)

    def _on_commands(self, peer: str, floor: tuple[Any, ...], forwarded: Sequence[Any]) -> None:
        self.proposer.on_forwarded(peer, CommandId(*floor), tuple(map(command, forwarded)))

    # -- events from the applier ------------------------------------------------------------------------------------

    def _on_step(self, step: TransactionOutput) -> None:
        if step.id is not None:
            self.proposer.on_step(step)
        for effect in step.effects:
            self._effects[type(effect)](effect)

    def _on_accepted(self, accepted: Accepted) -> None:
        self.contention.note(accepted.command.tenant)  # A command uses this node's time, whichever node received it.
        self._after_accepted(accepted)

    def _on_forked(self, forked: Forked) -> None:
        """Wakes the callers that wait for a change, because the objects of some have moved."""
        self.on_forked(forked)
        self.key_waiters.wake_all()
        self.watches.wake_all()

    def _on_process_lost(self, lost: ProcessLost) -> None:
        if lost.process == self.process and not self._has_ended():
            log.warning("this node was unreachable; resubmitting its workers' polls")
            self.polls.on_node_lost()

    def _on_term(self, term: int) -> None:
        """Handles the first entry of a term. If this node is that term's leader, it can now propose entries."""
        self.polls.on_new_term()
        core = self.driver.core
        if core.role is Role.LEADER and core.term == term:
            self.proposer.lead(LeaderClock(self.machine.time_ms, self._clock.monotonic, self._clock.wall))
            self.duties.lead()
            self.courier.lead()

    def _on_entry(self, index: int, term: int, commands: int) -> None:
        self.checksums.on_applied(index)
        self.proposer.on_applied(index)
        self.backlogs.on_applied()
        self.duties.on_applied()
        self.courier.on_applied()
        self.barrier.on_applied()
        self._after_entry(index, term, commands)

    # -- members and sessions ---------------------------------------------------------------------------------------

    def _peers(self) -> tuple[str, ...]:
        return self.driver.core.peers

    def nodes_in_reach(self) -> int:
        """How many members this node is connected to, itself included."""
        return 1 + sum(self._peer(peer) is not None for peer in self._peers())

    def _voters(self) -> tuple[str, ...]:
        return self.driver.core.membership.voters

    def _on_new_membership(self) -> None:
        """Handles a new membership."""
        core = self.driver.core
        self._listed_since = core.membership_since
        self.members.on_membership(core.membership.names, votes=self._node in core.membership.voters)
        self._note_addresses()
        self._on_membership(core.membership, core.membership_since)

    def _note_addresses(self) -> None:
        """Records the client addresses of all voters."""
        core = self.driver.core
        self._configured.ClearField("members")
        self._addresses = {}
        for member in core.membership.members:
            if member.votes:
                address = self._client_address(member)
                # LittleHorse's workers append ":port" to this host, so an IPv6 host needs its brackets.
                self._configured.members.add(node=member.name, host=address.written_host, port=address.port)
                self._addresses[member.name] = str(address)

    def _processes(self) -> dict[str, Peer | None]:
        """Returns the process of each member, or None for a member that does not answer this leader.

        A member that has not answered in this term is None too, because its connection may still belong to an earlier
        process.
        """
        now, progress = self._clock.monotonic(), self.driver.core.progress
        found: dict[str, Peer | None] = {self._node: Peer(self._nonce, self.release.known)}
        for peer in self._peers():
            follower = progress.get(peer)
            answers = follower is not None and follower.match > 0 and now - follower.heard <= SILENT_SECONDS_MAX
            found[peer] = self._peer(peer) if answers else None
        return found

    def _has_ended(self) -> bool:
        """Stops the node and returns True if its session has ended, as when a leader wrongly saw it restart."""
        if not dedup.has_ended(self._state, self.process):
            return False
        self._fatal(
            SessionEnded(f"the cluster has ended the session of this process of {self._node}: start the node again")
        )
        return True

    def _on_clock_verdict(self, is_off: bool) -> None:
        log.warning("this node's clock differs from the others'" if is_off else "this node's clock agrees again")
        self.driver.core.handicap = is_off or self.stopping


def _log_internal_error(index: int, failed: Command | None, error: Exception) -> None:
    method = "a timer" if failed is None else failed.method
    log.error("unexpected error inside a command", entry=index, method=method, exc_info=error)


def _log_other_versions(peer: str, versions: str) -> None:
    log.warning("the state is not compared with that of a node with other versions", peer=peer, has=versions)


def _log_write_error(trouble: str | None) -> None:
    if trouble is None:
        log.info("the log can be written again")
    else:
        log.error("the log cannot be written", reason=trouble)
