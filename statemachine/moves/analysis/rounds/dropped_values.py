# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""A variable that has collected values for a step is dropped only with a consent."""

from collections.abc import Iterator

from konik.api.programs import tree
from konik.api.programs.walker import contains, names_in
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop, steps_in
from konik.statemachine.plan.labels import label


def unconsumed(old: Loop, name: str, new: Loop) -> Iterator[Remark]:
    """Yields a consent if a dropped variable has collected values for a step that remains, or may be replaced."""
    changers = [x for x in changers_of(old, name) if x in old.future or x in old.version.handlers]
    if not any(_collects(old, each, name) for each in with_branches(changers)):
        return
    before, after = (
        {label(x.node.node) for x in steps_in([*each.future, *each.version.handlers]) if x.node.traits.has_effect}
        for each in (old, new)
    )
    for step in _consumers(old, name):
        if (consumer := label(step.node.node)) in after or after - before:
            text = f"`{plain_name(name)}` is dropped with all that it has collected for {consumer.name}"
            advice = "Keep it until the new code has passed that on"
            yield Remark(f"{text}. {advice}", step.place, f"reset:{plain_name(name)}")


def _collects(loop: Loop, point: Point, name: str) -> bool:
    """Returns whether the statement adds to the variable, other than by counting."""
    if point.kind != "statement" or not loop.version.affects(loop.version.changes([point]), name, loop.head):
        return False
    match point.code:
        case tree.Assign(_, tree.InPlaceOp("+" | "-", _, 1) | tree.BinaryOp("+" | "-", _, 1)):
            return False
        case tree.Assign(tree.Var() | tree.Attribute(), value):
            return contains(value, tree.InPlaceOp, tree.BinaryOp) or name in names_in(value)
    return True


def _consumers(loop: Loop, name: str) -> Iterator[Point]:
    """Yields the steps whose arguments are computed from the variable."""
    version, derived, filled = loop.version, {name}, set[int]()
    for point in with_branches([*loop.future, *version.handlers]):
        version.budget.spend(point.size)
        if not any(x in derived or filled & version.objects.of(x, point) for x in names_in(point.code)):
            derived -= {each for each in point.certain if not plain_name(each)}  # Temporaries are used again.
        elif point.kind == "step" and point.node.traits.has_effect:
            yield point
        else:
            derived.update(point.writes, *(each.reads - version.names for each in point.branches))
            filled |= version.changes([point]).objects


def changers_of(loop: Loop, name: str) -> list[Point]:
    """Returns the points that can have changed the name before an arrival at the head, and those of the handlers."""
    version, bits, found = loop.version, loop.version.changers(name), []
    while bits:
        found.append(version.graph.points[(bits & -bits).bit_length() - 1])
        bits &= bits - 1
    version.budget.spend(len(found) + len(version.handlers))
    return [*filter(loop.past.__contains__, found), *version.handlers]
