"""Several state machines as the partitions of one cluster. Messages travel only when a test says so."""

from collections.abc import Container

from google.protobuf.wrappers_pb2 import BoolValue

from konik.api.pb.courier_pb2 import BatchReceipt, CopyAllDefinitions, MessageBatch, PartitionProgress
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.routing_pb2 import InitialisePartition
from konik.cluster.courier import Lanes
from konik.statemachine import meta
from konik.statemachine.machine import Machine
from konik.statemachine.partitions import definitions, inbox
from konik.statemachine.topology import routing, slots
from konik.statemachine.topology.routing import Routing
from konik.testing.engine import NODE
from tests.engine.workshop import Cluster

ROUNDS_MAX = 1_000


class Partitioned:
    """`partitions[0]` takes the definitions. Call `deliver` after each change that other partitions must see."""

    def __init__(self, count: int = 3) -> None:
        self.partitions = [Cluster() for _ in range(count)]
        table = routing.even([[], *[[NODE]] * (count - 1)])
        for number, partition in enumerate(self.partitions):
            partition.call("konik.InitialisePartition", InitialisePartition(partition=number, table=table))
        self.deliver()

    @property
    def routing(self) -> Routing:
        return routing.current(self.partitions[0].view)

    def owner(self, slot: int) -> Cluster:
        return self.partitions[self.routing.owner(slot)]

    def home(self, run: str, tenant: str = "default") -> Cluster:
        """Returns the partition of a WfRun."""
        return self.owner(slots.of_wf_run(tenant, WfRunId(id=run)))

    def run_id(self, partition: int, prefix: str = "run", tenant: str = "default") -> str:
        """Returns an id with that prefix whose home is in the partition."""
        ids = (f"{prefix}-{number}" for number in range(slots.COUNT))
        return next(id for id in ids if self.home(id, tenant) is self.partitions[partition])

    def key(self, partition: int, event_def: str, tenant: str = "default") -> str:
        """Returns a correlation key whose home is in the partition."""
        ids = (CorrelatedEventId(key=f"key-{number}") for number in range(slots.COUNT))
        for id in ids:
            id.external_event_def_id.name = event_def
            if self.routing.owner(slots.of_correlation(tenant, id)) == partition:
                return id.key
        raise LookupError(f"no key of {event_def} is in partition {partition}")

    def deliver(self, down: Container[int] = ()) -> None:
        """Does the couriers' work and all work that is due, until none is left. Partitions in `down` do nothing."""
        alive = [number for number in range(len(self.partitions)) if number not in down]
        for _ in range(ROUNDS_MAX):
            before = self._progress()
            worked = [self.partitions[number].settle() | self.carry(number, down) for number in alive]
            if not any(worked) and before == self._progress():
                return
        raise AssertionError("the partitions do not stop sending messages")

    def _progress(self) -> list[PartitionProgress]:
        return [inbox.progress(partition.view) for partition in self.partitions]

    def carry(self, sender: int, down: Container[int] = ()) -> bool:
        """Delivers what one partition has for the others, as far as they take it. Returns whether they took any."""
        partition, took = self.partitions[sender], False
        lanes = Lanes(partition.view)
        while lanes.sort():
            pass
        for receiver in lanes.receivers:
            while receiver not in down and receiver < len(self.partitions) and lanes.has_work(receiver):
                if lanes.needs_full_copy(receiver):
                    latest = definitions.latest(partition.view)
                    partition.call("konik.CopyAllDefinitions", CopyAllDefinitions(after=latest))
                batch = lanes.batch(receiver)
                if not lanes.on_receipt(batch, self.receive(batch)):
                    break
        while (request := lanes.acknowledgement()) is not None:
            took = True
            if partition.call("konik.Acknowledge", request, BoolValue).value:
                lanes.on_acknowledged(request)
        return took

    def batch(self, sender: int, receiver: int) -> MessageBatch:
        """Returns the messages that a new leader of the sender would send first."""
        lanes = Lanes(self.partitions[sender].view)
        lanes.sort()
        return lanes.batch(receiver)

    def receive(self, batch: MessageBatch) -> BatchReceipt:
        receipt: BatchReceipt = self.partitions[batch.receiver].call("konik.ReceiveBatch", batch, BatchReceipt)
        return receipt

    def fail_over(self) -> None:
        """Gives each partition a new leader, which has the state and no caches."""
        for each in self.partitions:
            each.machine = Machine(each.view, lambda index, command, error, each=each: each.unexpected.append(error))
            each.begin_term(meta.term(each.view) + 1)

    def wait(self, seconds: float, down: Container[int] = ()) -> None:
        """Advances all clocks, and delivers what the timers send."""
        for number, partition in enumerate(self.partitions):
            if number in down:
                partition.now_ms += int(seconds * 1000)
            else:
                partition.wait(seconds)
        self.deliver(down)
