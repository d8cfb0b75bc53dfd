"""A pytest plugin that records the input of every state machine while a release runs its own tests.

It runs under that release's interpreter, and appends the histories to the file that KONIK_HISTORIES names.
`replay.py` describes their form. With KONIK_CASE_STRIDE=N, it runs only every Nth case of each test function.
"""

import os
from itertools import groupby

import msgpack
import pytest

STEPS_MAX = 2_000

_histories = []
"""The histories of the current test module. A fixture of the module may keep a machine across tests."""


def _limits():
    from konik.statemachine import limits

    return {name: value for name, value in vars(limits).items() if name.isupper() and type(value) in (int, float)}


class History:
    """Records the entries of one machine, and how the test changes the state and the limits between them."""

    def __init__(self, machine, view, limits):
        self.test, self.steps = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0], []
        self._view, self._written, self._limits = view, set(view.pairs), limits
        self._apply, self._begin_term = machine.apply, machine.begin_term
        machine.apply, machine.begin_term = self.apply, self.begin_term
        view.put, view.delete = self._watching(view.put), self._watching(view.delete)
        self._restored, self._pending = {}, None
        """The snapshot of the latest step that restores one, and a later snapshot that no entry has followed yet."""
        self._restore, view.restore = getattr(view, "restore", None), self.restore

    def _watching(self, write):
        def watched(key, *value):
            self._written.add(key)
            write(key, *value)

        return watched

    def restore(self, snapshot):
        self._restore(snapshot)
        self._pending = dict(snapshot)
        self._written.clear()

    def apply(self, index, entry):
        commands = [(*each[:3], tuple(each.id), each.client_id and tuple(each.client_id), each[5]) for each in entry[3]]
        self._add("entry", (index, entry.version, entry.time_ms, [tuple(each) for each in entry.floors], commands))
        yield from self._apply(index, entry)
        self._written.clear()

    def begin_term(self, index, raft_term):
        self._add("term", (index, raft_term))
        self._begin_term(index, raft_term)
        self._written.clear()

    def _add(self, kind, argument):
        if len(self.steps) >= STEPS_MAX:
            return
        if (limits := _limits()) != self._limits:
            self.steps.append(("limits", dict(limits.items() - self._limits.items())))
            self._limits = limits
        if self._pending is not None:
            changed = sorted({key for key, _ in self._pending.items() ^ self._restored.items()})
            self.steps.append(("restore", {key: self._pending.get(key) for key in changed}))
            self._restored, self._pending = self._pending, None
        if self._written:
            self.steps.append(("write", {key: self._view.pairs.get(key) for key in sorted(self._written)}))
        self.steps.append((kind, argument))


def pytest_sessionstart():
    from konik.statemachine.machine import Machine
    from konik.testing.engine import MemoryView

    initialise, limits = Machine.__init__, _limits()

    def recording(machine, view, *arguments, **options):
        initialise(machine, view, *arguments, **options)
        if isinstance(view, MemoryView):
            _histories.append(History(machine, view, limits))

    Machine.__init__ = recording


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    stride = int(os.environ.get("KONIK_CASE_STRIDE", "1"))
    functions = groupby(items, lambda item: item.nodeid.partition("[")[0])
    items[:] = [item for _, cases in functions for item in list(cases)[::stride]]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item, nextitem):
    result = yield
    if nextitem is None or nextitem.path != item.path:
        with open(os.environ["KONIK_HISTORIES"], "ab") as file:
            for history in _histories:
                msgpack.pack((history.test, history.steps), file)
        _histories.clear()
    return result
