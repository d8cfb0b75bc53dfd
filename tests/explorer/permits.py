"""A campaign whose workflows have limits."""

from random import Random
from typing import NamedTuple

from tests.explorer.constructs import Compound, Deadline, LimitedTask, Locked, OnInterrupt, Repairable, Restart, Task


class Limited(NamedTuple):
    """Another campaign, in whose workflows most tasks have a limit, and some statements are inside a lock."""

    plain: NamedTuple

    @property
    def name(self):
        return f"limits-{self.plain.name}"

    @property
    def cluster(self):
        return self.plain.cluster

    def __str__(self):
        return f"{self.plain}, with limits"

    def jobs(self):
        return self.plain.jobs()

    def workflow(self, job):
        return _with_limits(self.plain.workflow(job), Random(f"limits {job}"), is_locked=False)

    def search(self, space, job):
        self.plain.search(space, job)


def _with_limits(block, random, is_locked):
    """Locks are not nested, because a deploy refuses that."""
    found = []
    for each in block:
        locks = not is_locked and not isinstance(each, Deadline | OnInterrupt | Repairable | Restart)
        locks = locks and random.random() < (0.3 if each.blocks else 0.7)
        if isinstance(each, Compound):
            each = type(each)(*(_with_limits(inner, random, is_locked or locks) for inner in each.blocks))
        elif each == Task() and random.random() < 0.7:
            each = LimitedTask()
        found.append(Locked([each]) if locks else each)
    return tuple(found)
