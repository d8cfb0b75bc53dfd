"""Assembles the parts of a replica that maintain the membership, check the clocks and compare the replicas' states."""

from collections.abc import Callable, Sequence
from typing import Protocol

import structlog

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.cluster.applier import Applier
from konik.cluster.callers.services import CallerServices
from konik.cluster.clock import Clock, Scheduler
from konik.cluster.consensus.driver import Driver
from konik.cluster.consensus.network import Hello
from konik.cluster.maintenance.apply_lag import ApplyLag
from konik.cluster.maintenance.checksums import Checksums, Fold
from konik.cluster.maintenance.clock_offsets import ClockOffsets
from konik.cluster.maintenance.fitness import Fitness
from konik.cluster.maintenance.internal_errors import InternalErrors
from konik.cluster.maintenance.leader_duties import LeaderDuties
from konik.cluster.maintenance.member_view import MemberView
from konik.cluster.maintenance.members import Members
from konik.cluster.maintenance.outage_watch import OutageWatch
from konik.cluster.maintenance.repair import Repair
from konik.cluster.maintenance.replica_time import ReplicaTime
from konik.cluster.maintenance.write_stalls import WriteStalls
from konik.cluster.peers import frames
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.roles import Role
from konik.statemachine.storage.transaction import View

log = structlog.get_logger()


class ChecksummedState(View, Protocol):
    """A state whose checksum can be computed."""

    def begin_checksum(self) -> Fold:
        """Starts computing the checksum of the current state."""


class MaintenanceServices:
    """The parts that work in the background, and the peer frames that they handle."""

    def __init__(
        self,
        view: MemberView,
        state: ChecksummedState,
        applier: Applier,
        driver: Driver,
        callers: CallerServices,
        clock: Clock,
        scheduler: Scheduler,
        *,
        ahead: Callable[[str], Hello | None],
        met: Callable[[str], bytes | None],
        when_checkpointed: Callable[[Callable[[], None]], object],
        admits: bool,
        fail_at_thread_limit: bool,
        random_run_ids: bool,
        public_url: str,
        random_bytes: Callable[[int], bytes],
        cluster_name: str,
        closing: Sequence[PutPrincipalRequest],
    ) -> None:
        """`ahead` and `met` are described in `Members`, and the last three parameters in `LeaderDuties`.

        `when_checkpointed(then)` calls `then` once a checkpoint holds everything that is applied now.

        As the leader, the replica adds nodes that ask to join if `admits` is set, and stores the cluster settings
        `fail_at_thread_limit`, `random_run_ids` and `public_url`.
        """
        self._view = view
        self._configured = ConfigureCluster(
            fail_at_thread_limit=fail_at_thread_limit, random_run_ids=random_run_ids, public_url=public_url
        )
        node, machine = view.node, applier.machine
        self.apply_lag = ApplyLag(
            clock,
            driver.send,
            view.peer,
            lambda: driver.core.commit,
            applier.when_applied,
            lambda: driver.core.is_log_full,
            view.round_trip,
        )
        self.members = Members(
            node, lambda: driver, view.peer, ahead, met, lambda: machine.version, self.apply_lag.may_vote, clock, state
        )
        self.duties = LeaderDuties(
            lambda: self._configured,
            state,
            applier,
            callers.proposer,
            clock,
            scheduler,
            view.processes,
            self.members,
            admits,
            random_bytes,
            cluster_name,
            closing,
        )
        self.repair = Repair(applier, driver, clock, scheduler, when_checkpointed, callers.polls.on_node_lost)
        send, repair, leads = driver.send, self.repair.begin, lambda: driver.core.role is Role.LEADER
        election_seconds = driver.core.settings.min_timeout
        self.internal_errors = InternalErrors(
            node, state, applier, clock, scheduler, send, view.voters, leads, repair, election_seconds
        )
        self.checksums = Checksums(
            node, state.begin_checksum, clock, scheduler, send, view.peers, view.voters, repair, _log_other_versions
        )
        self.clock_offsets = clocks = ClockOffsets(view, clock, scheduler, send)
        self.write_stalls = WriteStalls(driver, applier, callers.proposer, clock)
        self.outage_watch = OutageWatch(self.write_stalls, clock, scheduler)
        callers.proposer.outage_end_ms = self.outage_watch.end_ms
        self.fitness = Fitness(view, driver, applier, self.apply_lag, self.write_stalls, clocks, clock, scheduler)
        driver.is_fit = self.fitness.is_fit
        self.time = ReplicaTime(
            view, driver, clocks, clock, scheduler, lambda: machine.time_ms, lambda: callers.proposer.leader_clock
        )

    def frame_handlers(self) -> dict[str, Callable[..., None]]:
        """Returns the handlers of peer frames, by tag."""
        return {
            frames.CHECKSUM: self.checksums.on_peer_checksum,
            frames.OUTCOME: self.internal_errors.on_peer_outcome,
            frames.SNAPSHOT_REQUEST: self.repair.on_snapshot_request,
            frames.CLOCK: self.clock_offsets.on_peer_time,
            frames.LEADER_TIME: self.time.on_leader_time,
            frames.LAG_PROBE: self.apply_lag.on_probe,
            frames.LAG_ANSWER: self.apply_lag.on_answer,
        }

    def on_membership(self, membership: Membership) -> None:
        self.members.on_membership(membership.names, votes=self._view.node in membership.voters)
        self.note_addresses()

    def note_addresses(self) -> None:
        """Updates the client addresses of the voters, which the leader stores for workers."""
        self._view.note_addresses()
        self._configured.ClearField("members")
        for name, address in self._view.addresses.items():
            # LittleHorse's workers append ":port" to this host, so an IPv6 host needs its brackets.
            self._configured.members.add(node=name, host=address.written_host, port=address.port)


def _log_other_versions(peer: str, versions: str) -> None:
    log.warning("the state is not compared with that of a node with other versions", peer=peer, has=versions)
