"""A TaskRun within a transaction: its latest attempt, and that attempt's timeout.

A running attempt has exactly one timeout timer. It is due `timeout_seconds` after the attempt's start, last checkpoint
or last heartbeat, whichever is latest. The due time is part of the timer's key, and is computed again to find the
timer. So the timer must be moved whenever one of those times changes. An attempt that awaits its completion from
outside has a fixed deadline instead, and so has an overdue one (`supervision.py`). The end of a lease brings the timer
forward (`leases.py`).

Retries are in `attempts.py`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import (
    TASK_EXCEPTION,
    TASK_FAILED,
    TASK_INPUT_VAR_SUB_ERROR,
    TASK_OUTPUT_SERDE_ERROR,
    TASK_PENDING,
    TASK_RUNNING,
    TASK_SCHEDULED,
    TASK_SUCCESS,
    TASK_TIMEOUT,
    TaskStatus,
)
from konik.api.pb.ids_pb2 import CheckpointId, NodeRunId, TaskRunId, WfRunId
from konik.api.pb.internal_pb2 import AttemptRef, Timer
from konik.api.pb.task_run_pb2 import Checkpoint, TaskRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.metrics import counters
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.tasks import block_claims, history, presence
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    CHECKPOINTS,
    HEARTBEATS,
    TASK_RUNS,
    TIMERS,
    checkpoint_key,
    heartbeat_key,
    task_run_key,
    wf_spec_key,
)
from konik.statemachine.timing import timers

# The statuses of an unfinished TaskRun. A thread that is halting waits for these.
OPEN = frozenset((TASK_PENDING, TASK_SCHEDULED, TASK_RUNNING))
# The statuses with which a report or a timeout can end an attempt. Those in RETRIED are retried if attempts are left.
FINAL = frozenset(
    (
        TASK_SUCCESS,
        TASK_FAILED,
        TASK_TIMEOUT,
        TASK_EXCEPTION,
        TASK_OUTPUT_SERDE_ERROR,
        TASK_INPUT_VAR_SUB_ERROR,
    )
)
RETRIED = frozenset((TASK_FAILED, TASK_TIMEOUT))

ATTEMPT_IS_OVER: Final = "the attempt is over: it has taken too long, or its run has ended"

ROUTE: Final = ("timeout_seconds", "permits", "queue", "is_queue_masked")
"""The fields of a TaskRun on which a running attempt depends."""


def copy_fields(source: TaskRun, target: TaskRun, names: tuple[str, ...]) -> TaskRun:
    for name in names:
        target.ClearField(name)
    target.MergeFrom(TaskRun(**{field.name: value for field, value in source.ListFields() if field.name in names}))
    return target


class Task:
    """A loaded TaskRun, with its most used fields cached. It has at least one attempt, and `attempt` is the latest."""

    __slots__ = ("attempt", "context", "key", "number", "task_def", "task_run")

    def __init__(self, context: Context, key: bytes, task_run: TaskRun) -> None:
        """`key` is the TaskRun's key in the state."""
        self.context = context
        self.key = key
        self.task_run = task_run
        attempts = task_run.attempts
        self.number = 0 if len(attempts) == 1 else history.latest_number(task_run)
        self.attempt = attempts[-1]
        self.task_def = task_run.task_def_id.name

    @property
    def attempt_key(self) -> bytes:
        """A key that identifies the latest attempt. It is the owner of the timeout timer."""
        return self.key + keys.number(self.number)

    @property
    def is_reminder(self) -> bool:
        """Whether a form has started it. No thread waits for a reminder, and it can outlast its form."""
        return self.task_run.source.HasField("user_task_trigger")

    @property
    def has_guest_link(self) -> bool:
        return self.task_run.source.user_task_trigger.HasField("guest_grant")

    @property
    def awaits_completion(self) -> bool:
        """Whether the latest attempt is running without a worker. See `completion.py`."""
        return self.task_run.status == TASK_RUNNING and self.attempt.HasField("completion_deadline")

    @property
    def has_postponed_end(self) -> bool:
        """Whether the latest attempt is running, although it has a result from outside. See `completion.py`."""
        return self.attempt.HasField("postponed_end")

    @property
    def has_retry_left(self) -> bool:
        return self.number + 1 < self.task_run.total_attempts and not self.task_run.cancelled

    @property
    def lost_key(self) -> bytes:
        """The key under which its WfRun lists it, while its running attempt has lost its worker."""
        part = keys.end_of_wf_run(self.key)
        return self.key[:part] + keys.PART_LOST_TASK + self.key[part + 1 :]

    @property
    def plan(self) -> Plan | None:
        """The version that has made the call, or to which it has moved."""
        return self.context.plan(wf_spec_key(self.context.tenant, self.task_run.source.wf_spec_id))

    @property
    def has_large_values(self) -> bool:
        return (plan := self.plan) is not None and plan.has_large_values

    @property
    def node_run_id(self) -> NodeRunId:
        """The NodeRun of its step, or of its form."""
        source = self.task_run.source
        return source.user_task_trigger.node_run_id if self.is_reminder else source.task_node.node_run_id

    def save(self) -> None:
        self.context.save(TASK_RUNS, self.key, self.task_run)

    def set_status(self, status: TaskStatus) -> None:
        """Sets the status of the latest attempt, and of the TaskRun, which always has the same one."""
        self.attempt.status = status
        self.task_run.status, self.task_run.is_fresh = status, False

    def add_attempt(self) -> None:
        """Appends an attempt. The caller sets its status."""
        if self.task_run.HasField("next_attempt"):
            self.release_permits()
            copy_fields(self.task_run.next_attempt, self.task_run, ROUTE).ClearField("next_attempt")
        self.task_run.attempts.add()
        history.trim(self.task_run, self.has_large_values)
        self.attempt = self.task_run.attempts[-1]
        self.number += 1

    def require_permits(self) -> bool:
        """Returns whether the latest attempt has its permits. Otherwise it waits for a grant."""
        self.attempt.awaits_permit = not claims.require(self.context, self.task_run.id, self.task_run.permits)
        if self.attempt.awaits_permit:
            self.set_status(TASK_PENDING)
        return not self.attempt.awaits_permit

    def release_permits(self) -> None:
        """Releases the permits that the latest attempt holds or waits for."""
        self.end_blocks()
        if self.task_run.permits:
            self.attempt.awaits_permit = False
            claims.release(self.context, self.task_run.id)

    def end_blocks(self) -> None:
        """Releases the permits that the body of the task has asked for."""
        if self.attempt.HasField("blocks"):
            block_claims.remove_all(self.context, self.task_run)

    def set_started(self, has_started: bool) -> bool:
        """Tells its rates whether a worker has the latest attempt. Returns whether it keeps its permits."""
        return not self.task_run.permits or claims.set_started(self.context, self.task_run.id, has_started)

    def drop(
        self, message: str = "the task was cancelled before this attempt started", status: TaskStatus = TASK_FAILED
    ) -> None:
        """Ends a TaskRun whose latest attempt no worker has, without a retry."""
        self.set_status(status)
        self.release_permits()
        self.attempt.paused = False
        self.attempt.error.message = message
        set_timestamp(self.attempt.end_time, self.context.now_ms)
        self.save()
        age_ms = self.context.now_ms - milliseconds(self.task_run.scheduled_at)
        counters.task_run_changed(self.context, self.task_def, "taskrun_created_to_error", age_ms)
        if not self.is_reminder:
            wf_runs.wake_thread(self.context, self.node_run_id)
        self.review_guest_link()

    def review_guest_link(self) -> None:
        """Call it when an attempt ends. A form's guest depends on the call that sends the link."""
        if self.has_guest_link and version.STUCK_FORMS.is_active(self.context.txn):
            review_incident(self.context, self.task_run.id)

    def is_running(self, number: int) -> bool:
        """Returns whether attempt `number` is the latest one, and is running."""
        return number == self.number and self.task_run.status == TASK_RUNNING

    def runs_as(self, assigned: AttemptRef) -> bool:
        """Returns whether exactly this attempt is running, and its worker has not left it.

        A deleted TaskRun may have had the same id and attempt number. The queue position that is stored in the timeout
        timer tells the two apart.
        """
        if not self.is_running(assigned.attempt_number) or self.awaits_completion:
            return False
        timer = self.context.txn.get(timers.key(self._timeout_due_ms, self.attempt_key))
        return timer is not None and TIMERS.parse(timer).task_timeout.place == assigned.place

    def supervise(self, worker: bytes) -> None:
        """Lists the latest attempt under its worker, if its WfSpec has supervised attempts."""
        context, task_run, plan = self.context, self.task_run, self.plan
        if plan is not None and plan.semantics.supervises_attempts:
            self.attempt.worker = worker
            key = presence.attempts_of(context.tenant, worker) + self.key
            context.txn.put(key, task_run.id.SerializeToString(deterministic=True))

    def leave_worker(self) -> None:
        """Removes the latest attempt from the lists of its worker's attempts and of its run's lost ones."""
        self.context.txn.delete(presence.attempts_of(self.context.tenant, self.attempt.worker) + self.key)
        if self.attempt.is_lost:
            self.context.txn.delete(self.lost_key)

    def start_timeout(self, assigned: AttemptRef) -> None:
        """Starts the timeout of the latest attempt, which has just been assigned to a ticket, or has become overdue."""
        self._start_timer(self._due_ms(self.context.now_ms, None), assigned)

    def resume_timeout(self, assigned: AttemptRef) -> None:
        """Starts the timer again, after it has fired for the attempt's lease."""
        self._start_timer(self._timeout_due_ms, assigned)

    def _start_timer(self, due_ms: int, assigned: AttemptRef) -> None:
        timer = Timer()
        timer.task_timeout.CopyFrom(assigned)
        timer.subject_created_ms = milliseconds(self.task_run.scheduled_at)
        timers.start(self.context, due_ms, self.attempt_key, timer)

    def add_checkpoint(self, checkpoint: Checkpoint) -> None:
        """Stores a checkpoint of the running attempt, and restarts its timeout."""
        with self.restarting_timeout():
            self.context.create(CHECKPOINTS, checkpoint_key(self.context.tenant, checkpoint.id), checkpoint)
            self.task_run.total_checkpoints += 1
            self.save()

    def record_heartbeat(self) -> None:
        """Records a heartbeat of the running attempt, and restarts its timeout."""
        with self.restarting_timeout():
            now = Timestamp()
            set_timestamp(now, self.context.now_ms)
            self.context.save(HEARTBEATS, heartbeat_key(self.key), now)

    @contextmanager
    def restarting_timeout(self) -> Iterator[None]:
        """Moves the timeout timer to the due time that applies after the block."""
        due_ms = self._timeout_due_ms
        timer = self.context.txn.get(timers.key(due_ms, self.attempt_key))
        if timer is None:
            raise AssertionError("an attempt runs without a timeout")
        timers.stop(self.context, due_ms, self.attempt_key)
        if self.attempt.HasField("overdue_until"):  # Its worker's own timeout ends later, and has been restarted.
            self.attempt.ClearField("overdue_until")
            self.save()
        yield
        timers.start(self.context, self._timeout_due_ms, self.attempt_key, TIMERS.parse(timer))

    def stop_timeout(self) -> None:
        """Removes the timeout timer, the heartbeat and the supervision of the latest attempt, which no longer runs."""
        key = heartbeat_key(self.key)
        heartbeat = self.context.load(HEARTBEATS, key) if self.context.has(key) else None
        started_ms = milliseconds(self.attempt.start_time)
        due_ms = self._due_ms(started_ms, heartbeat)
        timers.stop(self.context, due_ms, self.attempt_key, may_be_far=due_ms - started_ms >= limits.TIMER_FAR_MS)
        if heartbeat is not None:
            self.context.remove(HEARTBEATS, key)
        if self.attempt.worker:
            self.leave_worker()
            self.attempt.ClearField("worker")
            self.attempt.ClearField("overdue_until")
        if self.attempt.lease_end_ms:
            self.attempt.lease_end_ms = 0
            self.context.txn.delete(self.lost_key)

    def is_timed_out_at(self, due_ms: int) -> bool:
        """Returns whether `due_ms` is the current deadline of the latest attempt."""
        return self._timeout_due_ms == due_ms

    @property
    def _timeout_due_ms(self) -> int:
        heartbeat = self.context.load(HEARTBEATS, heartbeat_key(self.key))
        return self._due_ms(milliseconds(self.attempt.start_time), heartbeat)

    def _due_ms(self, started_ms: int, heartbeat: Timestamp | None) -> int:
        """Returns the due time of the timer: the attempt's deadline, or the end of its lease."""
        attempt = self.attempt
        if attempt.HasField("completion_deadline"):
            return milliseconds(attempt.completion_deadline)
        due_ms = self._deadline_ms(started_ms, heartbeat)
        return min(due_ms, attempt.lease_end_ms) if attempt.lease_end_ms and not attempt.is_lost else due_ms

    @property
    def is_due_for_lease(self) -> bool:
        """Whether the timer is due before the attempt's deadline."""
        if not self.attempt.lease_end_ms or self.awaits_completion:
            return False
        started_ms, heartbeat = (
            milliseconds(self.attempt.start_time),
            self.context.load(HEARTBEATS, heartbeat_key(self.key)),
        )
        return self._due_ms(started_ms, heartbeat) < self._deadline_ms(started_ms, heartbeat)

    def _deadline_ms(self, started_ms: int, heartbeat: Timestamp | None) -> int:
        """Returns the deadline of the latest attempt, from its start, its last heartbeat and the last checkpoint."""
        if self.attempt.HasField("overdue_until"):
            return milliseconds(self.attempt.overdue_until)
        active_ms = started_ms if heartbeat is None else max(started_ms, milliseconds(heartbeat))
        if total := self.task_run.total_checkpoints:
            id = CheckpointId(task_run=self.task_run.id, checkpoint_number=total - 1)
            checkpoint = self.context.load(CHECKPOINTS, checkpoint_key(self.context.tenant, id))
            if checkpoint is None:
                raise AssertionError(f"checkpoint {total - 1} of a TaskRun is missing")
            active_ms = max(active_ms, milliseconds(checkpoint.created_at))
        return active_ms + self.task_run.timeout_seconds * 1000


def find(context: Context, id: TaskRunId) -> Task | None:
    """Loads a TaskRun. Returns None if it does not exist."""
    key = task_run_key(context.tenant, id)
    task_run = context.load(TASK_RUNS, key)
    return None if task_run is None else Task(context, key, task_run)


def of_standalone(run: wf_runs.Run) -> Task | None:
    """Returns the TaskRun of an unfinished standalone task, or None before its step."""
    step = run.node_run(run.threads[0]).task
    return find(run.context, step.task_run_id) if step.HasField("task_run_id") else None


EXPIRE: Final = messages.MessageKind("ExpireWfRun", WfRunId)
"""Aborts a standalone task whose next attempt would start too late (`runs/expiry.py`)."""

DROP: Final = messages.MessageKind("DropTaskRun", TaskRunId)
"""Deletes a finished TaskRun that has outlasted its NodeRun."""

REVIEW_INCIDENT: Final = messages.MessageKind("ReviewIncidentOfTaskRun", TaskRunId)


def review_incident(context: Context, id: TaskRunId) -> None:
    """Call it when a TaskRun gets another attempt, and when a TaskRun that had several ends or is cancelled."""
    if version.INCIDENTS.is_active(context.txn):
        context.send(REVIEW_INCIDENT, id)
