"""Every supported type takes every route through a run, and Python can observe no difference afterwards."""

import re
from collections import abc
from dataclasses import dataclass
from random import Random

import pytest

from konik.sdk import (
    CompleteLater,
    Event,
    Request,
    RunFailed,
    WorkflowSyntaxError,
    ask,
    from_value,
    interrupt,
    restart,
    task,
    task_context,
    to_value,
    workflow,
)
from konik.sdk.values.codec import compiler, scalars, wrappers
from konik.sdk.values.codec.shape import Dialect, Shape, walk
from konik.statemachine.programs.errors import Raised
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.unit.values import specimens
from tests.unit.values.specimens import LEAVES, NESTINGS, drawn, union
from tests.unit.values.trips import Program, details, stored
from tests.workflows.values import with_slow

pytestmark = pytest.mark.filterwarnings("ignore:.*(the same JSON|told apart|arrive as a list)")

ROUTES = ("argument", "checkpoint", "reply", "task's result", "child's result", "event")
NOT_WHOLE = ("NoneType", "Sequence", "Collection", "own timedelta")
"""These are refused as a whole parameter."""


def assert_takes_every_route(specimen):
    annotation, seen = specimen.type, []
    sent, asked = Event("sent", annotation), Request("asked", annotation, reply=annotation)

    @task(retries=0)
    def echo(given: annotation) -> annotation:
        def part() -> annotation:
            return given

        seen.extend([given, task_context().checkpoint(part)])
        return given

    @workflow
    def child(given: annotation) -> annotation:
        return given

    @workflow
    def relay(given: annotation, key: str, is_first: bool) -> tuple[annotation, annotation, annotation]:
        @interrupt(asked)
        def answer(content: annotation) -> annotation:
            return content

        if is_first:
            restart(given, key, False)
        return echo(given), child(given), sent.wait(key)

    cluster = Cluster(relay, retries=False)
    for key, value in enumerate(specimen.values):
        seen.clear()
        run = cluster.start(relay, value, str(key), True)
        assert run.status == "RUNNING", run.result
        seen.append(cluster.request(run, asked, value))
        cluster.send(sent, str(key), value)
        for route, arrived in zip(ROUTES, [*seen, *run.result], strict=True):
            assert details(arrived) == details(value), f"{route}: {value!r} arrives as {arrived!r} in {annotation}"
    assert_is_printed_or_refused(specimen, echo)
    assert_comes_from_outside(specimen, names_task=True)
    assert_fills_a_form(specimen)


def assert_is_printed_or_refused(specimen, echo):
    """A workflow can only pass some values on."""

    @workflow
    def look(given: specimen.type) -> list[str]:
        return [repr(given), repr(echo(given))]

    try:
        cluster = Cluster(look, retries=False)
    except WorkflowSyntaxError as refusal:
        assert re.search("can only pass|cannot print", str(refusal))
        return
    for value in specimen.values:
        try:
            assert cluster.start(look, value).result == [repr(value)] * 2
        except RunFailed as failed:
            assert "Unsupported" in str(failed)


def assert_comes_from_outside(specimen, names_task):
    annotation, tokens = specimen.type, []

    @task
    def job() -> annotation:
        tokens.append(task_context().token)
        raise CompleteLater(60)

    @workflow
    def waits() -> annotation:
        return job()

    cluster = Cluster(waits, retries=False)
    for value in specimen.values:
        run = cluster.start(waits)
        cluster.complete(tokens[-1], value, task=job if names_task else None)
        assert details(run.result) == details(value), f"callback: {value!r} arrives as {run.result!r}"


def assert_fills_a_form(specimen):
    @dataclass
    class Form:
        second: specimen.type
        first: specimen.type

    @workflow
    def asks() -> Form:
        return ask(Form, group="all")

    cluster = Cluster(asks, retries=False)
    for form in map(Form, specimen.values, reversed(specimen.values), strict=False):
        run = cluster.start(asks)
        cluster.answer(form)
        assert details(run.result) == details(form), f"{form!r} arrives as {run.result!r}"


@pytest.fixture(autouse=True)
def any_value():
    """These tests are about the codec, which also carries the values that a caller may not send, such as NaN."""
    with unchecked_values():
        yield


RECORDS = {"subclass": LEAVES["subclass"], "optional": union(LEAVES["naive"], LEAVES["subclass"], LEAVES["NoneType"])}
RECORDS |= {name: nest(LEAVES["int"]) for name, nest in NESTINGS.items() if "twins" in name}


@pytest.mark.parametrize("name", with_slow(RECORDS, 1))
def test_a_callback_that_names_no_task_keeps_the_classes_of_records(name):
    for specimen in (RECORDS[name], NESTINGS["dict"](NESTINGS["list"](RECORDS[name]))):
        assert_comes_from_outside(specimen, names_task=False)


def descendants(kind):
    return {each for subclass in kind.__subclasses__() for each in (subclass, *descendants(subclass))}


def test_each_type_of_the_codec_has_a_specimen():
    assert specimens.SCALARS.keys() == scalars.SCALARS.keys()
    assert specimens.SUBCLASS_ARGUMENTS.keys() == {*wrappers._SCALAR_BASES, *wrappers._COLLECTIONS}
    assert specimens.ABSTRACT.keys() == {*compiler._CONCRETE, abc.Sequence, abc.Collection}
    generated = [*LEAVES.values(), *(nest(LEAVES["int"]) for nest in NESTINGS.values())]
    shapes = [shape for each in generated for shape in walk(compiler.shape_of(each.type, Dialect.JSON))]
    missing = descendants(Shape) - {base for shape in shapes for base in type(shape).__mro__}
    # Two are types that are refused or cause a warning, and envelopes need keys and a store.
    # The last two need serializers, which `generated_classes.py` has.
    untested = {"Unsupported", "FactoryLost", "Enveloped", "_Adapted", "SerializedModel"}
    assert {each.__name__ for each in missing} == untested


@pytest.mark.parametrize("name", with_slow(sorted(LEAVES, key=lambda name: name != "struct"), 1))
def test_a_value_arrives_unchanged(name):
    assert_takes_every_route(NESTINGS["list"](LEAVES[name]) if name in NOT_WHOLE else LEAVES[name])


@pytest.mark.slow
@pytest.mark.sampled(8)
@pytest.mark.parametrize("name", NESTINGS)
def test_a_nested_value_arrives_unchanged(name):
    inner = union(LEAVES["literal"], LEAVES["Wine"], LEAVES["time"])
    assert_takes_every_route(NESTINGS["list"](NESTINGS[name](inner)))


def assert_passes_both_codecs(specimen):
    """It is much quicker than a run."""
    annotation = list[specimen.type]
    sent = stored(to_value(specimen.values, annotation))
    messages = [sent]
    try:
        messages.append(Program(annotation).pass_on(sent))
    except Raised as refusal:  # A program cannot hash NaN or an opaque value, and says so.
        assert re.search("(NaN|object) as a key is not supported", refusal.error.arguments[0])
    for message in messages:
        assert details(from_value(message, annotation)) == details(specimen.values), f"{annotation} {message}"


@pytest.mark.slow
@pytest.mark.sampled(15)
@pytest.mark.parametrize("name", LEAVES)
def test_the_members_of_every_union_stay_apart(name):
    for other in LEAVES.values():
        assert_passes_both_codecs(union(LEAVES[name], other))


@pytest.mark.slow
@pytest.mark.sampled(4)
@pytest.mark.parametrize("seed", range(20))
def test_values_of_many_random_types_pass_both_codecs(seed):
    random = Random(seed)
    for _ in range(50):
        assert_passes_both_codecs(drawn(random, 3))


@pytest.mark.sampled(4)
@pytest.mark.parametrize("seed", with_slow(range(60), 1))
def test_a_value_of_a_random_type_arrives_unchanged(seed):
    assert_takes_every_route(NESTINGS["list"](drawn(Random(seed), 1 + seed % 3)))
