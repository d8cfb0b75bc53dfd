"""Every option of the record libraries, and the operations whose result it changes in a way that runs do not follow.

A run gives all classes the plain behaviour of their library. `OPTIONS` accepts an option if it changes no result, if
the compiler implements it, or if `sdk/values/records.py` reads it. Any other one is a `Difference` for some operations.
An option that the table does not have, such as one of a newer release of its library, is one for all operations.
"""

import dataclasses
import enum
import inspect
import sys
import types
import typing
from collections.abc import Callable, Iterator, Mapping
from decimal import Decimal
from typing import Any, NamedTuple

from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translation.uses import COMPARISON, Operation, classes_in
from konik.sdk.compiler.types import is_immutable
from konik.sdk.values import schema
from konik.sdk.values.annotations import constraints_of, unportable_constraints
from konik.sdk.values.codec.libraries import changes_format
from konik.sdk.values.own_members import is_by_user, own_members
from konik.sdk.values.records import MISSING, Field, hints_of, is_record, library_of, record_of

NONE, ALL = Operation(0), ~Operation.IDENTITY
BUILDING = Operation.CONSTRUCTION | Operation.REPLACEMENT
COPYING = Operation.COPY | Operation.DEEP_COPY
DUMPING = Operation.DUMP | Operation.JSON_DUMP

POST_INIT = ("__post_init__", "__attrs_post_init__")


class Difference(NamedTuple):
    operations: Operation
    cause: str
    """Completes the sentence "a workflow does not follow …"."""


class Setting(NamedTuple):
    """The value of an option in one class."""

    kind: type
    field: Field | None
    value: Any


class Rule(NamedTuple):
    operations: Operation
    applies: Callable[[Setting], object] = lambda setting: setting.value


def _accepted(names: str) -> dict[str, Rule]:
    return dict.fromkeys(names.split(), Rule(NONE))


def _special(names: str) -> frozenset[str]:
    return frozenset(f"__{name}__" for name in names.split())


def _with_field_of(*classes: type) -> Callable[[Setting], bool]:
    return lambda setting: bool(setting.value) and any(issubclass(each, classes) for each in _inside(setting.kind))


def _inside(kind: type) -> list[type]:
    return [each for each in classes_in(kind, Operation.DUMP) if each is not kind]


def _hashes_otherwise(setting: Setting) -> bool:
    """A run hashes the fields that it compares. One more makes no difference, unless it cannot be hashed."""
    assert setting.field is not None
    if setting.value in (None, setting.field.is_compared) or not record_of(setting.kind).has_eq:
        return False
    return bool(setting.value) or not is_immutable(setting.field.type)


def _is_not_ordered(setting: Setting) -> bool:
    assert setting.field is not None
    return not setting.value and setting.field.is_compared and record_of(setting.kind).has_order


def _beside_post_init(setting: Setting) -> bool:
    """A run calls that hook in place of the constructor. Without one, it knows that it cannot build the class."""
    return bool(setting.value) and any(hasattr(setting.kind, name) for name in POST_INIT)


def _formats_untyped(setting: Setting) -> bool:
    """pydantic writes a field that has the type itself. The value of an untyped field has it only in a run."""
    return setting.value not in ("utf8", "iso8601") and object in _inside(setting.kind)


def _encodes_subclass(setting: Setting) -> bool:
    return any(base in (setting.value or ()) for each in _inside(setting.kind) for base in each.__mro__[1:])


def _revalidates_dataclass(setting: Setting) -> bool:
    """A plain dataclass takes the setting from the model that holds it."""
    plain = (each for each in _inside(setting.kind) if dataclasses.is_dataclass(each) and not config_of(each))
    return setting.value != "never" and any(plain)


def _beside_eq(setting: Setting) -> bool:
    return bool(setting.value) and record_of(setting.kind).has_eq


def _is_zero(setting: Setting) -> bool:
    return bool(setting.value == 0)


def _decodes_bytes(setting: Setting) -> bool:
    return setting.value != "utf8" and bytes in _inside(setting.kind)


OPTIONS: dict[str, dict[str, Rule]] = {
    # `_method_differences` checks the methods that the options of a class generate.
    "dataclass": _accepted("init repr eq order unsafe_hash frozen match_args kw_only slots weakref_slot"),
    "dataclass field": {
        **_accepted("name type default default_factory init repr compare kw_only metadata doc"),
        "hash": Rule(Operation.HASH, _hashes_otherwise),
    },
    "attrs": _accepted("""
        these repr_ns repr cmp hash unsafe_hash init slots frozen weakref_slot str auto_attribs kw_only force_kw_only
        cache_hash auto_exc eq order auto_detect collect_by_mro getstate_setstate on_setattr field_transformer
        match_args
    """),
    "attrs field": {
        **_accepted("name type default repr eq init kw_only metadata inherited on_setattr alias alias_is_default"),
        "eq_key": Rule(COMPARISON, _beside_eq),
        "order": Rule(Operation.ORDER, _is_not_ordered),
        "order_key": Rule(Operation.ORDER),
        "hash": Rule(Operation.HASH, _hashes_otherwise),
        **dict.fromkeys(("validator", "converter"), Rule(Operation.REPLACEMENT, _beside_post_init)),
    },
    "msgspec": {
        **_accepted("frozen eq order array_like gc omit_defaults forbid_unknown_fields weakref dict cache_hash"),
        **_accepted("tag tag_field"),
        "repr_omit_defaults": Rule(Operation.TEXT),
    },
    "pydantic": {
        # These concern schemas, the wording of errors, or values that only pydantic reads.
        **_accepted("""
            title model_title_generator field_title_generator json_schema_extra json_schema_mode_override
            json_schema_serialization_defaults_required use_attribute_docstrings loc_by_alias hide_input_in_errors
            validation_error_cause protected_namespaces ignored_types defer_build plugin_settings schema_generator
            cache_strings regex_engine validate_return url_preserve_empty_path arbitrary_types_allowed val_temporal_unit
        """),
        # These are implemented, or make the class one that has validators or a serializer.
        **_accepted("""
            extra frozen strict alias_generator populate_by_name validate_by_name validate_by_alias serialize_by_alias
            from_attributes validate_assignment validate_default coerce_numbers_to_str str_to_lower str_to_upper
            str_strip_whitespace str_min_length ser_json_inf_nan polymorphic_serialization
        """),
        "str_max_length": Rule(Operation.CONSTRUCTION, _is_zero),
        "allow_inf_nan": Rule(Operation.CONSTRUCTION, _with_field_of(Decimal)),
        "use_enum_values": Rule(Operation.CONSTRUCTION, _with_field_of(enum.Flag)),
        "val_json_bytes": Rule(Operation.CONSTRUCTION, _decodes_bytes),
        "revalidate_instances": Rule(Operation.CONSTRUCTION, _revalidates_dataclass),
        "json_encoders": Rule(Operation.JSON_DUMP, _encodes_subclass),
        **dict.fromkeys(
            ("ser_json_bytes", "ser_json_timedelta", "ser_json_temporal"), Rule(Operation.JSON_DUMP, _formats_untyped)
        ),
    },
    "pydantic field": {
        **_accepted("""
            annotation metadata default default_factory validate_default alias alias_priority validation_alias
            serialization_alias title field_title_generator description examples json_schema_extra deprecated
            discriminator frozen repr init init_var kw_only
        """),
        **dict.fromkeys(("exclude", "exclude_if"), Rule(DUMPING)),
    },
    "pydantic decorator": {
        **_accepted("validators field_validators root_validators model_validators"),
        **dict.fromkeys(("field_serializers", "model_serializers", "computed_fields"), Rule(DUMPING)),
    },
}

OPERATORS = _special("""
    eq ne lt le gt ge hash bool len iter reversed contains getitem setitem delitem getattr getattribute setattr format
    add sub mul truediv floordiv mod pow neg pos abs invert and or xor radd rsub rmul rtruediv iadd isub imul
    int float index round copy deepcopy
""")
"""The evaluator calls none of these. Unless the compiler has made the call explicit, the run fails and names it."""

FURTHER_OPERATORS = _special("""
    rfloordiv rmod rpow rand ror rxor lshift rshift rlshift rrshift divmod rdivmod itruediv ifloordiv imod ipow iand ior
    ixor ilshift irshift floor ceil trunc bytes buffer next
""")
"""Like `OPERATORS`. A run refuses these operations for a class that lists any operator, so only others list them."""

_NEVER_CALLED = _special("""
    call delattr dir sizeof getformat alloc release_buffer matmul rmatmul imatmul complex replace length_hint
    missing class_getitem init_subclass subclasshook pretty rich_repr get_pydantic_json_schema
    pydantic_init_subclass pydantic_on_complete
""")
SPECIAL_METHODS: dict[str, Operation] = {
    **dict.fromkeys(("__new__", "__getattribute__"), BUILDING),
    **dict.fromkeys(("__reduce__", "__reduce_ex__", "__getstate__", "__setstate__"), COPYING),
    **dict.fromkeys(("__getnewargs__", "__getnewargs_ex__"), COPYING),
    **dict.fromkeys(("__repr_args__", "__repr_name__", "__repr_str__", "__repr_recursion__"), Operation.TEXT),
    "__get_pydantic_core_schema__": DUMPING,
    # The compiler runs these, or refuses to build the class.
    **dict.fromkeys(("__init__", "__attrs_pre_init__", "__repr__", "__str__", *POST_INIT), NONE),
    # Only the definition of a class, or an operation that workflows do not have, calls these.
    **dict.fromkeys(_NEVER_CALLED, NONE),
}
"""What else a class can define. No library or syntax calls a special method that is in none of the three tables."""


def differences(kind: type) -> list[Difference]:
    """Where Python treats the instances of a record class otherwise than a run does."""
    found = [*_option_differences(kind), *_method_differences(kind), *_annotation_differences(kind)]
    return [each for each in found if each.operations]


def plain_differences(kind: type) -> Iterator[Difference]:
    """Like `differences`, for a plain class."""
    members = dict(own_members(kind))
    for name, operations in SPECIAL_METHODS.items():
        if name in members and operations & COPYING:
            yield Difference(COPYING, f"the {name} of {kind.__name__}")
    if not inspect.isfunction(members.get("__repr__")):
        yield Difference(Operation.TEXT, "the default __repr__, which shows an address in memory")
    if kind.__hash__ is None:
        yield Difference(Operation.HASH, f"the __hash__ of {kind.__name__}")


def config_of(kind: Any) -> Mapping[str, Any]:
    """The settings of a pydantic model or dataclass."""
    return kind.model_config if library_of(kind) == "pydantic" else getattr(kind, "__pydantic_config__", {})


def pydantic_fields(kind: Any) -> Mapping[str, Any]:
    return kind.model_fields if library_of(kind) == "pydantic" else getattr(kind, "__pydantic_fields__", {})


def options_in(holder: object) -> dict[str, Any]:
    """The public data attributes of an object in which a library keeps options."""
    if dataclasses.is_dataclass(holder):
        return {each.name: getattr(holder, each.name) for each in dataclasses.fields(holder)}
    descriptors = (types.MemberDescriptorType, types.GetSetDescriptorType)
    names = [name for name, each in vars(type(holder)).items() if isinstance(each, descriptors) and name[0] != "_"]
    return {name: getattr(holder, name, None) for name in names}


def _options(kind: Any) -> Iterator[tuple[str, str | None, Mapping[str, Any]]]:
    """The table, the field and the values of each group of options."""
    library = library_of(kind)
    if library == "dataclasses":
        yield "dataclass", None, options_in(kind.__dataclass_params__)
        yield from (("dataclass field", each.name, options_in(each)) for each in dataclasses.fields(kind))
    elif library == "attrs":
        yield from (("attrs field", each.name, options_in(each)) for each in kind.__attrs_attrs__)
    elif library == "msgspec":
        yield "msgspec", None, options_in(kind.__struct_config__)
    if config := config_of(kind):
        known = sys.modules["pydantic"].ConfigDict.__annotations__  # It ignores the keys of other libraries.
        yield "pydantic", None, {name: value for name, value in config.items() if name in known}
    if hasattr(kind, "__pydantic_decorators__"):
        yield "pydantic decorator", None, options_in(kind.__pydantic_decorators__)
        yield from (("pydantic field", name, options_in(each)) for name, each in pydantic_fields(kind).items())


def _option_differences(kind: type) -> Iterator[Difference]:
    fields = record_of(kind).fields
    for table, name, options in _options(kind):
        for option, value in options.items():
            rule = OPTIONS[table].get(option, Rule(ALL))
            if rule.operations and rule.applies(Setting(kind, fields.get(name or ""), value)):
                subject = kind.__name__ if name is None else f"{kind.__name__}.{name}"
                yield Difference(rule.operations, f"the option `{option.removesuffix('_key')}` of {subject}")


def owner_of(kind: type, name: str) -> type:
    """The class that defines an attribute, which `object` has."""
    return next(each for each in kind.__mro__ if name in vars(each))


def metaclass_method(kind: type, name: str) -> Any:
    """A special method that the user's metaclass gives the class, or None."""
    return dict(own_members(type(kind))).get(name)


def _method_differences(kind: Any) -> Iterator[Difference]:
    members, library, record = dict(own_members(kind)), library_of(kind), record_of(kind)
    causes = {name: operations for name, operations in SPECIAL_METHODS.items() if name in members}
    if library == "pydantic":  # It copies a model itself.
        causes = {name: each & ~COPYING for name, each in causes.items()}
        causes |= {name: ALL for name in members.keys() & {"__get_pydantic_core_schema__"}}
    if library in ("dataclasses", "attrs"):
        causes |= {name: BUILDING for name in members.keys() & {"__setattr__"}}
        yield from _inherited(kind)
    if _beside_post_init(Setting(kind, None, True)):
        causes |= {name: Operation.REPLACEMENT for name in members.keys() & {"__init__", "__attrs_pre_init__"}}
    if library == "dataclasses" and hasattr(kind, "__pydantic_validator__"):
        causes["validation"] = Operation.REPLACEMENT
    causes |= {name: operations for name, operations in _BORROWED.items() if _is_borrowed(kind, name)}
    # A run can hash a record that is frozen or compares by identity, and hashes its fields if it compares them.
    is_hashed = record.is_frozen or not record.has_eq
    if (is_hashed and kind.__hash__ is None) or (record.has_eq and kind.__hash__ is object.__hash__):
        causes["__hash__"] = Operation.HASH
    yield from (Difference(operations, f"the {name} of {kind.__name__}") for name, operations in causes.items())
    if inspect.isabstract(kind):
        yield Difference(Operation.CONSTRUCTION, f"the abstract methods of {kind.__name__}")
    if metaclass_method(kind, "__call__") is not None:
        yield Difference(BUILDING, f"the __call__ of {type(kind).__name__}")
    for base in kind.__mro__:
        # A NamedTuple is the one kind of record whose built-in base class a run knows.
        if base in (str, bytes, int, float, list, dict, set, frozenset) or base is tuple and library != "namedtuple":
            yield Difference(ALL, f"the base class {base.__name__} of {kind.__name__}")
    for name in record.fields if library in ("dataclasses", "attrs") else ():
        member = inspect.getattr_static(kind, name, None)
        # With `slots=True`, every field has a descriptor, which only stores the value.
        if hasattr(member, "__set__") and not inspect.ismemberdescriptor(member):
            yield Difference(BUILDING | Operation.ASSIGNMENT, f"the descriptor {kind.__name__}.{name}")
    for name, private in getattr(kind, "__private_attributes__", {}).items():
        if private.default_factory and not schema.has_constant_default(
            Field(name, name, name, Any, MISSING, private.default_factory)
        ):
            yield Difference(COMPARISON, f"the private attribute {kind.__name__}.{name}")


_BORROWED = {
    **dict.fromkeys(("__eq__", "__ne__"), COMPARISON),
    **dict.fromkeys(("__lt__", "__le__", "__gt__", "__ge__"), Operation.ORDER),
    **dict.fromkeys(("__repr__", "__str__", "__format__"), Operation.TEXT),
}


def _is_borrowed(kind: type, name: str) -> bool:
    """Whether the class assigns a method of something else, as in `__eq__ = object.__eq__`."""
    owner = owner_of(kind, name)
    member = vars(owner)[name]
    # For a record that compares by identity, `object.__eq__` is what a run does anyway.
    if not is_by_user(owner) or (member is vars(object)[name] and name == "__eq__" and not record_of(kind).has_eq):
        return False
    return not inspect.isfunction(member) or (name not in dict(own_members(kind)) and member.__name__ != name)


def _inherited(kind: Any) -> Iterator[Difference]:
    """The methods that a base class has generated for its own fields, because the class has turned them off."""
    record, members = record_of(kind), dict(own_members(kind))
    declaring = owner_of(kind, "__attrs_attrs__" if library_of(kind) == "attrs" else "__dataclass_fields__")

    def compared(base: type) -> list[str] | None:
        fields = record_of(base).fields.values() if is_record(base) else None
        return None if fields is None else [each.name for each in fields if each.is_compared]

    for name, is_expected in (("__eq__", record.has_eq), ("__lt__", record.has_order)):
        owner = owner_of(kind, name)
        # An inherited method is harmless if the class should have one and its base compares the same fields.
        if name not in members and owner is not object and not (is_expected and compared(owner) == compared(kind)):
            yield Difference(_BORROWED[name], f"the {name} that {kind.__name__} inherits from {owner.__name__}")
    if "__init__" not in members and (owner := owner_of(kind, "__init__")) is not declaring:
        yield Difference(BUILDING, f"the __init__ that {kind.__name__} inherits from {owner.__name__}")
    for name in POST_INIT:
        if hasattr(kind, name) and not hasattr(declaring, name):
            yield Difference(BUILDING, f"the __init__ of {declaring.__name__}, which does not call {name}")
    is_generated = "__init__" not in members and kind.__init__ is not object.__init__
    for name in init_vars(kind) if is_generated and not hasattr(kind, "__pydantic_validator__") else ():
        yield Difference(Operation.REPLACEMENT, f"the InitVar {kind.__name__}.{name}")


def init_vars(kind: type) -> list[str]:
    """Names the arguments of the constructor that are no fields."""
    arguments = {each.argument for each in record_of(kind).fields.values() if each.is_given}
    return sorted(signature_of(kind).parameters.keys() - arguments)


def _annotation_differences(kind: Any) -> Iterator[Difference]:
    """pydantic also applies the metadata inside other classes that a model holds."""
    is_validated = hasattr(kind, "__pydantic_validator__")
    for name, field in record_of(kind).fields.items():
        subject = f"{kind.__name__}.{name}"
        for hidden in _hidden_constraints(field.type, ()) if is_validated else ():
            yield Difference(Operation.CONSTRUCTION, f"the constraint {hidden} inside {subject}")
        if library_of(kind) != "pydantic" and any(map(_changes_dump, _metadata(field.type))):
            yield Difference(DUMPING, f"the serializer of {subject}")


def _metadata(annotation: Any) -> Iterator[object]:
    yield from getattr(annotation, "__metadata__", ())
    for argument in typing.get_args(annotation):
        yield from _metadata(argument)


def _changes_dump(note: object) -> bool:
    return changes_format(note) or any(getattr(note, option, None) for option in ("exclude", "exclude_if"))


def _hidden_constraints(annotation: Any, enclosing: tuple[Any, ...]) -> Iterator[str]:
    kind = typing.get_origin(annotation) or annotation
    inner: list[Any] = []
    if isinstance(kind, typing.NewType):
        inner = [kind.__supertype__]
    elif isinstance(kind, type) and kind not in enclosing:
        if library_of(kind) == "namedtuple":  # Its entry in the class table has no constraints.
            inner = list(hints_of(kind).values())
            yield from constraints_of(note for each in inner for note in _metadata(each))
        elif hasattr(kind, "__required_keys__"):
            inner = list(hints_of(kind).values())
    for each in inner:
        yield from unportable_constraints(each)
    for each in (*inner, *typing.get_args(annotation)):
        yield from _hidden_constraints(each, (*enclosing, kind))
