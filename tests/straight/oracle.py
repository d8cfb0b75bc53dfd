"""Checks the straight path against the general path, which is its specification.

While the oracle is enabled, each new Machine gets a twin whose straight path is off. The twin applies each entry first,
and its writes are undone. The machine then applies the entry to the same state, and each stage must be the same.

The twin has its own caches, so a stale link is noticed. It also applies the entries that the straight path declines,
because an abandoned attempt could leave something behind.
"""

import os
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Any
from unittest.mock import patch

from konik.statemachine.entry import Batch, TransactionOutput
from konik.statemachine.machine import Machine
from konik.statemachine.storage.transaction import View
from tests.straight import diffs
from tests.straight.traces import Tracer, UndoLog

paths = Counter[tuple[str, str]]()
"""The sum of `Machine.paths` over all checked entries."""

differences: list["Difference"] = []
"""Each is also raised, but the code under test may catch it."""

_initialise, _apply, _replaced = Machine.__init__, Machine.apply, Machine.replaced


class Difference(AssertionError):
    """The straight path has not done what the general path does."""


def enabled() -> AbstractContextManager[Any]:
    """Checks the machines that are created in this context."""
    return patch.multiple(Machine, __init__=_initialise_both, apply=_apply_to_both, replaced=_replace_both)


def enable_if_asked() -> None:
    """Enables the oracle for the rest of this process, if KONIK_ORACLE is 1."""
    if os.environ.get("KONIK_ORACLE") == "1":
        enabled().__enter__()


def undo_also(machine: Machine, owner: object, *attributes: str) -> None:
    """Restores these attributes after the twin's turn. It is for a test whose hooks assign them during an entry."""
    if hasattr(machine, "oracle"):
        machine.oracle.attributes += [(owner, name) for name in attributes]


class Oracle:
    def __init__(self, machine: Machine, twin: Machine, log: UndoLog) -> None:
        self.twin = twin
        self.attributes: list[tuple[object, str]] = []
        self._straight, self._general = Tracer(machine, log), Tracer(twin, log)
        # A test that changes a definition outside the log evicts it.
        plans = machine._transactions.plans
        plans.evict = _both(plans.evict, twin._transactions.plans.evict)

    def apply(self, index: int, entry: Batch) -> Iterator[TransactionOutput]:
        machine = self._straight.machine
        fatal = self._apply_to_twin(index, entry)
        before = machine.paths.copy()
        try:
            yield from self._straight.apply(index, entry)
        except Exception as error:
            if type(error) is not type(fatal):
                raise _difference(f"entry {index}: only the straight path raised {error!r}") from error
            raise
        if fatal is not None:
            raise _difference(f"entry {index}: only the general path raised {fatal!r}") from fatal
        taken = machine.paths - before
        paths.update(taken)
        self._compare(index, taken)

    def _apply_to_twin(self, index: int, entry: Batch) -> Exception | None:
        """Returns the exception that has ended the entry, if any."""
        saved = [(owner, name, getattr(owner, name)) for owner, name in self.attributes]
        self.twin._deliveries.may_have_deferred = True
        try:
            list(self._general.apply(index, entry))
        except Exception as error:
            return error
        finally:
            self._general.undo()
            for attribute in saved:
                setattr(*attribute)
        return None

    def _compare(self, index: int, taken: Counter[tuple[str, str]]) -> None:
        for general, straight in zip(self._general.stages, self._straight.stages, strict=True):
            if general != straight:
                heading = f"entry {index} differs in {general.name} (- general, + straight); its paths: {dict(taken)}"
                raise _difference(f"{heading}\n{diffs.describe(general, straight)}")
        failed = [method for method, reason in taken.elements() if reason == "error"]
        if len(failed) > self._general.stages[-1].facts["internal_errors"]:
            raise _difference(f"entry {index}: the straight path of {failed[0]} raised an exception; it lacks a guard")


def _difference(message: str) -> Difference:
    differences.append(Difference(message))
    return differences[-1]


def _both(first: Callable[..., None], second: Callable[..., None]) -> Callable[..., object]:
    return lambda *arguments: (first(*arguments), second(*arguments))


def _initialise_both(machine: Machine, view: View, report: Any, *more: Any, straight: bool = True, **options: Any):
    if not straight:
        _initialise(machine, view, report, *more, straight=False, **options)
        return
    log, twin = UndoLog(view), Machine.__new__(Machine)
    _initialise(machine, log, report, *more, **options)
    _initialise(twin, log, lambda index, command, error: None, *more, straight=False, **options)
    machine.oracle = Oracle(machine, twin, log)


def _apply_to_both(machine: Machine, index: int, entry: Batch) -> Iterator[TransactionOutput]:
    return machine.oracle.apply(index, entry) if hasattr(machine, "oracle") else _apply(machine, index, entry)


def _replace_both(machine: Machine) -> None:
    _replaced(machine)
    if hasattr(machine, "oracle"):
        _replaced(machine.oracle.twin)
