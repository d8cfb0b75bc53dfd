"""A pydantic model keeps its `model_fields_set` through clients, workflows and workers."""

import textwrap
from datetime import timedelta

import pytest

from konik.api.pb.streams_pb2 import StreamPieces
from konik.api.pb.worker_pb2 import StreamChunk
from konik.sdk import from_value, to_value
from konik.sdk.language import pieces
from konik.sdk.language.attempts import run_blocking
from konik.statemachine.queries.shared.stream_cursors import StreamPosition
from konik.testing import Cluster
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow

PROGRAM = """
import copy
from collections import deque
from dataclasses import dataclass, field
from datetime import timedelta
from uuid import UUID, uuid4
from pydantic import BaseModel, Field, RootModel, field_serializer, model_serializer, model_validator
from konik.sdk import *

class Patch(BaseModel):
    name: str | None = None
    email: str | None = None
    labels: list[str] = []

class Urgent(Patch):
    code: int | str = 0

class Stamped(Patch):
    id: UUID = Field(default_factory=uuid4)

class Checked(Patch):
    @model_validator(mode="after")
    def has_one_field(self):
        assert len(self.model_fields_set) == 1
        return self

class Batch(BaseModel):
    patches: dict[str, list[Patch]]
    note: str = ""

class Envelope(BaseModel):
    count: int = 0
    note: str | None = None

@dataclass
class Plain:
    name: str | None
    email: str | None

CLEAR = Patch(email=None)
changes, changed, saved = Stream("changes", Patch), Event("changed", Patch), WorkflowEvent("saved", Patch)

class Order(BaseModel):
    patch: Patch = CLEAR
    made: list[Patch] = Field(default_factory=lambda: [Patch(name="m")])

@dataclass
class Job:
    patch: Patch = field(default_factory=Patch)

class Serialized(Stamped):
    @model_serializer(mode="wrap")
    def write(self, handler):
        return handler(self)

class Sorted(BaseModel):
    patches: list[Patch]
    note: str = ""

    @field_serializer("patches")
    def write(self, patches):
        return sorted(patches, key=lambda each: each.name or "")

class Reversed(RootModel[list[Patch]]):
    @field_serializer("root")
    def write(self, patches):
        return sorted(patches, key=lambda each: each.name or "", reverse=True)

class Rooted(BaseModel):
    patches: Reversed

class Parsed(BaseModel):
    patch: Patch

    @model_validator(mode="before")
    @classmethod
    def read(cls, data):
        data["patch"].get("name")
        return data

class Rejected(Failure):
    content: Patch

@task
def reject(patch: Patch) -> None:
    raise Rejected(patch)

@task
def clear(patch: Patch = CLEAR) -> str:
    return save([patch])

@task(retries=1)
def announce() -> Patch:
    def write() -> Patch:
        changes.write(CLEAR)
        return CLEAR

    patch = task_context().checkpoint(write)
    if not task_context().attempt_number:
        raise ConnectionError
    return patch

@task
def save(patches: list[Patch]) -> str:
    return str([sorted(each.model_fields_set) for each in patches])

@task
def save_batch(batch: Batch) -> str:
    return batch.model_dump_json(exclude_unset=True)

@task
def post(envelope: Envelope) -> str:
    return envelope.model_dump_json(exclude_unset=True)

@task
def load(count: int) -> Batch:
    return Batch(patches=dict(a=[Patch(name="a") if n % 3 else CLEAR for n in range(count)]))

@task
def queued() -> deque[Patch]:
    return deque([Patch(), Urgent(code="x")])

@task
def drain(patches: deque[Patch]) -> str:
    return save(list(patches))

@workflow
def child(patch: Patch = CLEAR) -> Patch:
    return patch

@workflow
def flow(given: Patch, default: Patch = CLEAR, envelope: Envelope = Envelope(count=0)) -> str:
"""
BODIES = [
    "return save([given, default, CLEAR, Patch(), Patch(name=given.name), Stamped(email='e'), Checked(name='c')])",
    "given.email = None; sleep(timedelta(hours=1)); return save([given])",
    "given.labels.append('x'); sleep(timedelta(hours=1)); return save([child(given)])",
    "return save([copy.copy(given), copy.deepcopy(given), given.model_copy(update={'email': None}), given])",
    "rows = load(4).patches['a']; one = rows[3]; sleep(timedelta(hours=1)); return save([one, *rows])",
    "batch = load(40); sleep(timedelta(hours=1)); return save_batch(batch) + save(batch.patches['a'])",
    "batch = load(3); batch.patches['a'][0].name = 'b'; sleep(timedelta(hours=1)); return save_batch(batch)",
    "return save_batch(Batch(patches={'a': [{'name': given.name}, given]}))",
    "row = {'name': given.name}; return save([Patch(**row), Stamped(**row), Urgent(code='x')])",
    "return post(envelope) + post(Envelope(note=None))",
    "return drain(queued())",
    "rows = load(20_000).patches['a']; return save([rows[0], rows[-1]])",
    "order = Order(**{}); return save([order.patch, *order.made, Job().patch, child()]) + clear()",
    "try: reject(given)\nexcept Rejected as error: return save([error.content])\nreturn ''",
    "if given.name: restart(Patch(labels=[]))\nreturn save([given, default])",
]
HOUR = timedelta(hours=1)


def program(body="return ''"):
    return module_of(PROGRAM + textwrap.indent(body, "    ") + "\n")


@pytest.mark.parametrize("body", BODIES)
def test_a_task_sees_the_same_set_fields_as_in_python(body):
    shop = program(body)
    run = (cluster := Cluster(shop.flow, retries=False)).start(shop.flow, shop.Patch(name="Ada"))
    cluster.skip(HOUR)
    assert run.result == shop.flow(shop.Patch(name="Ada"))


def test_a_field_that_json_or_an_answer_leaves_out_is_unset():
    shop = program("return save([given]) + post(ask(Envelope, group='staff'))")
    run = (cluster := Cluster(shop.flow, retries=False)).start(shop.flow, {"email": None})
    cluster.answer(shop.Envelope(note="n"))
    assert run.result == """[['email']]{"note":"n"}"""


def with_relay(annotation, returns, result):
    return module_of(
        f"{PROGRAM}    ...\n@workflow\ndef relay(value: {annotation}) -> {returns}:\n    return {result}\n"
    )


@pytest.mark.parametrize(("kind", "expected"), [("Order", {"email"}), ("Job", set())])
def test_the_default_of_an_omitted_field_keeps_its_set_fields(kind, expected):
    shop = with_relay(kind, "Patch", "value.patch")
    cluster = Cluster(shop.relay, retries=False)
    run_blocking(cluster.client().run_wf("relay", {"value": {}}, id="empty"))
    assert cluster.run(shop.relay, "empty").result.model_fields_set == expected


@pytest.mark.parametrize(
    ("kind", "data"),
    [
        ("Serialized", {"email": None}),
        ("Sorted", {"patches": [{"name": "b"}, {"email": None}]}),
        ("Rooted", {"patches": [{"email": None}, {"name": "b"}]}),
        ("Parsed", {"patch": {"email": None}}),
    ],
)
def test_a_model_that_pydantic_writes_or_reads_keeps_its_set_fields(kind, data):
    shop = with_relay(kind, f"list[{kind}]", "[value]")
    sent = getattr(shop, kind).model_validate(data)
    (received,) = Cluster(shop.relay, retries=False).start(shop.relay, sent).result
    assert received.model_dump(exclude_unset=True) == sent.model_dump(exclude_unset=True)
    assert received.model_dump() == sent.model_dump()


def test_streams_checkpoints_and_events_keep_the_set_fields():
    shop = program("saved.throw(announce()); return save([changed.wait('k')])")
    run = (cluster := Cluster(shop.flow, retries=True)).start(shop.flow, shop.Patch())
    cluster.skip(HOUR)
    cluster.send(shop.changed, "k", shop.CLEAR)
    assert run.result == shop.save([each.content for each in run.events(shop.saved)]) == "[['email']]"
    assert shop.save(run.stream(shop.changes)) == "[['email']]"


def test_readers_get_the_tags_apart_from_the_json():
    chunk, read = StreamChunk(name="s"), StreamPieces()
    for piece in ("1", "2\n[]", "3"):
        pieces.append_to(chunk, piece)
    StreamPosition("", "s").read(1, 1, chunk, read)
    assert [(each.json, each.tags) for each in read.items] == [("1", ""), ("2", "[]"), ("3", "")]


def test_the_pieces_of_a_checkpoint_keep_their_tags_in_both_stored_forms():
    recording = pieces.Recording()
    recording("s", "1")
    recording("s", "2\n[]")
    for kept in (recording.kept(0), {"streamed": [["s", "1"], ["s", "2"]], "streamed_tags": {"1": "[]"}}):
        with pieces.sent_to(replayed := pieces.Recording()):
            pieces.replay(kept)
        assert replayed.kept(0) == {"streamed": [("s", "1"), ("s", "2\n[]")]}


def test_a_job_has_the_set_fields_of_its_default():
    shop = program("return clear()")
    job = Cluster(shop.flow, retries=False).start(shop.clear)
    assert job.result == "[['email']]"
    assert job.variables["patch"] is None  # Only the worker has a computed default.


def test_an_answer_can_set_a_field_to_its_default():
    shop = program("return post(ask(Envelope, group='staff'))")
    run = (cluster := Cluster(shop.flow, retries=False)).start(shop.flow, shop.Patch())
    cluster.answer(shop.Envelope(note=None))
    assert run.result == '{"note":null}'


def test_other_readers_get_all_fields():
    shop = program()
    sent = to_value(shop.Patch(name="Ada"))
    assert (sent.unset, sent.tags) == (bytes([0b1100]), "")
    assert from_value(sent, shop.Plain) == shop.Plain("Ada", None)
    assert from_value(sent) == from_value(sent, dict[str, str | list | None]) == shop.Patch(name="Ada").model_dump()


@pytest.mark.parametrize("bitmap", [b"\xff" * 99, b"\0"], ids=["too long", "empty"])
def test_a_wrong_bitmap_changes_no_value(bitmap):
    shop = program("return f'{given} {child(given)}'")
    sent = to_value(patch := shop.Patch(name="Ada", labels=["x"]))
    sent.unset = bitmap
    assert Cluster(shop.flow, retries=False).start(shop.flow, sent).result == f"{patch} {patch}"
