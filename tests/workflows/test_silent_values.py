"""A change that others do not see causes a warning, and a masked value stays masked."""

import warnings

import pytest

from konik.sdk import RunFailed
from konik.testing import Cluster
from tests.workflows.secrets.reader import answers
from tests.workflows.shop import release

PROGRAM = """
import logging
from collections import defaultdict
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any

from pydantic import BaseModel, SecretStr

from konik.sdk import *

Secret = Annotated[str, Var(masked=True)]
TABLE, PRICES = dict(a=["x"]), dict(a=Decimal(1))

@dataclass
class Login:
    user: str
    password: Secret

@dataclass
class Box:
    data: dict | None

class Account(BaseModel):
    key: SecretStr
    _visits: int = 0

class Declined(Failure):
    content: str

shown, asked = WorkflowEvent("shown", Login), Request("asked", str, reply=Login)

@task
def store(row: dict) -> None: ...

@task
def keep(values: list[Any]) -> None: ...

@task
def pack(box: Box) -> None: ...

@task
def load() -> dict:
    return dict(price=Decimal(1))

@task(retries=0)
def issue(is_declined: bool = False) -> Secret:
    token = "-".join(["open", "sesame"])
    task_context().log(token)
    raise Declined("no") if is_declined else ValueError(token)

@workflow
def child(login: Login) -> None:
    keep([login.user])

@workflow
def flow(secret: Secret = "", price: Decimal = Decimal(1), given: list | None = None, login: Login | None = None) -> {}:
    {}
"""


@pytest.fixture
def program(tmp_path):
    return lambda body, returns="None": release(PROGRAM.format(returns, body.replace("\n", "\n    ")), tmp_path)


def compiler_warnings(module):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        module.flow.compile()
    return [each for each in caught if each.category is UserWarning]


@pytest.mark.parametrize(
    "body",
    [
        "made = Login('ada', secret); child(made); child(login)",
        "rows = {'a': list(TABLE[secret])}; rows['a'].append('y')",
    ],
)
def test_correct_code_gets_no_warning(program, body):
    assert compiler_warnings(program(body)) == []


def test_asterisks_are_a_result_unless_its_type_is_masked(program):
    plain, masked = (program("return '*****'", returns) for returns in ("str", "Secret"))
    assert Cluster(plain.flow, retries=False).sync_client().start(plain.flow).result() == "*****"
    with pytest.raises(masked.ValueConversionError, match="is masked"):
        Cluster(masked.flow, retries=False).sync_client().start(masked.flow).result()


def readable(cluster, run):
    return "".join(str(answer) for _, answer in answers(cluster.engine, run.id))


@pytest.mark.parametrize("body", ["issue()", "try: issue()\nexcept ValueError as error: logging.warning(str(error))"])
def test_a_task_with_a_masked_result_hides_its_log_and_its_error(program, body):
    cluster = Cluster(flow := program(body).flow, retries=False)
    shown = readable(cluster, cluster.start(flow))
    assert ("ValueError" in shown, "open-sesame" in shown) == (True, False)


def test_its_business_error_still_reaches_the_client(program):
    flow = program("issue(True)").flow
    with pytest.raises(RunFailed) as raised:
        Cluster(flow, retries=False).sync_client().start(flow).result()
    assert raised.value.content == "no"


def test_an_event_and_a_reply_hide_a_masked_field(program):
    shop = program(
        "@interrupt(asked)\ndef reply(text: str): return login\nshown.throw(login)\nwait_until(lambda: given)"
    )
    cluster = Cluster(shop.flow, retries=False)
    run = cluster.start(shop.flow, login=shop.Login("ada", "open-sesame"))
    with pytest.raises(shop.ValueConversionError, match="masked"):
        cluster.request(run, shop.asked, "")
    assert "open-sesame" not in readable(cluster, run)
