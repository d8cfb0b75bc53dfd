"""Which permits a run keeps while it holds a failure.

A thread that holds a failure keeps its locks (`locks.py`). It also keeps the permits outside them, because waiting for
those again could deadlock. Without a lock it is *idle*, and has no permits. So is a thread without a lock that waits
only for idle branches, or for an idle child workflow, or whose step is over while a held handler pauses it.
"""

from konik.api.pb.wf_run_pb2 import CHILD
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.control import interrupts, locks
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.wf_runs import TERMINAL, Run


def review(at: At) -> None:
    """Call it when a hold begins or ends, and when a thread that can be idle has looked at its group or its child."""
    if not version.KEPT_LOCKS.is_active(at.run.context.txn):
        _legacy_review(at)
        return
    lineage = [at, *locks.ancestors(at.run, at.thread)]
    for depth, each in enumerate(lineage):
        run, thread = each.run, each.thread
        is_enclosed = any(above.plan.node.blocks for above in lineage[depth + 1 :])
        # The threads that this handler pauses may be idle now. Each finds that out in its own turn.
        if (is_enclosed or run.plan.has_blocks) and thread.number in interrupts.pausing(run) and is_stopped(each):
            wakeups.wake_all(run, wakeups.INTERRUPTED)
        is_idle = is_stopped(each) and not _keep_only_locks(each) and is_enclosed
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


def review_parent(run: Run) -> None:
    """Call it when a handler may have started or ended in a run whose body is idle."""
    if (parent := next(locks.ancestors(run, run.threads[0]), None)) is not None:
        review(parent)


def is_stopped(at: At) -> bool:
    """Returns whether the thread holds a failure, or waits only for idle threads or for a held handler."""
    node_run = at.node_run
    if node_run.status in TERMINAL:
        return steps.is_held(node_run)
    if awaits_held_handler(at):
        return True
    if node_run.wait_for_child_wf.HasField("child_wf_run_id"):
        child = wf_runs.find(at.run.context, node_run.wait_for_child_wf.child_wf_run_id)
        return child is not None and all(child.thread(each).is_idle for each in (0, *interrupts.handlers(child)))
    group = node_run.start_multiple_threads.group
    will_start_member = group.started < group.count and group.idle < group.limit
    return 0 < group.idle == group.started - group.completed and not (will_start_member or group.stopping)


def awaits_held_handler(at: At) -> bool:
    """Returns whether the step is over, and a held handler pauses its thread. An open step still uses its permits."""
    run, node_run = at.run, at.node_run
    has_children = at.plan.traits.has_children
    # An ACQUIRE would ask again before the threads above it, and the children of a cancelled step still run.
    if not node_run.turn or at.plan.kind == Kind.ACQUIRE or (has_children and node_run.HasField("cancellation")):
        return False
    handlers = (current_node(run, run.thread(each)) for each in interrupts.pausing(run))
    is_paused = wakeups.contains(run, wakeups.INTERRUPTED, at.thread.number)
    return is_paused and version.KEPT_LOCKS.is_active(run.context.txn) and any(map(is_stopped, handlers))


def _keep_only_locks(at: At) -> bool:
    """Releases the permits after the last lock whose block continues. Returns whether there is such a lock."""
    run, thread = at.run, at.thread
    if not (claimed := locks.claimed(run, thread)):
        return False
    needed = {name for step in _next_steps(at) for name in locks.around(run, step)}
    kept = max(
        (count for count, each in enumerate(claimed, 1) if each.is_granted and each.limit.name in needed), default=0
    )
    locks.abandon(run, thread, claimed[kept:])
    claims.require(run.context, run.id_of(thread), claimed[:kept], may_ask=False)
    return kept > 0


def _next_steps(at: At) -> list[NodePlan]:
    """Returns the thread's step. A program lists no blocks, so it stands for the steps to which it can lead."""
    nodes = at.run.thread_plan(at.thread).nodes
    names = [at.node_run.continuation.node_name or at.plan.name]
    seen = set(names)
    for node in map(nodes.__getitem__, names):  # The loop appends to the names.
        if node.kind == Kind.NOP:
            at.run.context.fuel += limits.FUEL_PER_PROGRAM
            sinks = {*(each.sink for each in node.edges), *(each.sink_node_name for each in node.node.failure_edges)}
            names += sorted(sinks - seen)
            seen |= sinks
    return [nodes[name] for name in names]


# Legacy: the behaviour and the data of earlier versions.


def _legacy_review(at: At) -> None:
    """In version 3, a thread that holds a failure releases all its permits, including its locks."""
    if at.run.may_have_blocks and steps.is_held(at.node_run):
        claims.release(at.run.context, at.run.id_of(at.thread))
