"""What this release's code supports: its methods, and the request fields and indexes that earlier versions lack."""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from konik.api.pb.ids_pb2 import UserTaskRunId, WfRunId
from konik.api.programs.steps.fields import SINCE
from konik.statemachine import version
from konik.statemachine.indexing import indexes, samples
from konik.statemachine.registry import METHODS, Method
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    RUN_INPUTS,
    USER_TASK_RUNS,
    VARIABLES,
    WF_RUNS,
    Table,
    user_task_run_key,
    wf_run_key,
)
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.version import FIRST, KNOWN, Change, active

_ADDED_IN_2: Final = {
    "AbortWfRunRequest": "wf_run_id reason",
    "Acknowledgement": "backup messages definitions",
    "AdvanceSplit": "plan child_serves",
    "BackfillScheduleRequest": "id start end",
    "BeginBackup": "number",
    "BeginSplit": "parent voters",
    "ClusterNode": "name peer client zone",
    "ConfigureCluster": "fail_at_thread_limit",
    "CopyAllDefinitions": "after",
    "CorrelatedEventConfig": "queue_limit",
    "DefinitionChange": "tenant key value",
    "DefinitionUpdate": "sequence previous changes all_keys",
    "DeleteExternalEventDefRequest": "force",
    "DeleteStructDefRequest": "force",
    "DeleteTaskDefRequest": "force",
    "DeleteUserTaskDefRequest": "force",
    "DeleteWfSpecRequest": "force",
    "DeleteWorkflowEventDefRequest": "force",
    "DrainNode": "node draining",
    "Edge": "label",
    "ExponentialBackoffRetryPolicy": "jitter",
    "FailureEdge": "classes sink_node_name only_if",
    "IncidentTotals": "state wf_runs rescuable",
    "IndexedInput": "path keys form default_value",
    "InitialisePartition": "partition table",
    "InputIndex": "fields unindexed",
    "InterruptDef": "replies",
    "LHTaskError": "classes text",
    "LHTaskException": "classes",
    "ListNodes": "members table_version",
    "MessageBatch": "receiver sender updates messages",
    "OutgoingMessage": "origin sequence slot partition tenant kind request",
    "PartitionProgress": "table_version definitions backup version",
    "PlacePartition": "partition before after",
    "Placement": "nodes joining leaving founding",
    "PutRequestRequest": "wf_run_id external_event_def_id guid content",
    "PutStructDefRequest": "unless_known",
    "PutTaskDefRequest": "merge_masks fingerprint signature follows_revision",
    "PutWfSpecRequest": "module input_index sources fingerprint unless_known",
    "RefreshTimeZoneRequest": "id time_zone",
    "ReportCopy": "split node directory error term",
    "ResolveIncidentRequest": "wf_spec_name id action reason totals",
    "RoutingTable": "version ranges placements nodes draining rebalancing",
    "RunWfRequest": "if_exists trace_parent event_def_id event_content event_guid",
    "ScheduleOptions": "time_zone overlap catch_up_seconds time_variable",
    "ScheduleWfRequest": "options",
    "SetRandomSecret": "secret",
    "SetRebalancing": "rebalancing",
    "SlotRange": "first_slot partition",
    "SourceText": "name file first_line text",
    "Split": "id partition new_partition first_slot end_slot phase copying keys_read reason",
    "SplitPlan": "id parent child first_slot end_slot table",
    "TerminateWfRunRequest": "wf_run_id reason",
    "ThreadSpec": "temporaries",
    "Ticket": "task_def_revision",
    "TimeZone": "name version transitions offsets",
    "VariableAssignment": "program masked",
    "VariableValue": "time_zone",
    "WorkflowRetentionPolicy": "steps_kept",
}

_ADDED_IN_3: Final = {
    "InterruptDef": "concurrent",
    "PutCorrelatedEventRequest": "guid",
    "ThreadSpec": "deadline",
    "ClassOrigins": "paths namesakes incomplete",
    "LHTaskError": "origins attributes",
    "LHTaskException": "origins masked attributes",
    "PutExternalEventDefRequest": "hides_content",
    "WorkflowRetentionPolicy": "seconds_holding_failures",
    "IncidentTotals": "is_failed_compensation",
    "FailWfRunRequest": "wf_run_id",
    "RetryCompensationsRequest": "wf_run_id",
    "MigrateWfRunsRequest": "migrate",
    "RepairWfRunRequest": "wf_run_id action",
    "RepairAction": "migrate assign rewind",
    "RepairAction.Migrate": "wf_spec_id accept failed",
    "RepairAction.Assign": "variables typed",
    "RepairAction.Rewind": "position step compensate",
    "ResolveIncidentRequest": "repair",
    "DeleteLimitRequest": "name force",
    "LimitRate": "count period_ms burst",
    "LimitSettings": "concurrent rate",
    "OverrideLimitRequest": "name key settings reset",
    "PutLimitRequest": "name settings unless_known",
    "ReportTaskRun": "retry_after completes_within_ms",
    "CompleteTaskRequest": "report signature",
    "RunWfRequest": "headers",
    "Header": "name value",
    "RetryDelay": "delay_ms closes_limit",
    "Ticket": "queue",
    "AcknowledgeChangesRequest": "name id cursor",
    "DeleteSubscriptionRequest": "name",
    "PartitionRecovery": "cluster_hash partition generation term node directory index",
    "FeedCursor": "first_slot end_slot position",
    "ClusterNode": "dead replicas_max",
    "RetireMember": "node directory",
    "RoutingTable": "replicas",
    "SetReplicas": "replicas initial",
    "PutSubscriptionRequest": "name kinds max_bytes unless_known",
}

_ADDED_IN_4: Final = {
    "VariableValue": "tags",
    "LHTaskError": "causes",
    "LHTaskException": "causes",
    "ReportedCause": "classes origins text attributes name content",
    "InterruptDef": "drops_earlier",
    "LimitRate": "strict",
    "CompleteUserTaskRunRequest": "scheduled_time",
    "IncidentTotals": "last_joined_ms",
    "TaskBlockId": "task_run_id attempt_number number",
    "AcquireTaskPermitRequest": "id limit key cost priority share weight within call_permit",
    "ReleaseTaskPermitRequest": "id closes_for_ms",
    "RepairAction.Migrate": "if_current from_now_on",
    "RepairAction.Rewind": "accept",
    "SwitchRule": "wf_spec_id accept",
    "PutSubscriptionRequest": "workflows statuses",
    "PutTaskDefRequest": "is_forced",
    "PutWfSpecRequest": "if_latest",
    "PutStandaloneTaskRequest": "task inputs fingerprint is_of_caller",
    "RunWfRequest": "task_signature delay_ms delay_from answer_with_id",
    "ScheduleWfRequest": "interval_seconds task_signature",
}

_ADDED_IN_5: Final = {
    "PutSwitchPlan": "migrate wf_run_id is_for_rule plan",
    "SwitchPlan": "old new fingerprints comparison",
    "SwitchRule": "has_plans",
    "BulkRetention": "wf_spec_name retention",
    "CreateBulkJobRequest": "bulk_retention",
    "PutRetentionRequest": "wf_spec_name retention",
    "Retention": "seconds source",
    "PutStandaloneTaskRequest": "retention_seconds module limits_digest is_named",
    "RecordContinuousBackup": "restorable_ms",
    "IncidentTotals": "unserved",
    "PauseQueuesRequest": "queues resume",
    "QueueSelection": "task queue",
    "ResolveIncidentRequest": "queues to_queue",
    "OfferTickets": "task_sets",
    "RegisterTaskWorkerRequest": "only_hosts",
    "SharedPoll": "worker excluded",
    "TaskSet": "queues",
    "TaskSet.Queue": "task_def queue revision job_version",
    "Ticket": "shared is_connection",
    "LimitSettings": "is_no_lock",
    "OverrideLimitRequest": "except_overridden",
    "RunWfRequest": "expires_ms expires_from unless_waiting",
    "ScheduleOptions": "expires_ms headers",
    "TypeDefinition": "is_any",
    "VariableValue": "unset",
}

_ADDED_IN_6: Final = {
    "StopWfRunRequest": "reason",
    "ResumeWfRunRequest": "reason",
    "RescueThreadRunRequest": "reason",
    "FailWfRunRequest": "reason",
    "RetryCompensationsRequest": "reason",
    "RepairWfRunRequest": "reason",
    "AssignUserTaskRunRequest": "reason",
    "CancelUserTaskRunRequest": "reason",
    "MigrateWfRunsRequest": "reason",
    "MigrateWfSpecRequest": "reason",
    "CreateBulkJobRequest": "reason",
    "ApplyWorkflowMigrationPlanRequest": "reason caller",
    "SwitchRule": "reason caller",
    "RunWfRequest": "if_version match_times",
    "TerminateWfRunRequest": "kill",
    "BackupReport": "destination kind restorable_ms problem",
    "RecordContinuousBackup": "report",
    "ForgetContinuousBackupRequest": "destination",
    "Founding": "id name origin predecessor",
    "UserTaskEscalationDef": "delay_seconds user_id user_group",
    "UTActionTrigger": "is_notification",
    "ThreadSpec": "awaited",
    "ResolveIncidentRequest": "include_waiting",
    "ConfigureCluster": "random_run_ids",
    "CompleteUserTaskRunRequest": "check_constraints",
    "PutStandaloneTaskRequest": "types",
}

_ADDED_IN_7: Final = {
    "BackupReport": "is_encrypted",
    "PutExternalEventRequest": "needs_receiver",
    "PutCorrelatedEventRequest": "needs_receiver",
    "RenewLeaseRequest": "task_run_id attempt_number",
    "Ticket": "is_leased",
    "IndexedInput": "has_words",
    "ThreadVarDef": "readable",
    "ServerACL": "user_groups",
    "PutStandaloneTaskRequest": "searchable",
    "ScheduleOptions": "calendar",
    "ScheduleCalendar": "start_ms end_ms phase_seconds jitter_seconds skipped_days",
}

_ADDED_IN_8: Final = {
    "ScheduleWfRequest": "must_exist must_be_new",
    "ScheduleCalendar": "working_days roll",
    "WorkingDays": "weekend exceptions years",
    "EditScheduleRequest": "id paths cron_expression interval_seconds options variables removed_variables",
    "PutTenantRequest": "must_be_new",
    "PutQuotaRequest": "must_be_new",
    "ControlWfRunsRequest": "action selections reason",
    "EraseWfRunRequest": "wf_run_id",
    "ResolveIncidentRequest": "confirmed",
    "ConfirmedRuns": "wf_runs until",
    "RunSelection": "wf_spec_name runs",
    "RunSelection.Run": "id instance",
    "PutPrincipalRequest": "credential",
    "InterruptDef": "by_starter",
    "StartOwnRunRequest": "wf_spec_name id inputs",
    "SendOwnRequestRequest": "wf_spec_name id name content",
    "AnswerOwnFormRequest": "wf_spec_name id scheduled_time results",
    "PutStandaloneTaskRequest": "has_default_name",
    "RepairAction.Assign": "accept",
    "VariableValue": "claim",
    "ConfigureCluster": "public_url",
    "UTActionTrigger": "takes_assignment",
    "AssignUserTaskRunRequest": "guest",
    "GuestRequest": "grant results upload_bytes",
    "GuestGrant": "tenant user_task_run_id scheduled_ms epoch address_digest expiry_ms",
    "PutCheckpointRequest": "masked",
    "PutWebhookRequest": "name signature routes unless_known",
    "WebhookRoute": "event when key content is_masked",
    "WebhookRoute.Condition": "path json",
    "DeleteWebhookRequest": "name event",
    "DeliverWebhookRequest": "name id body github_event is_signed",
    "ReportTaskRun": "disowned_by",
    "ReconcileAttempts": "tenant worker attempts",
    "HeldAttempt": "task_run_id attempt_number is_killed",
}

_ADDED_IN_9: Final = {
    "PutVerdict": "tenant id verdict",
    "ValueVerdict": "id task value fields wrong problem",
    "WrongField": "path expected reason",
    "ExpireResults": "node nonce last_number",
    "DeleteWebhookRequest": "force",
    "PutExternalEventDefRequest": "has_class_code",
    "DeliverWebhookRequest": "excerpt",
    "WebhookExcerpt": "body_bytes selection lacks_content",
    "VariableValue": "omitted_bytes",
    "LHTaskError": "is_too_large is_result_lost",
    "Ticket": "reads_large_calls",
    "PutTaskOwnersRequest": "origins adopts",
    "PutWorkflowOwnersRequest": "origins adopts",
    "NameOrigin": "name project module fingerprint copies",
    "SupplyResultRequest": "task_run_id result reason",
    "PutTaskDefRequest": "begins_stored_result adds_members",
}

FIELDS: Final[Mapping[str, int]] = frozendict(
    {
        f"konik.v1.{message}.{field}": number
        for number, added in enumerate(
            (_ADDED_IN_2, _ADDED_IN_3, _ADDED_IN_4, _ADDED_IN_5, _ADDED_IN_6, _ADDED_IN_7, _ADDED_IN_8, _ADDED_IN_9), 2
        )
        for message, fields in added.items()
        for field in fields.split()
    }
    | dict(SINCE)
)
"""Maps the full name of each request field that version 1 lacks to the version that added it.

The table of steps has those of graph nodes. Never remove a field: old log entries must keep their meaning.
"""


class Listing(NamedTuple):
    """A range of an earlier index, in which each object of a table has an entry that never moves."""

    prefix: Callable[[str], bytes]
    """Returns the range's prefix for a tenant."""
    key: Callable[[str, bytes], bytes]
    """Returns an object's key for its tenant and its serialised id."""


class NewIndex(NamedTuple):
    """An index that version 1 lacks."""

    since: Change
    """The change that added it. When that becomes active, the index is backfilled from the stored objects."""
    table: Table[Any]
    """The table that it indexes."""
    stored: bytes | Listing
    """The first byte of that table's keys. For a rare part of WfRuns, a Listing saves reading all other parts."""


_FORMS: Final = Listing(
    indexes.named_user_task_runs, lambda tenant, id: user_task_run_key(tenant, UserTaskRunId.FromString(id))
)
_RUNS: Final = Listing(indexes.all_wf_runs, lambda tenant, id: wf_run_key(tenant, WfRunId.FromString(id)))
_CHILDREN: Final = _RUNS._replace(prefix=indexes.all_children)
_INPUTS: Final = _RUNS._replace(key=lambda tenant, id: keys.wf_run(tenant, WfRunId.FromString(id)) + keys.PART_INPUTS)

INDEXES: Final[Mapping[bytes, NewIndex]] = frozendict(
    {
        indexes.RANKED_FORMS: NewIndex(version.RANKED_FORMS, USER_TASK_RUNS, _FORMS),
        samples.LETTER: NewIndex(version.SAMPLED_RUNS, WF_RUNS, _RUNS),
        indexes.STARTERS: NewIndex(version.REQUESTERS, WF_RUNS, _RUNS),
        indexes.ANSWERS: NewIndex(version.RANKED_FORMS, USER_TASK_RUNS, _FORMS),
        indexes.INPUT_WORDS: NewIndex(version.INDEXED_WORDS, RUN_INPUTS, _INPUTS),
        indexes.VARIABLE_WORDS: NewIndex(version.INDEXED_WORDS, VARIABLES, keys.WF_RUN),
        indexes.CHILD_IDS: NewIndex(version.INDEXED_WORDS, WF_RUNS, _CHILDREN),
    }
)
"""The new indexes, by the byte that identifies each in keys. As with `FIELDS`, never remove one."""


class Release(NamedTuple):
    """What a process's code supports. Replicas with different releases still apply entries identically."""

    known: int
    """The latest supported version. `methods` must not behave as that version until it is active."""
    methods: Mapping[str, Method]
    fields: Mapping[str, int] = FIELDS
    """See `FIELDS`. A field is ignored until its version is active."""
    indexes: Mapping[bytes, NewIndex] = INDEXES
    """See `INDEXES`. An index has no entries until its version is active."""

    def has_field(self, state: Readable, name: str) -> bool:
        """Returns whether the active version has the request field with this full name."""
        return self.fields.get(name, FIRST) <= active(state)


THIS: Final = Release(KNOWN, METHODS)
