"""Tells coverage.py which lines of workflows the kit's runs have executed. Its tracer sees only the evaluator.

While coverage.py measures, a cluster compiles each statement between two probes. A probe sets the program's place to
its own name, which the runtime counts instead. The pytest plugin saves the result once, after the last test.
"""

import ast
import os
import sys
from collections import Counter, defaultdict
from contextlib import AbstractContextManager, nullcontext
from pathlib import PurePath
from typing import Any, override

from konik.sdk.compiler.source import Source
from konik.sdk.compiler.translation import probes
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.session import Session
from konik.testing.arcs import Arc, Counts, Probe, arcs_of

type _File = tuple[str, tuple[str, ...]]
"""A file's name and its lines."""

_names: dict[_File, dict[Probe, str]] = defaultdict(dict)
_passes = Counter[str]()
"""How often runs have passed each probe, by its name. It has all names."""


class _CountingRuntime(Runtime):
    __slots__ = ("_place",)

    @property  # type: ignore[explicit-override]  # mypy does not see it on a property with a setter.
    @override
    def place(self) -> str:
        return self._place

    @place.setter
    def place(self, place: str) -> None:  # pyright: ignore[reportIncompatibleVariableOverride]
        if place in _passes:
            _passes[place] += 1
        else:
            self._place = place


def probing() -> AbstractContextManager[None]:
    """Gives probes to the workflows that are compiled in the block, if coverage.py is measuring."""
    if _measurement() is None:
        return nullcontext()
    Session._RUNTIME = _CountingRuntime  # pyright: ignore[reportPrivateUsage]
    return probes.named_by(_name)


def save() -> None:
    """Adds the executed lines to coverage.py's data, for the files that its settings include."""
    if not _names or (measurement := _measurement()) is None:
        return
    data = measurement.get_data()
    measured = {os.path.realpath(file): file for file in data.measured_files()}
    arcs = defaultdict[str, set[Arc]](set)
    for (file, lines), names in _names.items():
        if (path := os.path.realpath(file)) in measured:
            counts = Counts({probe: _passes[name] for probe, name in names.items()})
            arcs[measured[path]].update(arcs_of(ast.parse("".join(lines)), counts))
    if measurement.get_option("run:branch"):
        data.add_arcs(arcs)
    else:
        data.add_lines({file: {start for start, _ in found} for file, found in arcs.items()})


def _measurement() -> Any:
    """Returns the running `Coverage`, or None. It does not import the package."""
    return sys.modules["coverage"].Coverage.current() if "coverage" in sys.modules else None


def _name(source: Source, node: ast.stmt, is_after: bool) -> str:
    """A probe keeps its name, so that compiling a workflow again gives the same version."""
    names, probe = _names[source.file, source.lines], Probe.at(node, is_after=is_after)
    if probe not in names:
        names[probe] = f"{PurePath(source.file).name}:{node.lineno}#{len(_passes)}"
        _passes[names[probe]] = 0
    return names[probe]
