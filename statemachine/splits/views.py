"""Chooses the view through which the machine uses the stored state in each phase of a split."""

from konik.api.pb.forks_pb2 import SplitState
from konik.api.pb.splits_pb2 import Split
from konik.statemachine.splits import pace, records
from konik.statemachine.splits.belonging import Half
from konik.statemachine.splits.census import Tallying
from konik.statemachine.splits.hiding import Hiding
from konik.statemachine.splits.plans import FINISHED
from konik.statemachine.storage.transaction import View


class SplitViews:
    """The views of one stored state. Outside of a split, `current` is the stored state itself."""

    def __init__(self, stored: View) -> None:
        self.stored = self.current = stored
        self.due_ms = 0
        """The entry time at which the split's next step is due, or 0."""
        self._phase: tuple[int, int] | None = None
        self._half: Half | None = None
        self._finished: bytes | None = None
        """The stored record, if its split has finished."""
        self.refresh()

    def is_active(self) -> bool:
        """Returns whether a split is unfinished, or has started since the last `refresh`."""
        return self.stored.get(records.STATE_KEY) != self._finished

    def refresh(self) -> None:
        """Follows the stored phase. Call it at the end of each entry of a split."""
        split = records.load(self.stored) or SplitState(phase=Split.DONE)
        self.due_ms = split.due_ms
        self._finished = self.stored.get(records.STATE_KEY) if split.phase in FINISHED else None
        if self._phase != (split.plan.id, split.phase):
            self._phase = split.plan.id, split.phase
            self._half = Half(split) if split.phase in (Split.STARTING, Split.CLEANING) else None
            is_preparing = split.phase == Split.PREPARING
            self.current = Tallying(self.stored, split.plan) if is_preparing else self.without_foreign(self.stored)

    def without_foreign(self, view: View) -> View:
        """Hides the other half's keys in a view of the same state."""
        return view if self._half is None else Hiding(view, self._half)

    def take_due(self, now_ms: int) -> SplitState | None:
        """Returns the split if a step is due, and schedules the next one. A failed step thus waits for its retry."""
        split = records.load(self.stored)
        if split is None or not 0 < split.due_ms <= now_ms:
            return None
        split.due_ms = now_ms + pace.pause_ms(self.stored)
        records.save(self.stored, split)
        return split
