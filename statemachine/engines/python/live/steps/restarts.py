"""Restarting: at an EXIT node with `restart`, thread 0 starts again in the workflow's current version.

The WfRun stays, so its events, queued interrupts, parent, schedule, callers and incidents need no handover. Positions
keep counting, so every later call has a new idempotency key, and a late report or timer matches no new step. The
Variables and the heap are replaced, and the NodeRuns from `WfRun.first_position` on are the history of a new run.
`pruning.py` drops those before it.

* Only the arguments remain, with their masks. Searches find the run by them, and `deadline=` starts again.
* Running handlers and `finally` blocks finish first. Arguments that read what a handler changes are computed again, or
  the compiler warns.
* Unreceived events, interrupts and requests wait for the new code. Spawned children continue.
* Callers, parents and schedules see one unfinished run.
* The latest 100 earlier steps, or `keep_steps`, stay readable. A run has at most 2,147,483,647 steps over all its
  restarts.
"""

from copy import deepcopy
from itertools import islice
from typing import NamedTuple

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.history import pruning
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions import checks, masks
from konik.statemachine.engines.python.live.steps import current_version
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.storage import cells
from konik.statemachine.runs import indexed_inputs, variables
from konik.statemachine.runs.events import drops, external_events
from konik.statemachine.runs.incidents import compensations
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.starts import new_node_run, record_passed
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES, RUN_INPUTS, VARIABLES
from konik.statemachine.values.expressions.evaluate import evaluate


class Restart(NamedTuple):
    """What a run is about to restart with."""

    choice: current_version.Choice
    inputs: dict[str, VariableValue]


def prepare(at: At) -> Restart:
    """Encodes the inputs, which can fail the node. It changes nothing."""
    given = at.plan.node.exit.restart.inputs
    inputs = {name: evaluate(given[name], variables.Scope(at.run, at.thread)) for name in sorted(given)}
    choice = current_version.choose(at, at.run.plan, inputs)
    checks.require_inputs(at.run.context, choice.plan, inputs)
    return Restart(choice, inputs)


def restart(at: At, prepared: Restart) -> None:
    """Puts thread 0, whose EXIT has completed, at a new ENTRYPOINT. No other thread is live."""
    run, main, plan = at.run, at.thread, prepared.choice.plan
    assert wakeups.first(run, wakeups.LIVE) is None, "a run restarts while one of its threads is live"
    at.node_run.logs.extend(prepared.choice.warnings)
    at.node_run.exit.restarted_in.CopyFrom(plan.spec.id)
    run.save_node_run(at.node_run)
    masked = [name for name, given in sorted(at.plan.node.exit.restart.inputs.items()) if run.masks(given)]
    run.start_task = None
    _remove_variables(run)
    switch_origins.forget(run)
    _pass_interrupts_on(run, plan)
    _reset(run, plan)
    record_passed(run.wf_run, plan, prepared.inputs)
    new_node_run(run, main, plan.entrypoint.nodes[plan.entrypoint.entrypoint])
    variables.create(run, main, prepared.inputs)
    masks.protect(run, masked)
    indexed_inputs.update(run)
    run.context.fuel += limits.FUEL_PER_NODE + 2 * limits.FUEL_PER_VARIABLE * len(plan.entrypoint.variables)
    delete_earlier_heap(run)
    pruning.on_restart(run)


def _remove_variables(run: Run) -> None:
    """Also removes those that migrations have left, their index entries, and what retracing has kept of them."""
    context, own = run.context, keys.PART_VARIABLE + keys.number(0)
    declared, kept = run.prefix + own, run.prefix + keys.PART_KEPT_VALUE + own
    for key, _ in list(context.scan(declared, keys.after(declared))):
        context.remove(VARIABLES, key)
    for key, _ in list(context.scan(kept, keys.after(kept))):
        context.remove(KEPT_VALUES, key)
    for part in (run.prefix + keys.PART_KEPT_REPAIR, run.prefix + keys.PART_WORKSPACE, run.prefix + keys.PART_SEEDS):
        context.txn.write(dict.fromkeys(key for key, _ in context.txn.scan(part, keys.after(part))))
    context.remove(RUN_INPUTS, run.prefix + keys.PART_INPUTS)
    context.flush()  # Otherwise the new objects would count as updates of these.


def _pass_interrupts_on(run: Run, plan: Plan) -> None:
    """A queued interrupt keeps its place if the new version has a handler for it, and is otherwise left to a wait."""
    queue = run.wf_run.pending_interrupts
    if plan.spec.id == run.plan.spec.id:
        return
    before, after = (
        {each.external_event_def_id.name for each in either.entrypoint.spec.interrupt_defs if each.replies}
        for either in (run.plan, plan)
    )
    queued = deepcopy(queue[:])
    del queue[:]
    for pending in queued:
        name = pending.external_event_id.external_event_def_id.name
        if name in before and name not in after:
            drops.drop(run.context, pending.external_event_id, "the run restarted in a version without its handler")
        elif name in plan.entrypoint.interrupts:
            pending.handler_spec_name = plan.entrypoint.interrupts[name]
            queue.append(pending)
        else:
            drops.give_back(run.context, pending.external_event_id)


def _reset(run: Run, plan: Plan) -> None:
    wf_run, main = run.wf_run, run.threads[0]
    for field in ("aborted", "aborted_by_parent", "aborted_again", "failed_handler", "child_thread_ids"):
        main.ClearField(field)
    for name in ("old_wf_spec_versions", "handlers_dropped", "handlers_failed", "aborted_handlers", "passed_inputs"):
        wf_run.ClearField(name)
    owed = [deepcopy(each) for each in wf_run.compensations if not each.succeeded]
    del wf_run.compensations[:]
    if compensations.is_owed(run):
        wf_run.compensations.extend(owed)
    else:
        wf_run.compensations_failed = 0
    wf_run.compensations_succeeded = 0
    main.current_node_position += 1
    wf_run.restarts += 1
    wf_run.first_position, wf_run.earlier_threads = main.current_node_position, wf_run.greatest_threadrun_number
    wf_run.machine_version = version.active(run.context.txn)
    wf_run.wf_spec_id.CopyFrom(plan.spec.id)
    main.wf_spec_id.CopyFrom(plan.spec.id)
    main.thread_spec_name = plan.entrypoint.name
    run.follow(None)
    run.changed_versions()
    external_events.drop_early(run)
    run.save()


def delete_earlier_heap(run: Run) -> bool:
    """Deletes a portion of the heap, and returns whether it is empty. If not, thread 0 is woken for the next one.

    Unbinding the names would leave cycles behind. They go first, so that no query follows one to a deleted object.
    """
    txn, heap, left = run.context.txn, run.prefix + keys.PART_HEAP, limits.CELLS_DELETED_PER_TURN_MAX
    for prefix in (heap + cells.NAMES, heap):
        for key, _ in list(islice(txn.scan(prefix, keys.after(prefix)), left)):
            txn.delete(key)
            left -= 1
    run.context.fuel += limits.FUEL_PER_WRITE * (limits.CELLS_DELETED_PER_TURN_MAX - left)
    run.wf_run.has_earlier_heap = not left
    run.save()
    if not left:
        wakeups.wake(run, 0)
    return left > 0
