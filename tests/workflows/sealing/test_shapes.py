"""The marker search: a Sealed part is sealed or refused, in every record library and under every hook."""

import dataclasses
import itertools
import warnings
from typing import Annotated

import pydantic
import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore.names import Owner
from konik.sdk import (
    Event,
    Sealed,
    Stream,
    TaskSignatureError,
    ValueConversionError,
    WorkflowError,
    task,
    task_context,
    workflow,
)
from konik.sdk.values import transfers
from konik.sdk.values.conversion import from_value, to_value
from konik.testing import Cluster
from tests.workflows.envelopes.clinic import Secret, files
from tests.workflows.sealing.marker import MARKER, has_marker, sentry_of_the_guide, watching
from tests.workflows.sealing.shapes import LAYERS, LEAVES, SUPPORTED, Unbuildable, build, is_valid, sampled

REFUSALS = (ValueConversionError, TaskSignatureError, WorkflowError)

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]


def stored(objects):
    found = b"".join(each.read_bytes() for each in files(objects))
    for each in files(objects):
        each.unlink()
    return found


def outcome(leaf, layers, objects):
    try:
        kind, value = build(leaf, layers)
    except Unbuildable:
        return "unbuildable"
    with transfers.owned_by(lambda: Owner("default", "runs", ("run",))), warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        try:
            sent = to_value(value, kind).SerializeToString()
        except ValueConversionError as error:
            return "leaked" if has_marker(str(error)) else "refused"
    return "leaked" if has_marker(sent + stored(objects) + str([vars(each) for each in said]).encode()) else "sealed"


def leaking(shapes, objects):
    outcomes = {each: outcome(*each, objects) for each in shapes if is_valid(each[1])}
    assert "sealed" in outcomes.values() or "refused" in outcomes.values()
    return [shape for shape, each in outcomes.items() if each == "leaked"]


def test_the_search_finds_a_plain_value_in_each_encoding():
    for value in (MARKER, {"a": MARKER.encode()}, {"a": b"1" + MARKER.encode()}, MARKER.encode().hex()):
        assert has_marker(to_value(value).SerializeToString())


def test_each_layer_seals_or_refuses(objects):
    shapes = [("str", (name,) if is_valid([name]) else ("dataclass", name)) for name in LAYERS]
    assert [each for each in shapes if outcome(*each, objects) not in ("sealed", "refused")] == []


def test_each_hook_seals_or_refuses_a_record_inside_it(objects):
    assert leaking([("str", ("model", name)) for name in LAYERS], objects) == []


@pytest.mark.parametrize("inner", ["str", "dataclass", "model", "msgspec", "attrs", "typed_dict"])
def test_a_supported_layer_delivers_the_value(inner):
    for name in sorted(SUPPORTED - {"stored"}):
        kind, value = build("str", (name,) if inner == "str" else (inner, name))
        assert from_value(to_value(value, kind), kind) == value, name


@pytest.mark.parametrize("name", ["plain_field_serializer", "wrap_field_serializer", "root_model"])
def test_a_plain_value_that_an_earlier_release_has_stored_is_read(name):
    kind, value = build("str", ("model", name))
    inner = f'{{"part": "{MARKER}", "label": "plain"}}'
    assert from_value(VariableValue(json_obj=inner if name == "root_model" else f'{{"part": {inner}}}'), kind) == value


@pytest.mark.parametrize("name", ["converted", "any_under_serializer", "sibling_serializer", "any_in_array_like"])
def test_a_refusal_names_the_marker_and_sealing_the_whole_value_helps(name):
    kind, value = build("str", ("dataclass", name))
    with pytest.raises(ValueConversionError, match="Sealed part"):
        to_value(value, kind)
    if name == "any_under_serializer":  # Its record would arrive as a dict, so the model would not arrive equal.
        with pytest.raises(ValueConversionError, match="would change the value again on arrival"):
            to_value(value, Annotated[kind, Sealed()])
    else:
        assert "$sealed" in to_value(value, Annotated[kind, Sealed()]).json_obj


@pytest.mark.sampled(5)
@pytest.mark.parametrize("outer", LAYERS)
def test_each_pair_of_layers(outer, objects):
    shapes = [("str", (inner, outer)) for inner in LAYERS] + [(leaf, (outer,)) for leaf in LEAVES]
    assert leaking(shapes, objects) == []


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("seed", "depth"), list(itertools.product(range(4), (3, 4))))
def test_deeper_shapes(seed, depth, objects):
    assert leaking(sampled(seed, 500, depth), objects) == []


def routes(kind):
    """A workflow that passes a value through an input, an event, a stream, a checkpoint, a result and an error."""
    arrived, pieces = Event("arrived", kind), Stream("pieces", kind)

    @task
    def carry(value: kind) -> kind:
        task_context().log(value)
        return task_context().checkpoint(lambda each: each, value)

    @task
    def stream(value: kind) -> None:
        pieces.write(value)

    @task
    def fail(value: kind) -> None:
        raise ValueError(value)

    @workflow
    def flow(value: kind) -> None:
        for each in (0, 1, 2):
            try:
                if each == 0:
                    carry(value)
                elif each == 1:
                    stream(value)
                else:
                    fail(arrived.wait("key"))
            except Exception:
                if each == 2:
                    raise

    return flow, arrived


@dataclasses.dataclass
class Account:
    name: str
    key: Secret = dataclasses.field(default_factory=lambda: MARKER)


class Login(pydantic.BaseModel):
    key: Secret = pydantic.Field(default_factory=lambda: MARKER)


def test_a_default_factory_is_not_compiled():
    @workflow
    def takes(account: Account, login: Login) -> str:
        return account.name

    @workflow
    def makes_a_dataclass() -> Account:
        return Account("ada")

    @workflow
    def makes_a_model() -> Login:
        return Login()

    with watching() as exports:
        assert Cluster(takes).start(takes, Account("ada"), Login()).result == "ada"
        for each in (makes_a_dataclass, makes_a_model):
            with pytest.raises(WorkflowError, match="seal its default"):
                Cluster(each)
        assert exports.leaks() == []


ROUTED = [
    ("str", ("model", "wrap_field_serializer")),
    *sampled(0, 60, 2, SUPPORTED),
    *(("str", (name,)) for name in LAYERS if is_valid([name])),
    *sampled(1, 150, 3),
]


@pytest.mark.sampled(20)
@pytest.mark.parametrize(("leaf", "layers"), ROUTED)
def test_nothing_that_a_run_exports_has_the_marker(leaf, layers, objects):
    with watching() as exports:
        cluster = Cluster(interceptors=[sentry_of_the_guide()], retries=False)
        cluster.sync_client().subscribe("all")
        try:
            kind, value = build(leaf, layers)
            flow, arrived = routes(kind)
            cluster = Cluster(flow, interceptors=[sentry_of_the_guide()], retries=False)
            cluster.sync_client().subscribe("all")
            run = cluster.start(flow, value)
            cluster.send(arrived, "key", value)
        except (Unbuildable, *REFUSALS):
            assert len(layers) > 1 or layers[0] not in SUPPORTED
        else:
            assert run.status == "ERROR" and any("exception" in each for each in exports.events)
        assert exports.leaks(cluster) == []
    assert not has_marker(stored(objects))


def test_a_serializer_reads_the_private_attributes_that_do_not_depend_on_a_sealed_part():
    class Style:
        def __init__(self):
            self.sign = "$"

    class Invoice(pydantic.BaseModel):
        line: str
        card: Annotated[str, Sealed()]
        _width: int = 4
        _style: Style = pydantic.PrivateAttr(default_factory=Style)
        _upper: str = ""
        _card: str = ""

        def model_post_init(self, context):
            self._upper = self.line.upper()
            self._card = self.card

        @pydantic.field_serializer("line")
        def padded(self, line):
            return self._card if line == "card" else self._upper.ljust(self._width, self._style.sign)

    assert from_value(to_value(Invoice(line="ab", card="1"), Invoice), Invoice).line == "ab"
    with pytest.raises(ValueConversionError, match="cannot read a Sealed part"):
        to_value(Invoice(line="card", card="1"), Invoice)
