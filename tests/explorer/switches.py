"""Runs that switch to equivalent code between any two statements, and are also migrated, assigned to and rewound."""

from tests.explorer.campaigns import Repaired
from tests.explorer.constructs import Repairable, Switchable


class Switched(Repaired):
    addition = "switches"

    def workflow(self, job):
        return tuple(Switchable() if each == Repairable() else each for each in super().workflow(job))
