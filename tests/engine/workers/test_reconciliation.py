"""After a stream breaks, its worker is asked about its attempts, and those that it disowns are replaced."""

import pytest

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED, TASK_TIMEOUT
from konik.api.pb.internal_pb2 import LoseNode, OfferTickets, ReconcileAttempts, ReturnAttempts
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.cluster.callers import reconciler
from konik.cluster.callers.reconciler import ARRIVAL_SECONDS, Reconciler
from konik.sdk import to_value
from konik.sdk.builder import Workflow
from konik.statemachine import version
from konik.statemachine.entry import Reconciliation
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.testing.engine import NODE, NONCE
from tests.engine.workers.fleet import Worker, pass_time, stored, unserved
from tests.engine.workers.lost_attempts import export, lock, locked, lost, running, statuses
from tests.unit.cluster.hand_clock import HandClock


class OtherNode:
    """A second stream of the worker, and the node that holds it."""

    def __init__(self, cluster):
        self.engine = cluster.engine
        self.clock = HandClock()
        self.worker = Worker(cluster, "export", node="node-2")
        self.reconciler = Reconciler(self.engine.view, self.clock, self.clock)
        self._asked = []
        self.unsubscribe = self.reconciler.subscribe(self.engine.tenant, name(self.worker), self._asked.append)
        self.engine.effects.clear()

    def asks(self, seconds=ARRIVAL_SECONDS):
        """Passes on the effects so far, and returns the questions of the following seconds."""
        for effect in self.engine.effects:
            if isinstance(effect, Reconciliation):
                self.reconciler.on_reconciliation(effect)
        self.engine.effects.clear()
        self.clock.advance(seconds)
        asked = self._asked.copy()
        self._asked.clear()
        return asked


def name(worker):
    return worker.shared.poll.shared.worker


def held(task):
    return HeldAttempt(task_run_id=task.task_run_id, attempt_number=task.attempt_number)


def disown(cluster, worker, task):
    cluster.engine.report(task, status=TASK_PENDING, disowned_by=name(worker))


def written(cluster, worker, task):
    return ReconcileAttempts(tenant=cluster.engine.tenant, worker=name(worker), attempts=[held(task)])


@pytest.mark.parametrize("cause", ["stream", "node", "term"])
def test_the_worker_is_asked_on_another_stream_when_one_may_have_lost_attempts(cause):
    cluster, _, worker, first = running()
    other = OtherNode(cluster)
    if cause == "stream":
        worker.disconnect()
    elif cause == "node":
        cluster.engine.call("konik.OfferTickets", delivered(worker))
        cluster.engine.call("konik.LoseNode", LoseNode(node=NODE, nonce=NONCE))
    else:
        cluster.engine.begin_term(3)
        other.worker.connect()
    assert other.asks() == [held(first)]
    assert statuses(cluster, first) == [TASK_RUNNING] and not other.asks(60)


def delivered(worker):
    return OfferTickets(node=NODE, nonce=NONCE, delivered=[{"stream": worker.stream, "number": worker.numbers}])


def test_an_attempt_on_a_working_stream_has_time_to_arrive():
    cluster, _, worker, first = running()
    other = OtherNode(cluster)
    worker.disconnect()
    assert not other.asks(ARRIVAL_SECONDS / 2)
    pass_time(cluster, 1)
    cluster.start(export)
    (second,) = other.worker.poll()
    worker.connect()
    assert other.asks(ARRIVAL_SECONDS / 2) == [held(first)]
    asked = other.asks()
    assert len(asked) == 2 and held(second) in asked


def test_many_attempts_are_read_in_slices(monkeypatch):
    monkeypatch.setattr(reconciler, "SLICE_BYTES_MAX", 1)
    cluster, _, worker, _ = running()
    for _ in range(3):
        cluster.start(export)
    worker.poll(3)
    other = OtherNode(cluster)
    worker.disconnect()
    slices = []
    monkeypatch.setattr(other.clock, "call_soon", slices.append)
    assert not other.asks()
    for read in slices:
        read()
    assert len(slices) == 3 and sorted(map(str, other.asks())) == sorted(str(held(task)) for task in worker.tasks)


def test_another_process_with_the_same_id_is_not_asked_and_cannot_disown():
    cluster, _, worker, first = running()
    other = OtherNode(cluster)
    namesake = Worker(cluster, "export", process="another")
    asked = []
    other.reconciler.subscribe(cluster.engine.tenant, name(namesake), asked.append)
    worker.disconnect()
    assert other.asks() and not asked
    disown(cluster, namesake, first)
    assert statuses(cluster, first) == [TASK_RUNNING]


def test_a_stream_that_has_closed_is_not_asked():
    cluster, _, worker, _ = running()
    other = OtherNode(cluster)
    worker.disconnect()
    other.asks(0)
    other.unsubscribe()
    assert not other.asks()


@pytest.mark.parametrize("target", [export, export.options(retries=0), locked])
def test_a_disowned_attempt_is_replaced_once_and_uses_up_no_retry(target):
    cluster, run, worker, first = running(target)
    disown(cluster, worker, first)
    (second,) = worker.poll()
    disown(cluster, worker, first)
    assert statuses(cluster, first) == [TASK_TIMEOUT, TASK_RUNNING] and second.retries_left == first.retries_left
    assert stored(cluster, first).attempts[0].error.message == "the attempt did not reach its worker"
    cluster.engine.report(second, output=to_value("once"))
    assert run.result == "once"


def test_the_replacement_keeps_the_lock_and_releases_it_at_its_end():
    cluster, _, worker, first = running(export.options(limit=lock))
    cluster.start(export.options(limit=lock))
    disown(cluster, worker, first)
    (second,) = worker.poll(2)
    assert second.task_run_id == first.task_run_id
    cluster.engine.report(second, output=to_value("done"))
    assert len(worker.tasks) == 3


def test_a_worker_that_was_lost_and_returns_can_disown_its_last_attempt():
    cluster, _, worker, first = lost(export.options(retries=0))
    other = OtherNode(cluster)
    worker.connect()
    assert other.asks() == [held(first)]
    disown(cluster, worker, first)
    assert statuses(cluster, first) == [TASK_TIMEOUT, TASK_SCHEDULED]


@pytest.mark.parametrize("is_plain", [False, True])
def test_an_attempt_that_has_gone_to_another_worker_under_its_number_is_not_taken_from_it(is_plain):
    cluster, _, worker, first = running()
    tickets = [{"stream": worker.stream, "number": worker.numbers}]
    cluster.engine.call("konik.ReturnAttempts", ReturnAttempts(node=NODE, nonce=NONCE, tickets=tickets))
    again = cluster.engine.poll("export") if is_plain else Worker(cluster, "export", id="other").poll()[0]
    assert held(again) == held(first)
    disown(cluster, worker, first)
    assert statuses(cluster, first) == [TASK_RUNNING]


def test_an_attempt_that_completes_later_is_not_replaced():
    cluster, _, worker, first = running()
    cluster.engine.report(first, status=TASK_RUNNING, completes_within_ms=30_000)
    disown(cluster, worker, first)
    assert statuses(cluster, first) == [TASK_RUNNING]


def test_the_worker_is_asked_about_an_overdue_attempt():
    cluster, _, _, first = running()
    other = OtherNode(cluster)
    pass_time(cluster, 60)
    assert other.asks(0) == [held(first)]


def test_an_attempt_without_supervision_is_named_by_the_node_that_wrote_it():
    built = Workflow("built", lambda wf: wf.execute("export"))
    cluster = unserved(built, export)
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="built"))
    worker = Worker(cluster, "export")
    (first,) = worker.poll()
    other = OtherNode(cluster)
    cluster.engine.call("konik.ReconcileAttempts", written(cluster, worker, first))
    assert other.asks(0) == [held(first)]
    disown(cluster, worker, first)
    assert statuses(cluster, first) == [TASK_TIMEOUT, TASK_SCHEDULED]


def test_nobody_is_asked_while_a_member_could_not_apply_the_answer():
    cluster, _, worker, first = running()
    other = OtherNode(cluster)
    cluster.engine.view.put(version.KEY, keys.number(version.DISOWNED_ATTEMPTS.version - 1))
    worker.disconnect()
    refusal = cluster.engine.refusal("konik.ReconcileAttempts", written(cluster, worker, first))
    pass_time(cluster, 60)
    assert refusal.code is Code.UNIMPLEMENTED and not other.asks()
