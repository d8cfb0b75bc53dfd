"""Moves a run to another version of its WfSpec, at a step that its migration plan names.

All threads of a run share one heap, so the run changes its version as a whole, while thread 0 is its only live thread.
`moves/analysis/carryover.py` decides which values carry over.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from konik.api.pb.node_run_pb2 import LogLine
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine import version
from konik.statemachine.engines.python.live.sessions.host import ReadOnlyHost
from konik.statemachine.moves import adoption
from konik.statemachine.moves.analysis.carryover import Carryover, carryover
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.rejection import Rejection, failed_precondition, invalid
from konik.statemachine.runs.node_type import WARNING, At
from konik.statemachine.runs.wf_runs import Run, destination


class Target(NamedTuple):
    """The step of the new version at which a run continues."""

    node: NodePlan
    carryover: Carryover
    waited_ms: int = 0
    """See `At.waited_ms`."""


def check(run: Run) -> None:
    """Raises INVALID_ARGUMENT or FAILED_PRECONDITION if the run cannot follow the plan that it was just given."""
    plan = _plan_of(run)
    if run.wf_run.wf_spec_id != plan.old_wfSpec:
        old = plan.old_wfSpec
        raise failed_precondition(f"the plan is for runs of {old.name} {old.major_version}.{old.revision}")
    for source in sorted(_targets(run)):
        _carryover(run, source)
    _check_values(run)


def target_of(
    run: Run, thread: ThreadRun, node: NodePlan, log: Callable[[LogLine], object], has_record_keys: bool = False
) -> Target | None:
    """Returns the step of the new version that replaces this one, if the run migrates here.

    A run that has changed since it was given the plan may no longer fit it. It then drops the plan, and logs why.
    `has_record_keys` is the state of an open evaluator, whose writes are not stored yet.
    """
    if run.migration is None or thread.number != 0 or thread.HasField("pending_failure"):
        return None
    targets = _targets(run)
    if node.name not in targets or _has_interrupts(run):
        return None
    try:
        found = _carryover(run, node.name)
        _check_values(run, has_record_keys)
        if version.MIGRATED_INPUTS.is_active(run.context.txn):
            _check_inputs(run, [name for name in found.inputs if name not in _given(run)])
    except Rejection as refusal:
        old, new = run.wf_run.wf_spec_id, destination(_plan_of(run))
        stays = f"The run stays in version {old.major_version}.{old.revision}"
        text = f"{stays} and does not migrate to {new.major_version}.{new.revision}: {refusal.message}"
        log(LogLine(level=WARNING, text=text, place=node.places[0] if node.places else ""))
        run.follow(None)
        run.save()
        return None
    return Target(_new_version(run).entrypoint.nodes[targets[node.name]], found)


def _has_interrupts(run: Run) -> bool:
    """The handlers that run or are queued belong to the current version."""
    has_any = run.wf_run.concurrent_handlers or run.wf_run.pending_interrupts
    return bool(has_any) and version.ORDERED_TURNS.is_active(run.context.txn)


def leave_wait(at: At) -> Target | None:
    """Migrates a run that stands at a wait. Returns the step to start, or None if the thread stays at its NodeRun.

    A wait that is the same in both versions continues, with its timer or form. Otherwise it is given up, and the new
    wait takes over its start if the timer is unchanged.
    """
    run, node_run = at.run, at.node_run
    if not at.plan.traits.migrates_while_open or node_run.failures or node_run.HasField("cancellation"):
        return None
    if (target := target_of(run, at.thread, at.plan, node_run.logs.append)) is None:
        if run.migration is None:
            run.save_node_run(node_run)
        return None
    found, is_faithful = target.carryover, version.FAITHFUL_HANDOVER.is_active(run.context.txn)
    can_restart = found.can_restart and not adoption.is_answered(at)
    # A wait starts again, if it can, when its arguments read a value that the migration assigns. Version 2 assumes
    # that they read every such value, and ignores a changed deadline.
    reads_given = any(name in found.arguments or not is_faithful for name in _given(run))
    if found.is_same_step and (found.has_same_deadline or not is_faithful) and not (can_restart and reads_given):
        change_version(run, found)
        adoption.relabel(run, node_run, at.thread.thread_spec_name, target.node.name)
        return None
    if not can_restart:
        return None
    waited_ms = adoption.give_up(at)
    change_version(run, found)
    return target._replace(waited_ms=waited_ms) if found.has_same_timer and is_faithful else target


def change_version(run: Run, found: Carryover) -> None:
    """Moves the run to the destination of its plan. No evaluator may be open."""
    adoption.transfer(run, _new_version(run), found, _given(run))


def _plan_of(run: Run) -> WorkflowMigrationPlan:
    assert run.migration is not None
    return run.migration


def _new_version(run: Run) -> Plan:
    return run.context.existing_plan(destination(_plan_of(run)))


def _targets(run: Run) -> dict[str, str]:
    threads, name = _plan_of(run).thread_migrations, run.plan.entrypoint.name
    nodes = threads[name].node_migrations if name in threads else {}
    return {source: nodes[source].new_node_name for source in nodes}


def _given(run: Run) -> Mapping[str, VariableValue]:
    threads, name = run.wf_run.migration_variables, _new_version(run).entrypoint.name
    assignments = threads[name].var_assignment_by_var_name if name in threads else {}
    return {name: assignments[name].literal_value for name in sorted(assignments)}


def _carryover(run: Run, source: str) -> Carryover:
    found = carryover(run.plan, source, _new_version(run), _targets(run)[source])
    if missing := [name for name in found.missing if name not in _given(run)]:
        raise invalid(f"the new version needs a value for {', '.join(missing)}; pass it in migration_vars_by_thread")
    return found


def _check_inputs(run: Run, names: list[str]) -> None:
    if (problem := adoption.misread_input(run, _new_version(run), names)) is not None:
        raise failed_precondition(f"{problem}; pass it in migration_vars_by_thread")


def _check_values(run: Run, has_record_keys: bool = False) -> None:
    """Tries out the given values, and checks that the run's dicts and sets will still find their keys."""
    module = _new_version(run).programs.module
    session = Session(module, ReadOnlyHost(run.context, run.prefix))
    for name, value in _given(run).items():
        try:
            session.assign(0, name, value, is_typed=version.FAITHFUL_HANDOVER.is_active(run.context.txn))
        except ProgramFailed as error:
            raise invalid(f"the value for {name} does not fit: {error.failure.text}") from None
    changed = class_changes.rehashed(run.plan.programs.module.definitions.classes, module.definitions.classes)
    if changed and (has_record_keys or session.has_record_keys):
        raise failed_precondition(
            f"the fields of {changed[0]} have changed, and the run uses records as keys of a dict or set; let it finish"
        )
