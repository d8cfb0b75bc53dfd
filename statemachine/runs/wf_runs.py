"""A WfRun as one transaction sees it, with its threads, NodeRuns and compiled WfSpec, and the messages that wake it."""

from collections.abc import Callable
from hashlib import blake2b
from operator import attrgetter
from typing import Any, Final

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, HALTED, RUNNING, LHStatus
from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId, WfRunId, WfSpecId
from konik.api.pb.internal_pb2 import ScheduledRunReport, Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.retention_pb2 import Retention
from konik.api.pb.wf_run_pb2 import InactiveThreadRun, ThreadRun, WfRun
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.definitions import is_latest
from konik.statemachine.entry import KeyChanged
from konik.statemachine.indexing import call_lists
from konik.statemachine.metrics import counters
from konik.statemachine.plan.compiled import NodePlan, Plan, ThreadPlan
from konik.statemachine.rejection import failed_precondition, not_found
from konik.statemachine.runs import retention_rules
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    INACTIVE_THREAD_RUNS,
    MIGRATION_PLANS,
    NODE_RUNS,
    WF_RUNS,
    inactive_thread_run_part,
    migration_plan_key,
    node_run_part,
    wf_spec_key,
)
from konik.statemachine.timing import timers

TERMINAL: frozenset[LHStatus] = frozenset((COMPLETED, ERROR, EXCEPTION))
FAILED: frozenset[LHStatus] = frozenset((ERROR, EXCEPTION))

_COUNTED: Final[dict[tuple[LHStatus, LHStatus], str]] = {
    (RUNNING, COMPLETED): "running_to_completed",
    (RUNNING, ERROR): "running_to_error",
    (RUNNING, EXCEPTION): "running_to_exception",
    (RUNNING, HALTED): "running_to_halted",
    (HALTED, RUNNING): "halted_to_running",
}
"""The changes of a WfRun's status that metric windows count."""


class Run:
    """A WfRun with the lookups that advancing it needs repeatedly. A transaction has at most one Run for each WfRun."""

    __slots__ = (
        "_latest",
        "affects_others",
        "allowance",
        "context",
        "is_mixed",
        "migration",
        "plan",
        "prefix",
        "slice",
        "start_task",
        "threads",
        "wf_run",
    )

    def __init__(self, context: Context, prefix: bytes, wf_run: WfRun, plan: Plan) -> None:
        self.context = context
        self.prefix = prefix
        self.wf_run = wf_run
        self.plan = plan
        self.threads: dict[int, ThreadRun] = {thread.number: thread for thread in wf_run.thread_runs[:]}
        self.migration = self._find_migration()
        self.is_mixed = self._has_several_versions()
        """Whether its threads run several versions of the WfSpec, or a migration is in progress."""
        self.affects_others = False
        """Whether the current pass has done something that other threads may be waiting for."""
        self.allowance = 0
        """The fuel after which a session of the moving thread pauses, or 0. See the Python engine's `slices.py`."""
        self.slice: Any = None
        """Set during a turn that the Python engine's queue of long computations gives to a thread."""
        self.start_task: Callable[[Run, ThreadRun, NodePlan, Any], bool] | None = None
        """The straight path's way to start a task. It holds for the version and the masks that the run has now."""
        self._latest: tuple[NodeRun | None, bytes] = None, b""
        """The NodeRun that was last found or saved, with its key. It is usually the next one to be saved."""
        context.derived[prefix] = self

    def _find_migration(self) -> WorkflowMigrationPlan | None:
        """Returns the plan of the current migration, unless it was withdrawn, or it or its target was deleted."""
        if not self.wf_run.HasField("workflow_migration_plan_id"):
            return None
        context = self.context
        plan = context.load(MIGRATION_PLANS, migration_plan_key(context.tenant, self.wf_run.workflow_migration_plan_id))
        if plan is None or context.txn.get(wf_spec_key(context.tenant, destination(plan))) is None:
            return None
        return None if is_withdrawn(context, plan) else plan

    def _has_several_versions(self) -> bool:
        if self.migration is not None or len(self.threads) <= 1:
            return self.migration is not None
        now = self.wf_run.wf_spec_id
        return any(thread.wf_spec_id != now for thread in self.threads.values())

    def follow(self, plan: WorkflowMigrationPlan | None) -> None:
        """Starts a migration with that plan. None ends the migration."""
        self.migration = plan
        self.wf_run.migration_variables.clear()
        if plan is None:
            self.wf_run.ClearField("workflow_migration_plan_id")
        else:
            self.wf_run.workflow_migration_plan_id.CopyFrom(plan.workflow_migration_plan_id)
        self.is_mixed = self._has_several_versions()

    def changed_versions(self) -> None:
        """Updates the indexes and the cached plan after a thread has migrated."""
        self.context.reindex(self.prefix + keys.PART_WF_RUN)
        self.plan, self.start_task = self._version(self.wf_run.wf_spec_id), None
        self.is_mixed = self._has_several_versions()

    def _version(self, wf_spec_id: WfSpecId) -> Plan:
        plan = self.context.plan(wf_spec_key(self.context.tenant, wf_spec_id))
        if plan is None:
            raise AssertionError(f"the WfSpec of WfRun {keys.wf_run_text(self.wf_run.id)} is gone")
        return plan

    @property
    def now_ms(self) -> int:
        return self.context.now_ms

    def save(self) -> None:
        self.context.save(WF_RUNS, self.prefix + keys.PART_WF_RUN, self.wf_run)

    def require_capacity(self, size: int) -> None:
        """Raises Rejection if the WfRun itself, which holds the outputs of its threads, has no room for another one."""
        growth = limits.THREAD_MARGIN_BYTES * len(self.threads)
        self.context.require_capacity(WF_RUNS, self.wf_run.ByteSize() + growth + size)

    def masks(self, assignment: VariableAssignment) -> bool:
        """Whether the assignment's value must be masked wherever it is stored."""
        return assignment.masked or self.wf_run.masked

    def plan_of(self, part: ThreadRun | NodeRun) -> Plan:
        """Returns the version of the WfSpec that the thread runs, or that created the NodeRun."""
        return self._version(part.wf_spec_id) if self.is_mixed else self.plan

    def thread_plan(self, thread: ThreadRun) -> ThreadPlan:
        return self.plan_of(thread).threads[thread.thread_spec_name]

    def node_plan(self, node_run: NodeRun) -> NodePlan:
        return self.plan_of(node_run).threads[node_run.thread_spec_name].nodes[node_run.node_name]

    def node_run(self, thread: ThreadRun, position: int | None = None) -> NodeRun:
        """The thread's current NodeRun, or the one at `position`."""
        position = thread.current_node_position if position is None else position
        found = self.find_node_run(thread.number, position)
        if found is None:
            raise AssertionError(f"thread {thread.number} has no NodeRun {position}")
        return found

    def find_node_run(self, thread_number: int, position: int) -> NodeRun | None:
        key = self.prefix + node_run_part(thread_number, position)
        found = self.context.load(NODE_RUNS, key)
        self._latest = found, key
        return found

    def save_node_run(self, node_run: NodeRun) -> None:
        if node_run is not self._latest[0]:
            id = node_run.id
            self._latest = node_run, self.prefix + node_run_part(id.thread_run_number, id.position)
        self.context.save(NODE_RUNS, self._latest[1], node_run)

    def add(self, thread: ThreadRun) -> None:
        """Registers a thread just appended to the WfRun. Sorts by number, because a queued thread starts late."""
        is_last = not self.threads or thread.number > next(reversed(self.threads))
        self.threads[thread.number] = thread
        if not is_last:
            self.wf_run.thread_runs.sort(key=attrgetter("number"))
            self.threads = dict(sorted(self.threads.items()))

    def on_variable_changed(self) -> None:
        """Notes that a variable has changed. Only WAIT_FOR_CONDITION nodes wait for that."""
        self.affects_others |= self.is_mixed or self.plan.has_conditions

    def set_status(self, status: LHStatus) -> None:
        """Sets the status of the WfRun and counts the change. Threads have their own status."""
        was = self.wf_run.status
        if was == status:
            return
        self.wf_run.status = status
        if (change := _COUNTED.get((was, status))) is not None:
            counters.wf_run_changed(self.context, self.wf_run, change, self.wf_run.start_time)
        if status in FAILED or was in FAILED:
            _review_incident(self.context, self.wf_run.id)

    @property
    def may_have_blocks(self) -> bool:
        """Whether a thread can hold or need the permits of a block. Those of a repaired run can be its parent's."""
        return self.plan.has_blocks or self.may_lack_permits

    @property
    def may_lack_permits(self) -> bool:
        """Whether a thread can stand inside a block, of this run or of one above it, that does not have its permits."""
        return bool(self.wf_run.repairs_made) or self.wf_run.has_been_idle

    def id_of(self, thread: ThreadRun) -> NodeRunId:
        """Returns an id that names the thread, and no position."""
        return NodeRunId(wf_run_id=self.wf_run.id, thread_run_number=thread.number)

    def wake_callers(self) -> None:
        """Makes every node repeat the queries that wait for this run, such as AwaitWfRun."""
        self.context.effects.append(KeyChanged(self.prefix))

    def guid(self, id: NodeRunId) -> str:
        """Returns the guid of a NodeRun's task or form.

        It differs from those of an earlier run with the same id. A late report for that run therefore finds nothing,
        and the new run's tasks have their own idempotency keys. Without an incarnation, that holds only for a run that
        this one has replaced.
        """
        return guid(self.wf_run, id.thread_run_number, id.position)

    def guid_suffix(self, call: TaskNode) -> str:
        started_in = self.wf_run.machine_version
        return guid_suffix(self.wf_run, self.prefix) if has_guid_suffix(started_in, self.plan.declares(call)) else ""

    def end(self, status: LHStatus) -> None:
        """Finishes the WfRun after its entrypoint thread, starts its retention timer, and wakes its parent."""
        self.set_status(status)
        set_timestamp(self.wf_run.end_time, self.now_ms)
        self.wake_callers()
        self.start_retention()
        if self.wf_run.is_delayed:
            self.unlist_delay()
        if self.wf_run.id.HasField("parent_wf_run_id"):
            wake_parent(self.context, self.wf_run.id, self.wf_run)
        if self.wf_run.HasField("scheduled_by"):
            report_to_schedule(self.context, self.wf_run, status)
        if self.wf_run.holds_event_keys:
            self.context.send(RELEASE_EVENT_KEYS, self.wf_run.id)
        if self.wf_run.may_have_successor:
            self.context.send(START_SUCCESSOR, self.wf_run.id)

    def unlist_delay(self) -> None:
        call_lists.remove(
            self.context, call_lists.pointer_key(self.context.tenant, TaskRunId(wf_run_id=self.wf_run.id))
        )

    @property
    def retention(self) -> Retention:
        """The retention that the finished WfRun has got."""
        return self.wf_run.retention if self.wf_run.HasField("retention") else self.plan.retention

    def next_retention(self) -> Retention:
        """Returns the retention that the WfRun would get if it finished now."""
        return self.fitted(retention_rules.choose(self.context, self.plan.name, self.plan.retention))

    def fitted(self, retention: Retention) -> Retention:
        """Returns the retention, unless it is the tenant's default and the parent deletes this WfRun with itself."""
        parent = awaiting_parent(self, or_erased=True) if retention.source == Retention.TENANT else None
        return Retention() if parent is not None and parent.plan.semantics.owns_children else retention

    def expiry_ms(self, retention: Retention) -> int | None:
        """Returns when a retention deletes the finished WfRun, or None if it keeps it."""
        return milliseconds(self.wf_run.end_time) + retention.seconds * 1000 if retention.HasField("seconds") else None

    def has_outlived(self, retention: Retention) -> bool:
        return (due_ms := self.expiry_ms(retention)) is not None and due_ms <= self.now_ms

    def start_retention(self) -> None:
        if (chosen := self.next_retention()) == self.plan.retention:
            self.wf_run.ClearField("retention")
        else:
            self.wf_run.retention.CopyFrom(chosen)
        self.start_retention_timer()

    def start_retention_timer(self) -> None:
        if (due_ms := self.expiry_ms(self.retention)) is not None:
            timer = Timer(wf_run_retention=self.wf_run.id, subject_created_ms=milliseconds(self.wf_run.end_time))
            timers.start(self.context, due_ms, self.prefix + keys.PART_WF_RUN, timer)

    def thread(self, number: int) -> ThreadRun:
        """Returns a thread, whether active or not."""
        return self.threads.get(number) or self.inactive(number).thread_run

    def active_thread(self, number: int) -> ThreadRun | None:
        """The thread of that number, unless it is archived, queued or dropped, or never existed."""
        if number == 0 or not self.plan.semantics.has_separate_threads:
            return self.threads.get(number)
        if not 0 < number <= self.wf_run.greatest_threadrun_number:
            return None
        found = self.context.load(INACTIVE_THREAD_RUNS, self.prefix + inactive_thread_run_part(number))
        return None if found is None else found.thread_run

    def inactive(self, number: int) -> InactiveThreadRun:
        found = self.context.load(INACTIVE_THREAD_RUNS, self.prefix + inactive_thread_run_part(number))
        if found is None:
            raise AssertionError(f"there is no thread {number}")
        return found

    def children(self, thread: ThreadRun) -> list[ThreadRun]:
        """Returns the thread's direct children in the order of their creation, without archived and queued ones."""
        if not thread.child_thread_ids:
            return []
        return [child for child in self.threads.values() if _is_child(child, thread.number)]

    def has_queued_children(self, thread: ThreadRun) -> bool:
        """Returns whether one of the thread's children is queued."""
        queued = self.wf_run.thread_run_queue
        return bool(queued) and not set(queued).isdisjoint(thread.child_thread_ids)

    def parent(self, thread: ThreadRun) -> ThreadRun | None:
        return self.thread(thread.parent_thread_id) if thread.HasField("parent_thread_id") else None


def guid(wf_run: WfRun, thread: int, position: int) -> str:
    """See `Run.guid`."""
    if incarnation := wf_run.incarnation:
        return f"{thread}-{position}-{incarnation}"
    return f"{thread}-{position}-r{wf_run.generation}" if wf_run.generation else f"{thread}-{position}"


def has_guid_suffix(started_in: int, is_declared: bool) -> bool:
    """Takes a run's `machine_version`. Before version 8, the guid of a Python function's call repeats in each run."""
    return is_declared or version.UNIQUE_KEYS.is_in(started_in)


def guid_suffix(wf_run: WfRun, prefix: bytes) -> str:
    """Returns what makes the guid of a call differ from those of all other runs.

    LittleHorse's Go and Python workers take the guid alone for the idempotency key. An incarnation is unique already.
    Without one the id was generated and never repeats, so its hash serves, which a restored cluster computes alike.
    """
    if wf_run.incarnation or not version.UNIQUE_GUIDS.is_in(wf_run.machine_version):
        return ""
    return "-" + blake2b(prefix, digest_size=8).hexdigest()


def _is_child(thread: ThreadRun, parent: int) -> bool:
    return thread.parent_thread_id == parent and thread.HasField("parent_thread_id")


def is_withdrawn(context: Context, plan: WorkflowMigrationPlan) -> bool:
    """Returns whether a deploy or a rollback has followed the plan's MigrateWfSpec."""
    return plan.HasField("latest") and not is_latest(context, plan.latest, plan.latest_fingerprint)


def destination(plan: WorkflowMigrationPlan) -> WfSpecId:
    """Returns the version of the WfSpec that the plan migrates to."""
    return WfSpecId(name=plan.old_wfSpec.name, major_version=plan.major_version, revision=plan.revision)


WAKE = messages.MessageKind("MoveWfRun", WfRunId)


def wake(context: Context, wf_run_id: WfRunId) -> None:
    """Advances the WfRun after this transaction. Call it for every change that the WfRun may be waiting for."""
    context.send(WAKE, wf_run_id)


WAKE_THREAD = messages.MessageKind("MoveThreadRun", NodeRunId)


def wake_thread(context: Context, node_run_id: NodeRunId) -> None:
    """Like `wake`, for a change that only the NodeRun's thread can be waiting for."""
    context.send(WAKE_THREAD, node_run_id)


def wake_parent(context: Context, id: WfRunId, child: WfRun | None) -> None:
    """Wakes the parent of a finished or deleted WfRun. With separate threads, only the waiting one is woken."""
    parent = find(context, id.parent_wf_run_id)
    if parent is None or not parent.plan.semantics.has_separate_threads:
        wake(context, id.parent_wf_run_id)
    elif child is not None and child.parent_trigger.HasField("waiting_node_run"):
        wake_thread(context, child.parent_trigger.waiting_node_run)


def awaiting_parent(child: Run, *, or_erased: bool = False) -> Run | None:
    """Returns the WfRun that waits, or has waited, for this child. None if there is none, or if it was deleted.

    A child outlives its parent, and its `parent_trigger` then also matches a later WfRun with the parent's id.
    """
    if not child.wf_run.parent_trigger.HasField("waiting_node_run"):
        return None
    context, id = child.context, child.wf_run.parent_trigger.waiting_node_run
    parent = find(context, id.wf_run_id, or_erased=or_erased)
    if parent is None or not version.CHECKED_PARENT.is_active(context.txn):
        return parent
    if (waiting := parent.find_node_run(id.thread_run_number, id.position)) is not None:
        awaited = keys.wf_run(context.tenant, waiting.wait_for_child_wf.child_wf_run_id)
        return parent if awaited == child.prefix else None
    # Either the parent has dropped the NodeRun, or a later WfRun has not reached that position.
    lead_ms = milliseconds(child.wf_run.start_time) - milliseconds(parent.wf_run.start_time)
    return parent if lead_ms > 0 or (lead_ms == 0 and (parent.plan.steps_kept or parent.wf_run.restarts)) else None


REPORT_TO_SCHEDULE = messages.MessageKind("ReportScheduledRun", ScheduledRunReport)


def report_to_schedule(context: Context, wf_run: WfRun, status: LHStatus) -> None:
    """Tells the schedule that started the WfRun that it has finished, or with HALTED that it was deleted before."""
    report = ScheduledRunReport(schedule_id=wf_run.scheduled_by.schedule_id, run=wf_run.id.id, status=status)
    context.send(REPORT_TO_SCHEDULE, report)


START_SUCCESSOR = messages.MessageKind("StartSuccessorOfWfRun", WfRunId)
"""Replaces a completed WfRun if it has left events (`events/successors.py`)."""

RELEASE_EVENT_KEYS = messages.MessageKind("ReleaseEventKeysOfWfRun", WfRunId)
"""Tells the keys whose events a finished WfRun has taken that it will take no more (`events/key_guards.py`)."""

DELETE_WITH_CHILDREN = messages.MessageKind("DeleteWfRunWithChildren", NodeRunId)
"""Deletes a finished WfRun, after the children that its NodeRuns from this one on have waited for."""


def owned_child(context: Context, node_run: NodeRun) -> Run | None:
    """Returns the child that this NodeRun waits or has waited for, unless the child has a retention of its own."""
    if not node_run.wait_for_child_wf.HasField("child_wf_run_id"):
        return None
    child = find(context, node_run.wait_for_child_wf.child_wf_run_id, or_erased=True)
    if child is None or child.wf_run.parent_trigger.waiting_node_run != node_run.id:
        return None
    return None if retention_rules.is_specific(child.retention) else child


def delete_awaited_child(context: Context, node_run: NodeRun) -> None:
    """Deletes the `owned_child` if it has finished."""
    if (child := owned_child(context, node_run)) is not None:
        context.send(DELETE_WITH_CHILDREN, NodeRunId(wf_run_id=child.wf_run.id))


def find(context: Context, wf_run_id: WfRunId, *, or_erased: bool = False) -> Run | None:
    """Returns the WfRun, or None. A WfRun that is being deleted has no threads, and counts as missing.

    So does an erased one, unless the caller says that it needs none of its values. Nothing can move it or add to it.
    """
    prefix = keys.wf_run(context.tenant, wf_run_id)
    wf_run = context.load(WF_RUNS, prefix + keys.PART_WF_RUN)
    if wf_run is None or not wf_run.thread_runs or (wf_run.HasField("erasure") and not or_erased):
        return None
    known: Run | None = context.derived.get(prefix)
    if known is not None and known.wf_run is wf_run:
        return known
    plan = context.plan(wf_spec_key(context.tenant, wf_run.wf_spec_id))
    if plan is None:
        raise AssertionError(f"the WfSpec of WfRun {keys.wf_run_text(wf_run_id)} is gone")
    return Run(context, prefix, wf_run, plan)


def is_suspended(context: Context, wf_run_id: WfRunId) -> bool:
    """Whether the WfRun is in the middle of an advance, and has yet to look at what arrived meanwhile.

    A timer that would take such an arrival away must wait for `limits.SUSPENDED_LOOK_MS`, and then ask again.
    """
    return context.txn.get(keys.wf_run(context.tenant, wf_run_id) + keys.PART_SUSPENSION) is not None


def require(context: Context, wf_run_id: WfRunId, *, or_erased: bool = False) -> Run:
    """Returns the WfRun.

    Raises:
        Rejection: NOT_FOUND, or FAILED_PRECONDITION if it was erased.
    """
    run = find(context, wf_run_id, or_erased=or_erased)
    if run is None:
        refuse_erased(context.load(WF_RUNS, keys.wf_run(context.tenant, wf_run_id) + keys.PART_WF_RUN))
        raise not_found(f"Couldn't find WfRun {keys.wf_run_text(wf_run_id)}")
    return run


def refuse_erased(wf_run: WfRun | None) -> None:
    """Raises FAILED_PRECONDITION if the WfRun was erased."""
    if wf_run is not None and wf_run.HasField("erasure"):
        raise failed_precondition(
            f"WfRun {keys.wf_run_text(wf_run.id)} was erased, so it has no values, and can neither change nor continue"
        )


REVIEW_INCIDENT: Final = messages.MessageKind("ReviewIncidentOfWfRun", WfRunId)


def _review_incident(context: Context, id: WfRunId) -> None:
    """Call it when a WfRun fails or is rescued."""
    if version.INCIDENTS.is_active(context.txn):
        context.send(REVIEW_INCIDENT, id)
