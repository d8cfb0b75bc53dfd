"""Judges what another version would make of a run, and moves the run if that is right or accepted.

A move to the run's own version runs its failed code again.
"""

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, Verdict
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.sessions import inputs
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.moves.handover import unchecked
from konik.statemachine.moves.retrace import rewinds
from konik.statemachine.moves.retrace.failures import held_failures
from konik.statemachine.moves.retrace.migration import comparison, conclusion, given_values, transfer
from konik.statemachine.moves.retrace.migration.comparison import VersionComparison
from konik.statemachine.moves.retrace.migration.identity import IdentityComparison
from konik.statemachine.moves.retrace.steps import open_steps
from konik.statemachine.moves.retrace.tracing import findings, history, last_switch, outcomes, readers, workspace
from konik.statemachine.moves.retrace.tracing.history import Incomplete, Untraceable
from konik.statemachine.moves.retrace.tracing.scratch_host import ScratchHost
from konik.statemachine.moves.retrace.tracing.workspace import ScratchHeap, Workspace
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import Session
from konik.statemachine.rejection import Rejection, failed_precondition, invalid
from konik.statemachine.runs.wf_runs import TERMINAL, Run

_REWINDING = "it has not finished a rewind; try again"
_TOO_LONG = "the run's history is too long for a rescue; `konik incidents migrate` retries its code in slices"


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
        transfer.move_unchecked(run, plan)
    elif result.verdict.moves and compared is not None:
        transfer.move(compared)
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
    context, spent = run.context, 0

    def on_progress(fuel: int) -> None:
        nonlocal spent
        if (spent := spent + fuel) > limits.FUEL_PER_UNSLICED_RETRACING and context.counter == first_number:
            raise failed_precondition(_TOO_LONG)

    first_number = context.counter  # A move that has started to change the run must finish.
    context.on_progress = on_progress if version.COMPUTATION_QUEUE.is_active(context.txn) else None
    try:
        result = migrate(run, run.plan, request, limits.FUEL_PER_UNSLICED_RETRACING)
    finally:
        context.on_progress = None
    if not result.is_done:
        raise failed_precondition(_TOO_LONG)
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
    # The operator has agreed to the rewind as it was, so only a move that leaves it unchanged can proceed.
    if compared is None or not result.verdict.moves or _disturbs_rewind(compared, result.verdict):
        return refusal
    if (waiting := rewinds.retraced_with(run, plan)) is None:
        return refusal
    if not is_dry:
        transfer.move(compared)
        workspace.discard(run)
        waiting.store(run)
    return result


def _disturbs_rewind(compared: VersionComparison, verdict: Verdict) -> bool:
    """The operator has agreed to abandon exactly these steps, and to run exactly these compensations."""
    return (
        any(each.consent or each.text == conclusion.OTHER_COMPENSATIONS for each in verdict.findings)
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
        if not conclusion.conclude(compared):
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
    # Before refusing, one more pass tries to move the run with its failures still held.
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
        unchecked.hand_over(run, plan, is_dry=True)
    except Rejection as refusal:
        return findings.staying(f"{reason.text}, and {refusal.message}")
    found = [findings.unchecked(reason), *readers.after_handover(run, plan)]
    _, is_complete = held_failures.all_held(run)
    if not is_complete:
        found.append(findings.change("it has so many children and branches that a newly caught failure may stay held"))
    return Verdict(kind=Verdict.DIFFERS, findings=found)


def _check_inputs(run: Run, plan: Plan, *, takes_defaults: bool) -> None:
    """An input must mean the same to the new code, even if that has not read it yet."""
    history.require_capacity(run, ProbingSession(run.plan.programs.module, RunHost(run)).heap_bytes)
    module, old = plan.programs.module, run.plan.programs.module
    host = ScratchHost(run, plan, ScratchHeap(1), {})
    before, after = Session(old, ScratchHost(run, run.plan, ScratchHeap(0), {})), Session(module, host)
    renamed = outcomes.renamed_inputs(run, plan)
    for name in sorted(module.definitions.inputs):
        host.variable(0, name)
        conclusion.require_mask(renamed.get(name, name), run.plan.entrypoint, plan.entrypoint.types[name].masked)
        if takes_defaults and outcomes.has_default(run, name):
            continue
        before.meter.refill()
        after.meter.refill()
        if name in old.definitions.inputs and (
            problem := inputs.problem(before, after, name, module.definitions.classes)
        ):
            raise Untraceable(f"the input `{name}` {problem}")
    run.context.fuel += before.meter.used + after.meter.used
