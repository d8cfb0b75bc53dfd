"""The keys and signatures that the calls of one WfSpec to one queue share, and the search for a waiting worker."""

from itertools import islice

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import TASK_METRIC, TASK_RUNNING, TASK_SUCCESS
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine.context import Context
from konik.statemachine.entry import QueueChanged
from konik.statemachine.indexing import call_lists, indexes
from konik.statemachine.meta import signatures as signing
from konik.statemachine.runs.tasks import presence, queue_pauses, revisions, task_sets
from konik.statemachine.runs.tasks.revisions import Pair
from konik.statemachine.runs.tasks.task_sets import LINES_COMPARED_MAX, POSITION
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import wf_spec_key
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.links import linked


class CallRoute:
    def __init__(self, context: Context, wf_spec_id: bytes, task: str, revision: int, permits: int, queue: str) -> None:
        """The arguments are as a TaskRun stores them, except that `permits` is their number."""
        tenant = context.tenant
        plan = context.plan(wf_spec_key(tenant, WfSpecId.FromString(wf_spec_id)))
        signatures = revisions.signatures(context, task)
        assert plan is not None, "the WfSpec of a TaskRun is gone"
        if signatures is None:
            raise Declined("deleted definition")
        if signatures.may_get_new_members(revision):
            raise Declined("new members")
        self.plan, self.task, self.queue, self.signature = plan, task, queue, signatures.of(revision)
        self.wants_plain_result = signatures.wants_plain_result(revision)
        self.declared_result = plan.programs.typed.declared_result(task)
        self.secret = signing.secret(context.txn)
        """Signs the calls' tokens. It never changes once it is not empty."""
        self.subject = tenant, TASK_METRIC, task
        self.supervised = presence.attempts_of(tenant, b"") if plan.semantics.supervises_attempts else None
        """The prefix of all workers' lists of attempts, if these calls are listed there."""

        self.any_status = indexes.task_runs(tenant, task)
        self.running = indexes.task_runs(tenant, task, TASK_RUNNING)
        self.succeeded = indexes.task_runs(tenant, task, TASK_SUCCESS)
        names = tenant, task, queue or call_lists.DEFAULT_QUEUE, plan.name
        self.fresh_calls = call_lists.group(*names, OpenCall.QUEUED, revision, bool(permits), True)
        self.running_calls = call_lists.group(*names, OpenCall.RUNNING, revision, bool(permits), False)
        self.permits = permits
        self.limited_count = keys.COUNT + call_lists.group(*names, OpenCall.LIMITED, revision, True, False)

        name, lane = task_sets.queue_name(task, queue), revisions.Lane(revision or revisions.FIRST, plan.is_task)
        self.changed = QueueChanged(task_sets.queue_prefix(keys.TASK_QUEUE, tenant, name))
        self.attempts = lane.span(self.changed.prefix)
        self._lane, self._is_paused = lane, queue_pauses.is_paused(context, task, queue)
        self._tickets = task_sets.queue_prefix(keys.TICKET, tenant, name)
        self._own_tickets = self._tickets + revisions.key_part(revision), keys.after(self._tickets)
        sets = task_sets.first_sets(context, task, queue)
        if len(sets) > LINES_COMPARED_MAX:
            raise Declined("many task sets")
        self._sets = list(task_sets.able_to_serve(context, task, sets, lane))

    def oldest_ticket(self, context: Context) -> Pair | None:
        """Returns the ticket that `queue.offer_at` would give a new attempt, or None if it would enqueue that."""
        txn, is_job = context.txn, self._lane.is_job
        if self._is_paused or (is_job and txn.first(*self.attempts) is not None):
            return None
        found = txn.first(*self._own_tickets)
        if found is not None and is_job:
            revision = revisions.lane_in(self._tickets, found[0]).revision
            found = found if revisions.serves(context, self.task, revision, self._lane) else None
        if self._sets and (is_job or txn.first(*self.attempts) is None):
            for shared in islice(task_sets.heads_of_lines(txn, self._sets), LINES_COMPARED_MAX):
                if found is None or shared[0][-POSITION.size :] < found[0][-POSITION.size :]:
                    found = shared
        return found


def of(context: Context, task_run: TaskRun) -> CallRoute:
    spec, task = task_run.source.wf_spec_id.SerializeToString(), task_run.task_def_id.name
    return linked(context, CallRoute, spec, task, task_run.task_def_revision, len(task_run.permits), task_run.queue)
