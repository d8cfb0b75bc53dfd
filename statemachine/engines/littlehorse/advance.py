"""The scheduler of the LittleHorse engine: advances a WfRun until every thread waits or has finished.

`advance` makes passes over the threads. In a pass, each thread takes one step, which moves it by at most one graph
node:

1. `_step_running` asks the node's type whether its work is done.

2. `_complete` marks the NodeRun COMPLETED and keeps its output.

3. `_leave` follows the first edge whose condition holds (`_follow_edge`), or migrates the thread (`_migrate`).

4. `activate` creates the next NodeRun and starts its work.

Each of these functions returns whether another pass is needed. It returns False only if the thread now waits for
something else.

Invariants:

* Threads step in the order of their numbers. The order decides races between them, so it is part of the replicated
  behaviour.
* Every started thread has a NodeRun at its current position. A RUNNING thread whose NodeRun has a failure has been
  through a failure handler. It leaves that node without the edge's mutations, because there is no output.
* A NodeFailure, EvaluationError or Rejection in a step fails that NodeRun, and not the transaction.
* When an advance has ended, another one changes nothing. A spurious wake-up is therefore harmless, but a missing one
  leaves the WfRun stuck.
* The number of passes is limited. A loop that never waits fails its WfRun, because it would block the applier.
* An advance that has spent its slice of work is suspended between two steps, and a later entry continues it at the same
  point of its pass. Wake-ups that arrive meanwhile take effect after it, as if it had not been suspended.
"""

from collections.abc import Callable

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, HALTING, RUNNING, LHStatus
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import failure_handlers, halts, interrupts, migration, suspension, threads
from konik.statemachine.engines.littlehorse.suspension import AFTER_ALL_THREADS, AdvanceState
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import dispatch, starts, variables, wf_runs
from konik.statemachine.runs.failures import NodeFailure, as_failure
from konik.statemachine.runs.node_type import NODE_TYPES, At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.values import work
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.evaluate import condition


def advance(run: Run, thread: ThreadRun | None = None) -> None:
    """Advances the WfRun as far as it can without an external event, and saves it.

    Pass `thread` if the wake-up concerns only that thread. The others are then skipped until it does something that
    sets `Run.affects_others`. Otherwise each finished task in a wide fan-out would load every sibling's NodeRun.
    """
    if (suspended := suspension.find(run)) is None:
        # A migration can move the other threads too, so none may be skipped while one is pending.
        is_alone = thread is not None and thread.status == RUNNING and run.migration is None
        _advance(run, AdvanceState(), thread if is_alone else None)
        return
    suspended.is_woken = True
    if run.wf_run.pending_interrupts:  # The steps of their handlers are no part of a loop.
        suspended.passes = 0
    suspension.save(run, suspended)
    _update_status(run)
    run.save()


def _on_continuation_failed(context: Context, id: WfRunId, reason: str) -> None:
    if (run := wf_runs.find(context, id)) is not None:
        suspension.remove(run)
    dispatch.fail(context, id, reason)


@suspension.CONTINUE.on_receipt(otherwise=_on_continuation_failed)
def _on_continue(context: Context, id: WfRunId) -> None:
    run = wf_runs.find(context, id)
    if run is not None and (progress := suspension.find(run)) is not None:
        suspension.remove(run)
        _advance(run, progress, None)


def _advance(run: Run, progress: AdvanceState, only: ThreadRun | None) -> None:
    has_ended = _make_passes(run, progress, only)
    if has_ended and progress.is_woken:
        progress = AdvanceState()
        has_ended = _make_passes(run, progress, None)
    if has_ended:
        threads.archive_expired(run)
    else:
        suspension.save(run, progress)
        run.context.send(suspension.CONTINUE, run.wf_run.id)
    _update_status(run)
    run.save()


def _make_passes(run: Run, progress: AdvanceState, only: ThreadRun | None) -> bool:
    """Makes passes until none is needed. Returns False if the slice of work ends before that."""
    idle: set[int] = set()
    while progress.passes < limits.PASSES_PER_COMMAND_MAX:
        if run.context.has_spent_slice():
            return False
        run.affects_others = False
        if only is not None:
            progress.needs_pass = _step(run, only)
            if run.affects_others:
                idle, only = _idle_threads(run, only), None
        elif not _pass(run, progress, idle):
            progress.needs_pass |= run.affects_others
            return False
        if not progress.needs_pass and not run.affects_others:
            return True
        progress.passes, progress.next_thread, progress.needs_pass = progress.passes + 1, 0, False
    if run.threads[0].status not in TERMINAL:
        fail_wf_run(run, _PASS_LIMIT_MESSAGE)
    return True


def _idle_threads(run: Run, excluded: ThreadRun) -> set[int]:
    """Returns the numbers of the other threads that only their own wake-up can advance, as long as they are RUNNING."""
    return {thread.number for thread in run.threads.values() if thread is not excluded and _is_idle(run, thread)}


def _is_idle(run: Run, thread: ThreadRun) -> bool:
    # A thread that has just started, or that has children, can move without a wake-up of its own.
    if thread.status != RUNNING or thread.current_node_position == 0 or thread.child_thread_ids:
        return False
    return not run.thread_plan(thread).waits_for_others


def _pass(run: Run, progress: AdvanceState, idle: set[int]) -> bool:
    """Steps the remaining threads of a pass that are not idle. Returns False if the slice of work ends before that."""
    if progress.next_thread == 0:
        threads.archive_if_crowded(run)
        if run.wf_run.pending_interrupts or run.wf_run.pending_failures:
            run.context.step = 0
            progress.needs_pass |= interrupts.launch_handlers(run)
            progress.needs_pass |= failure_handlers.launch_handlers(run)
    thread_runs = run.wf_run.thread_runs
    index = 0
    while index < len(thread_runs):  # threads that start during the pass also step in it
        thread, index = thread_runs[index], index + 1
        number = thread.number
        if thread.status != RUNNING:
            idle.discard(number)
        # A pass that was suspended continues at `next_thread`, so the earlier threads have had their step.
        if number in idle or number < progress.next_thread or (progress.is_woken and _awaits_next_advance(run, thread)):
            continue
        if run.context.has_spent_slice():
            progress.next_thread = number
            return False
        progress.needs_pass |= _step(run, thread)
    migration.end_if_done(run)
    # Queued threads start only once the others are stable, because their parent may be about to fail.
    if progress.next_thread == AFTER_ALL_THREADS or not (progress.needs_pass or run.affects_others):
        return _start_queued(run, progress)
    return True


def _awaits_next_advance(run: Run, thread: ThreadRun) -> bool:
    """Returns whether the thread waits for the next advance. Otherwise its rounds would count as an endless loop."""
    return thread.status == RUNNING and run.node_plan(run.node_run(thread)).traits.awaits_outside


def _start_queued(run: Run, progress: AdvanceState) -> bool:
    """Starts queued threads while slots are free. Returns False if the slice of work ends before that."""
    while run.wf_run.thread_run_queue:
        if run.context.has_spent_slice():
            progress.next_thread = AFTER_ALL_THREADS
            return False
        run.context.step = 0
        if not threads.start_queued(run):
            break
        progress.needs_pass = True
    return True


_PASS_LIMIT_MESSAGE = (
    f"the WfRun did not come to rest within {limits.PASSES_PER_COMMAND_MAX} steps of one command; is there a loop?"
)


def fail_wf_run(run: Run, message: str) -> None:
    """Fails thread 0 at its current node with INTERNAL_ERROR. Failure handlers do not run."""
    thread = run.threads[0]
    failure_handlers.fail_node(
        run, thread, run.node_run(thread), NodeFailure("INTERNAL_ERROR", message), may_be_handled=False
    )


def _update_status(run: Run) -> None:
    """Sets the status of an unfinished WfRun: HALTED if StopWfRun has halted thread 0, and RUNNING otherwise."""
    first = run.threads[0]
    if first.status not in TERMINAL:
        # Thread 0 also halts for interrupt and failure handlers, and the WfRun stays RUNNING during those.
        run.set_status(HALTED if first.status == HALTED and halts.is_stopped(first) else RUNNING)


def _step(run: Run, thread: ThreadRun) -> bool:
    handler = _STEPS.get(thread.status)
    return handler is not None and handler(run, thread)


def _step_running(run: Run, thread: ThreadRun) -> bool:
    """Steps a RUNNING thread. Returns whether another pass is needed."""
    node_run = run.node_run(thread)
    plan = run.node_plan(node_run)
    at = At(run, thread, node_run, plan)
    try:
        run.context.begin_step(plan.name)
        if run.migration is not None and (target := migration.leave(at)) is not None:
            needs_pass = _migrate(at, target)
        elif node_run.failures:
            needs_pass = _leave(at, Scope(run, thread), with_mutations=False)
        elif not NODE_TYPES[plan.kind].proceed(at):
            return False
        else:
            needs_pass = _complete(at)
    except (NodeFailure, EvaluationError, Rejection) as error:
        failure_handlers.fail_node(run, thread, node_run, as_failure(error))
        return True
    return needs_pass


_STEPS: dict[LHStatus, Callable[[Run, ThreadRun], bool]] = {
    RUNNING: _step_running,
    HALTING: halts.try_finish,
    HALTED: halts.try_resume,
}


def _complete(at: At) -> bool:
    """Completes the NodeRun, then leaves the node or finishes the thread. Returns whether another pass is needed."""
    node_type = NODE_TYPES[at.plan.kind]
    at.node_run.status = COMPLETED
    if not at.node_run.HasField("end_time"):
        set_timestamp(at.node_run.end_time, at.run.now_ms)
    at.run.save_node_run(at.node_run)
    node_type.ended(at)
    if at.plan.kind == Kind.EXIT:
        threads.end(at.run, at.thread, COMPLETED)
        return True
    output = node_type.output(at)
    if at.plan.keeps_output and output is not None:
        variables.keep_output(at.run, at.thread, at.plan.name, output)
    return _leave(at, Scope(at.run, at.thread, at.plan.name, output), with_mutations=True)


def next_node_name(run: Run, thread: ThreadRun) -> str:
    """Returns the name of the thread's next node, without moving it. Raises EvaluationError if no edge applies."""
    node_run = run.node_run(thread)
    return _follow_edge(At(run, thread, node_run, run.node_plan(node_run)), Scope(run, thread), False)


def _leave(at: At, scope: Scope, with_mutations: bool) -> bool:
    """Moves the thread to its next node. Returns whether another pass is needed.

    If no edge can be followed, the error counts as a failure of the node that the thread is leaving.
    """
    next_node = _follow_edge(at, scope, with_mutations)
    target = migration.redirected(at.run, at.thread, next_node) if at.run.migration is not None else None
    return activate(at.run, at.thread, next_node) if target is None else _migrate(at, target)


def _migrate(at: At, target: str) -> bool:
    """Moves the thread to the node `target` in the new version of its WfSpec."""
    try:
        migration.change_version(at.run, at.thread)
    except EvaluationError as error:
        failure = NodeFailure("VAR_SUB_ERROR", f"the thread cannot change its version: {error}")
        failure_handlers.fail_node(at.run, at.thread, at.node_run, failure, may_be_handled=False)
        return True
    return activate(at.run, at.thread, target)


def _follow_edge(at: At, scope: Scope, with_mutations: bool) -> str:
    """Selects the first edge whose condition holds, applies its mutations if asked to, and returns its sink."""
    for edge in at.plan.edges:
        try:
            if edge.condition is None or condition(edge.condition, scope):
                if with_mutations and edge.mutations:
                    variables.mutate(at.run, edge, scope, at.plan.name)
                return edge.sink
        except EvaluationError as error:
            raise EvaluationError(f"Failed evaluating edge with sink node {edge.sink}: {error}") from error
    raise EvaluationError("no outgoing edge has a condition that holds")


def activate(run: Run, thread: ThreadRun, node_name: str) -> bool:
    """Creates the thread's next NodeRun and starts its work. Returns False if this type of node always waits."""
    run.context.spend(work.PER_STEP)
    thread.current_node_position += 1
    plan = run.thread_plan(thread).nodes[node_name]
    node_type = NODE_TYPES[plan.kind]
    node_run = starts.new_node_run(run, thread, plan)
    try:
        run.context.begin_step(node_name)
        node_type.arrive(At(run, thread, node_run, plan))
    except (NodeFailure, EvaluationError, Rejection) as error:
        failure_handlers.fail_node(run, thread, node_run, as_failure(error))
        return True
    return not node_type.always_waits
