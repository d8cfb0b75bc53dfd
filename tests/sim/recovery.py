"""A cluster that loses all disks but one during the faults, and is recovered from that one.

The operator runs the code of `konik recover` on the surviving node, and adds the others as new members. Only
acknowledged commands that had not reached that node may be lost. A separate random number generator picks the node and
the time.
"""

from collections.abc import Container
from pathlib import Path
from random import Random
from unittest.mock import patch

from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.cluster.config import Config
from konik.cluster.data_directory import LOG_DIRECTORY
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.recovery.recover import RecoveryRefused, survivor
from konik.cluster.store.errors import StoreError
from konik.cluster.store.startup import open_store
from konik.statemachine.entry import ClientId, Result, ok, refused
from konik.statemachine.rejection import Code
from tests.sim.clients import Call
from tests.sim.data_directory import Replayed, configuration, export_log, import_log
from tests.sim.data_loss import reset_ledgers, send_events_again
from tests.sim.faults import Cause
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.world import Violation

DYING_SECONDS = 0.01
"""The time that a process takes to end after it has detected corruption."""


class Killed(Exception):
    """Interrupts the operator's command."""


class RecoverableNode(Node):
    """A node that does not start while it waits for its recovery."""

    cluster: "Recovery"

    def start(self) -> None:
        if self.cluster.surviving is not self:
            super().start()


class Recovery(Nodes):
    """Loses all disks but one, once in each round."""

    node_class = RecoverableNode

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self.surviving: Node | None = None
        """The node that waits for its recovery."""
        self.compares_states = True
        self._directory = directory
        self._rng = Random(f"{seed}/recovery")
        self._recoveries = 0
        self._lost_at = 0.0

    def _start_faults(self) -> None:
        super()._start_faults()
        self.world.after(self._rng.uniform(0.5, 2.5), self._lose_majority)

    def _lose_majority(self) -> None:
        if any(node.is_dying for node in self.nodes):
            self.world.after(DYING_SECONDS, self._lose_majority)
        elif self.is_faulty and self.surviving is None:
            intact = [node for node in self.nodes if not node.disk.is_corrupted and node not in self.joining]
            lagging = min(intact, key=lambda node: node.disk.last.index)
            self._lose_all_but(self._rng.choice((lagging, self._rng.choice(intact))))

    def _lose_all_but(self, surviving: Node) -> None:
        """Crashes all nodes, and empties all disks but one. The empty ones get the new cluster's id at once."""
        self._recoveries += 1
        self.surviving, self._lost_at = surviving, self.world.now
        self.world.note(surviving.name, "is the only survivor")
        surviving.crash()
        config = configuration(surviving, f"recovered-{self._recoveries}")
        others = [node for node in self.nodes if node is not surviving]
        if self._rng.random() < 0.3:
            self._try_corrupted_node(self._rng.choice(others))
        for node in others:
            node.belongs_to = config.cluster_bytes
            self.lose_disk(node, self._rng.randbytes(16), self._rng.uniform(0.1, 2.0))
        self.world.after(self._rng.uniform(0.3, 2.0), lambda: self._recover(surviving, config))

    def _try_corrupted_node(self, node: Node) -> None:
        """The operator first tries a node with a corrupted disk, which must be refused."""
        node.crash()
        what = self.corruption.corrupt_log(node.disk)
        export_log(node)
        try:
            with survivor(configuration(node, "recovered")):
                raise Violation(f"{node.name} can be recovered, although its disk {what}")
        except RecoveryRefused:
            self.counts["recoveries refused"] += 1

    def may_lose_a_disk(self) -> bool:
        return self.surviving is None and super().may_lose_a_disk()

    # the operator

    def _recover(self, surviving: Node, config: Config) -> None:
        replayed = Replayed(surviving, self._directory / f"left-{self._recoveries}")
        export_log(surviving)
        if self._rng.random() < 0.5:
            self._interrupt_recovery(surviving, config)
        with survivor(config) as found:
            found.found_cluster(self._rng.randbytes)
        import_log(surviving)
        self.world.note(
            surviving.name, "is recovered with", replayed.log[-1].index, "entries,", replayed.committed, "committed"
        )
        self._limit_guarantees(replayed)
        replayed.store.close()
        self.surviving = None
        surviving.start()

    def _interrupt_recovery(self, surviving: Node, config: Config) -> None:
        """Interrupts the recovery between the state and the log. The node must not start with either cluster id."""
        with survivor(config) as found, patch.object(LmdbJournal, "found", side_effect=Killed):
            try:
                found.found_cluster()
            except Killed:
                self.counts["recoveries interrupted"] += 1
        for cluster in (surviving.belongs_to, config.cluster_bytes):
            if _starts(surviving, cluster):
                raise Violation(f"{surviving.name} starts in the middle of its recovery")

    # the guarantees after the recovery

    def _limit_guarantees(self, replayed: Replayed) -> None:
        before = len(self.guarantees.lost)
        self.guarantees.limit_to_state(
            replayed.log[-1].index, replayed.committed, replayed.sum, replayed.store, replayed.machine
        )
        self.counts["recoveries"] += 1
        self.counts["WfRuns kept"] += len(self.guarantees.started)
        self.counts["WfRuns lost"] += len(self.guarantees.lost) - before
        reset_ledgers(self, replayed.machine, self._lost_at)
        send_events_again(self, replayed.machine)
        self.other_tenant.limit_to_state(replayed.store)

    def interpret(self, call: Call, sent_as: ClientId | None, result: Result) -> Result:
        """Accepts two errors that a recovery causes.

        A report may name a lost attempt. A request id may be dated after the new cluster's time, and the call is then
        repeated with a new id.
        """
        if result.code is Code.INVALID_ARGUMENT and "from the future" in result.message and self._recoveries:
            if call.client_id == sent_as:  # Otherwise another attempt has already replaced the id.
                call.client_id = None
            return refused(Code.UNAVAILABLE, result.message)
        if result.code in (Code.OK, Code.INVALID_ARGUMENT) and call.method == "ReportTask":
            report = ReportTaskRun.FromString(call.request)
            it = report.task_run_id
            if (it.wf_run_id.id, it.task_guid, report.attempt_number) in self.guarantees.lost_attempts:
                self.counts["reports of lost attempts"] += 1
                return ok(b"")
        return result

    def _is_done(self) -> bool:
        return self.surviving is None and super()._is_done()


def _starts(node: Node, cluster: bytes) -> bool:
    """Opens the log and the state as a server does, and returns whether that succeeds."""
    try:
        path = str(node.directory / LOG_DIRECTORY)
        LmdbJournal.open(path, node.name, cluster, lambda work: None, lambda error: None).close()
        open_store(node.state, cluster, node.name).close()
    except DirectoryRefused, StoreError:
        return False
    return True
