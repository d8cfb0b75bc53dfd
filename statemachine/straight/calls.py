"""Schedules a call, assigns it to a worker, and ends it with a success. `runs/tasks/` is the specification."""

from typing import Self

from msgspec import Struct

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SCHEDULED, TASK_SUCCESS
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.internal_pb2 import Ticket, Timer, WaitingTicket
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits
from konik.statemachine.commands.tasks import reported_end_ms
from konik.statemachine.context import Context, Written
from konik.statemachine.entry import Delivery, Process
from konik.statemachine.indexing import call_lists
from konik.statemachine.meta import signatures
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.tasks import attempts, parking, queue, tickets
from konik.statemachine.runs.tasks.revisions import Pair
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.tasks.task_sets import POSITION
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp, timestamp
from konik.statemachine.storage.tables import TASK_RUNS, WF_RUNS
from konik.statemachine.straight import guards, routes
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.routes import CallRoute
from konik.statemachine.timing import timers
from konik.statemachine.values import work
from konik.statemachine.values.ingest import ingest, ingest_output

_FIRST_ATTEMPT = keys.number(0)

_OPEN_CALLS_MAX = 2_000
_OPEN_CALL_BYTES_MAX = 2_000


class FirstAttempt(Struct, eq=False):
    """A TaskRun at its first attempt, with the parts of its keys."""

    context: Context
    task_run: TaskRun
    attempt: TaskAttempt
    id: bytes
    route: CallRoute
    key: bytes
    prefix: bytes
    """Starts the keys of the WfRun."""
    guid: bytes
    suffix: bytes
    """Ends the keys of its index entries."""
    created_ms: int

    @classmethod
    def of(
        cls, context: Context, route: CallRoute, task_run: TaskRun, prefix: bytes, run: str, guid: str, created_ms: int
    ) -> Self:
        """`run` is the WfRun's id as a string."""
        id, part = task_run.id.SerializeToString(), keys.rare_text(guid)
        key, suffix = prefix + keys.PART_TASK_RUN + part, keys.long(created_ms) + keys.rare_text(f"{run}/{guid}")
        return cls(context, task_run, task_run.attempts[0], id, route, key, prefix, part, suffix, created_ms)

    def schedule(self) -> None:
        """Stores a new call that has its inputs, and offers it to the workers or asks for its permits."""
        context, task_run = self.context, self.task_run
        task_run.scheduled_at.CopyFrom(timestamp(context.now_ms))
        size = task_run.ByteSize()
        if size + limits.TASK_RUN_MARGIN_BYTES > context.bytes_max:
            raise Declined("large value")
        context.spend(work.PER_OBJECT + size // work.STORED_BYTES_PER_UNIT)
        if not self.route.permits:
            self._offer()
            return
        if context.written is not None:
            self._to_write()  # Its change keeps this place, even if `on_grant` takes the TaskRun back.
        context.save(TASK_RUNS, self.key, task_run)
        attempts.schedule(Task(context, self.key, task_run))
        context.derived[self.key] = self

    def on_grant(self, granted: Permit) -> None:
        """Replaces `runs/grants.py` for a call that this transaction has made."""
        context, task_run, count = self.context, self.task_run, self.route.limited_count
        claim = claims.find(context, id := task_run.id)
        assert claim is not None, "a call waits without a claim"
        [permit] = [each for each in claim.permits[:] if each.id == granted.id]
        claims.on_granted(context, id, claim, permit, granted)
        if context.txn.get(count) is not None:  # On the general path, this call's wait can leave a reading there.
            call_lists.add_to_count(context, count, 1)
            call_lists.add_to_count(context, count, -1)
        task = Task(context, self.key, task_run)
        if (self._may_be_paused() and parking.park(task)) or (self.route.permits > 1 and not task.require_permits()):
            return
        if context.take_back(self.key):
            self.attempt.awaits_permit = False
            task.set_status(TASK_SCHEDULED)
            self._offer()
        else:
            attempts.schedule(task)
            task.save()

    def _may_be_paused(self) -> bool:
        """A pause can still be on its way from a thread or a run above the one that has just moved."""
        wf_run = self.context.load(WF_RUNS, self.prefix + keys.PART_WF_RUN)
        return wf_run is None or wf_run.greatest_threadrun_number > 0 or wf_run.HasField("parent_trigger")

    def _offer(self) -> None:
        """Assigns a new call to a waiting worker, or queues it."""
        context, route, task_run = self.context, self.route, self.task_run
        txn, now = context.txn, timestamp(context.now_ms)
        context.counted.append((route.subject, "taskattempt_pending_to_scheduled", 0))
        self.attempt.schedule_time.CopyFrom(now)
        timer = Timer()
        offered = timer.task_timeout
        offered.tenant = context.tenant
        offered.task_run_id.MergeFromString(self.id)
        offered.place = place = POSITION.pack(context.index, context.next_number())
        writes: dict[bytes, bytes | None] = {route.any_status + self.suffix: self.id}
        if (found := route.oldest_ticket(context)) is not None:
            waiting = WaitingTicket.FromString(found[1])
            self._assign(writes, timer, offered.SerializeToString(), waiting.node, waiting.nonce, waiting.ticket)
            writes |= tickets.without_first(found[0], waiting)
        else:
            task_run.is_fresh = True
            writes[self.key] = self._remember(self._to_write())
            writes[self.prefix + keys.PART_QUEUED_TASK + self.guid] = queued = route.attempts[0] + place
            writes[queued] = offered.SerializeToString()
            writes[keys.INDEX + route.fresh_calls + self.suffix] = self.id
            call_lists.add_to_count(context, keys.COUNT + route.fresh_calls, 1)
            context.effects.append(route.changed)
        txn.write(writes)

    def take(self, queued: Pair, timer: Timer, process: Process, ticket: Ticket) -> None:
        """Takes a fresh call out of its queue, and assigns it to the ticket."""
        context, route = self.context, self.route
        self.task_run.is_fresh = False
        call_lists.add_to_count(context, keys.COUNT + route.fresh_calls, -1)
        context.effects.append(route.changed)
        writes: dict[bytes, bytes | None] = {
            queued[0]: None,
            self.prefix + keys.PART_QUEUED_TASK + self.guid: None,
            keys.INDEX + route.fresh_calls + self.suffix: None,
        }
        self._assign(writes, timer, queued[1], *process, ticket)
        context.txn.write(writes)

    def _assign(
        self, writes: dict[bytes, bytes | None], timer: Timer, offered: bytes, node: str, nonce: bytes, ticket: Ticket
    ) -> None:
        """Starts the attempt. `offered` is the AttemptRef that `timer` has too."""
        context, route, task_run, attempt, key = self.context, self.route, self.task_run, self.attempt, self.key
        now_ms, stream, number = context.now_ms, ticket.stream, ticket.number
        task_run.status = attempt.status = TASK_RUNNING
        attempt.start_time.CopyFrom(timestamp(now_ms))
        attempt.task_worker_id = ticket.worker_id
        if ticket.HasField("worker_version"):
            attempt.task_worker_version = ticket.worker_version
        if route.supervised is not None and ticket.HasField("shared"):
            attempt.worker = worker = ticket.shared.worker
            writes[route.supervised + worker + key] = self.id
        due_ms = now_ms + task_run.timeout_seconds * 1000
        if ticket.is_leased and not ticket.HasField("shared"):
            attempt.lease_end_ms = now_ms + limits.LEASE_MS
            due_ms = min(due_ms, attempt.lease_end_ms)
        if route.queue:
            pointer = self.prefix + keys.PART_LISTED_CALL + self.guid
            call_lists.put(context, pointer, route.running_calls, task_run.id, self.created_ms)
        timer.subject_created_ms = self.created_ms
        timers.start(context, due_ms, key + _FIRST_ATTEMPT, timer)
        if route.permits:
            claims.set_started(context, task_run.id)
        writes[keys.of_process(keys.ASSIGNED, node, nonce) + tickets.ID.pack(stream, number)] = offered
        writes[route.running + self.suffix] = self.id
        writes[key] = self._remember(self._to_write())
        context.counted.append((route.subject, "taskattempt_scheduled_to_running", now_ms - self.created_ms))
        secret = route.secret or signatures.secret(context.txn)
        classes = route.plan.programs.class_names if task_run.non_retryable or task_run.retry_on else None
        details = secret, True, route.permits, True, classes, 0, queue.keeps_classes_of(context, route.plan, key)
        context.effects.append(
            Delivery(node, nonce, stream, number, 0, task_run, key, *details, route.wants_plain_result)
        )

    def succeed(self, report: ReportTaskRun) -> VariableValue:
        """Ends the running attempt, and returns its result as it is stored."""
        context, route, task_run, attempt, key = self.context, self.route, self.task_run, self.attempt, self.key
        if context.txn.get(self.prefix + keys.PART_HEARTBEAT + self.guid) is not None:
            raise Declined("heartbeat")
        if route.signature.is_result_masked:
            attempt.masked_value = True
        if report.HasField("log_output"):
            attempt.log_output.CopyFrom(ingest(report.log_output, None, "log_output", context))
        output = attempt.output
        output.CopyFrom(ingest_output(report.output, route.signature.result, context))
        if route.declared_result is not None and route.declared_result.needs_check(output):
            raise Declined("declared result")
        set_timestamp(attempt.end_time, reported_end_ms(context, report))
        task_run.status = attempt.status = TASK_SUCCESS

        started_ms, timeout_ms = milliseconds(attempt.start_time), task_run.timeout_seconds * 1000
        if lease_end_ms := attempt.lease_end_ms:
            timeout_ms, attempt.lease_end_ms = min(timeout_ms, lease_end_ms - started_ms), 0
        timers.stop(
            context, started_ms + timeout_ms, key + _FIRST_ATTEMPT, may_be_far=timeout_ms >= limits.TIMER_FAR_MS
        )
        if route.permits:
            claims.release(context, task_run.id)
        writes = {route.running + self.suffix: None, route.succeeded + self.suffix: self.id}
        if route.supervised is not None and (worker := attempt.worker):
            writes[route.supervised + worker + key], attempt.worker = None, b""
        if route.queue:
            call_lists.remove(context, self.prefix + keys.PART_LISTED_CALL + self.guid)
        writes[key] = raw = self._to_write()
        if len(raw) > limits.OBJECT_BYTES_MAX // 2:  # Below that, the result also fits into a job's WfRun.
            raise Declined("large value")
        context.txn.write(writes)
        context.counted += (
            (route.subject, "taskattempt_running_to_success", context.now_ms - started_ms),
            (route.subject, "taskrun_created_to_completed", context.now_ms - self.created_ms),
        )
        return output

    def _remember(self, raw: bytes) -> bytes:
        """Lets the next `load` skip its guard and the making of keys, if it finds these bytes. Returns them."""
        known = self.context.plans.open_calls
        if len(raw) <= _OPEN_CALL_BYTES_MAX:
            if len(known) >= _OPEN_CALLS_MAX:
                known.clear()
            parts = self.route, self.key, self.prefix, self.guid, self.suffix, self.created_ms
            known[self.context.tenant, self.id] = self.key, raw, parts
        return raw

    def _to_write(self) -> bytes:
        """Serialises the TaskRun, and tells the change feed."""
        context, raw = self.context, self.task_run.SerializeToString(deterministic=True)
        if context.written is not None:
            context.note_write(Written(context.tenant, TASK_RUNS, self.key, None, raw, workflow=self.route.plan.name))
        return raw


def load(context: Context, id: TaskRunId) -> FirstAttempt:
    if known := context.plans.open_calls.pop((context.tenant, stored_id := id.SerializeToString()), None):
        key, written, parts = known
        if context.txn.get(key) == written:
            task_run = TaskRun.FromString(written)
            return FirstAttempt(context, task_run, task_run.attempts[0], stored_id, *parts)
    run, guid = keys.wf_run_text(id.wf_run_id), id.task_guid
    prefix = keys.wf_run_by_text(context.tenant, run)
    raw = context.txn.get(prefix + keys.PART_TASK_RUN + keys.rare_text(guid))
    if raw is not None and len(raw) > limits.OBJECT_BYTES_MAX:
        raise Declined("large value")
    if raw is None or not guards.FIRST_ATTEMPT.fits(raw):
        raise Declined("state of the call")
    task_run = TaskRun.FromString(raw)
    return FirstAttempt.of(
        context, routes.of(context, task_run), task_run, prefix, run, guid, milliseconds(task_run.scheduled_at)
    )


def take(context: Context, queued: Pair, process: Process, ticket: Ticket) -> bool:
    """Replaces `queue.take`. One command takes many attempts, so only those that it declines take the general path."""
    timer = Timer()
    offered = timer.task_timeout
    offered.MergeFromString(queued[1])
    try:
        call = load(context, offered.task_run_id)
        if not call.task_run.is_fresh:
            raise Declined("state of the call")
    except Declined:
        return queue.take(context, queued, process, ticket)
    call.take(queued, timer, process, ticket)
    return True
