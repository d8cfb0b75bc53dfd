"""The console erases a run after a confirmation, and its pages then have the steps and who did what."""

import asyncio

import pytest
from playwright.sync_api import expect

from tests.console.browsing import answer, look, step
from tests.console.clusters import working
from tests.workflows.erasure import planted
from tests.workflows.erasure.planted import MARKER, Ballot, Person, Review, Risk, claim, failing

pytestmark = pytest.mark.slow


async def begin(client):
    await (await client.start(failing.options(id="failed"), MARKER)).ended()
    run = await client.start(claim.options(id="claim"), Person(MARKER))
    for event in (planted.paid, planted.lines, planted.lines):
        await client.send(event, MARKER, MARKER)
    review = Review(True, Risk.HIGH, "cash", [], MARKER, has_diagnosis=True)
    for user, values in (("ada", review), ("bo", Ballot(True, MARKER)), ("cy", Ballot(False))):
        while not (forms := await client.forms(run)):
            await asyncio.sleep(0.05)
        await client.comment_on_form(forms[0].id, MARKER, user=user)
        await client.answer(run, values, user, id=forms[0].id)
    await run.ended()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with working(tmp_path_factory.mktemp("erasure"), 1, [claim, failing], planted.TASKS, begin) as cluster:
        yield cluster


def erase(page, id):
    page.goto(f"/#/runs/{id}")
    expect(page.locator("main")).to_contain_text(MARKER)
    answer(page, "Erase", {})
    expect(page.get_by_text("This run was erased by anonymous")).to_contain_text("Only its steps and who did what")
    expect(page.locator("table.people")).to_contain_text("erased")
    expect(page.locator("main")).not_to_contain_text(MARKER)


def test_an_erased_run_shows_its_steps_its_people_and_their_decisions(page):
    erase(page, "claim")
    expect(page.locator("table.people")).to_contain_text("answered review")
    look(page, "erased-run")

    page.goto("/#/runs/claim/case")
    expect(page.get_by_text("This run was erased by anonymous")).to_be_visible()
    expect(page.locator("dl.shown").first.locator("dt")).to_have_text(["Approved", "Risk", "Route", "Is urgent"])
    look(page, "erased-case")
    for name in ("ballot", "review"):
        page.goto("/#/runs/claim/case")
        page.get_by_role("link", name=name).first.click()
        expect(page.get_by_role("region", name="History")).to_contain_text("(erased)")
        assert MARKER not in page.content()
    look(page, "erased-form")


def test_an_erased_failure_keeps_its_step_and_offers_no_repair(page):
    erase(page, "failed")
    expect(page.get_by_role("region", name="Why it failed")).to_contain_text("reject")
    step(page, "task reject, error").click()
    look(page, "erased-failure")
    for name in ("Rescue", "Rerun", "Migrate", "Rewind to this step", "Erase"):
        expect(page.get_by_role("button", name=name, exact=True)).to_have_count(0)
