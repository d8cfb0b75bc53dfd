# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Finds the name of the old version whose value each name of the new version continues.

A variable continues the one with its name, or else one that is gone and had the same first value and the same updates.
If several fit, the choice needs a consent.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from itertools import filterfalse, product

from konik.api.programs.walker import names_in
from konik.statemachine.moves.analysis.rounds.code import digest, plain_name
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues
from konik.statemachine.moves.analysis.rounds.graph import with_branches
from konik.statemachine.plan.labels import label


def variables(old: FirstValues, new: FirstValues, *, renames_constants: bool) -> dict[str, str]:
    """Pairs variables by their names in the source, also across a helper's boundary, and then the renamed ones."""
    found: dict[str, str] = {}
    olds = _grouped(old.loop.variables, plain_name)
    for plain, names in _grouped(new.loop.variables, plain_name).items():
        found |= _namesakes(old, olds[plain], new, names)
    taken = set(found.values()) | old.loop.version.inputs
    gone = [name for name in old.loop.variables if name not in taken and name in old.loop.live]
    added = [
        name for name in new.loop.variables if name not in found and name in new.loop.live - new.loop.version.inputs
    ]
    if gone and added:
        found |= _equals(
            gone,
            lambda name: _role(old, name, renames_constants),
            added,
            lambda name: _role(new, name, renames_constants),
        )
    return found


def is_ambiguous(old: FirstValues, source: str, new: FirstValues, name: str) -> bool:
    """Returns whether another variable could be the counterpart, and no update or first value tells the two apart."""
    is_renamed, value = plain_name(source) != plain_name(name), old[source].signature

    def candidates(first: FirstValues) -> list[str]:
        names = (each for each in first.loop.variables if is_renamed or plain_name(each) == plain_name(name))
        return [first[each].signature for each in names if not first.repeats_argument(each)]

    olds, news = candidates(old), candidates(new)
    is_updated = old.loop.changes_in_round(source) and new.loop.changes_in_round(name)
    has_choice = is_renamed or (len(olds) != len(news) and max(len(olds), len(news)) > 1)
    return has_choice and not is_updated and (value != new[name].signature or (olds + news).count(value) > 2)


def _namesakes(old: FirstValues, olds: list[str], new: FirstValues, news: list[str]) -> dict[str, str]:
    """A helper's variable can have the name of its caller's, and the loop can have moved from one to the other."""

    def likeness(pair: tuple[str, str]) -> tuple[bool, ...]:
        source, name = pair
        return (
            old.loop.changes_in_round(source) and new.loop.changes_in_round(name),
            old[source].signature == new[name].signature,
            source.startswith("%") == name.startswith("%"),
        )

    olds, news = (sorted(names, key=lambda name: (len(name), name)) for names in (olds, news))  # The outermost first.
    if len(olds) == len(news):
        return dict(zip(news, olds, strict=True))
    old.loop.version.budget.spend(10 * len(olds) * len(news))
    pairs = product(filterfalse(old.repeats_argument, olds), filterfalse(new.repeats_argument, news))
    found: dict[str, str] = {}
    for source, name in sorted(pairs, key=likeness, reverse=True):
        if source not in found.values():
            found.setdefault(name, source)
    return found


def _role(first: FirstValues, name: str, renames_constants: bool) -> Hashable:
    """A variable that changes counts as renamed only if the same statements use it, in a round of the same outline."""
    loop, version = first.loop, first.loop.version
    if first.is_constant(name) and not renames_constants:
        return loop, name  # Equal constants need not be related, and a new one is computed anyway.
    points = [each for each in with_branches([*loop.body, *version.handlers]) if not each.is_idle]
    if first[name].dependency and not version.affects(version.changes(points), name, loop.head):
        return first[name].signature
    outline: list[object] = []
    for point in points:
        version.budget.spend(10 + point.size)
        is_changed = version.affects(version.changes([point]), name, loop.head)
        is_decisive = is_changed or point.kind == "test"
        uses = version.shape(point, name.__eq__) if is_decisive else name in names_in(point.code)
        outline.append([label(point.node.node), uses])
    return digest(first[name].signature, outline, version.edges(points))


def temporaries(old: FirstValues, olds: Iterable[str], new: FirstValues, news: Iterable[str]) -> dict[str, str]:
    """Pairs operands that wait for a helper's result, caught exceptions and the keys of limits, by their code."""
    olds, news = _in_order(old, olds), _in_order(new, news)
    found = dict(_equals(olds, lambda name: _expression(old, name), news, lambda name: _expression(new, name)))
    olds, news = [x for x in olds if x not in found.values()], [x for x in news if x not in found]
    return found | dict(_equals(olds, lambda name: old[name].signature, news, lambda name: new[name].signature))


def _in_order(first: FirstValues, names: Iterable[str]) -> list[str]:
    return sorted(names, key=lambda name: ([point.number for point in reversed(first[name].points)], name))


def _expression(first: FirstValues, name: str) -> str:
    """Returns a digest of the statements that compute a temporary from variables and steps."""
    needed, shapes = {name}, []
    for point, changed in reversed(first[name].points.items()):
        if changed & needed:
            shapes.append(label(point.node.node).name if point.kind == "step" else first.loop.version.shape(point))
            needed -= set() if first.loop.guards[point] else point.certain
            needed |= {each for each in point.reads if not plain_name(each) and point.kind != "step"}
    return digest(shapes)


def _grouped(names: Iterable[str], key: Callable[[str], Hashable]) -> dict[Hashable, list[str]]:
    groups = defaultdict[Hashable, list[str]](list)
    for name in names:
        groups[key(name)].append(name)
    return groups


def _equals(
    olds: list[str], old_key: Callable[[str], Hashable], news: list[str], new_key: Callable[[str], Hashable]
) -> Iterator[tuple[str, str]]:
    offered = _grouped(olds, old_key)
    for key, names in _grouped(news, new_key).items():
        if len(names) == len(offered[key]):
            yield from zip(names, offered[key], strict=True)
