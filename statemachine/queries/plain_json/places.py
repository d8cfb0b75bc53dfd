"""The Python types that a part of a JSON document can have. Within a union, a place has several."""

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final

from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.tree import Json
from konik.statemachine import version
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


class Place:
    """`types` has no unions or other wrappers. It is empty in a WfSpec without a module."""

    def __init__(self, meter: WorkMeter, declared: Iterable[WireType] = ()) -> None:
        self._meter = meter
        self.types: list[WireType] = []
        self.allows_none = False
        pending, seen = list(declared), set[WireType]()
        for of in pending:
            if of not in seen:
                seen.add(of)
                pending += self._add(of)
        meter.spend(_COST * max(1, len(pending)))
        self.kinds = set(map(type, self.types))
        self._inner: dict[str | int | None, Place] = {}

    @classmethod
    def of_value(cls, meter: WorkMeter, plan: Plan | None, described: Json) -> Place:
        if plan is None or not plan.semantics.has_codec:
            return cls(meter)
        codec = plan.programs.typed.module.definitions.codec
        return cls(meter, [codec.link("any" if described == UNKNOWN else described)])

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

    def omitted_nones(self, given: Mapping[str, Json]) -> list[str]:
        """Returns the required keys that the object lacks, if they all allow None, and it has no unknown key."""
        found = set[tuple[str, ...]]()
        for of in self.types:
            if type(of) is RecordType:
                required = [key for key, each in of.format.fields.items() if not each.has_default]
                types = {key: _type_in(of, each) for key, each in of.format.fields.items()}
                known = {*types, *of.format.tag, CLASS_KEY}
            elif type(of) is TypedDictType:
                required, types, known = list(of.required), dict(of.fields), set(of.fields)
            else:
                continue
            self._meter.spend(len(types) + len(given))
            missing = tuple(key for key in required if key not in given)
            if given.keys() <= known and not _has_other_tag(of, types, given):
                if all(Place(self._meter, [types.get(key, of.untyped)]).allows_none for key in missing):
                    found.add(missing)
        return list(found.pop()) if len(found) == 1 else []

    def inner(self, key: str | int) -> Place:
        """Returns the place of an object's member or of an array's item. One that no type knows has the type `any`."""
        # The items of a list share one place, and so do those of a dict.
        if isinstance(key, int):
            shared: str | int | None = key if self.has(FixedTupleType, RecordType) else 0
        else:
            shared = key if key in self.fields else None
        if shared not in self._inner:
            self._inner[shared] = Place(self._meter, [*self._types_at(key)] or [x.untyped for x in self.types[:1]])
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


def _has_other_tag(of: WireType, types: Mapping[str, WireType], given: Mapping[str, Json]) -> bool:
    choices = {key: each.documents for key, each in types.items() if type(each) is LiteralType}
    choices |= {key: [tag] for key, tag in of.format.tag.items()} if type(of) is RecordType else {}
    return any(key in given and given[key] not in documents for key, documents in choices.items())
