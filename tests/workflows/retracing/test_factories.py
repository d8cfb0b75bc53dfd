"""A move notices a changed default factory, even if the cluster cannot run it."""

import json
import os
from dataclasses import field, make_dataclass
from functools import reduce

import pytest

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import sleep, workflow
from konik.sdk.values import rules
from tests.earlier_versions import activate, cluster_of_version
from tests.workflows.python import module_of
from tests.workflows.retracing.library import DAY, deploy, findings, started


def from_environment(fallback):
    def read():
        return os.environ.get("ORDER_CURRENCY", fallback)

    return field(default_factory=lambda: read().upper())


def ordering(default):
    Order = make_dataclass("Order", [("currency", str, default)])

    def flow(order: Order) -> str:
        sleep(DAY)
        return order.currency

    return flow, Order()


@pytest.mark.parametrize("dry_run", [True, False])
def test_a_deploy_notices_an_edit_of_nothing_but_the_factory(dry_run):
    cluster, _ = started(*ordering(from_environment("eur")))
    new = workflow(name="flow")(ordering(from_environment("usd"))[0])
    report = cluster.deploy(new, migrate=True, dry_run=dry_run)
    assert findings(report) == ["value:Order.currency"]


@pytest.mark.parametrize(
    "old, new, moves",
    [
        (from_environment("eur"), from_environment("eur"), True),
        (from_environment("eur"), from_environment("usd"), False),
        (from_environment("eur"), field(default_factory=os.getcwd), False),
        (from_environment("eur"), "USD", False),
        ("EUR", from_environment("usd"), False),
    ],
)
def test_a_changed_factory_that_only_clients_can_run_is_a_finding(old, new, moves):
    cluster, run = started(*ordering(old))
    deploy(cluster, ordering(new)[0], hold_failures=DAY)
    assert findings(run.migrate()) == ([] if moves else ["value:Order.currency"])


SHOP = """
import os
from dataclasses import dataclass, field
from datetime import timedelta
from konik.sdk import restart, sleep, workflow

def read():
    return os.environ.get("ORDER_CURRENCY", "e r")

@dataclass
class Order:
    currency: str = field(default_factory=lambda: read().upper(), metadata={"label": lambda: "a"})

def doubled(count: int) -> int:
    if count > 9: return 0
    return count * 2

@workflow
def flow(order: Order, count: int = 1) -> str:
    sleep(timedelta(days=1))
    if count: restart(order, doubled(count))
    return order.currency
"""
LAYOUTS = {
    '"': "'",
    "read():": 'read():  # A comment.\n    """A docstring."""',
    "-> int:": '-> int:  # A comment.\n    """A docstring."""',
    ", metadata": ",  # A comment.\n metadata",
    ": return": ":\n\n        return",
    ": restart(": ":\n        restart(  # A comment.\n",
}
REFORMATTED = reduce(lambda text, edit: text.replace(*edit), LAYOUTS.items(), SHOP)


@pytest.fixture
def without_validation(monkeypatch):
    """Versions 4 and 5 have no step that would run the factory."""
    monkeypatch.setattr(rules, "needing_python", lambda annotation: ())


def shop_with_run(version=5):
    cluster, shop = cluster_of_version(version), module_of(SHOP)
    cluster.deploy(shop.flow)
    run = cluster.start(shop.flow, shop.Order())
    activate(cluster, 5)
    return cluster, run


@pytest.mark.parametrize(
    "version, text, moves",
    [
        (5, REFORMATTED, True),
        (5, SHOP.replace("e r", "e  r"), False),
        (4, SHOP, True),
        (4, SHOP.replace("upper", "lower"), False),
    ],
    ids=["layout", "space in a string", "released and unchanged", "released and changed"],
)
@pytest.mark.usefixtures("any_version", "without_validation")
def test_only_the_code_of_a_factory_decides(version, text, moves):
    cluster, run = shop_with_run(version)
    for each in (SHOP.replace("upper", "title"), text):
        cluster.deploy(module_of(each).flow)
    assert findings(run.migrate()) == ([] if moves else ["value:Order.currency"])


@pytest.mark.usefixtures("any_version", "without_validation")
def test_comments_and_layout_make_no_new_version():
    (cluster, run), request = shop_with_run(4), GetLatestWfSpecRequest(name="flow")
    for text in (SHOP, REFORMATTED):
        cluster.deploy(module_of(text).flow)
        assert cluster.engine.get("GetLatestWfSpec", request, WfSpec).id.revision == 1
    assert findings(run.migrate()) == []


@pytest.mark.usefixtures("any_version")
def test_comments_and_layout_change_no_restart_digest():
    one, other = (json.loads(module_of(each).flow.compiled.request.module)["restarts"] for each in (SHOP, REFORMATTED))
    assert one == other
