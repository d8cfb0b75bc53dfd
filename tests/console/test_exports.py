"""The downloads of answers and runs, the address of the answers, and the entries of the case page."""

import csv
import io
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import pytest
from openpyxl import load_workbook
from playwright.sync_api import expect

from konik.sdk import Event, Request, SyncClient, ask, interrupt, reassign, stage, task, workflow
from tests.console.clusters import working
from tests.console.forms import button, field
from tests.unit.sdk.cli.terminal import konik

pytestmark = pytest.mark.slow

EXPENSES = 105
"""More than a page of an export."""
SECOND = timedelta(seconds=1)
paid = Event("paid", str)
ask_status = Request("ask-status", str, reply=str)


@dataclass
class Expense:
    amount: Decimal
    remark: str


@workflow
def expense(region: str, budget: Expense) -> Decimal:
    stage("Review")
    return ask(Expense, group="accounts").amount


@workflow
def claim() -> None:
    @interrupt(ask_status)
    def on_ask_status(who: str) -> str:
        return "in review"

    with suppress(TimeoutError):
        ask(Expense, group="a", title="Check", escalate=[reassign(SECOND, group="leads")], deadline=2 * SECOND)
    paid.wait("claim")
    ask(Expense, group="a", title="Sign", deadline=timedelta(days=2))


@task
def idle() -> None:
    pass  # A worker needs a task.


async def begin(client):
    await client.start(claim.options(id="claim"))
    for number in range(EXPENSES):
        budget = Expense(Decimal(number), "planned")
        run = await client.start(expense.options(id=f"e-{number}"), "east" if number else "west", budget)
        await client.answer(run.id, Expense(Decimal("19.90"), "- one\n=two"), user="mia" if number else "noa")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("cluster"), 1, (expense, claim), (idle,), begin) as cluster:
        yield cluster


def download(page, format):
    with page.expect_download() as started:
        button(page, f"Export {format}").click()
    return started.value.path().read_bytes()


def cells(content):
    return list(load_workbook(io.BytesIO(content)).active.values)


def command(cluster, file, *arguments):
    with ThreadPoolExecutor() as pool:  # The browser has this thread's event loop.
        pool.submit(konik, *arguments, "--to", str(file), "--server", cluster.addresses[0]).result()
    return file.read_bytes()


def test_the_answers_are_the_same_after_a_reload_and_in_both_files(page, cluster, tmp_path):
    page.goto("/#/forms/answers")
    field(page, "Person").fill("mia")
    page.get_by_label("Workflow").select_option("expense")
    button(page, "Older").click()
    runs = page.locator("tbody a.id")
    second_page = [f"e-{EXPENSES - number}" for number in range(26, 51)]
    expect(runs).to_have_text(second_page)
    page.reload()
    expect(runs).to_have_text(second_page)
    expect(field(page, "Person")).to_have_value("mia")

    same = "form", "export", "--user=mia", "--workflow=expense"
    assert download(page, "CSV") == command(cluster, tmp_path / "a.csv", *same)
    headings, *rows = sheet = cells(download(page, "XLSX"))
    assert sheet == cells(command(cluster, tmp_path / "a.xlsx", *same))
    assert [row[headings.index("values.amount")] for row in rows] == [19.9] * (EXPENSES - 1)
    assert rows[0][headings.index("values.remark")] == "- one\n=two"
    expect(page.locator(".export")).to_contain_text(f"{EXPENSES - 1} answers exported.")


def test_the_runs_of_the_filter_are_exported_with_the_chosen_inputs(page, cluster, tmp_path):
    page.goto("/#/runs")
    page.get_by_label("Workflow").select_option("expense")
    field(page, "Where").fill("region=east")
    field(page, "Where").press("Enter")
    page.get_by_text("Export all matching runs").click()
    for path in ("region", "budget.remark"):
        page.get_by_role("group", name="Exported inputs").get_by_label(path).uncheck()
    content = download(page, "CSV")
    same = "list", "expense", "--where=region=east", "--input=budget.amount"
    assert content == command(cluster, tmp_path / "r.csv", *same)
    rows = list(csv.DictReader(io.StringIO(content.decode("utf-8-sig"))))
    assert [row["inputs.budget.amount"] for row in rows] == [str(number) for number in range(EXPENSES - 1, 0, -1)]
    assert {(row["stage"], row["status"], row["result"]) for row in rows} == {("Review", "completed", "19.90")}
    assert len(cells(download(page, "XLSX"))) == EXPENSES


def test_an_export_that_breaks_off_saves_no_file(page):
    downloads = []
    page.on("download", lambda started: downloads.append(started))
    partial = 'data: {"rows": 1, "content": "YQ=="}\n\n'
    page.route("**/Export", lambda route: route.fulfill(content_type="text/event-stream", body=partial))
    page.goto("/#/forms/answers")
    button(page, "Export CSV").click()
    expect(page.locator(".export")).to_contain_text("Nothing was exported")
    assert downloads == []


def test_the_case_page_has_everything_that_changed_the_course_of_a_run(page, cluster):
    page.goto("/#/runs/claim/case")
    entries = page.get_by_role("region", name="What has happened").get_by_role("listitem")
    expected = ["Started", "Escalated Check to leads", "Timed out: Check"]
    expect(entries).to_contain_text(expected)
    with SyncClient(cluster.addresses) as client:
        client.send(paid, "claim", "by card")
        expect(entries.last).to_contain_text(re.compile("Sent paid.*by card"))
        client.run(claim, "claim").request(ask_status, "Ada")
    expect(entries.last).to_contain_text(re.compile("Requested ask-status.*Ada.*Replied.*in review"))
    expect(entries).to_have_count(5)
    expect(page.locator(".facts")).to_contain_text(re.compile(r"Sign \(.*due"))
    entries.get_by_role("link", name="Check", exact=True).click()
    expect(page.get_by_role("region", name="History")).to_contain_text("escalated to")
