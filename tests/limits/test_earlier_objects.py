"""The test kit checks the limits of requests, and objects from before those limits stay valid."""

from datetime import UTC, datetime

import pytest

from konik.api.pb.enums_pb2 import COMPLETED, ERROR
from konik.api.pb.ids_pb2 import ScheduledWfRunId, TaskDefId, WfRunId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, DeleteWfSpecRequest, PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import DeleteScheduledWfRunRequest, RunWfRequest, ScheduleWfRequest
from konik.api.pb.schedule_control_pb2 import BackfillScheduleRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import RequestError, workflow
from konik.statemachine.rejection import Code
from konik.testing import Cluster as Kit
from tests.engine.workshop import Cluster, compiled, value, works
from tests.limits.cost import measure
from tests.limits.examples import world

pytestmark = pytest.mark.slow

LONG = "x" * 100_000
LONG_CRON = ",".join(["0-59"] * 2_000) + " * * * *"


@workflow
def ping() -> str:
    return "pong"


def test_the_kit_refuses_a_long_cron_expression():
    with pytest.raises(RequestError, match="cron_expression has 10,007 bytes; the limit is 2,048"):
        Kit(ping, now=datetime(2027, 1, 1, tzinfo=UTC)).start(ping.every(LONG_CRON))


def from_an_earlier_log(cluster, method, request):
    assert "the limit is" in cluster.refusal(method, request).message
    (result,) = cluster.apply(cluster.command(method, request))
    assert result.code is Code.OK, result.message


def test_objects_with_longer_names_are_still_read_run_and_deleted():
    def entrypoint(thread):
        thread.declare_str(LONG)
        thread.execute("work")

    cluster = Cluster()
    cluster.put_task_def("work")
    from_an_earlier_log(cluster, "PutTaskDef", PutTaskDefRequest(name=LONG))
    from_an_earlier_log(cluster, "PutWfSpec", compiled(entrypoint, LONG))
    from_an_earlier_log(cluster, "RunWf", RunWfRequest(wf_spec_name=LONG, id=LONG))
    cluster.start("new", LONG, **{LONG: "input"})
    for id in (LONG, "new"):
        cluster.do("work")
        assert cluster.get("GetWfRun", WfRunId(id=id), WfRun).status == COMPLETED
        cluster.delete(id)
    cluster.call("DeleteWfSpec", DeleteWfSpecRequest(id=WfSpecId(name=LONG)))
    cluster.call("DeleteTaskDef", DeleteTaskDefRequest(id=TaskDefId(name=LONG)))


def test_a_schedule_with_a_longer_expression_is_still_fired_backfilled_and_deleted():
    cluster, id = Cluster(), ScheduledWfRunId(id=LONG)
    cluster.put_workflow(lambda thread: None)
    from_an_earlier_log(cluster, "ScheduleWf", ScheduleWfRequest(id=LONG, wf_spec_name="wf", cron_expression=LONG_CRON))
    cluster.wait(60)
    cluster.call("BackfillSchedule", BackfillScheduleRequest(id=id, start={"seconds": 0}, end={"seconds": 540}))
    assert cluster.get("GetScheduledWfRun", id, ScheduledWfRun).state.started == 1 + 10
    cluster.call("DeleteScheduledWfRun", DeleteScheduledWfRunRequest(id=id))


def test_a_report_beyond_a_limit_ends_its_task():
    cluster = Cluster()
    cluster.put_task_def("work")
    cluster.put_workflow(works("work"))
    cluster.start()
    task = cluster.poll("work")
    cluster.report(task, output=value("x" * 11_000_000))
    assert cluster.get("GetWfRun", WfRunId(id="run"), WfRun).status == ERROR
    assert "the limit is 10,485,760" in cluster.get("GetTaskRun", task.task_run_id, TaskRun).attempts[0].error.message


@pytest.mark.parametrize(
    ("expression", "code", "calls"),
    [
        (lambda: "0-59," * 600_000 + "0 * * * *", Code.RESOURCE_EXHAUSTED, 10_000),
        (lambda: "0-59," * 600_000 + "L * * * *", Code.INVALID_ARGUMENT, 10_000),
        (lambda: "0," * 3_500_000 + "0 * * * *", Code.RESOURCE_EXHAUSTED, 10_000),
        pytest.param(
            lambda: "0 0 1 * " + "7/2," * 1_750_000 + "8", Code.INVALID_ARGUMENT, 10_000, marks=pytest.mark.slow
        ),
        (lambda: "10 " * 2_300_000, Code.INVALID_ARGUMENT, 10_000),
        pytest.param(
            lambda: "".join(f"0/{step}," for step in range(1, 790_000)) + "0 * * * *",
            Code.RESOURCE_EXHAUSTED,
            8_000_000,
            marks=pytest.mark.slow,
        ),
    ],
    ids=["3 MB", "3 MB, invalid", "7 MB", "7 MB, invalid", "7 MB of fields", "7 MB of distinct terms"],
)
def test_an_entry_with_a_huge_cron_expression_is_applied_cheaply(expression, code, calls):
    raw = ScheduleWfRequest(wf_spec_name="wf", cron_expression=expression(), options={}).SerializeToString()
    cost = measure(world()[0], lambda meter: meter.apply("ScheduleWf", raw).code)
    assert cost.outcome is code and cost.is_within(calls, megabytes=128), cost


def test_a_backfill_parses_a_long_stored_expression_once():
    def scenario(meter):
        stored = ScheduleWfRequest(id="long", wf_spec_name="wf", cron_expression=LONG_CRON)
        meter.apply("ScheduleWf", stored.SerializeToString())
        meter.cluster.now_ms += 999 * 60_000
        backfill = BackfillScheduleRequest(id={"id": "long"}, start={"seconds": 1_000})
        return meter.send("BackfillSchedule", backfill.SerializeToString()).code

    cost = measure(world()[0], scenario)
    assert cost.outcome is Code.OK and cost.is_within(100_000, megabytes=16), cost
