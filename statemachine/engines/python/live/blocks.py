"""The permits of `with limit:` blocks.

Each step lists the blocks around it, as it lists a deadline, and a thread that arrives makes its claim match that list.
No code runs to release a permit, so every way out of a block releases it, and so does the end of the thread.

A block begins with an ACQUIRE step, so a step inside normally has its permits. After a failure, a rewind or a migration
it may not. The thread then waits for them at a NodeRun of its ENTRYPOINT (`continuations.py`). Its branches and child
workflows wait likewise, because a rescue resumes them first.

A thread that holds a failure keeps its locks (`locks.py`). It also keeps the permits outside them, because waiting for
those again could deadlock. Without a lock it is *idle*, and has no permits. So is a thread without a lock that waits
only for idle branches, or for an idle child workflow.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.api.pb.wf_spec_pb2 import AcquireNode
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live import locks, node_runs, threads
from konik.statemachine.engines.python.live.control import abort, interrupts
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import failures, grants, wf_runs
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.node_type import At, at_node, current_node
from konik.statemachine.runs.permits import claims, requests
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.values.expressions.evaluate import evaluate


def may_start(run: Run, thread: ThreadRun, step: NodePlan) -> bool:
    """Returns whether the step has its permits, or will be cancelled at once. If not, the thread is woken later.

    Raises one of `failures.NODE_ERRORS` if the permits cannot be evaluated.
    """
    if not run.may_have_blocks or step.kind in ("nop", "wait_for_child_wf"):
        return True
    if step.kind == "exit":
        claims.release(run.context, run.id_of(thread))
        return True
    if _ancestors_hold(run, thread) and _hold_for(run, thread, step) and locks.may_resume(run, thread, step):
        claims.set_started(run.context, run.id_of(thread))
        return True
    if abort.due_at(At(run, thread, run.node_run(thread), step)) is not None:
        return True
    return (deadline_ms := _deadline_ms(run, thread, step)) is not None and deadline_ms <= run.now_ms


def hold(run: Run, thread: ThreadRun, blocks: Iterable[AcquireNode], *, may_ask: bool = True) -> bool:
    """Makes the thread's claim that of these blocks, and returns whether it is granted."""
    wanted = permits(run, thread, blocks)
    return claims.require(run.context, run.id_of(thread), wanted, may_ask=may_ask and thread.status != HALTED)


def _hold_for(run: Run, thread: ThreadRun, step: NodePlan, *, may_ask: bool = True) -> bool:
    """Like `hold`. A compensation takes over the locks that the thread has, with the permits outside them."""
    if not step.node.compensates or not version.KEPT_LOCKS.is_active(run.context.txn):
        return hold(run, thread, step.node.blocks, may_ask=may_ask)
    held, wanted, kept = claimed(run, thread), permits(run, thread, step.node.blocks), 0
    for count, permit in enumerate(held, 1):
        if wanted and permit.limit == wanted[0].limit:
            kept, wanted = count, wanted[1:]
    may_ask = may_ask and thread.status != HALTED
    return claims.require(run.context, run.id_of(thread), [*held[:kept], *wanted], may_ask=may_ask)


def claimed(run: Run, thread: ThreadRun) -> list[Permit]:
    claim = claims.find(run.context, run.id_of(thread))
    return [] if claim is None else list(claim.permits)


def permits(run: Run, thread: ThreadRun, blocks: Iterable[AcquireNode]) -> list[Permit]:
    return [each for block in blocks for each in requests.permits(run, block.permits, Scope(run, thread))]


def may_continue(at: At) -> bool:
    """Like `may_start`, for the step that a continuation names. While it waits, that step's deadline applies."""
    run, thread, node_run = at.run, at.thread, at.node_run
    step = run.thread_plan(thread).nodes[node_run.continuation.node_name]
    with suppress(*failures.NODE_ERRORS):  # The step itself will fail.
        if not node_run.continuation.HasField("failure") and not may_start(run, thread, step):
            if not node_run.HasField("deadline") and (deadline_ms := _deadline_ms(run, thread, step)) is not None:
                set_timestamp(node_run.deadline, deadline_ms)
                run.save_node_run(node_run)
                node_runs.start_timer(at, deadline_ms)
            return False
    return True


def _deadline_ms(run: Run, thread: ThreadRun, step: NodePlan) -> int | None:
    if not step.node.HasField("deadline"):
        return None
    deadline = evaluate(step.node.deadline, Scope(run, thread))
    return milliseconds(deadline.utc_timestamp) if deadline.HasField("utc_timestamp") else None


def _ancestors_hold(run: Run, thread: ThreadRun) -> bool:
    """Acquires for the threads above, the outermost first. They lack permits only after a repair or a hold."""
    for above in reversed(list(_ancestors(run, thread))) if run.may_lack_permits else ():
        if not above.plan.node.blocks or (above.thread.status in TERMINAL and not above.thread.rescuable):
            continue
        if not hold(above.run, above.thread, above.plan.node.blocks):
            grants.add_dependent(above.run, above.thread.number, run.id_of(thread))
            return False
        if not locks.may_resume(above.run, above.thread, above.plan):
            return False
        claims.set_started(run.context, above.run.id_of(above.thread))
    return True


def _ancestors(run: Run, thread: ThreadRun) -> Iterator[At]:
    """Yields the steps that wait for the thread, innermost first. Nothing waits for a handler."""
    while True:
        above = None
        if thread.type == CHILD:
            above = current_node(run, run.thread(thread.parent_thread_id))
        elif thread.number == 0 and wf_runs.awaiting_parent(run) is not None:
            above = at_node(run.context, run.wf_run.parent_trigger.waiting_node_run)
        if above is None or above.run.plan.semantics is not run.plan.semantics:
            return
        yield above
        run, thread = above.run, above.thread


# Failures


def on_hold_changed(at: At) -> None:
    """Call it when a hold begins or ends, and when a thread that can be idle has looked at its group or its child."""
    if not version.KEPT_LOCKS.is_active(at.run.context.txn):
        if at.run.may_have_blocks and steps.is_held(at.node_run):
            claims.release(at.run.context, at.run.id_of(at.thread))
        return
    lineage = [at, *_ancestors(at.run, at.thread)]
    for depth, each in enumerate(lineage):
        run, thread = each.run, each.thread
        is_idle = _is_stopped(each) and not _keep_only_locks(each)
        is_idle = is_idle and any(above.plan.node.blocks for above in lineage[depth + 1 :])
        if is_idle == thread.is_idle:
            return
        thread.is_idle = is_idle
        threads.save(run, thread)
        for above in lineage[depth : depth + 2]:
            above.run.wf_run.has_been_idle = True
            above.run.save()
        if thread.type == CHILD:
            group = lineage[depth + 1].node_run
            group.start_multiple_threads.group.idle += 1 if is_idle else -1
            run.save_node_run(group)


def _is_stopped(at: At) -> bool:
    """Returns whether the thread holds a failure, or waits only for idle threads."""
    node_run = at.node_run
    if node_run.status in TERMINAL:
        return steps.is_held(node_run)
    if node_run.wait_for_child_wf.HasField("child_wf_run_id"):
        child = wf_runs.find(at.run.context, node_run.wait_for_child_wf.child_wf_run_id)
        return child is not None and child.threads[0].is_idle and not interrupts.handlers(child)
    group = node_run.start_multiple_threads.group
    will_start_member = group.started < group.count and group.idle < group.limit
    return 0 < group.idle == group.started - group.completed and not (will_start_member or group.stopping)


def _keep_only_locks(at: At) -> bool:
    """Releases the permits after the last lock whose block continues. Returns whether there is such a lock."""
    run, thread = at.run, at.thread
    if not (held := claimed(run, thread)):
        return False
    needed = {name for step in _next_steps(at) for name in locks.around(run, step)}
    kept = max(
        (count for count, each in enumerate(held, 1) if each.is_granted and each.limit.name in needed), default=0
    )
    locks.abandon(run, thread, held[kept:])
    claims.require(run.context, run.id_of(thread), held[:kept], may_ask=False)
    return kept > 0


def _next_steps(at: At) -> list[NodePlan]:
    """Returns the thread's step. A program lists no blocks, so it stands for the steps to which it can lead."""
    nodes = at.run.thread_plan(at.thread).nodes
    names = [at.node_run.continuation.node_name or at.plan.name]
    seen = set(names)
    for node in map(nodes.__getitem__, names):  # The loop appends to the names.
        if node.kind == "nop":
            at.run.context.fuel += limits.FUEL_PER_PROGRAM
            sinks = {*(each.sink for each in node.edges), *(each.sink_node_name for each in node.node.failure_edges)}
            names += sorted(sinks - seen)
            seen |= sinks
    return [nodes[name] for name in names]


def on_failed(at: At) -> None:
    """Releases the permits of a thread that is ending with a failure."""
    run, thread = at.run, at.thread
    is_final = thread.number == 0 and not thread.aborted_by_parent and "Aborted" in at.node_run.failures[-1].classes
    locks.abandon(run, thread, () if is_final else claimed(run, thread))
    claims.release(run.context, run.id_of(thread))


def may_block_handlers(run: Run) -> bool:
    """Returns whether thread 0 must release its permits while it waits for handlers before a compensation."""
    return run.plan.handlers_may_need_permits or not version.KEPT_LOCKS.is_active(run.context.txn)


def on_interrupted(at: At) -> None:
    """A pausing handler can need the lock of a compensation that a handler has registered, so it goes between two."""
    run, is_between = at.run, at.plan.kind == "entrypoint" or at.node_run.turn
    if is_between and run.plan.has_blocks and abort.is_compensating(at) and may_block_handlers(run):
        claims.release(run.context, run.id_of(at.thread))


def locks_of_compensation(at: At) -> list[Permit]:
    """Returns new requests for the permits of the step's blocks, and for the locks that the threads above it hold."""
    above = (permit for each in _ancestors(at.run, at.thread) for permit in reversed(claimed(each.run, each.thread)))
    outer = [
        Permit(limit=x.limit, cost=1, weight=1, masked=x.masked) for x in above if locks.is_lock(at.run, x.limit.name)
    ]
    return [*reversed(outer), *permits(at.run, at.thread, at.plan.node.blocks)]


# Moves


def on_moved_back(run: Run, thread: ThreadRun, step: NodePlan) -> None:
    """Notes the locks that a failure has released on its way to clean-up, if a migration returns into their blocks."""
    released = locks.around(run, step) - {each.limit.name for each in claimed(run, thread)}
    thread.abandoned_locks[:] = sorted(released.union(thread.abandoned_locks))
    threads.save(run, thread)


def on_moved(run: Run, id: NodeRunId) -> None:
    """Makes the claim of a thread match its step after a migration or a rewind, once that has replaced the heap."""
    if claims.find(run.context, id) is not None:
        run.context.send(_on_moved, id)


@messages.on("ReviewBlocks", NodeRunId)
def _on_moved(context: Context, id: NodeRunId) -> None:
    at = at_node(context, id)
    if at is not None and _is_stopped(at):
        on_hold_changed(at)
    if at is None or at.node_run.status in TERMINAL or _is_stopped(at):
        return
    run, step, waits = at.run, at.plan, at.plan.kind in ("acquire", "entrypoint")
    if at.node_run.HasField("continuation"):
        step = run.thread_plan(at.thread).nodes[at.node_run.continuation.node_name]
    with suppress(*failures.NODE_ERRORS):  # The next step will fail.
        if at.plan.kind == "acquire":
            hold(run, at.thread, (*step.node.blocks, step.node.acquire), may_ask=False)
        else:
            _hold_for(run, at.thread, step, may_ask=not waits)
    if waits:
        wf_runs.wake_thread(context, id)
