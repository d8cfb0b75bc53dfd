"""Links calls, lambdas, and the expressions that name a class."""

import json
from collections.abc import Callable
from typing import Final

from konik.api.programs.tree import UNSET_KEY
from konik.statemachine import version
from konik.statemachine.programs import failures
from konik.statemachine.programs.codec import models
from konik.statemachine.programs.codec.records import FINAL_KEY, RecordType
from konik.statemachine.programs.documents import expect, expect_name, expect_names
from konik.statemachine.programs.errors import Error, InvalidProgram, unsupported, value_error
from konik.statemachine.programs.library.attributes import TYPES, TYPES_SINCE, find_method, is_instance
from konik.statemachine.programs.library.tables import LIBRARIES
from konik.statemachine.programs.linker.expressions import link_items
from konik.statemachine.programs.linker.linking import EXPRESSIONS, Linking, Node, starred
from konik.statemachine.programs.meter import OBJECT_COST
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.comparison import find_member
from konik.statemachine.programs.operations.text import to_repr
from konik.statemachine.programs.runtime import Code, Frame, Lambda, LambdaCode
from konik.statemachine.programs.values.classes import (
    PLAIN,
    EnumClass,
    EnumMember,
    ExceptionClass,
    RecordClass,
    UserClass,
)
from konik.statemachine.programs.values.kinds import BuiltInClass, Record
from konik.statemachine.programs.values.mappings import GAP, Dict

form: Final = EXPRESSIONS.form

_EMPTY: Final[Node] = (["list"], ["dict"], ["call", "set", [], {}])
_FACTORY_FRAMES_MAX: Final = 20
_FACTORY_COST_MAX: Final = 100
_WITH_USER_CLASS: Final = frozenset((Record, EnumMember, Error))
"""The values whose classes can override a built-in method."""


def _arguments(linking: Linking, node: Node) -> Callable[[Frame], list[Value]]:
    return link_items(linking, expect(list, node, "the arguments of a call"))


def _keywords(linking: Linking, node: Node) -> Callable[[Frame], dict[str, Value]]:
    codes = {expect_name(name): linking.expression(each) for name, each in expect(dict, node, "keywords").items()}
    linking.cost += 2 + 2 * len(codes)
    if not codes:
        return lambda frame: {}
    return lambda frame: {name: code(frame) for name, code in codes.items()}


@form("call")
def _call(linking: Linking, name: Node, argument_nodes: Node, keyword_nodes: Node) -> Code:
    operation = LIBRARIES[linking.definitions.language].functions.get(expect_name(name, "the name of a function"))
    if operation is None:
        raise InvalidProgram(f"there is no built-in function {name}")
    arguments, keywords = _arguments(linking, argument_nodes), _keywords(linking, keyword_nodes)
    if not keyword_nodes:
        return lambda frame: operation.call(frame.runtime, arguments(frame), {})
    return lambda frame: operation.call(frame.runtime, arguments(frame), keywords(frame))


@form("method")
def _method(linking: Linking, source: Node, node: Node, argument_nodes: Node, keyword_nodes: Node) -> Code:
    receiver, name = linking.expression(source), expect_name(node, "the name of a method")
    arguments, keywords = _arguments(linking, argument_nodes), _keywords(linking, keyword_nodes)
    linking.cost += 4
    operations = LIBRARIES[linking.definitions.language].methods.get(name, {})

    def call(frame: Frame) -> Value:
        value = receiver(frame)
        if (kind := type(value)) in operations and kind not in _WITH_USER_CLASS:
            return operations[kind].call(frame.runtime, [value, *arguments(frame)], keywords(frame))
        return find_method(frame.runtime, value, name)(arguments(frame), keywords(frame))

    return call


@form("method", since=version.LOWER_FUEL)
def _method_or_group(linking: Linking, source: Node, node: Node, argument_nodes: Node, keyword_nodes: Node) -> Code:
    """`groups.setdefault(key, [])` creates its empty collection only if the key is missing."""
    match node, argument_nodes:
        case "setdefault", [first, second] if second in _EMPTY and not starred(first) and keyword_nodes == {}:
            receiver, compute_key, default = map(linking.expression, (source, first, second))
        case _:
            return _method(linking, source, node, argument_nodes, keyword_nodes)
    linking.cost += 6

    def call(frame: Frame) -> Value:
        table = receiver(frame)
        if not isinstance(table, Dict):
            return find_method(frame.runtime, table, node)([compute_key(frame), default(frame)], {})
        key = compute_key(frame)
        if (group := table.get(frame.runtime, key)) is GAP:
            table.put(frame.runtime, key, group := default(frame))
        return group

    return call


@form("require_method")
def _require_method(linking: Linking, source: Node, node: Node) -> Code:
    """The lookup of a call alone. It precedes the steps in the call's arguments."""
    receiver, name = linking.expression(source), expect_name(node, "the name of a method")
    linking.cost += 4

    def require(frame: Frame) -> None:
        find_method(frame.runtime, receiver(frame), name)

    return require


@form("function")
def _function(linking: Linking, function_id: Node, argument_nodes: Node, keyword_nodes: Node) -> Code:
    if expect_name(function_id, "the id of a function") not in linking.definitions.functions:
        raise InvalidProgram(f"the module has no function {function_id}")
    arguments, keywords = _arguments(linking, argument_nodes), _keywords(linking, keyword_nodes)
    linking.name_uses += 1  # The function may read names of the thread.
    return lambda frame: frame.runtime.call(function_id, arguments(frame), keywords(frame))


@form("lambda")
def _lambda(linking: Linking, parameter_nodes: Node, body: Node) -> Code:
    parameters = expect_names(parameter_nodes, "the parameters of a lambda")
    name_uses = linking.name_uses
    with linking.measured() as measure:
        linked = linking.expression(body)
    is_small = measure.cost <= _FACTORY_COST_MAX and measure.frames <= _FACTORY_FRAMES_MAX
    # A small lambda without parameters or names can be stored as text, as the factory of a defaultdict.
    source = json.dumps(body) if is_small and not parameters and linking.name_uses == name_uses else None
    linking.cost += len(source or "") // 4
    refund = OBJECT_COST if _gives_new_tuple(body) and version.LOWER_FUEL.is_in(linking.definitions.language) else 0
    code = LambdaCode(parameters, linked, 5 + len(parameters) + measure.cost, measure.frames, source, refund)
    return lambda frame: Lambda(code, frame)


def _gives_new_tuple(node: Node) -> bool:
    match node:
        case ["item", ["tuple", *_, last], -1]:
            return _gives_new_tuple(last)
        case _:
            return type(node) is list and node[0] == "tuple"


def _unset_fields(linking: Linking, field_nodes: Node) -> tuple[Node, list[str]]:
    """Returns the real fields, and the names in `UNSET_KEY`."""
    if type(field_nodes) is not dict or not version.UNSET_FIELDS.is_in(linking.definitions.language):
        return field_nodes, []
    fields = dict(field_nodes)
    names = set(expect(str, fields.pop(UNSET_KEY, ""), "the unset fields").split())
    return fields, [name for name in fields if name in names]


@form("new")
def _new(linking: Linking, class_id: Node, field_nodes: Node) -> Code:
    field_nodes, unset = _unset_fields(linking, field_nodes)
    cls, fields = linking.user_class(RecordClass, class_id), _keywords(linking, field_nodes)
    given, declared = field_nodes.keys(), cls.fields.keys()
    if cls.library == PLAIN:
        if given:
            raise InvalidProgram(f"a new {cls.name} must be given no fields")
        return lambda frame: Record(frame.runtime, cls, dict.fromkeys(cls.fields), unset=frozenset(cls.fields))
    if not (given <= declared if cls.library == "pydantic" else given == declared):
        raise InvalidProgram(f"a new {cls.name} must be given exactly its fields")
    codec = linking.definitions.codec
    is_in_order = list(given) == list(declared)

    def build(frame: Frame) -> Value:
        values = fields(frame)
        if cls.library == "pydantic":
            cls.refuse("__post_init__")  # For other libraries the compiler calls the hook.
            model = codec.build(cls.id, values, frame.runtime)
            model.mark_unset(unset, frame.runtime)
            return model
        return Record(frame.runtime, cls, values if is_in_order else {name: values[name] for name in cls.fields})

    return build


@form("restore", since=version.RESTORED_RECORDS)
def _restore(linking: Linking, class_id: Node, field_nodes: Node, is_final: Node) -> Code:
    """A record whose constructor the compiler has run. `is_final` keeps that of a worker from changing it again."""
    field_nodes, unset = _unset_fields(linking, field_nodes)
    cls, fields = linking.user_class(RecordClass, class_id), _keywords(linking, field_nodes)
    if field_nodes.keys() != cls.fields.keys():
        raise InvalidProgram(f"a restored {cls.name} must be given exactly its fields")
    extra = f'{{"{FINAL_KEY}":true}}' if expect(bool, is_final, "whether a record is final") else ""

    def restore(frame: Frame) -> Value:
        values = fields(frame)
        record = Record(frame.runtime, cls, {name: values[name] for name in cls.fields}, extra)
        record.mark_unset(unset, frame.runtime)
        return record

    return restore


@form("validate", since=version.VALIDATED_DATACLASSES)
def _validate(linking: Linking, class_id: Node, field_nodes: Node, field_types: Node) -> Code:
    """A pydantic dataclass. The class table describes a plain dataclass, so the types that pydantic checks are here."""
    cls, fields = linking.user_class(RecordClass, class_id), _keywords(linking, field_nodes)
    if field_nodes.keys() != cls.fields.keys():
        raise InvalidProgram(f"a validated {cls.name} must be given exactly its fields")
    checked = linking.definitions.codec.link(["record", class_id, {"fields": field_types}])
    assert isinstance(checked, RecordType)
    return lambda frame: models.build(checked, fields(frame), frame.runtime)


@form("exception")
def _exception(linking: Linking, class_id: Node, argument_nodes: Node) -> Code:
    cls, arguments = linking.user_class(ExceptionClass, class_id), _arguments(linking, argument_nodes)
    return lambda frame: failures.new_error(frame.runtime, cls, arguments(frame))


@form("initialize exception", since=version.ERROR_ATTRIBUTES)
def _initialize(linking: Linking, source: Node, argument_nodes: Node) -> Code:
    error, arguments = linking.expression(source), _arguments(linking, argument_nodes)
    return lambda frame: failures.initialize(frame.runtime, error(frame), arguments(frame))


@form("member")
def _member(linking: Linking, class_id: Node, name: Node) -> Code:
    member = linking.user_class(EnumClass, class_id).members.get(expect_name(name))
    if member is None:
        raise InvalidProgram(f"the enum {class_id} has no member {name}")
    return lambda frame: member


@form("class")
def _class(linking: Linking, class_id: Node) -> Code:
    cls = linking.user_class(UserClass, class_id)
    value = BuiltInClass(cls.ancestry[0]) if isinstance(cls, ExceptionClass) else cls
    return lambda frame: value


@form("lookup")
def _lookup(linking: Linking, class_id: Node, source: Node) -> Code:
    cls, compute = linking.user_class(EnumClass, class_id), linking.expression(source)

    def lookup(frame: Frame) -> Value:
        value = compute(frame)
        member = find_member(frame.runtime, cls, value)
        if member is None:
            cls.refuse("_missing_")
            if cls.flag and isinstance(value, int):
                raise unsupported(f"a {cls.name} with bits that it does not define")
            raise value_error(f"{to_repr(frame.runtime, value)} is not a valid {cls.name}")
        return member

    return lookup


@form("isinstance")
def _isinstance(linking: Linking, source: Node, name_nodes: Node) -> Code:
    compute = linking.expression(source)
    classes: list[type] = []
    names: set[str] = set()
    for name in expect_names(name_nodes, "the classes of isinstance"):
        cls = linking.definitions.classes.get(name)
        if cls is not None or name.startswith("exception:"):
            names.add(f"exception:{cls.ancestry[0]}" if isinstance(cls, ExceptionClass) else name)
        elif name in TYPES and TYPES_SINCE.get(name, version.PYTHON_WORKFLOWS).is_in(linking.definitions.language):
            classes += TYPES[name]
        else:
            raise InvalidProgram(f"isinstance does not know the class {name}")
    linking.cost += 3 + len(classes)
    built_in, named = tuple(classes), frozenset(names)
    return lambda frame: is_instance(frame.runtime, compute(frame), built_in, named)
