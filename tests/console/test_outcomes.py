"""Only what is broken is red, a run is listed by its inputs, and one that has ended can be started again."""

import json
import re

import pytest
from playwright.sync_api import expect

from tests.console import library
from tests.console.browsing import answer, begin, look, refusal, step
from tests.console.clusters import working

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("library"), 1, library.WORKFLOWS, library.TASKS) as cluster:
        yield cluster


def lend(page, reader, title, state):
    loan = {"jsonObj": json.dumps({"reader": reader, "title": title, "days": 14})}
    id = begin(page, "lend", loan=loan, pin={"str": library.PIN})
    page.goto(f"/#/runs/{id}")
    expect(page.get_by_role("heading", level=1)).to_contain_text(state)
    expect(page.get_by_role("region", name="Graph")).to_be_visible()
    return id


def red(page):
    return page.locator("main .bad")


@pytest.mark.parametrize("way", ["wait", "block", "branch"])
def test_a_timeout_is_a_timeout_error_and_is_red_only_if_it_is_not_caught(page, way):
    for catches, state in ((True, "timed out"), (False, "error")):
        page.goto(f"/#/runs/{begin(page, 'remind', way={'str': way}, catches={'bool': catches})}")
        expect(page.get_by_role("heading", level=1)).to_contain_text("completed" if catches else "failed")
        step(page, f"event collected, {state}").click()
        expect(page.get_by_role("region", name="Step").locator("article")).to_contain_text("TimeoutError")
        assert (red(page).count() == 0) == catches
        assert not re.search("NotInTime|DeadlineReached", page.locator("main").inner_html())
        if catches and way == "block":
            look(page, "caught-timeout")
    for path in ("runs", "incidents"):
        page.goto(f"/#/{path}")
        expect(page.locator("tbody tr").first).to_contain_text("did not")
        assert "NotInTime" not in page.content()


def test_a_business_error_and_an_abort_are_no_failures(page):
    lend(page, "Ada", "Ulysses", "business error")
    expect(page.get_by_role("region", name="Why it ended")).to_contain_text("another reader has it")
    expect(red(page)).to_have_count(0)
    assert "business error" in refusal(page, "Rescue")
    look(page, "business-error")
    lend(page, "Grace", "Emma", "running")
    answer(page, "Abort", {})
    expect(step(page, "sleep, aborted")).to_be_visible()
    expect(red(page)).to_have_count(0)
    assert "was aborted" in refusal(page, "Rescue")
    page.goto("/#/workflows/lend")
    expect(page.get_by_role("img", name="2 started, 0 completed, 0 failed and unresolved, 2 with")).to_be_visible()
    expect(page.locator(".runs .status")).to_have_text(["aborted", "business error"])
    page.goto("/#/incidents/lend")
    expect(page.get_by_role("region", name="Business errors")).to_contain_text("another reader has it")
    expect(page.get_by_text("No run has failed or is retrying.")).to_be_visible()
    expect(red(page)).to_have_count(0)


def test_a_list_has_the_inputs_before_a_generated_id(page):
    id = lend(page, "<b>Alan</b>", "Emma", "running")
    page.goto("/#/runs")
    expect(page.locator("tbody tr").first).to_contain_text(f"<b>Alan</b> · Emma{id}")
    assert library.PIN not in page.content()
    look(page, "inputs")
    page.get_by_role("link", name="<b>Alan</b> · Emma").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text(id)


def test_a_run_is_started_again_with_its_first_inputs_and_a_masked_one_is_asked_for(page):
    id = lend(page, "Edsger", "Dune", "failed")
    page.get_by_role("button", name="Rerun").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_label("Reader")).to_have_value("Edsger")
    expect(dialog.get_by_label(re.compile("^pin"))).to_have_value("")
    expect(dialog.get_by_label(re.compile("^renewals"))).to_have_value("2")
    look(page, "run-again")
    dialog.get_by_label(re.compile("^pin")).fill(library.PIN)
    dialog.get_by_role("button", name="Rerun").click()
    expect(page.get_by_role("heading", level=1)).not_to_contain_text(id)
    expect(page.get_by_role("region", name="Variables")).to_contain_text("Edsger")


def test_a_schedule_shows_its_failed_runs(page):
    schedule = {"id": "weekly", "wfSpecName": "restock", "cronExpression": "0 0 1 1 *", "options": {}}
    assert page.request.post(
        "/littlehorse.LittleHorse/ScheduleWf", data=schedule | {"variables": {"title": {"str": "Dune"}}}
    ).ok
    page.goto("/#/schedules/weekly")
    answer(page, "Trigger", {})
    failed = page.get_by_role("region", name="Failed runs")
    expect(failed).to_contain_text("ConnectionError: the catalogue does not answer")
    look(page, "failed-runs")
    page.goto("/#/schedules")
    expect(page.locator("td.trouble")).to_have_text("1")
