"""Two versions of a builder workflow, and the requests that migrate its runs."""

from typing import Any

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.ids_pb2 import WfRunId, WfSpecId, WorkflowMigrationPlanId
from konik.api.pb.metadata_requests_pb2 import (
    ApplyWorkflowMigrationPlanRequest,
    MigrateWfSpecRequest,
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from tests.engine.workshop import Cluster, value

WAIT = "1-paid-EXTERNAL_EVENT"


def waiting(thread: WorkflowThread) -> None:
    thread.wait_for_event("paid")
    thread.execute("old")


def working(thread: WorkflowThread) -> None:
    thread.declare_str("note", default_value="none")
    thread.execute("new")


@pytest.fixture
def shop(cluster: Cluster) -> Cluster:
    """Version 0.0 waits for an event, 0.1 does a task instead."""
    cluster.put_event_def("paid")
    for name in ("old", "new"):
        cluster.put_task_def(name)
    cluster.put_workflow(waiting)
    cluster.start()
    cluster.put_workflow(working)
    return cluster


def plan(name: str = "plan", revision: int = 1, **nodes: str) -> PutWorkflowMigrationPlanRequest:
    """From 0.0 to that revision, for the entrypoint."""
    request = PutWorkflowMigrationPlanRequest(name=name, old_wfSpec=WfSpecId(name="wf"), revision=revision)
    way = request.thread_migrations["entrypoint"]
    way.new_thread_name = "entrypoint"
    for old, new in (nodes or {WAIT: "1-new-TASK"}).items():
        way.node_migrations[old].new_node_name = new
    return request


def apply(cluster: Cluster, to: str = "run", by: str = "plan", **variables: Any) -> WfRun:
    request = ApplyWorkflowMigrationPlanRequest(id=WorkflowMigrationPlanId(name=by), wfRun_id=WfRunId(id=to))
    for name, of in variables.items():
        assignment = request.migration_vars_by_thread["entrypoint"].var_assignment_by_var_name[name]
        assignment.literal_value.CopyFrom(value(of))
    run: WfRun = cluster.call("ApplyWorkflowMigrationPlan", request, WfRun)
    return run


def found(cluster: Cluster, **wanted: Any) -> list[str]:
    request = SearchWfRunRequest(wf_spec_name="wf", wf_spec_major_version=0, **wanted)
    return [id.id for id in cluster.get("SearchWfRun", request, WfRunIdList).results]


def migrate_all(cluster: Cluster, revision: int = 1, to: str = "1-new-TASK") -> WfSpec:
    request = MigrateWfSpecRequest(old_wf_spec=WfSpecId(name="wf"))
    request.migration.new_revision = revision
    way = request.migration.thread_spec_migrations["entrypoint"]
    way.new_thread_spec_name = "entrypoint"
    way.node_migrations[WAIT].new_node_name = to
    spec: WfSpec = cluster.call("MigrateWfSpec", request, WfSpec)
    return spec
