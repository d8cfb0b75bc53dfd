"""Moves a builder workflow's only thread from one task to the next. `engines/littlehorse/` is the specification."""

from konik.api.pb.enums_pb2 import RUNNING
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import advance, suspension
from konik.statemachine.plan.compiled import EdgePlan, NodePlan, Plan
from konik.statemachine.runs import variables
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import node_run_part
from konik.statemachine.straight import steps
from konik.statemachine.straight.calls import FirstAttempt
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.links import linked
from konik.statemachine.straight.steps import TaskStep
from konik.statemachine.values import work
from konik.statemachine.values.expressions.evaluate import evaluate


def on_success(run: Run, call: FirstAttempt) -> None:
    """Anything but a task after the call is left to the engine, within the same transaction."""
    context, thread = run.context, run.threads[0]
    position = thread.current_node_position
    key = run.prefix + node_run_part(0, position)
    try:
        node_run = steps.waiting(context, key)
        assert node_run.task.task_run_id.SerializeToString() == call.id, "the only thread does not wait for this call"
        if thread.status != RUNNING:  # After a stop and a resume, it is HALTING until its task ends.
            raise Declined("state of the thread")
        if suspension.find(run) is not None:
            raise Declined("state of the step")
        left, edge, step = linked(context, _following, run.plan, node_run.node_name)
    except Declined:
        advance.advance(run, run.threads.get(call.task_run.source.task_node.node_run_id.thread_run_number))
        return
    steps.complete(context, key, node_run, call.attempt.end_time)
    output = call.attempt.output
    if left.keeps_output:
        variables.keep_output(run, thread, left.name, output)
    scope = Scope(run, thread, left.name, output)
    if edge.mutations:
        variables.mutate(run, edge, scope, left.name)
    context.spend(work.PER_STEP)
    thread.current_node_position = position + 1
    run.save()
    node_run = steps.new(context, step.node_run, run.wf_run, 0, position + 1)
    step.start(context, run.prefix, run.wf_run, node_run, [evaluate(each, scope) for each in step.arguments])


def _following(context: Context, plan: Plan, name: str) -> tuple[NodePlan, EdgePlan, TaskStep]:
    """Returns a task's node, its edge, and the task after it. With conditions, an assignment causes a further pass."""
    left = plan.entrypoint.nodes[name]
    edge = left.edges[0]
    if edge.condition is not None or plan.has_conditions:
        raise Declined("condition")
    step = steps.of_node(context, plan, plan.entrypoint.name, edge.sink)
    assert not step.has_route, "only a WfSpec with a module can name a queue or a limit"
    return left, edge, step
