"""Records everything that a machine does with one entry, in a form that can be compared."""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import fields
from typing import Any, NamedTuple

from google.protobuf.message import Message

from konik.api.programs.class_names import ClassNames
from konik.statemachine.entry import Batch, Delivery, Effect, TransactionOutput
from konik.statemachine.execution.transactions import EntryProgress
from konik.statemachine.machine import Machine
from konik.statemachine.storage.transaction import View

_apply = Machine.apply
_COUNTERS = [each.name for each in fields(EntryProgress) if each.name not in ("counted", "writes")]


class Stage(NamedTuple):
    """The outcome of an entry's timers, of its deferred messages, of one command, or of its end."""

    name: str
    writes: dict[bytes, tuple[bytes | None, bytes | None]]
    """The old and the new value of each key that has changed."""
    facts: dict[str, Any]


class Serialised(NamedTuple):
    """A message at one point in time. A later transaction may change the object."""

    type: type[Message]
    raw: bytes


class UndoLog:
    """A view that passes everything on, and remembers the values that writes have replaced."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._replaced: dict[bytes, bytes | None] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._view, name)

    def get(self, key: bytes) -> bytes | None:
        return self._view.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        self._replaced.setdefault(key, self._view.get(key))
        self._view.put(key, value)

    def delete(self, key: bytes) -> None:
        self._replaced.setdefault(key, self._view.get(key))
        self._view.delete(key)

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        for key in changes.keys() - self._replaced.keys():
            self._replaced[key] = self._view.get(key)
        self._view.write(changes)

    def take_writes(self) -> dict[bytes, tuple[bytes | None, bytes | None]]:
        """Returns the net writes since the last call."""
        replaced, self._replaced = self._replaced, {}
        return {key: (old, new) for key, old in replaced.items() if (new := self._view.get(key)) != old}


class Tracer:
    """Applies entries to a machine whose view is `log`. `stages` describes the last entry, as far as it has come."""

    def __init__(self, machine: Machine, log: UndoLog) -> None:
        self.machine, self._log = machine, log
        self.stages: list[Stage] = []
        self._deliver_deferred = machine._deliveries.deliver_deferred
        machine._deliveries.deliver_deferred = self._on_timers_fired

    def apply(self, index: int, entry: Batch) -> Iterator[TransactionOutput]:
        self._log.take_writes()
        self.stages, self._effects, self._counted = [], [], 0
        self._progress: EntryProgress | None = None
        self._errors, changes = self.machine.internal_errors, self.machine.changes.copy()
        names = (f"command {number} ({each.method})" for number, each in enumerate(entry.commands))
        for output in _apply(self.machine, index, entry):
            self._effects += map(_comparable, output.effects)
            if output.result is not None:
                self._end_stage(next(names, "a surplus result"), id=output.id, result=output.result)
            yield output
        self._end_stage("the end", changes=dict(self.machine.changes - changes))

    def undo(self) -> None:
        """Restores the state from before the last entry."""
        latest_first = [self._log.take_writes(), *(stage.writes for stage in reversed(self.stages))]
        self._log.write({key: old for writes in latest_first for key, (old, _) in writes.items()})

    def _on_timers_fired(self, progress: EntryProgress) -> Iterator[TransactionOutput]:
        """Ends a stage with each background phase, because the next phase resets the counters of work and fuel."""
        self._progress = progress
        self._end_stage("the timers")
        yield from self._deliver_deferred(progress)
        self._end_stage("the deferred messages")

    def _end_stage(self, name: str, **facts: Any) -> None:
        progress, budget = self._progress, self.machine._transactions.budget
        assert progress is not None, "the tracer expects `deliver_deferred` to be called in every entry"
        facts |= {counter: getattr(progress, counter) for counter in _COUNTERS}
        facts["effects"], self._effects = self._effects, []
        facts["counted"], self._counted = progress.counted[self._counted :], len(progress.counted)
        facts["fuel"] = budget._total, {tenant: fuel for tenant, fuel in budget._by_tenant.items() if fuel}
        facts["internal_errors"] = self.machine.internal_errors - self._errors
        self.stages.append(Stage(name, self._log.take_writes(), facts))


def _comparable(effect: Effect) -> dict[str, Any]:
    """Includes the type, because named tuples of different types can be equal."""
    described = {"type": type(effect).__name__} | effect._asdict()
    if isinstance(effect, Delivery):  # It may share its TaskRun with a later cancellation, which it never reads.
        described["task_run"] = deepcopy(effect.task_run)
        described["task_run"].ClearField("cancelled")
    for name, value in described.items():
        if isinstance(value, Message):
            described[name] = Serialised(type(value), value.SerializeToString(deterministic=True))
        elif isinstance(value, ClassNames):
            described[name] = vars(value)
    return described
