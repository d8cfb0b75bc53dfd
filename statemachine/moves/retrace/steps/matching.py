"""Matches the step that a tracer's code asks for with the one that the run has taken."""

from collections.abc import Sequence
from functools import partial

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow, requests
from konik.statemachine.engines.python.kernel.requests import Request
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.steps import task
from konik.statemachine.moves.retrace.steps import alignment, arguments, form_times, open_steps
from konik.statemachine.moves.retrace.steps.alignment import Difference
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, FAILED, Tracer, Turn
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.plan.labels import label
from konik.statemachine.runs import late_timers
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import start_ms


def follow(tracer: Tracer, record: PastStep, reference: Request | None = None, *, may_cut: bool = False) -> Turn:
    """Runs the code that leads to the record, and matches the step that it reaches.

    `reference` is what the run's own code asks of that step. With `may_cut`, the thread stands at the record, and
    can give it up for another step.
    """
    turn, cursor = Turn(), tracer.cursor(record.thread)
    if cursor is None or record.is_a_note:
        return turn
    cursor.ClearField("request")
    tracer.run_to_step(record, cursor, turn)
    if record.is_abandoned or not record.plan.traits.is_step:
        return turn
    for _ in range(limits.STEPS_SKIPPED_MAX):
        if _match(tracer, record, cursor, reference, turn, may_cut=may_cut):
            if record.plan.kind == Kind.WAIT_FOR_CHILD_WF and tracer.reacts_to_rescued_child(record):
                turn.findings.append(findings.rescued(tracer.node(cursor)))
            return turn
    raise findings.other_way(tracer.node(cursor), record)


def _match(
    tracer: Tracer, record: PastStep, cursor: TraceCursor, reference: Request | None, turn: Turn, *, may_cut: bool
) -> bool:
    """Compares the step that the code has reached with the record. Returns False if it has skipped that step."""
    node = tracer.node(cursor)
    # The step has failed in its arguments or its condition and had no effect, so it can be abandoned without a finding.
    if may_cut and record.failure is not None and (not _arguments_worked(record) or _is_endless_condition(record)):
        cursor.cut.position = cursor.cut.through = record.position
        return True
    if cursor.state == FAILED:
        if record.plan.kind == Kind.EXIT and record.thread.number == 0 and reference is not None:
            raise Untraceable("it has reached its end")
        raise findings.would_fail(cursor.failure)
    request = _request(tracer, record, node)
    if (is_matched := _without_validation(tracer, record, cursor, request, may_cut=may_cut)) is not None:
        return is_matched
    difference = None
    if not _is_same(tracer, record, node, request, reference):
        difference = alignment.explain(tracer.plan, node, record)
        is_gone = alignment.lacks(tracer.plan, record)
        is_edited = is_gone or difference is Difference.ARGUMENTS or alignment.is_rewritten(tracer.plan, node, record)
        if difference is Difference.ARGUMENTS and _stands_in_retry(tracer, record, request, reference):
            difference = None
        # Nobody has seen the open step, so it can take the new arguments without a consent.
        elif is_edited and _can_replace(record, node, request, reference):
            difference, cursor.replaces = None, True
        elif may_cut and (
            difference in (Difference.ARGUMENTS, Difference.EXTRA)
            or record.failure is not None
            or (is_gone and record.plan.kind == Kind.TASK)
        ):
            if outcomes.has_started(record):
                turn.findings.append(_given_up(tracer, record, node))
                turn.findings += form_times.of_reopened(record, node, reference, request)
            cursor.cut.position = cursor.cut.through = record.position
            return True
        elif (
            difference is None or request.failure is not None or not _may_differ(record, difference, request, reference)
        ):
            raise findings.other_way(node, record, request.failure)
    if difference is Difference.MISSING:
        turn.findings.append(findings.missing(node))
        tracer.host.load_output, cursor.node = partial(_refuse_output, node), node.edges[0].sink
        tracer.advance(record.thread, cursor)
        return False
    if difference is Difference.EXTRA:
        turn.findings.append(findings.extra(record.plan))
        return True
    if difference is Difference.ARGUMENTS:
        turn.findings.append(findings.arguments(node))
    cursor.state, cursor.position, turn.request = AT_STEP, record.position, request
    cursor.ClearField("failure")
    if request.failure is not None:
        cursor.failure.CopyFrom(request.failure)
    del cursor.alarms[:]
    cursor.alarms.extend(request.alarms)
    return True


def _without_validation(
    tracer: Tracer, record: PastStep, cursor: TraceCursor, request: Request, *, may_cut: bool
) -> bool | None:
    """Like `_match`, for a validation that only the code or only the run has. Returns None for any other step.

    It has no effect outside the run, so it needs no consent. A value that the run has used already stays as it is.
    """
    if not version.VALIDATION_STEPS.is_active(tracer.run.context.txn) or request.failure is not None:
        return None
    node = tracer.node(cursor)
    is_asked = tracer.plan.programs.is_validation(node.node)
    is_taken = record.version.programs.is_validation(record.plan.node)
    if is_asked and label(node.node) != label(record.plan.node):
        value = request.arguments[0]
        assert isinstance(value, VariableValue), "the argument of a task is no value"
        tracer.host.load_output = lambda: value
        cursor.node = node.edges[0].sink
        tracer.advance(record.thread, cursor)
        return False
    if not is_taken or is_asked:
        return None
    if may_cut:
        cursor.cut.position = cursor.cut.through = record.position
        return True
    return True if record.node_run.status == COMPLETED else None


def _stands_in_retry(tracer: Tracer, record: PastStep, request: Request, reference: Request | None) -> bool:
    """When failed code runs again, the steps that other threads have taken since keep their arguments.

    `_is_same` grants that to the steps of the present version. An earlier move must make no difference.
    """
    run, plan_id = tracer.run, tracer.plan.spec.id
    if plan_id != run.wf_run.wf_spec_id or plan_id == record.node_run.wf_spec_id:
        return False
    if reference is None or request.failure is not None or request.arguments == reference.arguments:
        return False
    is_allowed = _may_differ(record, Difference.ARGUMENTS, request, reference)
    return is_allowed and version.WHOLE_REQUESTS.is_active(run.context.txn)


def _can_replace(record: PastStep, node: NodePlan, request: Request, reference: Request | None) -> bool:
    """Returns whether an open step can become the one that the code asks for, in its place and with its start time."""
    old, new = label(record.plan.node), label(node.node)
    if reference is None or request.failure is not None or (old.kind, old.compensates) != (new.kind, new.compensates):
        return False
    if node.kind == Kind.USER_TASK and (old != new or request.arguments[2:] != reference.arguments[2:]):
        return False  # An answer must reach only the form that the person has seen.
    return open_steps.is_open(record) and open_steps.is_unseen(record)


def _given_up(tracer: Tracer, record: PastStep, node: NodePlan) -> Finding:
    is_same_step = label(node.node) == label(record.plan.node)
    if open_steps.is_repeated(record, tracer.plan):
        return findings.again(node if is_same_step else record.plan)
    if open_steps.is_unfinished_call(record) and open_steps.is_unseen(record):
        return findings.unstarted(record.plan)
    return findings.arguments(node) if is_same_step else findings.extra(record.plan)


def _request(tracer: Tracer, record: PastStep, node: NodePlan) -> Request:
    programs = tracer.evaluator(record.thread.number)
    if names := [recording.name_in(tracer.plan, tracer.run, each) for each in record.node_run.recomputed_from]:
        try:
            if (preamble := recording.preamble(tracer.plan, record.thread, node, names)) is not None:
                programs.run_preamble(preamble)
        except NodeFailed as error:
            return Request(list(error.failure.classes[:1]), [], error.failure)
    if record.node_run.user_task.HasField("first_asked_time"):
        tracer.host.ms = start_ms(record.node_run)
    request = requests.of(node, programs, tracer.host.ms, is_refused=_was_refused(record))
    for alarm in request.alarms:
        if alarm.kind == alarm.END_OF_SLEEP and late_timers.can_shorten(node.node.sleep, tracer.host.clock_readings):
            alarm.due_ms -= record.node_run.sleep.shortened_ms
    if node.kind == Kind.EXIT and record.thread.number == 0 and request.failure is None:
        request.arguments.clear()  # The result is computed again if the run continues.
    if node.kind == Kind.EXIT and record.thread.aborted:
        stacks = tracer.plan.programs.clauses[tracer.cursors[record.thread.number].thread_spec].unwinding
        request.arguments.append(any(tracer.session.is_true(each.only_if, record.thread.number) for each in stacks))
    return request


def _is_same(tracer: Tracer, record: PastStep, node: NodePlan, request: Request, reference: Request | None) -> bool:
    # The same version reaches the same graph node, so its arguments need no comparison.
    if record.node_run.wf_spec_id == tracer.plan.spec.id:
        return node.name == record.plan.name and (request.failure is None) == (_arguments_worked(record))
    if _was_refused(record) and Kind.EXIT not in (node.kind, record.plan.kind):
        return node.node.shielded == record.plan.node.shielded
    if label(node.node) != label(record.plan.node):
        return False

    def are_same(earlier: Sequence[object]) -> bool:
        before = record.plan.node
        compared = arguments.without_defaults(earlier, before.task, before.defaults, node.node.task)
        return arguments.are_same(tracer, node, request.arguments, compared)

    if reference is not None and are_same(reference.arguments):
        return True
    # After an earlier move, the run's own code may ask for other arguments than the task really got.
    if record.node_run.task.HasField("task_run_id"):
        return are_same([each.value for each in task.task_of(record).task_run.input_variables])
    return reference is None


def _was_refused(record: PastStep) -> bool:
    """Returns whether a pending failure or a deadline has kept the step from starting."""
    failure = record.failure
    if failure is None or outcomes.has_started(record):
        return False
    is_of_handler = record.pending is not None and history.is_failure_of(record.run.thread(record.pending), failure)
    return is_of_handler or outcomes.is_cancellation(failure) or _stands_at_error_of_handler(record, failure)


def _stands_at_error_of_handler(record: PastStep, failure: Failure) -> bool:
    """That handler is still present, so it is not listed as pending, and its error looks like one of the arguments."""
    run, thread = record.run, record.thread
    if not record.is_last or record.plan.kind == Kind.EXIT or failure.failure_name != "VAR_ERROR":
        return False
    if not thread.HasField("failed_handler") or not version.RETRACED_FAILURES.is_active(run.context.txn):
        return False
    handler = run.active_thread(thread.failed_handler)
    return handler is not None and history.is_failure_of(handler, failure)


def _is_endless_condition(record: PastStep) -> bool:
    return record.plan.kind == Kind.WAIT_FOR_CONDITION and flow.holds_limit(
        record.version, record.node_run.failures[-1]
    )


def _arguments_worked(record: PastStep) -> bool:
    failure = record.failure
    # Failing arguments raise VAR_ERROR before the step starts. Any other failure came after them.
    if failure is None or outcomes.has_started(record) or _was_refused(record) or failure.failure_name != "VAR_ERROR":
        return True
    # An EXIT waits for concurrent handlers, so it can raise a failure that was not pending when it began.
    run, thread = record.run, record.thread
    if record.plan.kind != Kind.EXIT or not version.RETRACED_FAILURES.is_active(run.context.txn):
        return False
    return thread.HasField("failed_handler") and history.is_failure_of(run.thread(thread.failed_handler), failure)


def _may_differ(record: PastStep, difference: Difference, request: Request, reference: Request | None) -> bool:
    """A consent cannot give a group other branches, or a cancelled branch compensations that it has not run."""
    if difference is not Difference.ARGUMENTS or reference is None:
        return True
    if record.plan.kind == Kind.START_MULTIPLE_THREADS:
        return request.arguments[:2] == reference.arguments[:2]
    # For an aborted thread, `_request` appends whether it still owes compensations as the last argument.
    return (
        record.plan.kind != Kind.EXIT or not record.thread.aborted or request.arguments[-1] == reference.arguments[-1]
    )


def _refuse_output(skipped: NodePlan) -> VariableValue:
    text = f"it has not {findings.done(skipped)}, whose result the new code needs"
    raise Untraceable(text, findings.place_of(skipped))
