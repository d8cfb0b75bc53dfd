"""The unchecked handover: moves a run that cannot be retraced to another version, at the step where it stands.

Its variables keep their values, so nothing checks that the new code would have computed them. Work that has started
continues, a changed wait is replaced by one with the same start, and branches move only if their code is unchanged.
"""

from dataclasses import replace
from itertools import islice, product

from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live import transitions
from konik.statemachine.engines.python.live.control import interrupts
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.engines.python.live.sessions import masks
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.sessions.host import ReadOnlyHost
from konik.statemachine.engines.python.live.steps import task
from konik.statemachine.moves import adoption
from konik.statemachine.moves.analysis import pairing
from konik.statemachine.moves.analysis.carryover import Carryover, Mismatch, carryover, carryover_during
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import UNASSIGNED
from konik.statemachine.plan.disclosures import would_show
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.plan.programs import Programs
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.session import Session
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys


def hand_over(run: Run, plan: Plan, *, is_dry: bool) -> None:
    """Moves the run to `plan` and wakes it. With `is_dry` it changes nothing, and `plan` need not be registered.

    Raises FAILED_PRECONDITION with a short reason that has no value of the run. No evaluator may be open.
    """
    at = current_node(run, run.threads[0])
    _require_standing(at, plan)
    target, members = pairing.counterpart(run.plan, at.plan.name, plan), _live_branches(at)
    branches = pairing.same_branches(run.plan, at.plan.name, plan, target.name)
    if branches is None:
        raise failed_precondition("the concurrent branches of the current step have changed")
    found, continues = _carryover(at, plan, target.name)
    _require_readable_values(run, plan, found)
    if version.VALUE_IDENTITY.is_active(run.context.txn) and run.plan.programs.has_masks:
        _require_masks(at, plan, target.name, found)
    takes_new_options = target.kind == Kind.TASK and version.WHOLE_REQUESTS.is_active(run.context.txn)
    if takes_new_options:
        found = replace(found, temporaries=_computed_options(at, plan, target) | found.temporaries)
    if is_dry:
        return
    run.context.fuel += limits.FUEL_PER_NODE * (1 + len(members))
    waited_ms, old = 0 if continues else adoption.give_up(at), run.plan
    shared = _renamed(old, old.entrypoint.name, branches)
    kept = {new: name for new, name in found.temporaries.items() if name not in shared.values()}
    adoption.transfer(run, plan, replace(found, temporaries=kept | shared), {})
    for member in members:
        _move_branch(run, member, old, branches)
    if continues:
        adoption.relabel(run, at.node_run, plan.entrypoint.name, target.name)
        if takes_new_options and not at.node_run.failures:
            _change_options(current_node(run, at.thread))
    else:
        transitions.arrive(run, at.thread, target, preamble=found.preamble, waited_ms=waited_ms)
    if plan.entrypoint.interrupts:  # A new handler gets the events that no wait has taken.
        run.wf_run.has_stored_interrupts = True
    wakeups.wake(run, 0)
    wakeups.wake_all(run, wakeups.LIVE)  # A condition watches the names of temporaries.


def _computed_options(at: At, plan: Plan, target: NodePlan) -> dict[str, str]:
    """Returns the old name of each temporary that the call's options read. Both versions must compute it alike."""
    old, new, kept = at.run.plan.programs, plan.programs, {}
    stored = {
        _computation(old, at.plan, name): name
        for name in _read_by_options(old, at.plan)
        if name in old.dataflow.temporaries
    }
    for name in _read_by_options(new, target):
        if name not in new.dataflow.temporaries:
            if (
                not old.dataflow.origins(at.plan.name, name) - {UNASSIGNED}
                and name not in new.module.definitions.inputs
            ):
                raise failed_precondition(f"it has no value for the new variable `{name}`")
        elif (same := stored.get(_computation(new, target, name))) is not None:
            kept[name] = same
        else:
            raise failed_precondition(
                "the new code computes an option of the current call differently; try again after that call"
            )
    return kept


def _read_by_options(programs: Programs, call: NodePlan) -> list[str]:
    options = Node(task=call.node.task)
    options.task.ClearField("variables")
    return programs.search.names_in(code_of(options))


def _computation(programs: Programs, call: NodePlan, name: str) -> tuple[object, ...]:
    """Origins omit the code of functions and of other temporaries, so all functions or the whole statement count."""
    origins = programs.dataflow.origins(call.name, name)
    has_call, has_parts = programs.dataflow.omissions(call.name, name)
    return origins, has_call and str(programs.document["functions"]), has_parts and call.node.source


def _change_options(at: At) -> None:
    try:
        task.adapt(at, task.task_of(at))
    except failures.NODE_ERRORS:
        raise failed_precondition("the new options of the current call are invalid, or name a deleted limit") from None


def _require_standing(at: At, plan: Plan) -> None:
    run = at.run
    if not plan.spec.module:
        raise failed_precondition("the new version is not a @workflow function")
    if interrupts.handlers(run) or run.wf_run.pending_interrupts:
        raise failed_precondition("it has an unfinished interrupt handler")
    if at.plan.kind == Kind.EXIT or (run.wf_run.status in TERMINAL and not at.thread.rescuable):
        raise failed_precondition("it has ended")
    if at.plan.kind == Kind.NOP:
        raise failed_precondition("it has failed between two steps")
    if at.thread.HasField("pending_failure"):
        raise failed_precondition("it has an abort or a handler's error to raise")
    if run.wf_run.aborted_handlers:
        raise failed_precondition("it has an aborted interrupt handler")


def _live_branches(at: At) -> list[ThreadRun]:
    run = at.run
    prefix = run.prefix + wakeups.LIVE
    found = islice(run.context.scan(prefix, keys.after(prefix)), limits.THREADS_SHOWN_MAX + 1)
    members = [run.thread(keys.last_number(key)) for key, _ in list(found)]
    if len(members) > limits.THREADS_SHOWN_MAX:
        raise failed_precondition(f"it has more than {limits.THREADS_SHOWN_MAX} unfinished branches")
    # A rescue resumes a failed branch, which would still be in the old version.
    if any(run.node_run(each).start_multiple_threads.group.failed for each in (at.thread, *members)):
        raise failed_precondition("it has a failed branch")
    return members


def _carryover(at: At, plan: Plan, target: str) -> tuple[Carryover, bool]:
    """Also returns whether the NodeRun continues, instead of being replaced."""
    node_run, old = at.node_run, at.run.plan
    is_over = bool(node_run.turn or node_run.failures) or node_run.HasField("cancellation") or adoption.is_answered(at)
    has_started = not at.plan.traits.passes_time
    # A condition is evaluated again, so it needs its arguments in any case.
    keeps_arguments = has_started or (is_over and at.plan.kind != Kind.WAIT_FOR_CONDITION)
    try:
        found = (carryover_during if keeps_arguments else carryover)(old, at.plan.name, plan, target)
    except Mismatch as mismatch:
        raise failed_precondition(mismatch.reason) from None
    except Rejection:
        raise failed_precondition("the workflow is too complex for a handover of its values") from None
    if found.missing:
        raise failed_precondition(f"it has no value for the new variable `{found.missing[0]}`")
    if found.is_same_step and found.has_same_deadline:
        return found, True
    if keeps_arguments or is_over or not found.can_restart:
        what = "the time limit around the current step" if found.is_same_step else "the current step"
        raise failed_precondition(f"{what} has changed, and the step cannot start again")
    return found, False


def _require_readable_values(run: Run, plan: Plan, found: Carryover) -> None:
    before, after = (each.programs.module.definitions.classes for each in (run.plan, plan))
    problem = next(class_changes.incompatibilities(before, after), None)
    if (problem := problem or adoption.misread_input(run, plan, found.inputs)) is not None:
        raise failed_precondition(problem)
    changed = class_changes.rehashed(before, after)
    if changed and Session(run.plan.programs.module, ReadOnlyHost(run.context, run.prefix)).has_record_keys:
        raise failed_precondition(f"it has used records as keys, and the fields of {changed[0]} have changed")
    old, new = run.plan.entrypoint.types, plan.entrypoint.types
    for name in found.live:
        if name in old and name in new and old[name].masked and not new[name].masked:
            raise failed_precondition(would_show(f"`{name}`"))


def _require_masks(at: At, plan: Plan, target: str, found: Carryover) -> None:
    """Temporaries and fields have no mask of their own, so this compares what the code does with their values."""
    old = at.run.plan
    for name in found.live:
        stored = old.programs.flows.sources(found.temporaries.get(name, name), (old.entrypoint.name, at.plan.name))
        for before, after in product(stored, plan.programs.flows.sources(name, (plan.entrypoint.name, target))):
            is_same = (before.kind, before.name) == (after.kind, after.name)
            if is_same and (reason := masks.disclosure(at.run, before, plan, after)):
                raise failed_precondition(reason)


def _renamed(old: Plan, thread_spec: str, branches: pairing.Branches) -> dict[str, str]:
    """Returns the old name of each new temporary that the branches use, and that this thread owns."""
    owned = old.programs.owned[thread_spec]
    return {new: name for name, new in branches.temporaries.items() if name in owned}


def _move_branch(run: Run, thread: ThreadRun, old: Plan, branches: pairing.Branches) -> None:
    spec, node_run = thread.thread_spec_name, run.node_run(thread)
    thread.wf_spec_id.CopyFrom(run.wf_run.wf_spec_id)
    thread.thread_spec_name = branches.threads[spec]
    threads.save(run, thread)
    adoption.move_variables(run, thread)
    with evaluator(run, thread.number) as programs:
        programs.rename(old.threads[spec].spec.temporaries, _renamed(old, spec, branches))
    adoption.relabel(run, node_run, thread.thread_spec_name, branches.nodes[spec, node_run.node_name])
