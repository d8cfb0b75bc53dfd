"""`konik rerun` repeats what the first start has carried."""

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import Workflow, task, task_context, workflow
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik


@task
def customer() -> str:
    return task_context().headers["customer"]


@workflow
def bill() -> str:
    return customer()


def test_the_new_run_has_the_headers(monkeypatch):
    cluster = connect(monkeypatch, Cluster(bill))
    headers = [{"name": "customer", "value": "acme"}]
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="bill", id="first", headers=headers))
    assert cluster.run(bill, konik("rerun", "first").stdout.strip()).result == "acme"


def test_a_run_that_inherits_variables_keeps_its_parent(monkeypatch):
    cluster = connect(monkeypatch, Cluster(Workflow("parent", lambda thread: None)))
    child = Workflow("child", lambda thread: None).compile()
    child.parent_wf_spec.wf_spec_name = "parent"
    cluster.engine.call("PutWfSpec", child)
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="parent", id="p"))
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="child", id="c", parent_wf_run_id={"id": "p"}))
    assert konik("rerun", "p_c").stdout.startswith("p_")
