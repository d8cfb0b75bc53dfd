"""Starts a WfRun, a thread that is stored inside it, or a NodeRun."""

from collections.abc import Container, Mapping

from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ENTRYPOINT, ThreadRun, ThreadType, WfRun
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.metrics import counters
from konik.statemachine.plan.compiled import NodePlan, Plan, ThreadPlan
from konik.statemachine.runs import ids, indexed_inputs, variables
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.queues import delayed_runs
from konik.statemachine.runs.wf_runs import Run, wake
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp


def start_wf_run(
    context: Context,
    plan: Plan,
    wf_run: WfRun,
    inputs: Mapping[str, VariableValue],
    *,
    is_id_generated: bool = False,
    origin: bytes | None = None,
    passed: Mapping[str, bool] | None = None,
    at_task: bool = False,
    starter: str = "",
) -> None:
    """Stores a new WfRun, which already has its id, with its entrypoint thread. It advances after this transaction.

    A generated id never repeats, so it needs no incarnation, and its idempotency keys stay short. With `at_task`, a
    standalone task begins at its TASK node, and in this transaction, which saves a NodeRun and a message.
    `origin` comes from `ids.origin`.
    """
    if version.RUN_ACTIONS.is_in(active := version.active(context.txn)):
        wf_run.started_by = starter
    if plan.semantics.has_incarnations and version.INCARNATIONS.is_in(active):
        wf_run.machine_version = active
        record_passed(wf_run, plan, inputs, passed)
        if not is_id_generated:
            wf_run.incarnation = ids.incarnation(context, origin)
    wf_run.wf_spec_id.CopyFrom(plan.spec.id)
    wf_run.status = RUNNING
    set_timestamp(wf_run.start_time, context.now_ms)
    run = Run(context, keys.wf_run(context.tenant, wf_run.id), wf_run, plan)
    if version.EARLIER_EVENTS.is_in(wf_run.machine_version):
        wf_run.start_arrival = context.next_arrival()
        external_events.drop_early(run)
    launch(run, new_thread(run, plan.entrypoint, ENTRYPOINT, None), inputs, plan.task_node if at_task else None)
    if plan.spec.input_index.fields:
        indexed_inputs.update(run)
    elif (plan.indexed_arguments or plan.spec.job.searchable) and version.INDEXED_ARGUMENTS.is_in(
        wf_run.machine_version
    ):
        indexed_inputs.add_arguments(run, inputs)
    run.save()
    counters.wf_run_changed(context, wf_run, "started", wf_run.start_time)
    if at_task:
        engine_of(plan).start_task(run)
    else:
        delayed_runs.add(run)
        wake(context, wf_run.id)


def record_passed(wf_run: WfRun, plan: Plan, inputs: Container[str], known: Mapping[str, bool] | None = None) -> None:
    """Sets `WfRun.passed_inputs`. A caller whose `inputs` include the defaults gives what is `known` instead."""
    if version.VALUE_IDENTITY.is_in(wf_run.machine_version):
        optional = (name for name, each in plan.entrypoint.variables.items() if each.var_def.HasField("default_value"))
        for name in optional:
            if known is None or name not in inputs:
                wf_run.passed_inputs[name] = name in inputs
            elif name in known:
                wf_run.passed_inputs[name] = known[name]


def new_thread(run: Run, plan: ThreadPlan, type: ThreadType, parent: ThreadRun | None) -> ThreadRun:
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


def launch(
    run: Run, created: ThreadRun, inputs: Mapping[str, VariableValue], node: NodePlan | None = None
) -> ThreadRun:
    """Adds a new thread to the WfRun, at `node` or else at its ENTRYPOINT node."""
    thread = run.wf_run.thread_runs.add()
    thread.CopyFrom(created)
    thread.status = RUNNING
    set_timestamp(thread.start_time, run.now_ms)
    run.add(thread)
    plan = run.thread_plan(thread)
    new_node_run(run, thread, node or plan.nodes[plan.entrypoint])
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
