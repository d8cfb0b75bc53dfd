"""Links the module of a WfSpec, and the programs and expressions of its nodes.

Linking checks everything about the JSON, which a tenant wrote. Its time is linear in the length of the text.
"""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import takewhile
from typing import Any, Final, cast

from konik.api.programs.class_names import ClassNames, bare
from konik.statemachine import version
from konik.statemachine.programs import language
from konik.statemachine.programs.codec import Codec, WireType
from konik.statemachine.programs.documents import expect, expect_name, expect_names, parse
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.linker.linking import Linking
from konik.statemachine.programs.linker.statements import link_block
from konik.statemachine.programs.meter import FinalMarks, Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.runtime import Code, Definitions, Function, Runtime
from konik.statemachine.programs.values.classes import ExceptionClass, RecordClass, link_classes
from konik.statemachine.programs.values.decimals import link_context
from konik.statemachine.programs.values.zones import link_zones

_NAMESAKES_MAX: Final = 32


@dataclass(slots=True, frozen=True)
class Program:
    code: Code
    frames: int
    names: frozenset[str]
    """The names of threads that it uses."""
    exits: frozenset[int]
    place_count: int
    """How many places its node must have."""


@dataclass(slots=True, frozen=True)
class Expression:
    code: Code
    frames: int
    names: frozenset[str]
    cost: int
    type: WireType
    requires_classes: bool
    """See `Meter.requires_classes`."""
    requires_zones: bool
    """See `Meter.requires_zones`."""
    final_marks: FinalMarks
    claims_validity: bool
    """Whether the value tells its reader that its models have passed their validators."""


_FINAL_MARKS: Final = {
    "encode with marks": FinalMarks.KEEP,
    "encode as final": FinalMarks.ADD,
    "encode as valid": FinalMarks.KEEP,
    "encode as final and valid": FinalMarks.ADD,
}
_CLAIMING: Final = ("encode as valid", "encode as final and valid")


class Module:
    """Immutable, so all runs of a WfSpec can share it."""

    def __init__(self, document: Any, active: int) -> None:
        stated, document = language.split(document, active)
        classes = link_classes(expect(dict, document, "the module").get("classes", {}), stated)
        codec = Codec(classes, _call_function)
        entries = expect(dict, document.get("functions", {}), "the functions")
        variables = expect(dict, document.get("variables", {}), "the variables")
        self.class_names = _class_names(document) if version.CLASS_ORIGINS.is_in(stated) else None
        """None in a language version that compares exception classes by name alone."""
        has_context = "decimal" in document and version.DECIMAL_CONTEXTS.is_in(stated)
        has_zones = "zones" in document and version.ZONE_RULES.is_in(stated)
        self.definitions = Definitions(
            language=stated,
            decimal_context=link_context(document["decimal"]) if has_context else None,
            zones=link_zones(document["zones"]) if has_zones else {},
            classes=classes,
            codec=codec,
            functions={expect_name(name): _declare(name, entry) for name, entry in entries.items()},
            variables={expect_name(name): codec.link(described) for name, described in variables.items()},
            inputs=frozenset(expect_names(document.get("inputs", []), "the inputs")),
            local_types=document.get("locals"),
            exceptions={
                cls.ancestry[0]: (cls, codec.link("any" if cls.content is None else cls.content))
                for cls in classes.values()
                if isinstance(cls, ExceptionClass)
            },
            any_type=codec.link("any"),
            link_factory=self._link_factory,
        )
        for cls in classes.values():
            fields = cls.fields.values() if isinstance(cls, RecordClass) else ()
            factories = [field.entry["factory"] for field in fields if "factory" in field.entry]
            if version.RESET_FIELDS.is_in(stated):
                factories += [expect_name(field.entry["reset"]) for field in fields if "reset" in field.entry]
            for function_id in (*cls.methods.values(), *cls.properties.values(), *factories):
                if function_id not in entries:
                    raise InvalidProgram(f"class {cls.id} names the function {function_id}, which the module lacks")
        for name, entry in entries.items():
            self._link_function(self.definitions.functions[name], entry)

    def _link_function(self, function: Function, entry: dict[str, Any]) -> None:
        linking = Linking(self.definitions, is_function=True)
        defaults = expect(dict, entry.get("defaults", {}), "the defaults of a function")
        with linking.measured() as measure:
            function.defaults = {expect_name(name): linking.expression(node) for name, node in defaults.items()}
            function.body = link_block(linking, entry.get("body"))
        function.cost, function.frames = measure.cost, measure.frames

    def _link_factory(self, text: str) -> Code | None:
        try:
            return Linking(self.definitions).expression(parse(text))
        except InvalidProgram:
            return None  # It uses a class that a migration has changed.

    def statements(self, text: str) -> Program:
        linking = Linking(self.definitions)
        with linking.measured() as measure:
            code = link_block(linking, parse(text))
        return Program(code, measure.frames, frozenset(linking.names), frozenset(linking.exits), linking.place_count)

    def expression(self, text: str) -> Expression:
        node, linking = parse(text), Linking(self.definitions)
        keeps_classes = version.KEPT_CLASSES.is_in(self.definitions.language)
        tags: tuple[str, ...] = ("encode", "encode loosely") if keeps_classes else ("encode",)
        if version.NAIVE_DATETIMES.is_in(self.definitions.language):
            tags += ("encode with zones",)
        if version.FINAL_RECORDS.is_in(self.definitions.language):
            tags += tuple(_FINAL_MARKS)
        if type(node) is not list or len(node) != 3 or node[0] not in tags:
            raise InvalidProgram('the program of an assignment must be ["encode", expression, type]')
        with linking.measured() as measure:
            code = linking.expression(node[1])
        declared = self.definitions.codec.link(node[2])
        requires_classes = keeps_classes and node[0] in ("encode", *_FINAL_MARKS)
        marks = _FINAL_MARKS.get(node[0], FinalMarks.DROP)
        requires_zones = node[0] == "encode with zones"
        names = frozenset(linking.names)
        claims = node[0] in _CLAIMING
        return Expression(
            code, measure.frames, names, measure.cost, declared, requires_classes, requires_zones, marks, claims
        )

    def failure_classes(self, name: str, reported: Iterable[str]) -> tuple[str, ...]:
        """Returns the classes of a business error: the reported ones, and the module's for its name."""
        known = tuple(reported)
        if known and not version.FAILURES_BY_NAME.is_in(self.definitions.language):
            return known
        candidates = [cls.ancestry for cls, _ in self.definitions.exceptions.values() if cls.failure == name]
        if self.class_names is None:
            return candidates[0] if candidates else ()
        decided = set(map(bare, known))  # A class that the worker has reported is either the module's or a namesake.
        named = dict.fromkeys(each for ancestry in candidates if bare(ancestry[0]) not in decided for each in ancestry)
        own = takewhile(lambda each: each not in named, known)
        return tuple(dict.fromkeys((*own, *named, *known))) if named else known


def _call_function(function_id: str, meter: Meter, *arguments: Value) -> Value:
    """The codec knows its session only as a meter."""
    return cast(Runtime, meter).call(function_id, list(arguments), {})


def _declare(function_id: str, entry: Any) -> Function:
    parameters = expect_names(expect(dict, entry, "a function").get("parameters"), "the parameters of a function")
    return Function(function_id, parameters)


def link_module(text: str, active: int = version.KNOWN) -> Module:
    """`active` is the version of the state machine. A stored module needs none, because it has passed that check."""
    return Module(parse(text), active)


def _class_names(module: dict[str, Any]) -> ClassNames:
    document = expect(dict, module.get("exceptions", {}), "the exceptions")
    given = expect(dict, document.get("paths", {}), "the paths of exceptions")
    paths = {expect_name(name): expect_name(path, "a path") for name, path in given.items()}
    others = expect_names(document.get("others", []), "the other exceptions")
    if any(count > _NAMESAKES_MAX for count in Counter(map(bare, paths)).values()):
        raise InvalidProgram(f"more than {_NAMESAKES_MAX} exception classes have one name")
    return ClassNames(paths, others)
