"""`konik deploy` shows the difference and reaches the live runs, whatever the workers have registered before it."""

import asyncio

import pytest

from konik.sdk.registration.workflows import register_served
from konik.testing import Cluster
from tests.unit.sdk.cli.runner import konik
from tests.workflows.shop import NEW, OLD, edited, release

DIFFERENCE = "+DISCOUNT = 10"


@pytest.fixture
def old(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    return release(OLD, tmp_path, "shop")


@pytest.fixture
def new(tmp_path):
    return release(NEW, tmp_path, "shop")


@pytest.fixture
def cluster(old, monkeypatch):
    cluster = Cluster(old.buy)
    cluster.start(old.buy, old.Order("a", 100), wait=True)
    monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: cluster.client())
    return cluster


def test_a_worker_that_registers_only_its_tasks_hides_nothing_from_the_deploy(cluster, new):
    before = konik("deploy", new.__file__, "--dry-run").stdout
    asyncio.run(register_served(cluster.client(), new.buy.tasks))
    assert konik("deploy", new.__file__, "--dry-run").stdout == before
    assert all(part in before for part in ("task shop-charge changes", DIFFERENCE, "--from-now-on", "--migrate"))


def test_a_process_warns_only_when_it_replaces_the_current_version(cluster, old, new, caplog):
    for program in (old, new, new, old):
        asyncio.run(program.buy.register(cluster.client()))
    assert caplog.text.count("this process has made shop-buy") == 1
    assert "shop-buy 0.1 the current version instead of 0.0" in caplog.text


def test_code_that_is_already_current_is_compared_with_that_of_the_live_runs(cluster, new):
    asyncio.run(new.buy.register(cluster.client()))
    shown = konik("deploy", new.__file__).stdout
    assert all(part in shown for part in ("shop-buy 0.0 still has 1 live run", DIFFERENCE, "--from-now-on"))
    shown = konik("deploy", new.__file__, "--migrate").stdout
    assert DIFFERENCE in shown and "1 run moves" in shown
    assert konik("deploy", new.__file__).stdout == "shop-price is unchanged\nshop-buy is unchanged\n"


def test_a_rollback_says_which_live_runs_have_the_restored_code(cluster, new):
    cluster.deploy(new.buy)
    assert "shop-buy 0.0 still has 1 live run, with the same code" in konik("rollback", "shop-buy", "--yes").stdout


def test_only_the_newest_versions_with_live_runs_are_compared(cluster, new, tmp_path):
    for number in range(4):
        between = release(edited(OLD, ("= 30", f"= 4{number}")), tmp_path, "shop")
        cluster.deploy(between.buy)
        cluster.start(between.buy, between.Order(str(number), 100), wait=True)
    shown = konik("deploy", new.__file__, "--dry-run").stdout
    assert shown.count(DIFFERENCE) == 4 and "also has live runs in 0.0" in shown and "5 live runs will" in shown


def test_a_declaration_gives_way_to_its_workflow_and_is_not_deployed(cluster, tmp_path):
    (folder := tmp_path / "teams").mkdir()
    for module, body in (("bill_caller", "..."), ("bill_owner", "return 1")):
        (folder / f"{module}.py").write_text(f"from konik.sdk import workflow\n@workflow\ndef bill() -> int: {body}\n")
    assert "bill 0.0 is registered" in konik("deploy", str(folder), "--yes").stdout
    assert "bill is only a declaration, so 0.0 stays current" in konik("deploy", str(folder / "bill_caller.py")).stdout
