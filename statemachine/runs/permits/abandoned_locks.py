"""The locks that a run has abandoned by failing. Their keys remember it for a rescue, until it is erased or deleted."""

from konik.api.pb.internal_pb2 import AbandonedLock
from konik.api.pb.permits_pb2 import LimitId
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs.permits.limit_keys import Key
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import limit_home


def note(run: Run, limit: LimitId) -> None:
    context = run.context
    if version.ERASURE.is_active(context.txn):
        row = AbandonedLock(limit=limit, wf_run_id=run.wf_run.id).SerializeToString(deterministic=True)
        context.txn.put(run.prefix + keys.PART_ABANDONED_LOCK + limit_home(context.tenant, limit), row)


def release(context: Context, row: bytes) -> None:
    context.send(_on_released, AbandonedLock.FromString(row))


@messages.on("ForgetAbandonedLock", AbandonedLock)
def _on_released(context: Context, lock: AbandonedLock) -> None:
    key = Key(context, lock.limit)
    if key.state.abandoned_by.wf_run_id == lock.wf_run_id:
        key.state.ClearField("abandoned_by")
        key.state.abandoned_until_ms = 0
        key.advance()
