"""The limits of requests. The API server and the test kit check them before a request reaches the log or a query.

Applying an entry never checks them, because a log can hold entries from before a limit. They can therefore change
without a new version. Handlers have narrower rules of their own, which are replicated behaviour (`__init__.py`).

A field that creates a name has a short limit. A field that refers to an object allows everything that can be stored, so
an object from before a limit can still be read, run and deleted.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping
from functools import cache
from operator import attrgetter
from typing import Any, Final, NamedTuple, cast

from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.descriptor_pb2 import DescriptorProto
from google.protobuf.message import DecodeError, Message

from konik.api.pb.enums_pb2 import TASK_ERROR, TASK_OUTPUT_SERDE_ERROR, TASK_PENDING, TASK_RUNNING, TASK_SUCCESS
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.statemachine.limits import DEFINITION_MESSAGES_MAX, OBJECT_BYTES_MAX, USE_STORED, WF_RUN_ID_CHARACTERS_MAX
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.values import work
from konik.statemachine.version.requests import altered


class Limit(NamedTuple):
    """The largest size that is admitted. Data that is too large to store gets RESOURCE_EXHAUSTED, as in LittleHorse."""

    most: int
    unit: str
    code: Code = Code.INVALID_ARGUMENT
    wording: str = ""
    """How an error states the limit, if the handler has a lower one that most callers must meet."""


NAME_BYTES_MAX: Final = Limit(1_024, "bytes")
CRON_BYTES_MAX: Final = Limit(2_048, "bytes")
"""An expression that lists every value of every field has about 400."""
ID_BYTES_MAX: Final = Limit(4_096, "bytes")
"""Also for the names of graph nodes, which SDKs compose from other names, and for paths."""
RUN_ID_BYTES_MAX: Final = ID_BYTES_MAX._replace(
    wording=f"{WF_RUN_ID_CHARACTERS_MAX}, or {ID_BYTES_MAX.most:,} for an id of only letters, digits and inner hyphens "
    "without if_exists"
)
TEXT_BYTES_MAX: Final = Limit(65_536, "bytes")
STORED_BYTES_MAX: Final = Limit(OBJECT_BYTES_MAX, "bytes", Code.RESOURCE_EXHAUSTED)
JSON_BYTES_MAX: Final = Limit(4 << 20, "bytes", Code.RESOURCE_EXHAUSTED)
"""JSON is stored without its whitespace and most of its escapes, so it may arrive longer."""
LARGE_BYTES_MAX: Final = Limit(10 << 20, "bytes", Code.RESOURCE_EXHAUSTED)
"""A request that can have large values, and each of them. The handler knows whether their workflow takes them."""

FILTER_ITEMS_MAX: Final = Limit(100, "items")
LIST_ITEMS_MAX: Final = Limit(1_000, "items")
SELECTED_RUNS_MAX: Final = Limit(20_000, "runs")
DEFINITION_ITEMS_MAX: Final = Limit(DEFINITION_MESSAGES_MAX, "items")
VALUE_ITEMS_MAX: Final = Limit(300_000, "items", Code.RESOURCE_EXHAUSTED)
"""More than the numbers that fit into one stored object."""

_FIELDS_BY_LIMIT: Final = {
    NAME_BYTES_MAX: """
        PutExternalEventDefRequest.name PutStructDefRequest.name PutTaskDefRequest.name PutUserTaskDefRequest.name
        PutWfSpecRequest.name PutWorkflowEventDefRequest.name PutWorkflowMigrationPlanRequest.name
        PutTenantRequest.id PutPrincipalRequest.id PutPrincipalRequest.per_tenant_acls[]
        PutTaskDefRequest.fingerprint PutWfSpecRequest.fingerprint GetLatestWfSpecRequest.fingerprint
        NameOrigin.name NameOrigin.project NameOrigin.module NameOrigin.fingerprint NameOrigin.copies[]
        PutStandaloneTaskRequest.module PutStandaloneTaskRequest.limits_digest
        PutStandaloneTaskRequest.fingerprint RunWfRequest.task_signature ScheduleWfRequest.task_signature
        VariableDef.name VariableAssignment.variable_name VariableMutation.lhs_name ThreadSpec.temporaries[]
        StartThreadNode.variables[] StartMultipleThreadsNode.variables[] UserTaskField.name SourceText.name
        FailureDef.failure_name FailureHandlerDef.specific_failure FailureEdge.classes[] FailureEdge.only_if
        TaskNode.retry_on[]
        TaskNode.non_retryable[] Node.places[] IndexedInput.path IndexedInput.keys[] InputIndex.unindexed[]
        TimeZone.name TimeZone.version EditScheduleRequest.paths[] RunWfRequest.trace_parent
        RegisterTaskWorkerRequest.task_worker_id PollTaskRequest.client_id PollTaskRequest.task_worker_version
        RepairAction.Assign.variables[] RepairAction.Assign.typed[]
        AcquireTaskPermitRequest.limit AcquireTaskPermitRequest.key AcquireTaskPermitRequest.share
        PutLimitRequest.name OverrideLimitRequest.name OverrideLimitRequest.key DeleteLimitRequest.name
        ListLimitsRequest.name ListLimitKeysRequest.name LimitId.name LimitId.key PermitRequest.limit
        PutWebhookRequest.name PutWebhookRequest.signature DeleteWebhookRequest.name DeleteWebhookRequest.event
        WebhookRoute.event WebhookRoute.key WebhookRoute.content ListWebhooksRequest.name
        DeliverWebhookRequest.name DeliverWebhookRequest.id DeliverWebhookRequest.github_event
        WebhookRoute.Condition.path WebhookRoute.Condition.json WebhookExcerpt.selection
        Header.name CompleteTaskRequest.signature StreamChunk.name ReadStreamRequest.name
        GetStreamAddressRequest.name WorkRequest.previous_mailbox ReportTaskRun.disowned_by
        RetryDelay.closes_limit PollTaskRequest.queue GetLimitKeyRequest.permit
        PutSubscriptionRequest.name DeleteSubscriptionRequest.name AwaitChangesRequest.name AwaitChangesRequest.id
        AcknowledgeChangesRequest.name AcknowledgeChangesRequest.id PutSubscriptionRequest.workflows[]
        WorkRequest.process WorkRequest.shared_polls[] SharedPoll.worker SharedPoll.excluded
        TaskSet.Queue.task_def TaskSet.Queue.queue QueueSelection.task QueueSelection.queue
        ResolveIncidentRequest.to_queue ListTaskQueuesRequest.task ListCallsRequest.worker_id
        GuestGrant.tenant GuestGrant.address_digest AssignUserTaskRunRequest.guest
        ListFormsRequest.user_groups[] ListFormsRequest.name ListFormsRequest.title ListAnswersRequest.wf_spec_name
        PartitionCut.entry_digest PartitionCut.state_checksum PartitionCut.computed_by BackupRequest.resume_id
        BackupReport.destination BackupReport.problem ForgetContinuousBackupRequest.destination
        ControlWfRunsRequest.reason RunSelection.Run.instance
        HeldAttempts.process TransferLeadershipRequest.node AddMemberRequest.node RemoveMemberRequest.node
        StopWfRunRequest.reason ResumeWfRunRequest.reason RescueThreadRunRequest.reason FailWfRunRequest.reason
        RetryCompensationsRequest.reason RepairWfRunRequest.reason MigrateWfRunsRequest.reason
        AssignUserTaskRunRequest.reason CancelUserTaskRunRequest.reason CreateBulkJobRequest.reason
        SupplyResultRequest.reason
        ApplyWorkflowMigrationPlanRequest.reason ApplyWorkflowMigrationPlanRequest.caller MigrateWfSpecRequest.reason
        SwitchRule.reason SwitchRule.caller ServerACL.user_groups[]
        GetStartFormRequest.key SendOwnRequestRequest.name ValueVerdict.id ValueVerdict.task
    """,
    CRON_BYTES_MAX: "ScheduleWfRequest.cron_expression EditScheduleRequest.cron_expression",
    RUN_ID_BYTES_MAX: "RunWfRequest.id ConvertInputsRequest.id",
    ID_BYTES_MAX: """
        RunWfRequest.event_guid ScheduleWfRequest.id CreateBulkJobRequest.id PutCorrelatedEventRequest.guid
        PutExternalEventRequest.guid PutRequestRequest.guid ResolveIncidentRequest.id ListIncidentRunsRequest.id
        PutWfSpecRequest.thread_specs[] PutWfSpecRequest.entrypoint_thread_name ThreadGroup.branches[]
        StartThreadNode.thread_spec_name StartMultipleThreadsNode.thread_spec_name
        FailureHandlerDef.handler_spec_name InterruptDef.handler_spec_name
        ThreadSpec.nodes[] Edge.sink_node_name FailureEdge.sink_node_name
        VariableAssignment.NodeOutputReference.node_name WaitForChildWfNode.child_wf_run_source_node
        VariableAssignment.json_path VariableMutation.lhs_json_path VariableMutation.NodeOutputSource.jsonpath
        ListRunRowsRequest.inputs[] JsonIndex.field_path LHPath.Selector.key SourceText.file InputMatch.path
        LHTaskError.classes[] LHTaskException.classes[] ServerACL.name ServerACL.prefix
        RepairAction.Migrate.accept[] RepairAction.Rewind.accept[] RepairAction.Rewind.step SwitchRule.accept[]
        RepairAction.Assign.accept[]
        ClassOrigins.paths[] ClassOrigins.namesakes[] ReportedCause.classes[]
    """,
    TEXT_BYTES_MAX: """
        Cut.cluster_id
        Cut.restored_from Founding.id Founding.name Founding.predecessor
        PutStructDefRequest.description PutTaskDefRequest.description PutUserTaskDefRequest.description
        UserTaskField.description UserTaskField.display_name Edge.label UserTaskNode.hidden[]
        UserTaskNode.fixed[] UserTaskNode.secret_fields[] UserTaskNode.readable_parts[] ThreadVarDef.readable[]
        AssignUserTaskRunRequest.user_id AssignUserTaskRunRequest.user_group CompleteUserTaskRunRequest.user_id
        SaveUserTaskRunProgressRequest.user_id PutUserTaskRunCommentRequest.user_id
        EditUserTaskRunCommentRequest.user_id DeleteUserTaskRunCommentRequest.user_id
        CountStepsRequest.bookmark ListExternalEventsRequest.bookmark ListIncidentRunsRequest.bookmark
        ListIncidentsRequest.bookmark ListNodeRunsRequest.bookmark ListSchedulesRequest.bookmark
        ListTaskQueuesRequest.bookmark ListTaskRunsRequest.bookmark ListThreadRunsRequest.bookmark
        ListUserTaskRunRequest.bookmark ListVariablesRequest.bookmark ListWorkflowEventsRequest.bookmark
        ListVisitsRequest.bookmark
        ListRetentionChangesRequest.bookmark ListRunActionsRequest.bookmark
        SearchBulkJobRequest.bookmark SearchCorrelatedEventRequest.bookmark SearchExternalEventDefRequest.bookmark
        SearchExternalEventRequest.bookmark SearchNodeRunRequest.bookmark SearchPrincipalRequest.bookmark
        SearchQuotaRequest.bookmark SearchStructDefRequest.bookmark SearchTaskDefRequest.bookmark
        SearchTaskRunRequest.bookmark SearchTenantRequest.bookmark SearchUserTaskDefRequest.bookmark
        SearchUserTaskRunRequest.bookmark SearchVariableRequest.bookmark SearchWfMetricWindowRequest.bookmark
        SearchWfRunRequest.bookmark SearchWfSpecRequest.bookmark SearchWorkflowEventDefRequest.bookmark
        SearchWorkflowEventRequest.bookmark SearchWorkflowMigrationPlanRequest.bookmark
        PreviewMigrationRequest.bookmark ListLimitsRequest.bookmark ListLimitKeysRequest.bookmark
        ListCallsRequest.bookmark ListFormsRequest.bookmark ListFormsRequest.user_id GetFormRequest.user_id
        ListAnswersRequest.bookmark ListAnswersRequest.user_id ListRunRowsRequest.bookmark
        ListFormsRequest.assignee ConvertAnswerRequest.user_id
        ListSchemasRequest.bookmark ListOwnRunsRequest.bookmark SearchWfRunRequest.started_by
        ListWebhooksRequest.bookmark
        FindRunsRequest.bookmark FindRunsRequest.text
        ValueVerdict.fields[] ValueVerdict.problem WrongField.path WrongField.expected WrongField.reason
        ListClaimsRequest.bookmark ReadStreamRequest.after StreamChunk.pieces[] StreamChunk.tags[] Header.value
    """,
    # First the data, and then the references.
    STORED_BYTES_MAX: """
        VariableValue.str VariableValue.bytes VariableValue.time_zone InlineStruct.fields[]
        InlineStructDef.fields[] InlineStructBuilder.fields[] StructFieldDef.description PutTaskDefRequest.signature
        PutWfSpecRequest.module NopNode.program VariableAssignment.program Node.source NopNode.source SourceText.text
        FailureDef.message LHTaskError.message LHTaskError.text LHTaskException.name LHTaskException.message
        LHTaskError.attributes LHTaskException.attributes VariableValue.tags VariableValue.unset
        VariableValue.claim
        DeliverWebhookRequest.body
        ReportedCause.text ReportedCause.attributes ReportedCause.name PutStandaloneTaskRequest.types
        PutCheckpointRequest.logs PutUserTaskRunCommentRequest.comment EditUserTaskRunCommentRequest.comment
        AbortWfRunRequest.reason TerminateWfRunRequest.reason ResolveIncidentRequest.reason

        BulkJobId.id CorrelatedEventId.key ExternalEventDefId.name ExternalEventId.guid PrincipalId.id
        ScheduledWfRunId.id StructDefId.name TaskDefId.name TaskRunId.task_guid TenantId.id UserTaskDefId.name
        UserTaskRunId.user_task_guid VariableId.name WfRunId.id WfSpecId.name WorkflowEventDefId.name
        WorkflowMigrationPlanId.name
        RunWfRequest.wf_spec_name RunWfRequest.variables[] PutCorrelatedEventRequest.key
        ScheduleWfRequest.wf_spec_name ScheduleWfRequest.variables[] ScheduleOptions.time_variable
        EditScheduleRequest.variables[] EditScheduleRequest.removed_variables[]
        CompleteUserTaskRunRequest.results[] SaveUserTaskRunProgressRequest.results[] GuestRequest.results[]
        BulkRetention.wf_spec_name GetRetentionRequest.wf_spec_name PutRetentionRequest.wf_spec_name
        BulkDeleteWfRun.wf_spec_name ResolveIncidentRequest.wf_spec_name RunSelection.wf_spec_name
        UserTaskNode.user_task_def_name RunChildWfNode.wf_spec_name RunChildWfNode.inputs[] Restart.inputs[]
        RunChildWfNode.passed[] RunChildWfNode.defaulted[]
        WfSpec.ParentWfSpecReference.wf_spec_name ConvertInputsRequest.wf_spec_name ConvertAnswerRequest.name
        GetOutcomeRequest.wf_spec_name GetOutcomeRequest.request_guid
        ConvertReportRequest.name ConvertReportRequest.failure ListCallFilesRequest.name VarNameAndVal.var_name
        PutWorkflowMigrationPlanRequest.thread_migrations[] ThreadMigrationPlanRequest.new_thread_name
        ThreadMigrationPlanRequest.node_migrations[] NodeMigrationPlan.new_node_name
        ApplyWorkflowMigrationPlanRequest.migration_vars_by_thread[] MigrationVars.var_assignment_by_var_name[]
        WfSpecVersionMigration.thread_spec_migrations[] ThreadSpecMigration.new_thread_spec_name
        ThreadSpecMigration.node_migrations[] NodeMigration.new_node_name
        AuditRequest.wf_run_id AuditRequest.principal AwaitWorkflowEventsRequest.after
        CountNodeRunRequest.WfSpecFilter.wf_spec_name CountRecentRunsRequest.wf_spec_name
        GetStepTimesRequest.wf_spec_name
        GetStartFormRequest.wf_spec_name StartOwnRunRequest.wf_spec_name StartOwnRunRequest.inputs[]
        SendOwnRequestRequest.wf_spec_name AnswerOwnFormRequest.wf_spec_name AnswerOwnFormRequest.results[]
        CheckOwnUploadRequest.wf_spec_name
        CountTaskRunRequest.task_def_name GetLatestUserTaskDefRequest.name GetLatestWfSpecRequest.name
        ListIncidentRunsRequest.wf_spec_name ListIncidentsRequest.wf_spec_name ListSchedulesRequest.wf_spec_name
        SearchExternalEventDefRequest.prefix SearchPrincipalRequest.tenant_id SearchQuotaRequest.tenant_id
        SearchScheduledWfRunRequest.wf_spec_name SearchStructDefRequest.name SearchStructDefRequest.prefix
        SearchTaskDefRequest.prefix SearchTaskRunRequest.task_def_name
        SearchUserTaskDefRequest.name SearchUserTaskDefRequest.prefix SearchUserTaskRunRequest.user_task_def_name
        SearchUserTaskRunRequest.user_id SearchUserTaskRunRequest.user_group
        SearchVariableRequest.var_name SearchVariableRequest.wf_spec_name SearchWfMetricWindowRequest.wf_spec_name
        SearchWfRunRequest.wf_spec_name SearchWfRunRequest.id_prefix VariableMatch.var_name
        SearchWfSpecRequest.name SearchWfSpecRequest.prefix SearchWfSpecRequest.task_def_name
        SearchWorkflowEventDefRequest.prefix SearchWorkflowMigrationPlanRequest.prefix
        SearchWorkflowMigrationPlanRequest.wf_spec_name TaskDefMetricsQueryRequest.task_def_name
        ListSchemasRequest.prefix FindRunsRequest.wf_spec_name
    """,
    LARGE_BYTES_MAX: "RunWfsRequest.Start.request",
    JSON_BYTES_MAX: """
        VariableValue.json_obj VariableValue.json_arr
        ConvertInputsRequest.json ConvertEventRequest.json ConvertAnswerRequest.json ConvertReportRequest.json
    """,
    FILTER_ITEMS_MAX: """
        SearchWfRunRequest.variable_filters SearchWfRunRequest.input_filters SearchWfRunRequest.statuses
        ListRunRowsRequest.inputs
        ListThreadRunsRequest.statuses RepairAction.Migrate.accept RepairAction.Assign.variables
        RepairAction.Assign.accept RepairAction.Rewind.accept SwitchRule.accept PreviewMigrationRequest.child_candidates
        ControlWfRunsRequest.selections
        PutWebhookRequest.routes WebhookRoute.when
        RepairAction.Assign.typed TaskNode.permits AcquireNode.permits Node.blocks AcquireTaskPermitRequest.within
        PutSubscriptionRequest.kinds PutSubscriptionRequest.workflows PutSubscriptionRequest.statuses
        AwaitWfRunsRequest.ids UserTaskNode.escalations EditScheduleRequest.paths
    """,
    LIST_ITEMS_MAX: """
        PutTaskOwnersRequest.origins PutWorkflowOwnersRequest.origins NameOrigin.copies
        ConvertCallRequest.variables
        LHTaskError.causes LHTaskException.causes ReportedCause.classes Cut.partitions
        TaskNode.retry_on ScheduleOptions.headers ScheduleCalendar.skipped_days
        WorkingDays.weekend WorkingDays.exceptions WorkingDays.years
        LHTaskError.classes LHTaskException.classes FailureEdge.classes TaskNode.non_retryable IndexedInput.keys
        LHPath.path ThreadVarDef.json_indexes ServerACL.resources ServerACL.allowed_actions
        AwaitWorkflowEventRequest.event_def_ids WorkRequest.reports ClassOrigins.paths ClassOrigins.namesakes
        WorkRequest.chunks StreamChunk.pieces RunWfRequest.headers RunWfsRequest.starts WorkRequest.shared_polls
        StreamChunk.tags ListFormsRequest.user_groups ServerACL.user_groups WorkRequest.verdicts ValueVerdict.wrong
    """,
    DEFINITION_ITEMS_MAX: """
        PutTaskDefRequest.input_vars PutUserTaskDefRequest.fields PutWfSpecRequest.thread_specs
        PutWfSpecRequest.sources InputIndex.fields InputIndex.unindexed PutStandaloneTaskRequest.inputs
        ThreadSpec.nodes ThreadSpec.variable_defs ThreadSpec.interrupt_defs ThreadSpec.temporaries
        Node.outgoing_edges Node.failure_handlers Node.failure_edges Node.places Edge.variable_mutations
        TaskNode.omitted
        TaskNode.variables StartThreadNode.variables StartMultipleThreadsNode.variables ThreadGroup.branches
        WaitForThreadsNode.ThreadsToWaitFor.threads WaitForThreadsNode.per_thread_failure_handlers ThreadGroup.counts
        UserTaskNode.hidden UserTaskNode.fixed UserTaskNode.secret_fields UserTaskNode.readable_parts
        ThreadVarDef.readable PutStandaloneTaskRequest.searchable
        UserTaskNode.actions UTActionTrigger.UTATask.mutations RunChildWfNode.inputs Restart.inputs
        RunChildWfNode.passed RunChildWfNode.defaulted Node.action_defaults Node.default_digests
        VariableAssignment.FormatString.args InlineStructBuilder.fields MapBuilder.entries
        InlineStruct.fields InlineStructDef.fields
        PutWorkflowMigrationPlanRequest.thread_migrations ThreadMigrationPlanRequest.node_migrations
        ApplyWorkflowMigrationPlanRequest.migration_vars_by_thread MigrationVars.var_assignment_by_var_name
        WfSpecVersionMigration.thread_spec_migrations ThreadSpecMigration.node_migrations
        RunWfRequest.variables ScheduleWfRequest.variables TimeZone.transitions TimeZone.offsets
        EditScheduleRequest.variables EditScheduleRequest.removed_variables
        CompleteUserTaskRunRequest.results SaveUserTaskRunProgressRequest.results GuestRequest.results
        StartOwnRunRequest.inputs AnswerOwnFormRequest.results ValueVerdict.fields
        PutPrincipalRequest.per_tenant_acls ServerACLs.acls
        AwaitWorkflowEventRequest.workflow_events_to_ignore HeldAttempts.attempts TaskSet.queues
    """,
    SELECTED_RUNS_MAX: "RunSelection.runs",
    VALUE_ITEMS_MAX: "Array.items Map.entries",
}

FIELDS: Final[Mapping[str, Limit]] = {
    name: limit for limit, names in _FIELDS_BY_LIMIT.items() for name in names.split()
}
"""The limit of every string, bytes, list and map in a request. `[]` names each string of a list, or key of a map."""

DEPTH_MAX: Final = 100
"""Nested messages. protobuf's parser enforces it."""


class Totals(NamedTuple):
    """The limits of a whole request, which bound the product of its nested lists."""

    bytes_max: int = 2 << 20
    parts_max: int = 100_000
    """Messages, and items of lists and maps."""
    json_elements_max: int = 600_000
    """In all its JSON values together. It is more than the numbers that fit into one stored object."""


_WITH_VALUES: Final = Totals(bytes_max=4 << 20, parts_max=VALUE_ITEMS_MAX.most + 1_000)
_WITH_LARGE_VALUES: Final = _WITH_VALUES._replace(bytes_max=LARGE_BYTES_MAX.most, json_elements_max=2_500_000)
"""Normalising that many elements takes three quarters of a transaction's work."""

_LARGE_FIELDS: Final = frozenset(
    """
    VariableValue.str VariableValue.bytes VariableValue.json_obj VariableValue.json_arr VariableValue.tags
    ConvertInputsRequest.json ConvertReportRequest.json
    """.split()
)
"""The fields whose limit is LARGE_BYTES_MAX in a request with those totals."""

TOTALS: Final[Mapping[str, Totals]] = {
    "RunWfRequest": _WITH_LARGE_VALUES,
    "RunWfsRequest": Totals(bytes_max=LARGE_BYTES_MAX.most),
    "ReportTaskRun": _WITH_LARGE_VALUES,
    "ValueVerdict": _WITH_LARGE_VALUES,
    "WorkRequest": Totals(bytes_max=12 << 20),
    "ScheduleWfRequest": _WITH_LARGE_VALUES,
    "EditScheduleRequest": _WITH_LARGE_VALUES,
    "CompleteTaskRequest": _WITH_LARGE_VALUES,
    "SupplyResultRequest": _WITH_LARGE_VALUES,
    "ConvertInputsRequest": _WITH_LARGE_VALUES,
    "ConvertCallRequest": _WITH_LARGE_VALUES,
    "ConvertReportRequest": _WITH_LARGE_VALUES,
    "PutCheckpointRequest": _WITH_VALUES,
    "PutExternalEventRequest": _WITH_VALUES,
    "PutCorrelatedEventRequest": _WITH_VALUES,
    "PutRequestRequest": _WITH_VALUES,
    "RepairWfRunRequest": _WITH_LARGE_VALUES,
}
"""The requests whose totals are not the default ones."""

_CARRY_VALUES: Final = {*TOTALS, "CompleteUserTaskRunRequest"} - {"WorkRequest"}


def read[M: Message](kind: type[M], raw: bytes) -> M:
    """Checks and parses a request. Raises Rejection, naming the field, its size and its limit.

    A task's report that exceeds a limit becomes a report of that failure instead. Workers resend a refused report, and
    its task would wait for its timeout.
    """
    rules = _rules(cast("Hashable", kind))
    if len(raw) > rules.safe_bytes:
        try:
            _check(raw, rules)
        except Rejection as rejection:
            if kind is not ReportTaskRun:
                raise
            raw = _without_result(raw, rejection.message)
    request = _parse(kind, raw)
    request.DiscardUnknownFields()
    return request


def takes_large_values(kind: type[Message]) -> bool:
    return TOTALS.get(kind.DESCRIPTOR.name) is _WITH_LARGE_VALUES


def canonical(kind: type[Message], raw: bytes) -> bytes:
    """Like `read`, but returns the request as the log stores it: serialised deterministically."""
    return read(kind, raw).SerializeToString(deterministic=True)


def canonical_report(report: ReportTaskRun) -> bytes:
    """Like `canonical`, for one of the reports in a WorkRequest. `read` leaves them unchecked."""
    raw = report.SerializeToString(deterministic=True)
    return raw if len(raw) <= _rules(ReportTaskRun).safe_bytes else canonical(ReportTaskRun, raw)


def _parse[M: Message](kind: type[M], raw: bytes) -> M:
    try:
        return kind.FromString(raw)
    except DecodeError:
        cause = f"it is malformed, or nests more than {DEPTH_MAX} messages"
        raise invalid(f"the request cannot be read as {kind.DESCRIPTOR.name}: {cause}") from None


def _without_result(raw: bytes, reason: str) -> bytes:
    """Gives a report the result that LittleHorse gives one that is too large. Raises Rejection for a bad id."""
    report: Any = _parse(_rules(ReportTaskRun).plain, raw)
    _check(report.task_run_id.SerializeToString(), _rules(TaskRunId))
    for field in ("output", "error", "exception", "log_output"):
        report.ClearField(field)
    if report.status not in (TASK_RUNNING, TASK_PENDING):
        report.error.is_too_large, report.error.is_result_lost = True, report.status == TASK_SUCCESS
        report.status, report.error.type = TASK_OUTPUT_SERDE_ERROR, TASK_ERROR
        message = f"RESOURCE_EXHAUSTED: the report is too large to be stored: {reason}"
        report.error.message = report.log_output.str = message
    return bytes(report.SerializeToString())


class _Rule(NamedTuple):
    """What is checked in one field."""

    name: str
    items: Limit | None
    """For a list or a map."""
    text: Limit | None
    """For a string or bytes, the strings of a list, or the keys of a map."""
    inner: Descriptor | None
    """The type of its messages."""
    is_map: bool
    is_json: bool = False


class _Rules(NamedTuple):
    """What is checked in one type of request."""

    plain: type[Message]
    """The request without maps. protobuf needs seconds to build a huge map, so the limits are checked before that."""
    totals: Totals
    fields: Mapping[FieldDescriptor, _Rule]
    safe_bytes: int
    """A request of at most this size cannot exceed a limit, because every item takes at least one byte."""
    safe_bytes_in: Mapping[Descriptor, int]
    """The same for the limits within each type of message. In a smaller request, such a message is skipped."""


def _check(raw: bytes, rules: _Rules) -> None:
    """Checks the lengths of all lists on one level before it enters any of them, so it stops early."""
    size, totals, parts, json_elements = len(raw), rules.totals, 0, 0
    if size > totals.bytes_max:
        raise _too_large(rules, size, totals.bytes_max, "bytes")
    level: list[Iterable[Message]] = [(_parse(rules.plain, raw),)]
    while level:
        above, level = level, []
        for field, value in (each for messages in above for message in messages for each in message.ListFields()):
            if (rule := rules.fields.get(field)) is None:
                continue
            name, items, text, inner, is_map, is_json = rule
            if items is None:
                value = (value,)
            elif len(value) > items.most:
                raise _exceeded(name, len(value), items)
            if (items or inner) and (parts := parts + len(value)) > totals.parts_max:
                raise _too_large(rules, parts, totals.parts_max, "or more messages and list items")
            if text is not None and size > text.most:
                _check_texts(rule, text, map(attrgetter(_MAP_KEY), value) if is_map else value)
            if is_json:
                json_elements += work.json_elements(value[0])
            if inner is not None and size > rules.safe_bytes_in[inner]:
                level.append(map(attrgetter("value"), value) if is_map else value)
    if json_elements > totals.json_elements_max:
        raise _too_large(rules, json_elements, totals.json_elements_max, "JSON elements")


def _check_texts(rule: _Rule, limit: Limit, texts: Iterable[str | bytes]) -> None:
    for text in texts:
        if 4 * len(text) > limit.most and (size := len(text.encode() if isinstance(text, str) else text)) > limit.most:
            place = "" if rule.items is None else "a key of " if rule.is_map else "an item of "
            raise _exceeded(place + rule.name, size, limit)


def _exceeded(what: str, size: int, limit: Limit) -> Rejection:
    most = limit.wording or f"{limit.most:,}"
    is_value = what.startswith("VariableValue.") or what.removeprefix("the ") in _CARRY_VALUES
    advice = f". {USE_STORED}" if is_value else ""
    return Rejection(limit.code, f"{what} has {size:,} {limit.unit}; the limit is {most}{advice}")


def _too_large(rules: _Rules, size: int, most: int, unit: str) -> Rejection:
    return _exceeded(f"the {rules.plain.DESCRIPTOR.name}", size, Limit(most, unit, Code.RESOURCE_EXHAUSTED))


_MAP_KEY: Final = "key_of_map"


def _make_plain(messages: Iterable[DescriptorProto]) -> None:
    """Turns maps into lists of entries, and members of a oneof into ordinary fields, which displace nothing."""
    for message in messages:
        if message.options.map_entry:
            message.options.map_entry, message.field[0].name = False, _MAP_KEY
        del message.oneof_decl[:]
        for field in message.field:
            field.ClearField("oneof_index")
            field.ClearField("proto3_optional")
        _make_plain(message.nested_type)


@cache
def _rules(kind: type[Message]) -> _Rules:
    plain = altered(kind, lambda file: _make_plain(file.message_type))
    request: Any = plain.DESCRIPTOR
    totals = TOTALS.get(request.name, Totals())
    fields = dict(_rules_within(request))
    if takes_large_values(kind):
        fields |= {
            field: rule._replace(text=LARGE_BYTES_MAX) for field, rule in fields.items() if rule.name in _LARGE_FIELDS
        }
    safe_bytes_in = {
        message: min((*totals, *(limit.most for _, rule in _rules_within(message) for limit in rule[1:3] if limit)))
        for message in {request, *(rule.inner for rule in fields.values() if rule.inner)}
    }
    return _Rules(plain, totals, fields, safe_bytes_in[request], safe_bytes_in)


def _rules_within(root: Descriptor) -> Iterator[tuple[FieldDescriptor, _Rule]]:
    """Yields the rules for the fields of a message, and of all messages that it can contain."""
    pending, seen = [root], {root}
    while pending:
        for field in pending.pop().fields:
            rule = _rule(field)
            if rule.items or rule.text or rule.inner:
                yield field, rule
            if rule.inner is not None and rule.inner not in seen:
                seen.add(rule.inner)
                pending.append(rule.inner)


@cache
def _rule(field: FieldDescriptor) -> _Rule:
    name, inner = field.full_name.removeprefix("konik.v1."), field.message_type
    if is_map := inner is not None and _MAP_KEY in inner.fields_by_name:
        inner = inner.fields_by_name["value"].message_type
    if name in ("WorkRequest.reports", "WorkRequest.verdicts"):
        inner = None  # One of them must not end its stream.
    if field.is_repeated:
        return _Rule(name, FIELDS.get(name), FIELDS.get(f"{name}[]"), inner, is_map)
    return _Rule(name, None, FIELDS.get(name), inner, False, FIELDS.get(name) is JSON_BYTES_MAX)
