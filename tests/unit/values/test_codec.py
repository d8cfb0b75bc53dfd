"""The codec's errors and limits. Types and values come from tenants."""

import contextlib
import inspect
import random
import sys
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from uuid import UUID

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import from_value, struct, to_value
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import InvalidProgram, Raised
from konik.statemachine.programs.meter import FUEL_MAX, STACK_MAX, LimitExceeded, Meter
from konik.statemachine.programs.values.classes import link_classes
from konik.statemachine.programs.values.kinds import List
from tests.samples import fuzzed
from tests.unit.values import library_samples, type_samples
from tests.unit.values.trips import Program, fails, stored


@dataclass
class Line:
    id: int
    name: str
    price: Decimal
    sku: str = ""
    is_sent: bool = False


@pytest.mark.parametrize(
    ("annotation", "value", "error", "text"),
    [
        (int, "hunter2", "TypeError", "int is expected, not str"),
        (int, True, "TypeError", "int is expected, not bool"),
        (UUID, "hunter2", "ValueError", "not a valid UUID"),
        (date, "20260101", "ValueError", "not a valid date"),
        (list[datetime], ["2026-01-01T24:00:00Z"], "ValueError", "not a valid datetime"),
        (Decimal, "١", "ValueError", "not a valid Decimal"),
        (list[int], [1.5], "TypeError", "int is expected, not float"),
        (list[int | date], ["hunter2"], "TypeError", "fits none of int, date"),
        (tuple[int, int], [1], "ValueError", "a tuple of 2"),
        (list[Line], [{"id": 1, "name": "a", "price": "hunter2"}], "ValueError", "Line.price: .*not a valid Decimal"),
    ],
)
def test_a_value_that_does_not_fit_raises_without_showing_it(annotation, value, error, text):
    program = Program(annotation)
    with fails(error, text) as refusal:
        program.decode(to_value(value))
    assert "hunter2" not in refusal.value.error.arguments[0]


@pytest.mark.parametrize(
    ("annotation", "value", "arrives"),
    [
        (Decimal, 0, Decimal(0)),
        (float, 1, 1.0),
        (int, True, 1),
        (str, UUID(int=0), str(UUID(int=0))),
        (str, None, None),
    ],
)
def test_a_value_of_another_class_is_converted_as_between_workers(annotation, value, arrives):
    program = Program(annotation)
    arrived = from_value(program.encode(None if value is None else program.value(value)), annotation | None)
    assert (arrived, type(arrived)) == (arrives, type(arrives))


@pytest.mark.parametrize(
    ("annotation", "value", "error", "text"),
    [
        (int, "5", "TypeError", "int is expected, not str"),
        (int, 2**63, "OverflowError", "64 bits"),
        (str, "\ud83d", "ValueError", "surrogate"),
        (object, range(3), "Unsupported", "sending a range"),
    ],
    ids=["str", "large", "surrogate", "range"],
)
def test_a_value_that_cannot_be_sent_raises(annotation, value, error, text):
    with fails(error, text):
        Program(annotation).encode(value)


def test_a_run_id_can_be_read_as_a_string():
    assert Program(str).decode(to_value(WfRunId(id="c", parent_wf_run_id=WfRunId(id="p")))) == "p_c"


def test_three_thousand_records_leave_a_program_fuel():
    program = Program(list[Line])
    program.pass_on(to_value([Line(number, f"item {number}", Decimal("1.50"), "abc-123") for number in range(3000)]))
    assert program.meter.used < 0.75 * FUEL_MAX


def test_shared_parts_are_charged_each_time():
    program, value = Program(object), "leaf"
    for _ in range(60):
        value = List(program.meter, [value, value])
    with pytest.raises(LimitExceeded, match="fuel"):
        program.encode(value)


def test_a_value_that_is_too_large_names_the_limit():
    program = Program(list[str])
    with pytest.raises(LimitExceeded, match="8,400,000 bytes"):
        program.encode(List(program.meter, ["<" * 1_500_000]))


@contextlib.contextmanager
def only_the_programs_stack():
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(len(inspect.stack(0)) + STACK_MAX + 20)
    try:
        yield
    finally:
        sys.setrecursionlimit(limit)


LOOP = ["back", 0]
ROOT = {"kind": "record", "name": "R", "library": "pydantic", "root": True, "fields": [{"name": "root", "type": "any"}]}


@pytest.mark.parametrize(
    "body",
    [LOOP, ["union", LOOP], ["union", LOOP, LOOP], ["opaque", "x", LOOP], ["checked", LOOP, {}], ["list", LOOP]]
    + [["union", ["list", LOOP], ["tuple", LOOP], "int"], ["record", "r", {"fields": {"root": LOOP}}]],
    ids=str,
)
def test_endless_recursion_stops_within_the_stack(body):
    classes = link_classes({"r": {**ROOT, "fields": [{"name": "root", "type": ["recursive", 0, body]}]}})
    codec = Codec(classes)
    linked = codec.link(["record", "r"])
    circular = List(Meter(), [])
    circular.items.append(circular)
    deep = VariableValue(json_arr="[" * 99 + '"a"' + "]" * 99)
    with only_the_programs_stack():
        for work in (
            lambda meter: linked.decode(deep, meter),
            lambda meter: codec.link(["recursive", 0, body]).encode(circular, meter),
            lambda meter: codec.build("r", {"root": circular}, meter),
        ):
            with pytest.raises((LimitExceeded, Raised)):
                work(Meter(50_000))


@pytest.mark.parametrize(
    "description",
    [None, "set", [], ["list"], ["union"], ["back", 0], ["enum", "r"], ["record", "other"], ["record", []]]
    + [["literal", ["list", "int"], []], ["checked", "int", {"pattern": ["str", "a"]}], ["opaque", "x" * 201, "any"]],
    ids=lambda each: str(each)[:40],
)
def test_a_malformed_type_is_refused(description):
    with pytest.raises(InvalidProgram):
        Codec(link_classes({"r": ROOT})).link(description)


def test_a_type_that_is_nested_too_deeply_is_refused():
    description = "int"
    for _ in range(41):
        description = ["list", description]
    with pytest.raises(InvalidProgram, match="nested"):
        Codec({}).link(description)


JUNK = [None, True, 0, -1, 2**200, 1e308, "", "any", "int", "c0", "c1", "\ud800", "$class", [], {}, [[]], {"$int": "x"}]


def parts(document):
    yield document
    if isinstance(document, list | dict):
        for each in document.values() if isinstance(document, dict) else document:
            yield from parts(each)


def mutated(document, chance, pool, rate):
    if chance.random() < rate:
        return chance.choice(pool if chance.random() < 0.6 else JUNK)
    if isinstance(document, list):
        return [mutated(each, chance, pool, rate) for each in document]
    if isinstance(document, dict):
        return {key: mutated(each, chance, pool, rate) for key, each in document.items() if chance.random() > rate}
    return document


def fuzz(rounds):
    samples = [*type_samples.VALUES, *((type(each), each) for each in library_samples.VALUES)]
    programs = [Program(annotation) for annotation, _ in samples]
    messages = [stored(to_value(value)) for _, value in samples]
    pool = [part for program in programs for part in parts([program.description, *program.table.values()])]
    chance, decoded = random.Random(33), 0
    for _ in range(rounds):
        number = chance.randrange(len(samples))
        program = programs[number]
        rate = chance.choice([0, 0.3, 1, 2]) / len(list(parts([program.description, program.table])))
        try:
            classes = link_classes(mutated(program.table, chance, pool, rate))
            codec = Codec(classes)
            types = [codec.link(mutated(program.description, chance, pool, rate)), codec.link("any")]
            types.append(codec.link(chance.choice([each for each in programs if not each.table]).description))
        except InvalidProgram:
            continue
        with contextlib.suppress(Raised, LimitExceeded):
            message = messages[number] if chance.random() < 0.7 else chance.choice(messages)
            value = chance.choice(types).decode(message, Meter(20_000))
            decoded += 1
            for linked in types:
                with contextlib.suppress(Raised):
                    linked.encode(value, Meter(20_000))
            for class_id, cls in classes.items():
                with contextlib.suppress(Raised):
                    if hasattr(cls, "fields"):
                        codec.dump_json(codec.build(class_id, dict.fromkeys(cls.fields, value), Meter()), Meter())
    assert decoded > rounds / 10


@pytest.mark.slow
def test_mutated_types_raise_only_the_errors_of_programs():
    fuzz(1_500)


@pytest.mark.slow
@pytest.mark.parametrize("count", [6_000, *fuzzed(60_000)])
def test_many_mutated_types_raise_only_the_errors_of_programs(count):
    fuzz(count)


@struct
@dataclass
class Shelf:
    height: int


def test_a_struct_can_be_written_as_another_type_that_fits_its_fields():
    program = Program(dict[str, int], Shelf)
    assert from_value(program.encode(program.value(Shelf(3))), dict[str, int]) == {"height": 3}
