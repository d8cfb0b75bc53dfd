"""One call has one idempotency key and one set of checkpoints, and two calls never share a key."""

from dataclasses import dataclass
from datetime import timedelta
from uuid import uuid4

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import TASK_PENDING
from konik.api.pb.queries_pb2 import ListUserTaskRunRequest, UserTaskRunList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RescueThreadRunRequest
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.sdk import ask, parallel, sleep, task, task_context, to_value, workflow
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.earlier_versions import activate
from tests.engine import invariants
from tests.workflows.run_records import task_runs

SECOND = timedelta(seconds=1)


class Bank:
    def __init__(self):
        self.is_down, self.keys, self.parcels = False, [], 0


bank = Bank()


@pytest.fixture(autouse=True)
def new_bank():
    bank.__init__()


def post_parcel() -> int:
    bank.parcels += 1
    return bank.parcels


@task(retries=2, backoff=SECOND, backoff_factor=2)
def charge() -> str:
    bank.keys.append(task_context().idempotency_key)
    task_context().checkpoint(post_parcel)
    if bank.is_down:
        raise ConnectionError("the answer was lost")
    return bank.keys[-1]


@dataclass
class Approval:
    approved: bool


@workflow(retention=timedelta(hours=1))
def pay() -> str:
    return charge()


@workflow
def pay_in_a_child() -> str:
    return pay()


@workflow
def pay_in_a_branch() -> str:
    return [pay() for _ in parallel(range(1))][0]


@workflow(keep_steps=10)
def pay_and_sleep() -> str:
    key = charge()
    for _ in range(12):
        sleep(SECOND)
    return key


@workflow
def approve() -> bool:
    return ask(Approval, group="finance").approved


@workflow
def draw() -> str:
    return str(uuid4())


def rescue(cluster, run):
    cluster.engine.call("RescueThreadRun", RescueThreadRunRequest(wf_run_id=run.id))
    cluster.skip(timedelta())


def delete(cluster, run):
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id), Empty)


@pytest.mark.parametrize("flow", [pay, pay_in_a_child, pay_in_a_branch])
def test_a_rescued_call_keeps_its_key_and_its_checkpoints(flow):
    cluster, bank.is_down = Cluster(flow, retries=False), True
    run = cluster.start(flow)
    cluster.rescue_incident(cluster.incidents(flow)[0])
    bank.is_down = False
    cluster.rescue_incident(cluster.incidents(flow)[0])
    assert bank.keys == [run.result] * 3 and bank.parcels == 1
    assert cluster.incidents() == []
    invariants.check_indexes(cluster.engine.view)
    invariants.check_counts(cluster.engine.view)


def test_a_rescued_call_gets_its_retries_and_its_first_backoff_again():
    cluster, bank.is_down = Cluster(pay, retries=True), True
    run = cluster.start(pay)
    cluster.skip(10 * SECOND)
    rescue(cluster, run)
    cluster.skip(10 * SECOND)
    (task_run,) = task_runs(cluster, run)
    first = task_run.scheduled_at.seconds
    assert [each.start_time.seconds - first for each in task_run.attempts] == [0, 1, 3, 10, 11, 13]
    assert run.status == "ERROR"


def test_a_rescued_call_is_not_retrying_until_it_fails_again():
    cluster, bank.is_down = Cluster(pay, retries=False), True
    run = cluster.start(pay)
    cluster.engine.call("RescueThreadRun", RescueThreadRunRequest(wf_run_id=run.id))
    assert [(each.waiting, each.retrying) for each in cluster.step_counts(pay)] == [(1, 0)]


def test_a_rescued_call_outlives_its_dropped_steps_and_is_dropped_with_the_last():
    cluster, bank.is_down = Cluster(pay_and_sleep, retries=False), True
    run = cluster.start(pay_and_sleep)
    for _ in range(15):
        rescue(cluster, run)
    bank.is_down = False
    rescue(cluster, run)
    cluster.skip(20 * SECOND)
    assert set(bank.keys) == {run.result} and bank.parcels == 1
    assert task_runs(cluster, run) == []


@pytest.mark.usefixtures("any_version")
def test_a_run_of_the_last_release_keeps_its_key():
    cluster, bank.is_down = Cluster(retries=False), True
    activate(cluster, 2)
    cluster.deploy(pay)
    run = cluster.start(pay.options(id="cart-7"))
    activate(cluster, 3)
    bank.is_down = False
    rescue(cluster, run)
    assert bank.keys == ["cart-7/0-1"] * 2 and run.status == "COMPLETED"


@pytest.mark.parametrize("flow", [pay, pay_in_a_child])
@pytest.mark.parametrize("removal", ["retention", "deletion", "replacement"])
def test_the_next_run_with_an_id_has_other_keys(flow, removal):
    cluster = Cluster(flow, retries=False)
    for _ in range(3):
        run = cluster.start(flow.options(id="cart-7", if_exists="replace"))
        if removal == "retention":
            cluster.skip(timedelta(hours=2))
        elif removal == "deletion":
            delete(cluster, run)
    assert len(set(bank.keys)) == bank.parcels == 3


@pytest.mark.parametrize("flow", [pay, pay_in_a_child])
def test_the_guid_alone_tells_the_calls_of_generated_ids_apart(flow):
    """LittleHorse's Go client gives a task only the guid."""
    cluster = Cluster(flow, retries=False)
    for _ in range(3):
        cluster.start(flow)
    assert len({key.rpartition("/")[2] for key in bank.keys}) == 3


@pytest.mark.usefixtures("any_version")
def test_a_run_of_version_7_keeps_its_short_guids():
    cluster = Cluster(retries=False)
    activate(cluster, 7)
    cluster.deploy(pay)
    run = cluster.start(pay.options(delay=SECOND))
    activate(cluster, 8)
    cluster.skip(2 * SECOND)
    assert run.result == f"{run.id.id}/0-1"


def test_the_next_run_with_an_id_has_other_random_values():
    cluster = Cluster(draw)
    assert len({cluster.start(draw.options(id="cart-7", if_exists="replace")).result for _ in range(3)}) == 3


def test_an_answer_to_the_form_of_a_deleted_run_does_not_reach_the_next():
    cluster = Cluster(approve)
    run = cluster.start(approve.options(id="refund"))
    (old,) = cluster.engine.get("ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=run.id), UserTaskRunList).results
    delete(cluster, run)
    run = cluster.start(approve.options(id="refund"))
    answer = CompleteUserTaskRunRequest(user_task_run_id=old.id, user_id="ada", results={"approved": to_value(True)})
    with pytest.raises(Refused, match="NOT_FOUND"):
        cluster.engine.call("CompleteUserTaskRun", answer)
    assert run.status == "RUNNING"


def test_the_retention_of_a_deleted_run_does_not_delete_the_next():
    cluster = Cluster(draw)

    @workflow(retention=SECOND)
    def brief() -> None: ...

    cluster.deploy(brief)
    delete(cluster, cluster.start(brief.options(id="cart-7")))
    run = cluster.start(draw.options(id="cart-7"))
    cluster.skip(5 * SECOND)
    assert run.status == "COMPLETED"


def test_a_returned_attempt_does_not_lengthen_the_backoff():
    cluster = Cluster(pay, retries=True)
    engine = cluster.engine
    engine.call("RunWf", pay.options(id="cart-7").request())
    for _ in range(4):
        engine.report(engine.poll("charge"), status=TASK_PENDING)
    engine.fail(engine.poll("charge"))
    (task_run,) = task_runs(cluster, cluster.run(pay, "cart-7"))
    assert task_run.attempts[-1].due_time.ToMilliseconds() == engine.now_ms + 1_000
