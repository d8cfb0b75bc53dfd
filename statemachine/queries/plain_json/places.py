"""The Python types that a part of a JSON document can have. Within a union, a place has several."""

from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Final

from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.tree import Json
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec.choices import BackReference, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.models import CheckedType
from konik.statemachine.programs.codec.records import RecordType, WireField
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import WireType
from konik.statemachine.values import work
from konik.statemachine.values.work import WorkMeter

_COST: Final = 4 * work.PER_PART
"""For each type at each place."""


class Place:
    """`types` has no unions or other wrappers. It is empty in a WfSpec without a module."""

    def __init__(self, meter: WorkMeter, declared: Iterable[WireType] = ()) -> None:
        self._meter = meter
        self.types: list[WireType] = []
        pending, seen = list(declared), set[WireType]()
        for of in pending:
            if of not in seen:
                seen.add(of)
                pending += self._add(of)
        meter.spend(_COST * max(1, len(pending)))
        self.kinds = set(map(type, self.types))
        self._inner: dict[str | int | None, Place] = {}

    @classmethod
    def of_value(cls, meter: WorkMeter, plan: Plan | None, described: Json) -> "Place":
        if plan is None or not plan.semantics.has_codec:
            return cls(meter)
        codec = plan.programs.typed.module.definitions.codec
        return cls(meter, [codec.link("any" if described == UNKNOWN else described)])

    def _add(self, of: WireType) -> Iterable[WireType]:
        """Returns the further types that it stands for."""
        if type(of) is UnionType:
            return of.members
        if type(of) is CheckedType:
            return [of.inner]
        if type(of) is BackReference:
            return [of.target]
        if type(of) is OpaqueType:
            return [of.carrier]
        if type(of) is RecordType and of.format.is_root:
            return [_type_in(of, each) for each in of.format.fields.values()]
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

    def inner(self, key: str | int) -> "Place":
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
