"""The task queue: matches attempts that wait for a worker with workers that wait for a task.

A ticket is a worker's request for one task, stored in the replicated state. It is identified by the process that holds
the worker's stream, the stream, and the request's number on that stream. Because tickets are replicated, the
transaction that makes an attempt ready can also assign it, and no further log entry is needed.

Each TaskDef of a tenant has a FIFO queue of attempts and one of tickets, and a further pair for each named queue
(`queue_name`). No waiting ticket can serve a waiting attempt: `offer` and `poll` look at the other queue first, and
enqueue only if nothing there matches (`revisions.py`). A match starts the attempt and its timeout, and emits a
`Delivery`. The node that holds the stream writes the task to it when it applies that entry.

A *shared* ticket waits for several queues at once (`task_sets.py`), and takes the oldest attempt of any of them.

A call whose arguments are too large for the ticket's worker ends with an error instead, and the ticket keeps waiting.

A ticket is in one of two states:

* Waiting, in TICKET (`tickets.py`). It leaves when it is matched or withdrawn, when its process is lost, or when a new
  term starts. Nodes then submit the tickets of their open streams again.
* Assigned, in ASSIGNED. It leaves when its node confirms the delivery (`confirm_delivery`), returns the attempt because
  no worker saw it (`requeue`), or is lost (`pop_assignments`).

ASSIGNED tells the cluster what to do when a node is lost. An attempt that is not there has reached its worker, and is
left to its timeout. An attempt that is still there counts as undelivered, and is replaced at once. An attempt may
finish before its delivery is confirmed, so an assignment can be stale; `running` checks for that.

Two kinds of pointer make removal cheap. TICKET_PLACE maps a ticket's identity to its key in the queue. Like ASSIGNED,
it is ordered by process, so dropping a process costs only as much as that process has. A queued attempt has a pointer
among its WfRun's keys, so that it leaves the queue when the WfRun is deleted.
"""

from collections.abc import Callable, Collection, Iterable
from itertools import groupby
from operator import attrgetter

from konik.api.pb.enums_pb2 import TASK_INPUT_VAR_SUB_ERROR, TASK_RUNNING, TASK_SCHEDULED
from konik.api.pb.internal_pb2 import AttemptRef, RemainingKeys, Ticket, TicketRef
from konik.api.pb.task_requests_pb2 import TaskSet
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.entry import Delivery, Process, ProcessLost, QueueChanged
from konik.statemachine.meta import PUBLIC_URL_KEY, signatures
from konik.statemachine.metrics import counters
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs import late_timers
from konik.statemachine.runs.tasks import (
    history,
    parking,
    plain_workers,
    presence,
    queue_pauses,
    retry_policy,
    revisions,
    task_runs,
    task_sets,
    tickets,
)
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.tasks.task_sets import DIGEST_BYTES, POSITION, queue_name, queue_prefix
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import ASSIGNED, TASK_QUEUE, TICKETS
from konik.statemachine.topology import routing, slots

_WANTED = attrgetter("tenant", "task_def", "queue", "task_def_revision", "shared")

Take = Callable[[Context, revisions.Pair, Process, Ticket], bool]
"""Takes an attempt out of its queue, and assigns it to the ticket. Returns False if its worker cannot read the call."""


def offer(task: Task, *, first: bool) -> None:
    """Assigns the TaskRun's latest attempt to the oldest ticket, or enqueues it if no ticket waits.

    With `first`, it goes ahead of all attempts that were enqueued normally.
    """
    attempt = AttemptRef()
    attempt.tenant = task.context.tenant
    attempt.task_run_id.CopyFrom(task.task_run.id)
    attempt.attempt_number = task.number
    attempt.place = (keys.long(0) if first else b"") + _next_position(task.context)
    offer_at(task, attempt)


def connect(context: Context, process: Process, connections: Iterable[Ticket], sets: Iterable[TaskSet]) -> None:
    """Stores tickets that are connections (`presence.py`). Switches the context to the tenant of each."""
    by_digest = {task_sets.digest_of(each): each for each in sets}
    for ticket in connections:
        context.enter(ticket.tenant)
        line = presence.connect(context, ticket, by_digest[ticket.shared.worker[:DIGEST_BYTES]])
        tickets.enqueue(context, process, [ticket], line)


def poll(context: Context, process: Process, offered: Iterable[Ticket], take: Take) -> None:
    """Assigns the first queued attempt to each new ticket, or enqueues the ticket if no attempt waits.

    Switches the context to the tenant of each attempt.
    """
    for (tenant, name, queue, revision, shared), group in groupby(offered, _WANTED):
        context.enter(tenant)
        alike = list(group)
        if not shared.worker:
            plain_workers.on_polls(context, alike)
            line = queue_prefix(keys.TICKET, tenant, queue_name(name, queue)) + revisions.key_part(revision)
        elif presence.is_known(context, shared.worker):
            line = task_sets.line(tenant, shared)
        else:  # The ticket has outlasted its connection or overtaken it, so its node must submit both again.
            context.effects.append(ProcessLost(process))
            continue
        served = 0
        attempts = _attempts_for(context, alike[0], len(alike))
        for found in attempts:
            served += take(context, found, process, alike[served])
        if unserved := alike[served:]:
            tickets.enqueue(context, process, unserved, line)
        if served < len(attempts):  # Further attempts may wait behind those that have failed.
            context.send(_on_rematch, RemainingKeys(start=line, stop=keys.after(line)))


def _attempts_for(context: Context, ticket: Ticket, count: int) -> list[revisions.Pair]:
    if ticket.shared.worker:
        return revisions.oldest(task_sets.lanes_for(context, ticket.shared), count)
    prefix = queue_prefix(keys.TASK_QUEUE, context.tenant, queue_name(ticket.task_def, ticket.queue))
    lanes = revisions.lanes_for(context, ticket.task_def, prefix, ticket.task_def_revision)
    return (
        []
        if not lanes or queue_pauses.is_paused(context, ticket.task_def, ticket.queue)
        else revisions.oldest(lanes, count)
    )


def take(context: Context, queued: revisions.Pair, process: Process, ticket: Ticket) -> bool:
    attempt = TASK_QUEUE.parse(queued[1])
    task = _scheduled(context, attempt)
    context.txn.delete(queued[0])
    context.txn.delete(_pointer_key(task))
    _signal_change(task)
    return _assign(task, attempt, process, ticket)


def rematch(context: Context) -> None:
    """Gives the tenant's waiting tickets the attempts that a pause has kept from them, after this transaction."""
    context.effects.append(QueueChanged(b""))
    for prefix in keys.TICKET + keys.text(context.tenant), task_sets.all_lines(context.tenant):
        context.send(_on_rematch, RemainingKeys(start=prefix, stop=keys.after(prefix)))


@messages.on("RematchTickets", RemainingKeys)
def _on_rematch(context: Context, left: RemainingKeys) -> None:
    """Serves the next ticket, or else skips its whole line."""
    if (first := context.txn.first(left.start, left.stop)) is None:
        return
    waiting, following = TICKETS.parse(first[1]), first[0][: -POSITION.size] + POSITION.pack(context.index + 1, 0)
    process, ticket = Process(waiting.node, waiting.nonce), waiting.ticket
    is_lost = ticket.shared.worker and not presence.is_known(context, ticket.shared.worker)
    if is_lost:
        following = first[0] + b"\0"
    elif found := _attempts_for(context, ticket, 1):
        if take(context, found[0], process, ticket):
            withdraw(context, process, TicketRef(stream=ticket.stream, number=ticket.number))
        following = first[0]
    context.send(_on_rematch, RemainingKeys(start=following, stop=left.stop))


def remove(task: Task) -> None:
    """Removes the attempt of a cancelled or parked TaskRun from the queue, if it is there."""
    forget(task)
    task.context.txn.delete(_pointer_key(task))


def take_out(task: Task) -> AttemptRef:
    """Removes a queued attempt, and returns it for `offer_at`."""
    txn = task.context.txn
    attempt = TASK_QUEUE.parse(txn.get(txn.get(_pointer_key(task)) or b"") or b"")
    assert attempt.place, "a scheduled attempt is in no queue"
    remove(task)
    return attempt


def forget(task: Task) -> None:
    """Removes the attempt of a TaskRun that is being deleted from the queue, if it is there.

    The pointer stays until the WfRun's deletion reaches it. Deleting it here would move the boundaries of the later
    batches, which must be the same in every release.
    """
    txn = task.context.txn
    queue_key = txn.get(_pointer_key(task))
    if queue_key is not None:
        txn.delete(queue_key)
        _signal_change(task)


def withdraw(context: Context, process: Process, ticket: TicketRef) -> None:
    """Removes a waiting ticket. Does nothing if it has already been assigned or dropped."""
    if (queue_key := tickets.remove(context, process, ticket)) is not None:
        presence.on_ticket_removed(context, queue_key, has_left=True)


def withdraw_all(context: Context, process: Process) -> None:
    """Removes all waiting tickets of the process."""
    prefix = keys.of_process(keys.TICKET_PLACE, *process)
    for key, queue_key in list(context.txn.scan(prefix, keys.after(prefix))):
        context.txn.delete(queue_key)
        context.txn.delete(key)
        presence.on_ticket_removed(context, queue_key)


def drop_all(context: Context) -> None:
    """Removes all waiting tickets. In a new term, nodes submit those of their open streams again."""
    for table in (keys.TICKET, keys.TICKET_PLACE):
        for key, _ in list(context.txn.scan(table, keys.after(table))):
            context.txn.delete(key)
    presence.on_all_tickets_removed(context)


def recall_unread(context: Context) -> None:
    """Makes nodes submit their shared tickets again, if those came before this partition's version could read them."""
    waiting = (TICKETS.parse(raw) for _, raw in context.txn.scan(keys.TICKET, keys.after(keys.TICKET)))
    processes = {Process(each.node, each.nonce) for each in waiting if not each.ticket.task_def}
    context.effects += map(ProcessLost, sorted(processes))


def confirm_delivery(context: Context, process: Process, delivered: Iterable[TicketRef]) -> None:
    """Deletes the tickets' assignments, because their node has written the tasks to the workers' streams."""
    assigned = keys.of_process(keys.ASSIGNED, *process)
    for ticket in delivered:
        context.txn.delete(assigned + tickets.ID.pack(ticket.stream, ticket.number))


def requeue(context: Context, process: Process, ticket: TicketRef) -> AttemptRef | None:
    """Undoes an assignment that no worker has seen. The same attempt is offered again at its old position.

    A superseded attempt is returned instead, and the caller must end it.
    """
    attempt = pop_assignment(context, process, ticket)
    if attempt is None or (task := running(context, attempt)) is None:
        return None
    if task.attempt.is_superseded:
        return attempt
    _unassign(task, attempt)
    return None


def _unassign(task: Task, attempt: AttemptRef) -> None:
    task.stop_timeout()
    if task.task_run.cancelled:
        task.drop()
        return
    for field in ("start_time", "task_worker_id", "task_worker_version", "is_lost"):
        task.attempt.ClearField(field)
    has_permits = task.set_started(False)
    if parking.park(task) or (task.task_run.permits and parking.park_for_queue(task)):
        return
    if has_permits or task.require_permits():
        task.set_status(TASK_SCHEDULED)
        offer_at(task, attempt)
    task.save()


def drop_stale_assignments(context: Context, process: Process) -> None:
    """Deletes the process's assignments whose attempts are no longer running.

    A process that skipped entries by installing a snapshot never sees these assignments, so it never confirms them.
    """
    for key, assigned in _assignments(context, process):
        if running(context, assigned) is None:
            context.txn.delete(key)


def pop_assignment(context: Context, process: Process, ticket: TicketRef) -> AttemptRef | None:
    """Deletes and returns the ticket's assignment, if it is unconfirmed."""
    key = _assignment_key(process, ticket)
    raw = context.txn.get(key)
    if raw is None:
        return None
    context.txn.delete(key)
    return ASSIGNED.parse(raw)


def pop_moved(context: Context, process: Process, chosen: Collection[TicketRef]) -> list[AttemptRef]:
    """Deletes and returns the assignments whose attempts a split has moved: of these tickets, or of all if none."""
    if context.routing is routing.SINGLE:
        return []
    named, moved = {_assignment_key(process, ticket) for ticket in chosen}, []
    for key, assigned in _assignments(context, process):
        slot = slots.of_wf_run(assigned.tenant, assigned.task_run_id.wf_run_id)
        if (key in named or not named) and not routing.owns(context.txn, slot):
            context.txn.delete(key)
            moved.append(assigned)
    return moved


def pop_assignments(context: Context, process: Process) -> list[AttemptRef]:
    """Deletes and returns all unconfirmed assignments of the process."""
    found = _assignments(context, process)
    for key, _ in found:
        context.txn.delete(key)
    return [assigned for _, assigned in found]


def running(context: Context, assigned: AttemptRef) -> Task | None:
    """Returns the task if the assigned attempt is still running. Switches the context to the attempt's tenant."""
    context.enter(assigned.tenant)
    task = task_runs.find(context, assigned.task_run_id)
    return task if task is not None and task.runs_as(assigned) else None


def undelivered(context: Context, process: Process) -> list[Delivery]:
    """Returns a Delivery for each running attempt that is assigned to the process and not confirmed."""
    found = []
    for key, attempt in _assignments(context, process):
        task = running(context, attempt)
        if task is not None:
            stream, number = tickets.ID.unpack(key[-tickets.ID.size :])
            found.append(_delivery(task, process, stream, number))
    return found


def offer_at(task: Task, attempt: AttemptRef) -> None:
    """Like `offer`, for an attempt that has its place in line."""
    context, queue = task.context, task.task_run.queue
    name, lane = queue_name(task.task_def, queue), revisions.lane_of(context.txn, task.task_run)
    prefix = queue_prefix(keys.TASK_QUEUE, context.tenant, name)
    # Jobs often come in bursts, and no ticket waits while their lane has a backlog.
    has_backlog = lane.is_job and context.txn.first(*lane.span(prefix)) is not None
    found = None if has_backlog else _oldest_ticket(task, name, lane)
    if found is None or queue_pauses.is_paused(context, task.task_def, queue):
        key = prefix + lane.key_part + attempt.place
        context.txn.put(key, attempt.SerializeToString(deterministic=True))
        context.txn.put(_pointer_key(task), key)
        context.effects.append(QueueChanged(prefix))
        is_fresh = task.attempt.schedule_time == task.task_run.scheduled_at
        task.task_run.is_fresh = is_fresh and version.CALL_STATES.is_active(context.txn)
        return
    waiting = TICKETS.parse(found[1])
    if _assign(task, attempt, (waiting.node, waiting.nonce), waiting.ticket):
        context.txn.write(tickets.without_first(found[0], waiting))


def _oldest_ticket(task: Task, name: str, lane: revisions.Lane) -> revisions.Pair | None:
    context = task.context
    prefix = queue_prefix(keys.TICKET, context.tenant, name)
    found = context.txn.first(prefix + revisions.key_part(lane.revision), keys.after(prefix))
    if found is not None and lane.is_job:  # If the lowest revision is incompatible, so are all others.
        revision = revisions.lane_in(prefix, found[0]).revision
        found = found if revisions.serves(context, task.task_def, revision, lane) else None
    for shared in task_sets.first_tickets(context, task.task_def, task.task_run.queue, lane):
        if found is None or shared[0][-POSITION.size :] < found[0][-POSITION.size :]:
            found = shared
    return found


def _assign(task: Task, assigned: AttemptRef, process: tuple[str, bytes], ticket: Ticket) -> bool:
    """Starts the attempt and returns True, unless the ticket's worker cannot read the call."""
    attempt, context = task.attempt, task.context
    if not (ticket.HasField("shared") or ticket.reads_large_calls) and task.has_large_values:
        if (size := history.arguments_bytes(task.task_run)) > limits.ORDINARY_ARGUMENTS_BYTES_MAX:
            _refuse(task, ticket, size)
            return False
    (node, nonce), stream, number = process, ticket.stream, ticket.number
    late_timers.before_attempt(context, task.task_run.id.wf_run_id)
    task.set_status(TASK_RUNNING)
    set_timestamp(attempt.start_time, context.now_ms)
    waited_ms = context.now_ms - milliseconds(attempt.schedule_time)
    counters.task_run_changed(context, task.task_def, "taskattempt_scheduled_to_running", waited_ms)
    attempt.task_worker_id = ticket.worker_id
    if ticket.HasField("worker_version"):
        attempt.task_worker_version = ticket.worker_version
    if ticket.HasField("shared"):
        task.supervise(ticket.shared.worker)
    elif ticket.is_leased:
        attempt.lease_end_ms = context.now_ms + limits.LEASE_MS
    task.start_timeout(assigned)
    task.set_started(True)
    task.save()
    key = keys.of_process(keys.ASSIGNED, node, nonce) + tickets.ID.pack(stream, number)
    context.txn.put(key, assigned.SerializeToString(deterministic=True))
    context.effects.append(_delivery(task, process, stream, number))
    return True


def _refuse(task: Task, ticket: Ticket, size: int) -> None:
    """Delivering the call would break the worker's stream, and every retry would break it again."""
    task.attempt.error.is_too_large = True
    task.drop(
        f"the arguments have {size:,} bytes, and the worker {ticket.worker_id} reads at most "
        f"{limits.ORDINARY_ARGUMENTS_BYTES_MAX:,}. Pass less, or serve the task with Konik's worker or over plain JSON",
        TASK_INPUT_VAR_SUB_ERROR,
    )
    if task.number:
        task_runs.review_incident(task.context, task.task_run.id)


def _delivery(task: Task, process: tuple[str, bytes], stream: int, number: int) -> Delivery:
    txn, (node, nonce) = task.context.txn, process
    secret, active = signatures.secret(txn), version.active(txn)
    signs_attempt = version.ATTEMPT_TOKENS.is_in(active)
    permits = len(task.task_run.permits) if version.TASK_PERMITS.is_in(active) else 0
    backoff_ms = retry_policy.backoff_ms(task, task.number) if task.task_run.expiry_ms else 0
    retries = version.SHARED_POLLS.is_in(active), retry_policy.class_names(task), backoff_ms
    keeps_classes = version.KEPT_CLASSES.is_in(active) and keeps_classes_of(task.context, task.plan, task.key)
    is_plain = revisions.wants_plain_result(task.context, task.task_def, task.task_run.task_def_revision)
    details = secret, signs_attempt, permits, *retries, keeps_classes, is_plain
    delivery = Delivery(node, nonce, stream, number, task.number, task.task_run, task.key, *details)
    if task.has_guest_link:
        return delivery._replace(public_url=(txn.get(PUBLIC_URL_KEY) or b"").decode())
    return delivery


def keeps_classes_of(context: Context, plan: Plan | None, key: bytes) -> bool:
    """Takes a TaskRun's key. A job has no language version, so the version in which it has started decides."""
    if plan is None or not plan.is_task:
        return plan is not None and plan.keeps_classes
    stored = context.txn.get(key[: keys.end_of_wf_run(key)] + keys.PART_WF_RUN)  # A new job is not stored yet.
    return stored is None or version.KEPT_CLASSES.is_in(WfRun.FromString(stored).machine_version)


def _signal_change(task: Task) -> None:
    name = queue_name(task.task_def, task.task_run.queue)
    task.context.effects.append(QueueChanged(queue_prefix(keys.TASK_QUEUE, task.context.tenant, name)))


def _scheduled(context: Context, attempt: AttemptRef) -> Task:
    task = task_runs.find(context, attempt.task_run_id)
    if task is None or task.task_run.status != TASK_SCHEDULED or attempt.attempt_number != task.number:
        raise AssertionError(f"the queue holds attempt {attempt.attempt_number} of a TaskRun that is not scheduled")
    return task


def _assignments(context: Context, process: Process) -> list[tuple[bytes, AttemptRef]]:
    prefix = keys.of_process(keys.ASSIGNED, *process)
    return [(key, ASSIGNED.parse(raw)) for key, raw in context.txn.scan(prefix, keys.after(prefix))]


def _pointer_key(task: Task) -> bytes:
    """Returns the key under which a WfRun stores the queue key of its waiting attempt."""
    part = keys.end_of_wf_run(task.key)
    return task.key[:part] + keys.PART_QUEUED_TASK + task.key[part + 1 :]


def _next_position(context: Context) -> bytes:
    """Returns a position that sorts after every existing one, in any queue."""
    return POSITION.pack(context.index, context.next_number())


def _assignment_key(process: Process, ticket: TicketRef) -> bytes:
    return keys.of_process(keys.ASSIGNED, *process) + tickets.ID.pack(ticket.stream, ticket.number)
