"""The ordinary edits of a type definition.

Each one changes a node in place, or returns None if it does not apply. Otherwise it returns the directions in which the
manual promises that it is compatible. An edit without a promise may be accepted or refused.
"""

from dataclasses import replace

from tests.workflows.deploys.definitions import (
    ARRAYS,
    LIBRARIES,
    SCALARS,
    Alias,
    Alternatives,
    Bounded,
    Choice,
    Collection,
    Enumeration,
    Field,
    Record,
    Scalar,
    descendants,
)

FORWARD = frozenset({"new code reads old values"})
BACKWARD = frozenset({"old code reads new values"})
BOTH, NEITHER = FORWARD | BACKWARD, frozenset()

EDITS = []


def edit(*kinds):
    """Registers an edit of nodes of these classes. It gets the node, the node's parent, and the `Author`."""

    def register(function):
        EDITS.append((kinds, function))
        return function

    return register


def _replace(node, parent, other):
    parent.parts[[id(each) for each in parent.parts].index(id(node))] = other


def _swap(items, random):
    at = random.randrange(len(items) - 1)
    items[at], items[at + 1] = items[at + 1], items[at]


# Any type

TYPES = (Scalar, Choice, Enumeration, Collection, Record)


@edit(*TYPES)
def make_optional(node, parent, author):
    _replace(node, parent, Alternatives([node, Scalar("None")]))
    return FORWARD


@edit(*TYPES)
def allow_another_type(node, parent, author):
    _replace(node, parent, Alternatives(author.random.sample([node, author.scalar()], 2)))
    return NEITHER


@edit(*TYPES)
def name_the_type(node, parent, author):
    _replace(node, parent, Alias(author.name("C"), author.random.choice(["TypeAliasType", "Annotated"]), [node]))
    return BOTH


@edit(*TYPES)
def drop_the_annotation(node, parent, author):
    _replace(node, parent, Scalar("Any"))
    return NEITHER


@edit(Enumeration, Record)
def rename_the_class(node, parent, author):
    node.name += "_x"
    return BOTH


# Scalars and literals


@edit(Scalar)
def change_the_scalar(node, parent, author):
    related = {"int": "Decimal timedelta bool str", "float": "Decimal timedelta", "date": "datetime str"}
    related |= {"str": "UUID Decimal bytes date", "timedelta": "float", "datetime": "date", "Decimal": "float str"}
    node.name = author.random.choice(related.get(node.name, " ".join(SCALARS)).split())
    return NEITHER


@edit(Scalar)
def switch_int_and_float(node, parent, author):
    if node.name in ("int", "float"):
        node.name = "float" if node.name == "int" else "int"
        return FORWARD if node.name == "float" else BACKWARD


@edit(Scalar)
def add_a_constraint(node, parent, author):
    if node.name == "int":
        _replace(node, parent, Bounded(5, author.random.choice(["le", "multiple_of"])))
        return NEITHER


@edit(Bounded)
def move_the_bound(node, parent, author):
    node.limit = author.random.choice([5, 20])
    return NEITHER if node.keyword != "le" else FORWARD if node.limit == 20 else BACKWARD


@edit(Choice)
def add_a_literal(node, parent, author):
    node.values.insert(author.random.randint(0, len(node.values)), node.values[0] * 3)
    return FORWARD


@edit(Choice)
def remove_a_literal(node, parent, author):
    if len(node.values) > 1:
        node.values.pop()
        return BACKWARD


@edit(Choice, Enumeration)
def use_the_plain_values(node, parent, author):
    _replace(node, parent, Scalar(author.random.choice(["str", "int"])))
    return NEITHER


# Enums


def _style(node):
    value = node.members[0].value
    return "auto" if value == "auto()" else "int" if value.isdigit() else "str" if value[0] == "'" else "Decimal"


def _is_counted(node):
    return _style(node) == "auto" and node.base != "StrEnum"


@edit(Enumeration)
def append_a_member(node, parent, author):
    node.members.append(author.member(_style(node)))
    return FORWARD


@edit(Enumeration)
def insert_a_member(node, parent, author):
    node.members.insert(author.random.randrange(len(node.members)), author.member(_style(node)))
    return NEITHER if _is_counted(node) else FORWARD


@edit(Enumeration)
def remove_a_member(node, parent, author):
    if len(node.members) > 1:
        at = author.random.randrange(len(node.members))
        del node.members[at]
        return NEITHER if _is_counted(node) and at < len(node.members) else BACKWARD


@edit(Enumeration)
def replace_a_member(node, parent, author):
    node.members[author.random.randrange(len(node.members))] = author.member(_style(node))
    return NEITHER


@edit(Enumeration)
def reorder_members(node, parent, author):
    if len(node.members) > 1:
        _swap(node.members, author.random)
        return NEITHER if _is_counted(node) else BOTH


@edit(Enumeration)
def swap_values(node, parent, author):
    one, other = node.members[0], node.members[-1]
    one.value, other.value = other.value, one.value
    return NEITHER


@edit(Enumeration)
def rename_a_member(node, parent, author):
    author.random.choice(node.members).name += "_x"
    return BOTH if _style(node) == "str" else NEITHER


@edit(Enumeration)
def change_the_base(node, parent, author):
    node.base = author.random.choice(["Enum", "StrEnum"] if _style(node) == "str" else ["Enum", "IntEnum", "Flag"])
    return NEITHER


# Collections and unions


@edit(Collection)
def change_the_collection(node, parent, author):
    kinds = ("dict", "OrderedDict") if "dict" in node.kind.lower() else ARRAYS
    node.kind, node.parts = author.random.choice(kinds), node.parts[: 1 if kinds is ARRAYS else 2]
    return NEITHER


@edit(Collection, Alternatives)
def reorder_parts(node, parent, author):
    if len(node.parts) > 1:
        _swap(node.parts, author.random)
        return NEITHER


@edit(Alternatives)
def remove_an_alternative(node, parent, author):
    _replace(node, parent, author.random.choice(node.parts))
    return NEITHER


@edit(Record)
def allow_a_similar_class(node, parent, author):
    twin = Record(author.name("C"), node.library, [replace(each, parts=each.parts[:]) for each in node.parts])
    if author.random.random() < 0.5:
        author.random.choice([node, twin]).parts.append(author.field(author.scalar(), has_default=True))
    _replace(node, parent, Alternatives(author.random.sample([node, twin], 2)))
    return NEITHER


# Records


def _is_positional(node):
    return node.library == "NamedTuple"


def _like_a_neighbour(node, author):
    kind = author.random.choice(node.parts).parts[0]
    return Scalar(kind.name) if isinstance(kind, Scalar) else author.scalar()


@edit(Record)
def append_a_field(node, parent, author):
    node.parts.append(author.field(_like_a_neighbour(node, author), has_default=True))
    return BOTH


@edit(Record)
def append_a_required_field(node, parent, author):
    node.parts.append(author.field(author.scalar(), has_default=False))
    return BACKWARD


@edit(Record)
def insert_a_field(node, parent, author):
    node.parts.insert(author.random.randrange(len(node.parts)), author.field(_like_a_neighbour(node, author), True))
    return NEITHER if _is_positional(node) else BOTH


@edit(Record)
def insert_a_field_and_rename_the_next(node, parent, author):
    last = node.parts[-1]
    last.name, last.default = f"{last.name}_x", last.default or 1
    node.parts.insert(-1, author.field(last.parts[0], has_default=True))
    return NEITHER


@edit(Record)
def remove_a_field(node, parent, author):
    if len(node.parts) > 1:
        at = author.random.randrange(len(node.parts))
        removed = node.parts.pop(at)
        return (
            NEITHER if _is_positional(node) and at < len(node.parts) else FORWARD if removed.default is None else BOTH
        )


@edit(Record)
def reorder_fields(node, parent, author):
    if len(node.parts) > 1:
        _swap(node.parts, author.random)
        return NEITHER if _is_positional(node) else BOTH


@edit(Record)
def change_the_library(node, parent, author):
    node.library = author.random.choice(LIBRARIES)
    return NEITHER


@edit(Record)
def swap_keys(node, parent, author):
    if len(node.parts) > 1 and node.library in ("pydantic", "msgspec"):
        one, other = node.parts[:2]
        one.key, other.key = other.key or other.name, one.key or one.name
        return NEITHER


@edit(Field)
def rename_a_field(node, parent, author):
    node.name += "_x"
    keeps_key = node.key and parent.library in ("pydantic", "msgspec")
    return BOTH if keeps_key or _is_positional(parent) else NEITHER


@edit(Field)
def change_the_key(node, parent, author):
    node.key = None if node.key else f"key{node.name[1:]}"
    return NEITHER


@edit(Field)
def change_the_default(node, parent, author):
    had_one, node.default = node.default is not None, author.random.choice([None, author.random.randrange(1000)])
    return BOTH if had_one and node.default is not None else NEITHER


def apply_one(holder, author):
    """Edits the type in `holder`. Returns the edit's name, and the directions in which it must be accepted."""
    while True:
        kinds, function = author.random.choice(EDITS)
        if not (places := [each for each in descendants(holder) if isinstance(each[0], kinds) and each[1]]):
            continue
        node, above = author.random.choice(places)
        is_promised = not any(map(_is_special, (*above, node), (*above[1:], node, None), strict=False))
        if (directions := function(node, above[-1], author)) is not None:
            return function.__name__, directions if is_promised else NEITHER


def _is_special(node, part):
    """Whether further rules decide about an edit inside `part` of this node: those of unions, keys and structs."""
    if isinstance(node, Alternatives):
        return Scalar("None") not in node.parts
    if isinstance(node, Collection):
        return "set" in node.kind or ("dict" in node.kind.lower() and part is node.parts[0])
    return isinstance(node, Record) and node.library == "struct"
