"""The questions that people have, asked in a real browser."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from tests.console import sample
from tests.console.browsing import PATHS, answer, begin, open_run, refusal, serious, take

pytestmark = pytest.mark.slow


def test_why_did_this_customers_order_fail(page: Page, images: Path) -> None:
    open_run(page, "bill", "failed")
    why = page.get_by_role("region", name="Why it failed")
    expect(why).to_contain_text("the invoices' database does not answer")
    expect(why).to_contain_text("line")
    expect(page.get_by_role("region", name="Timeline")).to_contain_text("2 attempts")
    take(page, images / "failed-run.png")


def test_a_run_is_followed_while_it_goes_on(page: Page) -> None:
    open_run(page, "buy", "running")
    expect(page.get_by_role("button", name="event payment-given, running")).to_be_visible()
    page.get_by_role("button", name="Interrupt", exact=True).click()
    page.get_by_label("Content").fill("visa")
    page.get_by_role("dialog").get_by_role("button", name="Interrupt", exact=True).click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("completed")
    expect(page.get_by_role("button", name="end, completed")).to_be_visible()


def test_what_waits_for_me_is_done_here(page: Page) -> None:
    page.goto("/#/forms")
    page.get_by_label("I am").fill("grace")
    expect(page.get_by_role("link", name="Mine 1")).to_be_visible()
    page.get_by_role("link", name="approval").click()
    expect(page.get_by_text("Ada wants money back for invoice 1.")).to_be_visible()
    page.get_by_label(re.compile("approved", re.IGNORECASE)).select_option("no")
    page.get_by_label(re.compile("reason", re.IGNORECASE)).fill("too late")
    page.get_by_label("Comment").fill("The invoice is three months old.")
    page.get_by_role("button", name="Add").click()
    expect(page.get_by_role("region", name="History")).to_contain_text("grace: The invoice is three months old.")
    answer(page, "Assign", {"Person": "alan"})
    expect(page.get_by_role("region", name="History")).to_contain_text("assigned to alan")
    page.get_by_role("button", name="Answer").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("done")
    page.get_by_role("link", name=re.compile("^[0-9a-f]{32}$")).click()
    expect(page.get_by_text("too late").first).to_be_visible()
    expect(page.get_by_role("region", name="Variables")).to_contain_text(re.compile("account *masked"))
    assert sample.SECRET not in page.content()


def test_a_run_is_started_paused_resumed_and_deleted(page: Page) -> None:
    page.goto("/#/workflows")
    page.get_by_role("link", name="buy").click()
    page.get_by_role("button", name="Start", exact=True).click()
    order = {"id": "o-9", "customer": "Mary", "price": 3}
    page.get_by_role("button", name="Edit as JSON").click()
    page.get_by_role("dialog").get_by_label(re.compile("^order")).fill(json.dumps(order))
    page.get_by_role("dialog").get_by_role("button", name="Start", exact=True).click()
    for action, state in (("Pause", "paused"), ("Resume", "running")):
        page.get_by_role("button", name=action).click()
        page.get_by_role("dialog").get_by_role("button", name=action).click()
        expect(page.get_by_role("heading", level=1)).to_contain_text(state)
    expect(page.get_by_role("region", name="Variables")).to_contain_text("Mary")
    page.get_by_role("button", name="Delete").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Runs")


def rent(page: Page, customer: str, invoices: list[int], days: int) -> None:
    inputs = {"customer": {"str": customer}, "invoices": {"jsonArr": json.dumps(invoices)}, "days": {"int": days}}
    page.goto(f"/#/runs/{begin(page, 'rent', **inputs)}")


def test_a_run_is_aborted_with_its_compensations(page: Page) -> None:
    rent(page, "Ada", [1], days=3)
    expect(page.get_by_role("button", name=re.compile("^sleep.*running"))).to_be_visible()
    expect(page.get_by_role("region", name="Log")).to_contain_text("INFO reserved for Ada sample.py:")
    expect(page.get_by_role("region", name="Variables")).to_contain_text('"price": 7.5')
    answer(page, "Abort", {"Reason": "she has moved away"})
    expect(page.get_by_role("region", name="Why it ended")).to_contain_text("Aborted: she has moved away")
    expect(page.get_by_role("region", name="Compensations")).to_contain_text("1 succeeded, 0 failed")
    expect(page.get_by_role("button", name="undo release, completed")).to_be_visible()


def test_a_run_is_terminated_without_them(page: Page) -> None:
    rent(page, "Ada", [1], days=3)
    expect(page.get_by_role("button", name=re.compile("^sleep.*running"))).to_be_visible()
    answer(page, "Terminate", {})
    expect(page.get_by_role("region", name="Why it ended")).to_contain_text("Terminated")
    expect(page.get_by_role("region", name="Compensations")).to_have_count(0)


def test_a_compensated_run_begins_with_its_original_cause_and_says_why_it_has_no_rescue(page: Page) -> None:
    rent(page, "Linus", [1, 7], days=0)
    why = page.get_by_role("region", name="Why it failed")
    expect(why.get_by_role("heading")).to_contain_text("ConnectionError: the invoices' database does not answer")
    expect(why).to_contain_text("In task fetch-invoice, item 2")
    expect(page.get_by_role("region", name="Graph")).to_contain_text("showing item 2")
    expect(page.get_by_role("region", name="Compensations")).to_contain_text("release LookupError: the warehouse")
    assert "compensations have run" in refusal(page, "Rescue")
    page.get_by_role("button", name=re.compile("^order = Order")).click()
    expect(page.get_by_role("region", name="Step")).to_contain_text("2.5 * days")


def test_a_run_that_has_failed_in_a_branch_is_rescued(page: Page) -> None:
    page.goto(f"/#/runs/{begin(page, 'close-day', invoices={'jsonArr': '[7]'})}")
    expect(page.get_by_role("heading", level=1)).to_contain_text("failed")
    answer(page, "Rescue", {})
    expect(page.get_by_role("button", name=re.compile("task fetch-invoice, 2×"))).to_be_visible()


def test_runs_are_found_by_what_one_remembers(page: Page) -> None:
    page.goto("/#/runs")
    page.get_by_label("Workflow").select_option("bill")
    expect(page.get_by_role("row")).to_have_count(1 + 4)
    page.get_by_label("Where").fill("number=7")
    page.get_by_label("Where").press("Enter")
    expect(page.get_by_role("row")).to_have_count(1 + 1)
    expect(page.get_by_role("row").last).to_contain_text("failed")
    page.get_by_label("From").fill("2999-01-01T00:00")
    expect(page.get_by_text("No run matches.")).to_be_visible()
    page.get_by_label("From").fill("2000-01-01T00:00")
    expect(page.get_by_role("row")).to_have_count(1 + 1)
    page.get_by_label("Until").fill("2000-01-02T00:00")
    expect(page.get_by_text("No run matches.")).to_be_visible()
    begin(page, "report", day={"int": 5})
    page.goto("/#/workflows/report")
    runs = page.get_by_role("region", name="Runs")
    runs.get_by_label("Version").select_option("0.1")
    expect(runs.get_by_role("row")).to_have_count(1 + 1)
    runs.get_by_label("Version").select_option("0.0")
    expect(runs.get_by_text("No run matches.")).to_be_visible()


def test_who_works_on_a_workflow(page: Page) -> None:
    page.goto("/#/workflows/buy")
    tasks = page.get_by_role("region", name="Tasks").get_by_role("row")
    expect(tasks).to_have_count(1 + 3)
    expect(tasks.filter(has_text="charge")).to_contain_text("charge10")


def test_what_has_changed_between_two_versions(page: Page, images: Path) -> None:
    page.goto("/#/workflows/report")
    page.get_by_label("Compare with").select_option("0.0")
    changes = page.get_by_role("region", name="Differences")
    expect(changes).to_contain_text("changed task fetch-invoice")
    expect(changes).to_contain_text("task.retries: 1 → 7")
    expect(changes).to_contain_text("new workflow bill")
    expect(changes).to_contain_text("+    return bill(day) + invoice")
    expect(page.get_by_role("region", name="Schedules")).to_contain_text("0 8 * * *")
    take(page, images / "differences.png")


def test_threads_children_and_who_did_what(page: Page) -> None:
    open_run(page, "close-day", "completed")
    page.get_by_role("button", name="for each item, in parallel, completed").click()
    page.get_by_role("button", name="Item 12, completed").click()
    page.get_by_role("button", name="task fetch-invoice").click()
    expect(page.get_by_role("region", name="Step")).to_contain_text("invoice 21")
    page.get_by_text("Audit trail").click()
    expect(page.get_by_role("listitem").filter(has_text="RunWf")).to_contain_text("anonymous")
    page.get_by_role("region", name="Child runs").get_by_role("row", name="bill").get_by_role("link").click()
    expect(page.get_by_text("invoice 5").first).to_be_visible()


def test_a_run_of_ten_thousand_steps_can_be_used(page: Page) -> None:
    page.goto(f"/#/runs/{begin(page, 'count', days={'int': 50})}")
    expect(page.get_by_role("heading", level=1)).to_contain_text("completed", timeout=180_000)
    expect(page.get_by_text("of the latest steps")).to_be_visible()
    last = page.get_by_role("region", name="Step").locator("article").first
    page.get_by_role("button", name=re.compile("task fetch-invoice.*completed")).click()
    expect(last).to_contain_text("completed")


def test_events_are_sent_and_seen(page: Page, images: Path) -> None:
    page.goto("/#/events")
    expect(page.get_by_role("row").filter(has_text="consumed").first).to_be_visible()
    answer(page, "Send", {"Key": "order 12", "Content": "mastercard"})
    expect(page.get_by_role("row").filter(has_text="waiting")).to_contain_text("mastercard")
    take(page, images / "events.png")


def test_schedules_are_made_and_deleted(page: Page) -> None:
    page.goto("/#/schedules")
    page.get_by_role("button", name="Start a schedule").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Workflow").select_option("bill")
    dialog.get_by_label("Minute").fill("every day")
    dialog.get_by_label(re.compile("^Id")).fill("weekly")
    dialog.get_by_label(re.compile("^number")).fill("3")
    dialog.get_by_role("button", name="Start a schedule").click()
    expect(dialog.get_by_role("alert")).to_contain_text("cron")
    dialog.get_by_label("Minute").fill("30 2 * * 1")
    dialog.get_by_role("button", name="Start a schedule").click()
    made = page.get_by_role("row").filter(has_text="30 2 * * 1")
    expect(made).to_be_visible()
    made.get_by_role("button", name="Delete").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(made).to_have_count(0)


def test_who_may_do_what(page: Page, images: Path) -> None:
    page.goto("/#/access")
    answer(page, "New tenant", {"Name": "bakery"})
    answer(page, "Grant a role", {"Group": "credit"})
    answer(page, "New principal", {"Name": "ada"})
    principals = page.get_by_role("region", name="Principals").get_by_role("row")
    expect(principals.filter(has_text="ada")).to_contain_text("nothing")
    answer(page, "Set quota", {"Tenant": "bakery", "Commands per second": "50"})
    quota = page.get_by_role("region", name="Quotas").get_by_role("row").filter(has_text="bakery")
    expect(quota).to_contain_text("50")
    take(page, images / "access.png")
    quota.get_by_role("button", name="Delete").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(quota).to_have_count(0)


def test_what_does_not_fit_is_said_where_it_was_typed(page: Page) -> None:
    page.goto("/#/workflows/bill")
    page.get_by_role("button", name="Start", exact=True).click()
    page.get_by_role("dialog").get_by_label(re.compile("^number")).fill("seven")
    page.get_by_role("dialog").get_by_role("button", name="Start", exact=True).click()
    expect(page.get_by_role("alert")).to_contain_text("seven is not a whole number.")


@pytest.mark.sampled(4)
@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("path", PATHS)
def test_everybody_can_use_it(page: Page, path: str, scheme: Any) -> None:
    page.emulate_media(color_scheme=scheme)
    page.goto(f"/#/{path}")
    expect(page.locator("table, .empty").first).to_be_visible()
    assert serious(page) == []


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_everybody_can_use_a_run(page: Page, scheme: Any) -> None:
    page.emulate_media(color_scheme=scheme)
    open_run(page, "bill", "failed")
    expect(page.get_by_role("region", name="Timeline")).to_be_visible()
    assert serious(page) == []


def test_it_fits_a_phone(page: Page) -> None:
    page.set_viewport_size({"width": 390, "height": 780})
    for path in PATHS:
        page.goto(f"/#/{path}")
        expect(page.locator("table, .empty").first).to_be_visible()
        assert page.evaluate("document.documentElement.scrollWidth") <= 390, path


def test_the_last_hour_is_a_picture(page: Page) -> None:
    page.goto("/#/runs")
    said = re.compile("In the last hour [0-9]+ started, [0-9]+ completed, [0-9]+ failed")
    expect(page.get_by_role("img", name=said)).to_be_visible()


def test_nothing_is_followed_while_nobody_looks(page: Page) -> None:
    """All tabs of a browser share few connections to a node."""
    look = "is => { Object.defineProperty(document, 'hidden', {get: () => is, configurable: true});"
    look += "document.dispatchEvent(new Event('visibilitychange')); }"
    page.goto("/#/cluster")
    expect(page.get_by_role("table")).to_be_visible()
    with page.expect_event("requestfailed", lambda request: "Status" in request.url):
        page.evaluate(look, True)
    with page.expect_request(lambda request: "Status" in request.url):
        page.evaluate(look, False)
