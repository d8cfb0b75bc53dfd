# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Finds the waits whose key changes, so that a run that switches would leave its queued events behind."""

from collections import defaultdict
from collections.abc import Iterator, Mapping

from konik.api.programs import tree
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.walker import names_in
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name, rewritten, shape
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues
from konik.statemachine.moves.analysis.rounds.graph import Point, expressions_in, with_branches
from konik.statemachine.plan.labels import label


def abandoned(before: FirstValues, after: FirstValues, kept: Mapping[str, str]) -> Iterator[Remark]:
    """Yields consents. `kept` has the old name for each new one that keeps a value."""
    kept = {name: old for name, old in kept.items() if plain_name(name) and old in before.loop.live}
    kept = {name: old for name, old in kept.items() if not (before.is_constant(old) and after.is_constant(name))}
    olds, news = _keys(before, {old: old for old in kept.values()}), _keys(after, kept)
    for event, places in news.items():
        if olds[event].keys() - places.keys():
            text = f"a key of {event} has changed, so a run that switches misses the events that are queued for the old"
            place = next((places[key] for key in places if key not in olds[event]), after.loop.place)
            yield Remark(f"{text} key. To receive them, wait for both keys with `first`", place, f"skip:{event}")


def _keys(first: FirstValues, kept: Mapping[str, str]) -> dict[str, dict[str, str]]:
    """Returns for each event a digest of each key, with its place. Moving a key into a variable keeps its digest."""
    loop, found = first.loop, defaultdict[str, dict[str, str]](dict)
    points = list(with_branches([*(x for x in loop.approach if x not in loop.future), *loop.future]))
    keys = {
        each: expressions_in(each.node.node.external_event.correlation_key)
        for each in with_branches(loop.future)
        if each.kind == "step" and each.node.kind == Kind.EXTERNAL_EVENT
    }
    loop.version.budget.spend(len(points) // 2 + 30 * len(keys))
    needed, used = set[str](), list[Point]()
    given: dict[str, tree.Expression] = {name: tree.Var(old) for name, old in kept.items()}
    for point in reversed(points):
        if point in keys or point.writes & needed:
            used.append(point)
            for name in sorted({*names_in(keys.get(point, point.code))} - needed - given.keys()):
                if name in loop.live and first.is_constant(name) and not all(map(_assigned, first[name].points)):
                    given[name] = first[name].signature  # It also covers conditions and mutations.
                else:
                    needed.add(name)
    values, fields = dict[str, tree.Expression](), dict[tree.Expression, Mapping[str, tree.Expression]]()

    def evaluated(form: tree.Node) -> tree.Expression:
        match form:
            case tree.Var(name):
                return given.get(name, values.get(name, form if name in loop.version.inputs else None))
            case tree.Encode(value) | tree.BuiltInCall("str", [value]):
                return value
            case tree.Attribute(record, field) if field in fields.get(record, ()):
                return fields[record][field]
            case tree.New(_, arguments):
                fields[shape(form)] = arguments
        return shape(form)

    for point in reversed(used):
        loop.version.budget.spend(10 * point.size)
        if point in keys:
            found[label(point.node.node).name][shape(rewritten(keys[point], evaluated))] = point.place
        elif isinstance(point.code, tree.Assign) and (name := _assigned(point)):
            value = rewritten(point.code.value, evaluated)
            # A condition may choose between the assignments to a variable. The compiler's names are just used again.
            is_only = name.startswith("%") or values.get(name, value) == value
            values[name] = value if is_only else shape([values[name], value])
    return found


def _assigned(point: Point) -> str:
    """Returns `a` for the statement `a = ...`, and otherwise ""."""
    match point.code:
        case tree.Assign(tree.Var(name)):
            return name
    return ""
