"""The command, and the batches that continue it.

Nothing is removed until every descendant has been checked. The command checks a batch of them, and its caller repeats
it for the next. Then the run is marked, and the cluster continues alone. A descendant that has been rescued since its
check stops the batches until it has finished.
"""

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import ErasedFamily, ErasureWork
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.runs_pb2 import EraseWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, ERASE
from konik.api.pb.wf_run_pb2 import Erasure
from konik.statemachine import limits, version
from konik.statemachine.commands.erasure import copies, event_keys, families, parts
from konik.statemachine.commands.erasure.fields import strip
from konik.statemachine.context import Context
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import run_actions, wf_runs
from konik.statemachine.runs.incidents import compensations
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.timing import batches
from konik.statemachine.values import work


@command("EraseWfRun", EraseWfRunRequest, (ACL_WORKFLOW, ERASE), "wf_run_id", since=version.ERASURE)
def erase_wf_run(context: Context, request: EraseWfRunRequest) -> Erasure:
    """Starts the erasure, or returns how far it is. Raises NOT_FOUND or FAILED_PRECONDITION."""
    run = wf_runs.require(context, request.wf_run_id, or_erased=True)
    if not run.wf_run.HasField("erasure") and _check_batch(run):
        erasure = Erasure(caller=context.principal)
        set_timestamp(erasure.time, context.now_ms)
        _mark(run, erasure, RunAction())
        _on_batch_due.receive(context, ErasureWork(wf_run_id=run.wf_run.id, erasure=erasure))
    return run.wf_run.erasure


def _check_batch(run: Run) -> bool:
    """Checks the ancestors and the next descendants, and returns whether they were the last."""
    context, cursor = run.context, run.prefix + keys.PART_ERASURE_CHECK
    for id in families.lineage(run.wf_run.id):
        if (ancestor := wf_runs.find(context, id)) is not None:
            _require_finished(ancestor)
    for key, member in families.members(context, run.wf_run.id, context.txn.get(cursor) or b""):
        if context.has_spent_slice():
            context.txn.put(cursor, key)
            return False
        _spend(context, 0 if member is None else member.wf_run.ByteSize())
        if member is not None:
            _require_finished(member)
    return True


def _require_finished(run: Run) -> None:
    id = keys.wf_run_text(run.wf_run.id)
    if run.wf_run.status not in TERMINAL:
        raise failed_precondition(f"WfRun {id} has not finished. Wait for it, or abort it, and erase again")
    if compensations.is_owed(run):
        raise failed_precondition(
            f"WfRun {id} has a failed compensation, which needs its values. Rescue or dismiss that first: "
            f"see `konik incidents {run.wf_run.wf_spec_id.name}`"
        )


def _mark(run: Run, erasure: Erasure, origin: RunAction) -> None:
    """From here on the run gets no further value, because `wf_runs.find` no longer returns it."""
    strip(run.wf_run)
    run.wf_run.erasure.CopyFrom(erasure)
    run.context.reindex(run.prefix + keys.PART_WF_RUN)
    origin.caller = erasure.caller
    run_actions.record(run, RunAction.ERASED, origin)
    event_keys.on_run_erased(run)
    run.wake_callers()


@batches.on("EraseWfRunBatch", ErasureWork)
def _on_batch_due(context: Context, batch: ErasureWork) -> None:
    """The cursor is not stored in the run, so the descendants are also erased if the run is deleted meanwhile."""
    if (begin := _erase_batch(context, batch)) is not None:
        batch.begin = begin
        batches.send(context, _on_batch_due, batch)
    else:
        context.send(copies.on_family_erased, ErasedFamily(wf_run_id=batch.wf_run_id))
        if (run := wf_runs.find(context, batch.wf_run_id, or_erased=True)) and run.wf_run.erasure == batch.erasure:
            _complete(run)
    copies.hide_from_feed(context)


def _erase_batch(context: Context, batch: ErasureWork) -> bytes | None:
    """Returns the key at which the next batch begins, or None after the last."""
    root = keys.wf_run(context.tenant, batch.wf_run_id)
    for begin, run in families.members(context, batch.wf_run_id, batch.begin):
        if context.has_spent_slice():
            return begin
        _spend(context, 0 if run is None else run.wf_run.ByteSize())
        if run is None or run.wf_run.erasure.is_complete:
            continue
        if not run.wf_run.HasField("erasure"):
            if run.prefix == root or milliseconds(run.wf_run.start_time) > milliseconds(batch.erasure.time):
                continue  # A new run has taken the id.
            _require_finished(run)
            _mark(run, batch.erasure, RunAction(via=RunAction.PARENT, via_id=keys.wf_run_text(batch.wf_run_id)))
        while (found := context.first(begin, keys.after(run.prefix))) is not None:
            if context.has_spent_slice():
                return begin
            _spend(context, len(found[1]))
            parts.erase(run, *found)
            begin = found[0] + b"\0"
        if run.prefix != root:
            _complete(run)
    return None


def _complete(run: Run) -> None:
    run.wf_run.erasure.is_complete = True
    run.save()
    if run.wf_run.is_overdue_for_deletion:  # Only its incident has kept it.
        run.context.send(wf_runs.DELETE_WITH_CHILDREN, NodeRunId(wf_run_id=run.wf_run.id))


def _spend(context: Context, size: int) -> None:
    context.spend(limits.WORK_PER_ERASED_KEY + size // work.STORED_BYTES_PER_UNIT)
