"""What a run does with a grant: it queues the attempt, wakes the thread, or gives the permit back."""

from itertools import islice

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.internal_pb2 import PermitGrant
from konik.api.pb.limits_pb2 import Claim
from konik.api.pb.permits_pb2 import Permit
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.runs import dispatch, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.permits import claims, protocol
from konik.statemachine.runs.tasks import attempts, blocks, queue, task_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys


def _on_failed(context: Context, grant: PermitGrant, reason: str) -> None:
    """The grant is not repeated, so the run would wait forever."""
    dispatch.fail(context, claims.owner_of(grant.permit).wf_run_id, reason)


@protocol.GRANT.on_receipt(otherwise=_on_failed)
def _on_grant(context: Context, grant: PermitGrant) -> None:
    """A grant of a permit that is not granted says how it waits, and asks whether the run still wants it."""
    if grant.permit.block:
        blocks.on_grant(context, grant.permit)
        return
    owner = claims.owner_of(grant.permit)
    claim = claims.find(context, owner) or Claim()
    known = claim.placeholders if grant.permit.is_placeholder else claim.permits
    permit = next((each for each in known if each.id == grant.permit.id), None)
    if permit is None or (run := wf_runs.find(context, owner.wf_run_id)) is None:
        claims.give_back(context, grant.permit)
    elif grant.permit.is_granted and not permit.is_granted:
        claims.on_granted(context, owner, claim, permit, grant.permit)
        if isinstance(owner, TaskRunId):
            task = task_runs.find(context, owner)
            assert task is not None, "a claim without its TaskRun"
            attempts.schedule_or_park(task)
            task.save()
        else:
            _on_granted_to_thread(run, owner, claim, permit)
    elif not permit.is_granted and not permit.is_placeholder:
        claims.on_waiting(context, owner, claim, permit, grant.permit.joint.wait)


@protocol.RECLAIM.on_receipt()
def _on_reclaim(context: Context, grant: PermitGrant) -> None:
    """An attempt that no worker has got gives its permits back, and asks for them again."""
    id = grant.permit.task
    task, claim = task_runs.find(context, id), claims.find(context, id) or Claim()
    # A worker may have got the attempt since the key sent this message, and then the permit is in use.
    if task is None or task.task_run.status == TASK_RUNNING or wf_runs.find(context, id.wf_run_id) is None:
        return
    if any(each.id == grant.permit.id for each in claim.permits):
        queue.remove(task)
        task.release_permits()
        task.attempt.ClearField("schedule_time")
        attempts.schedule_or_park(task)
        task.save()


def _on_granted_to_thread(run: Run, id: NodeRunId, claim: Claim, permit: Permit) -> None:
    """A paused thread would keep others waiting, so it asks again when it resumes."""
    context, thread = run.context, run.active_thread(id.thread_run_number)
    if thread is None or thread.status in TERMINAL:
        claims.release(context, id)
    elif engine_of(run.plan).pausing_thread(run, thread) is not None:
        claims.give_back(context, permit)
        claims.withdraw(context, claim)
    elif claims.require(context, id, claim.permits):
        wf_runs.wake_thread(context, id)
        if run.may_lack_permits:
            context.send(_on_wake_dependents, id)


def add_dependent(run: Run, thread: int, dependent: NodeRunId) -> None:
    """Wakes a branch or a child workflow when this thread above it has its permits."""
    name = keys.rare_text(keys.wf_run_text(dependent.wf_run_id)) + keys.number(dependent.thread_run_number)
    run.context.txn.put(_dependents(run.prefix, thread) + name, dependent.SerializeToString(deterministic=True))


def _dependents(run: bytes, thread: int) -> bytes:
    return run + keys.PART_CLAIM_DEPENDENT + keys.number(thread)


@messages.on("WakeClaimDependents", NodeRunId)
def _on_wake_dependents(context: Context, id: NodeRunId) -> None:
    prefix = _dependents(keys.wf_run(context.tenant, id.wf_run_id), id.thread_run_number)
    found = list(islice(context.txn.scan(prefix, keys.after(prefix)), limits.WOKEN_PER_TRANSACTION_MAX))
    for key, dependent in found:
        context.txn.delete(key)
        wf_runs.wake_thread(context, NodeRunId.FromString(dependent))
    if len(found) == limits.WOKEN_PER_TRANSACTION_MAX:
        context.send(_on_wake_dependents, id)
