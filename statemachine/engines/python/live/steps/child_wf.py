"""RUN_CHILD_WF and WAIT_FOR_CHILD_WF. Unless the child is detached, the second directly follows the first."""

from collections.abc import Mapping

from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.control import abort, discarding
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions import checks, masks, placeholders, recording
from konik.statemachine.engines.python.live.steps import child_ids, current_version
from konik.statemachine.engines.python.live.steps.step import StepType
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs import run_actions, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.failures import CHILD_NOT_STARTED, NodeFailed, of_arguments, of_child
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.nodes.child_wf import WAIT_FOR_CHILD_WF_NODE, start_child
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL, Run
from konik.statemachine.values.value import MASK


def _start(at: At) -> None:
    context, started = at.run.context, at.node_run.run_child_wf
    masked = [name for name, given in sorted(at.plan.node.run_child_wf.inputs.items()) if at.run.masks(given)]
    language = at.run.plan.programs.module.definitions.language
    is_chosen = at.plan.node.run_child_wf.HasField("child_id") and version.CHOSEN_CHILD_IDS.is_in(language)
    if is_chosen:
        child_ids.make_available(at)
    try:
        start_child(at, _version, is_id_checked=is_chosen)
    except NodeFailed as error:
        raise NodeFailed(of_arguments(error, at.plan.node)) from None
    finally:
        # The NodeRun keeps the inputs only to show them.
        for name in masked:
            started.inputs[name].CopyFrom(MASK)
        if started.ByteSize() > limits.MIRRORED_BYTES_MAX:
            started.ClearField("inputs")
    context.fuel += limits.FUEL_PER_NODE
    if masked and (child := wf_runs.find(context, started.child_wf_run_id)) is not None:
        masks.protect(child, masked, hides_fields=at.run.wf_run.masked and version.MASKED_DESCENDANTS.is_in(language))


def _version(at: At, pinned: Plan, inputs: Mapping[str, VariableValue]) -> Plan:
    plan = pinned
    if at.plan.node.run_child_wf.prefers_current:
        choice = current_version.choose(at, pinned, inputs)
        at.node_run.logs.extend(choice.warnings)
        plan = choice.plan
    placeholders.require_code(plan)
    checks.require_inputs(at.run.context, plan, inputs, CHILD_NOT_STARTED)
    return plan


def _child_id(at: At) -> VariableValue:
    return VariableValue(wf_run_id=at.node_run.run_child_wf.child_wf_run_id)


def child_of(at: At) -> Run | None:
    """Returns the child that the node waits for, or None if it was deleted."""
    return wf_runs.find(at.run.context, at.node_run.wait_for_child_wf.child_wf_run_id)


def _wait(at: At) -> None:
    started = at.run.node_run(at.thread, at.node_run.id.position - 1).run_child_wf
    at.node_run.wait_for_child_wf.child_wf_run_id.CopyFrom(started.child_wf_run_id)
    if (child := child_of(at)) is not None:
        child.wf_run.parent_trigger.waiting_node_run.CopyFrom(at.node_run.id)
        child.save()


def _has_completed(at: At) -> bool:
    child = child_of(at)
    # A child's thread is only beaten during a handler, which is this run's or that of a run above it.
    if child is not None and (at.run.plan.entrypoint.interrupts or at.run.wf_run.HasField("parent_trigger")):
        wakeups.wake_all(child, wakeups.BEATEN, removes=True)
    if child is not None and discarding.reopen_child(at, child):
        return False
    if child is not None and child.wf_run.status in FAILED:
        # This step has aborted the child, so it raises its own cancellation instead of the child's failure.
        if at.node_run.HasField("cancellation") and child.threads[0].aborted:
            return False
        if child.wf_run.HasField("failure"):
            raise NodeFailed(of_child(at.run.plan, child.plan, child.wf_run.failure))
    return WAIT_FOR_CHILD_WF_NODE.proceed(at)


def _result(at: At) -> VariableValue | None:
    result = WAIT_FOR_CHILD_WF_NODE.output(at)
    recording.keep_child_result(at, result or VariableValue(), is_masked=at.work.threads[0].output_masked)
    return result


def _abort(at: At) -> bool:
    child = child_of(at)
    if child is None:
        return True
    if abort.is_new_for_children(at) or not version.REPEATED_ABORTS.is_active(at.run.context.txn):
        run_actions.record_if_live(child, RunAction.ABORTED, run_actions.by_parent(child))
        engine_of(child.plan).abort(child, abort.reason_for_children(at.node_run), by_parent=True)
    return child.wf_run.status in TERMINAL


RUN = StepType(_start, output=_child_id, stored_output=_child_id)
WAIT = StepType(_wait, _has_completed, _result, _abort, stored_output=lambda at: None)  # Retracing finds its own.
