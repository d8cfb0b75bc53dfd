"""Starts and finishes threads."""

from collections.abc import Mapping

from konik.api.pb.enums_pb2 import COMPLETED, RUNNING, LHStatus
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD, ENTRYPOINT, ThreadRun, ThreadType, WfRun
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import inactive
from konik.statemachine.meta import cluster_config
from konik.statemachine.metrics import counters
from konik.statemachine.plan.compiled import NodePlan, Plan, ThreadPlan
from konik.statemachine.runs import indexed_inputs, variables
from konik.statemachine.runs.failure import NodeFailure
from konik.statemachine.runs.wf_runs import Run, wake
from konik.statemachine.storage import keys
from konik.statemachine.timing.timestamps import set_timestamp


def start_wf_run(context: Context, plan: Plan, wf_run: WfRun, inputs: Mapping[str, VariableValue]) -> None:
    """Stores a new WfRun, which already has its id, with its entrypoint thread. It advances after this transaction."""
    wf_run.wf_spec_id.CopyFrom(plan.spec.id)
    wf_run.status = RUNNING
    set_timestamp(wf_run.start_time, context.now_ms)
    run = Run(context, keys.wf_run(context.tenant, wf_run.id), wf_run, plan)
    start(run, plan.entrypoint, ENTRYPOINT, None, inputs)
    if plan.spec.input_index.fields:
        indexed_inputs.update(run)
    run.save()
    counters.wf_run_changed(context, wf_run, "started", wf_run.start_time)
    wake(context, wf_run.id)


def start(
    run: Run,
    plan: ThreadPlan,
    type: ThreadType,
    parent: ThreadRun | None,
    inputs: Mapping[str, VariableValue],
) -> ThreadRun:
    """Starts a thread at its ENTRYPOINT at once. Handlers must not queue, because active threads wait for them.

    Raises NodeFailure (INTERNAL_ERROR) at the hard limit of threads.
    """
    _require_below_hard_limit(run)
    return _launch(run, _new(run, plan, type, parent), inputs)


def _require_below_hard_limit(run: Run) -> None:
    if len(run.threads) >= limits.THREAD_RUNS_WITH_HANDLERS_MAX:
        raise NodeFailure(
            "INTERNAL_ERROR",
            f"the maximum number of ThreadRuns per WfRun, handlers and those included that have failed and were not "
            f"handled, is {limits.THREAD_RUNS_WITH_HANDLERS_MAX}",
        )


def start_child(run: Run, plan: ThreadPlan, parent: ThreadRun, inputs: Mapping[str, VariableValue]) -> int:
    """Creates a child thread and returns its number. It is queued if no slot is free or others are queued."""
    thread = _new(run, plan, CHILD, parent)
    if run.wf_run.thread_run_queue or not inactive.has_slot(run):
        inactive.queue(run, thread, inputs)
    else:
        _launch(run, thread, inputs)
    return thread.number


def require_capacity(run: Run, count: int) -> None:
    """Raises NodeFailure (INTERNAL_ERROR) if `count` more children would exceed a limit."""
    _require_below_hard_limit(run)
    total, maximum = inactive.count_active(run) + count, limits.THREAD_RUNS_PER_WF_RUN_MAX
    if total > maximum and cluster_config.members(run.context.txn).fail_at_thread_limit:
        # The setting exists to behave as LittleHorse does, and its clients compare this message.
        raise NodeFailure(
            "INTERNAL_ERROR",
            f"WfRun would have {total} ThreadRuns, exceeding the maximum number of ThreadRuns per WfRun: {maximum}. "
            f"Reduce the number of spawned ThreadRuns or increase LHS_X_MAX_THREAD_RUNS_PER_WF_RUN.",
        )
    queued = len(run.wf_run.thread_run_queue)
    if queued + count > limits.THREAD_RUNS_QUEUED_MAX:
        raise NodeFailure(
            "INTERNAL_ERROR",
            f"{count} more threads are too many: {queued} wait for their start already, and the maximum of both "
            f"together is {limits.THREAD_RUNS_QUEUED_MAX}",
        )


def start_queued(run: Run) -> bool:
    """Starts queued threads while slots are free. Returns whether it started any."""
    started = False
    while (queued := inactive.next_queued(run)) is not None:
        _launch(run, queued.thread_run, dict(queued.queued.input_vars))
        started = True
    return started


def _new(run: Run, plan: ThreadPlan, type: ThreadType, parent: ThreadRun | None) -> ThreadRun:
    """Creates a thread with the next number, without adding it to the WfRun."""
    run.affects_others = True
    if type != ENTRYPOINT:
        run.wf_run.greatest_threadrun_number += 1
    thread = ThreadRun(thread_spec_name=plan.name, type=type, number=run.wf_run.greatest_threadrun_number)
    thread.wf_spec_id.CopyFrom(run.wf_run.wf_spec_id if parent is None else parent.wf_spec_id)
    if parent is not None:
        thread.parent_thread_id = parent.number
        parent.child_thread_ids.append(thread.number)
    return thread


def _launch(run: Run, new: ThreadRun, inputs: Mapping[str, VariableValue]) -> ThreadRun:
    thread = run.wf_run.thread_runs.add()
    thread.CopyFrom(new)
    thread.status = RUNNING
    set_timestamp(thread.start_time, run.now_ms)
    run.add(thread)
    plan = run.thread_plan(thread)
    new_node_run(run, thread, plan.nodes[plan.entrypoint])
    variables.create(run, thread, inputs)
    return thread


def new_node_run(run: Run, thread: ThreadRun, plan: NodePlan) -> NodeRun:
    """Creates a RUNNING NodeRun at the thread's current position."""
    node_run = NodeRun()
    node_run.CopyFrom(plan.fresh)
    id = node_run.id
    id.wf_run_id.CopyFrom(run.wf_run.id)
    id.thread_run_number = thread.number
    id.position = thread.current_node_position
    set_timestamp(node_run.arrival_time, run.now_ms)
    run.save_node_run(node_run)
    return node_run


def complete(run: Run, thread: ThreadRun) -> None:
    _end(run, thread, COMPLETED)


def fail(run: Run, thread: ThreadRun, status: LHStatus, message: str) -> None:
    thread.error_message = message
    _end(run, thread, status)


def _end(run: Run, thread: ThreadRun, status: LHStatus) -> None:
    run.affects_others = True
    thread.status = status
    set_timestamp(thread.end_time, run.now_ms)
    if thread.number == 0:
        run.end(status)
