"""Internal commands that cluster nodes send: configuration, workers' tickets, and the loss of a node.

`runs/tasks/queue.py` explains tickets.
"""

from collections.abc import Collection

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.founding_pb2 import Founding
from konik.api.pb.internal_pb2 import (
    AttemptRef,
    ConfigureCluster,
    CountQuotaUse,
    ExpireResults,
    ForgetNode,
    LoseNode,
    LostAttempt,
    OfferTickets,
    RaiseVersion,
    ReconcileAttempts,
    ReturnAttempts,
    SetRandomSecret,
    TicketRef,
    Timer,
    WithdrawTickets,
)
from konik.statemachine import dedup, messages, meta, version
from konik.statemachine.commands.definitions import limit_defs
from konik.statemachine.context import Context
from konik.statemachine.dedup import ledger
from konik.statemachine.entry import Process, ProcessLost, Reconciliation
from konik.statemachine.limits import ENDED_PROCESS_KEPT_MS
from konik.statemachine.meta import signatures
from konik.statemachine.metrics import counters
from konik.statemachine.partitions import backup_records, restores
from konik.statemachine.registry import internal
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import ids, sibling_backfill
from konik.statemachine.runs.bulk_jobs import queue as job_queue
from konik.statemachine.runs.events import failed_deliveries
from konik.statemachine.runs.incidents import backfill as incident_backfill
from konik.statemachine.runs.queues import backfill as call_backfill
from konik.statemachine.runs.tasks import attempts, queue
from konik.statemachine.storage import keys
from konik.statemachine.timing import timers
from konik.statemachine.version import index_backfill


@internal("konik.ConfigureCluster", ConfigureCluster)
def configure_cluster(context: Context, request: ConfigureCluster) -> Empty:
    context.txn.put(meta.MEMBERS_KEY, request.SerializeToString(deterministic=True))
    if request.public_url:
        context.txn.put(meta.PUBLIC_URL_KEY, request.public_url.encode())
    if request.random_run_ids:
        context.txn.put(meta.RANDOM_RUN_IDS_KEY, b"")
    elif ids.are_random(context.txn):
        context.txn.delete(meta.RANDOM_RUN_IDS_KEY)
    return Empty()


@internal("konik.RaiseVersion", RaiseVersion)
def raise_version(context: Context, request: RaiseVersion) -> Empty:
    """Activates a version. The version never decreases, because the state may already depend on the later one."""
    version.check(request.version, context.release.known, "the log")
    if request.version <= version.active(context.txn):
        return Empty()
    before = version.active(context.txn)
    context.txn.put(version.KEY, keys.number(request.version))
    try:
        _begin_changes(context, before)
    finally:
        context.plans.clear()  # A plan has the analyses of the version under which it was cached.
    return Empty()


def _begin_changes(context: Context, before: int) -> None:
    for letter, index in sorted(context.release.indexes.items()):
        if index.since.is_active(context.txn) and not index.since.is_in(before):
            index_backfill.begin(context, letter)
    if version.INCIDENTS.is_active(context.txn) and not version.INCIDENTS.is_in(before):
        incident_backfill.begin(context)
    if version.SHARED_POLLS.is_active(context.txn) and not version.SHARED_POLLS.is_in(before):
        queue.recall_unread(context)
    if version.CALL_STATES.is_active(context.txn) and not version.CALL_STATES.is_in(before):
        call_backfill.begin(context)
    if version.EARLIER_SIBLINGS.is_active(context.txn) and not version.EARLIER_SIBLINGS.is_in(before):
        sibling_backfill.begin(context)
    if version.ERASED_KEYS.is_active(context.txn) and not version.ERASED_KEYS.is_in(before):
        failed_deliveries.list_earlier(context)
    if not version.JOB_QUEUES.is_in(before):
        job_queue.restart_all(context)
    if version.PARTIAL_PAUSES.is_active(context.txn) and not version.PAUSED_LIMITS.is_in(before):
        limit_defs.keep_partial_pauses(context)
    if version.COMMAND_LEDGER.is_active(context.txn) and not version.COMMAND_LEDGER.is_in(before):
        ledger.begin(context.txn)


@internal("konik.SetRandomSecret", SetRandomSecret, since=version.RANDOM_IDS)
def set_random_secret(context: Context, request: SetRandomSecret) -> Empty:
    if len(request.secret) != meta.SECRET_BYTES:
        raise invalid(f"the secret has {len(request.secret)} bytes instead of {meta.SECRET_BYTES}")
    signatures.keep_secret(context.txn)
    context.txn.put(meta.SECRET_KEY, request.secret)
    return Empty()


@internal("konik.RecordFounding", Founding, since=version.FOUNDINGS)
def record_founding(context: Context, request: Founding) -> Empty:
    """Keeps the first founding of each name. A restore and a recovery need a new name, so each gets a new one."""
    stored = meta.founding(context.txn)
    if request.name != stored.name:
        origin = Founding.RESTORED if stored.id else request.origin
        founding = Founding(id=request.id, name=request.name, origin=origin, predecessor=stored.id)
        context.txn.put(meta.FOUNDING_KEY, founding.SerializeToString(deterministic=True))
        context.txn.delete(backup_records.KEY)  # The predecessor's backups do not protect this cluster.
    return Empty()


@internal("konik.CountQuotaUse", CountQuotaUse)
def count_quota_use(context: Context, request: CountQuotaUse) -> Empty:
    for use in request.uses:
        counters.quota_used(context, use)
    return Empty()


@internal("konik.OfferTickets", OfferTickets)
def offer_tickets(context: Context, request: OfferTickets) -> Empty:
    submit_tickets(context, request, queue.take)
    return Empty()


def submit_tickets(context: Context, request: OfferTickets, take: queue.Take) -> None:
    """Confirms deliveries and submits new tickets.

    Tickets of an earlier term are ignored. Their node submits them again when it learns of the new term. A paused
    partition ignores tickets in the same way, until it is resumed.
    """
    process = Process(request.node, request.nonce)
    queue.confirm_delivery(context, process, request.delivered[:])  # Lists are faster to iterate.
    if request.term == meta.term(context.txn):
        tickets = request.tickets[:]
        if request.task_sets:
            queue.connect(context, process, [each for each in tickets if each.is_connection], request.task_sets)
            tickets = [each for each in tickets if not each.is_connection]
        if not restores.is_paused(context.txn):
            queue.poll(context, process, tickets, take)


@internal("konik.WithdrawTickets", WithdrawTickets)
def withdraw_tickets(context: Context, request: WithdrawTickets) -> Empty:
    """Withdraws tickets whose requests are gone. An empty list withdraws all tickets of the process."""
    process = Process(request.node, request.nonce)
    if not request.tickets:
        queue.withdraw_all(context, process)
        _replace_moved(context, process, ())
        queue.drop_stale_assignments(context, process)
    for ticket in request.tickets:
        queue.withdraw(context, process, ticket)
    return Empty()


@internal("konik.ReturnAttempts", ReturnAttempts)
def return_attempts(context: Context, request: ReturnAttempts) -> Empty:
    """Offers attempts that no worker has seen again, each at its old position in the queue."""
    if request.tickets:
        _replace_moved(context, Process(request.node, request.nonce), request.tickets)
    for ticket in request.tickets:
        if (superseded := queue.requeue(context, Process(request.node, request.nonce), ticket)) is not None:
            _replace(context, superseded, request.node)
    return Empty()


@internal("konik.LoseAttempts", ReturnAttempts, since=version.LOST_ATTEMPTS)
def lose_attempts(context: Context, request: ReturnAttempts) -> Empty:
    """Replaces attempts that the node has passed to a gateway, which was lost before it confirmed their delivery."""
    for ticket in request.tickets:
        assigned = queue.pop_assignment(context, Process(request.node, request.nonce), ticket)
        if assigned is not None:
            _replace(context, assigned, request.node)
    return Empty()


@internal("konik.ReconcileAttempts", ReconcileAttempts, since=version.DISOWNED_ATTEMPTS)
def reconcile_attempts(context: Context, request: ReconcileAttempts) -> Empty:
    """Makes every node ask the worker. The state does not list its attempts that have no supervision."""
    context.effects.append(Reconciliation(request.tenant, request.worker, tuple(request.attempts)))
    return Empty()


@internal("konik.LoseNode", LoseNode)
def lose_node(context: Context, request: LoseNode) -> Empty:
    """Drops the tickets of an unreachable process, and replaces the attempts that it has not delivered.

    Its session is kept. If it becomes reachable again, its callers get their results and it submits its tickets again.
    """
    _lose(context, Process(request.node, request.nonce))
    return Empty()


@internal("konik.ForgetNode", ForgetNode)
def forget_node(context: Context, request: ForgetNode) -> Empty:
    """Like `lose_node`, for a process that has ended. Also deletes its results and rejects its late commands."""
    process = Process(request.node, request.nonce)
    dedup.end_session(context.txn, process)
    owner = keys.of_process(keys.ENDED_SESSION, *process)
    timers.start(context, context.now_ms + ENDED_PROCESS_KEPT_MS, owner, Timer(ended_process=request))
    _lose(context, process)
    return Empty()


@internal("konik.ExpireResults", ExpireResults, since=version.EXPIRING_RESULTS)
def expire_results(context: Context, request: ExpireResults) -> Empty:
    dedup.expire_results(context.txn, Process(request.node, request.nonce), request.last_number)
    return Empty()


@timers.on("ended_process")
def _on_tombstone_expired(context: Context, ended: ForgetNode, created_ms: int) -> None:
    dedup.forget_ended(context.txn, Process(ended.node, ended.nonce))


def _lose(context: Context, process: Process) -> None:
    context.effects.append(ProcessLost(process))
    queue.withdraw_all(context, process)
    for assigned in queue.pop_assignments(context, process):
        _replace(context, assigned, process.node)


def _replace(context: Context, assigned: AttemptRef, node: str) -> None:
    context.enter(assigned.tenant)
    context.send(_on_attempt_lost, LostAttempt(attempt=assigned, node=node))


def _replace_moved(context: Context, process: Process, tickets: Collection[TicketRef]) -> None:
    """Tells the new partition of undelivered attempts that were assigned here before a split moved them."""
    for assigned in queue.pop_moved(context, process, tickets):
        _replace(context, assigned, process.node)


@messages.on("TryLostAttemptAgain", LostAttempt)
def _on_attempt_lost(context: Context, lost: LostAttempt) -> None:
    task = queue.running(context, lost.attempt)
    if task is not None:
        attempts.replace_lost(task, f"node {lost.node} was lost before it handed the task to the worker")
        task.save()
