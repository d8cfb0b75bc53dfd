"""Locks: limits with `concurrent=1` and without `lock=False`. A lock has one holder throughout its block.

A thread that ends with a failure must release its locks, although a repair can resume it with the values that it has
read under them. It *abandons* them, and each key remembers that until it has another holder. If the thread does not get
a lock back unused, its run pauses in an incident, and an operator decides.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.api.programs.steps.traits import traits_of
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.control import pause
from konik.statemachine.engines.python.live.scheduling import threads
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.incidents import membership, records
from konik.statemachine.runs.node_type import At, at_node, current_node
from konik.statemachine.runs.permits import abandoned_locks, claims, limit_keys
from konik.statemachine.runs.tasks import task_runs
from konik.statemachine.runs.wf_runs import Run


def is_lock(run: Run, name: str) -> bool:
    return limit_keys.is_lock(run.context, name) and version.KEPT_LOCKS.is_active(run.context.txn)


def around(run: Run, step: NodePlan) -> set[str]:
    """Returns the names of the locks that the step's own thread holds for it."""
    return {each.limit for block in step.node.blocks for each in block.permits if is_lock(run, each.limit)}


def claimed(run: Run, thread: ThreadRun) -> list[Permit]:
    claim = claims.find(run.context, run.id_of(thread))
    return [] if claim is None else list(claim.permits)


def ancestors(run: Run, thread: ThreadRun) -> Iterator[At]:
    """Yields the steps that wait for the thread, innermost first. For a handler, those that wait for its run."""
    while True:
        above = None
        if thread.type == CHILD:
            above = current_node(run, run.thread(thread.parent_thread_id))
        elif thread.number and not version.KEPT_LOCKS.is_active(run.context.txn):
            return
        elif wf_runs.awaiting_parent(run) is not None:
            above = at_node(run.context, run.wf_run.parent_trigger.waiting_node_run)
        if above is None or above.run.plan.semantics is not run.plan.semantics:
            return
        yield above
        run, thread = above.run, above.thread


def abandon(run: Run, thread: ThreadRun, permits: Iterable[Permit]) -> None:
    """Releases those locks among a failed thread's permits that it has relied on. The caller shortens the claim."""
    lost = _lost(run, thread)
    for permit in permits:
        name = permit.limit.name
        if permit.is_granted and is_lock(run, name) and has_relied_on(run, thread, name, thread.current_node_position):
            claims.give_back(run.context, permit, is_abandoned=name not in lost)
            abandoned_locks.note(run, permit.limit)
            thread.abandoned_locks[:] = sorted({*thread.abandoned_locks, name})
            threads.save(run, thread)


def keep_after_move(run: Run, thread: ThreadRun, wanted: Sequence[Permit]) -> None:
    """Call it before the claim becomes `wanted`. New code may have other permits outside a lock that the thread holds.

    Those that are gone are released alone. Waiting for a new one could deadlock, so the thread then abandons the lock.
    """
    if not run.wf_run.old_wf_spec_versions:
        return
    needed = [each.limit for each in wanted]
    for index, limit in enumerate(needed):
        current = claimed(run, thread)
        entered = [each.limit for each in current if each.is_granted and not each.HasField("joint")]
        if limit not in entered or not is_lock(run, limit.name):
            continue
        outer = entered[: entered.index(limit)]
        if [each for each in outer if each in needed[:index]] != needed[:index]:
            abandon(run, thread, [each for each in current[len(outer) :] if each.limit in needed[index:]])
            claims.require(run.context, run.id_of(thread), current[: len(outer)], may_ask=False)
        else:
            gone = [place for place, each in enumerate(outer) if each not in needed[:index]]
            claims.release_at(run.context, run.id_of(thread), gone)


def may_resume(run: Run, thread: ThreadRun, step: NodePlan) -> bool:
    """Returns whether a thread that has its permits again may take the step. If not, its run is now paused."""
    if not thread.abandoned_locks or step.node.compensates:
        return True
    if pause.refresh(run, thread):
        return False
    cause = membership.lost_lock(thread.number)
    is_decided = thread.aborted or records.incident_of(run.context, run.prefix, cause) is not None
    for name in () if is_decided else sorted(around(run, step) & _lost(run, thread)):
        if has_relied_on(run, thread, name, thread.current_node_position):
            reason = (
                f"others may have taken the lock {name} since the run lost it, so what it has read may be stale. "
                "It is paused: rewind it to the start of the block if that matters, and resume it"
            )
            if version.OPTIONAL_LOCKS.is_active(run.context.txn):
                reason += ". If the limit protects no data, declare it with lock=False"
            membership.on_stall(run, run.node_run(thread), reason, cause)
            pause.pause(run, run.threads[0])
            pause.refresh(run, thread)
            return False
    records.leave(run.context, run.prefix, cause)
    thread.ClearField("abandoned_locks")
    threads.save(run, thread)
    return True


def _lost(run: Run, thread: ThreadRun) -> set[str]:
    """Returns the abandoned locks in the thread's claim that others may have had since."""
    names = {each.limit.name for each in claimed(run, thread) if not each.is_regained}
    return names.intersection(thread.abandoned_locks)


def has_relied_on(run: Run, thread: ThreadRun, name: str, position: int) -> bool:
    """Returns whether a step of the lock's block, up to that position, may have had an outcome that was used."""
    steps = islice(_steps_of_block(run, thread, name, position), limits.LOCKED_STEPS_SEARCHED_MAX)
    for count, step in enumerate(steps, 1):
        run.context.fuel += limits.FUEL_PER_WAKEUP
        if step is None or count == limits.LOCKED_STEPS_SEARCHED_MAX or _has_outcome(run, step):
            return True
    return False


def _has_outcome(run: Run, step: NodeRun) -> bool:
    if not traits_of(step).has_outcome:
        return False
    if step.status == COMPLETED or any(each.was_properly_handled for each in step.failures):
        return True
    task = task_runs.find(run.context, step.task.task_run_id) if step.task.HasField("task_run_id") else None
    return step.keeps_result or (task is not None and task.task_run.total_checkpoints > 0)


def _steps_of_block(run: Run, thread: ThreadRun | None, name: str, position: int = -1) -> Iterator[NodeRun | None]:
    """Yields the steps back to the lock's ACQUIRE, with those of branches and children. None is a deleted one."""
    if thread is None:
        yield None
        return
    position = thread.current_node_position if position < 0 else position
    while position >= 0:
        yield (step := run.find_node_run(thread.number, position))
        if step is None or name in step.acquire.limits:
            return
        for number in step.start_multiple_threads.child_thread_ids:
            yield from _steps_of_block(run, run.active_thread(number), name)
        if step.wait_for_child_wf.HasField("child_wf_run_id"):
            child = wf_runs.find(run.context, step.wait_for_child_wf.child_wf_run_id)
            yield from [None] if child is None else _steps_of_block(child, child.threads[0], name)
        position = min(position, step.continuation.replaces_from or position) - 1
