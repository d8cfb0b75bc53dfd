"""Applies recorded histories to a state machine. The same file runs under every release and under this checkout.

    replay.py INPUT OUTPUT STEPS    # keeps that many steps of each history, and adds their outcomes

A history is the name of the test that made it, and a list of steps. A step has a kind and an argument:

| kind    | argument                                                                     |
|---------|------------------------------------------------------------------------------|
| entry   | the index, and the fields of the Batch                                       |
| term    | the index and the Raft term of a new leader's first entry                    |
| write   | keys and values that the test wrote directly into the state                  |
| restore | a snapshot that replaces the state, as its differences from the previous one |
| limits  | constants of `statemachine/limits/` that the test changed                    |
"""

import gzip
import sys
from collections import Counter
from contextlib import ExitStack, suppress
from unittest.mock import patch

import msgpack
from sortedcontainers import SortedDict

from konik.statemachine import entry, limits, machine, rejection  # Every release has these four modules.


class State:
    """An ordered map that knows its net changes."""

    def __init__(self):
        self._pairs, self._before, self._snapshot = SortedDict(), {}, {}
        self.get = self._pairs.get

    def put(self, key, value):
        self._before.setdefault(key, self.get(key))
        self._pairs[key] = value

    def delete(self, key):
        self._before.setdefault(key, self._pairs.pop(key, None))

    def write(self, changes):
        for key, value in changes.items():
            if value is None:
                self.delete(key)
            else:
                self.put(key, value)

    def restore(self, differences):
        self._snapshot = {key: value for key, value in (self._snapshot | differences).items() if value is not None}
        self._pairs.clear()
        self._pairs.update(self._snapshot)

    def first(self, start, stop):
        key = next(self._pairs.irange(start), stop)
        return (key, self._pairs[key]) if key < stop else None

    def scan(self, start, stop):
        while (found := self.first(start, stop)) is not None:
            yield found
            start = found[0] + b"\0"

    def scan_back(self, start, stop):
        yield from reversed(list(self.scan(start, stop)))

    def take_changes(self):
        before, self._before = self._before, {}
        return {key: self.get(key) for key in sorted(before) if self.get(key) != before[key]}


def _batch(version, time_ms, floors, commands):
    commands = [
        entry.Command(method, tenant, principal, entry.CommandId(*id), client and entry.ClientId(*client), request)
        for method, tenant, principal, id, client, request in commands
    ]
    return entry.Batch(version, time_ms, tuple(entry.CommandId(*each) for each in floors), tuple(commands))


def outcomes(steps):
    """Yields the outcome of each step: the changes of the state, those for the new half of a split, and the fuel spent.

    Fuel is not stored, but it decides which entry does a piece of work. Raises the exception of an internal error.
    """
    state, errors, charges = State(), [], Counter()
    replica = machine.Machine(state, lambda index, command, error: errors.append(error))
    with ExitStack() as patches:
        module = sys.modules.get("konik.statemachine.limits.budget") or sys.modules.get("konik.statemachine.budget")
        if budget := getattr(module, "FuelBudget", None):
            charge = budget.charge

            def counted(budget, tenant, fuel):
                charges[budget] += fuel  # The oracle's twin charges the same fuel to a budget of its own.
                charge(budget, tenant, fuel)

            patches.enter_context(patch.object(budget, "charge", counted))
        for kind, argument, *_ in steps:
            forked = {}
            if kind == "entry":
                for output in replica.apply(argument[0], _batch(*argument[1:])):
                    for effect in output.effects:
                        forked |= getattr(effect, "changes", {})
            elif kind == "term":
                replica.begin_term(*argument)
            elif kind in ("write", "restore"):
                getattr(state, kind)(argument)
                state.take_changes()
                replica.replaced()
            else:
                patches.enter_context(patch.multiple(limits, **argument))
            for error in errors:
                if not isinstance(error, rejection.Rejection):
                    raise error
            yield [state.take_changes(), forked, max(charges.values(), default=0)]
            errors.clear()
            charges.clear()


def read(file):
    """Yields the histories in a binary stream."""
    yield from msgpack.Unpacker(file, max_buffer_size=0)


def _with_outcomes(steps):
    """Ends the history before its first internal error, which a later release may fix."""
    done = []
    with suppress(Exception):
        for outcome, step in zip(outcomes(steps), steps, strict=True):
            done.append([*step, outcome])
    return done


if __name__ == "__main__":
    with open(sys.argv[1], "rb") as source, gzip.open(sys.argv[2], "wb", compresslevel=1) as target:
        seen = set()
        for test, steps in read(source):
            del steps[int(sys.argv[3]) :]
            if (identity := hash(msgpack.packb(steps))) not in seen:
                seen.add(identity)
                msgpack.pack((test, _with_outcomes(steps)), target)
