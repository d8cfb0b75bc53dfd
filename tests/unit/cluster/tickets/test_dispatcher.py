"""Where the dispatcher puts tickets, and which tasks it accepts. The tests play the partitions."""

from collections import Counter
from collections.abc import Callable

import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.api.pb.worker_pb2 import HeldAttempt, HeldAttempts
from konik.cluster.callers import poll_limits
from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.poll_limits import PollLimits
from konik.cluster.callers.polls import BATCH_SECONDS
from konik.cluster.tickets import protocol
from konik.cluster.tickets.dispatcher import RECONNECT_SECONDS, DispatchedStream, Dispatcher
from konik.cluster.tickets.protocol import HEARTBEAT_SECONDS, SILENT_SECONDS_MAX, Message
from konik.statemachine.rejection import Rejection
from tests.unit.cluster.hand_clock import HandClock


def poll(task_def: str = "greet", revision: int = 0) -> PollTaskRequest:
    return PollTaskRequest(task_def_id=TaskDefId(name=task_def), client_id="w", task_def_revision=revision)


class Partition:
    """The far end of a channel."""

    def __init__(self, answer: Callable[[Message], None], fail: Callable[[], None]) -> None:
        self.answer, self.fail = answer, fail
        self.received: list[Message] = []
        self.tickets: dict[int, int] = {}
        """The demand of each ticket."""
        self.is_outdated = self.is_closed = False

    def send(self, message: Message) -> None:
        self.received.append(message)
        match message:
            case (protocol.OFFER, demand, ticket):
                self.tickets[ticket] = demand
            case (protocol.RECALL, _, ticket):
                self.tickets.pop(ticket, None)
            case (protocol.CLOSE, demand):
                self.tickets = {ticket: each for ticket, each in self.tickets.items() if each != demand}

    def close(self) -> None:
        self.is_closed = True

    def fields(self, tag: int) -> list[Message]:
        return [message[1:] for message in self.received if message[0] == tag]

    def report(self, tasks: int, revision: int = 0) -> None:
        (pool,) = (pool for pool, *key in self.fields(protocol.WATCH) if key == ["default", "greet", revision])
        self.answer((protocol.BACKLOG, pool, tasks))

    def assign(self) -> Message:
        """Returns the message with a task for the oldest ticket, which the test delivers when it likes."""
        ticket = next(iter(self.tickets))
        return protocol.TASK, self.tickets.pop(ticket), ticket, b"task", b"id", 0, 60


class Gateway:
    def __init__(self, partitions: int = 3) -> None:
        self.clock = clock = HandClock()
        self.at: dict[int, Partition] = {}
        self.dispatcher = Dispatcher(self.connect, clock, clock, PollLimits(clock, Budget(1, Contention(clock), clock)))
        self.dispatcher.set_partitions(partitions)
        self.beat(*self.at)

    def connect(self, number: int, on_message: Callable[[Message], None], on_close: Callable[[], None]) -> Partition:
        self.at[number] = Partition(on_message, on_close)
        return self.at[number]

    def beat(self, *numbers: int, is_serving: bool = True) -> None:
        for number in numbers:
            self.at[number].answer((protocol.HEARTBEAT, is_serving))

    def stream(self, polls: int = 1, revision: int = 0) -> DispatchedStream:
        stream = self.dispatcher.open("default", lambda: None)
        for _ in range(polls):
            stream.ask(poll(revision=revision))
        return stream

    def deliver(self, number: int) -> None:
        self.at[number].answer(self.at[number].assign())

    @property
    def tickets(self) -> list[int]:
        return [len(partition.tickets) for partition in self.at.values()]


@pytest.fixture
def gateway() -> Gateway:
    return Gateway()


def test_idle_tickets_spread_over_the_partitions(gateway: Gateway) -> None:
    gateway.stream(7)
    assert gateway.tickets == [3, 2, 2]


def test_only_as_many_tickets_move_as_tasks_wait(gateway: Gateway) -> None:
    gateway.stream(9)
    gateway.at[1].report(5)
    assert gateway.tickets == [2, 5, 2]
    gateway.at[1].report(5)
    assert gateway.tickets == [2, 5, 2]


def test_the_next_ticket_follows_the_last_task(gateway: Gateway) -> None:
    stream = gateway.stream()
    gateway.at[2].report(1)
    gateway.deliver(2)
    assert stream.take() is not None
    stream.ask(poll())
    assert gateway.tickets == [0, 0, 1]


def test_a_ticket_stays_where_a_task_waits_for_it(gateway: Gateway) -> None:
    gateway.stream()
    gateway.at[0].report(1)
    gateway.at[1].report(100)
    assert gateway.tickets == [1, 0, 0]
    gateway.at[0].report(0)
    assert gateway.tickets == [0, 1, 0]


def test_partitions_with_waiting_tasks_take_turns(gateway: Gateway) -> None:
    stream, served = gateway.stream(), Counter[int]()
    for _ in range(31):
        for partition, tasks in zip(gateway.at.values(), (100, 2, 7), strict=True):
            partition.report(tasks)
        served[number := gateway.tickets.index(1)] += 1
        gateway.deliver(number)
        stream.take()
        stream.ask(poll())
    assert min(served.values()) == 10


def test_a_ticket_moves_only_for_tasks_of_a_revision_that_it_can_serve(gateway: Gateway) -> None:
    gateway.stream(), gateway.stream(revision=2)
    gateway.at[1].report(2, revision=2)
    assert gateway.tickets == [1, 1, 0]


def test_the_first_of_two_tasks_for_a_moved_ticket_is_delivered_and_the_second_is_returned(gateway: Gateway) -> None:
    stream, late = gateway.stream(), gateway.at[0].assign()
    gateway.at[1].report(1)
    second = gateway.at[1].assign()
    gateway.at[0].answer(late)
    gateway.at[1].answer(second)
    assert stream.take().session.partition == 0 and stream.take() is None
    assert gateway.at[1].fields(protocol.UNWRITTEN) == [(second[2],)]


@pytest.mark.parametrize("is_silent", [False, True])
def test_a_ticket_leaves_a_partition_that_does_not_serve(gateway: Gateway, is_silent: bool) -> None:
    gateway.stream()
    gateway.at[0].report(1)
    gateway.at[2].report(1)
    if is_silent:
        for _ in range(int(SILENT_SECONDS_MAX / HEARTBEAT_SECONDS) + 1):
            gateway.clock.advance(HEARTBEAT_SECONDS)
            gateway.beat(1, 2)
    else:
        gateway.beat(0, is_serving=False)
    assert gateway.tickets == [0, 0, 1]


def test_tickets_wait_at_the_gateway_while_no_partition_serves(gateway: Gateway) -> None:
    gateway.beat(0, 1, 2, is_serving=False)
    gateway.stream(2)
    assert gateway.tickets == [0, 0, 0]
    gateway.beat(1)
    assert gateway.tickets == [0, 2, 0]


def test_another_ticket_replaces_that_of_a_worker_that_leaves(gateway: Gateway) -> None:
    first, _ = gateway.stream(), gateway.stream()
    gateway.at[0].report(1)
    first.close()
    assert gateway.tickets == [1, 0, 0]


def test_a_new_partition_gets_tickets(gateway: Gateway) -> None:
    gateway.stream()
    gateway.dispatcher.set_partitions(4)
    gateway.beat(3)
    gateway.at[3].report(1)
    assert gateway.tickets == [0, 0, 0, 1]


def test_an_unwritten_task_of_a_lost_channel_is_dropped_and_its_poll_continues(gateway: Gateway) -> None:
    stream = gateway.stream()
    gateway.deliver(0)
    gateway.at[0].fail()
    assert (stream.take(), stream.outstanding, gateway.tickets) == (None, 1, [0, 1, 0])


def test_a_new_channel_checks_the_held_attempts_for_cancellations(gateway: Gateway) -> None:
    held, cancelled = list[HeldAttempt](), list[HeldAttempt]()
    gateway.dispatcher.follow("default", "greet", "w", lambda: held, cancelled.append)
    held.append(HeldAttempt(attempt_number=3))
    gateway.at[1].fail()
    gateway.clock.advance(RECONNECT_SECONDS)
    ((follower, *_, sent),) = gateway.at[1].fields(protocol.FOLLOW)
    assert HeldAttempts.FromString(sent).attempts == held
    gateway.at[1].answer((protocol.CANCELLED, follower, held[0].SerializeToString()))
    assert cancelled == held


def test_an_outdated_channel_is_replaced_at_once_and_closed_when_its_tasks_are_confirmed(gateway: Gateway) -> None:
    stream, old = gateway.stream(), gateway.at[0]
    on_its_way, old.is_outdated = old.assign(), True
    gateway.clock.advance(HEARTBEAT_SECONDS)
    assert gateway.at[0] is not old and old.fields(protocol.RETIRE)
    old.answer(on_its_way)
    old.answer((protocol.RETIRED,))
    gateway.clock.advance(BATCH_SECONDS)
    assert not old.is_closed
    stream.written(task := stream.take())
    gateway.clock.advance(BATCH_SECONDS)
    assert old.is_closed and old.fields(protocol.WRITTEN) == [((task.ticket,),)] and gateway.tickets == [0, 0, 0]


def test_a_stopping_gateway_returns_the_tasks_that_are_on_their_way(gateway: Gateway) -> None:
    stream, on_its_way = gateway.stream(), gateway.at[0].assign()
    gateway.dispatcher.stop()
    assert stream.ended
    stream.close()
    assert not gateway.dispatcher.is_drained
    gateway.at[0].answer(on_its_way)
    for partition in gateway.at.values():
        partition.answer((protocol.RETIRED,))
    gateway.clock.advance(BATCH_SECONDS)
    assert gateway.dispatcher.is_drained and len(gateway.at[0].fields(protocol.UNWRITTEN)) == 1


def test_a_closed_stream_leaves_nothing_behind(gateway: Gateway) -> None:
    stream = gateway.stream()
    stream.ask(poll("other"))
    gateway.deliver(0)
    stream.close()
    gateway.clock.advance(BATCH_SECONDS)
    first = gateway.at[0]
    assert gateway.tickets == [0, 0, 0] and gateway.dispatcher.is_drained
    assert len(first.fields(protocol.UNWRITTEN)) == 1
    assert len(first.fields(protocol.WATCH)) == len(first.fields(protocol.UNWATCH)) == 2


def test_the_gateway_limits_the_waiting_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(poll_limits, "POLLS_MAX", 10)
    gateway = Gateway()
    stream = gateway.stream(9)
    with pytest.raises(Rejection, match="too many polls"):
        stream.ask(poll())
    stream.close()
    gateway.stream(9)


def test_a_closed_stream_counts_further_polls_but_places_no_ticket(gateway: Gateway) -> None:
    """A Work stream asks until `outstanding` reaches its limit, also after a half-close. It may want 2**32 tasks."""
    stream = gateway.stream()
    stream.close()
    stream.ask(poll())
    assert (stream.outstanding, gateway.tickets) == (1, [0, 0, 0])
