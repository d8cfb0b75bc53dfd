"""The courier and the barrier of partition 0's leader, with a clock and links that the test controls."""

from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest

from konik.api.pb.courier_pb2 import MessageBatch
from konik.cluster import courier
from konik.cluster.callers import barrier
from konik.cluster.callers.proposer import NO_LEADER, Done
from konik.statemachine import limits
from konik.statemachine.entry import DONE, Result, refused
from konik.statemachine.partitions import definitions
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.storage.tables import task_def_key
from tests.engine.partitions.harness import Partitioned
from tests.unit.cluster.hand_clock import HandClock


class Request(NamedTuple):
    partition: int
    method: str
    raw: bytes
    done: Done | None


class Leader:
    """Every command stays in `requests` until the test runs it."""

    def __init__(self) -> None:
        self.cluster, self.clock = Partitioned(3), HandClock()
        self.first = first = self.cluster.partitions[0]
        self.requests: list[Request] = []
        self.results: list[Result] = []
        self.applier: Any = SimpleNamespace(machine=first.machine, is_sound=True)
        self.courier = courier.Courier(
            first.view, self.applier, self.clock, self.clock, lambda *own: self.requests.append(Request(0, *own))
        )
        self.barrier = barrier.Barrier(first.view, self.applier, self.clock, self.clock)
        self.courier.connect(lambda *request: self.requests.append(Request(*request)))
        self.courier.lead()
        self.run(seconds=1.0)

    def put(self, name: str = "pack") -> None:
        self.first.put_task_def(name)
        self.barrier.guard("PutTaskDef", self.results.append)(DONE)
        self.courier.on_applied()

    def answer(self, request: Request) -> None:
        self.requests.remove(request)
        parsed = METHODS[request.method].request.FromString(request.raw)
        result = self.cluster.partitions[request.partition].answer(request.method, parsed)
        if request.done is not None:
            request.done(result)
        self.barrier.on_applied()

    def run(self, seconds: float = 0.0, down: int | None = None) -> None:
        for step in (0.0, *[seconds / 10] * 10):
            self.clock.advance(step)
            while request := next((each for each in self.requests if each.partition != down), None):
                self.answer(request)
                self.clock.advance()

    def has(self, partition: int, name: str = "pack") -> bool:
        return task_def_key("default", name) in self.cluster.partitions[partition].view.pairs


@pytest.fixture
def leader() -> Leader:
    return Leader()


def test_a_put_is_answered_when_every_partition_has_it(leader: Leader) -> None:
    leader.put()
    leader.run(down=2)
    assert (leader.has(1), leader.results) == (True, [])
    leader.run()
    assert (leader.has(2), leader.results) == (True, [DONE])


def test_a_put_fails_clearly_while_a_partition_is_down_and_takes_effect_later(leader: Leader) -> None:
    leader.put()
    leader.run(barrier.COPY_SECONDS_MAX + 1, down=2)
    assert leader.results == [barrier.NOT_COPIED]
    leader.run(1.0)
    assert (leader.has(2), leader.results) == (True, [barrier.NOT_COPIED])


@pytest.mark.parametrize("method", ["DeleteLimit", "OverrideLimit", "MigrateWfSpec"])
def test_every_command_that_changes_a_definition_waits(leader: Leader, method: str) -> None:
    leader.first.put_task_def("pack")
    leader.courier.on_applied()
    leader.barrier.guard(method, leader.results.append)(DONE)
    leader.run(down=2)
    assert leader.results == []
    leader.run()
    assert leader.results == [DONE]


def test_a_worker_registers_while_a_change_is_on_its_way(leader: Leader) -> None:
    leader.put()
    leader.barrier.guard("RegisterTaskWorker", leader.results.append)(DONE)
    assert leader.results == [DONE]


def test_a_refusal_that_may_show_a_change_on_its_way_waits_too(leader: Leader) -> None:
    leader.put()
    exists, unknown = refused(Code.ALREADY_EXISTS, "exists"), NO_LEADER
    for method, result in (("PutTaskDef", exists), ("PutTaskDef", unknown), ("RunWf", DONE)):
        leader.barrier.guard(method, leader.results.append)(result)
    assert leader.results == [unknown, DONE]
    leader.run()
    assert leader.results == [unknown, DONE, DONE, exists]


def test_a_full_backlog_refuses_only_the_commands_that_add_to_it(
    leader: Leader, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "SPOOL_RECORDS_MAX", 1)
    leader.put()
    assert [leader.barrier.refusal(method) for method in ("PutWfSpec", "RunWf")] == [barrier.FULL, None]
    leader.run()
    leader.first.put_event_def("paid", correlated={})
    leader.first.put_workflow(
        lambda thread: thread.wait_for_event("paid", correlation_id=leader.cluster.key(1, "paid"))
    )
    leader.cluster.deliver()
    leader.first.start(leader.cluster.run_id(0))
    refusals = [leader.barrier.refusal(method) for method in ("PutWfSpec", "RunWf", "ReportTask")]
    assert refusals == [None, barrier.FULL, None]


def test_a_silent_partition_gets_only_empty_batches_until_it_answers(leader: Leader) -> None:
    leader.put()
    leader.run(4 * courier.ANSWER_SECONDS_MAX, down=2)
    first, *probes = [MessageBatch.FromString(request.raw) for request in leader.requests]
    assert first.updates and probes and not any(probe.updates for probe in probes)
    del leader.requests[:-1]
    leader.run(1.0)
    assert leader.results == [DONE]


def test_a_receipt_counts_even_after_its_timeout(leader: Leader) -> None:
    leader.put()
    leader.run(1.5 * courier.ANSWER_SECONDS_MAX, down=2)
    leader.answer(leader.requests[0])
    leader.run(down=2)
    assert leader.results == [DONE]


def test_a_receiver_that_refuses_is_tried_less_and_less_often(leader: Leader) -> None:
    leader.put()
    leader.run(down=2)
    tries = 0
    for _ in range(1_000):
        while leader.requests and (done := leader.requests.pop().done):
            tries += 1
            done(NO_LEADER)
        leader.clock.advance(0.002)
    assert 5 < tries < 15


def test_an_idle_courier_sends_nothing(leader: Leader) -> None:
    leader.put()
    leader.run()
    leader.clock.advance(60)
    assert (leader.requests, definitions.LOG.summary(leader.first.view).records) == ([], 0)


def test_a_former_leader_sends_nothing(leader: Leader) -> None:
    leader.put()
    leader.courier.follow()
    leader.run(10.0)
    assert (leader.has(1), leader.has(2), leader.results) == (True, True, [])
    leader.courier.lead()
    leader.run()
    assert leader.results == [DONE]


def test_nothing_leaves_a_state_that_is_in_doubt(leader: Leader) -> None:
    leader.applier.is_sound = False
    leader.put()
    leader.run(1.0)
    assert not leader.has(1)
    leader.applier.is_sound = True
    leader.run(1.0)
    assert leader.results == [DONE]
