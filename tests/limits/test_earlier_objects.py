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
from konik.sdk import workflow
from konik.statemachine.rejection import Code
from konik.testing import Cluster as Kit
from konik.testing.engine import Refused
from tests.engine.workshop import Cluster, compiled, value, works

LONG = "x" * 100_000
LONG_CRON = ",".join(["0-59"] * 2_000) + " * * * *"


@workflow
def ping() -> str:
    return "pong"


def test_the_kit_refuses_a_long_cron_expression():
    with pytest.raises(Refused, match="cron_expression has 10,007 bytes; the limit is 2,048"):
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
    cluster.report(task, output=value("x" * 5_000_000))
    assert cluster.get("GetWfRun", WfRunId(id="run"), WfRun).status == ERROR
    assert "the limit is 1,047,000" in cluster.get("GetTaskRun", task.task_run_id, TaskRun).attempts[0].error.message
