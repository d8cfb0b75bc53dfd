"""Says what another hold time or deadline means for a run's failures. `installation.py` applies it."""

from collections.abc import Iterator, Sequence
from typing import Final

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.node_run_pb2 import FailureHold, Repair
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.wf_run_pb2 import CHILD
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import requests, task_groups
from konik.statemachine.engines.python.live.control import failure_holds
from konik.statemachine.engines.python.retrace import findings, history
from konik.statemachine.engines.python.retrace.history import PastStep
from konik.statemachine.engines.python.retrace.tracer import AT_STEP, Tracer
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.encoding import milliseconds

_ENDS_HOLD: Final = "a deadline has passed, and ends the hold"
_AFTER_HOLD: Final = "the new deadline does not apply to an earlier hold"


def compare(record: PastStep, own: Tracer, new: Tracer, *, has_crashed: bool) -> Iterator[Finding]:
    """Both tracers have just followed the record. `has_crashed` says that the code before it has raised an error."""
    if record.is_abandoned:
        return
    if own.plan.hold_ms != new.plan.hold_ms:
        yield from _compare_periods(record, own, new, has_crashed=has_crashed)
    if record.node_run.HasField("hold"):
        yield from _compare_deadlines(record, own, new)
        yield from _compare_clauses(record, own, new)


def _compare_clauses(record: PastStep, own: Tracer, new: Tracer) -> Iterator[Finding]:
    """The trace never raises a failure that another one has replaced in its hold, or at which a pause keeps it."""
    outcome = record.node_run.hold.outcome
    is_unraised = outcome == FailureHold.CANCELLED or (record.is_last and record.thread.status not in TERMINAL)
    if outcome and is_unraised and _catches(new, record) and not _catches(own, record):
        is_rescued = outcome in (FailureHold.RETRIED, FailureHold.SKIPPED)
        yield findings.rescued(record.plan) if is_rescued else findings.timing(record.plan)


def _compare_periods(record: PastStep, own: Tracer, new: Tracer, *, has_crashed: bool) -> Iterator[Finding]:
    if failure_holds.is_held(record):
        is_over = failure_holds.start_of(record, own.plan.hold_ms) + new.plan.hold_ms <= record.run.now_ms
        yield findings.change("the held failure is released" if is_over else "the failure is held for another time")
    elif not any(each.kind in (Repair.RESCUE, Repair.SKIP) for each in record.node_run.repairs):
        errors = (each for each in record.node_run.failures if failures.status_of(each) == ERROR)
        if has_crashed or any(not own.catches(own.cursors[record.thread.number], each) for each in errors):
            yield findings.change("the new hold time does not apply to an earlier failure")


def _compare_deadlines(record: PastStep, own: Tracer, new: Tracer) -> Iterator[Finding]:
    number = record.thread.number
    old_ms, new_ms, node = _deadline_ms(own, number), _deadline_ms(new, number), new.node(new.cursors[number])
    if old_ms == new_ms:
        return
    if failure_holds.is_held(record):
        text = _ENDS_HOLD if new_ms <= record.run.now_ms else "a timer changes"
        yield findings.change(text, findings.place_of(node))
    elif min(old_ms, new_ms) <= _end_ms(record):
        yield findings.change(_AFTER_HOLD, findings.place_of(node))


def _deadline_ms(tracer: Tracer, thread: int) -> int:
    """A program has only the deadline of its run."""
    if (cursor := tracer.cursors[thread]).state == AT_STEP:
        return next((each.due_ms for each in cursor.alarms if each.kind == each.DEADLINE), limits.TIME_MS_MAX)
    return _run_deadline_ms(tracer)


def is_newly_caught(last: PastStep, own: Tracer, new: Tracer) -> bool:
    """Returns whether the thread holds a failure that only the new code catches, in that thread or above it."""
    if not failure_holds.is_held(last) or new.cursors[last.thread.number].HasField("cut"):
        return False
    return version.WHOLE_REQUESTS.is_active(last.run.context.txn) and _catches(new, last) and not _catches(own, last)


def _catches(tracer: Tracer, last: PastStep) -> bool:
    thread, failure = last.thread, failures.of_child(tracer.plan, last.version, last.node_run.failures[0])
    while not tracer.catches(tracer.cursors[thread.number], failure):
        if (parent := last.run.parent(thread)) is None or parent.number not in tracer.cursors:
            return False
        if thread.type == CHILD:
            failure = task_groups.raised_at(tracer.node(tracer.cursors[parent.number]), failure)
        thread = parent
    return True


def compare_run_deadlines(own: Tracer, new: Tracer, earlier: Sequence[Finding]) -> Iterator[Finding]:
    """Most steps report a deadline that has passed, but a thread in clean-up or between two steps has no such step.

    The deadline still ends pauses and handlers there, and the history does not record a pause.
    """
    if not version.WHOLE_REQUESTS.is_active(own.run.context.txn):
        return
    run, times = own.run, {_run_deadline_ms(own), _run_deadline_ms(new)}
    end_ms = milliseconds(run.wf_run.end_time) or run.now_ms
    if len(times) == 1 or min(times) > end_ms or any(each.consent.startswith("timing:") for each in earlier):
        return
    if any(each.HasField("cut") for each in new.cursors.values()) and _run_deadline_ms(new) > run.now_ms:
        return  # The run continues from its failure, and has time left.
    if becomes_overdue(own, new) or not any(each.text in (_ENDS_HOLD, _AFTER_HOLD) for each in earlier):
        text = "its deadline changes, and the old or the new one has passed"
        yield Finding(kind=Verdict.DIFFERS, text=text, consent="timing:deadline")


def becomes_overdue(own: Tracer, new: Tracer) -> bool:
    """Returns whether only the new deadline of the run has passed, and would have ended a pause or a handler."""
    run = own.run
    if not (run.threads[0].halt_reasons or run.wf_run.concurrent_handlers):
        return False
    is_active = version.WHOLE_REQUESTS.is_active(run.context.txn)
    return is_active and _run_deadline_ms(new) <= run.now_ms < _run_deadline_ms(own)


def _run_deadline_ms(tracer: Tracer) -> int:
    try:
        time = requests.value(tracer.plan.entrypoint.spec.deadline, tracer.evaluator(0))
    except NodeFailed:
        return limits.TIME_MS_MAX
    return milliseconds(time.utc_timestamp) if time.HasField("utc_timestamp") else limits.TIME_MS_MAX


def _end_ms(record: PastStep) -> int:
    """Returns the latest time at which a finished hold can have ended."""
    run, thread = record.run, record.thread
    left_ms = milliseconds(thread.end_time) if record.is_last else history.record(run, thread, record.position + 1).ms
    return min(left_ms or run.now_ms, milliseconds(record.node_run.hold.until))
