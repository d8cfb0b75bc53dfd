"""The steps of a JSONPath. Each selects places below one place of a document, for reading or writing.

A step never raises for a document of the wrong shape. It returns None, and the query decides what that means.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, override

from konik.statemachine.limits import JSON_PATH_VISITS_MAX
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.json_path.comparisons import COMPARISONS, Missing, effort
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.work import PER_VISIT, WorkMeter


class JsonPlace(NamedTuple):
    """A member of an object or an element of a list. The document itself is the only element of a list of its own."""

    holder: Any  # a dict or a list; mypy cannot relate its type to the key's
    key: int | str

    @property
    def content(self) -> Json:
        content: Json = self.holder[self.key]
        return content

    def put(self, content: Json) -> None:
        self.holder[self.key] = content


class Visit:
    """One evaluation of a path: the document's root, and the remaining budget of visits."""

    def __init__(self, root: JsonPlace, meter: WorkMeter | None) -> None:
        self.root = root
        self._meter = meter
        self._left = JSON_PATH_VISITS_MAX

    def look(self, places: int) -> None:
        """Charges visits to the budget. Raises EvaluationError when it is exhausted."""
        self.spend(min(places, self._left))
        self._left -= places
        if self._left < 0:
            raise EvaluationError(f"the path looks at more than {JSON_PATH_VISITS_MAX} places")

    def spend(self, attempts: int) -> None:
        """Counts work that is no visit, such as an index that a list lacks, against the transaction's limit only."""
        if self._meter is not None:
            self._meter.spend(attempts * PER_VISIT)


class PathStep(ABC):
    definite = False
    """Whether it selects one place at most, so that a path of such steps yields a value and not a list."""

    @abstractmethod
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        """Returns the existing matches, or None if the step does not apply to this place."""

    def targets(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        """Returns the places that a write sets if this is the last step. By default they are the existing matches."""
        return self.select(at, visit)


@dataclass(frozen=True, slots=True)
class Name(PathStep):
    """`.name`, `['name']`"""

    name: str
    definite = True

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        return [JsonPlace(content, self.name)] if isinstance(content, dict) and self.name in content else None

    @override
    def targets(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        return [JsonPlace(content, self.name)] if isinstance(content, dict) else None


@dataclass(frozen=True, slots=True)
class Names(PathStep):
    """`['a','b']`: as the last step, one object with these members. Earlier in a path, each of the members."""

    names: tuple[str, ...]
    definite: bool

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        if not isinstance(content, dict):
            return None
        visit.spend(len(self.names))
        if self.definite:
            return [JsonPlace([{name: content[name] for name in self.names if name in content}], 0)]
        return [JsonPlace(content, name) for name in self.names if name in content]

    @override
    def targets(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        visit.spend(len(self.names))
        return [JsonPlace(content, name) for name in self.names] if isinstance(content, dict) else None


@dataclass(frozen=True, slots=True)
class Element(PathStep):
    """`[0]`, `[-1]`"""

    index: int
    definite = True

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        if not isinstance(content, list) or not -len(content) <= self.index < len(content):
            return None
        return [JsonPlace(content, self.index)]

    @override
    def targets(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        return None if self.index < 0 else self.select(at, visit)


@dataclass(frozen=True, slots=True)
class OptionalElement(Element):
    """An index in a path that yields a list. If the index is out of range, that list is empty instead of missing."""

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        return Elements((self.index,)).select(at, visit)


@dataclass(frozen=True, slots=True)
class Elements(PathStep):
    """`[0,2]`: the listed elements that exist."""

    indexes: tuple[int, ...]

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        if not isinstance(content, list):
            return None
        visit.spend(len(self.indexes))
        return [JsonPlace(content, index) for index in self.indexes if -len(content) <= index < len(content)]


@dataclass(frozen=True, slots=True)
class Slice(PathStep):
    """`[1:3]`, `[:2]`, `[-2:]`"""

    start: int | None
    stop: int | None

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        if not isinstance(content, list):
            return None
        selected = range(len(content))[self.start : self.stop]
        visit.look(len(selected))
        return [JsonPlace(content, index) for index in selected]


@dataclass(frozen=True, slots=True)
class MixedSlice(PathStep):
    """A slice with exactly one negative bound. `[-2:1]` wraps around the end of the list, and `[1:-1]` is empty."""

    start: int
    stop: int

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        content = at.content
        if not isinstance(content, list):
            return None
        indexes = range(len(content))
        selected = [*indexes[self.start :], *indexes[: self.stop]] if self.start < 0 else []
        visit.look(len(selected))
        return [JsonPlace(content, index) for index in selected]


@dataclass(frozen=True, slots=True)
class Everything(PathStep):
    """`.*`, `[*]`: all children. A scalar has none, which does not count as a miss."""

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        return list(children(at, visit))


class Condition(Protocol):
    def is_true(self, at: JsonPlace, visit: Visit) -> bool: ...


@dataclass(frozen=True, slots=True)
class Filter(PathStep):
    """`[?(…)]`: the elements of a list, or an object itself, for which the condition holds."""

    condition: Condition

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        match at.content:
            case list():
                return [place for place in children(at, visit) if self.condition.is_true(place, visit)]
            case dict():
                return [at] if self.condition.is_true(at, visit) else []
            case _:
                return None


@dataclass(frozen=True, slots=True)
class DeepFilter(PathStep):
    """`..[?(…)]` on one visited container. Objects are tested when they are visited, so lists add no matches."""

    condition: Condition

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        return [at] if isinstance(at.content, dict) and self.condition.is_true(at, visit) else None


@dataclass(frozen=True, slots=True)
class Descend(PathStep):
    """`..`: applies the next step at this place and at every place below it, outermost first."""

    step: PathStep

    @override
    def select(self, at: JsonPlace, visit: Visit) -> list[JsonPlace] | None:
        return [found for place in containers(at, visit) for found in self.step.select(place, visit) or ()]


def children(at: JsonPlace, visit: Visit) -> Iterator[JsonPlace]:
    content = at.content
    if isinstance(content, dict):
        visit.look(len(content))
        return (JsonPlace(content, name) for name in content)
    if isinstance(content, list):
        visit.look(len(content))
        return (JsonPlace(content, index) for index in range(len(content)))
    return iter(())


def containers(at: JsonPlace, visit: Visit) -> Iterator[JsonPlace]:
    """Yields the objects and lists at and below a place, in pre-order."""
    stack = [at]
    while stack:
        place = stack.pop()
        if isinstance(place.content, dict | list):
            yield place
            stack.extend(reversed(list(children(place, visit))))


# --- Conditions of filters ------------------------------------------------------------------------------------------


class Operand(Protocol):
    def value(self, at: JsonPlace, visit: Visit) -> Json | Missing: ...


@dataclass(frozen=True, slots=True)
class Literal:
    literal: Json

    def value(self, at: JsonPlace, visit: Visit) -> Json | Missing:
        return self.literal


@dataclass(frozen=True, slots=True)
class Exists:
    """A path used as a condition. It holds if the path is not missing and, with `needs_match`, yields no empty list."""

    operand: Operand
    needs_match: bool

    def is_true(self, at: JsonPlace, visit: Visit) -> bool:
        found = self.operand.value(at, visit)
        return not isinstance(found, Missing) and not (self.needs_match and found == [])


@dataclass(frozen=True, slots=True)
class Constant:
    truth: bool

    def is_true(self, at: JsonPlace, visit: Visit) -> bool:
        return self.truth


@dataclass(frozen=True, slots=True)
class Comparison:
    left: Operand
    operator: str
    right: Operand

    def is_true(self, at: JsonPlace, visit: Visit) -> bool:
        left, right = self.left.value(at, visit), self.right.value(at, visit)
        visit.look(effort(self.operator, left, right))
        return COMPARISONS[self.operator](left, right)


@dataclass(frozen=True, slots=True)
class Not:
    condition: Condition

    def is_true(self, at: JsonPlace, visit: Visit) -> bool:
        return not self.condition.is_true(at, visit)


@dataclass(frozen=True, slots=True)
class And:
    conditions: tuple[Condition, ...]

    def is_true(self, at: JsonPlace, visit: Visit) -> bool:
        return all(condition.is_true(at, visit) for condition in self.conditions)


@dataclass(frozen=True, slots=True)
class Or:
    conditions: tuple[Condition, ...]

    def is_true(self, at: JsonPlace, visit: Visit) -> bool:
        return any(condition.is_true(at, visit) for condition in self.conditions)
