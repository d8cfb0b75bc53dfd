"""Tries to switch a run whose thread 0 is at the head of a loop. `prepare` changes nothing, and `apply` cannot fail.

A run does one more round on the old code if a handler with `pauses=False` is running, a waiting interrupt has no new
handler, an input does not fit its new type, or computing a first value fails.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.internal_pb2 import KeptValue, SwitchOrigin
from konik.api.pb.node_run_pb2 import Switch
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import PendingSwitch
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits
from konik.statemachine.engines.python.live.control import interrupts
from konik.statemachine.engines.python.live.history import pruning
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions import mirror, recording
from konik.statemachine.engines.python.live.sessions.inputs import GivenInputs
from konik.statemachine.moves import adoption
from konik.statemachine.moves.analysis.rounds.carry import Carry, LoopVerdict
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.switch import drafts, lost_values, origins, plans, reports, rules
from konik.statemachine.moves.switch.drafts import CannotSwitch, DraftHeap
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.programs.storage.cells import name_key
from konik.statemachine.runs import indexed_inputs, run_actions
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES, VARIABLES, first_input_part, variable_part, wf_spec_key
from konik.statemachine.version.released.rounds import comparison as released


class Prepared(NamedTuple):
    plan: Plan
    carry: Carry
    draft: DraftHeap
    origin: SwitchOrigin
    old_inputs: dict[str, KeptValue]


def heads(run: Run, rule: SwitchRule) -> frozenset[str]:
    """Returns the programs before which thread 0 stops for an attempt."""
    if run.threads[0].HasField("pending_failure") or run.wf_run.HasField("rewind"):
        return frozenset()  # Its next step will not start.
    return frozenset(plans.followed(run.context, run.plan, rules.target(run.context, rule)).loops)


def at_head(run: Run, rule: SwitchRule, head: str) -> Switch | None:
    """Returns the row for the history, or None if the run keeps its version. No evaluator may be open."""
    plan = rules.target(run.context, rule)
    verdict, prepared = prepare(run, plan, head, rule.accept, run.now_ms)
    if prepared is None:
        note_refusal(run, plan, verdict, rule.accept)
        return None
    run_actions.on_switched(run, rule)
    return apply(run, prepared)


def note_refusal(run: Run, plan: Plan, verdict: Verdict, accept: Collection[str]) -> None:
    obstacles = reports.obstacles(verdict, accept)[: limits.FINDINGS_MAX]
    run.wf_run.pending_switch.CopyFrom(PendingSwitch(wf_spec_id=plan.spec.id, obstacles=obstacles))
    run.save()


def refusal(reason: CannotSwitch) -> Verdict:
    return Verdict(kind=Verdict.STAYS, findings=[Finding(kind=Verdict.STAYS, text=reason.text, place=reason.place)])


def prepare(run: Run, plan: Plan, head: str, accept: Sequence[str], ms: int) -> tuple[Verdict, Prepared | None]:
    """Computes the heap with which the run would begin its round in `plan`, at the time `ms`."""
    run.context.fuel += limits.FUEL_PER_NODE
    origin = SwitchOrigin(head=head, pinned=_pinned(run), time_ms=ms)
    loop = _planned_loop(run, plan, origin)
    verdict = reports.of_loop(loop, accept)
    if verdict.moves and (own := [*adoption.misread_by_parent(run, plan), *_lost_values(run, loop)]):
        verdict.findings.extend(own)
        verdict.kind, verdict.moves = Verdict.DIFFERS, not reports.obstacles(verdict, accept)
    if loop.carry is None or not verdict.moves:
        return verdict, None
    try:
        _require_idle(run, plan)
        return verdict, _draft(run, plan, loop.carry, origin)
    except CannotSwitch as reason:
        return refusal(reason), None


def _pinned(run: Run) -> list[str]:
    """Returns the variables that operators have set. An earlier switch may have taken one into a helper function."""
    plan = run.plan
    names = {recording.name_in(plan, run, name) for name in recording.assigned_since(run, 0)}
    gone = names - plan.entrypoint.variables.keys()
    moved = [each for each in plan.programs.owned[plan.entrypoint.name] if plain_name(each) in gone] if gone else []
    return sorted([*names - gone, *moved])


def _lost_values(run: Run, loop: LoopVerdict) -> list[Finding]:
    if not (loop.carry and loop.carry.starting and run.wf_run.switch_position):
        return []
    ids = run.wf_run.old_wf_spec_versions
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(ids)
    earlier = (run.context.plan(wf_spec_key(run.context.tenant, id)) for id in ids)
    return lost_values.consents(loop.carry, run.plan, filter(None, earlier))


def _planned_loop(run: Run, plan: Plan, origin: SwitchOrigin) -> LoopVerdict:
    if not plans.is_legacy(run.context, plan):
        return plans.stored(run.context, run.plan, plan).loop(origin.head).after_set(origin.pinned)
    compared = released.of_run(origin, run.plan, plan)
    if origin.pinned:  # All other runs share one comparison, which is cached like a compiled WfSpec.
        run.context.fuel += compared.cost
    return compared.loop(origin.head)


def _require_idle(run: Run, plan: Plan) -> None:
    """All threads share the heap, so none of the old version may run afterwards."""
    wf_run = run.wf_run
    if run.migration is not None:
        raise CannotSwitch("it has a migration plan")
    if interrupts.handlers(run) or wf_run.aborted_handlers:
        raise CannotSwitch("it has an unfinished handler")
    queued = {each.external_event_id.external_event_def_id.name for each in wf_run.pending_interrupts}
    new = {(each.external_event_def_id.name, each.replies) for each in plan.entrypoint.spec.interrupt_defs}
    for each in run.plan.entrypoint.spec.interrupt_defs:
        event = each.external_event_def_id.name
        if (event in queued or wf_run.has_stored_interrupts) and (event, each.replies) not in new:
            raise CannotSwitch(f"it has queued events, and the new code has no handler for {event}")


def _draft(run: Run, plan: Plan, carry: Carry, origin: SwitchOrigin) -> Prepared:
    if (problem := adoption.misread_input(run, plan, list(carry.inputs))) is not None:
        raise CannotSwitch(problem)
    old, new = (each.programs.module.definitions.inputs for each in (run.plan, plan))
    first = origins.first_inputs(run)
    origin.inputs.extend(sorted(old))
    inputs = {name: each.value for name, each in first.items() if name in new}
    for name in sorted(new - old):
        if (restored := _restored_input(run, plan, name)) is not None:
            origin.inputs.append(name)
        inputs[name] = restored or plan.entrypoint.variables[name].var_def.default_value
    draft = DraftHeap(run, {name: each.value for name, each in first.items()}, origin.time_ms)
    drafts.carry_over(draft, run.plan, plan, carry, inputs)
    return Prepared(plan, carry, draft, origin, first)


def _restored_input(run: Run, new: Plan, name: str) -> VariableValue | None:
    """Returns what was passed for a parameter that comes back, as after a rollback. Raises CannotSwitch."""
    if (first := origins.kept_input(run, name)) is None or run.wf_run.passed_inputs.get(name) is False:
        return None
    if not first.masked or run.wf_run.masked or new.entrypoint.types[name].masked:
        session = Session(new.programs.module, GivenInputs(run.context, {name: first.value}))
        with suppress(ProgramFailed):
            session.as_declared(0, name, is_strict=False)
            return first.value
    raise CannotSwitch(f"it has an earlier value for the parameter `{name}`, which has another type or a mask")


def apply(run: Run, prepared: Prepared) -> Switch:
    """Gives the run the new version. The caller moves thread 0 to a NodeRun with the returned row."""
    plan, carry, draft, origin, old_inputs = prepared
    old, wf_run, main = run.plan, run.wf_run, run.threads[0]
    assert wakeups.first(run, wakeups.LIVE) is None, "a run switches while one of its threads is live"
    origin.sequence = recording.next_sequence(run)
    origins.store(run, origin, old_inputs, plan)
    for name in sorted(draft.inputs.keys() - set(origin.inputs)):  # The new parameters, which get their defaults.
        wf_run.passed_inputs[name] = False
        run.context.remove(KEPT_VALUES, run.prefix + first_input_part(name))
    run.context.txn.write({run.prefix + keys.PART_HEAP + key: cell for key, cell in sorted(draft.changes.items())})
    run.context.fuel += limits.FUEL_PER_WRITE * len(draft.changes)
    wf_run.switch_position = main.current_node_position + 1
    wf_run.threads_before_switch = wf_run.greatest_threadrun_number
    wf_run.switched_round_ms = origin.time_ms if origin.time_ms < run.now_ms else 0
    main.wf_spec_id.CopyFrom(plan.spec.id)
    main.thread_spec_name = plan.entrypoint.name
    adoption.adopt_version(run, plan)
    _update_variables(run, old, draft)
    pruning.on_migrated(run, old)
    if old.has_blocks and not plan.has_blocks:  # Otherwise the next step releases what it does not need.
        claims.release(run.context, run.id_of(main))
    if wf_run.has_stored_interrupts:
        if plan.entrypoint.interrupts.keys() - old.entrypoint.interrupts.keys():
            interrupts.on_start(run)  # What was sent before its handler existed goes first, as in a new run.
        wakeups.wake(run, 0)
    row = Switch(old_wf_spec_id=old.spec.id, node_name=carry.target, source=carry.source, place=carry.place)
    for each in carry.variables:
        name = each.name if each.slot == each.name else f"%{each.name}"  # A helper may reuse a name of the workflow.
        getattr(row, "added" if each.kind == "new" else each.kind).append(name)
    return row


def lets_handlers_start(at: At) -> bool:
    """Returns whether thread 0 is at its first step after a switch, and must end its turn for queued interrupts."""
    wf_run = at.run.wf_run
    is_first = at.node_run.id.position <= wf_run.switch_position + 2  # A NodeRun with log lines can lie between.
    return is_first and at.thread.number == 0 and at.plan.kind != Kind.NOP and bool(wf_run.pending_interrupts)


def _update_variables(run: Run, old: Plan, draft: DraftHeap) -> None:
    """Renders only what has changed, so a large value that is kept costs nothing here."""
    main, before, after = run.threads[0], old.entrypoint.variables, run.plan.entrypoint.variables
    for name in sorted(before.keys() - after.keys()):
        run.context.remove(VARIABLES, run.prefix + variable_part(0, name))
    adoption.move_variables(run, main)
    changed = [name for name in after if name_key(0, name) in draft.changes or after[name] != before.get(name)]
    in_heap = [name for name in changed if draft.get(name_key(0, name)) is not None]
    # A new input first gets its value, which the mirror keeps if the setup has then assigned another.
    mirror.rebuild(run, main, draft.inputs, (), draft.inputs.keys() - old.programs.module.definitions.inputs)
    mirror.rebuild(run, main, draft.inputs, in_heap, changed)
    run.context.fuel += limits.FUEL_PER_VARIABLE * len(after)
    indexed_inputs.update(run)
