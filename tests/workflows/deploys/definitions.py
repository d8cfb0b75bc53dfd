"""Random type definitions, as trees that can be edited and written as Python.

A name carries its meaning: `C3`, `f4` and `M5` are a class, a field and an enum member with those numbers. A rename
adds a suffix such as `_x`, and keeps the number. `meanings.py` therefore compares values without asking a codec.
"""

from dataclasses import dataclass, field
from itertools import count
from random import Random

IMPORTS = """\
from collections import Counter, OrderedDict, deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, Flag, IntEnum, IntFlag, StrEnum, auto
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, NotRequired, TypeVar, Union
from uuid import UUID

import attrs
import msgspec
import pydantic
from typing_extensions import TypeAliasType, TypedDict

from konik.sdk import Event, Failure, Request, WorkflowEvent, ask, interrupt, struct, task, workflow

V = TypeVar("V")
"""

SCALARS = {
    "int": ["0", "1", "7", "-3", "90"],
    "float": ["0.5", "2.0", "-7.25"],
    "bool": ["True", "False"],
    "str": ["'a'", "'1'", "'2.5'", "'YWJj'", "'2026-03-01'", "'00000000-0000-0000-0000-000000000007'"],
    "bytes": ["b'abcd'", "b'YWJj'", "b'\\xff\\x00'"],
    "Decimal": ["Decimal('1.50')", "Decimal('7')"],
    "UUID": ["UUID(int=7)", "UUID(int=2**100)"],
    "date": ["date(2026, 3, 1)"],
    "time": ["time(8, 30)"],
    "datetime": ["datetime(2026, 3, 1, 8, 30, tzinfo=UTC)"],
    "timedelta": ["timedelta(seconds=90)", "timedelta(days=2, milliseconds=500)"],
}
ARRAYS = ("list", "set", "frozenset", "vartuple", "deque")
LIBRARIES = ("dataclass", "pydantic", "attrs", "msgspec", "NamedTuple", "TypedDict", "struct")
ENUM_BASES = ("Enum", "Enum", "IntEnum", "StrEnum", "str, Enum", "Flag", "IntFlag")


class Node:
    parts = ()

    def definition(self):
        """The statement that must precede its annotation, if any."""
        return ""


@dataclass
class Scalar(Node):
    name: str

    def annotation(self):
        return self.name

    def value(self, random):
        return {"None": "None", "Any": "'any'"}.get(self.name) or random.choice(SCALARS[self.name])


@dataclass
class Bounded(Node):
    """An int with a constraint, which pydantic and msgspec check."""

    limit: int
    keyword: str = "le"

    def annotation(self):
        bound = f"{self.keyword}={self.limit}"
        return f"Annotated[int, pydantic.Field({bound}), msgspec.Meta({bound})]"

    def value(self, random):
        return str(random.choice([0, self.limit]))


@dataclass
class Choice(Node):
    values: list

    def annotation(self):
        return f"Literal[{', '.join(map(repr, self.values))}]"

    def value(self, random):
        return repr(random.choice(self.values))


@dataclass
class Member:
    name: str
    value: str
    """Its source, such as `auto()`."""


@dataclass
class Enumeration(Node):
    name: str
    base: str
    members: list

    def annotation(self):
        return self.name

    def definition(self):
        return f"class {self.name}({self.base}):\n" + "".join(f"    {m.name} = {m.value}\n" for m in self.members)

    def value(self, random):
        chosen = random.choices(self.members, k=2 if "Flag" in self.base else 1)
        return " | ".join(f"{self.name}.{each.name}" for each in chosen)


@dataclass
class Collection(Node):
    kind: str
    parts: list = field(default_factory=list)

    def annotation(self):
        parts = ", ".join(each.annotation() for each in self.parts)
        return f"tuple[{parts}, ...]" if self.kind == "vartuple" else f"{self.kind}[{parts}]"

    def value(self, random):
        if self.kind == "tuple":
            return f"({''.join(each.value(random) + ', ' for each in self.parts)})"
        rows = [[each.value(random) for each in self.parts] for _ in range(random.randint(1, 2))]
        items = ", ".join(f"({', '.join(row)})" for row in rows)
        return f"{self.kind.removeprefix('var')}([{items}])"


@dataclass
class Alternatives(Node):
    parts: list = field(default_factory=list)

    def annotation(self):
        return f"Union[{', '.join(each.annotation() for each in self.parts)}]"

    def value(self, random):
        return random.choice(self.parts).value(random)


@dataclass
class Alias(Node):
    name: str
    style: str
    parts: list = field(default_factory=list)

    def annotation(self):
        inner = self.parts[0].annotation()
        return {"Annotated": f"Annotated[{inner}, 'a note']", "Generic": f"{self.name}[{inner}]"}.get(
            self.style, self.name
        )

    def definition(self):
        if self.style == "Generic":
            return f"@dataclass\nclass {self.name}(Generic[V]):\n    f0: V\n"
        named = f"{self.name} = {self.style}({self.name!r}, {self.parts[0].annotation()})\n"
        return "" if self.style == "Annotated" else named

    def value(self, random):
        inner = self.parts[0].value(random)
        return f"{self.name}({inner})" if self.style == "Generic" else inner


@dataclass
class Field(Node):
    name: str
    default: int | None
    """The seed of its default."""
    parts: list = field(default_factory=list)
    key: str | None = None
    """Its alias in a pydantic or msgspec class."""

    def line(self, library):
        (kind,) = self.parts
        if library == "TypedDict":
            return f"{self.name}: " + ("{}" if self.default is None else "NotRequired[{}]").format(kind.annotation())
        options = {}
        if self.default is not None:
            default = kind.value(Random(self.default))
            if library in ("NamedTuple", "parameters"):
                return f"{self.name}: {kind.annotation()} = {default}"
            is_constant = isinstance(kind, Scalar | Choice | Enumeration | Bounded)
            options = {"default": default} if is_constant else {"default_factory": f"lambda: {default}"}
        if self.key and library in ("pydantic", "msgspec"):
            options["alias" if library == "pydantic" else "name"] = repr(self.key)
        call = {"pydantic": "pydantic.Field", "attrs": "attrs.field", "msgspec": "msgspec.field"}.get(library, "field")
        arguments = ", ".join(f"{name}={value}" for name, value in options.items())
        arguments = arguments.replace("default_factory", "factory") if library == "attrs" else arguments
        return f"{self.name}: {kind.annotation()}" + (f" = {call}({arguments})" if options else "")


_HEADERS = {
    "dataclass": "@dataclass(kw_only=True)\nclass {}:",
    "struct": "@struct\n@dataclass(kw_only=True)\nclass {}:",
    "pydantic": "class {}(pydantic.BaseModel):",
    "attrs": "@attrs.define(kw_only=True)\nclass {}:",
    "msgspec": "class {}(msgspec.Struct, kw_only=True):",
    "NamedTuple": "class {}(NamedTuple):",
    "TypedDict": "class {}(TypedDict):",
}


@dataclass
class Record(Node):
    name: str
    library: str
    parts: list = field(default_factory=list)

    def annotation(self):
        return self.name

    def definition(self):
        lines = "".join(f"    {each.line(self.library)}\n" for each in self.parts)
        return f"{_HEADERS[self.library].format(self.name)}\n{lines}"

    def value(self, random):
        is_aliased = self.library == "pydantic"
        given = (f"{is_aliased and each.key or each.name}={each.parts[0].value(random)}" for each in self.parts)
        return f"{self.name}({', '.join(given)})"


def descendants(node, above=()):
    """Yields each node with its ancestors, parts first."""
    for part in node.parts:
        yield from descendants(part, (*above, node))
    yield node, above


def source(root):
    """The definitions, and the type as `T`."""
    definitions = dict.fromkeys(node.definition() for node, _ in descendants(root))
    return "\n".join([IMPORTS, *definitions, f"T = {root.annotation()}\n"])


class Author:
    """Makes random types, whose names all have different numbers."""

    def __init__(self, random):
        self.random, self._numbers = random, count(1)

    def name(self, letter):
        return f"{letter}{next(self._numbers)}"

    def any(self, depth):
        if depth <= 0:
            return self.leaf()
        return self.random.choice([self.record] * 4 + [self.collection] * 2 + [self.union, self.alias, self.any])(
            depth - 1
        )

    def leaf(self):
        kind = self.random.choice(["scalar"] * 5 + ["enum"] * 4 + ["literal", "bounded"])
        if kind == "literal":
            return Choice(self.random.choice([["a", "b"], [1, 2], ["1", "c"]])[:])
        return {"scalar": self.scalar, "enum": self.enum, "bounded": lambda: Bounded(10)}[kind]()

    def scalar(self):
        return Scalar(self.random.choice([*SCALARS, "int", "int", "str"]))

    def enum(self):
        base = self.random.choice(ENUM_BASES)
        styles = {"Enum": ["auto", "int", "str", "Decimal"], "IntEnum": ["auto", "int"], "str, Enum": ["str"]}
        style = self.random.choice(styles.get(base, ["auto"]))
        return Enumeration(self.name("C"), base, [self.member(style) for _ in range(self.random.randint(2, 3))])

    def member(self, style):
        name = self.name("M")
        values = {"auto": "auto()", "int": name[1:], "str": repr(name.lower()), "Decimal": f"Decimal('{name[1:]}.5')"}
        return Member(name, values[style])

    def collection(self, depth):
        kind = self.random.choice([*ARRAYS, "list", "tuple", "dict", "dict", "OrderedDict"])
        if kind in ("dict", "OrderedDict"):
            return Collection(kind, [self.random.choice([Scalar("str"), self.leaf()]), self.any(depth)])
        if kind == "tuple":
            return Collection(kind, [self.any(depth), self.leaf()])
        return Collection(kind, [self.leaf() if "set" in kind else self.any(depth)])

    def union(self, depth):
        return self.random.choice(
            [
                lambda: Alternatives([self.any(depth), Scalar("None")]),
                lambda: Alternatives([self.record(depth), self.record(depth)]),
                lambda: Collection("list", [Alternatives([self.any(depth), self.leaf()])]),
            ]
        )()

    def alias(self, depth):
        style = self.random.choice(["NewType", "TypeAliasType", "Annotated", "Generic"])
        return Alias(self.name("C"), style, [self.scalar() if style == "NewType" else self.any(depth)])

    def record(self, depth, library=None):
        library = library or self.random.choice(LIBRARIES)
        size = self.random.randint(1, 3)
        required = self.random.randint(0, size)
        # Neighbours of one type are what makes a reordering silent.
        shared = self.scalar() if self.random.random() < 0.4 else None
        kinds = [Scalar(shared.name) if shared else self.any(0 if library == "struct" else depth) for _ in range(size)]
        return Record(self.name("C"), library, [self.field(kind, at >= required) for at, kind in enumerate(kinds)])

    def field(self, kind, has_default):
        name = self.name("f")
        key = f"key{name[1:]}" if self.random.random() < 0.2 else None
        return Field(name, self.random.randrange(1000) if has_default else None, [kind], key)
