"""The Python types that a part of a JSON document can have. Within a union, a place has several."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.tree import Json
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec.choices import BackReference, EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.models import CheckedType
from konik.statemachine.programs.codec.records import CLASS_KEY, RecordType, WireField
from konik.statemachine.programs.codec.scalars import DecimalType, FloatType, IntType, NullType
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import WireType
from konik.statemachine.programs.meter import Meter
from konik.statemachine.values import work
from konik.statemachine.values.work import WorkMeter

_COST: Final = 4 * work.PER_PART
"""For each type at each place."""


class _ObjectType(NamedTuple):
    """The keys of a record or a TypedDict."""

    types: dict[str, WireType]
    required: dict[str, WireType]
    known: set[str]
    tags: dict[str, list[Json]]
    """The only documents that its tag and its Literals can have."""


class Place:
    """`types` has no unions or other wrappers. It is empty in a WfSpec without a module."""

    def __init__(self, meter: WorkMeter, declared: Iterable[WireType] = (), *, shares: bool = False) -> None:
        """With `shares`, the parts that have the same types share one place, and its work is counted once."""
        self._meter = meter
        self._shares = shares
        self.types: list[WireType] = []
        self.allows_none = False
        pending, seen = list(declared), set[WireType]()
        for of in pending:
            if of not in seen:
                seen.add(of)
                pending += self._add(of)
        meter.spend(_COST * max(1, len(pending)))
        self.kinds = set(map(type, self.types))
        self.is_open = shares and len(self.types) <= 1 and self.kinds <= {AnyType}
        """Whether it takes any JSON, so that everything inside has this place too."""
        self._inner: dict[str | int | None, Place] = {}
        self._nones: dict[tuple[str, ...], Sequence[str]] = {}

    @classmethod
    def of_value(cls, reader: Reader, plan: Plan | None, described: Json) -> Place:
        shares = version.QUICK_CONVERSIONS.is_active(reader.txn)
        if plan is None or not plan.semantics.has_codec:
            return cls(reader, shares=shares)
        codec = plan.programs.typed.module.definitions.codec
        return cls(reader, [codec.link("any" if described == UNKNOWN else described)], shares=shares)

    @classmethod
    def of_all(cls, meter: WorkMeter, places: Sequence[Place]) -> Place:
        """Returns the union of the places. It has no types if one of them has none."""
        types = [of for place in places for of in place.types] if all(place.types for place in places) else []
        return cls(meter, types, shares=True)

    def _add(self, of: WireType) -> Iterable[WireType]:
        """Returns the further types that it stands for."""
        if type(of) is UnionType:
            self.allows_none |= of.is_optional
            return of.members
        if type(of) is CheckedType:
            return [of.inner]
        if type(of) is BackReference:
            return [of.target]
        if type(of) is OpaqueType:
            return [of.carrier]
        if type(of) is RecordType and of.format.is_root:
            return [_type_in(of, each) for each in of.format.fields.values()]
        self.allows_none |= type(of) in (NullType, AnyType)
        self.types.append(of)
        return of.subclasses.values() if type(of) is RecordType else ()

    def has(self, *kinds: type[WireType]) -> bool:
        return not self.kinds.isdisjoint(kinds)

    @cached_property
    def fields(self) -> set[str]:
        """The keys of its records and TypedDicts."""
        found = set[str]()
        for of in self.types:
            keys = of.format.fields if type(of) is RecordType else of.fields if type(of) is TypedDictType else {}
            self._meter.spend(len(keys))
            found.update(keys)
        return found

    @cached_property
    def keys_by_name(self) -> dict[str, str]:
        """The keys of the fields that the codec also reads under their names in Python."""
        records = (of for of in self.types if type(of) is RecordType)
        return {x.name: key for of in records for key, x in of.format.fields.items() if x.name not in self.fields}

    @cached_property
    def drops_other_keys(self) -> bool:
        """Whether its types read only the `sent_keys` of an object."""
        return bool(self.fields) and not self.has(DictType, AnyType)

    @cached_property
    def sent_keys(self) -> set[str]:
        """The keys under which a sender can give a field or a tag."""
        known = {*self.fields, *self.keys_by_name, CLASS_KEY}
        for record in (of.format for of in self.types if type(of) is RecordType):
            known.update(record.tag, (str(path[0]) for paths in record.aliases.values() for path in paths))
        return known

    @cached_property
    def is_integer(self) -> bool:
        """Whether the only numbers that it takes are integers."""
        kinds = {type(of.base) if type(of) is LiteralType else type(of) for of in self.types}
        has_int_enum = any(type(of) is EnumType and of.cls.mixin == "int" for of in self.types)
        return (IntType in kinds or has_int_enum) and kinds.isdisjoint((FloatType, DecimalType, AnyType))

    def without_aliases(self, given: dict[str, Json]) -> dict[str, Json]:
        """In a union, the codec applies the aliases of the member that it chooses."""
        match self.types:
            case [RecordType() as of] if of.format.aliases:
                meter = Meter(language=version.FIELD_ALIASES.version)
                found = of.without_aliases(given, meter)
                self._meter.spend(meter.used)
                return found
        return given

    def omitted_nones(self, given: Mapping[str, Json]) -> Sequence[str]:
        """Returns the required keys that the object lacks, if they all allow None, and it has no unknown key."""
        if not self._shares or not given.keys().isdisjoint(self._tag_keys):
            return self._omitted_nones(given)
        if (keys := tuple(given)) not in self._nones:
            self._nones[keys] = self._omitted_nones(given)
        return self._nones[keys]

    def _omitted_nones(self, given: Mapping[str, Json]) -> Sequence[str]:
        found = set[tuple[str, ...]]()
        for of in self._objects:
            self._meter.spend(len(of.types) + len(given))
            if given.keys() <= of.known and all(given[key] in tags for key, tags in of.tags.items() if key in given):
                missing = tuple(key for key in of.required if key not in given)
                if all(Place(self._meter, [of.required[key]]).allows_none for key in missing):
                    found.add(missing)
        return found.pop() if len(found) == 1 else ()

    @cached_property
    def _objects(self) -> list[_ObjectType]:
        return [_object_type(of) for of in self.types if type(of) is RecordType or type(of) is TypedDictType]

    @cached_property
    def _tag_keys(self) -> set[str]:
        return {key for of in self._objects for key in of.tags}

    @cached_property
    def positions(self) -> int:
        """How many items of a list have a type of their own."""
        tuples = [len(of.items) for of in self.types if type(of) is FixedTupleType]
        records = (of for of in self.types if type(of) is RecordType and of.cls.library == "namedtuple")
        return max([0, *tuples, *(len(of.format.fields) for of in records)])

    @cached_property
    def open_containers(self) -> set[type]:
        """The classes of the containers about whose parts its types say nothing."""
        has_open_items = not self.positions and self.inner(0).is_open
        has_open_members = not self.fields and len(self.types) <= 1 and self.other_members.is_open
        return {kind for kind, is_open in ((list, has_open_items), (dict, has_open_members)) if is_open}

    def of_all_parts(self, container: list[Json] | dict[str, Json]) -> Place | None:
        """Returns the place that all items or members of the container have, or None if their places can differ."""
        if not self._shares:
            return None
        if type(container) is list:
            return None if self.positions else self.inner(0)
        return None if self.fields else self.other_members

    @property
    def other_members(self) -> Place:
        """The place of the members that are not fields."""
        return self.inner(max(self.fields, default="") + "_")

    def as_sent(self, key: str) -> Place:
        """Like `inner`, but the key can also be the name or an alias of a field."""
        fields = {key} & self.fields
        for record in (of.format for of in self.types if type(of) is RecordType):
            fields.update(own for own, field in record.fields.items() if field.name == key)
            for own, paths in record.aliases.items():
                if any(len(path) > 1 and str(path[0]) == key for path in paths):
                    return Place(self._meter, shares=True)  # The alias reads a part of the member.
                if [key] in paths:
                    fields.add(own)
        places = [self.inner(field) for field in sorted(fields)]
        return Place.of_all(self._meter, places if self.drops_other_keys else [*places, self.inner(key)])

    def inner(self, key: str | int) -> Place:
        """Returns the place of an object's member or of an array's item. One that no type knows has the type `any`."""
        if self.is_open:
            return self
        # The items of a list share one place, and so do those of a dict.
        if isinstance(key, str):
            shared: str | int | None = key if key in self.fields else None
        elif self._shares:
            shared = min(key, self.positions)
        else:
            shared = key if self.has(FixedTupleType, RecordType) else 0
        if shared not in self._inner:
            types = [*self._types_at(key)] or [of.untyped for of in self.types[:1]]
            self._inner[shared] = Place(self._meter, types, shares=self._shares)
        return self._inner[shared]

    def _types_at(self, key: str | int) -> Iterator[WireType]:
        self._meter.spend(len(self.types))
        for of in self.types:
            match of, key:
                case RecordType(), str() if key in of.format.fields:
                    yield _type_in(of, of.format.fields[key])
                case RecordType(), int() if of.cls.library == "namedtuple" and key < len(of.format.fields):
                    yield _type_in(of, list(of.format.fields.values())[key])
                case ArrayType(), int():
                    yield of.item
                case FixedTupleType(), int():
                    yield from of.items[key : key + 1]
                case DictType(), str():
                    yield of.item_type(key)
                case AnyType(), _:
                    yield of


def _type_in(record: RecordType, field: WireField) -> WireType:
    return record.types.get(field.name, field.type)


def _object_type(of: RecordType | TypedDictType) -> _ObjectType:
    if isinstance(of, RecordType):
        types = {key: _type_in(of, field) for key, field in of.format.fields.items()}
        required = [key for key, field in of.format.fields.items() if not field.has_default]
        known = {*types, *of.format.tag, CLASS_KEY}
        tags: dict[str, list[Json]] = {key: [tag] for key, tag in of.format.tag.items()}
    else:
        types = dict(of.fields)
        required = list(of.required)
        known = set(of.fields)
        tags = {}
    literals = {key: field.documents for key, field in types.items() if type(field) is LiteralType}
    return _ObjectType(types, {key: types.get(key, of.untyped) for key in required}, known, literals | tags)
