"""A value whose type is not declared keeps its class, or is refused when it is sent."""

import json
import random
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any
from unittest.mock import patch
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import (
    Event,
    Failure,
    Masked,
    Stored,
    ValueConversionError,
    WorkflowSyntaxError,
    from_value,
    task,
    to_value,
    workflow,
)
from konik.sdk.cli.values import in_full
from konik.sdk.language import reports
from konik.sdk.outbox.commands import Send
from konik.sdk.resources import modules
from konik.sdk.values import losses
from konik.statemachine import version
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version
from tests.workflows.python import outcome_of, same_as_python
from tests.workflows.shop import release

HASHABLE = [
    *(None, True, 7, 2.5, "a", "2027-01-05", Decimal("19.90"), UUID(int=5), date(2027, 1, 5), time(8, 30), b"\xff\x00"),
    *(datetime(2027, 10, 31, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin")), datetime(2027, 1, 5, tzinfo=UTC)),
    *(timedelta(minutes=90), (1, (Decimal(2), "b")), frozenset({3})),
]
KEYS = [each for each in HASHABLE if each != "2027-01-05"]  # It has the JSON of the date.
LEAVES = [*HASHABLE, {date(2027, 1, 6)}, Counter({8: 2}), {"$float": "nan"}, {"$int": "5"}, (), [], {}]


class Color(Enum):
    RED = "red"


@dataclass
class Box:
    data: Any = None


class Model(BaseModel):
    data: Any = None
    _visits: int = 0


def random_value(chance, depth=3):
    kind = chance.choice([list, tuple, dict, None]) if depth else None
    if kind is None:
        return chance.choice(LEAVES)
    if kind is dict:
        return {key: random_value(chance, depth - 1) for key in chance.sample(KEYS, chance.randrange(4))}
    return kind(random_value(chance, depth - 1) for _ in range(chance.randrange(4)))


VALUES = [*LEAVES, *(random_value(random.Random(seed)) for seed in range(40))]
changed = Event("changed", dict)


@task
def echo(value: Any) -> Any:
    return value


@task
def echo_records(box: Box, model: Model) -> tuple[Box, Model]:
    return box, model


@workflow
def inner(values: list) -> dict:
    return {"value": echo(values[0])}


@workflow
def passing(row: dict, model: Model) -> list:
    box, model = echo_records(Box(row["value"]), model)
    return [inner([row["value"]])["value"], box.data, model.data, changed.wait("key")["value"]]


def test_it_keeps_its_class_on_every_route():
    cluster = Cluster(passing, echo)
    for value in VALUES:
        run = cluster.start(passing, {"value": value}, Model(data=value))
        cluster.send(changed, "key", {"value": value})
        assert repr(run.result) == repr([value] * 4)
        assert repr(cluster.start(echo, value).result) == repr(value)


@task
def samples() -> list[dict]:
    return [{"value": value, 7: [value]} for value in VALUES]


@workflow
def taking_apart() -> list:
    rows = samples()
    echo(None)  # The rows are stored before they are opened, and again afterwards.
    values = [row["value"] for row in rows]
    rows[0][7].append(1)
    echo(None)
    return [values, rows, [[each for each in value] for value in values if isinstance(value, tuple | dict)]]


@workflow
def changing(row: dict) -> dict:
    row["set"].add(3)
    row["counter"]["b"] += 1
    row["is_known"] = (1, 2) in row["frozen"] and row["pair"] == (1, 2)
    echo(None)
    return row


def test_a_packed_value_keeps_its_classes_when_it_is_opened_or_changed():
    assert '"each"' in to_value(samples(), list[dict]).tags
    assert repr(Cluster(taking_apart).start(taking_apart).result) == repr(taking_apart())
    row = {"set": {1, 2}, "counter": Counter("a"), "frozen": frozenset({(1, 2)}), "pair": (1, 2)}
    assert repr(Cluster(changing).start(changing, row).result) == repr(changing(row))


@workflow
def doubling(row: dict) -> str:
    return str(row["price"] * 2)


@pytest.mark.parametrize("tag", ['"class","decimal"', '"class","tuple"', '"each",["class","uuid",[5]]'])
def test_a_part_that_does_not_fit_its_tag_fails_the_run(tag):
    row = VariableValue(json_obj='{"price":"much"}', tags=f"[[1,{tag}]]")
    assert "does not fit its tag" in outcome_of(Cluster(doubling).start(doubling, row))


def test_a_reader_of_plain_json_gets_the_same_document():
    for value in VALUES:
        kept, plain = to_value([value], list), to_value([value])
        assert json.loads(kept.json_arr) == json.loads(plain.json_arr)
        assert '"class"' not in plain.tags


@task
def stock() -> dict:
    return {7: (Decimal("19.90"), 3)}


@workflow
def worth(article: int) -> str:
    price, count = stock().get(article, ("none", 1))
    return str(price * count)


def test_a_workflow_computes_with_it():
    assert same_as_python(worth, 7) == "59.70"


@task
def class_of(items: Collection[int]) -> str:
    return type(items).__name__


@task
def declared_class_of(items: list[int]) -> str:
    return type(items).__name__


@workflow
def rights(items: Sequence[int] = (1, 2), others: tuple[Collection[int] | str] = ("",)) -> list:
    return [items == (1, 2), class_of(items), class_of(set(items)), others]


@pytest.mark.parametrize("arguments", [(), ((1, 2),), ([1, 2],), ([], (frozenset({1}),))])
def test_a_sequence_or_a_collection_keeps_its_class(arguments):
    assert repr(same_as_python(rights, *arguments)) == repr(rights(*arguments))


def test_a_declared_list_is_a_list():
    assert Cluster(declared_class_of).start(declared_class_of, (1,)).result == "list"


@pytest.mark.parametrize("union", [str | Decimal, Decimal | str])
def test_the_tag_chooses_the_member_of_a_union(union):
    assert from_value(to_value([Decimal(1)], list), list[union]) == [Decimal(1)]


@task(retries=0)
def color() -> dict:
    return {"color": Color.RED}


@workflow
def paint() -> bool:
    return color()["color"] == "red"


@workflow
def relay(is_boxed: bool) -> None:
    value = 1
    if is_boxed:
        value = Box()
    echo([value])


def test_another_class_is_refused_when_it_is_sent():
    class Refused(Failure):
        content: dict

    cluster = Cluster(passing, echo, paint, relay, retries=False)
    row = {"value": [{Color.RED: 1}]}
    for send in (
        lambda: cluster.start(passing, row, Model()),
        lambda: cluster.start(echo, row),
        lambda: cluster.send(changed, "key", row),
        lambda: cluster.start(passing, {"value": 1}, Model()).set(row=row),
        lambda: reports.raised(Refused(row)),
        lambda: Send(changed, "key", row, None, "default")._request(),
    ):
        with pytest.raises(ValueConversionError, match="class Color would arrive as plain JSON"):
            send()
    assert cluster.start(paint).is_held
    assert "at ['color'], a value of class Color would arrive as plain JSON" in cluster.incidents()[0].error
    assert cluster.start(relay, True).is_held
    assert any("a value of class Box would arrive" in incident.error for incident in cluster.incidents())
    assert cluster.start(relay, False).status == "COMPLETED"


def test_a_refusal_names_its_path():
    (loss,) = losses.losses_in([Box({"a": (Box(),)}), Box()], list[Box])
    assert loss.startswith("at [0].data['a'][0], a value of class Box")
    for declared, path in (dict, "['a']"), (Annotated[dict, Stored()], "['a']"), (Masked[dict], "[…]"):
        (loss,) = losses.losses_in({"a": Color.RED}, declared)
        assert loss.startswith(f"at {path}, a value of class Color")
    model = Model()
    assert not list(losses.losses_in(model, Model))
    model._visits = 1
    assert "Model._visits" in next(losses.losses_in(model, Model))


PROGRAM = f"""
from datetime import timedelta
from {__name__} import *
from konik.sdk import *

BOXES = dict(a=Box())

@dataclass
class Vote:
    is_for: bool

@task
def in_java(row: dict) -> None: ...

@workflow
def flow(box: Box, color: Color) -> None:
    {{}}
"""


@pytest.mark.parametrize(
    "body",
    [
        "echo(box)",
        "echo({'a': [color]})",
        "echo(dict(a=(1, box)))",
        "echo({color: 1})",
        "row = {}; row['a'] = box; echo(row)",
        "echo(BOXES)",
        "inner([box])",
        "echo_records(Box(color), Model())",
        "ask(Vote, group='g', reminders=[reminder(timedelta(1), echo, box)])",
    ],
)
def test_the_deploy_refuses_the_line_if_the_class_is_known(tmp_path, body):
    with pytest.raises(WorkflowSyntaxError, match="would arrive as plain JSON") as refusal:
        release(PROGRAM.format(body), tmp_path).flow.compile()
    assert refusal.value.lineno == PROGRAM.count("\n")


def test_a_person_and_a_declared_task_get_the_json_of_a_record(tmp_path):
    module = release(PROGRAM.format("in_java({'box': box}); ask(Vote, group='g', show={'box': box, 'n': 1})"), tmp_path)
    cluster, rows = Cluster(module.flow), []
    cluster.replace(module.in_java, rows.append)
    cluster.start(module.flow, Box(1), Color.RED)
    assert rows == [{"box": {"data": 1}}]
    assert cluster.form(cluster.forms()[0].id).shown == {"box": {"data": 1}, "n": 1}


EARLIER = f"""
from {__name__} import *

@workflow
def flow(key: str) -> list:
    changed.wait(key)
    return [stock(), color()["color"]] if {{}} else [stock()]
"""


def test_a_run_of_language_7_keeps_its_rules_until_it_migrates(tmp_path):
    with patch.object(modules, "LANGUAGE", 7):
        earlier = release(EARLIER.format(True), tmp_path).flow
        cluster = Cluster(earlier)
    staying, moving = cluster.start(earlier, "a"), cluster.start(earlier, "b")
    cluster.send(changed, "a", {})
    assert staying.result == [{"7": ["19.90", 3]}, "red"]
    cluster.deploy(release(EARLIER.format(False), tmp_path).flow)
    moving.migrate()
    cluster.send(changed, "b", {})
    assert moving.result == [stock()]


def test_a_job_of_version_7_keeps_its_rules(any_version):
    cluster = cluster_of_version(7)
    old = cluster.start(color.options(delay=timedelta(1)))
    activate(cluster, version.KNOWN)
    new = cluster.start(color)
    cluster.skip(timedelta(2))
    assert old.result == {"color": "red"}
    assert "would arrive as plain JSON" in outcome_of(new)


def test_the_command_line_prints_the_plain_json():
    assert in_full(to_value({7: {Decimal(1)}, "wait": timedelta(1)}, dict)) == '{"7": ["1"], "wait": 86400.0}'
