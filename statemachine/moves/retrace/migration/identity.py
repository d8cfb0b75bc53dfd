"""Extends the comparison of two versions to the identity of values: their fields, their masks and random draws.

Draws are numbered, so code that draws in another order gets other values. That is right for a twin of the run. But once
a consent or a rewind has dropped a step, its values must reach no other code. The draws then get a new seed, from the
first one that the two versions do not make for the same purpose.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import override

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import ExternalEventId
from konik.api.pb.retracing_pb2 import KeptRepair, Seeds
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import INTERRUPT
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.sessions import masks, recording, seeds
from konik.statemachine.moves.analysis import misreadings
from konik.statemachine.moves.retrace.migration import given_values
from konik.statemachine.moves.retrace.migration.comparison import VersionComparison
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.moves.retrace.tracing.workspace import Workspace
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.disclosures import would_show
from konik.statemachine.plan.labels import label
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


class IdentityComparison(VersionComparison):
    def __init__(self, run: Run, workspace: Workspace, plan: Plan) -> None:
        super().__init__(run, workspace, plan)
        self._fields = given_values.FieldChanges(run, plan)
        self._members = given_values.MemberChanges(run, plan)
        if self.progress.HasField("new_seed"):
            self.new.host.seeds.append(self.progress.new_seed)

    @override
    def on_record(self, record: PastStep) -> None:
        thread = record.thread
        if thread.type == INTERRUPT and record.position == 1 and all(each.cursor(thread) for each in self.tracers):
            self._compare_outcome(history.record(self.run, thread, 0))
        super().on_record(record)
        self._compare_outcome(record)
        is_repeated = record.plan.kind == Kind.NOP and self.new.cursors[thread.number].HasField("cut")
        for tracer in self.tracers:
            for number, place in () if is_repeated else tracer.session.drawn:
                draws = tracer.trace.draws[place]
                # A plain sum would not tell the draws 1 and 4 from the draws 2 and 3.
                draws.first, draws.checksum = draws.first or number, (draws.checksum + number**3) % 2**64
            tracer.session.drawn.clear()

    @override
    def on_repair(self, repair: KeptRepair) -> None:
        super().on_repair(repair)
        self.progress.is_rewound |= not repair.name
        if repair.name:
            self._compare_value(self.run.plan, self._variable_types(repair.name), lambda: repair.value)

    def _compare_outcome(self, step: PastStep) -> None:
        cursors = self._standing(step.thread.number)
        if cursors is None or cursors[0].position != step.position:
            return
        name, has_failed = label(step.plan.node).name, step.failure is not None
        old, new = (Source("error" if has_failed else "result", name, (at.thread_spec, at.node)) for at in cursors)
        is_masked = outcomes.is_masked(step)
        if is_masked or not has_failed:
            if reason := masks.disclosure(self.run, old, self.new.plan, new, is_masked=is_masked):
                raise Untraceable(reason, findings.place_of(self.new.node(cursors[1])))
        types = self._output_types(cursors[0].thread_spec, cursors[0].node)
        if step.node_run.status == COMPLETED:
            self._compare_value(step.version, types, lambda: outcomes.output(step))
        elif step.failure is not None and step.plan.traits.has_result:
            self.add_all(given_values.of_error(self.run, self.new.plan, step.failure.classes))
        elif step.is_last and (unread := outcomes.unread_output(step)) is not None:
            self._compare_value(step.version, types, lambda: unread)

    def _compare_queued_interrupts(self) -> None:
        run = self.run

        def content(id: ExternalEventId) -> VariableValue:
            event = run.context.load(EXTERNAL_EVENTS, external_event_key(run.context.tenant, id))
            return VariableValue() if event is None else event.content

        for each in run.wf_run.pending_interrupts:
            types = self._output_types(each.handler_spec_name, run.plan.threads[each.handler_spec_name].entrypoint)
            self._compare_value(run.plan, types, partial(content, each.external_event_id))

    def _compare_value(self, writer: Plan, types: Iterable[object], load: Callable[[], VariableValue]) -> None:
        self.add_all((*self._fields.findings(writer, load), *self._members.findings(types, load)))

    def _output_types(self, thread_spec: str, step: str) -> Iterator[object]:
        return misreadings.output_types(self.own.plan, [(thread_spec, step)])

    def _variable_types(self, name: str) -> Iterator[object]:
        name, module = recording.name_in(self.run.plan, self.run, name), self.run.plan.programs.document
        yield from (module.get(each, {}).get(name) for each in ("variables", "locals"))
        yield self.own.reader().inferred_type(name)

    def settle(self) -> bool:
        """Call it when all findings are known. Returns False if the next slice must start again with a new seed."""
        self._compare_renamed_masks()
        self._compare_queued_interrupts()
        run, progress, stored = self.run, self.progress, seeds.stored(self.run)
        has_consent, count = any(each.consent for each in progress.findings), self.new.session.draws
        is_recorded = version.VALUE_IDENTITY.is_in(run.wf_run.machine_version)
        # Runs from before VALUE_IDENTITY stored no seeds, so only their trace shows that they have drawn.
        has_drawn = stored.ranges or (self.own.session.draws and not is_recorded)
        has_dropped_steps = has_consent or progress.is_rewound or stored.generation
        # A new seed is needed only if a dropped step may have seen a draw, and one pass chooses it only once.
        if progress.HasField("new_seed") or not (has_drawn and has_dropped_steps):
            return True
        differing = self._repurposed()
        if not (has_consent or stored.generation):  # No dropped step has seen a draw from after the latest rewind.
            differing = [each for each in differing if not self.new.session.is_since_skip(each)]
        first = min([count + 1, *differing])
        seed = Seeds.Range(first=first, seed=seeds.current(run, stored.generation + 1))
        if first <= count:
            if stored.generation and self.new.plan.spec.id in run.wf_run.old_wf_spec_versions:
                raise Untraceable("an earlier move has replaced the random values that it had in this version")
            self.workspace.start_again()
        if differing or has_consent:
            self.workspace.progress.new_seed.CopyFrom(seed)
        return first > count

    def keep_seeds(self) -> None:
        """Call it after the move. The new code may have drawn values where the run had drawn none."""
        has_drawn = self.new.trace.draws or self.new.session.drawn
        if has_drawn and not seeds.stored(self.run).ranges:
            seeds.record(self.run, 1, seeds.current(self.run, 0))
        if (new := self.progress.new_seed).seed:
            seeds.record(self.run, new.first, new.seed, is_new_generation=True)

    def _repurposed(self) -> list[int]:
        """Returns the first draw of each purpose for which the two versions have drawn differently."""
        try:
            old, new = _purposes(self.own, self.new.plan), _purposes(self.new, self.own.plan)
        except Rejection as refusal:
            raise Untraceable(refusal.message) from None
        dropped = {each.consent.removeprefix("extra:") for each in self.progress.findings}
        pairs = [(old[name], new[name]) for name in sorted(old.keys() | new.keys())]
        return [
            first
            for one, other in pairs
            if not one.is_kept_by(other, dropped)
            for first in (*one.firsts, *other.firsts)
        ]

    def _compare_renamed_masks(self) -> None:
        """A local variable can have a mask of its own, on a value that was computed from no secret."""
        for number in sorted(self.progress.threads):
            before, after = (each.plan.threads[each.cursors[number].thread_spec].types for each in self.tracers)
            for name in (name for name in before if before[name].masked and name not in after):
                own, new = self.own.reader(), self.new.reader()
                value = own.show(number, name)
                heirs = [after[each] for each in after if each not in before and new.show(number, each) == value]
                self.run.context.fuel += own.meter.used + new.meter.used
                # A new variable with the same value is taken to be the masked one under another name.
                if value is not None and heirs and not any(each.masked for each in heirs):
                    raise Untraceable(would_show(f"`{name}`"))


@dataclass(slots=True)
class _Purpose:
    """The statements that draw for one variable or for the same steps, and the draws that they have made."""

    is_variable: bool = False
    statements: int = 0
    steps: set[str] = field(default_factory=set)
    firsts: list[int] = field(default_factory=list)
    checksum: int = 0

    def is_kept_by(self, new: _Purpose, dropped: set[str]) -> bool:
        """If a statement is gone, or other steps get the values, a draw may have taken the place of another."""
        is_one_value = self.is_variable and self.statements == 1  # Such as an order's id, which several steps share.
        if not is_one_value and self.steps & dropped:
            return False
        has_other_steps = self.steps and new.steps and self.steps.isdisjoint(new.steps)
        return self.checksum == new.checksum and self.statements <= new.statements and not has_other_steps


def _purposes(tracer: Tracer, other: Plan) -> defaultdict[str, _Purpose]:
    """Groups the draws by the nearest variable that both versions have, or else by the steps that get them."""
    flows, made, found = tracer.plan.programs.flows, tracer.trace.draws, defaultdict[str, _Purpose](_Purpose)
    for place in sorted({*flows.drawing_places, *made}):
        variables, steps = flows.variables[source := Source("draw", place)], flows.steps[source]
        purpose = found[next(filter(other.variables.__contains__, variables), str(sorted(steps)))]
        purpose.is_variable = not other.variables.keys().isdisjoint(variables)
        purpose.statements += 1
        purpose.steps |= steps
        if place in made:
            purpose.firsts.append(made[place].first)
            purpose.checksum = (purpose.checksum + made[place].checksum) % 2**64
    return found
