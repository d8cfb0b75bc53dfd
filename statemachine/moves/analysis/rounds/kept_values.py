# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Checks that the new code can read a value that the old code has stored, and keeps its mask."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from konik.api.programs import tree
from konik.api.programs.walker import walk
from konik.statemachine.moves.analysis.rounds import inference, masks
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues, copied_name
from konik.statemachine.moves.analysis.rounds.graph import with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.values.classes import RecordClass


def problems(old: FirstValues, source: str, new: FirstValues, name: str, subject: str) -> Iterator[Remark]:
    """Yields obstacles. `source` is the old name, and `subject` is how a sentence calls the value."""
    is_input = source in old.loop.version.inputs and name in new.loop.version.inputs
    found = list(_changed_definitions(old.loop, source, new.loop, name, subject))
    # An input is checked separately, against its declared type.
    if not (found or is_input) and (change := _type_change(old, source, new, name)):
        advice = "add a variable with another name and convert the value inside the loop"
        found.append(Remark(f"{subject} keeps its value, but {change}, or {advice}"))
    if (key := _missing_key(old, source, new, name)) is not None:
        advice = "Add the key inside the loop with `setdefault`, or use a new variable"
        found.append(Remark(f"{subject} keeps its value, which lacks the new key {key!r}. {advice}"))
    if shown := masks.disclosure(old.loop, source, new.loop, name, subject):
        found.append(Remark(shown if ". " in shown else f"{shown}. Keep the mask"))
    for each in found:
        yield each._replace(place=new[name].place or new.loop.place)


def _type_change(old: FirstValues, source: str, new: FirstValues, name: str) -> str:
    """Returns the problem with the start of its advice, or ""."""
    before, after = type_of(old, source), type_of(new, name)
    was, now = inference.primitive(old.loop.version, source), inference.primitive(new.loop.version, name)
    if fits(before, after):
        # Konik 0.2.0 has known such a type without recording it. Only equal code then shows an equal type.
        is_hidden = (before == "any" and was in inference.AMBIGUOUS) or (after == "any" and now in inference.AMBIGUOUS)
        if not is_hidden or (before, was) == ("any", "any") or (after, now) == ("any", "any"):
            return ""
        if old[source].signature == new[name].signature and now in (was, "any"):
            return ""
        return "may have another type, which Konik 0.2.0 has not recorded. Keep the code of its first value"
    return "has another type in the new code. Keep its type"


def type_of(first: FirstValues, name: str) -> Any:
    """Returns type JSON. Helpers and the modules of old releases record no types, but a first value may show one."""
    version = first.loop.version
    if (recorded := recorded_type(version.plan, name)) is not None:
        return recorded
    if (primitive := inference.primitive(version, name)) != "any":
        return primitive if "locals" in version.module else inference.of_variable(version, name)
    for point in reversed(first[name].points) if plain_name(name) else ():
        if not copied_name(point):
            match point.code:
                case tree.Assign(tree.Var(), value):
                    return inference.of_expression(version, value)
            break
    return "any"


def recorded_type(plan: Plan, name: str) -> Any:
    for table in (plan.programs.document.get("variables"), plan.programs.document.get("locals")):
        if type(table) is dict and name in table:
            with suppress(InvalidProgram):  # Registration does not check the types of local variables.
                plan.programs.module.definitions.codec.link(table[name])
                return table[name]
    return None


def fits(old: Any, new: Any) -> bool:
    """Like `includes`, for types that the compiler has inferred, in which "any" and "none" mean unknown."""
    match old, new:
        case ("any" | "none", _) | (_, "none"):
            return True
        case ["union", *members], _:
            return all(fits(each, new) for each in members)
        case _, ["union", *members]:
            return any(fits(old, each) for each in members if each != "none")
        case ["list" | "set" | "frozenset" | "dict" | "vartuple" | "tuple" | "opaque" as kind, *parts], [
            other,
            *others,
        ]:
            has_same_length = kind != "tuple" or len(parts) == len(others)
            return kind == other and has_same_length and all(map(fits, parts, others, strict=True))
    return class_changes.includes(new, old)


def _changed_definitions(old: Loop, source: str, new: Loop, name: str, subject: str) -> Iterator[Remark]:
    def symbols(loop: Loop, variable: str, kind: str) -> set[str]:
        objects = loop.version.objects.of(variable, loop.head)
        loop.version.budget.spend(len(objects))
        return loop.version.objects.tagged(kind, objects)

    olds, news = (each.version.plan.programs.module.definitions.classes for each in (old, new))
    for class_id in sorted(symbols(old, source, "class") & olds.keys()):
        before, after = olds[class_id], news.get(class_id)
        contains = f"{subject} can contain a {before.name}"
        if after is None:
            yield Remark(f"{contains}, and the new code does not use that class. Keep the class and its name")
        elif problem := next(class_changes.incompatibilities({class_id: before}, {class_id: after}), None):
            yield Remark(f"{contains}, and {problem}. Only add members, or fields that have defaults")
    for function in sorted(symbols(old, source, "table function") - symbols(new, name, "table function")):
        yield Remark(f"{subject} can contain the function {function}, which has left its table. Keep it in the table")
    had, has = symbols(old, source, "shared"), symbols(new, name, "shared")
    if has - had and (had - has or not any(old.version.objects.constants.values())):
        text = f"{subject} can contain an object of the module that is another object in the new code"
        yield Remark(f"{text}, so `is` would not recognise it. Compare with `==`, and change only copies of it")


def own_parts(one: FirstValues, name: str, other: FirstValues, other_name: str) -> list[str]:
    """Returns the fields and keys, such as `State.total`, that a value has in one version and not in the other."""
    objects = one.loop.version.objects
    ours, theirs = (each.loop.version.plan.programs.module.definitions.classes for each in (one, other))
    found = [f"{plain_name(name)}.{key}" for key in sorted(_own_keys(one, name, other, other_name))]
    for class_id in sorted(objects.tagged("class", objects.of(name, one.loop.head))):
        if isinstance(cls := ours[class_id], RecordClass) and isinstance(twin := theirs.get(class_id), RecordClass):
            one.loop.version.budget.spend(len(cls.fields))
            found += (f"{cls.name}.{field}" for field in cls.fields if field not in twin.fields)
    return found


def _own_keys(one: FirstValues, name: str, other: FirstValues, other_name: str) -> set[str]:
    """Compares the keys of two first values, if both are written as dicts."""
    match [point and point.code for point in (one.latest(name), other.latest(other_name))]:
        case tree.Assign(_, tree.DictDisplay(ours)), tree.Assign(_, tree.DictDisplay(theirs)):
            return {it.key for it in ours if type(it.key) is str} - {it.key for it in theirs if type(it.key) is str}
    return set()


def _missing_key(old: FirstValues, source: str, new: FirstValues, name: str) -> str | None:
    """Returns a key that the dict has only in its new first value, if the new code relies on it."""
    added = _own_keys(new, name, old, source)
    used = set[str]()
    for point in with_branches([*new.loop.future, *new.loop.version.handlers]) if added else ():
        new.loop.version.budget.spend(point.size)
        for form in walk(point.code.value if isinstance(point.code, tree.Assign) else point.code):
            match form:
                case tree.MethodCall(_, "setdefault", [str(key), *_]) | tree.Compare("in" | "not in", str(key)):
                    added.discard(key)
                case tree.Item(_, str(key)):
                    used.add(key)
    return min(added & used, default=None)
