# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Changes to a kept value that need a consent, even if the code that reads it is the same."""

from collections.abc import Iterator, Set
from typing import Any, Final

from konik.api.programs import tree
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.walker import Code, names_in
from konik.statemachine.moves.analysis.rounds import counterparts, kept_values
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.dropped_values import changers_of
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop

_TIMES: Final = ("datetime", "date")


class Meanings:
    """Each method yields consents. `source` is a variable's old name, and `name` is its new one."""

    def __init__(self, before: FirstValues, after: FirstValues) -> None:
        self._before, self._after = before, after
        self._old, self._new = before.loop, after.loop

    def of_hoisting(self, source: str, name: str) -> Iterator[Remark]:
        """Checks a variable that each old round has assigned, and that is now a constant."""
        if source not in self._old.live and source in self._old.changes.names and self._after.is_constant(name):
            plain = plain_name(name)
            text = f"`{plain}` would keep its value from the last old round for ever. Give it another name"
            yield Remark(text, self._after[name].place or self._new.place, f"value:{plain}")

    def of_items(self, source: str, name: str) -> Iterator[Remark]:
        """Yields a consent if a list gets another kind of items. The type of `history = []` does not show that."""
        olds, news = _item_types(self._before, source), _item_types(self._after, name)
        if olds and news and not any(kept_values.fits(old, new) for old in olds for new in news):
            plain = plain_name(name)
            text = f"`{plain}` keeps its items, but the new code adds items of another type. Check that it reads both"
            yield Remark(text, self._after[name].place or self._new.place, f"value:{plain}")

    def of_choice(self, source: str, name: str) -> Iterator[Remark]:
        if counterparts.is_ambiguous(self._before, source, self._after, name):
            origin = f"`{plain_name(source)}` from {self._before[source].place or 'the inputs'}"
            yield self._consent(name, f"would continue {origin}, although another variable fits too")

    def of_aliases(self, kept: dict[str, str]) -> Iterator[Remark]:
        """Checks for two variables that share an object in only one version. `kept` has each one's old name."""
        old, new = self._old, self._new
        names = [x for x in kept if plain_name(x) and x in new.live and new.version.objects.of(x, new.head)]
        new.version.budget.spend(len(names) ** 2 // 4)
        for index, name in enumerate(names):
            for other in names[:index]:
                was, now = _share(old, kept[name], kept[other]), _share(new, name, other)
                # Sharing an object makes no difference if nothing changes either variable.
                if was == now or (new.is_fixed(name) and new.is_fixed(other)):
                    continue
                first, one, two = (self._before, kept[name], kept[other]) if was else (self._after, name, other)
                if first[one].points.keys() & first[two].points.keys() or {*first[one].inputs} & {*first[two].inputs}:
                    verb = "still shares an object" if was else "shares no object"
                    yield self._consent(name, f"{verb} with `{plain_name(other)}` in a live run, unlike in a new one")

    def of_schedules(self, changed: Set[str]) -> Iterator[Remark]:
        """Checks sleeps such as `sleep(start + rounds * PERIOD)`. `changed` has the old names of edited constants."""
        olds, news = _schedules(self._before), _schedules(self._after)
        known = [shapes for _, shapes, reads in olds if changed.isdisjoint(reads)]
        for step, shapes, _ in news if olds else ():
            if shapes not in known:
                text = "this time counts all rounds from the start, so its change also applies to the past ones"
                text += ", and a live run may do many rounds at once or none for long. Count from the previous round"
                yield Remark(text, step.place, "timing:sleep")

    def _consent(self, name: str, problem: str) -> Remark:
        plain = plain_name(name)
        text = f"`{plain}` {problem}. Check that the new code is right for the old value"
        return Remark(text, self._after[name].place or self._new.place, f"value:{plain}")


def _share(loop: Loop, one: str, other: str) -> bool:
    objects = loop.version.objects
    return not objects.of(one, loop.head).isdisjoint(objects.of(other, loop.head))


def _schedules(first: FirstValues) -> list[tuple[Point, list[str], set[str]]]:
    """Returns each sleep that ends at a fixed time plus a count of rounds, with its code and what that reads."""
    loop, version, found = first.loop, first.loop.version, []
    outermost = (*loop.enclosing, loop)[0]
    points = list(with_branches(outermost.body))
    for step in (each for each in outermost.steps if each.node.kind == Kind.SLEEP):
        version.budget.spend(len(points) // 4)
        needed, code = set(names_in(step.code)), [step]
        for point in reversed(points[: points.index(step)]):
            if isinstance(point.code, tree.Assign) and point.writes & needed:
                needed = needed - point.certain | point.reads
                code.append(point)
        names = sorted(filter(plain_name, needed))
        changing = [name for name in names if version.affects(outermost.changes, name, loop.head)]
        has_count = any(kept_values.type_of(first, name) in ("int", "any") for name in changing)
        if has_count and any(_has_time(first, name) for name in names if name not in changing):
            found.append((step, [version.shape(each, bool) for each in code], needed))
    return found


def _has_time(first: FirstValues, name: str) -> bool:
    version = first.loop.version
    classes = version.objects.tagged("class", version.objects.of(name, first.loop.head))
    types = [field.get("type") for each in classes for field in version.module["classes"][each].get("fields", ())]
    return first[name].dependency == "the clock" or any(x in _TIMES for x in (kept_values.type_of(first, name), *types))


def _item_types(first: FirstValues, name: str) -> list[Any]:
    """Returns the type JSON of each value that the code adds to a list or set."""
    version, found = first.loop.version, []
    for point in with_branches(changers_of(first.loop, name)):
        match point.code:
            case tree.Do(tree.MethodCall(tree.Var(target), "append" | "add", [item])):
                if version.objects.of(target, point) == version.objects.of(name, point) != frozenset():
                    found.append(_type_of(first, item))
    return found


def _type_of(first: FirstValues, value: Code) -> Any:
    match value:
        case bool() | int() | float() | str():
            return type(value).__name__
        case tree.FString():
            return "str"
        case tree.Var(name):
            return kept_values.type_of(first, name)
        case tree.StepOutput(described):
            return described
        case tree.New(class_id):
            return ["record", class_id]
        case tree.TupleDisplay(items):
            return ["tuple", *(_type_of(first, each) for each in items)]
        case tree.ListDisplay() | tree.SetDisplay():
            return ["list" if isinstance(value, tree.ListDisplay) else "set", "any"]
        case tree.DictDisplay():
            return ["dict", "any", "any"]
    return "any"
