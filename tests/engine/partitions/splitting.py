"""Splits a partition of the harness, with the commands that the coordinator and the replicas would send."""

from contextlib import suppress

from konik.api.pb.forks_pb2 import BeginSplit, ReportCopy, SplitRecord
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.splits_pb2 import Split
from konik.cluster.partitions.split.coordinator import one_round
from konik.statemachine import meta
from konik.statemachine.entry import Forked
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Code
from konik.statemachine.splits import plans, records
from konik.statemachine.storage import keys
from konik.statemachine.topology import slots
from konik.testing.engine import NODE, MemoryView
from tests.engine.workshop import Cluster

STEP_SECONDS = 0.05
STEPS_MAX = 10_000


class Splitting:
    """One split. `partitions` gets the child when the parent forks."""

    def __init__(self, partitions: list[Cluster], parent: int = 0, voters: tuple[str, ...] = (NODE,)) -> None:
        self.partitions, self.parent = partitions, partitions[parent]
        partitions[0].call("konik.BeginSplit", BeginSplit(parent=parent, voters=voters))
        record = plans.latest(partitions[0].view)
        assert record is not None
        self.plan = record.plan
        self.coordinate()

    @property
    def child(self) -> Cluster:
        return self.partitions[self.plan.child]

    @property
    def progress(self) -> Split:
        record = plans.latest(self.partitions[0].view)
        assert record is not None
        return record.progress

    def coordinate(self) -> None:
        """Does one round of the coordinator."""
        commands, response = one_round(SplitRecord(plan=self.plan, progress=self.progress)), None
        with suppress(StopIteration):
            while True:
                number, method, request = commands.send(response)
                result = self.partitions[number].answer(method, request)
                assert result.code is Code.OK and not self.partitions[number].unexpected, result
                response = result.body

    def report(self, node: str = NODE, directory: bytes = b"directory", error: str = "") -> None:
        raft_term = meta.term(self.parent.view)
        report = ReportCopy(split=self.plan.id, node=node, directory=directory, error=error, term=raft_term)
        self.parent.call("konik.ReportCopy", report)

    def fork(self) -> None:
        """Lets the parent fork, and starts the child. Partition 0 does not know of it yet."""
        self.report()
        for _ in range(STEPS_MAX):
            if phase(self.parent) != Split.PREPARING:
                break
            self.parent.wait(STEP_SECONDS)
        self.partitions.append(child_of(self.parent))

    def finish(self) -> None:
        for _ in range(STEPS_MAX):
            self.coordinate()
            if self.progress.phase == Split.DONE:
                return
            self.parent.wait(STEP_SECONDS)
            self.child.wait(STEP_SECONDS)
        raise AssertionError("the split does not finish")


def phase(partition: Cluster) -> int:
    split = records.load(partition.view)
    assert split is not None
    return split.phase


def child_of(parent: Cluster) -> Cluster:
    """Returns the child of a parent whose last entry has forked, after the child's first election."""
    forked = parent.effects[-1]
    assert isinstance(forked, Forked)
    child = Cluster()
    child.view = MemoryView()
    child.view.write(parent.view.pairs | forked.changes)
    child.machine = Machine(child.view, lambda index, command, error: child.unexpected.append(error))
    child.index, child.now_ms, child.number, child.tickets = parent.index, parent.now_ms, parent.number, parent.tickets
    child.begin_term(meta.term(child.view) + 1)
    return child


def visible(partition: Cluster) -> MemoryView:
    """Returns a copy of the state as the partition's commands see it."""
    copy = MemoryView()
    for table in sorted({key[:1] for key in partition.view.pairs}):
        copy.write(dict(partition.machine.view.scan(table, keys.after(table))))
    return copy


def run_id(*, moves: bool, tenant: str = "default", prefix: str = "run") -> str:
    """Returns an id that the first split of a single partition moves, or leaves."""
    ids = (f"{prefix}-{number}" for number in range(100))
    return next(id for id in ids if (slots.of_wf_run(tenant, WfRunId(id=id)) >= slots.COUNT // 2) == moves)


STAYS, MOVES = run_id(moves=False), run_id(moves=True)
