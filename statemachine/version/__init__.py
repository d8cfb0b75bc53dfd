"""The version gate: every change of the state machine's behaviour, and whether it is active.

Replicas are upgraded one at a time, and must apply every entry identically in the meantime. The active version is
therefore replicated state. A release that changes behaviour has a higher `KNOWN`, and keeps the old behaviour until
that version is active. The leader raises the version once every member's process supports it.

Code never compares version numbers. It names a row of the table below, and asks `is_active`. A method or an index is
registered with its row as `since`, and the gate asks for it. Never remove a row: old entries must keep their meaning.

Today's rule comes first. Earlier behaviour stands behind one early `if not …is_active(…)`, without an `else`. If it is
longer than a line, it is a function `_legacy_…` in the module's last section, `# Legacy`. That section also has the
code that only the data of earlier versions needs.
"""

from dataclasses import dataclass
from typing import Final

from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable

KEY: Final = keys.META + b"version"

FIRST: Final = 1

KNOWN: Final = 9
"""The latest version that this code supports. All changes of one release share a version."""

assert KNOWN < 256, "`is_active` reads only the last byte, because every command asks it many times"
_FIRST_STORED: Final = keys.number(FIRST)


@dataclass(frozen=True, slots=True, eq=False)
class Change:
    """A change of behaviour, with the version that made it."""

    version: int

    def is_active(self, state: Readable) -> bool:
        return (state.get(KEY) or _FIRST_STORED)[-1] >= self.version

    def is_in(self, version: int) -> bool:
        """Like `is_active`, for a version that is not read from the state, such as that of an entry."""
        return version >= self.version


# Version 2, of release 0.2.0.

PYTHON_WORKFLOWS: Final = Change(2)
"""The methods that only runs with Python's semantics have: abort, terminate and requests."""
PARTITIONS: Final = Change(2)
"""The internal commands for messages between partitions, placement, splits and backups."""
INCIDENTS: Final = Change(2)
"""Failed and retrying runs are grouped into incidents."""
SCHEDULE_STATE: Final = Change(2)
"""A schedule has a stored state, tracks its runs, and can be paused, triggered and backfilled."""
LITTLEHORSE_DIALECTS: Final = Change(2)
"""New schedules and WfSpecs read cron expressions and JSONPaths as LittleHorse does."""
RANDOM_IDS: Final = Change(2)
"""A generated run id is a hash instead of a counter, and the cluster has a secret for random values."""
THREAD_LIMIT_SETTING: Final = Change(2)
"""The cluster stores the setting `fail_at_thread_limit`."""
STORED_PARENT_ID: Final = Change(2)
"""A child run takes its parent's id as it is stored, however the caller has split it."""
CHECKED_PARENT: Final = Change(2)
"""A child workflow ignores a parent that has been replaced by a run with the same id."""
GUARDED_DELETION: Final = Change(2)
"""A definition that live runs need cannot be deleted without `force`."""
EVENT_OFFERS: Final = Change(2)
"""A correlated event that is consumed once stays stored until a wait has taken it."""
LOST_ATTEMPTS: Final = Change(2)
"""A node can report the attempts that a lost gateway may have delivered."""
RETRY_DUE_TIME: Final = Change(2)
"""An attempt that waits for its backoff stores when it is due."""
TENANT_ACTIVITY: Final = Change(2)
"""The state records when each tenant last sent a command."""
REWORDED_MESSAGES: Final = Change(2)
"""Two stored messages have a new wording: that of a returned attempt, and that of a failed rescue."""

# Version 3, of release 0.3.0.

VALUES_IN_FAILURES: Final = Change(3)
"""In a WfSpec without a module, a failure's message shows the offending value unless it is masked."""
SUPERSEDED_REGISTRATION: Final = Change(3)
"""A WfSpec without a fingerprint that repeats an earlier version does not replace a version that has one.

A WfSpec without a module may have a fingerprint, with which a rollback marks its copy.
"""
INCARNATIONS: Final = Change(3)
"""The tasks, forms and timers of a run cannot be mistaken for those of an earlier run with the same id."""
RESCUED_CALLS: Final = Change(3)
"""The rescue of a `@workflow` continues the failed TaskRun, which keeps its idempotency key and its checkpoints."""
UNCOUNTED_ATTEMPTS: Final = Change(3)
"""An attempt that no worker started does not lengthen the backoff."""
PARKED_ATTEMPTS: Final = Change(3)
"""A paused `@workflow` starts no attempt, and its closed forms and any terminated run start no reminder."""
RETRACEABLE_HISTORY: Final = Change(3)
"""A `@workflow` keeps its first inputs, its children's results, the order of its threads' turns, and its repairs."""
RUN_TOTALS: Final = Change(3)
"""The stored threads and the published bytes of a `@workflow` run have limits."""
WORK_LIMITS: Final = Change(3)
"""The work of a transaction outside programs has a limit. An entry defers what follows much work, also within a run."""
LANGUAGE_VERSIONS: Final = Change(3)
"""A module can state its language version. See `programs/language.py`."""
RESERVED_EVENTS: Final = Change(3)
"""A key keeps an event until a wait has taken it, also if the run is paused, and a wait that is aborted takes none."""
LATE_WAITERS: Final = Change(3)
"""A wait that begins between the batches of a broadcast does not get its event."""
ORDERED_TURNS: Final = Change(3)
"""After a hold, and in a race, threads and interrupts take their turns in the order of their arrivals."""
KEPT_INTERRUPTS: Final = Change(3)
"""An interrupt waits for its run's start or rescue, and one that is dropped records the reason."""
SUCCESSORS: Final = Change(3)
"""An event of `IF_EXISTS_USE_RUNNING` that its run finishes without goes to a new run."""
STUCK_RUNS: Final = Change(3)
"""A run that waits only for itself is in an incident."""
REPEATED_ABORTS: Final = Change(3)
"""Every abort of a run with Python's semantics is raised, and each cancellation of a node reaches its children."""
MARKED_CLEANUP: Final = Change(3)
"""A WfSpec marks its run's deadline, and the steps of `except` clauses that can catch a cancellation."""
DISCARDED_RESULTS: Final = Change(3)
"""An aborted branch or child workflow that completes anyway runs its compensations."""
COMPENSATION_INCIDENTS: Final = Change(3)
"""A failed compensation is an incident of its own, can be retried, and keeps retention from deleting its run."""
HANDLER_FAILURES: Final = Change(3)
"""The failure of every interrupt handler is raised, in the `try` where thread 0 stands, and can be rescued."""
ABORTED_HANDLERS: Final = Change(3)
"""A handler that would hold up an abort is aborted too, and a rescue resumes the handlers that were aborted."""
MASKED_TASKS: Final = Change(3)
"""A TaskRun to which a `@workflow` gives masked data is masked, and so is its failure, which keeps its message."""
MASKED_RESULT_FIELDS: Final = Change(3)
"""A struct that a `@workflow` returns has the masks of its StructDef's fields."""
EQUAL_SCHEDULE_INPUTS: Final = Change(3)
"""A schedule's masked inputs count as unchanged if the workflow reads the same values from other bytes."""
REPAIRS: Final = Change(3)
"""A `@workflow` run can be migrated by retracing, be rewound, and have its variables set."""
NO_RESULT_AFTER_FAILURE: Final = Change(3)
"""A thread that fails at its EXIT, for example with the failure of a handler, does not keep the result that it had."""
MIGRATED_INPUTS: Final = Change(3)
"""A run does not migrate to a version that would misread one of its inputs, or whose type it does not fit."""
FAITHFUL_HANDOVER: Final = Change(3)
"""A migration plan gives a value the type of its variable, and a wait keeps its start if its timer is unchanged."""
ENDED_THREADS_IGNORED: Final = Change(3)
"""A late timer of a thread that had ended before its run migrated does nothing. It caused an internal error."""
SCHEDULE_FAILURES: Final = Change(3)
"""A schedule counts its runs that end with ERROR, and lists the latest of them."""
NAMED_TIMEOUTS: Final = Change(3)
"""Lists and incidents call the timeout of a `timeout` block a TimeoutError, and not by its internal class."""
FAILURE_HOLDS: Final = Change(3)
"""A `@workflow` can hold an error that nothing will catch, until an operator decides or its time is over."""
REPAIR_PERMISSION: Final = Change(3)
"""An ACL can grant the action REPAIR."""
BULK_MIGRATIONS: Final = Change(3)
"""A bulk job migrates the WfRuns of a WfSpec by retracing."""
INCIDENT_REPAIRS: Final = Change(3)
"""A bulk job migrates or rewinds the WfRuns of an incident, or sets their variables."""
SLICED_PROGRAMS: Final = Change(3)
"""While tenants share a partition, a long computation is spread over several log entries."""
WHOLE_COMPUTATIONS: Final = Change(3)
"""A thread whose tenant must rest at a caught failure reaches its next step before another thread moves."""
PERMITS: Final = Change(3)
"""Tasks and blocks can be under limits on concurrency and rate."""
TASK_TOKENS: Final = Change(3)
"""A task can be finished from outside, with a signature whose key outlasts the term."""
CHANGE_FEED: Final = Change(3)
"""A tenant can have subscriptions, for which each entry stores its changes."""
STORED_ADVICE: Final = Change(3)
"""The error for a value that is too large names `Stored`. A program asks for it with its language version."""
NAMED_MARKERS: Final = Change(3)
"""The error for a plain value in place of a `Stored` or `Sealed` one names that type."""
REPLICA_PLACEMENT: Final = Change(3)
"""The cluster stores its number of replicas, which nodes are dead, and which members were removed."""
PARTITION_RECOVERY: Final = Change(3)
"""Partition 0 records the recovery of another partition, and a recovery makes all partitions review their permits."""

# Language version 3. Code asks for these changes with the language version of a WfSpec, never with the active version.

FAILURES_BY_NAME: Final = Change(3)
"""A business error also has the module's class of its name, whatever class has raised it."""
UNCHECKED_ANNOTATIONS: Final = Change(3)
"""A field or item keeps None in spite of its type, and in the result of a task also any other value."""
RESTORED_RECORDS: Final = Change(3)
"""The expression `restore` makes a record that the compiler has already validated."""
VALIDATED_DATACLASSES: Final = Change(3)
"""The expression `validate` makes a pydantic dataclass, whose fields it converts and checks."""
ROOT_MODEL_DUMP: Final = Change(3)
"""`model_dump` of a root model gives its root."""
FROMHEX_POSITION: Final = Change(3)
"""The error of `bytes.fromhex` names the position of the wrong digit."""
RARE_TYPE_ERRORS: Final = Change(3)
"""As in CPython, `int` with only a base, and `*=` between a member of an int enum and a sequence, raise TypeError."""
RAISED_OBJECTS: Final = Change(3)
"""An `except` clause gets the object that the run's code has raised, also from another node or thread."""
ERRNO_ARGUMENTS: Final = Change(3)
"""The `args` of a task's OSError are its error number and message."""
CLASS_ORIGINS: Final = Change(3)
"""Exception classes with one name are told apart by their paths. See `api/programs/class_names.py`."""
SHARED_CONSTANTS: Final = Change(3)
"""The expression `shared` gives one object for the whole run."""
DECIMAL_CONTEXTS: Final = Change(3)
"""A module can state the precision, rounding and traps of its Decimal operations."""
RESET_FIELDS: Final = Change(3)
"""`replace` and `evolve` give a field that the constructor does not take its default again."""
NESTED_MODELS: Final = Change(3)
"""A model in the arguments of another is validated again if its class asks for that. A dict is no model whose fields
have validation aliases."""
RESTARTS: Final = Change(3)
"""An EXIT node can restart its run, and a RUN_CHILD_WF node can start the child's current version."""
PACKED_VALUES: Final = Change(3)
"""A JSON value that arrives stays text until a program looks inside. See `programs/values/packed.py`."""
EXPLAINED_REPORTS: Final = Change(3)
"""The error for a report that is too large says what the limit applies to."""
CHECKED_INPUTS: Final = Change(3)
"""A start or a schedule of a `@workflow` is refused if the run could not read one of its inputs."""
DUMPED_TUPLES: Final = Change(3)
"""`model_dump` gives a plain tuple for a named tuple."""
INTERSECTED_ITEMS: Final = Change(3)
"""Of two equal items, such as 1 and 1.0, `&` keeps the same as CPython. A dict view hashes no item that it lacks."""
ZONE_RULES: Final = Change(3)
"""A module can carry the rules of time zones, with which programs compute local times."""
CALENDAR: Final = Change(3)
"""The functions `calendar.monthrange` and `calendar.isleap`."""
DEQUES: Final = Change(3)
"""`collections.deque`."""
UNPACKED_KEYWORDS: Final = Change(3)
"""The expressions `keywords` and `model` call a class with `**`."""
FUNCTION_TABLES: Final = Change(3)
"""The expressions `table function` and `which` let a run choose a function from a table."""
ERROR_ATTRIBUTES: Final = Change(3)
"""An exception has the attributes that its `__init__` has set, or that have arrived with its failure."""
UNLISTED_MEMBERS: Final = Change(3)
"""`UUID.time` and `Decimal.rotate` are unsupported. Python has them, so they raise no AttributeError."""
MISSING_MEMBERS: Final = Change(3)
"""A dict or a list raises AttributeError for every public name that Python's lacks."""
UNPRINTED_GROUPS: Final = Change(3)
"""`repr` of an ExceptionGroup that has travelled is unsupported, because its exceptions have not."""
EXPLAINED_LOSSES: Final = Change(3)
"""A branch that its group aborts is told whether another one has won or failed."""
UNCHECKED_DEFAULTS: Final = Change(3)
"""A program that builds a model does not check a default against its constraints, as pydantic does not."""
COMPUTED_GROUPS: Final = Change(3)
"""A thread group can be a TaskGroup, and can have a computed number of threads for each of its branches."""
CHOSEN_CHILD_IDS: Final = Change(3)
"""A child workflow with a chosen id replaces a finished one from before a rewind, a restart or a replacement."""
SENT_EVENTS: Final = Change(3)
"""A SEND_EVENT node sends an external event to a correlation key or a run."""

# Version 4, of release 0.4.0.

BATCH_RUNNER: Final = Change(4)
"""The pace of background work follows the load, and a failed batch is tried again."""
JOB_QUEUES: Final = Change(4)
"""Each WfSpec has a queue of bulk jobs. A job can fail or be cancelled, and a deploy cancels a migration."""
WAIT_REVIEWS: Final = Change(4)
"""Partitions record the events that pass between them, and review their waits after a recovery."""
VALUE_IDENTITY: Final = Change(4)
"""A run records its passed inputs and its seeds. A move loses no input and no mask, and repeats no random value."""
REPEATED_RESCUES: Final = Change(4)
"""A rescued task stays the same call if it is cancelled before it starts again, and is then rescued once more."""
FAITHFUL_REPAIRS: Final = Change(4)
"""No retry, move or rewind ignores a value that was set or loses an event, and a run can continue after `finally`."""
RETRACED_FAILURES: Final = Change(4)
"""Retracing follows a failure caught just before an error of the code, and a handler's failure at the last step."""
NAMED_FORMS: Final = Change(4)
"""An answer that names its form's time is refused by a later form with that id, and by one that has ended otherwise."""
TASK_PERMITS: Final = Change(4)
"""A running attempt can take and return permits."""
SWITCHES: Final = Change(4)
"""A WfSpec can have a rule by which its live runs take a later version at the start of a round of a loop."""
JOINT_PERMITS: Final = Change(4)
"""A call or a block with several limits gives its permits back while it waits for another."""
COMPARED_REPETITIONS: Final = Change(4)
"""The answer to a start or an event that repeats an id says if the values differ. A key keeps a digest for that."""
PAUSED_LIMITS: Final = Change(4)
"""An override that pauses a limit also pauses the keys that have their own."""
TAGGED_VALUES: Final = Change(4)
"""In this language version, programs read and write `VariableValue.tags`, and an offset decides a datetime's fold."""
MASKED_RESULTS: Final = Change(4)
"""The TaskRun of a `@workflow` is also masked if only its result is."""
LATE_HANDLERS: Final = Change(4)
"""The rescue of a handler logs a warning if the workflow's code has continued since that handler failed."""
TASK_CAUSES: Final = Change(4)
"""In this language version, a task's exception has the `__cause__` that its worker has reported."""
WHOLE_REQUESTS: Final = Change(4)
"""A move compares everything that the code asks of a step, and gives each open step what the new code asks."""
NO_RESULT_DURING_COMPENSATION: Final = Change(4)
"""A thread that fails at its EXIT drops its result before it compensates, so a move leaves none of the old code."""
RETURNED_BATCHES: Final = Change(4)
"""A batch of events that is cut short goes back to its queue, unless the code can still process it."""
BEATEN_DESCENDANTS: Final = Change(4)
"""If a child workflow has lost during a handler of its parent, its own children take no events either."""
REMEMBERED_EVENTS: Final = Change(4)
"""A `@workflow` run knows the ids of its latest events after their steps are gone, and records those that expire."""
EARLIER_EVENTS: Final = Change(4)
"""A wait or a handler can drop the events from before its run, which records its start among their arrivals."""
POLLING_RACES: Final = Change(4)
"""In `first`, an event that is already there beats a sleep that is already over."""
ATTEMPT_TOKENS: Final = Change(4)
"""A completion token also names its attempt, so that a repeated or late failure uses up no retry."""
POSTPONED_ENDS: Final = Change(4)
"""A result from outside ends an attempt only when its function no longer runs under a limit with `concurrent`."""
EXACT_ANSWERS: Final = Change(4)
"""The answer to a form reaches a `@workflow` with the tags of its fields, and can have a float that is not finite."""
LATE_ANSWERS: Final = Change(4)
"""A form whose race is decided refuses an answer that names it, and an aborted thread logs that it had an answer."""
CHECKED_COMPLETIONS: Final = Change(4)
"""A result from outside is checked, and compared with its repetition, as the type that its `@workflow` reads."""
WHOLE_GATHERS: Final = Change(4)
"""Every thread of a `gather` starts, even after another one has failed."""
LOST_CONTENTS: Final = Change(4)
"""In this language version, a failure records that its content was dropped, and a program cannot read that content."""
UNUSED_CLOSURES: Final = Change(4)
"""A step logs a warning if its task asks to close a limit that the call does not use."""
KEPT_LOCKS: Final = Change(4)
"""A held run keeps its locks and no other permits. A run that has lost a lock, or waits for its own, is stuck."""
UNREAD_COMPENSATIONS: Final = Change(4)
"""A run is stuck even if a further handler could register a compensation, because no condition can read that."""
SETTLED_CHILDREN: Final = Change(4)
"""A rewind owes nothing for a child workflow that has failed, even if its parent has not raised that yet."""
LATE_COMPENSATIONS: Final = Change(4)
"""A failed run also calls the compensations that its handlers register after it has called the last earlier one."""
REPLACED_WAITS: Final = Change(4)
"""A wait that a repair has replaced declines an offer that was on its way, also with one partition."""
DIRECT_REWINDS: Final = Change(4)
"""During a rewind, thread 0 starts no wait, branch or child workflow in a `finally` block."""
OWNED_OBJECTS: Final = Change(4)
"""A caller cannot hand over a `Stored` value of another owner, and the feed gives each event its run's true root."""
FEED_FILTERS: Final = Change(4)
"""The feed stores the workflow of each change, and a subscription can select workflows and statuses."""
STANDALONE_TASKS: Final = Change(4)
"""A task can be started without a workflow, as a run of the WfSpec `task:NAME`."""

# Version 5, of release 0.5.0.

SHARED_POLLS: Final = Change(5)
"""One ticket can serve several queues, and its attempts are supervised. Every attempt is told its remaining retries."""
CALL_STATES: Final = Change(5)
"""Waiting calls are indexed and counted by their queue and state. A queue can be paused, aborted and moved."""
DELIVERED_BATCHES: Final = Change(5)
"""A batch of events that is cut short reaches the code that reads it afterwards."""
TYPED_ANALYSES: Final = Change(5)
"""The analyses of programs follow the grammar, so they take no dict entry or list of arguments for an expression."""
LATE_FAILURES: Final = Change(5)
"""An attempt that times out fails with the error that the token of an earlier attempt has brought meanwhile."""
OPTIONAL_LOCKS: Final = Change(5)
"""A limit of one can be declared as no lock, and the incident of a lost lock says so."""
SWITCH_PLANS: Final = Change(5)
"""The plan of a switch is computed before the log, from compiled code alone, and is stored."""
INDEXED_ARGUMENTS: Final = Change(5)
"""A standalone task is indexed by its arguments."""
START_REMARKS: Final = Change(5)
"""RunWf tells its caller of inputs that it has converted to strings, and of a stopped run that it has used."""
PARTIAL_PAUSES: Final = Change(5)
"""A limit's pause can leave out the keys that have an override. A pause that comes straight from version 3 does."""
RESTORABLE_IDS: Final = Change(5)
"""The identity of a child, a successor or a scheduled run derives from its cause, so a restored cluster repeats it."""
SORTED_IDS: Final = Change(5)
"""The id that is generated for a client's start begins with the time."""
RETENTION_RULES: Final = Change(5)
"""A tenant, a workflow and a job can be given a retention, and a bulk job applies it to the finished runs."""
CONTINUOUS_BACKUPS: Final = Change(5)
"""The commands of a continuous backup and of a paused restore. The new partition of a split records its fork."""
PACED_SWEEPS: Final = Change(5)
"""The sweep after a split has smaller batches while the partition is busy."""
WIDE_CHILD_IDS: Final = Change(5)
"""A workflow can give its child any id that a run can have. The failure for an invalid one is no Exception."""
UNSTARTED_CHILDREN: Final = Change(5)
"""In this language version, a child's taken id or unfit argument raises ChildNotStarted."""
JOB_DEPLOYS: Final = Change(5)
"""A job has the options of the newest served version, also after a rescue, and reaches only compatible workers."""
DIGESTED_RESTARTS: Final = Change(5)
"""The server does not slice the code before a restart if both versions have the compiler's digests."""
FIXED_ARGUMENTS: Final = Change(5)
"""A move does not warn of a repeated step whose changed argument cannot get its old value again."""
EXACT_WATCHES: Final = Change(5)
"""A change of the heap's size wakes only the conditions that read the clock or a random value."""
EXPLAINED_EXPIRY: Final = Change(5)
"""The timeout of a wait says if the event can have expired while the run was on its way there."""
WHOLE_RACES: Final = Change(5)
"""A running `first` starts its branches that take events before a handler with steps can hold them."""
FACTORY_SYNTAX: Final = Change(5)
"""A migration compares the syntax of the default factories that cannot be compiled, instead of their text."""
STRAIGHT_PATH: Final = Change(5)
"""The straight path gives this version's results. No entry depends on this, so raise it instead of gating that path."""

UNSET_FIELDS: Final = Change(5)
"""In this language version, a pydantic model knows which of its fields were left to their defaults."""

# Version 6, of release 0.6.0.

CATCHABLE_CHILD_IDS: Final = Change(6)
"""In code from before language version 5, a child's invalid or colliding id raises an Exception, as in version 4."""
KEPT_VERDICTS: Final = Change(6)
"""A switch rule of version 4 keeps that version's checks when it is set again for the same code."""
RANDOM_ID_SETTING: Final = Change(6)
"""The cluster stores the setting `random_run_ids`."""
CARRIER_NAMES: Final = Change(6)
"""The name of a carrier, such as a Django queue, covers its members. See `security/carriers.py`."""
EXPLICIT_ABORTS: Final = Change(6)
"""The abort of an incident reaches runs that only wait for a worker only if the request says so."""
RANKED_FORMS: Final = Change(6)
"""Open forms are indexed by their due time, and answered forms by their time, workflow and person."""
FORM_OPTIONS: Final = Change(6)
"""The forms of a `@workflow` run record their due times. Programs can read who started and answered."""
ATTRIBUTE_TESTS: Final = Change(6)
"""Programs can test whether a value has an attribute."""
PEOPLE: Final = Change(6)
"""Commands carry groups, which can have ACLs. ANSWER, REASSIGN and VIEW can be granted. Forms record their callers."""
UNREAD_OUTPUTS: Final = Change(6)
"""A rescue repeats a step whose result, event or answer the code could not read."""
CHECKED_ANSWERS: Final = Change(6)
"""An answer that its Python run could not read is refused. So is a person's that breaks a constraint of the form."""
DECLARED_RESULTS: Final = Change(6)
"""The result or business error of a declared task is completed and checked at its report."""
UNIQUE_GUIDS: Final = Change(6)
"""In a run that this version has started, the guid of a declared task's call differs from those of all other runs."""
GO_BUSINESS_ERRORS: Final = Change(6)
"""In a `@workflow` run or a job, a report of TASK_FAILED with an exception is a business error."""
JOB_TYPES: Final = Change(6)
"""The version of a job has the Python types of its inputs and its result, which are read in this language version."""
FOUNDINGS: Final = Change(6)
"""A cluster stores a random id, and a restored cluster replaces it."""
PLAIN_WORKERS: Final = Change(6)
"""A heartbeat records its node. A worker without extensions counts only for the default queue and first revision."""
BACKUP_REPORTS: Final = Change(6)
"""Partition 0 records what clients report about each destination of backups."""
SAMPLED_RUNS: Final = Change(6)
"""An eighth of the WfRuns have entries in the index of samples."""
SIZE_TAGS: Final = Change(6)
"""The refusal of a command that is too large has a `RefusalTag`."""
IDEMPOTENCY_KEYS: Final = Change(6)
"""A client id can be the `Idempotency-Key` of an HTTP request."""
RUN_ACTIONS: Final = Change(6)
"""Every run records its starter and the actions on it, and a bulk job its caller. See `runs/run_actions.py`."""
ENDED_WATCHES: Final = Change(6)
"""A thread stops watching the heap when it is woken, or when its condition is true."""
GATED_GROUPS: Final = Change(6)
"""If all threads of a gather begin with the same wait, only the first one waits, and the others start after it."""
STALL_CURSORS: Final = Change(6)
"""A run with many threads remembers one that is at work, and is not reviewed for a stall meanwhile."""
EARLY_UNBINDING: Final = Change(6)
"""A branch unbinds its temporaries in the session that reaches its EXIT, and not in a further one."""
EXPLAINED_TASK_SCOPES: Final = Change(6)
"""The report of a migration says if a run stays because of an asyncio task in the new code."""
LOWER_FUEL: Final = Change(6)
"""In this language version, searching, sorting, grouping, f-strings and reading fields or keys cost less fuel."""

# Version 7, of release 0.7.0.

UNREAD_KEYS: Final = Change(7)
"""A declared task's result can have another spelling of a key that the notes list as unread."""
TICKET_ROWS: Final = Change(7)
"""Consecutive tickets of one stream share a row."""
COMMAND_LEDGER: Final = Change(7)
"""A ledger records which commands of a process have run, and an empty result is not stored."""
PACED_SPLITS: Final = Change(7)
"""The census of a split is paced like its sweep, and the batches of both have a limit in bytes."""
STRICT_WORKFLOWS: Final = Change(7)
"""A workflow can have all its inputs, events and answers checked strictly."""
CLASS_VERDICTS: Final = Change(7)
"""A strict check refuses a key that the class forbids, and an object that could be several members of a union."""
WHOLE_FLOATS: Final = Change(7)
"""In this language version, `2.0` is read as an `int`."""
LEASES: Final = Change(7)
"""A ticket can ask for an attempt that its worker must renew."""
STAGES: Final = Change(7)
"""In this language version, a log line of a reserved level sets the run's stage."""
LITERAL_REASONS: Final = Change(7)
"""In this language version, an exception that is made of literals is not masked."""
FORM_COMMENTS: Final = Change(7)
"""In this language version, a program can read the comments of an answered form."""
KEPT_WORK: Final = Change(7)
"""A form that a repair opens again inherits its work, `set` marks open forms, and an escalated form stays due."""
SAVED_FIELDS: Final = Change(7)
"""An answer to a Python workflow can leave out a required field that the form's draft has."""
SIBLING_FORMS: Final = Change(7)
"""A run lists its open forms by their `distinct` key. An answer releases its author's other claims under that key."""
SUPERVISED_GROUPS: Final = Change(7)
"""SUPERVISE can be granted, and a login can ignore letter case."""
FILES: Final = Change(7)
"""An answer can have only the files of its own run, and those that its form shows."""
REPEAT: Final = Change(7)
"""This language version has `itertools.repeat`."""
PACKED_BOUNDS: Final = Change(7)
"""In this language version, a value stays packed even if its fields have bounds."""
CALENDAR_SCHEDULES: Final = Change(7)
"""The cron expression of a schedule with options can have `L`, `#` and names such as `@daily`."""
KEPT_CLASSES: Final = Change(8)
"""In this language version, and in a job that starts in it, an untyped value keeps its class or is refused."""
LONGEST_QUEUES: Final = Change(8)
"""The refusal of an event does not advise a longer queue if none can be declared."""
OWNED_FILES: Final = Change(8)
"""No request can bring another owner's file, and only a true descendant of a run can get that run's objects."""
TRUSTED_FINALS: Final = Change(8)
"""Only a caller that may deploy the receiver of a value can send the key `$final`."""
PARAMETERS_ONLY: Final = Change(8)
"""A start cannot set a local variable of a `@workflow`, and that by a builder workflow is checked like any other."""
CHECKED_ASSIGNMENTS: Final = Change(8)
"""In a run of a strict workflow that has started in this version, a value that is set gets the strict check."""
SCHEDULE_EDITS: Final = Change(8)
"""`EditSchedule` changes some parts of a schedule, and keeps the others."""
EDITED_SCHEDULES: Final = Change(8)
"""With options, a new interval counts from its start and can have a zone, and a new expression must be unambiguous.

New jitter ends before a skipped day and the end. An update loses no time that waits for its jitter, and needs an id to
replace another period.
"""
ROLLED_SCHEDULES: Final = Change(8)
"""A schedule can have working days, and roll skipped ones. A new one that fires less than daily must choose."""
CRON_OFFSETS: Final = Change(8)
"""With options, the day of the month in a cron expression can be `L-3` or `15W`."""
STRICT_RATES: Final = Change(8)
"""A rate that is declared or overridden without a burst is strict. A wait inside a task renews such rates."""
KEYLESS_CLOSURES: Final = Change(8)
"""A call that closes a limit which it does not use closes all its keys."""
EXTENDED_TWINS: Final = Change(8)
"""A job for which a start is dropped expires no earlier than that start would have."""
CHECKED_SCHEDULES: Final = Change(8)
"""The inputs of a schedule for a `@workflow` or a job are checked even if it has no options."""
RECOGNISED_ANSWERS: Final = Change(8)
"""A strict check spends no fuel on an answer that has the pattern of its type."""
SCREENED_CHECKS: Final = Change(8)
"""A strict check skips the usual items of a long collection, and its fuel grows with the value."""
IGNORED_CLASSES: Final = Change(8)
"""A program of an earlier language version packs a value whose tags are groups of classes, and drops them."""
NAMED_CAUSES: Final = Change(8)
"""The refusal of a value says that a key is missing, or that a string is too long."""
UNIQUE_KEYS: Final = Change(8)
"""In a run that has started in this version, the guid of a Python function's call is unique without the run's id."""
REPORTED_OPTIONS: Final = Change(8)
"""The verdict of a migration lists the changed options of every open step, and those of the run."""
PLACEHOLDERS: Final = Change(8)
"""In this language version, a workflow can be a placeholder for code that is not deployed, and then does not start."""
OVERTAKEN_HANDLERS: Final = Change(8)
"""In this language version, a handler is not rescued if later code has used a variable that it changes."""
LISTED_FAILURES: Final = Change(8)
"""For a call in this language version, the JSON route refuses a business error that no version knows."""
SPELT_KEYS: Final = Change(8)
"""In this language version, a strict check refuses a record that has a field only under a key its class ignores."""
CHECKED_JOBS: Final = Change(8)
"""A job's inputs get the strict check. A declaration without a fitting version starts the job by its inputs."""
PLAIN_INPUTS: Final = Change(8)
"""A strict check skips an input that equals its default, and spends no fuel on any scalar without constraints."""
STRICT_COMPLETIONS: Final = Change(8)
"""A result that `CompleteTask` sends to a job or a strict workflow gets the strict check."""
ERASURE: Final = Change(8)
"""ERASE can be granted, and a run can be erased. A run lists its abandoned locks, and a key's event takes its timer."""
BOUND_PRINCIPALS: Final = Change(8)
"""A principal can be bound to one kind of credential."""
REQUESTERS: Final = Change(8)
"""The action REQUEST can be granted, and runs are indexed by their starter. See `runs/requesters.py`."""
SECRET_FIELDS: Final = Change(8)
"""Every masked field of a form is secret. The compiler of an earlier language version lists only `Masked` ones."""
SHOWN_REPLIES: Final = Change(8)
"""In this language version, a reply is meant to be read, like a result. The compiler refuses a secret in it."""
MASKED_DESCENDANTS: Final = Change(8)
"""In this language version, a run that is masked as a whole masks each child to which it passes a record."""
KEPT_PROPOSALS: Final = Change(8)
"""In this language version, a field that an answer omits has the value that its form shows."""
REOPENED_FORMS: Final = Change(8)
"""Work passes to the form of the same step, branch and round, also after a rewind and with another title.

After a migration, so do the times."""
EMPTY_SECRETS: Final = Change(8)
"""A secret field that a draft or a proposal leaves empty has no mask. One that an answer omits has it."""
ECHOED_MASKS: Final = Change(8)
"""Asterisks for a masked part keep its value in a `set` or a schedule's edit. Elsewhere they are refused."""
SEPARATE_UNDOS: Final = Change(8)
"""In this language version, each `undo` has its own graph node, so a switch compares all those of a task."""
STALE_FORMS: Final = Change(8)
"""`set` needs a consent while the run, or a child that it awaits, stands at a form that shows anything."""
ANY_CASE_USERS: Final = Change(8)
"""A form reaches its user in any letter case, whatever the listener's settings."""
CHILD_ANSWERS: Final = Change(8)
"""An answer is also indexed under the workflows that await its run."""
WHOLE_VOTES: Final = Change(8)
"""A vote has one id and one thread of comments, and a command acts on its user's seat, whichever seat it names."""
GUESTS: Final = Change(8)
"""A form can go to a guest, a reminder can get the assignment, and the cluster stores the setting `public.url`."""
SINGLE_SEATS: Final = Change(8)
"""An escalation gives a person no second form with the same `distinct` key."""
EARLIER_SIBLINGS: Final = Change(8)
"""The open forms from before SIBLING_FORMS are listed too, in the background."""
PARTIAL_VOTES: Final = Change(8)
"""In this language version, the TimeoutError of a vote can carry the answers so far."""
UNOPENED_FORMS: Final = Change(8)
"""A `@workflow` stores no form if the time of one of its reminders cannot be evaluated."""
VALIDATION_STEPS: Final = Change(8)
"""A program can tell whether a value is validated. A race waits for a validation, and a move needs no consent."""
FIELD_ALIASES: Final = Change(8)
"""In this language version, a field can arrive under pydantic's validation alias."""
DECLARED_EVENTS: Final = Change(8)
"""An event that no `@workflow` run can ever take is refused, and a UUID as its key has no letter case."""
WEBHOOKS: Final = Change(8)
"""A webhook's delivery becomes an event or an incident."""
GUARDED_KEYS: Final = Change(8)
"""In this language version, a run that takes an event makes its key refuse a doubled one, and a send can be refused."""
UNCONVERTED_INPUTS: Final = Change(8)
"""A start or a new schedule of a job or a strict workflow is refused if it has a number for a string."""
DELETED_CHILDREN: Final = Change(8)
"""A caller's deletion of a `@workflow` run also deletes its awaited children, and a replacement the finished ones."""
LATEST_DRAFTS: Final = Change(8)
"""A save drops the values of the earlier drafts of a `@workflow`'s form."""
SHORT_RESULTS: Final = Change(8)
"""A command that answers with a large form or run stores only its ids, and a repeated request reads it again."""
QUICKER_SPLITS: Final = Change(8)
"""The batches of a split have a shorter pause than other background work."""
BULK_CONTROL: Final = Change(8)
"""A bulk job can act on listed runs, and a bulk rescue counts the runs that fail again."""
PACKED_STATE: Final = Change(8)
"""A replica stores its state in compressed blocks. No entry's result changes, but earlier releases cannot read them."""
INDEXED_WORDS: Final = Change(8)
"""The later words of indexed inputs and variables are indexed, and so is the own id of a child."""
KEPT_STAGES: Final = Change(8)
"""A move stores a run's stage as the run does: after its indexed inputs. A run with neither has no record of them."""
COMPLETE_HISTORY: Final = Change(8)
"""An event records its sender, and the assignment of a form that an escalation has made it."""
RECORDED_OUTAGES: Final = Change(8)
"""An entry can state when an outage has ended, and no lease ends within a full period after that."""
DISOWNED_ATTEMPTS: Final = Change(8)
"""A worker is asked about the attempts that a broken stream may have lost, and can disown them."""

# Version 9, of release 0.9.0.

PLAIN_REGISTRATION: Final = Change(9)
"""A WfSpec without a fingerprint becomes the current version, as on LittleHorse, even if it repeats an earlier one."""
LATE_EVENTS: Final = Change(9)
"""In this language version, a wait that ends in any way guards its key, and a later event can become an incident."""
REUSED_EVENT_IDS: Final = Change(9)
"""A declared event that repeats an id with other plain content is refused."""
GUARDED_ROUTES: Final = Change(9)
"""The last route of webhooks to an event is not deleted while a live run may wait for that event."""
QUICK_CONVERSIONS: Final = Change(9)
"""The conversion of a delivery counts no work for the parts that its type does not describe."""
WEBHOOK_EXCERPTS: Final = Change(9)
"""A delivery can have only the selected parts of a body that is too large to store."""
GITHUB_DELIVERY_IDS: Final = Change(9)
"""A webhook can ask whether it has a delivery, so the listener can tell GitHub's events with equal bodies apart."""
STRIPE_TEST_EVENTS: Final = Change(9)
"""A test event of a connected account of Stripe matches only a route that names `livemode`."""
NAME_OWNERS: Final = Change(9)
"""The default name of a task or a workflow belongs to a Python project."""
RETENTION_PROGRESS: Final = Change(9)
"""A bulk job that applies a retention records the start time of the last run that it has passed."""
EXPIRING_RESULTS: Final = Change(9)
"""The leader can have the stored results of a process deleted, which that process would do with its next command."""
ERASED_REQUESTERS: Final = Change(9)
"""An erasure removes the whole answer of the run's starter."""
ERASED_KEYS: Final = Change(9)
"""A key lists its failed deliveries. An erasure removes them, the key's late events, and events keyed by a run's id."""
LARGE_RUNS: Final = Change(9)
"""In this language version, programs have the limits of `programs/meter.py`'s LARGE, and a limit holds the run."""
LATE_TIMERS: Final = Change(9)
"""In this language version, a run that a late timer wakes continues at the entry's time, and not at the timer's."""
WRAPPED_RANGES: Final = Change(9)
"""The cron expression of a schedule with options can have a range such as `NOV-FEB`, and `L5` for the last Friday."""
RATES_OF_CALLS: Final = Change(9)
"""In this language version, each call in a block counts against the block's rate. A bucket notes a block's start."""
PROPORTIONAL_FUEL: Final = Change(9)
"""In this language version, `+=` and `find` on a long string, algebra with a large set, and more sorts cost less."""
UNOPENED_ROWS: Final = Change(9)
"""In this language version, reading a plain scalar of a packed record or dict does not open it."""
COMPUTATION_QUEUE: Final = Change(9)
"""Every long computation runs in slices, from a queue of its own. That includes the retracing of one step."""
SECRET_BALLOTS: Final = Change(9)
"""A caller that may read a run no longer gets the values of its secret ballots."""
READABLE_FORM_PARTS: Final = Change(9)
"""A form's field that has a masked part can show its other parts, and takes them back with the asterisks."""
STUCK_FORMS: Final = Change(9)
"""In this language version, a form that nobody can answer gets an earlier assignee or a new link, or is an incident."""
COMMON_LIBRARY: Final = Change(9)
"""This language version has the finite functions of `itertools`, `copy.replace`, digests and encodings of bytes."""
PLAIN_CLASSES: Final = Change(9)
"""In this language version, a record can be an instance of a plain class, whose fields are unset until assigned."""
LOST_RESULTS: Final = Change(9)
"""In this language version, a result that cannot be sent holds the code that reads it, and other code continues."""
UNSENDABLE_VALUES: Final = Change(9)
"""In this language version, a value whose class cannot be sent holds the run that sends it."""
ABSENT_STARTERS: Final = Change(9)
"""In a run that a schedule has started, a form's `exclude` may have the empty name that `started_by()` gives."""
NAIVE_DATETIMES: Final = Change(9)
"""In this language version, a naive datetime travels to and from Python code. So it does to a job."""
INFINITE_FLOATS: Final = Change(9)
"""In this language version, and for a job, the check of an input or an event accepts an infinite float."""
TRAVELLING_ENUMS: Final = Change(9)
"""In this language version, a tag keeps the class of a `str` or `int` enum's member where no type names it."""
TIME_SHORTHANDS: Final = Change(9)
"""In this language version, time formats have the directives that stand for several others, such as `%X`."""
PATHS: Final = Change(9)
"""This language version computes with the paths of `pathlib`, which earlier ones can only pass on."""
ASKED_CLASSES: Final = Change(9)
"""A command takes a value from outside only as its class has built it, if the receiver's notes name a check."""
BOUNDS_BEFORE_CODE: Final = Change(9)
"""This language version reads a record that has validators even if they have taken a field out of its bounds."""
HALF_SURROGATES: Final = Change(9)
"""Half of a surrogate pair fails a webhook's delivery only in a part that is read."""
FINAL_RECORDS: Final = Change(9)
"""In this language version, a run marks the records that it sends to Python code, so no hook changes them twice."""
SERIALIZED_FIELDS: Final = Change(9)
"""In this language version, a model's field with a serializer keeps its own value in a tag, and stands for that."""
INCOMPARABLE_BOUNDS: Final = Change(9)
"""In this language version, reading a model skips a bound that only pydantic can compare with the field's value."""
FURTHER_TIME_FORMATS: Final = Change(9)
"""In this language version, `strptime` reads any text, weeks and `%Z`, and `strftime` has `%l` and its like."""
JSON_ERROR_DETAILS: Final = Change(9)
"""In this language version, the error of `json.loads` has `msg`, `pos` and its other attributes."""
OPTIONAL_OFFSETS: Final = Change(9)
"""In this language version, `%z` of `strptime` also matches a time without an offset, as in Python 3.15."""
TUPLES_WITH_OPERATORS: Final = Change(9)
"""In this language version, a named tuple with its own arithmetic or comparisons still has a tuple's items."""


class UnknownVersion(Exception):
    """The log or the state needs a later release. The replica must stop before it applies anything."""


def active(state: Readable) -> int:
    """Returns the version by which entries are applied. In a state that passed `check`, the release supports it."""
    raw = state.get(KEY)
    return FIRST if raw is None else int.from_bytes(raw, "big")


def check(version: int, known: int, source: str) -> None:
    """Raises UnknownVersion if `version` is above `known`. `source` says where the version was found."""
    if version > known:
        raise UnknownVersion(
            f"{source} needs version {version} of the state machine, this release has {known}: install a later one"
        )
