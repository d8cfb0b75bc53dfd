"""Records who has controlled or repaired a run. The run itself names its starter, and each form its callers.

An action is a row of its own, so no step reads it and no later action displaces it. It belongs to the step at which
thread 0 stands, and is dropped with that step. Callers record it first: a refusal rolls the record back.
"""

from collections.abc import Iterable, Iterator
from hashlib import blake2b
from itertools import islice
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult
from konik.api.pb.run_actions_pb2 import RunAction
from konik.statemachine import detached, limits, version
from konik.statemachine.context import Context
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.failures import cut
from konik.statemachine.runs.wf_runs import TERMINAL, Run, require
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import canonical, set_timestamp
from konik.statemachine.storage.tables import RUN_ACTIONS
from konik.statemachine.values.value import ancestors

_ADDRESSED: Final = keys.PART_ACTION
"""The key in `Context.derived` of the id of the run at which the transaction's action is directed."""


def caller(context: Context) -> str:
    return context.principal if version.RUN_ACTIONS.is_active(context.txn) else ""


def by_caller(context: Context, reason: str = "") -> RunAction:
    """Returns an origin: the fields of an action that say who ordered it, why, and how it arrived."""
    return RunAction(caller=context.principal, reason=reason)


def by_job(job: BulkJob) -> RunAction | None:
    """Returns None for a job that was ordered before version 6."""
    origin = RunAction(caller=job.caller, reason=job.caller_reason, via=RunAction.BULK_JOB, via_id=job.id.id)
    return origin if job.caller else None


def by_parent(child: Run) -> RunAction:
    """It has no reason, because the parent's can be the text of a masked failure."""
    return RunAction(via=RunAction.PARENT, via_id=keys.wf_run_text(child.wf_run.id.parent_wf_run_id))


def record(run: Run, kind: RunAction.Kind, origin: RunAction, detail: str = "") -> None:
    context = run.context
    if not version.RUN_ACTIONS.is_active(context.txn):
        return
    context.derived.setdefault(_ADDRESSED, run.wf_run.id)
    action = RunAction(wf_run_id=run.wf_run.id, kind=kind, detail=cut(detail, limits.ACTION_TEXT_BYTES_MAX))
    action.MergeFrom(origin)
    action.reason = cut(origin.reason, limits.ACTION_TEXT_BYTES_MAX)
    set_timestamp(action.time, run.now_ms)
    context.save(RUN_ACTIONS, _at_step(run, run.threads[0].current_node_position) + context.next_arrival(), action)


def record_if_live(run: Run, kind: RunAction.Kind, origin: RunAction) -> None:
    """For an action that does nothing to a finished run."""
    if run.wf_run.status not in TERMINAL:
        record(run, kind, origin)


def repair(run: Run, action: RepairAction, origin: RunAction, *, is_of_job: bool = False) -> RepairResult:
    """Does one slice of a repair. The caller must load the run again afterwards."""
    context, id = run.context, run.wf_run.id
    if action.HasField("assign") or not version.COMPUTATION_QUEUE.is_active(context.txn):
        return _repair(run, action, origin, is_of_job=is_of_job)

    def work(own: Context) -> RepairResult:
        return _repair(require(own, id), action, origin, is_of_job=is_of_job)

    return detached.command(context, _digest([id, action, origin]), _position(run), work) or RepairResult()


def _position(run: Run) -> bytes | None:
    """Returns bytes that change when the run moves. None if branches or a child workflow could move unnoticed."""
    live = run.prefix + keys.LIVE_THREADS
    found = list(islice(run.context.txn.scan(live, keys.after(live)), limits.THREADS_SHOWN_MAX))
    threads = [run.threads[0], *(run.thread(keys.last_number(key)) for key, _ in found)]
    if len(found) == limits.THREADS_SHOWN_MAX or any(run.node_run(it).HasField("wait_for_child_wf") for it in threads):
        return None
    return _digest([run.wf_run, *threads])


def _digest(messages: Iterable[Message]) -> bytes:
    return blake2b(b"".join(blake2b(canonical(message)).digest() for message in messages), digest_size=16).digest()


def _repair(run: Run, action: RepairAction, origin: RunAction, *, is_of_job: bool) -> RepairResult:
    """Records the repair if this slice has changed the run."""
    run.context.derived[_ADDRESSED] = run.wf_run.id
    is_rescue = action.migrate.wf_spec_id == run.wf_run.wf_spec_id
    repairs_made = run.wf_run.repairs_made
    result = engine_of(run.plan).repair(run, action, is_of_job=is_of_job)
    if not result.is_done:
        return result
    if action.HasField("assign"):
        record(run, RunAction.SET, origin, ", ".join(sorted(action.assign.variables)))
    elif action.HasField("rewind"):
        record(run, RunAction.REWOUND, origin, f"to {action.rewind.step or f'#{action.rewind.position}'}")
    elif result.verdict.moves and not is_rescue:
        record(run, RunAction.MIGRATED, origin, to_version(action.migrate.wf_spec_id))
    elif run.wf_run.repairs_made > repairs_made:
        record(run, RunAction.RESCUED, origin)
    return result


def to_version(id: WfSpecId) -> str:
    return f"to {id.major_version}.{id.revision}"


def on_switched(run: Run, rule: SwitchRule) -> None:
    origin = RunAction(caller=rule.caller, reason=rule.reason, via=RunAction.SWITCH_RULE)
    record(run, RunAction.MIGRATED, origin, to_version(rule.wf_spec_id))


def on_reopened(run: Run) -> None:
    """Records a rescue that has spread to this failed run from a descendant or from its parent."""
    addressed = run.context.derived.get(_ADDRESSED)
    if addressed is not None and ancestors(addressed) > ancestors(run.wf_run.id):
        record(run, RunAction.RESCUED, RunAction(via=RunAction.CHILD, via_id=keys.wf_run_text(addressed)))
    elif addressed != run.wf_run.id and run.wf_run.HasField("parent_trigger"):
        record(run, RunAction.RESCUED, by_parent(run))


def drop(run: Run, position: int) -> Iterator[None]:
    """Drops the actions at one step of thread 0, and yields after each."""
    txn = run.context.txn
    while (found := txn.first(_at_step(run, position), _at_step(run, position + 1))) is not None:
        txn.delete(found[0])
        yield


def _at_step(run: Run, position: int) -> bytes:
    return run.prefix + keys.PART_ACTION + keys.number(position)
