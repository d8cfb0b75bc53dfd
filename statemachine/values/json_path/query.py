"""Evaluates a parsed JSONPath: finds its matches in a document, and applies its function to them."""

from collections.abc import Callable
from dataclasses import dataclass
from math import sqrt
from typing import Final

from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.json_path.comparisons import MISSING, Missing, is_number
from konik.statemachine.values.json_path.steps import JsonPlace, PathStep, Visit
from konik.statemachine.values.text.json_text import Json


@dataclass(frozen=True, slots=True)
class Query:
    """Steps from the root or from a filter's current element, and an optional function of their matches."""

    steps: tuple[PathStep, ...]
    function: str | None
    from_root: bool
    per_match: bool = False
    """Whether the function is applied to each match, instead of once to the list of all matches."""

    @property
    def definite(self) -> bool:
        """Whether it yields a value that may be missing, and not a list that may be empty."""
        return self.function is not None or all(step.definite for step in self.steps)

    def value(self, at: JsonPlace, visit: Visit) -> Json | Missing:
        visit.spend(2 + len(self.steps))
        places = follow(self.steps, visit.root if self.from_root else at, visit)
        if places is None:
            return MISSING
        definite = all(step.definite for step in self.steps)
        found = places[0].content if definite else [place.content for place in places]
        if self.function is None:
            return found
        function = FUNCTIONS[self.function]
        if self.per_match and not self._aggregates_scalars(places):
            visit.look(sum(len(place.content) for place in places if isinstance(place.content, list | dict)))
            return [function(place.content) for place in places]
        visit.spend(len(found) // 3 if isinstance(found, list | dict) else 0)
        return function(found)

    def _aggregates_scalars(self, places: list[JsonPlace]) -> bool:
        """LittleHorse fails on `$.items[*].price.sum()`, because no match is a list. Konik adds the prices."""
        return self.function in AGGREGATES and bool(places) and not any(isinstance(p.content, list) for p in places)


def follow(steps: tuple[PathStep, ...], start: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
    """Returns the matches of the steps. None if a step misses while the path can still have only one match."""
    places = [start]
    definite = True
    for step in steps:
        selections = [step.select(place, visit) for place in places]
        if definite and selections and selections[0] is None:
            return None
        definite = definite and step.definite
        places = [place for selection in selections if selection is not None for place in selection]
        visit.look(len(places))
    return places


def _length(found: Json) -> Json:
    return len(found) if isinstance(found, list | dict) else None


def _keys(found: Json) -> Json:
    return list(found) if isinstance(found, dict) else None


def _aggregate(combine: Callable[[list[float]], float]) -> Callable[[Json], Json]:
    def apply(found: Json) -> Json:
        numbers = [float(x) for x in found if is_number(x)] if isinstance(found, list) else []
        if not numbers:
            raise EvaluationError("there are no numbers to aggregate")
        return combine(numbers)

    return apply


def _sum(numbers: list[float]) -> float:
    """Adds from left to right, because the built-in `sum` rounds differently between Python versions."""
    total = 0.0
    for number in numbers:
        total += number
    return total


def _deviation(numbers: list[float]) -> float:
    """The standard deviation of a whole population, rounded as Jayway's library rounds it."""
    total, count = _sum(numbers), len(numbers)
    variance = _sum([number * number for number in numbers]) / count - total * total / count / count
    return sqrt(max(variance, 0.0))


AGGREGATES: Final[dict[str, Callable[[Json], Json]]] = {
    "sum": _aggregate(_sum),
    "min": _aggregate(min),
    "max": _aggregate(max),
    "avg": _aggregate(lambda numbers: _sum(numbers) / len(numbers)),
    "stddev": _aggregate(_deviation),
}

FUNCTIONS: Final[dict[str, Callable[[Json], Json]]] = {"length": _length, "size": _length, "keys": _keys, **AGGREGATES}
