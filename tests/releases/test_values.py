"""A run of 0.7.0 finishes by its rules for values, and can move to code that has today's."""

from datetime import timedelta

import pytest

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.sdk import to_value
from konik.testing.engine import Refused
from tests.releases.live_runs import left_by, upgraded
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow

PROGRAM = """
import logging
from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated
from pydantic import Field
from konik.sdk import *

@dataclass
class Payment:
    cents: Annotated[int, Field(gt=0)]
    iban: Annotated[str, Field(pattern="^DE")]

go, paid = Event("go", bool), Event("paid", Payment)

@task
def quote() -> dict:
    return {"price": Decimal("19.90")}

@workflow
def buy(key: str) -> str:
    go.wait(key)
    logging.debug("going on")
    doubled = quote()["price"] * 2
    return f"{doubled} {paid.wait(key).iban}"

def before_upgrade(cluster):
    cluster.deploy(buy)
    cluster.start(buy.options(id="a"), "k")
"""


@pytest.fixture(scope="module")
def state():
    return left_by("7cc9a3f1", PROGRAM)[0]


def pay(cluster, **content):
    request = PutCorrelatedEventRequest(key="k", external_event_def_id={"name": "paid"}, content=to_value(content))
    cluster.engine.call("PutCorrelatedEvent", request)
    cluster.skip(timedelta(seconds=1))


def test_a_live_run_keeps_its_rules(state):
    program = module_of(PROGRAM)
    cluster = upgraded(state, [program.quote])
    run = cluster.run(program.buy, "a")
    cluster.send(program.go, "k", True)
    pay(cluster, cents=-5, iban="FR1")
    assert run.result == "19.9019.90 FR1"
    assert run.logs == [("DEBUG", "going on")]


def test_a_moved_run_has_the_new_rules(state):
    program = module_of(PROGRAM)
    cluster = upgraded(state, [program.quote])
    run = cluster.run(program.buy, "a")
    cluster.deploy(program.buy)
    assert run.migrate().moved
    cluster.send(program.go, "k", True)
    with pytest.raises(Refused, match="cents"):
        pay(cluster, cents=-5, iban="DE1")
    with pytest.raises(Refused, match="iban"):
        pay(cluster, cents=5, iban="FR1")
    pay(cluster, cents=5, iban="DE1")
    assert run.result == "39.80 DE1"
    assert not run.logs
