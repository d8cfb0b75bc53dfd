"""A member of a `StrEnum` or an `IntEnum` travels wherever its value does, and keeps its class."""

import enum
import json
import textwrap
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any
from unittest.mock import patch

import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Event, from_value, task, to_value
from konik.sdk.resources import modules
from konik.testing import Cluster
from tests.workflows.python import module_of, outcome_of
from tests.workflows.shop import release


class Payment(enum.StrEnum):
    PAID = "paid"
    OPEN = "open"


class Rank(enum.IntEnum):
    LOW = 1
    HIGH = 2


class Size(str, enum.Enum):  # noqa: UP042
    SMALL = "s"


class Backwards(enum.IntEnum):
    FIRST = 1

    def __lt__(self, other):
        return int(self) > other


class Refund:
    class Payment(enum.StrEnum):
        PAID = "paid"


@dataclass
class Invoice:
    status: Payment
    rank: Rank


class ApiError(Exception):
    def __init__(self, status):
        super().__init__("the call has failed")
        self.status = status


resumed = Event("resumed")


@task
def charge() -> dict:
    return {"status": Payment.PAID, "rank": Rank.HIGH, "size": Size.SMALL, "by": {Rank.LOW: [Payment.OPEN]}}


@task
def others() -> list:
    return [Refund.Payment.PAID, Backwards.FIRST]


@task
def table() -> list[dict]:
    return [{"status": Payment.PAID, "rank": Rank.LOW}] * 200


@task
def rank():
    return Rank.HIGH


@task
def shown(value: Any) -> str:
    return repr(value)


@task
def doubled(number: int) -> int:
    return 2 * number


@task(retries=0)
def fetch() -> None:
    raise ApiError(HTTPStatus.NOT_FOUND)


PROGRAM = f"""
from dataclasses import asdict
from {__name__} import *
from konik.sdk import *

@workflow
def child(row: dict) -> dict:
    return row

@workflow
def failing() -> None:
    raise ApiError(Rank.HIGH)

@workflow
def flow():
    row = charge()
    status, level = row["status"], row["rank"]
    doubled(1)
{{}}
"""


def program(body):
    return PROGRAM.format(textwrap.indent(body, "    "))


@pytest.mark.parametrize(
    "body",
    [
        "return row, child(row), shown(row), shown(status), shown(level), rank(), table()",
        "return level",
        "return status == 'paid', status != 'open', status in {'paid'}, {'paid': 1}[status], row['by'][1]",
        "return status.upper(), status + '!', status[1:], len(status), ', '.join([status]), 'ai' in status",
        "return level + 1, -level, level > 1, int(level), 'ab' * level, [0, 1, 2][level], list(range(level))",
        "return f'{status} {level:03d} {row}', str(row['size']), '%s %d' % (status, level), json.dumps(row)",
        "return isinstance(status, str), isinstance(level, int), status is None, sorted([level, 1]), doubled(level)",
        "match status:\n    case 'paid': return 1",
        "return status is Payment.PAID, status.name, level is Rank.HIGH, level.value, list(row['by'])[0] is Rank.LOW",
        "return [line['status'] is Payment.PAID for line in table()], rank() is Rank.HIGH",
        "return others()[0] is Payment.PAID, others()[0] is Refund.Payment.PAID, status is Payment.PAID",
        "row = asdict(Invoice(Payment.OPEN, Rank.LOW))\nreturn row, shown(row), shown(Rank.LOW), shown({Size.SMALL})",
        "try: fetch()\nexcept ApiError as error: return error.status == 404, error.status >= 400, error.status",
        "try: fetch()\nexcept ApiError as error: return error.status is HTTPStatus.NOT_FOUND, error.status.name",
        "try: failing()\nexcept ApiError as error: return error.status is Rank.HIGH",
    ],
)
def test_a_workflow_gives_pythons_result(body):
    flow = module_of(program(body)).flow
    assert repr(Cluster(flow).start(flow).result) == repr(flow())


@pytest.mark.parametrize("use", ["status.name", "level.value", "status is charge()['status']", "type(status).__name__"])
def test_what_needs_the_class_raises_where_the_workflow_lacks_it(use):
    flow = module_of(program(f"return str({use})")).flow
    outcome = outcome_of(Cluster(flow).start(flow))
    assert outcome.startswith("Unsupported") and "which this workflow does not know" in outcome


def test_an_operator_of_an_unknown_class_is_not_taken_for_that_of_its_value():
    flow = module_of(program("return others()[1] < 2")).flow
    assert outcome_of(Cluster(flow).start(flow)).startswith("Unsupported: Backwards.__lt__")


def test_an_input_keeps_its_members():
    child = module_of(program("pass")).child
    cluster = Cluster(child, shown, doubled)
    assert repr(cluster.start(child, charge()).result) == repr(charge())
    assert cluster.start(shown, Rank.LOW).result == repr(Rank.LOW)
    assert cluster.start(doubled, Rank.HIGH).result == 4


def test_a_migration_can_bring_the_class(tmp_path):
    old = release(program("resumed.wait('key')\nreturn status == 'paid', row['by'][1][0] == 'open'"), tmp_path).flow
    cluster = Cluster(old)
    run = cluster.start(old)
    new = "resumed.wait('key')\nreturn status is Payment.PAID, row['by'][1][0] is Payment.OPEN"
    cluster.deploy(release(program(new), tmp_path).flow)
    run.migrate()
    cluster.send(resumed, "key")
    assert run.result == (True, True)


def test_other_readers_get_the_plain_value():
    assert json.loads(to_value(charge(), dict).json_obj) == json.loads(json.dumps(charge()))
    assert not to_value({"status": Payment.PAID}).tags
    with patch.object(modules, "LANGUAGE", 8):
        flow = module_of(program("return [status, level + 1]")).flow
        cluster = Cluster(flow)
    assert repr(cluster.start(flow).result) == "['paid', 3]"


@pytest.mark.parametrize(
    "detail", [["Missing", "PAID", "0", True, ""], ["Payment", "OPEN", "0", True, ""], ["Payment"]]
)
def test_a_process_without_the_member_gets_the_plain_value(detail):
    value = VariableValue(str="paid", tags=json.dumps([[0, "class", detail]]))
    assert type(from_value(value)) is str
