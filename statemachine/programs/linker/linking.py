"""The state of linking one program, expression or function, and the tables of node kinds."""

import inspect
import math
from collections.abc import Callable
from typing import Any, Final, TypeAlias

from konik.statemachine import version
from konik.statemachine.programs.documents import expect_name
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.meter import TEXT_PER_UNIT
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.runtime import Code, Definitions, Frame
from konik.statemachine.programs.values.classes import UserClass

Node: TypeAlias = Any
"""Parsed JSON that has not been checked."""

Store: TypeAlias = Callable[[Frame, Value], None]
"""A linked assignment target."""

DEPTH_MAX: Final = 60
_FRAMES_PER_LEVEL: Final = 3
_FRAMES_MIN: Final = 8


class Forms[T]:
    """Maps the first element of a node to the function that links the other elements, which are its arguments."""

    def __init__(self, noun: str) -> None:
        self._noun = noun
        self.linkers: dict[int, dict[str, tuple[Callable[..., T], int, float]]] = {each: {} for each in LANGUAGES}
        """By language version and kind, each with the least and the most arguments that it takes."""

    def form[F: Callable[..., Any]](
        self, name: str, since: version.Change = version.PYTHON_WORKFLOWS
    ) -> Callable[[F], F]:
        def register(link: F) -> F:
            parameters = list(inspect.signature(link).parameters.values())[1:]
            fixed = [each for each in parameters if each.kind is not each.VAR_POSITIONAL]
            least = sum(each.default is each.empty for each in fixed)
            for language in filter(since.is_in, LANGUAGES):
                self.linkers[language][name] = link, least, len(fixed) if fixed == parameters else math.inf
            return link

        return register

    def link(self, linking: Linking, node: Node) -> T:
        if type(node) is not list or not node or type(node[0]) is not str:
            raise InvalidProgram(f"{self._noun} must be a list that starts with its kind")
        linkers = self.linkers[linking.definitions.language]
        if node[0] not in linkers:
            raise InvalidProgram(f"{node[0][:40]!a} is not a kind of {self._noun.split()[1]}")
        link, least, most = linkers[node[0]]
        if not least <= len(node) - 1 <= most:
            raise InvalidProgram(f"{self._noun} of the kind {node[0]} has the wrong number of elements")
        linking.descend()
        linked = link(linking, *node[1:])
        linking.depth -= 1
        return linked


EXPRESSIONS: Final[Forms[Code]] = Forms("an expression")
TARGETS: Final[Forms[Store]] = Forms("a target")
STATEMENTS: Final[Forms[Code]] = Forms("a statement")


class Measure:
    """Measures the code that is linked in a `with` block, and keeps its cost out of the enclosing code's."""

    __slots__ = ("_linking", "_outer", "cost", "frames")

    def __init__(self, linking: Linking) -> None:
        self._linking = linking
        self._outer = linking.depth, linking.cost, linking.deepest
        self.cost = 0
        """The fuel for one pass over the code."""
        self.frames = 0
        """The most stack that the code itself needs."""

    def __enter__(self) -> Measure:
        self._linking.cost, self._linking.deepest = 0, self._linking.depth
        return self

    def __exit__(self, *exception: object) -> None:
        linking, (depth, cost, deepest) = self._linking, self._outer
        self.cost = linking.cost
        self.frames = _FRAMES_MIN + _FRAMES_PER_LEVEL * (linking.deepest - depth)
        linking.cost, linking.deepest = cost, max(deepest, linking.deepest)


class Linking:
    """Fuel is charged per statement, lambda call and loop round, for all the nodes in it. `cost` adds them up."""

    def __init__(self, definitions: Definitions, is_function: bool = False) -> None:
        self.definitions = definitions
        self.is_function = is_function
        self.depth = 0
        self.cost = 0
        self.name_uses = 0
        self.in_loop = False
        self.in_try = False
        self.names: set[str] = set()
        self.exits: set[int] = set()
        self.place_count = 0
        self.deepest = 0

    def descend(self) -> None:
        self.depth += 1
        self.cost += 2
        self.deepest = max(self.deepest, self.depth)
        if self.depth > DEPTH_MAX:
            raise InvalidProgram(f"the program is nested more than {DEPTH_MAX} levels deep")

    def measured(self) -> Measure:
        return Measure(self)

    def expression(self, node: Node) -> Code:
        if type(node) in (list, dict):
            return EXPRESSIONS.link(self, node)
        self.cost += 1 + (len(node) // TEXT_PER_UNIT if type(node) is str else 0)
        return lambda frame: node

    def target(self, node: Node) -> Store:
        return TARGETS.link(self, node)

    def thread_name(self, node: Node) -> str:
        self.names.add(self.local_name(node))
        return str(node)

    def local_name(self, node: Node) -> str:
        self.name_uses += 1
        return expect_name(node)

    def user_class[C: UserClass](self, kind: type[C], class_id: Node) -> C:
        cls = self.definitions.classes.get(expect_name(class_id, "a class id"))
        if not isinstance(cls, kind):
            raise InvalidProgram(f"the module has no class {class_id} of the right kind")
        return cls


def starred(node: Node) -> bool:
    return type(node) is list and len(node) == 2 and node[0] == "star"
