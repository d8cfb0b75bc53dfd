"""The rate of a workflow's `with` block holds for each call in the block."""

import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import Limit, Rate, parallel, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine import limits, version
from konik.testing.client import EngineClient
from tests.durations import SECOND
from tests.earlier_versions import activate, sdk_of_any_version
from tests.engine import permits
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.workflows.limited_workflows import Desk

STRICT = Limit("crm", rate=Rate(3, per=SECOND))
BUCKET = Limit("crm", rate=Rate(3, per=SECOND, burst=3))
WITH_SLOTS = Limit("crm", concurrent=4, rate=Rate(3, per=SECOND))
LOCK = Limit("crm", concurrent=1, rate=Rate(3, per=SECOND))
ROWS = 12


@task
def push(row: int) -> None:
    pass


def block_for_each_call(crm):
    @workflow(name="flow")
    def flow() -> None:
        for row in parallel(range(ROWS)):
            with crm:
                push(row)

    return flow


def two_calls_in_each_block(crm):
    @workflow(name="flow")
    def flow() -> None:
        for row in parallel(range(ROWS // 2)):
            with crm:
                push(row)
                push(row)

    return flow


def branches_in_one_block(crm):
    @workflow(name="flow")
    def flow() -> None:
        with crm:
            for row in parallel(range(ROWS)):
                push(row)

    return flow


def calls_per_second(desk, seconds):
    counts = []
    for _ in range(seconds):
        counts.append(len(desk.calls) - sum(counts))
        desk.skip(SECOND)
    return counts


@pytest.mark.parametrize("crm", [STRICT, BUCKET, WITH_SLOTS, LOCK], ids=["strict", "bucket", "slots", "lock"])
@pytest.mark.parametrize("shape", [block_for_each_call, two_calls_in_each_block, branches_in_one_block])
@pytest.mark.parametrize("pause", [0 * SECOND, 10 * SECOND])
def test_the_calls_start_at_exactly_the_rate(crm, shape, pause):
    desk = Desk(flow := shape(crm))
    if pause:
        desk.pause_queue(push)
    run = desk.start(flow)
    if pause:
        desk.skip(pause)
        desk.resume_queue(push)
    assert calls_per_second(desk, 4) == [3, 3, 3, 3]
    assert run.status == "COMPLETED"
    desk.skip(2 * SECOND)
    permits.check_nothing_is_left(desk.engine.view)


def test_a_call_takes_no_slot_beside_that_of_its_block():
    desk = Desk(flow := block_for_each_call(WITH_SLOTS), holds=True)
    desk.start(flow)
    desk.skip(5 * SECOND)
    status = desk.api.limit(WITH_SLOTS)
    assert (len(desk.running), status.held, len(status.holders)) == (4, 4, 4)


def test_a_run_of_an_earlier_language_pays_once_for_its_block():
    desk = Desk()
    activate(desk, 8)
    with sdk_of_any_version():
        desk.deploy(flow := branches_in_one_block(STRICT))
    activate(desk, version.KNOWN)
    assert desk.start(flow).status == "COMPLETED"


@pytest.mark.parametrize("partitions", [1, 3])
def test_workers_that_return_get_the_calls_of_many_runs_at_the_rate(partitions):
    @workflow
    def flow() -> None:
        with STRICT:
            push(0)

    cluster = Partitioned(partitions)
    run_blocking(register_workflows(EngineClient(cluster.partitions[0]), [flow.compiled]))
    cluster.deliver()
    for number in range(ROWS):
        routed.call(cluster, "RunWf", RunWfRequest(wf_spec_name="flow", id=f"run-{number}"))
    cluster.wait(10)
    for engine in cluster.partitions:
        engine.offer(*[push.name] * ROWS, revision=limits.TASK_DEF_REVISIONS_MAX)
    cluster.deliver()
    started = []
    for _ in range(4):
        started.append(sum(len(engine.deliveries) for engine in cluster.partitions))
        cluster.wait(1)
    assert started == [3, 6, 9, 12]
    permits.check_at_rest(*(engine.view for engine in cluster.partitions))
