"""The class table of a module: records, enums and exceptions."""

from dataclasses import dataclass, field
from typing import Any, Final, TypeAlias

from konik.api.programs import enum_tags
from konik.api.programs.special_methods import UNRELATED_TO_ITEMS
from konik.statemachine import version
from konik.statemachine.programs.documents import expect, expect_name, expect_names
from konik.statemachine.programs.errors import InvalidProgram, unsupported
from konik.statemachine.programs.objects import Value

FIELDS_MAX: Final = 500
ANCESTORS_MAX: Final = 32
LIBRARIES: Final = ("dataclass", "pydantic", "attrs", "msgspec", "namedtuple")
PLAIN: Final = "plain"
"""Stands for the library of a class that has none. Its instances cannot be sent."""

_HOOKS: Final = {
    "guarded": "__setattr__",
    "validator": "__post_init__",
    "missing_hook": "_missing_",
    "dump_hook": "model_dump",
}
"""The keys by which a class says that it runs code of its own, and the method that each stands for."""
_NOT_OPERATORS: Final = frozenset((*_HOOKS.values(), "__init__", "__str__", "__repr__", "__format__"))


@dataclass(slots=True, frozen=True)
class Field:
    name: str
    type: Any
    repr: bool
    compare: bool
    entry: dict[str, Any]
    """The field's JSON, unchecked beyond the attributes above. The codec reads its own keys here."""


@dataclass(slots=True, eq=False)
class UserClass:
    """A class of the table. It is also the value of `type(x)` and of an enum's name."""

    id: str
    name: str
    bases: tuple[str, ...]
    methods: dict[str, str]
    properties: dict[str, str]
    unsupported: frozenset[str]
    """The methods that the class defines and programs cannot run."""
    entry: dict[str, Any]
    """The class's JSON, unchecked beyond the other attributes. The codec reads its own keys here."""
    own_operator: str | None = field(init=False)
    has_plain_items: bool = field(init=False)
    """Whether none of its own operators concerns the length or the items of a value."""

    def __post_init__(self) -> None:
        operators = {name for name in self.unsupported - _NOT_OPERATORS if name[:2] == "__"}
        self.own_operator = min(operators, default=None)
        self.has_plain_items = operators <= UNRELATED_TO_ITEMS

    def refuse(self, *special_methods: str) -> None:
        """Raises Unsupported if the class has its own version of one of these methods."""
        for name in special_methods:
            if name in self.unsupported:
                raise unsupported(f"{self.name}.{name}")

    def refuse_operators(self) -> None:
        """Raises Unsupported if the class defines any operator of its own."""
        if self.own_operator is not None:
            self.refuse(self.own_operator)


@dataclass(slots=True, eq=False)
class RecordClass(UserClass):
    library: str
    frozen: bool
    eq: bool
    order: bool
    fields: dict[str, Field]


@dataclass(slots=True, eq=False)
class EnumClass(UserClass):
    mixin: str | None
    plain_str: bool
    flag: bool
    members: dict[str, EnumMember] = field(default_factory=dict)
    """By name, in the order of definition. An alias maps to the member that it repeats."""
    by_value: dict[str, EnumMember] = field(default_factory=dict)
    """By the value's text, because the host's hashes of numbers can be made to collide."""
    mask: int = 0
    """All bits that the members of a flag class define."""
    digest: str = ""
    """Tells it from another enum with its name."""

    def canonical(self) -> list[EnumMember]:
        """Returns the members that iteration yields: no aliases, and of flags only the single bits."""
        return [each for each in self.by_value.values() if not self.flag or each.value.bit_count() == 1]

    def find(self, value: Value) -> EnumMember | None:
        """Returns the member with this scalar value, or the combination of flags."""
        if value is not None and type(value) not in (str, int, float, bool):
            return None
        member = self.by_value.get(_value_text(value))
        # An int is a combination of flags only if it has no bit outside the declared members.
        if member is None and self.flag and type(value) is int and value >= 0 and not value & ~self.mask:
            return EnumMember(self, None, value)
        return member


@dataclass(slots=True, eq=False)
class ExceptionClass(UserClass):
    ancestry: tuple[str, ...]
    """Bare class names in method resolution order, its own first."""
    failure: str | None
    content: Any


@dataclass(slots=True, frozen=True, eq=False)
class EnumMember:
    """A member of an enum. A combination of flags has no name and is not unique, so compare `cls` and `value`."""

    cls: EnumClass
    name: str | None
    value: Value


Classes: TypeAlias = dict[str, UserClass]


ISO_CALENDAR_DATE: Final = RecordClass(
    *("datetime.IsoCalendarDate", "datetime.IsoCalendarDate", (), {}, {}, frozenset(), {}),
    library="namedtuple",
    frozen=True,
    eq=True,
    order=True,
    fields={name: Field(name, "int", True, True, {}) for name in ("year", "week", "weekday")},
)
"""The class of `date.isocalendar()`, which every module has."""


def _value_text(value: Value) -> str:
    if type(value) is str:
        return "'" + value
    # True, 1 and 1.0 are equal in Python, so they must find the same member.
    return str(int(value) if type(value) is bool or (type(value) is float and value.is_integer()) else value)


def link_classes(table: Any, language: int = version.KNOWN) -> Classes:
    libraries = (*LIBRARIES, PLAIN) if version.PLAIN_CLASSES.is_in(language) else LIBRARIES
    entries = expect(dict, table, "classes")
    return {expect_name(key): _link_class(key, entry, libraries) for key, entry in entries.items()}


def _link_class(class_id: str, entry: Any, libraries: tuple[str, ...]) -> UserClass:
    kind = expect(dict, entry, f"class {class_id}").get("kind")
    common = (
        class_id,
        expect_name(entry.get("name"), f"the name of class {class_id}"),
        expect_names(entry.get("bases", []), f"the bases of class {class_id}", ANCESTORS_MAX),
        _function_ids(entry.get("methods", {})),
        _function_ids(entry.get("properties", {})),
        _special_methods(class_id, entry),
        entry,
    )
    if kind == "record":
        if entry.get("library") not in libraries:
            raise InvalidProgram(f"the library of class {class_id} must be one of {', '.join(libraries)}")
        options = option(entry, "frozen", False), option(entry, "eq", True), option(entry, "order", False)
        return RecordClass(*common, entry["library"], *options, _fields(class_id, entry.get("fields")))
    if kind == "enum":
        if entry.get("mixin") not in (None, "str", "int"):
            raise InvalidProgram(f"the mixin of class {class_id} must be str, int or null")
        cls = EnumClass(*common, entry.get("mixin"), option(entry, "plain_str", False), option(entry, "flag", False))
        _add_members(cls, entry.get("members"))
        cls.digest = enum_tags.digest_of(entry["members"])
        return cls
    if kind == "exception":
        mro = expect_names(entry.get("mro"), f"the mro of class {class_id}", ANCESTORS_MAX)
        if not mro:
            raise InvalidProgram(f"the mro of class {class_id} is empty")
        failure = None if entry.get("failure") is None else expect_name(entry["failure"], "a failure's name")
        return ExceptionClass(*common, mro, failure, entry.get("content"))
    raise InvalidProgram(f"the kind of class {class_id} must be record, enum or exception")


def _special_methods(class_id: str, entry: dict[str, Any]) -> frozenset[str]:
    names = expect_names(entry.get("unsupported", []), f"the special methods of class {class_id}", 100)
    return frozenset([*names, *(method for key, method in _HOOKS.items() if entry.get(key))])


def option(entry: dict[str, Any], name: str, default: bool = False) -> bool:
    return expect(bool, entry.get(name, default), f"the option {name}")


def _function_ids(node: Any) -> dict[str, str]:
    return {expect_name(name): expect_name(each) for name, each in expect(dict, node, "a table of methods").items()}


def _fields(class_id: str, entries: Any) -> dict[str, Field]:
    if len(expect(list, entries, f"the fields of class {class_id}")) > FIELDS_MAX:
        raise InvalidProgram(f"class {class_id} has more than {FIELDS_MAX} fields")
    fields = {}
    for entry in entries:
        name = expect_name(expect(dict, entry, "a field").get("name"), "the name of a field")
        shown, compared = option(entry, "repr", True), option(entry, "compare", True)
        fields[name] = Field(name, entry.get("type", "any"), shown, compared, entry)
    return fields


def _add_members(cls: EnumClass, members: Any) -> None:
    required = int if cls.flag or cls.mixin == "int" else str if cls.mixin == "str" else None
    if cls.flag and cls.mixin == "str":
        raise InvalidProgram(f"the flag class {cls.id} cannot have the mixin str")
    for name, value in expect(dict, members, f"the members of class {cls.id}").items():
        what = f"the value of {cls.name}.{expect_name(name)}"
        if required is not None:
            expect(required, value, what)
        if type(value) is str:
            expect_name(value, what)
        # NaN is unequal to itself, so no lookup could find such a member.
        elif type(value) in (list, dict) or value != value or (cls.flag and value < 0):
            raise InvalidProgram(f"{what} must be a string, a number, a boolean or null, and not negative in a flag")
        cls.members[name] = cls.by_value.setdefault(_value_text(value), EnumMember(cls, name, value))
        if cls.flag:
            cls.mask |= value
