"""Runs that hold their failures, may restart, and are also migrated, assigned to and rewound."""

from collections import Counter
from random import Random

from tests.explorer import workflows
from tests.explorer.campaigns import Sampled
from tests.explorer.constructs import Deadline, OnInterrupt, Raise, Repairable, Restart, Task
from tests.explorer.failure_holds import Decision, Expire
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
        if has_deadline := isinstance(rest[0], Deadline):
            (rest,) = rest[0].blocks
        first = [*(each for each in workflows.drawn_block(random, random.randint(0, 2)) if each != Raise()), Task()]
        body = [*([Restart(first)] if job % 2 else first), *rest]
        return (*handlers, Repairable(), *([Deadline(body)] if has_deadline else body))

    @staticmethod
    def weights(choices):
        """The stimuli of one class share their weight. Otherwise most of a history would be rewinds."""
        counts = Counter(map(type, choices))
        return [_weight(each) / counts[type(each)] for each in choices]


def _weight(stimulus):
    return next((weight for kind, weight in WEIGHTS if isinstance(stimulus, kind)), stimulus.weight)
