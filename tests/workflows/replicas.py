"""Checks that the work which a replica keeps in memory between two slices is only a cache."""

from random import Random

from konik.statemachine.machine import Machine
from konik.testing.engine import MemoryView


def paused(machine):
    return machine._transactions.plans.paused


def forget(machine):
    machine._transactions.plans.drop_all()


def replicate(monkeypatch, losses=(1, 0.3)):
    """Further replicas apply each entry, and lose their caches this often. Returns the cache's size at each entry."""
    apply, chance, kept, replicas = Machine.apply, Random(1), [], {}

    def outcome(machine, index, entry):
        return list(apply(machine, index, entry)), machine._transactions.budget._total, machine.view.pairs

    def apply_everywhere(machine, index, entry):
        before = machine.view.snapshot()
        kept.append(len(paused(machine)))
        cached = outcome(machine, index, entry)
        for loss in losses:
            if (machine, loss) not in replicas:
                replicas[machine, loss] = Machine(MemoryView(), lambda index, command, error: None)
            replica = replicas[machine, loss]
            replica.view.restore(before)  # The test kit ends rests outside the log.
            if chance.random() < loss:
                forget(replica)
            assert outcome(replica, index, entry) == cached, f"a replica differs at entry {index}"
        return cached[0]

    monkeypatch.setattr(Machine, "apply", apply_everywhere)
    return kept
