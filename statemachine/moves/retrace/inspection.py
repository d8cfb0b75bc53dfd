"""The variables of a run at one of its steps, computed by the version that has taken that step."""

from typing import override

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.repairs_pb2 import StepVariables
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits
from konik.statemachine.moves.retrace.steps import matching
from konik.statemachine.moves.retrace.tracing import history, passes
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.passes import Pass
from konik.statemachine.moves.retrace.tracing.workspace import Workspace
from konik.statemachine.rejection import failed_precondition, not_found
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import VARIABLES, variable_part
from konik.statemachine.values import readable_parts
from konik.statemachine.values.value import MASK


class _Inspection(Pass):
    """Follows the history as it was at that step, so a step that was abandoned later shows what it has seen."""

    def __init__(self, run: Run, space: Workspace, step: PastStep) -> None:
        super().__init__(run, space, step.version, as_of=step.node_run.sequence)
        self._step, self._tracer, self.found = step, self.tracers[0], self.progress.variables
        versions, host = [*run.wf_run.old_wf_spec_versions, run.wf_run.wf_spec_id], self._tracer.host
        host.seeds = [each for each in host.seeds if step.node_run.wf_spec_id in versions[each.moves :]]
        # The walk starts after this position, so `on_record` never sees this step.
        if step.thread.number == 0 and step.position == history.first_position(run) and not self.has_reached_step:
            self._note_before()

    @property
    def has_reached_step(self) -> bool:
        return self.found.HasField("wf_spec_id")

    @override
    def on_record(self, record: PastStep) -> None:
        is_own = record.thread.number == self._step.thread.number
        if is_own and not self.has_reached_step and self._step.position == 0:
            self._note_before()
        if is_own and self.has_reached_step and self._is_replaced(record):
            self.is_over = True
            return
        # Run the code after the step too, because its assignments give the values "after" the step.
        if is_own and self.has_reached_step and not record.is_a_note:
            self._tracer.run_to_step(record, self._cursor(record.thread))
            self.is_over = True
            return
        matching.follow(self._tracer, record)
        if is_own and not self.has_reached_step and record.position >= self._step.position and not record.is_a_note:
            self._note_before()

    def _is_replaced(self, following: PastStep) -> bool:
        is_rewound = any(each.kind == Repair.REWIND for each in self._step.node_run.repairs)
        return is_rewound or following.node_run.HasField("continuation")

    @override
    def on_end(self, thread: ThreadRun) -> None:
        if thread.number == self._step.thread.number:
            self.is_over = True
        else:
            super().on_end(thread)

    def _cursor(self, thread: ThreadRun) -> TraceCursor:
        if (cursor := self._tracer.cursor(thread)) is None:
            raise Untraceable("")
        return cursor

    def _values(self) -> dict[str, tuple[VariableValue | None, bool]]:
        """Returns the variables of the thread and its ancestors, each with whether it is masked."""
        run, reader, lineage = self.run, self._tracer.reader(), [self._step.thread]
        while (parent := run.parent(lineage[0])) is not None:
            lineage.insert(0, parent)
        found: dict[str, tuple[VariableValue | None, bool]] = {}
        bytes_left = limits.PAGE_BYTES_MAX // 2
        for thread in lineage:
            for name, declared in self._tracer.plan.threads[self._cursor(thread).thread_spec].variables.items():
                stored = run.context.load(VARIABLES, run.prefix + variable_part(thread.number, name))
                is_masked_now = stored.masked if stored is not None else self._has_become_masked(name)
                # The past version may lack a mask that the present one has, and history must not reveal that value.
                is_masked = declared.var_def.type_def.masked or run.wf_run.masked or is_masked_now
                readable = readable_parts.common([declared, run.plan.entrypoint.variables.get(name)])
                if is_masked and (run.wf_run.masked or not readable):
                    found[name] = MASK, True
                    continue
                value = reader.show(thread.number, name) if passes.has_fuel(reader) else None
                if is_masked:
                    value = MASK if value is None else readable_parts.shown(value, readable)
                elif value is None and reader.is_bound(thread.number, name):
                    value = VariableValue(omitted_bytes=0)
                size = 0 if value is None else value.ByteSize()
                found[name] = value if size <= bytes_left else VariableValue(omitted_bytes=size), is_masked
                bytes_left -= size if size <= bytes_left else 0
        return found

    def _has_become_masked(self, name: str) -> bool:
        """Returns whether a variable that the run no longer has is computed from what its present version hides."""
        if not self.run.plan.programs.has_masks or self._tracer.plan is self.run.plan:
            return False
        now, then = self.run.plan.programs.flows, self._tracer.plan.programs.flows
        hidden = {(each.kind, each.name) for each, fields in now.masked.items() if fields and "" not in now.shown[each]}
        present = self.run.plan.programs.module.definitions.inputs
        earlier = self._tracer.plan.programs.module.definitions.inputs
        if any(("input", each) in hidden and self.run.wf_run.passed_inputs.get(each) for each in present - earlier):
            hidden |= {("input", each) for each in earlier - present}  # One of them was renamed, and then masked.
        return any((each.kind, each.name) in hidden for each in then.sources(name))

    def _note_before(self) -> None:
        self.found.wf_spec_id.CopyFrom(self._tracer.plan.spec.id)
        for name, (value, is_masked) in self._values().items():
            self.found.variables.add(name=name, before=value, masked=is_masked)

    def conclude(self) -> StepVariables:
        if not self.has_reached_step:
            self._note_before()
        after = self._values()
        for entry in self.found.variables:
            value = after[entry.name][0]
            entry.is_changed = value != (entry.before if entry.HasField("before") else None)
            if entry.is_changed and value is not None:
                entry.after.CopyFrom(value)
        self.found.is_done = True
        return self.found


def variables_at(run: Run, id: NodeRunId, space: Workspace) -> StepVariables:
    """Does one slice. Raises NOT_FOUND or FAILED_PRECONDITION."""
    try:
        if 0 < id.thread_run_number <= history.earlier_threads(run) or (
            id.thread_run_number == 0 and 0 <= id.position < history.first_position(run)
        ):
            raise history.too_early(run)
        thread = run.active_thread(id.thread_run_number)
        if thread is None and 0 < id.thread_run_number <= run.wf_run.greatest_threadrun_number:
            raise history.dropped()
        if thread is None or not 0 <= id.position <= thread.current_node_position:
            raise not_found(f"the run has no step {id.position} in thread {id.thread_run_number}")
        inspection = _Inspection(run, space, history.record(run, thread, id.position))
        return inspection.conclude() if inspection.advance() else StepVariables()
    except Untraceable as error:
        raise failed_precondition(
            f"the run's earlier variables cannot be computed: {passes.as_own(error).text}"
        ) from None
