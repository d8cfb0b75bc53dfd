"""Existing principals are set up for these pairs; each surprising one is deliberate."""

import pytest

import konik.statemachine.machine  # noqa: F401  registers the methods
from konik.api.pb.security_pb2 import ACLAction, ACLResource
from konik.statemachine.registry import METHODS, MethodKind

READERS = {
    "ACL_USER_TASK": "GetUserTaskDef GetLatestUserTaskDef SearchUserTaskDef GetUserTaskRun ListUserTaskRuns "
    "SearchUserTaskRun GetForm ListForms ListAnswers",
    "ACL_WORKFLOW": "GetWfSpec GetLatestWfSpec GetWfRun GetNodeRun GetTaskRun GetVariable ListNodeRuns ListVariables "
    "GetInactiveThreadRun ListThreadRuns ListRunActions AwaitWorkflowEvent GetScheduledWfRun SearchScheduledWfRun "
    "GetWorkflowMigrationPlan SearchWorkflowMigrationPlan ListVisits "
    "SearchWfRun SearchNodeRun SearchVariable SearchWfSpec SearchTaskDef RegisterTaskWorker "
    "GetRetention ListRetentionChanges GetWorkflowSchema GetOutcome "
    "AwaitWfRun AwaitReply AwaitWorkflowEvents CountSteps CountRecentRuns ListIncidents ListIncidentRuns "
    "CountNodeRun GetBulkJob FindRuns GetStepTimes "
    "CancelBulkJob SearchBulkJob ListWfMetrics ListTaskMetrics GetMetricWindow SearchWfMetricWindow "
    "ListRunRows "
    "GetTaskDefMetricsWindow GetWfSpecMetricsWindow ListRuns ListSchedules PreviewMigration GetVariablesAtStep "
    "ListLimits ListLimitKeys GetLimitKey ListClaims ListSubscriptions AwaitChanges ReadStream GetStreamAddress",
    "ACL_TASK": "GetTaskDef ListTaskRuns SearchTaskRun GetCheckpoint PollTask CountTaskRun GetTaskTimes ListCalls "
    "ConvertCall",
    "ACL_TASK_WORKER_GROUP": "GetTaskWorkerGroup ListTaskQueues",
    "ACL_EXTERNAL_EVENT": "GetExternalEventDef GetExternalEvent GetCorrelatedEvent ListExternalEvents "
    "SearchExternalEvent SearchCorrelatedEvent SearchExternalEventDef ListWebhooks ListWebhookDeliveries "
    "GetWebhookDelivery",
    "ACL_WORKFLOW_EVENT": "GetWorkflowEventDef SearchWorkflowEventDef GetWorkflowEvent ListWorkflowEvents "
    "SearchWorkflowEvent",
    "ACL_TENANT": "GetTenant SearchTenant",
    "ACL_QUOTA": "GetQuota SearchQuota ListQuotaUsageMetrics",
    "ACL_PRINCIPAL": "GetPrincipal SearchPrincipal",
    "ACL_STRUCT": "GetStructDef SearchStructDef ValidateStructDefEvolution",
}
RUNNERS = {
    "ACL_USER_TASK": "CompleteUserTaskRun CancelUserTaskRun SaveUserTaskRunProgress PutUserTaskRunComment "
    "EditUserTaskRunComment DeleteUserTaskRunComment ConvertAnswer",
    "ACL_WORKFLOW": "RunWf StopWfRun ResumeWfRun RescueThreadRun ScheduleWf DeleteScheduledWfRun "
    "PauseSchedule ResumeSchedule TriggerSchedule BackfillSchedule CancelBackfill RefreshTimeZone EditSchedule "
    "ResolveIncident ControlWfRuns ApplyWorkflowMigrationPlan AbortWfRun TerminateWfRun ConvertInputs",
    "ACL_TASK": "ReportTask PutCheckpoint CompleteTask AcquireTaskPermit AwaitTaskPermit ReleaseTaskPermit "
    "RenewLease ConvertReport ListCallFiles",
    "ACL_EXTERNAL_EVENT": "PutExternalEvent PutRequest PutCorrelatedEvent DeleteCorrelatedEvent CheckEvent "
    "ConvertEvent DeliverWebhook",
}
WRITERS = {
    "ACL_USER_TASK": "PutUserTaskDef DeleteUserTaskDef AssignUserTaskRun",
    "ACL_WORKFLOW": "PutWfSpec DeleteWfSpec DeleteWfRun PutWorkflowMigrationPlan DeleteWorkflowMigrationPlan "
    "PutRetention CreateBulkJob DeleteBulkJob MigrateWfSpec PutLimit OverrideLimit DeleteLimit "
    "PutSubscription DeleteSubscription AcknowledgeChanges PutWorkflowOwners",
    "ACL_TASK": "PauseQueues PutTaskDef DeleteTaskDef PutStandaloneTask PutTaskOwners",
    "ACL_EXTERNAL_EVENT": "PutExternalEventDef DeleteExternalEventDef PutWebhook DeleteWebhook",
    "ACL_WORKFLOW_EVENT": "PutWorkflowEventDef DeleteWorkflowEventDef",
    "ACL_TENANT": "PutTenant",
    "ACL_QUOTA": "PutQuota DeleteQuota",
    "ACL_PRINCIPAL": "PutPrincipal DeletePrincipal",
    "ACL_STRUCT": "PutStructDef DeleteStructDef",
}
REPAIRERS = {"ACL_WORKFLOW": "FailWfRun RetryCompensations SupplyResult RepairWfRun MigrateWfRuns PutSwitchRule"}
REQUESTERS = {
    "ACL_WORKFLOW": "ListStartForms GetStartForm StartOwnRun ListOwnRuns GetOwnRun SendOwnRequest AnswerOwnForm "
    "CheckOwnUpload"
}
PAIRS = {
    name: (resource, action)
    for action, table in (
        ("READ", READERS),
        ("RUN", RUNNERS),
        ("WRITE_METADATA", WRITERS),
        ("REPAIR", REPAIRERS),
        ("REQUEST", REQUESTERS),
    )
    for resource, names in table.items()
    for name in names.split()
} | dict.fromkeys("Whoami GetCaller ListSchemas GetServerVersion GetMachineVersion GetUnchangedDefinition".split())
PAIRS |= dict.fromkeys("GetGuestForm SaveGuestForm AnswerGuestForm ChargeGuestUpload".split())
PAIRS["EraseWfRun"] = ("ACL_WORKFLOW", "ERASE")


@pytest.mark.parametrize(
    "name", sorted(name for name, method in METHODS.items() if method.kind is not MethodKind.INTERNAL)
)
def test_each_method_needs_the_permission_that_it_is_known_for(name: str) -> None:
    needed = METHODS[name].permission
    shown = None if needed is None else (ACLResource.Name(needed[0]), ACLAction.Name(needed[1]))
    assert shown == PAIRS[name]


def test_only_methods_of_nodes_themselves_are_internal() -> None:
    assert all(name.startswith("konik.") == (method.kind is MethodKind.INTERNAL) for name, method in METHODS.items())
