"""A permission for one thing does not reach another one that a request only happens to touch."""

from typing import Any

import pytest

from konik.api.pb.bulk_job_pb2 import CreateBulkJobRequest
from konik.api.pb.ids_pb2 import MetricWindowId
from konik.api.pb.metrics_pb2 import MetricWindow
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.security_pb2 import ACL_TASK, ALL_ACTIONS, PutPrincipalRequest, ServerACL, ServerACLs
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.bulk_deletions import deletion, ends_at_once
from tests.engine.workshop import Cluster, compiled
from tests.security.principals import go_on_as_clerk

WITH_IDS = {
    "ScheduleWf": lambda id, name: ScheduleWfRequest(id=id, wf_spec_name=name, cron_expression="0 0 * * *"),
    "CreateBulkJob": lambda id, name: CreateBulkJobRequest(id=id, bulk_delete_wf_run=deletion(name)),
}


@pytest.mark.parametrize("method", WITH_IDS)
def test_an_id_does_not_lead_to_what_belongs_to_another_workflow(cluster: Cluster, method: str) -> None:
    request = WITH_IDS[method]
    for name in ("mine", "payroll"):
        cluster.call("PutWfSpec", compiled(ends_at_once, name))
        cluster.call(method, request(f"of-{name}", name))
    go_on_as_clerk(cluster, name="mine")
    assert cluster.answer(method, request("of-mine", "mine")).code is Code.OK
    assert cluster.answer(method, request("of-payroll", "mine")).code is Code.PERMISSION_DENIED


@pytest.mark.parametrize("id", [{"quota_id": {"tenant": {"id": "default"}}}, {"metric_type": "QUOTA_USAGE_METRIC"}])
def test_the_window_of_a_quota_is_for_those_who_may_read_quotas(cluster: Cluster, id: Any) -> None:
    go_on_as_clerk(cluster)
    with pytest.raises(Refused, match="Missing permissions .*ACL_QUOTA"):
        cluster.get("GetMetricWindow", MetricWindowId(**id), MetricWindow)


@pytest.mark.parametrize(
    ("names", "code"),
    [({}, Code.OK), ({"name": "work"}, Code.PERMISSION_DENIED), ({"prefix": "w"}, Code.PERMISSION_DENIED)],
)
def test_an_empty_report_needs_the_permission_for_all_tasks(cluster: Cluster, names: Any, code: Code) -> None:
    """A Work stream relies on this when it authorises all reports of a message at once."""
    acl = ServerACL(resources=[ACL_TASK], allowed_actions=[ALL_ACTIONS], **names)
    cluster.call("PutPrincipal", PutPrincipalRequest(id="worker", global_acls=ServerACLs(acls=[acl])))
    assert cluster.answer("ReportTask", ReportTaskRun(), principal="worker").code is code
