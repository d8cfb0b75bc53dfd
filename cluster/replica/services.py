"""Routes a replica's events: those of the driver and the applier go to the callers' services and to maintenance.

The state, the clock and the driver are passed in, so that the simulation runs the same services as a server. This
module, and the services that it assembles, must not use files, sockets or asyncio.
"""

import secrets
from collections.abc import Callable, Sequence
from typing import Any, Protocol, get_args

import structlog

from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.cluster.applier import Applier
from konik.cluster.callers.services import CallerServices, WatchableState
from konik.cluster.clock import Clock, LeaderClock, Scheduler
from konik.cluster.config.address import Address
from konik.cluster.config.resources import DEFAULT_MEMORY, DEFAULT_SHARES, Memory, TenantShares
from konik.cluster.consensus.driver import Driver
from konik.cluster.consensus.network import Hello, Peer, PeerFrame
from konik.cluster.courier import Courier
from konik.cluster.maintenance.disk_alarms import DiskAlarms
from konik.cluster.maintenance.member_view import MemberView
from konik.cluster.maintenance.services import ChecksummedState, MaintenanceServices
from konik.cluster.peers import frames
from konik.cluster.raft.membership import Member, Membership
from konik.cluster.raft.roles import Role
from konik.cluster.store.errors import StoreError
from konik.statemachine import dedup
from konik.statemachine.entry import (
    Accepted,
    Command,
    Effect,
    Forked,
    Process,
    ProcessLost,
    TransactionOutput,
)
from konik.statemachine.machine import Machine
from konik.statemachine.version.release import THIS, Release

log = structlog.get_logger()


class SessionEnded(Exception):
    """The cluster has ended this process's session and no longer runs its commands. The node must be restarted."""


class ReplicatedState(WatchableState, ChecksummedState, Protocol):
    """The replicated state."""


class Services:
    """The services of one replica. Its driver and its transport call the `on_…` handlers."""

    def __init__(
        self,
        process: Process,
        state: ReplicatedState,
        applied: tuple[int, int],
        clock: Clock,
        scheduler: Scheduler,
        *,
        make_driver: Callable[[Services], Driver],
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
        offered_version: int | None = None,
        admits: bool = False,
        expected_nodes: int = 1,
        memory: Memory = DEFAULT_MEMORY,
        shares: TenantShares = DEFAULT_SHARES,
        fail_at_thread_limit: bool = False,
        random_run_ids: bool = False,
        public_url: str = "",
        follow_clock_jumps: bool = False,
        straight_path: bool = True,
        random_bytes: Callable[[int], bytes] = secrets.token_bytes,
        cluster_name: str = "",
        closing: Sequence[PutPrincipalRequest] = (),
    ) -> None:
        """`state` is the state after entry `applied` (index, term).

        * `make_driver(services)` creates a driver that calls these services.
        * `peer` and `client_address` are passed to `MemberView`.
        * `on_membership(membership, since)` is called with each new membership and the index of its entry.
        * `after_entry(index, term, commands)` is called after each entry, before the next one starts.
        * `on_accepted(accepted)` is called with each caller's command that succeeded, for the audit trail.
        * `offered_version` is the machine version in this replica's Hello, by default the latest of `release`.
        * `expected_nodes` is the size of a new cluster. Its first command waits until a majority of them has joined.
        * `straight_path` is passed to `Machine`, and `follow_clock_jumps` to `LeaderClock`.

        The other parameters are those of `CallerServices` and `MaintenanceServices`.

        Raises UnknownVersion if the state needs a later release than `release`.
        """
        self._state, self._clock, self.scheduler = state, clock, scheduler
        self._after_accepted, self._after_entry, self._fatal = on_accepted, after_entry, fatal
        self._on_membership, self._expected_nodes = on_membership, expected_nodes
        self._follow_clock_jumps = follow_clock_jumps
        self._listed_since: int | None = None
        self.process = process
        self.memory = memory
        self.release = release
        self.leader: str | None = None
        self.leader_changes = 0
        self._trouble: str | None = None
        self.draining = False
        """Whether new calls are refused because the node is stopping. Calls in progress are answered."""
        self.on_forked: Callable[[Forked], None] = lambda forked: None
        """Called at the end of the entry in which this partition forks."""
        self.machine = Machine(
            state, _log_internal_error, (StoreError,), release, straight=straight_path, on_straight_error=_log_fallback
        )
        self.applier = Applier(
            self.machine,
            applied,
            clock,
            scheduler,
            on_step=self._on_step,
            on_term=self._on_term,
            on_entry=self._on_entry,
            on_doubt=lambda index: self.maintenance.internal_errors.on_doubt(index),
            on_fatal=fatal,
        )
        self.driver = driver = make_driver(self)
        self.member_view = MemberView(
            process.node, Peer(process.nonce, offered_version or release.known), driver, clock, peer, client_address
        )
        self.callers = CallerServices(
            process,
            state,
            self.applier,
            driver,
            clock,
            scheduler,
            nodes_in_reach=self.member_view.nodes_in_reach,
            release=release,
            memory=memory,
            shares=shares,
            fatal=fatal,
        )
        self.maintenance = MaintenanceServices(
            self.member_view,
            state,
            self.applier,
            driver,
            self.callers,
            clock,
            scheduler,
            ahead=ahead,
            met=met,
            when_checkpointed=when_checkpointed,
            admits=admits,
            fail_at_thread_limit=fail_at_thread_limit,
            random_run_ids=random_run_ids,
            public_url=public_url,
            random_bytes=random_bytes,
            cluster_name=cluster_name,
            closing=closing,
        )
        self.courier = Courier(state, self.applier, clock, scheduler, self.callers.proposer.submit_own)
        self.disk_alarms = DiskAlarms(self.member_view, driver, clock)
        self._frames = self.callers.frame_handlers() | self.maintenance.frame_handlers()
        self._frames[frames.DISK_ALARM] = self.disk_alarms.on_peer_alarm
        self._effects: dict[type[Effect], Callable[[Any], None]] = {
            **self.callers.effect_handlers(),
            ProcessLost: self._on_process_lost,
            Accepted: self._on_accepted,
            Forked: self._on_forked,
        }
        assert self._effects.keys() == set(get_args(Effect)), "every type of effect needs a handler"

    def start(self) -> None:
        """Starts taking part in the cluster."""
        self._on_new_membership()
        self.driver.start()
        self.maintenance.clock_offsets.start()

    def stop(self) -> None:
        """Stops all services. Nothing is applied or sent afterwards."""
        self.driver.stop()
        self.maintenance.fitness.follow()
        self.maintenance.duties.follow()
        self.maintenance.time.follow()
        self.maintenance.outage_watch.follow()
        self.courier.follow()
        self.maintenance.clock_offsets.stop()
        self.applier.stop()

    def prepare_to_stop(self) -> bool:
        """Starts a leadership transfer if this replica is the leader. Returns whether one was started."""
        self.maintenance.fitness.stopping = True
        return self.is_leader and self.driver.transfer()

    # -- status -----------------------------------------------------------------------------------------------------

    @property
    def is_leader(self) -> bool:
        return self.driver.core.role is Role.LEADER

    @property
    def stopping(self) -> bool:
        return self.maintenance.fitness.stopping

    @property
    def now_ms(self) -> int:
        """See `ReplicaTime.now_ms`."""
        return self.maintenance.time.now_ms

    @property
    def leader_elsewhere(self) -> str | None:
        """The leader's client address. None if this replica is the leader, or if no leader is known."""
        address = None if self.leader == self.process.node else self.member_view.addresses.get(self.leader or "")
        return None if address is None else str(address)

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
        if core.role is Role.LEADER:
            self.maintenance.fitness.lead()
        else:
            self.maintenance.fitness.follow()
            self.maintenance.duties.follow()
            self.maintenance.time.follow()
            self.maintenance.outage_watch.follow()
            self.courier.follow()
            self.callers.proposer.follow(core.leader)
        self.callers.reads.on_leader_change(core.leader)
        if self.driver.trouble != self._trouble:
            self._trouble = self.driver.trouble
            _log_write_error(self._trouble)

    def on_connection(self, peer: str, up: bool) -> None:
        """Handles a new or lost connection to `peer`. Frames in flight on a lost connection are lost too."""
        if up:
            self.maintenance.note_addresses()  # its Hello may have another address
            self.maintenance.clock_offsets.on_connected(peer)
            self.maintenance.time.on_connected(peer)
        if up and peer == self.leader:
            self.callers.proposer.resend()
            self.callers.reads.on_leader_change(self.leader)

    def on_read(self, token: object, index: int | None) -> None:
        """Handles the core's answer to a read index request; see `Driver`."""
        self.callers.reads.on_confirmed(token, index)

    def on_installed(self, index: int, term: int) -> None:
        """Handles a snapshot that has replaced the state; see `Driver`."""
        log.info("state installed", index=index, term=term)
        self.maintenance.checksums.on_snapshot_installed()
        if not self._has_ended():
            self.callers.on_snapshot_installed()

    def on_peer_message(self, peer: str, frame: PeerFrame) -> None:
        """Dispatches a frame that is not part of Raft; see `Driver`."""
        tag, *fields = frame
        self._frames[str(tag)](peer, *fields)

    # -- events from the applier ------------------------------------------------------------------------------------

    def _on_step(self, step: TransactionOutput) -> None:
        # Effects come first, so that a run's next task is written before the answer to the report that caused it.
        for effect in step.effects:
            self._effects[type(effect)](effect)
        if step.id is not None:
            self.callers.proposer.on_step(step)

    def _on_accepted(self, accepted: Accepted) -> None:
        # A command uses this replica's time, whichever node received it.
        self.callers.contention.note(accepted.command.tenant)
        self._after_accepted(accepted)

    def _on_forked(self, forked: Forked) -> None:
        """Wakes the callers that wait for a change, because the objects of some have moved."""
        self.on_forked(forked)
        self.callers.wake_all()

    def _on_process_lost(self, lost: ProcessLost) -> None:
        if lost.process == self.process and not self._has_ended():
            log.warning("this node was unreachable; resubmitting its workers' polls")
            self.callers.polls.on_node_lost()

    def _on_term(self, term: int) -> None:
        """Handles the first entry of a term. Its leader then starts to propose entries."""
        self.callers.polls.on_new_term()
        if self._leads(term):
            self.maintenance.duties.when_founded(
                lambda: 2 * len(self.member_view.voters()) > self._expected_nodes,
                lambda: self._lead(term),
            )

    def _leads(self, term: int) -> bool:
        core = self.driver.core
        return core.role is Role.LEADER and core.term == term

    def _lead(self, term: int) -> None:
        """Starts proposing entries, if this replica is still that term's leader."""
        if self._leads(term):
            clocks = self.maintenance.clock_offsets
            leader_clock = LeaderClock(
                self.machine.time_ms,
                self._clock.monotonic,
                clocks.majority_wall,
                clocks.is_confirmed,
                follows_jumps=self._follow_clock_jumps,
            )
            self.maintenance.outage_watch.lead(leader_clock)
            self.callers.proposer.lead(leader_clock)
            self.maintenance.time.lead()
            self.maintenance.duties.lead()
            self.courier.lead()

    def _on_entry(self, index: int, term: int, commands: int) -> None:
        self.maintenance.checksums.on_applied(index)
        self.callers.proposer.on_applied(index)
        self.callers.backlogs.on_applied()
        self.maintenance.duties.on_applied()
        self.courier.on_applied()
        self.callers.barrier.on_applied()
        self._after_entry(index, term, commands)

    # -- members and sessions ---------------------------------------------------------------------------------------

    def _on_new_membership(self) -> None:
        """Handles a new membership."""
        core = self.driver.core
        self._listed_since = core.membership_since
        self.maintenance.on_membership(core.membership)
        self._on_membership(core.membership, core.membership_since)

    def _has_ended(self) -> bool:
        """Stops the replica and returns True if its session has ended, as when a leader wrongly saw it restart."""
        if not dedup.has_ended(self._state, self.process):
            return False
        node = self.process.node
        self._fatal(SessionEnded(f"the cluster has ended the session of this process of {node}: start the node again"))
        return True


def _log_internal_error(index: int, failed: Command | None, error: Exception) -> None:
    method = "a timer" if failed is None else failed.method
    log.error("unexpected error inside a command", entry=index, method=method, exc_info=error)


def _log_fallback(index: int, method: str, error: Exception) -> None:
    log.warning("the straight path failed, and the general path ran", entry=index, method=method, exc_info=error)


def _log_write_error(trouble: str | None) -> None:
    if trouble is None:
        log.info("the log can be written again")
    else:
        log.error("the log cannot be written", reason=trouble)
