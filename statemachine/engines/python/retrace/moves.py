"""Judges what another version would make of a run, and moves the run if that is right or accepted.

A move to the run's own version runs its failed code again.
"""

from collections import Counter
from itertools import islice

from konik.api.pb.enums_pb2 import ERROR, RUNNING
from konik.api.pb.node_run_pb2 import Failure, Repair
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, Verdict
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow, requests
from konik.statemachine.engines.python.live import handover, holds, inputs, masks, migration, rescue, wakeups
from konik.statemachine.engines.python.live.control import abort, deadline, failure_holds
from konik.statemachine.engines.python.live.host import RunHost
from konik.statemachine.engines.python.retrace import (
    cancelled_steps,
    cleanups,
    comparison,
    failed_compensations,
    findings,
    given_values,
    held_failures,
    history,
    installation,
    last_switch,
    open_steps,
    outcomes,
    passes,
    readers,
    reordering,
    rewinds,
    skips,
    workspace,
)
from konik.statemachine.engines.python.retrace.comparison import VersionComparison
from konik.statemachine.engines.python.retrace.history import Incomplete, PastStep, Untraceable
from konik.statemachine.engines.python.retrace.identity import IdentityComparison
from konik.statemachine.engines.python.retrace.late_code import LateCode
from konik.statemachine.engines.python.retrace.scratch_host import ScratchHost
from konik.statemachine.engines.python.retrace.tracer import AT_STEP, BEFORE_STEP, FAILED
from konik.statemachine.engines.python.retrace.workspace import ScratchHeap, Workspace
from konik.statemachine.plan.compiled import Plan, ThreadPlan
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import Session
from konik.statemachine.rejection import Rejection, failed_precondition, invalid
from konik.statemachine.runs import failures, repairs
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.wf_runs import FAILED as HAS_FAILED
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys

_BUSY = "it has not finished handling a failure; try again"
_REWINDING = "it has not finished a rewind; try again"
_LOST_CLAUSE = "its failure has passed through an `except` or a `finally` that the new code lacks"
_OTHER_COMPENSATIONS = "the pending compensations change"


def migrate(run: Run, plan: Plan, request: RepairAction.Migrate, fuel: int = 0) -> RepairResult:
    """Does one slice of the move."""
    if (refusal := _refusal(run, plan, request)) is not None:
        return RepairResult(is_done=True, verdict=refusal)
    if run.wf_run.HasField("rewind"):
        return _during_rewind(run, plan, request, is_dry=False)
    # A cancelled move leaves its workspace, and after a deletion other code can get the version's numbers.
    code = plan.spec.fingerprint.encode() if version.JOB_QUEUES.is_active(run.context.txn) else b""
    space = workspace.for_command(run, request, code)
    if _is_outdated(run, space):
        workspace.discard(run)
        space.clear()
    result, compared = _judge(run, plan, request, space, fuel)
    if not result.is_done:
        space.store(run)
        return result
    if result.verdict.moves and compared is None:
        _move_unchecked(run, plan)
    elif result.verdict.moves and compared is not None:
        _move(compared)
    workspace.discard(run)
    return result


def preview(run: Run, plan: Plan, request: RepairAction.Migrate, space: Workspace) -> RepairResult:
    """Does one slice of the judgement, and changes nothing but the workspace."""
    if (refusal := _refusal(run, plan, request)) is not None:
        return RepairResult(is_done=True, verdict=refusal)
    if run.wf_run.HasField("rewind"):
        return _during_rewind(run, plan, request, is_dry=True)
    if _is_outdated(run, space):
        space.clear()
    return _judge(run, plan, request, space, 0)[0]


def retry(run: Run) -> None:
    """Runs the code again whose failure is held. Raises FAILED_PRECONDITION."""
    request = RepairAction.Migrate(wf_spec_id=run.wf_run.wf_spec_id)
    result = migrate(run, run.plan, request, limits.FUEL_PER_RETRACED_STEP_MAX)
    if not result.is_done:
        raise failed_precondition(
            "the run's history is too long for a rescue; `konik incidents migrate` retries its code in slices"
        )
    if not result.verdict.moves:
        finding = result.verdict.findings[-1]
        raise failed_precondition(f"the run's code cannot be retried: {finding.text} {finding.place}".rstrip())


def _refusal(run: Run, plan: Plan, request: RepairAction.Migrate) -> Verdict | None:
    status = run.wf_run.status
    if plan.spec.id.name != run.wf_run.wf_spec_id.name:
        raise invalid("a run can only move to another version of its own workflow")
    if not (plan.semantics.can_be_retraced and run.plan.semantics.can_be_retraced):
        return findings.staying("only one of the two versions is a @workflow function")
    if status in TERMINAL and not (status == ERROR and request.failed):
        return findings.staying("it has failed" if status == ERROR else "it has ended")
    if run.migration is not None:
        return findings.staying("it has a migration plan")
    return None


def _during_rewind(run: Run, plan: Plan, request: RepairAction.Migrate, *, is_dry: bool) -> RepairResult:
    """Moves the run with its rewind. The rewind occupies the stored workspace, so the history must fit in a slice."""
    refusal = RepairResult(is_done=True, verdict=findings.staying(_REWINDING))
    if request.from_now_on or not version.WHOLE_REQUESTS.is_active(run.context.txn):
        return refusal
    result, compared = _judge(run, plan, request, Workspace(b""), 0)
    if compared is None or not result.verdict.moves or _disturbs_rewind(compared, result.verdict):
        return refusal
    if (waiting := rewinds.retraced_with(run, plan)) is None:
        return refusal
    if not is_dry:
        _move(compared)
        workspace.discard(run)
        waiting.store(run)
    return result


def _disturbs_rewind(compared: VersionComparison, verdict: Verdict) -> bool:
    """The operator has agreed to abandon exactly these steps, and to run exactly these compensations."""
    return (
        any(each.consent or each.text == _OTHER_COMPENSATIONS for each in verdict.findings)
        or any(each.HasField("cut") or each.replaces for each in compared.new.cursors.values())
        or compared.progress.has_skipped
        or compared.progress.HasField("new_seed")
    )


def _is_outdated(run: Run, space: Workspace) -> bool:
    """A thread has moved on from what an earlier slice has decided to abandon, or a step to replace has been seen."""
    cursors = space.progress.traces[1].cursors if space.progress.traces else {}
    for number, cursor in sorted(cursors.items()):
        if cursor.HasField("cut") or cursor.replaces:
            thread = run.active_thread(number)
            if thread is None or thread.current_node_position != (cursor.cut.through or cursor.position):
                return True
            if cursor.replaces and not open_steps.is_unseen(history.last_record(run, thread)):
                return True
    return False


def _judge(
    run: Run, plan: Plan, request: RepairAction.Migrate, space: Workspace, fuel: int
) -> tuple[RepairResult, VersionComparison | None]:
    """The comparison is None if the run cannot be retraced."""
    compared, has_identity = None, version.VALUE_IDENTITY.is_active(run.context.txn)
    try:
        if not space.progress.traces:
            _check_inputs(run, plan, takes_defaults=has_identity)
        compared = (IdentityComparison if has_identity else VersionComparison)(run, space, plan)
        if not compared.advance(fuel):
            return compared.unfinished(), compared
        if not _conclude(compared):
            space.start_again()
            return compared.unfinished(), compared
        if isinstance(compared, IdentityComparison) and not compared.settle():
            return compared.unfinished(), compared
        of_origin = last_switch.compare if run.wf_run.switch_position else given_values.of_restart
        found = [*of_origin(run, plan), *space.progress.findings]
        verdict = Verdict(kind=max((each.kind for each in found), default=Verdict.SAME), findings=found)
    except Incomplete as reason:
        verdict, compared = _unchecked(run, plan, reason), None
    except Untraceable as reason:
        verdict = findings.staying(reason.text, reason.place)
    if has_identity:
        given_values.judge_inputs(run, plan, verdict)
    verdict.moves = all(
        each.kind == Verdict.RECOMPUTED or (each.kind == Verdict.DIFFERS and each.consent in request.accept)
        for each in verdict.findings
    )
    if request.from_now_on:  # The past must stay as it is, and the consents are for the switch.
        verdict.moves = not verdict.findings
    if space.progress.HasField("refusal"):
        verdict = verdict if verdict.kind in (Verdict.SAME, Verdict.RECOMPUTED) else space.progress.refusal
    elif compared is not None and not verdict.moves and (held := _held_in_code(compared)):
        space.progress.still_failing.extend(held)
        space.start_again()
        space.progress.refusal.CopyFrom(verdict)
        return compared.unfinished(), compared
    return RepairResult(is_done=True, steps=space.progress.steps, verdict=verdict), compared


def _held_in_code(compared: VersionComparison) -> list[int]:
    """Returns the threads that a further pass is to leave at their held failures.

    Failed code that runs again does so at the present time, so other threads no longer find what it had assigned. That
    is no reason to stay if the new code would have failed in the same way.
    """
    run, failing = compared.run, compared.progress.still_failing
    if not (run.wf_run.threads_held and run.wf_run.greatest_threadrun_number):
        return []
    if compared.new.plan.spec.id == run.wf_run.wf_spec_id or not version.WHOLE_REQUESTS.is_active(run.context.txn):
        return []
    held = filter(comparison.awaits_repair, history.last_records(run, is_complete=True))
    return [each.thread.number for each in held if not outcomes.has_started(each) and each.thread.number not in failing]


def _unchecked(run: Run, plan: Plan, reason: Incomplete) -> Verdict:
    if run.wf_run.status in TERMINAL or plan.spec.id == run.wf_run.wf_spec_id:
        return findings.staying(reason.text, reason.place)
    try:
        handover.hand_over(run, plan, is_dry=True)
    except Rejection as refusal:
        return findings.staying(f"{reason.text}, and {refusal.message}")
    found = [findings.unchecked(reason), *readers.after_handover(run, plan)]
    _, is_complete = held_failures.all_held(run)
    if not is_complete:
        found.append(findings.change("it has so many children and branches that a newly caught failure may stay held"))
    return Verdict(kind=Verdict.DIFFERS, findings=found)


def _check_inputs(run: Run, plan: Plan, *, takes_defaults: bool) -> None:
    """An input must mean the same to the new code, even if that has not read it yet."""
    if ProbingSession(run.plan.programs.module, RunHost(run)).heap_bytes > limits.HEAP_BYTES_RETRACED_MAX:
        raise Incomplete(f"it has held more than {limits.HEAP_BYTES_RETRACED_MAX:,} bytes of values")
    module, old = plan.programs.module, run.plan.programs.module
    host = ScratchHost(run, plan, ScratchHeap(1), {})
    before, after = Session(old, ScratchHost(run, run.plan, ScratchHeap(0), {})), Session(module, host)
    renamed = outcomes.renamed_inputs(run, plan)
    for name in sorted(module.definitions.inputs):
        host.variable(0, name)
        _require_mask(renamed.get(name, name), run.plan.entrypoint, plan.entrypoint.types[name].masked)
        if takes_defaults and outcomes.has_default(run, name):
            continue
        before.meter.refill()
        after.meter.refill()
        if name in old.definitions.inputs and (
            problem := inputs.problem(before, after, name, module.definitions.classes)
        ):
            raise Untraceable(f"the input `{name}` {problem}")
    run.context.fuel += before.meter.used + after.meter.used


def _require_mask(name: str, before: ThreadPlan, is_masked: bool) -> None:
    """The compiler decides what is masked, so new code without the mask would pass the value on in the clear."""
    if name in before.types and before.types[name].masked and not is_masked:
        raise Untraceable(masks.would_show(f"`{name}`"))


# The end of the history


def _conclude(compared: VersionComparison) -> bool:
    """Checks the run's own trace, takes the new one to the present, and adds the findings about that.

    Returns False if failed code fails again. A further pass then runs it at its own time, and abandons nothing.
    """
    run, present = compared.run, compared.present()
    if run.wf_run.HasField("rewind"):
        rewinds.drop_kept_compensations(run, compared.tracers)
    passes.check(compared.own, present)
    lasts = [history.last_record(run, thread) for thread in present]
    for last in lasts:
        _check_place(compared, last)
        compared.compare_times(last.thread)
    if run.wf_run.status == ERROR and not any(compared.new.cursors[each.number].HasField("cut") for each in present):
        _catch(compared, lasts)
    continuing = [last for last in lasts if compared.new.cursors[last.thread.number].HasField("cut")]
    late = LateCode(compared.new, continuing)
    if failing := [last.thread.number for last in continuing if not _continue(compared, last)]:
        compared.progress.still_failing.extend(failing)
        return False
    for finding in late.findings():
        compared.add(finding)
    if continuing and run.wf_run.status == ERROR:
        _check_revival(compared, lasts)
        _compare_cancelled_steps(compared, lasts)
    elif run.wf_run.status == ERROR:
        _check_ending(compared, lasts)
    if not continuing and compared.new.plan.spec.id == run.wf_run.wf_spec_id:
        raise Untraceable("it has this version already")
    if version.WHOLE_REQUESTS.is_active(run.context.txn):
        _check_stopped_handlers(compared, lasts[0])
        _check_failed_threads(compared, lasts)
        for finding in open_steps.moved_calls(compared.own, compared.new, compared.progress.findings):
            compared.add(finding)
        for finding in reordering.compare(compared.progress, compared.own, compared.new):
            compared.add(finding)
        for finding in open_steps.postponed_deadlines(compared.own, compared.new, lasts):
            compared.add(finding)
        for finding in open_steps.missed_events(compared.new, lasts):
            compared.add(finding)
    skips.check_undos_ahead(compared.progress, compared.own, compared.new)
    for finding in held_failures.compare_run_deadlines(compared.own, compared.new, compared.progress.findings):
        compared.add(finding)
    for last, _ in held_failures.newly_caught(lasts, compared.own, compared.new):
        compared.add(findings.change("the new code catches the held failure", findings.place_of(last.plan)))
    _compare_interrupts(compared)
    _compare_values(compared, present)
    return True


def _check_place(compared: VersionComparison, last: PastStep) -> None:
    cursor = compared.new.cursor(last.thread)
    assert cursor is not None, "a present thread is not in the trace"
    if cursor.cut.repeats:
        return
    if last.thread.number in compared.progress.still_failing and comparison.awaits_repair(last):
        error = findings.error_class(last.node_run.failures[-1])
        if not _is_same_failure(cursor.failure, last.node_run.failures[-1]):
            raise Untraceable(f"the new code fails with {error}", cursor.failure.place)
        compared.add(findings.change(f"{repairs.STILL_FAILS} {error}", cursor.failure.place))
    if cursor.HasField("cut"):
        if not comparison.awaits_repair(last) and not (comparison.is_waiting(last) and not migration.is_answered(last)):
            raise Untraceable("it has just finished a step that the new code does not have; try again")
    elif last.plan.kind == "nop":
        if last.thread.status in TERMINAL and cursor.state != FAILED:
            raise Untraceable("it has failed where the new code would not have")
        if last.thread.status not in TERMINAL and not _fails_alike(compared, last):
            raise Untraceable(_BUSY)
    elif not last.node_run.HasField("continuation") and (cursor.state, cursor.position) != (AT_STEP, last.position):
        raise Untraceable(findings.extra(last.plan).text, findings.place_of(last.plan))


def _fails_alike(compared: VersionComparison, last: PastStep) -> bool:
    """Returns whether a program of the new code raises the failure at which a live thread stands."""
    cursor, recorded = compared.new.cursors[last.thread.number], last.node_run.failures
    if cursor.state != FAILED or compared.new.node(cursor).kind != "nop" or len(recorded) != 1:
        return False
    return _is_same_failure(cursor.failure, recorded[0])


def _is_same_failure(one: Failure, other: Failure) -> bool:
    return (one.classes, one.text) == (other.classes, other.text)


def _catch(compared: VersionComparison, lasts: list[PastStep]) -> None:
    """Finds the innermost thread whose error the new code catches. Its `except` clause is to run now."""
    for last in reversed(lasts):
        cursor = compared.new.cursors[last.thread.number]
        if cursor.state == AT_STEP and last.thread.status == ERROR and compared.new.raise_if_caught(last, cursor):
            cursor.cut.position = cursor.cut.through = last.position + 1
            return


def _continue(compared: VersionComparison, last: PastStep) -> bool:
    """Runs what replaces the thread's failed code, at the present time.

    Returns True if it gets to a step, and False if another version raises the same class of error.
    """
    run, new = compared.run, compared.new
    cursor = new.cursors[last.thread.number]
    if last.plan.kind == "nop" or cursor.cut.position > last.position:
        first = history.record(run, last.thread, min(cursor.cut.position, last.position))
        first.ms = run.now_ms
        new.run_again(first, cursor)
    failure = cursor.failure if cursor.state == FAILED else None
    if cursor.state == BEFORE_STEP:
        failure = requests.of(new.node(cursor), new.evaluator(last.thread.number), run.now_ms).failure
    if failure is not None and failures.status_of(failure) == ERROR:
        error = findings.error_class(failure)
        is_own = new.plan.spec.id == run.wf_run.wf_spec_id
        if not is_own and _may_keep_failure(compared, last, failure):
            return False
        raise Untraceable(
            f"the code fails again with {error}" if is_own else f"the new code fails with {error}", failure.place
        )
    if last.failure is not None:
        compensates = new.node(cursor).node.compensates and version.WHOLE_REQUESTS.is_active(run.context.txn)
        text = "the new code compensates after the failure" if compensates else "the new code gets past the failure"
        compared.add(findings.change(text, last.failure.place))
    return True


def _may_keep_failure(compared: VersionComparison, last: PastStep, raised: Failure) -> bool:
    is_alike = last.failure is not None and last.failure.classes == raised.classes and not outcomes.has_started(last)
    is_first_pass = not compared.progress.still_failing
    return is_alike and is_first_pass and version.WHOLE_REQUESTS.is_active(compared.run.context.txn)


def _check_revival(compared: VersionComparison, lasts: list[PastStep]) -> None:
    """A failed run continues like a rescued one, so nothing may have reacted to its failure."""
    run, cursors, waiting = compared.run, compared.new.cursors, set[int]()
    for last in reversed(lasts):
        thread = last.thread
        if cursors[thread.number].HasField("cut") or (thread.number in waiting and last.plan.kind != "nop"):
            waiting.add(thread.parent_thread_id)
            _require_time_left(last, cursors[thread.number])
        elif thread.status in HAS_FAILED and not thread.rescuable and not _is_inside_caught(compared, thread):
            raise Untraceable("it has already cleaned up after its failure", last.thread.failure.place)
    main = run.threads[0]
    if main.aborted and not main.aborted_by_parent and version.WHOLE_REQUESTS.is_active(run.context.txn):
        raise Untraceable("it has failed after it was aborted, and continuing could lose that abort")
    if (obstacle := rescue.obstacle_in_parents(run)) is not None:
        raise Untraceable(obstacle)


def _require_time_left(last: PastStep, cursor: TraceCursor) -> None:
    """A group that waits for its members again keeps its deadline."""
    is_late = any(each.kind == each.DEADLINE and each.due_ms <= last.run.now_ms for each in cursor.alarms)
    if is_late and not cursor.HasField("cut") and version.WHOLE_REQUESTS.is_active(last.run.context.txn):
        raise Untraceable("it has failed in a branch whose time limit has passed", findings.place_of(last.plan))


def _compare_cancelled_steps(compared: VersionComparison, lasts: list[PastStep]) -> None:
    """The steps that the failure has cancelled start again, as in a rescue. The new code would have left them open."""
    run, new = compared.run, compared.new
    if new.plan.spec.id == run.wf_run.wf_spec_id or not version.WHOLE_REQUESTS.is_active(run.context.txn):
        return
    for last in lasts:
        cursor = new.cursors[last.thread.number]
        if not cursor.HasField("cut") and not _is_left_behind(compared, last.thread):
            for finding in cancelled_steps.compare(last, new):
                compared.add(finding)


def _check_ending(compared: VersionComparison, lasts: list[PastStep]) -> None:
    """A run that stays failed takes no further step, so the new code must not owe one."""
    for last in lasts:
        if _owes_cleanup(compared, last):
            raise Untraceable("it has failed where the new code would have cleaned up", findings.place_of(last.plan))
        if _would_end_at_step(compared, last):
            raise Untraceable(_LOST_CLAUSE, findings.place_of(last.plan))
    run, plan = compared.run, compared.new.plan
    if run.expiry_ms(run.plan) != run.expiry_ms(plan) and version.WHOLE_REQUESTS.is_active(run.context.txn):
        compared.add(findings.change("the new retention applies, counted from the failure"))


def _check_failed_threads(compared: VersionComparison, lasts: list[PastStep]) -> None:
    """A failed branch or handler runs no further code, although it is present until its parent leaves the failure."""
    is_live = compared.run.wf_run.status not in TERMINAL
    for last in (each for each in lasts if each.thread.status in HAS_FAILED):
        if (is_live or _is_left_behind(compared, last.thread)) and _owes_cleanup(compared, last):
            text = "a branch or a handler has ended with a failure that the new code would have caught or cleaned up"
            raise Untraceable(text, findings.place_of(last.plan))
        if is_live and _would_end_at_step(compared, last):
            raise Untraceable(_LOST_CLAUSE, findings.place_of(last.plan))


def _is_left_behind(compared: VersionComparison, thread: ThreadRun) -> bool:
    """Returns whether a failed run continues without the thread. The handlers that it has aborted resume with it."""
    run, cursors = compared.run, compared.new.cursors
    if (parent := run.parent(thread)) is None or thread.number in run.wf_run.aborted_handlers:
        return False
    return cursors[parent.number].HasField("cut") or _is_left_behind(compared, parent)


def _owes_cleanup(compared: VersionComparison, last: PastStep) -> bool:
    return compared.new.would_clean_up(last) and not compared.own.would_clean_up(last)


def _would_end_at_step(compared: VersionComparison, last: PastStep) -> bool:
    """Returns whether the thread has ended in code, and the new code at the failed step, where a rescue can retry."""
    own, new = (each.node(each.cursors[last.thread.number]).kind for each in compared.tracers)
    is_in_code = last.thread.status in HAS_FAILED and last.plan.kind == own == "nop"
    return is_in_code and new != "nop" and version.WHOLE_REQUESTS.is_active(compared.run.context.txn)


def _check_stopped_handlers(compared: VersionComparison, main: PastStep) -> None:
    """A failure stops the concurrent handlers once it has passed every `except` and `finally`, so a new one is late."""
    run, failure, handlers = compared.run, main.failure, compared.run.wf_run.concurrent_handlers
    if failure is None or failure_holds.is_held(main) or not any(run.thread(each).aborted for each in handlers):
        return
    edges = (flow.matching(each.node(each.cursors[0]).node.failure_edges, failure) for each in compared.tracers)
    # An edge with a condition leads to the compensations, which wait for the handlers.
    had_clause, has_clause = (bool(each) and not each[0].only_if for each in edges)
    if has_clause and not had_clause:
        text = "it is ending with a failure for which the new code has an `except` or a `finally`"
        raise Untraceable(text, findings.place_of(main.plan))


def _is_inside_caught(compared: VersionComparison, thread: ThreadRun) -> bool:
    """The members of a group stay failed if their parent continues after that group."""
    parent = compared.run.parent(thread)
    return parent is not None and (
        compared.new.cursors[parent.number].HasField("cut") or _is_inside_caught(compared, parent)
    )


def _compare_interrupts(compared: VersionComparison) -> None:
    run, plan = compared.run, compared.new.plan
    for pending in run.wf_run.pending_interrupts:
        event = pending.external_event_id.external_event_def_id.name
        if comparison.kind_of_handler(plan, event) is None:
            raise Untraceable(f"it has received {event}, for which the new code has no handler")
    for event in sorted(plan.entrypoint.interrupts.keys() - run.plan.entrypoint.interrupts.keys()):
        if external_events.has_unaddressed(run, event):
            compared.add(findings.unhandled(event))


def _compare_values(compared: VersionComparison, present: list[ThreadRun]) -> None:
    own, new = compared.own.reader(), compared.new.reader()
    for thread in present:
        number = thread.number
        before = compared.own.plan.threads[compared.own.cursors[number].thread_spec]
        after = compared.new.plan.threads[compared.new.cursors[number].thread_spec]
        continues = compared.new.cursors[number].HasField("cut")  # Its code assigns what the failed code never reached.
        for name in filter(before.variables.__contains__, after.variables):
            # A rewind can bring back a value that has been deleted.
            if (old := own.show(number, name)) is not None or compared.run.wf_run.HasField("rewind"):
                _require_mask(name, before, after.types[name].masked)
            if old != new.show(number, name) and not (old is None and continues):
                compared.add(findings.change(f"`{name}` changes", compared.new.trace.assigned.get(name, "")))
            passes.require_fuel(new)
        stacks = compared.own.compensations(own, number), compared.new.compensations(new, number)
        if stacks[0] != stacks[1]:
            had, has = (Counter(str(entry[0]) for entry in each) for each in stacks)
            if compared.progress.has_skipped and has - had:
                raise Untraceable(skips.COULD_COMPENSATE)
            compared.add(findings.change(_OTHER_COMPENSATIONS))
    compared.run.context.fuel += own.meter.used + new.meter.used


# The move


def _move_unchecked(run: Run, plan: Plan) -> None:
    """A handover refuses another deadline around a step that has started, so the holds of children keep their times."""
    old_hold_ms = run.plan.hold_ms
    handover.hand_over(run, plan, is_dry=False)
    steps, _ = held_failures.all_held(run)
    for held in steps:
        if failure_holds.will_be_caught(held.run, held.thread, held.plan, held.node_run.failures[-1]):
            failure_holds.lift(held)
            wakeups.wake(held.run, held.thread.number)
        elif held.run is run:
            installation.retime_hold(held, old_hold_ms)


def _must_not_wake(last: PastStep, cursor: TraceCursor) -> bool:
    """A needless wake-up is harmless, except in some states that version 2 has left."""
    is_kept = not cursor.HasField("cut") and not cursor.replaces
    if not is_kept or not version.WHOLE_REQUESTS.is_active(last.run.context.txn):
        return False
    return _has_put_off_condition(last) or holds.precedes_turns(last) or abort.may_reach_children_twice(last)


def _has_put_off_condition(last: PastStep) -> bool:
    """If a handler has woken a condition under version 2, it watches nothing, and is tested when that handler ends."""
    run, number = last.run, last.thread.number
    if last.plan.kind != "wait_for_condition" or version.ORDERED_TURNS.is_in(run.wf_run.machine_version):
        return False
    if last.node_run.turn or not wakeups.contains(run, wakeups.INTERRUPTED, number):
        return False
    found = run.context.scan(run.prefix + wakeups.WATCHING, keys.after(run.prefix + wakeups.WATCHING_ALL))
    watchers = [keys.last_number(key) for key, _ in islice(found, limits.THREADS_SHOWN_MAX)]
    return number not in watchers and len(watchers) < limits.THREADS_SHOWN_MAX


def _move(compared: VersionComparison) -> None:
    run, new, present = compared.run, compared.new, compared.present()
    cursors: dict[int, TraceCursor] = {each.number: new.cursors[each.number] for each in present}
    lasts = [history.last_record(run, thread) for thread in present]
    is_retry = new.plan.spec.id == run.wf_run.wf_spec_id
    repair = Repair(kind=Repair.RESCUE) if is_retry else Repair(kind=Repair.MIGRATION, wf_spec_id=new.plan.spec.id)
    outcomes.keep_intact_inputs(run)
    repairs.record(run, lasts[0].node_run, repair)
    is_overdue = held_failures.becomes_overdue(compared.own, new)
    caught = [held for _, held in held_failures.newly_caught(lasts, compared.own, new)]
    retimed = held_failures.of_children_with_new_times(lasts, compared.own, new)
    undisturbed = {last.thread.number for last in lasts if _must_not_wake(last, cursors[last.thread.number])}
    for last in lasts:
        if cursors[last.thread.number].HasField("cut"):
            installation.abandon(last, cursors[last.thread.number].cut)
    continuing = [thread for thread in present if cursors[thread.number].HasField("cut")]
    if version.WHOLE_REQUESTS.is_active(run.context.txn) and not (continuing and run.wf_run.status == ERROR):
        for thread in (each for each in present[1:] if each.status in TERMINAL):
            new.forget_temporaries(thread)
    new.finish()
    failed_compensations.change(run, compared.progress)
    installation.install(new, present)
    if isinstance(compared, IdentityComparison):
        compared.keep_seeds()
    installation.carry_over(lasts, compared.own, new)
    for held in retimed:
        installation.retime_hold(held, held.run.plan.hold_ms)
    for held in caught:
        failure_holds.lift(history.last_record(held.run, held.thread))
        if held.run is not run:
            wakeups.wake(held.run, held.thread.number)
    for thread in continuing:
        installation.continue_thread(run, thread, cursors[thread.number])
        cleanups.mark(history.last_record(run, thread), cursors[thread.number].cut)
    if continuing and run.wf_run.status == ERROR:
        rescue.resume(run, continuing)
    elif run.wf_run.status == ERROR:
        installation.change_retention(run, compared.own.plan)
    for thread in present:
        # A paused thread is woken when it resumes, in the order that it has had so far.
        if thread.status == RUNNING and thread.number not in undisturbed:
            wakeups.wake(run, thread.number)
    if run.wf_run.status not in TERMINAL and (len(present) > 1 or run.threads[0].halt_reasons):
        deadline.watch(run, is_overdue=is_overdue)
