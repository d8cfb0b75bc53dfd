"""The state machine's limits. A name includes its unit.

Limits are part of the replicated behaviour: changing one changes the result of old log entries. `admission.py` has the
limits of requests, which are checked before the log.
"""

USE_STORED = "Declare a large value as Annotated[T, Stored()]"
"""Ends the refusal of a value that is too large. Errors that are stored contain it, so a change needs a version."""

# --- Values ---------------------------------------------------------------------------------------------------------

VALUE_BYTES_MAX = 1_040_000
"""The size of one value that a WfRun computes or passes on. It leaves space for the object that holds it."""

LARGE_VALUE_BYTES_MAX = 8_400_000
"""The same for an input, an argument or a result of a `@workflow` or a job, from language version 9 on."""

ORDINARY_ARGUMENTS_BYTES_MAX = 4_100_000
"""A call's arguments for a worker that reads gRPC's default of 4 MiB, as those of LittleHorse do."""

JSON_DEPTH_MAX = 100
"""Nesting of objects and lists. Far below Python's recursion limit, at any call depth."""

VALUE_DEPTH_MAX = 12
"""Nesting of structs, arrays and maps.

A struct takes five nested messages, and protobuf parses at most 100 levels, including the messages around the value.
"""

JSON_PATH_CHARACTERS_MAX = 1_000
JSON_PATH_FILTER_DEPTH_MAX = 8
"""Nesting of filters, brackets and negations in one JSONPath."""

JSON_PATH_VISITS_MAX = 200_000
"""Members and elements that one evaluation of a JSONPath visits: about 0.3 s, during which nothing else runs."""

TIME_ZONE_BYTES_MAX = 100

WF_RUN_ID_CHARACTERS_MAX = 200
"""The length of a run id that is given with `if_exists`."""

REPLACED_KEYS_MAX = 2_000
"""Stored objects of a WfRun that is replaced. One transaction deletes them all."""

WF_RUN_ID_ANCESTORS_MAX = 32
"""Ancestors in one WfRunId. protobuf parses at most 100 levels of messages."""

INDEX_TEXT_CHARACTERS_MAX = 64
"""Characters of a string that an index stores unchanged. Longer strings are distinguished by a digest."""

INDEX_TEXT_DIGEST_CHARACTERS = 16

# --- Running --------------------------------------------------------------------------------------------------------

OBJECT_BYTES_MAX = 1_047_000
"""The largest message that is stored, apart from the large values that its table allows."""

DELETED_PER_TRANSACTION_MAX = 500
"""Objects of a WfRun that one transaction deletes."""

DELETED_LARGE_BYTES_MAX = 32_000_000
"""The objects with large values after which such a transaction ends early."""

WORK_PER_ERASED_KEY = 8_000
"""Apart from its size. One batch of an erasure therefore visits at most 250 keys."""

BULK_DELETED_PER_BATCH = 10
"""WfRuns that a bulk job deletes in one entry."""

BULK_RESOLVED_PER_BATCH = 10
"""WfRuns of an incident or a selection on which a bulk job acts in one entry."""

BULK_SELECTED_PER_ROW = 200
"""WfRuns in one stored row of a selection. Each batch parses one row, and the start of the job writes them all."""

RECENT_FAILURES_COUNTED_MAX = 5_000
"""Unresolved failures of the last hour that a partition counts for a chart."""

BULK_REPAIR_BYTES_MAX = 64_000
"""The repair of a whole incident, with its values. Every batch carries it, and every WfRun stores the values."""

BULK_REFUSAL_BYTES_MAX = 2_000
"""The reason for which a WfRun refuses such a repair. It can list several findings."""

BULK_REFUSALS_LISTED_MAX = 10
"""Refused WfRuns that a bulk job lists with their reasons, and likewise skipped ones. It only counts the others."""

HASTENED_PER_WF_RUN_MAX = 2_000
"""Retried tasks of one WfRun whose backoff a bulk rescue ends."""

INCIDENTS_FILLED_PER_BATCH = 100
"""WfRuns that the backfill of incidents reads in one entry."""

INCIDENTS_PER_WF_SPEC_MAX = 200
"""Incidents of one WfSpec. Beyond that, WfRuns with a new error are grouped only by their step."""

ACTION_TEXT_BYTES_MAX = 1_024
"""The reason or the detail of an action in a run's history."""

INCIDENT_ERROR_BYTES_MAX = 300
"""An error in an incident or in the summary of a WfRun."""

STEPS_RETRACED_MAX = 128
"""Earlier NodeRuns that are read to find the step whose failure a `finally` block or a compensation has delayed."""

MIGRATED_PER_BATCH = 10
"""WfRuns whose migration MigrateWfSpec starts in one entry."""

MIGRATION_FUEL_PER_MS = 800
MIGRATION_PAUSE_MS_MIN = 5
"""The pace of MigrateWfRuns. A replica retraces 3,000 fuel in a millisecond, so the job takes a fifth of its time."""

MIGRATION_PASSED_PER_BATCH = 100
FUEL_PER_PASSED_WF_RUN = 150
"""WfRuns that need no migration, which MigrateWfRuns reads in one entry, and what each counts for its pace."""

WF_RUNS_COUNTED_MAX = 10_000
"""The live WfRuns of a version that a partition counts for a change from now on, whose time must not grow with them."""

MIGRATION_SLICES_MAX = 8_000
"""The slices that MigrateWfRuns gives to one WfRun. One that keeps taking steps must not hold up the job for ever."""

MIGRATION_LINES_MAX = 30
MIGRATION_REPORT_BYTES_MAX = 32_000
"""Beyond either, the report of a migration counts WfRuns with new findings only by their kind of verdict."""

MIGRATION_SAMPLES_MAX = 3
"""WfRuns that a line of that report names."""

INDEXED_PER_BATCH = 500
"""Keys that an index backfill reads in one entry."""

INDEXED_LOOKUPS_PER_BATCH = 50
"""The same for a backfill that reads another index, and loads an object for each key."""

TIMER_FAR_MS = 3_600_000
"""A timer that is due at least this far ahead is deleted with its WfRun. Others are ignored when they fire."""

DELETED_WF_SPEC_LOOK_MS = 24 * 3_600_000
"""The interval between checks of whether a deleted version of a WfSpec still has WfRuns."""

SPLIT_KEYS_PER_BATCH = 1_000
"""Keys that the census or the sweep of a split reads in one entry."""

SWEPT_KEYS_WHILE_BUSY = 150
"""A split's pages are rarely in memory, so callers would wait for full batches."""

COUNTED_KEYS_WHILE_BUSY = 400
"""The same for the census, which writes nearly nothing."""

SPLIT_BYTES_PER_KEY = 1_000
"""A batch of a split also ends when its values exceed this average."""

SPLIT_PAUSE_MS = 15
"""The pause between two batches of a split. It can be short, because a batch reads only a few blocks."""

SPLIT_SILENT_MS_MAX = 60_000
"""A split that has not forked is rolled back if one of the partition's replicas is silent for this long."""

BACKGROUND_PAUSE_MS = 50
"""The pause between two batches of background work on a busy partition, across all jobs and tenants."""

SEEKING_PAUSE_MS = 5
"""The same for a batch that mostly skips keys."""

BUSY_MS_PER_COMMAND = 100
BUSY_MS_MAX = 1_000
"""Each caller's command makes its partition count as busy for longer. From ten commands a second on, it always does."""

LOAD_OBSERVED_MS = 10_000
"""How long after a batch the commands are counted."""

BATCH_RETRY_MS_MIN = 1_000
BATCH_RETRY_DOUBLINGS_MAX = 9
"""The exponential backoff of a failed batch."""

BULK_ATTEMPTS_MAX = 5
"""Attempts of one batch, after which its bulk job fails."""

BULK_JOBS_NOTED_MAX = 8
"""The latest bulk jobs of which a WfRun remembers that they have counted it."""

FORWARDED_PER_TRANSACTION_MAX = 500
"""NodeRuns that one transaction sends a correlated event or a variable's change to."""

EVENTS_QUEUED_MAX = 1_000
"""The greatest `queue_limit` of an ExternalEventDef."""

INPUTS_INDEXED_MAX = 16
"""Indexed inputs of one WfSpec. Each costs one index entry for each WfRun."""

INPUTS_UNINDEXED_MAX = 1_000
INPUT_PATH_BYTES_MAX = 500

FORWARDED_LISTED_MAX = 1_000
"""ExternalEvents that a CorrelatedEvent lists. More may be forwarded, but each forwarding reads the list."""

RESERVE_BYTES = 16_384
"""How far a full object may exceed `OBJECT_BYTES_MAX` to record its failure."""

PASSES_PER_COMMAND_MAX = 512
"""Graph nodes that each thread may pass within one command."""

SENT_PER_ENTRY_MAX = 1_000
"""Messages that an entry delivers in each phase (timers, deferred messages, commands): about 0.1 s each."""

WORK_PER_TRANSACTION_MAX = 10_000_000
"""The work of one transaction or query outside programs, in the units of `values/work.py`."""

WORK_PER_PAUSING_QUERY_MAX = 20_000_000
"""It lets plain JSON have as many elements as a request over gRPC."""

WORK_PER_PHASE_MAX = 2_000_000
"""The work after which an entry leaves the remaining timers and messages of a phase to later entries.

It is also the slice after which a transaction leaves the remaining steps of a WfRun to a later one.
"""

ORDERED_WAIT_MS_MAX = 1_000
"""How long deferred messages can delay ordered ones. Without a limit, an endless chain of messages would stop them."""

SUSPENDED_LOOK_MS = 1_000
"""The interval at which a timer checks whether a suspended WfRun has continued."""

SPOOL_RECORDS_MAX = 100_000
SPOOL_BYTES_MAX = 256 << 20
"""What may wait for other partitions, in an outbox or as definition updates. Beyond it, new work is refused."""

FAILURE_MESSAGE_BYTES_MAX = 8_000
"""The message of a failure in a WfRun. It is stored in the NodeRun and in every thread that fails with it."""

TRACED_NODE_RUNS_MAX = 32
"""The latest NodeRuns of a thread in which a failure looks for the source of a value, to see whether it is masked."""

THREAD_MARGIN_BYTES = 8_500
"""How much a ThreadRun may grow besides its output: timestamps, halt reasons and a failure message."""

THREAD_RUNS_PER_WF_RUN_MAX = 65
"""Active ThreadRuns, including the entrypoint. Further children are queued."""

THREAD_RUNS_WITH_HANDLERS_MAX = 130
"""Active ThreadRuns including handlers, which are never queued."""

THREAD_RUNS_QUEUED_MAX = 10_000
"""Queued children, including those that are about to be queued."""

CHILD_THREADS_LISTED_MAX = 1_000
"""Children that a ThreadRun lists, since each transaction reads the list. The first archived are dropped."""

THREAD_RUNS_CROWDED = 58
"""The number of active ThreadRuns from which completed ones are archived."""

OBJECTS_CACHED_MAX = 100
"""Loaded objects that one transaction passes to the next, to save parsing them again."""

DEFINITIONS_KEPT_MAX = 1_000
"""Definitions in the cache of parsed and compiled definitions."""

TASK_TIMEOUT_DEFAULT_S = 60

TASK_RUN_MARGIN_BYTES = 4_096
"""The space that a new TaskRun must leave for the worker's id and a short report."""

TASK_RUN_BYTES_MAX = OBJECT_BYTES_MAX - TASK_RUN_MARGIN_BYTES // 2
"""A TaskRun with its attempts' reports. It leaves space for the id of the next attempt's worker."""

TASK_ATTEMPTS_KEPT_MAX = 2_000
"""Attempts stored in one TaskRun. Each transaction on it reads and writes all of them."""

UNLIMITED_ATTEMPTS_KEPT_MAX = 20
"""Attempts stored in a TaskRun with unlimited retries."""

OWNER_MODULES_KEPT = 8
"""How many of the modules that have defined a workflow may deploy it without a project."""

QUEUE_PAUSES_MAX = 1_000
"""Paused tasks and queues of one tenant."""

HELD_PER_TRANSACTION_MAX = 100
"""Queued attempts of a paused or terminated WfRun that one transaction takes out of their queues."""

TASK_ATTEMPTS_MAX = 2**31 - 1
"""The largest value of the int32 field `total_attempts`."""

NON_RETRYABLE_CLASSES_MAX = 32
"""Exception classes that a task lists as not retried. Each of its TaskRuns stores their names."""

OLD_ERROR_CHARACTERS_MAX = 100
"""The length to which an old attempt's error is cut when the TaskRun is full."""

WORKER_TEXT_BYTES_MAX = 500
"""UTF-8 bytes of a worker's id, its version and the TaskDef that it polls. Tickets and TaskRuns store them."""

TASK_SET_QUEUES_MAX = 2_000
"""The queues of one worker's stream. The key of a ticket has a bit for each."""

TASK_SET_BYTES_MAX = 256 << 10

LEASE_MS = 25_000
"""An attempt with a lease is lost this long after its start or its latest renewal."""
WORKER_CHECK_MS = 3_000
WORKER_MISSED_CHECKS_MAX = 5
"""A worker is lost when it has had no connection for this many checks, which are WORKER_CHECK_MS apart."""

FURTHER_TIMEOUTS_MAX = 3
"""How many times its timeout an overdue attempt may take to end, while a retry waits for it."""

TIMEOUT_CONFIRMATION_MS_MAX = 15_000
"""The additional time that a worker has to stop an overdue attempt and report that."""

WORKER_SILENT_S_MAX = 90
"""A task worker that sends no heartbeat for this long is removed from its group."""

METRIC_MINUTE_MS = 60_000
"""The length of a metric window."""

METRIC_WINDOWS_KEPT_MS = 14 * 24 * 3_600_000
"""The retention of a metric window, from the start of its minute."""

METRIC_WINDOWS_PER_TRANSACTION_MAX = 100
"""Metric windows that one transaction creates or deletes: about 4 ms of work."""

# --- WfSpecs with a module -------------------------------------------------------------------------------------------
# The limits of programs themselves are in `programs/meter.py`. The engine's own work is charged in the same fuel.

FUEL_PER_WAKEUP = 300
FUEL_PER_NODE = 1_000
FUEL_PER_PROGRAM = 20
FUEL_PER_VARIABLE = 200
FUEL_PER_WRITE = 30
"""Writing one key of the heap."""

FUEL_PER_SHARE = 200_000
"""The fuel that a tenant may spend for one command, or in an entry's background phase, before its work waits."""

FUEL_PER_PHASE_MAX = 3_000_000
"""The fuel of all tenants together: once for an entry's commands, and once for its background phase."""

FUEL_PER_RESTED_MS = 4_000
"""A tenant that has exceeded its share pauses one millisecond for each such amount of fuel."""

LONG_TURN_FUEL_MIN = 50_000
LONG_TURN_WEIGHT = 8
"""While tenants share a partition, a thread's turn of at least that much fuel (about 10 ms) counts this many times.

An ordinary rest lasts about as long as the work before it, which would leave the other tenants too little. Short turns
count once, or a busy tenant's backlog could drain more slowly than its threads arrive.
"""

FUEL_PER_SLICE = 15_000
FUEL_PER_UNSHARED_SLICE = 50_000
"""A session that needs more joins the queue of long computations. The first applies while tenants share a partition."""

FUEL_PER_ARGUMENTS = 200_000
"""The same for the arguments of a step, which are then computed in one slice."""

SLICES_PER_DOUBLING = 100
FUEL_PER_BUSY_SLICE_MAX = 25_000
"""On a busy partition, the slices of a queued computation grow from FUEL_PER_SLICE to this, with what it has spent."""

FUEL_PER_IDLE_SLICE = 150_000

REPARSED_BYTES_PER_FUEL = 50
"""A slice is longer by one unit for this many bytes that its turn loads before the session."""

COMPUTED_FUEL_PER_MS = 2_500
"""The pace of that queue on a busy partition. A replica computes twice as fast, or faster."""

COMPUTATION_LEVELS = (2_000_000, 10_000_000)
"""The fuel from which a computation belongs to the next level of that queue."""

FUEL_KEPT_MAX = 1_000_000
"""A computation that is stopped keeps the writes of this much fuel. It must be well within the first level."""


FUEL_PER_INPUT_CHECK = 30_000
"""For decoding the inputs of a start before it is accepted. The run checks those that need more."""

FUEL_PER_CHECKED_BYTE = 2
"""What a strict check gets beyond the fuel of one session. It cannot pause, so this bounds how long it holds a node."""
FUEL_PER_EVENT_CHECK = 200_000
"""For one CheckEvent or conversion of plain JSON, which accepts the parts that it does not reach."""

EVENT_RECEIVERS_BYTES_MAX = 1_000_000
"""The WfSpecs that one CheckEvent links. It leaves out the oldest versions."""

DESCRIBED_NAMES_MAX = 2_000
"""The workflows and jobs of one OpenAPI document. Each page of ListSchemas skips the names of the earlier pages."""

SCHEMA_PAGE_BYTES_MAX = 25_000
"""The definitions and schemas after which a page of ListSchemas ends."""

WRONG_FIELDS_MAX = 50
"""The fields that the refusal of one value lists."""

STOPS_IN_A_ROW_MAX = 8
"""The rests between two steps after which a thread lets others move. It must be less than STEPS_KEPT_MIN."""

COMPUTATIONS_KEPT_MAX = 32
"""The paused computations that a replica keeps in memory before version 9. No result depends on it."""

SHARED_MS = 10_000
"""A partition counts as shared for this long after a command of another tenant than the one before."""

GROUP_THREADS_MAX = 100_000

EVENT_RECIPIENT_BYTES_MAX = 4_096
"""The key or the run id to which a workflow sends an event."""

THREADS_KEPT_MAX = 1_000_000
"""The stored threads of one WfRun, running or ended. Those that `steps_kept` has dropped do not count."""

THREAD_NUMBER_MAX = 2_000_000_000
"""The threads that one WfRun starts in all. Their numbers are int32, and a thread that exceeds this needs one too."""

PUBLISHED_BYTES_KEPT_MAX = 256 << 20
"""The stored WorkflowEvents of one WfRun, from which on it cannot publish another."""

THREAD_DEPTH_MAX = 32
"""Nesting of threads, including the entrypoint."""

THREADS_SHOWN_MAX = 64
"""Threads that a WfRun, a parent thread or the NodeRun of a group lists. ListThreadRuns finds the others."""

REQUESTS_QUEUED_MAX = 1_000
"""Requests and interrupts that may wait for a handler in one WfRun before a further request is refused."""

THREADS_WITHOUT_CURSOR_MAX = 8
"""A WfRun that has started more threads stores a cursor that saves most reviews. See `stalls.py`."""

THREADS_REVIEWED_MAX = 1_000
"""Threads that are read to find out whether a WfRun is stuck. A run in which more wait for conditions is not."""

RESERVED_EVENT_LOOK_MS = 3_600_000
"""The interval between checks of whether the WfRun of an expired event is still paused."""

INTERRUPT_HANDLERS_MAX = 64
"""Handlers that run at once in one WfRun. Further interrupts wait."""

WOKEN_PER_TRANSACTION_MAX = 100

WATCHED_KEYS_MAX = 32
"""Heap keys that a waiting condition watches. One that has read more is evaluated again after every write."""

MIRRORED_BYTES_MAX = 65_536
"""A value that is copied only to be shown or searched."""

PROGRAM_NAME_BYTES_MAX = 200
PLACE_BYTES_MAX = 500

LOG_LINES_MAX = 100
"""Per NodeRun."""
LOG_LINE_BYTES_MAX = 2_000

FAILURE_CONTENT_BYTES_MAX = 200_000
FAILURE_CLASSES_MAX = 32
FAILURE_ATTRIBUTES_BYTES_MAX = 2_000
"""The JSON of the attributes of an exception from a task or a child workflow."""
FAILURE_ORIGINS_BYTES_MAX = 2_000
"""The paths of a failure's classes. Without them, a parent workflow matches the classes by name."""
FAILURE_CAUSES_MAX = 8
CAUSE_BYTES_MAX = 4_000
"""Each of the message, the text and the content of a failure's cause."""
FAILURE_SUMMARY_BYTES_MAX = 500

COMPENSATIONS_LISTED_MAX = 50

FUEL_PER_RETRACED_SLICE = 50_000
"""What one command or query spends on retracing a run, before it leaves the rest to the next one."""

FUEL_PER_DETACHED_SLICE = 50_000
"""The same within the code between two steps. See `detached.py`."""

DETACHED_MS_MAX = 10_000
"""How long such a retracing waits for its caller's next request."""

JOB_SLICES_PER_SLICE = 4
"""A bulk job divides the fuel of a slice by this number, because other callers wait for each of its slices."""

SESSIONS_PER_RETRACED_STEP = 4
"""The programs between two retraced steps can catch failures, so they get the fuel of this many sessions."""

FUEL_PER_UNSLICED_RETRACING = 4_000_000
"""For a rescue, which has one transaction, and for a look at the steps ahead."""

FUEL_PER_SCRATCH_CELL = 50
"""What storing a cell of a scratch heap counts towards the end of a slice."""

HEAP_BYTES_RETRACED_MAX = 8_000_000
"""The heap that a switch copies for retracing, and before version 9 that of any run that is retraced."""

CELLS_COPIED_MAX = 30_000
"""The cells of a heap that a switch copies for retracing. Every caller of the partition waits for that transaction."""

THREADS_RETRACED_MAX = 1_000
"""The threads that such a run has had unfinished at once. One transaction moves them."""

UNFINISHED_QUERIES_MAX = 4
"""The retracings for queries that a replica keeps in memory between two calls. No entry depends on them."""

STEPS_SKIPPED_MAX = 32
"""The steps in a row that new code may ask for, and that a migrated run has not taken."""

STEPS_SEARCHED_MAX = 5_000
"""The latest steps of a run among which a rewind looks for a name."""

FINDINGS_MAX = 32
"""The findings of one verdict. A run that would need more consents stays."""

SEEDS_KEPT_MAX = 1_000
"""A run keeps one seed for each leader under which it has drawn a random value."""

REPAIRS_LISTED_MAX = 100
"""The latest repairs of one NodeRun. Only a group or a wait for a child workflow is rescued more than once."""

AWAITED_CHILD_LOOK_MS = 3_600_000
"""The interval between checks of whether a child whose retention has expired is still needed by its parent."""

DEPLOY_AWAITED_MS = 30 * 24 * 3_600_000
"""How long a run without `hold_failures` is held at a limit, or at the call of a missing child."""

STEPS_KEPT_MIN = 10
"""The least `steps_kept`. A step may read the NodeRun before it."""

EARLIER_STEPS_KEPT = 100
"""The steps that a run keeps from before its latest restart, so that clients can still read their events."""

CELLS_DELETED_PER_TURN_MAX = 1_000
"""Keys of its earlier heap that a restarted run deletes at once."""

EVENT_IDS_KEPT = 1_000
"""The latest ids of the events and requests for one run that it recognises without their steps. One key has them."""

DOUBLED_EVENT_MS = 24 * 3_600_000
"""For this long after a wait has ended, its key refuses an event that no run may take."""

LATE_EVENT_MS = 24 * 3_600_000
"""A late event that no run has taken for this long is an incident."""

WEBHOOK_MEMORY_MS = 30 * 24 * 3_600_000
"""For this long, a webhook recognises a repeated delivery. One that no run has taken by then is an incident."""

WEBHOOK_ROUTES_MAX = 100
WEBHOOK_NAME_CHARACTERS_MAX = 63
WEBHOOK_DECLARATIONS_KEPT = 500
"""The latest declarations of a webhook that a restarted worker does not bring back."""

NEWER_RUNS_CHECKED_MAX = 20
"""The newest runs that a correlation key looks at before it refuses a doubled event."""

WAITING_RUNS_CHECKED_MAX = 100
"""The live runs that the deletion of a webhook's route looks at. Any further one counts as waiting."""

KEY_TAKERS_MAX = 16
"""The live runs that a correlation key remembers as having taken its events."""

EVENT_RECORDS_KEPT = 100
"""The expired events that a run records, and the ids of correlated events that it keeps after dropping their steps."""

HANDLERS_KEPT_MIN = 2 * INTERRUPT_HANDLERS_MAX
"""Ended handlers that a run keeps whatever its `steps_kept`, so that the callers of requests find their replies."""

DROPPED_PER_TRANSACTION_MAX = 100
"""Old NodeRuns, threads and checkpoints that one transaction drops."""

# --- Permits --------------------------------------------------------------------------------------------------------

PERMITS_PER_REQUEST_MAX = 8
"""The limits of one task, or of one block."""
BLOCKS_NESTED_MAX = 8
BLOCKS_PER_ATTEMPT_MAX = 1_000
"""The permits that the body of a task holds and awaits at once."""

PERMIT_TEXT_BYTES_MAX = 500
"""The key of a limit, a share, or the name of a queue."""
PERMIT_COST_MAX = 10**9
"""Also the count and the burst of a rate. A float holds such numbers of tokens to a millionth."""
PERMIT_WEIGHT_MAX = 1_000

RATE_PERIOD_MS_MAX = RETRY_AFTER_MS_MAX = 366 * 24 * 3_600_000

GRANTED_PER_TRANSACTION_MAX = 100
SWEPT_PER_TRANSACTION_MAX = 100
HOLDERS_SEARCHED_MAX = 10_000
"""The holders among which a key looks for reserved tokens that it can take back."""

ABANDONED_LOCK_MS = 7 * 24 * 3_600_000
"""How long a key remembers that its last holder has failed in the middle of its block."""
LOCKED_STEPS_SEARCHED_MAX = 50
"""The NodeRuns that are read to show that a block has done nothing yet."""
PERMITS_LISTED_MAX = 100
"""The holders, and the waiters, that a query returns for one key."""
WAITERS_COUNTED_MAX = 10_000
"""The waiters that a query counts before a permit."""

DELIVERY_RETENTION_MS = 24 * 3_600_000
"""How long two partitions remember an event that has passed between them, for the review after a recovery."""

RECOVERY_TERMS_MIN = 500_000
"""A term that is this much later than the one before marks a recovery or a restore, which skip a million."""

STANDALONE_RETENTION_S = 7 * 86_400
"""How long a standalone task is kept after it has finished. One that is in an incident is kept until it leaves that."""

TASK_OPTIONS_BYTES_MAX = 32_768
"""The options of one start of a standalone task."""

TASK_VERSIONS_TRIED_MAX = 16
"""Of a standalone task, for a start whose inputs the latest version does not take."""

# --- Deduplication --------------------------------------------------------------------------------------------------

CLIENT_ID_AGE_MS_MAX = 600_000
"""How long the result for a client's request id is kept, in entry time."""

CLIENT_ID_AHEAD_MS_MAX = 0
"""How far ahead of entry time the creation time of such an id may be."""

IDEMPOTENCY_KEY_MS = 24 * 3_600_000
"""How long the `Idempotency-Key` of an HTTP request is kept after its success."""

WHOLE_RESULT_BYTES_MAX = 512
"""A larger form or run is not stored as the result of a command. See `execution/short_results.py`."""

CLIENT_IDS_PER_TENANT_MAX = 100_000
CLIENT_IDS_EXPIRED_PER_COMMAND = 4
"""A command adds at most one id and deletes up to this many, so a backlog shrinks."""
CLIENT_IDS_EXPIRED_PER_BATCH = 500
"""Expired ids that one background batch deletes, for a tenant that sends no commands."""

ENDED_PROCESS_KEPT_MS = 7 * 24 * 3_600_000
"""How long late commands of an ended process are rejected. A process gives up its commands much earlier."""

# --- Replicas check each other --------------------------------------------------------------------------------------

CHECKSUM_EVERY_ENTRIES = 512
"""Replicas update the state checksum at every entry whose index is a multiple of this."""

INTERNAL_ERRORS_KEPT_ENTRIES = 50_000
"""For how many entries the state records internal errors. A replica never has to replay that many."""

INTERNAL_ERRORS_LISTED_PER_ENTRY = 100

# --- Definitions ----------------------------------------------------------------------------------------------------

TASK_DEF_REVISIONS_MAX = 200
FINGERPRINT_BYTES_MAX = 64
COMPARED_STRUCT_DEFS_MAX = 200
"""The versions of a StructDef among which an older worker finds its own."""
COMPARED_WF_SPECS_MAX = 200
"""The versions of a WfSpec among which a registration looks for its own."""
COMPARED_WF_SPEC_BYTES_MAX = 4 << 20
"""The total size of those versions in `version/released/superseded.py`."""
CHECKED_WF_SPECS_MAX = 5_000
"""The WfSpec versions that a deletion looks at to find live runs."""

DEFINITION_MESSAGES_MAX = 20_000
"""Protobuf messages in one definition: threads, nodes, edges, assignments and their parts. Bounds validation."""

DEFINITION_DEPTH_MAX = 60
"""Nesting of messages in one definition. protobuf parses 100 levels, but drops unknown fields only in 64."""

TENANT_ID_CHARACTERS_MAX = 253
"""The length of a hostname. Every timer and ticket stores its tenant's id."""

PRINCIPAL_ID_CHARACTERS_MAX = 500
"""Longer than email addresses and the names in certificates. A principal's index entries hold its id."""

GROUP_CHARACTERS_MAX = 256
"""A listener ignores a group with a longer name."""

COMMAND_GROUPS_MAX = 12
"""The groups that one command carries. With the caller's name they must fit the 4,096 characters of a peer's frame."""

PRINCIPAL_BYTES_MAX = 65_536
"""Enough for permissions in a thousand tenants. Every call checks them, and every node caches them."""

NODE_OUTPUT_CHAIN_MAX = 16
"""EXIT nodes of one thread that return one another's content."""

# --- Queries --------------------------------------------------------------------------------------------------------

PAGE_RESULTS_DEFAULT = 100
PAGE_RESULTS_MAX = 1_000

SIBLING_FORMS_MAX = 1_000
"""The open forms with one `distinct` key among which a free seat or a second claim is looked for."""

CHANGE_SHOWN_BYTES_MAX = 20_000
"""A run's history lists larger values of a `set` only by their variable's name."""

UNSEARCHED_LISTED_MAX = 20
WORDS_INDEXED_MAX = 6
"""The first words of a text that `Words` indexes, however long the text is."""

WORD_ENTRIES_MAX = 32
"""Entries in the index of words for the inputs of one WfRun, or for one Variable."""

FORMS_COUNTED_MAX = 500
"""Forms that an inbox counts in one box. It reads the unclaimed ones of groups, and else only their index entries."""

RUNS_LISTED_MAX = 100
"""WfRuns on one page of summaries."""

STEPS_SUMMARISED_MAX = 3
"""Current steps in the summary of a WfRun."""

INPUTS_SUMMARISED_MAX = 2
"""Identifying inputs in the summary of a WfRun."""

ARGUMENTS_INDEXED_MAX = 2
"""Of a standalone task. Every start pays for each, and a search finds the others by reading the runs."""

ARGUMENTS_SUMMARISED_MAX = 8
"""Arguments in the summary of a standalone task."""

TASK_RUNS_TIMED_MAX = 200
"""The number of recent TaskRuns from which a TaskDef's timings are computed."""

RUNS_TIMED_MAX = 250
"""The size of the sample from which the times of a workflow's steps are computed."""

RUNS_RANKED_MAX = 2_500
"""Index entries that are read in each level to choose that sample. An eighth of them must still fill it."""

NODE_RUNS_TIMED_MAX = 4_000
"""NodeRuns after which a partition adds no further run to that sample."""

NODE_RUNS_TIMED_PER_END_MAX = 100
"""NodeRuns that are read from each end of a sampled run's thread 0, and again of its other threads together."""

TIMED_BYTES_MAX = 2_000_000
"""Loaded bytes that end the sample, or one end of a run, before those two limits."""

SLOWEST_RUNS_MAX = 10
"""Runs that are listed with the times of a step."""

METRIC_WINDOWS_LISTED_MAX = 100
"""Metric windows in one list, which has no pagination."""

PAGE_BYTES_MAX = 3_500_000
"""The bytes that one page may read, and therefore return. LittleHorse's clients accept at most 4 MiB."""

FIND_SEEKS_MAX = 20_000
"""Index lookups for one page of FindRuns. An indexed field needs about two, or seven with a match."""

FIND_SEEKS_PER_RUN = 10
"""What reading a WfRun by its id counts as."""

FIND_ENTRIES_MAX = 40_000
"""Adjacent index entries that one page reads to find words in another order than the stored one."""

FIND_WORDS_MAX = 8
"""The longest typed words whose entries are read. The others are checked in the candidates."""

FIND_LONG_TEXTS_MAX = 200
"""The latest objects that a search reads because not all of their words are indexed."""
FIND_LONG_TEXTS_WORK_MAX = 50_000
"""The work of one page on those of them that do not match: enough for 4 MB of ASCII, or 0.6 MB of other text."""

FOUND_CHARACTERS_MAX = 1_000
"""Characters of the value in a match."""

PAGE_ENTRIES_MIN = 500
"""Index entries that a page reads even if it is overdue. They are adjacent on disk."""

PAGE_LOOKUPS_MIN = 10
"""The same minimum for entries that each need a lookup, which may wait for the disk."""

PAGE_MISSES_MAX = 200
"""Non-matching objects after which a page ends early with a bookmark: about 5 ms, during which nothing else runs."""

PAGE_SKIPPED_IDS_MAX = 5_000
"""The same limit for index entries whose id alone shows that they do not match, such as those of child runs."""

VERSIONS_COMPARED_MAX = 100
"""Versions of a WfSpec that are checked to find out whether a search's variable is indexed."""

INDEX_TEXT_BYTES_MAX = 64
"""Bytes of one string in an index key.

A longer one is truncated and gets a digest, so that the whole key fits the store's limit.
"""

INDEX_DIGEST_CHARACTERS = 16

TIME_MS_MAX = 253_402_300_799_999
"""9999-12-31T23:59:59.999Z, the latest protobuf Timestamp. A timer that is due later never fires."""

MESSAGE_CHARACTERS_MAX = 1_000
"""The message of a rejection. It travels in a header, and may quote the request."""

# --- The change feed ------------------------------------------------------------------------------------------------

SUBSCRIPTIONS_MAX = 10
"""Subscriptions of one tenant. Each stores its own copy of a change."""

FEED_BYTES_DEFAULT = 256 << 20
FEED_BYTES_MIN = 1 << 10
FEED_BYTES_MAX = 16 << 30
"""What one subscription may store in one partition: the default, and the bounds of the setting."""

FEED_ROW_BYTES_MAX = 16 << 10
"""The changes that are stored under one key, unless it is only one."""

FEED_PAGE_BYTES_MAX = 1 << 20
"""After this many bytes of changes, an answer or a deletion ends."""

# --- Schedules ------------------------------------------------------------------------------------------------------

SCHEDULE_ON_TIME_MS = 60_000
"""A scheduled time that is less late than this is never missed, so that a failover skips nothing."""

SCHEDULE_LAG_MS_MAX = 1_000
"""How far the start time of a run may lie before the entry that starts it, for a schedule with options."""

SCHEDULE_SKIPPED_PER_BATCH = 100
"""Missed times that one schedule counts in one entry."""

SCHEDULE_ROLL_DAYS_MAX = 31
"""A schedule that rolls has a working day within this many days from each date that it skips."""

SCHEDULE_DAYS_OFF_MAX = 2_000
"""The days off that a schedule skips in search of its next time. One that fires only on Sundays may find none."""

SCHEDULE_NEXT_TIMES = 5
"""The coming times that the answer about one schedule lists."""

SCHEDULE_RECENT_MAX = 20
"""Firings that a schedule lists."""

SCHEDULE_FAILURES_MAX = 10
"""Failed runs that a schedule lists apart from its latest firings."""

SCHEDULE_RUNNING_MAX = 100
"""Unfinished runs that a schedule tracks. Only one that allows overlap can have more."""

SCHEDULE_QUEUED_MAX = 100
"""Scheduled times that wait for an earlier run. Further ones are skipped."""

SCHEDULE_BACKFILL_TIMES_MAX = 1_000

SCHEDULE_ERROR_BYTES_MAX = 500
"""The part of the reason why a run could not start that its schedule keeps."""

TIME_ZONE_TRANSITIONS_MAX = 1_000

HEADERS_MAX = 32
HEADERS_BYTES_MAX = 8_192
"""The names and values of a run's headers together. Every TaskRun stores a copy."""

FORM_TITLE_CHARACTERS_MAX = 200
"""A longer title is cut, because every page of an inbox has many."""

GUEST_LINK_MS = 30 * 24 * 3_600_000

GUEST_LINKS_MAX = 12
"""After a guest has got this many links, an expired one is an incident instead of being replaced."""

GUEST_UPLOAD_BYTES_MAX = 100_000_000
"""All uploads of a form's guest together."""

GUEST_FILE_BYTES_MIN = 100_000
"""A smaller file counts as this much, which limits the number of objects."""

FORM_OPTION_BYTES_MAX = 128_000
"""What a form shows, proposes or excludes, each. The UserTaskRun must keep capacity for drafts and the answer."""
