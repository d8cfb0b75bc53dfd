"""Checks that the new code can read a value that the old code has stored, and keeps its mask."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import product
from typing import Any, Final

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, STR
from konik.statemachine.plan import disclosures
from konik.statemachine.plan.rounds.carry import Remark
from konik.statemachine.plan.rounds.code import forms_in, plain_name
from konik.statemachine.plan.rounds.first_values import FirstValues, copied_name
from konik.statemachine.plan.rounds.graph import with_branches
from konik.statemachine.plan.rounds.loops import Loop, steps_in
from konik.statemachine.plan.value_flows import Source
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.values.classes import RecordClass

_PRIMITIVES: Final = {BOOL: "bool", DOUBLE: "float", INT: "int", STR: "str"}
_AMBIGUOUS: Final = ("float", "str")
"""A variable has one of these primitive types also if it is a Decimal, a date, a timedelta, a UUID or an enum."""
_CONSTRUCTORS: Final = {"decimal.Decimal": "decimal", "datetime.date": "date", "datetime.timedelta": "timedelta"}


def problems(old: FirstValues, source: str, new: FirstValues, name: str, subject: str) -> Iterator[Remark]:
    """Yields obstacles. `source` is the old name, and `subject` is how a sentence calls the value."""
    is_input = source in old.loop.version.inputs and name in new.loop.version.inputs
    found = list(_changed_definitions(old.loop, source, new.loop, name, subject))
    if not (found or is_input or _keeps_type(old, source, new, name)):
        advice = "Keep its type, or add a variable with another name and convert the value inside the loop"
        found.append(Remark(f"{subject} keeps its value, but has another type in the new code. {advice}"))
    if (key := _missing_key(old, source, new, name)) is not None:
        advice = "Add the key inside the loop with `setdefault`, or use a new variable"
        found.append(Remark(f"{subject} keeps its value, which lacks the new key {key!r}. {advice}"))
    if shown := _disclosure(old.loop, source, new.loop, name, subject):
        found.append(Remark(shown if ". " in shown else f"{shown}. Keep the mask"))
    for each in found:
        yield each._replace(place=new[name].place or new.loop.place)


def _keeps_type(old: FirstValues, source: str, new: FirstValues, name: str) -> bool:
    """Konik 0.2.0 has recorded only primitive types. Equal code for the first value then shows an equal type."""
    is_vague = "locals" not in old.loop.version.module and _primitive(old, source) in _AMBIGUOUS
    is_same = _primitive(old, source) == _primitive(new, name) and old[source].signature == new[name].signature
    return (is_vague and is_same) or fits(type_of(old, source), type_of(new, name))


def _primitive(first: FirstValues, name: str) -> str:
    types = first.loop.version.plan.entrypoint.types
    return _PRIMITIVES.get(types[name].primitive_type, "any") if name in types else "any"


def type_of(first: FirstValues, name: str) -> Any:
    """Returns type JSON. Helpers and the modules of old releases record no types, but a first value may show one."""
    version = first.loop.version
    for table in (version.module.get("variables"), version.module.get("locals")):
        if type(table) is dict and name in table:
            with suppress(InvalidProgram):  # Registration does not check the types of local variables.
                version.plan.programs.module.definitions.codec.link(table[name])
                return table[name]
    if (primitive := _primitive(first, name)) not in ("any", *_AMBIGUOUS):
        return primitive
    for point in reversed(first[name].points) if plain_name(name) else ():
        match point.code:
            case ("assign", ("var", _), bool() | int() | float() | str() as value):
                return type(value).__name__ if primitive == "any" else primitive
            case ("assign", ("var", _), ("call", str(function), *_)) if function in _CONSTRUCTORS:
                return _CONSTRUCTORS[function]
            case ("assign", ("var", _), ("member", class_id, _)):
                return ["enum", class_id]
            case ("assign", ("var", _), ("output", described)):
                return described
            case ("assign", ("var", _), ("list" | "set" | "dict" as kind, *_)):
                return [kind, "any"]
            case ("assign", ("var", _), ("new", class_id, _)):
                return ["record", class_id]
        if not copied_name(point):
            break
    return primitive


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
            return kind == other and has_same_length and all(map(fits, parts, others))
    return class_changes.includes(new, old)


def _changed_definitions(old: Loop, source: str, new: Loop, name: str, subject: str) -> Iterator[Remark]:
    def held(loop: Loop, variable: str, kind: str) -> set[str]:
        objects = loop.version.objects.of(variable, loop.head)
        loop.version.budget.spend(len(objects))
        return loop.version.objects.tagged(kind, objects)

    olds, news = (each.version.plan.programs.module.definitions.classes for each in (old, new))
    for class_id in sorted(held(old, source, "class") & olds.keys()):
        before, after = olds[class_id], news.get(class_id)
        holds = f"{subject} can hold a {before.name}"
        if after is None:
            yield Remark(f"{holds}, and the new code does not use that class. Keep the class and its name")
        elif problem := next(class_changes.incompatibilities({class_id: before}, {class_id: after}), None):
            yield Remark(f"{holds}, and {problem}. Only add members, or fields that have defaults")
    for function in sorted(held(old, source, "table function") - held(new, name, "table function")):
        yield Remark(f"{subject} can hold the function {function}, which has left its table. Keep it in the table")
    had, has = held(old, source, "shared"), held(new, name, "shared")
    if has - had and (had - has or not any(old.version.objects.constants.values())):
        text = f"{subject} can hold an object of the module that is another object in the new code"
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
        case ("assign", _, ("dict", *ours)), ("assign", _, ("dict", *theirs)):
            return {key for key, _ in ours if type(key) is str} - {key for key, _ in theirs if type(key) is str}
    return set()


def _missing_key(old: FirstValues, source: str, new: FirstValues, name: str) -> str | None:
    """Returns a key that the dict has only in its new first value, if the new code relies on it."""
    added = _own_keys(new, name, old, source)
    used = set[str]()
    for point in with_branches([*new.loop.future, *new.loop.version.handlers]) if added else ():
        new.loop.version.budget.spend(point.size)
        for form in forms_in(point.code[2] if point.form == "assign" else point.code):
            match form:
                case ("method", _, "setdefault", [str(key), *_], _) | ("compare", "in" | "not in", str(key), _):
                    added.discard(key)
                case ("item", _, str(key)):
                    used.add(key)
    return min(added & used, default=None)


def is_masked(loop: Loop, name: str) -> bool:
    """Only the workflow's own variables record a mask. Another name counts if all code that uses it is masked."""
    version, plan = loop.version, loop.version.plan
    if name in plan.entrypoint.types:
        return plan.entrypoint.types[name].masked
    if not plan.programs.has_masks:
        return False
    graph = version.graph
    earlier = graph.reach([loop.head], lambda point: () if name in point.certain else graph.predecessors[point])
    writers = [each for each in with_branches(earlier) if name in each.writes and each.form not in ("", "forget")]
    later = graph.reach([loop.head], lambda point: () if name in point.certain else point.successors)
    for step in steps_in(later):
        for argument in step.node.node.task.variables:
            if not argument.masked and argument.program.startswith(f'["encode",["var","{name}"]'):
                return False
    table = plan.programs.flows.table
    is_declared = table is not None and any(each.endswith(f".{plain_name(name)}") for each in table.declared)
    is_computed = any(
        x.reads - {name} or version.objects.functions[x] or x in version.objects.unrepeatable for x in writers
    )
    return (is_declared or is_computed) and all(each.node.node.nop.masked for each in writers)


def _disclosure(old: Loop, source: str, new: Loop, name: str, subject: str) -> str | None:
    before, after = old.version.plan, new.version.plan
    if not before.programs.has_masks or name == new.version.stack:
        return None
    olds = before.programs.flows.sources(source, (before.entrypoint.name, old.head.node.name))
    news = after.programs.flows.sources(name, (after.entrypoint.name, new.head.node.name))
    if is_masked(old, source) and not is_masked(new, name) and _has_masked_origin(old, source, olds):
        return disclosures.would_show(subject)
    old.version.budget.spend(10 * len(olds) * len(news))
    same = ((a, b) for a, b in product(olds, news) if (a.kind, a.name) == (b.kind, b.name))
    return next(filter(None, (disclosures.disclosure(before, a, after, b) for a, b in same)), None)


def _has_masked_origin(loop: Loop, name: str, sources: list[Source]) -> bool:
    """A temporary can be in masked programs only because a secret is used next to it."""
    plan = loop.version.plan
    flows = plan.programs.flows
    if name in plan.entrypoint.types or flows.table is None or any(flows.table.declared.values()):
        return True
    return any(flows.masked[each] or any(flows.fields.get(each, {}).values()) for each in sources)
