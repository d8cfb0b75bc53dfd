// Written by scripts/console_contract.py from the contract of the API.

export type ACLAction = "READ" | "RUN" | "WRITE_METADATA" | "ALL_ACTIONS" | "REPAIR" | "ERASE" | "ANSWER" | "REASSIGN" | "VIEW" | "SUPERVISE" | "REQUEST";
export type ACLResource = "ACL_WORKFLOW" | "ACL_TASK" | "ACL_EXTERNAL_EVENT" | "ACL_USER_TASK" | "ACL_PRINCIPAL" | "ACL_TENANT" | "ACL_ALL_RESOURCES" | "ACL_TASK_WORKER_GROUP" | "ACL_WORKFLOW_EVENT" | "ACL_STRUCT" | "ACL_QUOTA";
export type AllowedUpdateType = "ALL_UPDATES" | "MINOR_REVISION_UPDATES" | "NO_UPDATES";
export type BackupReport_Kind = "SINGLE" | "CONTINUOUS" | "VERIFICATION";
export type BulkControl_Action = "UNSPECIFIED" | "PAUSE" | "RESUME" | "RESCUE" | "ABORT" | "TERMINATE" | "DELETE";
export type BulkJobStatus = "BULK_JOB_RUNNING" | "BULK_JOB_COMPLETED" | "BULK_JOB_FAILED";
export type ChangeKind = "CHANGE_GAP" | "CHANGE_TASK_RUN" | "CHANGE_WORKFLOW_EVENT" | "CHANGE_WF_RUN" | "CHANGE_USER_TASK_RUN" | "CHANGE_VARIABLE" | "CHANGE_EXTERNAL_EVENT" | "CHANGE_CORRELATED_EVENT" | "CHANGE_TASK_CHECKPOINT" | "CHANGE_DEFINITION" | "CHANGE_DELETED" | "CHANGE_ACTION";
export type Compaction_Phase = "MEASURING" | "COPYING" | "DONE" | "FAILED";
export type Comparator = "LESS_THAN" | "GREATER_THAN" | "LESS_THAN_EQ" | "GREATER_THAN_EQ" | "EQUALS" | "NOT_EQUALS" | "IN" | "NOT_IN";
export type CredentialKind = "ANY_CREDENTIAL" | "CERTIFICATE" | "LOGIN" | "SERVICE";
export type ExportCell_Kind = "TEXT" | "NUMBER" | "FLOAT" | "BOOLEAN" | "DATE" | "DATETIME";
export type ExportRequest_Format = "CSV" | "XLSX" | "JSON_LINES";
export type FailureHandlerDef_LHFailureType = "FAILURE_TYPE_ERROR" | "FAILURE_TYPE_EXCEPTION";
export type FailureHold_Outcome = "UNDECIDED" | "RETRIED" | "SKIPPED" | "RELEASED" | "EXPIRED" | "CANCELLED";
export type Firing_Cause = "CRON" | "TRIGGER" | "BACKFILL";
export type Firing_Outcome = "STARTED" | "SKIPPED_OVERLAP" | "SKIPPED_MISSED" | "SKIPPED_PAUSED" | "FAILED_TO_START";
export type FormVote_Status = "OPEN" | "DECIDED" | "TIMED_OUT" | "CANCELLED";
export type Founding_Origin = "EMPTY" | "UPGRADED" | "RESTORED";
export type GuestForm_Status = "OPEN" | "ANSWERED" | "VALIDATING" | "ASKED_AGAIN";
export type IfExists = "IF_EXISTS_FAIL" | "IF_EXISTS_USE" | "IF_EXISTS_REPLACE" | "IF_EXISTS_USE_RUNNING";
export type Incident_State = "FAILED" | "RETRYING" | "STUCK" | "HELD";
export type IndexedInput_Form = "TEXT" | "NUMBER" | "BOOLEAN" | "UUID";
export type JointRequest_Wait = "NOT_WAITING" | "NEXT" | "QUEUED" | "ASIDE";
export type LHErrorType = "CHILD_FAILURE" | "VAR_SUB_ERROR" | "VAR_MUTATION_ERROR" | "USER_TASK_CANCELLED" | "TIMEOUT" | "TASK_FAILURE" | "VAR_ERROR" | "TASK_ERROR" | "INTERNAL_ERROR";
export type LHStatus = "STARTING" | "RUNNING" | "COMPLETED" | "HALTING" | "HALTED" | "ERROR" | "EXCEPTION";
export type ListAnswersRequest_Format = "FIELDS" | "JSON_LINES" | "CELLS";
export type ListFormsRequest_Box = "OPEN" | "MINE" | "GROUPS" | "ANSWERED";
export type ListedSchema_Kind = "WORKFLOW" | "JOB" | "EVENT" | "KEYED_EVENT" | "REQUEST" | "FORM" | "TASK" | "FAILURE";
export type MetadataStatus = "ACTIVE" | "ARCHIVED" | "TERMINATING";
export type MetricWindowType = "WORKFLOW_METRIC" | "TASK_METRIC" | "USER_TASK_METRIC" | "NODE_METRIC" | "QUOTA_USAGE_METRIC";
export type MetricsWindowLength = "MINUTES_5" | "HOURS_2" | "DAYS_1";
export type OpenCall_State = "NONE" | "DELAYED" | "RETRYING" | "PAUSED" | "LIMITED" | "QUEUED" | "RUNNING";
export type OutputTopicConfig_OutputTopicRecordingLevel = "ALL_ENTITY_EVENTS" | "NO_ENTITY_EVENTS";
export type Overlap = "OVERLAP_ALLOW" | "OVERLAP_SKIP" | "OVERLAP_QUEUE" | "OVERLAP_REPLACE";
export type Problem_Severity = "WARNING" | "CRITICAL";
export type PutCheckpointResponse_FlowControlContinue = "CONTINUE_TASK" | "STOP_TASK";
export type RebalanceRequest_Action = "SHOW" | "START" | "STOP" | "SET_REPLICAS";
export type Repair_Kind = "RESCUE" | "SKIP" | "MIGRATION" | "RELEASE" | "ASSIGNMENT" | "REWIND";
export type ReplicaMove_Phase = "PLANNED" | "COPYING" | "LEAVING";
export type ResolveIncidentRequest_Action = "UNSPECIFIED" | "RESCUE" | "SKIP" | "ABORT" | "FAIL" | "REPAIR" | "MOVE";
export type ResultDoubt = "RESULT_AS_DECLARED" | "RESULT_LOST" | "RESULT_OF_LATER_REVISION";
export type Retention_Source = "BUILT_IN" | "TENANT" | "CODE" | "OVERRIDE";
export type Role = "FOLLOWER" | "CANDIDATE" | "LEADER";
export type Roll = "ROLL_UNSPECIFIED" | "ROLL_NEVER" | "ROLL_BEFORE" | "ROLL_AFTER";
export type RunAction_Kind = "STARTED" | "ANSWERED" | "ASSIGNED" | "CANCELLED" | "PAUSED" | "RESUMED" | "ABORTED" | "TERMINATED" | "RESCUED" | "SKIPPED" | "FAILED" | "DISMISSED" | "REWOUND" | "SET" | "MIGRATED" | "MOVED" | "DELETED" | "ERASED" | "STAGE" | "NOTIFICATION_FAILED" | "SENT" | "INTERRUPTED" | "REQUESTED" | "ESCALATED" | "TIMED_OUT";
export type RunAction_Via = "DIRECT" | "BULK_JOB" | "SCHEDULE" | "PARENT" | "CHILD" | "SWITCH_RULE" | "MIGRATION_PLAN" | "RUN";
export type RunMatch_Source = "ID" | "INPUT" | "VARIABLE";
export type SaveUserTaskRunProgressRequest_SaveUserTaskRunAssignmentPolicy = "FAIL_IF_CLAIMED_BY_OTHER" | "IGNORE_CLAIM";
export type Split_Phase = "PREPARING" | "STARTING" | "CLEANING" | "DONE" | "ROLLED_BACK";
export type Step_Kind = "CODE" | "TASK" | "EVENT" | "FORM" | "SLEEP" | "CONDITION" | "CHILD_WORKFLOW" | "BRANCHES" | "PUBLISH" | "LIMIT" | "SEND";
export type StructDefCompatibilityType = "NO_SCHEMA_UPDATES" | "FULLY_COMPATIBLE_SCHEMA_UPDATES";
export type TaskStatus = "TASK_SCHEDULED" | "TASK_RUNNING" | "TASK_SUCCESS" | "TASK_FAILED" | "TASK_TIMEOUT" | "TASK_OUTPUT_SERDE_ERROR" | "TASK_INPUT_VAR_SUB_ERROR" | "TASK_EXCEPTION" | "TASK_PENDING";
export type ThreadType = "ENTRYPOINT" | "CHILD" | "INTERRUPT" | "FAILURE_HANDLER";
export type UTActionTrigger_UTHook = "ON_ARRIVAL" | "ON_TASK_ASSIGNED";
export type UserTaskRunStatus = "UNASSIGNED" | "ASSIGNED" | "DONE" | "CANCELLED";
export type VariableMutationType = "ASSIGN" | "ADD" | "EXTEND" | "SUBTRACT" | "MULTIPLY" | "DIVIDE" | "REMOVE_IF_PRESENT" | "REMOVE_INDEX" | "REMOVE_KEY" | "AND" | "OR" | "POW";
export type VariableType = "JSON_OBJ" | "JSON_ARR" | "DOUBLE" | "BOOL" | "STR" | "INT" | "BYTES" | "WF_RUN_ID" | "TIMESTAMP";
export type Verdict_Kind = "SAME" | "RECOMPUTED" | "DIFFERS" | "STAYS";
export type VersionSwitch_Variable_Kind = "KEPT" | "RECOMPUTED" | "NEW" | "DROPPED";
export type WaitForThreadsRun_WaitingThreadStatus = "THREAD_IN_PROGRESS" | "THREAD_HANDLING_FAILURE" | "THREAD_COMPLETED_OR_FAILURE_HANDLED" | "THREAD_UNSUCCESSFUL" | "THREAD_STOPPED";
export type WaitForThreadsStrategy = "WAIT_FOR_ALL" | "WAIT_FOR_FIRST" | "WAIT_FOR_ANY";
export type WebhookDelivery_State = "IGNORED" | "WAITING" | "DELIVERED" | "FAILED" | "DISMISSED";
export type WfRunVariableAccessLevel = "PUBLIC_VAR" | "PRIVATE_VAR" | "INHERITED_VAR";

export interface Abandonment {
  resumesAt?: number;
  sequence?: string;
  time?: string;
  assignments?: Record<string, number>;
  followsFailedCode?: boolean;
}

export interface AbortWfRunRequest {
  wfRunId?: WfRunId;
  reason?: string;
}

export interface AcknowledgeChangesRequest {
  name?: string;
  id?: string;
  cursor?: FeedCursor;
}

export interface AcquireNode {
  permits?: PermitRequest[];
}

export interface AcquireRun {
  limits?: string[];
  isGranted?: boolean;
}

export interface AcquireTaskPermitRequest {
  id?: TaskBlockId;
  limit?: string;
  key?: string;
  cost?: string;
  priority?: number;
  share?: string;
  weight?: number;
  within?: number[];
  callPermit?: number;
}

export interface AcquireTaskPermitResponse {
  outerLimits?: string[];
}

export interface AddMemberRequest {
  node?: string;
}

export interface AnswerList {
  results?: AnsweredForm[];
  bookmark?: string;
}

export interface AnswerOwnFormRequest {
  wfSpecName?: string;
  id?: UserTaskRunId;
  scheduledTime?: string;
  results?: Record<string, VariableValue>;
}

export interface AnsweredForm {
  id?: UserTaskRunId;
  scheduledTime?: string;
  answeredTime?: string;
  wfSpecName?: string;
  name?: string;
  title?: string;
  notes?: string;
  userId?: string;
  userGroup?: string;
  caller?: string;
  json?: string;
  line?: string;
  row?: ExportRow;
}

export interface ApplyWorkflowMigrationPlanRequest {
  id?: WorkflowMigrationPlanId;
  wfRunId?: WfRunId;
  migrationVarsByThread?: Record<string, MigrationVars>;
  reason?: string;
  caller?: string;
}

export interface ArchivedThreadRunInfo {
}

export interface Array {
  items?: VariableValue[];
  elementType?: TypeDefinition;
}

export interface AssignUserTaskRunRequest {
  userTaskRunId?: UserTaskRunId;
  overrideClaim?: boolean;
  userGroup?: string;
  userId?: string;
  reason?: string;
  guest?: string;
}

export interface AuditPart {
  records?: AuditRecord[];
}

export interface AuditRecord {
  index?: string;
  step?: number;
  timeMs?: string;
  tenant?: string;
  principal?: string;
  method?: string;
  about?: string;
  wfRunId?: string;
  request?: string;
  partition?: number;
}

export interface AuditRequest {
  wfRunId?: string;
  principal?: string;
  sinceMs?: string;
  untilMs?: string;
}

export interface AwaitChangesRequest {
  name?: string;
  id?: string;
  after?: FeedCursor;
  noWait?: boolean;
}

export interface AwaitTaskPermitResponse {
  isCancelled?: boolean;
}

export interface AwaitWfRunsRequest {
  ids?: WfRunId[];
}

export interface AwaitWfRunsResponse {
  outcomes?: Record<string, RunWfsResponse_Outcome>;
}

export interface AwaitWorkflowEventRequest {
  wfRunId?: WfRunId;
  eventDefIds?: WorkflowEventDefId[];
  workflowEventsToIgnore?: WorkflowEventId[];
}

export interface AwaitWorkflowEventsRequest {
  wfRunId?: WfRunId;
  eventDefId?: WorkflowEventDefId;
  after?: string;
  noWait?: boolean;
}

export interface BackfillScheduleRequest {
  id?: ScheduledWfRunId;
  start?: string;
  end?: string;
}

export interface BackupDescription {
  clusterId?: string;
  node?: string;
  index?: string;
  term?: string;
  timeMs?: string;
  machineVersion?: number;
  version?: string;
  size?: string;
  checksum?: string;
  partitions?: BackupDescription[];
  backupNumber?: string;
  routingVersion?: string;
  isCompressed?: boolean;
  founding?: Founding;
}

export interface BackupPart {
  description?: BackupDescription;
  data?: string;
  progress?: StateTransfer;
  resumeId?: string;
}

export interface BackupRecord {
  destination?: string;
  kind?: BackupReport_Kind;
  restorableMs?: string;
  problem?: string;
  firstMs?: string;
  reportedMs?: string;
  intervalMs?: string;
  wasEncrypted?: boolean;
  hasLostEncryption?: boolean;
}

export interface BackupRecords {
  records?: BackupRecord[];
}

export interface BackupReport {
  destination?: string;
  kind?: BackupReport_Kind;
  restorableMs?: string;
  problem?: string;
  isEncrypted?: boolean;
}

export interface BackupRequest {
  acceptsPartitions?: boolean;
  acceptsCompression?: boolean;
  resumeId?: string;
  offset?: string;
  release?: boolean;
  willReport?: boolean;
  report?: BackupReport;
}

export interface BulkControl {
  action?: BulkControl_Action;
  wfSpecName?: string;
  total?: string;
  reached?: string;
  succeeded?: string;
  refused?: string;
  skipped?: string;
  refusals?: IncidentResolution_Refusal[];
  skips?: IncidentResolution_Refusal[];
  failedAgain?: string;
}

export interface BulkDeleteWfRun {
  wfSpecName?: string;
  earliestStart?: string;
  latestStart?: string;
  wfRunStatus?: LHStatus;
}

export interface BulkJob {
  id?: BulkJobId;
  createdAt?: string;
  status?: BulkJobStatus;
  bulkDeleteWfRun?: BulkDeleteWfRun;
  incidentResolution?: IncidentResolution;
  bulkMigration?: BulkMigration;
  bulkRetention?: BulkRetention;
  bulkControl?: BulkControl;
  subprocesses?: BulkJob_Subprocess[];
  totalSubprocesses?: number;
  reason?: string;
  isCancelled?: boolean;
  caller?: string;
  callerReason?: string;
}

export interface BulkJobId {
  id?: string;
}

export interface BulkJobIdList {
  results?: BulkJobId[];
  bookmark?: string;
}

export interface BulkJob_Subprocess {
  id?: number;
  status?: BulkJobStatus;
  lastSeenKey?: string;
  recoveryTerm?: string;
  lastBatchMs?: string;
}

export interface BulkMigration {
  migrate?: RepairAction_Migrate;
  report?: MigrationReport;
  latest?: WfSpecId;
  latestFingerprint?: string;
}

export interface BulkRetention {
  wfSpecName?: string;
  retention?: Retention;
}

export interface CallFiles {
  wfRunId?: WfRunId;
  names?: Record<string, string>;
}

export interface Caller {
  name?: string;
  groups?: string[];
  acls?: ServerACLs;
  tenants?: string[];
  isLogin?: boolean;
  ignoresCase?: boolean;
  credential?: CredentialKind;
  clusterAcls?: ServerACLs;
}

export interface CancelUserTaskRunRequest {
  userTaskRunId?: UserTaskRunId;
  reason?: string;
}

export interface Change {
  id?: string;
  position?: string;
  kind?: ChangeKind;
  timeMs?: string;
  record?: OutputTopicRecord;
  definition?: MetadataOutputTopicRecord;
  deleted?: WfRun;
  action?: RunAction;
  workflow?: string;
}

export interface ChangeBatch {
  id?: string;
  changes?: Change[];
  cursor?: FeedCursor;
  acknowledged?: string;
  hasMore?: boolean;
}

export interface ChangeOfMembers {
  done?: boolean;
}

export interface CheckEventRequest {
  externalEventDefId?: ExternalEventDefId;
  content?: VariableValue;
  wfSpecId?: WfSpecId;
}

export interface CheckOwnUploadRequest {
  wfSpecName?: string;
  id?: WfRunId;
}

export interface Checkpoint {
  id?: CheckpointId;
  value?: VariableValue;
  logs?: string;
  createdAt?: string;
  masked?: boolean;
}

export interface CheckpointId {
  taskRun?: TaskRunId;
  checkpointNumber?: number;
}

export interface Claim {
  permits?: Permit[];
  placeholders?: Permit[];
  within?: number[];
}

export interface ClaimList {
  results?: Claim[];
  bookmark?: string;
}

export interface ClassOrigins {
  paths?: string[];
  namesakes?: string[];
  incomplete?: boolean;
}

export interface CompactRequest {
  partition?: number;
  start?: boolean;
  cancel?: boolean;
}

export interface Compaction {
  phase?: Compaction_Phase;
  keysRead?: string;
  keys?: string;
  bytesBefore?: string;
  bytesAfter?: string;
  reason?: string;
}

export interface Compensation {
  taskName?: string;
  succeeded?: boolean;
  failure?: Failure;
  threadRunNumber?: number;
  nodeRunPosition?: number;
}

export interface CompleteTaskRequest {
  report?: ReportTaskRun;
  signature?: string;
}

export interface CompleteUserTaskRunRequest {
  userTaskRunId?: UserTaskRunId;
  results?: Record<string, VariableValue>;
  userId?: string;
  scheduledTime?: string;
  checkConstraints?: boolean;
}

export interface ConfirmedRuns {
  wfRuns?: string;
  until?: string;
}

export interface Continuation {
  replacesFrom?: number;
  nodeName?: string;
  failure?: Failure;
  computedAt?: string;
  changed?: string[];
  awaitsPermits?: boolean;
  repeats?: boolean;
}

export interface ControlWfRunsRequest {
  action?: BulkControl_Action;
  selections?: RunSelection[];
  reason?: string;
}

export interface ConvertAnswerRequest {
  userTaskRunId?: UserTaskRunId;
  scheduledTime?: string;
  name?: string;
  json?: string;
  userId?: string;
}

export interface ConvertCallRequest {
  taskRunId?: TaskRunId;
  variables?: VarNameAndVal[];
}

export interface ConvertEventRequest {
  externalEventDefId?: ExternalEventDefId;
  json?: string;
  wfRunId?: WfRunId;
}

export interface ConvertInputsRequest {
  id?: string;
  wfSpecName?: string;
  json?: string;
  willWait?: boolean;
}

export interface ConvertReportRequest {
  taskRunId?: TaskRunId;
  name?: string;
  failure?: string;
  json?: string;
}

export interface ConvertedCall {
  json?: string;
}

export interface CorrelatedEvent {
  id?: CorrelatedEventId;
  createdAt?: string;
  content?: VariableValue;
  externalEvents?: ExternalEventId[];
  eventsAhead?: number;
  arrival?: string;
  guid?: string;
  repeated?: boolean;
  contentDiffers?: boolean;
  mayBeDoubled?: boolean;
  caller?: string;
  sendingRun?: string;
  delivery?: WfRunId;
  late?: Lateness;
}

export interface CorrelatedEventConfig {
  ttlSeconds?: string;
  deleteAfterFirstCorrelation?: boolean;
  queueLimit?: number;
}

export interface CorrelatedEventId {
  key?: string;
  externalEventDefId?: ExternalEventDefId;
}

export interface CorrelatedEventIdList {
  results?: CorrelatedEventId[];
  bookmark?: string;
}

export interface Count {
  value?: string;
}

export interface CountAndTiming {
  count?: number;
  minLatencyMs?: string;
  maxLatencyMs?: string;
  totalLatencyMs?: string;
}

export interface CountNodeRunRequest {
  wfSpecFilter?: CountNodeRunRequest_WfSpecFilter;
}

export interface CountNodeRunRequest_WfSpecFilter {
  wfSpecName?: string;
  wfSpecMajorVersion?: number;
  wfSpecRevision?: number;
}

export interface CountRecentRunsRequest {
  wfSpecName?: string;
}

export interface CountStepsRequest {
  bookmark?: string;
  wfSpecId?: WfSpecId;
}

export interface CountTaskRunRequest {
  taskDefName?: string;
  status?: TaskStatus;
}

export interface CreateBulkJobRequest {
  id?: string;
  bulkDeleteWfRun?: BulkDeleteWfRun;
  bulkRetention?: BulkRetention;
  reason?: string;
}

export interface CurrentStep {
  step?: Step;
  retriedError?: string;
  failure?: string;
  heldUntil?: string;
}

export interface Cut {
  clusterId?: string;
  partitions?: PartitionCut[];
  timeMs?: string;
  founding?: Founding;
  restoredFrom?: string;
}

export interface DeclaredEvent {
  hasHandler?: boolean;
  waitingWorkflows?: string[];
}

export interface DeleteBulkJobRequest {
  id?: BulkJobId;
}

export interface DeleteCorrelatedEventRequest {
  id?: CorrelatedEventId;
}

export interface DeleteExternalEventDefRequest {
  id?: ExternalEventDefId;
  force?: boolean;
}

export interface DeleteLimitRequest {
  name?: string;
  force?: boolean;
}

export interface DeletePrincipalRequest {
  id?: PrincipalId;
}

export interface DeleteQuotaRequest {
  id?: QuotaId;
}

export interface DeleteScheduledWfRunRequest {
  id?: ScheduledWfRunId;
}

export interface DeleteStructDefRequest {
  id?: StructDefId;
  force?: boolean;
}

export interface DeleteSubscriptionRequest {
  name?: string;
}

export interface DeleteTaskDefRequest {
  id?: TaskDefId;
  force?: boolean;
}

export interface DeleteUserTaskDefRequest {
  id?: UserTaskDefId;
  force?: boolean;
}

export interface DeleteUserTaskRunCommentRequest {
  userTaskRunId?: UserTaskRunId;
  userCommentId?: number;
  userId?: string;
}

export interface DeleteWebhookRequest {
  name?: string;
  event?: string;
  force?: boolean;
}

export interface DeleteWfRunRequest {
  id?: WfRunId;
}

export interface DeleteWfSpecRequest {
  id?: WfSpecId;
  force?: boolean;
}

export interface DeleteWorkflowEventDefRequest {
  id?: WorkflowEventDefId;
  force?: boolean;
}

export interface DeleteWorkflowMigrationPlanRequest {
  id?: WorkflowMigrationPlanId;
}

export interface DeliverWebhookRequest {
  name?: string;
  id?: string;
  body?: string;
  githubEvent?: string;
  isSigned?: boolean;
  excerpt?: WebhookExcerpt;
}

export interface Edge {
  sinkNodeName?: string;
  legacyCondition?: LegacyEdgeCondition;
  condition?: VariableAssignment;
  variableMutations?: VariableMutation[];
  label?: string;
}

export interface EditScheduleRequest {
  id?: ScheduledWfRunId;
  paths?: string[];
  cronExpression?: string;
  intervalSeconds?: string;
  options?: ScheduleOptions;
  variables?: Record<string, VariableValue>;
  removedVariables?: string[];
}

export interface EditUserTaskRunCommentRequest {
  userCommentId?: number;
  userTaskRunId?: UserTaskRunId;
  userId?: string;
  comment?: string;
}

export interface EntrypointNode {
}

export interface EntrypointRun {
}

export interface EraseWfRunRequest {
  wfRunId?: WfRunId;
}

export interface Erasure {
  time?: string;
  caller?: string;
  isComplete?: boolean;
}

export interface ExitNode {
  failureDef?: FailureDef;
  returnContent?: VariableAssignment;
  restart?: Restart;
}

export interface ExitRun {
  restartedIn?: WfSpecId;
}

export interface ExponentialBackoffRetryPolicy {
  baseIntervalMs?: number;
  maxDelayMs?: string;
  multiplier?: number;
  jitter?: number;
}

export interface ExportCell {
  column?: string;
  kind?: ExportCell_Kind;
  text?: string;
}

export interface ExportPiece {
  rows?: number;
  content?: string;
  isComplete?: boolean;
}

export interface ExportRequest {
  format?: ExportRequest_Format;
  answers?: ListAnswersRequest;
  runs?: ListRunRowsRequest;
}

export interface ExportRow {
  run?: string;
  cells?: ExportCell[];
  line?: string;
  missingInputs?: string[];
}

export interface ExternalEvent {
  id?: ExternalEventId;
  createdAt?: string;
  content?: VariableValue;
  threadRunNumber?: number;
  nodeRunPosition?: number;
  claimed?: boolean;
  handlerThreadNumber?: number;
  droppedReason?: string;
  outlivesRun?: boolean;
  caller?: string;
  sendingRun?: string;
}

export interface ExternalEventDef {
  id?: ExternalEventDefId;
  createdAt?: string;
  retentionPolicy?: ExternalEventRetentionPolicy;
  typeInformation?: ReturnType;
  correlatedEventConfig?: CorrelatedEventConfig;
  hidesContent?: boolean;
  hasClassCode?: boolean;
  strictReaders?: string[];
  declared?: DeclaredEvent;
}

export interface ExternalEventDefId {
  name?: string;
}

export interface ExternalEventDefIdList {
  results?: ExternalEventDefId[];
  bookmark?: string;
}

export interface ExternalEventId {
  wfRunId?: WfRunId;
  externalEventDefId?: ExternalEventDefId;
  guid?: string;
}

export interface ExternalEventIdList {
  results?: ExternalEventId[];
  bookmark?: string;
}

export interface ExternalEventList {
  results?: ExternalEvent[];
  bookmark?: string;
}

export interface ExternalEventNode {
  externalEventDefId?: ExternalEventDefId;
  timeoutSeconds?: VariableAssignment;
  correlationKey?: VariableAssignment;
  maskCorrelationKey?: boolean;
  givesWay?: boolean;
  dropsEarlier?: boolean;
  keepsEarlier?: boolean;
}

export interface ExternalEventNodeRun {
  externalEventDefId?: ExternalEventDefId;
  eventTime?: string;
  externalEventId?: ExternalEventId;
  timedOut?: boolean;
  correlationKey?: string;
  maskCorrelationKey?: boolean;
  offeredGuid?: string;
  closedAt?: string;
  offeredBroadcast?: string;
  offeredArrival?: string;
  offerIsHeld?: boolean;
  sentGuid?: string;
  earliestArrival?: string;
  runStart?: string;
  returnedBatch?: boolean;
  guardsKey?: boolean;
  keepsGuard?: boolean;
}

export interface ExternalEventRetentionPolicy {
  secondsAfterPut?: string;
}

export interface FailWfRunRequest {
  wfRunId?: WfRunId;
  reason?: string;
}

export interface Failure {
  failureName?: string;
  message?: string;
  content?: VariableValue;
  wasProperlyHandled?: boolean;
  failureHandlerThreadrunId?: number;
  classes?: string[];
  text?: string;
  cause?: Failure;
  hasLostCause?: boolean;
  hasLostContent?: boolean;
  place?: string;
  masked?: boolean;
  raisingThread?: number;
  origins?: ClassOrigins;
  unmaskedMessage?: string;
  attributes?: string;
}

export interface FailureBeingHandled {
  threadRunNumber?: number;
  nodeRunPosition?: number;
  failureNumber?: number;
}

export interface FailureDef {
  failureName?: string;
  message?: string;
  content?: VariableAssignment;
}

export interface FailureEdge {
  classes?: string[];
  sinkNodeName?: string;
  onlyIf?: string;
}

export interface FailureHandlerDef {
  handlerSpecName?: string;
  specificFailure?: string;
  anyFailureOfType?: FailureHandlerDef_LHFailureType;
}

export interface FailureHold {
  until?: string;
  outcome?: FailureHold_Outcome;
}

export interface FeedCursor {
  firstSlot?: number;
  endSlot?: number;
  position?: string;
}

export interface FindRunsRequest {
  bookmark?: string;
  limit?: number;
  text?: string;
  wfSpecName?: string;
}

export interface Finding {
  kind?: Verdict_Kind;
  text?: string;
  place?: string;
  consent?: string;
}

export interface Firing {
  time?: string;
  cause?: Firing_Cause;
  outcome?: Firing_Outcome;
  wfRunId?: WfRunId;
  status?: LHStatus;
  errorMessage?: string;
  count?: string;
  lastTime?: string;
  caller?: string;
}

export interface FirstForm {
  id?: UserTaskRunId;
  scheduledTime?: string;
  distinct?: string;
}

export interface ForgetContinuousBackupRequest {
  destination?: string;
}

export interface ForkPoint {
  parent?: number;
  index?: string;
}

export interface Form {
  userTaskRun?: UserTaskRun;
  fields?: UserTaskField[];
  schema?: string;
  shownSchema?: string;
  refusal?: string;
  json?: string;
  isSeat?: boolean;
  failedEvents?: number[];
  isBeingValidated?: boolean;
  askedAgain?: UserTaskRun;
  vote?: FormVote;
}

export interface FormList {
  results?: UserTaskRun[];
  bookmark?: string;
  count?: string;
  isCountCapped?: boolean;
}

export interface FormVote {
  id?: UserTaskRunId;
  scheduledTime?: string;
  status?: FormVote_Status;
  answers?: UserTaskRun[];
  claimants?: string[];
  history?: UserTaskEvent[];
}

export interface FormerOwners {
  owners?: NameOwner[];
}

export interface Founding {
  id?: string;
  name?: string;
  origin?: Founding_Origin;
  predecessor?: string;
}

export interface GetBulkJobRequest {
  id?: BulkJobId;
}

export interface GetFormRequest {
  userTaskRunId?: UserTaskRunId;
  scheduledTime?: string;
  userId?: string;
  withJson?: boolean;
  asVoter?: boolean;
}

export interface GetLatestUserTaskDefRequest {
  name?: string;
}

export interface GetLatestWfSpecRequest {
  name?: string;
  majorVersion?: number;
  fingerprint?: string;
}

export interface GetLimitKeyRequest {
  id?: LimitId;
  permit?: string;
}

export interface GetOutcomeRequest {
  wfRunId?: WfRunId;
  wfSpecName?: string;
  request?: ExternalEventDefId;
  requestGuid?: string;
  wait?: boolean;
}

export interface GetRetentionRequest {
  wfSpecName?: string;
}

export interface GetSplitRequest {
}

export interface GetStartFormRequest {
  wfSpecName?: string;
  key?: string;
}

export interface GetStepTimesRequest {
  wfSpecName?: string;
  wfSpecMajorVersion?: number;
  wfSpecRevision?: number;
  earliestStart?: string;
  latestStart?: string;
}

export interface GetStreamAddressRequest {
  wfRunId?: WfRunId;
  name?: string;
  expiresAt?: string;
}

export interface GroupRun {
  count?: number;
  limit?: number;
  started?: number;
  completed?: number;
  failed?: number;
  decidingThread?: number;
  stopping?: boolean;
  unrescuable?: boolean;
  repeatedStops?: number;
  counts?: number[];
  raised?: number;
  idle?: number;
}

export interface GuestForm {
  status?: GuestForm_Status;
  form?: Form;
  uploadBytesLeft?: string;
}

export interface GuestGrant {
  tenant?: string;
  userTaskRunId?: UserTaskRunId;
  scheduledMs?: string;
  epoch?: number;
  addressDigest?: string;
  expiryMs?: string;
}

export interface GuestRequest {
  grant?: GuestGrant;
  results?: Record<string, VariableValue>;
  uploadBytes?: number;
}

export interface HaltedByParentNodeHaltReason {
  parentThreadRunNumber?: number;
  waitingNodeRunPosition?: number;
}

export interface HandlingFailureHaltReason {
  handlerThreadId?: number;
}

export interface Header {
  name?: string;
  value?: string;
}

export interface HealthReport {
  node?: string;
  problems?: Problem[];
  restarting?: string[];
  answered?: string[];
  transfers?: string[];
  backups?: BackupRecord[];
}

export interface HealthRequest {
}

export interface IdentifyingInput {
  path?: string;
  text?: string;
}

export interface InactiveThreadRun {
  threadRun?: ThreadRun;
  archived?: ArchivedThreadRunInfo;
  queued?: QueuedThreadRunInfo;
  id?: InactiveThreadRunId;
}

export interface InactiveThreadRunId {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
}

export interface Incident {
  id?: string;
  wfSpecName?: string;
  state?: Incident_State;
  step?: Step;
  pattern?: string;
  wfRuns?: string;
  rescuable?: string;
  firstTime?: string;
  latest?: IncidentRun;
  isBusinessError?: boolean;
  heldUntil?: string;
  unserved?: QueueSelection;
}

export interface IncidentList {
  results?: Incident[];
  bookmark?: string;
  incomplete?: boolean;
}

export interface IncidentResolution {
  request?: ResolveIncidentRequest;
  total?: string;
  reached?: string;
  succeeded?: string;
  refused?: string;
  skipped?: string;
  refusals?: IncidentResolution_Refusal[];
  state?: Incident_State;
  failedAgain?: string;
}

export interface IncidentResolution_Refusal {
  wfRunId?: WfRunId;
  reason?: string;
}

export interface IncidentRun {
  wfRunId?: WfRunId;
  time?: string;
  error?: string;
  rescuable?: boolean;
  inputs?: IdentifyingInput[];
  heldUntil?: string;
}

export interface IncidentRunList {
  results?: IncidentRun[];
  bookmark?: string;
}

export interface IncidentTotals {
  state?: Incident_State;
  wfRuns?: string;
  rescuable?: string;
  isFailedCompensation?: boolean;
  lastJoinedMs?: string;
  unserved?: QueueSelection;
}

export interface IndexedInput {
  path?: string;
  keys?: string[];
  form?: IndexedInput_Form;
  defaultValue?: VariableValue;
  hasWords?: boolean;
}

export interface InlineArrayDef {
  arrayType?: TypeDefinition;
}

export interface InlineMapDef {
  keyType?: TypeDefinition;
  valueType?: TypeDefinition;
}

export interface InlineStruct {
  fields?: Record<string, StructField>;
}

export interface InlineStructBuilder {
  fields?: Record<string, InlineStructFieldValue>;
}

export interface InlineStructDef {
  fields?: Record<string, StructFieldDef>;
}

export interface InlineStructFieldValue {
  simpleValue?: VariableAssignment;
  subStructure?: InlineStructBuilder;
}

export interface InputIndex {
  fields?: IndexedInput[];
  unindexed?: string[];
}

export interface InputMatch {
  path?: string;
  value?: VariableValue;
}

export interface InterruptDef {
  externalEventDefId?: ExternalEventDefId;
  handlerSpecName?: string;
  replies?: boolean;
  concurrent?: boolean;
  dropsEarlier?: boolean;
  byStarter?: boolean;
}

export interface Interrupted {
  interruptThreadId?: number;
}

export interface JobVersion {
  module?: string;
  limitsDigest?: string;
  firstRevision?: number;
  isSuperseded?: boolean;
  others?: JobVersion_Function[];
  types?: string;
  searchable?: IndexedInput[];
}

export interface JobVersion_Function {
  module?: string;
  parameters?: string[];
}

export interface JointRequest {
  ticket?: string;
  terms?: string[];
  priority?: number;
  lostTurns?: number;
  wait?: JointRequest_Wait;
}

export interface JsonIndex {
  fieldPath?: string;
  fieldType?: VariableType;
}

export interface LHHostInfo {
  host?: string;
  port?: number;
}

export interface LHPath {
  path?: LHPath_Selector[];
}

export interface LHPath_Selector {
  key?: string;
  index?: number;
  dynamic?: VariableAssignment;
}

export interface LHTaskError {
  type?: LHErrorType;
  message?: string;
  classes?: string[];
  text?: string;
  origins?: ClassOrigins;
  attributes?: string;
  causes?: ReportedCause[];
  isTooLarge?: boolean;
  isResultLost?: boolean;
}

export interface LHTaskException {
  name?: string;
  message?: string;
  content?: VariableValue;
  classes?: string[];
  origins?: ClassOrigins;
  masked?: boolean;
  attributes?: string;
  causes?: ReportedCause[];
}

export interface LateFailure {
  error?: LHTaskError;
  delayMs?: string;
}

export interface Lateness {
  afterRun?: string;
  isKeyMasked?: boolean;
  isReported?: boolean;
}

export interface LegacyEdgeCondition {
  comparator?: Comparator;
  left?: VariableAssignment;
  right?: VariableAssignment;
}

export interface LimitDef {
  name?: string;
  declared?: LimitSettings;
  override?: LimitSettings;
  exceptOverridden?: boolean;
  closedUntil?: string;
}

export interface LimitId {
  name?: string;
  key?: string;
}

export interface LimitKey {
  id?: LimitId;
  holders?: number;
  waiters?: string;
  override?: LimitSettings;
  closedUntil?: string;
  spent?: number;
  spentAtMs?: string;
  reserved?: string;
  dueMs?: string;
  masked?: boolean;
  inLanes?: string;
  keeper?: string;
  window?: RateWindow;
  abandonedBy?: NodeRunId;
  abandonedUntilMs?: string;
  borrowers?: number;
}

export interface LimitKeyDetails {
  key?: LimitKey;
  settings?: LimitSettings;
  holders?: Permit[];
  waiters?: Permit[];
  ahead?: number;
}

export interface LimitKeyList {
  results?: LimitKey[];
  bookmark?: string;
}

export interface LimitList {
  results?: LimitSummary[];
  bookmark?: string;
}

export interface LimitRate {
  count?: string;
  periodMs?: string;
  burst?: string;
  strict?: boolean;
}

export interface LimitSettings {
  concurrent?: number;
  rate?: LimitRate;
  isNoLock?: boolean;
}

export interface LimitSummary {
  limit?: LimitDef;
  waiters?: string;
  waitingSince?: string;
}

export interface ListAnswersRequest {
  since?: string;
  until?: string;
  userId?: string;
  wfSpecName?: string;
  format?: ListAnswersRequest_Format;
  limit?: number;
  bookmark?: string;
}

export interface ListCallFilesRequest {
  taskRunId?: TaskRunId;
  name?: string;
  attemptNumber?: number;
}

export interface ListCallsRequest {
  bookmark?: string;
  limit?: number;
  state?: OpenCall_State;
  queues?: QueueSelection;
  workerId?: string;
}

export interface ListClaimsRequest {
  bookmark?: string;
  limit?: number;
  wfRunId?: WfRunId;
}

export interface ListExternalEventsRequest {
  wfRunId?: WfRunId;
  bookmark?: string;
  limit?: number;
}

export interface ListFormsRequest {
  box?: ListFormsRequest_Box;
  userId?: string;
  userGroups?: string[];
  name?: string;
  title?: string;
  dueBefore?: string;
  limit?: number;
  bookmark?: string;
  assignee?: string;
  withSeats?: boolean;
}

export interface ListIncidentRunsRequest {
  bookmark?: string;
  limit?: number;
  wfSpecName?: string;
  id?: string;
}

export interface ListIncidentsRequest {
  bookmark?: string;
  limit?: number;
  wfSpecName?: string;
}

export interface ListLimitKeysRequest {
  bookmark?: string;
  limit?: number;
  name?: string;
}

export interface ListLimitsRequest {
  bookmark?: string;
  limit?: number;
  name?: string;
}

export interface ListNodeRunsRequest {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
  bookmark?: string;
  limit?: number;
}

export interface ListOwnRunsRequest {
  bookmark?: string;
  limit?: number;
}

export interface ListQuotaUsageMetricsRequest {
  quotaId?: QuotaId;
  windowStart?: string;
  windowEnd?: string;
}

export interface ListRetentionChangesRequest {
  bookmark?: string;
  limit?: number;
  operation?: BulkRetention;
}

export interface ListRunActionsRequest {
  bookmark?: string;
  limit?: number;
  wfRunId?: WfRunId;
  withDetails?: boolean;
  withEvents?: boolean;
}

export interface ListRunRowsRequest {
  bookmark?: string;
  limit?: number;
  search?: SearchWfRunRequest;
  inputs?: string[];
  asCells?: boolean;
}

export interface ListSchedulesRequest {
  bookmark?: string;
  limit?: number;
  wfSpecName?: string;
}

export interface ListSchemasRequest {
  prefix?: string;
  bookmark?: string;
}

export interface ListTaskMetricsRequest {
  taskDef?: TaskDefId;
  windowStart?: string;
  windowEnd?: string;
}

export interface ListTaskQueuesRequest {
  bookmark?: string;
  limit?: number;
  task?: string;
}

export interface ListTaskRunsRequest {
  wfRunId?: WfRunId;
  bookmark?: string;
  limit?: number;
}

export interface ListThreadRunsRequest {
  bookmark?: string;
  limit?: number;
  wfRunId?: WfRunId;
  statuses?: LHStatus[];
}

export interface ListUserTaskRunRequest {
  wfRunId?: WfRunId;
  bookmark?: string;
  limit?: number;
}

export interface ListVariablesRequest {
  wfRunId?: WfRunId;
  bookmark?: string;
  limit?: number;
  asAssigned?: boolean;
}

export interface ListVisitsRequest {
  wfRunId?: WfRunId;
  bookmark?: string;
  limit?: number;
}

export interface ListWebhooksRequest {
  bookmark?: string;
  limit?: number;
  name?: string;
  withSelections?: boolean;
  failedAt?: CorrelatedEventId;
}

export interface ListWfMetricsRequest {
  wfSpec?: WfSpecId;
  windowStart?: string;
  windowEnd?: string;
}

export interface ListWorkflowEventsRequest {
  wfRunId?: WfRunId;
  bookmark?: string;
  limit?: number;
}

export interface ListedSchema {
  kind?: ListedSchema_Kind;
  name?: string;
  schema?: string;
  maySend?: boolean;
  mayRead?: boolean;
  failures?: string[];
}

export interface LittleHorseVersion {
  majorVersion?: number;
  minorVersion?: number;
  patchVersion?: number;
  preReleaseIdentifier?: string;
}

export interface LogEntries {
  partition?: number;
  firstIndex?: string;
  terms?: string[];
  data?: string[];
}

export interface LogLine {
  level?: number;
  text?: string;
  place?: string;
}

export interface MachineVersion {
  active?: number;
  supported?: number;
}

export interface ManualHalt {
  meaningOfLife?: boolean;
}

export interface Map {
  entries?: Map_Entry[];
  mapType?: InlineMapDef;
}

export interface MapBuilder {
  entries?: MapBuilder_Entry[];
  mapType?: InlineMapDef;
}

export interface MapBuilder_Entry {
  key?: VariableAssignment;
  value?: VariableAssignment;
}

export interface Map_Entry {
  key?: VariableValue;
  value?: VariableValue;
}

export interface Member {
  node?: string;
  address?: string;
  votes?: boolean;
  behind?: string;
  connected?: boolean;
  directory?: string;
  silent?: boolean;
  roundTripMs?: number;
  asksToRejoin?: boolean;
  saturatedBitsPerS?: number;
  isTooOld?: boolean;
}

export interface MetadataOutputTopicRecord {
  wfSpec?: WfSpec;
  taskDef?: TaskDef;
  externalEventDef?: ExternalEventDef;
  workflowEventDef?: WorkflowEventDef;
  userTaskDef?: UserTaskDef;
  structDef?: StructDef;
}

export interface MetricWindow {
  id?: MetricWindowId;
  workflow?: WfMetrics;
  task?: TaskMetrics;
  quotaUsage?: QuotaUsageMetrics;
}

export interface MetricWindowId {
  wfSpecId?: WfSpecId;
  taskDefId?: TaskDefId;
  userTaskDefId?: UserTaskDefId;
  quotaId?: QuotaId;
  tenantId?: TenantId;
  windowStart?: string;
  metricType?: MetricWindowType;
}

export interface MetricWindowIdList {
  bookmark?: string;
  results?: MetricWindowId[];
}

export interface MetricsList {
  windows?: MetricWindow[];
}

export interface MigrateWfRunsRequest {
  migrate?: RepairAction_Migrate;
  reason?: string;
}

export interface MigrateWfSpecRequest {
  oldWfSpec?: WfSpecId;
  migration?: WfSpecVersionMigration;
  reason?: string;
}

export interface MigrationPreview {
  report?: MigrationReport;
  bookmark?: string;
  switches?: VersionSwitch[];
  rule?: SwitchRule;
  repeatsRule?: boolean;
}

export interface MigrationReport {
  lines?: MigrationReport_Line[];
}

export interface MigrationReport_Line {
  verdict?: Verdict;
  wfRuns?: string;
  samples?: WfRunId[];
}

export interface MigrationVars {
  varAssignmentByVarName?: Record<string, VariableAssignment>;
}

export interface NameOrigin {
  name?: string;
  project?: string;
  module?: string;
  fingerprint?: string;
  copies?: string[];
}

export interface NameOwner {
  name?: string;
  project?: string;
  modules?: string[];
}

export interface Node {
  outgoingEdges?: Edge[];
  failureHandlers?: FailureHandlerDef[];
  entrypoint?: EntrypointNode;
  exit?: ExitNode;
  task?: TaskNode;
  externalEvent?: ExternalEventNode;
  startThread?: StartThreadNode;
  waitForThreads?: WaitForThreadsNode;
  nop?: NopNode;
  sleep?: SleepNode;
  userTask?: UserTaskNode;
  startMultipleThreads?: StartMultipleThreadsNode;
  throwEvent?: ThrowEventNode;
  waitForCondition?: WaitForConditionNode;
  runChildWf?: RunChildWfNode;
  waitForChildWf?: WaitForChildWfNode;
  acquire?: AcquireNode;
  sendEvent?: SendEventNode;
  places?: string[];
  failureEdges?: FailureEdge[];
  timeout?: VariableAssignment;
  deadline?: VariableAssignment;
  shielded?: boolean;
  compensates?: boolean;
  shieldedIf?: VariableAssignment;
  source?: string;
  blocks?: AcquireNode[];
  defaults?: number;
  actionDefaults?: number[];
  defaultDigests?: string[];
}

export interface NodeLoad {
  node?: string;
  zone?: string;
  replicas?: number;
  draining?: boolean;
  dead?: boolean;
}

export interface NodeMigration {
  newNodeName?: string;
}

export interface NodeMigrationPlan {
  newNodeName?: string;
}

export interface NodeRun {
  id?: NodeRunId;
  wfSpecId?: WfSpecId;
  failureHandlerIds?: number[];
  status?: LHStatus;
  arrivalTime?: string;
  endTime?: string;
  threadSpecName?: string;
  nodeName?: string;
  errorMessage?: string;
  failures?: Failure[];
  task?: TaskNodeRun;
  externalEvent?: ExternalEventNodeRun;
  entrypoint?: EntrypointRun;
  exit?: ExitRun;
  startThread?: StartThreadRun;
  waitForThreads?: WaitForThreadsRun;
  sleep?: SleepNodeRun;
  userTask?: UserTaskNodeRun;
  startMultipleThreads?: StartMultipleThreadsRun;
  throwEvent?: ThrowEventNodeRun;
  waitForCondition?: WaitForConditionRun;
  runChildWf?: RunChildWfNodeRun;
  waitForChildWf?: WaitForChildWfNodeRun;
  acquire?: AcquireRun;
  sendEvent?: SendEventRun;
  logs?: LogLine[];
  timeout?: string;
  deadline?: string;
  cancellation?: Failure;
  turn?: string;
  hasTurn?: boolean;
  sequence?: string;
  repairs?: Repair[];
  childrenAborted?: boolean;
  keepsResult?: boolean;
  abandoned?: Abandonment;
  continuation?: Continuation;
  changedVariables?: string[];
  recomputedFrom?: string[];
  hold?: FailureHold;
  switch?: Switch;
  wasStopped?: boolean;
}

export interface NodeRunId {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
  position?: number;
}

export interface NodeRunIdList {
  results?: NodeRunId[];
  bookmark?: string;
}

export interface NodeRunList {
  results?: NodeRun[];
  bookmark?: string;
}

export interface NodeStatus {
  node?: string;
  role?: Role;
  leader?: string;
  term?: string;
  commitIndex?: string;
  appliedIndex?: string;
  pid?: number;
  members?: Member[];
  version?: string;
  entriesApplied?: string;
  commandsApplied?: string;
  syncs?: string;
  checkpoints?: string;
  logCuts?: string;
  syncP50Ms?: number;
  markIndex?: string;
  markHash?: string;
  machineVersion?: number;
  machineVersionKnown?: number;
  logBytes?: string;
  stateBytes?: string;
  diskFreeBytes?: string;
  diskBytes?: string;
  partitions?: PartitionStatus[];
  split?: Split;
  clusterId?: string;
  directory?: string;
  uptimeS?: number;
  lastBackupMs?: string;
  recentSyncMs?: number;
  timeOffsetMs?: string;
  hasSuspendedKeys?: boolean;
  restorableMs?: string;
  isPaused?: boolean;
  transfers?: StateTransfer[];
  growth?: StateGrowth;
  diskReserveBytes?: string;
  writeStall?: string;
  maxMachineVersion?: number;
  backups?: BackupRecords;
  isRestored?: boolean;
  foundingId?: string;
  stateKeys?: string;
  credentials?: CredentialKind[];
  isOpenByMistake?: boolean;
  unboundAdmins?: string[];
}

export interface NodeVisits {
  wfSpecId?: WfSpecId;
  threadSpecName?: string;
  nodeName?: string;
  place?: string;
  threadRunNumbers?: number[];
  positions?: number[];
  arrivalMs?: string[];
  endMs?: string[];
  hasFailed?: boolean[];
}

export interface NopNode {
  program?: string;
  source?: string;
  masked?: boolean;
}

export interface OfferedRequest {
  name?: string;
  schema?: string;
  type?: TypeDefinition;
  reply?: OwnOutcome;
}

export interface OpenCall {
  id?: TaskRunId;
  wfSpecName?: string;
  task?: string;
  queue?: string;
  state?: OpenCall_State;
  since?: string;
  workerId?: string;
}

export interface OpenCallList {
  results?: OpenCall[];
  bookmark?: string;
}

export interface Outcome {
  status?: LHStatus;
  isHeld?: boolean;
  json?: string;
  failureName?: string;
  failureMessage?: string;
}

export interface OutputTopicConfig {
  defaultRecordingLevel?: OutputTopicConfig_OutputTopicRecordingLevel;
}

export interface OutputTopicRecord {
  timestamp?: string;
  taskRun?: TaskRun;
  workflowEvent?: WorkflowEvent;
  wfRun?: WfRun;
  userTaskRun?: UserTaskRun;
  variable?: Variable;
  externalEvent?: ExternalEvent;
  correlatedEvent?: CorrelatedEvent;
  taskCheckpoint?: Checkpoint;
}

export interface OverrideLimitRequest {
  name?: string;
  key?: string;
  settings?: LimitSettings;
  reset?: boolean;
  exceptOverridden?: boolean;
}

export interface OwnOutcome {
  status?: LHStatus;
  json?: string;
  failureName?: string;
  failureMessage?: string;
}

export interface OwnRun {
  id?: WfRunId;
  wfSpecName?: string;
  startTime?: string;
  endTime?: string;
  stage?: string;
  inputs?: string;
  outcome?: OwnOutcome;
  needsAnswer?: boolean;
  inputsSchema?: string;
  resultSchema?: string;
  forms?: Form[];
  requests?: OfferedRequest[];
}

export interface OwnRunList {
  results?: OwnRun[];
  bookmark?: string;
}

export interface ParentHalted {
  parentThreadId?: number;
}

export interface PartitionCut {
  index?: string;
  term?: string;
  timeMs?: string;
  entryDigest?: string;
  stateChecksum?: string;
  computedBy?: string;
  routingVersion?: string;
  generation?: string;
  internalErrorIndex?: string;
  fork?: ForkPoint;
}

export interface PartitionStatus {
  partition?: number;
  slots?: number;
  nodes?: string[];
  replica?: NodeStatus;
  firstSlot?: number;
}

export interface PauseQueuesRequest {
  queues?: QueueSelection;
  resume?: boolean;
}

export interface PendingFailureHandler {
  failedThreadRun?: number;
  handlerSpecName?: string;
}

export interface PendingFailureHandlerHaltReason {
  nodeRunPosition?: number;
}

export interface PendingInterrupt {
  externalEventId?: ExternalEventId;
  handlerSpecName?: string;
  interruptedThreadId?: number;
  turn?: string;
}

export interface PendingInterruptHaltReason {
  externalEventId?: ExternalEventId;
}

export interface PendingRewind {
  abortReason?: string;
  isAbortByParent?: boolean;
  hasFailedCompensation?: boolean;
}

export interface PendingSwitch {
  wfSpecId?: WfSpecId;
  obstacles?: Finding[];
}

export interface Percentiles {
  p50Ms?: string;
  p95Ms?: string;
  p99Ms?: string;
}

export interface Permit {
  limit?: LimitId;
  cost?: string;
  priority?: number;
  share?: string;
  weight?: number;
  masked?: boolean;
  id?: string;
  task?: TaskRunId;
  thread?: NodeRunId;
  since?: string;
  isGranted?: boolean;
  isMetered?: boolean;
  hasStarted?: boolean;
  block?: number;
  isBorrowed?: boolean;
  joint?: JointRequest;
  lane?: string;
  isPlaceholder?: boolean;
  isStrict?: boolean;
  startedMs?: string;
  prepaidBy?: string;
  lentBy?: string;
  hasWaited?: boolean;
  isRegained?: boolean;
}

export interface PermitRequest {
  limit?: string;
  key?: VariableAssignment;
  cost?: VariableAssignment;
  priority?: VariableAssignment;
  share?: VariableAssignment;
  weight?: VariableAssignment;
}

export interface PostponedEnd {
  status?: TaskStatus;
  delayMs?: string;
}

export interface PreviewMigrationRequest {
  bookmark?: string;
  migrate?: RepairAction_Migrate;
  candidate?: PutWfSpecRequest;
  wfRunId?: WfRunId;
  childCandidates?: PutWfSpecRequest[];
  verdictsOnly?: boolean;
}

export interface Principal {
  id?: PrincipalId;
  createdAt?: string;
  perTenantAcls?: Record<string, ServerACLs>;
  globalAcls?: ServerACLs;
  credential?: CredentialKind;
}

export interface PrincipalId {
  id?: string;
}

export interface PrincipalIdList {
  results?: PrincipalId[];
  bookmark?: string;
}

export interface Problem {
  kind?: string;
  severity?: Problem_Severity;
  message?: string;
  nodes?: string[];
  partition?: number;
  runbook?: string;
  subject?: string;
}

export interface PutCheckpointRequest {
  taskRunId?: TaskRunId;
  taskAttempt?: number;
  value?: VariableValue;
  logs?: string;
  masked?: boolean;
}

export interface PutCheckpointResponse {
  flowControlContinueType?: PutCheckpointResponse_FlowControlContinue;
  createdCheckpoint?: Checkpoint;
}

export interface PutCorrelatedEventRequest {
  key?: string;
  externalEventDefId?: ExternalEventDefId;
  content?: VariableValue;
  guid?: string;
  needsReceiver?: boolean;
}

export interface PutExternalEventDefRequest {
  name?: string;
  retentionPolicy?: ExternalEventRetentionPolicy;
  contentType?: ReturnType;
  correlatedEventConfig?: CorrelatedEventConfig;
  hidesContent?: boolean;
  hasClassCode?: boolean;
}

export interface PutExternalEventRequest {
  wfRunId?: WfRunId;
  externalEventDefId?: ExternalEventDefId;
  guid?: string;
  content?: VariableValue;
  threadRunNumber?: number;
  nodeRunPosition?: number;
  needsReceiver?: boolean;
}

export interface PutLimitRequest {
  name?: string;
  settings?: LimitSettings;
  unlessKnown?: boolean;
}

export interface PutPrincipalRequest {
  id?: string;
  perTenantAcls?: Record<string, ServerACLs>;
  globalAcls?: ServerACLs;
  overwrite?: boolean;
  credential?: CredentialKind;
}

export interface PutQuotaRequest {
  tenant?: TenantId;
  principal?: PrincipalId;
  writeRequestsPerSecond?: number;
  mustBeNew?: boolean;
}

export interface PutRequestRequest {
  wfRunId?: WfRunId;
  externalEventDefId?: ExternalEventDefId;
  guid?: string;
  content?: VariableValue;
}

export interface PutRetentionRequest {
  wfSpecName?: string;
  retention?: Retention;
}

export interface PutStandaloneTaskRequest {
  task?: TaskNode;
  inputs?: VariableDef[];
  fingerprint?: string;
  isOfCaller?: boolean;
  module?: string;
  limitsDigest?: string;
  isNamed?: boolean;
  retentionSeconds?: number;
  types?: string;
  searchable?: IndexedInput[];
  hasDefaultName?: boolean;
}

export interface PutStructDefRequest {
  name?: string;
  description?: string;
  structDef?: InlineStructDef;
  allowedUpdates?: StructDefCompatibilityType;
  unlessKnown?: boolean;
}

export interface PutSubscriptionRequest {
  name?: string;
  kinds?: ChangeKind[];
  maxBytes?: string;
  unlessKnown?: boolean;
  workflows?: string[];
  statuses?: LHStatus[];
}

export interface PutTaskDefRequest {
  name?: string;
  inputVars?: VariableDef[];
  returnType?: ReturnType;
  description?: string;
  mergeMasks?: boolean;
  fingerprint?: string;
  signature?: string;
  followsRevision?: number;
  isForced?: boolean;
  beginsStoredResult?: boolean;
  addsMembers?: boolean;
}

export interface PutTaskOwnersRequest {
  origins?: NameOrigin[];
  adopts?: boolean;
}

export interface PutTenantRequest {
  id?: string;
  outputTopicConfig?: OutputTopicConfig;
  mustBeNew?: boolean;
}

export interface PutUserTaskDefRequest {
  name?: string;
  fields?: UserTaskField[];
  description?: string;
}

export interface PutUserTaskRunCommentRequest {
  userTaskRunId?: UserTaskRunId;
  userId?: string;
  comment?: string;
}

export interface PutWebhookRequest {
  name?: string;
  signature?: string;
  routes?: WebhookRoute[];
  unlessKnown?: boolean;
}

export interface PutWfSpecRequest {
  name?: string;
  threadSpecs?: Record<string, ThreadSpec>;
  entrypointThreadName?: string;
  retentionPolicy?: WorkflowRetentionPolicy;
  parentWfSpec?: WfSpec_ParentWfSpecReference;
  allowedUpdates?: AllowedUpdateType;
  module?: string;
  inputIndex?: InputIndex;
  sources?: SourceText[];
  fingerprint?: string;
  unlessKnown?: boolean;
  ifLatest?: WfSpecId;
}

export interface PutWorkflowEventDefRequest {
  name?: string;
  contentType?: ReturnType;
}

export interface PutWorkflowMigrationPlanRequest {
  name?: string;
  oldWfSpec?: WfSpecId;
  majorVersion?: number;
  revision?: number;
  threadMigrations?: Record<string, ThreadMigrationPlanRequest>;
}

export interface PutWorkflowOwnersRequest {
  origins?: NameOrigin[];
  adopts?: boolean;
}

export interface QueuePauses {
  paused?: QueueSelection[];
}

export interface QueueSelection {
  task?: string;
  queue?: string;
}

export interface QueueSummary {
  name?: string;
  delayed?: string;
  retrying?: string;
  paused?: string;
  limited?: string;
  queued?: string;
  running?: string;
  waitingJobs?: string;
  waitingSince?: string;
  workers?: string[];
  isPaused?: boolean;
  growthPerMinute?: number;
  emptyInSeconds?: string;
}

export interface QueuedThreadRunInfo {
  inputVars?: Record<string, VariableValue>;
}

export interface Quota {
  id?: QuotaId;
  createdAt?: string;
  writeRequestsPerSecond?: number;
}

export interface QuotaId {
  tenant?: TenantId;
  principal?: PrincipalId;
}

export interface QuotaIdList {
  results?: QuotaId[];
  bookmark?: string;
}

export interface QuotaUsageMetrics {
  requestsObserved?: number;
  requestsThrottled?: number;
  totalThrottleTimeMs?: string;
}

export interface RateWindow {
  timesMs?: string[];
  costs?: string[];
  keptMs?: string;
}

export interface ReadSegmentRequest {
  after?: Cut;
  restorableMs?: string;
  evenIfIdle?: boolean;
  report?: BackupReport;
  checksFounding?: boolean;
}

export interface ReadStreamRequest {
  wfRunId?: WfRunId;
  name?: string;
  after?: string;
}

export interface RebalancePlan {
  tableVersion?: string;
  rebalancing?: boolean;
  moves?: ReplicaMove[];
  nodes?: NodeLoad[];
  replicas?: number;
  requiredMoves?: number;
}

export interface RebalanceRequest {
  action?: RebalanceRequest_Action;
  tableVersion?: string;
  replicas?: number;
}

export interface RecentRuns {
  minutes?: RecentRuns_Minute[];
  isCapped?: boolean;
}

export interface RecentRuns_Minute {
  start?: string;
  started?: number;
  completed?: number;
  failed?: number;
  exceptions?: number;
  unresolved?: number;
}

export interface RecoverPartitionRequest {
  partition?: number;
  accepted?: string;
}

export interface RecoveryPlan {
  replicas?: SurvivingReplica[];
  silent?: string[];
  leader?: string;
  obstacle?: string;
  fingerprint?: string;
}

export interface RefreshTimeZoneRequest {
  id?: ScheduledWfRunId;
  timeZone?: TimeZone;
}

export interface RegisterTaskWorkerRequest {
  taskWorkerId?: string;
  taskDefId?: TaskDefId;
  onlyHosts?: boolean;
}

export interface RegisterTaskWorkerResponse {
  yourHosts?: LHHostInfo[];
  isClusterHealthy?: boolean;
}

export interface Registration {
  wfSpec?: PutWfSpecRequest;
  taskDef?: PutTaskDefRequest;
  standaloneTask?: PutStandaloneTaskRequest;
  structDef?: PutStructDefRequest;
  userTaskDef?: PutUserTaskDefRequest;
  externalEventDef?: PutExternalEventDefRequest;
  workflowEventDef?: PutWorkflowEventDefRequest;
  limit?: PutLimitRequest;
  webhook?: PutWebhookRequest;
  taskOwners?: PutTaskOwnersRequest;
  workflowOwners?: PutWorkflowOwnersRequest;
}

export interface ReleaseTaskPermitRequest {
  id?: TaskBlockId;
  closesForMs?: string;
}

export interface RemoveMemberRequest {
  node?: string;
}

export interface RenewLeaseRequest {
  taskRunId?: TaskRunId;
  attemptNumber?: number;
}

export interface RenewLeaseResponse {
  isCancelled?: boolean;
}

export interface Repair {
  kind?: Repair_Kind;
  time?: string;
  wfSpecId?: WfSpecId;
  variables?: string[];
  position?: number;
}

export interface RepairAction {
  migrate?: RepairAction_Migrate;
  assign?: RepairAction_Assign;
  rewind?: RepairAction_Rewind;
}

export interface RepairAction_Assign {
  variables?: Record<string, VariableValue>;
  typed?: string[];
  accept?: string[];
}

export interface RepairAction_Migrate {
  wfSpecId?: WfSpecId;
  accept?: string[];
  failed?: boolean;
  ifCurrent?: boolean;
  fromNowOn?: boolean;
}

export interface RepairAction_Rewind {
  position?: number;
  step?: string;
  compensate?: boolean;
  accept?: string[];
}

export interface RepairResult {
  isDone?: boolean;
  steps?: string;
  verdict?: Verdict;
  unread?: string[];
  outdatedForms?: string[];
}

export interface RepairWfRunRequest {
  wfRunId?: WfRunId;
  action?: RepairAction;
  reason?: string;
}

export interface ReplicaMove {
  partition?: number;
  leaving?: string;
  joining?: string;
  phase?: ReplicaMove_Phase;
}

export interface ReportTaskRun {
  taskRunId?: TaskRunId;
  time?: string;
  status?: TaskStatus;
  logOutput?: VariableValue;
  attemptNumber?: number;
  output?: VariableValue;
  error?: LHTaskError;
  exception?: LHTaskException;
  totalCheckpoints?: number;
  retryAfter?: RetryDelay;
  completesWithinMs?: string;
  disownedBy?: string;
}

export interface ReportedCause {
  classes?: string[];
  origins?: ClassOrigins;
  text?: string;
  attributes?: string;
  name?: string;
  content?: VariableValue;
}

export interface RescueThreadRunRequest {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
  skipCurrentNode?: boolean;
  reason?: string;
}

export interface ResolveIncidentRequest {
  wfSpecName?: string;
  id?: string;
  action?: ResolveIncidentRequest_Action;
  reason?: string;
  totals?: IncidentTotals;
  repair?: RepairAction;
  queues?: QueueSelection;
  toQueue?: string;
  includeWaiting?: boolean;
  confirmed?: ConfirmedRuns;
}

export interface Restart {
  inputs?: Record<string, VariableAssignment>;
}

export interface ResumeClusterRequest {
}

export interface ResumeClusterResponse {
  wasPaused?: boolean;
}

export interface ResumeWfRunRequest {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
  reason?: string;
}

export interface Retention {
  seconds?: string;
  source?: Retention_Source;
}

export interface RetentionChange {
  wfRunId?: WfRunId;
  hasExpired?: boolean;
}

export interface RetentionChangeList {
  results?: RetentionChange[];
  bookmark?: string;
}

export interface RetryCompensationsRequest {
  wfRunId?: WfRunId;
  reason?: string;
}

export interface RetryDelay {
  delayMs?: string;
  closesLimit?: string;
}

export interface ReturnType {
  returnType?: TypeDefinition;
}

export interface RunAction {
  wfRunId?: WfRunId;
  time?: string;
  kind?: RunAction_Kind;
  caller?: string;
  user?: string;
  reason?: string;
  detail?: string;
  via?: RunAction_Via;
  viaId?: string;
  form?: UserTaskRunId;
  changes?: RunAction_Change[];
  event?: ExternalEventId;
}

export interface RunActionList {
  results?: RunAction[];
  bookmark?: string;
  hasDroppedSteps?: boolean;
  hasHiddenForms?: boolean;
  isChildless?: boolean;
}

export interface RunAction_Change {
  name?: string;
  oldValue?: VariableValue;
  newValue?: VariableValue;
}

export interface RunChildWfNode {
  wfSpecName?: string;
  wfSpecVar?: VariableAssignment;
  majorVersion?: number;
  inputs?: Record<string, VariableAssignment>;
  childId?: VariableAssignment;
  detached?: boolean;
  revision?: number;
  prefersCurrent?: boolean;
  passed?: string[];
  defaulted?: string[];
}

export interface RunChildWfNodeRun {
  childWfRunId?: WfRunId;
  inputs?: Record<string, VariableValue>;
  wfSpecId?: WfSpecId;
}

export interface RunList {
  results?: RunSummary[];
  bookmark?: string;
}

export interface RunMatch {
  run?: RunSummary;
  source?: RunMatch_Source;
  field?: string;
  value?: string;
}

export interface RunMatchList {
  results?: RunMatch[];
  bookmark?: string;
  incomplete?: boolean;
  unsearched?: string[];
  reasons?: string[];
}

export interface RunRowList {
  results?: ExportRow[];
  bookmark?: string;
}

export interface RunSelection {
  wfSpecName?: string;
  runs?: RunSelection_Run[];
}

export interface RunSelection_Run {
  id?: WfRunId;
  instance?: string;
}

export interface RunSummary {
  id?: WfRunId;
  wfSpecId?: WfSpecId;
  status?: LHStatus;
  startTime?: string;
  endTime?: string;
  errorMessage?: string;
  steps?: CurrentStep[];
  inputs?: IdentifyingInput[];
  failureName?: string;
  delayedUntil?: string;
  callState?: OpenCall_State;
  stage?: string;
  instance?: string;
}

export interface RunWfRequest {
  wfSpecName?: string;
  majorVersion?: number;
  revision?: number;
  variables?: Record<string, VariableValue>;
  id?: string;
  parentWfRunId?: WfRunId;
  eventDefId?: ExternalEventDefId;
  eventContent?: VariableValue;
  eventGuid?: string;
  ifExists?: IfExists;
  traceParent?: string;
  headers?: Header[];
  taskSignature?: string;
  delayMs?: string;
  delayFrom?: string;
  answerWithId?: boolean;
  expiresMs?: string;
  expiresFrom?: string;
  unlessWaiting?: boolean;
  matchTimes?: boolean;
  ifVersion?: WfSpecId;
}

export interface RunWfsRequest {
  starts?: RunWfsRequest_Start[];
}

export interface RunWfsRequest_Start {
  number?: string;
  request?: string;
}

export interface RunWfsResponse {
  outcomes?: RunWfsResponse_Outcome[];
}

export interface RunWfsResponse_Outcome {
  code?: number;
  message?: string;
  retryMs?: number;
  wfRun?: string;
}

export interface SaveUserTaskRunProgressRequest {
  userTaskRunId?: UserTaskRunId;
  results?: Record<string, VariableValue>;
  userId?: string;
  policy?: SaveUserTaskRunProgressRequest_SaveUserTaskRunAssignmentPolicy;
}

export interface ScheduleCalendar {
  startMs?: string;
  endMs?: string;
  phaseSeconds?: string;
  jitterSeconds?: string;
  skippedDays?: number[];
  workingDays?: WorkingDays;
  roll?: Roll;
}

export interface ScheduleList {
  results?: UpcomingRun[];
  bookmark?: string;
}

export interface ScheduleOptions {
  timeZone?: TimeZone;
  overlap?: Overlap;
  catchUpSeconds?: string;
  timeVariable?: string;
  expiresMs?: string;
  headers?: Header[];
  calendar?: ScheduleCalendar;
}

export interface ScheduleState {
  paused?: boolean;
  nextTime?: string;
  majorVersion?: number;
  revision?: number;
  started?: string;
  skippedOverlap?: string;
  skippedMissed?: string;
  skippedPaused?: string;
  failedToStart?: string;
  recent?: Firing[];
  running?: Firing[];
  queued?: string[];
  backfill?: string[];
  backfillTotal?: number;
  failed?: string;
  failures?: Firing[];
  backfillId?: string;
  backfillCaller?: string;
}

export interface ScheduleWfRequest {
  id?: string;
  wfSpecName?: string;
  majorVersion?: number;
  revision?: number;
  variables?: Record<string, VariableValue>;
  parentWfRunId?: WfRunId;
  cronExpression?: string;
  options?: ScheduleOptions;
  intervalSeconds?: string;
  taskSignature?: string;
  mustExist?: boolean;
  mustBeNew?: boolean;
}

export interface ScheduledBy {
  scheduleId?: ScheduledWfRunId;
  time?: string;
  cause?: Firing_Cause;
  caller?: string;
}

export interface ScheduledWfRun {
  id?: ScheduledWfRunId;
  wfSpecId?: WfSpecId;
  variables?: Record<string, VariableValue>;
  parentWfRunId?: WfRunId;
  cronExpression?: string;
  createdAt?: string;
  equivalentCronExpression?: string;
  options?: ScheduleOptions;
  state?: ScheduleState;
  intervalSeconds?: string;
  taskSignature?: string;
  nextTimes?: string[];
  countsFromStart?: boolean;
  hasBoundedJitter?: boolean;
}

export interface ScheduledWfRunId {
  id?: string;
}

export interface ScheduledWfRunIdList {
  results?: ScheduledWfRunId[];
}

export interface SchemaList {
  results?: ListedSchema[];
  bookmark?: string;
}

export interface SearchBulkJobRequest {
  bookmark?: string;
  limit?: number;
  status?: BulkJobStatus;
}

export interface SearchCorrelatedEventRequest {
  bookmark?: string;
  limit?: number;
  earliestStart?: string;
  latestStart?: string;
  externalEventDefId?: ExternalEventDefId;
  hasExternalEvents?: boolean;
}

export interface SearchExternalEventDefRequest {
  bookmark?: string;
  limit?: number;
  prefix?: string;
}

export interface SearchExternalEventRequest {
  bookmark?: string;
  limit?: number;
  earliestStart?: string;
  latestStart?: string;
  externalEventDefId?: ExternalEventDefId;
  isClaimed?: boolean;
}

export interface SearchNodeRunRequest {
  bookmark?: string;
  limit?: number;
  earliestStart?: string;
  latestStart?: string;
  status?: LHStatus;
  externalEventDef?: ExternalEventDefId;
}

export interface SearchPrincipalRequest {
  bookmark?: string;
  limit?: number;
  earliestStart?: string;
  latestStart?: string;
  isAdmin?: boolean;
  tenantId?: string;
}

export interface SearchQuotaRequest {
  bookmark?: string;
  limit?: number;
  tenantId?: string;
  principal?: PrincipalId;
}

export interface SearchScheduledWfRunRequest {
  wfSpecName?: string;
  majorVersion?: number;
  revision?: number;
}

export interface SearchStructDefRequest {
  bookmark?: string;
  limit?: number;
  prefix?: string;
  name?: string;
}

export interface SearchTaskDefRequest {
  bookmark?: string;
  limit?: number;
  prefix?: string;
}

export interface SearchTaskRunRequest {
  bookmark?: string;
  limit?: number;
  taskDefName?: string;
  status?: TaskStatus;
  earliestStart?: string;
  latestStart?: string;
}

export interface SearchTenantRequest {
  limit?: number;
  bookmark?: string;
}

export interface SearchUserTaskDefRequest {
  bookmark?: string;
  limit?: number;
  prefix?: string;
  name?: string;
}

export interface SearchUserTaskRunRequest {
  bookmark?: string;
  limit?: number;
  status?: UserTaskRunStatus;
  userTaskDefName?: string;
  userId?: string;
  userGroup?: string;
  earliestStart?: string;
  latestStart?: string;
}

export interface SearchVariableRequest {
  bookmark?: string;
  limit?: number;
  value?: VariableValue;
  wfSpecMajorVersion?: number;
  wfSpecRevision?: number;
  varName?: string;
  wfSpecName?: string;
}

export interface SearchWfMetricWindowRequest {
  bookmark?: string;
  limit?: number;
  wfSpecName?: string;
  earliestStart?: string;
  latestStart?: string;
  latestOnly?: boolean;
}

export interface SearchWfRunRequest {
  bookmark?: string;
  limit?: number;
  wfSpecName?: string;
  wfSpecMajorVersion?: number;
  wfSpecRevision?: number;
  status?: LHStatus;
  earliestStart?: string;
  latestStart?: string;
  variableFilters?: VariableMatch[];
  parentWfRunId?: WfRunId;
  showFullTree?: boolean;
  idPrefix?: string;
  rootsOnly?: boolean;
  inputFilters?: InputMatch[];
  statuses?: LHStatus[];
  callState?: OpenCall_State;
  heldOnly?: boolean;
  startedBy?: string;
}

export interface SearchWfSpecRequest {
  bookmark?: string;
  limit?: number;
  name?: string;
  prefix?: string;
  taskDefName?: string;
}

export interface SearchWorkflowEventDefRequest {
  bookmark?: string;
  limit?: number;
  prefix?: string;
}

export interface SearchWorkflowEventRequest {
  bookmark?: string;
  limit?: number;
  earliestStart?: string;
  latestStart?: string;
  workflowEventDefId?: WorkflowEventDefId;
}

export interface SearchWorkflowMigrationPlanRequest {
  bookmark?: string;
  limit?: number;
  wfSpecName?: string;
  prefix?: string;
}

export interface SegmentPart {
  cut?: Cut;
  entries?: LogEntries;
}

export interface SendEventNode {
  externalEventDefId?: ExternalEventDefId;
  correlationKey?: VariableAssignment;
  wfRunId?: VariableAssignment;
  content?: VariableAssignment;
  needsReceiver?: boolean;
}

export interface SendEventRun {
  correlationKey?: string;
  wfRunId?: string;
  isStored?: boolean;
  refusal?: string;
}

export interface SendOwnRequestRequest {
  wfSpecName?: string;
  id?: WfRunId;
  name?: string;
  content?: VariableValue;
}

export interface ServerACL {
  resources?: ACLResource[];
  allowedActions?: ACLAction[];
  name?: string;
  prefix?: string;
  userGroups?: string[];
}

export interface ServerACLs {
  acls?: ServerACL[];
}

export interface SleepNode {
  rawSeconds?: VariableAssignment;
  timestamp?: VariableAssignment;
  isoDate?: VariableAssignment;
  isDuration?: boolean;
}

export interface SleepNodeRun {
  maturationTime?: string;
  matured?: boolean;
  shortenedMs?: string;
}

export interface SourceText {
  name?: string;
  file?: string;
  firstLine?: number;
  text?: string;
}

export interface Split {
  id?: string;
  partition?: number;
  newPartition?: number;
  firstSlot?: number;
  endSlot?: number;
  phase?: Split_Phase;
  copying?: string[];
  keysRead?: string;
  reason?: string;
}

export interface SplitPartitionRequest {
  partition?: number;
}

export interface StartForm {
  id?: WfRunId;
  schema?: string;
  types?: Record<string, TypeDefinition>;
}

export interface StartFormList {
  wfSpecNames?: string[];
}

export interface StartMultipleThreadsNode {
  threadSpecName?: string;
  variables?: Record<string, VariableAssignment>;
  iterable?: VariableAssignment;
  group?: ThreadGroup;
}

export interface StartMultipleThreadsRun {
  threadSpecName?: string;
  childThreadIds?: number[];
  group?: GroupRun;
}

export interface StartOwnRunRequest {
  wfSpecName?: string;
  id?: WfRunId;
  inputs?: Record<string, VariableValue>;
}

export interface StartThreadNode {
  threadSpecName?: string;
  variables?: Record<string, VariableAssignment>;
}

export interface StartThreadRun {
  childThreadId?: number;
  threadSpecName?: string;
}

export interface StartedBulkJobs {
  jobs?: BulkJob[];
}

export interface StateGrowth {
  occupiedBytes?: string;
  reusableBytes?: string;
  bytesPerDay?: string;
  observedS?: number;
  daysUntilFull?: number;
}

export interface StateTransfer {
  purpose?: string;
  phase?: string;
  peer?: string;
  doneBytes?: string;
  totalBytes?: string;
}

export interface StatusRequest {
}

export interface Step {
  kind?: Step_Kind;
  name?: string;
  place?: string;
  label?: string;
  isFailedCompensation?: boolean;
}

export interface StepCount {
  threadSpecName?: string;
  nodeName?: string;
  step?: Step;
  waiting?: number;
  retrying?: number;
  failed?: number;
  held?: number;
}

export interface StepCountList {
  results?: StepCount[];
  bookmark?: string;
  wfRuns?: number;
}

export interface StepTime {
  wfSpecId?: WfSpecId;
  threadSpecName?: string;
  nodeName?: string;
  step?: Step;
  passed?: number;
  waiting?: number;
  visits?: number;
  median?: StepTime_Percentile;
  p95?: StepTime_Percentile;
  totalMs?: string;
  isSlowest?: boolean;
  slowestRuns?: StepTime_SlowRun[];
  stage?: string;
}

export interface StepTime_Percentile {
  ms?: string;
  isLowerBound?: boolean;
}

export interface StepTime_SlowRun {
  wfRunId?: WfRunId;
  ms?: string;
  isWaiting?: boolean;
}

export interface StepTimes {
  steps?: StepTime[];
  wfRuns?: string;
  isEstimate?: boolean;
  sampled?: number;
  truncated?: number;
  stages?: StepTime[];
}

export interface StepVariables {
  isDone?: boolean;
  wfSpecId?: WfSpecId;
  variables?: StepVariables_Entry[];
}

export interface StepVariables_Entry {
  name?: string;
  before?: VariableValue;
  isChanged?: boolean;
  after?: VariableValue;
  masked?: boolean;
}

export interface StopWfRunRequest {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
  reason?: string;
}

export interface StreamAddress {
  path?: string;
}

export interface StreamPieces {
  items?: StreamPieces_Item[];
  isLast?: boolean;
}

export interface StreamPieces_Item {
  name?: string;
  taskGuid?: string;
  json?: string;
  isReset?: boolean;
  missed?: string;
  hasFailed?: boolean;
  cursor?: string;
  tags?: string;
}

export interface Struct {
  structDefId?: StructDefId;
  struct?: InlineStruct;
}

export interface StructBuilder {
  structDefId?: StructDefId;
  value?: InlineStructBuilder;
}

export interface StructDef {
  id?: StructDefId;
  description?: string;
  createdAt?: string;
  structDef?: InlineStructDef;
}

export interface StructDefId {
  name?: string;
  version?: number;
}

export interface StructDefIdList {
  results?: StructDefId[];
  bookmark?: string;
}

export interface StructField {
  value?: VariableValue;
  masked?: boolean;
}

export interface StructFieldDef {
  fieldType?: TypeDefinition;
  defaultValue?: VariableValue;
  isNullable?: boolean;
  description?: string;
}

export interface Subscription {
  name?: string;
  id?: string;
  kinds?: ChangeKind[];
  maxBytes?: string;
  createdAt?: string;
  workflows?: string[];
  statuses?: LHStatus[];
}

export interface SubscriptionList {
  results?: SubscriptionSummary[];
  founding?: Founding;
  restores?: number;
}

export interface SubscriptionSummary {
  subscription?: Subscription;
  waiting?: string;
  waitingSince?: string;
  sizeBytes?: string;
  hasGap?: boolean;
}

export interface SupplyResultRequest {
  taskRunId?: TaskRunId;
  result?: VariableValue;
  reason?: string;
}

export interface SurvivingReplica {
  node?: string;
  directory?: string;
  generation?: number;
  hasData?: boolean;
  term?: string;
  lastIndex?: string;
  lastTerm?: string;
  lastTimeMs?: string;
  commitIndex?: string;
  voters?: string[];
  leader?: string;
  slots?: number;
  isSplitting?: boolean;
  sharesProcess?: boolean;
}

export interface Switch {
  oldWfSpecId?: WfSpecId;
  nodeName?: string;
  source?: string;
  place?: string;
  kept?: string[];
  recomputed?: string[];
  added?: string[];
  dropped?: string[];
}

export interface SwitchRule {
  wfSpecId?: WfSpecId;
  accept?: string[];
  hasPlans?: boolean;
  reason?: string;
  caller?: string;
}

export interface TaskAttempt {
  logOutput?: VariableValue;
  scheduleTime?: string;
  startTime?: string;
  endTime?: string;
  taskWorkerId?: string;
  taskWorkerVersion?: string;
  status?: TaskStatus;
  output?: VariableValue;
  error?: LHTaskError;
  exception?: LHTaskException;
  maskedValue?: boolean;
  paused?: boolean;
  dueTime?: string;
  awaitsPermit?: boolean;
  delayMs?: string;
  blocks?: TaskBlocks;
  completionDeadline?: string;
  isCompletedFromOutside?: boolean;
  postponedEnd?: PostponedEnd;
  worker?: string;
  overdueUntil?: string;
  isLost?: boolean;
  isSuperseded?: boolean;
  isKilled?: boolean;
  leaseEndMs?: string;
}

export interface TaskBlockId {
  taskRunId?: TaskRunId;
  attemptNumber?: number;
  number?: number;
}

export interface TaskBlocks {
  last?: number;
  unseen?: number[];
  waiting?: number[];
  held?: number[];
  borrowing?: number[];
  spent?: number[];
  recent?: Permit[];
}

export interface TaskDef {
  id?: TaskDefId;
  inputVars?: VariableDef[];
  createdAt?: string;
  returnType?: ReturnType;
  description?: string;
  revisions?: TaskDefRevision[];
}

export interface TaskDefId {
  name?: string;
}

export interface TaskDefIdList {
  results?: TaskDefId[];
  bookmark?: string;
}

export interface TaskDefMetrics {
  taskDefId?: TaskDefId;
  windowStart?: string;
  type?: MetricsWindowLength;
  scheduleToStartMax?: string;
  scheduleToStartAvg?: string;
  startToCompleteMax?: string;
  startToCompleteAvg?: string;
  totalCompleted?: string;
  totalErrored?: string;
  totalStarted?: string;
  totalScheduled?: string;
}

export interface TaskDefMetricsQueryRequest {
  windowStart?: string;
  windowType?: MetricsWindowLength;
  taskDefName?: string;
}

export interface TaskDefRevision {
  fingerprint?: string;
  inputVars?: VariableDef[];
  returnType?: ReturnType;
  signature?: string;
  isForced?: boolean;
  beginsStoredResult?: boolean;
  addsMembers?: boolean;
}

export interface TaskMetrics {
  taskrunCreatedToCompleted?: CountAndTiming;
  taskrunCreatedToError?: CountAndTiming;
  taskrunCreatedToException?: CountAndTiming;
  taskattemptPendingToScheduled?: CountAndTiming;
  taskattemptScheduledToRunning?: CountAndTiming;
  taskattemptRunningToError?: CountAndTiming;
  taskattemptRunningToSuccess?: CountAndTiming;
  taskattemptRunningToException?: CountAndTiming;
}

export interface TaskNode {
  taskDefId?: TaskDefId;
  dynamicTask?: VariableAssignment;
  timeoutSeconds?: number;
  retries?: number;
  exponentialBackoff?: ExponentialBackoffRetryPolicy;
  variables?: VariableAssignment[];
  retriesFrom?: VariableAssignment;
  timeoutFrom?: VariableAssignment;
  unlimitedRetries?: boolean;
  nonRetryable?: string[];
  retryOn?: string[];
  taskDefRevision?: number;
  permits?: PermitRequest[];
  queue?: VariableAssignment;
  omitted?: number[];
}

export interface TaskNodeReference {
  nodeRunId?: NodeRunId;
}

export interface TaskNodeRun {
  taskRunId?: TaskRunId;
  doubt?: ResultDoubt;
}

export interface TaskQueue {
  name?: string;
  waiting?: string;
  workers?: TaskWorkerMetadata[];
  queues?: QueueSummary[];
  workersOfAllQueues?: string[];
}

export interface TaskQueueList {
  results?: TaskQueue[];
  bookmark?: string;
  paused?: QueueSelection[];
  incomplete?: boolean;
}

export interface TaskRun {
  id?: TaskRunId;
  taskDefId?: TaskDefId;
  attempts?: TaskAttempt[];
  inputVariables?: VarNameAndVal[];
  source?: TaskRunSource;
  scheduledAt?: string;
  status?: TaskStatus;
  timeoutSeconds?: number;
  totalAttempts?: number;
  exponentialBackoff?: ExponentialBackoffRetryPolicy;
  totalCheckpoints?: number;
  uncountedAttempts?: number;
  cancelled?: boolean;
  unlimitedRetries?: boolean;
  nonRetryable?: string[];
  retryOn?: string[];
  expiryMs?: string;
  isFailedCompensation?: boolean;
  taskDefRevision?: number;
  masked?: boolean;
  permits?: Permit[];
  queue?: string;
  isQueueMasked?: boolean;
  nextAttempt?: TaskRun;
  locks?: Permit[];
  lateFailure?: LateFailure;
  isMoved?: boolean;
  isFresh?: boolean;
}

export interface TaskRunId {
  wfRunId?: WfRunId;
  taskGuid?: string;
}

export interface TaskRunIdList {
  results?: TaskRunId[];
  bookmark?: string;
}

export interface TaskRunList {
  results?: TaskRun[];
  bookmark?: string;
}

export interface TaskRunSource {
  taskNode?: TaskNodeReference;
  userTaskTrigger?: UserTaskTriggerReference;
  wfSpecId?: WfSpecId;
  traceParent?: string;
  headers?: Header[];
}

export interface TaskTimes {
  count?: number;
  waited?: Percentiles;
  worked?: Percentiles;
}

export interface TaskWorkerGroup {
  id?: TaskWorkerGroupId;
  createdAt?: string;
  taskWorkers?: Record<string, TaskWorkerMetadata>;
}

export interface TaskWorkerGroupId {
  taskDefId?: TaskDefId;
}

export interface TaskWorkerMetadata {
  taskWorkerId?: string;
  latestHeartbeat?: string;
  hosts?: LHHostInfo[];
  node?: string;
  hasExtensions?: boolean;
}

export interface Tenant {
  id?: TenantId;
  createdAt?: string;
  outputTopicConfig?: OutputTopicConfig;
}

export interface TenantId {
  id?: string;
}

export interface TenantIdList {
  results?: TenantId[];
  bookmark?: string;
}

export interface TerminateWfRunRequest {
  wfRunId?: WfRunId;
  reason?: string;
  kill?: boolean;
}

export interface ThreadGroup {
  branches?: string[];
  count?: VariableAssignment;
  limit?: VariableAssignment;
  first?: boolean;
  counts?: VariableAssignment[];
  isTaskGroup?: boolean;
  startsAll?: boolean;
  finishesAll?: boolean;
}

export interface ThreadHaltReason {
  parentHalted?: ParentHalted;
  interrupted?: Interrupted;
  pendingInterrupt?: PendingInterruptHaltReason;
  pendingFailure?: PendingFailureHandlerHaltReason;
  handlingFailure?: HandlingFailureHaltReason;
  manualHalt?: ManualHalt;
  haltedByParent?: HaltedByParentNodeHaltReason;
}

export interface ThreadMigrationPlan {
  newThreadName?: string;
  nodeMigrations?: Record<string, NodeMigrationPlan>;
  threadSpecDependencies?: string[];
}

export interface ThreadMigrationPlanRequest {
  newThreadName?: string;
  nodeMigrations?: Record<string, NodeMigrationPlan>;
}

export interface ThreadRetentionPolicy {
  secondsAfterThreadTermination?: string;
}

export interface ThreadRun {
  wfSpecId?: WfSpecId;
  number?: number;
  status?: LHStatus;
  threadSpecName?: string;
  startTime?: string;
  endTime?: string;
  errorMessage?: string;
  childThreadIds?: number[];
  parentThreadId?: number;
  haltReasons?: ThreadHaltReason[];
  interruptTriggerId?: ExternalEventId;
  failureBeingHandled?: FailureBeingHandled;
  currentNodePosition?: number;
  handledFailedChildren?: number[];
  type?: ThreadType;
  output?: VariableValue;
  failure?: Failure;
  groupPosition?: number;
  groupIndex?: number;
  outputMasked?: boolean;
  pendingFailure?: Failure;
  aborted?: boolean;
  abortedByParent?: boolean;
  rescuable?: boolean;
  failedHandler?: number;
  abortedAgain?: boolean;
  repeatedStops?: number;
  isUnraised?: boolean;
  droppedSteps?: number;
  isUnwinding?: boolean;
  isIdle?: boolean;
  abandonedLocks?: string[];
}

export interface ThreadRunList {
  results?: ThreadRun[];
  bookmark?: string;
}

export interface ThreadSpec {
  nodes?: Record<string, Node>;
  variableDefs?: ThreadVarDef[];
  interruptDefs?: InterruptDef[];
  retentionPolicy?: ThreadRetentionPolicy;
  temporaries?: string[];
  deadline?: VariableAssignment;
  awaited?: VariableAssignment;
}

export interface ThreadSpecMigration {
  newThreadSpecName?: string;
  nodeMigrations?: Record<string, NodeMigration>;
}

export interface ThreadVarDef {
  varDef?: VariableDef;
  required?: boolean;
  searchable?: boolean;
  jsonIndexes?: JsonIndex[];
  accessLevel?: WfRunVariableAccessLevel;
  readable?: string[];
}

export interface ThrowEventNode {
  eventDefId?: WorkflowEventDefId;
  content?: VariableAssignment;
}

export interface ThrowEventNodeRun {
  workflowEventId?: WorkflowEventId;
}

export interface TimeZone {
  name?: string;
  version?: string;
  transitions?: string[];
  offsets?: number[];
}

export interface TransferLeadershipRequest {
  node?: string;
  partition?: number;
}

export interface TransferLeadershipResponse {
}

export interface TypeDefinition {
  primitiveType?: VariableType;
  structDefId?: StructDefId;
  inlineArrayDef?: InlineArrayDef;
  inlineStructDef?: InlineStructDef;
  inlineMapDef?: InlineMapDef;
  masked?: boolean;
  isAny?: boolean;
}

export interface UTActionTrigger {
  task?: UTActionTrigger_UTATask;
  cancel?: UTActionTrigger_UTACancel;
  reassign?: UTActionTrigger_UTAReassign;
  delaySeconds?: VariableAssignment;
  hook?: UTActionTrigger_UTHook;
  isNotification?: boolean;
  takesAssignment?: boolean;
}

export interface UTActionTrigger_UTACancel {
}

export interface UTActionTrigger_UTAReassign {
  userId?: VariableAssignment;
  userGroup?: VariableAssignment;
}

export interface UTActionTrigger_UTATask {
  task?: TaskNode;
  mutations?: VariableMutation[];
}

export interface UnchangedDefinition {
  response?: string;
}

export interface UpcomingRun {
  schedule?: ScheduledWfRun;
  nextStart?: string;
}

export interface UserTaskDef {
  name?: string;
  version?: number;
  description?: string;
  fields?: UserTaskField[];
  createdAt?: string;
}

export interface UserTaskDefId {
  name?: string;
  version?: number;
}

export interface UserTaskDefIdList {
  results?: UserTaskDefId[];
  bookmark?: string;
}

export interface UserTaskEscalation {
  time?: string;
  userId?: string;
  userGroup?: string;
  isDone?: boolean;
}

export interface UserTaskEscalationDef {
  delaySeconds?: VariableAssignment;
  userId?: VariableAssignment;
  userGroup?: VariableAssignment;
}

export interface UserTaskEvent {
  time?: string;
  taskExecuted?: UserTaskEvent_UTETaskExecuted;
  assigned?: UserTaskEvent_UTEAssigned;
  cancelled?: UserTaskEvent_UTECancelled;
  saved?: UserTaskEvent_UTESaved;
  commentAdded?: UserTaskEvent_UTECommented;
  commentEdited?: UserTaskEvent_UTECommented;
  commentDeleted?: UserTaskEvent_UTECommentDeleted;
  completed?: UserTaskEvent_UTECompleted;
  decided?: Record<string, never>;
  caller?: string;
  isGuest?: boolean;
  reason?: string;
}

export interface UserTaskEvent_UTEAssigned {
  oldUserId?: string;
  oldUserGroup?: string;
  newUserId?: string;
  newUserGroup?: string;
  isEscalation?: boolean;
  newGuest?: string;
}

export interface UserTaskEvent_UTECancelled {
  message?: string;
}

export interface UserTaskEvent_UTECommentDeleted {
  userCommentId?: number;
  userId?: string;
}

export interface UserTaskEvent_UTECommented {
  userCommentId?: number;
  userId?: string;
  comment?: string;
}

export interface UserTaskEvent_UTECompleted {
  userId?: string;
}

export interface UserTaskEvent_UTESaved {
  userId?: string;
  results?: Record<string, VariableValue>;
  guest?: string;
}

export interface UserTaskEvent_UTETaskExecuted {
  taskRun?: TaskRunId;
  isNotification?: boolean;
}

export interface UserTaskField {
  name?: string;
  type?: VariableType;
  description?: string;
  displayName?: string;
  required?: boolean;
}

export interface UserTaskNode {
  userTaskDefName?: string;
  userGroup?: VariableAssignment;
  userId?: VariableAssignment;
  actions?: UTActionTrigger[];
  userTaskDefVersion?: number;
  notes?: VariableAssignment;
  onCancellationExceptionName?: VariableAssignment;
  title?: VariableAssignment;
  shown?: VariableAssignment;
  hidden?: string[];
  initial?: VariableAssignment;
  excluded?: VariableAssignment;
  distinct?: VariableAssignment;
  escalations?: UserTaskEscalationDef[];
  due?: VariableAssignment;
  fixed?: string[];
  secretFields?: string[];
  isSecret?: boolean;
  guest?: VariableAssignment;
  readableParts?: string[];
}

export interface UserTaskNodeRun {
  userTaskRunId?: UserTaskRunId;
  firstAskedTime?: string;
}

export interface UserTaskRun {
  id?: UserTaskRunId;
  userTaskDefId?: UserTaskDefId;
  userGroup?: string;
  userId?: string;
  results?: Record<string, VariableValue>;
  status?: UserTaskRunStatus;
  events?: UserTaskEvent[];
  notes?: string;
  scheduledTime?: string;
  nodeRunId?: NodeRunId;
  epoch?: number;
  title?: string;
  shown?: VariableValue;
  initial?: Record<string, VariableValue>;
  excluded?: string[];
  distinct?: string;
  dueTime?: string;
  escalations?: UserTaskEscalation[];
  wfSpecName?: string;
  givenDueTime?: string;
  secretFields?: string[];
  changedVariables?: string[];
  successor?: string;
  parentWfSpecNames?: string[];
  first?: FirstForm;
  successorRunId?: WfRunId;
  isSecret?: boolean;
  isErased?: boolean;
  voteComments?: UserTaskEvent[];
  guest?: string;
  guestUploadBytes?: string;
  readableParts?: string[];
  seats?: number;
  answeredSeats?: number;
  hasDraft?: boolean;
}

export interface UserTaskRunId {
  wfRunId?: WfRunId;
  userTaskGuid?: string;
}

export interface UserTaskRunIdList {
  results?: UserTaskRunId[];
  bookmark?: string;
}

export interface UserTaskRunList {
  results?: UserTaskRun[];
  bookmark?: string;
}

export interface UserTaskTriggerReference {
  nodeRunId?: NodeRunId;
  userTaskEventNumber?: number;
  userId?: string;
  userGroup?: string;
  guestGrant?: GuestGrant;
}

export interface ValidateStructDefEvolutionRequest {
  structDefId?: StructDefId;
  structDef?: InlineStructDef;
  compatibilityType?: StructDefCompatibilityType;
}

export interface ValidateStructDefEvolutionResponse {
  isValid?: boolean;
}

export interface VarNameAndVal {
  varName?: string;
  value?: VariableValue;
  masked?: boolean;
  isDefault?: boolean;
}

export interface Variable {
  id?: VariableId;
  value?: VariableValue;
  createdAt?: string;
  wfSpecId?: WfSpecId;
  masked?: boolean;
}

export interface VariableAssignment {
  jsonPath?: string;
  lhPath?: LHPath;
  variableName?: string;
  literalValue?: VariableValue;
  formatString?: VariableAssignment_FormatString;
  nodeOutput?: VariableAssignment_NodeOutputReference;
  expression?: VariableAssignment_Expression;
  structBuilder?: StructBuilder;
  sizeOf?: VariableAssignment_SizeOf;
  mapBuilder?: MapBuilder;
  program?: string;
  targetType?: TypeDefinition;
  masked?: boolean;
}

export interface VariableAssignment_Expression {
  lhs?: VariableAssignment;
  mutationType?: VariableMutationType;
  comparator?: Comparator;
  rhs?: VariableAssignment;
}

export interface VariableAssignment_FormatString {
  format?: VariableAssignment;
  args?: VariableAssignment[];
}

export interface VariableAssignment_NodeOutputReference {
  nodeName?: string;
}

export interface VariableAssignment_SizeOf {
  operand?: VariableAssignment;
}

export interface VariableDef {
  type?: VariableType;
  name?: string;
  defaultValue?: VariableValue;
  maskedValue?: boolean;
  typeDef?: TypeDefinition;
}

export interface VariableId {
  wfRunId?: WfRunId;
  threadRunNumber?: number;
  name?: string;
}

export interface VariableIdList {
  results?: VariableId[];
  bookmark?: string;
}

export interface VariableList {
  results?: Variable[];
  bookmark?: string;
}

export interface VariableMatch {
  varName?: string;
  value?: VariableValue;
}

export interface VariableMutation {
  lhsName?: string;
  lhsJsonPath?: string;
  lhsLhPath?: LHPath;
  operation?: VariableMutationType;
  rhsAssignment?: VariableAssignment;
  literalValue?: VariableValue;
  nodeOutput?: VariableMutation_NodeOutputSource;
}

export interface VariableMutation_NodeOutputSource {
  jsonpath?: string;
  lhPath?: LHPath;
}

export interface VariableValue {
  jsonObj?: string;
  jsonArr?: string;
  double?: number;
  bool?: boolean;
  str?: string;
  int?: string;
  bytes?: string;
  wfRunId?: WfRunId;
  utcTimestamp?: string;
  struct?: Struct;
  array?: Array;
  map?: Map;
  timeZone?: string;
  tags?: string;
  unset?: string;
  claim?: string;
  omittedBytes?: number;
}

export interface Verdict {
  kind?: Verdict_Kind;
  findings?: Finding[];
  moves?: boolean;
}

export interface VersionSwitch {
  wfSpecId?: WfSpecId;
  wfRuns?: string;
  hasMore?: boolean;
  loops?: VersionSwitch_Loop[];
  verdict?: Verdict;
  shortChildren?: string[];
  refusals?: Finding[];
}

export interface VersionSwitch_Loop {
  source?: string;
  place?: string;
  variables?: VersionSwitch_Variable[];
  verdict?: Verdict;
  switchesAtWait?: boolean;
}

export interface VersionSwitch_Variable {
  kind?: VersionSwitch_Variable_Kind;
  name?: string;
  place?: string;
  source?: string;
}

export interface VisitList {
  results?: NodeVisits[];
  bookmark?: string;
  logLines?: number;
  abandonments?: NodeRunId[];
}

export interface WaitForChildWfNode {
  childWfRunId?: VariableAssignment;
  childWfRunSourceNode?: string;
}

export interface WaitForChildWfNodeRun {
  childWfRunId?: WfRunId;
}

export interface WaitForConditionNode {
  legacyCondition?: LegacyEdgeCondition;
  condition?: VariableAssignment;
}

export interface WaitForConditionRun {
}

export interface WaitForThreadsNode {
  threads?: WaitForThreadsNode_ThreadsToWaitFor;
  threadList?: VariableAssignment;
  perThreadFailureHandlers?: FailureHandlerDef[];
  strategy?: WaitForThreadsStrategy;
}

export interface WaitForThreadsNode_ThreadToWaitFor {
  threadRunNumber?: VariableAssignment;
}

export interface WaitForThreadsNode_ThreadsToWaitFor {
  threads?: WaitForThreadsNode_ThreadToWaitFor[];
}

export interface WaitForThreadsRun {
  threads?: WaitForThreadsRun_WaitForThread[];
}

export interface WaitForThreadsRun_WaitForThread {
  threadEndTime?: string;
  threadStatus?: LHStatus;
  threadRunNumber?: number;
  waitingStatus?: WaitForThreadsRun_WaitingThreadStatus;
  failureHandlerThreadRunId?: number;
}

export interface WebhookDef {
  name?: string;
  signature?: string;
  routes?: WebhookRoute[];
  tenant?: string;
  known?: string[];
  url?: string;
  refusals?: WebhookRefusal[];
  selections?: WebhookSelection[];
}

export interface WebhookDelivery {
  id?: WfRunId;
  webhook?: string;
  event?: string;
  state?: WebhookDelivery_State;
  receivedAt?: string;
  rememberedUntil?: string;
  error?: string;
  caller?: string;
  githubEvent?: string;
  lostEvents?: number;
  isMasked?: boolean;
  body?: string;
  isRepeated?: boolean;
  excerpt?: WebhookExcerpt;
}

export interface WebhookDeliveryList {
  results?: WebhookDelivery[];
  bookmark?: string;
}

export interface WebhookExcerpt {
  bodyBytes?: string;
  selection?: string;
  lacksContent?: boolean;
}

export interface WebhookList {
  results?: WebhookDef[];
  bookmark?: string;
}

export interface WebhookRefusal {
  node?: string;
  status?: number;
  reason?: string;
  count?: string;
  latestTime?: string;
}

export interface WebhookRoute {
  event?: string;
  when?: WebhookRoute_Condition[];
  key?: string;
  content?: string;
  isMasked?: boolean;
}

export interface WebhookRoute_Condition {
  path?: string;
  json?: string;
}

export interface WebhookSelection {
  route?: WebhookRoute;
  shapes?: WebhookSelection_Shape[];
  digest?: string;
}

export interface WebhookSelection_Shape {
  isWhole?: boolean;
  items?: number[];
  members?: Record<string, number>;
  otherMembers?: number;
}

export interface WfMetrics {
  started?: CountAndTiming;
  runningToCompleted?: CountAndTiming;
  runningToError?: CountAndTiming;
  runningToException?: CountAndTiming;
  runningToHalting?: CountAndTiming;
  runningToHalted?: CountAndTiming;
  haltingToHalted?: CountAndTiming;
  haltedToRunning?: CountAndTiming;
}

export interface WfRun {
  id?: WfRunId;
  wfSpecId?: WfSpecId;
  oldWfSpecVersions?: WfSpecId[];
  status?: LHStatus;
  greatestThreadrunNumber?: number;
  startTime?: string;
  endTime?: string;
  threadRuns?: ThreadRun[];
  pendingInterrupts?: PendingInterrupt[];
  pendingFailures?: PendingFailureHandler[];
  parentTrigger?: WfRun_ParentTriggerReference;
  workflowMigrationPlanId?: WorkflowMigrationPlanId;
  migrationVariables?: Record<string, MigrationVars>;
  threadRunQueue?: number[];
  failure?: Failure;
  compensations?: Compensation[];
  compensationsSucceeded?: number;
  compensationsFailed?: number;
  rescuable?: boolean;
  masked?: boolean;
  handlersKept?: number;
  handlersDropped?: string;
  traceParent?: string;
  headers?: Header[];
  generation?: number;
  incarnation?: string;
  machineVersion?: number;
  threadsKept?: number;
  publishedBytesKept?: string;
  handlersFailed?: number;
  scheduledBy?: ScheduledBy;
  concurrentHandlers?: number[];
  hasStoredInterrupts?: boolean;
  mayHaveSuccessor?: boolean;
  holdsEventKeys?: boolean;
  abortedHandlers?: number[];
  compensationsUnresolved?: number;
  isOverdueForDeletion?: boolean;
  repairsMade?: number;
  rewind?: PendingRewind;
  threadsHeld?: number;
  restarts?: number;
  firstPosition?: number;
  earlierThreads?: number;
  hasEarlierHeap?: boolean;
  passedInputs?: Record<string, boolean>;
  switchPosition?: number;
  switchedFrom?: WfSpecId;
  threadsBeforeSwitch?: number;
  switchedRoundMs?: string;
  pendingSwitch?: PendingSwitch;
  startArrival?: string;
  delayedUntil?: string;
  isDelayed?: boolean;
  hasBeenIdle?: boolean;
  differingInputs?: string[];
  eventContentDiffers?: boolean;
  wasStopped?: boolean;
  convertedInputs?: string[];
  expiresAt?: string;
  retention?: Retention;
  erasure?: Erasure;
  startedBy?: string;
  requesterCredential?: CredentialKind;
  computation?: string;
}

export interface WfRunId {
  id?: string;
  parentWfRunId?: WfRunId;
}

export interface WfRunIdList {
  results?: WfRunId[];
  bookmark?: string;
}

export interface WfRun_ParentTriggerReference {
  triggeringNodeRun?: NodeRunId;
  waitingNodeRun?: NodeRunId;
}

export interface WfSpec {
  id?: WfSpecId;
  createdAt?: string;
  frozenVariables?: ThreadVarDef[];
  status?: MetadataStatus;
  threadSpecs?: Record<string, ThreadSpec>;
  entrypointThreadName?: string;
  retentionPolicy?: WorkflowRetentionPolicy;
  migration?: WfSpecVersionMigration;
  parentWfSpec?: WfSpec_ParentWfSpecReference;
  module?: string;
  jsonPathDialect?: number;
  inputIndex?: InputIndex;
  sources?: SourceText[];
  fingerprint?: string;
  job?: JobVersion;
  declaresRetention?: boolean;
}

export interface WfSpecId {
  name?: string;
  majorVersion?: number;
  revision?: number;
}

export interface WfSpecIdList {
  results?: WfSpecId[];
  bookmark?: string;
}

export interface WfSpecMetrics {
  wfSpecId?: WfSpecId;
  windowStart?: string;
  type?: MetricsWindowLength;
  totalStarted?: string;
  totalCompleted?: string;
  totalErrored?: string;
  startToCompleteMax?: string;
  startToCompleteAvg?: string;
}

export interface WfSpecMetricsQueryRequest {
  wfSpecId?: WfSpecId;
  windowStart?: string;
  windowLength?: MetricsWindowLength;
}

export interface WfSpecVersionMigration {
  newMajorVersion?: number;
  newRevision?: number;
  threadSpecMigrations?: Record<string, ThreadSpecMigration>;
}

export interface WfSpec_ParentWfSpecReference {
  wfSpecName?: string;
  wfSpecMajorVersion?: number;
}

export interface WorkflowEvent {
  id?: WorkflowEventId;
  content?: VariableValue;
  createdAt?: string;
  nodeRunId?: NodeRunId;
}

export interface WorkflowEventBatch {
  results?: WorkflowEventBatch_Item[];
  isLast?: boolean;
  missed?: number;
}

export interface WorkflowEventBatch_Item {
  event?: WorkflowEvent;
  cursor?: string;
}

export interface WorkflowEventDef {
  id?: WorkflowEventDefId;
  createdAt?: string;
  contentType?: ReturnType;
}

export interface WorkflowEventDefId {
  name?: string;
}

export interface WorkflowEventDefIdList {
  results?: WorkflowEventDefId[];
  bookmark?: string;
}

export interface WorkflowEventId {
  wfRunId?: WfRunId;
  workflowEventDefId?: WorkflowEventDefId;
  number?: number;
}

export interface WorkflowEventIdList {
  results?: WorkflowEventId[];
  bookmark?: string;
}

export interface WorkflowEventList {
  results?: WorkflowEvent[];
  bookmark?: string;
}

export interface WorkflowMigrationPlan {
  workflowMigrationPlanId?: WorkflowMigrationPlanId;
  createdAt?: string;
  threadMigrations?: Record<string, ThreadMigrationPlan>;
  oldWfSpec?: WfSpecId;
  majorVersion?: number;
  revision?: number;
  latest?: WfSpecId;
  latestFingerprint?: string;
}

export interface WorkflowMigrationPlanId {
  name?: string;
}

export interface WorkflowMigrationPlanIdList {
  results?: WorkflowMigrationPlanId[];
  bookmark?: string;
}

export interface WorkflowRetentionPolicy {
  secondsAfterWfTermination?: string;
  stepsKept?: number;
  secondsHoldingFailures?: string;
}

export interface WorkflowSchema {
  inputs?: string;
  result?: string;
  events?: Record<string, string>;
  forms?: Record<string, string>;
}

export interface WorkingDays {
  weekend?: number[];
  exceptions?: number[];
  years?: number[];
}

export interface WrongField {
  path?: string;
  expected?: string;
  reason?: string;
}

/** By the path of each method, what it takes and what it answers. */
export interface Methods {
  "littlehorse.LittleHorse/PutWfSpec": [PutWfSpecRequest, WfSpec];
  "littlehorse.LittleHorse/GetWfSpec": [WfSpecId, WfSpec];
  "littlehorse.LittleHorse/GetLatestWfSpec": [GetLatestWfSpecRequest, WfSpec];
  "littlehorse.LittleHorse/SearchWfSpec": [SearchWfSpecRequest, WfSpecIdList];
  "littlehorse.LittleHorse/DeleteWfSpec": [DeleteWfSpecRequest, Record<string, never>];
  "littlehorse.LittleHorse/MigrateWfSpec": [MigrateWfSpecRequest, WfSpec];
  "littlehorse.LittleHorse/PutWorkflowMigrationPlan": [PutWorkflowMigrationPlanRequest, WorkflowMigrationPlan];
  "littlehorse.LittleHorse/GetWorkflowMigrationPlan": [WorkflowMigrationPlanId, WorkflowMigrationPlan];
  "littlehorse.LittleHorse/SearchWorkflowMigrationPlan": [SearchWorkflowMigrationPlanRequest, WorkflowMigrationPlanIdList];
  "littlehorse.LittleHorse/DeleteWorkflowMigrationPlan": [DeleteWorkflowMigrationPlanRequest, Record<string, never>];
  "littlehorse.LittleHorse/ApplyWorkflowMigrationPlan": [ApplyWorkflowMigrationPlanRequest, WfRun];
  "littlehorse.LittleHorse/PutTaskDef": [PutTaskDefRequest, TaskDef];
  "littlehorse.LittleHorse/GetTaskDef": [TaskDefId, TaskDef];
  "littlehorse.LittleHorse/SearchTaskDef": [SearchTaskDefRequest, TaskDefIdList];
  "littlehorse.LittleHorse/DeleteTaskDef": [DeleteTaskDefRequest, Record<string, never>];
  "littlehorse.LittleHorse/PutStructDef": [PutStructDefRequest, StructDef];
  "littlehorse.LittleHorse/GetStructDef": [StructDefId, StructDef];
  "littlehorse.LittleHorse/SearchStructDef": [SearchStructDefRequest, StructDefIdList];
  "littlehorse.LittleHorse/ValidateStructDefEvolution": [ValidateStructDefEvolutionRequest, ValidateStructDefEvolutionResponse];
  "littlehorse.LittleHorse/DeleteStructDef": [DeleteStructDefRequest, Record<string, never>];
  "littlehorse.LittleHorse/PutUserTaskDef": [PutUserTaskDefRequest, UserTaskDef];
  "littlehorse.LittleHorse/GetUserTaskDef": [UserTaskDefId, UserTaskDef];
  "littlehorse.LittleHorse/GetLatestUserTaskDef": [GetLatestUserTaskDefRequest, UserTaskDef];
  "littlehorse.LittleHorse/SearchUserTaskDef": [SearchUserTaskDefRequest, UserTaskDefIdList];
  "littlehorse.LittleHorse/DeleteUserTaskDef": [DeleteUserTaskDefRequest, Record<string, never>];
  "littlehorse.LittleHorse/PutExternalEventDef": [PutExternalEventDefRequest, ExternalEventDef];
  "littlehorse.LittleHorse/GetExternalEventDef": [ExternalEventDefId, ExternalEventDef];
  "littlehorse.LittleHorse/SearchExternalEventDef": [SearchExternalEventDefRequest, ExternalEventDefIdList];
  "littlehorse.LittleHorse/DeleteExternalEventDef": [DeleteExternalEventDefRequest, Record<string, never>];
  "littlehorse.LittleHorse/PutWorkflowEventDef": [PutWorkflowEventDefRequest, WorkflowEventDef];
  "littlehorse.LittleHorse/GetWorkflowEventDef": [WorkflowEventDefId, WorkflowEventDef];
  "littlehorse.LittleHorse/SearchWorkflowEventDef": [SearchWorkflowEventDefRequest, WorkflowEventDefIdList];
  "littlehorse.LittleHorse/DeleteWorkflowEventDef": [DeleteWorkflowEventDefRequest, Record<string, never>];
  "littlehorse.LittleHorse/RunWf": [RunWfRequest, WfRun];
  "littlehorse.LittleHorse/GetWfRun": [WfRunId, WfRun];
  "littlehorse.LittleHorse/SearchWfRun": [SearchWfRunRequest, WfRunIdList];
  "littlehorse.LittleHorse/StopWfRun": [StopWfRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/ResumeWfRun": [ResumeWfRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/RescueThreadRun": [RescueThreadRunRequest, WfRun];
  "littlehorse.LittleHorse/DeleteWfRun": [DeleteWfRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/GetInactiveThreadRun": [InactiveThreadRunId, InactiveThreadRun];
  "littlehorse.LittleHorse/GetNodeRun": [NodeRunId, NodeRun];
  "littlehorse.LittleHorse/ListNodeRuns": [ListNodeRunsRequest, NodeRunList];
  "littlehorse.LittleHorse/SearchNodeRun": [SearchNodeRunRequest, NodeRunIdList];
  "littlehorse.LittleHorse/CountNodeRun": [CountNodeRunRequest, Count];
  "littlehorse.LittleHorse/GetVariable": [VariableId, Variable];
  "littlehorse.LittleHorse/ListVariables": [ListVariablesRequest, VariableList];
  "littlehorse.LittleHorse/SearchVariable": [SearchVariableRequest, VariableIdList];
  "littlehorse.LittleHorse/ScheduleWf": [ScheduleWfRequest, ScheduledWfRun];
  "littlehorse.LittleHorse/GetScheduledWfRun": [ScheduledWfRunId, ScheduledWfRun];
  "littlehorse.LittleHorse/SearchScheduledWfRun": [SearchScheduledWfRunRequest, ScheduledWfRunIdList];
  "littlehorse.LittleHorse/DeleteScheduledWfRun": [DeleteScheduledWfRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/RegisterTaskWorker": [RegisterTaskWorkerRequest, RegisterTaskWorkerResponse];
  "littlehorse.LittleHorse/GetTaskWorkerGroup": [TaskDefId, TaskWorkerGroup];
  "littlehorse.LittleHorse/ReportTask": [ReportTaskRun, Record<string, never>];
  "littlehorse.LittleHorse/PutCheckpoint": [PutCheckpointRequest, PutCheckpointResponse];
  "littlehorse.LittleHorse/GetCheckpoint": [CheckpointId, Checkpoint];
  "littlehorse.LittleHorse/GetTaskRun": [TaskRunId, TaskRun];
  "littlehorse.LittleHorse/ListTaskRuns": [ListTaskRunsRequest, TaskRunList];
  "littlehorse.LittleHorse/SearchTaskRun": [SearchTaskRunRequest, TaskRunIdList];
  "littlehorse.LittleHorse/CountTaskRun": [CountTaskRunRequest, Count];
  "littlehorse.LittleHorse/GetUserTaskRun": [UserTaskRunId, UserTaskRun];
  "littlehorse.LittleHorse/ListUserTaskRuns": [ListUserTaskRunRequest, UserTaskRunList];
  "littlehorse.LittleHorse/SearchUserTaskRun": [SearchUserTaskRunRequest, UserTaskRunIdList];
  "littlehorse.LittleHorse/AssignUserTaskRun": [AssignUserTaskRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/CompleteUserTaskRun": [CompleteUserTaskRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/CancelUserTaskRun": [CancelUserTaskRunRequest, Record<string, never>];
  "littlehorse.LittleHorse/SaveUserTaskRunProgress": [SaveUserTaskRunProgressRequest, UserTaskRun];
  "littlehorse.LittleHorse/PutUserTaskRunComment": [PutUserTaskRunCommentRequest, UserTaskRun];
  "littlehorse.LittleHorse/EditUserTaskRunComment": [EditUserTaskRunCommentRequest, UserTaskRun];
  "littlehorse.LittleHorse/DeleteUserTaskRunComment": [DeleteUserTaskRunCommentRequest, UserTaskRun];
  "littlehorse.LittleHorse/PutExternalEvent": [PutExternalEventRequest, ExternalEvent];
  "littlehorse.LittleHorse/GetExternalEvent": [ExternalEventId, ExternalEvent];
  "littlehorse.LittleHorse/ListExternalEvents": [ListExternalEventsRequest, ExternalEventList];
  "littlehorse.LittleHorse/SearchExternalEvent": [SearchExternalEventRequest, ExternalEventIdList];
  "littlehorse.LittleHorse/PutCorrelatedEvent": [PutCorrelatedEventRequest, CorrelatedEvent];
  "littlehorse.LittleHorse/GetCorrelatedEvent": [CorrelatedEventId, CorrelatedEvent];
  "littlehorse.LittleHorse/SearchCorrelatedEvent": [SearchCorrelatedEventRequest, CorrelatedEventIdList];
  "littlehorse.LittleHorse/DeleteCorrelatedEvent": [DeleteCorrelatedEventRequest, Record<string, never>];
  "littlehorse.LittleHorse/AwaitWorkflowEvent": [AwaitWorkflowEventRequest, WorkflowEvent];
  "littlehorse.LittleHorse/GetWorkflowEvent": [WorkflowEventId, WorkflowEvent];
  "littlehorse.LittleHorse/ListWorkflowEvents": [ListWorkflowEventsRequest, WorkflowEventList];
  "littlehorse.LittleHorse/SearchWorkflowEvent": [SearchWorkflowEventRequest, WorkflowEventIdList];
  "littlehorse.LittleHorse/CreateBulkJob": [CreateBulkJobRequest, BulkJob];
  "littlehorse.LittleHorse/GetBulkJob": [GetBulkJobRequest, BulkJob];
  "littlehorse.LittleHorse/SearchBulkJob": [SearchBulkJobRequest, BulkJobIdList];
  "littlehorse.LittleHorse/DeleteBulkJob": [DeleteBulkJobRequest, Record<string, never>];
  "littlehorse.LittleHorse/ListWfMetrics": [ListWfMetricsRequest, MetricsList];
  "littlehorse.LittleHorse/ListTaskMetrics": [ListTaskMetricsRequest, MetricsList];
  "littlehorse.LittleHorse/ListQuotaUsageMetrics": [ListQuotaUsageMetricsRequest, MetricsList];
  "littlehorse.LittleHorse/GetMetricWindow": [MetricWindowId, MetricWindow];
  "littlehorse.LittleHorse/SearchWfMetricWindow": [SearchWfMetricWindowRequest, MetricWindowIdList];
  "littlehorse.LittleHorse/GetTaskDefMetricsWindow": [TaskDefMetricsQueryRequest, TaskDefMetrics];
  "littlehorse.LittleHorse/GetWfSpecMetricsWindow": [WfSpecMetricsQueryRequest, WfSpecMetrics];
  "littlehorse.LittleHorse/PutTenant": [PutTenantRequest, Tenant];
  "littlehorse.LittleHorse/GetTenant": [TenantId, Tenant];
  "littlehorse.LittleHorse/SearchTenant": [SearchTenantRequest, TenantIdList];
  "littlehorse.LittleHorse/PutPrincipal": [PutPrincipalRequest, Principal];
  "littlehorse.LittleHorse/GetPrincipal": [PrincipalId, Principal];
  "littlehorse.LittleHorse/SearchPrincipal": [SearchPrincipalRequest, PrincipalIdList];
  "littlehorse.LittleHorse/DeletePrincipal": [DeletePrincipalRequest, Record<string, never>];
  "littlehorse.LittleHorse/Whoami": [Record<string, never>, Principal];
  "littlehorse.LittleHorse/PutQuota": [PutQuotaRequest, Quota];
  "littlehorse.LittleHorse/GetQuota": [QuotaId, Quota];
  "littlehorse.LittleHorse/SearchQuota": [SearchQuotaRequest, QuotaIdList];
  "littlehorse.LittleHorse/DeleteQuota": [DeleteQuotaRequest, Record<string, never>];
  "littlehorse.LittleHorse/GetServerVersion": [Record<string, never>, LittleHorseVersion];
  "konik.v1.Changes/PutSubscription": [PutSubscriptionRequest, Subscription];
  "konik.v1.Changes/DeleteSubscription": [DeleteSubscriptionRequest, Record<string, never>];
  "konik.v1.Changes/ListSubscriptions": [Record<string, never>, SubscriptionList];
  "konik.v1.Changes/AwaitChanges": [AwaitChangesRequest, ChangeBatch];
  "konik.v1.Changes/AcknowledgeChanges": [AcknowledgeChangesRequest, FeedCursor];
  "konik.v1.Forms/ListForms": [ListFormsRequest, FormList];
  "konik.v1.Forms/GetForm": [GetFormRequest, Form];
  "konik.v1.Forms/ListAnswers": [ListAnswersRequest, AnswerList];
  "konik.v1.Forms/GetGuestForm": [GuestRequest, GuestForm];
  "konik.v1.Forms/SaveGuestForm": [GuestRequest, Record<string, never>];
  "konik.v1.Forms/AnswerGuestForm": [GuestRequest, Record<string, never>];
  "konik.v1.Forms/ChargeGuestUpload": [GuestRequest, Record<string, never>];
  "konik.v1.Limits/PutLimit": [PutLimitRequest, LimitDef];
  "konik.v1.Limits/OverrideLimit": [OverrideLimitRequest, Record<string, never>];
  "konik.v1.Limits/DeleteLimit": [DeleteLimitRequest, Record<string, never>];
  "konik.v1.Limits/ListLimits": [ListLimitsRequest, LimitList];
  "konik.v1.Limits/ListLimitKeys": [ListLimitKeysRequest, LimitKeyList];
  "konik.v1.Limits/GetLimitKey": [GetLimitKeyRequest, LimitKeyDetails];
  "konik.v1.Limits/ListClaims": [ListClaimsRequest, ClaimList];
  "konik.v1.Limits/AcquireTaskPermit": [AcquireTaskPermitRequest, AcquireTaskPermitResponse];
  "konik.v1.Limits/AwaitTaskPermit": [TaskBlockId, AwaitTaskPermitResponse];
  "konik.v1.Limits/ReleaseTaskPermit": [ReleaseTaskPermitRequest, Record<string, never>];
  "konik.v1.Overview/ListRuns": [SearchWfRunRequest, RunList];
  "konik.v1.Overview/ListRunRows": [ListRunRowsRequest, RunRowList];
  "konik.v1.Overview/FindRuns": [FindRunsRequest, RunMatchList];
  "konik.v1.Overview/CountSteps": [CountStepsRequest, StepCountList];
  "konik.v1.Overview/GetStepTimes": [GetStepTimesRequest, StepTimes];
  "konik.v1.Overview/ListIncidents": [ListIncidentsRequest, IncidentList];
  "konik.v1.Overview/ListIncidentRuns": [ListIncidentRunsRequest, IncidentRunList];
  "konik.v1.Overview/ListWebhooks": [ListWebhooksRequest, WebhookList];
  "konik.v1.Overview/ListWebhookDeliveries": [ListWebhooksRequest, WebhookDeliveryList];
  "konik.v1.Overview/GetWebhookDelivery": [WfRunId, WebhookDelivery];
  "konik.v1.Overview/ListSchedules": [ListSchedulesRequest, ScheduleList];
  "konik.v1.Overview/CountRecentRuns": [CountRecentRunsRequest, RecentRuns];
  "konik.v1.Overview/ListTaskQueues": [ListTaskQueuesRequest, TaskQueueList];
  "konik.v1.Overview/ListCalls": [ListCallsRequest, OpenCallList];
  "konik.v1.Overview/GetTaskTimes": [TaskDefId, TaskTimes];
  "konik.v1.Overview/GetWorkflowSchema": [WfSpecId, WorkflowSchema];
  "konik.v1.Overview/ListSchemas": [ListSchemasRequest, SchemaList];
  "konik.v1.Overview/CheckEvent": [CheckEventRequest, Record<string, never>];
  "konik.v1.Overview/ConvertInputs": [ConvertInputsRequest, RunWfRequest];
  "konik.v1.Overview/ConvertEvent": [ConvertEventRequest, VariableValue];
  "konik.v1.Overview/ConvertAnswer": [ConvertAnswerRequest, CompleteUserTaskRunRequest];
  "konik.v1.Overview/ConvertCall": [ConvertCallRequest, ConvertedCall];
  "konik.v1.Overview/ConvertReport": [ConvertReportRequest, ReportTaskRun];
  "konik.v1.Overview/ListCallFiles": [ListCallFilesRequest, CallFiles];
  "konik.v1.Overview/GetOutcome": [GetOutcomeRequest, Outcome];
  "konik.v1.Overview/GetUnchangedDefinition": [Registration, UnchangedDefinition];
  "konik.v1.Overview/GetMachineVersion": [Record<string, never>, MachineVersion];
  "konik.v1.Overview/GetCaller": [Record<string, never>, Caller];
  "konik.v1.Runs/AbortWfRun": [AbortWfRunRequest, Record<string, never>];
  "konik.v1.Runs/TerminateWfRun": [TerminateWfRunRequest, Record<string, never>];
  "konik.v1.Runs/FailWfRun": [FailWfRunRequest, Record<string, never>];
  "konik.v1.Runs/RetryCompensations": [RetryCompensationsRequest, Record<string, never>];
  "konik.v1.Runs/SupplyResult": [SupplyResultRequest, Record<string, never>];
  "konik.v1.Runs/EraseWfRun": [EraseWfRunRequest, Erasure];
  "konik.v1.Runs/ResolveIncident": [ResolveIncidentRequest, BulkJob];
  "konik.v1.Runs/ControlWfRuns": [ControlWfRunsRequest, StartedBulkJobs];
  "konik.v1.Runs/RepairWfRun": [RepairWfRunRequest, RepairResult];
  "konik.v1.Runs/GetVariablesAtStep": [NodeRunId, StepVariables];
  "konik.v1.Runs/MigrateWfRuns": [MigrateWfRunsRequest, BulkJob];
  "konik.v1.Runs/PutSwitchRule": [SwitchRule, SwitchRule];
  "konik.v1.Runs/PutStandaloneTask": [PutStandaloneTaskRequest, WfSpec];
  "konik.v1.Runs/PauseQueues": [PauseQueuesRequest, QueuePauses];
  "konik.v1.Runs/CancelBulkJob": [BulkJobId, BulkJob];
  "konik.v1.Runs/PreviewMigration": [PreviewMigrationRequest, MigrationPreview];
  "konik.v1.Runs/ListThreadRuns": [ListThreadRunsRequest, ThreadRunList];
  "konik.v1.Runs/ListVisits": [ListVisitsRequest, VisitList];
  "konik.v1.Runs/ListRunActions": [ListRunActionsRequest, RunActionList];
  "konik.v1.Runs/AwaitWfRun": [WfRunId, WfRun];
  "konik.v1.Runs/PutRequest": [PutRequestRequest, ExternalEvent];
  "konik.v1.Runs/PutTaskOwners": [PutTaskOwnersRequest, FormerOwners];
  "konik.v1.Runs/PutWorkflowOwners": [PutWorkflowOwnersRequest, FormerOwners];
  "konik.v1.Runs/PutWebhook": [PutWebhookRequest, WebhookDef];
  "konik.v1.Runs/DeleteWebhook": [DeleteWebhookRequest, Record<string, never>];
  "konik.v1.Runs/DeliverWebhook": [DeliverWebhookRequest, WebhookDelivery];
  "konik.v1.Runs/AwaitReply": [ExternalEventId, ThreadRun];
  "konik.v1.Runs/ListStartForms": [Record<string, never>, StartFormList];
  "konik.v1.Runs/GetStartForm": [GetStartFormRequest, StartForm];
  "konik.v1.Runs/StartOwnRun": [StartOwnRunRequest, Record<string, never>];
  "konik.v1.Runs/ListOwnRuns": [ListOwnRunsRequest, OwnRunList];
  "konik.v1.Runs/GetOwnRun": [WfRunId, OwnRun];
  "konik.v1.Runs/SendOwnRequest": [SendOwnRequestRequest, Record<string, never>];
  "konik.v1.Runs/AnswerOwnForm": [AnswerOwnFormRequest, Record<string, never>];
  "konik.v1.Runs/CheckOwnUpload": [CheckOwnUploadRequest, Record<string, never>];
  "konik.v1.Runs/AwaitWorkflowEvents": [AwaitWorkflowEventsRequest, WorkflowEventBatch];
  "konik.v1.Runs/CompleteTask": [CompleteTaskRequest, Record<string, never>];
  "konik.v1.Runs/RenewLease": [RenewLeaseRequest, RenewLeaseResponse];
  "konik.v1.Runs/PutRetention": [PutRetentionRequest, Record<string, never>];
  "konik.v1.Runs/GetRetention": [GetRetentionRequest, Retention];
  "konik.v1.Runs/ListRetentionChanges": [ListRetentionChangesRequest, RetentionChangeList];
  "konik.v1.Schedules/PauseSchedule": [ScheduledWfRunId, ScheduleState];
  "konik.v1.Schedules/ResumeSchedule": [ScheduledWfRunId, ScheduleState];
  "konik.v1.Schedules/TriggerSchedule": [ScheduledWfRunId, Firing];
  "konik.v1.Schedules/BackfillSchedule": [BackfillScheduleRequest, ScheduleState];
  "konik.v1.Schedules/CancelBackfill": [ScheduledWfRunId, ScheduleState];
  "konik.v1.Schedules/RefreshTimeZone": [RefreshTimeZoneRequest, TimeZone];
  "konik.v1.Schedules/EditSchedule": [EditScheduleRequest, ScheduledWfRun];
  "konik.v1.Streams/ReadStream": [ReadStreamRequest, StreamPieces];
  "konik.v1.Streams/GetStreamAddress": [GetStreamAddressRequest, StreamAddress];
  "konik.v1.Cluster/Status": [StatusRequest, NodeStatus];
  "konik.v1.Cluster/Health": [HealthRequest, HealthReport];
  "konik.v1.Cluster/TransferLeadership": [TransferLeadershipRequest, TransferLeadershipResponse];
  "konik.v1.Cluster/AddMember": [AddMemberRequest, ChangeOfMembers];
  "konik.v1.Cluster/RemoveMember": [RemoveMemberRequest, ChangeOfMembers];
  "konik.v1.Cluster/Rebalance": [RebalanceRequest, RebalancePlan];
  "konik.v1.Cluster/RecoverPartition": [RecoverPartitionRequest, RecoveryPlan];
  "konik.v1.Cluster/Compact": [CompactRequest, Compaction];
  "konik.v1.Cluster/Backup": [BackupRequest, BackupPart];
  "konik.v1.Cluster/ReadSegment": [ReadSegmentRequest, SegmentPart];
  "konik.v1.Cluster/ReportBackup": [BackupReport, Record<string, never>];
  "konik.v1.Cluster/ForgetContinuousBackup": [ForgetContinuousBackupRequest, Record<string, never>];
  "konik.v1.Cluster/ResumeCluster": [ResumeClusterRequest, ResumeClusterResponse];
  "konik.v1.Cluster/Audit": [AuditRequest, AuditPart];
  "konik.v1.Exports/Export": [ExportRequest, ExportPiece];
  "konik.v1.Splits/SplitPartition": [SplitPartitionRequest, Split];
  "konik.v1.Splits/GetSplit": [GetSplitRequest, Split];
  "konik.v1.Starts/RunWfs": [RunWfsRequest, RunWfsResponse];
  "konik.v1.Starts/AwaitWfRuns": [AwaitWfRunsRequest, AwaitWfRunsResponse];
}

/** The methods that take a request id. */
export const COMMANDS = new Set<keyof Methods>([
  "littlehorse.LittleHorse/PutWfSpec",
  "littlehorse.LittleHorse/DeleteWfSpec",
  "littlehorse.LittleHorse/MigrateWfSpec",
  "littlehorse.LittleHorse/PutWorkflowMigrationPlan",
  "littlehorse.LittleHorse/DeleteWorkflowMigrationPlan",
  "littlehorse.LittleHorse/ApplyWorkflowMigrationPlan",
  "littlehorse.LittleHorse/PutTaskDef",
  "littlehorse.LittleHorse/DeleteTaskDef",
  "littlehorse.LittleHorse/PutStructDef",
  "littlehorse.LittleHorse/DeleteStructDef",
  "littlehorse.LittleHorse/PutUserTaskDef",
  "littlehorse.LittleHorse/DeleteUserTaskDef",
  "littlehorse.LittleHorse/PutExternalEventDef",
  "littlehorse.LittleHorse/DeleteExternalEventDef",
  "littlehorse.LittleHorse/PutWorkflowEventDef",
  "littlehorse.LittleHorse/DeleteWorkflowEventDef",
  "littlehorse.LittleHorse/RunWf",
  "littlehorse.LittleHorse/StopWfRun",
  "littlehorse.LittleHorse/ResumeWfRun",
  "littlehorse.LittleHorse/RescueThreadRun",
  "littlehorse.LittleHorse/DeleteWfRun",
  "littlehorse.LittleHorse/ScheduleWf",
  "littlehorse.LittleHorse/DeleteScheduledWfRun",
  "littlehorse.LittleHorse/RegisterTaskWorker",
  "littlehorse.LittleHorse/ReportTask",
  "littlehorse.LittleHorse/PutCheckpoint",
  "littlehorse.LittleHorse/AssignUserTaskRun",
  "littlehorse.LittleHorse/CompleteUserTaskRun",
  "littlehorse.LittleHorse/CancelUserTaskRun",
  "littlehorse.LittleHorse/SaveUserTaskRunProgress",
  "littlehorse.LittleHorse/PutUserTaskRunComment",
  "littlehorse.LittleHorse/EditUserTaskRunComment",
  "littlehorse.LittleHorse/DeleteUserTaskRunComment",
  "littlehorse.LittleHorse/PutExternalEvent",
  "littlehorse.LittleHorse/PutCorrelatedEvent",
  "littlehorse.LittleHorse/DeleteCorrelatedEvent",
  "littlehorse.LittleHorse/CreateBulkJob",
  "littlehorse.LittleHorse/DeleteBulkJob",
  "littlehorse.LittleHorse/PutTenant",
  "littlehorse.LittleHorse/PutPrincipal",
  "littlehorse.LittleHorse/DeletePrincipal",
  "littlehorse.LittleHorse/PutQuota",
  "littlehorse.LittleHorse/DeleteQuota",
  "konik.v1.Changes/PutSubscription",
  "konik.v1.Changes/DeleteSubscription",
  "konik.v1.Changes/AcknowledgeChanges",
  "konik.v1.Forms/SaveGuestForm",
  "konik.v1.Forms/AnswerGuestForm",
  "konik.v1.Forms/ChargeGuestUpload",
  "konik.v1.Limits/PutLimit",
  "konik.v1.Limits/OverrideLimit",
  "konik.v1.Limits/DeleteLimit",
  "konik.v1.Limits/AcquireTaskPermit",
  "konik.v1.Limits/ReleaseTaskPermit",
  "konik.v1.Runs/AbortWfRun",
  "konik.v1.Runs/TerminateWfRun",
  "konik.v1.Runs/FailWfRun",
  "konik.v1.Runs/RetryCompensations",
  "konik.v1.Runs/SupplyResult",
  "konik.v1.Runs/EraseWfRun",
  "konik.v1.Runs/ResolveIncident",
  "konik.v1.Runs/ControlWfRuns",
  "konik.v1.Runs/RepairWfRun",
  "konik.v1.Runs/MigrateWfRuns",
  "konik.v1.Runs/PutSwitchRule",
  "konik.v1.Runs/PutStandaloneTask",
  "konik.v1.Runs/PauseQueues",
  "konik.v1.Runs/CancelBulkJob",
  "konik.v1.Runs/PutRequest",
  "konik.v1.Runs/PutTaskOwners",
  "konik.v1.Runs/PutWorkflowOwners",
  "konik.v1.Runs/PutWebhook",
  "konik.v1.Runs/DeleteWebhook",
  "konik.v1.Runs/DeliverWebhook",
  "konik.v1.Runs/StartOwnRun",
  "konik.v1.Runs/SendOwnRequest",
  "konik.v1.Runs/AnswerOwnForm",
  "konik.v1.Runs/CompleteTask",
  "konik.v1.Runs/RenewLease",
  "konik.v1.Runs/PutRetention",
  "konik.v1.Schedules/PauseSchedule",
  "konik.v1.Schedules/ResumeSchedule",
  "konik.v1.Schedules/TriggerSchedule",
  "konik.v1.Schedules/BackfillSchedule",
  "konik.v1.Schedules/CancelBackfill",
  "konik.v1.Schedules/RefreshTimeZone",
  "konik.v1.Schedules/EditSchedule",
]);

export const ROLES: Record<string, { description: string; acls: ServerACL[] }> = {
  reviewer: {"description": "Answers their own forms and those of their groups.", "acls": [{"resources": ["ACL_USER_TASK"], "allowedActions": ["ANSWER"]}]},
  supervisor: {"description": "A reviewer who also sees and reassigns all forms. They can assign any form to themselves, and answer it.", "acls": [{"resources": ["ACL_USER_TASK"], "allowedActions": ["READ", "ANSWER", "REASSIGN"]}]},
  lead: {"description": "Sees the forms of the named groups, and passes them to other people. Cannot take them.", "acls": [{"resources": ["ACL_USER_TASK"], "allowedActions": ["SUPERVISE"]}]},
  requester: {"description": "Starts the named workflows, and follows only their own runs.", "acls": [{"resources": ["ACL_WORKFLOW"], "allowedActions": ["REQUEST"]}]},
  support: {"description": "Finds and reads runs and jobs, and the times of their steps. Changes nothing.", "acls": [{"resources": ["ACL_WORKFLOW", "ACL_TASK", "ACL_USER_TASK", "ACL_EXTERNAL_EVENT", "ACL_WORKFLOW_EVENT", "ACL_STRUCT", "ACL_TASK_WORKER_GROUP"], "allowedActions": ["VIEW"]}]},
  auditor: {"description": "Reads everything in the tenant, and changes nothing.", "acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowedActions": ["VIEW"]}]},
  operator: {"description": "Starts, stops and repairs runs and jobs. Cannot deploy, or answer forms.", "acls": [{"resources": ["ACL_WORKFLOW", "ACL_TASK", "ACL_EXTERNAL_EVENT"], "allowedActions": ["READ", "RUN", "REPAIR"]}, {"resources": ["ACL_USER_TASK", "ACL_WORKFLOW_EVENT", "ACL_STRUCT", "ACL_TASK_WORKER_GROUP"], "allowedActions": ["READ"]}]},
  eraser: {"description": "Finds and reads runs and jobs, and erases the values of finished ones, which nobody can undo.", "acls": [{"resources": ["ACL_WORKFLOW"], "allowedActions": ["VIEW", "ERASE"]}, {"resources": ["ACL_TASK", "ACL_USER_TASK", "ACL_EXTERNAL_EVENT", "ACL_WORKFLOW_EVENT", "ACL_STRUCT", "ACL_TASK_WORKER_GROUP"], "allowedActions": ["VIEW"]}]},
  backend: {"description": "An application: starts runs and jobs, sends events, and answers forms in the name of its users.", "acls": [{"resources": ["ACL_WORKFLOW", "ACL_TASK", "ACL_EXTERNAL_EVENT"], "allowedActions": ["VIEW", "RUN"]}, {"resources": ["ACL_USER_TASK"], "allowedActions": ["READ", "RUN", "REASSIGN"]}, {"resources": ["ACL_WORKFLOW", "ACL_WORKFLOW_EVENT", "ACL_STRUCT"], "allowedActions": ["READ"]}]},
  deployer: {"description": "Runs `konik deploy`, with its migrations and schedules. It can therefore run any code in the tenant.", "acls": [{"resources": ["ACL_WORKFLOW", "ACL_TASK", "ACL_EXTERNAL_EVENT"], "allowedActions": ["READ", "RUN", "WRITE_METADATA", "REPAIR"]}, {"resources": ["ACL_USER_TASK", "ACL_WORKFLOW_EVENT", "ACL_STRUCT", "ACL_TASK_WORKER_GROUP"], "allowedActions": ["READ", "WRITE_METADATA"]}]},
  worker: {"description": "Registers and runs tasks.", "acls": [{"resources": ["ACL_WORKFLOW"], "allowedActions": ["READ"]}, {"resources": ["ACL_TASK"], "allowedActions": ["READ", "RUN", "WRITE_METADATA"]}]},
};
