"""Follows calls that are not awaited at once through variables and collections, while the workflow is translated.

The graph is static, so `await call` compiles to one alternative for each place in the source that can have made the
value. An alternative too many is never taken. A run that meets a missing one stops with an error.
"""

import ast
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from konik.api.programs import tree, walker
from konik.sdk.compiler.ir import Sensitivity, Variable
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.types import is_immutable


@dataclass(frozen=True, eq=False)
class Region:
    """Code that a run may skip or repeat."""

    is_loop: bool


Regions = tuple[Region, ...]
"""The regions around a place in the code, outermost first."""


@dataclass(eq=False)
class Site:
    """A place in the source that makes a coroutine or an asyncio task."""

    name: str
    node: ast.Call
    source: Source
    regions: Regions
    is_awaited: bool = field(default=False, init=False)


@dataclass(eq=False)
class Value:
    """What one assignment has put into a variable."""

    regions: Regions
    parts: list[Value]
    """The values that it was computed from, or that were stored in its object."""
    site: Site | None = None
    replaces: bool = False
    """Whether the rest of its region cannot see the variable's earlier values."""
    owners: list[Value] = field(default_factory=list)
    """The values whose object it is, or is a part of."""
    read_in: set[Region] = field(default_factory=set)
    """The loops after the assignment that read it."""


class Await(NamedTuple):
    values: list[Value]
    sites: list[Site]
    """The alternatives that it was compiled with."""
    regions: Regions


@dataclass
class CallFlows:
    sites: list[Site] = field(default_factory=list)
    awaits: list[Await] = field(default_factory=list)
    values: dict[Variable, list[Value]] = field(default_factory=lambda: defaultdict(list))
    """The assignments of each variable, in the order of the source."""

    def on_call(self, variable: Variable, site: Site) -> None:
        self.sites.append(site)
        self.values[variable].append(Value(site.regions, [], site))

    def on_assignment(self, variable: Variable, code: walker.Code, regions: Regions, *, replaces: bool = False) -> None:
        value = Value(regions, [] if is_immutable(variable.type) else self.read(code, regions), replaces=replaces)
        value.owners = self._owners(code, regions)
        # Code of a loop that reads a value from before the loop reads this one in the next round.
        for earlier in self.values[variable]:
            if loops_of(regions) & earlier.read_in:
                earlier.parts.append(value)
        self.values[variable].append(value)

    def on_mutation(self, receiver: walker.Code, given: walker.Code, regions: Regions) -> None:
        for value in self._owners(receiver, regions):
            value.parts += self.read(given, regions)

    def _owners(self, code: walker.Code, regions: Regions) -> list[Value]:
        match code:
            case Variable():
                return list({owner for each in self.read(code, regions) for owner in (each, *each.owners)})
            case Sensitivity(inner) | tree.Attribute(inner) | tree.Item(inner) | tree.MethodCall(inner):
                return self._owners(inner, regions)
            case _:
                return []

    def read(self, code: walker.Code, regions: Regions) -> list[Value]:
        """Returns the values that the variables of an expression can have at this place."""
        found: list[Value] = []
        for variable in walker.find(code, Variable):
            for value in reversed(self.values.get(variable, [])):
                found.append(value)
                value.read_in |= loops_of(regions) - loops_of(value.regions)
                if value.replaces and regions[: len(value.regions)] == value.regions:
                    break
        return found

    def sites_in(self, values: Iterable[Value]) -> list[Site]:
        found = {each.site for each in with_parts(values)}
        return [each for each in self.sites if each in found]


def with_parts(values: Iterable[Value]) -> set[Value]:
    """Returns the values and their parts at any depth."""
    return set(walker.closure(values, lambda value: value.parts))


def loops_of(regions: Regions) -> set[Region]:
    return {each for each in regions if each.is_loop}
