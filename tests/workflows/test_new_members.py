"""A task's result can gain a member of an enum or a union. A run of older code that gets one is held."""

from datetime import timedelta

import pytest

from konik.sdk import DeployError
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.shop import release

pytestmark = pytest.mark.filterwarnings("ignore:.*have the same JSON")

DAY = timedelta(days=1)

PROGRAM = """
from collections import deque
from dataclasses import dataclass
from datetime import date, timedelta
from enum import StrEnum
from typing import Literal, TypedDict
from konik.sdk import sleep, task, undo, workflow

class Status(StrEnum):
    PAID = "paid"
    {member}

@dataclass
class Order:
    status: Status

@dataclass
class Card:
    number: str

@dataclass
class Bank:
    iban: str

@dataclass
class Wallet:
    address: str

@dataclass
class Voucher:
    number: str

class Row(TypedDict):
    id: int

@task
def load(is_new: bool) -> {declared}:
    return {new} if is_new else {old}

@task
def release() -> None: pass

@workflow
def check(is_new: bool) -> str:
    undo(release)
    sleep(timedelta(days=1))
    try:
        found = load(is_new)
    except BaseException:
        return "caught"
    return {shown}
"""

CHANGES = {
    "enum": ("Status", "Status", "Status.PAID", "Status.VOID"),
    "field": ("Order", "Order", "Order(Status.PAID)", "Order(Status.VOID)"),
    "items": ("list[Order] | None", "list[Order] | None", "[Order(Status.PAID)]", "[Order(Status.VOID)] * 3000"),
    "key": ("dict[Status, int]", "dict[Status, int]", "{Status.PAID: 1}", "{Status.VOID: 1}"),
    "literal": ("Literal['a', 'b']", "Literal['a', 'b', 'c']", "'a'", "'c'"),
    "optional literal": ("Literal['a'] | None", "Literal['a', 'c'] | None", "'a'", "'c'"),
    "union": ("Card | Bank", "Card | Bank | Wallet", "Card('4')", "Wallet('0x')"),
    "optional": ("Card | None", "Card | Wallet | None", "None", "Wallet('0x')"),
    "none": ("Card | Bank", "Card | Bank | None", "Card('4')", "None"),
}


def releases(folder, before, after, old, new, shown="repr(found)"):
    first = release(PROGRAM.format(member="", declared=before, old=old, new=old, shown=shown), folder)
    return first, release(PROGRAM.format(member="VOID = 'void'", declared=after, old=old, new=new, shown=shown), folder)


@pytest.mark.parametrize("change", CHANGES)
def test_a_run_that_gets_the_member_is_held_until_it_is_migrated(tmp_path, change):
    old, new = releases(tmp_path, *CHANGES[change])
    cluster = Cluster(old.check)
    unaffected, run = cluster.start(old.check, False), cluster.start(old.check, True)
    cluster.deploy(new.check)
    cluster.skip(DAY)
    assert unaffected.result == repr(new.load(False))
    (incident,) = cluster.incidents()
    assert run.is_held and "newer than this code, so migrate the run" in incident.error

    assert cluster.migrate(new.check).moved == 1
    assert run.result == repr(new.load(True))
    assert cluster.calls == [("load", False), ("load", True)]


def test_so_is_a_run_of_a_stored_program(tmp_path):
    old, new = releases(tmp_path, *CHANGES["field"])
    cluster = cluster_of_version(8)
    with sdk_of_any_version(fingerprint_suffix="8"):
        cluster.deploy(old.check)
        run = cluster.start(old.check, True)
    activate(cluster, 9)
    cluster.deploy(new.check)
    cluster.skip(DAY)
    assert run.is_held and cluster.migrate(new.check).moved == 1
    assert run.result == repr(new.load(True))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("Card | Bank", "Card | Bank | Voucher"),
        ("Status | str", "Status | str"),
        ("str | None", "str | date | None"),
        ("Order | Row", "Order | Row"),
        ("Card | deque[int]", "Card | deque[int] | Wallet"),
    ],
)
def test_a_member_that_older_code_would_take_for_another_one_is_refused(tmp_path, before, after):
    old, new = releases(tmp_path, before, after, "None", "None")
    with pytest.raises(DeployError, match="can have the same JSON"):
        Cluster(old.check).deploy(new.check)


def test_a_member_inside_a_value_that_the_run_does_not_read_is_refused(tmp_path):
    old, new = releases(tmp_path, "deque[Status]", "deque[Status]", "None", "None", shown="str(found is None)")
    with pytest.raises(DeployError, match="older runs cannot read"):
        Cluster(old.check).deploy(new.check)
