"""Refuses values that cannot leave a workflow: those that would lose their class, and naive datetimes for an instant.

It reads the expression that is sent, with its parts. A variable stands for an expression only if that is its one value.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from enum import Enum, EnumType
from inspect import isabstract
from typing import Any, Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, element_of, item_of
from konik.sdk.registration.tasks import is_stub
from konik.sdk.values import narrowing
from konik.sdk.values.annotations import may_be_none
from konik.sdk.values.losses import is_kept, losses_in, lost_class
from konik.sdk.values.records import is_record, record_of
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import UNKNOWN, ArrayOf, DictOf, RecordRef, TupleOf, Type, without_none

_REMOVING: Final = frozenset(
    "clear difference_update discard intersection_update pop popitem popleft remove update".split()
)
_DUMPS: Final = ("dataclasses.asdict", "dataclasses.astuple", "attrs.asdict", "attrs.astuple")
_CONSTRUCTING: Final = (tree.New, tree.NewModel, tree.Restore, tree.Validate, tree.MemberByName, tree.MemberByValue)
_CANNOT_TRAVEL: Final = (
    "cannot leave the workflow, because its class declares no fields. Send its attributes, or make the class a "
    "@dataclass without its own __init__"
)
_NAIVE_IN: Final = ("pydantic", "msgspec")
"""The libraries whose classes can send a datetime without a time zone."""


def check(to: Translator) -> None:
    values = Values(to)
    sent = _SentValues(values, to)
    for step in values.steps:
        for argument in step.arguments:
            if argument.field is not step.node.exit.return_content:
                wanted = values.types.parse(argument.type)
                needs = needs_classes(step.node, argument, to), needs_zones(step.node, argument, to)
                for problem in sent.problems(argument.code, wanted, *needs):
                    raise step.refuse(problem)
    for thread in to.threads:
        _check_returns(thread, values, sent, to)


def _check_returns(thread: ir.Thread, values: Values, sent: _SentValues, to: Translator) -> None:
    returns = to.context.calls[0].returns
    for code, refuse in thread.returned:
        described = thread.result[1] if thread.result else to.describe(returns, to.context.scope.source.tree)
        subject = "the request's reply" if thread.result else "the workflow's result"
        for problem in sent.problems(code, values.types.parse(described), needs_classes=True, needs_zones=False):
            kind = class_of(values.type_of(code))
            if not thread.result and returns is None and (is_record(kind) or isinstance(kind, EnumType)):
                problem = f"which has no annotation, a {kind.__name__} would arrive as plain JSON"
                written = kind.__name__ + " | None" * may_be_none(values.type_of(code))
                problem += f". Write `-> {written}` after the parameters"
            raise refuse(f"in {subject}, {problem}")


def needs_classes(node: Node, argument: ir.Argument, to: Translator) -> bool:
    """Whether Python code reads the argument. A person, or a declared task's worker, may have only its JSON."""
    calls = [node.task, *(action.task.task for action in node.user_task.actions)]
    for call in calls:
        if any(variable is argument.field for variable in call.variables):
            task = to.definitions.tasks.get(call.task_def_id.name)
            return task is not None and not is_stub(task)
    if node.HasField("run_child_wf"):
        return node.run_child_wf.wf_spec_name in to.definitions.children
    return argument.field is not node.user_task.shown


def needs_zones(node: Node, argument: ir.Argument, to: Translator) -> bool:
    """Whether the argument's reader takes a datetime for an instant: the cluster, or a program that is not Python's."""
    if any(argument.field is time for time in (node.timeout, node.deadline, node.sleep.timestamp, node.user_task.due)):
        return True
    return argument.field is not node.user_task.shown and not needs_classes(node, argument, to)


class Values:
    def __init__(self, to: Translator) -> None:
        self._to, self._inputs = to, to.inputs
        self.types = ModuleTypes(to.module.classes)
        self.steps: list[ir.Step] = []
        self._assigned = defaultdict[ir.Variable, list[tree.Expression]](list)
        self._assigned_items = defaultdict[ir.Variable, list[tree.Pair]](list)
        self._appended = defaultdict[ir.Variable, list[tree.Expression]](list)
        for node in reversed([node for thread in to.threads for node in walker.walk_values(thread.body)]):
            match node:
                case ir.Step():
                    self.steps.append(node)
                case tree.Assign(ir.Variable() as variable, value) | tree.Let(ir.Variable() as variable, value):
                    self._assigned[variable].append(value)
                case tree.Assign(tree.Item(owner, key), value):  # `+=` has saved the owner in a temporary.
                    for variable in (x for x in self.origins(owner, None, set()) if isinstance(x, ir.Variable)):
                        self._assigned_items[variable].append(tree.Pair(key, value))
                case tree.Assign(tree.Unpack() as target) | ir.For(target):
                    for variable in (part for part in _targets(target) if isinstance(part, ir.Variable)):
                        self._assigned[variable].append(None)  # No expression gives its value.
                case tree.MethodCall(ir.Variable() as variable, "append", [value]) if class_of(variable.type) is list:
                    self._appended[variable].append(value)
                case tree.MethodCall(ir.Variable() as variable, "setdefault", [key, *default]):
                    self._assigned_items[variable].append(tree.Pair(key, default[0] if default else None))
                case _:
                    pass

    def origins(self, code: walker.Code, role: object, seen: set[tuple[int, str]]) -> Iterator[walker.Code]:
        """The expression, and those that it takes its value from. Each is visited once in a role."""
        pending, name = [code], repr(role)
        while pending:
            if (key := (id(each := pending.pop()), name)) in seen:
                continue
            seen.add(key)
            yield each
            match ir.built(each):
                case ir.Variable() as variable if variable not in self._inputs and len(self._assigned[variable]) == 1:
                    pending += self._assigned[variable]
                case ir.Sensitivity(inner) | tree.Let(_, inner) | tree.SharedConstant(_, inner):
                    pending.append(inner)
                case tree.Item(tree.TupleDisplay([*_, last]), -1):
                    pending.append(last)
                case tree.Choose(test, then, otherwise):  # The test may rule out the value of a variable that it reads.
                    tested = walker.find(test, ir.Variable)
                    pending += (choice for choice in (then, otherwise) if not any(choice is x for x in tested))
                case tree.OrOp(choices):
                    pending += choices
                case _:
                    pass

    def type_of(self, code: walker.Code) -> Annotation:
        if isinstance(code, ir.Variable):
            return code.type
        return narrowing.class_of(code) if ir.is_literal(code) else self._to.types.get(id(code), (None, None))[1]

    def items_of(self, variable: ir.Variable) -> list[tree.Pair]:
        """The items that are assigned to the variable's object, if it has only one."""
        return self._assigned_items[variable] if self._has_one_object(variable) else []

    def appended_to(self, variable: ir.Variable) -> list[tree.Expression]:
        return self._appended[variable] if self._has_one_object(variable) else []

    def _has_one_object(self, variable: ir.Variable) -> bool:
        return len(self._assigned[variable]) + (variable in self._inputs) == 1

    def has_distinct_keys(self, variable: ir.Variable, *, with_initial: bool) -> bool:
        """Whether no assignment to an item can replace that of another, or else an item of the first value."""
        pairs = self._assigned_items[variable]
        if with_initial:
            match self._assigned[variable]:
                case [tree.DictDisplay(initial) | ir.Constant(tree.DictDisplay(initial))]:
                    pairs = [*initial, *pairs]
                case _:
                    return False
        keys = [pair.key for pair in pairs]
        return len(keys) == 1 or (all(map(ir.is_literal, keys)) and len(set(keys)) == len(keys))


class _SentValues:
    """Code can correct a value before it sends it, as in `row["status"] = row["status"].value`."""

    def __init__(self, values: Values, to: Translator) -> None:
        self._values = values
        self._masking = to.masking
        self._plain_losses = {lost_class(kind): kind for kind in to.module.plain_classes}
        """No declared type helps a plain class, so its loss gets other advice."""
        self._edited = self._changed(to, with_initial=True)
        """The variables whose objects may have lost a part."""
        self._reassigned = self._changed(to, with_initial=False)
        """Those of them that may also have lost an item that the code has assigned."""

    def _changed(self, to: Translator, *, with_initial: bool) -> set[ir.Variable]:
        owners = list[tree.Expression]()
        for node in walker.walk(to.bodies()):
            match node:
                case tree.Assign(tree.Item(ir.Variable() as variable)):
                    owners += [] if self._values.has_distinct_keys(variable, with_initial=with_initial) else [variable]
                case tree.Assign(target) | tree.Delete(target):
                    owners += (part.owner for part in _targets(target) if isinstance(part, tree.Item | tree.Attribute))
                case tree.MethodCall(owner, name) if name in _REMOVING:
                    owners.append(owner)
                case tree.InPlaceOp(operator, owner) if operator != "+":
                    owners.append(owner)
                case _:
                    pass
            for id, given in to.masking.bound_calls(node):
                owners += (given[name] for name in to.module.mutated.get(id, set()) & given.keys())
        return set(to.masking.changed_by(tree.TupleDisplay(owners)))

    def problems(self, code: walker.Code, wanted: Type, needs_classes: bool, needs_zones: bool) -> Iterator[str]:
        found = self._problems(code, wanted, set())
        for problem in found:
            if problem in self._plain_losses:
                yield f"a {self._plain_losses[problem].__name__} {_CANNOT_TRAVEL}"
            elif needs_zones if problem == ir.NO_TIME_ZONE else needs_classes:
                yield problem

    def _problems(self, code: walker.Code, wanted: Type, seen: set[tuple[int, str]]) -> Iterator[str]:
        """`wanted` is the declared type. Among the scalars, only `Any` and `datetime` refuse a value."""
        wanted = without_none(wanted)
        if isinstance(wanted, str) and wanted not in ("any", "datetime"):
            return
        origins = list(self._values.origins(code, wanted, seen))
        if wanted == "datetime":
            yield from (ir.NO_TIME_ZONE for origin in origins if ir.is_naive_datetime(ir.built(origin)))
            return
        is_edited = any(origin in self._edited for origin in origins if isinstance(origin, ir.Variable))
        allows_naive = isinstance(wanted, RecordRef) and self._values.types.classes[wanted.id].library in _NAIVE_IN
        key, item = parts_of(wanted)
        for origin in origins:
            annotation = self._values.type_of(origin)
            if (kind := class_of(annotation)) in self._plain_losses.values() and self._has_one_type(origin):
                yield lost_class(kind)
            losses = list(_losses_of_type(class_of(annotation) if is_edited else annotation, wanted))
            if losses and self._is_type_certain(origin):
                yield from losses
            pairs = self._pairs(origin, wanted)
            parts: list[tuple[walker.Code, Type]] = [(pair.key, key) for pair in pairs]
            if not is_edited or (isinstance(origin, ir.Variable) and origin not in self._reassigned):
                parts += ((pair.value, item) for pair in pairs)
            if not is_edited:
                yield from self._losses_inside(origin, wanted)
                parts += self._parts(origin, wanted)
            for part, declared in parts:
                found = self._problems(part, declared, seen)
                yield from (problem for problem in found if problem != ir.NO_TIME_ZONE or not allows_naive)

    def _has_one_type(self, code: walker.Code) -> bool:
        """Assigning to the attributes of an object does not change its class."""
        return not _has_several_types(code) if isinstance(code, ir.Variable) else isinstance(code, tree.New)

    def _is_type_certain(self, code: walker.Code) -> bool:
        """The compiler infers types as hints, which some of the code that a value comes from can make wrong."""
        if isinstance(ir.built(code), _CONSTRUCTING):
            return True
        if isinstance(code, ir.Variable) and code.is_annotated and is_record(class_of(code.type)):
            return True
        variables = walker.closure(walker.find(code, ir.Variable), self._sources)
        values = [code, *(value for variable in variables for value in self._masking.values_of(variable))]
        if any(variable in self._edited or _has_several_types(variable) for variable in variables):
            return False
        return not any(map(_may_change_type, walker.walk(values)))

    def _sources(self, variable: ir.Variable) -> list[ir.Variable]:
        return walker.find(self._masking.values_of(variable), ir.Variable)

    def _losses_inside(self, code: walker.Code, wanted: Type) -> Iterator[str]:
        """For a constant or a dumped record, whose parts are no expressions."""
        key, item = parts_of(wanted)
        match code, wanted:
            case ir.Constant(value=value), "any":
                yield from losses_in(value, Any)
            case ir.Constant(value=value), ArrayOf("list", "any") | DictOf("any" | "str", "any"):
                yield from losses_in(value, list if key == UNKNOWN else dict)
            case tree.BuiltInCall(name, [record], keywords), _ if name in _DUMPS and not keywords and item == "any":
                yield from self._losses_of_dump(record)
            case tree.MethodCall(record, "model_dump" | "_asdict", [], keywords), _ if not keywords and item == "any":
                yield from self._losses_of_dump(record)
            case _:
                pass

    def _losses_of_dump(self, record: tree.Expression) -> Iterator[str]:
        enums = _enums_in(class_of(self._values.type_of(record)), ())
        return (lost_class(kind) for kind in enums if not is_kept(kind))

    def _pairs(self, code: walker.Code, wanted: Type) -> list[tree.Pair]:
        match ir.built(code):
            case tree.DictDisplay() | tree.Comprehension("dict") as display:
                return [part for part in walker.children(display) if isinstance(part, tree.Pair)]
            case ir.Variable() as variable:
                is_mapping = isinstance(wanted, DictOf) or issubclass(class_of(variable.type) or object, Mapping)
                return self._values.items_of(variable) if is_mapping else []
            case _:
                return []

    def _parts(self, code: walker.Code, wanted: Type) -> list[tuple[walker.Code, Type]]:
        """The items or fields that the expression lists, each with its declared type."""
        _, item = parts_of(wanted)
        match ir.built(code), wanted:
            case tree.TupleDisplay(elements), TupleOf(items) if not walker.contains(elements, tree.Star):
                return list(zip(elements, items, strict=False))
            case tree.Display(elements), _:
                return [(element, item) for element in elements]
            case ir.Variable() as variable, _:
                return [(element, item) for element in self._values.appended_to(variable)]
            case tree.BuiltInCall("dict", _, keywords), _:
                return [(element, item) for element in keywords.values()]
            case tree.Comprehension(kind, element), _ if kind != "dict":
                return [(element, item)]
            case _, RecordRef(id) if wanted == RecordRef(id):  # It has no type arguments and no subclasses.
                given, fields = fields_set_by(code), self._values.types.classes[id].fields
                return [(given[field.python_name], field.type) for field in fields if field.python_name in given]
            case _:
                return []


def fields_set_by(code: walker.Code) -> Mapping[str, tree.Expression]:
    match ir.built(code):
        case tree.New(_, fields) | tree.Restore(_, fields) | tree.Validate(_, fields):
            return dict(fields)
        case tree.MethodCall(_, "_replace", _, fields):
            return dict(fields)
        case tree.BuiltInCall("dataclasses.replace" | "attrs.evolve" | "msgspec.structs.replace", _, fields):
            return dict(fields)
        case tree.MethodCall(
            _, "model_copy", _, {"update": tree.DictDisplay(pairs) | ir.Constant(tree.DictDisplay(pairs))}
        ):
            return {each.key: each.value for each in pairs if isinstance(each.key, str)}
        case _:
            return {}


def parts_of(type: Type) -> tuple[Type, Type]:
    """The declared types of a collection's keys and items."""
    match type:
        case "any":
            return "any", "any"
        case DictOf(key, item):
            return key, item
        case ArrayOf(_, item):
            return UNKNOWN, item
        case _:
            return UNKNOWN, UNKNOWN


def _losses_of_type(annotation: Annotation, wanted: Type) -> Iterator[str]:
    kind, (key, item) = class_of(annotation), parts_of(wanted := without_none(wanted))
    if kind in (None, object, VariableValue) or item == UNKNOWN:
        return
    if issubclass(kind, Mapping):
        yield from _losses_of_type(element_of(annotation), key)
        yield from _losses_of_type(item_of(annotation, None), item)
    elif wanted == "any" and not is_kept(kind) and not isabstract(kind):
        yield lost_class(kind)
    elif wanted != "any" or kind in (list, tuple, set, frozenset):
        yield from _losses_of_type(element_of(annotation), item)


def _enums_in(kind: Any, outer: tuple[type, ...]) -> Iterator[type]:
    """The enums of which each dump of the record has a member."""
    if not is_record(kind) or kind in outer or getattr(kind, "model_config", {}).get("use_enum_values"):
        return
    for field in record_of(kind).fields.values():
        if (inner := class_of(field.type)) is not None and not may_be_none(field.type):
            yield from [inner] if issubclass(inner, Enum) else _enums_in(inner, (*outer, kind))


def _targets(target: tree.Assignable) -> list[tree.Assignable]:
    match target:
        case tree.Unpack(parts):
            return [inner for part in parts for inner in _targets(part)]
        case tree.StarTarget(inner):
            return _targets(inner)
        case _:
            return [target]


def _has_several_types(variable: ir.Variable) -> bool:
    """A name keeps the type of its first list, and None does not count for it."""
    return not variable.is_annotated and any(kind != variable.type for kind in variable.assigned_types)


def _may_change_type(node: tree.Node) -> bool:
    """These are given the type of an operand. But a slice of a StrEnum is a str, and `get` may return its default."""
    match node:
        case tree.UnaryOp() | tree.InPlaceOp() | tree.SliceIndex() | tree.BuiltInCall("abs" | "max" | "min" | "sum"):
            return True
        case tree.MethodCall(_, name):
            return name in ("get", "pop", "replace", "setdefault")
        case tree.Display(parts) | tree.DictDisplay(parts):
            return len(parts) > 1
        case _:
            return False
