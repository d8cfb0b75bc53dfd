"""Moves the threads of a `@workflow` run. `engines/python/` is the specification.

Its scheduler still accounts for the fuel and runs the programs. This module replaces two parts: the turn in which
thread 0 leaves a task, and the start of a task by any thread. Each declines before it has changed anything, so the
scheduler's own part can take its place within the same transaction.
"""

from functools import partial

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.python import scheduler
from konik.statemachine.engines.python.live import timeouts, transitions
from konik.statemachine.engines.python.live.control import blocks, call_rates
from konik.statemachine.engines.python.live.history import node_runs, pruning
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator
from konik.statemachine.plan.compiled import PYTHON, NodePlan
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.permits import requests
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import timestamp
from konik.statemachine.storage.tables import NODE_RUNS, node_run_part
from konik.statemachine.straight import guards, steps
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.links import linked
from konik.statemachine.straight.steps import TaskStep
from konik.statemachine.values import work
from konik.statemachine.values.expressions.evaluate import evaluate


def ordinary_run(context: Context, id: WfRunId, number: int) -> Run | None:
    """Returns the run of a woken thread if `wake` can move that, as after an event, a timer or a child workflow.

    A thread at a task may cancel that call, and so lower the count of the queue that its next call raises. A long
    computation would decline at the end of each slice.
    """
    run = wf_runs.find(context, id)
    if run is None or run.plan.semantics is not PYTHON or run.plan.is_task:
        return None
    if not guards.RUNNING_WORKFLOW.fits(context.txn.get(run.prefix + keys.PART_WF_RUN) or b""):
        return None
    if context.failing_step or wakeups.contains(run, wakeups.COMPUTING, number):
        return None
    thread = run.active_thread(number)
    step = None if thread is None else run.find_node_run(number, thread.current_node_position)
    return None if step is None or step.HasField("task") else run


def wake(run: Run, thread: int = 0) -> None:
    """Moves a thread as the scheduler does, but starts its next task from a template."""
    run.start_task = _start_task
    scheduler.wake(run, thread)


def on_success(run: Run, thread: int, output: VariableValue) -> None:
    """Moves the thread whose task has succeeded. A branch must first look at its group, which the scheduler does."""
    run.start_task = _start_task
    scheduler.wake(run, thread, None if thread else partial(_leave_task, output))


def _leave_task(output: VariableValue, run: Run, number: int) -> list[int]:
    context, thread = run.context, run.threads[0]
    key = run.prefix + node_run_part(0, thread.current_node_position)
    try:
        node_run = steps.waiting(context, key)
    except Declined:
        return scheduler.move(run, number)
    step = run.plan.entrypoint.nodes[node_run.node_name]
    steps.complete(context, key, node_run, timestamp(context.now_ms))
    if step.node.compensates:
        node_runs.record_compensation(At(run, thread, node_run, step), None)
    if transitions.continue_at(run, thread, step.edges[0].sink, output, None):
        return []
    return scheduler.finish_turn(run, thread)


def _start_task(run: Run, thread: ThreadRun, node: NodePlan, programs: Evaluator) -> bool:
    """Replaces `transitions.arrive`, unless it returns False."""
    try:
        if thread.HasField("pending_failure") or thread.is_unwinding:
            raise Declined("state of the thread")
        step = linked(run.context, steps.of_node, run.plan, thread.thread_spec_name, node.name)
    except Declined:
        return False
    try:
        _arrive(run, thread, node, programs, step)
    except failures.NODE_ERRORS as error:  # The step is half made, so no caller may catch this as its failure.
        raise Declined("refusal") from error
    return True


def _arrive(run: Run, thread: ThreadRun, node: NodePlan, programs: Evaluator, step: TaskStep) -> None:
    context, wf_run, number = run.context, run.wf_run, thread.number
    if run.may_have_blocks and not blocks.may_start(run, thread, node):
        raise Declined("missing permit")
    context.fuel += limits.FUEL_PER_NODE
    thread.current_node_position = position = thread.current_node_position + 1
    threads.save(run, thread)
    if run.plan.steps_kept:
        pruning.on_step(run, thread)
    node_run = steps.new(context, step.node_run, wf_run, number, position)
    context.expose(NODE_RUNS, run.prefix + node_run_part(number, position), node_run)  # Programs can ask for it.
    if wf_run.greatest_threadrun_number:
        node_run.sequence = recording.next_sequence(run)
    if node.has_time_limit:
        timeouts.start(At(run, thread, node_run, node))
    if step.are_programs:
        arguments = [*map(programs.evaluate, step.arguments)]
        context.spend(work.PER_PART * len(arguments) + sum(map(work.of_passing, arguments)))
    else:
        arguments = [evaluate(each, Scope(run, thread)) for each in step.arguments]
    permits, queue = step.evaluate_route(run, thread) if step.has_route else ([], "")
    if borrowed := call_rates.borrowed(run, thread, node):
        permits = requests.with_borrowed(permits, borrowed)
    programs.move_logs_to(node_run)
    step.start(context, run.prefix, wf_run, node_run, arguments, permits, queue)
