"""Annotations are read at the first use of a declaration, so they may name classes that are defined further down."""

import sys

import pytest

from konik.sdk import TaskSignatureError, Worker, WorkflowError, WorkflowSyntaxError
from konik.sdk.cli import loader
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

IMPORTS = """
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, NamedTuple, TypedDict
import attrs, msgspec, pydantic
from konik.sdk import *
"""

CLASSES = {
    "dataclass": "@dataclass\nclass {}",
    "slots": "@dataclass(slots=True, frozen=True)\nclass {}",
    "struct": "@struct\n@dataclass\nclass {}",
    "attrs": "@attrs.define\nclass {}",
    "msgspec": "class {}(msgspec.Struct)",
    "pydantic": "class {}(pydantic.BaseModel)",
    "pydantic dataclass": "@pydantic.dataclasses.dataclass\nclass {}",
    "named tuple": "class {}(NamedTuple)",
    "typed dict": "class {}(TypedDict)",
}

DECLARATIONS = """
@workflow
def flow(order: Order) -> Order:
    @interrupt(changed)
    def change(line: Order) -> Order:
        return line

    try:
        refuse(order)
    except Refused as error:
        order = error.content
    published.throw(order)
    return copy_twice(echo(paid.wait("a") if wait([order]) else order))

class Refused(Failure):
    content: Order

@task
def echo(order: Annotated[Order, Var(name="given")], context: TaskContext) -> Order:
    progress.write(order)
    return order

@task(retries=1, name="refusal")
async def refuse_later(order: Order) -> None:
    raise Refused(order)

@task
def refuse(order: Order) -> None:
    raise Refused(order)

@task
def wait(orders: Orders) -> bool:
    return True

type Orders = list[Order]

class Copier:
    def copy(self, order: Order) -> Order:
        return order

copy_twice = task(Copier().copy).options(retries=2)
nightly = echo.every("0 3 * * *")

{order}:
    line: Line

paid = Event("paid", Order)
hook = Webhook("shop", paid, signature="standard", key="id", content="order")
changed = Request("changed", Order, reply=Order)
published = WorkflowEvent("published", Order)
progress = Stream("progress", Order)

{line}:
    count: int
"""


@pytest.mark.parametrize("style", CLASSES.values(), ids=CLASSES)
def test_declarations_may_precede_their_classes(style):
    module = module_of(IMPORTS + DECLARATIONS.format(order=style.format("Order"), line=style.format("Line")))
    cluster = Cluster(module.flow)
    order = module.Order(line=module.Line(count=3))
    run = cluster.start(module.flow, order)
    assert cluster.request(run, module.changed, order) == order
    content = [[4]] if isinstance(order, tuple) else {"line": {"count": 4}}
    cluster.deliver(module.hook, {"id": "a", "order": content})
    assert run.result == module.Order(line=module.Line(count=4))
    assert cluster.start(module.refuse_later, order).failure == "refused"


@pytest.mark.parametrize("library", [name for name in CLASSES if name != "struct"])
def test_classes_may_refer_to_themselves_and_to_each_other(library):
    module = module_of(f"""{IMPORTS}
@task
def echo(tree: Tree) -> Tree:
    return tree

@workflow
def flow(tree: Tree) -> Tree:
    return echo(tree)

{CLASSES[library].format("Tree")}:
    left: Tree | None
    fruit: list[Fruit]

{CLASSES[library].format("Fruit")}:
    seed: Tree | None
""")
    seed = module.Tree(left=None, fruit=[])
    tree = module.Tree(left=seed, fruit=[module.Fruit(seed=seed)])
    assert same_as_python(module.flow, tree) == tree


def test_a_form_and_a_declared_task_may_precede_their_classes():
    module = module_of(f"""{IMPORTS}
import enum

@task(strict=True)
def price(review: Review) -> Review: ...

@workflow
def flow() -> Review:
    return price(ask(Review, user="ann"))

@dataclass
class Review:
    verdict: Verdict

class Verdict(enum.StrEnum):
    GOOD = "good"
""")
    assert [task.name for task in module.flow.tasks] == ["price"]


def test_a_later_class_hides_an_imported_name():
    module = module_of(f"""{IMPORTS}
@task
def echo(request: Request) -> Request:
    return request

@dataclass
class Request:
    path: str
""")
    assert Cluster(module.echo).start(module.echo, module.Request("/")).result == module.Request("/")


def test_a_webhook_sees_the_mask_of_a_later_class():
    module = module_of(f"""{IMPORTS}
@dataclass
class Payment:
    card: Card

hook = Webhook("shop", Event("paid", Payment), signature="standard", key="id")

@dataclass
class Card:
    number: Masked[str]
""")
    assert module.hook._route().is_masked


MISTAKEN = """
{imports}
calls = []

@task
def sound() -> None:
    calls.append("sound")

@task
def load(order: {annotation}) -> None:
    calls.append("load")

@workflow
def flow() -> None:
    sound()
    load(None)

@workflow
def compensating() -> None:
    undo(load, None)
"""


@pytest.mark.parametrize(
    ("imports", "annotation"),
    [
        ("", "Absent"),
        ("lazy from absent import Order", "Order"),
        ("import json", "json.Absent"),
        ("import io", "io.StringIO"),
    ],
)
def test_a_mistake_is_reported_at_each_first_use_before_any_effect(imports, annotation):
    module = module_of(IMPORTS + MISTAKEN.format(imports=imports, annotation=annotation))
    cluster = Cluster(module.sound)
    with pytest.raises(TaskSignatureError, match="load"):
        Worker(cluster.client(), [module.sound, module.load])
    with pytest.raises(TaskSignatureError, match="load"):
        cluster.sync_client().start(module.load, None)
    with pytest.raises(TaskSignatureError, match="load"):
        module.load.options(retries=1)(None)
    for flow, line in [(module.flow, "load(None)"), (module.compensating, "undo(load, None)")]:
        with pytest.raises(WorkflowSyntaxError, match="load") as refusal:
            flow.compile()
        assert refusal.value.text.strip() == line
    assert not module.calls


@pytest.mark.parametrize("field", ["Absent", "Annotated[str, Sealed()]"])
def test_a_mistake_in_the_class_of_a_webhook_stops_the_compilation(field):
    module = module_of(f"""{IMPORTS}
@dataclass
class Payment:
    card: {field}

paid = Event("paid", Payment)
hook = Webhook("shop", paid, signature="standard", key="id")

@workflow
def flow() -> None:
    paid.wait("a")
""")
    with pytest.raises(WorkflowError, match="the webhook shop"):
        module.hook._route()
    with pytest.raises(WorkflowSyntaxError, match=r"the webhook shop|Payment"):
        module.flow.compile()


def test_a_deploy_finds_a_mistake_before_it_connects(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    (file := tmp_path / "mistaken_job.py").write_text(f"{IMPORTS}\n@task\ndef load() -> Absent:\n    pass")
    with pytest.raises(TaskSignatureError, match="an annotation of load"):
        loader.deployed_in(loader.load(str(file)))


@pytest.mark.parametrize("future", ["", "from __future__ import annotations"])
@pytest.mark.parametrize("annotation", ["kind", "'kind'", "list[kind]"])
def test_each_task_of_a_loop_keeps_the_class_of_its_round(annotation, future):
    module = module_of(f"""{future}{IMPORTS}
tasks = []
for kind in (int, str):
    @task(name=f"echo-{{kind.__name__}}")
    def echo(value: {annotation}) -> None:
        pass
    tasks.append(echo)
""")
    expected = [eval(annotation.strip("'"), {"kind": kind}) for kind in (int, str)]
    assert [each.parameters[0].annotation for each in module.tasks] == expected
