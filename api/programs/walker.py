"""Visits and rewrites the nodes of a program, in the order in which they are stored. Literals are not visited."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import TypeAlias, cast

from konik.api.programs.tree import Literal, Node, Statement, Var

Code: TypeAlias = Node | Literal | Sequence["Code"] | Mapping[str, "Code"]
"""A node, a literal, or lists, tuples and dicts of them."""


def children(code: Code) -> list[Node]:
    """Returns the nodes directly below a node, or the outermost nodes in a collection."""
    return _outermost(code.parts() if isinstance(code, Node) else [code])[::-1]


def _outermost(parts: Sequence[object]) -> list[Node]:
    """Returns the outermost nodes among the parts, the last first."""
    found: list[Node] = []
    pending = list(parts)
    while pending:
        part = pending.pop()
        if part is None or type(part) is str:  # These are common, and would need all the other checks.
            continue
        if isinstance(part, Node):
            found.append(part)
        elif isinstance(part, (list, tuple)):
            pending += part
        elif isinstance(part, dict):
            pending += part.values()
    return found


def walk(code: Code, descend: Callable[[Node], bool] | None = None) -> Iterator[Node]:
    """Yields every node of the code, each before its children. It skips the children of those that fail `descend`."""
    pending = _outermost([code])
    while pending:
        yield (node := pending.pop())
        if (descend is None or descend(node)) and (parts := node.parts()):
            pending += _outermost(parts)


def walk_values(code: Code) -> Iterator[object]:
    """Yields every node, collection and scalar, also those in the descriptions of types.

    Each comes before its parts, and later parts come first. Stored digests depend on that order.
    """
    pending: list[object] = [code]
    while pending:
        yield (part := pending.pop())
        if isinstance(part, Node):
            pending += part.parts()
        elif isinstance(part, (list, tuple)):
            pending += part
        elif isinstance(part, dict):
            pending += part.values()


def scalars_in(code: Code) -> Iterator[str | int | float]:
    """Yields the literals, names and keys that the code stores."""
    for part in walk_values(code):
        if isinstance(part, dict):
            yield from part
        elif isinstance(part, (str, int, float)):
            yield part


def find[N: Node](code: Code, kind: type[N]) -> list[N]:
    """Returns the nodes of one class."""
    return [node for node in walk(code) if isinstance(node, kind)]


def contains(code: Code, *kinds: type[Node]) -> bool:
    return any(isinstance(node, kinds) for node in walk(code))


def names_in(code: Code) -> list[str]:
    """Returns the name of each `Var`, whether it is read or assigned."""
    return [each.name for each in find(code, Var)]


def rewrite[C: Code](code: C, change: Callable[[Node], Node | Literal]) -> C:
    """Replaces every node by the result of `change`, children first. A statement that becomes None is removed."""

    def visit(part: object) -> object:
        if isinstance(part, Node):
            return change(part.with_parts(list(map(visit, part.parts()))))
        if isinstance(part, (list, tuple)):
            pairs = zip(part, list(map(visit, part)), strict=True)
            return [new for old, new in pairs if new is not None or not isinstance(old, Statement)]
        if isinstance(part, dict):
            return {name: visit(each) for name, each in part.items()}
        return part

    return cast(C, visit(code))


def closure[H: Hashable](starts: Iterable[H], successors: Callable[[H], Iterable[H]]) -> list[H]:
    """Returns the starts and the vertices of a graph that they lead to, once each and breadth first."""
    found = list(dict.fromkeys(starts))
    seen = set(found)
    for vertex in found:
        for each in successors(vertex):
            if each not in seen:
                seen.add(each)
                found.append(each)
    return found
