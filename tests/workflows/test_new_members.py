"""A task's result can gain a member of an enum or a union. A run of older code that gets one is held."""

import asyncio
import re
from datetime import timedelta

import pytest

from konik.sdk import AlreadyExists, DeployError, workflow
from konik.sdk.registration.workflows import register_served
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.unit.sdk.cli.terminal import connect, konik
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


def test_the_advice_is_the_migration_and_no_rescue(tmp_path, monkeypatch):
    old, new = releases(tmp_path, *CHANGES["enum"])
    cluster = connect(monkeypatch, Cluster(old.check))
    run = cluster.start(old.check.options(id="run"), True)
    cluster.deploy(new.check)
    cluster.skip(DAY)

    advice = konik("show", "run").stdout.partition("It holds this failure")[2]
    assert re.findall(r"`konik (\w+)", advice) == ["migrate", "deploy", "fail"]
    konik("migrate", "-y", "run")
    assert run.result == repr(new.load(True))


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


UNNOTICED = [
    ("Card | Bank", "Card | Bank | Voucher", "can have the same JSON"),
    ("Status | str", "Status | str", "can have the same JSON"),
    ("str | None", "str | date | None", "can have the same JSON"),
    ("Order | Row", "Order | Row", "can have the same JSON"),
    ("Card | deque[int]", "Card | deque[int] | Wallet", "can have the same JSON"),
    ("deque[Status]", "deque[Status]", "older runs cannot read"),
]


@pytest.mark.parametrize(("before", "after", "reason"), UNNOTICED)
def test_a_member_that_a_run_would_not_notice_is_refused_only_while_one_is_live(tmp_path, before, after, reason):
    old, new = releases(tmp_path, before, after, "None", "None", shown="str(found is None)")
    cluster = Cluster(old.check)
    run = cluster.start(old.check, True)
    with pytest.raises(DeployError, match=reason):
        cluster.deploy(new.check)
    run.terminate()
    cluster.deploy(new.check)


@pytest.fixture
def dated(tmp_path):
    return releases(tmp_path, "str | None", "str | date | None", "None", "None")


def test_such_a_member_is_refused_while_another_workflow_calls_the_old_task(dated):
    old, new = dated

    @workflow
    def other() -> bool:
        return old.load(True) is None

    with pytest.raises(DeployError, match="can have the same JSON"):
        Cluster(old.check, other).deploy(new.check)


def test_its_worker_is_refused_until_the_deploy_has_replaced_the_old_code(dated):
    old, new = dated
    cluster = Cluster(old.check)
    with pytest.raises(AlreadyExists, match="can have the same JSON"):
        asyncio.run(register_served(cluster.client(), [new.load]))
    cluster.deploy(new.check)
    assert asyncio.run(register_served(cluster.client(), [new.load])) == [2]


def test_runs_that_know_such_a_member_do_not_block_a_later_change(tmp_path):
    old, new = releases(tmp_path, "Card | Bank", "Card | Bank | Voucher", "None", "None")
    _, latest = releases(tmp_path, "None", "Card | Bank | Voucher | Wallet", "None", "None")
    cluster = Cluster(old.check)
    cluster.deploy(new.check)
    cluster.start(new.check, True)
    assert cluster.deploy(latest.check, migrate=True).moved == 1
