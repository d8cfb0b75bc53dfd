"""Begins the traces of a run that has switched. Each version takes the switch from the heap that the run had then."""

from collections.abc import Iterator

from konik.api.pb.internal_pb2 import SwitchOrigin
from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.moves.analysis.rounds.carry import LoopVerdict
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import Incomplete, Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import BEFORE_STEP, Tracer
from konik.statemachine.moves.switch import drafts
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.moves.switch import plans as switch_plans
from konik.statemachine.moves.switch import reports as switch_reports
from konik.statemachine.moves.switch.drafts import CannotSwitch, DraftHeap
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.storage.cells import name_key
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.version.released.rounds import comparison as released


def repeat(tracer: Tracer) -> None:
    """Takes a new trace to the head of the loop. Raises Untraceable."""
    run, plan, origin = tracer.run, tracer.plan, switch_origins.stored(tracer.run)
    if not origin.has_heap:
        raise Incomplete("it has switched versions with too many values to keep a copy")
    old, heap = outcomes.first_version(run), recording.read_part(run, switch_origins.HEAP)
    loop, draft = _loop(run, origin, old, plan), DraftHeap(run, _inputs(run, old), origin.time_ms, heap)
    try:
        if loop.carry is None:
            raise CannotSwitch(loop.obstacles[0].text, loop.obstacles[0].place)
        drafts.carry_over(draft, old, plan, loop.carry, _inputs(run, plan))
    except CannotSwitch as reason:
        # The run's own version has made this switch before, so its failure means that the history is at fault.
        kind = Incomplete if plan.spec.id == run.wf_run.wf_spec_id else Untraceable
        raise kind(f"its last switch does not lead to this code: {reason.text}", reason.place) from None
    tracer.heap.written |= heap | draft.changes
    places = {each.slot: each.place for each in loop.carry.variables}
    for name in plan.entrypoint.variables:
        if draft.get(name_key(0, name)) is not None:
            tracer.trace.assigned[name] = places.get(name, "")
    main = tracer.cursors[0]
    main.thread_spec, main.node, main.state = plan.entrypoint.name, loop.carry.target, BEFORE_STEP
    main.position = run.wf_run.switch_position


def _loop(run: Run, origin: SwitchOrigin, old: Plan, new: Plan) -> LoopVerdict:
    """Returns the plan by which the run has switched, or by which it would have switched to `new`."""
    if not origin.HasField("plan"):
        return released.of_run(origin, old, new).loop(origin.head)
    if (origin.plan.new, origin.plan.fingerprints[1]) == (new.spec.id, new.spec.fingerprint):
        return switch_plans.decoded(origin.plan).loop(origin.head)
    find = switch_plans.computed if run.context.analyse else switch_plans.stored
    return find(run.context, old, new).loop(origin.head).after_set(origin.pinned)


def _inputs(run: Run, plan: Plan) -> dict[str, VariableValue]:
    """Leaves out those whose first values an earlier release has lost."""
    names = sorted(plan.programs.module.definitions.inputs)
    known = (name for name in names if outcomes.has_default(run, name) or switch_origins.kept_input(run, name))
    return {name: outcomes.first_input(run, plan, name) for name in known}


def compare(run: Run, plan: Plan) -> Iterator[Finding]:
    """Yields what a switch to `plan` would have reported, beyond what was accepted for the run's own version."""
    if plan.spec.id == run.wf_run.wf_spec_id:
        return
    origin, old = switch_origins.stored(run), outcomes.first_version(run)
    own, new = (switch_reports.of_loop(_loop(run, origin, old, each), ()) for each in (run.plan, plan))
    accepted = {each.consent or each.text for each in own.findings}
    yield from (each for each in new.findings if (each.consent or each.text) not in accepted)
    if history.record(run, run.threads[0], run.wf_run.switch_position).node_run.switch.kept:
        yield findings.change("the values that were kept at the last switch are not recomputed")
