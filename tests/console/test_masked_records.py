"""A record with a masked field keeps its other fields in every dialog, and its secret is never overwritten."""

import re
from dataclasses import dataclass
from datetime import timedelta

import pytest
from playwright.sync_api import expect

from konik.sdk import Event, Masked, SyncClient, reveal, workflow
from tests.console.browsing import answer
from tests.console.clusters import working
from tests.console.subscriptions import TASKS

pytestmark = pytest.mark.slow

paid = Event("paid", str)


@dataclass
class Account:
    name: str
    iban: Masked[str]
    limit: int = 0
    codes: Masked[list[int]] | None = None


ADA = Account("Ada", "DE02", 500, [7])


@workflow
def bill(account: Account, key: str = "", note: str = "", token: Masked[str] = "") -> str:
    if key:
        paid.wait(key)
    return reveal(f"{account.name} {account.iban} {account.limit} {account.codes}{note}")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("accounts"), 1, [bill], TASKS) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def client(cluster):
    with SyncClient(cluster.addresses) as client:
        yield client


def opened(page, action):
    page.get_by_role("button", name=action, exact=True).first.click()
    return page.get_by_role("dialog")


def test_a_set_keeps_the_secret_and_the_case_shows_the_first_inputs_and_the_change(page, client):
    run = client.start(bill, ADA, "set")
    page.goto(f"/#/runs/{run.id}")
    answer(page, "Set a variable", {"Limit": "600"})
    page.goto(f"/#/runs/{run.id}/case")
    expect(page.get_by_role("region", name="Inputs")).to_contain_text(re.compile("Ada.*masked.*500"))
    expect(page.get_by_role("region", name="What has happened")).to_contain_text(re.compile("from.*500.*to.*600"))
    assert "DE02" not in page.content()
    client.send(paid, "set", "")
    assert run.result(30) == "Ada DE02 600 [7]"


@pytest.mark.parametrize(("note", "key", "changed"), [("two\nlines ", "X", "two\nlines X"), ("a", "Backspace", "")])
def test_a_string_is_set_as_it_is_typed(page, client, note, key, changed):
    run = client.start(bill, ADA, key, note)
    page.goto(f"/#/runs/{run.id}")
    dialog = opened(page, "Set a variable")
    dialog.get_by_label("Variable").select_option("note")
    dialog.get_by_label("New value").press("Control+End")
    dialog.get_by_label("New value").press(key)
    dialog.locator("[type=submit]").click()
    expect(dialog).to_have_count(0)
    assert run.variables()["note"] == changed


def test_a_rerun_asks_only_for_the_masked_fields(page, client):
    run = client.start(bill, ADA)
    run.result(30)
    page.goto(f"/#/runs/{run.id}")
    dialog = opened(page, "Rerun")
    dialog.get_by_label("token").fill("t")
    dialog.locator("[type=submit]").click()
    expect(dialog.get_by_role("alert")).to_contain_text(re.compile("Iban: It is masked.*Codes: It is masked", re.S))
    dialog.get_by_label("Iban").fill("DE03")
    dialog.get_by_label("Codes").fill("[8]")
    dialog.locator("[type=submit]").click()
    expect(page.get_by_role("heading", level=1)).not_to_contain_text(run.id)
    assert client.run(bill, page.url.rpartition("/")[2]).result(30) == "Ada DE03 500 [8]"


def test_the_edit_of_a_schedule_keeps_the_secret(page, client):
    schedule = client.start(bill.every(timedelta(days=365), id="yearly"), ADA)
    page.goto("/#/schedules/yearly")
    dialog = opened(page, "Edit")
    expect(dialog.get_by_label("Limit")).to_have_value("500")
    expect(dialog).not_to_contain_text("Otherwise .")
    dialog.get_by_label("Limit").fill("600")
    dialog.locator("[type=submit]").click()
    expect(dialog).to_have_count(0)
    assert schedule.trigger().result(30) == "Ada DE02 600 [7]"
