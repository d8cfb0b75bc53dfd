"""The leader's work outside Raft.

The leader proposes an entry when a timer is due, when a member has changed its address, restarted or become
unreachable, and when all members support a later version of the state machine. It also promotes learners, admits new
nodes, and lets the results of commands expire.
"""

import secrets
from collections.abc import Callable, Mapping, Sequence

import structlog

from konik.api.pb.founding_pb2 import Founding
from konik.api.pb.internal_pb2 import ConfigureCluster, ForgetNode, LoseNode, RaiseVersion, SetRandomSecret
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.cluster.applier import Applier
from konik.cluster.callers.proposer import Proposer
from konik.cluster.clock import Clock, Scheduler, Timer
from konik.cluster.consensus.network import Peer
from konik.cluster.maintenance.members import Members
from konik.cluster.maintenance.result_expiry import ResultExpiry
from konik.statemachine import dedup, meta, version
from konik.statemachine.entry import Process, Result
from konik.statemachine.security.access import DEFAULT_TENANT
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routing

NODE_LOSS_SECONDS = 5.0
"""How long a member must be unreachable before its undelivered tasks are reassigned."""

CHECK_SECONDS = 0.25
"""How often the leader checks the members."""

FOUNDING_SECONDS_MAX = 10.0
"""How long a node that has founded a cluster alone waits for the others before it trusts its own clock."""

FOUNDING_ID_BYTES = 16

log = structlog.get_logger()


class LeaderDuties:
    """The duties of one replica while it is the leader, from `lead` until `follow`."""

    def __init__(
        self,
        configured: Callable[[], ConfigureCluster],
        view: View,
        applier: Applier,
        proposer: Proposer,
        clock: Clock,
        scheduler: Scheduler,
        processes: Callable[[], Mapping[str, Peer | None]],
        members: Members,
        admits: bool = False,
        random_bytes: Callable[[int], bytes] = secrets.token_bytes,
        cluster_name: str = "",
        closing: Sequence[PutPrincipalRequest] = (),
    ) -> None:
        """`configured` returns the cluster settings, which include the members' client addresses.

        `processes` returns the process of each member, or None for an unreachable member. With `admits`, nodes that ask
        to join are added. `random_bytes` generates the secret from which workflows derive random values, and
        the id of the founding of `cluster_name`. `closing` has the commands that close a new cluster.
        """
        self._configured, self._view, self._members = configured, view, members
        self._applier, self._proposer = applier, proposer
        self._clock, self._scheduler, self._processes = clock, scheduler, processes
        self._admits, self._random_bytes, self._cluster_name = admits, random_bytes, cluster_name
        self._closing = closing
        self._results = ResultExpiry(view, proposer)
        self.node_loss_seconds = NODE_LOSS_SECONDS
        self._leading = False
        self._check_timer: Timer | None = None
        self._due_timer: Timer | None = None
        """Runs when the next timer of a workflow is due."""
        self._due_at: float | None = None
        """The monotonic time of `_due_timer`."""
        self._unreachable_since: dict[str, float] = {}
        """The time since which each unreachable member has been unreachable."""
        self._lost: set[Process] = set()
        """Processes for which LoseNode was submitted in this term, and which have not come back since."""
        self._forgotten: set[Process] = set()
        """Processes for which ForgetNode was submitted in this term."""
        self._raised = 0
        """The latest version for which RaiseVersion was submitted in this term."""
        self._has_set_secret = False
        """Whether SetRandomSecret was submitted in this term."""
        self._has_checked_founding = False
        self._configuring = False
        """Whether a ConfigureCluster command of this term is in flight."""

    def when_founded(self, has_majority: Callable[[], bool], then: Callable[[], None]) -> None:
        """Calls `then` at once, except in a new cluster: that first admits nodes until `has_majority()`.

        Changes of the membership have no time, so the clock of a lone founder does not set the cluster's.
        """
        until = self._clock.monotonic() + FOUNDING_SECONDS_MAX

        def check() -> None:
            now = self._clock.monotonic()
            # The state's time is 0 until the first entry with a time is applied, so a later one marks an existing
            # cluster.
            if not self._admits or meta.now_ms(self._view) > 0 or has_majority() or now >= until:
                then()
            else:
                self._change_members()
                self._check_timer = self._scheduler.call_at(now + CHECK_SECONDS, check)

        check()

    def lead(self) -> None:
        """Starts the duties. This replica is the leader and can propose entries."""
        self._leading = True
        self._unreachable_since.clear()
        self._lost.clear()
        self._forgotten.clear()
        self._raised = 0
        self._has_set_secret = self._has_checked_founding = self._configuring = False
        self._check()
        self._close_new_cluster()

    def follow(self) -> None:
        """Stops the duties, because this replica is no longer the leader."""
        self._leading = False
        for timer in (self._check_timer, self._due_timer):
            if timer is not None:
                timer.cancel()
        self._check_timer = self._due_timer = self._due_at = None

    def on_applied(self) -> None:
        """Reschedules the wake-up for the next workflow timer, which the applied entry may have changed."""
        leader_clock = self._proposer.leader_clock
        if not self._leading or leader_clock is None:
            return
        due_ms = self._applier.machine.next_due_ms()
        if due_ms is None:
            return
        due_at = self._clock.monotonic() + max(0, due_ms - leader_clock.now_ms()) / 1000
        # The log's time is in whole milliseconds, so the same workflow timer gives a slightly different `due_at` each
        # time.
        if self._due_at is not None and self._due_at <= due_at + 0.001:
            return
        if self._due_timer is not None:
            self._due_timer.cancel()
        self._due_at = due_at
        self._due_timer = self._scheduler.call_at(due_at, self._on_timer_due)

    def _on_timer_due(self) -> None:
        """Proposes an empty entry if a timer is due. Timers fire only when an entry is applied."""
        self._due_timer = self._due_at = None
        leader_clock = self._proposer.leader_clock
        if not self._leading or leader_clock is None:
            return
        due_ms = self._applier.machine.next_due_ms()
        if due_ms is not None and due_ms <= leader_clock.now_ms():
            self._proposer.tick()
        else:
            self.on_applied()

    def _check(self) -> None:
        """Runs the periodic duties. It also checks the timers again, in case the log refused the entry for one."""
        now = self._clock.monotonic()
        processes = self._processes()
        self._check_sessions(processes, now)
        self._results.check()
        self._raise_version(processes)
        self._set_secret()
        self._record_founding()
        self._store_addresses()
        self._change_members()
        self.on_applied()
        self._check_timer = self._scheduler.call_at(now + CHECK_SECONDS, self._check)

    def _change_members(self) -> None:
        self._members.name_founders()
        self._members.promote_learner()
        if self._admits:
            self._members.admit()

    def _store_addresses(self) -> None:
        """Stores the members' client addresses in the state if they differ. Workers get them from the state.

        This is checked repeatedly, because a former leader may still resend its own, outdated addresses.
        """
        configured = ConfigureCluster()
        configured.CopyFrom(self._configured())
        if not version.THREAD_LIMIT_SETTING.is_in(self._version):
            configured.ClearField("fail_at_thread_limit")  # Version 1 drops the field, so it would never be stored.
        if not version.RANDOM_ID_SETTING.is_in(self._version):
            configured.ClearField("random_run_ids")
        if not version.GUESTS.is_in(self._version):
            configured.ClearField("public_url")
        if not self._configuring and configured != meta.members(self._view):
            self._configuring = True
            request = configured.SerializeToString(deterministic=True)
            self._proposer.submit_own("konik.ConfigureCluster", request, self._on_configured)

    def _on_configured(self, _: Result) -> None:
        self._configuring = False

    def _raise_version(self, processes: Mapping[str, Peer | None]) -> None:
        """Raises the state machine's version to the latest that all members offer, once each of them is reachable.

        A new cluster does not wait for founders that have not started, since its first clients need that version.
        """
        if meta.now_ms(self._view) == 0:
            processes = {node: peer for node, peer in processes.items() if peer is not None} or processes
        present = [peer.machine_version for peer in processes.values() if peer is not None]
        if len(present) == len(processes) and min(present) > self._version:
            self._raised = min(present)
            log.info("raising the version of the state machine", version=self._raised)
            request = RaiseVersion(version=self._raised)
            self._proposer.submit_own("konik.RaiseVersion", request.SerializeToString(deterministic=True))

    @property
    def _version(self) -> int:
        """The version that applies to the next command that this leader submits."""
        return max(self._raised, version.active(self._view))

    def _set_secret(self) -> None:
        """Draws a new random secret once per term, so that a restored cluster does not repeat the old one's values."""
        if not self._has_set_secret and version.RANDOM_IDS.is_in(self._version):
            self._has_set_secret = True
            request = SetRandomSecret(secret=self._random_bytes(meta.SECRET_BYTES))
            self._proposer.submit_own("konik.SetRandomSecret", request.SerializeToString())

    def _record_founding(self) -> None:
        """Gives a new, upgraded or restored cluster its id. A new one gets it in its first entry with a time."""
        if self._has_checked_founding or not version.FOUNDINGS.is_in(self._version):
            return
        self._has_checked_founding = True
        is_unrecorded = meta.founding(self._view).name != self._cluster_name
        if is_unrecorded and routing.own_number(self._view) == routing.DEFINITIONS:
            origin = Founding.UPGRADED if meta.now_ms(self._view) else Founding.EMPTY
            request = Founding(id=self._random_bytes(FOUNDING_ID_BYTES).hex(), name=self._cluster_name, origin=origin)
            self._proposer.submit_own("konik.RecordFounding", request.SerializeToString())

    def _close_new_cluster(self) -> None:
        """Adds the closing commands to the first entry with a time. They follow RaiseVersion, for their new fields."""
        if meta.now_ms(self._view) == 0:
            for request in self._closing:
                self._proposer.submit_own("PutPrincipal", request.SerializeToString(), tenant=DEFAULT_TENANT)

    def _check_sessions(self, processes: Mapping[str, Peer | None], now: float) -> None:
        """Finds processes that have a session in the state but have ended, or have been unreachable for too long."""
        for node, peer in processes.items():
            if peer is None:
                self._unreachable_since.setdefault(node, now)
            else:
                self._unreachable_since.pop(node, None)
        for process in dedup.sessions(self._view):
            peer = processes.get(process.node)
            if process.node not in processes:
                if self._members.is_settled():  # An uncommitted removal may be reverted, but ForgetNode cannot.
                    self._forget(process)
            elif peer is not None and peer.process != process.nonce:
                self._forget(process)
            elif peer is not None:
                self._lost.discard(process)
            elif now - self._unreachable_since[process.node] >= self.node_loss_seconds:
                self._lose(process)

    def _forget(self, process: Process) -> None:
        """Ends the session of a process whose node has restarted or was removed."""
        if process not in self._forgotten:
            self._forgotten.add(process)
            log.info("a node was restarted or removed", peer=process.node)
            request = ForgetNode(node=process.node, nonce=process.nonce)
            self._proposer.submit_own("konik.ForgetNode", request.SerializeToString(deterministic=True))

    def _lose(self, process: Process) -> None:
        """Reassigns the undelivered tasks of an unreachable process. It may be alive, so it keeps its session."""
        if process not in self._lost:
            self._lost.add(process)
            log.warning("a node cannot be reached; tasks that it has not delivered go to others", peer=process.node)
            request = LoseNode(node=process.node, nonce=process.nonce)
            self._proposer.submit_own("konik.LoseNode", request.SerializeToString(deterministic=True))
