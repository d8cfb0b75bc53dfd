"""Reads a task's result as the code after its step will. A TaskDef does not describe the inside of a JSON value."""

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs import tree
from konik.api.programs.notes import OUTPUT, DeclaredTask
from konik.api.programs.serialization import dump
from konik.api.programs.walker import find
from konik.statemachine import limits
from konik.statemachine.engines.python.live.sessions import checks
from konik.statemachine.engines.python.live.sessions.inputs import GivenInputs
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.programs.codec.wire_type import NULLABLE, OPAQUE
from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import wf_spec_key
from konik.statemachine.values.value import without_unset


def fits(run: Run, step: NodeRunId, result: VariableValue) -> bool:
    """Like the check of inputs, it has little fuel, and leaves the rest of a large value to the run."""
    try:
        _reread(run, step, [result], limits.FUEL_PER_INPUT_CHECK)
    except ProgramFailed as failed:
        return {"TypeError", "ValueError"}.isdisjoint(failed.failure.classes)
    return True


def wrong_parts(run: Run, step: NodeRunId, task: str, result: VariableValue) -> dict[str, str]:
    """Implements `Engine.check_completion`."""
    context, plan = run.context, run.plan
    programs, node_run = plan.programs.typed, run.find_node_run(step.thread_run_number, step.position)
    if plan.is_task and (described := plan.programs.sent_types.get(("result", ""))):
        note = programs.notes.on_value("result", "")
    elif plan.is_strict_in(context.txn) and node_run is not None and node_run.HasField("task"):
        if node_run.wf_spec_id != plan.spec.id:
            return {}
        described = _type_after(plan, node_run)
        note = programs.notes.on_value(OUTPUT, task)
    else:
        return {}
    if described in ("any", "none"):
        return {}
    return checks.of_result(context, plan, DeclaredTask(described, "", True, note), result, hides_keys=False)


def read_alike(run: Run, step: NodeRunId, one: VariableValue, other: VariableValue) -> bool:
    try:
        values = _reread(run, step, [one, other], FUEL_MAX)
    except ProgramFailed:
        return False
    return without_unset(values[0]) == without_unset(values[1])


def is_unreadable(run: Run, described: tree.Json, output: VariableValue, is_result: bool) -> bool:
    """Returns whether a program fails to read a step's output. It tolerates more in a result than from a client."""
    session = Session(module := run.plan.programs.module, GivenInputs(run.context, {}))
    declared = module.definitions.codec.link(described)
    try:
        session.call(declared.decode, output, session.meter, OPAQUE if is_result else NULLABLE)
    except ProgramFailed as failed:
        return not {"TypeError", "ValueError"}.isdisjoint(failed.failure.classes)
    finally:
        run.context.fuel += session.meter.used
    return False


def _reread(run: Run, step: NodeRunId, values: list[VariableValue], fuel: int) -> list[VariableValue]:
    """Returns the values as the run would send them on, or as they are if the step is gone. Raises ProgramFailed."""
    node_run = run.find_node_run(step.thread_run_number, step.position)
    if node_run is None or not node_run.HasField("task"):
        return values
    plan = run.context.plan(wf_spec_key(run.context.tenant, node_run.wf_spec_id))
    if plan is None:
        return values
    session = Session(module := plan.programs.module, GivenInputs(run.context, {}))
    session.meter.refill(fuel)
    typed = module.expression(dump(tree.Encode(None, _type_after(plan, node_run))))
    try:
        return [session.reread(typed, each) for each in values]
    finally:
        run.context.fuel += session.meter.used


def _type_after(plan: Plan, step: NodeRun) -> object:
    """The next node reads the result, unless nothing uses it."""
    nodes = plan.threads[step.thread_spec_name].nodes
    following = nodes[nodes[step.node_name].edges[0].sink]
    return next((each.described for each in find(code_of(following.node), tree.StepOutput)), "any")
