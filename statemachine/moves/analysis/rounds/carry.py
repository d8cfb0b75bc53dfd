# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""The plan of a switch: the result of comparing the loops of two versions. It depends on no run.

These classes are stored as JSON, so a new field needs a default and goes last.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import reduce
from typing import Literal, NamedTuple

from konik.api.programs import tree
from konik.api.programs.serialization import dump


class Remark(NamedTuple):
    """An obstacle, a note, or a difference that needs a consent. It quotes source code, and never a run's values."""

    text: str
    place: str = ""
    consent: str = ""


class Carried(NamedTuple):
    """What a switch does with one variable of the workflow, or of a helper function that contains the loop."""

    kind: Literal["kept", "recomputed", "new", "dropped"]
    name: str
    """As the source has it."""
    slot: str
    """Its name in the heap: in the old version if it is dropped, and otherwise in the new one."""
    place: str = ""
    source: str = ""
    """The statement that gives it its first value, such as `reminders = 0`, if that is known."""


class Setup(NamedTuple):
    """A program for the new version's module. It computes first values, and adapts the owed compensations."""

    statements: tuple[str, ...]
    """Each is JSON."""
    places: tuple[str, ...]
    originals: dict[str, str]
    """Temporaries that it reads and then unbinds. Each must hold the value with which the run got the named input.

    They are listed only for inputs that the code assigns or mutates. The program reads the others by their names.
    """

    @property
    def program(self) -> str:
        return f"[{','.join(self.statements)}]"


class Override(NamedTuple):
    """How a Carry differs for a run in which an operator has set one variable. Those of several variables add up."""

    kept: dict[str, str]
    """The old name for each new one that keeps its value instead of being computed."""
    renamed: dict[str, str]
    originals: dict[str, str]
    statements: dict[int, str]
    """The replacements for the setup's statements at these positions."""
    remarks: tuple[Remark, ...]
    """Consents and obstacles."""


@dataclass(frozen=True, slots=True)
class Carry:
    """Takes thread 0 from its arrival at the head of a loop to its arrival at `target`.

    The engine unbinds `unbound` and applies `renamed`, as `Session.rename` does, changes the version, and runs `setup`.
    All other names keep their cells, and a new input reads its default.
    """

    target: str
    place: str
    source: str
    """The new loop's first line, such as `while True`."""
    variables: tuple[Carried, ...]
    unbound: tuple[str, ...]
    renamed: dict[str, str]
    """The old name for each new one. All old names are in `unbound`."""
    inputs: tuple[str, ...]
    """The inputs of both versions whose types differ, so that each run's values must be checked."""
    setup: Setup
    notes: tuple[Remark, ...]
    consents: tuple[Remark, ...]
    starting: tuple[str, ...]
    """The changing variables, and the fields such as `State.total`, that only the new version has."""
    waits: dict[str, str]
    """If both rounds begin with a wait, and change nothing before it: the new step for the old one. Otherwise empty.

    A run that stands at the old step can switch as if it were at the head. Either step may be a `first`.
    """
    overrides: dict[str, Override]
    """By the variable's old name."""

    def with_override(self, override: Override) -> Carry:
        statements = [override.statements.get(*each) for each in enumerate(self.setup.statements)]
        if temporaries := [*override.renamed, *override.originals]:
            statements.append(dump(tree.Forget(temporaries)))
        variables = (x for x in self.variables if x.kind != "dropped" or x.slot not in override.kept.values())
        return replace(
            self,
            variables=tuple(x._replace(kind="kept") if x.slot in override.kept else x for x in variables),
            renamed=self.renamed | override.renamed,
            setup=Setup(tuple(statements), self.setup.places, self.setup.originals | override.originals),
            consents=self.consents + override.remarks,
        )


@dataclass(frozen=True, slots=True)
class LoopVerdict:
    """One loop of the old version. It has either a carry or obstacles."""

    place: str
    source: str
    carry: Carry | None
    obstacles: tuple[Remark, ...] = ()

    def after_set(self, names: Iterable[str]) -> LoopVerdict:
        """Returns the verdict for a run in which operators have set these variables."""
        if self.carry is None:
            return self
        overrides = [self.carry.overrides[name] for name in names if name in self.carry.overrides]
        if obstacles := tuple(remark for each in overrides for remark in each.remarks if not remark.consent):
            return replace(self, carry=None, obstacles=obstacles)
        return replace(self, carry=reduce(Carry.with_override, overrides, self.carry))


@dataclass(frozen=True, slots=True)
class LoopComparison:
    loops: dict[str, LoopVerdict]
    """By the head, a program node of the old version's entrypoint thread, in the order of the source."""
    obstacles: tuple[Remark, ...]
    """Why no run can switch at all. Empty if any loop has a carry."""
    notes: tuple[Remark, ...]
    """The loops at which no run switches, although runs switch at others, each with the reason."""
    cost: int = 0
    """The work of the analysis in visits of under a microsecond. It is the same with and without a cache."""
    has_no_loop: bool = False
    """The old version has none with a step, not even in a concurrent branch."""

    def loop(self, head: str) -> LoopVerdict:
        return self.loops.get(head) or LoopVerdict("", "", None, self.obstacles or (Remark("its loop is gone"),))
