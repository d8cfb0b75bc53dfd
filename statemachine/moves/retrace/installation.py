"""Makes a finished trace the state of its run, within one transaction."""

from collections.abc import Iterable
from dataclasses import replace

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.node_run_pb2 import Continuation
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.kernel.requests import Alarm
from konik.statemachine.engines.python.live import timeouts, transitions
from konik.statemachine.engines.python.live.control import abort, blocks, failure_holds, handler_failures
from konik.statemachine.engines.python.live.history import node_runs, pruning
from konik.statemachine.engines.python.live.repairs import rescue
from konik.statemachine.engines.python.live.scheduling import threads
from konik.statemachine.engines.python.live.sessions import mirror, recording
from konik.statemachine.engines.python.live.steps import STEPS, task
from konik.statemachine.moves import adoption
from konik.statemachine.moves.retrace.steps import open_steps
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, FAILED, Tracer
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.labels import label
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import failures, indexed_inputs, user_tasks
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.nodes import sleep
from konik.statemachine.runs.tasks import changes
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.timing import timers

_CLEANUP_STEPS_MAX = 32
"""A longer clean-up is taken to be that of the abort which its thread has raised."""


def abandon(last: PastStep, cut: TraceCursor.Cut) -> None:
    """Stops the thread's step, and marks the end of its history as abandoned. The step's work must stop at once."""
    run = last.run
    if failure_holds.is_held(last):
        failure_holds.lift(last)
    if last.node_run.status not in TERMINAL:
        STEPS[last.plan.kind].cancel(last)
        node_runs.end(last, HALTED)
    if cut.position > last.position:  # Nothing is abandoned, because the new code has caught the failure.
        last.node_run.failures[-1].was_properly_handled = True
        run.save_node_run(last.node_run)
    else:
        _mark(history.record(run, last.thread, cut.position), cut)


def _mark(first: PastStep, cut: TraceCursor.Cut) -> None:
    marker = first.node_run.abandoned
    marker.resumes_at, marker.sequence = first.thread.current_node_position + 1, recording.next_sequence(first.run)
    marker.assignments.update(cut.assignments)
    set_timestamp(marker.time, first.run.now_ms)
    first.run.save_node_run(first.node_run)


def continue_thread(run: Run, thread: ThreadRun, cursor: TraceCursor, *, is_rewind: bool = False) -> None:
    """Gives a thread whose step was abandoned the NodeRun from which it continues, once it may move."""
    cut, is_caught = cursor.cut, cursor.cut.position > thread.current_node_position
    first = None if is_caught else history.record(run, thread, cut.position)
    # Failed code has just run again, but the code before an abandoned step keeps its place in the history.
    computed_at = (
        recording.next_sequence(run) if first is None or first.plan.kind == Kind.NOP else first.node_run.sequence
    )
    continuation = Continuation(replaces_from=cut.position, computed_at=computed_at, changed=cut.changed)
    _aim(continuation, cursor)
    if not is_rewind and (thread.HasField("failure") or history.last_record(run, thread).plan.node.shielded):
        blocks.on_moved_back(run, thread, run.thread_plan(thread).nodes[cursor.node])
    transitions.postpone(run, thread, continuation)
    blocks.on_moved(run, run.node_run(thread).id)
    if is_caught:
        _mark(history.last_record(run, thread), cut)


def _aim(continuation: Continuation, cursor: TraceCursor) -> None:
    continuation.node_name = cursor.node
    continuation.ClearField("failure")
    if cursor.state == FAILED:
        continuation.failure.CopyFrom(cursor.failure)


def carry_over(lasts: Iterable[PastStep], old: Tracer, new: Tracer) -> None:
    """Gives the new version to the current NodeRuns that are kept. Their work continues as the new code asks."""
    remaining = [each for each in lasts if not new.cursors[each.thread.number].HasField("cut")]
    for last in remaining:
        _carry_over(last, old, new)
    waiting = [each for each in remaining if new.cursors[each.thread.number].HasField("request") and _may_queue(each)]
    for last in sorted(waiting, key=_place_in_line):
        cursor = new.cursors[last.thread.number]
        change_step(last, requests.as_step(new.node(cursor), cursor.request))
        last.run.save_node_run(last.node_run)


def _may_queue(step: PastStep) -> bool:
    return step.plan.traits.has_own_permits and step.node_run.status not in TERMINAL


def _place_in_line(step: PastStep) -> tuple[int, int]:
    """Steps ask for their new permits in the order in which they began to wait."""
    retry_ms = changes.retry_ms(task.task_of(step)) if step.plan.kind == Kind.TASK else None
    return retry_ms or step.ms, step.node_run.sequence


def _carry_over(last: PastStep, old: Tracer, new: Tracer) -> None:
    cursor, node_run, hold_ms = new.cursors[last.thread.number], last.node_run, old.plan.hold_ms
    own = old.cursors[last.thread.number]
    node, entrypoint = new.node(cursor), new.plan.threads[cursor.thread_spec].entrypoint
    # The new code's `except` clauses match by its own class names, so the stored failure gets those.
    if node_run.failures and last.plan.traits.has_result and handler_failures.origin_of(last) is None:
        node_run.failures[-1].classes[:] = outcomes.failure(last, new.plan).classes
    if node_run.HasField("continuation"):
        _aim(node_run.continuation, cursor)
        if node_run.HasField("deadline") and open_steps.awaits_permits(last):
            timeouts.reset(last, next((each.due_ms for each in cursor.alarms), None), None)
    is_there = cursor.state == AT_STEP or last.plan.kind == node.kind == Kind.NOP
    adoption.relabel(last.run, node_run, cursor.thread_spec, node.name if is_there else entrypoint)
    if node_run.status not in TERMINAL and cursor.state == AT_STEP and own.alarms != cursor.alarms:
        _set_alarms(last, own.alarms, cursor.alarms)
    if cursor.HasField("request") and not _may_queue(last):
        change_step(last, requests.as_step(node, cursor.request))
    if version.WHOLE_REQUESTS.is_active(last.run.context.txn):
        if cursor.state == AT_STEP and node.kind != last.plan.kind and not outcomes.has_started(last):
            getattr(node_run, node.kind).SetInParent()  # A step that was kept from starting matches any kind of step.
        if node_run.failures and last.plan.kind == node.kind == Kind.EXIT and last.thread.HasField("output"):
            change_step(last, node)  # A handler has failed after the result was stored.
        if failure_holds.is_held(last):
            _change_hold(current_node(last.run, last.thread), cursor, hold_ms)
        if last.thread.aborted and bool(hold_ms) != bool(new.plan.hold_ms):  # Only a version with holds notes that.
            at = current_node(last.run, last.thread)
            failure_holds.set_unwinding(at, not hold_ms and _is_raising_abort(at))
    last.run.save_node_run(node_run)


def _is_raising_abort(at: At) -> bool:
    """Returns whether the thread has raised an abort, and has taken only steps of clean-up since."""
    first = 0 if at.thread.number else history.first_position(at.run)
    positions = range(at.thread.current_node_position, first, -1)
    for step in (history.record(at.run, at.thread, each) for each in positions[:_CLEANUP_STEPS_MAX]):
        if any("Aborted" in each.classes for each in step.node_run.failures):
            return True
        node = step.plan.node
        is_cleanup = abort.is_cleanup(at) if step.is_last else node.shielded or node.HasField("shielded_if")
        if not is_cleanup and step.plan.traits.is_step:
            return False
    return len(positions) > _CLEANUP_STEPS_MAX and not abort.is_pending(at.thread)


def change_step(last: PastStep, request: NodePlan) -> None:
    change = STEPS[request.kind].change
    assert change is not None, "a request was noted for a step that cannot change"
    try:
        change(last, replace(last, plan=request))
    except failures.NODE_ERRORS as error:
        name, cause = label(request.node).name, findings.error_class(failures.of(error, last.run.plan))
        has_limits = request.node.task.permits or request.node.acquire.permits
        if has_limits and isinstance(error, failures.NodeFailure):  # Its message could show a masked value.
            cause += "; check that its limits exist"
        raise failed_precondition(f"the new code's options or arguments for {name} fail with {cause}") from None


def _change_hold(at: At, cursor: TraceCursor, old_hold_ms: int) -> None:
    at.node_run.ClearField("deadline")
    for alarm in cursor.alarms if cursor.state == AT_STEP else ():
        if alarm.kind == Alarm.DEADLINE:
            set_timestamp(at.node_run.deadline, alarm.due_ms)
    retime_hold(at, old_hold_ms)


def retime_hold(at: At, old_hold_ms: int) -> None:
    rescuable = failure_holds.is_of_code(at) or rescue.is_possible(at)
    failure_holds.retime(at, failure_holds.start_of(at, old_hold_ms), rescuable=rescuable)


def _set_alarms(step: PastStep, old: Iterable[TraceCursor.Alarm], new: Iterable[TraceCursor.Alarm]) -> None:
    due = {each.kind: each.due_ms for each in new}
    # A cancelled step still needs its deadline, which ends the hold of its failure.
    if not step.node_run.HasField("cancellation") or version.WHOLE_REQUESTS.is_active(step.run.context.txn):
        timeouts.reset(step, due.get(Alarm.DEADLINE), due.get(Alarm.TIMEOUT))
    if Alarm.END_OF_SLEEP in due:
        sleep.schedule(step, max(due[Alarm.END_OF_SLEEP], 0))
    if step.plan.kind == Kind.USER_TASK:
        old_ms, new_ms = (
            {each.action: each.due_ms for each in side if each.kind == Alarm.REMINDER} for side in (old, new)
        )
        user_tasks.move_reminders(step, old_ms, new_ms)


def install(new: Tracer, present: list[ThreadRun]) -> None:
    """Replaces the heap, and gives the run, its threads and their Variables the tracer's version."""
    run, plan, old = new.run, new.plan, new.run.plan
    new.commit()
    recording.write_part(run, keys.PART_HEAP, new.heap.cells())
    inputs = {name: outcomes.first_input(run, plan, name) for name in sorted(plan.programs.module.definitions.inputs)}
    outcomes.carry_inputs(run, plan)
    for name in sorted(old.programs.module.definitions.inputs - inputs.keys()):
        if (variable := run.context.load(VARIABLES, run.prefix + variable_part(0, name))) is not None:
            recording.keep_first_input(run, variable)
    for thread in present:
        spec = plan.threads[new.cursors[thread.number].thread_spec]
        for name in run.thread_plan(thread).variables:
            if name not in spec.variables:
                run.context.remove(VARIABLES, run.prefix + variable_part(thread.number, name))
        thread.wf_spec_id.CopyFrom(plan.spec.id)
        thread.thread_spec_name = spec.name
        threads.save(run, thread)
    if plan.spec.id != run.wf_run.wf_spec_id:
        adoption.adopt_version(run, plan)
        switch_origins.on_moved(run)
    for thread in present:
        adoption.move_variables(run, thread)
    for thread in present:
        mirror.rebuild(run, thread, inputs, new.trace.assigned)
    indexed_inputs.update(run)
    pruning.on_migrated(run, old)


def change_retention(run: Run, old: Plan) -> None:
    """Call it for a run that has moved, and stays failed."""
    old_ms = run.expiry_ms(old.retention)
    if old_ms != run.expiry_ms(run.plan.retention) and version.WHOLE_REQUESTS.is_active(run.context.txn):
        if old_ms is not None:
            timers.stop(run.context, old_ms, run.prefix + keys.PART_WF_RUN)
        run.start_retention()
