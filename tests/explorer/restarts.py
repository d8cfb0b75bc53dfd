"""Workflows that restart once. The laws must hold across the restart, with each site running at most once."""

from itertools import product

from tests.explorer import workflows
from tests.explorer.campaigns import Exhaustive
from tests.explorer.constructs import Finally, Raise, Restart, Sleep, Task, Undo, Wait

BEFORE = (
    (Task(),),
    (Wait(),),
    (Wait("queued"),),
    (Sleep(),),
    (Undo(), Task()),
    (Finally([Wait()], [Task()]),),
)
AFTER = ((Task(),), (Wait(),), (Wait("queued"),), (Wait("own"),), (Undo(), Task(), Raise()))


class Restarting(Exhaustive):
    """Each block before a restart with each block after it. Size 2 adds the handlers."""

    @property
    def name(self):
        return f"restarts-{super().name}"

    def __str__(self):
        return f"{super().__str__()}, with a restart"

    def population(self):
        handlers = workflows.HANDLERS if self.size > 1 else ((),)
        return [(*each, Restart(before), *after) for each, before, after in product(handlers, BEFORE, AFTER)]
