"""A failed run whose `finally` blocks have taken steps continues from its failure, with a consent for each step.

Those steps are abandoned. Their effects stay, and they run again when the code next leaves their `try`.
"""

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.moves.retrace.steps import losses
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, BEFORE_STEP, Tracer, Turn
from konik.statemachine.plan.labels import label
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs.wf_runs import Run


def _tail(last: PastStep) -> list[PastStep]:
    """Returns the clean-up records that end a thread of a failed run. The record before them comes first."""
    run, thread, found = last.run, last.thread, [last]
    if run.wf_run.status != ERROR or last.plan.kind != Kind.NOP or not history.is_present(run, thread):
        return []
    while _is_cleanup(found[0]) and len(found) <= limits.STEPS_SKIPPED_MAX:
        if run.find_node_run(thread.number, found[0].position - 1) is None:
            break
        run.context.fuel += limits.FUEL_PER_WAKEUP
        found.insert(0, history.record(run, thread, found[0].position - 1))
    return found


def _is_cleanup(record: PastStep) -> bool:
    node = record.plan.node
    return record.plan.kind == Kind.NOP or (
        node.shielded and not node.compensates and record.plan.kind != Kind.START_MULTIPLE_THREADS
    )


def failed_step(last: PastStep) -> PastStep | None:
    """Returns the step whose failure has ended the thread after `finally`, if that step can start again."""
    step, thread = next(iter(_tail(last)), last), last.thread
    # A `finally` block marks the failure as handled, and then ends the thread with that same failure.
    if step.failure is None or not step.failure.was_properly_handled or step.failure.classes != thread.failure.classes:
        return None
    if step.plan.traits.ends_thread or step.plan.traits.has_children or step.plan.node.compensates:
        return None
    # A handler's failure or an operator's abort is not the step's own error, so a retry would not cure it.
    if thread.HasField("failed_handler") or thread.aborted != thread.aborted_by_parent:
        return None
    return None if flow.is_caught(step.version, step.node_run.thread_spec_name, step.plan.name, step.failure) else step


def refuse_plain_rescue(run: Run) -> None:
    """Raises FAILED_PRECONDITION with the consents that the run needs, if it needs any."""
    if run.wf_run.status == ERROR and not run.wf_run.rescuable and version.FAITHFUL_REPAIRS.is_active(run.context.txn):
        tails = (tail for tail in map(_tail, history.last_records(run)) if tail)
        starts = (
            tail[0] for tail in tails if failed_step(tail[-1]) or not (tail[0].failure or tail[0].plan.node.compensates)
        )
        if consents := sorted({each.consent for start in starts for each in since(start, start.position + 1)}):
            raise failed_precondition(
                f"the run cannot be rescued without a consent, because `finally` has already taken steps. "
                f"Their effects stay. To continue anyway, accept {' and '.join(consents)}"
            )


def has_failed_at(record: PastStep) -> bool:
    """Returns whether the record is the `failed_step` of its thread, and steps of clean-up follow it."""
    if record.failure is None or record.run.wf_run.status != ERROR:
        return False
    step = failed_step(history.last_record(record.run, record.thread))
    return step is not None and step.position == record.position and bool(since(record, record.position + 1))


def repeat(step: PastStep, new: Tracer, turn: Turn) -> None:
    """Cuts the trace, which has just followed that record, unless its code catches the failure after the clean-up."""
    cursor = new.cursors[step.thread.number]
    if not cursor.HasField("cut"):
        if cursor.state != AT_STEP or new.catches(cursor, outcomes.failure(step, new.plan)):
            return
        cursor.state, cursor.cut.position, cursor.cut.repeats = BEFORE_STEP, step.position, True
    elif not step.plan.traits.is_wait and outcomes.has_started(step):
        if any(each == label(step.plan.node) for each, _ in new.plan.programs.statements_of_steps):
            turn.findings[-1] = findings.again(step.plan)  # The step was matched as one that is over.
    cursor.cut.through = step.thread.current_node_position
    turn.findings += since(step, step.position + 1)


def is_past(record: PastStep, cut: TraceCursor.Cut) -> bool:
    """Returns whether the code that leads to the record is clean-up, and so does not run again after the cut."""
    return record.position > cut.position and (cut.follows_failed_code or bool(since(record, cut.position + 1)))


def mark(last: PastStep, cut: TraceCursor.Cut) -> None:
    """Completes the records of a cut, after the thread has got its continuation."""
    continuation = last.run.node_run(last.thread).continuation
    if cut.repeats:
        continuation.repeats = True
    elif cut.follows_failed_code:
        marker = last.run.node_run(last.thread, cut.position).abandoned
        marker.follows_failed_code, continuation.computed_at = True, marker.sequence


def since(record: PastStep, position: int) -> list[Finding]:
    """Returns a finding for each step of clean-up from a position on, or none if anything else has happened since."""
    tail = _tail(history.last_record(record.run, record.thread))[1:]
    steps = [each for each in tail if tail[0].position <= position <= each.position and each.plan.kind != Kind.NOP]
    lost = (it for each in steps if each.plan.traits.takes_message for it in losses.of(each))
    taken = [
        Finding(
            kind=Verdict.DIFFERS,
            text=f"it has {findings.done(step)} in a `finally` block after its failure",
            place=findings.place_of(step),
            consent=f"cleanup:{label(step.node).name}",
        )
        for step in (each.plan for each in steps)
    ]
    return [*taken, *(Finding(kind=Verdict.DIFFERS, text=each.text, consent=each.consent) for each in lost)]
