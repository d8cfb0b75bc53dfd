"""Carries a heap over to another version, in memory. A live switch and its retracing both do that here."""

from collections.abc import Mapping
from typing import override

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.moves.analysis.rounds.carry import Carry
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.runs.wf_runs import Run


class CannotSwitch(Exception):
    """The run must keep its version for now. The text has no value of the run."""

    def __init__(self, text: str, place: str = "") -> None:
        super().__init__(text)
        self.text, self.place = text, place


class DraftHeap(RunHost):
    """The names of thread 0 with changes that are not stored. They lie over `cells`, or else over the run's heap."""

    def __init__(
        self, run: Run, inputs: Mapping[str, VariableValue], ms: int, cells: Mapping[bytes, bytes] | None = None
    ) -> None:
        super().__init__(run)
        self.run, self.inputs, self.waited_ms, self._cells = run, inputs, run.now_ms - ms, cells
        self.changes: dict[bytes, bytes | None] = {}

    @override
    def get(self, key: bytes) -> bytes | None:
        if key in self.changes:
            return self.changes[key]
        return super().get(key) if self._cells is None else self._cells.get(key)

    @override
    def put(self, key: bytes, value: bytes) -> None:
        self.changes[key] = value

    @override
    def delete(self, key: bytes) -> None:
        self.changes[key] = None

    @override
    def variable(self, thread: int, name: str) -> VariableValue | None:
        return self.inputs.get(name)

    def evaluator(self, plan: Plan, session: Session) -> Evaluator:
        return Evaluator(self.run, 0, (plan.programs, self, session))


def carry_over(draft: DraftHeap, old: Plan, new: Plan, carry: Carry, inputs: Mapping[str, VariableValue]) -> None:
    """Makes the draft a heap of `new`, whose inputs have these first values. Raises CannotSwitch."""
    before, after = Session(old.programs.module, draft), Session(new.programs.module, draft)
    try:
        _leave(before, old, new, carry)
        draft.inputs = inputs
        for temporary, name in carry.setup.originals.items():
            if name not in inputs:
                raise CannotSwitch(f"an earlier release has started it, and has not kept the first value of `{name}`")
            after.assign(0, temporary, inputs[name], typed_like=name)
        after.run(new.programs.module.statements(carry.setup.program), 0, carry.setup.places)
        after.commit()
    except ProgramFailed as error:
        cause = next(iter(error.failure.classes), "an error")
        raise CannotSwitch(f"a first value of the new code fails with {cause}", error.failure.place) from None
    finally:
        draft.run.context.fuel += before.meter.used + after.meter.used


def _leave(session: Session, old: Plan, new: Plan, carry: Carry) -> None:
    before, after = (each.programs.module.definitions for each in (old, new))
    if session.has_record_keys and (changed := class_changes.rehashed(before.classes, after.classes)):
        raise CannotSwitch(f"it has used records as keys, and the fields of {changed[0]} have changed")
    for name in sorted(before.inputs - after.inputs):
        session.is_true(name, 0)  # Reading puts it into the heap, where a variable that replaces it finds its value.
    session.commit()
    session.rename(0, carry.unbound, carry.renamed)
    session.leave_to(new.programs.module)
    session.commit()
