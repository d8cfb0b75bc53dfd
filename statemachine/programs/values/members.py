"""The members of a `StrEnum` or an `IntEnum` in places without a type. `api/programs/enum_tags.py` has their tag."""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final

from konik.api.programs import enum_tags
from konik.api.programs.enum_tags import MemberTag
from konik.statemachine.programs.errors import raised
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.classes import Classes, EnumClass, EnumMember

TAG_COST: Final = 20


@dataclass(slots=True, eq=False)
class UnknownEnum(EnumClass):
    """Stands for a class that the module lacks. Its one member can do what its value can, and be passed on."""

    tag: MemberTag = field(kw_only=True)


def is_value_member(value: Value) -> bool:
    """Whether it is an enum's member that is also a plain `str` or `int`. The operators of a flag need its class."""
    return type(value) is EnumMember and value.cls.mixin is not None and not value.cls.flag


def is_unknown(value: Value) -> bool:
    return type(value) is EnumMember and type(value.cls) is UnknownEnum


def require_known(value: Value, use: str) -> None:
    if is_unknown(value):
        name = value.cls.name
        advice = f"Compare the value with ==, or write {name}(value)"
        raise raised("Unsupported", f"{use} needs the enum {name}, which this workflow does not know. {advice}")


def tag_of(member: EnumMember) -> MemberTag:
    cls = member.cls
    if isinstance(cls, UnknownEnum):
        return cls.tag
    own = {*cls.unsupported, *(name for name in enum_tags.TEXT_METHODS if name in cls.methods)}
    own_methods = " ".join(sorted(name for name in own if name.startswith("__") and name != "__init__"))
    return MemberTag(cls.name, str(member.name), cls.digest, cls.plain_str, own_methods)


def unknown_member(tag: MemberTag, value: str | int) -> EnumMember:
    own_methods = frozenset(tag.own_methods.split())
    common = tag.class_name, tag.class_name, (), dict[str, str](), dict[str, str](), own_methods, dict[str, object]()
    cls = UnknownEnum(*common, mixin=type(value).__name__, plain_str=tag.plain_str, flag=False, tag=tag)
    return EnumMember(cls, tag.name, value)


def member_in(cls: EnumClass, tag: MemberTag, value: str | int) -> EnumMember | None:
    member = cls.members.get(tag.name)
    return member if member is not None and is_value_member(member) and member.value == value else None


class EnumIndex:
    """The enums of a module, by their names."""

    def __init__(self, classes: Classes) -> None:
        self._by_name = defaultdict[str, list[EnumClass]](list)
        for cls in classes.values():
            if isinstance(cls, EnumClass):
                self._by_name[cls.name].append(cls)

    def member(self, tag: MemberTag, value: str | int, meter: Meter) -> EnumMember:
        namesakes = self._by_name.get(tag.class_name, [])
        meter.spend(TAG_COST + 2 * len(namesakes) + len(tag.own_methods) // 8)
        cls = enum_tags.chosen(tag, {cls: cls.digest for cls in namesakes if member_in(cls, tag, value)})
        return unknown_member(tag, value) if cls is None else cls.members[tag.name]
