"""Workflows whose runs, correlation keys and schedules are in different partitions."""

from datetime import timedelta

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.schedules_pb2 import OVERLAP_SKIP, Firing, ScheduleOptions, ScheduleState
from konik.sdk import Event, from_value, workflow
from konik.statemachine.partitions import outbox
from konik.statemachine.registry import METHODS
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import schedule_state_key
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.schedules import SCHEDULE, scheduled
from tests.engine.reading import run_of, status_of, thread, variable

pytestmark = pytest.mark.slow

RUNS, KEYS = 1, 2
"""The partitions of the run, and of its correlation key."""

item = Event("item", int, queue=5)


@workflow
def drain(key: str) -> list[int]:
    found: list[int] = []
    try:
        while True:
            found.append(item.wait(key, timeout=timedelta()))
    except TimeoutError:
        return found


@workflow
def impatient(key: str) -> list[int]:
    try:
        return [item.wait(key, timeout=timedelta(seconds=10))]
    except TimeoutError:
        return []


def built(thread: WorkflowThread) -> None:
    key, found = thread.declare_str("key"), thread.declare_int("found")
    found.assign(thread.wait_for_event("item", timeout=10, correlation_id=key))


class Shop:
    """Three partitions with the workflows above, one run and one key."""

    def __init__(self, config: CorrelatedEventConfig) -> None:
        self.cluster = cluster = Partitioned(3)
        first, self.runs, self.keys = cluster.partitions
        first.put_event_def("item", "INT", correlated=config)
        first.put_workflow(built, "built")
        for each in (drain, impatient):
            first.call("PutWfSpec", each.compiled.request)
        cluster.deliver()
        self.id, self.key = cluster.run_id(RUNS), cluster.key(KEYS, "item")

    def start(self, name: str) -> None:
        self.runs.start(self.id, name, key=self.key)

    def put(self, *contents: int) -> None:
        for content in contents:
            self.keys.correlate("item", self.key, content)

    def settle(self) -> None:
        """Lets some milliseconds pass, because a timer that is due at once fires in the next one."""
        self.cluster.deliver()
        for _ in range(10):
            self.cluster.wait(0.001)

    @property
    def result(self) -> list[int]:
        assert status_of(self.runs, self.id) == "COMPLETED"
        if run_of(self.runs, self.id).wf_spec_id.name == "built":
            return [variable(self.runs, "found", id=self.id).int]
        return from_value(thread(self.runs, 0, self.id).output, list[int])

    @property
    def left_at_key(self) -> list[bytes]:
        tables = (keys.EVENT_QUEUE, keys.CORRELATED_EVENT, keys.CORRELATION_WAITER)
        return [key for key in self.keys.view.pairs if key.startswith(tables)]


QUEUE = CorrelatedEventConfig(queue_limit=5)
ONCE = CorrelatedEventConfig(delete_after_first_correlation=True)

each_engine = pytest.mark.parametrize("name", ["built", "impatient"])
each_config = pytest.mark.parametrize("config", [QUEUE, ONCE], ids=["queue", "once"])


@each_engine
@each_config
@pytest.mark.parametrize("is_early", [True, False])
def test_an_event_reaches_a_run_in_another_partition(name: str, config: CorrelatedEventConfig, is_early: bool) -> None:
    shop = Shop(config)
    steps = [lambda: shop.put(7), lambda: shop.start(name)]
    for step in steps if is_early else reversed(steps):
        step()
        shop.cluster.deliver()
    assert (shop.result, shop.left_at_key) == ([7], [])
    assert not any(outbox.SPOOL.summary(partition.view).records for partition in shop.cluster.partitions)


def test_a_timeout_of_zero_takes_what_a_queue_in_another_partition_has() -> None:
    shop = Shop(QUEUE)
    shop.put(1, 2, 3)
    shop.start("drain")
    shop.runs.wait(1)
    shop.settle()
    assert (shop.result, shop.left_at_key) == ([1, 2, 3], [])


def test_a_timeout_of_zero_finds_an_event_after_expired_ones() -> None:
    shop = Shop(CorrelatedEventConfig(queue_limit=5, ttl_seconds=10))
    shop.put(1, 2, 3)
    shop.cluster.wait(5)
    shop.put(4)
    shop.start("drain")
    shop.runs.wait(1)
    for key in [key for key in shop.keys.view.pairs if key.startswith(keys.TIMER)]:
        shop.keys.view.delete(key)  # The wait is the first to find that they have expired.
    shop.keys.now_ms += 6_000
    shop.settle()
    assert shop.result == [4]


@each_engine
@each_config
def test_an_event_that_is_on_its_way_at_the_timeout_is_not_lost(name: str, config: CorrelatedEventConfig) -> None:
    shop = Shop(config)
    shop.start(name)
    shop.cluster.deliver()
    shop.put(7)
    shop.runs.wait(60)
    shop.settle()
    assert (shop.result, shop.left_at_key) == ([7], [])


@each_config
def test_a_wait_times_out_once_its_key_has_answered(config: CorrelatedEventConfig) -> None:
    shop = Shop(config)
    shop.start("impatient")
    shop.cluster.wait(60, down=[KEYS])
    assert status_of(shop.runs, shop.id) == "RUNNING"
    shop.settle()
    assert (shop.result, shop.left_at_key) == ([], [])


@each_config
def test_an_event_on_its_way_does_not_reach_a_later_run_that_waits_for_another_key(
    config: CorrelatedEventConfig,
) -> None:
    shop = Shop(config)
    shop.start("impatient")
    shop.cluster.deliver()
    shop.put(7)
    shop.runs.delete(shop.id)
    shop.runs.start(shop.id, "impatient", key="another")
    shop.settle()
    assert status_of(shop.runs, shop.id) == "RUNNING"


def test_a_built_workflow_fails_when_no_event_arrives() -> None:
    shop = Shop(ONCE)
    shop.start("built")
    shop.cluster.wait(60)
    shop.settle()
    assert (status_of(shop.runs, shop.id), shop.left_at_key) == ("ERROR", [])


@pytest.mark.parametrize("is_in_time", [True, False])
def test_a_paused_run_keeps_only_an_event_that_came_in_time(is_in_time: bool) -> None:
    shop = Shop(QUEUE)
    shop.start("impatient")
    shop.cluster.deliver()
    shop.runs.call("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id=shop.id)))
    shop.put(*[7] * is_in_time)
    shop.runs.wait(60)
    shop.settle()
    shop.runs.event("item", 8, shop.id)
    shop.runs.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=WfRunId(id=shop.id)))
    shop.settle()
    assert shop.result == [7] * is_in_time


@pytest.mark.parametrize(("release", "left"), [("ResumeWfRun", [8]), ("TerminateWfRun", [7])])
def test_later_events_wait_until_a_paused_run_takes_or_returns_its_event(release: str, left: list[int]) -> None:
    shop = Shop(QUEUE)
    paused = WfRunId(id=shop.id)
    shop.start("impatient")
    shop.runs.call("StopWfRun", StopWfRunRequest(wf_run_id=paused))
    shop.cluster.deliver()
    shop.put(7, 8)
    shop.id = shop.cluster.run_id(RUNS, "other")
    shop.start("impatient")
    shop.settle()
    assert status_of(shop.runs, shop.id) == "RUNNING"
    shop.runs.call(release, METHODS[release].request(wf_run_id=paused))
    shop.settle()
    assert shop.result == left


def test_a_child_workflow_runs_in_the_partition_of_its_parent() -> None:
    cluster = Partitioned(3)
    cluster.partitions[0].put_workflow(lambda thread: thread.sleep(1), "child")
    cluster.partitions[0].put_workflow(lambda thread: thread.wait_for_child_wf(thread.run_wf("child", {})))
    cluster.deliver()
    for number, partition in enumerate(cluster.partitions):
        partition.start(id := cluster.run_id(number))
        partition.wait(1)
        assert status_of(partition, id) == "COMPLETED"


def test_a_schedule_starts_runs_in_all_partitions_and_hears_of_their_ends() -> None:
    cluster, home = scheduled(90, ScheduleOptions(overlap=OVERLAP_SKIP))
    for _ in range(48):
        cluster.wait(30)
    found = [it.get("SearchWfRun", SearchWfRunRequest(wf_spec_name="wf"), WfRunIdList) for it in cluster.partitions]
    state = ScheduleState.FromString(home.view.pairs[schedule_state_key("default", SCHEDULE)])
    assert all(each.results for each in found)
    assert sum(len(each.results) for each in found) == state.started == 12


def test_a_triggered_run_exists_when_the_caller_has_its_id() -> None:
    cluster, home = scheduled(1, ScheduleOptions(overlap=OVERLAP_SKIP))
    for _ in range(5):
        id = home.call("TriggerSchedule", SCHEDULE, Firing).wf_run_id.id
        assert status_of(cluster.home(id), id) == "RUNNING"
        cluster.wait(1)


@workflow
def leaf() -> None:
    pass


@workflow
def naming(key: str) -> None:
    leaf.options(id=key)()


def test_ids_that_collide_through_the_separator_meet_in_one_partition() -> None:
    cluster = Partitioned(3)
    for each in (leaf, naming):
        cluster.partitions[0].call("PutWfSpec", each.compiled.request)
    cluster.deliver()
    runs, id = cluster.partitions[RUNS], cluster.run_id(RUNS)
    for parent, child, status in ((id, "b_c:1", "COMPLETED"), (f"{id}_b", "c:1", "ERROR")):
        runs.call("RunWf", naming.options(id=parent).request(child))
        assert status_of(runs, parent) == status
