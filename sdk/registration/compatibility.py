"""Decides whether the values that one release of a program writes keep their meaning when another release reads them.

A value travels without names: an enum member as its value, a named tuple and a call's arguments by position, a field
under its key, and a member of a union without a tag. It keeps its meaning if the reader can read it, and finds the same
name behind it.

A new worker must read every argument that an old run can send, and an old run must read every result that it can
return. The opposite is not needed, because the cluster gives the calls of a new signature only to new workers. A result
may gain members of enums and unions, because the cluster holds a run that gets one.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

from konik.sdk.registration.overlaps import TEXT, Overlaps, OverlapsInRun, carrier_of
from konik.sdk.registration.signatures import Signature, comparable
from konik.sdk.values.markers import Marking
from konik.sdk.values.type_tree import (
    UNKNOWN,
    UTF8_BYTES,
    ArrayOf,
    Back,
    Checked,
    Classes,
    CounterOf,
    Described,
    DictOf,
    Field,
    Marked,
    Members,
    OneOf,
    Opaque,
    Record,
    RecordRef,
    TupleOf,
    Type,
    TypedDictOf,
    UnionOf,
    members_of,
    parts_of,
    type_text,
    without_none,
)

_LOWER_BOUNDS: Final = ("gt", "ge", "min_length")
_UPPER_BOUNDS: Final = ("lt", "le", "max_length", "max_digits", "decimal_places")

_PLAIN: Final = ("none", "bool", "int", "float", "str", "any", UNKNOWN)
"""The types whose values arrive unchanged as `Any`."""
_ENCODED: Final = ("timedelta", "bytes", UTF8_BYTES)
"""The types whose documents say something else to a reader that expects another type."""

_TYPED_DICT: Final = "the dict"


class Problem(NamedTuple):
    """A reason why values cannot pass from one release to the other."""

    text: str
    is_silent: bool = False
    """The reader would get another value without an error."""
    is_guess: bool = False
    """The change would be compatible as two changes, but it looks like one that is not."""
    is_new_member: bool = False
    """The reader lacks a member of an enum or a union, and would not take it for another one."""
    is_unnoticed_member: bool = False
    """A run would take a member of a task's result for another one, or would pass on one that it lacks."""


class _Wording(NamedTuple):
    """The texts of the problems that name a side. The old side is a declaration, if there is one."""

    retyped: str = "{place} has changed from {old} to {new}, {effect}"
    refused: str = "which does not accept every value that older runs can send"
    unreadable: str = "which older runs cannot read"
    replaced: str = "{old} was replaced by {new}, so its values would be lost"
    not_passed: str = "{} has no default, and older runs do not pass it"
    not_returned: str = "{} was removed, and older runs need it"
    old_subclass: str = "the subclass {} was removed or renamed, or is not imported"
    new_subclass: str = "older runs do not know the subclass {}"
    constrained: str = "{} has {} constraints than before"


_OF_CHANGE: Final = _Wording()
OF_DECLARATION: Final = _Wording(
    retyped="{place} is {old} in the declaration and {new} in the workflow, {effect}",
    refused="which does not accept every value of the declared type",
    unreadable="which can return values that the declared type does not accept",
    replaced="{old} in the declaration is named {new} in the workflow, so its values would be lost",
    not_passed="{} has no default in the workflow, and is missing from the declaration",
    not_returned="{} has no default in the declaration, and is missing from the workflow",
    old_subclass="the subclass {} exists only in the declaration",
    new_subclass="the subclass {} is missing from the declaration, or is not imported",
    constrained="{} has {} constraints in the workflow than in the declaration",
)
"""For a comparison of a declaration with the deployed code."""

# The types themselves do not fit. The nearest enclosing field or parameter gives these their texts.
_MISFIT: Final = Problem("")
_SILENT_MISFIT: Final = Problem("", is_silent=True)
_NEW_MEMBER: Final = Problem("", is_new_member=True)


def problems(old: Signature, new: Signature, *, is_previous: bool = True) -> list[Problem]:
    """Returns each reason why `new` cannot replace `old`. If not `is_previous`, it may be several changes apart."""
    old, new = comparable(old, new)
    found = [*_parameter_problems(old, new), *_result_problems(old, new)]
    return [each for each in found if is_previous or not each.is_guess]


def as_served(called: Signature, new: Signature) -> Signature:
    """Returns the signature with which the workers of `new` serve earlier calls.

    A parameter or a result that has become `Stored` as a whole stays plain for those calls.
    """
    parameters = [
        replace(parameter, type=_as_called(earlier.type, parameter.type))
        for earlier, parameter in zip(called.parameters, new.parameters, strict=False)
    ]
    return replace(
        new,
        parameters=parameters + new.parameters[len(parameters) :],
        result=_as_called(called.result, new.result),
        detailed=new.detailed and as_served(called, new.detailed),
    )


def _as_called(called: Type, new: Type) -> Type:
    marked = without_none(new)
    if not isinstance(marked, Marked) or marked.marking is not Marking.STORED:
        return new
    if called == UNKNOWN or any(isinstance(member, Marked) for member in members_of(called)):
        return new
    return marked.content if marked is new else UnionOf((*members_of(marked.content), "none"))


def unless_held(found: Iterable[Problem]) -> list[Problem]:
    """Leaves out the new members in a task's result, at which a cluster of version 9 holds the run."""
    return [each for each in found if not each.is_new_member]


def fits(old: Signature, new: Signature) -> bool:
    """Whether the documents of each side are valid for the other, whatever they mean there."""
    found = [*_parameter_problems(old, new, by_meaning=False), *_result_problems(old, new, by_meaning=False)]
    return all(each.is_guess for each in found)


def _parameter_problems(old: Signature, new: Signature, by_meaning: bool = True) -> list[Problem]:
    before, after = [each.name for each in old.parameters], [each.name for each in new.parameters]
    if len(before) > len(after):
        return [Problem(f"the parameter {name!r} was removed") for name in before if name not in after]
    comparison = _Comparison(old.classes, new.classes, is_reader_new=True)
    moves = comparison.moves(old.parameters, new.parameters, "the parameter {!r}")
    if any(not each.is_guess for each in moves):
        return moves
    passed = {at for at, each in enumerate(old.parameters) if not each.is_optional}
    added = [each.name for at, each in enumerate(new.parameters) if at not in passed and not each.has_default]
    return [
        *moves,
        *_argument_problems(old, new, by_meaning),
        *(Problem(f"the parameter {name!r} has no default, and older runs do not pass it") for name in added),
    ]


def call_problems(called: Signature, new: Signature) -> list[Problem]:
    """Compares a signature with the types that a version's calls have, which say nothing about names and defaults."""
    return [*_argument_problems(called, new), *_result_problems(called, new)]


def _argument_problems(old: Signature, new: Signature, by_meaning: bool = True) -> Iterator[Problem]:
    comparison = _Comparison(old.classes, new.classes, is_reader_new=True, by_meaning=by_meaning)
    for written, read in zip(old.parameters, new.parameters, strict=False):
        yield from comparison.problems(written.type, read.type, f"the parameter {read.name!r}")


def _result_problems(old: Signature, new: Signature, by_meaning: bool = True) -> list[Problem]:
    if old.result == "none":  # A run ignores such a result.
        return []
    comparison = _Comparison(new.classes, old.classes, is_reader_new=False, by_meaning=by_meaning, is_result=True)
    return comparison.problems(new.result, old.result, "the result")


def forward(old: Described, new: Described, place: str, wording: _Wording = _OF_CHANGE) -> list[Problem]:
    """Returns the reasons why new code cannot read the values of old code."""
    comparison = _Comparison(old.classes, new.classes, is_reader_new=True, wording=wording)
    return comparison.problems(old.type, new.type, place)


def backward(old: Described, new: Described, place: str, wording: _Wording = _OF_CHANGE) -> list[Problem]:
    """Returns the reasons why old code cannot read the values of new code."""
    comparison = _Comparison(new.classes, old.classes, is_reader_new=False, wording=wording)
    return comparison.problems(new.type, old.type, place)


@dataclass
class _Comparison:
    """Checks that the values which one side writes keep their meaning for the other."""

    writer: Classes
    reader: Classes
    is_reader_new: bool
    by_meaning: bool = True
    """Without it, it suffices that the reader accepts the documents."""
    wording: _Wording = _OF_CHANGE
    is_result: bool = False
    """Whether the values are a task's results. Only their problems have `is_new_member`."""

    def __post_init__(self) -> None:
        self._overlaps = Overlaps(self.writer, self.reader)
        self._new_member = _NEW_MEMBER if self.is_result else _MISFIT
        self._classes: dict[tuple[str, str | None], list[Problem]] = {}

    def _in_order(self, written: Any, read: Any) -> tuple[Any, Any]:
        """Returns the old one and the new one."""
        return (written, read) if self.is_reader_new else (read, written)

    def problems(self, written: Type, read: Type, place: str) -> list[Problem]:
        """A problem inside a class names its field. Any other one shows both types."""
        found = self._compare(written, read)
        named = [each for each in found if each.text]
        if len(named) == len(found):
            return found
        old, new = self._in_order(type_text(written), type_text(read))
        effect = self.wording.refused if self.is_reader_new else self.wording.unreadable
        effect = "so a value would be misread as another value without an error" if _SILENT_MISFIT in found else effect
        text = self.wording.retyped.format(place=place, old=old, new=new, effect=effect)
        unnamed = [each for each in found if not each.text]
        is_new = all(each.is_new_member for each in unnamed)
        is_unnoticed = not is_new and all(each.is_new_member or each.is_unnoticed_member for each in unnamed)
        return [*named, Problem(text, _SILENT_MISFIT in found, is_new_member=is_new, is_unnoticed_member=is_unnoticed)]

    def _compare(self, written: Type, read: Type) -> list[Problem]:
        match written, read:
            case _ if UNKNOWN in (written, read):
                return []
            case Checked(inner, given), Checked(other, wanted):
                return self._compare(inner, other) + _unless(_is_within(given, wanted))
            case Checked(), UnionOf(members) if any(isinstance(each, Checked) for each in members):
                return self._alternatives([written], members)  # A member may need the writer's constraints.
            case Checked(inner), _:
                return self._compare(inner, read)
            case (UnionOf(), _) | (_, UnionOf()):
                return self._alternatives(members_of(written), members_of(read))
            case _, Checked(other):
                return [*self._compare(written, other), _MISFIT]
            case Marked(marking, inner), Marked(wanted_marking, other) if marking == wanted_marking:
                return _unseen(self._compare(inner, other))
            case (Marked(), _) | (_, Marked()):  # A reader of dicts would take an envelope for its content.
                return [_SILENT_MISFIT if self._overlaps.exists(written, read) else _MISFIT]
            case _, "any":  # An old reader has always got plain JSON.
                return self._as_json(written) if self.is_reader_new and self.by_meaning else []
            case OneOf(name, _, Members() as one), OneOf(_, _, Members() as another):
                return list(self._member_problems(name, one, another))
            case RecordRef(id), RecordRef(other_id):
                return self._class_problems(id, other_id)
            case (Opaque(name, "any"), Opaque(same, OneOf())) | (Opaque(name, OneOf()), Opaque(same, "any")):
                return _unless(name == same)  # Release 0.8.0 has not described the members of such an enum.
            case Opaque() as sent, Opaque() as taken if sent.carrier and taken.carrier:
                return _unseen(self._compare(carrier_of(sent), carrier_of(taken))) + _unless(sent.name == taken.name)
            case Opaque(_, carrier), _ if carrier:
                return [*self._compare(carrier, read), _MISFIT]
            case _, Opaque(_, carrier) if carrier:
                return [*self._compare(written, carrier), _MISFIT]
            case _:
                found = self._compare_collections(written, read)
                return self._compare_scalars(written, read) if found is None else found

    def _compare_scalars(self, written: Type, read: Type) -> list[Problem]:
        is_encoded = _is_encoded(written) or _is_encoded(read)
        match written, read:
            case OneOf(_, values), OneOf(_, allowed) if not is_encoded:
                given, wanted = set(map(repr, values)), set(map(repr, allowed))
                return [self._new_member] if given > wanted else _unless(given <= wanted)
            case OneOf(_, values), "str" | "int" | "bool" if not is_encoded:
                return _unless(all(type(value).__name__ == read for value in values))
            case _ if written == read or (written, read) == ("int", "float"):
                return []
            case _:
                # The reader accepts the document as another value: seconds as a Decimal, or a date as its midnight.
                is_silent = is_encoded and (read == "decimal" or self._overlaps.exists(written, read))
                return [_SILENT_MISFIT if is_silent or (written, read) == ("date", "datetime") else _MISFIT]

    def _compare_collections(self, written: Type, read: Type) -> list[Problem] | None:
        """Returns None unless both are arrays or objects. Items are compared even if the collections do not fit."""
        match written, read:
            case RecordRef(id), DictOf(key, item) if self.writer[id].form not in ("array", "root"):
                is_open = key in ("str", "any") and item == "any" and self.writer[id].form == "object"
                return self._each(self.writer[id].types, item) + _unless(is_open)
            case TypedDictOf(), DictOf(key, item):
                return self._each(parts_of(written), item) + _unless(key in ("str", "any") and item == "any")
            case (TypedDictOf() | RecordRef() as one, TypedDictOf() | RecordRef() as other):
                given, wanted = _record(one, self.writer), _record(other, self.reader)
                return [*self._field_problems(_TYPED_DICT, given, wanted), *_unless(type(one) is type(other))]
            case DictOf(key, item), DictOf(wanted_key, wanted_item):
                return self._key_problems(key, wanted_key) + self._compare(item, wanted_item)
            case CounterOf(key), CounterOf(wanted_key):
                return self._key_problems(key, wanted_key)
            case TupleOf(items), TupleOf(wanted_items):
                found = [each for pair in zip(items, wanted_items, strict=False) for each in self._compare(*pair)]
                return found + _unless(len(items) == len(wanted_items))
            case ArrayOf() | TupleOf(), ArrayOf(kind, item):
                # A list or a tuple keeps every item and its position. A set fits only a set of the same kind.
                is_kept = kind in ("list", "vartuple") or (isinstance(written, ArrayOf) and written.kind == kind)
                return self._each(parts_of(written), item) + _unless(is_kept)
            case _:
                return None

    def _each(self, items: Sequence[Type], wanted: Type) -> list[Problem]:
        return [problem for item in items for problem in self._compare(item, wanted)]

    def _as_json(self, written: Type) -> list[Problem]:
        """`Any` reads plain JSON, in which a Decimal is a string."""
        match written:
            case RecordRef(id):
                if (id, None) not in self._classes:
                    self._classes[id, None] = []  # A class may contain itself.
                    self._classes[id, None] = self._each(self.writer[id].types, "any")
                return self._classes[id, None]
            case DictOf(key) | CounterOf(key):
                return self._key_problems(key, "any") + self._each(parts_of(written)[1:], "any")
            case Opaque():
                return [*self._each(parts_of(written), "any"), _MISFIT]
            case ArrayOf() | TupleOf() | TypedDictOf() | Back():
                return self._each(parts_of(written), "any")
            case _ if _is_encoded(written):
                return [_SILENT_MISFIT]
            case _:
                return _unless(written in _PLAIN or isinstance(written, OneOf))

    def _key_problems(self, written: Type, read: Type) -> list[Problem]:
        """A key that is not a string travels as its JSON text, which a reader of strings takes for one."""
        given = members_of(written)
        gains_text = any(_is_text(each) and each not in given for each in members_of(read))
        found = self._compare(written, read)
        # A reader of only strings is a plain misfit. With a choice of types, it picks the string without an error.
        is_taken = gains_text and not any(map(_is_text, given)) and len(members_of(read)) + (read == "any") > 1
        return [*found, _SILENT_MISFIT] if is_taken and self.by_meaning else found

    # Unions

    def _alternatives(self, given: Sequence[Type], wanted: Sequence[Type]) -> list[Problem]:
        return [
            problem
            for index, member in enumerate(given)
            for part in (_single_values(member) if len(wanted) > 1 else [member])
            for problem in self._alternative(part, index, given, wanted)
        ]

    def _alternative(self, written: Type, index: int, given: Sequence[Type], wanted: Sequence[Type]) -> list[Problem]:
        """Finds the member that is meant to read one member of the writer, and then those that could take its place."""
        if written == UNKNOWN:
            return []
        if not self.by_meaning:
            return min((self._compare(written, each) for each in wanted), key=len)
        name = _class_name(written, self.writer)
        old_names = {_class_name(each, self.writer) for each in given}
        names = [_class_name(each, self.reader) for each in wanted]
        gone = [each for each in given if _class_name(each, self.writer) not in (None, name, *names)]

        def is_other_class(at: int) -> bool:
            """A class was renamed only if each side lacks the other's name, and no further class could be meant."""
            if not name or names[at] in (None, name):
                return False
            is_contested = any(not self._compare(each, wanted[at]) for each in gone)
            return name in names or names[at] in old_names or is_contested

        def badness(at: int) -> tuple[bool, ...]:
            """The meant member is the class of the same name, or else the one that fits best."""
            is_unrelated = not self._overlaps.exists(written, wanted[at])
            is_misfit = any(not each.text for each in found[at])
            return names[at] != name or not name, is_misfit, bool(found[at]), is_unrelated, written != wanted[at]

        found = {at: self._compare(written, each) for at, each in enumerate(wanted) if not is_other_class(at)}
        meant = min(found, key=badness, default=None)
        if meant is None or _MISFIT in found[meant]:
            own = [_MISFIT] if meant is None else found[meant]
            own = own + [_SILENT_MISFIT for each in found.values() if _SILENT_MISFIT in each]
            if self.is_result and _count(given) > _count(wanted) > 1 and (not name or name not in names):
                return self._takers(written, wanted) or [_NEW_MEMBER]
            others = (each for at, each in enumerate(wanted) if at not in found)
            return own + [_taken(written, each) for each in others if self._overlaps.exists(written, each)]
        if any(each.is_new_member for each in found[meant]):  # The reader then tries the other members.
            return found[meant] + self._takers(written, (each for at, each in enumerate(wanted) if at != meant))
        is_same = _are_same(Described.within(written, self.writer), Described.within(wanted[meant], self.reader))
        rivals = self._overlaps.rivals(written, wanted, meant, is_same or isinstance(written, OneOf))
        # A union that was ambiguous before has caused a warning, and is no worse now.
        known = Overlaps(self.writer, self.writer).rivals(written, given, index, is_exact=True)
        # A program's types describe no marked or converted member. The task's own signature is judged for those.
        return found[meant] + [
            _taken(written, each, self.is_result) for each in rivals if each not in (*known, UNKNOWN)
        ]

    def _takers(self, written: Type, members: Iterable[Type]) -> list[Problem]:
        """Returns a problem for each member as which a run would read a new one."""
        overlaps = OverlapsInRun(self.writer, self.reader)
        return [_taken(written, each, self.is_result) for each in members if overlaps.exists(written, each)]

    # Enums

    def _member_problems(self, enum: str, written: Members, read: Members) -> Iterator[Problem]:
        for name, text in written.names.items():
            found = [other for other, each in read.names.items() if each == text]
            # The value still has one of its old names, and this name has not moved to another value.
            if any(written.names.get(other) == text for other in found) and read.names.get(name, text) == text:
                continue
            is_renamed = name not in read.names and not any(other in written.names for other in found)
            if not found and name in read.names:
                yield _MISFIT
            elif not found:
                yield from [] if read.has_hook else [self._new_member if read.is_plain else _MISFIT]
            elif not is_renamed:
                yield Problem(f"{enum}.{name} would arrive as {enum}.{found[0]}; keep each member's value", True)
            elif not (written.is_textual and read.is_textual):
                advice = "give a new member an unused value, or keep the old name of a renamed member as an alias"
                yield Problem(f"{enum}.{name} would arrive as {enum}.{found[0]}; {advice}", is_silent=True)
        if written.is_flag and not read.is_flag:  # Its combinations have the values of other members, or of none.
            yield _SILENT_MISFIT
        elif read.is_flag and not set(written.names.values()) <= set(read.names.values()):
            yield _MISFIT if written.is_flag else _SILENT_MISFIT
        yield from _unless(read.has_hook or not written.has_hook)

    # Classes

    def _class_problems(self, written: str, read: str) -> list[Problem]:
        if (written, read) not in self._classes:
            one, other = self.writer[written], self.reader[read]
            self._classes[written, read] = []  # A class may contain itself.
            self._classes[written, read] = [
                *self._field_problems(self._in_order(written, read)[1], one, other),
                *self._subclass_problems(one, other),
                *_unless((one.form, one.tag) == (other.form, other.tag)),
            ]
        return self._classes[written, read]

    def _subclass_problems(self, written: Record, read: Record) -> Iterator[Problem]:
        if read.subclasses is None:
            return
        for tag, id in (written.subclasses or {}).items():
            if tag in read.subclasses:
                yield from self.problems(RecordRef(id), RecordRef(read.subclasses[tag]), tag)
            elif self.is_reader_new:
                yield Problem(self.wording.old_subclass.format(tag))
            else:
                yield Problem(self.wording.new_subclass.format(tag), is_new_member=self.is_result)

    def _field_problems(self, name: str, written: Record, read: Record) -> Iterator[Problem]:
        is_positional = written.form == read.form == "array"
        given, wanted = _by_key(written, is_positional), _by_key(read, is_positional)
        for key in (key for key in wanted if key in given):
            place = f"{name}.{wanted[key].name}"
            yield from self.problems(given[key].type, wanted[key].type, place)
            had = given[key].constraints  # None if they were not stored, which proves no change.
            if had is not None and not _is_within(had, wanted[key].constraints or {}):
                yield Problem(self.wording.constrained.format(place, "tighter" if self.is_reader_new else "looser"))
        if is_positional and self.by_meaning:
            yield from self.moves(written.fields, read.fields, f"{name}.{{}}")
        else:
            yield from _exchanged_keys(name, written, read)
        dropped = [given[key].name for key in given if key not in wanted]
        absent = [wanted[key] for key in wanted if key not in given]
        # One field gone and another one new is a rename, which loses its values.
        if dropped and absent and (self.by_meaning or name != _TYPED_DICT):
            old, new = self._in_order(dropped[0], absent[0].name)
            # Only the keys of a TypedDict have `is_optional`, and no reader checks that the required ones are present.
            is_silent = all(each.has_default or each.is_optional is not None for each in absent)
            yield Problem(self.wording.replaced.format(old=f"{name}.{old}", new=f"{name}.{new}"), is_silent)
            return
        optional = [wanted[key] for key in wanted if key in given and given[key].is_optional]
        for field in (each for each in (*absent, *optional) if not each.has_default):
            text = self.wording.not_passed if self.is_reader_new else self.wording.not_returned
            yield Problem(text.format(f"{name}.{field.name}"))

    def moves(self, written: Sequence[Field], read: Sequence[Field], place: str) -> list[Problem]:
        """Values that travel by position may be renamed, but not moved. `place` formats a name."""
        old, new = self._in_order(written, read)
        before, after = [each.name for each in old], [each.name for each in new]
        for index, name in enumerate(after):
            if name in before and before.index(name) != index:
                text = f"{place.format(name)} has moved from position {before.index(name) + 1} to {index + 1}"
                return [Problem(text, is_silent=True)]
        for index in (at for at, names in enumerate(zip(before, after, strict=False)) if names[0] != names[1]):
            # With one more or one fewer, the renamed one may just as well have moved.
            later = [(written[index], each) for each in read[len(written) :]]
            later += [(each, read[index]) for each in written[len(read) :]]
            overlaps = any(self._overlaps.exists(one.type, other.type) for one, other in later)
            if overlaps or (later and old[index].has_default != new[index].has_default):
                text = (
                    f"{place.format(before[index])} was renamed or removed, and another one was added or removed, "
                    f"so its values could arrive as {after[index]!r}; if it was renamed, deploy only the new name "
                    "first, and the other change afterwards"
                )
                return [Problem(text, is_silent=True, is_guess=True)]
        return []


def _unless(is_fitting: bool) -> list[Problem]:
    return [] if is_fitting else [_MISFIT]


def _unseen(found: list[Problem]) -> list[Problem]:
    """For the inside of a value that a run only passes on. The cluster would not notice a new member there."""
    return [
        each._replace(is_new_member=False, is_unnoticed_member=True) if each.is_new_member else each for each in found
    ]


def _are_same(one: Described, other: Described) -> bool:
    """A module does not describe constraints, so they count only if both sides have them."""

    def trimmed(side: Described, opposite: Described) -> Described:
        classes = dict(side.classes)
        for id in classes.keys() & opposite.classes.keys():
            lacking = {at for at, each in enumerate(opposite.classes[id].fields) if each.constraints is None}
            fields = (
                replace(each, constraints=None) if at in lacking else each for at, each in enumerate(classes[id].fields)
            )
            classes[id] = replace(classes[id], fields=tuple(fields))
        return Described(side.type, classes)

    return trimmed(one, other) == trimmed(other, one)


def _taken(written: Type, rival: Type, is_result: bool = False) -> Problem:
    one, other = type_text(written), type_text(rival)
    text = f"{one} and {other} can have the same JSON, so a value of type {one} could arrive as type {other}"
    return Problem(text, is_silent=True, is_unnoticed_member=is_result)


def _single_values(type: Type) -> list[Type]:
    """The values of a Literal may each be read by another member of a union."""
    if isinstance(type, OneOf) and type.members is None:
        return [OneOf(type.name, [value]) for value in type.values]
    return [type]


def _count(members: Sequence[Type]) -> int:
    return sum(len(_single_values(each)) for each in members)


def _class_name(type: Type, classes: Classes) -> str | None:
    match type:
        case RecordRef(id):
            return classes[id].name or id
        case OneOf(name, _, Members()) if not type.is_literal:
            return name
        case _:
            return None


def _is_encoded(type: Type) -> bool:
    return not type.members.is_plain if isinstance(type, OneOf) and type.members else type in _ENCODED


def _is_text(type: Type) -> bool:
    if isinstance(type, OneOf):
        return all(isinstance(each, str) for each in type.values)
    return type in (*TEXT, "any") and type != "timedelta"


def _record(type: TypedDictOf | RecordRef, classes: Classes) -> Record:
    """A TypedDict counts as a class whose optional keys have defaults."""
    if isinstance(type, RecordRef):
        return classes[type.id]
    fields = (
        Field(key, each, has_default=key not in type.required, is_optional=key not in type.required)
        for key, each in type.fields.items()
    )
    return Record("object", tag={}, fields=tuple(fields))


def _by_key(record: Record, is_positional: bool) -> dict[str | int, Field]:
    return {index if is_positional else field.name: field for index, field in enumerate(record.fields)}


def _exchanged_keys(name: str, written: Record, read: Record) -> Iterator[Problem]:
    """A field may be renamed behind its alias, but not take over the key of another field."""
    given, wanted = ({field.name: field.python_name for field in each.fields} for each in (written, read))
    for key, attribute in given.items():
        other = wanted.get(key, attribute)
        if other != attribute and (attribute in wanted.values() or other in given.values()):
            text = f"{name}.{attribute} would arrive as {name}.{other}, because both use the JSON key {key!r}"
            yield Problem(text, is_silent=True)


def _is_within(given: Mapping[str, Any], wanted: Mapping[str, Any]) -> bool:
    """Whether a value that meets the `given` constraints also meets the `wanted` ones."""

    def is_met(name: str) -> bool:
        has, needs = given[name], wanted[name]
        if isinstance(has, int | float) and isinstance(needs, int | float) and name in _LOWER_BOUNDS + _UPPER_BOUNDS:
            return has >= needs if name in _LOWER_BOUNDS else has <= needs
        return bool(has == needs)

    return all(name in given and is_met(name) for name in wanted)
