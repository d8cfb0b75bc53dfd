"""Refuses values that cannot leave a workflow: those that would lose their class, and naive datetimes for an instant.

It reads the expression that is sent, with its parts. A variable stands for an expression only if that is its one value,
or was assigned just before the step. A run that sends what this check could not be sure of is held.
"""

from collections import defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from enum import Enum, EnumType
from inspect import isabstract
from itertools import chain
from typing import Any, Final, override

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


def check(to: Translator) -> None:
    values = _ValuesWithHelpers(to)
    sent = _SentValues(values, to)
    assigned_before = _assigned_before_steps(to)
    for step in values.steps:
        displays = assigned_before.get(id(step), {})
        for argument in step.arguments:
            if argument.field is not step.node.exit.return_content:
                wanted = values.types.parse(argument.type)
                needs = needs_classes(step.node, argument, to), needs_zones(step.node, argument, to)
                code = argument.code
                if isinstance(code, ir.Variable):
                    code = displays.get(code, code)
                for problem in sent.problems(code, wanted, *needs):
                    raise step.refuse(problem)
    for thread in to.threads:
        _check_returns(thread, values, sent, to)


def _assigned_before_steps(to: Translator) -> dict[int, dict[ir.Variable, tree.Expression]]:
    """By the `id` of a step, the dicts that its block has just assigned to variables, which no code has used since."""
    found = dict[int, dict[ir.Variable, tree.Expression]]()
    bodies = [thread.body for thread in to.threads]
    for block in (*bodies, *(inner for outer in ir.statements_in(bodies) for inner in ir.blocks_of(outer))):
        displays = dict[ir.Variable, tree.Expression]()
        for statement in block:
            if isinstance(statement, ir.Step):
                found[id(statement)] = dict(displays)
            if walker.contains(statement, ir.Step):  # A handler may run at a step.
                displays.clear()
            for variable in walker.find(statement, ir.Variable):
                displays.pop(variable, None)
            match statement:
                case tree.Assign(ir.Variable() as variable, tree.DictDisplay() as display):
                    displays[variable] = display
                case _:
                    pass
    return found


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
    """Whether the reader takes a TIMESTAMP for an instant: the cluster, or a program that is not Python's."""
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
        for thread in reversed(to.threads):
            self._read(thread.body)

    def _read(self, body: tree.Block) -> None:
        for node in reversed(list(walker.walk_values(body))):
            match node:
                case ir.Step():
                    self.steps.append(node)
                case tree.Assign(ir.Variable() as variable, value) | tree.Let(ir.Variable() as variable, value):
                    self._assigned[variable].append(value)
                case tree.Assign(tree.Item(owner, key), value):  # `+=` has saved the owner in a temporary.
                    self._assign_items(owner, [tree.Pair(key, value)])
                case tree.Assign(tree.Unpack() as target) | ir.For(target):
                    for variable in (part for part in _targets(target) if isinstance(part, ir.Variable)):
                        self._assigned[variable].append(None)  # No expression gives its value.
                case tree.MethodCall(ir.Variable() as variable, "append", [value]) if class_of(variable.type) is list:
                    self._appended[variable].append(value)
                case tree.MethodCall(ir.Variable() as variable, "setdefault", [key, *default]):
                    self._assigned_items[variable].append(tree.Pair(key, default[0] if default else None))
                case tree.MethodCall(owner, "update"):
                    self._assign_items(owner, _updated_items(node))
                case _:
                    pass

    def _assign_items(self, owner: tree.Expression, pairs: list[tree.Pair]) -> None:
        for origin in self.origins(owner, None, set()):
            if isinstance(origin, ir.Variable):
                self._assigned_items[origin] += pairs

    def origins(self, code: walker.Code, role: object, seen: set[tuple[int, str]]) -> Iterator[walker.Code]:
        """The expression, and those that it takes its value from. Each is visited once in a role."""
        pending, name = [code], repr(role)
        while pending:
            if (key := (id(each := pending.pop()), name)) in seen:
                continue
            seen.add(key)
            yield each
            pending += self._taken_from(ir.built(each))

    def _taken_from(self, code: walker.Code) -> Sequence[tree.Expression]:
        match code:
            case ir.Variable() if code not in self._inputs and len(self._assigned[code]) == 1:
                return self._assigned[code]
            case ir.Sensitivity(inner) | tree.Let(_, inner) | tree.SharedConstant(_, inner):
                return [inner]
            case tree.Item(tree.TupleDisplay([*_, last]), -1):
                return [last]
            case tree.Choose(test, then, otherwise):  # The test may rule out the value of a variable that it reads.
                tested = walker.find(test, ir.Variable)
                return [choice for choice in (then, otherwise) if not any(choice is x for x in tested)]
            case tree.OrOp(choices):
                return choices
            case _:
                return []

    def type_of(self, code: walker.Code) -> Annotation:
        if isinstance(code, ir.Variable):
            return code.type
        return narrowing.class_of(code) if ir.is_literal(code) else self._to.types.get(id(code), (None, None))[1]

    def called_by(self, node: tree.Node) -> str:
        """The function of the module that the node is known to call, or an empty string."""
        match node:
            case tree.FunctionCall(id):
                return id
            case tree.MethodCall(owner, name) | tree.Attribute(owner, name):
                module = self._to.module
                entry = module.classes.get(module.class_ids.get(class_of(self.type_of(owner)), ""), {})
                members = entry.get("methods" if isinstance(node, tree.MethodCall) else "properties", {})
                return str(members.get(name, ""))
            case _:
                return ""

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


class _ValuesWithHelpers(Values):
    """Also follows a value out of a helper with one `return`, and into a helper that is called in one place."""

    def __init__(self, to: Translator) -> None:
        self._returned = dict[str, tree.Expression]()
        super().__init__(to)
        calls = defaultdict[str, list[tree.Node]](list)
        for node in walker.walk(to.bodies()):
            for id in to.masking.called(node):
                calls[id].append(node)
        returned = dict[str, tree.Expression]()
        for id, function in to.module.functions.items():
            returns = walker.find(function.body, tree.Return)
            # A flag or a test of a class may rule out a part of the helper for these calls.
            has_flag = function.defaults or any(map(_passes_flag, calls[id]))
            if len(returns) != 1 or has_flag or any(map(_tests_class, walker.walk(function.body))):
                continue
            returned[id] = returns[0].value
            for variable in set(walker.find(function.body, ir.Variable)):
                if variable.name in function.parameters:
                    self._assigned[variable] += [_argument_of(call, variable.name) for call in calls[id]] or [None]
            self._read(function.body)
        self._returned = returned  # Only now, because an item that one caller assigns is not in every result.

    @override
    def _taken_from(self, code: walker.Code) -> Sequence[tree.Expression]:
        if isinstance(code, tree.FunctionCall | tree.MethodCall) and (id := self.called_by(code)) in self._returned:
            return [self._returned[id]]
        return super()._taken_from(code)


class _SentValues:
    """Code can correct a value before it sends it, as in `row["status"] = row["status"].value`."""

    def __init__(self, values: Values, to: Translator) -> None:
        self._values = values
        self._masking = to.masking
        self._plain_losses = {lost_class(kind): kind for kind in to.module.plain_classes}
        """No declared type helps a plain class, so its loss gets other advice."""
        targets = [target for node in walker.walk(to.bodies()) for target in _changed_targets(node)]
        self._assigned_fields = {target.name for target in targets if isinstance(target, tree.Attribute)}
        """Assigning to a field changes neither the class of its object nor the items of a list that holds that."""
        self._edited = self._changed(to, with_initial=True)
        """The variables whose objects may have lost a part, other than by an assignment to a field."""
        self._reassigned = self._changed(to, with_initial=False)
        """Those of them that may also have lost an item that the code has assigned."""

    def _changed(self, to: Translator, *, with_initial: bool) -> set[ir.Variable]:
        owners = list[tree.Expression]()
        for node in walker.walk(to.bodies()):
            match node:
                case tree.Assign(tree.Item(ir.Variable() as variable)):
                    owners += [] if self._values.has_distinct_keys(variable, with_initial=with_initial) else [variable]
                case tree.MethodCall(ir.Variable() as variable, "update") if _updated_items(node):
                    owners += [] if self._values.has_distinct_keys(variable, with_initial=with_initial) else [variable]
                case tree.Assign() | tree.Delete():
                    owners += (part.owner for part in _changed_targets(node) if isinstance(part, tree.Item))
                case tree.MethodCall(owner, name) if name in _REMOVING:
                    owners.append(owner)
                case tree.InPlaceOp(operator, owner) if operator != "+":
                    owners.append(owner)
                case _:
                    pass
            for id, given in to.masking.bound_calls(node):
                if not _changes_only_fields(to.module.functions[id].body, to):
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
        # The caller may have replaced an item that a helper has assigned.
        keeps_items = not any(isinstance(origin, tree.Node) and self._values.called_by(origin) for origin in origins)
        # In JSON a datetime is a string, which needs no offset. In a struct it is a TIMESTAMP.
        is_json = not (isinstance(wanted, RecordRef) and self._values.types.classes[wanted.id].struct)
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
            if not is_edited or (keeps_items and isinstance(origin, ir.Variable) and origin not in self._reassigned):
                parts += ((pair.value, item) for pair in pairs)
            if not is_edited:
                yield from self._losses_inside(origin, wanted)
                parts += self._parts(origin, wanted)
            for part, declared in parts:
                found = self._problems(part, declared, seen)
                yield from (problem for problem in found if problem != ir.NO_TIME_ZONE or not is_json)

    def _has_one_type(self, code: walker.Code) -> bool:
        """Assigning to the attributes of an object does not change its class."""
        return not _has_several_types(code) if isinstance(code, ir.Variable) else isinstance(code, tree.New)

    def _is_type_certain(self, code: walker.Code) -> bool:
        """The compiler infers types as hints, which some of the code that a value comes from can make wrong."""
        if isinstance(ir.built(code), _CONSTRUCTING):
            return True
        if isinstance(code, ir.Variable) and code.is_annotated and is_record(class_of(code.type)):
            return True
        variables = walker.closure(_variables_of(code), lambda variable: _variables_of(self._values_of(variable)))
        if any(variable in self._edited or _has_several_types(variable) for variable in variables):
            return False
        nodes = list(walker.walk([code, *map(self._values_of, variables)], descend=_passes_on_types))
        if any(isinstance(node, tree.Attribute) and node.name in self._assigned_fields for node in nodes):
            return False
        is_item = is_record(class_of(self._values.type_of(code)))
        return not any(_may_change_type(node) and not (is_item and _selects_items(node)) for node in nodes)

    def _values_of(self, variable: ir.Variable) -> list[walker.Code]:
        """The expressions that are assigned to the variable, or stored among the items of its object."""
        flows = chain(self._masking.assignments, self._masking.mutations)
        return [flow.value for flow in flows if flow.variable is variable and not flow.is_quoted and not flow.field]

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
        enums = _enums_in(class_of(self._values.type_of(record)), (), self._assigned_fields)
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
            case tree.BinaryOp("|", _, right), "any" | DictOf():
                return [(right, wanted)] if isinstance(ir.built(right), tree.DictDisplay) else []
            case tree.Comprehension(kind, element), _ if kind != "dict":
                return [(element, item)]
            case _, RecordRef(id) if wanted == RecordRef(id):  # It has no type arguments and no subclasses.
                given = {name: part for name, part in fields_set_by(code).items() if name not in self._assigned_fields}
                fields = self._values.types.classes[id].fields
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


def _enums_in(kind: Any, outer: tuple[type, ...], assigned: Container[str]) -> Iterator[type]:
    """The enums of which each dump of the record has a member. The `assigned` fields may have other values."""
    if not is_record(kind) or kind in outer or getattr(kind, "model_config", {}).get("use_enum_values"):
        return
    for field in record_of(kind).fields.values():
        if (inner := class_of(field.type)) is not None and not may_be_none(field.type) and field.name not in assigned:
            yield from [inner] if issubclass(inner, Enum) else _enums_in(inner, (*outer, kind), assigned)


def _targets(target: tree.Assignable) -> list[tree.Assignable]:
    match target:
        case tree.Unpack(parts):
            return [inner for part in parts for inner in _targets(part)]
        case tree.StarTarget(inner):
            return _targets(inner)
        case _:
            return [target]


def _changed_targets(node: tree.Node) -> list[tree.Assignable]:
    return _targets(node.target) if isinstance(node, tree.Assign | tree.Delete) else []


def _changes_only_fields(body: tree.Block, to: Translator) -> bool:
    """Whether a function removes or replaces no item, and calls no other function that might."""
    for node in walker.walk(body):
        is_removal = isinstance(node, tree.MethodCall) and node.name in _REMOVING
        is_in_place = isinstance(node, tree.InPlaceOp) and node.operator not in ("+", "-")
        has_item = any(isinstance(target, tree.Item) for target in _changed_targets(node))
        if is_removal or is_in_place or has_item or any(map(to.module.mutated.get, to.masking.called(node))):
            return False
    return True


def _updated_items(call: tree.MethodCall) -> list[tree.Pair]:
    """The items that a dict's `update` assigns. It is empty unless the call lists them all."""
    pairs = [tree.Pair(name, value) for name, value in call.keywords.items()]
    match call.arguments:
        case []:
            return pairs
        case [tree.DictDisplay(listed) | ir.Constant(tree.DictDisplay(listed))]:
            return [*listed, *pairs] if all(ir.is_literal(pair.key) for pair in listed) else []
        case _:
            return []


def _argument_of(call: tree.Node, parameter: str) -> tree.Expression:
    """Returns None if no expression is known to give the parameter its value."""
    return call.keywords.get(parameter) if isinstance(call, tree.FunctionCall) else None


def _passes_flag(call: tree.Node) -> bool:
    if not isinstance(call, tree.FunctionCall | tree.MethodCall):
        return False
    return any(map(ir.is_literal, (*call.arguments, *call.keywords.values())))


def _tests_class(node: tree.Node) -> bool:
    return isinstance(node, tree.IsInstance) or ir.is_class(node)


def _variables_of(code: walker.Code) -> list[ir.Variable]:
    """The variables whose types may have given the expression its own."""
    return [node for node in walker.walk(code, descend=_passes_on_types) if isinstance(node, ir.Variable)]


def _passes_on_types(node: tree.Node) -> bool:
    """A sort key or a filter only chooses among the items."""
    return not isinstance(node, tree.LambdaExpression | tree.Compare)


def _selects_items(node: tree.Node) -> bool:
    """Whether the operation has no default, and takes the items of a collection as they are."""
    match node:
        case tree.SliceIndex() | tree.MethodCall(_, "get", [_]):
            return True
        case tree.BuiltInCall("max" | "min", [_], keywords):
            return "default" not in keywords
        case _:
            return False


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
