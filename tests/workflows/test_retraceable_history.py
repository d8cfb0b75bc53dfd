"""What a run keeps so that its programs can be run again over its history."""

from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Var, from_value, parallel, sleep, task, workflow
from konik.statemachine import limits, version
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES
from konik.testing import Cluster
from tests.engine import invariants
from tests.workflows.migrated_runs import Upgrade
from tests.workflows.run_records import history, repairs

SECOND = timedelta(seconds=1)


@task
def note(text: str) -> str:
    return text


@task
def crash() -> None:
    raise ConnectionError


@workflow
def child(text: str) -> str:
    return note(text)


@workflow
def count_down(left: int, unchanged: int, pin: Annotated[str | None, Var(masked=True)]) -> None:
    pin = "new"
    while left:
        sleep(SECOND)
        left -= 1
    note(f"{unchanged}{pin}")


def kept(cluster):
    return [(from_value(each.value), each.masked) for _, each in invariants.objects(cluster.engine.view, KEPT_VALUES)]


def test_a_run_of_plain_tasks_keeps_nothing_more():
    cluster = Cluster(child)
    run = cluster.start(child, "tea")
    assert kept(cluster) == [] and not any(each.sequence or each.repairs for each in history(cluster, run))


def test_the_first_value_of_a_reassigned_input_is_kept():
    cluster = Cluster(count_down)
    cluster.start(count_down, 3, 7, None)
    cluster.skip(5 * SECOND)
    assert kept(cluster) == [(3, False), (None, True)]


@pytest.mark.usefixtures("any_version")
def test_a_later_value_is_not_mistaken_for_the_first_in_a_run_of_the_last_release():
    cluster = Cluster()
    cluster.engine.view.put(version.KEY, keys.number(2))
    cluster.deploy(count_down)
    cluster.start(count_down, 3, 7, None)
    cluster.skip(SECOND)
    cluster.engine.view.put(version.KEY, keys.number(3))
    cluster.skip(5 * SECOND)
    assert kept(cluster) == []


def test_the_result_of_a_child_outlives_the_child_and_stays_masked():
    @workflow
    def parent(pin: Annotated[str, Var(masked=True)]) -> None:
        child("tea")
        child(pin)

    cluster = Cluster(parent)
    cluster.start(parent, "1234")
    for each in cluster.runs(child):
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=each.id))
    assert kept(cluster) == [("tea", False), ("1234", True)]


def test_the_result_of_a_child_is_dropped_with_its_step():
    @workflow(keep_steps=10)
    def parent() -> None:
        for number in range(20):
            child(str(number))

    cluster = Cluster(parent)
    cluster.start(parent)
    assert [text for text, _ in kept(cluster)] == ["15", "16", "17", "18", "19"]


def test_sequence_numbers_give_the_order_in_which_threads_have_run_within_one_millisecond():
    def branch(number: int) -> None:
        for _ in range(number):
            note("wait")
        note(str(number))

    @workflow
    def racing() -> None:
        [branch(number) for number in parallel([2, 0, 1])]

    cluster = Cluster(racing)
    run = cluster.start(racing)
    numbers = {1: 2, 2: 0, 3: 1}
    steps = [each for each in history(cluster, run) if each.id.thread_run_number]
    last = [each for each in steps if each.id.position == 1 + numbers[each.id.thread_run_number]]
    assert len({each.arrival_time.ToMilliseconds() for each in steps}) == 1
    recorded = [numbers[each.id.thread_run_number] for each in sorted(last, key=lambda each: each.sequence)]
    assert recorded == [int(text) for _, text in cluster.calls if text != "wait"] == [0, 1, 2]


def test_each_rescue_and_skip_is_recorded_where_it_happened(monkeypatch):
    @workflow
    def failing() -> None:
        [crash() for _ in parallel(range(1))]

    monkeypatch.setattr(limits, "REPAIRS_LISTED_MAX", 2)
    cluster = Cluster(failing, retries=False)
    run = cluster.start(failing)
    for skip in (False, False, True):
        cluster.rescue_incident(cluster.incidents()[0], skip=skip)
    assert repairs(cluster, run) == [(0, Repair.RESCUE)] * 2 + [(1, Repair.RESCUE)] * 2 + [(1, Repair.SKIP)]


def test_a_migration_is_recorded_with_its_version():
    def old() -> str:
        sleep(timedelta(hours=1))
        return note("old")

    def new() -> str:
        sleep(timedelta(hours=1))
        return note("new")

    upgrade = Upgrade(old, new)
    upgrade.migrate_all("SLEEP")
    (repair,) = history(upgrade.cluster, upgrade.run)[1].repairs
    assert (repair.kind, repair.wf_spec_id) == (Repair.MIGRATION, upgrade.version)
