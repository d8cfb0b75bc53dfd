"""The calls that `lhctl` and the dashboard of LittleHorse make, sent to a real node as they send them.

Neither of the two runs here. What each of their commands and pages asks for is known, and so is what they show.
"""

import time
from collections.abc import Iterator
from typing import NamedTuple

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message
from google.protobuf.text_format import MessageToString
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse import model as lh
from littlehorse.worker import WorkerContext
from littlehorse.workflow import Workflow, WorkflowThread

from konik.server.grpc.methods import RPCS, WIRE_SERVICE
from tests.processes.client_clusters import client_cluster
from tests.processes.published_client import PublishedClient, value

pytestmark = pytest.mark.slow

TENANT = (("tenantid", "default"),) * 2
"""`lhctl` sends it with every call, and its channel adds it once more."""

LHCTL, DASHBOARD = "lhctl", "dashboard"
PAGE = 10
NOT_FOUND = grpc.StatusCode.NOT_FOUND


class Call(NamedTuple):
    tool: str
    rpc: str
    request: Message
    answer: str | grpc.StatusCode = ""
    """A part of the answer as text; or the whole, if it is a search."""


def run(id: str) -> lh.WfRunId:
    return lh.WfRunId(id=id)


def asked(run_id: str) -> lh.UserTaskRunId:
    return lh.UserTaskRunId(wf_run_id=run(run_id), user_task_guid="0-1")


def in_minutes(minutes: int) -> Timestamp:
    return Timestamp(seconds=int(time.time()) + 60 * minutes)


TIDYING = lh.BulkDeleteWfRun(
    wf_spec_name="old", earliest_start=in_minutes(-5), latest_start=in_minutes(0), wf_run_status=lh.LHStatus.COMPLETED
)
PAID, SIGNED = lh.ExternalEventDefId(name="paid"), lh.ExternalEventDefId(name="signed")
SHIPPED = lh.WorkflowEventDefId(name="shipped")
CHARGE, PACK = lh.TaskDefId(name="charge"), lh.TaskDefId(name="pack")
ORDER = lh.WfSpecId(name="order")
DEFAULT = lh.TenantId(id="default")
FIRST_TASK = lh.TaskRunId(wf_run_id=run("done"), task_guid="0-1")
FIRST_NODE = lh.NodeRunId(wf_run_id=run("done"), thread_run_number=0, position=1)
PARCEL = lh.TaskRunId(wf_run_id=run("a-large-parcel"), task_guid="0-1")
PAYMENT = lh.ExternalEventId(wf_run_id=run("done"), external_event_def_id=PAID, guid="payment")
WAITING = lh.CorrelatedEventId(key="nobody", external_event_def_id=PAID)
TEXT = lh.ReturnType(return_type=lh.TypeDefinition(primitive_type=lh.VariableType.STR))
READER = lh.ServerACLs(acls=[lh.ServerACL(resources=["ACL_WORKFLOW"], allowed_actions=["READ"])])
FORM = (lh.UserTaskField(name="verdict", type=lh.VariableType.STR),)

READING = (
    Call(LHCTL, "Whoami", Empty(), 'id { id: "anonymous" }'),
    Call(LHCTL, "GetServerVersion", Empty(), "major_version: 1 minor_version: 3"),
    Call(LHCTL, "GetLatestWfSpec", lh.GetLatestWfSpecRequest(name="order"), 'id { name: "order" }'),
    Call(LHCTL, "GetTenant", lh.TenantId(id="default"), 'id { id: "default" }'),
    Call(LHCTL, "GetTenant", lh.TenantId(id="nobody"), NOT_FOUND),
    Call(LHCTL, "GetPrincipal", lh.PrincipalId(id="anonymous"), 'id { id: "anonymous" }'),
    Call(LHCTL, "GetPrincipal", lh.PrincipalId(id="nobody"), NOT_FOUND),
    Call(LHCTL, "SearchPrincipal", lh.SearchPrincipalRequest(is_admin=True, limit=100), 'results { id: "anonymous" }'),
    Call(LHCTL, "GetVariable", lh.VariableId(wf_run_id=run("done"), name="order-id"), 'str: "done"'),
    Call(LHCTL, "ListTaskRuns", lh.ListTaskRunsRequest(wf_run_id=run("done"), limit=100), 'str: "done is charged"'),
    Call(LHCTL, "ListExternalEvents", lh.ListExternalEventsRequest(wf_run_id=run("done"), limit=100), "claimed: true"),
    Call(
        LHCTL,
        "SearchVariable",
        lh.SearchVariableRequest(wf_spec_name="order", var_name="order-id", value=value("open"), limit=100),
        'results { wf_run_id { id: "open" } name: "order-id" }',
    ),
    Call(
        LHCTL,
        "SearchNodeRun",
        lh.SearchNodeRunRequest(external_event_def=PAID, status=lh.LHStatus.RUNNING, limit=100),
        'results { wf_run_id { id: "open" } position: 2 }',
    ),
    Call(LHCTL, "CountNodeRun", lh.CountNodeRunRequest(), "value: "),
    # The dashboard, page by page. The first one sends you to a tenant.
    Call(DASHBOARD, "Whoami", Empty(), "resources: ACL_ALL_RESOURCES allowed_actions: ALL_ACTIONS"),
    Call(DASHBOARD, "SearchTenant", lh.SearchTenantRequest(), 'results { id: "default" }'),
    Call(DASHBOARD, "SearchWfSpec", lh.SearchWfSpecRequest(limit=PAGE, prefix="ord"), 'results { name: "order" }'),
    Call(DASHBOARD, "SearchTaskDef", lh.SearchTaskDefRequest(limit=PAGE, prefix="ch"), 'results { name: "charge" }'),
    Call(
        DASHBOARD,
        "SearchExternalEventDef",
        lh.SearchExternalEventDefRequest(limit=PAGE, prefix="p"),
        'results { name: "paid" }',
    ),
    Call(
        DASHBOARD,
        "SearchWorkflowEventDef",
        lh.SearchWorkflowEventDefRequest(limit=PAGE, prefix="s"),
        'results { name: "shipped" }',
    ),
    # A WfSpec.
    Call(DASHBOARD, "GetWfSpec", ORDER, 'id { name: "order" }'),
    Call(DASHBOARD, "SearchWfSpec", lh.SearchWfSpecRequest(name="order"), 'results { name: "order" }'),
    Call(
        DASHBOARD,
        "SearchWfRun",
        lh.SearchWfRunRequest(
            wf_spec_name="order",
            wf_spec_major_version=0,
            wf_spec_revision=0,
            status=lh.LHStatus.RUNNING,
            earliest_start=in_minutes(-60),
            latest_start=in_minutes(60),
            limit=PAGE,
        ),
        'results { id: "open" }',
    ),
    Call(
        DASHBOARD,
        "SearchScheduledWfRun",
        lh.SearchScheduledWfRunRequest(wf_spec_name="delivery"),
        'results { id: "every-new-year" }',
    ),
    Call(DASHBOARD, "ListWfMetrics", lh.ListWfMetricsRequest(wf_spec=ORDER, window_start=in_minutes(-90))),
    Call(DASHBOARD, "ListTaskMetrics", lh.ListTaskMetricsRequest(task_def=CHARGE, window_start=in_minutes(-90))),
    Call(LHCTL, "SearchWfMetricWindow", lh.SearchWfMetricWindowRequest(wf_spec_name="old", latest_only=True)),
    Call(LHCTL, "ListQuotaUsageMetrics", lh.ListQuotaUsageMetricsRequest(quota_id=lh.QuotaId(tenant=DEFAULT))),
    Call(LHCTL, "GetMetricWindow", lh.MetricWindowId(wf_spec_id=ORDER, window_start=in_minutes(-90)), NOT_FOUND),
    Call(DASHBOARD, "GetScheduledWfRun", lh.ScheduledWfRunId(id="every-new-year"), 'cron_expression: "0 0 1 1 *"'),
    Call(
        DASHBOARD,
        "CountNodeRun",
        lh.CountNodeRunRequest(wf_spec_filter=lh.CountNodeRunRequest.WfSpecFilter(wf_spec_name="order")),
        "value: 7",
    ),
    # A WfRun. Its NodeRuns and Variables are asked for without a limit: all of them are meant.
    Call(DASHBOARD, "GetWfRun", run("done"), 'id { id: "done" } wf_spec_id { name: "order" } status: COMPLETED'),
    Call(DASHBOARD, "ListNodeRuns", lh.ListNodeRunsRequest(wf_run_id=run("done")), 'node_name: "3-exit-EXIT"'),
    Call(DASHBOARD, "ListVariables", lh.ListVariablesRequest(wf_run_id=run("done")), '"amount" } value { int: 7 }'),
    Call(DASHBOARD, "GetNodeRun", FIRST_NODE, 'node_name: "1-charge-TASK"'),
    Call(DASHBOARD, "GetTaskRun", FIRST_TASK, 'str: "done is charged"'),
    Call(DASHBOARD, "GetExternalEvent", PAYMENT, "content { int: 7 }"),
    Call(DASHBOARD, "SearchWfRun", lh.SearchWfRunRequest(parent_wf_run_id=run("done"))),
    Call(
        DASHBOARD, "GetInactiveThreadRun", lh.InactiveThreadRunId(wf_run_id=run("done"), thread_run_number=1), NOT_FOUND
    ),
    # A TaskDef, with its workers and its queue.
    Call(DASHBOARD, "GetTaskDef", CHARGE, 'id { name: "charge" }'),
    Call(
        DASHBOARD,
        "SearchTaskRun",
        lh.SearchTaskRunRequest(task_def_name="pack", status=lh.TaskStatus.TASK_SCHEDULED, limit=PAGE),
        'results { wf_run_id { id: "parcel" } task_guid: "0-1" }',
    ),
    Call(DASHBOARD, "GetTaskWorkerGroup", CHARGE, "latest_heartbeat"),
    Call(DASHBOARD, "GetTaskWorkerGroup", PACK, NOT_FOUND),
    Call(
        DASHBOARD,
        "CountTaskRun",
        lh.CountTaskRunRequest(task_def_name="pack", status=lh.TaskStatus.TASK_SCHEDULED),
        "value: 1",
    ),
    Call(DASHBOARD, "SearchWfSpec", lh.SearchWfSpecRequest(task_def_name="charge"), 'results { name: "order" }'),
    # An ExternalEventDef. By an accident of the page, a NodeRun is asked for with the id of an event.
    Call(DASHBOARD, "GetExternalEventDef", PAID, 'id { name: "paid" }'),
    Call(
        DASHBOARD,
        "SearchExternalEvent",
        lh.SearchExternalEventRequest(external_event_def_id=PAID, limit=PAGE),
        'results { wf_run_id { id: "done" } external_event_def_id { name: "paid" } guid: "payment" }',
    ),
    Call(DASHBOARD, "GetNodeRun", lh.NodeRunId(wf_run_id=run("done")), 'node_name: "0-entrypoint-ENTRYPOINT"'),
    Call(
        DASHBOARD,
        "SearchCorrelatedEvent",
        lh.SearchCorrelatedEventRequest(external_event_def_id=PAID, limit=PAGE),
        'results { key: "nobody" external_event_def_id { name: "paid" } }',
    ),
    Call(DASHBOARD, "GetCorrelatedEvent", WAITING, "content { int: 7 }"),
    # A UserTaskDef.
    Call(DASHBOARD, "GetLatestUserTaskDef", lh.GetLatestUserTaskDefRequest(name="review"), 'name: "review"'),
    Call(DASHBOARD, "GetUserTaskDef", lh.UserTaskDefId(name="review"), 'name: "review"'),
    Call(
        DASHBOARD,
        "SearchUserTaskDef",
        lh.SearchUserTaskDefRequest(limit=PAGE, prefix="r"),
        'results { name: "review" }',
    ),
    Call(
        DASHBOARD,
        "SearchUserTaskRun",
        lh.SearchUserTaskRunRequest(user_task_def_name="review", user_id="ada", limit=PAGE),
        'results { wf_run_id { id: "a-review" } user_task_guid: "0-1" }',
    ),
    Call(DASHBOARD, "GetUserTaskRun", asked("a-review"), 'user_id: "ada"'),
    Call(LHCTL, "ListUserTaskRuns", lh.ListUserTaskRunRequest(wf_run_id=run("a-review"), limit=100), 'user_id: "ada"'),
    # A WorkflowEventDef.
    Call(DASHBOARD, "GetWorkflowEventDef", SHIPPED, 'id { name: "shipped" }'),
    Call(
        DASHBOARD,
        "SearchWorkflowEvent",
        lh.SearchWorkflowEventRequest(workflow_event_def_id=SHIPPED, limit=PAGE),
        'results { wf_run_id { id: "a-shipment" } workflow_event_def_id { name: "shipped" } }',
    ),
    Call(
        DASHBOARD,
        "GetWorkflowEvent",
        lh.WorkflowEventId(wf_run_id=run("a-shipment"), workflow_event_def_id=SHIPPED),
        'str: "by sea"',
    ),
    Call(
        LHCTL,
        "ListWorkflowEvents",
        lh.ListWorkflowEventsRequest(wf_run_id=run("a-shipment"), limit=100),
        'str: "by sea"',
    ),
    # A StructDef, and what a worker has kept of its work.
    Call(DASHBOARD, "SearchStructDef", lh.SearchStructDefRequest(limit=PAGE, prefix="ca"), 'results { name: "car" }'),
    Call(DASHBOARD, "GetStructDef", lh.StructDefId(name="car"), 'id { name: "car" }'),
    Call(DASHBOARD, "GetTaskRun", PARCEL, 'output { str: "half of it, and the other half" }'),
    Call(DASHBOARD, "GetCheckpoint", lh.CheckpointId(task_run=PARCEL), 'value { str: "half of it" }'),
    Call(LHCTL, "GetWorkflowMigrationPlan", lh.WorkflowMigrationPlanId(name="moving"), 'name: "moving"'),
)


def signature(wf: WorkflowThread) -> None:
    wf.wait_for_event("signed")


def packed(wf: WorkflowThread) -> None:
    signature(wf)
    wf.execute("pack")


def plan(name: str) -> lh.PutWorkflowMigrationPlanRequest:
    """Runs of `moving` that wait for their signature go on with a version that packs."""
    request = lh.PutWorkflowMigrationPlanRequest(name=name, old_wfSpec=lh.WfSpecId(name="moving"), revision=1)
    thread, node = request.thread_migrations["entrypoint"], "1-signed-EXTERNAL_EVENT"
    thread.new_thread_name, thread.node_migrations[node].new_node_name = "entrypoint", node
    return request


WRITING = (
    Call(LHCTL, "PutWfSpec", Workflow("new", signature).compile(), 'id { name: "new" }'),
    Call(LHCTL, "RunWf", lh.RunWfRequest(wf_spec_name="draft"), "status: RUNNING"),
    Call(LHCTL, "StopWfRun", lh.StopWfRunRequest(wf_run_id=run("a-halted-draft"))),
    Call(LHCTL, "ResumeWfRun", lh.ResumeWfRunRequest(wf_run_id=run("a-halted-draft"))),
    Call(
        LHCTL, "RescueThreadRun", lh.RescueThreadRunRequest(wf_run_id=run("open")), grpc.StatusCode.FAILED_PRECONDITION
    ),
    Call(
        LHCTL,
        "PutExternalEvent",
        lh.PutExternalEventRequest(wf_run_id=run("a-draft"), external_event_def_id=SIGNED, content=value("yes")),
        "claimed: true",
    ),
    Call(
        LHCTL,
        "PutCorrelatedEvent",
        lh.PutCorrelatedEventRequest(key="x", external_event_def_id=SIGNED),
        'id { key: "x"',
    ),
    Call(LHCTL, "PutWorkflowEventDef", lh.PutWorkflowEventDefRequest(name="new", content_type=TEXT), "STR"),
    Call(LHCTL, "PutTaskDef", lh.PutTaskDefRequest(name="new"), 'id { name: "new" }'),
    Call(LHCTL, "PutExternalEventDef", lh.PutExternalEventDefRequest(name="new"), 'id { name: "new" }'),
    Call(LHCTL, "PutQuota", lh.PutQuotaRequest(tenant=DEFAULT, write_requests_per_second=100_000), "100000"),
    Call(LHCTL, "GetQuota", lh.QuotaId(tenant=DEFAULT), "write_requests_per_second: 100000"),
    Call(LHCTL, "SearchQuota", lh.SearchQuotaRequest(), 'results { tenant { id: "default" } }'),
    Call(LHCTL, "DeleteQuota", lh.DeleteQuotaRequest(id=lh.QuotaId(tenant=DEFAULT))),
    Call(LHCTL, "PutTenant", lh.PutTenantRequest(id="default"), 'id { id: "default" }'),
    Call(
        LHCTL,
        "PutPrincipal",
        lh.PutPrincipalRequest(id="ada", per_tenant_acls={"default": READER}),
        "resources: ACL_WORKFLOW allowed_actions: READ",
    ),
    Call(LHCTL, "DeletePrincipal", lh.DeletePrincipalRequest(id=lh.PrincipalId(id="old"))),
    Call(
        LHCTL,
        "ScheduleWf",
        lh.ScheduleWfRequest(id="new", wf_spec_name="draft", cron_expression="0 0 1 1 *"),
        'id { id: "new" }',
    ),
    Call(LHCTL, "CreateBulkJob", lh.CreateBulkJobRequest(id="tidy", bulk_delete_wf_run=TIDYING), 'id: "tidy"'),
    Call(LHCTL, "GetBulkJob", lh.GetBulkJobRequest(id=lh.BulkJobId(id="tidy")), 'wf_spec_name: "old"'),
    Call(LHCTL, "SearchBulkJob", lh.SearchBulkJobRequest(), 'results { id: "tidy" }'),
    Call(LHCTL, "DeleteBulkJob", lh.DeleteBulkJobRequest(id=lh.BulkJobId(id="unknown")), NOT_FOUND),
    Call(LHCTL, "DeleteScheduledWfRun", lh.DeleteScheduledWfRunRequest(id=lh.ScheduledWfRunId(id="old"))),
    Call(LHCTL, "PutWorkflowMigrationPlan", plan("new"), 'name: "new"'),
    Call(
        LHCTL,
        "ApplyWorkflowMigrationPlan",
        lh.ApplyWorkflowMigrationPlanRequest(id=lh.WorkflowMigrationPlanId(name="moving"), wfRun_id=run("a-mover")),
        "revision: 1",
    ),
    Call(
        LHCTL,
        "DeleteWorkflowMigrationPlan",
        lh.DeleteWorkflowMigrationPlanRequest(id=lh.WorkflowMigrationPlanId(name="old")),
    ),
    Call(LHCTL, "PutUserTaskDef", lh.PutUserTaskDefRequest(name="new", fields=FORM), 'name: "new"'),
    Call(
        LHCTL,
        "AssignUserTaskRun",
        lh.AssignUserTaskRunRequest(user_task_run_id=asked("form-1"), user_id="bob", override_claim=True),
    ),
    Call(
        LHCTL,
        "CompleteUserTaskRun",
        lh.CompleteUserTaskRunRequest(
            user_task_run_id=asked("form-2"), user_id="ada", results={"verdict": value("yes")}
        ),
    ),
    Call(LHCTL, "CancelUserTaskRun", lh.CancelUserTaskRunRequest(user_task_run_id=asked("form-3"))),
    Call(
        LHCTL,
        "SaveUserTaskRunProgress",
        lh.SaveUserTaskRunProgressRequest(
            user_task_run_id=asked("form-4"), user_id="ada", results={"verdict": value("perhaps")}
        ),
        'str: "perhaps"',
    ),
    Call(
        LHCTL,
        "PutUserTaskRunComment",
        lh.PutUserTaskRunCommentRequest(user_task_run_id=asked("form-4"), user_id="ada", comment="Why?"),
        'comment: "Why?"',
    ),
    Call(
        LHCTL,
        "EditUserTaskRunComment",
        lh.EditUserTaskRunCommentRequest(
            user_task_run_id=asked("form-5"), user_comment_id=1, user_id="ada", comment="Why not?"
        ),
        'comment: "Why not?"',
    ),
    Call(
        LHCTL,
        "DeleteUserTaskRunComment",
        lh.DeleteUserTaskRunCommentRequest(user_task_run_id=asked("form-6"), user_comment_id=1, user_id="ada"),
    ),
    Call(LHCTL, "DeleteStructDef", lh.DeleteStructDefRequest(id=lh.StructDefId(name="old"))),
    Call(LHCTL, "DeleteUserTaskDef", lh.DeleteUserTaskDefRequest(id=lh.UserTaskDefId(name="old"))),
    Call(LHCTL, "DeleteWfRun", lh.DeleteWfRunRequest(id=run("an-old-draft"))),
    Call(LHCTL, "DeleteWfSpec", lh.DeleteWfSpecRequest(id=lh.WfSpecId(name="old"))),
    Call(LHCTL, "DeleteTaskDef", lh.DeleteTaskDefRequest(id=lh.TaskDefId(name="old"))),
    Call(LHCTL, "DeleteExternalEventDef", lh.DeleteExternalEventDefRequest(id=lh.ExternalEventDefId(name="old"))),
    Call(LHCTL, "DeleteWorkflowEventDef", lh.DeleteWorkflowEventDefRequest(id=lh.WorkflowEventDefId(name="old"))),
    Call(
        LHCTL,
        "DeleteCorrelatedEvent",
        lh.DeleteCorrelatedEventRequest(id=lh.CorrelatedEventId(key="old", external_event_def_id=SIGNED)),
    ),
)

OF_OTHERS = (
    "PollTask RegisterTaskWorker ReportTask PutCheckpoint AwaitWorkflowEvent PutStructDef ValidateStructDefEvolution "
    "MigrateWfSpec SearchWorkflowMigrationPlan GetTaskDefMetricsWindow GetWfSpecMetricsWindow"
)
"""What neither of them calls."""


def order(wf: WorkflowThread) -> None:
    id, amount = wf.declare_str("order-id").searchable().required(), wf.declare_int("amount")
    wf.execute("charge", id)
    amount.assign(wf.wait_for_event("paid", correlation_id=id))


async def charge(id: str) -> str:
    return f"{id} is charged"


async def wrap(context: WorkerContext) -> str:
    """The first attempt fails when half of the work is done, which the second one does not do again."""
    half = await context.execute_and_checkpoint(lambda _: "half of it")
    assert context.attempt_number > 0, "no paper left"
    return f"{half}, and the other half"


@pytest.fixture(scope="module")
def stub(tmp_path_factory: pytest.TempPathFactory) -> Iterator[lh.LittleHorseStub]:
    """Of a node with one order that is done, one that waits for its payment, and a parcel that nobody packs."""
    with client_cluster(tmp_path_factory.mktemp("cluster"), size=1) as cluster:
        (address,) = cluster.bootstrap().addresses
        with PublishedClient(address) as client, grpc.insecure_channel(address) as channel:
            define(client)
            start(client)
            yield lh.LittleHorseStub(channel)


def define(client: PublishedClient) -> None:
    client.work(charge, "charge")
    client.work(wrap, "wrap")
    for name in ("pack", "old"):
        client.put_task_def(name)
    for name in ("car", "old"):
        client.stub.PutStructDef(lh.PutStructDefRequest(name=name, struct_def=lh.InlineStructDef()))
    for name in ("paid", "signed", "old"):
        correlated = lh.CorrelatedEventConfig()
        client.stub.PutExternalEventDef(lh.PutExternalEventDefRequest(name=name, correlated_event_config=correlated))
    for name in ("shipped", "old"):
        client.stub.PutWorkflowEventDef(lh.PutWorkflowEventDefRequest(name=name, content_type=TEXT))
    client.deploy("order", order)
    client.deploy("delivery", lambda wf: wf.execute("pack"))
    client.deploy("wrapping", lambda wf: wf.execute("wrap", retries=1))
    client.deploy("shipment", lambda wf: wf.throw_event("shipped", "by sea"))
    for name in ("draft", "moving", "old"):
        client.deploy(name, signature)
    for name in ("review", "form", "old"):
        client.stub.PutUserTaskDef(lh.PutUserTaskDefRequest(name=name, fields=FORM))
    for name in ("review", "form"):
        client.deploy(name, lambda wf, name=name: wf.assign_user_task(name, user_id="ada"))


def start(client: PublishedClient) -> None:
    for id in ("done", "open"):
        client.arrived(client.run("order", id, order_id=id), 2)
    client.run("delivery", "parcel")
    client.ended(client.run("wrapping", "a-large-parcel"))
    for id in ("a-draft", "a-halted-draft", "an-old-draft"):
        client.run("draft", id)
    client.run("shipment", "a-shipment")
    for id, name in (("every-new-year", "delivery"), ("old", "draft")):
        client.stub.ScheduleWf(lh.ScheduleWfRequest(id=id, wf_spec_name=name, cron_expression="0 0 1 1 *"))
    client.stub.PutPrincipal(lh.PutPrincipalRequest(id="old"))
    client.run("moving", "a-mover")
    client.deploy("moving", packed)
    for name in ("moving", "old"):
        client.stub.PutWorkflowMigrationPlan(plan(name))
    client.run("review", "a-review")
    for number in range(1, 7):
        client.run("form", f"form-{number}")
        comment = lh.PutUserTaskRunCommentRequest(
            user_task_run_id=asked(f"form-{number}"), user_id="ada", comment="Who?"
        )
        client.stub.PutUserTaskRunComment(comment)
    client.stub.PutExternalEvent(
        lh.PutExternalEventRequest(wf_run_id=run("done"), external_event_def_id=PAID, guid="payment", content=value(7))
    )
    for event_def, key in ((PAID, "nobody"), (SIGNED, "old")):
        client.stub.PutCorrelatedEvent(
            lh.PutCorrelatedEventRequest(key=key, external_event_def_id=event_def, content=value(7))
        )


def answer(stub: lh.LittleHorseStub, rpc: str, request: Message) -> str | grpc.StatusCode:
    try:
        found = getattr(stub, rpc)(request, metadata=TENANT)
    except grpc.RpcError as error:
        return error.code()
    return MessageToString(found, as_one_line=True)


@pytest.fixture(scope="module")
def answers(stub: lh.LittleHorseStub) -> list[str | grpc.StatusCode]:
    """The calls depend on each other, so they are made in this order, whichever tests are selected."""
    return [answer(stub, call.rpc, call.request) for call in READING + WRITING]


@pytest.mark.parametrize(
    ("number", "call"),
    [pytest.param(number, call, id=f"{call.tool}-{call.rpc}") for number, call in enumerate(READING + WRITING)],
)
def test_what_they_ask_for_is_answered(answers: list[str | grpc.StatusCode], number: int, call: Call) -> None:
    found = answers[number]
    if isinstance(call.answer, grpc.StatusCode) or call.rpc.startswith("Search"):
        assert found == call.answer
    else:
        assert isinstance(found, str) and call.answer in found


def test_no_call_of_theirs_is_forgotten() -> None:
    known = {call.rpc for call in READING + WRITING} | set(OF_OTHERS.split())
    assert known == {rpc.name for rpc in RPCS.values() if rpc.service == WIRE_SERVICE}
