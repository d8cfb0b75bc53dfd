"""Runs that hold their failures, may restart, and are also migrated, assigned to and rewound.

`events.interrupt_is_handled_once` does not know that no handler starts while a restart waits for an earlier one. Seeds
beyond those of `test_mixed.py` can reach that case.
"""

from collections import Counter
from random import Random

from tests.explorer import workflows
from tests.explorer.campaigns import Sampled
from tests.explorer.constructs import Deadline, OnInterrupt, Raise, Repairable, Restart, Task
from tests.explorer.failure_holds import Decision, Expire
from tests.explorer.laws.exceptions import unraised
from tests.explorer.repairs import Migrate, Rewind
from tests.explorer.stimuli import Fail, Succeed

WEIGHTS = ((Fail | Succeed, 4.0), (Migrate | Rewind, 2.0), (Decision | Expire, 0.4))
"""A run must fail to be held and must pass its steps to restart, and a hold must last until a repair comes."""


class Mixed(Sampled):
    """Every workflow has a task that can fail. Those of odd seeds restart after it."""

    @property
    def name(self):
        return f"mixed-{super().name}"

    def __str__(self):
        return f"{super().__str__()}, with repairs and restarts"

    def workflow(self, job):
        random = Random(f"mixed {job}")
        drawn = workflows.drawn(random, random.randint(1, self.size))
        handlers = [each for each in drawn if isinstance(each, OnInterrupt)]
        rest = drawn[len(handlers) :]
        if isinstance(rest[0], Deadline):  # It would have to be the whole body.
            (rest,) = rest[0].blocks
        first = [*(each for each in workflows.drawn_block(random, random.randint(0, 2)) if each != Raise()), Task()]
        return (*handlers, Repairable(), *([Restart(first)] if job % 2 else first), *rest)

    @staticmethod
    def weights(ledger, choices):
        """The stimuli of one class share their weight. Otherwise most of a history would be rewinds."""
        counts = Counter(map(type, choices))
        return [0 if _is_left_out(each, ledger) else _weight(each) / counts[type(each)] for each in choices]


def _weight(stimulus):
    return next((weight for kind, weight in WEIGHTS if isinstance(stimulus, kind)), stimulus.weight)


def _is_left_out(stimulus, ledger):
    """In two cases, a rule demands more than the manual promises. `tests/workflows/retracing/` tests them instead.

    A run that holds an error of its own code does not move to code that fails too. A rewind does not raise the
    exception of a handler that the run's failure has aborted, which stays recorded in the handler's thread.
    """
    if isinstance(stimulus, Migrate):
        return any(each.kind == "entrypoint" for each in ledger.held_steps)
    return isinstance(stimulus, Rewind) and bool(unraised(ledger, ledger.handlers))
