"""Events that a key sends to a wait which has ended, before the key's partition has heard of that."""

from collections.abc import Callable
from itertools import product

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.event_requests_pb2 import DeleteCorrelatedEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.metadata_requests_pb2 import ApplyWorkflowMigrationPlanRequest, PutWorkflowMigrationPlanRequest
from konik.statemachine import limits
from konik.statemachine.execution.deliveries import Deliveries
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.storage.tables import EXTERNAL_EVENTS
from konik.statemachine.topology import slots
from konik.testing.engine import Refused
from tests.engine import invariants
from tests.engine.partitions.event_readers import BROADCAST, KEYS, ONCE, QUEUE, RUNS, Desk, built
from tests.engine.partitions.splitting import Splitting
from tests.engine.reading import status_of, thread
from tests.engine.workshop import Cluster
from tests.samples import sample

pytestmark = pytest.mark.slow


def revised(thread: WorkflowThread) -> None:
    thread.declare_str("key")
    thread.wait_for_event("other")


def abort(desk: Desk) -> None:
    desk.control("AbortWfRun", desk.start())


def terminate(desk: Desk) -> None:
    desk.control("TerminateWfRun", desk.start())


def delete(desk: Desk) -> None:
    desk.runs.delete(desk.start())


def replace(desk: Desk) -> None:
    desk.runs.delete(id := desk.start())
    desk.runs.start(id, "reader", key="another")


def lose_race(desk: Desk) -> None:
    desk.runs.event("other", 0, desk.start("either", second="second"))


def lose_to_timer(desk: Desk) -> None:
    desk.start("hurried")
    desk.runs.wait(2)


def fail_sibling(desk: Desk) -> None:
    desk.runs.event("other", 0, desk.start("failing"))


def take_direct_event(desk: Desk) -> None:
    desk.runs.event("news", 0, desk.start("built"))


def migrate(desk: Desk) -> None:
    id = desk.start("built")
    desk.definer.put_workflow(revised, "built")
    plan = PutWorkflowMigrationPlanRequest(name="plan", old_wfSpec={"name": "built"}, revision=1)
    entrypoint = plan.thread_migrations["entrypoint"]
    entrypoint.new_thread_name = "entrypoint"
    entrypoint.node_migrations["1-news-EXTERNAL_EVENT"].new_node_name = "1-other-EXTERNAL_EVENT"
    desk.definer.call("PutWorkflowMigrationPlan", plan)
    desk.cluster.deliver()
    request = ApplyWorkflowMigrationPlanRequest(id={"name": "plan"}, wfRun_id=WfRunId(id=id))
    desk.runs.call("ApplyWorkflowMigrationPlan", request)
    assert thread(desk.runs, 0, id).wf_spec_id.revision == 1


ENDS = (abort, terminate, delete, replace, lose_race, lose_to_timer, fail_sibling, take_direct_event, migrate)


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("config", [ONCE, QUEUE, BROADCAST], ids=["once", "queue", "broadcast"])
def test_the_key_keeps_an_event_whose_wait_has_ended(
    end: Callable[[Desk], None], config: CorrelatedEventConfig
) -> None:
    desk = Desk(config)
    end(desk)
    desk.put(7)
    desk.cluster.carry(KEYS)
    assert desk.read() == 7
    assert desk.read() == (7 if config is BROADCAST else None)
    assert len(desk.stored) == (config is BROADCAST)
    assert all(event.claimed for _, event in invariants.objects(desk.runs.view, EXTERNAL_EVENTS))


@pytest.mark.parametrize("name", ["either", "nested"])
def test_the_loser_of_two_events_in_one_batch_stays_with_its_key(name: str) -> None:
    desk = Desk()
    id = desk.start(name, second=(second := desk.cluster.key(KEYS, "other")))
    desk.keys.correlate("other", second, 1)
    desk.put(7)
    assert (desk.read(), desk.result(id), desk.stored) == (7, 1, [])


@pytest.mark.parametrize("name", ["either", "nested"])
def test_a_race_waits_for_the_slower_partition_and_gives_the_earlier_event(name: str) -> None:
    desk = Desk()
    cluster, second = desk.cluster, desk.cluster.key(0, "other")
    desk.put(7)
    cluster.wait(1)
    cluster.partitions[0].correlate("other", second, 8)
    cluster.wait(1)
    desk.runs.start(id := cluster.run_id(RUNS), name, key=desk.key, second=second)
    cluster.deliver(down=(KEYS,))
    assert desk.result(id) is None
    cluster.deliver()
    assert (desk.result(id), desk.read()) == (7, None)


def test_a_paused_replacement_takes_only_one_event() -> None:
    desk = Desk()
    desk.runs.delete(id := desk.start())
    desk.runs.start(id, "reader", key=desk.key)
    desk.control("StopWfRun", id)
    desk.put(7)
    desk.put(8)
    desk.cluster.deliver()
    desk.control("ResumeWfRun", id)
    assert (desk.result(id), desk.read(), desk.stored) == (7, 8, [])


def test_an_event_that_returns_goes_before_a_newer_one() -> None:
    desk = Desk()
    abort(desk)
    desk.put(7)
    desk.put(8)
    for _ in range(2):
        with pytest.raises(Refused) as refused:
            desk.put(9)
        assert refused.value.code is Code.ALREADY_EXISTS
        desk.cluster.deliver()
    assert (desk.read(), desk.read(), desk.stored) == (7, 8, [])


def test_the_key_accepts_the_next_event_before_it_hears_that_a_run_took_the_last() -> None:
    desk = Desk()
    id = desk.start()
    desk.put(7)
    desk.cluster.carry(KEYS)
    assert desk.result(id) == 7
    desk.put(8)
    assert (desk.read(), desk.stored) == (8, [])


def test_a_paused_run_keeps_its_event_and_delays_no_other() -> None:
    desk = Desk()
    desk.control("StopWfRun", id := desk.start())
    desk.put(7)
    desk.put(8)
    assert desk.read() == 8
    desk.control("ResumeWfRun", id)
    desk.cluster.deliver()
    assert (desk.result(id), desk.stored) == (7, [])


@pytest.mark.parametrize(
    ("ended", "batch"), sample(product([(), (0,), (0, 1), (1, 2), (0, 1, 2)], [1, 2, 500]), every=4)
)
def test_an_event_goes_to_all_open_waits_and_returns_only_if_there_is_none(
    ended: tuple[int, ...], batch: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "FORWARDED_PER_TRANSACTION_MAX", batch)
    desk = Desk()
    ids = [desk.start(partition=number) for number in (RUNS, 0, RUNS)]
    for number in ended:
        desk.control("TerminateWfRun", ids[number])
    desk.put(7)
    desk.cluster.deliver()
    assert [desk.result(id) for id in ids] == [None if number in ended else 7 for number in range(3)]
    assert (desk.read(), desk.stored) == (7 if len(ended) == 3 else None, [])


@pytest.mark.parametrize("count", [1, 2])
def test_a_deleted_event_does_not_return(count: int) -> None:
    desk = Desk()
    abort(desk)
    for content in range(count):
        desk.put(content)
    id = CorrelatedEventId(key=desk.key, external_event_def_id={"name": "news"})
    desk.keys.call("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest(id=id))
    assert (desk.read(), desk.stored) == (None, [])


@pytest.mark.parametrize("away_seconds", [4, 11])
def test_an_event_that_returns_expires_at_its_original_time(away_seconds: int) -> None:
    desk = Desk(CorrelatedEventConfig(delete_after_first_correlation=True, ttl_seconds=10))
    abort(desk)
    desk.put(7)
    desk.keys.wait(away_seconds)
    desk.cluster.deliver()
    assert bool(desk.stored) == (away_seconds < 10)
    desk.keys.wait(7)
    assert desk.stored == []


@pytest.mark.parametrize("parent", [RUNS, KEYS])
@pytest.mark.parametrize("is_ended", [True, False])
def test_a_split_neither_loses_nor_repeats_an_offered_event(parent: int, is_ended: bool) -> None:
    desk = Desk()
    cluster, ids = desk.cluster, {}
    for key in (f"key-{number}" for number in range(24)):
        desk.key = key
        ids[key] = desk.start()
    for key, id in ids.items():
        if is_ended:
            desk.control("AbortWfRun", id)
        event_id = CorrelatedEventId(key=key, external_event_def_id={"name": "news"})
        cluster.owner(slots.of_correlation("default", event_id)).correlate("news", key, 7)
    split = Splitting(cluster.partitions, parent)
    split.fork()
    split.finish()
    for desk.key, id in ids.items():
        assert (desk.read(), desk.result(id)) == ((7, None) if is_ended else (None, 7))
    assert desk.stored == []


@pytest.mark.parametrize("deferred", ["registration", "withdrawal"])
def test_one_partition_keeps_the_event_of_an_ended_wait_whose_message_was_deferred(deferred, monkeypatch):
    cluster = Cluster()
    cluster.put_event_def("news", "INT", correlated=ONCE)
    cluster.put_workflow(built, "built")
    terminate = cluster.command("TerminateWfRun", METHODS["TerminateWfRun"].request(wf_run_id=WfRunId(id="old")))
    with monkeypatch.context() as patch:
        if deferred == "registration":
            patch.setattr(limits, "SENT_PER_ENTRY_MAX", 1)
        cluster.start("old", "built", key="key")
        # Deferred messages stay where they are, and only the withdrawal's case defers the command's own.
        patch.setattr(Deliveries, "deliver_deferred", lambda *_: iter(()))
        patch.setattr(limits, "SENT_PER_ENTRY_MAX", 0 if deferred == "withdrawal" else 100)
        cluster.apply(terminate)
        if deferred == "withdrawal":
            cluster.correlate("news", "key", 7)
    cluster.apply()
    if deferred == "registration":
        cluster.correlate("news", "key", 7)
    cluster.start("new", "built", key="key")
    assert status_of(cluster, "new") == "COMPLETED"
