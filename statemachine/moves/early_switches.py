"""Gives a change from now on to a run that need not wait for its next round."""

from konik.api.pb.repairs_pb2 import RepairAction, RepairResult
from konik.statemachine import limits
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.moves.analysis import reachability
from konik.statemachine.moves.retrace.migration import moves
from konik.statemachine.moves.retrace.tracing import findings
from konik.statemachine.moves.switch import first_waits, plans, rules
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.wf_runs import TERMINAL, Run


def switch(run: Run, plan: Plan, request: RepairAction.Migrate, fuel: int) -> RepairResult:
    """Does one slice. Raises INVALID_ARGUMENT."""
    if plan.spec.id.name != run.wf_run.wf_spec_id.name:
        raise invalid("a run can only switch to another version of its own workflow")
    if run.wf_run.status in TERMINAL:
        return _staying("it has ended")
    if rules.has_same_code(run.plan, plan):
        return _staying("it has this code already")
    if (verdict := first_waits.switch(run, plan, request.accept)) is not None:
        return RepairResult(is_done=True, verdict=verdict)
    if _is_before_loop(run, plan):
        result = moves.migrate(run, plan, request, fuel)
        if not result.is_done or result.verdict.moves:
            return result
    if wakeups.first(run, wakeups.DEFERRED) is not None:
        # It waits for fuel, perhaps past the head of its loop. With this, it tries again at its next wait.
        run.wf_run.pending_switch.wf_spec_id.CopyFrom(plan.spec.id)
        run.wf_run.pending_switch.ClearField("obstacles")
        run.save()
    return _staying("it has yet to reach the start of a round")


def _staying(text: str) -> RepairResult:
    return RepairResult(is_done=True, verdict=findings.staying(text))


def _is_before_loop(run: Run, plan: Plan) -> bool:
    """Returns whether thread 0 can reach a loop, and is in none. A long history in a loop is not worth retracing."""
    main, node_run = run.plan.entrypoint.name, run.node_run(run.threads[0])
    start = main, node_run.continuation.node_name or node_run.node_name
    ahead = reachability.reachable(run.plan, reachability.successors(run.plan, *start))
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(ahead)
    return start not in ahead and any(
        (main, head) in ahead for head in plans.followed(run.context, run.plan, plan).loops
    )
