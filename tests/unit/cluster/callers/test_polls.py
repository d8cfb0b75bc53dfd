"""Workers' streams: tickets, deliveries, giving back, and what happens at a new term."""

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from konik.api.pb.internal_pb2 import OfferTickets, ReturnAttempts, WithdrawTickets
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse
from konik.api.pb.task_run_pb2 import TaskRun
from konik.cluster.callers import poll_limits
from konik.cluster.callers.fairness import BURST_SECONDS_MAX, Budget, Contention
from konik.cluster.callers.poll_limits import TICKETS_PER_COMMAND_MAX
from konik.cluster.callers.polls import BATCH_SECONDS, WITHDRAWAL_SECONDS, Polls, PollStream
from konik.statemachine.entry import Delivery, Process, Result, ok
from konik.statemachine.rejection import Rejection
from tests.unit.cluster.hand_clock import HandClock

NONCE = b"n" * 16


class World:
    def __init__(self, clock: HandClock) -> None:
        self.clock = clock
        self.submitted: list[Any] = []
        self.answers: list[Callable[[], None]] = []
        self.term = 1
        self.contention = Contention(clock)
        self.polls = Polls(
            Process("a", NONCE), clock, clock, lambda: self.term, self.submit, Budget(1, self.contention, clock)
        )

    def share(self) -> None:
        self.contention.note("default")
        self.contention.note("other")

    def submit(self, method: str, request: bytes, done: Callable[[Result], None] | None) -> None:
        kinds = {
            "konik.OfferTickets": OfferTickets,
            "konik.WithdrawTickets": WithdrawTickets,
            "konik.ReturnAttempts": ReturnAttempts,
        }
        self.submitted.append(kinds[method].FromString(request))
        if done is not None:
            self.answers.append(partial(done, ok()))

    def stream(self, asks: int = 1) -> PollStream:
        stream = self.polls.open("default", lambda: None)
        for _ in range(asks):
            request = PollTaskRequest(client_id="w", task_worker_version="v")
            request.task_def_id.name = "greet"
            stream.ask(request)
        return stream

    def settle(self) -> None:
        self.clock.advance(BATCH_SECONDS)

    def apply(self) -> None:
        """What was submitted is applied."""
        self.settle()
        while self.answers:
            self.answers.pop(0)()

    def offers(self) -> list[OfferTickets]:
        return [offer for offer in self.submitted if isinstance(offer, OfferTickets)]


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def delivery(stream: int, number: int = 1, guid: str = "0-1", nonce: bytes = NONCE) -> Delivery:
    task_run = TaskRun()
    task_run.id.task_guid = guid
    task_run.attempts.add()
    return Delivery("a", nonce, stream, number, 0, task_run)


def guid_of(delivery: Delivery) -> str:
    return PollTaskResponse.FromString(delivery.response()).result.task_run_id.task_guid


def test_requests_of_one_moment_travel_together_within_five_milliseconds(world: World) -> None:
    world.stream(2)
    world.stream(1)
    world.clock.advance(BATCH_SECONDS / 2)
    assert world.offers() == []
    world.settle()
    (offer,) = world.offers()
    assert [(t.stream, t.number, t.task_def, t.worker_id, t.worker_version) for t in offer.tickets] == [
        (1, 1, "greet", "w", "v"),
        (1, 2, "greet", "w", "v"),
        (2, 1, "greet", "w", "v"),
    ]
    assert offer.term == 1


def test_a_task_goes_to_the_stream_that_asked(world: World) -> None:
    stream = world.stream()
    world.polls.on_assignment(delivery(stream.id))
    taken = stream.take()
    assert taken is not None and guid_of(taken) == "0-1"
    assert stream.take() is None and stream.outstanding == 0


def test_what_was_written_is_said_with_the_next_batch(world: World) -> None:
    stream = world.stream()
    world.settle()
    world.polls.on_assignment(delivery(stream.id))
    taken = stream.take()
    assert taken is not None
    stream.written(taken)
    world.settle()
    assert [(ref.stream, ref.number) for ref in world.offers()[-1].delivered] == [(stream.id, 1)]


def test_tasks_of_other_nodes_and_earlier_processes_are_not_ours(world: World) -> None:
    stream = world.stream()
    world.polls.on_assignment(delivery(stream.id, nonce=b"o" * 16))
    assert stream.take() is None
    assert world.submitted == []


def test_a_task_for_a_stream_that_is_gone_is_given_back(world: World) -> None:
    world.polls.on_assignment(delivery(99))
    world.settle()
    (back,) = world.submitted
    assert isinstance(back, ReturnAttempts) and [(ref.stream, ref.number) for ref in back.tickets] == [(99, 1)]


def test_a_closed_stream_withdraws_its_tickets_and_gives_back_what_was_not_written(world: World) -> None:
    stream = world.stream(2)
    world.settle()
    world.polls.on_assignment(delivery(stream.id))
    stream.close()
    assert world.polls.streams == 0 and not world.polls.is_drained
    world.settle()
    withdrawn, returned = world.submitted[1:]
    assert isinstance(withdrawn, WithdrawTickets) and [ref.number for ref in withdrawn.tickets] == [2]
    assert isinstance(returned, ReturnAttempts) and [ref.number for ref in returned.tickets] == [1]
    assert world.polls.is_drained


def test_streams_that_end_together_are_withdrawn_by_few_commands(world: World) -> None:
    streams = [world.stream() for _ in range(2 * TICKETS_PER_COMMAND_MAX)]
    world.settle()
    before = len(world.submitted)
    for stream in streams:
        stream.close()
    world.settle()
    assert len(world.submitted) == before
    world.clock.advance(WITHDRAWAL_SECONDS)
    assert [len(withdrawn.tickets) for withdrawn in world.submitted[before:]] == [TICKETS_PER_COMMAND_MAX] * 2


def test_a_node_that_stops_withdraws_its_tickets_at_once(world: World) -> None:
    early, late = world.stream(), world.stream()
    world.settle()
    early.close()
    world.polls.stop()
    late.close()
    world.settle()
    assert [ref.stream for ref in world.submitted[-1].tickets] == [early.id, late.id]
    assert world.polls.is_drained


def test_a_closed_stream_with_nothing_open_says_nothing(world: World) -> None:
    stream = world.polls.open("default", lambda: None)
    stream.close()
    world.settle()
    assert world.submitted == []


def test_tickets_that_were_not_offered_yet_go_with_their_stream(world: World) -> None:
    stream = world.stream()
    stream.close()
    world.settle()
    assert world.submitted == []


def test_a_new_term_offers_every_open_ticket_again_under_the_new_term(world: World) -> None:
    first, second = world.stream(2), world.stream(1)
    world.settle()
    world.polls.on_assignment(delivery(first.id, number=1))
    world.term = 2
    world.polls.on_new_term()
    world.settle()
    offer = world.offers()[-1]
    assert offer.term == 2
    assert [(t.stream, t.number) for t in offer.tickets] == [(first.id, 2), (second.id, 1)]


def test_after_a_snapshot_only_what_was_not_written_is_delivered(world: World) -> None:
    stream = world.stream(3)
    world.settle()
    world.polls.on_assignment(delivery(stream.id, 1, "0-1"))
    written = stream.take()
    assert written is not None
    stream.written(written)
    world.polls.on_assignment(delivery(stream.id, 2, "0-2"))
    world.polls.on_snapshot_installed([delivery(stream.id, n, f"0-{n}") for n in (1, 2, 3)])
    taken = []
    while (item := stream.take()) is not None:
        taken.append(guid_of(item))
    assert taken == ["0-2", "0-3"]


def test_a_stopping_node_ends_every_stream_also_those_that_open_later(world: World) -> None:
    stream = world.stream()
    world.polls.stop()
    assert stream.ended and world.polls.open("default", lambda: None).ended


def take_all(stream: PollStream) -> list[str]:
    found = []
    while (delivery := stream.take()) is not None:
        found.append(guid_of(delivery))
    return found


def test_what_was_written_is_not_given_back_after_a_snapshot_that_does_not_know_it_yet(world: World) -> None:
    stream = world.stream()
    world.settle()
    world.polls.on_assignment(delivery(stream.id))
    taken = stream.take()
    assert taken is not None
    stream.written(taken)
    world.settle()
    world.polls.on_snapshot_installed([delivery(stream.id)])
    world.settle()
    assert [request for request in world.submitted if isinstance(request, ReturnAttempts)] == []


def test_what_is_being_written_is_not_given_back_after_a_snapshot(world: World) -> None:
    stream = world.stream()
    world.settle()
    world.polls.on_assignment(delivery(stream.id))
    assert stream.take() is not None
    world.polls.on_snapshot_installed([delivery(stream.id)])
    world.settle()
    assert [request for request in world.submitted if isinstance(request, ReturnAttempts)] == []


def test_what_is_on_its_way_back_is_not_given_back_twice(world: World) -> None:
    world.polls.on_assignment(delivery(99))
    world.polls.on_snapshot_installed([delivery(99)])
    world.settle()
    assert len([request for request in world.submitted if isinstance(request, ReturnAttempts)]) == 1


def test_an_attempt_that_was_given_back_may_come_again(world: World) -> None:
    world.polls.on_assignment(delivery(99))
    world.apply()
    stream = world.stream()
    world.polls.on_assignment(delivery(stream.id))
    assert take_all(stream) == ["0-1"] and world.polls.unsettled == 1


def test_a_delivery_is_settled_once_its_mark_is_applied(world: World) -> None:
    stream = world.stream()
    world.polls.on_assignment(delivery(stream.id))
    taken = stream.take()
    assert taken is not None
    stream.written(taken)
    world.settle()
    assert world.polls.unsettled == 1
    world.apply()
    assert world.polls.unsettled == 0


@pytest.mark.parametrize("happens", [Polls.on_node_lost, lambda polls: polls.on_snapshot_installed([])])
def test_tickets_that_may_be_void_are_withdrawn_and_handed_in_again(
    world: World, happens: Callable[[Polls], None]
) -> None:
    stream = world.stream(2)
    world.apply()
    happens(world.polls)
    world.settle()
    assert isinstance(world.submitted[-1], WithdrawTickets) and not world.submitted[-1].tickets
    world.polls.on_assignment(delivery(stream.id, number=1))
    world.apply()
    world.settle()
    assert [ticket.number for ticket in world.offers()[-1].tickets] == [2], "1 was served before it was withdrawn"


def test_while_tickets_are_withdrawn_none_is_handed_in_but_deliveries_are_told(world: World) -> None:
    stream = world.stream()
    world.apply()
    world.polls.on_assignment(delivery(stream.id))
    world.polls.on_node_lost()
    world.stream()
    taken = stream.take()
    assert taken is not None
    stream.written(taken)
    world.settle()
    offer = world.offers()[-1]
    assert len(offer.delivered) == 1 and len(offer.tickets) == 0
    world.apply()
    world.settle()
    assert [ticket.stream for ticket in world.offers()[-1].tickets] == [2]


def test_a_process_that_starts_in_the_middle_of_a_term_offers_tickets_of_that_term(world: World) -> None:
    world.term = 7  # the state's; no leader has begun since this process did
    world.stream()
    world.settle()
    assert world.offers()[-1].term == 7


def test_a_great_many_tickets_are_handed_in_by_several_commands(world: World) -> None:
    world.stream(TICKETS_PER_COMMAND_MAX + 1)
    world.settle()
    assert [len(offer.tickets) for offer in world.offers()] == [TICKETS_PER_COMMAND_MAX, 1]


def test_no_tenant_keeps_the_workers_of_others_out(clock: HandClock, monkeypatch: Any) -> None:
    monkeypatch.setattr(poll_limits, "STREAMS_MAX", 10)
    world = World(clock)
    streams = [world.stream() for _ in range(9)]
    with pytest.raises(Rejection, match="too many workers are connected to this node; try another one"):
        world.stream()
    world.polls.open("other", lambda: None)
    streams[0].close()
    streams[0].close()
    world.stream()
    with pytest.raises(Rejection):
        world.stream()


def test_a_few_streams_cannot_fill_the_state_with_their_polls(clock: HandClock, monkeypatch: Any) -> None:
    monkeypatch.setattr(poll_limits, "POLLS_MAX", 20)
    world = World(clock)
    world.stream(18)
    with pytest.raises(Rejection, match="too many polls are waiting at this node"):
        world.stream()
    world.polls.open("other", lambda: None).ask(PollTaskRequest())
    world.settle()
    assert [ticket.tenant for ticket in world.offers()[0].tickets] == [*["default"] * 18, "other"]


def test_polls_that_are_answered_or_given_up_make_room_for_as_many(clock: HandClock, monkeypatch: Any) -> None:
    monkeypatch.setattr(poll_limits, "POLLS_MAX", 20)
    world = World(clock)
    stays, leaves = world.stream(13), world.stream(5)
    for _ in range(2):
        world.polls.on_assignment(delivery(stays.id))
        leaves.close()
    world.stream(6)
    with pytest.raises(Rejection):
        world.stream()


def test_workers_that_come_and_go_beside_another_tenant_are_told_when_to_come_again(world: World) -> None:
    world.share()
    for _ in range(int(BURST_SECONDS_MAX) + 1):
        world.stream().close()
    with pytest.raises(Rejection, match="reconnect too often") as refusal:
        world.stream()
    world.polls.open("other", lambda: None).ask(PollTaskRequest())
    world.clock.advance(refusal.value.retry_ms / 1000)
    world.share()
    world.stream()


def test_a_worker_that_has_stayed_goes_on_polling_and_refusals_add_no_debt(world: World) -> None:
    world.share()
    stays = world.stream()
    for _ in range(int(BURST_SECONDS_MAX) + 1):
        world.stream().close()
    stays.ask(PollTaskRequest())
    refused = world.stream(asks=0)
    with pytest.raises(Rejection):
        refused.ask(PollTaskRequest())
    refused.close()
    world.clock.advance(1)
    world.share()
    world.stream()


@pytest.mark.parametrize("asks", [1, 2])
def test_a_worker_may_open_a_stream_for_each_task_that_it_does(world: World, asks: int) -> None:
    world.share()
    for _ in range(100):
        stream = world.stream(asks)
        world.polls.on_assignment(delivery(stream.id))
        assert stream.take() is not None
        stream.close()


def test_a_worker_that_leaves_before_it_has_its_task_has_come_for_nothing(world: World) -> None:
    world.share()
    with pytest.raises(Rejection, match="reconnect too often"):
        for _ in range(100):
            stream = world.stream()
            world.polls.on_assignment(delivery(stream.id))
            stream.close()


def test_a_short_stream_with_many_polls_counts_for_several(world: World) -> None:
    world.share()
    world.stream(asks=1000).close()
    with pytest.raises(Rejection, match="reconnect too often"):
        world.stream()


def test_a_fleet_of_workers_is_replaced_by_another_without_a_refusal(world: World) -> None:
    world.share()
    fleet = [world.stream() for _ in range(100)]
    world.clock.advance(poll_limits.SHORT_SECONDS)
    world.share()
    for old in fleet:
        old.close()
        world.stream()
    assert world.polls.streams == len(fleet)


def test_a_superseded_stream_returns_its_unanswered_polls(world: World) -> None:
    stream = world.stream(2)
    world.apply()
    world.polls.on_assignment(delivery(stream.id))
    assert stream.take() is not None and stream.close_if_superseded() is None
    world.polls.supersede()
    (request,) = stream.close_if_superseded()
    assert (request.task_def_id.name, request.client_id, request.task_worker_version) == ("greet", "w", "v")
    world.clock.advance(WITHDRAWAL_SECONDS)
    assert [ticket.number for ticket in world.submitted[-1].tickets] == [2]
    assert stream.close_if_superseded() is None and world.polls.streams == 0
