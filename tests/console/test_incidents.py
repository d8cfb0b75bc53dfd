"""Incidents, the list of runs and the workers, on a cluster of their own, where a bank and a carrier are down."""

import os
import re
import socket

import pytest
from playwright.sync_api import expect

from konik.sdk import SyncClient
from tests.console import shop
from tests.console.browsing import answer, assert_address_keeps_list, begin, refusal, serious, take
from tests.console.clusters import working
from tests.polling import eventually

pytestmark = pytest.mark.slow

MARKUP = "<img src=x onerror=alert(document.domain)>"


async def start_orders(client):
    await client.start(shop.refund, shop.SECRET)
    for number in range(1001, 1061):
        order = shop.Order(number, shop.CUSTOMERS[number % len(shop.CUSTOMERS)])
        await client.start(shop.buy.options(id=f"order-{number}"), order)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    workflows = (shop.buy, shop.refund, shop.complain, shop.store_all)
    tasks = (shop.reserve, shop.charge, shop.book_carrier)
    with working(tmp_path_factory.mktemp("incidents"), 1, workflows, tasks, start_orders) as cluster:
        with SyncClient(cluster.addresses) as client:
            eventually(lambda: [each.runs for each in client.incidents()] == [33, 12, 3, 1], "all runs settle")
        yield cluster


def rows(page):
    return page.locator("table:not([aria-label=Queues]) tbody tr")


def where(page, text):
    page.get_by_label("Where").fill(text)
    page.get_by_label("Where").press("Enter")


def test_runs_are_grouped_by_their_error(page, images):
    page.goto("/#/incidents")
    expect(rows(page)).to_contain_text(
        [
            re.compile(r"33failedConnectionError: the bank did not answer .*buy\s*chargeshop.py:\d+"),
            re.compile(r"12retryingTimeoutError: POST .*book-carrier"),
            re.compile(r"1failedValueError: \*{5}refund"),
            re.compile(r"3business errorout-of-stock: article .*reserve"),
        ]
    )
    expect(page.locator(".tiles dd")).to_have_text(["3", "34", "33", "12"])
    assert "business error" in refusal(page.get_by_role("region", name="Business errors"), "Rescue")
    assert shop.SECRET not in page.content()
    page.set_viewport_size({"width": 1280, "height": 700})
    take(page, images / "incidents.png")
    page.get_by_label("Workflow").select_option("refund")
    expect(rows(page)).to_have_count(1)


def test_an_incident_lists_its_runs(page, images):
    page.goto("/#/incidents")
    rows(page).first.get_by_role("link").click()
    expect(page.get_by_role("region", name="Error")).to_contain_text("did not answer request # within # s")
    expect(rows(page)).to_have_count(25)
    expect(rows(page).first).to_contain_text(re.compile(f"order-10..({'|'.join(shop.CUSTOMERS)}) · 10.."))
    page.set_viewport_size({"width": 1280, "height": 570})
    take(page, images / "incident.png")
    page.get_by_role("button", name="Older").click()
    expect(rows(page)).to_have_count(8)
    assert_address_keeps_list(page)
    rows(page).first.get_by_role("link").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("failed")


def test_the_list_of_runs_has_the_step_or_the_cause(page, images):
    page.goto("/#/runs")
    row = rows(page).filter
    expect(row(has_text="order-1054")).to_contain_text("event paid")
    expect(row(has_text="order-1059")).to_contain_text(re.compile("retrying.*book-carrier.*POST /shipments/1059"))
    expect(row(has_text="order-1060")).to_contain_text(re.compile("charge.*ConnectionError: the bank"))
    expect(page.get_by_role("img", name="61 started, 6 completed, 34 failed and unresolved, 3 with")).to_be_visible()
    take(page, images / "runs.png")


def test_runs_are_found_by_a_prefix_of_their_id(page):
    page.goto("/#/runs")
    page.get_by_label("Id", exact=True).fill(" order-105")
    expect(rows(page).get_by_role("link")).to_have_text([f"order-{number}" for number in range(1050, 1060)])
    page.get_by_label("State").select_option("completed")
    expect(rows(page)).to_have_count(1)
    page.get_by_label("Id", exact=True).press("Enter")
    expect(page).to_have_url(re.compile("#/runs/order-1058$"))
    page.go_back()
    expect(rows(page).get_by_role("link")).to_have_text(["order-1058"])


def test_runs_are_found_by_a_field_of_their_input(page):
    page.goto("/#/runs")
    page.get_by_label("Workflow").select_option("buy")
    where(page, "order.customer = Grace")
    expect(rows(page)).to_have_count(10)
    page.get_by_label("State").select_option("failed")
    expect(rows(page)).to_have_count(5)
    page.get_by_label("State").select_option("business error, aborted or terminated")
    expect(rows(page)).to_have_count(1)


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("Grace", "needs a name and a value"),
        ("order.customer=", "needs a name and a value"),
        ("order.client=Grace", "order.client"),
        ("order.number=many", "needs a number"),
    ],
)
def test_a_filter_that_cannot_be_applied_says_so(page, text, said):
    page.goto("/#/runs")
    page.get_by_label("Workflow").select_option("buy")
    expect(rows(page)).to_have_count(25)
    where(page, text)
    expect(page.get_by_role("alert")).to_contain_text(said)
    expect(rows(page)).to_have_count(0)
    where(page, "")
    expect(rows(page)).to_have_count(25)
    expect(page.get_by_role("alert")).to_have_count(0)


@pytest.mark.sampled(1)
@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_everybody_can_use_the_pages(page, scheme):
    page.emulate_media(color_scheme=scheme)
    for path in ("runs", "workers", "incidents"):
        page.goto(f"/#/{path}")
        expect(page.get_by_role("heading", level=1)).to_have_text(path.title())
        expect(rows(page).first).to_be_visible()
        assert serious(page) == [], path
    rows(page).first.get_by_role("link").click()
    expect(rows(page)).to_have_count(25)
    assert serious(page) == []
    page.set_viewport_size({"width": 390, "height": 780})
    assert page.evaluate("document.documentElement.scrollWidth") <= 390


def test_workers_show_their_process_and_queues_stay_current(page):
    page.goto("/#/workers")
    cells = page.get_by_role("region", name="Processes").get_by_role("cell")
    expect(cells).to_contain_text([socket.gethostname(), str(os.getpid())])
    queue = page.get_by_role("region", name="Task queues").get_by_role("row").filter(has_text="archive")
    expect(queue.get_by_role("cell")).to_have_text(["archive", "default", *"00000", "–", "none", "empty"])
    begin(page, "store-all", count={"int": 30})
    expect(queue.get_by_role("cell")).to_contain_text(["archive", "30", "none", "no worker"], timeout=15_000)


def test_child_runs_are_hidden_until_they_are_asked_for(page):
    parent = begin(page, "store-all", count={"int": 300})
    page.goto("/#/runs")
    expect(rows(page).first).to_contain_text("child workflow store")
    expect(rows(page).filter(has_text=f"{parent}_")).to_have_count(0)
    expect(rows(page)).to_have_count(25)
    page.get_by_label("Child runs").check()
    expect(rows(page).filter(has_text=f"{parent}_")).to_have_count(25)


def test_an_error_stays_text(page):
    begin(page, "complain", note={"str": MARKUP})
    page.goto("/#/incidents/complain")
    page.get_by_role("link", name=MARKUP).click()
    expect(page.get_by_role("region", name="Error")).to_contain_text(MARKUP)


def test_a_rescue_shows_its_progress_and_ends_the_incident(page):
    page.goto("/#/incidents/buy")
    shop.down.discard("bank")
    answer(page, "Rescue", {})
    jobs = page.get_by_role("region", name="Bulk jobs")
    expect(jobs.get_by_role("status")).to_have_text("Finished: 33 of 33 runs retried", timeout=15_000)
    expect(rows(page).filter(has_text="ConnectionError")).to_have_count(0)
    assert serious(page) == []


def test_retrying_runs_are_aborted_with_a_reason(page, cluster):
    page.goto("/#/incidents/buy")
    rows(page).filter(has_text="book-carrier").get_by_role("link").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("retrying")
    answer(page, "Abort", {"Reason": "the carrier has closed"})
    expect(page.get_by_text("This incident has no runs left.")).to_be_visible(timeout=15_000)
    page.goto("/#/runs")
    expect(rows(page).filter(has_text="order-1059")).to_contain_text("the carrier has closed")


def test_failed_runs_are_dismissed(page):
    page.goto("/#/incidents/refund")
    answer(page, "Dismiss", {})
    expect(page.get_by_role("status")).to_have_text("Finished: 1 of 1 run dismissed", timeout=15_000)
    expect(page.get_by_text("No run has failed or is retrying.")).to_be_visible()
