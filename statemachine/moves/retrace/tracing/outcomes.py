"""What the programs of a run have read: its inputs, and how each of its steps has ended."""

from collections.abc import Set
from contextlib import suppress

from konik.api.pb.enums_pb2 import COMPLETED, TASK_SUCCESS
from konik.api.pb.internal_pb2 import KeptValue
from konik.api.pb.node_run_pb2 import Failure, Repair
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.steps import STEPS, child_wf, task
from konik.statemachine.moves import adoption
from konik.statemachine.moves.retrace.tracing import history
from konik.statemachine.moves.retrace.tracing.history import Incomplete, PastStep, Untraceable
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.storage.cells import name_key
from konik.statemachine.runs import failures, outputs
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES, VARIABLES, child_result_part, first_input_part, variable_part

_EXPIRED = "it has received an event that has since expired"


def first_input(run: Run, plan: Plan, name: str) -> VariableValue:
    """Returns what a run of `plan` that was started like this one would have got for a parameter."""
    name = renamed_inputs(run, plan).get(name, name)
    if has_default(run, name):
        if (declared := plan.entrypoint.variables[name]).required:
            is_new = name not in run.wf_run.passed_inputs
            raise Untraceable(
                f"the new parameter `{name}` has no default"
                if is_new
                else f"it has not passed `{name}`, which has lost its default"
            )
        return declared.var_def.default_value
    if (found := stored_input(run, name)) is None:
        raise _lost(name)
    return found.value


def has_default(run: Run, name: str) -> bool:
    """Returns whether the run is known to have started without this input. A switch keeps its defaults."""
    if run.wf_run.switch_position:
        return name not in switch_origins.stored(run).inputs and not run.wf_run.passed_inputs.get(name)
    return not run.wf_run.passed_inputs.get(name, name in first_version(run).programs.module.definitions.inputs)


def parameters(plan: Plan) -> list[str]:
    return [name for name in plan.entrypoint.variables if name in plan.programs.module.definitions.inputs]


def renamed_inputs(run: Run, plan: Plan) -> dict[str, str]:
    """Returns the present name of each passed input to which `plan` provably gives a new name, by that new name."""
    old, new = (each.programs.module.definitions.inputs for each in (run.plan, plan))
    if new <= old or run.wf_run.switch_position or not version.VALUE_IDENTITY.is_active(run.context.txn):
        return {}
    pairs = zip(parameters(plan), parameters(run.plan), strict=False)
    changed = {name: present for name, present in pairs if name != present}
    # A name that both versions have was reordered, not renamed.
    if not (old.isdisjoint(changed) and new.isdisjoint(changed.values())):
        return {}
    return {name: present for name, present in changed.items() if _is_renamed(run, plan, present, name)}


def _is_renamed(run: Run, plan: Plan, present: str, name: str) -> bool:
    if has_default(run, present) or (given := stored_input(run, present)) is None:
        return False
    earlier = stored_input(run, name)
    if has_default(run, name):
        if earlier is not None:
            return False  # The past of another variable needs that name.
    elif earlier is None or earlier.value != given.value:
        return False
    elif plan.spec.id in run.wf_run.old_wf_spec_versions:
        return True  # The run has had this value in that version.
    # Any other edit could change what the value means, such as its unit. An unused parameter has no known meaning.
    return run.plan.programs.usages.is_used(present) and run.plan.programs.structure.is_kept_by(plan.programs.structure)


def carry_inputs(run: Run, plan: Plan) -> None:
    """Call it before a move. A renamed input also keeps its old name, under which earlier versions read it."""
    for name, present in renamed_inputs(run, plan).items():
        _keep(run, present, name)
        if has_default(run, name):  # Otherwise it has its first name again, and may not be known to have been passed.
            run.wf_run.passed_inputs[name] = True


def _keep(run: Run, name: str, under: str) -> None:
    key = run.prefix + first_input_part(under)
    if run.context.load(KEPT_VALUES, key) is None and (given := stored_input(run, name)) is not None:
        run.context.save(KEPT_VALUES, key, KeptValue(value=given.value, masked=given.masked))


def stored_input(run: Run, name: str) -> KeptValue | Variable | None:
    load, prefix = run.context.load, run.prefix
    return load(KEPT_VALUES, prefix + first_input_part(name)) or load(VARIABLES, prefix + variable_part(0, name))


def _lost(name: str) -> Incomplete:
    return Incomplete(f"an earlier release has started it, and has not kept the first value of `{name}`")


def first_version(run: Run) -> Plan:
    """Returns the version with which the run has started or restarted, or which it has left at its last switch."""
    first = history.record(run, run.threads[0], history.first_position(run))
    return (
        history.version_of(run, first.node_run.switch.old_wf_spec_id) if run.wf_run.switch_position else first.version
    )


def output(step: PastStep) -> VariableValue:
    """Returns the output of a step that has succeeded."""
    if (kind := step.plan.kind) == Kind.WAIT_FOR_CHILD_WF:
        return _child_result(step) or VariableValue()
    found = STEPS[kind].stored_output(step) if kind in STEPS else None
    is_handler_start = kind == Kind.ENTRYPOINT and step.thread.HasField("interrupt_trigger_id")
    if found is None and (kind == Kind.EXTERNAL_EVENT or is_handler_start):
        raise Incomplete(_EXPIRED)
    return found or VariableValue()


def unread_output(step: PastStep) -> VariableValue | None:
    """Returns what has reached an open step while its thread was paused."""
    if step.node_run.status in TERMINAL or not has_started(step):
        return None
    if step.plan.kind == Kind.EXTERNAL_EVENT:
        found = external_events.next_for(step.run, step.node_run)
        return None if found is None else found.load(step.run).content
    has_succeeded = step.plan.kind == Kind.TASK and task.task_of(step).task_run.status == TASK_SUCCESS
    return output(step) if has_succeeded or adoption.is_answered(step) else None


def is_masked(step: PastStep) -> bool:
    """Returns whether the history hides the step's failure or output."""
    if step.failure is not None:
        return step.failure.masked
    if step.node_run.task.HasField("task_run_id"):
        task_run = task.task_of(step).task_run
        return task_run.masked or any(each.masked_value for each in task_run.attempts)
    return step.plan.kind == Kind.WAIT_FOR_CHILD_WF and (_kept_result(step) or KeptValue()).masked


def _kept_result(step: PastStep) -> KeptValue | None:
    return step.run.context.load(KEPT_VALUES, step.run.prefix + child_result_part(step.thread.number, step.position))


def _child_result(step: PastStep) -> VariableValue:
    if (stored := _kept_result(step)) is not None:
        return stored.value
    child = child_wf.child_of(step)
    if child is None or child.wf_run.status != COMPLETED:
        raise Incomplete("it has waited for a child workflow whose result was deleted")
    return outputs.whole(step.run.context, child.wf_run)


def failure(step: PastStep, plan: Plan) -> Failure:
    """Returns the failure of a step, with the names that `plan` has for its classes."""
    recorded = step.node_run.failures[-1]
    if step.node_run.wf_spec_id == plan.spec.id:
        named = Failure()
        named.CopyFrom(recorded)
    else:
        named = failures.of_child(plan, step.version, recorded)
    named.was_properly_handled = False
    return named


def was_skipped(step: PastStep) -> bool:
    """Returns whether an uncaught failure was skipped, and not retried. Release 0.2.0 has not recorded which."""
    kinds = [each.kind for each in step.node_run.repairs if each.kind in (Repair.RESCUE, Repair.SKIP)]
    if kinds:
        return kinds[-1] == Repair.SKIP
    return history.record(step.run, step.thread, step.position + 1).plan.name != step.plan.name


def is_cancellation(failure: Failure | None) -> bool:
    return failure is not None and not {"Aborted", "DeadlineReached", failures.REWOUND}.isdisjoint(failure.classes)


def has_started(step: PastStep) -> bool:
    """Returns whether the step has had any effect. A cancellation or its own arguments can keep it from starting."""
    if not step.node_run.failures:
        return True
    if step.plan.traits.ends_thread:
        return False
    work = getattr(step.node_run, step.plan.kind)
    match step.plan.kind:
        case Kind.START_MULTIPLE_THREADS:
            return bool(work.HasField("group"))
        case Kind.RUN_CHILD_WF:
            return bool(work.HasField("child_wf_run_id"))
        case Kind.EXTERNAL_EVENT:
            return bool(work.HasField("correlation_key")) or not step.plan.node.external_event.HasField(
                "correlation_key"
            )
        case Kind.WAIT_FOR_CONDITION:
            return True
    return bool(work.ByteSize())


# Legacy: the behaviour and the data of earlier versions.


def require_first_inputs(run: Run) -> None:
    """Raises Incomplete if a run of an earlier release may have overwritten an input."""
    if run.wf_run.switch_position:
        return  # The switch has kept each input, or its heap has the value that has replaced it.
    if not version.RETRACEABLE_HISTORY.is_in(run.wf_run.machine_version) and (lost := _overwritten(run)):
        raise _lost(min(lost))


def keep_intact_inputs(run: Run) -> None:
    """Call it before a repair. A run of an earlier release keeps no input by itself when it overwrites one."""
    is_old = not version.RETRACEABLE_HISTORY.is_in(run.wf_run.machine_version)
    if is_old and version.VALUE_IDENTITY.is_active(run.context.txn):
        with suppress(Incomplete):
            for name in sorted(first_version(run).programs.module.definitions.inputs - _overwritten(run)):
                _keep(run, name, name)


def _overwritten(run: Run) -> set[str]:
    """Returns the inputs whose first values a run of an earlier release may have lost."""
    names = set(recording.assigned_since(run, 0))
    for id in (*run.wf_run.old_wf_spec_versions, run.wf_run.wf_spec_id):
        plan = history.version_of(run, id)
        names |= _assigned(run, plan) | set(plan.entrypoint.indexed_documents)
    # An input without a cell in the heap has not been touched, so it still has its first value.
    return {
        name
        for name in sorted(names & first_version(run).programs.module.definitions.inputs)
        if run.context.txn.get(run.prefix + keys.PART_HEAP + name_key(0, name)) is not None
        and not (version.VALUE_IDENTITY.is_active(run.context.txn) and _is_first(run, stored_input(run, name)))
    }


def _is_first(run: Run, stored: KeptValue | Variable | None) -> bool:
    return stored is not None and (isinstance(stored, KeptValue) or recording.has_first_collection(run, stored))


def _assigned(run: Run, plan: Plan) -> Set[str]:
    """A run of one version has run no code that lies after its open step, or a rewind has restored its inputs."""
    if not run.wf_run.old_wf_spec_versions and version.VALUE_IDENTITY.is_active(run.context.txn):
        last = history.last_record(run, run.threads[0])
        is_standing = last.node_run.status not in TERMINAL or last.thread.rescuable
        if is_standing and last.plan.traits.does_work:
            return plan.programs.conditions.assigned_before(last.plan.name)
    return plan.programs.conditions.assigned
