"""Refuses values that lose their class when they leave a workflow.

It reads the expression that is sent, with its parts. A variable stands for an expression only if that is its one value.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, element_of, item_of
from konik.sdk.registration.tasks import is_stub
from konik.sdk.values import narrowing
from konik.sdk.values.losses import KEPT, losses_in, lost_class
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import UNKNOWN, ArrayOf, DictOf, RecordRef, Type, without_none


def check(source: Source, to: Translator) -> None:
    values = Values(to)
    for step in values.steps:
        for argument in step.arguments:
            if needs_classes(step.node, argument, to):
                for loss in values.losses(argument.code, values.types.parse(argument.type), set()):
                    if isinstance(refusal := step.refuse(loss), SyntaxError):
                        raise refusal
                    raise source.error(source.tree, f"in a result, {loss}")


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


class Values:
    def __init__(self, to: Translator) -> None:
        self._to, self._inputs = to, to.inputs
        self.types = ModuleTypes(to.module.classes)
        self.steps: list[ir.Step] = []
        self._assigned = defaultdict[ir.Variable, list[tree.Expression]](list)
        self._assigned_items = defaultdict[ir.Variable, list[tree.Pair]](list)
        for node in reversed([node for thread in to.threads for node in walker.walk_values(thread.body)]):
            match node:
                case ir.Step():
                    self.steps.append(node)
                case tree.Assign(ir.Variable() as variable, value) | tree.Let(ir.Variable() as variable, value):
                    self._assigned[variable].append(value)
                case tree.Assign(tree.Item(owner, key), value):  # `+=` has saved the owner in a temporary.
                    for variable in (x for x in self.origins(owner, None, set()) if isinstance(x, ir.Variable)):
                        self._assigned_items[variable].append(tree.Pair(key, value))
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
                case tree.Choose(_, then, otherwise):
                    pending += then, otherwise
                case tree.OrOp(choices):
                    pending += choices
                case _:
                    pass

    def type_of(self, code: walker.Code) -> Annotation:
        if isinstance(code, ir.Variable):
            return code.type
        return narrowing.class_of(code) if ir.is_literal(code) else self._to.types.get(id(code), (None, None))[1]

    def losses(self, code: walker.Code, wanted: Type, seen: set[tuple[int, str]]) -> Iterator[str]:
        """`wanted` is the declared type. A scalar other than `Any` loses nothing."""
        key, item = parts_of(wanted := without_none(wanted))
        for each in self.origins(code, wanted, seen) if wanted == "any" or not isinstance(wanted, str) else ():
            yield from _losses_of_type(self.type_of(each), wanted)
            parts, pairs = list[tuple[walker.Code, Type]](), list[tree.Pair]()
            match ir.built(each), wanted:
                case _, "any" if isinstance(each, ir.Constant):
                    yield from losses_in(each.value, Any)
                case _, ArrayOf("list", "any") | DictOf("any" | "str", "any") if isinstance(each, ir.Constant):
                    yield from losses_in(each.value, list if key == UNKNOWN else dict)
                case tree.DictDisplay() | tree.Comprehension("dict") as display, _:
                    pairs = [x for x in walker.children(display) if isinstance(x, tree.Pair)]
                case ir.Variable() as variable, _ if len(self._assigned[variable]) + (variable in self._inputs) == 1:
                    if isinstance(wanted, DictOf) or issubclass(class_of(variable.type) or object, Mapping):
                        pairs = self._assigned_items[variable]
                case tree.Display(elements), _:
                    parts = [(element, item) for element in elements]
                case tree.BuiltInCall("dict", _, keywords), _:
                    parts = [(element, item) for element in keywords.values()]
                case tree.Comprehension(_, element), _:
                    parts = [(element, item)]
                case _, RecordRef(id) if wanted == RecordRef(id):  # It has no type arguments and no subclasses.
                    given, fields = fields_set_by(each), self.types.classes[id].fields
                    parts = [(given[field.python_name], field.type) for field in fields if field.python_name in given]
                case _:
                    pass
            for pair in pairs:
                parts += (pair.key, key), (pair.value, item)
            for part, declared in parts:
                yield from self.losses(part, declared, seen)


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
    elif wanted == "any" and kind not in KEPT:
        yield lost_class(kind)
    elif wanted != "any" or kind in (list, tuple, set, frozenset):
        yield from _losses_of_type(element_of(annotation), item)
