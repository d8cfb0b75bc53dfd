"""A record whose hook changes its fields arrives as the workflow has left it."""

from datetime import timedelta

import pytest

from konik.statemachine.storage.tables import TASK_RUNS
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.engine import invariants
from tests.workflows.python import module_of

PROGRAM = """
from dataclasses import dataclass, replace
import attrs, msgspec
from konik.sdk import sleep, struct, task, validate, workflow

@dataclass
class Price:
    cents: int
    def __post_init__(self):
        self.cents *= 2

@attrs.define
class Attrs:
    cents: int
    def __attrs_post_init__(self):
        self.cents *= 2

class Message(msgspec.Struct):
    cents: int
    def __post_init__(self):
        self.cents *= 2

@dataclass
class Cart:
    prices: list[int]
    total: int = 0
    def __post_init__(self):
        self.total = sum(self.prices)

@dataclass
class Checked:
    cents: int
    def __post_init__(self):
        if self.cents < 0:
            raise ValueError("negative")

@struct
@dataclass
class Capped:
    cents: int
    def __post_init__(self):
        self.cents = min(self.cents + 1, 5)

@task
def show(value: Price | Cart | list[Price] | dict[str, Price]) -> str:
    return repr(value)

@task
def show_others(made: Attrs, message: Message) -> str:
    return repr((made, message))

@task
def show_struct(value: Capped) -> int:
    return value.cents

@task
def check(value: Checked) -> int:
    return value.cents

@task
def fetch(cents: int) -> Price:
    return Price(cents)

@task
def fetch_cart(cents: int) -> Cart:
    return Cart([cents] * 500)

@task
def charge(price: Price) -> int: ...

@workflow
def child(price: Price) -> Price:
    return Price(price.cents + 1)

@workflow
def flow(n: int) -> RETURNS:
    BODY
"""


def module_with(body, returns="str"):
    return module_of(PROGRAM.replace("RETURNS", returns).replace("BODY", body))


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("return show(Price(n))", "Price(cents=6)"),
        ("return show([Price(n), Price(1), fetch(n)])", "[Price(cents=6), Price(cents=2), Price(cents=6)]"),
        ("return show({'a': Price(n)})", "{'a': Price(cents=6)}"),
        ("return show_others(Attrs(n), Message(n))", "(Attrs(cents=6), Message(cents=6))"),
        ("price = fetch(0); price.cents = n; return show(price)", "Price(cents=3)"),
        ("return show(replace(fetch(0), cents=n))", "Price(cents=6)"),
        ("cart = fetch_cart(n); cart.prices.append(1); return show(cart)[-11:]", "total=1500)"),
        ("return show(child(Price(n)))", "Price(cents=14)"),
        ("return show(validate(Price(n)))", "Price(cents=6)"),
        ("return str(show_struct(Capped(n + 2)))", "5"),
    ],
)
def test_a_hook_changes_a_record_once(body, expected):
    flow = module_with(body).flow
    assert Cluster(flow).start(flow, 3).result == expected


def test_a_client_gets_the_result_as_the_workflow_has_built_it():
    flow = module_with("return Price(n)", "Price").flow
    assert Cluster(flow).start(flow, 3).result.cents == 6


def test_a_struct_that_its_hook_would_change_again_holds_the_run():
    flow = module_with("return str(show_struct(Capped(n)))").flow
    cluster = Cluster(flow)
    cluster.start(flow, 1)
    (incident,) = cluster.incidents()
    assert "__post_init__ of Capped would change the value again" in incident.error


def test_the_hook_still_changes_an_input_that_it_has_not_seen():
    module = module_with("return ''")
    assert Cluster(module.child).start(module.child, {"cents": 1}).result.cents == 6


def sent_to(cluster, task):
    (call,) = [call for _, call in invariants.objects(cluster.engine.view, TASK_RUNS) if call.task_def_id.name == task]
    return call.input_variables[0].value.json_obj


def test_a_hook_that_only_checks_needs_no_mark():
    flow = module_with("return str(check(Checked(n)))").flow
    cluster = Cluster(flow)
    cluster.start(flow, 3)
    assert sent_to(cluster, "check") == '{"cents":3}'


@pytest.mark.parametrize(("price", "cents"), [("Price(n)", 6), ("child(Price(n))", 14)])
def test_a_declared_task_gets_no_mark(price, cents):
    flow = module_with(f"return str(charge({price}))").flow
    cluster = Cluster(flow)
    cluster.start(flow, 3)
    assert sent_to(cluster, "charge") == f'{{"cents":{cents}}}'


@pytest.mark.slow
def test_a_run_that_has_sent_records_without_marks_is_migrated():
    body = "show([Price(n), fetch(n)]); show(fetch_cart(n)); child(Price(0)); sleep(60); return "
    with sdk_of_any_version("8"):
        old = module_with(body + "''").flow
        cluster = cluster_of_version(8)
        cluster.deploy(old)
        run = cluster.start(old, 3)
    activate(cluster, 9)
    cluster.deploy(module_with(body + "show(Price(n))").flow, migrate=True)
    cluster.skip(timedelta(minutes=1))
    assert run.result == "Price(cents=6)"
