"""Messages between partitions take effect once and in order, however often and late their batches arrive."""

from collections.abc import Iterator

import pytest
from google.protobuf.wrappers_pb2 import BoolValue

from konik.api.pb.courier_pb2 import Acknowledgement, MessageBatch, PartitionProgress
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventId, WfRunId
from konik.api.pb.routing_pb2 import RoutingTable
from konik.cluster import courier
from konik.statemachine import limits, version
from konik.statemachine.machine import Machine
from konik.statemachine.partitions import outbox
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing, slots
from tests.engine.partitions.harness import Partitioned
from tests.engine.workshop import Cluster
from tests.sim.partitions import tracers

SENDER, RECEIVER = 1, 2


class Post(Partitioned):
    """Three partitions that know the simulation's tracers, whose only effect is to be recorded."""

    def __init__(self) -> None:
        super().__init__(3)
        for partition in self.partitions:
            restart(partition)
        self.writer, self.address = self.run_id(SENDER, "writer"), self.run_id(RECEIVER, "address")

    def send(self, *numbers: int, to: str = "", at: int = SENDER) -> None:
        for number in numbers:
            id = ExternalEventId(wf_run_id=WfRunId(id=to or self.address), guid=f"{self.writer}/{number}")
            self.partitions[at].call(tracers.SEND, ExternalEvent(id=id))

    def received(self, at: int = RECEIVER, address: str = "") -> list[int]:
        guids = tracers.received(self.partitions[at].view, address or self.address)
        return [int(guid.partition("/")[2]) for guid in guids]

    def waiting(self, at: int = SENDER) -> int:
        return outbox.SPOOL.summary(self.partitions[at].view).records

    def fork(self, parent: int, home: str) -> RoutingTable:
        """Moves one home to a new partition 3, as a split leaves it. Only the two halves know the new table."""
        table, slot = RoutingTable(), slots.of_wf_run("default", WfRunId(id=home))
        table.CopyFrom(self.routing.table)
        table.version += 1
        table.placements.add()
        table.ranges.add(first_slot=slot, partition=3)
        table.ranges.add(first_slot=slot + 1, partition=parent)
        table.ranges.sort(key=lambda each: each.first_slot)
        old, new = self.partitions[parent], Cluster()
        new.view.write(old.view.pairs)
        new.index, new.number = old.index, old.number
        new.view.put(routing.NUMBER_KEY, keys.number(3))
        self.partitions.append(new)
        self.tell(table, parent, 3)
        return table

    def tell(self, table: RoutingTable, *numbers: int) -> None:
        for number in numbers or range(len(self.partitions)):
            self.partitions[number].view.put(routing.TABLE_KEY, table.SerializeToString())
            restart(self.partitions[number])


def restart(partition: Cluster) -> None:
    partition.machine = Machine(
        partition.view, lambda index, command, error: partition.unexpected.append(error), release=tracers.RELEASE
    )


@pytest.fixture
def post() -> Iterator[Post]:
    with tracers.declared():
        yield Post()


def test_a_message_stays_in_the_outbox_until_it_is_acknowledged(post: Post) -> None:
    post.send(1, 2)
    assert post.receive(post.batch(SENDER, RECEIVER)).taken
    assert (post.received(), post.waiting()) == ([1, 2], 2)
    post.deliver()
    assert (post.received(), post.waiting()) == ([1, 2], 0)
    assert outbox.SPOOL.summary(post.partitions[SENDER].view).size_bytes == 0


def test_a_batch_that_arrives_late_or_twice_changes_nothing(post: Post) -> None:
    batches = []
    for number in (1, 2, 3):
        post.send(number)
        batches.append(post.batch(SENDER, RECEIVER))
    for position in (1, 0, 2, 2, 1):
        assert post.receive(batches[position]).taken
    assert post.received() == [1, 2, 3]


def test_a_partition_that_is_down_delays_no_other(post: Post) -> None:
    other = post.run_id(0, "address")
    post.send(1)
    post.send(2, to=other)
    post.deliver(down=[RECEIVER])
    assert (post.received(0, other), post.waiting()) == ([2], 1)


def test_a_message_does_not_overtake_deferred_ones(post: Post, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", 1)
    for numbers in ((1, 2, 3), (4,)):
        post.send(*numbers)
        post.carry(SENDER)
    post.deliver()
    assert post.received() == [1, 2, 3, 4]


def test_a_batch_has_a_limited_size(post: Post, monkeypatch: pytest.MonkeyPatch) -> None:
    post.send(1, 2, 3)
    monkeypatch.setattr(courier, "BATCH_RECORDS_MAX", 2)
    assert len(post.batch(SENDER, RECEIVER).messages) == 2
    monkeypatch.setattr(courier, "BATCH_BYTES_MAX", 1)
    assert len(post.batch(SENDER, RECEIVER).messages) == 1
    post.deliver()
    assert post.received() == [1, 2, 3]


def test_a_message_waits_for_the_definitions_that_its_sender_has_seen(post: Post) -> None:
    post.partitions[0].put_task_def("new")
    post.deliver(down=[RECEIVER])
    post.send(1)
    post.deliver(down=[0])
    assert post.received() == []
    post.deliver()
    assert post.received() == [1]


def test_a_message_waits_until_the_receiver_has_the_version_of_its_sender(post: Post) -> None:
    post.send(1)
    batch = post.batch(SENDER, RECEIVER)
    batch.sender.version = version.KNOWN + 1
    assert not post.receive(batch).taken


def test_a_sender_that_was_recovered_from_an_older_state_repeats_no_number(post: Post) -> None:
    sender = post.partitions[SENDER]
    older = dict(sender.view.pairs)
    post.send(*range(1, 10))  # More than the messages with which a recovery begins.
    post.deliver()
    sender.view.write(dict.fromkeys(sender.view.pairs) | older)
    sender.begin_term(1_000_001)
    post.send(10)
    post.deliver()
    assert post.received() == list(range(1, 11))


def test_a_message_from_after_a_backup_is_not_taken_before_the_receivers_cut(post: Post) -> None:
    post.receive(MessageBatch(receiver=SENDER, sender=PartitionProgress(backup=1)))
    post.send(1)
    batch = post.batch(SENDER, RECEIVER)
    assert (post.receive(batch).taken, post.received()) == (False, [])
    assert (post.receive(batch).taken, post.received()) == (True, [1])


def test_a_receipt_from_after_a_backup_deletes_nothing_before_the_senders_cut(post: Post) -> None:
    post.receive(MessageBatch(receiver=RECEIVER, sender=PartitionProgress(backup=1)))
    post.send(1)
    sender = post.partitions[SENDER]
    index = courier.Lanes(sender.view)
    index.sort()
    index.on_receipt(batch := index.batch(RECEIVER), post.receive(batch))
    request = index.acknowledgement()
    assert isinstance(request, Acknowledgement)
    assert (sender.call("konik.Acknowledge", request, BoolValue).value, post.waiting()) == (False, 1)
    assert (sender.call("konik.Acknowledge", request, BoolValue).value, post.waiting()) == (True, 0)


def test_a_message_follows_its_home_to_a_new_partition(post: Post) -> None:
    post.send(1)
    post.receive(post.batch(SENDER, RECEIVER))  # Its receipt is lost.
    post.send(2)
    table = post.fork(RECEIVER, post.address)
    assert not post.receive(post.batch(SENDER, RECEIVER)).taken
    post.tell(table)
    post.send(3)
    post.deliver()
    assert (post.received(3), post.waiting()) == ([1, 2, 3], 0)


def test_a_receiver_takes_nothing_that_was_addressed_with_a_later_table(post: Post) -> None:
    post.send(1)
    batch = post.batch(SENDER, RECEIVER)
    batch.sender.table_version += 1
    assert not post.receive(batch).taken


def test_a_new_partition_does_not_overtake_the_outbox_of_its_parent(post: Post) -> None:
    post.send(1)
    post.tell(post.fork(SENDER, post.writer))
    post.send(2, at=3)
    post.deliver(down=[SENDER])
    assert post.received() == [1, 2]
    post.deliver()
    assert (post.received(), post.waiting(), post.waiting(3)) == ([1, 2], 0, 0)


def test_a_deferred_message_is_delivered_by_one_half_of_a_split(post: Post, monkeypatch: pytest.MonkeyPatch) -> None:
    post.send(1)
    with monkeypatch.context() as patched:
        patched.setattr(limits, "SENT_PER_ENTRY_MAX", 0)
        post.carry(SENDER)
    post.tell(post.fork(RECEIVER, post.address))
    post.deliver()
    assert (post.received(), post.received(3)) == ([], [1])
