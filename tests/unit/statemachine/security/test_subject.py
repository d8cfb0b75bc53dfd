"""Which name each call is about: ACLs for single names are held against it."""

from typing import Any

import pytest
from google.protobuf.message import Message

from konik.api.pb.bulk_job_pb2 import BulkDeleteWfRun, BulkJob
from konik.api.pb.ids_pb2 import (
    BulkJobId,
    CorrelatedEventId,
    ExternalEventDefId,
    ExternalEventId,
    NodeRunId,
    PrincipalId,
    QuotaId,
    ScheduledWfRunId,
    StructDefId,
    TaskDefId,
    TaskRunId,
    TenantId,
    UserTaskDefId,
    UserTaskRunId,
    VariableId,
    WfRunId,
    WfSpecId,
    WorkflowEventDefId,
    WorkflowMigrationPlanId,
)
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.security.subject import name_of
from konik.statemachine.storage import tables

RUN = WfRunId(id="run")
TASK = TaskRunId(wf_run_id=RUN, task_guid="0-1")
USER_TASK = UserTaskRunId(wf_run_id=RUN, user_task_guid="0-2")
SCHEDULE = ScheduledWfRunId(id="daily")
JOB = BulkJobId(id="tidy-up")
PLAN = WorkflowMigrationPlanId(name="to-v2")
NORTH = TenantId(id="north")
PAID = ExternalEventDefId(name="paid")

OF_WF_SPECS: dict[str, dict[str, Any]] = {
    "PutWfSpec": {"name": "order"},
    "DeleteWfSpec": {"id": WfSpecId(name="order")},
    "GetWorkflowSchema": {"name": "order"},
    "GetWfSpec": {"name": "order"},
    "GetLatestWfSpec": {"name": "order"},
    "SearchWfSpec": {"name": "order"},
    "RunWf": {"wf_spec_name": "order", "id": "run"},
    "DeleteWfRun": {"id": RUN},
    "StopWfRun": {"wf_run_id": RUN},
    "ResumeWfRun": {"wf_run_id": RUN},
    "AbortWfRun": {"wf_run_id": RUN},
    "TerminateWfRun": {"wf_run_id": RUN},
    "RescueThreadRun": {"wf_run_id": RUN},
    "FailWfRun": {"wf_run_id": RUN},
    "RepairWfRun": {"wf_run_id": RUN},
    "GetVariablesAtStep": {"wf_run_id": RUN},
    "EraseWfRun": {"wf_run_id": RUN},
    "RetryCompensations": {"wf_run_id": RUN},
    "GetInactiveThreadRun": {"wf_run_id": RUN, "thread_run_number": 1},
    "AwaitWorkflowEvent": {"wf_run_id": RUN},
    "AwaitWorkflowEvents": {"wf_run_id": RUN},
    "AwaitWfRun": {"id": "run"},
    "ConvertInputs": {"wf_spec_name": "order"},
    "GetOutcome": {"wf_run_id": RUN},
    "AwaitReply": {"wf_run_id": RUN, "external_event_def_id": PAID},
    "CountRecentRuns": {"wf_spec_name": "order"},
    "GetStepTimes": {"wf_spec_name": "order"},
    "CountSteps": {"wf_spec_id": WfSpecId(name="order")},
    "PutSwitchRule": {"wf_spec_id": WfSpecId(name="order")},
    "MigrateWfRuns": {"migrate": {"wf_spec_id": WfSpecId(name="order")}},
    "PreviewMigration": {"migrate": {"wf_spec_id": WfSpecId(name="order")}},
    "ListIncidents": {"wf_spec_name": "order"},
    "PutRetention": {"wf_spec_name": "order"},
    "GetRetention": {"wf_spec_name": "order"},
    "ListRetentionChanges": {"operation": {"wf_spec_name": "order"}},
    "ListIncidentRuns": {"wf_spec_name": "order"},
    "ListCalls": {"queues": {"task": "order"}},
    "PauseQueues": {"queues": {"task": "order"}},
    "ResolveIncident": {"wf_spec_name": "order"},
    "ControlWfRuns": {"selections": [{"wf_spec_name": "order"}]},
    "CountNodeRun": {"wf_spec_filter": {"wf_spec_name": "order"}},
    "ScheduleWf": {"wf_spec_name": "order", "id": "daily"},
    "DeleteScheduledWfRun": {"id": SCHEDULE},
    "GetScheduledWfRun": {"id": "daily"},
    "PauseSchedule": {"id": "daily"},
    "ResumeSchedule": {"id": "daily"},
    "TriggerSchedule": {"id": "daily"},
    "CancelBackfill": {"id": "daily"},
    "BackfillSchedule": {"id": SCHEDULE},
    "RefreshTimeZone": {"id": SCHEDULE},
    "EditSchedule": {"id": SCHEDULE},
    "SearchScheduledWfRun": {"wf_spec_name": "order"},
    "PutWorkflowMigrationPlan": {"name": "to-v2", "old_wfSpec": WfSpecId(name="order")},
    "DeleteWorkflowMigrationPlan": {"id": PLAN},
    "GetWorkflowMigrationPlan": {"name": "to-v2"},
    "SearchWorkflowMigrationPlan": {"wf_spec_name": "order"},
    "ApplyWorkflowMigrationPlan": {"id": PLAN, "wfRun_id": RUN},
    "GetWfRun": {"id": "run"},
    "GetOwnRun": {"id": "run"},
    **dict.fromkeys(
        ("GetStartForm", "StartOwnRun", "SendOwnRequest", "AnswerOwnForm", "CheckOwnUpload"), {"wf_spec_name": "order"}
    ),
    "SearchWfRun": {"wf_spec_name": "order"},
    "ListRunRows": {"search": {"wf_spec_name": "order"}},
    "ListRuns": {"wf_spec_name": "order"},
    "ListSchedules": {"wf_spec_name": "order"},
    "GetNodeRun": {"wf_run_id": RUN},
    "ReadStream": {"wf_run_id": RUN},
    "GetStreamAddress": {"wf_run_id": RUN},
    "ListClaims": {"wf_run_id": RUN},
    "ListNodeRuns": {"wf_run_id": RUN},
    "ListRunActions": {"wf_run_id": RUN},
    "ListThreadRuns": {"wf_run_id": RUN},
    "ListVisits": {"wf_run_id": RUN},
    "GetTaskRun": {"wf_run_id": RUN, "task_guid": "0-1"},
    "GetVariable": {"wf_run_id": RUN, "name": "n"},
    "ListVariables": {"wf_run_id": RUN},
    "SearchVariable": {"wf_spec_name": "order", "var_name": "n"},
    "CreateBulkJob": {"bulk_delete_wf_run": {"wf_spec_name": "order"}},
    "GetBulkJob": {"id": JOB},
    "CancelBulkJob": {"id": JOB.id},
    "DeleteBulkJob": {"id": JOB},
    "MigrateWfSpec": {"old_wf_spec": WfSpecId(name="order")},
    "GetWfSpecMetricsWindow": {"wf_spec_id": WfSpecId(name="order")},
    "ListWfMetrics": {"wf_spec": WfSpecId(name="order")},
    "GetMetricWindow": {"wf_spec_id": WfSpecId(name="order")},
    "SearchWfMetricWindow": {"wf_spec_name": "order"},
}
OF_TASK_DEFS: dict[str, dict[str, Any]] = {
    "PutTaskDef": {"name": "charge"},
    "PutStandaloneTask": {"task": {"task_def_id": TaskDefId(name="charge")}},
    "DeleteTaskDef": {"id": TaskDefId(name="charge")},
    "GetTaskDef": {"name": "charge"},
    "GetTaskTimes": {"name": "charge"},
    "SearchTaskRun": {"task_def_name": "charge"},
    "CountTaskRun": {"task_def_name": "charge"},
    "PollTask": {"task_def_id": TaskDefId(name="charge")},
    "ReportTask": {"task_run_id": TASK},
    "CompleteTask": {"report": {"task_run_id": TASK}},
    **dict.fromkeys(("RenewLease", "ConvertCall", "ConvertReport", "ListCallFiles"), {"task_run_id": TASK}),
    **dict.fromkeys(("PutCheckpoint", "SupplyResult"), {"task_run_id": TASK}),
    "AcquireTaskPermit": {"id": {"task_run_id": TASK}},
    "AwaitTaskPermit": {"task_run_id": TASK},
    "ReleaseTaskPermit": {"id": {"task_run_id": TASK}},
    "GetCheckpoint": {"task_run": TASK},
    "RegisterTaskWorker": {"task_def_id": TaskDefId(name="charge")},
    "GetTaskWorkerGroup": {"name": "charge"},
}
OF_USER_TASK_DEFS: dict[str, dict[str, Any]] = {
    "PutUserTaskDef": {"name": "approve"},
    "DeleteUserTaskDef": {"id": UserTaskDefId(name="approve")},
    "GetUserTaskDef": {"name": "approve"},
    "GetLatestUserTaskDef": {"name": "approve"},
    "SearchUserTaskDef": {"name": "approve"},
    "GetUserTaskRun": {"wf_run_id": RUN, "user_task_guid": "0-2"},
    "SearchUserTaskRun": {"user_task_def_name": "approve"},
    "ConvertAnswer": {"user_task_run_id": USER_TASK},
    "GetForm": {"user_task_run_id": USER_TASK},
    "AssignUserTaskRun": {"user_task_run_id": USER_TASK},
    "CompleteUserTaskRun": {"user_task_run_id": USER_TASK},
    "CancelUserTaskRun": {"user_task_run_id": USER_TASK},
    "SaveUserTaskRunProgress": {"user_task_run_id": USER_TASK},
    "PutUserTaskRunComment": {"user_task_run_id": USER_TASK},
    "EditUserTaskRunComment": {"user_task_run_id": USER_TASK},
    "DeleteUserTaskRunComment": {"user_task_run_id": USER_TASK},
}
OF_EXTERNAL_EVENT_DEFS: dict[str, dict[str, Any]] = {
    "PutExternalEventDef": {"name": "paid"},
    "DeleteExternalEventDef": {"id": PAID},
    "GetExternalEventDef": {"name": "paid"},
    "PutExternalEvent": {"external_event_def_id": PAID, "wf_run_id": RUN},
    "ConvertEvent": {"external_event_def_id": PAID},
    "CheckEvent": {"external_event_def_id": PAID},
    "PutRequest": {"external_event_def_id": PAID, "wf_run_id": RUN},
    "GetExternalEvent": {"external_event_def_id": PAID, "wf_run_id": RUN},
    "SearchExternalEvent": {"external_event_def_id": PAID},
    "PutCorrelatedEvent": {"external_event_def_id": PAID, "key": "k"},
    "DeleteCorrelatedEvent": {"id": CorrelatedEventId(external_event_def_id=PAID, key="k")},
    "GetCorrelatedEvent": {"external_event_def_id": PAID, "key": "k"},
    "SearchCorrelatedEvent": {"external_event_def_id": PAID},
}
OF_WORKFLOW_EVENT_DEFS: dict[str, dict[str, Any]] = {
    "PutWorkflowEventDef": {"name": "shipped"},
    "DeleteWorkflowEventDef": {"id": WorkflowEventDefId(name="shipped")},
    "GetWorkflowEventDef": {"name": "shipped"},
    "GetWorkflowEvent": {"wf_run_id": RUN, "workflow_event_def_id": WorkflowEventDefId(name="shipped")},
    "SearchWorkflowEvent": {"workflow_event_def_id": WorkflowEventDefId(name="shipped")},
}
OF_STRUCT_DEFS: dict[str, dict[str, Any]] = {
    "PutStructDef": {"name": "address"},
    "DeleteStructDef": {"id": StructDefId(name="address")},
    "GetStructDef": {"name": "address"},
    "SearchStructDef": {"name": "address"},
    "ValidateStructDefEvolution": {"struct_def_id": StructDefId(name="address")},
}
OF_LIMITS: dict[str, dict[str, Any]] = {
    **{
        method: {"name": "crm"}
        for method in ("PutLimit", "OverrideLimit", "DeleteLimit", "ListLimits", "ListLimitKeys")
    },
    "GetLimitKey": {"id": {"name": "crm"}},
}
OF_SUBSCRIPTIONS: dict[str, dict[str, Any]] = {
    method: {"name": "feed"}
    for method in ("PutSubscription", "DeleteSubscription", "AwaitChanges", "AcknowledgeChanges")
}
OF_TENANTS: dict[str, dict[str, Any]] = {
    "PutTenant": {"id": "north"},
    "GetTenant": {"id": "north"},
    "PutQuota": {"tenant": NORTH},
    "GetQuota": {"tenant": NORTH},
    "DeleteQuota": {"id": QuotaId(tenant=NORTH)},
    "SearchQuota": {"tenant_id": "north"},
    "ListQuotaUsageMetrics": {"quota_id": QuotaId(tenant=NORTH)},
}
OF_PRINCIPALS: dict[str, dict[str, Any]] = {
    "PutPrincipal": {"id": "ada"},
    "GetPrincipal": {"id": "ada"},
    "DeletePrincipal": {"id": PrincipalId(id="ada")},
}
OF_MANY_NAMES: dict[str, dict[str, Any]] = {
    "SearchTaskDef": {"prefix": "charge"},
    "SearchExternalEventDef": {"prefix": "paid"},
    "SearchWorkflowEventDef": {"prefix": "shipped"},
    "SearchNodeRun": {},
    "FindRuns": {"text": "ada"},
    "ListForms": {},
    "ListStartForms": {},
    "ListOwnRuns": {},
    "ListAnswers": {},
    "ListTaskQueues": {},
    "ListSubscriptions": {},
    "SearchBulkJob": {},
    **dict.fromkeys(("PutWebhook", "DeleteWebhook", "DeliverWebhook", "ListWebhooks", "ListWebhookDeliveries"), {}),
    "GetWebhookDelivery": {},
    **dict.fromkeys(("PutTaskOwners", "PutWorkflowOwners"), {}),
    "SearchTenant": {},
    "GetTaskDefMetricsWindow": {},
    "ListTaskMetrics": {},
    "SearchPrincipal": {},
    "ListTaskRuns": {"wf_run_id": RUN},
    "ListExternalEvents": {"wf_run_id": RUN},
    "ListUserTaskRuns": {"wf_run_id": RUN},
    "ListWorkflowEvents": {"wf_run_id": RUN},
}
NAMES = {
    method: (fields, name)
    for name, methods in (
        ("order", OF_WF_SPECS),
        ("charge", OF_TASK_DEFS),
        ("approve", OF_USER_TASK_DEFS),
        ("paid", OF_EXTERNAL_EVENT_DEFS),
        ("shipped", OF_WORKFLOW_EVENT_DEFS),
        ("address", OF_STRUCT_DEFS),
        ("crm", OF_LIMITS),
        ("feed", OF_SUBSCRIPTIONS),
        ("north", OF_TENANTS),
        ("ada", OF_PRINCIPALS),
        ("", OF_MANY_NAMES),
    )
    for method, fields in methods.items()
}


@pytest.fixture
def state(view: Any) -> Any:
    """One object of each kind whose id does not tell what it is of."""
    order = WfSpecId(name="order")
    for key, found in (
        (tables.wf_run_key("default", RUN), WfRun(wf_spec_id=order)),
        (tables.task_run_key("default", TASK), TaskRun(task_def_id=TaskDefId(name="charge"))),
        (
            tables.user_task_run_key("default", USER_TASK),
            UserTaskRun(user_task_def_id=UserTaskDefId(name="approve")),
        ),
        (tables.scheduled_wf_run_key("default", SCHEDULE), ScheduledWfRun(wf_spec_id=order)),
        (tables.bulk_job_key("default", JOB), BulkJob(bulk_delete_wf_run=BulkDeleteWfRun(wf_spec_name="order"))),
        (tables.migration_plan_key("default", PLAN), WorkflowMigrationPlan(old_wfSpec=order)),
    ):
        view.put(key, found.SerializeToString())
    return view


@pytest.mark.parametrize(
    "method",
    sorted(name for name, method in METHODS.items() if method.kind is not MethodKind.INTERNAL and method.permission),
)
def test_each_call_is_about_the_definition_that_users_know(state: Any, method: str) -> None:
    assert method in NAMES, "say above what its calls are about, and in its registration where that stands"
    fields, name = NAMES[method]
    request = METHODS[method].request(**fields)
    assert name_of(state, "default", METHODS[method], request) == name


@pytest.mark.parametrize(
    ("method", "request_"),
    [
        ("GetWfRun", WfRunId(id="unknown")),
        ("GetVariable", VariableId(wf_run_id=WfRunId(id="unknown"))),
        ("GetNodeRun", NodeRunId()),
        ("GetExternalEvent", ExternalEventId()),
        ("SearchWfRun", METHODS["SearchWfRun"].request()),
    ],
    ids=str,
)
def test_a_call_about_nothing_that_there_is_has_no_name(state: Any, method: str, request_: Message) -> None:
    assert name_of(state, "default", METHODS[method], request_) == ""


def test_what_belongs_to_another_tenant_has_no_name_here(state: Any) -> None:
    assert name_of(state, "other", METHODS["GetWfRun"], RUN) == ""
