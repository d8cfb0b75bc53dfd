"""A pydantic model keeps its `model_fields_set` through clients, workflows and workers."""

import textwrap
from datetime import timedelta

import pytest

from konik.sdk import from_value, to_value
from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.python import module_of
from tests.workflows.test_language_versions import activate, cluster_of_version

PROGRAM = """
import copy
from collections import deque
from dataclasses import dataclass
from datetime import timedelta
from uuid import UUID, uuid4
from pydantic import BaseModel, Field, model_validator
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
def child(patch: Patch) -> Patch:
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
]
HOUR = timedelta(hours=1)


def program(body="return ''"):
    return module_of(PROGRAM + textwrap.indent(body, "    ") + "\n")


@pytest.mark.parametrize("body", sample(BODIES, every=4))
def test_a_task_sees_the_same_set_fields_as_in_python(body):
    shop = program(body)
    run = (cluster := Cluster(shop.flow)).start(shop.flow, shop.Patch(name="Ada"))
    cluster.skip(HOUR)
    assert run.result == shop.flow(shop.Patch(name="Ada"))


def test_a_field_that_json_or_an_answer_leaves_out_is_unset():
    shop = program("return save([given]) + post(ask(Envelope, group='staff'))")
    run = (cluster := Cluster(shop.flow)).start(shop.flow, {"email": None})
    cluster.answer(shop.Envelope(note="n"))
    assert run.result == """[['email']]{"note":"n"}"""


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
    assert Cluster(shop.flow).start(shop.flow, sent).result == f"{patch} {patch}"


def test_an_earlier_version_keeps_its_result_and_its_runs_can_move():
    shop, cluster = program("save([CLEAR]); sleep(timedelta(hours=1)); return save([CLEAR])"), cluster_of_version(4)
    cluster.sync_client().register(shop.flow)
    activate(cluster, 5)
    cluster.sync_client().register(shop.flow)
    staying, moving = (cluster.start(shop.flow, shop.Patch()) for _ in range(2))
    cluster.deploy(shop.flow)
    assert moving.migrate().moved == 1
    cluster.skip(HOUR)
    assert (staying.result, moving.result) == ("[['email', 'labels', 'name']]", "[['email']]")
