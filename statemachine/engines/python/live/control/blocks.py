"""The permits of `with limit:` blocks.

Each step lists the blocks around it, as it lists a deadline, and a thread that arrives makes its claim match that list.
No code runs to release a permit, so every way out of a block releases it, and so does the end of the thread.

A block begins with an ACQUIRE step, so a step inside normally has its permits. After a failure, a rewind or a migration
it may not. The thread then waits for them at a NodeRun of its ENTRYPOINT (`continuations.py`). Its branches and child
workflows wait likewise, because a rescue resumes them first.
"""

from collections.abc import Iterable
from contextlib import suppress
from itertools import takewhile

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import AcquireNode
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.control import abort, idleness, locks
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import threads
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import failures, grants, wf_runs
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.permits import claims, requests
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.values.expressions.evaluate import evaluate


def may_start(run: Run, thread: ThreadRun, step: NodePlan) -> bool:
    """Returns whether the step has its permits, or will be cancelled at once. If not, the thread is woken later.

    Raises one of `failures.NODE_ERRORS` if the permits cannot be evaluated.
    """
    if not run.may_have_blocks or not step.traits.needs_blocks:
        return True
    if step.kind == Kind.EXIT:
        claims.release(run.context, run.id_of(thread))
        return True
    if _claim_for_ancestors(run, thread) and _claim_for(run, thread, step) and locks.may_resume(run, thread, step):
        claims.set_started(run.context, run.id_of(thread))
        return True
    if abort.due_at(At(run, thread, run.node_run(thread), step)) is not None:
        return True
    return (deadline_ms := _deadline_ms(run, thread, step)) is not None and deadline_ms <= run.now_ms


def claim(run: Run, thread: ThreadRun, blocks: Iterable[AcquireNode], *, may_ask: bool = True) -> bool:
    """Makes the thread's claim that of these blocks, and returns whether it is granted."""
    wanted = permits(run, thread, blocks)
    locks.keep_after_move(run, thread, wanted)
    return claims.require(run.context, run.id_of(thread), wanted, may_ask=may_ask and thread.status != HALTED)


def _claim_for(run: Run, thread: ThreadRun, step: NodePlan, *, may_ask: bool = True) -> bool:
    """Like `claim`. A compensation takes over the locks that the thread has, with the permits outside them."""
    if not step.node.compensates or not version.KEPT_LOCKS.is_active(run.context.txn):
        return claim(run, thread, step.node.blocks, may_ask=may_ask)
    claimed, wanted, kept = locks.claimed(run, thread), permits(run, thread, step.node.blocks), 0
    for count, permit in enumerate(claimed, 1):
        if wanted and permit.limit == wanted[0].limit:
            kept, wanted = count, wanted[1:]
    may_ask = may_ask and thread.status != HALTED
    return claims.require(run.context, run.id_of(thread), [*claimed[:kept], *wanted], may_ask=may_ask)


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


def _claim_for_ancestors(run: Run, thread: ThreadRun) -> bool:
    """Acquires for the threads above, the outermost first. They lack permits only after a repair or a hold."""
    for above in reversed(list(locks.ancestors(run, thread))) if run.may_lack_permits else ():
        if not above.plan.node.blocks or (above.thread.status in TERMINAL and not above.thread.rescuable):
            continue
        if not claim(above.run, above.thread, above.plan.node.blocks):
            grants.add_dependent(above.run, above.thread.number, run.id_of(thread))
            return False
        if not locks.may_resume(above.run, above.thread, above.plan):
            return False
        claims.set_started(run.context, above.run.id_of(above.thread))
    return True


# Failures


def on_failed(at: At) -> None:
    """Releases the permits of a thread that is ending with a failure."""
    run, thread = at.run, at.thread
    is_final = thread.number == 0 and not thread.aborted_by_parent and "Aborted" in at.node_run.failures[-1].classes
    locks.abandon(run, thread, () if is_final else locks.claimed(run, thread))
    claims.release(run.context, run.id_of(thread))


def on_awaiting_handlers(at: At) -> None:
    """A failed thread 0 can keep the blocks that it has entered until its handlers stop, but it waits for no permit."""
    run, thread = at.run, at.thread
    if may_block_handlers(run):
        on_failed(at)
    else:
        entered = takewhile(lambda each: each.is_granted and not each.HasField("joint"), locks.claimed(run, thread))
        claims.require(run.context, run.id_of(thread), list(entered), may_ask=False)


def may_block_handlers(run: Run) -> bool:
    """Returns whether thread 0 must release its permits while it waits for handlers before a compensation."""
    return run.plan.handlers_may_need_permits or not version.KEPT_LOCKS.is_active(run.context.txn)


def on_interrupted(at: At) -> None:
    """A pausing handler can need the lock of a compensation that a handler has registered, so it goes between two."""
    run, is_between = at.run, at.plan.kind == Kind.ENTRYPOINT or at.node_run.turn
    if is_between and run.plan.has_blocks and abort.is_compensating(at) and may_block_handlers(run):
        claims.release(run.context, run.id_of(at.thread))


def locks_of_compensation(at: At) -> list[Permit]:
    """Returns new requests for the permits of the step's blocks, and for the locks that the threads above it hold."""
    above = (
        permit
        for each in locks.ancestors(at.run, at.thread)
        for permit in reversed(locks.claimed(each.run, each.thread))
    )
    outer = [
        Permit(limit=x.limit, cost=1, weight=1, masked=x.masked) for x in above if locks.is_lock(at.run, x.limit.name)
    ]
    return [*reversed(outer), *permits(at.run, at.thread, at.plan.node.blocks)]


# Moves


def on_moved_back(run: Run, thread: ThreadRun, step: NodePlan) -> None:
    """Notes the locks that a failure has released on its way to clean-up, if a migration returns into their blocks."""
    released = locks.around(run, step) - {each.limit.name for each in locks.claimed(run, thread)}
    thread.abandoned_locks[:] = sorted(released.union(thread.abandoned_locks))
    threads.save(run, thread)


def on_moved(run: Run, id: NodeRunId) -> None:
    """Makes the claim of a thread match its step after a migration or a rewind, once that has replaced the heap."""
    if claims.find(run.context, id) is not None:
        run.context.send(_on_moved, id)


@messages.on("ReviewBlocks", NodeRunId)
def _on_moved(context: Context, id: NodeRunId) -> None:
    at = at_node(context, id)
    if at is not None and idleness.is_stopped(at):
        idleness.review(at)
    if at is None or at.node_run.status in TERMINAL or idleness.is_stopped(at):
        return
    run, step, waits = at.run, at.plan, at.plan.traits.awaits_blocks
    if at.node_run.HasField("continuation"):
        step = run.thread_plan(at.thread).nodes[at.node_run.continuation.node_name]
    with suppress(*failures.NODE_ERRORS):  # The next step will fail.
        if at.plan.kind == Kind.ACQUIRE:
            claim(run, at.thread, (*step.node.blocks, step.node.acquire), may_ask=False)
        else:
            _claim_for(run, at.thread, step, may_ask=not waits)
    if waits:
        wf_runs.wake_thread(context, id)
