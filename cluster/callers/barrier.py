"""Makes callers wait for other partitions: until a definition is copied, or until a full outbox has drained."""

from collections import deque
from dataclasses import dataclass
from functools import partial
from typing import Final

from konik.cluster.applier import Applier
from konik.cluster.callers.proposer import Done
from konik.cluster.clock import Clock, Scheduler, Timer
from konik.statemachine.entry import Result, refused
from konik.statemachine.partitions import definitions, outbox
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import Code
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routes, routing

COPY_SECONDS_MAX: Final = 15.0
"""How long a result is withheld. A partition elects a leader in far less."""

_OF_PARTITION_0: Final = {method for method, rule in routes.RULES.items() if rule is routes.RULES["PutWfSpec"]}
_DEFINING: Final = frozenset(_OF_PARTITION_0 - {"RegisterTaskWorker"} | {"OverrideLimit"})
"""A command among these can change a definition. An override does so if it names no key."""
_UNDECIDED: Final = frozenset((Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.RESOURCE_EXHAUSTED))
"""Results that say nothing about the definitions."""

NOT_COPIED: Final = refused(
    Code.UNAVAILABLE,
    "a change of definitions is stored but has not reached every partition yet, because one is unavailable. "
    "It will take effect there too; repeat the call to wait for that",
)
FULL: Final = refused(
    Code.RESOURCE_EXHAUSTED, "too much is waiting for a partition that is unavailable; try again later", retry_ms=1_000
)


@dataclass(slots=True, eq=False)
class _Withheld:
    sequence: int
    """The definition update that every partition must have first."""
    result: Result
    done: Done
    timer: Timer


class Barrier:
    """Withholds the result of a command that changes a definition until every partition has the change.

    It works on every replica of partition 0, because the acknowledgements are in the log. A refusal and an unchanged
    definition wait too: they may show an earlier change that is still on its way.
    """

    def __init__(self, state: View, applier: Applier, clock: Clock, scheduler: Scheduler) -> None:
        self._state, self._applier, self._clock, self._scheduler = state, applier, clock, scheduler
        self._withheld: deque[_Withheld] = deque()
        """In the order of their sequence numbers."""

    def refusal(self, method: str) -> Result | None:
        """Returns a refusal if the command would add to a backlog that is full."""
        if self._applier.machine.routing is routing.SINGLE:
            return None
        # Commands that neither add work nor change a definition are never refused, so that work in progress can finish.
        spool = outbox.SPOOL if traits_of(method).adds_work else definitions.LOG if method in _DEFINING else None
        return FULL if spool is not None and spool.is_full(self._state) else None

    def guard(self, method: str, done: Done) -> Done:
        """Returns the callback for the command's result. It calls `done` when the result may be shown."""
        return partial(self._on_result, done) if method in _DEFINING else done

    def _on_result(self, done: Done, result: Result) -> None:
        sequence = definitions.latest(self._state)
        if result.code in _UNDECIDED or definitions.is_copied(self._state, sequence):
            done(result)
        else:
            timer = self._scheduler.call_at(self._clock.monotonic() + COPY_SECONDS_MAX, lambda: self._on_timeout(held))
            held = _Withheld(sequence, result, done, timer)
            self._withheld.append(held)

    def on_applied(self) -> None:
        """Releases the results whose changes have reached every partition."""
        while self._withheld and definitions.is_copied(self._state, self._withheld[0].sequence):
            withheld = self._withheld.popleft()
            withheld.timer.cancel()
            withheld.done(withheld.result)

    def _on_timeout(self, withheld: _Withheld) -> None:
        self._withheld.remove(withheld)
        withheld.done(NOT_COPIED if withheld.result.code is Code.OK else withheld.result)
