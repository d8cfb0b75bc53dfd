"""The permits of `with limit:` blocks.

Each step lists the blocks around it, as it lists a deadline, and a thread that arrives makes its claim match that list.
No code runs to release a permit, so every way out of a block releases it, and so does the end of the thread.

A block begins with an ACQUIRE step, so a step inside normally has its permits. After a failure, a rewind or a migration
it may not. The thread then waits for them at a NodeRun of its ENTRYPOINT (`continuations.py`). Its branches and child
workflows wait likewise, because a rescue resumes them first.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.api.pb.wf_spec_pb2 import AcquireNode
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live import node_runs
from konik.statemachine.engines.python.live.control import abort
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import failures, grants, wf_runs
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
    if _ancestors_hold(run, thread) and hold(run, thread, step.node.blocks):
        claims.set_started(run.context, run.id_of(thread))
        return True
    if abort.due_at(At(run, thread, run.node_run(thread), step)) is not None:
        return True
    return (deadline_ms := _deadline_ms(run, thread, step)) is not None and deadline_ms <= run.now_ms


def hold(run: Run, thread: ThreadRun, blocks: Iterable[AcquireNode], *, may_ask: bool = True) -> bool:
    """Makes the thread's claim that of these blocks, and returns whether it is granted."""
    wanted = permits(run, thread, blocks)
    return claims.require(run.context, run.id_of(thread), wanted, may_ask=may_ask and thread.status != HALTED)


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
    """Acquires for the threads above, the outermost first. Only a repair can have left them without their permits."""
    for above in reversed(list(_ancestors(run, thread))) if run.wf_run.repairs_made else ():
        if not above.plan.node.blocks or (above.thread.status in TERMINAL and not above.thread.rescuable):
            continue
        if not hold(above.run, above.thread, above.plan.node.blocks):
            grants.add_dependent(above.run, above.thread.number, run.id_of(thread))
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


def on_moved(run: Run, id: NodeRunId) -> None:
    """Makes the claim of a thread match its step after a migration or a rewind, once that has replaced the heap."""
    if claims.find(run.context, id) is not None:
        run.context.send(_on_moved, id)


@messages.on("ReviewBlocks", NodeRunId)
def _on_moved(context: Context, id: NodeRunId) -> None:
    at = at_node(context, id)
    if at is None or at.node_run.status in TERMINAL:
        return
    run, node, waits = at.run, at.plan.node, at.plan.kind in ("acquire", "entrypoint")
    if at.node_run.HasField("continuation"):
        node = run.thread_plan(at.thread).nodes[at.node_run.continuation.node_name].node
    wanted = [*node.blocks, *([node.acquire] if at.plan.kind == "acquire" else ())]
    with suppress(*failures.NODE_ERRORS):  # The next step will fail.
        hold(run, at.thread, wanted, may_ask=not waits)
    if waits:
        wf_runs.wake_thread(context, id)
